//! From subjectively to objectively down: asks the other sentinels about a primary that is down for us, and
//! counts their reports.
//!
//! A sentinel that asks "is it down?" considers the primary down, so its request counts as a report too. Two
//! sentinels that detect a failure need not wait for another round of requests.
//!
//! Reports of sentinels that are down for us do not count. Otherwise a sentinel that loses its network would confirm a
//! failure with what others said before, and replace a working primary as soon as it is connected again.

use crate::group::{Group, PeerIx};
use crate::links::{Addr, Awaiting};
use crate::{Level, Sentinel, SessionId, Subject, timing};
use std::time::Duration;
use tanist_protocol::{DownReply, DownRequest, Vote, is_connection_of};
use tanist_resp::Value;
use tanist_types::{Mono, RunId};

impl Sentinel {
    /// Returns how long a report counts.
    pub(crate) fn report_ttl(&self) -> Duration {
        self.timing.ask_period * 5
    }

    /// Returns when the next request to the other sentinels is due; `None` while the primary is up and no election runs.
    pub(crate) fn ask_due(&self, g: &Group) -> Option<Mono> {
        // A voter whose disk is slow first replies without its vote.
        let awaits_votes =
            g.candidacy.timeouts > 0 && g.failover.as_ref().is_some_and(|f| f.asks_votes().is_some());
        if !(g.primary().detector.down() || awaits_votes) || g.peers.is_empty() {
            return None;
        }
        let every = if g.is_odown() && !awaits_votes { self.timing.ask_period } else { timing::ASK_INTERVAL };
        Some(g.peers_asked + every.min(self.timing.ask_period))
    }

    /// Asks all other sentinels whether the primary is down.
    pub(crate) fn ask_peers(&mut self, g: &mut Group) {
        g.peers_asked = self.now.mono;
        let peers: Vec<PeerIx> = g.peers.keys().copied().collect();
        for ix in peers {
            self.ask_peer(g, ix);
        }
    }

    /// Asks one sentinel whether the primary is down, and for its vote if an election of ours is running.
    pub(crate) fn ask_peer(&mut self, g: &mut Group, ix: PeerIx) {
        let election = g.failover.as_ref().and_then(|f| f.asks_votes());
        let request = DownRequest {
            primary: Some(g.primary().addr.announced(false)),
            epoch: election.unwrap_or(self.epoch),
            candidate: election.map(|_| self.me),
        };
        if election.is_some() {
            // A sentinel that has refused to report its id may have got that permission since.
            self.identify_peer(g, ix);
        }
        if election.is_some() && g.nodes.values().any(|n| !n.is_reachable()) {
            self.ask_about_quorum_commit(g, ix);
        }
        if let Some(p) = g.peers.get_mut(&ix) {
            self.send(&mut p.link, &request.words(), Awaiting::IsDown);
        }
    }

    /// Handles the reply to [`Sentinel::ask_peer`]: the state of the primary, and a vote.
    pub(crate) fn down_report_received(&mut self, g: &mut Group, ix: PeerIx, value: &Value) {
        self.sentinel_spoke(g);
        let (Some(reply), Some(p)) = (DownReply::parse(value), g.peers.get_mut(&ix)) else { return };
        p.down_reported_at = reply.is_down.then_some(self.now.mono);
        if let Some(leader) = reply.vote.leader {
            p.vote = reply.vote;
            self.log(Level::Verbose, format!("{} voted for {leader} {}", p.run_id, p.vote.epoch));
        }
        self.update_odown(g);
        self.count_votes(g);
    }

    /// Handles another sentinel's request, and replies to it. Returns false if no group has that primary, or the
    /// candidate is excluded.
    ///
    /// The request counts as a report for all groups with that primary. The group with the latest vote replies; if the
    /// sender gets our vote, all of them wait for its failover.
    pub(crate) fn peer_asked(&mut self, session: SessionId, request: &DownRequest) -> bool {
        let DownRequest { primary: Some(primary), epoch, candidate } = request else { return false };
        let groups = self.groups_at(&Addr::new(&primary.host, primary.port));
        let Some((first, others)) = groups.split_first() else { return false };
        if candidate.is_some_and(|id| groups.iter().any(|g| self.groups[g].excludes(id))) {
            return false;
        }
        let name = self.sessions.all.get(&session).map(|s| s.name.clone()).unwrap_or_default();
        let is_sender = |id| candidate.map_or_else(|| is_connection_of(&name, id), |sender| sender == id);
        self.with_group(*first, |s, g| {
            s.record_report(g, is_sender);
            let down = g.primary().detector.down() && !s.in_tilt();
            match candidate {
                Some(id) => s.vote_asked(g, session, *epoch, *id, down),
                None => s.reply_down(session, down),
            }
        });
        let (vote, asked_at) = (self.groups[first].ballot.vote, self.groups[first].ballot.asked_at);
        let is_granted =
            candidate.is_some_and(|id| id != self.me && vote == Vote { epoch: *epoch, leader: Some(id) });
        for id in others {
            self.with_group(*id, |s, g| {
                s.record_report(g, is_sender);
                g.ballot.asked_at = g.ballot.asked_at.max(asked_at);
                if is_granted {
                    s.defer_election(g);
                }
            });
        }
        true
    }

    fn record_report(&mut self, g: &mut Group, is_sender: impl Fn(RunId) -> bool) {
        self.sentinel_spoke(g);
        if let Some(p) = g.peers.values_mut().find(|p| is_sender(p.run_id)) {
            p.down_reported_at = Some(self.now.mono);
            self.update_odown(g);
        }
    }

    /// Removes the reports that may be about an earlier failure, when the primary has just become down for us. A sentinel for
    /// which it is still down says so in its reply.
    pub(crate) fn drop_earlier_reports(&mut self, g: &mut Group) {
        for p in g.peers.values_mut() {
            p.down_reported_at.take_if(|at| self.now.mono.since(*at) > timing::ASK_INTERVAL * 2);
        }
    }

    /// Removes expired reports.
    pub(crate) fn expire_reports(&mut self, g: &mut Group) {
        let (now, life) = (self.now.mono, self.report_ttl());
        for p in g.peers.values_mut() {
            if p.down_reported_at.is_some_and(|at| now.since(at) >= life) {
                p.down_reported_at = None;
            }
        }
        self.update_odown(g);
    }

    /// Updates whether the primary is objectively down.
    pub(crate) fn update_odown(&mut self, g: &mut Group) {
        let sdown = g.primary().detector.down();
        let reports = g.peers.values().filter(|p| p.down_reported_at.is_some() && !p.detector.down());
        let votes = 1 + reports.count();
        let odown = sdown && votes >= g.settings.quorum as usize;
        if odown && !g.is_odown() {
            g.outage.odown_since = Some(self.now.mono);
            let more = format!("#quorum {votes}/{}", g.settings.quorum);
            self.event(g, Level::Warning, "+odown", Subject::Group, &more);
            self.plan_election(g);
        } else if !odown && g.is_odown() {
            (g.outage.odown_since, g.outage.reelected_at) = (None, None);
            g.candidacy.failed_attempts = 0;
            self.event(g, Level::Warning, "-odown", Subject::Group, "");
            if g.failover.is_none() {
                g.candidacy.at = None;
            }
        }
    }
}
