//! State of one outgoing connection. A lost one is reopened at once, then with growing delays. Replies arrive
//! in the order of the commands.

use crate::{LinkId, timing};
use std::collections::VecDeque;
use tanist_types::{Epoch, Mono, WitnessId};

/// So many connections in a row may end at once before the next attempt is delayed.
const TOLERATED_BRIEF_CONNECTIONS: usize = 3;

/// The command that a reply belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Awaiting {
    /// The reply does not matter.
    Ignored,
    /// `AUTH`; an error is logged.
    Auth,
    /// A repeated `AUTH`, which tests whether a new connection could log in.
    Login,
    Ping,
    Heartbeat,
    Info,
    /// `PUBLISH` of a hello.
    Published,
    IsDown,
    /// The id of another sentinel.
    Id,
    /// The replicas that another sentinel knows.
    Replicas,
    /// The same list, only for the run ids at its addresses.
    Addresses,
    /// A request that tests whether another sentinel permits requests for votes.
    MayVote,
    Status,
    /// `FENCE` with this epoch, or `FENCE-WITNESS`.
    Fence(Epoch),
    /// The report of this witness.
    Witness(WitnessId),
    /// `PREPARE` with this epoch.
    Prepare(Epoch),
    /// `PROMOTE` with this epoch.
    Promote(Epoch),
    /// `FOLLOW`, or the `EXEC` that makes a classic node follow another primary.
    Follow,
    /// The `EXEC` that promotes a classic node, in the failover of this epoch.
    ClassicPromote(Epoch),
    /// The pause of a primary in the planned switchover of this epoch.
    Pause(Epoch),
    /// A request that tests whether that primary permits `SLAVEOF`.
    MayDemote(Epoch),
    ScriptKill,
    /// `PROBE` with the group id, to a removed address.
    Probe,
    /// `DISMISS`, to the node there.
    Dismiss,
    /// `REMOVALS`, to the node there.
    Notice,
}

/// Which of our commands an instance executes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Access {
    Granted,
    /// A sentinel replies to `PING`, as it may for clients without a password, but denies requests for votes.
    NoVotes,
    /// None: wrong password or no permission.
    Denied,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum State {
    Waiting { until: Mono },
    Opening { id: LinkId, since: Mono },
    Up { id: LinkId, since: Mono, awaiting: VecDeque<Awaiting> },
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Link {
    state: State,
    attempts: usize,
    /// How many connections in a row have ended at once.
    brief_connections: usize,
    /// An earlier connection to this address worked. If it now refuses, the process is gone.
    answered: bool,
    /// The host name had no address at the last attempt.
    unresolved: bool,
    /// The last connection led to another host.
    pub(crate) is_remote: bool,
    pub(super) access: Access,
    /// Whether it has been logged that the instance rejects our commands.
    pub(crate) is_refusal_logged: bool,
    /// The periodic commands that were refused the last time, with their errors.
    pub(super) refusals: Vec<(Awaiting, String)>,
}

impl Link {
    /// Creates a link that is due to be opened at once.
    pub(crate) fn new(now: Mono) -> Link {
        Link {
            state: State::Waiting { until: now },
            attempts: 0,
            brief_connections: 0,
            answered: false,
            unresolved: false,
            is_remote: false,
            access: Access::Granted,
            is_refusal_logged: false,
            refusals: Vec::new(),
        }
    }

    /// Returns the link's id while it is opening or up.
    pub(crate) fn id(&self) -> Option<LinkId> {
        match self.state {
            State::Waiting { .. } => None,
            State::Opening { id, .. } | State::Up { id, .. } => Some(id),
        }
    }

    /// Returns the link's id if commands can be sent.
    pub(crate) fn ready_id(&self) -> Option<LinkId> {
        match self.state {
            State::Up { id, .. } => Some(id),
            _ => None,
        }
    }

    /// Returns since when commands can be sent.
    pub(crate) fn up_since(&self) -> Option<Mono> {
        match self.state {
            State::Up { since, .. } => Some(since),
            _ => None,
        }
    }

    /// Returns whether commands can be sent.
    pub(crate) fn is_up(&self) -> bool {
        self.ready_id().is_some()
    }

    /// Returns whether commands can be sent and are executed.
    pub(crate) fn is_usable(&self) -> bool {
        self.is_up() && self.access == Access::Granted
    }

    /// Returns the error with which the instance currently refuses our login or a periodic command.
    pub(crate) fn refusal(&self) -> Option<&str> {
        self.refusals.first().map(|(_, error)| error.as_str())
    }

    /// Sets whether the instance executes none of our commands. Returns whether this is a change.
    pub(crate) fn set_denied(&mut self, denied: bool) -> bool {
        let is_change = denied != (self.access == Access::Denied);
        if is_change {
            self.access = if denied { Access::Denied } else { Access::Granted };
        }
        is_change
    }

    /// Returns when the next attempt is due; `None` while the link is opening or up.
    pub(crate) fn attempt_at(&self) -> Option<Mono> {
        match self.state {
            State::Waiting { until } => Some(until),
            _ => None,
        }
    }

    /// Returns when the running attempt began.
    pub(crate) fn opening_since(&self) -> Option<Mono> {
        match self.state {
            State::Opening { since, .. } => Some(since),
            _ => None,
        }
    }

    /// Records the start of an attempt.
    pub(crate) fn opening(&mut self, id: LinkId, now: Mono) {
        self.state = State::Opening { id, since: now };
    }

    /// Records that the attempt succeeded.
    pub(crate) fn opened(&mut self, now: Mono) {
        if let State::Opening { id, .. } = self.state {
            self.state = State::Up { id, since: now, awaiting: VecDeque::new() };
            self.refusals.clear();
        }
    }

    /// Records that the connection or the attempt ended, and schedules the next attempt. Returns the commands
    /// without a reply.
    pub(crate) fn lost(&mut self, now: Mono) -> Vec<Awaiting> {
        let unanswered = match &mut self.state {
            State::Up { awaiting, .. } => std::mem::take(awaiting).into(),
            _ => Vec::new(),
        };
        if let Some(since) = self.up_since() {
            // A proxy in front of a stopped member accepts every connection and closes it.
            let is_brief = now.since(since) < timing::BRIEF_CONNECTION;
            self.brief_connections = if is_brief { self.brief_connections + 1 } else { 0 };
            self.attempts = self.brief_connections.saturating_sub(TOLERATED_BRIEF_CONNECTIONS);
        }
        let pause = timing::RECONNECT[self.attempts.min(timing::RECONNECT.len() - 1)];
        self.attempts += 1;
        self.state = State::Waiting { until: now + pause };
        unanswered
    }

    /// Schedules an attempt at once, for instance because the address changed.
    pub(crate) fn retry(&mut self, now: Mono) {
        self.attempts = 0;
        self.state = State::Waiting { until: now };
    }

    /// Returns whether an earlier connection to this address worked.
    pub(crate) fn answered(&self) -> bool {
        self.answered
    }

    /// Returns whether the last attempt failed because the host name had no address.
    pub(crate) fn is_unresolved(&self) -> bool {
        self.unresolved
    }

    /// Sets whether the last attempt failed because the host name had no address.
    pub(crate) fn set_unresolved(&mut self, unresolved: bool) {
        self.unresolved = unresolved;
    }

    /// Records that a command was sent.
    pub(crate) fn push(&mut self, what: Awaiting) {
        if let State::Up { awaiting, .. } = &mut self.state {
            awaiting.push_back(what);
        }
    }

    /// Returns the command that the next reply belongs to; `None` if no command is pending.
    pub(crate) fn pop(&mut self) -> Option<Awaiting> {
        let State::Up { awaiting, .. } = &mut self.state else { return None };
        let what = awaiting.pop_front();
        if what.is_some() {
            self.answered = true;
            self.attempts = 0;
        }
        what
    }

    /// Returns the number of commands without a reply.
    pub(crate) fn pending(&self) -> usize {
        match &self.state {
            State::Up { awaiting, .. } => awaiting.len(),
            _ => 0,
        }
    }

    /// Returns whether a command of this kind has no reply yet.
    pub(crate) fn awaits(&self, what: Awaiting) -> bool {
        matches!(&self.state, State::Up { awaiting, .. } if awaiting.contains(&what))
    }

    /// Returns whether the next reply is one that waits for the disk of a node.
    pub(crate) fn awaits_disk(&self) -> bool {
        let State::Up { awaiting, .. } = &self.state else { return false };
        matches!(awaiting.front(), Some(Awaiting::Fence(_) | Awaiting::Promote(_)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_link_is_retried_with_growing_delays() {
        let now = Mono::from_millis(5);
        let mut link = Link::new(now);
        link.opening(LinkId(1), now);
        link.opened(now);
        link.push(Awaiting::Ping);
        assert_eq!(link.lost(now), [Awaiting::Ping]);
        assert_eq!(link.attempt_at(), Some(now));
        let mut pauses = Vec::new();
        for n in 2..9 {
            link.opening(LinkId(n), now);
            assert_eq!(link.lost(now), []);
            pauses.push(link.attempt_at().unwrap().since(now).as_millis());
        }
        assert_eq!(pauses, [20, 50, 100, 200, 500, 500, 500]);
    }

    #[test]
    fn connections_that_end_at_once_are_retried_with_growing_delays() {
        let mut link = Link::new(Mono::ZERO);
        let mut pause_after = |lifetime| {
            let end = Mono::from_millis(lifetime);
            link.opening(LinkId(1), Mono::ZERO);
            link.opened(Mono::ZERO);
            link.lost(end);
            link.attempt_at().unwrap().since(end).as_millis()
        };
        assert_eq!([1; 9].map(&mut pause_after), [0, 0, 0, 20, 50, 100, 200, 500, 500]);
        assert_eq!(pause_after(100), 0);
    }

    #[test]
    fn unexpected_reply_matches_no_command() {
        let mut link = Link::new(Mono::ZERO);
        assert_eq!(link.pop(), None);
        link.opening(LinkId(1), Mono::ZERO);
        link.opened(Mono::ZERO);
        assert_eq!(link.pop(), None);
        assert!(!link.answered());
    }
}
