//! Changes of this node's role. The election state decides about each one, and [`Node::change_role`] carries it out.
//!
//! - `start`: the role after a start; `search`: the search for one after a restart; `newcomer`: a start without any file.
//! - `detach`: `REPLICAOF` with quorum commit; `failover`: `FAILOVER`; `restore`: `TANIST RESTORE`; `clients`: the clients of a former role.
//! - `shard`: the role of a node in a cluster; `standby`: that of an observer.
//!
//! Invariant: a demoted node closes its clients in the same step. In a cluster it redirects them instead.

mod clients;
mod detach;
mod failover;
mod newcomer;
mod restore;
mod search;
mod shard;
mod standby;
mod start;

use crate::clients::session::SessionId;
use crate::commit::Witnesses;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{
    CommitPoints, Founding, Primary, Purpose, Recovering, Replica, Role, TakeOver, TakeOverRequest, Upstream,
    Waiters,
};
use std::time::Duration;
use tanist_replication::{Address, Consistency, Restoration};
use tanist_types::{Epoch, Now, ReplId, Rng};

/// Maximum time that clients wait for the address of the new primary.
const PRIMARY_TIMEOUT: Duration = Duration::from_secs(60);

/// The role that the election state has assigned.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum NewRole {
    /// The primary of this epoch.
    Primary(Epoch),
    /// The same, with restored data.
    Restored(Epoch),
    /// A replica of this primary.
    Replica(Address),
    /// A replica of this node, which is asked to take over (`FAILOVER`). Until it has, the clients stay.
    HandOver(Address),
    /// None, until the leader of an election assigns one.
    Fenced,
}

impl Node {
    /// Ends the current role and begins another one. `by` is the session that has requested it, which stays open.
    pub(crate) fn change_role(&mut self, new: NewRole, by: Option<SessionId>, now: Now, outs: &mut Outputs) {
        let epoch =
            if let NewRole::Primary(epoch) | NewRole::Restored(epoch) = new { Some(epoch) } else { None };
        let (was_primary, is_promoted) = (!self.is_replica(), epoch.is_some());
        if !is_promoted && !matches!(new, NewRole::HandOver(_)) {
            self.cancel_failover(by, now, outs);
        }

        self.end_attachments(outs);
        self.repl.note_appearance(&self.log, &self.config, now.mono);
        self.repl.last_primary.settle();

        // The old role ends. Its waiters stay only while the outcome of a `FAILOVER` is open.
        let mut waiters = Waiters::default();
        let mut awaits_primary = Some(now.mono + PRIMARY_TIMEOUT);
        match self.take_role(outs) {
            Role::Primary(old) => {
                self.stop_moves(now, outs);
                if matches!(new, NewRole::HandOver(_)) {
                    waiters = old.waiters;
                } else {
                    self.abandon_migration(outs);
                    self.release_clients(old.waiters, by, outs);
                }
                if !is_promoted {
                    outs.log(LogLevel::Warning, "Stepping down: this node is no longer the primary");
                    // Its last entries may never be committed, so no client may read them.
                    if self.repl.shares_data(&self.log) {
                        self.repl.copy.freshness.withhold();
                    }
                    // Other nodes may continue from its log.
                    self.log.backlog.activate();
                }
            }
            Role::Replica(old) => {
                waiters = old.take_over.map(|take_over| take_over.waiters).unwrap_or_default();
                if new == NewRole::Fenced {
                    outs.log(LogLevel::Notice, "A failover has begun: this node has disconnected from its primary, and waits for the result");
                }
            }
            Role::Recovering(old) => {
                awaits_primary = old.awaits_primary;
                // During the search, clients took this node for the primary.
                if old.search.is_some() && !is_promoted {
                    self.close_clients(by, outs);
                }
            }
        }

        // The new role begins.
        match new {
            NewRole::Primary(epoch) => self.lead(epoch, ReplId::random, waiters, now, outs),
            NewRole::Restored(epoch) => self.lead(epoch, Restoration::new_history, waiters, now, outs),
            NewRole::Replica(primary) => {
                let upstream = Some(self.follow(primary, now, outs));
                self.repl.role = Role::Replica(Replica { upstream, take_over: None, awaits_primary: None });
                self.redirect_blocked(now, outs);
            }
            NewRole::HandOver(target) => {
                let mut link = self.follow(target, now, outs);
                link.purpose = Purpose::HandOver(TakeOverRequest::Unsent);
                let take_over = Some(TakeOver { waiters, retried: false });
                self.repl.role = Role::Replica(Replica { upstream: Some(link), take_over, awaits_primary });
            }
            NewRole::Fenced => {
                self.repl.role = Role::Recovering(Recovering { awaits_primary, ..Default::default() })
            }
        }
        self.announce_role(was_primary, epoch, now);
        if epoch.is_some() {
            self.admit_used_databases(outs);
        }
        self.upstream_tick(now, outs);
        self.repl.replicas.refresh_min_replicas(now);
        outs.release_paused();
        self.repl.publish_role(&self.log, &self.clients, outs);
    }

    /// Leaves this node without a role. Closes the connections of the old one, and returns its other state.
    fn take_role(&mut self, outs: &mut Outputs) -> Role {
        self.repl.drop_upstream(outs);
        self.log.takes_effects = false;
        let old = std::mem::take(&mut self.repl.role);
        if let Role::Recovering(Recovering { search: Some(search), .. }) = &old {
            search.close(outs);
        }
        old
    }

    /// T2: starts a new segment of the log with a marker. From now on this node accepts writes and serves replicas.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn lead(
        &mut self,
        epoch: Epoch,
        draw_id: fn(&mut Rng) -> ReplId,
        waiters: Waiters,
        now: Now,
        outs: &mut Outputs,
    ) {
        self.repl.role = Role::Primary(Primary {
            waiters,
            commit_points: CommitPoints::after(&self.log),
            ..Primary::default()
        });
        self.log.takes_effects = true;
        self.repl.reads.end_requests();
        self.repl.reads.forget_log();
        self.repl.copy.note_current();
        self.release_erased_files(&self.log.lineage.clone(), self.log.end(), outs);
        self.repl.copy.founding = Founding::Permitted;
        // R1: replicas accept the new epoch when they reconnect, before they acknowledge anything of it. Those of other
        // projects also need this to receive the new id.
        self.repl.replicas.close_all(outs);
        self.end_stall_as_primary(now, outs);
        // M4: new writes build on all of the data, so the files and the replicas need what the log lacks.
        let leads_members =
            self.config.quorum_commit.is_required() || self.repl.latest_members(&self.log).is_some();
        let has_unlogged = self.repl.election.has_unlogged_changes()
            || leads_members && self.repl.election.consistency() == Consistency::Altered;
        if has_unlogged {
            outs.log(LogLevel::Warning, crate::group::UNLOGGED_CHANGES);
            self.restart_file(now, outs);
        }

        self.proxied.subscribers.note_promoted();
        self.proxied.arrivals.expect(now.mono);
        let id = draw_id(&mut self.rng);
        self.log.begin_segment(id, epoch);
        self.log.backlog.activate();
        self.log.append_marker(self.repl.election.durable().group.as_deref());
        if has_unlogged {
            let end = self.log.end_with_epoch();
            self.log.backlog.reset(end.pos);
            self.repl.election.end_unlogged_changes(end);
        }
        self.log.backlog.note_replicas(self.repl.replicas.links.any_attached(), now.mono);

        self.log.configured_at = self.log.end();
        self.repl.witnesses = Witnesses::default();
        self.commit.begin_epoch(now.mono);
        // What earlier primaries have appended is committed together with the marker.
        self.clients.changed_keys.add_all();
        if self.log.has_members() {
            self.adopt_group_setting();
        }
        self.config.replicaof = None;
        outs.log(LogLevel::Notice, format!("This node is now the primary (epoch {epoch})"));
    }

    /// Prepares to receive the log of `primary`. Returns the link to it.
    fn follow(&mut self, primary: Address, now: Now, outs: &mut Outputs) -> Box<Upstream> {
        self.repl.end_claim();
        if self.repl.election.is_removed() {
            self.repl.copy.freshness.withhold();
        }
        self.log.keep_for_primary(now.mono);
        outs.log(LogLevel::Notice, format!("Connecting to PRIMARY {primary}"));
        // In a cluster, `CONFIG REWRITE` must not write the directive: with it, the node would start as a standalone one.
        let is_in_shard = self.cluster.is_some() && self.has_state_of_shard();
        self.config.replicaof = (!is_in_shard)
            .then(|| tanist_config::PrimaryAddr { host: primary.host.clone(), port: primary.port });
        Box::new(Upstream::new(primary, &self.config, now))
    }

    /// Makes this node the primary without an election, whatever its log contains.
    pub(crate) fn promote_manually(&mut self, now: Now, outs: &mut Outputs) {
        let epoch = self.repl.election.promote_manually();
        self.change_role(NewRole::Primary(epoch), None, now, outs);
    }

    /// Follows the primary that a sentinel or an operator has named on the session `by`. If this node follows it
    /// already, it only reconnects if necessary; then this returns true.
    pub(crate) fn follow_named(
        &mut self,
        primary: Address,
        by: SessionId,
        now: Now,
        outs: &mut Outputs,
    ) -> bool {
        if !self.repl.is_following(&primary) {
            self.change_role(NewRole::Replica(primary), Some(by), now, outs);
            return false;
        }
        self.cancel_failover(Some(by), now, outs);
        self.repl.last_primary.settle();
        if let Some(up) = self.repl.role.upstream_mut() {
            up.link.reconnect_now(now.mono);
        }
        self.upstream_tick(now, outs);
        self.primary_found(now, outs);
        true
    }
}
