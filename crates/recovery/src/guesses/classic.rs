//! Chooses a replica in a group with Redis or Valkey nodes, which cannot be fenced and report only `INFO`.
//!
//! Our sentinels act on a crash at once, and also replace a primary that has restarted. Those of Redis would see it return, and
//! keep it. So both cases need a replica that is known to be no worse than the primary.

use super::History;
use crate::{Cause, Choice, Merit, Obstacle};
use std::cmp::Reverse;
use std::time::Duration;
use tanist_protocol::{NodeRole, NodeStatus};
use tanist_types::{ReplId, RunId};

/// Seconds by which the loss of a replica's link may precede the failure of its primary, and still be caused by it.
const LINK_SLACK: i64 = 2;

/// A node by its last `INFO`, and by the sentinel's connection to it.
#[derive(Clone, Copy, Debug, Default)]
#[allow(missing_docs)]
pub struct ClassicNode<'a> {
    pub run_id: Option<RunId>,
    pub role: Option<NodeRole>,
    pub priority: u32,
    pub link_up: bool,
    /// Seconds since a replica lost its primary; -1 if it was never connected.
    pub link_down_secs: i64,
    /// The replication id of its last entry, and the one before.
    pub log_ids: [Option<ReplId>; 2],
    pub offset: u64,
    /// The offset of the snapshot with which Redis has started.
    pub loaded_offset: Option<u64>,
    pub is_loading: bool,
    pub has_keys: bool,
    pub is_tanist: bool,
    /// Only a Tanist node has one.
    pub status: Option<&'a NodeStatus>,
    pub is_reachable: bool,
    /// The `INFO` was requested after the failover began, or after the primary restarted.
    pub is_fresh: bool,
    /// It is not known to belong to another group.
    pub is_ours: bool,
    /// The sentinel has seen its current process with a link to a primary.
    pub was_linked: bool,
    /// The sentinel has connected to it only after the failure of the primary.
    pub has_come_back: bool,
}

/// The primary that is being replaced.
#[derive(Clone, Copy, Debug, Default)]
#[allow(missing_docs)]
pub struct FailedPrimary<'a> {
    pub node: ClassicNode<'a>,
    /// For how long it has counted as down.
    pub down_for: Duration,
    /// It has been silent for less than `down_after`, so that the sentinels of Redis would still be waiting.
    pub has_just_failed: bool,
    /// It replies, and counts as down only because it has restarted.
    pub has_returned: bool,
    /// It is a Tanist node that waits for a role.
    pub is_idle: bool,
}

/// All that the choice depends on.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub struct ClassicGroup<'a> {
    pub primary: FailedPrimary<'a>,
    pub replicas: Vec<ClassicNode<'a>>,
    pub history: &'a History,
    pub down_after: Duration,
}

impl ClassicGroup<'_> {
    /// Returns Redis' choice among the permitted replicas: by priority, then most data, then lowest id. If an operator accepts
    /// the loss, the data comes first.
    #[must_use]
    pub fn choose(&self, cause: Cause) -> Choice {
        let accepts_loss = cause == Cause::AcceptLoss;
        let awaits_loading = accepts_loss || cause != Cause::Forced && self.primary.has_just_failed;
        if awaits_loading && self.reachable().any(|n| n.is_loading) {
            return Choice::Refuse(Obstacle::Loading);
        }
        let rank = |n: &ClassicNode<'_>| {
            let (priority, offset) =
                (if accepts_loss { 0 } else { n.priority }, if n.lacks_log() { 0 } else { n.offset });
            let is_doubtful = n.lacks_log() || self.may_be_unrelated(n);
            (is_doubtful, priority, Reverse(offset), !n.has_keys, n.priority == 0, n.priority, n.run_id)
        };
        let has_replied = |n: &ClassicNode<'_>| {
            n.is_reachable && n.is_fresh && n.is_ours && n.role == Some(NodeRole::Replica)
        };
        let replies = self.replicas.iter().enumerate().filter(|(_, n)| has_replied(n));
        let checked = replies.map(|(node, n)| (node, n, self.may_be_promoted(n, cause)));
        match checked.min_by_key(|(_, n, result)| (result.is_err(), rank(n))) {
            Some((node, _, Ok(()))) => {
                Choice::Promote { node, why: Merit::RankedByInfo, gives_up_writes: accepts_loss }
            }
            Some((_, _, Err(obstacle))) => Choice::Refuse(obstacle),
            None => Choice::Refuse(Obstacle::NoReplies),
        }
    }

    /// Returns whether a restarted primary serves again, and no replica that replies would replace it.
    #[must_use]
    pub fn primary_has_recovered(&self) -> bool {
        let FailedPrimary { node, has_returned, is_idle, .. } = self.primary;
        let is_no_rival =
            |n: &ClassicNode<'_>| n.is_fresh && !n.is_loading && (n.priority == 0 || !self.is_no_worse(n));
        has_returned && !is_idle && !node.is_loading && self.reachable().all(is_no_rival)
    }

    /// Returns whether an idle primary has all that its replicas are known to have received from it.
    #[must_use]
    pub fn primary_may_resume(&self, skips_silent_replicas: bool) -> bool {
        let FailedPrimary { node, has_returned, is_idle, .. } = self.primary;
        let is_covered = |n: &ClassicNode<'_>| {
            if !n.is_reachable {
                return skips_silent_replicas;
            }
            let is_ahead = self.was_in_sync(n) && n.offset > node.offset;
            n.is_fresh && !n.is_loading && !is_ahead && !self.primary_lacks_data_of(n)
        };
        is_idle && has_returned && !node.is_loading && self.replicas.iter().all(is_covered)
    }

    /// A replica must have had the log of the group until recently, unless an operator forces the failover.
    ///
    /// A new replica is added, and the primary crashes before the first full resync. The promotion of the empty node would
    /// erase the primary when that returns with its files.
    fn may_be_promoted(&self, n: &ClassicNode<'_>, cause: Cause) -> Result<(), Obstacle> {
        let is_blank = n.status.is_some_and(|status| status.standing.is_blank());
        let max_link_down = self.down_after * 10 + self.primary.down_for + Duration::from_secs(1);
        let is_outdated = u64::try_from(n.link_down_secs).is_ok_and(|secs| secs > max_link_down.as_secs());
        if n.priority == 0 && cause != Cause::AcceptLoss {
            Err(Obstacle::PriorityZero)
        } else if matches!(cause, Cause::Forced | Cause::AcceptLoss) {
            Ok(())
        } else if !n.link_up && is_blank && !self.has_log_of_redis(n) || n.awaits_first_copy() {
            Err(Obstacle::Blank)
        } else if is_outdated || !self.is_no_worse(n) && !self.is_ahead_of_permitted(n) {
            Err(Obstacle::OutOfSync)
        } else {
            Ok(())
        }
    }

    /// A replica replaces a primary that may return only if it is known to be no worse.
    ///
    /// The primary crashes, and restarts with its append-only file a second later. A replica that was cut off for a minute would
    /// lose that minute, although the sentinels of Redis would not even have noticed the crash.
    fn is_no_worse(&self, n: &ClassicNode<'_>) -> bool {
        let primary = &self.primary;
        if !primary.has_returned {
            return !primary.has_just_failed || self.was_in_sync(n);
        }
        let has_copied = n.link_up && n.log_id().is_some() && n.log_id() == primary.node.log_id();
        let has_loaded_more = primary.node.has_log_of(n) && primary.node.loaded() > n.offset;
        self.primary_lacks_data_of(n)
            || self.was_in_sync(n) && (!has_copied || primary.is_idle) && !has_loaded_more
    }

    /// Returns whether a replica has more of the same log than one that may replace a primary that is still down.
    fn is_ahead_of_permitted(&self, n: &ClassicNode<'_>) -> bool {
        let is_behind = |other: &ClassicNode<'_>| n.has_log_of(other) && other.offset < n.offset;
        !self.primary.has_returned
            && self
                .reachable()
                .any(|other| other.priority != 0 && is_behind(other) && self.is_no_worse(other))
    }

    /// Returns whether a replica was in sync until the failure. One that was cut off notices the loss of its link only when it
    /// is back.
    fn was_in_sync(&self, n: &ClassicNode<'_>) -> bool {
        let has_synced = if n.is_tanist { n.was_linked } else { !n.has_never_synced() };
        let is_recent = has_synced && n.link_down_secs <= self.primary.down_for.as_secs() as i64 + LINK_SLACK;
        (n.link_up || is_recent) && !n.has_come_back
    }

    /// Returns whether the primary has loaded less than a replica has.
    fn primary_lacks_data_of(&self, n: &ClassicNode<'_>) -> bool {
        let FailedPrimary { node: own, is_idle, .. } = self.primary;
        let is_longer = n.loaded() > own.offset;
        let has_more = match n.log_id() {
            // A primary that serves has begun a new id, so this replica has copied it.
            Some(id) if Some(id) == own.log_ids[0] => is_idle && is_longer,
            // Redis has that id from its snapshot. A Tanist node has left it, and what the replica has beyond is discarded.
            Some(id) if Some(id) == own.log_ids[1] => !own.is_tanist && is_longer,
            id => {
                let continues = own.log_id().is_some() && n.log_ids[1] == own.log_id();
                // Offsets continue across the ids of a group, but the snapshot of a Redis may be from before them.
                let may_be_older = n.has_never_synced() && !n.is_tanist;
                let is_of_group = !may_be_older && !self.history.rules_out(id);
                is_idle && is_longer && (continues || is_of_group) || n.has_keys && !own.has_keys
            }
        };
        has_more && !own.is_loading
    }

    /// Returns whether the offset of a replica may belong to another log, since Redis can restart at a lower one. The ids of a
    /// node that was never seen as the primary may be older than those of the replica, and show nothing.
    fn may_be_unrelated(&self, n: &ClassicNode<'_>) -> bool {
        self.primary.node.role == Some(NodeRole::Primary)
            && n.has_never_synced()
            && !self.primary.node.has_log_of(n)
    }

    /// Returns whether a node has a replication id of a Redis or Valkey in the group, as after a start with its snapshot.
    fn has_log_of_redis(&self, n: &ClassicNode<'_>) -> bool {
        let mut all = self.replicas.iter().chain([&self.primary.node]);
        !n.lacks_log() && all.any(|other| !other.is_tanist && other.has_log_of(n))
    }

    fn reachable(&self) -> impl Iterator<Item = &ClassicNode<'_>> {
        self.replicas.iter().filter(|n| n.is_reachable)
    }
}

impl ClassicNode<'_> {
    fn log_id(&self) -> Option<ReplId> {
        self.log_ids[0]
    }

    /// Returns whether its log has, or has had, the current id of `other`.
    fn has_log_of(&self, other: &ClassicNode<'_>) -> bool {
        other.log_id().is_some() && self.log_ids.contains(&other.log_id())
    }

    fn loaded(&self) -> u64 {
        self.loaded_offset.unwrap_or(self.offset)
    }

    /// Redis reports the offset 1 without a log, also when it has deleted its data for a snapshot that it cannot load.
    fn lacks_log(&self) -> bool {
        !self.link_up && self.offset <= 1
    }

    /// Returns whether a replica has not been in sync since its start, so that its data can be of any age.
    fn has_never_synced(&self) -> bool {
        !self.link_up && self.link_down_secs < 0
    }

    fn awaits_first_copy(&self) -> bool {
        self.has_never_synced() && self.lacks_log() && !self.has_keys
    }
}
