//! Explains each choice: the rules are applied to its cheaper alternative, and their first violation is the reason.

use serde::Serialize;

use super::choices::{BUSY_TIMEOUT, Choices, DEFAULT_BACKLOG, Persistence, Replication};
use super::{BACKUP_DAYS, Brief};
use crate::requirements::{Input, Usage};
use crate::rules::Finding;
use crate::units::{Bytes, counted, time};

/// One choice with its reason.
#[derive(Clone, Debug, Serialize)]
pub struct Decision {
    /// What it is about.
    pub topic: &'static str,
    /// What was chosen.
    pub choice: String,
    /// The requirement that has forced it, as options of the command line; `None` if none has.
    pub forced_by: Option<String>,
    /// The cheaper alternative; `None` if this is the cheapest.
    pub alternative: Option<String>,
    /// What that would give up.
    pub gives_up: Option<String>,
}

/// A cheaper alternative.
struct Cheaper {
    text: String,
    choices: Choices,
    /// The requirement behind a rule that is no requirement itself.
    input: Option<Input>,
    /// What it gives up if no rule objects.
    otherwise: &'static str,
}

fn cheaper(text: impl ToString, choices: Choices) -> Cheaper {
    Cheaper {
        text: text.to_string(),
        choices,
        input: None,
        otherwise: "nothing that the requirements demand",
    }
}

impl Replication {
    fn text(self) -> &'static str {
        match self {
            Replication::Asynchronous => "asynchronous",
            Replication::MinReplicas => "asynchronous, with min-replicas-to-write 1",
            Replication::QuorumCommit => "quorum commit",
        }
    }
}

impl Persistence {
    fn text(self) -> &'static str {
        match self {
            Persistence::None => "none",
            Persistence::Snapshots => "a snapshot every minute",
            Persistence::Everysec => "an append-only file, synced every second",
            Persistence::Always => "an append-only file, synced before each reply",
        }
    }
}

impl Brief<'_> {
    /// Takes the choices before they get room to grow, which is no reason against a cheaper alternative.
    pub(super) fn decisions(&self, chosen: &Choices) -> Vec<Decision> {
        let known = self.violations(chosen, usize::MAX);
        let decide = |(topic, choice, cheaper): (&'static str, String, Option<Cheaper>)| {
            let is_new = |new: &Finding| known.iter().all(|old| gist(old) != gist(new));
            let violation = cheaper.as_ref().and_then(|cheaper| {
                self.violations(&cheaper.choices, known.len() + 1).into_iter().find(is_new)
            });
            let of_rule =
                cheaper.as_ref().and_then(|cheaper| cheaper.input).map(|input| self.needs.option(input));
            let pin = if topic == "timeouts" { "silent-after" } else { topic };
            let forced_by =
                violation.as_ref().and_then(|violation| violation.requirement.clone().or(of_rule));
            Decision {
                topic,
                choice,
                forced_by: self.pins.has(pin).then(|| format!("--choose {pin}")).or(forced_by),
                gives_up: violation
                    .map(|violation| violation.evidence)
                    .or(cheaper.as_ref().map(|cheaper| cheaper.otherwise.to_owned())),
                alternative: cheaper.map(|cheaper| cheaper.text),
            }
        };
        let topics = [self.size(chosen), protection(chosen), voting(chosen), self.memory(chosen)];
        topics.into_iter().flatten().map(decide).chain(self.backup()).collect()
    }

    /// No fault of the predictions needs a backup, so no requirement forces it.
    fn backup(&self) -> Option<Decision> {
        (self.needs.usage == Usage::Store).then(|| Decision {
            topic: "backup",
            choice: format!("snapshots and the log of the last {BACKUP_DAYS} days, in S3 or on another host"),
            forced_by: None,
            alternative: Some("no backup".to_owned()),
            gives_up: Some("a wrong FLUSHALL or the loss of all hosts cannot be undone".to_owned()),
        })
    }

    fn size(&self, chosen: &Choices) -> Vec<(&'static str, String, Option<Cheaper>)> {
        let Choices { hosts, zones, shards, replicas, .. } = *chosen;
        // Hosts without a member are not counted.
        let resized = |choices: Choices, shards| {
            let sized = choices.with_shards(shards, self.needs, self.capacity);
            let hosts = hosts.min(sized.nodes().max(sized.sentinels));
            Choices { hosts, zones: zones.min(hosts), ..sized }
        };
        let fewer_hosts = || {
            cheaper(
                counted(hosts - 1, "host"),
                Choices { hosts: hosts - 1, zones: zones.min(hosts - 1), ..chosen.clone() },
            )
        };
        let fewer_shards = || Cheaper {
            otherwise: "it would need more hosts, or other settings",
            ..cheaper(counted(shards - 1, "shard"), resized(chosen.clone(), shards - 1))
        };
        let fewer_replicas = || {
            cheaper(
                counted(replicas - 1, "replica"),
                resized(Choices { replicas: replicas - 1, ..chosen.clone() }, shards),
            )
        };
        let one_zone = || cheaper(counted(zones - 1, "zone"), Choices { zones: zones - 1, ..chosen.clone() });
        let kind = if shards > 1 {
            format!("a cluster of {shards}, for cluster libraries or through `tanist proxy`")
        } else {
            "one group".to_owned()
        };
        vec![
            ("hosts", hosts.to_string(), (hosts > 1).then(fewer_hosts)),
            ("zones", zones.to_string(), (zones > 1).then(one_zone)),
            ("shards", kind, (shards > 1).then(fewer_shards)),
            ("replicas", format!("{replicas} for each primary"), (replicas > 0).then(fewer_replicas)),
        ]
    }

    fn memory(&self, chosen: &Choices) -> Vec<(&'static str, String, Option<Cheaper>)> {
        let grown = chosen.with_room_to_grow(self.needs, self.capacity);
        let purpose = match chosen.evicts {
            true => "at which it evicts keys".to_owned(),
            false => format!("enough for {:.1} times the data", grown.growth(self.needs, self.capacity)),
        };
        let tight = Cheaper {
            otherwise: "writes are refused once the data has grown by a tenth",
            ..cheaper(Bytes(chosen.maxmemory), chosen.clone())
        };
        let evicting = Cheaper {
            input: Some(Input::Use),
            ..cheaper("allkeys-lru", Choices { evicts: true, ..chosen.clone() })
        };
        let short = Cheaper {
            input: Some(Input::Ops),
            otherwise: "a replica that is away for 30 seconds copies all data again",
            ..cheaper(
                format!("the default of {DEFAULT_BACKLOG}"),
                Choices { backlog: DEFAULT_BACKLOG.0, ..chosen.clone() },
            )
        };
        let mut all = vec![
            (
                "eviction",
                if chosen.evicts { "allkeys-lru" } else { "noeviction" }.to_owned(),
                (!chosen.evicts).then_some(evicting),
            ),
            (
                "memory",
                format!("maxmemory {} for each node, {purpose}", Bytes(grown.maxmemory)),
                (grown != *chosen).then_some(tight),
            ),
        ];
        if chosen.replicas > 0 {
            all.push((
                "backlog",
                Bytes(chosen.backlog).to_string(),
                (chosen.backlog > DEFAULT_BACKLOG.0).then_some(short),
            ));
        }
        all
    }
}

/// Returns what a finding is about, without the story before its last sentence.
fn gist(finding: &Finding) -> (&str, Option<&str>, Option<&str>) {
    (finding.rule, finding.requirement.as_deref(), finding.evidence.rsplit(". ").next())
}

fn protection(chosen: &Choices) -> Vec<(&'static str, String, Option<Cheaper>)> {
    let weaker = match chosen.replication {
        Replication::QuorumCommit if chosen.replicas > 1 => Some(Replication::MinReplicas),
        Replication::QuorumCommit | Replication::MinReplicas => Some(Replication::Asynchronous),
        Replication::Asynchronous => None,
    };
    let less = [Persistence::Everysec, Persistence::Snapshots, Persistence::None]
        .into_iter()
        .find(|less| *less < chosen.persistence);
    let weaker =
        weaker.map(|replication| cheaper(replication.text(), Choices { replication, ..chosen.clone() }));
    let less = less.map(|persistence| Cheaper {
        input: Some(Input::Use),
        ..cheaper(persistence.text(), Choices { persistence, ..chosen.clone() })
    });
    let mut all = vec![
        ("replication", chosen.replication.text().to_owned(), weaker),
        ("persistence", chosen.persistence.text().to_owned(), less),
    ];
    if chosen.confirms_reads {
        let local = cheaper("replica-reads local", Choices { confirms_reads: false, ..chosen.clone() });
        all.push(("reads", "as current on replicas as on the primary".to_owned(), Some(local)));
    }
    all
}

fn voting(chosen: &Choices) -> Vec<(&'static str, String, Option<Cheaper>)> {
    let mut all = Vec::new();
    if let count @ 1.. = chosen.sentinels {
        let fewer = || Cheaper {
            input: Some(Input::Survive),
            ..cheaper(counted(count - 1, "sentinel"), Choices { sentinels: count - 1, ..chosen.clone() })
        };
        all.push((
            "sentinels",
            format!("{count}, with quorum {}", tanist_topology::majority(count)),
            (count > 1).then(fewer),
        ));
    }
    if chosen.replicas == 1 && chosen.replication == Replication::QuorumCommit {
        let who = if chosen.shards > 1 { "nodes of other shards" } else { "the sentinels" };
        all.push((
            "witnesses",
            who.to_owned(),
            Some(cheaper("no witnesses", Choices { witnesses: false, ..chosen.clone() })),
        ));
    }
    if chosen.replicas > 0 {
        let silence = std::time::Duration::from_millis(chosen.silent_after_ms);
        let (busy, has_heartbeats) = (time(BUSY_TIMEOUT), !silence.is_zero());
        let text = match has_heartbeats {
            true => format!("a silent host is down after {}, and a busy node after {busy}", time(silence)),
            false => format!("a node is down after {busy}"),
        };
        let without = Cheaper {
            otherwise: "a lost host stops the writes for seconds",
            ..cheaper("no heartbeats", Choices { silent_after_ms: 0, ..chosen.clone() })
        };
        all.push(("timeouts", text, has_heartbeats.then_some(without)));
    }
    all
}
