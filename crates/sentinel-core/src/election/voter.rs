//! This sentinel as a voter: one vote per group and epoch (S-VO1), durable before it is sent (S-VO2).

use crate::group::Group;
use crate::removals::Membership;
use crate::{Level, PersistId, Sentinel, SessionId};
use std::time::Duration;
use tanist_protocol::Vote;
use tanist_types::{Epoch, Mono, RunId};

/// Our vote in a group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Ballot {
    pub(crate) vote: Vote,
    /// First version of the configuration file that contains `vote`.
    pub(crate) version: PersistId,
    /// The last durable vote; only this one is sent to others.
    pub(crate) durable: Vote,
    /// No earlier epoch gets a vote. Unlike the sentinel's epoch, it does not rise with the elections of other groups.
    pub(crate) floor: Epoch,
    /// When another sentinel last requested our vote.
    pub(crate) asked_at: Option<Mono>,
}

impl Ballot {
    /// Returns whether another sentinel has requested our vote within this time, so that it may be running a failover.
    pub(crate) fn was_asked(&self, now: Mono, within: Duration) -> bool {
        self.asked_at.is_some_and(|at| now.since(at) < within)
    }
}

impl Sentinel {
    /// Handles a request for our vote in `epoch`. Grants it if we have not voted in that epoch; the reply
    /// waits for the disk.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn vote_asked(
        &mut self,
        g: &mut Group,
        session: SessionId,
        epoch: Epoch,
        candidate: RunId,
        down: bool,
    ) {
        if epoch.0 > g.config_epoch.0 {
            g.ballot.asked_at = Some(self.now.mono);
        }
        self.adopt_epoch(g, epoch);
        g.ballot.floor = g.ballot.floor.max(Epoch(g.config_epoch.0));
        if self.abstains() || g.membership() != Membership::Member {
            return self.reply_vote(session, g, down);
        }
        if g.ballot.vote.epoch < epoch && g.ballot.floor <= epoch {
            self.vote_for(g, candidate, epoch);
        }
        // A repeated request shows that its election still runs.
        if candidate != self.me && g.ballot.vote == (Vote { epoch, leader: Some(candidate) }) {
            self.defer_election(g);
        }
        self.reply_vote(session, g, down);
    }

    /// Votes. Replies wait until the configuration file with the vote is durable.
    pub(super) fn vote_for(&mut self, g: &mut Group, leader: RunId, epoch: Epoch) {
        g.ballot.vote = Vote { epoch, leader: Some(leader) };
        g.ballot.version = self.disk.next_version();
        self.disk.mark_critical();
        self.event_text(Some(g), Level::Warning, "+vote-for-leader", &format!("{leader} {epoch}"));
    }
}
