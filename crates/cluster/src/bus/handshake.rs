//! The first messages of a connection, by which each end names itself and proves the password.

use super::dial::Password;
use super::{Bus, Direction, LinkId, Stage};
use crate::map::Map;
use crate::message::{Message, Purpose};
use crate::proof::{Party, Statement};
use crate::settings::{MIN_LINK_TIMEOUT, Settings, Trust};
use std::net::IpAddr;
use tanist_types::{Mono, NodeId, Now};

/// Maximum number of accepted connections whose handshake has not ended. A further one replaces the oldest.
const MAX_HANDSHAKES: usize = 256;

const WELCOME: &str = "welcome";
const OTHER_PASSWORD: &str =
    "the two nodes share no password; give all nodes the same masterauth, requirepass or administrator";

impl Bus {
    /// Begins the handshake of a connection that has arrived at the address `local`.
    pub(crate) fn accept(&mut self, node: NodeId, local: IpAddr, settings: &Settings, now: Now) -> LinkId {
        let is_pending = |stage| matches!(stage, Stage::Hello | Stage::Open(Purpose::Meet, _));
        let pending: Vec<LinkId> =
            self.links.iter().filter(|(_, link)| is_pending(link.stage)).map(|(id, _)| *id).collect();
        if pending.len() >= MAX_HANDSHAKES {
            self.close(pending[0], "too many handshakes", now.mono);
        }
        let (id, own) = self.add_link(node, Direction::Accepted, Stage::Hello, settings.link_timeout(), now);
        self.links.entry(id).and_modify(|link| link.local = Some(local));
        self.send(id, [Message::Challenge(own)]);
        id
    }

    /// Handles a message on a connection that is not open. The error is why it must be closed.
    pub(crate) fn shake(
        &mut self,
        id: LinkId,
        message: Message,
        map: &Map,
        settings: &Settings,
        now: Mono,
    ) -> Result<(), String> {
        let Some(link) = self.links.get(&id) else { return Ok(()) };
        let (own, passwords) = (link.own, &settings.passwords);
        let trust_in = |node| if map.others.contains_key(&node) { settings.trust } else { Trust::Never };
        let stage = match (link.stage, message) {
            (Stage::Challenge(_, Some(expected)), Message::Challenge(other)) if other.node != expected => {
                return Err(format!("its address has the node {} now", other.node));
            }
            (Stage::Challenge(purpose, _), Message::Challenge(acceptor)) => {
                let proofs = Statement { step: purpose.word(), dialer: own, acceptor }.prove(passwords);
                self.send(id, [Message::Hello { dialer: own, purpose, proofs }]);
                Stage::Welcome(purpose, acceptor)
            }
            (Stage::Hello, Message::Hello { dialer, purpose, proofs }) => {
                let statement = Statement { step: purpose.word(), dialer, acceptor: own };
                let is_proved = statement.is_proved(passwords, &proofs);
                if is_proved && !passwords.is_empty() {
                    self.note_password(dialer.node, Password::Shared(now));
                } else if !is_proved && !self.is_exempt(dialer.node, trust_in(dialer.node), now) {
                    self.log_rejection(OTHER_PASSWORD, now);
                    return Err(self.refuse(id, OTHER_PASSWORD));
                }
                if let Some(why) = self.rejection(dialer, purpose, map, now) {
                    return Err(self.refuse(id, why));
                }
                let is_earlier = |link: &super::Link| {
                    link.direction == Direction::Accepted
                        && matches!(purpose, Purpose::Control | Purpose::Messages | Purpose::Move)
                };
                self.close_all(
                    |link, node, of| is_earlier(link) && (node, of) == (dialer.node, purpose),
                    now,
                );
                // A proof would let an unknown client guess the password at leisure.
                let passwords = if is_proved { &passwords[..] } else { &[] };
                self.send(
                    id,
                    [Message::Welcome { proofs: Statement { step: WELCOME, ..statement }.prove(passwords) }],
                );
                Stage::Open(purpose, dialer)
            }
            (Stage::Welcome(purpose, acceptor), Message::Welcome { proofs }) => {
                let is_proved =
                    Statement { step: WELCOME, dialer: own, acceptor }.is_proved(passwords, &proofs);
                if !is_proved && trust_in(acceptor.node) == Trust::Never {
                    return Err(OTHER_PASSWORD.to_owned());
                }
                let is_shared = is_proved && !passwords.is_empty();
                self.note_password(
                    acceptor.node,
                    if is_shared { Password::Shared(now) } else { Password::Missing },
                );
                Stage::Open(purpose, acceptor)
            }
            (Stage::Welcome(_, acceptor), Message::Refused(why)) => {
                self.note_password(acceptor.node, Password::Missing);
                return Err(why);
            }
            (Stage::Challenge(..), Message::Refused(why)) => return Err(why),
            _ => return Err("it has sent an unexpected message".to_owned()),
        };
        let Some(link) = self.links.get_mut(&id) else { return Ok(()) };
        link.stage = stage;
        if let Stage::Open(Purpose::Control | Purpose::Messages, _) = stage {
            link.deadline = Mono::NEVER;
            let (queued, _) = std::mem::take(&mut link.queued);
            queued.into_iter().for_each(|bytes| self.send_encoded(id, bytes, 1));
        }
        Ok(())
    }

    fn note_password(&mut self, node: NodeId, password: Password) {
        self.peers.entry(node).and_modify(|peer| peer.password = password);
    }

    /// Returns whether a node is accepted without a proof. Any program can claim its id, so only a connection to its address shows
    /// that it has none. If its last proof is old, that connection is renewed.
    fn is_exempt(&mut self, node: NodeId, trust: Trust, now: Mono) -> bool {
        if trust != Trust::AtItsAddress {
            return trust == Trust::Always;
        }
        let password = self.peers.get(&node).map(|peer| peer.password);
        if matches!(password, Some(Password::Shared(at)) if now.since(at) >= MIN_LINK_TIMEOUT) {
            self.repeat_handshakes(|other| other == node, now);
        }
        password == Some(Password::Missing)
    }

    /// Closes the control connections to these nodes, which are then dialed again.
    pub(crate) fn repeat_handshakes(&mut self, is_meant: impl Fn(NodeId) -> bool, now: Mono) {
        self.close_all(
            |link, node, purpose| {
                link.is_open()
                    && link.direction == Direction::Dialed
                    && purpose == Purpose::Control
                    && is_meant(node)
            },
            now,
        );
    }

    pub(crate) fn refuse(&mut self, id: LinkId, why: &str) -> String {
        self.send(id, [Message::Refused(why.to_owned())]);
        why.to_owned()
    }

    /// Returns why a node with the password is not accepted, in words for its own log.
    fn rejection(&mut self, dialer: Party, purpose: Purpose, map: &Map, now: Mono) -> Option<&'static str> {
        const TWIN: &str =
            "another running node has the id of this one; start a copy without its cluster-config-file";
        if dialer.node == map.own.id {
            return (dialer.run != self.run).then_some(TWIN);
        }
        if purpose != Purpose::Meet && !map.others.contains_key(&dialer.node) {
            return Some("it has forgotten this node, or has never met it; CLUSTER MEET joins them");
        }
        // A copy of a node must not take the slots of the original. After a restart, the earlier process no longer replies.
        let id = self.control_link(dialer.node)?;
        let link = self.links.get_mut(&id)?;
        if matches!(link.stage, Stage::Open(_, known) if known.run == dialer.run) {
            return None;
        }
        link.deadline = link.deadline.min(now + MIN_LINK_TIMEOUT);
        self.ping_soon(dialer.node);
        Some(TWIN)
    }

    pub(crate) fn ping_soon(&mut self, node: NodeId) {
        self.peers.entry(node).and_modify(|peer| peer.next_ping = Mono::ZERO);
    }
}
