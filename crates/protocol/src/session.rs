//! The messages between a proxy and a primary on the connection of one client (`docs/internals/sessions.md`).
//!
//! The proxy sends [`Attach`], and then the commands of its client. The node sends [`Frame`]s. Those up to a [`Checkpoint`] are a
//! unit, which the proxy uses whole or not at all. All units of a session form its stream, which continues on the next primary.

use std::str::FromStr;
use std::time::Duration;
use tanist_resp::{Args, encode_command};
use tanist_types::{HashSlot, Id, LogPos, ReplId, ShardId};

/// Type parameter of [`Token`].
#[derive(Debug)]
pub enum TokenKind {}
/// The random and secret name of a session.
pub type Token = Id<TokenKind>;

/// For how long a proxy lets a client wait for a primary.
pub const HOLD: Duration = Duration::from_secs(30);

/// In a cluster, the owner of this slot serves all channels of proxies but shard channels. So its log has their messages.
pub const CHANNEL_SLOT: HashSlot = HashSlot::FIRST;

/// The number by which clients name a connection, as in `CLIENT ID`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ClientId(pub u64);

/// The place of a blocked command among all others, also those that earlier primaries have blocked.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Place {
    /// The end of the log when it blocked.
    pub position: LogPos,
    /// Orders the commands that have blocked at one position.
    pub number: u64,
}

/// `TANIST WATCH`: the node then sends a line with an integer whenever the session changes whose request stalls or crashes it.
/// That is its [`ClientId`], or 0 for none.
pub const WATCH: &[u8] = b"*2\r\n$6\r\nTANIST\r\n$5\r\nWATCH\r\n";

/// Length of the header of a frame: its kind, and 40 bits for the length of its content.
pub const HEADER: usize = 6;
/// Length of the frame of a [`Checkpoint`].
pub const CHECKPOINT: usize = HEADER + 10;

/// `TANIST ATTACH token [received unanswered history position waited-ms] [shard]`: begins a session, or resumes it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Attach {
    /// The session.
    pub token: Token,
    /// `None` for a new session.
    pub resume: Option<Resume>,
    /// In a cluster, the shard to which the session belongs. Only its primary accepts it.
    pub shard: Option<ShardId>,
}

/// How far a session has come on earlier connections.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Resume {
    /// Number of bytes of the stream that the proxy has.
    pub received: u64,
    /// Number of commands that were sent and have no reply.
    pub unanswered: u64,
    /// The replication id of the last attachment.
    pub history: ReplId,
    /// The client may have seen that log up to here. No unanswered command was logged before.
    pub position: LogPos,
    /// Time since the last attachment has ended.
    pub waited: Duration,
}

impl Attach {
    /// Appends the command.
    pub fn put(&self, out: &mut Vec<u8>) {
        let mut words = vec![self.token.to_string()];
        if let Some(Resume { received, unanswered, history, position, waited }) = self.resume {
            words.extend([received.to_string(), unanswered.to_string(), history.to_string()]);
            words.extend([position.0.to_string(), waited.as_millis().to_string()]);
        }
        words.extend(self.shard.map(|shard| shard.to_string()));
        put_request(out, "ATTACH", &words);
    }

    /// Parses the command.
    #[must_use]
    pub fn parse(args: Args<'_, '_>) -> Option<Attach> {
        let resume = match args.len() {
            3 | 4 => None,
            _ => Some(Resume {
                received: argument(args, 3).filter(|offset| *offset < u64::MAX / 2)?,
                unanswered: argument(args, 4)?,
                history: argument(args, 5)?,
                position: LogPos(argument(args, 6)?),
                waited: Duration::from_millis(argument(args, 7)?),
            }),
        };
        let shard = argument(args, if resume.is_some() { 8 } else { 3 });
        (shard.is_some() || args.len() != 4).then_some(Attach { token: argument(args, 2)?, resume, shard })
    }
}

/// `TANIST PROCEED blocked-ms`: ends the skipping of commands after [`Frame::Bounced`]. It counts as a command, and has no reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Proceed {
    /// For how long the next command has been blocked on other shards.
    pub blocked: Duration,
}

impl Proceed {
    /// Appends the command.
    pub fn put(&self, out: &mut Vec<u8>) {
        put_request(out, "PROCEED", &[self.blocked.as_millis().to_string()]);
    }

    /// Parses the command. Returns `None` for any other.
    #[inline]
    #[must_use]
    pub fn parse(args: Args<'_, '_>) -> Option<Proceed> {
        require_name(args, b"PROCEED")?;
        Some(Proceed { blocked: Duration::from_millis(argument(args, 2)?) })
    }
}

/// `TANIST INHERIT generation command name...`: runs a command that subscribes, and adds the messages since a hand-over to its reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Inherit {
    /// That of the slot after the hand-over. The former owner adds it to the message that ends a subscription.
    pub generation: u32,
}

impl Inherit {
    /// The commands for channels, patterns and shard channels.
    pub const COMMANDS: [&[u8]; 3] = [b"subscribe", b"psubscribe", b"ssubscribe"];

    /// Appends the command.
    pub fn put(&self, command: &[&[u8]], out: &mut Vec<u8>) {
        let generation = self.generation.to_string();
        encode_command(out, &[&[b"TANIST", &b"INHERIT"[..], generation.as_bytes()], command].concat());
    }

    /// Parses the command, and returns the one within it too. Returns `None` for any other.
    #[inline]
    #[must_use]
    pub fn parse<'a, 'b>(args: Args<'a, 'b>) -> Option<(Inherit, Args<'a, 'b>)> {
        require_name(args, b"INHERIT")?;
        let inherit = Inherit { generation: argument(args, 2)? };
        Inherit::COMMANDS.contains(&args.get(3)?).then(|| (inherit, args.skip(3)))
    }
}

/// `TANIST CONTINUE position modes repeated blocked-ms [position number]`: follows the commands that restore the state of a resumed session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Continue {
    /// That of the last checkpoint.
    pub position: LogPos,
    /// Those of the last checkpoint.
    pub modes: u8,
    /// So many of the next commands were sent before.
    pub repeated: u64,
    /// For how long the first of them has been blocked.
    pub blocked: Duration,
    /// Its place, if a node has sent one.
    pub place: Option<Place>,
}

impl Continue {
    /// Appends the command.
    pub fn put(&self, out: &mut Vec<u8>) {
        let numbers = [self.position.0, self.modes.into(), self.repeated, self.blocked.as_millis() as u64];
        let place = self.place.iter().flat_map(|place| [place.position.0, place.number]);
        let words = numbers.into_iter().chain(place).map(|number| number.to_string());
        put_request(out, "CONTINUE", &Vec::from_iter(words));
    }

    /// Parses the command. Returns `None` for any other.
    #[must_use]
    pub fn parse(args: Args<'_, '_>) -> Option<Continue> {
        require_name(args, b"CONTINUE")?;
        let place = || Some(Place { position: LogPos(argument(args, 6)?), number: argument(args, 7)? });
        Some(Continue {
            position: LogPos(argument(args, 2)?),
            modes: argument(args, 3)?,
            repeated: argument(args, 4)?,
            blocked: Duration::from_millis(argument(args, 5)?),
            place: place(),
        })
    }
}

/// `TANIST CONFIRM token received further`: the proxy has a part of a stream.
///
/// It goes on a connection of its own, so that it overtakes commands that wait. On that of the session it has no reply, and
/// announces that the proxy understands [`Frame::Ask`] and [`Frame::Place`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Confirm {
    /// The session.
    pub token: Token,
    /// Number of bytes of the stream that the proxy has.
    pub received: u64,
    /// Whether more confirmations will follow.
    pub further: Further,
}

words! {
    /// The prospect of further confirmations. Unless they come soon, a write that waits for one runs with an incomplete record.
    Further {
        /// They follow as the stream arrives.
        Soon = "soon",
        /// The client does not read. It may be waiting until it can send the rest of its pipeline.
        Late = "late",
        /// The session will not be resumed.
        Never = "never",
    }
}

impl Confirm {
    /// A last word with which a session announces that it understands [`Frame::Idle`].
    const SPANS_SHARDS: &str = "shards";

    /// Appends the command.
    pub fn put(&self, out: &mut Vec<u8>) {
        put_request(out, "CONFIRM", &self.words());
    }

    /// Appends it as the first command of a session with a shard.
    pub fn put_for_shard(&self, out: &mut Vec<u8>) {
        put_request(out, "CONFIRM", &[&self.words()[..], &[Confirm::SPANS_SHARDS.to_owned()]].concat());
    }

    fn words(&self) -> [String; 3] {
        [self.token.to_string(), self.received.to_string(), self.further.word().to_owned()]
    }

    /// Returns whether the command has come from [`Confirm::put_for_shard`].
    #[must_use]
    pub fn spans_shards(args: Args<'_, '_>) -> bool {
        args.get(5) == Some(Confirm::SPANS_SHARDS.as_bytes())
    }

    /// Parses the command. Returns `None` for any other.
    #[must_use]
    pub fn parse(args: Args<'_, '_>) -> Option<Confirm> {
        require_name(args, b"CONFIRM")?;
        let further = Further::parse(std::str::from_utf8(args.get(4)?).ok()?)?;
        Some(Confirm { token: argument(args, 2)?, received: argument(args, 3)?, further })
    }
}

fn require_name(args: Args<'_, '_>, name: &[u8]) -> Option<()> {
    (args.at(0) == b"TANIST" && args.get(1) == Some(name)).then_some(())
}

fn put_request(out: &mut Vec<u8>, name: &str, arguments: &[String]) {
    let words = ["TANIST", name].into_iter().chain(arguments.iter().map(String::as_str));
    encode_command(out, &words.map(str::as_bytes).collect::<Vec<_>>());
}

fn argument<T: FromStr>(args: Args<'_, '_>, index: usize) -> Option<T> {
    std::str::from_utf8(args.get(index)?).ok()?.parse().ok()
}

/// Appends the confirmation that the proxy has `received` so many bytes of the stream, which must not be zero.
///
/// It is an array of negative length, which every server skips. So it costs no command, and may arrive after [`Frame::Detached`].
pub fn put_confirmation(out: &mut Vec<u8>, received: u64) {
    out.extend_from_slice(b"*-");
    out.extend_from_slice(itoa::Buffer::new().format(received).as_bytes());
    out.extend_from_slice(b"\r\n");
}

/// Parses the bytes between two commands as a confirmation.
#[inline]
#[must_use]
pub fn parse_confirmation(gap: &[u8]) -> Option<u64> {
    tanist_resp::number::parse_i64(gap.trim_ascii().strip_prefix(b"*-")?)?.try_into().ok()
}

/// What has become of the first unanswered command in a unit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Progress {
    /// Nothing: the unit has only messages, or the command is blocked.
    None,
    /// It has ended.
    Answered,
    /// It has ended, and a transaction is open. The proxy keeps it to restore that.
    Queued,
    /// It has changed the user. The proxy keeps it to log in again, because no frame may contain a password.
    LoggedIn,
}

/// The end of a unit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Checkpoint {
    /// What the unit means for the commands that the proxy keeps.
    pub progress: Progress,
    /// State that no command can restore. Only nodes interpret it, apart from [`Checkpoint::AUTHENTICATED`].
    pub modes: u8,
    /// The stream reveals the log up to here. A subscriber has exactly the messages before it.
    pub position: LogPos,
}

impl Checkpoint {
    /// The bit of the modes that is set if the client has logged in, or does not need to.
    pub const AUTHENTICATED: u8 = 32;
}

words! {
    /// Why a node does not serve a session.
    Rejection {
        /// It is no primary, or cannot serve yet. The proxy tries again.
        Unavailable = "unavailable",
        /// It keeps no sessions, or belongs to no group.
        Unsupported = "unsupported",
        /// Its log lacks writes that the client may have seen.
        LostWrites = "lost_writes",
        /// It cannot prove whether a command has run, or lacks the reply.
        UnknownOutcome = "unknown_outcome",
        /// It cannot restore the state of the connection, or lacks messages for it.
        LostState = "lost_state",
        /// It has closed the connection on purpose.
        Closed = "closed_by_node",
        /// The next command needs a socket of its own, and has not run. The proxy resumes the session outside of its shared link.
        SharedLink = "shared_link",
    }
}

/// A part of the output of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Frame<'a> {
    /// Bytes for the client.
    Data(&'a [u8]),
    /// The proxy keeps commands that restore the state of the connection, and sends them in the order of their keys.
    State {
        /// The part of the state. The empty key stands for all of it, including the login.
        key: &'a [u8],
        /// Empty if that part has its default.
        command: &'a [u8],
    },
    /// The first unanswered command is blocked. This command replaces it if it is sent again.
    Blocked(&'a [u8]),
    /// Its place among the blocked commands.
    Place(Place),
    /// A write waits until the proxy has confirmed this unit.
    Ask,
    /// In a cluster: the command of this unit has not run, because of this error. The node then skips the commands before the
    /// next [`Proceed`], each with an empty error.
    Bounced(&'a [u8]),
    /// In a cluster: the command of this unit concerns all keys, and has covered these slots. They are the text of a `SlotSet`.
    Slots(&'a [u8]),
    /// In a cluster: the session has been idle for `timeout`, which has so many seconds. Its client may be using other shards.
    Idle(u32),
    /// Ends a unit.
    Checkpoint(Checkpoint),
    /// The reply to [`Attach`], after the stored units. It is not part of the stream.
    Attached {
        /// The replication id.
        history: ReplId,
        /// The end of the log.
        end: LogPos,
        /// The id of the session on all nodes.
        client: ClientId,
    },
    /// The connection ends.
    Rejected(Rejection),
    /// The session ends. The unit so far counts, and the connection continues without frames.
    Detached,
}

impl<'a> Frame<'a> {
    /// The kind of [`Frame::Data`], whose content can be used before it is complete.
    pub const DATA: u8 = b'd';

    /// Appends the frame.
    #[inline]
    pub fn put(&self, out: &mut Vec<u8>) {
        match *self {
            Frame::Data([]) => {}
            Frame::Data(bytes) => put_frame(out, Frame::DATA, [bytes]),
            Frame::State { key, command } => {
                put_frame(out, b's', [&(key.len() as u32).to_le_bytes(), key, command])
            }
            Frame::Blocked(command) => put_frame(out, b'b', [command]),
            Frame::Checkpoint(Checkpoint { progress, modes, position }) => {
                put_frame(out, b'c', [&[progress as u8, modes], &position.0.to_le_bytes()]);
            }
            Frame::Place(Place { position, number }) => {
                put_frame(out, b'p', [&position.0.to_le_bytes(), &number.to_le_bytes()]);
            }
            Frame::Ask => put_frame(out, b'q', []),
            Frame::Bounced(error) => put_frame(out, b'm', [error]),
            Frame::Slots(slots) => put_frame(out, b'o', [slots]),
            Frame::Idle(seconds) => put_frame(out, b'i', [&seconds.to_le_bytes()]),
            Frame::Attached { history, end, client } => {
                put_frame(out, b'a', [history.as_bytes(), &end.0.to_le_bytes(), &client.0.to_le_bytes()]);
            }
            Frame::Rejected(why) => put_frame(out, b'r', [why.word().as_bytes()]),
            Frame::Detached => put_frame(out, b'x', []),
        }
    }

    /// Appends the header of [`Frame::Data`] with so many bytes.
    pub fn put_data_header(length: usize, out: &mut Vec<u8>) {
        put_header(out, Frame::DATA, length);
    }

    /// Returns the kind and the length of the content. Returns `None` for anything but a frame, such as a reply in RESP.
    #[inline]
    #[must_use]
    pub fn parse_header([kind, a, b, c, d, e]: [u8; HEADER]) -> Option<(u8, usize)> {
        let length = usize::try_from(u64::from_le_bytes([a, b, c, d, e, 0, 0, 0])).ok()?;
        kind.is_ascii_lowercase().then_some((kind, length))
    }

    /// Parses the content of a frame.
    #[inline]
    #[must_use]
    pub fn parse(kind: u8, content: &'a [u8]) -> Option<Frame<'a>> {
        const PROGRESS: [Progress; 4] =
            [Progress::None, Progress::Answered, Progress::Queued, Progress::LoggedIn];
        let number = |bytes: &[u8], index: usize| Some(u64::from_le_bytes(*bytes.as_chunks().0.get(index)?));
        let position = |bytes: &[u8]| number(bytes, 0).map(LogPos);
        Some(match kind {
            Frame::DATA => Frame::Data(content),
            b's' => {
                let (length, rest) = content.split_first_chunk()?;
                let (key, command) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
                Frame::State { key, command }
            }
            b'b' => Frame::Blocked(content),
            b'c' => {
                let (&[progress, modes], rest) = content.split_first_chunk()?;
                let progress = *PROGRESS.get(usize::from(progress))?;
                Frame::Checkpoint(Checkpoint { progress, modes, position: position(rest)? })
            }
            b'a' => {
                let (history, rest) = content.split_first_chunk()?;
                let (history, client) = (ReplId::from_bytes(*history), ClientId(number(rest, 1)?));
                Frame::Attached { history, end: position(rest)?, client }
            }
            b'p' => Frame::Place(Place { position: position(content)?, number: number(content, 1)? }),
            b'q' => Frame::Ask,
            b'm' => Frame::Bounced(content),
            b'o' => Frame::Slots(content),
            b'i' => Frame::Idle(u32::from_le_bytes(*content.first_chunk()?)),
            b'r' => Frame::Rejected(Rejection::parse(std::str::from_utf8(content).ok()?)?),
            b'x' => Frame::Detached,
            _ => return None,
        })
    }
}

#[inline]
fn put_frame<const N: usize>(out: &mut Vec<u8>, kind: u8, content: [&[u8]; N]) {
    put_header(out, kind, content.iter().map(|part| part.len()).sum());
    content.iter().for_each(|part| out.extend_from_slice(part));
}

#[inline]
fn put_header(out: &mut Vec<u8>, kind: u8, length: usize) {
    out.extend_from_slice(&((length as u64) << 8 | u64::from(kind)).to_le_bytes()[..HEADER]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_keep_their_released_bytes() {
        let checkpoint = Checkpoint { progress: Progress::Queued, modes: 5, position: LogPos(258) };
        let attached =
            |client| Frame::Attached { history: ReplId::from_bytes([b'i'; 20]), end: LogPos(1), client };
        let frames: [(Frame<'_>, &[u8]); 12] = [
            (Frame::Idle(3), b"i\x04\0\0\0\0\x03\0\0\0"),
            (Frame::Bounced(b"e"), b"m\x01\0\0\0\0e"),
            (Frame::Slots(b"1-2"), b"o\x03\0\0\0\x001-2"),
            (Frame::Ask, b"q\0\0\0\0\0"),
            (
                Frame::Place(Place { position: LogPos(1), number: 2 }),
                b"p\x10\0\0\0\0\x01\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0",
            ),
            (attached(ClientId(2)), b"a\x24\0\0\0\0iiiiiiiiiiiiiiiiiiii\x01\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0"),
            (Frame::Data(b":1\r\n"), b"d\x04\0\0\0\0:1\r\n"),
            (Frame::State { key: b"k", command: b"c" }, b"s\x06\0\0\0\0\x01\0\0\0kc"),
            (Frame::Blocked(b"c"), b"b\x01\0\0\0\0c"),
            (Frame::Checkpoint(checkpoint), b"c\x0a\0\0\0\0\x02\x05\x02\x01\0\0\0\0\0\0"),
            (Frame::Rejected(Rejection::LostState), b"r\x0a\0\0\0\0lost_state"),
            (Frame::Detached, b"x\0\0\0\0\0"),
        ];
        for (frame, bytes) in frames {
            let mut out = Vec::new();
            frame.put(&mut out);
            assert_eq!(out, bytes);
            let (header, content) = bytes.split_first_chunk().unwrap();
            assert_eq!(Frame::parse_header(*header), Some((bytes[0], content.len())));
            assert_eq!(Frame::parse(bytes[0], content), Some(frame));
        }
    }
}
