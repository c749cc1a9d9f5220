//! Groups that share a primary: when one of them fails over, all of them switch.
//!
//! A request for a vote contains the address of the primary, not the name of the group. Therefore these
//! groups also share their votes: the latest one counts for all. Only one of them runs a failover at a time.

use super::primaries::Tag;
use super::{DataNode, Group, GroupIx, NodeIx};
use crate::Sentinel;
use crate::failover::Abort;
use crate::links::Addr;
use std::collections::{BTreeMap, BTreeSet};
use tanist_protocol::PickPolicy;
use tanist_types::ConfigEpoch;

fn is_same_node(a: &DataNode, b: &DataNode) -> bool {
    a.is_at(&b.addr) || b.is_at(&a.addr) || a.is_same_run(b)
}

impl Sentinel {
    /// Returns the other groups that have the same primary as `g`.
    fn groups_with_same_primary(&self, g: &Group) -> impl Iterator<Item = &Group> {
        let other = |h: &&Group| h.id != g.id && is_same_node(h.primary(), g.primary());
        self.groups.candidates(Tag::of_node(g.primary())).filter(other)
    }

    /// Returns the ids of the other groups that have the same primary as `g`.
    pub(crate) fn ids_sharing(&self, g: &Group) -> Vec<GroupIx> {
        self.groups_with_same_primary(g).map(|h| h.id).collect()
    }

    /// Returns whether another group with this primary is running a failover.
    pub(crate) fn is_failed_over_elsewhere(&self, g: &Group) -> bool {
        self.groups_with_same_primary(g).any(|h| h.failover.is_some())
    }

    /// Returns whether this group, or another one with this primary, uses the majority policy. All of them
    /// send the nodes the same policy; the stricter one loses no data.
    pub(crate) fn picks_by_majority(&self, g: &Group) -> bool {
        self.groups_with_same_primary(g).chain([g]).any(|h| h.pick_policy() == PickPolicy::Majority)
    }

    /// Returns the groups whose primary is at `addr`; the one with the latest vote comes first.
    pub(crate) fn groups_at(&self, addr: &Addr) -> Vec<GroupIx> {
        let mut found: Vec<&Group> =
            self.groups.candidates(Tag::of_addr(addr)).filter(|g| g.primary().is_at(addr)).collect();
        found.sort_by_key(|g| std::cmp::Reverse(g.ballot.vote.epoch));
        found.iter().map(|g| g.id).collect()
    }

    /// Switches these groups to the node at `addr`, which replaced their primary in this epoch.
    pub(crate) fn switch_sharing(&mut self, ids: &[GroupIx], addr: &Addr, epoch: ConfigEpoch) {
        for id in ids {
            self.with_group(*id, |s, g| {
                if epoch <= g.config_epoch || g.primary().is_at(addr) {
                    return;
                }
                g.config_epoch = epoch;
                s.abort_failover(g, Abort::Superseded);
                s.switch_to(g, addr, false);
            });
        }
    }

    /// Returns the group name to use in commands to each Tanist node. A node rejects commands for another
    /// group than its own, so groups that share a primary use the name that the node has stored, else that of
    /// another node, else the first.
    pub(crate) fn names_for_nodes(&self, g: &Group) -> BTreeMap<NodeIx, String> {
        let names: BTreeSet<&String> =
            self.groups_with_same_primary(g).map(|h| &h.name).chain([&g.name]).collect();
        let own = |n: &DataNode| {
            let theirs = &n.report.as_ref()?.status.group;
            names.get(theirs).copied()
        };
        let common = g.nodes.values().find_map(own).or(names.first().copied());
        g.nodes.values().filter_map(|n| Some((n.ix, own(n).or(common)?.clone()))).collect()
    }
}
