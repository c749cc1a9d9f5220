//! The state that a node keeps in its state file, and the one way to change it.

use crate::election::{Restoration, UnloggedChanges};
use crate::lineage::{Lineage, LogEnd};
use crate::own_snapshots::OwnSnapshots;
use crate::partners::Partners;
use crate::peers::Peers;
use crate::roster::Roster;
use crate::standby::StandbyRecord;
use std::collections::BTreeMap;
use tanist_protocol::{CommitPoint, Identity, Promise, Removals, Standing};
use tanist_recovery::members::Members;
use tanist_recovery::start::Declaration;
use tanist_recovery::start::{AckFloor, DurableRole};
use tanist_types::{BootCount, Epoch, GroupId, LogPos, NodeId, ReplId};

/// The persistent state, stored in the state file.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct PersistentState {
    /// The node id, generated together with the file.
    pub node: NodeId,
    pub group: Option<String>,
    pub role: DurableRole,
    /// Whom it has served since it was last promoted manually.
    pub service: Service,
    pub process: ProcessRecord,
    pub vote: VoteRecord,
    pub log: LogRecord,
    pub files: FileRecord,
    pub contacts: Contacts,
    pub restore: RestoreRecord,
    /// The directives and users that it has taken from the log, by name.
    pub settings: BTreeMap<String, GroupSetting>,
}

/// A directive or a user of the group, as one node has applied it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupSetting {
    /// The number of times that a primary has set it, so that the same value can be set again.
    pub serial: u64,
    /// The value in the log.
    pub value: String,
    /// A start that finds something else in the node's files takes that for an edit, which then applies.
    pub overrides: Overridden,
}

/// What a node's files had for a [`GroupSetting`] when it was applied.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Overridden {
    /// The value of its line, if it had one.
    Line(Option<String>),
    /// In format 5: the value of its line or else its default; `None` after `CONFIG REWRITE`.
    Value(Option<String>),
}

/// Whom a node has served.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Service {
    /// Only clients, so no other node has any of its log.
    Clients,
    /// Also replicas, which may have entries that it loses in a restart.
    Replicas,
}

/// Tells the next process of a node from one with a copy of its files.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ProcessRecord {
    /// Number of starts with this file.
    pub boot: BootCount,
    /// B4: the creation of the file with this state.
    pub created: Option<crate::Creation>,
    /// The last ports on which the process has listened. The next one may be started with any of them, and must find
    /// this state although the file is named after another.
    pub ports: Vec<u16>,
    /// The setup of the last start. The next one finds this state by it, if it has none of those ports.
    pub setup: Option<Setup>,
    /// Whether `replicaof no one` in the configuration has had its effect.
    pub declaration: Declaration,
    /// RM6: the node derives its removal keys from this, and never sends it.
    pub secret: Option<u128>,
}

/// A checksum of what distinguishes a node on its host, apart from its ports: its directory and the names of its files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Setup(pub(crate) u64);

impl Setup {
    /// Returns the checksum of these parts.
    #[must_use]
    pub fn of(parts: &[&[u8]]) -> Setup {
        Setup(crc_fast::checksum(crc_fast::CrcAlgorithm::Crc64Redis, &parts.join(&0)))
    }
}

/// What binds a node in elections.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct VoteRecord {
    /// The current promise.
    pub promised: Promise,
    /// The highest epoch in which it followed a stream or was the primary.
    pub accepted: Epoch,
    /// The log end from which on its log may be counted; `None` if it always may.
    pub floor: Option<AckFloor>,
    /// Whether the sentinels promote only nodes that have everything a majority acknowledged (`pick-policy majority`).
    /// Then this node must not resume as the primary by itself.
    pub majority: bool,
    /// Q2: the longest lease in milliseconds that the process may have granted. The next one promises nothing for that long.
    pub lease: u32,
}

/// The log of a node when the state was written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogRecord {
    /// Its lineage.
    pub lineage: Lineage,
    /// Its end: a lower bound of what the node had.
    pub end: LogPos,
    /// ID1: the group and the generation of the data.
    pub identity: Option<Identity>,
    /// ID5: the last write that the node has seen committed.
    pub commit_point: Option<CommitPoint>,
    /// M3: changes of the data that are not in the log.
    pub unlogged: Option<UnloggedChanges>,
    /// B7, B9: the defects of the data, which the next process would load again.
    pub standing: Standing,
}

/// What the next start compares the data files with.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FileRecord {
    /// Identifies the snapshot file, so that a replacement is detected.
    pub snapshots: OwnSnapshots,
    /// The process has ended after it had saved its whole log. The next one sets this back before it acknowledges anything.
    pub closed: bool,
    /// B3: the append-only file has everything that has counted for a majority, and ends here or later.
    pub synced: Option<LogEnd>,
    /// The process has ended as a primary that a flush had emptied, and its append-only file ended here.
    pub file_end: Option<LogPos>,
    /// B7: the end of the log after the last full resync.
    pub resync: Option<(ReplId, LogPos)>,
}

/// The other nodes and the sentinels.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Contacts {
    /// The sentinels and replicas from which a node finds out its role after a restart.
    pub peers: Peers,
    /// ID8: the nodes that sentinels without a record wait for.
    pub partners: Partners,
    /// B4: the last known processes of the members.
    pub roster: Roster,
    /// R8: the node whose log it has received from the address of its primary, if a Tanist sentinel monitors it.
    pub followed: Option<NodeId>,
    /// OB3, OB4: the group that it observes as a standby, or has observed.
    pub standby: Option<StandbyRecord>,
    /// RM1, RM3: the members that operators have removed.
    pub removals: RemovalRecord,
}

/// The removals that concern a node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum RemovalRecord {
    /// It has received none.
    #[default]
    None,
    /// Those of this group.
    Others(GroupId, Removals),
    /// Its group has removed it. It serves nothing and refuses all sentinels, until an operator gives it a role.
    Own,
}

/// The last restore of a node.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RestoreRecord {
    /// B6: how far it has come.
    pub last: Option<Restoration>,
    /// B11: the members before it, until enough of them have the restored data.
    pub former_members: Option<Members>,
}

/// Number of a persistent state, ascending.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct PersistId(pub u64);

/// The state of a running node. Its fields are private, so that no change can miss the state file.
#[derive(Debug)]
pub(crate) struct Store {
    state: PersistentState,
    newest: PersistId,
}

impl Store {
    /// Begins with a state that is not written yet.
    pub(crate) fn new(state: PersistentState) -> Store {
        Store { state, newest: PersistId(1) }
    }

    pub(crate) fn get(&self) -> &PersistentState {
        &self.state
    }

    pub(crate) fn newest(&self) -> PersistId {
        self.newest
    }

    /// Changes the state, and has it written. Returns the first state with the change.
    pub(crate) fn update(&mut self, change: impl FnOnce(&mut PersistentState)) -> PersistId {
        change(&mut self.state);
        self.newest.0 += 1;
        self.newest
    }

    /// Updates one field, unless it has that value.
    pub(crate) fn set<T: PartialEq>(&mut self, field: impl Fn(&mut PersistentState) -> &mut T, value: T) {
        if *field(&mut self.state) != value {
            self.update(|state| *field(state) = value);
        }
    }

    /// Has the state written again, with the present lineage and end of the log.
    pub(crate) fn rewrite(&mut self) -> PersistId {
        self.update(|_| {})
    }

    /// Makes a change that needs no write of its own, because it is stored already or may be lost in a crash.
    pub(crate) fn update_with_next_write(&mut self, change: impl FnOnce(&mut PersistentState)) {
        change(&mut self.state);
    }
}
