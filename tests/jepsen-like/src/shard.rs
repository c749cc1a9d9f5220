//! The part of a cluster that the clients use: the shard of the [`tanist_lab::group::DRILLED_SLOT`].

use std::fmt::Display;

use tanist_lab::group::Layout;

/// Returns the key with this name. Its hash tag has no effect outside of a cluster.
pub(crate) fn key(name: impl Display) -> String {
    format!("{{06S}}{name}")
}

/// Returns the layout with only the nodes that have these keys. No fault moves a node to another shard.
pub(crate) fn nodes(layout: &Layout) -> Layout {
    layout.only(&layout.nodes().step_by(layout.shards.max(1)).map(|node| node.addr()).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    #[test]
    fn keys_are_in_the_drilled_slot() {
        let slot = tanist_types::HashSlot::of(super::key("list:1").as_bytes());
        assert_eq!(slot.number(), tanist_lab::group::DRILLED_SLOT);
    }
}
