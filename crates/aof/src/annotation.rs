//! Annotations: lines between commands that begin with `#`. Redis and Valkey skip those that they do not support.

use tanist_types::{DbIndex, LogPos};

/// Maximum length of a written annotation in bytes. Redis and Valkey read lines of up to 1023 bytes.
const MAX_LINE: usize = 1000;
const HEADER: &[u8] = b"#TANIST-LOG:";
const TIMESTAMP: &[u8] = b"#TS:";

/// The line before a [`Header`] whose position is the end of the log in the files so far. Without it, the files may
/// rightly skip a part of the log: earlier versions left out the messages that were published during their first start.
pub const NO_GAP: &[u8] = b"#TANIST-NO-GAP\r\n";

/// The bytes after this annotation are the replication log from `position` on. A restarted node continues from there
/// with a partial resync.
///
/// Written as `#TANIST-LOG:<position>:<selected database or ->:<lineage>`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Header {
    /// Position of the first byte after the line.
    pub position: LogPos,
    /// The database that the log has selected, if any.
    pub db: Option<DbIndex>,
    /// Text form of the lineage: segments separated by commas, oldest first.
    pub lineage: String,
}

impl Header {
    /// Appends the line. Leaves out the oldest segments of the lineage if the line would be too long: replicas that
    /// are that many promotions behind need a full resync.
    pub fn put(&self, out: &mut Vec<u8>) {
        let db = self.db.map_or_else(|| "-".to_owned(), |db| db.0.to_string());
        let start = format!("{}:{db}:", self.position);
        let capacity = MAX_LINE - HEADER.len() - start.len() - 2;
        let mut lineage = self.lineage.as_str();
        while lineage.len() > capacity {
            let Some((_, newer)) = lineage.split_once(',') else { return };
            lineage = newer;
        }
        for part in [HEADER, start.as_bytes(), lineage.as_bytes(), b"\r\n"] {
            out.extend_from_slice(part);
        }
    }

    /// Parses a line, with or without its line end. Returns `None` if it is another annotation or damaged.
    #[must_use]
    pub fn parse(line: &[u8]) -> Option<Header> {
        let text = std::str::from_utf8(line.strip_prefix(HEADER)?).ok()?;
        let mut fields = text.strip_suffix("\r\n").unwrap_or(text).splitn(3, ':');
        let position = LogPos(number(fields.next()?)?);
        let db = match fields.next()? {
            "-" => None,
            db => Some(DbIndex(number(db)?.try_into().ok()?)),
        };
        let lineage = fields.next()?.to_owned();
        (!lineage.contains(['\r', '\n'])).then_some(Header { position, db, lineage })
    }
}

/// Appends a timestamp annotation: the commands after it were executed at `seconds` since 1970 or later.
pub fn put_timestamp(seconds: u64, out: &mut Vec<u8>) {
    out.extend_from_slice(format!("#TS:{seconds}\r\n").as_bytes());
}

/// Returns the seconds since 1970 if the line is a timestamp annotation.
#[must_use]
pub fn timestamp(line: &[u8]) -> Option<u64> {
    let text = std::str::from_utf8(line.strip_prefix(TIMESTAMP)?).ok()?;
    number(text.strip_suffix("\r\n").unwrap_or(text))
}

/// Digits only: `parse` alone would accept a sign.
fn number(text: &str) -> Option<u64> {
    text.bytes().all(|b| b.is_ascii_digit()).then(|| text.parse().ok())?
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(header: &Header) -> Vec<u8> {
        let mut line = Vec::new();
        header.put(&mut line);
        line
    }

    #[test]
    fn header_round_trips() {
        let lineage = "0:aa:0,3:bb:100".to_owned();
        for (db, text) in [(None, "-"), (Some(DbIndex(15)), "15")] {
            let header = Header { position: LogPos(1234), db, lineage: lineage.clone() };
            let written = line(&header);
            assert_eq!(written, format!("#TANIST-LOG:1234:{text}:0:aa:0,3:bb:100\r\n").into_bytes());
            assert_eq!(Header::parse(&written), Some(header.clone()));
            assert_eq!(Header::parse(written.trim_ascii_end()), Some(header));
        }
    }

    #[test]
    fn oldest_segments_are_left_out_of_a_long_line() {
        let segment = |i: u64| format!("{}:{}:{}", u64::MAX - 40 + i, "a".repeat(40), u64::MAX - 40 + i);
        let lineage = (0..32).map(segment).collect::<Vec<_>>().join(",");
        let header = Header { position: LogPos(u64::MAX), db: Some(DbIndex(u16::MAX)), lineage };
        let written = line(&header);
        assert!((900..=MAX_LINE).contains(&written.len()), "{}", written.len());
        let read = Header::parse(&written).expect("a header");
        assert!(header.lineage.ends_with(&format!(",{}", read.lineage)));
        assert_eq!(read.lineage.split(',').count(), 11);
    }

    #[test]
    fn other_and_damaged_lines_are_no_header() {
        for other in [
            "",
            "#TS:5\r\n",
            "#TANIST-LOG:",
            "#TANIST-LOG:1:-",
            "#TANIST-LOG:+1:-:x",
            "#TANIST-LOG:1:65536:x",
        ] {
            assert_eq!(Header::parse(other.as_bytes()), None, "{other}");
        }
    }

    #[test]
    fn timestamp_round_trips() {
        let mut line = Vec::new();
        put_timestamp(1_700_000_000, &mut line);
        assert_eq!(line, b"#TS:1700000000\r\n");
        assert_eq!(timestamp(&line), Some(1_700_000_000));
        for other in ["#TS:", "#TS:x", "#TS:-5", "TS:5"] {
            assert_eq!(timestamp(other.as_bytes()), None, "{other}");
        }
    }
}
