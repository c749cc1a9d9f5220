//! A queue of bytes in one piece, which is small while it is empty.

/// An empty buffer keeps this many bytes allocated.
const KEPT_CAPACITY: usize = 2048;

#[derive(Debug, Default)]
pub(crate) struct Buffer {
    bytes: Vec<u8>,
    /// The bytes before this index are consumed.
    start: usize,
}

impl Buffer {
    pub(crate) fn as_slice(&self) -> &[u8] {
        &self.bytes[self.start..]
    }

    pub(crate) fn len(&self) -> usize {
        self.bytes.len() - self.start
    }

    /// Returns a vector to which more can be appended.
    pub(crate) fn back(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }

    pub(crate) fn truncate(&mut self, length: usize) {
        self.bytes.truncate(self.start + length);
    }

    /// Removes the first bytes. The rest is moved only if it is the smaller part, which keeps the cost linear.
    pub(crate) fn consume(&mut self, count: usize) {
        self.start += count;
        if self.start >= self.len() {
            self.bytes.drain(..std::mem::take(&mut self.start));
            self.bytes.shrink_to(KEPT_CAPACITY.max(4 * self.bytes.len()));
        }
    }
}
