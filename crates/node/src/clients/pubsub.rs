//! Publish and subscribe: subscriptions to channels, patterns and shard channels, and message encoding.

use super::Clients;
use crate::clients::attachment::SessionKey;
use crate::clients::names::Names;
use crate::clients::session::{Session, SessionId};
use crate::clients::session_index::SessionIndex;
use crate::output::Outputs;
use bytes::Bytes;
use std::collections::BTreeSet;
use tanist_protocol::STATE_CHANNEL;
use tanist_protocol::session::CHANNEL_SLOT;
use tanist_resp::{Proto, Reply};
use tanist_types::HashSlot;

/// Type of subscription. The numbers are part of the log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Subscription {
    Channel = 0,
    Pattern = 1,
    Shard = 2,
}

impl Subscription {
    pub(crate) const ALL: [Subscription; 3] =
        [Subscription::Channel, Subscription::Pattern, Subscription::Shard];

    /// Returns the slot whose owner serves such a subscription for a proxy.
    pub(crate) fn slot(self, name: &[u8]) -> HashSlot {
        if self == Subscription::Shard { HashSlot::of(name) } else { CHANNEL_SLOT }
    }

    /// Returns the names of this type to which a session has subscribed.
    pub(crate) fn of(self, session: &mut Session) -> &mut Names {
        match self {
            Subscription::Channel => &mut session.channels,
            Subscription::Pattern => &mut session.patterns,
            Subscription::Shard => &mut session.shard_channels,
        }
    }
}

/// The subscribers of each channel and pattern. One that a proxy is about to resume has its client id in place of a session.
#[derive(Debug, Default)]
pub(crate) struct Pubsub {
    pub(crate) channels: SessionIndex,
    pub(crate) patterns: SessionIndex,
    pub(crate) shard_channels: SessionIndex,
}

impl Pubsub {
    pub(crate) fn index(&mut self, subscription: Subscription) -> &mut SessionIndex {
        match subscription {
            Subscription::Channel => &mut self.channels,
            Subscription::Pattern => &mut self.patterns,
            Subscription::Shard => &mut self.shard_channels,
        }
    }

    /// Removes all subscriptions of a closed session.
    pub(crate) fn remove_session(&mut self, session: &Session) {
        session.channels.iter().for_each(|name| self.channels.remove(name, session.id));
        session.patterns.iter().for_each(|name| self.patterns.remove(name, session.id));
        session.shard_channels.iter().for_each(|name| self.shard_channels.remove(name, session.id));
    }

    /// Returns the number of channels with subscribers, without the one for sentinels.
    pub(crate) fn public_channels(&self) -> usize {
        self.channels.len() - usize::from(self.channels.contains_key(STATE_CHANNEL.as_bytes()))
    }
}

/// Returns whether a pattern covers a channel. The channel for sentinels is hidden from a pattern that does not name it.
pub(crate) fn covers(pattern: &[u8], channel: &[u8]) -> bool {
    tanist_text::glob::matches(pattern, channel)
        && (channel != STATE_CHANNEL.as_bytes() || pattern.starts_with(b"__tanist"))
}

impl Session {
    /// Queues a message for the running session, if it is subscribed: [`Clients::publish`] does not see that session. Returns
    /// the number of messages.
    pub(crate) fn own_messages(&mut self, channel: &[u8], payload: &[u8]) -> usize {
        self.own_messages_if(channel, payload, |_, _| true)
    }

    /// Like [`Session::own_messages`], for only some of its subscriptions.
    pub(crate) fn own_messages_if(
        &mut self,
        channel: &[u8],
        payload: &[u8],
        is_due: impl Fn(Subscription, &[u8]) -> bool,
    ) -> usize {
        let (proto, mut count) = (self.outer_proto.unwrap_or(self.proto), 0);
        if self.channels.contains(channel) && is_due(Subscription::Channel, channel) {
            self.pushes.extend(message(proto, "message", channel, payload));
            count += 1;
        }
        for pattern in self.patterns.iter() {
            if covers(pattern, channel) && is_due(Subscription::Pattern, pattern) {
                self.pushes.extend(pattern_message(proto, pattern, channel, payload));
                count += 1;
            }
        }
        count
    }

    /// Like [`Session::own_messages`], for a shard channel.
    pub(crate) fn own_shard_messages(&mut self, channel: &[u8], payload: &[u8]) -> usize {
        let is_subscribed = self.shard_channels.contains(channel);
        if is_subscribed {
            self.pushes.extend(message(self.outer_proto.unwrap_or(self.proto), "smessage", channel, payload));
        }
        is_subscribed.into()
    }
}

impl Clients {
    /// Whether the end of a session's command has more to do than to send its reply.
    #[inline]
    pub(crate) fn has_pushes(&self, session: &Session) -> bool {
        !session.pushes.is_empty() || session.tracking.is_some() || self.tracking.has_pending()
    }

    /// PS10: appends the messages and invalidations that a command has caused for its own client. They follow the whole reply,
    /// also if that is suppressed, so those of a suspended script stay with its session.
    #[cold]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn append_pushes(&mut self, session: &mut Session, out: &mut Vec<u8>, outs: &mut Outputs) {
        if session.waiting != Some(super::session::Waiting::Suspended) {
            out.extend(std::mem::take(&mut session.pushes));
            self.end_tracked_command(session, out, outs);
        }
    }

    /// Sends a message to all subscribers except the running session. Returns how many there were.
    pub(crate) fn publish(&self, channel: &[u8], payload: &[u8], outs: &mut Outputs) -> usize {
        self.publish_to(|_| true, channel, payload, outs)
    }

    /// Like [`Clients::publish`], for some of the subscribers.
    pub(crate) fn publish_to(
        &self,
        is_meant: fn(&Session) -> bool,
        channel: &[u8],
        payload: &[u8],
        outs: &mut Outputs,
    ) -> usize {
        let subscribers = self.pubsub.channels.of(channel);
        let mut receivers = self.send_to_all(
            subscribers,
            is_meant,
            |proto| message(proto, "message", channel, payload),
            outs,
        );
        for (pattern, ids) in self.pubsub.patterns.iter() {
            if covers(pattern, channel) {
                receivers += self.send_to_all(
                    ids,
                    is_meant,
                    |proto| pattern_message(proto, pattern, channel, payload),
                    outs,
                );
            }
        }
        receivers
    }

    /// Like [`Clients::publish`], for a shard channel.
    pub(crate) fn publish_in_shard(&self, channel: &[u8], payload: &[u8], outs: &mut Outputs) -> usize {
        self.send_to_all(
            self.pubsub.shard_channels.of(channel),
            |_| true,
            |proto| message(proto, "smessage", channel, payload),
            outs,
        )
    }

    /// Sends a message to these sessions, except the running one and those that are ending. It is encoded once for each
    /// protocol. Returns the number of receivers.
    pub(crate) fn send_to_all(
        &self,
        ids: &BTreeSet<SessionId>,
        is_meant: fn(&Session) -> bool,
        encode: impl Fn(Proto) -> Vec<u8>,
        outs: &mut Outputs,
    ) -> usize {
        // Those that are about to be resumed get the message from the log.
        let resuming = ids.iter().rev().take_while(|id| id.0 >= SessionKey::FIRST_CLIENT_ID).count();
        let (mut encoded, mut receivers) = ([None, None], resuming);
        for s in
            ids.iter().filter_map(|&id| self.sessions.get(id)).filter(|s| s.ending.is_none() && is_meant(s))
        {
            let bytes = &mut encoded[usize::from(s.proto == Proto::Resp3)];
            s.send(bytes.get_or_insert_with(|| Bytes::from(encode(s.proto))).clone(), outs);
            receivers += 1;
        }
        receivers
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
