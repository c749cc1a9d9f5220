//! Lists the possible designs from the cheapest one up, and finds the first that the rules accept.

use std::time::Duration;

use super::choices::{BUSY_TIMEOUT, Choices, Persistence, Replication};
use super::{Brief, Conflict};
use crate::case::Case;
use crate::deployment::Deployment;
use crate::faults::FAILOVER;
use crate::outcome::{Downtime, Fault, Loss};
use crate::report::examine;
use crate::requirements::{Input, MAX_NODES, number};
use crate::rules::{Finding, Rule, Severity};
use crate::units::{counted, parse_time, time};

/// The usual silence after which a host counts as lost, and the shortest one that ordinary pauses do not reach.
const SILENCE: Duration = Duration::from_millis(tanist_config::SILENT_AFTER_MS as u64);
const MIN_SILENCE: Duration = Duration::from_millis(100);
/// Number of zones that survive the loss of one.
const ZONES: usize = 3;
/// More replicas protect from no single fault that two do not.
const MAX_USEFUL_REPLICAS: usize = 2;
/// Hosts that are tried beyond those which the nodes fill, for the majority and for equal zones.
const EXTRA_HOSTS: usize = 5;

const REPLICATIONS: [(&str, Replication); 3] = [
    ("asynchronous", Replication::Asynchronous),
    ("min-replicas", Replication::MinReplicas),
    ("quorum-commit", Replication::QuorumCommit),
];
const PERSISTENCES: [(&str, Persistence); 4] = [
    ("none", Persistence::None),
    ("snapshots", Persistence::Snapshots),
    ("everysec", Persistence::Everysec),
    ("always", Persistence::Always),
];

/// The choices that the user has made.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pins {
    shards: Option<usize>,
    replicas: Option<usize>,
    replication: Option<Replication>,
    persistence: Option<Persistence>,
    silent_after: Option<Duration>,
}

impl Pins {
    /// Returns the name of each choice, with its possible words if it is no number.
    #[must_use]
    pub fn names() -> [(&'static str, Vec<&'static str>); 5] {
        [
            ("shards", Vec::new()),
            ("replicas", Vec::new()),
            ("replication", REPLICATIONS.map(|(word, _)| word).into()),
            ("persistence", PERSISTENCES.map(|(word, _)| word).into()),
            ("silent-after", Vec::new()),
        ]
    }

    /// Returns the options of the command line that make these choices, each after a space.
    pub(super) fn options(&self) -> String {
        fn word<T: Copy + PartialEq>(words: &[(&str, T)], chosen: Option<T>) -> Option<String> {
            words.iter().find(|(_, choice)| Some(*choice) == chosen).map(|(word, _)| (*word).to_owned())
        }
        let values = [
            self.shards.map(|count| count.to_string()),
            self.replicas.map(|count| count.to_string()),
            word(&REPLICATIONS, self.replication),
            word(&PERSISTENCES, self.persistence),
            self.silent_after.map(|time| format!("{}ms", time.as_millis())),
        ];
        let named = Pins::names().into_iter().zip(values);
        named.filter_map(|((name, _), value)| Some(format!(" --choose {name}={}", value?))).collect()
    }

    /// Fixes a choice.
    ///
    /// # Errors
    /// What was expected.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        fn word<T: Copy>(words: &[(&str, T)], value: &str) -> Result<Option<T>, String> {
            let found = words.iter().find(|(word, _)| word.eq_ignore_ascii_case(value.trim()));
            let all = || words.iter().map(|(word, _)| *word).collect::<Vec<_>>().join(", ");
            found.map(|(_, choice)| Some(*choice)).ok_or_else(|| format!("expected one of {}", all()))
        }
        match name.trim().to_ascii_lowercase().as_str() {
            "shards" => self.shards = Some(number(value, 1..=MAX_NODES as u64)? as usize),
            "replicas" => self.replicas = Some(number(value, 0..=4)? as usize),
            "replication" => self.replication = word(&REPLICATIONS, value)?,
            "persistence" => self.persistence = word(&PERSISTENCES, value)?,
            "silent-after" => {
                let is_valid = |it: &Duration| it.is_zero() || (MIN_SILENCE..=BUSY_TIMEOUT).contains(it);
                let expected = || format!("expected 0, or {} to {}", time(MIN_SILENCE), time(BUSY_TIMEOUT));
                self.silent_after = Some(Some(parse_time(value)?).filter(is_valid).ok_or_else(expected)?);
            }
            _ => return Err(format!("the choices are {}", Pins::names().map(|(name, _)| name).join(", "))),
        }
        Ok(())
    }

    /// Whether the user has fixed the choice with this name.
    pub(super) fn has(&self, name: &str) -> bool {
        let Pins { shards, replicas, replication, persistence, silent_after } = self;
        let set = [
            shards.is_some(),
            replicas.is_some(),
            replication.is_some(),
            persistence.is_some(),
            silent_after.is_some(),
        ];
        Pins::names().iter().zip(set).any(|((other, _), is_set)| is_set && *other == name)
    }
}

impl Brief<'_> {
    pub(super) fn deployment(&self, choices: &Choices) -> Deployment {
        Deployment::of_topology(&choices.topology(self.needs)).expect("a design has valid directives")
    }

    /// Returns the findings above a note, or only the first `limit` of them.
    pub(super) fn violations(&self, choices: &Choices, limit: usize) -> Vec<Finding> {
        let deployment = self.deployment(choices);
        let case = Case::new(&deployment, self.needs, self.capacity);
        let findings = Rule::all().flat_map(|rule| rule.apply(&case));
        findings.filter(|finding| finding.severity > Severity::Note).take(limit).collect()
    }

    /// Returns the cheapest design that the rules accept. If the user's own choices allow none, it is the closest
    /// one.
    pub(super) fn search(&self) -> Result<Choices, Conflict> {
        let candidates = self.candidates();
        let is_within = |choices: &&Choices| choices.hosts <= self.needs.hosts.count;
        if let Some(found) =
            candidates.iter().filter(is_within).find(|choices| self.violations(choices, 1).is_empty())
        {
            return Ok(found.clone());
        }
        if *self.pins == Pins::default() {
            return Err(self.conflict(&candidates));
        }
        // A smaller miss is no reason for hosts that do not exist, or for a cluster.
        let least_bad = candidates.iter().min_by_key(|choices| {
            let shortfall = self.shortfall(choices);
            (!is_within(choices), shortfall.0 == Some(Loss::All), choices.shards > 1, shortfall)
        });
        least_bad.cloned().ok_or_else(|| self.conflict(&candidates))
    }

    /// Returns how far a design is from its requirements: its worst loss, its worst downtime, and its number of violations.
    fn shortfall(&self, choices: &Choices) -> (Option<Loss>, Option<Downtime>, usize) {
        let (needs, report) = (self.needs, examine(&self.deployment(choices), self.needs, self.capacity));
        let losses = report.faults.iter().filter(|seen| needs.forbids_loss(seen.fault, seen.loss));
        let downtimes = report.faults.iter().filter(|seen| needs.forbids_downtime(seen.fault, seen.downtime));
        let violations = report.findings.iter().filter(|finding| finding.severity > Severity::Note);
        (losses.map(|seen| seen.loss).max(), downtimes.map(|seen| seen.downtime).max(), violations.count())
    }

    fn candidates(&self) -> Vec<Choices> {
        let Brief { needs, pins, .. } = *self;
        let budget = needs.max_downtime.saturating_sub(FAILOVER).clamp(MIN_SILENCE, SILENCE);
        let silence =
            pins.silent_after.unwrap_or(if needs.faults.contains(&Fault::Host) { budget } else { SILENCE });
        let mut all = Vec::new();
        for replicas in pins.replicas.map_or(0..=MAX_USEFUL_REPLICAS, |count| count..=count) {
            let is_possible = |replication: &Replication| match pins.replication {
                Some(pinned) => *replication == pinned,
                None => replicas > 0 || *replication == Replication::Asynchronous,
            };
            for replication in REPLICATIONS.map(|(_, choice)| choice).into_iter().filter(is_possible) {
                let silent_after_ms = silence.as_millis() as u64;
                let sizes = self.sizes(&Choices {
                    replicas,
                    replication,
                    silent_after_ms,
                    ..Choices::cheapest(needs)
                });
                let persistences = PERSISTENCES.map(|(_, choice)| choice);
                for persistence in persistences
                    .into_iter()
                    .filter(|choice| pins.persistence.is_none_or(|pinned| *choice == pinned))
                {
                    all.extend(sizes.iter().map(|size| Choices { persistence, ..size.clone() }));
                }
            }
        }
        all.sort_by_key(|it| {
            (it.hosts, it.shards > 1, it.replicas, it.shards, it.replication, it.persistence)
        });
        all
    }

    /// Returns the fewest shards for each of the lowest numbers of hosts.
    pub(super) fn sizes(&self, choices: &Choices) -> Vec<Choices> {
        let Brief { needs, capacity, pins } = *self;
        let max_shards = MAX_NODES / (choices.replicas + 1);
        let counts = pins.shards.map_or(1..=max_shards, |count| count..=count.min(max_shards));
        let sized = counts.map(|shards| choices.with_shards(shards, needs, capacity));
        // The user's number of shards is shown with its violations, too.
        let filled =
            |size: &Choices| size.filled_hosts(needs, capacity).or(pins.shards.map(|_| size.nodes()));
        let sized: Vec<(usize, Choices)> = sized.filter_map(|size| Some((filled(&size)?, size))).collect();
        let fewest = sized.iter().map(|(hosts, _)| *hosts).min().unwrap_or(1);
        let on = |hosts: usize| {
            let mut fitting = sized
                .iter()
                .filter(|(filled, size)| *filled <= hosts && hosts <= size.nodes().max(size.sentinels));
            let first = fitting.next();
            // One host can have both primaries of two shards, which then do not notice that they are cut off.
            let second = fitting.next().filter(|(_, size)| size.shards == 3);
            // Named hosts belong to all zones in turn.
            let zones =
                if needs.hosts.names.is_empty() { ZONES.min(needs.zones.count) } else { needs.zones.count };
            let zones = if needs.faults.contains(&Fault::Zone) { zones.min(hosts) } else { 1 };
            [first, second].into_iter().flatten().map(move |(_, size)| Choices {
                hosts,
                zones,
                ..size.clone()
            })
        };
        (fewest..=fewest + EXTRA_HOSTS).flat_map(on).collect()
    }

    /// Explains why no design meets the requirements.
    fn conflict(&self, candidates: &[Choices]) -> Conflict {
        let needs = self.needs;
        let conflict = |inputs: &[Input], reason| {
            Conflict::new(inputs.iter().map(|input| needs.option(*input)).collect(), reason, needs)
        };
        let shortest =
            FAILOVER + if needs.faults.contains(&Fault::Host) { MIN_SILENCE } else { Duration::ZERO };
        if needs.faults.contains(&Fault::Zone) && needs.zones.count < ZONES {
            let reason = "A failover needs a majority, and of fewer than three zones one has at least half of the voters. When that one \
                          fails, the others cannot tell it from a partition. A third zone suffices, even with one small host.";
            return conflict(&[Input::Survive, Input::Zones], reason.to_owned());
        }
        if needs.faults.contains(&Fault::Process) && needs.max_downtime < shortest {
            let reason = format!("To detect such a fault and promote a replica can take {}.", time(shortest));
            return conflict(&[Input::MaxDowntime, Input::Survive], reason);
        }
        let has_only_too_many_hosts = |choices: &&Choices| {
            self.violations(choices, 2).iter().all(|finding| finding.rule == "too-many-hosts")
        };
        if let Some(found) = candidates
            .iter()
            .filter(|choices| choices.hosts > needs.hosts.count)
            .find(has_only_too_many_hosts)
        {
            let protection = |it: &Choices| {
                (it.replicas, it.replication, it.persistence)
                    == (found.replicas, found.replication, found.persistence)
            };
            let fewer = candidates
                .iter()
                .filter(|choices| choices.hosts <= needs.hosts.count)
                .max_by_key(|choices| (protection(choices), choices.hosts));
            let (violation, hosts) =
                (fewer.and_then(|choices| self.violations(choices, 1).pop()), counted(found.hosts, "host"));
            let Some(Finding { requirement: Some(other), evidence, .. }) = violation else {
                return conflict(
                    &[Input::Hosts, Input::Data, Input::Ops, Input::HostMemory],
                    format!("The requirements need {hosts} of this size."),
                );
            };
            let reason = format!("The requirements need {hosts}. With fewer, {evidence}.");
            return Conflict::new(vec![needs.option(Input::Hosts), other], reason, needs);
        }
        let reason =
            format!("Hosts of this size would need more than the {MAX_NODES} nodes that a cluster can have.");
        conflict(&[Input::Data, Input::ValueSize, Input::Ops, Input::HostMemory], reason)
    }
}
