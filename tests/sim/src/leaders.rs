//! Leaders of elections without sentinels: each fences all nodes for an epoch, promotes the node that the sentinels'
//! rules choose, and makes the others follow it. Several can work at once, also in the same epoch, and each may stop after
//! any step. A schedule is then short enough to run millions of them.

use crate::client::GROUP;
use crate::net::{ConnId, HostId};
use crate::plan::FaultKind;
use crate::world::{NODE_PORT, World};
use std::collections::BTreeMap;
use tanist_protocol::{Address, FenceRequest, FollowRequest, NodeStatus, PromoteRequest, Request};
use tanist_recovery::{Cause, Choice, Guarantee, Node, Policy, Replies, Reply, Witnesses, choose};
use tanist_resp::Decoder;
use tanist_types::{Epoch, NodeId, RunId};

/// All leaders, and their pending commands.
#[derive(Debug, Default)]
pub(crate) struct Leaders {
    all: Vec<Leader>,
    pending: BTreeMap<ConnId, (usize, Command)>,
}

#[derive(Debug)]
struct Leader {
    id: RunId,
    epoch: Epoch,
    /// The nodes that it can reach.
    nodes: Vec<HostId>,
    answers: Vec<(HostId, NodeStatus)>,
    /// The node that it promotes. It never changes (S-FO1).
    target: Option<(HostId, NodeId)>,
    /// Number of answers that it waits for, unless it promotes a node as soon as there is a majority.
    awaited: usize,
}

/// The nodes that a leader can reach.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reach {
    /// All, and its epoch is new.
    All,
    /// Some of them.
    Some,
    /// All except the primary.
    NotPrimary,
    /// All except the primary and this node.
    NotPrimaryOr(HostId),
}

#[derive(Clone, Copy, Debug)]
enum Command {
    Fence(HostId),
    Promote,
    Follow,
}

impl World {
    /// Begins an election with a new leader.
    pub(crate) fn elect(&mut self, reaches: Reach) {
        let reaches_all = reaches == Reach::All;
        let promised = self.nodes().filter_map(|id| self.node_status(id)).map(|s| s.promised.epoch.0).max();
        let next =
            promised.unwrap_or_default() + u64::from(reaches != Reach::Some || self.fault_rng.chance(3, 4));
        let leader = Leader {
            id: RunId::random(&mut self.fault_rng),
            epoch: Epoch(next.max(1)),
            nodes: Vec::new(),
            answers: Vec::new(),
            target: None,
            awaited: 0,
        };
        let fence = Request::Fence(FenceRequest {
            group: GROUP.into(),
            epoch: leader.epoch,
            leader: leader.id,
            identity: None,
        });
        let number = self.leaders.all.len();
        self.leaders.all.push(leader);
        let misses_primary = !reaches_all && (reaches != Reach::Some || self.fault_rng.chance(1, 2));
        let missed = self.latest_primary().filter(|_| misses_primary);
        for node in self.nodes() {
            let is_missed = missed == Some(node) || reaches == Reach::NotPrimaryOr(node);
            if is_missed || reaches == Reach::Some && self.fault_rng.chance(1, 8) {
                continue;
            }
            self.leaders.all[number].nodes.push(node);
            self.order_as_leader(node, &fence, number, Command::Fence(node));
        }
        if reaches_all || self.fault_rng.chance(1, 2) {
            self.leaders.all[number].awaited = self.leaders.all[number].nodes.len();
        }
    }

    fn order_as_leader(&mut self, node: HostId, request: &Request, leader: usize, command: Command) {
        let conn = self.request(node, request);
        self.leaders.pending.insert(conn, (leader, command));
    }

    /// Handles the reply to a leader's command; `None` if the connection was lost.
    pub(crate) fn leader_received(&mut self, conn: ConnId, reply: Option<&[u8]>) {
        let Some((number, command)) = self.leaders.pending.remove(&conn) else { return };
        let mut decoder = Decoder::new();
        decoder.feed(reply.unwrap_or_default());
        let (Ok(Some(reply)), Some(leader)) = (decoder.next(), self.leaders.all.get_mut(number)) else {
            return;
        };
        // It dies, or is never heard of again.
        let stops = self.faults_enabled && self.fault_rng.chance(1, 8);
        match command {
            _ if reply.as_error().is_some() || stops => {}
            Command::Fence(node) => {
                let status = NodeStatus::parse(&reply).filter(|status| !status.has_unsaved_promise());
                leader.answers.extend(status.map(|status| (node, status)));
                if leader.target.is_none() && leader.answers.len() >= leader.awaited {
                    self.promote(number);
                }
            }
            Command::Promote => self.announce(number),
            Command::Follow => {}
        }
    }

    fn promote(&mut self, number: usize) {
        let Some(leader) = self.leaders.all.get_mut(number) else { return };
        let has_members = self.plan.settings.commits && !self.plan.has(FaultKind::ChangeQuorum);
        let mut nodes: Vec<_> =
            leader.answers.iter().map(|(_, answer)| Node::new(Reply::Fenced(answer))).collect();
        nodes.resize(self.plan.nodes.max(nodes.len()), Node::new(Reply::Missing(None)));
        let replies = Replies { nodes, witnesses: Witnesses::Replied(&[]) };
        let policy = Policy::new(Guarantee::QuorumCommit, Cause::Forced);
        let Choice::Promote { node: index, .. } = choose(&replies, &policy) else { return };
        if has_members && leader.answers[index].1.members.is_none() {
            return;
        }
        let (host, NodeStatus { node_id: node, run_id: run, log_end, voting, .. }) = leader.answers[index];
        leader.target = Some((host, node));
        let (group, epoch, leader) = (GROUP.into(), leader.epoch, leader.id);
        // Like a sentinel, it promotes a node without a vote if the rules have chosen that one.
        let request =
            PromoteRequest { group, epoch, leader, node, run, log_end, force: !voting, alone: false };
        self.order_as_leader(host, &Request::Promote(request), number, Command::Promote);
    }

    fn announce(&mut self, number: usize) {
        let Some(leader) = self.leaders.all.get(number) else { return };
        let Some((host, node)) = leader.target else { return };
        let (group, primary) = (GROUP.into(), Address { host: host.address(), port: NODE_PORT });
        let follow = Request::Follow(FollowRequest { group, epoch: leader.epoch, primary, node: Some(node) });
        for other in leader.nodes.clone().into_iter().filter(|id| *id != host) {
            self.order_as_leader(other, &follow, number, Command::Follow);
        }
    }

    /// Forgets all leaders. What they have sent may still arrive.
    pub(crate) fn dismiss_leaders(&mut self) {
        self.leaders = Leaders::default();
    }
}
