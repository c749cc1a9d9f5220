//! Clients that wait until replicas have acknowledged their writes.

use super::Repl;
use crate::clients::Clients;
use crate::clients::session::SessionId;
use crate::error::Error;
use crate::log::Log;
use crate::output::Outputs;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};
use tanist_replication::{Acked, Count, Local, Rule};
use tanist_resp::{Proto, Reply};
use tanist_types::{LogPos, Mono, Now};

/// A waiting client.
#[derive(Debug)]
pub(crate) struct Waiter {
    pub(crate) session: SessionId,
    pub(crate) proto: Proto,
    pub(crate) rule: Rule,
    pub(crate) until: Option<Mono>,
}

/// Writes the reply to `WAIT` or `WAITAOF`.
pub(crate) fn write_count(reply: &mut Reply<'_>, rule: &Rule, count: Count) {
    match rule {
        Rule::Fsynced { .. } => {
            reply.array(2);
            reply.int(i64::from(count.local));
            reply.int(i64::from(count.replicas));
        }
        Rule::Received { .. } | Rule::Committed { .. } => reply.int(i64::from(count.replicas)),
    }
}

/// The clients that wait. No step takes time for those that continue to wait.
#[derive(Debug, Default)]
pub(crate) struct Waiters {
    /// By their numbers, which ascend in the order of arrival.
    all: BTreeMap<u64, Waiter>,
    by_session: BTreeMap<SessionId, u64>,
    /// Rules that differ only in their position are met in this order.
    by_rule: BTreeSet<(Demand, LogPos, u64)>,
    by_timeout: BTreeSet<(Mono, u64)>,
}

/// A rule without its position: its kind, and the number of replicas.
type Demand = (u8, u32);

fn demand(rule: &Rule) -> Demand {
    match *rule {
        Rule::Received { replicas, .. } => (0, replicas),
        Rule::Fsynced { local, replicas, .. } => (1 + u8::from(local), replicas),
        Rule::Committed { .. } => (3, 0),
    }
}

impl Waiters {
    /// Adds a client that gets its reply later.
    pub(crate) fn add(&mut self, waiter: Waiter) {
        let number = self.all.last_key_value().map_or(0, |(last, _)| last + 1);
        self.by_session.insert(waiter.session, number);
        self.by_rule.insert((demand(&waiter.rule), waiter.rule.pos(), number));
        self.by_timeout.extend(waiter.until.map(|at| (at, number)));
        self.all.insert(number, waiter);
    }

    /// Removes the wait of a client. Returns it if there was one.
    pub(crate) fn take(&mut self, id: SessionId) -> Option<Waiter> {
        self.remove(*self.by_session.get(&id)?)
    }

    fn remove(&mut self, number: u64) -> Option<Waiter> {
        let waiter = self.all.remove(&number)?;
        self.by_session.remove(&waiter.session);
        self.by_rule.remove(&(demand(&waiter.rule), waiter.rule.pos(), number));
        waiter.until.inspect(|at| _ = self.by_timeout.remove(&(*at, number)));
        Some(waiter)
    }

    /// Removes the clients whose rule is met or whose timeout has passed. Returns them in the order of arrival.
    fn take_ended(&mut self, is_met: impl Fn(&Rule) -> bool, now: Mono) -> Vec<Waiter> {
        let mut ended: Vec<u64> =
            self.by_timeout.range(..=(now, u64::MAX)).map(|(_, number)| *number).collect();
        let mut after = Unbounded;
        while let Some(&(demand, position, number)) = self.by_rule.range((after, Unbounded)).next() {
            after = Excluded(if is_met(&self.all[&number].rule) {
                ended.push(number);
                (demand, position, number)
            } else {
                (demand, LogPos(u64::MAX), u64::MAX)
            });
        }
        ended.sort_unstable();
        ended.into_iter().filter_map(|number| self.remove(number)).collect()
    }

    /// Ends all waits with an error: a former primary cannot count the replicas that have its writes.
    pub(crate) fn unblock(&mut self, clients: &mut Clients, outs: &mut Outputs) {
        for waiter in std::mem::take(self).all.into_values() {
            let reply = format!("-{}\r\n", Error::UNBLOCKED.text());
            clients.release(waiter.session, reply.as_bytes(), outs);
        }
    }

    /// The first timeout.
    pub(super) fn deadline(&self) -> Option<Mono> {
        self.by_timeout.first().map(|(at, _)| *at)
    }
}

impl Repl {
    /// Positions of this node and its replicas.
    pub(crate) fn progress(&self, log: &Log) -> (Local, Vec<Acked>) {
        let local = Local { fsynced: log.file.durable(), committed: LogPos::ZERO };
        (local, self.replicas.links.acks().collect())
    }

    /// Replies to clients whose rule is met or whose timeout has passed.
    pub(crate) fn release_waiters(&mut self, log: &Log, clients: &mut Clients, now: Now, outs: &mut Outputs) {
        if self.role.waiters_mut().is_none_or(|waiters| waiters.all.is_empty()) {
            return;
        }
        let (local, acks) = self.progress(log);
        let is_met = |rule: &Rule| rule.met(local, acks.iter().copied());
        let ended = self.role.waiters_mut().map(|waiters| waiters.take_ended(is_met, now.mono));
        for waiter in ended.into_iter().flatten() {
            let mut bytes = Vec::new();
            let count = waiter.rule.count(local, acks.iter().copied());
            write_count(&mut Reply::new(&mut bytes, waiter.proto), &waiter.rule, count);
            clients.release(waiter.session, &bytes, outs);
        }
    }

    /// Removes the wait of a client. Returns it if there was one.
    pub(crate) fn take_waiter(&mut self, id: SessionId) -> Option<Waiter> {
        self.role.waiters_mut()?.take(id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn ended_waits_leave_in_order_and_the_others_are_not_checked() {
        let mut waiters = Waiters::default();
        for id in 0..1000 {
            let rule = Rule::Received { pos: LogPos(1000 - id), replicas: 1 + id as u32 % 2 };
            let until = matches!(id, 7 | 998).then(|| Mono::from_millis(id));
            waiters.add(Waiter { session: SessionId(id), proto: Proto::Resp2, rule, until });
        }
        assert!(waiters.take(SessionId(996)).is_some() && waiters.take(SessionId(996)).is_none());
        assert_eq!(waiters.deadline(), Some(Mono::from_millis(7)));
        let checks = Cell::new(0);
        let is_met = |rule: &Rule| {
            checks.set(checks.get() + 1);
            demand(rule).1 == 1 && rule.pos() <= LogPos(6)
        };
        let ended = waiters.take_ended(is_met, Mono::from_millis(7));
        assert_eq!(Vec::from_iter(ended.iter().map(|waiter| waiter.session.0)), [7, 994, 998]);
        assert_eq!((checks.get(), waiters.deadline()), (4, None));
    }
}
