//! The link to a primary: its purpose, and the connection that serves it.
//!
//! - `handshake`: what this node sends about itself, and whether it accepts the stream.
//! - `stream`: the commands in the received bytes; `acks`: acknowledgements.
//! - `retry`: failed connections, and the pauses between them.

mod acks;
mod handshake;
mod retry;
mod stream;

pub(super) use handshake::{announced_host, announced_port};

use super::Source;
use super::located::Located;
use super::standby::Rotation;
use super::sync::FullSync;
use super::{Repl, ShardRecord};
use crate::clients::session::Session;
use crate::log::Log;
use crate::log::apply::Applier;
use crate::output::{Output, Outputs};
use acks::Acks;
use retry::Retry;
use std::net::IpAddr;
use std::time::Duration;
use stream::Unapplied;
use tanist_config::ServerConfig;
use tanist_protocol::SyncRefusal;
use tanist_replication::{Address, LinkAction, LinkFault, PrimaryLink, PrimaryState, RequestId, Sender};
use tanist_types::{LogPos, Mono, Now, ReplId};

/// A node whose new shard is not stored stays without a link, and checks that again after this time.
const SHARD_CHECK: Duration = Duration::from_millis(10);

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
    pub(crate) purpose: Purpose,
    /// Whose log is accepted, and why the last one was not.
    pub(super) source: Source,
    pub(super) sync_refusal: Option<SyncRefusal>,
    connection: Option<Connection>,
    applier: Applier,
    acks: Acks,
    pub(super) retry: Retry,
    /// A standby changes `address` between its attempts.
    pub(super) rotation: Rotation,
}

/// Why this node connects to the other one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Purpose {
    /// To follow it as a replica.
    Follow,
    /// To copy back what this node has lost in a restart. The other one is a former replica.
    CopyBack,
    /// To ask it to take over this node's role (`PSYNC ... FAILOVER`). Once it has, this node follows it.
    HandOver(TakeOverRequest),
}

/// The state of a request to take over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TakeOverRequest {
    /// The other node has not received it, or has refused it.
    Unsent,
    /// It was sent on the current connection.
    Pending,
    /// Its connection has ended without a reply, so the other node may be the primary.
    Unanswered,
}

/// A connection or connection attempt, and all that ends with it.
#[derive(Debug, Default)]
struct Connection {
    attempt: u64,
    /// The address that the shell tries beside the name.
    fallback: Option<IpAddr>,
    /// What a Tanist node has reported about itself when this node accepted its stream.
    primary: Option<PrimaryState>,
    /// Number of accepted attaches that are not durable yet.
    grants: u32,
    /// The end of the log whose tail this node has named.
    named_tail: Option<(ReplId, LogPos)>,
    sync: Option<FullSync>,
    unapplied: Unapplied,
    /// Reasons for which reading from the primary is paused, indexed by [`HeldBy`].
    held: [bool; 3],
    /// Why it has ended while its snapshot or its entries wait to be applied.
    closed_early: Option<String>,
}

/// Reason to pause reading from the primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum HeldBy {
    /// The full resync waits for the disk: for the temporary file of the snapshot, or for data that is set aside.
    File,
    /// A script or transaction is suspended.
    Suspended,
    /// Received bytes are not decompressed yet.
    Packed,
}

impl Upstream {
    pub(crate) fn new(address: Address, config: &ServerConfig, now: Now) -> Upstream {
        let mut up = Upstream {
            address,
            link: PrimaryLink::new(super::secs(config.repl_timeout), now.mono),
            purpose: Purpose::Follow,
            source: Source::Group,
            sync_refusal: None,
            connection: None,
            applier: Applier::new(true, now),
            acks: Acks::default(),
            retry: Retry::default(),
            rotation: Rotation::default(),
        };
        up.configure(config);
        up
    }

    /// Applies the timeouts.
    pub(super) fn configure(&mut self, config: &ServerConfig) {
        self.link.set_timeout(super::secs(config.repl_timeout));
        if config.replica_observer {
            self.link.shorten_timeouts(super::secs(config.repl_ping_replica_period));
        }
    }

    /// Creates the link to a former replica that sends back what this node lost.
    pub(crate) fn to_restore(replica: Address, config: &ServerConfig, now: Now) -> Upstream {
        Upstream { purpose: Purpose::CopyBack, source: Source::Any, ..Upstream::new(replica, config, now) }
    }

    /// Returns whether the other node is a former replica, whose data this one copies back.
    pub(crate) fn copies_back(&self) -> bool {
        self.purpose == Purpose::CopyBack
    }

    /// Returns whether the other node may have become the primary at this node's request.
    pub(crate) fn may_have_taken_over(&self) -> bool {
        self.purpose != Purpose::HandOver(TakeOverRequest::Unsent)
    }

    /// Ends the request to take over, if there is one. Returns whether there was.
    pub(crate) fn end_hand_over(&mut self) -> bool {
        let was_asking = matches!(self.purpose, Purpose::HandOver(_));
        if was_asking {
            self.purpose = Purpose::Follow;
        }
        was_asking
    }

    /// Follows the primary without asking it to take over. Replaces the connection on which it was or would be asked.
    pub(crate) fn forget_take_over(&mut self, now: Now, outs: &mut Outputs) {
        if self.end_hand_over() {
            self.close(now, outs);
            self.link.reconnect_now(now.mono);
        }
    }

    /// The current connection or connection attempt.
    pub(crate) fn connection(&self) -> Option<u64> {
        self.connection.as_ref().map(|connection| connection.attempt)
    }

    /// The session that applies the primary's log, while it is received.
    pub(crate) fn session(&self) -> Option<&Session> {
        (self.link.is_streaming() && !self.copies_back()).then_some(&*self.applier.session)
    }

    /// What the other node has reported about itself; `None` for Redis and Valkey, and before its stream is accepted.
    pub(crate) fn primary_state(&self) -> Option<PrimaryState> {
        self.connection.as_ref()?.primary
    }

    /// Returns whether a log with this end lacks entries that the other node had when it accepted the connection.
    pub(crate) fn catches_up(&self, end: LogPos) -> bool {
        self.primary_state().is_some_and(|primary| end < primary.end)
    }

    /// Returns whether the role of the node at the other end is that of a Tanist primary.
    pub(crate) fn leads_to_tanist_primary(&self) -> bool {
        self.primary_state().is_some_and(|state| state.sender == Sender::Primary)
    }

    /// The snapshot being received.
    pub(crate) fn sync(&self) -> Option<&FullSync> {
        self.connection.as_ref()?.sync.as_ref()
    }

    /// Like [`Upstream::sync`].
    pub(crate) fn sync_mut(&mut self) -> Option<&mut FullSync> {
        self.connection.as_mut()?.sync.as_mut()
    }

    /// Begins or ends the receipt of a snapshot. Returns the former one.
    pub(super) fn replace_sync(&mut self, sync: Option<FullSync>) -> Option<FullSync> {
        std::mem::replace(&mut self.connection.as_mut()?.sync, sync)
    }

    /// Keeps the state of a connection that has ended for this reason, until all that it has received is applied.
    pub(crate) fn defer_close(&mut self, why: String) {
        if let Some(connection) = &mut self.connection {
            connection.closed_early = Some(why);
        }
    }

    /// Returns such a connection and the reason. The caller handles its end again, which may defer it once more.
    pub(crate) fn take_deferred_close(&mut self) -> Option<(u64, String)> {
        let connection = self.connection.as_mut()?;
        Some((connection.attempt, connection.closed_early.take()?))
    }

    /// Sets or clears one reason to pause reading from the primary. Reading continues when no reason is left.
    pub(crate) fn set_held(&mut self, by: HeldBy, hold: bool, now: Now, outs: &mut Outputs) {
        let Some(Connection { attempt, held, .. }) = &mut self.connection else { return };
        let before = held.contains(&true);
        held[by as usize] = hold;
        let hold = held.contains(&true);
        if hold != before {
            outs.push(Output::PrimaryHold { attempt: *attempt, hold });
            self.link.pause(hold, now.mono);
        }
    }

    pub(crate) fn deadline(&self) -> Mono {
        let ack = if self.link.is_streaming() { self.acks.due } else { Mono::NEVER };
        self.link.next_deadline().min(ack).max(self.retry.not_before)
    }

    fn send(&self, bytes: Vec<u8>, outs: &mut Outputs) {
        if let Some(attempt) = self.connection() {
            outs.push(Output::PrimarySend { attempt, bytes });
        }
    }

    /// Has the shell close the connection, and discards its state.
    fn close(&mut self, now: Now, outs: &mut Outputs) {
        if let Some(attempt) = self.connection() {
            outs.push(Output::PrimaryClose { attempt });
        }
        self.closed(now, outs);
    }

    /// Discards the state of a connection that has ended.
    fn closed(&mut self, now: Now, outs: &mut Outputs) {
        self.end_sync(outs);
        self.connection = None;
        if self.purpose == Purpose::HandOver(TakeOverRequest::Pending) {
            self.purpose = Purpose::HandOver(TakeOverRequest::Unanswered);
        }
        self.applier.reset();
        self.acks.end_stream();
        self.link.closed(now.mono);
    }
}

impl Repl {
    /// The link to the primary, if `attempt` is its current connection.
    pub(crate) fn connected_upstream(&mut self, attempt: u64) -> Option<&mut Upstream> {
        self.role.upstream_mut().filter(|up| up.connection() == Some(attempt))
    }

    /// Records where a sentinel reaches the primary. An attempt without that address may hang for long, so it begins again.
    pub(crate) fn locate_primary(&mut self, located: Located, now: Now, outs: &mut Outputs) {
        if let Some(up) = self.role.upstream_mut().filter(|up| up.link.is_connecting())
            && let Some(ip) = located.ip_of(&up.address.host, now.mono)
            && up.connection.as_ref().is_some_and(|connection| connection.fallback != Some(ip))
        {
            up.close(now, outs);
            up.link.reconnect_now(now.mono);
        }
        self.last_seen.primary = Some(located);
    }

    /// Performs due actions of the link to the primary. Returns why it has failed, if it has.
    pub(crate) fn tick_upstream(
        &mut self,
        log: &Log,
        config: &ServerConfig,
        now: Now,
        outs: &mut Outputs,
    ) -> Option<LinkFault> {
        let tls = self.link_uses_tls(config);
        let up = self.role.upstream_mut().filter(|up| up.retry.not_before <= now.mono)?;
        if self.shard == ShardRecord::Pending {
            up.retry.not_before = now.mono + SHARD_CHECK;
            return up.connection().map(|_| LinkFault::Connection("this node is leaving its shard".into()));
        }
        match up.link.tick(now.mono)? {
            LinkAction::Connect => {
                if self.is_standby() {
                    self.rotate_address(log);
                }
                let up = self.role.upstream_mut()?;
                self.numbers.attempts += 1;
                let fallback = self
                    .last_seen
                    .primary
                    .as_ref()
                    .and_then(|located| located.ip_of(&up.address.host, now.mono));
                up.connection =
                    Some(Connection { attempt: self.numbers.attempts, fallback, ..Connection::default() });
                let Address { host, port } = up.address.clone();
                outs.push(Output::PrimaryConnect {
                    attempt: self.numbers.attempts,
                    host,
                    fallback,
                    port,
                    tls,
                });
            }
            LinkAction::Send(bytes) => up.send(bytes, outs),
            LinkAction::Failed(fault) => return Some(fault),
        }
        None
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
