//! `tanist durability`: runs one drill for each fault with the given settings, and reports the worst loss.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::Result;
use clap::{Args, ValueEnum};
use tanist_admin::output;
use tanist_local::clients::writers::Load;
use tanist_local::drill::durability::{Outcome, Report};
use tanist_local::drill::{Experiment, Fault, PHASES};
use tanist_local::group::temporary::abandon_on_stop;

use crate::cli::at_least_one;
use crate::drill::options::GroupOptions;
use crate::drill::{progress, rate};

/// Show how many acknowledged writes a group with these settings can lose
///
/// Runs one drill for each fault, on temporary groups like those of `tanist up`: unlike a node without a configuration
/// file, they have `appendonly yes`. This takes one to two minutes.
#[derive(Args, Debug)]
pub(crate) struct Durability {
    /// Fault to test; can be repeated [default: all but full-disk]
    #[arg(long, value_name = "FAULT")]
    fault: Vec<Fault>,
    /// Number of clients that write
    #[arg(long, default_value_t = 8, value_parser = at_least_two)]
    writers: usize,
    /// Maximum writes per second and client [default: no limit]
    #[arg(long, value_parser = rate, allow_negative_numbers = true)]
    rate: Option<f64>,
    /// Send SENTINEL FAILOVER with COORDINATED, for Valkey; Tanist's failover is always coordinated
    #[arg(long)]
    coordinated: bool,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten, next_help_heading = "Options for the temporary groups")]
    group: GroupOptions,
}

/// Time limit for each failover and each recovery, after the fault is detected. Longer than Redis needs for a second attempt.
const PATIENCE: Duration = Duration::from_secs(30);

/// The missing directives are tested only if the drills took less time than this, so that the whole command takes less
/// than two minutes.
const MAX_TIME_BEFORE_TEST: Duration = Duration::from_secs(85);

impl Durability {
    /// Runs all drills and prints the result. Returns whether every promise was kept.
    pub(crate) fn execute(&self) -> Result<bool> {
        self.group.check(&self.faults())?;
        let start = Instant::now();
        let temporary_dir = Arc::new(Mutex::new(None));
        abandon_on_stop(temporary_dir.clone())?;
        let group = self.group.clone().with_append_only_file();
        let faults = self.faults();
        let bar = progress(faults.len(), "{percent:>3} %");
        let drill = |group: &GroupOptions, fault: Fault| {
            bar.set_message(format!("{}: starting a group", fault.name()));
            let result = group.drill(&self.experiment(fault), &temporary_dir, &mut |phase| {
                bar.set_message(format!("{}: {}", fault.name(), PHASES[phase]));
                bar.inc(1);
            });
            result.map_err(|e| format!("{e:#}"))
        };
        let mut report = Report {
            setting: format!("{}, {} writers", self.group.setting(), self.writers),
            coordinated: self.coordinated,
            directives: self.group.given_directives(),
            ..Report::default()
        };
        for fault in faults {
            report.outcomes.push(Outcome { fault, result: drill(&group, fault) });
        }
        if let Some((fault, missing)) = report.missing_directives()
            && start.elapsed() < MAX_TIME_BEFORE_TEST
        {
            bar.inc_length(PHASES.len() as u64);
            report.with_missing = drill(&group.with_directives(missing), fault).ok();
        }
        bar.finish_and_clear();
        output::print_report(self.json, || report.json(), || report.text())?;
        Ok(report.kept())
    }

    fn faults(&self) -> Vec<Fault> {
        let names = if self.fault.is_empty() { Fault::value_variants() } else { &self.fault };
        // A full disk loses nothing with any setting, and cannot be caused for other servers.
        let is_chosen = |fault: &Fault| *fault != Fault::FullDisk || !self.fault.is_empty();
        names.iter().copied().filter(is_chosen).collect()
    }

    fn experiment(&self, fault: Fault) -> Experiment {
        let rate = self.rate.filter(|rate| *rate > 0.0);
        Experiment {
            patience: PATIENCE + Duration::from_millis(self.group.down_after()),
            coordinated: self.coordinated,
            ..Experiment::new(fault, Load { writers: self.writers, confirming: 2, pipeline: 1, rate })
        }
    }
}

/// In a partition, half of the writers are on each side.
fn at_least_two(text: &str) -> Result<usize, String> {
    match at_least_one(text)? {
        1 => Err("must be at least 2".to_owned()),
        n => Ok(n),
    }
}
