//! The help that `tanist up` prints when the group is ready.

use std::net::SocketAddr;

use tanist_admin::observe::Depth;
use tanist_admin::suggest::{command, for_shell};
use tanist_advice::health::Health;
use tanist_local::group::Layout;
use tanist_topology::Kind;

/// Returns commands and code to connect to the group, ready to be copied.
pub(super) fn text(layout: &Layout, primary: SocketAddr, is_asynchronous: bool, detached: bool) -> String {
    let node = layout.at(primary).map(|n| layout.cli(n)).unwrap_or_default();
    let connect =
        if layout.is_cluster() { of_cluster(layout, &node, primary) } else { of_group(layout, &node) };
    let mut drill = command("drill crash", &layout.dir);
    // Without a directory, the drill starts a group of its own.
    if is_asynchronous && drill.ends_with("drill crash") {
        drill += " --quorum-commit=no";
    }
    let stop = if detached {
        format!(
            "show status:    {}\nstop:           {}",
            command("status", &layout.dir),
            command("down", &layout.dir)
        )
    } else {
        "Ctrl-C stops the group and keeps its data.".to_owned()
    };
    let scheme = if layout.tls { "rediss" } else { "redis" };
    let proxy = layout
        .proxy()
        .map(|(_, address)| format!("applications:   {scheme}://{address}\n"))
        .unwrap_or_default();
    format!("\n{proxy}{connect}\ntest failover:  {drill}\n\n{stop}\n\n")
}

fn of_group(layout: &Layout, node: &str) -> String {
    let (name, quoted) = (&layout.name, for_shell(layout.name.as_ref()));
    let sentinel = layout.sentinels().next().map(|s| layout.cli(s)).unwrap_or_default();
    let sentinels: Vec<String> = layout.sentinels().map(|s| format!("(\"{}\", {})", s.ip, s.port)).collect();
    let node_arguments = python_arguments(layout, Kind::Node);
    let sentinel_arguments = match python_arguments(layout, Kind::Sentinel).strip_prefix(", ") {
        Some(arguments) => format!(", sentinel_kwargs=dict({arguments})"),
        None => String::new(),
    };
    format!(
        r#"primary:        {node}
sentinels:      {sentinel} sentinel get-master-addr-by-name {quoted}
Python client:  from redis.sentinel import Sentinel
                s = Sentinel([{}]{sentinel_arguments})
                s.master_for("{name}"{node_arguments}).set("key", "value")"#,
        sentinels.join(", ")
    )
}

fn of_cluster(layout: &Layout, node: &str, address: SocketAddr) -> String {
    let (ip, port, arguments) = (address.ip(), address.port(), python_arguments(layout, Kind::Node));
    format!(
        r#"any node:       {node}
Python client:  from redis.cluster import RedisCluster
                RedisCluster("{ip}", {port}{arguments}).set("key", "value")"#
    )
}

/// Returns the arguments with which redis-py connects to members of this kind, each after a comma.
fn python_arguments(layout: &Layout, kind: Kind) -> String {
    let password = layout.password(kind).map_or("", |_| ", password=\"PASSWORD\"");
    match layout.authority() {
        // Python reads a string of JSON.
        Some(file) => {
            format!("{password}, ssl=True, ssl_ca_certs={}", serde_json::Value::from(file.to_string_lossy()))
        }
        None => password.to_owned(),
    }
}

/// Returns a warning if the group refuses writes, or cannot survive the loss of a member.
pub(super) fn warning(layout: &Layout) -> Option<String> {
    if let Some(why) = outage(layout) {
        return Some(format!("warning: {why}"));
    }
    if layout.is_cluster() {
        let is_weak = layout.nodes().count() < (2 * layout.shards).max(3);
        return is_weak
            .then(|| "warning: a failover needs a replica in each shard, and three nodes in all".to_owned());
    }
    let sentinels = layout.sentinels().count();
    if layout.nodes().count() < 2 {
        return Some(
            "warning: with only one node there is no failover. Use --nodes 2 or more in a new group"
                .to_owned(),
        );
    }
    (sentinels < 3).then(|| {
        format!("warning: a failover needs a majority of the sentinels; with {sentinels}, none may be down. Use --sentinels 3 in a new group")
    })
}

/// Returns why a primary refuses writes, and the remedy.
fn outage(layout: &Layout) -> Option<String> {
    let health = Health::of(&layout.target().observe(Depth::Health).ok()?, None);
    health.missing.into_iter().next().filter(|_| health.has_outage)
}
