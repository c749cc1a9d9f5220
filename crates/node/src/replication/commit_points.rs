//! ID5: a primary with quorum commit logs how far its writes are committed, and each node keeps the last such [`CommitPoint`].

use super::Repl;
use super::views::AsPrimary;
use crate::log::Log;
use std::time::Duration;
use tanist_protocol::Note;
use tanist_replication::CommitPoint;
use tanist_types::{LogPos, Mono};

/// Minimum time between two commit points. Later writes are protected only by being set aside.
const PERIOD: Duration = Duration::from_secs(1);

/// The commit points of a primary.
#[derive(Debug, Default)]
pub(crate) struct CommitPoints {
    /// [`Log::changes`] when the last commit point was planned.
    changes: u64,
    /// The end of the log at that time, until it is committed.
    planned: Option<LogPos>,
    not_before: Mono,
}

impl CommitPoints {
    /// Returns the state of a new primary, which logs no commit point before its first write.
    pub(crate) fn after(log: &Log) -> CommitPoints {
        CommitPoints { changes: log.changes, ..CommitPoints::default() }
    }
}

impl AsPrimary<'_> {
    /// Appends a commit point to the log if one is due. The log is `committed` up to that position.
    pub(crate) fn log_commit_point(&mut self, committed: LogPos, log: &mut Log, now: Mono) {
        let points = &mut self.own.commit_points;
        if now < points.not_before {
            return;
        }
        if points.planned.is_none() && points.changes != log.changes {
            (points.changes, points.planned) = (log.changes, Some(log.end()));
        }
        let Some(identity) = self.election.sealed_identity() else { return };
        if points.planned.take_if(|planned| committed >= *planned).is_some() {
            points.not_before = now + PERIOD;
            let point = CommitPoint {
                generation: identity.generation,
                history: log.lineage.current().id,
                pos: committed,
            };
            log.append_note(Note::CommitPoint, point);
            self.election.set_commit_point(point);
        }
    }

    /// Plans a commit point for a new replica, because a snapshot has none. A generation without writes needs none.
    pub(crate) fn repeat_commit_point(&mut self, log: &Log) {
        let stored = &self.election.durable().log;
        if stored
            .commit_point
            .zip(stored.identity)
            .is_some_and(|(point, own)| point.generation == own.generation)
        {
            self.own.commit_points.planned.get_or_insert(log.end());
        }
    }
}

impl Repl {
    /// Returns the commit point, as far as a log with quorum commit has it. The loaded files may end before the stored one.
    pub(super) fn commit_point(&self, log: &Log) -> Option<CommitPoint> {
        let stored = self.election.durable().log.commit_point.filter(|_| log.has_members())?;
        let commit_point = CommitPoint { pos: stored.pos.min(log.end()), ..stored };
        log.lineage.contains(commit_point, log.end())?.then_some(commit_point)
    }
}
