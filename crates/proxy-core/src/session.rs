//! One client, and its connection to whichever node is the primary.

use crate::buffer::Buffer;
use crate::replies::Replies;
use crate::requests::Requests;
use std::time::Duration;
use tanist_protocol::session::{
    Attach, Checkpoint, Frame, HEADER, Progress, Rejection, Resume, Token, put_confirmation,
};
use tanist_types::{LogPos, Mono, ReplId};

/// For how long a client waits for a primary.
pub const HOLD: Duration = Duration::from_secs(30);
/// A client that has waited for so long may have given up. Its commands must not run after those of its next connection.
const PATIENCE: Duration = Duration::from_millis(500);
/// With so many bytes that wait for one side, nothing more is read from the other.
const MAX_WAITING: usize = 64 << 10;
/// How a node refuses a connection: because of `maxclients`, and in protected mode. A new client gets these, and a resumed one waits.
const REFUSALS: [&[u8]; 2] = [b"-ERR max", b"-DENIED"];

/// Why a connection to a node must be closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Interruption {
    /// It has failed, or another node has become the primary.
    Lost,
    /// The node does not serve the session.
    Rejected(Rejection),
}

/// Why a session ends. The client still gets [`Session::for_client`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    /// The client has left, or its connection has ended as it would without a proxy.
    Finished,
    /// No command was sent, and the node keeps no sessions. A plain connection can begin with [`Session::unsent_requests`].
    NeedsPlain,
    /// No primary has served it for [`HOLD`].
    NoPrimary,
    /// It cannot continue without an error or a repeated write.
    Broken(Rejection),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Link {
    None,
    /// PS3: no command is sent before the node has replied, so that a late `ATTACH` has none behind it.
    Attaching,
    Attached,
    /// The bytes pass unchanged, until the connection ends.
    Detached,
}

/// Whether the client is read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Input {
    Open,
    /// Not until it has a primary, for lack of memory. So it may have left unnoticed.
    Suspended,
    /// It sends nothing more.
    Ended,
}

/// A change that counts when its unit is complete.
#[derive(Debug)]
enum Change {
    State { key: Vec<u8>, command: Vec<u8> },
    Blocked(Vec<u8>),
}

/// The state of one client. The shell connects to the primary, passes on what both sides send, and writes what the session has for them.
#[derive(Debug)]
pub struct Session {
    token: Token,
    link: Link,
    requests: Requests,
    replies: Replies,
    for_node: Buffer,
    changes: Vec<Change>,
    /// The length of the complete units, and the part of it that was confirmed to the node.
    received: u64,
    confirmed: u64,
    last: Checkpoint,
    /// What the client may have seen of the log; `None` before the first attachment.
    seen: Option<(ReplId, LogPos)>,
    /// Since when no node has served it.
    held_since: Option<Mono>,
    input: Input,
}

impl Session {
    /// Creates the session of a new client. The token must be unpredictable.
    #[must_use]
    pub fn new(token: Token, now: Mono) -> Session {
        Session {
            token,
            link: Link::None,
            requests: Requests::new(),
            replies: Replies::default(),
            for_node: Buffer::default(),
            changes: Vec::new(),
            received: 0,
            confirmed: 0,
            last: Checkpoint { progress: Progress::None, modes: 0, position: LogPos::ZERO },
            seen: None,
            held_since: Some(now),
            input: Input::Open,
        }
    }

    /// Handles bytes of the client.
    pub fn client_sent(&mut self, mut bytes: &[u8]) {
        let out = self.for_node.back();
        if self.link != Link::Detached {
            let boundary = self.requests.push(bytes);
            if self.link != Link::Attached {
                return;
            }
            if let Some(at) = boundary.filter(|at| *at < bytes.len() && self.confirmed < self.received) {
                out.extend_from_slice(&bytes[..at]);
                put_confirmation(out, self.received);
                (bytes, self.confirmed) = (&bytes[at..], self.received);
            }
        }
        out.extend_from_slice(bytes);
    }

    /// Handles the end of the client's input. It may still read its replies.
    ///
    /// # Errors
    /// If its commands wait for the next primary. They are dropped, because the client may have repeated them.
    pub fn client_ended(&mut self, now: Mono) -> Result<(), End> {
        self.input = Input::Ended;
        if self.is_new(now) || self.is_attached() { Ok(()) } else { Err(End::Finished) }
    }

    /// Handles a new connection to the primary.
    pub fn connected(&mut self, now: Mono) {
        let (received, unanswered) = (self.received, self.requests.repeated());
        let waited = self.waited(now);
        let resume =
            self.seen.map(|(history, position)| Resume { received, unanswered, history, position, waited });
        Attach { token: self.token, resume }.put(self.for_node.back());
        self.link = Link::Attaching;
    }

    /// Handles bytes of the node.
    ///
    /// # Errors
    /// If the shell must close that connection, and call [`Session::disconnected`].
    pub fn node_sent(&mut self, mut bytes: &[u8], now: Mono) -> Result<(), Interruption> {
        let is_refusal =
            || self.replies.is_between_units() && REFUSALS.iter().any(|start| bytes.starts_with(start));
        if self.link == Link::Attaching && is_refusal() {
            if self.seen.is_some() {
                return Err(Interruption::Rejected(Rejection::Unavailable));
            }
            self.detach();
        }
        let unexpected = Interruption::Rejected(Rejection::Unsupported);
        while self.link != Link::Detached {
            let Some(raw) = self.replies.next(&mut bytes).map_err(|_| unexpected)? else { return Ok(()) };
            match Frame::parse(raw[0], &raw[HEADER..]).ok_or(unexpected)? {
                Frame::State { key, command } => {
                    self.changes.push(Change::State { key: key.into(), command: command.into() })
                }
                Frame::Blocked(command) => self.changes.push(Change::Blocked(command.into())),
                Frame::Checkpoint(checkpoint) => self.complete_unit(checkpoint, now),
                Frame::Attached(history, end) if self.link == Link::Attaching => {
                    self.attached((history, end), now)?
                }
                Frame::Rejected(why) => return Err(Interruption::Rejected(why)),
                Frame::Detached => self.detach(),
                Frame::Data(_) | Frame::Attached(..) => return Err(unexpected),
            }
        }
        self.replies.push_plain(bytes);
        Ok(())
    }

    fn detach(&mut self) {
        (self.link, self.requests, self.held_since) = (Link::Detached, Requests::new(), None);
    }

    fn complete_unit(&mut self, checkpoint: Checkpoint, now: Mono) {
        self.received += self.replies.complete_unit();
        for change in std::mem::take(&mut self.changes) {
            match change {
                Change::State { key, command } => self.requests.set_state(key, command),
                Change::Blocked(replacement) => self.requests.note_blocked(replacement, now),
            }
        }
        self.requests.advance(checkpoint.progress);
        self.last = checkpoint;
        self.seen.iter_mut().for_each(|(_, position)| *position = checkpoint.position.max(*position));
        if self.link == Link::Attached {
            self.held_since = None;
        }
    }

    fn attached(&mut self, log: (ReplId, LogPos), now: Mono) -> Result<(), Interruption> {
        self.replies.discard_unit();
        if self.input != Input::Open && self.waited(now) >= PATIENCE {
            return Err(Interruption::Rejected(Rejection::UnknownOutcome));
        }
        if self.input == Input::Suspended {
            self.input = Input::Open;
        }
        let commands = if self.seen.replace(log).is_some() {
            self.requests
                .resumption(self.last, now)
                .ok_or(Interruption::Rejected(Rejection::UnknownOutcome))?
        } else {
            self.held_since = None;
            self.requests.kept().to_vec()
        };
        self.for_node.back().extend(commands);
        (self.link, self.confirmed) = (Link::Attached, self.received);
        Ok(())
    }

    /// Handles the end of the connection to the node, or of an attempt to connect.
    ///
    /// # Errors
    /// If the session ends. Otherwise the shell connects again.
    pub fn disconnected(&mut self, why: Interruption, now: Mono) -> Result<(), End> {
        let link = std::mem::replace(&mut self.link, Link::None);
        if link == Link::Attached {
            self.requests.note_sent();
        }
        (self.for_node, self.changes) = Default::default();
        let (is_whole, since) = (self.replies.discard_unit(), *self.held_since.get_or_insert(now));
        match why {
            Interruption::Rejected(Rejection::Unsupported) if self.seen.is_none() => Err(End::NeedsPlain),
            _ if link == Link::Detached || self.input == Input::Ended => Err(End::Finished),
            Interruption::Rejected(why) if why != Rejection::Unavailable => Err(End::Broken(why)),
            _ if !is_whole => Err(End::Broken(Rejection::UnknownOutcome)),
            _ if now.since(since) >= HOLD => Err(End::NoPrimary),
            _ => Ok(()),
        }
    }

    /// Returns when the shell must give up its attempt, if the client waits for a primary.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        self.held_since.map(|since| since + HOLD)
    }

    /// Returns the bytes to write to the client.
    #[must_use]
    pub fn for_client(&self) -> &[u8] {
        self.replies.released()
    }

    /// Records that so many of them were written.
    pub fn wrote_to_client(&mut self, count: usize) {
        self.replies.consume(count);
    }

    /// Returns the bytes to write to the node.
    #[must_use]
    pub fn for_node(&self) -> &[u8] {
        self.for_node.as_slice()
    }

    /// Records that so many of them were written.
    pub fn wrote_to_node(&mut self, count: usize) {
        self.for_node.consume(count);
    }

    /// Returns whether the shell should read from the client. That does not depend on replies, because a client may send a long
    /// pipeline before it reads any. A client without a primary is read too, because only that shows whether it has left.
    #[must_use]
    pub fn wants_requests(&self, now: impl FnOnce() -> Mono) -> bool {
        // The first attachment usually takes no time, and a bulk load must not fill the memory before it.
        let is_early = !self.is_attached() && self.buffered() >= MAX_WAITING && self.is_new(now());
        self.input == Input::Open && self.for_node.len() < MAX_WAITING && !is_early
    }

    /// Returns whether the shell should read from the node.
    #[must_use]
    pub fn wants_replies(&self) -> bool {
        self.for_client().len() < MAX_WAITING || self.held_since.is_some()
    }

    /// Returns whether the node has all input that it will get, so that the shell closes its sending side.
    #[must_use]
    pub fn has_sent_all(&self) -> bool {
        self.input == Input::Ended && self.is_attached() && self.for_node.len() == 0
    }

    /// Returns whether closing the connection would interrupt nothing but a wait.
    #[must_use]
    pub fn is_at_rest(&self) -> bool {
        self.requests.is_at_rest()
    }

    /// Returns what the client has sent, after [`End::NeedsPlain`].
    #[must_use]
    pub fn unsent_requests(&self) -> &[u8] {
        self.requests.kept()
    }

    /// Returns the number of bytes of requests and replies that it keeps.
    #[must_use]
    pub fn buffered(&self) -> usize {
        self.requests.memory() + self.replies.len() + self.for_node.len()
    }

    /// Stops keeping the requests and the reply that are on their way. A failover before they are through closes the connection.
    pub fn shed(&mut self) {
        if self.is_attached() {
            self.requests.shed();
            self.replies.shed();
        } else if self.input == Input::Open {
            self.input = Input::Suspended;
        }
    }

    fn is_new(&self, now: Mono) -> bool {
        self.seen.is_none() && self.waited(now) < PATIENCE
    }

    fn waited(&self, now: Mono) -> Duration {
        now.since(self.held_since.unwrap_or(now))
    }

    /// Returns whether the commands of the client go to a node.
    #[must_use]
    pub fn is_attached(&self) -> bool {
        matches!(self.link, Link::Attached | Link::Detached)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attach(session: &mut Session, now: Mono) -> Result<(), Interruption> {
        let mut reply = Vec::new();
        Frame::Attached(ReplId::from_bytes([0; 20]), LogPos::ZERO).put(&mut reply);
        session.connected(now);
        session.node_sent(&reply, now)
    }

    /// Returns a session with a large request and no primary.
    fn held(was_attached: bool) -> Session {
        let mut session = Session::new(Token::from_bytes([0; 20]), Mono::ZERO);
        if was_attached {
            attach(&mut session, Mono::ZERO).unwrap();
            session.disconnected(Interruption::Lost, Mono::ZERO).unwrap();
        }
        session.client_sent(&b"*1\r\n$4\r\nPING\r\n".repeat(10_000));
        session
    }

    #[test]
    fn requests_of_a_client_that_may_have_left_never_reach_the_next_primary() {
        for was_attached in [false, true] {
            let (mut read, mut unread) = (held(was_attached), held(was_attached));
            assert_eq!(read.wants_requests(|| Mono::ZERO), was_attached);
            assert!(read.wants_requests(|| Mono::ZERO + PATIENCE));
            assert_eq!(read.client_ended(Mono::ZERO + PATIENCE), Err(End::Finished));
            unread.shed();
            assert!(!unread.wants_requests(|| Mono::ZERO + PATIENCE));
            assert!(attach(&mut unread, Mono::ZERO + PATIENCE).is_err());
        }
    }

    #[test]
    fn half_closed_new_client_is_served_only_by_a_prompt_attachment() {
        for (delay, is_served) in [(PATIENCE / 2, true), (PATIENCE, false)] {
            let mut session = held(false);
            session.client_ended(Mono::ZERO).unwrap();
            assert_eq!(attach(&mut session, Mono::ZERO + delay).is_ok(), is_served);
            assert_eq!(session.for_node().ends_with(b"PING\r\n"), is_served);
        }
    }

    #[test]
    fn memory_of_unanswered_commands_is_counted_and_freed() {
        let mut session = held(false);
        attach(&mut session, Mono::ZERO).unwrap();
        session.wrote_to_node(session.for_node().len());
        assert_eq!(session.buffered(), 10_000 * (14 + 8));
        session.shed();
        assert_eq!(session.buffered(), 8);
    }
}
