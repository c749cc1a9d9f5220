//! The tasks that wait, in their order, and who has the writer.

use super::Pending;
use super::writer::{Current, Writer};
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use tanist_durable::{FileSystem, Metadata};
use tanist_node::{Appender, FileTask, Location};
use tanist_types::{LogPos, Mono};

/// See the module comment.
pub(super) struct Queue<F: FileSystem> {
    tasks: VecDeque<FileTask>,
    /// Tasks that do not need the writer. All entries before them are written.
    disk_tasks: VecDeque<DiskTask<F>>,
    pub(super) writer: Holder<F>,
    /// A task has failed: all others are dropped until the file is recovered or closed.
    pub(super) has_failed: bool,
    /// Length of the current file at the last confirmation, and at the last one after a sync.
    pub(super) confirmed: u64,
    pub(super) synced: u64,
    /// Where the files of the running task are, and those of the next task that is added.
    pub(super) location: Location,
    pub(super) last_location: Location,
    /// The next file, if it is surely on the disk.
    pub(super) prepared: Option<(String, F::File)>,
    /// The manifest, if it is surely on the disk.
    pub(super) listed: Vec<u8>,
    /// The manifest and its files at the last look, unless the node may have replaced one since.
    pub(super) seen: BTreeMap<PathBuf, Metadata>,
}

/// Who has the writer.
pub(super) enum Holder<F: FileSystem> {
    Free(Writer<F>),
    /// A thread that appends entries, with the start of its call of the file system while that runs.
    Appends(Option<Mono>),
    /// The thread for the disk, which changes the current file.
    Changes,
}

/// A task for the thread for the disk, while others append entries.
pub(super) enum DiskTask<F: FileSystem> {
    Prepare { number: u64, name: String, manifest: Vec<u8>, current: Option<Arc<F::File>> },
    Manifest(Vec<u8>),
    Delete(Vec<String>),
    Find { names: Vec<String>, current: Option<Current<F>> },
    Confirm(Confirm<F>),
}

/// A request to confirm the entries of a file up to this length.
pub(super) struct Confirm<F: FileSystem> {
    pub(super) number: u64,
    pub(super) sync: bool,
    pub(super) file: Option<Arc<F::File>>,
    pub(super) length: u64,
    /// Number of requests that it answers.
    pub(super) requests: usize,
}

/// Entries to append, and the tasks between and after them.
pub(super) struct Run<F: FileSystem> {
    pub(super) entries: Vec<u8>,
    /// The end of the entries, if the node waits for some of them.
    pub(super) awaited: Option<LogPos>,
    then: Vec<DiskTask<F>>,
}

/// Whether a task changes the current file, or needs that nothing is appended.
fn changes_file(task: &FileTask) -> bool {
    use FileTask::{Close, Enter, Load, Open, Recover};
    matches!(task, Open { .. } | Recover | Close | Enter(_) | Load)
}

impl<F: FileSystem> Queue<F> {
    pub(super) fn new() -> Self {
        Queue {
            tasks: VecDeque::new(),
            disk_tasks: VecDeque::new(),
            writer: Holder::Free(Writer::new()),
            has_failed: false,
            confirmed: 0,
            synced: 0,
            location: Location::default(),
            last_location: Location::default(),
            prepared: None,
            listed: Vec::new(),
            seen: BTreeMap::new(),
        }
    }

    pub(super) fn push(&mut self, task: FileTask) {
        if let FileTask::Enter(location) = &task {
            self.last_location.clone_from(location);
        }
        match (self.tasks.back_mut(), task) {
            // One write serves many batches.
            (Some(FileTask::Append(waiting)), FileTask::Append(new)) if waiting.by == new.by => {
                waiting.bytes.extend_from_slice(&new.bytes);
                waiting.end = new.end;
            }
            (_, task) => self.tasks.push_back(task),
        }
    }

    /// Takes the writer to append entries. If another thread has it, the error is since when that one has been
    /// waiting for its write.
    pub(super) fn take_writer(&mut self, now: Mono) -> Result<Writer<F>, Option<Mono>> {
        match std::mem::replace(&mut self.writer, Holder::Appends(None)) {
            Holder::Free(writer) => Ok(writer),
            other => {
                let since = if let Holder::Appends(since) = other { since.or(Some(now)) } else { None };
                self.writer = other;
                Err(since)
            }
        }
    }

    /// What can be done next.
    pub(super) fn pending(&self) -> Pending {
        let first_entries =
            self.tasks.iter().take_while(|task| !changes_file(task)).find_map(|task| match task {
                FileTask::Append(entries) => Some(entries.by),
                _ => None,
            });
        let entries = first_entries.filter(|by| *by != Appender::Syncer);
        // The thread that appends these entries also passes on the tasks after them.
        let needs_writer = entries.is_none() && !self.tasks.is_empty();
        Pending {
            entries: entries.filter(|_| !matches!(self.writer, Holder::Changes)),
            work: !self.disk_tasks.is_empty() || needs_writer && matches!(self.writer, Holder::Free(_)),
        }
    }

    /// Takes all tasks up to the next one that changes the current file.
    pub(super) fn take_run(&mut self, writer: &Writer<F>) -> Run<F> {
        let mut run = Run { entries: Vec::new(), awaited: None, then: Vec::new() };
        while !self.tasks.front().is_none_or(changes_file)
            && let Some(task) = self.tasks.pop_front()
        {
            let task = match task {
                _ if self.has_failed => continue,
                FileTask::Append(entries) => {
                    if entries.by == Appender::Caller {
                        run.awaited = Some(entries.end);
                    }
                    // One write takes less time than several.
                    if run.entries.is_empty() {
                        run.entries = entries.bytes;
                    } else {
                        run.entries.extend_from_slice(&entries.bytes);
                    }
                    continue;
                }
                FileTask::Confirm { number, sync } => {
                    let length = writer.length() + run.entries.len() as u64;
                    DiskTask::Confirm(Confirm { number, sync, file: writer.file(), length, requests: 1 })
                }
                FileTask::Prepare { number, name, manifest } => {
                    DiskTask::Prepare { number, name, manifest, current: writer.file() }
                }
                FileTask::Manifest(bytes) => DiskTask::Manifest(bytes),
                FileTask::Delete(names) => DiskTask::Delete(names),
                FileTask::Find(names) => DiskTask::Find { names, current: writer.current() },
                // See `changes_file`.
                _ => continue,
            };
            run.then.push(task);
        }
        run
    }

    /// Adds what follows entries that are written now.
    pub(super) fn finish_run(&mut self, run: Run<F>) {
        if self.has_failed {
            return;
        }
        for task in run.then {
            match (self.disk_tasks.back_mut(), task) {
                // One sync confirms all.
                (Some(DiskTask::Confirm(waiting)), DiskTask::Confirm(new)) => {
                    let (sync, requests) = (waiting.sync || new.sync, waiting.requests + new.requests);
                    *waiting = Confirm { sync, requests, ..new };
                }
                (_, task) => self.disk_tasks.push_back(task),
            }
        }
    }

    pub(super) fn next_disk_task(&mut self) -> Option<DiskTask<F>> {
        self.disk_tasks.pop_front()
    }

    /// Takes the next task if it changes the current file and those before it are done.
    pub(super) fn next_change(&mut self) -> Option<FileTask> {
        let is_next = self.disk_tasks.is_empty() && self.tasks.front().is_some_and(changes_file);
        if is_next { self.tasks.pop_front() } else { None }
    }

    /// Drops the tasks that follow a failed one. Returns whether the node must get a report. It must not if it has already
    /// asked to recover or close the file: it would take the tasks after that for dropped.
    pub(super) fn fail(&mut self) -> bool {
        let ends_failure =
            |task: &FileTask| matches!(task, FileTask::Recover | FileTask::Close | FileTask::Enter(_));
        let is_handled = self.tasks.iter().any(ends_failure);
        self.has_failed = true;
        self.disk_tasks.clear();
        self.listed.clear();
        self.seen.clear();
        !is_handled
    }

    /// Forgets the files after the current one was closed.
    pub(super) fn closed(&mut self) {
        self.has_failed = false;
        (self.prepared, self.listed) = (None, Vec::new());
        self.seen.clear();
    }
}
