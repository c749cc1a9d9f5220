//! What a node finds in its files after a crash or a power failure.

use std::time::Duration;

use tanist_config::choice::AppendFsync;

use crate::case::Case;
use crate::deployment::{Node, NodeState};
use crate::outcome::Loss;

/// The writes that `appendfsync everysec` has not synced, while syncs are slow.
const UNSYNCED: Duration = Duration::from_secs(4);
/// The writes that the kernel has not stored by itself.
const UNFLUSHED: Duration = Duration::from_secs(35);

/// Returns what the files of a node lack after a crash of its process, or after a power failure, with the reason.
pub(super) fn loss(case: &Case<'_>, node: &Node, is_power_lost: bool) -> (Loss, &'static str) {
    let config = &node.config;
    let has_failed = |field| node.state.as_ref().is_some_and(|state| state.info.text(field) == "err");
    let host = node.state.as_ref().and_then(|state| state.host.as_ref());
    let was_changed = node.state.as_ref().is_some_and(NodeState::was_reconfigured);
    // Redis and Valkey do not show whether a rewrite is the first one after `CONFIG SET appendonly yes`.
    let is_first_rewrite =
        node.state.as_ref().is_some_and(|NodeState { info, .. }| match node.member.is_tanist() {
            true => info.number("tanist_aof_incomplete") > 0,
            false => {
                was_changed
                    && info.number("aof_rewrite_in_progress") + info.number("aof_rewrite_scheduled") > 0
            }
        });
    // Without `CONFIG SET`, the setting has come from the command line.
    let is_off_in_file = host
        .and_then(|host| host.file.as_ref())
        .is_some_and(|file| !file.config.appendonly && (was_changed || file.seen.contains_key("appendonly")));
    match (config.appendonly, config.appendfsync) {
        _ if is_power_lost && host.is_some_and(|host| host.has_volatile_dir) => {
            (Loss::All, "its dir is in memory")
        }
        _ if case.would_follow_again(node) => (Loss::Unlimited, "its configuration file has replicaof"),
        _ if host.is_some_and(|host| host.has_left_dir) => {
            (Loss::Unlimited, "its configuration file names another dir")
        }
        (false, _) if node.is_config_hidden => (Loss::All, "it does not show whether it has save points"),
        (true, _) if is_off_in_file => (Loss::Unlimited, "its configuration file lacks appendonly yes"),
        (true, _) if is_first_rewrite => (Loss::Unlimited, "its append-only file may not be complete yet"),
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
        _ if node.is_config_hidden => (Loss::Writes(UNFLUSHED), "it does not show when it syncs"),
        (true, AppendFsync::No) => (Loss::Writes(UNFLUSHED), "it leaves syncing to the kernel"),
        _ => (Loss::Writes(UNSYNCED), "it syncs its append-only file once a second"),
    }
}

/// Returns the writes that the last snapshot of a node can lack. A save point that needs several changes does not count,
/// because a quiet time may not reach it.
pub(crate) fn snapshot_loss(case: &Case<'_>, node: &Node) -> Loss {
    let reached = node.config.save.iter().filter(|point| point.changes <= 1);
    let pause = reached.map(|point| Duration::from_secs(point.seconds)).min();
    // The pause begins when a snapshot is complete, and the next one counts only when that is, too.
    pause.map_or(Loss::Unlimited, |pause| {
        Loss::Writes(pause.saturating_add(case.load_time(node).saturating_mul(2)))
    })
}
