//! The witnesses of a primary: what they have reported, what it asks of them, and which sentinels they are.
//!
//! Rules (`docs/internals/invariants.md`): WI3, WI5, WI9.

use super::positions::{Copies, node_of};
use super::quorum::SILENCE;
use crate::clients::session::SessionId;
use tanist_protocol::{MAX_WITNESSES, WitnessRecord};
use tanist_replication::{Members, ReplicaLink};
use tanist_types::{LogPos, Mono, WitnessId};

/// Maximum number of sentinels whose reports are kept although they are not witnesses.
const MAX_CANDIDATES: usize = 8;

/// The last report of each witness, and of the sentinels that could become one.
#[derive(Debug, Default)]
pub(crate) struct Witnesses(Vec<Report>);

#[derive(Debug)]
struct Report {
    record: WitnessRecord,
    at: Mono,
    /// The connection on which it has arrived.
    source: SessionId,
}

impl Witnesses {
    pub(crate) fn note_report(
        &mut self,
        record: WitnessRecord,
        source: SessionId,
        members: &Members,
        now: Mono,
    ) {
        let is_listed = |id| members.witnesses().contains(&id);
        self.0.retain(|Report { record: other, at, .. }| {
            other.id != record.id && (is_listed(other.id) || now.since(*at) < SILENCE)
        });
        if is_listed(record.id) || self.0.len() < members.witnesses().len() + MAX_CANDIDATES {
            self.0.push(Report { record, at: now, source });
        }
    }

    /// Forgets a sentinel whose connection has ended, unless it is a witness. One in a cluster may have deleted its record.
    pub(crate) fn forget_candidate(&mut self, source: SessionId, members: &Members) {
        self.0.retain(|report| report.source != source || members.witnesses().contains(&report.record.id));
    }
}

impl Copies<'_> {
    /// WI3: the end of the last configuration entry if the witnesses have acknowledged it, and otherwise zero.
    #[inline]
    pub(super) fn witnessed(&self) -> LogPos {
        let entry = self.lineage.log_end(self.configured_at);
        let has_entry = |id| {
            self.witnesses.0.iter().any(|Report { record, .. }| record.id == id && record.floor == entry)
        };
        let is_witnessed = self.members().is_some_and(|members| members.most_witnesses(has_entry));
        if is_witnessed { self.configured_at } else { LogPos::ZERO }
    }

    /// WI5: the end of the last configuration entry, for the witnesses, once all nodes in sync have stored it. They also get
    /// an entry that has a majority without them: their floors then rule out older copies of a node's files (B4).
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn entry_for_witnesses(&self) -> Option<LogPos> {
        self.members().filter(|members| members.has_witnesses())?;
        let (stored, entry) = (self.stored()?, self.configured_at);
        let is_stored = stored.by_all_in_sync().min(self.counted) >= entry;
        is_stored.then_some(entry)
    }

    /// The sentinels that have reported recently, and would acknowledge an entry.
    fn present_witnesses(&self, now: Mono) -> impl Iterator<Item = WitnessId> {
        let log_end = self.lineage.log_end(self.end);
        let recent =
            self.witnesses.0.iter().filter(move |Report { at, .. }| self.silence(*at, now) < SILENCE);
        recent
            .filter(move |Report { record, .. }| !record.is_ahead_of(log_end))
            .map(|Report { record, .. }| record.id)
    }

    pub(crate) fn is_witness_present(&self, id: WitnessId, now: Mono) -> bool {
        self.present_witnesses(now).any(|present| present == id)
    }

    /// Whether a majority of this list is connected.
    pub(crate) fn reaches_majority(&self, members: &Members, now: Mono) -> bool {
        members.is_majority(|id| self.is_present(id, now), |id| self.is_witness_present(id, now))
    }

    /// Whether the group can have witnesses: it has no more than two data nodes, and no connected node is of a version
    /// that could not read them.
    pub(super) fn admits_witnesses(&self) -> bool {
        let is_older = |link: &ReplicaLink| node_of(link).is_some() && !link.info.reads_witnesses;
        self.members().is_some_and(|members| members.nodes().len() <= 2)
            && !self.replicas.online().any(|(_, link)| is_older(link))
    }

    /// WI9: the list without one of its witnesses: an absent one, or else the one with the oldest report. That may have just
    /// failed, and a list of two needs both.
    pub(super) fn without_a_witness(&self, now: Mono) -> Option<Members> {
        let members = self.members()?;
        let reported_at = |id| {
            self.witnesses.0.iter().find(|Report { record, .. }| record.id == id).map(|Report { at, .. }| *at)
        };
        let rank = |id: &&WitnessId| (self.is_witness_present(**id, now), reported_at(**id));
        let witness = members.witnesses().iter().min_by_key(rank)?;
        Some(members.without_witness(*witness))
    }

    /// WI9: the next step towards three present witnesses. An absent one is removed only if `may_replace`, and if another
    /// sentinel can take its place.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn with_better_witnesses(&self, may_replace: bool, now: Mono) -> Option<Members> {
        let members = self.members()?;
        // A member that is away may be of a version that could not read them. Fewer than three would be lost together with
        // one host, and the members could then no longer be changed.
        let may_begin = || {
            members.in_sync().all(|id| self.is_present(id, now))
                && self.present_witnesses(now).count() >= MAX_WITNESSES
        };
        if !members.has_witnesses() && !may_begin() {
            return None;
        }
        let candidate = self.present_witnesses(now).find(|id| !members.witnesses().contains(id))?;
        let has_absent = members.witnesses().iter().any(|id| !self.is_witness_present(*id, now));
        members
            .with_witness(candidate)
            .or_else(|| self.without_a_witness(now).filter(|_| has_absent && may_replace))
    }
}
