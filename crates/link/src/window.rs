//! PS30: decides how much a channel may receive before its reader has taken any of it.
//!
//! The link can therefore always be read, whichever client stalls. The window grows while a large transfer finds its reader
//! waiting, so that the round trip does not limit it, and shrinks again when the reader is slower or the messages are small.

use crate::frame::Malformed;

/// The window of a new channel, in bytes. Both ends depend on this value.
pub(crate) const MIN_WINDOW: usize = 64 << 10;
/// The most that a channel holds for its reader, in bytes.
pub const MAX_WINDOW: usize = 1 << 20;
/// A piece of this many bytes may belong to a large transfer, whose frames can arrive one packet at a time.
const MIN_BULK: usize = 1024;

#[derive(Debug)]
pub(crate) struct Window {
    size: usize,
    /// The number of bytes that the other end may still send.
    open: usize,
    /// Whether a large piece has arrived since the last credit.
    is_bulk: bool,
}

impl Default for Window {
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn default() -> Window {
        Window { size: MIN_WINDOW, open: MIN_WINDOW, is_bulk: false }
    }
}

impl Window {
    #[inline]
    pub(crate) fn note_received(&mut self, bytes: usize) -> Result<(), Malformed> {
        self.open = self.open.checked_sub(bytes).ok_or(Malformed("more data than it has allowed"))?;
        self.is_bulk |= bytes >= MIN_BULK;
        Ok(())
    }

    /// Returns the credit to send after a read that has left so many bytes `unread`, if half of the window is free.
    #[inline]
    pub(crate) fn credit(&mut self, unread: usize) -> Option<usize> {
        if self.open + unread > self.size / 2 {
            return None;
        }
        let grows = std::mem::take(&mut self.is_bulk) && unread == 0;
        self.size =
            if grows { 2 * self.size } else { self.size - self.size / 4 }.clamp(MIN_WINDOW, MAX_WINDOW);
        let credit = self.size - self.open - unread;
        self.open += credit;
        Some(credit)
    }
}
