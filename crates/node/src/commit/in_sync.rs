//! When a primary with witnesses stops waiting for a replica, and when it waits for it again (rule WI6 in
//! `docs/internals/invariants.md`).
//!
//! The primary measures a replica in rounds. Each begins with the end of the log at that time, and ends when the replica
//! has stored that much. So a replica whose disk is stuck is dropped like one that is gone, although it is connected.
//! So is one that stays much slower than the primary (PA5).

use super::positions::{Copies, counted, node_of};
use super::quorum::SILENCE;
use super::slow_members::{Arrival, Transit};
use std::time::Duration;
use tanist_replication::Members;
use tanist_types::{LogPos, Mono, NodeId};

/// Time that a replica has to connect to a new primary, before it is dropped.
const JOIN: Duration = Duration::from_secs(1);
/// A dropped replica is added again when it ends a round within this time.
const CAUGHT_UP: Duration = Duration::from_millis(500);
/// A replica is dropped if writes have waited for so long, and it has sent nothing. One that lags or is busy gets [`SILENCE`].
pub(super) const MUTE: Duration = Duration::from_millis(350);

/// The progress of the replicas that are members.
#[derive(Debug, Default)]
pub(crate) struct InSync {
    /// Until then no replica is dropped: it may still be connecting to this new primary, or its messages may be unread.
    joining_until: Mono,
    /// The end of the last pause of this process, in which it has read no replies.
    pub(super) listens_since: Mono,
    rounds: Vec<Round>,
    /// The link to the other one of two data nodes.
    transit: Option<(NodeId, Transit)>,
    /// PA4: the members whose disks are much slower than those of the majority. This node may be among them.
    pub(crate) slow_disks: Vec<NodeId>,
    /// While writes wait for this node's disk: the end of its own copy, and since when that has not moved.
    held_up: Option<(LogPos, Mono)>,
}

#[derive(Clone, Copy, Debug)]
struct Round {
    node: NodeId,
    goal: LogPos,
    since: Mono,
}

/// How a replica keeps up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Pace {
    /// It is not connected, or has not stored anything for too long.
    Lost,
    /// It has not replied for [`MUTE`].
    Mute,
    Following,
    CaughtUp,
}

impl InSync {
    /// The state of a new primary.
    pub(super) fn new(now: Mono) -> InSync {
        InSync { joining_until: now + JOIN, ..InSync::default() }
    }

    /// Drops no replica before that time.
    pub(super) fn wait_until(&mut self, until: Mono) {
        self.joining_until = self.joining_until.max(until);
    }

    /// Returns the list with other nodes in sync, if that is due. This need not wait for earlier changes.
    /// If the primary `needs_replica`, a drop would only turn waiting writes into errors.
    pub(crate) fn next_members(
        &mut self,
        copies: Copies<'_>,
        needs_replica: bool,
        now: Mono,
    ) -> Option<Members> {
        let members = copies.members().filter(|members| members.has_witnesses())?;
        // WI7: an election can choose the dropped node, if the other one has taken part.
        if members.dropped() == Some(copies.own.node) {
            return Some(members.with_dropped(None));
        }
        self.rounds.retain(|round| members.contains(round.node));
        // Without the witnesses the drop would not be committed, and might only keep the replica from being elected.
        let may_drop = members.dropped().is_none()
            && now >= self.joining_until
            && members.most_witnesses(|id| copies.is_witness_present(id, now));
        let mut replicas = members.nodes().iter().map(|member| member.id).filter(|id| *id != copies.own.node);
        replicas.find_map(|node| match self.measure(node, copies, needs_replica, now) {
            Pace::Lost if may_drop => Some(members.with_dropped(Some(node))),
            _ if !needs_replica && self.is_slow(node, copies) => {
                may_drop.then(|| members.with_dropped(Some(node)))
            }
            Pace::Mute if may_drop && !needs_replica => Some(members.with_dropped(Some(node))),
            Pace::CaughtUp if members.dropped() == Some(node) => Some(members.with_dropped(None)),
            _ => None,
        })
    }

    /// Records whether writes wait for this node's disk while a replica could take over. They do if its file `is_slow`,
    /// and with two data nodes also if the replica has stored more.
    pub(crate) fn watch_own_disk(&mut self, copies: Copies<'_>, is_slow: bool, now: Mono) {
        let needs_both = copies.members().is_some_and(|all| all.has_witnesses() && all.dropped().is_none());
        let mut stored = copies.replicas.online().map(|(_, link)| counted(link.acked(), copies.syncs));
        let waits_at = match is_slow {
            true => (stored.next().is_some() && !copies.is_only_copy()).then_some(LogPos::ZERO),
            false => (needs_both && stored.any(|end| end > copies.counted)).then_some(copies.counted),
        };
        let last = self.held_up.filter(|(end, _)| is_slow || Some(*end) == waits_at);
        self.held_up = waits_at.map(|end| (end, last.map_or(now, |(_, since)| since)));
    }

    /// Whether this node's disk has held up all commits for so long that the replica should take over.
    pub(crate) fn is_own_disk_stuck(&self, now: Mono) -> bool {
        self.held_up.is_some_and(|(_, since)| now.since(since) >= SILENCE) && now >= self.joining_until
    }

    /// PA5: whether writes would be much slower with this replica than without it.
    pub(super) fn is_slow(&self, node: NodeId, copies: Copies<'_>) -> bool {
        self.slow_disks.contains(&node) && copies.counts_disk_of(node)
            || self.transit.is_some_and(|(id, transit)| id == node && transit.is_thin)
    }

    fn measure_link(&mut self, node: NodeId, copies: Copies<'_>, now: Mono) {
        self.transit.take_if(|(id, _)| *id != node);
        let link = copies.link_to(node).filter(|_| copies.is_present(node, now));
        let arrival = link.map(|link| Arrival { received: link.acked().received, busy_at: link.busy_at });
        let (_, transit) = self.transit.get_or_insert((node, Transit::default()));
        transit.measure(arrival, copies.end, copies.unread_since.unwrap_or(now));
    }

    fn measure(&mut self, node: NodeId, copies: Copies<'_>, needs_replica: bool, now: Mono) -> Pace {
        self.measure_link(node, copies, now);
        let last = self.rounds.extract_if(.., |round| round.node == node).next();
        if !copies.is_present(node, now) {
            return Pace::Lost;
        }
        let links = || copies.replicas.online().filter(|(_, link)| node_of(link) == Some(node));
        let stored = links().map(|(_, link)| counted(link.acked(), copies.syncs)).max().unwrap_or_default();
        let next = Round { node, goal: copies.end, since: now };
        let mut round = last.unwrap_or(next);
        // Writes could not continue without it, so they wait for as long as it is busy.
        if needs_replica && let Some(at) = links().filter_map(|(_, link)| link.busy_at).max() {
            round.since = round.since.max(at);
        }
        let (has_ended, time) = (stored >= round.goal, copies.silence(round.since, now));
        self.rounds.push(if has_ended { next } else { round });
        match has_ended {
            true if time < CAUGHT_UP => Pace::CaughtUp,
            false if time >= SILENCE => Pace::Lost,
            false
                if time >= MUTE
                    && copies
                        .last_seen(node)
                        .is_some_and(|at| copies.silence(at.max(self.listens_since), now) >= MUTE) =>
            {
                Pace::Mute
            }
            _ => Pace::Following,
        }
    }
}
