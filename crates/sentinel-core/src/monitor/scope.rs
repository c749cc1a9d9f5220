//! Leaves a replica out of failovers if its address means that node only on this host (rule S-AD3).
//!
//! Each replica announces 127.0.0.1, and the leader promotes the one on its own host. The other sentinels look for that primary
//! on their hosts, do not find it, and promote a second one. A tunnel can make such an address valid everywhere, so the run ids
//! in the lists of the sentinels on other hosts decide. With quorum commit, the ids of the members prevent a second primary.

use crate::group::{DataNode, Group, NodeIx, PeerIx};
use crate::links::{Addr, Awaiting};
use crate::{Level, Sentinel, Subject};
use tanist_resp::Value;

/// Where the address of a node leads to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Scope {
    /// On all hosts, as far as is known.
    Usual,
    /// It is a loopback address, and no sentinel on another host has replied yet.
    Doubted,
    /// Only on this host.
    Host,
    /// A sentinel on another host reaches the same process there.
    Confirmed,
}

impl Group {
    /// Returns whether the sentinels on other hosts would not find this replica after its promotion.
    pub(crate) fn is_local_only(&self, n: &DataNode) -> bool {
        matches!(n.scope, Scope::Doubted | Scope::Host)
            && n.ix != self.primary
            && !self.commits_by_quorum()
            && self.peers.values().any(|p| p.link.is_remote)
    }
}

impl Sentinel {
    /// Returns the address under which a promotion of this node would be announced, if it is in doubt: a loopback address, or
    /// any other one of this host, since every host can have the same name or the same address on a bridge.
    fn doubtful_address(&self, g: &Group, n: &DataNode) -> Option<Addr> {
        if n.scope == Scope::Confirmed
            || n.ix == g.primary
            || g.commits_by_quorum()
            || self.embedded.is_some()
        {
            return None;
        }
        let addr = Addr::new(&n.addr.shown(self.globals.announce_hostnames), n.addr.port());
        (addr.is_loopback() || !n.cmd.is_remote).then_some(addr)
    }

    /// Asks the sentinels on other hosts about a doubtful address, after an `INFO` of its node. Prefers another address of a
    /// node that they do not find.
    pub(super) fn review_scope(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(addr) = g.nodes.get(&ix).and_then(|n| self.doubtful_address(g, n)) else { return };
        let is_busy = g.is_busy();
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        if n.scope == Scope::Host && !is_busy && n.move_to_alias() {
            n.scope = Scope::Usual;
            return self.disk.mark();
        }
        if n.scope == Scope::Usual && addr.is_loopback() {
            n.scope = Scope::Doubted;
        }
        for p in g.peers.values_mut() {
            if p.link.is_remote && p.is_reachable() && !p.link.awaits(Awaiting::Replicas) {
                self.send(&mut p.link, &["SENTINEL", "REPLICAS", &g.name], Awaiting::Replicas);
            }
        }
    }

    /// Compares the doubtful addresses with the replicas that another sentinel lists.
    pub(crate) fn compare_addresses(&mut self, g: &mut Group, peer: PeerIx, list: &Value) {
        let Some(list) = list.as_items().filter(|_| g.peers.get(&peer).is_some_and(|p| p.link.is_remote))
        else {
            return;
        };
        let scope_of = |n: &DataNode| {
            let (addr, run) = (self.doubtful_address(g, n)?, n.connected_run()?);
            let scope = match list.iter().find_map(|replica| run_at(replica, &addr)) {
                Some(theirs) if theirs.parse() == Ok(run) => Scope::Confirmed,
                None if n.scope == Scope::Usual => Scope::Usual,
                _ => Scope::Host,
            };
            (scope != n.scope).then_some((n.ix, scope))
        };
        for (ix, scope) in g.nodes.values().filter_map(scope_of).collect::<Vec<_>>() {
            g.nodes.entry(ix).and_modify(|n| n.scope = scope);
            if scope == Scope::Host {
                let line = format!(
                    "{} is not promoted under this address, which does not lead to it on other hosts. Set its \
                     'replica-announce-ip' to one that does",
                    self.describe(g, Subject::Node(ix))
                );
                self.log(Level::Warning, line);
            }
        }
    }
}

/// Returns the run id of an entry of `SENTINEL REPLICAS`, if that has this address and is connected.
fn run_at<'a>(replica: &'a Value, addr: &Addr) -> Option<&'a str> {
    let text = |name| replica.field(name)?.as_str();
    let is_connected = !text("flags")?.split(',').any(|flag| flag == "disconnected" || flag == "s_down");
    let is_there = Addr::new(text("ip")?, text("port")?.parse().ok()?).same(addr);
    text("runid").filter(|run| is_there && is_connected && !run.is_empty())
}
