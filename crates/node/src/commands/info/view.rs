//! The fields of `INFO` that a client gets (`compatible-info`).
//!
//! Scripts search the text for words: `grep role`, `grep -c state=online`. Some of our fields contain such words, so only our own
//! programs get them. They are recognised by what they send: sentinels name their connections, and the tools
//! begin with `INFO default`. `INFO everything` does what it says too; exporters send `INFO all`.

use crate::clients::session::Session;
use crate::node::Node;

/// Beginnings of the fields that contain a name or a part of a field of Redis or Valkey.
const COLLIDING: [&str; 5] =
    ["tanist_role", "tanist_member", "tanist_observer", "tanist_start_options", "tanist_unchosen"];

/// Removes the fields that this client does not get.
pub(super) fn restrict(text: String, node: &Node, session: &Session) -> String {
    if !node.config.compatible_info || session.reads_all_info || session.is_sentinel() {
        return text;
    }
    text.split_inclusive('\n').filter(|line| !COLLIDING.iter().any(|name| line.starts_with(name))).collect()
}
