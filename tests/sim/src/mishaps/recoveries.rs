//! The stage `recoveries`: several nodes of a cluster are lost at once. The first shard must accept writes again without them, or
//! else wait for them.

use super::{FIRST, Mishap, SECOND, choose};
use crate::clock::ms;
use crate::net::HostId;
use crate::plan::Plan;
use crate::world::{Failure, World};

/// The other replica of the first shard, among nine nodes.
const THIRD: HostId = HostId::node(6);

/// Which nodes are lost.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outage {
    /// CL10: the primary and one of its two replicas.
    TwoOfThree,
    /// CL10: the same, long after the other replica has lost contact with them.
    TwoAfterCut,
    /// The site with all primaries. An operator sends `TAKEOVER` to their replicas.
    Site,
    /// All nodes shut down, and one replica does not return.
    ReplicaAfterStop,
    /// CL11: the primary, long after its replica has lost contact with it.
    PrimaryAfterCut,
    /// All nodes, which then start with each other's addresses.
    Addresses,
}

/// Turns a plan into that of the stage.
pub(crate) fn plan(plan: &mut Plan) {
    let all = [
        (Outage::TwoOfThree, 9, false),
        (Outage::TwoAfterCut, 9, false),
        (Outage::Site, 6, false),
        (Outage::Site, 6, true),
        (Outage::ReplicaAfterStop, 6, false),
        (Outage::PrimaryAfterCut, 6, false),
        (Outage::Addresses, 6, true),
        (Outage::Addresses, 9, false),
    ];
    choose(plan, &all.map(|(outage, nodes, commits)| (Mishap::Outage(outage), 3, nodes, commits, "always")));
}

impl World {
    pub(super) fn suffer_outage(&mut self, outage: Outage) -> Result<(), Failure> {
        self.add_replicas()?;
        // The witnesses that a shard of three had as one of two retire.
        self.run_for(ms(12_000))?;
        self.pause_up_to(1_000)?;
        // The invariants demand a majority for each promotion. The clients still check their writes.
        self.shards.is_forming = outage != Outage::ReplicaAfterStop;
        match outage {
            Outage::TwoOfThree => [FIRST, THIRD].into_iter().for_each(|id| self.keep_down(id)),
            Outage::TwoAfterCut => return self.leave_outdated_replica(),
            Outage::PrimaryAfterCut => return self.fail_primary_of_outdated_replica(),
            Outage::Addresses => self.rotate_files_in_shards()?,
            Outage::Site => self.take_over_from_lost_site()?,
            Outage::ReplicaAfterStop => {
                let nodes: Vec<HostId> = self.nodes().collect();
                nodes.iter().rev().try_for_each(|id| self.shut_down(*id, "SHUTDOWN"))?;
                self.start_in_any_order(self.nodes().filter(|id| *id != SECOND).collect())?;
            }
        }
        self.start_clients();
        self.await_writes_in_shard()?;
        self.end_partition()
    }

    fn leave_outdated_replica(&mut self) -> Result<(), Failure> {
        for (from, to) in [(SECOND, FIRST), (FIRST, SECOND), (SECOND, THIRD), (THIRD, SECOND)] {
            self.net.set_cut(self.now, from, to, true, &mut self.queue);
        }
        self.run_for(ms(12_000))?;
        self.start_clients();
        self.await_writes_in_shard()?;
        // The shard has witnesses by now, which may elect a replica of this age (CL11).
        self.nodes().skip(SECOND.0 + 1).chain([FIRST]).for_each(|id| self.keep_down(id));
        self.net.heal(self.now, &mut self.queue);
        self.run_for(ms(12_000))?;
        // So could the witnesses that return before the primary.
        self.keep_down(SECOND);
        self.start_in_any_order(self.nodes().filter(|id| *id != SECOND).collect())?;
        self.await_writes_in_shard()
    }

    fn fail_primary_of_outdated_replica(&mut self) -> Result<(), Failure> {
        self.cut_off(SECOND, true);
        self.run_for(ms(40_000))?;
        self.start_clients();
        self.await_writes_in_shard()?;
        // The voters get the end of the log from a ping.
        self.run_for(ms(1_500))?;
        self.keep_down(FIRST);
        self.cut_off(SECOND, false);
        self.run_for(ms(8_000))?;
        self.start_in_any_order(vec![FIRST])?;
        self.await_writes_in_shard()
    }

    /// Moves the files of each node to the next host of its shard, because the checkers derive the shard from the host.
    fn rotate_files_in_shards(&mut self) -> Result<(), Failure> {
        self.start_clients();
        self.await_writes_in_shard()?;
        self.nodes().for_each(|id| self.keep_down(id));
        self.trace.line(self.now, format_args!("FAULT the nodes exchange their addresses"));
        for (one, other) in self.nodes().zip(self.nodes().skip(self.plan.shards)) {
            if let Some((one, other)) = self.hosts.get(one).zip(self.hosts.get(other)) {
                one.disk.volume.swap(&other.disk.volume);
            }
        }
        self.start_in_any_order(self.nodes().collect())
    }

    fn take_over_from_lost_site(&mut self) -> Result<(), Failure> {
        let shards = self.plan.shards;
        self.nodes().take(shards).for_each(|id| self.cut_off(id, true));
        self.run_for(ms(5_000))?;
        for replica in self.nodes().skip(shards) {
            self.order_line(replica, "CLUSTER FAILOVER TAKEOVER");
            self.pause_up_to(2_000)?;
        }
        Ok(())
    }
}
