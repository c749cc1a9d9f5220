//! The part of `INFO` that nodes and sentinels share, and the rest of a sentinel's.

use std::collections::BTreeMap;

use tanist_protocol::DiskCondition;
use tanist_protocol::info::{part, parts};

use crate::Fields;

/// With fewer free bytes, a disk counts as full. Some file systems refuse writes before they report 0.
const MIN_FREE_SPACE: u64 = 64 * 1024;

/// The server that a member runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Program {
    #[default]
    Tanist,
    Redis,
    Valkey,
}

record! {
    /// The process of a node or a sentinel.
    Process
    required {
        run_id: String = "run_id",
        uptime_seconds: u64 = "uptime_in_seconds",
    }
    optional {
        id: u32 = "process_id",
        config_file: String = "config_file",
        redis_version: String = "redis_version",
        valkey_version: String = "valkey_version",
        tanist_version: String = "tanist_version",
        zone: String = "availability_zone",
        max_clients: u32 = "maxclients",
        disk_free: u64 = "tanist_disk_free",
    }
    flags {}
    derived {
        /// Whether it is a sentinel.
        is_sentinel: bool = |fields| Ok(is_sentinel(fields)),
        /// Only Tanist reports it.
        disk: Option<DiskCondition> = |fields| Ok(disk(fields)),
    }
}

record! {
    /// The `INFO` of a sentinel.
    SentinelInfo
    required {}
    optional {}
    flags {
        is_tilted = "sentinel_tilt" == "1",
    }
    derived {
        /// Its process.
        process: Process = Process::read,
        /// The addresses on which it listens.
        bound: Vec<String> = |fields| Ok(bound(fields)),
        /// Its user on the nodes of each group, which is empty without a password. Only Tanist reports that.
        users: BTreeMap<String, String> = |fields| Ok(users(fields)),
    }
}

fn is_sentinel(fields: &Fields) -> bool {
    ["redis_mode", "server_mode"].iter().any(|name| fields.get(*name).is_some_and(|mode| mode == "sentinel"))
}

fn disk(fields: &Fields) -> Option<DiskCondition> {
    Some(DiskCondition::parse(fields.get("tanist_disk_state")?).unwrap_or(DiskCondition::StateFailed))
}

fn bound(fields: &Fields) -> Vec<String> {
    let all = fields.get("listener0").into_iter().flat_map(|line| parts(line));
    all.filter(|(name, _)| *name == "bind").map(|(_, address)| address.to_owned()).collect()
}

fn users(fields: &Fields) -> BTreeMap<String, String> {
    let groups = (0..).map_while(|i| fields.get(&format!("master{i}")));
    groups
        .filter_map(|line| Some((part(line, "name")?.to_owned(), part(line, "auth_user")?.to_owned())))
        .collect()
}

impl Process {
    /// Returns its server.
    #[must_use]
    pub fn program(&self) -> Program {
        match (&self.tanist_version, &self.valkey_version) {
            (Some(_), _) => Program::Tanist,
            (None, Some(_)) => Program::Valkey,
            (None, None) => Program::Redis,
        }
    }

    /// Whether that is Tanist.
    #[must_use]
    pub fn is_tanist(&self) -> bool {
        self.program() == Program::Tanist
    }

    /// Returns the version of that server.
    #[must_use]
    pub fn version(&self) -> Option<&str> {
        [&self.tanist_version, &self.valkey_version, &self.redis_version]
            .into_iter()
            .find_map(Option::as_deref)
    }

    /// Returns the name and the version of that server, such as `valkey 9.1.0`.
    #[must_use]
    pub fn release(&self) -> String {
        format!("{:?} {}", self.program(), self.version().unwrap_or_default()).to_lowercase()
    }

    /// Whether it is this version of Tanist, and so has the same defaults.
    #[must_use]
    pub fn is_this_program(&self) -> bool {
        self.tanist_version.as_deref() == Some(env!("CARGO_PKG_VERSION"))
    }

    /// Whether it reports a version of Redis before 7, which has no manifest, no hidden directives and no subcommands in its
    /// statistics.
    #[must_use]
    pub fn is_before_redis_7(&self) -> bool {
        let major =
            self.redis_version.as_ref().and_then(|version| version.split('.').next()?.parse::<u32>().ok());
        major.is_some_and(|major| major < 7)
    }

    /// Whether its next write to a file would fail for lack of space.
    #[must_use]
    pub fn is_disk_full(&self) -> bool {
        self.disk_free.is_some_and(|free| free < MIN_FREE_SPACE)
    }

    /// Whether it is a process of Tanist that cannot write its files.
    #[must_use]
    pub fn has_disk_fault(&self) -> bool {
        self.disk >= Some(DiskCondition::SnapshotFailed) || self.is_disk_full()
    }
}
