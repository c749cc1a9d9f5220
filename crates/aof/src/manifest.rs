//! The manifest: one line per file, such as `file appendonly.aof.1.incr.aof seq 1 type i`.
//!
//! Invariants: names are plain file names, and each occurs once; incremental files are in the order of their numbers.
//! Source: the files that Redis 8.0 and Valkey 9.1 write, and what they accept.

use crate::block::FIRST_LINE;
use std::collections::BTreeSet;
use std::fmt;
use tanist_text::{lossless, plain, words};
use thiserror::Error;

/// Maximum length of a line in bytes, as in Redis.
const MAX_LINE: usize = 1024;
/// Maximum length of a line without the file's name.
const MAX_OTHER: usize = "file  seq 9223372036854775807 type i\n".len();

/// The key for [`Manifest::base_size`]. Redis and Valkey skip it.
const SIZE: &str = "tanist-size";

/// The files of an append-only file.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Manifest {
    /// The data at the time of the last rewrite; absent if there was none.
    pub base: Option<FileEntry>,
    /// The bytes that Tanist has written to a base file of commands. Unlike a snapshot, a part of it looks complete.
    pub base_size: Option<u64>,
    /// Commands after the base file, in this order.
    pub incremental: Vec<FileEntry>,
    /// Replaced files that are to be deleted.
    pub history: Vec<FileEntry>,
}

/// A file in the manifest.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FileEntry {
    /// File name without directory, as [`tanist_text::lossless`] text.
    pub name: String,
    /// Its number, from 1 on; base and incremental files are numbered independently.
    pub seq: u64,
}

/// Format of a base file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BaseFormat {
    /// A snapshot (`aof-use-rdb-preamble yes`).
    Snapshot,
    /// Commands.
    Commands,
}

/// Why a manifest was rejected, in Redis' words.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("line {line}: {reason}")]
pub struct ManifestError {
    /// Number of the line, from 1 on.
    pub line: usize,
    /// The cause.
    pub reason: String,
}

/// A base file that is smaller than its manifest says.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error(
    "the base file has {size} of {expected} bytes, so keys are missing. Restore it, or move its directory away if another \
     node has the data. If you have edited it, or this is the last copy, name the base file itself to `tanist check --accept-edit`"
)]
pub struct ShortBase {
    size: u64,
    expected: u64,
}

/// Returns the name of the manifest for an `appendfilename`.
#[must_use]
pub fn manifest_name(appendfilename: &str) -> String {
    format!("{appendfilename}.manifest")
}

/// Returns the index of the last file that contains anything, from the sizes of all files. Only the end of this one may be
/// incomplete. The files after it were created for entries that were never written.
#[must_use]
pub fn last_used(sizes: &[u64]) -> usize {
    sizes.iter().rposition(|&size| size > FIRST_LINE.len() as u64).unwrap_or(sizes.len().saturating_sub(1))
}

impl Manifest {
    /// Checks the size of its first file.
    ///
    /// # Errors
    /// If that is a base file that has lost bytes.
    pub fn check_base(&self, size: u64) -> Result<(), ShortBase> {
        self.base_size
            .filter(|expected| size < *expected)
            .map_or(Ok(()), |expected| Err(ShortBase { size, expected }))
    }

    /// Like [`last_used`] for its files. A base file was complete before an incremental one was listed after it.
    #[must_use]
    pub fn last_appended(&self, sizes: &[u64]) -> usize {
        last_used(sizes).max(usize::from(self.base.is_some() && !self.incremental.is_empty()))
    }

    /// Parses a manifest. Skips comments and empty lines, and ignores additional pairs of key and value.
    ///
    /// # Errors
    /// If a line is invalid, or the file is empty.
    pub fn parse(bytes: &[u8]) -> Result<Manifest, ManifestError> {
        let text = plain::plain(bytes);
        if text.trim_ascii().is_empty() {
            return Err(error(1, "Found an empty AOF manifest"));
        }
        let mut manifest = Manifest::default();
        let mut names = BTreeSet::new();
        for (number, line) in (1..).zip(text.split(|&b| b == b'\n')) {
            if line.starts_with(b"#") || line.trim_ascii().is_empty() {
                continue;
            }
            let (file, kind, size) = parse_line(line).map_err(|reason| error(number, reason))?;
            // An operator may have put a snapshot in the place of the commands.
            if kind == b'b' && has_room_for_size(&file) && !file.name.ends_with(".rdb") {
                manifest.base_size = size;
            }
            if !names.insert(file.name.clone()) {
                let name = lossless::shown(&file.name);
                return Err(error(number, invalid(format_args!("'{name}' is listed twice"))));
            }
            manifest.add(file, kind).map_err(|reason| error(number, reason))?;
        }
        Ok(manifest)
    }

    fn add(&mut self, file: FileEntry, kind: u8) -> Result<(), String> {
        match kind {
            b'b' if self.base.is_some() => return Err("Found duplicate base file information".to_owned()),
            b'b' => self.base = Some(file),
            b'h' => self.history.push(file),
            b'i' => {
                if let Some(last) = self.incremental.last().filter(|last| last.seq >= file.seq) {
                    let (seq, last) = (file.seq, last.seq);
                    return Err(format!("Found a non-monotonic sequence number: {seq} after {last}"));
                }
                self.incremental.push(file);
            }
            other => {
                let other = other.escape_ascii();
                return Err(format!(
                    "Unknown AOF file type '{other}'; it is b (base), i (incremental) or h (history)"
                ));
            }
        }
        Ok(())
    }

    /// Returns the text of the manifest, as Redis and Valkey write it.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let base = self.base.iter().map(|file| (file, 'b'));
        let history = self.history.iter().map(|file| (file, 'h'));
        let incremental = self.incremental.iter().map(|file| (file, 'i'));
        let line = |(file, kind): (&FileEntry, char)| {
            let name = words::quote_if_needed(&lossless::bytes(&file.name));
            let size = self.base_size.filter(|_| kind == 'b' && has_room_for_size(file));
            let size = size.map_or(String::new(), |size| format!(" {SIZE} {size}"));
            format!("file {name} seq {} type {kind}{size}\n", file.seq)
        };
        base.chain(history).chain(incremental).map(line).collect::<String>().into_bytes()
    }

    /// The files to load, in this order.
    pub fn files(&self) -> impl DoubleEndedIterator<Item = &FileEntry> {
        self.base.iter().chain(&self.incremental)
    }

    /// Replaces the base file after a rewrite that began with incremental file `first`. The previous base file and
    /// the earlier incremental files become history, before older ones.
    pub fn replace_base(&mut self, base: FileEntry, first: u64) {
        let kept = self.incremental.partition_point(|file| file.seq < first);
        let replaced = self.incremental.drain(..kept).chain(self.base.replace(base));
        self.history.splice(..0, replaced);
        self.base_size = None;
    }

    /// Records the size of the base file, unless that is a snapshot.
    pub fn note_base_size(&mut self, size: u64) {
        self.base_size = self.base.as_ref().filter(|base| !base.name.ends_with(".rdb")).map(|_| size);
    }
}

fn has_room_for_size(file: &FileEntry) -> bool {
    let name = words::quote_if_needed(&lossless::bytes(&file.name));
    format!("{name} {SIZE} {}", u64::MAX).len() + MAX_OTHER <= MAX_LINE
}

fn error(line: usize, reason: impl Into<String>) -> ManifestError {
    ManifestError { line, reason: reason.into() }
}

fn invalid(reason: impl fmt::Display) -> String {
    format!("Invalid AOF manifest file format: {reason}")
}

/// Returns the file, the letter of its type, and its size if the line has one.
fn parse_line(line: &[u8]) -> Result<(FileEntry, u8, Option<u64>), String> {
    if line.len() >= MAX_LINE {
        return Err(format!("The AOF manifest file contains too long line: more than {MAX_LINE} bytes"));
    }
    let fields = words::split(line).map_err(|_| invalid("a quote is not closed"))?;
    let (pairs, rest) = fields.as_chunks::<2>();
    if let [key] = rest {
        return Err(invalid(format_args!("'{}' has no value", key.escape_ascii())));
    }
    let value = |name: &str| {
        // As in Redis, the last one counts.
        let found = pairs.iter().rfind(|[key, _]| key.eq_ignore_ascii_case(name.as_bytes()));
        found.map(|[_, value]| value.as_slice()).ok_or_else(|| {
            invalid(format_args!(
                "'{name}' is missing; a line looks like: file appendonly.aof.1.incr.aof seq 1 type i"
            ))
        })
    };
    let (name, seq, kind) = (value("file")?, value("seq")?, value("type")?);
    if matches!(name, b"" | b"." | b"..") || name.iter().any(|b| matches!(b, b'/' | b'\\' | 0)) {
        return Err(invalid(format_args!("'{}' is not a plain file name", name.escape_ascii())));
    }
    // Quoting makes a name longer. The line must still be readable when it is written again.
    if words::quote_if_needed(name).len() + MAX_OTHER > MAX_LINE {
        return Err(invalid("a file name is too long"));
    }
    let seq = std::str::from_utf8(seq).ok().and_then(|seq| seq.parse().ok());
    // Below the maximum, so that there is always a next one. Redis reads a signed number.
    let Some(seq) = seq.filter(|seq| (1..i64::MAX as u64).contains(seq)) else {
        return Err(invalid("'seq' is not a positive number"));
    };
    let size = value(SIZE).ok().and_then(tanist_resp::number::parse_u64);
    Ok((FileEntry { name: lossless::text(name), seq }, kind.first().copied().unwrap_or(b' '), size))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(name: &str, seq: u64) -> FileEntry {
        FileEntry { name: name.to_owned(), seq }
    }

    fn parse(text: &str) -> Result<Manifest, String> {
        Manifest::parse(text.as_bytes()).map_err(|e| e.to_string())
    }

    #[test]
    fn files_without_entries_do_not_count_as_used() {
        let empty = FIRST_LINE.len() as u64;
        for (sizes, last) in [
            (vec![], 0),
            (vec![100], 0),
            (vec![100, 50], 1),
            (vec![100, 50, empty], 1),
            (vec![100, 0, empty], 0),
            (vec![0, empty], 1),
        ] {
            assert_eq!(last_used(&sizes), last, "{sizes:?}");
        }
        let manifest = Manifest::parse(b"file b seq 1 type b\nfile i seq 1 type i\n").unwrap();
        assert_eq!(manifest.last_appended(&[100, empty]), 1);
    }

    const USUAL: &str = "file a.aof.2.base.rdb seq 2 type b\n\
                         file a.aof.1.base.rdb seq 1 type h\n\
                         file a.aof.1.incr.aof seq 1 type h\n\
                         file a.aof.2.incr.aof seq 2 type i\n\
                         file a.aof.3.incr.aof seq 3 type i\n";

    #[test]
    fn manifest_round_trips() {
        let manifest = parse(USUAL).expect("valid");
        assert_eq!(manifest.base, Some(file("a.aof.2.base.rdb", 2)));
        assert_eq!(manifest.incremental, [file("a.aof.2.incr.aof", 2), file("a.aof.3.incr.aof", 3)]);
        assert_eq!(manifest.history.len(), 2);
        assert_eq!(manifest.encode(), USUAL.as_bytes());
        assert_eq!(manifest.files().count(), 3);
    }

    #[test]
    fn name_that_quoting_makes_too_long_is_refused() {
        let line = |length| [&b"file "[..], &vec![0xff; length], b" seq 1 type i"].concat();
        assert!(Manifest::parse(&line(300)).is_err());
        let manifest = Manifest::parse(&line(240)).expect("a short name");
        assert_eq!(Manifest::parse(&manifest.encode()), Ok(manifest));
    }

    #[test]
    fn comments_editors_and_later_versions_are_tolerated() {
        let text =
            "\u{feff}# edited\r\n\r\nFILE a SEQ 1 TYPE i startoffset 5 endoffset 7\r\n \nseq 2 type i file b";
        assert_eq!(parse(text).expect("valid").incremental, [file("a", 1), file("b", 2)]);
    }

    #[test]
    fn special_names_are_quoted() {
        let name = lossless::text(b"my \"caf\xe9\" \xc3\xa9.aof.1.incr.aof");
        let manifest = Manifest { incremental: vec![FileEntry { name, seq: 1 }], ..Manifest::default() };
        let text = manifest.encode();
        assert_eq!(text, br#"file "my \"caf\xe9\" \xc3\xa9.aof.1.incr.aof" seq 1 type i"#.iter().chain(b"\n").copied().collect::<Vec<u8>>());
        assert_eq!(Manifest::parse(&text), Ok(manifest));
    }

    #[test]
    fn invalid_lines_are_rejected_with_cause() {
        let long = format!("file {} seq 1 type i", "x".repeat(1024));
        for (text, expected) in [
            ("", "line 1: Found an empty AOF manifest"),
            ("# x\nfile a seq 1", "line 2: 'type' is missing"),
            ("file a seq 1 type", "line 1: 'type' has no value"),
            ("file \"a seq 1 type i", "line 1: a quote is not closed"),
            ("file ../a seq 1 type i", "line 1: '../a' is not a plain file name"),
            ("file .. seq 1 type i", "line 1: '..' is not a plain file name"),
            ("file \"a\\x00b\" seq 1 type i", "line 1: 'a\\x00b' is not a plain file name"),
            ("file a seq 0 type i", "line 1: 'seq' is not a positive number"),
            ("file a seq 9223372036854775807 type i", "line 1: 'seq' is not a positive number"),
            ("file a seq 1 type x", "line 1: Unknown AOF file type 'x'"),
            ("file a seq 1 type b\nfile b seq 2 type b", "line 2: Found duplicate base file information"),
            (
                "file a seq 2 type i\nfile b seq 2 type i",
                "line 2: Found a non-monotonic sequence number: 2 after 2",
            ),
            ("file a seq 1 type i\nfile a seq 1 type h", "line 2: 'a' is listed twice"),
            (&long, "line 1: The AOF manifest file contains too long line"),
        ] {
            let error = parse(text).expect_err(text).replace("Invalid AOF manifest file format: ", "");
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn rewrite_replaces_earlier_files() {
        let mut manifest = parse(USUAL).expect("valid");
        manifest.replace_base(file("a.aof.3.base.rdb", 3), 3);
        assert_eq!(manifest.base, Some(file("a.aof.3.base.rdb", 3)));
        assert_eq!(manifest.incremental, [file("a.aof.3.incr.aof", 3)]);
        assert_eq!(manifest.history[..2], [file("a.aof.2.incr.aof", 2), file("a.aof.2.base.rdb", 2)]);
    }
}
