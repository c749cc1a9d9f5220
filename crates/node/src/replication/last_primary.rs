//! A restarted member of quorum commit whose last primary may be recorded only in its own state file (rule ID7).
//!
//! Some charts write new configuration files at each start, and start a pod only when the one before it is a primary or has a
//! link. The new sentinels monitor the first pod, and the last primary is a later one. So the replica appears as an idle primary,
//! which lets the next pod start. It still connects to its last primary, and the sentinels find the other members in its log.

use super::Repl;
use crate::output::{LogLevel, Outputs};
use std::time::Duration;
use tanist_types::{ConfigEpoch, Mono};

/// Time in which sentinels with a record of the group reach a restarted node.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(3);

/// Whether the stored primary is unconfirmed, and whether the sentinels can confirm it.
#[derive(Debug, Default)]
pub(crate) struct LastPrimary {
    /// The end of [`CONTACT_TIMEOUT`], until the node reaches that primary or gets another role.
    unconfirmed: Option<Mono>,
    sentinels: Sentinels,
    is_logged: bool,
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
    }

    /// Records the epoch of the last election in a hello message.
    pub(crate) fn note_hello(&mut self, epoch: ConfigEpoch) {
        let shown = if epoch.0 == 0 { Sentinels::WithoutRecord } else { Sentinels::WithRecord };
        self.sentinels = self.sentinels.max(shown);
    }

    pub(super) fn deadline(&self) -> Option<Mono> {
        self.unconfirmed.filter(|_| self.sentinels == Sentinels::Awaited)
    }

    /// Stops waiting for sentinels when their time is over.
    pub(crate) fn end_due_wait(&mut self, now: Mono) {
        if self.deadline().is_some_and(|at| at <= now) {
            self.sentinels = Sentinels::WithoutRecord;
        }
    }

    /// Returns whether the node appears as an idle primary.
    #[inline]
    pub(crate) fn is_forgotten(&self) -> bool {
        self.unconfirmed.is_some() && self.sentinels == Sentinels::WithoutRecord
    }
}

impl Repl {
    /// Ends the wait if the last primary sends its data, and otherwise logs once that it is forgotten.
    pub(crate) fn track_last_primary(&mut self, outs: &mut Outputs) {
        let Some(up) = self.role.upstream() else { return };
        if up.link.is_streaming() || up.link.is_syncing() {
            self.last_primary.settle();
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
