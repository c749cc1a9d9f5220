//! Access tracking for eviction: LRU clock or LFU counter, depending on `maxmemory-policy`.

use tanist_config::ServerConfig;
use tanist_config::choice::MaxmemoryPolicy;
use tanist_keyspace::{Access, AccessOnWrite, AccessTime, Entry, Keyspace};
use tanist_types::{DbIndex, Rng};

/// How accesses are recorded; updated on every timer tick. They are also read with its time, so that none is in the future.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    now: AccessTime,
    access: Access,
    lfu: Option<Lfu>,
    /// Only changes count as accesses (the `lrm` policies).
    counts_only_changes: bool,
}

/// Parameters of the logarithmic LFU counter.
#[derive(Clone, Copy, Debug)]
struct Lfu {
    decay_minutes: u32,
    log_factor: u32,
}

impl Usage {
    /// Returns the tracking for the configured policy at time `now`.
    pub fn new(config: &ServerConfig, now: AccessTime) -> Usage {
        let lfu =
            matches!(config.maxmemory_policy, MaxmemoryPolicy::AllkeysLfu | MaxmemoryPolicy::VolatileLfu)
                .then_some(Lfu { decay_minutes: config.lfu_decay_time, log_factor: config.lfu_log_factor });
        let counts_only_changes =
            matches!(config.maxmemory_policy, MaxmemoryPolicy::AllkeysLrm | MaxmemoryPolicy::VolatileLrm);
        Usage {
            now,
            access: if lfu.is_some() { Access::lfu_new(now) } else { Access::lru(now) },
            lfu,
            counts_only_changes,
        }
    }

    /// Returns the access data of new and overwritten entries.
    pub fn access_on_write(&self) -> AccessOnWrite {
        AccessOnWrite { access: self.access, keep_on_overwrite: self.lfu.is_some() }
    }

    /// Whether entries have an LFU counter.
    pub fn is_lfu(&self) -> bool {
        self.lfu.is_some()
    }

    /// Returns the decayed LFU counter of an entry (`OBJECT FREQ`).
    pub fn frequency(&self, entry: Entry<'_>) -> u8 {
        entry.access().lfu_counter(self.now, self.lfu.map_or(0, |l| l.decay_minutes))
    }

    /// Returns the seconds since an entry was last used (`OBJECT IDLETIME`).
    pub fn idle_secs(&self, entry: Entry<'_>) -> u32 {
        entry.access().lru_idle_secs(self.now)
    }

    /// Whether the time of an entry is that of its last change.
    #[inline]
    pub fn counts_only_changes(&self) -> bool {
        self.counts_only_changes
    }

    /// Records a change of `key`, if only those count.
    pub(crate) fn touch_changed(&self, data: &Keyspace, db: DbIndex, key: &[u8]) {
        if self.counts_only_changes
            && let Some(entry) = data.db(db).find(key, data.hash(key))
        {
            entry.set_access(self.access);
        }
    }

    /// Records an access to `entry`.
    #[inline]
    pub(crate) fn touch(&self, entry: Entry<'_>, rng: &mut Rng) {
        match self.lfu {
            None if self.counts_only_changes => {}
            None => entry.set_access(self.access),
            Some(l) => {
                entry.set_access(entry.access().lfu_used(self.now, l.decay_minutes, l.log_factor, rng))
            }
        }
    }
}
