//! The causes that the proxy counts and prints.

use std::io::{self, ErrorKind};

use tanist_protocol::session::Rejection;
use tanist_proxy_core::End;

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
    cause: "no primary has served it for 30 seconds. `tanist status` shows what the group lacks",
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
        Rejection::Unavailable => "the node is not the primary",
        Rejection::Unsupported => {
            "the new primary keeps no sessions: it runs Redis, Valkey or Tanist 0.1.0, or has never had a Tanist replica"
        }
        Rejection::LostWrites => {
            "the new primary lacks writes that the client may have seen. Quorum commit prevents that in a failover"
        }
        Rejection::UnknownOutcome => {
            "it is unknown whether its last command has run. That was administrative, or exceeded a limit of the proxy"
        }
        Rejection::LostState => {
            "the new primary does not accept its login or its settings, or lacks messages or keyspace events for it"
        }
        Rejection::SharedLink => "the node needs a connection of its own for it",
        Rejection::Closed => "the node has closed it, as for CLIENT KILL, `timeout` or a buffer limit",
    };
    Reason { label: why.word(), cause }
}

/// Describes the failure of a connection to a node or a sentinel.
pub(crate) fn of_failure(error: &io::Error) -> String {
    match error.kind() {
        // An expired timeout of a socket has this kind.
        ErrorKind::WouldBlock | ErrorKind::TimedOut => {
            "it does not reply; its host may be down or cut off".into()
        }
        ErrorKind::ConnectionRefused => "it refuses connections; the process may be stopped".into(),
        ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe => {
            "it has closed the connection".into()
        }
        ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable => "there is no route to its host".into(),
        _ => {
            let text = error.to_string();
            text.split_once(" (os error ").map_or(&*text, |(words, _)| words).to_owned()
        }
    }
}
