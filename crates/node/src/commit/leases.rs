//! The leases with which a primary replies to reads alone (rule Q2 in `docs/internals/invariants.md`).

use super::positions::{Copies, node_of};
use crate::input::Stopwatch;
use crate::log::Log;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_replication::{Ack, AckRequest, Leases, LinkId};
use tanist_types::Mono;

/// The leases that a primary requests and holds.
#[derive(Debug, Default)]
pub(crate) struct ReadLeases {
    /// `quorum-commit-lease`; zero if reads use none.
    length: Duration,
    pub(crate) granted: Leases,
    /// Clients have read in this step.
    are_used: bool,
}

impl ReadLeases {
    pub(crate) fn configure(&mut self, config: &ServerConfig) {
        self.length = Duration::from_millis(config.quorum_commit_lease.into());
    }

    /// Returns whether a read that has just run needs no confirmation. The clock is read after it.
    #[inline]
    pub(super) fn cover_read(&mut self, watch: &dyn Stopwatch) -> bool {
        self.are_used |= !self.length.is_zero();
        !self.length.is_zero() && self.granted.are_valid(watch.read())
    }

    /// Requests new leases with the log, if reads use them and they are about to end. A frozen log takes no request.
    #[inline]
    pub(crate) fn renew(&mut self, log: &mut Log, is_frozen: bool, now: Mono) {
        if std::mem::take(&mut self.are_used) && !is_frozen && self.granted.need_renewal(self.length, now) {
            let ms = u32::try_from(self.length.as_millis()).unwrap_or(u32::MAX);
            log.append_ack_request(AckRequest::Lease(ms));
            self.granted.requested(log.end(), now);
        }
    }

    /// Stops using leases, and lets the members take part in elections at once.
    pub(crate) fn end(&mut self, log: &mut Log) {
        if self.granted.end() {
            log.append_ack_request(AckRequest::EndLeases);
        }
    }

    /// Records the lease that an acknowledgement grants.
    pub(crate) fn note_ack(&mut self, link: LinkId, ack: Ack, copies: Copies<'_>) {
        let link = copies.replicas.get(link).filter(|link| link.is_online());
        if let (Some(node), Some(members)) = (link.and_then(node_of), copies.members()) {
            self.granted.acknowledged(node, ack, members, copies.own.node);
        }
    }
}
