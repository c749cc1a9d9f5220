//! A data node, as this sentinel sees it.

use super::{Alias, NodeInfo};
use crate::links::{Addr, Link};
use crate::monitor::{BusyScript, Closures, Detector, Evidence, Foreign, Heartbeat, Placement, Scope};
use tanist_protocol::{NodeRole, NodeStatus};
use tanist_types::{Mono, NodeId, RunId};

/// Id of a data node within its group, in order of discovery.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct NodeIx(pub(crate) u32);

/// A data node.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct DataNode {
    pub(crate) ix: NodeIx,
    pub(crate) addr: Addr,
    pub(crate) scope: Scope,
    /// Other addresses of this node.
    pub(super) aliases: Vec<Alias>,
    pub(crate) run_id: Option<RunId>,
    /// When this run id was first received.
    pub(crate) run_since: Mono,
    /// The last run that was seen in the right role: as the primary, or following it.
    pub(crate) confirmed_run: Option<RunId>,
    /// The last run that was seen with a link to its primary.
    pub(crate) linked_run: Option<RunId>,
    /// The last Tanist node that was seen here in the right role.
    pub(crate) confirmed_node: Option<NodeId>,
    /// The id under which a list of members, which may be outdated, has named this address.
    pub(crate) listed_as: Option<NodeId>,
    /// No node may have this address: the primary has only ever listed it without an acknowledgement, like a tool that copies the
    /// data, or only a notice has named it.
    pub(crate) is_tentative: bool,
    /// Set if the node that last replied at this address belongs to another group. It then counts as absent.
    pub(crate) foreign: Option<Foreign>,
    /// The last run that has reported the sealed id of the group.
    pub(crate) run_with_id: Option<RunId>,
    /// RM6: the last key that the node at this address has issued.
    pub(crate) removal_key: Option<tanist_protocol::RemovalKey>,
    /// Connection for commands.
    pub(crate) cmd: Link,
    pub(crate) sub: Subscription,
    pub(crate) detector: Detector,
    pub(crate) closures: Closures,
    pub(crate) heartbeat: Heartbeat,
    pub(crate) script: BusyScript,
    pub(crate) info: NodeInfo,
    pub(crate) poll: InfoPoll,
    pub(crate) report: Option<Report>,
    pub(crate) status_asked: Mono,
    /// Its removal key has changed since then, so the reply may have the former one.
    pub(crate) has_new_key: bool,
    /// When it was last sent the record of our witness.
    pub(crate) witness_reported: Mono,
    /// The replication id under which it was a primary beside the real one.
    pub(crate) fork: Option<tanist_types::ReplId>,
    pub(crate) placement: Placement,
    /// Whether it may replace its primary without an operator's request. Only a cluster forbids that.
    pub(crate) may_take_over: bool,
    /// MB7: the group is a cache with `auto`, and the last list of its primary did not have this node.
    pub(crate) is_outside_cache: bool,
}

/// The connection for the channels of hello messages and of state changes.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Subscription {
    pub(crate) link: Link,
    pub(crate) last_message: Mono,
    /// When the last hello of any sentinel arrived on it.
    pub(crate) last_hello: Mono,
    /// Whether it includes the channel of state changes, which only Tanist nodes have.
    pub(crate) has_state: bool,
}

/// The periodic `INFO` to a node.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct InfoPoll {
    pub(crate) asked: Mono,
    /// Whether the next one is due now, regardless of the period.
    pub(crate) is_due: bool,
    /// When the last reply arrived, and its text.
    pub(crate) answered: Option<Mono>,
    pub(crate) text: String,
}

impl InfoPoll {
    /// Returns whether `INFO` was requested at `since` or later, and has arrived.
    pub(crate) fn is_fresh(&self, since: Mono) -> bool {
        self.asked >= since && self.answered.is_some_and(|at| at >= self.asked)
    }
}

/// The last `TANIST STATUS` of a Tanist node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Report {
    pub(crate) status: NodeStatus,
    pub(crate) at: Mono,
}

impl DataNode {
    /// Creates a node that has not been reached yet.
    pub(super) fn new(ix: NodeIx, addr: Addr, now: Mono) -> DataNode {
        DataNode {
            ix,
            addr,
            scope: Scope::default(),
            aliases: Vec::new(),
            run_id: None,
            run_since: now,
            confirmed_run: None,
            linked_run: None,
            confirmed_node: None,
            listed_as: None,
            is_tentative: false,
            foreign: None,
            run_with_id: None,
            removal_key: None,
            cmd: Link::new(now),
            sub: Subscription { link: Link::new(now), last_message: now, last_hello: now, has_state: false },
            detector: Detector::new(now),
            closures: Closures::None,
            heartbeat: Heartbeat::new(now),
            script: BusyScript::None,
            info: NodeInfo::unknown(),
            poll: InfoPoll { asked: now, is_due: true, answered: None, text: String::new() },
            report: None,
            status_asked: now,
            has_new_key: false,
            witness_reported: Mono::ZERO,
            fork: None,
            placement: Placement::new(now),
            may_take_over: true,
            is_outside_cache: false,
        }
    }

    /// Returns the last status, which may be that of an earlier run.
    pub(crate) fn last_status(&self) -> Option<&NodeStatus> {
        self.report.as_ref().map(|r| &r.status)
    }

    /// Returns the last status of its current run.
    pub(crate) fn status_of_run(&self) -> Option<&NodeStatus> {
        self.last_status().filter(|status| Some(status.run_id) == self.run_id)
    }

    /// Returns its connections.
    pub(crate) fn links(&self) -> [&Link; 3] {
        [&self.cmd, &self.sub.link, &self.heartbeat.link]
    }

    /// Returns whether it is a Tanist node.
    pub(crate) fn is_tanist(&self) -> bool {
        self.info.tanist_version.is_some()
    }

    /// Returns whether it is known to be a Redis or Valkey node.
    pub(crate) fn is_redis(&self) -> bool {
        self.poll.answered.is_some() && !self.is_tanist()
    }

    /// Returns whether a Tanist node is idle by its `INFO`: it has no role until one is assigned.
    pub(crate) fn is_idle(&self) -> bool {
        self.info.tanist_role == Some(NodeRole::Idle)
    }

    /// Returns whether its `INFO` names `other` as its primary.
    pub(crate) fn follows(&self, other: &DataNode) -> bool {
        self.info.primary.as_ref().is_some_and(|addr| other.is_at(addr))
    }

    /// Returns whether it is connected, executes our commands and is not down.
    pub(crate) fn is_reachable(&self) -> bool {
        self.cmd.is_usable() && !self.detector.down()
    }

    /// Returns whether its process is gone, so that its replicas receive nothing more from it.
    pub(crate) fn is_gone(&self) -> bool {
        self.detector.evidence() == Some(Evidence::Refused)
    }

    /// Returns whether it counts as down only because it has restarted, or has no role.
    pub(crate) fn has_returned(&self) -> bool {
        self.may_respond()
            && (self.is_idle() || matches!(self.detector.evidence(), Some(Evidence::Rebooted { .. })))
    }

    /// Returns whether a response can be expected. An idle or restarted primary counts as down but responds.
    pub(crate) fn may_respond(&self) -> bool {
        let speaks = matches!(
            self.detector.evidence(),
            Some(Evidence::Idle | Evidence::Replaced | Evidence::Rebooted { .. })
        );
        self.is_reachable() || (self.cmd.is_up() && speaks)
    }

    /// Returns the last status, if it arrived at `since` or later.
    pub(crate) fn report_since(&self, since: Mono) -> Option<&NodeStatus> {
        self.report.as_ref().filter(|r| r.at >= since).map(|r| &r.status)
    }
}
