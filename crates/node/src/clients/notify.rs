//! Keyspace notifications on `__keyspace@<db>__:<key>` and `__keyevent@<db>__:<event>`, as configured with
//! `notify-keyspace-events`.

use super::Clients;
use super::session::Session;
use super::tracking::ChangedBy;
use crate::output::Outputs;
use tanist_types::DbIndex;

impl Clients {
    /// Whether events of this class are published.
    #[inline]
    pub(crate) fn notifies(&self, class: u8) -> bool {
        !self.events.is_empty() && self.events.has(class)
    }

    /// Returns the messages of one event: channel and payload.
    fn event_messages(
        &self,
        event: &str,
        db: DbIndex,
        key: &[u8],
    ) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> + use<> {
        let enabled = self.events;
        let of_key = enabled.has(b'K').then(|| {
            let mut channel = format!("__keyspace@{}__:", db.0).into_bytes();
            channel.extend_from_slice(key);
            (channel, event.as_bytes().to_vec())
        });
        let of_event =
            enabled.has(b'E').then(|| (format!("__keyevent@{}__:{event}", db.0).into_bytes(), key.to_vec()));
        of_key.into_iter().chain(of_event)
    }

    /// Publishes an event to all sessions except the running one.
    pub(crate) fn publish_event(&self, class: u8, event: &str, db: DbIndex, key: &[u8], outs: &mut Outputs) {
        if self.notifies(class) {
            for (channel, payload) in self.event_messages(event, db, key) {
                self.publish(&channel, &payload, outs);
            }
        }
    }

    /// Sends an event to the running session if it is subscribed.
    pub(crate) fn own_event(&mut self, session: &Session, class: u8, event: &str, db: DbIndex, key: &[u8]) {
        if self.notifies(class) && session.is_subscribed() {
            for (channel, payload) in self.event_messages(event, db, key) {
                self.own_messages(session, &channel, &payload);
            }
        }
    }

    /// Notifies all sessions except the running one that an expired key was removed.
    pub(crate) fn key_expired(&mut self, db: DbIndex, key: &[u8], outs: &mut Outputs) {
        self.invalidate(key, ChangedBy::NoClient, outs);
        self.mark_watchers_expired(db, key);
        self.publish_event(b'x', "expired", db, key, outs);
    }

    /// [`Clients::key_expired`] for fields of a hash; `is_emptied`: they were its last ones.
    pub(crate) fn fields_expired(&mut self, db: DbIndex, key: &[u8], is_emptied: bool, outs: &mut Outputs) {
        self.invalidate(key, ChangedBy::NoClient, outs);
        self.mark_watchers(db, key);
        self.publish_event(b'h', "hexpired", db, key, outs);
        if is_emptied {
            self.publish_event(b'g', "del", db, key, outs);
        }
    }
}
