//! Resident memory: per key beyond key and value, for 1 M keys of 16 B, and after most keys were deleted.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use tanist_local::Server;

use super::load::{self, KEY, Runner};
use super::probe::{Probe, Prober};
use super::steal_time::StealProbe;
use super::{Contender, Sample, Setting};

pub(super) fn memory(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 200_000 } else { 1_000_000 };
    let mut out = Vec::new();
    for value in [8, 64, 512] {
        let server = setting.start(contender, 0, &[])?;
        let empty = server.process.rss()?;
        Runner::fill(server.addr, &load::SET, keys, value)?;
        let full = stable_memory(&server)?;
        let per_key = full.saturating_sub(empty) as f64 / keys as f64;
        out.push(Sample { row: format!("memory-{value}"), value: per_key - (KEY + value) as f64 });
    }
    Ok(out)
}

pub(super) fn after_deletion(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let (keys, time) = if setting.quick { (500_000, 3) } else { (2_000_000, 30) };
    let server = setting.start(contender, 0, &[])?;
    let mut client = server.connect()?;
    // A peer that was built without it refuses this.
    client.call(&["CONFIG", "SET", "activedefrag", "yes"])?;
    Runner::fill(server.addr, &load::SET, keys, 300)?;
    for from in (0..keys).step_by(1000) {
        let doomed = (from..from + 1000).filter(|n| n % 10 > 0).map(|n| format!("key:{n:012}"));
        client.request(&["DEL".to_owned()].into_iter().chain(doomed).collect::<Vec<_>>())?;
    }
    let prober = Prober::start(server.addr, Probe::Get, StealProbe::start(server.process.pid())?)?;
    sleep(Duration::from_secs(time));
    let worst = prober.finish()?;
    let rows = [
        ("resident", server.process.rss()? as f64 / 1e6),
        ("used", server.info("memory", "used_memory")?.parse::<f64>()? / 1e6),
        ("wait", worst.own.as_secs_f64() * 1e3),
        ("wait-seen", worst.seen.as_secs_f64() * 1e3),
    ];
    Ok(rows.map(|(name, value)| Sample { row: format!("defrag-{name}"), value }).into())
}

/// Returns the resident memory once it is stable: allocators return freed pages with a delay.
pub(super) fn stable_memory(server: &Server) -> Result<u64> {
    let mut last = server.process.rss()?;
    let mut unchanged = 0;
    for _ in 0..60 {
        sleep(Duration::from_millis(500));
        let now = server.process.rss()?;
        unchanged = if now == last { unchanged + 1 } else { 0 };
        last = now;
        if unchanged == 4 {
            break;
        }
    }
    Ok(last)
}
