//! Full sync of 3 M keys of 128 B: duration, longest wait of a writer, and additional memory.

use std::net::SocketAddr;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use tanist_local::{Stop, Workers};

use super::load::{self, KEY, Load, Runner};
use super::probe::{Probe, Prober};
use super::steal_time::StealProbe;
use super::{Contender, Sample, Setting, machine};

const VALUE_BYTES: usize = 128;
const TIMEOUT: Duration = Duration::from_secs(120);

fn keys(setting: &Setting) -> u64 {
    if setting.quick { 300_000 } else { 3_000_000 }
}

pub(super) fn time_and_stall(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let primary = setting.start(contender, 0, &[])?;
    Runner::fill(primary.addr, &load::SET, keys(setting), VALUE_BYTES)?;
    let replica = setting.start(contender, 1, &[])?;
    // Do not count delays by other processes and kernel work on the server's core, nor those by the host.
    machine::prioritize_serving_threads(primary.process.pid());
    let steal_probe = StealProbe::start_idle(primary.process.pid())?;
    let prober = Prober::start(primary.addr, Probe::Set, steal_probe)?;
    // The longest wait without a sync, for comparison.
    sleep(Duration::from_secs(2));
    let calm = prober.take_worst().own;
    let start = Instant::now();
    replica.follow(&primary)?;
    let time = start.elapsed();
    let stall = prober.finish()?;
    Ok(vec![
        Sample { row: "fullsync-time".into(), value: time.as_secs_f64() },
        Sample { row: "fullsync-stall".into(), value: stall.own.as_secs_f64() * 1e3 },
        Sample { row: "fullsync-stall-seen".into(), value: stall.seen.as_secs_f64() * 1e3 },
        Sample { row: "fullsync-calm".into(), value: calm.as_secs_f64() * 1e3 },
    ])
}

/// The longest wait if all threads and child processes of the primary share a core with equal priorities. Other
/// processes on that core add to it.
pub(super) fn stall_on_one_core(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let primary = setting.start(contender, 0, &[])?;
    Runner::fill(primary.addr, &load::SET, keys(setting), VALUE_BYTES)?;
    let replica = setting.start(contender, 1, &[])?;
    let steal_probe = StealProbe::start_idle(primary.process.pid())?.map(StealProbe::of_host_only);
    let prober = Prober::start(primary.addr, Probe::Set, steal_probe)?;
    replica.follow(&primary)?;
    let stall = prober.finish()?;
    Ok(vec![Sample { row: "fullsync-one-core".into(), value: stall.own.as_secs_f64() * 1e3 }])
}

/// Additional memory in percent of the data, under continuous writes.
pub(super) fn memory_under_writes(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = keys(setting);
    let primary = setting.start(contender, 0, &[])?;
    Runner::fill(primary.addr, &load::SET, keys, VALUE_BYTES)?;
    let replica = setting.start(contender, 1, &[])?;
    let writer = Workers::start([move |stop: &Stop| write(primary.addr, keys, stop)]);
    sleep(Duration::from_secs(1));
    let before = primary.process.family_memory();
    replica.request(&format!("REPLICAOF 127.0.0.1 {}", primary.addr.port()))?;
    let mut peak = before;
    let start = Instant::now();
    let synced = loop {
        peak = peak.max(primary.process.family_memory());
        if replica.info("replication", "master_link_status").is_ok_and(|s| s == "up") {
            break Ok(());
        }
        if start.elapsed() > TIMEOUT {
            break Err(anyhow::anyhow!("no full sync within {} s", TIMEOUT.as_secs()));
        }
        sleep(Duration::from_millis(50));
    };
    let written = writer.finish().remove(0);
    synced?;
    written?;
    let data = keys * (KEY + VALUE_BYTES) as u64;
    Ok(vec![Sample { row: "fullsync-memory".into(), value: (peak - before) as f64 * 100.0 / data as f64 }])
}

/// Sends about ten thousand writes per second to all keys.
fn write(addr: SocketAddr, keys: u64, stop: &Stop) -> Result<()> {
    let load = Load { form: &load::SET, connections: 1, pipeline: 20, keys, value: VALUE_BYTES };
    let mut runner = Runner::connect(addr, load)?;
    while !stop.is_set() {
        runner.run(Duration::ZERO)?;
        sleep(Duration::from_millis(2));
    }
    Ok(())
}
