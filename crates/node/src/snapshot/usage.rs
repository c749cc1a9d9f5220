//! The access times or frequencies that snapshots store.

use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_config::choice::MaxmemoryPolicy;
use tanist_keyspace::{Access, AccessTime};
use tanist_rdb::Attributes;
use tanist_types::UnixMs;

/// Access data stored in snapshots: as in Redis, only what `maxmemory-policy` uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StoredUse {
    Nothing,
    Idle,
    Frequency { decay_minutes: u32 },
}

impl StoredUse {
    pub(crate) fn new(config: &ServerConfig) -> StoredUse {
        match config.maxmemory_policy {
            MaxmemoryPolicy::AllkeysLru
            | MaxmemoryPolicy::VolatileLru
            | MaxmemoryPolicy::AllkeysLrm
            | MaxmemoryPolicy::VolatileLrm => StoredUse::Idle,
            MaxmemoryPolicy::AllkeysLfu | MaxmemoryPolicy::VolatileLfu => {
                StoredUse::Frequency { decay_minutes: config.lfu_decay_time }
            }
            _ => StoredUse::Nothing,
        }
    }

    /// Returns the snapshot attributes of an entry at time `now`.
    #[inline]
    pub(crate) fn attributes(self, expiry: Option<UnixMs>, access: Access, now: AccessTime) -> Attributes {
        let plain = Attributes::from(expiry);
        match self {
            StoredUse::Nothing => plain,
            StoredUse::Idle => {
                let idle = Duration::from_secs(access.lru_idle_secs(now).into());
                Attributes { idle: Some(idle), ..plain }
            }
            StoredUse::Frequency { decay_minutes } => {
                Attributes { freq: Some(access.lfu_counter(now, decay_minutes)), ..plain }
            }
        }
    }
}
