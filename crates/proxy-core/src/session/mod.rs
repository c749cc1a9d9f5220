//! One client, and its connection to whichever node is the primary.

use crate::buffer::Buffer;
use crate::confirmations::Confirmations;
use crate::replies::Replies;
use crate::requests::{Requests, Settings};
use crate::suspicion::{Probation, Suspects};
use crate::units::{Outcome, Routed, Unit};
use std::collections::VecDeque;
use std::time::Duration;
use tanist_protocol::session::{
    Attach, Checkpoint, ClientId, Confirm, Frame, Further, HEADER, HOLD, Place, Progress, Rejection, Resume,
    Token, put_confirmation,
};
use tanist_types::{LogPos, Mono, ReplId, ShardId};

/// A client that has waited for so long may have given up. Its commands must not run after those of its next connection.
pub(crate) const PATIENCE: Duration = Duration::from_millis(500);
/// With so many bytes that wait for one side, nothing more is read from the other.
pub(crate) const MAX_WAITING: usize = 64 << 10;
/// While commands are unanswered, so many bytes are read for a client that does not read, because a write may wait for that.
/// One that cannot send either gets as much as the proxy has memory for.
const MAX_READ_AHEAD: usize = 4 << 20;
/// How a node refuses a connection: because of `maxclients`, and in protected mode. A new client gets these, and a resumed one waits.
const REFUSALS: [&[u8]; 2] = [b"-ERR max", b"-DENIED"];

/// Why a connection to a node must be closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Interruption {
    /// It has failed, or another node has become the primary.
    Lost,
    /// The node does not serve the session.
    Rejected(Rejection),
    /// The node would serve it, but it must not continue.
    Ended(End),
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
    /// One of its unanswered requests has stalled or crashed a primary.
    FatalRequest,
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
    /// It sends nothing more, and has left after a wait, as a library does at its timeout. No application gets the later replies.
    Abandoned,
}

impl Input {
    fn has_ended(self) -> bool {
        matches!(self, Input::Ended | Input::Abandoned)
    }
}

/// A change that counts when its unit is complete.
#[derive(Debug)]
enum Change {
    State { key: Vec<u8>, command: Vec<u8> },
    Blocked(Vec<u8>),
    Place(Place),
    Ask,
    Bounced { is_skipped: bool },
    Slots(Vec<u8>),
}

/// The state of one client. The shell connects to the primary, passes on what both sides send, and writes what the session has for them.
#[derive(Debug)]
pub struct Session {
    token: Token,
    routed: Option<Routed>,
    link: Link,
    requests: Requests,
    replies: Replies,
    for_node: Buffer,
    changes: Vec<Change>,
    stream: Confirmations,
    last: Checkpoint,
    /// When the client has last sent a command while none was unanswered, and when the last reply has arrived.
    asked_at: Mono,
    answered_at: Mono,
    /// Its id, once a node has accepted it.
    client_id: Option<ClientId>,
    probation: Probation,
    /// Number of replies that have arrived after the client has abandoned them.
    abandoned: usize,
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
            routed: None,
            link: Link::None,
            requests: Requests::new(),
            replies: Replies::default(),
            for_node: Buffer::default(),
            changes: Vec::new(),
            stream: Confirmations::default(),
            last: Checkpoint { progress: Progress::None, modes: 0, position: LogPos::ZERO },
            asked_at: now,
            answered_at: Mono::ZERO,
            client_id: None,
            probation: Probation::default(),
            abandoned: 0,
            seen: None,
            held_since: Some(now),
            input: Input::Open,
        }
    }

    /// Creates a session with one shard of a cluster. Its output is taken with [`Session::next_unit`].
    pub(crate) fn with_shard(token: Token, shard: ShardId, now: Mono) -> Session {
        Session {
            routed: Some(Routed { shard, units: VecDeque::new(), idle_for: None }),
            ..Session::new(token, now)
        }
    }

    pub(crate) fn next_unit(&mut self) -> Option<Unit> {
        self.routed.as_mut()?.units.pop_front()
    }

    /// Returns the `timeout` of the node once, after that has reported the session as idle.
    pub(crate) fn take_idle_time(&mut self) -> Option<Duration> {
        self.routed.as_mut()?.idle_for.take()
    }

    pub(crate) fn settings(&self) -> Settings {
        self.requests.settings()
    }

    pub(crate) fn is_blocked(&self) -> bool {
        self.requests.is_blocked()
    }

    /// Handles bytes of the client.
    pub fn client_sent(&mut self, mut bytes: &[u8], now: Mono) {
        if !self.requests.has_unanswered() {
            self.asked_at = now;
        }
        let out = self.for_node.back();
        if self.link != Link::Detached {
            let boundary = self.requests.push(bytes);
            if self.link != Link::Attached {
                return;
            }
            if let Some(at) = boundary.filter(|at| *at < bytes.len())
                && let Some(received) = self.stream.before_command()
            {
                out.extend_from_slice(&bytes[..at]);
                put_confirmation(out, received);
                bytes = &bytes[at..];
            }
        }
        out.extend_from_slice(bytes);
    }

    /// Handles the end of the client's input. It may still read its replies.
    ///
    /// Commands that wait for the next primary are dropped, because the client may have repeated them. If some may have run, the
    /// session lasts until that primary has returned their replies, so that they are counted.
    ///
    /// # Errors
    /// If the session ends.
    pub fn client_ended(&mut self, now: Mono) -> Result<(), End> {
        let is_waiting = self.seen.is_some() && !self.is_attached();
        let has_waited = is_waiting || now.since(self.asked_at.max(self.answered_at)) >= PATIENCE;
        self.input = if has_waited { Input::Abandoned } else { Input::Ended };
        let continues = self.is_new(now) || self.is_attached() || self.requests.repeated() > 0;
        if continues { Ok(()) } else { Err(End::Finished) }
    }

    /// Handles a new connection to the primary.
    pub fn connected(&mut self, now: Mono) {
        let (received, unanswered) = (self.stream.received, self.requests.repeated());
        let waited = self.waited(now);
        let resume =
            self.seen.map(|(history, position)| Resume { received, unanswered, history, position, waited });
        let shard = self.routed.as_ref().map(|routed| routed.shard);
        Attach { token: self.token, resume, shard }.put(self.for_node.back());
        self.link = Link::Attaching;
    }

    /// Handles bytes of the node.
    ///
    /// # Errors
    /// If the shell must close that connection, and call [`Session::disconnected`].
    pub fn node_sent(
        &mut self,
        mut bytes: &[u8],
        suspects: &Suspects,
        now: Mono,
    ) -> Result<(), Interruption> {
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
                Frame::Place(place) => self.changes.push(Change::Place(place)),
                Frame::Ask => self.changes.push(Change::Ask),
                Frame::Bounced(error) => self.changes.push(Change::Bounced { is_skipped: error.is_empty() }),
                Frame::Slots(slots) => self.changes.push(Change::Slots(slots.into())),
                Frame::Idle(seconds) => {
                    self.routed
                        .iter_mut()
                        .for_each(|it| it.idle_for = Some(Duration::from_secs(seconds.into())));
                }
                Frame::Checkpoint(checkpoint) => self.complete_unit(checkpoint, now),
                Frame::Attached { history, end, client } if self.link == Link::Attaching => {
                    self.check_repetition(history, suspects, now).map_err(Interruption::Ended)?;
                    self.client_id = Some(client);
                    self.attached((history, end), now)?
                }
                Frame::Rejected(why) => return Err(Interruption::Rejected(why)),
                Frame::Detached => self.detach(),
                Frame::Data(_) | Frame::Attached { .. } => return Err(unexpected),
            }
        }
        self.replies.push_plain(bytes);
        Ok(())
    }

    fn detach(&mut self) {
        (self.link, self.requests, self.held_since) = (Link::Detached, Requests::new(), None);
    }

    fn complete_unit(&mut self, checkpoint: Checkpoint, now: Mono) {
        self.stream.add(self.replies.complete_unit(), now);
        let is_answered = checkpoint.progress != Progress::None;
        let mut outcome =
            if is_answered { Outcome::Answered { slots: Vec::new() } } else { Outcome::Pending };
        for change in std::mem::take(&mut self.changes) {
            match change {
                Change::State { key, command } => self.requests.set_state(key, command),
                Change::Blocked(replacement) => {
                    self.requests.note_blocked(replacement, now);
                    self.stream.set_awaited(false);
                }
                Change::Place(place) => self.requests.note_place(place),
                Change::Ask => self.stream.set_awaited(true),
                Change::Bounced { is_skipped } => {
                    outcome = Outcome::Bounced { is_skipped, blocked: self.requests.take_blocked() }
                }
                Change::Slots(slots) => outcome = Outcome::Answered { slots },
            }
        }
        let has_run = is_answered && !matches!(outcome, Outcome::Bounced { .. });
        if let Some(routed) = &mut self.routed {
            let (data, is_logged_in) =
                (self.replies.released().to_vec(), checkpoint.modes & Checkpoint::AUTHENTICATED != 0);
            self.replies.consume(data.len());
            routed.units.push_back(Unit {
                data,
                outcome: if is_answered { outcome } else { Outcome::Pending },
                is_logged_in,
            });
        }
        self.requests.advance(checkpoint.progress);
        self.probation = self.probation.after_checkpoint(checkpoint.progress);
        if is_answered {
            self.answered_at = now;
            self.stream.set_awaited(false);
            self.abandoned += usize::from(has_run && self.input == Input::Abandoned);
        }
        self.last = checkpoint;
        self.seen.iter_mut().for_each(|(_, position)| *position = checkpoint.position.max(*position));
        if self.link == Link::Attached {
            self.held_since = None;
        }
    }

    /// Decides whether the unanswered commands may go to the primary with this replication id.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn check_repetition(&mut self, history: ReplId, suspects: &Suspects, now: Mono) -> Result<(), End> {
        let Some((former, _)) = self.seen else { return Ok(()) };
        if self.input.has_ended() {
            return Err(End::Finished);
        }
        if former == history || self.requests.repeated() == 0 {
            return Ok(());
        }
        let is_reported =
            self.client_id.is_some_and(|client| suspects.contains(client, self.answered_at, now));
        if is_reported || self.probation != Probation::Off {
            return Err(End::FatalRequest);
        }
        if !self.requests.is_blocked() {
            self.probation = Probation::Sent;
        }
        Ok(())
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
        let received = self.stream.take();
        self.stream.set_awaited(false);
        let (confirm, out) =
            (Confirm { token: self.token, received, further: Further::Soon }, self.for_node.back());
        match self.routed {
            None => confirm.put(out),
            Some(_) => confirm.put_for_shard(out),
        }
        self.for_node.back().extend(commands);
        self.link = Link::Attached;
        Ok(())
    }

    /// Handles the end of the connection to the node, or of an attempt to connect.
    ///
    /// # Errors
    /// If the session ends. Otherwise the shell connects again.
    pub fn disconnected(&mut self, why: Interruption, now: Mono) -> Result<(), End> {
        let link = std::mem::replace(&mut self.link, Link::None);
        if link == Link::Attached && why != Interruption::Rejected(Rejection::SharedLink) {
            self.requests.note_sent();
        }
        (self.for_node, self.changes) = Default::default();
        self.probation = self.probation.after_disconnection(why != Interruption::Lost);
        let (is_whole, since) = (self.replies.discard_unit(), *self.held_since.get_or_insert(now));
        if self.input == Input::Ended && self.seen.is_some() {
            self.input = Input::Abandoned;
        }
        let may_continue = matches!(
            why,
            Interruption::Lost | Interruption::Rejected(Rejection::Unavailable | Rejection::SharedLink)
        );
        let awaits_replies =
            may_continue && is_whole && self.requests.repeated() > 0 && now.since(since) < HOLD;
        match why {
            Interruption::Rejected(Rejection::Unsupported) if self.seen.is_none() => Err(End::NeedsPlain),
            _ if link == Link::Detached || self.input.has_ended() && !awaits_replies => Err(End::Finished),
            Interruption::Ended(end) => Err(end),
            Interruption::Rejected(why) if !may_continue => Err(End::Broken(why)),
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

    /// Returns whether it has been served before, and waits for a primary now.
    #[must_use]
    pub fn is_resuming(&self) -> bool {
        self.seen.is_some() && self.held_since.is_some()
    }

    /// Returns when the shell must call [`Session::take_confirmation`].
    #[must_use]
    pub fn confirmation_due(&self) -> Option<Mono> {
        self.stream.due().filter(|_| self.link == Link::Attached)
    }

    /// Returns the confirmation for the proxy's own connection to the primary.
    pub fn take_confirmation(&mut self, now: Mono) -> Confirm {
        let (received, further) = self.stream.on_link(now);
        Confirm { token: self.token, received, further }
    }

    /// Returns whether a write waits for that confirmation. If the shell cannot send it, resuming the session has the same effect.
    #[must_use]
    pub fn is_write_waiting(&self) -> bool {
        self.stream.is_awaited()
    }

    /// Returns the confirmation for the end of the session, if a node may keep anything for it.
    #[must_use]
    pub fn last_confirmation(&self) -> Option<Confirm> {
        self.client_id.map(|_| Confirm {
            token: self.token,
            received: self.stream.received,
            further: Further::Never,
        })
    }

    /// Returns the number of commands that have run although their client had stopped waiting for them.
    #[must_use]
    pub fn abandoned_replies(&self) -> usize {
        self.abandoned
    }

    /// Returns the bytes to write to the client.
    #[must_use]
    pub fn for_client(&self) -> &[u8] {
        self.replies.released()
    }

    /// Records that so many of them were written.
    pub fn wrote_to_client(&mut self, count: usize) {
        self.replies.consume(count);
        if count > 0 {
            self.stream.note_read();
        }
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

    /// Returns whether the shell should read from the node. It reads further ahead if the proxy `has_memory`.
    pub fn wants_replies(&mut self, has_memory: bool, now: impl FnOnce() -> Mono) -> bool {
        let can_send = self.for_node.len() < MAX_WAITING;
        let limit = match (has_memory && self.requests.has_unanswered(), can_send) {
            (false, _) => MAX_WAITING,
            (true, true) => MAX_READ_AHEAD,
            (true, false) => usize::MAX,
        };
        let has_room = self.for_client().len() < limit || self.held_since.is_some();
        if !has_room && self.requests.has_unanswered() {
            self.stream.note_unread(can_send, now);
        }
        has_room
    }

    /// Returns whether the node has all input that it will get, so that the shell closes its sending side.
    #[must_use]
    pub fn has_sent_all(&self) -> bool {
        self.input.has_ended() && self.is_attached() && self.for_node.len() == 0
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

    /// Returns how many bytes the argument or the reply that is arriving will need. Before a node serves it, that counts as none.
    #[must_use]
    pub fn announced(&self) -> u64 {
        if self.is_attached() { self.requests.announced().max(self.replies.announced()) } else { 0 }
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
mod tests;
