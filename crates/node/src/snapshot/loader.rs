//! Loads a snapshot into a new keyspace, while the old data remains in use.

use super::Census;
use crate::output::{LogLevel, Outputs};
use crate::values::commands::CommandEncoder;
use crate::values::{Builder, Malformed};
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;
use tanist_commands::usage::Usage;
use tanist_config::ServerConfig;
use tanist_keyspace::{
    Access, AccessTime, DuplicateKey, KeyList, Keyspace, NewKeys, NewValue, Object, Origin, StrValue,
};
use tanist_rdb::{Item, Limits, RdbError, RdbVersion, Reader, Str};
use tanist_replication::Consistency;
use tanist_types::{DbIndex, LogPos, ReplId, UnixMs};

/// Maximum number of keys for which a snapshot of unknown size reserves memory: 100 MiB at most, if all expire.
const MAX_RESERVED: u64 = 1 << 27;
/// Size in bytes of the smallest key in a snapshot.
const MIN_ENTRY: u64 = 4;

/// Why a snapshot was not loaded. The old data is unchanged.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LoadError {
    /// It is damaged, or its format is not supported.
    Rdb(RdbError),
    /// It contains a key twice.
    Duplicate(String),
    /// The value at this key is malformed.
    Malformed(String, Malformed),
    /// It has data of these types, with this many keys.
    Unsupported(BTreeMap<String, u64>),
    /// Its function libraries cannot be loaded, for this reason.
    Functions(String),
}

impl fmt::Display for LoadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LoadError::Rdb(e) => e.fmt(f),
            LoadError::Unsupported(types) => {
                let count = |(name, keys): (&String, &u64)| match keys {
                    0 => format!("none, but data of a module ({name}), such as a search index"),
                    _ => format!("{name} {keys}"),
                };
                let all: Vec<String> = types.iter().map(count).collect();
                write!(f, "it has data that is not supported; keys by type: {}", all.join(", "))
            }
            LoadError::Functions(why) => write!(f, "the snapshot's functions cannot be loaded: {why}"),
            LoadError::Duplicate(key) => write!(f, "the snapshot contains the key '{key}' twice"),
            LoadError::Malformed(key, why) => write!(f, "the value at the key '{key}' is malformed: {why}"),
        }
    }
}

impl std::error::Error for LoadError {}

impl From<RdbError> for LoadError {
    fn from(e: RdbError) -> LoadError {
        LoadError::Rdb(e)
    }
}

impl From<DuplicateKey> for LoadError {
    fn from(DuplicateKey(key): DuplicateKey) -> LoadError {
        LoadError::Duplicate(String::from_utf8_lossy(&key).into_owned())
    }
}

/// What a snapshot of a cluster says about its slots.
#[derive(Debug, Default)]
pub(crate) struct SlotFields {
    /// The ledger of the hand-overs, as the argument of its entry in a log.
    pub(crate) ledger: Option<Vec<u8>>,
    /// The slots for which it has all keys.
    pub(crate) covered: Option<Vec<u8>>,
}

/// A loaded snapshot.
#[derive(Debug)]
pub(crate) struct Loaded {
    pub(crate) data: Keyspace,
    /// If the snapshot is a difference: its keys, including the deleted ones.
    pub(crate) difference: Option<KeyList>,
    /// Replication id and log position of the snapshot, if it has them.
    pub(crate) log: Option<(ReplId, LogPos)>,
    /// Lineage of the log, as text, if a Tanist node wrote the snapshot.
    pub(crate) lineage: Option<String>,
    /// The database selected in the log at that position.
    pub(crate) stream_db: Option<DbIndex>,
    /// Source code of the function libraries.
    pub(crate) functions: Vec<Vec<u8>>,
    /// The replicated users, as the argument of their entry in a log.
    pub(crate) users: Option<Vec<u8>>,
    /// The scripts of the group and the replies for proxies, as the arguments of their entries in a log.
    pub(crate) notes: Vec<Vec<u8>>,
    pub(crate) slots: SlotFields,
    pub(crate) consistency: Consistency,
    pub(crate) keys: u64,
    /// Number of expired keys.
    pub(crate) expired: u64,
    /// Number of keys without elements, which are skipped.
    pub(crate) empty: u64,
    /// The checksum at its end; `None` if it was written without one.
    pub(crate) checksum: Option<u64>,
    version: Option<RdbVersion>,
    /// The keys by type, if the snapshot is only checked.
    pub(crate) census: Option<Box<Census>>,
    /// Set if the checked keys are also encoded as commands: the encoder and its output.
    commands: Option<Box<(CommandEncoder, Vec<u8>)>>,
}

impl Loaded {
    /// Warns if the snapshot has a later version than those that were tested.
    pub(crate) fn warn_of_version(&self, outs: &mut Outputs) {
        if let Some(version) = self.version.filter(|version| version.is_newer()) {
            let text = format!(
                "The snapshot has the unknown version {}. It was loaded, because all its types are known.",
                version.number()
            );
            outs.log(LogLevel::Warning, text);
        }
    }

    /// Counts an expired key and returns whether to skip it. With a log position in the snapshot it is kept: replicas
    /// that continue from there have it too, and only a logged `DEL` removes it there.
    fn skips_expired(&mut self, expired: bool, log: Option<ReplId>) -> bool {
        self.expired += u64::from(expired);
        expired && log.is_none()
    }

    /// Adds a key. A value that is only checked is not kept.
    fn add<'v>(
        &mut self,
        new_keys: &mut NewKeys,
        keep: bool,
        (db, key): (DbIndex, &[u8]),
        value: impl Into<NewValue<'v>>,
        Attributes { expiry, access }: Attributes,
    ) -> Result<(), LoadError> {
        self.keys += 1;
        if keep || self.census.is_some() {
            new_keys.add(&mut self.data, db, key, value.into(), (expiry, access))?;
        }
        if let Some(census) = &mut self.census {
            new_keys.flush(&mut self.data)?;
            if let Some((encoder, out)) = self.commands.as_deref_mut()
                && let Some(entry) = self.data.db(db).find(key, self.data.hash(key))
            {
                encoder.put_replacing(db, entry, out);
            }
            census.count(&mut self.data, db, key);
        }
        Ok(())
    }
}

fn is_expired(expiry: Option<UnixMs>, now: UnixMs) -> bool {
    expiry.is_some_and(|at| at <= now)
}

/// Progress of loading.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Progress {
    pub(crate) began: UnixMs,
    /// Total number of bytes, if known.
    pub(crate) total: Option<u64>,
    pub(crate) bytes: u64,
    /// Memory use when the snapshot was made, as stored in it.
    pub(crate) used_memory: u64,
}

impl Progress {
    /// The loaded share, in percent.
    pub(crate) fn percent(&self) -> f64 {
        match self.total {
            Some(total) if total > 0 => self.bytes as f64 * 100.0 / total as f64,
            _ => 0.0,
        }
    }

    /// Estimated remaining time in seconds; 1 during the first second.
    pub(crate) fn seconds_left(&self, now: UnixMs) -> u64 {
        let past = now.secs().saturating_sub(self.began.secs()).max(0) as u64;
        let left = self.total.unwrap_or(0).saturating_sub(self.bytes);
        if past == 0 { 1 } else { (u128::from(past) * u128::from(left) / u128::from(self.bytes + 1)) as u64 }
    }
}

/// A snapshot that is being loaded.
#[derive(Debug)]
pub(crate) struct Loader {
    reader: Reader,
    pub(crate) progress: Progress,
    db: DbIndex,
    /// Whether expired keys are skipped; a replica keeps them until its primary deletes them.
    expires: bool,
    /// Whether entries store the LFU counter instead of the idle time.
    is_lfu: bool,
    /// Whether the data is kept, and not only checked.
    keep: bool,
    repl_id: Option<ReplId>,
    /// The server that the fields of the snapshot have named so far.
    origin: Origin,
    repl_offset: Option<LogPos>,
    /// The collection being read.
    building: Option<Building>,
    /// The last 8 bytes received: at the end, the checksum.
    tail: [u8; 8],
    /// Keys that are not in `loaded` yet; empty between calls of [`Loader::feed`].
    new_keys: NewKeys,
    /// Number of keys in all databases for which memory was reserved.
    reserved: u64,
    loaded: Loaded,
}

/// A collection being read, and its key.
#[derive(Debug)]
struct Building {
    key: Vec<u8>,
    builder: Builder,
    attributes: Attributes,
    /// It is skipped, but must be read to find its end.
    skipped: bool,
}

/// Attributes of an entry.
#[derive(Clone, Copy, Debug)]
struct Attributes {
    expiry: Option<UnixMs>,
    access: Option<Access>,
}

impl Attributes {
    /// An entry stores either idle time or LFU counter. The value that does not match `is_lfu` is ignored.
    fn new(
        expiry: Option<UnixMs>,
        (idle, freq): (Option<Duration>, Option<u8>),
        is_lfu: bool,
        now: AccessTime,
    ) -> Attributes {
        let access = if is_lfu {
            freq.map(|counter| Access::lfu(now, counter))
        } else {
            idle.map(|idle| Access::lru_idle(now, u32::try_from(idle.as_secs()).unwrap_or(u32::MAX)))
        };
        Attributes { expiry, access }
    }
}

impl Loader {
    /// Creates a loader for a node with this configuration and data. It skips expired keys if `expires` is set.
    pub(crate) fn configured(
        config: &ServerConfig,
        data: &Keyspace,
        usage: &Usage,
        checksum: bool,
        expires: bool,
        now: UnixMs,
    ) -> Loader {
        // `proto-max-bulk-len` limits what clients send, and may have been higher when the snapshot was made.
        let limits =
            Limits { databases: data.databases(), checksum: config.rdbchecksum && checksum, ..Limits::ANY };
        let mut loader = Loader { is_lfu: usage.is_lfu(), ..Loader::new(data, limits, expires, now) };
        loader.reader.set_newer_versions(crate::values::newer_versions(config));
        loader
    }

    /// Creates a loader with an empty keyspace like `like`: the same hash seeds and number of databases.
    fn new(like: &Keyspace, limits: Limits, expires: bool, now: UnixMs) -> Loader {
        Loader {
            reader: Reader::new(limits),
            progress: Progress { began: now, total: None, bytes: 0, used_memory: 0 },
            db: DbIndex(0),
            expires,
            is_lfu: false,
            keep: true,
            repl_id: None,
            origin: Origin::Tanist,
            repl_offset: None,
            building: None,
            tail: [0; 8],
            new_keys: NewKeys::default(),
            reserved: 0,
            loaded: Loaded {
                data: like.new_like(),
                difference: None,
                log: None,
                lineage: None,
                stream_db: None,
                functions: Vec::new(),
                users: None,
                notes: Vec::new(),
                slots: SlotFields::default(),
                consistency: Consistency::Exact,
                keys: 0,
                expired: 0,
                empty: 0,
                checksum: None,
                version: None,
                census: None,
                commands: None,
            },
        }
    }

    /// Only checks the snapshot, which is loaded later: errors are found, but no data is kept. Duplicate keys are not
    /// detected.
    pub(crate) fn checking_only(self) -> Loader {
        Loader { keep: false, ..self }
    }

    /// Only adds the keys to a census.
    pub(crate) fn counting(mut self, census: Census) -> Loader {
        self.loaded.census = Some(Box::new(census));
        self.reader.skip_unsupported();
        self.checking_only()
    }

    /// Like [`Loader::counting`]; [`Loader::take_commands`] returns the contents.
    pub(crate) fn listing(mut self) -> Loader {
        self.loaded.commands = Some(Box::default());
        self.counting(Census::default())
    }

    /// Returns the commands that create the libraries and keys that were read since the last call.
    pub(crate) fn take_commands(&mut self) -> Vec<u8> {
        let mut commands = Vec::new();
        if let Some((_, keys)) = self.loaded.commands.as_deref_mut() {
            for code in self.loaded.functions.drain(..) {
                tanist_resp::encode_command(&mut commands, &[b"FUNCTION", b"LOAD", b"REPLACE", &code]);
            }
            commands.append(keys);
        }
        commands
    }

    /// The lineage of the snapshot's log, as text, if a Tanist node wrote it.
    pub(crate) fn lineage(&self) -> Option<&str> {
        self.loaded.lineage.as_deref()
    }

    /// Whether the data of the snapshot is that of its log.
    pub(crate) fn consistency(&self) -> Consistency {
        self.loaded.consistency
    }

    /// The format version, and the number of bytes that belong to the snapshot.
    pub(crate) fn format(&self) -> (Option<RdbVersion>, u64) {
        (self.reader.version(), self.reader.position())
    }

    /// The bytes after a complete snapshot.
    pub(crate) fn rest(&self) -> &[u8] {
        self.reader.rest()
    }

    /// Keys loaded so far.
    pub(crate) fn keys(&self) -> u64 {
        self.loaded.keys
    }

    /// Reads more bytes. Returns whether the snapshot is complete.
    ///
    /// # Errors
    /// If the snapshot is invalid. The loader cannot be used afterwards.
    pub(crate) fn feed(&mut self, bytes: &[u8], now: UnixMs) -> Result<bool, LoadError> {
        let complete = self.read(bytes, now)?;
        self.new_keys.flush(&mut self.loaded.data)?;
        Ok(complete)
    }

    fn read(&mut self, bytes: &[u8], now: UnixMs) -> Result<bool, LoadError> {
        self.reader.feed(bytes);
        self.progress.bytes += bytes.len() as u64;
        let new = bytes.len().min(self.tail.len());
        self.tail.rotate_left(new);
        let kept = self.tail.len() - new;
        self.tail[kept..].copy_from_slice(&bytes[bytes.len() - new..]);
        let access_time = self.loaded.data.access_time();
        while let Some(item) = self.reader.next_item()? {
            match item {
                Item::Aux { key, value } => match key {
                    b"redis-ver" if self.origin == Origin::Tanist => {
                        self.origin = origin_of_redis(&value.to_vec())
                    }
                    b"valkey-ver" => self.origin = Origin::Other,
                    b"repl-id" => self.repl_id = ReplId::parse(&value.to_vec()).ok(),
                    b"tanist-lineage" => self.loaded.lineage = String::from_utf8(value.to_vec()).ok(),
                    b"tanist-slots" => self.loaded.slots.ledger = Some(value.to_vec()),
                    b"tanist-difference" => self.loaded.difference = KeyList::from_bytes(value.to_vec()),
                    b"tanist-altered" => self.loaded.consistency = Consistency::Altered,
                    b"tanist-covered" => self.loaded.slots.covered = Some(value.to_vec()),
                    b"tanist-script" => self.loaded.notes.push(value.to_vec()),
                    b"tanist-users" => self.loaded.users = Some(value.to_vec()),
                    b"repl-offset" => {
                        self.repl_offset = number(value).and_then(|n| n.try_into().ok()).map(LogPos)
                    }
                    b"used-mem" => {
                        self.progress.used_memory =
                            number(value).and_then(|n| n.try_into().ok()).unwrap_or(0);
                    }
                    b"repl-stream-db" => {
                        self.loaded.stream_db = number(value).and_then(|n| n.try_into().ok()).map(DbIndex);
                    }
                    _ => {}
                },
                Item::Function(code) => self.loaded.functions.push(code.to_vec()),
                Item::ResizeDb { keys, expires } => self.reserve(keys, expires),
                Item::SelectDb(db) => self.db = db,
                Item::Entry { key, value, expiry, idle, freq } => {
                    let loaded = &mut self.loaded;
                    if loaded.skips_expired(self.expires && is_expired(expiry, now), self.repl_id) {
                        continue;
                    }
                    let attributes = Attributes::new(expiry, (idle, freq), self.is_lfu, access_time);
                    loaded.add(
                        &mut self.new_keys,
                        self.keep,
                        (self.db, key),
                        str_value(value),
                        attributes,
                    )?;
                }
                Item::Begin { key, kind, expiry, idle, freq } => {
                    let builder = Builder::new(kind).ok_or(RdbError::UnsupportedType { kind, at: 0 })?;
                    let attributes = Attributes::new(expiry, (idle, freq), self.is_lfu, access_time);
                    let skipped =
                        self.loaded.skips_expired(self.expires && is_expired(expiry, now), self.repl_id);
                    self.building = Some(Building { key: key.to_vec(), builder, attributes, skipped });
                }
                Item::Unsupported { name, is_key } => {
                    self.loaded.census.iter_mut().for_each(|census| {
                        *census.unsupported.entry(name.clone()).or_default() += u64::from(is_key)
                    });
                }
                Item::Part(part) => {
                    if let Some(building) = &mut self.building {
                        let policy = self.loaded.data.policy();
                        building.builder.push(part, policy).map_err(|why| malformed(&building.key, why))?;
                    }
                }
                Item::Complete => {
                    let Some(Building { key, builder, attributes, skipped }) = self.building.take() else {
                        continue;
                    };
                    let object = builder.finish().map_err(|why| malformed(&key, why))?;
                    let Some(object) = object else {
                        self.loaded.empty += 1;
                        continue;
                    };
                    if skipped {
                        continue;
                    }
                    if let Object::Stream(stream) = &object {
                        self.loaded.data.note_stream_extras(stream.extras());
                    }
                    self.loaded.add(&mut self.new_keys, self.keep, (self.db, &key), object, attributes)?;
                }
                Item::End => return Ok(true),
            }
        }
        Ok(false)
    }

    /// Prepares the current database for its keys. Their number may be wrong, so it is limited to what the rest of the
    /// snapshot can contain.
    fn reserve(&mut self, keys: u64, expiring: u64) {
        if !self.keep {
            return;
        }
        let max = self.progress.total.map_or(MAX_RESERVED, |bytes| bytes / MIN_ENTRY);
        let keys = keys.min(max.saturating_sub(self.reserved));
        self.reserved += keys;
        self.loaded.data.reserve(self.db, keys as usize, expiring.min(keys) as usize);
    }

    /// The number of bytes of the snapshot that were read, without any that follow it.
    pub(crate) fn length(&self) -> u64 {
        self.reader.position()
    }

    /// Returns the loaded data.
    ///
    /// # Errors
    /// If the snapshot is not complete.
    pub(crate) fn finish(mut self) -> Result<Loaded, LoadError> {
        self.reader.finish()?;
        if let Some(census) = self.loaded.census.take_if(|census| !census.unsupported.is_empty()) {
            return Err(LoadError::Unsupported(census.unsupported));
        }
        self.loaded.version = self.reader.version();
        self.loaded.data.end_reserve();
        // Tanist names a version of Redis too.
        self.loaded.data.set_origin(if self.loaded.lineage.is_some() { Origin::Tanist } else { self.origin });
        self.loaded.log = self.repl_id.zip(self.repl_offset);
        self.loaded.checksum = checksum(&self.tail);
        Ok(self.loaded)
    }
}

/// The checksum at the end of a snapshot; `None` if it was written without one.
pub(crate) fn checksum(snapshot: &[u8]) -> Option<u64> {
    snapshot.last_chunk().map(|sum| u64::from_le_bytes(*sum)).filter(|sum| *sum != 0)
}

fn malformed(key: &[u8], why: Malformed) -> LoadError {
    LoadError::Malformed(String::from_utf8_lossy(key).into_owned(), why)
}

fn str_value(text: Str<'_>) -> StrValue<'_> {
    match text {
        Str::Bytes(bytes) => StrValue::Bytes(bytes),
        Str::Int(n) => StrValue::Int(n),
    }
}

fn origin_of_redis(version: &[u8]) -> Origin {
    let major = version.split(|byte| *byte == b'.').next().and_then(tanist_resp::number::parse_i64);
    if major >= Some(8) { Origin::RecentRedis } else { Origin::EarlyRedis }
}

fn number(value: Str<'_>) -> Option<i64> {
    match value {
        Str::Int(n) => Some(n),
        Str::Bytes(bytes) => tanist_resp::number::parse_i64(bytes),
    }
}

#[cfg(test)]
mod tests;
