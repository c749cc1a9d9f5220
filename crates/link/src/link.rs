//! One end of a link, without I/O: passes the frames that arrive to their channels, and collects those that leave.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::task::{Context, Waker};

use hashbrown::HashMap;

use crate::channel::{Channel, ChannelState};
use crate::frame::{ChannelId, Decoder, Frame, MAX_DATA, Malformed, Origin};

/// A write of up to this many bytes overtakes the large ones that wait.
const SMALL_WRITE: usize = 4 << 10;
/// Large writes wait while the link has this much output, in bytes. It is the most by which they delay a small one.
const LARGE_LIMIT: usize = 128 << 10;
/// Small writes wait from here on.
const SMALL_LIMIT: usize = 1 << 20;
/// Frames without data never wait. So a node stops reading a link that has this much output, whose proxy does not read.
const READ_LIMIT: usize = 2 << 20;

/// Which end of a link this is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    /// It opens the channels.
    Proxy,
    /// It accepts them.
    Node,
}

/// The waker of a task. It is kept after its use, because the same task usually waits again.
#[derive(Debug, Default)]
pub(crate) struct Sleeper {
    waker: Option<Waker>,
    is_waiting: bool,
}

impl Sleeper {
    #[inline]
    pub(crate) fn wait(&mut self, cx: &Context<'_>) {
        self.is_waiting = true;
        if !self.waker.as_ref().is_some_and(|waker| waker.will_wake(cx.waker())) {
            self.waker = Some(cx.waker().clone());
        }
    }

    #[inline]
    pub(crate) fn wake(&mut self) {
        if std::mem::take(&mut self.is_waiting) {
            self.waker.iter().for_each(Waker::wake_by_ref);
        }
    }
}

/// The frames that the socket has not accepted yet.
#[derive(Debug, Default)]
pub(crate) struct Output {
    bytes: Vec<u8>,
    /// The socket has accepted them, but still keeps some, as TLS does.
    is_buffered: bool,
    /// The channels that wait for free space, each with the size of its write.
    waiting: VecDeque<(Rc<RefCell<ChannelState>>, usize)>,
    /// The task that writes to the socket.
    writer: Sleeper,
}

impl Output {
    #[inline]
    pub(crate) fn push(&mut self, channel: ChannelId, frame: Frame<'_>) {
        frame.put(channel, &mut self.bytes);
        self.writer.wake();
    }

    /// Returns how many bytes of a write of this size it accepts now.
    #[inline]
    pub(crate) fn accepts(&self, size: usize) -> usize {
        let limit = if size <= SMALL_WRITE { SMALL_LIMIT } else { LARGE_LIMIT };
        if self.bytes.len() < limit { size.min(MAX_DATA) } else { 0 }
    }

    pub(crate) fn is_sent(&self) -> bool {
        self.bytes.is_empty() && !self.is_buffered
    }

    pub(crate) fn enqueue(&mut self, channel: Rc<RefCell<ChannelState>>, size: usize) {
        self.waiting.push_back((channel, size));
    }
}

#[derive(Debug)]
pub(crate) struct Shared {
    side: Side,
    pub(crate) output: RefCell<Output>,
    pub(crate) channels: RefCell<Channels>,
}

#[derive(Debug, Default)]
pub(crate) struct Channels {
    pub(crate) open: HashMap<ChannelId, Rc<RefCell<ChannelState>>>,
    /// The id of the last one that was opened.
    last: Option<ChannelId>,
    has_ended: bool,
    decoder: Decoder,
}

/// One end of a link. It and its channels belong to one thread.
#[derive(Clone, Debug)]
pub struct Link(Rc<Shared>);

impl Link {
    /// Creates the end of a link whose [`HELLO`](crate::HELLO) has been accepted.
    #[must_use]
    pub fn new(side: Side) -> Link {
        Link(Rc::new(Shared { side, output: RefCell::default(), channels: RefCell::default() }))
    }

    /// Opens a channel. Returns `None` if the link has ended.
    #[must_use]
    pub fn open(&self, origin: Origin) -> Option<Channel> {
        let channels = &mut *self.0.channels.borrow_mut();
        if channels.has_ended {
            return None;
        }
        let mut ids = (1..=ChannelId::MAX).map(|step| channels.last.unwrap_or(0).wrapping_add(step));
        let id = ids.find(|id| !channels.open.contains_key(id))?;
        self.0.output.borrow_mut().push(id, Frame::Open(origin));
        Some(self.add(channels, id))
    }

    fn add(&self, channels: &mut Channels, id: ChannelId) -> Channel {
        let state = Rc::<RefCell<ChannelState>>::default();
        channels.open.insert(id, state.clone());
        channels.last = Some(id);
        Channel::new(self.0.clone(), id, state)
    }

    /// Handles bytes of the other end, and adds the channels that it opens to `opened`.
    ///
    /// # Errors
    /// If the link must end.
    pub fn receive(&self, mut input: &[u8], opened: &mut Vec<(Channel, Origin)>) -> Result<(), Malformed> {
        let channels = &mut *self.0.channels.borrow_mut();
        while let Some((id, frame)) = channels.decoder.next(&mut input)? {
            match (frame, channels.open.get(&id)) {
                (Frame::Open(origin), None) if self.0.side == Side::Node => {
                    opened.push((self.add(channels, id), origin));
                }
                (Frame::Open(_), _) => return Err(Malformed("a channel that it cannot open")),
                (frame, Some(channel)) => channel.borrow_mut().receive(frame)?,
                // This end has closed it.
                (_, None) => {}
            }
        }
        Ok(())
    }

    /// Passes the output to `write`, which returns how many bytes the socket has accepted and whether it still keeps some. More
    /// output wakes the task.
    ///
    /// # Errors
    /// That of `write`.
    pub fn send<E>(
        &self,
        cx: &mut Context<'_>,
        write: impl FnOnce(&mut Context<'_>, &[u8]) -> Result<(usize, bool), E>,
    ) -> Result<(), E> {
        let output = &mut *self.0.output.borrow_mut();
        let written;
        (written, output.is_buffered) = write(cx, &output.bytes)?;
        output.bytes.drain(..written);
        if output.bytes.is_empty() {
            output.bytes.shrink_to(2 * LARGE_LIMIT);
        }
        output.writer.wait(cx);
        // Only as many are woken as can write. If they no longer do, the next call wakes more.
        let (mut free, waiting) = (LARGE_LIMIT.saturating_sub(output.bytes.len()), output.waiting.len());
        if written > 0 || output.is_sent() {
            while free > 0
                && let Some((channel, size)) = output.waiting.pop_front()
            {
                channel.borrow_mut().leave_queue();
                free = free.saturating_sub(size);
            }
        }
        if (1..waiting).contains(&output.waiting.len()) {
            output.writer.wake();
        }
        Ok(())
    }

    /// Returns whether more input may be passed to [`Link::receive`]. If not, that changes only with [`Link::send`].
    #[must_use]
    pub fn may_receive(&self) -> bool {
        self.0.side == Side::Proxy || self.0.output.borrow().bytes.len() < READ_LIMIT
    }

    /// Returns whether all channels are closed; a node waits for the first one. Both ends then close the socket, so that a node never
    /// has more links than clients.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        let channels = self.0.channels.borrow();
        channels.open.is_empty() && (channels.last.is_some() || self.0.side == Side::Proxy)
    }

    /// Handles the end of the socket. The channels can still read what has arrived.
    pub fn end(&self) {
        let channels = &mut *self.0.channels.borrow_mut();
        channels.has_ended = true;
        channels.open.values().for_each(|channel| channel.borrow_mut().close());
    }
}
