//! Chooses the clients whose command runs again when a key is ready, and ends their waits.

use super::queues::{Entry, QueueId};
use super::{Blocking, Cost, WaitedType, Waiter};
use crate::clients::Clients;
use crate::clients::session::{ReplyMode, Session, SessionId, apply_reply_mode};
use crate::output::{Output, Outputs};
use tanist_protocol::session::Place;
use tanist_resp::OwnedArgs;
use tanist_types::{DbIndex, Mono};

/// The queue of a ready key while its clients are served. Each is served at most once, even if it is blocked again.
pub(crate) struct Turn {
    queue: QueueId,
    last: Option<Entry>,
    /// A client could not run its command, so it has shown nothing about its rivals.
    has_skipped: bool,
}

impl Turn {
    /// Records that the last client could not run its command.
    pub(crate) fn skip(&mut self) {
        self.has_skipped = true;
    }
}

impl Blocking {
    /// Whether there are ready keys.
    #[inline]
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Starts to serve the clients of the next ready key.
    pub(crate) fn next_ready(&mut self) -> Option<Turn> {
        let queue = self.ready.pop_front()?;
        self.queues.set_ready(queue, false);
        Some(Turn { queue, last: None, has_skipped: false })
    }

    /// Returns the key.
    pub(crate) fn key(&self, turn: &Turn) -> Option<(DbIndex, &[u8])> {
        self.queues.key(turn.queue)
    }

    /// Returns the next client that waits for a value of type `found`, which is that of the key now.
    pub(crate) fn next_client(&self, turn: &mut Turn, found: Option<WaitedType>) -> Option<SessionId> {
        while let Some(entry @ (_, id)) = self.queues.next(turn.queue, turn.last, turn.has_skipped) {
            if found.is_none() && !self.queues.has_wake_on_delete(turn.queue) {
                return None;
            }
            turn.last = Some(entry);
            let wait = self.waiters.get(&id).map(|waiter| &waiter.wait);
            if wait.is_some_and(|wait| found == Some(wait.value_type) || wait.wake_on_delete) {
                return Some(id);
            }
        }
        None
    }

    /// Serves the key again when writes are no longer held.
    pub(crate) fn defer(&mut self, turn: &Turn) {
        self.deferred.push(turn.queue);
    }

    /// Marks a key of each command as ready whose time to run again has come.
    pub(crate) fn signal_retries(&mut self, now: Mono) {
        while let Some((_, id)) = self.retries.first().filter(|(at, _)| *at <= now).copied() {
            self.retries.pop_first();
            if let Some(waiter) = self.waiters.get(&id)
                && let Some(&queue) = waiter.queues.first()
            {
                self.queues.set_due(queue, (waiter.place, id), true);
                self.make_ready(queue);
            }
        }
    }

    /// Removes the next deadline that has passed, and returns its session.
    pub(crate) fn next_timeout(&mut self, now: Mono) -> Option<SessionId> {
        self.deadlines.first().filter(|(at, _)| *at <= now)?;
        self.deadlines.pop_first().map(|(_, id)| id)
    }

    /// Returns the command that a blocked session runs again, and its place.
    pub(crate) fn command(&self, id: SessionId) -> Option<(tanist_resp::Args<'_, '_>, Place)> {
        let waiter = self.waiters.get(&id)?;
        Some((waiter.args.as_ref()?.as_args(), waiter.place))
    }

    /// Returns the blocked sessions, in order of connection.
    pub(crate) fn sessions(&self) -> Vec<SessionId> {
        let mut ids: Vec<SessionId> = self.waiters.keys().copied().collect();
        ids.sort_unstable();
        ids
    }
}

impl Clients {
    /// Takes out a blocked session and its command, which runs again.
    pub(crate) fn begin_retry(&mut self, id: SessionId) -> Option<(Box<Session>, OwnedArgs)> {
        let session = self.sessions.take(id)?;
        let args = self.blocking.waiters.get_mut(&id).and_then(|waiter| waiter.args.take());
        if args.is_none() {
            self.sessions.put_back(session);
            return None;
        }
        args.map(|args| (session, args))
    }

    /// Puts the session back. Sends the reply of its command, unless that is still or again blocked.
    pub(crate) fn end_retry(
        &mut self,
        mut session: Box<Session>,
        args: OwnedArgs,
        reply: Vec<u8>,
        outs: &mut Outputs,
    ) {
        match self.blocking.waiters.get_mut(&session.id) {
            Some(Waiter { args: slot, .. }) if session.waiting.is_some() => {
                *slot = Some(args);
                self.send_pushes(&mut session, outs);
            }
            _ => {
                self.blocking.forget(session.id);
                send_reply(&mut session, reply, outs);
                self.send_pushes(&mut session, outs);
                outs.push(Output::Resume(session.id));
            }
        }
        self.sessions.put_back(session);
    }

    /// Sends the push messages of a command, which follow its reply or the lack of one.
    fn send_pushes(&mut self, session: &mut Session, outs: &mut Outputs) {
        let mut pushes = Vec::new();
        self.append_pushes(session, &mut pushes, outs);
        if !pushes.is_empty() {
            session.send(pushes, outs);
        }
    }

    /// Takes out a session whose wait for keys ends without its command. Returns also the duration and the arguments
    /// of that, if it has run.
    pub(crate) fn begin_unblock(&mut self, id: SessionId) -> Option<(Box<Session>, Option<Cost>)> {
        let cost = self.blocking.take_cost(id);
        if !self.blocking.forget(id) {
            return None;
        }
        let mut session = self.sessions.take(id)?;
        session.waiting = None;
        session.commands += 1;
        Some((session, cost))
    }

    /// Sends the reply that ends the wait, and puts the session back.
    pub(crate) fn end_unblock(&mut self, mut session: Box<Session>, reply: Vec<u8>, outs: &mut Outputs) {
        send_reply(&mut session, reply, outs);
        outs.push(Output::Resume(session.id));
        self.sessions.put_back(session);
    }
}

/// Sends the reply of a blocked command.
fn send_reply(session: &mut Session, mut reply: Vec<u8>, outs: &mut Outputs) {
    if session.reply_mode != ReplyMode::On {
        apply_reply_mode(session, &mut reply, 0);
    }
    session.send(reply, outs);
}
