//! The shared link between the proxy and the primary. Its frames pass in pieces of random sizes.
//!
//! W57: a channel holds no more than a window of bytes that its reader has not taken.

use super::pair::Pair;
use std::collections::BTreeMap;
use std::task::{Context, Poll, Waker};
use tanist_link::{Link, MAX_WINDOW, Malformed, Origin, Side, Transport};
use tanist_node::SessionId;
use tanist_types::Rng;

/// One end of a channel.
struct End {
    channel: Transport,
    /// The bytes that the channel has not accepted yet.
    unsent: Vec<u8>,
    /// The numbers of the bytes that it has accepted, and that were read from it.
    written: usize,
    read: usize,
}

impl End {
    fn new(channel: tanist_link::Channel) -> End {
        End { channel: Transport::Channel(channel), unsent: Vec::new(), written: 0, read: 0 }
    }

    fn write(&mut self, cx: &mut Context<'_>) {
        let mut rest = &self.unsent[..];
        while !rest.is_empty()
            && let Poll::Ready(Ok(count)) = self.channel.poll_write(cx, rest)
        {
            rest = &rest[count..];
        }
        self.written += self.unsent.drain(..self.unsent.len() - rest.len()).len();
    }

    fn read(&mut self, cx: &mut Context<'_>, out: &mut Vec<u8>) {
        let mut buffer = [0; 4096];
        while let Poll::Ready(Ok(count @ 1..)) = self.channel.poll_read(cx, &mut buffer) {
            out.extend_from_slice(&buffer[..count]);
            self.read += count;
        }
    }
}

pub(super) struct SharedLink {
    proxy: Link,
    node: Link,
    /// The ends of each channel at the proxy and at the node.
    channels: BTreeMap<SessionId, (End, End)>,
    rng: Rng,
    /// The first rule that it has broken.
    pub(super) failure: Option<String>,
}

impl SharedLink {
    pub(super) fn new(rng: Rng) -> SharedLink {
        let (proxy, node) = (Link::new(Side::Proxy), Link::new(Side::Node));
        SharedLink { proxy, node, channels: BTreeMap::new(), rng, failure: None }
    }

    /// Opens a channel. Returns its session on the primary.
    pub(super) fn open(&mut self, pair: &mut Pair) -> SessionId {
        let (near, mut opened) = (self.proxy.open(Origin::Proxy).expect("the link is open"), Vec::new());
        while self.pass(Side::Proxy, &mut opened) {}
        let (id, (far, _)) = (pair.connect(), opened.pop().expect("the node has accepted it"));
        self.channels.insert(id, (End::new(near), End::new(far)));
        id
    }

    /// Closes a channel, with the bytes on their way.
    pub(super) fn close(&mut self, id: SessionId) {
        self.channels.remove(&id);
    }

    /// Sends bytes on a channel. The proxy reads none of the replies.
    pub(super) fn send(&mut self, id: SessionId, bytes: &[u8], pair: &mut Pair) {
        self.channels.get_mut(&id).into_iter().for_each(|(near, _)| near.unsent.extend_from_slice(bytes));
        self.settle(None, pair);
    }

    /// Reads a channel until the node has no more output for it.
    pub(super) fn receive(&mut self, id: SessionId, pair: &mut Pair) -> Vec<u8> {
        self.settle(Some(id), pair)
    }

    /// Moves bytes until only windows hold any back. Returns those that the proxy has read from the channel `read`.
    fn settle(&mut self, read: Option<SessionId>, pair: &mut Pair) -> Vec<u8> {
        let (cx, mut output) = (&mut Context::from_waker(Waker::noop()), Vec::new());
        loop {
            let mut has_moved = false;
            for (id, (near, far)) in &mut self.channels {
                let mut input = Vec::new();
                far.read(cx, &mut input);
                if !input.is_empty() {
                    pair.send(*id, &input);
                    has_moved = true;
                }
                far.unsent.extend(pair.receive(*id));
                if read == Some(*id) {
                    near.read(cx, &mut output);
                }
                [&mut *near, &mut *far].into_iter().for_each(|end| end.write(cx));
                let unread = far.written - near.read;
                if unread > MAX_WINDOW {
                    self.failure
                        .get_or_insert(format!("W57: a channel holds {unread} bytes that were not read"));
                }
            }
            if !(has_moved | self.pass(Side::Proxy, &mut Vec::new()) | self.pass(Side::Node, &mut Vec::new()))
            {
                return output;
            }
        }
    }

    /// Passes some output of one end to the other. Returns whether there was any.
    fn pass(&mut self, from: Side, opened: &mut Vec<(tanist_link::Channel, Origin)>) -> bool {
        let (from, to) =
            if from == Side::Proxy { (&self.proxy, &self.node) } else { (&self.node, &self.proxy) };
        let (limit, mut count) = (1 << self.rng.below(20), 0);
        let result = from.send(&mut Context::from_waker(Waker::noop()), |_, bytes| {
            count = bytes.len().min(limit);
            to.receive(&bytes[..count], opened).map(|()| (count, false))
        });
        if let Err(Malformed(cause)) = result {
            self.failure.get_or_insert(format!("W57: an end of the link has received {cause}"));
        }
        count > 0 && result.is_ok()
    }
}
