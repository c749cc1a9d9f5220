//! A restarted node whose last primary may be recorded only in the state files of the nodes (rules ID7 and ID8).
//!
//! Some charts write new configuration files at each start, and start a pod only when the one before it is a primary or has a
//! link. The new sentinels monitor the first pod, and the last primary is a later one. So a replica appears as an idle primary,
//! which lets the next pod start. It still connects to its last primary.
//!
//! It does so at the request of a sentinel that waits for absent nodes. A member of quorum commit also does so by itself if no
//! sentinel has a record, because no election can lose its writes.

use super::Repl;
use crate::log::Log;
use crate::output::{LogLevel, Outputs};
use std::time::Duration;
use tanist_replication::Role;
use tanist_types::{ConfigEpoch, Mono};

/// Time in which sentinels with a record of the group reach a restarted node.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(3);
/// Time for which `TANIST IDLE` has effect. Sentinels repeat it while they wait.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether the stored primary is unconfirmed, and whether the sentinels can confirm it.
#[derive(Debug, Default)]
pub(crate) struct LastPrimary {
    /// The end of [`CONTACT_TIMEOUT`], until the node reaches that primary or gets another role.
    unconfirmed: Option<Mono>,
    sentinels: Sentinels,
    wait: Wait,
    is_logged: bool,
}

/// ID8: the wait of this process for its first primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Wait {
    #[default]
    Open,
    /// A sentinel keeps this replica idle until that time.
    IdleReplica(Mono),
    /// A sentinel keeps this former primary from resuming until that time.
    IdlePrimary(Mono),
    /// The process has reached a primary, or has been one.
    Over,
}

/// What the sentinels have shown since the start of this process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
enum Sentinels {
    #[default]
    Awaited,
    /// None has sent a message in time, or only such without an election in their files.
    WithoutRecord,
    WithRecord,
}

impl LastPrimary {
    /// Begins the wait for that primary or a sentinel.
    pub(crate) fn await_confirmation(&mut self, now: Mono) {
        self.unconfirmed = Some(now + CONTACT_TIMEOUT);
    }

    /// Ends the wait, because the node has reached that primary or was assigned a role.
    pub(crate) fn settle(&mut self) {
        self.unconfirmed = None;
        self.release();
    }

    /// Ends the effect of `TANIST IDLE`.
    fn release(&mut self) {
        if self.is_kept_idle() {
            self.wait = Wait::Open;
        }
    }

    fn idle_until(&self) -> Option<Mono> {
        match self.wait {
            Wait::IdleReplica(until) | Wait::IdlePrimary(until) => Some(until),
            Wait::Open | Wait::Over => None,
        }
    }

    /// Returns whether `TANIST IDLE` is in effect.
    pub(super) fn is_kept_idle(&self) -> bool {
        self.idle_until().is_some()
    }

    /// Returns whether this process has reached a primary, or has been one.
    pub(super) fn is_found(&self) -> bool {
        self.wait == Wait::Over
    }

    /// Records the epoch of the last election in a hello message.
    pub(crate) fn note_hello(&mut self, epoch: ConfigEpoch) {
        let shown = if epoch.0 == 0 { Sentinels::WithoutRecord } else { Sentinels::WithRecord };
        self.sentinels = self.sentinels.max(shown);
    }

    pub(super) fn deadline(&self) -> Option<Mono> {
        self.contact_deadline().into_iter().chain(self.idle_until()).min()
    }

    fn contact_deadline(&self) -> Option<Mono> {
        self.unconfirmed.filter(|_| self.sentinels == Sentinels::Awaited)
    }

    /// Stops waiting for sentinels when their time is over.
    pub(crate) fn end_due_wait(&mut self, now: Mono) {
        if self.contact_deadline().is_some_and(|at| at <= now) {
            self.sentinels = Sentinels::WithoutRecord;
        }
        if self.idle_until().is_some_and(|at| at <= now) {
            self.release();
        }
    }

    /// Returns whether a replica appears as an idle primary.
    #[inline]
    pub(crate) fn is_forgotten(&self) -> bool {
        self.unconfirmed.is_some() && self.sentinels == Sentinels::WithoutRecord
            || matches!(self.wait, Wait::IdleReplica(_))
    }
}

impl Repl {
    /// Handles `TANIST IDLE`. It has no effect once this process has had a primary.
    pub(crate) fn stay_idle(&mut self, log: &Log, now: Mono) {
        if log.is_starting || self.last_primary.is_found() || self.election.is_removed() {
            return;
        }
        if self.is_resuming() {
            self.last_primary.wait = Wait::IdlePrimary(now + IDLE_TIMEOUT);
        } else if self.election.role() == Role::Replica {
            self.last_primary.wait = Wait::IdleReplica(now + IDLE_TIMEOUT);
            self.mark_dirty();
        }
    }

    /// Ends the wait if the last primary sends its data, and otherwise logs once that it is forgotten.
    pub(crate) fn track_last_primary(&mut self, log: &Log, outs: &mut Outputs) {
        if self.election.is_primary() && !log.is_starting {
            self.last_primary.wait = Wait::Over;
        }
        let Some(up) = self.role.upstream().filter(|up| !up.copies_back()) else { return };
        if up.link.is_streaming() || up.link.is_syncing() {
            (self.last_primary.unconfirmed, self.last_primary.wait) = (None, Wait::Over);
        } else if self.last_primary.is_forgotten()
            && !std::mem::replace(&mut self.last_primary.is_logged, true)
        {
            let text = format!(
                "Neither the last primary {} nor a sentinel that has elected it has replied. This node is idle until one \
                 does, or until an election. Start the other nodes",
                up.address
            );
            outs.log(LogLevel::Notice, text);
        }
    }
}
