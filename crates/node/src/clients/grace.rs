//! The buffers that a client has only because the node made it wait. They do not count for `maxmemory` and
//! `maxmemory-clients`, or a short stall would evict keys and clients.

use std::time::Duration;
use tanist_types::Mono;

/// Time in which a connection that continues runs its next batch.
const PATIENCE: Duration = Duration::from_secs(2);
/// Time in which it reports the output that its socket has or has not taken, even if the node or the client is slow.
const REPORT_TIME: Duration = Duration::from_secs(30);
/// Maximum covered output of a session in bytes, since a client may not read through any number of stalls.
const MAX_OUTPUT: usize = 32 << 20;

/// What the waits of one session have left behind.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Grace {
    /// The least input that it has had since its last delay.
    input: Expiring,
    /// Output that was released after a stall. The socket has taken it, unless the connection reports it.
    released: Expiring,
    /// The reported bytes of that which are still unsent.
    output: Expiring,
}

#[derive(Clone, Copy, Debug, Default)]
struct Expiring {
    bytes: usize,
    until: Mono,
}

impl Expiring {
    fn at(self, now: Mono) -> usize {
        if now < self.until { self.bytes } else { 0 }
    }
}

impl Grace {
    /// Records whether the node delays the rest of the session's input, which has `unread` bytes.
    #[inline]
    pub(crate) fn note_batch(&mut self, is_delayed: bool, unread: usize, now: Mono) {
        if is_delayed {
            self.input = Expiring { bytes: usize::MAX, until: Mono::NEVER };
        } else if unread < self.input.bytes {
            self.input = Expiring { bytes: unread, until: now + PATIENCE };
        }
    }

    /// Records output that a stall has held.
    pub(crate) fn note_released(&mut self, bytes: usize, now: Mono) {
        self.released = Expiring { bytes: self.released.at(now) + bytes, until: now + REPORT_TIME };
    }

    /// Records that the connection has `unsent` bytes instead of `before`.
    pub(crate) fn note_unsent(&mut self, before: usize, unsent: usize, now: Mono) {
        let arrived = unsent.saturating_sub(before).min(self.released.at(now));
        self.released.bytes -= arrived;
        if arrived > 0 || unsent < before {
            let bytes = (self.output.bytes + arrived).min(unsent).min(MAX_OUTPUT);
            self.output = Expiring { bytes, until: now + REPORT_TIME };
        }
    }

    pub(crate) fn covers_input(&self, now: Mono) -> bool {
        now < self.input.until
    }

    pub(crate) fn covered_output(&self, now: Mono) -> usize {
        self.output.at(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Mono {
        Mono::ZERO + Duration::from_secs(second)
    }

    #[test]
    fn only_the_output_of_stalls_is_covered_and_only_up_to_a_limit() {
        let (mut grace, mut before) = (Grace::default(), 0);
        let steps = [
            (100, 90, 90),
            (0, 80, 80),
            (50, 130, 130),
            (0, 500, 0),
            (0, 400, 130),
            (0, 0, 0),
            (0, 9, 0),
            (1 << 30, 1 << 30, MAX_OUTPUT),
        ];
        for (minute, (released, unsent, covered)) in (0..).zip(steps) {
            grace.note_released(released, at(60 * minute));
            grace.note_unsent(std::mem::replace(&mut before, unsent), unsent, at(60 * minute));
            assert_eq!(grace.covered_output(at(60 * minute)), covered, "{minute}");
        }
    }

    #[test]
    fn input_is_covered_for_as_long_as_it_shrinks() {
        let mut grace = Grace::default();
        grace.note_batch(true, 0, at(0));
        (1..).zip([90, 80, 70, 75]).for_each(|(second, unread)| grace.note_batch(false, unread, at(second)));
        assert_eq!([4, 5].map(|second| grace.covers_input(at(second))), [true, false]);
    }
}
