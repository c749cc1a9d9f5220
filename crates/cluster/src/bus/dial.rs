//! The connections that this node opens: to the nodes of the map, and to addresses that it must meet.

use super::{Action, Bus, Direction, Level, LinkId, Service, Stage};
use crate::map::Map;
use crate::message::{Audience, Purpose};
use crate::record::{Address, Record};
use crate::settings::Settings;
use bytes::Bytes;
use std::net::IpAddr;
use std::time::Duration;
use tanist_types::{Mono, NodeId, Now};

/// The pause after a failed attempt begins with the minimum and doubles.
const MIN_PAUSE: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// Maximum size in bytes of the published messages that wait for a handshake. Further ones are dropped.
const MAX_QUEUED: usize = 64 << 20;

/// The failed attempts to reach a node.
#[derive(Debug, Default)]
pub(crate) struct Attempts {
    count: u32,
    not_before: Mono,
    /// Why the last one has failed.
    pub(crate) failure: String,
}

impl Attempts {
    fn fail(&mut self, why: &str, now: Mono) {
        self.not_before = now + (MIN_PAUSE * (1 << self.count.min(8))).min(MAX_PAUSE);
        self.count = self.count.wrapping_add(1);
        why.clone_into(&mut self.failure);
    }
}

/// Whether another node shares a password with this one.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Password {
    #[default]
    Unknown,
    /// It has proved one at this time.
    Shared(Mono),
    /// It has replied to the last connection to its address, without a proof.
    Missing,
}

/// The connections that this node has dialed to another one.
#[derive(Debug, Default)]
pub(crate) struct Peer {
    pub(crate) control: Option<LinkId>,
    messages: Option<LinkId>,
    pub(crate) attempts: Attempts,
    pub(crate) next_ping: Mono,
    /// The address at which the last control connection has found the node.
    pub(crate) reached_at: Option<IpAddr>,
    pub(super) password: Password,
    /// The host and the port for the next attempt, if the node seems to have another node's former address.
    hint: Option<(String, u16)>,
}

impl Peer {
    /// Returns the host for the next control connection. After a failure it is the other one of address and name, since either may be outdated.
    fn host<'a>(&self, address: &'a Address) -> &'a str {
        let tries_name = self.attempts.count % 2 == 1 || address.ip.is_empty();
        if tries_name && !address.hostname.is_empty() { &address.hostname } else { &address.ip }
    }

    /// Returns the host for all other connections. A failover must not wait for a name server, or take a refusal at
    /// another address of the name for a crash. So only the control connection searches for a node that has moved.
    fn known_host(&self, address: &Address) -> String {
        let announced = if address.ip.is_empty() { &address.hostname } else { &address.ip };
        self.reached_at.map_or_else(|| announced.clone(), |ip| ip.to_canonical().to_string())
    }
}

/// An address that `CLUSTER MEET` has named.
#[derive(Debug)]
pub(crate) struct Meeting {
    pub(crate) host: String,
    pub(crate) bus_port: u16,
    pub(crate) link: Option<LinkId>,
    pub(crate) attempts: Attempts,
    pub(crate) until: Mono,
}

impl Bus {
    fn dial(
        &mut self,
        stage: Stage,
        (host, port): (String, u16),
        own: NodeId,
        settings: &Settings,
        now: Now,
    ) -> LinkId {
        let (link, _) = self.add_link(own, Direction::Dialed, stage, settings.link_timeout(), now);
        self.actions.push(Action::Dial { link, host, port, service: Service::Bus });
        link
    }

    /// Returns the host at which a node is reached at present.
    pub(crate) fn host_of(&self, record: &Record) -> String {
        self.peers
            .get(&record.id)
            .map_or_else(|| record.address.ip.clone(), |peer| peer.known_host(&record.address))
    }

    /// Opens a connection to another node that the caller keeps track of.
    pub(crate) fn dial_for(
        &mut self,
        purpose: Purpose,
        to: &Record,
        own: NodeId,
        settings: &Settings,
        now: Now,
    ) -> LinkId {
        let address = (self.host_of(to), to.address.bus_port);
        self.dial(Stage::Challenge(purpose, Some(to.id)), address, own, settings, now)
    }

    /// Dials the nodes and addresses without a connection whose pause has ended.
    pub(crate) fn dial_missing(&mut self, map: &Map, settings: &Settings, now: Now) {
        let mut peers = std::mem::take(&mut self.peers);
        for (id, peer) in peers
            .iter_mut()
            .filter(|(_, peer)| peer.control.is_none() && peer.attempts.not_before <= now.mono)
        {
            let Some(record) = map.others.get(id) else { continue };
            // A wrong hint must leave attempts for the address and for the name.
            let to = peer
                .hint
                .take_if(|_| peer.attempts.count % 3 != 0)
                .unwrap_or_else(|| (peer.host(&record.address).to_owned(), record.address.bus_port));
            if to.0.is_empty() {
                peer.attempts.fail("it has no address", now.mono);
                continue;
            }
            peer.control =
                Some(self.dial(Stage::Challenge(Purpose::Control, Some(*id)), to, map.own.id, settings, now));
        }
        self.peers = peers;
        for mut meeting in std::mem::take(&mut self.meetings) {
            let Meeting { host, bus_port, attempts, .. } = &meeting;
            if meeting.link.is_none() && meeting.until <= now.mono {
                let text =
                    format!("CLUSTER MEET has failed for {host}, bus port {bus_port}: {}.", attempts.failure);
                self.log(Level::Warning, text);
                continue;
            }
            if meeting.link.is_none() && attempts.not_before <= now.mono {
                let to = (host.clone(), *bus_port);
                meeting.link =
                    Some(self.dial(Stage::Challenge(Purpose::Meet, None), to, map.own.id, settings, now));
            }
            self.meetings.push(meeting);
        }
    }

    /// Searches for a node without a connection at this address, once. It must prove itself there as anywhere.
    pub(crate) fn try_at(&mut self, node: NodeId, ip: IpAddr, port: u16) {
        if self.control_link(node).is_none()
            && let Some(peer) = self.peers.get_mut(&node)
        {
            peer.hint = Some((ip.to_canonical().to_string(), port));
        }
    }

    /// Ends the pause before the next attempt, because the node has shown that it runs.
    pub(crate) fn dial_soon(&mut self, node: NodeId) {
        if let Some(peer) = self.peers.get_mut(&node).filter(|peer| peer.control.is_none()) {
            (peer.attempts, peer.reached_at) = (Attempts::default(), None);
        }
    }

    /// Removes a connection that has ended. Returns the node that was pinged on it.
    pub(crate) fn forget_link(&mut self, id: LinkId, why: &str, now: Mono) -> Option<NodeId> {
        let link = self.links.remove(&id)?;
        if let Some(meeting) = self.meetings.iter_mut().find(|meeting| meeting.link == Some(id)) {
            meeting.link = None;
            meeting.attempts.fail(why, now);
        }
        let (node, purpose) = link.peer()?;
        if purpose == Purpose::Votes {
            self.ended.push(id);
        }
        let peer = self.peers.get_mut(&node)?;
        peer.messages.take_if(|link| *link == id);
        peer.control.take_if(|link| *link == id)?;
        if link.is_open() {
            // Only the choice of the host stays.
            peer.attempts.count %= 2;
        } else if matches!(link.stage, Stage::Challenge(..)) {
            peer.password = Password::Unknown;
        }
        peer.attempts.fail(why, now);
        // The messages may use the same broken path, and nothing tests their connection.
        if let Some(messages) = peer.messages {
            self.close(messages, why, now);
        }
        Some(node)
    }

    /// Sends a published message to the nodes of its audience that are connected.
    pub(crate) fn publish(
        &mut self,
        audience: Audience,
        channel: &[u8],
        payload: &[u8],
        map: &Map,
        settings: &Settings,
        now: Now,
    ) {
        let mut bytes = Vec::new();
        audience.encode(channel, payload, &mut bytes);
        let bytes = Bytes::from(bytes);
        let mut peers = std::mem::take(&mut self.peers);
        let is_meant = |id: &NodeId| audience != Audience::Shard || map.own_shard().nodes.contains(id);
        for (id, peer) in peers.iter_mut().filter(|(id, peer)| peer.control.is_some() && is_meant(id)) {
            if let (None, Some(record)) = (peer.messages, map.others.get(id)) {
                let to = (peer.known_host(&record.address), record.address.bus_port);
                peer.messages = Some(self.dial(
                    Stage::Challenge(Purpose::Messages, Some(*id)),
                    to,
                    map.own.id,
                    settings,
                    now,
                ));
            }
            match peer.messages.and_then(|id| Some((id, self.links.get_mut(&id)?))) {
                Some((id, link)) if link.is_open() => self.send_encoded(id, bytes.clone(), 1),
                Some((_, link)) if link.queued.1 < MAX_QUEUED => {
                    link.queued.0.push(bytes.clone());
                    link.queued.1 += bytes.len();
                }
                Some((id, _)) => {
                    self.overflows += 1;
                    self.log(
                        Level::Warning,
                        "Published messages were dropped: a node does not accept them.".to_owned(),
                    );
                    self.close(id, "it reads too slowly", now.mono);
                    peer.messages = None;
                }
                None => {}
            }
        }
        self.peers = peers;
    }
}
