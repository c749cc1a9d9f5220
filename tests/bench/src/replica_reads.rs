//! What `replica-reads linearizable` costs in a group of three with quorum commit. The primary and the replica that is read share
//! the server's core.

use std::time::Duration;

use anyhow::Result;
use tanist_local::Server;

use super::load::{self, Load, Runner};
use super::{Contender, Sample, Setting, clients, machine, quorum, stock};

const KEYS: u64 = 10_000;
const VALUE_BYTES: usize = 64;
const MODES: [&str; 2] = ["local", "linearizable"];

/// Returns the CPU time per command of both nodes in µs.
fn cpu(nodes: [&Server; 2], work: impl Fn() -> Result<u64>) -> Result<[f64; 2]> {
    let times = || anyhow::Ok([nodes[0].process.cpu()?, nodes[1].process.cpu()?]);
    let (before, commands, after) = (times()?, work()?, times()?);
    Ok([0, 1].map(|at| (after[at] - before[at]).as_secs_f64() * 1e6 / commands as f64))
}

/// Returns the median latency of one client's `GET` in µs.
fn latency(node: &Server) -> Result<f64> {
    let load = Load { connections: 1, ..clients::load(&load::GET, KEYS) };
    let mut times = Runner::connect(node.addr, load)?.latencies(Duration::from_millis(100))?;
    times.sort_unstable();
    Ok(times[times.len() / 2].as_secs_f64() * 1e6)
}

/// The settings take turns, so that changes of the machine's speed affect both.
pub(super) fn costs(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    if !contender.own() {
        return Ok(Vec::new());
    }
    let primary = setting.start(contender, 0, &[])?;
    let replicas =
        [setting.start_on(contender, 1, machine::SERVER_CORE, &[])?, setting.start(contender, 2, &[])?];
    Runner::fill(primary.addr, &load::SET, KEYS, VALUE_BYTES)?;
    replicas.iter().try_for_each(|replica| replica.follow(&primary))?;
    quorum::commit_by_quorum(&primary)?;
    let (turns, requests) = if setting.quick { (1, 5_000) } else { (6, 20_000) };
    let send = |to: &Server, command: &str| {
        let options = format!("-t {command} -c 50 -r {KEYS} -d {VALUE_BYTES}");
        cpu([&primary, &replicas[0]], || stock::run(to.addr, requests, &options))
    };
    let mut samples: Vec<Sample> = Vec::new();
    let mut add = |row: String, value: f64| match samples.iter_mut().find(|sample| sample.row == row) {
        Some(sample) => sample.value += value / f64::from(turns),
        None => samples.push(Sample { row, value: value / f64::from(turns) }),
    };
    for _ in 0..turns {
        add("reads-of-primary".to_owned(), send(&primary, "get")?[0]);
        for mode in MODES {
            let directive = format!("CONFIG SET replica-reads {mode}");
            replicas.iter().try_for_each(|replica| replica.request(&directive).map(drop))?;
            let [on_primary, on_replica] = send(&replicas[0], "get")?;
            add(format!("reads-{mode}-primary"), on_primary);
            add(format!("reads-{mode}-replica"), on_replica);
            add(format!("reads-{mode}-latency"), latency(&replicas[0])?);
            add(format!("reads-{mode}-set"), send(&primary, "set")?[0]);
        }
    }
    Ok(samples)
}
