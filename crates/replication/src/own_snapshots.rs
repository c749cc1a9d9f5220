//! Detects at startup whether the snapshot file is the last one that this node saved, or a backup that replaced it.
//!
//! A snapshot is identified by the checksum at its end. The checksum is recorded before the file is renamed to its
//! final name, and the previous checksum is removed afterwards. So the checksum of the current file is always recorded,
//! even after a crash.

/// Checksums of the snapshots that may be the current file; `None` if unknown.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct OwnSnapshots(Option<Vec<u64>>);

impl OwnSnapshots {
    /// Creates the record from stored checksums; `None` if unknown.
    #[must_use]
    pub fn new(checksums: Option<Vec<u64>>) -> OwnSnapshots {
        OwnSnapshots(checksums)
    }

    /// The recorded checksums. An empty list means that there is no file.
    #[must_use]
    pub fn checksums(&self) -> Option<&[u64]> {
        self.0.as_deref()
    }

    /// Returns whether the file with this checksum is a restored backup. Returns false if that is unknown: the file has
    /// no checksum (`rdbchecksum no`), or none was recorded.
    #[must_use]
    pub fn is_backup(&self, checksum: Option<u64>) -> bool {
        checksum.is_some_and(|sum| self.0.as_ref().is_some_and(|own| !own.contains(&sum)))
    }

    /// Returns the record with the checksum of a file that is about to replace the current one.
    pub(crate) fn with_next(&self, checksum: Option<u64>) -> OwnSnapshots {
        let (Some(mut own), Some(sum)) = (self.0.clone(), checksum) else { return OwnSnapshots(None) };
        if !own.contains(&sum) {
            own.push(sum);
        }
        OwnSnapshots(Some(own))
    }

    /// Returns the record with only the checksum of the current file; `None` if there is no file.
    pub(crate) fn only(file: Option<Option<u64>>) -> OwnSnapshots {
        OwnSnapshots(match file {
            None => Some(Vec::new()),
            Some(checksum) => checksum.map(|sum| vec![sum]),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_with_unrecorded_checksum_is_backup() {
        assert!(!OwnSnapshots::default().is_backup(Some(1)), "no record");
        let own = OwnSnapshots::only(None);
        assert!(own.is_backup(Some(1)), "there was no file");
        assert!(!own.with_next(Some(1)).is_backup(Some(1)));
        let own = OwnSnapshots::only(Some(Some(1))).with_next(Some(2));
        assert!(!own.is_backup(Some(1)) && !own.is_backup(Some(2)), "either may be the current file");
        let own = OwnSnapshots::only(Some(Some(2)));
        assert!(own.is_backup(Some(1)) && !own.is_backup(Some(2)));
        assert!(!own.is_backup(None), "a file without a checksum");
    }

    #[test]
    fn file_without_checksum_clears_the_record() {
        assert!(!OwnSnapshots::new(Some(vec![1])).with_next(None).is_backup(Some(7)));
    }
}
