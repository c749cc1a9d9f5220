//! Directs saves: what starts them, and what waits for their end.

use crate::clients::session::SessionId;
use crate::input::Stopwatch;
use crate::node::Node;
use crate::output::{Output, Outputs};
use crate::proxied::Replies;
use crate::snapshot::{NewSave, SaveKind, SnapshotInfo};
use tanist_types::Now;

impl Node {
    /// Returns whether no snapshot can start now: one is running, a rewrite is about to begin one, a suspended script or
    /// transaction has incomplete changes, or the data is not loaded completely.
    pub(crate) fn snapshot_running(&self) -> bool {
        self.is_snapshot_in_use() || self.log.rewrites.is_preparing()
    }

    /// [`Node::snapshot_running`] for the rewrite that is about to begin.
    pub(crate) fn is_snapshot_in_use(&self) -> bool {
        self.saving.is_running() || self.data.snapshot_active() || self.is_data_incomplete()
    }

    /// Returns whether the data is that of no position of the log.
    pub(crate) fn is_data_incomplete(&self) -> bool {
        self.scripting.is_suspended() || self.is_loading() || self.repl.copy.is_broken()
    }

    /// The metadata of a snapshot that is taken now.
    pub(crate) fn snapshot_info(&self, is_base: bool, now: Now) -> SnapshotInfo {
        SnapshotInfo {
            at: now.wall(),
            used_memory: self.data.used_memory() as u64,
            log: self.log.snapshot_log(),
            is_base,
            lineage: self.log.snapshot_lineage(),
            functions: self.library_codes(),
            notes: self.snapshot_notes(Replies::Omitted),
            users: self.snapshot_users(),
            ledger: self.snapshot_ledger(),
            covered: self.snapshot_coverage(),
            consistency: self.repl.election.consistency(),
        }
    }

    /// Starts to save the snapshot file. The caller has checked that no snapshot is running.
    pub(crate) fn save_begin(&mut self, now: Now, kind: SaveKind, outs: &mut Outputs) {
        self.save_as(now, kind, None, outs);
    }

    /// Starts to save the data: as the snapshot file, or as a base file of this name.
    pub(crate) fn save_as(&mut self, now: Now, kind: SaveKind, base: Option<String>, outs: &mut Outputs) {
        let mut info = self.snapshot_info(base.is_some(), now);
        if base.is_some() || kind == SaveKind::Shutdown {
            info.notes = self.snapshot_notes(Replies::Included);
        }
        let save = NewSave { kind, base, info };
        self.saving.begin(&self.config, &mut self.data, &self.stats, save, now, outs);
    }

    /// Called when the snapshot file may lack the data although that has not changed, so that a save point is reached.
    pub(crate) fn count_keys_as_unsaved(&mut self) {
        self.stats.dirty_since_save += self.data.total_keys() as u64;
    }

    /// Called before all data is deleted.
    pub(crate) fn save_after_flush(&mut self, now: Now, outs: &mut Outputs) {
        if self.saving.note_flush(&self.config) {
            self.save_cancel(now, outs);
        }
    }

    /// Makes `session` wait for the save that [`Node::save_after_flush`] scheduled, if that can start at once. Returns
    /// whether it does.
    pub(crate) fn waits_for_empty_file(&mut self, session: SessionId) -> bool {
        let can_start = !self.config.save.is_empty() && !self.snapshot_running();
        if can_start {
            self.saving.await_empty_file(session);
        }
        can_start
    }

    /// Starts the save that a client waits for after `FLUSHALL`. It starts after the command is logged, so that the log
    /// position in the file follows it.
    #[inline]
    pub(crate) fn save_emptied(&mut self, now: Now, outs: &mut Outputs) {
        if self.saving.is_awaited() {
            self.save_if_due(now, outs);
        }
    }

    /// Starts a save if one is scheduled or a save point is reached.
    pub(crate) fn save_if_due(&mut self, now: Now, outs: &mut Outputs) {
        if !self.snapshot_running()
            && let Some(kind) = self.saving.due(&self.config, &self.stats, now)
        {
            self.save_begin(now, kind, outs);
        }
    }

    /// Runs one slice of a save.
    pub(crate) fn save_slice(&mut self, now: Now, outs: &mut Outputs, watch: &dyn Stopwatch) {
        if self.saving.produce(&self.config, &mut self.data, &self.stats, now, outs, watch) {
            self.saving.write_chunk(
                |new| self.repl.has_recorded(new.checksum, &mut new.state),
                now.mono,
                outs,
            );
        }
    }

    /// Aborts a save whose snapshot waits for the state file, because that could not be written.
    pub(crate) fn save_unannounced(&mut self, now: Now, outs: &mut Outputs) {
        if self.saving.awaits_state() {
            outs.push(Output::SaveCancel);
            self.save_failed(now, "the state file could not be written", outs);
        }
    }

    /// Handles the result of writing a part of the file.
    pub(crate) fn save_written(&mut self, now: Now, result: Result<(), String>, outs: &mut Outputs) {
        match self.saving.chunk_written(result) {
            None => {}
            Some(Ok(())) => self.save_done(now, outs),
            Some(Err(why)) => self.save_failed(now, &why, outs),
        }
    }

    fn save_done(&mut self, now: Now, outs: &mut Outputs) {
        let Some(saved) = self.saving.succeed(&mut self.stats, now, outs) else { return };
        if saved.kind == SaveKind::Rewrite {
            return self.log.base_saved(&self.config, saved.size, now, outs);
        }
        self.note_snapshot_file(saved.checksum, now, outs);
        self.save_ended(saved.kind, true, now, outs);
    }

    fn save_failed(&mut self, now: Now, why: &str, outs: &mut Outputs) {
        if let Some(kind) = self.saving.fail(&mut self.data, why, now, outs) {
            why.clone_into(&mut self.repl.disk.save_error);
            self.save_ended(kind, false, now, outs);
        }
    }

    /// `BGSAVE CANCEL`: cancels the running save.
    pub(crate) fn save_cancel(&mut self, now: Now, outs: &mut Outputs) {
        if let Some(kind) = self.saving.cancel(&mut self.data, now, outs) {
            self.save_ended(kind, false, now, outs);
        }
    }

    /// Continues what has waited for a save.
    fn save_ended(&mut self, kind: SaveKind, ok: bool, now: Now, outs: &mut Outputs) {
        match kind {
            SaveKind::Background => {}
            SaveKind::Rewrite => self.log.rewrite_failed(now, outs),
            SaveKind::Reload if ok => outs.push(Output::LoadSnapshot),
            SaveKind::Reload => {
                self.saving.end_reload(&mut self.clients, b"-ERR saving failed, see the log\r\n", outs);
            }
            SaveKind::AfterFlush(id) => self.clients.release(id, b"+OK\r\n", outs),
            SaveKind::For(id) => {
                let reply: &[u8] = if ok { b"+OK\r\n" } else { b"-ERR saving failed, see the log\r\n" };
                self.clients.release(id, reply, outs);
            }
            SaveKind::Shutdown => {
                if ok {
                    self.close_state(now, outs);
                } else if self.leave_failed_disk(now, outs) {
                    return;
                }
                if self.shutdown.saved(ok, &mut self.clients, outs) {
                    self.end_when_recorded(now, outs);
                }
            }
        }
    }
}
