//! The input of the page: the state of all members at one time.

use std::collections::BTreeMap;

use serde::Serialize;
use tanist_advice::health::Health;
use tanist_observation::Info;
use tanist_protocol::report::{FailoverInfo, GroupStatus, NodeStatus};

/// The result of asking all members once.
#[derive(Clone, Debug, Default)]
pub(super) struct Observation {
    /// The group, or the shards.
    pub(super) groups: Vec<GroupStatus>,
    pub(super) health: Health,
    /// The nodes and sentinels that have replied, by their `address` in `groups`.
    pub(super) readings: BTreeMap<String, Reading>,
}

/// The part of a member's `INFO` that the page uses. A value is `None` if the member does not report it.
#[derive(Clone, Debug, Default)]
pub(super) struct Reading {
    /// Commands per second.
    pub(super) operations: Option<u64>,
    /// Bytes in use.
    pub(super) memory: Option<u64>,
    pub(super) max_memory: Option<u64>,
    /// Only a primary has one.
    pub(super) guarantee: Option<Guarantee>,
    pub(super) set_aside: Option<SetAside>,
    pub(super) failovers: FailoverInfo,
}

/// The condition on which a primary acknowledges a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Guarantee {
    Asynchronous,
    MinReplicas,
    QuorumCommit,
    /// Quorum commit that needs no other node at present.
    SingleCopy,
}

/// The files with data that a new primary lacked.
#[derive(Clone, Debug, Serialize)]
pub(super) struct SetAside {
    files: u64,
    bytes: u64,
    /// Number of full resyncs that have removed such data without a file.
    dropped: u64,
    /// Why the node cannot write a file.
    error: Option<String>,
}

impl Observation {
    /// Describes a group or cluster of which no member could be asked.
    pub(super) fn failed(name: String, trouble: String) -> Observation {
        Observation {
            health: Health { missing: vec![trouble.clone()], ..Health::default() },
            groups: vec![GroupStatus { name, trouble, ..GroupStatus::default() }],
            readings: BTreeMap::new(),
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.nodes().next().is_none()
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = &NodeStatus> {
        self.groups.iter().flat_map(|group| &group.nodes)
    }

    /// Returns the address of the node that acts as the primary of a group, and its guarantee, if exactly one does.
    pub(super) fn primary<'g>(&self, group: &'g GroupStatus) -> Option<(&'g str, Guarantee)> {
        let nodes = group.nodes.iter();
        let mut primaries =
            nodes.filter_map(|node| Some((&*node.address, self.readings.get(&node.address)?.guarantee?)));
        primaries.next().filter(|_| primaries.next().is_none())
    }
}

impl Reading {
    /// `info` is `None` for a sentinel.
    pub(super) fn of(info: Option<&Info>, failovers: FailoverInfo) -> Reading {
        let Some(info) = info else { return Reading { failovers, ..Reading::default() } };
        let guarantee = match &info.quorum {
            Some(quorum) if quorum.has_single_copy() || quorum.members.len() == 1 => Guarantee::SingleCopy,
            Some(_) => Guarantee::QuorumCommit,
            None if info.good_replicas.is_some() => Guarantee::MinReplicas,
            None => Guarantee::Asynchronous,
        };
        let set_aside = || {
            let (files, bytes, dropped) =
                (info.set_aside_files?, info.set_aside_bytes?, info.set_aside_dropped?);
            Some(SetAside { files, bytes, dropped, error: info.set_aside_error.clone() })
        };
        Reading {
            operations: info.operations_per_second,
            memory: Some(info.used_memory),
            max_memory: Some(info.max_memory).filter(|bytes| *bytes > 0),
            guarantee: info.is_primary().then_some(guarantee),
            set_aside: set_aside(),
            failovers,
        }
    }
}
