//! ID7: the stage `ordered-starts`, in which the first group stops and starts like a stateful set of Kubernetes.

use super::single::SENTINELS;
use crate::client::GROUP;
use crate::clock::ms;
use crate::disk::StopKind;
use crate::net::HostId;
use crate::world::{Failure, NODE_PORT, World};
use tanist_protocol::{LinkState, NodeRole};

/// The data nodes in the order of their starts. The initial files name the first one as the primary.
const NODES: [HostId; 3] = [HostId::node(0), HostId::node(2), HostId::node(4)];

impl World {
    /// Moves the primary away from the first node, and stops all. The first node lacks the key `later`.
    pub(super) fn start_in_order(&mut self) -> Result<(), Failure> {
        let [first, mut primary, mut other] = NODES;
        if self.fault_rng.chance(1, 2) {
            (primary, other) = (other, primary);
        }
        // The first node may miss a second switchover, and then names a node that has become a replica.
        let is_outdated = self.fault_rng.chance(1, 2);
        self.switch_over_to(if is_outdated { other } else { primary }, &NODES)?;
        self.end(first, StopKind::Process);
        self.switch_over_to(primary, &[primary, other])?;
        let writers = [primary, other];
        self.write_to(&writers, "later")?;
        self.end_all(&SENTINELS, StopKind::Wipe);
        self.end_all(&writers, StopKind::Process);

        for (node, sentinel) in NODES.into_iter().zip(SENTINELS) {
            let (mut pod, pause) = ([node, sentinel], self.fault_rng.between(ms(0), ms(10_000)));
            pod.rotate_left(self.fault_rng.below(2) as usize);
            self.start_all(&pod)?;
            self.wait_until(&format!("{node} is ready"), ms(30_000), |w| w.is_ready(node))?;
            self.run_for(pause)?;
        }
        Ok(())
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
