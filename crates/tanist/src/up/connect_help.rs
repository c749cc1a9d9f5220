//! The help that `tanist up` prints when the group is ready.

use std::net::SocketAddr;

use tanist_admin::suggest::command;
use tanist_lab::group::Layout;
use tanist_topology::Kind;

/// Returns commands and code to connect to the group, ready to be copied.
pub(super) fn text(layout: &Layout, primary: SocketAddr, detached: bool) -> String {
    let name = &layout.name;
    let node = layout.at(primary).map(|n| layout.cli(n)).unwrap_or_default();
    let sentinel = layout.sentinels().next().map(|s| layout.cli(s)).unwrap_or_default();
    let sentinels: Vec<String> = layout.sentinels().map(|s| format!("(\"{}\", {})", s.ip, s.port)).collect();
    let node_arguments = python_arguments(layout, Kind::Node);
    let sentinel_arguments = match python_arguments(layout, Kind::Sentinel).strip_prefix(", ") {
        Some(arguments) => format!(", sentinel_kwargs=dict({arguments})"),
        None => String::new(),
    };
    let drill = command("drill crash", &layout.dir);
    let stop = if detached {
        format!(
            "show status:    {}\nstop:           {}",
            command("status", &layout.dir),
            command("down", &layout.dir)
        )
    } else {
        "Ctrl-C stops the group and keeps its data.".to_owned()
    };
    format!(
        r#"
primary:        {node}
sentinels:      {sentinel} sentinel get-master-addr-by-name {name}
Python client:  from redis.sentinel import Sentinel
                s = Sentinel([{}]{sentinel_arguments})
                s.master_for("{name}"{node_arguments}).set("key", "value")
test failover:  {drill}

{stop}

"#,
        sentinels.join(", ")
    )
}

/// Returns the arguments with which redis-py connects to members of this kind, each after a comma.
fn python_arguments(layout: &Layout, kind: Kind) -> String {
    let password = layout.password(kind).map_or("", |_| ", password=\"<password>\"");
    match layout.authority() {
        // Python reads a string of JSON.
        Some(file) => {
            format!("{password}, ssl=True, ssl_ca_certs={}", serde_json::Value::from(file.to_string_lossy()))
        }
        None => password.to_owned(),
    }
}

/// Returns a warning if the group cannot survive the loss of a member.
pub(super) fn warning(layout: &Layout) -> Option<String> {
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
