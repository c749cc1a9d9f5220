//! Connections beyond `maxclients`, which a node of a shard accepts for its sentinels.
//!
//! The sentinels use the port for clients. Without them no election could end, so clients that reconnect after a restart
//! would keep the shard down. Such a connection must begin with `TANIST LOGIN`; any other client gets the usual error.

use crate::clients::session::{Session, SessionId};
use crate::error::Error;
use crate::node::Node;
use crate::output::{Output, Outputs};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_types::Mono;

/// The reply before a connection is closed because of `maxclients`.
pub(crate) const TOO_MANY: &str = "-ERR max number of clients reached\r\n";
/// Maximum number of connections that have not logged in yet.
const MAX_WAITING: usize = 64;
const LOGIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The connections that have not logged in yet, each with the time at which it is closed.
#[derive(Debug, Default)]
pub(crate) struct Reserve(BTreeMap<SessionId, Mono>);

impl Reserve {
    /// Forgets a connection that has logged in or was closed.
    pub(crate) fn release(&mut self, id: SessionId) {
        self.0.remove(&id);
    }
}

impl Node {
    /// Whether a connection beyond `maxclients` is accepted.
    pub(crate) fn has_reserve(&self) -> bool {
        self.has_state_of_shard()
            && self.cluster.as_ref().is_some_and(|cluster| cluster.reserve.0.len() < MAX_WAITING)
    }

    /// Restricts a new connection to the login of a sentinel.
    pub(crate) fn take_from_reserve(&mut self, session: &mut Session, now: Mono) {
        if let Some(cluster) = &mut self.cluster {
            cluster.reserve.0.insert(session.id, now + LOGIN_TIMEOUT);
            session.unrestricted = false;
        }
    }

    /// Returns the error for a command other than that login, and has the connection closed.
    pub(super) fn refusal_of_reserve(&mut self, session: &mut Session, command: &str) -> Option<Error> {
        let reserve = &self.cluster.as_ref()?.reserve.0;
        if command == "tanist|login" || !reserve.contains_key(&session.id) {
            return None;
        }
        self.stats.rejected_connections += 1;
        session.close_after_reply = true;
        Some(Error::fixed("ERR max number of clients reached"))
    }

    /// Closes the connections that have not logged in in time.
    pub(super) fn tend_reserve(&mut self, now: Mono, outs: &mut Outputs) {
        let Some(cluster) = &mut self.cluster else { return };
        cluster.reserve.0.retain(|&session, until| {
            if *until <= now {
                self.stats.rejected_connections += 1;
                outs.push(Output::Send { session, bytes: TOO_MANY.into() });
                outs.push(Output::Close { session, flush: true });
            }
            *until > now
        });
    }
}
