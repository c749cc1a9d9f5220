//! The input of the page: the state of all members at one time.

use std::collections::BTreeMap;

use serde::Serialize;
use tanist_metrics::status::{GroupStatus, NodeStatus};
use tanist_metrics::{FailoverInfo, QuorumStatus};

/// The result of asking all members once.
#[derive(Clone, Debug, Default)]
pub(super) struct Observation {
    /// The group, or the shards.
    pub(super) groups: Vec<GroupStatus>,
    pub(super) health: Health,
    /// The nodes and sentinels that have replied, by their `address` in `groups`.
    pub(super) readings: BTreeMap<String, Reading>,
}

/// The findings of `tanist status`.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Health {
    pub(super) missing: Vec<String>,
    pub(super) warnings: Vec<String>,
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
            health: Health { missing: vec![trouble.clone()], warnings: Vec::new() },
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
    /// Reads the default sections of `INFO`, and the section `failovers`.
    pub(super) fn read<'i>(field: impl Fn(&str) -> Option<&'i str>) -> Reading {
        let number = |name: &str| field(name)?.parse::<u64>().ok();
        let is_primary =
            field("role") == Some("master") && field("tanist_role").is_none_or(|role| role == "primary");
        let guarantee = match QuorumStatus::read(&field) {
            Some(quorum) if quorum.has_single_copy() || quorum.members.len() == 1 => Guarantee::SingleCopy,
            Some(_) => Guarantee::QuorumCommit,
            None if field("min_slaves_good_slaves").is_some() => Guarantee::MinReplicas,
            None => Guarantee::Asynchronous,
        };
        let set_aside = || {
            Some(SetAside {
                files: number("tanist_set_aside_files")?,
                bytes: number("tanist_set_aside_bytes")?,
                dropped: number("tanist_set_aside_dropped")?,
                error: field("tanist_set_aside_error").map(str::to_owned),
            })
        };
        Reading {
            operations: number("instantaneous_ops_per_sec"),
            memory: number("used_memory"),
            max_memory: number("maxmemory").filter(|bytes| *bytes > 0),
            guarantee: is_primary.then_some(guarantee),
            set_aside: set_aside(),
            failovers: FailoverInfo::read(&field),
        }
    }
}
