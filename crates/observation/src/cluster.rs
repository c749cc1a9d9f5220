//! What a node reports about its cluster.

use tanist_types::SlotSet;

use crate::Map;

record! {
    /// The reply to `CLUSTER INFO`.
    ClusterInfo
    required {
        assigned_slots: u16 = "cluster_slots_assigned",
    }
    optional {
        /// counts the slots that a node of Tanist is handing over, taking over or emptying.
        moving_slots: usize = "cluster_slots_moving",
        /// counts the slots whose hand-over waits for the other shard.
        undecided_slots: usize = "cluster_slots_undecided",
    }
    flags {
        is_up = "cluster_state" == "ok",
        awaits_witness = "cluster_awaits_witness" == "1",
    }
    derived {
        /// The ids of the nodes of other shards that vote in its own, if it reports them.
        witnesses: Option<Vec<String>> =
            |fields| Ok(fields.get("cluster_witnesses").map(|ids| ids.split_terminator(',').map(str::to_owned).collect())),
    }
}

record! {
    /// An item of `CLUSTER GETSLOTMIGRATIONS`.
    MoveJob
    required {
        name: String = "name",
    }
    optional {
        target: String = "target_node",
        /// Valkey does not report it.
        moved_slots: usize = "moved_slots",
        message: String = "message",
    }
    flags {
        is_export = "operation" == "EXPORT",
        has_succeeded = "state" == "success",
        has_failed = "state" == "failed",
        is_cancelled = "state" == "cancelled",
    }
    derived {
        /// Its slots.
        slots: Option<SlotSet> =
            |fields| Ok(fields.get("slot_ranges").and_then(|ranges| SlotSet::parse(&ranges.replace(' ', ",")))),
    }
}

/// All that a node reports about its cluster.
#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    /// Its map.
    pub map: Map,
    /// Its summary.
    pub info: ClusterInfo,
    /// Its running moves to other shards.
    pub exports: Vec<MoveJob>,
}

impl MoveJob {
    /// Whether it has not ended.
    #[must_use]
    pub fn is_running(&self) -> bool {
        !(self.has_succeeded || self.has_failed || self.is_cancelled)
    }
}

impl ClusterState {
    /// Whether the node is moving slots.
    #[must_use]
    pub fn is_moving(&self) -> bool {
        self.info.moving_slots > Some(0) || !self.exports.is_empty()
    }

    /// Whether a hand-over of the node waits for the other shard.
    #[must_use]
    pub fn is_undecided(&self) -> bool {
        self.info.undecided_slots > Some(0)
    }
}
