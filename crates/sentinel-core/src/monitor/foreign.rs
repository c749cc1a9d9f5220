//! Leaves the nodes and sentinels of other groups out, and logs them (rule ID3).
//!
//! Addresses are reused: a pod of our group ends, and a pod of another one gets its address. If that node counted as ours, its
//! longer log could win an election, and all our replicas would copy it. If it were made our replica, it would lose its own data.

use super::places::{has_outside_log, is_foreign_member};
use super::{Evidence, KnownIdentity};
use crate::group::{DataNode, Group, NodeInfo, NodeIx};
use crate::peers::{Hello, parse_hello};
use crate::{Level, Sentinel, Subject, timing};
use tanist_protocol::{GroupMatch, Identity, NodeStatus, SyncRefusal};
use tanist_recovery::trust;
use tanist_resp::Value;
use tanist_types::RunId;

/// A node with another group id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Foreign {
    identity: Identity,
    /// One of our sentinels monitors it as a node of our group.
    has_our_sentinel: bool,
}

impl Foreign {
    /// Returns whether its group may be ours under a new id.
    ///
    /// All nodes of a cache restart empty, and draw a new id. The sentinels still have the old one, and would otherwise never
    /// name a primary again. An id that is sealed without any of our sentinels belongs to a group with its own.
    pub(super) fn may_be_successor(self) -> bool {
        !self.identity.is_sealed() || self.has_our_sentinel
    }
}

impl Group {
    /// Records whether a hello on a foreign node is from one of our sentinels.
    pub(super) fn note_hello_on_foreign_node(&mut self, ix: NodeIx, payload: &[u8]) {
        let is_ours = parse_hello(payload)
            .is_some_and(|hello| hello.group == self.name && self.peer_by_id(&hello.run_id).is_some());
        if let Some(foreign) = self.nodes.get_mut(&ix).and_then(|n| n.foreign.as_mut()) {
            foreign.has_our_sentinel |= is_ours;
        }
    }

    /// Returns whether a replica has accepted the log of the server at the address of the primary.
    pub(super) fn is_primary_followed(&self) -> bool {
        self.replicas().any(|n| n.is_reachable() && n.info.link_up && n.follows(self.primary()))
    }

    /// Returns whether Redis or Valkey has the address of the primary, and nothing shows that it has the data of the group.
    ///
    /// They report no id, so a server that was stopped after a migration looks like one that has replaced a Tanist primary.
    /// The replicas refuse it only when their full resync begins, which can be seconds later.
    pub(crate) fn has_unproven_primary(&self) -> bool {
        let primary = self.primary();
        self.identity.sealed().is_some()
            && primary.is_redis()
            && primary.confirmed_run != primary.run_id
            && self.history.rules_out(primary.info.log_id)
            && primary.info.previous_log_id != self.history.latest()
            && !self.is_primary_followed()
    }
}

/// Returns whether a node takes part in a failover. `me` is this sentinel.
pub(crate) fn takes_part(g: &Group, n: &DataNode, me: RunId) -> bool {
    !is_left_out(g, n, me) && !has_outside_log(g, n, me) && !g.is_local_only(n)
}

/// Returns whether the epoch and the log of a node are ignored: it is foreign, or has an expired restore beside a working primary.
///
/// An operator restores a backup on a node that is cut off, and forgets it. When the node returns days later, its high epoch
/// would win an election and discard those days (B6).
pub(crate) fn is_left_out(g: &Group, n: &DataNode, me: RunId) -> bool {
    n.foreign.is_some()
        || is_foreign_member(g, n, me)
        || n.has_expired() && n.ix != g.primary && !g.primary().detector.down()
}

impl DataNode {
    /// Returns whether hellos are exchanged through this node. That waits for its id: through a foreign node, the sentinels of
    /// two groups with the same name would find each other, and vote in each other's elections.
    pub(crate) fn carries_hellos(&self, identity: KnownIdentity) -> bool {
        identity.sealed().is_none() || self.connected_run().is_some()
    }

    /// Returns whether it has restored data that the group has not taken in time.
    pub(crate) fn has_expired(&self) -> bool {
        self.status_of_run().is_some_and(trust::has_expired_restore)
    }

    /// Returns whether it takes the node at the address of its primary for one of another group.
    pub(super) fn rejects_primary(&self) -> bool {
        self.status_of_run().is_some_and(|status| status.sync_refusal == Some(SyncRefusal::Foreign))
    }
}

impl Sentinel {
    /// Compares the node with this `INFO` with the group.
    pub(super) fn group_match_by_info(&self, g: &Group, info: &NodeInfo) -> GroupMatch {
        let leads_others =
            !info.replicas.is_empty() && info.replicas.iter().all(|at| g.node_at(at).is_none());
        match self.group_match(g, info.identity, info.member_count) {
            // It is the primary of a new group. If it were made our replica, its own replicas would copy our data too.
            GroupMatch::Unbound if leads_others => GroupMatch::Foreign,
            other => other,
        }
    }

    /// Lets the address of a foreign node count as down, and keeps nothing of its `INFO` that could be taken for ours.
    pub(super) fn leave_alone(&mut self, g: &mut Group, ix: NodeIx, info: NodeInfo) {
        let Some((n, other)) = g.nodes.get_mut(&ix).zip(info.identity) else { return };
        let known = n.foreign.filter(|known| known.identity == other);
        (n.foreign, n.run_id) = (known.or(Some(Foreign { identity: other, has_our_sentinel: false })), None);
        n.info = NodeInfo { tanist_version: info.tanist_version, ..NodeInfo::unknown() };
        n.detector.set_evidence(None);
        n.report.take_if(|report| report.status.identity.is_some_and(|it| it.group == other.group));
        let name = if info.primary.is_none() { "+foreign-master" } else { "+foreign-slave" };
        self.report_foreign_node(g, ix, name, &format!("it has the group id {}", other.group));
        self.update_node_state(g, ix);
        self.review_identity(g);
    }

    /// Parses the status of a node. Returns `None` for a foreign one. One with another unsealed id is blank, whatever it reports.
    pub(crate) fn read_status(&self, g: &Group, ix: NodeIx, value: &Value) -> Option<NodeStatus> {
        let (mut status, n) = (NodeStatus::parse(value)?, g.nodes.get(&ix)?);
        match self.group_match(g, status.identity, status.members.as_ref().map_or(0, Vec::len)) {
            GroupMatch::Foreign => return None,
            // An operator has let our running primary copy another server, so its new id comes with the data that is wanted.
            GroupMatch::Unbound if ix == g.primary && n.run_with_id == Some(status.run_id) => {}
            GroupMatch::Unbound => trust::count_as_blank(&mut status),
            GroupMatch::Same | GroupMatch::Unknown => {}
        }
        n.foreign.is_none().then_some(status)
    }

    /// Returns whether the node at the address of the primary is known to have other data than that of the group.
    pub(crate) fn has_replaced_primary(&self, g: &Group) -> bool {
        let primary = g.primary();
        primary.foreign.is_some()
            || g.identity.sealed().is_some() && primary.detector.evidence() == Some(Evidence::Replaced)
    }

    /// B7: marks the primary as down while a node without the group's data has its address, so that no replica is made to copy it.
    pub(crate) fn check_replaced_primary(&mut self, g: &mut Group) {
        let primary = g.primary();
        let is_replaced = match primary.status_of_run() {
            Some(status) => {
                let is_other = primary.confirmed_node.is_some_and(|id| id != status.node_id)
                    || self.group_match(g, status.identity, 0) != GroupMatch::Same;
                // R9: the primary was started from an old image of its disk. It has the right ids, but its replicas have seen a
                // later process and refuse it.
                let is_copy = |n: &DataNode| {
                    n.rejects_primary()
                        && n.status_of_run().is_some_and(|s| trust::is_copy_of_member(status, s))
                };
                g.replicas().any(|n| {
                    !trust::has_data_of_group(status) && (is_other || n.rejects_primary()) || is_copy(n)
                })
            }
            None if primary.is_redis() => {
                // The fence of the failover ends the refusals, but refutes none.
                let was_rejected =
                    primary.detector.evidence() == Some(Evidence::Replaced) && !g.is_primary_followed();
                g.identity.sealed().is_some()
                    && (was_rejected || g.replicas().any(|n| n.follows(primary) && n.rejects_primary()))
            }
            None => return,
        };
        let evidence = match (is_replaced, primary.detector.evidence()) {
            (true, None | Some(Evidence::Rebooted { .. })) => Some(Evidence::Replaced),
            (false, Some(Evidence::Replaced)) => None,
            _ => return,
        };
        g.primary_mut().detector.set_evidence(evidence);
        self.update_node_state(g, g.primary);
    }

    /// Emits `+foreign-sentinel`, at most once per [`timing::FOREIGN_LOG_INTERVAL`].
    pub(crate) fn report_foreign_hello(&mut self, g: &mut Group, hello: &Hello) {
        let now = self.now.mono;
        let logged = g
            .foreign_logged
            .is_some_and(|(id, at)| id == hello.run_id && now.since(at) < timing::FOREIGN_LOG_INTERVAL);
        if logged {
            return;
        }
        g.foreign_logged = Some((hello.run_id, now));
        let names = self.globals.announce_hostnames;
        let (addr, primary) = (&hello.addr, &hello.primary);
        let more = format!(
            "{} at {} {} names {} {}",
            hello.run_id,
            addr.shown(names),
            addr.port(),
            primary.shown(names),
            primary.port()
        );
        self.event(g, Level::Warning, "+foreign-sentinel", Subject::Group, &more);
    }

    /// Emits `+foreign-master`, at most once per [`timing::FOREIGN_LOG_INTERVAL`].
    pub(crate) fn report_foreign_primary(&mut self, g: &mut Group, ix: NodeIx) {
        self.report_foreign_node(g, ix, "+foreign-master", "it leads replicas of another group");
    }

    /// Emits `+foreign-slave`, at most once per [`timing::FOREIGN_LOG_INTERVAL`].
    pub(crate) fn report_foreign_member(&mut self, g: &mut Group, ix: NodeIx) {
        self.report_foreign_node(g, ix, "+foreign-slave", "it is not the node that was here");
    }

    fn report_foreign_node(&mut self, g: &mut Group, ix: NodeIx, name: &str, why: &str) {
        let now = self.now.mono;
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        if n.placement.foreign_logged.is_some_and(|at| now.since(at) < timing::FOREIGN_LOG_INTERVAL) {
            return;
        }
        n.placement.foreign_logged = Some(now);
        self.event(g, Level::Warning, name, Subject::Node(ix), why);
    }
}
