//! Read leases (rule Q2 in `docs/internals/invariants.md`): members promise a primary to take part in no election for a time. Until
//! then it replies to reads without asking them whether it is still the primary.

use crate::election::{ElectionState, PersistId, Role};
use crate::wire::Ack;
use std::time::Duration;
use tanist_recovery::members::Members;
use tanist_types::{LogPos, Mono, NodeId};

/// The part of a lease that the primary uses. The rest allows for clocks that run at different speeds.
const USED_PERCENT: u32 = 90;

/// The leases of a primary.
#[derive(Debug, Default)]
pub struct Leases {
    /// The newest request: when it was sent, and the end of the log after it.
    request: Option<(Mono, LogPos)>,
    granted: Vec<(NodeId, Mono)>,
    /// The time until which a majority of the members has granted a lease.
    valid_until: Mono,
}

impl Leases {
    /// Whether a majority has granted a lease until after `now`.
    #[inline]
    #[must_use]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn are_valid(&self, now: Mono) -> bool {
        now < self.valid_until
    }

    /// When the leases of the majority end.
    #[must_use]
    pub fn valid_until(&self) -> Mono {
        self.valid_until
    }

    /// Stops using the leases until the next one is granted: they may be no majority of the new members.
    pub fn members_changed(&mut self) {
        self.valid_until = Mono::ZERO;
    }

    /// Whether new leases of this length should be requested: half of the time since the last request is over.
    #[must_use]
    pub fn need_renewal(&self, length: Duration, now: Mono) -> bool {
        self.request.is_none_or(|(sent, _)| now.since(sent) >= length / 2)
    }

    /// Records that leases were requested with the entry that ends at `end`. Their time counts from now on, whenever the
    /// replies arrive.
    pub fn requested(&mut self, end: LogPos, now: Mono) {
        self.request = Some((now, end));
    }

    /// Handles an acknowledgement of a member. It grants a lease only if it was sent after the request.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn acknowledged(&mut self, node: NodeId, ack: Ack, members: &Members, own: NodeId) {
        let (Some(lease), Some((sent, end))) = (ack.lease, self.request) else { return };
        if ack.applied < end {
            return;
        }
        let until = sent + Duration::from_millis(lease.into()) * USED_PERCENT / 100;
        match self.granted.iter_mut().find(|(id, _)| *id == node) {
            Some((_, before)) => *before = until.max(*before),
            None => self.granted.push((node, until)),
        }
        self.granted.retain(|(id, _)| members.contains(*id));
        let times = self.granted.iter().map(|(id, until)| (*id, LogPos(until.nanos())));
        let reached = members.reached(times.chain([(own, LogPos(u64::MAX))])).by_majority(LogPos::ZERO);
        self.valid_until = Mono::from_nanos(reached.0);
    }

    /// Stops using all leases. Returns whether members may still keep some.
    pub fn end(&mut self) -> bool {
        std::mem::take(self).request.is_some()
    }
}

/// The leases that a member has granted.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Grants {
    until: Mono,
    /// The state that tells the next process how long to wait.
    saved: PersistId,
}

impl ElectionState {
    /// Called when the process starts: the one before may have granted leases.
    pub fn await_former_leases(&mut self, now: Mono) {
        self.grants.until = now + Duration::from_millis(self.durable().vote.lease.into());
    }

    /// Grants the primary a lease from `now` on. Returns false if the next process would not know of it yet.
    pub fn grant_lease(&mut self, ms: u32, now: Mono) -> bool {
        if self.durable().vote.lease < ms {
            self.grants.saved = self.store.update(|state| state.vote.lease = ms);
        }
        let is_known = self.is_written(self.grants.saved);
        if is_known {
            self.grants.until = self.grants.until.max(now + Duration::from_millis(ms.into()));
        }
        is_known
    }

    /// The primary does not use its leases any more.
    pub fn end_leases(&mut self) {
        self.grants.until = Mono::ZERO;
    }

    /// When the leases end that this node has granted.
    #[must_use]
    pub fn granted_until(&self) -> Mono {
        self.grants.until
    }

    /// The time for which this node takes part in no election. A primary needs no promise of its own.
    #[must_use]
    pub fn lease_left(&self, now: Mono) -> Duration {
        match self.role {
            Role::Primary(_) => Duration::ZERO,
            Role::Replica | Role::Idle => self.grants.until.since(now),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::election::PersistentState;
    use tanist_recovery::members::Member;
    use tanist_types::{Rng, RunId};

    const LEASE: u32 = 100;

    fn ms(n: u64) -> Mono {
        Mono::from_millis(1_000 + n)
    }

    fn ack(applied: u64) -> Ack {
        Ack { applied: LogPos(applied), lease: Some(LEASE), ..Ack::default() }
    }

    #[test]
    fn lease_of_a_majority_counts_from_the_request() {
        let mut rng = Rng::from_seed(1);
        let ids: [NodeId; 5] = std::array::from_fn(|_| NodeId::random(&mut rng));
        let member = |id| Member { id, address: None };
        let first = Members::founded_by(member(ids[0]), None, crate::Sizing::Fixed);
        let members = ids[1..].iter().fold(first, |members, id| members.with(member(*id)).unwrap());
        let mut leases = Leases::default();
        assert!(leases.need_renewal(Duration::from_millis(100), ms(0)) && !leases.are_valid(ms(0)));
        leases.requested(LogPos(50), ms(0));
        leases.acknowledged(ids[1], ack(49), &members, ids[0]);
        leases.acknowledged(ids[2], ack(50), &members, ids[0]);
        leases.acknowledged(ids[2], ack(60), &members, ids[0]);
        assert!(!leases.are_valid(ms(1)), "two of five");
        leases.acknowledged(ids[1], Ack { lease: None, ..ack(50) }, &members, ids[0]);
        assert!(!leases.are_valid(ms(1)), "an acknowledgement without a lease");
        leases.acknowledged(ids[1], ack(50), &members, ids[0]);
        assert!(leases.are_valid(ms(89)) && !leases.are_valid(ms(90)));
        let renews = |at| leases.need_renewal(Duration::from_millis(100), ms(at));
        assert_eq!([renews(10), renews(60)], [false, true]);
        assert!(leases.end() && !leases.are_valid(ms(1)) && !leases.end());
    }

    #[test]
    fn member_keeps_its_promise_through_a_restart() {
        let mut rng = Rng::from_seed(1);
        let durable = PersistentState { role: crate::DurableRole::Idle, ..PersistentState::fresh(&mut rng) };
        let run = RunId::random(&mut rng);
        let mut node = ElectionState::start(durable, run);
        assert!(!node.grant_lease(LEASE, ms(0)), "not saved yet");
        assert_eq!(node.lease_left(ms(0)), Duration::ZERO);
        let (id, saved) = node.take_write(&node.durable().log.lineage.clone(), LogPos(0)).unwrap();
        node.persisted(id);
        assert!(node.grant_lease(LEASE, ms(10)));
        assert_eq!(node.lease_left(ms(50)), Duration::from_millis(60));
        node.end_leases();
        assert_eq!(node.lease_left(ms(50)), Duration::ZERO);
        let mut restarted = ElectionState::start(saved, run);
        restarted.await_former_leases(ms(60));
        assert_eq!(restarted.lease_left(ms(100)), Duration::from_millis(60));
    }
}
