//! The role of a node after a start (rules T4, T5 and B5). `docs/operate/restarts.md` describes it for operators.

use super::NewRole;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::LoadedFile;
use crate::replication::{Files, Membership, Repl, Source};
use tanist_replication::{Address, DurableRole, PersistentState};
use tanist_types::Now;

const UNCONFIRMED_RESTORE: &str = "This node has ended during a restore, before its group had the data. The group may have \
    accepted writes since, which a start would discard. To restore anyway, run `tanist restore` again. To keep the data of \
    the group, empty the directory of this node, and add it as a new one";

impl Node {
    /// Continues as the node that wrote this state file. Called once, before anything else.
    pub fn restore_state(&mut self, durable: PersistentState) {
        self.identity.node_id = durable.node;
        let run = self.identity.run_id;
        (self.repl, self.log) = Repl::restored(durable, run, &self.config, self.started.mono, &mut self.rng);
    }

    /// Records that the configuration has `replicaof no one`. Called before [`Node::start_replication`].
    pub fn declare_primary(&mut self) {
        self.repl.settings.is_declared_primary = true;
    }

    /// Checks the state file before the data is loaded.
    ///
    /// # Errors
    /// B12: if a restore has not reached the members, and no other one is requested.
    pub fn check_before_loading(&self) -> Result<(), &'static str> {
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
        let configured =
            self.config.replicaof.as_ref().map(|p| Address { host: p.host.clone(), port: p.port });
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
        self.repl.check_files(&self.log, &self.config);
        self.adopt_stored_setting();
        if configured.is_none() {
            self.repl.check_loaded_members(&self.log);
            if self.repl.awaits_group(&self.log) {
                self.repl.election.await_assignment();
            }
            if !self.is_replica() && !self.repl.election.is_primary() {
                self.take_role(outs);
            }
        }
        let stored = self.repl.election.durable();
        let (role, grouped) = (stored.role.clone(), stored.group.is_some());
        let declared = self.repl.settings.is_declared_primary;
        let (watched, had_replicas) = (self.repl.is_watched(), !stored.peers.replicas().is_empty());
        let membership = self.repl.membership(&self.log);
        let is_shard = self.cluster.as_ref().is_some_and(|cluster| cluster.found.map);
        let restored = match self.repl.restore.files {
            // A file can be replaced by mistake, so other members give up committed writes only on request.
            Files::Replaced => {
                self.repl.may_lead_unelected(&self.log) || !watched && membership == Membership::Unknown
            }
            Files::Cut => !watched && membership == Membership::None,
            Files::Own | Files::Complete | Files::WithoutState => false,
        };
        match (role, configured) {
            _ if is_requested => self.restore(None, now, outs),
            _ if self.start_in_shard(now, outs) => {}
            // A standalone replica is not part of the shard, so it cannot have taken over the slots.
            (DurableRole::Primary | DurableRole::Idle, None) if self.is_replica() && is_shard && !grouped => {
                self.promote_manually(now, outs)
            }
            // The sentinels' last decision counts more than an older configuration file.
            (DurableRole::Replica(primary), None) if !declared => {
                self.change_role(NewRole::Replica(primary), None, now, outs)
            }
            (DurableRole::Replica(primary), Some(_)) if grouped => {
                self.change_role(NewRole::Replica(primary), None, now, outs)
            }
            (DurableRole::Replica(_), Some(primary)) => self.follow_configured(primary, now, outs),
            // The configured primary may have become a replica of this node.
            (DurableRole::Primary, Some(primary)) if had_replicas && self.is_replica() => {
                self.begin_search(Some(primary), now, outs)
            }
            (_, Some(primary)) if !watched || !self.is_replica() => {
                self.follow_configured(primary, now, outs)
            }
            (DurableRole::Primary, None) if restored && self.is_replica() => {
                self.serve_backup(watched, now, outs)
            }
            (_, configured) if self.is_replica() => {
                self.repl.election.forget_primary();
                self.begin_search(configured, now, outs);
            }
            _ => {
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
    /// another primary since (`watched`) are overridden only by an explicit restore.
    fn serve_backup(&mut self, watched: bool, now: Now, outs: &mut Outputs) {
        let what = match self.repl.restore.files {
            Files::Cut => "The flush that emptied this node was cut off its append-only file",
            _ => "The snapshot file is not the one that this node saved",
        };
        outs.log(
            LogLevel::Warning,
            format!("{what}: it serves that data as the primary, and replicas copy it"),
        );
        if !watched {
            return self.restore(None, now, outs);
        }
        self.promote_manually(now, outs);
        self.found_again(outs);
    }
}
