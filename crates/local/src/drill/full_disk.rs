//! Makes a node's disk seem full. The size of its files is limited to zero, so that every write fails. That needs no
//! privileges, and affects no other process.

use std::fs;
use std::time::Instant;

use anyhow::{Result, bail};
use rustix::process::Signal;
use tanist_client::Client;

use crate::group::{Layout, Member};

/// Lets all writes of a node to its files fail. Returns the time just before.
pub(super) fn fill(layout: &Layout, node: &Member) -> Result<Instant> {
    if !survives_limit(node.running()?.pid)? {
        bail!(
            "full-disk needs a current Tanist server: a limit on the size of its files would end {}",
            node.label()
        );
    }
    let mut client = layout.login(node)?;
    let needs_snapshot = needs_snapshot(&mut client)?;
    let at = Instant::now();
    node.limit_files(true)?;
    if needs_snapshot {
        // If it is refused, another one is running.
        let _ = client.call(&["BGSAVE"]);
    }
    Ok(at)
}

/// Lets the node write again.
pub(super) fn free(layout: &Layout, node: &Member) -> Result<()> {
    node.limit_files(false)?;
    let mut client = layout.login(node)?;
    if client.describe()?.has_failed_save {
        client.call(&["BGSAVE", "SCHEDULE"])?;
    }
    Ok(())
}

/// Returns whether only a snapshot shows the node that its disk is full. Fails if it would never refuse writes.
fn needs_snapshot(client: &mut Client) -> Result<bool> {
    let appends = client.setting("appendonly")? == "yes";
    let saves =
        !client.setting("save")?.is_empty() && client.setting("stop-writes-on-bgsave-error")? == "yes";
    require_stored(appends, saves)?;
    Ok(!appends)
}

/// Fails unless a node has an append-only file, or refuses writes when it cannot save a snapshot.
pub fn require_stored(appends: bool, saves: bool) -> Result<()> {
    if !appends && !saves {
        bail!(
            "a full disk has no effect on these nodes. Set 'appendonly yes', or 'save' with \
             'stop-writes-on-bgsave-error yes'"
        );
    }
    Ok(())
}

/// Whether the process ignores or handles the signal that it gets at the limit.
fn survives_limit(pid: i32) -> Result<bool> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let masks =
        status.lines().filter_map(|line| line.strip_prefix("SigIgn:").or(line.strip_prefix("SigCgt:")));
    let signals =
        masks.filter_map(|mask| u64::from_str_radix(mask.trim(), 16).ok()).fold(0, |all, mask| all | mask);
    Ok(signals & 1 << (Signal::XFSZ.as_raw() - 1) != 0)
}
