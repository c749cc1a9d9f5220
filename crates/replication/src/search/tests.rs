//! Tests of the ways in which a restarted node finds its role.

use super::*;
use crate::peers::KnownSentinel;
use tanist_types::{Epoch, Rng, RunId};

fn at(ms: u64) -> Mono {
    Mono::from_millis(ms)
}

fn address(port: u16) -> Address {
    Address { host: "h".into(), port }
}

fn id(seed: u64) -> ReplId {
    ReplId::random(&mut Rng::from_seed(seed))
}

const OWN: u16 = 1;
const REPLICA: u16 = 2;
const OTHER: u16 = 3;

/// A node at position 100 of history 7, which had begun in history 6.
struct World {
    search: RoleSearch,
    own: (ReplId, LogPos),
}

impl World {
    fn new(sentinels: u16, replicas: &[u16]) -> World {
        World::with_timeout(sentinels, replicas, Some(Duration::from_secs(3)))
    }

    fn with_timeout(sentinels: u16, replicas: &[u16], timeout: Option<Duration>) -> World {
        let sentinel = |n: u16| KnownSentinel {
            id: RunId::random(&mut Rng::from_seed(n.into())),
            address: address(100 + n),
            group: "g".into(),
        };
        let replicas = replicas.iter().map(|port| address(*port)).collect();
        let peers = Peers::new((0..sentinels).map(sentinel).collect(), replicas, Some(address(OWN)));
        let mut stored = PersistentState {
            contacts: crate::Contacts { peers, ..Default::default() },
            service: crate::Service::Replicas,
            ..PersistentState::fresh(&mut Rng::from_seed(1))
        };
        stored.log.lineage = Lineage::new(id(6), Epoch::ZERO, LogPos(0));
        stored.log.lineage.start_segment(id(7), Epoch::ZERO, LogPos(50));
        let search = RoleSearch::new(&stored, (&stored.log.lineage, stored.log.end), timeout, at(0));
        World { search, own: (id(7), LogPos(100)) }
    }

    /// Answers all due questions; those for which `answer` returns `None` fail.
    fn ask(&mut self, ms: u64, answer: impl Fn(&Address, &Question) -> Option<Answer>) {
        for (ix, address, question) in self.search.questions(at(ms)) {
            match answer(&address, &question) {
                Some(answer) => self.search.answered(ix, answer, at(ms)),
                None => self.search.failed(ix, at(ms)),
            }
        }
    }

    fn verdict(&mut self, ms: u64) -> Verdict {
        self.search.verdict(self.own, Observed::default(), at(ms))
    }
}

fn report(role: ReplicaRole, history: u64, end: u64) -> Option<Answer> {
    let report = ReplicaReport {
        role,
        history: id(history),
        earlier: Vec::new(),
        end: LogPos(end),
        epoch: Epoch::ZERO,
        has_own_changes: false,
        restores: true,
    };
    Some(Answer::Position(Some(report)))
}

/// Every sentinel names `primary`; the process there is this one if it is at [`OWN`].
fn named(primary: u16) -> impl Fn(&Address, &Question) -> Option<Answer> {
    move |at, question| match question {
        Question::Primary { .. } => Some(Answer::Primary(Some(address(primary)))),
        Question::Identity => Some(Answer::Identity(at.port == OWN)),
        Question::Position => report(ReplicaRole::Waiting, 7, 100),
    }
}

#[test]
fn tanist_sentinels_are_waited_for() {
    let mut w = World::new(3, &[REPLICA]);
    w.ask(0, |at, _| (at.port < 102).then_some(Answer::Assigns(None)));
    assert_eq!(w.verdict(2_999), Verdict::Wait(Awaited::Assignment));
    assert_eq!(w.verdict(3_000), Verdict::Resume(Basis::Timeout), "they monitor another node");
    let mut w = World::new(3, &[]);
    let observed = Observed { assigning: 2, hellos: &[] };
    assert_eq!(w.search.verdict(w.own, observed, at(9_999)), Verdict::Wait(Awaited::Assignment));
}

/// Its former replicas were promoted so often since that their histories look unrelated.
#[test]
fn node_at_a_new_address_follows_the_primary_that_tanist_sentinels_name() {
    let answer = |primary: u16| {
        move |at: &Address, question: &Question| match question {
            Question::Primary { .. } => Some(Answer::Assigns(Some(address(primary)))),
            Question::Identity => Some(Answer::Identity(at.port == OWN)),
            Question::Position => report(ReplicaRole::Primary, 99, 200),
        }
    };
    for timeout in [Some(Duration::from_secs(3)), None] {
        let mut w = World::with_timeout(3, &[REPLICA], timeout);
        w.ask(0, answer(REPLICA));
        assert_eq!(w.verdict(999), Verdict::Wait(Awaited::Assignment), "they may still find it");
        assert_eq!(w.verdict(1_000), Verdict::Wait(Awaited::Assignment), "the process there is asked first");
        w.ask(1_000, answer(REPLICA));
        assert_eq!(w.verdict(1_000), Verdict::Follow(address(REPLICA), Basis::Sentinels));
        let observed = Observed { assigning: 2, hellos: &[] };
        assert_eq!(w.search.verdict(w.own, observed, at(1_000)), Verdict::Wait(Awaited::Assignment));
    }
    let mut w = World::new(3, &[]);
    for ms in [1_000, 2_000] {
        w.ask(ms, answer(OWN));
        assert_eq!(w.verdict(ms), Verdict::Wait(Awaited::Assignment), "they name this node");
    }
}

/// The sentinels may need longer than the timeout to notice that it is gone.
#[test]
fn node_at_a_new_address_waits_until_it_is_replaced() {
    let answer = |primary: u16| {
        move |at: &Address, question: &Question| match question {
            Question::Primary { .. } => Some(Answer::Assigns(Some(address(primary)))),
            Question::Identity => (at.port != OWN).then_some(Answer::Identity(false)),
            Question::Position => report(ReplicaRole::Waiting, 7, 100),
        }
    };
    let mut w = World::new(3, &[REPLICA]);
    w.ask(0, answer(OWN));
    for ms in [3_000, 20_000, 59_999] {
        w.ask(ms, answer(OWN));
        assert_eq!(w.verdict(ms), Verdict::Wait(Awaited::Assignment), "{ms}");
    }
    assert_eq!(w.verdict(63_000), Verdict::Resume(Basis::Timeout));
    w.ask(64_000, answer(REPLICA));
    w.verdict(64_000);
    w.ask(64_000, answer(REPLICA));
    assert_eq!(w.verdict(64_000), Verdict::Follow(address(REPLICA), Basis::Sentinels));

    let mut w = World::new(3, &[]);
    w.ask(0, answer(OWN));
    w.ask(3_000, answer(OWN));
    assert_eq!(w.verdict(3_000), Verdict::Resume(Basis::Timeout), "there is no other node");
}

#[test]
fn minority_of_tanist_sentinels_is_not_waited_for_longer_than_the_timeout() {
    let mut w = World::new(3, &[]);
    w.ask(0, |at, _| (at.port == 100).then_some(Answer::Assigns(None)));
    assert_eq!(w.verdict(2_999), Verdict::Wait(Awaited::Sentinels));
    assert_eq!(w.verdict(3_000), Verdict::Resume(Basis::Timeout));
}

#[test]
fn node_named_by_a_majority_resumes() {
    let mut w = World::new(3, &[REPLICA]);
    w.ask(0, named(OWN));
    assert_eq!(w.verdict(0), Verdict::Wait(Awaited::Sentinels), "the process at that address is asked first");
    w.ask(0, named(OWN));
    assert_eq!(w.verdict(0), Verdict::Resume(Basis::Sentinels));
}

#[test]
fn node_follows_the_primary_that_a_majority_names() {
    let mut w = World::new(3, &[REPLICA]);
    w.ask(0, named(OTHER));
    w.verdict(0);
    w.ask(0, named(OTHER));
    assert_eq!(w.verdict(0), Verdict::Follow(address(OTHER), Basis::Sentinels));
}

#[test]
fn minority_of_sentinels_decides_nothing() {
    let mut w = World::new(3, &[]);
    w.ask(0, |at, question| named(OTHER)(at, question).filter(|_| at.port <= 100));
    assert_eq!(w.verdict(0), Verdict::Wait(Awaited::Sentinels));
}

#[test]
fn hello_messages_count_as_answers() {
    let mut w = World::new(3, &[]);
    let hellos = [address(OWN), address(OWN)];
    let observed = Observed { assigning: 0, hellos: &hellos };
    w.search.verdict(w.own, observed, at(0));
    w.ask(0, |_, question| (*question == Question::Identity).then_some(Answer::Identity(true)));
    assert_eq!(w.search.verdict(w.own, observed, at(0)), Verdict::Resume(Basis::Sentinels));
}

#[test]
fn node_that_has_moved_does_not_follow_the_process_at_its_old_address() {
    let mut w = World::new(1, &[]);
    let moved = |at: &Address, question: &Question| match question {
        Question::Identity => Some(Answer::Identity(false)),
        _ => named(OWN)(at, question),
    };
    w.ask(0, moved);
    w.verdict(0);
    w.ask(0, moved);
    assert_eq!(w.verdict(0), Verdict::Wait(Awaited::Sentinels));
}

#[test]
fn unreachable_primary_is_followed_after_the_timeout() {
    let mut w = World::new(1, &[]);
    let silent = |at: &Address, question: &Question| {
        named(OTHER)(at, question).filter(|_| *question != Question::Identity)
    };
    w.ask(0, silent);
    w.verdict(0);
    w.ask(0, silent);
    assert_eq!(w.verdict(2_999), Verdict::Wait(Awaited::Sentinels));
    assert_eq!(w.verdict(3_000), Verdict::Follow(address(OTHER), Basis::Sentinels));
}

#[test]
fn node_without_sentinels_resumes_once_all_replicas_have_answered() {
    let mut w = World::new(0, &[REPLICA, OTHER]);
    w.ask(0, |at, _| report(ReplicaRole::Waiting, 7, 100).filter(|_| at.port == REPLICA));
    assert_eq!(w.verdict(2_999), Verdict::Wait(Awaited::Replicas), "the other one may have more");
    assert_eq!(w.verdict(3_000), Verdict::Resume(Basis::Replicas));
    assert!(w.search.silent_replicas().eq([&address(OTHER)]));
    w.search.absent(PeerIx(1), at(0));
    assert_eq!(w.verdict(499), Verdict::Wait(Awaited::Replicas));
    assert_eq!(w.verdict(500), Verdict::Resume(Basis::Replicas), "the other one has no process");
    w.ask(100, |_, _| report(ReplicaRole::Waiting, 7, 90));
    assert_eq!(w.verdict(100), Verdict::Resume(Basis::Replicas));
}

#[test]
fn unrelated_node_at_the_address_of_a_replica_does_not_shorten_the_wait() {
    let mut w = World::new(0, &[REPLICA, OTHER]);
    w.ask(0, |at, _| report(ReplicaRole::Waiting, 99, 100).filter(|_| at.port == REPLICA));
    assert_eq!(w.verdict(2_999), Verdict::Wait(Awaited::Replicas));
}

#[test]
fn missing_part_is_copied_from_the_replica_that_has_most() {
    let mut w = World::new(0, &[REPLICA, OTHER]);
    w.ask(0, |at, _| report(ReplicaRole::Waiting, 7, 100 + u64::from(at.port)));
    for second in 0..20 {
        assert_eq!(
            w.verdict(second * 1_000),
            Verdict::Restore(address(OTHER)),
            "no other one has everything"
        );
        w.search.restored(&lineage(&[7]), false, at(second * 1_000));
        assert_eq!(w.verdict(second * 1_000 + 999), Verdict::Wait(Awaited::Replicas));
        w.ask((second + 1) * 1_000, |at, _| report(ReplicaRole::Waiting, 7, 100 + u64::from(at.port)));
    }
    w.search.restored(&lineage(&[7]), true, at(20_000));
    w.own.1 = LogPos(103);
    w.ask(20_000, |at, _| report(ReplicaRole::Waiting, 7, 100 + u64::from(at.port)));
    assert_eq!(w.verdict(20_000), Verdict::Resume(Basis::Replicas));
}

#[test]
fn replica_that_refuses_the_password_is_waited_for_a_minute() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(0, |_, _| Some(Answer::Refused));
    assert_eq!(w.verdict(59_999), Verdict::Wait(Awaited::Access));
    assert_eq!(w.verdict(60_000), Verdict::Resume(Basis::Timeout));
}

#[test]
fn replica_that_refuses_the_password_is_waited_for_although_another_one_has_answered() {
    let mut w = World::new(0, &[REPLICA, OTHER]);
    w.ask(
        0,
        |at, _| if at.port == OTHER { Some(Answer::Refused) } else { report(ReplicaRole::Waiting, 7, 100) },
    );
    assert_eq!(w.verdict(59_999), Verdict::Wait(Awaited::Access));
    assert_eq!(w.verdict(60_000), Verdict::Resume(Basis::Replicas));
}

#[test]
fn configured_primary_that_was_no_replica_is_followed_although_it_is_silent() {
    let mut w = World::new(0, &[REPLICA]);
    w.search.prefer_configured(address(OTHER));
    w.ask(0, |at, _| report(ReplicaRole::Waiting, 7, 100).filter(|_| at.port == REPLICA));
    assert_eq!(w.verdict(999), Verdict::Wait(Awaited::Replicas));
    assert_eq!(w.verdict(1_000), Verdict::Follow(address(OTHER), Basis::Configuration));
}

#[test]
fn replica_that_is_loading_is_waited_for() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(100_000, |_, _| Some(Answer::Loading));
    assert_eq!(w.verdict(100_000), Verdict::Wait(Awaited::Replicas));
    w.ask(101_000, |_, _| report(ReplicaRole::Waiting, 7, 200));
    assert_eq!(w.verdict(101_000), Verdict::Restore(address(REPLICA)));
}

#[test]
fn slow_replica_gets_more_time_for_each_answer() {
    let mut w = World::with_timeout(0, &[REPLICA], None);
    let asked: Vec<u64> =
        (0..9_000).step_by(250).filter(|ms| !w.search.questions(at(*ms)).is_empty()).collect();
    assert_eq!(asked, [0, 1_000, 2_500, 4_750, 8_250]);
}

#[test]
fn replica_that_falls_silent_while_it_loads_is_not_waited_for_without_end() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(100_000, |_, _| Some(Answer::Loading));
    // With too many clients, it may close a connection without its error.
    w.ask(110_000, |_, _| None);
    assert_eq!(w.verdict(114_000), Verdict::Wait(Awaited::Replicas));
    assert_eq!(w.verdict(115_000), Verdict::Resume(Basis::Timeout));
}

#[test]
fn sentinels_that_refuse_the_password_get_time_to_promote_a_replica() {
    let mut w = World::new(3, &[REPLICA]);
    for (ms, role, verdict) in [
        (5_000, ReplicaRole::Waiting, Verdict::Wait(Awaited::Sentinels)),
        (6_000, ReplicaRole::Primary, Verdict::Follow(address(REPLICA), Basis::Replicas)),
    ] {
        w.ask(
            ms,
            |at, _| if at.port == REPLICA { report(role.clone(), 7, 100) } else { Some(Answer::Refused) },
        );
        assert_eq!(w.verdict(ms), verdict);
    }
}

#[test]
fn timeout_does_not_end_the_search_while_the_sentinels_switch() {
    let mut w = World::new(3, &[REPLICA]);
    for (ms, named) in [(0, [OWN; 3]), (5_000, [OWN; 3]), (5_100, [OWN, REPLICA, OTHER])] {
        w.ask(ms, |at, question| match question {
            Question::Primary { .. } => {
                Some(Answer::Assigns(Some(address(named[usize::from(at.port) - 100]))))
            }
            Question::Identity => None,
            Question::Position => report(ReplicaRole::Waiting, 7, 100),
        });
        assert_eq!(w.verdict(ms), Verdict::Wait(Awaited::Assignment), "{ms}");
    }
}

fn lineage(histories: &[u64]) -> Lineage {
    let mut lineage = Lineage::new(id(histories[0]), Epoch::ZERO, LogPos(0));
    for history in &histories[1..] {
        lineage.start_segment(id(*history), Epoch::ZERO, LogPos(50));
    }
    lineage
}

/// The state file was last written before history 8 began.
#[test]
fn copied_data_is_not_replaced_by_older_data() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(0, |_, _| report(ReplicaRole::Waiting, 8, 200));
    w.search.restored(&lineage(&[7, 8]), true, at(0));
    w.own = (id(8), LogPos(300));
    w.ask(0, |_, _| report(ReplicaRole::Waiting, 8, 200));
    assert_eq!(w.verdict(0), Verdict::Resume(Basis::Replicas));
}

#[test]
fn loaded_history_that_the_state_file_lacks_is_the_latest() {
    let mut stored = PersistentState::fresh(&mut Rng::from_seed(1));
    stored.log.lineage = lineage(&[6, 7]);
    let search = RoleSearch::new(&stored, (&lineage(&[5, 6, 7, 8]), stored.log.end), None, at(0));
    assert_eq!(search.histories, [5, 6, 7, 8].map(id));
}

#[test]
fn later_history_counts_more_than_a_longer_log() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(0, |_, _| report(ReplicaRole::Waiting, 6, 900));
    assert_eq!(w.verdict(0), Verdict::Resume(Basis::Replicas));
    w.own = (id(6), LogPos(900));
    assert_eq!(w.verdict(0), Verdict::Resume(Basis::Replicas));
    w.ask(100, |_, _| report(ReplicaRole::Waiting, 7, 60));
    assert_eq!(w.verdict(100), Verdict::Restore(address(REPLICA)));
}

#[test]
fn empty_node_takes_everything_from_its_replica() {
    let mut w = World::new(0, &[REPLICA]);
    w.own = (id(99), LogPos(0));
    w.ask(0, |_, _| report(ReplicaRole::Waiting, 6, 0));
    assert_eq!(w.verdict(0), Verdict::Restore(address(REPLICA)));
}

#[test]
fn promoted_replica_is_followed_and_an_unrelated_node_at_its_address_is_not() {
    let mut w = World::new(0, &[REPLICA]);
    let promoted = |previous: Option<ReplId>| {
        let (role, history) = (ReplicaRole::Primary, id(50));
        let report = ReplicaReport {
            role,
            history,
            earlier: previous.into_iter().collect(),
            end: LogPos(7),
            epoch: Epoch::ZERO,
            has_own_changes: false,
            restores: true,
        };
        Some(Answer::Position(Some(report)))
    };
    w.ask(0, |_, _| promoted(None));
    assert_eq!(w.verdict(0), Verdict::Resume(Basis::Alone));
    w.ask(100, |_, _| promoted(Some(id(7))));
    assert_eq!(w.verdict(100), Verdict::Follow(address(REPLICA), Basis::Replicas));
}

#[test]
fn redis_that_is_a_primary_with_less_data_is_not_followed() {
    for (missing, is_followed) in [(0, true), (1, false)] {
        let mut w = World::new(0, &[REPLICA]);
        let Some(Answer::Position(Some(of_tanist))) = report(ReplicaRole::Primary, 50, w.own.1.0 - missing)
        else {
            unreachable!("it is a report")
        };
        let of_redis = ReplicaReport { earlier: vec![id(7)], restores: false, ..of_tanist };
        w.ask(100, |_, _| Some(Answer::Position(Some(of_redis.clone()))));
        assert_eq!(matches!(w.verdict(100), Verdict::Follow(..)), is_followed);
    }
}

#[test]
fn promoted_replica_is_not_followed_against_the_sentinels() {
    let mut w = World::new(3, &[REPLICA]);
    let (role, history, earlier) = (ReplicaRole::Primary, id(50), vec![id(7)]);
    let report = ReplicaReport {
        role,
        history,
        earlier,
        end: LogPos(7),
        epoch: Epoch::ZERO,
        has_own_changes: false,
        restores: true,
    };
    w.ask(2000, |_, question| match question {
        Question::Primary { .. } => Some(Answer::Assigns(None)),
        _ => Some(Answer::Position(Some(report.clone()))),
    });
    assert_eq!(w.verdict(2000), Verdict::Wait(Awaited::Assignment));
    assert!(!w.search.may_lack_data(), "the sentinels may promote this node");
}

#[test]
fn replica_of_another_primary_leads_to_it() {
    let ask = |primary: u16, history: u64| {
        let (role, earlier, end) = (ReplicaRole::Following(address(primary)), vec![id(7)], LogPos(120));
        let report = ReplicaReport {
            role,
            history: id(history),
            earlier,
            end,
            epoch: Epoch::ZERO,
            has_own_changes: false,
            restores: true,
        };
        move |at: &Address, question: &Question| match question {
            Question::Identity => Some(Answer::Identity(at.port == OWN)),
            _ => Some(Answer::Position(Some(report.clone()))),
        }
    };
    let mut w = World::new(0, &[REPLICA]);
    w.ask(0, ask(OTHER, 8));
    assert_eq!(w.verdict(0), Verdict::Wait(Awaited::Replicas), "that may be this process");
    w.ask(0, ask(OTHER, 8));
    assert_eq!(w.verdict(0), Verdict::Follow(address(OTHER), Basis::Replicas));
    for (primary, case) in [(OWN, "it has not noticed the restart yet"), (OTHER, "it follows a predecessor")]
    {
        let mut w = World::new(0, &[REPLICA]);
        w.ask(0, ask(primary, 6));
        w.verdict(0);
        w.ask(0, ask(primary, 6));
        assert_eq!(w.verdict(0), Verdict::Resume(Basis::Replicas), "{case}");
    }
}

#[test]
fn node_waits_for_a_restarted_replica_that_has_more() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(0, |_, _| report(ReplicaRole::Recovering, 7, 101));
    assert_eq!(w.verdict(2_999), Verdict::Wait(Awaited::Replicas));
    assert_eq!(w.verdict(3_000), Verdict::Restore(address(REPLICA)));
    w.ask(100, |_, _| report(ReplicaRole::Recovering, 7, 100));
    assert_eq!(w.verdict(100), Verdict::Resume(Basis::Replicas));
}

#[test]
fn node_copies_at_once_from_an_idle_replica_of_an_earlier_epoch_that_has_more() {
    let mut w = World::with_timeout(0, &[REPLICA], None);
    w.search.epoch = Epoch(1);
    w.ask(0, |_, _| report(ReplicaRole::Recovering, 7, 101));
    assert_eq!(w.verdict(0), Verdict::Restore(address(REPLICA)));
}

#[test]
fn node_without_answers_resumes_after_the_timeout_or_waits() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(0, |_, _| None);
    assert_eq!(w.search.deadline(), at(100), "asked again");
    assert_eq!(w.verdict(2_999), Verdict::Wait(Awaited::Replicas));
    assert_eq!(w.verdict(3_000), Verdict::Resume(Basis::Timeout));
    let mut w = World::with_timeout(0, &[REPLICA, OTHER], None);
    w.ask(0, |at, _| report(ReplicaRole::Waiting, 7, 100).filter(|_| at.port == REPLICA));
    assert_eq!(w.verdict(999_999), Verdict::Wait(Awaited::Replicas), "the other one may have more");
}

#[test]
fn peers_of_an_older_state_file_are_waited_for() {
    let mut stored = PersistentState::fresh(&mut Rng::from_seed(1));
    let verdict = |stored: &PersistentState, ms| {
        let mut search = RoleSearch::new(
            stored,
            (&stored.log.lineage, stored.log.end),
            Some(Duration::from_secs(3)),
            at(0),
        );
        search.verdict((id(7), LogPos(100)), Observed::default(), at(ms))
    };
    assert_eq!(verdict(&stored, 0), Verdict::Resume(Basis::Alone));
    stored.service = crate::Service::Replicas;
    assert_eq!(verdict(&stored, 2_999), Verdict::Wait(Awaited::Replicas));
    assert_eq!(verdict(&stored, 3_000), Verdict::Resume(Basis::Timeout));
}

#[test]
fn unanswered_question_is_sent_again() {
    let mut w = World::new(1, &[]);
    assert_eq!(w.search.questions(at(0)).len(), 1);
    assert!(w.search.questions(at(999)).is_empty());
    assert_eq!(w.search.questions(at(1_000)).len(), 1);
}

#[test]
fn replica_behind_another_replica_names_no_successor() {
    let mut w = World::new(0, &[REPLICA]);
    for ms in [0, 100] {
        w.ask(ms, |_, question| match question {
            Question::Identity => Some(Answer::Identity(false)),
            _ => report(ReplicaRole::Following(address(OTHER)), 7, 100),
        });
        assert_eq!(w.verdict(ms), Verdict::Resume(Basis::Replicas));
    }
}

#[test]
fn newer_data_is_copied_back_if_tanist_sentinels_assign_no_role() {
    let mut w = World::new(3, &[REPLICA]);
    let ask = |end| {
        move |at: &Address, question: &Question| match question {
            Question::Primary { .. } => Some(Answer::Assigns(Some(address(OWN)))),
            Question::Identity => Some(Answer::Identity(at.port == OWN)),
            Question::Position => report(ReplicaRole::Waiting, 7, end),
        }
    };
    w.ask(0, ask(100));
    assert_eq!((w.verdict(0), w.search.may_lack_data()), (Verdict::Wait(Awaited::Assignment), false));
    w.ask(100, ask(200));
    assert_eq!((w.verdict(100), w.search.may_lack_data()), (Verdict::Wait(Awaited::Assignment), true));
    assert_eq!(w.verdict(1_000), Verdict::Restore(address(REPLICA)));
}

#[test]
fn node_does_not_follow_its_predecessor() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(0, |_, _| report(ReplicaRole::Primary, 6, 500));
    assert_eq!(w.verdict(0), Verdict::Resume(Basis::Replicas));
    assert_eq!(w.search.rival(), Some(&address(REPLICA)));
}

#[test]
fn node_does_not_resume_with_the_log_of_a_later_election() {
    let (role, earlier, end) = (ReplicaRole::Waiting, vec![id(7)], LogPos(120));
    let later = ReplicaReport {
        role,
        history: id(8),
        earlier,
        end,
        epoch: Epoch(1),
        has_own_changes: false,
        restores: true,
    };
    let mut w = World::new(0, &[REPLICA]);
    w.ask(0, |_, _| Some(Answer::Position(Some(later.clone()))));
    assert_eq!(w.verdict(60_000), Verdict::Wait(Awaited::Assignment));
}

/// The node has written under history 7, and only the marker of its election in epoch 3 under history 9.
#[test]
fn branch_that_has_lost_an_election_is_no_newer_data() {
    let cases = [(2, 9, false), (3, 9, true), (2, 7, true)];
    for (epoch, loaded, lacks_data) in cases {
        let mut w = World::new(3, &[REPLICA]);
        w.search.learn(&lineage(&[7, 9]));
        (w.search.epoch, w.search.last_written, w.own.0) = (Epoch(3), id(7), id(loaded));
        let mut answer = report(ReplicaRole::Waiting, 8, 90);
        if let Some(Answer::Position(Some(report))) = &mut answer {
            (report.earlier, report.epoch) = (vec![id(7)], Epoch(epoch));
        }
        w.ask(2000, |_, question| match question {
            Question::Primary { .. } => Some(Answer::Assigns(None)),
            _ => answer.clone(),
        });
        w.verdict(2000);
        assert_eq!(w.search.may_lack_data(), lacks_data, "branch of epoch {epoch}, history {loaded} loaded");
    }
}

#[test]
fn replica_with_changes_of_its_own_is_copied_last() {
    let mut w = World::new(0, &[REPLICA, OTHER]);
    let answer = |at: &Address, _: &Question| {
        let mut answer = report(ReplicaRole::Waiting, 7, if at.port == OTHER { 130 } else { 120 });
        if let Some(Answer::Position(Some(report))) = &mut answer {
            report.has_own_changes = at.port == OTHER;
        }
        answer
    };
    w.ask(0, answer);
    assert_eq!(w.verdict(0), Verdict::Restore(address(REPLICA)));
    w.own.1 = LogPos(120);
    assert_eq!(w.verdict(0), Verdict::Restore(address(OTHER)));
}
