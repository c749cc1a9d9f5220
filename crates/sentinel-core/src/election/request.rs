//! An operator's `SENTINEL FAILOVER` after its reply `OK` (rule S-FO14).
//!
//! The first election for it can lose to that of another sentinel, whose leader then finds no node that it may promote. So the
//! request stays a reason for elections until a node is promoted, it cannot succeed, or `failover-timeout` has passed.

use crate::failover::{Abort, Kind};
use crate::group::Group;
use crate::{Level, Sentinel, timing};
use std::time::Duration;
use tanist_recovery::Obstacle;
use tanist_types::{ConfigEpoch, Mono};

/// A request that is not fulfilled yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Request {
    pub(crate) kind: Kind,
    /// Any later promotion fulfils it.
    config_epoch: ConfigEpoch,
    /// The primary was down. If it works again, the operator's reason is gone, and a failover could lose its new writes.
    is_for_outage: bool,
    until: Mono,
    /// The attempts in which this sentinel was the leader.
    failed_attempts: u32,
}

impl Request {
    /// Returns the minimum delay of its next election. It does not wait for the leaders of other failovers, just as if the
    /// command had arrived later.
    pub(super) fn delay(&self) -> Duration {
        if self.failed_attempts == 0 { timing::RANK_STEP } else { timing::back_off(0) }
    }

    /// Returns whether another attempt can succeed after this failure. Only `ACCEPT-LOSS` is repeated once it has affected
    /// nodes, because its group has no working primary that a repetition would disturb.
    fn outlasts(&self, why: Abort) -> bool {
        match why {
            Abort::NotElected | Abort::Fenced => true,
            Abort::NodeFailed | Abort::NoCandidate(Obstacle::Loading | Obstacle::SlowReplies) => {
                self.kind == Kind::AcceptLoss
            }
            _ => false,
        }
    }
}

impl Sentinel {
    /// Records a request, and runs for leader. If this sentinel is leading another failover, the request follows that one.
    pub(crate) fn request_failover(&mut self, g: &mut Group, kind: Kind) {
        g.candidacy.request = Some(Request {
            kind,
            config_epoch: g.config_epoch,
            is_for_outage: g.primary().detector.down(),
            until: self.now.mono + g.settings.failover_timeout,
            failed_attempts: 0,
        });
        if g.failover.as_ref().is_none_or(|f| f.asks_votes().is_some()) {
            self.abort_failover(g, Abort::NotElected);
            self.start_election(g, kind);
        }
    }

    /// Handles the abort of a failover of this kind: ends the request for it, unless it is to be repeated.
    pub(crate) fn request_aborted(&mut self, g: &mut Group, kind: Kind, why: Abort) {
        let Some(request) = g.candidacy.request.as_mut().filter(|request| request.kind == kind) else {
            return;
        };
        request.failed_attempts += u32::from(why != Abort::NotElected);
        if !request.outlasts(why) {
            g.candidacy.request = None;
        }
    }

    /// Ends a request that is fulfilled, is no longer needed, or has timed out.
    pub(super) fn review_request(&mut self, g: &mut Group) {
        let now = self.now.mono;
        let Some(request) = g.candidacy.request.filter(|_| g.failover.is_none()) else { return };
        let why = if g.config_epoch != request.config_epoch {
            None
        } else if request.is_for_outage && g.primary_is_up(now) {
            Some("the primary works again")
        } else if now >= request.until {
            Some("no attempt has succeeded within failover-timeout")
        } else {
            return;
        };
        g.candidacy.request = None;
        if let Some(why) = why {
            self.log(Level::Warning, format!("The requested failover of {} is cancelled: {why}", g.name));
        }
    }
}
