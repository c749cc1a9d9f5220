//! Asks the other nodes of a description, before a new one starts.

use std::sync::mpsc::channel;
use std::time::Duration;

use tanist_admin::environment::{Group, Users};
use tanist_observation::Info;
use tanist_topology::Kind;

/// Time for all nodes to reply, including name lookups.
const REPLY_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns whether a listed node replies in time, and meets the condition.
pub(super) fn any(group: &Group, condition: impl Fn(&Info) -> bool + Copy + Send + 'static) -> bool {
    let (sender, replies) = channel();
    for node in group.all_nodes().unwrap_or_else(|_| group.topology.nodes.clone()) {
        let (account, sender) = (Users::default().account(Kind::Node, group), sender.clone());
        // A name lookup can take longer than the timeout, so the thread may outlive this function.
        std::thread::spawn(move || {
            let info = account.reach(&node).ok().and_then(|mut node| node.describe().ok());
            if info.is_some_and(|info| condition(&info)) {
                let _ = sender.send(());
            }
        });
    }
    drop(sender);
    replies.recv_timeout(REPLY_TIMEOUT).is_ok()
}
