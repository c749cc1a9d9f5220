//! Examines the rest of an append-only file after its good part: is it the result of an edit, and what would a cut lose?
//!
//! The file consists of blocks, whose first line has their length and checksum. An operator who deletes a `FLUSHALL` with an editor
//! invalidates that line, and a cut there would lose all later commands, although they are intact. After damage, they cannot be
//! trusted. A faulty disk changes bytes and a power failure leaves zeros, but only an editor moves bytes: the next block then does
//! not begin where the length says.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom};
use std::ops::ControlFlow;

use tanist_aof::{Fault, Item, ScanError, block_length};

use crate::scan;

/// Minimum length of a block in bytes. If damage has destroyed the first line of a block, the next one that can be found begins at
/// least this much later than expected. A smaller distance shows an edit.
const MIN_BLOCK: u64 = 19;

/// A write that fails or is interrupted ends at a multiple of this many bytes.
const SECTOR: u64 = 512;

/// Why the rest cannot be loaded.
#[derive(Debug)]
pub(crate) enum Cause {
    /// Commands or blank lines were removed or added, and all commands can be read.
    Edit,
    /// An edit has left a command that cannot be read. The text names the place.
    Mistake(String),
    /// Nothing shows an edit.
    Other,
}

/// What follows the good part of a file.
#[derive(Debug)]
pub(crate) struct Rest {
    pub(crate) cause: Cause,
    /// Number of its commands. Those after damage are counted by their first lines.
    commands: u64,
}

impl Rest {
    /// Examines the file from offset `from` on, where the check has found `fault`.
    pub(crate) fn read(file: &mut File, from: u64, fault: ScanError) -> io::Result<Rest> {
        // The stated end of the first block, and the beginning of the second.
        let (mut end, mut next) = (None, None);
        let (mut commands, mut blank_end, mut read) = (0, None, from);
        let scanned = scan::scan_edited(file, from, |item| {
            match *item {
                Item::Note { line, at } => match block_length(line) {
                    Some(length) if at == from => {
                        end = Some(at.saturating_add(line.len() as u64 + 2).saturating_add(length as u64));
                    }
                    Some(_) => _ = next.get_or_insert(at),
                    None if line.is_empty() => _ = blank_end.get_or_insert(at + 2),
                    None => {}
                },
                Item::Commands { batch, bytes, at } => {
                    commands += batch.len() as u64;
                    read = at + bytes.len() as u64;
                }
            }
            ControlFlow::Continue(())
        })?;
        let unread = Lines::read(file, read)?;
        let is_between_commands = scanned.fault.is_some_and(|e| matches!(e.fault, Fault::ExpectedCommand(_)));
        commands += unread.commands.saturating_sub(u64::from(!is_between_commands));
        // Editors leave blank lines. Damage can also turn a byte into a line end, but then the next bytes cannot be parsed.
        let has_blank_line = blank_end.is_some_and(|end| scanned.fault.is_none_or(|fault| fault.at > end));
        let size = file.metadata()?.len();
        let lacks_more_than_line_end = |end: u64| end.saturating_sub(size) > 2;
        let is_moved = match (end, next.or(unread.blocks.into_iter().find(|&at| at > from))) {
            (None, _) => false,
            (Some(end), Some(next)) if next == end => false,
            (Some(end), Some(start)) => next.is_some() || start < end.saturating_add(MIN_BLOCK),
            // No block follows. A crash during the last write leaves it too short as well, but with zeros, or readable up to the
            // end of the file.
            (Some(end), None) => match scanned.fault.filter(|fault| !fault.is_incomplete_end()) {
                Some(_) => size != end && size < end.saturating_add(MIN_BLOCK) && !unread.has_zero,
                // An interrupted write ends at the end of a sector, and rarely between two commands.
                None => {
                    scanned.whole > end
                        || scanned.fault.is_none()
                            && commands > 0
                            && lacks_more_than_line_end(end)
                            && !size.is_multiple_of(SECTOR)
                }
            },
        };
        let cause = match scanned.fault {
            _ if !is_moved && !has_blank_line => Cause::Other,
            // After a power failure, a value that contains the first line of a block can look like a moved block.
            Some(_) if fault.is_incomplete_end() && unread.has_zero => Cause::Other,
            Some(unreadable) => mistake(file, unreadable)?.map_or(Cause::Edit, Cause::Mistake),
            None => Cause::Edit,
        };
        Ok(Rest { cause, commands })
    }

    /// Returns the words that follow the number of removed bytes, if they contain complete commands.
    pub(crate) fn loss(&self) -> String {
        match self.commands {
            0 => String::new(),
            1 => " with 1 complete command".to_owned(),
            count => format!(" with {count} complete commands"),
        }
    }
}

/// Describes a fault in an edited file. Returns `None` if it only cuts the last command short: a wrong length or a missing
/// `EXEC` also looks like an incomplete end, but hides other commands.
pub(crate) fn mistake(file: &mut File, fault: ScanError) -> io::Result<Option<String>> {
    if fault.is_incomplete_end() {
        let rest = Lines::read(file, fault.at)?;
        if rest.commands <= 1 && rest.blocks.iter().all(|&at| at == fault.at) {
            return Ok(None);
        }
    }
    describe(file, fault).map(Some)
}

/// Names the line of a fault in an edited file, and the remedy.
pub(crate) fn describe(file: &mut File, fault: ScanError) -> io::Result<String> {
    file.rewind()?;
    let mut line = 1;
    for byte in BufReader::new(file.take(fault.at)).bytes() {
        line += u64::from(byte? == b'\n');
    }
    Ok(format!(
        "near line {line}, {fault}; correct the edit. A command consists of a line with '*' and the number of its \
         words, and two lines for each word: '$' with its length in bytes, and the word"
    ))
}

/// What the lines of a part that cannot be parsed look like.
#[derive(Default)]
struct Lines {
    /// Number of lines like the first one of a command.
    commands: u64,
    /// Offsets of the first two lines like those before blocks.
    blocks: Vec<u64>,
    has_zero: bool,
}

impl Lines {
    fn read(file: &mut File, mut at: u64) -> io::Result<Lines> {
        file.seek(SeekFrom::Start(at))?;
        let mut lines = Lines::default();
        for line in BufReader::new(file).split(b'\n') {
            let line = line?;
            match line.trim_ascii_end() {
                [b'*', count @ ..] if !count.is_empty() && count.iter().all(u8::is_ascii_digit) => {
                    lines.commands += 1
                }
                text if lines.blocks.len() < 2 && block_length(text).is_some() => lines.blocks.push(at),
                text => lines.has_zero |= text.contains(&0),
            }
            at += line.len() as u64 + 1;
        }
        Ok(lines)
    }
}
