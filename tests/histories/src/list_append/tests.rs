use proptest::prelude::*;

use super::*;

fn append(key: u64, element: u64) -> Step {
    Step::Append { key, element }
}

fn read(key: u64, elements: &[u64]) -> Step {
    Step::Read { key, elements: elements.to_vec() }
}

fn history(transactions: &[(Outcome, Vec<Step>)]) -> Vec<Operation> {
    let operation = |(i, (outcome, steps)): (usize, &(Outcome, Vec<Step>))| Operation {
        client: i as u32,
        begin: 0,
        end: 100,
        outcome: *outcome,
        action: Action::Transaction { steps: steps.clone() },
    };
    transactions.iter().enumerate().map(operation).collect()
}

fn kinds(transactions: &[Vec<Step>]) -> String {
    let transactions: Vec<_> = transactions.iter().map(|steps| (Outcome::Acked, steps.clone())).collect();
    let findings = check(&history(&transactions));
    findings.kinds()
}

#[test]
fn each_anomaly_has_its_name() {
    for (expected, transactions) in [
        (
            "",
            vec![
                vec![append(1, 1), read(1, &[1])],
                vec![read(1, &[1]), append(1, 2)],
                vec![read(1, &[1, 2])],
            ],
        ),
        ("", vec![vec![read(1, &[]), append(2, 1)], vec![append(1, 1)], vec![read(1, &[1]), read(2, &[1])]]),
        (
            "G0",
            vec![
                vec![append(1, 1), append(2, 1)],
                vec![append(1, 2), append(2, 2)],
                vec![read(1, &[1, 2])],
                vec![read(2, &[2, 1])],
            ],
        ),
        // It also misses an append of a transaction that it has read.
        ("G-single G1b", vec![vec![append(1, 1), append(1, 2)], vec![read(1, &[1])], vec![read(1, &[1, 2])]]),
        ("G1c", vec![vec![append(1, 1), read(2, &[1])], vec![append(2, 1), read(1, &[1])]]),
        (
            "G-single",
            vec![vec![append(1, 1), append(2, 1)], vec![read(1, &[1]), read(2, &[])], vec![read(2, &[1])]],
        ),
        // Two transactions each miss the append of the other one.
        (
            "G2",
            vec![
                vec![read(1, &[]), append(2, 1)],
                vec![read(2, &[]), append(1, 1)],
                vec![read(1, &[1])],
                vec![read(2, &[1])],
            ],
        ),
        (
            "diverged",
            vec![vec![append(1, 1)], vec![append(1, 2)], vec![read(1, &[1])], vec![read(1, &[2, 1])]],
        ),
        ("duplicated", vec![vec![append(1, 1)], vec![read(1, &[1, 1])]]),
        ("phantom", vec![vec![read(1, &[1])]]),
        ("internal", vec![vec![append(1, 1), read(1, &[])], vec![read(1, &[1])]]),
    ] {
        assert_eq!(kinds(&transactions), expected, "{transactions:?}");
    }
}

#[test]
fn appends_of_refused_transactions_are_never_read() {
    let appends = vec![append(1, 1)];
    for (outcome, expected) in [(Outcome::Refused, 1), (Outcome::Unknown, 0)] {
        let findings = check(&history(&[(outcome, appends.clone()), (Outcome::Acked, vec![read(1, &[1])])]));
        assert_eq!(findings.count("G1a"), expected);
        assert_eq!(findings.is_valid(), expected == 0);
    }
}

#[test]
fn reads_after_an_acknowledged_append_contain_it() {
    let steps = [vec![append(1, 1)], vec![append(1, 2)], vec![read(1, &[1])], vec![read(1, &[1, 2])]];
    let transactions: Vec<_> = steps.into_iter().map(|steps| (Outcome::Acked, steps)).collect();
    let mut history = history(&transactions);
    (history[2].begin, history[3].begin) = (101, 101);
    assert_eq!(check(&history).counts, [("stale", 1)].into());
    history.pop();
    assert_eq!(check(&history).counts, [("lost", 1)].into());
}

/// Whether an order of the transactions gives the same reads.
fn is_serializable(rest: &mut Vec<Vec<Step>>, lists: &BTreeMap<u64, Vec<u64>>) -> bool {
    rest.is_empty()
        || (0..rest.len()).any(|i| {
            let steps = rest.remove(i);
            let mut lists = lists.clone();
            let fits = steps.iter().all(|step| match step {
                Step::Append { key, element } => {
                    lists.entry(*key).or_default().push(*element);
                    true
                }
                Step::Read { key, elements } => lists.entry(*key).or_default() == elements,
            });
            let found = fits && is_serializable(rest, &lists);
            rest.insert(i, steps);
            found
        })
}

proptest! {
    /// Each step uses the lists as they are, or as they were some steps before: like a stale replica.
    #[test]
    fn agrees_with_trying_all_orders(
        transactions in proptest::collection::vec(
            proptest::collection::vec((1..3u64, any::<bool>(), 0..3usize), 1..4), 1..6),
        order in any::<prop::sample::Index>(),
    ) {
        let mut lists: BTreeMap<u64, Vec<u64>> = BTreeMap::new();
        let mut element = 0;
        // The steps of two transactions are mixed: they are not isolated from each other.
        let mut result: Vec<Vec<Step>> = vec![Vec::new(); transactions.len()];
        let mixed = order.index(transactions.len());
        let mut steps: Vec<(usize, (u64, bool, usize))> = Vec::new();
        for (i, transaction) in transactions.iter().enumerate() {
            let at = if i == mixed { steps.len() / 2 } else { steps.len() };
            steps.splice(at..at, transaction.iter().map(|step| (i, *step)));
        }
        for (i, (key, is_append, missing)) in steps {
            let list = lists.entry(key).or_default();
            if is_append {
                element += 1;
                list.push(element);
                result[i].push(append(key, element));
            } else {
                result[i].push(read(key, &list[..list.len().saturating_sub(missing)]));
            }
        }
        // The final reads show the order of all appends.
        result.push(lists.iter().map(|(key, elements)| read(*key, elements)).collect());
        let expected = is_serializable(&mut result.clone(), &BTreeMap::new());
        prop_assert_eq!(kinds(&result).is_empty(), expected, "{:?}: {}", result, kinds(&result));
    }
}
