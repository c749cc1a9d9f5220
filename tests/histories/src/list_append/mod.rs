//! Checks transactions that append unique elements to lists and read them.
//!
//! A read shows the order of all appends before it. So the dependencies between transactions are known, and an anomaly is
//! a cycle of them (Adya, "Weak consistency", 1999; Kingsbury and Alvaro, "Elle", 2020):
//!
//! | name | meaning |
//! |---|---|
//! | `G0` | cycle of appends |
//! | `G1a` | a read contains an element of a refused transaction |
//! | `G1b` | a read contains an unfinished transaction |
//! | `G1c` | cycle of appends and reads of them |
//! | `G-single` | cycle with one read that misses a later append |
//! | `G2` | cycle with several of them |
//! | `stale` | a read misses an append that was acknowledged before |
//! | `lost` | the last read misses an append that was acknowledged before |
//! | `diverged` | two reads of a list do not begin with the same elements |
//! | `phantom`, `duplicated` | an element that was not appended, or is there twice |
//! | `internal` | a transaction does not see its own appends |

mod cycles;

use std::collections::{BTreeMap, HashMap, HashSet};

use crate::prefix::Prefix;
use crate::{Action, Findings, Operation, Outcome, Step};
use cycles::{Dependency, Graph};

/// The transaction that appended an element.
#[derive(Clone, Copy)]
struct Writer {
    transaction: usize,
    /// It is the last one that the transaction appended to this list.
    is_last: bool,
}

/// The first read of a list in a transaction.
struct Read {
    transaction: usize,
    /// Number of elements that were there before the transaction.
    length: usize,
}

/// What is known about a list.
#[derive(Default)]
struct List<'h> {
    writers: HashMap<u64, Writer>,
    /// The longest read.
    elements: &'h [u64],
    reads: Vec<Read>,
}

pub(crate) fn check(history: &[Operation]) -> Findings {
    let mut findings = Findings::default();
    let mut lists: BTreeMap<u64, List<'_>> = BTreeMap::new();
    for (i, operation) in history.iter().enumerate() {
        let Action::Transaction { steps } = &operation.action else { continue };
        findings.checked += 1;
        for step in steps {
            match step {
                Step::Append { key, element } => {
                    let list = lists.entry(*key).or_default();
                    list.writers.insert(*element, Writer { transaction: i, is_last: true });
                }
                Step::Read { key, elements } if operation.outcome.is_acked() => {
                    let list = lists.entry(*key).or_default();
                    if elements.len() > list.elements.len() {
                        list.elements = elements;
                    }
                }
                Step::Read { .. } => {}
            }
        }
        mark_earlier_appends(i, steps, &mut lists);
    }
    for (i, operation) in history.iter().enumerate() {
        if let Action::Transaction { steps } = &operation.action
            && operation.outcome.is_acked()
        {
            read_lists(i, steps, &mut lists, &mut findings);
        }
    }
    let mut graph = Graph::new(history.len());
    for (key, list) in &lists {
        check_elements(*key, list, history, &mut findings);
        check_time(*key, list, history, &mut findings);
        add_dependencies(list, &mut graph);
    }
    graph.report(&mut findings);
    findings
}

fn mark_earlier_appends(transaction: usize, steps: &[Step], lists: &mut BTreeMap<u64, List<'_>>) {
    let mut later = HashSet::new();
    for step in steps.iter().rev() {
        if let Step::Append { key, element } = step
            && !later.insert(*key)
            && let Some(list) = lists.get_mut(key)
        {
            list.writers.insert(*element, Writer { transaction, is_last: false });
        }
    }
}

/// Checks the reads of a transaction against each other and against the longest read of each list, and stores them.
fn read_lists<'h>(
    transaction: usize,
    steps: &'h [Step],
    lists: &mut BTreeMap<u64, List<'h>>,
    findings: &mut Findings,
) {
    // For each list: the elements of the last read, if any, and those appended since.
    let mut seen: HashMap<u64, (Option<&[u64]>, Vec<u64>)> = HashMap::new();
    for step in steps {
        match step {
            Step::Append { key, element } => seen.entry(*key).or_default().1.push(*element),
            Step::Read { key, elements } => {
                let (before, own) = seen.entry(*key).or_default();
                let base = elements.strip_suffix(&own[..]);
                if base.is_none() || before.is_some() && base != *before {
                    findings.add("internal", [transaction], || {
                        format!("the read of list {key} does not follow from the steps before it")
                    });
                }
                let Some(list) = lists.get_mut(key) else { continue };
                if !list.elements.starts_with(elements) {
                    findings.add("diverged", [transaction], || {
                        format!("list {key} begins with other elements in another read")
                    });
                } else if before.is_none()
                    && let Some(base) = base
                {
                    list.reads.push(Read { transaction, length: base.len() });
                }
                (*before, *own) = (Some(&elements[..]), Vec::new());
            }
        }
    }
}

/// Checks the longest read of a list, and where the others end.
fn check_elements(key: u64, list: &List<'_>, history: &[Operation], findings: &mut Findings) {
    let mut present = HashSet::new();
    // The first read that contains an element.
    let mut readers: Vec<(usize, usize)> =
        list.reads.iter().map(|read| (read.length, read.transaction)).collect();
    readers.sort_unstable();
    for (i, element) in list.elements.iter().enumerate() {
        let reader =
            || readers.get(readers.partition_point(|(length, _)| *length <= i)).map(|(_, reader)| *reader);
        if !present.insert(element) {
            findings
                .add("duplicated", Vec::from_iter(reader()), || format!("list {key} has {element} twice"));
        }
        match list.writers.get(element) {
            None => {
                findings.add("phantom", Vec::from_iter(reader()), || {
                    format!("{element} was not appended to list {key}")
                });
            }
            Some(writer) if history[writer.transaction].outcome == Outcome::Refused => {
                let operations: Vec<usize> = [writer.transaction].into_iter().chain(reader()).collect();
                findings
                    .add("G1a", operations, || format!("list {key} has {element} of a refused transaction"));
            }
            Some(_) => {}
        }
    }
    for read in &list.reads {
        if let Some(last) = read.length.checked_sub(1).map(|last| list.elements[last])
            && let Some(writer) = list.writers.get(&last)
            && !writer.is_last
            && writer.transaction != read.transaction
        {
            findings.add("G1b", [writer.transaction, read.transaction], || {
                format!("the read of list {key} ends within the appends of another transaction")
            });
        }
    }
}

/// Searches for reads that miss an append that was acknowledged before them.
fn check_time(key: u64, list: &List<'_>, history: &[Operation], findings: &mut Findings) {
    let positions: HashMap<u64, usize> = list.elements.iter().enumerate().map(|(i, &e)| (e, i + 1)).collect();
    let mut done = Vec::new();
    let last = list.reads.iter().max_by_key(|read| history[read.transaction].begin);
    for (element, writer) in &list.writers {
        let append = &history[writer.transaction];
        if !append.outcome.is_acked() {
            continue;
        }
        match positions.get(element) {
            Some(&position) => done.push((append.end, (position, writer.transaction))),
            None => {
                if let Some(last) = last.filter(|last| append.is_done_before(&history[last.transaction])) {
                    findings.add("lost", [writer.transaction, last.transaction], || {
                        format!("no read of list {key} contains {element}")
                    });
                }
            }
        }
    }
    let done = Prefix::new(done, |a: (usize, usize), b| a.max(b));
    for read in &list.reads {
        let before = done.before(history[read.transaction].begin);
        if let Some((_, writer)) = before.filter(|(position, _)| *position > read.length) {
            findings.add("stale", [writer, read.transaction], || {
                format!("the read of list {key} misses an append")
            });
        }
    }
}

fn add_dependencies(list: &List<'_>, graph: &mut Graph) {
    let writer = |i: usize| Some(list.writers.get(list.elements.get(i)?)?.transaction);
    for i in 1..list.elements.len() {
        graph.add(writer(i - 1), writer(i), Dependency::Append);
    }
    for read in &list.reads {
        let reader = Some(read.transaction);
        graph.add(read.length.checked_sub(1).and_then(writer), reader, Dependency::Read);
        graph.add(reader, writer(read.length), Dependency::Missed);
    }
}

#[cfg(test)]
mod tests;
