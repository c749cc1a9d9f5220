//! Tests of the health of groups. Those of clusters are beside their survey.

use std::sync::Arc;

use tanist_observation::{Absence, Cause, Database, Info, Monitored, QuorumMember, Replica, SentinelInfo};
use tanist_protocol::report::QuorumStatus;
use tanist_protocol::{DiskCondition, LinkState, NodeRole, NodeStatus, Readiness, Standing};
use tanist_resp::Value;
use tanist_topology::Endpoint;
use tanist_types::{Epoch, LogEnd, LogPos};

use super::*;
use crate::Invocation;
use crate::deployment::{
    Declared, Listed, Member, Node, NodeState, Program, Sentinel, SentinelState, SyncProblem, WriteRefusal,
};
use crate::rules::Severity;

/// The floor of a node that has restarted without all of its log.
const WHOLE_EPOCH: LogEnd = LogEnd { epoch: Epoch(1), pos: LogPos(u64::MAX) };

/// Returns the group `shop` with a node and a sentinel on each of the hosts 10.0.0.`n`. The ports of a host are numbered.
fn group(hosts: &[u8]) -> Deployment {
    let member = |index: usize, port: usize| {
        let (host, earlier) =
            (hosts[index], hosts[..index].iter().filter(|other| **other == hosts[index]).count());
        Member {
            name: format!("10.0.0.{host}:{}", port + earlier),
            host: format!("10.0.0.{host}"),
            ..Member::default()
        }
    };
    let node = |index| {
        let link = (index > 0).then_some(LinkState::Up);
        let state = Some(NodeState {
            info: Info { is_replica: index > 0, link, ..Info::default() },
            ..NodeState::default()
        });
        Node { member: member(index, 6379), is_primary: index == 0, state, ..Node::default() }
    };
    let sentinel = |index| {
        let entry = |(other, port)| Listed {
            name: member(other, port).name,
            is_sentinel: port > 6379,
            flags: if port > 6379 {
                "sentinel"
            } else if other == 0 {
                "master"
            } else {
                "slave"
            }
            .to_owned(),
            ..Listed::default()
        };
        let peers = (0..hosts.len()).filter(|other| *other != index).map(|other| (other, 26379));
        let mut state = SentinelState {
            info: Some(SentinelInfo::default()),
            group: Monitored { name: "shop".into(), quorum: 2, ..Monitored::default() },
            named: Some(member(0, 6379).name),
            listed: (0..hosts.len()).map(|other| (other, 6379)).chain(peers).map(entry).collect(),
            ..SentinelState::default()
        };
        state.group.primary.address = Endpoint::new("10.0.0.1", 6379);
        let mut sentinel =
            Sentinel { member: member(index, 26379), state: Some(state), ..Sentinel::default() };
        sentinel.watch.quorum = 2;
        sentinel
    };
    Deployment {
        name: "shop".into(),
        is_running: true,
        nodes: (0..hosts.len()).map(node).collect(),
        sentinels: (0..hosts.len()).map(sentinel).collect(),
        invocation: Invocation {
            member: " --sentinel s:1".into(),
            options: " --tls".into(),
            ..Invocation::default()
        },
        ..Deployment::default()
    }
}

fn state(group: &mut Deployment, index: usize) -> &mut NodeState {
    group.nodes[index].state.as_mut().unwrap()
}

fn info(group: &mut Deployment, index: usize) -> &mut Info {
    &mut state(group, index).info
}

fn view(group: &mut Deployment, index: usize) -> &mut SentinelState {
    group.sentinels[index].state.as_mut().unwrap()
}

/// Lets a sentinel list a silent id at the address of the sentinel `at`, before the one that runs there.
fn add_former_id(group: &mut Deployment, index: usize, at: usize) {
    let name = group.sentinels[at].member.name.clone();
    view(group, index)
        .listed
        .insert(3, Listed { name, is_sentinel: true, is_unusable: true, ..Listed::default() });
}

fn set(group: &mut Deployment, index: usize, name: &str, value: &str) {
    Arc::make_mut(&mut group.nodes[index].config).set(name, &[value]).unwrap();
}

fn id(letter: char) -> String {
    letter.to_string().repeat(40)
}

/// Gives a node the status of a voting replica of Tanist, whose id is `a`, `b` and so on. Returns that.
fn status(group: &mut Deployment, index: usize) -> &mut NodeStatus {
    let id = id((b'a' + index as u8).into());
    let words = format!(
        "node-id {id} run-id {id} role replica promised-epoch 1 accepted-epoch 1 last-epoch 1 offset 0 voting 1"
    );
    let mut status =
        NodeStatus::parse(&Value::Array(words.split(' ').map(|word| Value::Bulk(word.into())).collect()))
            .unwrap();
    status.role = if index == 0 { NodeRole::Primary } else { NodeRole::Replica };
    state(group, index).status.insert(status)
}

/// Lets the primary report members of quorum commit on the hosts 10.0.0.1 and following: `+` is connected, and `-` lost.
fn members<'g>(group: &'g mut Deployment, states: &str) -> &'g mut QuorumStatus {
    let member = |(state, (host, letter)): (char, (u8, char))| QuorumMember {
        id: id(letter),
        address: Some(Endpoint::new(&format!("10.0.0.{host}"), 6379)),
        is_lost: state == '-',
    };
    let (info, mut quorum) = (info(group, 0), QuorumStatus::default());
    info.members = states.chars().zip((1..).zip('a'..)).map(member).collect();
    for member in &info.members {
        quorum.members.push(Default::default());
        quorum.members.last_mut().unwrap().state = if member.is_lost { "lost" } else { "online" }.into();
    }
    quorum.in_sync = states.len();
    info.quorum.insert(quorum)
}

fn stop(group: &mut Deployment, index: usize) {
    (group.nodes[index].state, group.nodes[index].member.failure) =
        (None, Some(Absence::new(Cause::Refused, "refused")));
}

fn missing(group: &Deployment) -> Vec<String> {
    Health::of(group, None).missing
}

fn report(group: &Deployment) -> crate::Report {
    let needs = Requirements::default();
    crate::examine(group, &needs, &Capacity::estimate(&needs))
}

/// Returns the finding that the group waits for an operator; empty if it does not.
fn deadlock(group: &Deployment) -> String {
    let is_deadlock =
        |line: &String| ["ACCEPT-LOSS", "TANIST RESTORE"].iter().any(|remedy| line.contains(remedy));
    missing(group).into_iter().find(is_deadlock).unwrap_or_default()
}

fn refuse(group: &mut Deployment, error: &str) {
    state(group, 0).refusal = Some(WriteRefusal::Error(error.into()));
}

fn rename(group: &mut Deployment) {
    (0..3).for_each(|index| status(group, index).group = "old".into());
}

/// Gives a node this much data, and a limit with a policy.
fn fill(group: &mut Deployment, index: usize, used: u64, limit: u64, policy: &str) {
    set(group, index, "maxmemory", &limit.to_string());
    set(group, index, "maxmemory-policy", policy);
    let info = info(group, index);
    (info.used_memory, info.max_memory, info.eviction_policy) = (used, limit, policy.into());
}

#[test]
fn groups_that_survive_a_failure_are_healthy() {
    for hosts in [&[1, 2, 3][..], &[1, 2, 3, 4], &[1, 1, 1], &[1, 1, 2, 2, 3]] {
        assert_eq!(
            (missing(&group(hosts)), Disagreement::of(&group(hosts))),
            (Vec::new(), None),
            "{hosts:?}"
        );
    }
    let mut all = group(&[1, 2, 3]);
    members(&mut all, "+++");
    set(&mut all, 0, "min-replicas-to-write", "1");
    // The other nodes are Redis or Valkey.
    status(&mut all, 1).voting = false;
    assert_eq!(missing(&all), [""; 0]);
}

#[test]
fn primary_that_is_marked_as_down_is_called_silent_only_without_a_reply() {
    let mut all = group(&[1, 2, 3]);
    view(&mut all, 0).group.primary.flags = "s_down,master".into();
    assert_eq!(group_status(&all).trouble, "the primary replies, but the sentinel has marked it as down");
    stop(&mut all, 0);
    assert_eq!(group_status(&all).trouble, "the primary does not reply");
}

#[test]
fn lost_majority_of_sentinels_is_named_beside_the_disagreement() {
    for (absent, cause, is_named) in
        [(2, Cause::Silent, true), (1, Cause::Silent, false), (2, Cause::Denied, false)]
    {
        let mut all = group(&[1, 2, 3]);
        for sentinel in &mut all.sentinels[1..=absent] {
            (sentinel.state, sentinel.member.failure) = (None, Some(Absence::new(cause, "")));
        }
        let lines = Health::of(&all, Disagreement::of(&all)).missing.concat();
        assert_eq!(lines.contains("so no failover is possible"), is_named, "{lines}");
    }
}

#[test]
fn harmless_differences_are_healthy() {
    let mut all = group(&[1, 2, 3]);
    rename(&mut all);
    all.sentinels.iter_mut().for_each(|sentinel| sentinel.other_names = vec!["old".into()]);
    info(&mut all, 0).process.disk_free = Some(1_000_000);
    set(&mut all, 2, "replica-priority", "0");
    set(&mut all, 2, "requirepass", "other");
    assert_eq!(missing(&all), [""; 0]);
    // A loopback address, or one of another family, may belong to the only host.
    for other in ["127.0.0.1", "fd00::1"] {
        let mut all = group(&[1, 1, 1]);
        all.sentinels[0].member.host = other.into();
        assert_eq!(missing(&all), [""; 0]);
    }
}

#[test]
fn each_lack_is_named_with_its_remedy() {
    type Change = fn(&mut Deployment);
    let cases: &[(&str, Change)] = &[
        ("A new member runs at 10.0.0.3:6379. Send `TANIST FORGET cc", |g| {
            members(g, "++-+");
            status(g, 2).node_id = id('d').parse().unwrap();
        }),
        ("10.0.0.3:6379: renamed, or denied to the sentinels: PSYNC", |g| {
            state(g, 2).unavailable_commands.push("psync".into())
        }),
        ("Repair its disk, or move", |g| refuse(g, "MISCONF Errors writing")),
        ("`tanist failover --sentinel s:1 --tls`", |g| refuse(g, "BUSY")),
        ("CONFIG SET maxmemory", |g| refuse(g, "OOM command not allowed")),
        ("repeat `tanist join`", |g| {
            refuse(g, "NOQUORUM in any words");
            set(g, 0, "quorum-commit-forming", "yes");
        }),
        ("no role yet). It waits for an election", |g| info(g, 0).tanist_role = Some(NodeRole::Idle)),
        ("CLIENT UNPAUSE", |g| state(g, 0).refusal = Some(WriteRefusal::Held)),
        ("Start the missing members", |g| info(g, 0).lacks_majority = true),
        ("10.0.0.3:6379 cannot write its files", |g| {
            (info(g, 2).has_aof, info(g, 2).has_failed_append) = (true, true)
        }),
        ("no replica that could replace the primary. Add a host: run `tanist join HOST... --tls`", |g| {
            g.nodes.truncate(1)
        }),
        ("`replica-announced no`", |g| {
            g.nodes.truncate(1);
            info(g, 0).connected_replicas = 2;
        }),
        ("replica-priority 100", |g| (1..3).for_each(|index| set(g, index, "replica-priority", "0"))),
        ("has restarted and cannot vote", |g| (0..3).for_each(|index| status(g, index).voting = index == 0)),
        ("10.0.0.2:6379: min-replicas-to-write is 2", |g| set(g, 1, "min-replicas-to-write", "2")),
        ("pick-policy majority", |g| {
            g.nodes.pop();
            status(g, 0).majority = true;
        }),
        ("`tanist leave 10.0.0.4:6379 --sentinel s:1 --tls`", |g| _ = members(g, "+++-")),
        ("1 of the 2 members", |g| _ = members(g, "++")),
        ("is not Tanist's", |g| {
            members(g, "+++");
            g.sentinels[1].member.program = Program::Valkey;
        }),
        ("SENTINEL SET shop auth-pass", |g| view(g, 2).listed[0].is_unusable = true),
        ("`tanist leave 10.0.0.4:26379 --sentinel s:1 --tls`", |g| {
            let gone = Listed {
                name: "10.0.0.4:26379".into(),
                is_sentinel: true,
                is_unusable: true,
                ..Listed::default()
            };
            view(g, 2).listed.push(gone);
        }),
        (
            "announces 127.0.0.1:26379, but is not reached there, so it cannot vote. Set its `sentinel announce-ip`",
            |g| {
                let (name, unreached_at) = ("10.0.0.3:26379".into(), Some("127.0.0.1:26379".into()));
                view(g, 2).listed[3] =
                    Listed { name, is_sentinel: true, is_unusable: true, unreached_at, ..Listed::default() };
            },
        ),
        ("including 1 former id, and reaches 3, so no failover is possible after the next failure", |g| {
            add_former_id(g, 2, 1)
        }),
        ("has not found all members", |g| _ = view(g, 1).listed.remove(1)),
        ("is running a failover", |g| view(g, 1).group.primary.flags = "master,failover_in_progress".into()),
        ("SENTINEL SET shop quorum 2", |g| g.sentinels[1].watch.quorum = 3),
        ("10.0.0.3:6379: a client has paused it", |g| info(g, 2).is_paused = true),
        ("10.0.0.3:6379 cannot write its files, because its disk is full", |g| {
            info(g, 2).process.disk_free = Some(4096)
        }),
        ("10.0.0.3:6379: its disk is slow or hangs", |g| info(g, 2).process.disk = Some(DiskCondition::Slow)),
        ("within the last ten seconds", |g| {
            (1..3).for_each(|index| info(g, index).process.disk = Some(DiskCondition::Recovered))
        }),
        ("send `BGREWRITEAOF`", |g| (info(g, 0).has_aof, info(g, 0).has_failed_rewrite) = (true, true)),
        ("`CONFIG SET tls-replication yes`", |g| set(g, 1, "port", "0")),
        ("10.0.0.2:6379 needs more than its maxmemory, so as the primary it would refuse writes", |g| {
            fill(g, 1, 9, 8, "volatile-lru");
            info(g, 1).databases.insert(0, Database { keys: 5, ..Database::default() });
        }),
        ("sentinel 10.0.0.3:26379 cannot vote", |g| {
            view(g, 2).info.as_mut().unwrap().process.disk_free = Some(0)
        }),
        ("sentinel 10.0.0.3:26379 cannot vote", |g| {
            view(g, 2).info.as_mut().unwrap().process.disk = Some(DiskCondition::StateFailed)
        }),
        ("10.0.0.2:6379: other nodes require a password", |g| {
            set(g, 2, "requirepass", "secret");
            set(g, 0, "masterauth", "secret");
        }),
        ("`ACL SETUSER 'a$b' +multi '+client|kill'`", |g| {
            state(g, 1).denied_commands.insert("a$b".into(), vec!["multi", "client|kill"]);
        }),
        ("permission on 10.0.0.2:6379 (NOPERM x)", |g| {
            view(g, 2).listed[1].refusal = Some("NOPERM x".into())
        }),
        ("SET sentinel-pass PASSWORD", |g| view(g, 2).listed[3].refusal = Some("WRONGPASS".into())),
        ("`SENTINEL MONITOR old 10.0.0.1 6379 2`", rename),
        ("on the host of the primary", |g| {
            g.nodes = group(&[1, 1, 2]).nodes;
            set(g, 2, "replica-priority", "0");
        }),
        ("host 10.0.0.1 has all nodes", |g| g.nodes = group(&[1, 1, 1]).nodes),
        ("host 10.0.0.1 has 3 of 3 sentinels", |g| g.sentinels = group(&[1, 1, 1]).sentinels),
        ("cannot vote, so no failover", |g| view(g, 0).votes = Some(2)),
        ("possible after the next failure", |g| *g = group(&[1, 2])),
        ("has 2 of 3 sentinels", |g| *g = group(&[1, 2, 2])),
        ("10.0.0.2:6379: other members would refuse its certificate: a.crt", |g| {
            set(g, 1, "tls-port", "6380");
            info(g, 1).tls_problem = Some("a.crt".into());
        }),
    ];
    for (expected, change) in cases {
        let mut all = group(&[1, 2, 3]);
        change(&mut all);
        let found = missing(&all);
        assert!(found.iter().any(|line| line.contains(expected)), "{found:?} should say {expected:?}");
        let report = report(&all);
        let is_shown = |line: &String| {
            report.findings.iter().any(|one| line.contains(one.evidence.trim_start_matches("it ")))
        };
        assert!(found.iter().all(is_shown), "the doctor lacks one of {found:?}");
    }
}

/// Returns the rules of the warnings and critical findings that follow from no other.
fn causes_in(group: &Deployment) -> Vec<&'static str> {
    let shown =
        report(group).findings.into_iter().filter(|one| one.cause.is_none() && one.severity > Severity::Note);
    shown.map(|one| one.rule).collect()
}

#[test]
fn two_lost_hosts_are_one_finding_with_a_fix_that_works() {
    for (lost, has_quorum_commit, fix) in [
        ([1, 2], false, "`tanist leave 10.0.0.2 10.0.0.3 "),
        ([0, 1], false, "start the other members"),
        ([1, 2], true, "ACCEPT-LOSS"),
        ([0, 1], true, "ACCEPT-LOSS"),
    ] {
        let (mut all, left) = (group(&[1, 2, 3]), 3 - lost[0] - lost[1]);
        status(&mut all, left);
        if has_quorum_commit {
            set(&mut all, left, "quorum-commit", "yes");
            let own = status(&mut all, left);
            (own.quorum_commit, own.members) =
                (true, Some(['a', 'b', 'c'].map(|name| id(name).parse().ok().unwrap()).to_vec()));
        }
        let is_refusing = has_quorum_commit && left == 0;
        if is_refusing {
            members(&mut all, "+--");
            info(&mut all, 0).lacks_majority = true;
        } else if left > 0 {
            (all.nodes[left].sync_problem, info(&mut all, left).link) =
                (Some(SyncProblem::Disconnected), Some(LinkState::Down));
        }
        for index in lost {
            stop(&mut all, index);
            // The hosts fail in different ways.
            let failure = Some(Absence::new(Cause::Refused, format!("error {index}")));
            all.nodes[index].member.failure.clone_from(&failure);
            (all.sentinels[index].state, all.sentinels[index].member.failure) = (None, failure);
        }
        for listed in &mut view(&mut all, left).listed {
            listed.is_unusable = is_refusing || !listed.name.starts_with(&format!("10.0.0.{}:", left + 1));
        }
        let report = report(&all);
        let shown = report.findings.iter().filter(|one| one.cause.is_none() && one.severity > Severity::Note);
        let shown = Vec::from_iter(shown);
        assert!(
            matches!(shown[..], [one] if one.severity == Severity::Critical && one.fix.contains(fix)),
            "{lost:?}: {shown:#?}"
        );
        let lines = Health::of(&all, Disagreement::of(&all)).missing;
        assert!(
            matches!(&lines[..], [line] if line.contains("1 of 3 sentinels") && line.contains("ACCEPT-LOSS") == has_quorum_commit),
            "{lost:?}: {lines:#?}"
        );
    }
}

#[test]
fn full_disk_is_one_finding_at_its_node() {
    for index in [0, 2] {
        let mut all = group(&[1, 2, 3]);
        members(&mut all, if index == 0 { "+++" } else { "++-" });
        let own = info(&mut all, index);
        (own.has_aof, own.has_failed_append, own.has_failed_save, own.has_failed_rewrite) =
            (true, true, true, true);
        own.process.disk_free = Some(0);
        view(&mut all, index).info.as_mut().unwrap().process.disk_free = Some(0);
        view(&mut all, index).votes = Some(2);
        match index {
            0 => refuse(&mut all, "MISCONF Errors writing"),
            _ => all.nodes[index].sync_problem = Some(SyncProblem::Dropped),
        }
        let (health, name) = (Health::of(&all, None), &all.nodes[index].member.name);
        let [line] = &health.missing[..] else { panic!("{:#?}", health.missing) };
        assert!(
            line.starts_with(&format!("{name} cannot write its files, because its disk is full. For the")),
            "{line}"
        );
        assert!(
            line.contains("cannot vote") && line.ends_with("Then send `BGSAVE` and `BGREWRITEAOF`."),
            "{line}"
        );
        assert_eq!(health.has_outage, index == 0);
        assert_eq!(Vec::from_iter(health.faults.keys()), [&all.sentinels[index].member.name, name]);
        assert_eq!(causes_in(&all), ["saving-fails"]);
        // Scripts still find the other rules.
        let report = report(&all);
        assert!(report.findings.iter().any(|one| one.rule == "sentinel-cannot-save"));
        assert_eq!(report.text(crate::text::Width::Fixed).matches("\ncritical: ").count(), 1);
    }
}

#[test]
fn fault_of_another_member_is_not_hidden_by_a_full_disk() {
    let mut all = group(&[1, 2, 3]);
    members(&mut all, "+-+");
    info(&mut all, 2).process.disk_free = Some(0);
    view(&mut all, 0).info.as_mut().unwrap().process.disk_free = Some(0);
    assert_eq!(missing(&all).len(), 3, "{:#?}", missing(&all));
}

#[test]
fn writes_work_only_while_a_primary_accepts_them() {
    let writes = |change: fn(&mut Deployment)| {
        let mut all = group(&[1, 2, 3]);
        change(&mut all);
        Health::of(&all, None).writes
    };
    assert_eq!([writes(|_| ()), writes(|g| stop(g, 1))], [Writes::Work; 2]);
    assert_eq!([writes(|g| stop(g, 0)), writes(|g| refuse(g, "OOM"))], [Writes::Fail; 2]);
    assert_eq!(Health::of(&Deployment::default(), None).writes, Writes::Unknown);
}

#[test]
fn node_in_a_script_is_neither_started_nor_removed() {
    let mut all = group(&[1, 2, 3]);
    stop(&mut all, 1);
    all.nodes[1].member.failure =
        Some(Absence::from(&std::io::Error::other("BUSY Redis is busy running a script")));
    let lines = Health::of(&all, Disagreement::of(&all)).missing;
    assert!(matches!(&lines[..], [line] if line.contains("`SHUTDOWN NOSAVE`")), "{lines:#?}");
    assert!(report(&all).findings.iter().all(|finding| !finding.fix.contains("gone for good")));
}

#[test]
fn demand_for_more_replicas_than_exist_has_one_fix() {
    let mut all = group(&[1, 2, 3]);
    set(&mut all, 0, "min-replicas-to-write", "3");
    info(&mut all, 0).good_replicas = Some(2);
    refuse(&mut all, "NOREPLICAS");
    let Health { missing, warnings, .. } = Health::of(&all, None);
    assert!(matches!(&missing[..], [line] if line.contains("min-replicas-to-write 1")), "{missing:#?}");
    assert_eq!(warnings, [""; 0]);
}

#[test]
fn member_of_quorum_commit_does_not_return_without_sentinels() {
    let mut all = group(&[1, 2, 3]);
    for index in 0..3 {
        status(&mut all, index).quorum_commit = true;
        set(&mut all, index, "quorum-commit", "yes");
        (all.sentinels[index].state, all.sentinels[index].member.failure) =
            (None, Some(Absence::new(Cause::Refused, "")));
    }
    members(&mut all, "+++");
    info(&mut all, 0).quorum_size = Some(3);
    let crash =
        report(&all).faults.into_iter().find(|one| one.fault == crate::outcome::Fault::Process).unwrap();
    assert_eq!(crash.downtime, crate::outcome::Downtime::UntilRepair, "{}", crash.downtime_story);
}

#[test]
fn group_that_is_too_small_is_one_finding() {
    let mut all = group(&[1]);
    members(&mut all, "+");
    all.sentinels[0].watch.quorum = 1;
    assert!(matches!(&missing(&all)[..], [line] if line.contains("Add a host")), "{:#?}", missing(&all));
}

#[test]
fn precautions_are_not_given_for_mere_notes() {
    let mut all = group(&[1, 2, 3]);
    let notes = report(&all);
    assert_eq!(
        (notes.severity(), notes.precautions.len()),
        (Some(Severity::Note), 0),
        "{:#?}",
        notes.findings
    );
    set(&mut all, 1, "maxmemory-policy", "allkeys-lru");
    assert!(!report(&all).precautions.is_empty());
}

#[test]
fn lost_majority_has_only_the_remedy_that_works() {
    // Each node that replies has the id of its letter, and the first one lists the members a, b and c.
    let group_of = |ids: &str, silent: usize| {
        let mut all = group(&[1, 2, 3]);
        all.nodes.truncate(ids.len() + silent);
        (ids.len()..all.nodes.len()).for_each(|index| stop(&mut all, index));
        for (index, letter) in ids.chars().enumerate() {
            info(&mut all, index).lacks_majority = index == 0 && !ids.contains('b');
            let status = status(&mut all, index);
            (status.node_id, status.quorum_commit) = (id(letter).parse().unwrap(), true);
            status.members =
                (index == 0).then(|| "abc".chars().map(|letter| id(letter).parse().unwrap()).collect());
        }
        all
    };
    for (ids, silent, is_lost) in [("ade", 0, true), ("abe", 0, false), ("ad", 1, true), ("ab", 1, false)] {
        assert_eq!(deadlock(&group_of(ids, silent)).contains("Start the missing"), is_lost, "{ids}");
    }
    let mut all = group_of("ade", 0);
    members(&mut all, "+--");
    info(&mut all, 0).lacks_majority = true;
    let found = missing(&all);
    assert!(found.len() == 1 && found[0].contains("`SENTINEL FAILOVER shop ACCEPT-LOSS`"), "{found:?}");
}

#[test]
fn two_members_survive_a_failure_with_three_witnesses() {
    for (states, in_sync, connected, expected) in [
        ("++", 2, 3, ""),
        ("++", 2, 2, "need three running Tanist sentinels"),
        ("++", 1, 3, "only one copy is left"),
        ("+-", 1, 3, "Start 10.0.0.2:6379"),
        ("+-", 1, 1, "ACCEPT-LOSS"),
    ] {
        let mut all = group(&[1, 2, 3]);
        all.nodes.pop();
        if states == "+-" {
            stop(&mut all, 1);
        }
        let quorum = members(&mut all, states);
        (quorum.witnesses, quorum.in_sync, quorum.witnesses_connected) = (3, in_sync, Some(connected));
        let found = missing(&all).join("\n");
        assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{found}");
    }
}

#[test]
fn group_without_an_electable_node_has_only_remedies_that_work() {
    // One letter for each node that replies, of three: a primary, one that is cut off, a voter, a restarted node, a restarted
    // primary that waits for its replicas, a node that loads its files, and a new one.
    let finding = |letters: &str, needs_majority| {
        let mut all = group(&[1, 2, 3]);
        (letters.len()..3).for_each(|index| stop(&mut all, index));
        for (index, letter) in letters.chars().enumerate() {
            info(&mut all, index).lacks_majority = letter == 'c';
            let status = status(&mut all, index);
            status.role = if "pcn".contains(letter) { NodeRole::Primary } else { NodeRole::Idle };
            (status.voting, status.majority) = ("pcvn".contains(letter), needs_majority);
            status.floor = (!status.voting).then_some(WHOLE_EPOCH);
            status.readiness = Readiness::new(letter == 'l', "we".contains(letter));
            status.log_end.pos.0 = u64::from(letter == 'w');
            (status.standing, status.ex_primary) =
                (Standing::with_defects(letter == 'n', false), (letter == 'c').then_some(status.accepted));
        }
        deadlock(&all)
    };
    for (letters, needs_majority) in
        [("v", true), ("c", true), ("vr", true), ("vn", true), ("w", false), ("n", false)]
    {
        let finding = finding(letters, needs_majority);
        assert!(
            finding.contains("Start the missing") && finding.contains("shop ACCEPT-LOSS`"),
            "{letters}: {finding}"
        );
    }
    assert!(finding("e", false).contains("and restart one"), "it has deleted its data for a full resync");
    assert!(finding("err", true).contains("ACCEPT-LOSS"), "it has crashed before its first snapshot");
    assert!(finding("rrr", true).contains("send `SENTINEL FAILOVER shop ACCEPT-LOSS`"));
    assert_eq!(["", "p", "vv", "cv", "cr", "vvr", "vl"].map(|letters| finding(letters, true)), [""; 7]);
    assert_eq!(["v", "r", "nv", "wrr"].map(|letters| finding(letters, false)), [""; 4]);
}

#[test]
fn offsets_in_the_files_of_another_server_do_not_choose_the_data_to_keep() {
    let mut all = group(&[1, 2]);
    for (index, end) in [10, 900].into_iter().enumerate() {
        let status = status(&mut all, index);
        (status.role, status.quorum_commit, status.voting) = (NodeRole::Idle, true, false);
        (status.standing, status.log_end.pos.0) = (Standing::Blank, end);
    }
    let finding = deadlock(&all);
    assert!(finding.contains("`TANIST RESTORE`") && !finding.contains("ACCEPT-LOSS"), "{finding}");
}

#[test]
fn replica_that_was_passed_over_needs_an_operator_although_the_restarted_primary_replies() {
    let mut all = group(&[1, 2]);
    for index in 0..2 {
        let status = status(&mut all, index);
        (status.role, status.quorum_commit) = (NodeRole::Idle, true);
        status.members = Some(['a', 'b'].map(|letter| id(letter).parse().unwrap()).to_vec());
        status.witnesses = vec![id('c').parse().unwrap()];
        (status.voting, status.promised.epoch.0) = (index == 1, 2);
        status.floor = (!status.voting).then_some(WHOLE_EPOCH);
    }
    let finding = deadlock(&all);
    assert!(finding.contains("shop ACCEPT-LOSS`") && !finding.contains("append-only"), "{finding}");
    info(&mut all, 0).has_unused_aof = true;
    assert!(deadlock(&all).starts_with("the append-only file of 10.0.0.1:6379 was not loaded"));
}

#[test]
fn replica_that_would_lack_memory_as_the_primary_is_not_healthy() {
    let is_found = |change: fn(&mut Deployment)| {
        let mut all = group(&[1, 2, 3]);
        fill(&mut all, 2, 2000, 1000, "noeviction");
        change(&mut all);
        missing(&all).join("\n").contains("would refuse writes")
    };
    assert!(is_found(|_| ()));
    let harmless: [fn(&mut Deployment); 4] = [
        |g| fill(g, 2, 2000, 0, "noeviction"),
        |g| fill(g, 2, 2000, 1000, "allkeys-lru"),
        |g| info(g, 2).uncounted_memory = Some(1500),
        |g| set(g, 2, "replica-priority", "0"),
    ];
    assert_eq!(harmless.map(is_found), [false; 4]);
}

/// The same data can take more memory in another program.
#[test]
fn replica_that_would_evict_what_the_primary_keeps_is_not_healthy() {
    for (used, limit, is_found) in
        [(400, 1000, true), (990, 1000, true), (1200, 1000, false), (1400, 4000, false)]
    {
        let mut all = group(&[1, 2, 3]);
        fill(&mut all, 0, used, limit, "allkeys-lru");
        fill(&mut all, 1, 1400, 1000, "allkeys-lru");
        assert_eq!(missing(&all).join("\n").contains("would evict keys"), is_found, "{used} of {limit}");
    }
}

#[test]
fn differences_between_nodes_are_warnings() {
    let warnings = |users: [&str; 2], change: fn(&mut Deployment)| {
        let mut all = group(&[1, 2]);
        all.sentinels = group(&[1, 2, 3]).sentinels;
        for (index, line) in users.into_iter().enumerate() {
            state(&mut all, index).users =
                Some(vec!["user default on nopass ~* &* +@all".into(), format!("user {line}")]);
        }
        change(&mut all);
        let Health { missing, warnings, .. } = Health::of(&all, None);
        assert_eq!(missing, [""; 0]);
        warnings.join("\n")
    };
    for other in ["b on #1 +get", "a on #2 +get", "a off #1 +get", "a on #1 +set"] {
        assert!(warnings(["a on #1 +get", other], |_| ()).contains("not as on its primary: a"), "{other}");
    }
    assert!(warnings(["a off", "a on #1"], |_| ()).contains("not as on its primary: a."));
    assert_eq!(warnings(["a on #1 #2", "a on #2 #1"], |_| ()), "");
    assert_eq!(
        warnings(["a on #1", "a on #1 +get"], |g| info(g, 0).process.redis_version = Some("7".into())),
        ""
    );
    let skipped = warnings(["a", "a"], |g| {
        (g.nodes[1].member.program, info(g, 1).skipped_commands) = (Program::Redis, Some(2));
    });
    assert!(skipped.starts_with("10.0.0.2:6379 has skipped commands"), "{skipped}");
    let stored = warnings(["a", "a"], |g| set(g, 0, "appendonly", "no"));
    assert!(stored.starts_with("10.0.0.1:6379: appendonly is 'no', but 'yes' on a replica"), "{stored}");
    let upgrade = warnings(["a", "a"], |g| {
        set(g, 0, "appendonly", "no");
        info(g, 0).process.tanist_version = Some("0.3.0".into());
        info(g, 1).process.tanist_version = Some("0.4.0".into());
    });
    assert!(!upgrade.contains("appendonly"), "{upgrade}");
    let settings = warnings(["a", "a"], |g| {
        for (name, here, there) in [
            ("appendonly", "no", "no"),
            ("appendfsync", "always", "no"),
            ("notify-keyspace-events", "xE", "Ex"),
            ("port", "1", "2"),
            ("maxmemory-policy", "noeviction", "allkeys-lru"),
        ] {
            set(g, 0, name, here);
            set(g, 1, name, there);
        }
    });
    assert!(settings.starts_with("10.0.0.2:6379: maxmemory-policy is 'allkeys-lru'"), "{settings}");
    assert_eq!(settings.lines().count(), 1, "{settings}");
    let rejected = warnings(["a", "a"], |g| {
        (0..2).for_each(|index| state(g, index).users = None);
        set(g, 1, "requirepass", "secret");
    });
    assert!(rejected.starts_with("10.0.0.1:6379: other nodes require a password"), "{rejected}");
}

#[test]
fn first_member_that_differs_is_the_disagreement() {
    type Change = fn(&mut Deployment);
    let cases: [(&str, &str, Change); 6] = [
        ("10.0.0.2:6379: no reply", "`tanist leave 10.0.0.2:6379 --sentinel s:1 --tls`", |g| stop(g, 1)),
        ("10.0.0.1:6379: no reply", "waits for their failover", |g| stop(g, 0)),
        ("10.0.0.2:6379: no reply", "Set REDISCLI_AUTH", |g| {
            stop(g, 1);
            g.nodes[1].member.failure = Some(Absence::new(Cause::Denied, "in any words"));
        }),
        ("10.0.0.3:6379: it follows b:1, and has another log than the primary", "`--wait`", |g| {
            (g.nodes[2].follows, info(g, 2).log.end.id) = (Some("b:1".into()), "x".into());
        }),
        ("10.0.0.3:6379: it follows the replica 10.0.0.2:6379, not the primary", "`--wait`", |g| {
            g.nodes[2].follows = Some("10.0.0.2:6379".into());
        }),
        ("the sentinel 10.0.0.3:26379 names no primary", "`tanist join HOST... --tls`", |g| {
            view(g, 2).named = None
        }),
    ];
    for (expected, remedy, change) in cases {
        let mut all = group(&[1, 2, 3]);
        change(&mut all);
        assert_eq!(group_status(&all).trouble, expected);
        let found = Health::of(&all, Disagreement::of(&all)).missing;
        assert!(found.len() == 1 && found[0].starts_with(expected) && found[0].contains(remedy), "{found:?}");
    }
}

/// Returns a group of three whose members are declared as `node-1` to `sentinel-3`.
fn declared_group() -> Deployment {
    let mut all = group(&[1, 2, 3]);
    let labels =
        ["node", "sentinel"].into_iter().flat_map(|kind| (1..=3).map(move |n| format!("{kind}-{n}")));
    all.declared = all
        .members()
        .zip(labels)
        .map(|(member, label)| Declared { name: member.name.clone(), label })
        .collect();
    let replica = |host| Replica {
        address: Endpoint::new(host, 6379),
        is_online: true,
        offset: None,
        lag_seconds: None,
        is_busy: false,
    };
    info(&mut all, 0).replicas = vec![replica("10.0.0.2"), replica("10.0.0.3")];
    all
}

#[test]
fn declared_members_must_run_and_know_each_other() {
    type Change = fn(&mut Deployment);
    let cases: [(&str, Change); 15] = [
        ("", |_| {}),
        ("node-2 does not answer, nor node-3", |g| (1..3).for_each(|index| stop(g, index))),
        ("node-2 is loading its data (42 %)", |g| {
            (info(g, 1).is_loading, info(g, 1).loaded_percent) = (true, Some(41.7));
            stop(g, 2);
        }),
        ("node-2 refuses this command: NOAUTH", |g| {
            stop(g, 1);
            g.nodes[1].member.failure = Some(Absence::new(Cause::Denied, "NOAUTH"));
        }),
        ("node-2: it replies BUSY", |g| {
            stop(g, 1);
            g.nodes[1].member.failure = Some(Absence::new(Cause::Busy, "BUSY"));
        }),
        ("node-1: it has no role", |g| info(g, 0).tanist_role = Some(NodeRole::Idle)),
        ("node-3: no connection to its primary", |g| info(g, 2).link = Some(LinkState::Down)),
        ("sentinel-2 names no primary", |g| view(g, 1).named = None),
        ("1 of 2 replicas online", |g| info(g, 0).replicas[0].is_online = false),
        ("sentinel-3 has another configuration epoch", |g| view(g, 2).group.epoch = 5),
        ("sentinel-1 does not know node-3 yet", |g| drop(view(g, 0).listed.remove(2))),
        ("sentinel-1 does not know sentinel-3 yet", |g| drop(view(g, 0).listed.pop())),
        ("sentinel-2 sees node-2 as s_down,slave", |g| view(g, 1).listed[1].flags = "s_down,slave".into()),
        // After a failover, sentinels show for seconds what others last reported about the former primary.
        ("", |g| view(g, 0).listed[3].flags = "sentinel,master_down".into()),
        // A replica that a user has attached and stopped does not keep `tanist up` waiting.
        ("", |g| {
            g.declared.remove(2);
            stop(g, 2);
        }),
    ];
    for (expected, change) in cases {
        let mut all = declared_group();
        change(&mut all);
        assert_eq!(Disagreement::of(&all).map(|found| found.text).unwrap_or_default(), expected);
    }
}

#[test]
fn node_that_replies_with_an_error_is_neither_absent_nor_misaddressed() {
    for (cause, remedy) in
        [(Cause::Busy, "SCRIPT KILL"), (Cause::Full, "maxclients"), (Cause::Denied, "password")]
    {
        let mut all = declared_group();
        all.declared.clear();
        info(&mut all, 0).replicas.iter_mut().for_each(|replica| replica.lag_seconds = Some(0));
        stop(&mut all, 1);
        all.nodes[1].member.failure = Some(Absence::new(cause, "an error"));
        let needs = Requirements::default();
        let report = format!("{:?}", crate::examine(&all, &needs, &Capacity::estimate(&needs)).findings);
        for text in [report, Health::of(&all, Disagreement::of(&all)).missing.concat()] {
            assert!(
                text.contains(remedy) && !text.contains("announce-ip") && !text.contains("Start "),
                "{text}"
            );
        }
    }
}

#[test]
fn one_command_removes_all_members_that_are_gone() {
    let advice = |cause, states, sentinels: &[usize]| {
        let mut all = group(&[1, 2, 3]);
        (1..3).for_each(|index| stop(&mut all, index));
        for index in sentinels {
            (all.sentinels[*index].state, all.sentinels[*index].member.failure) =
                (None, Some(Absence::new(cause, "")));
        }
        status(&mut all, 0);
        members(&mut all, states);
        Health::of(&all, Disagreement::of(&all)).missing
    };
    for cause in [Cause::Refused, Cause::Silent] {
        // After `ACCEPT-LOSS`, the primary is the only member.
        let lines = advice(cause, "+", &[1, 2]);
        assert!(
            matches!(&lines[..], [line] if line.contains("`tanist leave 10.0.0.2 10.0.0.3 --sentinel")),
            "{lines:#?}"
        );
    }
    assert!(advice(Cause::Refused, "+", &[1])[0].contains("`tanist leave 10.0.0.2 10.0.0.3:6379 --sentinel"));
    // The others may have elected a primary.
    assert!(!advice(Cause::Silent, "+--", &[1, 2]).concat().contains("tanist leave"));
}

#[test]
fn former_ids_that_prevent_a_failover_are_reported_with_the_commands_that_remove_them() {
    let mut group = group(&[1, 2, 3]);
    (0..3).for_each(|index| (0..3).for_each(|at| add_former_id(&mut group, index, at)));
    let missing = Health::of(&group, Disagreement::of(&group)).missing.join("\n");
    assert!(
        missing.contains("including 3 former ids, and reaches 3, so no failover is possible."),
        "{missing}"
    );
    for host in 1..=3 {
        assert!(missing.contains(&format!("`SENTINEL FORGET shop 10.0.0.{host} 26379`")), "{missing}");
    }
    assert!(!missing.contains("password"), "{missing}");
}
