//! Holds the questions for a primary until a sentinel that has just started has seen what runs at the stored address.
//!
//! Clients that have lost their primary ask in a loop, so some would get that address in the first millisecond, even if it
//! now leads to other data (ID3). A null instead of the wait would fail scripts that start a sentinel and ask it once.

use super::Blocker;
use crate::group::Group;
use crate::{Sentinel, SessionId};

impl Group {
    /// Returns whether only the reply to our first `INFO` is missing to compare the primary with the stored id.
    fn has_unseen_primary(&self) -> bool {
        let primary = self.primary();
        let has_failed = primary.cmd.attempt_at().is_some() || primary.detector.down();
        self.identity.sealed().is_some() && primary.poll.answered.is_none() && !has_failed
    }
}

impl Sentinel {
    /// Lets the current command wait if a primary has not been seen yet. Returns whether it waits.
    pub(crate) fn awaits_first_look(&mut self, id: SessionId, args: &[Vec<u8>]) -> bool {
        let session = self.sessions.all.get_mut(&id).filter(|_| self.first_look_until.is_some());
        session.map(|s| s.waiting = Some((Blocker::FirstLook, args.to_vec()))).is_some()
    }

    /// Executes the commands that wait, once all primaries are seen or the time is over.
    pub(crate) fn check_first_look(&mut self) {
        let is_over =
            |until: &mut _| self.now.mono >= *until || !self.groups.values().any(|g| g.has_unseen_primary());
        if self.first_look_until.take_if(is_over).is_some() {
            self.resume(&Blocker::FirstLook);
        }
    }
}
