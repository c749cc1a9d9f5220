//! Makes a cluster match its description, as the first node of a cluster of containers does.
//!
//! Nothing is changed while a described node does not reply, because that one may have the data of a cluster.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_advice::changes::succession::is_empty;
use tanist_client::Account;
use tanist_topology::{Endpoint, Topology};
use tanist_types::HashSlot;

use super::BY_MEMORY;
use super::create::even_layout;
use super::placement::{Shard, Site};
use super::plan::{Aim, Named, Plan, Planner, meeting};
use super::shape::{self, Next};
use super::steps::{Step, Worker};
use crate::cluster::{Cluster, Listed, Map, Survey, address_of};

/// A shard counts as too small if it has this many percent less than an equal part of the slots.
const SHORTFALL: usize = 10;

/// A step that waits longer is planned again, since the node that it waits for may have been replaced.
const PATIENCE: Duration = Duration::from_secs(10);

/// The pause after the first move that has failed, and the longest one. Each attempt costs both shards memory and time.
const MIN_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(300);

/// The last of some moves in a row that have failed.
#[derive(Debug)]
struct FailedMove {
    /// The description at that time. Another one ends the pause.
    wanted: Topology,
    why: String,
    at: Instant,
    pause: Duration,
}

/// The work on one cluster.
#[derive(Debug)]
pub struct Convergence {
    account: Account,
    /// Whether this process has checked that no shard is still waiting for slots. Later differences are an operator's choice.
    is_balanced: bool,
    failed_move: Option<FailedMove>,
    /// The sentence about the last step, if that has failed. Its repetitions are not reported.
    failed_step: Option<String>,
}

/// Returns the cluster that these nodes are in. If there are several, it is the one with slots that most of them list.
pub(super) fn find_cluster(names: &[String], account: &Account) -> Result<Cluster> {
    let at = |name: &String| Cluster::with_account(name, account.clone());
    let maps: Vec<Map> = names.iter().map(|name| at(name).map_of(name)).collect::<Result<_>>()?;
    let rank = |map: &Map| {
        let listings = maps.iter().filter(|other| map.own().is_some_and(|own| other.node(&own.id).is_some()));
        (map.has_owners(), listings.count())
    };
    let best = names.iter().zip(&maps).rev().max_by_key(|(_, map)| rank(map));
    Ok(at(best.context("there is no node")?.0))
}

/// Whether a node has failed, and its shard has no need for its data.
pub(super) fn is_dispensable(survey: &Survey, node: &Listed) -> bool {
    let map = &survey.map;
    let is_covered = match map.primary_of(&node.id) {
        Some(primary) if survey.may_have_unclaimed_slots(primary) => false,
        Some(own) if own.id == node.id => {
            node.slots.is_empty() && !map.replicas(node).any(|r| survey.replies(r))
        }
        Some(primary) => primary.slots.is_empty() || survey.is_undisputed(primary),
        None => false,
    };
    node.is_failing && !survey.replies(node) && is_covered
}

impl Convergence {
    /// Begins with this login on the nodes.
    pub fn new(account: Account) -> Convergence {
        Convergence { account, is_balanced: false, failed_move: None, failed_step: None }
    }

    /// Makes the next change, and passes a sentence about each of its steps to `report` first. Returns `false` if none is
    /// needed. An error is the reason why the cluster cannot be changed now.
    pub fn advance(&mut self, wanted: &Topology, report: impl Fn(String)) -> Result<bool> {
        let names: Vec<String> = wanted.nodes.iter().map(address_of).collect();
        let mut worker = Worker::new(find_cluster(&names, &self.account)?, PATIENCE);
        let survey = worker.cluster.survey_same()?;
        let planner = Planner { cluster: &worker.cluster, survey: &survey, balancing: &BY_MEMORY };
        let nodes = planner.find_all(&names)?;
        let steps = self.plan(&planner, &names, &nodes, wanted)?;
        let ids = survey.map.nodes().iter().map(|node| node.id.clone());
        worker.leaving = ids.filter(|id| nodes.iter().all(|node| node.site().id != *id)).collect();
        self.failed_move.take_if(|failed| failed.wanted != *wanted || steps.is_empty());
        for step in &steps {
            let is_move = matches!(step, Step::Move { .. });
            if let Some(failed) =
                self.failed_move.as_ref().filter(|failed| is_move && failed.at.elapsed() < failed.pause)
            {
                bail!("{}", failed.why);
            }
            self.is_balanced = false;
            let sentence = step.to_string();
            if is_move || self.failed_step.as_ref() != Some(&sentence) {
                report(sentence.clone());
            }
            let result = worker.run(step);
            self.failed_step = result.is_err().then_some(sentence);
            if is_move {
                let pause =
                    self.failed_move.as_ref().map_or(MIN_PAUSE, |failed| MAX_PAUSE.min(failed.pause * 2));
                let failed = |why| FailedMove {
                    wanted: wanted.clone(),
                    why: format!("{why:#}"),
                    at: Instant::now(),
                    pause,
                };
                self.failed_move = result.as_ref().err().map(failed);
            }
            result?;
        }
        Ok(!steps.is_empty())
    }

    fn plan(
        &mut self,
        planner: &Planner<'_>,
        names: &[String],
        nodes: &[Named],
        wanted: &Topology,
    ) -> Result<Vec<Step>> {
        let (survey, count) = (planner.survey, usize::from(wanted.shards));
        ensure!(nodes.len() == names.len(), "two of the listed nodes are the same one");
        let ids: BTreeSet<&str> = nodes.iter().map(|node| &*node.site().id).collect();
        let is_gone = |node: &&Listed| {
            !ids.contains(&*node.id) && (is_dispensable(survey, node) || survey.is_lost_cause(node))
        };
        if let Some(gone) =
            survey.map.nodes().iter().filter(is_gone).min_by_key(|node| survey.removal_order(node))
        {
            return Ok(vec![Step::Remove(planner.site(gone))]);
        }
        if survey.map.unassigned() > 0 {
            let plan = planner.create(names, &even_layout(count), wanted.quorum_commit);
            return plan.map(|plan| plan.steps).map_err(|why| match survey.disagreement() {
                Some(advice) if survey.map.has_owners() => why.context(advice),
                _ => why,
            });
        }
        if let Some(why) = survey.unrest() {
            bail!(why);
        }
        let is_requested = wanted.quorum_commit == Some(true);
        let is_durable = survey.map.owners().any(|node| survey.has_fixed_members(node));
        let lacks_it = |node: &&Listed| node.primary.is_none() && !survey.has_fixed_members(node);
        // An operator who turns it off does so one shard after the other.
        let may_convert = |node: &&Listed| is_requested || is_durable && node.slots.is_empty();
        if let Some(primary) = survey.map.nodes().iter().filter(lacks_it).find(may_convert) {
            return Ok(vec![Step::SetQuorumCommit(planner.site(primary), true)]);
        }
        let mut meetings = Vec::new();
        for node in nodes {
            let Named::Outside(site, theirs) = node else { continue };
            meetings.push(admission(planner, site, theirs)?);
        }
        if !meetings.is_empty() {
            return Ok(meetings);
        }
        self.reshape(planner, &|site| ids.contains(&*site.id), count)
    }

    fn reshape(
        &mut self,
        planner: &Planner<'_>,
        stays: &dyn Fn(&Site) -> bool,
        count: usize,
    ) -> Result<Vec<Step>> {
        let (mut plan, mut shards) = (Plan::default(), planner.shards());
        match shape::next(shards.clone(), stays, count) {
            Next::Step(step) => plan.steps.push(step),
            Next::Drain(primaries) => {
                shards.retain(|shard| !shard.slots.is_empty());
                planner.spread(&mut plan, shards, Aim::EvenWithout(&primaries))?;
            }
            Next::Balance => {
                let is_small =
                    |shard: &Shard| shard.slots.len() * count * 100 < HashSlot::COUNT * (100 - SHORTFALL);
                let small: Vec<Site> =
                    shards.iter().filter(|s| is_small(s)).map(|s| s.primary().clone()).collect();
                if !self.is_balanced && !small.is_empty() {
                    let has_new_shard = shards.iter().any(|shard| shard.slots.is_empty());
                    planner.spread(&mut plan, shards, Aim::Even)?;
                    // This only completes a growth. Another shard may be light because it waits for its restore.
                    plan.steps.retain(|step| {
                        has_new_shard || matches!(step, Step::Move { to, .. } if small.contains(to))
                    });
                }
                self.is_balanced = plan.steps.is_empty();
            }
        }
        Ok(plan.steps)
    }
}

/// Returns the next step that adds a described node. One with keys is left to the operator.
fn admission(planner: &Planner<'_>, site: &Site, theirs: &Map) -> Result<Step> {
    let node = planner.cluster.node(&site.address)?;
    planner.require_alike(&node)?;
    ensure!(
        node.info().is_some_and(is_empty),
        "{} has keys, and is not in the cluster. If you do not need them, delete its files and restart it",
        site.address
    );
    let was_forgotten = theirs.nodes().iter().any(|node| planner.survey.map.node(&node.id).is_some());
    // It has met only nodes that were lost before they could introduce it.
    let is_stranded = theirs.nodes().len() > 1
        && theirs
            .nodes()
            .iter()
            .all(|node| if node.is_own { node.slots.is_empty() } else { node.is_failing });
    if was_forgotten || is_stranded { Ok(Step::Remove(site.clone())) } else { meeting(site, theirs) }
}

/// Returns why nodes that the description lacks may still be needed. Described nodes need not exist yet.
pub(super) fn surplus(wanted: &Topology, account: &Account) -> Option<String> {
    let read = |name: String| Cluster::with_account(&name, account.clone()).map_of(&name);
    let readings: Vec<Result<Map>> = wanted.nodes.iter().map(|node| read(address_of(node))).collect();
    let maps = || readings.iter().flatten();
    if !maps().any(|map| map.unassigned() == 0) {
        let failure = readings.iter().find_map(|reading| reading.as_ref().err());
        let failure = failure.map(|why| format!("; {why:#}")).unwrap_or_default();
        return Some(format!("no described node reports a cluster with all slots{failure}"));
    }
    let ids: BTreeSet<&str> = maps().filter_map(|map| Some(&*map.own()?.id)).collect();
    // A node that is down must not hold up the change of the description that repairs it.
    let is_named = |node: &Listed| {
        let is_it = |own: &Endpoint| node.address.ends_with(&format!(":{}", own.port));
        wanted.nodes.iter().filter(|own| own.host.eq_ignore_ascii_case(&node.hostname)).any(is_it)
    };
    let other = maps().flat_map(Map::nodes).find(|node| !ids.contains(&*node.id) && !is_named(node))?;
    Some(format!("{} is still in the cluster", other.address))
}
