//! Builds the entries of the replication log.
//!
//! The effects of a command are collected while it runs. Then several effects of one command or transaction
//! are wrapped in `MULTI` and `EXEC` and appended as one entry; a single effect is not wrapped. Effects are
//! deterministic: absolute expiry times, chosen members, no randomness.

use super::request::SharedRequest;
use tanist_resp::{
    Args, Inserts, Piece, Proto, Reply, encode_argument, encode_command, encode_command_header,
};
use tanist_types::DbIndex;

const MULTI: &[u8] = b"*1\r\n$5\r\nMULTI\r\n";
const EXEC: &[u8] = b"*1\r\n$4\r\nEXEC\r\n";
const NOTE: &[u8] = b"*2\r\n$4\r\nPING\r\n";

/// Effects of the running command or transaction.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    /// Encoded commands, with a `SELECT` before each change of database except the first.
    bytes: Vec<u8>,
    /// The large strings that `bytes` lacks.
    inserts: Inserts,
    count: usize,
    first_db: Option<DbIndex>,
    last_db: Option<DbIndex>,
    recording: Recording,
}

/// Which effects are added.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Recording {
    #[default]
    All,
    /// Only removals of expired and evicted data, for a command that its script does not replicate.
    Removals,
    /// The same, after another effect was left out.
    Incomplete,
}

impl Effects {
    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds a command as received.
    pub(crate) fn add_verbatim(&mut self, db: DbIndex, args: Args<'_, '_>, request: &SharedRequest) {
        if self.accepts_change() {
            self.select(db);
            self.count += 1;
            match args.raw().and_then(|raw| request.share(raw)) {
                Some(raw) => self.inserts.push(&self.bytes, raw.into()),
                None => args.encode_to(&mut self.bytes),
            }
        }
    }

    /// Adds a command built by the node.
    pub(crate) fn add(&mut self, db: DbIndex, args: &[&[u8]], request: &SharedRequest) {
        if !self.accepts_change() {
            return;
        }
        self.select(db);
        self.count += 1;
        encode_command_header(&mut self.bytes, args.len());
        for arg in args {
            let Some(string) = request.share(arg) else {
                encode_argument(&mut self.bytes, arg);
                continue;
            };
            Reply::new(&mut self.bytes, Proto::Resp2).bulk_header(arg.len());
            self.inserts.push(&self.bytes, string.into());
            self.bytes.extend_from_slice(b"\r\n");
        }
    }

    /// Adds the removal of expired or evicted data. Without it, replicas would apply later writes to that data.
    pub(crate) fn add_removal(&mut self, db: DbIndex, args: &[&[u8]]) {
        self.select(db);
        self.count += 1;
        encode_command(&mut self.bytes, args);
    }

    /// Adds a `PING` whose argument `put` appends. Other servers ignore it.
    pub(crate) fn add_note(&mut self, length: usize, put: impl FnOnce(&mut Vec<u8>)) {
        self.count += 1;
        self.bytes.extend_from_slice(NOTE);
        Reply::new(&mut self.bytes, Proto::Resp2).bulk_header(length);
        put(&mut self.bytes);
        self.bytes.extend_from_slice(b"\r\n");
    }

    /// Returns the length of the effects so far.
    #[inline]
    pub(crate) fn length(&self) -> usize {
        self.bytes.len() + self.inserts.bytes()
    }

    /// Returns the length of the entry with the effects so far, and with a note of this length.
    pub(super) fn length_with_note(&self, selected: Option<DbIndex>, length: usize) -> usize {
        let mut select = Vec::new();
        self.first_db
            .filter(|db| selected != Some(*db))
            .into_iter()
            .for_each(|db| encode_select(&mut select, db));
        let note = NOTE.len() + "$\r\n\r\n".len() + itoa::Buffer::new().format(length).len() + length;
        select.len() + MULTI.len() + self.bytes.len() + self.inserts.bytes() + note + EXEC.len()
    }

    /// Leaves out all effects but removals, until [`Effects::record_all`].
    pub(crate) fn record_only_removals(&mut self) {
        self.recording = Recording::Removals;
    }

    /// Adds all effects again. Returns whether one was left out.
    pub(crate) fn record_all(&mut self) -> bool {
        std::mem::take(&mut self.recording) == Recording::Incomplete
    }

    #[inline]
    fn accepts_change(&mut self) -> bool {
        if self.recording != Recording::All {
            self.recording = Recording::Incomplete;
        }
        self.recording == Recording::All
    }

    fn select(&mut self, db: DbIndex) {
        if self.first_db.is_none() {
            self.first_db = Some(db);
        } else if self.last_db != Some(db) {
            encode_select(&mut self.bytes, db);
        }
        self.last_db = Some(db);
    }

    /// Passes the entry in pieces to `append` and clears the effects. `selected` is the database selected at
    /// the end of the log; returns the one selected after the entry.
    pub(crate) fn take_entry(
        &mut self,
        selected: Option<DbIndex>,
        mut append: impl FnMut(Piece<'_>),
    ) -> Option<DbIndex> {
        if self.count == 0 {
            return selected;
        }
        if let Some(db) = self.first_db
            && selected != Some(db)
        {
            let mut select = Vec::new();
            encode_select(&mut select, db);
            append(Piece::Plain(&select));
        }
        if self.count > 1 {
            append(Piece::Plain(MULTI));
        }
        self.inserts.for_each_piece(&self.bytes, &mut append);
        if self.count > 1 {
            append(Piece::Plain(EXEC));
        }
        let end = self.last_db.or(selected);
        self.clear();
        end
    }

    /// Discards the effects.
    pub(crate) fn clear(&mut self) {
        self.bytes.clear();
        self.bytes.shrink_to(KEPT_CAPACITY);
        self.inserts.clear();
        self.count = 0;
        self.first_db = None;
        self.last_db = None;
    }
}

/// Buffers for one entry or its reply keep at most this many bytes, so that a large transaction does not occupy memory for good.
pub(crate) const KEPT_CAPACITY: usize = 2 << 20;

pub(crate) fn encode_select(out: &mut Vec<u8>, db: DbIndex) {
    let mut digits = itoa::Buffer::new();
    encode_command(out, &[b"SELECT", digits.format(db.0).as_bytes()]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(effects: &mut Effects, selected: Option<DbIndex>) -> (String, Option<DbIndex>) {
        let mut log = Vec::new();
        let end = effects.take_entry(selected, |piece| log.extend_from_slice(piece.bytes()));
        let words: Vec<String> = String::from_utf8_lossy(&log)
            .split("\r\n")
            .filter(|w| !w.is_empty() && !w.starts_with(['*', '$']))
            .map(String::from)
            .collect();
        (words.join(" "), end)
    }

    #[test]
    fn single_effect_is_not_wrapped() {
        let mut e = Effects::default();
        e.add(DbIndex(0), &[b"DEL", b"a"], &SharedRequest::default());
        assert_eq!(entry(&mut e, Some(DbIndex(0))), ("DEL a".into(), Some(DbIndex(0))));
        assert!(e.is_empty());
    }

    #[test]
    fn select_is_added_if_the_database_differs() {
        let mut e = Effects::default();
        e.add(DbIndex(3), &[b"DEL", b"a"], &SharedRequest::default());
        assert_eq!(entry(&mut e, Some(DbIndex(0))), ("SELECT 3 DEL a".into(), Some(DbIndex(3))));
        e.add(DbIndex(3), &[b"DEL", b"b"], &SharedRequest::default());
        assert_eq!(entry(&mut e, None), ("SELECT 3 DEL b".into(), Some(DbIndex(3))));
    }

    #[test]
    fn several_effects_are_wrapped_in_multi() {
        let mut e = Effects::default();
        e.add(DbIndex(1), &[b"DEL", b"a"], &SharedRequest::default());
        e.add(DbIndex(2), &[b"DEL", b"b"], &SharedRequest::default());
        let (text, end) = entry(&mut e, Some(DbIndex(1)));
        assert_eq!(text, "MULTI DEL a SELECT 2 DEL b EXEC");
        assert_eq!(end, Some(DbIndex(2)));
    }

    #[test]
    fn memory_of_a_large_entry_is_freed() {
        let mut e = Effects::default();
        for _ in 0..KEPT_CAPACITY / 500 {
            e.add(DbIndex(0), &[b"SET", b"a", &[b'x'; 1000]], &SharedRequest::default());
        }
        assert!(entry(&mut e, None).0.len() > KEPT_CAPACITY);
        assert!(e.bytes.capacity() <= KEPT_CAPACITY);
    }

    #[test]
    fn no_effects_append_nothing() {
        assert_eq!(entry(&mut Effects::default(), Some(DbIndex(4))), (String::new(), Some(DbIndex(4))));
    }
}
