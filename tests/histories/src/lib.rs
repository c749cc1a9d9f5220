//! Histories of client operations, and checkers that find contradictions in them.
//!
//! A history is a file with one operation per line ([`Operation::parse`]). Each [`Workload`] has operations of its own and
//! a checker, which needs nothing else: every verdict can be computed again from the file. No I/O here.
//!
//! The [`Outcome`] of an operation, and with it which writes must be kept, is that of the drills. These checkers add what a
//! count of lost writes cannot show: reads and orders that contradict each other.

#![forbid(unsafe_code)]

mod bank;
mod counter;
mod expiry;
mod findings;
mod json;
mod list_append;
mod operation;
mod prefix;
mod queue;
mod register;
mod set;

pub use findings::{Anomaly, Findings};
pub use operation::{Action, Operation, Step};
pub use tanist_local::clients::checker::Outcome;

/// The acknowledged writes that the faults of a run may have lost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Loss {
    /// None.
    Nothing,
    /// The last ones, except those that a replica had confirmed.
    Unconfirmed,
    /// The last ones, confirmed or not.
    Last,
    /// All of them, also those from before the run.
    Everything,
}

/// A kind of history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Workload {
    /// Elements are added to collections and removed.
    Set,
    /// Registers are written and read.
    Register,
    /// Transactions append to lists and read them.
    ListAppend,
    /// Counters are incremented and read.
    Counter,
    /// Transactions move money between accounts.
    Bank,
    /// Elements are pushed to queues, and clients wait for them.
    Queue,
    /// Keys expire.
    Expiry,
}

impl Workload {
    /// All workloads.
    pub const ALL: [Workload; 7] = [
        Workload::Set,
        Workload::Register,
        Workload::ListAppend,
        Workload::Counter,
        Workload::Bank,
        Workload::Queue,
        Workload::Expiry,
    ];

    /// Its name on the command line and in reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Workload::Set => "set",
            Workload::Register => "register",
            Workload::ListAppend => "list-append",
            Workload::Counter => "counter",
            Workload::Bank => "bank",
            Workload::Queue => "queue",
            Workload::Expiry => "expiry",
        }
    }

    /// Whether an anomaly can be the result of lost acknowledged writes. Others are always wrong.
    #[must_use]
    pub fn follows_from(self, loss: Loss, kind: &str) -> bool {
        if loss == Loss::Nothing {
            return false;
        }
        match self {
            Workload::Set => ["lost", "stale", "resurrected"].contains(&kind),
            Workload::Register => kind == "not-linearizable",
            Workload::ListAppend => {
                ["lost", "stale", "diverged", "G0", "G1c", "G-single", "G2"].contains(&kind)
            }
            Workload::Counter => kind == "missing",
            // The deposits are made before the first fault.
            Workload::Bank => kind == "wrong-balance" || kind == "lost-deposits" && loss == Loss::Everything,
            Workload::Queue => ["lost", "repeated", "unordered"].contains(&kind),
            Workload::Expiry => kind == "missing",
        }
    }

    /// Searches a history for anomalies. Operations of other workloads are ignored.
    #[must_use]
    pub fn check(self, history: &[Operation]) -> Findings {
        match self {
            Workload::Set => set::check(history),
            Workload::Register => register::check(history),
            Workload::ListAppend => list_append::check(history),
            Workload::Counter => counter::check(history),
            Workload::Bank => bank::check(history),
            Workload::Queue => queue::check(history),
            Workload::Expiry => expiry::check(history),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deposits_are_lost_only_with_all_data() {
        let allowed = |loss, kind| Workload::Bank.follows_from(loss, kind);
        assert!(!allowed(Loss::Nothing, "wrong-balance") && allowed(Loss::Unconfirmed, "wrong-balance"));
        assert!(!allowed(Loss::Last, "lost-deposits") && allowed(Loss::Everything, "lost-deposits"));
        assert!(!allowed(Loss::Everything, "wrong-total"), "no loss breaks a transaction");
    }
}
