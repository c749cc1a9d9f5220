//! The place of this node in its shard: what the map tells the data node, and what that reports back.
//!
//! The map decides which shard a node belongs to. Only an election decides which node is the primary; the map spreads the
//! result.

use super::Cluster;
use crate::bus::{Action, Level};
use crate::health::Condition;
use crate::record::Record;
use crate::shard::{IdList, Lead, Process, Shard, Ticket};
use crate::witnesses::{lacks_witness, next_witnesses};
use std::time::Duration;
use tanist_protocol::Address;
use tanist_types::{Epoch, LogPos, Mono, NodeId, Now, ShardId};

/// Minimum time between two changes of the witnesses. Quorum commit replaces an absent one in half of it.
const WITNESS_CHANGES: Duration = Duration::from_secs(5);
/// The same if the shard has none, or needs none. One that is left makes the number of voters even, and its host decisive.
const QUICK_WITNESS_CHANGES: Duration = Duration::from_millis(100);
/// How long clients wait for the successor of a primary whose connection has ended.
const SUCCESSION: Duration = Duration::from_millis(100);

/// The state of the data node, as far as the cluster depends on it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Member {
    /// Its id in its replication group.
    pub id: NodeId,
    /// Whether it accepts writes.
    pub is_primary: bool,
    /// Whether it has the data of its shard.
    pub has_copy: bool,
    /// Whether it has any keys.
    pub has_keys: bool,
    /// Whether its data is recent enough to replace a primary that does not reply.
    pub may_succeed: bool,
    /// CL7: whether it elects itself only with a confirmed map, because it has had a primary or a replica.
    pub needs_confirmed_map: bool,
    /// Whether its members of quorum commit include witnesses, which must therefore stay.
    pub relies_on_witnesses: bool,
    /// The ids of the data nodes among them; none without quorum commit.
    pub members: [Option<NodeId>; tanist_protocol::MAX_MEMBERS],
    /// Whether that list shrinks by itself, for which it needs witnesses on the way from three nodes to two.
    pub may_shrink: bool,
    /// Whether those members can be changed now: a majority of them replies, and has the last change.
    pub has_majority: bool,
    /// The end of its log.
    pub offset: LogPos,
}

/// What the map says about this node's shard.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Place {
    pub shard: ShardId,
    pub primary: Primary,
    /// Whether the shard has no other node.
    pub is_alone: bool,
}

/// The primary of this node's shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Primary {
    /// This node, even if it has lost that role in a restart or an election that is still running.
    Own,
    /// Another node.
    Other {
        /// The epoch of its promotion.
        epoch: Epoch,
        /// Its id in its replication group.
        member: NodeId,
        /// Where replicas reach it.
        address: Address,
    },
    /// A node that has left, or that this process has not heard of yet.
    Unknown,
}

/// The ids that the nodes of a shard have in their replication group. Only they may be members of quorum commit.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Mates {
    /// The known ids.
    pub ids: Vec<NodeId>,
    /// Whether all are known, so that any other member has left the shard.
    pub is_complete: bool,
    /// Whether the cluster has no other nodes, so that no witness can remain.
    pub are_all: bool,
}

impl Cluster {
    /// Returns the place of this node.
    #[must_use]
    pub fn place(&self) -> Place {
        let (own, shard) = (&self.map.own, self.map.own_shard());
        let other = |record: &Record| {
            let address = record.replication_address(self.settings.replicates_with_tls)?;
            Some(Primary::Other { epoch: shard.lead.epoch, member: record.process?.member, address })
        };
        let primary = match self.map.leads(own) {
            true => Primary::Own,
            false => self.map.primary_of(own).and_then(other).unwrap_or(Primary::Unknown),
        };
        Place { shard: own.shard, primary, is_alone: shard.nodes.len() == 1 }
    }

    /// Whether the map has this node as the primary of its shard.
    #[must_use]
    pub fn leads(&self) -> bool {
        self.map.leads(&self.map.own)
    }

    /// Whether a restart would find this node in the same shard. Until then it must not take part in that.
    #[must_use]
    pub fn has_stored_shard(&self) -> bool {
        self.saving.stored_shard == Some(self.map.own.shard)
    }

    /// Whether the other nodes have had the time to correct the map from the file.
    #[must_use]
    pub fn is_informed(&self) -> bool {
        self.health.is_informed()
    }

    /// CL7: whether the map is not just that of a file, which may be from before this node had a replica. Another node has
    /// replied, or an operator has removed all of them.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        let has_reply = self.health.contacts.values().any(|contact| contact.last_reply.is_some());
        self.is_informed() && (has_reply || self.map.others.is_empty() && !self.map.bans.is_empty())
    }

    /// Returns the epoch in which the primary of this node's shard was promoted.
    #[must_use]
    pub fn shard_epoch(&self) -> Epoch {
        self.map.own_shard().lead.epoch
    }

    /// Whether Redis or Valkey had written the file.
    #[must_use]
    pub fn is_migrated(&self) -> bool {
        self.author == crate::nodes_file::Author::Other
    }

    /// Whether the shard of this node has no other one.
    #[must_use]
    pub fn is_alone_in_shard(&self) -> bool {
        self.map.own_shard().nodes.len() == 1
    }

    /// Whether the primary of this shard was promoted without a majority, and none of its other nodes replies.
    #[must_use]
    pub fn is_last_of_shard(&self) -> bool {
        let shard = self.map.own_shard();
        tanist_sentinel_core::is_private_epoch(shard.lead.epoch)
            && !shard.replicas().any(|id| self.is_connected(id))
    }

    /// Returns the ids of this shard's nodes in their replication group.
    #[must_use]
    pub fn mates(&self) -> Mates {
        let Shard { nodes, active, .. } = self.map.own_shard();
        let member = |id: &NodeId| Some(self.map.record(*id)?.process?.member);
        let ids: Vec<NodeId> = nodes.iter().filter_map(member).collect();
        let is_complete = active.iter().all(|id| member(id).is_some()) && self.is_informed();
        Mates { is_complete, are_all: is_complete && nodes.len() > self.map.others.len(), ids }
    }

    /// Whether this primary has a replica that the sentinels could promote now, by themselves or `on_request`.
    #[must_use]
    pub fn has_successor(&self, on_request: bool) -> bool {
        let shard = self.map.own_shard();
        let is_able = |id| {
            self.map
                .record(id)
                .and_then(|record| record.process)
                .is_some_and(|process| process.has_copy && (process.may_take_over || on_request))
        };
        shard.replicas().any(|id| self.is_connected(id) && is_able(id))
            && shard.most_voters(|id| self.is_connected(id))
    }

    /// Whether a node may replace a primary that does not reply, without an operator's request.
    pub(crate) fn may_take_over(&self, node: &Record) -> bool {
        node.process.is_none_or(|process| process.may_take_over) && !self.outdated.contains(node.id)
    }

    /// Returns the number of replicas of this node's shard that it reaches on the bus.
    #[must_use]
    pub fn running_replicas(&self) -> usize {
        self.map.own_shard().replicas().filter(|id| *id != self.map.own.id && self.is_connected(*id)).count()
    }

    /// Whether this node is the primary of a shard with slots.
    #[must_use]
    pub fn has_slots(&self) -> bool {
        self.map.sizes().contains_key(&self.map.own.id)
    }

    /// Whether a sentinel with these arguments of `TANIST LOGIN` may direct this node.
    #[must_use]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn admits(&self, shard: ShardId, from: NodeId, ticket: Option<Ticket>) -> bool {
        let has_ticket =
            ticket.is_none_or(|ticket| self.map.own.process.is_some_and(|own| own.ticket == ticket));
        has_ticket && shard == self.map.own.shard && self.map.record(from).is_some()
    }

    pub(crate) fn is_connected(&self, node: NodeId) -> bool {
        node == self.map.own.id || self.bus.control_link(node).is_some()
    }

    /// Records the state of the data node.
    pub fn observe(&mut self, member: Member, now: Now) {
        self.sentinels.are_outdated |= (member.is_primary, member.needs_confirmed_map)
            != (self.member.is_primary, self.member.needs_confirmed_map);
        self.member = member;
        self.update_process(now);
    }

    pub(super) fn update_process(&mut self, now: Now) {
        let Member { id, has_copy, may_succeed, .. } = self.member;
        let may_take_over = may_succeed && !self.settings.stays_replica;
        let process = self.map.own.process.map(|own| Process { member: id, has_copy, may_take_over, ..own });
        if process != self.map.own.process {
            self.map.own.process = process;
            self.sentinels.are_outdated = true;
            self.publish_own(now);
        }
    }

    /// Records that this node was promoted in `epoch`, which its state file has. All nodes are told at once.
    pub fn promoted(&mut self, epoch: Epoch, now: Now) {
        self.sentinels.request = None;
        self.member.is_primary = true;
        self.sentinels.are_outdated = true;
        let lead = &self.map.own.lead;
        let mut next = Lead { epoch, node: self.map.own.id, changes: 0, ..lead.clone() };
        next.excused.0.retain(|id| *id != self.map.own.id);
        if epoch <= lead.epoch {
            return;
        }
        if !self.leads() {
            self.map.drop_lost_claims();
            self.map.raise_own_epoch();
            self.bus.log(
                Level::Notice,
                format!(
                    "This node is the primary of its shard now, with config epoch {}.",
                    self.map.own.config_epoch.0
                ),
            );
        }
        // Its predecessor may have just changed a witness, and quorum commit may not have followed yet.
        if self.member.relies_on_witnesses {
            self.witnesses_changed = Some(now.mono);
        }
        self.map.own.lead = next;
        self.changed(now);
    }

    /// Follows a primary that has become a replica in another shard: it had no slots, or a file of Redis or Valkey names it,
    /// which has missed a failover. This node deletes its data then, so that shard must continue the same claims.
    pub(super) fn follow_former_primary(&mut self, now: Now) {
        let Record { shard, lead, claims, .. } = &self.map.own;
        let is_derived = lead.epoch == Epoch::ZERO && shard.as_bytes() == lead.node.as_bytes();
        let is_orphan = claims.iter().next().is_none() && !self.member.has_keys;
        // A slot that an operator has assigned again has a later generation.
        let is_continued = |former: &Record| {
            claims.ranges().any(|(range, generation)| former.claims.get(range.first) == Some(generation))
        };
        let former = self
            .map
            .others
            .get(&lead.node)
            .filter(|former| former.shard != *shard && !self.map.leads(former));
        let former = former.filter(|former| is_orphan || is_derived && is_continued(former));
        if let Some(primary) = former.and_then(|former| self.map.primary_of(former)) {
            // It is refused until this process has heard of that primary.
            _ = self.replicate(primary.id, false, now);
        }
    }

    fn is_alive(&self, node: NodeId) -> bool {
        self.health.condition(node) < Condition::Suspected
    }

    /// Whether a node counts as alive in the choice of witnesses. A list that shrinks needs them as soon as a member has stopped.
    fn may_vote(&self, node: NodeId) -> bool {
        let has_stopped = || self.map.own_shard().nodes.contains(&node) && self.health.is_down(node);
        self.is_alive(node) && !(self.member.may_shrink && has_stopped())
    }

    /// Whether this primary's shard needs another witness to survive the next failure, or quorum commit may not have it yet.
    pub(crate) fn awaits_witness(&self) -> bool {
        let is_recent = |(at, now): (Mono, Mono)| now.since(at) < WITNESS_CHANGES;
        self.leads()
            && (self.members_lag_since.zip(self.last_tick).is_some_and(is_recent)
                || lacks_witness(&self.map, self.member.relies_on_witnesses, |id| self.may_vote(id)))
    }

    /// MB9: excuses the replicas that are down and are no members of quorum commit, and lets them vote again when they are back.
    ///
    /// Three replicas are replaced by new nodes, without `CLUSTER FORGET`. With their votes, the shard would have no majority.
    /// No election needs them for its safety, because only a majority of the members can promote a node.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn excuse_replicas(&mut self, now: Now) {
        let (shard, members) = (self.map.own_shard(), || self.member.members.iter().flatten());
        let has_members = members().next().is_some();
        if !self.member.is_primary || !self.leads() || has_members && !self.member.has_majority {
            return;
        }
        let id_in_group = |id: NodeId| Some(self.map.record(id)?.process?.member);
        let knows_all =
            members().all(|member| shard.nodes.iter().any(|id| id_in_group(*id) == Some(*member)));
        let is_excused = |id: &NodeId| {
            // After a restart, this node knows neither the ids nor the failures of the replicas that are down.
            let was_excused = !shard.active.contains(id);
            let is_member =
                id_in_group(*id).map_or(!knows_all && !was_excused, |own| members().any(|it| *it == own));
            let was_seen = was_excused || self.health.last_reply(*id).is_some();
            has_members && !is_member && !self.is_connected(*id) && (was_seen || !self.is_alive(*id))
        };
        let next = IdList(shard.listed_replicas().filter(is_excused).collect());
        if next == shard.lead.excused {
            return;
        }
        for record in
            next.0.iter().filter(|id| shard.active.contains(id)).filter_map(|id| self.map.record(*id))
        {
            let text = format!(
                "The replica {} does not vote until it is back: it is no member of quorum commit.",
                record.label()
            );
            self.bus.log(Level::Notice, text);
        }
        let lead = &mut self.map.own.lead;
        (lead.changes, lead.excused) = (lead.changes.saturating_add(1), next);
        self.changed(now);
    }

    /// Changes a witness, if this node is a primary and a better list exists.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn tend_witnesses(&mut self, now: Now) {
        let shard = self.map.own_shard();
        // The other data node must learn of the change, and quorum commit needs it to follow.
        let has_second = shard.active.len() == 1 || shard.replicas().any(|id| self.is_connected(id));
        // CL9: nodes beyond a cut may elect by the present list, and new witnesses would hide that from this node.
        let is_near =
            |id| self.is_connected(id) && !self.health.is_late(id, self.settings.node_timeout / 4, now.mono);
        let has_voters = shard.most_voters(is_near) || shard.active.iter().copied().all(is_near);
        if !shard.most_voters(is_near) && self.is_last_member() {
            return self.set_witnesses(Vec::new(), now);
        }
        let pause = self.witnesses_changed.map_or(Duration::MAX, |at| now.mono.since(at));
        let may_hurry = shard.active.len() > 2 || shard.witnesses.is_empty();
        let is_early = pause < if may_hurry { QUICK_WITNESS_CHANGES } else { WITNESS_CHANGES };
        // A witness that leaves the map deletes its record, which quorum commit may still need for its majority.
        let is_needed = self.member.relies_on_witnesses && !self.member.has_majority;
        if !self.member.is_primary
            || !self.leads()
            || !has_second
            || !has_voters
            || !self.is_informed()
            || is_early
        {
            self.witnesses_surplus.take_if(|_| !is_early);
            return;
        }
        let next = next_witnesses(&self.map, |id| self.may_vote(id));
        let has_no_use = shard.active.len() != 2 && next.len() < shard.witnesses.len();
        // A replica that has just returned may still take this node for down, and would be a majority without them.
        self.witnesses_surplus = has_no_use.then(|| self.witnesses_surplus.unwrap_or(now.mono));
        if self.witnesses_surplus.is_some_and(|since| now.mono.since(since) < WITNESS_CHANGES) {
            return;
        }
        let loses_one = shard.witnesses.iter().any(|id| !next.contains(id));
        let must_wait =
            pause < WITNESS_CHANGES && !has_no_use && !shard.witnesses.is_empty() || is_needed && loses_one;
        if next == shard.lead.witnesses || must_wait || has_no_use && self.member.relies_on_witnesses {
            return;
        }
        self.set_witnesses(next, now);
    }

    /// MB9: returns whether this primary is the only member and the only voter of its shard's nodes, so that no other can be elected.
    ///
    /// The replicas of all shards are stopped. They were most of the witnesses, without which no primary could return after a restart.
    fn is_last_member(&self) -> bool {
        let Member { id, is_primary, may_shrink, has_majority, members, .. } = self.member;
        let is_only = members.into_iter().flatten().eq([id]) && self.map.own_shard().active.len() == 1;
        is_primary && may_shrink && has_majority && is_only && self.leads()
    }

    fn set_witnesses(&mut self, next: Vec<NodeId>, now: Now) {
        let shard = self.map.own_shard();
        let labels: Vec<String> =
            next.iter().filter_map(|id| self.map.record(*id)).map(Record::label).collect();
        let labels = if labels.is_empty() { "none".to_owned() } else { labels.join(", ") };
        self.bus.log(Level::Notice, format!("Witnesses of this shard: {labels}."));
        let retires_one = shard.witnesses.iter().any(|id| !next.contains(id) && self.is_alive(*id));
        let adds_one = next.iter().any(|id| !shard.witnesses.contains(id));
        if self.member.relies_on_witnesses && (retires_one || adds_one) {
            self.members_lag_since = Some(now.mono);
        }
        let lead = &mut self.map.own.lead;
        (lead.changes, lead.witnesses) = (lead.changes.saturating_add(1), next);
        self.witnesses_changed = Some(now.mono);
        self.changed(now);
    }

    /// Whether clients should not be sent to this primary, or to any if it is `None`: it may have just crashed. Some
    /// clients keep an outdated map for half a minute.
    #[inline]
    #[must_use]
    pub fn awaits_successor(&self, primary: Option<NodeId>) -> bool {
        self.lost_primaries.iter().any(|(lost, _)| primary.is_none_or(|id| id == *lost))
    }

    /// Records that the connection to a node has ended.
    pub(super) fn note_lost(&mut self, node: NodeId, now: Mono) {
        let has_replicas =
            |record: &Record| self.map.leads(record) && self.map.shard_of(record).nodes.len() > 1;
        if self.map.record(node).is_some_and(has_replicas) && !self.awaits_successor(Some(node)) {
            self.lost_primaries.push((node, now + SUCCESSION));
        }
    }

    /// Ends the waits for primaries that were replaced, or whose time is over.
    pub(super) fn settle(&mut self, now: Mono) {
        let (map, before) = (&self.map, self.lost_primaries.len());
        self.lost_primaries
            .retain(|(id, until)| now < *until && map.record(*id).is_some_and(|record| map.leads(record)));
        if self.lost_primaries.len() < before {
            self.bus.actions.push(Action::Settled);
        }
    }
}
