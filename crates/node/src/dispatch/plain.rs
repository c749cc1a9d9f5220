//! Most commands need few of the checks and none of the observers that a command can have.
//!
//! Whether the session and the node have any of these is found out once for a run of commands on data, which cannot change that.
//! Each such command then takes the same path as all others, but in a copy that is compiled without those parts.

use super::checks::Conditions;
use super::{CallTraits, Prepared, Run};
use crate::clients::session::{ReplyMode, Session, SessionKind};
use crate::command::Flags;
use crate::context::Handler;
use crate::node::Node;
use tanist_resp::Args;

impl Node {
    /// Runs a command if it is plain. Returns `false` if it has not run, and needs all checks.
    #[inline(always)]
    pub(super) fn run_plain(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        args: Args<'_, '_>,
        prepared: Prepared,
    ) -> bool {
        let Some((index, command)) = prepared.index.and_then(|index| Some((index, self.table.plain(index)?)))
        else {
            return false;
        };
        let Some(handler @ Handler::Data(_)) = self.handlers[index.slot()] else { return false };
        let is_plain = match run.is_plain {
            Some(known) => known,
            None => self.check_plain(run, session),
        };
        debug_assert!(!is_plain || run.conditions == Some(self.conditions()) && self.is_unobserved(session));
        if !is_plain
            || !command.accepts(args.len())
            || self.cluster.is_some()
                && self.misrouting(session, (index, command), args, prepared.hash).is_some()
            || self.config.maxmemory > 0
                && command.flags.has(Flags::DENYOOM)
                && run.ctx(self, session, command).lacks_memory()
        {
            return false;
        }
        (session.ticket, session.last_command) = (None, Some(command));
        if run.conditions == Some(Conditions::Quorum) {
            self.observe(session, command, CallTraits::of(command), args);
        }
        self.call_with::<true>(run, session, args, (index, command, handler), prepared.hash, false);
        if command.flags.has(Flags::WRITE) || !self.log.effects.is_empty() {
            self.log_effects(session, command);
        }
        true
    }

    #[inline]
    fn check_plain(&mut self, run: &mut Run<'_>, session: &Session) -> bool {
        let needs_no_checks = match run.conditions.get_or_insert_with(|| self.conditions()) {
            Conditions::None => true,
            Conditions::Quorum => self.commit.quorum.is_reached(),
            Conditions::Any => false,
        };
        *run.is_plain.insert(needs_no_checks && self.is_unobserved(session))
    }

    /// Whether nothing restricts, queues or watches the commands of a session.
    #[inline]
    fn is_unobserved(&self, session: &Session) -> bool {
        session.unrestricted
            && session.kind == SessionKind::Normal
            && session.multi.is_none()
            && session.tracking.is_none()
            && session.reply_mode == ReplyMode::On
            && !session.is_subscribed()
            && self.clients.monitors.is_empty()
            && !self.config.cluster_slot_stats_enabled
            && self.stats.hot_keys.is_none()
    }
}
