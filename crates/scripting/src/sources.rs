//! The sources of the scripts that all nodes of a group have, so that `EVALSHA` works after a failover.
//!
//! The content depends only on the order of the calls, so a replica that applies them has the same scripts as its primary.

use crate::sha1;
use hashbrown::HashMap;
use std::collections::VecDeque;

/// Maximum memory in bytes. The oldest scripts make room.
const MAX_BYTES: usize = 4 << 20;
/// Maximum length of one script in bytes.
const MAX_SCRIPT: usize = 512 << 10;
/// Bytes that an entry needs beside its source.
const OVERHEAD: usize = 96;

/// Uncompiled scripts by their SHA-1.
#[derive(Debug, Default)]
pub struct Sources {
    by_sha: HashMap<[u8; 20], Box<[u8]>>,
    /// The oldest first.
    order: VecDeque<[u8; 20]>,
    bytes: usize,
}

impl Sources {
    /// Adds a script. Returns false if it is there already, or too long.
    pub fn add(&mut self, source: &[u8]) -> bool {
        if source.len() > MAX_SCRIPT {
            return false;
        }
        let sha = sha1::digest(source);
        if self.by_sha.insert(sha, source.into()).is_some() {
            return false;
        }
        self.order.push_back(sha);
        self.bytes += source.len() + OVERHEAD;
        while self.bytes > MAX_BYTES
            && let Some(oldest) = self.order.pop_front()
        {
            self.bytes -= self.by_sha.remove(&oldest).map_or(0, |source| source.len() + OVERHEAD);
        }
        true
    }

    /// Returns the source of a script.
    #[must_use]
    pub fn get(&self, sha: &[u8; 20]) -> Option<&[u8]> {
        self.by_sha.get(sha).map(|source| &**source)
    }

    /// Returns all sources, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &[u8]> {
        self.order.iter().filter_map(|sha| self.get(sha))
    }

    /// Returns whether less than half of the memory is used.
    #[must_use]
    pub fn has_spare_capacity(&self) -> bool {
        self.bytes < MAX_BYTES / 2
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_scripts_make_room_and_long_ones_are_left_out() {
        let mut sources = Sources::default();
        assert!((0..10).all(|byte| sources.add(&vec![byte; MAX_SCRIPT])));
        assert!(!sources.add(&vec![9; MAX_SCRIPT]) && !sources.add(&vec![0; MAX_SCRIPT + 1]));
        assert_eq!(Vec::from_iter(sources.iter().map(|source| source[0])), [3, 4, 5, 6, 7, 8, 9]);
    }
}
