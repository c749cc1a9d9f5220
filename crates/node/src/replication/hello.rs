//! Hello messages of sentinels about themselves and the primary (`__sentinel__:hello`).
//!
//! A restarted node asks the sentinels that sent these messages for its role. They also end a failover: a
//! Redis sentinel elects another primary without asking this node, and assigns it a role seconds later. If the failover
//! were aborted in between, this node would become a second primary.

use super::Repl;
use crate::clients::session::SessionId;
use tanist_protocol::Hello;
use tanist_replication::KnownSentinel;
use tanist_types::{Epoch, Now};

impl Repl {
    /// Records the sentinel of a hello message, and what it says about the primary. `session` is its session.
    pub(crate) fn note_hello(&mut self, hello: &Hello, session: SessionId, now: Now) {
        self.note_named_primary(hello.run_id, hello.primary.clone(), session, now.mono);
        let (address, group) = (hello.addr.clone(), hello.group.clone());
        self.note_sentinel(KnownSentinel { id: hello.run_id, address, group }, now);
        // A primary that was replaced while it was cut off receives the address of its successor.
        if !self.is_replica() && !self.election.durable().peers.replicas().contains(&hello.primary) {
            self.election.note_own_address(&hello.primary);
        }
    }

    /// Prepares a promotion by a sentinel without a fence. Redis and Valkey pass on no epochs, so a node that has followed one
    /// would otherwise lead an earlier epoch than outdated nodes have, and lose the next election to them.
    pub(crate) fn adopt_epoch_of_sentinels(&mut self) {
        if let Some(hello) = &self.last_seen.hello {
            self.election.note_past_epoch(Epoch(hello.config_epoch.0));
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
