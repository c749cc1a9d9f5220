//! The role of a node after a start (rules T4, T5 and B5). `docs/operate/restarts.md` describes it for operators.

use super::NewRole;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{
    Configured, Files, LoadedFile, Membership, Repl, Source, Start, StartFacts, StartRole,
};
use tanist_replication::{Address, DurableRole, PersistentState};
use tanist_types::Now;

const UNCONFIRMED_RESTORE: &str = "This node has ended during a restore, before its group had the data. The group may have \
    accepted writes since, which a start would discard. To restore anyway, run `tanist restore` again. To keep the data of \
    the group, empty the directory of this node, and add it as a new one";

const PROMOTED_STANDBY: &str = "This node was promoted from a standby, so it ignores 'replicaof' and 'replica-observer'. Remove \
    them from its configuration. To make it a standby again, stop it and delete its state file";

impl Node {
    /// Continues as the node that wrote this state file. Called once, before anything else.
    pub fn restore_state(&mut self, durable: PersistentState) {
        self.identity.node_id = durable.node;
        let is_outdated = super::standby::drop_outdated_directives(&mut self.config, &durable);
        let run = self.identity.run_id;
        (self.repl, self.log) = Repl::restored(durable, run, &self.config, self.started.mono, &mut self.rng);
        self.repl.settings.has_outdated_directives = is_outdated;
    }

    /// Records that the configuration has `replicaof no one`. Called before [`Node::start_replication`].
    pub fn declare_primary(&mut self) {
        self.repl.settings.is_declared_primary = true;
    }

    /// Checks the state file and the configuration before the data is loaded.
    ///
    /// # Errors
    /// B12: if a restore has not reached the members, and no other one is requested. OB1: if the node cannot be a standby.
    pub fn check_before_loading(&self) -> Result<(), &'static str> {
        self.check_standby()?;
        self.check_earlier_restore(self.repl.has_restore_request())
    }

    /// Checks the loaded files before [`Node::start_replication`].
    ///
    /// # Errors
    /// B12: if a restore has not reached the members, and the next one was requested for other files.
    pub fn check_after_loading(&self) -> Result<(), &'static str> {
        self.check_earlier_restore(self.repl.is_restore_requested())
    }

    fn check_earlier_restore(&self, is_repeated: bool) -> Result<(), &'static str> {
        let is_unconfirmed =
            self.repl.election.durable().has_unconfirmed_restore(self.config.cluster_enabled);
        if is_unconfirmed && !is_repeated { Err(UNCONFIRMED_RESTORE) } else { Ok(()) }
    }

    /// Resumes the stored role, or starts to search for one. Called once, after the data is loaded.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn start_replication(&mut self, now: Now, outs: &mut Outputs) {
        self.log.is_starting = false;
        self.start_users(outs);
        self.repl.election.set_standby(self.repl.is_standby());
        if self.repl.settings.has_outdated_directives {
            outs.log(LogLevel::Warning, PROMOTED_STANDBY);
        }
        self.repl.drop_outdated_request(outs);
        let is_requested = self.repl.is_restore_requested();
        let is_snapshot = matches!(self.repl.copy.loaded_file, LoadedFile::Snapshot(_));
        if self.repl.election.precedes_restore(&self.log.lineage, is_snapshot) {
            self.confine_ledger(outs);
        }
        if !is_requested {
            self.disown_foreign_files(outs);
        }
        self.repl.drop_ended_members(&mut self.log, &self.config, &mut self.rng);
        let log = self.repl.loaded_log(&self.log, &self.config);
        self.repl.check_files(&self.log, &self.config);
        self.adopt_stored_setting();
        if self.config.replicaof.is_none() {
            self.repl.check_loaded_members(&self.log);
            if self.repl.awaits_group(&self.log) {
                self.repl.election.await_assignment();
            }
            if !self.is_replica() && !self.repl.election.is_primary() {
                self.take_role(outs);
            }
        }
        let start = Start::decide(&StartFacts {
            stored: self.repl.election.durable(),
            log,
            files: self.repl.restore.files,
            configured: match &self.config.replicaof {
                Some(at) if self.repl.is_standby() => {
                    Configured::Observed(Address { host: at.host.clone(), port: at.port })
                }
                Some(at) => Configured::Primary(Address { host: at.host.clone(), port: at.port }),
                None if self.repl.settings.is_declared_primary => Configured::NoOne,
                None => Configured::Nothing,
            },
            shard: self.shard_at_start(),
            membership: self.repl.membership(&self.log),
            is_restore_requested: is_requested,
            is_standalone: !self.is_replica(),
            may_lead_unelected: self.repl.may_lead_unelected(&self.log),
        });
        self.repl.election.lower_standing(start.standing);
        match start.role {
            StartRole::Restore => self.restore(None, now, outs),
            StartRole::ServeBackup => self.serve_backup(now, outs),
            StartRole::LeadShard => self.promote_manually(now, outs),
            StartRole::JoinShard => self.start_in_shard(now, outs),
            StartRole::FollowStored(primary) => self.change_role(NewRole::Replica(primary), None, now, outs),
            StartRole::FollowConfigured(primary) => self.follow_configured(primary, now, outs),
            StartRole::Observe(first) => self.observe_group(first, None, now, outs),
            StartRole::Search(configured) => {
                self.repl.election.forget_primary();
                self.begin_search(configured, now, outs);
            }
            StartRole::Standalone => {
                self.repl.copy.note_current();
                self.repl.mark_loaded_snapshot(&mut self.log);
                self.log.backlog.note_replicas(self.repl.replicas.links.any_attached(), now.mono);
            }
        }
        self.keep_replaced_snapshot(outs);
        self.repl.replicas.refresh_min_replicas(now);
        self.after_replication(now, outs);
    }

    pub(super) fn follow_configured(&mut self, primary: Address, now: Now, outs: &mut Outputs) {
        let is_new = self.repl.election.durable().role != DurableRole::Replica(primary.clone());
        let starts_over = is_new && self.repl.is_restored_alone(&self.log);
        let source = is_new.then(|| self.prepare_for_new_primary());
        if source == Some(Source::Any) {
            self.repl.election.leave_group();
        }
        // A starting node has served no client as the primary.
        if !self.is_replica() {
            self.take_role(outs);
        }
        self.repl.election.follow_manually(&primary);
        if starts_over {
            self.abandon_restore("the configuration names a primary", outs);
        }
        self.change_role(NewRole::Replica(primary), None, now, outs);
        if let Some(source) = source {
            self.repl.accept_source(source);
        }
    }

    /// R8: returns whose log this node accepts from a primary that an operator names. With that of another group, a
    /// member would vote without what it has acknowledged.
    pub(crate) fn prepare_for_new_primary(&mut self) -> Source {
        match self.repl.membership(&self.log) {
            Membership::Member => return Source::Group,
            // Its primary may have added it already.
            Membership::Learner => self.identity.node_id = self.repl.election.renew_id(&mut self.rng),
            Membership::None | Membership::Unknown | Membership::Alone => {}
        }
        Source::Any
    }

    /// B4: a member that starts with the data of another group continues as a new node, which is not elected.
    fn disown_foreign_files(&mut self, outs: &mut Outputs) {
        if self.repl.has_foreign_files(&self.log) {
            self.identity.node_id = self.repl.election.renew_id(&mut self.rng);
            let text = "The data files are not from this node's group, so it joins that group as a new node. To make \
                        them the data of the group, see 'tanist restore --help'";
            outs.log(LogLevel::Warning, text);
        }
    }

    /// Becomes the primary with a backup: the operator replaced the snapshot file or cut a flush off the append-only file
    /// while the node was down, so that data is served although replicas have newer data. Sentinels that have elected
    /// another primary since are overridden only by an explicit restore.
    fn serve_backup(&mut self, now: Now, outs: &mut Outputs) {
        let what = match self.repl.restore.files {
            Files::Cut => "The flush that emptied this node was cut off its append-only file",
            _ => "The snapshot file is not the one that this node saved",
        };
        outs.log(
            LogLevel::Warning,
            format!("{what}: it serves that data as the primary, and replicas copy it"),
        );
        if !self.repl.election.durable().is_watched() {
            return self.restore(None, now, outs);
        }
        self.promote_manually(now, outs);
        self.found_again(outs);
    }
}
