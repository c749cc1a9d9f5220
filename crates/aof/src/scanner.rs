//! Walks through the commands and annotations of an append-only file that is fed in pieces.
//!
//! Invariants: an item consists of whole commands or one whole annotation; the items cover the file without gaps, and
//! do not depend on how it is split into pieces. Nothing of a damaged block is returned. Memory is bounded by the largest
//! command or block.

use crate::annotation::Header;
use crate::block::{BLOCK, Block, FIRST_LINE};
use crate::fault::{self, Fault, ScanError};
use damage::Damage;
use std::ops::Range;
use tanist_resp::{Batch, Limits};

/// Maximum number of commands in an item.
const MAX_COMMANDS: usize = 256;
/// Maximum length of an annotation in bytes. Redis and Valkey read 1023.
const MAX_NOTE: usize = 64 * 1024;
/// A server that loads its file accepts everything that it accepted before, whatever the limits for clients are.
pub(crate) const LIMITS: Limits = Limits {
    max_multibulk: fault::MAX_ARGS,
    max_bulk: Limits::MAX_COMMAND,
    max_inline: 64 * 1024,
    unauthenticated: false,
};

/// A part of the file. `at` is its offset in the file.
#[derive(Debug)]
pub enum Item<'s> {
    /// Complete multibulk commands without gaps; a transaction may extend over several items.
    Commands {
        /// The commands, as positions in `bytes`.
        batch: &'s Batch,
        /// The bytes of the commands, as they would be in the replication log.
        bytes: &'s [u8],
        #[allow(missing_docs)]
        at: u64,
    },
    /// An annotation: a line that begins with `#`.
    Note {
        /// The line without its line end.
        line: &'s [u8],
        #[allow(missing_docs)]
        at: u64,
    },
}

/// Splits the bytes of a file into [`Item`]s.
///
/// Call [`Scanner::feed`] with some bytes, then [`Scanner::next`] until it returns `None`, and so on; at the end of
/// the file [`Scanner::end`].
#[derive(Debug, Default)]
pub struct Scanner {
    buf: Vec<u8>,
    /// Bytes of `buf` that belong to earlier items.
    used: usize,
    /// File offset of the first byte that belongs to no earlier item.
    at: u64,
    /// Offset after the last whole command or annotation outside of an unfinished transaction.
    whole: u64,
    in_transaction: bool,
    batch: Batch,
    /// End of the last block whose checksum is right, or of [`FIRST_LINE`].
    checked: Option<u64>,
    /// Offset from which the last block says that the file may not be durable.
    unsynced_from: Option<u64>,
    damage: Option<Damage>,
    /// The lines before blocks are annotations like any other.
    ignores_checksums: bool,
    frame: Frame,
}

/// A base file of commands has no blocks. Tanist writes a [`Header`] before and after them, which shows that it is whole.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Frame {
    /// No command or header has been read.
    #[default]
    Unknown,
    Open,
    /// The second header has been read, or this is no such file.
    Closed,
}

impl Scanner {
    /// Makes a scanner for the part of a file that begins at offset `at`: after a snapshot, or zero.
    #[must_use]
    pub fn new(at: u64) -> Scanner {
        let frame = if at == 0 { Frame::Unknown } else { Frame::Closed };
        Scanner { at, whole: at, frame, ..Scanner::default() }
    }

    /// Like [`Scanner::new`], for a file that was edited: blocks are not checked, and a blank line is an empty
    /// annotation.
    #[must_use]
    pub fn without_checksums(at: u64) -> Scanner {
        Scanner { ignores_checksums: true, frame: Frame::Closed, ..Scanner::new(at) }
    }

    /// Adds the next bytes of the file.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.buf.drain(..std::mem::take(&mut self.used));
        self.buf.extend_from_slice(bytes);
    }

    /// Returns the next item, or `None` if more bytes are needed. Nothing is returned after damage, but what follows it
    /// shows whether it was safe before.
    ///
    /// # Errors
    /// If the file is damaged. Further calls return the same error.
    #[allow(clippy::should_implement_trait)]
    pub fn next(&mut self) -> Result<Option<Item<'_>>, ScanError> {
        if self.damage.is_some() {
            return self.search(false).map(|()| None);
        }
        let Some(&first) = self.buf.get(self.used) else { return Ok(None) };
        let is_blank = matches!(self.buf[self.used..], [b'\n', ..] | [b'\r'] | [b'\r', b'\n', ..]);
        let is_note = first == b'#' || is_blank && self.ignores_checksums;
        let length = match if is_note { self.note() } else { self.commands() } {
            Ok(0) => return Ok(None),
            Ok(length) => length,
            Err(error) => {
                self.begin_search(error)?;
                return self.search(false).map(|()| None);
            }
        };
        let (from, at) = (self.used, self.at);
        self.used += length;
        self.at += length as u64;
        if is_note && !self.in_transaction {
            self.set_whole(self.at);
        }
        let bytes = &self.buf[from..self.used];
        if bytes == FIRST_LINE && !self.ignores_checksums {
            self.checked = Some(self.at);
        }
        self.frame = match self.frame {
            Frame::Unknown if !is_note || self.checked.is_some() => Frame::Closed,
            Frame::Unknown if Header::parse(bytes).is_some() => Frame::Open,
            Frame::Open if Header::parse(bytes).is_some() => Frame::Closed,
            frame => frame,
        };
        Ok(Some(if is_note {
            let line = &bytes[..length - 1];
            Item::Note { line: line.strip_suffix(b"\r").unwrap_or(line), at }
        } else {
            Item::Commands { batch: &self.batch, bytes, at }
        }))
    }

    /// Returns the offset after the last whole command or annotation that was returned and is not part of an
    /// unfinished transaction or block. An incomplete end of the file is cut off here.
    #[must_use]
    pub fn whole_up_to(&self) -> u64 {
        self.whole
    }

    /// Returns the part of the file that was not synced when its last block was written. If a sync has failed since, the
    /// kernel may not write this part to the disk any more, although processes can read it.
    #[must_use]
    pub fn unsynced(&self) -> Option<Range<u64>> {
        Some(self.unsynced_from?..self.checked?)
    }

    /// Returns the end of the last block that has begun, if the file has blocks. Tanist writes no commands outside of them.
    #[must_use]
    pub fn checked_up_to(&self) -> Option<u64> {
        self.checked
    }

    /// Returns the offset after the last item.
    #[must_use]
    pub fn position(&self) -> u64 {
        self.at
    }

    /// Returns the number of line ends after the last item and before a fault.
    #[must_use]
    pub fn lines(&self) -> usize {
        self.damage.as_ref().map_or_else(|| count_lines(&self.buf[self.used..]), |damage| damage.lines)
    }

    /// Checks that the file may end after the bytes so far. Call it after [`Scanner::next`] returned `None`.
    ///
    /// # Errors
    /// If the file is damaged, or ends within a command, a transaction, an annotation or a block, or with zero bytes. The
    /// offset of an incomplete end is [`Scanner::whole_up_to`].
    pub fn end(&mut self) -> Result<(), ScanError> {
        let result = self.check_last_item();
        // No crash shortens a base file, because it is listed only when it is durable.
        if self.frame == Frame::Open && result.err().is_none_or(|error| error.is_incomplete_end()) {
            return Err(ScanError { at: self.whole, fault: Fault::ShortenedBase });
        }
        result
    }

    fn check_last_item(&mut self) -> Result<(), ScanError> {
        if self.damage.is_none() && !self.ignores_checksums && self.buf[self.used..].starts_with(BLOCK) {
            // The length may be wrong: blocks may follow.
            self.begin_search(ScanError { at: self.at, fault: Fault::IncompleteWrite })?;
        }
        let fault = match self.buf.get(self.used) {
            _ if self.damage.is_some() => self.explain_damage()?,
            _ if self.in_transaction => Fault::EndsInTransaction,
            None => return Ok(()),
            Some(b'#') => Fault::EndsInNote,
            Some(_) => Fault::EndsInCommand,
        };
        Err(ScanError { at: self.whole, fault })
    }

    /// A file may be cut at `at`, unless this is within a block: its length would be wrong.
    fn set_whole(&mut self, at: u64) {
        if self.checked.is_none_or(|end| end <= at) {
            self.whole = at;
        }
    }

    /// Returns the length of the next annotation; zero if more bytes are needed. The block after it is checked.
    fn note(&mut self) -> Result<usize, ScanError> {
        let rest = &self.buf[self.used..];
        if rest.starts_with(BLOCK) && !self.ignores_checksums {
            return match Block::read(rest) {
                Block::Whole { line, length, unsynced } => {
                    self.checked = Some(self.at + length as u64);
                    self.unsynced_from = Some(self.at.saturating_sub(unsynced));
                    Ok(line)
                }
                Block::Incomplete => Ok(0),
                Block::Damaged => Err(ScanError { at: self.at, fault: Fault::BadChecksum }),
            };
        }
        let line = &rest[..rest.len().min(MAX_NOTE)];
        match memchr::memchr2(b'\n', 0, line) {
            Some(end) if line[end] == b'\n' => Ok(end + 1),
            Some(end) => Err(ScanError { at: self.at + end as u64, fault: Fault::ExpectedLineEnd(0) }),
            None if line.len() == MAX_NOTE => Err(ScanError { at: self.at, fault: Fault::LongNote }),
            None => Ok(0),
        }
    }

    /// Parses the next commands. Returns their length; zero if more bytes are needed.
    fn commands(&mut self) -> Result<usize, ScanError> {
        let rest = &self.buf[self.used..];
        if rest[0] != b'*' {
            return Err(ScanError { at: self.at, fault: Fault::ExpectedCommand(rest[0]) });
        }
        let parsed = self.batch.parse_multibulk(rest, &LIMITS, MAX_COMMANDS);
        let mut whole = 0;
        let mut length = parsed.map_err(|_| fault::locate(rest, self.at))?.consumed;
        for i in 0..self.batch.len() {
            let range = self.batch.byte_range(i);
            let opens = rest[range.clone()].eq_ignore_ascii_case(b"*1\r\n$5\r\nMULTI\r\n");
            let closes = rest[range.clone()].eq_ignore_ascii_case(b"*1\r\n$4\r\nEXEC\r\n");
            if opens && self.in_transaction || closes && !self.in_transaction {
                if i == 0 {
                    let fault = if opens { Fault::NestedMulti } else { Fault::ExecWithoutMulti };
                    return Err(ScanError { at: self.at, fault });
                }
                // Returns the commands before it first. The next call finds the error again.
                self.batch.reset();
                length = self.batch.parse_multibulk(rest, &LIMITS, i).map_or(0, |progress| progress.consumed);
                break;
            }
            self.in_transaction = (self.in_transaction || opens) && !closes;
            if !self.in_transaction {
                whole = range.end;
            }
        }
        if whole > 0 {
            self.set_whole(self.at + whole as u64);
        }
        Ok(length)
    }
}

fn count_lines(bytes: &[u8]) -> usize {
    memchr::memmem::find_iter(bytes, b"\r\n").count()
}

mod damage;
#[cfg(test)]
mod tests;
