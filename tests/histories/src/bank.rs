//! Checks accounts: transfers change no total, and are neither lost nor repeated.

use crate::prefix::Prefix;
use crate::{Action, Findings, Operation, Outcome};

/// Amounts that moved into or out of an account, by time.
#[derive(Default)]
struct Flow {
    done: Vec<(u64, i64)>,
    possible: Vec<(u64, i64)>,
}

/// Reports a `wrong-total`, and balances that do not fit the transfers (`wrong-balance`). The first read shows the
/// balances before all transfers. They were deposited together, so a total of 0 means that all data was lost
/// (`lost-deposits`): transfers between missing accounts leave it at 0.
pub(crate) fn check(history: &[Operation]) -> Findings {
    let mut findings = Findings::default();
    let is_read = |(_, operation): &(usize, &Operation)| {
        operation.outcome.is_acked() && matches!(operation.action, Action::Balances { .. })
    };
    let reads = || history.iter().enumerate().filter(is_read);
    let Some((_, Operation { action: Action::Balances { balances: initial }, .. })) =
        reads().min_by_key(|(_, o)| o.begin)
    else {
        return findings;
    };
    let total: i64 = initial.iter().sum();
    let flows = |incoming| -> Vec<(Prefix<i64>, Prefix<i64>)> {
        let mut flows: Vec<Flow> = initial.iter().map(|_| Flow::default()).collect();
        for operation in history {
            let Action::Transfer { from, to, amount } = operation.action else { continue };
            let account = if incoming { to } else { from };
            let Some(flow) = flows.get_mut(account as usize) else { continue };
            if operation.outcome.is_acked() {
                flow.done.push((operation.end, amount as i64));
            }
            if operation.outcome != Outcome::Refused {
                flow.possible.push((operation.begin, amount as i64));
            }
        }
        let sums = |flow: Flow| {
            (Prefix::new(flow.done, i64::saturating_add), Prefix::new(flow.possible, i64::saturating_add))
        };
        flows.into_iter().map(sums).collect()
    };
    let (incoming, outgoing) = (flows(true), flows(false));
    for (i, operation) in reads() {
        let Action::Balances { balances } = &operation.action else { continue };
        findings.checked += 1;
        let sum: i64 = balances.iter().sum();
        if sum == 0 && total != 0 && balances.len() == initial.len() {
            findings.add("lost-deposits", [i], || format!("the total is 0 instead of {total}"));
            continue;
        }
        if sum != total || balances.len() != initial.len() {
            findings.add("wrong-total", [i], || format!("the total is {sum} instead of {total}"));
            continue;
        }
        for (account, balance) in balances.iter().enumerate() {
            let least = |flow: &(Prefix<i64>, _)| flow.0.before(operation.begin).unwrap_or(0);
            let most = |flow: &(_, Prefix<i64>)| flow.1.before(operation.end + 1).unwrap_or(0);
            let low = initial[account] + least(&incoming[account]) - most(&outgoing[account]);
            let high = initial[account] + most(&incoming[account]) - least(&outgoing[account]);
            if !(low..=high).contains(balance) {
                findings.add("wrong-balance", [i], || {
                    format!("account {account} has {balance}, but the transfers give {low} to {high}")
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
    fn totals_and_balances_fit_the_transfers() {
        let transfer = |begin, outcome, from, to, amount| {
            Operation::at(begin, outcome, Action::Transfer { from, to, amount })
        };
        for (balances, kind) in [
            ([7, 13, 10], ""),
            ([7, 8, 15], ""),
            ([7, 14, 10], "wrong-total"),
            ([0, 0, 0], "lost-deposits"),
            ([-4, 9, -5], "lost-deposits"),
            // The first transfer is lost.
            ([10, 10, 10], "wrong-balance"),
            // It was executed twice.
            ([4, 16, 10], "wrong-balance"),
        ] {
            let history = [
                Operation::at(0, Outcome::Acked, Action::Balances { balances: vec![10, 10, 10] }),
                transfer(2, Outcome::Acked, 0, 1, 3),
                transfer(4, Outcome::Unknown, 1, 2, 5),
                transfer(6, Outcome::Refused, 0, 1, 1),
                Operation::at(8, Outcome::Acked, Action::Balances { balances: balances.to_vec() }),
            ];
            assert_eq!(check(&history).kinds(), kind, "{balances:?}");
        }
    }
}
