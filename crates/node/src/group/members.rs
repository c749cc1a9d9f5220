//! Changes the members of a group with quorum commit. They are entries of the log.

use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{Founding, QuorumStatus};
use tanist_replication::{Consistency, Members, MembersEntry};
use tanist_types::{Epoch, Now, ReplId};

impl Node {
    /// Tends the members of a primary: founds the group if an operator has asked for it, and adds its nodes one after the
    /// other.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn tend_members(&mut self, now: Now, outs: &mut Outputs) {
        if self.is_replica() || self.is_log_frozen() || self.is_loading() || self.saving.reloading.is_some() {
            return;
        }
        self.commit.excuse_own_stall(now.mono);
        match self.log.members() {
            None if self.config.quorum_commit && self.repl.copy.founding == Founding::Permitted => {
                self.spread_unlogged_changes(now, outs);
                let members = Members::founded_by(self.copies().own_membership(), None);
                self.set_members(Some(members), outs);
                self.commit.begin_epoch(now.mono);
            }
            None => return,
            Some(_) => {
                let (copies, uses_witnesses) =
                    (self.repl.copies(&self.log), self.config.quorum_commit_witnesses);
                self.commit.in_sync.watch_own_disk(copies, self.log.file.is_slow, now.mono);
                let mates = self.cluster.as_ref().map(|cluster| &cluster.mates);
                // A suspended script or transaction has passed `min-replicas-to-write`, and may still write.
                let next = self
                    .commit
                    .in_sync
                    .next_members(copies, self.config.min_replicas_to_write > 0, now.mono)
                    .filter(|_| !self.scripting.is_suspended());
                let next =
                    next.or_else(|| self.commit.quorum.next_members(copies, uses_witnesses, mates, now.mono));
                // M5: with its present state file, a sole member would resume alone after a restart.
                let is_alone = self.log.members().is_some_and(|members| members.nodes().len() == 1);
                let is_unsaved = self.repl.state_is_pending() || self.repl.disk.state_error.is_some();
                if let Some(members) = next.filter(|next| !(is_alone && is_unsaved && next.nodes().len() > 1))
                {
                    self.change_members(members, outs);
                }
            }
        }
        self.repl.update_roster(&mut self.log);
        if self.pings_replicas() {
            self.repl.log_commit_point(&mut self.log, now.mono);
        }
        if self.commit.quorum.refresh(
            self.repl.copies(&self.log),
            self.config.quorum_commit_witnesses,
            now.mono,
        ) {
            let fate = if self.awaits_majority() { "wait" } else { "are refused" };
            let remedy = match self.cluster {
                Some(_) => "this node CLUSTER FAILOVER TAKEOVER",
                None => "a sentinel SENTINEL FAILOVER <group> ACCEPT-LOSS",
            };
            let advice = match self.copies().awaits_resyncs(now.mono) {
                true => "It returns when their full resyncs end".to_owned(),
                false => format!("Start the missing ones. If they are gone for good, send {remedy}"),
            };
            let absent = self.copies().absent_members(now.mono);
            let absent = if absent.is_empty() { absent } else { format!(" ({absent})") };
            outs.log(
                LogLevel::Warning,
                format!("The majority of the members is lost{absent}: commands for data {fate}. {advice}."),
            );
            self.commit.close_held_sessions();
        }
    }

    /// Puts the next list of members into force.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn change_members(&mut self, members: Members, outs: &mut Outputs) {
        let was_refused = self.refuses_single_copy();
        self.set_members(Some(members), outs);
        if !was_refused && self.refuses_single_copy() {
            self.commit.close_held_sessions();
        }
    }

    /// WI6: a new primary of two data nodes continues without the other one, which the leader has not found working.
    pub(super) fn drop_other_node(&mut self, outs: &mut Outputs) {
        let own = self.repl.election.durable().node;
        let Some(members) = self.log.members().filter(|all| all.has_witnesses() && all.nodes().len() == 2)
        else {
            return;
        };
        let other = members.nodes().iter().map(|member| member.id).find(|id| *id != own);
        if members.dropped() != other {
            self.change_members(members.with_dropped(other), outs);
        }
    }

    /// Whether a write would be committed with a single copy, although `min-replicas-to-write` demands more. The lag of a
    /// dropped replica may still be within `min-replicas-max-lag`, and so may that of a successor that does not count yet.
    pub(crate) fn refuses_single_copy(&self) -> bool {
        self.config.min_replicas_to_write > 0
            && self.config.min_replicas_max_lag > 0
            && (self.copies().is_only_copy() || self.copies().awaits_successor())
    }

    /// M3: if the data of this primary has changes that are not in its log, the replicas get them with a full resync.
    fn spread_unlogged_changes(&mut self, now: Now, outs: &mut Outputs) {
        if self.repl.election.consistency() == Consistency::Altered {
            outs.log(LogLevel::Warning, super::UNLOGGED_CHANGES);
            let id = ReplId::random(&mut self.rng);
            self.repl.rename_history(id, &mut self.log, outs);
            // The files have the changes that were only copied, and the new name ends the mark of their base.
            if self.repl.election.has_unlogged_changes() {
                self.restart_file(now, outs);
            }
            self.repl.election.end_unlogged_changes(self.log.end_with_epoch());
        }
    }

    /// Returns this node's part in quorum commit, for programs that embed the node.
    #[must_use]
    pub fn quorum_status(&self) -> QuorumStatus<'_> {
        self.repl.quorum_status(&self.log, &self.commit)
    }

    /// Sets `quorum-commit` as in the log: the setting belongs to the group.
    pub(crate) fn adopt_group_setting(&mut self) {
        self.config.quorum_commit = self.log.has_members();
        self.repl.settings.wants_quorum = self.config.quorum_commit;
    }

    /// Turns `quorum-commit-forming` off once no node can commit an entry alone, or if this node is in a group that is not
    /// new: one that serves data without quorum commit, or that has elected the last one of several members.
    pub(crate) fn end_forming(&mut self) {
        let is_old = || {
            let has_elected = self.repl.election.durable().vote.accepted > Epoch::ZERO;
            match self.log.lineage.members() {
                Some(members) => has_elected && !members.is_founding(),
                None => (has_elected || self.repl.is_fresh_replica()) && self.data.total_keys() > 0,
            }
        };
        if self.config.quorum_commit_forming && (self.repl.needs_confirmation(&self.log) || is_old()) {
            self.config.quorum_commit_forming = false;
        }
    }

    /// Turns `quorum-commit` on if the files of this start list members. Otherwise the configuration decides.
    pub(crate) fn adopt_stored_setting(&mut self) {
        if self.repl.latest_members(&self.log).is_some() {
            (self.config.quorum_commit, self.repl.settings.wants_quorum) = (true, true);
        }
    }

    /// `CONFIG SET quorum-commit yes` starts a new group.
    pub(crate) fn begin_group(&mut self, now: Now, outs: &mut Outputs) {
        if self.repl.awaits_group(&self.log) {
            self.repl.copy.founding = Founding::Permitted;
            // In a cluster, other nodes of its shard may have the data.
            if self.repl.is_without_role() && self.cluster.is_none() {
                self.promote_manually(now, outs);
            }
        }
    }

    /// An operator has accepted the loss of what other members have: this node founds the group again, and the others
    /// join it.
    pub(crate) fn found_again(&mut self, outs: &mut Outputs) {
        let known = self.log.members().cloned();
        if known.is_some() || self.config.quorum_commit {
            self.become_sole_member(known.as_ref(), outs);
        }
    }

    /// ID4: replaces the `former` members by this node alone. That gives up what only they have, so a generation begins.
    pub(crate) fn become_sole_member(&mut self, former: Option<&Members>, outs: &mut Outputs) {
        self.repl.election.begin_generation(&mut self.rng);
        self.set_members(Some(Members::founded_by(self.copies().own_membership(), former)), outs);
    }

    /// Turns quorum commit off. ID4: members that miss that could elect one of them, so a generation begins.
    pub(crate) fn end_quorum_commit(&mut self, outs: &mut Outputs) {
        let generation = self.repl.election.begin_logged_generation(&mut self.rng);
        // The sentinels of a cluster do not store it.
        if (generation.is_none() || self.cluster.is_some()) && !self.commit.quorum.has_settled_majority() {
            outs.log(
                LogLevel::Warning,
                "Members that are down now still form a majority. Start them only while this node runs, or delete their \
                 files first: they could otherwise elect one of them, without the writes from now on.",
            );
        }
        self.set_members(None, outs);
        if let Some(entry) = generation {
            self.log.append(&entry);
            self.repl.publish_role(&self.log, &self.clients, outs);
        }
    }

    /// Puts a list of members into force, or ends quorum commit.
    pub(crate) fn set_members(&mut self, members: Option<Members>, outs: &mut Outputs) {
        self.log.backlog.activate();
        let news = match &members {
            Some(members) => self.copies().news(members),
            None => Some((
                LogLevel::Notice,
                "Quorum commit has ended: a failover can lose acknowledged writes".into(),
            )),
        };
        news.into_iter().for_each(|(level, text)| outs.log(level, text));
        let mut entry = Vec::new();
        MembersEntry(members.clone()).put(&mut entry);
        self.log.append(&entry);
        self.log.lineage.set_members(members);
        self.repl.note_members(&self.log);
        self.log.configured_at = self.log.end();
        self.commit.note_members_changed();
        self.repl.mark_dirty();
    }
}
