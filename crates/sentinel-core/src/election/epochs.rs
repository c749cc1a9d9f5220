//! The numbers of epochs, and the highest one that this sentinel has seen.

use crate::group::Group;
use crate::{Level, Sentinel};
use tanist_types::{Epoch, Rng, RunId};

impl Sentinel {
    /// Adopts an epoch from a message if it is later than ours, and near enough to be plausible.
    pub(crate) fn adopt_epoch(&mut self, g: &mut Group, epoch: Epoch) {
        if epoch > self.epoch && self.epoch.may_jump_to(epoch) {
            self.enter_epoch(g, epoch);
        }
    }

    /// Makes this the current epoch. Replies wait until that is durable.
    pub(crate) fn enter_epoch(&mut self, g: &mut Group, epoch: Epoch) {
        (self.epoch, g.ballot.floor) = (epoch, epoch);
        self.disk.mark_critical();
        self.event_text(Some(g), Level::Warning, "+new-epoch", &epoch.to_string());
    }

    pub(super) fn out_of_epochs(&mut self) {
        self.log(Level::Warning, "The epoch space is used up");
    }
}

/// Epochs come in blocks of this size. The lower half of a block is for elections, which use one after the
/// other. The upper half has one epoch for each sentinel, as long as the first 15 bits of their ids differ.
const EPOCH_BLOCK: u64 = 1 << 16;

/// Returns the next epoch for an election.
pub(super) fn common_epoch(after: Epoch) -> Option<Epoch> {
    let next = after.next().ok()?;
    if next.0 % EPOCH_BLOCK < EPOCH_BLOCK / 2 { Some(next) } else { next_block(after) }
}

/// Returns the next epoch that only this sentinel uses.
pub(super) fn private_epoch(after: Epoch, me: RunId) -> Option<Epoch> {
    let id = me.as_bytes();
    let own = u64::from(u16::from_be_bytes([id[0], id[1]])) % (EPOCH_BLOCK / 2);
    Some(Epoch(next_block(after)?.0 + EPOCH_BLOCK / 2 + own))
}

/// Returns whether an epoch is one that a sentinel has used without a majority.
#[must_use]
pub fn is_private_epoch(epoch: Epoch) -> bool {
    epoch.0 % EPOCH_BLOCK >= EPOCH_BLOCK / 2
}

/// Returns the first epoch of a random block among the next 16,384: almost certainly unused, and near enough
/// for the other sentinels to accept it.
pub(super) fn unused_epoch(after: Epoch, rng: &mut Rng) -> Option<Epoch> {
    next_block(Epoch(after.0.checked_add(rng.below(1 << 14) * EPOCH_BLOCK)?))
}

/// Returns an epoch that takes more than 200,000 elections to reach. A restore skips more.
pub(crate) fn distant_epoch(after: Epoch) -> Option<Epoch> {
    next_block(Epoch(after.0.checked_add(7 * EPOCH_BLOCK)?))
}

fn next_block(after: Epoch) -> Option<Epoch> {
    (after.0 / EPOCH_BLOCK + 1)
        .checked_mul(EPOCH_BLOCK)
        .filter(|first| first.checked_add(EPOCH_BLOCK).is_some())
        .map(Epoch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elections_never_use_private_epochs() {
        let [a, b] = [[0xff; 20], [0x01; 20]].map(RunId::from_bytes);
        assert_eq!(common_epoch(Epoch(0)), Some(Epoch(1)));
        assert_eq!(common_epoch(Epoch(0x7ffe)), Some(Epoch(0x7fff)));
        assert_eq!(common_epoch(Epoch(0x7fff)), Some(Epoch(0x1_0000)));
        assert_eq!(private_epoch(Epoch(1), a), Some(Epoch(0x1_ffff)));
        assert_eq!(private_epoch(Epoch(1), b), Some(Epoch(0x1_8101)));
        assert_eq!(common_epoch(Epoch(0x1_8101)), Some(Epoch(0x2_0000)));
        assert_eq!(private_epoch(Epoch(0x1_ffff), a), Some(Epoch(0x2_ffff)), "later than the one before");
        assert_eq!(common_epoch(Epoch(u64::MAX)), None);
        assert_eq!(private_epoch(Epoch(u64::MAX - 1), a), None);
    }

    #[test]
    fn unused_epoch_starts_a_later_valid_block() {
        let mut rng = Rng::from_seed(1);
        let drawn: Vec<Epoch> = (0..100).filter_map(|_| unused_epoch(Epoch(7), &mut rng)).collect();
        assert_eq!(drawn.len(), 100);
        assert!(drawn.iter().all(|e| e.0 > 7 && e.0 % EPOCH_BLOCK == 0 && Epoch(0).may_jump_to(*e)));
        assert_eq!(unused_epoch(Epoch(u64::MAX), &mut rng), None);
    }
}
