//! Extracts the writes from the end of the log, as commands that a client can send.
//!
//! Heartbeats, markers and published messages are left out. The first write is preceded by its `SELECT`.

use crate::log::apply::{BATCH, Kind, LIMITS};
use tanist_commands::parse_int;
use tanist_replication::{Backlog, Checkpoint};
use tanist_resp::{Args, Batch, encode_command};
use tanist_types::{DbIndex, LogPos};

/// The backlog lacks a part of the tail, or the database of one of its writes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Unavailable;

/// Reads a tail in pieces.
pub(super) struct TailReader {
    /// The start of the tail.
    from: LogPos,
    checkpoint: Option<Checkpoint>,
    /// The bytes that were read and are no complete command yet, and their position.
    unparsed: Vec<u8>,
    unparsed_at: LogPos,
    batch: Batch,
    filter: WriteFilter,
}

/// Passes on writes, with the commands that they depend on.
#[derive(Default)]
struct WriteFilter {
    /// The database that is selected in the log, and in the output.
    db: Option<DbIndex>,
    written_db: Option<DbIndex>,
    transaction: Transaction,
    writes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Default)]
enum Transaction {
    #[default]
    None,
    /// It has no write so far, so its `MULTI` is not in the output.
    Empty,
    Written,
}

impl TailReader {
    pub(super) fn new(backlog: &Backlog, from: LogPos) -> TailReader {
        let checkpoint = backlog.checkpoint_near(from);
        TailReader {
            from,
            checkpoint,
            unparsed: Vec::new(),
            unparsed_at: checkpoint.map_or(from, |checkpoint| checkpoint.position.min(from)),
            batch: Batch::new(),
            filter: WriteFilter::default(),
        }
    }

    /// The number of writes so far.
    pub(super) fn writes(&self) -> u64 {
        self.filter.writes
    }

    /// Reads the log in pieces of `size` bytes until one has a write, and appends the writes to `out`. Returns whether the
    /// tail has ended.
    pub(super) fn read(
        &mut self,
        backlog: &Backlog,
        size: usize,
        out: &mut Vec<u8>,
    ) -> Result<bool, Unavailable> {
        loop {
            let next = LogPos(self.unparsed_at.0 + self.unparsed.len() as u64);
            let end = backlog.read(next, size, &mut self.unparsed).ok_or(Unavailable)?;
            while self.filter_batch(out)? {}
            if end == backlog.end() {
                return if self.unparsed.is_empty() { Ok(true) } else { Err(Unavailable) };
            }
            if !out.is_empty() {
                return Ok(false);
            }
        }
    }

    /// Filters some complete commands. Returns whether there were any.
    fn filter_batch(&mut self, out: &mut Vec<u8>) -> Result<bool, Unavailable> {
        let consumed = self.batch.parse(&self.unparsed, &LIMITS, BATCH).map_err(|_| Unavailable)?.consumed;
        for index in 0..self.batch.len() {
            let (args, range) = (self.batch.args(index, &self.unparsed), self.batch.byte_range(index));
            let position = |offset: usize| LogPos(self.unparsed_at.0 + offset as u64);
            if let Some(reached) =
                self.checkpoint.take_if(|checkpoint| checkpoint.position <= position(range.start))
            {
                self.filter.db = Some(reached.db);
            }
            if self.filter.is_write(args, out) && position(range.end) > self.from {
                self.filter.put_write(&self.unparsed[range], out)?;
            }
        }
        self.unparsed.drain(..consumed);
        self.unparsed_at.0 += consumed as u64;
        Ok(consumed > 0)
    }
}

impl WriteFilter {
    /// Returns whether a command changes data. Handles all others.
    fn is_write(&mut self, args: Args<'_, '_>, out: &mut Vec<u8>) -> bool {
        let is = |name: &str| args.at(0).eq_ignore_ascii_case(name.as_bytes());
        match Kind::of(args.at(0)) {
            Kind::Multi => self.transaction = Transaction::Empty,
            Kind::Exec => {
                if std::mem::take(&mut self.transaction) == Transaction::Written {
                    encode_command(out, &[b"EXEC"]);
                }
            }
            Kind::Ping | Kind::Replconf => {}
            Kind::Other if is("select") => {
                let index = args.get(1).and_then(|index| parse_int(index).ok());
                self.db = index.and_then(|index| index.try_into().ok()).map(DbIndex);
            }
            Kind::Other => return !is("publish") && !is("spublish"),
        }
        false
    }

    fn put_write(&mut self, command: &[u8], out: &mut Vec<u8>) -> Result<(), Unavailable> {
        let db = self.db.ok_or(Unavailable)?;
        if self.written_db.replace(db) != Some(db) {
            encode_command(out, &[b"SELECT", itoa::Buffer::new().format(db.0).as_bytes()]);
        }
        if self.transaction == Transaction::Empty {
            self.transaction = Transaction::Written;
            encode_command(out, &[b"MULTI"]);
        }
        out.extend_from_slice(command);
        self.writes += 1;
        Ok(())
    }
}
