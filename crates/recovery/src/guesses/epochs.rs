//! Interprets the epochs in groups with Redis and Valkey, which have none, and with earlier versions, which record a restore only by
//! the epochs that it skips.

use crate::forks::{Record, has_overridden};
use tanist_protocol::{LinkState, NodeRole, NodeStatus};
use tanist_types::Epoch;

/// Epochs that a restore skips, so that its log ranks above those of the elections since the backup. Sentinels use epochs in
/// blocks of 2^16, and a new node accepts none above [`Epoch::MAX_JUMP`].
pub const SKIPPED_EPOCHS: u64 = 1 << 20;

/// Returns whether a restore seems to lie between two epochs. The restored node may have missed the last elections, so the
/// distance can be smaller than [`SKIPPED_EPOCHS`]. A sentinel without its file can skip as many.
#[must_use]
pub fn suggests_restore(from: Epoch, to: Epoch) -> bool {
    to.0.saturating_sub(from.0) >= SKIPPED_EPOCHS / 2
}

/// B8: returns whether a node is a fork because the sentinels of Redis or Valkey have undone its promotion, or its primary has
/// started on their files.
pub(crate) fn was_left_by_redis(node: &NodeStatus, primary: &NodeStatus, record: Record) -> bool {
    let is_refused = node.role == NodeRole::Replica && node.link != LinkState::Up && record.follows_primary;
    // A primary may have lost the files with the later epoch: if it has restarted, or is in epoch zero beside a replica with the
    // epoch in which the sentinels chose it.
    let has_its_files = primary.accepted > Epoch::ZERO || node.accepted != record.chosen_in;
    let is_outdated =
        node.accepted < record.chosen_in || is_refused && has_its_files && !has_overridden(node, primary);
    primary.ex_primary.is_some() && node.accepted > primary.accepted && is_outdated && node.members.is_none()
}
