//! Decides when the proxy confirms the stream of a session. That frees replies in the nodes, and lets a waiting write run.

use std::time::Duration;
use tanist_protocol::session::{CHECKPOINT, Further};
use tanist_types::Mono;

/// Replies are confirmed before the next command, or else after this time.
const DELAY: Duration = Duration::from_millis(50);
/// When a client has read nothing for so long, no write waits for it any longer.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The checkpoints of an idle session are confirmed when they add up to so many bytes.
const MAX_IDLE: u64 = 512;

/// The stream of one session. Offsets count its complete units.
#[derive(Debug, Default)]
pub(crate) struct Confirmations {
    pub(crate) received: u64,
    confirmed: u64,
    /// When a confirmation must be sent without a command.
    due: Option<Mono>,
    /// Set while the stream is not read, because the client reads nothing: when the node must learn of that.
    unread_until: Option<Mono>,
}

impl Confirmations {
    /// Adds a unit of this length.
    pub(crate) fn add(&mut self, length: u64, now: Mono) {
        self.received += length;
        if length > CHECKPOINT as u64 || self.received - self.confirmed > MAX_IDLE {
            self.due.get_or_insert(now + DELAY);
        }
    }

    /// Records that a write waits for the confirmation.
    pub(crate) fn hurry(&mut self) {
        self.due = Some(Mono::ZERO);
    }

    /// Records that commands are unanswered, and no more of the stream fits into the buffer.
    pub(crate) fn note_unread(&mut self, now: impl FnOnce() -> Mono) {
        self.unread_until.get_or_insert_with(|| now() + READ_TIMEOUT);
    }

    /// Records that the client has read a part of that buffer.
    pub(crate) fn note_read(&mut self) {
        self.unread_until = None;
    }

    pub(crate) fn due(&self) -> Option<Mono> {
        self.due.into_iter().chain(self.unread_until).min()
    }

    /// Returns the prospect for the next confirmation. It is repeated while the client reads nothing, because a write may begin
    /// to wait later.
    pub(crate) fn further(&mut self, now: Mono) -> Further {
        let Some(until) = self.unread_until.as_mut().filter(|until| **until <= now) else {
            return Further::Soon;
        };
        *until = now + READ_TIMEOUT;
        Further::Late
    }

    /// Returns the offset to confirm before a command, if there is a new one. A write that waits would not let it pass.
    pub(crate) fn before_command(&mut self) -> Option<u64> {
        let is_new = self.confirmed < self.received && self.due != Some(Mono::ZERO);
        is_new.then(|| self.take())
    }

    /// Returns the offset to confirm.
    pub(crate) fn take(&mut self) -> u64 {
        (self.confirmed, self.due) = (self.received, None);
        self.received
    }
}
