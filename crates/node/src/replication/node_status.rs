//! The state of this node in its group: for `TANIST STATUS`, and for programs that embed the node and inspect it after
//! each step.

use super::Repl;
use super::search::Search;
use crate::commit::Commit;
use crate::log::Log;
use tanist_config::ServerConfig;
use tanist_protocol::{Identity, LinkState, NodeRole, Readiness, Standing, SyncRefusal};
use tanist_replication::{Address, Lineage, LogEnd, Members, Promise, Role};
use tanist_types::{Epoch, LogPos, Mono, NodeId, ReplId, RunId};

/// State of a node in its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NodeStatus<'a> {
    /// Its run.
    pub run: RunId,
    /// Its role.
    pub role: NodeRole,
    /// The current promise.
    pub promised: Promise,
    /// The highest epoch in which it followed a stream or was the primary.
    pub accepted: Epoch,
    /// The end of its log, with the epoch of its last entry.
    pub log_end: LogEnd,
    /// Whether its log may be counted in an election.
    pub voting: bool,
    /// The replication id of its last entry.
    pub history: ReplId,
    /// The link to its primary.
    pub link: LinkState,
    /// The primary that it follows.
    pub primary: Option<&'a Address>,
    /// The epoch in which it is the primary, or was until it was fenced, without interruption.
    pub ex_primary: Option<Epoch>,
    /// Number of members at the end of its log that count for quorum commit; 0 without it.
    pub members: usize,
    /// Whether it is one of them.
    pub is_member: bool,
    /// How its data relates to that of its group.
    pub standing: Standing,
    /// The group and the generation of its data.
    pub identity: Option<&'a Identity>,
    /// Why it refuses the node at the address of its primary.
    pub sync_refusal: Option<SyncRefusal>,
    /// Whether it still loads its files. It serves no client then, and its role is not final.
    pub is_starting: bool,
    /// Whether the last write of its state file has failed.
    pub is_unsaved: bool,
    /// Whether its state file lacks a change.
    pub is_state_pending: bool,
}

/// A node's part in quorum commit.
#[derive(Clone, Copy, Debug)]
pub struct QuorumStatus<'a> {
    /// Its id.
    pub node: NodeId,
    /// The replication ids and members of its log.
    pub lineage: &'a Lineage,
    /// The end of its log.
    pub end: LogPos,
    /// The end of the log that counts for a majority, if only synced entries do.
    pub counted: Option<LogPos>,
    /// The end of the committed log, if it is the primary.
    pub committed: Option<LogPos>,
    /// When the leases end with which it replies to reads as the primary.
    pub leased_until: Mono,
    /// When the leases end that it has granted.
    pub granted_until: Mono,
}

impl Repl {
    /// Returns the current state.
    pub(crate) fn status<'a>(&'a self, log: &Log) -> NodeStatus<'a> {
        let (durable, log_end) = (self.election.durable(), log.end_with_epoch());
        let differs_from_members = self.must_replace_data(log) && self.needs_confirmation(log);
        NodeStatus {
            run: self.election.run(),
            role: self.reported_role(),
            promised: durable.vote.promised,
            accepted: durable.vote.accepted,
            log_end,
            voting: self.election.voting(log_end)
                && !self.is_standby()
                && !self.awaits_group(log)
                && !self.copy.stalls.has_partial_entry()
                && !differs_from_members,
            history: log.lineage.current().id,
            link: self.link_status(),
            primary: self.role.upstream().map(|up| &up.address),
            ex_primary: self.election.ex_primary(),
            members: log.members().map_or(0, |members| members.nodes().len()),
            is_member: log.members().is_some_and(|members| members.contains(durable.node)),
            standing: self.standing(),
            identity: durable.log.identity.as_ref(),
            sync_refusal: self.sync_refusal(),
            is_starting: log.is_starting,
            is_unsaved: self.disk.state_error.is_some(),
            is_state_pending: self.state_is_pending(),
        }
    }

    pub(crate) fn quorum_status<'a>(&self, log: &'a Log, commit: &Commit) -> QuorumStatus<'a> {
        QuorumStatus {
            node: self.election.durable().node,
            lineage: &log.lineage,
            end: log.end(),
            counted: self.counted_on_disk(log),
            committed: (self.commits_by_quorum(log) && !log.is_starting)
                .then(|| self.copies(log).committed()),
            leased_until: commit.leases.granted.valid_until(),
            granted_until: self.election.granted_until(),
        }
    }

    /// Returns the reply to `TANIST STATUS`.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn status_reply(
        &self,
        log: &Log,
        commit: &Commit,
        config: &ServerConfig,
        now: Mono,
    ) -> tanist_protocol::NodeStatus {
        let s = self.status(log);
        let log_end = s.log_end;
        let durable = self.election.durable();
        // After a fence its search has no timeout, and the leader knows its replicas.
        let lacks_data = self.copy.erased.is_some()
            || self.election.may_resume() && self.role.search().is_some_and(Search::may_lack_data);
        let lacks_list = !log.has_members() && self.expects_members(log) || self.is_sought(log);
        tanist_protocol::NodeStatus {
            node_id: durable.node,
            run_id: s.run,
            boot: durable.process.boot,
            group: durable.group.clone().unwrap_or_default(),
            role: s.role,
            promised: s.promised,
            accepted: s.accepted,
            log_end,
            floor: durable.vote.floor.map(|floor| floor.0),
            voting: s.voting,
            ex_primary: s.ex_primary,
            history: Some(s.history),
            earlier: (log.lineage.segments().windows(2))
                .filter(|pair| pair[0].epoch == log.lineage.current().epoch || s.accepted == Epoch::ZERO)
                .map(|pair| (pair[0].id, pair[1].start))
                .collect(),
            link: s.link,
            primary: s.primary.cloned(),
            heard: self
                .role
                .upstream()
                .filter(|up| up.link.is_streaming())
                .map(|up| now.since(up.link.last_seen())),
            priority: self.priority(config),
            majority: durable.vote.majority,
            members: log.members().map(|members| members.nodes().iter().map(|m| m.id).collect()),
            witnesses: log.members().map_or_else(Vec::new, |members| members.witnesses().to_vec()),
            dropped: log.members().and_then(Members::dropped),
            seeks_witnesses: self.seeks_witnesses(log, commit),
            quorum_commit: self.expects_members(log),
            auto: self.auto_members(log),
            successor: self.ordered_handover().and_then(|order| order.target),
            is_isolated: self.is_isolated(log, commit),
            processes: durable.contacts.roster.0.iter().map(|known| known.process).collect(),
            requests_handover: self.requests_handover(log),
            accepts_passive: self.role.primary().is_some_and(|primary| primary.handover.accepts_passive()),
            sync_refusal: s.sync_refusal,
            identity: durable.log.identity,
            former_replicas: durable
                .contacts
                .peers
                .present_replicas()
                .filter(|_| self.is_resuming() || lacks_list)
                .cloned()
                .collect(),
            partners: self.reported_partners(log),
            is_volatile: !config.has_persistence(),

            disk: self.disk.condition(),
            is_misconf: self.disk.writes.are_refused(),
            slow_disks: commit.in_sync.slow_disks.clone(),
            removals: self.election.removals(),
            removal_key: None,
            moved: None,
            standing: s.standing,
            readiness: Readiness::new(s.is_starting || self.loads_received_file(), lacks_data),
        }
    }

    /// The priority as sent to sentinels. Those of Redis know no votes, but do not promote a node with priority 0.
    pub(super) fn priority(&self, config: &ServerConfig) -> u32 {
        let is_leaving = self.departure.is_some() && self.is_replica();
        if self.copy.stalls.has_partial_entry() || self.is_standby() || is_leaving {
            0
        } else {
            config.replica_priority
        }
    }

    /// The priority in `INFO`, by which a node is chosen beside Redis or Valkey. It is 0 while the node has dropped its data,
    /// or has refused the snapshot of its primary. Outdated files do not count, because they may be the only copy.
    pub(super) fn priority_in_info(&self, config: &ServerConfig) -> u32 {
        let lacks_data = self.copy.erased.is_some()
            || self.role.upstream().is_some_and(|up| up.retry.has_refused_snapshot());
        if lacks_data { 0 } else { self.priority(config) }
    }

    /// The role as sent to sentinels.
    pub(super) fn reported_role(&self) -> NodeRole {
        match self.election.role() {
            Role::Primary(_) => NodeRole::Primary,
            Role::Idle => NodeRole::Idle,
            Role::Replica if self.last_primary.is_forgotten() => NodeRole::Idle,
            Role::Replica if self.role.upstream().is_some_and(|up| up.link.is_syncing()) => NodeRole::Loading,
            Role::Replica => NodeRole::Replica,
        }
    }

    /// State of the link to the primary as sent to sentinels.
    pub(super) fn link_status(&self) -> LinkState {
        match self.role.upstream() {
            None => LinkState::None,
            Some(up) if up.link.is_streaming() => LinkState::Up,
            Some(_) => LinkState::Down,
        }
    }
}
