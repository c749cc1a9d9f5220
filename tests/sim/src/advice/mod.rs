//! The stage `advice`: compares the report of `tanist doctor` with what then happens (W46 to W50).
//!
//! A run brings a group or a cluster into a random state, and reads it with the doctor's own code (`doctor`). It then repeats
//! that history once for each *trial*, which causes one fault (`predictions`) or follows the fixes (`fixes`), repairs what
//! can be repaired, and counts the acknowledged writes that are missing.

mod doctor;
mod fixes;
mod predictions;

use crate::client::GROUP;
use crate::clock::ms;
use crate::disk::{DiskFault, StopKind};
use crate::faults::choose;
use crate::host::Power;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::trace::Tracing;
use crate::world::{Failure, World};
use std::collections::BTreeSet;
use tanist_advice::{Capacity, Deployment, Report, Requirements, examine};
use tanist_protocol::NodeRole;
use tanist_types::Rng;

/// Values of `appendfsync` and `save`.
const STORAGE: [(&str, &str); 6] =
    [("always", ""), ("always", ""), ("everysec", ""), ("no", ""), ("", "1 1"), ("", "")];

/// Adapts a plan to the stage.
pub(crate) fn plan(plan: &mut Plan) {
    let rng = &mut Rng::from_seed(plan.seed ^ 0xd0c);
    (plan.tests_advice, plan.nodes) = (true, *choose(rng, &[1, 2, 2, 3, 3, 3, 3, 4, 5]));
    (plan.settings.fsync, plan.settings.save) = *choose(rng, &STORAGE);
    plan.settings.commits = plan.nodes > 1 && rng.chance(3, 4);
    plan.settings.majority = plan.settings.commits;
    plan.settings.resumes = !plan.settings.commits;
    plan.settings.silent_after = *choose(rng, &[0, 300]);
    if plan.nodes == 1 {
        plan.sentinels = 0;
    } else if rng.chance(1, 6) {
        (plan.shards, plan.nodes) = *choose(rng, &[(3, 6), (2, 6)]);
        (plan.sentinels, plan.clients, plan.settings.majority) = (0, plan.shards, false);
    }
    // A register is rarely written twice, so that no later write hides a loss.
    (plan.work.keys, plan.work.padding, plan.work.wait, plan.work.confirming) = (5_000, 0, 0, false);
    (plan.work.think, plan.work.timeout) = (ms(40), ms(500));
    // Each of these would be a further fault.
    (plan.disk.slow_ppm, plan.net.split_ppm, plan.net.jitter) = (0, 0, plan.net.jitter.min(ms(1)));
    plan.faults.kinds = vec![FaultKind::Kill, FaultKind::Save];
}

/// The state in which the doctor runs.
struct State {
    /// What has led to it, for the report of a failure.
    history: Vec<String>,
    /// The members have had the time to react to it.
    is_steady: bool,
    /// The member beside which the doctor runs.
    entry: HostId,
}

/// Returns the report of `tanist doctor` without requirements.
fn report_on(deployment: &Deployment) -> Report {
    let needs = Requirements::default();
    examine(deployment, &needs, &Capacity::estimate(&needs))
}

impl World {
    pub(crate) fn run_advice(&mut self) -> Result<(), Failure> {
        let state = self.reach_state()?;
        let Some(deployment) = self.read_deployment(state.entry) else { return Ok(()) };
        let report = report_on(&deployment);
        if self.trace.on() {
            for seen in &report.faults {
                self.trace.line(self.now, format_args!("DOCTOR {}: {}", seen.loss, seen.loss_story));
            }
        }
        let result = self
            .check_predictions(&state, &deployment, &report)
            .and_then(|()| self.check_fixes())
            .and_then(|()| self.members().try_for_each(|entry| self.check_removals(entry)));
        result.map_err(|Failure { what }| Failure {
            what: format!("{what}\n  after {:?}, with the doctor beside {}", state.history, state.entry),
        })
    }

    /// Starts the members and the clients, and causes up to three faults, which last.
    fn reach_state(&mut self) -> Result<State, Failure> {
        if self.plan.shards > 0 {
            self.introduce_nodes()?;
            self.add_replicas()?;
            self.start_clients();
        } else {
            self.boot()?;
        }
        // The sentinels find each other, and become witnesses.
        self.run_for(ms(if self.plan.sentinels > 0 { 2_500 } else { 500 }))?;
        // The other stages check that faults lose nothing. This one counts the losses.
        self.allow_any_loss();
        self.shards.is_forming = self.plan.shards > 0;
        let (mut history, mut pause) = (Vec::new(), 4_000);
        for _ in 0..*choose(&mut self.fault_rng, &[0, 1, 1, 1, 2, 2, 3]) {
            let event = self.disturb();
            pause = *choose(&mut self.fault_rng, &[5, 300, 4_000, 4_000, 4_000]);
            history.push(format!("{event}, {pause} ms"));
            self.trace.line(self.now, format_args!("STATE {event}"));
            self.run_for(ms(pause))?;
        }
        let running: Vec<HostId> = self.members().filter(|id| self.is_running(*id)).collect();
        // Only a sentinel lists the nodes of a group that are down.
        let entries: Vec<HostId> = running.iter().copied().filter(|id| !id.is_node()).collect();
        let entries = if entries.is_empty() { running } else { entries };
        let entry = if entries.is_empty() { HostId::node(0) } else { *choose(&mut self.fault_rng, &entries) };
        Ok(State { history, is_steady: pause == 4_000, entry })
    }

    /// Causes one fault, and returns its description.
    fn disturb(&mut self) -> String {
        let primary = self.holder(HostId::node(0)).filter(|_| self.fault_rng.chance(1, 4));
        let node = primary.unwrap_or_else(|| self.any_node());
        let (kind, sentinels) = (self.fault_rng.below(12), self.plan.sentinels > 0);
        match kind {
            0 => self.end(node, StopKind::Power),
            1 => _ = self.pause(node),
            2 | 3 => self.fill_disk(node),
            4 => self.nodes().for_each(|node| self.fill_disk(node)),
            5 | 6 => self.separate_from_others(&self.beside(node)),
            7 => {
                self.end(node, StopKind::Process);
                self.start(node);
            }
            8 if sentinels => {
                let sentinel = self.any_sentinel();
                self.end(sentinel, StopKind::Process);
                return format!("{sentinel} ends");
            }
            9 if sentinels => self.order_line(HostId::sentinel(0), &format!("SENTINEL FAILOVER {GROUP}")),
            _ => self.end(node, StopKind::Process),
        }
        match kind {
            0 => format!("{node} loses power"),
            1 => format!("{node} hangs"),
            2 | 3 => format!("the disk of {node} is full"),
            4 => "all disks are full".to_owned(),
            5 | 6 => format!("{:?} are cut off", self.beside(node)),
            7 => format!("{node} restarts"),
            9 if sentinels => "a switchover".to_owned(),
            _ => format!("{node} ends"),
        }
    }

    fn fill_disk(&self, node: HostId) {
        self.hosts.get(node).inspect(|host| host.disk.trouble.set(DiskFault::Full));
    }

    /// Cuts all links between these hosts and the others.
    fn separate_from_others(&mut self, inside: &[HostId]) {
        let outside: Vec<HostId> = self.hosts.ids().filter(|id| !inside.contains(id)).collect();
        self.cut(inside.iter().flat_map(|a| outside.iter().flat_map(|b| [(*a, *b), (*b, *a)])).collect());
    }

    /// The nodes and the sentinels.
    fn members(&self) -> impl Iterator<Item = HostId> + use<> {
        self.nodes().chain((0..self.plan.sentinels).map(HostId::sentinel))
    }

    fn is_running(&self, id: HostId) -> bool {
        self.hosts.get(id).is_some_and(|host| host.power == Power::Up)
    }

    /// Returns the first member on the machine of a member. Each process has an address of its own, but in most groups a sentinel
    /// shares the machine of a node, and in some the first two nodes share one.
    fn place_of(&self, id: HostId) -> HostId {
        let (seed, index) = (self.plan.seed, id.0 % 10);
        if id == HostId::node(1) && self.plan.shards == 0 && seed.is_multiple_of(7) {
            HostId::node(0)
        } else if !id.is_node() && index < self.plan.nodes && !seed.is_multiple_of(3) {
            self.place_of(HostId::node(index))
        } else {
            id
        }
    }

    /// Returns the members on the machine of a member.
    fn beside(&self, id: HostId) -> Vec<HostId> {
        self.members().filter(|other| self.place_of(*other) == self.place_of(id)).collect()
    }

    /// Returns the node whose data the group or shard of `node` continues with: its primary. If it waits for an operator, that is
    /// the node with the most data.
    fn holder(&self, node: HostId) -> Option<HostId> {
        let all: Vec<_> = self.mates(node).filter_map(|id| Some((id, self.node_status(id)?))).collect();
        let latest = all.iter().map(|(_, status)| status.accepted).max()?;
        let best = all.iter().max_by_key(|(_, status)| {
            (status.role == NodeRole::Primary && status.accepted == latest, status.log_end)
        });
        best.map(|(id, _)| *id)
    }

    /// Repeats the history of this world up to the doctor's report, and continues it with `action`. Then repairs everything but
    /// the hosts that are gone. Returns the keys whose last acknowledged write is missing.
    fn trial(
        &mut self,
        name: &str,
        action: impl FnOnce(&mut World, &State) -> Result<(), Failure>,
    ) -> Result<BTreeSet<String>, Failure> {
        let mut copy = World::new(self.plan.clone(), Tracing::Off);
        let state = copy.reach_state()?;
        std::mem::swap(&mut self.trace, &mut copy.trace);
        copy.trace.line(copy.now, format_args!("TRIAL {name}"));
        let result = action(&mut copy, &state).and_then(|()| copy.repair_and_count());
        std::mem::swap(&mut self.trace, &mut copy.trace);
        self.events += copy.events;
        self.completed += 1;
        result.map_err(|Failure { what }| Failure { what: format!("{what}\n  in the trial: {name}") })
    }

    fn repair_and_count(&mut self) -> Result<BTreeSet<String>, Failure> {
        self.set_clients_stopped(true);
        self.heal();
        self.run_for(ms(1_500))?;
        for _ in 0..16 {
            if !self.has_working_primaries() {
                self.run_for(ms(500))?;
            }
        }
        self.check_deadlock()?;
        Ok(self.lost_keys())
    }

    /// Returns the keys whose last acknowledged write is missing.
    fn lost_keys(&self) -> BTreeSet<String> {
        let holders: Vec<HostId> =
            self.nodes().take(self.plan.shards.max(1)).filter_map(|node| self.holder(node)).collect();
        let is_kept = |key: &str, done: u64| holders.iter().any(|id| self.number(*id, key) >= Some(done));
        let lost = self.oracle.acknowledged().filter(|(key, done)| !is_kept(key, *done));
        lost.map(|(key, _)| key.to_owned()).collect()
    }

    /// Runs for a second. Returns whether each client has written in that time.
    fn clients_can_write(&mut self) -> Result<bool, Failure> {
        let before = self.writes_of_clients();
        self.run_for(ms(1_000))?;
        Ok(self.writes_of_clients().iter().zip(before).all(|(now, before)| *now > before))
    }

    /// Whether the group, or each shard, has a primary that the running nodes follow.
    fn has_working_primaries(&self) -> bool {
        self.nodes().take(self.plan.shards.max(1)).all(|first| {
            let Some(primary) = self.holder(first).and_then(|id| self.node_status(id)) else { return true };
            let mut all = self.mates(first).filter_map(|id| self.node_status(id));
            primary.role == NodeRole::Primary && all.all(|status| status.history == primary.history)
        })
    }
}
