//! The stage `addresses`: sentinels announce addresses that lead to the caller itself, or to a third sentinel.

use crate::clock::ms;
use crate::disk::StopKind;
use crate::net::{HostId, LOOPBACK};
use crate::plan::Plan;
use crate::world::{Failure, World};
use tanist_protocol::NodeRole;

/// Five sentinels, of which only the election keeps two from promoting a node.
pub(crate) fn plan(plan: &mut Plan) {
    (plan.has_wrong_addresses, plan.sentinels, plan.settings.majority) = (true, 5, false);
    (plan.work.confirming, plan.work.wait, plan.work.think) = (false, 0, ms(50));
    plan.trouble = ms(3_000);
}

impl World {
    /// W53: a minority of the sentinels promotes no node, wherever the addresses of the others lead, and also after a restart.
    pub(crate) fn cut_off_with_wrong_addresses(&mut self) -> Result<(), Failure> {
        let last = HostId::sentinel(self.plan.sentinels - 1);
        let mut addresses = [LOOPBACK.to_owned(), last.address()];
        addresses.rotate_left(self.fault_rng.below(2) as usize);
        for address in addresses {
            self.announce_address(&address)?;
            let Some(primary) = self.primary() else { continue };
            let Some(replica) = self.nodes().find(|id| *id != primary) else { continue };
            let minority = [replica, last, HostId::sentinel(self.plan.sentinels - 2)];
            self.trace.line(self.now, format_args!("FAULT {minority:?} are cut off"));
            let others: Vec<HostId> = self.hosts.ids().filter(|id| !minority.contains(id)).collect();
            self.cut(
                minority.iter().flat_map(|a| others.iter().flat_map(|b| [(*a, *b), (*b, *a)])).collect(),
            );
            self.run_without_promotion(replica, &address)?;
            for sentinel in &minority[1..] {
                self.end(*sentinel, StopKind::Process);
                self.start(*sentinel);
            }
            self.run_without_promotion(replica, &address)?;
            self.net.heal(self.now, &mut self.queue);
            // The minority is a quorum, and may get the votes of the others before it has reached the primary again.
            self.disrupt();
            self.announce_address("")?;
            self.wait_until("the group has recovered from wrong addresses", ms(20_000), |w| w.is_settled())?;
        }
        Ok(())
    }

    /// Lets all sentinels announce one address, or with an empty one their own, until each has received several hellos.
    fn announce_address(&mut self, address: &str) -> Result<(), Failure> {
        self.trace.line(self.now, format_args!("FAULT the sentinels announce '{address}'"));
        for sentinel in (0..self.plan.sentinels).map(HostId::sentinel) {
            self.order(sentinel, &[b"SENTINEL", b"CONFIG", b"SET", b"announce-ip", address.as_bytes()]);
        }
        self.run_for(ms(8_000))
    }

    /// Runs for longer than a former id is kept, and checks that a node remains a replica.
    fn run_without_promotion(&mut self, replica: HostId, address: &str) -> Result<(), Failure> {
        self.run_for(ms(9_000))?;
        if self.node_status(replica).is_some_and(|status| status.role != NodeRole::Replica) {
            let what =
                format!("W53: a minority of the sentinels, which announce {address}, has promoted {replica}");
            return Err(Failure { what });
        }
        Ok(())
    }
}
