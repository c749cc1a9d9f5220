//! Checks what clients read. Each key is a register with one writer, and each operation has one of three
//! outcomes.
//!
//! Writes to a register are numbered. A write is *done* (the server confirmed it), *refused* (the server
//! reported that it had no effect) or *unknown* (no reply). A read must return a number that was written and
//! not refused. It must not be older than the last write that was done, unless a fault justifies the loss:
//! replication is asynchronous, so an unplanned failover does. With `pick-policy majority`, a write that
//! `WAIT` confirmed on enough replicas is never lost.
//!
//! With quorum commit no fault justifies a loss, and a read must also not be older than any read that had ended before it
//! began. For a register with one writer and distinct values, these conditions are linearizability; and a history is
//! linearizable if that of each register is.

use crate::client::is_pair;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use tanist_types::{Mono, Rng};

/// The outcome of an operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Outcome {
    Done,
    Refused,
    Unknown,
}

/// State of one register.
#[derive(Debug, Default)]
struct Register {
    /// The last number used.
    last: u64,
    /// Numbers of refused writes.
    refused: BTreeSet<u64>,
    /// The last write that was done.
    done: u64,
    /// The last write confirmed by enough replicas.
    confirmed: u64,
    /// The last write that a client has read.
    seen: u64,
}

/// Counters for the report.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tally {
    /// Writes that were done.
    pub done: u64,
    /// Writes that were refused.
    pub refused: u64,
    /// Writes with unknown outcome.
    pub unknown: u64,
    /// Writes confirmed by replicas.
    pub confirmed: u64,
    /// Writes that were done and lost, with a justification.
    pub lost: u64,
    /// Checked reads.
    pub reads: u64,
    /// Hand-overs of slots that were released.
    pub handovers: u64,
    /// Differences after which all data was compared.
    pub differences: u64,
}

impl Tally {
    /// Adds the counters of another run.
    pub(crate) fn add(&mut self, other: &Tally) {
        self.done += other.done;
        self.refused += other.refused;
        self.unknown += other.unknown;
        self.confirmed += other.confirmed;
        self.lost += other.lost;
        self.reads += other.reads;
        self.handovers += other.handovers;
        self.differences += other.differences;
    }
}

/// The state of all registers.
#[derive(Debug, Default)]
pub(crate) struct Oracle {
    registers: BTreeMap<String, Register>,
    /// The keys of single registers, oldest first.
    singles: Vec<String>,
    /// The temporary keys whose creation was acknowledged and whose deletion has not begun, and those whose deletion was.
    created: Vec<String>,
    deleted: Vec<String>,
    /// The latest keys that expire, each with whether a read has found it expired.
    leases: VecDeque<(String, bool)>,
    pub(crate) tally: Tally,
    /// Time of the last fault that justifies losses.
    disrupted: Option<Mono>,
    /// Whether the loss of a confirmed write is a failure.
    confirmed_are_safe: bool,
    /// The first broken guarantee.
    pub(crate) broken: Option<String>,
}

impl Oracle {
    pub(crate) fn new(confirmed_are_safe: bool) -> Oracle {
        Oracle { confirmed_are_safe, ..Oracle::default() }
    }

    /// Records a fault: from now on, asynchronous replication may lose writes.
    pub(crate) fn disrupt(&mut self, now: Mono) {
        self.disrupted = Some(now);
    }

    /// Allows the loss of confirmed writes: the operator has accepted it.
    pub(crate) fn allow_confirmed_loss(&mut self) {
        self.confirmed_are_safe = false;
    }

    /// Returns the number for the next write to `key`.
    pub(crate) fn next(&mut self, key: &str) -> u64 {
        let r = self.registers.entry(key.to_owned()).or_default();
        if r.last == 0 && !is_pair(key) {
            self.singles.push(key.to_owned());
        }
        r.last += 1;
        r.last
    }

    /// Records the outcome of a write.
    pub(crate) fn wrote(&mut self, key: &str, number: u64, outcome: Outcome) {
        let r = self.registers.entry(key.to_owned()).or_default();
        match outcome {
            Outcome::Done => {
                self.tally.done += 1;
                r.done = r.done.max(number);
            }
            Outcome::Refused => {
                self.tally.refused += 1;
                r.refused.insert(number);
                if r.seen == number {
                    self.fail(format!("W7: {key} had {number}, whose write was refused"));
                }
            }
            Outcome::Unknown => self.tally.unknown += 1,
        }
    }

    /// Returns a temporary key of a client, and whether it exists. Each is created once and deleted once.
    pub(crate) fn next_temporary(&mut self, client: &str, rng: &mut Rng) -> (String, bool) {
        match self.created.iter().position(|key| key.starts_with(client)).filter(|_| rng.chance(2, 5)) {
            Some(at) => (self.created.remove(at), true),
            None => (format!("{client}:t{}", rng.next_u64()), false),
        }
    }

    /// Records that a temporary key was created, or deleted if it `existed`.
    pub(crate) fn changed_temporary(&mut self, key: &str, existed: bool) {
        if existed { &mut self.deleted } else { &mut self.created }.push(key.to_owned());
    }

    /// The temporary keys, each with whether it must exist. A fault that justifies losses leaves that open.
    pub(crate) fn temporaries(&self) -> impl Iterator<Item = (&str, bool)> {
        let all = self
            .created
            .iter()
            .map(|key| (key.as_str(), true))
            .chain(self.deleted.iter().map(|key| (key.as_str(), false)));
        all.filter(|_| self.disrupted.is_none())
    }

    /// Records that a key with an expiry was created.
    pub(crate) fn created_lease(&mut self, key: &str) {
        self.leases.truncate(2);
        self.leases.push_front((key.to_owned(), false));
    }

    /// Returns such a key, and whether a read has found it expired.
    pub(crate) fn any_lease(&self, rng: &mut Rng) -> Option<(String, bool)> {
        self.leases.get(rng.below(self.leases.len().max(1) as u64) as usize).cloned()
    }

    /// W58: a key does not return after a read has found it expired.
    pub(crate) fn read_lease(&mut self, key: &str, (was_gone, is_gone): (bool, bool), node: &str) {
        self.tally.reads += 1;
        self.leases.iter_mut().filter(|lease| lease.0 == key).for_each(|lease| lease.1 |= is_gone);
        if was_gone && !is_gone && self.disrupted.is_none() {
            self.fail(format!("W58: {key} exists on {node}, although an earlier read has found it expired"));
        }
    }

    /// Records that enough replicas have confirmed a write.
    pub(crate) fn confirm(&mut self, key: &str, number: u64) {
        let r = self.registers.entry(key.to_owned()).or_default();
        self.tally.confirmed += 1;
        r.confirmed = r.confirmed.max(number);
    }

    /// Checks a read from the node that the client takes for the primary. `number` is 0 if the key does not exist.
    /// `oldest` is what [`Oracle::oldest`] returned when the read began.
    ///
    /// During faults that node may be a former primary that is not fenced yet, so older values are accepted
    /// here. [`Oracle::settle`] checks them at the end.
    pub(crate) fn read(&mut self, key: &str, number: u64, node: &str, oldest: u64) {
        self.tally.reads += 1;
        let strict = self.disrupted.is_none();
        self.check(key, number, node, strict, oldest);
        if let Some(r) = self.registers.get_mut(key) {
            r.seen = r.seen.max(number);
        }
    }

    /// The oldest write that a read which begins now may return, if acknowledged writes are never lost.
    pub(crate) fn oldest(&self, key: &str) -> u64 {
        self.registers.get(key).map_or(0, |r| r.done.max(r.seen))
    }

    /// A register of any client, usually one that is still being written.
    pub(crate) fn any_key(&self, rng: &mut Rng) -> Option<&str> {
        let recent = if rng.chance(3, 4) { self.singles.len().min(3) } else { self.singles.len() };
        self.singles.iter().rev().nth(rng.below(recent.max(1) as u64) as usize).map(String::as_str)
    }

    /// Checks the final value of a register.
    pub(crate) fn check_final(&mut self, key: &str, number: u64, node: &str) {
        // What a client has seen must stay too, unless a fault justifies losses.
        let done = self
            .registers
            .get(key)
            .map_or(0, |r| if self.disrupted.is_none() { r.done.max(r.seen) } else { r.done });
        self.check(key, number, node, true, done);
    }

    /// `done`: the last acknowledged write that the value must include.
    fn check(&mut self, key: &str, number: u64, node: &str, strict: bool, done: u64) {
        let Some(r) = self.registers.get_mut(key) else { return };
        let (name, problem) = if number > r.last {
            ("W7", "which was never written")
        } else if r.refused.contains(&number) {
            ("W7", "whose write was refused")
        } else if !strict {
            return;
        } else if number < r.confirmed.min(done) && self.confirmed_are_safe {
            ("W9", "older than a write that enough replicas had confirmed")
        } else if number < done && self.disrupted.is_none() {
            ("W8", "older than the last acknowledged write, and no fault justifies a loss")
        } else {
            self.tally.lost += done.saturating_sub(number);
            return;
        };
        let state = format!("last {} done {} confirmed {}", r.last, r.done, r.confirmed);
        self.fail(format!("{name}: {key} on {node} has {number}, {problem} ({state})"));
    }

    /// The keys that have an acknowledged write, each with the number of the last one.
    pub(crate) fn acknowledged(&self) -> impl Iterator<Item = (&str, u64)> {
        self.registers.iter().filter(|(_, r)| r.done > 0).map(|(key, r)| (key.as_str(), r.done))
    }

    /// Keys with confirmed writes that must not be lost.
    pub(crate) fn confirmed(&self) -> impl Iterator<Item = &str> {
        let kept = self.registers.iter().filter(|(_, r)| self.confirmed_are_safe && r.confirmed > 0);
        kept.map(|(key, _)| key.as_str())
    }

    /// Checks that the primary of the latest epoch has a register's confirmed write.
    pub(crate) fn check_confirmed(&mut self, key: &str, number: u64, node: &str) {
        let confirmed = self.registers.get(key).map_or(0, |r| r.confirmed);
        if number < confirmed {
            let problem = "older than a write that enough replicas had confirmed";
            self.fail(format!("W9: {key} on {node} has {number}, {problem} ({confirmed})"));
        }
    }

    /// Checks two registers that are always written together.
    pub(crate) fn read_pair(&mut self, key: &str, a: u64, b: u64, node: &str) {
        if a != b {
            self.fail(format!("W7: half a transaction on {node}: {key} has {a} and {b}"));
        }
    }

    pub(crate) fn fail(&mut self, problem: String) {
        self.broken.get_or_insert(problem);
    }

    /// The keys of all registers.
    pub(crate) fn keys(&self) -> impl Iterator<Item = &str> + Clone {
        self.registers.keys().map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn oracle() -> Oracle {
        let mut o = Oracle::new(true);
        for outcome in [Outcome::Done, Outcome::Refused, Outcome::Done, Outcome::Unknown] {
            let n = o.next("k");
            o.wrote("k", n, outcome);
        }
        o
    }

    fn read(mut o: Oracle, number: u64) -> Option<String> {
        o.read("k", number, "n0", 3);
        o.broken
    }

    fn check_final(mut o: Oracle, number: u64) -> Option<String> {
        o.check_final("k", number, "n0");
        o.broken
    }

    #[test]
    fn last_done_or_unknown_write_may_be_read() {
        assert_eq!(read(oracle(), 3), None);
        assert_eq!(read(oracle(), 4), None);
    }

    #[test]
    fn invented_refused_and_lost_writes_are_detected() {
        for (number, words) in [(5, "never written"), (2, "refused"), (1, "justifies"), (0, "justifies")] {
            let broken = read(oracle(), number).unwrap();
            assert!(broken.contains(words), "{broken}");
        }
    }

    #[test]
    fn outdated_read_of_another_client_is_detected() {
        let mut o = oracle();
        o.read("k", 4, "n0", o.oldest("k"));
        assert_eq!((o.broken.take(), o.oldest("k")), (None, 4));
        o.read("k", 3, "n1", 4);
        assert!(o.broken.unwrap().starts_with("W8"));
    }

    #[test]
    fn fault_justifies_loss_except_of_confirmed_writes() {
        let mut o = oracle();
        o.disrupt(Mono::ZERO);
        assert_eq!(check_final(o, 1), None);
        let mut o = oracle();
        o.disrupt(Mono::ZERO);
        o.confirm("k", 3);
        assert!(check_final(o, 1).unwrap().contains("confirmed"));
    }

    #[test]
    fn latest_primary_must_have_confirmed_writes() {
        let mut o = oracle();
        o.confirm("k", 3);
        assert_eq!(o.confirmed().collect::<Vec<_>>(), ["k"]);
        o.check_confirmed("k", 4, "n0");
        assert_eq!(o.broken, None);
        o.check_confirmed("k", 1, "n0");
        assert!(o.broken.unwrap().starts_with("W9"));
        let mut o = oracle();
        o.confirm("k", 3);
        o.allow_confirmed_loss();
        assert_eq!(o.confirmed().count(), 0);
    }

    #[test]
    fn refused_writes_stay_refused_after_a_loss() {
        let mut o = oracle();
        o.disrupt(Mono::ZERO);
        assert!(read(o, 2).unwrap().contains("refused"));
    }
}
