//! Accepts replicas, and forgets them.

use super::Repl;
use super::downstream::Credit;
use crate::clients::session::{Session, SessionKind};
use crate::log::Log;
use crate::output::{LogLevel, Outputs};
use tanist_replication::{LinkId, Sender, Served, SyncDecision, SyncRequest};
use tanist_types::Now;

impl Repl {
    /// Handles a `PSYNC` or `SYNC`; appends the immediate reply to `out`.
    pub(crate) fn attach_replica(
        &mut self,
        log: &mut Log,
        session: &mut Session,
        request: SyncRequest,
        now: Now,
        out: &mut Vec<u8>,
    ) -> SyncDecision {
        let link = LinkId(session.id.0);
        self.replicas.links.link(link, ip_of(&session.peer.addr), now.mono);
        let served = self.served(log);
        let decision = self.replicas.links.psync(link, request, served, now.mono, out);
        if matches!(decision, SyncDecision::Fenced | SyncDecision::NoLog | SyncDecision::Fork) {
            return decision;
        }
        session.kind = SessionKind::Replica;
        self.replicas.credits.insert(link, Credit::default());
        if self.replicas.links.get(link).is_some_and(|l| l.info.keeps_data()) {
            self.election.note_replicas();
            self.note_replica_address(link, now);
            self.track_partners(log, now.mono);
            self.replicas.links.hold(link);
            self.hold_until_saved();
        }
        // The link's first bytes must follow the reply in `out`, so they are sent after this batch.
        self.replicas.send_again();
        log.backlog.note_replicas(true, now.mono);
        self.replicas.refresh_min_replicas(now);
        decision
    }

    /// What this node can send to replicas.
    pub(crate) fn served<'a>(&self, log: &'a Log) -> Served<'a> {
        let sender = if self.is_replica() { Sender::Replica } else { Sender::Primary };
        let (node, identity) = (self.election.durable().node, self.election.durable().log.identity);
        Served {
            epoch: self.election.epoch(),
            sender,
            node,
            identity,
            lineage: &log.lineage,
            backlog: &log.backlog,
            forks_after: (sender == Sender::Primary).then_some(self.copy.loaded_end),
        }
    }

    /// Removes the link of a closed session. Returns whether it was one of a replica.
    pub(crate) fn forget_replica(
        &mut self,
        link: LinkId,
        log: &mut Log,
        now: Now,
        outs: &mut Outputs,
    ) -> bool {
        let Some(gone) = self.replicas.links.remove(link) else { return false };
        self.replicas.credits.remove(&link);
        self.note_replica_gone(gone.address().0, gone.address().1, log, now);
        if gone.phase().is_some() {
            outs.log(
                LogLevel::Notice,
                format!("Replica {}:{} has disconnected.", gone.address().0, gone.address().1),
            );
        }
        let any = self.replicas.links.any_attached() || self.is_replica();
        log.backlog.note_replicas(any, now.mono);
        self.replicas.refresh_min_replicas(now);
        true
    }
}

/// Returns the address without the port.
pub(crate) fn ip_of(addr: &str) -> &str {
    let ip = addr.rsplit_once(':').map_or(addr, |(ip, _)| ip);
    ip.trim_start_matches('[').trim_end_matches(']')
}
