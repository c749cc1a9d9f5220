//! What `tanist status` reports about the data that a node has set aside, for groups and clusters.

use tanist_advice::units::{Bytes, counted};

use crate::client::{Fields, Lookup};

/// The files of one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct SetAside {
    files: usize,
    size: Bytes,
    /// Why the node cannot write one, and therefore does not copy its primary.
    error: Option<String>,
}

impl SetAside {
    /// Reads the section `persistence` of `INFO`.
    pub(crate) fn of(info: &Fields) -> SetAside {
        SetAside {
            files: info.number("tanist_set_aside_files"),
            size: Bytes(info.number("tanist_set_aside_bytes") as u64),
            error: info.get("tanist_set_aside_error").cloned(),
        }
    }

    /// Returns the warning if the node at `address` has files.
    pub(crate) fn warning(&self, address: &str) -> Option<String> {
        (self.files > 0).then(|| {
            format!(
                "{address} has set aside data that a new primary lacked, in {} with {}. Run `tanist set-aside list DIR` \
                 on its host, with its dir",
                counted(self.files, "file"),
                self.size
            )
        })
    }

    /// Returns the finding if the node at `address` refuses its full resync.
    pub(crate) fn refusal(&self, address: &str) -> Option<String> {
        Some(format!(
            "{address} does not copy its primary, which lacks some of its data. It cannot set that data aside: {}. Repair \
             that, or send it `CONFIG SET set-aside no` to give the data up",
            self.error.as_ref()?
        ))
    }
}
