//! What a node does for its observers: it sends them the committed part of its log, with a timestamp in each second.

use crate::node::Node;
use crate::output::Outputs;
use tanist_replication::{HeldSlots, LinkId, Observer, Timestamp};
use tanist_types::Now;

impl Node {
    /// OB2: whether this node can determine which of its entries are committed.
    pub(crate) fn admits_observers(&self) -> bool {
        !self.is_replica()
    }

    /// Sends the observers the entries that a reply could reveal now.
    #[cold]
    pub(super) fn serve_observers(&mut self, now: Now, outs: &mut Outputs) {
        let observers = self.repl.replicas.links.observers();
        let has_backup = observers.clone().any(|(_, link)| link.info.observer == Some(Observer::Backup));
        let links: Vec<LinkId> = observers.map(|(id, _)| id).collect();
        if !self.admits_observers() {
            return self.repl.replicas.close(links, outs);
        }
        if has_backup {
            self.log.keep_timestamps();
        }
        let at = self.positions();
        let mut committed = at.rule.map_or(at.end, |rule| rule.up_to);
        if self.repl.needs_confirmation(&self.log) {
            // The rule counts only connected members. A primary that has lost them may soon be lost itself.
            committed = committed.max(self.commit.quorum.highest_committed());
        }
        self.repl.replicas.links.set_committed(committed);
        for link in links {
            self.repl.replicas.send_to_link(link, &self.log, &mut self.stats, now, outs);
        }
    }

    /// Appends a timestamp if a second has begun. Called before each step that can change data or the owner of a slot.
    #[inline]
    pub(crate) fn stamp_log(&mut self, now: Now) {
        if self.log.lacks_timestamp(now) {
            self.append_timestamp(now);
        }
    }

    #[cold]
    fn append_timestamp(&mut self, now: Now) {
        // A pause of clients must leave the offset as it is, so it gets no timestamps and has no writes.
        if !self.pings_replicas() || !self.log.records_changes() {
            return;
        }
        let slots = self.cluster.as_ref().map(|cluster| HeldSlots {
            served: cluster.core.covered_slots(|slot| self.data.slot_len(slot) > 0),
            released: cluster.core.released_slots(),
        });
        self.log.append_timestamp(&Timestamp { second: now.wall().secs(), slots: slots.map(Box::new) });
    }
}
