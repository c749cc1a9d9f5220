//! Finds the messages that subscribers have missed during a failover. The backlog is read once for all of them.

use crate::log::apply::{BATCH, LIMITS};
use crate::table::CommandTable;
use std::ops::Range;
use tanist_replication::Backlog;
use tanist_resp::Batch;
use tanist_types::LogPos;

/// A message in the log.
#[derive(Debug)]
pub(crate) struct Publication {
    pub(crate) position: LogPos,
    pub(crate) is_for_shard: bool,
    pub(crate) channel: Box<[u8]>,
    pub(crate) payload: Box<[u8]>,
}

/// The messages in a part of the log.
#[derive(Debug, Default)]
pub(crate) struct Publications {
    covered: Range<LogPos>,
    all: Vec<Publication>,
}

impl Publications {
    /// Returns the messages from a position on, unless the backlog lacks some.
    ///
    /// PS11: the position comes from a client, so it only selects messages. They are read from the beginning of an entry, because
    /// a value can look like one.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn since(
        &mut self,
        from: LogPos,
        backlog: &Backlog,
        table: &CommandTable,
    ) -> Option<&[Publication]> {
        let end = backlog.end();
        if self.covered.is_empty() || !backlog.holds(self.covered.end) {
            *self = Publications { covered: end..end, all: Vec::new() };
        }
        self.all.extend(read(self.covered.end..end, backlog, table)?);
        self.covered.end = end;
        if from < self.covered.start {
            let start = backlog.entry_up_to(from)?;
            self.all.splice(..0, read(start..self.covered.start, backlog, table)?);
            self.covered.start = start;
        }
        Some(&self.all[self.all.partition_point(|publication| publication.position < from)..])
    }
}

fn read(range: Range<LogPos>, backlog: &Backlog, table: &CommandTable) -> Option<Vec<Publication>> {
    let (mut entries, mut batch, mut found) = (Vec::new(), Batch::new(), Vec::new());
    backlog.read(range.start, (range.end.0 - range.start.0) as usize, &mut entries)?;
    let mut rest = &entries[..];
    while !rest.is_empty() {
        batch.parse_multibulk(rest, &LIMITS, BATCH).ok().filter(|progress| progress.commands > 0)?;
        for index in 0..batch.len() {
            let args = batch.args(index, rest);
            let name = table.find(args.at(0)).map(|command| table.get(command).full_name);
            if let (Some(name @ ("publish" | "spublish")), 3) = (name, args.len()) {
                let position = LogPos(range.end.0 - (rest.len() - batch.byte_range(index).start) as u64);
                let (channel, payload) = (args.at(1).into(), args.at(2).into());
                found.push(Publication { position, is_for_shard: name == "spublish", channel, payload });
            }
        }
        rest = &rest[batch.consumed()..];
    }
    Some(found)
}
