//! What a node keeps so that the clients of proxies can continue on it (`docs/internals/sessions.md`).
//!
//! - `records`: the unconfirmed replies of each session, and `subscribers`: its subscriptions. The log contains both.
//! - `publications`: the messages in the backlog; `gains`: where those of a new slot begin; `unlogged`: those that it lacks.
//! - `arrivals`: the order of resumed blocking commands.
//! - `state`: the commands and modes that restore a connection.
//!
//! `clients::attachment` has the output of one session, and `dispatch::attached` runs its commands.

mod arrivals;
mod gains;
mod publications;
mod records;
pub(crate) mod state;
pub(crate) mod subscribers;
mod unlogged;

pub(crate) use records::{Record, Records, Replies};

use crate::clients::attachment::SessionKey;
use crate::clients::pubsub::Pubsub;
use crate::clients::session::{Ending, Session, SessionId, Sessions};
use arrivals::Arrivals;
use gains::Gains;
use publications::Publications;
use std::collections::BTreeMap;
use subscribers::{Subscribers, Topic};
use tanist_config::NotifyFlags;
use tanist_types::{LogPos, Mono};
use unlogged::UnloggedChannels;

/// The sessions of all proxies.
#[derive(Debug, Default)]
pub(crate) struct Proxied {
    pub(crate) records: Records,
    pub(crate) subscribers: Subscribers,
    pub(crate) publications: Publications,
    pub(crate) gains: Gains,
    pub(crate) unlogged: UnloggedChannels,
    pub(crate) arrivals: Arrivals,
    /// The connection of each session that is attached to this node.
    pub(crate) attached: BTreeMap<SessionKey, SessionId>,
    /// The connections with output that no checkpoint follows yet.
    pub(crate) unsealed: Vec<SessionId>,
    /// The last time that idle sessions got a checkpoint. `None` until this node serves them, and when it has stopped.
    pub(crate) last_round: Option<Round>,
}

/// A checkpoint for idle sessions, so that their positions stay recent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Round {
    pub(crate) at: Mono,
    /// The end of the log when the subscribers got one.
    pub(crate) position: LogPos,
    /// The keyspace events that were published.
    pub(crate) events: NotifyFlags,
}

impl Proxied {
    /// Ends the attachment of a closed connection, if it has one. The log ends at `end`.
    pub(crate) fn note_closed(&mut self, session: &Session, pubsub: &mut Pubsub, end: LogPos) {
        let Some(attachment) = &session.attachment else { return };
        if session.ending.is_some() {
            self.note_ended(attachment.key, pubsub, end);
        } else if self.attached.remove(&attachment.key).is_some() {
            self.subscribers.note_absent(attachment.key, pubsub);
        }
        // A client that has not logged in must not fill the table.
        if session.ending == Some(Ending::Now) && session.authenticated {
            self.records.close(attachment.key, end);
        }
    }

    /// Ends the attachment of a session that is not expected to resume.
    pub(crate) fn note_ended(&mut self, key: SessionKey, pubsub: &mut Pubsub, end: LogPos) {
        if self.attached.remove(&key).is_some() {
            self.subscribers.end_all(key, |_| false, pubsub, end);
        }
    }

    /// Records that the node itself has ended a subscription.
    pub(crate) fn note_unsubscribed(&mut self, session: &mut Session, topic: Topic<'_>, end: LogPos) {
        let Some(attachment) = &session.attachment else { return };
        self.subscribers.end(attachment.key, topic, end);
        state::note_subscription(session, topic, None);
    }

    /// Records that this node serves no sessions from now on. Returns their connections.
    pub(crate) fn stop(&mut self, pubsub: &mut Pubsub) -> impl Iterator<Item = SessionId> + use<> {
        (self.publications, self.last_round) = Default::default();
        self.subscribers.forget_absent(pubsub);
        std::mem::take(&mut self.attached).into_values()
    }

    /// Gives all sessions a checkpoint at the end of this step.
    pub(crate) fn seal_all(&mut self) {
        self.unsealed.extend(self.attached.values());
    }

    /// Returns the memory of all replies and subscriptions that are kept, in bytes.
    pub(crate) fn memory(&self, sessions: &Sessions) -> usize {
        self.records.memory() + self.subscribers.memory() + sessions.tally(None).attachment_bytes
    }
}
