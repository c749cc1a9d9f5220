//! Runs many seeds on several threads. The runs are independent.

use crate::plan::Plan;
use crate::run::{Report, run_plan};
use crate::stage::Stage;
use crate::trace::Tracing;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

/// The seeds to run, and how.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Batch {
    /// The stage of all plans; `None` for plans with mixed faults.
    pub stage: Option<Stage>,
    /// The first seed.
    pub start: u64,
    /// Number of seeds.
    pub seeds: u64,
    /// Number of threads.
    pub threads: usize,
    /// Interval at which seeds are run twice to compare the traces; 0 for never.
    pub twice_every: u64,
    /// Start no more seeds after this many failures.
    pub max_failures: usize,
}

/// The combined result.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    /// Number of completed schedules.
    pub runs: u64,
    /// Number of events in all runs.
    pub events: u64,
    /// Number of seeds that were run twice.
    pub twice: u64,
    /// Failed runs, sorted by seed, with the end of their traces.
    pub failed: Vec<Report>,
    /// Seeds whose two traces differ.
    pub differing: Vec<u64>,
    /// Sum of all clients' counters.
    pub tally: crate::Tally,
}

impl Batch {
    /// Runs all seeds.
    #[must_use]
    pub fn run(&self) -> Outcome {
        let next = AtomicU64::new(0);
        let outcome = Mutex::new(Outcome::default());
        std::thread::scope(|scope| {
            for _ in 0..self.threads.max(1) {
                scope.spawn(|| self.run_seeds(&next, &outcome));
            }
        });
        let mut outcome = outcome.into_inner().unwrap_or_else(PoisonError::into_inner);
        outcome.failed.sort_by_key(|r| r.plan.seed);
        outcome.differing.sort_unstable();
        outcome
    }

    /// Returns the plan of a seed.
    #[must_use]
    pub fn plan(&self, seed: u64) -> Plan {
        self.stage.map_or_else(|| Plan::of(seed), |stage| stage.plan(seed))
    }

    fn run_seeds(&self, next: &AtomicU64, outcome: &Mutex<Outcome>) {
        loop {
            let i = next.fetch_add(1, Ordering::Relaxed);
            let stop = lock(outcome).failed.len() >= self.max_failures;
            if i >= self.seeds || stop {
                return;
            }
            let seed = self.start + i;
            let twice = self.twice_every > 0 && i.is_multiple_of(self.twice_every);
            let run = |tracing| run_plan(self.plan(seed), tracing);
            let mut report = run(if twice { Tracing::Digest } else { Tracing::Off });
            let same = !twice || run(Tracing::Digest).trace == report.trace;
            if report.failure.is_some() && !twice {
                // Run it again with a trace.
                report = run(Tracing::Digest);
            }
            let mut o = lock(outcome);
            o.runs += report.schedules;
            o.events += report.events;
            o.twice += u64::from(twice);
            o.tally.add(&report.tally);
            if !same {
                o.differing.push(seed);
            }
            if report.failure.is_some() {
                o.failed.push(report);
            }
        }
    }
}

fn lock(outcome: &Mutex<Outcome>) -> std::sync::MutexGuard<'_, Outcome> {
    outcome.lock().unwrap_or_else(PoisonError::into_inner)
}
