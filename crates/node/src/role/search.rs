//! Gives a restarted node its role, as the search for one has decided.

use super::NewRole;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::Upstream;
use tanist_replication::{Address, Basis, Verdict};
use tanist_types::Now;

impl Node {
    /// Continues the search and applies its verdict.
    pub(crate) fn search_role(&mut self, now: Now, outs: &mut Outputs) {
        match self.repl.next_verdict(&self.log, &self.clients, &self.config, now, outs) {
            None | Some(Verdict::Wait(_)) => {}
            Some(Verdict::Resume(reason)) => self.resume(reason, now, outs),
            Some(Verdict::Follow(primary, Basis::Configuration)) => {
                self.follow_configured(primary, now, outs)
            }
            Some(Verdict::Follow(primary, reason)) => {
                let by = match reason {
                    Basis::Sentinels => "its sentinels name it",
                    _ => "it took over while this node was down",
                };
                self.follow_found(primary, by, now, outs);
            }
            Some(Verdict::Restore(from)) => self.begin_restore(from, now, outs),
        }
    }

    fn resume(&mut self, reason: Basis, now: Now, outs: &mut Outputs) {
        if let Some(ahead) = self.repl.out_of_reach(&self.log) {
            outs.log(
                LogLevel::Warning,
                format!("Former replica {ahead} has newer data that cannot be copied back: it will be lost"),
            );
        }
        if let Some(primary) =
            self.repl.take_configured_primary(now, outs).filter(|_| reason != Basis::Sentinels)
        {
            return self.follow_found(primary, "the configuration names it", now, outs);
        }
        if let Some(rival) = self.repl.rival() {
            let text = format!(
                "Former replica {rival} is a primary too, and each of the two may have writes that the other lacks. If \
                 they should be one group, send REPLICAOF to the one whose writes are to be discarded"
            );
            outs.log(LogLevel::Warning, text);
        }
        if let Some(silent) = self.repl.silent_replicas() {
            let text = format!(
                "The former replicas {silent} have not replied: writes that only they have will be lost"
            );
            outs.log(LogLevel::Warning, text);
        }
        let (level, why) = match reason {
            Basis::Sentinels => (LogLevel::Notice, "a majority of the sentinels names this node"),
            Basis::Replicas | Basis::Configuration => {
                (LogLevel::Notice, "its former replicas can send nothing newer")
            }
            Basis::Alone => (LogLevel::Notice, "no other node has its data"),
            Basis::Timeout => (
                LogLevel::Warning,
                "no decision within primary-resume-timeout. Writes that only other nodes have may be lost",
            ),
        };
        outs.log(level, format!("This node resumes as the primary: {why}"));
        let members = self.repl.latest_members(&self.log).cloned();
        let election = &mut self.repl.election;
        let epoch = if election.may_resume() { election.resume() } else { election.promote_manually() };
        self.change_role(NewRole::Primary(epoch), None, now, outs);
        // The files of a single member may be older than its list, or have its former id.
        let own = self.copies().own_membership();
        if members.is_some() && !self.log.members().is_some_and(|listed| listed.is_only(own.id)) {
            self.become_sole_member(members.as_ref(), outs);
            self.adopt_group_setting();
        }
    }

    fn follow_found(&mut self, primary: Address, why: &str, now: Now, outs: &mut Outputs) {
        outs.log(LogLevel::Notice, format!("This node follows {primary}: {why}"));
        self.repl.election.set_primary(&primary);
        self.change_role(NewRole::Replica(primary), None, now, outs);
    }

    /// Follows a former replica until this node has its newer data.
    fn begin_restore(&mut self, from: Address, now: Now, outs: &mut Outputs) {
        outs.log(LogLevel::Notice, format!("Former replica {from} has newer data: copying it back"));
        self.repl.note_restore(&from);
        self.repl.drop_upstream(outs);
        self.log.keep_for_primary(now.mono);
        self.repl.role.put_upstream(Box::new(Upstream::to_restore(from, &self.config, now)));
        self.upstream_tick(now, outs);
    }

    /// Ends copying once nothing is missing.
    pub(crate) fn watch_restore(&mut self, now: Now, outs: &mut Outputs) {
        if self.repl.is_restore_complete(&self.log) {
            self.repl.election.enter_group();
            self.restore_ended(true, now, outs);
        }
    }

    /// Handles the end of copying, complete or not.
    pub(crate) fn restore_ended(&mut self, complete: bool, now: Now, outs: &mut Outputs) {
        let Some(from) = self.repl.end_restore(&self.log, complete, now) else { return };
        let what = if complete { "Copied back the data of" } else { "Could not copy back the data of" };
        outs.log(LogLevel::Notice, format!("{what} former replica {from}"));
        self.repl.drop_upstream(outs);
        self.repl.mark_dirty();
    }

    /// Handles bytes from a node or sentinel that was asked about this node's role.
    pub(crate) fn question_replied(&mut self, number: u64, bytes: &[u8], now: Now, outs: &mut Outputs) {
        if self.repl.question_replied(number, bytes, now, outs) {
            self.search_role(now, outs);
            self.after_replication(now, outs);
        }
    }
}
