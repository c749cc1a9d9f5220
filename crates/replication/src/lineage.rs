//! The replication ids that a log consists of: for each, where it begins and in which epoch.
//!
//! A log consists of segments, one per promotion. Redis stores the last two ids (`master_replid`, `master_replid2`);
//! here up to [`MAX_SEGMENTS`] are stored. In a group with quorum commit, the members at the end of the log belong to it.
//!
//! Invariants (`docs/internals/invariants.md`):
//! - I-LI1: the segments are ordered by position, and their epochs never decrease.
//! - R2: a replica may continue if and only if its log is a prefix of this one.
//! - R4: among Tanist nodes only an applied marker adds a segment.

use std::fmt;
use std::str::FromStr;
use tanist_protocol::CommitPoint;
use tanist_recovery::members::Members;
use tanist_types::{Epoch, LogPos, ReplId};
pub use tanist_types::{LogEnd, Relation};

/// Maximum number of stored segments. A replica whose id is older needs a full resync.
pub const MAX_SEGMENTS: usize = 32;

/// The part of a log that was written under one replication id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Segment {
    /// Replication id, drawn at the promotion that began the segment.
    pub id: ReplId,
    /// Epoch of that promotion; zero for a manual one before any election.
    pub epoch: Epoch,
    /// The position of its first byte.
    pub start: LogPos,
}

/// The segments of a log, oldest first; never empty.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lineage {
    segments: Vec<Segment>,
    members: Option<Members>,
}

impl Lineage {
    /// A lineage with one segment, which begins at `start`.
    #[must_use]
    pub fn new(id: ReplId, epoch: Epoch, start: LogPos) -> Lineage {
        Lineage { segments: vec![Segment { id, epoch, start }], members: None }
    }

    /// The segments, oldest first.
    #[must_use]
    pub fn segments(&self) -> &[Segment] {
        &self.segments
    }

    /// The members of the group, if it uses quorum commit.
    #[must_use]
    pub fn members(&self) -> Option<&Members> {
        self.members.as_ref()
    }

    /// Puts a list of members into force, or ends quorum commit. The log gets the entry for it at the same time.
    pub fn set_members(&mut self, members: Option<Members>) {
        self.members = members;
    }

    /// The segment of the last entry.
    #[must_use]
    pub fn current(&self) -> Segment {
        self.segments[self.segments.len() - 1]
    }

    /// The previous id and where it ended: `master_replid2` and `second_repl_offset`.
    #[must_use]
    pub fn previous(&self) -> Option<(ReplId, LogPos)> {
        let before = self.segments.len().checked_sub(2)?;
        Some((self.segments[before].id, self.current().start))
    }

    /// The [`LogEnd`] of a log with this lineage that ends at `end`.
    #[must_use]
    pub fn log_end(&self, end: LogPos) -> LogEnd {
        LogEnd { epoch: self.current().epoch, pos: end }
    }

    /// The segment of the entry that ends at `pos`, if it is still stored.
    #[must_use]
    pub fn segment_before(&self, pos: LogPos) -> Option<Segment> {
        self.segments.iter().rev().find(|segment| segment.start < pos).copied()
    }

    /// Returns whether this log, which ends at `end`, has a committed entry; `None` if the lineage does not go back that far.
    #[must_use]
    pub fn contains(&self, point: CommitPoint, end: LogPos) -> Option<bool> {
        self.segment_before(point.pos).map(|segment| segment.id == point.history && point.pos <= end)
    }

    /// Starts a segment with a new id at `at`, the current end of the log.
    ///
    /// # Panics
    /// If `at` lies before the current segment, or the epoch decreases: a bug of the caller.
    pub fn start_segment(&mut self, id: ReplId, epoch: Epoch, at: LogPos) {
        let current = self.current();
        assert!(
            at >= current.start && epoch >= current.epoch,
            "I-LI1: segment {epoch:?} {at:?} after {current:?}"
        );
        self.segments.push(Segment { id, epoch, start: at });
        if self.segments.len() > MAX_SEGMENTS {
            self.segments.remove(0);
        }
    }

    /// Lowers all later epochs to `epoch`, so that a segment of that epoch can follow.
    pub fn limit_epochs(&mut self, epoch: Epoch) {
        self.segments.iter_mut().for_each(|segment| segment.epoch = segment.epoch.min(epoch));
    }

    /// Replaces the lineage by a single segment with a new id at `at`. For a new backlog: entries written before it
    /// were not recorded, so no replica can continue from the old id.
    pub fn rename(&mut self, id: ReplId, at: LogPos) {
        self.segments = vec![Segment { id, epoch: self.current().epoch, start: at }];
    }

    /// Relates a log that ends at `pos` under `id` to this one, which ends at `end`.
    #[must_use]
    pub fn relation(&self, id: ReplId, pos: LogPos, end: LogPos) -> Relation {
        let Some(segment_end) = self.end_of(id, end) else { return Relation::Unknown };
        if pos <= segment_end { Relation::Prefix } else { Relation::Diverged }
    }

    /// Returns whether a log with the lineage `other` that ends at `pos` is a prefix of this one, which ends at `end`.
    /// Its last segments need not be stored here if they are empty, as after restarts without a write.
    #[must_use]
    pub fn continues(&self, other: &Lineage, pos: LogPos, end: LogPos) -> bool {
        let last_used = other.segments.iter().rposition(|segment| segment.start < pos).unwrap_or(0);
        other.segments[last_used..].iter().any(|s| self.relation(s.id, pos, end) == Relation::Prefix)
    }

    /// Returns the position up to which this log, which ends at `end`, equals the log with the lineage `other`, which ends
    /// at `other_end`. Returns `None` if they store no common replication id.
    ///
    /// For example, a primary has written up to 150, and its replica was promoted at 100. They are equal up to 100.
    #[must_use]
    pub fn common_end(&self, end: LogPos, other: &Lineage, other_end: LogPos) -> Option<LogPos> {
        let of_both =
            |segment: &Segment| Some(self.end_of(segment.id, end)?.min(other.end_of(segment.id, other_end)?));
        self.segments.iter().filter_map(of_both).max()
    }

    /// Returns the segment with which this log has continued from `id`, if it has.
    #[must_use]
    pub fn successor_of(&self, id: ReplId) -> Option<Segment> {
        self.segments.iter().skip_while(|segment| segment.id != id).nth(1).copied()
    }

    /// Returns where the segment with this id ends, in a log that ends at `end`.
    fn end_of(&self, id: ReplId, end: LogPos) -> Option<LogPos> {
        let index = self.segments.iter().position(|segment| segment.id == id)?;
        Some(self.segments.get(index + 1).map_or(end, |next| next.start))
    }

    /// The lineage with these segments; `None` unless they are in order.
    #[must_use]
    pub fn from_segments(segments: Vec<Segment>) -> Option<Lineage> {
        let ordered = segments.windows(2).all(|w| w[0].start <= w[1].start && w[0].epoch <= w[1].epoch);
        (ordered && (1..=MAX_SEGMENTS).contains(&segments.len()))
            .then_some(Lineage { segments, members: None })
    }
}

/// Text form in the state file and in snapshots: `epoch:id:start` per segment, separated by commas; then, after a
/// semicolon, the members if there are any.
impl fmt::Display for Lineage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, Segment { id, epoch, start }) in self.segments.iter().enumerate() {
            write!(f, "{}{epoch}:{id}:{start}", if i == 0 { "" } else { "," })?;
        }
        match &self.members {
            Some(members) => write!(f, ";{members}"),
            None => Ok(()),
        }
    }
}

/// The text is not a valid lineage.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("invalid lineage")]
pub struct BadLineage;

impl FromStr for Lineage {
    type Err = BadLineage;
    fn from_str(text: &str) -> Result<Lineage, BadLineage> {
        let segment = |part: &str| {
            let mut fields = part.split(':');
            let epoch = Epoch(fields.next()?.parse().ok()?);
            let id = fields.next()?.parse().ok()?;
            let start = LogPos(fields.next()?.parse().ok()?);
            fields.next().is_none().then_some(Segment { id, epoch, start })
        };
        let (text, members) = match text.split_once(';') {
            Some((text, members)) => (text, Some(members.parse().map_err(|_| BadLineage)?)),
            None => (text, None),
        };
        let segments: Option<Vec<_>> = text.split(',').take(MAX_SEGMENTS + 1).map(segment).collect();
        let lineage = segments.and_then(Lineage::from_segments).ok_or(BadLineage)?;
        Ok(Lineage { members, ..lineage })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    fn ids<const N: usize>() -> [ReplId; N] {
        let mut rng = Rng::from_seed(1);
        std::array::from_fn(|_| ReplId::random(&mut rng))
    }

    fn three() -> (Lineage, [ReplId; 4]) {
        let ids = ids();
        let mut lineage = Lineage::new(ids[0], Epoch(0), LogPos(0));
        lineage.start_segment(ids[1], Epoch(3), LogPos(100));
        lineage.start_segment(ids[2], Epoch(5), LogPos(250));
        (lineage, ids)
    }

    /// R2: a prefix may continue, whichever segment it ends in.
    #[test]
    fn commit_point_is_contained_only_under_its_replication_id() {
        let id = |byte| ReplId::from_bytes([byte; 20]);
        let mut lineage = Lineage::new(id(1), Epoch(1), LogPos(10));
        lineage.start_segment(id(2), Epoch(2), LogPos(100));
        let (yes, no) = (Some(true), Some(false));
        // The last one is older than the lineage.
        for (history, pos, expected) in
            [(1, 100, yes), (1, 101, no), (2, 200, yes), (2, 201, no), (3, 50, no), (3, 10, None)]
        {
            let generation = tanist_protocol::Generation { epoch: Epoch(2), tag: 7 };
            let point = CommitPoint { generation, history: id(history), pos: LogPos(pos) };
            assert_eq!(CommitPoint::parse(&point.to_string()), Some(point));
            assert_eq!(lineage.contains(point, LogPos(200)), expected);
        }
    }

    #[test]
    fn prefix_of_the_log_may_continue() {
        let (lineage, ids) = three();
        for (id, pos) in [(0, 0), (0, 100), (1, 100), (1, 250), (2, 250), (2, 300), (2, 120)] {
            assert_eq!(lineage.relation(ids[id], LogPos(pos), LogPos(300)), Relation::Prefix, "{id} {pos}");
        }
    }

    /// R2: diverged, longer and unknown logs need a full resync.
    #[test]
    fn other_logs_need_a_full_resync() {
        let (lineage, ids) = three();
        for (id, pos) in [(0, 101), (1, 251), (2, 301)] {
            assert_eq!(lineage.relation(ids[id], LogPos(pos), LogPos(300)), Relation::Diverged, "{id} {pos}");
        }
        assert_eq!(lineage.relation(ids[3], LogPos(10), LogPos(300)), Relation::Unknown);
    }

    #[test]
    fn log_is_continued_if_it_differs_only_by_empty_segments() {
        let (lineage, ids) = three();
        let mut other = Lineage::new(ids[0], Epoch(0), LogPos(0));
        other.start_segment(ids[3], Epoch(0), LogPos(80));
        assert!(lineage.continues(&other, LogPos(80), LogPos(300)));
        assert!(!lineage.continues(&other, LogPos(81), LogPos(300)));
        assert!(!lineage.continues(&Lineage::new(ids[3], Epoch(0), LogPos(0)), LogPos(0), LogPos(300)));
    }

    #[test]
    fn logs_are_equal_up_to_the_earlier_end_of_their_last_common_id() {
        let (lineage, ids) = three();
        let common = |other: &Lineage, end| {
            let found = lineage.common_end(LogPos(300), other, LogPos(end));
            assert_eq!(found, other.common_end(LogPos(end), &lineage, LogPos(300)));
            found.map(|position| position.0)
        };
        let mut other = Lineage::new(ids[0], Epoch(0), LogPos(0));
        assert_eq!([common(&other, 80), common(&other, 150)], [Some(80), Some(100)]);
        other.start_segment(ids[1], Epoch(3), LogPos(100));
        other.start_segment(ids[3], Epoch(4), LogPos(200));
        assert_eq!(common(&other, 900), Some(200));
        assert_eq!(common(&lineage, 400), Some(300));
        assert_eq!(common(&Lineage::new(ids[3], Epoch(9), LogPos(0)), 300), None);
    }

    #[test]
    fn previous_id_and_log_end_are_reported() {
        let (lineage, ids) = three();
        assert_eq!(lineage.previous(), Some((ids[1], LogPos(250))));
        assert_eq!(lineage.log_end(LogPos(300)), LogEnd { epoch: Epoch(5), pos: LogPos(300) });
        assert_eq!(Lineage::new(ids[0], Epoch(0), LogPos(5)).previous(), None);
    }

    #[test]
    fn later_epoch_beats_longer_log() {
        let old = LogEnd { epoch: Epoch(1), pos: LogPos(900) };
        assert!(old < LogEnd { epoch: Epoch(2), pos: LogPos(1) });
    }

    #[test]
    fn lineage_text_round_trips() {
        let (mut lineage, _) = three();
        assert_eq!(lineage.to_string().parse(), Ok(lineage.clone()));
        let id = tanist_types::NodeId::random(&mut Rng::from_seed(4));
        let founder = crate::Member { id, address: None };
        lineage.set_members(Some(Members::founded_by(founder, None, crate::Sizing::Fixed)));
        assert_eq!(lineage.to_string().parse(), Ok(lineage.clone()));
        lineage.set_members(None);
        let text = lineage.to_string();
        for bad in ["", "1:2:3", &text[1..], &format!("{text},"), &format!("9{text}"), &format!("{text}:1")] {
            assert_eq!(bad.parse::<Lineage>(), Err(BadLineage), "{bad}");
        }
    }

    #[test]
    fn oldest_segment_is_dropped_at_the_limit() {
        let mut rng = Rng::from_seed(2);
        let first = ReplId::random(&mut rng);
        let mut lineage = Lineage::new(first, Epoch(0), LogPos(0));
        for i in 0..100 {
            lineage.start_segment(ReplId::random(&mut rng), Epoch(i), LogPos(i * 10));
        }
        assert_eq!(lineage.segments().len(), MAX_SEGMENTS);
        assert_eq!(lineage.relation(first, LogPos(0), LogPos(5000)), Relation::Unknown);
        assert!(lineage.to_string().parse::<Lineage>().is_ok());
    }
}
