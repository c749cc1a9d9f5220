//! The state of a `FAILOVER`: the primary holds writes, waits until a replica has caught up, and transfers its role.
//!
//! Until the target has replied, clients keep their connections: blocked commands stay blocked and writes are held. If
//! the old primary keeps its role, they continue.

use super::Repl;
use crate::log::Log;
use tanist_replication::{Address, LinkPhase};
use tanist_types::{Mono, Now};

/// Reason for ending a failover whose replica has caught up, while this node was still busy.
const BUSY: &str = "a script, transaction or MIGRATE did not end before the timeout";

/// State of a failover, named after the event that it waits for.
#[derive(Debug)]
pub(crate) enum Failover {
    /// A replica (`target`, or any) to have the whole log.
    CatchUp {
        /// The requested replica, if any.
        target: Option<Address>,
        /// The timeout.
        until: Option<Mono>,
        /// Transfer the role anyway after the timeout.
        force: bool,
    },
    /// The replica to take over.
    TakeOver {
        /// The new primary.
        target: Address,
        /// Whether a second connection is being tried.
        retried: bool,
    },
}

/// What a failover needs next.
#[derive(Debug)]
pub(crate) enum FailoverStep {
    /// The role can go to this replica.
    HandOver(Address),
    /// It has failed, for this reason.
    GiveUp(&'static str),
    /// The target has taken over.
    Complete,
}

impl Failover {
    pub(super) fn deadline(&self) -> Mono {
        match self {
            Failover::CatchUp { until, .. } => until.unwrap_or(Mono::NEVER),
            Failover::TakeOver { .. } => Mono::NEVER,
        }
    }
}

impl Repl {
    /// Starts a failover to `target`, or to any replica.
    pub(crate) fn begin_failover(&mut self, target: Option<Address>, until: Option<Mono>, force: bool) {
        self.failover = Some(Failover::CatchUp { target, until, force });
    }

    /// Returns what a failover needs next, if anything. While the node is busy there are writes that are not in the log
    /// yet: they would be lost.
    pub(crate) fn failover_step(&self, log: &Log, is_busy: bool, now: Now) -> Option<FailoverStep> {
        match self.failover.as_ref()? {
            Failover::CatchUp { target, until, force } => {
                let late = until.is_some_and(|at| at <= now.mono);
                if is_busy {
                    return late.then_some(FailoverStep::GiveUp(BUSY));
                }
                let end = log.end();
                let ready = self.replicas.lines(now.mono).find(|l| {
                    l.phase == LinkPhase::Online
                        && l.acked >= end
                        && target.as_ref().is_none_or(|t| (l.ip, l.port) == (&t.host, t.port))
                });
                match ready {
                    Some(l) => Some(FailoverStep::HandOver(Address { host: l.ip.to_owned(), port: l.port })),
                    None if !late => None,
                    None if *force => target.clone().map(FailoverStep::HandOver),
                    None => Some(FailoverStep::GiveUp("no replica has caught up in time")),
                }
            }
            Failover::TakeOver { target, .. } => {
                // The target is the primary once it has accepted the request, whether it sends the log or a snapshot.
                let upstream = self.upstream.as_ref();
                let accepted = upstream.is_some_and(|up| up.address == *target && !up.take_over);
                accepted.then_some(FailoverStep::Complete)
            }
        }
    }

    /// Prepares another connection to the replica that is taking over, if its connection was closed for the first time:
    /// a node that was just promoted closes its clients. Returns whether it does.
    pub(crate) fn retry_target(&mut self, now: Now) -> bool {
        let Some(Failover::TakeOver { retried, .. }) = &mut self.failover else { return false };
        let retries = !std::mem::replace(retried, true);
        if retries && let Some(up) = &mut self.upstream {
            up.link.reconnect_now(now.mono);
        }
        retries
    }

    /// Whether a replica is taking over.
    pub(crate) fn awaits_take_over(&self) -> bool {
        matches!(self.failover, Some(Failover::TakeOver { .. }))
    }

    /// Whether a failover is in progress.
    pub(crate) fn failover_runs(&self) -> bool {
        self.failover.is_some()
    }

    /// Returns whether the primary holds writes until a replica has caught up, for a sentinel or for `FAILOVER`.
    pub(crate) fn holds_writes(&self) -> bool {
        self.hold.is_some() || matches!(self.failover, Some(Failover::CatchUp { .. }))
    }

    /// Returns whether a replica is taking over and clients still wait for the result.
    pub(crate) fn is_handing_over(&self) -> bool {
        self.awaits_primary() && self.awaits_take_over()
    }

    /// The state as shown by `INFO`.
    pub(super) fn failover_state(&self) -> &'static str {
        match self.failover {
            None => "no-failover",
            Some(Failover::CatchUp { .. }) => "waiting-for-sync",
            Some(Failover::TakeOver { .. }) => "failover-in-progress",
        }
    }
}
