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

    /// Adds the checksum of a file that is about to replace the current one. Returns whether the record changed.
    pub(crate) fn add_next(&mut self, checksum: Option<u64>) -> bool {
        let before = self.0.clone();
        match (&mut self.0, checksum) {
            (Some(own), Some(sum)) if !own.contains(&sum) => own.push(sum),
            (Some(_), Some(_)) => {}
            _ => self.0 = None,
        }
        self.0 != before
    }

    /// Replaces the record with the checksum of the current file; `None` if there is no file. Returns whether the
    /// record changed.
    pub(crate) fn set_current(&mut self, file: Option<Option<u64>>) -> bool {
        let now = match file {
            None => Some(Vec::new()),
            Some(checksum) => checksum.map(|sum| vec![sum]),
        };
        let changed = self.0 != now;
        self.0 = now;
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_with_unrecorded_checksum_is_backup() {
        let mut own = OwnSnapshots::default();
        assert!(!own.is_backup(Some(1)), "no record");
        assert!(own.set_current(None));
        assert!(own.is_backup(Some(1)), "there was no file");
        assert!(own.add_next(Some(1)));
        assert!(!own.is_backup(Some(1)));
        assert!(own.set_current(Some(Some(1))) | !own.set_current(Some(Some(1))));
        assert!(own.add_next(Some(2)));
        assert!(!own.is_backup(Some(1)) && !own.is_backup(Some(2)), "either may be the current file");
        assert!(own.set_current(Some(Some(2))));
        assert!(own.is_backup(Some(1)) && !own.is_backup(Some(2)));
        assert!(!own.is_backup(None), "a file without a checksum");
    }

    #[test]
    fn file_without_checksum_clears_the_record() {
        let mut own = OwnSnapshots::new(Some(vec![1]));
        assert!(own.add_next(None));
        assert!(!own.is_backup(Some(7)));
    }
}
