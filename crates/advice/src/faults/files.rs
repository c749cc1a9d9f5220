//! What a node finds in its files after a crash or a power failure.

use std::time::Duration;

use tanist_config::choice::AppendFsync;

use super::start::doubt_about_start;
use crate::case::Case;
use crate::deployment::{Node, NodeState, Program};
use crate::outcome::Loss;

/// The writes that `appendfsync everysec` has not synced, while syncs are slow.
const UNSYNCED: Duration = Duration::from_secs(4);
/// The writes that the kernel has not stored by itself.
const UNFLUSHED: Duration = Duration::from_secs(35);

/// The write commands that all servers since Redis 7 log in the place of others, or by themselves.
const LOGGED_WRITES: [&str; 19] = [
    "del",
    "unlink",
    "set",
    "pexpireat",
    "persist",
    "sadd",
    "srem",
    "rpush",
    "lpop",
    "rpop",
    "lmove",
    "rpoplpush",
    "hset",
    "hdel",
    "hmset",
    "zadd",
    "zpopmin",
    "zpopmax",
    "xclaim",
];
/// The other commands that a server may log although no client has sent them.
const LOGGED_OTHERS: [&str; 9] =
    ["select", "multi", "exec", "hpexpireat", "hpersist", "hsetex", "xgroup", "xadd", "xsetid"];
/// The commands that can change the expiry of hash fields.
const FIELD_EXPIRY: [&str; 7] =
    ["hexpire", "hexpireat", "hgetex", "hpersist", "hpexpire", "hpexpireat", "hsetex"];

/// Returns what the files of a node lack after a crash of its process, or after a power failure, with the reason.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) fn loss(case: &Case<'_>, node: &Node, is_power_lost: bool) -> (Loss, &'static str) {
    let config = &node.config;
    let info = node.info();
    let host = node.host();
    let was_changed = node.state.as_ref().is_some_and(NodeState::was_reconfigured);
    // Redis and Valkey do not show whether a rewrite is the first one after `CONFIG SET appendonly yes` or a full resync.
    let is_first_rewrite =
        node.state.as_ref().is_some_and(|NodeState { info, .. }| match node.member.is_tanist() {
            true => info.has_incomplete_aof,
            false => {
                (was_changed || !node.is_primary || info.log.previous_end.is_some()) && info.is_rewriting()
            }
        });
    // Without `CONFIG SET`, the setting has come from the command line.
    let is_off_in_file = host.and_then(|host| host.file.as_ref()).is_some_and(|file| {
        !file.config.appendonly
            && (was_changed || node.has_only_its_file() || file.seen.contains_key("appendonly"))
    });
    let doubt = doubt_about_start(node).or_else(|| obstacle_to_replay(node).map(|(why, _)| why));
    match (config.appendonly, config.appendfsync) {
        _ if is_power_lost
            && host.map_or(
                is_volatile(&config.dir)
                    || config.cluster_enabled && is_volatile(&config.cluster_config_file),
                |host| host.has_volatile_dir,
            ) =>
        {
            (Loss::All, "its files are in memory")
        }
        _ if host.is_some_and(|host| host.has_read_only_dir) => (Loss::All, "it cannot write to its dir"),
        _ if case.shares_files(node) => (Loss::All, "another node overwrites its files"),
        _ if case.would_follow_again(node) => (Loss::Unlimited, "it would start with replicaof"),
        _ if doubt.is_some() && (config.appendonly || !config.save.is_empty()) => {
            (Loss::Unlimited, doubt.unwrap_or_default())
        }
        (false, _) if node.is_config_hidden => (Loss::All, "it does not show whether it has save points"),
        (true, _) if is_off_in_file => (Loss::Unlimited, "its configuration file lacks appendonly yes"),
        (true, _) if is_first_rewrite => (Loss::Unlimited, "its append-only file may not be complete yet"),
        (false, _) if config.save.is_empty() => (Loss::All, "it stores nothing on disk"),
        (false, _) if info.is_some_and(|info| info.has_failed_save) => {
            (Loss::Unlimited, "its snapshots fail")
        }
        (false, _) if node.state.as_ref().is_some_and(NodeState::sends_snapshot) => {
            (Loss::Unlimited, "it saves no snapshot while it sends one")
        }
        (false, _) => {
            let next = node.restarted().map_or(Loss::None, |next| snapshot_loss(case, &next));
            (snapshot_loss(case, node).max(next), "it loads its last snapshot")
        }
        _ if info.is_some_and(|info| info.has_failed_append) => {
            (Loss::Unlimited, "it cannot write its append-only file")
        }
        _ if node.state.as_ref().is_some_and(NodeState::has_slow_disk) => {
            (Loss::Unlimited, "its disk is slow or hangs")
        }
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

fn is_volatile(dir: &str) -> bool {
    ["/dev/shm", "/run", "/var/run"].iter().any(|top| std::path::Path::new(dir).starts_with(top))
}

/// Returns a renamed command that Redis or Valkey logs by its original name, and then cannot apply.
pub(crate) fn renamed_logged_command(node: &Node) -> Option<&'static str> {
    let is_renamed = |name: &&str| node.has_renamed(name);
    let known = node.state.as_ref().and_then(|state| state.write_commands.as_ref());
    let missing = LOGGED_WRITES.into_iter().find(|name| known.is_some_and(|known| !known.contains(*name)));
    missing
        .or_else(|| LOGGED_WRITES.into_iter().chain(LOGGED_OTHERS).find(is_renamed))
        .or_else(|| Some("function").filter(|name| !node.config.aof_use_rdb_preamble && is_renamed(name)))
        .filter(|_| !node.member.is_tanist())
}

/// Returns why Redis or Valkey would not apply all of its own append-only file, and the remedy.
pub(crate) fn obstacle_to_replay(node: &Node) -> Option<(&'static str, &'static str)> {
    if node.member.is_tanist() || !node.config.appendonly {
        return None;
    }
    let is_since = |version: Option<&String>, first: [u32; 2]| {
        version.is_some_and(|version| version.split('.').map_while(|part| part.parse::<u32>().ok()).ge(first))
    };
    let process = node.info().map(|info| &info.process);
    let state = node.state.as_ref();
    let has_sorted = state.is_some_and(|state| state.has_run(&["sort"]));
    let expires_fields = state.is_some_and(|state| {
        state.has_run(&FIELD_EXPIRY) || state.info.total(|db| db.with_expiring_fields) > 0
    });
    // Files do not show the version. Only these are known to ignore the user while they load.
    let ignores_user = is_since(process.and_then(|own| own.redis_version.as_ref()), [8, 8]) && !has_sorted
        || is_since(process.and_then(|own| own.valkey_version.as_ref()), [9, 1]);
    if renamed_logged_command(node).is_some() {
        Some((
            "it writes a renamed command to its append-only file, and then does not start",
            "Stop the writers, send `BGREWRITEAOF`, and wait for its end. Then remove the `rename-command` lines for MULTI, EXEC, SELECT and commands that change keys, and deny commands with ACL users instead.",
        ))
    } else if !ignores_user && node.restricts_default_user() {
        Some((
            "Redis before 8.8 and Valkey before 9.1 can skip the transactions and scripts in its append-only file that the user default may not run, and Redis 8.8 a SORT",
            "Turn the user off or give it a password, so that it admits no client without a login. Then send `ACL SETUSER default allcommands allkeys`, and save it before the next restart.",
        ))
    } else if node.member.program == Program::Redis && expires_fields {
        Some((
            "it has had hash fields that expire, and when Redis loads its append-only file, it deletes those whose former expiry has passed",
            "Send `BGREWRITEAOF`, which protects the writes so far. If clients extend or remove the expiry of fields, move the data to Valkey 9.1 or Tanist, or store those fields as keys.",
        ))
    } else {
        None
    }
}

/// Returns the writes that the last snapshot of a node can lack. A save point that needs several changes does not count,
/// because a quiet time may not reach it.
pub(crate) fn snapshot_loss(case: &Case<'_>, node: &Node) -> Loss {
    let reached = node.config.save.iter().filter(|point| point.changes <= 1);
    // Servers wait for more than that many whole seconds.
    let pause = reached.map(|point| Duration::from_secs(point.seconds.saturating_add(1))).min();
    // The pause begins when a snapshot is complete, and the next one counts only when that is, too.
    let measured =
        node.info().into_iter().flat_map(|info| [info.last_save_seconds, info.current_save_seconds]);
    let duration = measured.flatten().map(Duration::from_secs).fold(case.load_time(node), Duration::max);
    pause.map_or(Loss::Unlimited, |pause| Loss::Writes(pause.saturating_add(duration.saturating_mul(2))))
}
