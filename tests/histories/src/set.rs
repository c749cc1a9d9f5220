//! Checks collections: an element that was added is in all later reads until it is removed.

use crate::{Action, Findings, Operation, Outcome};
use std::collections::{BTreeMap, HashMap, HashSet};

/// The operations on an element, which is added at most once.
#[derive(Default)]
struct Element {
    added: Option<usize>,
    /// Those that were not refused.
    removals: Vec<usize>,
    /// Start of the last read that contains it.
    last_seen: Option<u64>,
}

#[derive(Default)]
struct Key {
    elements: HashMap<u64, Element>,
    reads: Vec<usize>,
}

/// Reports `phantom`, `duplicated`, `resurrected`, `stale` (missing in a read, but in a later one) and `lost` elements.
pub(crate) fn check(history: &[Operation]) -> Findings {
    let mut keys: BTreeMap<u64, Key> = BTreeMap::new();
    for (i, operation) in history.iter().enumerate() {
        match &operation.action {
            Action::Add { key, element } => {
                keys.entry(*key).or_default().elements.entry(*element).or_default().added = Some(i);
            }
            Action::Remove { key, element } if operation.outcome != Outcome::Refused => {
                keys.entry(*key).or_default().elements.entry(*element).or_default().removals.push(i);
            }
            Action::Elements { key, elements } if operation.outcome.is_acked() => {
                let key = keys.entry(*key).or_default();
                key.reads.push(i);
                for element in elements {
                    let seen = &mut key.elements.entry(*element).or_default().last_seen;
                    *seen = (*seen).max(Some(operation.begin));
                }
            }
            _ => {}
        }
    }
    let mut findings = Findings::default();
    for key in keys.values() {
        findings.checked += key.elements.len() as u64;
        check_key(history, key, &mut findings);
    }
    findings
}

fn check_key(history: &[Operation], key: &Key, findings: &mut Findings) {
    let mut lost = HashSet::new();
    for &read in &key.reads {
        let Action::Elements { elements, .. } = &history[read].action else { continue };
        let mut present = HashSet::new();
        for element in elements {
            let Element { added, removals, .. } = &key.elements[element];
            if !present.insert(*element) {
                findings.add("duplicated", [read], || format!("element {element} is there twice"));
            }
            let was_added = added.is_some_and(|i| history[i].may_affect(&history[read]));
            if !was_added {
                let operations: Vec<usize> = added.iter().copied().chain([read]).collect();
                findings.add("phantom", operations, || format!("element {element} was not added"));
            }
            let removed = |&&removal: &&usize| {
                let is_after = added.is_some_and(|i| history[i].is_done_before(&history[removal]));
                is_after && history[removal].is_done_before(&history[read])
            };
            if let Some(&removal) = removals.iter().find(removed) {
                findings.add("resurrected", [removal, read], || format!("element {element} is back"));
            }
        }
        for (element, Element { added, removals, last_seen }) in &key.elements {
            let Some(added) = added.filter(|&i| history[i].is_done_before(&history[read])) else { continue };
            let may_be_removed = removals.iter().any(|&i| history[i].begin <= history[read].end);
            if may_be_removed || present.contains(element) {
                continue;
            }
            if *last_seen > Some(history[read].begin) {
                findings.add("stale", [added, read], || format!("element {element} is missing"));
            } else if lost.insert(*element) {
                findings.add("lost", [added, read], || format!("element {element} is gone"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_anomaly_is_found() {
        let add = |begin, outcome, element| Operation::at(begin, outcome, Action::Add { key: 1, element });
        let remove =
            |begin, outcome, element| Operation::at(begin, outcome, Action::Remove { key: 1, element });
        let read = |begin, elements: &[u64]| {
            Operation::at(begin, Outcome::Acked, Action::Elements { key: 1, elements: elements.to_vec() })
        };
        for (more, kind) in [
            (vec![read(20, &[1, 2, 3])], ""),
            (vec![read(20, &[1, 2])], ""),
            (vec![read(20, &[1])], "lost"),
            (vec![read(20, &[1]), read(30, &[1]), read(40, &[1, 2])], "stale"),
            (vec![read(20, &[1, 2, 2])], "duplicated"),
            (vec![read(20, &[1, 2, 4])], "phantom"),
            (vec![read(20, &[1, 2, 9])], "phantom"),
            (vec![remove(10, Outcome::Acked, 2), read(20, &[1])], ""),
            (vec![remove(10, Outcome::Unknown, 2), read(20, &[1])], ""),
            (vec![remove(10, Outcome::Refused, 2), read(20, &[1])], "lost"),
            (vec![remove(10, Outcome::Acked, 2), read(20, &[1, 2])], "resurrected"),
            // It was removed before it was there.
            (vec![remove(0, Outcome::Acked, 2), read(20, &[1, 2])], ""),
        ] {
            let mut history = vec![
                add(0, Outcome::Acked, 1),
                add(2, Outcome::Acked, 2),
                add(4, Outcome::Unknown, 3),
                add(6, Outcome::Refused, 4),
            ];
            history.extend(more);
            let findings = check(&history);
            assert_eq!(findings.kinds(), kind, "{history:?}");
            assert_eq!(findings.lost.iter().eq(&[1]), kind == "lost", "{history:?}");
        }
    }
}
