//! The clients that take a replica for the primary, because it was that a short time ago.
//!
//! A demoted node closes its clients. Behind a balancer they reconnect at once, and reach it again until the balancer's next
//! check. Most libraries keep a connection after `READONLY`, so they would never write again. The node therefore closes such a
//! connection after that error, whenever it occurs. Without sentinels a replica keeps its clients, as in Redis.

use super::Repl;
use crate::clients::session::Session;
use crate::log::Log;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_types::Mono;

/// Time in which a balancer or a name server is expected to notice a new primary.
const ROUTING_TIME: Duration = Duration::from_secs(120);

/// The time until which new connections may be meant for the primary.
#[derive(Debug, Default)]
pub(crate) struct FormerPrimary {
    routed_until: Mono,
}

impl FormerPrimary {
    /// Returns whether a session must be closed after the reply that begins at `start` in `out`.
    #[inline]
    pub(crate) fn ends_session(&self, session: &Session, out: &[u8], start: usize) -> bool {
        session.created < self.routed_until
            && out.get(start..).is_some_and(|own| own.starts_with(b"-READONLY "))
    }
}

impl Repl {
    /// Records that clients may take this node for the primary now. So they may at each start, after a handover.
    pub(crate) fn expect_writers(&mut self, now: Mono) {
        let is_in_group = self.election.durable().facts().is_watched() || self.is_resuming();
        if is_in_group && !self.settings.is_in_cluster {
            self.former_primary.routed_until = now + ROUTING_TIME;
        }
    }

    /// Called before this node can stop appearing as a primary.
    pub(crate) fn note_appearance(&mut self, log: &Log, config: &ServerConfig, now: Mono) {
        if self.appears_as_primary(log, config) {
            self.expect_writers(now);
        }
    }
}
