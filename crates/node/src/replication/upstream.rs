//! The link to a primary: connecting, accepting its stream, acknowledging.

use super::backoff::Backoff;
use super::foreign::Source;
use super::sync::FullSync;
use super::{Repl, ShardRecord};
use crate::clients::session::{Session, SessionId};
use crate::input::Peer;
use crate::log::Log;
use crate::log::apply::{Applier, BATCH, LIMITS};
use crate::log::file::Stage;
use crate::output::{LogLevel, Output, Outputs};
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_replication::{
    Ack, AckRequest, Address, AttachKind, Handshake, Incoming, LinkAction, LinkFault, PrimaryLink,
    PrimaryState, PsyncRequest, RequestId, Restoration, Sender,
};
use tanist_resp::Batch;
use tanist_types::{DbIndex, LogPos, Mono, Now};

/// Interval of acknowledgements to a Redis or Valkey primary.
const ACK_PERIOD: Duration = Duration::from_secs(1);
/// A node whose new shard is not stored stays without a link, and checks that again after this time.
const SHARD_CHECK: Duration = Duration::from_millis(10);
/// Minimum time between unrequested acknowledgements to a Tanist primary.
const ACK_PACE: Duration = Duration::from_millis(1);
/// For this long after `REPLCONF GETACK` every batch is acknowledged: a client that uses `WAIT` usually does so again.
const PROMPT_ACK_WINDOW: Duration = Duration::from_secs(1);

/// Marks request ids of connections to primaries; the others are session ids.
const ATTACH: u64 = 1 << 63;

/// The request id of a connection to a primary.
pub(crate) fn attach_request(attempt: u64) -> RequestId {
    RequestId(attempt | ATTACH)
}

/// The connection to a primary that a request id belongs to, if any.
pub(crate) fn attempt_of(id: RequestId) -> Option<u64> {
    (id.0 & ATTACH != 0).then_some(id.0 & !ATTACH)
}

/// The link to the primary and its state.
#[derive(Debug)]
pub(crate) struct Upstream {
    pub(crate) address: Address,
    pub(crate) link: PrimaryLink,
    /// The current connection; `None` before the first attempt.
    attempt: Option<u64>,
    /// Whether to ask it to take over this node's role (`PSYNC ... FAILOVER`).
    pub(crate) take_over: bool,
    /// Whether it is a former replica, followed only to copy back what this node lost in a restart.
    pub(crate) restore: bool,
    /// Whose log is accepted, and whether the last reply to `PSYNC` came from another node.
    pub(super) source: Source,
    pub(super) is_foreign: bool,
    /// How often it has been asked to take over, and whether a reply is pending.
    pub(crate) asked: u32,
    asking: bool,
    applier: Applier,
    batch: ParsedBatch,
    /// The received part of an incomplete command.
    read: Vec<u8>,
    pub(crate) sync: Option<FullSync>,
    pub(crate) primary_state: Option<PrimaryState>,
    /// Number of accepted attaches that are not durable yet.
    grants: u32,
    /// The last acknowledged positions (applied and, with an append-only file, durable), when they were sent, and when
    /// the next acknowledgement is due at the latest.
    acked: Option<(LogPos, Option<LogPos>)>,
    acked_at: Mono,
    next_ack: Mono,
    /// The primary has requested an acknowledgement.
    ack_now: bool,
    /// Until then every batch is acknowledged.
    prompt_acks_until: Mono,
    /// Reasons for which reading from the primary is paused, indexed by [`HeldBy`].
    held: [bool; 2],
    /// Why the connection has ended while its complete snapshot is still being loaded.
    pub(crate) closed_early: Option<String>,
    /// Why the last connection failed.
    last_failure: String,
    /// No connection is opened before this time, even on request: after a stall (see [`super::Stalls`]), or a
    /// snapshot that could not be stored.
    pub(super) not_before: Mono,
    /// Counts the snapshots in a row that could not be stored.
    unstored: Backoff,
    /// Counts those that could not be loaded, if the last one could not.
    pub(super) refused: Option<Backoff>,
}

/// Reason to pause reading from the primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum HeldBy {
    /// The full resync waits for the disk: for the temporary file of the snapshot, or for data that is set aside.
    File,
    /// A script or transaction is suspended.
    Suspended,
}

/// A parser with a `Debug` implementation.
#[derive(Default)]
struct ParsedBatch(Batch);

impl std::fmt::Debug for ParsedBatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ParsedBatch")
    }
}

impl Upstream {
    pub(crate) fn new(address: Address, config: &ServerConfig, now: Now) -> Upstream {
        Upstream {
            address,
            link: PrimaryLink::new(super::secs(config.repl_timeout), now.mono),
            attempt: None,
            take_over: false,
            restore: false,
            asked: 0,
            asking: false,
            applier: Applier::new(true, now),
            batch: ParsedBatch::default(),
            read: Vec::new(),
            sync: None,
            primary_state: None,
            grants: 0,
            acked: None,
            acked_at: Mono::ZERO,
            next_ack: Mono::NEVER,
            ack_now: false,
            prompt_acks_until: Mono::ZERO,
            held: [false; 2],
            closed_early: None,
            last_failure: String::new(),
            not_before: Mono::ZERO,
            unstored: Backoff::default(),
            refused: None,
            source: Source::Group,
            is_foreign: false,
        }
    }

    /// Creates the link to a former replica that sends back what this node lost.
    pub(crate) fn to_restore(replica: Address, config: &ServerConfig, now: Now) -> Upstream {
        Upstream { restore: true, source: Source::Any, ..Upstream::new(replica, config, now) }
    }

    /// The current connection or connection attempt.
    pub(crate) fn connection(&self) -> Option<u64> {
        self.attempt
    }

    /// The session that applies the primary's log, while it is received.
    pub(crate) fn session(&self) -> Option<&Session> {
        (self.link.is_streaming() && !self.restore).then_some(&*self.applier.session)
    }

    /// The role of the node at the other end.
    pub(crate) fn sender(&self) -> Sender {
        self.primary_state.map_or(Sender::Unknown, |state| state.sender)
    }

    /// The snapshot being received.
    pub(crate) fn sync(&self) -> Option<&FullSync> {
        self.sync.as_ref()
    }

    /// Sets or clears one reason to pause reading from the primary. Reading continues when no reason is left.
    pub(crate) fn set_held(&mut self, by: HeldBy, hold: bool, now: Now, outs: &mut Outputs) {
        let before = self.held.contains(&true);
        self.held[by as usize] = hold;
        let hold = self.held.contains(&true);
        if let Some(attempt) = self.attempt
            && hold != before
        {
            outs.push(Output::PrimaryHold { attempt, hold });
            self.link.pause(hold, now.mono);
        }
    }

    pub(crate) fn deadline(&self) -> Mono {
        let ack = if self.link.is_streaming() { self.next_ack } else { Mono::NEVER };
        self.link.next_deadline().min(ack).max(self.not_before)
    }

    /// Follows the primary without asking it to take over. Replaces the connection on which it was or would be asked.
    pub(crate) fn forget_take_over(&mut self, now: Now, outs: &mut Outputs) {
        if std::mem::take(&mut self.take_over) {
            self.asked = 0;
            if let Some(attempt) = self.attempt {
                outs.push(Output::PrimaryClose { attempt });
            }
            self.reset(outs);
            self.link.closed(now.mono);
            self.link.reconnect_now(now.mono);
        }
    }

    /// Starts the log after a full resync, with this database selected. Returns the log bytes received so far.
    pub(crate) fn begin_stream(&mut self, id: SessionId, db: DbIndex, now: Now) -> Vec<u8> {
        self.applier.session.begin_link(id, db, now.mono);
        self.take_over = false;
        self.next_ack = now.mono + ACK_PERIOD;
        self.ack_now = true;
        (self.unstored, self.refused) = (Backoff::default(), None);
        self.link.loaded(now.mono)
    }

    /// Resets the state of a closed connection.
    fn reset(&mut self, outs: &mut Outputs) {
        self.attempt = None;
        self.held = [false; 2];
        self.asking = false;
        self.closed_early = None;
        self.end_sync(outs);
        self.read.clear();
        self.batch.0.reset();
        self.applier.reset();
        self.primary_state = None;
        self.grants = 0;
        self.acked = None;
        self.next_ack = Mono::NEVER;
    }
}

/// Returns the port that a replica reports to its primary.
fn announced_port(config: &ServerConfig) -> u16 {
    match config.replica_announce_port {
        0 if config.tls_replication && config.tls_port != 0 => config.tls_port,
        0 => config.main_port(),
        port => port,
    }
}

impl Repl {
    /// Returns whether a change of the configuration makes the address wrong that the primary has for this replica. After a
    /// restart, that primary would not find the replica, and replace its newer data.
    pub(crate) fn must_announce_again(&self, old: &ServerConfig, new: &ServerConfig) -> bool {
        let has_moved =
            announced_port(old) != announced_port(new) || old.replica_announce_ip != new.replica_announce_ip;
        // While TLS is being turned on, the present link may be the only one that works.
        has_moved
            && old.tls_replication == new.tls_replication
            && self.role.upstream().is_some_and(|up| !up.restore)
            && !self.role.failover_runs()
    }
}

impl Upstream {
    /// Passes the complete commands in the received bytes to `apply`, in batches, and keeps the rest.
    pub(crate) fn take_commands(
        &mut self,
        bytes: &[u8],
        now: Now,
        mut apply: impl FnMut(&mut Applier, &Batch, &[u8]) -> Result<(), LinkFault>,
    ) -> Result<(), LinkFault> {
        let mut buffered = std::mem::take(&mut self.read);
        let continues = !buffered.is_empty();
        if continues {
            buffered.extend_from_slice(bytes);
        }
        let buf = if continues { buffered.as_slice() } else { bytes };
        let mut batch = std::mem::take(&mut self.batch);
        let mut at = 0;
        let mut result = Ok(());
        while result.is_ok() {
            let rest = &buf[at..];
            let Ok(progress) = batch.0.parse(rest, &LIMITS, BATCH) else {
                result = Err(LinkFault::Protocol("a log that is not a sequence of commands"));
                break;
            };
            if progress.consumed == 0 {
                break;
            }
            // Positions count all bytes, so there must be none between commands.
            if !batch.0.is_contiguous() {
                result = Err(LinkFault::Protocol("data between the commands of its log"));
                break;
            }
            result = apply(&mut self.applier, &batch.0, rest);
            at += progress.consumed;
        }
        if std::mem::take(&mut self.applier.ack_requested) {
            self.ack_now = true;
            self.prompt_acks_until = now.mono + PROMPT_ACK_WINDOW;
        }
        self.batch = batch;
        // Buffered bytes are not moved: a large command arrives in many pieces.
        self.read = match continues {
            true if at == buffered.len() => Vec::new(),
            true => {
                buffered.drain(..at);
                buffered
            }
            false => bytes[at..].to_vec(),
        };
        result
    }

    /// Records that the primary accepts a partial resync: the log continues with this database selected.
    pub(crate) fn continue_stream(&mut self, id: SessionId, db: DbIndex, now: Now) {
        self.take_over = false;
        self.applier.session.begin_link(id, db, now.mono);
        self.next_ack = now.mono + ACK_PERIOD;
    }

    /// Takes received bytes. Returns what they mean.
    pub(crate) fn receive<'a>(&mut self, bytes: &'a [u8], now: Now) -> Vec<Incoming<'a>> {
        self.applier.session.last_active = now.mono;
        self.applier.session.bytes_in += bytes.len() as u64;
        let mut incoming = Vec::new();
        self.link.receive(bytes, now.mono, &mut incoming);
        incoming
    }

    /// Sends a part of the handshake.
    pub(crate) fn send(&mut self, bytes: Vec<u8>, outs: &mut Outputs) {
        // The link itself sends only `PSYNC`, and `SYNC` if no take-over is requested.
        if self.take_over {
            (self.asked, self.asking) = (self.asked.saturating_add(1), true);
        }
        if let Some(attempt) = self.attempt {
            outs.push(Output::PrimarySend { attempt, bytes });
        }
    }

    /// Records that an attach was decided, durable or not. Returns whether others are still open.
    pub(crate) fn end_grant(&mut self) -> bool {
        self.grants = self.grants.saturating_sub(1);
        self.grants > 0
    }
}

impl Repl {
    /// The link to the primary, if `attempt` is its current connection.
    pub(crate) fn connected_upstream(&mut self, attempt: u64) -> Option<&mut Upstream> {
        self.role.upstream_mut().filter(|up| up.attempt == Some(attempt))
    }

    /// Handles an established connection to the primary.
    pub(crate) fn primary_connected(
        &mut self,
        attempt: u64,
        peer: Peer,
        mut handshake: Handshake,
        config: &ServerConfig,
        now: Now,
        outs: &mut Outputs,
    ) {
        let Some(up) = self.connected_upstream(attempt) else { return };
        up.applier.session.peer = peer;
        handshake.restore = up.restore;
        if up.restore {
            super::recovery::peer_password(config).clone_into(&mut handshake.password);
        }
        if up.take_over {
            handshake.request = match handshake.request {
                PsyncRequest::From { id, pos } => PsyncRequest::TakeOver { id, pos },
                other => other,
            };
        }
        let bytes = up.link.connected(&handshake, now.mono);
        outs.push(Output::PrimarySend { attempt, bytes });
    }

    /// Returns what this node sends about itself to a primary.
    pub(crate) fn handshake(&self, log: &Log, config: &ServerConfig) -> Handshake {
        let durable = self.election.durable();
        let text = |s: &String| Some(s.clone()).filter(|s| !s.is_empty());
        let id = log.lineage.current().id;
        let pos = log.end();
        let needs_snapshot =
            self.copy.needs_full_resync || self.copy.stalls.is_stalled() || self.must_replace_data(log);
        let request = if needs_snapshot || pos == LogPos::ZERO && !self.copy.is_inherited {
            PsyncRequest::Full
        } else {
            PsyncRequest::From { id, pos }
        };
        Handshake {
            user: config.masteruser.clone(),
            password: config.masterauth.clone(),
            port: announced_port(config),
            announce_ip: text(&config.replica_announce_ip),
            version: crate::VALKEY_VERSION.to_owned(),
            group: durable.group.clone(),
            node: durable.node,
            run: self.election.run(),
            boot: durable.boot,
            epochs: (durable.promised.epoch, durable.accepted),
            request,
            restore: false,
            group_of: self.expected_nodes(log),
            kept_epoch: self.kept_epoch(log),
        }
    }

    /// Performs due actions of the link to the primary. Returns why it has failed, if it has.
    pub(crate) fn tick_upstream(
        &mut self,
        config: &ServerConfig,
        now: Now,
        outs: &mut Outputs,
    ) -> Option<LinkFault> {
        let tls = self.link_uses_tls(config);
        let up = self.role.upstream_mut().filter(|up| up.not_before <= now.mono)?;
        if self.shard == ShardRecord::Pending {
            up.not_before = now.mono + SHARD_CHECK;
            return up.attempt.map(|_| LinkFault::Connection("this node is leaving its shard".into()));
        }
        match up.link.tick(now.mono)? {
            LinkAction::Connect => {
                self.numbers.attempts += 1;
                up.attempt = Some(self.numbers.attempts);
                let Address { host, port } = up.address.clone();
                outs.push(Output::PrimaryConnect { attempt: self.numbers.attempts, host, port, tls });
            }
            LinkAction::Send(bytes) => {
                if let Some(attempt) = up.attempt {
                    outs.push(Output::PrimarySend { attempt, bytes });
                }
            }
            LinkAction::Failed(fault) => return Some(fault),
        }
        None
    }

    /// Handles that a connection to the primary failed or was closed.
    pub(crate) fn connection_closed(&mut self, why: &str, now: Now, outs: &mut Outputs) {
        self.note_interrupted_load();
        let Some(up) = self.role.upstream_mut() else { return };
        let was_up = up.link.is_streaming();
        up.reset(outs);
        up.link.closed(now.mono);
        let text = format!("Connection with primary {}: {why}", up.address);
        // Attempts that fail for the same reason follow each second.
        let is_new = was_up || up.last_failure != why;
        why.clone_into(&mut up.last_failure);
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
        let remedy = match stored.restoration {
            Some(Restoration::Began(_)) if fault == LinkFault::Fenced(stored.promised.epoch) => format!(
                ". This node has restored a backup. To discard its data and copy the primary, send it 'TANIST RESTORE \
                 FROM {} {}'",
                up.address.host, up.address.port
            ),
            _ => String::new(),
        };
        outs.log(LogLevel::Warning, format!("Link to primary {}: {fault}{remedy}", up.address));
        up.is_foreign |= fault == LinkFault::Foreign;
        match fault {
            // The next snapshot may be as unusable here as the entry.
            LinkFault::Unsupported(_) | LinkFault::Snapshot(_) | LinkFault::Storage(_)
                if self.copy.stalls.is_stalled() =>
            {
                up.not_before = self.copy.stalls.backoff.fail(now.mono);
            }
            LinkFault::Storage(_) => up.not_before = up.unstored.fail(now.mono),
            LinkFault::Snapshot(_) => up.not_before = up.refused.get_or_insert_default().fail(now.mono),
            _ => {}
        }
        let refusal = match fault {
            LinkFault::Refused(why) | LinkFault::NotNow(why) if up.asking => Some(why),
            _ => None,
        };
        if let Some(attempt) = up.attempt {
            outs.push(Output::PrimaryClose { attempt });
        }
        up.reset(outs);
        up.link.closed(now.mono);
        refusal
    }

    /// Ends the pause after a snapshot that could not be stored, because the disk works again.
    pub(crate) fn end_storage_pause(&mut self) {
        if let Some(up) = self.role.upstream_mut().filter(|_| !self.copy.stalls.is_stalled()) {
            up.not_before = Mono::ZERO;
        }
    }

    /// R1: accepts the stream of the primary, or refuses it because of a later promise.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn attach(
        &mut self,
        up: &mut Upstream,
        log: &Log,
        primary: Option<PrimaryState>,
        kind: AttachKind,
    ) -> Result<(), LinkFault> {
        // R8: Redis ignores the nodes in the handshake. It is no member, no node of a shard, and not the node that was followed.
        let needs_tanist = self.fellow_members(log).is_some()
            || self.stored_shard().is_some()
            || self.election.durable().followed.is_some();
        if primary.is_none() && up.source != Source::Any && needs_tanist {
            return Err(LinkFault::Foreign);
        }
        up.is_foreign = false;
        let log_end = log.end_with_epoch();
        let id = attach_request(up.attempt.unwrap_or(0));
        let promised = self.election.durable().promised.epoch;
        up.primary_state = primary;
        // R7: a replica may lack what a majority has, so its data does not return this node's vote.
        let stored = self.election.durable();
        let is_relayed = up.sender() == Sender::Replica && stored.members().is_some();
        let keeps_from_voting = is_relayed || up.restore && stored.majority;
        let state = primary.map(|state| match keeps_from_voting {
            true => PrimaryState { end: LogPos(i64::MAX as u64), ..state },
            false => state,
        });
        self.election.attach(state, kind, log_end, id).map_err(|_| LinkFault::Fenced(promised))?;
        up.grants += 1;
        Ok(())
    }

    /// Acknowledges entries that are durable in the append-only file. A client of the primary may wait for them.
    pub(crate) fn acknowledge_file(&mut self, log: &Log, now: Now, outs: &mut Outputs) {
        let is_awaited = |up: &Upstream| now.mono < up.prompt_acks_until;
        let is_awaited = self.role.upstream().is_some_and(is_awaited);
        self.acknowledge(log, is_awaited, now, outs);
    }

    /// Sends the acknowledgement that is due by now at the latest, if any.
    pub(crate) fn acknowledge_if_due(&mut self, log: &Log, now: Now, outs: &mut Outputs) {
        if self.role.upstream().is_some_and(|up| up.next_ack <= now.mono) {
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
        let epoch = self.election.epoch();
        // A node that copies its data back does not count as a replica.
        let is_closed = self.election.durable().closed;
        let Some(up) = self.role.upstream_mut().filter(|up| !up.restore && !is_closed) else { return };
        if !(always || up.ack_now) {
            if up.primary_state.is_none() || up.acked == Some((end, fsynced)) {
                return;
            }
            let due = up.acked_at + ACK_PACE;
            if now.mono < due && now.mono >= up.prompt_acks_until && !log.has_members() {
                up.next_ack = up.next_ack.min(due);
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
        let counted = counted.filter(|_| up.sender() == Sender::Primary);
        let ack = Ack { applied: end, fsynced, epoch: up.primary_state.map(|_| epoch), lease, counted };
        let mut bytes = Vec::new();
        if self.shard == ShardRecord::Stored
            && up.link.ack(ack, now.mono, &mut bytes)
            && let Some(attempt) = up.attempt
        {
            up.acked = Some((end, fsynced));
            up.acked_at = now.mono;
            up.ack_now = false;
            up.next_ack = now.mono + ACK_PERIOD;
            outs.push(Output::PrimarySend { attempt, bytes });
        } else if up.next_ack <= now.mono {
            up.next_ack = now.mono + ACK_PERIOD;
        }
    }

    /// Closes the link to the primary and discards received bytes that are not applied.
    pub(crate) fn drop_upstream(&mut self, outs: &mut Outputs) {
        self.note_interrupted_load();
        if let Some(mut up) = self.role.take_upstream() {
            up.end_sync(outs);
            if let Some(attempt) = up.connection() {
                outs.push(Output::PrimaryClose { attempt });
            }
        }
    }
}
