//! RR4: the expired keys that a linearizable read finds on a replica.
//!
//! Such a read runs with the clock that the primary has reported in its answer. Hiding a key by that clock is not enough, because
//! the next primary may have a slower one. So the read runs tentatively. If it finds an expired key or field, its reply is dropped,
//! the primary is asked to remove these, and the read runs again. A run that cannot be repeated only hides them.

use tanist_replication::put_expired;
use tanist_types::DbIndex;

/// A run names no further keys beyond this many bytes.
const MAX_REPORT: usize = 64 << 10;

/// The state of the running command.
#[derive(Debug, Default)]
pub(crate) enum ExpiryCheck {
    /// Its reply counts.
    #[default]
    Off,
    /// It can still be repeated, and has found nothing.
    Tentative,
    /// It will be repeated. These commands ask the primary to remove what it has found.
    Void(Vec<u8>),
}

impl ExpiryCheck {
    #[inline]
    pub(crate) fn is_on(&self) -> bool {
        !matches!(self, ExpiryCheck::Off)
    }

    #[inline]
    pub(crate) fn is_void(&self) -> bool {
        matches!(self, ExpiryCheck::Void(_))
    }

    /// Records an expired key, or these fields of it.
    pub(crate) fn note(&mut self, db: DbIndex, key: &[u8], fields: &[Vec<u8>]) {
        if matches!(self, ExpiryCheck::Tentative) {
            *self = ExpiryCheck::Void(Vec::new());
        }
        if let ExpiryCheck::Void(commands) = self
            && commands.len() < MAX_REPORT
        {
            put_expired(commands, db.0, key, fields);
        }
    }

    /// Called before a step that cannot be repeated. Returns whether the command may take it, and then its reply counts.
    pub(crate) fn settle(&mut self) -> bool {
        if matches!(self, ExpiryCheck::Tentative) {
            *self = ExpiryCheck::Off;
        }
        !self.is_void()
    }
}
