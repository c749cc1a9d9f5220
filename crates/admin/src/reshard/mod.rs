//! `tanist cluster`: adds and removes nodes, and moves slots until the shards are even.
//!
//! A command stores nothing. It derives its plan from the cluster as that is, so repeating it continues an interrupted run.
//!
//! - `plan` lists the steps, with `placement` for the roles, and `measure` and `balance` for the slots.
//! - `steps` carries them out.

mod balance;
mod measure;
mod placement;
mod plan;
mod steps;

use std::time::{Duration, Instant};

use anyhow::Result;
use clap::{Args, Subcommand};

use crate::account::Users;
use crate::client::TlsOptions;
use crate::cluster::{Cluster, with_node_port};
use crate::output::{confirm, print_progress, print_result, print_stderr};
use crate::signals::stop_flag;
use measure::Measure;
use plan::{Plan, Planner};
use steps::{Step, Worker};

/// Add or remove nodes of a cluster, or even out its shards
///
/// Each command shows its plan and asks before it changes anything. You can interrupt it at any time, and repeat it to
/// continue.
#[derive(Args, Debug)]
pub struct Reshard {
    #[command(subcommand)]
    change: Change,
}

#[derive(Debug, Subcommand)]
enum Change {
    /// Add empty nodes to a cluster, and move slots to the new shards
    ///
    /// Shards that lack replicas get nodes first. The other nodes form new shards, and those that remain become further
    /// replicas. The nodes of a shard are chosen from different zones and hosts.
    Add {
        /// Running nodes with 'cluster-enabled yes' and no keys
        #[arg(required = true, value_name = "HOST:PORT")]
        nodes: Vec<String>,
        /// Number of replicas in a shard [default: as in most shards]
        #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u8).range(..=50))]
        replicas: Option<u8>,
        #[command(flatten)]
        options: Options,
    },
    /// Remove nodes from a cluster, and empty them
    ///
    /// If you name all nodes of a shard, its slots move to the other shards first. Otherwise the shard remains, and a
    /// primary that leaves hands over to a replica.
    Remove {
        /// Addresses or ids of the nodes
        #[arg(required = true, value_name = "NODE")]
        nodes: Vec<String>,
        #[command(flatten)]
        options: Options,
    },
    /// Move slots until the shards that have some are even
    Rebalance {
        #[command(flatten)]
        options: Options,
    },
}

#[derive(Args, Debug)]
struct Options {
    /// A node of the cluster. The password is read from REDISCLI_AUTH or TANIST_PASSWORD
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:6379", value_parser = with_node_port)]
    cluster: String,
    #[command(flatten)]
    balancing: Balancing,
    /// Only show the plan
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Carry out the plan without asking
    #[arg(long)]
    yes: bool,
    /// How long to wait for the nodes to agree and for a replica to be in sync, in seconds
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..))]
    timeout: u64,
    /// Log in as this user, which needs all permissions [default: TANIST_USER, or default]
    #[arg(long)]
    user: Option<String>,
    #[command(flatten)]
    tls: TlsOptions,
}

#[derive(Args, Debug)]
struct Balancing {
    /// What the shards get equal parts of
    #[arg(long, value_name = "MEASURE", default_value = "memory")]
    by: Measure,
    /// Move nothing if all shards are within this many percent of an equal part
    #[arg(long, value_name = "PERCENT", default_value_t = 2, value_parser = clap::value_parser!(u64).range(..100))]
    tolerance: u64,
}

impl Reshard {
    /// Makes the plan and carries it out. Returns `false` if the operator has declined it.
    pub fn execute(&self) -> Result<bool> {
        let (Change::Add { options, .. } | Change::Remove { options, .. } | Change::Rebalance { options }) =
            &self.change;
        let cluster = Cluster::at(&options.cluster, &options.tls, &Users::of_nodes(options.user.clone()))?;
        let mut worker =
            Worker { cluster, timeout: Duration::from_secs(options.timeout), stop: Default::default() };
        let plan = self.plan(&mut worker, &options.balancing)?;
        if !plan.steps.is_empty() {
            print_result(plan.text())?;
        }
        plan.warnings.iter().for_each(|warning| print_stderr(format_args!("warning: {warning}")));
        if plan.steps.is_empty() {
            print_result("there is nothing to do")?;
        } else if options.yes || !options.dry_run && confirm("Carry out this plan?") {
            carry_out(&plan, worker)?;
        } else if !options.dry_run {
            print_result("nothing was changed; --yes carries out the plan without asking")?;
            return Ok(false);
        }
        Ok(true)
    }

    fn plan(&self, worker: &mut Worker, balancing: &Balancing) -> Result<Plan> {
        // A node that is to be removed may be gone already.
        let survey = match self.change {
            Change::Remove { .. } => worker.wait(|survey| {
                survey.motion().filter(|_| survey.map.nodes().iter().all(|node| survey.replies(node)))
            })?,
            Change::Add { .. } | Change::Rebalance { .. } => worker.settle()?,
        };
        let planner = Planner { cluster: &worker.cluster, survey: &survey, balancing };
        match &self.change {
            Change::Add { nodes, replicas, .. } => planner.add(nodes, replicas.map(usize::from)),
            Change::Remove { nodes, .. } => planner.remove(nodes),
            Change::Rebalance { .. } => planner.rebalance(),
        }
    }
}

fn carry_out(plan: &Plan, mut worker: Worker) -> Result<()> {
    let (start, map) = (Instant::now(), worker.cluster.survey()?.map);
    let leaves = |id: &str| plan.steps.iter().any(|step| matches!(step, Step::Remove(node) if node.id == id));
    worker.cluster.ask_only(map.nodes().iter().filter(|node| !leaves(&node.id)));
    worker.stop = stop_flag()?;
    for (i, step) in plan.steps.iter().enumerate() {
        print_progress(format_args!("{} of {}: {step}", i + 1, plan.steps.len()));
        worker.run(step)?;
    }
    let verdict = worker.settle()?.verdict();
    Ok(print_result(format_args!("done after {:.1} s; {verdict}", start.elapsed().as_secs_f64()))?)
}
