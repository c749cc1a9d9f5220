//! Finds the role of a restarted node that was a primary or had no role (rule T5).
//!
//! 1. Tanist sentinels assign the role. While a majority of the known sentinels can do so, the node waits. If they do not
//!    find it, because it has a new address, it follows the primary that a majority of them names. If they assign no role
//!    within a second, it copies back newer data as in step 3.
//! 2. Other sentinels are asked for the primary. If a majority names this node, it resumes as the primary; if a
//!    majority names another node, it follows that one.
//! 3. Before it resumes, it asks its former replicas. It follows one that was promoted, or the primary that one
//!    follows, unless that replica had left it and missed a write, or has branched off before a history in which this node
//!    has written. If one has a longer log, the missing part is copied back first.
//! 4. If nothing is decided within the timeout, the node resumes with the data it has. Without a timeout it waits. It
//!    also waits for a former replica that is loading or fails to send its data, and longer for one that refuses its
//!    password.
//!
//! Without sentinels, a configured primary comes before all that, unless it is a replica of this node.
//!
//! A node that has moved waits longer, as the sentinels still look for it at its old address: they promote a former
//! replica after their own timeouts. If it resumed before, it would remain a second primary, unknown to the sentinels.
//!
//! This is a pure state machine: the caller sends the questions and passes in the answers.

mod answers;
mod histories;
#[cfg(test)]
mod tests;

pub use answers::{Answer, Question, ReplicaReport, ReplicaRole};

use crate::election::{Address, DurableRole, PersistentState, Restoration};
use crate::lineage::Lineage;
use crate::peers::Peers;
use histories::last_written;
use std::time::Duration;
use tanist_types::{Epoch, LogPos, Mono, ReplId};

/// Time after which an unanswered question is sent again.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// That time grows up to this one, because the repetition cancels the question, and a slow peer would never be heard.
const MAX_ANSWER_TIMEOUT: Duration = Duration::from_secs(4);
/// Pause before a question is repeated, because the peer was unreachable or its answer decided nothing.
const RETRY: Duration = Duration::from_millis(100);
/// After the first useful answer, a former replica that has no process is waited for no longer than this.
const GRACE: Duration = Duration::from_millis(500);
/// Time in which Tanist sentinels assign a role to a node that is still at the address that they know.
const ASSIGNMENT_TIME: Duration = Duration::from_secs(1);
/// Time in which Tanist sentinels replace a node that has moved.
const REPLACEMENT_TIME: Duration = Duration::from_secs(60);
/// A former replica that was loading counts as silent when it has not said so again for this long.
const LOADING_SILENCE: Duration = Duration::from_secs(15);
/// Pause after a failed attempt to copy missing data.
const COPY_RETRY: Duration = Duration::from_secs(1);

/// What the node does next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// Wait for answers.
    Wait(Awaited),
    /// Resume as the primary with the current data.
    Resume(Basis),
    /// Follow this primary.
    Follow(Address, Basis),
    /// Copy the missing part of the log from this former replica, then ask again.
    Restore(Address),
}

/// The event that a node without a role waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Awaited {
    /// Tanist sentinels to assign the role.
    Assignment,
    /// A majority of the known sentinels to name the primary.
    Sentinels,
    /// The former replicas to report their positions.
    Replicas,
    /// A former replica to accept this node's password.
    Access,
}

/// The source that has decided.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Basis {
    /// A majority of the sentinels.
    Sentinels,
    /// The former replicas.
    Replicas,
    /// The configuration.
    Configuration,
    /// No sentinel and no other node with the data is recorded.
    Alone,
    /// Nothing was decided within the timeout.
    Timeout,
}

/// Index of a peer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct PeerIx(pub usize);

#[derive(Clone, PartialEq, Eq, Debug)]
struct Peer {
    address: Address,
    question: Question,
    /// When the unanswered question was sent.
    asked: Option<Mono>,
    /// How long its answer may take.
    patience: Duration,
    /// When the next question is due.
    next: Mono,
    answer: Option<Answer>,
    /// When it last answered.
    heard: Mono,
    /// Its host has refused the last connection, so no process has its data in memory.
    is_absent: bool,
}

impl Peer {
    fn new(address: Address, question: Question, now: Mono) -> Peer {
        Peer {
            address,
            question,
            asked: None,
            patience: ANSWER_TIMEOUT,
            next: now,
            answer: None,
            heard: now,
            is_absent: false,
        }
    }

    fn due(&self) -> Mono {
        self.asked.map_or(self.next, |at| at + self.patience)
    }
}

/// The primary that the configuration names.
#[derive(Clone, Debug)]
struct Configured {
    address: Address,
    /// Whether it is recorded as a replica of this node.
    was_replica: bool,
}

/// End of this node's log: replication id of the last entry, and position.
pub type Position = (ReplId, LogPos);

/// Information that the node has without sending questions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Observed<'a> {
    /// How many Tanist sentinels are connected to it.
    pub assigning: usize,
    /// The primaries named in hello messages of other sentinels, one for each sentinel that could not be reached.
    pub hellos: &'a [Address],
}

/// A restarted node's search for its role.
#[derive(Clone, Debug)]
pub struct RoleSearch {
    began: Mono,
    /// The timeout counts from here: the last time at which sentinels were replacing this node.
    timed_from: Mono,
    timeout: Option<Duration>,
    /// The address under which sentinels named this node before the restart.
    own_address: Option<Address>,
    /// The replication ids of the node's log before the restart, oldest first.
    histories: Vec<ReplId>,
    /// The last one under which the loaded log has more than a marker.
    last_written: ReplId,
    /// The one under which it was the primary, if it was.
    led: Option<ReplId>,
    /// The only epoch in which it may resume.
    epoch: Epoch,
    peers: Vec<Peer>,
    /// The replicas that had left it before the restart.
    departed: Vec<Address>,
    /// Whether there are peers with unknown addresses, because an older version wrote the state file.
    unknown_peers: bool,
    /// The replication id that its last restore began. Earlier ones are given up.
    restored: Option<ReplId>,
    /// The configured primary, until it turns out to be a replica of this node.
    configured: Option<Configured>,
    /// Elections need a majority of the nodes, so they do not rely on this one alone.
    needs_majority: bool,
    /// No former replica has newer data, or the time for their answers is over.
    has_all_data: bool,
    /// When a peer first gave an answer that allows a decision.
    informed: Option<Mono>,
    /// When [`verdict`](Self::verdict) was last called.
    last_verdict: Mono,
}

impl RoleSearch {
    /// Starts the search of a node with this persistent state. `loaded` is the lineage of the loaded data, which ends at
    /// `end`.
    #[must_use]
    pub fn new(
        stored: &PersistentState,
        (loaded, end): (&Lineage, LogPos),
        timeout: Option<Duration>,
        now: Mono,
    ) -> RoleSearch {
        let peers = &stored.contacts.peers;
        let sentinels = peers
            .sentinels()
            .iter()
            .map(|s| Peer::new(s.address.clone(), Question::Primary { group: s.group.clone() }, now));
        let replicas = peers.replicas().iter().map(|a| Peer::new(a.clone(), Question::Position, now));
        let mut search = RoleSearch {
            began: now,
            timed_from: now,
            timeout,
            own_address: peers.own_address().cloned(),
            histories: Vec::new(),
            last_written: last_written(loaded, end, stored.group.as_deref()),
            led: (stored.role == DurableRole::Primary).then(|| stored.log.lineage.current().id),
            epoch: stored.vote.accepted,
            departed: peers.departed().to_vec(),
            peers: sentinels.chain(replicas).collect(),
            unknown_peers: stored.has_dependents()
                && *peers == Peers::default()
                && stored.members().is_none(),
            restored: None,
            configured: None,
            needs_majority: stored.vote.majority,
            has_all_data: false,
            informed: None,
            last_verdict: now,
        };
        search.learn(&stored.log.lineage);
        search.learn(loaded);
        // B6: replicas that still have the data from before a restore must not bring it back.
        if let Some(restored) = stored.restore.last.and_then(Restoration::history) {
            let given_up = search.histories.iter().position(|id| *id == restored);
            search.histories.drain(..given_up.unwrap_or(0));
            search.restored = given_up.map(|_| restored);
        }
        search
    }

    /// Makes the search end with this configured primary, unless that is a replica of this node. After a `FAILOVER`
    /// the configuration may still name the former primary, and the two would follow each other.
    pub fn prefer_configured(&mut self, address: Address) {
        let was_replica = self.peer_at(&address).is_some();
        if !was_replica {
            self.peers.push(Peer::new(address.clone(), Question::Position, self.began));
        }
        self.configured = Some(Configured { address, was_replica });
    }

    fn peer_at(&self, address: &Address) -> Option<&Peer> {
        self.peers.iter().find(|p| p.question == Question::Position && p.address == *address)
    }

    /// Returns whether the node at this address has this node's log and waits for its primary, or still follows this
    /// node. `None` until that is known.
    pub fn is_own_replica(&mut self, address: &Address, now: Mono) -> Option<bool> {
        let was_replica = self.configured.as_ref().is_some_and(|configured| configured.was_replica);
        let (role, is_known) = match self.peer_at(address)?.answer.as_ref()? {
            Answer::Loading => return None,
            Answer::Position(Some(report)) if self.rank(report).is_some() => {
                (report.role.clone(), self.index(report.history).is_some())
            }
            _ => return Some(false),
        };
        match role {
            ReplicaRole::Waiting => Some(true),
            ReplicaRole::Following(primary) => {
                self.is_this(&primary, now >= self.began + ANSWER_TIMEOUT, now)
            }
            // A disk that was full has not stored that the node became a replica.
            ReplicaRole::Recovering => Some(was_replica && is_known),
            ReplicaRole::Primary => Some(false),
        }
    }

    /// Returns what the configured primary decides; `None` if there is none, or if it is a replica of this node.
    fn consult_configured(&mut self, now: Mono) -> Option<Verdict> {
        let Configured { address, was_replica } = self.configured.clone()?;
        let is_gone = |p: &Peer| p.answer.is_none() && (p.is_absent || now >= self.began + ANSWER_TIMEOUT);
        // A former replica that is down may return as a replica, however late.
        let is_due = !was_replica && self.peer_at(&address).is_some_and(is_gone);
        match self.is_own_replica(&address, now) {
            Some(true) => {
                self.configured = None;
                self.timed_from = now;
                None
            }
            None if !is_due => Some(Verdict::Wait(Awaited::Replicas)),
            Some(false) | None => Some(Verdict::Follow(address, Basis::Configuration)),
        }
    }

    /// Returns whether the peer at this address has answered.
    #[must_use]
    pub fn has_answer(&self, address: &Address) -> bool {
        let is_useful = |p: &Peer| p.answer.as_ref().is_some_and(|answer| *answer != Answer::Refused);
        self.peers.iter().any(|p| p.address == *address && is_useful(p))
    }

    /// Returns whether the last question to a peer has reached it.
    #[must_use]
    pub fn is_reached(&self, ix: PeerIx) -> bool {
        self.peers.get(ix.0).is_some_and(|peer| peer.answer.is_some())
    }

    /// Returns the questions to send now. A repeated question replaces the previous one.
    pub fn questions(&mut self, now: Mono) -> Vec<(PeerIx, Address, Question)> {
        let mut due = Vec::new();
        for (ix, peer) in self.peers.iter_mut().enumerate().filter(|(_, p)| p.due() <= now) {
            peer.is_absent &= peer.asked.is_none();
            if peer.asked.replace(now).is_some() {
                peer.patience = (peer.patience * 3 / 2).min(MAX_ANSWER_TIMEOUT);
            }
            due.push((PeerIx(ix), peer.address.clone(), peer.question.clone()));
        }
        due
    }

    /// When a question is due, or the verdict may change without an answer.
    #[must_use]
    pub fn deadline(&self) -> Mono {
        let replaced = self.timeout.map(|_| self.began + REPLACEMENT_TIME);
        let timeouts =
            [self.timeout.map(|t| self.timed_from + t), self.informed.map(|at| at + GRACE), replaced];
        let timeouts = timeouts.into_iter().flatten().filter(|at| *at > self.last_verdict);
        self.peers.iter().map(Peer::due).chain(timeouts).fold(Mono::NEVER, Mono::min)
    }

    /// Records an answer. The peer is asked again later, in case nothing is decided until then.
    pub fn answered(&mut self, ix: PeerIx, answer: Answer, now: Mono) {
        let informs = match &answer {
            Answer::Position(Some(report)) => self.rank(report).is_some(),
            Answer::Identity(same) => *same,
            _ => false,
        };
        let Some(peer) = self.peers.get_mut(ix.0) else { return };
        (peer.asked, peer.next, peer.answer) = (None, now + RETRY, Some(answer));
        (peer.heard, peer.is_absent) = (now, false);
        if informs {
            self.informed.get_or_insert(now);
        }
    }

    /// Records that a peer could not be reached or sent an invalid answer.
    pub fn failed(&mut self, ix: PeerIx, now: Mono) {
        let Some(peer) = self.peers.get_mut(ix.0) else { return };
        peer.asked = None;
        peer.next = now + RETRY;
        // A replica with too many clients or in protected mode may close a connection without its error.
        let is_recent = now.since(peer.heard) < LOADING_SILENCE;
        peer.answer
            .take_if(|answer| *answer != Answer::Loading && !(*answer == Answer::Refused && is_recent));
        peer.is_absent = false;
    }

    /// Records that the host of a peer has refused the connection.
    pub fn absent(&mut self, ix: PeerIx, now: Mono) {
        self.failed(ix, now);
        if let Some(peer) = self.peers.get_mut(ix.0) {
            (peer.answer, peer.is_absent) = (None, true);
        }
    }

    /// Returns whether a former replica is searching for its role too.
    #[must_use]
    pub fn has_restarted_replica(&self) -> bool {
        self.peers.iter().any(|p| matches!(&p.answer, Some(Answer::Position(Some(report))) if report.role == ReplicaRole::Recovering))
    }

    /// Returns the former replicas that have not reported their positions.
    pub fn silent_replicas(&self) -> impl Iterator<Item = &Address> {
        let is_silent = |p: &&Peer| matches!(p.answer, None | Some(Answer::Refused));
        self.peers.iter().filter(|p| p.question == Question::Position).filter(is_silent).map(|p| &p.address)
    }

    /// Returns whether a replica that had not left this node has not reported its position.
    #[must_use]
    pub fn has_silent_follower(&self) -> bool {
        self.silent_replicas().any(|address| !self.departed.contains(address))
    }

    /// Takes a log for the continuation of this node's empty one, because the node has lost its files.
    pub fn adopt(&mut self, history: ReplId) {
        self.histories.push(history);
    }

    /// Records the end of an attempt to copy from a former replica. All peers are asked again, because roles may have
    /// changed. `lineage` is that of the data that this node has now.
    pub fn restored(&mut self, lineage: &Lineage, complete: bool, now: Mono) {
        self.learn(lineage);
        if complete {
            self.last_written = lineage.current().id;
        }
        let next = if complete { now } else { now + COPY_RETRY };
        for peer in &mut self.peers {
            (peer.asked, peer.next, peer.answer) = (None, next, None);
        }
        // Copying may have taken longer than the timeout, and the peers need time to answer.
        self.timed_from = next;
        self.informed = None;
    }

    /// Returns what to do now.
    pub fn verdict(&mut self, own: Position, observed: Observed<'_>, now: Mono) -> Verdict {
        self.last_verdict = now;
        for peer in self.peers.iter_mut().filter(|peer| now.since(peer.heard) >= LOADING_SILENCE) {
            peer.answer.take_if(|answer| *answer == Answer::Loading);
        }
        if let Some(verdict) = self.consult_configured(now) {
            return verdict;
        }
        let sentinels = self.peers.iter().filter(|p| matches!(p.question, Question::Primary { .. })).count();
        let majority = sentinels / 2 + 1;
        // The sentinels switch one by one, and the timeout must not end the search between their answers.
        if now >= self.began + ASSIGNMENT_TIME && self.is_being_replaced(majority, now) {
            self.timed_from = self.timed_from.max(now);
        }
        let over = self.timeout.is_some_and(|timeout| now >= self.timed_from + timeout);
        if observed.assigning < majority
            && now >= self.began + ASSIGNMENT_TIME
            && let Some(primary) = self.named_by_assigning(majority)
            && self.is_this(&primary, false, now) == Some(false)
        {
            return Verdict::Follow(primary, Basis::Sentinels);
        }
        let answering = self.peers.iter().filter(|p| matches!(p.answer, Some(Answer::Assigns(_)))).count();
        // After the timeout only connected sentinels count: others monitor another node.
        let assigning = if over { observed.assigning } else { answering.max(observed.assigning) };
        if assigning >= majority {
            // They promote a replica with newer data at once, unless they do not know it or cannot reach it.
            let may_copy = !self.needs_majority && now >= self.began + ASSIGNMENT_TIME;
            return match self.consult_replicas(own, Basis::Sentinels, over, now) {
                Verdict::Restore(from) if may_copy => Verdict::Restore(from),
                // Operators must see which replica keeps the sentinels from promoting this node.
                Verdict::Wait(awaited) if may_copy && (over || self.timeout.is_none()) => {
                    Verdict::Wait(awaited)
                }
                _ => Verdict::Wait(Awaited::Assignment),
            };
        }
        let mut reason = Basis::Alone;
        if sentinels > 0 {
            let named = self.named(majority, observed.hellos);
            reason = match named.and_then(|primary| Some((self.is_this(&primary, over, now)?, primary))) {
                Some((true, _)) => Basis::Sentinels,
                Some((false, primary)) => return Verdict::Follow(primary, Basis::Sentinels),
                None if self.is_locked_out(majority, now) => {
                    // They cannot tell this node what they decide, but its former replicas show it.
                    let successor =
                        self.successor(own.1, now).map(|primary| Verdict::Follow(primary, Basis::Replicas));
                    return successor.unwrap_or(Verdict::Wait(Awaited::Sentinels));
                }
                None if over => Basis::Timeout,
                None => return Verdict::Wait(Awaited::Sentinels),
            };
        }
        self.consult_replicas(own, reason, over, now)
    }

    /// Whether a majority of Tanist sentinels names the address that this node had, and no longer has.
    fn is_being_replaced(&mut self, majority: usize, now: Mono) -> bool {
        self.may_be_replaced(now)
            && self.named_by_assigning(majority).is_some_and(|named| {
                Some(&named) == self.own_address.as_ref() && self.is_this(&named, false, now) != Some(true)
            })
    }

    /// Whether a majority of the sentinels is running and may be replacing this node, but refuses its questions.
    fn is_locked_out(&self, majority: usize, now: Mono) -> bool {
        let refusing = self.refusing().filter(|p| matches!(p.question, Question::Primary { .. }));
        let may_wait = self.timeout.is_none() || self.may_be_replaced(now);
        may_wait && now >= self.began + ASSIGNMENT_TIME && refusing.count() >= majority
    }

    fn may_be_replaced(&self, now: Mono) -> bool {
        now < self.began + REPLACEMENT_TIME && self.peers.iter().any(|p| p.question == Question::Position)
    }

    fn refusing(&self) -> impl Iterator<Item = &Peer> {
        self.peers.iter().filter(|p| p.answer == Some(Answer::Refused))
    }

    /// Returns a former replica that does not accept this node's password.
    #[must_use]
    pub fn refusing_replica(&self) -> Option<&Address> {
        self.refusing().find(|p| p.question == Question::Position).map(|p| &p.address)
    }

    /// The primary that a former replica is, or follows. The log of this node ends at `end`.
    fn successor(&mut self, end: LogPos, now: Mono) -> Option<Address> {
        let led = self.led.and_then(|id| self.index(id));
        self.reports().into_iter().find_map(|(address, report)| match report.role {
            // It has missed that this node was promoted.
            _ if self.index(report.history).is_some_and(|index| Some(index) < led) => None,
            // Redis looks like a promoted replica when it has merely started without `replicaof`, with a snapshot of any age.
            ReplicaRole::Primary => (report.restores || report.end >= end).then_some(address),
            // It receives this node's log through another replica.
            ReplicaRole::Following(_) if Some(report.history) == self.led => None,
            // A replica may not have noticed yet that this node was down.
            ReplicaRole::Following(primary) if self.is_this(&primary, false, now) == Some(false) => {
                Some(primary)
            }
            _ => None,
        })
    }

    /// Whether a former replica follows a process that has not said yet whether it is this one.
    fn may_have_successor(&self) -> bool {
        let is_open = |primary: &Address| {
            self.peers
                .iter()
                .any(|p| p.question == Question::Identity && p.address == *primary && p.answer.is_none())
        };
        self.reports()
            .iter()
            .any(|(_, report)| matches!(&report.role, ReplicaRole::Following(primary) if is_open(primary)))
    }

    /// The primary that a majority of the sentinels names.
    fn named(&self, majority: usize, hellos: &[Address]) -> Option<Address> {
        let answers = self.peers.iter().filter_map(|p| match &p.answer {
            Some(Answer::Primary(address)) => address.as_ref(),
            _ => None,
        });
        most_named(answers.chain(hellos).collect(), majority)
    }

    /// The primary that a majority of the sentinels names, all of which assign roles.
    fn named_by_assigning(&self, majority: usize) -> Option<Address> {
        let answers = self.peers.iter().filter_map(|p| match &p.answer {
            Some(Answer::Assigns(address)) => address.as_ref(),
            _ => None,
        });
        most_named(answers.collect(), majority)
    }

    /// Returns whether the process at `address` is this one, `None` if unknown yet. The process is asked; if it does
    /// not answer within the timeout, the address that this node had before the restart decides.
    fn is_this(&mut self, address: &Address, over: bool, now: Mono) -> Option<bool> {
        let had = self.own_address.as_ref() == Some(address);
        match self.peers.iter().find(|p| p.question == Question::Identity && p.address == *address) {
            // Another process has this node's old address: the sentinels have not noticed yet that this node has moved.
            Some(Peer { answer: Some(Answer::Identity(false)), .. }) if had => None,
            Some(Peer { answer: Some(Answer::Identity(same)), .. }) => Some(*same),
            Some(_) => over.then_some(had),
            None => {
                self.peers.push(Peer::new(address.clone(), Question::Identity, now));
                None
            }
        }
    }

    /// Returns whether a former replica has or may have newer data, as of the last verdict.
    #[must_use]
    pub fn may_lack_data(&self) -> bool {
        !self.has_all_data
    }

    fn consult_replicas(&mut self, own: Position, reason: Basis, over: bool, now: Mono) -> Verdict {
        let verdict = self.verdict_of_replicas(own, reason, over, now);
        self.has_all_data = matches!(verdict, Verdict::Resume(_) | Verdict::Follow(..));
        verdict
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn verdict_of_replicas(&mut self, own: Position, reason: Basis, over: bool, now: Mono) -> Verdict {
        if let Some(primary) = self.successor(own.1, now) {
            return Verdict::Follow(primary, Basis::Replicas);
        }
        if self.peers.iter().any(|p| p.answer == Some(Answer::Loading)) || !over && self.may_have_successor()
        {
            return Verdict::Wait(Awaited::Replicas);
        }
        // The address may belong to an unrelated server by now, so the wait ends.
        let may_wait = !over || self.may_be_replaced(now);
        if may_wait && self.refusing_replica().is_some() {
            return Verdict::Wait(Awaited::Access);
        }
        let reports = self.reports();
        let all = !self.unknown_peers
            && self.peers.iter().all(|p| p.question != Question::Position || p.answer.is_some());
        // A replica that is only slow or cut off may be the one that has confirmed the last writes.
        let may_run = |p: &Peer| p.question == Question::Position && p.answer.is_none() && !p.is_absent;
        let enough = self.timeout.is_some()
            && self.informed.is_some_and(|at| now >= at + GRACE)
            && !self.peers.iter().any(may_run);
        if !all && !enough && !over {
            return Verdict::Wait(Awaited::Replicas);
        }
        // A snapshot would contain a replica's own changes, so the others send what they have first.
        let order = |r: &ReplicaReport| (!r.has_own_changes && self.has_more(r, own), self.rank(r));
        let longest = reports.iter().filter(|(_, report)| report.restores).max_by_key(|(_, r)| order(r));
        match longest {
            // It should rather be the primary, and decides by the same rules. With an earlier epoch than this node it may
            // never become that, and without a timeout both would wait for each other.
            Some((_, r))
                if r.role == ReplicaRole::Recovering
                    && r.epoch >= self.epoch
                    && self.has_more(r, own)
                    && !over =>
            {
                Verdict::Wait(Awaited::Replicas)
            }
            // Another node was elected since. With that log, this one would be a second primary of its epoch.
            Some((_, r))
                if reason != Basis::Sentinels && r.epoch > self.epoch && self.index(r.history).is_none() =>
            {
                Verdict::Wait(Awaited::Assignment)
            }
            Some((address, r)) if self.has_more(r, own) => Verdict::Restore(address.clone()),
            _ if reason != Basis::Alone => Verdict::Resume(reason),
            _ if !reports.is_empty() => Verdict::Resume(Basis::Replicas),
            _ if all && self.refusing_replica().is_none() => Verdict::Resume(Basis::Alone),
            _ => Verdict::Resume(Basis::Timeout),
        }
    }

    /// Returns a former replica that has been promoted.
    #[must_use]
    pub fn rival(&self) -> Option<&Address> {
        let is_promoted = |peer: &&Peer| {
            matches!(&peer.answer, Some(Answer::Position(Some(report)))
                if report.role == ReplicaRole::Primary && self.rank(report).is_some())
        };
        self.peers.iter().find(is_promoted).map(|peer| &peer.address)
    }

    /// Returns a former replica that has newer data but cannot send it.
    #[must_use]
    pub fn out_of_reach(&self, own: Position) -> Option<Address> {
        let mut ahead = self.reports().into_iter().filter(|(_, report)| self.has_more(report, own));
        ahead.next().map(|(address, _)| address)
    }
}

/// Returns the address that occurs at least `majority` times.
fn most_named(named: Vec<&Address>, majority: usize) -> Option<Address> {
    let votes = |address: &Address| named.iter().filter(|other| **other == address).count();
    named.iter().find(|address| votes(address) >= majority).map(|address| (*address).clone())
}
