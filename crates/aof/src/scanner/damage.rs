//! What follows damage: it shows whether the damaged part was on disk before, or is the incomplete end of the file.
//!
//! After a power failure, a file may end with zero bytes (its length was stored, the data was not), and parts of what was
//! not synced may be missing. That is an incomplete end. If a later block says that the part had been synced, the file is
//! damaged in another way, and cutting it there would lose data that was safe. The same holds for changed bytes, even in
//! the last block: they are not what a power failure leaves.

use super::{Scanner, count_lines};
use crate::block::{BLOCK, Block, is_altered, is_shortened};
use crate::fault::{Fault, ScanError};

/// Damage, and what is known about it so far.
#[derive(Debug)]
pub(super) struct Damage {
    error: ScanError,
    /// Number of line ends before it in the same item.
    pub(super) lines: usize,
    /// File offset of the next byte to search.
    offset: u64,
    only_zeros: bool,
    /// It may not have been synced: it follows a whole block directly, or a later block says so.
    may_be_unsynced: bool,
    /// A later block says that it was synced, or no power failure explains it.
    was_synced: bool,
}

impl Scanner {
    /// Begins to search for blocks after the error.
    ///
    /// # Errors
    /// The same, if it is within a block whose checksum is right; a wrong checksum if the block was edited.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn begin_search(&mut self, mut error: ScanError) -> Result<(), ScanError> {
        if self.checked.is_some_and(|end| self.at < end) {
            return Err(error);
        }
        if is_shortened(&self.buf[self.used..]) {
            // Cutting the file here would drop the later writes, which the edit was meant to keep.
            return Err(ScanError { at: self.at, fault: Fault::BadChecksum });
        }
        // Another server may have appended commands without a checksum.
        let is_foreign = self.buf[self.used] == b'*';
        let is_altered = match error.fault {
            Fault::BadChecksum | Fault::IncompleteWrite => is_altered(&self.buf[self.used..]),
            Fault::ExpectedCommand(found) => found != 0 && self.checked.is_some(),
            _ => false,
        };
        if is_altered && error.fault == Fault::IncompleteWrite {
            error.fault = Fault::BadChecksum;
        }
        let good = (error.at - self.at) as usize;
        self.damage = Some(Damage {
            error,
            lines: count_lines(&self.buf[self.used..self.used + good]),
            offset: error.at,
            only_zeros: true,
            may_be_unsynced: self.checked == Some(self.at) && !is_foreign,
            was_synced: is_altered,
        });
        self.used += good;
        Ok(())
    }

    /// Searches the bytes so far. At the end of the file, an incomplete block may hide others.
    ///
    /// # Errors
    /// If what is damaged had been synced.
    pub(super) fn search(&mut self, is_end: bool) -> Result<(), ScanError> {
        let Scanner { buf, used, damage: Some(damage), ignores_checksums, .. } = self else { return Ok(()) };
        while !damage.was_synced {
            let rest = &buf[*used..];
            let found = memchr::memmem::find(rest, BLOCK);
            let before =
                found.unwrap_or(if is_end { rest.len() } else { rest.len().saturating_sub(BLOCK.len()) });
            damage.only_zeros &= rest[..before].iter().all(|&byte| byte == 0);
            *used += before;
            damage.offset += before as u64;
            if found.is_none() {
                return Ok(());
            }
            let length = match Block::read(&rest[before..]) {
                // Commands that cannot be read in an edited file are a mistake, wherever they are.
                Block::Whole { .. } if *ignores_checksums => return Err(damage.error),
                Block::Whole { length, unsynced, .. } => {
                    damage.may_be_unsynced = true;
                    damage.was_synced = damage.offset.saturating_sub(unsynced) > damage.error.at;
                    length
                }
                Block::Incomplete if !is_end => return Ok(()),
                Block::Incomplete | Block::Damaged => 1,
            };
            damage.only_zeros = false;
            *used += length;
            damage.offset += length as u64;
        }
        Err(damage.error)
    }

    /// Returns why the file ends incompletely.
    ///
    /// # Errors
    /// If it is damaged in another way.
    pub(super) fn explain_damage(&mut self) -> Result<Fault, ScanError> {
        self.search(true)?;
        match &self.damage {
            Some(damage) if damage.only_zeros => Ok(Fault::EndsWithZeros),
            Some(damage) if !damage.may_be_unsynced => Err(damage.error),
            _ => Ok(Fault::IncompleteWrite),
        }
    }
}
