//! The connections between the nodes.
//!
//! Each node dials each other one, and pings it on that connection. Nothing that is received before both ends have proved
//! the password changes any state. Only a node of the map is accepted, except for a meeting.

mod dial;
mod handshake;
mod link;

use crate::cluster::SaveId;
use crate::message::{Audience, Message, Purpose};
use crate::proof::Party;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_types::{Id, Mono, NodeId, Now, Rng, RunId};

pub(crate) use dial::{Meeting, Peer};
pub use link::Ends;
pub(crate) use link::{Direction, Link, Stage};

/// Why a connection from Redis or Valkey is closed.
pub(crate) const FOREIGN: &str =
    "it is a node of Redis or Valkey, and a cluster cannot mix those with Tanist";

/// Names a connection of the bus.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct LinkId(pub u64);

/// How important a log message is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Level {
    Verbose,
    Notice,
    Warning,
}

/// The port of a node that a connection leads to. Each has its own directive for TLS.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Service {
    /// The bus.
    Bus,
    /// The port that replicas use.
    Replication,
}

/// A task for the caller.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Action {
    /// Connect, and report [`crate::Cluster::connected`] or [`crate::Cluster::closed`].
    Dial { link: LinkId, host: String, port: u16, service: Service },
    /// Send these bytes. If too many are unsent, close the connection and report that.
    Send { link: LinkId, bytes: Bytes },
    /// Close a connection after a last attempt to send its bytes. Its end is not reported.
    Close(LinkId),
    /// Replace the file durably, and report [`crate::Cluster::saved`].
    Save { id: SaveId, text: String },
    /// Replace the file of the votes durably, and report [`crate::Cluster::votes_saved`].
    SaveVotes(String),
    /// [`crate::Cluster::place`] may have changed, or the owner of a slot.
    Reshaped,
    /// [`crate::Cluster::awaits_successor`] has ended for a node, or another wait of clients.
    Settled,
    /// Pass a message that was published on another node to the subscribers of this one.
    Deliver { audience: Audience, channel: Vec<u8>, payload: Vec<u8> },
    /// The shard of this node may have lost slots.
    SlotsLost,
    /// [`crate::Cluster::hidden_slots`] or [`crate::Cluster::held_slots`] may have changed, and with them some routes.
    Masked,
    /// A job has ended. The error is why it has not moved all of its slots.
    JobEnded(crate::JobId, Result<(), String>),
    /// The cluster has stopped serving clients.
    Down,
    /// Write a line to the log.
    Log(Level, String),
}

/// Numbers of messages and bytes, for `CLUSTER INFO`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Traffic {
    pub(crate) messages: u64,
    pub(crate) bytes: u64,
}

/// All connections.
#[derive(Debug)]
pub(crate) struct Bus {
    run: RunId,
    pub(crate) rng: Rng,
    pub(crate) links: BTreeMap<LinkId, Link>,
    last_link: u64,
    pub(crate) peers: BTreeMap<NodeId, Peer>,
    pub(crate) meetings: Vec<Meeting>,
    pub(crate) sent: Traffic,
    pub(crate) received: Traffic,
    /// Number of connections that were closed because too many bytes were unsent.
    pub(crate) overflows: u64,
    /// Connections that fail their handshake cause no further log message before this time.
    quiet_until: Mono,
    /// The connections of sentinels that have ended, until those are told.
    pub(crate) ended: Vec<LinkId>,
    pub(crate) actions: Vec<Action>,
}

impl Bus {
    pub(crate) fn new(mut rng: Rng) -> Bus {
        Bus {
            run: RunId::random(&mut rng),
            rng,
            links: BTreeMap::new(),
            last_link: 0,
            peers: BTreeMap::new(),
            meetings: Vec::new(),
            sent: Traffic::default(),
            received: Traffic::default(),
            overflows: 0,
            quiet_until: Mono::ZERO,
            ended: Vec::new(),
            actions: Vec::new(),
        }
    }

    pub(crate) fn log(&mut self, level: Level, text: String) {
        self.actions.push(Action::Log(level, text));
    }

    /// Logs why a connection was rejected, at most once a minute: anybody can cause that.
    pub(crate) fn log_rejection(&mut self, why: &str, now: Mono) {
        if now >= self.quiet_until {
            self.quiet_until = now + Duration::from_secs(60);
            self.log(Level::Warning, format!("A connection to the cluster bus was rejected: {why}."));
        }
    }

    pub(crate) fn next_link(&mut self) -> LinkId {
        self.last_link += 1;
        LinkId(self.last_link)
    }

    fn add_link(
        &mut self,
        node: NodeId,
        direction: Direction,
        stage: Stage,
        timeout: Duration,
        now: Now,
    ) -> (LinkId, Party) {
        let (id, own) = (self.next_link(), Party { node, run: self.run, nonce: Id::random(&mut self.rng) });
        self.links.insert(id, Link::new(direction, stage, own, now.wall(), now.mono + timeout));
        (id, own)
    }

    pub(crate) fn send(&mut self, link: LinkId, messages: impl IntoIterator<Item = Message>) {
        let mut bytes = Vec::new();
        let count = messages.into_iter().map(|message| message.encode(&mut bytes)).count();
        self.send_encoded(link, bytes.into(), count);
    }

    fn send_encoded(&mut self, link: LinkId, bytes: Bytes, messages: usize) {
        self.sent.messages += messages as u64;
        self.sent.bytes += bytes.len() as u64;
        self.actions.push(Action::Send { link, bytes });
    }

    /// Lets a connection stay open until its user closes it.
    pub(crate) fn keep(&mut self, link: LinkId) {
        self.links.entry(link).and_modify(|link| link.deadline = Mono::NEVER);
    }

    /// Returns the connection on which this node pings another one, if its handshake has ended.
    pub(crate) fn control_link(&self, node: NodeId) -> Option<LinkId> {
        self.peers.get(&node)?.control.filter(|id| self.links.get(id).is_some_and(Link::is_open))
    }

    /// Sends a message to all nodes that are connected. The others get it when the digests of a ping differ.
    pub(crate) fn broadcast(&mut self, message: &Message) {
        let mut bytes = Vec::new();
        message.encode(&mut bytes);
        let bytes = Bytes::from(bytes);
        for link in self.peers.keys().filter_map(|node| self.control_link(*node)).collect::<Vec<_>>() {
            self.send_encoded(link, bytes.clone(), 1);
        }
    }

    /// Closes a connection. If this node has dialed it, it dials again later, and `why` explains the silence until then.
    pub(crate) fn close(&mut self, id: LinkId, why: &str, now: Mono) {
        if self.links.contains_key(&id) {
            self.actions.push(Action::Close(id));
            self.forget_link(id, why, now);
        }
    }

    /// Closes the connections that `is_meant` selects by their node and purpose.
    pub(crate) fn close_all(&mut self, is_meant: impl Fn(&Link, NodeId, Purpose) -> bool, now: Mono) {
        let meant = |link: &Link| link.peer().is_some_and(|(node, purpose)| is_meant(link, node, purpose));
        for id in self.links.iter().filter(|(_, link)| meant(link)).map(|(id, _)| *id).collect::<Vec<_>>() {
            self.close(id, "the connection was replaced", now);
        }
    }

    /// Closes the connections whose handshake or reply is late.
    pub(crate) fn close_late(&mut self, now: Mono) {
        for id in
            self.links.iter().filter(|(_, link)| link.deadline <= now).map(|(id, _)| *id).collect::<Vec<_>>()
        {
            self.close(id, "no reply in time", now);
        }
    }
}
