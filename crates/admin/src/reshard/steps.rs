//! The steps of a plan. Each one reads the cluster first and does only what is missing, so a failover between two steps
//! does no harm.

use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_advice::changes::succession::require_able_successor;
use tanist_client::{Client, Value, fields, items};
use tanist_config::choice::QuorumCommit;
use tanist_observation::MoveJob;
use tanist_topology::Endpoint;
use tanist_types::SlotSet;

use super::evictions::Evictions;
use super::placement::{Shard, Site};
use crate::cluster::{Cluster, Listed, Map, Survey};
use crate::output::print_progress;
use crate::quorum_commit;

pub(super) const POLL: Duration = Duration::from_millis(50);
/// Time between two lines of progress.
pub(super) const REPORT: Duration = Duration::from_secs(2);
/// A move is given up after this many attempts in a row that have moved no slot.
const ATTEMPTS: usize = 3;
pub(super) const INTERRUPTED: &str = "interrupted; no slot is left half moved";

/// A change of the cluster.
#[derive(Debug)]
pub(super) enum Step {
    /// A node joins; it listens on this port of the bus.
    Meet(Site, u16),
    /// An empty node becomes a replica in the shard of another one.
    Replicate { node: Site, of: Site },
    /// A replica deletes its copy, and begins a shard without slots.
    Detach(Site),
    /// The shards of a new cluster take their slots.
    Assign(Vec<Shard>),
    /// A primary turns quorum commit on or off.
    SetQuorumCommit(Site, bool),
    /// Slots pass between the shards of two nodes. `amount` describes them.
    Move { from: Site, to: Site, slots: SlotSet, amount: String },
    /// A replica becomes the primary of its shard.
    Promote(Site),
    /// A node leaves the cluster, and is reset if it replies.
    Remove(Site),
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Meet(node, _) => write!(f, "add {} to the cluster", node.address),
            Step::Replicate { node, of } => write!(f, "make {} a replica of {}", node.address, of.address),
            Step::Detach(node) => write!(f, "make the replica {} the primary of a new shard", node.address),
            Step::Assign(_) => write!(f, "assign the slots"),
            Step::SetQuorumCommit(node, true) => write!(f, "start quorum commit on {}", node.address),
            Step::SetQuorumCommit(node, false) => write!(f, "turn quorum commit off on {}", node.address),
            Step::Move { from, to, amount, .. } => {
                write!(f, "move {amount} from {} to {}", from.address, to.address)
            }
            Step::Promote(node) => write!(f, "make {} the primary of its shard", node.address),
            Step::Remove(node) => write!(f, "remove {} from the cluster, and empty it", node.address),
        }
    }
}

/// A cluster that is being changed.
#[derive(Debug)]
pub(super) struct Worker {
    pub(super) cluster: Cluster,
    /// Time limit of each wait.
    pub(super) timeout: Duration,
    pub(super) stop: Arc<AtomicBool>,
    /// The ids of all nodes that are to leave, now or in a later step.
    pub(super) leaving: BTreeSet<String>,
}

/// Returns the primary of a node's shard.
fn primary_of<'a>(map: &'a Map, node: &Site) -> Result<&'a Listed> {
    map.primary_of(&node.id)
        .with_context(|| format!("{} is no longer in a shard of the cluster", node.address))
}

/// Whether `host` is a loopback address, which would lead a member on another host to a process of its own.
fn means_another_host(host: &str, member: &str) -> bool {
    let ip = |text: &str| text.trim_matches(['[', ']']).parse::<IpAddr>();
    ip(host).is_ok_and(|ip| ip.is_loopback()) && ip(member).is_ok_and(|ip| UdpSocket::bind((ip, 0)).is_err())
}

/// Returns the slots as arguments: the first and the last one of each range.
fn range_arguments(slots: &SlotSet) -> String {
    slots.ranges().map(|range| format!("{} {}", range.first, range.last)).collect::<Vec<_>>().join(" ")
}

impl Worker {
    pub(super) fn new(cluster: Cluster, timeout: Duration) -> Worker {
        Worker { cluster, timeout, stop: Arc::default(), leaving: BTreeSet::new() }
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Asks all nodes until `obstacle` finds nothing to wait for.
    pub(super) fn wait(&mut self, obstacle: impl Fn(&Survey) -> Option<String>) -> Result<Survey> {
        let (start, mut reported) = (Instant::now(), None);
        loop {
            let survey = self.cluster.survey_same()?;
            ensure!(!self.is_stopped(), INTERRUPTED);
            let Some(why) = obstacle(&survey) else { return Ok(survey) };
            if start.elapsed() >= self.timeout {
                bail!("after {} seconds, {why}", self.timeout.as_secs_f64());
            }
            if start.elapsed() >= REPORT && reported.replace(why.clone()).is_none_or(|last| last != why) {
                print_progress(format_args!("   waiting: {why}"));
            }
            sleep(POLL);
        }
    }

    /// Waits until all nodes agree and are in sync, and no slot is on its way.
    pub(super) fn settle(&mut self) -> Result<Survey> {
        self.wait(Survey::unrest)
    }

    /// The same, without the replicas that have failed.
    pub(super) fn settle_living(&mut self) -> Result<Survey> {
        self.wait(|survey| survey.unrest_for(&[]))
    }

    /// Like [`Worker::settle_living`], but the replicas of a new cluster get their copies at the same time.
    fn prepare(&mut self) -> Result<Survey> {
        self.wait(|survey| if survey.map.has_owners() { survey.unrest_for(&[]) } else { survey.dissent() })
    }

    /// Waits until the map has a node in this role.
    fn await_role(&mut self, node: &Site, has_role: impl Fn(&Listed) -> bool) -> Result<()> {
        let why = || format!("{} has not changed its role", node.address);
        self.wait(|survey| (!survey.map.node(&node.id).is_some_and(&has_role)).then(why)).map(drop)
    }

    pub(super) fn connect(&self, address: &str) -> Result<Client> {
        let client = self.cluster.account.connect(address)?;
        client.set_timeout(Some(self.timeout))?;
        Ok(client)
    }

    pub(super) fn send(&self, address: &str, words: &[&str]) -> Result<Value> {
        self.connect(address)?.request(words).with_context(|| format!("{address}: {} {}", words[0], words[1]))
    }

    /// Sends a command that must reach only the node with this id. Another one may have got its address since the plan.
    pub(super) fn send_to(&self, id: &str, address: &str, words: &[&str]) -> Result<()> {
        self.connect_to(id, address)?
            .request(words)
            .map(drop)
            .with_context(|| format!("{address}: {} {}", words[0], words[1]))
    }

    fn connect_to(&self, id: &str, address: &str) -> Result<Client> {
        let mut node = self.connect(address)?;
        let found = node.request_line("CLUSTER MYID").with_context(|| address.to_owned())?;
        ensure!(found == id, "another node has the address {address} now");
        Ok(node)
    }

    pub(super) fn run(&mut self, step: &Step) -> Result<()> {
        match step {
            Step::Meet(node, bus_port) => self.meet(node, *bus_port),
            Step::Replicate { node, of } => {
                let survey = self.prepare()?;
                let (primary, former) =
                    (primary_of(&survey.map, of)?.id.clone(), primary_of(&survey.map, node)?.id.clone());
                self.change_shard(&survey, node, &["CLUSTER", "REPLICATE", &primary])?;
                self.await_role(node, |own| {
                    own.primary.as_ref().is_some_and(|id| *id == primary || *id != former)
                })
            }
            Step::Detach(node) => {
                let survey = self.settle()?;
                self.change_shard(&survey, node, &["CLUSTER", "REPLICATE", "NO", "ONE"])?;
                self.await_role(node, |own| own.primary.is_none())
            }
            Step::Assign(shards) => self.assign(shards),
            Step::SetQuorumCommit(node, is_on) => {
                let (address, value) = (
                    Endpoint::parse(&node.address, 0)?,
                    if *is_on { QuorumCommit::Yes } else { QuorumCommit::No },
                );
                let mut client = self.connect_to(&node.id, &node.address)?;
                quorum_commit::Step::Set(address.clone(), value).take(&mut client)?;
                // The file of a container is read-only, and its entry point adds the lines.
                _ = quorum_commit::Step::Save(address, value).take(&mut client);
                Ok(())
            }
            Step::Move { from, to, slots, .. } => self.move_slots((from, to), slots),
            Step::Promote(node) => {
                let survey = self.settle()?;
                let primary = primary_of(&survey.map, node)?;
                if primary.id != node.id {
                    // It would hand the role back at once.
                    if let Some(why) = survey.map.node(&node.id).and_then(|own| survey.disk_note(own)) {
                        ensure!(survey.disk_note(primary).is_some(), "{} {why}", node.address);
                    }
                    require_able_successor(
                        &self.cluster.node(&node.address)?,
                        &self.cluster.node(&primary.address)?,
                    )?;
                    self.send_to(&node.id, &node.address, &["CLUSTER", "FAILOVER"])?;
                }
                self.await_role(node, |own| own.primary.is_none())
            }
            Step::Remove(node) => self.remove(node),
        }
    }

    fn meet(&mut self, node: &Site, bus_port: u16) -> Result<()> {
        let survey = self.prepare()?;
        let member = survey.map.own().context("the node does not list itself")?;
        ensure!(
            !means_another_host(&node.host, member.host()),
            "{} is an address of this host only. Name the node by one at which {} reaches it",
            node.address,
            member.address
        );
        let port = node.address.rsplit(':').next().unwrap_or_default();
        self.send(&member.address, &["CLUSTER", "MEET", &node.host, port, &bus_port.to_string()])?;
        let why = || format!("{} has not joined; the log of {} has the reason", node.address, member.address);
        self.wait(|survey| survey.map.node(&node.id).is_none().then(why)).map(drop)
    }

    fn assign(&mut self, shards: &[Shard]) -> Result<()> {
        // An earlier run may have assigned some.
        let map =
            self.wait(|survey| if survey.map.has_owners() { survey.dissent() } else { survey.unrest() })?.map;
        for shard in shards {
            let address = &primary_of(&map, shard.primary())?.address;
            let line = format!("CLUSTER ADDSLOTSRANGE {}", range_arguments(&shard.slots));
            // The same command may run on another host, and have been faster.
            if let Err(why) = self.send(address, &line.split(' ').collect::<Vec<_>>()) {
                let map = self.wait(Survey::dissent)?.map;
                ensure!(shard.slots.is_subset(&primary_of(&map, shard.primary())?.slot_set()), why);
            }
        }
        self.wait(Survey::disagreement).map(drop)
    }

    fn move_slots(&mut self, (from, to): (&Site, &Site), slots: &SlotSet) -> Result<()> {
        let (mut failures, mut last_left) = (Vec::new(), slots.len());
        loop {
            let map = self.wait(|survey| survey.unrest_for(&[&from.id, &to.id]))?.map;
            let (source, target) = (primary_of(&map, from)?, primary_of(&map, to)?);
            let left = slots.intersection(&source.slot_set());
            if left.is_empty() {
                return Ok(());
            }
            if std::mem::replace(&mut last_left, left.len()) > left.len() {
                failures.clear();
            }
            if let (ATTEMPTS.., Some(why)) = (failures.len(), failures.last()) {
                bail!("{} slots remain on {}: {why}", left.len(), source.address);
            }
            if target.slots.is_empty() {
                self.copy_users(&map, source, target)?;
                self.copy_functions(&map, source, target)?;
            } else {
                self.add_libraries(source, target)?;
            }
            if source.slot_set().is_subset(&left) && !target.slots.is_empty() {
                self.require_libraries_elsewhere(&map, source)?;
            }
            let mut evictions = Evictions::watch(&target.address, self.connect(&target.address)?)?;
            let failure = self
                .export((source, target), &left, slots.len(), &mut evictions)
                .err()
                .map(|why| format!("{why:#}"));
            // One may have been loaded during the move. A failover since then is found in the next round.
            _ = self.add_libraries(source, target);
            ensure!(!self.is_stopped(), INTERRUPTED);
            evictions.iter_mut().try_for_each(Evictions::require_none)?;
            failure.iter().for_each(|why| print_progress(format_args!("   the move has stopped: {why}")));
            failures.push(failure.unwrap_or_else(|| "they have returned".to_owned()));
        }
    }

    /// Runs one job of the source to its end. `slots` are the last ones of `total`.
    fn export(
        &self,
        (source, target): (&Listed, &Listed),
        slots: &SlotSet,
        total: usize,
        evictions: &mut Option<Evictions>,
    ) -> Result<()> {
        let mut client = self.connect(&source.address)?;
        let ranges = range_arguments(slots);
        client.request_line(&format!("CLUSTER MIGRATESLOTS SLOTSRANGE {ranges} NODE {}", target.id))?;
        let (mut name, mut reported) = (None, Instant::now());
        loop {
            let jobs = client.request(&["CLUSTER", "GETSLOTMIGRATIONS"])?;
            let jobs: Vec<MoveJob> =
                items(&jobs).iter().map(|job| MoveJob::read(&fields(job))).collect::<Result<_, _>>()?;
            let mut jobs = jobs.into_iter().filter(|job| job.target.as_ref() == Some(&target.id));
            // The newest job is the first one. A node may be set to keep no ended ones.
            let job = jobs.find(|job| *name.get_or_insert_with(|| job.name.clone()) == job.name);
            let Some(job) = job.filter(|job| !job.has_succeeded) else { return Ok(()) };
            ensure!(job.is_running(), "{}", job.message.unwrap_or_default());
            if self.is_stopped() || evictions.as_mut().is_some_and(|target| target.require_none().is_err()) {
                client.call(&["CLUSTER", "CANCELSLOTMIGRATIONS"])?;
            }
            if reported.elapsed() >= REPORT {
                print_progress(format_args!(
                    "   {} of {total} slots",
                    total - slots.len() + job.moved_slots.unwrap_or(0)
                ));
                reported = Instant::now();
            }
            sleep(POLL);
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn loopback_address_is_sent_only_to_a_member_on_this_host() {
        let cases = [("127.0.0.1", "192.0.2.77"), ("127.0.0.1", "127.0.0.1"), ("192.0.2.78", "192.0.2.77")];
        assert_eq!(cases.map(|(host, member)| super::means_another_host(host, member)), [true, false, false]);
    }
}
