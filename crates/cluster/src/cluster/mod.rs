//! The state of a node in its cluster.
//!
//! A change of this node's slots takes effect here at once, but is published only when the file has it. A restart therefore
//! never takes back what other nodes have seen.

mod gossip;
mod saving;

use crate::bus::{Action, Bus, Level};
use crate::claims::Claims;
use crate::health::{Contact, Health};
use crate::map::Map;
use crate::message::Message;
use crate::nodes_file::{self, FileError};
use crate::record::{Address, Record, Version};
use crate::settings::Settings;
use saving::Saving;
use std::net::IpAddr;
use tanist_types::{ConfigEpoch, HashSlot, Id, Mono, NodeId, Now, Rng};

pub use saving::SaveId;

/// Where the keys of a slot are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Route<'a> {
    /// On this node.
    Here,
    /// On that node.
    Moved(&'a Record),
    /// The slot has no owner.
    Unassigned,
}

/// Where this node has its own IP address from, if it announces none. A later source replaces an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum IpSource {
    File,
    /// The local address of a connection that it has dialed.
    Dialed,
    /// The address at which another node has reached it.
    Accepted,
}

/// See the crate's documentation.
#[derive(Debug)]
pub struct Cluster {
    pub(crate) settings: Settings,
    pub(crate) map: Map,
    /// The record of this node that the others get.
    published: Record,
    /// This node's address, if it announces none.
    own_ip: (String, IpSource),
    pub(crate) health: Health,
    pub(crate) bus: Bus,
    saving: Saving,
    is_up: bool,
    /// When [`Cluster::tick`] was last called; `None` before [`Cluster::start`].
    last_tick: Option<Mono>,
}

impl Cluster {
    /// Continues with the content of the file, or begins a new node if that is empty. Nothing happens before
    /// [`Cluster::start`].
    ///
    /// # Errors
    /// If the file cannot be used.
    pub fn open(file: &[u8], settings: Settings, mut rng: Rng, now: Now) -> Result<Cluster, FileError> {
        let map = nodes_file::parse(file)?.unwrap_or_else(|| Map::new(new_record(&mut rng)));
        let mut cluster = Cluster {
            settings: Settings::default(),
            published: map.own.clone(),
            own_ip: (map.own.address.ip.clone(), IpSource::File),
            map,
            health: Health::default(),
            bus: Bus::new(rng),
            saving: Saving::default(),
            is_up: false,
            last_tick: None,
        };
        cluster.configure(settings, now);
        cluster.publish_own(now);
        cluster.follow_map(now);
        Ok(cluster)
    }

    /// Claims those of the slots with keys that have never had an owner, writes the file, and dials the other nodes. A slot
    /// that was given up may have a new owner by now.
    pub fn start(&mut self, slots_with_keys: impl Iterator<Item = HashSlot>, now: Now) {
        let unassigned: Vec<HashSlot> =
            slots_with_keys.filter(|slot| self.map.was_never_owned(*slot)).collect();
        if !unassigned.is_empty() {
            let text = format!(
                "This node takes {} slots that have no owner, because it has keys in them.",
                unassigned.len()
            );
            self.bus.log(Level::Notice, text);
            self.map.claim(&unassigned);
        }
        self.last_tick = Some(now.mono);
        self.health.excuse_stall(now);
        self.changed(now);
        self.tick(now);
    }

    /// Applies new settings.
    pub fn configure(&mut self, settings: Settings, now: Now) {
        self.settings = settings;
        self.bus.peers.values_mut().for_each(|peer| peer.next_ping = Mono::ZERO);
        self.update_address(now);
        self.evaluate();
    }

    /// Whether the cluster serves clients.
    #[inline]
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.is_up
    }

    /// Returns where the keys of a slot are.
    #[inline]
    #[must_use]
    pub fn route(&self, slot: HashSlot) -> Route<'_> {
        if self.map.is_own(slot) {
            Route::Here
        } else {
            self.map.owner(slot).map_or(Route::Unassigned, Route::Moved)
        }
    }

    /// The record of this node.
    #[must_use]
    pub fn own(&self) -> &Record {
        &self.map.own
    }

    /// Returns the record of a node.
    #[must_use]
    pub fn record(&self, id: NodeId) -> Option<&Record> {
        self.map.record(id)
    }

    /// The number of connections of the bus.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.bus.links.len()
    }

    /// Sends a published message to the other nodes. Those that are not connected miss it.
    pub fn publish(&mut self, channel: &[u8], payload: &[u8], now: Now) {
        self.bus.publish(channel, payload, &self.map, &self.settings, now);
    }

    /// Whether [`Cluster::take_actions`] would return any.
    #[inline]
    #[must_use]
    pub fn has_actions(&self) -> bool {
        !self.bus.actions.is_empty()
    }

    /// Returns the tasks since the last call, in order.
    pub fn take_actions(&mut self) -> Vec<Action> {
        std::mem::take(&mut self.bus.actions)
    }

    /// Derives the owners after a change of the map, and has the file written.
    pub(crate) fn changed(&mut self, now: Now) {
        let lost = self.map.assign_slots();
        if let Some(winner) = lost.first().and_then(|slot| self.map.owner(*slot)) {
            let text = format!(
                "This node has lost {} slots, such as {} to {}, whose claim wins. It keeps their keys, but does not serve them.",
                lost.len(),
                lost[0],
                winner.label()
            );
            self.bus.log(Level::Warning, text);
            self.bus.actions.push(Action::SlotsLost);
        }
        self.follow_map(now);
        self.save();
    }

    /// Keeps a contact and a connection for exactly the nodes of the map.
    fn follow_map(&mut self, now: Now) {
        let others = &self.map.others;
        self.bus.close_all(
            |_, node, purpose| purpose != crate::message::Purpose::Meet && !others.contains_key(&node),
            now.mono,
        );
        self.bus.peers.retain(|id, _| others.contains_key(id));
        self.health.contacts.retain(|id, _| others.contains_key(id));
        for id in others.keys() {
            self.bus.peers.entry(*id).or_default();
            self.health
                .contacts
                .entry(*id)
                .or_insert_with(|| Contact { waiting_since: Some(now), ..Contact::default() });
        }
        self.evaluate();
    }

    fn evaluate(&mut self) {
        let is_up = self.health.evaluate(&self.map, self.settings.requires_full_coverage);
        match (std::mem::replace(&mut self.is_up, is_up), is_up) {
            (false, true) => self.bus.log(Level::Notice, "Cluster state changed: ok".to_owned()),
            (true, false) => {
                self.bus.log(Level::Warning, "Cluster state changed: fail".to_owned());
                self.bus.actions.push(Action::Down);
            }
            _ => {}
        }
    }

    /// Takes this node's address from a connection whose handshake has ended.
    fn learn_ip(&mut self, local: IpAddr, source: IpSource, now: Now) {
        let ip = self.settings.own_ip(local.to_canonical());
        // An address of the loopback interface is useless for the nodes on other hosts, and any other one is not.
        let known = self.own_ip.0.parse::<IpAddr>().map(|known| known.is_loopback()).ok();
        let is_better = match (known, ip.is_loopback()) {
            (Some(false), true) => self.own_ip.1 == IpSource::File && source == IpSource::Accepted,
            (Some(true), false) => true,
            _ => source > self.own_ip.1,
        };
        if is_better {
            self.own_ip = (ip.to_string(), source);
            self.update_address(now);
        }
    }

    /// Publishes a new address at once. It need not be stored first, since each start finds it again.
    fn update_address(&mut self, now: Now) {
        let announced = self.settings.address.clone().without_unsafe_texts();
        let ip = if announced.ip.is_empty() { self.own_ip.0.clone() } else { announced.ip.clone() };
        let address = Address { ip, ..announced };
        if address != self.map.own.address {
            self.map.own.address = address;
            self.publish_own(now);
            self.save();
        }
    }

    /// Sends a new version of this node's record to all others.
    fn publish_own(&mut self, now: Now) {
        let time = Version(u64::try_from(now.wall_us).unwrap_or(0));
        self.published.version = Version(self.published.version.0.saturating_add(1)).max(time);
        self.published.address.clone_from(&self.map.own.address);
        self.bus.broadcast(&Message::Record(Box::new(self.published.clone())));
    }

    /// Leaves the cluster, with this record and no slots.
    pub(crate) fn begin_alone(&mut self, own: Record, now: Now) {
        self.bus.meetings.clear();
        for id in self.bus.links.keys().copied().collect::<Vec<_>>() {
            self.bus.close(id, "this node was reset", now.mono);
        }
        let own = Record { claims: Claims::default(), address: self.map.own.address.clone(), ..own };
        self.published = Record { version: self.published.version, ..own.clone() };
        self.map = Map::new(own);
        self.publish_own(now);
        self.bus.actions.push(Action::SlotsLost);
        self.changed(now);
    }
}

/// Returns the record of a new node.
pub(crate) fn new_record(rng: &mut Rng) -> Record {
    Record {
        id: Id::random(rng),
        shard: Id::random(rng),
        config_epoch: ConfigEpoch(0),
        version: Version::default(),
        address: Address::default(),
        claims: Claims::default(),
    }
}
