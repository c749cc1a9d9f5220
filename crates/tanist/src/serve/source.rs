//! Observes the target again and again. The member that was given need not be among those that reply.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use tanist_admin::observe::Depth;
use tanist_admin::target::Target;
use tanist_advice::health::group_status;
use tanist_advice::{Capacity, Deployment, Report, Requirements, examine};
use tanist_protocol::report::GroupStatus;
use tanist_topology::Kind;

use super::observation::{Observation, Reading};
use crate::status::Situation;

/// A group or a cluster.
pub(super) struct Source {
    given: Target,
    /// The target with the members that have replied in the last observation that succeeded.
    known: Target,
}

impl Source {
    /// Connects to the target.
    pub(super) fn open(target: Target) -> Result<Source> {
        let given = if target.dir.is_some() { target } else { target.identified()? };
        Ok(Source { known: given.clone(), given })
    }

    /// Returns the target in words.
    pub(super) fn name(&self) -> String {
        self.given
            .dir
            .as_ref()
            .map_or_else(|| self.given.source(), |dir| format!("`tanist serve` for {}", dir.display()))
    }

    /// Asks all members.
    pub(super) fn observe(&mut self) -> Observation {
        let name = self.given.name.clone().unwrap_or_default();
        self.attempt().unwrap_or_else(|error| Observation::failed(name, format!("{error:#}")))
    }

    /// Returns a job that examines the members as `tanist doctor` does without requirements.
    pub(super) fn doctor(&self) -> impl FnOnce() -> Result<Report> + Send + use<> {
        let target = self.known.clone();
        move || {
            let (deployment, needs) = (target.observe(Depth::Everything)?, Requirements::default());
            ensure!(!deployment.nodes.is_empty(), "no node with data was found");
            Ok(examine(&deployment, &needs, &Capacity::estimate(&needs)))
        }
    }

    fn attempt(&mut self) -> Result<Observation> {
        // A member that has left since would count as down if it were asked together with the others. But without a
        // sentinel, a node that has no role names no other one.
        let (sentinels, nodes): (Vec<_>, Vec<_>) =
            self.known.members.iter().cloned().partition(|(kind, _)| *kind == Kind::Sentinel);
        let starts = sentinels.into_iter().map(|one| vec![one]).chain((!nodes.is_empty()).then_some(nodes));
        let starts = starts.chain(self.given.members.iter().map(|one| vec![one.clone()]));
        let mut attempts = starts.map(|members| Situation::of(&Target { members, ..self.given.clone() }));
        let first = attempts.next().unwrap_or_else(|| Situation::of(&self.given));
        let situation = first.or_else(|error| attempts.flatten().next().ok_or(error))?;
        let (all, mut groups) = (&situation.deployment, situation.groups());
        let nodes = all.nodes.iter().chain(&all.spare_nodes).map(|node| (&node.member, node.info()));
        let members = nodes.chain(all.sentinels.iter().map(|sentinel| (&sentinel.member, None)));
        let running = members.filter(|(member, _)| member.is_up());
        let mut readings: BTreeMap<String, Reading> = running
            .map(|(member, info)| (member.name.clone(), Reading::of(info, member.failovers.clone())))
            .collect();
        match (&situation.local, &all.survey) {
            (_, Some(survey)) => {
                let trouble = survey.disagreement().filter(|_| survey.map.unassigned() > 0);
                groups.splice(..0, trouble.map(|trouble| GroupStatus { trouble, ..GroupStatus::default() }));
            }
            (Some((layout, view)), None) => {
                ensure!(!layout.is_cluster(), view.agreement().err().unwrap_or_default());
                groups = vec![group_status(&view.deployment)];
                groups[0].trouble = view.agreement().err().unwrap_or_default();
                add_labels(&view.deployment, &mut groups[0], &mut readings);
            }
            (None, None) => {}
        }
        if let Some((layout, _)) = &situation.local {
            // The group may have been started again with other members or passwords.
            self.known = layout.target();
        } else {
            let kind = |name: &str| if all.sentinel(name).is_some() { Kind::Sentinel } else { Kind::Node };
            self.known.members = readings.keys().map(|name| (kind(name), name.clone())).collect();
        }
        Ok(Observation { groups, health: situation.health, readings })
    }
}

/// Adds the labels of the members of a directory to their addresses.
fn add_labels(all: &Deployment, group: &mut GroupStatus, readings: &mut BTreeMap<String, Reading>) {
    let nodes = group.nodes.iter_mut().map(|node| &mut node.address);
    for address in nodes.chain(group.sentinels.iter_mut().map(|sentinel| &mut sentinel.address)) {
        let labelled = format!("{}, {address}", all.label(address));
        if let Some(reading) = readings.remove(address) {
            readings.insert(labelled.clone(), reading);
        }
        *address = labelled;
    }
}
