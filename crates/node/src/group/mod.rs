//! This node in its group: what each step of replication means for the other components.
//!
//! - `upkeep`: what follows each of these steps; `notes`: the facts in the log besides writes.
//! - `members`: the members of a group with quorum commit; `next_members`: their next list; `removals`: those that operators have removed;
//!   `settings`: the directives and users that the log carries; `setting_files`: their lines in the files.
//! - `primary`: inputs from the primary; `sync`: replacing the data by its snapshot; `replicas`: serving replicas;
//!   `observers`: serving observers; `readers`: confirming the reads of replicas.
//! - `stall`: an entry of the primary that cannot be applied; `disk`: a disk that has failed.
//! - `set_aside`: keeping the writes that a full resync removes; `difference`: copying only the keys that differ.
//!
//! Invariants: a position is acknowledged only after its entry was applied; a change of the persistent state is passed
//! to the shell in the same step.

mod difference;
mod disk;
mod members;
mod next_members;
mod notes;
mod observers;
mod primary;
mod readers;
mod removals;
mod replicas;
mod scripts;
mod set_aside;
mod setting_files;
mod settings;
mod stall;
mod sync;
mod upkeep;

use crate::clients::session::{Session, SessionId};
use crate::input::Stopped;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::attempt_of;
use crate::role::NewRole;
use tanist_protocol::Hello;
use tanist_replication::{FenceGrant, Granted, PersistId, RequestId};
use tanist_resp::{Batch, Proto, Reply};
use tanist_types::{Mono, Now};

pub(crate) use notes::NotePlace;
pub(crate) use scripts::ScriptUse;

/// The log message of a primary whose data differs from its log.
pub(crate) const UNLOGGED_CHANGES: &str =
    "This node has changes that were not replicated, so its replicas need a full resync";

impl Node {
    /// Returns whether this node is not a primary: it is a replica or has no role.
    #[inline]
    #[must_use]
    pub fn is_replica(&self) -> bool {
        self.repl.is_replica()
    }

    /// Passes new log entries to the replicas and to the append-only file, if there are any.
    #[inline]
    pub(crate) fn send_log(&mut self, now: Now, outs: &mut Outputs) {
        if self.repl.replicas.sent_up_to != self.log.end() {
            self.repl.replicas.send_to_all(&mut self.log, &mut self.stats, now, outs);
        }
        self.log.write_file(&self.config, &self.saving, now, outs);
        self.log.sync_if_due(&self.config, &self.saving, now, outs);
        if self.repl.replicas.links.has_observers() {
            self.serve_observers(now, outs);
        }
    }

    /// Records the checksum of the current snapshot file.
    pub(crate) fn note_snapshot_file(&mut self, checksum: Option<u64>, now: Now, outs: &mut Outputs) {
        self.repl.election.set_snapshot(Some(self.repl.identity_of_snapshot(checksum)));
        self.after_replication(now, outs);
    }

    /// Handles the result of writing the state file.
    pub(crate) fn persisted(&mut self, id: u64, result: Result<(), String>, now: Now, outs: &mut Outputs) {
        let id = PersistId(id);
        self.repl.state_file.end_write(id);
        match result {
            Ok(()) => {
                if self.repl.disk.state_error.take().is_some() {
                    outs.log(LogLevel::Notice, "The state file can be written again");
                }
                let relied_on_disk = self.repl.election.relies_on_disk();
                let granted = self.repl.election.persisted(id);
                if relied_on_disk && !self.repl.election.relies_on_disk() {
                    // Entries in memory count from now on.
                    self.repl.acknowledge(&self.log, true, now, outs);
                }
                self.repl.hold_until_saved();
                self.apply_granted(granted, now, outs);
                self.save_slice(now, outs, &Stopped(now.mono));
            }
            Err(why) => {
                if self.repl.disk.state_error.as_ref() != Some(&why) {
                    outs.log(LogLevel::Warning, format!("The state file could not be written: {why}. Until its dir is repaired, this node cannot take part in a failover"));
                }
                self.repl.disk.state_error = Some(why);
                let is_exempt = !self.repl.expects_members(&self.log);
                let unsaved = if is_exempt { self.repl.election.grant_unsaved(id) } else { Vec::new() };
                let is_latest = !self.repl.election.needs_write();
                let failed = self.repl.election.persist_failed(id);
                // It is retried after a while, with the next change, or at once for a request that has arrived meanwhile.
                if !self.repl.election.has_waiters() {
                    self.repl.state_file.delay_write(now);
                }
                for request in failed {
                    match attempt_of(request) {
                        Some(attempt) => self.attach_lost(attempt, now, outs),
                        None => self.answer(request, b"-ERR the state file could not be written\r\n", outs),
                    }
                }
                // The replies report the failure, so that a leader prefers other nodes with the same data.
                self.track_disk(now, outs);
                self.apply_granted(unsaved, now, outs);
                // New replicas need not wait for a disk that fails.
                self.repl.replicas.links.release();
                self.save_unannounced(now, outs);
                self.after_replication(now, outs);
                // A shutdown waits for one attempt to write its last state.
                if is_latest && !self.repl.state_file.is_writing() {
                    self.shutdown.recorded(outs);
                }
                return;
            }
        }
        self.after_replication(now, outs);
        if !self.repl.state_is_pending() {
            self.shutdown.recorded(outs);
        }
    }

    /// Sends replies and applies changes whose state is durable.
    fn apply_granted(&mut self, granted: Vec<Granted>, now: Now, outs: &mut Outputs) {
        for grant in granted {
            match grant {
                Granted::Fence(grant) => self.answer_fence(grant, now, outs),
                Granted::Promote { id, epoch, force, alone } => {
                    self.repl.end_claim();
                    self.repl.election.settle_restore();
                    self.change_role(NewRole::Primary(epoch), None, now, outs);
                    if let Some(primary) = self.repl.role.primary_mut() {
                        primary.handover.is_stand_in = self.config.replica_priority == 0;
                    }
                    if force {
                        self.found_again(outs);
                    } else if alone {
                        self.drop_other_node(outs);
                    }
                    self.close_clients(Some(SessionId(id.0)), outs);
                    self.answer(id, b"+OK\r\n", outs);
                }
                Granted::Superseded { id, refusal } => {
                    self.answer(id, format!("-{refusal}\r\n").as_bytes(), outs);
                }
                Granted::Follow(id) => self.answer(id, b"+OK\r\n", outs),
                Granted::Attach(id) => {
                    if let Some(attempt) = attempt_of(id) {
                        self.attach_granted(attempt, now, outs);
                    }
                }
            }
        }
    }

    /// Performs everything that is due.
    pub(crate) fn replication_tick(&mut self, now: Now, outs: &mut Outputs) {
        self.serve_replicas(now, outs);
        self.repl.replicas.links.flush_notices(self.log.end());
        if self.repl.guards_reads() {
            self.time_out_reads(now, outs);
        }
        self.upstream_tick(now, outs);
        self.search_role(now, outs);
        if now.mono >= self.repl.notices_deadline() {
            let key = self.removal_key().filter(|_| self.repl.is_stranded(&self.log, &self.commit));
            self.repl.send_notices(key, &self.config, now, outs);
        }
        self.limit_unwritten_log(now, outs);
        self.repl.replicas.drop_slow_replicas(&self.log, &mut self.stats, now, outs);
        self.repl.release_waiters(&self.log, &mut self.clients, now, outs);
        self.failover_tick(now, outs);
        self.complete_departure(now, outs);
        self.repl.end_due_handover(now.mono);
        if self.repl.role.hold().is_some_and(|h| h.until <= now.mono) {
            self.resume_writes(outs);
        }
        if self.repl.role.primary_mut().is_some_and(|primary| primary.pops.end_due_wait(now.mono)) {
            outs.release_paused();
        }
        self.end_due_wait_for_group(now, outs);
        self.repl.last_primary.end_due_wait(now.mono);
        if self.repl.role.awaits_primary().is_some_and(|until| until <= now.mono) {
            self.stop_awaiting_primary(now, outs);
        }
        if self.repl.state_file.prepared_until.is_some_and(|until| until <= now.mono) {
            self.repl.forget_prepared();
        }
        self.repl.replicas.refresh_min_replicas(now);
        self.after_replication(now, outs);
    }

    /// When [`Node::replication_tick`] is due next.
    pub(crate) fn replication_deadline(&self) -> Mono {
        let links = self.repl.replicas.deadline(self.pings_replicas(), self.delays_snapshot_for_replicas());
        let next = self.repl.deadline(&self.log).min(links);
        let next = self.repl.replicas.versions.deadline().map_or(next, |at| at.min(next));
        let upstream = self.repl.role.upstream().filter(|_| self.may_connect());
        upstream.map_or(next, |up| next.min(up.deadline()))
    }

    /// Handles a hello message that a client published. It is trusted only if the client may change this node's role
    /// anyway. If it shows that another primary was elected, a failover to one ends.
    #[cold]
    pub(crate) fn handle_hello(&mut self, session: &Session, message: &[u8], now: Now, outs: &mut Outputs) {
        let Some(hello) = Hello::parse(message) else { return };
        // OB4: a promoted standby must not ask the sentinels of its former group for its role.
        if self.repl.is_standby() || !self.may_assign_roles(session) {
            return;
        }
        self.commit.monitors.note_hello(session.id, session.sentinel, now.mono);
        self.repl.note_hello(&hello, session.id, &self.log, now);
        self.repl.last_primary.note_hello(hello.config_epoch);
        if !self.is_log_frozen() && self.clients.pause.is_none() {
            self.repl.note_idle_departures();
        }
        if session.is_sentinel() && self.repl.note_election(hello) && self.repl.role.awaits_take_over() {
            self.cancel_failover(None, now, outs);
        }
    }

    fn may_assign_roles(&self, session: &Session) -> bool {
        const STATUS: &[u8] = b"*2\r\n$6\r\nTANIST\r\n$6\r\nSTATUS\r\n";
        let mut batch = Batch::new();
        batch.parse(STATUS, &tanist_resp::Limits::default(), 1).is_ok()
            && self.acl_check(&session.user, session.db, batch.args(0, STATUS)).is_ok()
    }

    /// Replies to a fence whose promise is durable, with the current end of the log.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn answer_fence(&mut self, grant: FenceGrant, now: Now, outs: &mut Outputs) {
        let answer = grant.answer(&self.repl.election, self.log.end_with_epoch());
        let session = SessionId(answer.id.0);
        let proto = self.clients.sessions.get(session).map_or(Proto::Resp2, |s| s.proto);
        let mut bytes = Vec::new();
        self.repl
            .status_reply(&self.log, &self.commit, &self.config, now.mono)
            .write(&mut Reply::new(&mut bytes, proto));
        self.clients.release(session, &bytes, outs);
    }

    /// Replies to a session that waited for a durable state.
    fn answer(&mut self, request: RequestId, reply: &[u8], outs: &mut Outputs) {
        self.clients.release(SessionId(request.0), reply, outs);
    }
}
