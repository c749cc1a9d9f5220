//! Saves the snapshot file (`SAVE`, `BGSAVE`, `SHUTDOWN SAVE`, save points) and base files of the append-only file.
//!
//! The shell owns the file. It gets one chunk at a time and reports when it is written, so a slow disk delays only the
//! save.

use super::{Format, PIECE_THRESHOLD, Producer, RdbFormat, SnapshotInfo};
use crate::clients::Clients;
use crate::clients::session::SessionId;
use crate::input::Stopwatch;
use crate::output::{LogLevel, Output, Outputs};
use crate::stats::Stats;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_keyspace::Keyspace;
use tanist_replication::PersistId;
use tanist_types::{Mono, Now, UnixMs};

/// Size of a chunk in bytes.
const CHUNK: usize = 256 << 10;
/// Number of bytes produced per slice.
const SLICE: usize = 32 << 10;
/// Pause after a slice while clients are served, in multiples of the slice's duration.
const PAUSE: u32 = 7;
/// Pause of automatic saves after a failed one.
const RETRY: Duration = Duration::from_secs(5);
/// A move of slots counts as finished when it has requested no save for this long.
const QUIET: Duration = Duration::from_secs(1);
/// A disk that takes this long for one chunk hangs.
const HANG: Duration = Duration::from_secs(30);

/// What started a save.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SaveKind {
    /// A save point or `BGSAVE`: no client waits.
    Background,
    /// `SAVE`: a client waits for the end.
    For(SessionId),
    /// `FLUSHALL`: a client waits for the end. It gets OK even if saving fails, because the data is deleted in any
    /// case.
    AfterFlush(SessionId),
    /// `DEBUG RELOAD`: the file is loaded afterwards.
    Reload,
    /// `SHUTDOWN`: the process ends afterwards.
    Shutdown,
    /// `BGREWRITEAOF`: the snapshot is the new base of the append-only file.
    Rewrite,
}

/// A running `DEBUG RELOAD`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Reload {
    /// The client that waits for it.
    pub(crate) session: SessionId,
    pub(crate) keep: ReloadKeep,
}

/// The old data that is kept when the file is loaded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ReloadKeep {
    None,
    /// Keys that the file does not have.
    Others,
    /// All keys: the file must not have any of them.
    All,
}

/// State of saving, for `INFO` and `LASTSAVE` too.
#[derive(Debug)]
pub(crate) struct Saving {
    running: Option<Running>,
    /// Time of the last successful save or load, as reported to clients.
    pub(crate) last_save: UnixMs,
    /// The same time on the monotonic clock, which save points use: the wall clock may be set back.
    last_save_mono: Mono,
    pub(crate) last_ok: bool,
    /// Number of failures since the last successful save.
    pub(crate) failures: u64,
    pub(crate) last_duration: Option<Duration>,
    last_try: Mono,
    pub(crate) saves: u64,
    /// The ledger of moves in the last snapshot file that was saved.
    pub(crate) saved_ledger: Option<String>,
    /// Start a save as soon as no snapshot is running (`BGSAVE SCHEDULE`, `FLUSHALL`).
    pub(crate) scheduled: bool,
    /// When a move of slots has last requested a save that has not begun.
    requested_at: Option<Mono>,
    /// The client of a `FLUSHALL` that waits for that save.
    emptied_by: Option<SessionId>,
    /// The running `DEBUG RELOAD`. The data must not change meanwhile.
    pub(crate) reloading: Option<Reload>,
    /// Number of pending write results that belong to cancelled saves.
    stale_write_results: u32,
    /// See [`crate::Node::set_scale`].
    pub(crate) scale: usize,
}

#[derive(Debug)]
struct Running {
    producer: Producer,
    kind: SaveKind,
    /// Number of bytes passed to the shell.
    written: u64,
    chunk: Vec<u8>,
    /// [`CHUNK`], except in the simulator.
    chunk_size: usize,
    produced: bool,
    /// The shell is writing a chunk.
    writing: bool,
    /// Since when the chunk waits for the disk: for its own write, or that of the state file.
    waiting_since: Option<Mono>,
    began: Mono,
    /// Earliest time to pass the chunk to the shell (`rdb-key-save-delay`).
    not_before: Mono,
    /// Earliest time of the next slice, so that clients get most of the processor.
    resume_at: Mono,
    /// Number of commands that had run at the last slice.
    commands: u64,
    dirty_at_begin: u64,
    ledger: Option<String>,
    /// Set when the last chunk is complete: the file's checksum, and the state that must be durable before the file is
    /// put in place.
    announced: Option<Announced>,
}

/// A complete snapshot whose file must not replace the old one yet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Announced {
    pub(crate) checksum: Option<u64>,
    /// The state of the state file that has the checksum.
    pub(crate) state: Option<PersistId>,
}

impl Running {
    /// Returns whether the chunk can be passed to the shell.
    fn is_full(&self) -> bool {
        self.chunk.len() >= self.chunk_size || self.produced
    }
}

impl Saving {
    pub(crate) fn new(now: Now) -> Saving {
        Saving {
            running: None,
            last_save: now.wall(),
            last_save_mono: now.mono,
            last_ok: true,
            failures: 0,
            last_duration: None,
            last_try: Mono::ZERO,
            saves: 0,
            saved_ledger: None,
            scheduled: false,
            requested_at: None,
            emptied_by: None,
            reloading: None,
            stale_write_results: 0,
            scale: 1,
        }
    }

    /// Whether a save or rewrite is running.
    pub(crate) fn is_running(&self) -> bool {
        self.running.is_some()
    }

    /// Whether the append-only file is being rewritten.
    pub(crate) fn is_rewriting(&self) -> bool {
        self.running.as_ref().is_some_and(|run| run.kind == SaveKind::Rewrite)
    }

    /// Whether the running save has stopped, because the disk does not take its chunk.
    pub(crate) fn hangs(&self, now: Mono) -> bool {
        self.running.as_ref().and_then(|run| run.waiting_since).is_some_and(|since| now.since(since) >= HANG)
    }

    /// Whether the final snapshot of a shutdown is being saved.
    pub(crate) fn is_final(&self) -> bool {
        self.running.as_ref().is_some_and(|run| run.kind == SaveKind::Shutdown)
    }

    /// Returns whether a save is running for which no client waits.
    fn is_in_background(&self) -> bool {
        self.running.as_ref().is_some_and(|run| run.kind == SaveKind::Background)
    }

    /// Number of keys written, total number of keys, and the start of the running save.
    pub(crate) fn progress(&self) -> Option<(u64, u64, Mono)> {
        self.running.as_ref().map(|r| (r.producer.emitted, r.producer.total, r.began))
    }

    /// When the next slice is due.
    pub(crate) fn next_slice(&self) -> Mono {
        match &self.running {
            // The save continues after the state file is written.
            Some(run) if run.announced.is_some() => Mono::NEVER,
            Some(run) if !run.writing && run.is_full() => run.not_before,
            Some(run) if !run.writing => run.resume_at,
            _ => Mono::NEVER,
        }
    }

    pub(crate) fn note_saved(&mut self, now: Now) {
        self.last_save = now.wall();
        self.last_save_mono = now.mono;
    }

    /// Starts a save of the data.
    pub(crate) fn begin(
        &mut self,
        config: &ServerConfig,
        data: &mut Keyspace,
        stats: &Stats,
        save: NewSave,
        now: Now,
        outs: &mut Outputs,
    ) {
        let NewSave { kind, base, info } = save;
        let format = if base.is_some() && !config.aof_use_rdb_preamble {
            Format::Commands { timestamp: config.aof_timestamp_enabled }
        } else {
            Format::Rdb(RdbFormat::for_files(config, data))
        };
        let producer = Producer::begin(data, format, &info, PIECE_THRESHOLD / self.scale);
        self.running = Some(Running {
            producer,
            kind,
            written: 0,
            chunk: Vec::new(),
            chunk_size: CHUNK / self.scale,
            produced: false,
            writing: false,
            waiting_since: None,
            began: now.mono,
            not_before: now.mono,
            resume_at: now.mono,
            commands: stats.total_commands,
            dirty_at_begin: stats.dirty_since_save,
            ledger: info.ledger,
            announced: None,
        });
        outs.push(Output::SaveBegin { base });
        if kind != SaveKind::Rewrite {
            (self.last_try, self.requested_at) = (now.mono, None);
            outs.log(LogLevel::Notice, "Writing a snapshot in the background.");
        }
    }

    /// Called before all data is deleted. With save points, a save of the empty data follows. Returns whether the running
    /// save must be cancelled, as in Redis: its file would restore the deleted data after a restart.
    #[must_use]
    pub(crate) fn note_flush(&mut self, config: &ServerConfig) -> bool {
        self.scheduled |= !config.save.is_empty();
        self.is_in_background()
    }

    /// Requests a save after keys have moved, if there are save points.
    pub(crate) fn request(&mut self, config: &ServerConfig, now: Mono) {
        self.requested_at = (!config.save.is_empty()).then_some(now);
    }

    /// Whether a move has requested a save that has not begun.
    pub(crate) fn is_requested(&self) -> bool {
        self.requested_at.is_some()
    }

    /// Whether the requested save is due. A move waits for each save of its source, so while more requests follow, saves
    /// take only a fifth of the time.
    fn is_request_due(&self, now: Mono) -> bool {
        let duration = self.last_duration.unwrap_or_default();
        let has_rested = now.since(self.last_save_mono.max(self.last_try)) >= duration * 4;
        self.requested_at.is_some_and(|at| has_rested || now.since(at) >= duration.max(QUIET))
    }

    /// Makes `session` wait for the save that [`Saving::note_flush`] scheduled.
    pub(crate) fn await_empty_file(&mut self, session: SessionId) {
        self.emptied_by = Some(session);
    }

    /// Whether a client waits for a save that has not started yet.
    #[inline]
    pub(crate) fn is_awaited(&self) -> bool {
        self.emptied_by.is_some()
    }

    /// Whether the new file may replace the old one: the save has not been cancelled.
    pub(crate) fn may_replace_file(&self) -> bool {
        self.stale_write_results == 0
    }

    /// Returns the kind of save to start now: one is scheduled or a save point is reached. No snapshot is running.
    pub(crate) fn due(&mut self, config: &ServerConfig, stats: &Stats, now: Now) -> Option<SaveKind> {
        if std::mem::take(&mut self.scheduled) {
            return Some(self.emptied_by.take().map_or(SaveKind::Background, SaveKind::AfterFlush));
        }
        if !self.last_ok && now.mono.since(self.last_try) < RETRY {
            return None;
        }
        let since = now.mono.since(self.last_save_mono).as_secs();
        let dirty = stats.dirty_since_save;
        let is_due = config.save.iter().any(|p| dirty >= p.changes && since > p.seconds);
        (is_due || self.is_request_due(now.mono)).then_some(SaveKind::Background)
    }

    /// Produces one slice of the running save. Returns whether [`Saving::write_chunk`] can follow.
    pub(crate) fn produce(
        &mut self,
        config: &ServerConfig,
        data: &mut Keyspace,
        stats: &Stats,
        now: Now,
        outs: &mut Outputs,
        watch: &dyn Stopwatch,
    ) -> bool {
        let Some(run) = self.running.as_mut().filter(|run| !run.writing) else { return false };
        if !run.is_full() {
            if now.mono < run.resume_at {
                return false;
            }
            let before = watch.read();
            run.produced = run.producer.slice(data, SLICE / self.scale, &mut run.chunk);
            outs.push_garbage(data.take_garbage());
            let after = watch.read();
            // If no client waits for the save, it leaves most of the time to running commands.
            let is_patient = matches!(run.kind, SaveKind::Background | SaveKind::Rewrite);
            let is_busy = run.commands != stats.total_commands;
            run.commands = stats.total_commands;
            if is_patient && is_busy {
                run.resume_at = after + after.since(before) * PAUSE;
            }
        }
        run.not_before = run.began + key_delay(config.rdb_key_save_delay, run.producer.emitted);
        run.is_full() && now.mono >= run.not_before
    }

    /// Passes the chunk to the shell. The last one waits until the state file has the checksum of the complete snapshot, so
    /// that the new file can replace the old one. Otherwise a restarted node would take it for a restored backup.
    /// `is_recorded` gets the checksum, and returns whether the state file has it.
    pub(crate) fn write_chunk(
        &mut self,
        is_recorded: impl FnOnce(&mut Announced) -> bool,
        now: Mono,
        outs: &mut Outputs,
    ) {
        let Some(run) = &mut self.running else { return };
        run.waiting_since.get_or_insert(now);
        if run.produced && run.kind != SaveKind::Rewrite {
            let new = || Announced { checksum: super::loader::checksum(&run.chunk), state: None };
            if !is_recorded(run.announced.get_or_insert_with(new)) {
                return;
            }
        }
        run.writing = true;
        run.written += run.chunk.len() as u64;
        outs.push(Output::SaveBytes { bytes: std::mem::take(&mut run.chunk), last: run.produced });
    }

    /// Whether the complete snapshot waits for the state file.
    pub(crate) fn awaits_state(&self) -> bool {
        self.running.as_ref().is_some_and(|run| run.announced.is_some() && !run.writing)
    }

    /// Handles the result of writing a chunk. Returns the result of the save if it has ended. After the last chunk the
    /// whole file is durable.
    pub(crate) fn chunk_written(&mut self, result: Result<(), String>) -> Option<Result<(), String>> {
        if self.stale_write_results > 0 {
            self.stale_write_results -= 1;
            return None;
        }
        let run = self.running.as_mut()?;
        (run.writing, run.waiting_since) = (false, None);
        (result.is_err() || run.produced).then_some(result)
    }

    /// Ends the running save, whose file is in place.
    pub(crate) fn succeed(&mut self, stats: &mut Stats, now: Now, outs: &mut Outputs) -> Option<Saved> {
        let run = self.running.take()?;
        if run.kind != SaveKind::Rewrite {
            (self.last_ok, self.failures) = (true, 0);
            self.note_saved(now);
            self.last_duration = Some(now.mono.since(run.began));
            self.saves += 1;
            self.saved_ledger = run.ledger;
            stats.dirty_since_save -= run.dirty_at_begin.min(stats.dirty_since_save);
            outs.log(LogLevel::Notice, "The snapshot is saved.");
        }
        let checksum = run.announced.and_then(|announced| announced.checksum);
        Some(Saved { kind: run.kind, size: run.written, checksum })
    }

    /// Ends the running save, which has failed. Returns its kind.
    pub(crate) fn fail(
        &mut self,
        data: &mut Keyspace,
        why: &str,
        now: Now,
        outs: &mut Outputs,
    ) -> Option<SaveKind> {
        let run = self.running.take()?;
        if !run.produced {
            outs.push(Output::Discard(data.snapshot_abort()));
        }
        if run.kind == SaveKind::Rewrite {
            outs.log(LogLevel::Warning, format!("The AOF rewrite failed: {why}"));
        } else {
            (self.last_ok, self.failures) = (false, self.failures + 1);
            self.last_duration = Some(now.mono.since(run.began));
            outs.log(LogLevel::Warning, format!("Saving the snapshot failed: {why}"));
        }
        Some(run.kind)
    }

    /// Cancels the running save. Returns its kind.
    pub(crate) fn cancel(&mut self, data: &mut Keyspace, now: Now, outs: &mut Outputs) -> Option<SaveKind> {
        // The pending write result belongs to the cancelled save.
        self.stale_write_results += u32::from(self.running.as_ref().is_some_and(|r| r.writing));
        outs.push(Output::SaveCancel);
        // A requested cancellation is not a failure.
        let status = (self.last_ok, self.failures);
        let kind = self.fail(data, "cancelled", now, outs);
        (self.last_ok, self.failures) = status;
        kind
    }

    /// Ends `DEBUG RELOAD` with this reply.
    pub(crate) fn end_reload(&mut self, clients: &mut Clients, reply: &[u8], outs: &mut Outputs) {
        let reload = self.reloading.take();
        if let Some(reload) = reload {
            clients.release(reload.session, reply, outs);
        }
        outs.release_paused();
    }
}

/// A save that starts.
pub(crate) struct NewSave {
    pub(crate) kind: SaveKind,
    /// The name of the base file, if the save is one. Otherwise it is the snapshot file.
    pub(crate) base: Option<String>,
    pub(crate) info: SnapshotInfo,
}

/// A save that has succeeded.
pub(crate) struct Saved {
    pub(crate) kind: SaveKind,
    /// Size of the file in bytes.
    pub(crate) size: u64,
    pub(crate) checksum: Option<u64>,
}

/// Minimum time for a number of keys. `delay` is in microseconds per key or, if negative, keys per microsecond.
pub(crate) fn key_delay(delay: i32, keys: u64) -> Duration {
    let pace = u64::from(delay.unsigned_abs());
    Duration::from_micros(if delay < 0 { keys / pace } else { keys.saturating_mul(pace) })
}
