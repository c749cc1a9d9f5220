//! Changes the members of a group with quorum commit. They are entries of the log.

use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{Founding, QuorumStatus};
use tanist_config::choice::QuorumCommit;
use tanist_protocol::Note;
use tanist_recovery::Reason;
use tanist_recovery::members::Why;
use tanist_replication::{Consistency, Members, Sizing};
use tanist_types::{Epoch, Now, ReplId};

/// The body of the note that ends quorum commit.
const NO_MEMBERS: &str = "-";

impl Node {
    /// M1: applies the body of a note with the members.
    pub(super) fn apply_members_note(&mut self, body: &str) -> Option<()> {
        let members = if body == NO_MEMBERS { None } else { Some(body.parse().ok()?) };
        self.log.lineage.set_members(members);
        self.repl.note_members(&self.log);
        if !self.log.is_replaying {
            self.adopt_group_setting();
        }
        Some(())
    }

    /// Tends the members of a primary: founds the group if an operator has asked for it, and lets the list follow the
    /// running nodes.
    pub(super) fn tend_members(&mut self, now: Now, outs: &mut Outputs) {
        if self.is_log_frozen() || self.is_loading() || self.saving.reloading.is_some() {
            return;
        }
        self.commit.excuse_own_stall(now.mono);
        match (self.log.has_members(), self.config.quorum_commit) {
            (false, QuorumCommit::Yes) if self.repl.copy.founding == Founding::Permitted => {
                let members = Members::founded_by(self.copies().own_membership(), None, Sizing::Fixed);
                self.found_group(members, Why::Requested, now, outs);
            }
            (false, QuorumCommit::Yes | QuorumCommit::No) => return,
            // A suspended script has changes that are not in the log yet.
            (false, QuorumCommit::Auto) if self.scripting.is_suspended() => return,
            (false, QuorumCommit::Auto) => self.follow_running_nodes(now, outs),
            (true, _) => {
                let copies = self.repl.copies(&self.log);
                self.commit.in_sync.watch_own_disk(copies, self.log.file.is_slow, now.mono);
                // A suspended script or transaction has passed `min-replicas-to-write`, and may still write.
                let next = self
                    .commit
                    .in_sync
                    .next_members(copies, self.config.min_replicas_to_write > 0, now.mono)
                    .filter(|_| !self.scripting.is_suspended());
                match next {
                    Some(members) => self.change_members(members, None, outs),
                    None => self.follow_running_nodes(now, outs),
                }
            }
        }
        if !self.log.has_members() {
            return;
        }
        self.repl.update_roster(&mut self.log);
        let committed = self.copies().committed();
        if self.pings_replicas()
            && let Some(mut primary) = self.repl.as_primary()
        {
            primary.log_commit_point(committed, &mut self.log, now.mono);
        }
        if self.commit.quorum.refresh(self.repl.copies(&self.log), now.mono) {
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

    /// Puts the first list of members into force.
    pub(super) fn found_group(&mut self, members: Members, why: Why, now: Now, outs: &mut Outputs) {
        self.spread_unlogged_changes(now, outs);
        self.commit.begin_epoch(now.mono);
        self.set_members(Some(members), Some(why), outs);
    }

    /// Puts the next list of members into force.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn change_members(&mut self, members: Members, why: Option<Why>, outs: &mut Outputs) {
        let was_refused = self.refuses_single_copy();
        self.set_members(Some(members), why, outs);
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
            self.change_members(members.with_dropped(other), None, outs);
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

    /// Sets `quorum-commit` as in the log: the setting belongs to the group. `auto` stays while the group has no list.
    pub(crate) fn adopt_group_setting(&mut self) {
        match self.log.members().map(setting_of) {
            // The sentinels of Redis and Valkey would never take that policy back.
            None if self.config.quorum_commit == QuorumCommit::Auto => self.repl.election.set_majority(false),
            setting => self.adopt_setting(setting.unwrap_or(QuorumCommit::No)),
        }
    }

    /// Sets `quorum-commit` after a full resync. A copy without a list does not show that an operator has turned quorum commit off.
    pub(crate) fn adopt_setting_of_copy(&mut self) {
        if self.config.quorum_commit.is_required() {
            self.adopt_setting(QuorumCommit::Auto);
        }
        self.adopt_group_setting();
    }

    fn adopt_setting(&mut self, setting: QuorumCommit) {
        self.config.quorum_commit = setting;
        self.repl.settings.quorum_commit = setting;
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
        if let Some(setting) = self.repl.latest_members(&self.log).map(setting_of) {
            self.adopt_setting(setting);
        }
    }

    /// `CONFIG SET quorum-commit yes` starts a new group, and declares this node and its present replicas members (MB8).
    pub(crate) fn begin_group(&mut self, now: Now, outs: &mut Outputs) {
        self.repl.settings.candidacy.is_declared = self.config.quorum_commit.is_required();
        self.commit.candidates.declared_at = self.config.quorum_commit.is_required().then_some(now.mono);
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
        // The log of a cache has lost its list.
        let stored = self.repl.election.durable().members().filter(|stored| stored.is_auto());
        let known = self.log.members().into_iter().chain(stored).max_by_key(|list| list.version()).cloned();
        if known.is_some() || self.config.quorum_commit.is_required() {
            self.become_sole_member(known.as_ref(), outs);
        }
    }

    /// ID4: replaces the `former` members by this node alone. That gives up what only they have, so a generation begins.
    pub(crate) fn become_sole_member(&mut self, former: Option<&Members>, outs: &mut Outputs) {
        self.repl.election.begin_generation(&mut self.rng);
        let sizing =
            if self.config.quorum_commit == QuorumCommit::Auto { Sizing::Auto } else { Sizing::Fixed };
        let members = Members::founded_by(self.copies().own_membership(), former, sizing);
        self.set_members(Some(members), Some(Why::Overridden), outs);
    }

    /// Turns quorum commit off. ID4: members that miss that could elect one of them, so a generation begins.
    pub(crate) fn end_quorum_commit(&mut self, why: Why, outs: &mut Outputs) {
        // The replicas keep `auto` when its list ends, and their next primary would begin again.
        if let Some(list) = self.log.members().filter(|list| list.is_auto() && why == Why::Requested) {
            self.set_members(Some(list.with_sizing(Sizing::Fixed)), None, outs);
        }
        let generation = self.repl.election.begin_logged_generation(&mut self.rng);
        // The sentinels of a cluster do not store it.
        if (generation.is_none() || self.cluster.is_some()) && !self.commit.quorum.has_settled_majority() {
            outs.log(
                LogLevel::Warning,
                "Members that are down now still form a majority. Start them only while this node runs, or delete their \
                 files first: they could otherwise elect one of them, without the writes from now on.",
            );
        }
        self.set_members(None, Some(why), outs);
        if let Some(entry) = generation {
            self.log.append(&entry);
            self.repl.publish_role(&self.log, &self.clients, outs);
        }
    }

    /// Puts a list of members into force, or ends quorum commit.
    pub(crate) fn set_members(&mut self, members: Option<Members>, why: Option<Why>, outs: &mut Outputs) {
        self.log.backlog.activate();
        let news = match &members {
            Some(members) => self.copies().news(members, why),
            None => Some(news_of_end(why)),
        };
        let difference =
            members.as_ref().zip(why).and_then(|(next, why)| self.copies().difference(next, why));
        let changed = &mut self.commit.quorum.changed;
        *changed = difference.or(changed.take()).filter(|_| members.is_some());
        news.into_iter().for_each(|(level, text)| outs.log(level, text));
        self.log.append_note(Note::Members, members.as_ref().map_or(NO_MEMBERS.into(), Members::to_string));
        self.log.lineage.set_members(members);
        self.repl.note_members(&self.log);
        self.log.configured_at = self.log.end();
        self.commit.note_members_changed();
        self.repl.mark_dirty();
    }
}

/// Returns the value of `quorum-commit` in a group with this list.
fn setting_of(members: &Members) -> QuorumCommit {
    if members.is_auto() { QuorumCommit::Auto } else { QuorumCommit::Yes }
}

/// Returns the log message for the end of quorum commit, which is a warning unless an operator has requested it.
fn news_of_end(why: Option<Why>) -> (LogLevel, String) {
    const ENDED: &str = "Quorum commit has ended: a failover can lose acknowledged writes";
    match why.and_then(|why| Some((why, why.remedy()?))) {
        Some((why, remedy)) => (LogLevel::Warning, format!("{ENDED}. The reason is that {why}. {remedy}")),
        None => (LogLevel::Notice, ENDED.to_owned()),
    }
}
