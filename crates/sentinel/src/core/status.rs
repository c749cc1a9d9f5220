//! Data of Tanist nodes beyond `INFO`: replies to `TANIST STATUS` and `TANIST FENCE`, and pushes on the
//! channel `__tanist__:state`.

use super::addr::Addr;
use tanist_resp::Value;
use tanist_types::{BootCount, Epoch, LogPos, NodeId, RunId, Sighting};

/// Channel on which Tanist nodes publish changes of their state.
pub(crate) const STATE_CHANNEL: &str = "__tanist__:state";

/// End of a log. Logs are compared by the epoch of their last entry, then by length.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct LogEnd {
    pub(crate) epoch: Epoch,
    pub(crate) offset: LogPos,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NodeRole {
    Primary,
    Replica,
    /// No role until one is assigned.
    Idle,
    Loading,
}

/// State of a replica's link to its primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LinkWord {
    Up,
    Down,
    None,
}

/// State of a node's disk, from the best to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum DiskState {
    #[default]
    Working,
    /// It has failed a short time ago.
    Recovered,
    /// Snapshots fail. The node can still promise epochs and acknowledge entries.
    SnapshotFailed,
    /// The append-only file or the state file fails.
    Failed,
}

/// Reply to `STATUS` and `FENCE`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct NodeStatus {
    pub(crate) node_id: NodeId,
    pub(crate) run_id: RunId,
    /// Name of its group; empty if it was never in one.
    pub(crate) group: String,
    pub(crate) role: NodeRole,
    pub(crate) promised: Epoch,
    /// The sentinel that it has promised this epoch to; `None` if it got the epoch from a primary.
    pub(crate) promised_leader: Option<RunId>,
    pub(crate) accepted: Epoch,
    pub(crate) key: LogEnd,
    /// Any log that reaches this position contains everything that the node acknowledged.
    pub(crate) floor: Option<LogEnd>,
    pub(crate) voting: bool,
    /// Epoch in which it has been primary without interruption.
    pub(crate) ex_primary: Option<Epoch>,
    pub(crate) config_version: u64,
    pub(crate) link: LinkWord,
    pub(crate) primary: Option<Addr>,
    pub(crate) priority: u32,
    /// Whether it applies the majority policy; `None` for older versions.
    pub(crate) majority: Option<bool>,
    /// The members of the group at the end of its log, if it uses quorum commit.
    pub(crate) members: Option<Vec<NodeId>>,
    /// Whether its group uses quorum commit, even if it has lost its log.
    pub(crate) quorum_commit: bool,
    /// As the primary it has lost the majority of the members.
    pub(crate) is_isolated: bool,
    /// As the primary it requests a switchover.
    pub(crate) requests_handover: bool,
    /// The state of its disk; `None` for older versions.
    pub(crate) disk: Option<DiskState>,
    /// It refuses writes because of its disk.
    pub(crate) is_misconf: bool,
    /// As a replica it has found a node of another group at the address of its primary.
    pub(crate) has_foreign_primary: bool,
    /// An operator has restored a backup on it, which no replica has copied yet.
    pub(crate) is_restored: bool,
    /// Number of its starts.
    pub(crate) boot: BootCount,
    /// The last processes of the members that it has recorded.
    pub(crate) processes: Vec<Sighting>,
}

impl NodeStatus {
    /// Parses the reply. Returns `None` if a required field is missing or invalid.
    pub(crate) fn parse(reply: &Value) -> Option<NodeStatus> {
        let text = |name: &str| reply.field(name).and_then(Value::as_str);
        let number = |name: &str| reply.field(name).and_then(unsigned);
        Some(NodeStatus {
            node_id: text("node-id")?.parse().ok()?,
            run_id: text("run-id")?.parse().ok()?,
            group: text("group").unwrap_or_default().to_owned(),
            role: parse_role(text("role")?)?,
            promised: Epoch(number("promised-epoch")?),
            promised_leader: text("promised-leader").and_then(|id| id.parse().ok()),
            accepted: Epoch(number("accepted-epoch")?),
            key: LogEnd { epoch: Epoch(number("last-epoch")?), offset: LogPos(number("offset")?) },
            floor: number("floor-epoch").map(|e| LogEnd {
                epoch: Epoch(e),
                offset: LogPos(number("floor-offset").unwrap_or(u64::MAX)),
            }),
            voting: number("voting")? == 1,
            ex_primary: number("ex-primary-epoch").map(Epoch),
            config_version: number("config-version").unwrap_or(0),
            link: text("link").map_or(LinkWord::None, parse_link),
            primary: parse_primary(text("primary-host"), number("primary-port")),
            priority: number("priority").and_then(|n| u32::try_from(n).ok()).unwrap_or(100),
            majority: number("majority").map(|n| n == 1),
            members: text("members").and_then(parse_members),
            // Older versions send only the members.
            quorum_commit: number("quorum-commit") == Some(1)
                || text("members").is_some_and(|ids| !ids.is_empty()),
            is_isolated: number("isolated") == Some(1),
            requests_handover: number("handover") == Some(1),
            disk: text("disk").map(parse_disk),
            is_misconf: number("misconf") == Some(1),
            has_foreign_primary: number("foreign-primary") == Some(1),
            is_restored: number("restored") == Some(1),
            boot: BootCount(number("boot").unwrap_or(0)),
            processes: text("processes").unwrap_or_default().split('+').filter_map(Sighting::parse).collect(),
        })
    }

    /// Returns whether this node's records show that `other` runs with a copy of a member's files (rule B4).
    pub(crate) fn rules_out(&self, other: &NodeStatus) -> bool {
        let process =
            Sighting { node: other.node_id, boot: other.boot, run: other.run_id, epoch: other.accepted };
        self.processes.iter().any(|known| known.rules_out(&process))
    }

    /// Returns the position that another log must reach to contain everything that this node acknowledged.
    pub(crate) fn needs(&self) -> LogEnd {
        self.floor.map_or(self.key, |f| f.max(self.key))
    }

    /// Returns whether this node's log contains everything that `other` acknowledged (rules S1, X1, X3).
    pub(crate) fn dominates(&self, other: &NodeStatus) -> bool {
        self.key >= other.needs()
            || (self.ex_primary.is_some_and(|e| other.needs().epoch <= e) && self.key >= other.key)
    }
}

/// Returns a non-negative number; `None` for `-1`, which means that there is no value.
fn unsigned(v: &Value) -> Option<u64> {
    match v {
        Value::Int(n) => u64::try_from(*n).ok(),
        other => other.as_str()?.parse().ok(),
    }
}

fn parse_role(word: &str) -> Option<NodeRole> {
    match word {
        "primary" => Some(NodeRole::Primary),
        "replica" => Some(NodeRole::Replica),
        "idle" => Some(NodeRole::Idle),
        "loading" => Some(NodeRole::Loading),
        _ => None,
    }
}

fn parse_disk(word: &str) -> DiskState {
    match word {
        "ok" => DiskState::Working,
        "recovered" => DiskState::Recovered,
        "snapshot-failed" => DiskState::SnapshotFailed,
        _ => DiskState::Failed,
    }
}

fn parse_link(word: &str) -> LinkWord {
    match word {
        "up" => LinkWord::Up,
        "down" => LinkWord::Down,
        _ => LinkWord::None,
    }
}

/// Parses ids that are separated by `+`. Empty without quorum commit.
fn parse_members(text: &str) -> Option<Vec<NodeId>> {
    text.split('+').map(|id| id.parse().ok()).collect()
}

fn parse_primary(host: Option<&str>, port: Option<u64>) -> Option<Addr> {
    let (host, port) = (host?, u16::try_from(port?).ok()?);
    (!host.is_empty() && port != 0).then(|| Addr::new(host, port))
}

/// Reason for a pushed state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PushKind {
    /// The target of a switchover has received everything.
    CaughtUp,
    /// Its list of replicas changed.
    Replicas,
    /// Its role, link or run changed.
    Other,
}

/// Returns the reason of a push; `None` if the message is not one.
pub(crate) fn parse_push(payload: &[u8]) -> Option<PushKind> {
    let text = std::str::from_utf8(payload).ok()?;
    let event = text.split_ascii_whitespace().find_map(|f| f.strip_prefix("event="))?;
    Some(match event {
        "caught-up" => PushKind::CaughtUp,
        "replica-joined" | "replica-left" => PushKind::Replicas,
        _ => PushKind::Other,
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use tanist_types::Rng;

    pub(crate) fn status(seed: u64, epoch: u64, offset: u64) -> NodeStatus {
        let mut rng = Rng::from_seed(seed);
        NodeStatus {
            node_id: NodeId::random(&mut rng),
            run_id: RunId::random(&mut rng),
            group: "mymaster".to_owned(),
            role: NodeRole::Replica,
            promised: Epoch(epoch),
            promised_leader: None,
            accepted: Epoch(epoch),
            key: LogEnd { epoch: Epoch(epoch), offset: LogPos(offset) },
            floor: None,
            voting: true,
            ex_primary: None,
            config_version: 0,
            link: LinkWord::Down,
            primary: None,
            priority: 100,
            majority: None,
            members: None,
            quorum_commit: false,
            is_isolated: false,
            requests_handover: false,
            disk: None,
            is_misconf: false,
            has_foreign_primary: false,
            is_restored: false,
            boot: BootCount(1),
            processes: Vec::new(),
        }
    }

    #[test]
    fn later_epoch_beats_a_longer_log() {
        assert!(status(1, 2, 10).dominates(&status(2, 1, 500)));
        assert!(!status(2, 1, 500).dominates(&status(1, 2, 10)));
        assert!(status(1, 2, 10).dominates(&status(2, 2, 10)));
    }

    #[test]
    fn floor_raises_the_required_position() {
        let mut reborn = status(2, 1, 0);
        reborn.voting = false;
        reborn.floor = Some(LogEnd { epoch: Epoch(1), offset: LogPos(u64::MAX) });
        assert!(!status(1, 1, 500).dominates(&reborn));
        assert!(
            status(1, 2, 1).dominates(&reborn),
            "a log with a later epoch contains all of the earlier one"
        );
        let mut ex = status(3, 1, 500);
        ex.ex_primary = Some(Epoch(1));
        assert!(
            ex.dominates(&reborn),
            "the uninterrupted primary of that epoch has everything acknowledged in it"
        );
    }

    #[test]
    fn push_reason_is_parsed() {
        assert_eq!(parse_push(b"node=x run=y role=primary event=caught-up"), Some(PushKind::CaughtUp));
        assert_eq!(parse_push(b"event=role node=x"), Some(PushKind::Other));
        assert_eq!(parse_push(b"hello"), None);
        assert_eq!(parse_push(b"\xff"), None);
    }

    #[test]
    fn status_without_required_fields_is_rejected() {
        assert_eq!(NodeStatus::parse(&Value::Int(3)), None);
        assert_eq!(
            NodeStatus::parse(&Value::Array(vec![Value::Bulk(b"role".to_vec()), Value::Int(1)])),
            None
        );
    }
}
