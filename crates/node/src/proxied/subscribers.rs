//! The subscriptions of the clients of proxies, which the log contains as notes.
//!
//! PS11: a resumed subscriber gets only the messages that follow its logged subscription, whatever position it claims. PS18: until
//! it has resumed, a new primary counts it as if it were connected.

use crate::clients::attachment::SessionKey;
use crate::clients::pubsub::{Pubsub, Subscription};
use crate::clients::session::SessionId;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::time::Duration;
use tanist_protocol::Note;
use tanist_types::{LogPos, Mono};

/// For so long, a subscriber without a connection is counted.
const ABSENCE_TIMEOUT: Duration = Duration::from_secs(5);
/// A subscription with a longer name is not logged, so its session cannot resume.
const MAX_NAME: usize = 4096;
/// Maximum memory in bytes for all sessions. Those with no more than [`SMALL`] are the last to lose their subscriptions.
const MAX_MEMORY: usize = 64 << 20;
const SMALL: usize = 16 << 10;
/// Approximate memory of a subscription in addition to its name.
const OVERHEAD: usize = 128;

/// A channel or a pattern.
pub(crate) type Topic<'a> = (Subscription, &'a [u8]);
type OwnedTopic = (Subscription, Box<[u8]>);

/// The part of the log in which a subscription holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Span {
    since: LogPos,
    /// It is kept after its end, because the proxy may lack the reply to `UNSUBSCRIBE`, or return late.
    ended: Option<LogPos>,
}

/// The subscriptions of one session.
type Topics = BTreeMap<OwnedTopic, Span>;

#[derive(Debug, Default)]
pub(crate) struct Subscribers {
    sessions: BTreeMap<SessionKey, Topics>,
    /// In bytes.
    memory: usize,
    /// The subscriptions whose last change is not in the log yet.
    unlogged: BTreeSet<(SessionKey, OwnedTopic)>,
    /// The sessions that are counted without a connection, and until when.
    absent: BTreeMap<SessionKey, Mono>,
}

impl Subscribers {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.sessions.is_empty()
    }

    /// Approximate memory in bytes.
    pub(crate) fn memory(&self) -> usize {
        self.memory
    }

    /// Applies the body of a note.
    pub(crate) fn apply(&mut self, body: &[u8], pubsub: &mut Pubsub) {
        if let Some((session, topic, span)) = parse(body) {
            self.set(session, topic, span, pubsub);
        }
    }

    /// Removes all subscriptions, because those of a snapshot follow.
    pub(crate) fn clear(&mut self, pubsub: &mut Pubsub) {
        self.forget_absent(pubsub);
        *self = Subscribers::default();
    }

    fn get(&self, session: SessionKey, (kind, name): Topic<'_>) -> Option<Span> {
        self.sessions.get(&session)?.get(&(kind, name.into())).copied()
    }

    fn set(&mut self, session: SessionKey, (kind, name): Topic<'_>, span: Span, pubsub: &mut Pubsub) {
        if self.sessions.entry(session).or_default().insert((kind, name.into()), span).is_none() {
            self.memory += name.len() + OVERHEAD;
        }
        if self.memory > MAX_MEMORY {
            self.drop_largest(pubsub);
        }
    }

    /// PS16: frees a quarter of the memory. A session loses the subscriptions that have ended before its others.
    fn drop_largest(&mut self, pubsub: &mut Pubsub) {
        let has_ended = |topics: &Topics| topics.values().any(|span| span.ended.is_some());
        let rank = |topics: &Topics| (size(topics).max(SMALL), has_ended(topics), size(topics));
        let mut order = BinaryHeap::from_iter(self.sessions.iter().map(|(key, topics)| (rank(topics), *key)));
        while self.memory > MAX_MEMORY / 4 * 3
            && let Some(((_, had_ended, _), session)) = order.pop()
        {
            if !had_ended {
                self.uncount(session, pubsub);
            }
            self.retain(session, |span| had_ended && span.ended.is_none());
            order.extend(self.sessions.get(&session).map(|topics| (rank(topics), session)));
        }
    }

    fn retain(&mut self, session: SessionKey, keeps: impl Fn(&Span) -> bool) {
        let Some(topics) = self.sessions.get_mut(&session) else { return };
        for (topic, _) in topics.extract_if(.., |_, span| !keeps(span)) {
            self.memory -= topic.1.len() + OVERHEAD;
            self.unlogged.remove(&(session, topic));
        }
        if topics.is_empty() {
            self.sessions.remove(&session);
        }
    }

    /// Removes the subscriptions that have ended before a position.
    pub(crate) fn expire(&mut self, before: LogPos) {
        for session in Vec::from_iter(self.sessions.keys().copied()) {
            self.retain(session, |span| span.ended.is_none_or(|end| end >= before));
        }
    }

    /// Begins a subscription on the primary at a position, or continues it.
    pub(crate) fn begin(&mut self, session: SessionKey, topic: Topic<'_>, at: LogPos, pubsub: &mut Pubsub) {
        let before = self.get(session, topic);
        if before.is_none_or(|span| span.ended.is_some()) && topic.1.len() <= MAX_NAME {
            self.unlogged.insert((session, (topic.0, topic.1.into())));
            self.set(
                session,
                topic,
                Span { since: before.map_or(at, |span| span.since), ended: None },
                pubsub,
            );
        }
    }

    /// Ends a subscription on the primary at a position.
    pub(crate) fn end(&mut self, session: SessionKey, (kind, name): Topic<'_>, at: LogPos) {
        let topic = (kind, name.into());
        let span = self.sessions.get_mut(&session).and_then(|topics| topics.get_mut(&topic));
        if let Some(span) = span.filter(|span| span.ended.is_none()) {
            span.ended = Some(at);
            self.unlogged.insert((session, topic));
        }
    }

    /// Ends all subscriptions of a session on the primary, except for those that it `keeps`.
    pub(crate) fn end_all(
        &mut self,
        session: SessionKey,
        keeps: impl Fn(Topic<'_>) -> bool,
        pubsub: &mut Pubsub,
        at: LogPos,
    ) {
        self.uncount(session, pubsub);
        for (topic, span) in self.sessions.get_mut(&session).into_iter().flatten() {
            if span.ended.is_none() && !keeps((topic.0, &topic.1)) {
                span.ended = Some(at);
                self.unlogged.insert((session, topic.clone()));
            }
        }
    }

    /// Returns the subscriptions of a session that have not ended.
    fn of(&self, session: SessionKey) -> impl Iterator<Item = Topic<'_>> {
        let current =
            self.sessions.get(&session).into_iter().flatten().filter(|(_, span)| span.ended.is_none());
        current.map(|((kind, name), _)| (*kind, &**name))
    }

    /// Returns from which position on a session gets the messages of a topic, if it `claims` those after a position. Returns
    /// `None` if the log does not show that it had subscribed.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn resumes_at(&self, session: SessionKey, topic: Topic<'_>, claims: LogPos) -> Option<LogPos> {
        self.get(session, topic).map(|span| span.since.max(claims))
    }

    /// Records that this node is promoted.
    pub(crate) fn note_promoted(&mut self) {
        self.unlogged.clear();
    }

    /// Counts the subscriptions of a session that has no connection.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn note_absent(&mut self, session: SessionKey, pubsub: &mut Pubsub) {
        for (kind, name) in self.of(session) {
            pubsub.index(kind).add(name.into(), stand_in(session));
        }
        if self.of(session).next().is_some() {
            self.absent.insert(session, Mono::NEVER);
        }
    }

    /// Counts the subscriptions of all sessions that are not attached, because this node begins to serve proxies.
    pub(crate) fn count_absent(&mut self, is_attached: impl Fn(&SessionKey) -> bool, pubsub: &mut Pubsub) {
        let absent = Vec::from_iter(self.sessions.keys().copied().filter(|key| !is_attached(key)));
        absent.into_iter().for_each(|key| self.note_absent(key, pubsub));
    }

    fn uncount(&mut self, session: SessionKey, pubsub: &mut Pubsub) {
        if self.absent.remove(&session).is_some() {
            self.of(session).for_each(|(kind, name)| pubsub.index(kind).remove(name, stand_in(session)));
        }
    }

    /// Stops counting the sessions without a connection, because this node no longer serves them.
    pub(crate) fn forget_absent(&mut self, pubsub: &mut Pubsub) {
        Vec::from_iter(self.absent.keys().copied())
            .into_iter()
            .for_each(|session| self.uncount(session, pubsub));
    }

    /// Ends the subscriptions of the sessions that have been without a connection for too long. The log ends at `end`.
    pub(crate) fn end_absent(&mut self, pubsub: &mut Pubsub, end: LogPos, now: Mono) {
        self.absent.values_mut().for_each(|until| *until = (*until).min(now + ABSENCE_TIMEOUT));
        let overdue = self.absent.iter().filter(|(_, until)| **until <= now).map(|(session, _)| *session);
        Vec::from_iter(overdue).into_iter().for_each(|session| self.end_all(session, |_| false, pubsub, end));
    }

    #[inline]
    pub(crate) fn has_unlogged(&self) -> bool {
        !self.unlogged.is_empty()
    }

    /// Returns the notes for the changes that are not in the log yet.
    pub(crate) fn take_unlogged(&mut self) -> impl Iterator<Item = Vec<u8>> {
        let changed = std::mem::take(&mut self.unlogged).into_iter();
        changed.filter_map(|(session, topic)| {
            Some(note(session, &topic, self.sessions.get(&session)?.get(&topic)?))
        })
    }

    /// Returns the notes for a snapshot.
    pub(crate) fn notes(&self) -> impl Iterator<Item = Vec<u8>> {
        self.sessions
            .iter()
            .flat_map(|(session, topics)| topics.iter().map(|(topic, span)| note(*session, topic, span)))
    }
}

/// Returns the id under which a session without a connection is counted.
pub(crate) fn stand_in(session: SessionKey) -> SessionId {
    SessionId(session.client_id().0)
}

fn size(topics: &Topics) -> usize {
    topics.keys().map(|(_, name)| name.len() + OVERHEAD).sum()
}

fn note(session: SessionKey, (kind, name): &OwnedTopic, span: &Span) -> Vec<u8> {
    let positions = [span.since, span.ended.unwrap_or_default()].map(|position| position.0.to_le_bytes());
    [Note::Subscription.prefix().as_bytes(), &session.0, positions.as_flattened(), &[*kind as u8], name]
        .concat()
}

fn parse(body: &[u8]) -> Option<(SessionKey, Topic<'_>, Span)> {
    let (session, mut rest) = body.split_first_chunk()?;
    let mut position = || Some(LogPos(u64::from_le_bytes(rest.split_off(..8)?.try_into().ok()?)));
    let span = Span { since: position()?, ended: Some(position()?).filter(|end| *end > LogPos::ZERO) };
    let (kind, name) = rest.split_first()?;
    Some((SessionKey(*session), (*Subscription::ALL.get(usize::from(*kind))?, name), span))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_limit_takes_only_from_the_largest_session_and_first_what_has_ended() {
        let (mut all, pubsub) = (Subscribers::default(), &mut Pubsub::default());
        let [small, churning, greedy] = [1, 2, 3].map(|byte| SessionKey([byte; 16]));
        let news = (Subscription::Channel, &b"news"[..]);
        [small, churning, greedy].into_iter().for_each(|session| all.begin(session, news, LogPos(1), pubsub));
        all.end(small, news, LogPos(2));
        for session in [churning, greedy] {
            for number in 0..MAX_MEMORY / MAX_NAME {
                let name = format!("{number:4096}");
                all.begin(session, (Subscription::Channel, name.as_bytes()), LogPos(3), pubsub);
                if session == churning {
                    all.end(session, (Subscription::Channel, name.as_bytes()), LogPos(3));
                }
                assert!(all.memory <= MAX_MEMORY);
            }
        }
        let resumes = |session| all.resumes_at(session, news, LogPos(5)).is_some();
        assert_eq!([small, churning, greedy].map(resumes), [true, true, false]);
        all.expire(LogPos(9));
        assert_eq!(all.memory, all.sessions.values().map(size).sum::<usize>());
    }
}
