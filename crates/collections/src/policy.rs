//! Limits that decide how a collection is encoded, named after the configuration directives, with the same
//! defaults.

use crate::seed::Seed;
use crate::stream::IdWindow;

/// Limits up to which a collection keeps its compact encoding.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limit {
    /// Maximum number of elements; a pair counts as one.
    pub entries: usize,
    /// Maximum length of an element in bytes.
    pub value: usize,
}

/// Settings that a change of a collection needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EncodingPolicy {
    /// Hash seed for the elements of large collections.
    pub seed: Seed,
    /// `hash-max-listpack-entries`, `hash-max-listpack-value`.
    pub hash: Limit,
    /// `set-max-intset-entries`.
    pub intset_entries: usize,
    /// `set-max-listpack-entries`, `set-max-listpack-value`.
    pub set: Limit,
    /// `zset-max-listpack-entries`, `zset-max-listpack-value`.
    pub sorted_set: Limit,
    /// `list-max-listpack-size`: elements per node if positive; -1 to -5 mean 4, 8, 16, 32 and 64 KiB.
    pub list_size: i32,
    /// `list-compress-depth`: the number of nodes at each end that are not compressed; 0 means all.
    pub list_depth: u32,
    /// `stream-node-max-bytes`; 0 means no limit.
    pub stream_bytes: usize,
    /// `stream-node-max-entries`; 0 means no limit.
    pub stream_entries: usize,
    /// `stream-idmp-duration`, `stream-idmp-maxsize`.
    pub id_window: IdWindow,
}

impl EncodingPolicy {
    /// The defaults of all directives.
    #[must_use]
    pub fn new(seed: Seed) -> EncodingPolicy {
        EncodingPolicy {
            seed,
            hash: Limit { entries: 512, value: 64 },
            intset_entries: 512,
            set: Limit { entries: 128, value: 64 },
            sorted_set: Limit { entries: 128, value: 64 },
            list_size: -2,
            list_depth: 0,
            stream_bytes: 4096,
            stream_entries: 100,
            id_window: IdWindow::DEFAULT,
        }
    }
}
