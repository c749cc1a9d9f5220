//! The description of a snapshot. A snapshot counts once this is written.

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use tanist_types::SlotSet;

use super::{Archive, Document};
use crate::settings::Settings;
use crate::time::Second;

pub(super) const DIRECTORY: &str = "snapshots";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Manifest {
    /// See [`super::Claim::owner`].
    pub(crate) owner: u64,
    /// The unbroken log to which it belongs. Without a log, the snapshots of one backup share this name.
    pub(crate) timeline: String,
    /// The id of its shard; empty outside of a cluster.
    pub(crate) shard: String,
    /// With a log, the first second to which it leads. Otherwise the second during which it was taken.
    pub(crate) second: Second,
    pub(crate) file: SnapshotFile,
    pub(crate) log: Option<LogStart>,
    /// Only in a cluster.
    pub(crate) slots: Option<Slots>,
    /// Why the shard's previous timeline has ended, if this is the first snapshot after it.
    pub(crate) gap: Option<Gap>,
}

/// A compressed RDB file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotFile {
    pub(crate) name: String,
    /// The size of the object.
    pub(crate) bytes: u64,
    /// The SHA-256 of the object, in hexadecimal.
    pub(crate) sha256: String,
    pub(crate) keys: u64,
    /// The number of databases of the node.
    pub(crate) databases: u32,
    #[serde(default)]
    pub(crate) settings: Settings,
}

/// Where the log continues after a snapshot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogStart {
    /// The replication offset of the snapshot.
    pub(crate) offset: u64,
    /// The number of the segment with the next entry.
    pub(crate) segment: u64,
    /// The number of bytes before that entry in the uncompressed segment.
    pub(crate) skip: u64,
    /// The database that is selected there.
    pub(crate) database: u32,
    /// The offset of the timestamp with the second of the snapshot. Zero in format 1.
    #[serde(default)]
    pub(crate) timed: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Slots {
    /// The slots of the shard.
    #[serde(with = "slots_as_text")]
    pub(crate) own: SlotSet,
    /// The slots that any shard has.
    #[serde(with = "slots_as_text")]
    pub(crate) assigned: SlotSet,
}

/// A time that the archive lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Gap {
    /// The last second before it.
    pub(crate) since: Second,
    pub(crate) cause: String,
}

mod slots_as_text {
    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serializer};
    use tanist_types::SlotSet;

    pub(super) fn serialize<S: Serializer>(slots: &SlotSet, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(slots)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<SlotSet, D::Error> {
        SlotSet::parse(&String::deserialize(from)?).ok_or_else(|| D::Error::custom("invalid slots"))
    }
}

impl SnapshotFile {
    const EXTENSION: &str = ".rdb.zst";

    /// Returns the name for a new one.
    pub(crate) fn new_name(archive: &Archive) -> Result<String> {
        Ok(format!("{DIRECTORY}/{}{}", archive.next_name()?, SnapshotFile::EXTENSION))
    }
}

impl Manifest {
    pub(super) const EXTENSION: &str = ".json";

    pub(crate) fn name(&self) -> String {
        self.file.name.replace(SnapshotFile::EXTENSION, Manifest::EXTENSION)
    }

    /// Returns the offset from which on the log has seconds to which this snapshot leads.
    pub(crate) fn timed_from(&self) -> u64 {
        self.log.map_or(0, |log| log.offset.max(log.timed))
    }

    /// Returns the end of a sentence that names its shard.
    pub(crate) fn of_shard(&self) -> String {
        self.slots.as_ref().map(|_| format!(" of shard {:.8}", self.shard)).unwrap_or_default()
    }
}

impl Archive {
    /// Adds snapshots whose files have been written.
    pub(crate) fn add(&self, manifests: &[Manifest]) -> Result<()> {
        let add = |manifest: &Manifest| {
            let name = manifest.name();
            ensure!(self.store.write_new(&name, &Document::encode(manifest))?, "{} exists", self.path(&name));
            Ok(())
        };
        manifests.iter().try_for_each(add).inspect_err(|_| self.discard(manifests))
    }

    /// Deletes the snapshots of a backup that has failed. If that fails too, retention does it later.
    pub(crate) fn discard(&self, manifests: &[Manifest]) {
        _ = self.remove(&Vec::from_iter(manifests));
    }

    /// Deletes snapshots. The manifests go first, so that an interruption leaves none whose data is missing.
    pub(super) fn remove(&self, manifests: &[&Manifest]) -> Result<()> {
        self.store.delete(manifests.iter().map(|manifest| manifest.name()).collect())?;
        self.store.delete(manifests.iter().map(|manifest| manifest.file.name.clone()).collect())
    }
}

/// Whether an object has the name of a snapshot's file.
pub(super) fn is_snapshot(name: &str) -> bool {
    name.ends_with(SnapshotFile::EXTENSION)
}
