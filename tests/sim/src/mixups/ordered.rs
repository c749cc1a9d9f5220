//! ID7, ID8: the stage `ordered-starts`, in which the first group stops and starts like a stateful set of Kubernetes.

use super::single::SENTINELS;
use crate::client::GROUP;
use crate::clock::ms;
use crate::disk::StopKind;
use crate::net::HostId;
use crate::world::{Failure, NODE_PORT, World};
use tanist_protocol::{LinkState, NodeRole};

/// The data nodes in the order of their starts. The initial files name the first one as the primary.
const NODES: [HostId; 3] = [HostId::node(0), HostId::node(2), HostId::node(4)];

/// A host without a process, to which the last primary can move.
pub(super) const SPARE: HostId = HostId::node(6);

/// How the primary has moved away from the first node. With quorum commit, the other node stops last.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum History {
    /// All nodes have seen the switchover.
    Switchover,
    /// The first node has missed a second one, and names a node that has become a replica.
    SecondSwitchover,
    /// The first node names a primary that has failed since, and the other one has no record of its successor either.
    LateFailover,
    /// The other node has missed the switchover, and names the first one.
    MissedSwitchover,
    /// The first node has failed as the primary of the initial files.
    FirstFailover,
}

impl World {
    /// Moves the primary away from the first node, stops all, and starts them in order. Returns their hosts.
    pub(super) fn start_in_order(&mut self) -> Result<[HostId; 3], Failure> {
        let primary = self.write_without_first_node()?;
        let keeps_files = self.plan.settings.commits && self.fault_rng.chance(1, 2);
        self.end_all(&SENTINELS, if keeps_files { StopKind::Process } else { StopKind::Wipe });
        self.end_all(&NODES, StopKind::Process);
        let mut nodes = NODES;
        if !self.plan.settings.commits && self.fault_rng.chance(1, 3) {
            self.exchange_addresses(primary, SPARE);
            self.kept_down.retain(|id| *id != SPARE);
            self.kept_down.extend([primary]);
            nodes = NODES.map(|id| if id == primary { SPARE } else { id });
        }
        // The sentinels may run in pods of their own, which start after those of the nodes.
        if self.plan.settings.commits && self.fault_rng.chance(1, 3) {
            for node in nodes {
                self.start_all(&[node])?;
                self.wait_until(&format!("{node} is ready"), ms(60_000), |w| w.is_ready(node))?;
            }
            return self.start_all(&SENTINELS).map(|()| nodes);
        }
        for (node, sentinel) in nodes.into_iter().zip(SENTINELS) {
            let (mut pod, mut pause) = ([node, sentinel], self.fault_rng.between(ms(0), ms(10_000)));
            // The last pod hangs for longer than any timeout.
            if node == nodes[1] && self.fault_rng.chance(1, 3) {
                pause += ms(70_000);
            }
            pod.rotate_left(self.fault_rng.below(2) as usize);
            let delay = self.fault_rng.between(ms(0), ms(8_000));
            self.start_all(&pod[..1])?;
            self.run_for(delay)?;
            self.start_all(&pod[1..])?;
            self.wait_until(&format!("{node} is ready"), ms(60_000), |w| w.is_ready(node))?;
            self.run_for(pause)?;
        }
        Ok(nodes)
    }

    /// Writes the key `later` to as few nodes as a write needs. Returns their primary.
    fn write_without_first_node(&mut self) -> Result<HostId, Failure> {
        use History::*;
        let [first, mut primary, mut other] = NODES;
        if self.fault_rng.chance(1, 2) {
            (primary, other) = (other, primary);
        }
        let commits = self.plan.settings.commits;
        let histories = [Switchover, SecondSwitchover, LateFailover, MissedSwitchover, FirstFailover];
        let history = histories[self.fault_rng.below(if commits { 2 } else { 5 }) as usize];
        self.trace.line(self.now, format_args!("OPERATOR moves the primary to {primary}: {history:?}"));
        match history {
            Switchover => self.switch_over_to(primary, &NODES)?,
            SecondSwitchover | LateFailover => self.switch_over_to(other, &NODES)?,
            MissedSwitchover => {
                self.end(other, StopKind::Process);
                self.switch_over_to(primary, &[first, primary])?;
            }
            FirstFailover => {}
        }
        self.end(first, StopKind::Process);
        if matches!(history, SecondSwitchover | FirstFailover) {
            self.switch_over_to(primary, &[primary, other])?;
        }
        let writers = if commits { vec![primary, other] } else { vec![primary] };
        if !commits {
            self.end(other, StopKind::Process);
        }
        self.write_to(&writers, "later")?;
        Ok(primary)
    }

    fn switch_over_to(&mut self, target: HostId, nodes: &[HostId]) -> Result<(), Failure> {
        for _ in 0..10 {
            if self.await_group(nodes, None)? == target {
                // The replicas store their primary, and receive the messages of all sentinels.
                return self.run_for(ms(3_000));
            }
            self.order_line(
                SENTINELS[0],
                &format!("SENTINEL FAILOVER {GROUP} TO {} {NODE_PORT}", target.address()),
            );
            self.run_for(ms(3_000))?;
        }
        Err(Failure { what: format!("{target} does not become the primary") })
    }

    /// Returns whether a node reports that it is a primary, or a replica with a link.
    fn is_ready(&self, id: HostId) -> bool {
        self.node_status(id).is_some_and(|status| {
            !status.is_starting
                && (matches!(status.role, NodeRole::Primary | NodeRole::Idle) || status.link == LinkState::Up)
        })
    }
}
