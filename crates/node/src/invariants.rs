//! The invariants between the components of the node. They hold after every step.

use crate::node::Node;
use crate::replication::Role;
use tanist_config::choice::AppendFsync;
use tanist_replication::{DurableRole, Role as Elected};

impl Node {
    /// Checks the invariants. Debug builds and the simulator call this after every step.
    ///
    /// # Errors
    /// The invariant that does not hold.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn check(&self) -> Result<(), &'static str> {
        let (repl, log) = (&self.repl, &self.log);
        let stored = repl.election.durable();
        let role_is_elected = match (&repl.role, repl.election.role()) {
            (Role::Primary(_), Elected::Primary(_)) => true,
            (Role::Replica(_), Elected::Replica) => {
                matches!(&stored.role, DurableRole::Replica(primary) if repl.is_following(primary) || repl.is_standby())
            }
            (Role::Recovering(own), Elected::Idle) => own.upstream.is_none() || own.search.is_some(),
            // It follows its stored primary when the start is complete.
            (Role::Recovering(own), Elected::Replica) => own.upstream.is_none() && own.search.is_none(),
            _ => false,
        };
        let is_primary = !self.is_replica();
        let has_settings = repl.settings.quorum_commit == self.config.quorum_commit
            && repl.settings.syncs_always == (self.config.appendfsync == AppendFsync::Always);
        let invariants = [
            (role_is_elected, "the role is the one of the election state"),
            (log.takes_effects == is_primary, "only the log of a primary takes the effects of commands"),
            (!is_primary || repl.copy.freshness.is_readable(), "the data of a primary is not outdated"),
            (
                self.set_aside.is_running() == repl.awaits_set_aside(),
                "data is set aside while a resync waits for it",
            ),
            (has_settings, "replication has the current settings"),
            (
                !is_primary
                    || log.is_starting
                    || !repl.replicas.are_enough
                    || repl.replicas.count_is_enough(),
                "a primary that accepts writes has enough replicas",
            ),
            (stored.vote.accepted <= stored.vote.promised.epoch, "the accepted epoch is promised"),
            (log.file.durable() <= Some(log.end()), "the durable part of the log is a part of it"),
            (
                !is_primary || self.copies().committed() <= log.end(),
                "the committed part of the log is a part of it",
            ),
        ];
        invariants.into_iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, invariant)| Err(invariant))
    }
}
