//! The project's tasks:
//! `cargo xtask verify | clippy | sim | sabotage | removed-rules | bench | figures | durability | failover-times | drill
//! | interop | robustness | tcl-suite | fuzz | package | ci`.

#![forbid(unsafe_code)]

mod ci;
mod comparison;
mod crates;
mod durability;
mod failover_times;
mod layers;
mod links;
mod package;
mod removed_rules;
mod rules;
mod sabotage;
mod standing;
mod verify;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use anyhow::Result;
use clap::{Parser, Subcommand};
use xtask::shell::{cargo, release_binary, root, step, target_dir};

#[derive(Debug, Parser)]
#[command(name = "xtask", about = "Tasks for developers and CI")]
struct Cli {
    #[command(subcommand)]
    task: Task,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// Check the format, lints, layers, core crates, stray paths and links
    Verify {
        /// Skip Clippy and rustdoc
        #[arg(long)]
        no_lints: bool,
    },
    /// Run only Clippy
    Clippy,
    /// Build the documentation of all crates, with warnings as errors
    Doc,
    /// Run the simulator
    Sim {
        /// Number of seeds
        #[arg(long, default_value_t = 2000)]
        seeds: u64,
        /// Options of the simulator
        #[arg(last = true)]
        rest: Vec<String>,
    },
    /// Disable the protocol's rules one by one: the simulator must detect each
    Sabotage {
        /// Only this rule
        #[arg(long)]
        only: Option<String>,
        /// Use this debug build of the simulator instead of building one
        #[arg(long)]
        simulator: Option<PathBuf>,
    },
    /// Write the list of the rules that `sabotage` removes to docs/internals/removed-rules.md
    RemovedRules,
    /// Run the benchmarks next to Redis and Valkey, and print the results
    #[command(disable_help_flag = true)]
    Bench {
        /// Options of the benchmarks; --help lists them
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        rest: Vec<String>,
    },
    /// Make every published measurement, and rewrite the figures of the README and the manual
    #[command(disable_help_flag = true)]
    Figures {
        /// Options of the run; --help lists them
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        rest: Vec<String>,
    },
    /// Measure what each setting can lose, and print the table
    Durability(durability::Durability),
    /// Measure how long writes stop after a crashed process and after a lost host, and print the table
    FailoverTimes(failover_times::FailoverTimes),
    /// Run a failover drill with release binaries
    Drill {
        /// Arguments of `tanist drill`
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        rest: Vec<String>,
    },
    /// Test replication and failover together with the installed redis-server
    Interop {
        /// Options of the program `interop`, such as `--peer PROGRAM`
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        rest: Vec<String>,
    },
    /// Send random calls generated from `COMMAND DOCS`: no crash, lost reply or memory leak, and the same
    /// data on a replica
    Robustness {
        /// Duration in seconds
        #[arg(long, default_value_t = 180)]
        seconds: u32,
        /// Seed of the random calls
        #[arg(long, default_value_t = 1)]
        seed: u32,
    },
    /// Run Redis' own Tcl test suite
    TclSuite {
        /// Options of pytest, such as `-k "one_node and string"`
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        rest: Vec<String>,
    },
    /// Run every fuzz target; installs cargo-fuzz if it is missing
    Fuzz {
        /// Seconds per target
        #[arg(long, default_value_t = 60)]
        seconds: u32,
        /// Seed of libFuzzer; without it, runs continue with the inputs found earlier
        #[arg(long)]
        seed: Option<u32>,
    },
    /// Build the Debian package and the release archive
    Package(package::Package),
    /// Run the gate, or other parts of CI
    Ci(ci::Ci),
}

fn main() -> ExitCode {
    match run(Cli::parse().task) {
        Ok(code) => code,
        Err(e) => {
            eprintln!("xtask: {e:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(task: Task) -> Result<ExitCode> {
    match task {
        Task::Verify { no_lints } => verify::verify(!no_lints),
        Task::Clippy => verify::clippy(),
        Task::Doc => verify::rustdoc(),
        Task::Sim { seeds, rest } => sim(seeds, &rest),
        Task::Sabotage { only, simulator } => {
            sabotage::sabotage(&simulator.map_or_else(|| debug_program("tanist-sim"), Ok)?, only.as_deref())
        }
        Task::RemovedRules => removed_rules::write(),
        Task::Bench { rest } => step("bench", Command::new(debug_program("bench")?).args(rest)),
        Task::Figures { rest } => {
            step("figures", Command::new(debug_program("bench")?).arg("figures").args(rest))
        }
        Task::Durability(durability) => durability.run(),
        Task::FailoverTimes(times) => times.run(),
        Task::Drill { rest } => {
            let tanist = release_binary()?;
            step("drill", Command::new(tanist).arg("drill").args(rest))
        }
        Task::Interop { rest } => interop(&release_binary()?, &rest),
        Task::Robustness { seconds, seed } => robustness(&release_binary()?, seconds, seed),
        Task::TclSuite { rest } => tcl_suite(&release_binary()?, &rest),
        Task::Fuzz { seconds, seed } => fuzz(seconds, seed),
        Task::Package(package) => package.execute(),
        Task::Ci(ci) => return ci.run(),
    }?;
    Ok(ExitCode::SUCCESS)
}

fn sim(seeds: u64, rest: &[String]) -> Result<()> {
    let mut run = cargo();
    run.args(["run", "--quiet", "--release", "--package", "tanist-sim", "--"]);
    step("sim", run.args(["--seeds", &seeds.to_string()]).args(rest))
}

/// Links the binary as `tanist-server`: the name selects the program.
fn link_server(tanist: &Path) -> Result<PathBuf> {
    let links = tanist.with_file_name("links");
    std::fs::create_dir_all(&links)?;
    let server = links.join("tanist-server");
    if !server.exists() {
        std::os::unix::fs::symlink(tanist, &server)?;
    }
    Ok(server)
}

fn interop(tanist: &Path, rest: &[String]) -> Result<()> {
    step(
        "interop",
        Command::new(debug_program("interop")?).args(rest).env("TANIST_SERVER", link_server(tanist)?),
    )
}

/// Builds a program for developers. Returns its path.
fn debug_program(name: &str) -> Result<PathBuf> {
    // Without the workspace and one of its tests, the dependencies have other features, and are built again.
    let build = ["build", "--quiet", "--workspace", "--test", "seeds", "--bin", name];
    step(&format!("build {name}"), cargo().args(build))?;
    Ok(target_dir().join("debug").join(name))
}

/// Runs every fuzz target for `seconds`. With a seed, only the committed inputs are used to start.
fn fuzz(seconds: u32, seed: Option<u32>) -> Result<()> {
    let seed = seed.map(|s| s.to_string());
    step("fuzz", Command::new(root().join("fuzz/run")).arg(seconds.to_string()).args(seed))
}

/// Sends random calls from the server's `COMMAND DOCS` to a primary and its replica.
fn robustness(tanist: &Path, seconds: u32, seed: u32) -> Result<()> {
    let options = [format!("--seconds={seconds}"), format!("--seed={seed}")];
    step("robustness", pytest("tests/compat/test_robustness.py", tanist).args(options))
}

/// Runs Redis' Tcl suite. The binary acts as the program under whose name the suite starts it.
fn tcl_suite(tanist: &Path, rest: &[String]) -> Result<()> {
    step("redis' suite", pytest("tests/compat/test_redis_suite.py", tanist).args(rest))
}

/// Returns a command that runs a file of Python tests with `pytest`, or with the program in the variable `PYTEST`.
fn pytest(file: &str, tanist: &Path) -> Command {
    let mut pytest = Command::new(std::env::var_os("PYTEST").unwrap_or_else(|| "pytest".into()));
    pytest.arg(root().join(file)).arg(format!("--tanist={}", tanist.display()));
    pytest
}
