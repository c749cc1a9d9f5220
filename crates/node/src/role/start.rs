//! Collects the facts of a start, and carries out what [`tanist_recovery::start`](mod@tanist_recovery::start) decides.

use super::NewRole;
use super::shard::OldData;
use crate::group_settings::Source as SettingSource;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{Membership, NoOneLine, Repl, Source};
use tanist_config::choice::QuorumCommit;
use tanist_recovery::Reason;
use tanist_recovery::start::{
    Config, Declaration, Facts, Files, Repair, Role, StoredShard, check_restore, may_start, start,
};
use tanist_replication::{Address, DurableRole, PersistentState};
use tanist_types::Now;

const PROMOTED_STANDBY: &str = "This node was promoted from a standby, so it ignores 'replicaof' and 'replica-observer'. Remove \
    them from its configuration. To make it a standby again, stop it and delete its state file";

impl Node {
    /// Continues as the node that wrote this state file. Called once, before anything else.
    pub fn restore_state(&mut self, mut durable: PersistentState) {
        durable.process.secret = durable.process.secret.or(self.repl.election.durable().process.secret);
        self.identity.node_id = durable.node;
        let is_outdated = super::standby::drop_outdated_directives(&mut self.config, &durable);
        let run = self.identity.run_id;
        (self.repl, self.log) = Repl::restored(durable, run, &self.config, self.started.mono, &mut self.rng);
        self.repl.settings.has_outdated_directives = is_outdated;
    }

    /// Records that the configuration has `replicaof no one`. Called before [`Node::start_replication`].
    pub fn declare_primary(&mut self) {
        self.repl.settings.no_one = NoOneLine::Decides;
    }

    /// Returns whether the configuration of this start has `replicaof no one`.
    pub(crate) fn is_declared_primary(&self) -> bool {
        self.repl.settings.no_one != NoOneLine::Absent
    }

    /// Records that `replicaof no one` has had its effect, once the node has a role. A start that ends before must not use it up.
    pub(crate) fn track_declaration(&mut self) {
        let has_role = !matches!(self.repl.role, crate::replication::Role::Recovering(_));
        if self.is_declared_primary() && has_role && !self.log.is_starting {
            self.repl.election.note_declaration(Declaration::Used);
        }
    }

    /// Checks the state file and the configuration before the data is loaded.
    ///
    /// # Errors
    /// The text for the log, if the node must not start.
    pub fn check_before_loading(&self) -> Result<(), String> {
        let stored = self.repl.election.durable().facts();
        may_start(Some(&stored).filter(|stored| stored.has_dependents()), &self.config_at_start())
            .map_err(sentences)
    }

    /// Checks the loaded files before [`Node::start_replication`].
    ///
    /// # Errors
    /// The text for the log, if the node must not start.
    pub fn check_after_loading(&self) -> Result<(), String> {
        let (stored, config) = (self.repl.election.durable().facts(), self.config_at_start());
        check_restore(&stored, &config, self.repl.is_restore_requested()).map_err(sentences)
    }

    /// Makes the repairs and takes the role that the start decides. Called once, after the data is loaded.
    pub fn start_replication(&mut self, now: Now, outs: &mut Outputs) {
        self.log.is_starting = false;
        self.repl.election.set_standby(self.repl.is_standby());
        if self.repl.settings.has_outdated_directives {
            outs.log(LogLevel::Warning, PROMOTED_STANDBY);
        }
        self.repl.drop_ended_members(&mut self.log, &self.config, &mut self.rng);
        let start = start(self.facts_of_start());
        let source = match start.role {
            Role::Restore | Role::ServeBackup => SettingSource::Backup,
            Role::Standalone | Role::LeadShard if start.files == Files::Replaced => SettingSource::Backup,
            Role::Standalone | Role::LeadShard if self.repl.election.durable().log.identity.is_none() => {
                SettingSource::Alone
            }
            _ => SettingSource::Past,
        };
        self.take_loaded_settings(source, now, outs);
        if matches!(start.role, Role::Restore) {
            self.replace_settings_of_backup();
        }
        self.repl.end_loading(&start, &self.log, &self.config);
        if !self.is_declared_primary() {
            self.repl.election.note_declaration(Declaration::Unused);
        }
        self.adopt_stored_setting();
        // A standalone node takes part in no election.
        let is_standalone = matches!(start.role, Role::Standalone | Role::Newcomer);
        let level = if is_standalone { LogLevel::Verbose } else { LogLevel::Notice };
        for repair in start.repairs {
            log_reason(repair, level, outs);
            self.repair(repair, outs);
        }
        log_reason(start.why, level, outs);
        self.repl.expect_writers(now.mono);
        self.take_first_role(start.role, now, outs);
        self.keep_replaced_snapshot(outs);
        self.repl.replicas.refresh_min_replicas(now);
        self.after_replication(now, outs);
    }

    fn facts_of_start(&self) -> Facts {
        let shard_in_map = self.cluster.as_ref().map(|cluster| cluster.core.place().shard);
        Facts {
            stored: self.repl.election.durable().facts(),
            config: self.config_at_start(),
            log: self.repl.loaded_log(&self.log, &self.config),
            shard: self.shard_at_start(),
            stored_shard: match self.repl.stored_shard() {
                None => StoredShard::None,
                stored if stored == shard_in_map => StoredShard::Same,
                Some(_) => StoredShard::Other,
            },
            is_primary: !self.is_replica(),
            standing: self.repl.election.standing(),
            awaits_group: self.repl.awaits_group(&self.log),
            is_sole_member: self.repl.is_sole_member(&self.log),
            has_auto_members: self.has_auto_members(),
            had_files: self.repl.latest_members(&self.log).is_some_and(|list| list.had_files()),
        }
    }

    fn config_at_start(&self) -> Config {
        Config {
            primary: self
                .config
                .replicaof
                .as_ref()
                .map(|at| Address { host: at.host.clone(), port: at.port }),
            is_declared_primary: self.is_declared_primary(),
            is_standby: self.config.replica_observer,
            is_cluster: self.config.cluster_enabled,
            has_quorum_commit: self.config.quorum_commit.is_required(),
            is_auto: self.config.quorum_commit == QuorumCommit::Auto,
            never_times_out: self.config.primary_resume_timeout == 0,
            has_chosen_timeout: self.config.is_chosen("primary-resume-timeout"),
            syncs_each_write: self.config.syncs_each_write(),
        }
    }

    fn repair(&mut self, repair: Repair, outs: &mut Outputs) {
        match repair {
            Repair::DropRestoreRequest => self.repl.election.drop_restore_request(),
            Repair::IgnoreDeclaration => self.repl.settings.no_one = NoOneLine::Leftover,
            Repair::ConfineMoves => self.confine_ledger(outs),
            Repair::RenewId => self.identity.node_id = self.repl.election.renew_id(&mut self.rng),
            Repair::DistrustFile => self.repl.election.stop_relying_on_disk(),
            Repair::WithholdData => self.repl.copy.freshness.withhold(),
            Repair::AwaitMembers | Repair::AwaitGroup => {
                self.repl.election.step_down();
                self.take_role(outs);
            }
            // `end_loading` has stored the floor and the standing that these have led to.
            Repair::VoteAfterShutdown
            | Repair::VoteWithSyncedFile
            | Repair::MarkBlank
            | Repair::MarkOlderThanResync
            | Repair::MarkBehindShard => {}
            // It only warns.
            Repair::IgnoreBackup => {}
        }
    }

    fn take_first_role(&mut self, role: Role, now: Now, outs: &mut Outputs) {
        match role {
            Role::Standalone | Role::Newcomer => {
                if role == Role::Newcomer {
                    self.await_former_group(now);
                }
                self.repl.copy.note_current();
                self.repl.mark_loaded_snapshot(&mut self.log);
                self.log.backlog.note_replicas(self.repl.replicas.links.any_attached(), now.mono);
            }
            Role::Restore => self.restore(None, now, outs),
            Role::ServeBackup => {
                self.promote_manually(now, outs);
                self.found_again(outs);
            }
            Role::LeadShard => self.promote_manually(now, outs),
            Role::LeadMigratedShard => {
                self.lead_unelected(now, outs);
                // The snapshot of Redis may have no position, with which it would lose the election after a crash.
                self.saving.scheduled |= !self.config.appendonly;
            }
            Role::FollowStored(primary) => self.change_role(NewRole::Replica(primary), None, now, outs),
            Role::FollowUnconfirmed(primary) => {
                self.change_role(NewRole::Replica(primary), None, now, outs);
                self.repl.last_primary.await_confirmation(now.mono);
            }
            Role::FollowConfigured(primary) => self.follow_configured(primary, now, outs),
            Role::Observe(first) => self.observe_group(first, None, now, outs),
            Role::AwaitElection { logs_data, was_primary } => {
                if logs_data {
                    self.begin_log_of_data();
                }
                self.repl.election.forget_primary();
                self.repl.election.await_assignment();
                self.change_role(NewRole::Fenced, None, now, outs);
                self.repl.copy.freshness.withhold();
                if let Some(cluster) = self.cluster.as_mut().filter(|_| was_primary) {
                    cluster.core.promoted(self.repl.election.durable().vote.accepted, now);
                }
            }
            Role::LeaveShard { logs_data } => {
                if logs_data {
                    self.begin_log_of_data();
                }
                self.quit_shard(OldData::Kept, now, outs);
            }
            Role::DeleteCopy => self.quit_shard(OldData::Deleted, now, outs),
            Role::Search { configured, patience } => {
                self.repl.election.forget_primary();
                self.take_role(outs);
                self.repl.begin_search(configured, patience, &self.config, &self.log, now);
                self.search_role(now, outs);
            }
        }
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
}

/// Logs a reason, as a warning if it has a remedy.
fn log_reason(reason: impl Reason, level: LogLevel, outs: &mut Outputs) {
    outs.log(if reason.remedy().is_some() { LogLevel::Warning } else { level }, sentences(reason));
}

fn sentences(reason: impl Reason) -> String {
    let mut text = reason.message().to_owned();
    text[..1].make_ascii_uppercase();
    match reason.remedy() {
        Some(remedy) => format!("{text}. {remedy}"),
        None => text,
    }
}
