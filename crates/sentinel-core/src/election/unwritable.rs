//! Votes without a writable configuration file: a read-only mount, or a file of another user.
//!
//! Votes are then kept in memory and lost in a restart. The sentinel must still not vote twice in an epoch:
//! - After its start it abstains until all elections that were running are over.
//! - Then it moves to unused epochs: to the first one of a random block. Otherwise a sentinel that has missed
//!   an election could request a vote in its epoch, in which this one may have voted before the restart.
//!
//! This applies to a file that was not writable when the process started. A file that fails later contains
//! votes of this process, and a restart would read them without the newer ones: then no further vote is
//! granted (`conf/disk.rs`).

use super::epochs::unused_epoch;
use crate::{Level, Sentinel, timing};
use tanist_types::Mono;

/// Where votes are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct VoteStore {
    /// In memory only: the file is not writable.
    pub(crate) in_memory: bool,
    /// No vote is given before this time.
    pub(crate) abstains_until: Option<Mono>,
}

impl Sentinel {
    /// Handles an unwritable configuration file. Called before all other inputs.
    pub(crate) fn file_is_unwritable(&mut self, why: &str) {
        self.disk.votes =
            VoteStore { in_memory: true, abstains_until: Some(self.now.mono + timing::ABSTENTION) };
        self.log(
            Level::Warning,
            format!(
                "WARNING: The configuration file cannot be written: {why}. A restart uses its current contents. Votes \
                 are kept in memory, so this sentinel does not vote for the first {} seconds after each start.",
                timing::ABSTENTION.as_secs()
            ),
        );
        if self.globals.id.is_none() {
            let line = format!(
                "WARNING: The configuration file has no 'sentinel myid': after each restart the other sentinels \
                 count this one as a new sentinel. Add 'sentinel myid {}' to the file.",
                self.me
            );
            self.log(Level::Warning, line);
        }
    }

    /// Handles a successful write: the file contains all votes of this process.
    pub(crate) fn file_was_written(&mut self) {
        if std::mem::take(&mut self.disk.votes.in_memory) {
            self.log(Level::Warning, "The configuration file is writable now: votes are saved in it");
        }
    }

    /// Returns whether this sentinel does not vote yet, not even for itself.
    pub(crate) fn abstains(&self) -> bool {
        self.disk.votes.abstains_until.is_some()
    }

    /// Ends the abstention when its time is over.
    pub(crate) fn end_abstention(&mut self) {
        if self.disk.votes.abstains_until.is_none_or(|until| self.now.mono < until) {
            return;
        }
        self.disk.votes.abstains_until = None;
        let Some(epoch) = unused_epoch(self.epoch, &mut self.rng) else { return self.out_of_epochs() };
        self.epoch = epoch;
        self.disk.mark();
        self.event_text(None, Level::Warning, "+new-epoch", &epoch.to_string());
        // The other sentinels need it before they ask for a vote.
        self.groups.values_mut().for_each(|g| (g.hello_at, g.ballot.floor) = (self.now.mono, epoch));
    }
}
