//! Which nodes reply, and whether the cluster serves clients.
//!
//! A node is *suspected* when it has not replied for the node timeout. It has *failed* when most owners of slots suspect it.

use crate::map::Map;
use crate::record::Record;
use crate::shard::{Lead, Shard};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_sentinel_core::{is_private_epoch, orphan_age};
use tanist_types::{HashSlot, LogPos, Mono, NodeId, Now};

/// Which clients a node serves.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Availability {
    Down,
    /// Only those of proxies, which return no partial results: `cluster-require-full-coverage` is on, and some slots are not served.
    Incomplete,
    Up,
}

/// Why a shard waits on purpose, and what ends the wait.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Stalemate {
    #[error(
        "This primary serves no keys, because most voters of its shard do not reply and may have replaced it. If they \
         are gone for good, send it CLUSTER FAILOVER TAKEOVER."
    )]
    CutOff,
    #[error(
        "The primary does not reply, and too few voters of its shard do for an election. If that lasts, start them, or \
         remove replaced replicas with CLUSTER FORGET. CLUSTER FAILOVER TAKEOVER needs no votes, but can lose writes."
    )]
    NoElection,
    #[error(
        "The primary of this shard was forgotten. If no node is elected, CLUSTER FAILOVER TAKEOVER continues with the \
         data of this one, and can lose writes."
    )]
    ForgottenPrimary,
    #[error(
        "This replica has not reached its primary for longer than cluster-replica-validity-factor allows. If no node is \
         elected, start that primary. CLUSTER FAILOVER FORCE continues with the data of this one, and can lose writes."
    )]
    Outdated,
}

/// The state of another node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum Condition {
    /// It has not replied to this process yet, so it may have a newer map.
    #[default]
    Unconfirmed,
    Replying,
    Suspected,
    Failed,
}

#[derive(Debug, Default)]
pub(crate) struct Contact {
    pub(crate) condition: Condition,
    /// Since when a reply is awaited.
    pub(crate) waiting_since: Option<Now>,
    pub(crate) last_reply: Option<Now>,
    /// When it has last become suspected.
    pub(crate) suspected_at: Mono,
    /// The nodes that it suspects, by its last ping, and when it has first reported each.
    pub(crate) suspects: BTreeMap<NodeId, Mono>,
    /// The end of its log, by its last reply.
    pub(crate) offset: LogPos,
    /// When its host has last refused a connection, which shows that the process is down and not cut off.
    pub(crate) refused_at: Option<Mono>,
}

/// The contacts with all other nodes.
#[derive(Debug, Default)]
pub(crate) struct Health {
    pub(crate) contacts: BTreeMap<NodeId, Contact>,
}

impl Health {
    /// This node itself counts as replying.
    pub(crate) fn condition(&self, id: NodeId) -> Condition {
        self.contacts.get(&id).map_or(Condition::Replying, |contact| contact.condition)
    }

    /// Whether a reply of a node has been awaited for longer than `limit`.
    pub(crate) fn is_late(&self, id: NodeId, limit: Duration, now: Mono) -> bool {
        let since = self.contacts.get(&id).and_then(|contact| contact.waiting_since);
        since.is_some_and(|since| now.since(since.mono) > limit)
    }

    pub(crate) fn await_reply(&mut self, id: NodeId, now: Now) {
        if let Some(contact) = self.contacts.get_mut(&id) {
            contact.waiting_since.get_or_insert(now);
        }
    }

    pub(crate) fn refused(&mut self, id: NodeId, now: Mono) {
        self.contacts.entry(id).and_modify(|contact| contact.refused_at = Some(now));
    }

    /// Whether the host of a node refuses connections to it.
    pub(crate) fn is_down(&self, id: NodeId) -> bool {
        self.contacts.get(&id).is_some_and(|contact| contact.refused_at.is_some())
    }

    /// Forgets old refusals. The host may have been cut off afterwards.
    pub(crate) fn forget_refusals(&mut self, is_old: impl Fn(Mono) -> bool) {
        self.contacts.values_mut().for_each(|contact| _ = contact.refused_at.take_if(|at| is_old(*at)));
    }

    /// Records a reply. Returns the condition before it.
    pub(crate) fn replied(&mut self, id: NodeId, now: Now) -> Condition {
        let Some(contact) = self.contacts.get_mut(&id) else { return Condition::Replying };
        (contact.waiting_since, contact.refused_at, contact.last_reply) = (None, None, Some(now));
        std::mem::replace(&mut contact.condition, Condition::Replying)
    }

    pub(crate) fn last_reply(&self, id: NodeId) -> Option<Mono> {
        Some(self.contacts.get(&id)?.last_reply?.mono)
    }

    /// Records the suspects in the ping of a node. Returns whether they have changed.
    pub(crate) fn note_suspects(&mut self, id: NodeId, suspects: &[NodeId], now: Mono) -> bool {
        let Some(contact) = self.contacts.get_mut(&id) else { return false };
        let next =
            suspects.iter().map(|id| (*id, contact.suspects.get(id).copied().unwrap_or(now))).collect();
        std::mem::replace(&mut contact.suspects, next) != contact.suspects
    }

    /// Begins the waits again, because this process could not read replies.
    pub(crate) fn excuse_stall(&mut self, now: Now) {
        self.contacts
            .values_mut()
            .filter(|contact| contact.condition < Condition::Suspected)
            .filter_map(|contact| contact.waiting_since.as_mut())
            .for_each(|since| *since = now);
    }

    /// Suspects the nodes that have not replied for `timeout`. Returns those that were not suspected before.
    pub(crate) fn suspect_silent(&mut self, timeout: Duration, now: Mono) -> Vec<NodeId> {
        let mut new = Vec::new();
        for (id, contact) in &mut self.contacts {
            let is_silent = contact.waiting_since.is_some_and(|since| now.since(since.mono) > timeout);
            if is_silent && contact.condition < Condition::Suspected {
                (contact.condition, contact.suspected_at) = (Condition::Suspected, now);
                new.push(*id);
            }
        }
        new
    }

    pub(crate) fn suspects(&self) -> impl Iterator<Item = NodeId> {
        self.contacts
            .iter()
            .filter(|(_, contact)| contact.condition >= Condition::Suspected)
            .map(|(id, _)| *id)
    }

    /// Whether all nodes have replied to this process or are suspected, so that its map is not only that of its file.
    pub(crate) fn is_informed(&self) -> bool {
        self.contacts.values().all(|contact| contact.condition != Condition::Unconfirmed)
    }

    /// Returns the number of other owners of slots that reply and suspect a node.
    pub(crate) fn reports(&self, suspect: NodeId, map: &Map) -> usize {
        let owners = map.sizes().keys().filter_map(|id| self.contacts.get(id));
        owners
            .filter(|owner| owner.condition == Condition::Replying && owner.suspects.contains_key(&suspect))
            .count()
    }

    /// Marks the suspects that have failed. Returns whether enough owners of slots reply to serve clients.
    pub(crate) fn evaluate(&mut self, map: &Map, requires_full_coverage: bool) -> Availability {
        let owners = map.sizes();
        let majority = owners.len() / 2 + 1;
        let own_vote = usize::from(owners.contains_key(&map.own.id));
        let failed: Vec<NodeId> =
            self.suspects().filter(|id| self.reports(*id, map) + own_vote >= majority).collect();
        for id in failed {
            self.contacts.entry(id).or_default().condition = Condition::Failed;
        }
        let replying = owners.keys().filter(|id| self.condition(**id) == Condition::Replying).count();
        let served: usize =
            owners.iter().filter(|(id, _)| self.condition(**id) != Condition::Failed).map(|(_, n)| n).sum();
        if replying < majority {
            Availability::Down
        } else if served < HashSlot::COUNT && requires_full_coverage {
            Availability::Incomplete
        } else {
            Availability::Up
        }
    }

    /// Returns why the shard of this node cannot continue by itself.
    pub(crate) fn stalemate(&self, map: &Map) -> Option<Stalemate> {
        let (shard, has_failed) = (map.own_shard(), |id| self.condition(id) >= Condition::Suspected);
        if self.is_cut_off(map) {
            return Some(Stalemate::CutOff);
        } else if map.ban(shard.lead.node).is_active() {
            return Some(Stalemate::ForgottenPrimary);
        }
        let lacks_voters =
            shard.primary().is_some_and(has_failed) && !shard.most_voters(|id| !has_failed(id));
        lacks_voters.then_some(Stalemate::NoElection)
    }

    /// CL8: whether this node is a primary that the voters which it does not reach may have replaced.
    pub(crate) fn is_cut_off(&self, map: &Map) -> bool {
        map.leads(&map.own)
            && map.own_shard().replicas().next().is_some()
            && may_elect(map, map.own_shard(), |id| self.may_serve_beyond(id, map))
    }

    /// CL10: whether this replica must take over, because its primary has just failed together with so many voters that no election is
    /// possible, and they cannot be serving clients elsewhere.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn is_orphaned(&self, map: &Map, timeout: Duration, now: Now) -> bool {
        let has_failed = |id| self.condition(id) == Condition::Failed;
        // After a cut has healed, the mark outlasts the reports.
        let is_gone = |id| {
            has_failed(id) && self.reports(id, map) > map.sizes().len() / 2 && !self.may_serve_beyond(id, map)
        };
        let shard = map.own_shard();
        // A replica that had lost its primary long before the failure would erase all later writes.
        let is_recent = |id| self.last_reply(id).is_some_and(|at| now.mono.since(at) <= orphan_age(timeout));
        // No vote decides between two survivors that do not reach each other.
        let is_able = |id| {
            map.record(id)
                .and_then(|record| record.process)
                .is_some_and(|process| process.has_copy && process.may_take_over)
        };
        shard.primary().is_some_and(|id| is_gone(id) && is_recent(id))
            && !shard.most_voters(|id| !is_gone(id))
            && shard.replicas().filter(|id| !is_gone(*id) && is_able(*id)).min() == Some(map.own.id)
            && self.reports(map.own.id, map) == 0
    }

    /// Whether a node may be running beyond a cut, on a side that serves clients. If other owners report its failure, that side must be able
    /// to have the primaries of most shards.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn may_serve_beyond(&self, node: NodeId, map: &Map) -> bool {
        let owners = map.sizes();
        let is_silent = |id| self.condition(id) >= Condition::Suspected && !self.is_down(id);
        // A primary that this side has replaced still counts as an owner over there.
        let has_led = |id| map.record(id).is_some_and(|record| record.lead.node == id);
        let may_be_led_beyond = |owner: &&NodeId| {
            let Some(shard) = map.record(**owner).map(|record| map.shard_of(record)) else { return false };
            let mut silent = shard.active.iter().copied().filter(|id| is_silent(*id));
            silent.any(|id| id == **owner || has_led(id) || may_elect(map, shard, is_silent))
        };
        match self.condition(node) {
            Condition::Failed => {
                is_silent(node)
                    && !self.is_given_up(node, map)
                    && (owners.len() < 2
                        || owners.keys().filter(may_be_led_beyond).count() > owners.len() / 2)
            }
            condition => condition == Condition::Suspected,
        }
    }

    /// Whether a node has been silent at least as long as one that was overruled without a majority. `TAKEOVER` declares such nodes lost.
    fn is_given_up(&self, node: NodeId, map: &Map) -> bool {
        let is_overruled = |record: &Record| {
            let epoch = map.shard_of(record).lead.epoch;
            is_private_epoch(epoch) && record.lead.epoch < epoch
        };
        let suspected_at = self
            .suspects()
            // CL10 overrules crashed nodes too, which says nothing about silent ones.
            .filter(|id| !self.is_down(*id) && map.record(*id).is_some_and(is_overruled))
            .map(|id| self.contacts[&id].suspected_at)
            .max();
        self.contacts
            .get(&node)
            .and_then(|contact| contact.waiting_since)
            .zip(suspected_at)
            .is_some_and(|(since, at)| since.mono <= at)
    }
}

/// Whether the nodes beyond a cut are most voters of a shard: by its present witnesses, or by earlier ones that were the
/// last to reach them.
fn may_elect(map: &Map, shard: &Shard, is_beyond: impl Fn(NodeId) -> bool) -> bool {
    let lead_of =
        |id: &NodeId| map.record(*id).filter(|_| shard.active.contains(id)).map(|record| &record.lead);
    let has_majority = |earlier: &Lead| {
        let voters = || shard.active.iter().chain(&earlier.witnesses);
        // A node with a later list does not vote by this one.
        let votes = |id: &&NodeId| is_beyond(**id) && lead_of(id).is_none_or(|lead| lead <= earlier);
        voters().filter(votes).count() > voters().count() / 2
    };
    let leads = shard.active.iter().filter(|id| is_beyond(**id)).filter_map(lead_of);
    shard.most_voters(&is_beyond) || leads.filter(|lead| **lead < shard.lead).any(has_majority)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::claims::{Claims, Generation};
    use crate::record::{Address, Record};
    use tanist_types::{Epoch, Id};

    fn id<K>(number: u8) -> Id<K> {
        Id::from_bytes([number; 20])
    }

    /// Whether node 0 serves its shard although its replica 3 and its witnesses 1 and 2 have failed. These two have the
    /// mates 4 and 5, which lead their shards.
    fn serves(were_primaries: bool, refused_at: Option<Mono>) -> bool {
        let record = |number: u8| {
            let (shard, mut record) =
                (number % 3, Record::new(id(number), id(number % 3), Address::default()));
            record.lead = match number {
                0 | 3 => Lead { witnesses: [1, 2, 4].map(id).into(), ..Lead::first(id(0)) },
                1 | 2 if were_primaries => Lead::first(id(number)),
                _ => Lead { epoch: Epoch(1), ..Lead::first(id(shard + 3)) },
            };
            let slots = HashSlot::all().filter(|slot| slot.index() / 5462 == usize::from(shard)).collect();
            Record { claims: Claims::of_slots(&slots, Generation(1)), ..record }
        };
        let mut map = Map::new(record(0));
        map.others = (1..6).map(|number| (id(number), record(number))).collect();
        map.assign_slots();
        let contact = |number| match number {
            1..=3 => Contact { condition: Condition::Failed, refused_at, ..Contact::default() },
            _ => Contact { condition: Condition::Replying, ..Contact::default() },
        };
        !Health { contacts: (1..6).map(|number| (id(number), contact(number))).collect() }.is_cut_off(&map)
    }

    #[test]
    fn replicas_that_have_missed_the_new_witnesses_may_elect_without_them() {
        let (first, later) = (
            Lead::first(id(0)),
            Lead { changes: 1, witnesses: [3, 4, 5].map(id).into(), ..Lead::first(id(0)) },
        );
        for (second_replica, expected) in [(&first, true), (&later, false)] {
            let record = |number: u8| {
                let lead =
                    [&later, &first, second_replica].get(usize::from(number)).map(|lead| (*lead).clone());
                let shard = id(if lead.is_some() { 0 } else { number });
                let record = Record::new(id(number), shard, Address::default());
                Record { lead: lead.unwrap_or(Lead::first(id(number))), ..record }
            };
            let mut map = Map::new(record(0));
            map.others = (1..6).map(|number| (id(number), record(number))).collect();
            map.assign_slots();
            assert_eq!(may_elect(&map, map.own_shard(), |node| [id(1), id(2)].contains(&node)), expected);
        }
    }

    #[test]
    fn primary_stops_if_the_silent_side_may_count_most_primaries() {
        assert!(!serves(true, None));
        assert!(serves(false, None), "that side has one primary of three at most");
        assert!(serves(true, Some(Mono::ZERO)), "the nodes have crashed");
    }
}
