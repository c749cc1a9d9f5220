//! The rules. Each finds one kind of mistake, and has the texts that explain it.

mod addresses;
mod causes;
mod cluster;
mod election;
mod group;
mod logins;
mod loss;
mod memory;
mod rehearsal;
pub mod repair;
mod replication;
mod requirements;
mod security;
mod sentinels;
mod successors;
mod unsaved;

use serde::Serialize;

use crate::case::Case;
use crate::deployment::Member;
use crate::requirements::Input;
pub(crate) use causes::{Lack, Links, causes};
pub(crate) use memory::MAX_HOST_SHARE;
pub(crate) use rehearsal::rehearse;

/// The rules by topic, in the order of the manual.
pub const TOPICS: [(&str, &[Rule]); 10] = [
    ("Requirements", requirements::RULES),
    ("Loss of data", loss::RULES),
    ("The state of a group", group::RULES),
    ("Sentinels", sentinels::RULES),
    ("The next primary", successors::RULES),
    ("Logins and permissions", logins::RULES),
    ("Replication", replication::RULES),
    ("Memory and hosts", memory::RULES),
    ("Security", security::RULES),
    ("Clusters", cluster::RULES),
];

/// One kind of mistake.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// Words with hyphens.
    pub name: &'static str,
    /// Why it matters.
    pub reason: &'static str,
    /// What helps in general. A finding has the command.
    pub remedy: &'static str,
    /// The section that explains it, relative to the directory of the manual.
    pub manual: &'static str,
    /// Where it can be seen.
    pub source: Source,
    /// The requirement that it checks.
    pub(crate) input: Option<Input>,
    /// Whether a replica with this mistake would not work as the primary.
    pub(crate) spoils_replica: bool,
    /// From this severity on, a fault can be worse than predicted.
    doubt_from: Severity,
    check: fn(&Case<'_>, &mut Found),
}

/// What a rule needs to see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The directives, or the running members.
    Files,
    /// The running members.
    Members,
    /// The running members, from their own host.
    Host,
}

/// How urgent a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// A choice with a price, which may be intended.
    Note,
    /// A likely mistake.
    Warning,
    /// It misses a requirement, or loses data or the service in the next fault.
    Critical,
}

/// What a finding means for the health of a deployment, the most urgent one first. `tanist status` shows only such findings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Effect {
    /// The group waits for an operator, so the remedies that need a primary or an election would not work.
    Deadlock,
    /// The primary does not accept writes.
    Outage,
    /// A member cannot do its work.
    Defect,
    /// The next failure would stop the writes. That can be judged only while the members agree.
    Risk,
    /// It may be intended, and leaves the deployment healthy, but could surprise after a failover.
    Surprise,
}

/// A mistake that a rule has found.
#[derive(Clone, Debug, Serialize)]
pub struct Finding {
    /// The name of the rule.
    pub rule: &'static str,
    #[allow(missing_docs)]
    pub severity: Severity,
    /// The members that have it; empty if it concerns the whole deployment.
    pub members: Vec<String>,
    /// What was seen.
    pub evidence: String,
    /// The command or the change that ends it.
    pub fix: String,
    /// See [`Rule::reason`].
    pub reason: &'static str,
    /// See [`Rule::manual`].
    pub manual: &'static str,
    /// The requirement that is missed, as options of the command line.
    pub requirement: Option<String>,
    /// In a report, the index of the finding that it follows from, and whose fix ends it too.
    pub cause: Option<usize>,
    #[serde(skip)]
    pub(crate) links: Links,
    /// Whether its fix saves data that those of other findings could destroy, so that it comes first.
    #[serde(skip)]
    pub guards_data: bool,
    /// `None` if the deployment is healthy with it.
    #[serde(skip)]
    pub(crate) effect: Option<Effect>,
    /// The settings that its fix changes.
    #[serde(skip)]
    changes: Vec<Change>,
    /// The directive, if the finding is that nodes have different values of it.
    #[serde(skip)]
    differing: Option<&'static str>,
}

/// A new value of a setting.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Change {
    scope: Scope,
    name: &'static str,
    value: String,
}

/// The members that a change applies to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Scope {
    /// The nodes that the finding names.
    Members,
    /// All nodes of their group or shards.
    Shards,
    Sentinels,
}

/// Stands for a password in a fix.
const PASSWORD: &str = "PASSWORD";

/// What ends a finding.
pub(crate) enum Fix {
    /// A directive of the nodes, with its value.
    Set(&'static str, String),
    /// A setting of the sentinels for the group, with its value.
    Watch(&'static str, String),
    /// A sentence of its own, which sets these directives on all nodes of the group or shard.
    Everywhere(String, Vec<(&'static str, String)>),
    /// A sentence of its own.
    Text(String),
    /// The remedy of the rule.
    Remedy,
}

/// The findings of one rule.
pub(crate) struct Found {
    rule: &'static Rule,
    /// The name of the group if it runs, so that fixes are commands.
    running: Option<String>,
    all: Vec<Finding>,
}

impl Rule {
    const fn new(
        name: &'static str,
        check: fn(&Case<'_>, &mut Found),
        [reason, remedy, manual]: [&'static str; 3],
    ) -> Rule {
        Rule {
            name,
            reason,
            remedy,
            manual,
            source: Source::Files,
            input: None,
            spoils_replica: false,
            doubt_from: Severity::Critical,
            check,
        }
    }

    const fn seen_in(self, source: Source) -> Rule {
        Rule { source, ..self }
    }

    const fn of(self, input: Input) -> Rule {
        Rule { input: Some(input), ..self }
    }

    const fn spoiling_replicas(self) -> Rule {
        Rule { spoils_replica: true, ..self }
    }

    const fn casting_doubt(self) -> Rule {
        Rule { doubt_from: Severity::Warning, ..self }
    }

    /// Whether a finding makes the predictions unreliable. An open port does not, and a missed requirement is their result.
    pub(crate) fn casts_doubt(&self, severity: Severity) -> bool {
        severity >= self.doubt_from && self.name != security::OPEN && self.input.is_none()
    }

    /// Returns all rules.
    pub fn all() -> impl Iterator<Item = &'static Rule> {
        TOPICS.iter().flat_map(|(_, rules)| *rules)
    }

    pub(crate) fn apply(&'static self, case: &Case<'_>) -> Vec<Finding> {
        let running = case.deployment.is_running.then(|| case.deployment.name.clone());
        let mut found = Found { rule: self, running, all: Vec::new() };
        (self.check)(case, &mut found);
        for finding in found.all.iter_mut().filter(|finding| finding.requirement.is_none()) {
            finding.requirement = self.input.map(|input| case.needs.option(input));
        }
        found.all
    }
}

impl Finding {
    /// Sets its effect, unless it has a more urgent one for another member.
    fn causes(&mut self, effect: impl Into<Option<Effect>>) -> &mut Finding {
        self.effect = self.effect.into_iter().chain(effect.into()).min();
        self
    }

    /// Returns its evidence with its members, as a clause.
    pub(crate) fn clause(&self, is_sentinel: impl Fn(&String) -> bool) -> String {
        let subject = match &self.members[..] {
            [] => return self.evidence.clone(),
            [name] if is_sentinel(name) => format!("the sentinel {name}"),
            names if names.iter().all(is_sentinel) => format!("each of the sentinels {}", names.join(", ")),
            [name] => name.clone(),
            names => format!("each of {}", names.join(", ")),
        };
        match self.evidence.strip_prefix("it ") {
            Some(rest) => format!("{subject} {rest}"),
            None => format!("{subject}: {}", self.evidence),
        }
    }
}

impl Severity {
    /// Returns this severity if the condition holds, and otherwise a note.
    fn only_if(self, condition: bool) -> Severity {
        if condition { self } else { Severity::Note }
    }
}

impl Fix {
    fn set(name: &'static str, value: impl ToString) -> Fix {
        Fix::Set(name, value.to_string())
    }

    /// A change that takes effect with a restart. That of a primary would rely on its files.
    fn at_restart(change: impl std::fmt::Display) -> Fix {
        Fix::Text(format!(
            "{change} Restart a node for that only while it is a replica that is in sync; a primary must first hand its role over in a switchover that pauses the writes."
        ))
    }

    fn everywhere(text: impl ToString, settings: &[(&'static str, &str)]) -> Fix {
        Fix::Everywhere(
            text.to_string(),
            settings.iter().map(|(name, value)| (*name, (*value).to_owned())).collect(),
        )
    }

    fn changes(&self) -> Vec<Change> {
        let change = |scope, name, value: &str| Change { scope, name, value: value.to_owned() };
        match self {
            Fix::Set(name, value) if value != PASSWORD => vec![change(Scope::Members, *name, value)],
            Fix::Watch(name, value) if value != PASSWORD => vec![change(Scope::Sentinels, name, value)],
            Fix::Everywhere(_, all) => {
                all.iter().map(|(name, value)| change(Scope::Shards, name, value)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// A sentence that offers to remove an absent member, without its full stop.
    fn removal(case: &Case<'_>, text: impl ToString) -> Fix {
        Fix::Text(case.deployment.unless_cut_off(text.to_string()) + ".")
    }

    fn text(text: impl ToString) -> Fix {
        Fix::Text(text.to_string())
    }
}

impl<T: AsRef<str>> From<T> for Fix {
    fn from(text: T) -> Fix {
        Fix::text(text.as_ref())
    }
}

impl Found {
    /// Adds a finding about the whole deployment.
    fn add(&mut self, severity: Severity, evidence: impl ToString, fix: impl Into<Fix>) -> &mut Finding {
        let fix = fix.into();
        let changes = fix.changes();
        let fix = match (fix, &self.running) {
            (Fix::Set("appendonly", _), Some(_)) => {
                "If the node has the current data, and no other node uses its `dir`, send `CONFIG SET appendonly yes`. Send \
                 `CONFIG REWRITE` only when `INFO` shows that the rewrite has succeeded: none is running or scheduled, and \
                 `aof_last_bgrewrite_status` is `ok`. The rewrite replaces any append-only file there; if one has the data instead, \
                 back it up, and restart the node with the directive."
                    .to_owned()
            }
            (Fix::Set(name, value), Some(_)) => {
                format!("Send `CONFIG SET {name} {}` and `CONFIG REWRITE`.", quoted(&value))
            }
            (Fix::Set("appendonly", _), None) => {
                "Set `appendonly yes`. A node that has data needs `CONFIG SET appendonly yes`, \
                and that rewrite must succeed before it restarts, or Redis and Valkey begin empty."
                    .to_owned()
            }
            (Fix::Set(name, value), None) => {
                format!("Set `{name} {}`.", if value.is_empty() { "\"\"" } else { &value })
            }
            (Fix::Watch(name, value), Some(group)) => {
                format!("Send every sentinel `SENTINEL SET {} {name} {value}`.", quoted(group))
            }
            (Fix::Watch(name, value), None) => format!("Give every sentinel `{name} {value}` for the group."),
            (Fix::Text(text) | Fix::Everywhere(text, _), _) => text,
            (Fix::Remedy, _) => self.rule.remedy.to_owned(),
        };
        let (Rule { name, reason, manual, .. }, evidence) = (*self.rule, evidence.to_string());
        let is_same =
            |other: &Finding| (other.severity, &other.evidence, &other.fix) == (severity, &evidence, &fix);
        let at = self.all.iter().position(is_same).unwrap_or(self.all.len());
        if at == self.all.len() {
            self.all.push(Finding {
                rule: name,
                severity,
                members: Vec::new(),
                evidence,
                fix,
                reason,
                manual,
                requirement: None,
                cause: None,
                links: Links::default(),
                guards_data: false,
                effect: None,
                changes,
                differing: None,
            });
        }
        &mut self.all[at]
    }

    /// Adds a finding about a member. Members with the same evidence share one.
    fn at(
        &mut self,
        member: impl AsRef<Member>,
        severity: Severity,
        evidence: impl ToString,
        fix: impl Into<Fix>,
    ) -> &mut Finding {
        let (member, finding) = (member.as_ref(), self.add(severity, evidence, fix));
        if finding.members.last() != Some(&member.name) {
            finding.members.push(member.name.clone());
        }
        finding
    }
}

/// Quotes an argument of a command for a node or a sentinel, so that it works in `redis-cli` and after that in a shell.
pub(crate) fn quoted(word: &str) -> String {
    match word.contains(|c: char| c == '\'' || c.is_control()) {
        true => {
            tanist_text::words::quote_if_needed(word.as_bytes()).replace('$', "\\x24").replace('`', "\\x60")
        }
        false => crate::for_shell(word.as_ref()),
    }
}
