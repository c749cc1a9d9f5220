//! Decides when a turn waits for more commands.
//!
//! If replies need a round trip or a sync, each turn costs as much as several commands. A node that keeps up with many clients
//! would take a turn for every few of them, and sleep in between. One short pause replaces those wakeups.

use std::time::Duration;
use tanist_node::{SessionId, TurnCost};

/// The clients are counted over this many batches.
const WINDOW: u32 = 128;
/// With fewer clients, most of them would wait for the pause to end, and none would send a command.
const MIN_CLIENTS: usize = 24;
/// A pause pays if this many batches arrive during it, on average.
const MIN_GATHERED: usize = 4;
/// The balance ends here, so that it follows a falling load soon.
const MAX_BALANCE: usize = 64;
/// After pauses that have not paid, this many turns take none.
const BACKOFF_TURNS: u32 = 256;

/// The recent load of one thread.
#[derive(Debug, Default)]
pub(crate) struct Pacer {
    /// That of the last turn.
    pub(crate) cost: Option<TurnCost>,
    /// One bit for each session of the current window, by its id.
    sessions: u64,
    batches: u32,
    /// The number of sessions in the last window, at most 64.
    clients: usize,
    /// The batches that recent pauses have gathered beyond what they must.
    balance: usize,
    backoff: u32,
}

impl Pacer {
    /// Records a batch that joins a turn.
    #[inline]
    pub(crate) fn count(&mut self, session: SessionId) {
        self.sessions |= 1 << (session.0 % 64);
        self.batches += 1;
        if self.batches == WINDOW {
            (self.clients, self.batches) = (std::mem::take(&mut self.sessions).count_ones() as usize, 0);
        }
    }

    /// Returns how long a turn with this many batches pauses first. The kernel adds about 50 µs.
    pub(crate) fn pause(&mut self, size: usize) -> Option<Duration> {
        self.backoff = self.backoff.saturating_sub(1);
        let expects_more = self.clients >= MIN_CLIENTS && (1..self.clients / 2).contains(&size);
        self.cost.filter(|_| expects_more && self.backoff == 0).map(|cost| match cost {
            TurnCost::RoundTrip => Duration::from_micros(100),
            TurnCost::Sync => Duration::from_micros(350),
        })
    }

    /// Records how many batches have arrived during a pause.
    pub(crate) fn paused(&mut self, gathered: usize) {
        match (self.balance + gathered).checked_sub(MIN_GATHERED) {
            Some(balance) => self.balance = balance.min(MAX_BALANCE),
            None => (self.balance, self.backoff) = (0, BACKOFF_TURNS),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after_load(cost: Option<TurnCost>, clients: u64) -> Pacer {
        let mut pacer = Pacer { cost, ..Pacer::default() };
        (0..1000).for_each(|batch| pacer.count(SessionId(batch % clients)));
        pacer
    }

    /// Returns the number of pauses in 1,000 small turns.
    fn pauses(pacer: &mut Pacer, gathered: usize) -> usize {
        (0..1000).filter(|_| pacer.pause(1).map(|_| pacer.paused(gathered)).is_some()).count()
    }

    #[test]
    fn only_a_small_and_costly_turn_of_many_clients_pauses() {
        let costly = Some(TurnCost::RoundTrip);
        for (cost, clients, size, pauses) in [
            (costly, 50, 3, true),
            (None, 50, 3, false),
            (costly, 16, 3, false),
            (costly, 50, 25, false),
            (costly, 50, 0, false),
        ] {
            assert_eq!(after_load(cost, clients).pause(size).is_some(), pauses, "{cost:?} {clients} {size}");
        }
    }

    #[test]
    fn pauses_become_rare_when_they_gather_little_and_return_with_the_load() {
        let mut pacer = after_load(Some(TurnCost::Sync), 50);
        assert_eq!(pauses(&mut pacer, 10), 1000);
        assert!(pauses(&mut pacer, 1) < 30);
        assert_eq!(pauses(&mut pacer, 1), 4);
        assert!(pauses(&mut pacer, 10) > 700);
    }
}
