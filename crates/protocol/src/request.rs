//! The subcommands of `TANIST`, which sentinels, tools and restarted nodes send to a node.

use crate::{Address, Identity, RemovalKey, Removals, RemovalsRequest, Removed, WitnessRecord};
use std::net::IpAddr;
use std::time::Duration;
use tanist_types::{Epoch, GroupId, Id, LogEnd, LogPos, NodeId, RunId};

/// A request. The first argument of most is the name of the group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// `STATUS`: the reply is a [`NodeStatus`](crate::NodeStatus).
    Status,
    /// `PROBE <id>`: the reply is 1 if the process has this run id or this group id. `None` stands for an invalid id.
    Probe(Option<RunId>),
    /// `HEARTBEAT`: the reply is the number of milliseconds for which the node has been busy. Afterwards the connection
    /// serves only this request.
    Heartbeat,
    /// `POLICY <group> <policy>`: sets the rule by which the sentinels choose a primary.
    Policy(String, PickPolicy),
    /// `SEAL <group-id>`: all nodes of the group have this id.
    Seal(GroupId),
    /// `IDLE`: a sentinel that waits for absent nodes keeps a restarted one idle until the election (ID7, ID8). It also stops a
    /// node of its group that has lost its files from serving as a new primary (MB10).
    Idle,
    /// `LOCATE <host> <ip>`: the sentinel reaches the primary with this name at this address.
    Locate(String, IpAddr),
    /// `FORGET <node>`: removes a member of quorum commit.
    Forget(NodeId),
    /// `FORGET <host> <port>`: removes a replica or sentinel from those that the node asks for its role after a restart.
    ForgetPeer(Address),
    /// Passes on the removals of the group: a primary logs them, and a node that they name stops serving.
    Removals(RemovalsRequest),
    /// `DISMISS <key> <senders>`: the node that has issued this key was removed, and stops serving. It needs no login. The senders
    /// are those of a [`RemovalsRequest`].
    Dismiss(RemovalKey, Vec<Removed>),
    /// `RESTORE [FROM <host> <port>]`: replaces the data of the group, or copies the node that has done so.
    Restore(Option<Address>),
    /// Requests a promise; the reply is a [`NodeStatus`](crate::NodeStatus).
    Fence(FenceRequest),
    /// Stores a promise in advance; the reply is a [`Preparation`](crate::Preparation).
    Prepare(PrepareRequest),
    /// Makes the node the primary.
    Promote(PromoteRequest),
    /// Makes the node a replica.
    Follow(FollowRequest),
    /// `PAUSE <group> <milliseconds> [<host> <port>]`: holds writes for a switchover to this replica.
    Pause(String, Duration, Option<Address>),
    /// `RESUME <group>`: cancels a pause and a preparation.
    Resume(String),
    /// `WITNESS <group> <record>`: a sentinel reports what it has stored as a witness; the reply is a
    /// [`WitnessCall`](crate::WitnessCall).
    Witness(String, WitnessRecord),
    /// `REPORT <group> <sentinel> [<host> <port>]`: a sentinel monitors this primary with `quorum-commit auto`. The address is that of a
    /// replica of Redis or Valkey that it could promote.
    Report(String, RunId, Option<Address>),
    /// `ADMIT <group> <node>`: makes this spare a member, because it is the target of a switchover.
    Admit(String, NodeId),
}

words! {
    /// Which replica a failover may promote.
    #[derive(Default)]
    PickPolicy {
        /// The best one that responds, as in Redis: a group of two survives the loss of one.
        #[default]
        BestEffort = "best-effort",
        /// Only one that has everything that a majority of the group's nodes acknowledged.
        Majority = "majority",
    }
}

/// `FENCE <group> <epoch> <leader> <identity>|0`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct FenceRequest {
    pub group: String,
    pub epoch: Epoch,
    pub leader: RunId,
    /// The identity that the leader has stored.
    pub identity: Option<Identity>,
}

/// `PREPARE <group> <epoch> <leader> <milliseconds> [TARGET]`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct PrepareRequest {
    pub group: String,
    pub epoch: Epoch,
    pub leader: RunId,
    /// The time after which the preparation is cancelled.
    pub time: Duration,
    /// Whether this node will be the primary of that epoch.
    pub target: bool,
}

/// `PROMOTE <group> <epoch> <leader> <node> <run> <last-epoch> <offset> [FORCE|ALONE]`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct PromoteRequest {
    pub group: String,
    pub epoch: Epoch,
    pub leader: RunId,
    pub node: NodeId,
    /// Its run, from its reply to the fence.
    pub run: RunId,
    /// The end of its log, from its reply to the fence.
    pub log_end: LogEnd,
    /// Whether to promote it even if its log lacks entries that it has acknowledged: an operator accepts the loss.
    pub force: bool,
    /// In a group with witnesses: the other data node is not about to follow, so that nothing should wait for it.
    pub alone: bool,
}

/// `FOLLOW <group> <epoch> <host> <port> <node>|-`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct FollowRequest {
    pub group: String,
    /// The epoch of the primary.
    pub epoch: Epoch,
    pub primary: Address,
    /// The id of the primary, if the sender is sure that it was elected (R8).
    pub node: Option<NodeId>,
}

/// Why arguments are not a request. The text is the error reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[allow(missing_docs)]
pub enum BadRequest {
    #[error("ERR syntax error")]
    Syntax,
    #[error("ERR invalid {0}")]
    Invalid(&'static str),
    #[error("ERR Invalid master host")]
    Host,
    #[error("ERR Invalid master port")]
    Port,
}

impl Request {
    /// Returns the words of the command, beginning with `TANIST`.
    #[must_use]
    pub fn words(&self) -> Vec<String> {
        macro_rules! tanist {
            ($($word:expr),*) => { vec!["TANIST".to_owned(), $($word.to_string()),*] };
        }
        let mut words = match self {
            Request::Status => tanist!["STATUS"],
            Request::Heartbeat => tanist!["HEARTBEAT"],
            Request::Idle => tanist!["IDLE"],
            Request::Probe(run) => tanist!["PROBE", id_or_dash(*run)],
            Request::Policy(group, policy) => tanist!["POLICY", group, policy.word()],
            Request::Forget(node) => tanist!["FORGET", node],
            Request::ForgetPeer(at) => tanist!["FORGET", at.host, at.port],
            Request::Removals(r) => tanist!["REMOVALS", r.group, r.removals, join_subjects(&r.senders)],
            Request::Dismiss(key, senders) => tanist!["DISMISS", key, join_subjects(senders)],
            Request::Restore(None) => tanist!["RESTORE"],
            Request::Restore(Some(from)) => tanist!["RESTORE", "FROM", from.host, from.port],
            Request::Seal(id) => tanist!["SEAL", id],
            Request::Locate(host, ip) => tanist!["LOCATE", host, ip],
            Request::Fence(r) => tanist![
                "FENCE",
                r.group,
                r.epoch,
                r.leader,
                r.identity.map_or("0".into(), |id| id.to_string())
            ],
            Request::Prepare(r) => tanist!["PREPARE", r.group, r.epoch, r.leader, r.time.as_millis()],
            Request::Promote(r) => {
                tanist!["PROMOTE", r.group, r.epoch, r.leader, r.node, r.run, r.log_end.epoch, r.log_end.pos]
            }
            Request::Follow(r) => {
                tanist!["FOLLOW", r.group, r.epoch, r.primary.host, r.primary.port, id_or_dash(r.node)]
            }
            Request::Pause(group, time, _) => tanist!["PAUSE", group, time.as_millis()],
            Request::Resume(group) => tanist!["RESUME", group],
            Request::Witness(group, record) => tanist!["WITNESS", group, record],
            Request::Report(group, sentinel, _) => tanist!["REPORT", group, sentinel],
            Request::Admit(group, node) => tanist!["ADMIT", group, node],
        };
        match self {
            Request::Prepare(r) if r.target => words.push("TARGET".to_owned()),
            Request::Promote(r) if r.force => words.push("FORCE".to_owned()),
            Request::Promote(r) if r.alone => words.push("ALONE".to_owned()),
            Request::Pause(_, _, Some(target))
            | Request::Report(_, _, Some(target))
            | Request::Removals(RemovalsRequest { reached_at: Some(target), .. }) => {
                words.extend([target.host.clone(), target.port.to_string()])
            }
            _ => {}
        }
        words
    }

    /// Parses the arguments after `TANIST`.
    ///
    /// # Errors
    /// If an argument is invalid, missing or not expected.
    pub fn parse(args: &[&[u8]]) -> Result<Request, BadRequest> {
        let (name, args) = args.split_first().ok_or(BadRequest::Syntax)?;
        Ok(match (&name.to_ascii_uppercase()[..], args) {
            (b"STATUS", []) => Request::Status,
            (b"HEARTBEAT", []) => Request::Heartbeat,
            (b"IDLE", []) => Request::Idle,
            (b"PROBE", [id]) => Request::Probe(RunId::parse(id).ok()),
            (b"POLICY", [g, word]) => {
                let policy = PickPolicy::parse(&String::from_utf8_lossy(word).to_ascii_lowercase());
                Request::Policy(group(g)?, policy.ok_or(BadRequest::Syntax)?)
            }
            (b"FORGET", [id]) => Request::Forget(node(id)?),
            (b"FORGET", [host, port]) => Request::ForgetPeer(Address::from_arguments(host, port)?),
            (b"REMOVALS", [id, list, senders, at @ ..]) => Request::Removals(RemovalsRequest {
                group: GroupId::parse(id).map_err(|_| BadRequest::Invalid("group id"))?,
                removals: Removals::parse(&String::from_utf8_lossy(list)),
                senders: subjects(senders),
                reached_at: match at {
                    [] => None,
                    [host, port] => Some(Address::from_arguments(host, port)?),
                    _ => return Err(BadRequest::Syntax),
                },
            }),
            (b"DISMISS", [key, senders]) => {
                let key = std::str::from_utf8(key).ok().and_then(RemovalKey::parse);
                Request::Dismiss(key.ok_or(BadRequest::Invalid("key"))?, subjects(senders))
            }
            (b"RESTORE", []) => Request::Restore(None),
            (b"RESTORE", [from, host, port]) if from.eq_ignore_ascii_case(b"from") => {
                Request::Restore(Some(Address::from_arguments(host, port)?))
            }
            (b"LOCATE", [host, ip]) => {
                let ip = String::from_utf8_lossy(ip).parse().map_err(|_| BadRequest::Invalid("address"))?;
                Request::Locate(String::from_utf8_lossy(host).into_owned(), ip)
            }
            (b"SEAL", [id]) => {
                Request::Seal(GroupId::parse(id).map_err(|_| BadRequest::Invalid("group id"))?)
            }
            (b"FENCE", [g, e, l, identity]) => {
                let identity = std::str::from_utf8(identity).ok().and_then(Identity::parse);
                Request::Fence(FenceRequest { group: group(g)?, epoch: epoch(e)?, leader: run(l)?, identity })
            }
            (b"PREPARE", [g, e, l, ms, rest @ ..]) => {
                let (target, group, epoch, leader) = (flag(rest, b"target")?, group(g)?, epoch(e)?, run(l)?);
                Request::Prepare(PrepareRequest { group, epoch, leader, time: time(ms)?, target })
            }
            (b"PROMOTE", [g, e, l, n, r, last, offset, rest @ ..]) => Request::Promote(PromoteRequest {
                force: flag(rest, b"force").or_else(|_| flag(rest, b"alone").map(|_| false))?,
                alone: flag(rest, b"alone") == Ok(true),
                group: group(g)?,
                epoch: epoch(e)?,
                leader: run(l)?,
                node: node(n)?,
                run: run(r)?,
                log_end: LogEnd { epoch: epoch(last)?, pos: LogPos(number(offset, "offset")?) },
            }),
            (b"FOLLOW", [g, e, host, port, id]) => {
                let (primary, node) = (Address::from_arguments(host, port)?, node(id).ok());
                Request::Follow(FollowRequest { group: group(g)?, epoch: epoch(e)?, primary, node })
            }
            (b"PAUSE", [g, ms, target @ ..]) => match (group(g)?, time(ms)?, target) {
                (group, time, []) => Request::Pause(group, time, None),
                (group, time, [host, port]) => {
                    Request::Pause(group, time, Some(Address::from_arguments(host, port)?))
                }
                _ => return Err(BadRequest::Syntax),
            },
            (b"REPORT", [g, id]) => Request::Report(group(g)?, run(id)?, None),
            (b"REPORT", [g, id, host, port]) => {
                Request::Report(group(g)?, run(id)?, Some(Address::from_arguments(host, port)?))
            }
            (b"ADMIT", [g, id]) => Request::Admit(group(g)?, node(id)?),
            (b"RESUME", [g]) => Request::Resume(group(g)?),
            (b"WITNESS", [g, record]) => {
                let record = std::str::from_utf8(record).ok().and_then(WitnessRecord::parse);
                Request::Witness(group(g)?, record.ok_or(BadRequest::Invalid("record"))?)
            }
            _ => return Err(BadRequest::Syntax),
        })
    }
}

fn id_or_dash<K>(id: Option<Id<K>>) -> String {
    id.map_or("-".to_owned(), |id| id.to_string())
}

fn join_subjects(subjects: &[Removed]) -> String {
    Vec::from_iter(subjects.iter().map(Removed::to_string)).join(",")
}

fn subjects(text: &[u8]) -> Vec<Removed> {
    String::from_utf8_lossy(text).split(',').filter_map(Removed::parse).collect()
}

/// Parses an optional last word. Returns whether it is present.
fn flag(rest: &[&[u8]], name: &[u8]) -> Result<bool, BadRequest> {
    match rest {
        [] => Ok(false),
        [word] if word.eq_ignore_ascii_case(name) => Ok(true),
        _ => Err(BadRequest::Syntax),
    }
}

fn number(text: &[u8], what: &'static str) -> Result<u64, BadRequest> {
    std::str::from_utf8(text).ok().and_then(|text| text.parse().ok()).ok_or(BadRequest::Invalid(what))
}

fn epoch(text: &[u8]) -> Result<Epoch, BadRequest> {
    number(text, "epoch").map(Epoch)
}

fn time(text: &[u8]) -> Result<Duration, BadRequest> {
    number(text, "milliseconds").map(Duration::from_millis)
}

fn run(text: &[u8]) -> Result<RunId, BadRequest> {
    RunId::parse(text).map_err(|_| BadRequest::Invalid("run id"))
}

fn node(text: &[u8]) -> Result<NodeId, BadRequest> {
    NodeId::parse(text).map_err(|_| BadRequest::Invalid("node id"))
}

fn group(text: &[u8]) -> Result<String, BadRequest> {
    let is_valid =
        !text.is_empty() && text.len() <= crate::MAX_GROUP_NAME && text.iter().all(u8::is_ascii_graphic);
    if is_valid { Ok(String::from_utf8_lossy(text).into_owned()) } else { Err(BadRequest::Invalid("group")) }
}
