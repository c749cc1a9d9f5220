//! One connection of the bus: its input, and its stage.

use crate::message::{Message, Purpose};
use crate::proof::Party;
use bytes::Bytes;
use tanist_resp::{Batch, Limits};
use tanist_types::{Mono, NodeId, UnixMs};

/// Maximum size in bytes of a message before the handshake has ended.
const MAX_GREETING: usize = 1024;
/// Maximum size in bytes of any other message but `PUBLISH`. A record with 16,384 ranges of slots has a third of it.
const MAX_CONTROL_MESSAGE: usize = 1 << 20;
/// Maximum number of words of a message.
const MAX_WORDS: usize = 32;

/// What a connection waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Stage {
    /// This node has dialed. It expects this node at the other end, or any one if it meets.
    Challenge(Purpose, Option<NodeId>),
    /// This node has dialed, and has sent its proof.
    Welcome(Purpose, Party),
    /// This node has accepted the connection.
    Hello,
    /// The handshake has ended.
    Open(Purpose, Party),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Direction {
    Dialed,
    Accepted,
}

/// The two addresses of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ends {
    /// The address of this node.
    pub local: std::net::IpAddr,
    /// The address of the other one.
    pub remote: std::net::IpAddr,
}

#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) direction: Direction,
    pub(crate) stage: Stage,
    /// This end.
    pub(crate) own: Party,
    /// The local address, once the connection exists.
    pub(crate) local: Option<std::net::IpAddr>,
    /// The address that a dialed connection has reached.
    pub(crate) remote: Option<std::net::IpAddr>,
    pub(crate) created: UnixMs,
    /// When it is closed, unless the awaited message arrives before.
    pub(crate) deadline: Mono,
    /// Published messages that wait for the handshake, and their total size.
    pub(crate) queued: (Vec<Bytes>, usize),
    input: Vec<u8>,
    /// Number of bytes of `input` that were parsed.
    consumed: usize,
    batch: Batch,
}

impl Link {
    pub(crate) fn new(
        direction: Direction,
        stage: Stage,
        own: Party,
        created: UnixMs,
        deadline: Mono,
    ) -> Link {
        let (input, batch, queued) = (Vec::new(), Batch::new(), (Vec::new(), 0));
        Link {
            direction,
            stage,
            own,
            local: None,
            remote: None,
            created,
            deadline,
            queued,
            input,
            consumed: 0,
            batch,
        }
    }

    /// Returns the node at the other end and the purpose, as far as they are known.
    pub(crate) fn peer(&self) -> Option<(NodeId, Purpose)> {
        match self.stage {
            Stage::Challenge(purpose, expected) => Some((expected?, purpose)),
            Stage::Welcome(purpose, other) | Stage::Open(purpose, other) => Some((other.node, purpose)),
            Stage::Hello => None,
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        matches!(self.stage, Stage::Open(..))
    }

    pub(crate) fn append(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
    }

    /// Returns the next complete message. The error is why the connection must be closed.
    pub(crate) fn next_message(&mut self, max_payload: usize) -> Result<Option<Message>, &'static str> {
        let max_size = match self.stage {
            Stage::Open(Purpose::Messages, _) => max_payload.saturating_mul(2).saturating_add(MAX_GREETING),
            Stage::Open(..) => MAX_CONTROL_MESSAGE,
            _ => MAX_GREETING,
        };
        let limits =
            Limits { max_multibulk: MAX_WORDS, max_bulk: max_size, max_inline: 32, unauthenticated: false };
        let input = &self.input[self.consumed..];
        match input.first() {
            None | Some(b'*') => {}
            Some(b'R') => return Err(super::FOREIGN),
            Some(_) => return Err("it does not use the protocol of the cluster bus"),
        }
        let progress = self
            .batch
            .parse_multibulk(input, &limits, 1)
            .map_err(|_| "its message is malformed or too large")?;
        if progress.commands == 0 {
            self.input.drain(..std::mem::take(&mut self.consumed));
            if self.input.is_empty() {
                self.input.shrink_to(MAX_GREETING);
            }
            return if self.input.len() > max_size { Err("its message is too large") } else { Ok(None) };
        }
        self.consumed += progress.consumed;
        Message::parse(self.batch.args(0, input)).map(Some).ok_or("its message is malformed")
    }
}
