//! Infers from indirect evidence whether a node belongs to a group.
//!
//! Redis, Valkey and earlier versions report no group id and no generation, and a group with such a node is never sealed.
//! A guess never admits a node that the sealed id excludes.

mod history;
mod member_lists;
mod places;

pub(crate) use history::History;
pub(crate) use member_lists::is_superseded_by;
pub(crate) use places::{
    has_log_of_stranger, has_our_leader, is_foreign_member, is_foreign_primary, record_place,
};

use tanist_protocol::NodeStatus;

/// A restored node is ahead of the primary by this many epochs or more. It skips sixteen times as many, but counts them from
/// its own epoch, which may be an old one.
const RESTORE_GAP: u64 = 1 << 16;

/// Returns whether a node that reports no generation seems to have restored a backup since it followed the `primary`.
pub(crate) fn has_epoch_of_restore(node: &NodeStatus, primary: &NodeStatus) -> bool {
    node.accepted.0.saturating_sub(primary.accepted.0) >= RESTORE_GAP
}
