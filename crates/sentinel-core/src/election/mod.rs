//! Elects the sentinel that runs a failover, as in Raft: one vote per group and epoch.
//!
//! `schedule` starts an election, this file runs it as the candidate, and `voter` replies to other candidates.
//!
//! A failover that an operator requests needs no majority, but an epoch in which no other sentinel can be the
//! leader. `request` repeats the elections for `ACCEPT-LOSS`.

mod epochs;
mod request;
mod schedule;
mod unwritable;
mod voter;

pub(crate) use epochs::distant_epoch;
pub use epochs::is_private_epoch;
pub(crate) use schedule::Candidacy;
pub(crate) use unwritable::VoteStore;
pub(crate) use voter::Ballot;

use crate::failover::{Abort, Failover, Kind, OwnVote, Phase};
use crate::group::Group;
use crate::monitor::is_left_out;
use crate::{Level, Output, PersistId, Sentinel, Subject, timing};
use epochs::{common_epoch, private_epoch};
use std::time::Duration;
use tanist_protocol::Vote;
use tanist_types::{Epoch, Mono};

/// S-VO3: whether a switchover without a majority could replace a primary that the silent sentinels have elected. With quorum
/// commit, the members prevent that. In a cluster, this includes `FORCE`: only `TAKEOVER` does without a majority.
fn may_overrule_others(g: &Group, f: &Failover, is_embedded: bool) -> bool {
    let silent = g.peers.values().filter(|p| p.vote.epoch < f.epoch).count();
    (matches!(f.kind, Kind::Planned(_)) || is_embedded && f.kind == Kind::Forced)
        && !g.commits_by_quorum()
        && silent > g.voters() / 2
        && g.nodes.values().any(|n| !n.poll.is_fresh(f.since) && !n.is_gone())
}

impl Sentinel {
    /// Opens a new epoch and requests votes. Our own vote is neither sent nor counted before it is durable,
    /// and the leader does nothing before it is counted; so the others need not wait for our disk.
    pub(crate) fn start_election(&mut self, g: &mut Group, kind: Kind) {
        // Nodes reject an epoch that is not later than the one they have promised.
        let ours = g.nodes.values().filter(|n| !is_left_out(g, n, self.me));
        let promised = ours.filter_map(|n| Some(n.report.as_ref()?.status.promised.epoch));
        let promised = promised.filter(|p| self.epoch.may_jump_to(*p)).max().unwrap_or(Epoch::ZERO);
        let floor = self.epoch.max(g.ballot.vote.epoch).max(Epoch(g.config_epoch.0)).max(promised);
        let Some(epoch) = common_epoch(floor) else { return self.out_of_epochs() };
        g.candidacy.at = None;
        g.failover = Some(self.open_epoch(g, epoch, kind, None));
        self.event(g, Level::Warning, "+try-failover", Subject::Group, "");
        if matches!(kind, Kind::Planned(_)) {
            g.nodes.keys().copied().collect::<Vec<_>>().into_iter().for_each(|ix| self.ask_info(g, ix));
        }
        self.cast_own_vote(g, epoch);
    }

    /// Continues a failover that an operator requested without a majority, as Redis does. Another leader may
    /// be elected in the same epoch elsewhere, so this continues in an epoch that only this sentinel uses.
    fn proceed_without_majority(&mut self, g: &mut Group) {
        let Some(f) = &g.failover else { return };
        let Some(epoch) = private_epoch(self.epoch, self.me) else { return self.out_of_epochs() };
        g.failover = Some(self.open_epoch(g, epoch, f.kind, Some(f.since)));
        self.cast_own_vote(g, epoch);
    }

    /// Enters the epoch, and returns a failover with an election in it. `alone_since`: the start of an election without a
    /// majority that this one continues.
    fn open_epoch(&mut self, g: &mut Group, epoch: Epoch, kind: Kind, alone_since: Option<Mono>) -> Failover {
        self.enter_epoch(g, epoch);
        let (now, timeout) = (self.now.mono, g.candidacy.stretch(self.timing.election_timeout));
        let until = now + self.rng.between(timeout, timeout * 2);
        let phase = Phase::Electing {
            own_vote: OwnVote::Saving(self.disk.next_version()),
            alone: alone_since.is_some(),
        };
        Failover::new(epoch, kind, phase, alone_since.unwrap_or(now)..until)
    }

    fn cast_own_vote(&mut self, g: &mut Group, epoch: Epoch) {
        self.vote_for(g, self.me, epoch);
        self.ask_peers(g);
    }

    /// Counts our own votes in this version of the configuration file, which is durable. If the write failed,
    /// those elections are lost.
    pub(crate) fn elections_persisted(&mut self, id: PersistId, ok: bool) {
        self.with_each_group(|s, g| {
            let Some(f) = &mut g.failover else { return };
            let Phase::Electing { own_vote, .. } = &mut f.phase else { return };
            if !matches!(*own_vote, OwnVote::Saving(version) if version <= id) {
                return;
            }
            if ok {
                *own_vote = OwnVote::Durable;
                s.count_votes(g);
            } else {
                s.abort_failover(g, Abort::NotElected);
                let timeout = s.timing.election_timeout;
                s.retry_election(g, timeout, timeout * 2);
            }
        });
    }

    /// Counts the votes of the running election.
    pub(crate) fn count_votes(&mut self, g: &mut Group) {
        let Some(f) = &g.failover else { return };
        let (epoch, kind) = (f.epoch, f.kind);
        let Phase::Electing { own_vote: OwnVote::Durable, alone } = f.phase else { return };
        let votes = 1 + g.peers.values().filter(|p| p.vote == Vote { epoch, leader: Some(self.me) }).count();
        let answered = g.peers.values().filter(|p| p.vote.epoch >= epoch).count();
        let reachable = g.reachable_peers();
        let opposed = votes <= answered;
        // As in Redis an operator's request needs no majority, but it must not override another leader of the
        // same epoch.
        let by_operator = kind.is_ordered()
            && !opposed
            && answered >= reachable
            && (alone || !may_overrule_others(g, f, self.embedded.is_some()));
        if votes >= g.votes_needed() || by_operator && alone {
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
        let Some(f) = &g.failover else { return };
        let Phase::Electing { own_vote, alone } = f.phase else { return };
        let opposed = g.peers.values().any(|p| p.vote.epoch >= f.epoch && p.vote.leader != Some(self.me));
        if f.kind.is_ordered() && own_vote == OwnVote::Durable && !opposed {
            if alone {
                return self.elected(g);
            } else if !may_overrule_others(g, f, self.embedded.is_some()) {
                return self.proceed_without_majority(g);
            }
            let remedy = if self.embedded.is_some() { "TAKEOVER" } else { "A forced failover" };
            let text = format!(
                "Switchover cancelled: most sentinels and a node do not reply, and may have another primary. {remedy} \
                would give up its writes"
            );
            self.log(Level::Warning, text);
        }
        let (timeout, wait) = (self.timing.election_timeout, g.candidacy.back_off());
        if !g.has_enough_voters() {
            // Too few sentinels are reachable for any candidate to win.
            g.candidacy.failed_attempts = g.candidacy.failed_attempts.saturating_add(1);
        } else if !opposed {
            g.candidacy.timeouts += 1;
        }
        self.lose_election(g, wait, timeout + wait * 2);
    }

    fn lose_election(&mut self, g: &mut Group, low: Duration, high: Duration) {
        if self.abort_attempt(g, Abort::NotElected) {
            self.retry_election(g, low, high);
        }
    }
}
