//! Counters for `INFO stats`.

use tanist_types::Mono;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) connections: u64,
    pub(crate) commands: u64,
    pub(crate) bytes_in: u64,
    pub(crate) bytes_out: u64,
    pub(crate) reads: u64,
    /// Replies and published events.
    pub(crate) writes: u64,
    pub(crate) errors: u64,
    /// Connections beyond `maxclients`.
    pub(crate) rejected: u64,
    /// `AUTH` and `HELLO` with a wrong name or password.
    pub(crate) denied: u64,
    /// Steps of the core: iterations of the event loop.
    pub(crate) steps: u64,
    pub(crate) rate: Rate,
    pub(crate) rate_in: Rate,
    pub(crate) rate_out: Rate,
    pub(crate) step_rate: Rate,
}

impl Counts {
    /// Counts a read of `bytes`.
    pub(crate) fn received(&mut self, bytes: usize, now: Mono) {
        self.reads += 1;
        self.bytes_in += bytes as u64;
        self.rate_in.add(bytes as u64, now);
    }

    /// Counts a write of `bytes`.
    pub(crate) fn sent(&mut self, bytes: usize, now: Mono) {
        self.writes += 1;
        self.bytes_out += bytes as u64;
        self.rate_out.add(bytes as u64, now);
    }

    /// Counts a step of the core.
    pub(crate) fn stepped(&mut self, now: Mono) {
        self.steps += 1;
        self.step_rate.add(1, now);
    }
}

/// A sum over a sliding window of 1.5 seconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Rate {
    /// Tenth of a second since the start of the clock, and the sum in it.
    slots: [(u64, u64); Rate::SLOTS],
}

impl Rate {
    const SLOTS: usize = 16;
    const SLOT_MS: u64 = 100;

    /// Adds `amount`.
    pub fn add(&mut self, amount: u64, now: Mono) {
        let tenth = now.millis() / Rate::SLOT_MS;
        let slot = &mut self.slots[(tenth % Rate::SLOTS as u64) as usize];
        if slot.0 != tenth {
            *slot = (tenth, 0);
        }
        slot.1 += amount;
    }

    /// Returns the average per second.
    pub fn per_second(&self, now: Mono) -> u64 {
        let full = Rate::SLOTS as u64 - 1;
        let since = now.millis() % Rate::SLOT_MS;
        self.per_window(now) * 1000 / (full * Rate::SLOT_MS + since)
    }

    /// Returns the sum over the window.
    pub fn per_window(&self, now: Mono) -> u64 {
        let full = Rate::SLOTS as u64 - 1;
        let tenth = now.millis() / Rate::SLOT_MS;
        let recent = self.slots.iter().filter(|(at, _)| *at <= tenth && tenth - *at <= full);
        recent.map(|(_, sum)| sum).sum()
    }
}
