//! All that a start depends on.

use tanist_protocol::{Address, Standing};
use tanist_types::{Epoch, LogEnd, LogPos};

/// The state of a node that has loaded its files.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct Facts {
    pub stored: Stored,
    pub config: Config,
    pub log: LoadedLog,
    /// Its place in the map, with `cluster-enabled yes`.
    pub shard: Option<Shard>,
    /// The shard that its state file names.
    pub stored_shard: StoredShard,
    /// It has loaded its files as a primary, see [`Loading`](super::Loading).
    pub is_primary: bool,
    /// Its present standing, see [`Loading`](super::Loading).
    pub standing: Standing,
    /// It has `quorum-commit yes`, but no list of members, and it may not found a group.
    pub awaits_group: bool,
    /// It is the only member of quorum commit in its latest list, or in that of its log.
    pub is_sole_member: bool,
    /// Its latest list is that of `quorum-commit auto`.
    pub has_auto_members: bool,
    /// Its latest list records that a member has had data files.
    pub had_files: bool,
}

/// The state file. A node without one has the default.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)]
pub struct Stored {
    pub role: DurableRole,
    /// A failover or a repair by Tanist sentinels, or the map of a cluster, has assigned it a role. Being monitored is not enough.
    pub has_group: bool,
    /// It has the addresses of sentinels.
    pub has_sentinels: bool,
    /// It has the addresses of replicas.
    pub has_replicas: bool,
    /// It has served replicas since an operator last promoted it.
    pub has_served_replicas: bool,
    /// Its data has a group id.
    pub has_identity: bool,
    /// It is a standby, or was one.
    pub was_standby: bool,
    /// The highest epoch that it has promised.
    pub promised: Epoch,
    /// The highest epoch in which it has been the primary or followed one.
    pub accepted: Epoch,
    pub members: Listed,
    /// Elections need a majority of the nodes, with quorum commit or `pick-policy majority`.
    pub needs_majority: bool,
    /// The end of its log when the file was written.
    pub end: LogPos,
    pub floor: Option<AckFloor>,
    /// The append-only file has all entries that have counted for a majority, and ends here or later.
    pub synced: Option<LogEnd>,
    pub standing: Standing,
    /// `tanist restore` has requested a restore, for whichever files.
    pub has_restore_request: bool,
    /// Its group has removed it, and no operator has given it a role since.
    pub is_removed: bool,
    /// A restore has begun, and too few of the former members have copied its data.
    pub awaits_copies: bool,
    pub declaration: Declaration,
}

/// The use of a line `replicaof no one`, which overrides the state file only once.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Declaration {
    /// The last start had no such line, or the node has not had a role since that line was added.
    #[default]
    Unused,
    /// The node has had a role since, and each start has had the line.
    Used,
}

/// The configuration.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// The address in `replicaof`.
    pub primary: Option<Address>,
    /// `replicaof no one`
    pub is_declared_primary: bool,
    /// `replica-observer yes`
    pub is_standby: bool,
    /// `cluster-enabled yes`
    pub is_cluster: bool,
    /// `quorum-commit yes`
    pub has_quorum_commit: bool,
    /// `quorum-commit auto`
    pub is_auto: bool,
    /// `primary-resume-timeout 0`
    pub never_times_out: bool,
    /// It has `primary-resume-timeout`.
    pub has_chosen_timeout: bool,
    /// Each write is on its disk before the reply.
    pub syncs_each_write: bool,
}

/// The loaded log, compared with the state file.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)]
pub struct LoadedLog {
    pub files: Files,
    pub is_append_only: bool,
    pub end: LogEnd,
    pub members: Listed,
    /// `tanist restore` was run for exactly these files.
    pub is_to_be_restored: bool,
    /// The floor of the last process, if that has shut down cleanly with exactly this log.
    pub floor_at_shutdown: Option<Option<AckFloor>>,
    /// It is neither an earlier nor a later state of the stored log.
    pub is_other_log: bool,
    /// It has no replication id in common with the stored log, or has left that through a restore on another host.
    pub is_unrelated: bool,
    /// It lacks what the last full resync has brought.
    pub precedes_resync: bool,
    /// It is from before the last restore of this node.
    pub precedes_restore: bool,
}

/// The place of a node in the map of its cluster.
#[derive(Clone, Debug, Default)]
pub struct Shard {
    /// The map comes from a `cluster-config-file`.
    pub has_map_file: bool,
    /// Redis or Valkey has written that file.
    pub is_from_redis: bool,
    /// The state file is that of a node which has had a role.
    pub has_had_role: bool,
    /// The map has no other node in the shard.
    pub is_alone: bool,
    /// The map has this node as the primary.
    pub is_primary: bool,
    /// The node has loaded keys.
    pub has_keys: bool,
    /// Some of them are in the slots of the shard.
    pub has_keys_of_shard: bool,
}

/// The shard in the state file, compared with that in the map.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum StoredShard {
    None,
    Same,
    Other,
}

/// The data files of a start.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Files {
    /// None, and the configuration has no persistence.
    NotConfigured,
    /// None, because the node has not reached a save point yet.
    NotSavedYet,
    /// None, although the node should have some.
    Missing,
    /// Its own ones, as far as the state file shows.
    #[default]
    Own,
    /// The whole log of a primary that was shut down.
    Complete,
    /// An append-only file without the flush that had emptied the primary before it was shut down.
    Cut,
    /// A snapshot that this node has not saved.
    Replaced,
    /// Those of a member of quorum commit, without its state file. This is a result, and never a fact.
    WithoutState,
}

impl Files {
    /// Returns whether the node has loaded no file.
    #[must_use]
    pub fn are_absent(self) -> bool {
        matches!(self, Files::NotConfigured | Files::NotSavedYet | Files::Missing)
    }
}

/// How a list of the members of quorum commit has this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[allow(missing_docs)]
pub enum Listed {
    #[default]
    NoList,
    Alone,
    /// With other nodes or witnesses.
    WithOthers,
    Absent,
}

/// The role stored for the next start.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum DurableRole {
    /// It was a primary.
    #[default]
    Primary,
    /// It follows this primary.
    Replica(Address),
    /// It had no role.
    Idle,
}

/// A log whose end is at least this contains everything that the node ever acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct AckFloor(pub LogEnd);

impl AckFloor {
    /// The floor that only logs of a later epoch than `epoch` reach.
    #[must_use]
    pub const fn after(epoch: Epoch) -> AckFloor {
        AckFloor(LogEnd { epoch, pos: LogPos(i64::MAX as u64) })
    }
}

impl Stored {
    /// Returns whether other nodes may rely on what this one has acknowledged.
    #[must_use]
    pub fn has_dependents(&self) -> bool {
        self.has_group || self.role != DurableRole::Primary || self.has_shared_log()
    }

    /// Returns whether the node has only waited so far, for a role or for its first log. A sentinel may have fenced it.
    #[must_use]
    pub fn is_unused(&self) -> bool {
        self.role != DurableRole::Primary && !self.has_shared_log() && self.end == LogPos::ZERO
    }

    /// Returns whether sentinels have monitored the node.
    #[must_use]
    pub fn is_watched(&self) -> bool {
        self.has_group || self.has_sentinels
    }

    fn has_shared_log(&self) -> bool {
        self.accepted > Epoch::ZERO || self.has_served_replicas || self.members != Listed::NoList
    }
}

impl Facts {
    /// Returns whether the state file or the log has a list of members.
    pub(super) fn has_members(&self) -> bool {
        self.stored.members != Listed::NoList || self.log.members != Listed::NoList
    }
}
