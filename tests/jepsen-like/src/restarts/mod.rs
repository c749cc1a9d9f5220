//! Kills and restarts servers with an append-only file, and checks that the data is what the clients have written.
//!
//! Several servers run side by side, each with its own clients and directory. After a violation the directory stays, with
//! the server's log, its files before the last start, and the list of writes.

mod checker;
mod data;
mod lives;
mod load;
mod writes;

use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fmt, fs, thread};

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use tanist_local::ports;
use tanist_types::Rng;

use self::checker::Findings;
pub(crate) use self::checker::check;
pub(crate) use self::data::read;
use self::lives::{Ending, Lives, Restart};
pub(crate) use self::load::{Load, start_load};
pub(crate) use self::writes::History;
use crate::server::Setup;

/// Violations that are printed, and whose directories stay.
const MAX_VIOLATIONS: usize = 5;

/// Kill and restart servers with an append-only file, and check their data
#[derive(Args, Debug)]
pub(crate) struct Restarts {
    /// Number of restarts per policy
    #[arg(long, default_value_t = 100)]
    count: u32,
    /// Values of appendfsync
    #[arg(long, value_enum, value_delimiter = ',', default_value = "always,everysec,no")]
    policy: Vec<Policy>,
    /// Server program; with several, each start draws one of them [default: Tanist]
    #[arg(long, value_name = "PATH")]
    server: Vec<PathBuf>,
    /// Also lose data that was not synced, like a host without power
    #[arg(long)]
    power_loss: bool,
    /// Seed for the first server; the others follow
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of servers that run side by side
    #[arg(long, default_value_t = 6)]
    side_by_side: u16,
    /// Clients of each server
    #[arg(long, default_value_t = 4)]
    clients: usize,
    /// How long the clients write before each kill, in milliseconds
    #[arg(long, value_name = "MIN-MAX", default_value = "50-300", value_parser = range)]
    load: (u64, u64),
    /// Average pause between two pipelines of a client, in microseconds
    #[arg(long, default_value_t = 1000)]
    pause: u64,
    /// Directive for every server, 'NAME VALUE'; can be repeated
    #[arg(long, value_name = "LINE")]
    directive: Vec<String>,
    /// First port; the others follow [default: any free ones]
    #[arg(long)]
    port: Option<u16>,
    /// Directory for the servers [default: a temporary one]
    #[arg(long)]
    dir: Option<PathBuf>,
}

/// A value of `appendfsync`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Policy {
    Always,
    Everysec,
    No,
}

impl fmt::Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Policy::Always => "always",
            Policy::Everysec => "everysec",
            Policy::No => "no",
        })
    }
}

impl Policy {
    /// Returns why this policy does not allow the losses; a clean shutdown allows none.
    pub(crate) fn violation(self, findings: &Findings, clean: bool, power_loss: bool) -> Option<String> {
        let limit = match self {
            _ if clean => Duration::ZERO,
            Policy::Always => Duration::ZERO,
            Policy::No if power_loss => Duration::MAX,
            Policy::Everysec | Policy::No => Duration::from_secs(2),
        };
        let (lost, time) = (findings.lost, findings.lost_time);
        let is_too_much = lost > 0 && (limit.is_zero() || time > limit);
        is_too_much.then(|| format!("{lost} acknowledged writes of the last {time:.1?} are missing"))
    }
}

fn range(text: &str) -> Result<(u64, u64), String> {
    let parse = |text: &str| text.parse::<u64>().map_err(|e| e.to_string());
    let (least, most) = text.split_once('-').ok_or("expected MIN-MAX")?;
    Ok((parse(least)?, parse(most)?))
}

/// Returns the names and values of all directives. Those of `more` win.
pub(crate) fn directives(policy: Policy, more: &[String]) -> Vec<(String, String)> {
    let own =
        ["save ", "appendonly yes", "auto-aof-rewrite-min-size 64kb", "auto-aof-rewrite-percentage 100"];
    let own = own.iter().map(|line| (*line).to_owned());
    let lines = own.chain([format!("appendfsync {policy}")]).chain(more.iter().cloned());
    lines
        .map(|l| l.split_once(' ').map_or((l.clone(), String::new()), |(n, v)| (n.into(), v.into())))
        .collect()
}

impl Restarts {
    fn pause(&self) -> Duration {
        Duration::from_micros(self.pause)
    }

    fn load_time(&self) -> (Duration, Duration) {
        (Duration::from_millis(self.load.0), Duration::from_millis(self.load.1))
    }

    /// Runs the test. Returns whether all guarantees held.
    pub(crate) fn run(&self) -> Result<bool> {
        ensure!(self.side_by_side > 0 && !self.policy.is_empty(), "nothing to do");
        let port = self.port.map_or_else(|| ports::free_block(self.side_by_side), Ok)?;
        let dir = match &self.dir {
            Some(dir) => dir.clone(),
            None => tempfile::TempDir::with_prefix("tanist-restarts-")?.keep(),
        };
        println!("seed {}, {} servers side by side in {}", self.seed, self.side_by_side, dir.display());
        let mut all_held = true;
        println!("{}", Totals::HEADING);
        for &policy in &self.policy {
            let totals = self.run_policy(policy, port, &dir.join(policy.to_string()))?;
            println!("{}", totals.row(policy));
            for violation in &totals.violations {
                println!("BROKEN: {violation}");
            }
            all_held &= totals.violations.is_empty();
        }
        if all_held {
            fs::remove_dir_all(&dir)?;
        }
        println!("{}", if all_held { "all guarantees held" } else { "GUARANTEE BROKEN" });
        Ok(all_held)
    }

    fn run_policy(&self, policy: Policy, port: u16, dir: &std::path::Path) -> Result<Totals> {
        let totals = Mutex::new(Totals::default());
        let lock = || totals.lock().unwrap_or_else(PoisonError::into_inner);
        let begun = AtomicU32::new(0);
        let start = Instant::now();
        let worker = |i: u16| -> Result<()> {
            // Each directory has its own seed, so that a violation can be repeated alone.
            while lock().restarts < self.count && lock().violations.len() < MAX_VIOLATIONS {
                let seed = self.seed + u64::from(begun.fetch_add(1, Ordering::Relaxed));
                let setup = Setup {
                    program: None,
                    port: port + i,
                    dir: dir.join(format!("seed-{seed}")),
                    directives: directives(policy, &self.directive),
                    prefix: Vec::new(),
                };
                let rng = Rng::from_seed(seed);
                let mut lives = Lives { options: self, policy, setup, rng, start };
                let on_restart = |restart: Restart| {
                    let mut totals = lock();
                    totals.add(&restart);
                    totals.restarts < self.count
                };
                match lives.run(on_restart)? {
                    Some(why) => {
                        let dir = lives.setup.dir.display();
                        lock().violations.push(format!("seed {seed}: {why}\n  files: {dir}"));
                    }
                    None => fs::remove_dir_all(&lives.setup.dir)?,
                }
            }
            Ok(())
        };
        let results: Vec<Result<()>> = thread::scope(|scope| {
            let threads: Vec<_> = (0..self.side_by_side).map(|i| scope.spawn(move || worker(i))).collect();
            threads.into_iter().map(|t| t.join().expect("a server's thread panicked")).collect()
        });
        results.into_iter().collect::<Result<()>>()?;
        Ok(totals.into_inner().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Sums over all restarts with one policy.
#[derive(Debug, Default)]
struct Totals {
    restarts: u32,
    during_rewrite: u32,
    during_start: u32,
    shutdowns: u32,
    acked: u64,
    /// Restarts after which acknowledged writes were missing.
    with_loss: u32,
    lost: u64,
    max_lost: u64,
    max_lost_time: Duration,
    violations: Vec<String>,
}

impl Totals {
    const HEADING: &str = "appendfsync  restarts  in rewrite  in start  shutdowns  acked writes  \
                           lost (in restarts)  most lost at once";

    fn add(&mut self, restart: &Restart) {
        let findings = &restart.findings;
        self.restarts += 1;
        self.during_rewrite += u32::from(restart.during_rewrite);
        self.during_start += u32::from(restart.ending == Ending::Start);
        self.shutdowns += u32::from(restart.ending == Ending::Shutdown);
        self.acked += findings.acked;
        self.with_loss += u32::from(findings.lost > 0);
        self.lost += findings.lost;
        self.max_lost = self.max_lost.max(findings.lost);
        self.max_lost_time = self.max_lost_time.max(findings.lost_time);
    }

    fn row(&self, policy: Policy) -> String {
        let lost = format!("{} ({})", self.lost, self.with_loss);
        let most = format!("{}, {} ms", self.max_lost, self.max_lost_time.as_millis());
        format!(
            "{policy:<11}  {:>8}  {:>10}  {:>8}  {:>9}  {:>12}  {lost:>18}  {most:>17}",
            self.restarts, self.during_rewrite, self.during_start, self.shutdowns, self.acked
        )
    }
}
