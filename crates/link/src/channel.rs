//! One connection on a link.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;
use std::task::{Context, Poll};

use tokio::io::ReadBuf;

use crate::frame::{ChannelId, Frame, Malformed};
use crate::link::{Shared, Sleeper};
use crate::window::{MIN_WINDOW, Window};

/// A channel without unread input keeps this many bytes allocated.
const KEPT_CAPACITY: usize = 512;

/// What the other end does with a channel.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
enum Peer {
    #[default]
    Sends,
    OnlyReads,
    HasClosed,
}

/// The part of a channel that its link changes.
#[derive(Debug)]
pub(crate) struct ChannelState {
    /// The bytes from `read` on are unread.
    input: Vec<u8>,
    read: usize,
    window: Window,
    /// The number of bytes that this end may still send.
    credit: usize,
    peer: Peer,
    /// It is among the channels that wait for the output of the link.
    is_queued: bool,
    task: Sleeper,
}

impl Default for ChannelState {
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn default() -> ChannelState {
        let (input, window, peer, task) = Default::default();
        ChannelState { input, read: 0, window, credit: MIN_WINDOW, peer, is_queued: false, task }
    }
}

impl ChannelState {
    #[inline]
    pub(crate) fn receive(&mut self, frame: Frame<'_>) -> Result<(), Malformed> {
        match frame {
            Frame::Data(bytes) if self.peer == Peer::Sends => {
                self.window.note_received(bytes.len())?;
                if self.read > self.input.len() / 2 {
                    self.input.drain(..std::mem::take(&mut self.read));
                }
                self.input.extend_from_slice(bytes);
            }
            Frame::Credit(bytes) => self.credit = self.credit.saturating_add(bytes),
            Frame::End => self.peer = self.peer.max(Peer::OnlyReads),
            Frame::Close => self.peer = Peer::HasClosed,
            Frame::Data(_) | Frame::Open(_) => return Err(Malformed("data after its end")),
        }
        self.task.wake();
        Ok(())
    }

    pub(crate) fn close(&mut self) {
        self.peer = Peer::HasClosed;
        self.task.wake();
    }

    pub(crate) fn leave_queue(&mut self) {
        self.is_queued = false;
        self.task.wake();
    }

    fn awaits_input(&mut self, cx: &Context<'_>) -> bool {
        let awaits = self.input.is_empty() && self.peer == Peer::Sends;
        if awaits {
            self.task.wait(cx);
        }
        awaits
    }
}

/// A connection on a link, for one task. Dropping it closes it, and the other end can still read what was written.
#[derive(Debug)]
pub struct Channel {
    link: Rc<Shared>,
    id: ChannelId,
    state: Rc<RefCell<ChannelState>>,
    is_shut_down: bool,
}

impl Channel {
    pub(crate) fn new(link: Rc<Shared>, id: ChannelId, state: Rc<RefCell<ChannelState>>) -> Channel {
        Channel { link, id, state, is_shut_down: false }
    }

    /// Returns whether a read would have to wait. New input then wakes the task.
    #[inline]
    #[must_use]
    pub fn awaits_input(&self, cx: &Context<'_>) -> bool {
        self.state.borrow_mut().awaits_input(cx)
    }

    /// Reads once. No bytes mean that the other end, or the link, has ended.
    #[inline]
    pub fn poll_read(&mut self, cx: &Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<()> {
        let state = &mut *self.state.borrow_mut();
        if state.awaits_input(cx) {
            return Poll::Pending;
        }
        let count = buffer.remaining().min(state.input.len() - state.read);
        buffer.put_slice(&state.input[state.read..][..count]);
        state.read += count;
        let unread = state.input.len() - state.read;
        if unread == 0 {
            state.read = 0;
            state.input.clear();
            state.input.shrink_to(KEPT_CAPACITY);
        }
        if let Some(credit) = state.window.credit(unread).filter(|_| state.peer == Peer::Sends) {
            self.link.output.borrow_mut().push(self.id, Frame::Credit(credit));
        }
        Poll::Ready(())
    }

    /// Writes once.
    #[inline]
    pub fn poll_write(&mut self, cx: &Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let (state, output) = (&mut *self.state.borrow_mut(), &mut *self.link.output.borrow_mut());
        if state.peer == Peer::HasClosed || self.is_shut_down {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        let count = output.accepts(bytes.len()).min(state.credit);
        if count == 0 && !bytes.is_empty() {
            if state.credit > 0 && !std::mem::replace(&mut state.is_queued, true) {
                output.enqueue(self.state.clone(), bytes.len().min(state.credit));
            }
            state.task.wait(cx);
            return Poll::Pending;
        }
        state.credit -= count;
        output.push(self.id, Frame::Data(&bytes[..count]));
        Poll::Ready(Ok(count))
    }

    /// Waits until dropping it loses none of its output. That could happen only to the last channel, with which the link ends.
    pub fn poll_delivered(&mut self, cx: &Context<'_>) -> Poll<()> {
        let (state, output) = (&mut *self.state.borrow_mut(), &mut *self.link.output.borrow_mut());
        if state.peer == Peer::HasClosed || output.is_sent() || self.link.channels.borrow().open.len() > 1 {
            return Poll::Ready(());
        }
        if !std::mem::replace(&mut state.is_queued, true) {
            output.enqueue(self.state.clone(), 0);
        }
        state.task.wait(cx);
        Poll::Pending
    }

    /// Closes the sending side.
    pub fn shut_down(&mut self) {
        if !std::mem::replace(&mut self.is_shut_down, true) {
            self.link.output.borrow_mut().push(self.id, Frame::End);
        }
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.link.channels.borrow_mut().open.remove(&self.id);
        self.link.output.borrow_mut().push(self.id, Frame::Close);
        // The queue of the link may keep the state for a while.
        let state = &mut *self.state.borrow_mut();
        (state.input, state.task) = Default::default();
    }
}
