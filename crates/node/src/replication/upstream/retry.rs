//! Failed connections to the primary, and the pauses between them.

use super::{Purpose, TakeOverRequest};
use crate::output::{LogLevel, Outputs};
use crate::replication::Repl;
use crate::replication::backoff::Backoff;
use tanist_protocol::SyncRefusal;
use tanist_replication::{LinkFault, Restoration};
use tanist_types::{Mono, Now};

/// What the earlier connections mean for the next one.
#[derive(Debug, Default)]
pub(in crate::replication) struct Retry {
    /// Why the last connection failed.
    last_failure: String,
    /// No connection is opened before this time, even on request: after a stall (see [`crate::replication::Stalls`]), or a
    /// snapshot that could not be stored.
    pub(in crate::replication) not_before: Mono,
    /// Counts the snapshots in a row that could not be stored.
    unstored: Backoff,
    /// Counts those that could not be loaded, if the last one could not.
    refused: Option<Backoff>,
}

impl Retry {
    /// Returns whether the last snapshot could not be loaded.
    pub(in crate::replication) fn has_refused_snapshot(&self) -> bool {
        self.refused.is_some()
    }

    /// Records that a snapshot is loaded.
    pub(super) fn end_backoffs(&mut self) {
        (self.unstored, self.refused) = (Backoff::default(), None);
    }
}

impl Repl {
    /// Handles that a connection to the primary failed or was closed.
    pub(crate) fn connection_closed(&mut self, why: &str, now: Now, outs: &mut Outputs) {
        self.note_interrupted_load();
        let Some(up) = self.role.upstream_mut() else { return };
        let was_up = up.link.is_streaming();
        up.closed(now, outs);
        let text = format!("Connection with primary {}: {why}", up.address);
        // Attempts that fail for the same reason follow each second.
        let is_new = was_up || up.retry.last_failure != why;
        why.clone_into(&mut up.retry.last_failure);
        outs.log(if is_new { LogLevel::Warning } else { LogLevel::Verbose }, text);
    }

    /// Closes a failed link, so that another connection is tried. Returns the reply of a primary that was asked to take
    /// over, if that is the fault.
    pub(crate) fn close_failed_link(
        &mut self,
        fault: LinkFault,
        now: Now,
        outs: &mut Outputs,
    ) -> Option<String> {
        self.note_interrupted_load();
        let up = self.role.upstream_mut()?;
        let stored = self.election.durable();
        let has_restored = stored.restore.last.and_then(Restoration::history).is_some();
        let remedy = match fault {
            LinkFault::Unfit(why) => format!(". {}", why.remedy(&up.address.host, up.address.port)),
            LinkFault::Fenced(epoch) if epoch == stored.vote.promised.epoch && has_restored => format!(
                ". This node has restored a backup. To discard its data and copy the primary, send it 'TANIST RESTORE \
                 FROM {} {}'",
                up.address.host, up.address.port
            ),
            _ => String::new(),
        };
        outs.log(LogLevel::Warning, format!("Link to primary {}: {fault}{remedy}", up.address));
        up.rotation.note_fault(&fault);
        match fault {
            LinkFault::Unfit(why) => {
                up.sync_refusal = Some(why);
                // Clients must not read two histories of one group.
                if why == SyncRefusal::Conflict {
                    self.copy.freshness.withhold();
                }
            }
            // The next snapshot may be as unusable here as the entry.
            LinkFault::Unsupported(_) | LinkFault::Snapshot(_) | LinkFault::Storage(_)
                if self.copy.stalls.is_stalled() =>
            {
                up.retry.not_before = self.copy.stalls.backoff.fail(now.mono);
            }
            LinkFault::Storage(_) => up.retry.not_before = up.retry.unstored.fail(now.mono),
            LinkFault::Snapshot(_) => {
                up.retry.not_before = up.retry.refused.get_or_insert_default().fail(now.mono)
            }
            _ => {}
        }
        let is_asking = up.purpose == Purpose::HandOver(TakeOverRequest::Pending);
        let refusal = match fault {
            LinkFault::Refused(why) | LinkFault::NotNow(why) if is_asking => Some(why),
            _ => None,
        };
        up.close(now, outs);
        refusal
    }

    /// Ends the pause after a snapshot that could not be stored, because the disk works again.
    pub(crate) fn end_storage_pause(&mut self) {
        if let Some(up) = self.role.upstream_mut().filter(|_| !self.copy.stalls.is_stalled()) {
            up.retry.not_before = Mono::ZERO;
        }
    }
}
