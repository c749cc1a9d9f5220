//! Inputs from the primary: its log is applied by the dispatch of commands.

use crate::log::failure::Tolerance;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{Extent, HeldBy, Upstream, attach_request};
use tanist_replication::{AttachKind, Incoming, LinkFault, PrimaryState, Sender};
use tanist_types::{Epoch, LogPos, Now, ReplId};

impl Node {
    /// Handles a failed or closed connection to the primary.
    pub(crate) fn primary_closed(&mut self, attempt: u64, why: String, now: Now, outs: &mut Outputs) {
        let is_loading = self.repl.loads_received_file() || self.repl.awaits_set_aside();
        let Some(up) = self.repl.connected_upstream(attempt) else { return };
        if is_loading || self.scripting.holds_entries() {
            // What it has received may be the only copy by now.
            up.defer_close(why);
            return;
        }
        self.repl.connection_closed(&why, now, outs);
        self.restore_ended(false, now, outs);
        self.target_lost(&why, true, now, outs);
        self.upstream_tick(now, outs);
        self.after_replication(now, outs);
    }

    /// Whether this node may connect to a primary. While it loads its files, their rest would be applied to the primary's
    /// data. A node that shuts down connects only to leave the members, or if it cannot save its data, to find out that its
    /// successor has it.
    pub(super) fn may_connect(&self) -> bool {
        let seeks_successor = self.shutdown.awaits_switchover()
            && (self.repl.disk.has_failed() || self.repl.departure.is_some());
        (self.shutdown.running.is_none() || seeks_successor) && !self.is_loading()
    }

    /// Performs due actions of the link to the primary.
    pub(crate) fn upstream_tick(&mut self, now: Now, outs: &mut Outputs) {
        if self.may_connect()
            && let Some(fault) = self.repl.tick_upstream(&self.log, &self.config, now, outs)
        {
            self.upstream_failed(fault, now, outs);
        }
        self.repl.acknowledge_if_due(&self.log, now, outs);
    }

    /// Closes a failed link, so that another connection is tried.
    pub(super) fn upstream_failed(&mut self, fault: LinkFault, now: Now, outs: &mut Outputs) {
        let Some(up) = self.repl.role.upstream() else { return };
        if fault == LinkFault::Removed {
            return self.leave_as_removed(up.address.host.clone(), None, now, outs);
        }
        let (text, is_clone) = (fault.to_string(), fault == LinkFault::Cloned);
        let refusal = self.repl.close_failed_link(fault, now, outs);
        if is_clone {
            self.identity.node_id = self.repl.election.renew_id(&mut self.rng);
            outs.log(LogLevel::Warning, "This node continues as a new member, with an id of its own");
        }
        self.restore_ended(false, now, outs);
        match refusal {
            Some(why) => self.take_over_refused(&why, now, outs),
            None => self.target_lost(&text, false, now, outs),
        }
    }

    /// Closes the connection to the primary, if there is one. The next tick opens another one, unless the node is shutting
    /// down.
    pub(crate) fn disconnect_from_primary(&mut self, why: &str, now: Now, outs: &mut Outputs) {
        self.upstream_failed(LinkFault::Connection(why.into()), now, outs);
    }

    /// Closes the connection to the primary and opens another one (`CLIENT KILL`).
    pub(crate) fn reconnect_to_primary(&mut self, now: Now, outs: &mut Outputs) {
        self.disconnect_from_primary("closed by CLIENT KILL", now, outs);
        self.upstream_tick(now, outs);
    }

    /// Handles bytes from the primary.
    pub fn primary_bytes(&mut self, now: Now, attempt: u64, bytes: &[u8], outs: &mut Outputs) {
        if self.scripting.hold_stream(&mut self.repl, attempt, bytes, now, outs) {
            return;
        }
        if self.repl.role.upstream().is_none() {
            return;
        }
        let before = outs.len();
        self.take_primary_bytes(now, attempt, bytes, outs);
        self.end_step(now, before, outs);
    }

    /// Returns the connection to the primary if a part of its compressed log can be applied now.
    pub(crate) fn packed_log(&self) -> Option<u64> {
        self.repl
            .role
            .upstream()
            .filter(|up| up.link.has_packed_log() && !self.scripting.is_suspended())?
            .connection()
    }

    /// Like [`Node::primary_bytes`], as a part of the caller's step.
    pub(crate) fn take_primary_bytes(&mut self, now: Now, attempt: u64, bytes: &[u8], outs: &mut Outputs) {
        if self.repl.connected_upstream(attempt).is_some()
            && let Some(mut up) = self.repl.role.take_upstream()
        {
            self.stats.net_repl_in += bytes.len() as u64;
            let mut incoming = up.receive(bytes, now).into_iter();
            let result = incoming.try_for_each(|item| self.handle_incoming(&mut up, item, now, outs));
            up.set_held(HeldBy::Packed, up.link.has_packed_log(), now, outs);
            self.repl.role.put_upstream(up);
            if let Err(fault) = result {
                self.upstream_failed(fault, now, outs);
                self.upstream_tick(now, outs);
            }
        }
        self.advance_set_aside(now, outs);
        self.repl.acknowledge(&self.log, false, now, outs);
        self.failover_tick(now, outs);
        self.after_replication(now, outs);
    }

    /// Applies the complete commands in the received bytes. The applied position moves only at the end of a command or
    /// transaction.
    pub(super) fn apply_stream(
        &mut self,
        up: &mut Upstream,
        bytes: &[u8],
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), LinkFault> {
        let (is_tanist, is_member) = (up.leads_to_tanist_primary(), self.repl.shares_data(&self.log));
        let tolerance = Tolerance::of_stream(&self.config, is_tanist, is_member);
        let is_foreign = up.primary_state().is_none();
        up.take_commands(bytes, now, |applier, batch, buf| {
            (applier.tolerance, applier.is_foreign) = (tolerance, is_foreign);
            self.apply_batch(applier, batch, buf, now, outs)
                .map_err(|error| self.stall(error, tolerance, outs))
        })?;
        // M3: the primary adds a node that has acknowledged the list of members.
        if self.repl.must_replace_data(&self.log) {
            let why = "this node has changed its own data, so it needs a full resync to become a member";
            return Err(LinkFault::Connection(why.into()));
        }
        Ok(())
    }

    fn handle_incoming(
        &mut self,
        up: &mut Upstream,
        item: Incoming<'_>,
        now: Now,
        outs: &mut Outputs,
    ) -> Result<(), LinkFault> {
        match item {
            Incoming::Continue { .. } if self.repl.copy.stalls.is_stalled() => {
                return Err(LinkFault::Protocol("+CONTINUE instead of the requested snapshot"));
            }
            Incoming::Continue { id, primary: Some(primary) } if self.understates_epoch(id, primary) => {
                self.repl.copy.needs_full_resync = true;
                let why = "the log of this node lacks the epoch of its primary, so it needs a full resync";
                return Err(LinkFault::Connection(why.into()));
            }
            Incoming::Continue { id, primary } => {
                self.repl.attach(up, &self.log, primary, AttachKind::Partial)?;
                self.repl.take_identity(up);
                self.continue_stream(up, id, now, outs);
            }
            Incoming::FullSync { id, pos, primary } => {
                self.begin_sync(up, (id, pos), Extent::AllData, primary, now, outs)?;
                up.end_hand_over();
            }
            Incoming::Fork(fork) => self.name_tail(up, fork, outs),
            Incoming::Difference { id, pos, primary } => {
                self.begin_sync(up, (id, pos), Extent::Difference, primary, now, outs)?;
            }
            Incoming::PlainSync(why) => {
                let text = format!("The primary {} has refused PSYNC ({why}), so SYNC follows", up.address);
                outs.log(LogLevel::Notice, text);
                // Its log has no replication id, so nothing can continue from it later.
                let id = ReplId::random(&mut self.rng);
                self.begin_sync(up, (id, LogPos::ZERO), Extent::AllData, None, now, outs)?;
            }
            Incoming::Send(bytes) => up.continue_handshake(bytes, outs),
            Incoming::SnapshotSize(size) => {
                if let Some(sync) = up.sync_mut() {
                    sync.note_size(size);
                }
            }
            Incoming::Snapshot(bytes) => up.receive_snapshot(&bytes, now, outs)?,
            Incoming::SnapshotEnd => self.snapshot_received(up, now, outs)?,
            Incoming::Stream(bytes) => self.apply_stream(up, &bytes, now, outs)?,
            Incoming::Failed(fault) => return Err(fault),
        }
        Ok(())
    }

    /// R4: whether this node has taken its files for those of another group, although they have the primary's replication
    /// id. No marker would correct their epoch, and with epoch zero the node would lose elections against shorter logs.
    fn understates_epoch(&self, id: Option<ReplId>, primary: PrimaryState) -> bool {
        let own = self.log.lineage.current();
        let is_current = primary.sender == Sender::Primary && id == Some(own.id);
        is_current && own.epoch == Epoch::ZERO && primary.epoch > Epoch::ZERO
    }

    /// Handles that an attach is durable: acknowledgements may be sent.
    pub(super) fn attach_granted(&mut self, attempt: u64, now: Now, outs: &mut Outputs) {
        let Some(up) = self.repl.connected_upstream(attempt) else { return };
        up.link.attached();
        let is_last = !up.end_grant();
        self.repl.acknowledge(&self.log, true, now, outs);
        if is_last {
            self.flush_before_load(now, outs);
        }
    }

    /// Handles that an attach could not be made durable. Acknowledgements begin when a later write succeeds. A full
    /// resync that waits for the write is aborted at once.
    pub(super) fn attach_lost(&mut self, attempt: u64, now: Now, outs: &mut Outputs) {
        if self.repl.connected_upstream(attempt).is_none() {
            return;
        }
        if self.repl.waits_to_flush() {
            let why = "the state file could not be written, so the old data cannot be replaced";
            self.upstream_failed(LinkFault::Storage(why.into()), now, outs);
        } else {
            self.repl.election.retry_attach(attach_request(attempt));
        }
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn continue_stream(&mut self, up: &mut Upstream, id: Option<ReplId>, now: Now, outs: &mut Outputs) {
        // R4: from Tanist nodes, a new replication id is taken only from a marker in the log.
        if up.primary_state().is_none()
            && let Some(id) = id
            && id != self.log.lineage.current().id
        {
            let epoch = self.log.lineage.current().epoch;
            let at = self.log.end();
            self.log.lineage.start_segment(id, epoch, at);
            self.repl.replicas.close_all(outs);
        }
        up.continue_stream(self.clients.sessions.next_id(), self.log.selected_db(), now);
        self.repl.copy.note_current();
        outs.log(LogLevel::Notice, "PRIMARY <-> REPLICA sync: partial resync accepted");
    }
}
