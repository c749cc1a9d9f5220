//! `tanist cluster`: creates a cluster, adds and removes nodes, and moves slots until the shards are even.
//!
//! A command stores nothing. It derives its plan from the cluster as that is, so repeating it continues an interrupted run.
//!
//! - `plan` and `create` list the steps, with `placement` for the roles, and `measure` and `balance` for the slots.
//! - `checks` refuses a plan whose nodes cannot keep their keys.
//! - `steps` carries them out, and copies `functions`.
//! - `converge` plans without an operator, one change of `shape` at a time. `enrol` plans for `tanist join`.
//! - `migrate` fills a new cluster with the data of a running one.

mod balance;
mod checks;
mod converge;
mod create;
mod enrol;
mod evictions;
mod functions;
mod measure;
mod migrate;
mod placement;
mod plan;
mod removal;
mod shape;
mod steps;
mod stored;
mod users;
mod withdrawal;

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use clap::{Args, Subcommand};
use tanist_client::{LOGIN, TlsOptions};
use tanist_topology::Kind;
use tanist_types::SlotSet;

use crate::cluster::Survey;
use crate::duration;
use crate::environment::{Group, Users};
use crate::output::{confirm, print_progress, print_result, print_stderr};
use crate::signals::stop_flag;
use crate::target::address::{Addresses, HOST, NODE, ONE_NODE};
use crate::target::{Directories, Fallback, Place, Target, TargetOptions};
pub use converge::Convergence;
pub use create::even_layout;
pub(crate) use enrol::enrol;

use measure::Measure;
use migrate::Migrate;
use plan::{Plan, Planner};
use steps::{Step, Worker};

/// Create a cluster, add or remove nodes, or even out its shards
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
    /// Make a cluster of empty nodes
    ///
    /// The nodes of a shard are chosen from different zones and hosts.
    Create {
        /// Running nodes with 'cluster-enabled yes' and no keys
        #[arg(required = true, value_name = "HOST:PORT", value_parser = NODE)]
        nodes: Vec<String>,
        /// Number of replicas in a shard
        #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u8).range(..=50))]
        replicas: u8,
        #[command(flatten)]
        quorum_commit: crate::environment::QuorumOption,
        #[command(flatten)]
        run: Run,
    },
    Migrate(Migrate),
    /// Add empty nodes to a cluster, and move slots to the new shards
    ///
    /// Shards that lack replicas get nodes first. The other nodes form new shards, and those that remain become further
    /// replicas. The nodes of a shard are chosen from different zones and hosts.
    Add {
        /// Running nodes with 'cluster-enabled yes' and no keys
        #[arg(required = true, value_name = "HOST:PORT", value_parser = HOST)]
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
        #[arg(required = true, value_name = "NODE", value_parser = HOST)]
        nodes: Vec<String>,
        #[command(flatten)]
        options: Options,
    },
    /// Move slots until the shards that have some are even
    Rebalance {
        #[command(flatten)]
        options: Options,
    },
    /// Move these slots with their keys to one shard
    Move {
        /// Slots and ranges, such as 0-99,200
        #[arg(value_parser = parse_slots)]
        slots: Box<SlotSet>,
        /// Any node of the shard that gets them, as HOST:PORT or as a URL
        #[arg(long, value_name = "ADDRESS", value_parser = ONE_NODE)]
        to: Addresses,
        #[command(flatten)]
        run: Run,
    },
    /// Wait until a cluster of containers has no nodes but those in its description
    ///
    /// The description is read from TANIST_TOPOLOGY or TANIST_NODES. When the command has ended, the other containers can be
    /// stopped.
    Wait {
        /// Give up after this time; a bare number means seconds [default: never]
        #[arg(long, value_name = "TIME", value_parser = duration::seconds)]
        timeout: Option<Duration>,
    },
}

#[derive(Args, Debug)]
#[command(mut_arg("sentinel", |option| option.hide(true)))]
struct Options {
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    balancing: Balancing,
    #[command(flatten)]
    run: Run,
}

/// How a plan is carried out.
#[derive(Args, Debug)]
struct Run {
    /// Only show the plan
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Carry out the plan without asking
    #[arg(long)]
    yes: bool,
    /// How long to wait for the nodes to agree and for a replica to be in sync; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "5min")]
    #[arg(value_parser = duration::within(duration::seconds, Duration::from_millis(1)..=Duration::MAX))]
    timeout: Duration,
    /// Log in as this user, which needs all permissions [default: TANIST_USER, or default]
    #[arg(long, help_heading = LOGIN)]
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

/// The defaults of the options.
const TIMEOUT: u64 = 300;
const BY_MEMORY: Balancing = Balancing { by: Measure::Memory, tolerance: 2 };

/// What the operator has said about a plan.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Answer {
    Accepted,
    /// It was only to be shown.
    Shown,
    Declined,
}

impl Reshard {
    /// Makes the plan and carries it out. Returns `false` if the operator has declined it.
    pub fn execute(&self, directories: &dyn Directories) -> Result<bool> {
        match &self.change {
            Change::Create { nodes, replicas, quorum_commit, run } => {
                let (mut worker, size) =
                    (run.worker_at(Addresses::of(&nodes[0]))?, usize::from(*replicas) + 1);
                ensure!(nodes.len() >= size, "a shard needs {size} nodes. Name more, or lower --replicas");
                let plan = creation(
                    &mut worker,
                    nodes,
                    &create::even_layout(nodes.len() / size),
                    quorum_commit.choice,
                )?;
                run.offer(&plan, worker)
            }
            Change::Migrate(migrate) => migrate.execute(),
            Change::Add { nodes, replicas, options } => {
                options.change(directories, Worker::settle_living, |planner| {
                    planner.add(nodes, replicas.map(usize::from))
                })
            }
            Change::Remove { nodes, options } => {
                // A node that is to be removed may be gone already.
                let await_moves = |worker: &mut Worker| {
                    worker.wait(|survey| {
                        survey.motion().filter(|_| survey.map.nodes().iter().all(|node| survey.replies(node)))
                    })
                };
                options.change(directories, await_moves, |planner| planner.remove(nodes))
            }
            Change::Rebalance { options } => {
                options.change(directories, Worker::settle_living, |planner| planner.rebalance())
            }
            Change::Move { slots, to, run } => {
                let mut worker = run.worker_at(to.clone())?;
                let survey = worker.settle_living()?;
                let planner = Planner { cluster: &worker.cluster, survey: &survey, balancing: &BY_MEMORY };
                run.offer(&planner.gather(slots, &to.members[0])?, worker)
            }
            Change::Wait { timeout } => await_description(*timeout).map(|()| true),
        }
    }
}

impl Options {
    fn change(
        &self,
        directories: &dyn Directories,
        survey: impl FnOnce(&mut Worker) -> Result<Survey>,
        plan: impl FnOnce(&Planner<'_>) -> Result<Plan>,
    ) -> Result<bool> {
        let target = self.run.target(self.place.clone()).find(Fallback::Own(Kind::Node), directories)?;
        let mut worker = self.run.worker(&target)?;
        let survey = survey(&mut worker)?;
        let plan = plan(&Planner { cluster: &worker.cluster, survey: &survey, balancing: &self.balancing })?;
        self.run.offer(&plan, worker)
    }
}

impl Run {
    fn target(&self, place: Place) -> TargetOptions {
        TargetOptions { place, name: None, users: Users::of_nodes(self.user.clone()), tls: self.tls.clone() }
    }

    fn worker(&self, target: &Target) -> Result<Worker> {
        Ok(Worker::new(target.cluster()?, self.timeout))
    }

    fn worker_at(&self, node: Addresses) -> Result<Worker> {
        self.worker(&self.target(Place::of_cluster(node)).find_named()?)
    }

    fn ask(&self) -> Result<Answer> {
        if self.dry_run {
            return Ok(Answer::Shown);
        }
        if self.yes || confirm("Carry out this plan?") {
            return Ok(Answer::Accepted);
        }
        print_result("nothing was changed; --yes carries out the plan without asking")?;
        Ok(Answer::Declined)
    }

    /// Shows a plan, and carries it out if the operator agrees. Returns `false` if that declines it.
    fn offer(&self, plan: &Plan, mut worker: Worker) -> Result<bool> {
        show(plan)?;
        if plan.steps.is_empty() {
            print_result("there is nothing to do")?;
            return Ok(true);
        }
        let answer = self.ask()?;
        if answer == Answer::Accepted {
            carry_out(plan, &mut worker)?;
        }
        Ok(answer != Answer::Declined)
    }
}

fn parse_slots(text: &str) -> Result<Box<SlotSet>> {
    let slots = SlotSet::parse(&text.replace(", ", ",")).filter(|slots| !slots.is_empty());
    slots.map(Box::new).context("expected slots from 0 to 16383 and ranges of them, such as 0-99,200")
}

/// Plans a cluster of these nodes, and directs the worker to it.
fn creation(
    worker: &mut Worker,
    nodes: &[String],
    layout: &[SlotSet],
    quorum_commit: Option<bool>,
) -> Result<Plan> {
    worker.cluster = converge::find_cluster(nodes, &worker.cluster.account)?;
    let survey = worker.cluster.survey_same()?;
    Planner { cluster: &worker.cluster, survey: &survey, balancing: &BY_MEMORY }.create(
        nodes,
        layout,
        quorum_commit,
    )
}

fn show(plan: &Plan) -> Result<()> {
    if !plan.steps.is_empty() {
        print_result(plan.text())?;
    }
    plan.warnings.iter().for_each(|warning| print_stderr(format_args!("warning: {warning}")));
    Ok(())
}

fn carry_out(plan: &Plan, worker: &mut Worker) -> Result<()> {
    let (start, map) = (Instant::now(), worker.cluster.survey_same()?.map);
    let removed = |step: &Step| if let Step::Remove(node) = step { Some(node.id.clone()) } else { None };
    worker.leaving = plan.steps.iter().filter_map(removed).collect();
    worker.cluster.ask_only(map.nodes().iter().filter(|node| !worker.leaving.contains(&node.id)));
    worker.stop = stop_flag()?;
    for (i, step) in plan.steps.iter().enumerate() {
        print_progress(format_args!("{} of {}: {step}", i + 1, plan.steps.len()));
        worker.run(step).context("the plan is not complete; repeat the command to continue")?;
    }
    let survey = worker.settle_living()?;
    let verdict = survey.disagreement().unwrap_or_else(|| survey.verdict());
    Ok(print_result(format_args!("done after {:.1} s; {verdict}", start.elapsed().as_secs_f64()))?)
}

fn await_description(limit: Option<Duration>) -> Result<()> {
    let group = Group::for_command(&TlsOptions::default())?;
    ensure!(group.is_cluster(), "set TANIST_TOPOLOGY or TANIST_SHARDS, as in the containers of the cluster");
    let (account, start, mut reported) = (Users::default().account(Kind::Node, &group), Instant::now(), None);
    while let Some(why) = converge::surplus(&group.topology, &account) {
        if limit.is_some_and(|limit| start.elapsed() >= limit) {
            bail!("{why}. The log of {} has the reason", group.topology.nodes[0].host);
        }
        if reported.replace(why.clone()).is_none_or(|last| last != why) {
            print_progress(format_args!("waiting: {why}"));
        }
        std::thread::sleep(Duration::from_millis(500));
    }
    Ok(print_result("the cluster has no other nodes than the described ones")?)
}
