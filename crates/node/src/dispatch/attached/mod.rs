//! Runs the commands of sessions that a proxy has attached (`docs/internals/sessions.md`).
//!
//! `resume` begins and ends attachments, and `units` turns their output into frames and records.

mod resume;
mod units;

use super::{Prepared, Run};
use crate::clients::attachment::Stage;
use crate::clients::session::Session;
use crate::command::{Command, Flags};
use crate::node::Node;
use tanist_protocol::session::{Frame, Rejection, parse_confirmation};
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
        self.collect_relayed(Some(session), run.outs);
        let command = self.resolve(args, prepared.index).ok().map(|(_, command)| command);
        let is_subscribed = session.is_subscribed();
        let Some(attachment) = session.attachment.as_deref_mut() else { return true };
        parse_confirmation(gap).into_iter().for_each(|received| attachment.confirm(received));
        let (is_restoring, has_messages) = (attachment.stage == Stage::Restoring, attachment.has_unsent());
        if !is_restoring && attachment.repeated > 0 && command.is_some_and(|command| !is_repeatable(command))
        {
            self.reject(session, Rejection::UnknownOutcome, run.out);
            return true;
        }
        let awaits_script = self.scripting.is_suspended() && (is_restoring || is_subscribed || has_messages);
        if !is_restoring && !awaits_script && command.is_some_and(needs_plain_connection) {
            self.detach(session, Frame::Detached, run.out);
            return self.command(run, session, args, prepared);
        }
        // PS6: the client must not see a refusal that the next primary would spare it.
        if awaits_script
            || self.awaits_better_disk(run.now, run.outs)
            || !self.serves_proxies()
            || self.holds_reads()
        {
            let ticket = session.ticket.take();
            self.clients.delay(session, ticket);
            return false;
        }
        if is_restoring {
            return self.restoring_command(run, session, args, prepared);
        }

        attachment.stage = Stage::Running;
        let start = run.out.len();
        let has_run = self.command(run, session, args, prepared);
        let Some(attachment) = session.attachment.as_deref_mut() else { return has_run };
        if !has_run {
            attachment.stage = Stage::Ready;
            return false;
        }
        (attachment.repeated, attachment.blocked) =
            (attachment.repeated.saturating_sub(1), Default::default());
        attachment.push(Frame::Data(&run.out[start..]));
        run.out.truncate(start);
        if let Some(blocked) = session.waiting.and_then(|_| self.clients.blocking.command(session.id)?.raw())
        {
            attachment.push(Frame::Blocked(blocked));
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
