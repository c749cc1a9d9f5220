//! Keyspace notifications on `__keyspace@<db>__:<key>` and `__keyevent@<db>__:<event>`, as configured with
//! `notify-keyspace-events`. The events of hashes have further channels, whose messages name the fields.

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

    /// Returns the messages that name the fields in an event of a hash. Each name in a list follows its length.
    fn field_messages(
        &self,
        event: &str,
        db: DbIndex,
        key: &[u8],
        fields: &[&[u8]],
    ) -> Vec<(Vec<u8>, Vec<u8>)> {
        let (enabled, event) = (self.events, event.as_bytes());
        if !self.notifies(b'h') || !enabled.names_fields() {
            return Vec::new();
        }
        let counted = |name: &&[u8]| [format!("{}:", name.len()).as_bytes(), name].concat();
        let list = fields.iter().map(counted).collect::<Vec<_>>().join(&b',');
        let channel = |kind: &str, rest: &[&[u8]]| {
            [format!("__subkey{kind}@{}__:", db.0).into_bytes(), rest.concat()].concat()
        };
        let of_key = enabled.has(b'S').then(|| (channel("space", &[key]), [event, b"|", &list].concat()));
        let of_event = enabled
            .has(b'T')
            .then(|| (channel("event", &[event]), [&counted(&key), &b"|"[..], &list].concat()));
        // A line break ends the key in these channels.
        let of_fields = fields.iter().filter(|_| enabled.has(b'I') && !key.contains(&b'\n'));
        let of_fields = of_fields.map(|field| (channel("spaceitem", &[key, b"\n", field]), event.to_vec()));
        let of_both = enabled.has(b'V').then(|| (channel("spaceevent", &[event, b"|", key]), list.clone()));
        of_key.into_iter().chain(of_event).chain(of_fields).chain(of_both).collect()
    }

    /// [`Clients::publish_event`] on the channels that name fields.
    pub(crate) fn publish_fields(
        &self,
        event: &str,
        db: DbIndex,
        key: &[u8],
        fields: &[&[u8]],
        outs: &mut Outputs,
    ) {
        self.field_messages(event, db, key, fields)
            .iter()
            .for_each(|(channel, payload)| _ = self.publish(channel, payload, outs));
    }

    /// [`Clients::own_event`] on the channels that name fields.
    pub(crate) fn own_fields(
        &self,
        session: &mut Session,
        event: &str,
        db: DbIndex,
        key: &[u8],
        fields: &[&[u8]],
    ) {
        if session.is_subscribed() {
            for (channel, payload) in self.field_messages(event, db, key, fields) {
                session.own_messages(&channel, &payload);
            }
        }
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
    pub(crate) fn own_event(&self, session: &mut Session, class: u8, event: &str, db: DbIndex, key: &[u8]) {
        if self.notifies(class) && session.is_subscribed() {
            for (channel, payload) in self.event_messages(event, db, key) {
                session.own_messages(&channel, &payload);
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
    pub(crate) fn fields_expired(
        &mut self,
        db: DbIndex,
        key: &[u8],
        fields: &[&[u8]],
        is_emptied: bool,
        outs: &mut Outputs,
    ) {
        self.invalidate(key, ChangedBy::NoClient, outs);
        self.mark_watchers(db, key);
        self.publish_event(b'h', "hexpired", db, key, outs);
        self.publish_fields("hexpired", db, key, fields, outs);
        if is_emptied {
            self.publish_event(b'g', "del", db, key, outs);
        }
    }
}
