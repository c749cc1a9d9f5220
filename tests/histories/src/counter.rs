//! Checks counters: each read is at least the sum of the increments that were surely executed before it, and at most that
//! of those that may have been.

use crate::prefix::Prefix;
use crate::{Action, Findings, Operation, Outcome};
use std::collections::BTreeMap;

/// The operations on a counter.
#[derive(Default)]
struct Counter {
    /// End and amount of the acknowledged increments.
    done: Vec<(u64, u64)>,
    /// Begin and amount of all that may have been executed.
    possible: Vec<(u64, u64)>,
    reads: Vec<(usize, u64)>,
}

/// Reports reads that are too low (`missing` increments) or too high (`repeated` or refused ones were executed).
pub(crate) fn check(history: &[Operation]) -> Findings {
    let mut counters: BTreeMap<u64, Counter> = BTreeMap::new();
    for (i, operation) in history.iter().enumerate() {
        match operation.action {
            Action::Increment { key, by } if operation.outcome != Outcome::Refused => {
                let counter = counters.entry(key).or_default();
                counter.possible.push((operation.begin, by));
                if operation.outcome.is_acked() {
                    counter.done.push((operation.end, by));
                }
            }
            Action::Count { key, value } if operation.outcome.is_acked() => {
                counters.entry(key).or_default().reads.push((i, value));
            }
            _ => {}
        }
    }
    let mut findings = Findings::default();
    for (key, counter) in counters {
        let done = Prefix::new(counter.done, u64::saturating_add);
        let possible = Prefix::new(counter.possible, u64::saturating_add);
        for (i, value) in counter.reads {
            findings.checked += 1;
            let least = done.before(history[i].begin).unwrap_or(0);
            let most = possible.before(history[i].end + 1).unwrap_or(0);
            if value < least {
                findings.add("missing", [i], || {
                    format!("counter {key} is {value}, but at least {least} was added")
                });
            } else if value > most {
                findings.add("repeated", [i], || {
                    format!("counter {key} is {value}, but at most {most} was added")
                });
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_are_between_the_sure_and_the_possible_increments() {
        let add = |begin, outcome, by| Operation::at(begin, outcome, Action::Increment { key: 1, by });
        let mut history = vec![
            add(0, Outcome::Acked, 10),
            add(2, Outcome::Unknown, 5),
            add(4, Outcome::Refused, 100),
            // Begins with the read, so it may be executed before it.
            add(10, Outcome::Acked, 1),
            add(12, Outcome::Acked, 1000),
        ];
        history.push(Operation::at(0, Outcome::Acked, Action::Count { key: 1, value: 0 }));
        for (value, kind) in [(9, "missing"), (10, ""), (15, ""), (16, ""), (17, "repeated")] {
            history[5] = Operation::at(10, Outcome::Acked, Action::Count { key: 1, value });
            assert_eq!(check(&history).kinds(), kind, "{value}");
        }
    }
}
