//! Reports the changes of a command: to the replication log, to clients that observe the keys, and as keyspace events.

use super::Ctx;
use tanist_types::DbIndex;

///  The changes of one command. If it has any and is not rewritten, it is logged as it was received.
#[derive(Clone, Copy, Debug, Default)]
pub struct Changes {
    /// Number of changes, as `rdb_changes_since_last_save` counts them.
    pub count: u64,
    /// The command has added its effects itself.
    pub is_rewritten: bool,
}

impl Ctx<'_> {
    /// Reports a change of `key` in the selected database: the command will be logged.
    #[inline]
    pub fn changed(&mut self, key: &[u8]) {
        self.changed_in(self.caller.db, key);
    }

    /// Reports `count` changes, at least one, of `key` in the selected database.
    pub(crate) fn changed_by(&mut self, key: &[u8], count: usize) {
        self.changed(key);
        self.changes.count += (count as u64).saturating_sub(1);
    }

    /// Reports a change of `key` in database `db`.
    #[inline]
    pub(crate) fn changed_in(&mut self, db: DbIndex, key: &[u8]) {
        self.changes.count += 1;
        self.notify_change(db, key);
    }

    /// Notifies clients that watch `key`, have cached it or wait for it.
    #[inline]
    pub(crate) fn notify_change(&mut self, db: DbIndex, key: &[u8]) {
        if self.has_observers {
            self.env.key_changed(db, key);
        }
    }

    /// Whether events of this class are published.
    #[inline]
    pub(crate) fn notifies(&self, class: u8) -> bool {
        !self.events.is_empty() && self.events.has(class)
    }

    /// Publishes a keyspace event for `key` in the selected database. `class` is its letter in
    /// `notify-keyspace-events`.
    #[inline]
    pub(crate) fn event(&mut self, class: u8, event: &str, key: &[u8]) {
        self.event_in(self.caller.db, class, event, key);
    }

    /// Publishes `del` if a collection was deleted because its last element was removed.
    #[inline]
    pub(crate) fn report_emptied(&mut self, key: &[u8], is_emptied: bool) {
        if is_emptied {
            self.event(b'g', "del", key);
        }
    }

    /// [`Ctx::event`] for another database.
    #[inline]
    pub(crate) fn event_in(&mut self, db: DbIndex, class: u8, event: &str, key: &[u8]) {
        if self.notifies(class) && !self.data.masks().hides(key) {
            self.publish_new_keys();
            self.env.publish(class, event, db, key);
        }
    }

    /// Publishes the `new` events of the keys that the command created, before its other events.
    #[inline]
    pub fn publish_new_keys(&mut self) {
        if self.data.has_created() {
            for (db, key) in self.data.take_created() {
                if !self.data.masks().hides(&key) {
                    self.env.publish(b'n', "new", db, &key);
                }
            }
        }
    }

    /// Logs `args` instead of the received command. May be called several times; the effects of one command
    /// form one log entry.
    pub(crate) fn effect(&mut self, args: &[&[u8]]) {
        self.no_effect();
        self.env.add_effect(self.caller.db, args);
    }

    /// Keeps the command out of the log although it changed something.
    pub(crate) fn no_effect(&mut self) {
        self.changes.is_rewritten = true;
    }
}
