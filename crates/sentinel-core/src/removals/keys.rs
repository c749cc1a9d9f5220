//! RM6: the keys with which a sentinel can stop a removed node, whatever the passwords are by then.
//!
//! A node is out of reach when it is removed, so the sentinel stores the key of each node in advance. At the removal, it moves
//! the key into the list, through which all present and later sentinels get it.

use crate::Sentinel;
use crate::group::{Group, NodeIx};
use crate::links::Addr;
use tanist_protocol::{NodeStatus, RemovalKey, Removals, Removed};

/// Parses the host, the port and the key of each node. Skips invalid ones.
pub(crate) fn parse_keys(words: &[String]) -> Vec<(Addr, RemovalKey)> {
    let parse = |[host, port, key]: &[String; 3]| {
        Some((Addr::new(host, port.parse().ok()?), RemovalKey::parse(key)?))
    };
    words.as_chunks().0.iter().filter_map(parse).collect()
}

impl Group {
    /// Gives the nodes their stored keys.
    pub(crate) fn load_removal_keys(&mut self, keys: &[(Addr, RemovalKey)]) {
        for (addr, key) in keys {
            if let Some(n) = self.node_at(addr).and_then(|ix| self.nodes.get_mut(&ix)) {
                n.removal_key = Some(*key);
            }
        }
    }

    /// Adds the keys of the nodes whose removal is new to this sentinel.
    pub(crate) fn add_removal_keys(&self, all: &mut Removals) {
        for n in self.nodes.values() {
            let at =
                Removed::at(n.addr.host(), n.addr.port()).filter(|at| all.is_news_to(&self.removals, at));
            if let Some((at, key)) = at.zip(n.removal_key) {
                all.add_key(&at, key);
            }
        }
    }
}

impl Sentinel {
    /// Stores the key in the status of a node.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn store_removal_key(&mut self, g: &mut Group, ix: NodeIx, status: &NodeStatus) {
        let Some((n, key)) = g.nodes.get_mut(&ix).zip(status.removal_key) else { return };
        if n.removal_key.replace(key) != Some(key) {
            self.disk.mark();
        }
    }
}
