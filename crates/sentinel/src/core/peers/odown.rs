//! From subjectively to objectively down: asks the other sentinels about a primary that is down for us, and
//! counts their reports.
//!
//! A sentinel that asks "is it down?" considers the primary down, so its request counts as a report too. Two
//! sentinels that detect a failure need not wait for another round of requests.
//!
//! Reports of sentinels that are down for us do not count. Otherwise a sentinel that loses its network would confirm a
//! failure with what others said before, and replace a working primary as soon as it is connected again.

use crate::core::group::{Group, PeerIx, Vote};
use crate::core::links::Awaiting;
use crate::core::{Level, Sentinel, SessionId, Subject, timing};
use std::time::Duration;
use tanist_resp::{Reply, Value};
use tanist_types::{Epoch, Mono, RunId};

impl Sentinel {
    /// Returns how long a report counts.
    pub(crate) fn report_ttl(&self) -> Duration {
        self.timing.ask_period * 5
    }

    /// Returns when the next request to the other sentinels is due; `None` while the primary is up.
    pub(crate) fn ask_due(&self, g: &Group) -> Option<Mono> {
        if !g.primary().detector.down() || g.peers.is_empty() {
            return None;
        }
        let every = if g.is_odown() { self.timing.ask_period } else { timing::ASK_INTERVAL };
        Some(g.asked + every.min(self.timing.ask_period))
    }

    /// Asks all other sentinels whether the primary is down.
    pub(crate) fn ask_peers(&mut self, g: &mut Group) {
        g.asked = self.now.mono;
        let peers: Vec<PeerIx> = g.peers.keys().copied().collect();
        for ix in peers {
            self.ask_peer(g, ix);
        }
    }

    /// Asks one sentinel whether the primary is down, and for its vote if an election of ours is running.
    pub(crate) fn ask_peer(&mut self, g: &mut Group, ix: PeerIx) {
        let now = self.now.mono;
        let addr = &g.primary().addr;
        let ip = addr.shown(false);
        let port = addr.port().to_string();
        let (epoch, me) = match g.failover.as_ref().and_then(|f| f.asks_votes()) {
            Some(epoch) => (epoch, self.me.to_string()),
            None => (self.epoch, "*".to_owned()),
        };
        let epoch = epoch.to_string();
        let Some(p) = g.peers.get_mut(&ix) else { return };
        p.asked = Some(now);
        let args: [&[u8]; 6] = [
            b"SENTINEL",
            b"is-master-down-by-addr",
            ip.as_bytes(),
            port.as_bytes(),
            epoch.as_bytes(),
            me.as_bytes(),
        ];
        self.send(&mut p.link, &args, Awaiting::IsDown);
    }

    /// Handles the reply to `is-master-down-by-addr`: the state of the primary, and a vote.
    pub(crate) fn down_report_received(&mut self, g: &mut Group, ix: PeerIx, value: &Value) {
        let Some([down, leader, epoch]) = value.as_items() else { return };
        let (Some(down), Some(epoch)) = (down.as_int(), epoch.as_int()) else { return };
        let Some(p) = g.peers.get_mut(&ix) else { return };
        p.down_reported_at = (down == 1).then_some(self.now.mono);
        if let Some(leader) = leader.as_str().and_then(|l| l.parse::<RunId>().ok())
            && let Ok(epoch) = u64::try_from(epoch)
        {
            p.vote = Some((Epoch(epoch), leader));
            let line = format!("{} voted for {leader} {epoch}", p.run_id);
            self.log(Level::Verbose, line);
        }
        self.update_odown(g);
        self.count_votes(g);
    }

    /// Handles another sentinel's request about the primary, which counts as a report that it is down.
    pub(crate) fn peer_asked(&mut self, g: &mut Group, ix: PeerIx) {
        if let Some(p) = g.peers.get_mut(&ix) {
            p.down_reported_at = Some(self.now.mono);
        }
        self.update_odown(g);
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
            g.odown_since = Some(self.now.mono);
            let more = format!("#quorum {votes}/{}", g.settings.quorum);
            self.event(g, Level::Warning, "+odown", Subject::Group, &more);
            self.plan_election(g);
        } else if !odown && g.is_odown() {
            g.odown_since = None;
            g.failed_attempts = 0;
            self.event(g, Level::Warning, "-odown", Subject::Group, "");
            if g.failover.is_none() {
                g.election_at = None;
            }
        }
    }

    /// Encodes the reply to `is-master-down-by-addr`.
    pub(crate) fn down_reply(&self, session: SessionId, down: bool, vote: Vote) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut reply = Reply::new(&mut bytes, self.sessions.proto(session));
        reply.array(3);
        reply.int(i64::from(down));
        match vote.leader {
            Some(leader) => {
                reply.bulk(&leader.hex());
                reply.int(i64::try_from(vote.epoch.0).unwrap_or(i64::MAX));
            }
            None => {
                reply.bulk(b"*");
                reply.int(i64::try_from(vote.epoch.0).unwrap_or(i64::MAX));
            }
        }
        bytes
    }
}
