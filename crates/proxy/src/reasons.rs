//! The causes that the proxy counts and prints.

use std::io::{self, ErrorKind};

use tanist_protocol::Address;
use tanist_protocol::session::Rejection;
use tanist_proxy_core::End;
use tanist_topology::Endpoint;

use crate::Log;

/// Why the proxy closes a connection.
#[derive(Clone, Copy)]
pub(crate) struct Reason {
    /// The label in the metrics.
    pub(crate) label: &'static str,
    /// Continues "closed a connection because".
    pub(crate) cause: &'static str,
}

const NO_PRIMARY: Reason = Reason {
    label: "no_primary",
    cause: "no primary has served it for 30 seconds. `tanist status` shows the reason",
};
const FATAL_REQUEST: Reason = Reason {
    label: "fatal_request",
    cause: "its request has stalled or crashed a primary, and must not reach the next one. Look for a slow script or command",
};
pub(crate) const TOO_MANY: Reason =
    Reason { label: "too_many_clients", cause: "the limit of open files allows no further client" };

/// Returns all reasons.
pub(crate) fn all() -> impl Iterator<Item = Reason> {
    use Rejection::{Closed, LostState, LostWrites, UnknownOutcome, Unsupported};
    let rejections = [Unsupported, LostWrites, UnknownOutcome, LostState, Closed].map(of_rejection);
    rejections.into_iter().chain([NO_PRIMARY, FATAL_REQUEST, TOO_MANY])
}

/// Returns the reason for the end of a session, unless that is its normal end.
pub(crate) fn of_end(end: End) -> Option<Reason> {
    match end {
        End::Finished | End::NeedsPlain => None,
        End::NoPrimary => Some(NO_PRIMARY),
        End::FatalRequest => Some(FATAL_REQUEST),
        End::Broken(why) => Some(of_rejection(why)),
    }
}

pub(crate) fn of_rejection(why: Rejection) -> Reason {
    let cause = match why {
        Rejection::Unavailable => "the node is not the primary. The client can connect again",
        Rejection::Unsupported => {
            "the new primary keeps no sessions: it runs Redis or Valkey, or has never had a Tanist replica. The client can connect again"
        }
        Rejection::LostWrites => {
            "the new primary lacks writes that the client may have seen. Quorum commit prevents that in a failover"
        }
        Rejection::UnknownOutcome => {
            "it is unknown whether its last command has run. That was administrative, or exceeded a limit of the proxy. Check its effect before you repeat it"
        }
        Rejection::LostState => {
            "the new primary does not accept its login or its settings, or lacks messages or keyspace events for it. The client can connect again; if that fails, give all nodes the same users"
        }
        Rejection::SharedLink => {
            "the node needs a connection of its own for it. The client can connect again"
        }
        Rejection::Closed => {
            "the node has closed it, as for CLIENT KILL, `timeout` or a buffer limit. The client can connect again"
        }
    };
    Reason { label: why.word(), cause }
}

/// Describes the failure of a connection to a node or a sentinel, and what to do about it.
pub(crate) fn of_failure(error: &io::Error) -> String {
    let text = error.to_string();
    let (fact, remedy) = match error.kind() {
        // An expired timeout of a socket has this kind.
        ErrorKind::WouldBlock | ErrorKind::TimedOut => {
            ("it does not reply", "; if that lasts, check its host and the network")
        }
        ErrorKind::ConnectionRefused => {
            ("it refuses connections", "; start it, unless it is restarting or was removed")
        }
        ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => {
            ("it has closed the connection", "; if it has not stopped or restarted, its log has the reason")
        }
        ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable => {
            ("there is no route to its host", "; if that lasts, check its host and the network")
        }
        _ => (text.split_once(" (os error ").map_or(&*text, |(words, _)| words), ""),
    };
    format!("{}. The proxy keeps trying{remedy}", fact.trim_end_matches('.'))
}

/// Prints the failures of the requests to one node or sentinel: each new cause once, and their end.
pub(crate) struct FailureLog {
    /// Its kind and address.
    member: String,
    log: Log,
    /// The failure that was printed last, while it lasts.
    failure: Option<String>,
}

impl FailureLog {
    pub(crate) fn new(kind: &str, member: &Endpoint, log: Log) -> FailureLog {
        FailureLog { member: format!("{kind} {member}"), log, failure: None }
    }

    pub(crate) fn note_failure(&mut self, failure: String) {
        if self.failure.as_ref() != Some(&failure) {
            (self.log)(&format_args!("{}: {failure}", self.member));
            self.failure = Some(failure);
        }
    }

    pub(crate) fn note_reply(&mut self) {
        if self.failure.take().is_some() {
            (self.log)(&format_args!("{}: it replies now. No action is needed", self.member));
        }
    }
}

/// Describes a new primary of the group or of some slots.
pub(crate) fn of_primary(subject: &str, new: &Address, former: Option<&Address>) -> String {
    match former.filter(|former| *former != new) {
        None => format!("{subject} is {new}"),
        Some(former) => {
            format!(
                "{subject} is {new}, which has replaced {former}. The proxy follows it; no action is needed"
            )
        }
    }
}
