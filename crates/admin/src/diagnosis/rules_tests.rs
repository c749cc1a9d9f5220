use std::path::Path;

use tanist_protocol::{NodeStatus, Readiness};

use super::*;
use crate::client::TlsOptions;
use crate::suggest::Access;

fn set(fields: &mut Fields, name: &str, value: &str) {
    fields.insert(name.to_owned(), value.to_owned());
}

/// Makes it a Tanist node, and returns its status.
fn status(node: &mut Node) -> &mut NodeStatus {
    let id = "a".repeat(40);
    let words = format!(
        "node-id {id} run-id {id} role replica promised-epoch 1 accepted-epoch 1 last-epoch 1 offset 0 voting 1"
    );
    let reply =
        tanist_resp::Value::Array(words.split(' ').map(|w| tanist_resp::Value::Bulk(w.into())).collect());
    node.status.insert(NodeStatus::parse(&reply).unwrap())
}

/// Returns a group with a node and a sentinel on each of the hosts 10.0.0.`n`.
fn group(hosts: &[u8]) -> Facts {
    let listed = |host: &u8, port: &str| -> Fields {
        [("ip".into(), format!("10.0.0.{host}")), ("port".into(), port.into()), ("quorum".into(), "2".into())]
            .into()
    };
    let node = |host: &u8| Node {
        address: format!("10.0.0.{host}:6379"),
        host: Some([10, 0, 0, *host].into()),
        ..Node::default()
    };
    let sentinel = |(i, host): (usize, &u8)| Sentinel {
        address: format!("10.0.0.{host}:26379"),
        host: Some([10, 0, 0, *host].into()),
        primary: listed(&hosts[0], "6379"),
        replicas: hosts[1..].iter().map(|host| listed(host, "6379")).collect(),
        peers: hosts
            .iter()
            .enumerate()
            .filter(|(j, _)| *j != i)
            .map(|(_, host)| listed(host, "26379"))
            .collect(),
        ..Sentinel::default()
    };
    Facts {
        name: "shop".into(),
        access: Access {
            sentinel: "s:1".into(),
            name: Some("shop".into()),
            tls: TlsOptions::trusting(Some(Path::new("ca.crt"))),
            ..Access::default()
        },
        primary: node(&hosts[0]),
        refusal: None,
        replicas: hosts[1..].iter().map(node).collect(),
        sentinels: hosts.iter().enumerate().map(sentinel).collect(),
    }
}

fn members(facts: &mut Facts, states: &[&str]) {
    for (i, state) in states.iter().enumerate() {
        let line = format!("id=n{i},address=10.0.0.{}:6379,state={state}", i + 1);
        set(&mut facts.primary.info, &format!("tanist_member{i}"), &line);
    }
}

/// Lets the nodes belong to the group `old`.
fn rename(facts: &mut Facts) {
    let nodes = facts.replicas.iter_mut().chain([&mut facts.primary]);
    nodes.for_each(|node| status(node).group = "old".into());
    facts.sentinels.iter_mut().for_each(|sentinel| set(&mut sentinel.info, "tanist_version", "1"));
}

#[test]
fn lost_majority_has_only_the_remedy_that_works() {
    // Each node has the id of its letter, and the first one lists the members a, b and c.
    let group_of = |ids: &str| {
        let id = |letter: char| letter.to_string().repeat(40).parse().unwrap();
        let mut facts = group(&[1, 2, 3]);
        facts.replicas.truncate(ids.len() - 1);
        let nodes = [&mut facts.primary].into_iter().chain(&mut facts.replicas);
        for (i, (node, letter)) in nodes.zip(ids.chars()).enumerate() {
            let status = status(node);
            (status.node_id, status.members) =
                (id(letter), (i == 0).then(|| "abc".chars().map(id).collect()));
        }
        facts
    };
    for (ids, silent, is_lost) in [("ade", 0, true), ("abe", 0, false), ("ad", 1, false), ("a", 0, false)] {
        let facts = group_of(ids);
        assert_eq!(
            lost_majority("shop", &nodes(&facts).collect::<Vec<_>>(), silent).is_some(),
            is_lost,
            "{ids}"
        );
    }
    let mut facts = group_of("ade");
    members(&mut facts, &["primary", "lost", "lost"]);
    set(&mut facts.primary.info, "tanist_quorum_reached", "0");
    let found = missing(&facts);
    assert!(found.len() == 1 && found[0].contains("`SENTINEL FAILOVER shop ACCEPT-LOSS`"), "{found:?}");
}

#[test]
fn two_members_survive_a_failure_with_three_witnesses() {
    for (replica, in_sync, connected, expected) in [
        ("online", "2", "3", ""),
        ("online", "2", "2", "need three running Tanist sentinels"),
        ("online", "1", "3", "only one copy is left"),
        ("lost", "1", "3", "Start 10.0.0.2:6379"),
        ("lost", "1", "1", "ACCEPT-LOSS"),
    ] {
        let mut facts = Facts::default();
        members(&mut facts, &["primary", replica]);
        let numbers =
            [("members", "2"), ("witnesses", "3"), ("in_sync", in_sync), ("witnesses_connected", connected)];
        numbers
            .iter()
            .for_each(|(name, n)| set(&mut facts.primary.info, &format!("tanist_quorum_{name}"), n));
        set(&mut facts.primary.info, "tanist_committed_offset", "1");
        let finding = quorum_commit(&facts).unwrap_or_default();
        assert!(finding.contains(expected) && finding.is_empty() == expected.is_empty(), "{finding}");
    }
}

#[test]
fn group_without_an_electable_node_has_only_remedies_that_work() {
    // One letter for each node that replies, of three: a primary, one that is cut off, a voter, a restarted node, a restarted
    // primary that waits for its replicas, a node that loads its files, and a new one.
    let finding = |letters: &str, needs_majority| {
        let mut nodes = vec![Node::default(); letters.len()];
        for (node, letter) in nodes.iter_mut().zip(letters.chars()) {
            set(&mut node.info, "tanist_quorum_reached", if letter == 'c' { "0" } else { "" });
            let status = status(node);
            status.role = if "pcn".contains(letter) { NodeRole::Primary } else { NodeRole::Idle };
            (status.voting, status.majority) = ("pcvn".contains(letter), Some(needs_majority));
            status.readiness = Readiness::new(letter == 'l', "we".contains(letter));
            status.log_end.pos.0 = u64::from(letter == 'w');
            (status.standing, status.ex_primary) =
                (Standing::with_defects(letter == 'n', false), (letter == 'c').then_some(status.accepted));
        }
        no_election("shop", &nodes.iter().collect::<Vec<_>>(), 3 - letters.len()).unwrap_or_default()
    };
    for (letters, needs_majority) in
        [("v", true), ("c", true), ("vr", true), ("vn", true), ("w", false), ("n", false)]
    {
        let finding = finding(letters, needs_majority);
        assert!(
            finding.contains("Start the nodes") && finding.contains("shop ACCEPT-LOSS`"),
            "{letters}: {finding}"
        );
    }
    assert!(finding("e", false).contains("or restart"), "it has deleted its data for a full resync");
    assert!(finding("err", true).contains("ACCEPT-LOSS"), "it has crashed before its first snapshot");
    assert!(finding("rrr", true).contains("most data, send `SENTINEL FAILOVER shop ACCEPT-LOSS`"));
    assert_eq!(["", "p", "vv", "cv", "cr", "vvr", "vl"].map(|letters| finding(letters, true)), [""; 7]);
    assert_eq!(["v", "r", "nv", "wrr"].map(|letters| finding(letters, false)), [""; 4]);
}

#[test]
fn offsets_in_the_files_of_another_server_do_not_choose_the_data_to_keep() {
    let mut nodes = [Node::default(), Node::default()];
    for (node, end) in nodes.iter_mut().zip([10, 900]) {
        let status = status(node);
        (status.role, status.quorum_commit, status.voting) = (NodeRole::Idle, true, false);
        (status.standing, status.log_end.pos.0) = (Standing::Blank, end);
    }
    let finding = no_election("shop", &nodes.iter().collect::<Vec<_>>(), 0).unwrap_or_default();
    assert!(finding.contains("`TANIST RESTORE`") && !finding.contains("ACCEPT-LOSS"), "{finding}");
}

#[test]
fn replica_that_was_passed_over_needs_an_operator_although_the_restarted_primary_replies() {
    let mut nodes = [Node::default(), Node::default()];
    let ids = ["a", "b"].map(|digit| digit.repeat(40).parse().unwrap());
    for (node, id) in nodes.iter_mut().zip(ids) {
        let status = status(node);
        (status.node_id, status.role, status.quorum_commit) = (id, NodeRole::Idle, true);
        (status.members, status.witnesses) = (Some(ids.to_vec()), vec!["c".repeat(40).parse().unwrap()]);
        (status.voting, status.promised.epoch.0) = (id == ids[1], 2);
    }
    let finding = no_election("shop", &nodes.iter().collect::<Vec<_>>(), 0).unwrap_or_default();
    assert!(finding.contains("shop ACCEPT-LOSS`") && !finding.contains("append-only"), "{finding}");

    nodes[0].address = "10.0.0.1:6379".to_owned();
    set(&mut nodes[0].info, "tanist_aof_unused", "1");
    let finding = no_election("shop", &nodes.iter().collect::<Vec<_>>(), 0).unwrap_or_default();
    assert!(finding.starts_with("the append-only file of 10.0.0.1:6379 was not loaded"), "{finding}");
}

#[test]
fn harmless_differences_are_healthy() {
    let mut facts = group(&[1, 2, 3]);
    rename(&mut facts);
    facts.sentinels.iter_mut().for_each(|sentinel| sentinel.names = vec!["old".into(), "shop".into()]);
    set(&mut facts.primary.info, "tanist_disk_free", "1000000");
    set(&mut facts.replicas[1].info, "slave_priority", "0");
    facts.replicas[0].rejected_by.insert("10.0.0.3:6379".into(), Rejection::Password);
    assert_eq!(missing(&facts), [""; 0]);
    // The sentinel was asked at another address of the only host.
    let mut facts = group(&[1, 1, 1]);
    facts.sentinels[0].host = Some([192, 0, 2, 1].into());
    assert_eq!(missing(&facts), [""; 0]);
}

#[test]
fn replica_that_would_lack_memory_as_the_primary_is_not_healthy() {
    let findings = |(name, value)| {
        let mut facts = group(&[1, 2, 3]);
        let full = [("used_memory", "2000"), ("maxmemory", "1000"), ("maxmemory_policy", "noeviction")];
        for (name, value) in full.into_iter().chain([(name, value)]) {
            set(&mut facts.replicas[1].info, name, value);
        }
        missing(&facts).join("\n")
    };
    assert!(findings(("slave_priority", "100")).starts_with("10.0.0.3:6379 would refuse writes"));
    let harmless = [
        ("maxmemory", "0"),
        ("maxmemory_policy", "allkeys-lru"),
        ("mem_not_counted_for_evict", "1500"),
        ("slave_priority", "0"),
    ];
    assert_eq!(harmless.map(findings), [""; 4]);
}

/// The same data can take more memory in another program.
#[test]
fn replica_that_would_evict_what_the_primary_keeps_is_not_healthy() {
    for (used, limit, is_found) in
        [("400", "1000", true), ("990", "1000", true), ("1200", "1000", false), ("1400", "4000", false)]
    {
        let mut facts = group(&[1, 2, 3]);
        for (node, used, limit) in
            [(&mut facts.primary, used, limit), (&mut facts.replicas[0], "1400", "1000")]
        {
            for (name, value) in
                [("used_memory", used), ("maxmemory", limit), ("maxmemory_policy", "allkeys-lru")]
            {
                set(&mut node.info, name, value);
            }
        }
        assert_eq!(missing(&facts).join("\n").contains("would evict keys"), is_found, "{used} of {limit}");
    }
}

#[test]
fn differences_between_nodes_are_warnings() {
    let warnings = |users: [&str; 2], change: fn(&mut Facts)| {
        let mut facts = group(&[1, 2, 3]);
        [facts.primary.users, facts.replicas[0].users] = users.map(|line| Some(vec![format!("user {line}")]));
        change(&mut facts);
        assert_eq!(missing(&facts), [""; 0]);
        crate::diagnosis::differences::warnings(&facts).join("\n")
    };
    for other in ["b on #1 +get", "a on #2 +get", "a off #1 +get", "a on #1 +set"] {
        assert!(warnings(["a on #1 +get", other], |_| ()).contains("for them: a."), "{other}");
    }
    assert_eq!(warnings(["a on #1 #2", "a on #2 #1"], |_| ()), "");
    assert_eq!(
        warnings(["a on #1", "a on #1 alldbs"], |f| set(&mut f.primary.info, "redis_version", "7")),
        ""
    );
    let skipped = warnings(["a", "a"], |f| set(&mut f.replicas[0].info, "unexpected_error_replies", "2"));
    assert!(skipped.starts_with("10.0.0.2:6379 has skipped commands"), "{skipped}");
    let stored = warnings(["a", "a"], |f| set(&mut f.replicas[1].info, "aof_enabled", "1"));
    assert!(stored.starts_with("appendonly is no on the primary, but yes on 10.0.0.3"), "{stored}");
    assert!(warnings(["a off", "a on #1"], |_| ()).contains("admits users that the primary does not: a."));
    let settings = warnings(["a", "a"], |f| {
        let values = [
            ("appendfsync", "always", "no"),
            ("notify-keyspace-events", "xE", "Ex"),
            ("port", "1", "2"),
            ("maxmemory-policy", "noeviction", "allkeys-lru"),
        ];
        for (name, here, there) in values {
            set(&mut f.primary.settings, name, here);
            set(&mut f.replicas[0].settings, name, there);
        }
    });
    assert!(
        settings.starts_with("maxmemory-policy is noeviction on the primary, but allkeys-lru on 10.0.0.2")
    );
    assert_eq!(settings.lines().count(), 1, "{settings}");
    let rejected = warnings(["a", "a"], |f| {
        set(&mut f.primary.info, "role", "master");
        f.primary.rejected_by.insert("10.0.0.2:6379".into(), Rejection::Password);
    });
    assert!(rejected.starts_with("after a failover, 10.0.0.1:6379 cannot become"), "{rejected}");
}

#[test]
fn groups_that_survive_a_failure_are_healthy() {
    for hosts in [&[1, 2, 3][..], &[1, 2, 3, 4], &[1, 1, 1], &[1, 1, 2, 2, 3]] {
        assert_eq!(missing(&group(hosts)), [""; 0], "{hosts:?}");
    }
    let mut facts = group(&[1, 2, 3]);
    members(&mut facts, &["primary", "online", "online"]);
    facts.primary.min_replicas = 1;
    // The other nodes are Redis or Valkey.
    status(&mut facts.replicas[0]).voting = false;
    assert_eq!(missing(&facts), [""; 0]);
}

#[test]
fn each_lack_is_named_with_its_remedy() {
    type Change = fn(&mut Facts);
    let cases: [(&str, Change); 40] = [
        ("A new member runs at 10.0.0.3:6379. Send `TANIST FORGET n2`", |f| {
            members(f, &["primary", "online", "lost"]);
            let id = status(&mut f.replicas[1]).node_id;
            set(&mut f.primary.info, "tanist_member3", &format!("id={id},address=c:6379,state=online"));
        }),
        ("10.0.0.3:6379 has no command PSYNC", |f| f.replicas[1].renamed = Some("psync")),
        ("Repair its disk, or move", |f| f.refusal = Some("MISCONF Errors writing".into())),
        ("`tanist failover --sentinel s:1 ", |f| f.refusal = Some("BUSY".into())),
        ("CONFIG SET maxmemory", |f| f.refusal = Some("OOM command not allowed".into())),
        ("no role yet). A majority", |f| set(&mut f.primary.info, "tanist_role", "idle")),
        ("CLIENT UNPAUSE", |f| f.refusal = Some(HELD.into())),
        ("Start the missing members", |f| set(&mut f.primary.info, "tanist_quorum_reached", "0")),
        ("10.0.0.3:6379 cannot write its files", |f| {
            set(&mut f.replicas[1].info, "aof_last_write_status", "err")
        }),
        ("no replica that could", |f| {
            f.replicas.clear();
            set(&mut f.primary.info, "connected_slaves", "0");
        }),
        ("`replica-announced no`", |f| {
            f.replicas.clear();
            set(&mut f.primary.info, "connected_slaves", "2");
        }),
        ("replica-priority 100", |f| {
            f.replicas.iter_mut().for_each(|n| set(&mut n.info, "slave_priority", "0"))
        }),
        ("cannot vote until", |f| {
            status(&mut f.primary).voting = true;
            f.replicas.iter_mut().for_each(|n| status(n).voting = false);
        }),
        ("`min-replicas-to-write 2` of 10.0.0.2", |f| f.replicas[0].min_replicas = 2),
        ("pick-policy majority", |f| {
            f.replicas.pop();
            status(&mut f.primary).majority = Some(true);
        }),
        ("`tanist leave 10.0.0.4:6379 --sentinel s:1 ", |f| {
            members(f, &["primary", "online", "online", "lost"])
        }),
        ("1 of the 2 members", |f| members(f, &["primary", "online"])),
        ("is not Tanist's", |f| {
            members(f, &["primary", "online", "online"]);
            set(&mut f.sentinels[1].info, "valkey_version", "9.1.0");
        }),
        ("SENTINEL SET shop auth-pass", |f| set(&mut f.sentinels[2].primary, "flags", "master,disconnected")),
        ("`tanist leave 10.0.0.1:26379 --sentinel s:1 ", |f| {
            set(&mut f.sentinels[2].peers[0], "flags", "s_down,sentinel")
        }),
        ("has not found all members", |f| f.sentinels[1].replicas.clear()),
        ("SENTINEL SET shop quorum 2", |f| set(&mut f.sentinels[1].primary, "quorum", "3")),
        ("10.0.0.3:6379 is paused", |f| set(&mut f.replicas[1].info, "paused_reason", "client_pause")),
        ("disk of 10.0.0.3:6379 is full", |f| set(&mut f.replicas[1].info, "tanist_disk_free", "4096")),
        ("10.0.0.3:6379 is slow or hangs", |f| set(&mut f.replicas[1].info, "tanist_disk_state", "slow")),
        ("within the last ten seconds", |f| {
            f.replicas.iter_mut().for_each(|node| set(&mut node.info, "tanist_disk_state", "recovered"))
        }),
        ("send it `BGREWRITEAOF`", |f| {
            set(&mut f.primary.info, "aof_enabled", "1");
            set(&mut f.primary.info, "aof_last_bgrewrite_status", "err");
        }),
        ("10.0.0.1:6379 cannot become a replica of 10.0.0.2:6379, which accepts only TLS", |f| {
            set(&mut f.primary.settings, "tls-replication", "no");
            set(&mut f.replicas[0].settings, "port", "0");
        }),
        ("10.0.0.2:6379 would refuse writes after a failover (OOM)", |f| {
            let fields = [("used_memory", "9"), ("maxmemory", "8"), ("maxmemory_policy", "volatile-lru")];
            for (name, value) in fields.into_iter().chain([("db0", "keys=5,expires=0,avg_ttl=0")]) {
                set(&mut f.replicas[0].info, name, value);
            }
        }),
        ("sentinel 10.0.0.3:26379 is full", |f| set(&mut f.sentinels[2].info, "tanist_disk_free", "0")),
        ("10.0.0.2:6379 cannot become a replica of 10.0.0.3:6379", |f| {
            f.replicas[0].rejected_by.insert("10.0.0.3:6379".into(), Rejection::Password);
        }),
        ("or has failed, so it cannot vote", |f| {
            set(&mut f.sentinels[2].info, "tanist_disk_state", "state-failed")
        }),
        ("permission on 10.0.0.2:6379 (NOPERM x)", |f| {
            set(&mut f.sentinels[2].replicas[0], "refusal", "NOPERM x")
        }),
        ("SET sentinel-pass <password>", |f| set(&mut f.sentinels[2].peers[0], "refusal", "WRONGPASS")),
        ("`SENTINEL MONITOR old 10.0.0.1 6379 2`", rename),
        ("on the host of the primary", |f| f.replicas = group(&[1, 1, 1]).replicas),
        ("3 sentinels share a host", |f| f.sentinels = group(&[1, 1, 1]).sentinels),
        ("cannot vote itself", |f| f.sentinels[0].usable = Some(2)),
        ("possible after the next failure", |f| *f = group(&[1, 2])),
        ("possible after the next failure", |f| *f = group(&[1, 2, 2])),
    ];
    for (expected, change) in cases {
        let mut facts = group(&[1, 2, 3]);
        change(&mut facts);
        let found = missing(&facts);
        assert!(found.iter().any(|line| line.contains(expected)), "{found:?} should say {expected:?}");
        for command in
            found.iter().flat_map(|line| line.split('`')).filter(|part| part.starts_with("tanist "))
        {
            assert!(command.ends_with(" --name shop --tls --cacert ca.crt"), "{command}");
            <Suggested as clap::Parser>::try_parse_from(command.split(' ')).unwrap();
        }
    }
}

/// The commands that findings suggest.
#[derive(clap::Parser)]
enum Suggested {
    Join(crate::join::Join),
    Leave(crate::leave::Leave),
    Failover(crate::failover::Failover),
}

#[test]
fn certificate_that_other_members_refuse_is_named() {
    let mut facts = group(&[1, 2, 3]);
    set(
        &mut facts.replicas[0].info,
        "tanist_tls_problem",
        "tls-cert-file 'a.crt': the certificate has expired",
    );
    let found = missing(&facts);
    assert!(
        found.len() == 1 && found[0].contains("10.0.0.2:6379") && found[0].contains("a.crt"),
        "{found:?}"
    );
}
