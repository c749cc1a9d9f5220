//! Loads data from files: the snapshot file or the append-only file at the start, and either for `DEBUG RELOAD` and
//! `DEBUG LOADAOF`.

use crate::log::failure::Tolerance;
use crate::log::load::{Entry, FileEnd, FileError, FileLoad};
use crate::node::Node;
use crate::output::{LogLevel, Output, Outputs};
use crate::replication::{LoadedFile, SavedLog};
use crate::snapshot::{LoadError, Loaded, Loader, Reload, ReloadKeep, SaveKind, key_delay};
use std::time::Duration;
use tanist_replication::{Consistency, DurableRole};
use tanist_types::{Now, ReplId, UnixMs};

impl Node {
    /// Whether data is being loaded from files.
    #[inline]
    pub(crate) fn is_loading(&self) -> bool {
        self.loading.is_some() || self.log.load.is_some() || self.log.is_starting
    }

    /// Refuses commands that need data, and leaves the files alone, until [`Node::start_replication`]. The shell calls
    /// this before it accepts connections.
    pub fn begin_start(&mut self) {
        self.log.is_starting = true;
    }

    /// Creates a loader with this node's settings. It skips expired keys if `expires` is set.
    pub(crate) fn loader(&self, expires: bool, now: UnixMs) -> Loader {
        let checksum = !self.debug.skip_checksums;
        Loader::configured(&self.config, &self.data, &self.memory.usage, checksum, expires, now)
    }

    /// Starts to load the snapshot file; `size` is its number of bytes, if known. Commands that need data are refused
    /// until [`Node::load_end`].
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn load_begin(&mut self, now: Now, size: Option<u64>) {
        // The file becomes the base of the append-only file, so its expired keys must be removed by entries.
        let is_base = self.log.is_starting && self.config.appendonly;
        let expires = !self.is_replica() && !is_base;
        let mut loader = self.loader(expires, now.wall());
        loader.progress.total = size;
        self.loading = Some(loader);
    }

    /// Reads more bytes of the snapshot file.
    ///
    /// # Errors
    /// If the file is damaged or its format is not supported. The node must not serve then.
    pub fn load_bytes(&mut self, now: Now, bytes: &[u8]) -> Result<(), LoadError> {
        match &mut self.loading {
            Some(loader) => loader.feed(bytes, now.wall()).map(drop),
            None => Ok(()),
        }
    }

    /// Returns the length of the snapshot that is being loaded, as far as it was read. Its file may be longer.
    #[must_use]
    pub fn loaded_length(&self) -> u64 {
        self.loading.as_ref().map_or(0, Loader::length)
    }

    /// Puts the loaded data in use at the end of the file. Returns the number of keys.
    ///
    /// # Errors
    /// If the file is incomplete.
    pub fn load_end(&mut self, now: Now, outs: &mut Outputs) -> Result<u64, LoadError> {
        let Some(loader) = self.loading.take() else { return Ok(0) };
        let loaded = loader.finish()?;
        loaded.warn_of_version(outs);
        self.repl.election.note_source(loaded.consistency);
        let Loaded {
            data,
            log,
            lineage,
            stream_db,
            functions,
            notes,
            users,
            slots,
            keys,
            expired,
            empty,
            checksum,
            ..
        } = loaded;
        if empty > 0 {
            let text = format!("Skipped {empty} keys of the snapshot that have no elements");
            outs.push(Output::Log(LogLevel::Warning, text));
        }
        self.replace_libraries(&functions, outs).map_err(LoadError::Functions)?;
        self.load_snapshot_users(users.as_deref());
        outs.push(Output::Discard(self.data.replace(data)));
        self.load_ledger(&slots, now, outs);
        self.load_notes(&notes, now, outs);
        self.note_loaded(keys, now, outs);
        self.stats.load_expired_keys = expired;
        let saved = SavedLog { end: log, lineage, stream_db, checksum };
        self.repl.adopt_saved_log(&mut self.log, saved, &self.config, &mut self.rng);
        Ok(keys)
    }

    fn note_loaded(&mut self, keys: u64, now: Now, outs: &mut Outputs) {
        let (used, limit) = (self.data.used_memory() as u64, self.config.maxmemory);
        if limit > 0 && used > limit {
            let text = format!(
                "The loaded keys need {used} bytes, more than the maxmemory of {limit}. As a primary, this node evicts keys or refuses writes"
            );
            outs.log(LogLevel::Warning, text);
        }
        self.stats.loaded_keys = keys;
        self.stats.dirty_since_save = 0;
        self.saving.note_saved(now);
    }

    /// Minimum time for loading the keys read so far (`key-load-delay`). Tests use it to act while a node is loading.
    #[must_use]
    pub fn load_takes(&self) -> Duration {
        let keys = self.log.load.as_ref().map(FileLoad::entries);
        let keys = keys.or(self.loading.as_ref().map(Loader::keys)).unwrap_or(0);
        key_delay(self.config.key_load_delay, keys)
    }

    /// Begins to load the append-only file; `total` is the number of bytes of all files. Commands that need data are
    /// refused until [`Node::load_files_end`].
    pub fn load_files_begin(&mut self, total: u64, now: Now, outs: &mut Outputs) {
        outs.push(Output::Discard(self.data.flush_all()));
        self.log.begin_load(total, self.saving.reloading.is_none(), now);
        if self.is_replica() {
            // The end of the files may have to be set aside.
            self.log.backlog.activate();
        }
    }

    /// Loads the next bytes of the current file.
    ///
    /// # Errors
    /// If the file is damaged. The node must not serve then.
    pub fn load_file_bytes(&mut self, now: Now, bytes: &[u8], outs: &mut Outputs) -> Result<(), FileError> {
        let Some(mut load) = self.log.load.take() else { return Ok(()) };
        // Keys that have expired are kept: later commands of the file may need them.
        let base = load.feed(bytes, || self.loader(false, now.wall()), now);
        let result = base.and_then(|base| self.load_part(&mut load, base, now, outs));
        self.log.load = Some(load);
        result
    }

    /// Puts the data of a snapshot in place that is complete, and runs the commands after it.
    fn load_part(
        &mut self,
        load: &mut FileLoad,
        base: Option<Loaded>,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), FileError> {
        base.iter().for_each(|base| base.warn_of_version(outs));
        if let Some(base) = base {
            self.replace_libraries(&base.functions, outs)
                .map_err(|why| FileError::Snapshot(LoadError::Functions(why)))?;
            outs.push(Output::Discard(self.data.replace(base.data)));
            if load.is_start() {
                self.load_snapshot_users(base.users.as_deref());
                self.load_ledger(&base.slots, now, outs);
                self.load_notes(&base.notes, now, outs);
                self.repl.election.note_source(base.consistency);
            }
            if load.is_start()
                && let Some((id, position)) = base.log
            {
                load.note_position_of_base();
                self.log.continue_from(id, position, base.lineage);
                self.log.selected = base.stream_db;
            }
        }
        let owns_log =
            self.repl.election.durable().role == DurableRole::Primary && self.config.replicaof.is_none();
        while let Some(entry) = load.next_entry(owns_log, self.data.origin())? {
            match entry {
                Entry::Commands { applier, batch, bytes, at, ends_history } => {
                    if ends_history {
                        self.log.continue_from(ReplId::random(&mut self.rng), self.log.end(), None);
                    }
                    applier.tolerance = Tolerance::of_file(&self.config);
                    self.apply_batch(applier, batch, bytes, now, outs)
                        .map_err(|error| FileError::of_commands(at, error))?;
                }
                Entry::Note(Some(header)) => {
                    if let Some(missing) = load.note_position(&header, &self.log) {
                        if !matches!(Tolerance::of_file(&self.config), Tolerance::Salvage) {
                            return Err(FileError::Gap(missing));
                        }
                        self.repl.election.note_unlogged_change();
                        self.repl.copy.needs_full_resync = true;
                    }
                    let history = self.log.lineage.current().id;
                    self.log.continue_at(&header);
                    self.proxied.records.begin_at(header.position);
                    // M3: this node has renamed its history here, so all replicas have had to copy its data.
                    if self.log.lineage.segments().iter().all(|segment| segment.id != history) {
                        self.repl.election.note_source(Consistency::Exact);
                    }
                }
                Entry::Note(None) => {}
            }
        }
        Ok(())
    }

    /// Ends the current file; the next one follows. An incomplete last entry is cut off if that is allowed
    /// (`aof-load-truncated`, only in the last file).
    ///
    /// `is_last`: no later file has entries (see [`tanist_aof::last_used`]). The shell must sync such a file, because the
    /// next entries may go to a later one.
    ///
    /// # Errors
    /// If the file is incomplete.
    pub fn load_file_end(
        &mut self,
        now: Now,
        is_last: bool,
        outs: &mut Outputs,
    ) -> Result<FileEnd, FileError> {
        let Some(mut load) = self.log.load.take() else { return Ok(FileEnd::default()) };
        let base = load.end_head(|| self.loader(false, now.wall()), now);
        let result = base.and_then(|base| self.load_part(&mut load, base, now, outs));
        let end = load.end_file(result, is_last && self.config.aof_load_truncated);
        self.log.load = Some(load);
        end
    }

    /// Puts the loaded data in use after the last file. Returns the number of keys.
    pub fn load_files_end(&mut self, now: Now, outs: &mut Outputs) -> u64 {
        let Some(load) = self.log.end_load() else { return 0 };
        let keys = self.data.total_keys() as u64;
        self.note_loaded(keys, now, outs);
        if load.is_start() {
            self.repl.copy.loaded_file = LoadedFile::AppendOnly;
            self.repl.restore.log_size = load.progress.total.unwrap_or_default();
            self.repl.adopt_loaded_log(&mut self.log, &self.config, &mut self.rng);
        } else {
            self.clients.mark_all_watchers();
            self.clients.invalidate_all(outs);
        }
        outs.push_garbage(self.data.take_garbage());
        keys
    }

    /// `DEBUG RELOAD`: saves if `save` is set, then replaces the data by the file's.
    pub(crate) fn reload_begin(&mut self, now: Now, reload: Reload, save: bool, outs: &mut Outputs) {
        self.saving.reloading = Some(reload);
        if save {
            self.save_begin(now, SaveKind::Reload, outs);
        } else {
            self.repl.note_change_by_debug(&self.log);
            outs.push(Output::LoadSnapshot);
        }
    }

    /// Handles the end of the file that `DEBUG RELOAD` loads. Nothing is logged: for replicas nothing has changed.
    pub(crate) fn snapshot_loaded(&mut self, now: Now, result: Result<(), String>, outs: &mut Outputs) {
        let Some(loader) = self.loading.take() else { return };
        let keep = self.saving.reloading.map_or(ReloadKeep::None, |reload| reload.keep);
        let loaded = result.and_then(|()| loader.finish().map_err(|error| error.to_string()));
        let reply: &[u8] = match loaded.and_then(|loaded| self.merge(loaded, keep, outs)) {
            Ok((keys, expired)) => {
                self.clients.mark_all_watchers();
                self.clients.invalidate_all(outs);
                self.note_loaded(keys, now, outs);
                self.stats.load_expired_keys = expired;
                outs.log(LogLevel::Warning, "DEBUG RELOAD has loaded the snapshot file");
                b"+OK\r\n"
            }
            Err(why) => {
                outs.log(LogLevel::Warning, format!("DEBUG RELOAD failed, the data is unchanged: {why}"));
                b"-ERR Error trying to load the RDB dump, check server logs.\r\n"
            }
        };
        self.saving.end_reload(&mut self.clients, reply, outs);
    }

    /// Puts loaded data and functions in place, or adds them to those that are kept. Returns the numbers of loaded and
    /// expired keys. If a key that must be kept would be overwritten, it is an error. (Redis ends the process then.)
    fn merge(&mut self, loaded: Loaded, keep: ReloadKeep, outs: &mut Outputs) -> Result<(u64, u64), String> {
        if self.is_replica() || self.repl.shares_data(&self.log) {
            return Err("the node has become a replica or a member of quorum commit".into());
        }
        if keep == ReloadKeep::All
            && let Some(key) = loaded.data.first_common_key(&self.data)
        {
            return Err(format!("the key '{}' exists already", String::from_utf8_lossy(&key)));
        }
        if keep == ReloadKeep::None {
            self.replace_libraries(&loaded.functions, outs)?;
            outs.push(Output::Discard(self.data.replace(loaded.data)));
        } else {
            self.add_libraries(&loaded.functions, keep == ReloadKeep::Others, outs)?;
            self.data.absorb(loaded.data);
        }
        Ok((loaded.keys, loaded.expired))
    }
}
