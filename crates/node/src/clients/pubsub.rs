//! Publish and subscribe: subscriptions to channels, patterns and shard channels, and message encoding.

use super::Clients;
use crate::clients::session::{Session, SessionId};
use crate::output::Outputs;
use bytes::Bytes;
use hashbrown::HashMap;
use tanist_resp::{Proto, Reply};

/// Subscribers of each channel. Lists keep the order of subscription, in which messages are delivered.
#[derive(Debug, Default)]
pub(crate) struct Pubsub {
    pub(crate) channels: HashMap<Box<[u8]>, Vec<SessionId>>,
    /// In the order of their first subscription.
    pub(crate) patterns: Vec<(Box<[u8]>, Vec<SessionId>)>,
    pub(crate) shard_channels: HashMap<Box<[u8]>, Vec<SessionId>>,
}

impl Pubsub {
    pub(crate) fn subscribe(&mut self, id: SessionId, channel: &[u8]) {
        self.channels.entry(channel.into()).or_default().push(id);
    }

    pub(crate) fn unsubscribe(&mut self, id: SessionId, channel: &[u8]) {
        leave(&mut self.channels, id, channel);
    }

    pub(crate) fn shard_subscribe(&mut self, id: SessionId, channel: &[u8]) {
        self.shard_channels.entry(channel.into()).or_default().push(id);
    }

    pub(crate) fn shard_unsubscribe(&mut self, id: SessionId, channel: &[u8]) {
        leave(&mut self.shard_channels, id, channel);
    }

    pub(crate) fn pattern_subscribe(&mut self, id: SessionId, pattern: &[u8]) {
        match self.patterns.iter_mut().find(|(p, _)| **p == *pattern) {
            Some((_, ids)) => ids.push(id),
            None => self.patterns.push((pattern.into(), vec![id])),
        }
    }

    pub(crate) fn pattern_unsubscribe(&mut self, id: SessionId, pattern: &[u8]) {
        if let Some(at) = self.patterns.iter().position(|(p, _)| **p == *pattern) {
            self.patterns[at].1.retain(|&other| other != id);
            if self.patterns[at].1.is_empty() {
                self.patterns.remove(at);
            }
        }
    }

    /// Removes all subscriptions of a closed session.
    pub(crate) fn remove_session(&mut self, session: &Session) {
        for channel in session.channels.iter() {
            self.unsubscribe(session.id, channel);
        }
        for pattern in session.patterns.iter() {
            self.pattern_unsubscribe(session.id, pattern);
        }
        for channel in session.shard_channels.iter() {
            self.shard_unsubscribe(session.id, channel);
        }
    }
}

impl Clients {
    /// Ends the subscriptions to the shard channels that have left this node, and sends `sunsubscribe` for each.
    pub(crate) fn end_shard_subscriptions(&mut self, has_left: impl Fn(&[u8]) -> bool, outs: &mut Outputs) {
        let ended = self.sessions.others().flat_map(|s| s.shard_channels.iter().map(|name| (s.id, name)));
        let mut ended: Vec<_> =
            ended.filter(|(_, name)| has_left(name)).map(|(id, name)| (id, name.clone())).collect();
        // In order, so that equal inputs have equal outputs.
        ended.sort_unstable();
        for (id, name) in ended {
            let Some(session) = self.sessions.get_mut(id) else { continue };
            session.shard_channels.remove(&name);
            self.pubsub.shard_unsubscribe(id, &name);
            if !session.is_subscribed() {
                session.kind = super::session::SessionKind::Normal;
            }
            let mut bytes = Vec::new();
            let mut reply = Reply::new(&mut bytes, session.proto);
            reply.push(3);
            reply.bulk(b"sunsubscribe");
            reply.bulk(&name);
            reply.int(session.shard_channels.len() as i64);
            outs.send(id, bytes);
        }
    }

    /// Queues the message for the running session, if it is subscribed: [`Clients::publish`] does not see
    /// that session. The message follows the reply of its command or transaction. Returns the number of messages.
    pub(crate) fn own_messages(&mut self, session: &Session, channel: &[u8], payload: &[u8]) -> usize {
        let mut count = 0;
        if session.channels.contains(channel) {
            self.after_reply.extend(message(session.proto, "message", channel, payload));
            count += 1;
        }
        for pattern in session.patterns.iter() {
            if tanist_text::glob::matches(pattern, channel) {
                self.after_reply.extend(pattern_message(session.proto, pattern, channel, payload));
                count += 1;
            }
        }
        count
    }

    /// Like [`Clients::own_messages`], for a shard channel.
    pub(crate) fn own_shard_messages(&mut self, session: &Session, channel: &[u8], payload: &[u8]) -> usize {
        let is_subscribed = session.shard_channels.contains(channel);
        if is_subscribed {
            self.after_reply.extend(message(session.proto, "smessage", channel, payload));
        }
        is_subscribed.into()
    }

    /// Sends a message to all subscribers except the running session. Returns how many there were.
    pub(crate) fn publish(&self, channel: &[u8], payload: &[u8], outs: &mut Outputs) -> usize {
        let subscribers = self.pubsub.channels.get(channel).map_or(&[][..], Vec::as_slice);
        let mut receivers =
            self.send_to_all(subscribers, |proto| message(proto, "message", channel, payload), outs);
        for (pattern, ids) in &self.pubsub.patterns {
            if tanist_text::glob::matches(pattern, channel) {
                receivers +=
                    self.send_to_all(ids, |proto| pattern_message(proto, pattern, channel, payload), outs);
            }
        }
        receivers
    }

    /// Sends a message to these sessions, except the running one and those that are ending. It is encoded once for each
    /// protocol. Returns the number of receivers.
    pub(crate) fn send_to_all(
        &self,
        ids: &[SessionId],
        encode: impl Fn(Proto) -> Vec<u8>,
        outs: &mut Outputs,
    ) -> usize {
        let (mut encoded, mut receivers) = ([None, None], 0);
        for s in ids.iter().filter_map(|&id| self.sessions.get(id)).filter(|s| s.ending.is_none()) {
            let bytes = &mut encoded[usize::from(s.proto == Proto::Resp3)];
            s.send(bytes.get_or_insert_with(|| Bytes::from(encode(s.proto))).clone(), outs);
            receivers += 1;
        }
        receivers
    }
}

fn leave(map: &mut HashMap<Box<[u8]>, Vec<SessionId>>, id: SessionId, channel: &[u8]) {
    if let Some(ids) = map.get_mut(channel) {
        ids.retain(|&other| other != id);
        if ids.is_empty() {
            map.remove(channel);
        }
    }
}

/// Encodes a message to a subscriber of `channel`; `kind` is `message` or `smessage`.
pub(crate) fn message(proto: Proto, kind: &str, channel: &[u8], payload: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(channel.len() + payload.len() + 48);
    let mut reply = Reply::new(&mut out, proto);
    reply.push(3);
    reply.bulk(kind.as_bytes());
    reply.bulk(channel);
    reply.bulk(payload);
    out
}

/// Encodes a message to a subscriber of `pattern`.
pub(crate) fn pattern_message(proto: Proto, pattern: &[u8], channel: &[u8], payload: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(pattern.len() + channel.len() + payload.len() + 64);
    let mut reply = Reply::new(&mut out, proto);
    reply.push(4);
    reply.bulk(b"pmessage");
    reply.bulk(pattern);
    reply.bulk(channel);
    reply.bulk(payload);
    out
}
