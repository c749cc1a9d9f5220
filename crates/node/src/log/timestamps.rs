//! Decides when the log gets a timestamp, by which a backup finds the data of a given second.
//!
//! A backup that is interrupted catches up later, perhaps from another node. So the timestamps continue for as long as
//! the backlog can have its position, also on a node that has only received them before its promotion.

use tanist_types::{LogPos, Now};

/// The state of the timestamps of a log.
#[derive(Debug, Default)]
pub(crate) struct Timestamps {
    /// They are appended while the log ends before this position.
    until: LogPos,
    /// The second of the last one that this node has appended.
    last: i64,
}

impl super::Log {
    /// Records that a backup reads the log at its end, from this node or from its primary.
    pub(crate) fn keep_timestamps(&mut self) {
        self.timestamps.until = LogPos(self.end().0.saturating_add(self.backlog.config().size.0));
    }

    /// Whether the present second needs a timestamp.
    #[inline]
    pub(crate) fn lacks_timestamp(&self, now: Now) -> bool {
        self.end() < self.timestamps.until && now.wall().secs() != self.timestamps.last
    }

    pub(crate) fn append_timestamp(&mut self, timestamp: &tanist_replication::Timestamp) {
        let mut entry = Vec::new();
        timestamp.put(&mut entry);
        self.append(&entry);
        self.timestamps.last = timestamp.second;
    }
}
