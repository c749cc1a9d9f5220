//! Pings, and the exchange of records.
//!
//! A node sends each change of its own record to all others at once. A ping carries a digest of all records; if that differs
//! from the receiver's, the two exchange their inventories, and each sends what the other lacks. The pong comes after that. So a
//! lost change arrives within one ping, and a node that has got a pong has the records of its sender.

use super::{Cluster, IpSource};
use crate::bus::{Action, Direction, Ends, FOREIGN, Level, Link, LinkId, Stage};
use crate::health::Condition;
use crate::map::{Ban, MAX_NODES};
use crate::message::{Message, Purpose};
use crate::record::Record;
use std::net::IpAddr;
use std::time::Duration;
use tanist_sentinel_core::LinkLoss;
use tanist_types::{HashSlot, Mono, NodeId, Now};

/// A longer time between two ticks means that this process did not run.
const STALL: Duration = Duration::from_millis(500);
/// More than the pauses between the attempts to reach a node.
const REFUSAL_GRACE: Duration = Duration::from_secs(3);
const USURPER: &str = "it was forgotten, and would replace the data of its shard by its own. To add it as an empty node, \
    send it FLUSHALL if it is a primary, and CLUSTER RESET. To keep its data instead, forget the other nodes of its shard";

impl Cluster {
    /// Does the periodic work. Call it every 100 ms.
    pub fn tick(&mut self, now: Now) {
        let Some(last) = self.last_tick.as_mut().map(|last| std::mem::replace(last, now.mono)) else {
            return;
        };
        if now.mono.since(last) > STALL {
            self.health.excuse_stall(now);
        }
        self.save_if_due(now.mono);
        self.bus.close_late(now.mono);
        // Between two attempts at the address, one at the host name may time out.
        self.health.forget_refusals(|at| now.mono.since(at) > self.settings.link_timeout() + REFUSAL_GRACE);
        for id in self.health.suspect_silent(self.settings.node_timeout, now.mono) {
            let why = self
                .bus
                .peers
                .get(&id)
                .map(|peer| peer.attempts.failure.as_str())
                .filter(|why| !why.is_empty());
            let text = format!(
                "The node {} is not reachable: {}.",
                self.label(id),
                why.unwrap_or("no reply in time")
            );
            self.bus.log(Level::Warning, text);
            // The others need this report to find that the node has failed.
            self.bus.peers.values_mut().for_each(|peer| peer.next_ping = Mono::ZERO);
        }
        let due = self.bus.peers.iter().filter(|(_, peer)| peer.next_ping <= now.mono).map(|(id, _)| *id);
        for id in due.collect::<Vec<_>>() {
            self.ping(id, now);
        }
        self.bus.dial_missing(&self.map, &self.settings, now);
        self.evaluate();
        self.excuse_replicas(now);
        self.tend_witnesses(now);
        self.close_idle_slots(now);
        self.tick_sentinels(now);
    }

    /// Begins a connection that has arrived at this node's address `local`. With a `refusal`, it is closed with that reason.
    pub fn accept(&mut self, local: IpAddr, refusal: Option<&str>, now: Now) -> LinkId {
        let link = self.bus.accept(self.map.own.id, local, &self.settings, now);
        if let Some(why) = refusal {
            self.bus.refuse(link, why);
            self.bus.log_rejection(why, now.mono);
            self.bus.close(link, why, now.mono);
        }
        link
    }

    /// Handles the success of [`Action::Dial`].
    pub fn connected(&mut self, link: LinkId, ends: Ends) {
        self.bus
            .links
            .entry(link)
            .and_modify(|link| (link.local, link.remote) = (Some(ends.local), Some(ends.remote)));
    }

    /// Handles the end of a connection.
    pub fn closed(&mut self, link: LinkId, why: &str, now: Now) {
        self.sentinels.ended(link, LinkLoss::Closed);
        let was_open = self.bus.links.get(&link).is_some_and(Link::is_open);
        if let Some(node) = self.bus.forget_link(link, why, now.mono) {
            self.health.await_reply(node, now);
            if was_open {
                self.note_lost(node, now.mono);
            }
        }
    }

    /// Handles a host that has refused a connection: no process listens on that port.
    pub fn refused(&mut self, link: LinkId, now: Now) {
        self.sentinels.ended(link, LinkLoss::Refused);
        if let Some((node, _)) = self.bus.links.get(&link).and_then(Link::peer) {
            self.health.refused(node, now.mono);
        }
        self.closed(link, "Connection refused", now);
    }

    /// Handles a connection that has failed without being closed by the other side, for example by a timeout or an error of TLS.
    pub fn failed(&mut self, link: LinkId, why: &str, now: Now) {
        self.sentinels.ended(link, LinkLoss::Unreachable);
        self.closed(link, why, now);
    }

    /// Handles a connection that was closed because too many of its bytes were unsent.
    pub fn overflowed(&mut self, link: LinkId, now: Now) {
        self.bus.overflows += 1;
        if let Some((node, _)) = self.bus.links.get(&link).and_then(|link| link.peer()) {
            let text = format!(
                "Messages to the node {} were dropped: they exceed cluster-link-sendbuf-limit.",
                self.label(node)
            );
            self.bus.log(Level::Warning, text);
        }
        self.closed(link, "it reads too slowly", now);
    }

    /// Handles bytes from a connection.
    pub fn received(&mut self, id: LinkId, bytes: &[u8], now: Now) {
        if self.sentinels.leads_to_node(id) {
            return self.node_replied(id, bytes);
        }
        self.bus.received.bytes += bytes.len() as u64;
        self.bus.links.entry(id).and_modify(|link| link.append(bytes));
        while let Some(link) = self.bus.links.get_mut(&id) {
            let (stage, direction) = (link.stage, link.direction);
            let result = match link.next_message(self.settings.max_payload) {
                Ok(None) => break,
                Ok(Some(message)) => self.handle(id, (stage, direction), message, now),
                Err(why) => Err(why.to_owned()),
            };
            if let Err(why) = result {
                if why == FOREIGN {
                    self.bus.log_rejection(FOREIGN, now.mono);
                }
                self.bus.actions.push(Action::Close(id));
                self.closed(id, &why, now);
            }
        }
    }

    fn handle(
        &mut self,
        id: LinkId,
        (stage, direction): (Stage, Direction),
        message: Message,
        now: Now,
    ) -> Result<(), String> {
        self.bus.received.messages += 1;
        let Stage::Open(purpose, other) = stage else {
            if let (Stage::Challenge(_, Some(expected)), Message::Challenge(found)) = (stage, &message) {
                self.note_occupant(id, expected, found.node);
            }
            self.bus.shake(id, message, &self.map, &self.settings, now.mono)?;
            self.opened(id, now);
            return Ok(());
        };
        match (purpose, message) {
            (Purpose::Meet, Message::Record(record)) if self.would_depose(&record) => {
                let text = format!("The node {} is not admitted again: {USURPER}.", record.label());
                self.bus.log(Level::Warning, text);
                self.bus.meetings.retain(|meeting| meeting.link != Some(id));
                return Err(self.bus.refuse(id, USURPER));
            }
            (Purpose::Meet, Message::Record(record)) if record.id == other.node => {
                self.met(id, direction, *record, now)
            }
            (Purpose::Meet, Message::Refused(why)) => return Err(why),
            (Purpose::Control, Message::Record(record)) => self.merge_record(*record, now),
            (Purpose::Control, Message::Ban(node, ban)) => self.merge_ban(node, ban, now),
            (Purpose::Control, Message::Ping { digest, suspects }) => {
                self.remind_before_pong(id, other.node);
                let own = self.digest();
                let reply = if digest == own { self.pong_message(own) } else { self.inventory() };
                self.bus.send(id, [reply]);
                if self.health.note_suspects(other.node, &suspects, now.mono) {
                    self.evaluate();
                }
            }
            (Purpose::Control, Message::Inventory(theirs)) => self.send_missing(id, direction, &theirs),
            (Purpose::Votes, Message::Votes(shard, bytes)) => {
                self.votes_received(id, other.node, shard, &bytes, now.mono)?
            }
            (Purpose::Control, Message::Notice(notice)) => self.notice_received(other.node, notice, now),
            (Purpose::Move, Message::Transfer(transfer)) => {
                self.transfer_received(id, other.node, transfer, now)?
            }
            (Purpose::Control, Message::Pong { offset, .. }) if direction == Direction::Dialed => {
                let contact = self.health.contacts.entry(other.node);
                contact.and_modify(|contact| contact.offset = offset);
                self.pong(id, other.node, now)
            }
            (Purpose::Messages, Message::Publish { audience, channel, payload }) => {
                self.bus.actions.push(Action::Deliver { audience, channel, payload });
            }
            (_, Message::Unknown) => {}
            _ => return Err("it has sent an unexpected message".to_owned()),
        }
        Ok(())
    }

    /// Handles the node that was `found` at the address of the `expected` one. Containers may restart with each other's addresses.
    fn note_occupant(&mut self, link: LinkId, expected: NodeId, found: NodeId) {
        let Some(port) =
            self.map.record(expected).filter(|_| found != expected).map(|record| record.address.bus_port)
        else {
            return;
        };
        let (node, ip) = match found == self.map.own.id {
            true => (expected, self.stored_ip),
            false => (found, self.bus.links.get(&link).and_then(|link| link.remote)),
        };
        ip.into_iter().for_each(|ip| self.bus.try_at(node, ip, port));
    }

    /// Begins the work of a connection, if its handshake has just ended.
    fn opened(&mut self, id: LinkId, now: Now) {
        let Some(link) = self.bus.links.get(&id) else { return };
        let (Stage::Open(purpose, other), direction) = (link.stage, link.direction) else { return };
        let remote = link.remote;
        if let Some(local) = link.local {
            self.learn_ip(
                local,
                if direction == Direction::Dialed { IpSource::Dialed } else { IpSource::Accepted },
                now,
            );
        }
        match (purpose, direction) {
            (Purpose::Meet, Direction::Dialed) => {
                self.bus.send(id, [Message::Record(Box::new(self.published.clone()))])
            }
            (Purpose::Control, Direction::Dialed) => {
                self.bus.peers.entry(other.node).and_modify(|peer| peer.reached_at = remote);
                self.ping(other.node, now);
            }
            (Purpose::Votes, Direction::Dialed) => {
                self.bus.keep(id);
                self.sentinels.opened(id);
            }
            (Purpose::Control, Direction::Accepted) => {
                self.bus.dial_soon(other.node);
                self.bus.dial_missing(&self.map, &self.settings, now);
            }
            _ => {}
        }
    }

    /// Whether the record of a forgotten node would replace the primary that has continued its shard without it. That one
    /// had no election to win, so its epoch may be lower.
    fn would_depose(&self, record: &Record) -> bool {
        let Some(primary) = self.map.primary_in(record.shard) else { return false };
        self.map.ban(record.id).is_active()
            && record.lead.node != primary.id
            && record.lead > self.map.shard_of(primary).lead
    }

    /// Adds the node at the other end of a meeting, even if it was forgotten, and introduces it to all others.
    fn met(&mut self, link: LinkId, direction: Direction, record: Record, now: Now) {
        match direction {
            Direction::Accepted => self.bus.send(link, [Message::Record(Box::new(self.published.clone()))]),
            Direction::Dialed => {
                self.bus.meetings.retain(|meeting| meeting.link != Some(link));
                self.bus.close(link, "the nodes have met", now.mono);
            }
        }
        let (id, ban) = (record.id, self.map.ban(record.id));
        if id == self.map.own.id {
            return;
        }
        // A node that has forgotten its whole cluster must not make the next one forget its members. But one that continues
        // a shard by itself is that cluster, and its bans protect its data.
        let returns = ban.is_active() && record.shard != self.map.own.shard;
        if self.map.others.is_empty() && (returns || !self.has_slots()) {
            self.map.bans.clear();
        } else if ban.is_active() {
            self.set_ban(id, ban.toggled(), now);
        }
        self.bus.broadcast(&Message::Record(Box::new(record.clone())));
        self.merge_record(record, now);
    }

    pub(crate) fn ping(&mut self, node: NodeId, now: Now) {
        self.health.await_reply(node, now);
        let Some(id) = self.bus.control_link(node) else { return };
        let suspects = self.health.suspects().collect();
        self.bus.send(id, [Message::Ping { digest: self.digest(), suspects }]);
        let deadline = now.mono + self.settings.link_timeout();
        self.bus.links.entry(id).and_modify(|link| link.deadline = link.deadline.min(deadline));
        self.bus
            .peers
            .entry(node)
            .and_modify(|peer| peer.next_ping = now.mono + self.settings.time_between_pings());
    }

    fn pong(&mut self, link: LinkId, node: NodeId, now: Now) {
        self.bus.keep(link);
        self.bus.peers.entry(node).and_modify(|peer| peer.attempts.failure.clear());
        let before = self.health.replied(node, now);
        if before >= Condition::Suspected {
            self.bus.log(Level::Notice, format!("The node {} replies again.", self.label(node)));
            self.bus.peers.values_mut().for_each(|peer| peer.next_ping = Mono::ZERO);
        }
        if before != Condition::Replying {
            self.evaluate();
        }
    }

    fn merge_record(&mut self, record: Record, now: Now) {
        let id = record.id;
        if id == self.map.own.id {
            // An earlier process had a clock that was ahead.
            if record.version > self.published.version {
                self.published.version = record.version;
                self.publish_own(now);
            }
            return;
        }
        let known = self.map.others.get(&id);
        // A version without replicas passes on only a part of a record.
        let rank = |record: &Record| (record.version, record.process.is_some(), record.stored_rank());
        let is_newer =
            known.map_or(self.map.others.len() + 1 < MAX_NODES, |known| rank(&record) > rank(known));
        if !is_newer || self.map.ban(id).is_active() {
            return;
        }
        let endpoint = |record: &Record| (record.address.ip.clone(), record.address.bus_port);
        let has_moved = known.is_some_and(|known| endpoint(known) != endpoint(&record));
        let is_stored = known.is_some_and(|known| {
            Record { version: known.version, process: known.process, ..record.clone() } == *known
        });
        let has_only_new_claims = known.is_some_and(|known| {
            (known.shard, &known.lead, &known.address) == (record.shard, &record.lead, &record.address)
        });
        let has_same_process = known.is_some_and(|known| known.process == record.process);
        if known.is_none() {
            self.bus.log(Level::Notice, format!("The node {} belongs to the cluster now.", record.label()));
        }
        let has_own_epoch = record.config_epoch == self.map.own.config_epoch && record.lead.node == id;
        self.map.others.insert(id, record);
        if has_moved && self.bus.control_link(id).is_none() {
            self.bus.close_all(|link, node, _| node == id && link.direction == Direction::Dialed, now.mono);
            self.bus.dial_soon(id);
        }
        if !is_stored {
            let own = self.map.own.clone();
            // A start would take a slot without an owner in the file, if the node has keys in it.
            let owned: usize = self.map.owners().iter().map(|(range, _)| range.count()).sum();
            self.apply_change(now);
            if has_only_new_claims && owned == HashSlot::COUNT && self.map.own == own {
                self.save_soon(now.mono);
            } else {
                self.save();
            }
        } else if !has_same_process {
            // Neither the owners nor the file depend on it, and both are expensive if the slots are scattered.
            self.bus.actions.push(Action::Reshaped);
            self.evaluate();
        }
        // Tools expect distinct epochs. This comes after the slots were assigned, which it must not decide.
        if has_own_epoch && self.leads() && self.map.own.id < id {
            self.map.raise_own_epoch();
            self.changed(now);
        }
        self.bus.dial_missing(&self.map, &self.settings, now);
    }

    fn merge_ban(&mut self, id: NodeId, ban: Ban, now: Now) {
        let label = self.map.others.get(&id).map(Record::label);
        if self.map.merge_ban(id, ban) {
            if let Some(label) = label.filter(|_| ban.is_active()) {
                self.bus.log(Level::Notice, format!("The node {label} no longer belongs to the cluster."));
            }
            self.changed(now);
        }
    }

    /// Forgets a node or admits it again, on all nodes.
    pub(crate) fn set_ban(&mut self, id: NodeId, ban: Ban, now: Now) {
        self.merge_ban(id, ban, now);
        self.bus.broadcast(&Message::Ban(id, ban));
    }

    pub(crate) fn label(&self, id: NodeId) -> String {
        self.map.record(id).map_or_else(|| id.to_string(), Record::label)
    }
}
