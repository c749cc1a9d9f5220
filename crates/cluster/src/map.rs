//! The records of all nodes, and the owners of the slots that follow from them.
//!
//! The owner of a slot is the node whose claim has the highest generation, then the highest config epoch, then the highest
//! shard id. A node drops its claims that have lost.

use crate::claims::{Claims, Generation, SlotRange, runs};
use crate::record::Record;
use std::collections::BTreeMap;
use tanist_types::{ConfigEpoch, HashSlot, NodeId};

/// Maximum number of nodes. Further ones are ignored.
pub(crate) const MAX_NODES: usize = 1024;
/// Maximum number of forgotten ids. Beyond it, all nodes drop the lowest ones.
const MAX_BANS: usize = 4096;

/// Counts how often an id was forgotten and met again. It is banned while that is odd. The highest count wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Ban(pub(crate) u32);

impl Ban {
    pub(crate) fn is_active(self) -> bool {
        self.0 % 2 == 1
    }

    pub(crate) fn toggled(self) -> Ban {
        Ban(self.0.saturating_add(1))
    }
}

/// See the module comment.
#[derive(Debug)]
pub(crate) struct Map {
    /// The record of this node, with the claims that are not stored yet.
    pub(crate) own: Record,
    /// Call [`Map::assign_slots`] after a change of claims or epochs, here or in `own`.
    pub(crate) others: BTreeMap<NodeId, Record>,
    pub(crate) bans: BTreeMap<NodeId, Ban>,
    /// The highest config epoch so far.
    pub(crate) current_epoch: ConfigEpoch,
    /// The highest generation so far of each slot, also if its owner is gone.
    pub(crate) generations: Claims,
    /// The slots that have an owner, ascending.
    owners: Vec<(SlotRange, NodeId)>,
    /// The number of slots of each node that has some.
    sizes: BTreeMap<NodeId, usize>,
    /// A bit for each slot of this node.
    own_slots: Box<[u64; HashSlot::COUNT / 64]>,
}

impl Map {
    /// Makes the map of a node that is alone. Call [`Map::assign_slots`] if it has claims.
    pub(crate) fn new(own: Record) -> Map {
        Map {
            current_epoch: own.config_epoch,
            own,
            others: BTreeMap::new(),
            bans: BTreeMap::new(),
            generations: Claims::default(),
            owners: Vec::new(),
            sizes: BTreeMap::new(),
            own_slots: Box::new([0; HashSlot::COUNT / 64]),
        }
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = &Record> {
        [&self.own].into_iter().chain(self.others.values())
    }

    pub(crate) fn record(&self, id: NodeId) -> Option<&Record> {
        if id == self.own.id { Some(&self.own) } else { self.others.get(&id) }
    }

    #[inline]
    pub(crate) fn is_own(&self, slot: HashSlot) -> bool {
        self.own_slots[slot.index() / 64] >> (slot.index() % 64) & 1 == 1
    }

    pub(crate) fn owner(&self, slot: HashSlot) -> Option<&Record> {
        let (range, id) = self.owners.get(self.owners.partition_point(|(range, _)| range.last < slot))?;
        self.record(*id).filter(|_| range.first <= slot)
    }

    pub(crate) fn owners(&self) -> &[(SlotRange, NodeId)] {
        &self.owners
    }

    pub(crate) fn ranges_of(&self, id: NodeId) -> impl Iterator<Item = SlotRange> + Clone {
        self.owners.iter().filter(move |(_, owner)| *owner == id).map(|(range, _)| *range)
    }

    /// Returns the number of slots of each node that has some.
    pub(crate) fn sizes(&self) -> &BTreeMap<NodeId, usize> {
        &self.sizes
    }

    pub(crate) fn ban(&self, id: NodeId) -> Ban {
        self.bans.get(&id).copied().unwrap_or_default()
    }

    /// Stores a ban, and removes the node if it is active. Returns whether it was new.
    pub(crate) fn merge_ban(&mut self, id: NodeId, ban: Ban) -> bool {
        if ban <= self.ban(id) {
            return false;
        }
        self.bans.insert(id, ban);
        if self.bans.len() > MAX_BANS {
            self.bans.pop_first();
        }
        if ban.is_active() {
            self.others.remove(&id);
        }
        true
    }

    /// Gives this node a config epoch above all known ones.
    pub(crate) fn raise_own_epoch(&mut self) {
        self.current_epoch = ConfigEpoch(self.current_epoch.0.saturating_add(1));
        self.own.config_epoch = self.current_epoch;
    }

    /// Claims slots with generations above all known ones.
    pub(crate) fn claim(&mut self, slots: &[HashSlot]) {
        let next = |&slot| (slot, Some(Generation::after(self.generations.get(slot))));
        self.own.claims.change(slots.iter().map(next));
    }

    pub(crate) fn was_never_owned(&self, slot: HashSlot) -> bool {
        self.generations.get(slot).is_none() && self.owner(slot).is_none()
    }

    /// Derives the owners from the records. Returns the slots whose claims this node has lost.
    pub(crate) fn assign_slots(&mut self) -> Vec<HashSlot> {
        let mut winners: Vec<Option<(Generation, &Record)>> = vec![None; HashSlot::COUNT];
        let rank = |(generation, record): (Generation, &Record)| {
            (generation, record.config_epoch, record.shard, record.id)
        };
        for record in self.records() {
            for (slot, generation) in record.claims.iter() {
                let winner = &mut winners[slot.index()];
                if winner.is_none_or(|other| rank(other) < rank((generation, record))) {
                    *winner = Some((generation, record));
                }
            }
        }
        let generation = |slot: HashSlot| winners[slot.index()].map(|(generation, _)| generation);
        let generations = Claims::from_fn(|slot| generation(slot).max(self.generations.get(slot)));
        self.owners = runs(winners.iter().map(|winner| winner.map(|(_, record)| record.id)));
        self.generations = generations;
        self.current_epoch =
            self.records().map(|record| record.config_epoch).fold(self.current_epoch, Ord::max);
        self.sizes.clear();
        self.own_slots.fill(0);
        for &(range, id) in &self.owners {
            *self.sizes.entry(id).or_default() += range.len();
            if id == self.own.id {
                range.slots().for_each(|slot| self.own_slots[slot.index() / 64] |= 1 << (slot.index() % 64));
            }
        }
        let lost: Vec<HashSlot> =
            self.own.claims.iter().map(|(slot, _)| slot).filter(|slot| !self.is_own(*slot)).collect();
        if !lost.is_empty() {
            self.own.claims.change(lost.iter().map(|&slot| (slot, None)));
        }
        lost
    }
}
