//! What follows every input: all entry points of the node end here.

use crate::clients::session::SessionId;
use crate::commit::{Copies, Positions, Rule};
use crate::dispatch::Conditions;
use crate::node::Node;
use crate::output::Outputs;
use tanist_cluster::Work;
use tanist_types::{LogPos, Now};

/// What one step leaves for the next.
#[derive(Debug, Default)]
pub(crate) struct StepState {
    /// A component that commands on data cannot start is running, and must follow every step.
    has_followers: bool,
    /// The last step has not changed when the next tick is due.
    keeps_deadline: bool,
    /// Those of the last batch, while its step continues.
    pub(crate) conditions: Option<Conditions>,
}

impl Node {
    /// Ends a step: serves clients whose keys have changed, passes new log entries to the readers of the log, sends
    /// invalidations to tracking clients, frees removed values, and holds output that may not be seen yet. `before` is
    /// the number of outputs when the step began.
    #[inline(never)]
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn end_step(&mut self, now: Now, before: usize, outs: &mut Outputs) {
        self.end_step_of::<true>(now, before, outs);
        self.step = StepState { has_followers: self.has_followers(), ..StepState::default() };
        debug_assert_eq!(self.check(), Ok(()));
    }

    /// Like [`Node::end_step`] after [plain](crate::dispatch) commands, before which the log ended at `log_end`. These concern
    /// few components, and reads usually none.
    #[inline]
    pub(crate) fn end_plain_step(&mut self, now: Now, before: usize, log_end: LogPos, outs: &mut Outputs) {
        if self.step.has_followers || self.repl.is_dirty() {
            return self.end_step(now, before, outs);
        }
        self.end_step_of::<false>(now, before, outs);
        self.step.keeps_deadline =
            outs.len() == before && self.log.end() == log_end && !self.memory.eviction.more;
    }

    /// Whether the steps of plain commands need the parts of [`Node::end_step_of`] that depend on `ALL`.
    fn has_followers(&self) -> bool {
        self.cluster
            .as_ref()
            .is_some_and(|cluster| cluster.core.has_moves() || !cluster.map_waiters.is_empty())
            || self.is_replica()
            || self.is_log_frozen()
            || self.log.file.is_stalled()
            || self.transfers.outgoing.is_some()
            || self.transfers.incoming.is_some()
            || !self.memory.reported.is_empty()
            || self.set_aside.is_running()
            || self.saving.is_awaited()
            || self.commit.stranded.is_some()
            || self.repl.replicas.resync_limit.is_active()
            || !self.config_changes.is_empty()
    }

    /// Returns whether [`Node::next_deadline`] is the same as before the last step. Only the first call after it can say so.
    #[inline]
    pub fn has_kept_deadline(&mut self) -> bool {
        std::mem::take(&mut self.step.keeps_deadline)
    }

    #[inline(always)]
    fn end_step_of<const ALL: bool>(&mut self, now: Now, before: usize, outs: &mut Outputs) {
        self.follow_up(outs);
        if ALL && !self.memory.reported.is_empty() {
            self.remove_reported(now, outs);
        }
        if self.has_ready_clients() {
            self.serve_ready(now, &self.event_watch(now), outs);
        }
        if ALL {
            self.advance_moves(Work::Decisions, now, outs);
        }
        self.follow_cluster(now, outs);
        if self.config.maxmemory > 0 {
            self.schedule_eviction();
        }
        if ALL {
            self.end_orphaned_set_aside(outs);
            self.save_emptied(now, outs);
        }
        // The invalidations of a suspended script must follow its own reply.
        if !self.scripting.is_suspended() {
            self.clients.broadcast_changes(outs);
        }
        if self.proxied.subscribers.has_unlogged() {
            self.log_proxied_notes();
        }
        self.note_logged_changes();
        if ALL {
            self.note_stranded();
        }
        let is_frozen = ALL && self.is_log_frozen();
        self.commit.leases.renew(&mut self.log, is_frozen, now.mono);
        if self.commit.awaits_entry() {
            self.confirm_reads(now, outs);
        }
        if self.repl.replicas.links.may_have_readers() {
            self.serve_readers(now, outs);
        }
        if ALL {
            self.follow_replication(now, outs);
        }
        self.send_log(now, outs);
        if ALL {
            // A promotion may have taken effect.
            self.follow_cluster(now, outs);
        }
        if ALL && self.repl.replicas.resync_limit.is_active() {
            let counted = self.memory_users().maintained().counted();
            self.repl.replicas.limit_resyncs(&self.config, (&self.data, &self.log), counted, now.mono, outs);
        }
        if self.repl.replicas.links.may_lag() {
            self.throttle_writers(now, outs);
        }
        self.output_removed_values(outs);
        if ALL {
            self.answer_map_waiters(now.mono, outs);
        }
        self.send_relayed(before, now.mono, outs);
        self.clients.count_sent(outs, before, now.mono, &mut self.stats);
        self.follow_up(outs);
        let at = self.positions();
        if !self.commit.is_open(at) {
            self.pass_gate(at, before, now, outs);
        }
        #[cfg(debug_assertions)]
        outs.note_end_of_step(before);
        if ALL && self.repl.guards_reads() {
            self.ask_for_reads(now, outs);
        }
        if ALL && !self.config_changes.is_empty() {
            self.continue_config_changes(now, outs);
        }
    }

    /// Returns the positions that decide whether output may leave.
    #[inline]
    pub(crate) fn positions(&self) -> Positions {
        if self.is_replica() {
            let rule = self.repl.guards_reads().then(|| Rule::of_replica(self.repl.reads.committed()));
            return Positions { end: self.log.end(), rule };
        }
        let written = self.log.written(&self.config);
        let waits = written.is_some() || self.log.syncs_always(&self.config) || self.log.has_members();
        let is_stalled = || self.log.file.is_stalled() || self.repl.awaits_stored_epoch(&self.log);
        let rule = || self.copies().rule(written, is_stalled(), self.scripting.has_unlogged_effects());
        Positions { end: self.log.end(), rule: waits.then(rule) }
    }

    #[inline]
    pub(crate) fn copies(&self) -> Copies<'_> {
        self.repl.copies(&self.log)
    }

    /// Whether replies wait only for the changes of their own keys, so that these are recorded.
    #[inline]
    pub(crate) fn tracks_changes(&self) -> bool {
        self.repl.commits_by_quorum(&self.log) || self.repl.guards_reads()
    }

    /// Records which keys the new entries have changed, if reads depend on that.
    #[inline]
    pub(crate) fn note_logged_changes(&mut self) {
        let (is_tracked, changed) = (self.tracks_changes(), &mut self.clients.changed_keys);
        if !is_tracked {
            self.commit.recent_changes.stop(changed);
        } else if !self.scripting.is_suspended() {
            // Otherwise the effects of the script are not in the log yet.
            self.commit.recent_changes.logged(changed, self.log.end());
        }
    }

    /// Q1: lets the held replies wait for the last of the entries that are about to be sent. If there is none, a request
    /// for acknowledgements is appended, unless one is on its way.
    fn confirm_reads(&mut self, now: Now, outs: &mut Outputs) {
        // WI8: the drop of the replica was committed while they waited. No request is sent without a replica.
        if self.copies().decides_alone() {
            return self.commit.confirm_with(self.log.end(), false);
        }
        let flushed = self.repl.replicas.flushed;
        let is_request = self.log.end() == flushed;
        if is_request && self.commit.may_request_confirmation(self.copies().received()) {
            self.request_acks();
        }
        if self.log.end() != flushed {
            self.commit.confirm_with(self.log.end(), is_request);
            if let Some(links) = is_request.then(|| self.copies().enough_links(flushed)).flatten() {
                self.repl.replicas.send_read_request(&links, &self.log, &mut self.stats, now, outs);
            }
        }
    }

    /// Holds and releases output. What is held counts for the limits of its session.
    fn pass_gate(&mut self, at: Positions, before: usize, now: Now, outs: &mut Outputs) {
        self.commit.gate_outputs(at, &mut self.clients.sessions, before, now.mono, outs);
        if self.commit.update_room() {
            self.clients.release_paused(outs);
        }
        while let Some(id) = self.commit.next_resized() {
            self.clients.count_client(id, now.mono, &mut self.stats, outs);
            self.clients.enforce_output_limit(id, &self.config, now.mono, &mut self.stats, outs);
        }
    }

    /// Lets the outputs from index `first` on wait only for the earlier output of their session. They reveal no data, and
    /// were added after the end of a step.
    pub(crate) fn send_in_order(&mut self, id: SessionId, first: usize, now: Now, outs: &mut Outputs) {
        self.clients.count_sent(outs, first, now.mono, &mut self.stats);
        let at = self.positions();
        let Some(session) = self.clients.sessions.get_mut(id) else { return };
        for output in outs.split_off(first) {
            self.commit.pass_in_order(at, session, output, now.mono, outs);
        }
    }

    /// Runs the delayed commands again, if a component has asked for that. Called after each command and input.
    #[inline]
    pub(crate) fn follow_up(&mut self, outs: &mut Outputs) {
        if outs.take_release() {
            self.clients.release_paused(outs);
        }
    }
}
