//! All timers. The shell only wakes the core at the earliest; the core determines what is due.

use crate::core::group::{Group, NodeIx, PeerIx};
use crate::core::links::{Awaiting, Link, LinkRole, connect_timeout};
use crate::core::{Level, Sentinel, timing};
use std::ops::Bound;
use tanist_types::Mono;

/// The reason for a wakeup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs, reason = "the fields identify the instance")]
pub enum Timer {
    /// A disk write timed out, or a failed one is retried.
    Disk,
    /// TILT mode ends.
    TiltEnd,
    /// A script is started or killed.
    Scripts,
    /// Idle clients are closed.
    IdleClients,
    /// A link is opened.
    Open { group: u32, instance: u32 },
    /// An attempt to open a link timed out.
    GiveUp { group: u32, instance: u32 },
    /// A link without replies is replaced.
    Replace { group: u32, instance: u32 },
    /// `PING` to a node or sentinel.
    Ping { group: u32, instance: u32 },
    /// An instance may have been silent for too long, or evidence about it expires.
    Down { group: u32, instance: u32 },
    /// `INFO` to a node.
    Info { group: u32, instance: u32 },
    /// Status request to a Tanist node.
    Status { group: u32, instance: u32 },
    /// Hello messages.
    Hello { group: u32 },
    /// The other sentinels are asked whether the primary is down.
    Ask { group: u32 },
    /// Another sentinel's report that the primary is down expires.
    Forget { group: u32 },
    /// An election starts.
    StartElection { group: u32 },
    /// A step of a failover timed out, or is checked again.
    Failover { group: u32 },
    /// Replicas that are being moved to the new primary are checked.
    Repoint { group: u32 },
}

/// A timer of a group with the instance that it is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Due {
    Open(LinkRole),
    GiveUp(LinkRole),
    Replace(LinkRole),
    PingNode(NodeIx),
    PingPeer(PeerIx),
    DownNode(NodeIx),
    DownPeer(PeerIx),
    Info(NodeIx),
    Status(NodeIx),
    Hello,
    Ask,
    Forget,
    Run,
    Failover,
    Repoint,
}

impl Sentinel {
    /// Returns the earliest timer.
    pub(crate) fn earliest(&self) -> Option<(Mono, Timer)> {
        let mut first = self.earliest_global();
        for g in self.groups.values() {
            let mut first_in_group = None;
            self.group_timers(g, &mut |at, what| keep_earlier(&mut first_in_group, at, what));
            if let Some((at, what)) = first_in_group {
                keep_earlier(&mut first, at, public_timer(g, what));
            }
        }
        first
    }

    /// Returns the earliest timer that belongs to no group.
    fn earliest_global(&self) -> Option<(Mono, Timer)> {
        let scripts = self.scripts.deadline(self.timing.script_max_runtime);
        let mut first = None;
        for (at, timer) in [
            (self.disk.deadline(), Timer::Disk),
            (self.tilt_until, Timer::TiltEnd),
            (scripts, Timer::Scripts),
            (self.sessions.idle_check_at, Timer::IdleClients),
        ] {
            if let Some(at) = at {
                keep_earlier(&mut first, at, timer);
            }
        }
        first
    }

    /// Runs all timers that are due. Those that become due meanwhile run in the next step.
    ///
    /// Returns the next timer if none was due, so that most steps need not search for it again.
    pub(crate) fn run_due(&mut self) -> Option<Option<(Mono, Timer)>> {
        let now = self.now.mono;
        let mut first = self.earliest_global();
        let mut idle = first.is_none_or(|(at, _)| at > now);
        if self.disk.deadline().is_some_and(|at| at <= now) {
            self.check_disk();
        }
        if self.tilt_until.is_some_and(|at| at <= now) {
            self.tilt_until = None;
            self.event_text(None, Level::Warning, "-tilt", "#tilt mode exited");
        }
        if self.sessions.idle_check_at.is_some_and(|at| at <= now) {
            self.close_idle_sessions();
        }
        let mut next = self.groups.keys().next().copied();
        while let Some(id) = next {
            self.with_group(id, |s, g| {
                let (mut due, mut first_in_group) = (Vec::new(), None);
                s.group_timers(g, &mut |at, what| {
                    if at <= now {
                        due.push(what);
                    }
                    keep_earlier(&mut first_in_group, at, what);
                });
                if let Some((at, what)) = first_in_group {
                    keep_earlier(&mut first, at, public_timer(g, what));
                }
                idle &= due.is_empty();
                for what in due {
                    s.fire(g, what);
                }
                idle &= !s.after_step(g);
            });
            next = self.groups.range((Bound::Excluded(id), Bound::Unbounded)).next().map(|(id, _)| *id);
        }
        if self.scripts.deadline(self.timing.script_max_runtime).is_some_and(|at| at <= now) {
            self.run_scripts();
        }
        idle.then_some(first)
    }

    fn group_timers(&self, g: &Group, f: &mut impl FnMut(Mono, Due)) {
        for n in g.nodes.values() {
            self.link_timers(g, &n.cmd, LinkRole::Command(n.ix), f);
            self.link_timers(g, &n.sub, LinkRole::Channel(n.ix), f);
            if let Some(since) = n.sub.up_since() {
                f(
                    since.max(n.sub_last_message) + self.timing.publish_period * 3,
                    Due::Replace(LinkRole::Channel(n.ix)),
                );
            }
            if let Some(at) = n.detector.deadline(g.settings.down_after) {
                f(at, Due::DownNode(n.ix));
            }
            if !n.cmd.is_up() {
                continue;
            }
            if !n.cmd.awaits(Awaiting::Ping) {
                let every = self.ping_interval(g, n);
                f(n.detector.last_ping().map_or(Mono::ZERO, |at| at + every), Due::PingNode(n.ix));
            }
            if !n.cmd.awaits(Awaiting::Info) {
                f(self.info_due(g, n), Due::Info(n.ix));
            }
            if n.is_tanist() && !n.cmd.awaits(Awaiting::Status) {
                f(self.status_due(g, n), Due::Status(n.ix));
            }
        }
        for p in g.peers.values().filter(|p| p.addr.port() != 0) {
            self.link_timers(g, &p.link, LinkRole::Peer(p.ix), f);
            if let Some(at) = p.detector.deadline(g.settings.down_after) {
                f(at, Due::DownPeer(p.ix));
            }
            if p.link.is_up() && !p.link.awaits(Awaiting::Ping) {
                let every = g.ping_every(None, self.timing.ping_period);
                f(p.detector.last_ping().map_or(Mono::ZERO, |at| at + every), Due::PingPeer(p.ix));
            }
        }
        self.decision_timers(g, f);
    }

    fn decision_timers(&self, g: &Group, f: &mut impl FnMut(Mono, Due)) {
        if !self.disk.holds_replies() {
            f(g.hello_at, Due::Hello);
        }
        if let Some(at) = self.ask_due(g) {
            f(at, Due::Ask);
        }
        if let Some(at) = g.peers.values().filter_map(|p| p.down_reported_at).min() {
            f(at + self.report_ttl(), Due::Forget);
        }
        if self.in_tilt() {
            return;
        }
        if let Some(at) = g.election_at {
            f(at, Due::Run);
        }
        if let Some(at) = g.failover.as_ref().and_then(|x| x.deadline()) {
            f(at, Due::Failover);
        }
        if let Some(at) = self.repoint_due(g) {
            f(at, Due::Repoint);
        }
    }

    fn link_timers(&self, g: &Group, link: &Link, role: LinkRole, f: &mut impl FnMut(Mono, Due)) {
        if let Some(at) = link.attempt_at() {
            f(at, Due::Open(role));
        }
        if let Some(since) = link.opening_since() {
            f(since + connect_timeout(g), Due::GiveUp(role));
        }
        let silent = match role {
            LinkRole::Command(ix) => g.nodes.get(&ix).and_then(|n| n.detector.unanswered_since()),
            LinkRole::Peer(ix) => g.peers.get(&ix).and_then(|p| p.detector.unanswered_since()),
            LinkRole::Channel(_) => None,
        };
        if let (Some(up), Some(silent)) = (link.up_since(), silent) {
            let at = (up + self.timing.min_link_reconnect_period).max(silent + g.settings.down_after / 2);
            f(at, Due::Replace(role));
        }
    }

    fn fire(&mut self, g: &mut Group, due: Due) {
        match due {
            Due::Open(role) => self.open_link(g, role),
            Due::GiveUp(role) | Due::Replace(role) => self.drop_link(g, role),
            Due::PingNode(ix) => self.ping_node(g, ix),
            Due::PingPeer(ix) => self.ping_peer(g, ix),
            Due::DownNode(ix) => self.update_node_state(g, ix),
            Due::DownPeer(ix) => self.update_peer_state(g, ix),
            Due::Info(ix) => self.ask_info(g, ix),
            Due::Status(ix) => self.ask_status(g, ix),
            Due::Hello => self.publish_hello(g),
            Due::Ask => self.ask_peers(g),
            Due::Forget => self.expire_reports(g),
            Due::Run => self.run_for_leader(g),
            Due::Failover => self.failover_due(g),
            Due::Repoint => self.repoint_step(g),
        }
    }
}

/// Stores a timer if it is earlier. Of two at the same time the first one listed is kept.
fn keep_earlier<T>(first: &mut Option<(Mono, T)>, at: Mono, what: T) {
    if first.as_ref().is_none_or(|(earliest, _)| at < *earliest) {
        *first = Some((at, what));
    }
}

/// Converts a timer for the shell.
fn public_timer(g: &Group, due: Due) -> Timer {
    let group = g.id.0;
    let of = |role: LinkRole| match role {
        LinkRole::Command(ix) | LinkRole::Channel(ix) => ix.0,
        LinkRole::Peer(ix) => ix.0,
    };
    match due {
        Due::Open(r) => Timer::Open { group, instance: of(r) },
        Due::GiveUp(r) => Timer::GiveUp { group, instance: of(r) },
        Due::Replace(r) => Timer::Replace { group, instance: of(r) },
        Due::PingNode(NodeIx(instance)) | Due::PingPeer(PeerIx(instance)) => Timer::Ping { group, instance },
        Due::DownNode(NodeIx(instance)) | Due::DownPeer(PeerIx(instance)) => Timer::Down { group, instance },
        Due::Info(ix) => Timer::Info { group, instance: ix.0 },
        Due::Status(ix) => Timer::Status { group, instance: ix.0 },
        Due::Hello => Timer::Hello { group },
        Due::Ask => Timer::Ask { group },
        Due::Forget => Timer::Forget { group },
        Due::Run => Timer::StartElection { group },
        Due::Failover => Timer::Failover { group },
        Due::Repoint => Timer::Repoint { group },
    }
}

const _: () = assert!(timing::PING_RANGE.0.as_millis() > 0);
