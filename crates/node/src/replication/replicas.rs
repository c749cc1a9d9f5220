//! Serving replicas: resyncs, snapshots in slices, sending the log, acknowledgements.

use super::{Credit, MinReplicas, Repl, WINDOW};
use crate::clients::session::{Session, SessionId, SessionKind};
use crate::log::Log;
use crate::memory::usage::StoredUse;
use crate::output::{LogLevel, Output, Outputs};
use crate::snapshot::{Format, PIECE_THRESHOLD, Producer, RdbFormat, SnapshotInfo, empty_snapshot};
use crate::stats::Stats;
use tanist_keyspace::Keyspace;
use tanist_rdb::RdbVersion;
use tanist_replication::{
    Ack, Fault, LinkId, ReplicaAction, ReplicaLink, Sender, Served, SnapshotFilter, Spill, SyncDecision,
    SyncRequest,
};
use tanist_types::{DbIndex, LogPos, Now, Rng};

/// Number of snapshot bytes produced per slice.
const SLICE: usize = 64 << 10;

/// What a snapshot for replicas is made of.
pub(crate) struct SnapshotSource<'a> {
    pub(crate) data: &'a mut Keyspace,
    /// The code of the function libraries.
    pub(crate) functions: Vec<Vec<u8>>,
    pub(crate) stored_use: StoredUse,
    pub(crate) rng: &'a mut Rng,
}

impl Repl {
    /// Handles a `PSYNC` or `SYNC`; appends the immediate reply to `out`.
    pub(crate) fn attach_replica(
        &mut self,
        log: &mut Log,
        session: &mut Session,
        request: SyncRequest,
        now: Now,
        out: &mut Vec<u8>,
    ) -> SyncDecision {
        let link = LinkId(session.id.0);
        self.replicas.link(link, ip_of(&session.peer.addr), now.mono);
        let served = self.served(log);
        let decision = self.replicas.psync(link, request, served, now.mono, out);
        if matches!(decision, SyncDecision::Fenced) {
            return decision;
        }
        session.kind = SessionKind::Replica;
        self.credits.insert(link, Credit::default());
        if self.replicas.get(link).is_some_and(|l| l.info.keeps_data()) {
            self.election.note_replicas();
            self.note_replica_address(link, now);
            self.replicas.hold(link);
            self.hold_until_saved();
        }
        // The link's first bytes must follow the reply in `out`, so they are sent after this batch.
        self.sent_up_to = LogPos(u64::MAX);
        self.needs_followup = true;
        log.backlog.note_replicas(true, now.mono);
        self.refresh_min_replicas(now);
        decision
    }

    fn served<'a>(&self, log: &'a Log) -> Served<'a> {
        let sender = if self.is_replica() { Sender::Replica } else { Sender::Primary };
        let node = Some(self.election.durable().node);
        Served { epoch: self.election.epoch(), sender, node, lineage: &log.lineage, backlog: &log.backlog }
    }

    /// Handles an acknowledgement. A replica that sends a wrong one is disconnected.
    pub(crate) fn note_ack(
        &mut self,
        link: LinkId,
        ack: Ack,
        log: &Log,
        now: Now,
        outs: &mut Outputs,
    ) -> bool {
        let before = self.replicas.get(link);
        let was_online = before.is_some_and(ReplicaLink::is_online);
        // From its first acknowledgement that counts on, it is in the roster or can become a member.
        let is_new =
            before.map(ReplicaLink::acked).is_some_and(|a| super::quorum::counted(a, false) == LogPos::ZERO);
        if let Err(fault) = self.replicas.ack(link, ack, &log.backlog, now.mono) {
            self.drop_replica(link, fault, outs);
            return false;
        }
        if ack.lease.is_some() {
            self.note_lease(link, ack, log);
        }
        let is_settling = log.lineage.members().is_some() && (is_new || !self.is_quorum_settled());
        self.needs_followup |= !was_online || self.hold.is_some() || is_settling;
        self.refresh_min_replicas(now);
        true
    }

    /// Records that the shell has written everything that a link was sent. Returns whether it is a replica's.
    pub(crate) fn note_written(&mut self, link: LinkId) -> bool {
        let Some(credit) = self.credits.get_mut(&link) else { return false };
        *credit = Credit::default();
        true
    }

    /// Sends new log entries to all links.
    pub(crate) fn send_to_all(&mut self, log: &mut Log, stats: &mut Stats, now: Now, outs: &mut Outputs) {
        self.sent_up_to = log.end();
        self.flushed = log.end();
        let links: Vec<LinkId> = self.credits.keys().copied().collect();
        for link in links {
            self.send_to_link(link, log, stats, now, outs);
        }
        self.drop_slow_replicas(log, stats, now, outs);
        if log.backlog.needs_trim() {
            let slowest = self.replicas.slowest();
            log.backlog.trim(slowest, log.file.needs_from());
        }
    }

    /// Disconnects replicas whose pending data exceeds a limit.
    pub(crate) fn drop_slow_replicas(&mut self, log: &Log, stats: &mut Stats, now: Now, outs: &mut Outputs) {
        for link in self.replicas.too_slow(log.backlog.end(), now.mono) {
            stats.output_buffer_limit_disconnections += 1;
            self.drop_replica(link, Fault::TooSlow, outs);
        }
    }

    /// Sends bytes to one link, up to [`WINDOW`] bytes in flight.
    pub(crate) fn send_to_link(
        &mut self,
        link: LinkId,
        log: &Log,
        stats: &mut Stats,
        now: Now,
        outs: &mut Outputs,
    ) {
        let window = WINDOW / self.scale;
        loop {
            let Some(credit) = self.credits.get_mut(&link) else { return };
            if credit.in_flight >= window {
                if !credit.notify {
                    credit.notify = true;
                    outs.push(Output::NotifyDrained(SessionId(link.0)));
                }
                return;
            }
            if !self.replicas.has_pending(link, &log.backlog) {
                return;
            }
            let mut bytes = Vec::new();
            let max = window - credit.in_flight;
            let result = self.replicas.fill_output(link, &log.backlog, max, now.mono, &mut bytes);
            credit.in_flight += bytes.len();
            let is_empty = bytes.is_empty();
            stats.net_repl_out += bytes.len() as u64;
            if !is_empty {
                outs.push(Output::Send { session: SessionId(link.0), bytes });
            }
            if let Err(fault) = result {
                return self.drop_replica(link, fault, outs);
            }
            if !self.enough_replicas {
                // The replica may just have become online.
                self.refresh_min_replicas(now);
            }
            if is_empty {
                return;
            }
        }
    }

    /// Performs due actions for the links of replicas: pings, if they are wanted, keepalives and timeouts.
    pub(crate) fn tend_links(&mut self, log: &mut Log, pings: bool, now: Now, outs: &mut Outputs) {
        for due in self.replicas.tick(now.mono, pings) {
            match due {
                ReplicaAction::Ping => log.append(b"*1\r\n$4\r\nPING\r\n"),
                ReplicaAction::Keepalive(link) => {
                    outs.push(Output::Send { session: SessionId(link.0), bytes: b"\n".to_vec() });
                }
                ReplicaAction::Drop(link, fault) => self.drop_replica(link, fault, outs),
            }
        }
    }

    /// Starts a snapshot for the replicas that wait for one. `functions` are the libraries of functions.
    pub(crate) fn begin_snapshot(
        &mut self,
        log: &mut Log,
        from: SnapshotSource<'_>,
        now: Now,
        outs: &mut Outputs,
    ) {
        let SnapshotSource { data, functions, stored_use, rng } = from;
        let replicas = &self.replicas;
        let expiring = data.has_expiring_fields();
        let version = if expiring && replicas.snapshot_reads_valkey_80() {
            RdbVersion::VALKEY80
        } else if replicas.snapshot_reads_11() {
            RdbVersion::V11
        } else {
            RdbVersion::V10
        };
        // After the snapshot, a primary's log begins by selecting a database. A replica's log continues in the last
        // selected one.
        if !self.is_replica() {
            log.selected = None;
        }
        let stream_db = log.selected.unwrap_or(DbIndex(0));
        let served = self.served(log);
        let (filter, first_bytes) = self.replicas.begin_snapshot(served, expiring, rng);
        for (link, bytes) in first_bytes {
            outs.push(Output::Send { session: SessionId(link.0), bytes });
        }
        let head = SnapshotInfo {
            at: now.wall(),
            used_memory: data.used_memory() as u64,
            log: Some((log.lineage.current().id, log.end(), Some(stream_db))),
            is_base: false,
            lineage: Some(log.lineage.to_string()),
            functions: if filter == SnapshotFilter::Nothing { Vec::new() } else { functions },
        };
        if filter != SnapshotFilter::All {
            self.replicas.feed_snapshot(&empty_snapshot(version, &head));
            self.replicas.complete_snapshot();
            return;
        }
        outs.log(LogLevel::Notice, "Starting a snapshot for replicas");
        let format = Format::Rdb(RdbFormat {
            version,
            // Compression costs more time than it saves on a fast network.
            compress: false,
            checksum: true,
            stored_use,
        });
        let pieces = PIECE_THRESHOLD / self.scale;
        self.producing = Some(Producer::begin(data, format, &head, pieces));
    }

    /// Produces one slice of the snapshot for replicas, if a link can take it.
    pub(crate) fn produce(
        &mut self,
        data: &mut Keyspace,
        log: &Log,
        stats: &mut Stats,
        now: Now,
        outs: &mut Outputs,
    ) {
        if self.replicas.end_snapshot_if_unread() && self.producing.take().is_some() {
            let garbage = data.snapshot_abort();
            outs.push(Output::Discard(garbage));
        }
        if self.replicas.snapshot_needs_data() == Some(true)
            && let Some(mut producer) = self.producing.take()
        {
            let mut bytes = Vec::new();
            let done = producer.slice(data, now.wall(), SLICE / self.scale, &mut bytes);
            self.replicas.feed_snapshot(&bytes);
            outs.push_garbage(data.take_garbage());
            if done {
                self.replicas.complete_snapshot();
            } else {
                self.producing = Some(producer);
            }
        }
        let receiving: Vec<LinkId> = self.replicas.receiving().collect();
        for link in receiving {
            self.send_to_link(link, log, stats, now, outs);
        }
        self.spill(outs);
    }

    /// Starts the next operation on the temporary file of a snapshot whose length must be known first.
    fn spill(&mut self, outs: &mut Outputs) {
        if self.replicas.receiving().next().is_none() {
            self.end_spill(outs);
            return;
        }
        match self.replicas.spill() {
            Some(Spill::Write { first, bytes }) => {
                if first {
                    self.end_spill(outs);
                    self.spill = self.next_file();
                    self.spilling = true;
                }
                outs.push(Output::SpillWrite { file: self.spill, bytes });
            }
            Some(Spill::Read { at, len }) => {
                outs.push(Output::SpillRead { file: self.spill, at, len });
            }
            None => {}
        }
    }

    fn end_spill(&mut self, outs: &mut Outputs) {
        if std::mem::take(&mut self.spilling) {
            outs.push(Output::SpillEnd { file: self.spill });
        }
    }

    /// Handles the result of an operation on the temporary file of a snapshot for replicas. Returns whether `file` is
    /// that one.
    pub(crate) fn note_spilled(
        &mut self,
        file: u64,
        result: Result<Option<Vec<u8>>, String>,
        outs: &mut Outputs,
    ) -> bool {
        if file != self.spill || !self.spilling {
            return false;
        }
        match result {
            Ok(None) => self.replicas.spilled(),
            Ok(Some(bytes)) => self.replicas.read_back(&bytes),
            Err(why) => {
                outs.log(
                    LogLevel::Warning,
                    format!("Temporary file of a snapshot for replicas failed: {why}"),
                );
                let receiving: Vec<LinkId> = self.replicas.receiving().collect();
                for link in receiving {
                    self.drop_replica(link, Fault::Spill, outs);
                }
            }
        }
        true
    }

    /// Closes a failed link.
    fn drop_replica(&mut self, link: LinkId, fault: Fault, outs: &mut Outputs) {
        let why = match fault {
            Fault::Timeout => "it sent nothing for repl-timeout",
            Fault::Overrun => "it was too slow, and the data that it needs was dropped",
            Fault::TooSlow => "its pending data exceeds client-output-buffer-limit",
            Fault::Spill => "the temporary file of its snapshot failed",
            Fault::AckAhead => "it acknowledged data that it was never sent",
        };
        outs.log(LogLevel::Warning, format!("Disconnecting replica {}: {why}", self.replica_name(link)));
        outs.push(Output::Close { session: SessionId(link.0), flush: false });
        // Nothing more is sent to it. Its session is removed when the shell reports that it is closed.
        self.credits.remove(&link);
        self.replicas.remove(link);
    }

    /// The name of a replica in log lines.
    pub(crate) fn replica_name(&self, link: LinkId) -> String {
        match self.replicas.get(link) {
            Some(link) => format!("{}:{}", link.address().0, link.address().1),
            None => "?".into(),
        }
    }

    /// Removes the link of a closed session. Returns whether it was one of a replica.
    pub(crate) fn forget_replica(
        &mut self,
        link: LinkId,
        log: &mut Log,
        now: Now,
        outs: &mut Outputs,
    ) -> bool {
        let Some(gone) = self.replicas.remove(link) else { return false };
        self.credits.remove(&link);
        self.note_replica_gone(gone.address().0, gone.address().1, now);
        if gone.phase().is_some() {
            outs.log(
                LogLevel::Notice,
                format!("Replica {}:{} has disconnected.", gone.address().0, gone.address().1),
            );
        }
        let any = self.replicas.any_attached() || self.is_replica();
        log.backlog.note_replicas(any, now.mono);
        self.refresh_min_replicas(now);
        true
    }

    /// Logs the replicas that lack part of the log, in the format of Redis.
    pub(crate) fn log_lagging_replicas(&self, log: &Log, now: Now, outs: &mut Outputs) {
        let end = log.end();
        let (mut all, mut in_sync) = (0, 0);
        for replica in self.replicas.lines(now.mono) {
            all += 1;
            let behind = end.0.saturating_sub(replica.acked.0);
            if behind == 0 {
                in_sync += 1;
                continue;
            }
            let text = format!(
                "Lagging replica {}:{} lacks {behind} bytes of the log (lag={}, state={}).",
                replica.ip,
                replica.port,
                replica.lag.as_secs(),
                replica.phase.info(),
            );
            outs.log(LogLevel::Notice, text);
        }
        if all > 0 {
            outs.log(LogLevel::Notice, format!("Shutting down: {in_sync} of {all} replicas are in sync."));
        }
    }

    /// Closes the links of all replicas. Nothing more is sent to them.
    pub(crate) fn close_replicas(&mut self, outs: &mut Outputs) {
        let links: Vec<LinkId> = self.replicas.attached().map(|(id, _)| id).collect();
        for link in links {
            self.credits.remove(&link);
            self.replicas.remove(link);
            outs.push(Output::Close { session: SessionId(link.0), flush: false });
        }
    }

    /// Updates whether `min-replicas-to-write` is met.
    pub(crate) fn refresh_min_replicas(&mut self, now: Now) {
        let MinReplicas { count, lag } = self.min_replicas;
        self.enough_replicas =
            tanist_replication::enough_replicas(count, lag, now.mono, self.replicas.acks());
    }

    /// Returns whether every replica has acknowledged the log's end.
    pub(crate) fn have_all(&self, log: &Log) -> bool {
        let end = log.end();
        self.replicas.acks().all(|a| a.received >= end)
    }
}

/// Returns the address without the port.
pub(crate) fn ip_of(addr: &str) -> &str {
    let ip = addr.rsplit_once(':').map_or(addr, |(ip, _)| ip);
    ip.trim_start_matches('[').trim_end_matches(']')
}
