//! Decides which nodes the proxy asks, and derives the map from their reports.
//!
//! Only a primary is believed about its shard. The highest epoch wins within a shard, and the latest report between two shards
//! that claim one slot.
//!
//! An address can pass to another cluster, and so can a node with its id. So a report counts only if its node was listed before, and
//! still claims a known shard or lists an owner of slots.

use super::map::{Map, Shard, Version};
use super::seeds::{Choice, Seeds, Share};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use tanist_protocol::Address;
use tanist_protocol::map::{Claim, Report};
use tanist_protocol::session::HOLD;
use tanist_types::{Mono, NodeId, ShardId, SlotSet};

/// The nodes of a cluster, and their claims.
#[derive(Debug)]
pub struct Survey {
    seeds: Seeds,
    /// By which share of them the cluster was chosen, if one was.
    chosen_by: Option<Share>,
    /// The last primaries that had slots, with their shards.
    owners: BTreeMap<NodeId, ShardId>,
    nodes: BTreeMap<NodeId, Member>,
    primaries: BTreeMap<ShardId, Primary>,
    /// Number of the claims so far.
    claims: u64,
    /// Since when the map has had no working primary with slots.
    unserved_since: Option<Mono>,
    map: Map,
}

/// Whether a node that has reported belongs to the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Membership {
    /// It does, or belongs to none, or no cluster is chosen yet.
    Possible,
    /// It belongs to another one.
    Foreign,
    /// The given addresses lead to two clusters, and neither has more of them.
    Tied,
}

#[derive(Debug)]
struct Member {
    address: Address,
    /// When another node has last listed it, or it has claimed slots.
    listed_at: Mono,
}

#[derive(Debug)]
struct Primary {
    id: NodeId,
    address: Address,
    claim: Claim,
    /// The number of that claim.
    number: u64,
    /// Since when it has not replied, or has not been a working primary.
    silent_since: Option<Mono>,
}

impl Survey {
    /// Creates a survey that begins with the nodes at these addresses.
    #[must_use]
    pub fn new(seeds: Vec<Address>) -> Survey {
        let (owners, nodes, primaries, map) = Default::default();
        Survey {
            seeds: Seeds::new(seeds),
            owners,
            nodes,
            primaries,
            claims: 0,
            chosen_by: None,
            unserved_since: None,
            map,
        }
    }

    /// Returns the current map.
    #[must_use]
    pub fn map(&self) -> &Map {
        &self.map
    }

    /// Returns the addresses that the shell must ask. One may occur twice.
    pub fn addresses(&self) -> impl Iterator<Item = &Address> {
        self.seeds.addresses.iter().chain(self.nodes.values().map(|node| &node.address))
    }

    /// Records the report of the node at an address.
    pub fn report(&mut self, from: &Address, report: Report, now: Mono) -> Membership {
        if self.nodes.contains_key(&report.id) && self.lists_owner(&report) {
            self.accept(from, report, now);
            return Membership::Possible;
        }
        let is_in_cluster = report.has_slots() || report.ids().any(|id| id != report.id);
        self.ignore(from, is_in_cluster.then_some(report), now)
    }

    fn accept(&mut self, from: &Address, report: Report, now: Mono) {
        let (has_slots, Report { id, claim, nodes }) = (report.has_slots(), report);
        self.seeds.note_member(from, id);
        // A seed may be a name that leads to any node. A node that has met no other has no address of its own.
        let address = nodes.iter().find(|(node, _)| *node == id).map_or(from, |(_, own)| own).clone();
        for (node, address) in nodes.into_iter().filter(|(node, _)| *node != id) {
            self.nodes.insert(node, Member { address, listed_at: now });
        }
        if has_slots {
            self.nodes.insert(id, Member { address: address.clone(), listed_at: now });
            self.nodes.retain(|_, node| now.since(node.listed_at) <= HOLD);
        }
        self.note_silent(|primary| primary.id == id, now);
        if let Some(claim) = claim.filter(|claim| self.is_current(claim, now)) {
            self.claims += 1;
            self.primaries
                .insert(claim.shard, Primary { id, address, claim, number: self.claims, silent_since: None });
        }
        self.update_map(now);
    }

    /// Records that the node at an address does not reply.
    pub fn disconnected(&mut self, from: &Address, now: Mono) {
        self.ignore(from, None, now);
    }

    /// Handles an address without a node of the cluster. Another cluster can replace one that is gone, or was a mere guess.
    fn ignore(&mut self, from: &Address, report: Option<Report>, now: Mono) -> Membership {
        let is_foreign = report.as_ref().is_some_and(|it| self.chosen_by.is_some() && !self.lists_owner(it));
        self.note_silent(|primary| primary.address == *from, now);
        self.update_map(now);
        self.seeds.note(from, report.filter(|_| is_foreign || self.chosen_by.is_none()), now);
        let is_gone = self.unserved_since.is_some_and(|since| now.since(since) > HOLD);
        let choice = match self.chosen_by {
            None => self.seeds.choose(Share::Most, now),
            Some(Share::Majority) if !is_gone => Choice::Open,
            Some(_) => self.seeds.choose(Share::Majority, now),
        };
        match choice {
            Choice::Made(share, reports) => {
                (self.owners, self.nodes, self.primaries, self.unserved_since) = Default::default();
                (self.chosen_by, self.map.choices) = (Some(share), self.map.choices + 1);
                for (from, report) in reports {
                    self.nodes.insert(report.id, Member { address: from.clone(), listed_at: now });
                    self.accept(&from, report, now);
                }
                Membership::Possible
            }
            Choice::Tied => Membership::Tied,
            Choice::Open if is_foreign => Membership::Foreign,
            Choice::Open => Membership::Possible,
        }
    }

    /// A removed node has a new shard, and lists none of its former cluster.
    fn lists_owner(&self, report: &Report) -> bool {
        let mut others = report.ids().filter(|id| *id != report.id);
        if report.claim.as_ref().is_some_and(|claim| self.owners.values().any(|shard| *shard == claim.shard))
        {
            true
        } else if self.owners.is_empty() {
            report.ids().any(|id| self.nodes.contains_key(&id))
        } else if self.owners.contains_key(&report.id) {
            others.any(|id| self.nodes.contains_key(&id))
        } else {
            others.any(|id| self.owners.contains_key(&id))
        }
    }

    fn note_silent(&mut self, is_meant: impl Fn(&Primary) -> bool, now: Mono) {
        for primary in self.primaries.values_mut().filter(|primary| is_meant(primary)) {
            primary.silent_since.get_or_insert(now);
        }
    }

    /// Returns whether a claim is not that of a replaced primary. An epoch can be lower after a restore of the whole shard.
    fn is_current(&self, claim: &Claim, now: Mono) -> bool {
        self.primaries.get(&claim.shard).is_none_or(|known| {
            claim.epoch >= known.claim.epoch
                || known.silent_since.is_some_and(|since| now.since(since) > HOLD)
        })
    }

    fn update_map(&mut self, now: Mono) {
        self.primaries.retain(|_, primary| self.nodes.contains_key(&primary.id));
        let mut latest_first = Vec::from_iter(self.primaries.values());
        latest_first.sort_unstable_by_key(|primary| Reverse(primary.number));
        let (mut map, mut taken) = (Map::default(), SlotSet::new());
        for Primary { address, claim, silent_since, .. } in latest_first {
            let slots = claim.slots.without(&taken);
            map.ranges.extend(slots.ranges().map(|range| (range, claim.shard)));
            let shard = Shard {
                primary: address.clone(),
                is_serving: silent_since.is_none(),
                has_slots: !slots.is_empty(),
            };
            map.shards.insert(claim.shard, shard);
            taken = taken.union(&slots);
        }
        map.ranges.sort_unstable_by_key(|(range, _)| range.first);
        map.version = Version(self.map.version.0 + u64::from(map.ranges != self.map.ranges));
        if !map.ranges.is_empty() {
            self.owners = map.owners().map(|shard| (self.primaries[&shard].id, shard)).collect();
        }
        let is_served = map.owners().any(|shard| map.is_serving(shard));
        self.unserved_since = (!is_served).then(|| self.unserved_since.unwrap_or(now));
        self.map = Map { choices: self.map.choices, ..map };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::{Epoch, HashSlot};

    fn address(node: u8) -> Address {
        Address { host: format!("n{node}"), port: 1 }
    }

    fn shard(number: u8) -> ShardId {
        ShardId::from_bytes([number; 20])
    }

    /// Lets a node report its shard, epoch and slots, and these nodes.
    fn report(
        survey: &mut Survey,
        node: u8,
        (own, epoch, slots): (u8, u64, &str),
        listed: &[u8],
        second: u64,
    ) -> Membership {
        let claim =
            SlotSet::parse(slots).map(|slots| Claim { shard: shard(own), epoch: Epoch(epoch), slots });
        let id = |node| NodeId::from_bytes([node; 20]);
        let nodes = listed.iter().map(|node| (id(*node), address(*node))).collect();
        survey.report(&address(node), Report { id: id(node), claim, nodes }, Mono::from_millis(1000 * second))
    }

    #[test]
    fn highest_epoch_wins_in_a_shard_and_latest_claim_between_shards() {
        let (mut survey, all) = (Survey::new(vec![address(1)]), [1, 2, 3]);
        report(&mut survey, 1, (7, 1, "0-99"), &all, 0);
        report(&mut survey, 2, (7, 2, "0-99"), &all, 0);
        let version = survey.map().version;
        report(&mut survey, 1, (7, 1, "0-99"), &all, 1);
        assert_eq!((survey.map().primary(shard(7)), survey.map().version), (Some(&address(2)), version));
        report(&mut survey, 3, (8, 0, "0,100-16383"), &all, 1);
        assert_eq!(survey.map().owner(HashSlot::FIRST), Some(shard(8)));
        assert!(survey.map().is_complete() && survey.map().version != version);
        report(&mut survey, 2, (7, 2, "no claim"), &all, 2);
        assert!(!survey.map().is_serving(shard(7)) && survey.map().is_complete());
    }

    #[test]
    fn replaced_nodes_are_forgotten_and_their_addresses_not_trusted() {
        let mut survey = Survey::new(vec![address(1)]);
        report(&mut survey, 1, (7, 1, "0-16383"), &[1, 2, 3], 0);
        for second in [10, 35, 60] {
            report(
                &mut survey,
                3,
                (7, 2, "0-16383"),
                if second == 10 { &[1, 3, 4] } else { &[3, 4] },
                second,
            );
        }
        assert_eq!(Vec::from_iter(survey.addresses().cloned()), [1, 3, 4].map(address));
        report(&mut survey, 1, (9, 9, "0-16383"), &[1], 61);
        assert_eq!(Vec::from_iter(survey.map().owners()), [shard(7)]);
        // The cluster is gone, and the operator has created another one with a new node at the given address.
        survey.disconnected(&address(3), Mono::from_millis(100_000));
        for (node, second, owner) in [(8, 101, 7), (1, 131, 7), (8, 132, 9)] {
            let claim =
                SlotSet::parse("0-16383").map(|slots| Claim { shard: shard(9), epoch: Epoch(1), slots });
            let report = Report { id: NodeId::from_bytes([node; 20]), claim, nodes: Vec::new() };
            survey.report(&address(1), report, Mono::from_millis(1000 * second));
            assert_eq!(Vec::from_iter(survey.map().owners()), [shard(owner)]);
        }
    }

    #[test]
    fn removed_node_does_not_lead_into_its_next_cluster() {
        let mut survey = Survey::new(vec![address(1)]);
        report(&mut survey, 1, (7, 1, "0-99"), &[1, 2], 0);
        report(&mut survey, 2, (8, 1, "100-16383"), &[1, 2], 0);
        report(&mut survey, 1, (7, 1, "0-16383"), &[1], 1);
        assert_eq!(report(&mut survey, 2, (9, 1, "0-5000"), &[2, 5], 2), Membership::Foreign);
        assert_eq!(Vec::from_iter(survey.map().owners()), [shard(7)]);
        assert!(survey.addresses().all(|asked| *asked != address(5)));
    }

    #[test]
    fn minority_of_the_given_addresses_waits_and_yields_to_their_majority() {
        let mut survey = Survey::new([1, 2, 5].map(address).into());
        let owners = |survey: &Survey| Vec::from_iter(survey.map().owners());
        [1, 2].into_iter().for_each(|node| survey.disconnected(&address(node), Mono::ZERO));
        report(&mut survey, 5, (9, 1, "0-16383"), &[5, 6], 0);
        assert_eq!(owners(&survey), []);
        report(&mut survey, 5, (9, 1, "0-16383"), &[5, 6], 3);
        assert_eq!(owners(&survey), [shard(9)]);
        report(&mut survey, 1, (7, 1, "0-16383"), &[1, 2], 4);
        assert_eq!((owners(&survey), survey.map().choices), (vec![shard(7)], 2));
        survey.disconnected(&address(1), Mono::from_millis(5000));
        assert_eq!(report(&mut survey, 5, (9, 1, "0-16383"), &[5, 6], 100), Membership::Foreign);
    }

    #[test]
    fn two_clusters_with_equally_many_given_addresses_are_not_served() {
        let mut survey = Survey::new([1, 5].map(address).into());
        report(&mut survey, 5, (9, 1, "0-16383"), &[5, 6], 0);
        assert_eq!(report(&mut survey, 1, (7, 1, "0-16383"), &[1, 2], 3), Membership::Tied);
        assert_eq!(survey.map().owners().count(), 0);
    }

    #[test]
    fn successor_is_accepted_after_its_predecessor_was_removed_unnoticed() {
        let mut survey = Survey::new([1, 2].map(address).into());
        report(&mut survey, 1, (7, 1, "0-16383"), &[1, 2, 3], 0);
        report(&mut survey, 3, (7, 2, "0-16383"), &[2, 3], 15);
        assert_eq!(survey.map().primary(shard(7)), Some(&address(3)));
    }
}
