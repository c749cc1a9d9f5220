//! The objects of an archive. None is ever changed, and one that refers to another is written after it.
//!
//! - `claim`: whose archive it is, and which process follows the log.
//! - `manifest`: a snapshot. `segment`: a part of a log. `index`, `clock`: what a segment records about the log before its end.
//! - `chain`: finds and reads the segments of a log. `merge`: replaces many small ones by one.
//! - `catalog`: all snapshots, and the seconds to which they lead. `retention`: what is no longer needed.

mod catalog;
mod chain;
mod claim;
mod clock;
pub mod fuzzing;
mod index;
mod manifest;
mod merge;
mod retention;
mod segment;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use anyhow::{Result, ensure};
use bytes::Bytes;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use crate::store::{Location, Object, Store};
pub(crate) use catalog::{Catalog, Cover, MAX_SKEW, Timeline};
pub(crate) use claim::{Fingerprint, Ownership, Role};
pub(crate) use clock::{Certainty, Clock, Reading};
pub(crate) use index::{Flush, Index};
pub(crate) use manifest::{Gap, LogStart, Manifest, Slots, SnapshotFile};
pub(crate) use merge::Merger;
use segment::Segment;
pub(crate) use segment::{Trailer, compress};

/// The format that this program writes, and the newest one that it reads.
const VERSION: u32 = 2;
/// The level of Zstandard. Higher ones save little, and cannot keep up with a node.
pub(crate) const COMPRESSION: i32 = 1;
/// The format of the time with which a name begins.
const NAME_TIME: &str = "%Y%m%dT%H%M%S%3fZ";

pub(crate) struct Archive {
    pub(crate) store: Store,
    /// The manifests that have been read, by name.
    manifests: Mutex<BTreeMap<String, Manifest>>,
}

impl Archive {
    /// Opens an archive to read it.
    pub(crate) fn open(location: &Location) -> Result<Archive> {
        Ok(Archive { store: Store::open(location)?, manifests: Mutex::default() })
    }

    /// Opens an archive that may be new.
    pub(crate) fn create(location: &Location) -> Result<Archive> {
        Ok(Archive { store: Store::create(location)?, manifests: Mutex::default() })
    }

    /// Returns the full name of an object, for a message.
    pub(crate) fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.store.location)
    }

    /// Returns a name for a timeline or a snapshot. It sorts after those of all snapshots, also if a clock was ahead for one.
    pub(crate) fn next_name(&self) -> Result<String> {
        let (all, now) = (self.store.list(manifest::DIRECTORY)?, Timestamp::now());
        let time = |object: &Object| {
            let civil =
                DateTime::strptime(NAME_TIME, object.name.rsplit('/').next()?.split('-').next()?).ok()?;
            TimeZone::UTC.to_timestamp(civil).ok()?.checked_add(Duration::from_millis(1)).ok()
        };
        name_at(all.iter().filter_map(time).fold(now, Timestamp::max))
    }
}

/// Returns a name that no other process chooses.
pub(crate) fn unique_name() -> Result<String> {
    name_at(Timestamp::now())
}

fn name_at(time: Timestamp) -> Result<String> {
    Ok(format!("{}-{:08x}", time.strftime(NAME_TIME), tanist_runtime::seed::seed()? as u32))
}

/// A JSON object of an archive.
#[derive(Serialize, Deserialize)]
struct Document {
    version: u32,
    /// XXH3 of the other fields, without white space and sorted by name.
    #[serde(default)]
    checksum: String,
    #[serde(flatten)]
    fields: serde_json::Map<String, serde_json::Value>,
}

/// The error about an object that a later release has written.
#[derive(Debug)]
struct NewerFormat(u32);

impl std::fmt::Display for NewerFormat {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "it has format {}, and this release reads up to {VERSION}: upgrade Tanist", self.0)
    }
}

impl Document {
    fn expected_checksum(&self) -> String {
        format!(
            "{:016x}",
            XxHash3_64::oneshot(serde_json::Value::from(self.fields.clone()).to_string().as_bytes())
        )
    }

    fn encode(value: &impl Serialize) -> Bytes {
        let Ok(serde_json::Value::Object(fields)) = serde_json::to_value(value) else {
            unreachable!("documents are structs")
        };
        let mut document = Document { version: VERSION, checksum: String::new(), fields };
        document.checksum = document.expected_checksum();
        format!("{:#}\n", tanist_admin::output::to_json(document)).into()
    }

    fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
        let document: Document = serde_json::from_slice(bytes)?;
        ensure!(document.version <= VERSION, NewerFormat(document.version));
        ensure!(document.checksum == document.expected_checksum(), "its checksum is wrong");
        Ok(serde_json::from_value(document.fields.into())?)
    }
}

#[cfg(test)]
pub(crate) fn temporary() -> (Archive, tempfile::TempDir) {
    let dir = tempfile::tempdir().unwrap();
    (Archive::create(&Location::Directory(dir.path().into())).unwrap(), dir)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Second;

    #[test]
    fn name_follows_one_whose_clock_was_ahead() {
        let (archive, _dir) = temporary();
        archive.store.write_new("snapshots/29990105T133107123Z-ffffffff.json", &"".into()).unwrap();
        assert!(archive.next_name().unwrap().starts_with("29990105T133107124Z-"));
    }

    #[test]
    fn changed_or_newer_document_is_refused() {
        let text = String::from_utf8(Document::encode(&Gap { since: Second(17), cause: "x".into() }).into())
            .unwrap();
        let decode =
            |text: String| Document::decode::<Gap>(text.as_bytes()).map_err(|error| error.to_string());
        assert_eq!(decode(text.replace('\n', "\r\n")).unwrap().since, Second(17));
        assert!(decode(text.replace(": 17", ": 18")).unwrap_err().contains("checksum"));
        assert!(decode(text.replace("\"version\": 2", "\"version\": 3")).unwrap_err().contains("upgrade"));
    }
}
