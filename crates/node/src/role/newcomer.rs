//! MB10: a node with `quorum-commit auto` that starts without any file, and so may be a member that has lost its disk.
//!
//! It looks like a new server, which must work without a group. If it acknowledged writes at once, clients at its address would
//! lose them when the group takes it back. So its first commands wait until sentinels would have reached it.

use super::NewRole;
use crate::clients::session::SessionId;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{Founding, Newcomer, partner_at};
use std::time::Duration;
use tanist_protocol::MAX_RECONNECT_PAUSE;
use tanist_recovery::start::Patience;
use tanist_recovery::start::standing::has_log_of_group;
use tanist_replication::{LinkId, PsyncRequest};
use tanist_types::{LogPos, Now};

/// Time for which commands for data wait: until a sentinel has connected, and has had a few round trips.
const CONTACT_TIME: Duration = MAX_RECONNECT_PAUSE.saturating_add(Duration::from_millis(250));
/// Further time if sentinels can be on other hosts. If this host was off, TCP repeats their attempt only after a second.
const RETRANSMISSION_TIME: Duration = Duration::from_secs(1);

impl Node {
    /// Begins the wait, at the start of the process.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn await_former_group(&mut self, now: Now) {
        let time = if self.is_protected() { CONTACT_TIME } else { CONTACT_TIME + RETRANSMISSION_TIME };
        // No group reaches a node that has only a Unix socket.
        if let Some(primary) = self.repl.role.primary_mut().filter(|_| self.config.main_port() != 0) {
            primary.newcomer = Newcomer::Waiting(now.mono + time);
        }
    }

    /// Runs the commands that have waited, if no group has appeared in time.
    pub(crate) fn end_due_wait_for_group(&mut self, now: Now, outs: &mut Outputs) {
        if let Some(primary) = self.repl.role.primary_mut()
            && primary.newcomer.deadline().is_some_and(|until| until <= now.mono)
        {
            primary.newcomer = Newcomer::Serving;
            outs.release_paused();
        }
    }

    /// Records that the member on the session `by` takes this node for its primary. Sentinels that know no other node find it so.
    pub(crate) fn note_seeking_member(&mut self, by: SessionId, now: Now, outs: &mut Outputs) {
        let member = self.repl.replicas.links.get(LinkId(by.0)).and_then(partner_at);
        self.repl.copy.founding = Founding::Sought;
        self.yield_to_former_group(by, now, outs);
        if let Some(member) = member.filter(|_| self.repl.is_without_role()) {
            self.repl.election.note_replica(member.address);
        }
    }

    /// Begins to copy the log of the replica on the session `by`, which has refused this empty node, and has no sentinels that
    /// could promote it. Returns whether it does.
    pub(crate) fn copy_back_from_replica(
        &mut self,
        by: SessionId,
        request: PsyncRequest,
        now: Now,
        outs: &mut Outputs,
    ) -> bool {
        let is_new = !self.is_replica() && !has_log_of_group(self.repl.election.standing());
        let is_empty = is_new && self.log.end() == LogPos::ZERO && self.data.total_keys() == 0;
        let link =
            self.repl.replicas.links.get(LinkId(by.0)).filter(|link| link.info.preconditions.is_unwatched);
        let (true, Some(replica), PsyncRequest::From { id, .. }) =
            (is_empty, link.and_then(partner_at), request)
        else {
            return false;
        };
        let text = format!(
            "The replica {} has followed a node at this address, so this node has probably lost its files",
            replica.address
        );
        outs.log(LogLevel::Warning, text);
        self.repl.election.note_replica(replica.address);
        self.repl.election.step_down();
        self.change_role(NewRole::Fenced, Some(by), now, outs);
        self.repl.begin_search(None, Patience::ForReplicas, &self.config, &self.log, now);
        self.repl.adopt_history(id);
        self.search_role(now, outs);
        true
    }

    /// Becomes idle, because the member or the sentinel on the session `by` expects a node of its group at this address.
    pub(crate) fn yield_to_former_group(&mut self, by: SessionId, now: Now, outs: &mut Outputs) {
        let is_newcomer = self.repl.role.primary().is_some_and(|primary| primary.newcomer != Newcomer::No);
        if !is_newcomer || self.log.has_members() || has_log_of_group(self.repl.election.standing()) {
            return;
        }
        outs.log(
            LogLevel::Warning,
            "A group expects one of its nodes at this address, so this node has probably lost its files. It serves no data until \
             the sentinels assign its role",
        );
        self.repl.copy.founding = Founding::Sought;
        self.repl.election.step_down();
        self.change_role(NewRole::Fenced, Some(by), now, outs);
        self.repl.copy.freshness.withhold();
    }
}
