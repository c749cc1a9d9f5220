//! Ends a failover without a new primary, and schedules the next attempt.

use super::Kind;
use crate::group::Group;
use crate::{Level, Sentinel, Subject, timing};
use tanist_recovery::Obstacle;

/// Why a failover is aborted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Abort {
    NotElected,
    /// Its reason no longer holds.
    PrimaryIsBack,
    /// Another leader has replaced the primary.
    Superseded,
    /// `SENTINEL RESET`
    Reset,
    /// A node has promised a later epoch.
    Fenced,
    /// No node can be promoted.
    NoCandidate(Obstacle),
    /// The primary has refused to pause writes.
    NotPaused,
    /// A node that it needs has failed, refused or not replied in time.
    NodeFailed,
}

impl Abort {
    pub(super) fn event(self) -> &'static str {
        match self {
            Abort::NotElected => "-failover-abort-not-elected",
            Abort::PrimaryIsBack => "-failover-abort-primary-is-back",
            Abort::Superseded => "-failover-abort-superseded",
            Abort::Reset => "-failover-abort-reset",
            Abort::Fenced => "-failover-abort-fenced",
            Abort::NoCandidate(_) => "-failover-abort-no-good-slave",
            Abort::NotPaused => "-failover-abort-not-paused",
            Abort::NodeFailed => "-failover-abort-slave-timeout",
        }
    }
}

impl Sentinel {
    /// Aborts a failover, and resumes writes.
    pub(crate) fn abort_failover(&mut self, g: &mut Group, why: Abort) {
        let Some(f) = g.failover.take() else { return };
        self.record_failover(g, &f, Err(why));
        g.candidacy.request.take_if(|_| f.kind == Kind::AcceptLoss && !why.is_transient());
        if f.kind == Kind::Handover && f.undo.preparation {
            // Each attempt may hold writes.
            g.handover_not_before = self.now.mono + g.settings.failover_timeout;
        }
        if let Some(failure) = g.outage.disk_failure.as_mut().filter(|_| f.undo.preparation || f.undo.pause) {
            failure.back_off(f.target, self.now.mono);
        }
        if f.undo.preparation {
            self.undo_preparation(g);
        } else if f.undo.pause {
            self.end_pause(g, f.epoch);
        }
        if self.embedded.is_some() && why != Abort::NotElected {
            let line = format!("{} {}", why.event(), self.describe(g, Subject::Group));
            self.out.push(crate::Output::Report(crate::Report::Aborted(line)));
        } else {
            self.event(g, Level::Warning, why.event(), Subject::Group, "");
        }
    }

    /// Aborts a failover. Returns whether its reason persists.
    pub(crate) fn abort_attempt(&mut self, g: &mut Group, why: Abort) -> bool {
        let is_repeated = g.failover.as_ref().is_some_and(|f| f.kind.is_repeated());
        self.abort_failover(g, why);
        g.is_odown() || is_repeated || g.outage.unfinished || g.candidacy.request.is_some()
    }

    /// Aborts a failover, and schedules the next attempt if its reason persists.
    pub(crate) fn fail(&mut self, g: &mut Group, why: Abort) {
        let Some(kind) = g.failover.as_ref().map(|f| f.kind) else { return };
        g.candidacy.timeouts += u32::from(why == Abort::NoCandidate(Obstacle::SlowReplies));
        let persists = self.abort_attempt(g, why);
        let Abort::NoCandidate(obstacle) = why else {
            if persists {
                self.retry_election_soon(g);
            }
            return;
        };
        g.candidacy.failed_attempts = g.candidacy.failed_attempts.saturating_add(u32::from(persists));
        let is_explained = match kind {
            Kind::Planned(_) | Kind::Forced => true,
            Kind::AcceptLoss => g.candidacy.request.is_none() || g.candidacy.failed_attempts == 1,
            Kind::Handover | Kind::DiskFailure => false,
            // The first attempts also fail while nodes are starting.
            Kind::Crash | Kind::Orphaned | Kind::Repair => persists && g.candidacy.failed_attempts == 3,
        };
        if is_explained {
            self.explain_wait(g, obstacle);
        }
        if !persists {
            return;
        }
        let wait = g.candidacy.back_off();
        self.retry_election(g, wait, wait * 2);
        self.schedule_last_resort(g);
    }

    /// Logs why no node is promoted, and the command that ends the wait.
    fn explain_wait(&mut self, g: &Group, obstacle: Obstacle) {
        let remedy = obstacle.remedy_for(self.embedded.is_none().then_some(&g.name)).unwrap_or_default();
        self.log(
            Level::Warning,
            format!("No node of {} can be promoted: {obstacle}. {remedy}", self.group_name(g)).trim_end(),
        );
    }

    /// Logs why a switchover cannot continue, and aborts it.
    pub(super) fn cancel_switchover(&mut self, g: &mut Group, why: Abort, detail: &str) {
        self.log(Level::Warning, format!("Switchover cancelled: {detail}"));
        self.fail(g, why);
    }

    /// Schedules an attempt for the time from which a node without a vote may be promoted.
    fn schedule_last_resort(&mut self, g: &mut Group) {
        let Some(at) = g.last_resort() else { return };
        if at > self.now.mono && at < g.candidacy.not_before {
            let wait = at.since(self.now.mono);
            self.retry_election(g, wait, wait + timing::RANK_STEP * 2);
        }
    }
}
