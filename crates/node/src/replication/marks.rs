//! ID5: a primary with quorum commit logs how far its writes are committed, and each node keeps the last such [`Mark`].

use super::Repl;
use crate::log::Log;
use std::time::Duration;
use tanist_replication::Mark;
use tanist_types::{LogPos, Mono};

/// Minimum time between two marks. Later writes are protected only by being set aside.
const MARK_PERIOD: Duration = Duration::from_secs(1);

/// The marks of a primary.
#[derive(Debug, Default)]
pub(crate) struct Marks {
    /// [`Log::changes`] when the last mark was planned.
    changes: u64,
    /// The end of the log at that time, until it is committed.
    planned: Option<LogPos>,
    not_before: Mono,
}

impl Marks {
    /// Returns the state of a new primary, which logs no mark before its first write.
    pub(crate) fn after(log: &Log) -> Marks {
        Marks { changes: log.changes, ..Marks::default() }
    }
}

impl Repl {
    /// Appends a mark to the log if one is due.
    pub(crate) fn log_mark(&mut self, log: &mut Log, now: Mono) {
        let Some(marks) = self.role.primary_mut().map(|primary| &mut primary.marks) else { return };
        if now < marks.not_before {
            return;
        }
        if marks.planned.is_none() && marks.changes != log.changes {
            (marks.changes, marks.planned) = (log.changes, Some(log.end()));
        }
        let Some((planned, identity)) = marks.planned.zip(self.election.sealed_identity()) else { return };
        let pos = self.copies(log).committed();
        let Some(primary) = self.role.primary_mut().filter(|_| pos >= planned) else { return };
        (primary.marks.planned, primary.marks.not_before) = (None, now + MARK_PERIOD);
        let mark = Mark { generation: identity.generation, history: log.lineage.current().id, pos };
        let mut entry = Vec::new();
        mark.put(&mut entry);
        log.append(&entry);
        self.election.set_mark(mark);
    }

    /// Plans a mark for a new replica, because a snapshot has none. A generation without writes needs none.
    pub(crate) fn repeat_mark(&mut self, log: &Log) {
        let stored = self.election.durable();
        let has_writes =
            stored.mark.zip(stored.identity).is_some_and(|(mark, own)| mark.generation == own.generation);
        if let Some(primary) = self.role.primary_mut().filter(|_| has_writes) {
            primary.marks.planned.get_or_insert(log.end());
        }
    }

    /// Returns the mark, as far as a log with quorum commit has it. The loaded files may end before the stored one.
    pub(super) fn mark(&self, log: &Log) -> Option<Mark> {
        let stored = self.election.durable().mark.filter(|_| log.has_members())?;
        let mark = Mark { pos: stored.pos.min(log.end()), ..stored };
        mark.is_in(&log.lineage, log.end())?.then_some(mark)
    }
}
