//! Forces a full resync of a replica, and strikes again before its files match its new data.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tanist_client::Client;
use tanist_local::disk;
use tanist_local::drill::Fault;
use tanist_local::group::{Layout, LocalGroup};
use tanist_local::process::Signal;
use tanist_types::Rng;

use super::strike::power_outage;
use super::{RECOVERY_TIMEOUT, Rig, login, primary};
use crate::events::Event;
use crate::shard;

/// Time limit of each step. If one is not reached, the fault continues, and the counts of events show it.
const STEP_TIMEOUT: Duration = Duration::from_secs(4);
/// Microseconds that the replica takes to store a key. Its few keys then take as long as much data.
const KEY_DELAYS: [&str; 3] = ["0", "10000", "40000"];
/// Duration of a sync on the replica's disk, if that is slow.
const SLOW_SYNC: Duration = Duration::from_millis(100);
/// Bytes of each write that pushes the replica's position out of the backlog.
const FILLER: usize = 32 << 10;

/// What follows the full resync.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sequel {
    Nothing,
    /// The replica loses power during the resync or soon after it.
    PowerCut,
    /// A switchover to the replica is requested, and then all members lose power.
    PromotionAndOutage,
}

/// Injects the fault, and starts all members that it has stopped.
pub(super) fn inject(
    group: &mut LocalGroup,
    rig: &Rig<'_>,
    (sequel, replica): (Sequel, usize),
    rng: &mut Rng,
) -> Result<()> {
    let primary = primary(group)?;
    let (mut writer, mut operator) = (login(&group.layout, primary)?, login(&group.layout, replica)?);
    let is_promoted = sequel == Sequel::PromotionAndOutage;
    let delay = KEY_DELAYS[if is_promoted { 2 } else { rng.below(3) as usize }];
    configure(&group.layout, replica, delay, if is_promoted { "1" } else { "100" });

    group.layout.members[replica].signal(Signal::STOP)?;
    // It fails if the primary is replaced meanwhile.
    let _ = overflow_backlog(&mut writer);
    if !is_promoted && rng.chance(2, 3) {
        // The replica receives this when it continues, so the resync begins while the rewrite is prepared.
        rig.disks.of(replica)?.set_fault(disk::Fault::SlowSyncs(SLOW_SYNC));
        operator.queue(&[b"BGREWRITEAOF"]);
        let _ = operator.flush();
    }
    let resyncs = rig.events.count(Event::FullResync);
    group.layout.members[replica].signal(Signal::CONT)?;
    if sequel != Sequel::PowerCut || rng.chance(3, 4) {
        wait(|| rig.events.count(Event::FullResync) > resyncs);
    }

    if is_promoted {
        let failovers = rig.events.failovers();
        wait(|| Fault::Planned.strike(group, &[replica], false).is_ok());
        wait(|| rig.events.failovers() > failovers);
        sleep(rng.between(Duration::from_millis(50), Duration::from_millis(300)));
        power_outage(group, rig, rng)?;
    } else {
        sleep(rng.between(Duration::ZERO, Duration::from_millis(600)));
        rig.repair_disk(replica)?;
    }
    if sequel == Sequel::PowerCut {
        group.end_members(&[replica], Signal::KILL)?;
        rig.lose_power(replica, rng)?;
        group.start_member(replica)?;
    }
    group.wait_agreement(RECOVERY_TIMEOUT, || Ok(()))?;
    configure(&group.layout, replica, "0", "100");
    Ok(())
}

/// Sets how slowly a node stores its keys, and its priority. A node that does not reply keeps its values.
fn configure(layout: &Layout, node: usize, delay: &str, priority: &str) {
    if let Ok(mut client) = login(layout, node) {
        let _ = client.call(&["CONFIG", "SET", "rdb-key-save-delay", delay, "replica-priority", priority]);
    }
}

/// Disconnects the replicas, and writes until the backlog no longer has the position of one that does not reconnect.
fn overflow_backlog(primary: &mut Client) -> Result<()> {
    let field = |primary: &mut Client, name: &str| -> Result<u64> {
        Ok(primary.info("replication")?.get(name).with_context(|| format!("INFO has no {name}"))?.parse()?)
    };
    let replicas = field(primary, "connected_slaves")?;
    primary.call(&["CLIENT", "KILL", "TYPE", "replica"])?;
    let position = field(primary, "master_repl_offset")?;
    // The other replicas continue with a partial resync.
    wait(|| field(primary, "connected_slaves").map_or(true, |connected| connected + 1 >= replicas));
    let (start, filler) = (Instant::now(), "x".repeat(FILLER));
    while field(primary, "repl_backlog_first_byte_offset")? <= position + 1 && start.elapsed() < STEP_TIMEOUT
    {
        primary.call(&["SET", shard::FILLER, &filler])?;
        sleep(Duration::from_millis(1));
    }
    primary.call(&["DEL", shard::FILLER])?;
    Ok(())
}

fn wait(mut is_reached: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_reached() && start.elapsed() < STEP_TIMEOUT {
        sleep(Duration::from_millis(20));
    }
}
