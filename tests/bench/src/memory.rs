//! Resident memory per key beyond key and value, for 1 M keys of 16 B.

use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use tanist_lab::Server;

use super::load::{self, KEY, Runner};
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
