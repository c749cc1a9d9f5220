//! Checks the data after a restart.
//!
//! - The data of each client is the result of its first writes up to one of them: nothing is missing in between, and
//!   transactions and scripts are complete or absent.
//! - A write that was acknowledged before another one was sent is not missing if the other one is there.
//! - What was there after the last restart is still there.
//!
//! Which acknowledged writes may be missing depends on `appendfsync`.

use std::collections::BTreeMap;
use std::time::Duration;

use tanist_local::clients::checker::{Outcome, Tally};

use super::writes::{Data, Effect, History, Key, ORDER, Write};

/// Result of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Findings {
    /// How many writes of each client are in the data; meaningless if `violations` is not empty.
    pub(crate) kept: Vec<usize>,
    /// Writes that were acknowledged since the last restart.
    pub(crate) acked: u64,
    /// Of these, the missing ones.
    pub(crate) lost: u64,
    /// Time from the first lost acknowledgement to the end of the server.
    pub(crate) lost_time: Duration,
    /// Broken guarantees that do not depend on `appendfsync`.
    pub(crate) violations: Vec<String>,
}

/// Checks `data` after a restart of a server that ended at `ended`.
pub(crate) fn check(histories: &[History], data: &Data, ended: Duration) -> Findings {
    let mut findings = Findings::default();
    for (client, history) in histories.iter().enumerate() {
        match kept_writes(history, |key| data.clients[client].get(&key).map_or(&[], Vec::as_slice)) {
            Ok(kept) if kept < history.kept => {
                let first = history.writes[kept].number;
                let missing = history.kept - kept;
                findings.violations.push(format!(
                    "client {client}: {missing} writes from number {first} on are missing, but were there after the last \
                     restart"
                ));
            }
            Ok(kept) => findings.kept.push(kept),
            Err(why) => findings.violations.push(format!("client {client}: {why}")),
        }
    }
    if data.unexpected_keys > 0 {
        findings.violations.push(format!("{} keys that no client has written", data.unexpected_keys));
    }
    if findings.violations.is_empty() {
        check_losses(histories, ended, &mut findings);
        check_positions(histories, &data.order, &mut findings);
    }
    findings
}

/// Returns how many writes the data contains, or why it is not the result of the first writes.
fn kept_writes<'a>(history: &History, data: impl Fn(Key) -> &'a [u64]) -> Result<usize, String> {
    // Each key allows a range: it has all writes before `least` and none from `most` on.
    let (mut least, mut most) = (0, history.writes.len());
    let (mut present, mut missing) = (None, None);
    let mut writes_by_key: BTreeMap<Key, Vec<usize>> = BTreeMap::new();
    for (i, write) in history.writes.iter().enumerate() {
        for (key, _) in &write.changes {
            writes_by_key.entry(*key).or_default().push(i);
        }
    }
    for (&key, &effect) in &history.keys {
        let writes = writes_by_key.remove(&key).unwrap_or_default();
        let numbers = writes.iter().map(|i| history.writes[*i].number);
        let found = data(key);
        let Some(applied) = applied(effect, found, numbers) else {
            let end = &found[found.len().saturating_sub(5)..];
            return Err(format!(
                "{key} has a value that it never had: {} elements, last {end:?}",
                found.len()
            ));
        };
        if applied > 0 && writes[applied - 1] + 1 > least {
            least = writes[applied - 1] + 1;
            present = Some(key);
        }
        if applied < writes.len() && writes[applied] < most {
            most = writes[applied];
            missing = Some(key);
        }
    }
    if least <= most {
        return Ok(least);
    }
    let number = |i: usize| history.writes[i].number;
    let (present, missing) = (present.unwrap_or(ORDER), missing.unwrap_or(ORDER));
    let (kept, lost) = (number(least - 1), number(most));
    Err(if kept == lost {
        format!("write {kept} is there in {present}, but not in {missing}: it was not atomic")
    } else {
        format!("write {kept} is there in {present}, but the earlier write {lost} is missing in {missing}")
    })
}

/// Returns how many of a key's writes lead to the value `found`; `None` if none does.
fn applied(effect: Effect, found: &[u64], mut numbers: impl ExactSizeIterator<Item = u64>) -> Option<usize> {
    match (effect, found) {
        (_, []) => Some(0),
        (Effect::Set, [value]) => numbers.position(|n| n == *value).map(|i| i + 1),
        (Effect::Increment, [count]) => usize::try_from(*count).ok().filter(|c| *c <= numbers.len()),
        (Effect::Append, list) => {
            let is_start = list.len() <= numbers.len() && list.iter().copied().eq(numbers.take(list.len()));
            is_start.then_some(list.len())
        }
        _ => None,
    }
}

/// Counts lost acknowledged writes, and checks that the log ends at one place for all clients.
fn check_losses(histories: &[History], ended: Duration, findings: &mut Findings) {
    let pairs = || histories.iter().zip(&findings.kept);
    let last_kept = pairs().flat_map(|(h, kept)| &h.writes[h.kept..*kept]).max_by_key(|w| w.sent);
    let acked_at = |w: &Write| w.acked;
    let first_lost = pairs().flat_map(|(h, kept)| &h.writes[*kept..]).filter_map(acked_at).min();
    let mut tally = Tally::default();
    for (history, kept) in pairs() {
        for (i, write) in history.writes.iter().enumerate().skip(history.kept) {
            tally
                .count(write.acked.map_or(Outcome::Unknown, |_| Outcome::Acked), (i < *kept).then_some(true));
        }
    }
    (findings.acked, findings.lost) = (tally.acked, tally.lost);
    findings.lost_time = first_lost.map_or(Duration::ZERO, |at| ended.saturating_sub(at));
    if let (Some(kept), Some(lost)) = (last_kept, first_lost)
        && lost < kept.sent
    {
        findings.violations.push(format!(
            "a write acknowledged at {lost:?} is missing, but write {} of another client, sent at {:?}, is there",
            kept.number, kept.sent
        ));
    }
}

/// Checks that transactions are in the order that the replies stated.
fn check_positions(histories: &[History], order: &[(usize, u64)], findings: &mut Findings) {
    for (client, (history, kept)) in histories.iter().zip(&findings.kept).enumerate() {
        for write in &history.writes[..*kept] {
            let Some(position) = write.position else { continue };
            let found = position.checked_sub(1).and_then(|i| order.get(i));
            if found != Some(&(client, write.number)) {
                let why = format!(
                    "write {} of client {client} was number {position} of all transactions; this place has {found:?}",
                    write.number
                );
                findings.violations.push(why);
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: Key = Key { name: "text", part: 0 };
    const COUNT: Key = Key { name: "count", part: 0 };
    const LIST: Key = Key { name: "list", part: 0 };

    /// Sent at `number` ms and acknowledged half a millisecond later.
    fn write(number: u64, changes: &[(Key, Effect)]) -> Write {
        let sent = Duration::from_millis(number);
        let acked = Some(sent + Duration::from_micros(500));
        Write { number, changes: changes.to_vec(), sent, acked, position: None }
    }

    /// Write 1 sets, 2 counts, 3 appends and sets, 4 appends, 5 sets and counts.
    fn history() -> History {
        let mut history = History::default();
        history.extend(vec![
            write(1, &[(TEXT, Effect::Set)]),
            write(2, &[(COUNT, Effect::Increment)]),
            write(3, &[(LIST, Effect::Append), (TEXT, Effect::Set)]),
            write(4, &[(LIST, Effect::Append)]),
            write(5, &[(TEXT, Effect::Set), (COUNT, Effect::Increment)]),
        ]);
        history
    }

    fn data(text: &[u64], count: &[u64], list: &[u64]) -> Data {
        let keys = [(TEXT, text.to_vec()), (COUNT, count.to_vec()), (LIST, list.to_vec())];
        Data { clients: vec![keys.into()], ..Data::default() }
    }

    fn check_one(history: History, data: &Data) -> Findings {
        check(&[history], data, Duration::from_millis(10))
    }

    fn violation(history: History, data: &Data) -> String {
        let violations = check_one(history, data).violations;
        assert_eq!(violations.len(), 1, "{violations:?}");
        violations.into_iter().next().unwrap()
    }

    #[test]
    fn every_prefix_is_accepted() {
        let prefixes = [
            data(&[], &[], &[]),
            data(&[1], &[], &[]),
            data(&[1], &[1], &[]),
            data(&[3], &[1], &[3]),
            data(&[3], &[1], &[3, 4]),
            data(&[5], &[2], &[3, 4]),
        ];
        for (kept, data) in prefixes.iter().enumerate() {
            let findings = check_one(history(), data);
            assert_eq!((findings.kept, findings.violations), (vec![kept], vec![]));
            assert_eq!((findings.acked, findings.lost), (5, 5 - kept as u64));
        }
    }

    #[test]
    fn gap_is_a_violation() {
        assert!(violation(history(), &data(&[1], &[], &[3])).contains("earlier write 2 is missing in count"));
        assert!(violation(history(), &data(&[5], &[2], &[3])).contains("earlier write 4 is missing in list"));
    }

    #[test]
    fn incomplete_transaction_is_a_violation() {
        assert!(violation(history(), &data(&[1], &[1], &[3])).contains("not atomic"));
        assert!(violation(history(), &data(&[3], &[2], &[3, 4])).contains("not atomic"));
    }

    #[test]
    fn value_that_never_existed_is_a_violation() {
        for data in [
            data(&[2], &[1], &[]),
            data(&[1], &[3], &[]),
            data(&[3], &[1], &[4]),
            data(&[3], &[1], &[3, 3]),
            data(&[5], &[2], &[3, 4, 4]),
            data(&[1, 1], &[], &[]),
        ] {
            assert!(violation(history(), &data).contains("a value that it never had"), "{data:?}");
        }
    }

    #[test]
    fn unexpected_key_is_a_violation() {
        let data = Data { unexpected_keys: 1, ..data(&[5], &[2], &[3, 4]) };
        assert!(violation(history(), &data).contains("1 keys that no client has written"));
    }

    #[test]
    fn data_of_an_earlier_start_must_stay() {
        let mut history = history();
        history.restarted(4);
        history.extend(vec![write(6, &[(COUNT, Effect::Increment)])]);
        assert_eq!(check_one(history.clone(), &data(&[3], &[1], &[3, 4])).lost, 1);
        let why = violation(history.clone(), &data(&[3], &[1], &[3]));
        assert!(why.contains("1 writes from number 4 on are missing"), "{why}");
        // Write 5 was lost in the first restart and must not return.
        assert!(
            violation(history, &data(&[5], &[2], &[3, 4])).contains("text:0 has a value that it never had")
        );
    }

    #[test]
    fn key_of_a_lost_write_must_not_return() {
        let mut history = History::default();
        history.extend(vec![write(1, &[(TEXT, Effect::Set)]), write(2, &[(COUNT, Effect::Increment)])]);
        history.restarted(1);
        assert!(violation(history, &data(&[1], &[1], &[])).contains("count:0 has a value that it never had"));
    }

    #[test]
    fn lost_time_starts_with_the_first_lost_acknowledgement() {
        let mut unacked = history();
        unacked.writes[3].acked = None;
        let findings = check_one(unacked, &data(&[3], &[1], &[3]));
        assert_eq!((findings.acked, findings.lost), (4, 1));
        assert_eq!(findings.lost_time, Duration::from_micros(4500));
    }

    #[test]
    fn log_ends_at_one_place_for_all_clients() {
        let other = |sent| {
            let mut history = History::default();
            let write = Write { sent: Duration::from_millis(sent), ..write(1, &[(TEXT, Effect::Set)]) };
            history.extend(vec![write]);
            history
        };
        // Write 4 was acknowledged at 4.5 ms and is missing.
        let mut data = data(&[3], &[1], &[3]);
        data.clients.push([(TEXT, vec![1])].into());
        assert_eq!(check(&[history(), other(4)], &data, Duration::MAX).violations, Vec::<String>::new());
        let violations = check(&[history(), other(5)], &data, Duration::MAX).violations;
        assert!(violations[0].contains("acknowledged at 4.5ms is missing"), "{violations:?}");
    }

    #[test]
    fn transactions_keep_the_positions_that_were_acknowledged() {
        let mut history = History::default();
        history.extend(vec![
            Write { position: Some(1), ..write(1, &[(ORDER, Effect::Append)]) },
            Write { position: Some(3), ..write(2, &[(ORDER, Effect::Append)]) },
        ]);
        let mut data = Data { clients: vec![[(ORDER, vec![1, 2])].into()], ..Data::default() };
        data.order = vec![(0, 1), (1, 1), (0, 2)];
        assert_eq!(check_one(history.clone(), &data).violations, Vec::<String>::new());
        data.order = vec![(0, 1), (0, 2), (1, 1)];
        assert!(violation(history.clone(), &data).contains("write 2 of client 0 was number 3"));
        data.order.truncate(2);
        assert!(violation(history, &data).contains("this place has None"));
    }
}
