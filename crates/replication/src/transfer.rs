//! A snapshot being sent: written once, read by every replica that waited for it.
//!
//! Replicas that accept an end mark get the bytes as they are produced. Others need the length first and get nothing
//! before the snapshot is complete: what exceeds [`MAX_BUFFERED`] then goes to a temporary file and is read back in
//! pieces. In both cases the producer stays at most about [`MAX_BUFFERED`] bytes ahead of the fastest link, and up to
//! [`MAX_BEHIND`] bytes are kept for slower ones.

use crate::blocks::Blocks;
use tanist_types::LogPos;

/// Bytes ahead of the fastest link at which the producer pauses.
pub(crate) const MAX_BUFFERED: u64 = 256 << 10;
/// Maximum number of bytes kept for links that are slower than the fastest one. Beyond it the fastest one waits.
const MAX_BEHIND: u64 = 64 << 20;
/// Number of bytes read back at a time.
const READ_SIZE: usize = 128 << 10;

/// An operation on the temporary file of a snapshot. The next one is returned only after the result of this one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Spill {
    /// Append to the file; the first time, create it.
    Write {
        /// Whether to create the file.
        first: bool,
        /// The bytes to append.
        bytes: Vec<u8>,
    },
    /// Read a part of the file.
    Read {
        /// Offset in the file.
        at: u64,
        /// Number of bytes; the file has all of them.
        len: usize,
    },
}

/// A snapshot being produced and sent. Positions count from its beginning.
#[derive(Debug)]
pub(crate) struct Transfer {
    blocks: Blocks,
    /// End mark for links that accept one.
    pub(crate) mark: [u8; 40],
    complete: bool,
    stage: Stage,
    /// [`MAX_BUFFERED`], except in the simulator.
    max_buffered: u64,
    /// [`MAX_BEHIND`], or less on a node with little memory.
    max_behind: u64,
}

/// Location of the bytes of a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    /// In memory, and sent as they are produced.
    Streamed,
    /// In memory: the length must be known before they are sent.
    Collected,
    /// Being written to the file, which gets everything before the first byte in memory.
    Written { busy: bool },
    /// In the file. Memory holds the part that is sent next.
    ReadBack { len: u64, busy: bool },
}

impl Transfer {
    /// Begins a transfer. Its buffer gets at most a quarter of the `reserve` for full resyncs, which is in bytes.
    pub(crate) fn new(
        mark: [u8; 40],
        needs_length: bool,
        max_buffered: u64,
        reserve: Option<u64>,
    ) -> Transfer {
        let max_behind = reserve.map_or(MAX_BEHIND, |reserve| MAX_BEHIND.min(reserve / 4));
        let stage = if needs_length { Stage::Collected } else { Stage::Streamed };
        Transfer { blocks: Blocks::new(LogPos::ZERO), mark, complete: false, stage, max_buffered, max_behind }
    }

    pub(crate) fn append(&mut self, bytes: &[u8]) {
        self.blocks.append(bytes);
    }

    pub(crate) fn complete(&mut self) {
        self.complete = true;
    }

    /// Length of the snapshot; `None` until it is known and the bytes can be read.
    pub(crate) fn len(&self) -> Option<u64> {
        match self.stage {
            Stage::Streamed | Stage::Collected => self.complete.then(|| self.blocks.end().0),
            Stage::Written { .. } => None,
            Stage::ReadBack { len, .. } => Some(len),
        }
    }

    /// Bytes in memory.
    pub(crate) fn held(&self) -> u64 {
        self.blocks.len()
    }

    /// The part of those that counts for the reserve. The buffer exceeds its limit only by one large value, which it must
    /// hold in any case.
    pub(crate) fn held_of_reserve(&self) -> u64 {
        self.held().min(self.max_behind)
    }

    pub(crate) fn read(&self, pos: LogPos, max: usize, out: &mut Vec<u8>) -> Option<LogPos> {
        self.blocks.read(pos, max, out)
    }

    /// Position after the last byte that was in memory.
    pub(crate) fn end(&self) -> LogPos {
        self.blocks.end()
    }

    /// Returns whether the limit for slow links is reached, so that the others wait for them.
    pub(crate) fn is_full(&self) -> bool {
        self.blocks.len() >= self.max_behind
    }

    /// Returns whether the producer should continue; `fastest` is the cursor of the fastest link.
    pub(crate) fn needs_data(&self, fastest: LogPos) -> bool {
        let below_limit = match self.stage {
            Stage::Streamed => self.may_buffer(fastest),
            Stage::Collected | Stage::Written { .. } | Stage::ReadBack { .. } => {
                self.blocks.len() < self.max_buffered
            }
        };
        !self.complete && below_limit
    }

    fn may_buffer(&self, fastest: LogPos) -> bool {
        self.blocks.end().0.saturating_sub(fastest.0) < self.max_buffered && !self.is_full()
    }

    /// Returns the next operation on the file, if any is due; `fastest` is the cursor of the fastest link.
    pub(crate) fn spill(&mut self, fastest: LogPos) -> Option<Spill> {
        match self.stage {
            Stage::Collected if !self.complete && self.blocks.len() >= self.max_buffered => {
                Some(self.write(true))
            }
            Stage::Written { busy: false } if self.blocks.len() > 0 => {
                (self.complete || self.blocks.len() >= self.max_buffered).then(|| self.write(false))
            }
            Stage::ReadBack { len, busy: false } => {
                let at = self.blocks.end().0;
                if at == len || !self.may_buffer(fastest) {
                    return None;
                }
                self.stage = Stage::ReadBack { len, busy: true };
                let rest = usize::try_from(len - at).unwrap_or(READ_SIZE);
                Some(Spill::Read { at, len: rest.min(READ_SIZE) })
            }
            _ => None,
        }
    }

    fn write(&mut self, first: bool) -> Spill {
        let mut bytes = Vec::new();
        let (from, end) = (self.blocks.first(), self.blocks.end());
        let mut at = from;
        while at < end {
            at = self.blocks.read(at, usize::MAX, &mut bytes).unwrap_or(end);
        }
        self.blocks = Blocks::new(end);
        self.stage = Stage::Written { busy: true };
        Spill::Write { first, bytes }
    }

    /// Reports that the last write is done.
    pub(crate) fn spilled(&mut self) {
        if let Stage::Written { .. } = self.stage {
            self.stage = Stage::Written { busy: false };
            if self.complete && self.blocks.len() == 0 {
                let len = self.blocks.end().0;
                self.blocks = Blocks::new(LogPos::ZERO);
                self.stage = Stage::ReadBack { len, busy: false };
            }
        }
    }

    /// Takes the bytes of the last read.
    pub(crate) fn read_back(&mut self, bytes: &[u8]) {
        if let Stage::ReadBack { len, busy: true } = self.stage {
            self.blocks.append(bytes);
            self.stage = Stage::ReadBack { len, busy: false };
        }
    }

    pub(crate) fn trim(&mut self, slowest: LogPos) {
        match self.stage {
            Stage::Streamed | Stage::ReadBack { .. } => self.blocks.drop_before(slowest),
            Stage::Collected if self.complete => self.blocks.drop_before(slowest),
            Stage::Collected | Stage::Written { .. } => {}
        }
    }
}
