//! Raises the limit of open files for the configured number of clients.

use crate::listen;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::io;

/// Result of raising the file descriptor limit.
#[derive(Debug)]
enum OpenFiles {
    /// The limit was high enough.
    Enough,
    /// The limit was raised.
    Raised {
        /// The previous limit.
        from: u64,
    },
    /// The limit could not be raised to the requested value.
    Limited {
        /// The limit now.
        at: u64,
        /// Why it cannot be higher.
        error: io::Error,
    },
}

/// Ensures that `needed` files can be open. Leaves a sufficient limit as it is, since a service manager may
/// forbid the call.
fn raise_fd_limit(needed: u64) -> OpenFiles {
    let now = getrlimit(Resource::Nofile);
    let Some(from) = now.current.filter(|&current| current < needed) else { return OpenFiles::Enough };
    let set = |current, maximum| setrlimit(Resource::Nofile, Rlimit { current: Some(current), maximum });
    // Any process may raise the limit up to the hard limit; only privileged ones beyond it.
    let within_hard_limit = now.maximum.is_none_or(|maximum| maximum >= needed);
    let maximum = if within_hard_limit { now.maximum } else { Some(needed) };
    match set(needed, maximum) {
        Ok(()) => OpenFiles::Raised { from },
        Err(error) => {
            let hard_limit = now.maximum.unwrap_or(from);
            let at =
                if hard_limit > from && set(hard_limit, now.maximum).is_ok() { hard_limit } else { from };
            OpenFiles::Limited { at, error: error.into() }
        }
    }
}

/// Tries to raise the limit so that `files` more can be open beside `needed` clients. Returns how many fit.
pub fn add_files(needed: u32, files: u32) -> u32 {
    // More than any process reserves for other files than those of clients.
    const OTHERS: u64 = 128;
    let needed = u64::from(needed) + OTHERS;
    match raise_fd_limit(needed + u64::from(files)) {
        OpenFiles::Enough | OpenFiles::Raised { .. } => files,
        OpenFiles::Limited { at, .. } => u32::try_from(at.saturating_sub(needed)).unwrap_or(files),
    }
}

/// Ensures that `clients` connections and `others` other files can be open, and logs a change. Returns the
/// number of clients that fit, at most `clients`.
pub fn clients_allowed(clients: u32, others: u32) -> u32 {
    let needed = u64::from(clients) + u64::from(others);
    match raise_fd_limit(needed) {
        OpenFiles::Enough => clients,
        OpenFiles::Raised { from } => {
            tracing::info!("The limit of open files was raised from {from} to {needed}.");
            clients
        }
        OpenFiles::Limited { at, error } => {
            let fit = clients_within(at, clients, others);
            tracing::warn!("maxclients {clients} needs {needed} file descriptors.");
            tracing::warn!(
                "The limit of open files cannot be raised to {needed}: {}.",
                listen::describe(&error)
            );
            tracing::warn!(
                "The limit is {at}, which lowers maxclients to {fit}. For more clients, raise 'ulimit -n', or \
                 LimitNOFILE in the systemd unit."
            );
            fit
        }
    }
}

/// The number of clients that fit within `at` open files: at least one.
fn clients_within(at: u64, clients: u32, others: u32) -> u32 {
    let left = at.saturating_sub(others.into());
    u32::try_from(left).map_or(clients, |left| left.clamp(1, clients.max(1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_files_reduce_the_number_of_clients() {
        assert_eq!(clients_within(1024, 10_000, 32), 992);
        assert_eq!(clients_within(32, 10_000, 32), 1);
        assert_eq!(clients_within(u64::MAX, 10_000, 32), 10_000);
    }

    #[test]
    fn sufficient_limit_is_not_changed() {
        let before = getrlimit(Resource::Nofile);
        assert!(matches!(raise_fd_limit(1), OpenFiles::Enough));
        assert_eq!(getrlimit(Resource::Nofile).current, before.current);
    }
}
