//! A segment: whole entries of a log as the primary has sent them, and then a `PING` that describes them.
//!
//! The segments of a timeline are numbered, and a number can be written only once. Whatever processes write to an archive, a
//! timeline therefore stays one unbroken log. A merged segment stands for a range of numbers.

use std::io::Write as _;
use std::ops::RangeInclusive;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tanist_replication::Timestamp;
use tanist_resp::encode_command;

use super::{COMPRESSION, Document, Index};
use crate::time::Second;

pub(super) const DIRECTORY: &str = "log";
/// Number of segments in one directory, which is one page of a listing in S3.
pub(super) const PER_DIRECTORY: u64 = 1000;
const EXTENSION: &str = ".aof.zst";
/// Begins the argument of the `PING`.
const PREFIX: &[u8] = b"TANIST-SEGMENT:";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Trailer {
    pub(crate) timeline: String,
    pub(crate) number: u64,
    /// The last number of a merged segment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) merged_to: Option<u64>,
    /// The replication offsets of its beginning and its end.
    pub(crate) start: u64,
    pub(crate) end: u64,
    /// The replication id with which a primary continues from its end.
    pub(crate) replication_id: String,
    /// The last timestamp of the timeline up to its end.
    pub(crate) timestamp: Option<String>,
    /// Format 1 has none.
    #[serde(default)]
    pub(crate) index: Option<Index>,
}

pub(super) struct Segment {
    pub(super) trailer: Trailer,
    pub(super) entries: Vec<u8>,
}

impl Trailer {
    pub(crate) fn time(&self) -> Option<Timestamp> {
        Timestamp::parse(self.timestamp.as_ref()?)
    }

    pub(crate) fn second(&self) -> Option<Second> {
        self.time().map(|time| Second(time.second))
    }

    /// Returns its index, which begins at its end if it has had none.
    pub(crate) fn index_mut(&mut self) -> &mut Index {
        self.index.get_or_insert_with(|| Index { since: self.end, ..Index::default() })
    }

    pub(crate) fn last_number(&self) -> u64 {
        self.merged_to.unwrap_or(self.number)
    }

    pub(crate) fn name(&self) -> String {
        Segment::name(&self.timeline, self.number..=self.last_number())
    }

    /// Returns the object of a segment whose entries are these results of [`compress`], one after the other.
    pub(crate) fn finish(&self, mut frames: Vec<u8>) -> Result<Bytes> {
        let mut ping = Vec::new();
        encode_command(&mut ping, &[b"PING", &[PREFIX, &Document::encode(self)].concat()]);
        frames.extend(compress(&ping)?);
        Ok(frames.into())
    }

    /// Returns the object of a segment with these entries.
    pub(crate) fn encode(&self, entries: &[u8]) -> Result<Bytes> {
        self.finish(compress(entries)?)
    }
}

/// Returns one frame of Zstandard, with its checksum.
pub(crate) fn compress(bytes: &[u8]) -> Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), COMPRESSION)?;
    encoder.include_checksum(true)?;
    encoder.set_pledged_src_size(Some(bytes.len() as u64))?;
    encoder.write_all(bytes)?;
    Ok(encoder.finish()?)
}

impl Segment {
    /// Returns the path of the directory with this index.
    pub(super) fn directory(timeline: &str, index: u64) -> String {
        format!("{DIRECTORY}/{timeline}/{index:07}")
    }

    pub(super) fn name(timeline: &str, numbers: RangeInclusive<u64>) -> String {
        let (first, last) = numbers.into_inner();
        let range = if last == first { String::new() } else { format!("-{last:010}") };
        format!("{}/{first:010}{range}{EXTENSION}", Segment::directory(timeline, first / PER_DIRECTORY))
    }

    /// Returns the numbers in the name of a segment.
    pub(super) fn numbers(name: &str) -> Option<RangeInclusive<u64>> {
        let name = name.strip_suffix(EXTENSION)?.rsplit('/').next()?;
        let (first, last) = name.split_once('-').unwrap_or((name, name));
        Some(first.parse().ok()?..=last.parse().ok()?)
            .filter(|numbers| !numbers.is_empty() && *numbers.end() < u64::MAX)
    }

    /// Decodes the object with this name.
    pub(super) fn decode(name: &str, object: &[u8]) -> Result<Segment> {
        let mut entries = zstd::decode_all(object)?;
        let at = entries
            .windows(PREFIX.len())
            .rposition(|bytes| bytes == PREFIX)
            .context("it has no description")?;
        let trailer: Trailer = Document::decode(&entries[at + PREFIX.len()..])?;
        ensure!(trailer.name() == name, "it is a copy of {}", trailer.name());
        let length = trailer.end.checked_sub(trailer.start).and_then(|length| usize::try_from(length).ok());
        // The entries can have other `PING`s, so the length must lead to the last one.
        let head = format!("*2\r\n$4\r\nPING\r\n${}\r\n", entries.len() - at - 2);
        let length = length.filter(|length| entries.get(*length..at) == Some(head.as_bytes()));
        entries.truncate(length.context("it has another length than its description")?);
        Ok(Segment { trailer, entries })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::log::of_lines;

    proptest! {
        #[test]
        fn damage_never_yields_other_entries(at in 0..400_usize, bit in 0..8_u8, is_cut: bool) {
            let entries = of_lines(&["SET a TANIST-SEGMENT:", "DEL b"]);
            let trailer = Trailer { number: 7, start: 100, end: 100 + entries.len() as u64, ..Trailer::default() };
            let mut object = trailer.encode(&entries).unwrap().to_vec();
            let at = at % object.len();
            if is_cut { object.truncate(at) } else { object[at] ^= 1 << bit }
            if let Ok(segment) = Segment::decode(&trailer.name(), &object) {
                prop_assert_eq!((segment.trailer, segment.entries), (trailer, entries));
            }
        }
    }
}
