//! Reads the commands of an archived log in order.

use std::ops::ControlFlow;

use anyhow::Result;

use crate::archive::{Archive, Manifest, Timeline};
use crate::log::{Command, Kind, Scanner};
use crate::time::Second;

/// The state of a log before one of its commands.
#[derive(Clone, Copy)]
pub(super) struct LogState {
    /// The offset of the entry, which is that of `MULTI` within a transaction.
    pub(super) entry: u64,
    pub(super) database: u32,
    /// That of the last timestamp; `None` before the first one of the timeline.
    pub(super) second: Option<Second>,
}

/// Passes on the commands of a timeline from a snapshot on, in the entries that begin before the offset `end`. Later segments need
/// not exist. Returns whether the visitor has ended that.
pub(super) fn walk(
    archive: &Archive,
    timeline: &Timeline,
    base: &Manifest,
    end: u64,
    mut visit: impl FnMut(Command<'_>, LogState) -> Result<ControlFlow<()>>,
) -> Result<bool> {
    let Some(start) = base.log else { return Ok(false) };
    let next = timeline.snapshots.iter().filter_map(|one| one.log).find(|next| next.offset >= end);
    let last = next.map(|next| next.segment).or(timeline.tail.as_ref().map(|tail| tail.last_number()));
    let mut log = archive.log(&base.timeline, start, last.unwrap_or(0).max(start.segment));
    let second = (base != timeline.first()).then(|| base.second.plus(-1));
    let (mut at, mut offset) =
        (LogState { entry: start.offset, database: start.database, second }, start.offset);
    let mut scanner = timeline.index().map(|index| Scanner::new(&index.renames)).unwrap_or_default();
    while at.entry < end
        && let Some(entries) = log.next()
    {
        let mut is_ended = false;
        let step = |command: Command<'_>| {
            let before = at;
            if before.entry >= end {
                return Ok(ControlFlow::Break(()));
            }
            offset += command.bytes.len() as u64;
            at.entry = if command.ends_entry { offset } else { at.entry };
            match &command.kind {
                Kind::Select(database) => at.database = *database,
                Kind::Time(time) => at.second = Some(Second(time.second)),
                Kind::Write | Kind::Bracket | Kind::Untimed | Kind::Note => {}
            }
            visit(command, before).inspect(|flow| is_ended = flow.is_break())
        };
        if scanner.scan(&entries?, step)?.is_break() {
            return Ok(is_ended);
        }
    }
    Ok(false)
}
