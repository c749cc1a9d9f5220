//! The views of a node in one role. A view exists only in its role, and borrows only the state that this role changes.

use super::{Primary, Repl, Source, Upstream};
use crate::log::Log;
use tanist_protocol::Note;
use tanist_replication::{Address, DurableRole, ElectionState, NodeList, Sender};

/// A node that is the primary.
pub(crate) struct AsPrimary<'a> {
    pub(crate) own: &'a mut Primary,
    pub(super) election: &'a mut ElectionState,
}

/// A node that receives the log of another one, and has completed its resync.
pub(crate) struct AsFollower<'a> {
    up: &'a mut Upstream,
    election: &'a mut ElectionState,
}

impl Repl {
    #[inline]
    pub(crate) fn as_primary(&mut self) -> Option<AsPrimary<'_>> {
        Some(AsPrimary { own: self.role.primary_mut()?, election: &mut self.election })
    }

    #[inline]
    pub(crate) fn as_follower(&mut self) -> Option<AsFollower<'_>> {
        let up = self.role.upstream_mut().filter(|up| up.link.is_streaming())?;
        Some(AsFollower { up, election: &mut self.election })
    }
}

impl AsPrimary<'_> {
    /// Logs the replicas and the commit point again, because the snapshot of a new standby has neither.
    pub(crate) fn greet_standby(&mut self, log: &Log) {
        self.own.logged_nodes = None;
        self.repeat_commit_point(log);
    }

    /// Appends the addresses of the replicas to the log for a standby, if they have changed.
    pub(crate) fn log_nodes(&mut self, log: &mut Log) {
        let replicas = self.election.durable().contacts.peers.replicas();
        if self.own.logged_nodes.as_ref().is_none_or(|logged| logged.0 != replicas) {
            log.append_note(Note::Nodes, self.own.logged_nodes.insert(NodeList(replicas.to_vec())));
        }
    }
}

impl AsFollower<'_> {
    /// Stores the primary whose log a standby receives. Returns its address if that is another one than before.
    pub(crate) fn note_observed_primary(&mut self) -> Option<Address> {
        let former = match &self.election.durable().role {
            DurableRole::Replica(former) if *former != self.up.address => Some(former.clone()),
            _ => None,
        };
        let has_moved = former.is_some();
        if let Some(former) = former {
            self.election.replace_observed_primary(former, &self.up.address);
        }
        self.election.note_followed(self.up.primary_state().map(|primary| primary.node));
        has_moved.then(|| self.up.address.clone())
    }

    /// B7: records that the log is that of the group.
    pub(crate) fn enter_group(&mut self) {
        self.election.enter_group();
    }

    /// R8: accepts only logs of this group from now on, and stores the node whose log this is.
    pub(crate) fn restrict_source(&mut self) {
        if self.up.copies_back() {
            return;
        }
        if self.up.source == Source::Any {
            self.up.source = Source::Group;
        }
        let primary = self.up.primary_state().filter(|state| state.sender == Sender::Primary);
        self.election.note_followed(primary.map(|state| state.node));
    }

    /// Removes the members from the state file if the whole log of the primary has turned out to have none.
    pub(crate) fn drop_stored_members(&mut self, log: &Log) {
        let is_complete = self.up.primary_state().is_none_or(|primary| log.end() >= primary.end);
        if is_complete && !log.has_members() && !self.up.copies_back() {
            self.election.note_no_members();
        }
    }
}
