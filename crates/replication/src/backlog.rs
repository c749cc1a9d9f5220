//! The log that all replicas read: entries are appended once, and every replica link is a cursor into it.
//!
//! Until the first replica or an append-only file reads the log, nothing is recorded and the log's end does not advance,
//! as in Redis. The first backlog therefore needs a new replication id. From then on the end always advances. Bytes are
//! kept for replicas until `repl-backlog-ttl` after the last one left, and for the file until it has confirmed them.
//!
//! Invariants (`docs/internals/invariants.md`):
//! - I-BL1: a byte keeps its position as long as it is in the backlog.
//! - I-BL2: while replicas may need it, the backlog holds at least `size` bytes, if that many were appended. It holds
//!   more only for a replica's cursor, up to `slow_replica_max` bytes.

use crate::blocks::{BLOCK, Blocks};
use std::collections::VecDeque;
use std::time::Duration;
use tanist_types::{ByteLen, DbIndex, LogPos, Mono};

/// Minimum number of bytes between two checkpoints.
const CHECKPOINT_DISTANCE: u64 = 16 << 10;

/// The start of an entry, and the database that is selected there. Commands can be read from such a position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Checkpoint {
    /// The position of the entry's first byte.
    pub position: LogPos,
    /// The database of its commands, unless it selects another one.
    pub db: DbIndex,
}

/// Sizes and lifetime of the backlog.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BacklogConfig {
    /// `repl-backlog-size`: bytes kept for replicas that may reconnect.
    pub size: ByteLen,
    /// Maximum number of bytes kept for connected replicas that have not read them yet.
    pub slow_replica_max: ByteLen,
    /// `repl-backlog-ttl`: lifetime of the backlog after its last replica left; zero for unlimited.
    pub ttl: Duration,
}

impl Default for BacklogConfig {
    fn default() -> Self {
        let slow_replica_max = ByteLen(256 << 20);
        BacklogConfig { size: ByteLen(1 << 20), slow_replica_max, ttl: Duration::from_secs(3600) }
    }
}

/// Whether other nodes may continue from the backlog.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Demand {
    None,
    Open,
    /// The last replica left at this time.
    Ending(Mono),
}

/// The shared log.
#[derive(Debug)]
pub struct Backlog {
    config: BacklogConfig,
    /// `None` while the log is not recorded.
    blocks: Option<Blocks>,
    /// End of the log while `blocks` is `None`; otherwise the position at which they began.
    idle_end: LogPos,
    demand: Demand,
    /// Log end at which the next trim is due, so that most appends need none.
    trim_at: LogPos,
    /// Oldest first; all are in `blocks`.
    checkpoints: VecDeque<Checkpoint>,
}

impl Backlog {
    /// Creates an inactive backlog whose log ends at `end`.
    #[must_use]
    pub fn new(config: BacklogConfig, end: LogPos) -> Backlog {
        let checkpoints = VecDeque::new();
        Backlog {
            config,
            blocks: None,
            idle_end: end,
            demand: Demand::None,
            trim_at: LogPos::ZERO,
            checkpoints,
        }
    }

    /// Changes the sizes; they take effect with the next bytes.
    pub fn configure(&mut self, config: BacklogConfig) {
        self.config = config;
        self.trim_at = LogPos::ZERO;
    }

    /// The current configuration.
    #[must_use]
    pub fn config(&self) -> BacklogConfig {
        self.config
    }

    /// Whether entries are recorded.
    #[inline]
    #[must_use]
    pub fn active(&self) -> bool {
        self.blocks.is_some()
    }

    /// The position after the last entry.
    #[inline]
    #[must_use]
    pub fn end(&self) -> LogPos {
        self.blocks.as_ref().map_or(self.idle_end, Blocks::end)
    }

    /// The first position that can be read; `None` without a backlog.
    #[must_use]
    pub fn first(&self) -> Option<LogPos> {
        self.blocks.as_ref().map(Blocks::first)
    }

    /// The number of bytes held.
    #[must_use]
    pub fn histlen(&self) -> ByteLen {
        ByteLen(self.blocks.as_ref().map_or(0, Blocks::len))
    }

    /// The number of bytes that are kept for replicas that may reconnect.
    #[inline]
    #[must_use]
    pub fn size(&self) -> ByteLen {
        if self.demand == Demand::None { ByteLen(0) } else { self.config.size }
    }

    /// Starts recording at the current end, for replicas. Returns whether it was inactive before.
    pub fn activate(&mut self) -> bool {
        self.demand = Demand::Open;
        self.record()
    }

    /// Like [`Backlog::activate`], for the append-only file: it does not make the backlog keep bytes for replicas.
    pub fn record(&mut self) -> bool {
        if self.blocks.is_some() {
            return false;
        }
        self.blocks = Some(Blocks::new(self.idle_end));
        self.trim_at = LogPos::ZERO;
        true
    }

    /// Drops all entries and continues at `end`, because another history replaces this one. An active backlog stays
    /// active.
    pub fn reset(&mut self, end: LogPos) {
        self.idle_end = end;
        self.checkpoints.clear();
        if self.blocks.take().is_some() {
            self.record();
        }
    }

    /// Removes the bytes from `end` on, if it lies in the backlog. Returns whether it does.
    pub fn cut(&mut self, end: LogPos) -> bool {
        let lies_within = self.holds(end);
        if let Some(blocks) = self.blocks.as_mut().filter(|_| lies_within) {
            blocks.cut(end);
            self.checkpoints.retain(|checkpoint| checkpoint.position < end);
        }
        lies_within
    }

    /// Drops the bytes before `keep` and keeps none for replicas from now on, but continues to record.
    pub fn release(&mut self, keep: LogPos) {
        self.demand = Demand::None;
        self.trim(None, Some(keep));
    }

    /// Appends an entry or a part of it. Does nothing while the backlog is inactive.
    #[inline]
    pub fn append(&mut self, bytes: &[u8]) {
        if let Some(blocks) = &mut self.blocks {
            blocks.append(bytes);
        }
    }

    /// Like [`Backlog::append`], for a large string, which is not copied.
    pub fn append_shared(&mut self, string: &bytes::Bytes) {
        if let Some(blocks) = &mut self.blocks {
            blocks.append_shared(string);
        }
    }

    /// Records that an entry begins at the end, where `db` is selected. Only some of these checkpoints are kept.
    #[inline]
    pub fn add_checkpoint(&mut self, db: DbIndex) {
        let Some(position) = self.blocks.as_ref().map(Blocks::end) else { return };
        if self.checkpoints.back().is_none_or(|last| position.0 - last.position.0 >= CHECKPOINT_DISTANCE) {
            self.checkpoints.push_back(Checkpoint { position, db });
        }
    }

    /// Returns the last checkpoint up to `position`, or else the first one after it.
    #[must_use]
    pub fn checkpoint_near(&self, position: LogPos) -> Option<Checkpoint> {
        let after = self.checkpoints.partition_point(|checkpoint| checkpoint.position <= position);
        self.checkpoints.get(after.saturating_sub(1)).copied()
    }

    /// Returns a position up to `position` at which an entry in the backlog begins, if one is known.
    #[must_use]
    pub fn entry_up_to(&self, position: LogPos) -> Option<LogPos> {
        let checkpoint = self.checkpoint_near(position).map(|checkpoint| checkpoint.position);
        checkpoint.into_iter().chain([self.idle_end]).find(|start| *start <= position && self.holds(*start))
    }

    /// Returns whether [`trim`](Backlog::trim) is due.
    #[inline]
    #[must_use]
    pub fn needs_trim(&self) -> bool {
        self.blocks.as_ref().is_some_and(|b| b.end() >= self.trim_at)
    }

    /// Drops bytes beyond `size`, except those that the slowest connected replica (`slowest` is its cursor) has yet to
    /// read, up to `slow_replica_max`, and everything from `keep` on.
    pub fn trim(&mut self, slowest: Option<LogPos>, keep: Option<LogPos>) {
        let size = self.size();
        let Some(blocks) = &mut self.blocks else { return };
        let end = blocks.end().0;
        let by_size = end.saturating_sub(size.0);
        let by_replica_max = end.saturating_sub(self.config.slow_replica_max.0);
        let needed = slowest.map_or(by_size, |pos| by_size.min(pos.0)).max(by_replica_max.min(by_size));
        blocks.drop_before(LogPos(needed).min(keep.unwrap_or(LogPos(needed))));
        let dropped = self.checkpoints.partition_point(|checkpoint| checkpoint.position < blocks.first());
        self.checkpoints.drain(..dropped);
        // A replica could otherwise resume from what was kept, exceed its limit at once, and repeat that.
        let keeps_too_much = keep.is_some_and(|keep| keep.0 < needed.min(by_replica_max));
        self.trim_at = LogPos(if keeps_too_much { end } else { end + BLOCK as u64 });
    }

    /// Returns the contiguous bytes at `pos`: empty at the end, `None` if `pos` is not in the backlog.
    #[must_use]
    pub fn slice_at(&self, pos: LogPos) -> Option<&[u8]> {
        self.blocks.as_ref()?.slice_at(pos)
    }

    /// Appends up to `max` bytes from `pos` on to `out`. Returns the position after them; `None` if `pos` is not in the
    /// backlog.
    pub fn read(&self, pos: LogPos, max: usize, out: &mut Vec<u8>) -> Option<LogPos> {
        self.blocks.as_ref()?.read(pos, max, out)
    }

    /// Returns whether the backlog holds everything from `pos` to the end.
    #[must_use]
    pub fn holds(&self, pos: LogPos) -> bool {
        self.blocks.as_ref().is_some_and(|b| (b.first()..=b.end()).contains(&pos))
    }

    /// Records whether there are replicas. The backlog's lifetime starts when the last one leaves.
    pub fn note_replicas(&mut self, any: bool, now: Mono) {
        match (any, self.demand) {
            (true, _) => self.demand = Demand::Open,
            (false, Demand::Open) if self.active() => self.demand = Demand::Ending(now),
            (false, _) => {}
        }
    }

    /// When the backlog is to be freed, if no replica connects.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        let Demand::Ending(since) = self.demand else { return None };
        (!self.config.ttl.is_zero()).then(|| since + self.config.ttl)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn backlog(size: u64, replica_max: u64) -> Backlog {
        let config = BacklogConfig {
            size: ByteLen(size),
            slow_replica_max: ByteLen(replica_max),
            ttl: Duration::from_secs(10),
        };
        Backlog::new(config, LogPos(100))
    }

    #[test]
    fn inactive_backlog_records_nothing() {
        let mut log = backlog(1 << 20, 1 << 20);
        log.append(b"lost");
        assert_eq!((log.end(), log.first(), log.holds(LogPos(100))), (LogPos(100), None, false));
        assert!(log.activate());
        assert!(!log.activate());
        log.append(b"kept");
        assert_eq!((log.end(), log.first()), (LogPos(104), Some(LogPos(100))));
        assert_eq!(log.slice_at(LogPos(101)), Some(&b"ept"[..]));
        log.release(log.end());
        log.append(b"more");
        assert_eq!((log.end(), log.size()), (LogPos(108), ByteLen(0)));
    }

    /// I-BL2: the backlog always holds `size` bytes.
    #[test]
    fn backlog_holds_its_size_and_little_more() {
        let mut log = backlog(3 * BLOCK as u64, 1 << 30);
        log.activate();
        for _ in 0..100 {
            log.append(&[7; BLOCK / 3]);
            if log.needs_trim() {
                log.trim(Some(log.end()), None);
            }
            let held = log.histlen().0;
            assert!(held >= (3 * BLOCK as u64).min(log.end().0 - 100));
            assert!(held <= 5 * BLOCK as u64 + 100, "{held}");
        }
    }

    #[test]
    fn large_entry_is_dropped_once_the_file_has_it() {
        let mut log = backlog(BLOCK as u64, 2 * BLOCK as u64);
        log.activate();
        log.append(&vec![1; 8 * BLOCK]);
        log.trim(None, Some(LogPos(100)));
        assert!(log.holds(LogPos(100)) && log.needs_trim());
        log.trim(None, Some(log.end()));
        assert!(!log.holds(LogPos(100)) && !log.needs_trim());
    }

    /// I-BL2: unread bytes of a slow replica are kept up to the limit, not beyond.
    #[test]
    fn unread_bytes_are_kept_up_to_the_limit() {
        let mut log = backlog(BLOCK as u64, 10 * BLOCK as u64);
        log.activate();
        for _ in 0..8 {
            log.append(&[1; BLOCK]);
            log.trim(Some(LogPos(150)), None);
        }
        assert!(log.holds(LogPos(150)));
        for _ in 0..8 {
            log.append(&[1; BLOCK]);
            log.trim(Some(LogPos(150)), None);
        }
        assert!(!log.holds(LogPos(150)));
        assert!(log.histlen().0 <= 11 * BLOCK as u64);
    }

    #[test]
    fn ttl_starts_when_the_last_replica_leaves() {
        let mut log = backlog(1, 1);
        log.activate();
        log.note_replicas(false, Mono::from_millis(1000));
        log.note_replicas(false, Mono::from_millis(5000));
        assert_eq!(log.deadline(), Some(Mono::from_millis(11_000)));
        log.note_replicas(true, Mono::from_millis(6000));
        assert_eq!(log.deadline(), None);
    }
}
