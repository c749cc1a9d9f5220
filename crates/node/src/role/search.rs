//! Gives a restarted node its role, as the search for one has decided.

use super::NewRole;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::Upstream;
use tanist_recovery::Reason;
use tanist_recovery::resume::{Basis, Lead, Verdict};
use tanist_replication::Address;
use tanist_types::Now;

impl Node {
    /// Continues the search and applies its verdict.
    pub(crate) fn search_role(&mut self, now: Now, outs: &mut Outputs) {
        match self.repl.next_verdict(&self.log, &self.clients, &self.config, now, outs) {
            None | Some(Verdict::Wait(_)) => {}
            Some(Verdict::Resume(basis)) => self.resume(basis, now, outs),
            Some(Verdict::Follow(primary, lead)) => self.follow_found(primary, lead, now, outs),
            Some(Verdict::CopyBack(from)) => self.begin_restore(from, now, outs),
        }
    }

    fn resume(&mut self, basis: Basis, now: Now, outs: &mut Outputs) {
        let text = format!("This node resumes as the primary: {basis}");
        match basis.remedy() {
            Some(warning) => outs.log(LogLevel::Warning, format!("{text}. {warning}")),
            None => outs.log(LogLevel::Notice, text),
        }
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

    fn follow_found(&mut self, primary: Address, lead: Lead, now: Now, outs: &mut Outputs) {
        outs.log(LogLevel::Notice, format!("This node follows {primary}: {lead}"));
        if lead == Lead::Configured {
            return self.follow_configured(primary, now, outs);
        }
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
