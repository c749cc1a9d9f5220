//! Encodes and parses the messages of the replication protocol.
//!
//! Redis' one-based `PSYNC` offset exists only here: elsewhere a position is the number of bytes before it.

use tanist_protocol::{Identity, Note, SyncRefusal};
use tanist_resp::encode_command;
use tanist_types::{Epoch, LogPos, NodeId, ReplId};

/// The arguments of `PSYNC`: what the replica has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PsyncRequest {
    /// `PSYNC ? -1`: a full resync.
    Full,
    /// A log that ends at `pos` under the replication id `id`.
    From {
        /// Replication id of its last entry.
        id: ReplId,
        /// The end of its log.
        pos: LogPos,
    },
    /// As `From`, sent by a primary that transfers its role to the receiver (`FAILOVER`).
    TakeOver {
        /// Replication id of its last entry.
        id: ReplId,
        /// The end of its log.
        pos: LogPos,
    },
}

/// Additional fields of the reply to `PSYNC`, sent by Tanist primaries only. A replica without a vote in elections
/// regains it when its log reaches `end` (rule R6 in `docs/internals/invariants.md`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PrimaryState {
    /// The primary's epoch.
    pub epoch: Epoch,
    /// The primary's log end when it accepted the replica.
    pub end: LogPos,
    /// Its role.
    pub sender: Sender,
    /// Its id.
    pub node: NodeId,
    /// The identity of its data, if that has one.
    pub identity: Option<Identity>,
}

/// The role of the node that sends the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Sender {
    /// It is the primary of the epoch.
    Primary,
    /// It passes on a primary's log, and may be behind.
    Replica,
}

/// The reply to `PSYNC`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum PsyncReply {
    /// Partial resync: the log continues at the requested position.
    Continue {
        /// The primary's current replication id, if sent.
        id: Option<ReplId>,
        /// Only from Tanist primaries.
        primary: Option<PrimaryState>,
    },
    /// Full resync: a snapshot follows.
    FullSync {
        /// Replication id of the snapshot's last entry.
        id: ReplId,
        /// The position of the snapshot.
        pos: LogPos,
        /// Only from Tanist primaries.
        primary: Option<PrimaryState>,
    },
    /// The logs are equal up to this position. The replica names the keys of its tail, and sends `PSYNC` again.
    Fork(LogPos),
    /// Like `FullSync`, for a snapshot of only the keys that either log has changed since the fork.
    Difference {
        /// Replication id of the snapshot's last entry.
        id: ReplId,
        /// The position of the snapshot.
        pos: LogPos,
        /// The state of the primary.
        primary: Option<PrimaryState>,
    },
    /// The primary's epoch is over: a later one has been promised.
    Fenced(Epoch),
    /// The replica runs with a copy of a member's files (rule B4).
    Cloned,
    /// The group has removed the replica (rule RM2).
    Removed,
    /// The log does not meet the [`Preconditions`](tanist_recovery::copy::Preconditions) of the replica.
    Unfit(SyncRefusal),
    /// Temporary refusal: the primary is loading, or its own link is down.
    NotNow(String),
    /// Any other error or an invalid reply.
    Refused(String),
}

impl PsyncReply {
    /// The error that is parsed as [`PsyncReply::Cloned`].
    pub const CLONED: &'static str = "CLONED another process has used this node id";
    /// The error that is parsed as [`PsyncReply::Removed`].
    pub const REMOVED: &'static str = "REMOVED an operator has removed this node from the group";
    /// The error of a replica without a link to its primary; parsed as [`PsyncReply::NotNow`].
    pub const NO_LINK: &'static str = "NOMASTERLINK Can't SYNC while not connected with my master";
}

/// Parses the arguments of `PSYNC`. An invalid id or offset requests a full resync.
#[must_use]
pub fn parse_psync(id: &[u8], offset: &[u8]) -> PsyncRequest {
    let id = ReplId::parse(id).ok();
    let one_based = std::str::from_utf8(offset).ok().and_then(|text| text.parse::<u64>().ok());
    match (id, one_based.and_then(|n| n.checked_sub(1))) {
        (Some(id), Some(pos)) => PsyncRequest::From { id, pos: LogPos(pos) },
        _ => PsyncRequest::Full,
    }
}

/// Appends a `PSYNC` command.
pub fn put_psync(out: &mut Vec<u8>, request: PsyncRequest) {
    let (PsyncRequest::From { id, pos } | PsyncRequest::TakeOver { id, pos }) = request else {
        return encode_command(out, &[b"PSYNC", b"?", b"-1"]);
    };
    let offset = (u128::from(pos.0) + 1).to_string();
    let args: [&[u8]; 4] = [b"PSYNC", &id.hex(), offset.as_bytes(), b"FAILOVER"];
    encode_command(out, if matches!(request, PsyncRequest::TakeOver { .. }) { &args } else { &args[..3] });
}

/// Appends the line `+CONTINUE`. Replicas without PSYNC2 get no id.
pub fn put_continue(out: &mut Vec<u8>, id: ReplId, psync2: bool, primary: Option<PrimaryState>) {
    out.extend_from_slice(b"+CONTINUE");
    if psync2 {
        out.push(b' ');
        out.extend_from_slice(&id.hex());
        put_primary_state(out, primary);
    }
    out.extend_from_slice(b"\r\n");
}

/// Appends the line `+FULLRESYNC`. Its offset is the position itself, not one-based.
pub fn put_full_sync(out: &mut Vec<u8>, id: ReplId, pos: LogPos, primary: Option<PrimaryState>) {
    out.extend_from_slice(b"+FULLRESYNC ");
    put_snapshot_position(out, id, pos, primary);
}

/// Appends the line of [`PsyncReply::Difference`].
pub(crate) fn put_difference(out: &mut Vec<u8>, id: ReplId, pos: LogPos, primary: Option<PrimaryState>) {
    out.extend_from_slice(b"+DIFFERENCE ");
    put_snapshot_position(out, id, pos, primary);
}

/// Appends the line of [`PsyncReply::Fork`].
pub(crate) fn put_fork(out: &mut Vec<u8>, fork: LogPos) {
    out.extend_from_slice(format!("+FORK {fork}\r\n").as_bytes());
}

fn put_snapshot_position(out: &mut Vec<u8>, id: ReplId, pos: LogPos, primary: Option<PrimaryState>) {
    out.extend_from_slice(&id.hex());
    out.extend_from_slice(format!(" {pos}").as_bytes());
    put_primary_state(out, primary);
    out.extend_from_slice(b"\r\n");
}

/// Appends the line of [`PsyncReply::Fenced`].
pub(crate) fn put_fenced(out: &mut Vec<u8>, promised: Epoch) {
    out.extend_from_slice(format!("-FENCED {promised}\r\n").as_bytes());
}

fn put_primary_state(out: &mut Vec<u8>, primary: Option<PrimaryState>) {
    if let Some(PrimaryState { epoch, end, sender, node, identity }) = primary {
        let role = match sender {
            Sender::Primary => "primary",
            Sender::Replica => "replica",
        };
        out.extend_from_slice(format!(" tanist {epoch} {end} {role} {node}").as_bytes());
        if let Some(identity) = identity {
            out.extend_from_slice(format!(" {identity}").as_bytes());
        }
    }
}

/// Parses the reply to `PSYNC`, a line without its line end.
#[must_use]
pub fn parse_psync_reply(line: &[u8]) -> PsyncReply {
    let text = String::from_utf8_lossy(line);
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    let refused = || PsyncReply::Refused(text.clone().into_owned());
    match words.as_slice() {
        ["+CONTINUE", rest @ ..] => {
            let id = rest.first().and_then(|id| id.parse().ok());
            PsyncReply::Continue { id, primary: parse_primary_state(rest.get(1..).unwrap_or_default()) }
        }
        [kind @ ("+FULLRESYNC" | "+DIFFERENCE"), id, pos, rest @ ..] => match (id.parse(), pos.parse()) {
            // Redis' offsets are signed. A larger one could make the log overflow.
            (Ok(id), Ok(pos)) if pos <= i64::MAX as u64 => {
                let (pos, primary) = (LogPos(pos), parse_primary_state(rest));
                match *kind {
                    "+DIFFERENCE" => PsyncReply::Difference { id, pos, primary },
                    _ => PsyncReply::FullSync { id, pos, primary },
                }
            }
            _ => refused(),
        },
        ["+FORK", pos, ..] => pos.parse().map_or_else(|_| refused(), |pos| PsyncReply::Fork(LogPos(pos))),
        ["-FENCED", epoch, ..] => epoch.parse().map_or_else(|_| refused(), |e| PsyncReply::Fenced(Epoch(e))),
        ["-CLONED", ..] => PsyncReply::Cloned,
        ["-REMOVED", ..] => PsyncReply::Removed,
        ["-FOREIGN", ..] => PsyncReply::Unfit(SyncRefusal::Foreign),
        ["-CONFLICT", ..] => PsyncReply::Unfit(SyncRefusal::Conflict),
        ["-NOMASTERLINK" | "-LOADING" | "-MASTERDOWN" | "-NOPRIMARYLINK", ..] => {
            PsyncReply::NotNow(text.into_owned())
        }
        _ => refused(),
    }
}

fn parse_primary_state(words: &[&str]) -> Option<PrimaryState> {
    let ["tanist", epoch, end, role, node, rest @ ..] = words else { return None };
    Some(PrimaryState {
        epoch: Epoch(epoch.parse().ok()?),
        end: LogPos(end.parse().ok()?),
        sender: if *role == "primary" { Sender::Primary } else { Sender::Replica },
        node: node.parse().ok()?,
        identity: rest.first().and_then(|text| Identity::parse(text)),
    })
}

/// An acknowledgement from a replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Ack {
    /// End of the log that it has applied.
    pub applied: LogPos,
    /// End of the durable part of the replica's log, if it keeps one on disk.
    pub fsynced: Option<LogPos>,
    /// The epoch of the link; only from Tanist replicas.
    pub epoch: Option<Epoch>,
    /// Q2: milliseconds for which the replica promises no later epoch, from now on.
    pub lease: Option<u32>,
    /// B3: only the log up to here counts for a majority, because the replica relies on its disk.
    pub counted: Option<LogPos>,
    /// Set by a replica that reveals only committed data.
    pub reads: Option<crate::ReadRequest>,
    /// Set by a replica with quorum commit that syncs an append-only file.
    pub syncs: Option<crate::SyncTimes>,
}

/// BU1: a replica sends this while it is too busy to acknowledge. It has no reply.
pub const BUSY_NOTICE: &[u8] = b"*3\r\n$8\r\nREPLCONF\r\n$11\r\ntanist-busy\r\n$1\r\n1\r\n";
/// The reply to `REPLCONF tanist-pos`: `OK`, and the features that a replica may use. Those of 0.3.0 need `busy` and `reads`.
pub const FEATURES: &str = "OK busy reads candidates";

/// Appends a `REPLCONF ACK` command.
pub fn put_ack(out: &mut Vec<u8>, ack: Ack) {
    let fields: [(&[u8], Option<u64>); 9] = [
        (b"ACK", Some(ack.applied.0)),
        (b"FACK", ack.fsynced.map(|pos| pos.0)),
        (b"EPOCH", ack.epoch.map(|epoch| epoch.0)),
        (b"LEASE", ack.lease.map(u64::from)),
        (b"COUNTED", ack.counted.map(|pos| pos.0)),
        (b"READ", ack.reads.map(|reads| reads.number.0)),
        (b"AWAIT", ack.reads.map(|reads| reads.awaited.0)),
        (b"BEST", ack.syncs.map(|times| times.best.as_micros() as u64)),
        (b"USUAL", ack.syncs.map(|times| times.usual.as_micros() as u64)),
    ];
    let mut buffers = [itoa::Buffer::new(); 9];
    let mut args: [&[u8]; 19] = [b"REPLCONF"; 19];
    let mut n = 1;
    for ((name, value), digits) in fields.into_iter().zip(&mut buffers) {
        if let Some(value) = value {
            (args[n], args[n + 1]) = (name, digits.format(value).as_bytes());
            n += 2;
        }
    }
    encode_command(out, &args[..n]);
}

/// The argument of `REPLCONF GETACK` in the log. Redis replicas ignore it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AckRequest {
    /// Only an acknowledgement.
    Plain,
    /// Q2: also a lease of this many milliseconds.
    Lease(u32),
    /// Q2: the primary does not use its leases any more.
    EndLeases,
}

impl AckRequest {
    const LEASE: &'static [u8] = b"LEASE:";

    /// Appends the request as a command.
    pub fn put(self, out: &mut Vec<u8>) {
        let argument = match self {
            AckRequest::Plain => "*".into(),
            AckRequest::Lease(ms) => format!("LEASE:{ms}"),
            AckRequest::EndLeases => "LEASE:END".into(),
        };
        encode_command(out, &[b"REPLCONF", b"GETACK", argument.as_bytes()]);
    }

    /// Parses the argument. An unknown one only requests an acknowledgement.
    #[must_use]
    pub fn parse(argument: &[u8]) -> AckRequest {
        let lease = argument.strip_prefix(AckRequest::LEASE).and_then(|text| std::str::from_utf8(text).ok());
        match lease {
            Some("END") => AckRequest::EndLeases,
            Some(ms) => ms.parse().map_or(AckRequest::Plain, AckRequest::Lease),
            None => AckRequest::Plain,
        }
    }
}

/// The first log entry after a promotion: a `PING` with an argument, which Redis replicas ignore.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Marker {
    /// The sentinels' name for the group; `-` for none.
    pub group: String,
    /// The epoch of the promotion.
    pub epoch: Epoch,
    /// The replication id that begins with the marker.
    pub id: ReplId,
}

impl Marker {
    /// Enough bytes for the command with the longest name of a group.
    pub(crate) const MAX_LENGTH: usize = 512;

    /// Returns the marker with which these entries begin, if they do.
    pub(crate) fn at_start_of(entries: &[u8]) -> Option<Marker> {
        let mut lines = entries.strip_prefix(b"*2\r\n$4\r\nPING\r\n")?.split(|byte| *byte == b'\n');
        Marker::parse(str::from_utf8(Note::Marker.body_of(lines.nth(1)?.trim_ascii_end())?).ok()?)
    }

    /// Appends the marker as a command.
    pub fn put(&self, out: &mut Vec<u8>) {
        Note::Marker.put(format_args!("{}:{}:{}", self.group, self.epoch, self.id), out);
    }

    /// Parses the body of its note.
    #[must_use]
    pub fn parse(text: &str) -> Option<Marker> {
        let (rest, id) = text.rsplit_once(':')?;
        let (group, epoch) = rest.rsplit_once(':')?;
        Some(Marker { group: group.to_owned(), epoch: Epoch(epoch.parse().ok()?), id: id.parse().ok()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    fn id() -> ReplId {
        ReplId::random(&mut Rng::from_seed(3))
    }

    #[test]
    fn psync_offset_is_one_based() {
        let mut out = Vec::new();
        put_psync(&mut out, PsyncRequest::From { id: id(), pos: LogPos(0) });
        assert_eq!(out, format!("*3\r\n$5\r\nPSYNC\r\n$40\r\n{}\r\n$1\r\n1\r\n", id()).into_bytes());
        assert_eq!(parse_psync(&id().hex(), b"1"), PsyncRequest::From { id: id(), pos: LogPos(0) });
    }

    #[test]
    fn invalid_psync_arguments_request_a_full_resync() {
        for (id, offset) in
            [(&b"?"[..], &b"-1"[..]), (&id().hex(), b"0"), (&id().hex(), b"x"), (b"short", b"7")]
        {
            assert_eq!(parse_psync(id, offset), PsyncRequest::Full);
        }
    }

    #[test]
    fn psync_replies_round_trip() {
        let node = NodeId::parse(&id().hex()).unwrap();
        let state =
            PrimaryState { epoch: Epoch(4), end: LogPos(99), sender: Sender::Primary, node, identity: None };
        for primary in [Some(state), Some(PrimaryState { sender: Sender::Replica, ..state }), None] {
            let mut line = Vec::new();
            put_continue(&mut line, id(), true, primary);
            assert_eq!(
                parse_psync_reply(line.trim_ascii_end()),
                PsyncReply::Continue { id: Some(id()), primary }
            );
            line.clear();
            put_full_sync(&mut line, id(), LogPos(77), primary);
            let expected = PsyncReply::FullSync { id: id(), pos: LogPos(77), primary };
            assert_eq!(parse_psync_reply(line.trim_ascii_end()), expected);
        }
        assert_eq!(parse_psync_reply(b"+CONTINUE"), PsyncReply::Continue { id: None, primary: None });
        let mut fenced = Vec::new();
        put_fenced(&mut fenced, Epoch(7));
        assert_eq!(
            (&*fenced, parse_psync_reply(&fenced)),
            (&b"-FENCED 7\r\n"[..], PsyncReply::Fenced(Epoch(7)))
        );
        let parse = |error| parse_psync_reply(format!("-{error}").as_bytes());
        assert_eq!(
            [PsyncReply::CLONED, SyncRefusal::Foreign.error()].map(parse),
            [PsyncReply::Cloned, PsyncReply::Unfit(SyncRefusal::Foreign)]
        );
        assert!(matches!(parse(PsyncReply::NO_LINK), PsyncReply::NotNow(_)));
        for bad in
            [&b"+FULLRESYNC"[..], b"+FULLRESYNC x y", b"-ERR", b"", b"+FULLRESYNC \xff 1", b"-FENCED x"]
        {
            assert!(matches!(parse_psync_reply(bad), PsyncReply::Refused(_)), "{bad:?}");
        }
        let beyond = format!("+FULLRESYNC {} {}", id(), 1u64 << 63);
        assert!(matches!(parse_psync_reply(beyond.as_bytes()), PsyncReply::Refused(_)));
    }

    #[test]
    fn marker_round_trips() {
        let marker = Marker { group: "my:group".into(), epoch: Epoch(12), id: id() };
        let mut out = Vec::new();
        marker.put(&mut out);
        let text = format!("TANIST1:my:group:12:{}", id());
        assert_eq!(out, format!("*2\r\n$4\r\nPING\r\n${}\r\n{text}\r\n", text.len()).into_bytes());
        assert_eq!(Marker::at_start_of(&out), Some(marker));
        for other in ["", "g:1:zz", "g:x:0000000000000000000000000000000000000000"] {
            assert_eq!(Marker::parse(other), None);
        }
    }

    #[test]
    fn ack_has_optional_fack_and_epoch() {
        let mut out = Vec::new();
        let ack = Ack { applied: LogPos(5), ..Ack::default() };
        put_ack(&mut out, ack);
        assert_eq!(out, b"*3\r\n$8\r\nREPLCONF\r\n$3\r\nACK\r\n$1\r\n5\r\n");
        out.clear();
        put_ack(&mut out, Ack { fsynced: Some(LogPos(4)), epoch: Some(Epoch(2)), lease: Some(9), ..ack });
        assert!(out.starts_with(b"*9\r\n"));
        let end = b"$4\r\nFACK\r\n$1\r\n4\r\n$5\r\nEPOCH\r\n$1\r\n2\r\n$5\r\nLEASE\r\n$1\r\n9\r\n";
        assert!(out.ends_with(end));
    }

    #[test]
    fn ack_requests_round_trip() {
        for request in [AckRequest::Plain, AckRequest::Lease(500), AckRequest::EndLeases] {
            let mut out = Vec::new();
            request.put(&mut out);
            let argument = out.split(|b| *b == b'\n').nth(6).unwrap().trim_ascii_end();
            assert_eq!(AckRequest::parse(argument), request);
        }
        assert_eq!(AckRequest::parse(b"LEASE:x"), AckRequest::Plain);
    }
}
