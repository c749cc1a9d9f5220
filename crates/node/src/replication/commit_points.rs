//! ID5: a primary with quorum commit logs how far its writes are committed, and each node keeps the last such [`CommitPoint`].

use super::Repl;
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

impl Repl {
    /// Appends a commit point to the log if one is due.
    pub(crate) fn log_commit_point(&mut self, log: &mut Log, now: Mono) {
        let Some(commit_points) = self.role.primary_mut().map(|primary| &mut primary.commit_points) else {
            return;
        };
        if now < commit_points.not_before {
            return;
        }
        if commit_points.planned.is_none() && commit_points.changes != log.changes {
            (commit_points.changes, commit_points.planned) = (log.changes, Some(log.end()));
        }
        let Some((planned, identity)) = commit_points.planned.zip(self.election.sealed_identity()) else {
            return;
        };
        let pos = self.copies(log).committed();
        let Some(primary) = self.role.primary_mut().filter(|_| pos >= planned) else { return };
        (primary.commit_points.planned, primary.commit_points.not_before) = (None, now + PERIOD);
        let commit_point =
            CommitPoint { generation: identity.generation, history: log.lineage.current().id, pos };
        let mut entry = Vec::new();
        Note::CommitPoint.put(commit_point, &mut entry);
        log.append(&entry);
        self.election.set_commit_point(commit_point);
    }

    /// Plans a commit point for a new replica, because a snapshot has none. A generation without writes needs none.
    pub(crate) fn repeat_commit_point(&mut self, log: &Log) {
        let stored = self.election.durable();
        let has_writes = stored
            .log
            .commit_point
            .zip(stored.log.identity)
            .is_some_and(|(commit_point, own)| commit_point.generation == own.generation);
        if let Some(primary) = self.role.primary_mut().filter(|_| has_writes) {
            primary.commit_points.planned.get_or_insert(log.end());
        }
    }

    /// Returns the commit point, as far as a log with quorum commit has it. The loaded files may end before the stored one.
    pub(super) fn commit_point(&self, log: &Log) -> Option<CommitPoint> {
        let stored = self.election.durable().log.commit_point.filter(|_| log.has_members())?;
        let commit_point = CommitPoint { pos: stored.pos.min(log.end()), ..stored };
        log.lineage.contains(commit_point, log.end())?.then_some(commit_point)
    }
}
