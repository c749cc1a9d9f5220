//! The clocks of a host: a monotonic one that may run slightly fast or slow, and a wall clock that may jump.

use std::time::Duration;
use tanist_types::{Mono, Now};

/// Parts per million.
const MILLION: i64 = 1_000_000;
/// The wall clock at the start of a run, in microseconds since 1970.
const EPOCH_US: i64 = 1_700_000_000_000_000;

/// Converts between simulated time and the clocks of a host.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock {
    /// How much the monotonic clock is fast, in parts per million.
    drift_ppm: i64,
    /// How far the wall clock is ahead, in microseconds.
    wall_offset_us: i64,
    /// The monotonic clock at the start of the run. Not zero, so that no process depends on that.
    base: Mono,
}

impl Clock {
    pub(crate) fn new(drift_ppm: i64, wall_offset_us: i64, base: Mono) -> Clock {
        Clock { drift_ppm, wall_offset_us, base }
    }

    /// Reads the host's clocks at a simulated time.
    pub(crate) fn read(&self, world: Mono) -> Now {
        let nanos = self.scaled(world);
        let wall_us = EPOCH_US + (nanos / 1000) as i64 + self.wall_offset_us;
        Now { mono: Mono::from_nanos(self.base.nanos() + nanos), wall_us }
    }

    /// Returns the simulated time at which the monotonic clock shows `local`.
    pub(crate) fn world(&self, local: Mono) -> Mono {
        let nanos = local.nanos().saturating_sub(self.base.nanos());
        let rate = MILLION + self.drift_ppm;
        // The 64-bit calculation covers a whole run; only timers that never fire need 128 bits.
        let world = match nanos.checked_mul(MILLION as u64) {
            Some(millionfold) => millionfold / rate as u64,
            None => {
                u64::try_from(i128::from(nanos) * i128::from(MILLION) / i128::from(rate)).unwrap_or(u64::MAX)
            }
        };
        Mono::from_nanos(world)
    }

    /// Moves the wall clock.
    pub(crate) fn jump(&mut self, by_us: i64) {
        self.wall_offset_us += by_us;
    }

    fn scaled(&self, world: Mono) -> u64 {
        let nanos = world.nanos() as i64;
        (nanos + nanos * self.drift_ppm / MILLION) as u64
    }
}

/// Simulated time in microseconds, for traces.
pub(crate) fn micros(at: Mono) -> u128 {
    at.since(Mono::ZERO).as_micros()
}

/// Shorthand for milliseconds.
pub(crate) const fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_clock_reaches_a_time_earlier() {
        let c = Clock::new(10_000, 0, Mono::from_millis(5));
        assert_eq!(c.read(Mono::from_millis(100)).mono, Mono::from_millis(106));
        assert_eq!(c.world(Mono::from_millis(106)), Mono::from_millis(100));
    }

    #[test]
    fn distant_times_convert_without_overflow() {
        let c = Clock::new(10_000, 0, Mono::ZERO);
        let far = 101 * 1_000_000_000_000_000;
        assert_eq!(c.world(Mono::from_nanos(far)), Mono::from_nanos(far / 101 * 100));
        assert_eq!(Clock::new(-10_000, 0, Mono::ZERO).world(Mono::NEVER), Mono::NEVER);
    }

    #[test]
    fn jump_moves_only_the_wall_clock() {
        let mut c = Clock::new(0, 0, Mono::ZERO);
        let before = c.read(Mono::from_millis(1));
        c.jump(-5_000_000);
        let after = c.read(Mono::from_millis(1));
        assert_eq!((after.mono, after.wall_us), (before.mono, before.wall_us - 5_000_000));
    }
}
