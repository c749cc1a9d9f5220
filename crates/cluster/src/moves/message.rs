//! The messages of moves. Each is `MOVE`, a verb and its arguments.

use super::jobs::JobId;
use super::kept::Fate;
use super::ledger::{Handover, HandoverId, Kept};
use crate::claims::{Claims, Generation};
use crate::message::{Message, parsed, text};
use tanist_resp::{Args, encode_command};
use tanist_types::{SlotSet, UnixMs};

/// Maximum length of a reason, in characters.
const MAX_REASON: usize = 500;

/// What the source proposes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Offer {
    pub(crate) handover: Handover,
    /// The job that it is a part of, and all slots of that job.
    pub(crate) job: JobId,
    pub(crate) all: SlotSet,
    pub(crate) safety: Safety,
    /// The time of the source.
    pub(crate) clock: UnixMs,
}

/// How a shard keeps its keys.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Safety {
    pub(crate) has_quorum_commit: bool,
    pub(crate) has_replica: bool,
    pub(crate) has_file: bool,
}

impl Safety {
    /// Returns why a target with this safety would break the promise of a source with quorum commit.
    pub(crate) fn shortfall(self, source: Safety) -> Option<&'static str> {
        match source.has_quorum_commit {
            true if source.has_replica && !self.has_replica => Some("it has no replica yet"),
            true if !self.has_quorum_commit => Some("it has no quorum commit"),
            true if source.has_file && !self.has_file => Some("it has no append-only file"),
            _ => None,
        }
    }
}

/// A message on the connection of one hand-over.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Transfer {
    Offer(Box<Offer>),
    /// The target has no keys in the slots, and will claim them with this generation.
    Accept(Generation),
    /// The sender ends the hand-over for this reason.
    Abort(String),
    /// The next bytes of the commands that create and change the keys. Without bytes, it tests the connection.
    Data(Vec<u8>),
    /// The target and its replicas have applied this many bytes.
    Applied(u64),
    /// The source holds the commands for the slots, and has sent all changes.
    End,
    /// The target has committed that it has all keys.
    Ready,
}

/// Whether the source may delete the keys of slots that the target owns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Durability {
    /// It may: the append-only file of the target has them, or the target keeps no files.
    Final,
    /// Not before the next snapshot of the target.
    AwaitsSnapshot,
}

impl Fate {
    fn verb(self) -> &'static str {
        match self {
            Fate::Saved => "SAVED",
            Fate::Unsaved => "UNSAVED",
            Fate::Returned => "RETURNED",
            Fate::Superseded => "SUPERSEDED",
        }
    }
}

/// A message between two primaries. It may be lost, repeated or late, and may reach a successor.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Notice {
    /// The target has all keys, and needs the decision.
    Query(Handover),
    /// The source has committed the release.
    Released(Handover),
    /// The source has not released the slots, and never will.
    Aborted(HandoverId),
    /// The target has stored that it owns the slots.
    Owned(HandoverId, Durability),
    /// The source still has the keys of these slots.
    Kept(Kept),
    /// What has become of those keys on the target.
    Fate(Fate, Claims),
    /// The target has lost its copy, so the source must take the slots back.
    Lost(HandoverId),
    /// The target requests that the source run a job.
    Request(JobId, SlotSet),
    /// That job has ended.
    Outcome(JobId, Result<(), String>),
}

fn encode(out: &mut Vec<u8>, verb: &str, arguments: &[String]) {
    let words = ["MOVE", verb].into_iter().chain(arguments.iter().map(String::as_str));
    encode_command(out, &words.map(str::as_bytes).collect::<Vec<_>>());
}

impl Transfer {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Transfer::Offer(offer) => {
                let Offer { handover, job, all, safety, clock } = &**offer;
                let flags = [safety.has_quorum_commit, safety.has_replica, safety.has_file]
                    .map(|flag| flag.to_string());
                let mut words = [[handover.to_string(), job.to_string(), all.to_string()], flags].concat();
                words.push(clock.0.to_string());
                encode(out, "OFFER", &words);
            }
            Transfer::Accept(generation) => encode(out, "ACCEPT", &[generation.0.to_string()]),
            Transfer::Abort(why) => encode(out, "ABORT", std::slice::from_ref(why)),
            Transfer::Data(bytes) => encode_command(out, &[b"MOVE", b"DATA", bytes]),
            Transfer::Applied(bytes) => encode(out, "APPLIED", &[bytes.to_string()]),
            Transfer::End => encode(out, "END", &[]),
            Transfer::Ready => encode(out, "READY", &[]),
        }
    }
}

impl Notice {
    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Notice::Query(handover) => encode(out, "QUERY", &[handover.to_string()]),
            Notice::Released(handover) => encode(out, "RELEASED", &[handover.to_string()]),
            Notice::Aborted(id) => encode(out, "ABORTED", &[id.to_string()]),
            Notice::Owned(id, Durability::Final) => encode(out, "OWNED", &[id.to_string()]),
            Notice::Owned(id, Durability::AwaitsSnapshot) => {
                encode(out, "OWNED", &[id.to_string(), "KEEP".to_owned()])
            }
            Notice::Kept(kept) => encode(out, "KEPT", &[kept.to_string()]),
            Notice::Fate(fate, claims) => encode(out, fate.verb(), &[claims.to_string()]),
            Notice::Lost(id) => encode(out, "LOST", &[id.to_string()]),
            Notice::Request(job, slots) => encode(out, "REQUEST", &[job.to_string(), slots.to_string()]),
            Notice::Outcome(job, Ok(())) => encode(out, "SUCCEEDED", &[job.to_string()]),
            Notice::Outcome(job, Err(why)) => encode(out, "FAILED", &[job.to_string(), why.clone()]),
        }
    }
}

/// Returns `None` if a known message is malformed.
pub(crate) fn parse_message(args: Args<'_, '_>) -> Option<Message> {
    let word = |i| args.get(i);
    let handover = || Handover::parse(text(word(2))?);
    let slots = |at| SlotSet::parse(text(word(at))?);
    let fate = |fate| Some(Message::Notice(Notice::Fate(fate, Claims::parse(text(word(2))?)?)));
    // A reason goes to the log and into replies.
    let reason =
        |at| Some(text(word(at))?.chars().filter(|c| !c.is_control()).take(MAX_REASON).collect::<String>());
    Some(match word(1)? {
        b"OFFER" => Message::Transfer(Transfer::Offer(Box::new(Offer {
            handover: handover()?,
            job: parsed(word(3))?,
            all: slots(4)?,
            safety: Safety {
                has_quorum_commit: parsed(word(5))?,
                has_replica: parsed(word(6))?,
                has_file: parsed(word(7))?,
            },
            clock: UnixMs(parsed(word(8))?),
        }))),
        b"ACCEPT" => Message::Transfer(Transfer::Accept(Generation(parsed(word(2))?))),
        b"ABORT" => Message::Transfer(Transfer::Abort(reason(2)?)),
        b"DATA" => Message::Transfer(Transfer::Data(word(2)?.to_vec())),
        b"APPLIED" => Message::Transfer(Transfer::Applied(parsed(word(2))?)),
        b"END" => Message::Transfer(Transfer::End),
        b"READY" => Message::Transfer(Transfer::Ready),
        b"QUERY" => Message::Notice(Notice::Query(handover()?)),
        b"RELEASED" => Message::Notice(Notice::Released(handover()?)),
        b"ABORTED" => Message::Notice(Notice::Aborted(parsed(word(2))?)),
        b"OWNED" if word(3) == Some(b"KEEP") => {
            Message::Notice(Notice::Owned(parsed(word(2))?, Durability::AwaitsSnapshot))
        }
        b"OWNED" => Message::Notice(Notice::Owned(parsed(word(2))?, Durability::Final)),
        b"KEPT" => Message::Notice(Notice::Kept(Kept::parse(text(word(2))?)?)),
        b"SAVED" => fate(Fate::Saved)?,
        b"UNSAVED" => fate(Fate::Unsaved)?,
        b"RETURNED" => fate(Fate::Returned)?,
        b"SUPERSEDED" => fate(Fate::Superseded)?,
        b"LOST" => Message::Notice(Notice::Lost(parsed(word(2))?)),
        b"REQUEST" => Message::Notice(Notice::Request(parsed(word(2))?, slots(3)?)),
        b"SUCCEEDED" => Message::Notice(Notice::Outcome(parsed(word(2))?, Ok(()))),
        b"FAILED" => Message::Notice(Notice::Outcome(parsed(word(2))?, Err(reason(3)?))),
        _ => Message::Unknown,
    })
}
