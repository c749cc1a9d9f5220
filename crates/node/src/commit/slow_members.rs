//! Finds the members that are much slower than the others, by their disks or their links.
//!
//! Rules (`docs/internals/invariants.md`): PA4, PA5. Design: `2027-01-09-pace-of-the-majority.md` among the decisions.

use super::positions::{Copies, node_of};
use std::time::Duration;
use tanist_replication::{ReplicaLink, SyncTimes};
use tanist_types::{LogPos, Mono, NodeId};

/// A round on a thin link takes at least this long, which is more than a round trip between continents.
const SLOW_ROUND: Duration = Duration::from_millis(300);
/// It also carries fewer bytes than this in each millisecond. A bulk load makes long rounds too, but carries more.
const MIN_BYTES_PER_MS: u64 = 1_000;
/// A link is thin when its slow rounds outweigh the others by this time, and until the others have made up for that.
const MAX_STRAIN: Duration = Duration::from_secs(3);

impl<'a> Copies<'a> {
    /// PA4: returns the members whose disks are much slower than those of a majority without them. The witnesses complete that
    /// majority, and `own` are the times of this node.
    pub(crate) fn slow_disks(&self, own: Option<SyncTimes>, now: Mono) -> Vec<NodeId> {
        let Some(members) = self.members() else { return Vec::new() };
        let times = |id: NodeId| match id == self.own.node {
            true => own,
            false => self.link_to(id).filter(|_| self.is_present(id, now))?.syncs,
        };
        let needed = (members.majority() - usize::from(members.has_witnesses())).max(1);
        let is_slow = |id: &NodeId| {
            let others = members.in_sync().filter(|other| other != id).filter_map(times);
            times(*id).is_some_and(|it| others.filter(|other| it.is_outpaced_by(*other)).count() >= needed)
        };
        members.nodes().iter().map(|member| member.id).filter(is_slow).collect()
    }

    /// Returns the latest link on which a node receives the log.
    pub(super) fn link_to(&self, id: NodeId) -> Option<&'a ReplicaLink> {
        let links = self.replicas.online().map(|(_, link)| link).filter(|link| node_of(link) == Some(id));
        links.max_by_key(|link| link.last_heard())
    }
}

/// Whether the link to one replica is too thin for the writes. It is measured in rounds: each begins with the end of the log
/// at that time, and ends when the replica has received that much.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Transit {
    round: Option<Round>,
    strain: Duration,
    pub(super) is_thin: bool,
}

#[derive(Clone, Copy, Debug)]
struct Round {
    from: LogPos,
    goal: LogPos,
    since: Mono,
    /// It was found unfinished after [`SLOW_ROUND`].
    is_late: bool,
}

/// The primary's record of a connected replica.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    pub(super) received: LogPos,
    /// A replica that reports being busy is slow because of its commands.
    pub(super) busy_at: Option<Mono>,
}

impl Transit {
    /// Records how much of a log that ends at `end` has arrived; `None` while the replica is absent.
    pub(super) fn measure(&mut self, arrival: Option<Arrival>, end: LogPos, now: Mono) {
        let last = self.round.take();
        let Some(Arrival { received, busy_at }) = arrival else { return };
        let next = Round { from: received, goal: end, since: now, is_late: false };
        let mut round = last.unwrap_or(next);
        let (has_ended, time) = (received >= round.goal, now.since(round.since));
        round.is_late |= !has_ended && time >= SLOW_ROUND;
        let carries_little =
            received.0.saturating_sub(round.from.0) < MIN_BYTES_PER_MS * time.as_millis() as u64;
        let strain = match round.is_late && carries_little && busy_at.is_none_or(|at| at < round.since) {
            true => (self.strain + time).min(MAX_STRAIN),
            false if has_ended => self.strain.saturating_sub(time),
            false => self.strain,
        };
        self.is_thin = strain == MAX_STRAIN || self.is_thin && !strain.is_zero();
        if has_ended {
            self.strain = strain;
        }
        self.round = Some(if has_ended { next } else { round });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A link whose rounds are measured ten times a second.
    #[derive(Default)]
    struct Link {
        transit: Transit,
        millis: u64,
        end: u64,
    }

    impl Link {
        /// Carries `count` batches of `bytes`, each in `tenths` of a second. Returns whether the link is thin then.
        fn carry(&mut self, count: usize, bytes: u64, tenths: u64, is_busy: bool) -> bool {
            for _ in 0..count {
                let received = LogPos(self.end);
                self.end += bytes;
                for _ in 0..tenths {
                    self.millis += 100;
                    let now = Mono::from_millis(self.millis);
                    let arrival = Arrival { received, busy_at: is_busy.then_some(now) };
                    self.transit.measure(Some(arrival), LogPos(self.end), now);
                }
            }
            self.transit.is_thin
        }
    }

    #[test]
    fn link_is_thin_after_seconds_of_slow_rounds_and_until_as_many_quick_ones() {
        let mut link = Link::default();
        assert!(!link.carry(6, 40_000, 4, false));
        assert!(link.carry(3, 40_000, 4, false));
        assert!(link.carry(20, 40_000, 1, false));
        assert!(!link.carry(12, 40_000, 1, false));
    }

    #[test]
    fn distance_bulk_loads_long_commands_and_one_pause_are_no_thin_link() {
        assert!(!Link::default().carry(100, 100, 3, false));
        assert!(!Link::default().carry(20, 10 << 20, 8, false));
        assert!(!Link::default().carry(20, 100, 8, true));
        assert!(!Link::default().carry(1, 100, 25, false));
    }
}
