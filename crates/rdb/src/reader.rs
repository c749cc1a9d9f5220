//! Incremental decoder: takes a snapshot in pieces of any size and returns its items.
//!
//! An incomplete item is buffered together with the minimum size it needs, so that a large value is not
//! parsed again for each small piece. Between items only unread bytes are kept.

use crate::RdbError;
use crate::compression::Unpacker;
use crate::crc::Crc64;
use crate::cursor::{Cursor, Stop};
use crate::module::ModuleType;
use crate::opcode;
use crate::parts::{FoundPart, Part, Parts, Step, resolve};
use crate::string::{self, Text};
use crate::templates::{self, Templates};
use crate::unsupported::{Foreign, module_with_data};
use crate::value::{Attributes, Str, TypeCode};
use crate::version::{NewerVersions, RdbVersion};
use std::ops::Range;
use std::time::Duration;
use tanist_types::{DbIndex, UnixMs};

/// What a reader accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Maximum length of a key or string in bytes.
    pub max_string: u64,
    /// The number of databases. Snapshots with others are rejected.
    pub databases: u16,
    /// Whether the checksum at the end is verified (`rdbchecksum`).
    pub checksum: bool,
}

impl Limits {
    /// Accepts every snapshot that a node may have written, whatever its settings were.
    pub const ANY: Limits = Limits { max_string: u64::MAX, databases: u16::MAX, checksum: true };
}

impl Default for Limits {
    fn default() -> Self {
        Limits { max_string: 512 << 20, databases: 16, ..Limits::ANY }
    }
}

/// An item of a snapshot.
#[derive(Clone, PartialEq, Debug)]
pub enum Item<'a> {
    /// An auxiliary field.
    Aux {
        /// Its name.
        key: &'a [u8],
        /// Its value.
        value: Str<'a>,
    },
    /// The source code of a function library.
    Function(Str<'a>),
    /// The database of the entries that follow.
    SelectDb(DbIndex),
    /// The size of the database, as a hint for allocations.
    ResizeDb {
        /// The number of keys.
        keys: u64,
        /// The number of keys with an expiry.
        expires: u64,
    },
    /// A key with a string value.
    Entry {
        /// The key.
        key: &'a [u8],
        /// The value.
        value: Str<'a>,
        /// When it expires.
        expiry: Option<UnixMs>,
        /// Time since its last use (written under an LRU policy).
        idle: Option<Duration>,
        /// Its logarithmic access counter (written under an LFU policy).
        freq: Option<u8>,
    },
    /// A key with a value of another type, whose parts follow.
    Begin {
        /// The key.
        key: &'a [u8],
        /// The value's type and encoding.
        kind: TypeCode,
        /// When it expires.
        expiry: Option<UnixMs>,
        /// Time since its last use (written under an LRU policy).
        idle: Option<Duration>,
        /// Its logarithmic access counter (written under an LFU policy).
        freq: Option<u8>,
    },
    /// Something that Tanist lacks. [`Item::Complete`] follows, after any parts of a module.
    Unsupported {
        /// The name of its type.
        name: String,
        /// Whether it is the value of a key, and not data of a module as a whole.
        is_key: bool,
    },
    /// A part of the value begun last.
    Part(Part<'a>),
    /// End of the value begun last.
    Complete,
    /// End of the snapshot. Its checksum was right, absent or not verified.
    End,
}

/// What the reader expects next.
#[derive(Clone, PartialEq, Eq, Debug)]
enum State {
    Magic,
    Item,
    Value(Parts),
    /// The listpack of a compact hash, which is in the scratch buffer.
    Expanded,
    Checksum,
    /// The end of the compression, which has a checksum of its own.
    FrameEnd,
    Done,
    Failed(RdbError),
}

/// Result of one parsing step; refers to strings by position.
enum Found {
    /// Nothing to return to the caller.
    Nothing,
    Aux(Text, Text),
    Function(Text),
    SelectDb(DbIndex),
    ResizeDb(u64, u64),
    Str(Text, Text, Attributes),
    Begin(Text, TypeCode, State, Attributes),
    Unsupported(String, bool, Parts),
    Part(FoundPart),
    Complete,
    End,
}

/// Decodes a snapshot incrementally.
#[derive(Debug)]
pub struct Reader {
    unpacker: Unpacker,
    /// Input after any decompression.
    buf: Vec<u8>,
    /// Number of parsed bytes of `buf`.
    start: usize,
    /// Number of bytes of `buf` included in the checksum; at most `start`.
    hashed: usize,
    /// The stream offset of `buf[0]`.
    base: u64,
    /// The stream offset from which parsed bytes are kept.
    held_from: Option<u64>,
    templates: Templates,
    /// Minimum number of unparsed bytes needed to continue.
    need: usize,
    crc: Crc64,
    version: Option<RdbVersion>,
    newer: NewerVersions,
    skips_unsupported: bool,
    state: State,
    attributes: Attributes,
    key: Vec<u8>,
    value: Vec<u8>,
    limits: Limits,
}

impl Reader {
    /// Creates a reader for a new snapshot.
    #[must_use]
    pub fn new(limits: Limits) -> Reader {
        Reader {
            unpacker: Unpacker::default(),
            buf: Vec::new(),
            start: 0,
            hashed: 0,
            base: 0,
            held_from: None,
            templates: Templates::default(),
            need: RdbVersion::MAGIC_LEN,
            crc: Crc64::new(),
            version: None,
            newer: NewerVersions::default(),
            skips_unsupported: false,
            state: State::Magic,
            attributes: Attributes::default(),
            key: Vec::new(),
            value: Vec::new(),
            limits,
        }
    }

    /// Adds the next piece of the snapshot. Bytes after its end are available from [`rest`](Reader::rest).
    pub fn feed(&mut self, bytes: &[u8]) {
        self.drop_parsed();
        self.buf.extend_from_slice(&self.unpacker.feed(bytes));
    }

    /// Returns the next item, or `None` if more bytes are needed or the snapshot has ended.
    ///
    /// # Errors
    /// If the snapshot is rejected. All later calls return the same error.
    pub fn next_item(&mut self) -> Result<Option<Item<'_>>, RdbError> {
        loop {
            if self.done() {
                return Ok(None);
            }
            if self.buf.len() - self.start < self.need && !self.failed() && !self.at_end_of_value() {
                if self.unpack()? {
                    continue;
                }
                return Ok(None);
            }
            let (found, used) = match self.step() {
                Ok(found) => found,
                Err(Stop::NeedMore(need)) => {
                    self.need = need;
                    continue;
                }
                Err(Stop::Fail(e)) => {
                    self.state = State::Failed(e.clone());
                    return Err(e);
                }
            };
            let begin = self.start;
            self.start += used;
            self.need = 1;
            if !matches!(found, Found::Nothing) {
                return Ok(Some(self.item(found, begin)));
            }
        }
    }

    /// Whether the snapshot has ended.
    #[must_use]
    pub fn done(&self) -> bool {
        self.state == State::Done
    }

    /// Sets what happens to a snapshot of a newer version.
    pub fn set_newer_versions(&mut self, newer: NewerVersions) {
        self.newer = newer;
    }

    /// Returns the types that Tanist lacks as [`Item::Unsupported`] from now on, instead of failing.
    pub fn skip_unsupported(&mut self) {
        self.skips_unsupported = true;
    }

    /// The snapshot's version, once its first bytes have been read.
    #[must_use]
    pub fn version(&self) -> Option<RdbVersion> {
        self.version
    }

    /// The number of input bytes used so far.
    #[must_use]
    pub fn position(&self) -> u64 {
        self.unpacker.position().unwrap_or(self.base + self.start as u64)
    }

    /// Keeps the bytes that are parsed from now on, for [`Reader::take_held`].
    pub(crate) fn hold(&mut self) {
        self.held_from = Some(self.base + self.start as u64);
    }

    /// Returns those bytes, and keeps no further ones.
    pub(crate) fn take_held(&mut self) -> &[u8] {
        let from = self.held_from.take().map_or(self.start, |from| (from - self.base) as usize);
        &self.buf[from..self.start]
    }

    /// Bytes not parsed yet; after the end, those that follow the snapshot.
    #[must_use]
    pub fn rest(&self) -> &[u8] {
        self.unpacker.rest().unwrap_or(&self.buf[self.start..])
    }

    /// Checks that the snapshot is complete; call it at the end of the input.
    ///
    /// # Errors
    /// If reading failed, or the snapshot is truncated.
    pub fn finish(&self) -> Result<(), RdbError> {
        match &self.state {
            State::Done => Ok(()),
            State::Failed(e) => Err(e.clone()),
            _ => Err(RdbError::Truncated(self.position() + self.rest().len() as u64)),
        }
    }

    /// Whether the next step only ends the value and needs no bytes.
    fn at_end_of_value(&self) -> bool {
        matches!(self.state, State::Value(parts) if parts.is_complete())
            || self.state == State::FrameEnd && self.unpacker.is_complete()
    }

    /// Decompresses more input. Returns whether there was enough for that.
    fn unpack(&mut self) -> Result<bool, RdbError> {
        if self.unpacker.position().is_none() {
            return Ok(false);
        }
        self.drop_parsed();
        self.unpacker.unpack(&mut self.buf).map_err(|error| {
            self.state = State::Failed(error.into());
            error.into()
        })
    }

    fn failed(&self) -> bool {
        matches!(self.state, State::Failed(_))
    }

    fn drop_parsed(&mut self) {
        self.hash_parsed();
        let dropped = self.held_from.map_or(self.start, |from| (from - self.base) as usize);
        if dropped > 0 {
            self.base += dropped as u64;
            self.buf.drain(..dropped);
            self.start -= dropped;
            self.hashed = self.start;
        }
        // Frees the memory of a single large value instead of keeping it for the rest of the load.
        if self.buf.capacity() > MAX_KEPT_CAPACITY && self.buf.len() < MAX_KEPT_CAPACITY / 2 {
            self.buf.shrink_to(MAX_KEPT_CAPACITY);
        }
    }

    fn hash_parsed(&mut self) {
        if self.limits.checksum {
            self.crc.update(&self.buf[self.hashed..self.start]);
        }
        self.hashed = self.start;
    }

    fn step(&mut self) -> Result<(Found, usize), Stop> {
        let mut cur =
            Cursor::new(&self.buf[self.start..], self.base + self.start as u64, self.limits.max_string);
        match &self.state {
            State::Magic => {
                self.version = Some(RdbVersion::parse(cur.bytes(RdbVersion::MAGIC_LEN)?, self.newer)?);
                self.state = State::Item;
                Ok((Found::Nothing, cur.pos()))
            }
            State::Item => {
                let mut attributes = self.attributes;
                let mut scratch = (&mut self.key, &mut self.value);
                let version = self.version.unwrap_or(RdbVersion::V10);
                let found = parse_item(
                    &mut cur,
                    &mut attributes,
                    &mut scratch,
                    &mut self.templates,
                    self.limits,
                    (version, self.skips_unsupported),
                )?;
                let used = cur.pos();
                let is_attribute = matches!(found, Found::Nothing);
                self.attributes = if is_attribute { attributes } else { Attributes::default() };
                match &found {
                    Found::Begin(_, _, state, _) => self.state = state.clone(),
                    Found::Unsupported(_, _, parts) => self.state = State::Value(*parts),
                    _ => {}
                }
                if !matches!(found, Found::End) {
                    return Ok((found, used));
                }
                if self.version.is_some_and(RdbVersion::has_checksum) {
                    self.state = State::Checksum;
                    return Ok((Found::Nothing, used));
                }
                self.state = State::Done;
                Ok((Found::End, used))
            }
            State::Value(parts) => {
                let mut parts = *parts;
                let step = parts.step(&mut cur, (&mut self.key, &mut self.value))?;
                let used = cur.pos();
                let (state, found) = match step {
                    Step::Nothing => (State::Value(parts), Found::Nothing),
                    Step::Part(part) => (State::Value(parts), Found::Part(part)),
                    Step::End => (State::Item, Found::Complete),
                };
                self.state = state;
                Ok((found, used))
            }
            State::Expanded => {
                // A part takes its first string from the other buffer.
                std::mem::swap(&mut self.key, &mut self.value);
                self.state = State::Value(Parts::NONE);
                Ok((Found::Part(FoundPart::Blob(Text::Scratch)), 0))
            }
            State::FrameEnd if self.start < self.buf.len() => Err(cur.corrupt("bytes after the end")),
            State::FrameEnd => {
                self.state = State::Done;
                Ok((Found::End, 0))
            }
            State::Checksum => {
                let stored = u64::from_le_bytes(cur.array()?);
                let used = cur.pos();
                self.hash_parsed();
                let computed = self.crc.value();
                if self.limits.checksum && stored != 0 && stored != computed {
                    return Err(RdbError::Checksum { stored, computed }.into());
                }
                if self.unpacker.position().is_some() {
                    self.state = State::FrameEnd;
                    return Ok((Found::Nothing, used));
                }
                self.state = State::Done;
                Ok((Found::End, used))
            }
            State::Done => Ok((Found::Nothing, 0)),
            State::Failed(e) => Err(e.clone().into()),
        }
    }

    fn item(&self, found: Found, begin: usize) -> Item<'_> {
        match found {
            Found::Aux(key, value) => {
                Item::Aux { key: self.bytes(&key, begin), value: self.text(value, begin) }
            }
            Found::Function(code) => Item::Function(self.text(code, begin)),
            Found::SelectDb(db) => Item::SelectDb(db),
            Found::ResizeDb(keys, expires) => Item::ResizeDb { keys, expires },
            Found::Str(key, value, Attributes { expiry, idle, freq }) => Item::Entry {
                key: self.bytes(&key, begin),
                value: self.text(value, begin),
                expiry,
                idle,
                freq,
            },
            Found::Begin(key, kind, _, Attributes { expiry, idle, freq }) => {
                Item::Begin { key: self.bytes(&key, begin), kind, expiry, idle, freq }
            }
            Found::Part(part) => {
                Item::Part(resolve(&part, |range| self.at(range, begin), (&self.key, &self.value)))
            }
            Found::Unsupported(name, is_key, _) => Item::Unsupported { name, is_key },
            Found::Complete => Item::Complete,
            Found::End | Found::Nothing => Item::End,
        }
    }

    /// The bytes of a key. [`key`] writes those encoded as a number to the scratch buffer.
    fn bytes(&self, text: &Text, begin: usize) -> &[u8] {
        match text {
            Text::At(range) => self.at(range, begin),
            Text::Scratch | Text::Int(_) => &self.key,
        }
    }

    fn text(&self, text: Text, begin: usize) -> Str<'_> {
        match text {
            Text::At(range) => Str::Bytes(self.at(&range, begin)),
            Text::Scratch => Str::Bytes(&self.value),
            Text::Int(n) => Str::Int(n),
        }
    }

    fn at(&self, range: &Range<usize>, begin: usize) -> &[u8] {
        &self.buf[begin + range.start..begin + range.end]
    }
}

/// Buffer capacity in bytes that is kept after a large item.
const MAX_KEPT_CAPACITY: usize = 1 << 20;

/// Parses an item, or an attribute of the next entry.
fn parse_item(
    cur: &mut Cursor<'_>,
    attributes: &mut Attributes,
    (key_scratch, value_scratch): &mut (&mut Vec<u8>, &mut Vec<u8>),
    templates: &mut Templates,
    limits: Limits,
    (version, skips_unsupported): (RdbVersion, bool),
) -> Result<Found, Stop> {
    let at = cur.at();
    let code = cur.byte()?;
    let unsupported = |name: &'static str, parts: Parts| match skips_unsupported {
        true => Ok(Found::Unsupported(name.to_owned(), true, parts)),
        false => Err(RdbError::Unsupported { name, at }.into()),
    };
    let is_redis_since = |first: RdbVersion| version >= first && !version.is_valkey();
    match code {
        opcode::EOF => return Ok(Found::End),
        opcode::EXPIRE_MS => attributes.expiry = Some(UnixMs(i64::from_le_bytes(cur.array()?))),
        opcode::EXPIRE_SECS => {
            attributes.expiry = Some(UnixMs(i64::from(i32::from_le_bytes(cur.array()?)) * 1000));
        }
        opcode::FREQ => attributes.freq = Some(cur.byte()?),
        opcode::IDLE => attributes.idle = Some(Duration::from_secs(cur.number()?)),
        opcode::SELECT_DB => {
            let db = u16::try_from(cur.number()?).ok().filter(|db| *db < limits.databases);
            return db
                .map(|db| Found::SelectDb(DbIndex(db)))
                .ok_or_else(|| cur.corrupt("a database out of range"));
        }
        opcode::RESIZE_DB => return Ok(Found::ResizeDb(cur.number()?, cur.number()?)),
        opcode::SLOT_INFO => {
            for _ in 0..3 {
                cur.number()?;
            }
        }
        opcode::AUX => return Ok(Found::Aux(key(cur, key_scratch)?, string::get(cur, value_scratch)?)),
        opcode::FUNCTION2 => return Ok(Found::Function(string::get(cur, value_scratch)?)),
        opcode::MODULE_AUX => match module_with_data(cur, value_scratch)? {
            Some(module) if skips_unsupported => {
                return Ok(Found::Unsupported(module.name(), false, Parts::MODULE_VALUES));
            }
            Some(module) => return Err(RdbError::Module { name: module.name(), at }.into()),
            None => {}
        },
        opcode::TEMPLATE if is_redis_since(RdbVersion::V15) => templates.define(cur)?,
        opcode::BLESS if is_redis_since(RdbVersion::V16) => {
            return unsupported("protection from eviction (BLESS)", Parts::NONE);
        }
        opcode::KEY_METADATA if version.has(TypeCode::STREAM_LISTPACKS_4) => {
            return Err(RdbError::KeyMetadata(at).into());
        }
        opcode::FUNCTION_PRE_GA => return Err(RdbError::UnknownCode { code, at }.into()),
        _ => {
            let kind = TypeCode(code);
            if kind == TypeCode::STRING {
                return Ok(Found::Str(key(cur, key_scratch)?, string::get(cur, value_scratch)?, *attributes));
            }
            if matches!(kind, TypeCode::MODULE | TypeCode::MODULE_2) {
                let mut ahead = *cur;
                key(&mut ahead, key_scratch)?;
                let module = ModuleType(ahead.number()?);
                if kind == TypeCode::MODULE || !module.is_supported() {
                    *cur = ahead;
                    return match skips_unsupported && kind == TypeCode::MODULE_2 {
                        true => Ok(Found::Unsupported(module.name(), true, Parts::MODULE_VALUES)),
                        false => Err(RdbError::Module { name: module.name(), at }.into()),
                    };
                }
            }
            if let Some(foreign) = Foreign::of(kind, version) {
                key(cur, key_scratch)?;
                return unsupported(foreign.name(), Parts::skipping(foreign));
            }
            if templates::is_compact(kind) && version.has(kind) {
                let key = key(cur, key_scratch)?;
                templates.expand(kind, cur)?.as_bytes().clone_into(value_scratch);
                return Ok(Found::Begin(key, TypeCode::HASH_LISTPACK, State::Expanded, *attributes));
            }
            let parts = Parts::of(kind, version, at)?;
            return Ok(Found::Begin(key(cur, key_scratch)?, kind, State::Value(parts), *attributes));
        }
    }
    Ok(Found::Nothing)
}

/// Reads a key. One encoded as a number is written to `scratch` as text.
fn key(cur: &mut Cursor<'_>, scratch: &mut Vec<u8>) -> Result<Text, Stop> {
    let text = string::get(cur, scratch)?;
    if let Text::Int(n) = text {
        scratch.clear();
        scratch.extend_from_slice(itoa::Buffer::new().format(n).as_bytes());
    }
    Ok(text)
}
