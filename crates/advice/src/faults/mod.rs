//! Predicts the worst loss and downtime of each fault, by playing it through for every shard and every place that it can hit.
//!
//! `docs/operate/guarantees.md` is the source of the losses, and `docs/internals/measured-losses.md` that of the times.

mod election;
mod failure;
mod files;
mod promise;
mod scene;
mod start;

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Serialize;

use crate::case::Case;
use crate::deployment::{Member, Node, host_name};
use crate::outcome::{Downtime, Fault, Loss};
use election::Voters;
pub use failure::PrimaryFailure;
pub(crate) use files::{obstacle_to_replay, renamed_logged_command, snapshot_loss};
pub use promise::{Kept, Promise};
use scene::Scene;
pub(crate) use start::conflict_with_files;

/// Time from the detection of a failure to the first write on the new primary.
pub(crate) const FAILOVER: Duration = Duration::from_millis(250);

/// The worst that a fault can do.
#[derive(Clone, Debug, Serialize)]
pub struct Prediction {
    #[allow(missing_docs)]
    pub fault: Fault,
    /// The fault in words.
    pub description: String,
    /// Whether the requirements demand to survive it.
    pub is_required: bool,
    /// Whether the loss or the downtime is more than they allow.
    pub is_missed: bool,
    #[allow(missing_docs)]
    pub loss: Loss,
    /// How that loss comes about.
    pub loss_story: String,
    #[allow(missing_docs)]
    pub downtime: Downtime,
    /// How that downtime comes about.
    pub downtime_story: String,
}

/// What one instance of a fault does, each part with the steps that lead to it.
struct Effect {
    loss: (Loss, String),
    downtime: (Downtime, String),
}

impl Effect {
    fn harmless(why: &str) -> Effect {
        Effect { loss: (Loss::None, why.to_owned()), downtime: (Downtime::NONE, why.to_owned()) }
    }
}

impl Fault {
    /// Whether a member fails together with the `victim`.
    #[must_use]
    pub fn hits(self, victim: &Member, member: &Member) -> bool {
        match self {
            Fault::Process => std::ptr::eq(victim, member),
            Fault::Host | Fault::HostCutOff => victim.host == member.host,
            // A member without a zone may be in any.
            Fault::Zone | Fault::ZoneCutOff => victim.zone == member.zone || member.zone.is_empty(),
            Fault::Power => true,
        }
    }

    /// Returns the first words of a story.
    fn opening(self, victim: &Member) -> String {
        let verb = if self.is_partition() { "is cut off with some clients" } else { "fails" };
        match self {
            Fault::Process => format!("{} crashes", victim.name),
            Fault::Host | Fault::HostCutOff => format!("{} {verb}", host_name(&victim.host)),
            Fault::Zone | Fault::ZoneCutOff if victim.zone.is_empty() => {
                format!("the zone of the members without an availability-zone {verb}")
            }
            Fault::Zone | Fault::ZoneCutOff => format!("zone {} {verb}", victim.zone),
            Fault::Power => self.to_string(),
        }
    }
}

/// Returns a prediction for each fault. Those of zones are left out if there is only one, unless they must be survived.
pub(crate) fn predict(case: &Case<'_>) -> Vec<Prediction> {
    let zones: BTreeSet<&str> = case.deployment.members().map(|member| member.zone.as_str()).collect();
    let applies =
        |fault: &Fault| fault.word() != "zone" || zones.len() > 1 || case.needs.faults.contains(fault);
    let voters = Voters::of(case);
    Fault::ALL.into_iter().filter(applies).map(|fault| worst(case, &voters, fault)).collect()
}

fn worst<'a>(case: &Case<'a>, voters: &Voters<'a>, fault: Fault) -> Prediction {
    let mut worst = Effect::harmless("no node replies");
    let mut is_first = true;
    for (index, nodes) in case.shards.iter().enumerate() {
        // In files, any node can have become the primary by the time of the fault.
        let may_lead = |node: &&&Node| {
            node.is_primary || !case.deployment.is_running && node.why_not_promoted(case.deployment).is_none()
        };
        let victims = nodes.iter().filter(|node| node.member.is_up() || node.is_primary);
        let victims =
            victims.map(|node| &node.member).chain(case.sentinels().map(|sentinel| &sentinel.member));
        let victims = victims.chain(voters.appointed(case, index).iter().copied());
        for victim in victims.take(if fault == Fault::Power { 1 } else { usize::MAX }) {
            for primary in nodes.iter().filter(may_lead) {
                let Effect { loss, downtime } =
                    Scene { case, voters, fault, victim, shard: index, nodes, primary }.play();
                let story = |steps: String| format!("{}; {steps}", fault.opening(victim));
                if is_first || loss.0 > worst.loss.0 {
                    worst.loss = (loss.0, story(loss.1));
                }
                if std::mem::take(&mut is_first) || downtime.0 > worst.downtime.0 {
                    worst.downtime = (downtime.0, story(downtime.1));
                }
            }
        }
    }
    let Effect { loss: (loss, loss_story), downtime: (downtime, downtime_story) } = worst;
    let needs = case.needs;
    Prediction {
        fault,
        description: fault.to_string(),
        is_required: needs.forbids_downtime(fault, Downtime::UntilRepair)
            || needs.forbids_loss(fault, Loss::All),
        is_missed: needs.forbids_loss(fault, loss) || needs.forbids_downtime(fault, downtime),
        loss,
        loss_story,
        downtime,
        downtime_story,
    }
}
