//! Which file a node with `appendonly yes` loads if it has saved a snapshot after its last write to the append-only file.
//!
//! That happens after a time with `appendonly no`, and when a save outlasts the last write. The other file is kept in any case.

use crate::reason::reasons;

/// A snapshot that was written after the append-only file, compared with that file and the state file.
#[derive(Clone, Copy, Debug, Default)]
pub struct LaterSnapshot {
    /// Its log continues that of the append-only file, and is longer.
    pub is_ahead: bool,
    /// The append-only file has its whole log.
    pub is_contained: bool,
    /// The append-only file has continued from its replication id with another one.
    pub was_left: bool,
    /// The last log of the node has its replication id, but not that other one.
    pub has_returned: bool,
    /// It has at least the result of the last full resync, which was after the last start.
    pub follows_resync: bool,
    /// It has no keys.
    pub is_empty: bool,
    /// The state file has its checksum. `None` if that has no record of snapshots.
    pub is_recorded: Option<bool>,
    /// The times of the file show a save, and not a copy.
    pub seems_saved_here: bool,
    /// The append-only file has data.
    pub has_rival: bool,
    /// The user has not asked for the append-only file, and the node is no member of quorum commit.
    pub is_expected_to_load: bool,
}

/// Which file has the node's latest data.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Latest {
    /// The append-only file.
    Log,
    /// The snapshot file.
    Snapshot,
    /// Only an operator can tell.
    Unknown,
}

reasons! {
    /// Why a file counts as the latest.
    Evidence {
        Continued: "the snapshot continues the append-only file",
        Replaced: "it has replaced the snapshot of this node, whose configuration does not ask for the append-only file",
        NotOwn: "this node has not saved the snapshot",
        Returned: "this node has given up the end of the append-only file, and saved the snapshot after that",
        Superseded: "the append-only file has continued from the snapshot, or has given up its end",
        Empty: "the snapshot is empty, as after a mistaken start without the append-only file",
        Rivals: "the files have different data, and no state file shows which is right"
            => "Move one of them away, or set TANIST_CONFLICTING_FILES.",
        SavedLast: "this node has saved other data since it wrote the append-only file",
    }
}

/// Decides which file is loaded. The first rule that applies counts.
#[must_use]
pub fn latest_file(snapshot: &LaterSnapshot) -> (Latest, Evidence) {
    // An operator turns the append-only file off at run time, and the node restarts a week later with its old configuration.
    if snapshot.is_ahead {
        return (Latest::Snapshot, Evidence::Continued);
    }
    // As with Redis, an operator stops a node without any setting for its files, and replaces `dump.rdb` by a backup.
    if snapshot.is_expected_to_load && snapshot.is_recorded == Some(false) && !snapshot.is_empty {
        return (Latest::Snapshot, Evidence::Replaced);
    }
    // Otherwise a backup that was copied into the directory is no restore.
    if !snapshot.is_recorded.unwrap_or(snapshot.seems_saved_here) {
        return (Latest::Log, Evidence::NotOwn);
    }
    if has_returned_to_primary(snapshot) {
        return (Latest::Snapshot, Evidence::Returned);
    }
    // D5: a former primary begins a save, and then replaces its tail by a difference. The snapshot would bring the tail back.
    if snapshot.was_left || snapshot.is_contained {
        return (Latest::Log, Evidence::Superseded);
    }
    // A node is started once without `appendonly yes`, finds no data, and saves that when it is stopped.
    if snapshot.is_empty {
        return (Latest::Log, Evidence::Empty);
    }
    // Clients may have written a few keys during such a start. Either choice could then hide the real data.
    if snapshot.is_recorded.is_none() && snapshot.has_rival {
        return (Latest::Unknown, Evidence::Rivals);
    }
    (Latest::Snapshot, Evidence::SavedLast)
}

/// A replica is promoted by mistake, turns the append-only file off, and follows its primary again. That file looks newer, because
/// it has the promotion, but lacks all writes since. A snapshot without such writes counts only after a full resync: a start
/// without `appendonly yes` may just have loaded an old one, and saved it again.
fn has_returned_to_primary(snapshot: &LaterSnapshot) -> bool {
    let is_new = snapshot.follows_resync || !snapshot.is_contained && !snapshot.is_empty;
    snapshot.was_left && snapshot.has_returned && is_new
}
