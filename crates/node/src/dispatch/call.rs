//! Runs a command that has passed all checks: for a client, inside another command, or from the primary's
//! log.

use super::{QueueRun, Run};
use crate::clients::session::{ReplyMode, Session, Waiting};
use crate::command::{Command, Family, Flags};
use crate::context::{Ctx, Handler};
use crate::node::Node;
use crate::replication::takes_job;
use crate::stats::slots::SlotLoad;
use crate::table::CommandIndex;
use std::time::Duration;
use tanist_keyspace::KeyHash;
use tanist_resp::{Args, OwnedArgs, Reply};
use tanist_types::Now;

/// A batch that has run for this long lets the orders of sentinels run between its commands.
const SLOW_BATCH: Duration = Duration::from_millis(1);

impl Node {
    /// Runs and counts a command that has passed all checks. Its effects are not logged yet.
    #[allow(clippy::too_many_arguments)]
    pub(super) fn call(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        args: Args<'_, '_>,
        index: CommandIndex,
        command: &'static Command,
        first_hash: Option<KeyHash>,
        in_transaction: bool,
    ) {
        let Some(handler) = self.handlers[index.slot()] else { return };
        self.call_with::<false>(run, session, args, (index, command, handler), first_hash, in_transaction);
    }

    /// [`Node::call`]. `PLAIN` leaves out what [`super::plain`] has ruled out.
    #[inline(always)]
    pub(super) fn call_with<const PLAIN: bool>(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        args: Args<'_, '_>,
        (index, command, handler): (CommandIndex, &'static Command, Handler),
        first_hash: Option<KeyHash>,
        in_transaction: bool,
    ) {
        let monitored = !PLAIN
            && !self.clients.monitors.is_empty()
            && !run.is_retry
            && session.read.is_none_or(|read| read.attempts == 0)
            && !command.flags.has(Flags::SKIP_MONITOR.and(Flags::ADMIN));
        // `MONITOR` shows the commands of a transaction before its `EXEC`, and does not show a `RESET` to the
        // client that leaves `MONITOR` with it.
        let monitored_after = monitored && matches!(command.full_name, "exec" | "reset");
        if monitored && !monitored_after {
            self.feed_monitors(run.now, session, command, args, (run.out, run.outs), in_transaction);
        }
        let timed = self.stats.thresholds.time_all || self.table.is_timed(index);
        let before = if timed { run.watch.read() } else { run.now.mono };
        let (start, inserted) = (run.out.len(), self.clients.shared_replies.inserts.bytes());
        let (db, logged) = (session.db, self.log.effects.length());
        session.uses_data |= PLAIN || command.flags.has(Flags::READONLY.and(Flags::WRITE));
        let stalled_before = self.stats.stalled;
        let is_resumed = !PLAIN && session.waiting == Some(Waiting::Suspended);
        // A context in each branch, because that of a data command is then never built in memory.
        let (outcome, changes) = match handler {
            Handler::Data(f) => {
                Ctx { in_transaction, ..run.ctx(self, session, command) }.run_data(f, args, first_hash)
            }
            Handler::Node(f) => {
                let result = Ctx { in_transaction, ..run.ctx(self, session, command) }.run(f, args);
                self.after_node_command(run, command);
                if session.attachment.is_some() && !session.in_script() && result.0.is_ok() {
                    crate::proxied::state::note_command(session, command, args, in_transaction);
                }
                result
            }
        };
        if monitored_after {
            self.feed_monitors(run.now, session, command, args, (run.out, run.outs), in_transaction);
        }
        session.commands += 1;
        if let Err(error) = outcome {
            run.out.truncate(start);
            Reply::new(run.out, session.proto).error(error.text());
            self.stats.count_error(error.code());
            self.stats.commands[index.slot()].failed += 1;
        }
        if in_transaction
            && let Some(attachment) = &mut session.attachment
            && crate::proxied::state::is_confidential(Some(command), &run.out[start..])
        {
            attachment.conceal();
        }
        if !PLAIN && session.tracking.is_some() {
            self.clients.remember_reads(
                session,
                command,
                args,
                self.config.tracking_table_max_keys,
                run.outs,
            );
        }
        if !PLAIN && command.family == Family::Stream {
            self.note_stream_changes(command, args);
        }
        if !PLAIN
            && takes_job(session, command)
            && changes.count > 0
            && !in_transaction
            && let Some(primary) = self.repl.role.primary_mut()
        {
            primary.pops.note(run.now.mono);
        }
        if changes.count > 0 {
            self.stats.dirty_since_save += changes.count;
            self.log.changes += changes.count;
            if !changes.is_rewritten && self.log.records_changes() {
                self.log.effects.add_verbatim(db, args, &self.log.request);
            }
        }
        if !PLAIN && changes.count > 0 && !session.is_primary() && self.is_replica() {
            self.memory.local_expiries.note_write(&self.data, db, command, args);
            if !self.log.is_replaying {
                self.repl.election.note_unlogged_change();
            }
        }
        let blocks = !PLAIN && self.clients.blocking.blocks(session);
        // A blocked command is logged when it ends, with the arguments that the client sent.
        let earlier = if !PLAIN && run.is_retry && !blocks {
            self.clients.blocking.take_cost(session.id)
        } else {
            None
        };
        let (earlier_cost, sent) = earlier.unzip();
        let args = sent.as_ref().map_or(args, OwnedArgs::as_args);
        let replied =
            (run.out.len() + self.clients.shared_replies.inserts.bytes()).saturating_sub(start + inserted);
        let replied = if PLAIN || session.reply_mode == ReplyMode::On { replied } else { 0 };
        let sizes = (args.raw().map_or(0, <[u8]>::len), replied);
        if !blocks && (sizes.0 > self.stats.thresholds.request || sizes.1 > self.stats.thresholds.reply) {
            self.stats.log_large(&self.config, run.now, session.as_caller(), command, args, sizes);
        }
        let cost = if timed {
            let cost = run.watch.read().since(before);
            run.timed += cost;
            run.gives_way = run.timed >= SLOW_BATCH && run.watch.must_give_way();
            let cost =
                cost + self.stats.stalled.saturating_sub(stalled_before) + earlier_cost.unwrap_or_default();
            // The duration of a blocked command or a suspended script is recorded when it ends; that of the
            // commands in a resumed script at once.
            if !blocks && (is_resumed || session.waiting != Some(Waiting::Suspended)) {
                self.stats.record_duration(
                    &self.config,
                    run.now,
                    session.as_caller(),
                    (index, command),
                    args,
                    cost,
                );
            }
            if !in_transaction && !self.stats.stalled.is_zero() {
                // The shell blocks for this time after the batch; advance the clock for the following
                // commands.
                run.now = advance(run.now, std::mem::take(&mut self.stats.stalled));
            }
            cost
        } else {
            run.untimed += 1;
            self.stats.fast_cost
        };
        if blocks {
            // The command is counted when it ends.
            session.commands -= 1;
            self.clients.blocking.add_cost(session.id, if timed { cost } else { Duration::ZERO }, args);
            return;
        }
        self.stats.total_commands += 1;
        let stats = &mut self.stats.commands[index.slot()];
        stats.calls += 1;
        stats.time += cost;
        if !PLAIN && (self.config.cluster_slot_stats_enabled || self.stats.hot_keys.is_some()) {
            let load = SlotLoad { cpu: cost, bytes_in: sizes.0 as u64, bytes_out: sizes.1 as u64 };
            self.count_load(
                run.now,
                session,
                command,
                args,
                load,
                self.log.effects.length().saturating_sub(logged),
            );
        }
    }

    /// Adds the cost of a client's command to its slot and its keys. That of a script includes its commands.
    /// Each replica gets the `logged` bytes.
    #[inline(never)]
    fn count_load(
        &mut self,
        now: Now,
        session: &Session,
        command: &Command,
        args: Args<'_, '_>,
        load: SlotLoad,
        logged: usize,
    ) {
        if session.in_script() || session.is_primary() {
            return;
        }
        let slot = self.cluster.as_ref().and_then(|_| super::common_slot(command, args, None).ok().flatten());
        if let Some((cluster, slot)) =
            self.cluster.as_mut().filter(|_| self.config.cluster_slot_stats_enabled).zip(slot)
        {
            let replicated = (logged * self.repl.replicas.links.attached().count()) as u64;
            cluster.slot_loads.add(slot, SlotLoad { bytes_out: load.bytes_out + replicated, ..load });
        }
        // The commands of a transaction have been counted.
        let Some(hot) = self.stats.hot_keys.as_mut().filter(|_| command.full_name != "exec") else { return };
        if !hot.continues(now.mono, self.host.cpu) {
            return;
        }
        hot.all.add(load);
        let mut keys = Vec::new();
        let is_selected =
            hot.request.slots.as_ref().is_none_or(|slots| slot.is_some_and(|slot| slots.contains(slot)));
        if is_selected {
            hot.selected.add(load);
        }
        if is_selected
            && self.rng.chance(1, hot.request.sample_ratio)
            && crate::keys::visit(command, args, &mut |key| keys.push(args.at(key.index))).is_some()
            && !keys.is_empty()
        {
            hot.add_sample(&keys, load);
        }
    }

    /// Follows a command that may have changed more than data.
    fn after_node_command(&mut self, run: &mut Run<'_>, command: &Command) {
        run.forget_state();
        self.follow_up(run.outs);
        // Acknowledgements are frequent, and report themselves what they have changed.
        if command.flags.has(Flags::ADMIN) && command.name != "replconf" {
            self.repl.mark_dirty();
        }
    }

    /// Changes of consumer groups do not count as changes of their key for `WATCH`, but they do for the reply gate.
    fn note_stream_changes(&mut self, command: &Command, args: Args<'_, '_>) {
        if command.flags.has(Flags::WRITE) && self.tracks_changes() {
            let changes = &mut self.clients.changed_keys;
            // A command whose keys cannot be found has failed.
            let _ = crate::keys::visit(command, args, &mut |key| changes.add(args.at(key.index)));
        }
    }

    /// Runs a command that has passed all checks inside another one.
    pub(crate) fn call_inside(
        &mut self,
        ctx: &mut QueueRun<'_>,
        args: Args<'_, '_>,
        (index, command): (CommandIndex, &'static Command),
    ) {
        if self.clients.expiry_check.is_on() && self.skips_in_void_run(command) {
            return Reply::new(ctx.out, ctx.session.proto).ok();
        }
        let mut run = Run::new(ctx.now, ctx.out, ctx.outs, ctx.watch);
        self.call(&mut run, ctx.session, args, index, command, None, true);
    }
}

fn advance(now: Now, by: Duration) -> Now {
    let micros = i64::try_from(by.as_micros()).unwrap_or(i64::MAX);
    Now { mono: now.mono + by, wall_us: now.wall_us.saturating_add(micros) }
}
