//! Read buffer of a connection, with the parser.
//!
//! Each I/O thread has a small pool of them and lends one to a connection that has data to read, so idle connections
//! hold none. The memory is initialised only once; `filled` marks the end of the data.
use std::cell::Cell;
use tanist_resp::{Batch, Limits, Progress, ProtocolError};

/// Initial capacity in bytes: a pipeline of hundreds of small commands.
pub(crate) const INITIAL_CAPACITY: usize = 64 * 1024;
/// Larger buffers are freed instead of returned to the pool.
const MAX_POOLED: usize = 256 * 1024;
/// A large argument announces its length. The buffer grows to that length, but at most to this multiple of the bytes
/// received.
const GROWTH_FACTOR: usize = 4;
/// Minimum free space for a read.
const MIN_READ_SPACE: usize = 16 * 1024;

/// A read buffer and its parser.
#[derive(Debug)]
pub(crate) struct Buffer {
    bytes: Vec<u8>,
    /// Its own memory while `bytes` is a larger one from [`Buffer::grow_into`].
    own: Vec<u8>,
    /// The bytes `start..filled` have been read and not executed yet.
    start: usize,
    filled: usize,
    pub(crate) batch: Batch,
    /// Length in bytes of the parsed commands.
    parsed: usize,
}

impl Buffer {
    pub(crate) fn new() -> Buffer {
        Buffer {
            bytes: vec![0; INITIAL_CAPACITY],
            own: Vec::new(),
            start: 0,
            filled: 0,
            batch: Batch::new(),
            parsed: 0,
        }
    }

    /// Number of bytes not executed yet.
    pub(crate) fn len(&self) -> usize {
        self.filled - self.start
    }

    /// Number of bytes not parsed yet. Parsed arguments of an incomplete command are not counted.
    pub(crate) fn unread(&self) -> usize {
        self.len().saturating_sub(self.batch.bytes_parsed())
    }

    /// Size of the buffer in bytes.
    pub(crate) fn capacity(&self) -> usize {
        self.bytes.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether much of a large argument is still to be received.
    pub(crate) fn awaits_large_arg(&self) -> bool {
        self.batch.bytes_needed() > self.len() + MIN_READ_SPACE
    }

    /// The bytes not executed yet; the parser's positions refer to them.
    pub(crate) fn waiting(&self) -> &[u8] {
        &self.bytes[self.start..self.filled]
    }

    /// Copies back bytes that were stored outside of the buffer.
    pub(crate) fn restore(&mut self, stashed: &[u8]) {
        debug_assert!(self.is_empty() && stashed.len() <= INITIAL_CAPACITY);
        self.bytes[..stashed.len()].copy_from_slice(stashed);
        (self.start, self.filled) = (0, stashed.len());
    }

    /// Continues in `spare` if the buffer is full, and the announced argument fits that without wasting most of it.
    pub(crate) fn grow_into(&mut self, spare: &Cell<Vec<u8>>) {
        let needed = self.batch.bytes_needed();
        if self.bytes.len() - self.filled >= MIN_READ_SPACE || needed <= self.bytes.len() {
            return;
        }
        let mut larger = spare.take();
        if !(needed..needed.saturating_mul(GROWTH_FACTOR)).contains(&larger.len()) {
            return spare.set(larger);
        }
        larger[..self.len()].copy_from_slice(self.waiting());
        (self.start, self.filled) = (0, self.len());
        self.own = std::mem::replace(&mut self.bytes, larger);
    }

    /// Takes the memory out of a buffer that is no longer used, if it is too large for the pool.
    pub(crate) fn take_large(&mut self) -> Option<Vec<u8>> {
        (self.bytes.len() > MAX_POOLED)
            .then(|| std::mem::replace(&mut self.bytes, std::mem::take(&mut self.own)))
    }

    /// Returns free space for the next read, at most `max` bytes. Moves the data or grows the buffer if there is too
    /// little.
    pub(crate) fn read_space(&mut self, max: usize) -> &mut [u8] {
        if self.start > 0 && (self.is_empty() || self.bytes.len() - self.filled < MIN_READ_SPACE) {
            self.bytes.copy_within(self.start..self.filled, 0);
            self.filled -= self.start;
            self.start = 0;
        }
        // Grow to the announced length of a large argument once part of it has been received, and not further, so that
        // many clients with one such argument each do not waste memory.
        let needed_end = self.start + self.batch.bytes_needed().min(GROWTH_FACTOR * self.filled);
        let free = self.bytes.len() - self.filled;
        if free < MIN_READ_SPACE && self.bytes.len() < needed_end {
            self.bytes.resize(needed_end, 0);
        } else if free == 0 || free < MIN_READ_SPACE && needed_end <= self.filled {
            self.bytes.resize(self.bytes.len() * 2, 0);
        }
        let end = self.bytes.len().min(self.filled.saturating_add(max));
        &mut self.bytes[self.filled..end]
    }

    /// Adds the `n` bytes that were read into [`Buffer::read_space`].
    pub(crate) fn commit_read(&mut self, n: usize) {
        self.filled += n;
    }

    /// Parses up to `max` commands.
    pub(crate) fn parse(&mut self, limits: &Limits, max: usize) -> Result<Progress, ProtocolError> {
        let progress = self.batch.parse(&self.bytes[self.start..self.filled], limits, max)?;
        self.parsed = progress.consumed;
        Ok(progress)
    }

    /// Removes the parsed commands after they have been executed.
    pub(crate) fn drop_parsed(&mut self) {
        self.start += self.parsed;
        self.parsed = 0;
        self.batch.clear();
    }

    /// Resets the buffer for another connection.
    pub(crate) fn clear(&mut self) {
        (self.start, self.filled, self.parsed) = (0, 0, 0);
        self.batch.clear();
        if self.batch.is_mid_command() {
            self.batch.reset();
        }
    }

    /// Whether it is small enough for the pool.
    pub(crate) fn is_poolable(&self) -> bool {
        (INITIAL_CAPACITY..=MAX_POOLED).contains(&self.bytes.len()) && self.batch.memory() <= MAX_POOLED
    }

    #[cfg(test)]
    fn range(&self) -> std::ops::Range<usize> {
        self.start..self.filled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn feed(buffer: &mut Buffer, bytes: &[u8]) {
        let mut rest = bytes;
        while !rest.is_empty() {
            let space = buffer.read_space(usize::MAX);
            let n = space.len().min(rest.len());
            space[..n].copy_from_slice(&rest[..n]);
            buffer.commit_read(n);
            rest = &rest[n..];
        }
    }

    #[test]
    fn commands_split_across_reads_are_parsed() {
        let mut buffer = Buffer::new();
        let command = [b"*2\r\n$4\r\nECHO\r\n$1000\r\n".as_slice(), &[b'x'; 1000], b"\r\n"].concat();
        let (mut fed, mut seen) = (0, 0);
        for piece in command.repeat(500).chunks(777) {
            feed(&mut buffer, piece);
            fed += piece.len();
            let progress = buffer.parse(&Limits::default(), 64).unwrap();
            for i in 0..buffer.batch.len() {
                assert_eq!(buffer.batch.args(i, buffer.waiting()).at(1), [b'x'; 1000]);
            }
            seen += progress.commands;
            buffer.drop_parsed();
        }
        assert_eq!((fed, seen), (command.len() * 500, 500));
        assert!(buffer.is_empty() && buffer.is_poolable(), "{:?}", buffer.range());
    }

    #[test]
    fn buffer_grows_with_received_bytes_only() {
        let mut buffer = Buffer::new();
        feed(&mut buffer, b"*2\r\n$3\r\nGET\r\n$100000000\r\n");
        buffer.parse(&Limits::default(), 64).unwrap();
        buffer.read_space(usize::MAX);
        assert!(buffer.bytes.len() < 1 << 20, "an announced length alone allocates nothing");
        feed(&mut buffer, &vec![b'x'; 10_000_000]);
        buffer.parse(&Limits::default(), 64).unwrap();
        assert!(!buffer.is_poolable());
        assert_eq!(buffer.len(), 10_000_025);
    }

    #[test]
    fn buffer_grows_to_the_announced_length() {
        let mut buffer = Buffer::new();
        let mut client = b"*2\r\n$3\r\nGET\r\n$300000\r\n".to_vec();
        let head = client.len();
        client.resize(head + 300_000, b'x');
        for piece in client.chunks(10_000) {
            feed(&mut buffer, piece);
            assert_eq!(buffer.parse(&Limits::default(), 64).unwrap().commands, 0);
            buffer.drop_parsed();
            assert_eq!(buffer.awaits_large_arg(), buffer.len() + MIN_READ_SPACE < head + 300_002);
        }
        assert_eq!((buffer.len(), buffer.unread()), (head + 300_000, 300_000));
        assert_eq!(buffer.capacity(), head + 300_002);
        feed(&mut buffer, b"\r\nPING\r\n");
        assert_eq!(buffer.parse(&Limits::default(), 64).unwrap().commands, 2);
        buffer.drop_parsed();
        assert!(buffer.is_empty() && buffer.unread() == 0 && !buffer.awaits_large_arg());
    }

    #[test]
    fn cleared_buffer_parses_for_a_new_connection() {
        let mut buffer = Buffer::new();
        feed(&mut buffer, b"*2\r\n$3\r\nGET\r\n");
        buffer.parse(&Limits::default(), 64).unwrap();
        buffer.clear();
        feed(&mut buffer, b"PING\r\n");
        assert_eq!(buffer.parse(&Limits::default(), 64).unwrap().commands, 1);
    }
}
