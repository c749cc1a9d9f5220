//! The change of a cluster with which `tanist join` ends, when the nodes of all listed hosts run in cluster mode.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use tanist_client::Account;

use super::converge::{find_cluster, is_dispensable};
use super::create::even_layout;
use super::plan::Planner;
use super::steps::{Step, Worker};
use super::{BY_MEMORY, TIMEOUT, carry_out, creation, show};
use crate::cluster::{Listed, Survey};
use crate::output::{print_progress, print_result};

/// Adds the nodes that are in no shard with slots to the cluster of the others. If there is none, creates one with this many
/// shards.
pub(crate) fn enrol(names: &[String], shards: Option<u16>, account: &Account) -> Result<()> {
    let mut worker = Worker::new(find_cluster(names, account)?, Duration::from_secs(TIMEOUT));
    let survey = worker.cluster.survey_same()?;
    let plan = if survey.map.unassigned() > 0 {
        let shards = shards.context("these hosts have no complete cluster yet; --shards creates one")?;
        creation(&mut worker, names, &even_layout(shards.into()), None)?
    } else {
        // Counted with the former nodes, so that reinstalled hosts take their places instead of forming new shards.
        let replicas = survey.map.usual_replicas().map(|count| count.max(1));
        forget_predecessors(&mut worker, names)?;
        let survey = worker.settle()?;
        let planner = Planner { cluster: &worker.cluster, survey: &survey, balancing: &BY_MEMORY };
        let has_slots = |id: &str| survey.map.primary_of(id).is_some_and(|primary| !primary.slots.is_empty());
        let all = planner.find_all(names)?.into_iter().map(|node| node.site().clone());
        planner.add(
            &all.filter(|site| !has_slots(&site.id)).map(|site| site.address).collect::<Vec<_>>(),
            replicas,
        )?
    };
    if plan.steps.is_empty() {
        return Ok(print_result("all listed hosts are in the cluster")?);
    }
    show(&plan)?;
    carry_out(&plan, &mut worker)
}

/// Removes the former nodes of hosts that were reinstalled.
fn forget_predecessors(worker: &mut Worker, names: &[String]) -> Result<()> {
    let addresses: Vec<String> =
        names.iter().map(|name| Ok(tanist_client::resolve(name)?.to_string())).collect::<Result<_>>()?;
    let former = |survey: &Survey| -> Vec<Listed> {
        let is_replaced = |node: &&Listed| survey.is_replaced(node) && node.is_at(&addresses);
        survey.map.nodes().iter().filter(is_replaced).cloned().collect()
    };
    let survey = worker.wait(|survey| {
        let unnoticed = former(survey).into_iter().find(|node| !node.is_failing)?;
        Some(format!("the former node at {} does not count as failed yet", unnoticed.address))
    })?;
    worker.leaving = former(&survey).into_iter().map(|node| node.id).collect();
    for node in former(&survey) {
        if !is_dispensable(&survey, &node) {
            bail!(
                "the shard of the former node at {} has no primary; `tanist status` names a remedy",
                node.address
            );
        }
        let site = Planner { cluster: &worker.cluster, survey: &survey, balancing: &BY_MEMORY }.site(&node);
        print_progress(format_args!("removing the former node at {}", node.address));
        worker.run(&Step::Remove(site))?;
    }
    Ok(())
}
