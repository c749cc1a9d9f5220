//! Real processes, real faults, and checkers over what clients saw.
//!
//! - `cargo run --release -p jepsen-like -- --seconds 60` runs a group and injects one fault after the other. Group,
//!   faults and the search for the primary come from `tanist drill`. This test adds registers that are overwritten and
//!   read by several clients, and checks their history at the end.
//! - `... -- workloads` runs other clients at the same time, stores their histories, and checks them with more kinds of
//!   anomalies. `... -- check FILE` checks a stored history again, and `... -- many --dir DIR` does many runs.
//! - `... -- plan NAME` runs the workloads with faults that users have reported, or with others that belong together.
//! - `... -- restarts` kills and restarts servers with an append-only file.
//! - `... -- disk-faults` makes the disk fail under such a server.

mod checker;
mod disk_faults;
mod events;
mod faults;
mod many;
mod plans;
mod registers;
mod report;
mod restarts;
mod run;
mod server;
mod setting;
mod shard;
mod workloads;

use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

use clap::{Parser, Subcommand};

/// Inject faults into real processes, and check what clients saw
#[derive(Debug, Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Options {
    #[command(subcommand)]
    test: Option<Test>,
    /// How long to inject faults
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Kinds of faults, drawn at random
    #[arg(long, value_delimiter = ',', default_value = "crash,hang,reboot,planned")]
    faults: Vec<String>,
    /// Seed for the order of the faults
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Number of registers; each has one writer and is read by all readers
    #[arg(long, default_value_t = 4)]
    registers: usize,
    /// Number of readers
    #[arg(long, default_value_t = 3)]
    readers: usize,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    setting: setting::Setting,
}

/// Tests other than that of a group
#[derive(Debug, Subcommand)]
enum Test {
    Workloads(Box<workloads::Workloads>),
    Check(workloads::Check),
    Many(many::Many),
    Plan(plans::Plans),
    Restarts(restarts::Restarts),
    DiskFaults(disk_faults::DiskFaults),
}

fn main() -> ExitCode {
    // The group starts its nodes and sentinels from this executable, under other names. With the variable
    // `TANIST_PROGRAM`, they continue as that build of `tanist`.
    let args: Vec<_> = std::env::args_os().collect();
    let is_proxy = args.get(1).is_some_and(|word| word == "proxy");
    if let Some(program) = std::env::var_os("TANIST_PROGRAM")
        && (is_proxy || tanist::roles::is_selected(&args))
    {
        let error = Command::new(&program).arg0(&args[0]).args(&args[1..]).exec();
        eprintln!("jepsen-like: cannot run {}: {error}", program.display());
        return ExitCode::from(2);
    }
    if let Some(code) = tanist::roles::run(&args) {
        return code;
    }
    if is_proxy {
        return tanist::cli::run(args);
    }
    let options = Options::parse();
    let held = match &options.test {
        None => run::run(&options),
        Some(Test::Workloads(workloads)) => workloads.run(),
        Some(Test::Check(check)) => check.run(),
        Some(Test::Many(many)) => many.run(),
        Some(Test::Plan(plans)) => plans.run(),
        Some(Test::Restarts(restarts)) => restarts.run(),
        Some(Test::DiskFaults(faults)) => faults.run(),
    };
    match held {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(e) => {
            eprintln!("jepsen-like: {e:#}");
            ExitCode::from(2)
        }
    }
}
