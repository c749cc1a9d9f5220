//! The role of a node in its shard (rules CL1 to CL7 in `docs/internals/invariants.md`).
//!
//! The map and the state file are written separately, and a crash can come between them. So nothing here reacts to a command:
//! [`Node::align_with_shard`] compares the two, and corrects the node.

use super::NewRole;
use crate::cluster::VACANCY;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::ShardRecord;
use std::collections::BTreeSet;
use tanist_cluster::{Member, Place, Primary, group_name};
use tanist_recovery::members::Sizing;
use tanist_recovery::start::Shard;
use tanist_recovery::start::standing::has_log_of_group;
use tanist_replication::{DurableRole, ReplicaInfo};
use tanist_types::{Epoch, HashSlot, LogPos, Now};

/// What a node does with the data of the shard that it leaves.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OldData {
    Kept,
    Deleted,
}

impl Node {
    /// Whether the state file is that of a node which has shared a shard with others.
    pub(crate) fn has_state_of_shard(&self) -> bool {
        self.repl.stored_shard().is_some()
    }

    /// CL2: whether the stored map would take this node out of a shard in which it was no replica. No command does that
    /// to a node with keys.
    pub(crate) fn would_desert_shard(&self, place: &Place) -> bool {
        let stored = self.repl.election.durable();
        let is_other = self.repl.stored_shard().is_some_and(|shard| shard != place.shard);
        is_other && place.primary != Primary::Own && !matches!(stored.role, DurableRole::Replica(_))
    }

    /// Returns the place of this node in its map, for the start.
    pub(super) fn shard_at_start(&self) -> Option<Shard> {
        let cluster = self.cluster.as_ref()?;
        let place = cluster.core.place();
        Some(Shard {
            has_map_file: cluster.found.map,
            is_from_redis: cluster.core.is_migrated(),
            has_had_role: cluster.found.state,
            is_alone: place.is_alone,
            is_primary: place.primary == Primary::Own,
            has_keys: self.data.total_keys() > 0,
            has_keys_of_shard: HashSlot::all()
                .any(|slot| self.data.slot_len(slot) > 0 && cluster.core.is_in_own_shard(slot)),
        })
    }

    /// B7: a primary that has never had a replica keeps no log. Its data must still outrank an empty node in an election.
    pub(super) fn begin_log_of_data(&mut self) {
        let has_data = || self.data.total_keys() > 0 || !self.library_codes().is_empty();
        if self.log.end() == LogPos::ZERO && !self.repl.replicas.links.any_attached() && has_data() {
            self.keep_backlog();
            self.log.append_marker(self.repl.election.durable().group.as_deref());
        }
    }

    /// Gives this node the group and the role that the map has for it, and reports its state to the map.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn align_with_shard(&mut self, now: Now, outs: &mut Outputs) {
        let Some(cluster) = &mut self.cluster else { return };
        // CL2: a restore was meant for the shard that this node was in. Its claim would replace the data of the next one.
        let shard = cluster.core.own().shard;
        if cluster.aligned_shard.replace(shard).is_some_and(|before| before != shard) {
            self.repl.end_claim();
        }
        let Some(cluster) = &self.cluster else { return };
        self.repl.shard =
            if cluster.core.has_stored_shard() { ShardRecord::Stored } else { ShardRecord::Pending };
        // A role lasts until a script has ended.
        if self.repl.shard == ShardRecord::Stored && !self.is_loading() && !self.scripting.is_suspended() {
            let (place, before) = (cluster.core.place(), self.repl.election.newest());
            self.take_place(&place, now, outs);
            if self.repl.election.newest() != before {
                self.after_replication(now, outs);
            }
        }
        let is_recent = !self.is_replica() || !self.repl.copy.freshness.is_of_any_age();
        // CL5: its primary may have gone on for any time without it. With quorum commit, the election finds that out.
        let is_compared = self.repl.expects_members(&self.log);
        let stored = self.repl.election.durable();
        let member = Member {
            needs_confirmed_map: matches!(stored.role, DurableRole::Replica(_))
                || stored.contacts.followed.is_some()
                || !stored.contacts.peers.replicas().is_empty(),
            may_succeed: is_recent || is_compared || self.config.cluster_replica_validity_factor == 0,
            id: stored.node,
            is_primary: !self.is_replica(),
            has_copy: self.has_copy_of_shard(),
            has_keys: self.is_loading() || self.data.total_keys() > 0,
            relies_on_witnesses: self.log.members().is_some_and(|members| members.has_witnesses()),
            members: std::array::from_fn(|at| Some(self.log.members()?.nodes().get(at)?.id)),
            may_shrink: self.log.members().is_some_and(|members| members.sizing() != Sizing::Fixed),
            has_majority: self.commit.quorum.has_settled_majority(),
            offset: self.log.end(),
        };
        if let Some(cluster) = &mut self.cluster {
            cluster.core.observe(member, now);
            cluster.mates = cluster.core.mates();
        }
        let links =
            self.repl.replicas.links.attached().filter(|(_, link)| self.is_forgotten_replica(&link.info));
        self.repl.replicas.close(links.map(|(id, _)| id).collect(), outs);
        self.repl.replicas.set_sync_delay(&self.config, self.is_shard_forming());
    }

    /// Whether a replica claims to be in this shard, but is never elected, so that it must not confirm writes. Quorum commit
    /// counts only its members, and needs this one until it has removed it.
    pub(crate) fn is_forgotten_replica(&self, replica: &ReplicaInfo) -> bool {
        let Some((cluster, id)) = self.cluster.as_ref().zip(replica.id.as_ref()) else { return false };
        cluster.mates.is_complete
            && cluster.core.has_bans()
            && !cluster.mates.ids.contains(&id.node)
            && id.group.as_deref().and_then(tanist_cluster::shard_of_group).is_some()
            && !replica.restores
            && !self.log.has_members()
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn take_place(&mut self, place: &Place, now: Now, outs: &mut Outputs) {
        let (group, is_replica) = (group_name(place.shard), place.primary != Primary::Own);
        // CL2: its epochs and its log would outrank those of the new shard.
        let has_moved = match &self.repl.election.durable().group {
            Some(own) => *own != group,
            None => is_replica && self.data.total_keys() == 0 && !self.repl.claims_group(),
        };
        if has_moved {
            self.quit_shard(OldData::Deleted, now, outs);
        }
        if is_replica || !place.is_alone {
            self.repl.election.join_group(&group);
            self.repl.take_identity_of_shard(place.shard);
        }
        if !is_replica && !place.is_alone && !self.is_replica() {
            self.begin_log_of_data();
        }
        match &place.primary {
            // CL3: a later promise means that an election has replaced that primary, or is about to.
            Primary::Other { epoch, member, address }
                if *epoch >= self.repl.election.durable().vote.promised.epoch
                    && !self.repl.is_following(address)
                    && !self.repl.claims_group() =>
            {
                self.repl.election.follow_in_group(&group, address, *member);
                self.change_role(NewRole::Replica(address.clone()), None, now, outs);
            }
            Primary::Own if place.is_alone && self.is_replica() && self.may_lead_alone() => {
                self.lead_unelected(now, outs)
            }
            Primary::Own | Primary::Other { .. } | Primary::Unknown => {}
        }
    }

    /// Whether no other node can have more of this shard's data, given that the map lists none.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn may_lead_alone(&self) -> bool {
        let stored = self.repl.election.durable();
        let is_map_current = stored.group.is_none()
            || self.cluster.as_ref().is_some_and(|cluster| cluster.core.is_confirmed());
        is_map_current
            && !self.repl.copy.is_broken()
            && self.repl.latest_members(&self.log).is_none_or(|members| {
                // With witnesses, the list may be uncommitted, and they may have elected the node that it omits.
                members.nodes().len() == 1
                    && (members.contains(stored.node) && !members.has_witnesses() || stored.group.is_none())
            })
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn lead_unelected(&mut self, now: Now, outs: &mut Outputs) {
        self.repl.election.enter_group();
        // CL7: without its state file it would begin in epoch 0, which the log of any former replica outranks.
        if let Some(cluster) = &self.cluster {
            self.repl.election.note_past_epoch(cluster.core.shard_epoch());
        }
        self.promote_manually(now, outs);
        self.found_again(outs);
    }

    /// Continues as a new node without a role.
    pub(super) fn quit_shard(&mut self, data: OldData, now: Now, outs: &mut Outputs) {
        self.change_role(NewRole::Fenced, None, now, outs);
        self.repl.end_claim();
        self.repl.replicas.close_all(outs);
        if data == OldData::Deleted {
            if let keys @ 1.. = self.data.total_keys() {
                outs.log(
                    LogLevel::Warning,
                    format!("This node has left its shard, and deletes its copy of the {keys} keys there."),
                );
            }
            self.stats.dirty_since_save += self.data.total_keys() as u64;
            self.repl.copy.forget();
            self.scripting.libraries.flush();
            self.save_after_flush(now, outs);
            self.discard_data(now, outs);
        }
        // The users must outlast a resync from another shard that does not mention them.
        self.forget_settings(|_| true);
        self.log.lineage.set_members(None);
        self.log.lineage.limit_epochs(Epoch::ZERO);
        self.repl.copy.freshness.withhold();
        self.identity.node_id = self.repl.election.quit_group(self.log.end_with_epoch(), &mut self.rng);
    }

    /// Whether quorum commit counts only this node, although its shard has another one.
    pub(crate) fn lacks_second_member(&self) -> bool {
        self.config.quorum_commit.is_required()
            && self.cluster.as_ref().is_some_and(|cluster| cluster.mates.ids.len() > 1)
            && self.log.members().is_none_or(|members| members.nodes().len() < 2)
    }

    /// CL6: whether this is the primary of a new shard, which must not acknowledge writes with one copy. A shard with keys
    /// keeps serving them while it gets its first replica.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn is_shard_forming(&self) -> bool {
        self.lacks_second_member()
            && !self.is_replica()
            && self.data.total_keys() == 0
            && !self.cluster.as_ref().is_some_and(|cluster| cluster.core.is_last_of_shard())
    }

    /// Whether the data of this node is that of its shard, though perhaps not the latest.
    pub(crate) fn has_copy_of_shard(&self) -> bool {
        let (copy, election) = (&self.repl.copy, &self.repl.election);
        let is_own = self
            .cluster
            .as_ref()
            .is_some_and(|cluster| self.repl.stored_shard() == Some(cluster.core.own().shard));
        !self.is_replica()
            || is_own
                && has_log_of_group(election.standing())
                && copy.freshness.is_readable()
                && !copy.is_broken()
    }

    /// Tells the cluster that this node has left its role, or is the primary of an epoch.
    pub(super) fn announce_role(&mut self, was_primary: bool, promoted: Option<Epoch>, now: Now) {
        let former = self.repl.stored_shard();
        let Some(cluster) = &mut self.cluster else { return };
        match promoted {
            // It has been moved to another shard during its election.
            Some(_) if former.is_some_and(|shard| shard != cluster.core.own().shard) => {}
            // B6: a restored replica waits for its election.
            Some(_) if self.repl.claims_group() && !cluster.core.leads() => {}
            Some(epoch) => {
                cluster.vacant_until = None;
                cluster.core.promoted(epoch, now);
            }
            None if was_primary => {
                cluster.vacant_until = Some(now.mono + VACANCY);
                // They may reveal entries that are never committed.
                cluster.outbox = Default::default();
            }
            None => {}
        }
    }

    /// CL4: closes the connections of sentinels that are no longer those of this node's shard.
    pub(crate) fn dismiss_sentinels(&mut self, outs: &mut Outputs) {
        let Some(cluster) = &self.cluster else { return };
        let sessions =
            cluster.logins.iter().filter(|(_, (shard, node))| !cluster.core.admits(*shard, *node, None));
        for session in sessions.map(|(session, _)| *session).collect::<BTreeSet<_>>() {
            self.close_now(session, outs);
        }
    }
}
