//! The rules for former replicas: one may have taken over, or have writes that this node has lost in its restart.

use super::{Answer, Basis, Caveat, Delay, GRACE, Lead, Peer, ReplicaReport, ReplicaRole, Search, Verdict};
use tanist_protocol::Address;

impl<'a> Search<'a> {
    /// Decides by the former replicas. `basis` is the reason for resuming that the sentinels have left.
    pub(super) fn by_replicas(&mut self, basis: Basis) -> Verdict {
        let verdict = if let Some(primary) = self.successor() {
            Verdict::Follow(primary, Lead::TookOver)
        } else if let Some(delay) = self.missing_answer() {
            Verdict::Wait(delay)
        } else {
            self.by_longest_log(basis).unwrap_or_else(|| Verdict::Resume(self.final_basis(basis)))
        };
        self.findings.may_lack_data = Some(matches!(verdict, Verdict::Wait(_) | Verdict::CopyBack(_)));
        verdict
    }

    /// Returns the primary that a former replica is, or follows.
    pub(super) fn successor(&mut self) -> Option<Address> {
        let (past, (_, end)) = (self.past, self.present.end);
        self.reports().find_map(|(address, report)| match &report.role {
            // It has missed that this node was promoted.
            _ if past.precedes_own_promotion(report) => None,
            // Redis looks like a promoted replica when it has merely started without `replicaof`, with a snapshot of any age.
            ReplicaRole::Primary => (report.restores || report.end >= end).then(|| address.clone()),
            // It receives this node's log through another replica.
            ReplicaRole::Following(_) if Some(report.history) == past.led => None,
            // A replica may not have noticed yet that this node was down.
            ReplicaRole::Following(primary) => {
                (self.is_this(primary, false) == Some(false)).then(|| primary.clone())
            }
            ReplicaRole::Waiting | ReplicaRole::Recovering => None,
        })
    }

    /// Returns why the answers so far are not enough to compare the logs.
    fn missing_answer(&self) -> Option<Delay> {
        let is_timed_out = self.is_timed_out();
        if self.peers.iter().any(|peer| peer.answer == Some(Answer::Loading)) {
            return Some(Delay::Loading);
        }
        if !is_timed_out && self.may_have_successor() {
            return Some(Delay::PossibleSuccessor);
        }
        // The address may belong to an unrelated server by now, so this wait ends too.
        if (!is_timed_out || self.may_be_replaced()) && self.replicas().any(Peer::refuses) {
            return Some(Delay::Password);
        }
        // A replica that is only slow or cut off may be the one that has confirmed the last writes.
        let others_are_gone = self.past.timeout.is_some()
            && self.elapsed.informed.is_some_and(|time| time >= GRACE)
            && self.replicas().all(|peer| peer.answer.is_some() || peer.is_absent);
        (!self.have_all_replied() && !others_are_gone && !is_timed_out).then_some(Delay::Silent)
    }

    /// Returns what the replica with the most data demands before this node resumes.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn by_longest_log(&self, basis: Basis) -> Option<Verdict> {
        let (past, end) = (self.past, self.present.end);
        // A snapshot would contain a replica's own changes, so the others send what they have first.
        let order = |report: &ReplicaReport| {
            (!report.has_own_changes && past.has_more(report, end), past.rank(report))
        };
        let (address, report) =
            self.reports().filter(|(_, report)| report.restores).max_by_key(|(_, report)| order(report))?;
        let has_more = past.has_more(report, end);

        // A restarted replica decides by the same rules. With an earlier epoch than this node it may never become the primary,
        // and without a timeout both would wait for each other.
        if has_more
            && report.role == ReplicaRole::Recovering
            && report.epoch >= past.epoch
            && !self.is_timed_out()
        {
            return Some(Verdict::Wait(Delay::RestartedWithMore));
        }
        // Another node was elected since. With that log, this one would be a second primary of its epoch.
        if basis != Basis::Sentinels && report.epoch > past.epoch && !past.histories.contains(&report.history)
        {
            return Some(Verdict::Wait(Delay::LaterElection));
        }
        has_more.then(|| Verdict::CopyBack(address.clone()))
    }

    /// Returns the reason for resuming when no replica can send more. `Alone` is the argument of a node without sentinels. After
    /// any report the result is `Replicas`, also if the wait for the other replicas has timed out.
    fn final_basis(&self, basis: Basis) -> Basis {
        if basis != Basis::Alone {
            basis
        } else if self.reports().next().is_some() {
            Basis::Replicas
        } else if self.have_all_replied() && !self.replicas().any(Peer::refuses) {
            Basis::Alone
        } else {
            Basis::Timeout
        }
    }

    /// Returns the writes that a node gives up by resuming now.
    pub(super) fn caveats_of_replicas(&self) -> impl Iterator<Item = Caveat> {
        let ahead = self.reports().find(|(_, report)| self.past.has_more(report, self.present.end));
        let silent = Vec::from_iter(self.silent_replicas().map(|peer| peer.address.clone()));
        let caveats = [
            ahead.map(|(address, _)| Caveat::OutOfReach(address.clone())),
            self.rival().cloned().map(Caveat::Rival),
            (!silent.is_empty()).then_some(Caveat::Silent(silent)),
        ];
        caveats.into_iter().flatten()
    }

    /// Returns a former replica that has been promoted.
    pub(super) fn rival(&self) -> Option<&'a Address> {
        let is_promoted =
            |report: &ReplicaReport| report.role == ReplicaRole::Primary && self.past.is_related(report);
        self.replicas().find(|peer| peer.report().is_some_and(is_promoted)).map(|peer| &peer.address)
    }

    /// Returns whether a former replica is searching for its role too.
    pub(super) fn has_restarted_replica(&self) -> bool {
        self.replicas().filter_map(Peer::report).any(|report| report.role == ReplicaRole::Recovering)
    }

    /// Returns the former replicas that have not reported their positions.
    pub(super) fn silent_replicas(&self) -> impl Iterator<Item = &'a Peer> + use<'a> {
        self.replicas().filter(|peer| !peer.has_answered())
    }

    fn have_all_replied(&self) -> bool {
        !self.past.has_unknown_peers && self.replicas().all(|peer| peer.answer.is_some())
    }

    /// Returns whether a former replica follows a process that has not said yet whether it is this one.
    fn may_have_successor(&self) -> bool {
        self.reports().any(|(_, report)| {
            let ReplicaRole::Following(primary) = &report.role else { return false };
            self.findings.unidentified.contains(primary)
                || self.asked_for_identity(primary).is_some_and(|peer| peer.answer.is_none())
        })
    }

    /// Returns the reports of the former replicas whose logs count.
    fn reports(&self) -> impl Iterator<Item = (&'a Address, &'a ReplicaReport)> + use<'a> {
        let past = self.past;
        self.replicas().filter_map(move |peer| {
            peer.report()
                .filter(|report| past.counts(report, peer.has_departed))
                .map(|report| (&peer.address, report))
        })
    }
}
