//! Detects a crashed primary behind a forwarder, such as the sidecar of a service mesh (rule S-HB2).
//!
//! The forwarder accepts each connection and then closes it, so none is refused. A running primary closes connections too, after
//! `CLIENT KILL` or at `maxclients`, and so does a forwarder that is restarted. The primary therefore counts as gone only if it
//! closes several in a row without any reply, and its replicas have lost their links at the same time. Some forwarders keep a
//! connection for seconds while they retry, so one closure is enough if no reply follows within `silent-after-milliseconds`.

use crate::group::{DataNode, Group, NodeIx};
use crate::{LinkLoss, Sentinel, timing};
use tanist_types::Mono;

/// The connections for commands that a node has closed since its last reply.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Closures {
    #[default]
    None,
    /// They are still too few, or too recent.
    Counted { since: Mono, count: u32 },
    /// The replicas were first asked for their links at the time `asked`.
    Suspected { since: Mono, asked: Mono },
}

impl Closures {
    /// Returns the state after the end of a connection, or of an attempt.
    fn after(self, why: LinkLoss, now: Mono) -> Closures {
        if !matches!(why, LinkLoss::Closed | LinkLoss::Reset) {
            return Closures::None;
        }
        match self {
            Closures::None => Closures::Counted { since: now, count: 1 },
            Closures::Counted { since, count }
                if count + 1 >= timing::MIN_CLOSURES && now.since(since) >= timing::CLOSURES_TIMEOUT =>
            {
                Closures::Suspected { since, asked: now }
            }
            Closures::Counted { since, count } => Closures::Counted { since, count: count + 1 },
            suspected @ Closures::Suspected { .. } => suspected,
        }
    }
}

impl Group {
    /// Returns when a closure of the primary has been followed by too long a silence.
    pub(crate) fn closure_deadline(&self) -> Option<Mono> {
        let Closures::Counted { since, .. } = self.primary().closures else { return None };
        let silent_after = self.patience.stretch(self.settings.silent_after());
        self.watches_silence_of(self.primary()).then(|| since + silent_after)
    }
}

impl Sentinel {
    /// Records the end of a node's connection for commands. If the primary keeps closing them, asks the replicas.
    pub(crate) fn count_closure(&mut self, g: &mut Group, ix: NodeIx, why: LinkLoss) {
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        n.closures = n.closures.after(why, self.now.mono);
        if ix == g.primary {
            self.ask_followers(g);
        }
    }

    /// Suspects the primary at the [`closure_deadline`](Group::closure_deadline).
    pub(crate) fn closure_timed_out(&mut self, g: &mut Group) {
        if let Closures::Counted { since, .. } = g.primary().closures {
            g.primary_mut().closures = Closures::Suspected { since, asked: self.now.mono };
            self.ask_followers(g);
        }
    }

    fn ask_followers(&mut self, g: &mut Group) {
        if suspicion(g).is_some() {
            self.judge_closures(g);
            for replica in Vec::from_iter(followers(g).map(|n| n.ix)) {
                self.ask_info(g, replica);
            }
        }
    }

    /// Marks the primary as gone if the replies of the replicas confirm that.
    pub(super) fn judge_closures(&mut self, g: &mut Group) {
        let Some((since, asked)) = suspicion(g) else { return };
        let now = self.now.mono;
        let has_replied = |n: &&DataNode| n.poll.answered.is_some_and(|at| at >= asked);
        // A replica that has had no link for longer may be cut off or in a full resync, and shows nothing. `INFO` has whole seconds.
        let has_just_lost_link = |n: &DataNode| {
            u64::try_from(n.info.link_down_secs)
                .is_ok_and(|seconds| seconds <= now.since(since).as_secs() + 1)
        };
        let is_open = followers(g).any(|n| !has_replied(&n)) && now < asked + timing::SECOND_OPINION;
        let replies = || followers(g).filter(has_replied);
        if !is_open && replies().all(|n| !n.info.link_up) && replies().any(has_just_lost_link) {
            self.refused(g, g.primary);
        }
    }
}

/// Returns since when the primary closes its connections and when the replicas were asked, while that needs a verdict.
fn suspicion(g: &Group) -> Option<(Mono, Mono)> {
    let Closures::Suspected { since, asked } = g.primary().closures else { return None };
    (g.settings.fast_crash && !g.primary().is_gone()).then_some((since, asked))
}

fn followers(g: &Group) -> impl Iterator<Item = &DataNode> {
    g.replicas().filter(|n| n.is_reachable() && n.follows(g.primary()))
}
