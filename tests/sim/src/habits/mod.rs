//! The stage `habits`: an operator attaches, stops and replaces nodes without a thought for quorum commit, also during faults.
//!
//! - W61: writes return after each step, unless faults have added up to one of the three outages.
//! - W62: the list then has the running nodes that should count, and the group survives the loss of its primary.
//! - W63: a member that returns without any file acknowledges no write before it has joined its group.
//!
//! `operator` has the habits, and `steps` what they are made of.

mod operator;
mod steps;

use crate::clock::ms;
use crate::faults::choose;
use crate::net::HostId;
use crate::plan::{FaultKind, Plan};
use crate::world::{Failure, World};
use std::collections::VecDeque;
use tanist_replication::{LogEnd, Members};
use tanist_types::Rng;

/// Number of hosts for data nodes, of which at most five run.
const HOSTS: usize = 9;
/// Number of habits in a run.
const HABITS: usize = 2;

/// The state of the operator's work.
#[derive(Debug, Default)]
pub(crate) struct Habits {
    /// The hosts without a node, the one that was stopped first at the front.
    free: VecDeque<HostId>,
    /// The nodes that were stopped since the group was last whole, with the end and the members of their logs.
    stopped: Vec<(HostId, LogEnd, Option<Members>)>,
    /// The running nodes that `auto` does not count.
    unfit: Vec<HostId>,
    /// Whether faults are injected during the present habit.
    has_faults: bool,
}

/// Draws the value of `quorum-commit`, the persistence and the faults.
pub(crate) fn plan(plan: &mut Plan) {
    use FaultKind::{Isolate, Kill, OneWay, Pair, Pause, Power, Reset, Switchover};
    let mut rng = Rng::from_seed(plan.seed ^ 0x4ab1);
    (plan.nodes, plan.tests_habits, plan.clients) = (HOSTS, true, 2);
    (plan.work.confirming, plan.work.reads_all, plan.work.wait) = (false, true, 0);
    (plan.work.think, plan.work.timeout, plan.work.padding) = (ms(60), ms(500), 0);
    (plan.disk.slow_ppm, plan.faults.at_once, plan.faults.every) = (0, 1, ms(1_000));
    let settings = &mut plan.settings;
    (settings.commits, settings.is_auto, settings.resumes) = (true, !plan.seed.is_multiple_of(3), true);
    settings.fsync = ["always", "always", "everysec", ""][rng.below(4) as usize];
    settings.lease = [0, 0, 400][rng.below(3) as usize];
    plan.faults.kinds = vec![Pause, Isolate, Pair, OneWay, Reset, Switchover];
    // Any other node loses its vote in a crash.
    if settings.fsync == "always" {
        plan.faults.kinds.extend([Kill, Kill, Power]);
    }
}

impl World {
    /// Starts a group of three, and lets the operator work on it.
    pub(crate) fn run_habits(&mut self) -> Result<(), Failure> {
        self.habits.free = self.nodes().skip(3).collect();
        self.kept_down.extend(&self.habits.free);
        self.boot_without_operator()?;
        for round in 1..=HABITS {
            let &(name, habit) = choose(&mut self.fault_rng, &operator::habits(&self.plan, round == HABITS));
            self.habits.has_faults = self.fault_rng.chance(1, 2);
            self.trace.line(self.now, format_args!("HABIT {name}, with faults: {}", self.habits.has_faults));
            let named = |Failure { what }| Failure { what: what.replacen(':', &format!(": {name}:"), 1) };
            match habit(self) {
                Err(failure) if failure.what == OUTAGE => return self.finish_after_outage().map_err(named),
                result => result.and_then(|()| self.check_group()).map_err(named)?,
            }
        }
        self.finish()
    }

    /// With `auto`, no command begins quorum commit. The clients start when it counts all nodes.
    fn boot_without_operator(&mut self) -> Result<(), Failure> {
        let (clients, servers): (Vec<HostId>, Vec<HostId>) = self.hosts.ids().partition(|id| id.is_client());
        let (nodes, sentinels) = servers.split_at(HOSTS);
        nodes.iter().for_each(|id| self.start(*id));
        self.run_for(ms(3_000))?;
        if !self.plan.settings.is_auto {
            self.order(HostId::node(0), &[b"CONFIG", b"SET", b"quorum-commit", b"yes"]);
            self.run_for(ms(500))?;
        } else if self.list_of(HostId::node(0)).is_some() {
            return Err(Failure { what: "W62: `auto` has begun without sentinels".into() });
        }
        sentinels.iter().for_each(|id| self.start(*id));
        self.await_members()?;
        // The members record that they rely on their disks, and the sentinels find each other.
        self.run_for(ms(3_000))?;
        clients.into_iter().for_each(|id| self.start(id));
        self.await_writes_after("the start")
    }

    fn running(&self) -> Vec<HostId> {
        self.nodes().filter(|id| !self.kept_down.contains(id)).collect()
    }

    fn list_of(&self, id: HostId) -> Option<Members> {
        self.node(id)?.quorum_status().lineage.members().cloned()
    }

    /// W62: waits until all running nodes have the list that should follow from them.
    fn await_members(&mut self) -> Result<(), Failure> {
        let fit = Vec::from_iter(self.running().into_iter().filter(|id| !self.habits.unfit.contains(id)));
        let size = tanist_protocol::members_among(fit.len());
        let is_right = |w: &World, list: &Members| {
            let counts =
                |id: &&HostId| w.node(**id).is_some_and(|node| list.contains(node.quorum_status().node));
            list.nodes().len() == size
                && fit.iter().filter(counts).count() == size
                && list.witnesses().len() == if size == 2 { 3 } else { 0 }
                && list.dropped().is_none()
        };
        let mut since = self.now;
        let result = self.wait_until(&format!("{size} of {fit:?} are the members"), ms(40_000), |w| {
            let has_list = |id: &HostId| w.list_of(*id).is_some_and(|list| is_right(w, &list));
            if !w.is_settled() || !fit.iter().all(has_list) {
                since = w.now;
            }
            w.now.since(since) >= ms(300)
        });
        self.habits.stopped.clear();
        self.watch.detached.clear();
        result.map_err(|failure| renamed(failure, "W62"))
    }

    /// W62: the list is right, and writes continue without the primary.
    fn check_group(&mut self) -> Result<(), Failure> {
        self.await_members()?;
        let Some(primary) = self.primary().filter(|_| self.running().len() - self.habits.unfit.len() > 1)
        else {
            return Ok(());
        };
        // The sentinels poll a new replica, and its disk counts, only after some time.
        self.run_for(ms(2_000))?;
        self.cut_from_all(primary);
        let result = self.await_writes_within("the loss of the primary", ms(10_000));
        self.heal();
        result.map_err(|failure| renamed(failure, "W62"))?;
        self.await_members()
    }

    fn await_writes_within(&mut self, cause: &str, timeout: std::time::Duration) -> Result<(), Failure> {
        self.run_for(ms(200))?;
        let done = self.oracle.tally.done;
        self.wait_until(&format!("clients can write after {cause}"), timeout, |w| {
            w.oracle.tally.done >= done + 3
        })
    }

    /// W61: repairs all faults, and waits for writes. An outage ends the habit.
    fn await_writes_after(&mut self, cause: &str) -> Result<(), Failure> {
        if !self.habits.has_faults {
            return self.await_writes_within(cause, ms(4_000)).map_err(|failure| renamed(failure, "W61"));
        }
        self.heal();
        let result = self.await_writes_within(cause, self.recovery_timeout());
        if result.as_ref().is_err_and(|failure| failure.what.starts_with("W10")) && self.has_outage() {
            return Err(Failure { what: OUTAGE.into() });
        }
        result.map_err(|failure| renamed(failure, "W61"))
    }

    /// Whether the only copy is down, or most members are, by the latest list of all nodes or of the running ones.
    fn has_outage(&self) -> bool {
        let logs = self
            .running()
            .into_iter()
            .filter_map(|id| Some((self.node_status(id)?.log_end, self.list_of(id)?)));
        let running = logs.max_by_key(|(end, _)| *end);
        let stopped = self.habits.stopped.iter().filter_map(|(_, end, list)| Some((*end, list.clone()?)));
        let later = stopped.filter(|(end, _)| running.as_ref().is_none_or(|(own, _)| end > own));
        let runs = |id| {
            self.running().iter().filter_map(|host| self.node(*host)).any(|it| it.quorum_status().node == id)
        };
        let is_down =
            |(_, list): (LogEnd, Members)| !list.is_majority(runs, |_| true) || !list.in_sync().any(runs);
        running.clone().into_iter().chain(later).any(is_down)
    }

    /// W61: writes return when the operator starts the stopped nodes again.
    fn finish_after_outage(&mut self) -> Result<(), Failure> {
        self.trace.line(self.now, format_args!("OPERATOR ends an outage"));
        let stopped = Vec::from_iter(self.habits.stopped.iter().map(|(id, ..)| *id));
        for id in stopped {
            self.kept_down.remove(&id);
            self.start(id);
        }
        let result = self.await_writes_within("the return of the stopped nodes", self.recovery_timeout());
        result.map_err(|failure| renamed(failure, "W61"))?;
        self.finish()
    }
}

/// Ends a habit that has led to one of the outages.
const OUTAGE: &str = "outage";

/// Gives the timeout of a wait the name of an invariant.
pub(crate) fn renamed(Failure { what }: Failure, name: &str) -> Failure {
    Failure { what: what.strip_prefix("W10").map_or(what.clone(), |rest| format!("{name}{rest}")) }
}
