//! The role of a node after a start (rules T4 and T5). `docs/operate/restarts.md` describes it for operators.

use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{Repl, Source};
use tanist_replication::{Address, DurableRole, PersistentState};
use tanist_types::Now;

impl Node {
    /// Continues as the node that wrote this state file. Called once, before anything else.
    pub fn restore_state(&mut self, durable: PersistentState) {
        self.identity.node_id = durable.node;
        let run = self.identity.run_id;
        (self.repl, self.log) = Repl::restored(durable, run, &self.config, self.started.mono, &mut self.rng);
        self.refresh_gates();
    }

    /// Records that the configuration has `replicaof no one`. Called before [`Node::start_replication`].
    pub fn declare_primary(&mut self) {
        self.repl.declared_primary = true;
    }

    /// Resumes the stored role, or starts to search for one. Called once, after the data is loaded.
    pub fn start_replication(&mut self, now: Now, outs: &mut Outputs) {
        let configured =
            self.config.replicaof.as_ref().map(|p| Address { host: p.host.clone(), port: p.port });
        let restored = self.repl.check_snapshot_file();
        self.repl.return_vote(&self.log);
        if configured.is_none() && self.repl.awaits_group(&self.log) {
            self.repl.election.await_assignment();
        }
        let stored = self.repl.election.durable();
        let (role, grouped) = (stored.role.clone(), stored.group.is_some());
        let declared = self.repl.declared_primary;
        let watched = grouped || !stored.peers.sentinels().is_empty();
        // With quorum commit, sentinels may have elected another primary: this one must not commit alone.
        let restored = restored && !(watched && stored.lineage.members().is_some_and(|m| m.majority() > 1));
        match (role, configured) {
            // The sentinels' last decision counts more than an older configuration file.
            (DurableRole::Replica(primary), None) if !declared => self.follow(primary, now, outs),
            (DurableRole::Replica(primary), Some(_)) if grouped => self.follow(primary, now, outs),
            (DurableRole::Replica(_), Some(primary)) => self.follow_configured(primary, now, outs),
            (_, Some(primary)) if !watched || !self.is_replica() => {
                self.follow_configured(primary, now, outs)
            }
            (DurableRole::Primary, None) if restored && self.is_replica() => self.serve_backup(now, outs),
            (_, configured) if self.is_replica() => {
                self.repl.election.forget_primary();
                self.begin_search(configured, now, outs);
            }
            _ => {}
        }
        outs.refresh_gates();
        self.repl.refresh_min_replicas(now);
        self.after_replication(now, outs);
    }

    fn follow_configured(&mut self, primary: Address, now: Now, outs: &mut Outputs) {
        let is_new = self.repl.election.durable().role != DurableRole::Replica(primary.clone());
        self.repl.election.follow_manually(&primary);
        self.follow(primary, now, outs);
        if is_new {
            self.repl.accept_source(Source::Any);
        }
    }

    /// Becomes the primary with a restored backup: the operator replaced the snapshot file while the node was down, so
    /// that data is served although replicas have newer data.
    fn serve_backup(&mut self, now: Now, outs: &mut Outputs) {
        outs.log(
            LogLevel::Warning,
            "The snapshot file is not the one that this node saved: it serves that data as the primary, and replicas \
             copy it",
        );
        let epoch = self.repl.election.promote_manually();
        self.become_primary(epoch, now, outs);
        self.found_again(outs);
    }
}
