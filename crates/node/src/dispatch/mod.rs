//! Command processing: lookup, checks, queueing, execution, replication and statistics.
//!
//! A batch is processed in windows ([`window`]). Each command is looked up ([`preparation`], [`lookup`]) and checked
//! ([`checks`]) by what it may do ([`call_traits`]); then it runs ([`call`]) or is queued in a transaction
//! ([`queue`]). Most need few checks ([`plain`]). Commands from replicas are handled separately ([`replica`]). Between commands, expired keys are
//! removed and keys are evicted ([`memory`]), and blocked clients are served ([`blocked`]). Several batches can
//! share one step ([`turn`]), and those of sentinels overtake the others ([`priority`]).
//!
//! [`apply`] runs the commands of a log, [`script`] those of scripts, and [`suspended`] continues scripts after a pause.
//! [`replica_reads`] makes the reads on a replica consistent.
//! [`attached`] serves proxies, [`users`] replicates users, and [`stranded`] checks reads while the append-only file fails.
//! In a cluster, [`routing`] checks the slots of commands, [`cluster`] connects the map with the rest, and
//! [`moves`] the hand-overs of slots, which end [`moved_subscriptions`]. [`reserve`] admits its sentinels beyond `maxclients`.

mod apply;
mod attached;
mod blocked;
mod call;
mod call_traits;
mod checks;
mod cluster;
mod lookup;
mod memory;
mod monitors;
mod moved_subscriptions;
mod moves;
mod permissions;
mod plain;
mod preparation;
mod priority;
mod queue;
mod replica;
mod replica_reads;
mod reserve;
mod routing;
pub(crate) mod script;
mod sharing;
mod stranded;
mod suspended;
mod turn;
mod users;
mod window;

use crate::clients::buffers::{close_for_large_replies, reply_limit};
use crate::clients::session::{DebugMode, ReplyMode, Session, SessionId, SessionKind, apply_reply_mode};
use crate::command::{Command, Family, Flags};
use crate::commit::BatchReply;
use crate::context::Ctx;
use crate::error::Error;
use crate::input::{BatchResult, Next, Stopwatch};
use crate::node::Node;
use crate::output::{Output, Outputs};
use attached::bounces;
use checks::Verdict;
use queue::is_queued;
use std::time::Duration;
use tanist_resp::{Args, Batch, Reply};
use tanist_types::Now;

pub(crate) use call_traits::CallTraits;
pub(crate) use checks::Conditions;
pub(crate) use lookup::FULL_TABLE;
pub use lookup::find_command;
pub(crate) use preparation::Prepared;
pub use preparation::{Preparation, Preparer};
pub use priority::SentinelUse;
pub(crate) use queue::{QueueRun, discarded};
pub(crate) use routing::common_slot;
pub use turn::{StepEnd, TurnCost};
pub(crate) use window::WINDOW;

/// A session with so many bytes of replies that wait for a commit or the disk continues when they have left, so that
/// it does not fill the reply gate for all others.
const MAX_HELD_REPLIES: usize = 4 << 20;

impl Node {
    /// Runs the commands of `batch` for a session, starting at index `from`. Replies are appended to `out`;
    /// messages to other sessions go to `outs`.
    #[allow(clippy::too_many_arguments)]
    pub fn run(
        &mut self,
        now: Now,
        id: SessionId,
        batch: &Batch,
        buf: &[u8],
        from: usize,
        out: &mut Vec<u8>,
        outs: &mut Outputs,
        watch: &dyn Stopwatch,
    ) -> BatchResult {
        self.run_prepared(
            now,
            id,
            (batch, &Preparation::default(), StepEnd::WithBatch),
            buf,
            from,
            out,
            outs,
            watch,
        )
    }

    /// Like [`Node::run`], for a batch that this node's [`Preparer`] has prepared.
    #[allow(clippy::too_many_arguments)]
    pub fn run_prepared(
        &mut self,
        now: Now,
        id: SessionId,
        (batch, preparation, step_end): (&Batch, &Preparation, StepEnd),
        buf: &[u8],
        from: usize,
        out: &mut Vec<u8>,
        outs: &mut Outputs,
        watch: &dyn Stopwatch,
    ) -> BatchResult {
        if from == 0 && !self.clients.admits_request(id, buf.len(), now.mono, &mut self.stats, outs) {
            return BatchResult { done: batch.len(), next: Next::Close };
        }
        self.stamp_log(now);
        let Some(mut session) = self.clients.sessions.take(id) else {
            return BatchResult { done: batch.len(), next: Next::Close };
        };
        session.last_active = now.mono;
        self.stats.batches += 1;
        // A batch whose first command was delayed is not new.
        if from == 0 && session.ticket.is_none() {
            session.read = None;
            self.stats.batched_commands += batch.len() as u64;
            session.bytes_in += batch.consumed() as u64;
            session.query_buffer = buf.len();
            self.clients.buffers.recent.record_usage(now.mono, buf.len(), 0);
            self.stats.net_in += batch.consumed() as u64;
        }
        let (begin, sent) = (out.len(), outs.len());
        let (last_write, changes, log_end) = (session.last_write, self.log.changes, self.log.end());
        let mut run = Run::new(now, out, outs, watch);
        run.conditions = self.step.conditions.take();
        let mut done = from;
        let mut result = loop {
            let result = self.run_windows(&mut run, &mut session, (batch, preparation), buf, done);
            self.clients.batch_reply_limit = usize::MAX;
            if result.next == Next::Continue {
                session.query_buffer = buf.len().saturating_sub(batch.consumed() + batch.bytes_parsed());
                // The last report counted the buffer of these commands, which the keys may share now and would count twice.
                session.spare = 0;
            } else if result.done > 1 {
                // The shell frees the commands before the one that waits, and then reports its buffer.
                session.query_buffer = buf.len() - batch.byte_range(result.done - 1).start;
                session.spare = 0;
            }
            if !self.has_ready_clients() {
                break result;
            }
            self.clients.memory.note_shrunk(&mut session, now.mono);
            // Clients blocked on keys may need to see this session like any other.
            self.clients.sessions.put_back(session);
            self.serve_ready(run.now, watch, run.outs);
            run.forget_state();
            session = match self.clients.sessions.take(id) {
                Some(session) => session,
                None => return BatchResult { done: batch.len(), next: Next::Close },
            };
            if result.next != Next::Continue || result.done == batch.len() {
                break result;
            }
            done = result.done;
        };
        let end = watch.read();
        session.last_busy = end;
        self.stats.count_cycle(end.since(now.mono));
        self.update_fast_cost(&run, end.since(run.now.mono));
        let Run { waits_for_replies, conditions, has_checked, .. } = run;
        let written = (run.out.len() - begin + self.clients.shared_replies.inserts.bytes()) as u64;
        session.bytes_out += written;
        self.stats.net_out += written;
        let has_written = session.last_write != last_write && self.log.changes != changes;
        if has_written && self.commit.abandons(session.last_write) {
            // A transaction has ended the role under which it wrote.
            out.truncate(begin);
            self.clients.shared_replies.inserts.clear();
            result.next = Next::Close;
        }
        let is_delayed = result.next == Next::Wait && !self.clients.blocking.blocks(&session);
        session.grace.note_batch(is_delayed, session.query_buffer, end);
        self.clients.sessions.put_back(session);
        self.repl.replicas.throttle.end_turn(id, self.log.end().0.saturating_sub(log_end.0));
        self.clients.count_client(id, now.mono, &mut self.stats, outs);
        let at =
            if step_end == StepEnd::WithTurn { self.positions_in_turn(conditions) } else { self.positions() };
        if !self.commit.is_open(at) {
            self.commit.close_void(&mut self.clients.sessions, sent, outs);
            let reply = BatchReply { session: id, out, begin, next: result.next, has_written };
            result.next = self.commit.hold_reply(at, reply, &mut self.clients, end, watch);
        }
        if step_end == StepEnd::WithTurn
            && result.next == Next::Continue
            && self.may_continue_step(conditions, sent, outs)
        {
            // Otherwise the next reads of other keys would wait for the commit, too.
            self.note_logged_changes();
            self.step.conditions = conditions;
            return result;
        }
        if has_checked || step_end == StepEnd::WithTurn {
            self.repl.reads.is_in_turn = step_end == StepEnd::WithTurn;
            self.end_step(now, sent, outs);
        } else {
            self.end_plain_step(now, sent, log_end, outs);
        }
        if waits_for_replies {
            let first = outs.len();
            outs.push(Output::Resume(id));
            self.send_in_order(id, first, now, outs);
        }
        result
    }

    /// Passes removed values to the background thread that frees them.
    #[inline]
    pub(crate) fn output_removed_values(&mut self, outs: &mut Outputs) {
        if self.data.has_garbage() {
            let garbage = self.data.take_garbage();
            self.stats.lazyfreed_objects += garbage.entries() as u64;
            outs.push_garbage(garbage);
        }
    }

    /// Runs commands until the batch ends, a command waits, or a client blocked on a key can be served.
    fn run_windows(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        (batch, preparation): (&Batch, &Preparation),
        buf: &[u8],
        from: usize,
    ) -> BatchResult {
        let mut done = from;
        let begin = run.out.len();
        let mut kind = session.kind;
        self.clients.batch_reply_limit = reply_limit(&self.config, session);
        let mut own;
        'windows: while done < batch.len() {
            let replies = run.out.len() - run.began.0 + self.clients.shared_replies.inserts.bytes();
            if session.held.bytes + replies >= MAX_HELD_REPLIES
                && session.waiting.is_none()
                && !self.commit.is_open(self.positions())
            {
                run.waits_for_replies = true;
                return BatchResult { done, next: Next::Wait };
            }
            let count = WINDOW.min(batch.len() - done);
            let window = if let Some(window) = preparation.0.get(done..done + count) {
                if cfg!(debug_assertions) {
                    let mut again = [Prepared::default(); WINDOW];
                    preparation::look_up(
                        &self.table,
                        self.data.hasher(),
                        (batch, buf),
                        done,
                        &mut again[..count],
                    );
                    assert_eq!(&again[..count], window);
                }
                // A single command has nothing to overlap with.
                if count > 1 {
                    self.prefetch(window, session, batch, buf, done);
                }
                window
            } else {
                own = [Prepared::default(); WINDOW];
                self.prepare(&mut own[..count], session, batch, buf, done);
                &own[..count]
            };
            for prepared in window {
                if session.waiting.is_some() {
                    return BatchResult { done, next: Next::Wait };
                }
                if run.gives_way {
                    run.waits_for_replies = true;
                    return BatchResult { done, next: Next::Wait };
                }
                if session.debug != DebugMode::Off {
                    // A debugger sends the earlier replies itself.
                    self.clients.shared_replies.inserts.copy_into(run.out);
                }
                let args = batch.args(done, buf);
                let has_run = if session.attachment.is_some() {
                    let gap = done.checked_sub(1).map_or(0, |previous| batch.byte_range(previous).end)
                        ..batch.byte_range(done).start;
                    self.attached_command(run, session, (&buf[gap], args), *prepared)
                } else {
                    self.command(run, session, args, *prepared)
                };
                if !has_run {
                    return BatchResult { done, next: Next::Wait };
                }
                done += 1;
                // The limit that was in effect while the command ran.
                let inserts = &mut self.clients.shared_replies.inserts;
                if run.out.len() - begin + inserts.bytes() >= self.clients.batch_reply_limit {
                    inserts.clear();
                    run.out.truncate(run.began.0);
                    close_for_large_replies(session, run.now.mono, &mut self.stats, run.outs);
                }
                if session.kind != kind {
                    kind = session.kind;
                    self.clients.batch_reply_limit = reply_limit(&self.config, session);
                }
                if session.ending.is_some() {
                    return BatchResult { done, next: Next::Close };
                }
                if self.has_ready_clients() {
                    break 'windows;
                }
            }
        }
        let next = if session.waiting.is_some() { Next::Wait } else { Next::Continue };
        BatchResult { done, next }
    }

    /// Runs, queues or rejects one command. Returns `false` if it must wait and has not run.
    #[inline(always)]
    fn command(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        args: Args<'_, '_>,
        prepared: Prepared,
    ) -> bool {
        if !self.run_plain(run, session, args, prepared) {
            return self.checked_command(run, session, args, prepared);
        }
        if self.clients.has_pushes(session) {
            self.clients.append_pushes(session, run.out, run.outs);
        }
        true
    }

    /// [`Node::command`] with all checks.
    #[inline(never)]
    fn checked_command(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        args: Args<'_, '_>,
        prepared: Prepared,
    ) -> bool {
        run.has_checked = true;
        if session.kind == SessionKind::Replica {
            self.command_of_replica(run, session, args, prepared);
            return true;
        }
        let (start, ticket) = (run.out.len(), session.ticket.take());
        let resolved = self.resolve(args, prepared.index);
        session.last_command = resolved.as_ref().ok().map(|&(_, command)| command);
        match resolved {
            Ok((index, command)) => {
                let mut verdict = self.admit(run, session, args, (index, command), prepared.hash);
                if matches!(verdict, Verdict::Pass) {
                    if session.multi.is_some() && is_queued(command) {
                        self.queue(run, session, index, command, args);
                    } else if (command.flags.has(Flags::ADMIN) || session.multi.is_some())
                        && self.waits_for_replies(run, session, command, args)
                    {
                        self.clients.expiry_check.settle();
                        run.waits_for_replies = true;
                        return false;
                    } else {
                        self.call(run, session, args, index, command, prepared.hash, false);
                        self.log_effects(session, command);
                        if session.read.is_some() {
                            verdict = self.end_expiry_check(run, session, start).unwrap_or(Verdict::Pass);
                        }
                    }
                }
                match verdict {
                    Verdict::Pass => {}
                    Verdict::Hold => {
                        self.clients.delay(session, ticket);
                        return false;
                    }
                    Verdict::Refuse(error) if bounces(session, &error) => self.bounce(session, &error),
                    Verdict::Refuse(error) => {
                        self.stats.commands[index.slot()].rejected += 1;
                        let error = self.abort_exec(session, command, error);
                        self.refuse(run.out, session, &error);
                    }
                    Verdict::Close => session.close_after_reply(),
                }
            }
            Err(_) if tanist_resp::begins_http_line(args.at(0)) => {
                self.clients.reject_http(session, run.now.mono, run.outs)
            }
            Err(_) if self.must_authenticate(session) => self.refuse(run.out, session, &Error::NO_AUTH),
            Err(error) => self.refuse(run.out, session, &error),
        }
        if self.is_replica() && self.repl.former_primary.ends_session(session, run.out, start) {
            session.close_after_reply();
        }
        if session.reply_mode != ReplyMode::On && !self.clients.blocking.blocks(session) {
            apply_reply_mode(session, run.out, start);
        }
        if self.clients.has_pushes(session) {
            self.clients.append_pushes(session, run.out, run.outs);
        }
        true
    }

    /// Appends the effects of a command. A write without any may rely on an earlier one, such as its own first attempt, so
    /// `WAIT` must confirm the log up to here.
    #[inline]
    fn log_effects(&mut self, session: &mut Session, command: &Command) {
        let may_have_written = || {
            command.flags.has(Flags::WRITE)
                || matches!(command.family, Family::Scripting | Family::Transactions)
        };
        if !self.log.effects.is_empty() || may_have_written() && self.log.takes_effects {
            // The entry of an attached session needs the reply, too.
            if session.attachment.is_none() {
                self.log.commit_effects();
            }
            session.last_write = self.log.end();
        }
    }

    /// Runs the command of a blocked client again. Returns `false` if it must wait and has not run.
    pub(crate) fn rerun_command(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        args: Args<'_, '_>,
    ) -> bool {
        run.is_retry = true;
        match self.resolve(args, self.table.find(args.at(0))) {
            Ok((index, command)) => match self.admit(run, session, args, (index, command), None) {
                Verdict::Hold | Verdict::Close => return false,
                Verdict::Refuse(error) if bounces(session, &error) => self.bounce(session, &error),
                Verdict::Refuse(error) => {
                    self.stats.commands[index.slot()].rejected += 1;
                    self.refuse(run.out, session, &error);
                }
                Verdict::Pass => {
                    self.call(run, session, args, index, command, None, false);
                    self.log_effects(session, command);
                }
            },
            Err(error) => self.refuse(run.out, session, &error),
        }
        true
    }

    pub(crate) fn refuse(&mut self, out: &mut Vec<u8>, session: &mut Session, error: &Error) {
        if let Some(multi) = &mut session.multi {
            multi.aborted = true;
            multi.clear();
        }
        self.stats.count_error(error.code());
        Reply::new(out, session.proto).error(error.text());
    }

    /// Updates the average duration of constant-time commands, which are not timed individually.
    #[inline]
    fn update_fast_cost(&mut self, run: &Run<'_>, elapsed: Duration) {
        if run.untimed == 0 {
            return;
        }
        let nanos = |time: Duration| time.as_nanos() as u64;
        let mean = nanos(elapsed).saturating_sub(nanos(run.timed)) / u64::from(run.untimed);
        self.stats.fast_cost = Duration::from_nanos((nanos(self.stats.fast_cost) * 7 + mean) / 8);
    }
}

pub(crate) struct Run<'a> {
    pub(crate) now: Now,
    out: &'a mut Vec<u8>,
    pub(crate) outs: &'a mut Outputs,
    watch: &'a dyn Stopwatch,
    /// The lengths of `out` and `outs` at the beginning.
    began: (usize, usize),
    /// The state of the node for the checks of commands, unless a command may have changed it.
    conditions: Option<Conditions>,
    /// Whether that state and the session allow [`plain`] commands, likewise.
    is_plain: Option<bool>,
    /// A command was not plain.
    has_checked: bool,
    /// The batch has stopped before a command that runs when the session's earlier replies have left.
    waits_for_replies: bool,
    /// The batch is slow, and stops before its next command because an order of a sentinel waits.
    gives_way: bool,
    /// The command of a blocked client runs again; `MONITOR` has already shown it.
    is_retry: bool,
    /// Total duration of the commands that were timed individually.
    timed: Duration,
    /// Number of the other commands.
    untimed: u32,
}

impl<'a> Run<'a> {
    pub(crate) fn new(
        now: Now,
        out: &'a mut Vec<u8>,
        outs: &'a mut Outputs,
        watch: &'a dyn Stopwatch,
    ) -> Run<'a> {
        let began = (out.len(), outs.len());
        Run {
            now,
            out,
            outs,
            watch,
            began,
            conditions: None,
            is_plain: None,
            has_checked: false,
            waits_for_replies: false,
            gives_way: false,
            is_retry: false,
            timed: Duration::ZERO,
            untimed: 0,
        }
    }

    /// Called when the state of the node or the session may have changed.
    fn forget_state(&mut self) {
        (self.conditions, self.is_plain, self.has_checked) = (None, None, true);
    }

    /// Whether earlier commands have produced replies or messages.
    fn has_output(&self) -> bool {
        (self.out.len(), self.outs.len()) != self.began
    }

    /// Returns the context for a command outside of a transaction.
    #[inline]
    fn ctx<'c>(
        &'c mut self,
        node: &'c mut Node,
        session: &'c mut Session,
        command: &'static Command,
    ) -> Ctx<'c> {
        Ctx {
            node,
            session,
            out: self.out,
            outs: self.outs,
            watch: self.watch,
            now: self.now,
            command,
            in_transaction: false,
        }
    }
}
