//! One snapshot with its log up to a point, as the append-only file of a node, and the private node that loads it.
//!
//! The files have only data. The members, users and replication ids of the archived group are left out, so that a node
//! with these files has nothing to do with that group.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write as _};
use std::ops::ControlFlow;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command as Program, Stdio};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use sha2::{Digest as _, Sha256};
use tanist_client::Client;
use tanist_observation::Info;
use tanist_rdb::{Item, Limits, Reader};
use tanist_replication::HeldSlots;
use tanist_resp::encode_command;
use tanist_types::SlotSet;

use super::walk::walk;
use crate::archive::{Archive, Manifest, Reading, Timeline};
use crate::log::Kind;
use crate::progress::{self, Unit};
use crate::settings::Settings;

/// The variable that makes a node end with the thread that has started it.
pub const END_WITH_PARENT: &str = "TANIST_END_WITH_PARENT";
const FILES: &str = "appendonlydir";
const BASE: &str = "appendonly.aof.1.base.rdb";
const LOG: &str = "appendonly.aof.1.incr.aof";
/// The directive for a node that replays a log. The source may have had any limit at any time.
pub(super) const ANY_LENGTH: (&str, i64) = ("proto-max-bulk-len", 1 << 40);
const DEFAULT_DATABASES: u32 = 16;
/// The length of `REDIS0011` and the like.
const MAGIC: usize = 9;
const CHECKSUM: usize = 8;

/// Where a log is cut.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stop {
    /// At the beginning of a second.
    Second(Reading),
    /// Before the entry at this offset.
    Offset(u64),
    End,
}

pub(crate) struct Part {
    pub(crate) manifest: Manifest,
    /// The `dir` of a node with its files.
    dir: PathBuf,
    /// The number of databases that a node needs for it.
    pub(super) databases: u32,
    /// The number of writes in its log.
    pub(crate) writes: u64,
    /// In a cluster, the slots of which it has all keys.
    pub(crate) held: Option<HeldSlots>,
    /// In a cluster, the slots that are taken from it.
    pub(crate) slots: Option<SlotSet>,
}

/// Creates an append-only file in `dir`, with or without a base. Returns its log.
pub(super) fn create_files(dir: &Path, has_base: bool) -> io::Result<BufWriter<File>> {
    let base = if has_base { format!("file {BASE} seq 1 type b\n") } else { String::new() };
    fs::create_dir_all(dir.join(FILES))?;
    fs::write(dir.join(FILES).join("appendonly.aof.manifest"), format!("{base}file {LOG} seq 1 type i\n"))?;
    File::create(dir.join(FILES).join(LOG)).map(BufWriter::new)
}

pub(super) fn select(database: u32) -> Vec<u8> {
    let mut command = Vec::new();
    encode_command(&mut command, &[b"SELECT", database.to_string().as_bytes()]);
    command
}

impl Part {
    /// Writes the log that leads from the nearest snapshot to `stop` into a new directory in `parent`.
    pub(super) fn download_log(
        archive: &Archive,
        timeline: &Timeline,
        stop: &Stop,
        parent: &Path,
    ) -> Result<Part> {
        let base = match stop {
            Stop::Second(reading) => timeline.base(reading),
            Stop::Offset(offset) => timeline.base_at(*offset),
            Stop::End => Some(timeline.last()),
        };
        Part::download_log_from(
            archive,
            timeline,
            base.context("no snapshot leads to that point")?,
            stop,
            parent,
        )
    }

    /// The same, from a given snapshot.
    pub(super) fn download_log_from(
        archive: &Archive,
        timeline: &Timeline,
        base: &Manifest,
        stop: &Stop,
        parent: &Path,
    ) -> Result<Part> {
        let manifest = base.clone();
        let dir = tempfile::tempdir_in(parent)?.keep();
        let mut log = create_files(&dir, true)?;
        log.write_all(&select(manifest.log.map_or(0, |start| start.database)))?;
        let bar = progress::bar(format!("reading the log{}", manifest.of_shard()), Unit::Bytes, None);
        // The slots at the timestamps around the stop.
        let (mut writes, mut before, mut after, mut encoded) = (0, None, None, Vec::new());
        let end = match stop {
            Stop::Offset(offset) if manifest.slots.is_none() => *offset,
            _ => u64::MAX,
        };
        let has_stopped = walk(archive, timeline, &manifest, end, |command, at| {
            let is_past = matches!(stop, Stop::Offset(offset) if at.entry >= *offset);
            let is_stop = |second: i64| matches!(stop, Stop::Second(it) if it.offsets.contains(&at.entry) && second >= it.second.0);
            match command.kind {
                Kind::Time(time) if is_past || is_stop(time.second) => {
                    after = time.slots;
                    return Ok(ControlFlow::Break(()));
                }
                Kind::Time(time) => before = time.slots,
                Kind::Untimed | Kind::Note => {}
                _ if is_past => {}
                kind => {
                    writes += u64::from(kind == Kind::Write);
                    encoded.clear();
                    command.args.encode_to(&mut encoded);
                    log.write_all(&encoded).context("cannot write a temporary file; see --scratch")?;
                    bar.inc(command.bytes.len() as u64);
                }
            }
            Ok(ControlFlow::Continue(()))
        })?;
        log.flush()?;
        let held = manifest.slots.as_ref().map(|slots| match (stop, before, after) {
            _ if manifest.log.is_none() => HeldSlots { served: slots.own.clone(), ..HeldSlots::default() },
            (Stop::Second(_), _, Some(after)) => *after,
            // Within a second, only the slots that it has had at both ends are certain.
            (_, Some(before), Some(after)) => {
                HeldSlots { served: before.served.intersection(&after.served), ..HeldSlots::default() }
            }
            _ => HeldSlots::default(),
        });
        let is_cut_short = manifest.log.is_some() && matches!(stop, Stop::Second(_)) && !has_stopped;
        ensure!(!is_cut_short, "the log{} ends before that time", manifest.of_shard());
        let databases = manifest.file.databases.max(timeline.index().map_or(0, |index| index.databases));
        Ok(Part { manifest, dir, databases: databases.max(DEFAULT_DATABASES), writes, held, slots: None })
    }

    /// Returns whether its log has format 1, which does not record renamed commands.
    pub(super) fn lacks_renames(&self) -> bool {
        self.manifest.log.is_some_and(|log| log.timed == 0)
    }

    fn base(&self) -> PathBuf {
        self.dir.join(FILES).join(BASE)
    }

    pub(super) fn download_snapshot(&self, archive: &Archive) -> Result<()> {
        let file = &self.manifest.file;
        let bar = progress::bar(
            format!("reading the snapshot{}", self.manifest.of_shard()),
            Unit::Bytes,
            Some(file.bytes),
        );
        let mut decoder = zstd::stream::write::Decoder::new(WithoutFields::new(File::create(self.base())?))?;
        let (mut hash, mut written) = (Sha256::new(), Ok(()));
        for piece in archive.store.read_large(&file.name, file.bytes)? {
            let piece = piece?;
            hash.update(&piece);
            // The hash shows whether the archive or this host is the cause of a failure.
            written = written.and_then(|()| decoder.write_all(&piece));
            bar.inc(piece.len() as u64);
        }
        let is_intact = data_encoding::HEXLOWER.encode(&hash.finalize()) == file.sha256;
        ensure!(
            is_intact,
            "{} is damaged: its SHA-256 is not that in its manifest",
            archive.path(&file.name)
        );
        let written = written.and_then(|()| decoder.flush()).and_then(|()| decoder.into_inner().finish());
        written.context("cannot write a temporary file; see --scratch")
    }

    /// Deletes its files.
    pub(super) fn discard(&self) {
        _ = fs::remove_dir_all(&self.dir);
    }

    /// Moves its files into the `dir` of a new node.
    pub(super) fn move_to(&self, dir: &Path) -> Result<()> {
        fs::create_dir_all(dir.join(FILES))?;
        for file in fs::read_dir(self.dir.join(FILES))? {
            let (from, to) = file.map(|file| (file.path(), dir.join(FILES).join(file.file_name())))?;
            let moved = fs::rename(&from, &to).or_else(|_| fs::copy(&from, &to).map(drop));
            moved.with_context(|| format!("cannot write {}", to.display()))?;
        }
        Ok(())
    }

    /// Loads its files on a private node. Returns the node, and its `INFO` afterwards. The node has the encodings of the `target`,
    /// so that the data takes the same memory there, or else those of the source.
    pub(crate) fn load(&self, target: Option<&Settings>) -> Result<(Node, Info)> {
        let load = || {
            let mut node =
                Node::start(&self.dir, self.databases, target.unwrap_or(&self.manifest.file.settings))?;
            let info = node.await_data()?;
            ensure!(info.skipped_commands.unwrap_or(0) == 0, "a command has failed:\n{}", node.last_lines());
            Ok((node, info))
        };
        let hint = if self.lacks_renames() {
            " (if its source had renamed commands, add --rename-command)"
        } else {
            ""
        };
        load().with_context(|| format!("the backup{} cannot be loaded{hint}", self.manifest.of_shard()))
    }

    /// Applies the log. Returns a snapshot with the result, and the memory that `measure` has found on the node.
    pub(super) fn replay(
        &self,
        target: Option<&Settings>,
        measure: impl FnOnce(&mut Client, &Info) -> Result<u64>,
    ) -> Result<(PathBuf, u64)> {
        let (node, info) = self.load(target)?;
        let memory = measure(&mut node.connect()?, &info)?;
        let saved = node.connect()?.request(&["SAVE"]);
        saved.with_context(|| {
            format!("cannot write a temporary file; see --scratch:\n{}", node.last_lines())
        })?;
        drop(node);
        fs::remove_dir_all(self.dir.join(FILES))?;
        Ok((self.dir.join("dump.rdb"), memory))
    }
}

/// A node without a port. It is killed when this is dropped.
pub(crate) struct Node {
    process: Child,
    dir: PathBuf,
}

impl Node {
    fn start(dir: &Path, databases: u32, settings: &Settings) -> Result<Node> {
        let log = File::create(dir.join("log"))?;
        let process = Program::new(std::env::current_exe()?)
            .args(["server", "--port", "0", "--unixsocket", "socket", "--appendonly", "yes", "--save", ""])
            .args([
                "--aof-load-truncated",
                "no",
                "--auto-aof-rewrite-percentage",
                "0",
                "--rdbcompression",
                "no",
            ])
            .args(["--databases", &databases.to_string()])
            .args(settings.directives().flat_map(|(name, value)| [format!("--{name}"), value.to_string()]))
            .args([format!("--{}", ANY_LENGTH.0), ANY_LENGTH.1.to_string()])
            .env(END_WITH_PARENT, "1")
            .env_remove("NOTIFY_SOCKET")
            .current_dir(dir)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("cannot start a node")?;
        Ok(Node { process, dir: dir.to_owned() })
    }

    fn connect(&self) -> io::Result<Client> {
        // The path of a socket has at most 108 bytes.
        let client = Client::unix(
            Path::new(&format!("/proc/{}/cwd/socket", self.process.id())),
            Duration::from_secs(1),
        )?;
        client.set_timeout(None).map(|()| client)
    }

    fn await_data(&mut self) -> Result<Info> {
        let bar = progress::bar("loading".to_owned(), Unit::Bytes, None);
        loop {
            if let Some(status) = self.process.try_wait()? {
                bail!("the node has ended ({status}):\n{}", self.last_lines());
            }
            match self.connect().and_then(|mut node| node.describe()) {
                Ok(info) if !info.is_loading => return Ok(info),
                info => bar.set_position(info.ok().and_then(|info| info.loaded_bytes).unwrap_or(0)),
            }
            sleep(Duration::from_millis(20));
        }
    }

    fn last_lines(&self) -> String {
        let log = String::from_utf8_lossy(&fs::read(self.dir.join("log")).unwrap_or_default()).into_owned();
        let lines = Vec::from_iter(log.lines());
        lines[lines.len().saturating_sub(5)..].join("\n")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

/// Writes a snapshot without the auxiliary fields at its beginning, and with a checksum of zero, which means none.
struct WithoutFields {
    file: File,
    /// Until the first other item: its parser, the bytes so far, and the end of the last field.
    head: Option<(Reader, Vec<u8>, usize)>,
}

impl WithoutFields {
    fn new(file: File) -> WithoutFields {
        WithoutFields { file, head: Some((Reader::new(Limits::ANY), Vec::new(), MAGIC)) }
    }

    fn finish(self) -> io::Result<()> {
        let end =
            self.file.metadata()?.len().checked_sub(CHECKSUM as u64).ok_or(io::ErrorKind::UnexpectedEof)?;
        self.file.write_all_at(&[0; CHECKSUM], end)
    }
}

impl io::Write for WithoutFields {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some((reader, head, end)) = &mut self.head else { return self.file.write(bytes) };
        reader.feed(bytes);
        head.extend_from_slice(bytes);
        loop {
            match reader.next_item() {
                Ok(None) => return Ok(bytes.len()),
                Ok(Some(Item::Aux { .. })) => *end = reader.position() as usize,
                // The node that loads the file reports what it cannot read.
                Ok(Some(_)) | Err(_) => break,
            }
        }
        self.file.write_all(&head[..MAGIC.min(head.len())])?;
        self.file.write_all(head.get(*end..).unwrap_or_default())?;
        self.head = None;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tanist_rdb::{Aux, RdbVersion, Str, Writer};
    use tanist_types::DbIndex;

    use super::*;

    #[test]
    fn fields_are_left_out_however_the_snapshot_arrives() {
        let snapshot = |has_fields: bool| {
            let mut writer = Writer::new(RdbVersion::V11).checksum(has_fields);
            for name in ["tanist-users", "repl-id"].into_iter().filter(|_| has_fields) {
                writer.aux(name, Aux::Text(b"secret"));
            }
            writer.function(b"code");
            writer.select(DbIndex(2));
            writer.entry(b"key", Str::Int(7), None);
            writer.finish()
        };
        for size in 1..=snapshot(true).len() {
            let file = tempfile::NamedTempFile::new().unwrap();
            let mut writer = WithoutFields::new(file.reopen().unwrap());
            snapshot(true).chunks(size).for_each(|piece| writer.write_all(piece).unwrap());
            writer.finish().unwrap();
            assert_eq!(fs::read(file.path()).unwrap(), snapshot(false), "pieces of {size}");
        }
    }
}
