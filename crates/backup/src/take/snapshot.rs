//! Fetches a snapshot into a temporary file, checks it, and uploads it.
//!
//! A node makes one snapshot at a time, and its saves and full resyncs wait for that. The file keeps a slow store from
//! prolonging it.

use std::fs::File;
use std::io::{self, BufRead as _, BufWriter, Write};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use sha2::{Digest as _, Sha256};
use tanist_client::Account;
use tanist_client::psync::{Link, PsyncReply, PsyncRequest};
use tanist_observation::{Position, Program};
use tanist_rdb::{Item, Limits, Reader};
use tanist_types::SlotSet;

use crate::archive::{Archive, COMPRESSION, SnapshotFile};
use crate::progress::{self, Unit};
use crate::scratch::Scratch;
use crate::settings::Settings;
use crate::source::Shard;
use crate::time::Second;

/// Time limit of each read. Redis sends nothing while it forks.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A snapshot that a node has announced.
pub(super) struct Fetch {
    link: Link,
    address: String,
    settings: Settings,
    pub(super) position: Position,
}

/// What a snapshot says about itself.
#[derive(Default)]
pub(super) struct Contents {
    /// When the node has begun it.
    pub(super) second: Option<Second>,
    /// The database that is selected at its position in the log.
    pub(super) database: u32,
    /// The slots of which it has all keys. Only Tanist records them.
    pub(super) covered: Option<SlotSet>,
    keys: u64,
    databases: u32,
    settings: Settings,
}

/// A complete snapshot in a temporary file.
pub(super) struct Spooled {
    pub(super) address: String,
    pub(super) position: Position,
    pub(super) contents: Contents,
    file: File,
    bytes: u64,
    sha256: String,
}

/// Returns the nodes from which to fetch a snapshot of a shard, the best first: a replica with all data that the primary has
/// reported, and then the primary.
pub(super) fn donors(shard: &Shard, account: &Account) -> impl Iterator<Item = String> {
    let is_faithful = |address: &&String| {
        let info = account.connect(address).ok().and_then(|mut node| node.describe().ok());
        info.is_some_and(|info| {
            let is_altered = info.has_own_changes || !info.is_read_only || info.skipped_commands > Some(0);
            // Redis and Valkey lack data types of Tanist, and of each other.
            let is_alike = info.process.program() == shard.info.process.program();
            info.is_linked() && info.log.contains(&shard.info.log) && is_alike && !is_altered
        })
    };
    shard.replicas.iter().filter(is_faithful).take(1).chain([&shard.primary]).cloned()
}

/// Logs in, and sets the time limit of each read.
pub(super) fn connect(account: &Account, address: &str, timeout: Duration) -> Result<Link> {
    let client = account.connect(address)?;
    client.set_timeout(Some(timeout))?;
    Ok(Link::new(client))
}

impl Fetch {
    /// Returns when the node has begun the snapshot.
    pub(super) fn begin(account: &Account, address: &str) -> Result<Fetch> {
        let attempt = || {
            let mut link = connect(account, address, TIMEOUT)?;
            let (settings, _) = Settings::of(link.client())?;
            // Redis before 6.2 lacks an option. It then sends the log too, which is not read.
            link.client().call(&["REPLCONF", "capa", "eof", "capa", "psync2"])?;
            link.client().call(&["REPLCONF", "rdb-only", "1"])?;
            // Valkey writes its own format only for a replica that can read it, and needs that for fields that expire.
            if link.client().process()?.program() == Program::Valkey {
                link.client().call(&["REPLCONF", "version", "9.0.0"])?;
            }
            match link.psync(PsyncRequest::Full)?.reply()? {
                PsyncReply::FullSync { id, pos, .. } => {
                    let position = Position { id: id.to_string(), offset: pos.0 };
                    Ok(Fetch { link, address: address.to_owned(), settings, position })
                }
                PsyncReply::NotNow(why) | PsyncReply::Refused(why) => {
                    bail!("{}", why.trim_start_matches('-'))
                }
                other => bail!("it replies {other:?}"),
            }
        };
        attempt().with_context(|| format!("cannot get a snapshot from {address}"))
    }

    /// Receives the snapshot, and closes the connection.
    pub(super) fn spool(mut self, scratch: &Scratch) -> Result<Spooled> {
        let address = self.address.clone();
        let mut encoder = zstd::Encoder::new(Hashed::new(scratch.file()?), COMPRESSION)?;
        encoder.include_checksum(true)?;
        let store =
            |bytes: &[u8]| encoder.write_all(bytes).context("cannot write a temporary file; see --scratch");
        let mut contents =
            self.receive(store).with_context(|| format!("the snapshot of {address} has failed"))?;
        (contents.databases, contents.settings) =
            (contents.databases.max(self.settings.databases()), self.settings);
        let Hashed { file, hash, bytes } = encoder.finish()?;
        let (file, sha256) = (file.into_inner()?, data_encoding::HEXLOWER.encode(&hash.finalize()));
        Ok(Spooled { address, position: self.position, contents, file, bytes, sha256 })
    }

    /// Passes on the bytes of the snapshot. Its own end shows where they end.
    fn receive(&mut self, mut store: impl FnMut(&[u8]) -> Result<()>) -> Result<Contents> {
        let size = self.link.snapshot_size()?;
        let bar = progress::bar(format!("reading from {}", self.address), Unit::Bytes, size);
        let (mut reader, mut contents) = (Reader::new(Limits::ANY), Contents::default());
        reader.skip_unsupported();
        while !reader.done() {
            let piece = self.link.input().fill_buf()?;
            ensure!(!piece.is_empty(), "the connection was closed");
            reader.feed(piece);
            while let Some(item) = reader.next_item()? {
                contents.note(&item);
            }
            let length = piece.len() - if reader.done() { reader.rest().len() } else { 0 };
            store(&piece[..length])?;
            self.link.input().consume(length);
            bar.inc(length as u64);
        }
        Ok(contents)
    }
}

impl Contents {
    fn note(&mut self, item: &Item<'_>) {
        match item {
            Item::Entry { .. } | Item::Begin { .. } | Item::Unsupported { is_key: true, .. } => {
                self.keys += 1
            }
            Item::SelectDb(db) => self.databases = self.databases.max(u32::from(db.0) + 1),
            Item::Aux { key, value } => {
                let text = || String::from_utf8(value.to_vec()).unwrap_or_default();
                match *key {
                    b"ctime" => self.second = text().parse().ok().map(Second),
                    b"repl-stream-db" => self.database = text().parse().unwrap_or(0),
                    b"tanist-covered" => self.covered = SlotSet::parse(&text()),
                    _ => {}
                }
            }
            _ => {}
        }
    }
}

impl Spooled {
    /// Writes the file to the archive. It can be repeated.
    pub(super) fn upload(&self, archive: &Archive) -> Result<SnapshotFile> {
        let (name, bytes) = (SnapshotFile::new_name(archive)?, self.bytes);
        let bar = progress::bar(format!("writing to {}", archive.store.location), Unit::Bytes, Some(bytes));
        archive.store.write_large(&name, &self.file, bytes, &bar)?;
        let Contents { keys, databases, ref settings, .. } = self.contents;
        Ok(SnapshotFile {
            name,
            bytes,
            sha256: self.sha256.clone(),
            keys,
            databases,
            settings: settings.clone(),
        })
    }
}

/// A file that is written, with the hash and the number of its bytes.
struct Hashed {
    file: BufWriter<File>,
    hash: Sha256,
    bytes: u64,
}

impl Hashed {
    fn new(file: File) -> Hashed {
        Hashed { file: BufWriter::new(file), hash: Sha256::new(), bytes: 0 }
    }
}

impl Write for Hashed {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_all(bytes)?;
        self.hash.update(bytes);
        self.bytes += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}
