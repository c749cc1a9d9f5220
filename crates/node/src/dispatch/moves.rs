//! Connects the hand-overs of slots, which the cluster's core directs, with the data and the log of this node.

use crate::clients::tracking::ChangedBy;
use crate::log::apply::{BATCH, LIMITS};
use crate::log::effects::encode_select;
use crate::log::file::Stage;
use crate::node::Node;
use crate::output::Outputs;
use crate::snapshot::PIECE_THRESHOLD;
use crate::snapshot::SlotFields;
use crate::transfer::{Incoming, Outgoing};
use tanist_cluster::{LedgerChange, Progress, Snapshots, Store, Work};
use tanist_config::choice::MaxmemoryPolicy;
use tanist_keyspace::{Cursor, Masks};
use tanist_resp::encode_command;
use tanist_types::{DbIndex, HashSlot, LogPos, Now, SlotSet};

/// Maximum number of bytes of changes that wait for a target, unless `client-output-buffer-limit` of replicas is higher.
const MAX_BACKLOG: u64 = 256 << 20;
/// The size of a hand-over. Its snapshot delays saves and full resyncs, and the target cannot evict its keys.
const BATCH_KEYS: u64 = 100_000;
const BATCH_BYTES: u64 = 32 << 20;

impl Node {
    /// Continues the moves of slots, if there are any.
    #[inline]
    pub(crate) fn advance_moves(&mut self, work: Work, now: Now, outs: &mut Outputs) {
        let has_state = || self.transfers.outgoing.is_some() || self.transfers.incoming.is_some();
        if self.cluster.as_ref().is_some_and(|cluster| cluster.core.has_moves() || has_state()) {
            self.run_moves(work, now, outs);
        }
    }

    fn run_moves(&mut self, work: Work, now: Now, outs: &mut Outputs) {
        self.stamp_log(now);
        // These may begin a snapshot, and come first.
        if work == Work::Slice && self.cluster.as_ref().is_some_and(|cluster| cluster.core.awaits_snapshot())
        {
            self.save_if_due(now, outs);
            self.rewrite_if_due(now, outs);
        }
        let lacks_second_member = self.lacks_second_member();
        let Some(mut cluster) = self.cluster.take() else { return };
        cluster.core.advance_moves(&mut NodeStore { node: self, lacks_second_member, now, outs }, work, now);
        self.cluster = Some(cluster);
        self.end_transfers(outs);
    }

    /// Ends the moves of a primary that gives up its role.
    pub(crate) fn stop_moves(&mut self, now: Now, outs: &mut Outputs) {
        if let Some(cluster) = &mut self.cluster {
            cluster.core.stop_moves("this node is no longer the primary of its shard", now);
            self.end_transfers(outs);
        }
    }

    /// Frees what no hand-over needs.
    fn end_transfers(&mut self, outs: &mut Outputs) {
        let Some(cluster) = &self.cluster else { return };
        self.transfers.incoming.take_if(|_| !cluster.core.is_importing());
        if let Some(outgoing) = self.transfers.outgoing.take_if(|_| !cluster.core.is_copying()) {
            outs.push_garbage(outgoing.end(&mut self.data, &mut self.log));
            outs.release_paused();
        }
    }

    /// Makes the changes of this node entries of its log, also if it has neither replicas nor an append-only file.
    pub(super) fn record_log(&mut self) {
        if !self.log.backlog.active() {
            self.keep_backlog();
            // A backlog for no replica would count towards `maxmemory`, and evict keys.
            self.log.free_backlog();
        }
    }

    /// Hides and freezes the slots that are being moved. Clients that have cached or watch their keys are notified.
    ///
    /// PS26: the records of sessions stay. They show that a command has run in this shard, whichever one has its slot by now.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn mask_slots(&mut self, outs: &mut Outputs) {
        let core = self.cluster.as_ref().map(|cluster| &cluster.core);
        let hidden = core.map(|core| core.hidden_slots()).unwrap_or_default();
        let frozen = core
            .and_then(|core| core.held_slots())
            .map_or_else(|| hidden.clone(), |held| held.union(&hidden));
        let before = &self.data.masks().hidden;
        let (leaving, has_arrivals) = (hidden.without(before), !before.is_subset(&hidden));
        self.data.set_masks(Masks { hidden, frozen });
        if !leaving.is_empty() {
            self.end_moved_subscriptions(outs);
            self.clients.mark_watchers_in(&leaving);
            self.clients.tracking.begin_sweep(&leaving);
            self.cluster.iter_mut().for_each(|cluster| cluster.slot_loads.reset(&leaving));
        }
        if has_arrivals && !self.is_loading() {
            self.admit_used_databases(outs);
        }
    }

    /// Applies the body of a note that changes the ledger.
    pub(crate) fn apply_ledger_entry(&mut self, body: &[u8], now: Now, outs: &mut Outputs) {
        let core = self.cluster.as_mut().map(|cluster| &mut cluster.core);
        let Some(change) = core.and_then(|core| core.apply_ledger_entry(body, now)) else { return };
        self.stats.dirty_since_save += 1;
        // HO4: the hand-over waits for this file too, whatever `appendfsync` is.
        self.log.file.want_sync();
        // The primary may leave the snapshots to its replicas.
        if change == LedgerChange::SlotsGained && self.log.file.stage == Stage::Off && !self.is_loading() {
            self.saving.request(&self.config, now.mono);
        }
        self.mask_slots(outs);
    }

    /// Replaces the ledger by that of the data which has just replaced this node's own.
    pub(crate) fn load_ledger(&mut self, slots: &SlotFields, now: Now, outs: &mut Outputs) {
        self.proxied.gains = Default::default();
        if let Some(cluster) = &mut self.cluster {
            cluster.core.load_ledger(slots.ledger.as_deref(), now);
            cluster.core.load_covered(slots.covered.as_deref());
        }
        self.mask_slots(outs);
    }

    /// HO10: adapts the ledger of a backup to the present map, if this node is starting.
    pub(crate) fn confine_ledger(&mut self, outs: &mut Outputs) {
        if let Some(cluster) = &mut self.cluster {
            cluster.core.confine_restored_ledger();
            self.mask_slots(outs);
        }
    }

    /// Returns the ledger for a snapshot.
    pub(crate) fn snapshot_ledger(&self) -> Option<String> {
        self.cluster.as_ref()?.core.encode_ledger()
    }

    /// Returns the slots for which a snapshot has all keys.
    pub(crate) fn snapshot_coverage(&self) -> Option<String> {
        Some(self.cluster.as_ref()?.core.covered_slots(|slot| self.data.slot_len(slot) > 0).to_string())
    }
}

/// The node, without the state of its cluster.
struct NodeStore<'a> {
    node: &'a mut Node,
    /// [`Node::lacks_second_member`], which needs that state.
    lacks_second_member: bool,
    now: Now,
    outs: &'a mut Outputs,
}

impl NodeStore<'_> {
    /// Runs the complete commands at the beginning of `bytes`. Returns their length.
    fn apply(&mut self, incoming: &mut Incoming, slots: &SlotSet, bytes: &[u8]) -> Result<usize, String> {
        let (Incoming { applier, batch, .. }, mut at) = (incoming, 0);
        loop {
            let (node, rest) = (&mut *self.node, &bytes[at..]);
            let consumed = batch.parse(rest, &LIMITS, BATCH).map_err(|_| "the copy is malformed")?.consumed;
            if consumed == 0 {
                return Ok(at);
            }
            if !Incoming::is_confined(batch, rest, &node.table, slots) {
                return Err(
                    "the copy has a command that this node lacks, or that is not a write to the slots"
                        .to_owned(),
                );
            }
            if node.log.selected.replace(applier.session.db) != Some(applier.session.db) {
                let mut select = Vec::new();
                encode_select(&mut select, applier.session.db);
                node.log.append(&select);
            }
            // The commands are logged as they are, like those of a primary.
            node.log.takes_effects = false;
            let result = node.apply_batch(applier, batch, rest, self.now, self.outs);
            node.log.takes_effects = true;
            result.map_err(|error| format!("it cannot apply the copy: {error}"))?;
            at += consumed;
        }
    }

    /// Returns the keys of a slot that the next step deletes, and their database.
    fn next_keys(&mut self, slot: HashSlot, limit: usize) -> Option<(DbIndex, Vec<Box<[u8]>>)> {
        let (data, purged) = (&self.node.data, &mut self.node.transfers.purged);
        let db =
            data.databases_with(tanist_keyspace::Keys::All).find(|db| data.db(*db).slot_len(slot) > 0)?;
        let from = purged.filter(|last| (last.0, last.1) == (slot, db)).map_or(Cursor(0), |last| last.2);
        let mut keys = Vec::new();
        *purged = Some((
            slot,
            db,
            data.db(db).scan_slot(slot, from, limit, &mut |entry| keys.push(entry.key().into())),
        ));
        Some((db, keys))
    }
}

impl Store for NodeStore<'_> {
    fn is_primary(&self) -> bool {
        !self.node.is_replica() && !self.node.is_loading()
    }

    fn may_write(&self) -> bool {
        let node = &*self.node;
        !node.is_paused_for_expiry()
            && !node.scripting.is_suspended()
            && !node.log.holds_writes()
            && node.config_changes.drains_until().is_none()
    }

    fn has_quorum_commit(&self) -> bool {
        self.node.log.has_members()
    }

    fn may_shrink(&self) -> bool {
        self.node.has_auto_members()
    }

    fn has_file(&self) -> bool {
        self.node.config.appendonly
    }

    fn snapshots(&self) -> Snapshots {
        if self.node.config.appendonly || self.node.config.save.is_empty() {
            Snapshots::Unneeded
        } else if self.node.saving.last_ok {
            Snapshots::Working
        } else {
            Snapshots::Failing
        }
    }

    fn saved_ledger(&self) -> Option<&str> {
        self.node.saving.saved_ledger.as_deref()
    }

    fn has_run_writes(&self) -> bool {
        self.node.log.changes > 0
    }

    fn has_expiring(&self) -> bool {
        self.node.data.has_expiries()
    }

    fn obstacle(&self) -> Option<String> {
        let node = &*self.node;
        let obstacles = [
            (node.shutdown.running.is_some(), "it is shutting down"),
            (node.saving.reloading.is_some(), "it is reloading its data"),
            (node.saving.hangs(self.now.mono), "its disk does not take its snapshot"),
            (node.log.write_failure(&node.config).is_some(), "it cannot write its append-only file"),
            (
                node.log.file.stage != Stage::Off && node.log.file.durable().is_none(),
                "its append-only file is not complete yet",
            ),
            (
                node.log.has_members() && !node.commit.quorum.is_reached(),
                "it does not reach a majority of its members",
            ),
        ];
        obstacles.into_iter().find(|(is_present, _)| *is_present).map(|(_, text)| text.to_owned())
    }

    fn obstacle_to_import(&self) -> Option<String> {
        let node = &*self.node;
        // A cache makes room, but does not give up most of its keys for a copy that may not fit at all.
        let is_large = node
            .transfers
            .incoming
            .as_ref()
            .is_some_and(|incoming| incoming.growth > node.config.maxmemory / 4);
        let cannot_evict = node.config.maxmemory_policy == MaxmemoryPolicy::NoEviction
            || node.memory.eviction.is_stuck
            || is_large;
        if self.lacks_second_member || node.copies().is_only_copy() {
            Some("its replica is not in sync".to_owned())
        } else if cannot_evict && node.memory_users().exceed_limit() {
            Some("it has reached its maxmemory".to_owned())
        } else if self.snapshots() == Snapshots::Failing {
            Some("its last snapshot has failed. Repair its disk, and send it BGSAVE".to_owned())
        } else {
            node.obstacle(false).map(|error| format!("it refuses writes ({})", error.text()))
        }
    }

    fn append(&mut self, entry: &str) -> LogPos {
        self.node.record_log();
        let node = &mut *self.node;
        let mut bytes = Vec::new();
        encode_command(&mut bytes, &[b"PING", entry.as_bytes()]);
        node.log.append(&bytes);
        node.stats.dirty_since_save += 1;
        node.proxied.gains.note(entry.as_bytes(), node.log.end(), self.now.mono);
        node.log.end()
    }

    fn progress(&self) -> Progress {
        let (node, end) = (&*self.node, self.node.log.end());
        let links = || {
            let online = node.repl.replicas.links.online();
            online.filter_map(|(_, link)| Some((link.info.id.as_ref()?.node, link)))
        };
        let replicas = links().map(|(id, link)| (id, link.acked().received)).collect();
        let files = links()
            .filter_map(|(id, link)| Some((id, link.acked().fsynced.filter(|_| link.has_file)?)))
            .collect();
        let durable =
            if node.log.file.stage == Stage::Off { end } else { node.log.file.durable().unwrap_or_default() };
        Progress { end, committed: node.copies().committed(), durable, replicas, files }
    }

    fn request_acks(&mut self) {
        self.node.request_acks();
    }

    fn request_sync(&mut self) {
        let node = &mut *self.node;
        node.log.file.want_sync();
        node.log.sync_if_due(&node.config, &node.saving, self.now, self.outs);
        if node.log.file.stage == Stage::Off {
            node.saving.request(&node.config, self.now.mono);
        }
    }

    fn request_snapshot(&mut self) {
        let node = &mut *self.node;
        if !node.saving.is_running() && !node.saving.is_requested() {
            node.saving.request(&node.config, self.now.mono);
        }
    }

    fn keys_in(&self, slot: HashSlot) -> usize {
        self.node.data.slot_len(slot)
    }

    fn batch_keys(&self) -> usize {
        let (data, limit) = (&self.node.data, self.node.config.maxmemory);
        let bytes = if limit == 0 { BATCH_BYTES } else { BATCH_BYTES.min(limit / 16) };
        let average = data.used_memory() / data.total_keys().max(1);
        (bytes / average.max(1) as u64).clamp(1, BATCH_KEYS) as usize
    }

    fn begin_copy(&mut self, slots: &SlotSet) -> bool {
        if self.node.snapshot_running() || self.node.repl.replicas.links.snapshot_due().is_some() {
            return false;
        }
        self.node.record_log();
        let node = &mut *self.node;
        let pieces = PIECE_THRESHOLD / node.saving.scale;
        node.transfers.outgoing =
            Some(Box::new(Outgoing::begin(slots, &mut node.data, &mut node.log, pieces)));
        true
    }

    fn unread(&mut self) -> Result<Option<usize>, String> {
        let node = &mut *self.node;
        let outgoing = node.transfers.outgoing.as_mut().ok_or("its copy has ended")?;
        outgoing.collect(&mut node.log, &node.table)?;
        if outgoing.backlog() as u64 > node.config.client_output_buffer_limit.replica.hard.max(MAX_BACKLOG) {
            return Err("the slots change faster than they can be copied".to_owned());
        }
        Ok(outgoing.unread())
    }

    fn read_copy(&mut self, limit: usize) -> Vec<u8> {
        let node = &mut *self.node;
        let (had_snapshot, limit) = (node.transfers.has_snapshot(), limit / node.saving.scale);
        // The commands are longer than the keys and values in them.
        let bytes =
            node.transfers.outgoing.as_mut().map(|outgoing| outgoing.read(&mut node.data, limit, limit / 2));
        if had_snapshot && !node.transfers.has_snapshot() {
            self.outs.release_paused();
        }
        bytes.unwrap_or_default()
    }

    fn begin_import(&mut self) {
        self.node.transfers.incoming = Some(Box::new(Incoming::new(self.now)));
    }

    fn import(&mut self, slots: &SlotSet, bytes: &[u8]) -> Result<bool, String> {
        let mut incoming = self.node.transfers.incoming.take().ok_or("its import has ended")?;
        let mut buffer = std::mem::take(&mut incoming.rest);
        buffer.extend_from_slice(bytes);
        let before = self.node.data.used_memory();
        let applied = self.apply(&mut incoming, slots, &buffer)?;
        incoming.growth += self.node.data.used_memory().saturating_sub(before) as u64;
        buffer.drain(..applied);
        let is_whole = buffer.is_empty();
        incoming.rest = buffer;
        self.node.transfers.incoming = Some(incoming);
        Ok(is_whole)
    }

    fn delete_keys(&mut self, slot: HashSlot, limit: usize) -> usize {
        let Some((db, keys)) = self.next_keys(slot, limit).filter(|(_, keys)| !keys.is_empty()) else {
            return 0;
        };
        let node = &mut *self.node;
        for key in &keys {
            let hash = node.data.hash(key);
            node.data.db_mut(db).remove(key, hash);
            node.clients.invalidate(key, ChangedBy::NoClient, self.outs);
            node.clients.mark_watchers(db, key);
        }
        node.stats.dirty_since_save += keys.len() as u64;
        node.log.add_removal(
            db,
            &[&b"UNLINK"[..]].into_iter().chain(keys.iter().map(|key| &**key)).collect::<Vec<_>>(),
        );
        node.log.commit_effects();
        keys.len()
    }
}
