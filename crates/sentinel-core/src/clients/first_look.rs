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
    /// Lets the current command wait if the primary of this group, or else of any group, has not been seen yet. Returns
    /// whether it waits.
    pub(crate) fn awaits_first_look(&mut self, id: SessionId, group: Option<&str>, args: &[Vec<u8>]) -> bool {
        let waits = self.lacks_first_look(group);
        if waits {
            self.sessions.block(id, Blocker::FirstLook(group.map(str::to_owned)), args);
        }
        waits
    }

    fn lacks_first_look(&self, group: Option<&str>) -> bool {
        self.first_look_until.is_some_and(|until| self.now.mono < until)
            && match group {
                Some(name) => self.group_named(name).is_some_and(Group::has_unseen_primary),
                None => self.groups.values().any(|g| g.has_unseen_primary()),
            }
    }

    /// Executes the commands whose primaries are seen, or all once the time is over.
    pub(crate) fn check_first_look(&mut self) {
        if self.first_look_until.is_none() {
            return;
        }
        if !self.lacks_first_look(None) {
            self.first_look_until = None;
        }
        self.resume(|sentinel, blocker| {
            matches!(blocker, Blocker::FirstLook(group) if !sentinel.lacks_first_look(group.as_deref()))
        });
    }
}
