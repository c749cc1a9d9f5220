//! The keys and functions of a point, after its logs have been applied.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};
use tanist_client::{Client, items};
use tanist_observation::Info;
use tanist_rdb::{Dumped, Dumps};
use tanist_resp::encode_command;
use tanist_text::glob;
use tanist_types::{HashSlot, UnixMs};

use super::replay::{Part, create_files, select};
use crate::settings::Settings;

pub(super) const NO_MATCH: &str = "no key of that point matches --keys";

/// A key with its value.
pub(super) struct Key {
    pub(super) database: u32,
    pub(super) name: Vec<u8>,
    /// As `DUMP` returns it.
    pub(super) payload: Vec<u8>,
    /// When it expires, in milliseconds since 1970, or `0`.
    pub(super) expiry: String,
}

impl Key {
    /// Returns the command that creates it. A key that has expired by then is deleted instead.
    pub(super) fn command(&self) -> [&[u8]; 6] {
        [b"RESTORE", &self.name, self.expiry.as_bytes(), &self.payload, b"REPLACE", b"ABSTTL"]
    }
}

pub(super) struct Data<'a> {
    /// Each part with the snapshot of its result.
    snapshots: Vec<(&'a Part, PathBuf)>,
    /// The patterns of the keys that count; all count without one.
    pub(super) patterns: &'a [String],
    /// The only database that counts.
    database: Option<u32>,
    /// The bytes of memory that the keys which count have taken. Without patterns, these are all keys of the parts.
    pub(super) memory: u64,
    /// Keys that have expired by then do not count. It is fixed, so that all passes have the same keys.
    now: UnixMs,
}

/// What a pass over the data has found besides the keys that count.
#[derive(Default)]
pub(super) struct Rest {
    /// The code of the function libraries; none if patterns select keys.
    pub(super) functions: BTreeSet<Vec<u8>>,
    /// The size of the names and payloads of the keys in [`Data::memory`].
    pub(super) bytes: u64,
}

impl<'a> Data<'a> {
    /// Applies the logs, one after the other, so that memory for the largest shard is enough.
    pub(super) fn of(
        parts: &'a [Part],
        patterns: &'a [String],
        database: Option<u32>,
        target: Option<&Settings>,
    ) -> Result<Data<'a>> {
        let mut data = Data { snapshots: Vec::new(), patterns, database, memory: 0, now: UnixMs(0) };
        for part in parts {
            let (snapshot, memory) = part.replay(target, |node, info| data.measure(part, node, info))?;
            data.snapshots.push((part, snapshot));
            data.memory += memory;
        }
        Ok(Data { now: UnixMs(jiff::Timestamp::now().as_millisecond()), ..data })
    }

    /// Returns the memory of a part on the node that has loaded it.
    fn measure(&self, part: &Part, node: &mut Client, info: &Info) -> Result<u64> {
        if self.patterns.is_empty() {
            return Ok(info.used_memory.saturating_sub(info.overhead));
        }
        let mut memory = 0;
        for database in info.databases.keys() {
            node.request(&["SELECT", &database.to_string()])?;
            let mut cursor = b"0".to_vec();
            loop {
                let reply = node.request(&[b"SCAN", &cursor[..], b"COUNT", b"1000"])?;
                let [next, keys] = items(&reply) else { bail!("the reply to SCAN is invalid") };
                let keys = items(keys)
                    .iter()
                    .filter_map(|key| key.as_bytes())
                    .filter(|key| self.counts(part, *database, key));
                let count = keys.map(|key| node.queue(&[b"MEMORY", b"USAGE", key])).count();
                node.flush()?;
                for _ in 0..count {
                    memory += node.read()?.as_int().map_or(0, i64::unsigned_abs);
                }
                cursor = next.as_bytes().unwrap_or(b"0").to_vec();
                if cursor == b"0" {
                    break;
                }
            }
        }
        Ok(memory)
    }

    pub(super) fn for_each(&self, mut visit: impl FnMut(&Key) -> Result<()>) -> Result<Rest> {
        let mut rest = Rest::default();
        for (part, path) in &self.snapshots {
            let (mut file, mut dumps, mut database) =
                (BufReader::with_capacity(1 << 18, File::open(path)?), Dumps::default(), 0);
            while dumps.rest().is_none() {
                let piece = file.fill_buf()?;
                ensure!(!piece.is_empty(), "{} is incomplete", path.display());
                let length = piece.len();
                dumps.feed(piece);
                file.consume(length);
                while let Some(item) = dumps.next_item()? {
                    match item {
                        Dumped::Function(code) => {
                            rest.functions.extend(self.patterns.is_empty().then_some(code))
                        }
                        Dumped::SelectDb(db) => database = db.0.into(),
                        Dumped::Key { name, payload, expiry } => {
                            let counts = self.counts(part, database, &name);
                            if counts || self.patterns.is_empty() {
                                rest.bytes += (name.len() + payload.len()) as u64;
                            }
                            if counts && expiry.is_none_or(|at| at > self.now) {
                                visit(&Key {
                                    database,
                                    name,
                                    payload,
                                    expiry: expiry.map_or(0, |at| at.0).to_string(),
                                })?;
                            }
                        }
                    }
                }
            }
        }
        Ok(rest)
    }

    fn counts(&self, part: &Part, database: u32, key: &[u8]) -> bool {
        self.database.is_none_or(|only| only == database)
            && part.slots.as_ref().is_none_or(|slots| slots.contains(HashSlot::of(key)))
            && (self.patterns.is_empty()
                || self.patterns.iter().any(|pattern| glob::matches(pattern.as_bytes(), key)))
    }

    /// Writes the data as the append-only file of a new node with this `dir`.
    pub(super) fn write_commands(&self, dir: &Path) -> Result<()> {
        let (mut log, mut selected, mut bytes) = (create_files(dir, false)?, 0, Vec::new());
        let rest = self.for_each(|key| {
            bytes.clear();
            if std::mem::replace(&mut selected, key.database) != key.database {
                bytes = select(selected);
            }
            encode_command(&mut bytes, &key.command());
            Ok(log.write_all(&bytes)?)
        })?;
        ensure!(self.patterns.is_empty() || !bytes.is_empty(), NO_MATCH);
        bytes.clear();
        rest.functions
            .iter()
            .for_each(|code| encode_command(&mut bytes, &[b"FUNCTION", b"LOAD", b"REPLACE", code]));
        Ok(log.write_all(&bytes).and_then(|()| log.flush())?)
    }
}
