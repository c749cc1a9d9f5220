//! B10: finds a node that has lost its state file, and has more of the group's log than the node that would be promoted.
//!
//! Such a node is a newcomer, and may have lowered the epochs of its log. Only its replication ids show where the log is from.

use super::candidates::Candidate;
use tanist_protocol::{NodeRole, NodeStatus, Standing};
use tanist_types::{Epoch, ReplId};

/// Which logs count as more.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Evidence {
    /// Those that contain the other one.
    Contains,
    /// Also longer ones that have left it for a later primary, as after a failover. The other log then ends with entries that
    /// the failover has discarded.
    Succeeds,
}

/// Returns the node to promote instead of `chosen`, if there is one.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(super) fn with_more_data<'a>(
    answers: &[Candidate<'a>],
    chosen: &NodeStatus,
    evidence: impl Fn(&NodeStatus) -> Evidence,
) -> Option<Candidate<'a>> {
    let has_more = |s: &NodeStatus| {
        let is_passed_over = s.standing.is_blank() || s.log_end.epoch < chosen.log_end.epoch;
        let is_ready = s.role != NodeRole::Loading && !s.readiness.is_loading() && s.priority != 0;
        // A full resync from Redis or Valkey also leaves a log without epochs.
        let lacks_epochs =
            s.accepted == Epoch::ZERO || s.log_end.epoch == Epoch::ZERO && s.history == chosen.history;
        lacks_epochs && is_passed_over && is_ready && exceeds(s, chosen, evidence(s))
    };
    let better = answers.iter().filter(|c| chosen.standing != Standing::Restored && has_more(c.status));
    better.max_by_key(|c| c.status.log_end.pos).copied()
}

fn exceeds(node: &NodeStatus, other: &NodeStatus, evidence: Evidence) -> bool {
    let end = other.log_end.pos;
    // A restart can begin an id under which nothing is written.
    let is_last = |id: ReplId| other.history == Some(id) || other.earlier.contains(&(id, end));
    // The later entries of a node that has been a primary since its start are its own.
    let succeeds = evidence == Evidence::Succeeds && node.ex_primary.is_none();
    node.log_end.pos > end
        && (node.history.is_some_and(is_last)
            || node.earlier.iter().any(|(id, left_at)| is_last(*id) && (succeeds || *left_at >= end)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failover::compare::tests::status;
    use crate::group::NodeIx;
    use tanist_types::{LogPos, Rng};

    /// A node whose log has these ids, each with its end.
    fn with_log(epoch: u64, segments: &[(u64, u64)]) -> NodeStatus {
        let segment = |&(id, end): &(u64, u64)| (ReplId::random(&mut Rng::from_seed(id)), LogPos(end));
        let mut earlier: Vec<_> = segments.iter().map(segment).collect();
        let (id, end) = earlier.pop().unwrap();
        NodeStatus {
            earlier,
            history: Some(id),
            standing: Standing::with_defects(epoch == 0, false),
            ..status(end.0, epoch, end.0)
        }
    }

    fn wins(node: &NodeStatus, chosen: &NodeStatus, evidence: Evidence) -> bool {
        with_more_data(&[Candidate::new(NodeIx(0), node)], chosen, |_| evidence).is_some()
    }

    #[test]
    fn longer_copy_from_redis_wins_against_an_epoch_of_the_same_log() {
        let copy = NodeStatus { accepted: Epoch(2), standing: Standing::Regular, ..with_log(0, &[(1, 90)]) };
        let outcomes = [1, 2].map(|id| wins(&copy, &with_log(2, &[(id, 50)]), Evidence::Contains));
        assert_eq!(outcomes, [true, false]);
    }

    #[test]
    fn only_a_longer_log_of_the_same_history_wins() {
        for (node, chosen, expected) in [
            (&[(1, 90)][..], &[(1, 50)][..], [true, true]),
            (&[(1, 50), (2, 90)], &[(1, 50)], [true, true]),
            (&[(1, 90)], &[(1, 50), (3, 50)], [true, true]),
            (&[(1, 40), (2, 90)], &[(1, 50)], [false, true]),
            (&[(1, 90)], &[(1, 50), (3, 60)], [false, false]),
            (&[(1, 50)], &[(1, 50)], [false, false]),
            (&[(2, 90)], &[(1, 50)], [false, false]),
        ] {
            let (node, chosen) = (with_log(0, node), with_log(2, chosen));
            let results = [Evidence::Contains, Evidence::Succeeds].map(|e| wins(&node, &chosen, e));
            assert_eq!(results, expected, "{node:?} {chosen:?}");
        }
    }

    #[test]
    fn old_backup_with_writes_of_its_own_loses_and_so_does_any_log_to_a_restore() {
        let chosen = with_log(2, &[(1, 50)]);
        let backup = NodeStatus { ex_primary: Some(Epoch::ZERO), ..with_log(0, &[(1, 10), (2, 90)]) };
        assert!(!wins(&backup, &chosen, Evidence::Succeeds));
        let restored = NodeStatus { standing: Standing::Restored, ..chosen };
        assert!(!wins(&with_log(0, &[(1, 90)]), &restored, Evidence::Succeeds));
    }
}
