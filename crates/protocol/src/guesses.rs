//! Recognises restores in groups with earlier versions, which record them only by the epochs that they skip.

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
