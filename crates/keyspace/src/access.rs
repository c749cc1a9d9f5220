//! The 24 bits of usage data in each entry: Redis' LRU clock or LFU counter.
//!
//! The keyspace only stores them. The node interprets them according to `maxmemory-policy`.

use tanist_types::{Mono, Now, Rng, UnixMs};

/// The time in usage bits, in seconds. It is the Unix time at the start of the node, and advances with the monotonic clock. With
/// the wall clock, a step back would make the keys that were used last the oldest, and one forward would reset all counters.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AccessTime(i64);

impl AccessTime {
    /// Returns the time `now` of a node that was `started` then.
    #[must_use]
    pub fn new(started: Now, now: Mono) -> AccessTime {
        AccessTime(UnixMs(started.wall().0.saturating_add(now.since(started.mono).as_millis() as i64)).secs())
    }
}

/// Usage bits: seconds modulo 2²⁴ (LRU), or 16 bits of minutes and an 8-bit logarithmic counter (LFU).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Access(u32);

/// LFU counter of a new entry, high enough that it is not evicted at once.
const LFU_INITIAL: u8 = 5;
const MASK: u32 = 0xff_ffff;

/// Usage bits for new and overwritten entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct AccessOnWrite {
    /// The bits of a new entry.
    pub access: Access,
    /// Whether an overwritten entry keeps its bits (LFU) or gets the new ones (LRU).
    pub keep_on_overwrite: bool,
}

impl AccessOnWrite {
    /// The bits of an overwritten entry that had `old`.
    #[inline]
    pub(crate) fn after_overwrite(&self, old: Access) -> Access {
        if self.keep_on_overwrite { old } else { self.access }
    }
}

impl Access {
    /// Uses the low 24 bits of `bits`.
    #[must_use]
    pub const fn from_bits(bits: u32) -> Access {
        Access(bits & MASK)
    }

    /// The 24 bits.
    #[must_use]
    pub const fn bits(self) -> u32 {
        self.0
    }

    /// The LRU clock at `now`, in seconds.
    #[must_use]
    pub const fn lru(now: AccessTime) -> Access {
        Access(now.0 as u32 & MASK)
    }

    /// Seconds since an entry with these LRU bits was last used; the clock wraps after 194 days.
    #[must_use]
    pub const fn lru_idle_secs(self, now: AccessTime) -> u32 {
        Access::lru(now).0.wrapping_sub(self.0) & MASK
    }

    /// LRU bits of an entry that was last used `idle_secs` ago (`RESTORE IDLETIME`), capped at the clock's
    /// range.
    #[must_use]
    pub const fn lru_idle(now: AccessTime, idle_secs: u32) -> Access {
        let idle = if idle_secs > MASK { MASK } else { idle_secs };
        Access(Access::lru(now).0.wrapping_sub(idle) & MASK)
    }

    /// LFU bits of a new entry.
    #[must_use]
    pub const fn lfu_new(now: AccessTime) -> Access {
        Access::lfu(now, LFU_INITIAL)
    }

    /// LFU bits with the given counter.
    #[must_use]
    pub const fn lfu(now: AccessTime, counter: u8) -> Access {
        Access(lfu_minutes(now) << 8 | counter as u32)
    }

    /// The counter at `now`: decremented once per `decay_minutes` without use. Zero disables the decay.
    #[must_use]
    pub const fn lfu_counter(self, now: AccessTime, decay_minutes: u32) -> u8 {
        let counter = self.0 as u8;
        if decay_minutes == 0 {
            return counter;
        }
        let elapsed = lfu_minutes(now).wrapping_sub(self.0 >> 8) & 0xffff;
        let periods = elapsed / decay_minutes;
        if periods >= counter as u32 { 0 } else { counter - periods as u8 }
    }

    /// LFU bits after another use: decayed, then incremented with probability 1 / ((counter - 5) × factor +
    /// 1).
    #[must_use]
    pub fn lfu_used(self, now: AccessTime, decay_minutes: u32, log_factor: u32, rng: &mut Rng) -> Access {
        let counter = self.lfu_counter(now, decay_minutes);
        let base = u64::from(counter.saturating_sub(LFU_INITIAL));
        let raise = counter < u8::MAX && rng.chance(1, base * u64::from(log_factor) + 1);
        Access::lfu(now, counter + u8::from(raise))
    }
}

/// Minutes modulo 2¹⁶.
const fn lfu_minutes(now: AccessTime) -> u32 {
    now.0.div_euclid(60) as u32 & 0xffff
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_time_is_right_after_clock_wraps() {
        let before = AccessTime(0xff_ffff - 3);
        let after = AccessTime(0xff_ffff + 8);
        assert_eq!(Access::lru(before).lru_idle_secs(after), 11);
        assert_eq!(Access::lru_idle(after, 11), Access::lru(before));
    }

    #[test]
    #[cfg_attr(miri, ignore = "too slow")]
    fn lfu_counter_decays_and_saturates() {
        let now = AccessTime(1_700_000_000);
        let later = AccessTime(now.0 + 7 * 60);
        let access = Access::lfu(now, 20);
        assert_eq!(access.lfu_counter(now, 1), 20);
        assert_eq!(access.lfu_counter(later, 1), 13);
        assert_eq!(access.lfu_counter(later, 0), 20);
        assert_eq!(Access::lfu(now, 3).lfu_counter(later, 1), 0);
        let mut rng = Rng::from_seed(1);
        let mut hot = Access::lfu_new(now);
        for _ in 0..2_000_000 {
            hot = hot.lfu_used(now, 1, 10, &mut rng);
        }
        assert_eq!(hot.lfu_counter(now, 1), 255);
    }
}
