//! Short schedules in a cluster with quorum commit: one move, up to three faults just after its steps, repair, recovery.
//!
//! The faults last only milliseconds, so an operator forces the elections that timeouts would bring about in longer ones.

use crate::clock::ms;
use crate::disk::StopKind;
use crate::faults::choose;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::world::{Event, Failure, World};
use std::time::Duration;
use tanist_types::Rng;

/// About as many steps as both primaries make in a hand-over.
const STEPS: u64 = 10;

/// Turns a plan into one with short schedules of moves.
pub(crate) fn plan(plan: &mut Plan) {
    use FaultKind::{Force, Isolate, Kill, OneWay, Outage, Pair, Pause, Power, Reset, Split, Switchover};
    let (mut rng, us) = (Rng::from_seed(plan.seed ^ 0x5107), Duration::from_micros);
    let (shards, size) = *choose(&mut rng, &[(2, 2), (2, 2), (2, 2), (2, 2), (3, 2), (2, 3)]);
    (plan.shards, plan.nodes, plan.sentinels, plan.clients) = (shards, shards * size, 0, 1);
    (plan.moves_slots, plan.schedules, plan.scale) = (true, 200, 16);
    (plan.settings.commits, plan.settings.majority, plan.settings.down_after) = (true, false, 5_000);
    (plan.work.confirming, plan.work.wait, plan.work.reads_all, plan.work.deletes) = (false, 0, true, true);
    (plan.work.keys, plan.work.padding, plan.work.think, plan.work.timeout) = (1, 0, ms(8), ms(200));
    (plan.net.latency, plan.net.jitter, plan.net.resend) = (us(20), us(200), ms(4));
    (plan.disk.fsync, plan.disk.jitter, plan.disk.slow_ppm) = (us(50), us(300), 0);
    plan.net.split_ppm = if rng.chance(1, 10) { 300_000 } else { 0 };
    (plan.trouble, plan.faults.lasts) = (ms(10), ms(10));
    plan.faults.kinds = vec![Pause, Isolate, Split, Pair, OneWay, Reset, Switchover, Force];
    if rng.chance(2, 3) {
        plan.settings.fsync = "always";
        plan.faults.kinds.extend([Kill, Kill, Power, Outage]);
    }
    if rng.chance(1, 50) {
        (plan.work.shared_data, plan.schedules) = (true, 50);
    }
}

impl World {
    pub(crate) fn run_short_moves(&mut self) -> Result<(), Failure> {
        let slots = self.client_slots();
        while self.completed < self.plan.schedules {
            let (tag, slot) = choose(&mut self.fault_rng, &slots);
            let sources = self.servers_of(*slot);
            let is_target = |id: &HostId| self.mates(*id).all(|mate| !sources.contains(&mate));
            let targets: Vec<HostId> = self.nodes().filter(is_target).collect();
            let target = *choose(&mut self.fault_rng, &targets);
            let faults = *choose(&mut self.fault_rng, &[1, 1, 2, 3]);
            self.moves.strikes = (1..faults).map(|_| self.fault_rng.below(STEPS / 2)).collect();
            self.moves.strikes.push(self.fault_rng.below(STEPS));
            self.faults_enabled = true;
            self.begin_move(tag, *slot, target)?;
            let limit = self.now + 3 * self.plan.trouble;
            while self.now < limit && (self.active_faults > 0 || !self.have_moves_ended()) {
                self.run_for(ms(1))?;
            }
            self.heal();
            self.wait_until("all shards have recovered", self.recovery_timeout(), |w| w.have_primaries())?;
            self.await_owners(&slots)?;
            self.completed += 1;
        }
        Ok(())
    }

    /// Whether each shard has a primary that its other nodes follow.
    fn have_primaries(&self) -> bool {
        let leads = |id| self.cluster_of(id).is_some() && self.all_follow(id);
        self.nodes().take(self.plan.shards).all(|first| self.mates(first).any(leads))
    }

    /// Counts a step of `node` in a hand-over, and injects the fault that is due.
    pub(super) fn count_step(&mut self, node: HostId) {
        match self.moves.strikes.pop().filter(|_| self.faults_enabled) {
            Some(0) => self.strike_briefly(node),
            Some(steps) => self.moves.strikes.push(steps - 1),
            None => {}
        }
    }

    fn strike_briefly(&mut self, node: HostId) {
        self.trace.line(self.now, format_args!("FAULT after a step of {node}"));
        let mates: Vec<HostId> = self.mates(node).filter(|mate| *mate != node).collect();
        let has_files = self.plan.syncs_always();
        let fault = match self.fault_rng.below(10) {
            0 if has_files => self.end_process(node, StopKind::Process),
            1 if has_files => self.end_process(node, StopKind::Power),
            0..3 => self.cut_from_all(node),
            3 => self.pause(node),
            4 => self.cut(mates.iter().flat_map(|mate| [(node, *mate), (*mate, node)]).collect()),
            5 => {
                // It continues for some steps that its replicas miss.
                if has_files {
                    self.queue.at(self.now + self.fault_rng.between(ms(0), ms(3)), Event::Crash(node));
                }
                self.cut(mates.iter().map(|mate| (node, *mate)).collect())
            }
            6 => return self.order_line(node, "CLUSTER CANCELSLOTMIGRATIONS"),
            _ => {
                let kind = self.draw_fault();
                return self.inject_now(kind);
            }
        };
        fault.into_iter().for_each(|fault| self.start_fault(fault));
        if self.fault_rng.chance(1, 2) {
            let mate = *choose(&mut self.fault_rng, &mates);
            self.order_line(mate, "CLUSTER FAILOVER FORCE");
        }
    }
}
