//! The replica's side of the link to its primary: connect, handshake, `PSYNC`, snapshot, log.
//!
//! The whole handshake is sent at once and `PSYNC` after its replies: two round trips instead of one per command.
//! (Redis refuses a `PSYNC` while it still has replies to send.) [`PrimaryLink::receive`] turns bytes into [`Incoming`]
//! items, which the node handles in order.
//!
//! Primaries before Redis 2.8 do not support `PSYNC`: they are sent `SYNC` when they refuse it, as Redis does.
//!
//! Invariants (`docs/internals/invariants.md`):
//! - R1/R3: no acknowledgement is sent before [`PrimaryLink::attached`].
//! - I-PL1: log bytes are passed on only after `+CONTINUE` or a completely loaded snapshot.
//!
//! The end mark of a snapshot is searched only at the end of each piece: Redis, Valkey and Tanist send nothing after it
//! before the replica's first acknowledgement.

mod handshake;
#[cfg(test)]
mod tests;

pub use handshake::Handshake;

use crate::wire::{self, Ack, PrimaryState, PsyncReply, PsyncRequest};
use handshake::{Expect, handshake_commands};
use std::borrow::Cow;
use std::collections::VecDeque;
use std::time::Duration;
use tanist_protocol::SyncRefusal;
use tanist_rdb::Unpacker;
use tanist_types::{Epoch, LogPos, Mono};

/// State of the link, named after the event that it waits for.
#[derive(Clone, PartialEq, Eq, Debug)]
enum State {
    /// The time of the next attempt.
    Retry { at: Mono },
    /// The connection.
    Connect { since: Mono },
    /// The replies to the handshake.
    Replies { expected: VecDeque<Expect>, request: PsyncRequest },
    /// The first line of the snapshot, with its length or end mark.
    SnapshotHead,
    /// The rest of the snapshot: `left` bytes.
    SnapshotBytes { left: u64 },
    /// The rest of the snapshot up to `mark`. `held` are the last bytes, which may be part of the mark.
    SnapshotMark { mark: [u8; 40], held: Vec<u8> },
    /// The node to load the snapshot.
    Load,
    /// Log entries.
    Stream,
}

/// A received item, for the node to handle in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Incoming<'b> {
    /// Partial resync. The node checks `primary` before anything else.
    Continue {
        /// The primary's current replication id, if sent.
        id: Option<tanist_types::ReplId>,
        /// Only from Tanist primaries.
        primary: Option<PrimaryState>,
    },
    /// Full resync. The node checks `primary` before anything else.
    FullSync {
        /// Replication id of the snapshot.
        id: tanist_types::ReplId,
        /// Log position of the snapshot.
        pos: tanist_types::LogPos,
        /// Only from Tanist primaries.
        primary: Option<PrimaryState>,
    },
    /// The logs are equal only up to this position: call [`PrimaryLink::name_tail`].
    Fork(LogPos),
    /// Like `FullSync`, for a snapshot of only the keys that either log has changed since the fork.
    Difference {
        /// Replication id of the snapshot.
        id: tanist_types::ReplId,
        /// Log position of the snapshot.
        pos: LogPos,
        /// The state of the primary.
        primary: Option<PrimaryState>,
    },
    /// The primary refused `PSYNC` with this reply and is sent `SYNC` next. The snapshot that follows has no
    /// replication id.
    PlainSync(String),
    /// Size of the snapshot, if the primary sent it.
    SnapshotSize(Option<u64>),
    /// Send these bytes.
    Send(Vec<u8>),
    /// Bytes of the snapshot.
    Snapshot(Cow<'b, [u8]>),
    /// The snapshot is complete: load it, then call [`PrimaryLink::loaded`].
    SnapshotEnd,
    /// Bytes of the log.
    Stream(Cow<'b, [u8]>),
    /// The link has failed: close it. [`PrimaryLink::closed`] schedules the next attempt.
    Failed(LinkFault),
}

/// Why a link to the primary failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LinkFault {
    /// The connection was refused, reset or ended.
    #[error("connection lost: {0}")]
    Connection(String),
    /// The primary sent nothing for `repl-timeout`.
    #[error("timeout: the primary sent nothing for repl-timeout")]
    Timeout,
    /// The primary refused the password. The text is the one that Redis logs.
    #[error("Unable to AUTH to MASTER: {0}")]
    Auth(String),
    /// The primary refused the handshake or `PSYNC`.
    #[error("the primary refused this replica: {0}")]
    Refused(String),
    /// The other server has refused the option of an observer, or is not Tanist.
    #[error("it does not serve a standby, so this node copies nothing from it: {0}")]
    NoObservers(String),
    /// The primary runs a version that this one does not work with.
    #[error(
        "it runs a version of Tanist before 0.3.0. Upgrade all hosts to 0.3.0 first, or stop the whole group and start it with \
         this version"
    )]
    TooOld,
    /// The primary is not ready, for example because it is loading.
    #[error("the primary is not ready: {0}")]
    NotNow(String),
    /// A later epoch than the primary's has been promised, by this node or by the primary.
    #[error("this node has taken part in a later election (epoch {0}), which may have replaced that primary")]
    Fenced(Epoch),
    /// The primary has seen another process with this node's id.
    #[error("the files of this node are a copy of a member's, or an older version of its own")]
    Cloned,
    /// The group of the primary has removed this node.
    #[error("an operator has removed this node from the group")]
    Removed,
    /// The log does not meet the preconditions of this node.
    #[error("it {}", .0.cause())]
    Unfit(SyncRefusal),
    /// The primary sent invalid data.
    #[error("protocol error: the primary sent {0}")]
    Protocol(&'static str),
    /// The log contains an entry that this node cannot apply.
    #[error("its log contains an entry that this node cannot apply: {0}")]
    Unsupported(String),
    /// The snapshot could not be loaded.
    #[error("the snapshot could not be loaded: {0}")]
    Snapshot(String),
    /// A write to this node's disk has failed during a full resync.
    #[error("the snapshot could not be stored: {0}")]
    Storage(String),
}

/// An action that is due.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LinkAction {
    /// Open a connection to the primary.
    Connect,
    /// Send these bytes.
    Send(Vec<u8>),
    /// Close the link.
    Failed(LinkFault),
}

/// Maximum length of a line before the snapshot, in bytes.
const MAX_LINE: usize = 4096;
/// The log is decompressed in parts of about this many bytes, because one read can have gigabytes of it.
const MAX_UNPACKED: usize = 4 << 20;
/// Maximum number of log bytes kept while the snapshot is being loaded.
const MAX_LOG_DURING_LOAD: usize = 64 << 20;
/// Maximum pause between attempts. The first retry comes at once, the pauses then grow from `FIRST_PAUSE`.
const MAX_PAUSE: Duration = Duration::from_secs(1);
const FIRST_PAUSE: Duration = Duration::from_millis(20);
/// Interval of the empty lines that a loading replica sends to stay connected.
const LOAD_KEEPALIVE: Duration = Duration::from_secs(1);

/// Maximum time for which a standby waits for a connection or a reply before it tries another address.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(5);

/// The link to a primary, from the attempt to connect to the stream.
#[derive(Debug)]
pub struct PrimaryLink {
    state: State,
    /// The received part of an incomplete line.
    line: Vec<u8>,
    /// Log bytes received while the snapshot is being loaded.
    log_during_load: Vec<u8>,
    /// For the snapshot, and then for the log.
    unpacker: Unpacker,
    /// The last part of the log has reached [`MAX_UNPACKED`], so the unpacker can have more.
    has_packed_log: bool,
    timeout: Duration,
    /// Only for a standby: the interval in which its primary logs `PING`.
    ping_period: Option<Duration>,
    last_seen: Mono,
    /// Reading is paused, so no timeout applies.
    paused: bool,
    last_sent: Mono,
    failures: u32,
    streaming_since: Mono,
    attached: bool,
    /// `SYNC` may be sent if the primary does not support `PSYNC`.
    may_sync: bool,
    /// The primary accepts acknowledgements. An old one would write replies to them into its log.
    takes_acks: bool,
    /// The primary accepts `REPLCONF tanist-candidate`, and the times of syncs in acknowledgements. One of 0.3.0 does not.
    pub takes_candidacy: bool,
    /// Since when the link is not streaming.
    pub(crate) down_since: Option<Mono>,
}

impl PrimaryLink {
    /// Creates a link that connects at once.
    #[must_use]
    pub fn new(timeout: Duration, now: Mono) -> PrimaryLink {
        PrimaryLink {
            state: State::Retry { at: now },
            line: Vec::new(),
            log_during_load: Vec::new(),
            unpacker: Unpacker::default(),
            has_packed_log: false,
            timeout,
            ping_period: None,
            last_seen: now,
            paused: false,
            last_sent: now,
            failures: 0,
            streaming_since: now,
            attached: false,
            may_sync: true,
            takes_acks: true,
            takes_candidacy: false,
            down_since: Some(now),
        }
    }

    /// Changes `repl-timeout`.
    pub fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    /// Shortens the timeouts for a standby, to which no sentinel reports a failover. `ping_period` is
    /// `repl-ping-replica-period`.
    pub fn shorten_timeouts(&mut self, ping_period: Duration) {
        self.ping_period = Some(ping_period);
    }

    /// Returns how long the primary may be silent in the current state.
    fn timeout(&self) -> Duration {
        match (self.ping_period, &self.state) {
            (Some(_), State::Connect { .. } | State::Replies { .. }) => self.timeout.min(SEARCH_TIMEOUT),
            (Some(period), State::Stream) => self.timeout.min(period + SEARCH_TIMEOUT),
            _ => self.timeout,
        }
    }

    /// Returns whether the connection is being opened.
    #[must_use]
    pub fn is_connecting(&self) -> bool {
        matches!(self.state, State::Connect { .. })
    }

    /// Returns whether the link receives the log.
    #[must_use]
    pub fn is_streaming(&self) -> bool {
        self.state == State::Stream
    }

    /// Returns whether a snapshot is being received or loaded.
    #[must_use]
    pub fn is_syncing(&self) -> bool {
        use State::{Load, SnapshotBytes, SnapshotHead, SnapshotMark};
        matches!(self.state, SnapshotHead | SnapshotBytes { .. } | SnapshotMark { .. } | Load)
    }

    /// The state as shown by `ROLE`.
    #[must_use]
    pub fn role_word(&self) -> &'static str {
        match self.state {
            State::Retry { .. } => "connect",
            State::Connect { .. } => "connecting",
            State::Replies { .. } => "handshake",
            State::Stream => "connected",
            _ => "sync",
        }
    }

    /// When the primary last sent something.
    #[must_use]
    pub fn last_seen(&self) -> Mono {
        self.last_seen
    }

    /// Records that the primary sent something that is handled later.
    pub fn note_seen(&mut self, now: Mono) {
        self.last_seen = now;
    }

    /// Records that the node stops reading from the primary, or resumes.
    pub fn pause(&mut self, paused: bool, now: Mono) {
        self.paused = paused;
        self.last_seen = now;
    }

    /// Since when the link is not streaming.
    #[must_use]
    pub fn down_since(&self) -> Option<Mono> {
        self.down_since
    }

    /// Records that the connection is established. Returns the handshake to send.
    pub fn connected(&mut self, handshake: &Handshake, now: Mono) -> Vec<u8> {
        let (bytes, expected) = handshake_commands(handshake);
        // `SYNC` has no position, which a take-over and copying back from a former replica need.
        let by_position = handshake.restore || matches!(handshake.request, PsyncRequest::TakeOver { .. });
        self.may_sync = !by_position && handshake.observer.is_none();
        self.takes_acks = true;
        self.takes_candidacy = false;
        self.state = State::Replies { expected, request: handshake.request };
        self.line.clear();
        self.log_during_load.clear();
        (self.unpacker, self.has_packed_log) = (Unpacker::default(), false);
        self.attached = false;
        self.paused = false;
        self.last_seen = now;
        self.last_sent = now;
        bytes
    }

    /// Answers [`Incoming::Fork`] with the keys of the tail, or with `None` for a full resync. Returns the bytes to send.
    pub fn name_tail<'k>(&mut self, fork: LogPos, keys: Option<impl Iterator<Item = &'k [u8]>>) -> Vec<u8> {
        let mut bytes = Vec::new();
        if let State::Replies { expected, .. } = &mut self.state {
            expected.extend(std::iter::repeat_n(Expect::Tail, crate::tail::put_tail(&mut bytes, fork, keys)));
        }
        bytes
    }

    /// Records that the connection was closed or not established, and schedules the next attempt; the first retry comes
    /// at once.
    pub fn closed(&mut self, now: Mono) {
        if self.is_streaming() {
            // A link that fails soon after each start is retried with growing pauses.
            if now.since(self.streaming_since) >= MAX_PAUSE {
                self.failures = 0;
            }
            self.down_since = Some(now);
        }
        let pause = match self.failures {
            0 => Duration::ZERO,
            n => (FIRST_PAUSE * 2u32.pow((n - 1).min(10))).min(MAX_PAUSE),
        };
        self.failures = self.failures.saturating_add(1);
        self.attached = false;
        self.state = State::Retry { at: now + pause };
    }

    /// Reconnects now: an operator or a sentinel has named the primary.
    pub fn reconnect_now(&mut self, now: Mono) {
        if let State::Retry { at } = &mut self.state {
            *at = now;
            self.failures = 0;
        }
    }

    /// Records that the node has accepted the primary's epoch, durably if necessary. Acknowledgements are sent from now
    /// on.
    pub fn attached(&mut self) {
        self.attached = true;
    }

    /// Records that the snapshot is loaded. Returns the log bytes received meanwhile.
    #[must_use = "these bytes are part of the log"]
    pub fn loaded(&mut self, now: Mono) -> Vec<u8> {
        if self.state == State::Load {
            self.state = State::Stream;
            self.streaming_since = now;
            self.down_since = None;
            self.last_seen = now;
        }
        std::mem::take(&mut self.log_during_load)
    }

    /// Whether an acknowledgement may be sent now.
    #[must_use]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn may_ack(&self) -> bool {
        let allowed = self.attached && self.is_streaming();
        allowed && self.takes_acks
    }

    /// Appends an acknowledgement if it may be sent now. Returns whether it did.
    pub fn ack(&mut self, ack: Ack, now: Mono, out: &mut Vec<u8>) -> bool {
        let allowed = self.may_ack();
        if allowed {
            self.last_sent = now;
            wire::put_ack(out, ack);
        }
        allowed
    }

    /// Parses bytes from the primary and appends the items to `incoming`.
    pub fn receive<'b>(&mut self, mut bytes: &'b [u8], now: Mono, incoming: &mut Vec<Incoming<'b>>) {
        self.last_seen = now;
        while !bytes.is_empty() || self.has_packed_log() {
            bytes = match &mut self.state {
                State::Stream => {
                    let log = self.unpack(bytes, MAX_UNPACKED);
                    self.has_packed_log = matches!(&log, Ok(Cow::Owned(log)) if log.len() >= MAX_UNPACKED);
                    return incoming.push(log.map_or_else(Incoming::Failed, Incoming::Stream));
                }
                State::Replies { .. } | State::SnapshotHead => self.read_line(bytes, incoming),
                State::SnapshotBytes { left } => {
                    let n = usize::try_from(*left).unwrap_or(usize::MAX).min(bytes.len());
                    let (data, rest) = bytes.split_at(n);
                    *left -= n as u64;
                    let is_over = *left == 0;
                    self.pass_snapshot([Cow::Borrowed(data)], is_over, incoming);
                    rest
                }
                State::SnapshotMark { mark, held } => {
                    let pieces = hold_back_mark(mark.len(), held, bytes);
                    let is_over = held == mark;
                    self.pass_snapshot(pieces, is_over, incoming);
                    &[]
                }
                // After a snapshot with a length, the log follows at once.
                State::Load => {
                    match self.unpack(bytes, MAX_LOG_DURING_LOAD + 1) {
                        Ok(log) if self.log_during_load.len() + log.len() > MAX_LOG_DURING_LOAD => {
                            incoming.push(fault("too much log data before the snapshot was loaded"));
                        }
                        Ok(log) => self.log_during_load.extend_from_slice(&log),
                        Err(fault) => incoming.push(Incoming::Failed(fault)),
                    }
                    return;
                }
                State::Retry { .. } | State::Connect { .. } => return,
            };
            if matches!(incoming.last(), Some(Incoming::Failed(_))) {
                return;
            }
        }
    }

    /// Returns whether [`PrimaryLink::receive`] has more of the log without further bytes. None should be read until then.
    #[must_use]
    pub fn has_packed_log(&self) -> bool {
        self.has_packed_log && self.state == State::Stream
    }

    /// Returns the bytes, decompressed if the primary compresses them. That stops after about `limit` bytes.
    #[inline]
    fn unpack<'b>(&mut self, bytes: &'b [u8], limit: usize) -> Result<Cow<'b, [u8]>, LinkFault> {
        let mut plain = self.unpacker.feed(bytes);
        if self.unpacker.position().is_some() {
            while plain.len() < limit
                && self
                    .unpacker
                    .unpack(plain.to_mut())
                    .map_err(|_| LinkFault::Protocol("invalid compressed data"))?
            {}
            if self.unpacker.is_complete() && self.unpacker.rest() != Some(&[]) {
                return Err(LinkFault::Protocol("bytes after the end of its compressed data"));
            }
        }
        Ok(plain)
    }

    /// Passes on bytes of the snapshot, and its end. They are decompressed here, because they may become a file of this node.
    fn pass_snapshot<'b>(
        &mut self,
        pieces: impl IntoIterator<Item = Cow<'b, [u8]>>,
        is_over: bool,
        incoming: &mut Vec<Incoming<'b>>,
    ) {
        for piece in pieces {
            let plain = match piece {
                Cow::Borrowed(bytes) => self.unpack(bytes, usize::MAX),
                Cow::Owned(bytes) => {
                    self.unpack(&bytes, usize::MAX).map(|plain| Cow::Owned(plain.into_owned()))
                }
            };
            match plain {
                Ok(plain) if plain.is_empty() => {}
                Ok(plain) => incoming.push(Incoming::Snapshot(plain)),
                Err(fault) => return incoming.push(Incoming::Failed(fault)),
            }
        }
        if is_over {
            // Valkey leaves the checksum of a compressed snapshot to its frame.
            let unpacker = std::mem::take(&mut self.unpacker);
            if unpacker.position().is_some() && !unpacker.is_complete() {
                return incoming.push(fault("incomplete compressed data"));
            }
            self.state = State::Load;
            incoming.push(Incoming::SnapshotEnd);
        }
    }

    /// Reads up to the end of a line. Handles the line if it is complete, and returns the rest.
    fn read_line<'b>(&mut self, bytes: &'b [u8], incoming: &mut Vec<Incoming<'b>>) -> &'b [u8] {
        let end = bytes.iter().position(|&b| b == b'\n');
        let (part, rest) = bytes.split_at(end.map_or(bytes.len(), |end| end + 1));
        self.line.extend_from_slice(part);
        if self.line.len() > MAX_LINE {
            incoming.push(fault("a line without an end"));
            return &[];
        }
        if end.is_some() {
            let line = std::mem::take(&mut self.line);
            let line = line.trim_ascii_end();
            // The primary sends empty lines while it prepares the snapshot.
            if !line.is_empty() {
                self.handle_reply(line, incoming);
            }
        }
        rest
    }

    fn handle_reply(&mut self, line: &[u8], incoming: &mut Vec<Incoming<'_>>) {
        let refused =
            |line: &[u8]| Incoming::Failed(LinkFault::Refused(String::from_utf8_lossy(line).into_owned()));
        match &mut self.state {
            State::Replies { expected, request } => {
                match expected.pop_front() {
                    Some(Expect::Psync) => return self.handle_psync_reply(line, incoming),
                    Some(Expect::Auth) if line.starts_with(b"-") => {
                        let text = String::from_utf8_lossy(line).into_owned();
                        return incoming.push(Incoming::Failed(LinkFault::Auth(text)));
                    }
                    Some(Expect::Pong) if line.starts_with(b"-") && !may_pass(line) => {
                        return incoming.push(refused(line));
                    }
                    Some(Expect::Observer) if line.starts_with(b"-ERR") => {
                        let text = String::from_utf8_lossy(line).into_owned();
                        return incoming.push(Incoming::Failed(LinkFault::NoObservers(text)));
                    }
                    Some(Expect::Observer | Expect::Tail) if line != b"+OK" => {
                        return incoming.push(refused(line));
                    }
                    Some(Expect::Epochs) if line == b"+OK" => {
                        return incoming.push(Incoming::Failed(LinkFault::TooOld));
                    }
                    Some(Expect::Epochs) => {
                        self.takes_candidacy = line.split(|b| *b == b' ').any(|word| word == b"candidates");
                    }
                    Some(_) => {}
                    None => return incoming.push(fault("an unexpected reply")),
                }
                if expected.is_empty() {
                    let mut bytes = Vec::new();
                    wire::put_psync(&mut bytes, *request);
                    expected.push_back(Expect::Psync);
                    incoming.push(Incoming::Send(bytes));
                }
            }
            State::SnapshotHead => {
                if let Some(mark) = line.strip_prefix(b"$EOF:").and_then(|m| m.try_into().ok()) {
                    incoming.push(Incoming::SnapshotSize(None));
                    self.takes_acks = true;
                    self.state = State::SnapshotMark { mark, held: Vec::new() };
                } else if let Some(left) = snapshot_size(line) {
                    incoming.push(Incoming::SnapshotSize(Some(left)));
                    self.state = State::SnapshotBytes { left };
                } else if line.starts_with(b"-") {
                    incoming.push(refused(line));
                } else {
                    incoming.push(fault("a snapshot without a length or end mark"));
                }
            }
            _ => {}
        }
    }

    fn handle_psync_reply(&mut self, line: &[u8], incoming: &mut Vec<Incoming<'_>>) {
        match wire::parse_psync_reply(line) {
            PsyncReply::Continue { id, primary } => {
                self.state = State::Stream;
                self.streaming_since = self.last_seen;
                self.down_since = None;
                incoming.push(Incoming::Continue { id, primary });
            }
            PsyncReply::FullSync { id, pos, primary } => {
                self.state = State::SnapshotHead;
                incoming.push(Incoming::FullSync { id, pos, primary });
            }
            PsyncReply::Fork(fork) => incoming.push(Incoming::Fork(fork)),
            PsyncReply::Difference { id, pos, primary } => {
                self.state = State::SnapshotHead;
                incoming.push(Incoming::Difference { id, pos, primary });
            }
            PsyncReply::Fenced(epoch) => incoming.push(Incoming::Failed(LinkFault::Fenced(epoch))),
            PsyncReply::Cloned => incoming.push(Incoming::Failed(LinkFault::Cloned)),
            PsyncReply::Removed => incoming.push(Incoming::Failed(LinkFault::Removed)),
            PsyncReply::Unfit(why) => incoming.push(Incoming::Failed(LinkFault::Unfit(why))),
            PsyncReply::NotNow(text) => incoming.push(Incoming::Failed(LinkFault::NotNow(text))),
            PsyncReply::Refused(text) if self.may_sync && line.starts_with(b"-ERR") => {
                self.state = State::SnapshotHead;
                self.takes_acks = false;
                incoming.push(Incoming::PlainSync(text));
                incoming.push(Incoming::Send(b"SYNC\r\n".to_vec()));
            }
            PsyncReply::Refused(text) => incoming.push(Incoming::Failed(LinkFault::Refused(text))),
        }
    }

    /// Returns the action that is due, if any.
    pub fn tick(&mut self, now: Mono) -> Option<LinkAction> {
        if now < self.next_deadline() {
            return None;
        }
        match self.state {
            State::Retry { .. } => {
                self.state = State::Connect { since: now };
                Some(LinkAction::Connect)
            }
            State::Load => {
                self.last_sent = now;
                Some(LinkAction::Send(b"\n".to_vec()))
            }
            _ => Some(LinkAction::Failed(LinkFault::Timeout)),
        }
    }

    /// When [`tick`](PrimaryLink::tick) is due next.
    #[must_use]
    pub fn next_deadline(&self) -> Mono {
        match self.state {
            State::Retry { at } => at,
            State::Connect { since } => since + self.timeout(),
            State::Load => self.last_sent + LOAD_KEEPALIVE,
            _ if self.paused => Mono::NEVER,
            _ => self.last_seen + self.timeout(),
        }
    }
}

/// Parses `$<size>`; zero is invalid.
fn snapshot_size(line: &[u8]) -> Option<u64> {
    let digits = std::str::from_utf8(line.strip_prefix(b"$")?).ok()?;
    digits.parse().ok().filter(|&n| n > 0)
}

fn fault(what: &'static str) -> Incoming<'static> {
    Incoming::Failed(LinkFault::Protocol(what))
}

/// Whether `PSYNC` may succeed after this error for `PING`. A replica that serves no stale data still sends its log back to a
/// restarted primary.
fn may_pass(line: &[u8]) -> bool {
    [&b"-NOAUTH"[..], b"-NOPERM", b"-ERR operation not permitted", b"-MASTERDOWN"]
        .iter()
        .any(|p| line.starts_with(p))
}

/// Returns the bytes of a snapshot except the last `keep` ones, which may be the mark and stay in `held`.
fn hold_back_mark<'b>(keep: usize, held: &mut Vec<u8>, bytes: &'b [u8]) -> [Cow<'b, [u8]>; 2] {
    let (passed, tail) = bytes.split_at(bytes.len().saturating_sub(keep));
    held.extend_from_slice(tail);
    let earlier = held.drain(..held.len().saturating_sub(keep)).collect();
    [Cow::Owned(earlier), Cow::Borrowed(passed)]
}
