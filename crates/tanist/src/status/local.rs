//! The table and the JSON of a group in a directory, whose members have labels and processes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};

use serde::Serialize;
use serde_json::Value;
use tanist_admin::cluster::Survey;
use tanist_admin::output::to_json;
use tanist_lab::group::{Layout, NodeView, SentinelView, View};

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

pub(super) fn as_json(layout: &Layout, view: &View) -> Value {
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
