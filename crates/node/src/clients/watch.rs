//! `MULTI`, `EXEC`, `DISCARD`, `WATCH`: queued commands and watched keys.

use super::Clients;
use super::changed_keys::ChangedKeys;
use crate::clients::session::{Session, SessionId};
use crate::clients::session_index::SessionIndex;
use crate::command::Command;
use crate::error::Error;
use crate::table::CommandIndex;
use std::collections::BTreeMap;
use tanist_resp::OwnedArgs;
use tanist_types::{DbIndex, HashSlot, SlotSet};

/// The state of the node when an `EXEC` began. It holds for all commands of the transaction, which is then never cut
/// short.
#[derive(Debug, Default)]
pub(crate) struct ExecStart {
    /// Why the node refused writes.
    pub(crate) obstacle: Option<Error>,
    /// Memory was full, and nothing may be evicted.
    pub(crate) lacks_memory: bool,
    /// Changes waited for a failed disk, so that their keys could not be read.
    pub(crate) hides_stranded: bool,
    /// The node was in a cluster that served no clients.
    pub(crate) is_cluster_down: bool,
}

/// A transaction after `MULTI`.
#[derive(Clone, Debug)]
pub(crate) struct Multi {
    pub(crate) queue: Vec<Queued>,
    /// That of the queue, in bytes.
    memory: usize,
    /// Database selected after the queued commands.
    pub(crate) db: DbIndex,
    /// A command was rejected while queueing: `EXEC` will fail.
    pub(crate) aborted: bool,
}

impl Multi {
    /// Starts a transaction with this database selected.
    pub(crate) fn new(db: DbIndex) -> Multi {
        Multi { queue: Vec::new(), memory: 0, db, aborted: false }
    }

    pub(crate) fn push(&mut self, queued: Queued) {
        self.memory += queued.args.memory();
        self.queue.push(queued);
    }

    /// Frees the queue of a transaction that will fail.
    pub(crate) fn clear(&mut self) {
        (self.queue, self.memory) = (Vec::new(), 0);
    }

    pub(crate) fn memory(&self) -> usize {
        self.memory
    }
}

/// A queued command. Its arguments are copied from the read buffer.
#[derive(Clone, Debug)]
pub(crate) struct Queued {
    pub(crate) index: CommandIndex,
    pub(crate) command: &'static Command,
    pub(crate) args: OwnedArgs,
}

pub(crate) type WatchedKey = (DbIndex, Box<[u8]>);

/// The keys that one session watches.
#[derive(Debug, Default)]
pub(crate) struct Watches {
    /// For each, whether it had already expired when the watch began, so that its removal is not a change.
    was_expired: BTreeMap<WatchedKey, bool>,
    /// In bytes.
    memory: usize,
}

impl Watches {
    #[inline]
    pub(crate) fn contains(&self, db: DbIndex, key: &[u8]) -> bool {
        !self.is_empty() && self.contains_key(&(db, key.into()))
    }

    pub(crate) fn was_expired(&mut self, db: DbIndex, key: &[u8]) -> Option<&mut bool> {
        if self.is_empty() { None } else { self.was_expired.get_mut(&(db, key.into())) }
    }

    pub(crate) fn memory(&self) -> usize {
        self.memory
    }
}

impl std::ops::Deref for Watches {
    type Target = BTreeMap<WatchedKey, bool>;

    fn deref(&self) -> &Self::Target {
        &self.was_expired
    }
}

/// Sessions watching each key.
#[derive(Debug, Default)]
pub(crate) struct Watchers {
    keys: SessionIndex<WatchedKey>,
}

impl Watchers {
    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Number of watched keys.
    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    /// Adds a key that the session does not watch yet.
    pub(crate) fn add(&mut self, session: &mut Session, key: WatchedKey, was_expired: bool) {
        session.watched.memory += size_of::<(WatchedKey, bool)>() + key.1.len();
        session.watched.was_expired.insert(key.clone(), was_expired);
        self.keys.add(key, session.id);
    }

    pub(crate) fn remove_all(&mut self, session: &mut Session) {
        std::mem::take(&mut session.watched).keys().for_each(|key| self.keys.remove(key, session.id));
    }

    /// A watched key has changed: the session's transaction will fail, so all its watches are removed.
    pub(crate) fn fail_watch(&mut self, session: &mut Session) {
        session.watched_key_changed = true;
        if let Some(multi) = &mut session.multi {
            multi.clear();
        }
        self.remove_all(session);
    }

    /// Returns the sessions that watch this key.
    pub(crate) fn of(&self, db: DbIndex, key: &[u8]) -> Vec<SessionId> {
        // The tuple needs an owned key, hence the copy. Only called if there are watched keys.
        self.keys.of(&(db, Box::from(key))).iter().copied().collect()
    }

    /// Returns the watched keys of a database with their sessions, ordered by key.
    pub(crate) fn in_db(&self, db: DbIndex) -> Vec<(Box<[u8]>, Vec<SessionId>)> {
        let keys = self.keys.range((db, Box::default())..).take_while(|((of, _), _)| *of == db);
        keys.map(|((_, key), ids)| (key.clone(), ids.iter().copied().collect())).collect()
    }
}

impl Clients {
    /// Whether the change of some key concerns [`Clients::mark_watchers`] or [`Clients::invalidate`]. If not, data
    /// commands call neither.
    #[inline]
    pub(crate) fn observes_keys(&self) -> bool {
        matches!(self.changed_keys, ChangedKeys::Slots(_))
            || self.blocking.has_waiters()
            || !self.watchers.is_empty()
            || self.tracking.is_watching()
    }

    /// Records a change of a key, and schedules the clients that are blocked on it.
    #[inline]
    pub(crate) fn signal(&mut self, db: DbIndex, key: &[u8]) {
        self.changed_keys.add(key);
        self.blocking.signal(db, key);
    }

    /// [`Clients::signal`] for all keys of a database, or of all.
    pub(crate) fn signal_all(&mut self, db: Option<DbIndex>) {
        self.changed_keys.add_all();
        self.blocking.signal_all(db);
    }

    /// Fails the transactions of all sessions that watch the changed `key`, except the running one, and
    /// schedules the clients that are blocked on it.
    #[inline]
    pub(crate) fn mark_watchers(&mut self, db: DbIndex, key: &[u8]) {
        self.signal(db, key);
        if self.watchers.is_empty() {
            return;
        }
        for id in self.watchers.of(db, key) {
            if let Some(s) = self.sessions.get_mut(id) {
                self.watchers.fail_watch(s);
            }
        }
    }

    /// [`Clients::mark_watchers`] for a key that was removed because it had expired. Sessions that began to
    /// watch it after its expiry are not affected.
    pub(crate) fn mark_watchers_expired(&mut self, db: DbIndex, key: &[u8]) {
        self.signal(db, key);
        if self.watchers.is_empty() {
            return;
        }
        for id in self.watchers.of(db, key) {
            if let Some(s) = self.sessions.get_mut(id)
                && s.watched_key_expired(db, key)
            {
                self.watchers.fail_watch(s);
            }
        }
    }

    /// Marks the watched keys in some slots as changed, because another node may change them.
    pub(crate) fn mark_watchers_in(&mut self, slots: &SlotSet) {
        let watched = self.watchers.keys.iter().filter(|((_, key), _)| slots.contains(HashSlot::of(key)));
        for id in watched.flat_map(|(_, ids)| ids.clone()).collect::<Vec<_>>() {
            if let Some(session) = self.sessions.get_mut(id) {
                self.watchers.fail_watch(session);
            }
        }
    }

    /// Marks all watched keys as changed.
    pub(crate) fn mark_all_watchers(&mut self) {
        self.signal_all(None);
        for id in self.sessions.ids().collect::<Vec<_>>() {
            if let Some(s) = self.sessions.get_mut(id).filter(|s| !s.watched.is_empty()) {
                self.watchers.fail_watch(s);
            }
        }
    }
}
