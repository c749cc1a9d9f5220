//! The state of a node in its cluster.
//!
//! A change of this node's slots takes effect here at once, but is published only when the file has it. A restart therefore
//! never takes back what other nodes have seen.

mod gossip;
mod inventory;
mod place;
mod saving;
mod sentinels;

use crate::bus::{Action, Bus, Level};

use crate::health::{Availability, Contact, Health, Stalemate};
use crate::map::Map;
use crate::message::{Audience, Message};
use crate::moves::Moves;
use crate::nodes_file::{self, Author, FileError};
use crate::outdated::Outdated;
use crate::record::{Address, Record, Version};
use crate::settings::{Settings, Trust};
use crate::shard::Process;
use saving::Saving;
use sentinels::Sentinels;
use std::net::IpAddr;
use tanist_types::{HashSlot, Id, LogPos, Mono, NodeId, Now, Rng};

pub use place::{Mates, Member, Place, Primary};
pub use saving::SaveId;

/// Where the keys of a slot are.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Route<'a> {
    /// On this node, which is the primary of their shard.
    Here,
    /// On that node.
    Moved(&'a Record),
    /// On that node, which has just got them. The tool that has moved them has not closed the slot yet.
    Asked(&'a Record),
    /// They are being handed over, and commands must wait for the result.
    Held,
    /// They were being handed over, and the other shard does not reply.
    Undecided,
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
    /// A connection has the address in the file. A host name may lead other nodes to a second address of the host.
    Confirmed,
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
    /// The address that the file had at the start.
    stored_ip: Option<IpAddr>,
    pub(crate) health: Health,
    outdated: Outdated,
    pub(crate) bus: Bus,
    saving: Saving,
    author: Author,
    pub(crate) member: Member,
    sentinels: Sentinels,
    pub(crate) moves: Moves,
    /// When this node has last changed the witnesses.
    witnesses_changed: Option<Mono>,
    /// When it has last added or retired a witness, which the members of quorum commit follow a little later.
    members_lag_since: Option<Mono>,
    /// Since when the shard has had more witnesses than it needs.
    witnesses_surplus: Option<Mono>,
    /// The primaries whose connections have just ended, and until when clients wait for their successors.
    lost_primaries: Vec<(NodeId, Mono)>,
    availability: Availability,
    stalemate: Option<Stalemate>,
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
        let stored = nodes_file::parse(file)?;
        let saving = Saving::new(stored.as_ref().map(|(map, _)| map.own.shard));
        let (mut map, author) = stored.unwrap_or_else(|| (Map::new(new_record(&mut rng)), Author::Tanist));
        let member = Member {
            id: map.own.id,
            is_primary: true,
            has_copy: false,
            has_keys: true,
            may_succeed: true,
            needs_confirmed_map: true,
            relies_on_witnesses: false,
            members: Default::default(),
            may_shrink: false,
            has_majority: false,
            offset: LogPos::ZERO,
        };
        map.own.process = Some(Process {
            member: member.id,
            ticket: Id::random(&mut rng),
            has_copy: false,
            may_take_over: true,
        });
        let mut cluster = Cluster {
            settings: Settings::default(),
            published: map.own.clone(),
            own_ip: (map.own.address.ip.clone(), IpSource::File),
            stored_ip: map.own.address.ip.parse().ok(),
            map,
            health: Health::default(),
            outdated: Outdated::default(),
            bus: Bus::new(rng),
            saving,
            author,
            member,
            sentinels: Sentinels::default(),
            moves: Moves::default(),
            witnesses_changed: None,
            members_lag_since: None,
            witnesses_surplus: None,
            lost_primaries: Vec::new(),
            availability: Availability::Down,
            stalemate: None,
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
        // Its snapshot can still have the keys of the cluster that it has left.
        let was_reset =
            self.author == Author::Tanist && self.map.others.is_empty() && self.map.current_epoch.0 > 0;
        if !unassigned.is_empty() && self.leads() && !was_reset {
            let text = format!(
                "This node takes {} slots that have no owner, because it has keys in them.",
                unassigned.len()
            );
            self.bus.log(Level::Notice, text);
            self.map.claim(&unassigned);
        }
        if self.is_migrated() {
            self.void_ledger();
        }
        self.last_tick = Some(now.mono);
        self.health.excuse_stall(now);
        self.changed(now);
        self.tick(now);
    }

    /// Applies new settings.
    pub fn configure(&mut self, settings: Settings, now: Now) {
        if settings.trust == Trust::AtItsAddress && settings.passwords != self.settings.passwords {
            self.bus.repeat_handshakes(|_| true, now.mono);
        }
        self.settings = settings;
        self.bus.peers.values_mut().for_each(|peer| peer.next_ping = Mono::ZERO);
        self.update_address(now);
        self.update_process(now);
        self.evaluate();
    }

    /// Whether the cluster serves clients.
    #[inline]
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.availability == Availability::Up
    }

    /// Whether it serves the clients of proxies, which do not need all slots.
    #[inline]
    #[must_use]
    pub fn is_up_for_proxies(&self) -> bool {
        self.availability >= Availability::Incomplete
    }

    /// Returns where the keys of a slot are.
    #[inline]
    #[must_use]
    pub fn route(&self, slot: HashSlot) -> Route<'_> {
        if let Some(route) = self.detour(slot) {
            route
        } else if self.map.is_own(slot) {
            Route::Here
        } else {
            self.map.owner(slot).map_or(Route::Unassigned, Route::Moved)
        }
    }

    /// Whether a slot belongs to the shard of this node.
    #[must_use]
    pub fn is_in_own_shard(&self, slot: HashSlot) -> bool {
        let is_mapped = self.map.owner(slot).is_some_and(|owner| owner.shard == self.map.own.shard);
        self.route(slot) == Route::Here || is_mapped && !self.is_away(slot)
    }

    /// Whether another shard serves a slot.
    #[must_use]
    pub fn is_in_other_shard(&self, slot: HashSlot) -> bool {
        matches!(self.route(slot), Route::Moved(owner) | Route::Asked(owner) if owner.shard != self.map.own.shard)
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
        self.bus.links.len() + self.sentinels.connections()
    }

    /// Sends a published message to the other nodes. Those that are not connected miss it.
    pub fn publish(&mut self, audience: Audience, channel: &[u8], payload: &[u8], now: Now) {
        self.bus.publish(audience, channel, payload, &self.map, &self.settings, now);
    }

    /// Whether [`Cluster::take_actions`] would return any.
    #[inline]
    #[must_use]
    pub fn has_actions(&self) -> bool {
        !self.bus.actions.is_empty() || !self.bus.ended.is_empty() || self.sentinels.have_work()
    }

    /// Returns the tasks since the last call, in order.
    pub fn take_actions(&mut self, now: Now) -> Vec<Action> {
        self.run_sentinels(now);
        std::mem::take(&mut self.bus.actions)
    }

    /// Returns when [`Cluster::wake`] is due.
    #[inline]
    #[must_use]
    pub fn next_deadline(&self) -> Mono {
        self.lost_primaries
            .iter()
            .fold(self.sentinels.deadline().min(self.moves.deadline()), |next, (_, until)| next.min(*until))
    }

    /// Runs the timers that cannot wait for the next [`Cluster::tick`].
    pub fn wake(&mut self, now: Now) {
        self.sentinels.wake(now.mono);
        self.settle(now.mono);
    }

    /// Derives the owners after a change of the map, and has the file written.
    pub(crate) fn changed(&mut self, now: Now) {
        self.apply_change(now);
        self.save();
    }

    /// Like [`Cluster::changed`], but does not have the file written.
    fn apply_change(&mut self, now: Now) {
        let had = self.map.own.claims.clone();
        let mut lost = self.map.assign_slots();
        if self.adopt_ledger() {
            lost.extend(self.map.assign_slots());
        }
        // A node that misses the winner's record would find the slots without an owner.
        if let Some(winner) = lost.first().and_then(|slot| self.map.owner(*slot)) {
            self.bus.broadcast(&Message::Record(Box::new(winner.clone())));
        }
        lost.retain(|slot| !self.is_away(*slot));
        if let Some(winner) = lost.first().and_then(|slot| self.map.owner(*slot)) {
            let text = format!(
                "This node has lost {} slots, such as {} to {}, whose claim wins. It keeps their keys, but does not serve them.",
                lost.len(),
                lost[0],
                winner.label()
            );
            self.bus.log(Level::Warning, text);
        }
        if had != self.map.own.claims {
            self.bus.actions.push(Action::SlotsLost);
        }
        // The state file of the primary has its epoch, so a restart does not take that back.
        if self.published.shard == self.map.own.shard && self.published.lead != self.map.own.lead {
            self.published.lead.clone_from(&self.map.own.lead);
            self.publish_own(now);
        }
        self.bus.actions.push(Action::Reshaped);
        self.settle(now.mono);
        self.follow_map(now);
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
        self.sentinels.are_outdated = true;
        let knows_all = self.health.contacts.len() >= self.map.others.len();
        match self.settings.max_replica_age.zip(self.last_tick) {
            Some((limit, now)) => {
                self.outdated.update(&self.map, &self.health, self.member.offset, limit, now)
            }
            None => self.outdated = Outdated::default(),
        }
        let of_owners = self.health.evaluate(&self.map, self.settings.requires_full_coverage);
        let stalemate = self
            .health
            .stalemate(&self.map)
            .or(self.outdated.contains(self.map.own.id).then_some(Stalemate::Outdated));
        let is_connected = stalemate != Some(Stalemate::CutOff) && (knows_all || self.last_tick.is_some());
        let before = std::mem::replace(&mut self.stalemate, stalemate);
        if let Some(new) = self.stalemate.filter(|now| Some(*now) != before) {
            self.bus.log(Level::Warning, new.to_string());
        }
        let was_up = self.is_up();
        self.availability = if is_connected { of_owners } else { Availability::Down };
        match (was_up, self.is_up()) {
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
        let source =
            if Some(ip) == self.stored_ip && !ip.is_loopback() { IpSource::Confirmed } else { source };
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
            self.sentinels.are_outdated = true;
            self.publish_own(now);
            self.save();
        }
    }

    /// Whether the other nodes were sent the current claims of this one.
    pub(crate) fn has_published_claims(&self) -> bool {
        self.published.revision == self.map.own.revision
    }

    /// Whether [`Cluster::start`] was called.
    pub(crate) fn has_started(&self) -> bool {
        self.last_tick.is_some()
    }

    /// Sends a new version of this node's record to all others.
    fn publish_own(&mut self, now: Now) {
        let time = Version(u64::try_from(now.wall_us).unwrap_or(0));
        self.published.version = Version(self.published.version.0.saturating_add(1)).max(time);
        self.published.address.clone_from(&self.map.own.address);
        self.published.process = self.map.own.process;
        self.bus.broadcast(&Message::Record(Box::new(self.published.clone())));
    }

    /// Handles that this node has another shard.
    pub(crate) fn enter_shard(&mut self, now: Now) {
        self.sentinels.request = None;
        self.map.kept.clear();
        self.stop_moves("this node has left its shard", now);
        self.bus.actions.push(Action::SlotsLost);
        self.changed(now);
    }

    /// Leaves the cluster, with the ids and the epoch of this record. Under the same id, it keeps the current epoch.
    pub(crate) fn begin_alone(&mut self, own: Record, now: Now) {
        let current_epoch = if own.id == self.map.own.id { self.map.current_epoch } else { own.config_epoch };
        self.bus.meetings.clear();
        for id in self.bus.links.keys().copied().collect::<Vec<_>>() {
            self.bus.close(id, "this node was reset", now.mono);
        }
        let fresh = Record::new(own.id, own.shard, self.map.own.address.clone());
        let own = Record { config_epoch: own.config_epoch, process: self.map.own.process, ..fresh };
        self.published = Record { version: self.published.version, ..own.clone() };
        self.map = Map::new(own);
        self.map.current_epoch = current_epoch;
        self.publish_own(now);
        self.enter_shard(now);
    }
}

/// Returns the record of a new node.
pub(crate) fn new_record(rng: &mut Rng) -> Record {
    Record::new(Id::random(rng), Id::random(rng), Address::default())
}
