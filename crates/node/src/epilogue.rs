//! What follows every input: all entry points of the node end here.

use crate::clients::session::SessionId;
use crate::input::Stopped;
use crate::log::gate::Revealed;
use crate::node::Node;
use crate::output::Outputs;
use tanist_types::Now;

impl Node {
    /// Ends a step: serves clients whose keys have changed, passes new log entries to the readers of the log, sends
    /// invalidations to tracking clients, frees removed values, and holds output that may not be seen yet. `before` is
    /// the number of outputs when the step began.
    #[inline]
    pub(crate) fn end_step(&mut self, now: Now, before: usize, outs: &mut Outputs) {
        self.follow_up(outs);
        if self.has_ready_clients() {
            self.serve_ready(now, &Stopped(now.mono), outs);
        }
        if self.config.maxmemory > 0 {
            self.schedule_eviction();
        }
        self.save_emptied(now, outs);
        self.clients.broadcast_changes(outs);
        // The effects of a suspended script are not in the log yet.
        if !self.scripting.is_suspended() {
            self.clients.recent_changes.logged(self.log.end());
        }
        let is_frozen = self.is_log_frozen();
        self.log.confirm_reads(&mut self.repl, is_frozen, now);
        self.send_log(now, outs);
        self.output_removed_values(outs);
        self.clients.count_sent(outs, before, &mut self.stats);
        self.follow_up(outs);
        let revealed = self.revealed();
        if !self.log.gate.is_open(revealed) {
            self.pass_gate(revealed, before, now, outs);
        }
        if !self.config_changes.is_empty() {
            self.continue_config_changes(now, outs);
        }
    }

    /// What output for clients may reveal, if some of it must wait.
    #[inline]
    pub(crate) fn revealed(&self) -> Option<Revealed> {
        let revealed = self.log.revealed(&self.config, &self.repl)?;
        Some(revealed.with_unlogged(self.scripting.has_unlogged_effects()))
    }

    /// Holds and releases output. What is held counts for the limits of its session.
    fn pass_gate(&mut self, revealed: Option<Revealed>, before: usize, now: Now, outs: &mut Outputs) {
        if let Some(revealed) = revealed {
            self.clients.recent_changes.committed(revealed.up_to);
            self.repl.note_committed(revealed.up_to);
        }
        self.log.gate_outputs(revealed, &mut self.clients.sessions, before, now, outs);
        while let Some(id) = self.log.gate.next_resized() {
            self.clients.count_client(id, now.mono, &mut self.stats, outs);
            self.clients.enforce_output_limit(id, &self.config, now.mono, &mut self.stats, outs);
        }
    }

    /// Lets the outputs from index `first` on wait only for the earlier output of their session. They reveal no data, and
    /// were added after the end of a step.
    pub(crate) fn send_in_order(&mut self, id: SessionId, first: usize, now: Now, outs: &mut Outputs) {
        self.clients.count_sent(outs, first, &mut self.stats);
        let Some(session) = self.clients.sessions.get_mut(id) else { return };
        for output in outs.split_off(first) {
            self.log.pass_in_order(session, output, now, outs);
        }
    }

    /// Does what components have asked for, after each command and input.
    #[inline]
    pub(crate) fn follow_up(&mut self, outs: &mut Outputs) {
        if outs.has_followups() {
            self.follow_up_now(outs);
        }
    }

    #[cold]
    fn follow_up_now(&mut self, outs: &mut Outputs) {
        let followups = outs.take_followups();
        if followups.refresh_gates {
            self.refresh_gates();
        }
        if followups.release_paused {
            self.clients.release_paused(outs);
        }
    }
}
