//! How far quorum commit binds a node, by all that it has stored: after a restart its log may lack the members, and its
//! state file may not be the one that belongs to its log.
//!
//! Rules (`docs/internals/invariants.md`): B5, B13, M3, T6.

use super::{Repl, Upstream};
use crate::commit::Commit;
use crate::error::Error;
use crate::log::Log;
use crate::replication::{Author, Founding};
use tanist_config::ServerConfig;
use tanist_protocol::AutoMembers;
use tanist_recovery::start::standing::has_log_of_group;
use tanist_replication::{Consistency, Members};
use tanist_types::Rng;

/// A node's part in quorum commit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Membership {
    /// It has none.
    None,
    /// Its configuration has `quorum-commit yes`, but it has no data, or only files without members. It may have lost
    /// its files, or have been given older ones.
    Unknown,
    /// It is the only member.
    Alone,
    /// It has the log of a group that does not count it, or not yet.
    Learner,
    /// It is one of several members.
    Member,
}

impl Repl {
    /// Whether this node must not serve data or count in elections yet: its configuration has `quorum-commit yes`, but it
    /// knows no members. It may have lost its files.
    pub(crate) fn awaits_group(&self, log: &Log) -> bool {
        let stored = || self.election.durable().members();
        self.settings.quorum_commit.is_required()
            && self.copy.founding != Founding::Permitted
            && log.members().or_else(stored).is_none()
    }

    /// Whether the log has the current members of the group: this node is the primary, or has received all that its primary
    /// had when it connected. Until then it may be at a position from before quorum commit.
    pub(crate) fn has_current_members(&self, log: &Log) -> bool {
        let is_complete = |up: &Upstream| up.primary_state().is_none_or(|primary| log.end() >= primary.end);
        !self.is_replica() || self.is_fresh_replica() && self.role.upstream().is_some_and(is_complete)
    }

    /// Whether the group uses quorum commit, also if this node has lost the log with its members.
    pub(crate) fn expects_members(&self, log: &Log) -> bool {
        let may_have_lost = !self.has_current_members(log);
        let had_members = self.election.durable().members().is_some();
        // A log that is being replayed shows the past.
        log.has_members() && !log.is_starting
            || (may_have_lost || log.is_starting)
                && (had_members || self.awaits_group(log) && self.may_lack_members(log))
    }

    /// Whether this node is the primary of a group that uses quorum commit.
    pub(crate) fn commits_by_quorum(&self, log: &Log) -> bool {
        log.has_members() && !self.is_replica()
    }

    /// Whether other members must confirm that this node is still the primary before it replies to a read (Q1).
    pub(crate) fn needs_confirmation(&self, log: &Log) -> bool {
        log.members().is_some_and(|members| members.majority() > 1)
    }

    /// Whether this node is the primary, or was until it was fenced, and has lost its majority. Replicas in a full resync
    /// may restore it, and a failover would interrupt them.
    pub(crate) fn is_isolated(&self, log: &Log, commit: &Commit) -> bool {
        self.needs_confirmation(log)
            && !commit.quorum.is_reached()
            && self.election.ex_primary().is_some()
            && self.replicas.links.attached().all(|(_, link)| link.is_online())
    }

    /// Whether this node is a primary that has witnesses, or wants some.
    pub(crate) fn seeks_witnesses(&self, log: &Log, commit: &Commit) -> bool {
        commit.quorum.seeks_witnesses()
            && !self.is_replica()
            && (log.has_members() || self.settings.is_auto())
    }

    /// Records that the log has other members now. A member must not become the primary by itself after a restart.
    pub(crate) fn note_members(&mut self, log: &Log) {
        match log.members() {
            // The state file has a newer list than the beginning of the append-only file.
            Some(_) if log.is_replaying => {}
            Some(members) => {
                self.election.set_majority(members.majority() > 1);
                self.election.note_members(members);
            }
            None => self.election.note_no_members(),
        }
    }

    /// The lists of members in the log and in the state file.
    pub(super) fn known_members<'a>(&'a self, log: &'a Log) -> impl Iterator<Item = &'a Members> + Clone {
        let may_lack = !self.has_current_members(log);
        let stored = self.election.durable().members().filter(|_| may_lack);
        log.members().into_iter().chain(stored)
    }

    /// The latest of these lists.
    pub(crate) fn latest_members<'a>(&'a self, log: &'a Log) -> Option<&'a Members> {
        self.known_members(log).max_by_key(|members| members.version())
    }

    pub(crate) fn membership(&self, log: &Log) -> Membership {
        let own = self.election.durable().node;
        let lists = self.known_members(log);
        let mut with_others = lists.clone().filter(|members| !members.is_only(own));
        if with_others.clone().any(|members| members.contains(own)) {
            Membership::Member
        } else if with_others.next().is_some() {
            Membership::Learner
        } else if lists.count() > 0 {
            Membership::Alone
        } else if self.awaits_group(log) && !self.is_fresh_replica() && self.may_lack_members(log) {
            Membership::Unknown
        } else {
            Membership::None
        }
    }

    /// M3: whether this node is one of several members, or may become one at any time. Then only the log may change its
    /// data.
    pub(crate) fn shares_data(&self, log: &Log) -> bool {
        matches!(self.membership(log), Membership::Member | Membership::Learner) && !self.stays_outside(log)
    }

    /// MB6: whether this is a writable replica, which `auto` does not make a member.
    fn stays_outside(&self, log: &Log) -> bool {
        let omits = |list: &Members| list.is_auto() && !list.contains(self.election.durable().node);
        self.settings.candidacy.is_writable
            && self.is_replica()
            && self.latest_members(log).is_some_and(omits)
    }

    /// MB7: the members that this node reports with `auto`, also if it has lost its log.
    pub(super) fn auto_members(&self, log: &Log) -> Option<AutoMembers> {
        match self.latest_members(log) {
            Some(list) => list.is_auto().then(|| AutoMembers {
                version: list.version(),
                had_files: list.had_files(),
                nodes: list.nodes().iter().map(|member| member.id).collect(),
            }),
            None => self.settings.is_auto().then(AutoMembers::default),
        }
    }

    /// M3: like [`Repl::shares_data`], and also for a sole member, whose former replicas can join without a full resync.
    pub(crate) fn forbids_unlogged_changes(&self, log: &Log) -> bool {
        self.shares_data(log) || log.has_members()
    }

    /// M3: records that `DEBUG` has made the data differ from the log, unless nothing has read that log yet.
    pub(crate) fn note_change_by_debug(&mut self, log: &Log) {
        if log.backlog.active() {
            self.election.note_unlogged_change();
        }
    }

    /// M3: whether this replica needs a full resync before it may acknowledge anything, and so become a member.
    pub(crate) fn must_replace_data(&self, log: &Log) -> bool {
        self.election.consistency() == Consistency::Altered && log.has_members() && !self.stays_outside(log)
    }

    /// Whether the absence of members from the log does not show that the group has none.
    pub(super) fn may_lack_members(&self, log: &Log) -> bool {
        !self.copy.freshness.is_readable()
            || self.copy.author == Author::ThisProcess
            || self.copy.loaded_file == super::LoadedFile::AppendOnly && log.end().0 == 0
    }

    /// B13: whether this node would found a second group beside one whose members take it for their primary.
    pub(crate) fn is_sought(&self, log: &Log) -> bool {
        self.copy.founding == Founding::Sought
            && !has_log_of_group(self.election.standing())
            && !log.has_members()
    }

    /// The error for commands that need data while this node knows no members.
    pub(crate) fn no_group_error(&self, log: &Log) -> Error {
        if self.is_sought(log) { Error::SOUGHT } else { Error::NO_GROUP }
    }

    /// Whether this node may be the primary without an election. A member may lack what the others have acknowledged,
    /// and so may the one that it would copy.
    pub(crate) fn may_lead_unelected(&self, log: &Log) -> bool {
        // With `yes`, a group with replicas has a single member only while it grows or replaces one, so that is no single server.
        let may_decide = self.election.durable().contacts.peers.replicas().is_empty()
            || self.election.voting(log.end_with_epoch());
        match self.latest_members(log) {
            Some(list) => (may_decide || list.is_auto()) && self.is_sole_member(log),
            None => !self.awaits_group(log),
        }
    }

    /// Whether the latest list of members, or that of the log, has this node alone.
    pub(crate) fn is_sole_member(&self, log: &Log) -> bool {
        let mut lists = self.latest_members(log).into_iter().chain(log.members());
        lists.any(|members| members.is_only(self.election.durable().node))
    }

    /// M1: removes the members from a loaded log if the state file shows that quorum commit has ended later in that log.
    /// A primary then continues under a new replication id, like any other.
    pub(crate) fn drop_ended_members(&mut self, log: &mut Log, config: &ServerConfig, rng: &mut Rng) {
        let stored = self.election.durable();
        let continues = stored.log.lineage.segments().iter().any(|s| s.id == log.lineage.current().id);
        let has_ended = continues && stored.log.end > log.end() && stored.members().is_none();
        if has_ended && log.has_members() && !self.settings.quorum_commit.is_required() {
            log.lineage.set_members(None);
            self.adopt_loaded_log(log, config, rng);
        }
    }
}
