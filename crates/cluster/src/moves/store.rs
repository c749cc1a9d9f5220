//! What moves need from the data node.

use tanist_types::{HashSlot, LogPos, NodeId, SlotSet};

/// Whether a step of the node has time for a slice of copying or deleting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Work {
    /// It has not, because a client waits for its end.
    Decisions,
    /// It has.
    Slice,
}

/// How far the copies of the log have got.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Progress {
    /// The end of the log in memory.
    pub end: LogPos,
    /// The end of what quorum commit and `appendfsync always` promise; without them, the end of the log.
    pub committed: LogPos,
    /// The end of what the append-only file has synced; without that file, the end of the log.
    pub durable: LogPos,
    /// The replicas that receive the log, by their ids in the group, and what each has acknowledged.
    pub replicas: Vec<(NodeId, LogPos)>,
    /// The same for what those with an append-only file have synced.
    pub files: Vec<(NodeId, LogPos)>,
}

/// Whether the keys of a node outlast a restart only in its snapshots.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Snapshots {
    /// They do not: it has an append-only file, or no save points.
    Unneeded,
    /// They do, and the last save has succeeded.
    Working,
    /// They do, and the last save has failed.
    Failing,
}

/// The keys and the log of this node.
pub trait Store {
    /// Whether the node is a primary.
    fn is_primary(&self) -> bool;

    /// Whether the data and the log may change now. They may not while writes are paused or a script is running.
    fn may_write(&self) -> bool;

    /// Whether the shard has quorum commit.
    fn has_quorum_commit(&self) -> bool;

    /// Whether it has `quorum-commit auto`, with which a write may have a single copy.
    fn may_shrink(&self) -> bool;

    /// Whether the node has an append-only file.
    fn has_file(&self) -> bool;

    /// Returns whether it depends on its snapshots.
    fn snapshots(&self) -> Snapshots;
    /// Returns the ledger in the last snapshot that this process has saved.
    fn saved_ledger(&self) -> Option<&str>;
    /// Returns whether a command has changed the data since this process has started.
    fn has_run_writes(&self) -> bool;
    /// Whether it has keys or fields that expire.
    fn has_expiring(&self) -> bool;

    /// Returns why the node cannot begin or continue a hand-over, such as "its disk has failed".
    fn obstacle(&self) -> Option<String>;

    /// Returns why it cannot keep imported keys safely, in addition to [`Store::obstacle`].
    fn obstacle_to_import(&self) -> Option<String>;

    /// Appends a change of the ledger to the log. Returns its end.
    fn append(&mut self, entry: &str) -> LogPos;

    /// Returns how far the copies of the log have got.
    fn progress(&self) -> Progress;

    /// Has the replicas acknowledge the log as soon as they have it.
    fn request_acks(&mut self);

    /// Has the append-only file synced. A node without one saves a snapshot soon, if it saves any.
    fn request_sync(&mut self);

    /// Has a snapshot saved soon, unless one is running or requested.
    fn request_snapshot(&mut self);
    /// Returns the number of keys in a slot.
    fn keys_in(&self, slot: HashSlot) -> usize;

    /// Returns the number of keys from which on a hand-over takes no further slots; at least 1.
    fn batch_keys(&self) -> usize;

    /// Begins a snapshot of some slots, and the recording of their changes. Returns `false` if another snapshot is running
    /// or due. The copy ends with [`crate::Cluster::is_copying`].
    fn begin_copy(&mut self, slots: &SlotSet) -> bool;

    /// Returns the number of bytes of the copy that were not read yet; `None` until the snapshot is complete.
    ///
    /// # Errors
    /// Why the copy cannot continue.
    fn unread(&mut self) -> Result<Option<usize>, String>;

    /// Returns up to `limit` more bytes of the copy: the snapshot as commands, and then the changes.
    fn read_copy(&mut self, limit: usize) -> Vec<u8>;

    /// Prepares for the bytes of a new copy.
    fn begin_import(&mut self);

    /// Runs and logs the commands that are complete with these bytes. Returns whether the bytes end with a command.
    ///
    /// # Errors
    /// If a command fails, or is not a write to these slots.
    fn import(&mut self, slots: &SlotSet, bytes: &[u8]) -> Result<bool, String>;

    /// Deletes about `limit` keys of a slot through the log. Returns their number.
    fn delete_keys(&mut self, slot: HashSlot, limit: usize) -> usize;
}
