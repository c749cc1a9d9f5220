//! When the next snapshot begins, which replicas get it, and its transfer to them.
//!
//! Full resyncs share snapshots: the first replica waits `repl-diskless-sync-delay` for others. A replica that arrives
//! while a snapshot is running waits for the next one, so a snapshot is never older than the attach of its reader (rule
//! R6). A replica that needs only a difference gets the next snapshot alone, and without a delay.

use super::Replicas;
use crate::pace::{MIN_RESYNC_SHARE, Need};
use crate::replica_info::{Dialect, ReplicaInfo, SnapshotFilter, SnapshotNeeds};
use crate::replica_link::{Framing, LinkId, ReplicaLink, State};
use crate::reserve::{Resync, ResyncStage};
use crate::resync::Served;
use crate::tail::Tail;
use crate::transfer::{Spill, Transfer};
use crate::wire::{self, PrimaryState};
use tanist_types::{LogPos, Mono, Rng};

impl Replicas {
    /// Returns the link whose difference is the next snapshot, if there is one.
    #[must_use]
    pub fn next_difference(&self) -> Option<LinkId> {
        self.links
            .iter()
            .find(|(_, l)| l.awaits_snapshot() && l.info.tail.fork().is_some())
            .map(|(&id, _)| id)
    }

    /// Lets a link that waits for a difference wait for a full resync instead.
    pub fn cancel_difference(&mut self, id: LinkId) {
        if let Some(link) = self.links.get_mut(&id) {
            link.info.tail = Tail::Unavailable;
        }
    }

    /// When the next snapshot begins; `None` if one is running or no replica waits for one.
    #[must_use]
    pub fn snapshot_due(&self) -> Option<Mono> {
        if self.transfer.is_some() || self.paused {
            return None;
        }
        let waiting = || {
            self.links.values().filter_map(|l| match l.state {
                State::Snapshot { since } if l.awaits_snapshot() => Some((since, l)),
                _ => None,
            })
        };
        let first = waiting().map(|(since, _)| since).min()?;
        let enough = self.config.sync_max > 0 && waiting().count() >= self.config.sync_max;
        // Backup tools, and a former primary that copies its data back, do not wait for other replicas.
        let only_downloads = waiting().all(|(_, l)| !l.info.keeps_data());
        let is_urgent = enough || only_downloads || self.next_difference().is_some();
        Some(if is_urgent { first } else { first + self.config.sync_delay })
    }

    /// Returns whether all waiting replicas can read RDB version 11; otherwise they get version 10 (`docs/internals/decisions`).
    #[must_use]
    pub fn snapshot_reads_11(&self) -> bool {
        self.snapshot_readers().all(ReplicaInfo::reads_rdb_11)
    }

    /// Returns the format of the next snapshot.
    #[must_use]
    pub fn snapshot_dialect(&self, needs: SnapshotNeeds) -> Dialect {
        self.snapshot_readers().next().map_or(Dialect::Common, |info| info.dialect(needs))
    }

    /// Records the version that a replica of Redis has reported, which decides its dialect.
    pub fn note_redis_version(&mut self, link: LinkId, version: [u32; 3]) {
        if let Some(link) = self.links.get_mut(&link) {
            link.info.redis_version = Some(version);
        }
    }

    /// Returns the replicas that wait for a snapshot.
    pub fn snapshot_readers(&self) -> impl Iterator<Item = &ReplicaInfo> {
        let is_next = self.gets_next_snapshot();
        self.links.iter().filter(move |(id, link)| is_next(**id, link)).map(|(_, link)| &link.info)
    }

    /// OB1: whether a replica of the group waits for a snapshot. An observer on a slow link must not delay that.
    pub(super) fn replica_awaits_snapshot(&self) -> bool {
        self.links.values().any(|link| link.awaits_snapshot() && link.info.keeps_data())
    }

    /// Returns the test for the links that can share the next snapshot.
    fn gets_next_snapshot(&self) -> impl Fn(LinkId, &ReplicaLink) -> bool + use<> {
        let (is_reserved, difference) = (self.replica_awaits_snapshot(), self.next_difference());
        move |id, link| match difference {
            Some(only) => id == only,
            None => link.awaits_snapshot() && (link.takes_part() || !is_reserved),
        }
    }

    /// Starts a snapshot at the log's end, for the waiting links that need the same parts, dialect and framing as the first
    /// one. Returns the parts, and the first bytes for each link.
    pub fn begin_snapshot(
        &mut self,
        log: Served<'_>,
        needs: SnapshotNeeds,
        rng: &mut Rng,
    ) -> (SnapshotFilter, Vec<(LinkId, Vec<u8>)>) {
        let Served { epoch, sender, node, identity, lineage, backlog, .. } = log;
        let at = backlog.end();
        let mut first_bytes = Vec::new();
        let is_next = self.gets_next_snapshot();
        let first = self.snapshot_readers().next();
        let filter = first.map_or(SnapshotFilter::All, |info| info.filter);
        // Replicas that need the length first are sent nothing before the snapshot is complete, so they get a separate
        // one.
        let needs_length = first.is_some_and(|info| !info.eof);
        let dialect = self.snapshot_dialect(needs);
        for (&id, link) in &mut self.links {
            if !is_next(id, link) || link.info.filter != filter || link.info.eof == needs_length {
                continue;
            }
            if link.info.dialect(needs) != dialect {
                continue;
            }
            let mut line = Vec::new();
            if !link.plain_sync {
                let primary =
                    link.info.tanist.then_some(PrimaryState { epoch, sender, node, identity, end: at });
                let put =
                    if link.info.tail.fork().is_some() { wire::put_difference } else { wire::put_full_sync };
                put(&mut line, lineage.current().id, at, primary);
            }
            first_bytes.push((id, line));
            let framing = if needs_length { Framing::Length } else { Framing::EndMark };
            link.state = State::SnapshotHead { framing };
            link.log_from = at;
        }
        let mark = tanist_types::RunId::random(rng).hex();
        self.transfer = Some(Transfer::new(mark, needs_length, self.max_buffered, self.config.reserve));
        (filter, first_bytes)
    }

    /// Appends bytes to the running snapshot.
    pub fn feed_snapshot(&mut self, bytes: &[u8]) {
        if let Some(transfer) = &mut self.transfer {
            transfer.append(bytes);
        }
    }

    /// Marks the running snapshot as complete.
    pub fn complete_snapshot(&mut self) {
        if let Some(transfer) = &mut self.transfer {
            transfer.complete();
        }
    }

    /// Returns whether the producer should continue; `None` if no snapshot is running.
    #[must_use]
    pub fn snapshot_needs_data(&self) -> Option<bool> {
        let transfer = self.transfer.as_ref()?;
        Some(transfer.needs_data(self.fastest_snapshot_cursor()?))
    }

    /// Returns the links in a full resync; `end` is the end of the log.
    pub fn resyncs(&self, end: LogPos) -> impl Iterator<Item = Resync> {
        self.links.iter().filter(|(_, link)| !link.is_online()).filter_map(move |(&id, link)| {
            let stage = link.resync_stage(self.transfer.as_ref())?;
            let may_throttle =
                self.config.throttle_from.is_some() && link.info.keeps_data() && !link.plain_sync;
            let waiting = link.waiting(end);
            let is_hopeless = link.need != Need::Needed
                && matches!(stage, ResyncStage::Receiving { sent, .. } if sent < waiting / MIN_RESYNC_SHARE);
            Some(Resync { link: id, waiting, may_throttle, is_hopeless, stage })
        })
    }

    /// Bytes of the running snapshot in memory.
    #[must_use]
    pub fn held(&self) -> u64 {
        self.transfer.as_ref().map_or(0, Transfer::held)
    }

    /// The part of those bytes that counts for the reserve of full resyncs.
    #[must_use]
    pub fn held_of_reserve(&self) -> u64 {
        self.transfer.as_ref().map_or(0, Transfer::held_of_reserve)
    }

    /// Returns the next operation on the temporary file of the running snapshot, if any is due.
    pub fn spill(&mut self) -> Option<Spill> {
        let fastest = self.fastest_snapshot_cursor()?;
        self.transfer.as_mut()?.spill(fastest)
    }

    /// Reports that the last [`Spill::Write`] is done.
    pub fn spilled(&mut self) {
        if let Some(transfer) = &mut self.transfer {
            transfer.spilled();
        }
    }

    /// Takes the bytes of the last [`Spill::Read`].
    pub fn read_back(&mut self, bytes: &[u8]) {
        if let Some(transfer) = &mut self.transfer {
            transfer.read_back(bytes);
        }
    }

    /// Ends the running snapshot if no link reads it any more. Returns whether it did; the caller then stops the
    /// producer.
    pub fn end_snapshot_if_unread(&mut self) -> bool {
        let over = self.transfer.is_some() && self.slowest_snapshot_cursor().is_none();
        if over {
            self.transfer = None;
        }
        over
    }

    /// The links that receive the running snapshot.
    pub fn receiving(&self) -> impl Iterator<Item = LinkId> {
        self.links.iter().filter(|(_, l)| l.snapshot_cursor().is_some()).map(|(&id, _)| id)
    }

    pub(super) fn slowest_snapshot_cursor(&self) -> Option<LogPos> {
        self.links.values().filter_map(ReplicaLink::snapshot_cursor).min()
    }

    pub(super) fn fastest_snapshot_cursor(&self) -> Option<LogPos> {
        self.links.values().filter_map(ReplicaLink::snapshot_cursor).max()
    }
}
