//! Detects a silent primary (`silent-after-milliseconds`, rule S-HB1).
//!
//! A Tanist node answers heartbeats on a connection of their own however busy it is, so their absence means that the process
//! does not run or cannot be reached. The replicas are asked before the primary counts as down: if one of them still hears
//! it, the fault is on this side.

use crate::group::{DataNode, Group, NodeIx};
use crate::links::{Awaiting, Link, LinkRole};
use crate::{Level, LinkLoss, Sentinel, Subject, timing};
use std::time::Duration;
use tanist_protocol::Request;
use tanist_resp::Value;
use tanist_types::Mono;

/// What the heartbeats of a node show.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Silence {
    /// Nothing: the node itself runs the first heartbeat of a connection, so a busy one would not answer it.
    Unknown,
    /// It has replied since the last heartbeat was sent.
    None,
    /// It has not replied since this time.
    Since(Mono, Trial),
    /// That has lasted too long, and the replicas were asked at this time.
    Doubted(Mono, Trial),
    /// They have not heard it either. It is down until it replies again, even if it is replaced. The time is that of the
    /// verdict, which is final after a second trial, or once another sentinel is heard.
    Confirmed(Mono, Verdict),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Verdict {
    Provisional,
    Final,
}

/// How often one silence has been timed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Trial {
    First,
    /// The network may have been down during the first. This one runs on a new connection, and its verdict is final.
    Second,
}

/// The heartbeats to one node.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Heartbeat {
    pub(crate) link: Link,
    silence: Silence,
    /// When the last silence began that has lasted too long.
    fell_silent: Mono,
    sent: Mono,
    /// How long the node had been busy at its last reply.
    busy: Duration,
    /// Its error, if it refuses heartbeats.
    refusal: Option<String>,
}

impl Heartbeat {
    pub(crate) fn new(now: Mono) -> Heartbeat {
        Heartbeat {
            link: Link::new(now),
            silence: Silence::Unknown,
            fell_silent: Mono::ZERO,
            sent: Mono::ZERO,
            busy: Duration::ZERO,
            refusal: None,
        }
    }

    /// Returns whether the node is down because of its silence.
    pub(crate) fn is_silent(&self) -> bool {
        matches!(self.silence, Silence::Confirmed(..))
    }

    /// Returns when the silence began, if the node is down because of it.
    pub(crate) fn silent_since(&self) -> Option<Mono> {
        self.is_silent().then_some(self.fell_silent)
    }

    /// Returns whether there is a connection or a timeout to end if the node gets no more heartbeats.
    pub(crate) fn is_running(&self) -> bool {
        self.link.id().is_some() || !matches!(self.silence, Silence::Unknown | Silence::Confirmed(..))
    }

    /// Returns when the last heartbeat was sent, if it has no reply.
    pub(crate) fn unanswered_since(&self) -> Option<Mono> {
        self.link.awaits(Awaiting::Heartbeat).then_some(self.sent)
    }

    /// Returns how long the node has been busy, if it answers heartbeats.
    pub(crate) fn busy(&self) -> Option<Duration> {
        (self.link.is_up() && self.silence != Silence::Unknown).then_some(self.busy)
    }

    /// Returns the error with which the node refuses heartbeats.
    pub(crate) fn refusal(&self) -> Option<&str> {
        self.refusal.as_deref()
    }

    /// Records a new connection. A process or a proxy has accepted it, and the first reply may take long. A second trial
    /// continues, because the kernel also accepts connections for a frozen process.
    pub(crate) fn connected(&mut self) {
        if !matches!(self.silence, Silence::Since(_, Trial::Second) | Silence::Doubted(_, Trial::Second)) {
            self.end_trial();
        }
    }

    fn end_trial(&mut self) {
        if !self.is_silent() {
            self.silence = Silence::Unknown;
        }
    }

    /// Records the end of the connection, or of an attempt. A host can fall silent just after its process has ended.
    pub(crate) fn link_lost(&mut self, why: LinkLoss, now: Mono) {
        self.silence = match (self.silence, why) {
            (confirmed @ Silence::Confirmed(..), _) => confirmed,
            (_, LinkLoss::Refused) => Silence::Unknown,
            (Silence::None, _) => Silence::Since(now, Trial::First),
            (silence, _) => silence,
        };
    }

    /// Our process woke up `late`: that time is not the node's silence, and the replicas' replies may be waiting.
    pub(crate) fn discount_delay(&mut self, late: Duration, now: Mono) {
        if let Silence::Since(at, _) | Silence::Doubted(at, _) = &mut self.silence {
            *at = (*at + late).min(now);
        }
    }

    /// Returns when the silence must be judged again.
    fn deadline(&self, silent_after: Duration) -> Option<Mono> {
        match self.silence {
            Silence::Since(at, _) => Some(at + silent_after),
            Silence::Doubted(at, _) => Some(at + timing::SECOND_OPINION),
            Silence::Unknown | Silence::None | Silence::Confirmed(..) => None,
        }
    }
}

impl Group {
    /// Returns whether a node gets heartbeats.
    pub(crate) fn watches_silence_of(&self, n: &DataNode) -> bool {
        n.ix == self.primary && n.is_tanist() && !self.settings.silent_after().is_zero()
    }

    /// Returns when the next heartbeat to a node is due, and when its silence must be judged.
    pub(crate) fn heartbeat_deadlines(&self, n: &DataNode) -> [Option<Mono>; 2] {
        let (beat, silent_after) = (&n.heartbeat, self.settings.silent_after());
        // Later heartbeats make the network repeat a lost one at once. The first one must be answered before.
        let may_send = beat.link.pending() == 0 || matches!(beat.silence, Silence::None | Silence::Since(..));
        let period = (silent_after / 6).clamp(timing::PING_RANGE.0, timing::PING_RANGE.1);
        [
            (beat.link.is_up() && may_send).then_some(beat.sent + period),
            beat.deadline(self.patience.stretch(silent_after)),
        ]
    }
}

impl Sentinel {
    /// Sends a heartbeat, or replaces a connection on which too many are unanswered.
    pub(crate) fn send_heartbeat(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(beat) = g.nodes.get_mut(&ix).map(|n| &mut n.heartbeat) else { return };
        if beat.link.pending() >= timing::MAX_HEARTBEATS {
            return self.drop_link(g, LinkRole::Heartbeat(ix));
        }
        if self.request(&mut beat.link, &Request::Heartbeat, Awaiting::Heartbeat) {
            beat.sent = self.now.mono;
            if beat.silence == Silence::None {
                beat.silence = Silence::Since(beat.sent, Trial::First);
            }
        }
    }

    /// Closes the connection to a node that gets no heartbeats any more.
    pub(crate) fn end_heartbeats(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(beat) = g.nodes.get_mut(&ix).map(|n| &mut n.heartbeat) else { return };
        self.reopen_link(&mut beat.link);
        beat.end_trial();
    }

    /// Handles the reply to a heartbeat. A user without the permission refuses it; only
    /// `down-after-milliseconds` applies then.
    pub(crate) fn heartbeat_answered(&mut self, g: &mut Group, ix: NodeIx, value: &Value) {
        self.review_verdict(g, ix);
        let Some(beat) = g.nodes.get_mut(&ix).map(|n| &mut n.heartbeat) else { return };
        if let Value::Int(ms) = value {
            beat.busy = Duration::from_millis(u64::try_from(*ms).unwrap_or(0));
            (beat.silence, beat.refusal) = (Silence::None, None);
            return self.update_node_state(g, ix);
        }
        self.close_link(&beat.link);
        beat.link.retry(self.now.mono + timing::HEARTBEAT_RETRY);
        beat.silence = Silence::Unknown;
        let error = String::from_utf8_lossy(value.as_error().unwrap_or(b"invalid reply")).into_owned();
        if beat.refusal.replace(error.clone()).is_none() {
            let node = self.name(g, Subject::Node(ix));
            self.log(
                Level::Warning,
                format!("The {node} refuses heartbeats, so silent-after-milliseconds has no effect: {error}"),
            );
        }
        self.update_node_state(g, ix);
    }

    /// Records any other reply of a node.
    pub(crate) fn node_spoke(&mut self, g: &mut Group, ix: NodeIx) {
        self.review_verdict(g, ix);
        let Some(beat) = g.nodes.get_mut(&ix).map(|n| &mut n.heartbeat) else { return };
        match beat.silence {
            Silence::Unknown | Silence::None => {}
            Silence::Since(..) | Silence::Doubted(..) if beat.link.is_up() => beat.silence = Silence::None,
            Silence::Since(..) | Silence::Doubted(..) => beat.silence = Silence::Unknown,
            Silence::Confirmed(..) => {
                beat.silence = Silence::Unknown;
                self.update_node_state(g, ix);
            }
        }
    }

    /// Updates the patience when a node replies. A new connection may lead to a new process.
    fn review_verdict(&mut self, g: &mut Group, ix: NodeIx) {
        let (now, configured) = (self.now.mono, g.settings.silent_after());
        g.patience.expire(now);
        if let Some(n) = g.nodes.get(&ix)
            && let Silence::Confirmed(at, _) = n.heartbeat.silence
            && n.cmd.up_since().is_some_and(|since| since < at)
            && g.patience.note_return(now.since(at), configured, now)
        {
            let (name, time) = (self.group_name(g), g.patience.stretch(configured).as_millis());
            self.log(Level::Warning, format!("Primaries of {name} keep pausing briefly, so for ten minutes one may be silent for {time} ms"));
        }
    }

    /// Records that another sentinel has sent its view of the primary. If none could for a while after the verdict, the
    /// network was down. Old connections recover slowly from that, so the primary gets a new one and its time again.
    pub(crate) fn sentinel_spoke(&mut self, g: &mut Group) {
        let (now, silent_after) = (self.now.mono, g.patience.stretch(g.settings.silent_after()));
        let beat = &mut g.primary_mut().heartbeat;
        let Silence::Confirmed(verdict, Verdict::Provisional) = beat.silence else { return };
        if now.since(verdict) < silent_after / 2 {
            beat.silence = Silence::Confirmed(verdict, Verdict::Final);
            return;
        }
        beat.silence = Silence::Since(now, Trial::Second);
        self.reopen_link(&mut beat.link);
        self.update_node_state(g, g.primary);
    }

    /// Judges the silence of the primary, when its time is over or a replica has replied.
    pub(crate) fn judge_silence(&mut self, g: &mut Group) {
        let (now, silent_after) = (self.now.mono, g.patience.stretch(g.settings.silent_after()));
        if !g.watches_silence_of(g.primary()) {
            return;
        }
        let (asked, trial) = match g.primary().heartbeat.silence {
            Silence::Since(at, trial) if now >= at + silent_after => {
                if trial == Trial::First {
                    g.primary_mut().heartbeat.fell_silent = at;
                }
                let replicas: Vec<NodeIx> = listeners(g).map(|n| n.ix).collect();
                replicas.into_iter().for_each(|ix| self.ask_status(g, ix));
                (now, trial)
            }
            Silence::Doubted(asked, trial) => (asked, trial),
            _ => return,
        };
        let heard = |n: &DataNode| Some(n.report.as_ref()?.at - n.report_since(asked)?.heard?);
        let is_open = listeners(g).any(|n| n.report_since(asked).is_none());
        g.primary_mut().heartbeat.silence = match listeners(g).filter_map(heard).max() {
            Some(heard) if heard + silent_after > now => Silence::Since(heard, trial),
            _ if is_open && now < asked + timing::SECOND_OPINION => Silence::Doubted(asked, trial),
            _ => Silence::Confirmed(
                now,
                if trial == Trial::First { Verdict::Provisional } else { Verdict::Final },
            ),
        };
        if g.primary().heartbeat.is_silent() {
            let primary = self.name(g, Subject::Node(g.primary));
            let line = format!(
                "The {primary} has been silent for {} ms, also towards its replicas, so it counts as down",
                silent_after.as_millis()
            );
            self.log(Level::Warning, line);
            self.update_node_state(g, g.primary);
        }
    }
}

/// Returns the replicas that can say when they have last heard the primary.
fn listeners(g: &Group) -> impl Iterator<Item = &DataNode> {
    g.replicas().filter(|n| n.is_tanist() && n.is_reachable() && n.follows(g.primary()))
}
