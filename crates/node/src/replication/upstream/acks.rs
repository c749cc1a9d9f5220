//! Acknowledgements: when a replica reports its position to the primary.

use super::Upstream;
use crate::log::Log;
use crate::log::file::Stage;
use crate::output::Outputs;
use crate::replication::{Repl, ShardRecord};
use std::time::Duration;
use tanist_protocol::Candidacy;
use tanist_replication::{Ack, AckRequest};
use tanist_resp::encode_command;
use tanist_types::{LogPos, Mono, Now};

/// Interval of acknowledgements to a Redis or Valkey primary.
const ACK_PERIOD: Duration = Duration::from_secs(1);
/// Minimum time between unrequested acknowledgements to a Tanist primary.
const ACK_PACE: Duration = Duration::from_millis(1);
/// For this long after `REPLCONF GETACK` every batch is acknowledged: a client that uses `WAIT` usually does so again.
const PROMPT_ACK_WINDOW: Duration = Duration::from_secs(1);

/// The last acknowledgement, and when the next one is sent.
#[derive(Debug)]
pub(super) struct Acks {
    /// The last positions on this connection: the applied one and, with an append-only file, the durable one.
    sent: Option<(LogPos, Option<LogPos>)>,
    sent_at: Mono,
    /// The last candidacy on this connection.
    candidacy: Option<Candidacy>,
    /// When the next one is due at the latest.
    pub(super) due: Mono,
    /// The primary waits for the next one.
    pub(super) is_requested: bool,
    /// Until then every batch is acknowledged.
    prompt_until: Mono,
}

impl Default for Acks {
    fn default() -> Acks {
        Acks {
            sent: None,
            sent_at: Mono::ZERO,
            candidacy: None,
            due: Mono::NEVER,
            is_requested: false,
            prompt_until: Mono::ZERO,
        }
    }
}

impl Acks {
    pub(super) fn begin_stream(&mut self, now: Mono) {
        self.due = now + ACK_PERIOD;
    }

    pub(super) fn end_stream(&mut self) {
        (self.sent, self.candidacy, self.due) = (None, None, Mono::NEVER);
    }

    /// Records a `REPLCONF GETACK`.
    pub(super) fn request(&mut self, now: Mono) {
        (self.is_requested, self.prompt_until) = (true, now + PROMPT_ACK_WINDOW);
    }
}

impl Repl {
    /// Acknowledges entries that are durable in the append-only file. A client of the primary may wait for them.
    pub(crate) fn acknowledge_file(&mut self, log: &Log, now: Now, outs: &mut Outputs) {
        let is_awaited = |up: &Upstream| now.mono < up.acks.prompt_until;
        let is_awaited = self.role.upstream().is_some_and(is_awaited);
        self.acknowledge(log, is_awaited, now, outs);
    }

    /// Sends the acknowledgement that is due by now at the latest, if any.
    pub(crate) fn acknowledge_if_due(&mut self, log: &Log, now: Now, outs: &mut Outputs) {
        if self.role.upstream().is_some_and(|up| up.acks.due <= now.mono) {
            self.acknowledge(log, true, now, outs);
        }
    }

    /// Sends the applied position to the primary, if an acknowledgement is due.
    ///
    /// A Tanist primary gets one after every batch while a client there waits for it, also with quorum commit, and otherwise at most one per
    /// [`ACK_PACE`]: under load an acknowledgement costs both nodes more than the batch.
    pub(crate) fn acknowledge(&mut self, log: &Log, always: bool, now: Now, outs: &mut Outputs) {
        // A file that is not complete has nothing yet, which a hand-over of slots must tell from no file.
        let fsynced = log.file.durable().or((log.file.stage != Stage::Off).then_some(LogPos::ZERO));
        let (end, counted) = (log.end(), self.counted_on_disk(log));
        // A primary that syncs every entry would otherwise wait for a sync that does not come.
        let has_ended_file = || log.file.stage == Stage::Off && log.file.place.has_files(&log.file.manifest);
        let counted = counted.or_else(|| {
            (log.has_members() && (self.settings.skips_syncs || has_ended_file())).then_some(end)
        });
        let (epoch, guards_reads) = (self.election.epoch(), self.guards_reads());
        let candidacy = self.candidacy();
        // A node that copies its data back does not count as a replica.
        let is_closed = self.election.durable().files.closed;
        let Some(up) = self.role.upstream_mut().filter(|up| !up.copies_back() && !is_closed) else { return };
        if !(always || up.acks.is_requested) {
            if up.primary_state().is_none() || up.acks.sent == Some((end, fsynced)) {
                return;
            }
            let due = up.acks.sent_at + ACK_PACE;
            if now.mono < due && now.mono >= up.acks.prompt_until && !log.has_members() {
                up.acks.due = up.acks.due.min(due);
                return;
            }
        }
        let lease = match up.applier.lease_request.take() {
            Some(AckRequest::Lease(ms)) => self.election.grant_lease(ms, now.mono).then_some(ms),
            Some(AckRequest::EndLeases) => {
                self.election.end_leases();
                None
            }
            Some(AckRequest::Plain) | None => None,
        };
        let counted = counted.filter(|_| up.leads_to_tanist_primary());
        let mut bytes = Vec::new();
        if up.link.takes_candidacy && up.acks.candidacy != Some(candidacy) {
            encode_command(
                &mut bytes,
                &[b"REPLCONF", Candidacy::OPTION.as_bytes(), candidacy.to_string().as_bytes()],
            );
        }
        let asks =
            guards_reads && up.answers_reads() && up.link.may_ack() && self.shard == ShardRecord::Stored;
        let reads = asks.then(|| self.reads.request(up.connection(), &mut bytes));
        let syncs = log.file.syncs.times().filter(|_| log.has_members() && up.link.takes_candidacy);
        let epoch = up.primary_state().map(|_| epoch);
        let ack = Ack { applied: end, fsynced, epoch, lease, counted, reads, syncs };
        if self.shard == ShardRecord::Stored && up.link.ack(ack, now.mono, &mut bytes) {
            up.acks.sent = Some((end, fsynced));
            up.acks.sent_at = now.mono;
            up.acks.candidacy = Some(candidacy);
            up.acks.is_requested = false;
            up.acks.due = now.mono + ACK_PERIOD;
            up.send(bytes, outs);
        } else if up.acks.due <= now.mono {
            up.acks.due = now.mono + ACK_PERIOD;
        }
    }
}
