//! Finds the jumps of the clock in a log of format 1, which has no index of them.

use std::ops::ControlFlow;

use super::walk::walk;
use crate::archive::{Archive, Clock, Timeline};
use crate::log::Kind;
use crate::time::Second;

/// The search ends after this many timestamps in a row that are later than the second.
const READ_BEYOND: usize = 3600;

/// Adds the jumps around a second to a timeline whose snapshot for that second has format 1.
pub(super) fn add_jumps(archive: &Archive, timeline: &mut Timeline, second: Second) {
    let base = timeline.snapshots.iter().rfind(|one| one.second <= second).unwrap_or(timeline.first());
    if base.log.is_none_or(|log| log.timed > 0) || timeline.readings(second).is_empty() {
        return;
    }
    let (mut clock, mut beyond, mut end) = (Clock::default(), 0, 0);
    // The point may not need the part that cannot be read. If it does, its replay fails.
    _ = walk(archive, timeline, base, u64::MAX, |command, at| {
        if let Kind::Time(time) = command.kind {
            let now = Second(time.second);
            clock.note(at.entry, at.second.unwrap_or(now), now, 0);
            (beyond, end) = (if now > second { beyond + 1 } else { 0 }, at.entry);
        }
        Ok(if beyond < READ_BEYOND { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    });
    if let Some(tail) = &mut timeline.tail {
        tail.index_mut().clock.replace_until(end, clock);
    }
}
