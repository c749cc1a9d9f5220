//! Messages from any thread to the connections of one I/O thread.
//!
//! They are added under the node's lock, which keeps them in the node's order. The thread is woken once per batch,
//! after the lock is released.

use crate::connection::Moving;
use crate::stream::Arrival;
use bytes::Bytes;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use tanist_node::SessionId;
use tokio::sync::{Notify, OwnedSemaphorePermit};

/// One message.
pub(crate) enum Mail {
    /// Append to the connection's output buffer.
    Send(SessionId, Bytes),
    /// Close the connection; with `flush`, send its output first.
    Close { session: SessionId, flush: bool },
    /// Notify the node when all output has been sent.
    NotifyDrained(SessionId),
    /// Resume the connection's suspended batch.
    Resume(SessionId),
    /// Serve a new connection. Its listener gets the permit back when the node has admitted or refused it.
    Arrive(Arrival, OwnedSemaphorePermit),
    /// Serve a connection that another thread has served so far.
    Adopt(Box<Moving>),
    /// Stop the thread.
    Stop,
}

/// The messages for one I/O thread.
#[derive(Default)]
pub(crate) struct Mailbox {
    mail: Mutex<Vec<Mail>>,
    filled: AtomicBool,
    notify: Notify,
}

impl Mailbox {
    /// Adds a message. Call [`Mailbox::wake`] afterwards.
    pub(crate) fn push(&self, mail: Mail) {
        self.mail.lock().unwrap_or_else(PoisonError::into_inner).push(mail);
        self.filled.store(true, Ordering::Release);
    }

    /// Wakes the thread.
    pub(crate) fn wake(&self) {
        self.notify.notify_one();
    }

    /// Waits for [`Mailbox::wake`].
    pub(crate) async fn woken(&self) {
        self.notify.notified().await;
    }

    /// Whether there are messages.
    pub(crate) fn is_filled(&self) -> bool {
        self.filled.load(Ordering::Acquire)
    }

    /// Moves all messages into this empty vector.
    pub(crate) fn take(&self, into: &mut Vec<Mail>) {
        debug_assert!(into.is_empty());
        let mut mail = self.mail.lock().unwrap_or_else(PoisonError::into_inner);
        self.filled.store(false, Ordering::Release);
        std::mem::swap(&mut *mail, into);
    }
}
