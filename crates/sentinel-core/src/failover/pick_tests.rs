//! Tests of the choice among the replies to a fence.

use super::candidates::{Candidate, Rules};
use super::pick::*;
use super::witnesses::Witnesses;
use crate::failover::compare::tests::status;
use crate::group::NodeIx;
use tanist_protocol::{NodeRole, NodeStatus, PickPolicy, Readiness, Standing};
use tanist_types::{Epoch, LogEnd, LogPos};

fn picked(statuses: &[NodeStatus], policy: PickPolicy, quorum: usize, preferred: Option<u32>) -> Option<u32> {
    let c: Vec<_> = statuses.iter().enumerate().map(|(i, s)| Candidate::new(NodeIx(i as u32), s)).collect();
    pick(&c, &Rules::new(policy, quorum), preferred.map(NodeIx)).map(|ix| ix.0)
}

#[test]
fn founder_of_a_second_group_is_picked_only_with_the_later_log() {
    for (epoch, expected) in [(0, None), (3, Some(0))] {
        let (mut founder, mut member) = (status(1, epoch, 500), status(2, 2, 10));
        founder.members = Some(vec![founder.node_id]);
        member.members = Some([2, 3, 4].map(|n| status(n, 2, 10).node_id).to_vec());
        assert_eq!(picked(&[founder, member], PickPolicy::Majority, 2, None), expected);
    }
}

#[test]
fn sole_member_is_picked_although_its_state_file_lacks_its_last_promotion() {
    let mut sole = status(1, 5, 10);
    (sole.members, sole.accepted) = (Some(vec![sole.node_id]), Epoch(4));
    assert_eq!(picked(&[sole], PickPolicy::Majority, 1, None), Some(0));
}

#[test]
fn sole_member_is_not_picked_over_a_log_of_an_epoch_that_it_never_accepted() {
    for (epoch, expected) in [(4, Some(0)), (7, None)] {
        let (mut sole, mut other) = (status(1, 4, 10), status(2, epoch, 500));
        sole.members = Some(vec![sole.node_id]);
        other.members = Some(vec![sole.node_id, other.node_id]);
        other.voting = false;
        assert_eq!(picked(&[sole, other], PickPolicy::Majority, 2, None), expected);
    }
}

#[test]
fn node_with_a_failed_disk_is_picked_only_if_it_has_more_data() {
    for (offset, expected) in [(10, 1), (11, 0)] {
        let failed =
            NodeStatus { disk: Some(tanist_protocol::DiskCondition::StateFailed), ..status(1, 1, offset) };
        assert_eq!(picked(&[failed, status(2, 1, 10)], PickPolicy::BestEffort, 2, None), Some(expected));
    }
}

fn picked_any(statuses: &[NodeStatus]) -> Option<u32> {
    pick_any(&(0..).zip(statuses).map(|(i, s)| Candidate::new(NodeIx(i), s)).collect::<Vec<_>>())
        .map(|c| c.ix.0)
}

fn newcomer(seed: u64, offset: u64) -> NodeStatus {
    NodeStatus { standing: Standing::Blank, priority: 1, ..status(seed, 0, offset) }
}

#[test]
fn newcomer_is_not_picked_whatever_its_priority_and_offset() {
    let restarted = NodeStatus { voting: false, ..status(1, 0, 10) };
    for policy in [PickPolicy::BestEffort, PickPolicy::Majority] {
        for offset in [0, 500] {
            assert_ne!(picked(&[status(1, 0, 10), newcomer(2, offset)], policy, 2, None), Some(1));
            assert_eq!(picked(&[newcomer(1, offset), newcomer(2, offset)], policy, 2, None), None);
            assert_eq!(picked_any(&[restarted.clone(), newcomer(2, offset)]), Some(0));
        }
    }
}

#[test]
fn two_nodes_that_lost_their_disks_are_not_picked_over_a_member() {
    let members = Some([3, 4, 5].map(|n| status(n, 0, 0).node_id).to_vec());
    let survivor = NodeStatus { members, ..status(3, 0, 10) };
    assert_eq!(picked(&[status(1, 0, 50), status(2, 0, 50), survivor], PickPolicy::Majority, 2, None), None);
}

#[test]
fn node_with_outdated_files_ranks_by_its_data_but_waits_for_all_replies() {
    let outdated = NodeStatus { standing: Standing::Behind, voting: false, ..status(1, 0, 10) };
    assert_eq!(picked_any(&[status(2, 0, 5), newcomer(3, 500), outdated.clone()]), Some(2));
    for is_complete in [false, true] {
        let rules = Rules { is_complete, ..Rules::new(PickPolicy::BestEffort, 2) };
        assert_eq!(rules.admits(&Candidate::new(NodeIx(0), &outdated)), is_complete);
    }
}

#[test]
fn newcomer_does_not_complete_a_majority() {
    assert_eq!(picked(&[status(1, 0, 10), newcomer(2, 0)], PickPolicy::Majority, 2, None), None);
}

#[test]
fn restarted_node_with_more_of_the_same_log_is_picked() {
    let history = |seed| Some(tanist_types::ReplId::random(&mut tanist_types::Rng::from_seed(seed)));
    let replica = NodeStatus { history: history(1), ..status(1, 0, 10) };
    for (seed, expected) in [(1, 1), (2, 0)] {
        let restarted = NodeStatus { history: history(seed), voting: false, ..status(2, 0, 20) };
        assert_eq!(picked(&[replica.clone(), restarted], PickPolicy::BestEffort, 2, None), Some(expected));
    }
}

#[test]
fn majority_keeps_the_writes_of_a_restarted_node_unless_they_needed_a_quorum() {
    let history = Some(tanist_types::ReplId::random(&mut tanist_types::Rng::from_seed(1)));
    let ids = [1, 2, 3].map(|n| status(n, 0, 0).node_id).to_vec();
    for (members, is_restarted_picked) in [(None, true), (Some(ids), false)] {
        let node = |seed, end| NodeStatus { history, members: members.clone(), ..status(seed, 0, end) };
        let nodes = [node(1, 10), node(2, 10), NodeStatus { voting: false, ..node(3, 20) }];
        let choice = picked(&nodes, PickPolicy::Majority, 2, None).unwrap();
        assert_eq!(choice == 2, is_restarted_picked);
    }
}

#[test]
fn restarted_primary_keeps_its_writes_under_a_later_id_and_with_any_priorities() {
    let [old, new] = [1, 2].map(|seed| tanist_types::ReplId::random(&mut tanist_types::Rng::from_seed(seed)));
    let replica =
        |seed, offset, priority| NodeStatus { history: Some(old), priority, ..status(seed, 0, offset) };
    let primary = NodeStatus { voting: false, ..replica(9, 20, 100) };
    let resumed = |at| NodeStatus { history: Some(new), earlier: vec![(old, LogPos(at))], ..primary.clone() };
    let backup = NodeStatus { priority: 0, ..primary.clone() };
    for (nodes, expected) in [
        (vec![resumed(10), replica(1, 10, 100)], 0),
        (vec![resumed(9), replica(1, 10, 100)], 1),
        (vec![backup.clone(), replica(1, 10, 100)], 0),
        (vec![replica(1, 10, 100), backup], 0),
        (vec![primary.clone(), replica(1, 10, 1), replica(2, 20, 100)], 0),
        (vec![primary.clone(), replica(1, 20, 100)], 1),
    ] {
        let answers: Vec<_> = (0..).zip(&nodes).map(|(i, s)| Candidate::new(NodeIx(i), s)).collect();
        let rules = Rules { primary: Some(NodeIx(0)), ..Rules::new(PickPolicy::BestEffort, 2) };
        assert_eq!(pick(&answers, &rules, None), Some(NodeIx(expected)), "{nodes:?}");
    }
}

#[test]
fn last_resort_prefers_data_to_priority_and_waits_for_a_starting_node() {
    let backup = NodeStatus { priority: 0, ..status(1, 0, 10) };
    assert_eq!(picked_any(&[status(2, 0, 0), backup]), Some(1));
    assert_eq!(
        picked_any(&[status(2, 0, 5), NodeStatus { readiness: Readiness::Loading, ..status(1, 0, 0) }]),
        None
    );
}

#[test]
fn majority_that_was_given_up_is_not_picked() {
    let member = |seed, epoch, list: [u64; 3]| {
        let members = Some(list.map(|n| status(n, 0, 0).node_id).to_vec());
        NodeStatus { members, ..status(seed, epoch, 10) }
    };
    let former = || [member(1, 0, [1, 2, 3]), member(2, 0, [1, 2, 3])];
    let [a, b] = former();
    assert_eq!(picked(&[a, b, member(4, 1, [3, 4, 5])], PickPolicy::Majority, 3, None), None);
    let [a, b] = former();
    assert!(picked(&[a, b, member(4, 1, [4, 5, 6])], PickPolicy::Majority, 3, None).is_some(), "a stranger");
}

#[test]
fn last_report_of_an_absent_node_supersedes_a_majority_that_was_given_up() {
    let member = |seed, epoch, offset, list: &[u64]| {
        let members = Some(list.iter().map(|n| status(*n, 0, 0).node_id).collect());
        NodeStatus { members, ..status(seed, epoch, offset) }
    };
    let is_picked = |replies: &[NodeStatus], absent: NodeStatus| {
        let replies: Vec<_> = (0..).zip(replies).map(|(i, s)| Candidate::new(NodeIx(i), s)).collect();
        let rules =
            Rules { is_complete: false, absent: vec![&absent], ..Rules::new(PickPolicy::Majority, 2) };
        pick(&replies, &rules, None).is_some()
    };
    let former = [member(1, 0, 10, &[1, 2, 3]), member(2, 0, 10, &[1, 2, 3])];
    assert!(is_picked(&former, member(3, 0, 20, &[1, 2, 3])), "a primary with uncommitted entries");
    assert!(!is_picked(&former, member(3, 1, 20, &[3])), "a primary that has founded the group again");
    assert!(!is_picked(&[member(4, 0, 50, &[4])], former[0].clone()), "a founder that has lost its files");
    assert!(is_picked(&[member(2, 0, 50, &[2])], former[0].clone()), "a member that has removed the others");
}

#[test]
fn replica_that_loads_a_newer_snapshot_delays_the_choice() {
    let floor = Some(LogEnd { epoch: Epoch(1), pos: LogPos(50) });
    let loading = NodeStatus {
        role: NodeRole::Loading,
        readiness: Readiness::Loading,
        voting: false,
        floor,
        ..status(2, 0, 0)
    };
    for (offset, expected) in [(49, None), (50, Some(0))] {
        assert_eq!(
            picked(&[status(1, 1, offset), loading.clone()], PickPolicy::BestEffort, 2, None),
            expected
        );
    }
}

#[test]
fn restarted_primary_is_not_admitted_before_it_has_asked_its_replicas() {
    let restarted = NodeStatus { readiness: Readiness::Lacking, voting: false, ..status(1, 0, 10) };
    assert!(!Rules::new(PickPolicy::BestEffort, 1).admits(&Candidate::new(NodeIx(0), &restarted)));
}

#[test]
fn restored_node_with_the_most_writes_is_picked() {
    let restored = |seed, offset| NodeStatus { standing: Standing::Restored, ..status(seed, 9, offset) };
    assert_eq!(picked(&[restored(1, 20), restored(2, 10)], PickPolicy::Majority, 2, None), Some(0));
}

#[test]
fn copy_of_a_member_does_not_count() {
    let (mut one, mut two) = (status(1, 1, 10), status(2, 1, 10));
    let members = Some(vec![one.node_id, two.node_id, status(3, 1, 20).node_id]);
    (one.members, two.members) = (members.clone(), members);
    for (run, counts) in [(two.run_id, true), (status(4, 1, 0).run_id, false)] {
        one.processes =
            vec![tanist_types::Sighting { node: two.node_id, boot: two.boot, run, epoch: Epoch(1) }];
        let answers = [Candidate::new(NodeIx(0), &one), Candidate::new(NodeIx(1), &two)];
        assert_eq!(pick(&answers, &Rules::new(PickPolicy::Majority, 2), None).is_some(), counts);
    }
}

#[test]
fn foreign_node_with_a_longer_log_is_not_picked() {
    let mut s = [status(1, 9, 900), status(2, 1, 20), status(3, 1, 10)];
    let members = Some([2, 3, 4].map(|id| status(id, 0, 0).node_id).to_vec());
    (s[1].members, s[2].members) = (members.clone(), members);
    assert_eq!(picked(&s, PickPolicy::Majority, 2, None), Some(1));
}

#[test]
fn restored_node_is_picked_although_others_have_more() {
    let mut s = [status(1, 9, 900), status(2, 9, 900), status(3, 1, 10)];
    (s[2].standing, s[2].priority) = (Standing::Restored, 0);
    for policy in [PickPolicy::BestEffort, PickPolicy::Majority] {
        assert_eq!(picked(&s, policy, 2, Some(0)), Some(2));
    }
}

#[test]
fn longest_log_of_the_latest_epoch_is_picked() {
    let s = [status(1, 1, 900), status(2, 2, 10), status(3, 2, 20)];
    for policy in [PickPolicy::BestEffort, PickPolicy::Majority] {
        assert_eq!(picked(&s, policy, 2, None), Some(2));
    }
}

#[test]
fn voting_node_of_an_earlier_epoch_is_not_picked_over_a_restarted_one() {
    let mut s = [status(1, 0, 900), status(2, 1, 10)];
    s[1].voting = false;
    assert_eq!(picked(&s, PickPolicy::BestEffort, 2, None), None);
    let answers = [Candidate::new(NodeIx(0), &s[0]), Candidate::new(NodeIx(1), &s[1])];
    assert_eq!(pick_any(&answers).map(|c| c.ix), Some(NodeIx(1)));
}

#[test]
fn priority_beats_offset_only_with_best_effort() {
    let mut s = [status(1, 1, 90), status(2, 1, 10)];
    s[1].priority = 1;
    assert_eq!(picked(&s, PickPolicy::BestEffort, 2, None), Some(1));
    assert_eq!(picked(&s, PickPolicy::Majority, 2, None), Some(0));
}

#[test]
fn priority_zero_is_the_last_choice() {
    let mut s = [status(1, 1, 90), status(2, 1, 90)];
    s[0].priority = 0;
    assert_eq!(picked(&s, PickPolicy::BestEffort, 2, None), Some(1));
    assert_eq!(picked(&s, PickPolicy::Majority, 2, None), Some(1));
    s[1].log_end.pos = LogPos(80);
    assert_eq!(picked(&s, PickPolicy::Majority, 2, None), Some(0), "only it has everything");
}

#[test]
fn one_reply_of_three_is_no_majority() {
    let s = [status(1, 1, 90)];
    assert_eq!(picked(&s, PickPolicy::Majority, 2, None), None);
    assert_eq!(picked(&s, PickPolicy::BestEffort, 2, None), Some(0));
}

#[test]
fn restarted_node_without_vote_is_not_picked() {
    let mut reborn = status(1, 1, 0);
    reborn.voting = false;
    reborn.floor = Some(LogEnd { epoch: Epoch(1), pos: LogPos(u64::MAX) });
    let s = [reborn, status(2, 1, 50)];
    assert_eq!(picked(&s, PickPolicy::BestEffort, 2, None), Some(1));
    assert_eq!(picked(&s, PickPolicy::Majority, 2, None), None);
}

#[test]
fn switchover_target_with_less_data_is_not_picked() {
    let s = [status(1, 1, 90), status(2, 1, 90), status(3, 1, 91)];
    assert_eq!(picked(&s, PickPolicy::BestEffort, 2, Some(1)), Some(2));
    assert_eq!(picked(&s[..2], PickPolicy::BestEffort, 2, Some(1)), Some(1));
    assert_eq!(picked(&s[..2], PickPolicy::BestEffort, 2, Some(0)), Some(0));
}

#[test]
fn witnesses_replace_a_node_unless_the_other_one_may_lack_writes() {
    let rng = &mut tanist_types::Rng::from_seed(5);
    let ids: [_; 3] = std::array::from_fn(|_| tanist_types::WitnessId::random(rng));
    let members = Some([1, 2].map(|n| status(n, 0, 0).node_id).to_vec());
    let replica = NodeStatus { members, witnesses: ids.to_vec(), ..status(1, 1, 90) };
    let dropped = NodeStatus { dropped: Some(replica.node_id), ..replica.clone() };
    for (node, floors, expected) in [
        (&replica, &[0, 90][..], true),
        (&replica, &[0], false),
        (&replica, &[0, 100, 100], false),
        (&replica, &[0, 0, 100], true),
        (&dropped, &[0, 0, 0], false),
    ] {
        let reply = |(id, pos): (&_, &u64)| tanist_protocol::WitnessRecord {
            id: *id,
            promised: node.promised,
            floor: LogEnd { epoch: Epoch(1), pos: LogPos(*pos) },
        };
        let replies: Vec<_> = ids.iter().zip(floors).map(reply).collect();
        let rules = Rules { witnesses: Witnesses::Replied(&replies), ..Rules::new(PickPolicy::Majority, 2) };
        assert_eq!(pick(&[Candidate::new(NodeIx(0), node)], &rules, None).is_some(), expected, "{floors:?}");
    }
}

#[test]
fn barred_member_is_picked_only_if_the_other_one_lacks_its_entries() {
    let members = Some([1, 2, 3].map(|n| status(n, 0, 0).node_id).to_vec());
    let history = Some(tanist_types::ReplId::random(&mut tanist_types::Rng::from_seed(1)));
    let member = |seed, offset| NodeStatus { members: members.clone(), history, ..status(seed, 1, offset) };
    for (offset, barred, expected) in [(90, 1, Some(1)), (80, 1, Some(0)), (80, 2, None)] {
        let nodes = [member(1, 90), member(2, offset)];
        let answers: Vec<_> = (0..).zip(&nodes).map(|(i, s)| Candidate::new(NodeIx(i), s)).collect();
        let rules =
            Rules { barred: (0..barred).map(NodeIx).collect(), ..Rules::new(PickPolicy::Majority, 2) };
        assert_eq!(pick(&answers, &rules, None), expected.map(NodeIx));
    }
    let nodes = [NodeStatus { members: members.clone(), ..status(1, 2, 95) }, member(2, 90)];
    let answers: Vec<_> = (0..).zip(&nodes).map(|(i, s)| Candidate::new(NodeIx(i), s)).collect();
    let rules = Rules { barred: vec![NodeIx(0)], ..Rules::new(PickPolicy::Majority, 2) };
    assert_eq!(pick(&answers, &rules, None), Some(NodeIx(0)), "the other one has missed a failover");
}

#[test]
fn quorum_commit_needs_the_majority_of_the_members() {
    let mut s = [status(1, 1, 90), status(2, 1, 80), status(3, 1, 70)];
    let members = |of: &[usize]| Some(of.iter().map(|i| status(*i as u64 + 1, 0, 0).node_id).collect());
    (s[0].members, s[1].members) = (members(&[0, 1]), members(&[0, 1]));
    let picked = |s: &[NodeStatus]| picked(s, PickPolicy::Majority, 2, None);
    assert_eq!(picked(&s), Some(0));
    assert_eq!(picked(&s[1..]), None, "one of two members");
    (s[0].members, s[1].members) = (members(&[0, 1, 3]), members(&[0, 1, 3]));
    assert_eq!(picked(&s), Some(0));
    s[0].members = members(&[1, 2, 3]);
    assert_eq!(picked(&s), None, "no member itself, and the other one lacks its entries");
}
