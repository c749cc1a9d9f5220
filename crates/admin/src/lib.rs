//! Works with a running group: the view of a group through its sentinels, and the operators' commands.
//!
//! Data flows one way. `target` connects, `observe` reads all members into one deployment, and `tanist-advice` judges that. The
//! commands plan and apply their changes, and `output` shows the result. Nothing here starts a member or reads its data files.

#![forbid(unsafe_code)]

pub mod announcement;
pub mod cluster;
pub mod duration;
pub mod environment;
mod exclusions;
pub mod failover;
pub mod founding;
pub mod health;
pub mod host;
pub mod join;
pub mod leave;
pub mod local_node;
pub mod observe;
pub mod output;
pub mod quorum_commit;
pub mod repair;
pub mod reshard;
mod sentinel_file;
pub mod signals;
pub mod step_down;
pub mod stopping;
pub mod suggest;
pub mod switchover;
pub mod target;

/// The fields that the `INFO` of every node has, with spaces between them.
#[cfg(test)]
const USUAL_INFO: &str = "run_id:r uptime_in_seconds:1 role:slave master_replid:a master_repl_offset:0 \
    connected_slaves:0 connected_clients:1 used_memory:9 maxmemory:0 maxmemory_policy:noeviction evicted_keys:0 \
    rdb_changes_since_last_save:0";

/// Time limit of a reply that may wait for a commit, a disk or a fork.
pub(crate) const REPLY_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);
