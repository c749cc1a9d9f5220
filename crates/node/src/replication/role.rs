//! The role of the node. Each role owns its state, so that it ends with the role.
//!
//! The election state decides about the role; `role` then replaces it.

use super::commit_points::CommitPoints;
use super::failover::{CatchUp, TakeOver};
use super::handover::Handover;
use super::pops::Pops;
use super::search::Search;
use super::upstream::Upstream;
use super::wait::Waiters;
use tanist_replication::{Address, NodeList};
use tanist_types::Mono;

/// The role that is in effect.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a node has one role")]
pub(crate) enum Role {
    Recovering(Recovering),
    Replica(Replica),
    Primary(Primary),
}

/// A node that neither leads nor follows: it loads its files, searches for its role after a restart, or is fenced.
#[derive(Debug, Default)]
pub(crate) struct Recovering {
    /// The search after a restart. Until it ends, the node appears as a primary that is not ready.
    pub(crate) search: Option<Box<Search>>,
    /// The link to the former replica from which the search copies back newer data.
    pub(crate) upstream: Option<Box<Upstream>>,
    /// Until then clients wait for the address of the new primary.
    pub(crate) awaits_primary: Option<Mono>,
}

/// A node that follows a primary.
#[derive(Debug)]
pub(crate) struct Replica {
    /// The link to the primary. It is taken out while its bytes are applied.
    pub(crate) upstream: Option<Box<Upstream>>,
    /// The last step of a `FAILOVER`: the primary has not confirmed yet that it has taken over.
    pub(crate) take_over: Option<TakeOver>,
    /// Until then clients wait for that confirmation, or for the address of another primary.
    pub(crate) awaits_primary: Option<Mono>,
}

/// A node that accepts writes.
#[derive(Debug, Default)]
pub(crate) struct Primary {
    pub(crate) waiters: Waiters,
    /// Writes are held for a switchover (`TANIST PAUSE`).
    pub(crate) hold: Option<Hold>,
    /// Writes are held for a `FAILOVER`.
    pub(crate) failover: Option<CatchUp>,
    pub(crate) pops: Pops,
    pub(crate) handover: Handover,
    pub(crate) commit_points: CommitPoints,
    /// The addresses that it has last logged for its standbys.
    pub(crate) logged_nodes: Option<NodeList>,
    /// While commands wait for the majority: the time from which `quorum-commit-wait` counts.
    pub(crate) clients_wait_since: Option<Mono>,
    pub(crate) newcomer: Newcomer,
}

/// MB10: whether a primary has its role only because it has started without any file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Newcomer {
    #[default]
    No,
    /// Commands for data wait until this time.
    Waiting(Mono),
    /// No group has appeared in that time, but one still may.
    Serving,
}

impl Newcomer {
    pub(crate) fn deadline(self) -> Option<Mono> {
        if let Newcomer::Waiting(until) = self { Some(until) } else { None }
    }
}

/// Writes are held until a time, or until they are resumed.
#[derive(Debug)]
pub(crate) struct Hold {
    pub(crate) until: Mono,
    /// The replica that must catch up, until the sentinels were notified that it has.
    pub(crate) target: Option<Address>,
}

impl Default for Role {
    fn default() -> Role {
        Role::Recovering(Recovering::default())
    }
}

impl Role {
    #[inline]
    pub(crate) fn primary(&self) -> Option<&Primary> {
        if let Role::Primary(primary) = self { Some(primary) } else { None }
    }

    pub(crate) fn primary_mut(&mut self) -> Option<&mut Primary> {
        if let Role::Primary(primary) = self { Some(primary) } else { None }
    }

    /// The link on which this node receives a log.
    pub(crate) fn upstream(&self) -> Option<&Upstream> {
        match self {
            Role::Recovering(Recovering { upstream, .. }) | Role::Replica(Replica { upstream, .. }) => {
                upstream.as_deref()
            }
            Role::Primary(_) => None,
        }
    }

    pub(crate) fn upstream_mut(&mut self) -> Option<&mut Upstream> {
        self.upstream_slot()?.as_deref_mut()
    }

    /// Takes out the link, to close it or to apply its bytes with the whole node.
    pub(crate) fn take_upstream(&mut self) -> Option<Box<Upstream>> {
        self.upstream_slot()?.take()
    }

    /// Sets the link of a role that has one.
    pub(crate) fn put_upstream(&mut self, link: Box<Upstream>) {
        if let Some(slot) = self.upstream_slot() {
            *slot = Some(link);
        }
    }

    fn upstream_slot(&mut self) -> Option<&mut Option<Box<Upstream>>> {
        match self {
            Role::Recovering(Recovering { upstream, .. }) | Role::Replica(Replica { upstream, .. }) => {
                Some(upstream)
            }
            Role::Primary(_) => None,
        }
    }

    pub(super) fn search(&self) -> Option<&Search> {
        if let Role::Recovering(recovering) = self { recovering.search.as_deref() } else { None }
    }

    pub(super) fn search_mut(&mut self) -> Option<&mut Search> {
        if let Role::Recovering(recovering) = self { recovering.search.as_deref_mut() } else { None }
    }

    /// The clients in `WAIT`: those of a primary, also until its `FAILOVER` is certain.
    pub(crate) fn waiters_mut(&mut self) -> Option<&mut Waiters> {
        match self {
            Role::Primary(Primary { waiters, .. })
            | Role::Replica(Replica { take_over: Some(TakeOver { waiters, .. }), .. }) => Some(waiters),
            Role::Replica(_) | Role::Recovering(_) => None,
        }
    }

    /// Returns until when clients wait for the address of the new primary, if they do.
    #[inline]
    pub(crate) fn awaits_primary(&self) -> Option<Mono> {
        match self {
            Role::Recovering(Recovering { awaits_primary, .. })
            | Role::Replica(Replica { awaits_primary, .. }) => *awaits_primary,
            Role::Primary(_) => None,
        }
    }

    pub(crate) fn stop_awaiting_primary(&mut self) {
        if let Role::Recovering(Recovering { awaits_primary, .. })
        | Role::Replica(Replica { awaits_primary, .. }) = self
        {
            *awaits_primary = None;
        }
    }

    pub(crate) fn hold(&self) -> Option<&Hold> {
        self.primary()?.hold.as_ref()
    }

    /// Returns whether a planned change must still wait for the workers that have just taken a job. Further pops wait then.
    pub(crate) fn await_workers(&mut self, now: Mono) -> bool {
        self.primary_mut().is_some_and(|primary| primary.pops.await_workers(now))
    }

    /// Returns whether the primary holds writes until a replica has caught up, for a sentinel or for `FAILOVER`.
    #[inline]
    pub(crate) fn holds_writes(&self) -> bool {
        self.primary().is_some_and(|primary| primary.hold.is_some() || primary.failover.is_some())
    }

    /// MB10: returns whether commands for data wait for a group that may have had a node at this address.
    #[inline]
    pub(crate) fn awaits_former_group(&self) -> bool {
        self.primary().is_some_and(|primary| primary.newcomer.deadline().is_some())
    }

    /// Returns when the next timeout of this role ends, apart from those of the link to the primary.
    pub(super) fn deadline(&self) -> Option<Mono> {
        let deadlines = match self {
            Role::Recovering(own) => [own.awaits_primary, own.search.as_ref().map(|s| s.deadline()), None],
            Role::Replica(own) => {
                [own.awaits_primary, own.take_over.as_ref().and_then(|t| t.waiters.deadline()), None]
            }
            Role::Primary(own) => [
                own.waiters.deadline(),
                own.hold.as_ref().map(|hold| hold.until),
                own.failover.as_ref().and_then(|failover| failover.until),
            ],
        };
        let waits = self.primary().into_iter().flat_map(|own| [own.pops.deadline(), own.newcomer.deadline()]);
        deadlines.into_iter().chain(waits).flatten().min()
    }
}
