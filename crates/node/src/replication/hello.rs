//! Hello messages of sentinels about themselves and the primary (`__sentinel__:hello`).
//!
//! A restarted node asks the sentinels that sent these messages for its role. They also end a failover: a
//! Redis sentinel elects another primary without asking this node, and assigns it a role seconds later. If the failover
//! were aborted in between, this node would become a second primary.

use super::Repl;
use crate::clients::session::SessionId;
use crate::log::Log;
use tanist_protocol::{Hello, Promise};
use tanist_replication::KnownSentinel;
use tanist_types::{ConfigEpoch, Epoch, Now};

/// A promotion by `REPLICAOF NO ONE` or `FAILOVER`.
#[derive(Clone, Copy, Debug)]
pub(super) struct UnfencedPromotion {
    /// The promise and the accepted epoch of this node until then.
    before: (Promise, Epoch),
    /// That of the sentinels at that time.
    config_epoch: ConfigEpoch,
}

impl Repl {
    /// Records the sentinel of a hello message, and what it says about the primary. `session` is its session.
    pub(crate) fn note_hello(&mut self, hello: &Hello, session: SessionId, log: &Log, now: Now) {
        self.track_partners(log, now.mono);
        self.note_named_primary(hello.run_id, hello.primary.clone(), session, now.mono);
        let (address, group) = (hello.addr.clone(), hello.group.clone());
        self.note_sentinel(KnownSentinel { id: hello.run_id, address, group }, now);
        // A primary that was replaced while it was cut off receives the address of its successor, and a restored one that of
        // its predecessor.
        if !self.is_replica()
            && !self.claims_group()
            && !self.election.durable().contacts.peers.replicas().contains(&hello.primary)
        {
            self.election.note_own_address(&hello.primary);
        }
    }

    /// Prepares a promotion without a fence in a group with sentinels. Redis and Valkey pass on no epochs, so a node
    /// that has followed one would otherwise lead an earlier epoch than outdated nodes have, and lose the next election to them.
    pub(crate) fn prepare_unfenced_promotion(&mut self, is_by_sentinel: bool) {
        let Some(config_epoch) = self.last_seen.hello.as_ref().map(|hello| hello.config_epoch) else {
            return;
        };
        let before = (self.election.durable().vote.promised, self.election.durable().vote.accepted);
        self.last_seen.promotion = Some(UnfencedPromotion { before, config_epoch });
        if is_by_sentinel {
            self.election.note_past_epoch(Epoch(config_epoch.0));
        }
    }

    /// Gives up the epoch of such a promotion if the sentinels have not completed a failover since, as this node becomes a
    /// replica again. Their primary would refuse it for that epoch.
    pub(crate) fn withdraw_unfenced_promotion(&mut self, log: &mut Log) {
        let latest = self.last_seen.hello.as_ref().map(|hello| hello.config_epoch);
        if let Some(promotion) = self.last_seen.promotion.take()
            && Some(promotion.config_epoch) == latest
            && self.election.withdraw_promotion(promotion.before)
        {
            log.lineage.limit_epochs(promotion.before.1);
        }
    }

    /// Records a hello message of a sentinel of this group. Returns whether another primary was elected since the last
    /// one.
    pub(crate) fn note_election(&mut self, new: Hello) -> bool {
        let known = self.last_seen.hello.as_ref().filter(|known| known.group == new.group);
        let elected =
            known.is_some_and(|known| new.config_epoch > known.config_epoch && new.primary != known.primary);
        if known.is_none_or(|known| new.config_epoch >= known.config_epoch) {
            self.last_seen.hello = Some(new);
        }
        elected
    }
}
