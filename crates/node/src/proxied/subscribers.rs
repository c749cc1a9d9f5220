//! The subscriptions of the clients of proxies, which the log contains as notes.
//!
//! PS11: a resumed subscriber gets only the messages that follow its logged subscription, whatever position it claims. PS18: until
//! it has resumed, a new primary counts it as if it were connected.

use crate::clients::attachment::SessionKey;
use crate::clients::pubsub::{Pubsub, Subscription};
use crate::clients::session::SessionId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::time::Duration;
use tanist_types::{LogPos, Mono};

/// Begins the argument of the `PING` that describes one subscription. Alone, it shows that the primary logs them.
const NOTE: &[u8] = b"TANIST-S:";
/// For so long, a subscriber without a connection is counted.
const ABSENCE_TIMEOUT: Duration = Duration::from_secs(5);
/// For so long, the subscribers of a primary that has logged none can resume. A proxy holds them no longer.
const UNLOGGED_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum memory in bytes of the subscriptions that have ended.
const MAX_ENDED: usize = 16 << 20;
/// Approximate memory of a subscription in addition to its name.
const OVERHEAD: usize = 128;

/// A channel or a pattern.
pub(crate) type Topic<'a> = (Subscription, &'a [u8]);
/// One subscription of one session.
type Key = (SessionKey, Subscription, Box<[u8]>);

/// The part of the log in which a subscription holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Span {
    since: LogPos,
    /// It is kept after its end, because the proxy may lack the reply to `UNSUBSCRIBE`, or return late.
    ended: Option<LogPos>,
}

#[derive(Debug, Default)]
pub(crate) struct Subscribers {
    all: BTreeMap<Key, Span>,
    /// Those that have ended, oldest first, and their memory in bytes.
    ended: VecDeque<(LogPos, Key)>,
    ended_memory: usize,
    /// Those whose last change is not in the log yet.
    unlogged: BTreeSet<Key>,
    /// The end of the log at the last note.
    noted_at: Option<LogPos>,
    /// This primary has yet to show that it logs subscriptions.
    must_announce: bool,
    /// The entries of the previous primary if it has logged no subscription, like version 0.2.0, and until when they count.
    unlogged_history: Option<(Range<LogPos>, Mono)>,
    /// The sessions that are counted without a connection, and until when.
    absent: BTreeMap<SessionKey, Mono>,
}

impl Subscribers {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Applies the argument of a `PING`, if it concerns subscriptions. The log so far ends at `end`.
    pub(crate) fn apply(&mut self, note: &[u8], end: LogPos) {
        if note.starts_with(NOTE) {
            self.noted_at = Some(end);
        }
        if let Some((key, span)) = parse(note) {
            self.set(key, span);
        }
    }

    fn set(&mut self, key: Key, span: Span) {
        if let Some(position) = span.ended {
            self.ended_memory += 2 * (key.2.len() + OVERHEAD);
            self.ended.push_back((position, key.clone()));
        }
        self.all.insert(key, span);
        self.expire(LogPos::ZERO);
    }

    /// Removes the subscriptions that have ended before a position, and more if they take too much memory.
    pub(crate) fn expire(&mut self, before: LogPos) {
        while let Some((position, key)) =
            self.ended.pop_front_if(|(position, _)| *position < before || self.ended_memory > MAX_ENDED)
        {
            self.ended_memory -= 2 * (key.2.len() + OVERHEAD);
            if self.all.get(&key).is_some_and(|span| span.ended == Some(position)) {
                self.all.remove(&key);
                self.unlogged.remove(&key);
            }
        }
    }

    /// Begins a subscription on the primary, or continues it. The log ends at `end`.
    pub(crate) fn begin(&mut self, session: SessionKey, (kind, name): Topic<'_>, end: LogPos) {
        let key = (session, kind, name.into());
        let before = self.all.get(&key).copied();
        if before.is_none_or(|span| span.ended.is_some()) {
            self.unlogged.insert(key.clone());
            self.set(key, Span { since: before.map_or(end, |span| span.since), ended: None });
        }
    }

    /// Ends a subscription on the primary.
    pub(crate) fn end(&mut self, session: SessionKey, (kind, name): Topic<'_>, end: LogPos) {
        let key = (session, kind, name.into());
        if let Some(&Span { since, ended: None }) = self.all.get(&key) {
            self.unlogged.insert(key.clone());
            self.set(key, Span { since, ended: Some(end) });
        }
    }

    /// Ends all subscriptions of a session on the primary, except for those that it `keeps`.
    pub(crate) fn end_all(
        &mut self,
        session: SessionKey,
        keeps: impl Fn(Topic<'_>) -> bool,
        pubsub: &mut Pubsub,
        end: LogPos,
    ) {
        self.absent.remove(&session);
        for (kind, name) in
            Vec::from_iter(self.of(session).map(|(kind, name)| (kind, Box::<[u8]>::from(name))))
        {
            pubsub.index(kind).remove(&name, stand_in(session));
            if !keeps((kind, &name)) {
                self.end(session, (kind, &name), end);
            }
        }
    }

    /// Returns the subscriptions of a session that have not ended.
    fn of(&self, session: SessionKey) -> impl Iterator<Item = Topic<'_>> {
        let later = self.all.range((session, Subscription::Channel, Box::default())..);
        let own = later.take_while(move |(key, _)| key.0 == session);
        own.filter(|(_, span)| span.ended.is_none()).map(|((_, kind, name), _)| (*kind, &**name))
    }

    /// Returns from which position on a session gets the messages of a topic, if it `claims` those after a position. Returns
    /// `None` if the log does not show that it had subscribed.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn resumes_at(
        &self,
        session: SessionKey,
        (kind, name): Topic<'_>,
        claims: LogPos,
        now: Mono,
    ) -> Option<LogPos> {
        let logged = self.all.get(&(session, kind, name.into())).map(|span| span.since.max(claims));
        let (entries, until) = self.unlogged_history.clone().unwrap_or_default();
        logged.or((now < until && (entries.start..=entries.end).contains(&claims)).then_some(claims))
    }

    /// Records that this node is promoted after a primary with these entries.
    pub(crate) fn note_promoted(&mut self, entries: Range<LogPos>, now: Mono) {
        let is_unlogged = self.noted_at.is_none_or(|position| position <= entries.start);
        self.unlogged_history = is_unlogged.then_some((entries, now + UNLOGGED_TIMEOUT));
        self.unlogged.clear();
    }

    /// Counts the subscriptions of a session that has no connection.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn note_absent(&mut self, session: SessionKey, pubsub: &mut Pubsub) {
        let mut has_any = false;
        for (kind, name) in self.of(session) {
            pubsub.index(kind).add(name.into(), stand_in(session));
            has_any = true;
        }
        if has_any {
            self.absent.insert(session, Mono::NEVER);
        }
    }

    /// Records that this node begins to serve proxies, and counts the subscriptions of all sessions that are not attached.
    pub(crate) fn begin_serving(&mut self, is_attached: impl Fn(&SessionKey) -> bool, pubsub: &mut Pubsub) {
        self.must_announce = true;
        let sessions = BTreeSet::from_iter(self.all.keys().map(|key| key.0));
        sessions.into_iter().filter(|key| !is_attached(key)).for_each(|key| self.note_absent(key, pubsub));
    }

    /// Stops counting the sessions without a connection, because this node no longer serves them.
    pub(crate) fn forget_absent(&mut self, pubsub: &mut Pubsub) {
        for session in std::mem::take(&mut self.absent).into_keys() {
            self.of(session).for_each(|(kind, name)| pubsub.index(kind).remove(name, stand_in(session)));
        }
    }

    /// Ends the subscriptions of the sessions that have been without a connection for too long.
    pub(crate) fn end_absent(&mut self, pubsub: &mut Pubsub, end: LogPos, now: Mono) {
        self.absent.values_mut().for_each(|until| *until = (*until).min(now + ABSENCE_TIMEOUT));
        for (session, _) in Vec::from_iter(self.absent.extract_if(.., |_, until| *until <= now)) {
            self.end_all(session, |_| false, pubsub, end);
        }
    }

    #[inline]
    pub(crate) fn has_unlogged(&self) -> bool {
        self.must_announce || !self.unlogged.is_empty()
    }

    /// Returns the notes for the changes that are not in the log yet, which ends at `end`.
    pub(crate) fn take_unlogged(&mut self, end: LogPos) -> impl Iterator<Item = Vec<u8>> {
        self.noted_at = Some(end);
        let announcement = std::mem::take(&mut self.must_announce).then(|| NOTE.to_vec());
        let keys = std::mem::take(&mut self.unlogged).into_iter();
        keys.filter_map(|key| self.all.get_key_value(&key).map(note)).chain(announcement)
    }

    /// Returns the notes for a snapshot.
    pub(crate) fn notes(&self) -> impl Iterator<Item = Vec<u8>> {
        self.all.iter().map(note)
    }
}

/// Returns the id under which a session without a connection is counted.
pub(crate) fn stand_in(session: SessionKey) -> SessionId {
    SessionId(session.client_id().0)
}

fn note(((session, kind, name), span): (&Key, &Span)) -> Vec<u8> {
    let positions = [span.since, span.ended.unwrap_or_default()].map(|position| position.0.to_le_bytes());
    [NOTE, &session.0, positions.as_flattened(), &[*kind as u8], name].concat()
}

fn parse(note: &[u8]) -> Option<(Key, Span)> {
    let (session, mut rest) = note.strip_prefix(NOTE)?.split_first_chunk()?;
    let mut position = || Some(LogPos(u64::from_le_bytes(rest.split_off(..8)?.try_into().ok()?)));
    let span = Span { since: position()?, ended: Some(position()?).filter(|end| *end > LogPos::ZERO) };
    let (kind, name) = rest.split_first()?;
    Some(((SessionKey(*session), *Subscription::ALL.get(usize::from(*kind))?, name.into()), span))
}
