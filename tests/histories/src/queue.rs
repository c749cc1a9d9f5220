//! Checks queues: each element is delivered once, in the order in which the elements were pushed.

use crate::prefix::Prefix;
use crate::{Action, Findings, Operation, Outcome};
use std::collections::BTreeMap;

#[derive(Default)]
struct Queue {
    pushes: BTreeMap<u64, usize>,
    /// The first operation that returned an element.
    pops: BTreeMap<u64, usize>,
    /// Number of pops without a reply. Each may have taken an element.
    unknown_pops: usize,
    rest: Option<usize>,
}

/// Reports `phantom`, `repeated`, `lost` and `unordered` elements.
pub(crate) fn check(history: &[Operation]) -> Findings {
    let mut findings = Findings::default();
    let mut queues: BTreeMap<u64, Queue> = BTreeMap::new();
    for (i, operation) in history.iter().enumerate() {
        let (key, taken) = match &operation.action {
            Action::Push { key, element } => {
                queues.entry(*key).or_default().pushes.insert(*element, i);
                findings.checked += 1;
                continue;
            }
            Action::Pop { key, .. } if operation.outcome == Outcome::Unknown => {
                queues.entry(*key).or_default().unknown_pops += 1;
                continue;
            }
            _ if !operation.outcome.is_acked() => continue,
            Action::Pop { key, element } => (*key, element.as_slice()),
            Action::Rest { key, elements } => {
                queues.entry(*key).or_default().rest = Some(i);
                (*key, &elements[..])
            }
            _ => continue,
        };
        let queue = queues.entry(key).or_default();
        for &element in taken {
            if let Some(earlier) = queue.pops.insert(element, i) {
                findings.add("repeated", [earlier, i], || format!("element {element} was delivered twice"));
            }
        }
    }
    for queue in queues.values() {
        check_queue(history, queue, &mut findings);
    }
    findings
}

fn check_queue(history: &[Operation], queue: &Queue, findings: &mut Findings) {
    for (element, &pop) in &queue.pops {
        let push = queue.pushes.get(element).copied();
        let is_possible = push.is_some_and(|i| history[i].may_affect(&history[pop]));
        if !is_possible {
            let operations: Vec<usize> = push.into_iter().chain([pop]).collect();
            findings.add("phantom", operations, || format!("element {element} was not pushed"));
        }
    }
    let Some(rest) = queue.rest else { return };
    let is_missing = |(element, push): &(&u64, &usize)| {
        history[**push].is_done_before(&history[rest]) && !queue.pops.contains_key(element)
    };
    // Any of them can be the ones that pops without a reply have taken.
    for (element, push) in queue.pushes.iter().filter(is_missing).skip(queue.unknown_pops) {
        findings.add("lost", [*push, rest], || format!("element {element} was never delivered"));
    }
    // Of the elements pushed before some time, the one that was popped last.
    let delivered =
        queue.pushes.iter().filter_map(|(element, &push)| Some((push, *queue.pops.get(element)?)));
    let pops: Vec<(usize, usize)> =
        delivered.filter(|&(push, pop)| history[push].outcome.is_acked() && pop != rest).collect();
    let later = |a: (u64, usize), b: (u64, usize)| a.max(b);
    let latest = Prefix::new(
        pops.iter().map(|&(push, pop)| (history[push].end, (history[pop].begin, pop))).collect(),
        later,
    );
    for &(push, pop) in &pops {
        if let Some((_, earlier)) =
            latest.before(history[push].begin).filter(|(begin, _)| *begin > history[pop].end)
        {
            findings.add("unordered", [push, pop, earlier], || {
                "an element that was pushed earlier came later".into()
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_element_is_delivered_once_and_in_order() {
        let push = |begin, outcome, element| Operation::at(begin, outcome, Action::Push { key: 1, element });
        let pop = |begin, element| {
            Operation::at(begin, Outcome::Acked, Action::Pop { key: 1, element: Some(element) })
        };
        let rest = |elements: &[u64]| {
            Operation::at(90, Outcome::Acked, Action::Rest { key: 1, elements: elements.to_vec() })
        };
        let unanswered = Operation::at(30, Outcome::Unknown, Action::Pop { key: 1, element: None });
        for (more, kind) in [
            (vec![pop(20, 1), pop(22, 2), rest(&[3])], ""),
            (vec![pop(20, 1), pop(22, 2), rest(&[3, 4])], ""),
            (vec![pop(20, 1), unanswered.clone(), rest(&[3])], ""),
            (vec![pop(20, 1), rest(&[3])], "lost"),
            (vec![pop(20, 1), unanswered, rest(&[])], "lost"),
            (vec![pop(20, 1), pop(22, 2), rest(&[2, 3])], "repeated"),
            (vec![pop(20, 2), pop(22, 1), rest(&[3])], "unordered"),
            (vec![pop(20, 1), pop(22, 2), pop(24, 5), rest(&[3])], "phantom"),
            (vec![pop(20, 1), pop(22, 2), pop(24, 9), rest(&[3])], "phantom"),
        ] {
            let mut history = vec![
                push(0, Outcome::Acked, 1),
                push(2, Outcome::Acked, 2),
                push(4, Outcome::Acked, 3),
                push(6, Outcome::Unknown, 4),
                push(8, Outcome::Refused, 5),
            ];
            history.extend(more);
            assert_eq!(check(&history).kinds(), kind, "{history:?}");
        }
    }
}
