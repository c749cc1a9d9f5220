//! Decides when the proxy confirms the stream of a session. That frees replies in the nodes, and lets a waiting write run.

use std::time::Duration;
use tanist_protocol::session::{CHECKPOINT, Further};
use tanist_types::Mono;

/// Replies are confirmed before the next command, or else after this time.
const DELAY: Duration = Duration::from_millis(50);
/// A confirmation for which a write waits is repeated at this interval, because it may have been lost.
const REPEAT: Duration = Duration::from_secs(1);
/// When a client has read nothing for so long, no write waits for it any longer.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The same for one that cannot send either. It may read only when it has sent its whole pipeline, and its timeout is running.
const DEADLOCK_TIMEOUT: Duration = Duration::from_millis(20);
/// The checkpoints of an idle session are confirmed when they add up to so many bytes.
const MAX_IDLE: u64 = 512;

/// The stream of one session. Offsets count its complete units.
#[derive(Debug, Default)]
pub(crate) struct Confirmations {
    pub(crate) received: u64,
    confirmed: u64,
    /// When a confirmation must be sent without a command.
    due: Option<Mono>,
    /// Set while a write waits: when its confirmation must be sent, or sent again.
    awaited: Option<Mono>,
    /// Set while the stream is not read, because the client reads nothing: since when, and for how long a write may wait.
    unread: Option<(Mono, Duration)>,
}

impl Confirmations {
    /// Adds a unit of this length.
    pub(crate) fn add(&mut self, length: u64, now: Mono) {
        self.received += length;
        if length > CHECKPOINT as u64 || self.received - self.confirmed > MAX_IDLE {
            self.due.get_or_insert(now + DELAY);
        }
    }

    /// Records whether a write waits for the confirmation.
    pub(crate) fn set_awaited(&mut self, is_awaited: bool) {
        self.awaited = is_awaited.then_some(Mono::ZERO);
    }

    pub(crate) fn is_awaited(&self) -> bool {
        self.awaited.is_some()
    }

    /// Records that commands are unanswered, and no more of the stream fits into the buffer.
    pub(crate) fn note_unread(&mut self, can_send: bool, now: impl FnOnce() -> Mono) {
        let since = self.unread.map_or_else(now, |(since, _)| since);
        self.unread = Some((since, if can_send { READ_TIMEOUT } else { DEADLOCK_TIMEOUT }));
    }

    /// Records that the client has read a part of that buffer.
    pub(crate) fn note_read(&mut self) {
        self.unread = None;
    }

    pub(crate) fn due(&self) -> Option<Mono> {
        [self.due, self.awaited, self.unread.map(|(since, timeout)| since + timeout)]
            .into_iter()
            .flatten()
            .min()
    }

    /// Returns the offset to confirm on the connection of the session, if there is a new one.
    pub(crate) fn before_command(&mut self) -> Option<u64> {
        (self.confirmed < self.received).then(|| self.take())
    }

    /// Returns the offset to confirm on the proxy's own connection, and the prospect of more. A waiver is repeated while the
    /// client reads nothing, because a write may begin to wait later.
    pub(crate) fn on_link(&mut self, now: Mono) -> (u64, Further) {
        self.awaited = self.awaited.map(|_| now + REPEAT);
        let overdue = self.unread.as_mut().filter(|(since, timeout)| *since + *timeout <= now);
        let further = overdue.map_or(Further::Soon, |(since, _)| {
            *since = now;
            Further::Late
        });
        (self.take(), further)
    }

    /// Returns the offset to confirm.
    pub(crate) fn take(&mut self) -> u64 {
        (self.confirmed, self.due) = (self.received, None);
        self.received
    }
}
