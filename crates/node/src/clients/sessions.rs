//! The table of all sessions, with the sums that `INFO` reports.
//!
//! The sums of the idle sessions are stored, so that thousands of them do not slow down monitoring. A session leaves these
//! sums whenever it is borrowed for a change, and returns in [`Sessions::settle`].

use super::acl::User;
use super::session::{DISCARDED, Session, SessionId, SessionKind, Waiting};
use super::session_index::SessionIndex;
use hashbrown::HashMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tanist_protocol::session::ClientId;
use tanist_types::{LogPos, Mono};

/// A client counts as active for this long after a command.
const ACTIVE_TIME: Duration = Duration::from_millis(512);

/// Numbers of sessions, and their memory in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) replicas: usize,
    pub(crate) blocked: usize,
    pub(crate) with_timeout: usize,
    pub(crate) subscribed: usize,
    pub(crate) watching: usize,
    pub(crate) client_bytes: usize,
    pub(crate) replica_bytes: usize,
    pub(crate) attachment_bytes: usize,
}

impl Tally {
    /// Adds or subtracts a session.
    fn apply(&mut self, session: &Session, operation: impl Fn(usize, usize) -> usize) {
        let is_replica = session.kind == SessionKind::Replica;
        let has_timeout = matches!(session.waiting, Some(Waiting::Blocked { until: Some(_) }));
        let shares = [
            (&mut self.replicas, usize::from(is_replica)),
            (&mut self.blocked, usize::from(session.is_blocked())),
            (&mut self.with_timeout, usize::from(has_timeout)),
            (&mut self.subscribed, usize::from(session.is_subscribed())),
            (&mut self.watching, usize::from(!session.watched.is_empty())),
            (if is_replica { &mut self.replica_bytes } else { &mut self.client_bytes }, session.memory()),
            (
                &mut self.attachment_bytes,
                session.attachment.as_ref().map_or(0, |attachment| attachment.memory()),
            ),
        ];
        shares.into_iter().for_each(|(sum, share)| *sum = operation(*sum, share));
    }

    fn add(&mut self, session: &Session) {
        self.apply(session, |sum, share| sum + share);
    }
}

#[derive(Debug)]
struct Slot {
    /// `None` while it runs.
    session: Option<Box<Session>>,
    /// Whether it is in the sums of the idle sessions.
    is_settled: bool,
    /// Its user when it was last put back, under whose name it is listed.
    user: Arc<User>,
}

impl Slot {
    #[cold]
    fn follow_user(&mut self, session: &Session, by_user: &mut SessionIndex) {
        let former = std::mem::replace(&mut self.user, session.user.clone());
        by_user.remove(&former.name, session.id);
        by_user.add(session.user.name.clone(), session.id);
    }

    #[cold]
    fn unsettle(&mut self, id: SessionId, settled: &mut Tally, unsettled: &mut BTreeSet<SessionId>) {
        self.is_settled = false;
        self.session.iter().for_each(|session| settled.apply(session, |sum, share| sum - share));
        unsettled.insert(id);
    }
}

fn is_active(session: &Session, now: Mono) -> bool {
    now.since(session.last_active) <= ACTIVE_TIME
}

/// All sessions. The running session is taken out, so that a command handler can borrow it together with the
/// node.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    slots: HashMap<SessionId, Slot>,
    settled: Tally,
    /// The sessions that are not in those sums.
    unsettled: BTreeSet<SessionId>,
    /// Ids in order of connection, so that lists are deterministic.
    order: BTreeMap<SessionId, ClientId>,
    by_client_id: HashMap<ClientId, SessionId>,
    by_user: SessionIndex,
    next: u64,
}

impl Sessions {
    /// Records that the log with the sessions' writes was replaced. Positions in the new one say nothing about them.
    pub(crate) fn discard_writes(&mut self) {
        for id in self.ids().collect::<Vec<_>>() {
            if let Some(session) = self.get_mut(id).filter(|session| session.last_write > LogPos::ZERO) {
                session.last_write = DISCARDED;
            }
        }
    }

    /// Returns the id for the next connection.
    pub(crate) fn next_id(&mut self) -> SessionId {
        self.next += 1;
        SessionId(self.next)
    }

    pub(crate) fn insert(&mut self, session: Session) {
        self.order.insert(session.id, session.client_id);
        self.unsettled.insert(session.id);
        self.by_user.add(session.user.name.clone(), session.id);
        let user = session.user.clone();
        self.slots.insert(session.id, Slot { session: Some(Box::new(session)), is_settled: false, user });
    }

    /// Gives the running session the id that it has on all nodes.
    pub(crate) fn rename(&mut self, session: &mut Session, client_id: ClientId) {
        session.client_id = client_id;
        self.order.insert(session.id, client_id);
        self.by_client_id.insert(client_id, session.id);
    }

    /// Returns the session that clients name by this id.
    pub(crate) fn find(&self, client_id: ClientId) -> Option<SessionId> {
        let id = self.by_client_id.get(&client_id).copied().unwrap_or(SessionId(client_id.0));
        (self.order.get(&id) == Some(&client_id)).then_some(id)
    }

    /// Takes a session out while its batch runs, or its user changes.
    #[inline]
    pub(crate) fn take(&mut self, id: SessionId) -> Option<Box<Session>> {
        self.unsettle(id)?.take()
    }

    /// Whether the session's batch is running, so that the session is taken out.
    pub(crate) fn is_running(&self, id: SessionId) -> bool {
        self.slots.get(&id).is_some_and(|slot| slot.session.is_none())
    }

    /// Puts a session back after its batch.
    #[inline]
    pub(crate) fn put_back(&mut self, session: Box<Session>) {
        if let Some(slot) = self.slots.get_mut(&session.id) {
            if !Arc::ptr_eq(&slot.user, &session.user) {
                slot.follow_user(&session, &mut self.by_user);
            }
            slot.session = Some(session);
        }
    }

    /// Returns the sessions of a user, in order of connection.
    pub(crate) fn of_user(&self, name: &[u8]) -> impl Iterator<Item = SessionId> + use<'_> {
        self.by_user.of(name).iter().copied()
    }

    pub(crate) fn remove(&mut self, id: SessionId) -> Option<Box<Session>> {
        let client_id = self.order.remove(&id)?;
        if self.by_client_id.get(&client_id) == Some(&id) {
            self.by_client_id.remove(&client_id);
        }
        self.unsettle(id);
        self.unsettled.remove(&id);
        let slot = self.slots.remove(&id)?;
        self.by_user.remove(&slot.user.name, id);
        slot.session
    }

    pub(crate) fn get(&self, id: SessionId) -> Option<&Session> {
        self.slots.get(&id)?.session.as_deref()
    }

    /// Returns a session for any change but one of its user.
    pub(crate) fn get_mut(&mut self, id: SessionId) -> Option<&mut Session> {
        self.unsettle(id)?.as_deref_mut()
    }

    /// Returns a session for changes, without which the stored sums stay right.
    #[inline]
    fn unsettle(&mut self, id: SessionId) -> Option<&mut Option<Box<Session>>> {
        let slot = self.slots.get_mut(&id)?;
        debug_assert!(slot.session.as_ref().is_none_or(|session| Arc::ptr_eq(&session.user, &slot.user)));
        if slot.is_settled {
            slot.unsettle(id, &mut self.settled, &mut self.unsettled);
        }
        Some(&mut slot.session)
    }

    /// Adds the sessions that have become idle to the stored sums.
    pub(crate) fn settle(&mut self, now: Mono) {
        self.unsettled.retain(|id| {
            let Some(Slot { session: Some(session), is_settled, .. }) = self.slots.get_mut(id) else {
                return true;
            };
            *is_settled = !is_active(session, now);
            if *is_settled {
                self.settled.add(session);
            }
            !*is_settled
        });
    }

    fn unsettled<'a>(&'a self, running: Option<&'a Session>) -> impl Iterator<Item = &'a Session> {
        self.unsettled.iter().filter_map(|id| self.get(*id)).chain(running)
    }

    /// Returns the number of sessions that were borrowed for a change since they were last idle.
    #[cfg(test)]
    pub(crate) fn count_unsettled(&self) -> usize {
        self.unsettled.len()
    }

    /// Returns the sums over all sessions, including the `running` one.
    pub(crate) fn tally(&self, running: Option<&Session>) -> Tally {
        let mut tally = self.settled;
        self.unsettled(running).for_each(|session| tally.add(session));
        tally
    }

    /// Returns the number of sessions that have sent a command recently.
    pub(crate) fn active(&self, running: Option<&Session>, now: Mono) -> usize {
        self.unsettled(running).filter(|session| is_active(session, now)).count()
    }

    /// Number of connections, including the running session.
    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Ids in order of connection, including the running session.
    pub(crate) fn ids(&self) -> impl Iterator<Item = SessionId> + '_ {
        self.order.keys().copied()
    }

    /// All sessions except the running one, in order of connection.
    pub(crate) fn others(&self) -> impl Iterator<Item = &Session> + '_ {
        self.ids().filter_map(|id| self.get(id))
    }
}
