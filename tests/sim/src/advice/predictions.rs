//! Causes each fault of the doctor's table, and compares the lost writes with the prediction (W46, W47).

use super::State;
use crate::clock::ms;
use crate::disk::StopKind;
use crate::faults::choose;
use crate::host::Process;
use crate::net::HostId;
use crate::node::NodeProcess;
use crate::world::{Failure, World};
use std::collections::BTreeSet;
use tanist_advice::{Deployment, Fault, Loss, Prediction, Report};

/// The circumstances of a fault.
#[derive(Clone, Copy, Debug)]
struct Timing {
    /// The replicas lack the last writes, and a power failure drops all that is not synced.
    lags: bool,
    /// The disks are busy before a crash or a power failure.
    stalls: bool,
    /// The primary restarts only after six seconds, instead of at once.
    is_long: bool,
    /// The members that were down return during the fault, and after a power failure before the other nodes.
    others_return: bool,
}

const SUDDEN: Timing = Timing { lags: false, stalls: false, is_long: false, others_return: false };

/// A prediction must hold for each of these.
const TIMINGS: [Timing; 5] = [
    Timing { lags: true, is_long: true, ..SUDDEN },
    Timing { is_long: true, others_return: true, ..SUDDEN },
    Timing { stalls: true, ..SUDDEN },
    Timing { lags: true, ..SUDDEN },
    Timing { lags: true, stalls: true, is_long: true, ..SUDDEN },
];

impl World {
    pub(super) fn check_predictions(
        &mut self,
        state: &State,
        deployment: &Deployment,
        report: &Report,
    ) -> Result<(), Failure> {
        let is_informed = state.is_steady && self.shows_all_writes(deployment)?;
        let mut doomed = None;
        for prediction in &report.faults {
            if prediction.loss == Loss::None {
                self.check_no_loss(prediction, state, &mut doomed)?;
            } else if is_informed && !prediction.loss_story.contains("is down and no member") {
                // The doctor cannot know whether such a node has ever had the list of members.
                self.check_possible_loss(prediction)?;
            }
        }
        Ok(())
    }

    /// Whether the doctor has read every node that runs, and the clients of all shards can write. Otherwise it must assume
    /// the worst about a node that it has not read, or about the writes after a repair.
    fn shows_all_writes(&mut self, deployment: &Deployment) -> Result<bool, Failure> {
        let is_read =
            |id| deployment.node(&super::doctor::name_of(id)).is_some_and(|node| node.member.is_up());
        let is_complete = self.nodes().all(|id| is_read(id) || self.node(id).is_none());
        Ok(is_complete && self.clients_can_write()?)
    }

    /// W46: the fault loses no write, wherever it hits. `doomed` has the writes that are lost even without it, once needed.
    fn check_no_loss(
        &mut self,
        prediction: &Prediction,
        state: &State,
        doomed: &mut Option<BTreeSet<String>>,
    ) -> Result<(), Failure> {
        for victim in self.victims(prediction.fault) {
            // A delay of the replicas would let a state that is still changing become another one.
            let timing = if state.is_steady { *choose(&mut self.fault_rng, &TIMINGS) } else { SUDDEN };
            let lost = self.try_fault(prediction.fault, victim, timing, 0)?;
            if !lost.is_empty() && doomed.is_none() {
                *doomed = Some(self.trial("no fault", |_, _| Ok(()))?);
            }
            if let Some(key) = doomed.iter().find_map(|doomed| lost.difference(doomed).next()) {
                let (fault, story) = (prediction.fault, &prediction.loss_story);
                let what = format!(
                    "W46: {key} is lost when {fault} ({victim}), but the doctor predicts no loss: {story}"
                );
                return Err(Failure { what });
            }
        }
        Ok(())
    }

    /// W47: the fault loses a write if it hits the right place at a bad time.
    fn check_possible_loss(&mut self, prediction: &Prediction) -> Result<(), Failure> {
        // Whether a busy disk holds acknowledged writes back is a matter of chance, so each round begins a little later.
        for (round, timing) in (0..4).flat_map(|round| TIMINGS.map(|timing| (round, timing))) {
            for victim in self.victims(prediction.fault) {
                if !self.try_fault(prediction.fault, victim, timing, round)?.is_empty() {
                    return Ok(());
                }
            }
        }
        let Prediction { fault, loss, loss_story, .. } = prediction;
        Err(Failure {
            what: format!("W47: nothing is lost when {fault}, but the doctor predicts {loss}: {loss_story}"),
        })
    }

    /// Returns a node of each place that a fault can hit, the primaries first.
    fn victims(&self, fault: Fault) -> Vec<HostId> {
        let mut nodes: Vec<HostId> = self.nodes().collect();
        nodes.sort_by_key(|id| self.holder(*id) != Some(*id));
        let mut places = BTreeSet::new();
        nodes.retain(|id| match fault {
            Fault::Process => self.is_running(*id),
            Fault::Power => places.insert(HostId::NOWHERE),
            _ => places.insert(self.place_of(*id)),
        });
        nodes
    }

    fn try_fault(
        &mut self,
        fault: Fault,
        victim: HostId,
        timing: Timing,
        round: u64,
    ) -> Result<BTreeSet<String>, Failure> {
        self.trial(&format!("{fault} ({victim}), {timing:?}"), |w, _| {
            w.run_for(ms(100 * round))?;
            w.cause(fault, victim, timing)
        })
    }

    fn cause(&mut self, fault: Fault, victim: HostId, timing: Timing) -> Result<(), Failure> {
        let hit: Vec<HostId> = match fault {
            Fault::Process => vec![victim],
            Fault::Power => self.members().collect(),
            _ => self.beside(victim),
        };
        let primary = self.holder(victim).unwrap_or(victim);
        let absent: Vec<HostId> = self.members().filter(|id| !self.is_running(*id)).collect();
        if timing.stalls && matches!(fault, Fault::Process | Fault::Power) {
            self.stall_disks(&hit, primary)?;
        }
        if timing.lags && hit.contains(&primary) && !fault.is_partition() {
            self.delay_replicas(primary, |id| fault == Fault::Power || !hit.contains(&id))?;
        }
        match fault {
            Fault::Process | Fault::Power => {
                let how = if fault == Fault::Power { StopKind::Power } else { StopKind::Process };
                for host in hit
                    .iter()
                    .filter(|_| timing.lags && how == StopKind::Power)
                    .filter_map(|id| self.hosts.get(*id))
                {
                    host.disk.volume.borrow().drop_unsynced_data();
                }
                hit.iter().for_each(|id| self.end(*id, how));
                let is_late = |id: &HostId| {
                    *id == primary || timing.others_return && id.is_node() && !absent.contains(id)
                };
                hit.iter().filter(|id| !is_late(id)).for_each(|id| self.start(*id));
                if timing.others_return {
                    self.bring_back(&absent);
                }
                self.run_for(ms(if timing.is_long { 6_000 } else { 1 }))?;
                hit.iter().for_each(|id| self.start(*id));
            }
            Fault::Host | Fault::Zone => {
                hit.iter().for_each(|id| self.end(*id, StopKind::Power));
                self.kept_down.extend(hit);
            }
            Fault::HostCutOff | Fault::ZoneCutOff => {
                let clients = (0..self.plan.clients).map(HostId::client);
                let clients = clients.filter(|id| self.plan.shards > 0 || id.0 % 2 == 0);
                self.separate_from_others(&Vec::from_iter(clients.chain(hit)));
            }
        }
        if timing.others_return {
            self.bring_back(&absent);
        }
        self.run_for(ms(if timing.others_return { 6_000 } else { 2_500 }))
    }

    /// Starts or resumes the members that did not run, unless their hosts are gone.
    fn bring_back(&mut self, members: &[HostId]) {
        for id in members {
            self.resume(*id);
            self.start(*id);
        }
    }

    /// Slows the disks of these nodes down. Waits for up to six seconds until writes are acknowledged while that of the primary is busy.
    fn stall_disks(&mut self, nodes: &[HostId], primary: HostId) -> Result<(), Failure> {
        nodes.iter().filter_map(|id| self.node_process(*id)).for_each(NodeProcess::stall_disk);
        let progress =
            |w: &World| (w.oracle.tally.done, w.node_process(primary).map(NodeProcess::file_changes));
        for _ in 0..60 {
            let (writes, changes) = progress(self);
            self.run_for(ms(100))?;
            if progress(self).0 >= writes + 3 && progress(self).1 == changes {
                break;
            }
        }
        Ok(())
    }

    pub(crate) fn node_process(&self, id: HostId) -> Option<&NodeProcess> {
        if let Some(Process::Node(node)) = &self.hosts.get(id)?.process { Some(node) } else { None }
    }

    /// Keeps the next writes of a primary from some replicas, and discards them as if they had never left its process.
    fn delay_replicas(
        &mut self,
        primary: HostId,
        is_delayed: impl Fn(HostId) -> bool,
    ) -> Result<(), Failure> {
        let replicas: Vec<HostId> =
            self.mates(primary).filter(|id| *id != primary && is_delayed(*id)).collect();
        let links = self.cut(replicas.iter().map(|id| (primary, *id)).collect());
        self.run_for(ms(150))?;
        replicas.iter().for_each(|id| self.net.discard(primary, *id));
        links.into_iter().for_each(|links| self.repair(links));
        Ok(())
    }
}
