//! Looks up keys for reads and writes, treats expired ones as missing, and records accesses, hits and misses.

use super::Ctx;
use crate::Error;
use tanist_keyspace::{Change, Edit, Edited, EncodingPolicy, Entry, KeyHash, Missing, Typed};
use tanist_resp::{Args, Reply};
use tanist_types::UnixMs;

impl Ctx<'_> {
    /// Returns the live entry of `key` in the selected database, for a command that is about to change it.
    ///
    /// An expired entry is removed first: on a primary through the log, on a writable replica only locally.
    pub(crate) fn lookup(&mut self, key: &[u8], hash: KeyHash) -> Option<Entry<'_>> {
        self.expire_if_due(key, hash);
        let expiry_now = self.expiry_now();
        let found = live(self.data.db(self.caller.db).find(key, hash), expiry_now);
        if let Some(entry) = found
            && !self.caller.no_touch
        {
            self.usage.touch(entry, self.rng);
        }
        found
    }

    /// Calls `f` with the live entry of `key`, if any, and the reply encoder, and counts the hit or miss. It
    /// takes a closure so that one table lookup is enough: the entry's borrow ends before an expired key is
    /// removed.
    #[inline(always)]
    pub fn read<R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        f: impl FnOnce(Option<Entry<'_>>, &mut Reply<'_>) -> R,
    ) -> R {
        self.read_with(key, hash, !self.caller.no_touch, true, f)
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

    #[inline(always)]
    fn read_with<R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        touch: bool,
        notify_miss: bool,
        f: impl FnOnce(Option<Entry<'_>>, &mut Reply<'_>) -> R,
    ) -> R {
        let expiry_now = self.expiry_now();
        let found = self.data.db(self.caller.db).find(key, hash);
        if let Some(entry) = live(found, expiry_now) {
            self.stats.hits += 1;
            if touch {
                self.usage.touch(entry, self.rng);
            }
            return f(Some(entry), &mut Reply::new(self.out, self.caller.proto));
        }
        self.note_miss(key, hash, found.is_some(), notify_miss);
        f(None, &mut Reply::new(self.out, self.caller.proto))
    }

    #[inline(never)]
    fn note_miss(&mut self, key: &[u8], hash: KeyHash, expired: bool, notify_miss: bool) {
        self.stats.misses += 1;
        // A replica hides an expired key from reads until its primary removes it.
        if expired && (!self.env.is_replica() || self.env.reports_expired()) {
            self.expire_if_due(key, hash);
        }
        if notify_miss {
            self.event(b'm', "keymiss", key);
        }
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
        let (db, expiry_now) = (self.caller.db, self.expiry_now());
        let touch = !self.caller.no_touch;
        let (usage, rng) = (self.usage, &mut *self.rng);
        let mut decide = Some(decide);
        self.data.db_mut(db).update(key, hash, |found| {
            if let Some(entry) = found {
                if live(found, expiry_now).is_none() {
                    return Change::Leave;
                }
                if touch {
                    usage.touch(entry, rng);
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

    /// Calls `f` with the live collection of type `T` at the key that is argument `i`, if any, and the reply
    /// encoder. Counts the hit or miss.
    ///
    /// # Errors
    /// If the value has another type; `f` is not called then.
    #[inline]
    pub(crate) fn view<T: Typed, R>(
        &mut self,
        args: Args<'_, '_>,
        i: usize,
        f: impl FnOnce(Option<&T>, &mut Reply<'_>) -> R,
    ) -> Result<R, Error> {
        self.read(args.at(i), self.hash(args, i), |found, reply| {
            match found.map(|entry| T::of(entry.value())) {
                None => Ok(f(None, reply)),
                Some(Some(value)) => Ok(f(Some(value), reply)),
                Some(None) => Err(Error::WRONG_TYPE),
            }
        })
    }

    /// Calls `f` to change the collection of type `T` at `key`, with one lookup. `missing` decides whether a
    /// missing collection is created; if not, returns `None`. A collection that becomes empty is removed. The
    /// caller reports the change with [`Ctx::changed`].
    ///
    /// # Errors
    /// If the value has another type; `f` is not called then.
    #[inline]
    pub(crate) fn edit<T: Typed, R>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
        missing: Missing,
        f: impl FnOnce(&mut T, &EncodingPolicy) -> R,
    ) -> Result<Option<Edited<R>>, Error> {
        let (db, expiry_now) = (self.caller.db, self.expiry_now());
        let touch = !self.caller.no_touch;
        let (usage, rng) = (self.usage, &mut *self.rng);
        let mut f = Some(f);
        let mut run = |value: &mut T, policy: &EncodingPolicy| match f.take() {
            Some(f) => f(value, policy),
            None => unreachable!("a collection is changed at most once"),
        };
        let usable = |entry: Entry<'_>| {
            let usable = live(Some(entry), expiry_now).is_some();
            if usable && touch {
                usage.touch(entry, rng);
            }
            usable
        };
        let mut edit = self.data.db_mut(db).edit(key, hash, missing, usable, &mut run);
        if matches!(edit, Edit::Unusable) {
            self.expire_if_due(key, hash);
            edit = self.data.db_mut(db).edit(key, hash, missing, |_| true, &mut run);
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
        let (mut out, proto) = (std::mem::take(self.out), self.caller.proto);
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
        let expiry_now = self.expiry_now();
        let Some(entry) = live(self.data.db(self.caller.db).find(key, hash), expiry_now) else {
            self.stats.misses += 1;
            return Ok(None);
        };
        self.stats.hits += 1;
        if !self.caller.no_touch {
            self.usage.touch(entry, self.rng);
        }
        T::of(entry.value()).map(Some).ok_or(Error::WRONG_TYPE)
    }

    /// Returns the collection of type `T` at `key`, for a command that is about to change it.
    ///
    /// # Errors
    /// If the value has another type.
    pub(crate) fn lookup_for_change<T: Typed>(
        &mut self,
        key: &[u8],
        hash: KeyHash,
    ) -> Result<Option<&T>, Error> {
        self.lookup(key, hash).map(typed).transpose()
    }

    /// Counts a hit for a command that used [`Ctx::lookup`].
    pub(crate) fn count_hit(&mut self) {
        self.stats.hits += 1;
    }

    /// Whether `key` exists. Neither counts as a hit or miss nor updates the access time.
    pub(crate) fn exists(&mut self, key: &[u8], hash: KeyHash) -> bool {
        self.expire_if_due(key, hash);
        self.db().find_live(key, hash, self.expiry_now()).is_some()
    }

    /// Removes `key` and reports the change. Returns whether it existed.
    pub fn remove(&mut self, key: &[u8], hash: KeyHash) -> bool {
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
}

/// Returns `found` unless it has expired.
#[inline]
pub(crate) fn live(found: Option<Entry<'_>>, now: UnixMs) -> Option<Entry<'_>> {
    found.filter(|e| e.expiry().is_none_or(|at| at > now))
}

/// Returns the collection of an entry.
///
/// # Errors
/// If the value has another type.
#[inline]
pub(crate) fn typed<T: Typed>(entry: Entry<'_>) -> Result<&T, Error> {
    T::of(entry.value()).ok_or(Error::WRONG_TYPE)
}
