//! A snapshot from the primary replaces the data of this node: all of it, or the keys of a difference.

use crate::memory::local_expiry::LocalExpiries;
use crate::node::Node;
use crate::output::{LogLevel, Output, Outputs};
use crate::replication::{Author, Dataset, Extent, FullSync, LoadPlan, SyncStart, Upstream};
use crate::set_aside::SourceLog;
use tanist_recovery::start::standing::has_log_of_group;
use tanist_replication::{Consistency, Lineage, LinkFault, PrimaryState};
use tanist_types::{DbIndex, Epoch, LogPos, Now, ReplId};

impl Node {
    /// Starts to receive a snapshot that the primary has announced.
    pub(super) fn begin_sync(
        &mut self,
        up: &mut Upstream,
        (id, pos): (ReplId, LogPos),
        extent: Extent,
        primary: Option<PrimaryState>,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), LinkFault> {
        let mut plan = match extent {
            Extent::AllData => LoadPlan::new(self.config.repl_diskless_load, self.data.total_keys() > 0),
            Extent::Difference => LoadPlan::Beside,
        };
        // R10: only the snapshot has the earlier replication ids of the primary.
        let (address, lineage) = (up.address.clone(), Lineage::new(id, Epoch::ZERO, pos));
        let announced = SourceLog { address, lineage, end: pos, consistency: Consistency::Exact };
        // With quorum commit, the old data may be the only other copy of a write, so a broken transfer must not cost it.
        let has_committed_data = self.log.has_members() && self.data.total_keys() > 0;
        if plan == LoadPlan::FlushFirst && (has_committed_data || self.must_set_aside(&announced)) {
            plan = LoadPlan::FromFile;
        }
        self.rely_on(&announced);
        let loader = self.loader(false, now.wall());
        self.repl.begin_sync(up, &self.log, SyncStart { id, pos, primary, plan, extent }, loader, now, outs)
    }

    /// Handles the end of the snapshot.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn snapshot_received(
        &mut self,
        up: &mut Upstream,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), LinkFault> {
        let loader = self.loader(false, now.wall());
        let (mut source, libraries) = up.end_snapshot(loader, now, outs)?;
        if self.repl.election.consistency() == Consistency::Altered {
            // Otherwise each later resync from the same primary would write another snapshot.
            source.consistency = Consistency::Exact;
        }
        if let Some(libraries) = libraries {
            // The old data must outlast a library that only the primary accepts.
            self.check_libraries(&libraries, outs).map_err(LinkFault::Snapshot)?;
        }
        self.rely_on(&source);
        if !self.must_set_aside(&source) {
            return self.replace_old_data(up, now, outs);
        }
        up.await_set_aside(now, outs);
        self.begin_set_aside(source, outs);
        Ok(())
    }

    /// Continues a full resync whose snapshot is received, and whose old data is not needed any more.
    pub(super) fn replace_old_data(
        &mut self,
        up: &mut Upstream,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), LinkFault> {
        match up.release_old_data()? {
            LoadPlan::FromFile => self.repl.flush_when_written(up, &self.log),
            LoadPlan::Beside | LoadPlan::FlushFirst => self.swap_in_dataset(up, now, outs),
        }
    }

    /// Handles the result of an operation on the snapshot's temporary file.
    pub(super) fn sync_spilled(
        &mut self,
        result: Result<Option<Vec<u8>>, String>,
        now: Now,
        outs: &mut Outputs,
    ) {
        self.continue_sync(now, outs, |node, up, outs| match result {
            Ok(None) => {
                up.piece_written(now, outs).and_then(|()| node.repl.flush_when_written(up, &node.log))
            }
            Ok(Some(bytes)) => match up.load_piece(&bytes, now, outs) {
                Ok(true) => node.swap_in_dataset(up, now, outs),
                other => other.map(drop),
            },
            Err(why) => Err(LinkFault::Storage(format!("temporary file: {why}"))),
        });
    }

    /// Runs a step of the full resync that has waited for the disk.
    pub(super) fn continue_sync(
        &mut self,
        now: Now,
        outs: &mut Outputs,
        step: impl FnOnce(&mut Node, &mut Upstream, &mut Outputs) -> Result<(), LinkFault>,
    ) {
        let Some(mut up) = self.repl.role.take_upstream() else { return };
        let done = step(self, &mut up, outs);
        let closed = if up.sync().is_none() { up.take_deferred_close() } else { None };
        self.repl.role.put_upstream(up);
        if let Err(fault) = done {
            self.upstream_failed(fault, now, outs);
            self.upstream_tick(now, outs);
        } else if let Some((attempt, why)) = closed {
            // B7: the node has the log of its primary, which it records only while the link is up.
            self.after_replication(now, outs);
            self.primary_closed(attempt, why, now, outs);
        }
        self.repl.acknowledge(&self.log, false, now, outs);
        self.after_replication(now, outs);
    }

    /// R5: deletes the old data, and with it the old log, after the vote was given up durably. The received part of the
    /// new data is kept.
    pub(crate) fn flush_before_load(&mut self, now: Now, outs: &mut Outputs) {
        let in_use = self.scripting.suspended.is_some();
        if !self.repl.role.upstream_mut().is_some_and(|up| up.begin_flush(in_use, outs)) {
            return;
        }
        self.repl.copy.erased.get_or_insert((self.log.lineage.current().id, self.log.end()));
        self.discard_data(now, outs);
    }

    /// Deletes all keys, and begins a log that has nothing in common with any other.
    pub(crate) fn discard_data(&mut self, now: Now, outs: &mut Outputs) {
        self.repl.replicas.close_all(outs);
        self.repl.replicas.abort_snapshot(&mut self.data, outs);
        outs.push(Output::Discard(self.data.flush_all()));
        self.load_ledger(&Default::default(), now, outs);
        self.end_reads_of_log();
        self.clients.mark_all_watchers();
        self.clients.sessions.discard_writes();
        self.clients.invalidate_all(outs);
        let id = ReplId::random(&mut self.rng);
        self.log.lineage = Lineage::new(id, Epoch::ZERO, LogPos::ZERO);
        self.log.backlog.reset(LogPos::ZERO);
        self.log.backlog.activate();
        self.repl.replicas.sent_up_to = LogPos::ZERO;
        self.repl.copy.needs_full_resync = true;
        self.log.selected = None;
        self.restart_file(now, outs);
    }

    /// Deletes old data that was kept for a suspended script.
    pub(crate) fn flush_after_suspension(&mut self, now: Now, outs: &mut Outputs) {
        if self.repl.waits_for_script() {
            self.flush_before_load(now, outs);
        }
    }

    /// Replaces the old data by the complete new data, at once.
    fn swap_in_dataset(&mut self, up: &mut Upstream, now: Now, outs: &mut Outputs) -> Result<(), LinkFault> {
        if up.sync().is_some_and(FullSync::is_flushed) {
            self.repl.copy.freshness.withhold();
        }
        let Dataset { loaded, lineage, pos } = up.take_dataset(now, outs)?;
        if loaded.difference.is_some() {
            self.check_base(up)?;
        }
        let transaction = self.difference_for_file(&loaded);
        self.replace_libraries(&loaded.functions, outs).map_err(LinkFault::Snapshot)?;
        self.release_erased_files(&lineage, pos, outs);
        self.repl.replicas.close_all(outs);
        self.repl.replicas.abort_snapshot(&mut self.data, outs);
        match &loaded.difference {
            Some(keys) => self.apply_difference(keys, loaded.data, outs),
            None => outs.push(Output::Discard(self.data.replace(loaded.data))),
        }
        self.load_ledger(&loaded.slots, now, outs);
        if !has_log_of_group(self.repl.election.standing()) && !up.copies_back() {
            // A script has given this node its users before its first primary.
            self.forget_settings(|_| true);
        }
        self.load_notes(&loaded.notes, now, outs);
        self.end_reads_of_log();
        self.clients.mark_all_watchers();
        self.clients.sessions.discard_writes();
        self.clients.invalidate_all(outs);
        self.log.backlog.reset(pos);
        self.log.backlog.activate();
        self.repl.replicas.sent_up_to = pos;
        if lineage.members().is_none() && !up.copies_back() {
            self.repl.election.note_no_members();
        }
        let had_members = self.repl.latest_members(&self.log).is_some();
        self.log.lineage = lineage;
        self.repl.take_identity(up);
        self.repl.election.note_new_log(self.log.lineage.current().id, self.log.end());
        // A former replica may lack the members, and then the state file has the later list.
        let stays_bound = up.copies_back() && self.repl.latest_members(&self.log).is_some();
        if self.log.has_members() || had_members && !stays_bound {
            self.adopt_setting_of_copy();
        }
        self.repl.election.end_unlogged_changes(self.log.end_with_epoch());
        // The data of a group is exact by definition, and asking for it again would never end.
        if !self.log.has_members() {
            self.repl.election.note_source(loaded.consistency);
        }
        self.load_snapshot_users(loaded.users.as_deref());
        self.memory.local_expiries = LocalExpiries::default();
        self.repl.copy.author = Author::Other;
        self.repl.copy.loaded_end = LogPos::ZERO;
        self.repl.copy.note_current();
        self.repl.copy.needs_full_resync = false;
        self.repl.copy.stalls.end();
        self.set_aside.refusal = None;
        self.log.selected = loaded.stream_db;
        match transaction {
            Some(transaction) => self.log.append_difference(&transaction, &self.config, now, outs),
            None => self.restart_file(now, outs),
        }
        // The snapshot file has the old data, with which a sentinel of Redis would promote this node after a crash.
        self.stats.dirty_since_save += loaded.keys.max(1);
        self.save_new_data(now);
        if let Some(keys) = &loaded.difference {
            self.sample_data();
            outs.log(
                LogLevel::Notice,
                format!("The resync is complete ({} keys that differed)", keys.iter().count()),
            );
        } else {
            outs.log(LogLevel::Notice, format!("The full resync is complete ({} keys)", loaded.keys));
        }
        let log =
            up.begin_stream(self.clients.sessions.next_id(), self.log.selected.unwrap_or(DbIndex(0)), now);
        self.apply_stream(up, &log, now, outs)
    }
}
