//! `cargo xtask bench`: measures Tanist, Redis and Valkey in the same run.
//!
//! Each round measures all contenders in turn, so that other work on the host affects all alike. Results are
//! stored per row in the target directory, and `docs/internals/benchmarks.md` is generated from them, so single rows
//! can be measured again.

mod bullmq;
mod cpu;
mod elements;
mod failover;
mod file;
mod fullsync;
mod load;
mod machine;
mod memory;
mod plot;
mod probe;
mod quorum;
mod replica;
mod server;
mod snapshot;
mod stalls;
mod steal_time;
mod table;
mod tls;

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::shell::{release_binary, target_dir};
use table::Results;

/// Options of `cargo xtask bench`.
#[derive(Args, Debug)]
pub(crate) struct Bench {
    /// Server binary of another peer, with its sentinel in the same directory. Can be repeated
    #[arg(long, value_name = "PATH")]
    peer: Vec<PathBuf>,
    /// Do not measure the installed redis-server
    #[arg(long)]
    no_redis: bool,
    /// Measure only the peers, not Tanist
    #[arg(long)]
    no_own: bool,
    /// Only rows whose name starts with this. Can be repeated
    #[arg(long, value_name = "ROW")]
    only: Vec<String>,
    /// Number of rounds
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    runs: u32,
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
    /// Measure nothing; write the table from earlier results
    #[arg(long)]
    render: bool,
    /// Use this release binary instead of building one
    #[arg(long, value_name = "PATH")]
    tanist: Option<PathBuf>,
    /// First of several consecutive ports for the servers
    #[arg(long, default_value_t = 21900)]
    port: u16,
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

type Measure = fn(&Setting, &Contender) -> Result<Vec<Sample>>;

/// Rows that are measured together.
const GROUPS: [(&str, Measure); 26] = [
    ("gap-crash", failover::crash),
    ("gap-tls", failover::crash_tls),
    ("gap-hang", failover::hang),
    ("gap-added", failover::added),
    ("planned", failover::planned),
    ("reboot", failover::reboot),
    ("cpu-p100", cpu::pipeline_100),
    ("cpu-p16", cpu::pipeline_16),
    ("cpu-p1", cpu::pipeline_1),
    ("tls", tls::tls),
    ("memory", memory::memory),
    ("fullsync", fullsync::time_and_stall),
    ("fullsync-one-core", fullsync::stall_on_one_core),
    ("fullsync-memory", fullsync::memory_under_writes),
    ("snapshot-strings", snapshot::small_strings),
    ("snapshot-mixed", snapshot::mixed),
    ("replica", replica::replica),
    ("quorum", quorum::quorum),
    ("types-p100", cpu::types_100),
    ("types-p16", cpu::types_16),
    ("elements", elements::elements),
    ("file", file::writes),
    ("rewrite", file::rewrite),
    ("stalls", stalls::stalls),
    ("zrank", cpu::rank),
    ("addjob", bullmq::add_job),
];

impl Bench {
    pub(crate) fn execute(&self) -> Result<()> {
        let tanist = self.tanist.clone().map_or_else(release_binary, Ok)?;
        // It is started in other directories.
        let tanist = tanist.canonicalize().with_context(|| format!("no binary at {}", tanist.display()))?;
        let scratch = target_dir().join("bench");
        std::fs::create_dir_all(&scratch)?;
        let contenders = self.contenders(&tanist, &scratch)?;
        let groups = if self.render { Vec::new() } else { self.groups()? };
        let connections = usize::from(self.connections);
        let setting = Setting { tanist, port: self.port, quick: self.quick, connections, scratch };
        // A given binary may be of any commit.
        let what = if self.tanist.is_some() { "a binary given".to_owned() } else { machine::commit() };
        machine::pin_load();
        let awake = machine::keep_cores_awake();
        if awake.is_none() {
            eprintln!(
                "no access to /dev/cpu_dma_latency: idle cores sleep, and waking them counts as CPU time of the servers"
            );
        }
        // Results of `--quick` are stored separately.
        let file = if self.quick { "quick.json" } else { "results.json" };
        let mut results = Results::load(&setting.scratch.join(file));
        for (name, measure) in groups {
            let mut samples_of_group: Vec<(String, Sample)> = Vec::new();
            for round in 0..self.runs {
                for contender in &contenders {
                    let samples = measure(&setting, contender)
                        .with_context(|| format!("{name}, {}, round {}", contender.name, round + 1))?;
                    for sample in samples {
                        println!("{:<28} {:<16} {:>12.3}", sample.row, contender.name, sample.value);
                        samples_of_group.push((contender.name.clone(), sample));
                    }
                }
            }
            results.take(&samples_of_group, &what, self.join);
            results.save()?;
        }
        drop(awake);
        let own = contenders.iter().find(|c| c.own()).map(|c| c.name.as_str());
        if !self.quick {
            results.add_published(&table::read_docs()?);
        }
        let text = results.markdown(own.unwrap_or_default());
        println!("{text}");
        if !self.no_write && !self.quick {
            table::write_docs(&text)?;
            plot::write(&results, own.unwrap_or_default())?;
        }
        Ok(())
    }

    fn groups(&self) -> Result<Vec<(&'static str, Measure)>> {
        let selected =
            |name: &str| self.only.is_empty() || self.only.iter().any(|o| name.starts_with(o.as_str()));
        let groups: Vec<_> = GROUPS.into_iter().filter(|(name, _)| selected(name)).collect();
        if groups.is_empty() {
            let names: Vec<&str> = GROUPS.iter().map(|(name, _)| *name).collect();
            bail!("no such row; available: {}", names.join(", "));
        }
        Ok(groups)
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
