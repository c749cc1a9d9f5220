//! What a node finds in its files after a crash or a power failure.

use std::time::Duration;

use tanist_config::choice::AppendFsync;

use crate::case::Case;
use crate::deployment::Node;
use crate::outcome::Loss;
use crate::requirements::Input;

/// The writes that `appendfsync everysec` has not synced, while syncs are slow.
const UNSYNCED: Duration = Duration::from_secs(4);
/// The writes that the kernel has not stored by itself.
const UNFLUSHED: Duration = Duration::from_secs(35);

/// Returns what the files of a node lack after a crash of its process, or after a power failure, with the reason.
pub(super) fn loss(case: &Case<'_>, node: &Node, is_power_lost: bool) -> (Loss, &'static str) {
    let config = &node.config;
    let has_failed = |field| node.state.as_ref().is_some_and(|state| state.info.text(field) == "err");
    match (config.appendonly, config.appendfsync) {
        (false, _) if config.save.is_empty() => (Loss::All, "it stores nothing on disk"),
        (false, _) if has_failed("rdb_last_bgsave_status") => (Loss::Unlimited, "its snapshots fail"),
        (false, _) => (snapshot_loss(case, node), "it loads its last snapshot"),
        _ if has_failed("aof_last_write_status") => (Loss::Unlimited, "it cannot write its append-only file"),
        _ if node.syncs_each_write() => (Loss::None, "it has synced every write"),
        // A busy disk delays the write to the file, too.
        _ if !is_power_lost => (Loss::Writes(UNSYNCED), "its append-only file lags while the disk is busy"),
        _ if config.no_appendfsync_on_rewrite => {
            (Loss::Writes(UNFLUSHED), "it does not sync during a rewrite")
        }
        (true, AppendFsync::No) => (Loss::Writes(UNFLUSHED), "it leaves syncing to the kernel"),
        _ => (Loss::Writes(UNSYNCED), "it syncs its append-only file once a second"),
    }
}

/// Returns the writes that the last snapshot of a node can lack. A save point counts if the expected writes reach it.
pub(crate) fn snapshot_loss(case: &Case<'_>, node: &Node) -> Loss {
    let needs = case.needs;
    let rate = if needs.checks(Input::Ops) {
        needs.ops as f64 * needs.writes / case.shards.len() as f64
    } else {
        0.0
    };
    let reached = node
        .config
        .save
        .iter()
        .filter(|point| point.changes as f64 <= (rate * point.seconds as f64).max(1.0));
    let pause = reached.map(|point| Duration::from_secs(point.seconds)).min();
    // The pause begins when a snapshot is complete, and the next one counts only when that is, too.
    pause.map_or(Loss::Unlimited, |pause| {
        Loss::Writes(pause.saturating_add(case.load_time(node).saturating_mul(2)))
    })
}
