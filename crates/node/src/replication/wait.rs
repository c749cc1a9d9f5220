//! Clients that wait until replicas have acknowledged their writes.

use super::Repl;
use crate::clients::Clients;
use crate::clients::session::SessionId;
use crate::error::Error;
use crate::log::Log;
use crate::output::Outputs;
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

/// The clients that wait, in order.
#[derive(Debug, Default)]
pub(crate) struct Waiters(Vec<Waiter>);

impl Waiters {
    /// Adds a client that gets its reply later.
    pub(crate) fn add(&mut self, waiter: Waiter) {
        self.0.push(waiter);
    }

    /// Removes the wait of a client. Returns it if there was one.
    pub(crate) fn take(&mut self, id: SessionId) -> Option<Waiter> {
        let at = self.0.iter().position(|w| w.session == id)?;
        Some(self.0.remove(at))
    }

    /// Ends all waits with an error: a former primary cannot count the replicas that have its writes.
    pub(crate) fn unblock(&mut self, clients: &mut Clients, outs: &mut Outputs) {
        for waiter in self.0.drain(..) {
            let reply = format!("-{}\r\n", Error::UNBLOCKED.text());
            clients.release(waiter.session, reply.as_bytes(), outs);
        }
    }

    /// The first timeout.
    pub(super) fn deadline(&self) -> Option<Mono> {
        self.0.iter().filter_map(|w| w.until).min()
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
        if self.role.waiters_mut().is_none_or(|waiters| waiters.0.is_empty()) {
            return;
        }
        let (local, acks) = self.progress(log);
        let over = |w: &mut Waiter| {
            w.until.is_some_and(|at| at <= now.mono) || w.rule.met(local, acks.iter().copied())
        };
        for waiter in self.role.waiters_mut().into_iter().flat_map(|waiters| waiters.0.extract_if(.., over)) {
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
