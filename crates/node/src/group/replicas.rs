//! Inputs and commands of replicas, and what is due for them.

use crate::clients::session::{Session, SessionId};
use crate::commit::counted;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{Cause, Hold, SnapshotSource};
use crate::snapshot::usage::StoredUse;
use tanist_replication::{Ack, Address, LinkId, Need, Observer, ReplicaLink, SyncDecision, SyncRequest};
use tanist_types::{LogPos, Mono, Now, ReplId};

impl Node {
    /// Handles a `PSYNC` or `SYNC`; appends the immediate reply to `out`.
    pub(crate) fn attach_replica(
        &mut self,
        session: &mut Session,
        request: SyncRequest,
        now: Now,
        out: &mut Vec<u8>,
        outs: &mut Outputs,
    ) {
        self.keep_backlog();
        // After a restart, the backlog of that replica begins later than their checkpoints, and it may be the next primary.
        self.proxied.seal_all();
        let decision = self.repl.attach_replica(&mut self.log, session, request, now, out);
        let name = self.repl.replicas.replica_name(LinkId(session.id.0));
        match decision {
            SyncDecision::Fenced => {
                outs.log(LogLevel::Warning, format!("Refused replica {name}: it has taken part in a later election, which may have replaced this primary"));
                return;
            }
            SyncDecision::NoLog | SyncDecision::Fork => return,
            SyncDecision::Difference => self.stats.sync_partial_err += 1,
            SyncDecision::Partial => {
                self.stats.sync_partial_ok += 1;
                outs.log(
                    LogLevel::Notice,
                    format!("The replica {name} continues from the backlog (partial resync)."),
                );
            }
            SyncDecision::Full(reason) => {
                self.stats.sync_full += 1;
                self.stats.sync_partial_err += u64::from(reason.is_some());
                let reason = reason.map_or(String::new(), |r| format!(", because {}", r.cause()));
                outs.log(LogLevel::Notice, format!("Replica {name} gets a full resync{reason}"));
                let (replicas, id) = (&mut self.repl.replicas, LinkId(session.id.0));
                if let Some(link) = replicas.links.get(id) {
                    replicas.versions.send((id, link), &session.user, &self.config, now.mono, outs);
                }
            }
        }
        self.serve_replicas(now, outs);
    }

    /// Keeps the entries of the log for replicas from now on.
    pub(crate) fn keep_backlog(&mut self) {
        if self.log.backlog.activate() {
            // Entries written without a backlog were not recorded: a new replication id is needed.
            let id = ReplId::random(&mut self.rng);
            let end = self.log.end();
            self.log.lineage.rename(id, end);
            self.repl.replicas.sent_up_to = end;
            self.log.selected = None;
        }
    }

    /// Handles an acknowledgement.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn handle_ack(&mut self, link: LinkId, ack: Ack, now: Now, outs: &mut Outputs) {
        let before = self.repl.replicas.links.get(link);
        let was_online = before.is_some_and(ReplicaLink::is_online);
        let observer = before.and_then(|link| link.info.observer);
        let is_first = before.is_some_and(|link| link.acked().received == LogPos::ZERO);
        // A replica joins the roster, or can become a member, when its first acknowledgement counts.
        let is_new = before.is_some_and(|link| counted(link.acked(), false) == LogPos::ZERO);
        if !self.repl.replicas.note_ack(link, ack, &self.log, now, outs) {
            return;
        }
        if let Some(kind) = observer {
            if kind == Observer::Standby && is_first {
                if let Some(mut primary) = self.repl.as_primary() {
                    primary.greet_standby(&self.log);
                }
                self.repl.mark_dirty();
            }
            return;
        }
        if !was_online && let Some(mut primary) = self.repl.as_primary() {
            primary.repeat_commit_point(&self.log);
        }
        // Writes have waited for a rewrite or a second copy.
        if (is_new || !was_online) && self.log.lacks_base() {
            outs.release_paused();
        }
        if ack.lease.is_some() {
            self.commit.leases.note_ack(link, ack, self.repl.copies(&self.log));
        }
        let has_dropped = self.log.members().is_some_and(|members| members.dropped().is_some());
        if has_dropped {
            self.repl.replicas.links.check_lag();
        }
        let may_change_members =
            has_dropped || self.log.has_members() && (is_new || !self.commit.quorum.is_settled());
        if !was_online || self.repl.role.hold().is_some() || may_change_members {
            self.repl.mark_dirty();
        }
        self.repl.release_waiters(&self.log, &mut self.clients, now, outs);
        self.shutdown_step(now, outs);
        self.failover_tick(now, outs);
        self.repl.replicas.send_to_link(link, &self.log, &mut self.stats, now, outs);
    }

    /// PA1: determines the replicas that the writes depend on, and bounds the memory for the others.
    fn review_needs(&mut self, now: Now, outs: &mut Outputs) {
        if !self.repl.commits_by_quorum(&self.log) {
            self.repl.replicas.links.set_needs(|_| Need::Needed);
            // The default of that limit can exceed the memory of a small node.
            if self.config.maxmemory > 0 && !self.config.is_chosen("client-output-buffer-limit") {
                let extent = (self.log.end(), self.memory_users().maintained().counted());
                self.repl.replicas.limit_lag(&self.config, extent, now.mono, outs);
            }
            return;
        }
        let (copies, min_replicas) = (self.copies(), self.config.min_replicas_to_write as usize);
        let straggler = |node| self.repl.replicas.stragglers.need(node, now.mono);
        let needs = self.commit.in_sync.needs(copies, min_replicas, straggler, now.mono);
        let extent = (copies.committed(), self.memory_users().maintained().counted());
        let replicas = &mut self.repl.replicas;
        let need_of = |link| needs.iter().find(|(id, _)| *id == link).map(|(_, need)| *need);
        replicas.links.set_needs(|link| need_of(link).unwrap_or_default());
        replicas.limit_lag(&self.config, extent, now.mono, outs);
        let copying = || replicas.links.attached().filter(|(_, link)| !link.is_online());
        let is_copying =
            |node| copying().any(|(_, link)| link.info.id.as_ref().is_some_and(|id| id.node == node));
        replicas.stragglers.expire(is_copying, now.mono);
    }

    /// Admits the writes for which the replicas that lag or are in a full resync leave room.
    #[cold]
    pub(crate) fn throttle_writers(&mut self, now: Now, outs: &mut Outputs) {
        let rooms = [
            self.repl.replicas.links.room(self.log.end(), now.mono).zip(Some(Cause::Replica)),
            self.repl.replicas.resync_limit.room.zip(Some(Cause::Resync)),
        ];
        let room = rooms.into_iter().flatten().min().filter(|_| !self.is_replica());
        self.repl.replicas.throttle.admit(room, &mut self.clients.sessions, now.mono, outs);
    }

    /// Whether a script, a transaction or a `MIGRATE` has begun whose changes are not in the log yet.
    pub(crate) fn has_running_write(&self) -> bool {
        self.scripting.is_suspended() || self.migration.running.is_some()
    }

    /// Holds writes until a time, or until `target` has caught up and a sentinel resumes them (`TANIST PAUSE`).
    pub(crate) fn hold_writes(&mut self, until: Mono, target: Option<Address>) {
        // They would delay the election of the new primary.
        self.commit.leases.end(&mut self.log);
        if !self.repl.replicas.have_all(&self.log) {
            self.request_acks();
        }
        if let Some(primary) = self.repl.role.primary_mut() {
            primary.hold = Some(Hold { until, target });
        }
    }

    /// Ends `TANIST PAUSE`: held commands run.
    pub(crate) fn resume_writes(&mut self, outs: &mut Outputs) {
        if let Some(primary) = self.repl.role.primary_mut() {
            primary.hold = None;
        }
        outs.release_paused();
    }

    /// Requests acknowledgements, except while the log is frozen: a switchover and a shutdown wait for replicas to
    /// reach its end.
    pub(crate) fn request_acks(&mut self) {
        if !self.is_log_frozen() {
            self.repl.replicas.request_acks(&mut self.log);
        }
    }

    /// Handles that the shell has written the whole pending output of a session.
    pub(crate) fn drained(&mut self, id: SessionId, now: Now, outs: &mut Outputs) {
        let link = LinkId(id.0);
        if self.repl.replicas.note_written(link) {
            self.repl.replicas.send_to_link(link, &self.log, &mut self.stats, now, outs);
            self.serve_replicas(now, outs);
        }
    }

    /// Returns whether this node logs `PING` for its replicas.
    pub(super) fn pings_replicas(&self) -> bool {
        !self.is_replica() && !self.is_log_frozen() && self.clients.pause.is_none()
    }

    /// Performs due actions for replicas: pings, keepalives, timeouts, snapshots.
    pub(super) fn serve_replicas(&mut self, now: Now, outs: &mut Outputs) {
        self.review_needs(now, outs);
        let pings = self.pings_replicas();
        self.repl.replicas.tend_links(&mut self.log, pings, now, outs);
        let is_due = self.repl.replicas.links.snapshot_due().is_some_and(|at| at <= now.mono);
        if is_due && !self.delays_snapshot_for_replicas() {
            self.begin_snapshot_for_replicas(now, outs);
        }
        self.repl.replicas.produce(
            &mut self.data,
            &self.log,
            &mut self.repl.numbers,
            &mut self.stats,
            now,
            outs,
        );
        let is_due = self.log.backlog_deadline().is_some_and(|at| at <= now.mono);
        if is_due && !self.is_replica() {
            outs.log(
                LogLevel::Notice,
                "Replication backlog freed: no replica has been connected for repl-backlog-ttl",
            );
            self.log.free_backlog();
        }
    }

    /// Returns whether the next snapshot for replicas cannot begin now. A small difference does not wait for a save.
    pub(super) fn delays_snapshot_for_replicas(&self) -> bool {
        let replicas = &self.repl.replicas;
        let is_small =
            || replicas.links.next_difference().is_some_and(|link| replicas.differences.is_small(link));
        self.snapshot_running() && (self.is_data_incomplete() || !is_small())
            || replicas.versions.deadline().is_some()
    }

    /// Handles bytes from a replica that was asked for its version; `None` if the connection has ended.
    pub(crate) fn version_replied(
        &mut self,
        number: u64,
        bytes: Option<&[u8]>,
        now: Now,
        outs: &mut Outputs,
    ) {
        let replicas = &mut self.repl.replicas;
        match bytes.map(|bytes| replicas.versions.receive(number, bytes, outs)) {
            Some(Some((link, version))) => replicas.links.note_redis_version(link, version),
            Some(None) => {}
            None => replicas.versions.forget(number),
        }
        self.serve_replicas(now, outs);
    }

    /// Begins the snapshot that is due. For a difference, this is called until its keys are found.
    fn begin_snapshot_for_replicas(&mut self, now: Now, outs: &mut Outputs) {
        let link = self.repl.replicas.links.next_difference();
        let only = link.and_then(|link| self.advance_difference(link, outs));
        if link.is_some() && only.is_none() {
            return;
        }
        let (functions, users, ledger) =
            (self.library_codes(), self.snapshot_users(), self.snapshot_ledger());
        let stored_use = StoredUse::new(&self.config);
        // The backlog of that replica begins here.
        self.proxied.seal_all();
        let source = SnapshotSource {
            covered: self.snapshot_coverage(),
            notes: self.snapshot_notes(crate::proxied::Replies::Included),
            consistency: self.repl.election.consistency(),
            data: &mut self.data,
            only,
            functions,
            users,
            ledger,
            stored_use,
            redis_version: self.config.repl_redis_version,
            rng: &mut self.rng,
        };
        // After the snapshot, a primary's log begins by selecting a database. A replica's log continues in the last
        // selected one.
        self.log.selected.take_if(|_| self.log.takes_effects);
        let served = self.repl.served(&self.log);
        self.repl.replicas.begin_snapshot(&self.log, served, source, now, outs);
    }

    /// Handles the result of [`crate::Output::SpillWrite`] (`Ok(None)`) or [`crate::Output::SpillRead`].
    pub(crate) fn spilled(
        &mut self,
        file: u64,
        result: Result<Option<Vec<u8>>, String>,
        now: Now,
        outs: &mut Outputs,
    ) {
        if self.repl.is_sync_file(file) {
            return self.sync_spilled(result, now, outs);
        }
        if self.repl.replicas.note_spilled(file, result, outs) {
            self.serve_replicas(now, outs);
            self.after_replication(now, outs);
        }
    }

    /// Handles the end of a session that may have been a replica's.
    pub(crate) fn replica_closed(&mut self, id: SessionId, now: Now, outs: &mut Outputs) {
        if self.repl.forget_replica(LinkId(id.0), &mut self.log, now, outs) {
            self.serve_replicas(now, outs);
            self.after_replication(now, outs);
        }
    }
}
