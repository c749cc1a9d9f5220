//! The stage `full-disks`: primaries with failed disks hand over, without a loss (W8) and without ping-pong (W29).

use crate::clock::ms;
use crate::disk::DiskFault;
use crate::faults::{ActiveFault, choose};
use crate::plan::{FaultKind, Plan};
use crate::world::World;

/// Values of `appendfsync` and `save`: each way of storing the data.
const STORAGE: [(&str, &str); 4] = [("always", ""), ("everysec", ""), ("no", ""), ("", "1 1")];

/// Adapts a plan to the stage. Each twelve consecutive seeds have all combinations of storage and guarantee.
pub(crate) fn plan(plan: &mut Plan) {
    let (seed, settings) = (plan.seed as usize, &mut plan.settings);
    (settings.fsync, settings.save) = STORAGE[seed % 4];
    (settings.majority, settings.commits) = [(false, false), (true, false), (true, true)][seed / 4 % 3];
    // A slow disk must not cause an unplanned failover, which may lose writes.
    (settings.down_after, plan.disk.slow_ppm) = (2_000, 0);
    (plan.work.confirming, plan.work.reads_all) = (false, settings.commits);
    (plan.faults.lasts, plan.faults.at_once) = (ms(8_000), 3);
    plan.nodes = [3, 3, 2, 3, 5][seed / 12 % 5];
    plan.work.wait = plan.nodes / 2;
    if settings.commits && seed / 12 % 2 == 1 {
        // Former primaries restart with state files that lack their last promise.
        plan.faults.kinds.extend([FaultKind::Kill, FaultKind::Power, FaultKind::Pair]);
        settings.lease = 400;
    }
    if seed.is_multiple_of(7) {
        plan.scale_down();
    }
}

impl World {
    /// Injects [`FaultKind::NodeDisk`].
    pub(crate) fn break_disk_of_node(&mut self) -> Option<ActiveFault> {
        let primary = self.primary().filter(|_| self.fault_rng.chance(1, 2));
        let id = primary.unwrap_or_else(|| self.any_node());
        let fault =
            *choose(&mut self.fault_rng, &[DiskFault::Full, DiskFault::AlmostFull, DiskFault::Errors]);
        self.hosts.get(id)?.disk.trouble.set(fault);
        self.allow_moves(1);
        Some(ActiveFault::Disk(id))
    }

    /// Records a fault or operation that may move the role of the primary this often. Of the earlier ones, only a fault
    /// of each node and a switchover can still have an effect.
    pub(crate) fn allow_moves(&mut self, count: usize) {
        self.check_moves();
        self.allowed_moves = self.allowed_moves.min(self.watch.moves() + self.plan.nodes + 2) + count;
    }

    /// W29: if only disks fail, each fault moves the role of the primary at most once.
    pub(crate) fn check_moves(&mut self) {
        let (moves, allowed) = (self.watch.moves(), self.allowed_moves);
        if self.plan.has(FaultKind::NodeDisk) && self.plan.faults.is_harmless() && moves > allowed {
            self.watch
                .fail(format!("W29: the primary has moved {moves} times, but had reasons for {allowed}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::GROUP;
    use crate::disk::StopKind;
    use crate::net::HostId;
    use crate::stage::Stage;
    use crate::trace::Tracing;
    use crate::world::Failure;

    const OLD: HostId = HostId::node(0);

    /// Returns a running group of three nodes, in which no write may be lost.
    fn group(seed: u64, change: impl FnOnce(&mut Plan)) -> World {
        let mut plan = Stage::FullDisks.plan(seed);
        (plan.work.think, plan.work.timeout, plan.work.padding) = (ms(50), ms(500), 0);
        change(&mut plan);
        let mut w = World::new(plan, Tracing::Off);
        w.boot().unwrap();
        w.run_for(ms(2_500)).unwrap();
        w
    }

    fn set_fault(w: &World, id: HostId, fault: DiskFault) {
        w.hosts.get(id).unwrap().disk.trouble.set(fault);
    }

    /// Fails unless another node accepts writes within two seconds.
    fn hands_over(w: &mut World) -> Result<(), Failure> {
        let mut done = None;
        w.wait_until("another node accepts writes", ms(2_000), |w| {
            let has_moved = w.latest_primary().is_some_and(|id| id != OLD);
            has_moved && w.oracle.tally.done > *done.get_or_insert(w.oracle.tally.done)
        })
    }

    fn repair_and_check(mut w: World) -> Result<(), Failure> {
        w.heal();
        w.recover()?;
        w.finish()
    }

    #[test]
    fn primary_hands_over_within_two_seconds_with_all_settings() {
        for seed in 0..12 {
            let mut w = group(seed, |_| {});
            // A sentinel shares the disk.
            for id in [OLD, HostId::sentinel(seed as usize % 3)] {
                set_fault(&w, id, DiskFault::Full);
            }
            w.order(OLD, &[b"BGSAVE"]);
            assert_eq!(hands_over(&mut w), Ok(()), "seed {seed}");
            assert_eq!(repair_and_check(w), Ok(()), "seed {seed}");
        }
    }

    #[test]
    fn role_comes_to_rest_if_all_disks_are_full() {
        for (seed, fault) in [(0, DiskFault::Full), (3, DiskFault::AlmostFull), (9, DiskFault::AlmostFull)] {
            let mut w = group(seed, |_| {});
            w.nodes().for_each(|id| set_fault(&w, id, fault));
            w.run_for(ms(5_000)).unwrap();
            let epoch = w.watch.latest_epoch();
            w.run_for(ms(12_000)).unwrap();
            assert!(w.watch.moves() < 3 && w.watch.latest_epoch() == epoch, "seed {seed}");
            assert!(
                w.latest_primary().or(w.primary()).and_then(|id| w.node_status(id)).unwrap().role
                    == tanist_protocol::NodeRole::Primary
            );
            assert_eq!(repair_and_check(w), Ok(()), "seed {seed}");
        }
    }

    /// Without data files only the switchover finds the full disk.
    #[test]
    fn former_primary_restarts_without_its_promise_and_follows() {
        for seed in [0, 4, 8] {
            let mut w = group(seed, |plan| plan.settings.fsync = "");
            set_fault(&w, OLD, DiskFault::Full);
            w.order(HostId::sentinel(0), &[b"SENTINEL", b"FAILOVER", GROUP.as_bytes()]);
            assert_eq!(hands_over(&mut w), Ok(()), "seed {seed}");
            w.end(OLD, StopKind::Process);
            set_fault(&w, OLD, DiskFault::None);
            w.start(OLD);
            assert!(w.node_status(OLD).unwrap().promised.epoch < w.watch.latest_epoch());
            w.run_for(ms(1_000)).unwrap();
            assert_eq!((w.watch.moves(), repair_and_check(w)), (1, Ok(())), "seed {seed}");
        }
    }
}
