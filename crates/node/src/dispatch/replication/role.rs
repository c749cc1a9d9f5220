//! Changes of this node's role, and their effects on clients and replicas.

use crate::clients::session::{Session, SessionId, SessionKind};
use crate::node::Node;
use crate::output::{LogLevel, Output, Outputs};
use crate::replication::{Hold, Upstream, attempt_of};
use std::time::Duration;
use tanist_replication::{Address, Granted, LinkId, Marker, RoleChange};
use tanist_types::{Epoch, Mono, Now, ReplId};

/// Maximum time that clients wait for the address of the new primary.
const PRIMARY_TIMEOUT: Duration = Duration::from_secs(60);

impl Node {
    /// Sends replies and applies changes whose state is durable.
    pub(crate) fn apply_granted(&mut self, granted: Vec<Granted>, now: Now, outs: &mut Outputs) {
        for grant in granted {
            match grant {
                Granted::Fence(grant) => self.answer_fence(grant, outs),
                Granted::Promote { id, epoch, force } => {
                    self.repl.end_claim();
                    self.become_primary(epoch, now, outs);
                    self.repl.handover.is_stand_in = self.config.replica_priority == 0;
                    if force {
                        self.found_again(outs);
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

    /// T2: starts a new segment of the log with a marker. From now on this node accepts writes and serves replicas.
    pub(crate) fn become_primary(&mut self, epoch: Epoch, now: Now, outs: &mut Outputs) {
        self.repl.end_search(outs);
        self.repl.failover = None;
        self.repl.handover.is_stand_in = false;
        self.repl.primary_awaited = None;
        self.repl.drop_upstream(outs);
        // R1: replicas accept the new epoch when they reconnect, before they acknowledge anything of it. Those of other
        // projects also need this to receive the new id.
        self.repl.close_replicas(outs);
        self.end_stall_as_primary(now, outs);
        let id = ReplId::random(&mut self.rng);
        let at = self.log.end();
        // The log may be the backup of another group, or that of a node that has lost its state file.
        self.log.lineage.limit_epochs(epoch);
        self.log.lineage.start_segment(id, epoch, at);
        self.log.backlog.activate();
        let group = self.repl.election.durable().group.clone().unwrap_or_else(|| "-".into());
        let mut marker = Vec::new();
        Marker { group, epoch, id }.put(&mut marker);
        self.log.append(&marker);
        // A replica that continues from here may not have received the last `SELECT` of the old log.
        self.log.selected = None;
        let any = self.repl.replicas.any_attached();
        self.log.backlog.note_replicas(any, now.mono);
        self.repl.begin_quorum(&self.log, now);
        // What earlier primaries have appended is committed together with the marker.
        self.clients.recent_changes.add_all();
        self.repl.may_found = true;
        if self.log.lineage.members().is_some() {
            self.adopt_group_setting();
        }
        self.config.replicaof = None;
        outs.log(
            LogLevel::Notice,
            format!("This node is now the primary (epoch {epoch}, replication id {id})"),
        );
        self.role_changed(now, outs);
    }

    /// Leaves the current role, as the transition in the election state requires. Closes the clients of a primary.
    /// Always ends a failover.
    pub(crate) fn apply_role_change(
        &mut self,
        change: RoleChange,
        by: Option<SessionId>,
        now: Now,
        outs: &mut Outputs,
    ) {
        self.cancel_failover(by, now, outs);
        if change == RoleChange::StepDown {
            self.abandon_migration(outs);
            self.release_clients(by, outs);
        }
        self.leave_role(change, now, outs);
    }

    /// Leaves the current role and keeps the clients.
    pub(crate) fn leave_role(&mut self, change: RoleChange, now: Now, outs: &mut Outputs) {
        match change {
            RoleChange::None => return,
            RoleChange::CutStream => outs.log(LogLevel::Notice, "Disconnected from the primary (fenced)"),
            RoleChange::StepDown => {
                outs.log(LogLevel::Warning, "Stepping down: this node is no longer the primary");
                // Its last entries may never be committed, so no client may read them.
                self.repl.outdated |= self.repl.shares_data(&self.log);
                self.repl.hold = None;
                // Other nodes may continue from its log, but its replicas have another primary now.
                self.log.backlog.activate();
            }
        }
        self.repl.primary_awaited = Some(now.mono + PRIMARY_TIMEOUT);
        self.repl.drop_upstream(outs);
        self.role_changed(now, outs);
    }

    /// Ends waits of the clients of a former primary and closes them. `WAIT` gets an error first: client libraries
    /// repeat a command whose connection was closed, and on a new connection `WAIT` confirms nothing.
    pub(crate) fn release_clients(&mut self, by: Option<SessionId>, outs: &mut Outputs) {
        self.log.close_held_sessions();
        self.repl.unblock_waiters(&mut self.clients, outs);
        self.close_clients(by, outs);
    }

    /// Handles that the new primary is known: clients that follow redirections and have waited for its address get it.
    pub(crate) fn primary_found(&mut self, now: Now, outs: &mut Outputs) {
        self.repl.primary_awaited = None;
        self.redirect_blocked(now, outs);
        outs.release_paused();
    }

    /// Closes the clients that waited for a new primary, because none was named in time.
    pub(crate) fn stop_awaiting_primary(&mut self, now: Now, outs: &mut Outputs) {
        if self.end_unsent_failover("it does not answer", now, outs) {
            return;
        }
        let all = self.repl.is_handing_over();
        self.repl.primary_awaited = None;
        self.repl.unblock_waiters(&mut self.clients, outs);
        self.close_sessions(|s| all || s.redirects, outs);
        outs.release_paused();
    }

    /// Returns whether this node is a replica of `primary`. Copying data back from it without a role does not count.
    pub(crate) fn is_following(&self, primary: &Address) -> bool {
        !self.repl.is_without_role() && self.repl.upstream.as_ref().is_some_and(|up| up.address == *primary)
    }

    /// Starts to follow `primary`. The election state has been changed before.
    pub(crate) fn follow(&mut self, primary: Address, now: Now, outs: &mut Outputs) {
        self.repl.end_claim();
        self.repl.end_search(outs);
        self.repl.drop_upstream(outs);
        self.log.backlog.activate();
        self.log.backlog.note_replicas(true, now.mono);
        outs.log(LogLevel::Notice, format!("Connecting to PRIMARY {primary}"));
        self.config.replicaof =
            Some(tanist_config::PrimaryAddr { host: primary.host.clone(), port: primary.port });
        self.repl.upstream = Some(Upstream::new(primary, &self.config, now));
        self.upstream_tick(now, outs);
        self.role_changed(now, outs);
        if !self.repl.failover_runs() {
            self.primary_found(now, outs);
        }
    }

    /// Follows a former replica until its newer data is copied. This node has no role yet.
    pub(crate) fn follow_to_restore(&mut self, replica: Address, now: Now, outs: &mut Outputs) {
        self.repl.drop_upstream(outs);
        self.log.backlog.activate();
        self.log.backlog.note_replicas(true, now.mono);
        self.repl.upstream = Some(Upstream::to_restore(replica, &self.config, now));
        self.upstream_tick(now, outs);
        outs.refresh_gates();
    }

    fn role_changed(&mut self, now: Now, outs: &mut Outputs) {
        outs.refresh_gates();
        self.repl.refresh_min_replicas(now);
        outs.release_paused();
        self.repl.publish_role(&self.log, &self.clients, outs);
    }

    /// Closes normal and pubsub clients, except those of sentinels, those that follow redirections, and `by`.
    pub(crate) fn close_clients(&mut self, by: Option<SessionId>, outs: &mut Outputs) {
        self.close_sessions(|s| Some(s.id) != by && !s.redirects, outs);
    }

    /// Closes the normal and pubsub clients that `matches` selects, except sentinels. Blocked commands get no reply.
    /// A client that only seems to be a sentinel is closed at its first command for data.
    fn close_sessions(&mut self, matches: impl Fn(&Session) -> bool, outs: &mut Outputs) {
        let close: Vec<SessionId> = self
            .clients
            .sessions
            .others()
            .filter(|s| s.kind != SessionKind::Replica && matches(s))
            .filter(|s| self.repl.replicas.get(LinkId(s.id.0)).is_none())
            // A closed connection is the sign that `SHUTDOWN` has succeeded.
            .filter(|s| !self.shutdown.blocks(s.id))
            .map(|s| s.id)
            .collect();
        for session in close {
            if let Some(spared) = self.clients.sessions.get_mut(session).filter(|s| s.is_only_sentinel()) {
                spared.outlived_role = true;
                continue;
            }
            self.clients.blocking.forget(session);
            outs.push(Output::Close { session, flush: true });
        }
    }

    /// Holds writes until a time, or until `target` has caught up and a sentinel resumes them.
    pub(crate) fn hold_writes(&mut self, until: Mono, target: Option<Address>, outs: &mut Outputs) {
        // They would delay the election of the new primary.
        self.repl.end_leases(&mut self.log);
        if !self.repl.have_all(&self.log) {
            self.request_acks();
        }
        self.repl.hold = Some(Hold::new(until, target));
        outs.refresh_gates();
    }

    /// Ends `TANIST PAUSE`: held commands run.
    pub(crate) fn resume_writes(&mut self, outs: &mut Outputs) {
        self.repl.hold = None;
        outs.release_paused();
    }
}
