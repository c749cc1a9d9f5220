//! Asks [`tanist_recovery::choose`] which node an election would promote, now or after a fault. No rule of that choice is here.

use std::fmt;
use std::sync::LazyLock;
use std::time::Duration;

use tanist_config::choice::QuorumCommit;
use tanist_protocol::{AutoMembers, NodeRole, NodeStatus, members_among};
use tanist_recovery::guesses::{ClassicGroup, ClassicNode, FailedPrimary, History};
use tanist_recovery::{Cause, Choice, Guarantee, Obstacle, Policy, Replies, Reply, Witnesses, choose, trust};
use tanist_resp::Value;
use tanist_types::{Epoch, LogEnd, LogPos, NodeId, Rng, WitnessId};

use crate::case::Case;
use crate::deployment::{Deployment, Node, SyncProblem};

/// The state of a node at the time of an election.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Running,
    Restarted,
    /// It has restarted without its data files.
    Emptied,
    Missing,
}

/// The nodes of a group or shard, with the one that is or was their primary.
#[derive(Clone, Copy)]
pub(crate) struct Group<'s, 'a> {
    pub(crate) case: &'s Case<'a>,
    pub(crate) nodes: &'s [&'a Node],
    pub(crate) primary: &'a Node,
}

impl<'a> Group<'_, 'a> {
    /// Returns whether the primary runs in that role, and has the majority that it needs.
    pub(crate) fn works(self) -> bool {
        self.primary.member.is_up()
            && self.primary.status().is_none_or(|status| status.role == NodeRole::Primary)
            && self.primary.info().is_none_or(|info| info.is_primary() && !info.lacks_majority)
    }

    /// Returns which writes an election must keep. A replica may not have received the end of quorum commit, so it counts only
    /// if there is no primary.
    pub(crate) fn guarantee(self) -> Guarantee {
        let statuses = || self.nodes.iter().filter_map(|node| node.status());
        if self.primary.has_quorum_commit() && self.primary.member.is_tanist()
            || !self.works() && statuses().any(|status| status.quorum_commit)
        {
            Guarantee::QuorumCommit
        } else if self.case.sentinels().any(|sentinel| sentinel.watch.picks_by_majority)
            || statuses().any(|status| status.majority)
        {
            Guarantee::Majority
        } else {
            Guarantee::BestEffort
        }
    }

    /// Returns the node that an election promotes. `has_witnesses` is whether most witnesses of two data nodes support it.
    pub(crate) fn elect(
        self,
        has_witnesses: bool,
        fate: impl Fn(&Node) -> Fate,
    ) -> Result<&'a Node, Obstacle> {
        let fates = Vec::from_iter(
            self.nodes.iter().map(|node| if node.member.is_up() { fate(node) } else { Fate::Missing }),
        );
        let statuses = self.statuses(&fates);
        let reply = |(node, status): (&&Node, _)| tanist_recovery::Node {
            is_primary: std::ptr::eq(*node, self.primary),
            is_passive: node.config.cluster_enabled && node.config.cluster_replica_no_failover,
            ..tanist_recovery::Node::new(Option::map_or(status, Reply::Missing(None), Reply::Fenced))
        };
        let nodes = self.nodes.iter().zip(statuses.iter().map(Option::as_ref)).map(reply).collect();
        let witnesses = if has_witnesses { Witnesses::Expected } else { Witnesses::Replied(&[]) };
        let policy = Policy {
            is_shard: self.case.deployment.is_cluster,
            ..Policy::new(self.guarantee(), Cause::Crash)
        };
        match choose(&Replies { nodes, witnesses }, &policy) {
            Choice::Promote { node, .. } => Ok(self.nodes[node]),
            Choice::Refuse(obstacle) => Err(obstacle),
            Choice::Wait(_) => Err(Obstacle::SlowReplies),
        }
    }

    /// Returns the replies to a fence, after a working primary has accepted further writes.
    fn statuses(self, fates: &[Fate]) -> Vec<Option<NodeStatus>> {
        let is_observed = self.nodes.iter().all(|node| node.status().is_some() || !node.member.is_up());
        let mut all = if is_observed {
            self.nodes.iter().map(|node| node.status().cloned()).collect()
        } else {
            self.model(fates)
        };
        let epoch =
            self.primary.status().filter(|_| is_observed).map_or(Epoch::ZERO, |status| status.log_end.epoch);
        for ((node, slot), fate) in self.nodes.iter().zip(&mut all).zip(fates) {
            slot.take_if(|_| *fate == Fate::Missing);
            let Some(status) = slot else { continue };
            let end = match node.sync_problem {
                _ if !self.works() => None,
                None => Some(u64::MAX - 2),
                // At worst, the offset of a node with other data is the highest one.
                Some(SyncProblem::Foreign | SyncProblem::Altered) if status.members.is_none() => {
                    Some(u64::MAX - 1)
                }
                Some(_) => None,
            };
            status.log_end = end.map_or(status.log_end, |end| LogEnd { epoch, pos: LogPos(end) });
            // B3: only a member that syncs each write keeps its vote. X2: any other one may have had its whole epoch.
            let keeps_vote = status.members.is_some() && node.syncs_each_write();
            if *fate == Fate::Emptied || *fate == Fate::Restarted && !keeps_vote {
                (status.voting, status.ex_primary) = (false, None);
                status.floor = Some(LogEnd { epoch: status.accepted, pos: LogPos(u64::MAX) });
            }
        }
        all
    }

    /// Returns the statuses that nodes with these directives would report. Files do not show which nodes become the
    /// members of quorum commit, so those are first the missing ones.
    fn model(self, fates: &[Fate]) -> Vec<Option<NodeStatus>> {
        let id = |index: usize| NodeId::random(&mut Rng::from_seed(index as u64));
        let mut order = Vec::from_iter(
            (0..fates.len()).filter(|at| self.nodes[*at].sync_problem != Some(SyncProblem::Outsider)),
        );
        order.sort_by_key(|at| fates[*at] != Fate::Missing);
        let members = Vec::from_iter(order.iter().copied().take(members_among(order.len())).map(id));
        let members = (self.guarantee() == Guarantee::QuorumCommit).then_some(members);
        let is_pair = members.as_ref().is_some_and(|members| members.len() == 2);
        let status = |(index, node): (usize, &&Node)| {
            Some(NodeStatus {
                node_id: id(index),
                priority: node.config.replica_priority,
                members: members.clone(),
                auto: (node.config.quorum_commit == QuorumCommit::Auto).then(|| AutoMembers {
                    version: 1,
                    had_files: false,
                    nodes: members.clone().unwrap_or_default(),
                }),
                witnesses: Vec::from_iter(is_pair.then(|| WitnessId::random(&mut Rng::from_seed(0)))),
                ..PLAIN_STATUS.clone()?
            })
        };
        self.nodes.iter().enumerate().map(status).collect()
    }

    /// Returns why the group has no working primary and elects none. Returns `None` if it has a node of Redis or Valkey, beside
    /// which the sentinels choose by the offsets alone.
    pub(crate) fn deadlock(self) -> Option<Obstacle> {
        let running = self.nodes.iter().filter_map(|node| node.state.as_ref());
        let all: Vec<_> =
            running.map(|state| Some((state.status.as_ref()?, &state.info))).collect::<Option<_>>()?;
        let is_complete = all.len() == self.nodes.len();
        let works = all.iter().any(|(status, info)| {
            status.role == NodeRole::Primary
                && !info.lacks_majority
                && (is_complete || trust::has_data_of_group(status))
        });
        // Only the witnesses may have recorded that a node was dropped. A leader has then fenced it, and not promoted it.
        let was_passed_over = all
            .iter()
            .any(|(status, _)| status.role == NodeRole::Idle && status.promised.epoch > status.accepted);
        let obstacle = self.elect(!was_passed_over, |_| Fate::Running).err()?;
        // A restarted primary asks its former replicas by itself, as soon as they all reply.
        let is_passing = obstacle == Obstacle::Incomplete && is_complete;
        (!works && !all.is_empty() && !is_passing).then_some(obstacle)
    }
}

/// Why a failover would pass over a replica. It prints as the rest of a sentence about that node.
#[derive(Clone, Copy)]
pub(crate) enum PassedOver {
    Down,
    OutOfSync(SyncProblem),
    Unseen,
    Refused(Obstacle),
}

impl fmt::Display for PassedOver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PassedOver::Down => f.write_str("does not reply"),
            PassedOver::OutOfSync(problem) => f.write_str(problem.text()),
            PassedOver::Unseen => f.write_str("is down or unknown for most sentinels"),
            PassedOver::Refused(obstacle) => write!(f, "would not be promoted ({obstacle})"),
        }
    }
}

impl Node {
    /// Returns why a failover would pass over this replica.
    pub(crate) fn why_not_promoted(&self, deployment: &Deployment) -> Option<PassedOver> {
        if !self.member.is_up() {
            Some(PassedOver::Down)
        } else if let Some(problem) = self.sync_problem {
            Some(PassedOver::OutOfSync(problem))
        } else if self.is_unseen {
            Some(PassedOver::Unseen)
        } else if let Choice::Refuse(obstacle) = self.choose_alone(deployment)? {
            Some(PassedOver::Refused(obstacle))
        } else {
            None
        }
    }

    /// Returns the choice after a crash if this node were the only replica, and in sync.
    fn choose_alone(&self, deployment: &Deployment) -> Option<Choice> {
        let priority = self.config.replica_priority;
        // With quorum commit, the sentinels of Tanist leave the nodes of Redis and Valkey out of an election.
        let is_classic = |node: &Node| {
            !node.member.is_tanist()
                && (std::ptr::eq(node, self) || node.member.is_up() && !self.has_quorum_commit())
        };
        let has_classic_sentinel = deployment.sentinels.iter().any(|sentinel| !sentinel.member.is_tanist());
        if !deployment.is_cluster && (has_classic_sentinel || deployment.nodes.iter().any(is_classic)) {
            let replica = ClassicNode {
                role: Some(NodeRole::Replica),
                priority,
                link_up: true,
                is_reachable: true,
                is_fresh: true,
                is_ours: true,
                ..ClassicNode::default()
            };
            let group = ClassicGroup {
                primary: FailedPrimary::default(),
                replicas: vec![replica],
                history: &History::default(),
                down_after: Duration::ZERO,
            };
            return Some(group.choose(Cause::Crash));
        }
        let status = NodeStatus { priority, ..PLAIN_STATUS.clone()? };
        let replica = tanist_recovery::Node {
            is_passive: deployment.is_cluster && self.config.cluster_replica_no_failover,
            ..tanist_recovery::Node::new(Reply::Fenced(&status))
        };
        let replies = Replies { nodes: vec![replica], witnesses: Witnesses::Replied(&[]) };
        Some(choose(&replies, &Policy::new(Guarantee::BestEffort, Cause::Crash)))
    }
}

/// The status of a replica that has a vote and an empty log.
static PLAIN_STATUS: LazyLock<Option<NodeStatus>> = LazyLock::new(|| {
    let id = "0".repeat(40);
    let words = format!(
        "node-id {id} run-id {id} role replica promised-epoch 0 accepted-epoch 0 last-epoch 0 offset 0 voting 1"
    );
    NodeStatus::parse(&Value::Array(words.split(' ').map(|word| Value::Bulk(word.into())).collect()))
});
