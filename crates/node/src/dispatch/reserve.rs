//! Connections beyond `maxclients`, which a node of a shard accepts for its sentinels.
//!
//! The sentinels use the port for clients. Without them no election could end, so clients that reconnect after a restart
//! would keep the shard down. Such a connection must begin with `TANIST LOGIN`; any other client gets the usual error.

use crate::clients::session::Session;
use crate::error::Error;
use crate::node::{Node, TOO_MANY};
use crate::output::{Output, Outputs};
use std::time::Duration;
use tanist_types::Mono;

/// Maximum number of connections that have not logged in yet.
const MAX_WAITING: usize = 64;
const LOGIN_TIMEOUT: Duration = Duration::from_secs(1);

impl Node {
    /// Whether a connection beyond `maxclients` is accepted.
    pub(crate) fn has_reserve(&self) -> bool {
        self.has_state_of_shard()
            && self.cluster.as_ref().is_some_and(|cluster| cluster.reserve.len() < MAX_WAITING)
    }

    /// Restricts a new connection to the login of a sentinel.
    pub(crate) fn take_from_reserve(&mut self, session: &mut Session, now: Mono) {
        if let Some(cluster) = &mut self.cluster {
            cluster.reserve.insert(session.id, now + LOGIN_TIMEOUT);
            session.unrestricted = false;
        }
    }

    /// Returns the error for a command other than that login, and has the connection closed.
    pub(super) fn refusal_of_reserve(&mut self, session: &mut Session, command: &str) -> Option<Error> {
        let reserve = &self.cluster.as_ref()?.reserve;
        if command == "tanist|login" || !reserve.contains_key(&session.id) {
            return None;
        }
        self.stats.rejected_connections += 1;
        session.close_after_reply();
        Some(Error::fixed("ERR max number of clients reached"))
    }

    /// Closes the connections that have not logged in in time.
    pub(super) fn tend_reserve(&mut self, now: Mono, outs: &mut Outputs) {
        let Some(cluster) = &mut self.cluster else { return };
        cluster.reserve.retain(|&session, until| {
            if *until <= now {
                self.stats.rejected_connections += 1;
                outs.push(Output::Send { session, bytes: TOO_MANY.into() });
                outs.push(Output::Close { session, flush: true });
            }
            *until > now
        });
    }
}
