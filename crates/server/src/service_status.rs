//! Reports to systemd what the server does, so that `systemctl status` shows a full resync, a lost primary or a
//! shutdown that waits for the disk.

use crate::shared_node::SharedNode;
use std::time::Duration;
use tanist_node::NodeStatus;
use tanist_protocol::{LinkState, NodeRole};
use tanist_runtime::KernelTimer;
use tanist_runtime::notify::Supervisor;

/// The status of a server that accepts connections.
pub(crate) const READY: &str = "Ready to accept connections";

const CANNOT_STOP: &str =
    "Cannot stop: the data cannot be saved. Repair the disk, or discard the data with SHUTDOWN FORCE";

const PERIOD: Duration = Duration::from_secs(1);

/// Reports each change of the status. Never returns.
pub(crate) async fn run(shared: &SharedNode, supervisor: &Supervisor, alarm: &KernelTimer) {
    let mut reported = READY.to_owned();
    while supervisor.is_present() && alarm.after(PERIOD).await.is_ok() {
        let text = shared.with_node(|node, _, _| match node.repeats_shutdown() {
            true => CANNOT_STOP.to_owned(),
            false => text(&node.node_status()),
        });
        if text != reported {
            supervisor.status(&text);
            reported = text;
        }
    }
    std::future::pending().await
}

fn text(status: &NodeStatus<'_>) -> String {
    let primary = status.primary.map(ToString::to_string).unwrap_or_default();
    match (status.role, status.link) {
        (NodeRole::Idle, _) => "Waiting for its role in the group".into(),
        (NodeRole::Loading, _) => format!("Full resync from {primary}"),
        (NodeRole::Replica, LinkState::Up) => format!("Replica of {primary}"),
        (NodeRole::Replica, _) => format!("Replica, not connected to {primary}"),
        _ => READY.into(),
    }
}
