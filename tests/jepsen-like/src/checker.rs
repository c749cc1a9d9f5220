//! Checks a history.
//!
//! A register has one writer, which writes ascending values one after the other. So for a read of `x`:
//! - `x` was sent before the read ended and was not refused; else the read is *impossible*.
//! - No greater value was acknowledged before the read began; else the read is *stale*.
//! - No greater value was read before it began; else the read is *backward*: an earlier read saw a value that
//!   did not persist.
//!
//! At the end, after all faults, the registers are read once more. An acknowledged value greater than the
//! last one is *lost*; losing a confirmed one is worse.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use histories::Loss;
use serde::Serialize;
use tanist_local::clients::checker::{Outcome, Tally};

/// An operation on a register. A register's values are 1, 2, 3, ... in the order in which its only writer
/// sends them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Operation {
    pub(crate) register: usize,
    /// The operation and its result.
    pub(crate) what: What,
    /// When it was sent, since the start of the run.
    pub(crate) begin: Duration,
    /// When the reply arrived or the client gave up.
    pub(crate) end: Duration,
}

/// An operation and its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum What {
    Write {
        value: u64,
        outcome: Outcome,
    },
    /// The value is 0 if the key does not exist.
    Read {
        value: u64,
    },
}

/// Number of operations and anomalies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Findings {
    /// Checked reads.
    pub(crate) reads: u64,
    /// Acknowledged writes.
    pub(crate) writes: u64,
    /// Reads of a value that was never written or was refused.
    pub(crate) impossible: u64,
    /// Reads that miss an acknowledged write.
    pub(crate) stale: u64,
    /// Stale reads of a missing key: the node had lost its data.
    pub(crate) emptied: u64,
    /// Reads that miss a value that an earlier read returned.
    pub(crate) backward: u64,
    /// Registers whose last value is older than an acknowledged one.
    pub(crate) lost: u64,
    /// Registers whose last value is older than a confirmed one.
    pub(crate) lost_confirmed: u64,
}

impl Findings {
    /// Returns the broken guarantees, given the acknowledged writes that the faults may have lost.
    pub(crate) fn violations(&self, loss: Loss) -> Vec<String> {
        let mut out = Vec::new();
        let mut broken = |count: u64, what: &str| {
            if count > 0 {
                out.push(format!("{count} {what}"));
            }
        };
        broken(self.impossible, "impossible reads");
        if loss <= Loss::Unconfirmed {
            broken(self.lost_confirmed, "registers lost a confirmed write");
        }
        if loss == Loss::Nothing {
            broken(self.stale, "stale reads");
            broken(self.backward, "reads that went backward");
            broken(self.lost, "registers lost an acknowledged write");
        }
        out
    }
}

/// Checks `operations`. `last` has the final values of the registers.
pub(crate) fn check(operations: &[Operation], last: &BTreeMap<usize, u64>) -> Findings {
    let mut findings = Findings::default();
    let registers: BTreeSet<usize> = operations.iter().map(|o| o.register).collect();
    for register in registers {
        let own: Vec<&Operation> = operations.iter().filter(|o| o.register == register).collect();
        check_register(&own, last.get(&register).copied().unwrap_or(0), &mut findings);
    }
    findings
}

fn check_register(operations: &[&Operation], last: u64, findings: &mut Findings) {
    let mut sent: BTreeMap<u64, (Duration, bool)> = BTreeMap::new();
    let (mut acked, mut seen) = (Vec::new(), Vec::new());
    let mut tally = Tally::default();
    for o in operations {
        match o.what {
            What::Write { value, outcome } => {
                // A later value has replaced it.
                tally.count(outcome, (value <= last).then_some(true));
                sent.insert(value, (o.begin, outcome == Outcome::Refused));
                acked.extend(outcome.is_acked().then_some((o.end, value)));
            }
            What::Read { value } => seen.push((o.end, value)),
        }
    }
    let (acked, seen) = (Greatest::new(acked), Greatest::new(seen));
    for o in operations {
        let What::Read { value } = o.what else { continue };
        findings.reads += 1;
        let possible =
            value == 0 || sent.get(&value).is_some_and(|(begin, refused)| *begin <= o.end && !refused);
        findings.impossible += u64::from(!possible);
        let stale = acked.before(o.begin) > value;
        findings.stale += u64::from(stale);
        findings.emptied += u64::from(stale && value == 0);
        findings.backward += u64::from(seen.before(o.begin) > value);
    }
    findings.lost += u64::from(tally.lost > 0);
    findings.lost_confirmed += u64::from(tally.lost_confirmed > 0);
    findings.writes += tally.acked;
}

/// The greatest value of all operations that had ended by a given time.
struct Greatest(Vec<(Duration, u64)>);

impl Greatest {
    fn new(mut ended: Vec<(Duration, u64)>) -> Greatest {
        ended.sort_unstable();
        let mut greatest = 0;
        for entry in &mut ended {
            greatest = greatest.max(entry.1);
            entry.1 = greatest;
        }
        Greatest(ended)
    }

    fn before(&self, moment: Duration) -> u64 {
        let count = self.0.partition_point(|(end, _)| *end < moment);
        if count == 0 { 0 } else { self.0[count - 1].1 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn op(what: What, begin: u64, end: u64) -> Operation {
        let ms = Duration::from_millis;
        Operation { register: 0, what, begin: ms(begin), end: ms(end) }
    }

    fn wrote(value: u64, begin: u64, end: u64) -> Operation {
        op(What::Write { value, outcome: Outcome::Acked }, begin, end)
    }

    fn read(value: u64, begin: u64, end: u64) -> Operation {
        op(What::Read { value }, begin, end)
    }

    fn findings(operations: &[Operation], last: u64) -> Findings {
        check(operations, &[(0, last)].into())
    }

    #[test]
    fn correct_history_has_no_findings() {
        let h =
            [read(0, 0, 1), wrote(1, 2, 4), read(1, 3, 5), wrote(2, 6, 9), read(1, 7, 8), read(2, 10, 11)];
        assert_eq!(findings(&h, 2), Findings { reads: 4, writes: 2, ..Findings::default() });
    }

    #[test]
    fn read_missing_an_acknowledged_write_is_stale() {
        assert_eq!(findings(&[wrote(1, 0, 1), wrote(2, 2, 3), read(1, 4, 5)], 2).stale, 1);
        assert_eq!(
            findings(&[wrote(1, 0, 1), wrote(2, 2, 4), read(1, 4, 5)], 2).stale,
            0,
            "at the same time"
        );
        let f = findings(&[wrote(1, 0, 1), read(0, 2, 3)], 1);
        assert_eq!((f.stale, f.emptied), (1, 1));
    }

    #[test]
    fn read_missing_an_earlier_read_value_is_backward() {
        let h = [
            wrote(1, 0, 1),
            op(What::Write { value: 2, outcome: Outcome::Unknown }, 2, 9),
            read(2, 3, 4),
            read(1, 5, 6),
        ];
        let f = findings(&h, 1);
        assert_eq!((f.backward, f.stale, f.lost), (1, 0, 0));
    }

    #[test]
    fn read_of_refused_or_unsent_value_is_impossible() {
        assert_eq!(
            findings(&[op(What::Write { value: 1, outcome: Outcome::Refused }, 0, 1), read(1, 2, 3)], 0)
                .impossible,
            1
        );
        assert_eq!(findings(&[read(7, 2, 3)], 0).impossible, 1);
        assert_eq!(findings(&[read(1, 2, 3), wrote(1, 4, 5)], 1).impossible, 1, "read before it was sent");
    }

    #[test]
    fn last_value_reveals_lost_writes() {
        let confirmed = op(What::Write { value: 1, outcome: Outcome::Confirmed }, 0, 1);
        let f = findings(&[confirmed, wrote(2, 2, 3)], 1);
        assert_eq!((f.lost, f.lost_confirmed), (1, 0));
        assert!(f.violations(Loss::Unconfirmed).is_empty() && f.violations(Loss::Nothing).len() == 1);
        let f = findings(&[confirmed], 0);
        assert_eq!(f.lost_confirmed, 1);
        assert!(f.violations(Loss::Last).is_empty() && f.violations(Loss::Unconfirmed).len() == 1);
    }
}
