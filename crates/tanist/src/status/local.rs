//! The table and the JSON of a group in a directory, whose members have labels and processes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use serde::Serialize;
use serde_json::Value;
use tanist_admin::output::to_json;
use tanist_advice::deployment::SentinelState;
use tanist_advice::health::groups;
use tanist_client::resolve;
use tanist_local::group::{Layout, Member, View};
use tanist_observation::Info;
use tanist_protocol::report::GroupStatus;
use tanist_protocol::{LinkState, NodeRole};

/// The beginning of the verdict about a running group that has no agreed primary.
pub(super) const DISAGREEMENT: &str = "members do not agree: ";

/// Returns one line that says whether all members agree.
pub(crate) fn verdict(view: &View) -> String {
    match (view.agreement(), &view.deployment.survey) {
        (Ok(_), Some(cluster)) => cluster.verdict(),
        (Ok(primary), None) => format!("all members agree: the primary is {primary}"),
        (Err(why), _) if !view.runs() => why,
        (Err(why), _) => format!("{DISAGREEMENT}{why}"),
    }
}

/// Returns a table with one line per node and sentinel, for a terminal with this many `columns` or for a pipe.
pub(crate) fn table(view: &View, columns: Option<usize>) -> String {
    let groups = groups(&view.deployment);
    let mut out = member_table(&nodes(view, &groups), &sentinels(view), Place::of(view), columns);
    for group in &groups {
        let shard = if view.deployment.is_cluster { format!("{}: ", group.name) } else { String::new() };
        out.extend(group.quorum_text().map(|text| shard + &text));
    }
    out
}

fn member_table(
    nodes: &[NodeJson],
    sentinels: &[SentinelJson],
    place: Place,
    columns: Option<usize>,
) -> String {
    let (name, width) = place.column();
    let last = if sentinels.is_empty() { "shard" } else { "flags" };
    let mut rows = vec![["node", name, "pid", "role", "offset", "lag", "link", last].map(str::to_owned)];
    rows.extend(nodes.iter().map(|node| node_row(node, place)));
    let out = fitted(
        &rows,
        columns,
        &["pid", "offset", "flags"],
        |[label, at, pid, role, offset, lag, link, last]| {
            format!("{label:<11} {at:>width$} {pid:>7}  {role:<7} {offset:>13} {lag:>9} {link:<4} {last}")
        },
    );
    if sentinels.is_empty() {
        return out;
    }
    let mut rows =
        vec![["sentinel", name, "pid", "primary", "epoch", "replicas", "sentinels"].map(str::to_owned)];
    rows.extend(sentinels.iter().map(|sentinel| sentinel_row(sentinel, place)));
    out + &fitted(
        &rows,
        columns,
        &["pid", "epoch", "replicas", "sentinels"],
        |[label, at, pid, primary, epoch, replicas, all]| {
            format!("{label:<11} {at:>width$} {pid:>7}  {primary:<21} {epoch:>6} {replicas:>8} {all:>9}")
        },
    )
}

/// Returns the rows, of which the first has the titles, in their `usual` form. If that is too wide, the columns get only the
/// space that they need, and then the `dispensable` ones are left out in their order.
fn fitted<const N: usize>(
    rows: &[[String; N]],
    columns: Option<usize>,
    dispensable: &[&str],
    usual: impl Fn(&[String; N]) -> String,
) -> String {
    let text = |line: &dyn Fn(&[String; N]) -> String| {
        String::from_iter(rows.iter().map(|row| line(row).trim_end().to_owned() + "\n"))
    };
    let widths: [usize; N] = std::array::from_fn(|i| rows.iter().map(|row| row[i].len()).max().unwrap_or(0));
    let mut out = text(&usual);
    for dropped in (0..=dispensable.len()).map(|count| &dispensable[..count]) {
        if columns.is_some_and(|columns| out.lines().any(|line| line.len() > columns)) {
            let kept = (0..N).filter(|i| !dropped.contains(&&*rows[0][*i]));
            out = text(&|row| kept.clone().map(|i| format!("{:1$}  ", row[i], widths[i])).collect());
        }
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
        let hosts = BTreeSet::from_iter(view.members.iter().map(|member| member.ip));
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
        if self == Place::Port { addr.port().to_string() } else { addr.to_string() }
    }
}

fn node_row(node: &NodeJson, place: Place) -> [String; 8] {
    let MemberJson { name, address, pid, flags, .. } = &node.member;
    let role = node.member.absence().unwrap_or(if node.loading { "loading" } else { &node.role });
    let link = if node.link.is_empty() { "-" } else { &node.link };
    let [offset, lag] = [node.offset, node.lag].map(or_dash);
    [name, &place.text(*address), &or_dash(*pid), role, &offset, &lag, link, flags].map(str::to_owned)
}

fn sentinel_row(sentinel: &SentinelJson, place: Place) -> [String; 7] {
    let MemberJson { name, address, pid, answers, .. } = &sentinel.member;
    let primary = sentinel.member.absence().map_or_else(|| or_dash(sentinel.primary), str::to_owned);
    let counts = [sentinel.config_epoch, sentinel.replicas.len() as u64, sentinel.sentinels.len() as u64 + 1];
    let [epoch, replicas, all] = counts.map(|count| if *answers { count.to_string() } else { String::new() });
    [name.clone(), place.text(*address), or_dash(*pid), primary, epoch, replicas, all]
}

/// Returns the address of the member that others know by this name, or else of what has that name.
fn address(view: &View, name: &str) -> Option<SocketAddr> {
    view.member_at(name).map(Member::addr).or_else(|| resolve(name).ok())
}

fn nodes(view: &View, groups: &[GroupStatus]) -> Vec<NodeJson> {
    let place = Place::of(view);
    let node = |(member, info): (&Member, Option<&Info>)| {
        let is_own = |name: &str| view.member_at(name).is_some_and(|other| other.addr() == member.addr());
        let status = |group: &GroupStatus| {
            Some((group.name.clone(), group.nodes.iter().find(|node| is_own(&node.address))?.lag))
        };
        let (shard, lag) = groups.iter().find_map(status).unwrap_or_default();
        let mut flags: Vec<&str> = Vec::new();
        for listed in view.sentinels().filter_map(|(_, state)| state).flat_map(|state| &state.listed) {
            if is_own(&listed.name) && !flags.contains(&&*listed.flags) {
                flags.push(&listed.flags);
            }
        }
        let flags = if view.deployment.is_cluster { shard } else { flags.join(" | ") };
        let member = MemberJson::new(view, member, flags);
        let Some(info) = info else { return NodeJson::absent(member) };
        let role =
            info.tanist_role.unwrap_or(if info.is_replica { NodeRole::Replica } else { NodeRole::Primary });
        let online = info.replicas.iter().filter(|replica| replica.is_online);
        let online = online.filter_map(|replica| address(view, &replica.address.to_string()));
        NodeJson {
            member,
            role: role.word().to_owned(),
            offset: Some(info.log_end()),
            lag,
            link: info.link.map_or("", LinkState::word).to_owned(),
            version: info.process.release(),
            loading: info.is_loading,
            loaded_percent: info.loaded_percent.filter(|_| info.is_loading),
            follows: info.primary().and_then(|primary| address(view, &primary.to_string())),
            online_replicas: online.map(|at| place.json(at)).collect(),
        }
    };
    view.nodes().map(node).collect()
}

fn sentinels(view: &View) -> Vec<SentinelJson> {
    let place = Place::of(view);
    let sentinel = |(member, state): (&Member, Option<&SentinelState>)| {
        // The first entry is the primary.
        let flags_of = |are_sentinels: bool| {
            let listed = state.into_iter().flat_map(|state| state.listed.iter().skip(1));
            let listed = listed.filter(|listed| listed.is_sentinel == are_sentinels);
            listed
                .filter_map(|one| Some((place.text(address(view, &one.name)?), one.flags.clone())))
                .collect()
        };
        SentinelJson {
            member: MemberJson::new(
                view,
                member,
                state.map(|state| state.group.primary.flags.clone()).unwrap_or_default(),
            ),
            primary: state.and_then(|state| address(view, state.named.as_ref()?)),
            config_epoch: state.map_or(0, |state| state.group.epoch),
            replicas: flags_of(false),
            sentinels: flags_of(true),
        }
    };
    view.sentinels().map(sentinel).collect()
}

pub(super) fn as_json(layout: &Layout, view: &View) -> Value {
    let (agreement, groups) = (view.agreement(), groups(&view.deployment));
    let shards = if view.deployment.is_cluster { &groups[..] } else { &[] };
    to_json(GroupJson {
        name: layout.name.clone(),
        dir: layout.dir.to_string_lossy().into_owned(),
        agree: agreement.is_ok(),
        primary: agreement.as_ref().ok().copied().filter(|_| !layout.is_cluster()),
        shards: layout.is_cluster().then(|| to_json(shards)),
        reason: agreement.err(),
        quorum: groups
            .first()
            .filter(|_| !layout.is_cluster())
            .and_then(|group| group.quorum.as_ref())
            .map(to_json),
        nodes: nodes(view, &groups),
        sentinels: sentinels(view),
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

impl MemberJson {
    fn new(view: &View, member: &Member, flags: String) -> MemberJson {
        MemberJson {
            name: member.label(),
            address: member.addr(),
            port: member.port,
            pid: member.running().ok().map(|process| process.pid),
            answers: view.answers(member),
            flags,
        }
    }

    /// Returns the word for a member that has not replied.
    fn absence(&self) -> Option<&'static str> {
        (!self.answers).then_some(if self.pid.is_some() { "silent" } else { "down" })
    }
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

impl NodeJson {
    /// Describes a node that has shown nothing about itself.
    fn absent(member: MemberJson) -> NodeJson {
        NodeJson {
            role: if member.answers { "busy" } else { "" }.to_owned(),
            member,
            offset: None,
            lag: None,
            link: String::new(),
            version: String::new(),
            loading: false,
            loaded_percent: None,
            follows: None,
            online_replicas: Vec::new(),
        }
    }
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
    fn status_table_fits_into_80_columns_and_into_a_narrow_terminal() {
        let address = "127.0.0.1:65535".parse().unwrap();
        let member = |name: &str| MemberJson {
            name: name.into(),
            address,
            port: 65535,
            pid: Some(4_194_304),
            answers: true,
            flags: "s_down,slave".into(),
        };
        let nodes = [NodeJson {
            role: "replica".into(),
            offset: Some(1_000_000_000_000),
            lag: Some(100_000_000),
            link: "down".into(),
            ..NodeJson::absent(member("node-1"))
        }];
        let sentinels = [SentinelJson {
            member: member("sentinel-1"),
            primary: Some(address),
            config_epoch: 0,
            replicas: BTreeMap::new(),
            sentinels: BTreeMap::new(),
        }];
        let table = |columns| member_table(&nodes, &sentinels, Place::Port, columns);
        for columns in [None, Some(50), Some(40)] {
            let table = table(columns);
            assert!(table.lines().all(|line| line.len() <= columns.unwrap_or(80)), "{table}");
            assert!(
                ["replica", "100000000", "down", "127.0.0.1:65535"].iter().all(|cell| table.contains(cell))
            );
        }
        assert_eq!(table(Some(80)), table(None));
    }
}
