//! Records the subscriptions of attached sessions, and gives a resumed one the messages that it has missed.

use crate::clients::attachment::{SessionKey, Stage};
use crate::clients::pubsub::Subscription;
use crate::clients::session::Session;
use crate::node::Node;
use crate::proxied::state;
use crate::proxied::subscribers::{Topic, stand_in};
use std::collections::BTreeMap;
use tanist_protocol::session::Continue;
use tanist_types::{LogPos, Mono};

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
            Some(_) => self.proxied.subscribers.begin(key, topic, end),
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
        now: Mono,
    ) -> Option<Vec<u8>> {
        let has_events = request.modes & state::EVENTS != 0 || !self.clients.events.is_empty();
        if state::needs_unlogged_messages(session, has_events) {
            return None;
        }
        let (subscribers, end) = (&mut self.proxied.subscribers, self.log.end());
        let mut starts = Subscription::ALL.map(|_| BTreeMap::<Box<[u8]>, LogPos>::new());
        for kind in Subscription::ALL {
            for name in kind.of(session).iter() {
                let start = subscribers.resumes_at(key, (kind, name), request.position, now)?;
                starts[kind as usize].insert(name.clone(), start);
            }
        }
        let start_of = |(kind, name): Topic<'_>| starts[kind as usize].get(name).copied();
        subscribers.end_all(key, |topic| start_of(topic).is_some(), &mut self.clients.pubsub, end);
        for kind in Subscription::ALL {
            starts[kind as usize]
                .iter()
                .for_each(|(name, start)| subscribers.begin(key, (kind, name), end.min(*start)));
        }
        let Some(first) = starts.iter().flat_map(BTreeMap::values).min() else { return Some(Vec::new()) };
        for missed in self.proxied.publications.since(*first, &self.log.backlog, &self.table)? {
            let is_due =
                |kind, name: &[u8]| start_of((kind, name)).is_some_and(|start| start <= missed.position);
            if !missed.is_for_shard {
                session.own_messages_if(&missed.channel, &missed.payload, is_due);
            } else if is_due(Subscription::Shard, &missed.channel) {
                session.own_shard_messages(&missed.channel, &missed.payload);
            }
        }
        Some(std::mem::take(&mut session.pushes))
    }
}
