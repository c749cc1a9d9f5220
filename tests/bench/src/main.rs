//! `cargo xtask bench`: measures Tanist, Redis and Valkey in the same run.
//!
//! Each round measures all contenders in turn, so that other work on the host affects all alike. Without options, the run
//! makes the measurements of `docs/internals/benchmarks.md` and rewrites its table and charts. The other measurements
//! are only printed.

mod budgets;
mod bullmq;
mod chart;
mod clients;
mod cluster;
mod compression;
mod cores;
mod counts;
mod cpu;
mod elements;
mod failover;
mod file;
mod fixed_rate;
mod fullsync;
mod growth;
mod load;
mod machine;
mod measurements;
mod memory;
mod modules;
mod moves;
mod outages;
mod page;
mod probe;
mod proxy;
mod quorum;
mod rejoin;
mod replica;
mod replica_reads;
mod results;
mod server;
mod slow_replica;
mod snapshot;
mod stalls;
mod steal_time;
mod stock;
mod sweep;
mod tls;
mod turns;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::{Parser, Subcommand};
use xtask::shell::{shipped_binary, target_dir};

use measurements::{MEASUREMENTS, Measurement};
use results::Results;

/// Run the benchmarks next to Redis and Valkey, and write docs/internals/benchmarks.md
#[derive(Parser, Debug)]
#[command(bin_name = "cargo xtask bench")]
struct Bench {
    /// Server binary of another peer, with its sentinel in the same directory. Can be repeated
    #[arg(long, value_name = "PATH")]
    peer: Vec<PathBuf>,
    /// Do not measure the installed redis-server
    #[arg(long)]
    no_redis: bool,
    /// Measure only the peers, not Tanist
    #[arg(long)]
    no_own: bool,
    /// Only the measurements whose name starts with this. Can be repeated
    #[arg(long, value_name = "NAME")]
    only: Vec<String>,
    /// Make all measurements, not only those of the page. Takes hours
    #[arg(long, conflicts_with = "only")]
    all: bool,
    /// Only the rows of the sweep, or the kinds of items in `growth`, that contain this text
    #[arg(long, value_name = "TEXT")]
    rows: Option<String>,
    /// List the measurements
    #[arg(long)]
    list: bool,
    /// Number of rounds [default: 1 or 3, as --list shows]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=100))]
    runs: Option<u32>,
    /// Add to earlier results of the same commit instead of replacing them, to split a long run
    #[arg(long)]
    join: bool,
    /// Use little data and short times; only for testing the benchmark
    #[arg(long)]
    quick: bool,
    /// Print the table, but do not write docs/internals/benchmarks.md
    #[arg(long)]
    no_write: bool,
    /// Number of connections in the CPU rows
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=1000))]
    connections: u16,
    /// Measure nothing; write the page from the results of the last run
    #[arg(long)]
    render: bool,
    /// Use this program instead of a release build. Publish only figures of the shipped one
    #[arg(long, value_name = "PATH")]
    tanist: Option<PathBuf>,
    /// First of several consecutive ports for the servers
    #[arg(long, default_value_t = 21900)]
    port: u16,
    #[command(subcommand)]
    check: Option<Check>,
}

/// A long run of Tanist alone, which passes or fails.
#[derive(Subcommand, Debug)]
enum Check {
    /// Check that a replica with half the primary's speed needs no full resync under full write load
    SlowReplica(slow_replica::SlowReplica),
    /// Check the instructions per command against tests/bench/src/budgets.txt; needs Valgrind
    Budgets,
}

/// A measured server.
#[derive(Clone, Debug)]
pub(crate) struct Contender {
    /// The name in the table: `redis 7.0.15`.
    pub(crate) name: String,
    /// Path of the server.
    pub(crate) server: PathBuf,
    /// Path of the sentinel; `None` for Tanist, whose drill needs no path.
    pub(crate) sentinel: Option<PathBuf>,
}

impl Contender {
    /// Whether it is Tanist.
    pub(crate) fn own(&self) -> bool {
        self.sentinel.is_none()
    }
}

/// Settings for all measurements.
#[derive(Debug)]
pub(crate) struct Setting {
    /// The release binary `tanist`, for drills.
    pub(crate) tanist: PathBuf,
    /// The first port.
    pub(crate) port: u16,
    /// Whether to use little data and short times.
    pub(crate) quick: bool,
    /// Number of connections in the CPU rows.
    pub(crate) connections: usize,
    /// The text that rows of the sweep, and kinds of items in `growth`, must contain.
    pub(crate) rows: Option<String>,
    /// Directory for the servers' files.
    pub(crate) scratch: PathBuf,
}

/// One result of a contender in a round.
#[derive(Clone, Debug)]
pub(crate) struct Sample {
    /// The row's name.
    pub(crate) row: String,
    /// The value, in the row's unit.
    pub(crate) value: f64,
}

fn main() -> Result<()> {
    Bench::parse().execute()
}

impl Bench {
    fn execute(&self) -> Result<()> {
        if self.list {
            for Measurement { name, about, rounds, .. } in MEASUREMENTS {
                let place = if page::MEASUREMENTS.contains(name) { ", on the page" } else { "" };
                println!("{name} (rounds: {rounds}{place})\n    {about}");
            }
            return Ok(());
        }
        let scratch = target_dir().join("bench");
        std::fs::create_dir_all(&scratch)?;
        if let Some(check) = &self.check {
            let (setting, contenders) = self.prepare(scratch)?;
            let tanist = contenders.iter().find(|c| c.own()).context("this check needs Tanist")?;
            return match check {
                Check::SlowReplica(check) => check.run(&setting, tanist),
                Check::Budgets => budgets::check(&setting, tanist),
            };
        }
        let file = scratch.join(if self.quick { "quick.json" } else { "results.json" });
        let results = if self.render { Results::load(&file)? } else { self.measure(scratch, &file)? };
        for measurement in MEASUREMENTS {
            if let Some(table) = results.table(measurement.name) {
                println!("\n{}: {}\n\n{table}", measurement.name, measurement.about);
            }
        }
        let summaries = [sweep::summary(&results), growth::summary(&results)];
        summaries.iter().flatten().filter(|_| !self.no_own).for_each(|summary| println!("{summary}"));
        if !page::is_complete(&results) {
            println!("The page is unchanged: it needs all of its measurements from one commit.");
        } else if self.no_write || self.no_own || self.quick {
            println!("{}", page::text(&results));
        } else {
            page::write(&results)?;
        }
        Ok(())
    }

    /// Makes the selected measurements, and stores the results in `file` after each of them.
    fn measure(&self, scratch: PathBuf, file: &Path) -> Result<Results> {
        let selected = self.selected()?;
        let (setting, contenders) = self.prepare(scratch)?;
        let code = match self.tanist {
            Some(_) => "a given binary of an unknown commit".to_owned(),
            None => format!("commit {}", machine::commit()),
        };
        let earlier = Results::load(file).ok().filter(|earlier| self.join && earlier.code == code);
        let mut results = earlier.unwrap_or_else(|| Results::new(code, machine::today(), machine::facts()));
        machine::pin_load();
        let awake = machine::keep_cores_awake();
        if awake.is_none() {
            eprintln!(
                "no access to /dev/cpu_dma_latency: idle cores sleep, and waking them counts as CPU time of the servers"
            );
        }
        for Measurement { name, rounds, measure, .. } in selected {
            let start = std::time::Instant::now();
            for round in 1..=self.runs.unwrap_or(*rounds) {
                let columns =
                    measure.round(&setting, &contenders).with_context(|| format!("{name}, round {round}"))?;
                for (contender, samples) in contenders.iter().zip(columns) {
                    for sample in samples {
                        println!("{:<28} {:<16} {:>12.3}", sample.row, contender.name, sample.value);
                        results.add(name, &contender.name, sample);
                    }
                }
            }
            println!("{name} took {:.0?}", start.elapsed());
            results.save(file)?;
        }
        Ok(results)
    }

    /// Builds Tanist unless a binary is given, and finds the servers.
    fn prepare(&self, scratch: PathBuf) -> Result<(Setting, Vec<Contender>)> {
        let tanist = self.tanist.clone().map_or_else(shipped_binary, Ok)?;
        // It is started in other directories.
        let tanist = tanist.canonicalize().with_context(|| format!("no binary at {}", tanist.display()))?;
        let contenders = self.contenders(&tanist, &scratch)?;
        let connections = usize::from(self.connections);
        let setting = Setting {
            tanist,
            port: self.port,
            quick: self.quick,
            connections,
            rows: self.rows.clone(),
            scratch,
        };
        Ok((setting, contenders))
    }

    fn selected(&self) -> Result<Vec<&'static Measurement>> {
        let is_selected = |name: &str| match self.only.as_slice() {
            [] => self.all || page::MEASUREMENTS.contains(&name),
            prefixes => prefixes.iter().any(|prefix| name.starts_with(prefix)),
        };
        let selected: Vec<_> = MEASUREMENTS.iter().filter(|m| is_selected(m.name)).collect();
        if selected.is_empty() {
            bail!("no such measurement; --list shows them");
        }
        Ok(selected)
    }

    fn contenders(&self, tanist: &Path, scratch: &Path) -> Result<Vec<Contender>> {
        let mut out = Vec::new();
        if !self.no_own {
            // The name selects the program.
            let server = scratch.join("tanist-server");
            let _ = std::fs::remove_file(&server);
            std::os::unix::fs::symlink(tanist, &server)?;
            out.push(Contender { name: server::version(tanist)?, server, sentinel: None });
        }
        let installed = (!self.no_redis).then(|| PathBuf::from("/usr/bin/redis-server"));
        for path in installed.iter().chain(&self.peer) {
            let file = path.file_name().and_then(|f| f.to_str()).context("a peer is a path to its server")?;
            let sentinel = path.with_file_name(file.replace("-server", "-sentinel"));
            out.push(Contender {
                name: server::version(path)?,
                server: path.clone(),
                sentinel: Some(sentinel),
            });
        }
        Ok(out)
    }
}
