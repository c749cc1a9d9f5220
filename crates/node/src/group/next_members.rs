//! Collects the facts for [`next_members`], and carries its result out. No rule of the list is here.

use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use tanist_config::choice::QuorumCommit;
use tanist_recovery::members::{Facts, Kept, Next, Progress};
use tanist_recovery::next_members;
use tanist_replication::Members;
use tanist_types::{Mono, NodeId, Now};

impl Node {
    /// Logs the next list of members, if one is due.
    pub(super) fn follow_running_nodes(&mut self, now: Now, outs: &mut Outputs) {
        let (next, seeks_witnesses) = self.decide_members(now.mono);
        self.commit.quorum.note_decision(&next, seeks_witnesses);
        match next {
            Next::List(members, why) if !self.log.has_members() => self.found_group(members, why, now, outs),
            Next::List(members, why) => self.change_members(members, Some(why), outs),
            // The next step of a suspended script could reveal its changes too early.
            Next::End(_) if self.scripting.is_suspended() => {}
            Next::End(why) => {
                self.end_quorum_commit(why, outs);
                self.commit.confirm_with(self.log.end(), false);
                self.adopt_group_setting();
            }
            Next::Keep(Kept::Uncommitted) => {}
            Next::Keep(_) => self.dismiss_leaving_members(outs),
        }
    }

    /// Returns the decision, and whether the sentinels should report as witnesses for the next one.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn decide_members(&mut self, now: Mono) -> (Next, bool) {
        let (copies, mates) =
            (self.repl.copies(&self.log), self.cluster.as_ref().map(|cluster| &cluster.mates));
        let is_mate = |id: NodeId| match mates {
            Some(mates) if !mates.ids.contains(&id) => mates.is_complete.then_some(false),
            _ => Some(true),
        };
        let is_unsaved = self.repl.state_is_pending() || self.repl.disk.state_error.is_some();
        let own_syncs =
            (self.config.min_replicas_to_write == 0).then(|| self.log.file.syncs.times().unwrap_or_default());
        let facts = Facts {
            list: self.log.members(),
            is_auto: self.config.quorum_commit == QuorumCommit::Auto,
            own: copies.own_membership(),
            has_files: self.config.has_persistence(),
            progress: match self.commit.quorum.may_change_members(copies) {
                false => Progress::Uncommitted,
                true if is_unsaved => Progress::Unsaved,
                true => Progress::Complete,
            },
            nodes: self.commit.candidates.measure(copies, is_mate, own_syncs, now),
            witnesses: copies.present_witnesses(now),
            uses_witnesses: self.config.quorum_commit_witnesses && !mates.is_some_and(|mates| mates.are_all),
            sentinels: self.commit.monitors.count(now),
            outsider: self.commit.monitors.outsider(now),
            requested: self.commit.candidates.requested.filter(|(_, until)| now < *until).map(|(id, _)| id),
            has_data: self.data.total_keys() > 0 || self.log.changes > 0,
            is_waking: self.commit.quorum.is_waking(now),
        };
        (next_members(&facts), facts.may_need_witnesses())
    }

    /// MB3: closes the links of the leaving members that stay in the list, so that they wait no longer.
    fn dismiss_leaving_members(&mut self, outs: &mut Outputs) {
        let Some(members) = self.log.members() else { return };
        let leaving = self.repl.replicas.links.online().filter(|(_, link)| {
            link.info.candidacy.is_some_and(|it| it.is_leaving)
                && link.info.id.as_ref().is_some_and(|id| members.contains(id.node))
        });
        let leaving = Vec::from_iter(leaving.map(|(id, _)| id));
        if !leaving.is_empty() {
            outs.log(LogLevel::Verbose, "A member is leaving, and stays in the list for now");
            self.repl.replicas.close(leaving, outs);
        }
    }

    /// Makes a spare a member, because a switchover has chosen it.
    pub(crate) fn admit_target(&mut self, node: NodeId, now: Mono) {
        const SWITCHOVER: std::time::Duration = std::time::Duration::from_secs(10);
        self.commit.candidates.requested = Some((node, now + SWITCHOVER));
        self.repl.mark_dirty();
    }

    /// Returns whether the members are those of `quorum-commit auto`.
    pub(crate) fn has_auto_members(&self) -> bool {
        self.repl.latest_members(&self.log).is_some_and(Members::is_auto)
    }
}
