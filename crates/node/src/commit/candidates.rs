//! Measures the replicas and counts the sentinels of a primary, as the facts for [`tanist_recovery::next_members`].
//!
//! A replica is measured in rounds. Each begins with the committed position at that time, and ends when the replica has stored that
//! much. So only a replica that the majority has left behind lags, however slow all of them are.

use super::positions::{Copies, counted, node_of};
use super::quorum::SILENCE;
use crate::clients::session::SessionId;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_protocol::Candidacy;
use tanist_recovery::members::{Contact, Node, Outsider};
use tanist_replication::{Members, ReplicaLink, SyncTimes};
use tanist_types::{LogPos, Mono, NodeId, RunId};

/// A sentinel of Redis or Valkey counts for this long after its last hello, which it sends every two seconds.
const FOREIGN_TTL: Duration = Duration::from_secs(10);
/// A Tanist sentinel identifies itself within this time after its first hello on a connection.
const IDENTIFICATION: Duration = Duration::from_secs(1);
/// Maximum number of recorded sentinels of each kind.
const MAX_SENTINELS: usize = 64;

/// The progress of the members and of the other Tanist replicas.
#[derive(Debug, Default)]
pub(crate) struct Candidates {
    rounds: BTreeMap<NodeId, Round>,
    /// The last candidacy of each member that has announced its end. It stays gone, even if the list could not change at once.
    farewells: BTreeMap<NodeId, Candidacy>,
    /// When an operator last sent `CONFIG SET quorum-commit yes`. The replicas of that time are no guests (MB8).
    pub(crate) declared_at: Option<Mono>,
    /// The target of a switchover, and until when it comes before the other replicas.
    pub(crate) requested: Option<(NodeId, Mono)>,
}

#[derive(Clone, Copy, Debug)]
enum Round {
    /// The node has been absent since then.
    Absent(Mono),
    /// It has not stored `goal` yet. `last` is the length of the round before, if there was one.
    Running { goal: LogPos, since: Mono, last: Option<Duration> },
}

impl Candidates {
    /// Measures all nodes again, because the log gets its first list: a node must have stored that before it is added (M3).
    pub(super) fn restart(&mut self) {
        self.rounds.clear();
    }

    /// Measures the other members and the replicas that could become one. `is_mate` returns whether a node is in this shard, or
    /// `None` if that is not known yet. A disk is slow if it is much slower than `own_syncs`.
    pub(crate) fn measure(
        &mut self,
        copies: Copies<'_>,
        is_mate: impl Fn(NodeId) -> Option<bool>,
        own_syncs: Option<SyncTimes>,
        now: Mono,
    ) -> Vec<Node> {
        let members = copies.members().map_or(&[][..], Members::nodes);
        let mut ids = Vec::from_iter(members.iter().map(|member| member.id));
        for (_, link) in copies.replicas.online().filter(|(_, link)| link.info.keeps_data()) {
            ids.extend(node_of(link).filter(|id| !ids.contains(id) && is_mate(*id) == Some(true)));
        }
        ids.retain(|id| *id != copies.own.node);
        self.rounds.retain(|id, _| ids.contains(id));
        self.farewells.retain(|id, _| ids.contains(id) && !copies.is_present(*id, now));
        let goal = copies.committed().max(copies.configured_at).min(copies.end);
        let node = |id: NodeId| {
            let link = copies.link_to(id).filter(|_| copies.is_present(id, now));
            let contact = self.advance(id, link, copies, goal, now);
            let listed = || copies.last_address(members.iter().find(|member| member.id == id)?).cloned();
            let candidacy = link.and_then(|link| self.candidacy(link));
            self.farewells.extend(candidacy.filter(|it| it.is_leaving).map(|it| (id, it)));
            let syncs = link.filter(|_| copies.counts_disk_of(id)).and_then(|link| link.syncs).zip(own_syncs);
            Node {
                id,
                address: copies.address_of(id).or_else(listed),
                contact: match link {
                    _ if is_mate(id) == Some(false) => Contact::Left,
                    Some(link) if copies.is_followed_at_address(link) => Contact::Unconfirmed,
                    _ => contact,
                },
                candidacy: candidacy.or(self.farewells.get(&id).copied()),
                has_slow_disk: syncs.is_some_and(|(its, own)| its.is_outpaced_by(own)),
            }
        };
        ids.into_iter().map(node).collect()
    }

    fn advance(
        &mut self,
        id: NodeId,
        link: Option<&ReplicaLink>,
        copies: Copies<'_>,
        next: LogPos,
        now: Mono,
    ) -> Contact {
        let before = self.rounds.get(&id).copied();
        let Some(link) = link else {
            let since = match before {
                Some(Round::Absent(since)) => since,
                _ => copies.last_seen(id).unwrap_or(now),
            };
            self.rounds.insert(id, Round::Absent(since));
            return Contact::Absent(copies.silence(since, now));
        };
        let (goal, since, mut last) = match before {
            Some(Round::Running { goal, since, last }) => (goal, since, last),
            _ => (next, now, None),
        };
        let (stored, time) = (counted(link.acked(), copies.syncs), copies.silence(since, now));
        // The log of a new group is empty until its first write or ping.
        if stored >= goal && (link.acked().received > LogPos::ZERO || copies.end == LogPos::ZERO) {
            // The time until the next measurement is no lag.
            last = Some(if stored >= next { Duration::ZERO } else { time });
            self.rounds.insert(id, Round::Running { goal: next, since: now, last });
            return Contact::Following(last.unwrap_or_default());
        }
        self.rounds.insert(id, Round::Running { goal, since, last });
        last.map_or(Contact::Joining(time), |last| Contact::Following(last.max(time)))
    }

    fn candidacy(&self, link: &ReplicaLink) -> Option<Candidacy> {
        let was_there = Some(link.connected_at) <= self.declared_at;
        link.info.candidacy.map(|it| Candidacy { is_declared: it.is_declared || was_there, ..it })
    }
}

impl Copies<'_> {
    /// Returns whether an entry counts for a replica only when its disk has it.
    pub(super) fn counts_disk_of(&self, node: NodeId) -> bool {
        self.syncs || self.link_to(node).is_some_and(|link| link.acked().counted.is_some())
    }

    /// Returns whether another node has connected from the address of a link since its last message.
    fn is_followed_at_address(&self, link: &ReplicaLink) -> bool {
        self.replicas.online().any(|(_, other)| {
            node_of(other) != node_of(link)
                && other.address() == link.address()
                && link.connected_at < other.connected_at
                && link.last_heard() <= other.connected_at
        })
    }
}

/// The sentinels that monitor a node with `quorum-commit auto`.
#[derive(Debug, Default)]
pub(crate) struct Monitors {
    /// The last report of each Tanist sentinel: its time, and whether it has named a replica of Redis or Valkey.
    reports: BTreeMap<RunId, (Mono, Option<Outsider>)>,
    /// The first and the last hello on each connection that has sent no `TANIST` command.
    hellos: BTreeMap<SessionId, (Mono, Mono)>,
}

impl Monitors {
    /// Records `TANIST REPORT`.
    pub(crate) fn note_report(&mut self, sentinel: RunId, outsider: Option<Outsider>, now: Mono) {
        self.reports.retain(|_, (at, _)| now.since(*at) < SILENCE);
        if self.reports.len() < MAX_SENTINELS || self.reports.contains_key(&sentinel) {
            self.reports.insert(sentinel, (now, outsider));
        }
    }

    /// Records a hello. `is_tanist`: its connection has sent a `TANIST` command.
    pub(crate) fn note_hello(&mut self, session: SessionId, is_tanist: bool, now: Mono) {
        self.hellos.retain(|id, (_, last)| now.since(*last) < FOREIGN_TTL && !(is_tanist && *id == session));
        if !is_tanist && self.hellos.len() < MAX_SENTINELS {
            self.hellos.entry(session).or_insert((now, now));
        }
        self.hellos.entry(session).and_modify(|(_, last)| *last = now);
    }

    /// Returns the number of Tanist sentinels.
    pub(crate) fn count(&self, now: Mono) -> usize {
        self.recent_reports(now).count()
    }

    /// Returns a process of Redis or Valkey that takes part in failovers.
    pub(crate) fn outsider(&self, now: Mono) -> Option<Outsider> {
        let is_foreign = |(first, last): &(Mono, Mono)| {
            last.since(*first) >= IDENTIFICATION && now.since(*last) < FOREIGN_TTL
        };
        let sentinel = self.hellos.values().any(is_foreign).then_some(Outsider::Sentinel);
        sentinel.or_else(|| self.recent_reports(now).flatten().next())
    }

    fn recent_reports(&self, now: Mono) -> impl Iterator<Item = Option<Outsider>> {
        self.reports.values().filter(move |(at, _)| now.since(*at) < SILENCE).map(|(_, outsider)| *outsider)
    }
}
