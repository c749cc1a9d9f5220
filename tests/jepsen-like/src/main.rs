//! Real processes, real faults, and checkers over what clients saw.
//!
//! - `cargo run --release -p jepsen-like -- workloads` runs a group and its clients, injects one fault after the other,
//!   and checks the histories of the clients at the end. Group, faults and the search for the primary come from
//!   `tanist drill`.
//! - `... -- check FILE` checks a stored history again, and `... -- many --dir DIR` does many runs.
//! - `... -- plan NAME` runs the workloads with faults that users have reported, or with others that belong together.
//! - `... -- restarts` kills and restarts servers with an append-only file.
//! - `... -- disk-faults` makes the disk fail under such a server.

mod disk;
mod disk_faults;
mod events;
mod faults;
mod intercept;
mod many;
mod plans;

mod report;
mod restarts;
mod server;
mod setting;
mod workloads;

use std::process::ExitCode;

use clap::Parser;

/// Inject faults into real processes, and check what clients saw
#[derive(Debug, Parser)]
enum Test {
    Workloads(Box<workloads::Workloads>),
    Check(workloads::Check),
    Many(many::Many),
    Plan(plans::Plans),
    Restarts(restarts::Restarts),
    DiskFaults(disk_faults::DiskFaults),
}

fn main() -> ExitCode {
    // The group starts its nodes and sentinels from this executable, under other names.
    let args: Vec<_> = std::env::args_os().collect();
    if let Some(code) = tanist::roles::run(&args) {
        return code;
    }
    let held = match Test::parse() {
        Test::Workloads(workloads) => workloads.run(),
        Test::Check(check) => check.run(),
        Test::Many(many) => many.run(),
        Test::Plan(plans) => plans.run(),
        Test::Restarts(restarts) => restarts.run(),
        Test::DiskFaults(faults) => faults.run(),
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
