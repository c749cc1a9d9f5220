//! The longest wait of a GET while the server has much other work.

use std::thread::sleep;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Result, bail};
use tanist_local::Server;

use super::load::{self, Runner};
use super::probe::{Probe, Prober, Worst};
use super::steal_time::StealProbe;
use super::{Contender, Sample, Setting, machine};

/// How long the server is observed after a command.
const OBSERVATION_TIME: Duration = Duration::from_secs(4);

pub(super) fn stalls(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let many = if setting.quick { 500_000 } else { 10_000_000 };
    let mut out = Vec::new();
    let mut record = |row: &str, worst: Worst| {
        out.push(Sample { row: format!("stall-{row}"), value: worst.own.as_secs_f64() * 1e3 });
        out.push(Sample { row: format!("stall-{row}-seen"), value: worst.seen.as_secs_f64() * 1e3 });
    };
    let server = setting.start(contender, 0, &[])?;
    let prober = Prober::start(server.addr, Probe::Get, StealProbe::start(server.process.pid())?)?;
    machine::answers_alone(server.process.pid());
    prober.take_worst();
    // The longest wait without other work.
    sleep(OBSERVATION_TIME);
    record("calm", prober.take_worst());
    Runner::fill(server.addr, &load::SET, many, 8)?;
    record("grow", prober.take_worst());
    // Threads created in the meantime run on their creator's core.
    machine::answers_alone(server.process.pid());
    prober.take_worst();
    server.request("FLUSHALL ASYNC")?;
    sleep(OBSERVATION_TIME);
    record("flush", prober.take_worst());
    Runner::fill(server.addr, &load::SADD, many, 0)?;
    prober.take_worst();
    server.request("UNLINK set")?;
    sleep(OBSERVATION_TIME);
    record("unlink", prober.take_worst());
    let left = expiring_soon(&server, many / 10)?;
    prober.take_worst();
    sleep(left + OBSERVATION_TIME);
    record("expire", prober.finish()?);
    Ok(out)
}

/// Creates keys that expire at the same time. Returns the time until then. If a server needs too long to
/// create them, it tries again with a later time.
fn expiring_soon(server: &Server, keys: u64) -> Result<Duration> {
    for delay in [OBSERVATION_TIME * 2, OBSERVATION_TIME * 8] {
        let at = SystemTime::now().duration_since(UNIX_EPOCH)? + delay;
        expiring(server, keys, at.as_millis())?;
        if let Some(left) = at.checked_sub(SystemTime::now().duration_since(UNIX_EPOCH)?)
            && left > Duration::from_millis(100)
        {
            return Ok(left);
        }
    }
    bail!("the keys expired before all were there")
}

/// Creates keys that expire at `at`, in Unix milliseconds.
fn expiring(server: &Server, keys: u64, at: u128) -> Result<()> {
    let (mut client, at) = (server.connect()?, at.to_string());
    for from in (0..keys).step_by(500) {
        for key in from..from + 500 {
            client.queue(&[b"SET", format!("key:{key:012}").as_bytes(), b"v", b"PXAT", at.as_bytes()]);
        }
        client.complete(500)?;
    }
    Ok(())
}
