//! Consistent reads on replicas: the messages, and the primary's side of a link.
//!
//! A replica adds a [`ReadRequest`] to its acknowledgements. The primary replies with a [`ReadNotice`], which it inserts between
//! two entries of that link's stream. A notice is no part of the log, so it reaches no file and no other replica.
//!
//! Rules (`docs/internals/invariants.md`): RR2, RR3.

use tanist_resp::{Args, encode_command};
use tanist_types::{LogPos, UnixMs};

/// The number of a request. A replica counts from one, and issues the next request when the last one is answered.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct ReadNumber(pub u64);

/// What a replica needs for its reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ReadRequest {
    /// Its latest request. Each acknowledgement repeats it, so it outlasts a connection.
    pub number: ReadNumber,
    /// Its clients wait until the log is committed up to here.
    pub awaited: LogPos,
}

/// What a primary reports for the reads of a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ReadNotice {
    /// The entries before the notice include all that was committed when this request was sent.
    pub answered: ReadNumber,
    /// The primary's clock at that answer. The entries after the notice are not older.
    pub clock: UnixMs,
    /// The log is committed up to here.
    pub committed: LogPos,
}

impl ReadNotice {
    const OPTION: &'static [u8] = b"tanist-reads";

    fn put(self, out: &mut Vec<u8>) {
        let [mut a, mut b, mut c] = [itoa::Buffer::new(); 3];
        let [answered, committed, clock] =
            [a.format(self.answered.0), b.format(self.committed.0), c.format(self.clock.0)]
                .map(str::as_bytes);
        encode_command(out, &[b"REPLCONF", ReadNotice::OPTION, answered, committed, clock]);
    }

    /// Parses a `REPLCONF` command in the primary's stream; `None` if it is an entry of the log.
    #[must_use]
    pub fn parse(args: Args<'_, '_>) -> Option<ReadNotice> {
        let text = |index| std::str::from_utf8(args.get(index)?).ok();
        args.get(1).filter(|option| *option == ReadNotice::OPTION)?;
        Some(ReadNotice {
            answered: ReadNumber(text(2)?.parse().ok()?),
            committed: LogPos(text(3)?.parse().ok()?),
            clock: UnixMs(text(4)?.parse().ok()?),
        })
    }
}

/// Appends the commands with which a replica asks its primary to remove an expired key, or these fields of it.
pub fn put_expired(out: &mut Vec<u8>, db: u16, key: &[u8], fields: &[Vec<u8>]) {
    const FIELDS_PER_COMMAND: usize = 1024;
    let mut digits = itoa::Buffer::new();
    let head: [&[u8]; 4] = [b"REPLCONF", b"tanist-expired", digits.format(db).as_bytes(), key];
    for fields in fields.chunks(FIELDS_PER_COMMAND).chain(fields.is_empty().then_some(fields)) {
        encode_command(out, &Vec::from_iter(head.into_iter().chain(fields.iter().map(Vec::as_slice))));
    }
}

/// The primary's state for a replica that sends requests.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reader {
    request: ReadRequest,
    /// The end of the log when that request arrived, until it is confirmed.
    unconfirmed: Option<LogPos>,
    /// What the next notice may report, and what the last one has.
    known: ReadNotice,
    sent: ReadNotice,
    /// A notice must follow the entries before this position.
    due_at: Option<LogPos>,
}

impl Reader {
    /// Records the request in an acknowledgement. The log ends at `end`.
    pub(crate) fn note_request(&mut self, request: ReadRequest, end: LogPos) {
        if request.number > self.request.number {
            self.unconfirmed = Some(end);
        }
        self.request = request;
    }

    /// The end of the log when the last request arrived, if the primary has not confirmed its role since.
    #[must_use]
    pub fn unconfirmed(&self) -> Option<LogPos> {
        self.unconfirmed
    }

    /// Whether clients of the replica wait for entries that are not known to be committed.
    #[must_use]
    pub fn awaits_commit(&self) -> bool {
        self.request.awaited > self.known.committed
    }

    /// RR2: answers the last request after the entries before `end`.
    pub fn confirm(&mut self, end: LogPos, clock: UnixMs) {
        (self.known.answered, self.known.clock) = (self.request.number, clock);
        (self.unconfirmed, self.due_at) = (None, Some(end));
    }

    /// Records how far the log, which ends at `end`, is committed. Unless clients wait for it, the replica learns that with the
    /// next entries, so that it costs the writers nothing.
    pub fn note_committed(&mut self, committed: LogPos, end: LogPos) {
        self.known.committed = self.known.committed.max(committed);
        if self.request.awaited > self.sent.committed {
            self.flush(end);
        }
    }

    /// Sends what the replica does not know yet without waiting for entries after `end`.
    pub fn flush(&mut self, end: LogPos) {
        if self.known != self.sent {
            self.due_at.get_or_insert(end);
        }
    }

    /// The position at which a notice must be sent.
    #[must_use]
    pub fn due_at(&self) -> Option<LogPos> {
        self.due_at
    }

    /// Appends a notice if one is due at the link's `cursor`, or can follow the last entry of the log.
    pub(crate) fn put_notice(&mut self, cursor: LogPos, end: LogPos, out: &mut Vec<u8>) {
        if self.due_at == Some(cursor) || cursor == end && self.known != self.sent {
            // The replica must not take entries that it lacks for committed: it may get others in their place.
            self.sent = ReadNotice { committed: self.known.committed.min(cursor), ..self.known };
            self.due_at = None;
            self.sent.put(out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_resp::{Batch, Limits};

    fn notice(reader: &mut Reader, cursor: u64, end: u64) -> Option<(u64, u64)> {
        let (mut out, mut batch) = (Vec::new(), Batch::new());
        reader.put_notice(LogPos(cursor), LogPos(end), &mut out);
        batch.parse(&out, &Limits::default(), 2).unwrap();
        let notice = (!out.is_empty()).then(|| ReadNotice::parse(batch.args(0, &out)).unwrap());
        notice.map(|notice| (notice.answered.0, notice.committed.0))
    }

    fn request(number: u64, awaited: u64) -> ReadRequest {
        ReadRequest { number: ReadNumber(number), awaited: LogPos(awaited) }
    }

    #[test]
    fn answer_follows_the_entries_before_it_also_on_a_link_that_lags() {
        let mut reader = Reader::default();
        reader.note_request(request(1, 0), LogPos(100));
        assert_eq!((reader.unconfirmed(), notice(&mut reader, 100, 100)), (Some(LogPos(100)), None));
        reader.confirm(LogPos(100), UnixMs(5));
        reader.note_committed(LogPos(300), LogPos(400));
        assert_eq!(notice(&mut reader, 70, 400), None);
        assert_eq!(notice(&mut reader, 100, 400), Some((1, 100)));
        reader.note_request(request(1, 0), LogPos(400));
        assert_eq!(reader.unconfirmed(), None, "each acknowledgement repeats the request");
    }

    #[test]
    fn commit_needs_a_message_of_its_own_only_if_clients_wait() {
        let mut reader = Reader::default();
        reader.note_committed(LogPos(10), LogPos(10));
        assert_eq!((reader.due_at(), notice(&mut reader, 20, 20)), (None, Some((0, 10))));
        reader.note_request(request(0, 20), LogPos(20));
        reader.note_committed(LogPos(10), LogPos(20));
        assert_eq!((reader.awaits_commit(), reader.due_at()), (true, None));
        reader.note_committed(LogPos(20), LogPos(20));
        assert_eq!((reader.due_at(), notice(&mut reader, 20, 20)), (Some(LogPos(20)), Some((0, 20))));
    }
}
