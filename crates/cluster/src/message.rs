//! The messages of the bus. Each is a RESP array of strings; a later version may add messages, and words at their ends.
//!
//! ```text
//! acceptor: CHALLENGE node run nonce
//! dialer:   HELLO node run nonce purpose proof...
//! acceptor: WELCOME proof... | REFUSED reason
//! then:     RECORD ... | BAN node count | PING digest suspects inventory | INVENTORY versions | PONG digest offset abilities
//!           | PUBLISH channel payload | SPUBLISH channel payload
//!           | VOTES shard bytes | MOVE ... (see `moves::message`)
//! ```

use crate::claims::Claims;
use crate::map::{Ban, MAX_NODES};
use crate::moves::{self, Notice, Transfer};
use crate::proof::{MAX_PROOFS, Party};
use crate::record::{Address, Record, Version};
use crate::shard::{IdList, Lead, Process, Revision};
use std::collections::BTreeSet;
use std::str::FromStr;
use tanist_resp::{Args, encode_command};
use tanist_types::{ConfigEpoch, LogPos, NodeId, ShardId};

/// What a connection is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    /// Two nodes exchange their records once, and become members of one cluster.
    Meet,
    /// Pings and records.
    Control,
    /// Published messages. They have their own connection, so that they delay no ping.
    Messages,
    /// The requests of one sentinel to another one, and their replies.
    Votes,
    /// The keys of one hand-over of slots.
    Move,
}

impl Purpose {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Purpose::Meet => "meet",
            Purpose::Control => "control",
            Purpose::Messages => "messages",
            Purpose::Votes => "votes",
            Purpose::Move => "move",
        }
    }
}

/// The nodes whose subscribers get a published message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Audience {
    /// All nodes.
    Cluster,
    /// The same, and the sender has logged it for the clients of proxies, which get it only from that log.
    ClusterAndLog,
    /// The nodes of the sender's shard, for a shard channel.
    Shard,
}

impl Audience {
    /// Appends a message.
    pub(crate) fn encode(self, channel: &[u8], payload: &[u8], out: &mut Vec<u8>) {
        match self {
            Audience::Cluster => encode_command(out, &[b"PUBLISH", channel, payload]),
            Audience::ClusterAndLog => {
                encode_command(out, &[b"PUBLISH", channel, payload, b"LOGGED", b"SERVED"])
            }
            Audience::Shard => encode_command(out, &[b"SPUBLISH", channel, payload]),
        }
    }
}

/// Equal on two nodes if they have the same versions of all records, and the same bans.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Digest(pub(crate) u64);

/// Identifies one version of a record or of a ban.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct VersionId(pub(crate) u64);

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Message {
    Challenge(Party),
    Hello {
        dialer: Party,
        purpose: Purpose,
        proofs: Vec<Vec<u8>>,
    },
    Welcome {
        proofs: Vec<Vec<u8>>,
    },
    Refused(String),
    Record(Box<Record>),
    Ban(NodeId, Ban),
    /// `suspects` have not replied to the sender for its node timeout.
    Ping {
        digest: Digest,
        suspects: Vec<NodeId>,
    },
    /// The records and bans that the sender has.
    Inventory(BTreeSet<VersionId>),
    /// `offset` is the end of the sender's log.
    Pong {
        digest: Digest,
        offset: LogPos,
    },
    Transfer(Transfer),
    Notice(Notice),
    /// Whole commands or replies of the sentinels of a shard.
    Votes(ShardId, Vec<u8>),
    Publish {
        audience: Audience,
        channel: Vec<u8>,
        payload: Vec<u8>,
    },
    /// A message of a later version.
    Unknown,
}

pub(crate) fn text(word: Option<&[u8]>) -> Option<&str> {
    std::str::from_utf8(word?).ok()
}

pub(crate) fn parsed<T: FromStr>(word: Option<&[u8]>) -> Option<T> {
    text(word)?.parse().ok()
}

impl Message {
    /// Returns `None` if a known message is malformed.
    pub(crate) fn parse(args: Args<'_, '_>) -> Option<Message> {
        let word = |i| args.get(i);
        let party = || Some(Party { node: parsed(word(1))?, run: parsed(word(2))?, nonce: parsed(word(3))? });
        let proofs = |from| {
            args.iter().skip(from).take(MAX_PROOFS).filter(|proof| !proof.is_empty()).map(Vec::from).collect()
        };
        Some(match word(0)? {
            b"CHALLENGE" => Message::Challenge(party()?),
            b"HELLO" => {
                let mut all =
                    [Purpose::Meet, Purpose::Control, Purpose::Messages, Purpose::Votes, Purpose::Move]
                        .into_iter();
                let purpose = all.find(|purpose| word(4) == Some(purpose.word().as_bytes()))?;
                Message::Hello { dialer: party()?, purpose, proofs: proofs(5) }
            }
            b"WELCOME" => Message::Welcome { proofs: proofs(1) },
            // The reason goes to the log, and its sender has proved nothing.
            b"REFUSED" => {
                Message::Refused(text(word(1))?.chars().filter(|c| !c.is_control()).take(200).collect())
            }
            b"RECORD" => {
                let (address, shard) = Address::parse(text(word(4))?)?;
                let excused = IdList::parse(text(word(9)).unwrap_or_default(), MAX_NODES)?;
                Message::Record(Box::new(Record {
                    version: Version(parsed(word(2))?),
                    config_epoch: ConfigEpoch(parsed(word(3))?),
                    claims: Claims::parse(text(word(5))?)?,
                    revision: Revision::parse(text(word(6))?)?,
                    lead: Lead { excused, ..Lead::parse(text(word(7))?)? },
                    process: Process::parse(text(word(8))?),
                    ..Record::new(parsed(word(1))?, shard?, address)
                }))
            }
            b"BAN" => Message::Ban(parsed(word(1))?, Ban(parsed(word(2))?)),
            b"PING" => {
                let suspects = text(word(2))?.split_terminator(',').take(MAX_NODES).map(|id| id.parse().ok());
                Message::Ping { digest: Digest(parsed(word(1))?), suspects: suspects.collect::<Option<_>>()? }
            }
            b"INVENTORY" => {
                let (versions, []) = word(1)?.as_chunks() else { return None };
                Message::Inventory(
                    versions.iter().map(|bytes| VersionId(u64::from_be_bytes(*bytes))).collect(),
                )
            }
            b"PONG" => Message::Pong { digest: Digest(parsed(word(1))?), offset: LogPos(parsed(word(2))?) },
            b"MOVE" => moves::parse_message(args)?,
            b"VOTES" => Message::Votes(parsed(word(1))?, word(2)?.to_vec()),
            name @ (b"PUBLISH" | b"SPUBLISH") => Message::Publish {
                audience: match (name, word(4)) {
                    (b"SPUBLISH", _) => Audience::Shard,
                    (_, Some(b"SERVED")) => Audience::ClusterAndLog,
                    _ => Audience::Cluster,
                },
                channel: word(1)?.to_vec(),
                payload: word(2)?.to_vec(),
            },
            _ => Message::Unknown,
        })
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        let party = |p: &Party| vec![p.node.to_string(), p.run.to_string(), p.nonce.to_string()];
        fn padded(proofs: &[Vec<u8>]) -> Vec<&[u8]> {
            (0..MAX_PROOFS).map(|i| proofs.get(i).map_or(&[][..], Vec::as_slice)).collect()
        }
        let (name, texts, bytes): (&str, Vec<String>, Vec<&[u8]>) = match self {
            Message::Challenge(acceptor) => ("CHALLENGE", party(acceptor), Vec::new()),
            Message::Hello { dialer, purpose, proofs } => {
                ("HELLO", [party(dialer), vec![purpose.word().to_owned()]].concat(), padded(proofs))
            }
            Message::Welcome { proofs } => ("WELCOME", Vec::new(), padded(proofs)),
            Message::Refused(why) => ("REFUSED", Vec::new(), vec![why.as_bytes()]),
            Message::Record(record) => {
                let Record { id, shard, config_epoch, version, address, claims, revision, lead, process } =
                    &**record;
                let numbers = [version.0, config_epoch.0].map(|number| number.to_string());
                let texts = [id.to_string()]
                    .into_iter()
                    .chain(numbers)
                    .chain([
                        address.encode(*shard),
                        claims.to_string(),
                        revision.to_string(),
                        lead.to_string(),
                    ])
                    .chain([process.map_or("-".to_owned(), |process| process.to_string())])
                    .chain((!lead.excused.0.is_empty()).then(|| lead.excused.to_string()));
                ("RECORD", texts.collect(), Vec::new())
            }
            Message::Ban(id, ban) => ("BAN", vec![id.to_string(), ban.0.to_string()], Vec::new()),
            Message::Ping { digest, suspects } => {
                let suspects: Vec<String> = suspects.iter().map(NodeId::to_string).collect();
                ("PING", vec![digest.0.to_string(), suspects.join(",")], Vec::new())
            }
            Message::Inventory(versions) => {
                let bytes: Vec<u8> = versions.iter().flat_map(|version| version.0.to_be_bytes()).collect();
                return encode_command(out, &[&b"INVENTORY"[..], &bytes]);
            }
            Message::Pong { digest, offset } => {
                ("PONG", vec![digest.0.to_string(), offset.to_string()], Vec::new())
            }
            Message::Transfer(transfer) => return transfer.encode(out),
            Message::Notice(notice) => return notice.encode(out),
            Message::Votes(shard, bytes) => ("VOTES", vec![shard.to_string()], vec![bytes]),
            Message::Publish { audience, channel, payload } => return audience.encode(channel, payload, out),
            Message::Unknown => return,
        };
        let words = [name.as_bytes()].into_iter().chain(texts.iter().map(String::as_bytes)).chain(bytes);
        encode_command(out, &words.collect::<Vec<_>>());
    }
}
