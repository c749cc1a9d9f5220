//! The primary that the configuration names.
//!
//! After a `FAILOVER`, the file of the new primary may still name the former one. If it obeyed, the two would follow each other.

use super::{ANSWER_TIMEOUT, Answer, Basis, Caveat, Delay, Lead, Peer, ReplicaRole, Search, Verdict};
use tanist_protocol::Address;

impl Search<'_> {
    /// Decides for a node without sentinels. Returns `None` if no primary is configured, or if that is a replica of this node.
    pub(super) fn by_configured_primary(&mut self) -> Option<Verdict> {
        let configured = self.past.configured.as_ref().filter(|configured| configured.comes_first)?;
        let is_gone = |peer: &Peer| {
            peer.address == configured.address
                && peer.answer.is_none()
                && (peer.is_absent || self.elapsed.total >= ANSWER_TIMEOUT)
        };
        // A former replica that is down may return as a replica, however late.
        let is_due = !configured.was_replica && self.replicas().any(is_gone);
        match self.is_own_replica(&configured.address, configured.was_replica) {
            Some(true) => {
                self.findings.configured_is_replica = true;
                self.findings.restarts_timeout = true;
                None
            }
            None if !is_due => Some(Verdict::Wait(Delay::Configured)),
            Some(false) | None => Some(Verdict::Follow(configured.address.clone(), Lead::Configured)),
        }
    }

    /// Returns the configured primary if a node that could resume follows it instead, because its sentinels have named none.
    /// Otherwise returns why it is ignored, if an operator should know.
    pub(super) fn configured_after_sentinels(&mut self, basis: Basis) -> Result<Address, Option<Caveat>> {
        let primary = self.past.configured.as_ref().ok_or(None)?.address.clone();
        if self.present.was_elected {
            // The configured address may belong to another group by now.
            Err(Some(Caveat::OutdatedPrimary(primary)))
        } else if !self.present.is_watched || self.is_own_replica(&primary, false) == Some(true) {
            Err(Some(Caveat::PrimaryIsReplica(primary)))
        } else if basis == Basis::Sentinels {
            Err(None)
        } else {
            Ok(primary)
        }
    }

    /// Returns whether the node at `address` has this node's log and waits for its primary, or still follows this node. Returns
    /// `None` until that is known.
    fn is_own_replica(&mut self, address: &Address, was_replica: bool) -> Option<bool> {
        let report = match self.replicas().find(|peer| peer.address == *address)?.answer.as_ref()? {
            Answer::Loading => return None,
            Answer::Position(Some(report)) if self.past.is_related(report) => report,
            _ => return Some(false),
        };
        match &report.role {
            ReplicaRole::Waiting => Some(true),
            ReplicaRole::Following(primary) => self.is_this(primary, self.elapsed.total >= ANSWER_TIMEOUT),
            // A disk that was full has not stored that the node became a replica.
            ReplicaRole::Recovering => Some(was_replica && self.past.histories.contains(&report.history)),
            ReplicaRole::Primary => Some(false),
        }
    }
}
