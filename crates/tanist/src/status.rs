//! `tanist status`, and the table that `tanist up` shows.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use clap::Args;
use serde::Serialize;
use serde_json::Value;
use tanist_admin::account::Account;
use tanist_admin::client::Lookup;
use tanist_admin::cluster::{Cluster, Survey};
use tanist_admin::diagnosis::{Findings, Members};
use tanist_admin::duration;
use tanist_admin::output::{print_result, to_json};
use tanist_admin::remote::{self, Group};
use tanist_admin::suggest::command;
use tanist_admin::target::{Fallback, Reached, TargetOptions};
use tanist_lab::group::{Layout, NodeView, SentinelView, View, Watcher};

use crate::directories::{self, Local};

/// Time limit for the reply of a member in a directory.
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// Show the state of a group or a cluster
///
/// The exit status is 0 if the group is healthy: all members agree on the primary, it accepts writes, and the group would
/// survive the next failure. Otherwise it is 1, and the last lines say what is missing and which command helps. Without
/// --wait, agreement is enough for a group with a single sentinel and quorum 1.
#[derive(Args, Debug)]
pub(crate) struct Status {
    /// Print the status as JSON
    #[arg(long)]
    json: bool,
    /// Wait up to this time until the group is healthy; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = duration::seconds)]
    wait: Duration,
    /// Require only that all members agree, for a group that is too small to survive a failure
    #[arg(long)]
    agree: bool,
    #[command(flatten)]
    target: TargetOptions,
}

/// The state at one time.
struct Report {
    is_of_directory: bool,
    agrees: bool,
    /// Whether one sentinel decides alone, so that the group is not meant to survive every failure.
    has_one_sentinel: bool,
    findings: Findings,
    json: Value,
    table: String,
    /// The line about the agreement.
    verdict: String,
}

impl Status {
    /// Prints the status. Returns whether the group is healthy.
    pub(crate) fn execute(&self) -> Result<bool> {
        let deadline = Instant::now() + self.wait;
        loop {
            let report = self.report();
            let needs_only_agreement = |r: &Report| self.agree || self.wait.is_zero() && r.has_one_sentinel;
            let is_good = report
                .as_ref()
                .is_ok_and(|r| r.findings.missing.is_empty() || r.agrees && needs_only_agreement(r));
            if is_good || Instant::now() >= deadline {
                print_result(self.text(report?, is_good))?;
                return Ok(is_good);
            }
            sleep(Duration::from_millis(200));
        }
    }

    /// Finds the target each time, because its directory may be created while the command waits.
    fn report(&self) -> Result<Report> {
        let target = self.target.find(Fallback::First, &Local)?;
        if let Some(dir) = &target.dir {
            if self.target.users.arguments().next().is_some() {
                bail!("--user and --sentinel-user need --url, --sentinel or --cluster");
            }
            return Status::of_directory(dir);
        }
        match target.connect()? {
            Reached::Group(mut group) => Status::of_group(&mut group),
            Reached::Cluster(mut cluster) => Status::of_cluster(&mut cluster, target.source()),
            Reached::Node(address) => Ok(Status::of_node(&address, &target.node_account)),
        }
    }

    fn text(&self, report: Report, is_good: bool) -> String {
        let Report {
            is_of_directory,
            agrees,
            findings: Findings { missing, warnings },
            mut json,
            table,
            verdict,
            ..
        } = report;
        if self.json {
            (json["healthy"], json["missing"]) = (missing.is_empty().into(), missing.into());
            json["warnings"] = warnings.into();
            return if is_of_directory { format!("{json:#}") } else { json.to_string() };
        }
        // For a directory, the verdict has the first finding.
        let has_disagreement = !agrees && is_of_directory;
        let mut lines: Vec<String> = warnings.iter().map(|warning| format!("warning: {warning}")).collect();
        lines.extend(missing.iter().skip(has_disagreement.into()).map(|lack| format!("not healthy: {lack}")));
        // Scripts may look for the line about the agreement, so it is missing when that is not enough.
        if is_good || has_disagreement {
            lines.push(verdict);
        }
        table + &lines.join("\n")
    }

    fn of_directory(dir: &Path) -> Result<Report> {
        let layout = Layout::load(dir)?;
        let view = Watcher::new(REPLY_TIMEOUT).poll(&layout);
        let findings = match (&view.cluster, view.agreement()) {
            (Some(cluster), Ok(_)) => cluster.findings(),
            (Some(_), Err(why)) => Findings { missing: vec![why], ..Findings::default() },
            (None, _) => diagnose(&layout, &view),
        };
        let mut verdict = verdict(&view);
        if view.runs() && view.agreement().is_err() && layout.running().count() < layout.members.len() {
            verdict = format!("`{}` starts the members that are down\n{verdict}", command("up", &layout.dir));
        }
        Ok(Report {
            is_of_directory: true,
            agrees: view.agreement().is_ok(),
            has_one_sentinel: view.sentinels.len() == 1,
            findings,
            json: as_json(&layout, &view),
            table: table(&view),
            verdict,
        })
    }

    fn of_node(address: &str, account: &Account) -> Report {
        let status = remote::lone_status(address, account);
        Report {
            is_of_directory: false,
            agrees: status.nodes.iter().all(|node| node.is_up && node.note.is_empty()),
            has_one_sentinel: false,
            findings: Findings { missing: vec![status.trouble.clone()], ..Findings::default() },
            table: remote::table(&status) + "\n",
            verdict: format!("{address} replies"),
            json: to_json(tanist_metrics::status::Status {
                source: format!("the node {address}"),
                groups: vec![status],
            }),
        }
    }

    fn of_cluster(cluster: &mut Cluster, source: String) -> Result<Report> {
        let survey = cluster.survey()?;
        Ok(Report {
            is_of_directory: false,
            agrees: survey.disagreement().is_none(),
            has_one_sentinel: false,
            findings: survey.findings(),
            json: to_json(tanist_metrics::status::Status { source, groups: survey.shards() }),
            table: survey.table() + "\n",
            verdict: survey.verdict(),
        })
    }

    fn of_group(group: &mut Group) -> Result<Report> {
        let status = group.status()?;
        let has_one_sentinel = status.sentinels.len() == 1 && group.describe()?.number("quorum") == 1;
        let (agrees, findings, table) =
            (status.trouble.is_empty(), group.diagnose(&status), remote::table(&status) + "\n");
        let verdict =
            format!("all members agree: the primary is {}", status.primary.as_deref().unwrap_or("unknown"));
        let all = tanist_metrics::status::Status {
            source: format!("the sentinel {}", group.access.sentinel),
            groups: vec![status],
        };
        Ok(Report {
            is_of_directory: false,
            agrees,
            has_one_sentinel,
            findings,
            json: serde_json::from_str(&all.json())?,
            table,
            verdict,
        })
    }
}

/// Returns what keeps the group in a directory from surviving the next failure.
fn diagnose(layout: &Layout, view: &View) -> Findings {
    let primary =
        view.sentinels.iter().find_map(|sentinel| view.node_at(sentinel.primary?)).map(|node| node.addr);
    let mut nodes: Vec<SocketAddr> =
        view.nodes.iter().filter(|node| node.answers).map(|node| node.addr).collect();
    nodes.sort_by_key(|node| Some(*node) != primary);
    let target = directories::target(layout);
    let access = &target.access;
    let members = Members {
        name: &layout.name,
        access,
        nodes: nodes.iter().map(ToString::to_string).collect(),
        silent_nodes: view.nodes.len() - nodes.len(),
        sentinels: view
            .sentinels
            .iter()
            .filter(|sentinel| sentinel.answers)
            .map(|sentinel| sentinel.addr.to_string())
            .collect(),
        node_account: &target.node_account,
        sentinel_account: &target.sentinel_account,
    };
    let mut findings = match view.agreement() {
        Ok(_) => members.diagnose(),
        Err(why) => members.diagnose_nodes(why, None, primary.map(|node| node.to_string()).as_deref()),
    };
    let up = command("up --detach --dir NEW --port PORT --sentinel-port PORT", Path::new(""));
    let instead = format!("Start a larger group with `{up}`");
    findings.missing.iter_mut().for_each(|lack| *lack = lack.replace(&access.add_host(), &instead));
    findings
}

/// Returns one line that says whether all members agree.
pub(crate) fn verdict(view: &View) -> String {
    match view.agreement() {
        Ok(primary) => view
            .cluster
            .as_ref()
            .map_or(format!("all members agree: the primary is {primary}"), Survey::verdict),
        Err(why) if !view.runs() => why,
        Err(why) => format!("members do not agree: {why}"),
    }
}

/// Returns a table with one line per node and sentinel.
pub(crate) fn table(view: &View) -> String {
    let mut out = String::new();
    let place = Place::of(view);
    let (name, width) = place.column();
    let _ = writeln!(
        out,
        "{:<11} {:>width$} {:>7}  {:<7} {:>13} {:>9} {:<4} {}",
        "node",
        name,
        "pid",
        "role",
        "offset",
        "lag",
        "link",
        if view.cluster.is_some() { "shard" } else { "flags" }
    );
    for node in &view.nodes {
        out.push_str(&node_line(node, place));
    }
    if let Some(cluster) = &view.cluster {
        let quorums = cluster.shards().into_iter().filter_map(|shard| Some((shard.name, shard.quorum?)));
        out.extend(quorums.map(|(name, quorum)| format!("{name}: {}", quorum.text())));
        return out;
    }
    let _ = writeln!(
        out,
        "{:<11} {:>width$} {:>7}  {:<21} {:>6} {:>8} {:>9}",
        "sentinel", name, "pid", "primary", "epoch", "replicas", "sentinels"
    );
    for sentinel in &view.sentinels {
        out.push_str(&sentinel_line(sentinel, place));
    }
    if let Some(quorum) = view.quorum() {
        out.push_str(&quorum.text());
    }
    out
}

fn or_dash<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".to_owned(), |v| v.to_string())
}

/// How the table identifies members: by their ports, or by their addresses if they have different ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Port,
    Address,
}

impl Place {
    fn of(view: &View) -> Place {
        let addresses = view.nodes.iter().map(|n| n.addr).chain(view.sentinels.iter().map(|s| s.addr));
        let hosts: BTreeSet<IpAddr> = addresses.map(|addr| addr.ip()).collect();
        if hosts.len() > 1 { Place::Address } else { Place::Port }
    }

    /// Returns the title and the width of the column.
    fn column(self) -> (&'static str, usize) {
        match self {
            Place::Port => ("port", 5),
            Place::Address => ("address", 15),
        }
    }

    fn json(self, addr: SocketAddr) -> Value {
        if self == Place::Port { addr.port().into() } else { addr.to_string().into() }
    }

    fn text(self, addr: SocketAddr) -> String {
        let text = if self == Place::Port { addr.port().to_string() } else { addr.to_string() };
        format!("{text:>width$}", width = self.column().1)
    }
}

fn node_line(n: &NodeView, place: Place) -> String {
    let role = match (n.answers, n.pid) {
        (true, _) if n.loading.is_some() => "loading",
        (true, _) => n.role.as_str(),
        (false, Some(_)) => "silent",
        (false, None) => "down",
    };
    let link = if n.link.is_empty() { "-" } else { &n.link };
    format!(
        "{:<11} {} {:>7}  {:<7} {:>13} {:>9} {:<4} {}\n",
        n.label,
        place.text(n.addr),
        or_dash(n.pid),
        role,
        or_dash(n.offset),
        or_dash(n.lag),
        link,
        n.flags
    )
}

fn sentinel_line(s: &SentinelView, place: Place) -> String {
    if !s.answers {
        let state = if s.pid.is_some() { "silent" } else { "down" };
        return format!("{:<11} {} {:>7}  {state}\n", s.label, place.text(s.addr), or_dash(s.pid));
    }
    format!(
        "{:<11} {} {:>7}  {:<21} {:>6} {:>8} {:>9}\n",
        s.label,
        place.text(s.addr),
        or_dash(s.pid),
        or_dash(s.primary),
        s.config_epoch,
        s.replicas.len(),
        s.sentinels.len() + 1
    )
}

fn as_json(layout: &Layout, view: &View) -> Value {
    let place = Place::of(view);
    let by_place = |flags: &BTreeMap<SocketAddr, String>| -> BTreeMap<String, String> {
        flags.iter().map(|(addr, flags)| (place.text(*addr).trim_start().to_owned(), flags.clone())).collect()
    };
    let member = |name: &String, address: SocketAddr, pid, answers, flags: &String| MemberJson {
        name: name.clone(),
        address,
        port: address.port(),
        pid,
        answers,
        flags: flags.clone(),
    };
    let node = |n: &NodeView| NodeJson {
        member: member(&n.label, n.addr, n.pid, n.answers, &n.flags),
        role: n.role.clone(),
        offset: n.offset,
        lag: n.lag,
        link: n.link.clone(),
        version: n.version.clone(),
        loading: n.loading.is_some(),
        loaded_percent: n.loading.flatten(),
        follows: n.follows,
        online_replicas: n.online.iter().map(|addr| place.json(*addr)).collect(),
    };
    let sentinel = |s: &SentinelView| SentinelJson {
        member: member(&s.label, s.addr, s.pid, s.answers, &s.flags),
        primary: s.primary,
        config_epoch: s.config_epoch,
        replicas: by_place(&s.replicas),
        sentinels: by_place(&s.sentinels),
    };
    let agreement = view.agreement();
    to_json(GroupJson {
        name: layout.name.clone(),
        dir: layout.dir.to_string_lossy().into_owned(),
        agree: agreement.is_ok(),
        primary: agreement.as_ref().ok().copied().filter(|_| !layout.is_cluster()),
        shards: view.cluster.as_ref().map(|cluster| to_json(cluster.shards())),
        reason: agreement.err(),
        quorum: view.quorum().map(to_json),
        nodes: view.nodes.iter().map(node).collect(),
        sentinels: view.sentinels.iter().map(sentinel).collect(),
    })
}

#[derive(Serialize)]
struct GroupJson {
    name: String,
    dir: String,
    agree: bool,
    primary: Option<SocketAddr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    shards: Option<Value>,
    reason: Option<String>,
    quorum: Option<Value>,
    nodes: Vec<NodeJson>,
    sentinels: Vec<SentinelJson>,
}

#[derive(Serialize)]
struct MemberJson {
    name: String,
    address: SocketAddr,
    port: u16,
    pid: Option<i32>,
    answers: bool,
    flags: String,
}

#[derive(Serialize)]
struct NodeJson {
    #[serde(flatten)]
    member: MemberJson,
    role: String,
    offset: Option<u64>,
    lag: Option<u64>,
    link: String,
    version: String,
    loading: bool,
    loaded_percent: Option<f64>,
    follows: Option<SocketAddr>,
    online_replicas: Vec<Value>,
}

#[derive(Serialize)]
struct SentinelJson {
    #[serde(flatten)]
    member: MemberJson,
    primary: Option<SocketAddr>,
    config_epoch: u64,
    replicas: BTreeMap<String, String>,
    sentinels: BTreeMap<String, String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Most terminals have 80 columns and wrap longer lines.
    #[test]
    fn status_table_fits_into_80_columns() {
        let address = "127.0.0.1:65535".parse().unwrap();
        let node = NodeView {
            pid: Some(4_194_304),
            answers: true,
            role: "replica".into(),
            offset: Some(1_000_000_000_000),
            lag: Some(100_000_000),
            link: "down".into(),
            flags: "s_down,slave".into(),
            ..NodeView::new("node-1", address)
        };
        let sentinel = SentinelView {
            pid: Some(4_194_304),
            answers: true,
            primary: "127.0.0.1:65535".parse().ok(),
            ..SentinelView::new("sentinel-1", address)
        };
        let table = table(&View { nodes: vec![node], sentinels: vec![sentinel], ..View::default() });
        assert!(table.lines().all(|line| line.len() <= 80), "{table}");
    }
}
