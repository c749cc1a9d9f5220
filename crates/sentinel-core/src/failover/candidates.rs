//! The inputs of the choice of a primary: the nodes that have replied, and what else the leader has recorded.

use super::witnesses::Witnesses;
use crate::group::NodeIx;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use tanist_protocol::{Identity, NodeStatus, PickPolicy, Standing};

/// A node that replied.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate<'a> {
    pub(super) ix: NodeIx,
    pub(super) status: &'a NodeStatus,
}

impl<'a> Candidate<'a> {
    pub(super) fn new(ix: NodeIx, status: &'a NodeStatus) -> Candidate<'a> {
        Candidate { ix, status }
    }

    /// Returns the rank, as in Redis: not excluded by priority 0, priority, most data, lowest id. Among nodes
    /// with the same data, one whose disk has failed comes last.
    pub(super) fn order(&self, preferred: Option<NodeIx>) -> impl Ord + use<> {
        let s = self.status;
        let data = (Reverse(s.log_end), s.cannot_save());
        (preferred != Some(self.ix), s.priority == 0, s.priority, data, s.run_id, s.node_id)
    }
}

/// What a choice depends on besides the replies.
#[derive(Clone, Debug)]
pub(super) struct Rules<'a> {
    pub(super) policy: PickPolicy,
    /// The majority of the nodes in a group without quorum commit.
    pub(super) quorum: usize,
    /// Whether every node of the group has replied.
    pub(super) is_complete: bool,
    /// The last reports of the nodes that have not.
    pub(super) absent: Vec<&'a NodeStatus>,
    pub(super) witnesses: Witnesses<'a>,
    /// The primary that is being replaced.
    pub(super) primary: Option<NodeIx>,
    /// The identity that the leader has stored.
    pub(super) identity: Option<Identity>,
    /// The nodes that count, but are chosen only for data that the others lack.
    pub(super) barred: Vec<NodeIx>,
}

impl Rules<'_> {
    /// The rules if nothing is known but the replies.
    pub(super) fn new(policy: PickPolicy, quorum: usize) -> Self {
        Rules {
            policy,
            quorum,
            is_complete: true,
            absent: Vec::new(),
            witnesses: Witnesses::Replied(&[]),
            primary: None,
            identity: None,
            barred: Vec::new(),
        }
    }

    /// B7, B9: whether a node may be chosen without an operator. One that lacks data would erase that of a node which has not
    /// replied, and a restarted primary that of a replica which this sentinel may not even list.
    pub(super) fn admits(&self, candidate: &Candidate<'_>) -> bool {
        let status = candidate.status;
        let has_standing = match status.standing {
            Standing::Regular | Standing::Restored | Standing::Lapsed => true,
            Standing::Behind | Standing::Blank | Standing::Damaged => self.is_complete,
        };
        has_standing
            && (status.voting || !status.readiness.lacks_data())
            && !self.barred.contains(&candidate.ix)
    }
}

/// The nodes that have replied to a fence.
pub(super) fn candidates(answers: &BTreeMap<NodeIx, Option<NodeStatus>>) -> Vec<Candidate<'_>> {
    answers.iter().filter_map(|(ix, answer)| Some(Candidate::new(*ix, answer.as_ref()?))).collect()
}
