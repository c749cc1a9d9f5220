//! What a node keeps so that the clients of proxies can continue on it (`docs/internals/sessions.md`).
//!
//! - `records`: the last replies of each session, which the log contains; `publications`: the messages in the backlog.
//! - `state`: the commands and modes that restore a connection.
//!
//! `clients::attachment` has the output of one session, and `dispatch::attached` runs its commands.

mod publications;
mod records;
pub(crate) mod state;

pub(crate) use records::{Record, Records};

use crate::clients::attachment::SessionKey;
use crate::clients::session::{Ending, Session, SessionId};
use publications::Publications;
use std::collections::BTreeMap;
use tanist_types::{LogPos, Mono};

/// The sessions of all proxies.
#[derive(Debug, Default)]
pub(crate) struct Proxied {
    pub(crate) records: Records,
    pub(crate) publications: Publications,
    /// The connection of each session that is attached to this node.
    pub(crate) attached: BTreeMap<SessionKey, SessionId>,
    /// The connections with output that no checkpoint follows yet.
    pub(crate) unsealed: Vec<SessionId>,
    pub(crate) last_round: Round,
}

/// The last time that idle sessions got a checkpoint, so that their positions stay recent.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Round {
    pub(crate) at: Mono,
    /// The end of the log when the subscribers got one.
    pub(crate) position: LogPos,
    /// Number of replicas that were online.
    pub(crate) replicas: usize,
}

impl Proxied {
    /// Ends the attachment of a closed connection, if it has one. The log ends at `end`.
    pub(crate) fn note_closed(&mut self, session: &Session, end: LogPos) {
        let Some(attachment) = &session.attachment else { return };
        self.attached.remove(&attachment.key);
        if session.ending == Some(Ending::Now) {
            self.records.close(attachment.key, end);
        }
    }
}
