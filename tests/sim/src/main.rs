//! `tanist-sim`: runs seeds, reports failures and speed, and shows how to replay a failure.

use clap::{Parser, ValueEnum};
use std::process::ExitCode;
use std::time::Instant;
use tanist_sim::{Batch, Report, Stage, Tracing, run_plan};

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Run the simulator for many seeds or for one
#[derive(Parser)]
#[command(name = "tanist-sim", version)]
struct Options {
    /// Number of seeds to run
    #[arg(long, default_value_t = 1_000)]
    seeds: u64,
    /// First seed
    #[arg(long, default_value_t = 1)]
    start: u64,
    /// Run only this seed, and print its plan
    #[arg(long)]
    seed: Option<u64>,
    /// Use plans for one kind of fault instead of mixed ones
    #[arg(long)]
    stage: Option<Stage>,
    /// Run seeds until one breaks this invariant (W9), or one of several (W6/W10); that counts as success
    #[arg(long, conflicts_with = "seed")]
    until: Option<String>,
    /// Give that search up after this many events
    #[arg(long, requires = "until")]
    max_events: Option<u64>,
    /// Remove this rule of crates/sabotage/rules.txt; only in a debug build
    #[cfg(debug_assertions)]
    #[arg(long, value_name = "RULE")]
    without: Option<String>,
    /// Print every event; needs --seed
    #[arg(long, requires = "seed")]
    trace: bool,
    /// Number of threads [default: one per core]
    #[arg(long)]
    threads: Option<usize>,
    /// Stop after this many failures
    #[arg(long, default_value_t = 5)]
    failures: usize,
}

fn main() -> ExitCode {
    let options = Options::parse();
    #[cfg(debug_assertions)]
    if let Some(rule) = &options.without {
        tanist_types::REMOVED_RULE.get_or_init(|| rule.clone());
    }
    let good = match (options.seed, &options.until) {
        (Some(seed), _) => run_one(&options, seed),
        (None, Some(name)) => run_until_broken(&options, name),
        (None, None) => run_many(&options),
    };
    if good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run_one(options: &Options, seed: u64) -> bool {
    let plan = batch(options).plan(seed);
    let report = run_plan(plan, if options.trace { Tracing::Print } else { Tracing::Digest });
    print_report(&report, options.stage, !options.trace);
    report.failure.is_none()
}

/// Ignores failures of other invariants.
fn run_until_broken(options: &Options, name: &str) -> bool {
    let batch = batch(options);
    let (mut seeds, mut events) = (0, 0);
    while seeds < options.seeds && options.max_events.is_none_or(|limit| events < limit) {
        let seed = options.start + seeds;
        let report = run_plan(batch.plan(seed), Tracing::Off);
        let is_sought = |what: &String| {
            what.split_once(':').is_some_and(|(broken, _)| name.split('/').any(|n| n == broken))
        };
        if let Some(what) = report.failure.map(|(_, failure)| failure.what).filter(is_sought) {
            println!("{seed} {}", what.lines().next().unwrap_or_default());
            return true;
        }
        (seeds, events) = (seeds + 1, events + report.events);
    }
    eprintln!("none of {seeds} seeds breaks {name}");
    false
}

fn batch(options: &Options) -> Batch {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    Batch {
        stage: options.stage,
        start: options.start,
        seeds: options.seeds,
        threads: options.threads.unwrap_or(cores),
        twice_every: (options.seeds / 100).max(50),
        max_failures: options.failures,
    }
}

fn run_many(options: &Options) -> bool {
    let start = Instant::now();
    let outcome = batch(options).run();
    let seconds = start.elapsed().as_secs_f64();
    for report in &outcome.failed {
        print_report(report, options.stage, true);
    }
    for seed in &outcome.differing {
        println!("seed {seed}: two runs differ");
    }
    let t = outcome.tally;
    println!(
        "{} schedules in {seconds:.1} s: {:.0} per second, {:.0} events each; {} run twice, {} differ; {} failed",
        outcome.runs,
        outcome.runs as f64 / seconds,
        outcome.events as f64 / outcome.runs.max(1) as f64,
        outcome.twice,
        outcome.differing.len(),
        outcome.failed.len(),
    );
    println!(
        "writes: {} done, {} confirmed, {} refused, {} unknown, {} lost with reason; {} reads",
        t.done, t.confirmed, t.refused, t.unknown, t.lost, t.reads
    );
    if t.differences > 0 {
        println!("{} rejoins by a difference", t.differences);
    }
    if t.handovers > 0 {
        println!("{} hand-overs of slots", t.handovers);
    }
    outcome.failed.is_empty() && outcome.differing.is_empty()
}

fn print_report(report: &Report, stage: Option<Stage>, with_trace: bool) {
    let seed = report.plan.seed;
    match &report.failure {
        None => {
            println!("seed {seed}: good; {} events, {:?}\n{:#?}", report.events, report.tally, report.plan)
        }
        Some((at, failure)) => {
            if with_trace {
                report.last.iter().for_each(|line| println!("{line}"));
            }
            println!("{:#?}", report.plan);
            println!("seed {seed} FAILED after {at:?}: {}", failure.what);
            let stage = stage.as_ref().and_then(ValueEnum::to_possible_value);
            let stage = stage.map(|stage| format!("--stage {} ", stage.get_name())).unwrap_or_default();
            println!("replay: cargo run --release -p tanist-sim -- {stage}--seed {seed} --trace\n");
        }
    }
}
