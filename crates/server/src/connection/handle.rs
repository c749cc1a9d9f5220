//! What other tasks of its thread can ask of a connection.

use super::Outcome;
use crate::buffer::Buffer;
use crate::outbox::Outbox;
use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};
use tanist_link::Transport;
use tanist_node::MIN_SHARED;
use tanist_resp::Inserts;

/// The part of a connection that other tasks of its thread can access.
#[derive(Default)]
pub(crate) struct Handle {
    /// Output from other sources than the connection's own batches.
    pub(super) inbox: RefCell<Outbox>,
    pub(super) resumed: Cell<bool>,
    pub(super) turn: Cell<TurnState>,
    /// Notify the node when all output has been sent.
    pub(super) notify_when_drained: Cell<bool>,
    pub(super) closing: Cell<Closing>,
    /// The TLS handshake has not ended.
    pub(super) in_handshake: Cell<bool>,
    /// The connection has sent all of its output, and its task waits.
    pub(super) is_idle: Cell<bool>,
    /// Its thread will call [`Handle::write_inbox`].
    is_listed: Cell<bool>,
    stream: RefCell<Weak<RefCell<Transport>>>,
    /// Whether something above has changed since the last poll.
    notified: Cell<bool>,
    pub(super) waker: RefCell<Option<Waker>>,
}

/// What a connection that moves to another thread has not handled yet.
pub(super) struct Requests {
    inbox: Outbox,
    resumed: bool,
    notify_when_drained: bool,
    closing: Closing,
}

/// The state of a batch that has joined a turn.
#[derive(Debug, Default)]
pub(super) enum TurnState {
    /// The socket may have more input, so the turn must wake the connection.
    #[default]
    Awaited,
    /// The socket wakes the connection for more input. The turn does so only if it leaves something to do.
    Unattended,
    /// It has run, and no input is left.
    Done(Outcome),
    /// It is suspended, or the buffer has more input.
    Returned(Box<Buffer>, Outcome),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(super) enum Closing {
    #[default]
    No,
    /// After the output has been sent.
    Flush,
    Now,
}

impl Handle {
    /// Keeps a reference to the stream of its connection, which owns the result.
    pub(super) fn share(&self, stream: Transport) -> Rc<RefCell<Transport>> {
        let stream = Rc::new(RefCell::new(stream));
        self.stream.replace(Rc::downgrade(&stream));
        stream
    }

    /// Appends to the connection's output. Returns whether the caller must have [`Handle::write_inbox`] called.
    pub(crate) fn send(&self, bytes: bytes::Bytes) -> bool {
        if self.is_aborted() {
            return false;
        }
        self.inbox.borrow_mut().push(bytes);
        self.request_write()
    }

    /// Requests a write of the pending output. Returns whether the caller must have [`Handle::write_inbox`] called.
    #[inline]
    pub(crate) fn request_write(&self) -> bool {
        if !self.is_idle.get() {
            self.wake();
            return false;
        }
        !self.is_listed.replace(true)
    }

    /// Writes the inbox of an idle connection, which saves a run of its task. That takes over if anything remains to be done.
    #[inline]
    pub(crate) fn write_inbox(&self) {
        self.is_listed.set(false);
        let mut inbox = self.inbox.borrow_mut();
        if inbox.is_empty() {
            return;
        }
        let stream = self.stream.borrow().upgrade().filter(|_| self.is_idle.get() && !self.notified.get());
        if let (Some(stream), Some(bytes), Some(waker)) = (stream, inbox.as_small(), &*self.waker.borrow()) {
            let mut stream = stream.borrow_mut();
            if let Poll::Ready(Ok(count)) = stream.poll_write(&mut Context::from_waker(waker), bytes) {
                inbox.advance(count);
                if inbox.is_empty() && !stream.has_unsent() {
                    return;
                }
            }
        }
        self.wake();
    }

    /// Whether the node has closed the connection without its output. It may have dropped replies, so the client would
    /// take any later one for that of another command.
    pub(crate) fn is_aborted(&self) -> bool {
        self.closing.get() == Closing::Now
    }

    /// Closes the connection; with `flush`, after its output has been sent.
    pub(crate) fn close(&self, flush: bool) {
        self.request_close(if flush { Closing::Flush } else { Closing::Now });
        self.wake();
    }

    /// Returns when the node closes a connection that another thread serves.
    pub(crate) async fn closed(&self) {
        let poll = |cx: &mut Context<'_>| {
            self.clear_notified();
            self.register_waker(cx);
            if self.closing.get() == Closing::No { Poll::Pending } else { Poll::Ready(()) }
        };
        std::future::poll_fn(poll).await;
    }

    /// Resumes the suspended batch.
    pub(crate) fn resume(&self) {
        self.resumed.set(true);
        self.wake();
    }

    /// Takes the replies of a batch that has run in a turn, and its buffer. Returns the buffer if it is empty. The caller
    /// then [requests a write](Handle::request_write).
    #[inline]
    pub(crate) fn end_turn(
        &self,
        (replies, inserts): (&mut Vec<u8>, &Inserts),
        buffer: Box<Buffer>,
        outcome: Outcome,
    ) -> Option<Box<Buffer>> {
        if !inserts.is_empty() {
            self.inbox.borrow_mut().take_replies(replies, inserts);
        } else if replies.len() >= MIN_SHARED {
            self.inbox.borrow_mut().push(std::mem::take(replies).into());
        } else {
            self.inbox.borrow_mut().extend(replies);
            replies.clear();
        }
        if !outcome.has_ended() || !buffer.is_empty() {
            self.turn.set(TurnState::Returned(buffer, outcome));
            self.wake();
            return None;
        }
        let before = self.turn.replace(TurnState::Done(outcome));
        if matches!(before, TurnState::Awaited) {
            self.wake();
        }
        Some(buffer)
    }

    #[inline]
    pub(crate) fn has_output(&self) -> bool {
        !self.inbox.borrow().is_empty()
    }

    /// Whether the TLS handshake has not ended.
    pub(crate) fn is_in_handshake(&self) -> bool {
        self.in_handshake.get()
    }

    /// Notifies the node once all output has been sent.
    pub(crate) fn notify_drained(&self) {
        self.notify_when_drained.set(true);
        self.wake();
    }

    /// Removes what a handle on another thread needs.
    pub(super) fn take(&self) -> Requests {
        Requests {
            inbox: self.inbox.take(),
            resumed: self.resumed.get(),
            notify_when_drained: self.notify_when_drained.get(),
            closing: self.closing.get(),
        }
    }

    pub(super) fn with(Requests { inbox, resumed, notify_when_drained, closing }: Requests) -> Handle {
        Handle {
            inbox: inbox.into(),
            resumed: resumed.into(),
            notify_when_drained: notify_when_drained.into(),
            closing: closing.into(),
            ..Handle::default()
        }
    }

    pub(super) fn request_close(&self, closing: Closing) {
        self.closing.set(self.closing.get().max(closing));
    }

    pub(crate) fn wake(&self) {
        self.notified.set(true);
        if let Some(waker) = self.waker.borrow_mut().take() {
            waker.wake();
        }
    }

    /// Called at the start of a poll, which then handles all earlier changes.
    pub(super) fn clear_notified(&self) {
        self.notified.set(false);
    }

    /// Registers the waker. Wakes at once if a message arrived during this poll, after the inbox was read.
    pub(super) fn register_waker(&self, cx: &Context<'_>) {
        let mut waker = self.waker.borrow_mut();
        match &*waker {
            Some(registered) if registered.will_wake(cx.waker()) => {}
            _ => *waker = Some(cx.waker().clone()),
        }
        if self.notified.get() {
            cx.waker().wake_by_ref();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Handle;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::{Context, Wake, Waker};

    #[derive(Default)]
    struct WakeCount(AtomicUsize);

    impl Wake for WakeCount {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn aborted_connection_gets_no_later_output() {
        let handle = Handle::default();
        handle.send("+OK".into());
        handle.close(false);
        handle.send("-UNBLOCKED".into());
        assert_eq!(handle.inbox.take().as_small(), Some(&b"+OK"[..]));
    }

    #[test]
    fn message_during_a_poll_wakes_the_task_again() {
        let count = Arc::new(WakeCount::default());
        let waker = Waker::from(count.clone());
        let (handle, cx) = (Handle::default(), Context::from_waker(&waker));
        handle.register_waker(&cx);
        handle.send("+OK".into());
        assert_eq!(count.0.load(Ordering::Relaxed), 1);
        // A message arrives during the poll.
        handle.clear_notified();
        handle.notify_drained();
        handle.register_waker(&cx);
        assert_eq!(count.0.load(Ordering::Relaxed), 2);
        // The next poll handles it, and no other message arrives.
        handle.clear_notified();
        handle.register_waker(&cx);
        assert_eq!(count.0.load(Ordering::Relaxed), 2);
    }
}
