//! Blocks: entries that were appended at once, after a line with their checksum.
//!
//! After a power failure, the part of a file that was not synced can lack some blocks of the disk and still have later
//! ones: zero bytes in the middle of a value, for example. The checksum shows that. Each line also says how many bytes
//! before it were not synced yet. So a reader can tell an incomplete end from damaged data that had been safe.

use crate::scanner::LIMITS;
use crc_fast::{CrcAlgorithm, checksum};
use tanist_resp::Batch;

/// The first line of an incremental file. It is durable before anything follows, and says that blocks follow.
pub const FIRST_LINE: &[u8] = b"#TANIST-FILE\r\n";

/// Start of the line before a block: `#SUM:<checksum>:<length>:<unsynced>`. The checksum covers what follows it, up to
/// the end of the block. Lengths are in bytes.
pub(crate) const BLOCK: &[u8] = b"#SUM:";
/// Length of the checksum in hexadecimal digits.
const SUM: usize = 8;
/// Maximum length of the line.
const MAX_LINE: usize = BLOCK.len() + SUM + 2 * 21 + 2;

/// A lost sector within a block leaves at least twice this many zero bytes.
const MIN_HOLE: usize = 32;

/// Appends the line before a block of `length` bytes, which must follow. `unsynced` is the number of bytes before the
/// line that may not be durable. Afterwards [`seal_block`] must be called with the line and the block.
pub fn begin_block(length: usize, unsynced: u64, out: &mut Vec<u8>) {
    let mut buffer = itoa::Buffer::new();
    out.extend_from_slice(BLOCK);
    out.extend_from_slice(b"00000000:");
    out.extend_from_slice(buffer.format(length).as_bytes());
    out.push(b':');
    out.extend_from_slice(buffer.format(unsynced).as_bytes());
    out.extend_from_slice(b"\r\n");
}

/// Puts the checksum into the line of a complete block.
pub fn seal_block(block: &mut [u8]) {
    let Some((line, covered)) = block.split_at_mut_checked(BLOCK.len() + SUM) else { return };
    line[BLOCK.len()..].copy_from_slice(&sum(covered));
}

/// Returns the checksum in hexadecimal digits.
fn sum(covered: &[u8]) -> [u8; SUM] {
    let sum = checksum(CrcAlgorithm::Crc32Iscsi, covered);
    std::array::from_fn(|i| b"0123456789abcdef"[(sum >> (4 * (SUM - 1 - i))) as usize & 15])
}

/// The line before a block.
struct Line<'a> {
    /// The checksum in hexadecimal digits.
    sum: &'a [u8],
    /// Length of the line with its line end.
    own_length: usize,
    /// Stated length of the block after it.
    block_length: usize,
    /// Number of bytes before the line that may not have been durable.
    unsynced: u64,
}

/// Why bytes do not begin with a [`Line`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum BadLine {
    /// They end before the line does.
    Incomplete,
    /// The line has a zero byte, as after a power failure.
    HasZero,
    /// The line is too long or has another form.
    Malformed,
}

impl Line<'_> {
    /// Parses the line at the start of `bytes`.
    fn read(bytes: &[u8]) -> Result<Line<'_>, BadLine> {
        let head = &bytes[..bytes.len().min(MAX_LINE)];
        let newline = match memchr::memchr2(b'\n', 0, head) {
            None if head.len() < MAX_LINE => return Err(BadLine::Incomplete),
            None => return Err(BadLine::Malformed),
            Some(at) if head[at] == 0 => return Err(BadLine::HasZero),
            Some(at) => at,
        };
        let fields = head[..newline].strip_suffix(b"\r").and_then(parse_fields);
        let (sum, block_length, unsynced) = fields.ok_or(BadLine::Malformed)?;
        Ok(Line { sum, own_length: newline + 1, block_length, unsynced })
    }

    /// Returns the length of line and block; `None` if no file can be that long.
    fn end(&self) -> Option<usize> {
        self.own_length.checked_add(self.block_length)
    }
}

/// What begins with [`BLOCK`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Block {
    /// Line and block are complete and unchanged.
    Whole {
        /// Length of the line.
        line: usize,
        /// Length of both.
        length: usize,
        /// Number of bytes before the line that may not have been durable.
        unsynced: u64,
    },
    /// More bytes are needed to tell.
    Incomplete,
    Damaged,
}

impl Block {
    /// Reads the line at the start of `bytes` and checks the block after it.
    pub(crate) fn read(bytes: &[u8]) -> Block {
        let line = match Line::read(bytes) {
            Ok(line) => line,
            Err(BadLine::Incomplete) => return Block::Incomplete,
            Err(BadLine::HasZero | BadLine::Malformed) => return Block::Damaged,
        };
        let Some(end) = line.end() else { return Block::Damaged };
        match bytes.get(BLOCK.len() + SUM..end) {
            None => Block::Incomplete,
            Some(covered) if sum(covered) == line.sum => {
                Block::Whole { line: line.own_length, length: end, unsynced: line.unsynced }
            }
            Some(_) => Block::Damaged,
        }
    }
}

/// Whether the block at the start of `bytes`, which is not whole, has other damage than a power failure leaves. That
/// shortens a file or leaves zeros in place of sectors, but does not change single bytes. If the block is incomplete,
/// `bytes` must end with the file. A change in a block whose values contain a run of zeros counts as a lost sector.
pub(crate) fn is_altered(bytes: &[u8]) -> bool {
    let line = match Line::read(bytes) {
        Ok(line) => line,
        Err(why) => return why == BadLine::Malformed,
    };
    let rest = &bytes[line.own_length..];
    let Some(entries) = rest.get(..line.block_length) else {
        // The entries may be complete, and only their length wrong.
        let mut block = Vec::new();
        begin_block(rest.len(), line.unsynced, &mut block);
        block.extend_from_slice(rest);
        return sum(&block[BLOCK.len() + SUM..]) == line.sum;
    };
    entries.last() != Some(&0) && !entries.as_chunks().0.contains(&[0; MIN_HOLE])
}

/// Returns the stated length of the block after an annotation; `None` if it is another one. `line` has no line end.
#[must_use]
pub fn block_length(line: &[u8]) -> Option<usize> {
    parse_fields(line).map(|(_, length, _)| length)
}

/// Whether the block at the start of `bytes` has whole commands, and the next block begins before its stated end. That is
/// the result of deleting commands in an editor: a power failure leaves gaps, but moves nothing.
pub(crate) fn is_shortened(bytes: &[u8]) -> bool {
    let Ok(line) = Line::read(bytes) else { return false };
    let Some(end) = line.end() else { return false };
    let (mut rest, mut batch) = (&bytes[line.own_length..bytes.len().min(end)], Batch::new());
    while !rest.starts_with(BLOCK) {
        let used = match rest.first() {
            Some(b'#') => line_end(rest).map_or(0, |end| end + 1),
            Some(b'*') => batch.parse_multibulk(rest, &LIMITS, 1).map_or(0, |progress| progress.consumed),
            _ => 0,
        };
        if used == 0 {
            return false;
        }
        rest = &rest[used..];
    }
    true
}

/// Returns where the first line ends, unless it contains a zero byte.
fn line_end(bytes: &[u8]) -> Option<usize> {
    memchr::memchr2(b'\n', 0, bytes).filter(|&end| bytes[end] != 0)
}

/// Parses a line without its line end: checksum, length and the number of bytes that were not synced.
fn parse_fields(line: &[u8]) -> Option<(&[u8], usize, u64)> {
    let fields = line.strip_prefix(BLOCK)?;
    let (sum, numbers) = fields.split_at_checked(SUM)?;
    let (length, unsynced) = std::str::from_utf8(numbers.strip_prefix(b":")?).ok()?.split_once(':')?;
    Some((sum, length.parse().ok()?, unsynced.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block(entries: &[u8], unsynced: u64) -> Vec<u8> {
        let mut block = Vec::new();
        begin_block(entries.len(), unsynced, &mut block);
        block.extend_from_slice(entries);
        seal_block(&mut block);
        block
    }

    #[test]
    fn block_is_whole_only_if_each_bit_is_right() {
        let mut bytes = block(b"*1\r\n$4\r\nPING\r\n", 70);
        assert_eq!(bytes[..24], *b"#SUM:24592fac:14:70\r\n*1\r");
        let whole = Block::Whole { line: 21, length: 35, unsynced: 70 };
        assert_eq!(Block::read(&bytes), whole);
        for length in 0..bytes.len() {
            assert_eq!(Block::read(&bytes[..length]), Block::Incomplete, "{length}");
        }
        for at in BLOCK.len()..bytes.len() {
            for bit in 0..8 {
                bytes[at] ^= 1 << bit;
                assert_ne!(Block::read(&bytes), whole, "{at} {bit}");
                bytes[at] ^= 1 << bit;
            }
        }
    }

    #[test]
    fn longest_line_is_read() {
        let mut line = Vec::new();
        begin_block(usize::MAX, u64::MAX, &mut line);
        assert!(line.len() <= MAX_LINE);
        assert_eq!(Block::read(&line), Block::Damaged, "the length is impossible");
        begin_block(0, u64::MAX, &mut Vec::new());
        assert_eq!(Block::read(&block(b"", u64::MAX)), {
            let line = block(b"", u64::MAX).len();
            Block::Whole { line, length: line, unsynced: u64::MAX }
        });
    }
}
