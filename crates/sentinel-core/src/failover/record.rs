//! Records finished failovers with their cause and timeline. No decision depends on these records.

use super::{Abort, Failover};
use crate::Sentinel;
use crate::group::{DataNode, Group, NodeIx};
use crate::links::Addr;
use crate::monitor::Evidence;
use std::time::Duration;
use tanist_protocol::report::{PastFailover, Step};
use tanist_types::Mono;

/// How the outage of a primary began.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Detection {
    cause: &'static str,
    /// When its connection ended if its process is gone, when it fell silent, or else when it last replied to `PING`.
    since: Mono,
    /// When it began to count as down.
    detected: Mono,
}

impl Detection {
    /// Describes a primary that counts as down from `now`. `is_demoted`: whether it reports that it is a replica.
    pub(crate) fn of(primary: &DataNode, is_demoted: bool, now: Mono) -> Detection {
        let detector = &primary.detector;
        let cause = match detector.evidence() {
            Some(Evidence::Refused) => "refused",
            Some(Evidence::Rebooted { .. }) => "restarted",
            Some(Evidence::Idle) => "idle",
            Some(Evidence::Replaced) => "replaced",
            None if primary.foreign.is_some() => "replaced",
            None if is_demoted => "demoted",
            None if primary.poll.answered.is_none() => "unreached",
            None if primary.heartbeat.is_silent() => "silent",
            None => "timeout",
        };
        let disconnected = detector.unanswered_since().filter(|_| primary.is_gone());
        // Heartbeats are far more frequent than `PING`.
        let since = disconnected.or(primary.heartbeat.silent_since()).unwrap_or(detector.last_ok());
        Detection { cause, since, detected: now }
    }

    /// Returns the detection, and a step with this name from there to `end`.
    fn steps(self, name: &'static str, end: Mono) -> [(&'static str, Duration); 2] {
        [("detection", self.detected.since(self.since)), (name, end.since(self.detected))]
    }
}

impl Sentinel {
    /// Records the end of a failover that this sentinel has led. `outcome` has the new primary.
    pub(super) fn record_failover(&self, g: &mut Group, failover: &Failover, outcome: Result<NodeIx, Abort>) {
        let reason = failover.kind.reason();
        let result = if outcome.is_ok() { PastFailover::DONE } else { "aborted" };
        match g.failovers.counts.iter_mut().find(|(r, s, _)| (*r, *s) == (reason, result)) {
            Some((.., count)) => *count += 1,
            None => g.failovers.counts.push((reason, result, 1)),
        }
        let mut record = self.new_record(g, failover.epoch.0, reason, result);
        match outcome {
            Ok(promoted) => {
                g.failovers.steps.clone_from(&failover.steps);
                let duration: Duration = failover.steps.iter().map(|(_, time)| *time).sum();
                let start = self.now.mono - duration;
                // A primary that goes down during a failover, for example because of the fence, has not caused it.
                let detection = g.outage.detection.filter(|detection| detection.detected <= start);
                let before = detection.into_iter().flat_map(|detection| detection.steps("agreement", start));
                set_timeline(&mut record, before.chain(failover.steps.iter().copied()));
                record.cause.take_if(|_| detection.is_none());
                record.duration = Some(duration);
                record.primary =
                    g.nodes.get(&promoted).map(|node| self.address(&node.addr)).unwrap_or_default();
            }
            Err(why) => record.obstacle = why.event().strip_prefix("-failover-abort-").map(str::to_owned),
        }
        g.failovers.add(record);
    }

    /// Records that another sentinel has promoted the node at `addr`. Called before the switch.
    pub(super) fn record_foreign_failover(&self, g: &mut Group, addr: &Addr) {
        let mut record = self.new_record(g, g.config_epoch.0, "by another sentinel", PastFailover::DONE);
        record.primary = self.address(addr);
        // A sentinel that has just started finds the former primary idle or absent, possibly long after the failover.
        let detection = g
            .outage
            .detection
            .filter(|detection| matches!(detection.cause, "refused" | "silent" | "timeout"));
        record.cause.take_if(|_| detection.is_none());
        set_timeline(
            &mut record,
            detection.iter().flat_map(|detection| detection.steps("announcement", self.now.mono)),
        );
        g.failovers.add(record);
    }

    fn new_record(&self, g: &Group, epoch: u64, reason: &str, result: &str) -> PastFailover {
        let primary = self.address(&g.primary().addr);
        PastFailover {
            at: u64::try_from(self.now.wall_us / 1000).unwrap_or(0),
            epoch: Some(epoch),
            reason: reason.to_owned(),
            cause: g.outage.detection.map(|detection| detection.cause.to_owned()),
            result: result.to_owned(),
            former: primary.clone(),
            primary,
            ..PastFailover::default()
        }
    }

    /// Returns the records of all groups, as the values of the fields of `INFO failovers`.
    pub fn past_failovers(&self) -> impl Iterator<Item = String> {
        self.groups.values().flat_map(|g| g.failovers.recent.iter().map(|record| record.field(&g.name)))
    }
}

/// Stores the steps and the write gap, which begins when the primary fails, is paused or is fenced.
fn set_timeline(record: &mut PastFailover, steps: impl Iterator<Item = (&'static str, Duration)>) {
    record.steps = steps.map(|(name, duration)| Step { name: name.to_owned(), duration }).collect();
    let first = record.steps.iter().position(|step| matches!(&*step.name, "detection" | "pause" | "fence"));
    record.gap = first.map(|first| record.steps[first..].iter().map(|step| step.duration).sum());
}
