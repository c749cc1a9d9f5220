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

/// The former members of a restored group, while they have a majority with the former data.
#[derive(Debug)]
pub(super) struct AwaitedCopies {
    former: Members,
    /// After this time, only the members that are copying are waited for.
    until: Option<Mono>,
}

/// Whether this link comes from the member, or from a new node in its place.
fn is_link_of(link: &ReplicaLink, member: &Member) -> bool {
    let is_in_place = member.address.as_ref().is_some_and(|at| link.address() == (at.host.as_str(), at.port));
    link.info.keeps_data() && (is_in_place || link.info.id.as_ref().is_some_and(|id| id.node == member.id))
}

impl Repl {
    /// Begins to wait for these members. An earlier restore has left only this node in the list, so its wait continues.
    pub(super) fn await_copies(&mut self, former: Option<Members>, now: Now) {
        let former = self.restore.awaited.take().map(|awaited| awaited.former).or(former);
        self.restore.awaited =
            former.map(|former| AwaitedCopies { former, until: Some(now.mono + PATIENCE) });
    }

    /// Whether writes wait for the copies. Without sentinels, nobody would elect a former member.
    pub(crate) fn awaits_copies(&self) -> bool {
        self.restore.awaited.is_some()
            && (self.stored_shard().is_some() || !self.election.durable().peers.sentinels().is_empty())
    }

    /// When the wait ends, unless a member is copying.
    pub(super) fn copies_deadline(&self) -> Option<Mono> {
        self.restore.awaited.as_ref()?.until
    }

    /// Ends the wait when the members without the restored data are no majority, or do not come.
    pub(crate) fn track_copies(&mut self, now: Now, outs: &mut Outputs) {
        let Some(awaited) = &mut self.restore.awaited else { return };
        awaited.until.take_if(|until| *until <= now.mono);
        let (former, own) = (&awaited.former, self.election.durable().node);
        let would_elect_without = |counts: fn(&ReplicaLink) -> bool| {
            let is_out = |member: &Member| {
                let mut links = self.replicas.links.attached();
                member.id == own || links.any(|(_, link)| counts(link) && is_link_of(link, member))
            };
            former.is_majority(|id| former.nodes().iter().any(|m| m.id == id && !is_out(m)), |_| true)
        };
        // R1: a member has stored that its former data does not count before it acknowledges anything.
        let is_open = would_elect_without(|link| link.acked().received > LogPos::ZERO);
        if is_open && (awaited.until.is_some() || !would_elect_without(|_| true)) {
            return;
        }
        if is_open && self.awaits_copies() {
            let text = "The former members have not copied the restored data, so this node accepts writes alone. If they \
                        still run and elect another primary, these writes are lost";
            outs.log(LogLevel::Warning, text);
        }
        self.restore.awaited = None;
        outs.release_paused();
    }

    /// Ends the wait, because this node is to copy another one.
    pub(crate) fn stop_awaiting_copies(&mut self, outs: &mut Outputs) {
        if self.restore.awaited.take().is_some() {
            let text = "This node follows another primary before the members have copied its restored data. Check the data, \
                        and repeat the restore if necessary";
            outs.log(LogLevel::Warning, text);
        }
    }
}
