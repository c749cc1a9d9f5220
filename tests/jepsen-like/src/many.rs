//! Many runs of the plans, each with its own seed, and a page about all of them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde_json::Value;
use tanist_admin::output::to_json;
use tanist_admin::signals;
use tanist_local::process::{Identity, Signal};

use crate::plans::{PLANS, Plan, STORAGE};
use crate::report::{self, Summary, Totals};

/// How long a stopped run may take to remove its group.
const STOP_TIME: Duration = Duration::from_secs(20);

/// Run all plans in turn with different seeds; continues where an earlier call ended
#[derive(Args, Debug)]
pub(crate) struct Many {
    /// Number of runs; their seeds are 1, 2, 3, ...
    #[arg(long, default_value_t = 300)]
    count: u64,
    /// Directory for the results; index.html covers all runs
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// Number of runs at the same time. Most of a run is waiting
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    side_by_side: u8,
    /// How long to inject faults in each run
    #[arg(long, default_value_t = 20)]
    seconds: u64,
    /// Maximum operations per second and client; a low rate lets more runs share a core [default: that of 'workloads']
    #[arg(long)]
    rate: Option<u32>,
    /// Run only the plans whose names begin with this, such as 'storage' [default: all, storage in every second run]
    #[arg(long = "plan", value_name = "PREFIX", value_delimiter = ',')]
    plans: Vec<String>,
    /// Options of 'workloads' for each run: with --plan in addition to those of the plans, else instead of them
    #[arg(last = true, value_name = "OPTIONS")]
    options: Vec<String>,
}

/// The runs that are missing, running and done.
#[derive(Debug, Default)]
struct Progress {
    /// The next seed.
    next: u64,
    running: Vec<Identity>,
    /// What the page shows of each run.
    done: BTreeMap<u64, Summary>,
}

impl Progress {
    fn runs(&self) -> Vec<Summary> {
        self.done.values().cloned().collect()
    }
}

impl Many {
    /// Does the missing runs. Returns whether all of them had their events and kept all promises.
    pub(crate) fn run(&self) -> Result<bool> {
        for prefix in &self.plans {
            let is_known = PLANS.iter().any(|plan| plan.name.starts_with(prefix) && !plan.is_control());
            ensure!(is_known, "no plan other than a control begins with {prefix:?}; see plan --list");
        }
        fs::create_dir_all(&self.dir).with_context(|| format!("cannot create {}", self.dir.display()))?;
        let progress = Arc::new(Mutex::new(Progress { next: 1, ..Progress::default() }));
        let stopped = progress.clone();
        signals::on_stop(move || {
            // Held until the exit, so that no other run starts.
            let progress = stopped.lock().unwrap_or_else(PoisonError::into_inner);
            progress.running.iter().for_each(|run| _ = run.signal(Signal::TERM));
            progress.running.iter().for_each(|run| _ = run.wait_gone(STOP_TIME));
            std::process::exit(130);
        })?;
        thread::scope(|scope| {
            let work = || (0..self.side_by_side).map(|_| scope.spawn(|| self.work(&progress))).collect();
            let workers: Vec<_> = work();
            let join = |worker: thread::ScopedJoinHandle<'_, Result<()>>| {
                worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            };
            workers.into_iter().try_for_each(join)
        })?;
        let progress = progress.lock().unwrap_or_else(PoisonError::into_inner);
        self.write_index(&progress)?;
        let totals = Totals::of(&progress.runs());
        print!("{}", totals.text());
        let index = self.dir.join("index.html");
        println!("{} of {} runs broke a guarantee; see {}", totals.broken, self.count, index.display());
        Ok(totals.broken + totals.incomplete == 0)
    }

    /// Does one missing run after the other.
    fn work(&self, progress: &Mutex<Progress>) -> Result<()> {
        let lock = || progress.lock().unwrap_or_else(PoisonError::into_inner);
        loop {
            let seed = {
                let mut progress = lock();
                progress.next += 1;
                progress.next - 1
            };
            if seed > self.count {
                return Ok(());
            }
            let path = self.dir.join(format!("run-{seed}.json"));
            let is_new = !path.exists();
            if is_new {
                self.run_once(seed, &path, progress)?;
            }
            let run = summary(seed, &path)?;
            let result = format!("{} ({})", run.result, run.plan.as_deref().unwrap_or_default());
            let mut progress = lock();
            progress.done.insert(seed, run);
            if is_new {
                println!("run {seed} of {}: {result}", self.count);
                self.write_index(&progress)?;
            }
        }
    }

    /// A run without a result counts as one that broke a guarantee.
    fn run_once(&self, seed: u64, path: &Path, progress: &Mutex<Progress>) -> Result<()> {
        let lock = || progress.lock().unwrap_or_else(PoisonError::into_inner);
        let (page, log) = (path.with_extension("html"), path.with_extension("log"));
        let mut command = Command::new(std::env::current_exe()?);
        let (seed_word, seconds) = (seed.to_string(), self.seconds.to_string());
        command.args(["workloads", "--json", "--seed", &seed_word, "--seconds", &seconds, "--report"]);
        command.arg(&page);
        let plan = (self.options.is_empty() || !self.plans.is_empty()).then(|| plan(&self.plans, seed));
        command.args(plan.iter().flat_map(|(plan, with_quorum)| plan.options(*with_quorum)));
        command.args(self.rate.map(|rate| format!("--rate={rate}"))).args(&self.options);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(fs::File::create(&log)?);
        let (child, run) = {
            let mut progress = lock();
            let child = command.spawn()?;
            let run = Identity::of(child.id() as i32);
            progress.running.extend(run);
            (child, run)
        };
        let output = child.wait_with_output()?;
        lock().running.retain(|other| Some(*other) != run);
        let mut data: Value = match output.status.code() {
            Some(0 | 1) => serde_json::from_slice(&output.stdout)?,
            _ => {
                let log = fs::read_to_string(&log)?;
                let error = log.rsplit_once("jepsen-like: ").map_or(log.as_str(), |(_, error)| error);
                to_json(Summary::failed(error.trim()))
            }
        };
        data["plan"] = plan.map(|(plan, _)| plan.name).into();
        let unfinished = path.with_extension("unfinished");
        fs::write(&unfinished, format!("{data:#}\n"))?;
        Ok(fs::rename(unfinished, path)?)
    }

    fn write_index(&self, progress: &Progress) -> Result<()> {
        Ok(fs::write(self.dir.join("index.html"), report::summary(&progress.runs()))?)
    }
}

/// Returns the plan of the run with this seed, and whether quorum commit is added to it. Controls are left out, since they
/// must break a guarantee.
fn plan(prefixes: &[String], seed: u64) -> (&'static Plan, bool) {
    let (is_even, turn) =
        (seed.is_multiple_of(2), if prefixes.is_empty() { seed / 2 } else { seed } as usize);
    let is_chosen = |plan: &&Plan| match prefixes {
        [] => plan.name.starts_with(STORAGE) == is_even,
        _ => prefixes.iter().any(|prefix| plan.name.starts_with(prefix)),
    };
    let plans: Vec<&Plan> = PLANS.iter().filter(|plan| !plan.is_control()).filter(is_chosen).collect();
    let plan = plans[turn % plans.len()];
    // There are storage plans for each setting.
    (plan, turn / plans.len() % 2 == 1 && !plan.name.starts_with(STORAGE) && !plan.has_redis())
}

/// Reads the report of a run.
fn summary(seed: u64, path: &Path) -> Result<Summary> {
    let mut run: Summary =
        serde_json::from_slice(&fs::read(path)?).with_context(|| format!("{} is damaged", path.display()))?;
    let ending = if path.with_extension("html").exists() { "html" } else { "log" };
    (run.seed, run.page, run.result) = (seed, format!("run-{seed}.{ending}"), result(&run));
    run.tone.get_or_insert_with(|| "bad".to_owned());
    Ok(run)
}

/// Describes the result of a run in a line.
fn result(run: &Summary) -> String {
    match (run.broken.first(), run.missing_event(), run.lost) {
        (Some(why), ..) => format!("BROKEN: {}", why.lines().next().unwrap_or_default()),
        (_, Some(event), _) => format!("INCOMPLETE: no {event} happened"),
        (_, _, Some(lost @ 1..)) => format!("held, with an allowed loss of at least {lost}"),
        _ => "held".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn default_runs_cover_every_plan_and_quorum_commit() {
        let runs: BTreeSet<_> =
            (1..=300).map(|seed| plan(&[], seed)).map(|(p, quorum)| (p.name, quorum)).collect();
        for plan in PLANS.iter() {
            assert_eq!(runs.contains(&(plan.name, false)), !plan.is_control(), "{}", plan.name);
        }
        assert!(runs.contains(&("partitions", true)) && !runs.contains(&("mixed", true)));
        assert!((1..=20).all(|seed| plan(&[STORAGE.to_owned()], seed).0.name.starts_with(STORAGE)));
    }
}
