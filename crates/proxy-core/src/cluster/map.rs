//! Where the slots are, as far as the proxy has learned. A wrong map costs only time, because each node checks its commands.

use std::collections::BTreeMap;
use tanist_protocol::Address;
use tanist_types::{HashSlot, ShardId, SlotRange};

/// The owners of the slots, and their primaries.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Map {
    /// In ascending order. A slot that is being handed over may be missing.
    pub(super) ranges: Vec<(SlotRange, ShardId)>,
    pub(super) shards: BTreeMap<ShardId, Shard>,
    pub(super) version: Version,
    /// Number of the clusters that the proxy has served so far.
    pub(super) choices: u64,
}

/// Changes whenever a slot changes its owner.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Version(pub(super) u64);

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Shard {
    /// The last known one.
    pub(super) primary: Address,
    /// That node replies, and is still a working primary.
    pub(super) is_serving: bool,
    pub(super) has_slots: bool,
}

impl Map {
    /// Returns the last known primary of a shard.
    #[must_use]
    pub fn primary(&self, shard: ShardId) -> Option<&Address> {
        self.shards.get(&shard).map(|shard| &shard.primary)
    }

    /// Names a shard by its first ranges of slots, as `tanist status` does.
    #[must_use]
    pub fn shard_name(&self, shard: ShardId) -> String {
        const SHOWN: usize = 3;
        let mut ranges = self.ranges.iter().filter(|(_, owner)| *owner == shard);
        let shown = Vec::from_iter(ranges.by_ref().take(SHOWN).map(|(range, _)| range.to_string())).join(",");
        match ranges.count() {
            0 => format!("slots {shown}"),
            more => format!("slots {shown} and {more} more ranges"),
        }
    }

    /// Returns whether the primary of a shard is known to work.
    #[must_use]
    pub fn is_serving(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|shard| shard.is_serving)
    }

    /// Returns the shards that have slots.
    pub fn owners(&self) -> impl Iterator<Item = ShardId> + Clone {
        self.shards.iter().filter(|(_, shard)| shard.has_slots).map(|(id, _)| *id)
    }

    /// Returns the others whose primary works.
    pub(super) fn spare_shards(&self) -> impl Iterator<Item = ShardId> {
        self.shards.iter().filter(|(_, shard)| !shard.has_slots && shard.is_serving).map(|(id, _)| *id)
    }

    /// Returns whether each slot has an owner.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.ranges.iter().map(|(range, _)| range.count()).sum::<usize>() == HashSlot::COUNT
    }

    pub(super) fn owner(&self, slot: HashSlot) -> Option<ShardId> {
        let (range, shard) = self.ranges.get(self.ranges.partition_point(|(range, _)| range.last < slot))?;
        (range.first <= slot).then_some(*shard)
    }

    /// Returns whether a shard has slots.
    #[must_use]
    pub fn has_slots(&self, shard: ShardId) -> bool {
        self.shards.get(&shard).is_some_and(|shard| shard.has_slots)
    }
}
