//! The part of a cluster that the clients use: a slot in the shard of the [`tanist_local::group::DRILLED_SLOT`].
//!
//! The faults hit that shard. The clients' slot is another one, so that an operator can move it away and back meanwhile.

use std::fmt::Display;

use tanist_local::clients::finder::Finder;
use tanist_local::group::Layout;

/// The slot of the clients' keys.
pub(crate) const SLOT: u16 = 6;
/// A key that never leaves the shard.
pub(crate) const FILLER: &str = "{06S}filler";

/// Returns the key with this name. Its hash tag has no effect outside of a cluster.
pub(crate) fn key(name: impl Display) -> String {
    format!("{{2iT}}{name}")
}

/// Returns a finder of the primary that has these keys.
pub(crate) fn finder(layout: &Layout) -> Finder {
    if layout.is_cluster() { Finder::of(layout).for_slot(SLOT) } else { Finder::of(layout) }
}

/// Returns the layout with only the nodes of that shard. No fault moves a node to another shard.
pub(crate) fn nodes(layout: &Layout) -> Layout {
    layout.only(&layout.nodes().step_by(layout.shards.max(1)).map(|node| node.addr()).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    #[test]
    fn keys_are_in_their_slots() {
        let slot = |key: &str| tanist_types::HashSlot::of(key.as_bytes()).number();
        assert_eq!(
            [slot(&super::key("list:1")), slot(super::FILLER)],
            [super::SLOT, tanist_local::group::DRILLED_SLOT]
        );
    }
}
