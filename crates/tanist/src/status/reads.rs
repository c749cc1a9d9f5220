//! What the reads on the nodes of a deployment can return.

use serde::Serialize;
use tanist_advice::Deployment;
use tanist_config::choice::ReplicaReads;

/// What a read returns, from the weakest promise to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
enum Promise {
    /// An error, because the replica follows a node that cannot confirm reads.
    Refused,
    /// Old data, or writes that a failover then removes.
    Local,
    /// All that its primary has acknowledged, which a failover can still remove.
    Acknowledged,
    /// Old data, but nothing that can be lost.
    Committed,
    Linearizable,
}

/// The weakest promise of the primaries, and that of the replicas if there are any.
#[derive(Debug, Serialize)]
pub(super) struct Reads {
    primary: Promise,
    replicas: Option<Promise>,
}

impl Reads {
    /// Returns `None` if no node replies.
    pub(super) fn of(deployment: &Deployment) -> Option<Reads> {
        let running = || deployment.nodes.iter().filter_map(|node| Some((node, &node.state.as_ref()?.info)));
        let commits = running().map(|(_, info)| info.quorum_size > Some(0)).min()?;
        let primary = if commits { Promise::Linearizable } else { Promise::Acknowledged };
        let replicas =
            running().filter(|(node, _)| !node.is_primary).map(|(node, info)| match node.replica_reads() {
                ReplicaReads::Linearizable | ReplicaReads::Committed
                    if info.reads_unconfirmed.or(info.reads_overdue).is_some() =>
                {
                    Promise::Refused
                }
                ReplicaReads::Linearizable => primary,
                ReplicaReads::Committed if commits => Promise::Committed,
                _ => Promise::Local,
            });
        Some(Reads { primary, replicas: replicas.min() })
    }

    pub(super) fn text(&self) -> String {
        let words = |promise| match promise {
            Promise::Refused => "refused, because their primary cannot confirm them",
            Promise::Local => "can be old, or lost later",
            Promise::Acknowledged => "current except in a failover",
            Promise::Committed => "committed, but can be old",
            Promise::Linearizable => "linearizable",
        };
        match self.replicas {
            None => format!("reads: {}", words(self.primary)),
            Some(same) if same == self.primary => format!("reads: {} on all nodes", words(same)),
            Some(other) => format!("reads: {}; on replicas: {}", words(self.primary), words(other)),
        }
    }
}
