//! Removed entries that take long to free, until another thread gets them.

use crate::entry::OwnedEntry;

/// The data and these entries together may grow by so many bytes before entries are freed at once.
const MAX_GROWTH: usize = 16 << 20;

#[derive(Debug, Default)]
pub(crate) struct Removed {
    pub(crate) entries: Vec<OwnedEntry>,
    /// The number of entries whose sizes are in `bytes`.
    measured: usize,
    bytes: usize,
    /// The size of the data and the entries when the first was measured.
    base: Option<usize>,
}

impl Removed {
    /// Whether entries were added since [`Removed::limit`].
    #[inline]
    pub(crate) fn has_grown(&self) -> bool {
        self.entries.len() != self.measured
    }

    /// Frees entries if a script or a pipeline keeps replacing values, so that the data of `used` bytes and the entries grow.
    /// It frees no more than was created, so removing old values stays quick.
    pub(crate) fn limit(&mut self, used: usize) {
        let size = |entry: &OwnedEntry| entry.entry().external_bytes();
        self.bytes += self.entries[self.measured..].iter().map(size).sum::<usize>();
        let base = *self.base.get_or_insert(used + self.bytes);
        while let growth @ MAX_GROWTH.. = (used + self.bytes).saturating_sub(base)
            && let Some(entry) = self.entries.pop_if(|last| size(last) <= growth)
        {
            self.bytes -= size(&entry);
        }
        self.measured = self.entries.len();
    }
}
