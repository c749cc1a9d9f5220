//! `tanist drill`: runs drills on a temporary group or on a running one.

mod check;
pub(crate) mod options;
mod recovery;

use std::io::IsTerminal;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use indicatif::{ProgressBar, ProgressStyle};
use options::GroupOptions;
use tanist_admin::duration::{millis, seconds, within};
use tanist_admin::observe::Depth;
use tanist_admin::target::{Fallback, Reached, Shape, Target, TargetOptions};
use tanist_admin::{output, signals};
use tanist_advice::deployment::Node;
use tanist_local::clients::eviction;
use tanist_local::clients::writers::Load;
use tanist_local::drill::report::{Report, Run};
use tanist_local::drill::{self, Aim, Experiment, Fault, PHASES, own_data};
use tanist_local::group::LocalGroup;
use tanist_local::group::temporary::abandon_on_stop;
use tanist_local::group::view::drilled_nodes;

use crate::cli::at_least_one;
use crate::directories::Local;

/// Heading of the options that apply only to a temporary group.
const TEMPORARY: &str = "Options for the temporary group (without a target)";

/// Limit of the times in options: a year.
const MAX_TIME: Duration = Duration::from_secs(365 * 24 * 3600);

/// Make the primary fail and report which writes were lost
///
/// Without a target, the drill starts a temporary group, which uses TLS with --tls. It never looks for a running one by itself.
#[derive(Args, Debug)]
#[command(mut_arg("user", |option| option.hide(true)), mut_arg("sentinel_user", |option| option.hide(true)))]
pub(crate) struct Drill {
    /// What happens to the primary
    fault: Fault,
    /// Number of runs; with several, the report shows medians
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1000))]
    runs: u32,
    /// Print the report as JSON
    #[arg(long)]
    json: bool,
    /// Also run a drill that evicts or deletes the group's own data, such as an outage without append-only files
    #[arg(long)]
    accept_loss: bool,
    /// Number of clients that write
    #[arg(long, default_value_t = 8, value_parser = at_least_one)]
    writers: usize,
    /// How many of these clients send WAIT 1 after each write
    #[arg(long, default_value_t = 2)]
    confirming: usize,
    /// Writes that a client sends before it reads the replies
    #[arg(long, default_value_t = 1, value_parser = at_least_one)]
    pipeline: usize,
    /// Maximum writes per second and client [default: no limit]
    #[arg(long, value_parser = rate, allow_negative_numbers = true)]
    rate: Option<f64>,
    /// Time of writing before the fault; a bare number means milliseconds
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = within(millis, Duration::ZERO..=MAX_TIME))]
    warm_up: Duration,
    /// Time limit for the failover, and then for the recovery; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = within(seconds, Duration::from_secs(1)..=MAX_TIME))]
    patience: Duration,
    /// How long the primary stays down, stopped or cut off; a bare number means milliseconds [default: 0 for reboot and
    /// outage, 8s for cut-off, else until the failover is complete]
    #[arg(long, value_name = "TIME", value_parser = millis)]
    down_for: Option<Duration>,
    /// Send SENTINEL FAILOVER with COORDINATED, for Valkey; Tanist's failover is always coordinated
    #[arg(long)]
    coordinated: bool,
    /// Let as many clients again write through tanist proxy, and report their errors and duplicates
    #[arg(long, conflicts_with_all = ["node", "sentinel", "cluster"])]
    proxy: bool,
    #[command(flatten)]
    target: TargetOptions,
    #[command(flatten, next_help_heading = TEMPORARY)]
    group: GroupOptions,
}

impl Drill {
    /// Runs the drill and prints the report. Returns whether every promise was kept.
    pub(crate) fn execute(&self) -> Result<bool> {
        self.check()?;
        let target = (!self.is_temporary())
            .then(|| self.target.find(Fallback::Only, &Local)?.with_default_user())
            .transpose()?;
        let bar = progress(self.runs as usize, "{pos}/{len}");
        let temporary_dir = Arc::new(Mutex::new(None));
        let mut stop = Arc::default();
        if self.is_temporary() {
            abandon_on_stop(temporary_dir.clone())?;
        } else {
            // In a group that others use, the fault must be undone first.
            stop = signals::stop_flag()?;
        }
        let experiment = self.experiment(stop);
        let mut report = Report {
            fault: self.fault,
            coordinated: self.coordinated,
            setting: self.setting(target.as_ref()),
            runs: Vec::new(),
        };
        for _ in 0..self.runs {
            let phase = &mut |phase| show(&bar, phase);
            report.runs.push(match &target {
                Some(Target { dir: Some(dir), .. }) => self.on_directory(dir, &experiment, phase)?,
                Some(target) => match target.connect()? {
                    Reached::Group(mut group) => {
                        self.on_running(drill::Target::Group(&mut group), &experiment, phase)?
                    }
                    Reached::Cluster(mut cluster) => {
                        self.on_running(drill::Target::Cluster(&mut cluster), &experiment, phase)?
                    }
                    Reached::Node(address) => return Err(Reached::lone(&address)),
                },
                None => {
                    bar.set_message("starting a group");
                    self.group.clone().with_tls(self.target.tls.is_on()).drill(
                        &experiment,
                        &temporary_dir,
                        phase,
                    )?
                }
            });
        }
        bar.finish_and_clear();
        output::print_report(self.json, || report.json(), || report.text())?;
        Ok(report.kept())
    }

    fn is_temporary(&self) -> bool {
        self.target.place.option().is_none()
    }

    /// `None`: until the failover is complete.
    fn down_for(&self) -> Option<Duration> {
        self.down_for.or(self.fault.default_downtime())
    }

    fn setting(&self, target: Option<&Target>) -> String {
        let group = match target {
            Some(Target { dir: Some(dir), .. }) => format!("group in {}", dir.display()),
            Some(target) if target.shape == Shape::Cluster => format!("cluster of {}", target.source()),
            Some(target) => format!("group of {}", target.source()),
            None => self.group.setting(),
        };
        format!("{group}, {} writers, pipeline {}", self.writers, self.pipeline)
    }

    fn experiment(&self, stop: Arc<AtomicBool>) -> Experiment {
        Experiment {
            fault: self.fault,
            aim: Aim::Failover,
            load: Load {
                writers: self.writers,
                confirming: self.confirming,
                pipeline: self.pipeline,
                rate: self.rate.filter(|r| *r > 0.0),
            },
            warm_up: self.warm_up,
            down_for: self.down_for(),
            patience: self.patience,
            is_temporary: self.is_temporary(),
            uses_proxy: self.proxy,
            coordinated: self.coordinated,
            extra_directives: self.group.extra_directives(),
            stop,
        }
    }

    fn on_directory(&self, dir: &Path, experiment: &Experiment, phase: &mut dyn FnMut(usize)) -> Result<Run> {
        let mut group = LocalGroup::open(dir)?;
        group.layout.require_own()?;
        group.lock()?;
        if group.layout.nodes().count() <= group.layout.shards {
            bail!("the cluster in {} has no replicas, but a drill needs one", dir.display());
        }
        if group.layout.nodes().count() < 2 {
            bail!(
                "the group in {} has only one node, but a drill needs a replica. Create another group with \
                 `tanist up --detach --dir NEW --port PORT --sentinel-port PORT`",
                dir.display()
            );
        }
        group.wait_agreement(self.patience, || experiment.require_running())?;
        recovery::require_of_running(&group.layout, experiment)?;
        if !self.accept_loss {
            own_data::require_safe(&group.layout, experiment)?;
        }
        self.on_running(drill::Target::local(&mut group), experiment, phase)
    }

    /// Runs on a target that has data of its own.
    fn on_running(
        &self,
        target: drill::Target<'_>,
        experiment: &Experiment,
        phase: &mut dyn FnMut(usize),
    ) -> Result<Run> {
        let mut load = experiment.load;
        if !self.accept_loss {
            // The drill itself refuses a group with a node that is down.
            let all = target.observe(Depth::State)?;
            let nodes = Vec::from_iter(drilled_nodes(&all).into_iter().filter_map(Node::info));
            eviction::prevent(&mut load, experiment.longest_time(), &nodes)?;
        }
        Experiment { load, ..experiment.clone() }.run(target, phase)
    }
}

/// Returns a progress bar for this many runs. `position` is the template of the text after it.
pub(crate) fn progress(runs: usize, position: &str) -> ProgressBar {
    if !std::io::stderr().is_terminal() {
        return ProgressBar::hidden();
    }
    let bar = ProgressBar::new((runs * PHASES.len()) as u64);
    let style = ProgressStyle::with_template(&format!("{{bar:30}} {position} {{elapsed_precise}} {{msg}}"));
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

/// Shows the phase of a run.
fn show(bar: &ProgressBar, phase: usize) {
    bar.set_message(PHASES[phase]);
    bar.inc(1);
}

/// Parses writes per second; 0 stands for no limit.
pub(crate) fn rate(text: &str) -> Result<f64, String> {
    let rate = text.parse().ok().filter(|rate: &f64| *rate == 0.0 || *rate >= 0.01);
    rate.ok_or_else(|| {
        "expected writes per second, such as 100, and at least 0.01; omit it for no limit".to_owned()
    })
}
