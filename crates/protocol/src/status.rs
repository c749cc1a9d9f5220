//! A node's state in its group: the reply to `TANIST STATUS` and `TANIST FENCE`, a map of strings.

use crate::{
    Address, AutoMembers, Identity, ListenerMove, Partner, Promise, Readiness, RemovalKey, Removals,
    Standing, SyncRefusal,
};
use std::time::Duration;
use tanist_resp::{Reply, Value};
use tanist_types::{BootCount, Epoch, Incarnation, LogEnd, LogPos, NodeId, ReplId, RunId, WitnessId};

words! {
    /// The role of a node.
    NodeRole {
        Primary = "primary",
        Replica = "replica",
        /// It has no role until one is assigned.
        Idle = "idle",
        /// It is a replica in a full resync.
        Loading = "loading",
    }
}

words! {
    /// The state of a node's link to its primary.
    LinkState { Up = "up", Down = "down", None = "none", }
}

words! {
    /// Whether a node can write its files, from the best to the worst.
    #[derive(PartialOrd, Ord, Default)]
    DiskCondition {
        #[default]
        Working = "ok",
        /// A write has failed a short time ago.
        Recovered = "recovered",
        /// A write or a sync has been running for seconds, or the syncs stay slow.
        Slow = "slow",
        /// The node can still promise epochs and acknowledge entries.
        SnapshotFailed = "snapshot-failed",
        AppendOnlyFailed = "append-only-failed",
        /// Also stands for an unknown word.
        StateFailed = "state-failed",
    }
}

impl DiskCondition {
    /// Returns what is wrong with the node's disk now, for a status page.
    #[must_use]
    pub fn fault(self) -> Option<&'static str> {
        match self {
            DiskCondition::Working | DiskCondition::Recovered => None,
            DiskCondition::Slow => Some("its disk is slow or hangs"),
            _ => Some("its disk is full or has failed"),
        }
    }
}

/// The state of a node.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct NodeStatus {
    pub node_id: NodeId,
    pub run_id: RunId,
    pub boot: BootCount,
    /// Name of its group; empty if it was never in one.
    pub group: String,
    pub role: NodeRole,
    pub promised: Promise,
    /// The highest epoch in which it followed a stream or was the primary.
    pub accepted: Epoch,
    /// The end of its log.
    pub log_end: LogEnd,
    /// Any log that reaches this position contains everything that the node acknowledged.
    pub floor: Option<LogEnd>,
    /// Whether its log may be counted in an election.
    pub voting: bool,
    /// Epoch in which it has been primary without interruption.
    pub ex_primary: Option<Epoch>,
    /// The replication id of its last entry.
    pub history: Option<ReplId>,
    /// The earlier replication ids of its log in the same epoch, and where each ends. A primary that resumes by itself begins
    /// a new one. A node that has accepted no epoch lists all of them, because it may have lost its state file (B10).
    pub earlier: Vec<(ReplId, LogPos)>,
    pub link: LinkState,
    pub primary: Option<Address>,
    /// The time since it has last received something from that primary, while the link is up.
    pub heard: Option<Duration>,
    pub priority: u32,
    /// Whether it applies the majority policy.
    pub majority: bool,
    /// The members of the group at the end of its log, if it uses quorum commit.
    pub members: Option<Vec<NodeId>>,
    /// The witnesses in that list. Together they count as one more member.
    pub witnesses: Vec<WitnessId>,
    /// The member that is not in sync by that list.
    pub dropped: Option<NodeId>,
    /// As the primary it has witnesses, or wants some.
    pub seeks_witnesses: bool,
    /// Whether its group uses quorum commit, even if it has lost its log.
    pub quorum_commit: bool,
    /// Set with `quorum-commit auto`.
    pub auto: Option<AutoMembers>,
    /// The replica that `FAILOVER` has named for the switchover that it requests.
    pub successor: Option<NodeId>,
    /// As the primary it has lost the majority of the members.
    pub is_isolated: bool,
    /// The last processes of the members that it has recorded.
    pub processes: Vec<Incarnation>,
    /// As the primary it requests a switchover.
    pub requests_handover: bool,
    /// That switchover may be to a replica that takes over only on request.
    pub accepts_passive: bool,
    /// Why it refuses to copy the node at the address of its primary.
    pub sync_refusal: Option<SyncRefusal>,
    pub identity: Option<Identity>,
    /// Its replicas before it restarted, while it has no role.
    pub former_replicas: Vec<Address>,
    /// ID8: its partners before it restarted, until it has a primary or is one. Empty with quorum commit.
    pub partners: Vec<Partner>,
    /// It has no persistence.
    pub is_volatile: bool,
    /// The condition of its disk.
    pub disk: DiskCondition,
    /// It refuses writes because of its disk.
    pub is_misconf: bool,
    /// PA4: as the primary, the members whose disks are much slower than those of the majority. If it lists itself, it
    /// requests a switchover to one that it does not list.
    pub slow_disks: Vec<NodeId>,
    /// The members that its group has removed.
    pub removals: Removals,
    /// Only a client that may remove the node gets this.
    pub removal_key: Option<RemovalKey>,
    /// Set if the listener that has accepted this connection was replaced.
    pub moved: Option<ListenerMove>,
    pub standing: Standing,
    pub readiness: Readiness,
}

impl NodeStatus {
    /// Returns whether this replica is no member of a list that will take it. Otherwise it is a member or a spare, or `auto` may
    /// find it unfit.
    #[must_use]
    pub fn is_needed_as_member(&self) -> bool {
        let has_room = |list: &Vec<NodeId>| !list.contains(&self.node_id) && !crate::is_full_list(list.len());
        self.auto.is_none() && self.members.as_ref().is_some_and(has_room)
    }

    /// Returns whether the node fails to write its append-only file or its state file.
    #[must_use]
    pub fn cannot_save(&self) -> bool {
        self.disk >= DiskCondition::AppendOnlyFailed
    }

    /// WI1: returns whether these members are a majority of its list, with or without the witnesses. Returns false without
    /// quorum commit.
    #[must_use]
    pub fn is_majority(&self, members: usize, with_witnesses: bool) -> bool {
        let witnesses = usize::from(!self.witnesses.is_empty());
        let all = self.members.as_ref().map(|members| members.len() + witnesses);
        all.is_some_and(|all| members + witnesses * usize::from(with_witnesses) > all / 2)
    }

    /// Whether its log is longer than that of `other`, and contains it.
    #[must_use]
    pub fn continues(&self, other: &NodeStatus) -> bool {
        let mut ends = self.earlier.iter().copied().chain(self.history.map(|id| (id, self.log_end.pos)));
        self.log_end > other.log_end
            && ends.any(|(id, end)| Some(id) == other.history && other.log_end.pos <= end)
    }

    /// F5: whether this reply to a fence counts for no majority. A node that has not received the policy yet replies
    /// although its promise is not durable.
    #[must_use]
    pub fn has_unsaved_promise(&self) -> bool {
        !self.majority && self.cannot_save()
    }

    /// Writes the reply. A missing number is `-1`, a missing text is empty.
    pub fn write(&self, reply: &mut Reply<'_>) {
        let flag = |is_set: bool| text(u8::from(is_set));
        let earlier: Vec<String> = self.earlier.iter().map(|(id, end)| format!("{id}:{end}")).collect();
        let fields = [
            ("node-id", text(self.node_id)),
            ("run-id", text(self.run_id)),
            ("boot", text(self.boot.0)),
            ("group", text(&self.group)),
            ("role", text(self.role.word())),
            ("promised-epoch", text(self.promised.epoch)),
            ("promised-leader", self.promised.leader.map_or(text(""), text)),
            ("accepted-epoch", text(self.accepted)),
            ("last-epoch", text(self.log_end.epoch)),
            ("offset", text(self.log_end.pos)),
            ("floor-epoch", self.floor.map_or(text(-1), |floor| text(floor.epoch))),
            ("floor-offset", self.floor.map_or(text(-1), |floor| text(floor.pos))),
            ("voting", flag(self.voting)),
            ("ex-primary-epoch", self.ex_primary.map_or(text(-1), text)),
            ("replid", self.history.and_then(text)),
            ("link", text(self.link.word())),
            ("primary-host", text(self.primary.as_ref().map_or("", |primary| &primary.host))),
            ("primary-port", text(self.primary.as_ref().map_or(0, |primary| primary.port))),
            ("priority", text(self.priority)),
            ("majority", flag(self.majority)),
            ("members", list(self.members.as_deref().unwrap_or_default())),
            ("quorum-commit", flag(self.quorum_commit)),
            ("isolated", flag(self.is_isolated)),
            ("processes", list(&self.processes)),
            ("handover", flag(self.requests_handover)),
            ("foreign-primary", flag(self.sync_refusal == Some(SyncRefusal::Foreign))),
            ("restored", flag(self.standing == Standing::Restored)),
            ("disk", text(self.disk.word())),
            ("misconf", flag(self.is_misconf)),
            ("newcomer", flag(self.standing.is_blank())),
            ("starting", flag(self.readiness.is_loading())),
            ("incomplete", flag(self.readiness.lacks_data())),
            ("outdated", flag(self.standing.is_behind())),
            ("heard-ms", self.heard.map(|time| time.as_millis()).and_then(text)),
            ("witnesses", list(&self.witnesses).filter(|ids| !ids.is_empty())),
            ("earlier-replids", list(&earlier).filter(|ids| !ids.is_empty())),
            ("auto", self.auto.as_ref().and_then(text)),
            ("successor", self.successor.and_then(text)),
            ("dropped", self.dropped.and_then(text)),
            ("seeks-witnesses", flag(true).filter(|_| self.seeks_witnesses)),
            ("identity", self.identity.and_then(text)),
            (
                "objection",
                self.sync_refusal
                    .filter(|why| *why != SyncRefusal::Foreign)
                    .map(SyncRefusal::word)
                    .and_then(text),
            ),
            ("lapsed", flag(true).filter(|_| self.standing == Standing::RestoreExpired)),
            ("former-replicas", list(&self.former_replicas).filter(|all| !all.is_empty())),
            ("partners", list(&self.partners).filter(|all| !all.is_empty())),
            ("accepts-passive", flag(true).filter(|_| self.accepts_passive)),
            ("volatile", flag(true).filter(|_| self.is_volatile)),
            ("removals", text(&self.removals).filter(|all| !all.is_empty())),
            ("removal-key", self.removal_key.and_then(text)),
            ("moved", self.moved.and_then(text)),
            ("slow-disks", list(&self.slow_disks).filter(|ids| !ids.is_empty())),
        ];
        let present = || fields.iter().filter_map(|(name, value)| Some([*name, value.as_deref()?]));
        reply.map(present().count());
        present().flatten().for_each(|word| reply.bulk(word.as_bytes()));
    }

    /// Parses the reply. Returns `None` if a required field is missing or invalid.
    #[must_use]
    pub fn parse(reply: &Value) -> Option<NodeStatus> {
        let text = |name: &str| reply.field(name).and_then(Value::as_str);
        let number = |name: &str| match reply.field(name)? {
            Value::Int(n) => u64::try_from(*n).ok(),
            other => other.as_str()?.parse().ok(),
        };
        let flag = |name: &str| number(name) == Some(1);
        let list = |name: &str| text(name).unwrap_or_default().split('+');
        let leader = text("promised-leader").and_then(|id| id.parse().ok());
        let floor_pos = LogPos(number("floor-offset").unwrap_or(u64::MAX));
        let host = text("primary-host").filter(|host| !host.is_empty());
        let port = number("primary-port").and_then(|port| u16::try_from(port).ok()).filter(|port| *port != 0);
        Some(NodeStatus {
            node_id: text("node-id")?.parse().ok()?,
            run_id: text("run-id")?.parse().ok()?,
            boot: BootCount(number("boot").unwrap_or(0)),
            group: text("group").unwrap_or_default().to_owned(),
            role: NodeRole::parse(text("role")?)?,
            promised: Promise { epoch: Epoch(number("promised-epoch")?), leader },
            accepted: Epoch(number("accepted-epoch")?),
            log_end: LogEnd { epoch: Epoch(number("last-epoch")?), pos: LogPos(number("offset")?) },
            floor: number("floor-epoch").map(|epoch| LogEnd { epoch: Epoch(epoch), pos: floor_pos }),
            voting: number("voting")? == 1,
            ex_primary: number("ex-primary-epoch").map(Epoch),
            history: text("replid").and_then(|id| id.parse().ok()),
            earlier: list("earlier-replids")
                .filter_map(|part| part.split_once(':'))
                .filter_map(|(id, end)| Some((id.parse().ok()?, LogPos(end.parse().ok()?))))
                .collect(),
            link: text("link").and_then(LinkState::parse).unwrap_or(LinkState::None),
            primary: host.zip(port).map(|(host, port)| Address { host: host.to_owned(), port }),
            heard: number("heard-ms").map(Duration::from_millis),
            priority: number("priority").and_then(|n| u32::try_from(n).ok()).unwrap_or(100),
            majority: flag("majority"),
            members: list("members").map(|id| id.parse().ok()).collect(),
            witnesses: list("witnesses").filter_map(|id| id.parse().ok()).collect(),
            dropped: text("dropped").and_then(|id| id.parse().ok()),
            auto: text("auto").and_then(AutoMembers::parse),
            successor: text("successor").and_then(|id| id.parse().ok()),
            seeks_witnesses: flag("seeks-witnesses"),
            quorum_commit: flag("quorum-commit"),
            is_isolated: flag("isolated"),
            processes: list("processes").filter_map(Incarnation::parse).collect(),
            requests_handover: flag("handover"),
            accepts_passive: flag("accepts-passive"),
            sync_refusal: text("objection")
                .and_then(SyncRefusal::parse)
                .or(flag("foreign-primary").then_some(SyncRefusal::Foreign)),
            identity: text("identity").and_then(Identity::parse),
            former_replicas: list("former-replicas")
                .filter_map(|at| at.rsplit_once(':'))
                .filter_map(|(host, port)| Address::from_fields(host, port))
                .collect(),
            partners: list("partners").filter_map(Partner::parse).collect(),
            is_volatile: flag("volatile"),

            disk: text("disk").map_or(DiskCondition::Working, |word| {
                DiskCondition::parse(word).unwrap_or(DiskCondition::StateFailed)
            }),
            is_misconf: flag("misconf"),
            slow_disks: list("slow-disks").filter_map(|id| id.parse().ok()).collect(),
            removals: Removals::parse(text("removals").unwrap_or_default()),
            removal_key: text("removal-key").and_then(RemovalKey::parse),
            moved: text("moved").and_then(ListenerMove::parse),
            standing: match flag("restored") {
                true => Standing::Restored,
                false if flag("lapsed") => Standing::RestoreExpired,
                false => Standing::with_defects(flag("newcomer"), flag("outdated")),
            },
            readiness: Readiness::new(flag("starting"), flag("incomplete")),
        })
    }
}

/// Returns the value of a field that is always sent.
fn text(value: impl ToString) -> Option<String> {
    Some(value.to_string())
}

fn list(items: &[impl ToString]) -> Option<String> {
    Some(items.iter().map(ToString::to_string).collect::<Vec<_>>().join("+"))
}
