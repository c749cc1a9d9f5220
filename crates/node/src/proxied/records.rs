//! The replies that a proxy may not have received. Each write of its clients logs them in its own entry, so a node that has the
//! write has its reply.
//!
//! PS15: a confirmation frees them, and a record without bytes passes it on to the other nodes.
//!
//! A node forgets old records by itself. PS5: it then raises its horizon, so that a missing record is never taken for a command
//! that has not run.

use crate::clients::attachment::{MAX_UNCONFIRMED, SessionKey};
use hashbrown::HashMap;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use tanist_protocol::Note;
use tanist_protocol::session::{Rejection, Resume};
use tanist_types::{LogPos, Mono};

/// Records are kept for one to two times this long. A proxy gives up after half of it.
const RETENTION: Duration = Duration::from_secs(60);
/// Maximum number of bytes that a session keeps besides its last record.
const MAX_EARLIER: u64 = 2 * MAX_UNCONFIRMED;
/// Maximum memory in bytes for the replies of all sessions.
const MAX_MEMORY: usize = 64 << 20;
const MAX_SESSIONS: usize = 1 << 20;

/// The part of a session's stream that ends with the reply to a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Record<'a> {
    pub(crate) key: SessionKey,
    /// The end of the entry with the write.
    pub(crate) position: LogPos,
    /// The proxy has the stream up to this offset.
    pub(crate) confirmed: u64,
    /// The offset after the reply.
    pub(crate) end: u64,
    /// The bytes before that offset. Empty if the reply is not recorded.
    pub(crate) bytes: &'a [u8],
}

impl<'a> Record<'a> {
    /// Length of a note without its `bytes`.
    pub(crate) const HEAD: usize =
        Note::Reply.prefix().len() + size_of::<SessionKey>() + 3 * size_of::<u64>();

    /// Appends the note.
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(Note::Reply.prefix().as_bytes());
        out.extend_from_slice(&self.key.0);
        out.extend_from_slice(
            [self.position.0, self.confirmed, self.end].map(u64::to_le_bytes).as_flattened(),
        );
        out.extend_from_slice(self.bytes);
    }

    /// Parses the body of the note.
    pub(crate) fn parse(body: &'a [u8]) -> Option<Record<'a>> {
        let (key, mut bytes) = body.split_first_chunk()?;
        let mut number = || Some(u64::from_le_bytes(bytes.split_off(..8)?.try_into().ok()?));
        let (position, confirmed, end) = (LogPos(number()?), number()?, number()?);
        (bytes.len() as u64 <= end).then_some(Record {
            key: SessionKey(*key),
            position,
            confirmed,
            end,
            bytes,
        })
    }
}

/// Whether a snapshot has the unconfirmed replies, or only shows that their commands have run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Replies {
    /// A node continues from it at once: after a full resync, a rewrite or a shutdown.
    Included,
    /// It is kept for long, and must not contain the values that a flush has just removed.
    Omitted,
}

/// The records of one session, joined.
#[derive(Debug, Default)]
struct Stored {
    position: LogPos,
    /// As in [`Record`], or [`Stored::CLOSED`].
    end: u64,
    bytes: VecDeque<u8>,
}

impl Stored {
    /// No proxy reaches this offset.
    const CLOSED: u64 = u64::MAX;
}

/// The records of all sessions.
#[derive(Debug, Default)]
pub(crate) struct Records {
    sessions: HashMap<SessionKey, Stored>,
    /// Capacity of their bytes.
    allocated: usize,
    /// A session without a record has logged nothing after this position. `None` until the position of loaded data is known.
    horizon: Option<LogPos>,
    /// At this time, the records up to this position are removed.
    next_expiry: (Mono, LogPos),
    /// The sessions whose last confirmation is not in the log yet.
    released: BTreeSet<SessionKey>,
}

impl Records {
    /// Takes the horizon of a snapshot.
    pub(crate) fn set_horizon(&mut self, horizon: LogPos) {
        self.horizon = Some(horizon);
    }

    /// Records that no later entry of a log that ends at `end` will be missed.
    pub(crate) fn begin_at(&mut self, end: LogPos) {
        self.horizon.get_or_insert(end);
    }

    pub(crate) fn add(&mut self, record: Record<'_>) {
        let stored = self.sessions.entry(record.key).or_default();
        self.allocated -= stored.bytes.capacity();
        let is_adjacent = stored.end == record.end - record.bytes.len() as u64;
        let unconfirmed = if is_adjacent { stored.end.saturating_sub(record.confirmed) } else { 0 };
        let kept = unconfirmed.min(MAX_EARLIER) as usize;
        stored.bytes.drain(..stored.bytes.len().saturating_sub(kept));
        stored.bytes.extend(record.bytes);
        let length = stored.bytes.len();
        stored.bytes.shrink_to(if length == 0 { 0 } else { (2 * length).max(256) });
        (stored.position, stored.end) = (record.position, record.end);
        self.allocated += stored.bytes.capacity();
        if self.allocated > MAX_MEMORY {
            self.drop_largest();
        }
        if self.sessions.len() > MAX_SESSIONS {
            let mut positions: Vec<LogPos> = self.sessions.values().map(|stored| stored.position).collect();
            self.forget(*positions.select_nth_unstable(self.sessions.len() / 4).1);
        }
    }

    /// PS16: frees a quarter of the memory. The sessions keep their positions, so only the sessions with the largest replies lose them.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn drop_largest(&mut self) {
        let mut all = Vec::from_iter(self.sessions.iter_mut().filter(|(_, stored)| !stored.bytes.is_empty()));
        all.sort_unstable_by_key(|(key, stored)| (stored.bytes.capacity(), **key));
        while self.allocated > MAX_MEMORY / 4 * 3
            && let Some((_, stored)) = all.pop()
        {
            self.allocated -= std::mem::take(&mut stored.bytes).capacity();
        }
    }

    /// Frees the replies of a session of which the proxy has `received` so many bytes.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn release(&mut self, key: SessionKey, received: u64) {
        let Some(Stored { position, end, bytes }) = self.sessions.get(&key) else { return };
        if end.saturating_sub(received) < bytes.len() as u64 {
            self.add(Record { key, position: *position, confirmed: received, end: *end, bytes: &[] });
            self.released.insert(key);
        }
    }

    #[inline]
    pub(crate) fn has_unlogged(&self) -> bool {
        !self.released.is_empty()
    }

    /// Returns the notes with which other nodes free the same replies.
    pub(crate) fn take_unlogged(&mut self) -> impl Iterator<Item = Vec<u8>> {
        std::mem::take(&mut self.released).into_iter().filter_map(|key| {
            let Stored { position, end, bytes } = self.sessions.get(&key)?;
            let (confirmed, mut note) = (end - bytes.len() as u64, Vec::new());
            Record { key, position: *position, confirmed, end: *end, bytes: &[] }.put(&mut note);
            Some(note)
        })
    }

    /// Keeps a session from being resumed on this node.
    pub(crate) fn close(&mut self, key: SessionKey, position: LogPos) {
        self.add(Record { key, position, confirmed: Stored::CLOSED, end: Stored::CLOSED, bytes: &[] });
    }

    /// Returns the part of a stream that the proxy lacks, up to the reply to the last write.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn missed(&self, key: SessionKey, resume: &Resume) -> Result<Vec<u8>, Rejection> {
        let Some(stored) = self.sessions.get(&key) else {
            let is_proven = self.horizon.is_some_and(|horizon| horizon <= resume.position);
            return (is_proven || resume.unanswered == 0).then(Vec::new).ok_or(Rejection::UnknownOutcome);
        };
        if stored.end == Stored::CLOSED {
            return Err(Rejection::Closed);
        }
        let first = (stored.bytes.len() as u64).checked_sub(stored.end.saturating_sub(resume.received));
        Ok(stored.bytes.range(first.ok_or(Rejection::UnknownOutcome)? as usize..).copied().collect())
    }

    /// Removes old records. The log ends at `end`. The simulator divides their lifetime by `scale`. Returns the position
    /// up to which it has removed them, if that was due.
    pub(crate) fn expire(&mut self, end: LogPos, now: Mono, scale: usize) -> Option<LogPos> {
        // Only a log that has begun anew ends before its horizon.
        self.horizon = Some(self.horizon.map_or(end, |horizon| horizon.min(end)));
        let up_to = (now >= self.next_expiry.0).then_some(self.next_expiry.1)?;
        self.forget(up_to);
        self.next_expiry = (now + RETENTION / scale as u32, end);
        Some(up_to)
    }

    fn forget(&mut self, up_to: LogPos) {
        for (_, stored) in self.sessions.extract_if(|_, stored| stored.position <= up_to) {
            self.allocated -= stored.bytes.capacity();
            self.horizon = self.horizon.max(Some(stored.position));
        }
        self.sessions.shrink_to(2 * self.sessions.len());
    }

    /// Returns the notes for a snapshot of a log that ends at `end`.
    pub(crate) fn notes(&self, end: LogPos, replies: Replies) -> Vec<Vec<u8>> {
        let mut notes = vec![Note::Horizon.with(self.horizon.unwrap_or(end).0.to_string())];
        for (&key, Stored { position, end, bytes }) in &self.sessions {
            let mut note = Vec::new();
            Record { key, position: *position, confirmed: 0, end: *end, bytes: &[] }.put(&mut note);
            if replies == Replies::Included {
                note.extend(bytes);
            }
            notes.push(note);
        }
        // In order, so that equal inputs have equal outputs.
        notes[1..].sort_unstable();
        notes
    }

    /// Approximate memory in bytes.
    pub(crate) fn memory(&self) -> usize {
        self.allocated + self.sessions.len() * size_of::<(SessionKey, Stored)>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::ReplId;

    fn record(key: u8, position: u64, confirmed: u64, end: u64, bytes: &[u8]) -> Record<'_> {
        Record { key: SessionKey([key; 16]), position: LogPos(position), confirmed, end, bytes }
    }

    fn apply(records: &mut Records, note: &[u8]) {
        match Note::split(note).unwrap() {
            (Note::Horizon, body) => {
                records.set_horizon(LogPos(str::from_utf8(body).unwrap().parse().unwrap()))
            }
            (_, body) => records.add(Record::parse(body).unwrap()),
        }
    }

    fn missed(records: &Records, key: u8, received: u64, position: u64) -> Option<String> {
        let (history, position) = (ReplId::from_bytes([0; 20]), LogPos(position));
        let resume = Resume { received, unanswered: 1, history, position, waited: Duration::ZERO };
        records.missed(SessionKey([key; 16]), &resume).ok().map(|bytes| String::from_utf8(bytes).unwrap())
    }

    #[test]
    fn adjacent_records_are_joined_until_they_are_confirmed() {
        let mut records = Records::default();
        records.add(record(1, 10, 0, 3, b"abc"));
        records.add(record(1, 20, 1, 5, b"de"));
        let at = |records: &Records, received| missed(records, 1, received, 0).unwrap_or("?".into());
        assert_eq!([0, 1, 3, 5, 9].map(|received| at(&records, received)), ["?", "bcde", "de", "", ""]);
        records.add(record(1, 30, 1, 9, b""));
        assert_eq!([5, 8, 9].map(|received| at(&records, received)), ["?", "?", ""]);
    }

    #[test]
    fn expired_record_is_not_taken_for_a_command_that_has_not_run() {
        let mut records = Records::default();
        records.begin_at(LogPos(5));
        records.add(record(1, 10, 0, 1, b"a"));
        records.expire(LogPos(10), Mono::ZERO, 1);
        records.add(record(2, 20, 0, 1, b"b"));
        records.expire(LogPos(20), Mono::ZERO + RETENTION, 1);
        let mut loaded = Records::default();
        records.notes(LogPos(20), Replies::Included).iter().for_each(|note| apply(&mut loaded, note));
        for records in [&records, &loaded] {
            assert_eq!(missed(records, 1, 0, 9), None);
            assert_eq!(missed(records, 1, 1, 10).unwrap(), "");
            assert_eq!(missed(records, 2, 0, 9).unwrap(), "b");
        }
    }

    #[test]
    fn memory_limit_takes_the_largest_replies_and_affects_no_other_session() {
        let (mut records, reply) = (Records::default(), vec![b'x'; 1 << 20]);
        records.begin_at(LogPos::ZERO);
        records.add(record(0, 1, 0, 1, b"a"));
        (1..=100).for_each(|key| records.add(record(key, key.into(), 0, 1 << 20, &reply)));
        assert!(records.allocated <= MAX_MEMORY);
        assert!((1..=100).any(|key| missed(&records, key, 0, 0).is_none()));
        assert_eq!([0, 200].map(|key| missed(&records, key, 0, 0).unwrap()), ["a", ""]);
    }

    #[test]
    fn confirmation_frees_replies_on_all_nodes() {
        let [mut primary, mut replica] = [(); 2].map(|()| Records::default());
        [&mut primary, &mut replica].into_iter().for_each(|node| node.add(record(1, 10, 0, 5, b"abcde")));
        for (received, rest) in [(2, "cde"), (9, "")] {
            primary.release(SessionKey([1; 16]), received);
            primary.take_unlogged().for_each(|note| apply(&mut replica, &note));
            assert_eq!(replica.notes(LogPos(20), Replies::Included)[1][Record::HEAD..], *rest.as_bytes());
            assert_eq!(missed(&replica, 1, received, 0).unwrap(), rest);
        }
        assert_eq!((primary.allocated, replica.allocated), (0, 0));
    }
}
