//! Tests of what a search keeps between its verdicts. The verdicts themselves have cases in the crate `recovery`.

use super::*;
use crate::peers::KnownSentinel;
use tanist_recovery::resume::{Basis, Delay, Lead, ReplicaReport, ReplicaRole};
use tanist_types::{Epoch, Rng, RunId};

const OWN: u16 = 1;
const REPLICA: u16 = 2;
const OTHER: u16 = 3;
const TIMEOUT: Duration = Duration::from_secs(3);

fn at(ms: u64) -> Mono {
    Mono::from_millis(ms)
}

fn address(port: u16) -> Address {
    Address { host: "h".into(), port }
}

fn id(seed: u64) -> ReplId {
    ReplId::random(&mut Rng::from_seed(seed))
}

fn lineage(histories: &[u64]) -> Lineage {
    let mut lineage = Lineage::new(id(histories[0]), Epoch::ZERO, LogPos(0));
    for history in &histories[1..] {
        lineage.start_segment(id(*history), Epoch::ZERO, LogPos(50));
    }
    lineage
}

fn waiting(history: u64, end: u64) -> Option<Answer> {
    Some(Answer::Position(Some(ReplicaReport {
        role: ReplicaRole::Waiting,
        history: id(history),
        earlier: Vec::new(),
        end: LogPos(end),
        epoch: Epoch::ZERO,
        has_own_changes: false,
        restores: true,
    })))
}

/// A node at position 100 of history 7, which had begun in history 6.
struct World {
    search: RoleSearch,
    end: (ReplId, LogPos),
}

impl World {
    fn new(sentinels: u16, replicas: &[u16]) -> World {
        World::configured(sentinels, replicas, None)
    }

    fn configured(sentinels: u16, replicas: &[u16], primary: Option<u16>) -> World {
        let sentinel = |n: u16| KnownSentinel {
            id: RunId::random(&mut Rng::from_seed(n.into())),
            address: address(100 + n),
            group: "g".into(),
        };
        let replicas = replicas.iter().map(|port| address(*port)).collect();
        let mut stored = PersistentState::fresh(&mut Rng::from_seed(1));
        stored.contacts.peers =
            Peers::new((0..sentinels).map(sentinel).collect(), replicas, Some(address(OWN)));
        stored.service = crate::Service::Replicas;
        stored.log.lineage = lineage(&[6, 7]);
        let loaded = (&stored.log.lineage, stored.log.end);
        let search =
            RoleSearch::new(&stored, loaded, primary.map(address), Patience::Limited, TIMEOUT, at(0));
        World { search, end: (id(7), LogPos(100)) }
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
        let present = Present {
            end: self.end,
            has_erased: false,
            assigning: 0,
            hellos: Vec::new(),
            is_watched: false,
            was_elected: false,
            may_lead_unelected: true,
            is_fenced: false,
            is_kept_idle: false,
            partners: Vec::new(),
        };
        self.search.verdict(&present, at(ms)).0
    }
}

#[test]
fn timeout_begins_when_the_sentinels_no_longer_replace_a_moved_node() {
    let answer = |primary: u16| {
        move |at: &Address, question: &Question| match question {
            Question::Primary { .. } => Some(Answer::Assigns(Some(address(primary)))),
            Question::Identity => (at.port != OWN).then_some(Answer::Identity(false)),
            Question::Position => waiting(7, 100),
        }
    };
    let mut w = World::new(3, &[REPLICA]);
    for ms in [0, 3_000, 20_000, 59_999, 62_998] {
        w.ask(ms, answer(OWN));
        assert_eq!(w.verdict(ms), Verdict::Wait(Delay::Assignment), "{ms}");
    }
    assert_eq!(w.verdict(63_000), Verdict::Resume(Basis::Timeout));
    w.ask(64_000, answer(REPLICA));
    w.verdict(64_000);
    w.ask(64_000, answer(REPLICA));
    assert_eq!(w.verdict(64_000), Verdict::Follow(address(REPLICA), Lead::Named));
}

#[test]
fn timeout_begins_again_once_when_the_configured_primary_is_a_replica() {
    let mut w = World::configured(0, &[REPLICA, OTHER], Some(REPLICA));
    w.ask(5_000, |at, _| waiting(7, 100).filter(|_| at.port == REPLICA));
    assert_eq!([5_000, 7_999].map(|ms| w.verdict(ms)), [const { Verdict::Wait(Delay::Silent) }; 2]);
    assert_eq!(w.verdict(8_000), Verdict::Resume(Basis::Replicas));
}

#[test]
fn grace_for_an_absent_replica_begins_with_the_first_related_answer() {
    for (history, verdict) in [(7, Verdict::Resume(Basis::Replicas)), (99, Verdict::Wait(Delay::Silent))] {
        let mut w = World::new(0, &[REPLICA, OTHER]);
        w.ask(100, |at, _| waiting(history, 100).filter(|_| at.port == REPLICA));
        w.search.absent(PeerIx(1), at(100));
        assert_eq!(w.verdict(599), Verdict::Wait(Delay::Silent));
        assert_eq!(w.verdict(600), verdict);
    }
}

#[test]
fn failed_copy_is_repeated_beyond_the_timeout() {
    let mut w = World::new(0, &[REPLICA, OTHER]);
    let answer = |at: &Address, _: &Question| waiting(7, 100 + u64::from(at.port));
    for ms in (0..20_000).step_by(1_000) {
        w.ask(ms, answer);
        assert_eq!((w.verdict(ms), w.search.may_lack_data()), (Verdict::CopyBack(address(OTHER)), true));
        w.search.restored(&lineage(&[7]), false, at(ms));
        assert_eq!(w.verdict(ms + 999), Verdict::Wait(Delay::Silent));
    }
    w.search.restored(&lineage(&[7]), true, at(20_000));
    w.end.1 = LogPos(103);
    w.ask(20_000, answer);
    assert_eq!((w.verdict(20_000), w.search.may_lack_data()), (Verdict::Resume(Basis::Replicas), false));
}

#[test]
fn slow_replica_gets_more_time_for_each_answer() {
    let mut w = World::new(0, &[REPLICA]);
    let asked: Vec<u64> =
        (0..9_000).step_by(250).filter(|ms| !w.search.questions(at(*ms)).is_empty()).collect();
    assert_eq!(asked, [0, 1_000, 2_500, 4_750, 8_250]);
}

#[test]
fn unreachable_replica_is_asked_again_soon() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(0, |_, _| None);
    assert_eq!(w.search.deadline(), at(100));
}

#[test]
fn replica_that_falls_silent_while_it_loads_is_not_waited_for_without_end() {
    let mut w = World::new(0, &[REPLICA]);
    w.ask(100_000, |_, _| Some(Answer::Loading));
    // With too many clients, it may close a connection without its error.
    w.ask(110_000, |_, _| None);
    assert_eq!(w.verdict(114_000), Verdict::Wait(Delay::Loading));
    assert_eq!(w.verdict(115_000), Verdict::Resume(Basis::Timeout));
}

/// The state file was last written before history 8 began.
#[test]
fn copied_data_is_not_replaced_by_older_data() {
    let mut w = World::new(0, &[REPLICA]);
    w.search.restored(&lineage(&[7, 8]), true, at(0));
    w.end = (id(8), LogPos(300));
    w.ask(0, |_, _| waiting(8, 200));
    assert_eq!(w.verdict(0), Verdict::Resume(Basis::Replicas));
}

#[test]
fn loaded_history_that_the_state_file_lacks_is_the_latest() {
    let mut histories = Vec::new();
    learn(&mut histories, &lineage(&[6, 7]), false);
    let mut restored = histories.clone();
    learn(&mut histories, &lineage(&[5, 6, 7, 8]), false);
    learn(&mut restored, &lineage(&[5, 6, 7, 8]), true);
    assert_eq!((histories, restored), ([5, 6, 7, 8].map(id).to_vec(), [6, 7, 8].map(id).to_vec()));
}

#[test]
fn state_file_without_addresses_has_unknown_peers() {
    let mut stored = PersistentState::fresh(&mut Rng::from_seed(1));
    let has_unknown_peers = |stored: &PersistentState| {
        let loaded = (&stored.log.lineage, stored.log.end);
        RoleSearch::new(stored, loaded, None, Patience::Limited, TIMEOUT, at(0)).past.has_unknown_peers
    };
    assert!(!has_unknown_peers(&stored));
    stored.service = crate::Service::Replicas;
    assert!(has_unknown_peers(&stored));
}
