//! The buffers that a client has only because the node made it wait. They do not count for `maxmemory`, or a short stall
//! would evict keys.

use std::time::Duration;
use tanist_types::Mono;

/// How long a client has at least to catch up after a wait.
const PERIOD: Duration = Duration::from_secs(2);

/// The recent waits of one session.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Grace {
    /// Its input does not count before this time.
    input_until: Mono,
    /// The last period in which the reply gate has released output.
    period: u64,
    /// The bytes released in that period, and in the one before.
    released: [usize; 2],
}

impl Grace {
    /// Records whether the node delays the rest of the session's input.
    #[inline]
    pub(crate) fn note_batch(&mut self, is_delayed: bool, now: Mono) {
        if is_delayed {
            self.input_until = Mono::NEVER;
        } else if self.input_until == Mono::NEVER {
            self.input_until = now + PERIOD;
        }
    }

    #[inline]
    pub(crate) fn note_released(&mut self, bytes: usize, now: Mono) {
        (self.released, self.period) = (self.released_at(now), period(now));
        self.released[0] += bytes;
    }

    pub(crate) fn covers_input(&self, now: Mono) -> bool {
        now < self.input_until
    }

    /// The bytes of output that the client has had no time to read.
    pub(crate) fn covered_output(&self, now: Mono) -> usize {
        self.released_at(now).iter().sum()
    }

    fn released_at(&self, now: Mono) -> [usize; 2] {
        match period(now).saturating_sub(self.period) {
            0 => self.released,
            1 => [0, self.released[0]],
            _ => [0; 2],
        }
    }
}

fn period(now: Mono) -> u64 {
    now.nanos() / PERIOD.as_nanos() as u64
}
