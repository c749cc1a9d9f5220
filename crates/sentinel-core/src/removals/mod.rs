//! The members that operators have removed from a group (rules RM1, RM5 and S-EX1).
//!
//! The list is in the log of the group. A sentinel stores a copy, and exchanges it with its primary: it forgets the members whose
//! removal it has missed, and returns what a failover has lost. Beside a primary of Redis or Valkey, the copy is all there is.
//!
//! A host that was down when an operator removed it still has its list of the group, and a node with old data. Its sentinel would
//! join again by its next hello, and could have that node elected. So hellos and requests for votes of excluded ids are rejected.
//!
//! - `notices`: reaching removed nodes; `keys`: the proof for them; `rejection`: what a removed sentinel does.

mod keys;
mod notices;
mod rejection;

pub(crate) use keys::parse_keys;
pub(crate) use notices::{NoticeIx, Notices};
pub(crate) use rejection::{EXCLUDED, Membership};

use crate::group::{DataNode, Group, NodeIx, PeerIx};
use crate::links::{Addr, Awaiting};
use crate::{Level, Sentinel, Subject};
use tanist_protocol::{Address, NodeRole, RemovalState, Removals, RemovalsRequest, Removed, Request};
use tanist_types::{GroupId, RunId};

/// Parses the ids of sentinels, separated by commas.
pub(crate) fn parse_ids(text: &str) -> Option<Vec<RunId>> {
    text.split_terminator(',').map(|id| id.parse().ok()).collect()
}

/// Returns the subjects of the removal of a node.
fn subjects_of(n: &DataNode) -> impl Iterator<Item = Removed> + use<> {
    Removed::at(n.addr.host(), n.addr.port()).into_iter().chain(n.node_id().map(Removed::Node))
}

impl Group {
    /// Takes the stored copy, and the excluded sentinels of an older file.
    pub(crate) fn load_removals(&mut self, stored: Removals, excluded: &[RunId]) {
        self.removals = stored;
        for id in excluded {
            self.removals.remove(Removed::Sentinel(*id), RemovalState::Excluded);
        }
    }

    /// Returns the removals with exactly these sentinels excluded.
    fn removals_excluding(&self, ids: &[RunId]) -> Removals {
        let mut all = self.removals.clone();
        for id in self.excluded_sentinels().into_iter().filter(|id| !ids.contains(id)) {
            all.advance(&Removed::Sentinel(id), RemovalState::Left);
        }
        ids.iter().for_each(|id| all.remove(Removed::Sentinel(*id), RemovalState::Excluded));
        all
    }

    /// Returns whether the sentinel with this id is kept out.
    pub(crate) fn excludes(&self, id: RunId) -> bool {
        self.removals.excludes(&Removed::Sentinel(id))
    }

    /// Returns the ids of those sentinels, oldest first.
    pub(crate) fn excluded_sentinels(&self) -> Vec<RunId> {
        let id = |(subject, state): (&Removed, RemovalState)| match (subject, state) {
            (Removed::Sentinel(id), RemovalState::Excluded) => Some(*id),
            _ => None,
        };
        self.removals.all().into_iter().filter_map(id).collect()
    }

    /// Returns these ids separated by commas, or `None` if there are none.
    pub(crate) fn excluded_text(&self) -> Option<String> {
        let ids = Vec::from_iter(self.excluded_sentinels().iter().map(RunId::to_string));
        (!ids.is_empty()).then(|| ids.join(","))
    }

    /// Returns the subjects that exclude the replica or the sentinels at this address.
    pub(crate) fn members_at(&self, addr: &Addr) -> Vec<Removed> {
        // A clone has the id of its original.
        let is_unique = |subject: &Removed| {
            self.nodes.values().filter(|n| subjects_of(n).any(|own| own == *subject)).count() == 1
        };
        let node =
            self.node_at(addr).into_iter().flat_map(|ix| subjects_of(&self.nodes[&ix])).filter(is_unique);
        node.chain(self.peers_at(addr).iter().map(|ix| Removed::Sentinel(self.peers[ix].run_id))).collect()
    }

    /// Returns the sentinels that have this address, or had it until another one announced it.
    pub(crate) fn peers_at(&self, addr: &Addr) -> Vec<PeerIx> {
        self.peers
            .values()
            .filter(|p| p.lost_addr.as_ref().unwrap_or(&p.addr).same(addr))
            .map(|p| p.ix)
            .collect()
    }

    /// Returns the group id and the removals that the primary has last reported, if it has the data of this group.
    fn logged_removals(&self) -> Option<(GroupId, &Removals)> {
        let status = self.primary().last_status().filter(|status| status.role == NodeRole::Primary)?;
        let group = status.identity?.group;
        let is_ours = self.identity.sealed().is_none_or(|own| own.group == group);
        (is_ours && self.membership() == Membership::Member).then_some((group, &status.removals))
    }

    /// Returns the node that a subject names by its address.
    fn node_named(&self, subject: &Removed) -> Option<&DataNode> {
        let Removed::Address(host, port) = subject else { return None };
        self.nodes.get(&self.node_at(&Addr::new(host, *port))?)
    }

    /// Returns whether a node is the primary, or among its replicas or members.
    fn is_listed(&self, n: &DataNode) -> bool {
        let info = &self.primary().info;
        let mut listed = info.replicas.iter().chain(info.member_addresses());
        n.ix == self.primary || listed.any(|at| n.is_at(at))
    }

    /// Returns whether a subject is a member that works, as after another `tanist join`.
    fn has_member(&self, subject: &Removed) -> bool {
        // The last `INFO` of the primary may be older than the removal.
        let is_current = !self.primary().cmd.awaits(Awaiting::Info) && !self.primary().poll.is_due;
        let works = |n: &DataNode| {
            let has_role = n.ix == self.primary || n.info.link_up && n.follows(self.primary());
            is_current && has_role && n.is_reachable() && self.is_listed(n)
        };
        match subject {
            Removed::Sentinel(id) => self.peer_by_id(id).is_some(),
            // A primary of Redis or Valkey lets a removed node return with its id. A later primary must not refuse it then.
            Removed::Node(id) => {
                !self.primary().is_tanist()
                    && self.nodes.values().any(|n| n.node_id() == Some(*id) && works(n))
            }
            Removed::Address(..) => self.node_named(subject).is_some_and(works),
        }
    }
}

impl Sentinel {
    /// Exchanges the removals with the primary after a report of the node `ix`, and sends them to that node if they name it.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn exchange_removals(&mut self, g: &mut Group, ix: NodeIx) {
        // A smaller majority could elect a node that lacks acknowledged writes.
        if self.embedded.is_some() || g.failover.is_some() || !g.primary_is_up(self.now.mono) {
            return;
        }
        let mut all =
            g.logged_removals().map_or_else(|| g.removals.clone(), |(_, its)| g.removals.merged(its));
        g.add_removal_keys(&mut all);
        self.forget_removed(g, &all);
        for subject in all.all().into_iter().map(|(subject, _)| subject.clone()).collect::<Vec<_>>() {
            if g.has_member(&subject) && !all.is_news_to(&g.removals, &subject) {
                all.advance(&subject, RemovalState::Returned);
            }
        }
        self.store_removals(g, all);
        if ix == g.primary {
            self.send_removals_to_primary(g);
        } else if let Some(id) =
            g.nodes.get(&ix).and_then(DataNode::status_of_run).map(|status| status.node_id)
            && g.removals.excludes(&Removed::Node(id))
            && let Some((request, n)) = self.notice(g, None).zip(g.nodes.get_mut(&ix))
        {
            // It has returned at the address of another member.
            self.request(&mut n.cmd, &request, Awaiting::Ignored);
        }
    }

    /// RM5: forgets the removed members. A node stays while the primary lists it, and a sentinel whose hello has arrived since
    /// the removal has returned.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn forget_removed(&mut self, g: &mut Group, all: &Removals) {
        for (subject, _) in all.all().into_iter().filter(|(_, state)| *state != RemovalState::Returned) {
            let stays = |n: &DataNode| g.is_busy() || g.is_listed(n) || self.has_come_back_with(n, all);
            if let Some(ix) = g.node_named(subject).filter(|n| !stays(n)).map(|n| n.ix) {
                self.remove_replica(g, ix);
                self.disk.mark();
            } else if let Removed::Sentinel(id) = subject
                && let Some(ix) = g.peer_by_id(id).filter(|_| all.is_news_to(&g.removals, subject))
            {
                self.event(g, Level::Warning, "-sentinel", Subject::Peer(ix), "");
                self.remove_peer(g, ix);
                self.lower_quorum(g);
            }
        }
    }

    /// Returns whether this sentinel has left together with the node on its host, and runs again, as after a scale-up. That node
    /// may follow a former primary, and no other sentinel lists it.
    fn has_come_back_with(&self, n: &DataNode, all: &Removals) -> bool {
        self.globals.announce_ip.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(n.addr.host()))
            && all.all().iter().any(|(subject, _)| **subject == Removed::Sentinel(self.me))
            && !subjects_of(n).any(|subject| all.excludes(&subject))
    }

    /// Lowers a quorum that exceeds the majority of the remaining sentinels, as `tanist leave` does on those that reply. Another
    /// sentinel has taken part in the removal, even if this one has not found it yet, so the quorum stays above one.
    fn lower_quorum(&mut self, g: &mut Group) {
        let sentinels = u32::try_from(g.peers.len().max(1) + 1).unwrap_or(u32::MAX);
        let majority = sentinels / 2 + 1;
        if g.settings.quorum > majority {
            g.settings.quorum = majority;
            self.disk.mark();
            self.event(g, Level::Warning, "+set", Subject::Group, &format!("quorum {majority}"));
        }
    }

    /// Replaces the copy of this sentinel by one that an operator has changed, and passes it on.
    pub(crate) fn change_removals(&mut self, g: &mut Group, all: Removals) {
        self.store_removals(g, all);
        self.send_removals_to_primary(g);
    }

    fn store_removals(&mut self, g: &mut Group, all: Removals) {
        if g.removals != all {
            g.removals = all;
            self.disk.mark();
        }
        self.update_notices(g);
    }

    /// RM1: sends the removals to the primary, if its log lacks some.
    fn send_removals_to_primary(&mut self, g: &mut Group) {
        let Some((group, logged)) = g.logged_removals() else { return };
        if logged.merged(&g.removals) != *logged {
            let (removals, senders) = (g.removals.clone(), vec![Removed::Sentinel(self.me)]);
            let request = Request::Removals(RemovalsRequest { group, removals, senders, reached_at: None });
            self.request(&mut g.primary_mut().cmd, &request, Awaiting::Ignored);
        }
    }

    /// Returns the request that ends the role of a removed node.
    fn notice(&self, g: &Group, reached_at: Option<Address>) -> Option<Request> {
        let (group, removals) = (g.logged_removals()?.0, g.removals.clone());
        Some(Request::Removals(RemovalsRequest { group, removals, senders: self.senders(g), reached_at }))
    }

    /// RM4: returns this sentinel and its primary.
    fn senders(&self, g: &Group) -> Vec<Removed> {
        subjects_of(g.primary()).chain([Removed::Sentinel(self.me)]).collect()
    }

    /// `SENTINEL SET <group> excluded`: excludes exactly these sentinels, and removes them from the list of the group.
    pub(crate) fn set_exclusions(&mut self, g: &mut Group, ids: &[RunId]) -> Result<(), &'static str> {
        let names_peer = ids.iter().any(|id| g.peer_by_id(id).is_some());
        if names_peer && (g.failover.is_some() || g.primary().detector.down()) {
            return Err("ERR The primary is down or being replaced: try again when the group has a primary");
        }
        let all = g.removals_excluding(ids);
        self.forget_removed(g, &all);
        self.change_removals(g, all);
        Ok(())
    }
}
