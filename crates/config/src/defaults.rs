//! The defaults that depend on other directives, and those of Redis.
//!
//! A directive that the user has written means what it means in Redis, and one that is missing is safe. So the table has the
//! values for a configuration without any line, and a choice can take a related default back to that of Redis.

use std::path::Path;

use crate::choice::{AppendFsync, QuorumCommit, RdbVersionCheck, ReplicaReads};
use crate::{RepeatedDirectives, ServerConfig};

/// The directives for which a line with the default value means more than no line.
pub(crate) const DECISIVE: [&str; 8] = [
    "appendfsync",
    "appendonly",
    "cluster-node-timeout",
    "cluster-silent-after",
    "primary-resume-timeout",
    "quorum-commit",
    "replica-serve-stale-data",
    "save",
];

impl ServerConfig {
    /// Returns the values with which Redis and Valkey behave if their configuration is empty.
    #[must_use]
    pub fn of_redis() -> ServerConfig {
        ServerConfig {
            // A missing line means `no` there, whatever the other lines are.
            lists: RepeatedDirectives { chosen: ["appendonly"].into(), ..RepeatedDirectives::default() },
            appendonly: false,
            appendfsync: AppendFsync::EverySec,
            quorum_commit: QuorumCommit::No,
            quorum_commit_wait: 0,
            replica_reads: ReplicaReads::Local,
            replicate_users: false,
            replicate_settings: false,
            cluster_silent_after: 0,
            rdb_version_check: RdbVersionCheck::Strict,
            ..ServerConfig::default()
        }
    }

    /// Returns whether a line, an option or a command has set the directive with this main name.
    #[must_use]
    pub fn is_chosen(&self, name: &str) -> bool {
        self.lists.chosen.contains(name)
    }

    /// Returns whether the node has an append-only file although the user has not asked for one.
    #[must_use]
    pub fn has_default_file(&self) -> bool {
        self.appendonly && !self.is_chosen("appendonly")
    }

    /// Returns whether each write is on the disk before its reply.
    #[must_use]
    pub fn syncs_each_write(&self) -> bool {
        self.appendonly && self.appendfsync == AppendFsync::Always && !self.no_appendfsync_on_rewrite
    }

    /// Returns whether the user has asked for the replies of a replica that has no primary, as in Redis.
    #[must_use]
    pub fn accepts_stale_reads(&self) -> bool {
        self.replica_serve_stale_data && self.is_chosen("replica-serve-stale-data")
    }

    /// Gives the missing directives the defaults that follow from the chosen ones, after the last line of a configuration.
    pub fn complete(&mut self) {
        let chooses_files = self.is_chosen("save") || self.is_chosen("appendonly");
        if chooses_files {
            self.appendonly &= self.is_chosen("appendonly");
            if !self.is_chosen("appendfsync") {
                self.appendfsync = AppendFsync::EverySec;
            }
        } else if self.appendonly && !self.is_chosen("appenddirname") {
            self.appenddirname = self.directory_beside_snapshot();
        }
        self.complete_heartbeats();
    }

    /// A chosen timeout may be long on purpose, and heartbeats would cut it short.
    pub(crate) fn complete_heartbeats(&mut self) {
        if self.is_chosen("cluster-node-timeout") && !self.is_chosen("cluster-silent-after") {
            self.cluster_silent_after = 0;
        }
    }

    /// Returns the values that the missing directives have in a file with these choices and this `dbfilename`.
    pub(crate) fn defaults_after(&self, chosen: impl Iterator<Item = &'static str>) -> ServerConfig {
        let mut own = ServerConfig { dbfilename: self.dbfilename.clone(), ..ServerConfig::default() };
        own.lists.chosen = chosen.filter(|name| DECISIVE.contains(name)).collect();
        own.complete();
        ServerConfig { dbfilename: ServerConfig::default().dbfilename, ..own }
    }

    /// Returns the `appenddirname` of a default append-only file. Servers can share a `dir` if each has its own `dbfilename`, so
    /// their append-only files must differ too.
    #[must_use]
    pub fn directory_beside_snapshot(&self) -> String {
        let usual = ServerConfig::default();
        if self.dbfilename == usual.dbfilename {
            return usual.appenddirname;
        }
        let stem = Path::new(&self.dbfilename).file_stem().unwrap_or_default().to_string_lossy();
        format!("{}-{}", usual.appenddirname, stem.replace('.', "-"))
    }
}
