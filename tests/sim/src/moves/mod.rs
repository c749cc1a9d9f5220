//! A cluster whose operator moves the clients' slots again and again, with each of the commands for that.
//!
//! Besides the faults of the plan, a fault follows some of the steps of the hand-overs. Each step takes about a
//! millisecond, so random faults would rarely hit one.

pub(crate) mod short;

use crate::client::fill;
use crate::clock::ms;
use crate::disk::StopKind;
use crate::faults::choose;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::shards::hash_tag;
use crate::world::{Event, Failure, NODE_PORT, World};
use std::collections::BTreeMap;
use tanist_cluster::{Cluster, Route};
use tanist_node::Node;
use tanist_types::{HashSlot, SlotSet};

/// Turns a plan into one with moves.
pub(crate) fn plan(plan: &mut Plan) {
    use FaultKind::{Save, Shutdown, Switchover};
    crate::shards::plan(plan);
    (plan.moves_slots, plan.scale, plan.work.shared_data, plan.work.deletes) = (true, 16, true, true);
    (plan.trouble, plan.faults.every, plan.faults.lasts) = (ms(8_000), ms(1_000), ms(1_000));
    plan.faults.kinds.push(Save);
    // Without faults that justify it, an asynchronous shard must lose nothing either.
    if plan.faults.kinds.contains(&Shutdown) && plan.faults.kinds.len() == 2 {
        plan.faults.kinds = vec![Switchover, Save];
    }
}

/// How far a primary has got in its hand-overs.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Step {
    /// Whether it copies, holds, imports, and waits for the map.
    flags: [bool; 4],
    /// The words of its ledger for these hand-overs.
    ready: Option<String>,
    released: Option<String>,
    hidden: SlotSet,
}

impl Step {
    fn of(cluster: &Cluster) -> Step {
        let (hidden, flags) = (
            cluster.hidden_slots(),
            [
                cluster.is_copying(),
                cluster.held_slots().is_some(),
                cluster.is_importing(),
                cluster.awaits_owner(),
            ],
        );
        let ledger = if hidden.is_empty() { None } else { cluster.encode_ledger() }.unwrap_or_default();
        let field = |name| ledger.split(' ').find_map(|word| word.strip_prefix(name)).map(str::to_owned);
        Step { flags, ready: field("ready="), released: field("released="), hidden }
    }
}

/// What the run has seen of the hand-overs.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    /// The last step of each node, if that was a primary then.
    steps: BTreeMap<HostId, Step>,
    /// The digest of the slots of each hand-over on the side that has first reached its decision.
    digests: BTreeMap<String, String>,
    /// Number of hand-overs that a source has released.
    pub(crate) released: u64,
    /// The last source that has taken released slots back.
    reclaimer: Option<HostId>,
    /// The node that has just made a step; cleared by the reader.
    pub(crate) stepped: Option<HostId>,
    /// In a short schedule, the number of steps until each of its remaining faults, the last one first.
    strikes: Vec<u64>,
}

impl Moves {
    /// W33: the keys that a source releases are those that its target has. Neither may change them from the end mark on.
    pub(crate) fn observe(&mut self, id: HostId, node: &Node) -> Result<(), String> {
        let Some(step) = node.cluster().filter(|_| !node.is_replica()).map(Step::of) else {
            self.steps.remove(&id);
            return Ok(());
        };
        let before = self.steps.insert(id, step.clone()).unwrap_or_default();
        if before == step {
            return Ok(());
        }
        self.stepped = Some(id);
        self.released += u64::from(step.released.is_some() && step.released != before.released);
        let slots_of =
            |handover: &str| handover.rsplit('/').next().and_then(SlotSet::parse).unwrap_or_default();
        let serves = |slot| node.cluster().is_some_and(|cluster| cluster.route(slot) == Route::Here);
        if before.released.is_some_and(|ended| step.released.is_none() && slots_of(&ended).iter().any(serves))
        {
            self.reclaimer = Some(id);
        }
        for handover in [&step.ready, &step.released].into_iter().flatten() {
            let slots = slots_of(handover);
            if Some(handover) == step.released.as_ref() && slots.iter().any(serves) {
                return Err(format!("W33: {id} serves the slots {slots}, which it has released"));
            }
            let digest = node.digest_of(&|key| slots.contains(HashSlot::of(key)));
            if *self.digests.entry(handover.clone()).or_insert_with(|| digest.clone()) != digest {
                return Err(format!(
                    "W33: {id} has other keys in the slots {slots} than the target had at the end mark"
                ));
            }
        }
        Ok(())
    }
}

impl World {
    fn cluster_of(&self, id: HostId) -> Option<&Cluster> {
        self.node(id).filter(|node| !node.is_replica())?.cluster()
    }

    /// Returns the primaries that serve a slot.
    fn servers_of(&self, slot: HashSlot) -> Vec<HostId> {
        self.nodes()
            .filter(|id| self.cluster_of(*id).is_some_and(|cluster| cluster.route(slot) == Route::Here))
            .collect()
    }

    fn client_slots(&self) -> Vec<(String, HashSlot)> {
        let tags = (0..self.plan.clients.min(self.plan.work.first_member_reader))
            .map(|client| hash_tag(client, &self.plan));
        tags.map(|tag| (tag.clone(), HashSlot::of(tag.as_bytes()))).collect()
    }

    /// Gives the slot of each client large keys of all types, and a key that is never written again.
    pub(crate) fn fill_slots(&mut self) -> Result<(), Failure> {
        for (tag, slot) in self.client_slots() {
            let kept = ["SET", &format!("{tag}kept"), "1"].map(str::to_owned).to_vec();
            let shared = if self.plan.work.shared_data { fill(&self.plan.work, &tag) } else { Vec::new() };
            self.servers_of(slot)
                .into_iter()
                .for_each(|owner| self.order_all(owner, &[vec![kept.clone()], shared.clone()].concat()));
        }
        self.run_for(ms(1_500))
    }

    /// Moves slots and injects faults for the time of the plan, and then repairs everything.
    pub(crate) fn reshard_with_faults(&mut self) -> Result<(), Failure> {
        if self.plan.faults.is_harmless() {
            self.assign_moving_slot_again()?;
        }
        self.faults_enabled = true;
        self.schedule_first_fault();
        let (until, slots) = (self.now + self.plan.trouble, self.client_slots());
        while self.now < until {
            let (pause, (tag, slot)) =
                (self.fault_rng.between(ms(0), ms(120)), choose(&mut self.fault_rng, &slots));
            self.run_for(pause)?;
            let target = self.any_node();
            self.begin_move(tag, *slot, target)?;
        }
        self.heal();
        Ok(())
    }

    /// Sends the commands of a tool, which may stop after any of them, for a move to the shard of `target`. It may take a
    /// replaced primary for the owner.
    fn begin_move(&mut self, tag: &str, slot: HashSlot, target: HostId) -> Result<(), Failure> {
        let sources = self.servers_of(slot);
        let Some(target) =
            self.mates(target).find(|id| self.cluster_of(*id).is_some()).filter(|_| !sources.is_empty())
        else {
            return Ok(());
        };
        let source = *choose(&mut self.fault_rng, &sources);
        let id_of = |id| self.cluster_of(id).map(|cluster| cluster.own().id.to_string()).unwrap_or_default();
        let (from, to, address) = (id_of(source), id_of(target), target.address());
        // A short schedule has no earlier move to cancel.
        let (kinds, pause) = if self.plan.schedules > 0 { (7, ms(1)) } else { (8, ms(10)) };
        let steps = match self.fault_rng.below(kinds) {
            0..3 => vec![(source, format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {to}"))],
            3..5 => vec![(target, format!("CLUSTER MIGRATION IMPORT {slot} {slot}"))],
            5..7 => vec![
                (target, format!("CLUSTER SETSLOT {slot} IMPORTING {from}")),
                (source, format!("CLUSTER SETSLOT {slot} MIGRATING {to}")),
                (source, format!("MIGRATE {address} {NODE_PORT} {tag}kept 0 100")),
                (target, format!("CLUSTER SETSLOT {slot} NODE {to}")),
                (source, format!("CLUSTER SETSLOT {slot} NODE {to}")),
            ],
            _ => vec![
                (source, "CLUSTER CANCELSLOTMIGRATIONS".to_owned()),
                (target, "CLUSTER MIGRATION CANCEL ALL".to_owned()),
            ],
        };
        for (i, (node, line)) in steps.into_iter().enumerate() {
            // A tool stops after an error. Without `IMPORTING`, its `NODE` would take the slot from a shard that is down.
            if i == 3 && !self.cluster_of(target).is_some_and(|cluster| cluster.is_open(slot)) {
                break;
            }
            self.order_line(node, &line);
            self.run_for(pause)?;
            if self.fault_rng.chance(1, 8) {
                break;
            }
        }
        Ok(())
    }

    /// Lets a fault follow a step of a hand-over: on that primary, or between it and other nodes.
    pub(crate) fn maybe_strike(&mut self, node: HostId) {
        if self.plan.schedules > 0 {
            return self.count_step(node);
        }
        let has_room = self.active_faults <= self.plan.faults.at_once;
        if !self.faults_enabled
            || self.plan.faults.is_harmless()
            || !has_room
            || !self.fault_rng.chance(1, 25)
        {
            return;
        }
        self.trace.line(self.now, format_args!("FAULT after a step of {node}"));
        self.disrupt();
        let mates: Vec<HostId> = self.mates(node).filter(|mate| *mate != node).collect();
        let fault = match self.fault_rng.below(6) {
            0 => self.end_process(node, StopKind::Process),
            1 if self.plan.faults.kinds.contains(&FaultKind::Power) => {
                self.end_process(node, StopKind::Power)
            }
            1 | 2 => self.cut_from_all(node),
            3 => self.pause(node),
            4 => self.cut(mates.iter().flat_map(|mate| [(node, *mate), (*mate, node)]).collect()),
            _ => {
                // It continues for some steps that its replicas miss.
                self.queue.at(self.now + self.fault_rng.between(ms(1), ms(30)), Event::Crash(node));
                self.cut(mates.iter().map(|mate| (node, *mate)).collect())
            }
        };
        fault.into_iter().for_each(|fault| self.start_fault(fault));
    }

    /// HO5: an operator assigns a slot once more to a source that is copying it. The slot has no owner for a moment, so no
    /// fault and no other tool may come in between.
    fn assign_moving_slot_again(&mut self) -> Result<(), Failure> {
        let (source, target, slot) = (HostId::node(0), HostId::node(1), self.client_slots()[0].1);
        let to = self.cluster_id(target);
        self.order_line(source, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE {slot} {slot} NODE {to}"));
        // The hand-over waits for them.
        let replicas: Vec<HostId> = self.mates(source).skip(1).collect();
        replicas.iter().for_each(|id| _ = self.pause(*id));
        let limit = self.now + ms(120);
        while !self.cluster_of(source).is_some_and(Cluster::is_copying) && self.now < limit {
            self.run_for(ms(1))?;
        }
        let (delete, add) = (format!("CLUSTER DELSLOTS {slot}"), format!("CLUSTER ADDSLOTS {slot}"));
        let lines = ["MULTI", &delete, &add, &delete, &add, "EXEC"];
        self.order_all(source, &lines.map(|line| line.split(' ').map(str::to_owned).collect()));
        self.run_for(ms(30))?;
        replicas.into_iter().for_each(|id| self.resume(id));
        self.run_for(ms(3_000))
    }

    /// Kills a process, unless the faults have ended.
    pub(crate) fn crash(&mut self, node: HostId) {
        if self.faults_enabled
            && let Some(fault) = self.end_process(node, StopKind::Process)
        {
            self.start_fault(fault);
        }
    }

    /// A delayed command of the operator can begin another one.
    pub(crate) fn have_moves_ended(&self) -> bool {
        self.nodes().filter_map(|id| self.cluster_of(id)).all(|cluster| !cluster.has_moves())
    }

    /// W10: every hand-over finishes or aborts by itself, and all maps name the only node that serves a slot.
    pub(crate) fn await_end_of_moves(&mut self) -> Result<(), Failure> {
        let slots = if self.plan.moves_slots { self.client_slots() } else { return Ok(()) };
        self.await_owners(&slots)
    }

    fn await_owners(&mut self, slots: &[(String, HashSlot)]) -> Result<(), Failure> {
        self.wait_until("the moves have ended, and each slot has one owner", ms(40_000), |w| {
            let has_one_owner = |(_, slot): &(String, HashSlot)| {
                let [owner] = w.servers_of(*slot)[..] else { return false };
                let owner = w.cluster_of(owner).map(|cluster| cluster.own().id);
                w.nodes().filter_map(|id| w.node(id)?.cluster()).all(|cluster| match cluster.route(*slot) {
                    Route::Here => Some(cluster.own().id) == owner,
                    Route::Moved(record) | Route::Asked(record) => Some(record.id) == owner,
                    Route::Held | Route::Undecided | Route::Unassigned => false,
                })
            };
            w.have_moves_ended() && slots.iter().all(has_one_owner)
        })
    }

    /// W34: the owners have the keys that were kept or created, and none that was deleted. No other shard has a copy.
    pub(crate) fn check_moved_keys(&mut self) -> Result<(), Failure> {
        if let Some(source) = self.moves.reclaimer.filter(|_| self.plan.faults.is_harmless()) {
            let what = format!(
                "W33: without a fault, the target lacked its copy of slots that {source} had released"
            );
            return Err(Failure { what });
        }
        let kept: Vec<String> =
            self.client_slots().into_iter().map(|(tag, _)| format!("{tag}kept")).collect();
        let is_lossless = self.plan.keeps_acknowledged() || self.plan.faults.is_harmless();
        // Every copy of a shard has such an old key, unless a restart has emptied it.
        let kept =
            kept.iter().filter(|_| is_lossless || self.plan.syncs_always()).map(|key| (key.as_str(), true));
        for (key, must_exist) in kept.chain(self.oracle.temporaries()) {
            for primary in
                self.primaries().into_iter().flatten().filter(|id| is_lossless || self.owns(*id, key))
            {
                let exists = self.node(primary).is_some_and(|node| node.string(key.as_bytes()).is_some());
                if exists != (must_exist && self.owns(primary, key)) {
                    return Err(Failure {
                        what: format!(
                            "W34: {primary} {} the key {key}",
                            if exists { "has" } else { "lacks" }
                        ),
                    });
                }
            }
        }
        Ok(())
    }
}
