//! The channels, patterns or tracked prefixes of one session.

use std::collections::BTreeSet;
use std::ops::Deref;

/// A set of names that knows its size, since a session is measured after each batch.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Names {
    set: BTreeSet<Box<[u8]>>,
    bytes: usize,
}

impl Names {
    /// Returns whether the name is new.
    pub(crate) fn insert(&mut self, name: Box<[u8]>) -> bool {
        let (len, is_new) = (name.len(), self.set.insert(name));
        self.bytes += if is_new { len } else { 0 };
        is_new
    }

    /// Returns whether the name was there.
    pub(crate) fn remove(&mut self, name: &[u8]) -> bool {
        self.set.take(name).inspect(|name| self.bytes -= name.len()).is_some()
    }

    /// The total length of the names.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Estimated memory in bytes.
    pub(crate) fn memory(&self) -> usize {
        self.bytes + self.set.len() * size_of::<Box<[u8]>>()
    }
}

impl Deref for Names {
    type Target = BTreeSet<Box<[u8]>>;

    fn deref(&self) -> &Self::Target {
        &self.set
    }
}
