//! Why a member could not be read.

use std::io::{self, ErrorKind};

/// A member that could not be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Absence {
    /// What decisions depend on.
    pub cause: Cause,
    /// The details for a message.
    pub text: String,
}

/// The kinds of [`Absence`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// Its host refuses the connection, so it is down and not cut off.
    Refused,
    /// It has not replied in time.
    Silent,
    /// It runs a script, and refuses other commands.
    Busy,
    /// It has as many clients as `maxclients` allows.
    Full,
    /// It rejects the login, or the user lacks a permission.
    Denied,
    /// It is a sentinel that does not monitor the group.
    LacksGroup,
    /// Another node of a cluster replies at its address.
    Replaced,
    /// Any other error.
    Other,
}

impl Cause {
    /// Whether the member runs, and refuses commands because of its load. It must be neither started nor removed.
    #[must_use]
    pub fn is_overload(self) -> bool {
        matches!(self, Cause::Busy | Cause::Full)
    }
}

impl Absence {
    /// Creates one.
    pub fn new(cause: Cause, text: impl Into<String>) -> Absence {
        Absence { cause, text: text.into() }
    }
}

impl From<&io::Error> for Absence {
    fn from(error: &io::Error) -> Absence {
        let cause = match error.kind() {
            ErrorKind::WouldBlock | ErrorKind::TimedOut => {
                return Absence::new(Cause::Silent, "it does not reply");
            }
            ErrorKind::ConnectionRefused => Cause::Refused,
            ErrorKind::PermissionDenied => Cause::Denied,
            _ if error.to_string().starts_with("BUSY ") => Cause::Busy,
            _ if error.to_string().starts_with("ERR max number of clients") => Cause::Full,
            _ => Cause::Other,
        };
        // A server that lacks `AUTH` repeats its arguments, and so the password.
        Absence::new(cause, error.to_string().split(", with args").next().unwrap_or_default())
    }
}
