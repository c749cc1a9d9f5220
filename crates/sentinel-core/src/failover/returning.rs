//! Groups with Redis or Valkey nodes: what a replica is worth beside a primary that has crashed, and may return.
//!
//! We act on a crash at once, and also replace a primary that is back. The sentinels of Redis would see it return, and keep it.
//! So both need a replica that is known to be no worse.

use crate::Sentinel;
use crate::group::{DataNode, Group, NodeInfo, Role};
use std::time::Duration;
use tanist_protocol::PickPolicy;
use tanist_types::Mono;

/// Seconds by which the loss of a replica's link may precede the failure of its primary, and still be caused by it.
const LINK_SLACK: i64 = 2;
/// Time for which a restarted primary waits for the replicas that do not reply.
const RESUME_WAIT: Duration = Duration::from_secs(3);

/// The primary of a group that is being failed over.
pub(super) struct Failed<'a> {
    g: &'a Group,
    /// For how long it has counted as down.
    pub(super) down_for: Duration,
    /// For how long it has not replied. That is less than `down-after-milliseconds` after a crash or a missed heartbeat.
    silent_for: Duration,
}

impl<'a> Failed<'a> {
    pub(super) fn of(g: &'a Group, now: Mono) -> Failed<'a> {
        let detector = &g.primary().detector;
        let down_for = detector.down_since().map_or(Duration::ZERO, |at| now.since(at));
        Failed { g, down_for, silent_for: now.since(detector.last_ok()) }
    }

    fn info(&self) -> &NodeInfo {
        &self.g.primary().info
    }

    /// Whether a replica may replace it without an operator, or has more of the same log than one that may.
    pub(super) fn admits(&self, n: &DataNode) -> bool {
        let is_behind = |other: &DataNode| {
            other.info.log_id.is_some()
                && [n.info.log_id, n.info.previous_log_id].contains(&other.info.log_id)
                && other.info.offset() < n.info.offset()
        };
        let mut others = self.g.replicas().filter(|other| other.is_reachable() && other.info.priority != 0);
        self.yields_to(n)
            || !self.g.primary().has_returned()
                && others.any(|other| is_behind(other) && self.yields_to(other))
    }

    fn yields_to(&self, n: &DataNode) -> bool {
        let primary = self.g.primary();
        if primary.has_returned() {
            let has_copied = n.info.link_up && n.info.log_id.is_some() && n.info.log_id == self.info().log_id;
            let may_have_more = (!has_copied || primary.is_idle()) && !self.is_ahead_of(&n.info);
            self.lacks_data_of(&n.info) || self.was_followed_by(n) && may_have_more
        } else {
            !self.has_just_failed() || self.was_followed_by(n)
        }
    }

    /// Whether it has been silent for less than `down-after-milliseconds`.
    pub(super) fn has_just_failed(&self) -> bool {
        self.down_for.max(self.silent_for) < self.g.settings.down_after
    }

    /// Whether the offset of a replica may belong to another log: it has not been in sync since its start, and has none of the
    /// primary's replication ids. Redis and Valkey can restart at a lower offset.
    pub(super) fn may_be_unrelated_to(&self, replica: &NodeInfo) -> bool {
        let own = self.info();
        // Unless it was seen as the primary, its ids may be older than those of the replica.
        own.role == Some(Role::Primary)
            && replica.has_never_synced()
            && (replica.log_id.is_none() || ![own.log_id, own.previous_log_id].contains(&replica.log_id))
    }

    /// Whether a node has a replication id of a Redis or Valkey in the group, as after a start with the snapshot of one.
    pub(super) fn has_seen_log_of(&self, n: &DataNode) -> bool {
        let classic = self.g.nodes.values().filter(|other| other.is_redis());
        let mut ids = classic.flat_map(|other| [other.info.log_id, other.info.previous_log_id]);
        !n.info.lacks_log() && n.info.log_id.is_some() && ids.any(|id| id == n.info.log_id)
    }

    /// Whether a replica was in sync until the failure.
    fn was_followed_by(&self, n: &DataNode) -> bool {
        // Earlier versions of Tanist count the time without a link from their start.
        let has_synced = if n.is_tanist() { n.linked_run == n.run_id } else { !n.info.has_never_synced() };
        let is_recent = has_synced && n.info.link_down_secs <= self.down_for.as_secs() as i64 + LINK_SLACK;
        // One that was cut off notices the loss of its link only when it is back.
        let failed_at = self.g.primary().detector.down_since();
        let has_come_back = n.cmd.up_since().zip(failed_at).is_some_and(|(up, failed)| up > failed);
        (n.info.link_up || is_recent) && !has_come_back
    }

    /// Whether it has loaded more of the log that a replica has.
    fn is_ahead_of(&self, replica: &NodeInfo) -> bool {
        let own = self.info();
        replica.log_id.is_some()
            && [own.log_id, own.previous_log_id].contains(&replica.log_id)
            && own.loaded_offset.unwrap_or(own.offset()) > replica.offset()
    }

    /// Whether it has loaded less than a replica has.
    fn lacks_data_of(&self, replica: &NodeInfo) -> bool {
        let (own, is_idle) = (self.info(), self.g.primary().is_idle());
        let is_longer = replica.loaded_offset.unwrap_or(replica.offset()) > own.offset();
        let has_more = match replica.log_id {
            // A primary that serves has begun a new id, so this replica has copied it.
            Some(id) if Some(id) == own.log_id => is_idle && is_longer,
            // Redis has that id from its snapshot. A Tanist node has left it, and what the replica has beyond is discarded.
            Some(id) if Some(id) == own.previous_log_id => own.tanist_version.is_none() && is_longer,
            id => {
                let continues = own.log_id.is_some() && replica.previous_log_id == own.log_id;
                // Offsets continue across the ids of a group, but the snapshot of a Redis may be from before them.
                let may_be_older = replica.has_never_synced() && replica.tanist_version.is_none();
                let is_of_group = !may_be_older && !self.g.history.rules_out(id);
                is_idle && is_longer && (continues || is_of_group) || replica.has_keys && !own.has_keys
            }
        };
        has_more && !own.loading
    }

    /// Whether it serves again, and all replicas that reply have shown since then that they are no better.
    pub(super) fn has_recovered(&self) -> bool {
        let primary = self.g.primary();
        let is_no_rival = |n: &DataNode| {
            n.poll.is_fresh(primary.run_since)
                && !n.info.loading
                && (n.info.priority == 0 || !self.yields_to(n))
        };
        let mut replying = self.g.replicas().filter(|n| n.is_reachable());
        primary.has_returned() && !primary.is_idle() && !self.info().loading && replying.all(is_no_rival)
    }

    /// Whether it is a Tanist node that waits for its role, and has all that its replicas are known to have got from it.
    pub(super) fn may_resume(&self, since: Mono, now: Mono) -> bool {
        let (g, primary) = (self.g, self.g.primary());
        let has_waited = g.outage.idle_since.is_some_and(|at| now.since(at) >= RESUME_WAIT);
        let is_covered = |n: &DataNode| {
            let is_ahead = self.was_followed_by(n) && n.info.offset() > self.info().offset();
            match n.is_reachable() {
                true => {
                    n.poll.is_fresh(since) && !n.info.loading && !(is_ahead || self.lacks_data_of(&n.info))
                }
                false => has_waited && g.pick_policy() != PickPolicy::Majority,
            }
        };
        primary.is_idle() && primary.may_respond() && !self.info().loading && g.replicas().all(is_covered)
    }
}

impl Sentinel {
    /// Stops counting a restarted primary as down once no replica would replace it.
    pub(crate) fn check_returned_primary(&mut self, g: &mut Group) {
        if g.failover.is_none()
            && g.nodes.values().any(DataNode::is_redis)
            && Failed::of(g, self.now.mono).has_recovered()
        {
            g.primary_mut().detector.set_evidence(None);
            self.update_node_state(g, g.primary);
        }
    }
}
