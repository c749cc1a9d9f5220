//! Leaves a replica out of failovers if its address means that node only on this host (rule S-AD3).
//!
//! Each replica announces 127.0.0.1, an address on a bridge or a name in `/etc/hosts`, and the leader promotes the one on its
//! own host. The other sentinels look for that primary on their hosts, do not find it, and promote a second one. The spelling
//! of an address does not show this, so the run ids in the lists of the sentinels on other hosts decide. With quorum commit,
//! the ids of the members prevent a second primary.

use crate::group::{DataNode, Group, NodeIx, Peer, PeerIx};
use crate::links::{Addr, Awaiting};
use crate::{Level, Sentinel, Subject, timing};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_resp::Value;
use tanist_types::RunId;

/// Where the address of a node leads on other hosts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Scope {
    /// It is announced as a loopback address, which is valid only behind tunnels.
    is_loopback: bool,
    found: BTreeMap<PeerIx, Found>,
    /// The log has the warning about it.
    is_reported: bool,
}

/// The process that another sentinel reaches at an address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Found {
    Same,
    Other,
    Nothing,
}

impl Group {
    /// S-AD3: returns whether the sentinels on other hosts would not find this replica after its promotion. After one
    /// confirmation, a sentinel that reaches no process there may only be cut off.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn is_local_only(&self, n: &DataNode) -> bool {
        let mut others = self.peers.values().filter(|p| p.link.is_remote);
        let found = |p: &Peer| n.scope.found.get(&p.ix).copied();
        let is_confirmed = others.clone().any(|p| found(p) == Some(Found::Same));
        let disputes = |p: &Peer| match is_confirmed {
            true => found(p) == Some(Found::Other) && p.is_reachable(),
            false => found(p).is_some() || n.scope.is_loopback,
        };
        let is_disputed = others.any(disputes);
        n.ix != self.primary && is_disputed && !self.commits_by_quorum()
    }
}

impl Sentinel {
    /// Returns the address under which a promotion of this node would be announced, if the others must confirm it.
    fn address_to_confirm(&self, g: &Group, n: &DataNode) -> Option<Addr> {
        (n.ix != g.primary && !g.commits_by_quorum() && self.embedded.is_none())
            .then(|| Addr::new(&n.addr.shown(self.globals.announce_hostnames), n.addr.port()))
    }

    /// Asks the sentinels on other hosts that have not confirmed the address of a node, after its `INFO`.
    pub(super) fn review_scope(&mut self, g: &mut Group, ix: NodeIx) {
        let Some(addr) = g.nodes.get(&ix).and_then(|n| self.address_to_confirm(g, n)) else { return };
        let Some(scope) = g.nodes.get_mut(&ix).map(|n| &mut n.scope) else { return };
        scope.is_loopback = addr.is_loopback();
        for p in g.peers.values_mut().filter(|p| scope.found.get(&p.ix) != Some(&Found::Same)) {
            if p.link.is_remote && p.is_reachable() && !p.link.awaits(Awaiting::Addresses) {
                self.send(&mut p.link, &["SENTINEL", "REPLICAS", &g.name], Awaiting::Addresses);
            }
        }
    }

    /// Compares the addresses of the replicas with those that another sentinel lists.
    pub(crate) fn compare_addresses(&mut self, g: &mut Group, peer: PeerIx, list: &Value) {
        let Some(list) = list.as_items() else { return };
        let entries: Vec<Entry> = list.iter().filter_map(Entry::parse).collect();
        let unconfirmed = g.nodes.values().filter(|n| n.scope.found.get(&peer) != Some(&Found::Same));
        for ix in unconfirmed.map(|n| n.ix).collect::<Vec<_>>() {
            self.compare_address(g, ix, peer, &entries);
        }
    }

    /// Records what a sentinel finds at the address of a node. Replaces a local address by an alias that this sentinel lists.
    fn compare_address(&mut self, g: &mut Group, ix: NodeIx, peer: PeerIx, entries: &[Entry]) {
        let Some((n, p)) = g.nodes.get(&ix).zip(g.peers.get(&peer)) else { return };
        let Some((addr, run)) = self.address_to_confirm(g, n).zip(n.connected_run()) else { return };
        let (known_for, was_local) = (self.now.mono.since(n.run_since), g.is_local_only(n));
        let mut found = match entries.iter().find(|entry| entry.addr.same(&addr)) {
            Some(entry) => entry.compare(run, known_for),
            // An address that leads to the own host everywhere is an alias of the primary on the host of that node.
            None => {
                let is_own = !n.cmd.is_remote && addr.host() == n.addr.host();
                let should_list = n.info.announced
                    && p.config_epoch == g.config_epoch
                    && known_for >= timing::DISCOVERY_TIMEOUT;
                let is_listed = entries.iter().any(|entry| entry.run == Some(run));
                (is_own && should_list && !is_listed).then_some(Found::Nothing)
            }
        };
        let is_confirmed = n.scope.found.values().copied().chain(found).any(|found| found == Found::Same);
        let may_move = !is_confirmed && (was_local || !n.cmd.is_remote) && g.failover.is_none();
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        let mut theirs = entries.iter().filter(|entry| entry.compare(run, known_for) == Some(Found::Same));
        if may_move && theirs.any(|entry| n.move_to_alias(&entry.addr)) {
            (n.scope, found) = (Scope::default(), Some(Found::Same));
            self.disk.mark();
        }
        match found {
            Some(found) => n.scope.found.insert(peer, found),
            None => n.scope.found.remove(&peer),
        };
        if (found.is_some() || addr.is_loopback() && known_for >= timing::DISCOVERY_TIMEOUT)
            && g.is_local_only(&g.nodes[&ix])
            && let Some(n) = g.nodes.get_mut(&ix)
            && !std::mem::replace(&mut n.scope.is_reported, true)
        {
            let line = format!(
                "The {} is not promoted under this address, which does not lead to it on other hosts. Set its \
                 'replica-announce-ip' to one that does",
                self.name(g, Subject::Node(ix))
            );
            self.log(Level::Warning, line);
        }
    }
}

/// An entry of `SENTINEL REPLICAS`.
struct Entry {
    addr: Addr,
    /// `None` if no process has ever replied there.
    run: Option<RunId>,
    /// The time since that reply.
    age: Duration,
    is_connected: bool,
    is_down: bool,
}

impl Entry {
    fn parse(replica: &Value) -> Option<Entry> {
        let text = |name| replica.field(name)?.as_str();
        let has_flag = |name| Some(text("flags")?.split(',').any(|flag| flag == name));
        Some(Entry {
            addr: Addr::new(text("ip")?, text("port")?.parse().ok()?),
            run: text("runid")?.parse().ok(),
            age: Duration::from_millis(text("info-refresh").and_then(|ms| ms.parse().ok()).unwrap_or(0)),
            is_connected: !has_flag("disconnected")?,
            is_down: has_flag("s_down")?,
        })
    }

    /// Compares it with a process that has run for at least `known_for`. Returns `None` if a restart can explain a difference.
    fn compare(&self, run: RunId, known_for: Duration) -> Option<Found> {
        match self.run {
            None => (self.is_down && known_for >= timing::DISCOVERY_TIMEOUT).then_some(Found::Nothing),
            Some(_) if self.is_down || !self.is_connected => None,
            Some(theirs) if theirs == run => Some(Found::Same),
            Some(_) => (self.age < known_for).then_some(Found::Other),
        }
    }
}
