//! Makes a node's disk seem full. The size of its files is limited to zero, so that every write fails. That needs no
//! privileges, and affects no other process.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, prlimit};
use tanist_admin::client::{Client, fields};

use crate::group::{Layout, Member};

/// Lets all writes of a node to its files fail. Returns the time just before.
pub(super) fn fill(layout: &Layout, node: &Member) -> Result<Instant> {
    let pid = pid(node)?;
    if !survives_limit(pid)? {
        bail!(
            "full-disk needs a current Tanist server: a limit on the size of its files would end {}",
            node.label()
        );
    }
    let mut client = login(layout, node)?;
    let needs_snapshot = needs_snapshot(&mut client)?;
    let at = Instant::now();
    limit(node, Rlimit { current: Some(0), ..getrlimit(Resource::Fsize) })?;
    if needs_snapshot {
        // If it is refused, another one is running.
        let _ = client.call(&["BGSAVE"]);
    }
    Ok(at)
}

/// Lets the node write again.
pub(super) fn free(layout: &Layout, node: &Member) -> Result<()> {
    limit(node, getrlimit(Resource::Fsize))?;
    let mut client = login(layout, node)?;
    if client.info("persistence")?.get("rdb_last_bgsave_status").is_some_and(|status| status == "err") {
        client.call(&["BGSAVE", "SCHEDULE"])?;
    }
    Ok(())
}

/// Returns whether only a snapshot shows the node that its disk is full. Fails if it would never refuse writes.
fn needs_snapshot(client: &mut Client) -> Result<bool> {
    let mut value = |name: &str| -> Result<String> {
        Ok(fields(&client.call(&["CONFIG", "GET", name])?).remove(name).unwrap_or_default())
    };
    if value("appendonly")? == "yes" {
        return Ok(false);
    }
    if value("save")?.is_empty() || value("stop-writes-on-bgsave-error")? != "yes" {
        bail!(
            "a full disk has no effect on these nodes. Set 'appendonly yes', or 'save' with \
             'stop-writes-on-bgsave-error yes'"
        );
    }
    Ok(true)
}

fn login(layout: &Layout, node: &Member) -> Result<Client> {
    Ok(Client::login(node.addr(), Duration::from_secs(5), layout.password(node.kind))?)
}

fn pid(node: &Member) -> Result<Pid> {
    let running = node.process.filter(|process| process.alive());
    running
        .and_then(|process| Pid::from_raw(process.pid))
        .with_context(|| format!("{} is not running", node.label()))
}

fn limit(node: &Member, size: Rlimit) -> Result<()> {
    prlimit(Some(pid(node)?), Resource::Fsize, size)
        .with_context(|| format!("cannot limit the size of the files of {}", node.label()))?;
    Ok(())
}

/// Whether the process ignores or handles the signal that it gets at the limit.
fn survives_limit(pid: Pid) -> Result<bool> {
    let status = fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero()))?;
    let masks =
        status.lines().filter_map(|line| line.strip_prefix("SigIgn:").or(line.strip_prefix("SigCgt:")));
    let signals =
        masks.filter_map(|mask| u64::from_str_radix(mask.trim(), 16).ok()).fold(0, |all, mask| all | mask);
    Ok(signals & 1 << (Signal::XFSZ.as_raw() - 1) != 0)
}
