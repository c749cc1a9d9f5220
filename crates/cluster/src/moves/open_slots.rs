//! `CLUSTER SETSLOT`, with which tools move one slot after the other.
//!
//! `IMPORTING` and `MIGRATING` only record the intent. The first `MIGRATE` or `NODE` then moves the whole slot in a
//! hand-over. An open slot closes by itself if its tool does not continue.

use super::jobs::{Direction, JobId};
use crate::admin::Refusal;
use crate::cluster::Cluster;
use crate::health::Condition;
use std::time::Duration;
use tanist_types::{HashSlot, Mono, NodeId, Now, SlotSet};

/// How long a slot stays open before its move begins, and after it has ended.
const BEFORE_MOVE: Duration = Duration::from_secs(60);
const AFTER_MOVE: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug)]
pub(super) struct OpenSlot {
    direction: Direction,
    peer: NodeId,
    until: Mono,
}

#[allow(clippy::missing_errors_doc)]
impl Cluster {
    /// Refuses a move with `peer` that a failed replica would stop (HO9). Tools leave their slot open after a later error, and
    /// then refuse all moves. `has_quorum_commit`: the shard of this node has it.
    pub fn check_replicas(
        &self,
        direction: Direction,
        peer: NodeId,
        has_quorum_commit: bool,
    ) -> Result<(), Refusal> {
        let Some(other) = self.map.record(peer).map(|record| self.map.shard_of(record)) else {
            return Ok(());
        };
        let own = self.map.own_shard();
        let target = if direction == Direction::Import { own } else { other };
        let has_failed = |id: &NodeId| self.health.condition(*id) == Condition::Failed;
        let needed = match has_quorum_commit {
            true => target.replicas().next().filter(|_| target.replicas().all(|id| has_failed(&id))),
            // The replicas of a target with quorum commit are that node's concern.
            false if direction == Direction::Export => own.replicas().find(has_failed),
            false => own.replicas().chain(other.replicas()).find(has_failed),
        };
        needed.map_or(Ok(()), |id| Err(Refusal::AbsentReplica(id)))
    }

    /// Records that a slot is about to move to or from another primary.
    pub fn open_slot(
        &mut self,
        slot: HashSlot,
        direction: Direction,
        peer: NodeId,
        now: Now,
    ) -> Result<(), Refusal> {
        // A tool that repairs an interrupted move repeats the commands, also if the slot has moved.
        let is_repeated = self
            .moves
            .term
            .open_slots
            .get(&slot)
            .is_some_and(|open| (open.direction, open.peer) == (direction, peer));
        match (direction, self.map.is_own(slot)) {
            _ if is_repeated => {}
            _ if !self.leads() => return Err(Refusal::ReplicaAsMover),
            (Direction::Export, false) => return Err(Refusal::NotOwner(slot)),
            (Direction::Import, true) => return Err(Refusal::AlreadyOwner(slot)),
            _ => _ = self.check_peer(peer)?,
        }
        self.moves.term.open_slots.insert(slot, OpenSlot { direction, peer, until: now.mono + BEFORE_MOVE });
        if direction == Direction::Import {
            self.moves.term.awaited_slots.insert(slot);
        }
        Ok(())
    }

    /// Removes the intent to move a slot. A move that has begun continues.
    pub fn close_slot(&mut self, slot: HashSlot) {
        self.moves.term.open_slots.remove(&slot);
        self.moves.term.awaited_slots = self.moves.term.awaited_slots.without(&SlotSet::from_iter([slot]));
    }

    /// Whether a slot is open.
    #[must_use]
    pub fn is_open(&self, slot: HashSlot) -> bool {
        self.moves.term.open_slots.contains_key(&slot)
    }

    pub(super) fn is_open_for_export(&self, slot: HashSlot) -> bool {
        self.moves.term.open_slots.get(&slot).is_some_and(|open| open.direction == Direction::Export)
    }

    /// Returns the node to which `MIGRATE` with this port is to move a slot of this node.
    #[must_use]
    pub fn migration_target(&self, slot: HashSlot, port: u16) -> Option<NodeId> {
        let open = self
            .moves
            .term
            .open_slots
            .get(&slot)
            .filter(|_| self.is_open_for_export(slot) && self.map.is_own(slot))?;
        let address = &self.map.record(open.peer)?.address;
        let ports = [address.port, address.tls_port, address.client_port, address.client_tls_port];
        ports.contains(&port).then_some(open.peer)
    }

    /// Makes `node` the owner of a slot, and closes that. Returns the job to wait for, if the slot must move for it.
    /// `has_keys`: this node has some in the slot.
    pub fn set_owner(
        &mut self,
        slot: HashSlot,
        node: NodeId,
        has_keys: bool,
        now: Now,
    ) -> Result<Option<JobId>, Refusal> {
        if !self.map.leads(self.map.record(node).ok_or(Refusal::UnknownNode(node))?) {
            return Err(Refusal::ReplicaAsOwner);
        }
        let (own, slots) = (self.map.own.id, SlotSet::from_iter([slot]));
        let job = match self.map.owner(slot).map(|owner| owner.id) {
            Some(owner) if owner == node => None,
            Some(owner) if owner == own && has_keys && !self.is_open_for_export(slot) => {
                return Err(Refusal::HasKeys(slot));
            }
            Some(owner) if owner == own => Some(self.export(slots, node, now)?),
            // Tools send the command to all nodes. The new owner publishes its claim itself.
            _ if node != own => None,
            _ if !self.leads() => return Err(Refusal::NotPrimary),
            // Taking the slot without its keys is only for an operator who gives up a whole shard.
            Some(owner) if self.moves.term.awaited_slots.contains(slot) || !self.has_shard_failed(owner) => {
                Some(self.import(slots, now)?)
            }
            _ if self.has_partial_copy(slot) => return Err(Refusal::Assigned(slot)),
            _ => {
                self.map.claim(&[slot]);
                self.changed(now);
                None
            }
        };
        match job {
            // The move may fail, and the next attempt must not take the slot without its keys.
            Some(_) => _ = self.moves.term.open_slots.remove(&slot),
            None => self.close_slot(slot),
        }
        Ok(job)
    }

    /// Whether most owners agree that a primary has failed, and none of its replicas replies.
    fn has_shard_failed(&self, primary: NodeId) -> bool {
        let mut replicas =
            self.map.record(primary).into_iter().flat_map(|record| self.map.shard_of(record).replicas());
        self.health.condition(primary) == Condition::Failed && !replicas.any(|id| self.is_connected(id))
    }

    pub(super) fn close_slots_soon(&mut self, slots: &SlotSet, now: Now) {
        let open = self.moves.term.open_slots.iter_mut().filter(|(slot, _)| slots.contains(**slot));
        open.for_each(|(_, open)| open.until = now.mono + AFTER_MOVE);
    }

    pub(crate) fn close_idle_slots(&mut self, now: Now) {
        if !self.leads() {
            return self.moves.term.open_slots.clear();
        }
        let super::Moves { jobs, term, .. } = &mut self.moves;
        let is_moving = |slot| jobs.running.iter().any(|job| job.slots.contains(slot));
        term.open_slots.retain(|slot, open| now.mono < open.until || is_moving(*slot));
    }

    /// Returns the end of this node's own line in `CLUSTER NODES`.
    pub(crate) fn describe_open_slots(&self) -> String {
        let describe = |(slot, open): (&HashSlot, &OpenSlot)| {
            format!(" [{slot}-{}-{}]", if open.direction == Direction::Export { '>' } else { '<' }, open.peer)
        };
        self.moves.term.open_slots.iter().map(describe).collect()
    }
}
