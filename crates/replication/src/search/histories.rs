//! Collects the replication ids that a restarted node has had.

use crate::Marker;
use crate::lineage::{Lineage, Segment};
use tanist_types::{LogPos, ReplId};

/// Adds the replication ids of a log to `histories`, in its order. The state file may lack the latest ones. After a restore,
/// the ids before the first known one are given up.
pub(super) fn learn(histories: &mut Vec<ReplId>, lineage: &Lineage, is_restored: bool) {
    let mut next = 0;
    for id in lineage.segments().iter().map(|segment| segment.id) {
        match histories.iter().position(|known| *known == id) {
            Some(known) => next = known + 1,
            None if is_restored && next == 0 => {}
            None => {
                histories.insert(next, id);
                next += 1;
            }
        }
    }
}

/// Returns the last replication id of a log under which it has more than a marker, or else its first one.
pub(super) fn last_written(lineage: &Lineage, mut end: LogPos, group: Option<&str>) -> ReplId {
    for &Segment { id, epoch, start } in lineage.segments().iter().rev() {
        let mut marker = Vec::new();
        Marker { group: group.unwrap_or("-").into(), epoch, id }.put(&mut marker);
        if end.0.saturating_sub(start.0) > marker.len() as u64 {
            return id;
        }
        end = start;
    }
    lineage.segments()[0].id
}
