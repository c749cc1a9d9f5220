//! An operator who moves the clients' slot to and fro, whatever fault is in effect.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_admin::cluster::{Listed, Map};
use tanist_local::group::{DRILLED_SLOT, Layout, Member};
use tanist_types::Rng;

use crate::events::{Event, Events};
use crate::faults::RECOVERY_TIMEOUT;
use crate::shard::SLOT;

/// Maximum pause between two moves.
const MAX_PAUSE: Duration = Duration::from_millis(300);
/// Time limit for a move to another shard and back.
const RETURN_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for a node's reply.
const REPLY_TIMEOUT: Duration = Duration::from_millis(300);

fn request(layout: &Layout, node: &Member, line: &str) -> Result<String> {
    Ok(layout.login_within(node, REPLY_TIMEOUT)?.request_line(line)?)
}

fn map_of(layout: &Layout, node: &Member) -> Result<Map> {
    Ok(Map::parse(&request(layout, node, "CLUSTER NODES")?, &node.addr().to_string()))
}

fn is_home(map: &Map) -> bool {
    map.owner(SLOT) == map.owner(DRILLED_SLOT)
}

fn begin_move(layout: &Layout, map: &Map, target: Option<&Listed>) -> Result<String> {
    let owner = map.owner(SLOT).and_then(|owner| layout.at(owner.address.parse().ok()?));
    let (owner, target) = owner.zip(target).context("a slot has no owner")?;
    request(layout, owner, &format!("CLUSTER MIGRATESLOTS SLOTSRANGE {SLOT} {SLOT} NODE {}", target.id))
}

/// Moves the slot until `stop` is set. The map of any node decides where to, although it may be outdated.
pub(super) fn run(layout: &Layout, events: &Events, mut rng: Rng, stop: &AtomicBool) {
    let (nodes, mut was_home) = (layout.nodes().collect::<Vec<_>>(), true);
    while !stop.load(Ordering::Relaxed) {
        sleep(rng.between(Duration::ZERO, MAX_PAUSE));
        let Ok(map) = map_of(layout, nodes[rng.below(nodes.len() as u64) as usize]) else { continue };
        if std::mem::replace(&mut was_home, is_home(&map)) != is_home(&map) {
            events.record(Event::Handover);
        }
        // The first owner is that of the drilled slot.
        let target = if was_home { 1 + rng.below(layout.shards as u64 - 1) as usize } else { 0 };
        let _ = begin_move(layout, &map, map.owners().nth(target));
    }
}

/// Waits until the slot has just returned to the first shard, or for [`RETURN_TIMEOUT`].
pub(super) fn await_return(layout: &Layout) {
    let (Some(node), start) = (layout.nodes().next(), Instant::now()) else { return };
    for expected in [false, true] {
        while !map_of(layout, node).is_ok_and(|map| is_home(&map) == expected)
            && start.elapsed() < RETURN_TIMEOUT
        {
            sleep(Duration::from_millis(10));
        }
    }
}

/// Returns the slot to the first shard, where the final state is read.
pub(super) fn bring_home(layout: &Layout) -> Result<()> {
    let is_idle = |node: &Member| {
        let jobs = request(layout, node, "CLUSTER GETSLOTMIGRATIONS")?;
        let has_ended =
            |rest: &str| ["success", "failed", "cancelled"].iter().any(|state| rest.starts_with(state));
        anyhow::Ok(jobs.split(" state ").skip(1).all(has_ended))
    };
    let start = Instant::now();
    loop {
        let are_idle = layout.nodes().all(|node| is_idle(node).unwrap_or(false));
        let maps: Vec<Map> = layout.nodes().map(|node| map_of(layout, node).unwrap_or_default()).collect();
        match maps.iter().find(|map| !is_home(map)) {
            None if are_idle => return Ok(()),
            None => {}
            Some(map) => _ = begin_move(layout, map, map.owner(DRILLED_SLOT)),
        }
        ensure!(start.elapsed() < RECOVERY_TIMEOUT, "the clients' slot does not return to the first shard");
        sleep(MAX_PAUSE);
    }
}
