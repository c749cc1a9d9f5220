//! The part of a session that only the client of a proxy has: its output as a stream of frames.

use std::time::Duration;
use tanist_protocol::session::{Frame, Token};

/// Maximum number of bytes of the stream in one record. With more, the record only shows that its command has run.
const MAX_RECORDED: usize = 1 << 20;
/// The same for a session that is idle or has only subscribed. It sends no confirmations, so nothing else frees its output.
const MAX_IDLE: usize = 4096;

/// The name of a session in the log: a hash of its token, so that a backup gives no access to it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct SessionKey(pub(crate) [u8; 16]);

impl SessionKey {
    pub(crate) fn of(token: Token) -> SessionKey {
        let digest = tanist_scripting::sha1::digest(token.as_bytes());
        SessionKey(std::array::from_fn(|i| digest[i]))
    }
}

/// What an attached session is doing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Stage {
    /// The proxy restores the state of the connection. All output is dropped.
    Restoring,
    /// All commands so far are answered.
    Ready,
    /// A command has begun, and no checkpoint has reported its end.
    Running,
    /// The same, and it has changed the user.
    LoggingIn,
    /// The same, and it has created state that cannot be restored. The session ends with it.
    Leaving,
}

/// One connection of a proxy's session.
#[derive(Debug)]
pub(crate) struct Attachment {
    pub(crate) key: SessionKey,
    pub(crate) stage: Stage,
    /// So many of the next commands may have reached a node before.
    pub(crate) repeated: u64,
    /// For how long the first of them was blocked there.
    pub(crate) blocked: Duration,
    /// The end of the stream, from the offset `start` on.
    tail: Vec<u8>,
    start: u64,
    /// The shell has the stream up to this offset.
    sent: u64,
    /// The proxy has it up to here.
    confirmed: u64,
    /// No later record contains what is before this offset.
    recorded: u64,
}

impl Attachment {
    /// Continues a stream of which the proxy has `offset` bytes.
    pub(crate) fn new(key: SessionKey, stage: Stage, offset: u64) -> Attachment {
        let (start, sent, confirmed, recorded) = (offset, offset, offset, offset);
        Attachment {
            key,
            stage,
            repeated: 0,
            blocked: Duration::ZERO,
            tail: Vec::new(),
            start,
            sent,
            confirmed,
            recorded,
        }
    }

    /// Appends a frame to the stream.
    #[inline]
    pub(crate) fn push(&mut self, frame: Frame<'_>) {
        if self.stage != Stage::Restoring {
            frame.put(&mut self.tail);
        }
    }

    /// Returns the length of the stream.
    pub(crate) fn end(&self) -> u64 {
        self.start + self.tail.len() as u64
    }

    pub(crate) fn confirmed(&self) -> u64 {
        self.confirmed
    }

    pub(crate) fn confirm(&mut self, received: u64) {
        self.confirmed = received.clamp(self.confirmed, self.sent);
    }

    pub(crate) fn has_unsent(&self) -> bool {
        self.sent < self.end()
    }

    /// PS2: returns the end of the stream that is neither confirmed nor in the log, unless that is too long for a record.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn unrecorded(&self) -> Option<&[u8]> {
        let from = self.confirmed.max(self.recorded);
        Some(&self.tail[(from - self.start) as usize..]).filter(|bytes| bytes.len() <= MAX_RECORDED)
    }

    /// Returns the last bytes of the stream, which must not be recorded yet.
    pub(crate) fn last(&self, length: usize) -> &[u8] {
        &self.tail[self.tail.len() - length..]
    }

    pub(crate) fn note_recorded(&mut self) {
        self.recorded = self.end();
    }

    /// Appends the part of the stream to `out` that the shell does not have yet.
    #[inline]
    pub(crate) fn flush(&mut self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.tail[(self.sent - self.start) as usize..]);
        self.sent = self.end();
        self.trim(MAX_RECORDED);
    }

    /// Frees the output of a session that is not expected to write soon.
    pub(crate) fn trim_idle(&mut self) {
        if !self.has_unsent() {
            self.trim(MAX_IDLE);
        }
    }

    fn trim(&mut self, limit: usize) {
        if self.unrecorded().is_none_or(|bytes| bytes.len() > limit) {
            self.note_recorded();
        }
        let unneeded = (self.confirmed.max(self.recorded) - self.start) as usize;
        // Moving fewer bytes than are freed keeps the cost linear.
        if 2 * unneeded >= self.tail.len() {
            self.tail.drain(..unneeded);
            self.tail.shrink_to(MAX_IDLE.max(4 * self.tail.len()));
            self.start += unneeded as u64;
        }
    }

    /// Heap memory in bytes.
    pub(crate) fn memory(&self) -> usize {
        size_of::<Attachment>() + self.tail.capacity()
    }
}
