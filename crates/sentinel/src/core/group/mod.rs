//! One monitored group: its data nodes, the other sentinels that monitor it, and the state of elections and
//! failovers.
//!
//! Being the primary is a property of the group (`primary`), not of a node: a switch changes one field, and
//! the links, detectors and reports of all nodes stay valid.

mod identity;
mod info;
mod shared;

pub(crate) use identity::Alias;
pub(crate) use info::{NodeInfo, Role};

use crate::core::conf::GroupSettings;
use crate::core::failover::{DiskFailure, Failover, Repoint};
use crate::core::links::{Addr, Link};
use crate::core::monitor::{Detector, Evidence};
use crate::core::{PersistId, timing};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_metrics::Failovers;
use tanist_protocol::{NodeRole, NodeStatus, PickPolicy, Vote};
use tanist_types::{ConfigEpoch, Mono, NodeId, RunId};

/// Id of a group, in order of creation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct GroupId(pub(crate) u32);

/// Id of a data node within its group, in order of discovery.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct NodeIx(pub(crate) u32);

/// Id of another sentinel within a group, in order of discovery.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct PeerIx(pub(crate) u32);

/// Progress of a replica that is being moved to a new primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reconf {
    /// It is not being moved.
    None,
    /// The command was sent at this time.
    Sent(Mono),
    /// It reports the new primary, but its link is not up yet.
    InProgress,
    /// Its link is up.
    Done,
}

/// The last `TANIST STATUS` of a Tanist node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Report {
    pub(crate) status: NodeStatus,
    pub(crate) at: Mono,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct DataNode {
    pub(crate) ix: NodeIx,
    pub(crate) addr: Addr,
    /// Other addresses of this node.
    pub(crate) aliases: Vec<Alias>,
    pub(crate) run_id: Option<RunId>,
    /// When this run id was first received.
    pub(crate) run_since: Mono,
    /// The last run that was seen in the right role: as the primary, or following it.
    pub(crate) confirmed_run: Option<RunId>,
    /// The last Tanist node that was seen here in the right role.
    pub(crate) confirmed_node: Option<NodeId>,
    /// When it was last logged as a node of another group.
    pub(crate) foreign_logged: Option<Mono>,
    /// Connection for commands.
    pub(crate) cmd: Link,
    /// Connection for the channels of hello messages and of state changes.
    pub(crate) sub: Link,
    /// When the last message arrived on `sub`.
    pub(crate) sub_last_message: Mono,
    pub(crate) detector: Detector,
    pub(crate) info: NodeInfo,
    pub(crate) info_text: String,
    /// When the last `INFO` arrived.
    pub(crate) info_at: Option<Mono>,
    pub(crate) info_asked: Mono,
    /// Whether `INFO` is due now, regardless of its period.
    pub(crate) info_requested: bool,
    pub(crate) role_since: Mono,
    /// When its role or its primary last changed.
    pub(crate) changed_at: Mono,
    /// Whether it became primary while it was up, so that another sentinel or an operator promoted it.
    pub(crate) promoted_while_up: bool,
    /// Whether `sub` is subscribed to the channel of state changes, which only Tanist nodes have.
    pub(crate) state_subscribed: bool,
    pub(crate) report: Option<Report>,
    pub(crate) status_asked: Mono,
    /// Since when it has promised a later epoch than its primary's.
    pub(crate) stranded_since: Option<Mono>,
    pub(crate) reconf: Reconf,
    /// When it was last reconfigured by a repair.
    pub(crate) fixed_at: Option<Mono>,
    /// Whether its last reply to `PING` was `BUSY`.
    pub(crate) answers_busy: bool,
    /// Set if `SCRIPT KILL` was sent in this outage; a failover waits until then for its effect.
    pub(crate) script_kill: Option<Mono>,
    /// Whether it has been logged that it rejects our commands.
    pub(crate) refusal_logged: bool,
}

impl DataNode {
    /// Creates a node that has not been reached yet.
    pub(crate) fn new(ix: NodeIx, addr: Addr, now: Mono) -> DataNode {
        DataNode {
            ix,
            addr,
            aliases: Vec::new(),
            run_id: None,
            run_since: now,
            confirmed_run: None,
            confirmed_node: None,
            foreign_logged: None,
            cmd: Link::new(now),
            sub: Link::new(now),
            sub_last_message: now,
            detector: Detector::new(now),
            info: NodeInfo { priority: 100, announced: true, link_down_secs: -1, ..NodeInfo::default() },
            info_text: String::new(),
            info_at: None,
            info_asked: now,
            info_requested: true,
            role_since: now,
            changed_at: now,
            promoted_while_up: false,
            state_subscribed: false,
            report: None,
            status_asked: now,
            stranded_since: None,
            reconf: Reconf::None,
            fixed_at: None,
            answers_busy: false,
            script_kill: None,
            refusal_logged: false,
        }
    }

    /// Returns the last status of its current run.
    pub(crate) fn status_of_run(&self) -> Option<&NodeStatus> {
        let status = self.report.as_ref().map(|r| &r.status);
        status.filter(|status| Some(status.run_id) == self.run_id)
    }

    /// Returns whether it is a Tanist node.
    pub(crate) fn is_tanist(&self) -> bool {
        self.info.tanist_version.is_some()
    }

    /// Returns whether it is known to be a Redis or Valkey node.
    pub(crate) fn is_redis(&self) -> bool {
        self.info_at.is_some() && !self.is_tanist()
    }

    /// Returns whether it is connected, executes our commands and is not down.
    pub(crate) fn is_reachable(&self) -> bool {
        self.cmd.is_usable() && !self.detector.down()
    }

    /// Returns whether a response can be expected. An idle or restarted primary counts as down but responds.
    pub(crate) fn may_respond(&self) -> bool {
        let speaks = matches!(
            self.detector.evidence(),
            Some(Evidence::Idle | Evidence::Replaced | Evidence::Rebooted { .. })
        );
        self.is_reachable() || (self.cmd.is_up() && speaks)
    }

    /// Returns the last status, if it arrived at `since` or later.
    pub(crate) fn report_since(&self, since: Mono) -> Option<&NodeStatus> {
        self.report.as_ref().filter(|r| r.at >= since).map(|r| &r.status)
    }
}

/// Another sentinel.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Peer {
    pub(crate) ix: PeerIx,
    pub(crate) run_id: RunId,
    pub(crate) addr: Addr,
    pub(crate) link: Link,
    pub(crate) detector: Detector,
    pub(crate) last_hello: Mono,
    /// Configuration epoch in its last hello.
    pub(crate) config_epoch: ConfigEpoch,
    /// When it last reported the primary as down; `None` if it has reported it as up since.
    pub(crate) down_reported_at: Option<Mono>,
    /// The last vote with a leader that it reported.
    pub(crate) vote: Vote,
    /// Its former address, if another sentinel has announced the same one.
    pub(crate) lost_addr: Option<Addr>,
    /// Whether it has been logged that it rejects our commands.
    pub(crate) complained: bool,
}

impl Peer {
    /// Returns whether it is connected, executes our commands and is not down.
    pub(crate) fn is_reachable(&self) -> bool {
        self.link.is_usable() && !self.detector.down()
    }
}

/// A monitored group.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Group {
    pub(crate) id: GroupId,
    pub(crate) name: String,
    pub(crate) settings: GroupSettings,
    pub(crate) config_epoch: ConfigEpoch,
    pub(crate) vote: Vote,
    /// The last durable vote; only this one is sent to others.
    pub(crate) durable_vote: Vote,
    /// First version of the configuration file that contains `vote`.
    pub(crate) vote_version: PersistId,
    /// When another sentinel last requested our vote: it may be running a failover.
    pub(crate) vote_asked_at: Option<Mono>,
    /// Since when the primary has reported that it is idle.
    pub(crate) idle_since: Option<Mono>,
    pub(crate) primary: NodeIx,
    pub(crate) nodes: BTreeMap<NodeIx, DataNode>,
    pub(crate) peers: BTreeMap<PeerIx, Peer>,
    next_ix: u32,
    pub(crate) odown_since: Option<Mono>,
    pub(crate) asked: Mono,
    /// When the next election starts, if the primary is still down.
    pub(crate) election_at: Option<Mono>,
    /// Earliest time of the next election: another sentinel has our vote, or the last attempt failed.
    pub(crate) election_not_before: Mono,
    /// Consecutive attempts without a candidate or without enough sentinels.
    pub(crate) failed_attempts: u32,
    pub(crate) failover: Option<Failover>,
    /// The failovers that this sentinel has led.
    pub(crate) failovers: Failovers,
    /// Whether a failed failover has left fenced nodes behind, which need another one.
    pub(crate) unfinished: bool,
    /// When a failed switchover that the primary still requests may be repeated.
    pub(crate) handover_not_before: Mono,
    /// Set while the primary refuses writes because of its disk.
    pub(crate) disk_failure: Option<DiskFailure>,
    /// Whether the nodes use quorum commit.
    quorum_commit: bool,
    pub(crate) repoint: Option<Repoint>,
    pub(crate) hello_at: Mono,
    /// Version of the configuration file that must be durable before the switch is announced.
    pub(crate) announce_after: Option<PersistId>,
    /// When a majority of the sentinels was last reachable.
    pub(crate) majority_seen: Mono,
    /// Since when a majority of the data nodes has been reachable.
    pub(crate) nodes_since: Option<Mono>,
    /// Since when too few sentinels have been reachable to elect a leader.
    pub(crate) too_few_since: Option<Mono>,
    /// Whether that has been logged.
    pub(crate) too_few_logged: bool,
    /// The sentinel that was last logged as one of another group, and when.
    pub(crate) foreign_logged: Option<(RunId, Mono)>,
}

impl Group {
    /// Creates a group with only its primary.
    pub(crate) fn new(id: GroupId, name: &str, primary: Addr, settings: GroupSettings, now: Mono) -> Group {
        let ix = NodeIx(0);
        Group {
            id,
            name: name.to_owned(),
            settings,
            config_epoch: ConfigEpoch(0),
            vote: Vote::default(),
            durable_vote: Vote::default(),
            vote_version: PersistId(0),
            vote_asked_at: None,
            idle_since: None,
            primary: ix,
            nodes: BTreeMap::from([(ix, DataNode::new(ix, primary, now))]),
            peers: BTreeMap::new(),
            next_ix: 1,
            odown_since: None,
            asked: now,
            election_at: None,
            election_not_before: now,
            failed_attempts: 0,
            failover: None,
            failovers: Failovers::default(),
            unfinished: false,
            handover_not_before: Mono::ZERO,
            disk_failure: None,
            quorum_commit: false,
            repoint: None,
            hello_at: now,
            announce_after: None,
            majority_seen: now,
            nodes_since: None,
            too_few_since: None,
            too_few_logged: false,
            foreign_logged: None,
        }
    }

    /// Returns the primary.
    pub(crate) fn primary(&self) -> &DataNode {
        &self.nodes[&self.primary]
    }

    /// Returns the primary.
    pub(crate) fn primary_mut(&mut self) -> &mut DataNode {
        self.nodes.get_mut(&self.primary).expect("the primary is always a node of its group")
    }

    /// Returns all nodes but the primary.
    pub(crate) fn replicas(&self) -> impl Iterator<Item = &DataNode> {
        self.nodes.values().filter(|n| n.ix != self.primary)
    }

    /// Adds a node. Returns `None` if there are too many.
    pub(crate) fn add_node(&mut self, addr: Addr, now: Mono) -> Option<NodeIx> {
        if self.nodes.len() >= timing::MAX_NODES {
            return None;
        }
        let ix = NodeIx(self.next_ix);
        self.next_ix += 1;
        self.nodes.insert(ix, DataNode::new(ix, addr, now));
        Some(ix)
    }

    /// Adds a sentinel. Returns `None` if there are too many.
    pub(crate) fn add_peer(&mut self, run_id: RunId, addr: Addr, now: Mono) -> Option<PeerIx> {
        if self.peers.len() >= timing::MAX_PEERS {
            return None;
        }
        let ix = PeerIx(self.next_ix);
        self.next_ix += 1;
        self.peers.insert(
            ix,
            Peer {
                ix,
                run_id,
                addr,
                link: Link::new(now),
                detector: Detector::new(now),
                last_hello: now,
                config_epoch: ConfigEpoch(0),
                down_reported_at: None,
                vote: Vote::default(),
                lost_addr: None,
                complained: false,
            },
        );
        Some(ix)
    }

    /// Returns the sentinel with this id.
    pub(crate) fn peer_by_id(&self, id: &RunId) -> Option<PeerIx> {
        self.peers.values().find(|p| p.run_id == *id).map(|p| p.ix)
    }

    /// Returns the number of sentinels that have a vote, this one included.
    pub(crate) fn voters(&self) -> usize {
        self.peers.len() + 1
    }

    /// Returns the state of the primary as `INFO` shows it.
    pub(crate) fn status(&self) -> &'static str {
        match (self.is_odown(), self.primary().detector.down()) {
            (true, _) => "odown",
            (_, true) => "sdown",
            _ => "ok",
        }
    }

    /// Returns how many of the other sentinels are reachable.
    pub(crate) fn reachable_peers(&self) -> usize {
        self.peers.values().filter(|p| p.is_reachable()).count()
    }

    /// Returns the number of votes that a leader needs.
    pub(crate) fn votes_needed(&self) -> usize {
        (self.voters() / 2 + 1).max(self.settings.quorum as usize)
    }

    /// Returns the minimum delay after failed attempts. Each attempt uses up an epoch, and would fail again
    /// unless something has changed.
    pub(crate) fn back_off(&self) -> Duration {
        let (low, high) = timing::ELECTION_BACKOFF;
        match self.failed_attempts {
            0 => Duration::ZERO,
            n => low.saturating_mul(1 << (n - 1).min(8)).min(high),
        }
    }

    /// Returns whether the primary is objectively down.
    pub(crate) fn is_odown(&self) -> bool {
        self.odown_since.is_some()
    }

    /// Returns whether a failover is running or about to start.
    pub(crate) fn is_busy(&self) -> bool {
        self.failover.is_some() || self.repoint.is_some() || self.is_odown() || self.primary().detector.down()
    }

    /// Returns whether a failover fences the nodes: all that have responded are Tanist nodes, and there is at least one.
    /// With quorum commit it always does, and other nodes only follow.
    pub(crate) fn is_tanist(&self) -> bool {
        let nodes = || self.nodes.values();
        self.quorum_commit || nodes().any(DataNode::is_tanist) && !nodes().any(DataNode::is_redis)
    }

    /// Whether the nodes use quorum commit.
    pub(crate) fn commits_by_quorum(&self) -> bool {
        self.quorum_commit
    }

    /// Updates that after a report. It ends only under a working primary: the reports of restarted nodes may be missing.
    pub(crate) fn update_quorum_commit(&mut self, now: Mono) {
        let is_reported =
            self.nodes.values().filter_map(|n| n.report.as_ref()).any(|r| r.status.quorum_commit);
        self.quorum_commit = is_reported || self.quorum_commit && !self.primary_is_up(now);
    }

    /// Returns the policy in force: quorum commit relies on the majority, whatever is configured here.
    pub(crate) fn pick_policy(&self) -> PickPolicy {
        if self.commits_by_quorum() { PickPolicy::Majority } else { self.settings.pick }
    }

    /// Returns the majority of the data nodes (rule G1).
    pub(crate) fn fence_quorum(&self) -> usize {
        self.nodes.len() / 2 + 1
    }

    /// Updates since when a majority of the data nodes has been reachable.
    pub(crate) fn update_node_majority(&mut self, now: Mono) {
        let reachable = self.nodes.values().filter(|n| n.may_respond()).count();
        let majority = reachable >= self.fence_quorum();
        self.nodes_since = if majority { self.nodes_since.or(Some(now)) } else { None };
    }

    /// Returns when a group without a primary may promote a node without a vote, to have some data instead of
    /// none.
    pub(crate) fn last_resort(&self) -> Option<Mono> {
        let late = self.odown_since? + timing::LAST_RESORT;
        Some(self.nodes_since.map_or(late, |at| late.min(at + timing::LAST_RESORT_OF_MAJORITY)))
    }

    pub(crate) fn ping_every(&self, node: Option<NodeIx>, max: Duration) -> Duration {
        let share = if node == Some(self.primary) { 20 } else { 10 };
        let (low, high) = timing::PING_RANGE;
        (self.settings.down_after / share).clamp(low, high).min(max)
    }

    /// Returns whether a majority of the sentinels has recently announced our configuration.
    pub(crate) fn is_confirmed(&self, now: Mono) -> bool {
        let fresh = |p: &&Peer| now.since(p.last_hello) < timing::HELLO_FRESH;
        let agreeing =
            self.peers.values().filter(fresh).filter(|p| p.config_epoch == self.config_epoch).count() + 1;
        agreeing > self.voters() / 2
    }

    /// Returns whether the primary has restarted and is idle, according to its latest report. Then no node is
    /// told to follow it, least of all another one that is a primary, even of an earlier epoch.
    pub(crate) fn primary_is_idle(&self) -> bool {
        let p = self.primary();
        match &p.report {
            Some(last) if last.at > p.changed_at && p.info_at.is_none_or(|at| at < last.at) => {
                last.status.role == NodeRole::Idle
            }
            _ => p.info.tanist_role.as_deref() == Some("idle"),
        }
    }

    /// Returns whether the primary is up and reports that role. Replicas are only repaired then.
    pub(crate) fn primary_is_up(&self, now: Mono) -> bool {
        let p = self.primary();
        p.info.role == Some(Role::Primary)
            && !self.primary_is_idle()
            && !p.detector.down()
            && !self.is_odown()
            && p.info_at.is_some_and(|at| now.since(at) < timing::INFO_BUSY * 4)
    }
}
