//! Conditions on log positions that delay a reply or a write.
//!
//! `WAIT` and `WAITAOF` wait for replicas to acknowledge a position, `min-replicas-to-write` requires recent
//! acknowledgements, and quorum commit waits for a majority.

use crate::wire::Ack;
use std::time::Duration;
use tanist_types::{LogPos, Mono};

/// Acknowledged positions of one replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Acked {
    /// End of the log that it has applied.
    pub received: LogPos,
    /// End of the log that is durable there; `None` until it has a complete append-only file. Position zero can stand for
    /// data: that from before the primary had a log.
    pub fsynced: Option<LogPos>,
    /// End of the log that counts for a majority, if the replica limits that.
    pub counted: Option<LogPos>,
    /// When it last sent something.
    pub last_seen: Mono,
}

impl Acked {
    /// Applies an acknowledgement. Positions never decrease: acknowledgements may repeat, but are never revoked.
    pub fn update(&mut self, ack: Ack, now: Mono) {
        self.received = self.received.max(ack.applied);
        self.fsynced = self.fsynced.max(ack.fsynced);
        self.counted = ack.counted.map(|pos| pos.min(self.received));
        self.last_seen = now;
    }
}

/// Durable and committed positions of this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Local {
    /// End of the durable part of its own log; `None` without a log on disk.
    pub fsynced: Option<LogPos>,
    /// End of the log that a majority of the group has.
    pub committed: LogPos,
}

/// Condition for a reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rule {
    /// `WAIT`: this many replicas have applied everything before `pos`.
    Received {
        /// The position.
        pos: LogPos,
        /// Required number of replicas.
        replicas: u32,
    },
    /// `WAITAOF`: everything before `pos` is durable on this many replicas and, if requested, locally.
    Fsynced {
        /// The position.
        pos: LogPos,
        /// Whether it must be durable locally too.
        local: bool,
        /// Required number of replicas.
        replicas: u32,
    },
    /// Quorum commit: a majority of the group has everything before `pos`.
    Committed {
        /// The position.
        pos: LogPos,
    },
}

/// Progress of a rule: the numbers in the replies of `WAIT` and `WAITAOF`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Count {
    /// Whether the position is durable locally.
    pub local: bool,
    /// Number of replicas that have reached it.
    pub replicas: u32,
}

impl Rule {
    /// The position to be reached.
    #[must_use]
    pub fn pos(&self) -> LogPos {
        match *self {
            Rule::Received { pos, .. } | Rule::Fsynced { pos, .. } | Rule::Committed { pos } => pos,
        }
    }

    /// Counts the nodes that have reached the position.
    pub fn count(&self, local: Local, replicas: impl Iterator<Item = Acked>) -> Count {
        let pos = self.pos();
        let on_disk = matches!(self, Rule::Fsynced { .. });
        let holds = |a: &Acked| if on_disk { a.fsynced >= Some(pos) } else { a.received >= pos };
        let replicas = u32::try_from(replicas.filter(holds).count()).unwrap_or(u32::MAX);
        Count { local: local.fsynced.is_some_and(|end| end >= pos), replicas }
    }

    /// Returns whether the rule is met.
    pub fn met(&self, local: Local, replicas: impl Iterator<Item = Acked>) -> bool {
        let count = self.count(local, replicas);
        match *self {
            Rule::Received { replicas, .. } => count.replicas >= replicas,
            Rule::Fsynced { local, replicas, .. } => (!local || count.local) && count.replicas >= replicas,
            Rule::Committed { pos } => local.committed >= pos,
        }
    }
}

/// `min-replicas-to-write`: returns whether at least `needed` replicas sent something within `max_lag`. If either is
/// zero, the check is off.
pub fn enough_replicas(
    needed: u32,
    max_lag: Duration,
    now: Mono,
    replicas: impl Iterator<Item = Acked>,
) -> bool {
    needed == 0 || max_lag.is_zero() || good_replicas(max_lag, now, replicas) >= needed
}

/// Returns the number of replicas that sent something within `max_lag`.
pub fn good_replicas(max_lag: Duration, now: Mono, replicas: impl Iterator<Item = Acked>) -> u32 {
    // Redis compares whole seconds: a lag of exactly `max_lag` seconds and a fraction is still good.
    let good = |a: &Acked| now.since(a.last_seen).as_secs() <= max_lag.as_secs();
    u32::try_from(replicas.filter(good).count()).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acked(received: u64, fsynced: u64, heard_s: u64) -> Acked {
        let last_seen = Mono::from_millis(heard_s * 1000);
        Acked { received: LogPos(received), fsynced: Some(LogPos(fsynced)), counted: None, last_seen }
    }

    fn met(rule: Rule, fsynced: u64, committed: u64) -> bool {
        let local = Local { fsynced: Some(LogPos(fsynced)), committed: LogPos(committed) };
        rule.met(local, [acked(100, 50, 0), acked(80, 80, 0)].into_iter())
    }

    #[test]
    fn replica_without_a_file_does_not_have_position_zero_on_disk() {
        let rule = Rule::Fsynced { pos: LogPos::ZERO, local: false, replicas: 1 };
        assert!(!rule.met(Local::default(), [Acked::default()].into_iter()));
        assert!(rule.met(Local::default(), [acked(0, 0, 0)].into_iter()));
    }

    #[test]
    fn wait_counts_applied_positions() {
        let rule = |pos, replicas| Rule::Received { pos: LogPos(pos), replicas };
        assert!(met(rule(100, 1), 0, 0) && met(rule(80, 2), 0, 0) && met(rule(500, 0), 0, 0));
        assert!(!met(rule(101, 1), 0, 0) && !met(rule(81, 2), 0, 0));
    }

    #[test]
    fn waitaof_counts_durable_positions_only() {
        let rule = |pos, local, replicas| Rule::Fsynced { pos: LogPos(pos), local, replicas };
        assert!(met(rule(80, false, 1), 0, 0) && met(rule(50, true, 2), 50, 0));
        assert!(!met(rule(81, false, 1), 0, 0) && !met(rule(50, true, 2), 49, 0));
        // Without a log on disk, even its beginning is not durable.
        let count = rule(0, false, 0).count(Local::default(), std::iter::empty());
        assert_eq!(count, Count { local: false, replicas: 0 });
    }

    #[test]
    fn commit_ignores_single_acknowledgements() {
        let rule = Rule::Committed { pos: LogPos(60) };
        assert!(met(rule, 0, 60) && !met(rule, 1000, 59));
    }

    #[test]
    fn acknowledged_positions_never_decrease() {
        let mut a = acked(100, 50, 1);
        a.update(Ack { applied: LogPos(90), ..Ack::default() }, Mono::from_millis(9000));
        assert_eq!(a, acked(100, 50, 9));
    }

    #[test]
    fn min_replicas_counts_recently_seen_replicas() {
        let replicas = || [acked(0, 0, 10), acked(0, 0, 19)].into_iter();
        let (lag, now) = (Duration::from_secs(10), Mono::from_millis(20_900));
        assert!(enough_replicas(2, lag, now, replicas()));
        assert!(!enough_replicas(2, lag, Mono::from_millis(21_000), replicas()));
        assert!(enough_replicas(1, lag, Mono::from_millis(21_000), replicas()));
        assert!(enough_replicas(0, lag, now, std::iter::empty()));
        assert!(enough_replicas(3, Duration::ZERO, now, std::iter::empty()));
    }
}
