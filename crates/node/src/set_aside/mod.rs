//! Keeps the writes that a full resync would remove, because the new primary lacks them (rule R10).
//!
//! If the backlog has all of them, they become a file of commands. Otherwise all data becomes a snapshot. The shell gets
//! one piece at a time, and the old data stays until the file is durable. Data that is no longer in memory is kept by
//! giving its files a second name.

mod tail;

use crate::log::Log;
use crate::output::{NewSetAside, Output, Outputs, SetAsideKind, SetAsideTask};
use crate::snapshot::Producer;
use std::time::Duration;
use tail::{TailReader, Unavailable};
use tanist_keyspace::Keyspace;
use tanist_replication::{Address, Consistency, Lineage};
use tanist_types::{LogPos, Mono, Rng};

/// Bytes of a file that are produced at a time.
const PIECE: usize = 64 << 10;
/// Time between two checks of the existing files, which expire or which an operator may delete.
const REVIEW_PERIOD: Duration = Duration::from_secs(2);

/// The files that have been set aside.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct SetAsideFiles {
    /// Their number.
    pub count: u64,
    /// Their total size in bytes.
    pub bytes: u64,
}

/// The log of the node that has sent a snapshot.
#[derive(Clone, Debug)]
pub(crate) struct SourceLog {
    pub(crate) address: Address,
    pub(crate) lineage: Lineage,
    pub(crate) end: LogPos,
    /// Altered data may lack writes that its log contains, as after the salvage of a damaged file.
    pub(crate) consistency: Consistency,
}

impl SourceLog {
    /// Returns up to where the data of that node is known to contain this node's log.
    pub(crate) fn common_end(&self, log: &Log) -> Option<LogPos> {
        log.lineage
            .common_end(log.end(), &self.lineage, self.end)
            .filter(|_| self.consistency == Consistency::Exact)
    }
}

/// The part of a log that a full resync may delete from memory, because its source has it.
#[derive(Clone, Debug)]
pub(crate) struct SharedLog {
    lineage: Lineage,
    end: LogPos,
}

impl SharedLog {
    /// Returns the part of `log` that `source` has.
    pub(crate) fn with(source: &SourceLog, log: &Log) -> Option<SharedLog> {
        Some(SharedLog { lineage: log.lineage.clone(), end: source.common_end(log)? })
    }

    /// Returns whether all of it is in the log with this lineage and end.
    pub(crate) fn is_part_of(&self, lineage: &Lineage, end: LogPos) -> bool {
        self.lineage.common_end(self.end, lineage, end) == Some(self.end)
    }
}

/// The files, and the one that is being written.
#[derive(Default)]
pub(crate) struct SetAside {
    pub(crate) files: SetAsideFiles,
    /// When they are checked next; `None` while a check runs, or there are none.
    next_review: Option<Mono>,
    running: Option<Box<Running>>,
    /// The part of the log that this node shares with the source of its last full resync, and so has not set aside. If that
    /// resync breaks off, only the data files and the source have it.
    pub(crate) shared: Option<SharedLog>,
    /// Number of the last file that was begun.
    number: u64,
    /// Why the last attempt has failed, as long as that prevents a full resync.
    pub(crate) refusal: Option<String>,
    /// Number of resyncs that have removed writes because no file could be written.
    pub(crate) dropped: u64,
}

struct Running {
    source: SourceLog,
    stage: Stage,
}

enum Stage {
    /// The shell is writing a piece of the commands.
    Commands(TailReader),
    /// Another snapshot or a script uses the data.
    AwaitsData,
    /// The shell is writing a piece of the snapshot.
    Snapshot(Producer),
    /// The shell is making the file durable.
    Syncing(SetAsideKind),
    /// The old data may be deleted.
    Done,
}

impl SetAside {
    /// Returns whether a full resync waits for this.
    #[inline]
    pub(crate) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Returns whether the shell's result for the file with this number is awaited, and the kind of that file.
    pub(crate) fn awaited(&self, number: u64) -> Option<SetAsideKind> {
        match self.running.as_ref().filter(|_| number == self.number)?.stage {
            Stage::Commands(_) => Some(SetAsideKind::Commands),
            Stage::Snapshot(_) => Some(SetAsideKind::Snapshot),
            Stage::Syncing(kind) => Some(kind),
            Stage::AwaitsData | Stage::Done => None,
        }
    }

    /// Returns whether [`SetAside::begin_snapshot`] must follow.
    pub(crate) fn awaits_data(&self) -> bool {
        self.running.as_ref().is_some_and(|running| matches!(running.stage, Stage::AwaitsData))
    }

    /// Begins to keep the entries of `log` that `source` lacks. [`SetAside::write_next`] must follow.
    pub(crate) fn begin(&mut self, log: &Log, source: SourceLog) {
        let stage = match source.common_end(log) {
            Some(from) => Stage::Commands(TailReader::new(&log.backlog, from)),
            None => Stage::AwaitsData,
        };
        self.number += 1;
        self.running = Some(Box::new(Running { source, stage }));
    }

    /// Continues with a snapshot that has just begun. [`SetAside::write_next`] must follow.
    pub(crate) fn begin_snapshot(&mut self, producer: Producer) {
        self.number += 1;
        self.enter(Stage::Snapshot(producer));
    }

    /// Passes the next piece to the shell, which has written all earlier ones. Pieces are divided by `scale`.
    pub(crate) fn write_next(&mut self, log: &Log, data: &mut Keyspace, scale: usize, outs: &mut Outputs) {
        let Some(Running { source, stage }) = self.running.as_deref_mut() else { return };
        let (mut bytes, size) = (Vec::new(), PIECE / scale);
        let complete = match stage {
            Stage::Commands(reader) => match reader.read(&log.backlog, size, &mut bytes) {
                Ok(true) if reader.writes() == 0 => return *stage = Stage::Done,
                Ok(has_ended) => has_ended.then(|| (SetAsideKind::Commands, reader.writes())),
                Err(Unavailable) => return *stage = Stage::AwaitsData,
            },
            Stage::Snapshot(producer) => {
                let has_ended = producer.slice(data, size, &mut bytes);
                outs.push_garbage(data.take_garbage());
                has_ended.then_some((SetAsideKind::Snapshot, producer.total))
            }
            Stage::Syncing(_) => return *stage = Stage::Done,
            Stage::AwaitsData | Stage::Done => return,
        };
        let file = complete.map(|(kind, count)| {
            *stage = Stage::Syncing(kind);
            let note = note(kind, count, log, source);
            Box::new(NewSetAside { kind, tag: tag(log, source), note })
        });
        outs.push(Output::SetAside(SetAsideTask::Append { number: self.number, bytes, file }));
    }

    /// Lets the full resync continue without a file.
    pub(crate) fn skip(&mut self, data: &mut Keyspace, outs: &mut Outputs) {
        self.discard_file(data, outs);
        self.enter(Stage::Done);
    }

    /// Ends the work if the old data may be deleted. Returns whether it did.
    pub(crate) fn end_if_done(&mut self) -> bool {
        self.running.take_if(|running| matches!(running.stage, Stage::Done)).is_some()
    }

    /// Ends the work, because its full resync has ended.
    pub(crate) fn cancel(&mut self, data: &mut Keyspace, outs: &mut Outputs) {
        self.discard_file(data, outs);
        self.running = None;
    }

    fn discard_file(&mut self, data: &mut Keyspace, outs: &mut Outputs) {
        if self.running.as_ref().is_some_and(|running| matches!(running.stage, Stage::Snapshot(_))) {
            outs.push(Output::Discard(data.snapshot_abort()));
        }
        outs.push(Output::SetAside(SetAsideTask::Cancel));
    }

    fn enter(&mut self, stage: Stage) {
        if let Some(running) = &mut self.running {
            running.stage = stage;
        }
    }

    /// Records the result of a check of the files.
    pub(crate) fn reviewed(&mut self, files: Option<SetAsideFiles>, now: Mono) {
        self.files = files.unwrap_or(self.files);
        self.next_review = files.is_none_or(|files| files.count > 0).then(|| now + REVIEW_PERIOD);
    }

    /// Has the shell check the files, if that is due.
    pub(crate) fn review_if_due(&mut self, now: Mono, outs: &mut Outputs) {
        if self.next_review.take_if(|at| *at <= now).is_some() {
            outs.push(Output::SetAside(SetAsideTask::Review));
        }
    }
}

/// Returns [`NewSetAside::tag`]. A node that restarts before its resync is stored sets the same entries aside again.
fn tag(log: &Log, source: &SourceLog) -> u32 {
    let last = log.lineage.segment_before(log.end()).unwrap_or(log.lineage.current());
    let id = last.id.as_bytes().iter().map(|byte| u64::from(*byte));
    let range = [source.common_end(log).unwrap_or_default().0, log.end().0];
    id.chain(range).fold(0, |hash, word| Rng::from_seed(hash ^ word).next_u64()) as u32
}

/// Returns the text for the operator. `count` is the number of writes or keys in the file.
fn note(kind: SetAsideKind, count: u64, log: &Log, source: &SourceLog) -> String {
    let (primary, common) = (&source.address, source.common_end(log));
    let reason = match (kind, common) {
        (SetAsideKind::Commands, _) => format!("the writes that the primary {primary} lacked"),
        (SetAsideKind::Snapshot, Some(_)) => {
            format!("all data, because the primary {primary} lacked more of the log than the backlog had")
        }
        (SetAsideKind::Snapshot, None) => {
            format!("all data, because the primary {primary} was not known to have any of it")
        }
    };
    let unit = if kind == SetAsideKind::Commands { "writes" } else { "keys" };
    let common = common.map_or_else(|| "-".to_owned(), |position| position.to_string());
    let describe = |lineage: &Lineage, end: LogPos| {
        format!("replication id {}, epoch {}, offset {end}", lineage.current().id, lineage.current().epoch)
    };
    format!(
        "contents: {reason}\n{unit}: {count}\nquorum commit: {}\nthis node: {}\nprimary: {}\nequal up to offset: {common}\n",
        if log.has_members() { "yes" } else { "no" },
        describe(&log.lineage, log.end()),
        describe(&source.lineage, source.end),
    )
}
