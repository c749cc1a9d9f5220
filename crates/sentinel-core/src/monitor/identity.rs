//! The identity of a group as this sentinel stores it: how it is sealed, adopted, updated and dropped.
//!
//! Rules (`docs/internals/invariants.md`): ID2, ID4, ID6.

use super::Foreign;
use crate::group::{DataNode, Group, NodeIx, Role};
use crate::links::Awaiting;
use crate::{Level, Sentinel, timing};
use tanist_protocol::{GroupMatch, Identity, NodeRole, NodeStatus, Request, Seal};
use tanist_recovery::trust;
use tanist_types::{GroupId, Mono};

/// What a sentinel has recorded about the identity of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum KnownIdentity {
    None,
    /// All nodes had reported this id at this time. If each reports it once more, they have all had it at once.
    Confirming(GroupId, Mono),
    Sealed(Identity),
}

impl KnownIdentity {
    /// Returns the identity if it is sealed.
    pub(crate) fn sealed(self) -> Option<Identity> {
        if let KnownIdentity::Sealed(identity) = self { Some(identity) } else { None }
    }
}

impl DataNode {
    /// Returns the group id that the connected process has reported.
    fn group_id(&self) -> Option<GroupId> {
        self.connected_run().and(self.info.identity).map(|identity| identity.group)
    }
}

impl Group {
    /// Returns whether a connected node has the sealed id.
    pub(crate) fn has_node_with_id(&self) -> bool {
        self.identity.sealed().is_some_and(|own| self.nodes.values().any(|n| n.group_id() == Some(own.group)))
    }

    /// ID6: returns whether an election waits for the former replicas of a primary for which no record vouches.
    pub(crate) fn awaits_former_replicas(&self, now: Mono) -> bool {
        let responding =
            || self.nodes.values().filter(|n| n.may_respond() && n.status_of_run().is_some()).count();
        // Without other evidence, any missing replica may have won the first election.
        let needed = || match self.has_record() || self.has_missed_election() {
            true => self.fence_quorum(),
            false => self.nodes.len(),
        };
        self.outage.found_idle_at.is_some_and(|at| now.since(at) < timing::FORMER_REPLICAS_TIMEOUT)
            && responding() < needed()
    }

    /// Returns whether the data with the sealed id is gone, or continues without an id.
    fn has_lost_id(&self) -> bool {
        let primary = self.primary();
        let has_replied = |n: &DataNode| {
            n.connected_run().is_some() || n.foreign.is_some_and(Foreign::may_be_successor) && n.cmd.is_up()
        };
        // Redis and Valkey pass no id on.
        let is_continued = primary.info.identity.is_none()
            && primary.is_reachable()
            && self.is_primary_followed()
            && primary.confirmed_run == primary.run_id;
        // An operator has let the running primary copy another server, and its replicas follow it there.
        let is_replaced_in_place = primary.info.role == Some(Role::Primary)
            && primary.run_with_id.is_some()
            && primary.run_with_id == primary.connected_run()
            && primary.group_id() != self.identity.sealed().map(|own| own.group);
        is_replaced_in_place
            || !self.has_node_with_id()
                && (is_continued || self.nodes.values().all(|n| has_replied(n) || self.is_dispensable(n)))
    }
}

impl Sentinel {
    /// Compares a node that has this identity, and this number of members, with the group. In a cluster, the map decides.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn group_match(&self, g: &Group, node: Option<Identity>, members: usize) -> GroupMatch {
        let own = g.identity.sealed().filter(|_| self.embedded.is_none());
        own.map_or(GroupMatch::Same, |own| GroupMatch::of(node, members, own.group))
    }

    /// ID2: seals or drops the id after an `INFO`.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn review_identity(&mut self, g: &mut Group) {
        let now = self.now.mono;
        if self.embedded.is_some() {
            return;
        }
        if let Some(own) = g.identity.sealed() {
            g.nodes
                .values_mut()
                .filter(|n| n.group_id() == Some(own.group))
                .for_each(|n| n.run_with_id = n.run_id);
        }
        let is_common = |id: &GroupId| g.nodes.values().all(|n| n.group_id() == Some(*id));
        let common =
            g.primary().group_id().filter(|id| g.nodes.len() > 1 && g.primary_is_up(now) && is_common(id));
        match (g.identity, common) {
            (KnownIdentity::Sealed(_), _) if g.has_lost_id() => self.store_identity(g, None),
            (KnownIdentity::Sealed(_), _) => {}
            (KnownIdentity::Confirming(id, since), _) if common == Some(id) => {
                if g.nodes
                    .values()
                    .all(|n| n.poll.is_fresh(since) && !n.poll.is_due && !n.cmd.awaits(Awaiting::Info))
                {
                    self.store_identity(g, Some(Identity::new(id, Seal::Sealed)));
                }
            }
            (_, Some(id)) => {
                g.identity = KnownIdentity::Confirming(id, now);
                g.nodes.values_mut().for_each(|n| n.poll.is_due = true);
            }
            (_, None) => g.identity = KnownIdentity::None,
        }
    }

    /// Handles the identity in the status of a node: passes the seal on to it, and adopts that of the primary.
    pub(super) fn identity_reported(&mut self, g: &mut Group, ix: NodeIx, status: &NodeStatus) {
        let Some(reported) = status.identity else { return };
        match g.identity.sealed() {
            None if ix == g.primary && reported.is_sealed() => {
                if status.role == NodeRole::Idle
                    && !status.is_volatile
                    && !status.quorum_commit
                    && self.embedded.is_none()
                {
                    g.outage.found_idle_at = Some(self.now.mono);
                }
                self.store_identity(g, Some(reported));
            }
            Some(own) if own.group == reported.group => {
                if let Some(n) =
                    g.nodes.get_mut(&ix).filter(|_| !reported.is_sealed() && trust::has_data_of_group(status))
                {
                    self.request(&mut n.cmd, &Request::Seal(own.group), Awaiting::Ignored);
                }
                // ID4: a restore counts once the group has taken it.
                let leads = ix == g.primary && trust::defines_generation(status);
                if leads && status.accepted >= own.generation.epoch {
                    self.store_identity(g, Some(reported.with_seal(Seal::Sealed)));
                }
            }
            _ => {}
        }
        if g.identity.sealed().is_some_and(|own| own.group == reported.group) {
            self.note_persistence(g, ix, status);
        }
    }

    /// ID6: adds the former replicas of a restarted primary, if this sentinel has no other way to learn of them.
    pub(super) fn discover_former_replicas(&mut self, g: &mut Group, ix: NodeIx, status: &NodeStatus) {
        // Without its log, a member lists no others.
        let may_be_member =
            status.quorum_commit || status.auto.is_some() && !trust::has_data_of_group(status);
        let lacks_list = may_be_member && status.members.is_none() && !g.has_record();
        if ix == g.primary && (g.outage.found_idle_at.is_some() || lacks_list) {
            self.discover_all(g, &status.former_replicas);
        }
    }

    /// Records whether the group is a cache, after this status of one of its nodes.
    fn note_persistence(&mut self, g: &mut Group, ix: NodeIx, status: &NodeStatus) {
        let keeps_nothing = |s: &NodeStatus| s.is_volatile && !s.quorum_commit;
        let is_cache = keeps_nothing(status)
            && g.nodes
                .values()
                .filter(|n| n.ix != ix)
                .all(|n| n.report.as_ref().map_or(g.is_cache, |report| keeps_nothing(&report.status)));
        if std::mem::replace(&mut g.is_cache, is_cache) != is_cache && self.embedded.is_none() {
            self.disk.mark();
        }
    }

    /// Replaces the stored identity. If the id changes, all nodes are compared again.
    pub(crate) fn store_identity(&mut self, g: &mut Group, identity: Option<Identity>) {
        let before = g.identity.sealed();
        if before == identity {
            return;
        }
        g.identity = identity.map_or(KnownIdentity::None, KnownIdentity::Sealed);
        if self.embedded.is_some() {
            return;
        }
        self.disk.mark();
        let line = match (before, identity) {
            (Some(old), Some(new)) if old.group == new.group => format!(
                "The group {} continues from the data of one node, as after ACCEPT-LOSS, a restore or the end of quorum commit. \
                 Nodes that have missed that must copy the primary before they can be promoted",
                g.name
            ),
            (_, Some(_)) => format!(
                "This sentinel has stored the id of the group {}, and ignores nodes of other groups at its addresses",
                g.name
            ),
            (_, None) => format!("No node of the group {} has its former id any more", g.name),
        };
        self.log(Level::Notice, line);
        if before.is_some() != identity.is_some() {
            g.nodes.values_mut().for_each(|n| n.run_with_id = None);
            let nodes: Vec<NodeIx> = g.nodes.values().filter(|n| n.is_tanist()).map(|n| n.ix).collect();
            nodes.into_iter().for_each(|ix| self.request_status(g, ix));
        }
    }
}
