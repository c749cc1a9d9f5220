//! Tests named after the rule that they check.

use super::*;
use crate::wire::PrimaryState;
use tanist_protocol::{FenceRequest, FollowRequest, PrepareRequest, PromoteRequest};
use tanist_types::{ReplId, Rng};

const GROUP: &str = "g";

struct World {
    election: ElectionState,
    lineage: Lineage,
    end: LogPos,
    run_a: RunId,
    run_b: RunId,
}

impl World {
    /// A new node whose first state is durable.
    fn new() -> World {
        let mut rng = Rng::from_seed(11);
        let durable = PersistentState::fresh(&mut rng);
        let lineage = durable.log.lineage.clone();
        let election = ElectionState::start(durable, RunId::random(&mut rng));
        let (run_a, run_b) = (RunId::random(&mut rng), RunId::random(&mut rng));
        let mut world = World { election, lineage, end: LogPos(0), run_a, run_b };
        assert!(world.write().is_empty());
        world
    }

    fn log_end(&self) -> LogEnd {
        self.lineage.log_end(self.end)
    }

    /// Writes the current state to disk.
    fn write(&mut self) -> Vec<Granted> {
        match self.election.take_write(&self.lineage, self.end).map(|(id, _)| id) {
            Some(id) => self.election.persisted(id),
            None => self.election.granted_now(),
        }
    }

    fn request(&self, epoch: u64, leader: RunId) -> FenceRequest {
        FenceRequest { group: GROUP.into(), epoch: Epoch(epoch), leader, identity: None }
    }

    fn fence(&mut self, epoch: u64, leader: RunId) -> Result<(), Refusal> {
        let request = self.request(epoch, leader);
        self.election.fence(&request, RequestId(epoch))
    }

    fn promote_request(&self, epoch: u64, leader: RunId) -> PromoteRequest {
        let node = self.election.durable().node;
        PromoteRequest {
            group: GROUP.into(),
            epoch: Epoch(epoch),
            leader,
            node,
            run: self.election.run(),
            log_end: self.log_end(),
            force: false,
            alone: false,
        }
    }

    fn promote(&mut self, epoch: u64, leader: RunId) -> Result<(), Refusal> {
        let (request, log_end) = (self.promote_request(epoch, leader), self.log_end());
        self.election.promote(&request, log_end, RequestId(100 + epoch))
    }

    /// Fence, promotion and marker of epoch `epoch`.
    fn elect(&mut self, epoch: u64) {
        self.fence(epoch, self.run_a).unwrap();
        self.write();
        self.promote(epoch, self.run_a).unwrap();
        assert!(matches!(self.write()[..], [Granted::Promote { .. }]));
        self.lineage.start_segment(ReplId::random(&mut Rng::from_seed(epoch)), Epoch(epoch), self.end);
        self.end.0 += 80;
    }

    /// Restarts the node with this persistent state and an empty log.
    fn restart(&mut self, durable: PersistentState) {
        self.election = ElectionState::start(durable, RunId::random(&mut Rng::from_seed(99)));
        self.lineage = Lineage::new(ReplId::random(&mut Rng::from_seed(98)), Epoch(0), LogPos(0));
        self.end = LogPos(0);
        self.write();
    }

    fn on_disk(&mut self) -> PersistentState {
        self.write();
        self.election.durable().clone()
    }

    fn attach(&mut self, epoch: u64, end: u64, kind: AttachKind) -> Result<(), Refusal> {
        let primary = Some(PrimaryState {
            identity: None,
            sender: crate::Sender::Primary,
            node: tanist_types::NodeId::from_bytes([7; 20]),
            epoch: Epoch(epoch),
            end: LogPos(end),
        });
        let log_end = self.log_end();
        self.election.attach(primary, kind, log_end, RequestId(7))
    }
}

fn fence_answer(granted: Vec<Granted>, world: &World) -> Option<FenceAnswer> {
    granted.into_iter().find_map(|g| match g {
        Granted::Fence(grant) => Some(grant.answer(&world.election, world.log_end())),
        _ => None,
    })
}

#[test]
fn f1_epoch_is_promised_once_and_never_lowered() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    let promised = Promise { epoch: Epoch(5), leader: Some(w.run_a) };
    for (epoch, leader) in [(5, w.run_b), (4, w.run_a), (4, w.run_b), (0, w.run_a)] {
        assert_eq!(w.fence(epoch, leader), Err(Refusal::Fenced(promised)));
        assert_eq!(w.election.durable().vote.promised, promised);
    }
    assert_eq!((w.fence(6, w.run_b), w.election.role()), (Ok(()), Role::Idle));
}

#[test]
fn f1_repeated_fence_of_the_same_leader_is_answered() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    assert!(fence_answer(w.write(), &w).is_some());
    w.fence(5, w.run_a).unwrap();
    assert!(fence_answer(w.write(), &w).is_some());
}

#[test]
fn f1_fence_is_refused_after_attaching_in_its_epoch() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    w.write();
    w.attach(5, 0, AttachKind::Partial).unwrap();
    assert!(matches!(w.fence(5, w.run_a), Err(Refusal::Fenced(_))));
}

#[test]
fn f2_fence_is_answered_after_the_promise_is_durable() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    assert!(w.election.granted_now().is_empty());
    let (id, _) = w.election.take_write(&w.lineage, w.end).unwrap();
    assert!(w.election.granted_now().is_empty());
    assert!(w.election.persisted(PersistId(id.0 - 1)).is_empty());
    let answer = fence_answer(w.election.persisted(id), &w).unwrap();
    assert_eq!((answer.id, answer.epoch), (RequestId(5), Epoch(5)));
}

#[test]
fn f2_failed_write_drops_the_answer() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    let (id, _) = w.election.take_write(&w.lineage, w.end).unwrap();
    assert_eq!(w.election.persist_failed(id), [RequestId(5)]);
    assert!(w.write().is_empty());
    // The promise stays in effect in memory.
    assert!(matches!(w.fence(5, w.run_b), Err(Refusal::Fenced(_))));
    // A repeated fence waits for a successful write.
    w.fence(5, w.run_a).unwrap();
    assert!(fence_answer(w.write(), &w).is_some());
}

#[test]
fn f2_state_is_written_again_after_a_failed_write() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    let (id, _) = w.election.take_write(&w.lineage, w.end).unwrap();
    w.fence(5, w.run_a).unwrap();
    w.election.persist_failed(id);
    assert!(w.election.granted_now().is_empty());
    let (retry, durable) = w.election.take_write(&w.lineage, w.end).unwrap();
    assert!(retry > id && durable.vote.promised.epoch == Epoch(5));
}

#[test]
fn f2_fence_ends_the_role_at_once() {
    let mut w = World::new();
    w.elect(5);
    assert_eq!(w.election.role(), Role::Primary(Epoch(5)));
    assert_eq!((w.fence(6, w.run_b), w.election.role()), (Ok(()), Role::Idle));
    assert_eq!(w.election.role(), Role::Idle);
    let primary = Address { host: "h".into(), port: 1 };
    let follow = FollowRequest { group: GROUP.into(), epoch: Epoch(6), primary, node: None };
    w.election.follow(&follow, RequestId(1)).unwrap();
    assert_eq!((w.fence(7, w.run_a), w.election.role()), (Ok(()), Role::Idle));
}

/// Writes the state. Returns it and the grants.
fn written(w: &mut World) -> (PersistentState, Vec<Granted>) {
    let (id, durable) = w.election.take_write(&w.lineage, w.end).expect("a changed state");
    (durable, w.election.persisted(id))
}

fn prepare(w: &mut World, epoch: u64, target: bool) -> Result<bool, Refusal> {
    let request = PrepareRequest {
        group: GROUP.into(),
        epoch: Epoch(epoch),
        leader: w.run_b,
        time: std::time::Duration::ZERO,
        target,
    };
    w.election.prepare(&request)
}

#[test]
fn f2_prepared_promise_is_answered_at_once() {
    let mut w = World::new();
    w.elect(5);
    assert_eq!(prepare(&mut w, 6, false), Ok(false));
    assert_eq!(prepare(&mut w, 6, false), Ok(false), "not before it is durable");
    let (durable, _) = written(&mut w);
    assert_eq!(prepare(&mut w, 6, false), Ok(true));
    assert!(w.election.take_write(&w.lineage, w.end).is_none(), "a repeated request changes nothing");
    assert_eq!(durable.vote.promised, Promise { epoch: Epoch(6), leader: Some(w.run_b) });
    assert_eq!((durable.role, durable.vote.accepted), (DurableRole::Idle, Epoch(5)));
    // The state in memory is unchanged.
    assert_eq!(w.election.role(), Role::Primary(Epoch(5)));
    assert_eq!(w.election.durable().vote.promised.epoch, Epoch(5));
    assert_eq!((w.fence(6, w.run_b), w.election.role()), (Ok(()), Role::Idle));
    let answer = fence_answer(w.election.granted_now(), &w).expect("it is durable");
    assert_eq!(answer.epoch, Epoch(6));
    assert!(matches!(w.promote(6, w.run_b), Ok(())));
    assert!(w.election.granted_now().is_empty(), "T1: the accepted epoch was not prepared");
}

#[test]
fn f2_fence_waits_for_the_write_of_its_preparation() {
    let mut w = World::new();
    prepare(&mut w, 6, true).unwrap();
    let (id, _) = w.election.take_write(&w.lineage, w.end).unwrap();
    w.fence(6, w.run_b).unwrap();
    assert!(w.election.granted_now().is_empty());
    let granted = w.election.persisted(id);
    assert!(matches!(granted[..], [Granted::Fence(_)]), "{granted:?}");
}

#[test]
fn f2_fence_after_a_failed_preparation_waits_for_a_write() {
    let mut w = World::new();
    prepare(&mut w, 6, true).unwrap();
    let (id, _) = w.election.take_write(&w.lineage, w.end).unwrap();
    assert_eq!(w.election.persist_failed(id), []);
    assert_eq!(prepare(&mut w, 6, true), Ok(false));
    w.fence(6, w.run_b).unwrap();
    assert!(w.election.granted_now().is_empty());
    let (durable, granted) = written(&mut w);
    assert_eq!(durable.vote.promised.epoch, Epoch(6));
    assert!(fence_answer(granted, &w).is_some());
}

#[test]
fn f2_fence_of_another_promise_waits_for_a_write() {
    for (epoch, first) in [(6, false), (7, true), (5, true)] {
        let mut w = World::new();
        prepare(&mut w, 6, true).unwrap();
        written(&mut w);
        let leader = if first { w.run_b } else { w.run_a };
        w.fence(epoch, leader).unwrap();
        assert!(w.election.granted_now().is_empty(), "epoch {epoch}");
        let (durable, granted) = written(&mut w);
        assert_eq!(durable.vote.promised, Promise { epoch: Epoch(epoch), leader: Some(leader) });
        assert!(fence_answer(granted, &w).is_some());
    }
}

#[test]
fn f1_prepare_is_refused_like_its_fence() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    for epoch in [4, 5] {
        assert!(matches!(prepare(&mut w, epoch, false), Err(Refusal::Fenced(_))));
    }
    let other = PrepareRequest {
        group: "h".into(),
        epoch: Epoch(9),
        leader: w.run_a,
        time: std::time::Duration::ZERO,
        target: false,
    };
    assert!(matches!(w.election.prepare(&other), Err(Refusal::WrongGroup(_))));
}

#[test]
fn preparation_is_written_until_it_is_cancelled() {
    let mut w = World::new();
    prepare(&mut w, 6, true).unwrap();
    written(&mut w);
    w.election.note_replicas();
    let (durable, _) = written(&mut w);
    assert_eq!((durable.vote.promised.epoch, durable.vote.accepted), (Epoch(6), Epoch(6)));
    assert!(durable.service == crate::Service::Replicas);
    w.election.forget_prepared();
    let (durable, _) = written(&mut w);
    assert_eq!((durable.vote.promised.epoch, durable.vote.accepted), (Epoch(0), Epoch(0)));
    w.fence(6, w.run_b).unwrap();
    assert!(w.election.granted_now().is_empty());
    written(&mut w);
    w.election.forget_prepared();
    assert!(w.election.take_write(&w.lineage, w.end).is_none(), "the preparation is cancelled");
}

#[test]
fn preparation_cannot_be_cancelled_after_the_fence() {
    let mut w = World::new();
    prepare(&mut w, 6, true).unwrap();
    written(&mut w);
    w.fence(6, w.run_b).unwrap();
    w.election.forget_prepared();
    w.election.note_replicas();
    let (durable, _) = written(&mut w);
    assert_eq!((durable.vote.promised.epoch, durable.vote.accepted), (Epoch(6), Epoch(6)));
}

#[test]
fn manual_follow_cancels_the_preparation() {
    let mut w = World::new();
    prepare(&mut w, 6, true).unwrap();
    written(&mut w);
    w.election.follow_manually(&Address { host: "h".into(), port: 1 });
    let (durable, _) = written(&mut w);
    assert_eq!(durable.vote.promised.epoch, Epoch(0));
    assert!(matches!(durable.role, DurableRole::Replica(_)));
}

/// A restarted node is bound by its persistent state, even if it had not announced it.
#[test]
fn prepared_promise_binds_a_restarted_node() {
    let mut w = World::new();
    w.elect(5);
    prepare(&mut w, 6, true).unwrap();
    let (durable, _) = written(&mut w);
    w.restart(durable);
    assert_eq!(w.election.role(), Role::Idle);
    assert!(matches!(w.fence(6, w.run_a), Err(Refusal::Fenced(_))));
    w.lineage.start_segment(ReplId::random(&mut Rng::from_seed(6)), Epoch(6), LogPos(0));
    w.end = LogPos(1 << 20);
    assert!(!w.election.voting(w.log_end()));
}

#[test]
fn f3_answer_has_the_current_log_end() {
    let mut w = World::new();
    w.end = LogPos(1234);
    w.fence(5, w.run_a).unwrap();
    let answer = fence_answer(w.write(), &w).unwrap();
    assert_eq!(answer.log_end, LogEnd { epoch: Epoch(0), pos: LogPos(1234) });
}

#[test]
fn t1_only_the_promised_leader_may_promote() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    w.write();
    for (epoch, leader) in [(4, w.run_a), (6, w.run_a), (5, w.run_b)] {
        assert!(matches!(w.promote(epoch, leader), Err(Refusal::NoPromise(_))), "{epoch}");
    }
    assert_eq!(w.promote(5, w.run_a), Ok(()));
}

#[test]
fn t1_restarted_process_is_not_promoted() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    let request = w.promote_request(5, w.run_a);
    let durable = w.on_disk();
    w.restart(durable);
    let log_end = w.log_end();
    assert!(matches!(w.election.promote(&request, log_end, RequestId(1)), Err(Refusal::WrongRun(_))));
}

#[test]
fn t1_node_without_a_vote_is_not_promoted() {
    let mut w = World::new();
    w.elect(5);
    let durable = w.on_disk();
    w.restart(durable);
    w.fence(6, w.run_a).unwrap();
    w.write();
    assert_eq!(w.promote(6, w.run_a), Err(Refusal::NotVoting));
}

#[test]
fn t1_forced_promotion_accepts_a_node_without_a_vote() {
    let mut w = World::new();
    w.elect(5);
    let durable = w.on_disk();
    w.restart(durable);
    w.fence(6, w.run_a).unwrap();
    w.write();
    let forced = PromoteRequest { force: true, ..w.promote_request(6, w.run_a) };
    let log_end = w.log_end();
    // The other conditions still apply.
    let other = PromoteRequest { leader: w.run_b, ..forced.clone() };
    assert!(matches!(w.election.promote(&other, log_end, RequestId(1)), Err(Refusal::NoPromise(_))));
    let other_run = PromoteRequest { run: w.run_b, ..forced.clone() };
    assert!(matches!(w.election.promote(&other_run, log_end, RequestId(1)), Err(Refusal::WrongRun(_))));
    assert_eq!(w.election.promote(&forced, log_end, RequestId(1)), Ok(()));
    assert_eq!(w.election.role(), Role::Idle, "not before it is durable");
    assert!(matches!(w.write()[..], [Granted::Promote { epoch: Epoch(6), .. }]));
    // From the marker on its log counts: the epoch is later than that of anything acknowledged before.
    w.lineage.start_segment(ReplId::random(&mut Rng::from_seed(6)), Epoch(6), w.end);
    w.end.0 += 80;
    assert!(w.election.voting(w.log_end()));
}

#[test]
fn manual_promotion_begins_an_unpromised_epoch() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    w.write();
    assert_eq!(w.election.promote_manually(), Epoch(6));
    let durable = w.on_disk();
    assert_eq!((durable.vote.promised.epoch, durable.vote.accepted), (Epoch(6), Epoch(6)));
    assert!(matches!(w.promote(5, w.run_a), Err(Refusal::NoPromise(_))), "the leader is too late");
    assert_eq!(w.election.promote_manually(), Epoch(6), "a repetition changes nothing");
}

#[test]
fn t1_node_is_promoted_once_per_epoch() {
    let mut w = World::new();
    w.elect(5);
    assert!(matches!(w.promote(5, w.run_a), Err(Refusal::NoPromise(_))));
}

#[test]
fn t1_changed_log_is_not_promoted() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    w.write();
    let request = w.promote_request(5, w.run_a);
    w.end.0 += 1;
    let log_end = w.log_end();
    assert_eq!(w.election.promote(&request, log_end, RequestId(1)), Err(Refusal::Stale(log_end)));
}

#[test]
fn t1_node_is_primary_after_the_epoch_is_durable() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    w.write();
    w.promote(5, w.run_a).unwrap();
    assert_eq!(w.election.role(), Role::Idle);
    assert!(w.election.granted_now().is_empty());
    assert!(matches!(w.write()[..], [Granted::Promote { epoch: Epoch(5), .. }]));
    assert_eq!(w.election.role(), Role::Primary(Epoch(5)));
}

#[test]
fn t1_prepared_epoch_is_accepted_at_once() {
    let mut w = World::new();
    prepare(&mut w, 6, true).unwrap();
    let (durable, _) = written(&mut w);
    assert_eq!((durable.vote.accepted, w.election.durable().vote.accepted), (Epoch(6), Epoch(0)));
    w.fence(6, w.run_b).unwrap();
    assert!(fence_answer(w.election.granted_now(), &w).is_some());
    w.promote(6, w.run_b).unwrap();
    let granted = w.election.granted_now();
    assert!(matches!(granted[..], [Granted::Promote { epoch: Epoch(6), .. }]), "{granted:?}");
    let (durable, _) = written(&mut w);
    assert_eq!((durable.role, durable.vote.accepted), (DurableRole::Primary, Epoch(6)));
}

#[test]
fn t1_later_promise_cancels_the_promotion() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    w.write();
    w.promote(5, w.run_a).unwrap();
    w.fence(6, w.run_b).unwrap();
    let granted = w.write();
    assert!(
        matches!(granted[..], [Granted::Superseded { id: RequestId(105), .. }, Granted::Fence(_)]),
        "{granted:?}"
    );
    assert_eq!(w.election.role(), Role::Idle);
}

#[test]
fn t4_restarted_primary_has_no_role() {
    let mut w = World::new();
    w.elect(5);
    let durable = w.on_disk();
    w.restart(durable);
    assert_eq!(w.election.role(), Role::Idle);
    assert_eq!(w.election.ex_primary(), None);
}

#[test]
fn t4_restarted_manual_primary_with_replicas_has_no_role() {
    let mut w = World::new();
    w.election.note_replicas();
    let durable = w.on_disk();
    w.restart(durable);
    assert_eq!(w.election.role(), Role::Idle);
    assert!(!w.election.voting(w.log_end()));
    // A manual promotion ends that.
    w.election.promote_manually();
    assert_eq!(w.election.role(), Role::Primary(Epoch(0)));
    assert!(w.election.voting(w.log_end()));
}

#[test]
fn t4_replicas_are_served_after_they_are_recorded() {
    let mut w = World::new();
    assert!(w.election.replicas_are_noted(), "there are none");
    w.election.note_replicas();
    assert!(!w.election.replicas_are_noted());
    w.on_disk();
    assert!(w.election.replicas_are_noted());
}

/// An elected primary has no role after a restart, with or without replicas.
#[test]
fn t4_replicas_of_an_elected_primary_are_served_at_once() {
    let mut w = World::new();
    w.elect(5);
    w.election.note_replicas();
    assert!(w.election.replicas_are_noted());
    w.fence(6, w.run_a).unwrap();
    w.on_disk();
    // The same applies after a manual promotion, once its epoch is durable.
    w.election.promote_manually();
    w.election.note_replicas();
    assert!(!w.election.replicas_are_noted());
    w.on_disk();
    assert!(w.election.replicas_are_noted());
}

#[test]
fn restarted_standalone_node_is_primary() {
    let mut w = World::new();
    let durable = w.on_disk();
    w.restart(durable);
    assert_eq!(w.election.role(), Role::Primary(Epoch(0)));
    assert!(w.election.voting(w.log_end()));
}

#[test]
fn r1_stream_of_a_lower_epoch_is_refused() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    assert!(matches!(w.attach(4, 0, AttachKind::Partial), Err(Refusal::Fenced(_))));
    assert_eq!(w.election.durable().vote.accepted, Epoch(0));
    assert_eq!(w.attach(5, 0, AttachKind::Partial), Ok(()));
}

#[test]
fn r1_no_acknowledgement_before_the_epoch_is_durable() {
    let mut w = World::new();
    w.attach(5, 0, AttachKind::Partial).unwrap();
    assert!(w.election.granted_now().is_empty());
    let granted = w.write();
    assert!(matches!(granted[..], [Granted::Attach(RequestId(7))]));
    let durable = w.election.durable();
    assert_eq!((durable.vote.promised.epoch, durable.vote.accepted), (Epoch(5), Epoch(5)));
    // The same epoch again needs no write.
    w.attach(5, 10, AttachKind::Partial).unwrap();
    assert!(matches!(w.election.granted_now()[..], [Granted::Attach(_)]));
}

#[test]
fn r5_node_keeps_its_vote_while_it_loads_aside() {
    let mut w = World::new();
    w.end = LogPos(100);
    w.attach(5, 900, AttachKind::LoadAside).unwrap();
    assert!(w.election.voting(w.log_end()));
}

#[test]
fn r5_vote_is_lost_if_the_new_data_lacks_what_was_acknowledged() {
    let mut w = World::new();
    w.end = LogPos(100);
    w.attach(5, 60, AttachKind::LoadAside).unwrap();
    w.end = LogPos(60);
    assert!(!w.election.voting(w.log_end()), "the source was a replica without the marker of epoch 5");
    w.lineage = Lineage::new(ReplId::random(&mut Rng::from_seed(1)), Epoch(5), LogPos(61));
    assert!(w.election.voting(w.log_end()));
}

#[test]
fn r5_vote_is_given_up_before_the_data_is_deleted() {
    let mut w = World::new();
    w.end = LogPos(100);
    w.attach(5, 900, AttachKind::FlushFirst).unwrap();
    assert!(!w.election.voting(w.log_end()));
    assert!(w.election.granted_now().is_empty(), "nothing is deleted before that is durable");
    let durable = w.on_disk();
    w.restart(durable);
    assert!(!w.election.voting(w.log_end()));
}

#[test]
fn b11_former_files_do_not_return_the_vote_of_a_member_that_copies_restored_data() {
    // The restored node has missed the last block of epochs.
    for (kind, epoch) in [(AttachKind::LoadAside, (1 << 20) - (1 << 16)), (AttachKind::FlushFirst, 1 << 20)] {
        let mut w = World::new();
        w.end = LogPos(100);
        let member = crate::Member { id: w.election.durable().node, address: None };
        w.lineage.set_members(Some(crate::Members::founded_by(member, None, crate::Sizing::Fixed)));
        w.election.rely_on_disk(w.log_end(), w.log_end(), tanist_types::Mono::ZERO);
        w.on_disk();
        w.attach(epoch, 900, kind).unwrap();
        assert!(!w.election.voting(w.log_end()));
        let durable = w.on_disk();
        assert_eq!(durable.files.synced, None, "with this record, the next start would return the vote");
        w.restart(durable);
        assert!(!w.election.voting(w.log_end()));
    }
}

#[test]
fn b11_generation_and_not_the_epoch_decides_whether_a_member_keeps_its_vote() {
    use tanist_protocol::{Identity, Seal};
    for (epoch, is_override) in [(1 << 29, false), (1, true)] {
        let (mut w, rng) = (World::new(), &mut Rng::from_seed(4));
        let member = crate::Member { id: w.election.durable().node, address: None };
        w.lineage.set_members(Some(crate::Members::founded_by(member, None, crate::Sizing::Fixed)));
        let mut identity = Identity::new(tanist_types::GroupId::random(rng), Seal::Sealed);
        w.election.set_identity(Some(identity));
        w.on_disk();
        if is_override {
            identity.begin_generation(Epoch(epoch), rng);
        }
        let primary = PrimaryState {
            epoch: Epoch(epoch),
            end: LogPos(900),
            sender: crate::Sender::Primary,
            node: tanist_types::NodeId::from_bytes([7; 20]),
            identity: Some(identity),
        };
        w.election.attach(Some(primary), AttachKind::LoadAside, w.log_end(), RequestId(1)).unwrap();
        assert_eq!(w.election.voting(w.log_end()), !is_override);
    }
}

#[test]
fn r6_vote_returns_at_the_primarys_end_of_the_attach() {
    let mut w = World::new();
    w.elect(5);
    let durable = w.on_disk();
    w.restart(durable);
    w.attach(6, 900, AttachKind::LoadAside).unwrap();
    w.lineage = Lineage::new(ReplId::random(&mut Rng::from_seed(1)), Epoch(6), LogPos(0));
    for (end, voting) in [(0, false), (899, false), (900, true), (1000, true)] {
        w.end = LogPos(end);
        assert_eq!(w.election.voting(w.log_end()), voting, "{end}");
    }
}

#[test]
fn b1_restarted_node_has_no_vote_before_a_later_epoch() {
    let mut w = World::new();
    w.elect(5);
    let durable = w.on_disk();
    w.restart(durable);
    assert!(!w.election.voting(LogEnd { epoch: Epoch(5), pos: LogPos(1 << 40) }));
    assert!(w.election.voting(LogEnd { epoch: Epoch(6), pos: LogPos(0) }));
}

#[test]
fn x2_floor_includes_the_epoch_of_the_last_stream() {
    let mut w = World::new();
    w.attach(7, 0, AttachKind::Partial).unwrap();
    let durable = w.on_disk();
    w.restart(durable);
    assert_eq!(w.election.durable().vote.floor, Some(AckFloor::after(Epoch(7))));
}

#[test]
fn x3_primary_of_epoch_zero_counts_only_with_replicas() {
    let mut w = World::new();
    assert_eq!((w.election.role(), w.election.ex_primary()), (Role::Primary(Epoch(0)), None));
    w.fence(1, w.run_a).unwrap();
    assert_eq!(w.election.ex_primary(), None, "it had no replicas");
    let mut w = World::new();
    w.election.note_replicas();
    assert_eq!(w.election.ex_primary(), Some(Epoch(0)));
    w.fence(1, w.run_a).unwrap();
    assert_eq!(w.election.ex_primary(), Some(Epoch(0)));
}

#[test]
fn x3_ex_primary_ends_with_the_next_stream() {
    let mut w = World::new();
    w.elect(5);
    w.fence(6, w.run_b).unwrap();
    let answer = fence_answer(w.write(), &w).unwrap();
    assert_eq!(answer.ex_primary, Some(Epoch(5)));
    w.attach(6, 500, AttachKind::Partial).unwrap();
    assert_eq!(w.election.ex_primary(), None);
}

#[test]
fn follow_is_refused_below_the_promise_and_by_the_primary() {
    let mut w = World::new();
    w.elect(5);
    let primary = Address { host: "h".into(), port: 1 };
    let mut request = FollowRequest { group: GROUP.into(), epoch: Epoch(4), primary, node: None };
    assert!(matches!(w.election.follow(&request, RequestId(1)), Err(Refusal::Fenced(_))));
    request.epoch = Epoch(5);
    assert!(matches!(w.election.follow(&request, RequestId(1)), Err(Refusal::Fenced(_))));
    assert_eq!(w.election.role(), Role::Primary(Epoch(5)));
    request.epoch = Epoch(6);
    assert_eq!((w.election.follow(&request, RequestId(1)), w.election.role()), (Ok(()), Role::Replica));
    assert!(matches!(w.write()[..], [Granted::Follow(RequestId(1))]));
}

#[test]
fn declared_primary_follows_unless_it_was_elected() {
    let mut w = World::new();
    w.elect(5);
    let primary = Address { host: "h".into(), port: 1 };
    let request = FollowRequest { group: GROUP.into(), epoch: Epoch(5), primary, node: None };
    assert!(w.election.follow_if_declared(&request, RequestId(1)).is_err());
    w.election.follow_manually(&request.primary);
    w.election.forget_primary();
    assert_eq!(w.election.resume(), Epoch(5));
    assert_eq!(w.election.follow_if_declared(&request, RequestId(1)), Ok(()));
}

/// Otherwise two primaries of a group without any failover could not be joined.
#[test]
fn manual_primary_in_epoch_zero_can_follow_again() {
    let mut w = World::new();
    let primary = Address { host: "h".into(), port: 1 };
    w.election.follow_manually(&primary);
    assert_eq!(w.election.promote_manually(), Epoch::ZERO);
    let request = FollowRequest { group: GROUP.into(), epoch: Epoch::ZERO, primary, node: None };
    assert_eq!((w.election.follow(&request, RequestId(1)), w.election.role()), (Ok(()), Role::Replica));
    assert_eq!(w.election.role(), Role::Replica);
}

#[test]
fn restarted_replica_follows_its_last_primary() {
    let mut w = World::new();
    let primary = Address { host: "h".into(), port: 1 };
    w.election.follow_manually(&primary);
    let durable = w.on_disk();
    w.restart(durable);
    assert_eq!(w.election.role(), Role::Replica);
    assert_eq!(w.election.durable().role, DurableRole::Replica(primary));
}

#[test]
fn fence_of_another_group_is_refused() {
    let mut w = World::new();
    w.fence(5, w.run_a).unwrap();
    let request = FenceRequest { group: "other".into(), epoch: Epoch(9), leader: w.run_a, identity: None };
    assert_eq!(w.election.fence(&request, RequestId(1)), Err(Refusal::WrongGroup(GROUP.into())));
    assert_eq!(w.election.durable().vote.promised.epoch, Epoch(5));
}

#[test]
fn epoch_far_ahead_is_refused() {
    let mut w = World::new();
    assert_eq!(w.fence(u64::MAX, w.run_a), Err(Refusal::Jump(Epoch(u64::MAX))));
    assert_eq!(w.election.durable().vote.promised.epoch, Epoch(0));
}

#[test]
fn t1_node_that_follows_a_primary_since_the_fence_is_not_promoted() {
    let mut w = World::new();
    w.fence(1, w.run_a).unwrap();
    w.election.follow_manually(&Address { host: "h".into(), port: 1 });
    assert!(matches!(w.promote(1, w.run_a), Err(Refusal::NoPromise(_))));
    assert_eq!(w.election.durable().vote.accepted, Epoch::ZERO);
}
