//! Schedules the questions of a restarted node, and keeps the answers for [`tanist_recovery::resume()`] (rule T5).
//!
//! The caller sends the questions and passes in the answers.

mod histories;
#[cfg(test)]
mod tests;

use crate::election::{Address, DurableRole, PersistentState, Restoration};
use crate::lineage::Lineage;
use crate::peers::Peers;
use histories::{last_written, learn};
use std::time::Duration;
use tanist_recovery::resume::{
    ANSWER_TIMEOUT, Answer, Caveat, Configured, Elapsed, GRACE, Past, Peer, Present, Question,
    REPLACEMENT_TIME, Verdict, resume,
};
use tanist_recovery::start::Patience;
use tanist_types::{LogPos, Mono, ReplId};

/// The time for an answer grows up to this, because a repetition cancels the question, and a slow peer would never be heard.
const MAX_ANSWER_TIMEOUT: Duration = Duration::from_secs(4);
/// Pause before a question is repeated, because the peer was unreachable or its answer decided nothing.
const RETRY: Duration = Duration::from_millis(100);
/// A former replica that was loading counts as silent when it has not said so again for this long.
const LOADING_SILENCE: Duration = Duration::from_secs(15);
/// Pause after a failed attempt to copy missing data.
const COPY_RETRY: Duration = Duration::from_secs(1);

/// Index of a peer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PeerIx(pub usize);

/// When one peer is asked.
#[derive(Clone, Debug)]
struct Schedule {
    /// When the unanswered question was sent.
    asked: Option<Mono>,
    /// How long its answer may take.
    patience: Duration,
    /// When the next question is due.
    next: Mono,
    /// When the peer last answered.
    heard: Mono,
}

impl Schedule {
    fn due(&self) -> Mono {
        self.asked.map_or(self.next, |at| at + self.patience)
    }
}

/// The times of a search.
#[derive(Clone, Copy, Debug)]
struct Times {
    began: Mono,
    /// The timeout counts from here.
    timed_from: Mono,
    /// When a peer first gave an answer that allows a decision.
    informed: Option<Mono>,
    last_verdict: Mono,
}

/// A restarted node's search for its role.
#[derive(Clone, Debug)]
pub struct RoleSearch {
    past: Past,
    peers: Vec<Peer>,
    /// One for each of the `peers`.
    schedules: Vec<Schedule>,
    times: Times,
    /// B6: the histories begin with that of a restore, so that replicas with earlier data do not bring it back.
    is_restored: bool,
    may_lack_data: bool,
}

impl RoleSearch {
    /// Starts the search of a node with this persistent state. `loaded` is the lineage of the loaded data, which ends at `end`.
    #[must_use]
    pub fn new(
        stored: &PersistentState,
        (loaded, end): (&Lineage, LogPos),
        configured: Option<Address>,
        patience: Patience,
        timeout: Duration,
        now: Mono,
    ) -> RoleSearch {
        let mut histories = Vec::new();
        learn(&mut histories, &stored.log.lineage, false);
        learn(&mut histories, loaded, false);
        let restored = stored.restore.last.and_then(Restoration::history);
        let given_up = histories.iter().position(|id| Some(*id) == restored);
        histories.drain(..given_up.unwrap_or(0));

        let known = &stored.contacts.peers;
        let comes_first = !stored.facts().is_watched();
        let configured = configured.map(|address| Configured {
            was_replica: known.replicas().contains(&address),
            comes_first,
            address,
        });
        let past = Past {
            address: known.own_address().cloned(),
            histories,
            last_written: last_written(loaded, end, stored.group.as_deref()),
            led: (stored.role == DurableRole::Primary).then(|| stored.log.lineage.current().id),
            epoch: stored.vote.accepted,
            needs_majority: stored.vote.majority,
            has_unknown_peers: stored.has_dependents()
                && *known == Peers::default()
                && stored.members().is_none(),
            configured: configured.clone(),
            timeout: (patience != Patience::Unlimited).then_some(timeout),
            patience,
        };
        let mut search = RoleSearch {
            past,
            peers: Vec::new(),
            schedules: Vec::new(),
            times: Times { began: now, timed_from: now, informed: None, last_verdict: now },
            is_restored: given_up.is_some(),
            may_lack_data: true,
        };
        for sentinel in known.sentinels() {
            search.add(
                Peer::new(sentinel.address.clone(), Question::Primary { group: sentinel.group.clone() }),
                now,
            );
        }
        let configured = configured.filter(|it| it.comes_first && !it.was_replica).map(|it| it.address);
        for address in known.replicas().iter().cloned().chain(configured) {
            let has_departed = known.departed().contains(&address);
            search.add(Peer { has_departed, ..Peer::new(address, Question::Position) }, now);
        }
        search
    }

    fn add(&mut self, peer: Peer, now: Mono) {
        self.peers.push(peer);
        self.schedules.push(Schedule { asked: None, patience: ANSWER_TIMEOUT, next: now, heard: now });
    }

    fn entry(&mut self, ix: PeerIx) -> Option<(&mut Peer, &mut Schedule)> {
        self.peers.get_mut(ix.0).zip(self.schedules.get_mut(ix.0))
    }

    /// Returns the peers, in the order of their indices.
    #[must_use]
    pub fn peers(&self) -> &[Peer] {
        &self.peers
    }

    /// Returns whether a former replica has or may have newer data, as of the last verdict.
    #[must_use]
    pub fn may_lack_data(&self) -> bool {
        self.may_lack_data
    }

    /// Returns the questions to send now. A repeated question replaces the previous one.
    pub fn questions(&mut self, now: Mono) -> Vec<(PeerIx, Address, Question)> {
        let mut due = Vec::new();
        for (ix, (peer, schedule)) in self.peers.iter_mut().zip(&mut self.schedules).enumerate() {
            if schedule.due() > now {
                continue;
            }
            if schedule.asked.replace(now).is_some() {
                peer.is_absent = false;
                schedule.patience = (schedule.patience * 3 / 2).min(MAX_ANSWER_TIMEOUT);
            }
            due.push((PeerIx(ix), peer.address.clone(), peer.question.clone()));
        }
        due
    }

    /// Returns when a question is due, or the verdict may change without an answer.
    #[must_use]
    pub fn deadline(&self) -> Mono {
        let Times { began, timed_from, informed, last_verdict } = self.times;
        let timeouts =
            self.past.timeout.into_iter().flat_map(|time| [timed_from + time, began + REPLACEMENT_TIME]);
        let timeouts = timeouts.chain(informed.map(|at| at + GRACE)).filter(|at| *at > last_verdict);
        self.schedules.iter().map(Schedule::due).chain(timeouts).fold(Mono::NEVER, Mono::min)
    }

    /// Records an answer. The peer is asked again later, in case nothing is decided until then.
    pub fn answered(&mut self, ix: PeerIx, answer: Answer, now: Mono) {
        let informs = match &answer {
            Answer::Position(Some(report)) => self.past.is_related(report),
            Answer::Identity(is_same) => *is_same,
            _ => false,
        };
        let Some((peer, schedule)) = self.entry(ix) else { return };
        (peer.answer, peer.is_absent) = (Some(answer), false);
        (schedule.asked, schedule.next, schedule.heard) = (None, now + RETRY, now);
        if informs {
            self.times.informed.get_or_insert(now);
        }
    }

    /// Records that a peer could not be reached or sent an invalid answer.
    pub fn failed(&mut self, ix: PeerIx, now: Mono) {
        let Some((peer, schedule)) = self.entry(ix) else { return };
        (schedule.asked, schedule.next) = (None, now + RETRY);
        // A replica with too many clients or in protected mode may close a connection without its error.
        let is_recent = now.since(schedule.heard) < LOADING_SILENCE;
        peer.answer
            .take_if(|answer| *answer != Answer::Loading && !(*answer == Answer::Refused && is_recent));
        peer.is_absent = false;
    }

    /// Records that the host of a peer has refused the connection.
    pub fn absent(&mut self, ix: PeerIx, now: Mono) {
        self.failed(ix, now);
        if let Some((peer, _)) = self.entry(ix) {
            (peer.answer, peer.is_absent) = (None, true);
        }
    }

    /// Takes a log for the continuation of this node's empty one, because the node has lost its files.
    pub fn adopt(&mut self, history: ReplId) {
        self.past.histories.push(history);
    }

    /// Records the end of an attempt to copy from a former replica. All peers are asked again, because roles may have
    /// changed. `lineage` is that of the data that this node has now.
    pub fn restored(&mut self, lineage: &Lineage, is_complete: bool, now: Mono) {
        learn(&mut self.past.histories, lineage, self.is_restored);
        if is_complete {
            self.past.last_written = lineage.current().id;
        }
        let next = if is_complete { now } else { now + COPY_RETRY };
        for (peer, schedule) in self.peers.iter_mut().zip(&mut self.schedules) {
            (peer.answer, schedule.asked, schedule.next) = (None, None, next);
        }
        // Copying may have taken longer than the timeout, and the peers need time to answer.
        (self.times.timed_from, self.times.informed) = (next, None);
    }

    /// Returns what to do now, and the caveats if that is to resume.
    pub fn verdict(&mut self, present: &Present, now: Mono) -> (Verdict, Vec<Caveat>) {
        for (peer, schedule) in self.peers.iter_mut().zip(&self.schedules) {
            peer.answer
                .take_if(|answer| *answer == Answer::Loading && now.since(schedule.heard) >= LOADING_SILENCE);
        }
        let times = &mut self.times;
        let elapsed = Elapsed {
            total: now.since(times.began),
            timed: now.since(times.timed_from),
            informed: times.informed.map(|at| now.since(at)),
        };
        let decision = resume(&self.past, present, &self.peers, elapsed);

        let findings = decision.findings;
        times.last_verdict = now;
        if findings.restarts_timeout {
            times.timed_from = times.timed_from.max(now);
        }
        if let Some(configured) = &mut self.past.configured {
            configured.comes_first &= !findings.configured_is_replica;
        }
        self.may_lack_data = findings.may_lack_data.unwrap_or(self.may_lack_data);
        for address in findings.unidentified {
            self.add(Peer::new(address, Question::Identity), now);
        }
        (decision.verdict, decision.caveats)
    }
}
