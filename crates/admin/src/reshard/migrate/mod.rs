//! `tanist cluster migrate`: copies a running cluster of Redis or Valkey into a new one with the same slots.
//!
//! `transfer` directs it, with a `relay` for each shard. `source` is the old cluster.

mod relay;
mod source;
mod transfer;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use tanist_advice::changes::succession::{differences, is_empty, require_files, require_same_time};
use tanist_client::{Account, Client, text};
use tanist_types::SlotSet;

use super::checks::storing_node;
use super::plan::{Named, Plan, Planner};
use super::steps::{Step, Worker};
use super::{Answer, BY_MEMORY, Run, carry_out, converge, creation, show};
use crate::cluster::{Cluster, Listed, Map, Survey};
use crate::output::{print_progress, print_result};
use crate::target::address::{Addresses, NODE, ONE_NODE};
use source::Source;

/// Copy a running cluster of Redis or Valkey, and end its writes
///
/// The new nodes form a cluster with the same slots, and receive the data and all later changes while the applications keep
/// working. Then the old nodes are made to refuse writes, and the applications can be pointed at the new ones. If anything
/// fails, the old cluster continues. Its password is read from TANIST_SOURCE_PASSWORD, or is that of the new nodes.
#[derive(Args, Debug)]
pub(super) struct Migrate {
    /// Running nodes with 'cluster-enabled yes' and no keys, or one node of an empty cluster with as many shards
    #[arg(required = true, value_name = "HOST:PORT", value_parser = NODE)]
    nodes: Vec<String>,
    /// A node of the old cluster, as HOST:PORT or as a URL
    #[arg(long, value_name = "ADDRESS", value_parser = ONE_NODE)]
    from: Addresses,
    /// Log in to the old cluster as this user, which needs all permissions [default: as to the new nodes]
    #[arg(long, value_name = "USER")]
    source_user: Option<String>,
    /// Delete the keys of the new cluster first, such as those of an earlier attempt
    #[arg(long)]
    discard_data: bool,
    #[command(flatten)]
    run: Run,
}

impl Migrate {
    pub(super) fn execute(&self) -> Result<bool> {
        // Both clusters use TLS, or neither does.
        let new = Addresses { has_tls: self.from.has_tls, ..Addresses::of(&self.nodes[0]) };
        let (mut worker, from, of_url) =
            (self.run.worker_at(new)?, &self.from.members[0], self.from.account.clone());
        let account = worker.cluster.account.clone();
        let password = of_url.password.or(std::env::var("TANIST_SOURCE_PASSWORD").ok()).or(account.password);
        let of_source = Account {
            user: self.source_user.clone().or(of_url.user).or(account.user).filter(|user| user != "default"),
            password: password.filter(|password| !password.is_empty()),
        };
        let mut source = Source::find(Cluster::with_account(from, of_source))?;
        let plan = self.plan(&source, &mut worker)?;
        if self.discard_data {
            announce_deletion(&mut worker)?;
        }
        show(&plan)?;
        print_result(format_args!("the data of {from} is then copied, and its cluster refuses writes"))?;
        match self.run.ask()? {
            Answer::Accepted => {}
            answer => return Ok(answer == Answer::Shown),
        }
        let map = settle_alone(&mut worker, &source)?;
        for Listed { id, address, .. } in map.owners().filter(|_| self.discard_data) {
            worker.send_to(id, address, &["FLUSHALL", "SYNC"])?;
            worker.send_to(id, address, &["FUNCTION", "FLUSH"])?;
        }
        carry_out(&plan, &mut worker)?;
        print_progress("copying the data");
        let map = settle_alone(&mut worker, &source)?;
        map.owners().try_for_each(|node| require_empty(worker.connect(&node.address)?, &node.address))?;
        let is_done = transfer::run(&mut source, &mut worker, &map, !self.run.yes).context(
            "the migration has failed, and the old cluster continues. Repeat the command with --discard-data",
        )?;
        print_result(match is_done {
            true => format!(
                "the new cluster has all data. Point the applications at {}, and stop the old nodes: they accept writes \
                 again if they restart",
                self.nodes[0]
            ),
            false => "the old cluster continues. The new one has a copy that no longer follows it".to_owned(),
        })?;
        Ok(is_done)
    }

    fn plan(&self, source: &Source, worker: &mut Worker) -> Result<Plan> {
        let layout: Vec<SlotSet> = source.map.owners().map(Listed::slot_set).collect();
        worker.cluster = converge::find_cluster(&self.nodes, &worker.cluster.account)?;
        let survey = worker.cluster.survey_same()?;
        let is_shared = survey.map.nodes().iter().any(|node| source.map.node(&node.id).is_some());
        ensure!(!is_shared, "{} is in the old cluster; name new nodes", self.nodes[0]);
        require_no_import(worker, &survey)?;
        let mut plan = match survey.map.unassigned() {
            0 => self.rearrange(worker, &survey, &layout)?,
            _ => creation(worker, &self.nodes, &layout, None)?,
        };
        let old = &source.map.nodes()[0].address;
        if source.connect(old)?.status()?.is_some() {
            plan.warnings.push(format!(
                "{old} runs Tanist, from which the producers of idempotent XADD are not copied"
            ));
        }
        let members =
            survey.map.nodes().iter().map(|node| &node.address).filter(|_| survey.map.unassigned() == 0);
        let mut all: Vec<&String> = members.collect();
        if all.is_empty() {
            all.extend(&self.nodes);
        }
        let mut models = Vec::new();
        for primary in source.map.owners() {
            let nodes =
                [primary].into_iter().chain(source.map.replicas(primary).filter(|node| !node.is_failing));
            models.push(storing_node(&source.cluster, nodes.map(|node| &*node.address))?);
        }
        let primaries = source
            .map
            .owners()
            .map(|primary| source.cluster.node(&primary.address))
            .collect::<Result<Vec<_>>>()?;
        for new in all {
            let node = worker.cluster.node(new)?;
            primaries.iter().try_for_each(|primary| require_same_time(&node, primary))?;
            plan.warnings.extend(
                models.iter().find_map(|model| require_files(&node, model).err()).map(|why| why.to_string()),
            );
            if node.info().is_some_and(|info| info.libraries > Some(0)) {
                plan.warnings
                    .push(format!("{new} has function libraries, which those of the old cluster replace"));
            }
            plan.warnings.extend(differences(&node, &source.cluster.node(old)?));
        }
        Ok(plan)
    }

    /// Gives the shards of an existing cluster the slots of the layout.
    fn rearrange(&self, worker: &Worker, survey: &Survey, layout: &[SlotSet]) -> Result<Plan> {
        let planner = Planner { cluster: &worker.cluster, survey, balancing: &BY_MEMORY };
        let nodes = planner.find_all(&self.nodes)?;
        if let Some(outside) = nodes.iter().find(|node| matches!(node, Named::Outside(..))) {
            bail!(
                "{} is in a cluster with slots, but {} is not. Name only new nodes, or one node of an empty cluster",
                survey.map.own().map_or("one of the nodes", |own| &own.address),
                outside.site().address
            );
        }
        let (mut plan, mut shards) = (Plan::default(), planner.shards());
        if shards.len() != layout.len() {
            bail!(
                "the old cluster has {} shards, and the new one {}; they must be equal",
                layout.len(),
                shards.len()
            );
        }
        for address in shards.iter().map(|shard| &shard.primary().address) {
            let mut node = worker.connect(address)?;
            ensure!(node.status()?.is_some(), "{address} is no node of Tanist");
            if !self.discard_data {
                require_empty(node, address)?;
            }
        }
        for (to, wanted) in shards.iter().zip(layout) {
            for from in
                shards.iter().filter(|from| from.primary() != to.primary() && from.slots.overlaps(wanted))
            {
                let slots = from.slots.intersection(wanted);
                let (from, to) = (from.primary().clone(), to.primary().clone());
                plan.steps.push(Step::Move { from, to, amount: format!("{} slots", slots.len()), slots });
            }
        }
        shards.iter_mut().zip(layout).for_each(|(shard, slots)| shard.slots = slots.clone());
        plan.conclude(&shards, |slots| format!("{} slots", slots.len()));
        Ok(plan)
    }
}

/// Names each node whose keys are deleted, so that the operator notices a wrong address.
fn announce_deletion(worker: &mut Worker) -> Result<()> {
    for Listed { address, .. } in worker.cluster.survey_same()?.map.owners() {
        let count = worker.connect(address)?.describe()?.keys();
        print_result(format_args!(
            "the {count} keys and all functions in the shard of {address} are deleted first"
        ))?;
    }
    Ok(())
}

/// Returns the map of the new cluster when it is steady. Fails if another run has begun or completed meanwhile, as it can
/// while the question is open, or while this one is suspended.
fn settle_alone(worker: &mut Worker, source: &Source) -> Result<Map> {
    let survey = worker.settle()?;
    require_no_import(worker, &survey)?;
    source.require_open()?;
    Ok(survey.map)
}

fn require_empty(mut node: Client, address: &str) -> Result<()> {
    ensure!(is_empty(&node.describe()?), "{address} has keys; --discard-data deletes them");
    Ok(())
}

/// Fails if an earlier run is still connected. It would apply each change a second time, also after this one has ended.
fn require_no_import(worker: &Worker, survey: &Survey) -> Result<()> {
    for Listed { address, .. } in survey.map.nodes().iter().filter(|node| survey.replies(node)) {
        let clients = text(&worker.send(address, &["CLIENT", "LIST"])?).unwrap_or_default();
        for client in clients.lines() {
            let field =
                |name| client.split(' ').find_map(|field| field.strip_prefix(name)).unwrap_or_default();
            ensure!(
                !field("flags=").contains('I'),
                "another migration is still writing to {address}, from {}. End that command. If its host is gone, \
                 send this node `CLIENT KILL ID {}`",
                field("addr="),
                field("id=")
            );
        }
    }
    Ok(())
}
