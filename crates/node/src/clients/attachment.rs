//! The part of a session that only the client of a proxy has: its output as a stream of frames.
//!
//! A write records the earlier output that the proxy may lack (PS2), so a little of it is kept. More is dropped, and so is all
//! that is confidential. A write then waits until the proxy has confirmed that part (PS14).

use std::time::Duration;
use tanist_protocol::session::{Checkpoint, ClientId, Frame, HEADER, Place, Token};

/// Maximum number of bytes of earlier output that are kept for the next record.
pub(crate) const MAX_KEPT: u64 = 16 << 10;
/// A write waits while so many bytes are unconfirmed. Meanwhile, and while it is blocked, so many bytes of messages are kept.
pub(crate) const MAX_UNCONFIRMED: u64 = 4 << 20;
/// Maximum number of bytes of the stream in one record. With more, the record only shows that its command has run.
const MAX_RECORDED: usize = 20 << 20;
/// The buffer of a session that sends one command after the other keeps this capacity.
const MIN_CAPACITY: usize = 1024;

/// The name of a session in the log: a hash of its token, so that a backup gives no access to it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct SessionKey(pub(crate) [u8; 16]);

impl SessionKey {
    /// No node counts this many connections. Twice as much is still exact in JavaScript and Lua.
    pub(crate) const FIRST_CLIENT_ID: u64 = 1 << 52;

    pub(crate) fn of(token: Token) -> SessionKey {
        let digest = tanist_scripting::sha1::digest(token.as_bytes());
        SessionKey(std::array::from_fn(|i| digest[i]))
    }

    /// PS22: returns the id of the session on all nodes.
    pub(crate) fn client_id(self) -> ClientId {
        ClientId(Self::FIRST_CLIENT_ID + u128::from_le_bytes(self.0) as u64 % Self::FIRST_CLIENT_ID)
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

/// What a session belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scope {
    Group,
    /// A shard of a cluster. Its proxy routes each command, and gets those back that belong elsewhere.
    Shard,
    /// The same, and a command has bounced. None runs until the proxy has confirmed that.
    Skipping,
}

/// The next commands of a resumed session that may have reached a node before.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Repeated {
    pub(crate) count: u64,
    /// For how long the first of them was blocked there, and at which place.
    pub(crate) blocked: Duration,
    pub(crate) place: Option<Place>,
}

/// Whether a write can wait for a confirmation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Confirmations {
    Available,
    /// A write waits until the stream is confirmed up to here. That has no time limit, because only the proxy can tell a slow
    /// client or a thin link from one that is stuck.
    Asked {
        offset: u64,
    },
    /// That has happened, and the write is about to run.
    Received,
    /// None waits until that has happened, because the client does not read.
    Waived {
        offset: u64,
    },
}

/// One connection of a proxy's session.
#[derive(Debug)]
pub(crate) struct Attachment {
    pub(crate) key: SessionKey,
    pub(crate) scope: Scope,
    pub(crate) stage: Stage,
    pub(crate) repeated: Repeated,
    /// Whether its proxy enforces `timeout`, for all shards of its client together.
    pub(crate) spans_shards: bool,
    confirmations: Confirmations,
    /// The end of the stream, from the offset `start` on.
    tail: Vec<u8>,
    start: u64,
    /// The end of the last checkpoint.
    sealed: u64,
    /// The shell has the stream up to this offset.
    sent: u64,
    /// The proxy has it up to here.
    confirmed: u64,
    /// The log has what is unconfirmed up to here.
    recorded: u64,
    /// The records up to here have been freed.
    released: u64,
    /// No later record contains what is before this offset. [`Attachment::OPEN_UNIT`] stands for the end of the current unit.
    dropped: u64,
}

impl Attachment {
    const OPEN_UNIT: u64 = u64::MAX;

    /// Continues a stream of which the proxy has `offset` bytes.
    pub(crate) fn new(key: SessionKey, scope: Scope, stage: Stage, offset: u64) -> Attachment {
        Attachment {
            key,
            scope,
            stage,
            repeated: Repeated::default(),
            spans_shards: false,
            confirmations: Confirmations::Available,
            tail: Vec::new(),
            start: offset,
            sealed: offset,
            sent: offset,
            confirmed: offset,
            recorded: offset,
            // Those of an earlier connection have not.
            released: 0,
            dropped: offset,
        }
    }

    /// Appends a frame to the stream.
    #[inline]
    pub(crate) fn push(&mut self, frame: Frame<'_>) {
        if self.stage != Stage::Restoring {
            frame.put(&mut self.tail);
        }
    }

    /// Counts a reply of this length that the shell gets without a copy, so that no record can have it. Returns the bytes that
    /// must precede it.
    #[cold]
    pub(crate) fn pass_over(&mut self, length: usize) -> Vec<u8> {
        let (end, mut before) = (self.end(), self.tail.split_off((self.sent - self.start) as usize));
        Frame::put_data_header(length, &mut before);
        self.tail.clear();
        self.start = end + (HEADER + length) as u64;
        (self.sent, self.dropped) = (self.start, Attachment::OPEN_UNIT);
        before
    }

    /// Ends the current unit.
    #[inline]
    pub(crate) fn seal(&mut self, checkpoint: Checkpoint) {
        self.push(Frame::Checkpoint(checkpoint));
        self.sealed = self.end();
        self.dropped = self.dropped.min(self.sealed);
    }

    /// PS13: keeps the current unit out of all records.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn conceal(&mut self) {
        self.dropped = Attachment::OPEN_UNIT;
    }

    /// Returns the length of the stream.
    pub(crate) fn end(&self) -> u64 {
        self.start + self.tail.len() as u64
    }

    pub(crate) fn confirmed(&self) -> u64 {
        self.confirmed
    }

    /// Records that the proxy has so many bytes of the stream. Returns whether that ends the wait of a write.
    #[inline]
    pub(crate) fn confirm(&mut self, received: u64) -> bool {
        self.confirmed = received.clamp(self.confirmed, self.sent);
        let is_complete = matches!(self.confirmations,
            Confirmations::Asked { offset } | Confirmations::Waived { offset } if offset <= self.confirmed);
        if is_complete {
            self.confirmations = Confirmations::Received;
        }
        is_complete
    }

    /// PS14: returns whether a write must wait, because its record would lack earlier output, or the records hold too much.
    #[inline]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn lacks_confirmation(&self) -> bool {
        let has_gap = self.dropped > self.confirmed.max(self.recorded);
        match self.confirmations {
            Confirmations::Available => has_gap || self.sent - self.confirmed > MAX_UNCONFIRMED,
            Confirmations::Asked { .. } => true,
            Confirmations::Received | Confirmations::Waived { .. } => false,
        }
    }

    /// Records that a command has run, or has blocked.
    #[inline]
    pub(crate) fn note_run(&mut self) {
        self.repeated = Repeated { count: self.repeated.count.saturating_sub(1), ..Repeated::default() };
        if self.confirmations == Confirmations::Received {
            self.confirmations = Confirmations::Available;
        }
    }

    /// Returns whether the proxy has confirmed the last record, once for each. While the connection is restored, the records of
    /// earlier ones may still be on their way.
    #[inline]
    pub(crate) fn take_release(&mut self) -> bool {
        let is_due = self.released < self.recorded
            && self.recorded <= self.confirmed
            && self.stage != Stage::Restoring;
        if is_due {
            self.released = self.recorded;
        }
        is_due
    }

    /// Requests the confirmation of the stream so far. Returns `false` if that has been done.
    pub(crate) fn ask(&mut self) -> bool {
        let is_new = !self.is_asking();
        if is_new {
            self.push(Frame::Ask);
            self.confirmations = Confirmations::Asked { offset: self.end() };
        }
        is_new
    }

    pub(crate) fn is_asking(&self) -> bool {
        matches!(self.confirmations, Confirmations::Asked { .. })
    }

    /// Lets a write run without its confirmation. Returns whether one was waiting.
    pub(crate) fn waive(&mut self) -> bool {
        let Confirmations::Asked { offset } = self.confirmations else { return false };
        self.confirmations = Confirmations::Waived { offset };
        true
    }

    pub(crate) fn has_unsent(&self) -> bool {
        self.sent < self.end()
    }

    /// PS2: returns the end of the stream that is neither confirmed nor in the log, unless no record may contain it.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn unrecorded(&self) -> Option<&[u8]> {
        let from = self.unneeded();
        self.tail.get(usize::try_from(from - self.start).ok()?..).filter(|bytes| bytes.len() <= MAX_RECORDED)
    }

    /// Returns the offset up to which no record needs the stream.
    fn unneeded(&self) -> u64 {
        self.confirmed.max(self.recorded).max(self.dropped)
    }

    /// Returns the last bytes of the stream, which must not be recorded yet.
    pub(crate) fn last(&self, length: usize) -> &[u8] {
        &self.tail[self.tail.len() - length..]
    }

    pub(crate) fn note_recorded(&mut self) {
        self.recorded = self.end();
    }

    /// Appends the part of the stream to `out` that the shell does not have yet. PS12: nothing is kept before a login.
    #[inline]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn flush(&mut self, is_logged_in: bool, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.tail[(self.sent - self.start) as usize..]);
        self.sent = self.end();
        let limit = match (self.confirmations, self.stage) {
            _ if !is_logged_in => 0,
            // Otherwise new messages would keep its write waiting.
            (Confirmations::Asked { .. } | Confirmations::Received, _)
            | (Confirmations::Available, Stage::Running) => MAX_UNCONFIRMED,
            _ => MAX_KEPT,
        };
        if self.sealed.saturating_sub(self.unneeded()) > limit {
            self.dropped = self.sealed;
        }
        self.trim(if is_logged_in { MIN_CAPACITY } else { 0 });
    }

    /// Frees the part of the stream that is no longer needed, but keeps this much capacity.
    #[inline]
    pub(crate) fn trim(&mut self, capacity: usize) {
        let unneeded = (self.unneeded().min(self.sent) - self.start) as usize;
        // Moving fewer bytes than are freed keeps the cost linear.
        if 2 * unneeded >= self.tail.len() {
            self.tail.drain(..unneeded);
            self.tail.shrink_to(capacity.max(4 * self.tail.len()));
            self.start += unneeded as u64;
        }
    }

    /// Memory of its output in bytes.
    pub(crate) fn memory(&self) -> usize {
        self.tail.capacity()
    }
}
