//! Writes with an append-only file, and its rewrite.

use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_local::Server;

use super::cpu::per_command;
use super::load::{self, KEY, Load, Runner};
use super::measurements::Columns;
use super::probe::{Probe, Prober};
use super::turns::{self, Work};
use super::{Contender, Sample, Setting, machine};

const VALUE_BYTES: usize = 64;
/// Clients that wait for the disk at the same time.
const CLIENTS: usize = 50;
const NO_REWRITE: [&str; 4] = ["--appendonly", "yes", "--auto-aof-rewrite-percentage", "0"];
const TIMEOUT: Duration = Duration::from_secs(300);

fn load(connections: usize, pipeline: usize, keys: u64) -> Load {
    Load { form: &load::SET, connections, pipeline, keys, value: VALUE_BYTES }
}

/// Commands per second.
fn rate(server: &Server, load: Load, time: Duration) -> Result<f64> {
    let mut runner = Runner::connect(server.addr, load)?;
    runner.run(time / 5)?;
    let start = Instant::now();
    let writes = runner.run(time)?;
    Ok(writes as f64 / start.elapsed().as_secs_f64())
}

/// CPU and throughput with `everysec`.
pub(super) fn writes(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 100_000 } else { 1_000_000 };
    let time = Duration::from_millis(if setting.quick { 500 } else { 4000 });
    let server = setting.start(contender, 0, &[])?;
    Runner::fill(server.addr, &load::SET, keys, VALUE_BYTES)?;
    let without = rate(&server, load(1, 16, keys), time)?;
    drop(server);
    let server = setting.start(contender, 0, &NO_REWRITE)?;
    Runner::fill(server.addr, &load::SET, keys, VALUE_BYTES)?;
    let with = rate(&server, load(1, 16, keys), time)?;
    let cpu = per_command(setting, &[&server], load(1, 16, keys))?[0];
    Ok(vec![
        Sample { row: "file-cpu".into(), value: cpu },
        Sample { row: "file-slowdown".into(), value: (1.0 - with / without) * 100.0 },
    ])
}

/// The time per write of many clients, with `everysec` and with `always`.
pub(super) fn clients(setting: &Setting, contenders: &[Contender]) -> Result<Columns> {
    let (keys, count) = if setting.quick { (100_000, 2) } else { (1_000_000, 20) };
    let (servers, length) = (turns::start(setting, contenders, &NO_REWRITE)?, Duration::from_millis(100));
    servers.iter().try_for_each(|server| Runner::fill(server.addr, &load::SET, keys, VALUE_BYTES))?;
    let mut columns = vec![Vec::new(); servers.len()];
    for policy in ["everysec", "always"] {
        for (pipeline, suffix) in [(1, ""), (16, "-p16")] {
            let mut all: Vec<(_, Work<'_>)> = Vec::new();
            for server in &servers {
                server.request(&format!("CONFIG SET appendfsync {policy}"))?;
                let mut runner = Runner::connect(server.addr, load(CLIENTS, pipeline, keys))?;
                all.push((server, Box::new(move || runner.run(length))));
            }
            for (column, cost) in columns.iter_mut().zip(turns::costs(all, count, length)?) {
                column.push(Sample { row: format!("file-{policy}{suffix}"), value: cost.elapsed });
            }
        }
    }
    Ok(columns)
}

/// A rewrite of 10 M keys while a client writes as quickly as it can.
pub(super) fn rewrite(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 300_000 } else { 10_000_000 };
    let server = setting.start(contender, 0, &NO_REWRITE)?;
    Runner::fill(server.addr, &load::SET, keys, VALUE_BYTES)?;
    machine::prioritize_serving_threads(server.process.pid());
    let before = rate(&server, load(1, 16, keys), Duration::from_secs(2))?;
    let prober = Prober::start(server.addr, Probe::Set, None)?;
    let memory = server.process.family_memory();
    server.request("BGREWRITEAOF")?;
    let (mut peak, mut writes, start) = (memory, 0, Instant::now());
    thread::scope(|scope| -> Result<()> {
        let writer = scope.spawn(|| -> Result<u64> {
            let mut runner = Runner::connect(server.addr, load(1, 16, keys))?;
            let mut writes = 0;
            while is_rewriting(&server)? {
                writes += runner.run(Duration::from_millis(200))?;
            }
            Ok(writes)
        });
        while !writer.is_finished() {
            peak = peak.max(server.process.family_memory());
            if start.elapsed() > TIMEOUT {
                bail!("the rewrite did not end within {} s", TIMEOUT.as_secs());
            }
            sleep(Duration::from_millis(50));
        }
        writes = writer.join().unwrap_or_else(|_| bail!("the writer failed"))?;
        Ok(())
    })?;
    let during = writes as f64 / start.elapsed().as_secs_f64();
    let data = (keys * (KEY + VALUE_BYTES) as u64) as f64;
    Ok(vec![
        Sample { row: "rewrite-stall".into(), value: prober.finish()?.seen.as_secs_f64() * 1e3 },
        Sample { row: "rewrite-memory".into(), value: (peak - memory) as f64 * 100.0 / data },
        Sample { row: "rewrite-slowdown".into(), value: (1.0 - during / before) * 100.0 },
        Sample { row: "rewrite-time".into(), value: start.elapsed().as_secs_f64() },
    ])
}

fn is_rewriting(server: &Server) -> Result<bool> {
    Ok(server.info("persistence", "aof_rewrite_in_progress")? != "0")
}
