//! Watches the data nodes: sends the periodic requests, handles replies and pushed messages, and updates their state.

mod busy;
mod detector;
mod discovery;
mod foreign;
mod forks;
mod forwarder;
mod heartbeat;
mod identity;
mod moved;
mod partners;
mod patience;
pub(crate) mod places;
mod real_primary;
mod repair;
mod restores;
mod scope;
mod wiped;

pub(crate) use busy::BusyScript;
pub(crate) use detector::{Detector, Evidence};
pub(crate) use foreign::{Foreign, is_left_out, takes_part};
pub(crate) use forwarder::Closures;
pub(crate) use heartbeat::Heartbeat;
pub(crate) use identity::KnownIdentity;
pub(crate) use patience::Patience;
pub(crate) use repair::Placement;
pub(crate) use scope::Scope;

use crate::failover::Detection;
use crate::failover::{Reconf, epoch_of_primary};
use crate::group::{DataNode, Group, NodeInfo, NodeIx, Report, Role};
use crate::links::{Awaiting, LinkRole};
use crate::{Level, Sentinel, Subject, timing};
use places::record_place;
use tanist_protocol::{
    DiskCondition, GroupMatch, HELLO_CHANNEL, NodeRole, NodeStatus, PickPolicy, Request, STATE_CHANNEL,
    StateChange,
};
use tanist_recovery::trust;
use tanist_resp::Value;
use tanist_types::{ConfigEpoch, Epoch, Mono};

impl Sentinel {
    /// Sends `PING` to a node.
    pub(crate) fn ping_node(&mut self, g: &mut Group, ix: NodeIx) {
        let now = self.now.mono;
        let ping = g.settings.command("PING");
        let every = self.ping_every(g, Some(ix));
        if let Some(n) = g.nodes.get_mut(&ix)
            && self.send(&mut n.cmd, &[ping], Awaiting::Ping)
        {
            n.detector.pinged(now, every);
        }
    }

    /// Sends `INFO` to a node.
    pub(crate) fn ask_info(&mut self, g: &mut Group, ix: NodeIx) {
        let now = self.now.mono;
        let info = g.settings.command("INFO");
        if let Some(n) = g.nodes.get_mut(&ix)
            && !n.cmd.awaits(Awaiting::Info)
            && self.send(&mut n.cmd, &[info], Awaiting::Info)
        {
            n.poll.asked = now;
            n.poll.is_due = false;
        }
    }

    /// Returns when the next `INFO` to a node is due.
    pub(crate) fn info_due(&self, g: &Group, n: &DataNode) -> Mono {
        if n.poll.is_due {
            return Mono::ZERO;
        }
        let every = match g.reconf(n.ix) {
            Reconf::Sent(_) | Reconf::InProgress => timing::INFO_REPOINT,
            _ if self.is_misplaced(g, n) || n.is_idle() => timing::INFO_MISPLACED,
            _ if g.is_busy() => timing::INFO_BUSY.min(self.timing.info_period),
            _ => self.timing.info_period,
        };
        self.next_turn(n.poll.asked, every)
    }

    /// Sends `TANIST STATUS` to a Tanist node.
    pub(crate) fn ask_status(&mut self, g: &mut Group, ix: NodeIx) {
        let now = self.now.mono;
        if let Some(n) = g.nodes.get_mut(&ix)
            && !n.cmd.awaits(Awaiting::Status)
            && self.request(&mut n.cmd, &Request::Status, Awaiting::Status)
        {
            (n.status_asked, n.has_new_key) = (now, false);
        }
    }

    /// Returns when the next status request to a Tanist node is due.
    pub(crate) fn status_due(&self, g: &Group, n: &DataNode) -> Mono {
        let every = if g.is_busy() { timing::INFO_BUSY } else { self.timing.info_period };
        if n.has_new_key { n.status_asked } else { self.next_turn(n.status_asked, every) }
    }

    /// Handles a reply of a node.
    pub(crate) fn node_replied(&mut self, g: &mut Group, ix: NodeIx, what: Awaiting, value: &Value) {
        g.nodes.entry(ix).and_modify(|n| n.closures = Closures::None);
        match what {
            Awaiting::Ignored
            | Awaiting::Login
            | Awaiting::Published
            | Awaiting::IsDown
            | Awaiting::Id
            | Awaiting::Replicas
            | Awaiting::Addresses
            | Awaiting::Probe
            | Awaiting::Dismiss
            | Awaiting::Notice
            | Awaiting::MayVote => {}
            Awaiting::Auth => self.refused_by(g, LinkRole::Command(ix), value),
            Awaiting::Heartbeat => self.heartbeat_answered(g, ix, value),
            Awaiting::Ping => self.pong(g, ix, value),
            Awaiting::Info => self.info_arrived(g, ix, value),
            Awaiting::Status => self.status_arrived(g, ix, value),
            Awaiting::Fence(epoch) => self.fence_answered(g, ix, epoch, value),
            Awaiting::Witness(id) => self.witness_called(g, ix, id, value),
            Awaiting::Prepare(epoch) => self.prepare_answered(g, ix, epoch, value),
            Awaiting::Promote(epoch) => self.promote_answered(g, ix, epoch, value),
            Awaiting::ClassicPromote(epoch) => self.classic_promote_answered(g, ix, epoch, value),
            Awaiting::MayDemote(epoch) => self.probe_answered(g, epoch, value),
            Awaiting::Pause(epoch) => self.pause_answered(g, ix, epoch, value),
            Awaiting::Follow => self.follow_answered(g, ix, value),
            Awaiting::ScriptKill => self.script_kill_answered(g, ix, value),
        }
    }

    fn pong(&mut self, g: &mut Group, ix: NodeIx, value: &Value) {
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        n.detector.answered(self.now.mono, is_sign_of_life(value));
        n.script.answered(value);
        if value.as_str() == Some("PONG") {
            n.detector.set_loading_until(None);
        }
        self.check_access(g, LinkRole::Command(ix), value);
        self.update_node_state(g, ix);
        self.kill_busy_script(g, ix);
        if ix == g.primary {
            self.remind_of_witness(g);
            self.report_to_primary(g);
        }
    }

    /// Handles a refused connection to a port that has worked, or what a forwarder makes of that: the process is gone.
    pub(crate) fn refused(&mut self, g: &mut Group, ix: NodeIx) {
        if !g.settings.fast_crash {
            return;
        }
        if let Some(n) = g.nodes.get_mut(&ix) {
            n.detector.set_evidence(Some(Evidence::Refused));
        }
        self.update_node_state(g, ix);
    }

    /// Updates whether a node is subjectively down, and with it the state of the group.
    pub(crate) fn update_node_state(&mut self, g: &mut Group, ix: NodeIx) {
        let now = self.now.mono;
        let down_after = g.settings.down_after;
        let is_primary = ix == g.primary;
        let replica_timeout = down_after + self.timing.info_period * 2;
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        let replica = is_primary
            && n.info.role == Some(Role::Replica)
            && now.since(n.placement.role_since) > replica_timeout;
        let deposed = replica && !self.has_other_primary(g);
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        let down =
            deposed || n.foreign.is_some() || n.heartbeat.is_silent() || n.detector.is_down(now, down_after);
        if is_primary && down && !n.detector.down() && self.find_successor(g) {
            return;
        }
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        if n.detector.set_down(down, now) {
            if is_primary {
                g.outage.detection = down.then(|| Detection::of(n, deposed, now));
            }
            let name = if down { "+sdown" } else { "-sdown" };
            self.event(g, Level::Warning, name, Subject::Node(ix), "");
            if down {
                self.kill_busy_script(g, ix);
                self.failover_node_down(g, ix);
            }
            if is_primary && down {
                let nodes: Vec<NodeIx> = g.nodes.keys().copied().collect();
                nodes.into_iter().for_each(|ix| self.discover_members(g, ix));
                self.check_majority(g);
                self.drop_earlier_reports(g);
                self.ask_peers(g);
            } else if !down {
                self.reset_backoff(g);
            }
        }
        if is_primary {
            self.update_odown(g);
        }
    }

    fn info_arrived(&mut self, g: &mut Group, ix: NodeIx, value: &Value) {
        let Some(text) = value.as_str() else { return };
        let now = self.now.mono;
        let info = NodeInfo::parse(text);
        let (is_primary, group_match) = (ix == g.primary, self.group_match_by_info(g, &info));
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        n.poll.text = text.to_owned();
        n.poll.answered = Some(now);
        if group_match == GroupMatch::Foreign {
            return self.leave_alone(g, ix, info);
        }
        let was_foreign = n.foreign.take().is_some();
        let before = std::mem::replace(&mut n.info, info);
        let configured = if is_primary { Role::Primary } else { Role::Replica };
        let (old_role, new_role) = (before.role.unwrap_or(configured), n.info.role.unwrap_or(configured));
        let rebooted = matches!((n.run_id, n.info.run_id), (Some(old), Some(new)) if old != new);
        if n.info.run_id.is_some() && n.info.run_id != n.run_id {
            n.run_id = n.info.run_id;
            n.run_since = now;
        }
        if n.info.link_up {
            n.linked_run = n.run_id;
        }
        self.locate_reported(g, ix);
        if !self.merge_duplicates(g, ix) {
            return;
        }
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        if old_role != new_role {
            n.placement.role_changed(now, new_role == Role::Primary && !rebooted && !n.detector.down());
        }
        let moved = match (&before.primary, &n.info.primary) {
            (Some(a), Some(b)) => !a.same(b),
            (None, None) => false,
            _ => true,
        };
        if moved {
            n.placement.changed_at = now;
        }
        let tanist = n.is_tanist();
        let wants_push = tanist && !std::mem::replace(&mut n.sub.has_state, tanist);
        // The last status may be older than the failure, if it was on its way when that was published.
        let may_refuse_writes = tanist && is_primary && n.info.disk != DiskCondition::Working;
        if wants_push {
            self.subscribe_node(g, ix, STATE_CHANNEL);
        }
        if wants_push || was_foreign && tanist || may_refuse_writes && !g.has_unfit_disk() {
            self.ask_status(g, ix);
        }
        if let Some(n) = g.nodes.get_mut(&ix).filter(|n| n.is_gone()) {
            n.detector.set_evidence(None);
        }
        if rebooted {
            self.event(g, Level::Notice, "+reboot", Subject::Node(ix), "");
            self.reboot_noticed(g, ix);
        }
        if old_role != new_role {
            let name = if new_role == configured { "+role-change" } else { "-role-change" };
            let more = format!("new reported role is {}", new_role.word());
            self.event(g, Level::Verbose, name, Subject::Node(ix), &more);
        }
        if new_role == Role::Primary && is_primary && group_match != GroupMatch::Unbound {
            self.record_log(g);
            self.discover_replicas(g);
        }
        self.discover_left_replicas(g, ix);
        self.record_outside_log(g, ix);
        self.review_scope(g, ix);
        self.discover_members(g, ix);
        record_place(g, ix);
        self.review_identity(g);
        self.check_idle_primary(g, ix);
        self.update_node_state(g, ix);
        self.judge_closures(g);
        self.check_returned_primary(g);
        self.failover_observed(g, ix);
        self.find_primary(g);
        if g.nodes.get(&ix).is_some_and(|n| !n.info.link_up && n.follows(g.primary())) {
            self.locate_primary_for(g, ix);
        }
        self.release_moved_replica(g, ix);
        self.exchange_removals(g, ix);
        self.maintain(g, ix);
    }

    /// Handles a restart. The data in the primary's memory is lost, so a replica should replace it.
    fn reboot_noticed(&mut self, g: &mut Group, ix: NodeIx) {
        let until = self.now.mono + timing::RESTART_EVIDENCE_TTL;
        let has_replicas = g.replicas().any(DataNode::is_reachable);
        if let Some(n) = g.nodes.get_mut(&ix) {
            n.report = None;
        }
        let reboot_timeout = g.settings.reboot_down_after;
        if ix == g.primary && !reboot_timeout.is_zero() {
            let until = self.now.mono + reboot_timeout;
            g.primary_mut().detector.set_loading_until(Some(until));
        }
        if ix == g.primary && has_replicas && g.settings.fast_crash {
            g.primary_mut().detector.set_evidence(Some(Evidence::Rebooted { until }));
        }
        if g.nodes.get(&ix).is_some_and(DataNode::is_tanist) {
            self.ask_status(g, ix);
        }
    }

    /// Marks an idle Tanist primary as down: it never becomes primary again by itself.
    fn check_idle_primary(&mut self, g: &mut Group, ix: NodeIx) {
        if ix != g.primary {
            return;
        }
        // During a failover, ours or that of the sentinel that has our vote, the old primary is expected to
        // be idle.
        let now = self.now.mono;
        let was_idle = g.outage.idle_since.is_some();
        g.outage.idle_since = if g.primary().is_idle() { g.outage.idle_since.or(Some(now)) } else { None };
        // A switchover may wait for disks between the vote and the idle state.
        let by_peer = g.outage.idle_since.is_some_and(|at| now.since(at) < timing::PEER_LEADER_GRACE)
            && g.ballot.was_asked(now, timing::PREPARED_TIMEOUT);
        let expected = g.failover.is_some() || self.is_failed_over_elsewhere(g) || by_peer;
        let n = g.primary_mut();
        let is_primary = n.info.role == Some(Role::Primary);
        match (n.is_idle(), n.detector.evidence()) {
            (true, _) if expected => {}
            (true, _) => n.detector.set_evidence(Some(Evidence::Idle)),
            // If it follows another node now, we have not received the hello of that switch yet.
            (false, Some(Evidence::Idle)) if is_primary => n.detector.set_evidence(None),
            // It has got its role back, so its replicas were asked.
            (false, Some(Evidence::Rebooted { .. })) if is_primary && was_idle => {
                n.detector.set_evidence(None)
            }
            _ => {}
        }
    }

    fn status_arrived(&mut self, g: &mut Group, ix: NodeIx, value: &Value) {
        let at = self.now.mono;
        let Some(status) = self.read_status(g, ix, value) else { return };
        self.identity_reported(g, ix, &status);
        self.discover_former_replicas(g, ix, &status);
        self.store_removal_key(g, ix, &status);
        g.note_members_of_cache(ix, &status);
        let role = status.role;
        let majority = self.picks_by_majority(g) || status.quorum_commit;
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        let votes_now = status.voting && n.report.as_ref().is_some_and(|r| !r.status.voting);
        let stale_info = n.run_id.is_some_and(|r| r != status.run_id)
            || n.info.tanist_role.is_some_and(|other| other != role);
        if status.majority != majority {
            let policy = if majority { PickPolicy::Majority } else { PickPolicy::BestEffort };
            self.request(&mut n.cmd, &Request::Policy(g.name.clone(), policy), Awaiting::Ignored);
        }
        let was_elected = role == NodeRole::Primary && status.ex_primary > Some(Epoch::ZERO);
        if was_elected && matches!(n.detector.evidence(), Some(Evidence::Rebooted { .. })) {
            // A leader has chosen it again since its restart.
            n.detector.set_evidence(None);
        }
        n.report = Some(Report { status, at });
        g.update_quorum_commit(at);
        if stale_info {
            self.ask_info(g, ix);
        }
        if votes_now {
            self.reset_backoff(g);
        }
        self.follow_listener(g, ix);
        if !self.merge_duplicates(g, ix) {
            return;
        }
        record_place(g, ix);
        self.check_replaced_primary(g);
        self.check_forks(g, ix);
        self.await_absent_nodes(g, ix);
        self.stop_wiped_primary(g, ix);
        if role == NodeRole::Primary {
            self.report_as_witness(g, ix, false);
        }
        self.judge_silence(g);
        if ix == g.primary {
            self.adopt_epoch_of_primary(g);
            self.note_disk_of_primary(g);
            self.note_handover_request(g);
        }
        self.failover_observed(g, ix);
        self.find_primary(g);
        self.exchange_removals(g, ix);
        self.maintain(g, ix);
    }

    /// Adopts the primary's epoch if it is later than our configuration's: another sentinel or an operator
    /// has promoted the same node again. Otherwise a switch of an epoch in between would be accepted.
    fn adopt_epoch_of_primary(&mut self, g: &mut Group) {
        let epoch = epoch_of_primary(g);
        let known = Epoch(g.config_epoch.0);
        // The epoch of a node with another id, or of an expired restore, would outrank the elections of the other sentinels.
        let is_outside = |s: &NodeStatus| {
            trust::has_expired_restore(s) || self.group_match(g, s.identity, 0) == GroupMatch::Unbound
        };
        if g.primary().status_of_run().is_some_and(is_outside) {
            return;
        }
        if g.failover.is_some() || epoch <= known || !known.may_jump_to(epoch) {
            return;
        }
        g.config_epoch = ConfigEpoch(epoch.0);
        self.disk.mark_switch(g);
        if epoch > self.epoch {
            self.enter_epoch(g, epoch);
        }
        g.hello_at = self.now.mono;
    }

    /// Handles a message on a node's channel connection.
    pub(crate) fn channel_message(&mut self, g: &mut Group, ix: NodeIx, value: &Value) {
        let now = self.now.mono;
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        n.sub.last_message = now;
        if value.as_error().is_some() {
            return self.refused_by(g, LinkRole::Command(ix), value);
        }
        let Some([kind, channel, payload]) = value.as_items() else { return };
        // Pushes begin now: request what has changed since the last reply.
        if kind.as_str() == Some("subscribe") && channel.as_str() == Some(STATE_CHANNEL) {
            return self.request_status(g, ix);
        }
        if kind.as_str() != Some("message") {
            return;
        }
        let Some(payload) = payload.as_bytes() else { return };
        match channel.as_str() {
            Some(HELLO_CHANNEL) if n.carries_hellos(g.identity) => {
                n.sub.last_hello = now;
                self.hello_payload_received(g, payload);
            }
            Some(HELLO_CHANNEL) => g.note_hello_on_foreign_node(ix, payload),
            Some(STATE_CHANNEL) => {
                if let Some(change) = StateChange::of_push(payload) {
                    self.state_pushed(g, ix, change);
                }
            }
            _ => {}
        }
    }

    fn state_pushed(&mut self, g: &mut Group, ix: NodeIx, change: StateChange) {
        if change == StateChange::Witness {
            self.report_as_witness(g, ix, true);
        } else if change == StateChange::Users {
            g.nodes.entry(ix).and_modify(|n| n.has_new_key = true);
        }
        self.request_status(g, ix);
        if change == StateChange::CaughtUp {
            self.caught_up(g, ix);
        }
    }

    /// Requests the status and `INFO` after a change. An `INFO` already requested may be older than the
    /// change, so another one follows.
    fn request_status(&mut self, g: &mut Group, ix: NodeIx) {
        self.ask_status(g, ix);
        if let Some(n) = g.nodes.get_mut(&ix) {
            n.poll.is_due = true;
        }
        self.ask_info(g, ix);
    }
}

/// Returns whether a reply to `PING` shows a working instance: also one that is loading, or a replica without
/// its primary.
pub(crate) fn is_sign_of_life(value: &Value) -> bool {
    match value {
        Value::Error(e) => e.starts_with(b"LOADING") || e.starts_with(b"MASTERDOWN"),
        other => other.as_str() == Some("PONG"),
    }
}
