//! Reports the changes of a command: to the replication log, to clients that observe the keys, and as keyspace events.

use super::Ctx;
use crate::values::type_name;
use tanist_types::DbIndex;

///  The changes of one command. If it has any and is not rewritten, it is logged as it was received.
#[derive(Clone, Copy, Debug, Default)]
pub struct Changes {
    /// Number of changes, as `rdb_changes_since_last_save` counts them.
    pub count: u64,
    /// The command has added its effects itself.
    pub is_rewritten: bool,
}

/// The type of a value that a command is about to replace; `None` if there is none, or no event would report it.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub(crate) struct Replaced(Option<&'static str>);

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

    /// Reports `count` changes of a stream's consumer groups. They concern no client that watches or caches the key.
    pub(crate) fn changed_groups(&mut self, key: &[u8], count: u64) {
        self.changes.count += count;
        if count > 0 {
            self.usage.touch_changed(self.data, self.db_index(), key);
        }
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
            self.usage.touch_changed(self.data, db, key);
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
    #[inline(always)]
    pub fn event(&mut self, class: u8, event: &str, key: &[u8]) {
        if !self.events.is_empty() {
            self.event_in(self.caller.db, class, event, key);
        }
    }

    /// Publishes an event of a hash. `fields` is only read if a channel names the fields.
    #[inline]
    pub(crate) fn hash_event<'f>(
        &mut self,
        event: &str,
        key: &[u8],
        fields: impl IntoIterator<Item = &'f [u8]>,
    ) {
        if self.notifies(b'h') && !self.data.masks().hides(key) {
            self.event(b'h', event, key);
            if self.events.names_fields() {
                self.env.publish_fields(event, self.caller.db, key, &Vec::from_iter(fields));
            }
        }
    }

    /// Whether the events `overwritten` or `type_changed` are published.
    #[inline]
    fn notifies_overwrites(&self) -> bool {
        self.notifies(b'o') || self.notifies(b'c')
    }

    /// Looks up a value before it is replaced as a whole, for [`Ctx::report_replaced`].
    #[inline]
    pub(crate) fn replaced(&self, db: DbIndex, key: &[u8]) -> Replaced {
        let find = || self.data.db(db).find_live(key, self.data.hash(key), self.expiry_now());
        Replaced(self.notifies_overwrites().then(find).flatten().map(|entry| type_name(entry.value())))
    }

    /// Publishes that a key has a new value instead of `old`.
    #[inline]
    pub(crate) fn report_replaced(&mut self, db: DbIndex, key: &[u8], Replaced(old): Replaced) {
        if old.is_some() {
            self.event_in(db, b'o', "overwritten", key);
            if self.replaced(db, key).0.is_some_and(|new| Some(new) != old) {
                self.event_in(db, b'c', "type_changed", key);
            }
        }
    }

    /// Calls `store`, which replaces any value of `key`, and publishes that.
    #[inline]
    pub(crate) fn replace<R>(&mut self, key: &[u8], store: impl FnOnce(&mut Self) -> R) {
        let old = self.replaced(self.caller.db, key);
        store(self);
        self.report_replaced(self.caller.db, key, old);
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
    #[inline(always)]
    pub fn publish_new_keys(&mut self) {
        if self.data.has_created() {
            self.publish_created();
        }
    }

    #[cold]
    fn publish_created(&mut self) {
        for (db, key) in self.data.take_created() {
            if !self.data.masks().hides(&key) {
                self.env.publish(b'n', "new", db, &key);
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
