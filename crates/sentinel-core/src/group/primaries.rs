//! An index of the groups by their primary, so that the search for those that share one does not read all others.

use super::{DataNode, GroupIx};
use crate::links::Addr;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The hash of something by which a node is recognised: a host or an IP address with its port, or a run id. Two entries
/// for the same node have a tag in common, unless one has aliases. Those of different nodes rarely do.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Tag(u64);

impl Tag {
    /// Stands for all aliases. Few nodes have any, so these are compared with all others.
    pub(super) const ALIASED: Tag = Tag(0);

    fn of<T: Hash>(parts: impl IntoIterator<Item = T>, port: u16) -> Tag {
        let mut hasher = DefaultHasher::new();
        parts.into_iter().for_each(|part| part.hash(&mut hasher));
        hasher.write_u16(port);
        Tag(hasher.finish())
    }

    /// Returns a tag for each way in which [`Addr::same`] can hold.
    pub(super) fn of_addr(addr: &Addr) -> impl Iterator<Item = Tag> + use<> {
        let host = Tag::of(addr.host().bytes().map(|byte| byte.to_ascii_lowercase()), addr.port());
        addr.ip().map(|ip| Tag::of([ip], addr.port())).into_iter().chain([host])
    }

    /// Returns the tags of a node's main address and run id, and [`Tag::ALIASED`] if it has other addresses.
    pub(super) fn of_node(node: &DataNode) -> impl Iterator<Item = Tag> + use<> {
        let aliased = (!node.aliases.is_empty()).then_some(Tag::ALIASED);
        Tag::of_addr(&node.addr).chain(node.run_id.map(|id| Tag::of([id], 0))).chain(aliased)
    }
}

/// The tags of the primary of each group.
#[derive(Debug, Default)]
pub(super) struct Primaries {
    by_group: BTreeMap<GroupIx, Vec<Tag>>,
    by_tag: BTreeSet<(Tag, GroupIx)>,
}

impl Primaries {
    /// Records the primary of a group; `None` if the group is removed.
    pub(super) fn update(&mut self, id: GroupIx, primary: Option<&DataNode>) {
        let tags = || primary.into_iter().flat_map(Tag::of_node);
        if tags().eq(self.by_group.get(&id).into_iter().flatten().copied()) {
            return;
        }
        for tag in self.by_group.remove(&id).unwrap_or_default() {
            self.by_tag.remove(&(tag, id));
        }
        self.by_tag.extend(tags().map(|tag| (tag, id)));
        self.by_group.extend(primary.map(|_| (id, tags().collect())));
    }

    /// Returns the groups whose primary has this tag.
    pub(super) fn with(&self, tag: Tag) -> impl Iterator<Item = GroupIx> {
        self.by_tag.range((tag, GroupIx(0))..=(tag, GroupIx(u32::MAX))).map(|(_, id)| *id)
    }
}
