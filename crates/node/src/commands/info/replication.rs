//! Section `replication`.

use super::{Fields, Source};
use crate::node::Node;

pub(super) fn replication(from: &Source<'_>, f: &mut Fields) {
    let node = from.node;
    node.repl.info(&node.log, &node.commit, &node.config, from.now, &mut f.0);
}

/// Size of the backlog in bytes.
pub(crate) fn backlog_memory(node: &Node) -> u64 {
    node.log.backlog.histlen().0
}
