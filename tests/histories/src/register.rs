//! Checks that registers are linearizable: there is an order of all operations in which each read returns the last
//! written value, and which keeps the order of operations that did not overlap.
//!
//! Every written value is unique, so the operations on a value (its write and its reads) must be neighbours in that order.
//! Value `a` comes before `b` if one of its operations ended before one of `b` began. The register is linearizable unless
//! two values both come before each other (Gibbons and Korach, "Testing shared memories", 1997). This takes
//! `O(n log n)` time, and memory for the values only.

use crate::{Action, Findings, Operation, Outcome};
use std::collections::{BTreeMap, HashMap};

/// The operations on a value that matter, by index.
#[derive(Clone, Copy, Debug, Default)]
struct Value {
    write: Option<usize>,
    /// The read that ended first.
    first_read: Option<usize>,
    /// The operation that ended first.
    first_ended: Option<usize>,
    /// The operation that began last.
    last_begun: Option<usize>,
}

/// Reports `phantom` reads (the value was not written before their end) and values that are `not-linearizable`.
pub(crate) fn check(history: &[Operation]) -> Findings {
    let mut findings = Findings::default();
    let mut keys: BTreeMap<u64, HashMap<u64, Value>> = BTreeMap::new();
    for (i, operation) in history.iter().enumerate() {
        match operation.action {
            Action::Write { key, value } => {
                keys.entry(key).or_default().entry(value).or_default().add_write(history, i);
            }
            Action::Read { key, value } if operation.outcome.is_acked() => {
                keys.entry(key).or_default().entry(value).or_default().add_read(history, i);
            }
            Action::Read { .. } => {}
            _ => continue,
        }
        findings.checked += 1;
    }
    for values in keys.values() {
        check_key(history, values, &mut findings);
    }
    findings
}

impl Value {
    fn add_write(&mut self, history: &[Operation], i: usize) {
        self.write = Some(i);
        match history[i].outcome {
            Outcome::Acked | Outcome::Confirmed => self.add(history, i),
            // It may be executed at any later time.
            Outcome::Unknown => self.set_begun(history, i),
            Outcome::Refused => {}
        }
    }

    fn add_read(&mut self, history: &[Operation], i: usize) {
        if self.first_read.is_none_or(|j| history[i].end < history[j].end) {
            self.first_read = Some(i);
        }
        self.add(history, i);
    }

    fn add(&mut self, history: &[Operation], i: usize) {
        if self.first_ended.is_none_or(|j| history[i].end < history[j].end) {
            self.first_ended = Some(i);
        }
        self.set_begun(history, i);
    }

    fn set_begun(&mut self, history: &[Operation], i: usize) {
        if self.last_begun.is_none_or(|j| history[i].begin > history[j].begin) {
            self.last_begun = Some(i);
        }
    }

    /// Returns a read of a value that had not been written.
    fn phantom(&self, history: &[Operation]) -> Option<usize> {
        let read = self.first_read?;
        let could_be_read = self.write.is_some_and(|write| history[write].may_affect(&history[read]));
        (!could_be_read).then_some(read)
    }

    /// When its first operation ended and its last one began, plus one: at time 0, all registers are missing.
    fn zone(&self, history: &[Operation], value: u64) -> Option<(u64, u64)> {
        let ended = match self.first_ended {
            _ if value == 0 => 0,
            // A write that was refused, or has no reply and was never read, need not have an effect.
            None => return None,
            Some(i) => history[i].end + 1,
        };
        Some((ended, history[self.last_begun?].begin + 1))
    }
}

fn check_key(history: &[Operation], values: &HashMap<u64, Value>, findings: &mut Findings) {
    let mut zones = Vec::new();
    for (&number, value) in values {
        if let Some(read) = value.phantom(history).filter(|_| number != 0) {
            let operations: Vec<usize> = value.write.into_iter().chain([read]).collect();
            findings
                .add("phantom", operations, || format!("value {number} was not written before this read"));
        } else if let Some((ended, begun)) = value.zone(history, number) {
            zones.push((ended, begun, number));
        }
    }
    zones.sort_unstable();
    // Of the values so far, the one with the last operation.
    let mut latest: Vec<(u64, u64)> = Vec::with_capacity(zones.len());
    let mut contradictions = Vec::new();
    for (i, &(ended, begun, number)) in zones.iter().enumerate() {
        // Those with an operation that ended before this value's last one began.
        let before = zones.partition_point(|zone| zone.0 < begun).min(i);
        if let Some(&(other_begun, other)) = before.checked_sub(1).map(|last| &latest[last])
            && other_begun > ended
        {
            contradictions.push((evidence(history, &values[&other], &values[&number]), other, number));
        }
        latest.push(latest.last().copied().max(Some((begun, number))).unwrap_or_default());
    }
    // The smallest ones are explained.
    contradictions.sort_by_key(|(operations, ..)| (operations.len(), span(history, operations)));
    for (operations, other, number) in contradictions {
        findings.add("not-linearizable", operations, || {
            format!("values {other} and {number} must both come before the other one")
        });
    }
}

/// The operations that show that two values come before each other, in the order in which they began. Without any of them
/// there is no contradiction.
fn evidence(history: &[Operation], a: &Value, b: &Value) -> Vec<usize> {
    let mut operations: Vec<usize> =
        [a.first_ended, a.last_begun, b.first_ended, b.last_begun].into_iter().flatten().collect();
    operations.sort_unstable_by_key(|&i| (history[i].begin, i));
    operations.dedup();
    operations
}

fn span(history: &[Operation], operations: &[usize]) -> u64 {
    let end = operations.iter().map(|&i| history[i].end).max().unwrap_or(0);
    end - operations.first().map_or(0, |&i| history[i].begin)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn operation(begin: u64, end: u64, outcome: Outcome, write: bool, value: u64) -> Operation {
        let key = 1;
        let action = if write { Action::Write { key, value } } else { Action::Read { key, value } };
        Operation { client: 0, begin, end, outcome, action }
    }

    fn write(begin: u64, end: u64, value: u64) -> Operation {
        operation(begin, end, Outcome::Acked, true, value)
    }

    fn read(begin: u64, end: u64, value: u64) -> Operation {
        operation(begin, end, Outcome::Acked, false, value)
    }

    #[test]
    fn overlapping_operations_can_have_any_order() {
        let history =
            [read(0, 1, 0), write(2, 6, 1), write(3, 5, 2), read(4, 4, 1), read(7, 8, 2), read(4, 9, 0)];
        assert!(check(&history).is_valid());
        assert_eq!(check(&history).checked, 6);
    }

    #[test]
    fn contradictions_are_found_and_small() {
        let noise = [write(0, 1, 7), read(2, 3, 7)];
        for (history, kind, evidence) in [
            // A read that misses an acknowledged write.
            (vec![write(10, 11, 1), read(12, 13, 7)], "not-linearizable", vec![0, 2, 3]),
            (vec![write(10, 11, 1), read(12, 13, 0)], "not-linearizable", vec![2, 3]),
            // The values change back.
            (vec![write(10, 30, 1), read(11, 12, 1), read(13, 14, 7)], "not-linearizable", vec![0, 3, 4]),
            (vec![read(10, 11, 3)], "phantom", vec![2]),
            (vec![read(10, 11, 3), write(12, 13, 3)], "phantom", vec![3, 2]),
            (vec![operation(10, 11, Outcome::Refused, true, 3), read(12, 13, 3)], "phantom", vec![2, 3]),
        ] {
            let history: Vec<Operation> = noise.iter().cloned().chain(history).collect();
            let findings = check(&history);
            assert_eq!(findings.counts.keys().collect::<Vec<_>>(), [&kind], "{history:?}");
            assert_eq!(findings.examples[0].operations, evidence, "{history:?}");
        }
    }

    #[test]
    fn ascending_values_of_one_writer_are_checked() {
        let (unknown, refused) = (Outcome::Unknown, Outcome::Refused);
        for (history, kind) in [
            (
                vec![
                    read(0, 1, 0),
                    write(2, 4, 1),
                    read(3, 5, 1),
                    write(6, 9, 2),
                    read(7, 8, 1),
                    read(10, 11, 2),
                ],
                "",
            ),
            // A read misses an acknowledged write, unless it begins when that ends.
            (vec![write(0, 1, 1), write(2, 3, 2), read(4, 5, 1)], "not-linearizable"),
            (vec![write(0, 1, 1), write(2, 4, 2), read(4, 5, 1)], ""),
            (vec![write(0, 1, 1), read(2, 3, 0)], "not-linearizable"),
            // A read misses a value that an earlier one returned.
            (
                vec![write(0, 1, 1), operation(2, 9, unknown, true, 2), read(3, 4, 2), read(5, 6, 1)],
                "not-linearizable",
            ),
            (vec![operation(0, 1, refused, true, 1), read(2, 3, 1)], "phantom"),
            (vec![read(2, 3, 7)], "phantom"),
            (vec![read(2, 3, 1), write(4, 5, 1)], "phantom"),
        ] {
            assert_eq!(check(&history).kinds(), kind, "{history:?}");
        }
    }

    #[test]
    fn write_without_reply_may_be_executed_later() {
        let unknown = operation(0, 1, Outcome::Unknown, true, 1);
        assert!(
            check(&[unknown.clone(), write(2, 3, 2), read(4, 5, 2), read(6, 7, 1), read(8, 9, 1)]).is_valid()
        );
        assert!(check(&[unknown.clone(), write(2, 3, 2), read(4, 5, 2)]).is_valid());
        assert!(!check(&[unknown, read(2, 3, 1), write(4, 5, 2), read(6, 7, 1)]).is_valid());
    }

    /// Tries all orders.
    fn is_linearizable(rest: &mut Vec<Operation>, value: u64) -> bool {
        let earliest_end =
            rest.iter().filter(|o| o.outcome.is_acked()).map(|o| o.end).min().unwrap_or(u64::MAX);
        if earliest_end == u64::MAX {
            return true;
        }
        (0..rest.len()).any(|i| {
            let next = rest[i].begin <= earliest_end;
            let after = match rest[i].action {
                Action::Write { value, .. } => Some(value),
                Action::Read { value: seen, .. } => (seen == value).then_some(value),
                _ => None,
            };
            let Some(after) = after.filter(|_| next) else { return false };
            let operation = rest.remove(i);
            let found = is_linearizable(rest, after);
            rest.insert(i, operation);
            found
        })
    }

    proptest! {
        #[test]
        fn agrees_with_trying_all_orders(
            operations in proptest::collection::vec((0..12u64, 0..6u64, any::<bool>(), 0..4u64, 0..5u8), 0..7),
        ) {
            let mut written = 0;
            let history: Vec<Operation> = operations
                .into_iter()
                .map(|(begin, length, is_write, value, outcome)| {
                    written += u64::from(is_write);
                    let value = if is_write { written } else { value };
                    let outcome = if is_write && outcome == 0 { Outcome::Unknown } else { Outcome::Acked };
                    operation(begin, begin + length, outcome, is_write, value)
                })
                .collect();
            prop_assert_eq!(check(&history).is_valid(), is_linearizable(&mut history.clone(), 0), "{:#?}", history);
        }
    }
}
