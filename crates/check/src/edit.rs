//! Accepts an append-only file that was edited by hand, for example to delete a `FLUSHALL`.
//!
//! The commands get new checksums. They no longer produce the data that the node had at any position of its group's log,
//! so each block ends with a header that puts the log at position zero of a new replication id. Wherever the file is cut
//! later, the node then gets no partial resync, has no vote (B3), and is behind all others, like a node that has lost its
//! data. Only `tanist restore` gives the edited data to the group (B6). The list of members stays (B5).

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::ops::ControlFlow;
use std::path::Path;

use anyhow::{Context, Error, Result, bail, ensure};
use tanist_aof::{FIRST_LINE, Header, Item, Manifest, begin_block, seal_block};
use tanist_config::ServerConfig;
use tanist_replication::Lineage;
use tanist_runtime::durable::{AtomicFile, Os, run_blocking, temporary_beside};
use tanist_types::{Epoch, LogPos, ReplId, Rng};

use crate::{repair, rest, scan};

/// Size in bytes from which a new block begins.
const BLOCK_BYTES: usize = 64 << 10;

/// What to do after an edit was accepted.
pub(crate) const NEXT_STEP: &str = "A standalone node can start now. In a group or a cluster, run `tanist restore \
                                    --config FILE` first; otherwise the node copies the data of the others again";

/// Accepts the commands in `path` as they are. Returns the findings.
///
/// # Errors
/// If a file of the same manifest is in use, or its commands cannot be read; nothing is changed then.
pub(crate) fn accept(path: &Path, config: &ServerConfig) -> Result<Vec<String>> {
    let (manifest_path, files) = repair::find_manifest(path)?.unzip();
    let files = files.unwrap_or_else(|| vec![path.to_owned()]);
    let mut manifest = match &manifest_path {
        Some(path) => Manifest::parse(&fs::read(path)?)?,
        None => Manifest::default(),
    };
    let sizes: Vec<u64> = files.iter().map(|file| Ok(fs::metadata(file)?.len())).collect::<Result<_>>()?;
    ensure!(
        !tanist_aof::is_emptied(&files[0].to_string_lossy(), sizes[0]),
        "nothing was changed, because the base file is empty"
    );
    // The edit of another file must not hide that.
    let short_base = manifest.check_base(sizes[0]).err();
    if let Some(short) = short_base.filter(|_| path != files[0]) {
        bail!("nothing was changed, because {short}");
    }
    let (mut parts, mut last_header) = (Vec::new(), None);
    for (i, path) in files.iter().enumerate() {
        let is_last = i >= tanist_aof::last_used(&sizes) || i == 0 && short_base.is_some();
        let part = Part::read(path, is_last, config, &mut last_header);
        parts.push(part.with_context(|| format!("nothing was changed because of {}", path.display()))?);
    }
    if !parts.iter().any(|part| part.needs_rewrite) && short_base.is_none() {
        return Ok(vec!["Tanist has not written these commands, so an edit needs no acceptance".to_owned()]);
    }
    let mut rng = Rng::from_seed(tanist_runtime::seed::seed()?);
    let mut lineage = Lineage::new(ReplId::random(&mut rng), Epoch::ZERO, LogPos::ZERO);
    lineage.set_members(last_header.and_then(|former: Lineage| former.members().cloned()));
    let header = Header { position: LogPos::ZERO, db: None, lineage: lineage.to_string() };
    repair::withdraw_votes(path)?;
    let mut findings = vec!["accepted the commands as they are".to_owned()];
    // The last header counts. In this order, an interruption leaves no good checksums with the former position.
    for (part, size) in parts.iter().zip(sizes).rev().filter(|(part, size)| part.start < *size || *size == 0)
    {
        part.rewrite(&header).with_context(|| format!("cannot write {}", part.path.display()))?;
        if part.end < size {
            findings
                .push(format!("removed the last {} bytes, which are no complete command", size - part.end));
        }
    }
    let former_size = manifest.base_size;
    manifest.note_base_size(fs::metadata(&files[0])?.len());
    if let Some(path) = manifest_path.filter(|_| manifest.base_size != former_size) {
        replace(&path, |mut file| file.write_all(&manifest.encode()))
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    findings.push(NEXT_STEP.to_owned());
    Ok(findings)
}

/// Replaces a file durably by one that `write` fills.
fn replace(path: &Path, write: impl FnOnce(&File) -> io::Result<()>) -> io::Result<()> {
    let new = run_blocking(AtomicFile::create(&Os, path, |path| temporary_beside(&Os, path)))?;
    let written = write(new.file());
    run_blocking(new.commit(&Os, written))
}

/// The commands of one file.
struct Part<'a> {
    path: &'a Path,
    /// Their offsets: after a snapshot, and before an incomplete end.
    start: u64,
    end: u64,
    /// It has checksums, positions or blank lines, or lacks its last line end.
    needs_rewrite: bool,
}

impl Part<'_> {
    /// Checks the commands, and stores the lineage of each header in `lineage`.
    fn read<'a>(
        path: &'a Path,
        is_last: bool,
        config: &ServerConfig,
        lineage: &mut Option<Lineage>,
    ) -> Result<Part<'a>> {
        let mut file = File::open(path)?;
        repair::require_unused(&file, path)?;
        repair::require_bytes_as_written(&mut file)?;
        let mut start = 0;
        if scan::begins_with_snapshot(&mut file)? {
            start = tanist_server::check_snapshot(&mut file).map_err(Error::msg)?.bytes;
        }
        let (mut check, mut needs_rewrite) = (scan::CommandCheck::new(config), false);
        let scanned = scan::scan_edited(&mut file, start, |item| {
            if let Item::Note { line, .. } = item {
                needs_rewrite |= is_mark(line) || line.is_empty();
                *lineage =
                    Header::parse(line).and_then(|header| header.lineage.parse().ok()).or(lineage.take());
            }
            check.visit(item)
        })?;
        if let Some(fault) = scanned.fault {
            let mistake = if is_last {
                rest::mistake(&mut file, fault)?
            } else {
                Some(rest::describe(&mut file, fault)?)
            };
            if let Some(mistake) = mistake {
                bail!("{mistake}");
            }
        }
        check.finish_for_repair()?;
        needs_rewrite |= scanned.whole > file.metadata()?.len();
        Ok(Part { path, start, end: scanned.whole, needs_rewrite })
    }

    /// Replaces the file by one with new blocks.
    fn rewrite(&self, header: &Header) -> io::Result<()> {
        replace(self.path, |file| {
            self.copy(Blocks { file, header, entries: Vec::new(), is_in_transaction: false })
        })
    }

    fn copy(&self, mut blocks: Blocks<'_>) -> io::Result<()> {
        let mut old = File::open(self.path)?;
        io::copy(&mut (&old).take(self.start), &mut blocks.file)?;
        blocks.file.write_all(FIRST_LINE)?;
        let mut result = Ok(());
        scan::scan_edited(&mut old, self.start, |item| {
            result = blocks.add(item, self.end);
            if result.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        result.and_then(|()| blocks.finish_block())
    }
}

/// Whether an annotation is a checksum or a position.
fn is_mark(line: &[u8]) -> bool {
    line.starts_with(b"#TANIST-") || line.starts_with(b"#SUM:")
}

/// Writes commands in blocks.
struct Blocks<'a> {
    file: &'a File,
    header: &'a Header,
    /// The contents of the next block.
    entries: Vec<u8>,
    is_in_transaction: bool,
}

impl Blocks<'_> {
    /// Adds what precedes offset `end` of an item.
    fn add(&mut self, item: &Item<'_>, end: u64) -> io::Result<()> {
        match *item {
            Item::Note { line, at } if at < end && !line.is_empty() && !is_mark(line) => {
                // A file is cut at a time only between blocks.
                if !self.entries.is_empty() && !self.is_in_transaction {
                    self.finish_block()?;
                }
                self.entries.extend_from_slice(line);
                self.entries.extend_from_slice(b"\r\n");
            }
            Item::Note { .. } => {}
            Item::Commands { batch, bytes, at } => {
                for i in (0..batch.len()).take_while(|&i| at + (batch.byte_range(i).start as u64) < end) {
                    let name = batch.args(i, bytes).at(0);
                    self.is_in_transaction |= name.eq_ignore_ascii_case(b"MULTI");
                    self.is_in_transaction &= !name.eq_ignore_ascii_case(b"EXEC");
                    self.entries.extend_from_slice(&bytes[batch.byte_range(i)]);
                    if self.entries.len() >= BLOCK_BYTES && !self.is_in_transaction {
                        self.finish_block()?;
                    }
                }
            }
        }
        Ok(())
    }

    fn finish_block(&mut self) -> io::Result<()> {
        self.header.put(&mut self.entries);
        let mut block = Vec::new();
        begin_block(self.entries.len(), 0, &mut block);
        block.append(&mut self.entries);
        seal_block(&mut block);
        self.file.write_all(&block)
    }
}
