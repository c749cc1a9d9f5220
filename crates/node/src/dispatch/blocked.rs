//! Runs the commands of blocked clients again when a key is ready, and ends their waits by timeout, error or redirection
//! (see `clients::blocking`).

use super::{CallTraits, Run, bounces};
use crate::clients::blocking::{Turn, WaitedType};
use crate::clients::session::SessionId;
use crate::error::Error;
use crate::input::Stopwatch;
use crate::node::Node;
use crate::output::Outputs;
use tanist_resp::Reply;
use tanist_types::Now;

/// Result of running a blocked command again.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Retry {
    /// It has ended, or is blocked again.
    Done,
    /// It could not run yet because writes are held.
    Deferred,
    /// Its session is running.
    Absent,
}

impl Node {
    /// Whether [`Node::serve_ready`] has anything to do. While a script or transaction is suspended, or a file is
    /// replayed, no other client may change the data.
    #[inline]
    pub(crate) fn has_ready_clients(&self) -> bool {
        self.clients.blocking.has_ready() && !self.scripting.is_suspended() && !self.log.is_replaying
    }

    /// Serves the clients blocked on changed keys. Called when a command has ended and is logged, and after every
    /// other step.
    #[inline]
    pub(crate) fn serve_ready(&mut self, now: Now, watch: &dyn Stopwatch, outs: &mut Outputs) {
        if !self.has_ready_clients() {
            return;
        }
        while let Some(turn) = self.clients.blocking.next_ready() {
            self.serve(turn, now, watch, outs);
        }
    }

    /// Serves the clients of one key that wait for its type of value.
    fn serve(&mut self, mut turn: Turn, now: Now, watch: &dyn Stopwatch, outs: &mut Outputs) {
        self.expire_at(&turn, now, outs);
        let mut deferred = false;
        let mut found = self.waited_type_at(&turn, now);
        while let Some(id) = self.clients.blocking.next_client(&mut turn, found) {
            let retry = self.retry_command(id, now, watch, outs);
            deferred |= retry == Retry::Deferred;
            if retry != Retry::Done {
                turn.skip();
            }
            found = self.waited_type_at(&turn, now);
        }
        if deferred {
            self.clients.blocking.defer(&turn);
        }
    }

    /// Removes the key if it has expired.
    fn expire_at(&mut self, turn: &Turn, now: Now, outs: &mut Outputs) {
        let Some((db, key)) = self.clients.blocking.key(turn) else { return };
        let hash = self.data.hash(key);
        if !self.is_paused_for_expiry()
            && self.data.db(db).is_expired(key, hash, now.wall())
            && !self.data.masks().freezes(key)
        {
            let key: Box<[u8]> = key.into();
            let (_, mut remover) = self.remover(outs);
            if remover.may_expire() {
                remover.expire(db, &key, hash);
                remover.log.commit_effects();
            }
        }
    }

    /// Returns the type of the key's value, if clients can wait for it.
    fn waited_type_at(&self, turn: &Turn, now: Now) -> Option<WaitedType> {
        let (db, key) = self.clients.blocking.key(turn)?;
        let entry = self.data.db(db).find_live(key, self.data.hash(key), now.wall())?;
        WaitedType::of(entry.value())
    }

    /// Runs the command of a blocked session again, from the beginning.
    fn retry_command(&mut self, id: SessionId, now: Now, watch: &dyn Stopwatch, outs: &mut Outputs) -> Retry {
        let Some((mut session, args)) = self.clients.begin_retry(id) else { return Retry::Absent };
        let waiting = session.waiting.take();
        let mut out = Vec::new();
        let mut run = Run::new(now, &mut out, outs, watch);
        let is_attached = session.attachment.is_some();
        let ran = (!is_attached || self.serves_proxies() && !self.awaits_better_disk(now, run.outs))
            && self.rerun_command(&mut run, &mut session, args.as_args());
        if !ran {
            session.waiting = waiting;
        }
        self.clients.end_retry(session, args, out, outs);
        if is_attached
            && !self.log.effects.is_empty()
            && let Some(mut session) = self.clients.sessions.take(id)
        {
            self.seal_late_reply(&mut session, outs);
            self.clients.sessions.put_back(session);
        }
        if ran { Retry::Done } else { Retry::Deferred }
    }

    /// Ends the wait of a session blocked on keys, like a timeout or with `error`. Returns whether it was
    /// blocked on keys.
    pub(crate) fn unblock(
        &mut self,
        id: SessionId,
        error: Option<&Error>,
        now: Now,
        outs: &mut Outputs,
    ) -> bool {
        let Some((mut session, cost)) = self.clients.begin_unblock(id) else { return false };
        self.stats.total_commands += 1;
        let mut out = Vec::new();
        let mut reply = Reply::new(&mut out, session.proto);
        match error {
            None => reply.null_array(),
            Some(error) if bounces(&session, error) => self.bounce(&mut session, error),
            Some(error) => {
                reply.error(error.text());
                self.stats.count_error(error.code());
            }
        }
        if let Some(command) = session.last_command
            && let Some(index) = self.table.index_of(command)
        {
            let stats = &mut self.stats.commands[index.slot()];
            stats.calls += 1;
            stats.failed += u64::from(error.is_some());
            if let Some((cost, args)) = cost {
                stats.time += cost;
                let args = args.as_args();
                if self.stats.thresholds.time_all || self.table.is_timed(index) {
                    self.stats.record_duration(
                        &self.config,
                        now,
                        session.as_caller(),
                        (index, command),
                        args,
                        cost,
                    );
                }
                let sizes = (args.raw().map_or(0, <[u8]>::len), out.len());
                self.stats.log_large(&self.config, now, session.as_caller(), command, args, sizes);
            }
        }
        self.clients.end_unblock(session, out, outs);
        true
    }

    /// Ends the wait of blocked clients that follow redirections with a redirection to the primary.
    pub(crate) fn redirect_blocked(&mut self, now: Now, outs: &mut Outputs) {
        for id in self.clients.blocking.sessions() {
            let session = self.clients.sessions.get(id);
            let redirection = session.and_then(|s| self.redirection(s, CallTraits::of(s.last_command?)));
            if let Some(error) = redirection {
                self.unblock(id, Some(&error), now, outs);
            }
        }
    }

    /// Ends the waits whose timeout has passed.
    pub(crate) fn blocking_tick(&mut self, now: Now, outs: &mut Outputs) {
        self.clients.blocking.signal_retries(now.mono);
        while let Some(id) = self.clients.blocking.next_timeout(now.mono) {
            self.unblock(id, None, now, outs);
        }
    }
}
