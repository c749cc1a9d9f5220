//! Context of a running command: the node, its session, the reply and the time.
//!
//! Every change of data ends in [`Ctx::changed`] or a method built on it, which updates the log, the watched
//! keys and the counters.

use crate::clients::session::Session;
use crate::clients::tracking::ChangedBy;
use crate::command::{Command, Flags};
use crate::error::Error;
use crate::input::Stopwatch;
use crate::memory::expiry::{expiry_verb, is_importing, may_expire};
use crate::node::Node;
use crate::output::{LogLevel, Output, Outputs};
use tanist_keyspace::collections::IGNORE_EXPIRY;
use tanist_keyspace::{Change, Db, DbMut, Edit, Edited, EncodingPolicy, Entry, KeyHash, Missing, Typed};
use tanist_resp::{Args, Limits, Reply};
use tanist_types::{DbIndex, Now, UnixMs};

pub(crate) struct Ctx<'a> {
    pub(crate) node: &'a mut Node,
    /// The session that sent the command; while it runs, `node.clients.sessions` does not contain it.
    pub(crate) session: &'a mut Session,
    /// Reply buffer.
    pub(crate) out: &'a mut Vec<u8>,
    pub(crate) outs: &'a mut Outputs,
    /// Measures the time of commands called by this one.
    pub(crate) watch: &'a dyn Stopwatch,
    pub(crate) now: Now,
    pub(crate) command: &'static Command,
    /// Hash of the command's first key, if its position is fixed.
    pub(crate) first_hash: Option<KeyHash>,
    /// Runs inside `EXEC` or a script and must not block.
    pub(crate) in_transaction: bool,
}

impl Ctx<'_> {
    /// Returns the reply encoder for the session's protocol.
    pub(crate) fn reply(&mut self) -> Reply<'_> {
        Reply::new(self.out, self.session.proto)
    }

    /// Maximum length of the reply buffer. A client that exceeds it is closed and gets none of the replies
    /// (`client-output-buffer-limit`), so commands may stop writing. Results returned to a script are not
    /// limited.
    pub(crate) fn reply_bound(&self) -> usize {
        if self.session.in_script {
            return usize::MAX;
        }
        self.out.len().saturating_add(self.node.clients.batch_reply_limit)
    }

    pub(crate) fn db_index(&self) -> DbIndex {
        self.session.db
    }

    pub(crate) fn db(&self) -> &Db {
        self.node.data.db(self.session.db)
    }

    /// The selected database, mutable. The caller reports changes with [`Ctx::changed`].
    pub(crate) fn db_mut(&mut self) -> DbMut<'_> {
        self.node.data.db_mut(self.session.db)
    }

    /// Returns the hash of argument `i`, which is a key. The hash of the first key is already computed.
    pub(crate) fn hash(&self, args: Args<'_, '_>, i: usize) -> KeyHash {
        match self.first_hash {
            Some(hash) if i == self.command.first_key() => hash,
            _ => self.node.data.hash(args.at(i)),
        }
    }

    /// Calls `each` with the index and hash of every argument in `keys`. The entries of several keys are
    /// prefetched together, so that their cache misses overlap.
    pub(crate) fn each_key(
        &mut self,
        args: Args<'_, '_>,
        mut keys: impl Iterator<Item = usize>,
        mut each: impl FnMut(&mut Self, usize, KeyHash),
    ) {
        const KEYS_PER_PREFETCH: usize = 16;
        let mut ahead = [(0, KeyHash(0)); KEYS_PER_PREFETCH];
        loop {
            let mut count = 0;
            for (slot, i) in ahead.iter_mut().zip(&mut keys) {
                *slot = (i, self.hash(args, i));
                count += 1;
            }
            let ahead = &ahead[..count];
            if count > 1 {
                let db = self.db();
                ahead.iter().for_each(|&(_, hash)| db.prefetch(hash));
                ahead.iter().for_each(|&(_, hash)| db.prefetch_entry(hash));
            }
            ahead.iter().for_each(|&(i, hash)| each(self, i, hash));
            if count < KEYS_PER_PREFETCH {
                return;
            }
        }
    }

    /// Returns the live entry of `key` in the selected database, for a command that is about to change it.
    ///
    /// An expired entry is removed first: on a primary through the log, on a writable replica only locally.
    pub(crate) fn lookup(&mut self, key: &[u8], hash: KeyHash) -> Option<Entry<'_>> {
        self.expire_if_due(key, hash);
        let (now, expiry_now) = (self.now.wall(), self.expiry_now());
        let node = &mut *self.node;
        let found = live(node.data.db(self.session.db).find(key, hash), expiry_now);
        if let Some(entry) = found
            && !self.session.no_touch
        {
            crate::memory::usage::touch(entry, &node.memory.usage, now, &mut node.rng);
        }
        found
    }

    /// Calls `f` with the live entry of `key`, if any, and the reply encoder, and counts the hit or miss. It
    /// takes a closure so that one table lookup is enough: the entry's borrow ends before an expired key is
    /// removed.
    #[inline]
    pub(crate) fn read<R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        f: impl FnOnce(Option<Entry<'_>>, &mut Reply<'_>) -> R,
    ) -> R {
        self.read_with(key, hash, !self.session.no_touch, true, f)
    }

    /// [`Ctx::read`] without updating the access time or frequency (`TTL`, `TYPE`).
    pub(crate) fn read_untouched<R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        f: impl FnOnce(Option<Entry<'_>>, &mut Reply<'_>) -> R,
    ) -> R {
        self.read_with(key, hash, false, true, f)
    }

    /// [`Ctx::read_untouched`] without a `keymiss` event (`OBJECT`).
    pub(crate) fn inspect<R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        f: impl FnOnce(Option<Entry<'_>>, &mut Reply<'_>) -> R,
    ) -> R {
        self.read_with(key, hash, false, false, f)
    }

    /// [`Ctx::read`] that updates the access time and frequency even with `CLIENT NO-TOUCH ON`.
    pub(crate) fn read_and_touch<R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        f: impl FnOnce(Option<Entry<'_>>, &mut Reply<'_>) -> R,
    ) -> R {
        self.read_with(key, hash, true, true, f)
    }

    #[inline]
    fn read_with<R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        touch: bool,
        notify_miss: bool,
        f: impl FnOnce(Option<Entry<'_>>, &mut Reply<'_>) -> R,
    ) -> R {
        let (now, expiry_now) = (self.now.wall(), self.expiry_now());
        let node = &mut *self.node;
        let found = node.data.db(self.session.db).find(key, hash);
        if let Some(entry) = live(found, expiry_now) {
            node.stats.hits += 1;
            if touch {
                crate::memory::usage::touch(entry, &node.memory.usage, now, &mut node.rng);
            }
            return f(Some(entry), &mut Reply::new(self.out, self.session.proto));
        }
        let expired = found.is_some();
        node.stats.misses += 1;
        // A replica hides an expired key from reads until its primary removes it.
        if expired && !self.node.is_replica() {
            self.expire_if_due(key, hash);
        }
        if notify_miss {
            self.event(b'm', "keymiss", key);
        }
        f(None, &mut Reply::new(self.out, self.session.proto))
    }

    /// Calls `decide` with the live entry of `key`, if any, and applies the change that it returns: one
    /// lookup for a command that reads and writes. The caller reports the change with [`Ctx::changed`].
    #[inline]
    pub(crate) fn update<'v>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        decide: impl FnOnce(Option<Entry<'_>>) -> Change<'v>,
    ) {
        let (db, now, expiry_now) = (self.session.db, self.now.wall(), self.expiry_now());
        let touch = !self.session.no_touch;
        let node = &mut *self.node;
        let (usage, rng) = (&node.memory.usage, &mut node.rng);
        let mut decide = Some(decide);
        node.data.db_mut(db).update(key, hash, |found| {
            if let Some(entry) = found {
                if live(found, expiry_now).is_none() {
                    return Change::Leave;
                }
                if touch {
                    crate::memory::usage::touch(entry, usage, now, rng);
                }
            }
            decide.take().map_or(Change::Leave, |decide| decide(found))
        });
        if let Some(decide) = decide {
            // `decide` has not run yet: the entry has expired.
            self.expire_if_due(key, hash);
            self.db_mut().update(key, hash, |_| decide(None));
        }
    }

    /// Calls `f` with the live collection of type `T` at `key`, if any, and the reply encoder. Counts the hit
    /// or miss.
    ///
    /// # Errors
    /// If the value has another type; `f` is not called then.
    #[inline]
    #[allow(dead_code, reason = "for the commands of collections")]
    pub(crate) fn view<T: Typed, R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        f: impl FnOnce(Option<&T>, &mut Reply<'_>) -> R,
    ) -> Result<R, Error> {
        self.read(key, hash, |found, reply| match found.map(|entry| T::of(entry.value())) {
            None => Ok(f(None, reply)),
            Some(Some(value)) => Ok(f(Some(value), reply)),
            Some(None) => Err(Error::WRONG_TYPE),
        })
    }

    /// Calls `f` to change the collection of type `T` at `key`, with one lookup. `missing` decides whether a
    /// missing collection is created; if not, returns `None`. A collection that becomes empty is removed. The
    /// caller reports the change with [`Ctx::changed`].
    ///
    /// # Errors
    /// If the value has another type; `f` is not called then.
    #[inline]
    #[allow(dead_code, reason = "for the commands of collections")]
    pub(crate) fn edit<T: Typed, R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        missing: Missing,
        f: impl FnOnce(&mut T, &EncodingPolicy) -> R,
    ) -> Result<Option<Edited<R>>, Error> {
        let (db, now, expiry_now) = (self.session.db, self.now.wall(), self.expiry_now());
        let touch = !self.session.no_touch;
        let node = &mut *self.node;
        let (usage, rng) = (&node.memory.usage, &mut node.rng);
        let mut f = Some(f);
        let mut run = |value: &mut T, policy: &EncodingPolicy| match f.take() {
            Some(f) => f(value, policy),
            None => unreachable!("a collection is changed at most once"),
        };
        let usable = |entry: Entry<'_>| {
            let usable = live(Some(entry), expiry_now).is_some();
            if usable && touch {
                crate::memory::usage::touch(entry, usage, now, rng);
            }
            usable
        };
        let mut edit = node.data.db_mut(db).edit(key, hash, missing, usable, &mut run);
        if matches!(edit, Edit::Unusable) {
            self.expire_if_due(key, hash);
            edit = self.node.data.db_mut(db).edit(key, hash, missing, |_| true, &mut run);
        }
        match edit {
            Edit::Done(edited) => Ok(Some(edited)),
            Edit::Missing | Edit::Unusable => Ok(None),
            Edit::WrongType => Err(Error::WRONG_TYPE),
        }
    }

    /// [`Ctx::edit`] whose `f` also writes the reply.
    ///
    /// # Errors
    /// Same as [`Ctx::edit`].
    #[inline]
    pub(crate) fn edit_replying<T: Typed, R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        missing: Missing,
        f: impl FnOnce(&mut T, &EncodingPolicy, &mut Reply<'_>) -> R,
    ) -> Result<Option<Edited<R>>, Error> {
        let (mut out, proto) = (std::mem::take(self.out), self.session.proto);
        let edited = self.edit(key, hash, missing, |value: &mut T, policy| {
            f(value, policy, &mut Reply::new(&mut out, proto))
        });
        *self.out = out;
        edited
    }

    /// Returns the collection of type `T` at `key`, for a command that reads it before it decides what to do.
    /// Counts the hit (also for a key of another type) or miss, but publishes no `keymiss` event.
    ///
    /// # Errors
    /// If the value has another type.
    pub(crate) fn lookup_typed<T: Typed>(&mut self, key: &[u8], hash: KeyHash) -> Result<Option<&T>, Error> {
        self.expire_if_due(key, hash);
        let (now, expiry_now) = (self.now.wall(), self.expiry_now());
        let node = &mut *self.node;
        let Some(entry) = live(node.data.db(self.session.db).find(key, hash), expiry_now) else {
            node.stats.misses += 1;
            return Ok(None);
        };
        node.stats.hits += 1;
        if !self.session.no_touch {
            crate::memory::usage::touch(entry, &node.memory.usage, now, &mut node.rng);
        }
        T::of(entry.value()).map(Some).ok_or(Error::WRONG_TYPE)
    }

    /// Counts a hit for a command that used [`Ctx::lookup`].
    pub(crate) fn count_hit(&mut self) {
        self.node.stats.hits += 1;
    }

    /// Whether `key` exists. Neither counts as a hit or miss nor updates the access time.
    pub(crate) fn exists(&mut self, key: &[u8], hash: KeyHash) -> bool {
        self.expire_if_due(key, hash);
        self.db().find_live(key, hash, self.expiry_now()).is_some()
    }

    /// Removes `key` if it has expired and this node may remove it. A client's write to a replica replaces an
    /// expired key as on a primary; writes from the primary's log do not remove it.
    pub(crate) fn expire_if_due(&mut self, key: &[u8], hash: KeyHash) {
        if self.db().expires_len() == 0 {
            return;
        }
        // While writes are paused, a read must not change the log, unless its reply depends on that.
        let writes = self.command.flags.has(Flags::WRITE);
        let paused = self.node.is_paused_for_expiry() && !writes && !self.removes_hidden();
        // In import mode only a write removes the expired key that it replaces.
        let own_write = writes && !self.session.is_primary();
        let may = self.may_expire() || own_write && (self.node.is_replica() || self.is_importing());
        let db = self.session.db;
        if may && !paused && self.db().is_expired(key, hash, self.expiry_now()) {
            let (_, mut remover) = self.node.remover(self.outs);
            remover.expire(db, key, hash);
            if self.session.watched_key_expired(db, key) {
                self.node.clients.watchers.fail_watch(self.session);
            }
            self.own_event(b'x', "expired", db, key);
        }
    }

    /// [`Ctx::expire_if_due`] for one of several keys: outside of a transaction each removal is a separate
    /// log entry.
    pub(crate) fn expire_alone(&mut self, key: &[u8], hash: KeyHash) {
        self.expire_if_due(key, hash);
        if !self.in_transaction {
            self.node.log.commit_effects();
            self.session.last_write = self.node.log.end();
        }
    }

    /// Whether this node removes expired keys.
    pub(crate) fn may_expire(&self) -> bool {
        may_expire(&self.node.config, &self.node.log, &self.node.repl)
    }

    fn is_importing(&self) -> bool {
        is_importing(&self.node.config, &self.node.repl)
    }

    /// Removes `key` and reports the change. Returns whether it existed.
    pub(crate) fn remove(&mut self, key: &[u8], hash: KeyHash) -> bool {
        let mut existed = false;
        self.update(key, hash, |found| {
            existed = found.is_some();
            Change::Remove
        });
        if existed {
            self.changed(key);
        }
        existed
    }

    /// Whether a value that expires at `at` must be removed instead of written. Always false on a replica.
    pub(crate) fn is_already_expired(&self, at: UnixMs) -> bool {
        at <= self.wall() && self.may_expire()
    }

    /// Removes an existing `key` whose new expiry time is in the past. The removal is logged instead of the
    /// command.
    pub(crate) fn remove_expired(&mut self, key: &[u8], hash: KeyHash) {
        self.db_mut().remove(key, hash);
        self.node.stats.expired_keys += 1;
        self.changed(key);
        self.event(b'x', "expired", key);
        let verb = expiry_verb(&self.node.config);
        self.effect(&[verb, key]);
    }

    /// Reports a change of `key` in the selected database: the command will be logged.
    pub(crate) fn changed(&mut self, key: &[u8]) {
        self.changed_in(self.session.db, key);
    }

    /// Reports `count` changes, at least one, of `key` in the selected database.
    pub(crate) fn changed_by(&mut self, key: &[u8], count: usize) {
        self.changed(key);
        self.node.log.dirty += (count as u64).saturating_sub(1);
    }

    /// Reports a change of `key` in database `db`.
    pub(crate) fn changed_in(&mut self, db: DbIndex, key: &[u8]) {
        self.node.log.dirty += 1;
        self.notify_change(db, key);
    }

    /// Notifies clients that watch `key` or have cached it.
    #[inline]
    pub(crate) fn notify_change(&mut self, db: DbIndex, key: &[u8]) {
        self.node.clients.invalidate(key, ChangedBy::of(self.session), self.outs);
        self.node.clients.mark_watchers(db, key);
        if !self.node.clients.watchers.is_empty() {
            self.mark_own_watch(db, key);
        }
    }

    /// Fails the transaction of the running session if it watches `key`.
    pub(crate) fn mark_own_watch(&mut self, db: DbIndex, key: &[u8]) {
        if self.session.watched.iter().any(|w| w.db == db && *w.key == *key) {
            self.node.clients.watchers.fail_watch(self.session);
        }
    }

    /// Publishes a keyspace event for `key` in the selected database. `class` is its letter in
    /// `notify-keyspace-events`.
    #[inline]
    pub(crate) fn event(&mut self, class: u8, event: &str, key: &[u8]) {
        self.event_in(self.session.db, class, event, key);
    }

    /// [`Ctx::event`] for another database.
    #[inline]
    pub(crate) fn event_in(&mut self, db: DbIndex, class: u8, event: &str, key: &[u8]) {
        if self.node.clients.notifies(class) {
            self.publish_new_keys();
            self.node.clients.publish_event(class, event, db, key, self.outs);
            self.own_event(class, event, db, key);
        }
    }

    /// Publishes the `new` events of the keys that the command created, before its other events.
    #[inline]
    pub(crate) fn publish_new_keys(&mut self) {
        if self.node.data.has_created() {
            for (db, key) in self.node.data.take_created() {
                self.node.clients.publish_event(b'n', "new", db, &key, self.outs);
                self.own_event(b'n', "new", db, &key);
            }
        }
    }

    /// Sends a keyspace event to the running session if it is subscribed: the node cannot reach it while its
    /// command runs.
    pub(crate) fn own_event(&mut self, class: u8, event: &str, db: DbIndex, key: &[u8]) {
        if self.node.clients.notifies(class) && self.session.is_subscribed() {
            for (channel, payload) in self.node.clients.event_messages(event, db, key) {
                crate::commands::pubsub::own_messages(self, &channel, &payload);
            }
        }
    }

    /// Logs `args` instead of the received command. May be called several times; the effects of one command
    /// form one log entry.
    pub(crate) fn effect(&mut self, args: &[&[u8]]) {
        self.effect_in(self.session.db, args);
    }

    /// [`Ctx::effect`] for another database.
    pub(crate) fn effect_in(&mut self, db: DbIndex, args: &[&[u8]]) {
        self.node.log.rewritten = true;
        self.node.log.add_effect(&self.node.repl, db, args);
    }

    /// Keeps the command out of the log although it changed something: the change is local to this node.
    pub(crate) fn no_effect(&mut self) {
        self.node.log.rewritten = true;
    }

    pub(crate) fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        self.outs.log(level, text);
    }

    /// Passes memory to the background thread that frees it.
    pub(crate) fn discard(&mut self, garbage: tanist_keyspace::Garbage) {
        self.node.stats.lazyfreed_objects += garbage.entries() as u64;
        self.outs.push(Output::Discard(garbage));
    }

    pub(crate) fn wall(&self) -> UnixMs {
        self.now.wall()
    }

    /// The time against which expiry is checked. Nothing has expired for the commands of a log, or for the import source
    /// in import mode: the server that ran them first has decided that, and sends the removals.
    #[inline]
    pub(crate) fn expiry_now(&self) -> UnixMs {
        let is_decided = self.session.is_primary() || self.session.import_source && self.is_importing();
        if is_decided { IGNORE_EXPIRY } else { self.now.wall() }
    }

    /// Maximum length of a string that the command may create, in bytes. `proto-max-bulk-len` applies only to clients: a
    /// logged command has passed the limit that was in effect when it first ran.
    pub(crate) fn max_string_len(&self) -> u64 {
        if self.session.is_primary() {
            Limits::MAX_COMMAND as u64
        } else {
            self.node.config.proto_max_bulk_len
        }
    }

    /// Whether the session's user may read keys that are not among the command's arguments.
    pub(crate) fn reads_every_key(&self, args: Args<'_, '_>) -> bool {
        let user = &self.session.user;
        let table = &self.node.table;
        user.has_all_permissions()
            || table.find_original(self.command.full_name.as_bytes()).is_some_and(|index| {
                self.node.access_request(index, self.command, args, self.session.db).reads_every_key(user)
            })
    }

    /// Error for a wrong number of arguments that only the handler can detect.
    pub(crate) fn arity_error(&self) -> Error {
        Error::arity(self.command.full_name)
    }
}

/// Returns `found` unless it has expired.
pub(crate) fn live(found: Option<Entry<'_>>, now: UnixMs) -> Option<Entry<'_>> {
    found.filter(|e| e.expiry().is_none_or(|at| at > now))
}
