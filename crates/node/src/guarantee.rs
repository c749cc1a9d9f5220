//! States what a node can lose with its configuration, for the first lines of its log.

use tanist_config::ServerConfig;
use tanist_config::choice::{AppendFsync, QuorumCommit};

/// Returns a sentence about a crash and one about a failover, each with the directive that changes it.
#[must_use]
pub fn guarantee(config: &ServerConfig) -> [&'static str; 2] {
    let crash = match (config.appendonly, config.appendfsync) {
        (true, _) if config.syncs_each_write() => {
            "A crash or a power failure loses no acknowledged write, because each one is synced to disk. \
             'appendfsync everysec' is faster, and can lose a second."
        }
        (true, AppendFsync::Always) => {
            "A power failure during a save can lose acknowledged writes. 'no-appendfsync-on-rewrite no' prevents that."
        }
        (true, AppendFsync::EverySec) => {
            "A power failure can lose the acknowledged writes of the last second. 'appendfsync always' prevents that."
        }
        (true, AppendFsync::No) => {
            "A power failure can lose the acknowledged writes of 30 seconds. 'appendfsync always' prevents that."
        }
        (false, _) if config.save.is_empty() => {
            "This node is a cache: a restart loses all of its data. 'appendonly yes' stores each write."
        }
        (false, _) => "A crash loses all writes since the last snapshot. 'appendonly yes' stores each write.",
    };
    let failover = match config.quorum_commit {
        QuorumCommit::Yes => {
            "A failover loses no acknowledged write, because a majority has each one (quorum-commit yes)."
        }
        QuorumCommit::Auto if config.cluster_enabled => {
            "A failover loses no acknowledged write once the shard has a replica and the cluster has three nodes \
             (quorum-commit auto)."
        }
        QuorumCommit::Auto => {
            "A failover loses no acknowledged write once the group has a replica and three Tanist sentinels \
             (quorum-commit auto)."
        }
        QuorumCommit::No => "A failover can lose acknowledged writes. 'quorum-commit auto' prevents that.",
    };
    [crash, failover]
}
