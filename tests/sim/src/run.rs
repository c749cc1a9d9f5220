//! The phases of a run: start the group, inject faults, repair everything, wait for recovery, and compare
//! the data of the nodes with the clients' records.

use crate::client::{GROUP, fill, is_pair, number_in, second_key};
use crate::clock::ms;
use crate::host::Process;
use crate::leaders::Reach;
use crate::net::HostId;
use crate::oracle::Tally;
use crate::plan::{FaultKind, Plan};
use crate::trace::Tracing;
use crate::world::{Failure, NODE_PORT, World};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_node::{Node, NodeStatus};
use tanist_protocol::{LinkState, NodeRole};
use tanist_replication::Address;
use tanist_types::{LogPos, Mono, ReplId};

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Report {
    /// The plan.
    pub plan: Plan,
    /// The failure and its simulated time, if any.
    pub failure: Option<(Mono, Failure)>,
    /// Number of completed schedules.
    pub schedules: u64,
    /// Number of events.
    pub events: u64,
    /// Number of trace lines and their hash; zeros without a trace.
    pub trace: (u64, u64),
    /// The last lines of the trace.
    pub last: Vec<String>,
    /// The clients' counters.
    pub tally: Tally,
}

/// Runs the plan of a seed.
#[must_use]
pub fn run(seed: u64, tracing: Tracing) -> Report {
    run_plan(Plan::of(seed), tracing)
}

/// Runs a plan.
#[must_use]
pub fn run_plan(plan: Plan, tracing: Tracing) -> Report {
    let mut world = World::new(plan.clone(), tracing);
    let result = world.run_phases();
    Report {
        plan,
        failure: result.err().map(|f| (world.now, f)),
        schedules: world.completed.max(1),
        events: world.events,
        trace: world.trace.digest(),
        last: world.trace.last().map(str::to_owned).collect(),
        tally: Tally {
            handovers: world.moves.released,
            differences: world.watch.samples.compared,
            ..world.oracle.tally
        },
    }
}

/// B7: whether a node has neither received a log nor had replicas, as after the loss of its disk.
fn is_blank(s: &NodeStatus<'_>) -> bool {
    let has_shared = if s.role == NodeRole::Primary { s.ex_primary.is_some() } else { s.log_end.pos.0 > 0 };
    s.accepted.0 == 0 && !has_shared
}

impl World {
    fn run_phases(&mut self) -> Result<(), Failure> {
        if self.plan.has_twins {
            self.oracle.tally.done += crate::twins::run(self.plan.seed).map_err(|what| Failure { what })?;
            return Ok(());
        }
        if self.plan.tests_advice {
            return self.run_advice();
        }
        if self.plan.tests_removals {
            return self.run_removals();
        }
        if self.plan.tests_habits {
            return self.run_habits();
        }
        if self.plan.shards > 0 {
            return self.run_cluster();
        }
        if self.plan.groups > 1 {
            return self.run_mixups();
        }
        self.boot()?;
        if self.plan.tests_settings {
            return self.test_settings();
        }
        if self.plan.schedules > 0 {
            self.run_schedules()?;
            // A primary can also lose its majority for good after its election.
            return if self.loss_accepted { Ok(()) } else { self.finish_unless_stuck() };
        }
        if self.plan.work.shared_data {
            self.order_all(HostId::node(0), &fill(&self.plan.work, ""));
            self.run_for(ms(100))?;
        }
        if self.plan.has_names {
            self.fail_over_without_names()?;
        }
        if self.plan.has_wrong_addresses {
            self.cut_off_with_wrong_addresses()?;
            self.roll_out_a_sentinel()?;
            self.cut_off_with_a_local_name()?;
        }
        if self.plan.tests_rejoins {
            self.test_rejoins()?;
        }
        if self.plan.tests_busy {
            self.test_busy()?;
        }
        if self.plan.tests_laggards {
            self.test_laggards()?;
        }
        if self.plan.tests_witnesses {
            self.test_witnesses()?;
        }
        if self.plan.has_standby {
            self.start_standby()?;
        }
        self.run_with_faults()?;
        self.recover()?;
        self.check_moves();
        self.finish()?;
        if self.plan.has_standby { self.check_standby() } else { Ok(()) }
    }

    /// Injects faults for the time of the plan, and then repairs everything.
    pub(crate) fn run_with_faults(&mut self) -> Result<(), Failure> {
        self.faults_enabled = true;
        self.schedule_first_fault();
        let until = self.now + self.plan.trouble;
        while self.now < until {
            self.run_for(ms(250))?;
            self.compare()?;
        }
        self.heal();
        Ok(())
    }

    /// Many short schedules in the same group: a few faults in quick succession, repair, recovery. Starting a group
    /// takes longer than most of them.
    fn run_schedules(&mut self) -> Result<(), Failure> {
        while self.completed < self.plan.schedules && !self.loss_accepted {
            self.faults_enabled = true;
            for _ in 0..1 + self.fault_rng.below(3) {
                let pause = self.fault_rng.between(Duration::ZERO, self.plan.trouble);
                self.run_for(pause)?;
                let kind = self.draw_fault();
                // Elections are most interesting while something fails.
                if kind == FaultKind::Elect || self.active_faults < self.plan.faults.at_once {
                    self.inject_now(kind);
                }
            }
            let rest = self.fault_rng.between(Duration::ZERO, self.plan.trouble);
            self.run_for(rest)?;
            self.heal();
            self.completed += 1;
            self.recover_by_election()?;
        }
        Ok(())
    }

    /// Waits for a primary that all nodes follow, and starts elections until there is one.
    fn recover_by_election(&mut self) -> Result<(), Failure> {
        // Links that were cut, and elections that have begun, get a moment.
        let (mut next, hopeless) = (self.now + ms(2), self.now + ms(100));
        let recovered = self.wait_until("the group has recovered", ms(5_000), |w| {
            if w.has_one_primary() {
                w.outdated.clear();
                return true;
            }
            if w.now >= hopeless && w.needs_operator() {
                w.loss_accepted = true;
                return true;
            }
            if w.now >= next {
                w.elect(Reach::All);
                next = w.now + ms(20);
            }
            false
        });
        self.dismiss_leaders();

        recovered
    }

    /// Whether all nodes follow the latest primary.
    fn has_one_primary(&self) -> bool {
        self.primary().is_some_and(|primary| self.all_follow(primary))
    }

    pub(crate) fn all_follow(&self, primary: HostId) -> bool {
        let address = Address { host: primary.announced(&self.plan), port: NODE_PORT };
        let follows = |s: NodeStatus<'_>| {
            s.role == NodeRole::Replica && s.link == LinkState::Up && s.primary == Some(&address)
        };
        self.mates(primary).all(|id| id == primary || self.node_status(id).is_some_and(follows))
    }

    /// Like [`World::finish`], but accepts a group that rightly waits for the operator.
    fn finish_unless_stuck(&mut self) -> Result<(), Failure> {
        self.align_settings();
        // Late commands of leaders may still arrive.
        self.run_for(ms(10))?;
        self.recover_by_election()?;
        if self.needs_operator() { Ok(()) } else { self.finish() }
    }

    /// Ends a run in a repaired group.
    pub(crate) fn finish(&mut self) -> Result<(), Failure> {
        let done = self.oracle.tally.done;
        self.wait_until("clients can write again", ms(10_000), move |w| w.oracle.tally.done >= done + 3)?;
        self.set_clients_stopped(true);
        self.wait_until("nodes agree", ms(15_000) + self.back_off(), |w| {
            w.clients_are_idle() && w.is_settled() && w.has_equal_positions(HostId::node(0))
        })?;
        self.primary().map_or(Ok(()), |primary| self.check_final_state(primary))
    }

    /// Starts the group in the usual order: nodes, sentinels, clients.
    pub(crate) fn boot(&mut self) -> Result<(), Failure> {
        for id in self.nodes().take(self.plan.seeded_nodes) {
            let Some(host) = self.hosts.get_mut(id) else { continue };
            let mut volume = host.disk.volume.borrow_mut();
            volume.create_synced(
                "/data/dump.rdb",
                &crate::client::snapshot_with_expired_keys(self.plan.copies_snapshot),
            );
            volume.sync_names();
        }
        for id in self.nodes() {
            self.start(id);
        }
        self.run_for(ms(50))?;
        if self.plan.settings.commits {
            self.order(HostId::node(0), &[b"CONFIG", b"SET", b"quorum-commit", b"yes"]);
            self.wait_until("quorum commit counts all nodes", ms(20_000), |w| w.has_all_members())?;
            if self.plan.faults.kinds.contains(&FaultKind::PutBack) {
                // A primary that has never had sentinels takes an older snapshot for a backup that it is to serve.
                self.elect(Reach::All);
                self.run_for(ms(10))?;
                self.recover_by_election()?;
            }
            // The members record that they rely on their disks.
            self.run_for(ms(if self.plan.schedules > 0 { 20 } else { 2_000 }))?;
        }
        let rest: Vec<HostId> = self.hosts.ids().filter(|h| h.0 >= 10).collect();
        for id in rest {
            self.start(id);
        }
        // `pick-policy majority` binds a node once it has stored that policy.
        let awaits_policy = self.plan.settings.majority && !self.plan.settings.commits;
        self.wait_until("the new group is ready", ms(20_000), |w| {
            let is_saving = |id| w.node_status(id).is_some_and(|s| s.is_state_pending);
            w.is_settled() && !(awaits_policy && w.nodes().any(is_saving))
        })
    }

    /// Waits for the repaired group to recover by itself. If it rightly waits for the operator, accepts the
    /// loss.
    pub(crate) fn recover(&mut self) -> Result<(), Failure> {
        let timeout = self.recovery_timeout();
        let result = self.wait_until("the group has recovered", timeout, |w| w.has_recovered());
        let conflict = self.conflict_without_sentinels();
        if result.is_ok() || !self.needs_operator() && conflict.is_none() {
            return result;
        }
        self.loss_accepted = true;
        self.allow_any_loss();
        self.trace.line(self.now, format_args!("OPERATOR accepts the loss"));
        if let Some((primary, replicas)) = conflict {
            let line = format!("TANIST RESTORE FROM {} {}", primary.address(), crate::world::NODE_PORT);
            replicas.into_iter().for_each(|replica| self.order_line(replica, &line));
        } else {
            let line = format!("SENTINEL FAILOVER {GROUP} ACCEPT-LOSS");
            self.order_line(HostId::sentinel(0), &line);
            // A sync that holds a node's replies until the sentinel reconnects cancels the command, and the log says so.
            if self.plan.disk.slow_ppm > 0 {
                match self.wait_until("the first attempt works", timeout, |w| w.has_recovered()) {
                    Err(failure) if failure.what.starts_with("W10") => {
                        self.order_line(HostId::sentinel(0), &line);
                    }
                    result => return result,
                }
            }
        }
        self.wait_until("the group has recovered with the operator's help", timeout, |w| w.has_recovered())
    }

    /// R8: returns a primary that has lost its disk and has new writes, and the replicas that keep the former data.
    fn conflict_without_sentinels(&self) -> Option<(HostId, Vec<HostId>)> {
        let primary = self.primary().filter(|_| self.plan.sentinels == 0)?;
        let refuses = |id: &HostId| self.node_status(*id).is_some_and(|s| s.sync_refusal.is_some());
        let replicas = Vec::from_iter(self.nodes().filter(refuses));
        (!replicas.is_empty()).then_some((primary, replicas))
    }

    /// Stops checking that writes are kept: the operator has accepted their loss.
    pub(crate) fn allow_any_loss(&mut self) {
        self.oracle.disrupt(self.now);
        self.oracle.allow_confirmed_loss();
        self.watch.allow_loss();
        self.watch.commits = None;
    }

    /// Whether too many nodes have lost their data, so that only an operator may choose a primary. A node that is
    /// primary by its configuration helps only if a sentinel names it and no other node has promised a later
    /// epoch.
    fn needs_operator(&self) -> bool {
        if self.plan.keeps_votes() {
            return false;
        }
        // Only elections keep a newcomer from serving as the primary.
        let has_elections = self.plan.sentinels > 0 || self.plan.schedules > 0;
        // Nodes that have lost their disks may have copied each other.
        let sealed = self.nodes().find_map(|id| self.sealed_id(id));
        let has_other_id =
            |s: &NodeStatus<'_>| s.identity.zip(sealed).is_some_and(|(own, id)| own.group != id);
        let is_blank =
            |s: &NodeStatus<'_>| has_elections && (s.standing.is_blank() || is_blank(s) || has_other_id(s));
        // With quorum commit, a new node that has replaced a lost one does not count before the others have added it.
        // An operator may have turned it on.
        let commits = self.plan.settings.commits
            || self.nodes().filter_map(|id| self.node_status(id)).any(|s| s.is_member);
        let counts = |s: &NodeStatus<'_>| s.voting && if commits { s.is_member } else { !is_blank(s) };
        // The roster may reveal an older state file that the node itself cannot recognise.
        let current = self.nodes().filter(|id| !self.outdated.contains(id));
        let voting = current.filter_map(|id| self.node_status(id)).filter(counts).count();
        // A node that was wiped before its address was known may still count.
        let members = self.nodes().filter_map(|id| self.node_status(id)).map(|s| s.members).max();
        let counted =
            members.unwrap_or_default().max(if commits { self.members_of_all() } else { self.plan.nodes });
        let needed = if self.plan.settings.majority { counted / 2 + 1 } else { 1 };
        let latest_promise =
            self.nodes().filter_map(|id| self.node_status(id)).map(|s| s.promised.epoch).max();
        let is_primary = |id: HostId| {
            self.node_status(id).is_some_and(|s| {
                s.role == NodeRole::Primary && Some(s.accepted) >= latest_promise && !is_blank(&s)
            }) && !self.plan.settings.commits
        };
        let primary = (0..self.plan.sentinels).filter_map(|i| self.view(HostId::sentinel(i))).any(is_primary);
        (voting < needed || self.latest_members_cannot_vote()) && !primary
    }

    /// Whether the voters are no majority of the members in the latest log. Nodes with earlier logs may have other lists.
    fn latest_members_cannot_vote(&self) -> bool {
        let nodes = || self.nodes().filter_map(|id| self.node(id));
        let latest = nodes().max_by_key(|node| node.node_status().log_end).map(Node::quorum_status);
        let votes = |id| nodes().any(|node| node.quorum_status().node == id && node.node_status().voting);
        latest.and_then(|s| s.lineage.members()).is_some_and(|members| !members.is_majority(votes, |_| true))
    }

    /// Time limit for the recovery of a repaired group.
    pub(crate) fn recovery_timeout(&self) -> Duration {
        let s = &self.plan.settings;
        ms(20_000 + 2 * s.down_after + 2 * s.failover_timeout) + 2 * self.back_off()
    }

    /// The longest pause of a replica that cannot apply an entry.
    fn back_off(&self) -> Duration {
        ms(if self.plan.work.second_database { 60_000 } else { 0 })
    }

    /// Runs until `holds` returns true, or fails after `timeout`.
    pub(crate) fn wait_until(
        &mut self,
        what: &str,
        timeout: Duration,
        mut holds: impl FnMut(&mut World) -> bool,
    ) -> Result<(), Failure> {
        let until = self.now + timeout;
        while !holds(self) {
            if self.now >= until {
                let views = self.views();
                return Err(Failure { what: format!("W10: not within {timeout:?}: {what}\n{views}") });
            }
            self.run_for(if self.plan.schedules > 0 { ms(1) } else { ms(100) })?;
            self.compare()?;
        }
        Ok(())
    }

    /// W6: nodes at the same position of the same history have the same data.
    fn compare(&mut self) -> Result<(), Failure> {
        if self.now < self.compare_at {
            return Ok(());
        }
        self.compare_at = self.now + ms(1_000);
        let mut positions: BTreeMap<(ReplId, LogPos), Vec<HostId>> = BTreeMap::new();
        for id in self.nodes() {
            // E2: only a node without a vote may have a part of an entry.
            let is_whole = |s: &NodeStatus<'_>| s.voting || !self.plan.work.second_database;
            if let Some(s) = self.node_status(id).filter(|s| s.role != NodeRole::Loading && is_whole(s)) {
                positions.entry((s.history, s.log_end.pos)).or_default().push(id);
            }
        }
        if self.plan.work.second_database {
            positions.values().flatten().for_each(|id| self.check_pairs(*id));
        }
        for ((history, end), ids) in positions.iter().filter(|(_, ids)| ids.len() > 1) {
            let digests: Vec<_> = ids.iter().map(|id| self.node(*id).map(Node::digest)).collect();
            if let Some(at) = digests.iter().position(|d| *d != digests[0]) {
                let (a, b) = (ids[0], ids[at]);
                let what = format!(
                    "W6: {a} and {b} are both at position {end} of history {history} but have different data"
                );
                return Err(Failure { what });
            }
        }
        Ok(())
    }

    /// W9 and W7, during faults: the primary of the latest epoch has all writes confirmed by then, and no
    /// partial transaction.
    pub(crate) fn check_confirmed_writes(&mut self) {
        let Some(primary) = self.latest_primary() else { return };
        let keys: Vec<String> = self.oracle.confirmed().map(str::to_owned).collect();
        for key in keys {
            if let Some(number) = self.number(primary, &key) {
                self.oracle.check_confirmed(&key, number, &primary.to_string());
            }
        }
        self.check_pairs(primary);
    }

    /// W7: a node has no partial transaction.
    fn check_pairs(&mut self, id: HostId) {
        let pairs: Vec<String> =
            self.oracle.keys().filter(|key| is_pair(key) && self.owns(id, key)).map(str::to_owned).collect();
        for key in pairs {
            if let (Some(a), Some(b)) = (self.number(id, &key), self.number(id, &second_key(&key))) {
                self.oracle.read_pair(&key, a, b, &id.to_string());
            }
        }
    }

    /// Returns the primary of the latest epoch, if it still is one.
    pub(crate) fn latest_primary(&self) -> Option<HostId> {
        let latest = self.watch.latest();
        let is_primary = |id: &HostId| {
            self.node_status(*id).is_some_and(|s| s.role == NodeRole::Primary && Some(s.run) == latest)
        };
        self.nodes().find(is_primary)
    }

    pub(crate) fn set_clients_stopped(&mut self, are_stopped: bool) {
        for host in self.hosts.all_mut() {
            match &mut host.process {
                Some(Process::Client(c)) => c.stopped = are_stopped,
                Some(Process::Proxy(p)) => p.stopped = are_stopped,
                Some(Process::ClusterProxy(p)) => p.stopped = are_stopped,
                _ => {}
            }
        }
    }

    pub(crate) fn clients_are_idle(&self) -> bool {
        self.hosts.all().all(|h| match &h.process {
            Some(Process::Client(c)) => !c.is_busy(),
            Some(Process::Proxy(p)) => !p.is_busy(),
            Some(Process::ClusterProxy(p)) => !p.is_busy(),
            _ => true,
        })
    }

    /// Returns the core of a running data node.
    pub(crate) fn node(&self, id: HostId) -> Option<&Node> {
        match &self.hosts.get(id)?.process {
            Some(Process::Node(n)) => Some(&n.node),
            _ => None,
        }
    }

    /// Returns a node's current status.
    pub(crate) fn node_status(&self, id: HostId) -> Option<NodeStatus<'_>> {
        self.node(id).map(Node::node_status)
    }

    /// Returns the number of a register on a node, also before clients may see it; 0 if it does not exist.
    pub(crate) fn number(&self, id: HostId, key: &str) -> Option<u64> {
        self.node(id)?.string(key.as_bytes()).map_or(Some(0), |value| number_in(&value))
    }

    /// Returns the primary as seen by one sentinel.
    pub(crate) fn view(&self, id: HostId) -> Option<HostId> {
        match &self.hosts.get(id)?.process {
            Some(Process::Sentinel(s)) => s.core.primary_of(GROUP).map(|(host, _)| HostId::at(&host)),
            _ => None,
        }
    }

    /// Returns the primary as seen by the first sentinel that knows one; without sentinels, the node that
    /// acts as one.
    pub(crate) fn primary(&self) -> Option<HostId> {
        if self.plan.sentinels == 0 {
            return self
                .nodes()
                .find(|id| self.node_status(*id).is_some_and(|s| s.role == NodeRole::Primary));
        }
        (0..self.plan.sentinels).find_map(|i| self.view(HostId::sentinel(i)))
    }

    /// Whether all sentinels agree on one primary and all other nodes follow it.
    pub(crate) fn is_settled(&self) -> bool {
        let Some(primary) = self.primary() else { return false };
        (0..self.plan.sentinels).all(|i| self.view(HostId::sentinel(i)) == Some(primary))
            && self.node_status(primary).is_some_and(|s| s.role == NodeRole::Primary)
            && self.all_follow(primary)
    }

    /// With quorum commit, a primary that all nodes follow may still lack a majority of its members.
    fn has_recovered(&self) -> bool {
        self.is_settled() && !(self.plan.settings.commits && self.needs_operator())
    }

    /// Whether the first primary counts all nodes for quorum commit.
    fn has_all_members(&self) -> bool {
        self.node_status(HostId::node(0)).is_some_and(|s| s.members == self.members_of_all())
    }

    /// MB1: returns how many of all nodes count for quorum commit.
    fn members_of_all(&self) -> usize {
        tanist_protocol::members_among(self.plan.nodes)
    }

    /// Whether all nodes of a node's group have the same log position.
    pub(crate) fn has_equal_positions(&self, node: HostId) -> bool {
        let ends: Vec<_> = self
            .mates(node)
            .filter_map(|id| self.node_status(id))
            .map(|s| (s.history, s.log_end.pos))
            .collect();
        ends.windows(2).all(|w| w[0] == w[1])
    }

    /// Describes the group for the report of a failure.
    pub(crate) fn views(&self) -> String {
        let mut text = String::new();
        for i in 0..self.plan.sentinels {
            let id = HostId::sentinel(i);
            let view = self.view(id).map_or("no node".into(), |p| p.to_string());
            text.push_str(&format!("  {id} sees {view} as primary\n"));
        }
        for id in self.nodes() {
            let power = self.hosts.get(id).map(|h| h.power);
            text.push_str(&format!("  {id} {power:?} {:?}\n", self.node_status(id)));
        }
        text
    }

    /// Compares the nodes' data with each other and with the clients' records.
    pub(crate) fn check_final_state(&mut self, primary: HostId) -> Result<(), Failure> {
        let mut digests = Vec::new();
        for id in self.mates(primary) {
            digests.push((id, self.node(id).map(Node::digest)));
        }
        if let Some((other, digest)) = digests.iter().find(|(_, d)| d != &digests[0].1) {
            let (first, expected) = &digests[0];
            return Err(Failure {
                what: format!("W10: {first} holds {expected:?}, {other} holds {digest:?}"),
            });
        }
        let keys: Vec<String> =
            self.oracle.keys().filter(|key| self.owns(primary, key)).map(str::to_owned).collect();
        for key in keys {
            match self.number(primary, &key) {
                Some(number) => self.oracle.check_final(&key, number, &primary.to_string()),
                None => self.oracle.fail(format!("W7: {key} on {primary} is not a number")),
            }
        }
        match self.oracle.broken.take() {
            Some(what) => Err(Failure { what }),
            None => Ok(()),
        }
    }

    pub(crate) fn observe(&mut self, id: HostId, words: &[&[u8]]) -> Option<tanist_resp::Value> {
        let now = self.now;
        let host = self.hosts.get_mut(id)?;
        let clock = host.clock.read(now);
        match &mut host.process {
            Some(Process::Node(n)) => n.observe(clock, words),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stage::Stage;

    #[test]
    fn group_that_lost_all_its_logs_waits_for_the_operator() {
        let mut w = World::new(Stage::Quorum.plan(1), Tracing::Off);
        w.boot().unwrap();
        w.run_for(ms(3_000)).unwrap();
        let servers: Vec<HostId> = w.hosts.ids().filter(|id| !id.is_client()).collect();
        servers.into_iter().for_each(|id| w.end(id, crate::disk::StopKind::Process));
        w.heal();
        w.recover().unwrap();
        assert!(w.loss_accepted);
    }

    #[test]
    fn primary_that_only_the_sentinels_reach_is_replaced() {
        let mut w = World::new(Stage::Quorum.plan(1), Tracing::Off);
        w.boot().unwrap();
        w.run_for(ms(3_000)).unwrap();
        let old = HostId::node(0);
        for (from, to) in w.nodes().skip(1).flat_map(|replica| [(old, replica), (replica, old)]) {
            w.net.set_cut(w.now, from, to, true, &mut w.queue);
        }
        w.wait_until("a failover", ms(7_000), |w| w.primary() != Some(old)).unwrap();
        let (done, epoch) = (w.oracle.tally.done, w.watch.latest_epoch());
        w.run_for(ms(20_000)).unwrap();
        assert!(w.oracle.tally.done > done + 100);
        assert_eq!(w.watch.latest_epoch(), epoch, "one failover is enough");
    }
}
