//! The state of `MIGRATE` while it waits for its target (see `commands::migrate`).

use crate::clients::session::SessionId;
use tanist_resp::{Decoder, Value as Reply};
use tanist_types::{DbIndex, Mono};

/// The state of `MIGRATE`.
#[derive(Debug, Default)]
pub(crate) struct Migrations {
    /// Writes wait until it ends.
    pub(crate) running: Option<Migration>,
    /// Number of `MIGRATE` commands so far.
    pub(crate) count: u64,
    /// Number of idle connections kept for later exchanges.
    pub(crate) kept_connections: usize,
}

/// The running migration; there is at most one.
#[derive(Debug)]
pub(crate) struct Migration {
    /// Identifies the connection.
    pub(crate) number: u64,
    pub(crate) session: SessionId,
    /// Whether it runs in a transaction or script, which is suspended until it ends.
    pub(crate) in_transaction: bool,
    pub(crate) until: Mono,
    pub(crate) db: DbIndex,
    /// The keys that were sent, in the order of the replies.
    pub(crate) keys: Vec<Box<[u8]>>,
    pub(crate) copy: bool,
    /// Outstanding replies to the commands before the keys (`AUTH`, `SELECT`).
    pub(crate) head: usize,
    pub(crate) replies: Decoder,
    /// Number of replies to keys so far, and the keys that were accepted.
    pub(crate) replied: usize,
    pub(crate) accepted: Vec<Box<[u8]>>,
    /// First error from the target.
    pub(crate) error: Option<String>,
    /// `AUTH` or `SELECT` failed, so no key counts as accepted.
    pub(crate) login_rejected: bool,
}

impl Migration {
    /// Handles a reply from the target.
    pub(crate) fn handle_reply(&mut self, reply: &Reply) {
        let error = match reply {
            Reply::Error(text) => Some(String::from_utf8_lossy(text).replace(['\r', '\n'], " ")),
            _ => None,
        };
        let failed = error.is_some();
        if let Some(text) = error {
            self.error.get_or_insert(text);
        }
        if self.head > 0 {
            self.head -= 1;
            self.login_rejected |= failed;
            return;
        }
        if let Some(key) = self.keys.get_mut(self.replied).map(std::mem::take)
            && !failed
            && !self.login_rejected
        {
            self.accepted.push(key);
        }
        self.replied += 1;
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.head == 0 && self.replied == self.keys.len()
    }
}
