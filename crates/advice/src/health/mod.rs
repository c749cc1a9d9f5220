//! Whether a deployment is healthy: its members agree, it accepts writes, and it would do so again after the next failure.
//!
//! The findings are those of the [`crate::rules`] that have an effect on that, each as one sentence with its remedy. One that
//! follows from another is a part of that sentence.

mod agreement;
mod declared;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use tanist_observation::Cause;

use crate::case::Case;
use crate::deployment::{Node, NodeState};
use crate::rules::{Effect, Finding, Lack, Links, Rule, causes};
use crate::{Capacity, Deployment, Requirements, Survey};
pub(crate) use agreement::quorum_of;
pub use agreement::{group_status, groups};

const UNREACHED: &str = "is unreachable at its announced address, although it runs";
const SET_ADDRESS: &str =
    "Set its `cluster-announce-ip` and `cluster-announce-port` to an address at which all hosts reach it";
/// A node of a cluster that announces a wrong address can look like one that is down or frozen.
const CHECK_ADDRESS: &str =
    "Start it. If it runs, check its `cluster-announce-ip` and `cluster-announce-port`";

/// Why the members are not in a steady state with one primary for all keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Disagreement {
    /// The first member that differs, and how.
    pub text: String,
    /// What helps unless the group waits for an operator, if the text does not say that.
    pub remedy: Option<String>,
    links: Links,
}

/// Whether the group, or the shards of the cluster, accept writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Writes {
    /// No member has named a node.
    #[default]
    Unknown,
    /// Each shard has a primary that accepts them.
    Work,
    /// Some shards have none.
    FailInPart,
    /// No node accepts them.
    Fail,
}

impl Writes {
    fn of(case: &Case<'_>) -> Writes {
        let accepts = |NodeState { info, refusal, .. }: &NodeState| {
            info.is_primary() && !info.is_loading && !info.lacks_majority && refusal.is_none()
        };
        let works = |shard: &&Vec<&Node>| shard.iter().filter_map(|node| node.state.as_ref()).any(accepts);
        match (case.shards.iter().filter(works).count(), case.shards.len()) {
            (_, 0) => Writes::Unknown,
            (0, _) => Writes::Fail,
            (working, all) if working < all => Writes::FailInPart,
            _ => Writes::Work,
        }
    }
}

/// The result of the judgement.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Health {
    /// What keeps the deployment from being healthy, the most urgent first. A disagreement is in the first text.
    pub missing: Vec<String>,
    /// What may be intended, but could surprise after a failover.
    pub warnings: Vec<String>,
    /// Whether a primary refuses or holds writes now.
    #[serde(skip)]
    pub has_outage: bool,
    /// Whether clients can write now.
    pub writes: Writes,
    /// For each member that runs but cannot do its work, the evidence.
    #[serde(skip)]
    pub faults: BTreeMap<String, Vec<String>>,
}

impl Disagreement {
    /// Creates one without a separate remedy.
    #[must_use]
    pub fn new(text: String) -> Disagreement {
        Disagreement { text, remedy: None, links: Links::default() }
    }

    /// Returns the disagreement in a running group or cluster.
    #[must_use]
    pub fn of(deployment: &Deployment) -> Option<Disagreement> {
        match &deployment.survey {
            Some(survey) => {
                let of_survey =
                    || survey.disagreement().map(|text| Disagreement::of_cluster(deployment, survey, text));
                let mut found = declared::absence(deployment).map(Disagreement::new).or_else(of_survey)?;
                found.text.extend(survey.lost_shards().map(|name| format!("; no node serves the {name}")));
                Some(found)
            }
            None => agreement::judge(deployment).1,
        }
    }

    /// Adds the remedy to a sentence about a node that is not at its address.
    fn of_cluster(deployment: &Deployment, survey: &Survey, text: String) -> Disagreement {
        let node = survey.map.nodes().iter().find(|node| text.starts_with(&format!("{} ", node.address)));
        let Some((node, why)) = node.and_then(|node| Some((node, survey.failure(&node.id)?))) else {
            return Disagreement::new(text);
        };
        let (text, remedy) = match (why.cause, survey.runs_unreached(node)) {
            // The usual advice would remove a node that runs.
            (Cause::Replaced, true) => {
                (format!("{} {UNREACHED}: another node replies there", node.address), SET_ADDRESS)
            }
            (Cause::Refused, true) => (format!("{text}. It {UNREACHED}"), SET_ADDRESS),
            (Cause::Refused | Cause::Silent, _) => (text, CHECK_ADDRESS),
            _ => {
                return Disagreement {
                    remedy: deployment.remedy_for_busy(&node.address),
                    ..Disagreement::new(text)
                };
            }
        };
        Disagreement { remedy: Some(remedy.to_owned()), ..Disagreement::new(text) }
    }
}

impl Health {
    /// Applies the rules to a deployment that runs, or is read from files.
    #[must_use]
    pub fn of(deployment: &Deployment, disagreement: Option<Disagreement>) -> Health {
        let needs = Requirements::default();
        let capacity = Capacity::estimate(&needs);
        let case = Case::new(deployment, &needs, &capacity);
        let findings = Rule::all().filter(|rule| rule.input.is_none()).flat_map(|rule| rule.apply(&case));
        let mut findings: Vec<(Effect, Finding)> =
            findings.filter_map(|one| Some((one.effect?, one))).collect();
        findings.sort_by_key(|(effect, _)| *effect);
        let is_stuck = findings.first().is_some_and(|(effect, _)| *effect == Effect::Deadlock);
        let is_steady = disagreement.is_none() && !is_stuck;
        let has_outage = findings.iter().any(|(effect, _)| *effect == Effect::Outage);
        let mut health = Health { has_outage, writes: Writes::of(&case), ..Health::default() };
        let mut lines = Vec::from_iter(disagreement.map(|first| match is_stuck {
            true => {
                let links = Links { follows_from: vec![Lack::Presence], explains: Vec::new() };
                Line { fact: first.text, fix: None, links }
            }
            false => Line { fact: first.text, fix: first.remedy, links: first.links },
        }));
        let is_sentinel = |name: &String| deployment.sentinel(name).is_some();
        for (effect, finding) in findings {
            let fact = finding.clause(is_sentinel);
            match effect {
                Effect::Outage if is_stuck => continue,
                Effect::Risk if !is_steady => continue,
                Effect::Surprise => health.warnings.push(format!("{fact}. {}", finding.fix)),
                _ => lines.push(Line { fact, fix: Some(finding.fix), links: finding.links }),
            }
            for member in finding.members.into_iter().filter(|_| effect <= Effect::Defect) {
                health.faults.entry(member).or_default().push(finding.evidence.clone());
            }
        }
        health.missing = Line::fold(&lines);
        health
    }
}

/// A disagreement or a finding.
struct Line {
    fact: String,
    fix: Option<String>,
    links: Links,
}

impl Line {
    /// Returns a text for each cause with its results. It has the position of the most urgent one of them.
    fn fold(all: &[Line]) -> Vec<String> {
        let causes = causes(&Vec::from_iter(all.iter().map(|line| &line.links)), |_, _| true);
        let text = |root: usize| {
            let results = all.iter().zip(&causes).filter(|(_, cause)| **cause == Some(root));
            let results = Vec::from_iter(results.map(|(line, _)| line.fact.as_str())).join("; ");
            let results = (!results.is_empty()).then(|| format!("For the same reason, {results}"));
            let parts = [Some(all[root].fact.clone()), results, all[root].fix.clone()];
            Vec::from_iter(parts.into_iter().flatten()).join(". ")
        };
        let mut shown = BTreeSet::new();
        let roots = causes.iter().enumerate().map(|(index, cause)| cause.unwrap_or(index));
        roots.filter(|root| shown.insert(*root)).map(text).collect()
    }
}
