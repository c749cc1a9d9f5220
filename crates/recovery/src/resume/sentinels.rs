//! The rules for the stored sentinels.
//!
//! Tanist sentinels connect to the node and assign its role, so it waits while a majority of them can do that. Those of Redis and
//! Valkey only name the primary.

use super::{Answer, Basis, Delay, Lead, Peer, Question, Search, Verdict};
use std::time::Duration;
use tanist_protocol::Address;

/// Time in which Tanist sentinels assign a role to a node that is still at the address that they know.
const ASSIGNMENT_TIME: Duration = Duration::from_secs(1);

impl<'a> Search<'a> {
    /// Decides by the sentinels, and by the former replicas if the sentinels let this node resume.
    pub(super) fn by_sentinels(&mut self) -> Verdict {
        if self.is_being_replaced() {
            self.findings.restarts_timeout = true;
        }
        if let Some(primary) = self.successor_of_moved_node() {
            return Verdict::Follow(primary, Lead::Named);
        }
        if self.awaits_assignment() {
            return self.while_sentinels_assign();
        }
        if self.sentinels().next().is_none() {
            return self.by_replicas(Basis::Alone);
        }

        let names = self.sentinels().filter_map(|peer| match &peer.answer {
            Some(Answer::Primary(address)) => address.as_ref(),
            _ => None,
        });
        let named = self.named_by_majority(names.chain(&self.present.hellos));
        match named.and_then(|primary| Some((self.is_this(primary, self.is_timed_out())?, primary))) {
            Some((true, _)) => self.by_replicas(Basis::Sentinels),
            Some((false, primary)) => Verdict::Follow(primary.clone(), Lead::Named),
            // The sentinels cannot report what they decide, but the former replicas show it.
            None if self.is_locked_out() => match self.successor() {
                Some(primary) => Verdict::Follow(primary, Lead::TookOver),
                None => Verdict::Wait(Delay::LockedOut),
            },
            None if self.is_timed_out() => self.by_replicas(Basis::Timeout),
            None => Verdict::Wait(Delay::Unnamed),
        }
    }

    /// A pod returns at a new address. Its sentinels still name the old one, and promote a replica after their own timeouts. If
    /// the node resumed before that, it would remain a second primary, which no sentinel knows.
    fn is_being_replaced(&mut self) -> bool {
        self.elapsed.total >= ASSIGNMENT_TIME
            && self.may_be_replaced()
            && self.named_by_assigning().is_some_and(|named| {
                Some(named) == self.past.address.as_ref() && self.is_this(named, false) != Some(true)
            })
    }

    /// Returns the other primary that Tanist sentinels name, if they do not find this node to assign it a role.
    fn successor_of_moved_node(&mut self) -> Option<Address> {
        let is_missed = self.present.assigning < self.majority() && self.elapsed.total >= ASSIGNMENT_TIME;
        let primary = self.named_by_assigning().filter(|_| is_missed)?;
        (self.is_this(primary, false) == Some(false)).then(|| primary.clone())
    }

    /// Returns whether a majority of Tanist sentinels can assign the role. After the timeout only connected ones count, because
    /// the others monitor another node.
    fn awaits_assignment(&self) -> bool {
        let answering = self.sentinels().filter(|peer| matches!(peer.answer, Some(Answer::Assigns(_))));
        self.present.assigning >= self.majority()
            || !self.is_timed_out() && answering.count() >= self.majority()
    }

    /// Tanist sentinels promote a replica with newer data at once, unless they do not know it or cannot reach it. So a node that
    /// is left without a role copies that data back, and they can then promote it.
    fn while_sentinels_assign(&mut self) -> Verdict {
        let may_copy = !self.past.needs_majority && self.elapsed.total >= ASSIGNMENT_TIME;
        match self.by_replicas(Basis::Sentinels) {
            Verdict::CopyBack(from) if may_copy => Verdict::CopyBack(from),
            // Operators must see which replica keeps the sentinels from promoting this node.
            Verdict::Wait(delay) if may_copy && (self.is_timed_out() || self.past.timeout.is_none()) => {
                Verdict::Wait(delay)
            }
            _ => Verdict::Wait(Delay::Assignment),
        }
    }

    /// The sentinels have another password than the node. They are running, and may be promoting a replica.
    fn is_locked_out(&self) -> bool {
        let may_wait = self.past.timeout.is_none() || self.may_be_replaced();
        let refusing = self.sentinels().filter(|peer| peer.refuses());
        may_wait && self.elapsed.total >= ASSIGNMENT_TIME && refusing.count() >= self.majority()
    }

    fn sentinels(&self) -> impl Iterator<Item = &'a Peer> + Clone + use<'a> {
        self.peers.iter().filter(|peer| matches!(peer.question, Question::Primary { .. }))
    }

    fn majority(&self) -> usize {
        self.sentinels().count() / 2 + 1
    }

    /// Returns the primary that a majority of the sentinels names, all of which assign roles.
    fn named_by_assigning(&self) -> Option<&'a Address> {
        self.named_by_majority(self.sentinels().filter_map(|peer| match &peer.answer {
            Some(Answer::Assigns(address)) => address.as_ref(),
            _ => None,
        }))
    }

    fn named_by_majority(&self, names: impl Iterator<Item = &'a Address> + Clone) -> Option<&'a Address> {
        names
            .clone()
            .find(|address| names.clone().filter(|other| other == address).count() >= self.majority())
    }
}
