//! Positions in the replication log, lengths and database numbers.

use crate::Epoch;
use std::fmt;
use std::ops::{Add, AddAssign, Sub};

/// A position in the replication log: the number of bytes before it.
///
/// The offset in Redis' `PSYNC` is one higher; only the replication crate's wire functions convert it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct LogPos(pub u64);

impl LogPos {
    /// The beginning of the log.
    pub const ZERO: LogPos = LogPos(0);
}

/// The end of a log: epoch and position. Ordered by epoch first, as a log of a later epoch contains more of what was
/// acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct LogEnd {
    /// The epoch of the last entry.
    pub epoch: Epoch,
    /// The position after it.
    pub pos: LogPos,
}

/// How a replica's log relates to that of another node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Relation {
    /// A prefix: the replica may continue.
    Prefix,
    /// The other log does not contain the replica's id.
    Unknown,
    /// The replica has entries that the other log does not have: it continued under an id after that log had left it, or it
    /// is ahead.
    Diverged,
}

/// A length in bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct ByteLen(pub u64);

impl Add<ByteLen> for LogPos {
    type Output = LogPos;
    fn add(self, n: ByteLen) -> LogPos {
        LogPos(self.0 + n.0)
    }
}

impl AddAssign<ByteLen> for LogPos {
    fn add_assign(&mut self, n: ByteLen) {
        self.0 += n.0;
    }
}

impl Sub<LogPos> for LogPos {
    type Output = ByteLen;
    /// Returns the distance between two positions; `rhs` must not be the later one.
    fn sub(self, rhs: LogPos) -> ByteLen {
        ByteLen(self.0 - rhs.0)
    }
}

impl fmt::Debug for LogPos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "@{}", self.0)
    }
}

impl fmt::Display for LogPos {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A database number, `0..databases`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct DbIndex(pub u16);

impl DbIndex {
    /// The number as an index into a slice of databases.
    #[must_use]
    pub const fn index(self) -> usize {
        self.0 as usize
    }
}
