//! Experiments: clients write, a fault is injected, and a record shows what was lost and whether that was allowed.
//!
//! `tanist drill`, `tanist durability` and `tanist design --prove` only choose an [`Experiment`] and print its record.
//! `tanist watch` has no fault, so it needs only the [clients](crate::clients::running).

mod course;
pub mod durability;
pub mod faults;
pub mod full_disk;
mod outage;
pub mod own_data;
mod probe;
pub mod proxied;
mod record;
mod remedy;
pub mod report;
mod set_aside;
pub mod settings;
mod target;
mod text;
pub mod timeline;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Error, Result, anyhow};

use crate::clients::writers::Load;
use course::Course;
pub use faults::Fault;
use proxied::Pushers;
use report::Run;
use settings::ExtraDirectives;
pub use target::Target;

/// If the old primary returns before a failover, it must stay the primary this long before the drill continues.
pub const STABLE_TIME: Duration = Duration::from_secs(5);

/// Phases of a run, for the progress bar.
pub const PHASES: [&str; 5] = ["writing", "fault", "failover", "recovery", "verification"];

/// One fault under one load.
#[derive(Clone, Debug)]
pub struct Experiment {
    #[allow(missing_docs)]
    pub fault: Fault,
    /// The victims, and the result that is awaited.
    pub aim: Aim,
    /// The number and the pace of the clients.
    pub load: Load,
    /// Time of writing before the fault.
    pub warm_up: Duration,
    /// How long the victims stay down, stopped or cut off; `None`: until the aim is reached.
    pub down_for: Option<Duration>,
    /// Time limit of the failover, and then of the recovery.
    pub patience: Duration,
    /// The group is temporary: the nodes' data can be compared, and the drill's keys need not be deleted.
    pub is_temporary: bool,
    /// Send `SENTINEL FAILOVER <name> COORDINATED`; Valkey's sentinel has failovers with and without it.
    pub coordinated: bool,
    /// As many clients again use the proxy of the group.
    pub uses_proxy: bool,
    /// Additional directives to list in the report.
    pub extra_directives: ExtraDirectives,
    /// Set to stop early: the fault is undone, and the drill's keys are deleted.
    pub stop: Arc<AtomicBool>,
}

/// The purpose of an experiment.
#[derive(Clone, Debug)]
pub enum Aim {
    /// The fault hits the primary, and the group must end with all members in agreement.
    Failover,
    /// It hits the members at these indexes of a new local group, which may lack the members for a failover. The experiment
    /// measures the pause, and repairs the fault if the writes have not resumed in time.
    Pause {
        #[allow(missing_docs)]
        victims: Vec<usize>,
        /// The time after which an operator acts.
        limit: Duration,
    },
}

impl Experiment {
    /// Creates a drill of a temporary group, with the usual times.
    pub fn new(fault: Fault, load: Load) -> Experiment {
        Experiment {
            fault,
            aim: Aim::Failover,
            load,
            warm_up: Duration::from_secs(1),
            down_for: fault.default_downtime(),
            patience: Duration::from_secs(30),
            is_temporary: true,
            coordinated: false,
            uses_proxy: false,
            extra_directives: ExtraDirectives::default(),
            stop: Arc::default(),
        }
    }

    /// Returns how long the clients write if the failover and the recovery reach their time limits.
    pub fn longest_time(&self) -> Duration {
        self.warm_up + self.down_for.unwrap_or_default() + self.patience * 2
    }

    /// Fails if the experiment has been stopped.
    pub fn require_running(&self) -> Result<()> {
        if self.is_stopped() { Err(stopped()) } else { Ok(()) }
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Runs on a target whose members agree on the primary. Calls `phase` with the index in [`PHASES`] when a phase starts.
    pub fn run(&self, mut target: Target<'_>, phase: &mut dyn FnMut(usize)) -> Result<Run> {
        let proxy = target.as_local().filter(|_| self.uses_proxy).map(|group| group.start_proxy(0));
        let proxy = proxy.transpose()?;
        let (mut course, clients) = Course::begin(self, target)?;
        let probe = probe::start(course.local_replicas().into_iter(), clients.plan.password.as_deref());
        let pushers = proxy.map(|proxy| Pushers::start(proxy, &clients.plan, self.load));
        let played = course.play(&clients, phase);

        let (writes, promotion) = (clients.stop(), probe.finish().into_iter().flatten().min());
        let played = played.and_then(|()| {
            course.settle();
            self.require_running()
        });
        let pushed = pushers.map(|pushers| {
            pushers
                .finish(writes.finder.ask(0).context("no primary is named")?, writes.plan.password.as_deref())
        });
        let run = played.and_then(|()| {
            phase(4);
            Ok(Run { proxy: pushed.transpose()?, ..course.record(&writes, promotion)? })
        });
        let deleted = if self.is_temporary { Ok(()) } else { writes.delete() };
        run.and_then(|run| deleted.map(|()| run))
    }
}

fn stopped() -> Error {
    anyhow!(
        "stopped early. The drill's changes were undone, unless an error above says otherwise; another node may be \
         the primary now"
    )
}
