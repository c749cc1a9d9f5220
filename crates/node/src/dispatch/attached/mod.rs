//! Runs the commands of sessions that a proxy has attached (`docs/internals/sessions.md`).
//!
//! `resume` begins and ends attachments, `units` turns their output into frames and records, and `confirmations` frees
//! it. `subscriptions` logs those of sessions, and replays their messages. `shards` has what a cluster adds.

mod confirmations;
mod resume;
mod shards;
mod subscriptions;
mod units;

pub(super) use shards::bounces;

use super::{Prepared, Run};
use crate::clients::attachment::{MAX_KEPT, Repeated, Scope, SessionKey, Stage};
use crate::clients::session::Session;
use crate::command::{Command, Family, Flags};
use crate::node::Node;
use crate::proxied::state;
use tanist_protocol::session::{Confirm, Frame, Inherit, Rejection, parse_confirmation};
use tanist_resp::Args;

impl Node {
    /// Like [`Node::command`], for an attached session. `gap` has the bytes between the previous command and this one.
    #[inline(never)]
    pub(super) fn attached_command(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        (gap, args): (&[u8], Args<'_, '_>),
        prepared: Prepared,
    ) -> bool {
        run.has_checked = true;
        self.collect_relayed(Some(session), run.outs);
        let inherited = session.is_routed().then(|| Inherit::parse(args)).flatten();
        let (args, prepared) =
            inherited.map_or((args, prepared), |(_, inner)| (inner, self.prepare_one(inner)));
        let command = self.resolve(args, prepared.index).ok().map(|(_, command)| command);
        let is_subscribed = session.is_subscribed() || inherited.is_some();
        let Some(attachment) = session.attachment.as_deref_mut() else { return true };
        if let Some(received) = parse_confirmation(gap) {
            attachment.confirm(received);
        }
        if Confirm::parse(args).is_some_and(|own| SessionKey::of(own.token) == attachment.key) {
            attachment.spans_shards = attachment.scope != Scope::Group && Confirm::spans_shards(args);
            return true;
        }
        let (is_restoring, has_messages) = (attachment.stage == Stage::Restoring, attachment.has_unsent());
        let Repeated { count, place, .. } = attachment.repeated;
        if !is_restoring && count > 0 && command.is_some_and(|command| !is_repeatable(command)) {
            self.reject(session, Rejection::UnknownOutcome, run.out);
            return true;
        }
        let awaits_script = self.scripting.is_suspended() && (is_restoring || is_subscribed || has_messages);
        if !is_restoring
            && !awaits_script
            && let Some(command) = command.filter(|it| needs_plain_connection(it))
        {
            if command.full_name == "script|debug" && run.watch.debug_link().is_none() {
                self.reject(session, Rejection::SharedLink, run.out);
                return true;
            }
            self.detach(session, Frame::Detached, run.out);
            // It runs when the frames have left, because a debugger writes to the connection itself.
            run.waits_for_replies = true;
            return false;
        }
        let blocks = !is_restoring && command.is_some_and(|command| command.flags.has(Flags::BLOCKING));
        // PS6: the client must not see a refusal that the next primary would spare it. That one needs its subscriptions, too.
        if awaits_script
            || self.awaits_better_disk(run.now, run.outs)
            || !self.serves_proxies()
            || self.holds_reads()
            || self.is_log_frozen() && command.is_some_and(|command| command.family == Family::Pubsub)
            || command.is_some_and(|command| self.awaits_confirmation(session, command, args, run.out))
            || blocks && self.proxied.arrivals.delays(session.id, place, run.now.mono)
        {
            let ticket = session.ticket.take();
            self.clients.delay(session, ticket);
            return false;
        }
        if !self.scripting.is_suspended() {
            run.watch.note_running(session.client_id);
        }
        if is_restoring {
            return self.restoring_command(run, session, args, prepared);
        }

        session.attachment.iter_mut().for_each(|attachment| attachment.stage = Stage::Running);
        if session.is_routed() && self.skip_until_proceed(run, session, args) {
            return true;
        }
        let (start, inserted) = (run.out.len(), self.clients.shared_replies.inserts.bytes());
        let has_run = self.command(run, session, args, prepared);
        if has_run && session.is_routed() {
            self.end_routed_command(
                session,
                command.map_or(args.at(0), |command| command.full_name.as_bytes()),
            );
        }
        if let Some(request) = inherited.filter(|_| matches!(run.out.get(start), Some(b'*' | b'>'))) {
            let Some(messages) = self.inherit_messages(session, request, (run.now.mono, run.watch)) else {
                run.out.truncate(start);
                self.reject(session, Rejection::LostState, run.out);
                return true;
            };
            run.out.extend(messages);
        }
        let inserts = &mut self.clients.shared_replies.inserts;
        let length = run.out.len() - start + inserts.bytes() - inserted;
        let is_large_read = length as u64 > MAX_KEPT && session.has_only_read();
        let Some(attachment) = session.attachment.as_deref_mut() else { return has_run };
        if !has_run {
            attachment.stage = Stage::Ready;
            return false;
        }
        attachment.note_run();
        if state::is_confidential(command, &run.out[start..]) {
            attachment.conceal();
        }
        if is_large_read {
            inserts.splice(run.out, start, &attachment.pass_over(length));
        } else {
            attachment.push(Frame::Data(&run.out[start..]));
            run.out.truncate(start);
        }
        if let Some((blocked, place)) =
            session.waiting.and_then(|_| self.clients.blocking.command(session.id))
            && let Some(blocked) = blocked.raw()
        {
            attachment.push(Frame::Blocked(blocked));
            attachment.push(Frame::Place(place));
        }
        if self.seal(session) || has_messages {
            self.observe_whole_log();
        }
        self.flush_attached(session, run.out);
        true
    }
}

/// Returns whether a command ends its session: its output is no reply, or it concerns this very node.
fn needs_plain_connection(command: &Command) -> bool {
    match command.full_name {
        "script|debug" | "migrate" => true,
        name => {
            command.flags.has(Flags::ADMIN)
                && matches!(
                    name.split('|').next(),
                    Some(
                        "psync"
                            | "sync"
                            | "replconf"
                            | "monitor"
                            | "replicaof"
                            | "slaveof"
                            | "failover"
                            | "shutdown"
                            | "debug"
                            | "tanist"
                    )
                )
        }
    }
}

/// Returns whether a command without a record may run again. The log does not show what administration has done, and a
/// `SHUTDOWN` would stop one primary after the other.
fn is_repeatable(command: &Command) -> bool {
    match command.full_name {
        "config|get" | "client|list" | "client|no-evict" | "slowlog|get" | "slowlog|len" => true,
        "script|kill" | "function|kill" => false,
        _ => !command.flags.has(Flags::ADMIN) && !needs_plain_connection(command),
    }
}
