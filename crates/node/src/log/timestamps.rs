//! Decides when the log gets a timestamp, by which a backup finds the data of a given second.
//!
//! A backup that is interrupted catches up later, perhaps from another node. So the timestamps continue for as long as
//! the backlog can have its position, also on a node that has only received them before its promotion. Where they begin
//! or end, the log says so, because a backup would take the entries there for those of the last second that it has seen.

use tanist_protocol::Note;
use tanist_replication::Timestamp;
use tanist_types::{LogPos, Now};

/// The state of the timestamps of a log.
#[derive(Debug, Default)]
pub(crate) struct Timestamps {
    /// `None` if the log has none.
    until: Option<Until>,
    /// The second of the last one that this node has appended.
    last: i64,
    /// Whether the entries at the end of the log are of the second of its last timestamp.
    is_timed: bool,
}

/// How long the timestamps continue without a backup.
#[derive(Clone, Copy, Debug)]
enum Until {
    /// While the log ends before this position.
    Position(LogPos),
    /// They come from another log, and the backup may have read any amount since the last one. The backlog counts from the
    /// first one that this node appends.
    Inherited,
}

impl super::Log {
    fn backlog_later(&self) -> LogPos {
        LogPos(self.end().0.saturating_add(self.backlog.config().size.0))
    }

    /// Records that a backup reads the log at its end.
    pub(crate) fn keep_timestamps(&mut self) {
        self.timestamps.until = Some(Until::Position(self.backlog_later()));
    }

    /// Records that another log has a timestamp here.
    pub(crate) fn inherit_timestamps(&mut self) {
        (self.timestamps.until, self.timestamps.is_timed) = (Some(Until::Inherited), true);
    }

    /// Records that the timestamps of another log end here.
    pub(crate) fn end_timestamps(&mut self) {
        self.timestamps = Timestamps::default();
    }

    /// Whether the present second needs a timestamp.
    #[inline]
    pub(crate) fn lacks_timestamp(&self, now: Now) -> bool {
        self.timestamps.until.is_some() && now.wall().secs() != self.timestamps.last
    }

    /// Appends the timestamp, or the note that none follows.
    pub(crate) fn append_timestamp(&mut self, timestamp: &Timestamp) {
        let last = self.timestamps.until.map(|until| match until {
            Until::Position(last) => last,
            Until::Inherited => self.backlog_later(),
        });
        let (until, mut entries) = (last.filter(|last| self.end() < *last).map(Until::Position), Vec::new());
        if until.is_none() || !self.timestamps.is_timed {
            Note::Untimed.put("", &mut entries);
        }
        if until.is_some() {
            Note::Time.put(timestamp, &mut entries);
        }
        self.append(&entries);
        self.timestamps = Timestamps { until, last: timestamp.second, is_timed: until.is_some() };
    }
}
