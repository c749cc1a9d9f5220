//! The buffers that a client has only because the node made it wait. They do not count for `maxmemory` and
//! `maxmemory-clients`, or a short stall would evict keys and clients.

use std::time::Duration;
use tanist_types::Mono;

/// How long a client has at least to catch up after a wait.
const PERIOD: Duration = Duration::from_secs(2);

/// With more bytes of input after a batch, the node is still working off what it has read ahead.
const BEHIND: usize = 1 << 20;

/// The recent waits of one session.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Grace {
    /// Its input does not count before this time.
    input_until: Mono,
    /// The last period in which the reply gate has released output.
    period: u64,
    /// The bytes released in that period, and in the one before.
    released: [usize; 2],
    /// The unsent bytes of a client that is catching up, and the time by which they must become fewer.
    backlog: (usize, Mono),
}

impl Grace {
    /// Records whether the node delays the rest of the session's input, which has `unread` bytes.
    #[inline]
    pub(crate) fn note_batch(&mut self, is_delayed: bool, unread: usize, now: Mono) {
        if is_delayed {
            self.input_until = Mono::NEVER;
        } else if self.input_until == Mono::NEVER || unread > BEHIND && self.covers_input(now) {
            self.input_until = now + PERIOD;
        }
    }

    #[inline]
    pub(crate) fn note_released(&mut self, bytes: usize, now: Mono) {
        (self.released, self.period) = (self.released_at(now), period(now));
        self.released[0] += bytes;
    }

    pub(crate) fn note_unsent(&mut self, unsent: usize, now: Mono) {
        if unsent <= self.released_at(now).iter().sum() || unsent < self.backlog_at(now) {
            self.backlog = (unsent, now + PERIOD);
        }
    }

    pub(crate) fn covers_input(&self, now: Mono) -> bool {
        now < self.input_until
    }

    /// The bytes of output that the client has had no time to read.
    pub(crate) fn covered_output(&self, now: Mono) -> usize {
        self.released_at(now).iter().sum::<usize>() + self.backlog_at(now)
    }

    fn backlog_at(&self, now: Mono) -> usize {
        let (bytes, until) = self.backlog;
        if now < until { bytes } else { 0 }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_is_covered_for_as_long_as_it_shrinks() {
        let (mut grace, at) =
            (Grace::default(), |second: usize| Mono::ZERO + Duration::from_secs(second as u64));
        grace.note_released(100, at(0));
        (0..=20).for_each(|second| grace.note_unsent(100 - second, at(second)));
        grace.note_unsent(90, at(21));
        assert_eq!([21, 22].map(|second| grace.covered_output(at(second))), [80, 0]);
    }
}
