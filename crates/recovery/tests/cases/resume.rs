//! The cases of `resume.txt`.

use super::{assert_covers, check};
use std::time::Duration;
use tanist_protocol::Address;
use tanist_recovery::resume::{
    Answer, Basis, Caveat, Configured, Delay, Elapsed, Lead, Past, Peer, Position, Present, Question,
    ReplicaReport, ReplicaRole, Verdict, resume,
};
use tanist_recovery::start::Patience;
use tanist_types::{Epoch, LogPos, ReplId};

const CASES: &str = include_str!("resume.txt");

fn address(name: &str) -> Address {
    Address { host: name.to_owned(), port: 1 }
}

fn history(name: &str) -> ReplId {
    ReplId::from_bytes([name.as_bytes()[0]; 20])
}

fn position(text: &str) -> Position {
    let (name, end) = text.split_once('@').unwrap();
    (history(name), LogPos(end.parse().unwrap()))
}

fn millis(text: &str) -> Duration {
    Duration::from_millis(text.parse().unwrap())
}

fn pair(word: &str) -> (&str, &str) {
    word.split_once('=').unwrap_or((word, ""))
}

fn describe_node(words: &[&str], past: &mut Past, present: &mut Present, elapsed: &mut Elapsed) {
    for (name, value) in words.iter().copied().map(pair) {
        match name {
            "after" => (elapsed.total, elapsed.timed) = (millis(value), millis(value)),
            "timed" => elapsed.timed = millis(value),
            "informed" => elapsed.informed = Some(millis(value)),
            "log" => present.end = position(value),
            "histories" => past.histories = value.split(',').map(history).collect(),
            "written" => past.last_written = history(value),
            "epoch" => past.epoch = Epoch(value.parse().unwrap()),
            "majority" => past.needs_majority = true,
            "unknown-peers" => past.has_unknown_peers = true,
            "no-timeout" => (past.timeout, past.patience) = (None, Patience::Unlimited),
            "patient" => past.patience = Patience::ForReplicas,
            "replicaof" | "replicaof-former" => {
                let was_replica = name == "replicaof-former";
                past.configured =
                    Some(Configured { address: address(value), was_replica, comes_first: true });
            }
            "connected" => present.assigning = value.parse().unwrap(),
            "hellos" => present.hellos = value.split(',').map(address).collect(),
            "partners" => present.partners = value.split(',').map(address).collect(),
            "elected" => present.was_elected = true,
            "member" => present.may_lead_unelected = false,
            "fenced" => present.is_fenced = true,
            "idle" => present.is_kept_idle = true,
            "erased" => present.has_erased = true,
            _ => panic!("unknown word {name}"),
        }
    }
}

fn sentinel(word: &str) -> Peer {
    let named = |name: &str| (!name.is_empty()).then(|| address(name));
    let answer = match pair(word) {
        ("assigns", name) => Some(Answer::Assigns(named(name))),
        ("names", name) => Some(Answer::Primary(named(name))),
        ("refuses", _) => Some(Answer::Refused),
        ("silent", _) => None,
        _ => panic!("unknown word {word}"),
    };
    Peer { answer, ..Peer::new(address("S"), Question::Primary { group: "g".into() }) }
}

fn replica(name: &str, words: &[&str]) -> Peer {
    let mut peer = Peer::new(address(name), Question::Position);
    let mut role = None;
    let mut report = ReplicaReport {
        role: ReplicaRole::Waiting,
        history: history("b"),
        earlier: Vec::new(),
        end: LogPos(100),
        epoch: Epoch::ZERO,
        has_own_changes: false,
        restores: true,
    };
    for (name, value) in words.iter().copied().map(pair) {
        match name {
            "waits" => role = Some(ReplicaRole::Waiting),
            "primary" => role = Some(ReplicaRole::Primary),
            "restarted" => role = Some(ReplicaRole::Recovering),
            "follows" => role = Some(ReplicaRole::Following(address(value))),
            "log" => (report.history, report.end) = position(value),
            "from" => report.earlier = vec![history(value)],
            "epoch" => report.epoch = Epoch(value.parse().unwrap()),
            "own-changes" => report.has_own_changes = true,
            "redis" => report.restores = false,
            "loading" => peer.answer = Some(Answer::Loading),
            "refuses" => peer.answer = Some(Answer::Refused),
            "absent" => peer.is_absent = true,
            "departed" => peer.has_departed = true,
            "silent" => {}
            _ => panic!("unknown word {name}"),
        }
    }
    if let Some(role) = role {
        peer.answer = Some(Answer::Position(Some(ReplicaReport { role, ..report })));
    }
    peer
}

fn hosts(addresses: &[Address]) -> String {
    Vec::from_iter(addresses.iter().map(|address| &*address.host)).join(",")
}

fn decide(lines: &[&str]) -> String {
    let mut past = Past {
        address: Some(address("A")),
        histories: vec![history("a"), history("b")],
        last_written: history("b"),
        led: Some(history("b")),
        epoch: Epoch::ZERO,
        needs_majority: false,
        has_unknown_peers: false,
        configured: None,
        timeout: Some(Duration::from_secs(3)),
        patience: Patience::Limited,
    };
    let mut present = Present {
        end: position("b@100"),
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
    let (mut peers, mut elapsed) = (Vec::new(), Elapsed::default());
    for line in lines {
        match Vec::from_iter(line.split_whitespace()).as_slice() {
            ["node", words @ ..] => describe_node(words, &mut past, &mut present, &mut elapsed),
            ["sentinels", words @ ..] => {
                present.is_watched = true;
                past.configured.iter_mut().for_each(|configured| configured.comes_first = false);
                peers.extend(words.iter().copied().map(sentinel));
            }
            ["replica", name, words @ ..] => peers.push(replica(name, words)),
            ["process", name, word] => {
                let answer = (*word != "silent").then(|| Answer::Identity(*word == "this"));
                peers.push(Peer { answer, ..Peer::new(address(name), Question::Identity) });
            }
            _ => panic!("unknown line {line}"),
        }
    }

    let decision = resume(&past, &present, &peers, elapsed);
    let mut result = vec![match &decision.verdict {
        Verdict::Wait(delay) => format!("wait: {delay:?}"),
        Verdict::Resume(basis) => format!("resume: {basis:?}"),
        Verdict::Follow(primary, lead) => format!("follow {}: {lead:?}", primary.host),
        Verdict::CopyBack(from) => format!("copy from {}", from.host),
    }];
    result.extend(decision.caveats.iter().map(|caveat| match caveat {
        Caveat::OutdatedPrimary(primary) => format!("configured {} is outdated", primary.host),
        Caveat::PrimaryIsReplica(primary) => format!("configured {} is a replica", primary.host),
        Caveat::OutOfReach(replica) => format!("gives up the newer data of {}", replica.host),
        Caveat::Rival(replica) => format!("{} is a primary too", replica.host),
        Caveat::Silent(replicas) => format!("without {}", hosts(replicas)),
    }));
    let findings = decision.findings;
    if !findings.unidentified.is_empty() {
        result.push(format!("ask {}", hosts(&findings.unidentified)));
    }
    if findings.restarts_timeout {
        result.push("the timeout begins again".into());
    }
    if decision.verdict == Verdict::Wait(Delay::Assignment) && findings.may_lack_data == Some(true) {
        result.push("may lack data".into());
    }
    result.join("\n")
}

#[test]
fn cases() {
    check(CASES, decide);
}

#[test]
fn each_reason_has_a_case() {
    assert_covers::<Delay>(CASES);
    assert_covers::<Basis>(CASES);
    assert_covers::<Lead>(CASES);
}
