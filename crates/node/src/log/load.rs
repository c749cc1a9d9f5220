//! Loads the append-only file: at the start, and for `DEBUG LOADAOF`.
//!
//! The shell passes the bytes of the files in their order. Each file is a snapshot, commands, or a snapshot that
//! commands follow. At the start the entries are also appended to the log, which so continues at the position at which
//! it ended: replicas can continue with a partial resync.

use super::Log;
use super::apply::{Applier, ApplyError};
use crate::snapshot::{LoadError, Loaded, Loader, Progress};
use std::ops::Range;
use tanist_aof::{FIRST_LINE, Header, Item, NO_GAP, ScanError, Scanner, begins_with_snapshot};
use tanist_keyspace::Origin;
use tanist_replication::Lineage;
use tanist_resp::Batch;
use tanist_types::{Epoch, LogPos, Now, ReplId};
use thiserror::Error;

/// Length that is enough to recognize a snapshot.
const HEAD: usize = 8;

/// Why an append-only file was not loaded.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum FileError {
    /// Its snapshot is damaged or not supported.
    #[error("{0}")]
    Snapshot(LoadError),
    /// It is damaged or incomplete.
    #[error("{0}")]
    Format(ScanError),
    /// This many bytes of the log are missing before a header.
    #[error(
        "{0} bytes of earlier writes are missing, because a file was shortened or edited. If another node has the \
         data, move the directory of these files away and start again. Only if this is the last copy, start with \
         'propagation-error-behavior salvage' to load the rest"
    )]
    Gap(u64),
    /// A command cannot be run here.
    #[error("at offset {at}: {why}")]
    Command {
        /// Offset of the batch of commands.
        at: u64,
        /// The cause.
        why: String,
    },
}

impl FileError {
    /// The commands at this offset could not be applied.
    pub(crate) fn of_commands(at: u64, error: ApplyError) -> FileError {
        let why = format!(
            "{error}. Start with the version and the settings of the server that wrote the file, or with \
             'propagation-error-behavior salvage' to load it without such commands"
        );
        FileError::Command { at, why }
    }
}

/// What the shell must do with a file after it was loaded.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FileEnd {
    /// Cut it at this offset: its last entry is incomplete.
    pub cut: Option<u64>,
    /// Write this part again as it is. It may not be on disk even if later syncs succeed: the process before may have
    /// ended after a failed one.
    pub unsynced: Option<Range<u64>>,
}

/// A running load.
#[derive(Debug)]
pub(crate) struct FileLoad {
    applier: Applier,
    part: Part,
    /// Whether the log continues from the files.
    is_start: bool,
    position: Position,
    /// Whether a file so far has had blocks with checksums.
    has_blocks: bool,
    pub(crate) progress: Progress,
    /// Number of commands applied and keys of finished snapshots.
    entries: u64,
}

/// What the files have stated about the end of the loaded log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Position {
    Unknown,
    /// The first file was empty, and nothing has been loaded since. Another server writes such a base, and Tanist then begins
    /// its log at zero.
    AfterEmptyFile,
    /// The base file has named a position, and no file of Tanist has followed yet. The commands of another server do not
    /// continue it: its files lack parts of the log, such as `PING`, and its base may be a snapshot that Tanist has sent.
    OfBase,
    /// Files of Tanist have named a position, so the end of the log shows what was loaded since.
    Known,
    /// The next header must name that end.
    Promised,
    /// The same after [`Position::AfterEmptyFile`].
    PromisedZero,
}

impl FileLoad {
    /// Begins to load files of `total` bytes. `is_start`: the log continues from them.
    fn new(total: u64, is_start: bool, now: Now) -> FileLoad {
        let progress = Progress { began: now.wall(), total: Some(total), bytes: 0, used_memory: 0 };
        let applier = Applier::new(is_start, now);
        FileLoad {
            applier,
            part: Part::Head(Vec::new()),
            is_start,
            position: Position::Unknown,
            has_blocks: false,
            progress,
            entries: 0,
        }
    }

    /// Whether the log continues from the files.
    pub(crate) fn is_start(&self) -> bool {
        self.is_start
    }

    /// Records that the files name a position. Returns the number of bytes that are missing before it, if there are any.
    pub(crate) fn note_position(&mut self, header: &Header, log: &Log) -> Option<u64> {
        match std::mem::replace(&mut self.position, Position::Known) {
            Position::Promised => log.gap_before(header),
            Position::PromisedZero => Some(header.position.0).filter(|missing| *missing > 0),
            _ => None,
        }
    }

    /// Records that the base file names a position.
    pub(crate) fn note_position_of_base(&mut self) {
        self.position = Position::OfBase;
    }

    /// Number of commands and keys loaded so far.
    pub(crate) fn entries(&self) -> u64 {
        let keys = if let Part::Snapshot(loader) = &self.part { loader.keys() } else { 0 };
        self.entries + keys
    }

    /// Adds the next bytes of the current file. Returns the data of its snapshot when that is complete. Then
    /// [`FileLoad::next_entry`] returns the commands after it.
    pub(crate) fn feed(
        &mut self,
        bytes: &[u8],
        new_loader: impl FnOnce() -> Loader,
        now: Now,
    ) -> Result<Option<Loaded>, FileError> {
        self.progress.bytes += bytes.len() as u64;
        let Part::Head(head) = &mut self.part else { return self.feed_part(bytes, now) };
        head.extend_from_slice(bytes);
        if head.len() < HEAD { Ok(None) } else { self.begin_part(new_loader, now) }
    }

    /// Begins with the snapshot or the commands, as the first bytes show. Does nothing without any.
    fn begin_part(
        &mut self,
        new_loader: impl FnOnce() -> Loader,
        now: Now,
    ) -> Result<Option<Loaded>, FileError> {
        let Part::Head(head) = &mut self.part else { return Ok(None) };
        if head.is_empty() {
            return Ok(None);
        }
        let head = std::mem::take(head);
        self.part = match begins_with_snapshot(&head) {
            true => Part::Snapshot(Box::new(new_loader())),
            false => Part::Commands(Box::default()),
        };
        self.feed_part(&head, now)
    }

    fn feed_part(&mut self, bytes: &[u8], now: Now) -> Result<Option<Loaded>, FileError> {
        match &mut self.part {
            Part::Head(_) => Ok(None),
            Part::Commands(scanner) => {
                scanner.feed(bytes);
                Ok(None)
            }
            Part::Snapshot(loader) => {
                if !loader.feed(bytes, now.wall()).map_err(FileError::Snapshot)? {
                    return Ok(None);
                }
                let mut scanner = Box::new(Scanner::new(loader.format().1));
                scanner.feed(loader.rest());
                self.entries += loader.keys();
                match std::mem::replace(&mut self.part, Part::Commands(scanner)) {
                    Part::Snapshot(loader) => loader.finish().map(Some).map_err(FileError::Snapshot),
                    Part::Head(_) | Part::Commands(_) => Ok(None),
                }
            }
        }
    }

    /// Returns what comes next after the snapshot, if it is complete. Commands that another server has appended
    /// continue the log only if this node `owns_log`, as its primary. In a replica they would count as the primary's.
    pub(crate) fn next_entry(
        &mut self,
        owns_log: bool,
        origin: Origin,
    ) -> Result<Option<Entry<'_>>, FileError> {
        let Part::Commands(scanner) = &mut self.part else { return Ok(None) };
        let checked = scanner.checked_up_to();
        self.has_blocks |= checked.is_some();
        Ok(match scanner.next().map_err(FileError::Format)? {
            Some(Item::Commands { batch, bytes, at }) => {
                self.entries += batch.len() as u64;
                let is_foreign = self.has_blocks && checked.is_none_or(|end| end < at + bytes.len() as u64);
                // The log of an archive has no blocks.
                self.applier.is_foreign = is_foreign || !self.has_blocks && origin != Origin::Tanist;
                let ends_history = match self.position {
                    Position::OfBase => true,
                    Position::Known | Position::Promised => is_foreign && !owns_log,
                    // The `SELECT` before the first header.
                    Position::AfterEmptyFile if self.has_blocks && !is_foreign => false,
                    Position::Unknown | Position::AfterEmptyFile | Position::PromisedZero => {
                        self.position = Position::Unknown;
                        false
                    }
                };
                if ends_history {
                    self.position = Position::Unknown;
                }
                Some(Entry::Commands { applier: &mut self.applier, batch, bytes, at, ends_history })
            }
            Some(Item::Note { line, .. }) => {
                if self.position == Position::OfBase && line.trim_ascii_end() == FIRST_LINE.trim_ascii_end() {
                    self.position = Position::Known;
                }
                if line.trim_ascii_end() == NO_GAP.trim_ascii_end() {
                    self.position = match self.position {
                        Position::Known | Position::OfBase => Position::Promised,
                        Position::AfterEmptyFile => Position::PromisedZero,
                        other => other,
                    };
                }
                Some(Entry::Note(Header::parse(line).filter(|_| self.is_start)))
            }
            None => None,
        })
    }

    /// Begins with what remains of a file that is shorter than [`HEAD`].
    pub(crate) fn end_head(
        &mut self,
        new_loader: impl FnOnce() -> Loader,
        now: Now,
    ) -> Result<Option<Loaded>, FileError> {
        self.begin_part(new_loader, now)
    }

    /// Ends the current file, with the result of its last part. An incomplete end is cut off if `may_cut` is set.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn end_file(
        &mut self,
        result: Result<(), FileError>,
        may_cut: bool,
    ) -> Result<FileEnd, FileError> {
        self.applier.begin_file();
        if self.progress.bytes == 0 {
            self.position = Position::AfterEmptyFile;
        }
        let part = std::mem::replace(&mut self.part, Part::Head(Vec::new()));
        let mut end = FileEnd::default();
        let result = result.and_then(|()| match part {
            Part::Head(_) => Ok(()),
            Part::Snapshot(loader) => loader.finish().map(drop).map_err(FileError::Snapshot),
            Part::Commands(mut scanner) => {
                let result = scanner.end().map_err(FileError::Format);
                end.unsynced = scanner.unsynced();
                result
            }
        });
        match result {
            Err(FileError::Format(error)) if error.is_incomplete_end() && may_cut => {
                let unsynced = end.unsynced.map(|part| part.start..part.end.min(error.at));
                Ok(FileEnd { cut: Some(error.at), unsynced: unsynced.filter(|part| !part.is_empty()) })
            }
            result => result.map(|()| end),
        }
    }
}

/// What a file contains after its snapshot.
pub(crate) enum Entry<'a> {
    /// Commands to apply.
    Commands {
        applier: &'a mut Applier,
        batch: &'a Batch,
        bytes: &'a [u8],
        /// Their offset in the file.
        at: u64,
        /// With them, the data is no longer at a position in the history of the snapshot.
        ends_history: bool,
    },
    /// An annotation, and the position at which the log continues, if it names one.
    Note(Option<Header>),
}

/// What the next bytes of the file are.
#[derive(Debug)]
enum Part {
    /// Its beginning, too short to tell.
    Head(Vec<u8>),
    Snapshot(Box<Loader>),
    Commands(Box<Scanner>),
}

impl Log {
    /// Begins to load files of `total` bytes. `is_start`: the log continues from them.
    pub(crate) fn begin_load(&mut self, total: u64, is_start: bool, now: Now) {
        if is_start {
            self.backlog.record();
        }
        self.load = Some(FileLoad::new(total, is_start, now));
        self.is_replaying = true;
    }

    /// Ends the running load, and returns it.
    pub(crate) fn end_load(&mut self) -> Option<FileLoad> {
        self.is_replaying = false;
        self.load.take()
    }

    /// Continues at the position of a snapshot.
    pub(crate) fn continue_from(&mut self, id: ReplId, position: LogPos, lineage: Option<String>) {
        let saved = lineage.and_then(|text| text.parse::<Lineage>().ok());
        let saved = saved.filter(|l| l.current().id == id && l.current().start <= position);
        self.lineage = saved.unwrap_or_else(|| Lineage::new(id, Epoch::ZERO, position));
        self.backlog.reset(position);
        self.backlog.record();
    }

    /// Returns the number of bytes between the loaded log and a header that continues it, if there are any.
    fn gap_before(&self, header: &Header) -> Option<u64> {
        let lineage = header.lineage.parse::<Lineage>().ok()?;
        let continues = lineage.segments().iter().any(|segment| segment.id == self.lineage.current().id);
        header.position.0.checked_sub(self.end().0).filter(|missing| continues && *missing > 0)
    }

    /// Continues at the position that a header in the file names.
    pub(crate) fn continue_at(&mut self, header: &Header) {
        if let Ok(lineage) = header.lineage.parse::<Lineage>()
            && lineage.current().start <= header.position
        {
            self.lineage = lineage;
        }
        if header.position != self.end() && !self.backlog.cut(header.position) {
            self.backlog.reset(header.position);
        }
        if let Some(db) = header.db {
            self.selected = Some(db);
        }
    }
}
