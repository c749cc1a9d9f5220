//! Plans `tanist doctor --fix`: the fixes that need no restart, and neither remove data nor refuse a command of a client.
//!
//! The fixes are rehearsed like those of a report, so none causes a new finding.

use std::collections::BTreeSet;

use tanist_config::REPLICATED;

use super::rehearsal::Outcome;
use super::{Change, Finding, Fix, Found, Rule, Scope, Severity, loss};
use crate::case::Case;
use crate::deployment::{Deployment, Member, Node};
use crate::health::Disagreement;
use crate::{Capacity, Requirements};

/// The directive that only an explicit request changes, because a group without its majority then serves nothing.
pub const QUORUM_COMMIT: &str = "quorum-commit";

/// The settings that may be changed besides the replicated ones.
const SAFE: [&str; 6] = [
    "aof-load-truncated",
    "cluster-silent-after",
    "no-appendfsync-on-rewrite",
    "quorum",
    "repl-timeout",
    "silent-after-milliseconds",
];

/// The rules whose findings are differences between a node and its file, which `CONFIG REWRITE` would end.
const UNSAVED: [&str; 2] = ["unsaved-settings", "append-only-not-active"];

/// What `tanist doctor --fix` does.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Repair {
    /// The changes in their order.
    pub steps: Vec<Step>,
    /// The other differences between the changed nodes and their files, each as a sentence. The running value is saved.
    pub also_saved: Vec<String>,
    /// The changes that would not last, each as a sentence with the reason.
    pub skipped: Vec<String>,
}

/// One setting that is changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    #[allow(missing_docs)]
    pub name: &'static str,
    #[allow(missing_docs)]
    pub value: String,
    #[allow(missing_docs)]
    pub route: Route,
    /// The evidence of its finding.
    pub reason: String,
}

/// The members that get a setting, by their addresses. The variants are in the order of the steps: replies wait before quorum
/// commit can refuse them, and failovers become fast only when they lose nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Route {
    /// Each of these nodes, the primaries last.
    Nodes(Vec<String>),
    /// The nodes of each shard, its primary first. The others get the setting through the log.
    QuorumCommit(Vec<Vec<String>>),
    /// Each of these sentinels.
    Sentinels(Vec<String>),
}

/// Plans the repair of a running deployment, and with `wants_quorum` the start of quorum commit.
///
/// # Errors
/// What an operator must resolve first.
pub fn plan(deployment: &Deployment, needs: &Requirements, wants_quorum: bool) -> Result<Repair, String> {
    let capacity = Capacity::estimate(needs);
    let case = Case::new(deployment, needs, &capacity);
    let findings = Vec::from_iter(
        Rule::all().flat_map(|rule| rule.apply(&case).into_iter().map(move |one| (rule, one))),
    );
    require_steady(deployment, &findings)?;

    let (mut repair, mut present) = (Repair::default(), Outcome::before(&case));
    if let Some(start) = wants_quorum.then(|| quorum_commit(&case)).transpose()?.flatten() {
        let (next, changes) =
            present.complete(&start, &case).map_err(|why| format!("quorum commit cannot start. {why}"))?;
        if let Some(other) = changes.iter().skip(start.changes.len()).find(|change| !change.is_safe()) {
            return Err(format!("quorum commit needs {} {}. Set that first", other.name, other.value));
        }
        repair.add(&start, &changes, &present.deployment)?;
        present = next;
    } else if wants_quorum {
        repair.steps.extend(unsaved_quorum_commit(deployment));
    }
    let mut tried = BTreeSet::new();
    while let Some(finding) =
        present.findings.iter().find(|one| is_safe(&one.changes) && tried.insert(topic(one)))
    {
        let Some((next, changes)) = present.complete(finding, &case).ok().filter(|(_, all)| is_safe(all))
        else {
            continue;
        };
        match repair.add(finding, &changes, &present.deployment) {
            Ok(()) => present = next,
            Err(why) => repair.skipped.push(why),
        }
    }
    repair.steps.sort_by_key(|step| (step.route.rank(), step.name == QUORUM_COMMIT));
    let changed: BTreeSet<&String> = repair.steps.iter().flat_map(|step| step.route.nodes()).collect();
    for (_, finding) in findings.iter().filter(|(rule, _)| UNSAVED.contains(&rule.name)) {
        let nodes = Vec::from_iter(finding.members.iter().filter(|name| changed.contains(name)).cloned());
        repair
            .also_saved
            .extend((!nodes.is_empty()).then(|| format!("{}: {}", nodes.join(", "), finding.evidence)));
    }
    let is_unread =
        |name: &&&String| deployment.node(name).and_then(|node| node.host()?.file.as_ref()).is_none();
    let unread = Vec::from_iter(changed.iter().filter(is_unread).map(|name| name.as_str())).join(", ");
    repair.also_saved.extend((!unread.is_empty()).then(|| {
        format!("{unread}: any edit that awaits a restart. To see those, run the doctor as root on each of these hosts")
    }));
    Ok(repair)
}

/// Fails if a member would miss a change, or if a change or a rewrite could do harm.
fn require_steady(deployment: &Deployment, findings: &[(&Rule, Finding)]) -> Result<(), String> {
    if let Some(member) = deployment.members().find(|member| !member.is_up()) {
        return Err(format!(
            "{} does not reply, and would miss the changes. Start it, or remove it",
            member.name
        ));
    } else if let Some(node) = deployment.nodes.iter().find(|node| node.is_config_hidden) {
        return Err(format!(
            "{} refuses CONFIG GET. Log in as a user that may send CONFIG",
            node.member.name
        ));
    } else if let Some(Disagreement { text, .. }) = Disagreement::of(deployment) {
        return Err(format!("{text}. Try again when the members agree"));
    }
    let is_urgent = |(rule, finding): &&(&Rule, Finding)| {
        let is_critical = finding.severity == Severity::Critical && rule.casts_doubt(finding.severity);
        finding.guards_data || is_critical && !is_safe(&finding.changes)
    };
    match findings.iter().find(is_urgent) {
        Some((rule, _)) => {
            Err(format!("resolve the finding {} first, which the doctor explains without --fix", rule.name))
        }
        None => Ok(()),
    }
}

/// Returns the finding whose fix starts quorum commit; `None` if all shards have it.
fn quorum_commit(case: &Case<'_>) -> Result<Option<Finding>, String> {
    if let Some(member) = case.deployment.members().find(|member| !member.is_tanist()) {
        return Err(format!(
            "{} is Redis or Valkey, but quorum commit needs Tanist on all members",
            member.name
        ));
    }
    let mut found = Found { rule: &loss::RULES[0], running: None, all: Vec::new() };
    for primary in
        case.configured().filter(|node| node.is_primary && !node.config.quorum_commit.is_required())
    {
        let fix = match loss::start_of_quorum_commit(case) {
            Fix::Text(obstacle) => return Err(format!("quorum commit cannot start. {obstacle}")),
            _ if case.configured().any(lacks_syncs) => {
                Fix::everywhere(String::new(), &[("appendfsync", "always"), (QUORUM_COMMIT, "yes")])
            }
            fix => fix,
        };
        found.at(primary, Severity::Note, "a failover can lose acknowledged writes", fix);
    }
    Ok(found.all.pop())
}

/// Returns the step that completes an interrupted start of quorum commit, unless all files are known to have it.
fn unsaved_quorum_commit(deployment: &Deployment) -> Option<Step> {
    let has_it = |node: &Node| {
        node.host()
            .and_then(|host| host.file.as_ref())
            .is_some_and(|file| file.config.quorum_commit.is_required())
    };
    let change = Change { scope: Scope::Shards, name: QUORUM_COMMIT, value: "yes".to_owned() };
    let members = Vec::from_iter(
        deployment.nodes.iter().filter(|node| !has_it(node)).map(|node| node.member.name.clone()),
    );
    let route = change.route(deployment, &members).ok().filter(|_| !members.is_empty())?;
    let reason = "it is on, but not known to be in the file of each node".to_owned();
    Some(Step { name: change.name, value: change.value, route, reason })
}

/// See [`tanist_topology::quorum_commit::SYNC_ALWAYS`].
fn lacks_syncs(node: &Node) -> bool {
    node.config.appendonly
        && !node.syncs_each_write()
        && node.info().is_some_and(|info| info.leaves_unchosen("appendfsync"))
}

fn topic(finding: &Finding) -> (String, Vec<String>) {
    (finding.evidence.clone(), finding.members.clone())
}

fn is_safe(changes: &[Change]) -> bool {
    !changes.is_empty() && changes.iter().all(Change::is_safe)
}

impl Change {
    fn is_safe(&self) -> bool {
        // A replica gets the value of its primary. With another policy, it could evict keys after its promotion.
        let is_copied = REPLICATED.contains(&self.name) && self.name != "maxmemory-policy";
        is_copied || SAFE.contains(&self.name)
    }

    /// Returns the members that get it, or why it would not survive their restart.
    fn route(&self, deployment: &Deployment, members: &[String]) -> Result<Route, String> {
        let obstacle = |member: &str, why: &str| {
            Err(format!("{} {} would not last: {member} {why}", self.name, self.value))
        };
        if self.scope == Scope::Sentinels {
            // Only those of Tanist have heartbeats.
            let has_it = |member: &&Member| member.is_tanist() || self.name != "silent-after-milliseconds";
            let sentinels = deployment.sentinels.iter().map(|sentinel| &sentinel.member).filter(has_it);
            return Ok(Route::Sentinels(sentinels.map(|member| member.name.clone()).collect()));
        }
        let mut nodes =
            Vec::from_iter(self.targets(deployment, members).into_iter().map(|at| &deployment.nodes[at]));
        for (node, info) in nodes.iter().filter_map(|node| Some((node, node.info()?))) {
            if info.process.config_file.is_none() {
                return obstacle(
                    &node.member.name,
                    "has no configuration file. Set it where the node is started",
                );
            } else if info.options(true).chain(info.options(false)).any(|option| option == self.name) {
                return obstacle(&node.member.name, "has it on its command line. Change it there");
            }
        }
        let names = |nodes: &[&Node]| nodes.iter().map(|node| node.member.name.clone()).collect();
        if self.name == QUORUM_COMMIT {
            nodes.sort_by_key(|node| (node.shard, !node.is_primary));
            return Ok(Route::QuorumCommit(nodes.chunk_by(|a, b| a.shard == b.shard).map(names).collect()));
        }
        nodes.sort_by_key(|node| node.is_primary);
        Ok(Route::Nodes(names(&nodes)))
    }
}

impl Repair {
    /// Adds all changes of a fix, or none.
    fn add(&mut self, finding: &Finding, changes: &[Change], deployment: &Deployment) -> Result<(), String> {
        let step = |(index, change): (usize, &Change)| {
            let reason = match index < finding.changes.len() {
                true => finding.evidence.clone(),
                false => format!("{} needs it", finding.changes[0].name),
            };
            let route = change.route(deployment, &finding.members)?;
            Ok(Step { name: change.name, value: change.value.clone(), route, reason })
        };
        for new in changes.iter().enumerate().map(step).collect::<Result<Vec<Step>, String>>()? {
            self.steps.retain(|old| (old.name, &old.route) != (new.name, &new.route));
            self.steps.push(new);
        }
        Ok(())
    }
}

impl Route {
    fn rank(&self) -> u8 {
        match self {
            Route::Nodes(_) => 0,
            Route::QuorumCommit(_) => 1,
            Route::Sentinels(_) => 2,
        }
    }

    /// Returns the sentinels that get the setting.
    #[must_use]
    pub fn sentinels(&self) -> &[String] {
        if let Route::Sentinels(all) = self { all } else { &[] }
    }

    /// Returns the nodes that save the setting in their files.
    #[must_use]
    pub fn nodes(&self) -> Vec<&String> {
        match self {
            Route::Nodes(nodes) => nodes.iter().collect(),
            Route::QuorumCommit(shards) => shards.iter().flatten().collect(),
            Route::Sentinels(_) => Vec::new(),
        }
    }
}
