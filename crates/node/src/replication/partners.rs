//! Keeps the stored list of partners current (rule ID8). With quorum commit and in a cluster, other lists name the nodes.

use super::Repl;
use crate::log::Log;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_protocol::Partner;
use tanist_replication::{Address, LinkId, ReplicaLink};
use tanist_types::{Mono, NodeId};

/// A partner is removed after this time without a link.
const PARTNER_ABSENCE: Duration = Duration::from_secs(3600);

/// When each stored partner last had a link, or else when this process first missed it.
#[derive(Debug, Default)]
pub(super) struct LastLinks(BTreeMap<NodeId, Mono>);

/// Returns the node at the other end of a link, if sentinels could promote it.
pub(crate) fn partner_at(link: &ReplicaLink) -> Option<Partner> {
    let (host, port) = link.address();
    let id = link.info.id.as_ref().filter(|_| link.info.keeps_data() && port != 0)?;
    Some(Partner { id: id.node, address: Address { host: host.to_owned(), port } })
}

impl Repl {
    fn has_partners(&self, log: &Log) -> bool {
        !self.settings.is_in_cluster && !self.is_standby() && !log.has_members() && !self.expects_members(log)
    }

    /// Stores the nodes with which this one has a link.
    pub(super) fn track_partners(&mut self, log: &Log, now: Mono) {
        if !self.has_partners(log) || !self.last_seen.has_tanist_sentinel {
            return;
        }
        let upstream = self.role.upstream().filter(|up| up.link.is_streaming());
        let primary = upstream
            .and_then(|up| Some(Partner { id: up.primary_state()?.node, address: up.address.clone() }));
        let replicas = self.replicas.links.attached().filter_map(|(_, link)| partner_at(link));
        let linked = Vec::from_iter(primary.into_iter().chain(replicas));
        // An unknown node at the address of a partner has replaced it, as after the loss of a disk.
        let stored = self.election.durable().contacts.partners.all();
        let unknown = Vec::from_iter(linked.iter().filter(|new| stored.iter().all(|it| it.id != new.id)));
        self.election.retain_partners(|it| unknown.iter().all(|new| new.address != it.address));
        self.election.note_partners(&linked);

        let before = std::mem::take(&mut self.last_seen.partners.0);
        let last_link = |id| before.get(&id).filter(|_| linked.iter().all(|other| other.id != id));
        let stored = self.election.durable().contacts.partners.all().iter();
        self.last_seen.partners.0 = stored.map(|it| (it.id, *last_link(it.id).unwrap_or(&now))).collect();
    }

    /// Removes the partners that have been absent for long. The caller ensures that most sentinels reach this node: if it is cut
    /// off, an absent partner may have replaced it.
    pub(super) fn forget_absent_partners(&mut self, now: Mono) {
        if self.election.is_primary() || self.is_fresh_replica() && !self.is_resuming() {
            let last = &self.last_seen.partners.0;
            self.election
                .retain_partners(|it| last.get(&it.id).is_none_or(|at| now.since(*at) < PARTNER_ABSENCE));
        }
    }

    /// Stores a node of this group that connects while this one is kept idle. A last primary with a new address follows the node
    /// that the sentinels name, and they find it through this entry.
    ///
    /// A replica with priority 0 that has seen no later election is removed instead. It is not the last primary, and may run where
    /// no sentinel reaches it.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn note_connecting_partner(&mut self, link: LinkId) {
        let Some(own) = self.election.sealed_identity().filter(|_| self.last_primary.is_kept_idle()) else {
            return;
        };
        let is_ours =
            |link: &&ReplicaLink| link.info.preconditions.identity.is_some_and(|its| its.group == own.group);
        let Some(link) = self.replicas.links.get(link).filter(is_ours) else { return };
        let Some(partner) = partner_at(link) else { return };
        let accepted = self.election.durable().vote.accepted;
        if link.info.has_priority_zero && link.info.epochs.is_some_and(|(_, its)| its <= accepted) {
            self.election.retain_partners(|it| it.id != partner.id);
        } else {
            self.election.note_partners(&[partner]);
        }
        self.mark_dirty();
    }

    /// Returns the partners for `TANIST STATUS`.
    pub(super) fn reported_partners(&self, log: &Log) -> Vec<Partner> {
        let is_reported = self.has_partners(log) && !self.last_primary.is_found();
        if is_reported { self.election.durable().contacts.partners.all().to_vec() } else { Vec::new() }
    }
}
