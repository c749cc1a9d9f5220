//! B11: keeps a restored node from acknowledging writes while the other members could elect one of themselves.
//!
//! The restored node is the only member of its new list, so its majority does not overlap with one of the former list.

use super::Repl;
use crate::output::{LogLevel, Outputs};
use std::time::Duration;
use tanist_replication::{Member, Members, ReplicaLink};
use tanist_types::{LogPos, Mono, Now};

/// Time in which the former members must connect. They may be gone for good, which may be the reason for the restore.
const PATIENCE: Duration = Duration::from_secs(30);

/// How long this process still waits for former members that are not connected.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Patience {
    /// The time begins when it is the primary.
    #[default]
    Unused,
    Until(Mono),
    Over,
}

/// Whether this link comes from the member, or from a new node in its place.
fn is_link_of(link: &ReplicaLink, member: &Member) -> bool {
    let is_in_place = member.address.as_ref().is_some_and(|at| link.address() == (at.host.as_str(), at.port));
    link.info.keeps_data() && (is_in_place || link.info.id.as_ref().is_some_and(|id| id.node == member.id))
}

impl Repl {
    /// Whether writes wait for the copies.
    pub(crate) fn awaits_copies(&self) -> bool {
        self.election.durable().awaits_copies(self.settings.is_in_cluster)
    }

    /// When the wait ends, unless enough members are copying.
    pub(super) fn copies_deadline(&self) -> Option<Mono> {
        if let Patience::Until(at) = self.restore.patience { Some(at) } else { None }
    }

    /// Whether the former members are a majority without this node, and without those that have such a link.
    fn could_elect_without(&self, former: &Members, counts: impl Fn(&ReplicaLink) -> bool) -> bool {
        let is_out = |member: &Member| {
            let mut links = self.replicas.links.attached();
            member.id == self.election.durable().node
                || links.any(|(_, link)| counts(link) && is_link_of(link, member))
        };
        former.is_majority(|id| former.nodes().iter().any(|m| m.id == id && !is_out(m)), |_| true)
    }

    /// Ends the wait when the members without the restored data are no majority, or do not come.
    pub(crate) fn track_copies(&mut self, now: Now, outs: &mut Outputs) {
        let Some(former) = &self.election.durable().restore.former_members else {
            self.restore.patience = Patience::Unused;
            return;
        };
        self.restore.patience = match self.restore.patience {
            _ if self.is_replica() => Patience::Unused,
            Patience::Unused => Patience::Until(now.mono + PATIENCE),
            Patience::Until(at) if at <= now.mono => Patience::Over,
            running => running,
        };
        // R1, B3: once its new log counts, the former data of a member cannot get a vote, not even after a crash.
        let has_copy =
            |link: &ReplicaLink| link.acked().counted.unwrap_or(link.acked().received) > LogPos::ZERO;
        let is_copied = !self.could_elect_without(former, has_copy);
        let warning = if self.is_fresh_replica() {
            Some(
                "This node follows another primary, although the members had not copied its restored data. Check the \
                 data, and repeat the restore if necessary",
            )
        } else if is_copied {
            None
        } else if self.restore.patience == Patience::Over && self.could_elect_without(former, |_| true) {
            self.awaits_copies().then_some(
                "The former members have not copied the restored data, so this node accepts writes alone. If they \
                 still run and elect another primary, these writes are lost",
            )
        } else {
            return;
        };
        warning.into_iter().for_each(|text| outs.log(LogLevel::Warning, text));
        self.election.note_former_members(None);
        self.restore.patience = Patience::Unused;
        outs.release_paused();
    }
}
