//! Compares the nodes of a group by their status.

use tanist_protocol::NodeStatus;
use tanist_types::{LogEnd, Sighting};

/// Returns whether the records of `node` show that `other` runs with a copy of a member's files (rule B4).
pub(crate) fn rules_out(node: &NodeStatus, other: &NodeStatus) -> bool {
    let process =
        Sighting { node: other.node_id, boot: other.boot, run: other.run_id, epoch: other.accepted };
    node.processes.iter().any(|known| known.rules_out(&process))
}

/// Returns whether the log of `node` contains everything that `other` acknowledged (rules S1, X1, X3).
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
pub(crate) fn dominates(node: &NodeStatus, other: &NodeStatus) -> bool {
    node.log_end >= needs(other)
        || (node.ex_primary.is_some_and(|e| needs(other).epoch <= e) && node.log_end >= other.log_end)
}

/// Returns the position that another log must reach to contain everything that `node` acknowledged.
#[cfg_attr(debug_assertions, tanist_sabotage::switch)]
fn needs(node: &NodeStatus) -> LogEnd {
    node.floor.map_or(node.log_end, |f| f.max(node.log_end))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use tanist_protocol::{LinkState, NodeRole, Promise};
    use tanist_types::{BootCount, Epoch, LogPos, NodeId, Rng, RunId};

    #[test]
    fn quorum_commit_has_ended_if_half_of_the_members_continue_the_log_without_it() {
        let history = Some(tanist_types::ReplId::random(&mut Rng::from_seed(1)));
        let members = Some([1, 2, 3].map(|seed| status(seed, 0, 0).node_id).to_vec());
        let stale = NodeStatus { history, members, quorum_commit: true, ..status(1, 1, 50) };
        let [second, third, stranger] = [2, 3, 4].map(|seed| NodeStatus { history, ..status(seed, 1, 60) });
        let (member, unrelated) = (NodeStatus { quorum_commit: true, ..third.clone() }, status(3, 1, 60));
        let later = status(3, 2, 70);
        for (other, expected) in
            [(&third, true), (&later, true), (&stranger, false), (&member, false), (&unrelated, false)]
        {
            assert_eq!(stale.has_missed_end_of_quorum(&[&stale, &second, other]), expected);
        }
    }

    #[test]
    fn quorum_commit_has_ended_if_a_later_generation_was_elected_without_it() {
        use tanist_protocol::{Identity, Seal, Standing};
        let rng = &mut Rng::from_seed(1);
        let [first, mut foreign] =
            [(); 2].map(|()| Identity::new(tanist_types::GroupId::random(rng), Seal::Sealed));
        let mut second = first;
        second.begin_generation(tanist_types::Epoch(1), rng);
        foreign.begin_generation(tanist_types::Epoch(1), rng);
        let members = Some([1, 2, 3].map(|seed| status(seed, 0, 0).node_id).to_vec());
        let stale = NodeStatus { members, quorum_commit: true, identity: Some(first), ..status(1, 1, 50) };
        for (identity, standing, expected) in [
            (second, Standing::Regular, true),
            (first, Standing::Regular, false),
            (foreign, Standing::Regular, false),
            (second, Standing::Lapsed, false),
        ] {
            let other = NodeStatus { identity: Some(identity), standing, ..status(2, 2, 70) };
            assert_eq!(stale.has_missed_end_of_quorum(&[&stale, &other]), expected);
        }
    }

    pub(crate) fn status(seed: u64, epoch: u64, offset: u64) -> NodeStatus {
        let mut rng = Rng::from_seed(seed);
        NodeStatus {
            node_id: NodeId::random(&mut rng),
            run_id: RunId::random(&mut rng),
            group: "mymaster".to_owned(),
            role: NodeRole::Replica,
            promised: Promise { epoch: Epoch(epoch), leader: None },
            accepted: Epoch(epoch),
            log_end: LogEnd { epoch: Epoch(epoch), pos: LogPos(offset) },
            floor: None,
            voting: true,
            ex_primary: None,
            history: None,
            earlier: Vec::new(),
            link: LinkState::Down,
            primary: None,
            priority: 100,
            majority: None,
            members: None,
            witnesses: Vec::new(),
            dropped: None,
            seeks_witnesses: false,
            quorum_commit: false,
            is_isolated: false,
            requests_handover: false,
            disk: None,
            is_misconf: false,
            standing: Default::default(),
            readiness: Default::default(),
            heard: None,
            objection: None,
            identity: None,
            former_replicas: Vec::new(),
            is_volatile: false,
            boot: BootCount(1),
            processes: Vec::new(),
        }
    }

    #[test]
    fn later_epoch_beats_a_longer_log() {
        assert!(dominates(&status(1, 2, 10), &status(2, 1, 500)));
        assert!(!dominates(&status(2, 1, 500), &status(1, 2, 10)));
        assert!(dominates(&status(1, 2, 10), &status(2, 2, 10)));
    }

    #[test]
    fn floor_raises_the_required_position() {
        let mut reborn = status(2, 1, 0);
        reborn.voting = false;
        reborn.floor = Some(LogEnd { epoch: Epoch(1), pos: LogPos(u64::MAX) });
        assert!(!dominates(&status(1, 1, 500), &reborn));
        assert!(
            dominates(&status(1, 2, 1), &reborn),
            "a log with a later epoch contains all of the earlier one"
        );
        let mut ex = status(3, 1, 500);
        ex.ex_primary = Some(Epoch(1));
        assert!(
            dominates(&ex, &reborn),
            "the uninterrupted primary of that epoch has everything acknowledged in it"
        );
    }
}
