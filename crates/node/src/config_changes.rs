//! The queue of the changes of `CONFIG SET` that cannot take effect at once (see `commands::config_changes`).

use crate::clients::session::SessionId;
use crate::error::Error;
use std::collections::VecDeque;
use tanist_types::{LogPos, Mono};

/// The arguments of one `CONFIG SET`.
#[derive(Debug)]
pub(crate) struct Change {
    pub(crate) session: SessionId,
    /// The client is on this host.
    pub(crate) is_local: bool,
    /// Names and values, alternating.
    pub(crate) words: Vec<String>,
}

/// The changes that wait.
#[derive(Debug, Default)]
pub(crate) struct ConfigChanges {
    pub(crate) queue: VecDeque<Change>,
    /// Of the first one.
    pub(crate) stage: Stage,
    /// The `dir` of the first one, which the shell has made absolute.
    pub(crate) dir: Option<String>,
}

#[derive(Debug, Default)]
pub(crate) enum Stage {
    #[default]
    New,
    /// The shell has got `Output::Reconfigure`.
    AtShell,
    /// The shell could not apply it.
    Refused(Error),
    /// The shell has nothing more to do.
    Accepted,
    /// It waits until the log is committed up to `end` and no output is held.
    Draining { end: LogPos, until: Mono },
}

impl ConfigChanges {
    pub(crate) fn push(&mut self, change: Change) {
        self.queue.push_back(change);
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Until when commands for data wait at most, if they do.
    pub(crate) fn drains_until(&self) -> Option<Mono> {
        if let Stage::Draining { until, .. } = self.stage { Some(until) } else { None }
    }
}
