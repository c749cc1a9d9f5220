//! Records the subscriptions of attached sessions, and gives a subscriber the messages that it has missed in a failover
//! or a move.

use crate::clients::attachment::{SessionKey, Stage};
use crate::clients::buffers::reply_limit;
use crate::clients::pubsub::Subscription;
use crate::clients::session::Session;
use crate::input::Stopwatch;
use crate::node::Node;
use crate::proxied::state;
use crate::proxied::subscribers::{Topic, stand_in};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_protocol::session::{Continue, Inherit};
use tanist_resp::Args;
use tanist_types::{LogPos, Mono};

/// Maximum number of bytes of missed messages for one session, which get built in one step. It is the default limit of a subscriber.
const MAX_MISSED: usize = 32 << 20;
/// Approximate length of a message without its names and its payload.
const OVERHEAD: usize = 40;
/// Maximum time for matching them against its patterns, once that is more than a little work: so many bytes of patterns, times
/// bytes of channels.
const MATCH_TIMEOUT: Duration = Duration::from_millis(200);
const LITTLE_WORK: usize = 20_000_000;

/// For each kind of subscription, the position from which on each name gets messages.
type Starts = [BTreeMap<Box<[u8]>, LogPos>; 3];

impl Node {
    /// Records that a session has subscribed with the `command` of this name, or has unsubscribed.
    pub(crate) fn note_subscription(
        &mut self,
        session: &mut Session,
        topic: Topic<'_>,
        command: Option<&[u8]>,
    ) {
        let Some(attachment) = &session.attachment else { return };
        let (key, end) = (attachment.key, self.log.end());
        match command {
            // It counts with its connection now. The log follows when it has shown that it may resume.
            _ if attachment.stage == Stage::Restoring => {
                self.clients.pubsub.index(topic.0).remove(topic.1, stand_in(key));
            }
            Some(_) => self.proxied.subscribers.begin(key, topic, end, &mut self.clients.pubsub),
            None => self.proxied.subscribers.end(key, topic, end),
        }
        state::note_subscription(session, topic, command);
    }

    /// PS8: returns the messages for the restored subscriptions of a session since its last checkpoint, unless some may be missing.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn resume_subscriptions(
        &mut self,
        (key, session): (SessionKey, &mut Session),
        request: &Continue,
        (now, watch): (Mono, &dyn Stopwatch),
    ) -> Option<Vec<u8>> {
        let has_events = request.modes & state::EVENTS != 0 || !self.clients.events.is_empty();
        if state::needs_unlogged_messages(session, has_events) {
            return None;
        }
        let (subscribers, end) = (&mut self.proxied.subscribers, self.log.end());
        let mut starts = Starts::default();
        for kind in Subscription::ALL {
            for name in kind.of(session).iter() {
                let start = subscribers.resumes_at(key, (kind, name), request.position)?;
                if self.proxied.gains.has_arrived_after(kind.slot(name), start) {
                    return None;
                }
                starts[kind as usize].insert(name.clone(), start);
            }
        }
        let is_restored = |(kind, name): Topic<'_>| starts[kind as usize].contains_key(name);
        subscribers.end_all(key, is_restored, &mut self.clients.pubsub, end);
        for kind in Subscription::ALL {
            starts[kind as usize].iter().for_each(|(name, start)| {
                subscribers.begin(key, (kind, name), end.min(*start), &mut self.clients.pubsub)
            });
        }
        self.missed_messages(session, &starts, (now, watch))
    }

    /// PS29: returns the messages since a hand-over for the names in a command that has just subscribed, unless some may be missing.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn inherit_messages(
        &mut self,
        session: &mut Session,
        (request, args): (Inherit, Args<'_, '_>),
        (now, watch): (Mono, &dyn Stopwatch),
    ) -> Option<Vec<u8>> {
        // A shard without replicas keeps no log.
        if self.log.backlog.size().0 == 0 {
            return Some(Vec::new());
        }
        let kind = Subscription::ALL[Inherit::COMMANDS.iter().position(|name| *name == args.at(0))?];
        let mut starts = Starts::default();
        for name in args.iter().skip(1) {
            let start = self.proxied.gains.inherits_from(kind.slot(name), request, now)?;
            starts[kind as usize].insert(name.into(), start);
        }
        self.missed_messages(session, &starts, (now, watch))
    }

    /// Returns the messages in the backlog for some subscriptions of a session, unless it lacks some or they are too many.
    fn missed_messages(
        &mut self,
        session: &mut Session,
        starts: &Starts,
        (now, watch): (Mono, &dyn Stopwatch),
    ) -> Option<Vec<u8>> {
        let names = |kind: Subscription| starts[kind as usize].keys().map(move |name| (kind, &**name));
        if Subscription::ALL
            .into_iter()
            .flat_map(names)
            .any(|topic| self.proxied.unlogged.concern(topic, now))
        {
            return None;
        }
        let start_of = |(kind, name): Topic<'_>| starts[kind as usize].get(name).copied();
        let Some(first) = starts.iter().flat_map(BTreeMap::values).min() else { return Some(Vec::new()) };
        let all = self.proxied.publications.since(*first, &self.log.backlog, &self.table)?;
        let pattern_bytes: usize = session.patterns.iter().map(|pattern| pattern.len() + 1).sum();
        let (began, mut work) = (watch.read(), 0usize);
        let room = Cell::new(Some(MAX_MISSED.min(reply_limit(&self.config, session))));
        for missed in all {
            work = work.saturating_add(pattern_bytes.saturating_mul(missed.channel.len() + 1));
            if work > LITTLE_WORK && watch.read().since(began) > MATCH_TIMEOUT {
                room.set(None);
                break;
            }
            let is_due = |kind, name: &[u8]| {
                let is_missed = start_of((kind, name)).is_some_and(|start| start <= missed.position);
                let size = if is_missed {
                    name.len() + missed.channel.len() + missed.payload.len() + OVERHEAD
                } else {
                    0
                };
                room.update(|room| room?.checked_sub(size));
                is_missed && room.get().is_some()
            };
            if !missed.is_for_shard {
                session.own_messages_if(&missed.channel, &missed.payload, is_due);
            } else if is_due(Subscription::Shard, &missed.channel) {
                session.own_shard_messages(&missed.channel, &missed.payload);
            }
        }
        let messages = std::mem::take(&mut session.pushes);
        room.get().map(|_| messages)
    }
}
