//! Commands that block on keys: `BLPOP`, `BZPOPMIN`, `XREAD` and others.
//!
//! **Blocking.** The handler first tries to do its work like the non-blocking command. If there is nothing to
//! do, it calls `Ctx::block` with the keys and the type of value it waits for, and returns `Ok(())` without
//! a reply. It must parse the timeout with `blocking::seconds` or `milliseconds` *before* the try,
//! because an invalid timeout is always an error. Inside `EXEC` and scripts nothing blocks: there
//! `Ctx::block` replies with a null array. A command that needs another reply there (`BLMOVE`: null) checks
//! `ctx.caller.in_transaction` itself.
//!
//! **Serving.** Every change of a key on which clients are blocked marks the key as ready, whether it comes
//! from `Ctx::changed`, expiry, eviction, `FLUSHALL`, `SWAPDB` or a loaded snapshot. When the command,
//! transaction or script that made the change has ended and is logged, `dispatch::blocked` serves the ready
//! keys in order of the changes, and the clients of each key first come, first served. While the key holds a
//! value of the type that a client waits for, the client's command is *run again from the beginning*, with
//! all checks. So it tries its keys in its own order, logs its effects like the non-blocking command (`LPOP`,
//! ...) as a separate entry, and may fail. If it calls `Ctx::block` again, it keeps its original arguments,
//! queue positions and timeout; otherwise its reply is sent. Its changes may make other keys ready.
//!
//! A stream still exists when a consumer group has read all of it. So of the clients of one group (`Rivals`), only the first
//! runs its command again, and the next one when that has been served.
//!
//! A key of another type wakes no client, a deleted key only those that asked for it (`wake_on_delete`, for
//! `XREADGROUP`). While a pause or switchover holds writes, clients that would write stay blocked. When a
//! primary is demoted, their connections are closed without a reply, except that clients which follow
//! redirections wait for the new primary and get `-REDIRECT`. The arguments that are run again are those
//! passed to `Ctx::block`: a command whose arguments change their meaning with time (`$` of `XREAD`) must
//! pass their current meaning.
//!
//! Invariants: a session is in here exactly while it is `Waiting::Blocked` by `Ctx::block`, unless it is
//! being closed; it has one entry in the queue of each of its keys.

mod queues;
mod serve;

pub(crate) use serve::Turn;
pub(crate) use tanist_commands::blocking::{Rivals, Wait, WaitedType};

use crate::clients::session::{Session, SessionId, Waiting};
use hashbrown::HashMap;
use queues::{QueueId, Queues};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use tanist_protocol::session::Place;
use tanist_resp::{Args, OwnedArgs};
use tanist_types::{DbIndex, LogPos, Mono};

/// A session blocked on keys.
#[derive(Debug)]
struct Waiter {
    wait: Wait,
    /// The command to run again; `None` while it runs.
    args: Option<OwnedArgs>,
    place: Place,
    queues: Vec<QueueId>,
    cost: Option<Cost>,
}

/// Total duration of a blocked command so far, and the arguments that the client sent.
type Cost = (Duration, OwnedArgs);

/// Sessions blocked on keys, and the keys that have changed.
#[derive(Debug, Default)]
pub(crate) struct Blocking {
    queues: Queues,
    waiters: HashMap<SessionId, Waiter>,
    last_place: Place,
    deadlines: BTreeSet<(Mono, SessionId)>,
    /// The times at which commands run again although no key has changed.
    retries: BTreeSet<(Mono, SessionId)>,
    /// Changed keys, in order of the changes.
    ready: VecDeque<QueueId>,
    /// Changed keys whose clients could not be served yet because writes were held.
    deferred: Vec<QueueId>,
}

impl Blocking {
    /// Number of keys on which clients are blocked, and of those with clients that also wait for their
    /// deletion.
    pub(crate) fn keys(&self) -> (usize, usize) {
        (self.queues.len(), self.queues.len_wake_on_delete())
    }

    /// Whether any session is blocked on keys.
    #[inline]
    pub(crate) fn has_waiters(&self) -> bool {
        !self.waiters.is_empty()
    }

    /// Whether a session is blocked on keys.
    pub(crate) fn is_waiting(&self, id: SessionId) -> bool {
        self.waiters.contains_key(&id)
    }

    /// Whether a session is blocked on keys, and not on something else.
    pub(crate) fn blocks(&self, session: &Session) -> bool {
        matches!(session.waiting, Some(Waiting::Blocked { .. })) && self.is_waiting(session.id)
    }

    /// Earliest deadline of all blocked sessions.
    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.deadlines.first().into_iter().chain(self.retries.first()).map(|(at, _)| *at).min()
    }

    /// Marks a changed or deleted key as ready.
    #[inline]
    pub(crate) fn signal(&mut self, db: DbIndex, key: &[u8]) {
        if self.has_waiters()
            && let Some(queue) = self.queues.find(db, key)
        {
            self.make_ready(queue);
        }
    }

    /// Marks all keys of one database, or of all databases, as ready.
    pub(crate) fn signal_all(&mut self, db: Option<DbIndex>) {
        for queue in self.queues.of(db) {
            self.make_ready(queue);
        }
    }

    /// Marks the keys as ready whose clients could not be served while writes were held.
    pub(crate) fn signal_deferred(&mut self) {
        for queue in std::mem::take(&mut self.deferred) {
            self.make_ready(queue);
        }
    }

    fn make_ready(&mut self, queue: QueueId) {
        if self.queues.set_ready(queue, true) {
            self.ready.push_back(queue);
        }
    }

    /// Returns the place after all others, while the log ends at `end`.
    pub(crate) fn next_place(&mut self, end: LogPos) -> Place {
        // The log may have been replaced by a shorter one.
        let position = if self.has_waiters() { self.last_place.position.max(end) } else { end };
        self.last_place = Place { position, number: self.last_place.number + 1 };
        self.last_place
    }

    /// Adds a session, or keeps it blocked if it is in here already. Returns its deadline.
    pub(crate) fn wait<'k>(
        &mut self,
        (id, db, place): (SessionId, DbIndex, Place),
        args: Args<'_, '_>,
        keys: impl IntoIterator<Item = &'k [u8]>,
        wait: Wait,
    ) -> Option<Mono> {
        let earlier = self
            .waiters
            .get_mut(&id)
            .and_then(|waiter| std::mem::replace(&mut waiter.wait.retry_at, wait.retry_at));
        earlier.into_iter().for_each(|at| _ = self.retries.remove(&(at, id)));
        self.retries.extend(wait.retry_at.map(|at| (at, id)));
        if let Some(waiter) = self.waiters.get(&id) {
            waiter
                .queues
                .iter()
                .take(1)
                .for_each(|queue| self.queues.set_due(*queue, (waiter.place, id), false));
            return waiter.wait.until;
        }
        let until = wait.until;
        let join = |key| self.queues.join(db, key, (place, id), wait.wake_on_delete, wait.rivals.as_ref());
        let queues = keys.into_iter().filter_map(join).collect();
        self.deadlines.extend(until.map(|at| (at, id)));
        self.waiters
            .insert(id, Waiter { wait, args: Some(OwnedArgs::new(&args)), place, queues, cost: None });
        until
    }

    /// Adds to the duration of a blocked command. The arguments of the first call are kept: they are those
    /// that the client sent.
    pub(crate) fn add_cost(&mut self, id: SessionId, more: Duration, args: Args<'_, '_>) {
        let Some(waiter) = self.waiters.get_mut(&id) else { return };
        match &mut waiter.cost {
            Some((cost, _)) => *cost += more,
            None => waiter.cost = Some((more, OwnedArgs::new(&args))),
        }
    }

    /// Removes and returns the duration and the arguments of a blocked command.
    pub(crate) fn take_cost(&mut self, id: SessionId) -> Option<Cost> {
        self.waiters.get_mut(&id)?.cost.take()
    }

    /// Removes a session. Returns whether it was blocked on keys.
    pub(crate) fn forget(&mut self, id: SessionId) -> bool {
        let Some(waiter) = self.waiters.remove(&id) else { return false };
        for queue in waiter.queues {
            self.queues.leave(queue, (waiter.place, id));
        }
        if let Some(at) = waiter.wait.until {
            self.deadlines.remove(&(at, id));
        }
        waiter.wait.retry_at.into_iter().for_each(|at| _ = self.retries.remove(&(at, id)));
        true
    }
}
