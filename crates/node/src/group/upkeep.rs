//! Brings the components of the node into agreement after a step of replication.
//!
//! An input changes a link, a file or the role, and then calls [`Node::after_replication`]. Its phases derive everything else,
//! so no input needs to know which of them it concerns. Each phase reads the results of those before it.

use crate::log::file::Stage;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use tanist_config::PrimaryAddr;
use tanist_replication::Observer;
use tanist_types::{Mono, Now};

impl Node {
    /// Calls [`Node::after_replication`] if the step has changed anything that concerns it.
    #[inline]
    pub(crate) fn follow_replication(&mut self, now: Now, outs: &mut Outputs) {
        if self.repl.is_dirty() {
            self.repl.state_file.retry_at = Mono::ZERO;
            self.after_replication(now, outs);
        } else if !self.repl.has_published(&self.log, &self.commit, &self.clients) {
            self.after_replication(now, outs);
        }
    }

    /// Runs all phases.
    pub(crate) fn after_replication(&mut self, now: Now, outs: &mut Outputs) {
        // A change by one of the phases leads to another run in the next step.
        self.repl.mark_clean();
        // Before the role's duties, because the end of a copy closes the link that it has used.
        self.end_waits_of_start(now, outs);
        self.tend_follower(outs);
        // Before the members, because the majority counts this node's own copy.
        self.tend_own_copy(now, outs);
        self.tend_primary(now, outs);
        // After the members, on which the settings with `auto` depend.
        self.follow_group_settings(now, outs);
        // Last, so that replicas, the state file and the sentinels get the entries and changes of all phases in this step.
        self.pass_on_changes(now, outs);
    }

    /// Ends the waits that a start or a restore has begun, once the node has a role, a primary or replicas.
    fn end_waits_of_start(&mut self, now: Now, outs: &mut Outputs) {
        if self.repl.last_primary.is_forgotten() {
            self.repl.expect_writers(now.mono);
        }
        self.repl.track_last_primary(&self.log, outs);
        self.track_declaration();
        self.watch_restore(now, outs);
        self.repl.track_restore(now);
        self.repl.track_copies(now, outs);
    }

    /// Stores whose log a replica has, while its link is up.
    fn tend_follower(&mut self, outs: &mut Outputs) {
        let is_standby = self.repl.is_standby();
        let Some(mut follower) = self.repl.as_follower() else { return };
        follower.enter_group();
        if is_standby && let Some(found) = follower.note_observed_primary() {
            outs.log(LogLevel::Notice, format!("This standby has found the primary of its group at {found}"));
            self.config.replicaof = Some(PrimaryAddr { host: found.host, port: found.port });
        }
        follower.restrict_source();
        follower.drop_stored_members(&self.log);
    }

    /// Records how far the group can rely on this node, and which replicas have missed a write of it.
    fn tend_own_copy(&mut self, now: Now, outs: &mut Outputs) {
        self.repl.note_departures(&self.log);
        self.repl.track_durability(&self.log, &self.config, now);
        if self.log.file.stage == Stage::Planned && self.log.rewrites.last_ok && self.log.has_members() {
            // After a full resync, the majority may wait for the new base file.
            self.rewrite_if_due(now, outs);
        }
        self.repl.track_departure(&self.log, now.mono);
    }

    /// Logs what a primary decides about its group, and then serves the clients that have waited for the majority.
    fn tend_primary(&mut self, now: Now, outs: &mut Outputs) {
        if self.is_replica() {
            return;
        }
        self.tend_members(now, outs);
        if self.has_standby()
            && self.pings_replicas()
            && let Some(mut primary) = self.repl.as_primary()
        {
            primary.log_nodes(&mut self.log);
        }
        self.tend_waiting_clients(now, outs);
    }

    fn has_standby(&self) -> bool {
        let links = &self.repl.replicas.links;
        links.has_observers()
            && links
                .observers()
                .any(|(_, link)| link.info.observer == Some(Observer::Standby) && link.is_online())
    }

    /// Applies the settings that follow from the role or have arrived in the log.
    fn follow_group_settings(&mut self, now: Now, outs: &mut Outputs) {
        self.review_reads(outs);
        self.end_forming();
        self.tend_settings(now, outs);
    }

    /// Replies to the requests whose state is durable, sends new entries, writes the state file, and publishes the state.
    fn pass_on_changes(&mut self, now: Now, outs: &mut Outputs) {
        // A promotion among them appends a marker.
        if self.repl.election.has_waiters() {
            let granted = self.repl.election.granted_now();
            self.apply_granted(granted, now, outs);
        }
        if self.repl.replicas.sent_up_to != self.log.end() {
            self.repl.replicas.send_to_all(&mut self.log, &mut self.stats, now, outs);
        }
        self.repl.write_state_if_due(&self.log, now, outs);
        // The published state shows how long that write has been running, and whether a shutdown requests a switchover.
        self.track_disk(now, outs);
        let is_stopping = self.shutdown.awaits_switchover() && !self.awaits_second_copy();
        if let Some(primary) = self.repl.role.primary_mut() {
            primary.handover.shutdown =
                self.shutdown.running.as_ref().filter(|_| is_stopping).map(|ending| ending.request);
        }
        self.repl.publish_state(&self.log, &self.commit, &self.clients, outs);
    }
}
