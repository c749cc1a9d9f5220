//! Elects the sentinel that runs a failover, as in Raft: one vote per group and epoch.
//!
//! Sentinels that detect the same failure in the same millisecond would all vote for themselves. So they are
//! ranked by id, differently in each epoch: the first starts an election at once, each further one waits a
//! step longer and is usually asked for its vote before that. After a lost election the next one starts after
//! a random time.
//!
//! A failover that an operator requests needs no majority, but an epoch in which no other sentinel can be the
//! leader.

mod unwritable;

pub(crate) use unwritable::VoteStore;

use crate::core::failover::{Electing, Failover, Kind, Phase};
use crate::core::group::Group;
use crate::core::monitor::is_foreign_member;
use crate::core::{Level, Output, PersistId, Sentinel, SessionId, Subject, timing};
use std::time::Duration;
use tanist_protocol::Vote;
use tanist_types::{Epoch, Mono, Rng, RunId};

impl Sentinel {
    /// Schedules an election after the primary went objectively down.
    pub(crate) fn plan_election(&mut self, g: &mut Group) {
        if g.failover.is_some() || g.election_at.is_some() {
            return;
        }
        let rank = self.rank(g);
        let jitter = self.rng.between(Duration::ZERO, timing::RANK_STEP / 5);
        let delay = if rank == 0 { Duration::ZERO } else { timing::RANK_STEP * rank + jitter };
        g.election_at = Some((self.now.mono + delay).max(g.election_not_before));
    }

    /// Returns our rank among the reachable sentinels; it differs in each epoch.
    fn rank(&self, g: &Group) -> u32 {
        let mut ids: Vec<RunId> = g.peers.values().filter(|p| p.is_reachable()).map(|p| p.run_id).collect();
        ids.push(self.me);
        ids.sort_unstable();
        let n = ids.len() as u64;
        let mine = ids.iter().position(|id| *id == self.me).unwrap_or(0) as u64;
        u32::try_from((mine + self.epoch.0) % n).unwrap_or(0)
    }

    /// Schedules another election after a random time between `low` and `high`.
    pub(crate) fn retry_election(&mut self, g: &mut Group, low: Duration, high: Duration) {
        let wait = self.rng.between(low, high);
        g.election_not_before = self.now.mono + wait;
        g.election_at = Some(g.election_not_before);
    }

    /// Starts an election if there is still a reason.
    pub(crate) fn run_for_leader(&mut self, g: &mut Group) {
        // A sentinel that abstains cannot vote for itself.
        g.election_at = self.disk.votes.abstains_until;
        if g.failover.is_some() || self.abstains() {
            return;
        }
        // With a failed disk its own vote would not count, and the others would wait for its failover.
        if self.is_failed_over_elsewhere(g) || !self.disk.can_vote() {
            return self.retry_election(g, timing::RANK_STEP * 2, timing::RANK_STEP * 4);
        }
        if g.is_odown() {
            self.start_election(g, Kind::Crash);
        } else if g.unfinished || self.needs_new_epoch(g) {
            self.start_election(g, Kind::Repair);
        } else if self.is_disk_switchover_due(g) {
            self.start_election(g, Kind::DiskFailure);
        } else if g.is_handover_due(self.now.mono) {
            self.start_election(g, Kind::Handover);
        }
    }

    /// Opens a new epoch and requests votes. Our own vote is neither sent nor counted before it is durable,
    /// and the leader does nothing before it is counted; so the others need not wait for our disk.
    pub(crate) fn start_election(&mut self, g: &mut Group, kind: Kind) {
        // Nodes reject an epoch that is not later than the one they have promised.
        let ours = g.nodes.values().filter(|n| !is_foreign_member(g, n, self.me));
        let promised = ours.filter_map(|n| Some(n.report.as_ref()?.status.promised.epoch));
        let promised = promised.filter(|p| self.epoch.may_jump_to(*p)).max().unwrap_or(Epoch::ZERO);
        let floor = self.epoch.max(g.vote.epoch).max(Epoch(g.config_epoch.0)).max(promised);
        let Some(epoch) = common_epoch(floor) else { return self.out_of_epochs() };
        g.election_at = None;
        let electing = self.open_epoch(g, epoch, false);
        g.failover = Some(Failover::new(epoch, kind, Phase::Electing(electing), self.now.mono));
        self.event(g, Level::Warning, "+try-failover", Subject::Group, "");
        self.cast_own_vote(g, epoch);
    }

    /// Continues a failover that an operator requested without a majority, as Redis does. Another leader may
    /// be elected in the same epoch elsewhere, so this continues in an epoch that only this sentinel uses.
    fn proceed_without_majority(&mut self, g: &mut Group) {
        let Some(f) = &g.failover else { return };
        let Some(epoch) = private_epoch(f.epoch, self.me) else { return self.out_of_epochs() };
        let electing = self.open_epoch(g, epoch, true);
        if let Some(f) = &mut g.failover {
            f.elect_again(epoch, electing);
        }
        self.cast_own_vote(g, epoch);
    }

    fn open_epoch(&mut self, g: &Group, epoch: Epoch, alone: bool) -> Electing {
        self.epoch = epoch;
        self.disk.mark_critical();
        self.event_text(Some(g), Level::Warning, "+new-epoch", &epoch.to_string());
        let timeout = self.timing.election_timeout;
        let until = self.now.mono + self.rng.between(timeout, timeout * 2);
        Electing { after: self.disk.next_version(), durable: false, until, alone }
    }

    fn cast_own_vote(&mut self, g: &mut Group, epoch: Epoch) {
        self.vote_for(g, Vote { epoch, leader: Some(self.me) });
        let text = format!("{} {epoch}", self.me);
        self.event_text(Some(g), Level::Warning, "+vote-for-leader", &text);
        self.ask_peers(g);
    }

    pub(crate) fn out_of_epochs(&mut self) {
        self.log(Level::Warning, "The epoch space is used up");
    }

    /// Counts our own votes in this version of the configuration file, which is durable. If the write failed,
    /// those elections are lost.
    pub(crate) fn elections_persisted(&mut self, id: PersistId, ok: bool) {
        let groups: Vec<_> = self.groups.keys().copied().collect();
        for group in groups {
            self.with_group(group, |s, g| {
                let Some(f) = &mut g.failover else { return };
                let Phase::Electing(e) = &mut f.phase else { return };
                if e.durable || e.after > id {
                    return;
                }
                if ok {
                    e.durable = true;
                    s.count_votes(g);
                } else {
                    s.abort_failover(g, "-failover-abort-not-elected");
                    let timeout = s.timing.election_timeout;
                    s.retry_election(g, timeout, timeout * 2);
                }
            });
        }
    }

    /// Counts the votes of the running election.
    pub(crate) fn count_votes(&mut self, g: &mut Group) {
        let Some(f) = &g.failover else { return };
        let (epoch, kind) = (f.epoch, f.kind);
        let Phase::Electing(e) = &f.phase else { return };
        if !e.durable {
            return;
        }
        let votes = 1 + g.peers.values().filter(|p| p.vote == Vote { epoch, leader: Some(self.me) }).count();
        let answered = g.peers.values().filter(|p| p.vote.epoch >= epoch).count();
        let reachable = g.reachable_peers();
        let opposed = votes <= answered;
        // As in Redis an operator's request needs no majority, but it must not override another leader of the
        // same epoch.
        let by_operator = kind.is_ordered() && !opposed && answered >= reachable;
        if votes >= g.votes_needed() || by_operator && e.alone {
            self.elected(g);
        } else if by_operator {
            self.proceed_without_majority(g);
        } else if answered >= reachable && reachable > 0 && opposed {
            // All reachable sentinels have voted.
            self.lose_election(g, timing::RANK_STEP / 2, timing::RANK_STEP * 2);
        }
    }

    fn elected(&mut self, g: &mut Group) {
        self.event(g, Level::Warning, "+elected-leader", Subject::Group, "");
        if self.crash_after_election {
            self.log(Level::Warning, "Simulated failure: crash after election");
            return self.out.push(Output::Exit { status: 99 });
        }
        self.begin_failover(g);
    }

    /// Ends an election that took too long.
    pub(crate) fn election_timed_out(&mut self, g: &mut Group) {
        let ordered = g.failover.as_ref().is_some_and(|f| f.kind.is_ordered());
        let opposed = g.failover.as_ref().is_some_and(|f| {
            g.peers.values().any(|p| p.vote.epoch >= f.epoch && p.vote.leader != Some(self.me))
        });
        let Some(Phase::Electing(e)) = g.failover.as_ref().map(|f| &f.phase) else { return };
        if ordered && e.durable && !opposed {
            return if e.alone { self.elected(g) } else { self.proceed_without_majority(g) };
        }
        let (timeout, wait) = (self.timing.election_timeout, g.back_off());
        if 1 + g.reachable_peers() < g.votes_needed() {
            // Too few sentinels are reachable for any candidate to win.
            g.failed_attempts = g.failed_attempts.saturating_add(1);
        }
        self.lose_election(g, wait, timeout + wait * 2);
    }

    fn lose_election(&mut self, g: &mut Group, low: Duration, high: Duration) {
        let kind = g.failover.as_ref().map(|f| f.kind);
        self.abort_failover(g, "-failover-abort-not-elected");
        if g.is_odown() || g.unfinished || kind.is_some_and(Kind::is_repeated) {
            self.retry_election(g, low, high);
        }
    }

    /// Handles a request for our vote in `epoch`. Grants it if we have not voted in that epoch; the reply
    /// waits for the disk.
    pub(crate) fn vote_asked(
        &mut self,
        g: &mut Group,
        session: SessionId,
        epoch: Epoch,
        candidate: RunId,
        down: bool,
    ) {
        if epoch.0 > g.config_epoch.0 {
            g.vote_asked_at = Some(self.now.mono);
        }
        if epoch > self.epoch && self.epoch.may_jump_to(epoch) {
            self.epoch = epoch;
            self.disk.mark_critical();
            self.event_text(Some(g), Level::Warning, "+new-epoch", &epoch.to_string());
        }
        if self.abstains() {
            return self.reply_vote(session, g, down);
        }
        if g.vote.epoch < epoch && self.epoch <= epoch {
            self.vote_for(g, Vote { epoch, leader: Some(candidate) });
            let text = format!("{candidate} {epoch}");
            self.event_text(Some(g), Level::Warning, "+vote-for-leader", &text);
            if candidate != self.me {
                self.defer_election(g);
            }
        }
        self.reply_vote(session, g, down);
    }

    /// Delays our own election: another sentinel has our vote and may run its failover.
    pub(crate) fn defer_election(&mut self, g: &mut Group) {
        let electing = matches!(g.failover.as_ref().map(|f| &f.phase), Some(Phase::Electing(_)));
        if electing {
            self.abort_failover(g, "-failover-abort-not-elected");
        }
        let wait = (self.timing.election_timeout * 2).max(g.back_off());
        self.retry_election(g, wait, wait * 2);
    }

    /// Resets the back-off and retries soon: a node or sentinel is reachable again, or a node may vote again.
    pub(crate) fn reset_backoff(&mut self, g: &mut Group) {
        if std::mem::take(&mut g.failed_attempts) == 0 || g.failover.is_some() || g.election_at.is_none() {
            return;
        }
        let now = self.now.mono;
        let leader_timeout = self.timing.election_timeout * 2;
        if g.vote_asked_at.is_none_or(|at| now.since(at) >= leader_timeout) {
            self.retry_election(g, timing::RANK_STEP / 2, timing::RANK_STEP * 2);
        }
    }

    /// Returns whether this sentinel has been without a majority of the sentinels for so long that its
    /// configuration may be outdated.
    pub(crate) fn is_view_stale(&self, g: &Group) -> bool {
        let limit = g.settings.stale_view;
        !limit.is_zero() && self.now.mono.since(g.majority_seen) > limit
    }

    /// Updates when a majority of the sentinels was last reachable.
    pub(crate) fn update_majority_seen(&self, g: &mut Group) {
        let others = g.voters() / 2;
        let later = g.peers.values().filter(|p| p.detector.last_ok() > g.majority_seen).count();
        if later < others {
            return;
        }
        let recent: Option<Mono> = if others == 0 {
            Some(self.now.mono)
        } else {
            let mut times: Vec<Mono> = g.peers.values().map(|p| p.detector.last_ok()).collect();
            times.sort_unstable_by(|a, b| b.cmp(a));
            times.get(others - 1).copied()
        };
        if let Some(at) = recent {
            g.majority_seen = g.majority_seen.max(at);
        }
    }
}

/// Epochs come in blocks of this size. The lower half of a block is for elections, which use one after the
/// other. The upper half has one epoch for each sentinel, as long as the first 15 bits of their ids differ.
const EPOCH_BLOCK: u64 = 1 << 16;

/// Returns the next epoch for an election.
fn common_epoch(after: Epoch) -> Option<Epoch> {
    let next = after.next().ok()?;
    if next.0 % EPOCH_BLOCK < EPOCH_BLOCK / 2 { Some(next) } else { next_block(after) }
}

/// Returns the next epoch that only this sentinel uses.
fn private_epoch(after: Epoch, me: RunId) -> Option<Epoch> {
    let id = me.as_bytes();
    let own = u64::from(u16::from_be_bytes([id[0], id[1]])) % (EPOCH_BLOCK / 2);
    Some(Epoch(next_block(after)?.0 + EPOCH_BLOCK / 2 + own))
}

/// Returns the first epoch of a random block among the next 16,384: almost certainly unused, and near enough
/// for the other sentinels to accept it.
pub(crate) fn unused_epoch(after: Epoch, rng: &mut Rng) -> Option<Epoch> {
    next_block(Epoch(after.0.checked_add(rng.below(1 << 14) * EPOCH_BLOCK)?))
}

fn next_block(after: Epoch) -> Option<Epoch> {
    (after.0 / EPOCH_BLOCK + 1)
        .checked_mul(EPOCH_BLOCK)
        .filter(|first| first.checked_add(EPOCH_BLOCK).is_some())
        .map(Epoch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn elections_never_use_private_epochs() {
        let [a, b] = [[0xff; 20], [0x01; 20]].map(RunId::from_bytes);
        assert_eq!(common_epoch(Epoch(0)), Some(Epoch(1)));
        assert_eq!(common_epoch(Epoch(0x7ffe)), Some(Epoch(0x7fff)));
        assert_eq!(common_epoch(Epoch(0x7fff)), Some(Epoch(0x1_0000)));
        assert_eq!(private_epoch(Epoch(1), a), Some(Epoch(0x1_ffff)));
        assert_eq!(private_epoch(Epoch(1), b), Some(Epoch(0x1_8101)));
        assert_eq!(common_epoch(Epoch(0x1_8101)), Some(Epoch(0x2_0000)));
        assert_eq!(private_epoch(Epoch(0x1_ffff), a), Some(Epoch(0x2_ffff)), "later than the one before");
        assert_eq!(common_epoch(Epoch(u64::MAX)), None);
        assert_eq!(private_epoch(Epoch(u64::MAX - 1), a), None);
    }

    #[test]
    fn unused_epoch_starts_a_later_valid_block() {
        let mut rng = Rng::from_seed(1);
        let drawn: Vec<Epoch> = (0..100).filter_map(|_| unused_epoch(Epoch(7), &mut rng)).collect();
        assert_eq!(drawn.len(), 100);
        assert!(drawn.iter().all(|e| e.0 > 7 && e.0 % EPOCH_BLOCK == 0 && Epoch(0).may_jump_to(*e)));
        assert_eq!(unused_epoch(Epoch(u64::MAX), &mut rng), None);
    }
}
