//! What a primary does for the replicas that reveal only committed data: it confirms their reads, and reports its commits.
//!
//! Rules (`docs/internals/invariants.md`): RR2, RR4.

use crate::node::Node;
use crate::output::Outputs;
use tanist_replication::LinkId;
use tanist_types::{LogPos, Now};

impl Node {
    /// RR4: removes the keys and fields that these replicas have found expired, when and if a read on this node would.
    #[cold]
    pub(crate) fn remove_reported(&mut self, now: Now, outs: &mut Outputs) {
        if !self.is_replica() && (self.is_log_frozen() || self.scripting.is_suspended()) {
            return;
        }
        let reported = std::mem::take(&mut self.memory.reported);
        if !self.is_paused_for_expiry() || self.repl.needs_confirmation(&self.log) {
            let (_, mut remover) = self.remover(outs);
            reported.into_iter().for_each(|one| remover.expire_reported(one, now.wall()));
        }
    }

    /// Sends these replicas the notices that are due.
    pub(crate) fn serve_readers(&mut self, now: Now, outs: &mut Outputs) {
        if self.is_replica() || self.repl.awaits_group(&self.log) {
            return;
        }
        let mut committed =
            if self.log.has_members() { self.commit.quorum.highest_committed() } else { self.log.end() };
        let mut after = None;
        while let Some((link, reader)) = self.repl.replicas.links.next_reader(after) {
            after = Some(link);
            if reader.awaits_commit() {
                committed = committed.max(self.positions().rule.map_or(committed, |rule| rule.up_to));
            }
            let unconfirmed = reader.unconfirmed().filter(|_| self.memory.reported.is_empty());
            let is_confirmed = unconfirmed.is_some_and(|end| self.confirms_role(link, end));
            if !is_confirmed && unconfirmed == Some(self.log.end()) {
                self.request_acks();
            }
            let end = self.log.end();
            let Some(reader) = self.repl.replicas.links.reader_mut(link) else { continue };
            if is_confirmed {
                reader.confirm(end, now.wall());
            }
            reader.note_committed(committed, end);
            if reader.due_at().is_some() {
                self.repl.replicas.send_to_link(link, &self.log, &mut self.stats, now, outs);
            }
        }
    }

    /// RR2: whether no other primary had been elected when a replica sent its request, which arrived with the log at `end`.
    ///
    /// The request is an acknowledgement, so its sender had promised no later epoch. Where these two nodes are a majority, that
    /// is enough. Otherwise others must acknowledge a later entry, as for the reads of the primary itself (Q1).
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn confirms_role(&self, link: LinkId, end: LogPos) -> bool {
        let copies = self.copies();
        let is_settled = self.commit.quorum.highest_committed() >= copies.configured_at;
        !self.repl.needs_confirmation(&self.log)
            || is_settled && copies.decides_with(link)
            || copies.decides_alone()
            || copies.received() > end
    }
}
