//! Key specifications: where the keys of a command are, and how it accesses them.

use std::ops::Range;
use tanist_resp::Args;

/// Key specification (`COMMAND INFO`, field 9).
///
/// Each constant describes one key at argument 1, and the methods change that: `KeySpec::READ.at(2).until(-1)` reads
/// the keys from argument 2 to the last one.
#[derive(Clone, Copy, Debug)]
pub struct KeySpec {
    /// Its first flag.
    pub access: KeyAccess,
    /// The other flags, as `COMMAND INFO` prints them (`access`, `update`, `insert`, `delete`, ...).
    pub flags: &'static [&'static str],
    /// Position of the first key.
    pub begin: KeyBegin,
    /// Number and spacing of the keys.
    pub find: KeyFind,
    /// Remark in `COMMAND DOCS`, or empty.
    pub notes: &'static str,
    pub(crate) per_call: Option<KeysOfCall>,
}

/// Returns the argument range of the keys in one call, and a specification whose access and flags apply to them.
type KeysOfCall = fn(Args<'_, '_>) -> (Range<usize>, &'static KeySpec);

/// How a command accesses the keys of one specification.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyAccess {
    /// Only reads them.
    Read,
    /// Changes their values.
    ReadWrite,
    /// Replaces their values.
    Overwrite,
    /// Deletes them.
    Remove,
    /// Not a key but a channel.
    Channel,
}

/// Position of the first key of a specification.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum KeyBegin {
    /// A fixed argument.
    Index(usize),
    /// The argument after a keyword; the search starts at this index (negative: from the end, backwards).
    Keyword(&'static str, isize),
    /// Not described by the specification.
    Unknown,
}

/// Number and spacing of the keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs, reason = "the variants explain their fields")]
pub enum KeyFind {
    /// Every `step`-th argument up to `last` after the first key (negative: counted from the end of the
    /// arguments). `limit` as in Redis: 0 or 1 for all, n for only the first n-th part.
    Range { last: isize, step: usize, limit: usize },
    /// The first argument is the number of keys. They follow it, every `step`-th.
    Count { step: usize },
    /// Not described by the specification.
    Unknown,
}

impl KeyAccess {
    /// Its name in `COMMAND INFO`.
    pub const fn name(self) -> &'static str {
        match self {
            KeyAccess::Read => "RO",
            KeyAccess::ReadWrite => "RW",
            KeyAccess::Overwrite => "OW",
            KeyAccess::Remove => "RM",
            KeyAccess::Channel => "not_key",
        }
    }
}

impl KeySpec {
    /// Reveals no part of the value, for example only its length.
    pub const INSPECT: KeySpec = KeySpec::new(KeyAccess::Read, &[]);
    /// Returns or copies a part of the value.
    pub const READ: KeySpec = KeySpec::new(KeyAccess::Read, &["access"]);
    /// Adds to the value.
    pub const INSERT: KeySpec = KeySpec::new(KeyAccess::ReadWrite, &["insert"]);
    /// Changes the value.
    pub const UPDATE: KeySpec = KeySpec::new(KeyAccess::ReadWrite, &["update"]);
    /// Deletes a part of the value.
    pub const DELETE: KeySpec = KeySpec::new(KeyAccess::ReadWrite, &["delete"]);
    /// Reads and changes the value.
    pub const READ_UPDATE: KeySpec = KeySpec::new(KeyAccess::ReadWrite, &["access", "update"]);
    /// Reads and deletes a part of the value.
    pub const READ_DELETE: KeySpec = KeySpec::new(KeyAccess::ReadWrite, &["access", "delete"]);
    /// Sets the key if it is missing.
    pub const CREATE: KeySpec = KeySpec::new(KeyAccess::Overwrite, &["insert"]);
    /// Replaces any value.
    pub const OVERWRITE: KeySpec = KeySpec::new(KeyAccess::Overwrite, &["update"]);
    /// Deletes the key.
    pub const REMOVE: KeySpec = KeySpec::new(KeyAccess::Remove, &["delete"]);
    /// Not a key but a channel.
    pub const CHANNEL: KeySpec = KeySpec::new(KeyAccess::Channel, &[]);

    /// One key at argument 1.
    pub const fn new(access: KeyAccess, flags: &'static [&'static str]) -> KeySpec {
        let find = KeyFind::Range { last: 0, step: 1, limit: 0 };
        KeySpec { access, flags, begin: KeyBegin::Index(1), find, notes: "", per_call: None }
    }

    /// Begins at another argument.
    pub const fn at(self, index: usize) -> KeySpec {
        KeySpec { begin: KeyBegin::Index(index), ..self }
    }

    /// Ends `last` arguments after the first key; negative: counted from the end.
    pub const fn until(self, last: isize) -> KeySpec {
        self.find(KeyFind::Range { last, step: 1, limit: 0 })
    }

    /// Begins with the number of keys, which follow it.
    pub const fn counted(self) -> KeySpec {
        self.find(KeyFind::Count { step: 1 })
    }

    /// Sets number and spacing of the keys.
    pub const fn find(self, find: KeyFind) -> KeySpec {
        KeySpec { find, ..self }
    }

    /// Sets the remark.
    pub const fn notes(self, notes: &'static str) -> KeySpec {
        KeySpec { notes, ..self }
    }

    /// For keys whose position or access depends on options: `begin` is what clients are shown, and `per_call` finds
    /// the keys. An argument that looks like an option may be the value of another one, so the handler must use the same
    /// code. Then it never touches a key that the ACL check did not see.
    pub const fn depends_on_options(self, begin: KeyBegin, per_call: KeysOfCall) -> KeySpec {
        let find = if matches!(begin, KeyBegin::Unknown) { KeyFind::Unknown } else { self.find };
        KeySpec { begin, find, per_call: Some(per_call), ..self }
    }
}
