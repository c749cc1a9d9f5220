//! Checks that values with an expiry are there until then, and not longer.

use crate::{Action, Findings, Operation, Outcome};
use std::collections::BTreeMap;

/// Servers store expiry times in milliseconds, and nodes' clocks differ slightly.
const PRECISION: u64 = 5_000;

/// A write with its time to live.
#[derive(Clone, Copy)]
struct Write {
    index: usize,
    value: u64,
    ttl: u64,
}

/// The operations on a key: its writes, and the index and value of each read.
#[derive(Default)]
struct Key {
    writes: Vec<Write>,
    reads: Vec<(usize, u64)>,
}

/// Reports values that `outlived` their expiry, and keys that were `missing` before it.
pub(crate) fn check(history: &[Operation]) -> Findings {
    let mut keys: BTreeMap<u64, Key> = BTreeMap::new();
    for (index, operation) in history.iter().enumerate() {
        match operation.action {
            Action::Lend { key, value, ttl } if operation.outcome != Outcome::Refused => {
                keys.entry(key).or_default().writes.push(Write { index, value, ttl });
            }
            Action::Look { key, value } if operation.outcome.is_acked() => {
                keys.entry(key).or_default().reads.push((index, value));
            }
            _ => {}
        }
    }
    let mut findings = Findings::default();
    for Key { writes, reads } in keys.values() {
        for &(read, value) in reads {
            findings.checked += 1;
            match value {
                0 => check_missing(history, writes, read, &mut findings),
                _ => check_present(history, writes, read, value, &mut findings),
            }
        }
    }
    findings
}

fn check_present(history: &[Operation], writes: &[Write], read: usize, value: u64, findings: &mut Findings) {
    let Some(write) = writes.iter().find(|write| write.value == value) else {
        return findings.add("phantom", [read], || format!("value {value} was not written"));
    };
    // A write without a reply may have been executed later.
    let is_known = history[write.index].outcome.is_acked();
    let expires = history[write.index].end.saturating_add(write.ttl + PRECISION);
    if is_known && history[read].begin > expires {
        let late = history[read].begin - expires + PRECISION;
        findings.add("outlived", [write.index, read], || format!("value {value} expired {late} µs before"));
    }
}

/// A key is missing too early if every write that can be its last one has not expired.
fn check_missing(history: &[Operation], writes: &[Write], read: usize, findings: &mut Findings) {
    let end = history[read].end;
    let is_done = |write: &&Write| history[write.index].is_done_before(&history[read]);
    let Some(last) = writes.iter().filter(is_done).max_by_key(|write| history[write.index].begin) else {
        return;
    };
    let can_be_last = |write: &&Write| {
        let operation = &history[write.index];
        operation.begin <= end
            && (operation.outcome == Outcome::Unknown || operation.end >= history[last.index].begin)
    };
    let expires = |write: &Write| history[write.index].begin.saturating_add(write.ttl);
    if writes.iter().filter(can_be_last).all(|write| expires(write) > end + PRECISION) {
        findings.add("missing", [last.index, read], || format!("value {} has not expired", last.value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_there_exactly_until_they_expire() {
        let second = 1_000_000;
        let operation =
            |begin, outcome, action| Operation { client: 0, begin, end: begin + 10, outcome, action };
        let lend =
            |begin, outcome, value, ttl| operation(begin, outcome, Action::Lend { key: 1, value, ttl });
        let look = |begin, value| operation(begin, Outcome::Acked, Action::Look { key: 1, value });
        let first = lend(0, Outcome::Acked, 1, second);
        for (more, kind) in [
            (vec![look(second / 2, 1), look(second * 2, 0)], ""),
            (vec![look(second, 1), look(second, 0)], ""),
            (vec![look(second * 2, 1)], "outlived"),
            (vec![look(second / 2, 0)], "missing"),
            (vec![look(second / 2, 9)], "phantom"),
            // Another write may have replaced it and expired.
            (vec![lend(100, Outcome::Unknown, 2, 1000), look(second / 2, 0)], ""),
            (vec![lend(100, Outcome::Refused, 2, 1000), look(second / 2, 0)], "missing"),
            (vec![lend(100, Outcome::Acked, 2, 1000), look(second / 2, 0)], ""),
            (vec![lend(100, Outcome::Acked, 2, second * 3), look(second * 2, 0)], "missing"),
        ] {
            let history: Vec<Operation> = [first.clone()].into_iter().chain(more).collect();
            assert_eq!(check(&history).kinds(), kind, "{history:?}");
        }
    }
}
