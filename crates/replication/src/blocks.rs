//! Byte queue addressed by log position, in blocks of equal size, so that appending moves no data.
//!
//! It stores the backlog and the snapshot being sent: one writer at the end, any number of readers with cursors, and
//! whole blocks dropped from the front. All blocks but the last are full, so a position is found by division.
//!
//! Readers copy their bytes: most reads are from the last block, which still grows, and a block that a slow reader holds
//! could not be reused. The writer need not: the blocks that a large string fills can refer to it.

use bytes::Bytes;
use std::collections::VecDeque;
use tanist_types::LogPos;

/// Size of a block in bytes.
pub const BLOCK: usize = 64 << 10;
/// Maximum number of dropped blocks kept for reuse.
const SPARE: usize = 4;

/// The last blocks of a shared string keep at most this many of its dropped bytes in memory, or as many as they have.
const MAX_PINNED: usize = 8 << 20;

#[derive(Debug)]
enum Block {
    Own(Vec<u8>),
    /// A full block, and the number of bytes of its string that precede and follow it.
    Shared {
        bytes: Bytes,
        before: usize,
        after: usize,
    },
}

impl Block {
    fn bytes(&self) -> &[u8] {
        match self {
            Block::Own(bytes) => bytes,
            Block::Shared { bytes, .. } => bytes,
        }
    }

    fn own(&mut self) -> &mut Vec<u8> {
        if let Block::Shared { bytes, .. } = self {
            *self = Block::Own(bytes.to_vec());
        }
        match self {
            Block::Own(bytes) => bytes,
            Block::Shared { .. } => unreachable!("it was just replaced"),
        }
    }
}

/// The bytes from [`first`](Blocks::first) to [`end`](Blocks::end).
#[derive(Debug)]
pub(crate) struct Blocks {
    blocks: VecDeque<Block>,
    spare: Vec<Vec<u8>>,
    first: LogPos,
    end: LogPos,
}

impl Blocks {
    /// Creates an empty queue whose first byte gets position `at`.
    #[must_use]
    pub(crate) fn new(at: LogPos) -> Blocks {
        Blocks { blocks: VecDeque::new(), spare: Vec::new(), first: at, end: at }
    }

    /// The position of the first byte held.
    #[must_use]
    pub(crate) fn first(&self) -> LogPos {
        self.first
    }

    /// The position after the last byte.
    #[must_use]
    pub(crate) fn end(&self) -> LogPos {
        self.end
    }

    /// The number of bytes held.
    #[must_use]
    pub(crate) fn len(&self) -> u64 {
        self.end.0 - self.first.0
    }

    /// Appends bytes at the end.
    #[inline]
    pub(crate) fn append(&mut self, bytes: &[u8]) {
        self.end.0 += bytes.len() as u64;
        if let Some(Block::Own(last)) = self.blocks.back_mut()
            && BLOCK - last.len() >= bytes.len()
        {
            last.extend_from_slice(bytes);
            return;
        }
        self.append_over_blocks(bytes);
    }

    /// Appends a large string, and copies only what shares a block with other bytes.
    pub(crate) fn append_shared(&mut self, string: &Bytes) {
        let mut before = self.space().min(string.len());
        self.append(&string[..before]);
        while let Some(after) = string.len().checked_sub(before + BLOCK) {
            self.blocks.push_back(Block::Shared {
                bytes: string.slice(before..before + BLOCK),
                before,
                after,
            });
            self.end.0 += BLOCK as u64;
            before += BLOCK;
        }
        self.append(&string[before..]);
    }

    /// The number of bytes that the last block lacks.
    fn space(&self) -> usize {
        self.blocks.back().map_or(0, |last| BLOCK - last.bytes().len())
    }

    #[cold]
    fn append_over_blocks(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let space = self.space();
            if space == 0 {
                let block = self.spare.pop().unwrap_or_else(|| Vec::with_capacity(BLOCK));
                self.blocks.push_back(Block::Own(block));
                continue;
            }
            let (fitting, rest) = bytes.split_at(space.min(bytes.len()));
            if let Some(last) = self.blocks.back_mut() {
                last.own().extend_from_slice(fitting);
            }
            bytes = rest;
        }
    }

    /// Returns the contiguous bytes at `pos`: empty at the end, `None` if `pos` is not held.
    #[must_use]
    pub(crate) fn slice_at(&self, pos: LogPos) -> Option<&[u8]> {
        if pos > self.end {
            return None;
        }
        let into = usize::try_from(pos.0.checked_sub(self.first.0)?).ok()?;
        match self.blocks.get(into / BLOCK) {
            Some(block) => block.bytes().get(into % BLOCK..),
            None => Some(&[]),
        }
    }

    /// Appends up to `max` bytes from `pos` on to `out`. Returns the position after them; `None` if `pos` is not held.
    pub(crate) fn read(&self, pos: LogPos, max: usize, out: &mut Vec<u8>) -> Option<LogPos> {
        let mut at = pos;
        let mut left = max;
        out.reserve(max.min(usize::try_from(self.end.0.saturating_sub(pos.0)).unwrap_or(max)));
        loop {
            let slice = self.slice_at(at)?;
            let n = slice.len().min(left);
            if n == 0 {
                return Some(at);
            }
            out.extend_from_slice(&slice[..n]);
            at.0 += n as u64;
            left -= n;
        }
    }

    /// Removes the bytes from `end` on; it must lie within the queue.
    pub(crate) fn cut(&mut self, end: LogPos) {
        let kept = (end.0 - self.first.0) as usize;
        self.blocks.truncate(kept.div_ceil(BLOCK));
        if let Some(last) = self.blocks.back_mut()
            && !kept.is_multiple_of(BLOCK)
        {
            last.own().truncate(kept % BLOCK);
        }
        self.end = end;
    }

    /// Drops whole blocks from the front; keeps every block with a byte at or after `keep`.
    pub(crate) fn drop_before(&mut self, keep: LogPos) {
        while self.first.0 + BLOCK as u64 <= keep.0.min(self.end.0) {
            let Some(block) = self.blocks.pop_front() else { return };
            self.first.0 += BLOCK as u64;
            if let Block::Own(mut block) = block
                && self.spare.len() < SPARE
            {
                block.clear();
                self.spare.push(block);
            }
        }
        if let Some(&Block::Shared { before, after, .. }) = self.blocks.front()
            && before > MAX_PINNED.max(after)
        {
            self.blocks.iter_mut().take(1 + after / BLOCK).for_each(|block| _ = block.own());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn large_string_is_shared_until_most_of_it_is_dropped() {
        let string = Bytes::from((0..3 * MAX_PINNED).map(|at| (at % 251) as u8).collect::<Vec<_>>());
        let mut blocks = Blocks::new(LogPos(0));
        blocks.append(b"$");
        blocks.append_shared(&string);
        for (dropped, is_shared) in [(BLOCK, true), (MAX_PINNED, true), (2 * MAX_PINNED, false)] {
            blocks.drop_before(LogPos(dropped as u64));
            let first = blocks.slice_at(blocks.first()).unwrap();
            assert!(first == &string[dropped - 1..][..BLOCK]);
            assert_eq!(
                (first.as_ptr() == string[dropped - 1..].as_ptr(), string.is_unique()),
                (is_shared, !is_shared)
            );
        }
    }

    #[test]
    fn log_continues_after_a_cut_in_a_shared_block() {
        let (mut blocks, mut out) = (Blocks::new(LogPos(0)), Vec::new());
        blocks.append_shared(&vec![b'a'; 2 * BLOCK].into());
        blocks.cut(LogPos(2));
        blocks.append(b"b");
        blocks.read(LogPos(0), BLOCK, &mut out);
        assert_eq!(out, b"aab");
    }

    proptest! {
        /// I-BL1: appended bytes are read back at its position, until its whole block has been dropped.
        #[test]
        fn bytes_keep_their_positions(
            start in 0u64..1000,
            pieces in prop::collection::vec(0usize..BLOCK * 2, 1..8),
            drop_at in 0.0f64..1.0,
            read_at in 0.0f64..1.0,
            max in 0usize..BLOCK * 3,
        ) {
            let mut model = Vec::new();
            let mut blocks = Blocks::new(LogPos(start));
            for (i, len) in pieces.iter().enumerate() {
                let piece: Vec<u8> = (0..*len).map(|j| (i * 31 + j * 7 + j / 251) as u8).collect();
                model.extend_from_slice(&piece);
                if i % 2 == 0 { blocks.append_shared(&piece.into()) } else { blocks.append(&piece) }
            }
            prop_assert_eq!(blocks.end(), LogPos(start + model.len() as u64));
            let keep = start + (model.len() as f64 * drop_at) as u64;
            blocks.drop_before(LogPos(keep));
            prop_assert!(blocks.first().0 <= keep && keep - blocks.first().0 <= BLOCK as u64);
            let at = blocks.first().0 + (blocks.len() as f64 * read_at) as u64;
            let mut out = Vec::new();
            let next = blocks.read(LogPos(at), max, &mut out).unwrap();
            let from = (at - start) as usize;
            let to = model.len().min(from + max);
            prop_assert_eq!(&out[..], &model[from..to]);
            prop_assert_eq!(next, LogPos(start + to as u64));
            if blocks.first().0 > start {
                prop_assert_eq!(blocks.read(LogPos(blocks.first().0 - 1), 1, &mut out), None);
            }
            prop_assert_eq!(blocks.read(LogPos(blocks.end().0 + 1), 1, &mut out), None);
        }
    }
}
