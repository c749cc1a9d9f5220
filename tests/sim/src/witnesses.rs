//! The stage `witnesses`: two data nodes and their sentinels survive any single failure (W32), and lose nothing in any
//! other.
//!
//! Random faults rarely meet the moments at which a rule of the witnesses matters. So each run first causes some of these
//! on purpose, each in a healthy group.

use crate::client::GROUP;
use crate::clock::ms;
use crate::disk::{DiskFault, StopKind};
use crate::faults::{ActiveFault, choose};
use crate::host::Power;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::sentinel::{FILE, is_record_of_witness};
use crate::world::{Failure, World};
use std::time::Duration;
use tanist_protocol::MAX_WITNESSES;
use tanist_replication::Members;

/// Number of situations that a run causes before its random faults.
const SITUATIONS: usize = 3;

/// Time after which a disk that has failed is trusted again (S-FO7), and a sentinel's former id is forgotten (S-PE1).
const AFTERMATH: Duration = Duration::from_secs(11);

/// A situation, given the primary and its replica.
type Situation = fn(&mut World, HostId, HostId) -> Result<(), Failure>;

/// Adapts a plan to the stage.
pub(crate) fn plan(plan: &mut Plan) {
    let seed = plan.seed;
    (plan.nodes, plan.tests_witnesses, plan.trouble) = (2, true, ms(6_000));
    (plan.settings.commits, plan.work.confirming, plan.work.reads_all) = (true, false, true);
    (plan.work.wait, plan.work.timeout, plan.work.padding) = (0, ms(500), 0);
    // A disk that hangs would be a second failure.
    plan.disk.slow_ppm = 0;
    plan.settings.fsync = ["always", "", "always", "everysec"][seed as usize % 4];
    plan.settings.lease = [0, 0, 400][seed as usize % 3];
    plan.faults.at_once = 1 + seed as usize / 4 % 3;
    if seed.is_multiple_of(7) {
        plan.faults.kinds.push(FaultKind::Wipe);
    }
    if seed.is_multiple_of(5) {
        (plan.sentinels, plan.settings.quorum) = (5, 3);
    }
}

impl World {
    /// Causes some situations, and repairs the group after each.
    pub(crate) fn test_witnesses(&mut self) -> Result<(), Failure> {
        let situations: [Situation; 7] = [
            World::fail_one_host,
            World::fail_one_host,
            World::fail_one_host,
            World::depose_running_primary,
            World::lose_primary_after_drop,
            World::lose_primary_while_replica_returns,
            World::lose_all_witnesses,
        ];
        for _ in 0..SITUATIONS {
            let (primary, replica) = self.await_health()?;
            self.trace.line(self.now, format_args!("SITUATION with the primary {primary}"));
            choose(&mut self.fault_rng, &situations)(self, primary, replica)?;
            self.heal();
        }
        self.await_health().map(drop)
    }

    /// Waits until both nodes have been in sync with three witnesses for a while. Returns the primary and its replica.
    fn await_health(&mut self) -> Result<(HostId, HostId), Failure> {
        let mut since = self.now;
        self.wait_until("both nodes are in sync, with three witnesses", ms(30_000), |w| {
            let is_whole = |list: Members| {
                list.in_sync().count() == 2
                    && list.witnesses().iter().filter(|id| w.has_witness(**id)).count() == MAX_WITNESSES
            };
            if !w.is_settled() || !w.nodes().all(|id| w.members_of(id).is_some_and(is_whole)) {
                since = w.now;
            }
            w.now.since(since) >= ms(1_000)
        })?;
        let primary = self.primary().unwrap_or(HostId::node(0));
        Ok((primary, HostId::node(usize::from(primary == HostId::node(0)))))
    }

    fn members_of(&self, id: HostId) -> Option<Members> {
        self.node(id)?.quorum_status().lineage.members().cloned()
    }

    /// Whether a sentinel has the record of this witness.
    fn has_witness(&self, witness: tanist_types::WitnessId) -> bool {
        let file = |i| self.hosts.get(HostId::sentinel(i))?.disk.read(FILE);
        (0..self.plan.sentinels).any(|i| {
            file(i).and_then(|file| crate::sentinel::witness_in(&file)).is_some_and(|r| r.id == witness)
        })
    }

    /// W32: the host of a node fails, perhaps with a sentinel on it, or the link between the nodes does.
    fn fail_one_host(&mut self, primary: HostId, replica: HostId) -> Result<(), Failure> {
        let node = *choose(&mut self.fault_rng, &[primary, replica]);
        let sentinel = self.any_sentinel();
        let processes = if self.fault_rng.chance(1, 2) { vec![node, sentinel] } else { vec![node] };
        let how = self.fault_rng.below(7);
        for id in processes {
            match (how, self.hosts.get_mut(id)) {
                (0, Some(host)) => host.power = Power::Paused,
                (1, Some(host)) => host.disk.trouble.set(DiskFault::Errors),
                (2, _) => self.isolate(id),
                (3, _) => self.separate(primary, replica),
                (4, _) => self.end(id, StopKind::Wipe),
                (5, _) => self.end(id, StopKind::Power),
                _ => self.end(id, StopKind::Process),
            }
        }
        self.await_writes("a single failure")?;
        if matches!(how, 1 | 4) {
            self.heal();
            self.run_for(AFTERMATH)?;
        }
        Ok(())
    }

    fn await_writes(&mut self, after: &str) -> Result<(), Failure> {
        self.run_for(ms(200))?;
        let done = self.oracle.tally.done;
        let result = self.wait_until("clients can write", ms(8_000), |w| w.oracle.tally.done >= done + 10);
        result.map_err(|Failure { what }| Failure {
            what: what.replacen("W10:", &format!("W32: after {after},"), 1),
        })
    }

    /// A leader that cannot reach the primary promotes the replica. The primary drops that replica at the same time, and
    /// asks the other witnesses.
    fn depose_running_primary(&mut self, primary: HostId, _: HostId) -> Result<(), Failure> {
        let leader = self.any_sentinel();
        self.separate(primary, leader);
        self.order(leader, &[b"SENTINEL", b"FAILOVER", GROUP.as_bytes(), b"FORCE"]);
        self.run_for(ms(1_500))
    }

    /// The primary drops its replica while one witness is out of its reach, continues, and is then cut off itself.
    fn lose_primary_after_drop(&mut self, primary: HostId, replica: HostId) -> Result<(), Failure> {
        let sentinel = self.any_sentinel();
        self.separate(primary, sentinel);
        self.sever(primary, replica);
        self.run_for(ms(300))?;
        self.isolate(primary);
        self.run_for(ms(2_000))
    }

    /// The primary is cut off when its replica has received its own drop, but not the later writes.
    fn lose_primary_while_replica_returns(
        &mut self,
        primary: HostId,
        replica: HostId,
    ) -> Result<(), Failure> {
        self.sever(primary, replica);
        self.run_for(ms(100))?;
        self.net.heal(self.now, &mut self.queue);
        let until = self.now + ms(2_000);
        while self.now < until && self.members_of(replica).is_none_or(|list| list.dropped().is_none()) {
            self.run_for(Duration::from_micros(100))?;
        }
        self.separate(replica, primary);
        self.run_for(ms(100))?;
        self.isolate(primary);
        self.run_for(ms(2_000))
    }

    /// W32: the two nodes are a majority by themselves.
    fn lose_all_witnesses(&mut self, _: HostId, _: HostId) -> Result<(), Failure> {
        for id in (0..self.plan.sentinels).map(HostId::sentinel) {
            self.forget_witness(id);
            self.start(id);
        }
        self.run_for(ms(100))?;
        self.inject_now(FaultKind::Force);
        self.await_writes("the loss of all witnesses")
    }

    /// Injects [`FaultKind::ForgetWitness`].
    pub(crate) fn forget_witness(&mut self, id: HostId) -> Option<ActiveFault> {
        let fault = self.end_process(id, StopKind::Process)?;
        let disk = &self.hosts.get(id)?.disk;
        let file = disk.read(FILE)?;
        let kept = file.split_inclusive(|byte| *byte == b'\n').filter(|line| !is_record_of_witness(line));
        let mut volume = disk.volume.borrow_mut();
        volume.create_synced(FILE, &kept.collect::<Vec<_>>().concat());
        volume.sync_names();
        Some(fault)
    }

    /// Makes the primary close the connection of its replica, and keeps that from connecting again.
    fn sever(&mut self, primary: HostId, replica: HostId) {
        self.order(primary, &[b"CLIENT", b"KILL", b"TYPE", b"replica"]);
        self.separate(primary, replica);
    }

    fn separate(&mut self, a: HostId, b: HostId) {
        self.cut(vec![(a, b), (b, a)]);
    }

    fn isolate(&mut self, id: HostId) {
        let others: Vec<HostId> = self.hosts.ids().filter(|other| *other != id).collect();
        others.into_iter().for_each(|other| self.separate(id, other));
    }
}
