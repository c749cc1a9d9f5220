//! T5: how a restarted node that was a primary, or had no role, finds its role.
//!
//! The node asks its stored sentinels and former replicas, and calls [`resume`] after each answer and timeout. The sources
//! decide in this order:
//!
//! 1. `configured`: without sentinels, a configured primary is followed, unless it is a replica of this node.
//! 2. `sentinels`: Tanist sentinels assign the role. Other sentinels name the primary, which may be this node.
//! 3. `replicas`: the node follows a replica that has taken over, and copies back newer data before it resumes.
//! 4. `guards`: some states turn a verdict into a wait.
//! 5. `configured` again: a node that would resume may follow its configured primary instead.
//!
//! After `primary-resume-timeout`, three seconds by default, the node stops waiting for silent peers, unless a guard still needs
//! them. `histories` compares the logs of replicas with that of the node.

mod configured;
mod facts;
mod guards;
mod histories;
mod reasons;
mod replicas;
mod sentinels;

pub use facts::{
    Answer, Configured, Elapsed, Past, Peer, Position, Present, Question, ReplicaReport, ReplicaRole,
};
pub use reasons::{Awaited, Basis, Caveat, Delay, Lead};

use std::time::Duration;
use tanist_protocol::Address;

/// Time in which a running process answers a question.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// After the first useful answer, a former replica that has no process is waited for no longer than this.
pub const GRACE: Duration = Duration::from_millis(500);
/// Time in which Tanist sentinels replace a node that has moved.
pub const REPLACEMENT_TIME: Duration = Duration::from_secs(60);

/// The next action of a restarted node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// It waits for more answers.
    Wait(Delay),
    /// It resumes as the primary with its current data.
    Resume(Basis),
    /// It follows this primary.
    Follow(Address, Lead),
    /// It copies the missing part of the log from this former replica, and then asks all peers again.
    CopyBack(Address),
}

/// The result of [`resume`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Decision {
    /// The next action.
    pub verdict: Verdict,
    /// The messages for the log if the node resumes.
    pub caveats: Vec<Caveat>,
    /// The facts that the node records for the next call.
    pub findings: Findings,
}

/// The results of one call of [`resume`] besides its verdict.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Findings {
    /// The processes to ask whether they are this one.
    pub unidentified: Vec<Address>,
    /// The configured primary is a replica of this node, so it no longer comes first.
    pub configured_is_replica: bool,
    /// The timeout begins again now.
    pub restarts_timeout: bool,
    /// Whether a former replica has or may have newer data. `None` if the verdict was reached without them.
    pub may_lack_data: Option<bool>,
}

/// Decides what a restarted node does, with the answers that its peers have given so far.
#[must_use]
pub fn resume(past: &Past, present: &Present, peers: &[Peer], elapsed: Elapsed) -> Decision {
    let mut search = Search { past, present, peers, elapsed, findings: Findings::default() };
    let mut verdict = search.by_configured_primary().unwrap_or_else(|| search.by_sentinels());
    if let Some(delay) = guards::RULES.iter().find_map(|rule| rule(&search, &verdict)) {
        verdict = Verdict::Wait(delay);
    }
    let mut caveats = Vec::new();
    if let Verdict::Resume(basis) = verdict {
        match search.configured_after_sentinels(basis) {
            Ok(primary) => verdict = Verdict::Follow(primary, Lead::ConfiguredAtLast),
            Err(ignored) => caveats.extend(ignored.into_iter().chain(search.caveats_of_replicas())),
        }
    }
    Decision { verdict, caveats, findings: search.findings }
}

/// The arguments of one call of [`resume`], and its findings so far.
struct Search<'a> {
    past: &'a Past,
    present: &'a Present,
    peers: &'a [Peer],
    elapsed: Elapsed,
    findings: Findings,
}

impl<'a> Search<'a> {
    fn replicas(&self) -> impl Iterator<Item = &'a Peer> + use<'a> {
        self.peers.iter().filter(|peer| peer.question == Question::Position)
    }

    fn is_timed_out(&self) -> bool {
        !self.findings.restarts_timeout
            && self.past.timeout.is_some_and(|timeout| self.elapsed.timed >= timeout)
    }

    /// Returns whether sentinels could still be promoting a former replica, because they have not found this node.
    fn may_be_replaced(&self) -> bool {
        self.elapsed.total < REPLACEMENT_TIME && self.replicas().next().is_some()
    }

    /// Returns the peer that was asked whether it is this process.
    fn asked_for_identity(&self, address: &Address) -> Option<&'a Peer> {
        self.peers.iter().find(|peer| peer.question == Question::Identity && peer.address == *address)
    }

    /// Returns whether the process at `address` is this one, or `None` until it has answered. If it is silent and the caller
    /// `stops_waiting`, the address that this node had before the restart decides.
    fn is_this(&mut self, address: &Address, stops_waiting: bool) -> Option<bool> {
        let was_own = self.past.address.as_ref() == Some(address);
        match self.asked_for_identity(address).map(|peer| &peer.answer) {
            // Another process has this node's old address: the sentinels have not noticed yet that this node has moved.
            Some(Some(Answer::Identity(false))) if was_own => None,
            Some(Some(Answer::Identity(is_same))) => Some(*is_same),
            None if !self.findings.unidentified.contains(address) => {
                self.findings.unidentified.push(address.clone());
                None
            }
            _ => stops_waiting.then_some(was_own),
        }
    }
}
