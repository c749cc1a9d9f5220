//! The status page: a group's nodes, its sentinels and its last failovers.

use crate::node::part;
use std::collections::HashMap;
use tanist_protocol::DiskCondition;
use tanist_protocol::info::{self, is_replica};
use tanist_protocol::report::{FailoverInfo, GroupStatus, NodeStatus, QuorumStatus, Status};

/// The page. It needs no other file, and reads the state every second from `status.json` beside it.
pub const PAGE: &str =
    concat!(include_str!("page.html"), "<script>\n", include_str!("page.js"), "</script>\n</html>\n");

/// Returns the text of `status.json`.
#[must_use]
pub fn json(status: &Status) -> String {
    // A `Value` sorts the fields by name.
    serde_json::to_value(status).unwrap_or_default().to_string()
}

/// Returns the status that a data node can report: its own, and that of its replicas or its primary. `refusal` is the error
/// with which it refuses the commands of its role.
#[must_use]
pub fn node(info: &str, refusal: Option<&str>) -> Status {
    let lines = || info::fields(info);
    let fields: HashMap<&str, &str> = lines().collect();
    let field = |name: &str| fields.get(name).copied().unwrap_or_default();
    let number = |text: &str| text.parse::<u64>().ok();
    let this = |role: &str| NodeStatus {
        address: format!("this node, port {}", field("tcp_port")),
        role: role.to_owned(),
        is_up: true,
        note: DiskCondition::parse(field("tanist_disk_state"))
            .and_then(DiskCondition::fault)
            .or(refusal.map(|_| "it refuses commands"))
            .unwrap_or_default()
            .to_owned(),
        ..NodeStatus::default()
    };
    let mut group = GroupStatus::default();
    if field("role") == "slave" {
        let primary = format!("{}:{}", field("master_host"), field("master_port"));
        let is_up = field("master_link_status") == "up";
        if !is_up {
            group.trouble = "There is no connection to the primary.".to_owned();
        }
        let role = "primary".to_owned();
        group.nodes = vec![
            NodeStatus { address: primary.clone(), role, is_up, ..NodeStatus::default() },
            this("replica"),
        ];
        group.primary = Some(primary);
    } else {
        let end = number(field("master_repl_offset")).unwrap_or(0);
        let replica = |line: &str| NodeStatus {
            address: format!("{}:{}", part(line, "ip"), part(line, "port")),
            role: "replica".to_owned(),
            is_up: true,
            lag: number(part(line, "offset")).map(|offset| end.saturating_sub(offset)),
            note: Some(part(line, "state")).filter(|state| *state != "online").unwrap_or_default().to_owned(),
        };
        let node = this("primary");
        group.primary = Some(node.address.clone());
        let replicas = lines().filter(|(name, line)| is_replica(name) && line.starts_with("ip="));
        group.nodes = std::iter::once(node).chain(replicas.map(|(_, line)| replica(line))).collect();
    }
    group.quorum = QuorumStatus::read(|name| fields.get(name).copied());
    let past = FailoverInfo::read(|name| fields.get(name).copied());
    group.failovers = past.own_group.iter().flat_map(|name| past.of(name)).cloned().collect();
    let connections: u64 =
        ["connected_clients", "connected_slaves"].into_iter().filter_map(|name| number(field(name))).sum();
    if let Some(error) = refusal {
        group.trouble = format!("Clients get this error: {error}");
    } else if number(field("maxclients")).is_some_and(|limit| connections >= limit) {
        group.trouble = "New clients are refused, because the node has reached maxclients.".to_owned();
    } else if field("paused_reason") == "client_pause" {
        let (what, left) = (
            if field("paused_actions") == "all" { "commands" } else { "writes" },
            field("paused_timeout_milliseconds"),
        );
        group.trouble = format!("All {what} wait for {left} ms more, because of CLIENT PAUSE.");
    }
    Status { source: format!("the node on port {}", field("tcp_port")), groups: vec![group] }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_reports_its_replicas_or_its_primary() {
        let primary = node(
            "tcp_port:1\r\nrole:master\r\nmaster_repl_offset:10\r\nslave0:ip=a,port=2,state=online,offset=7,lag=0\r\n\
             slave1:ip=b,port=3,state=send_bulk,offset=0,lag=0\r\nslave_read_only:1\r\n",
            None,
        );
        let nodes = &primary.groups[0].nodes;
        let lags: Vec<_> = nodes.iter().map(|node| (&*node.address, node.lag, &*node.note)).collect();
        assert_eq!(
            lags,
            [("this node, port 1", None, ""), ("a:2", Some(3), ""), ("b:3", Some(10), "send_bulk")]
        );
        let full = node("role:master\r\ntanist_disk_state:append-only-failed\r\n", None);
        assert_eq!(full.groups[0].nodes[0].note, "its disk is full or has failed");
        let refusing = &node("role:master\r\n", Some("OOM no memory")).groups[0];
        assert!(refusing.trouble.ends_with("OOM no memory") && !refusing.nodes[0].note.is_empty());
        let paused =
            node("role:master\r\npaused_reason:client_pause\r\npaused_timeout_milliseconds:70\r\n", None);
        assert_eq!(paused.groups[0].trouble, "All writes wait for 70 ms more, because of CLIENT PAUSE.");
        let full = |clients| {
            node(&format!("maxclients:3\r\nconnected_slaves:1\r\nconnected_clients:{clients}\r\n"), None)
        };
        assert_eq!(
            [1, 2].map(|clients| full(clients).groups[0].trouble.contains("maxclients")),
            [false, true]
        );
        let replica = node(
            "tcp_port:2\r\nrole:slave\r\nmaster_host:a\r\nmaster_port:1\r\nmaster_link_status:down\r\n",
            None,
        );
        assert_eq!(replica.groups[0].primary.as_deref(), Some("a:1"));
        assert!(!replica.groups[0].trouble.is_empty() && !replica.groups[0].nodes[0].is_up);
        assert!(
            json(&replica).starts_with(r#"{"groups":[{"failovers":[],"name":"","nodes":[{"address":"a:1""#)
        );
    }
}
