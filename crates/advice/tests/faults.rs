//! The predictions agree with the guarantees in the manual, and files are read as their servers read them.

use proptest::prelude::*;
use tanist_advice::deployment::{
    Member, MemberFile, Node, NodeHost, NodeState, Program, SyncProblem, read_node_file,
};
use tanist_advice::rules::Severity;
use tanist_advice::text::Width;
use tanist_advice::{Capacity, Deployment, Fault, Input, Report, Requirements, examine};
use tanist_observation::{Absence, Cause, Info};
use tanist_topology::Topology;

/// Returns the deployment of a topology file whose lines are separated by `; `. `abc` stands for three nodes.
fn with_defaults(lines: &str) -> Deployment {
    let text =
        lines.replace("abc", "node a; node b; node c").replace("; ", "\n").replace('+', "node-directive ");
    Deployment::of_topology(&Topology::parse(text.as_bytes(), "t").unwrap()).unwrap()
}

/// The same, but without quorum commit and the append-only file, unless the lines name them.
fn topology(lines: &str) -> Deployment {
    let absent = [("quorum-commit", "quorum-commit no; "), ("appendonly", "+appendonly no; ")];
    let first =
        String::from_iter(absent.iter().filter(|(name, _)| !lines.contains(name)).map(|(_, line)| *line));
    with_defaults(&(first + lines))
}

fn member_file(name: &str, lines: &str) -> Result<MemberFile, String> {
    MemberFile::parse(name, lines.replace("; ", "\n").as_bytes(), &mut |_| Ok(Vec::new()))
}

fn files(texts: &[&str]) -> Result<Deployment, String> {
    let parse = |(number, text): (usize, &&str)| member_file(&format!("f{number}"), text);
    Deployment::of_files(
        &texts.iter().enumerate().map(parse).collect::<Result<Vec<_>, _>>()?,
        Program::Redis,
        None,
        None,
    )
}

fn report(deployment: &Deployment) -> Report {
    let mut needs = Requirements::default();
    needs.set(Input::Survive, "zone,power").unwrap();
    examine(deployment, &needs.without_load(), &Capacity::estimate(&needs))
}

fn outcome(deployment: &Deployment, fault: Fault) -> String {
    let seen = report(deployment).faults.into_iter().find(|seen| seen.fault == fault).unwrap();
    format!("{}, {}", seen.loss, seen.downtime)
}

#[test]
fn defaults_lose_nothing() {
    for lines in ["abc", "shards 3; abc; node b 1; node c 1; node a 1"] {
        for fault in [Fault::Process, Fault::Host, Fault::HostCutOff, Fault::Power] {
            let outcome = outcome(&with_defaults(lines), fault);
            assert!(
                outcome.starts_with("nothing") && !outcome.contains("repaired"),
                "{lines}, {fault:?}: {outcome}"
            );
        }
    }
}

#[test]
fn worst_case_follows_from_the_settings_and_the_placement() {
    const TWO: &str = "node a; node b; sentinel a; sentinel b; sentinel c; quorum-commit yes";
    const SIX: &str = "shards 3; abc; node b 1; node c 1; node a 1";
    for (lines, fault, expected) in [
        ("abc", Fault::Process, "1 s of writes, 250 ms"),
        ("shards 1; abc", Fault::HostCutOff, "writes without limit, 550 ms"),
        // Behind a firewall that rejects connections, the cut-off side stops only for a missing shard.
        ("shards 2; abc; node a 1", Fault::HostCutOff, "writes without limit, 550 ms"),
        ("abc", Fault::HostCutOff, "writes without limit, 550 ms"),
        (
            "abc; +min-replicas-to-write 1; +min-replicas-max-lag 1",
            Fault::HostCutOff,
            "3 s of writes, 550 ms",
        ),
        ("abc; +min-replicas-to-write 2", Fault::Host, "1 s of writes, until repaired"),
        ("abc; sentinel-directive down-after-milliseconds 5000", Fault::Host, "1 s of writes, 6.25 s"),
        ("abc; +appendonly yes; +appendfsync always", Fault::Power, "1 s of writes, 7.01 s"),
        ("abc; +masteruser absent", Fault::Host, "all data, until repaired"),
        ("abc; +save \"\"", Fault::Power, "all data, 7 s"),
        ("abc; quorum-commit yes", Fault::HostCutOff, "nothing, 550 ms"),
        ("abc; quorum-commit yes; +quorum-commit-lease 400", Fault::Process, "nothing, 650 ms"),
        ("abc; quorum-commit yes; +appendonly yes", Fault::Power, "nothing, 7.01 s"),
        (
            "abc; quorum-commit yes; +appendonly yes; +appendfsync everysec",
            Fault::Power,
            "4 s of writes, until repaired",
        ),
        ("abc; quorum-commit yes", Fault::Zone, "all data, until repaired"),
        (TWO, Fault::Host, "nothing, 600 ms"),
        ("abc; sentinel a; sentinel d 1; sentinel d 2", Fault::Host, "1 s of writes, until repaired"),
        (
            "abc; sentinel a; sentinel d 1; sentinel d 2; sentinel-directive stale-view-timeout 0",
            Fault::Host,
            "1 s of writes, 550 ms",
        ),
        ("node a; node b; quorum-commit yes", Fault::Host, "nothing, until repaired"),
        (
            "node a 1; node a 2; node b; sentinel a; sentinel b; sentinel c; quorum-commit yes",
            Fault::Host,
            "1 s of writes, until repaired",
        ),
        ("node a; +appendonly yes; +appendfsync always", Fault::Process, "nothing, 3.01 s"),
        (
            "node a; sentinel a; quorum-commit yes; +appendonly yes; +appendfsync everysec",
            Fault::Power,
            "4 s of writes, until repaired",
        ),
        (
            "shards 3; node a 1; node a 2; node a 3; node b 1; node b 2; node b 3; node c",
            Fault::HostCutOff,
            "writes without limit, 550 ms",
        ),
        (SIX, Fault::HostCutOff, "23.5 s of writes, 550 ms"),
        ("shards 2; node a; node b; node b 1; node a 1", Fault::Host, "1 s of writes, until repaired"),
    ] {
        assert_eq!(outcome(&topology(lines), fault), expected, "{lines}: {fault}");
    }
}

#[test]
fn missed_requirement_has_the_story_of_the_failure() {
    let zones = [("a", 6379, "a"), ("b", 6379, "b"), ("c", 26379, "a")]
        .map(|(host, port, zone)| format!("member-directive {host} {port} availability-zone {zone}"));
    let report = report(&topology(&format!(
        "node a; node b; sentinel a; sentinel b; sentinel c; {}",
        zones.join("; ")
    )));
    let story = "zone a fails; that takes out 2 of 3 sentinels; no majority remains; no failover";
    assert!(
        !report.meets_requirements
            && report.findings.iter().any(|finding| finding.evidence.starts_with(story)),
        "{}",
        report.text(Width::Fixed)
    );
}

#[test]
fn primary_of_redis_without_files_empties_its_replicas() {
    let sentinel = "sentinel monitor g 10.0.0.1 6379 2; SENTINEL Down-After-Milliseconds g 5000";
    let group = files(&[
        "save \"\"; replicaof 10.0.0.1 6379; protected-mode no",
        "save \"\"; from-a-later-version 1; protected-mode no",
        sentinel,
        sentinel,
        sentinel,
    ])
    .unwrap();
    assert_eq!(outcome(&group, Fault::Process), "all data, 8 s");
    assert!(group.nodes[0].member.name == "f1" && group.gaps[0].ends_with("f1: 2."));
}

#[test]
fn sentinels_of_redis_wait_for_a_primary_that_applies_a_long_log() {
    let sentinel = "sentinel monitor g 10.0.0.1 6379 2; sentinel down-after-milliseconds g 5000";
    let node = "appendonly yes; protected-mode no";
    let replica = format!("{node}; replicaof 10.0.0.1 6379");
    let mut group = files(&[node, &replica, sentinel, sentinel, sentinel]).unwrap();
    assert_eq!(outcome(&group, Fault::Process), "15 s of writes, 8 s");
    let info = info(&[("aof_current_size", "840000000")]);
    group.nodes[0].state = Some(NodeState { info, ..NodeState::default() });
    assert!(outcome(&group, Fault::Process).ends_with(", 35 s"), "{}", outcome(&group, Fault::Process));
}

#[test]
fn redis_does_not_start_without_a_command_of_its_log() {
    let loss = |line| {
        outcome(&files(&[&format!("appendonly yes; appendfsync always; {line}")]).unwrap(), Fault::Process)
    };
    assert!(loss("rename-command FLUSHALL \"\"").starts_with("nothing"));
    assert!(loss("rename-command DEL \"\"").starts_with("writes without limit"));
    assert!(loss("rename-command SREM \"\"").starts_with("writes without limit"));
    assert!(loss("user default off").starts_with("writes without limit"));
    assert!(loss("user default off ~* +@all").starts_with("nothing"));
}

#[test]
fn files_that_form_no_working_group_have_no_failover() {
    let (primary, replica) =
        ("port 1; requirepass a; masterauth a", "requirepass a; masterauth a; replicaof h 1");
    let downtime = |second, password: &str| {
        let sentinel = format!("sentinel monitor g 10.0.0.1 1 2; sentinel auth-pass g {password}");
        outcome(&files(&[primary, second, &sentinel, &sentinel, &sentinel]).unwrap(), Fault::Host)
    };
    let expected = ["1 s of writes, 33 s", "1 s of writes, until repaired", "all data, until repaired"];
    assert_eq!([downtime(replica, "a"), downtime(replica, "b"), downtime(primary, "a")], expected);
}

#[test]
fn sentinels_that_cannot_form_a_majority_promote_no_replica() {
    let downtime = |extra: [&str; 3]| {
        let [a, b, c] = extra.map(|lines| format!("sentinel monitor g 10.0.0.1 1 2; {lines}"));
        outcome(
            &files(&["port 1; protected-mode no", "replicaof h 1; protected-mode no", &a, &b, &c]).unwrap(),
            Fault::Host,
        )
    };
    let departed = ["sentinel known-sentinel g h 1 a"; 5].join("; ");
    assert_eq!(downtime(["requirepass a"; 3]), "1 s of writes, 33 s");
    let user =
        |rule| format!("sentinel sentinel-user peer; sentinel sentinel-pass a; user peer on >a +ping {rule}");
    let (voter, reader) = (user("+sentinel"), user("+sentinel|masters"));
    assert_eq!(downtime([voter.as_str(); 3]), "1 s of writes, 33 s");
    for extra in
        [["requirepass a", "requirepass b", "requirepass c"], [departed.as_str(); 3], [reader.as_str(); 3]]
    {
        assert_eq!(downtime(extra), "1 s of writes, until repaired");
    }
}

#[test]
fn restarted_primary_may_wait_for_members_that_are_down() {
    let waits = |lines: &str, quorum: &str, is_node_down: bool| {
        let mut group = topology(lines);
        group.is_running = true;
        group.sentinels.iter_mut().for_each(|sentinel| sentinel.watch.set("quorum", quorum));
        group.sentinels[2].member.failure = Some(Absence::new(Cause::Refused, "refused"));
        if is_node_down {
            group.sentinels.clear();
            group.nodes[2].member.failure = Some(Absence::new(Cause::Refused, "refused"));
        }
        outcome(&group, Fault::Process).ends_with("until repaired")
    };
    assert_eq!([waits("abc", "2", false), waits("abc", "3", false)], [false, true]);
    assert_eq!([waits("abc", "2", true), waits("abc; +primary-resume-timeout 0", "2", true)], [false, true]);
}

#[test]
fn save_point_that_a_quiet_time_does_not_reach_limits_no_loss() {
    assert_eq!(outcome(&files(&["save 2 1000"]).unwrap(), Fault::Process), "writes without limit, 3.01 s");
}

#[test]
fn member_of_another_server_or_a_primary_that_is_down_lowers_the_prediction() {
    let mut group = topology("abc; +save \"\"");
    group.nodes[2].member.program = Program::Valkey;
    assert!(outcome(&group, Fault::Process).starts_with("all data"));
    (group.is_running, group.nodes[0].member.failure) = (true, Some(Absence::new(Cause::Refused, "refused")));
    assert_eq!(outcome(&group, Fault::Host), "writes without limit, until repaired");
}

#[test]
fn replica_that_its_files_keep_from_connecting_is_no_copy() {
    let loss = |primary: &str, replica: &str| {
        let texts =
            [format!("requirepass a; {primary}"), format!("masterauth a; replicaof h 6379; {replica}")];
        outcome(&files(&texts.each_ref().map(String::as_str)).unwrap(), Fault::Host)
    };
    assert!(loss("", "").starts_with("1 s of writes"));
    for (primary, replica) in [
        ("requirepass b", ""),
        ("bind 127.0.0.1", ""),
        ("requirepass \"\"", ""),
        ("port 1", ""),
        ("", "tls-replication yes"),
    ] {
        assert!(loss(primary, replica).starts_with("all data"), "{primary} {replica}");
    }
}

#[test]
fn failover_that_is_not_certain_counts_for_the_loss_but_not_for_the_downtime() {
    for lines in ["shards 2; node a; node b; node b 1; node a 1", "node a; node b; sentinel a"] {
        let seen = outcome(&topology(lines), Fault::HostCutOff);
        assert_eq!(seen, "writes without limit, until repaired", "{lines}");
    }
}

#[test]
fn stale_replica_counts_if_it_can_be_promoted() {
    let loss = |lines: &str, problem, sentinels| {
        let mut group = topology(lines);
        (group.is_running, group.nodes[2].sync_problem) = (true, Some(problem));
        group.sentinels.iter_mut().for_each(|sentinel| sentinel.member.program = sentinels);
        outcome(&group, Fault::Host).starts_with("writes without limit")
    };
    assert!(!loss("abc", SyncProblem::Disconnected, Program::Tanist));
    assert!(loss(
        "abc; member-directive c 6379 replica-priority 10",
        SyncProblem::Disconnected,
        Program::Tanist
    ));
    assert!(loss(
        "abc; member-directive b 6379 replica-priority 0",
        SyncProblem::Disconnected,
        Program::Tanist
    ));
    assert!(!loss("abc; quorum-commit yes", SyncProblem::Outsider, Program::Tanist));
    assert!(loss("abc; quorum-commit yes", SyncProblem::Outsider, Program::Valkey));
}

#[test]
fn running_node_is_judged_by_what_its_next_start_would_load() {
    let loss = |lines: &str, fields: &[(&str, &str)], host: NodeHost| {
        let mut group = topology(&format!("node a; {lines}"));
        let info = info(fields);
        group.nodes[0].state = Some(NodeState { info, host: Some(host), ..NodeState::default() });
        outcome(&group, Fault::Process).split(',').next().unwrap().to_owned()
    };
    let (always, saved) =
        ("+appendonly yes; +appendfsync always", NodeHost { has_snapshot: true, ..NodeHost::default() });
    assert_eq!(loss(always, &[], saved.clone()), "nothing");
    for field in ["cmdstat_config|set", "cmdstat_config|resetstat"] {
        assert_eq!(loss(always, &[(field, "calls=1")], saved.clone()), "writes without limit");
    }
    let elsewhere = [("cmdstat_config|set", "calls=1"), ("tanist_files_reconfigured", "0")];
    assert_eq!(loss(always, &elsewhere, saved.clone()), "nothing");
    for (options, expected) in [
        ("appendonly=kept", "nothing"),
        ("dir=kept,appendonly=changed", "writes without limit"),
        ("replicaof=changed", "writes without limit"),
    ] {
        assert_eq!(loss(always, &[("tanist_start_options", options)], saved.clone()), expected, "{options}");
    }
    let with_file = |text: &str| {
        let (file, has_invalid_line) =
            read_node_file("f", text.as_bytes(), Program::Tanist, &mut |_| Ok(Vec::new())).unwrap();
        NodeHost { file: Some(file), has_invalid_line, ..saved.clone() }
    };
    for (lines, host) in [
        (always, NodeHost { lacks_append_only_file: true, ..saved.clone() }),
        (always, with_file("appenddirname other")),
        (always, with_file("maxmemroy 1gb")),
        (always, NodeHost { has_newer_file: true, ..with_file("dir /data\nsave 1 1") }),
        (always, NodeHost { has_newer_file: true, ..with_file("appendonly yes") }),
        (always, with_file("maxmemory 5mb\nmaxmemory-policy allkeys-lru")),
        ("+save 1 1", with_file("appendonly yes")),
    ] {
        assert_eq!(loss(lines, &[], host), "writes without limit");
    }
    assert_eq!(loss(always, &[], NodeHost { has_read_only_dir: true, ..saved.clone() }), "all data");
    assert_eq!(loss("+save 1 1", &[("rdb_current_bgsave_time_sec", "8")], saved), "18 s of writes");
    assert_eq!(loss("+save 1 1", &[("db0", "keys=5")], NodeHost::default()), "writes without limit");
}

#[test]
fn replica_needs_the_password_and_the_permission_of_its_user() {
    for (user, login, expected) in [
        ("user repl on >secret +psync +replconf", "masteruser repl; masterauth secret", "1 s of writes"),
        ("user repl on >secret +psync +replconf", "masteruser repl; masterauth other", "all data"),
        ("user repl on >secret +@all -@admin", "masteruser repl; masterauth secret", "all data"),
        ("user app on nopass; requirepass secret", "masterauth other", "all data"),
    ] {
        let primary = format!("bind 10.0.0.1; protected-mode no; {user}");
        let group = files(&[&primary, &format!("bind 10.0.0.2; replicaof 10.0.0.1 6379; {login}")]).unwrap();
        assert_eq!(outcome(&group, Fault::Host), format!("{expected}, until repaired"), "{user}; {login}");
    }
}

#[test]
fn restarted_primary_without_sentinels_must_reach_its_replica() {
    for (line, expected) in [("protected-mode no", "1 s of writes"), ("protected-mode yes", "all data")] {
        let replica = format!("bind 10.0.0.2; replicaof 10.0.0.1 6379; save \"\"; {line}");
        let mut pair = files(&["bind 10.0.0.1; protected-mode no; save \"\"", &replica]).unwrap();
        pair.nodes.iter_mut().for_each(|node| node.member.program = Program::Tanist);
        assert!(outcome(&pair, Fault::Process).starts_with(expected), "{line}");
    }
}

#[test]
fn disconnected_replica_has_other_data_unless_its_log_is_a_part_of_the_primary_s() {
    for (id, end, expected) in [
        ("new", "90", SyncProblem::Disconnected),
        ("old", "50", SyncProblem::Disconnected),
        ("old", "70", SyncProblem::Foreign),
        ("other", "10", SyncProblem::Foreign),
    ] {
        let mut pair = topology("node a; node b");
        let primary = [
            ("master_replid", "new"),
            ("master_repl_offset", "100"),
            ("master_replid2", "old"),
            ("second_repl_offset", "51"),
        ];
        let replica =
            [("master_replid", id), ("master_repl_offset", end), ("role", "slave"), ("db0", "keys=5")];
        for (node, fields) in pair.nodes.iter_mut().zip([primary, replica]) {
            let info = info(&fields);
            node.state = Some(NodeState { info, ..NodeState::default() });
        }
        pair.compare_members();
        assert_eq!(pair.nodes[1].sync_problem, Some(expected), "{id} {end}");
    }
}

#[test]
fn replica_that_is_cut_off_with_most_sentinels_replaces_a_working_primary() {
    let mut group = topology("abc; sentinel a; sentinel b; sentinel b 26380; +min-replicas-to-write 1");
    group.is_running = true;
    assert!(outcome(&group, Fault::HostCutOff).starts_with("writes without limit"));
}

#[test]
fn stale_replica_may_return_first_after_a_power_failure() {
    let mut group = topology("abc; +appendonly yes; +appendfsync always");
    group.nodes[2].sync_problem = Some(SyncProblem::Disconnected);
    assert!(outcome(&group, Fault::Power).starts_with("writes without limit"));
}

#[test]
fn replica_that_is_down_or_of_another_server_may_return_first_after_a_power_failure() {
    let loss = |lines: &str, change: fn(&mut tanist_advice::deployment::Node)| {
        let mut group = topology(&format!("abc; +appendonly yes; +appendfsync always; {lines}"));
        change(&mut group.nodes[2]);
        outcome(&group, Fault::Power).split(',').next().unwrap().to_owned()
    };
    assert_eq!(
        loss("", |node| node.member.failure = Some(Absence::new(Cause::Refused, "is down"))),
        "writes without limit"
    );
    assert_eq!(
        loss("quorum-commit yes", |node| node.member.failure = Some(Absence::new(Cause::Refused, "is down"))),
        "nothing"
    );
    assert_eq!(
        loss("quorum-commit yes", |node| node.member.program = Program::Valkey),
        "writes without limit"
    );
    let has_missed_its_start = |node: &mut tanist_advice::deployment::Node| {
        std::sync::Arc::make_mut(&mut node.config).quorum_commit = tanist_config::choice::QuorumCommit::No;
        node.sync_problem = Some(SyncProblem::Disconnected);
    };
    assert_eq!(loss("quorum-commit yes", has_missed_its_start), "writes without limit");
    let excluded = "quorum-commit yes; member-directive c 6379 replica-priority 0";
    assert_eq!(loss(excluded, |node| node.member.program = Program::Valkey), "nothing");
}

#[test]
fn priority_zero_prevents_a_failover_only_in_a_group_with_redis_or_valkey() {
    let fails_over = |change: fn(&mut Deployment)| {
        let mut group = topology("abc; +replica-priority 0");
        change(&mut group);
        !format!("{:?}", report(&group)).contains("`replica-priority 0`, which is binding")
    };
    assert!(fails_over(|_| {}));
    assert!(!fails_over(|group| group.sentinels[0].member.program = Program::Valkey));
    assert!(!fails_over(|group| group.nodes[0].member.program = Program::Valkey));
}

#[test]
fn replica_that_its_primary_does_not_list_has_no_link() {
    for (listed, expected) in
        [("ip=b,port=6379", None), ("ip=nat,port=1", None), ("", Some(SyncProblem::Disconnected))]
    {
        let mut group = topology("node a; node b");
        for (node, (name, value)) in
            group.nodes.iter_mut().zip([("slave0", listed), ("master_link_status", "up")])
        {
            node.state = Some(NodeState { info: info(&[(name, value)]), ..NodeState::default() });
        }
        group.compare_members();
        assert_eq!(group.nodes[1].sync_problem, expected, "{listed}");
    }
}

#[test]
fn addresses_in_the_files_must_lead_to_the_members() {
    let seen = |replica: &str, sentinel: &str| {
        let node = |host, more| format!("bind 10.0.0.{host}; protected-mode no; {more}");
        let replica = node(2, format!("replicaof 10.0.0.1 6379; {replica}"));
        let [a, b, c] = [3, 4, 5].map(|host| {
            format!("sentinel announce-ip 10.0.0.{host}; sentinel monitor g 10.0.0.1 6379 2; {sentinel}")
        });
        outcome(&files(&[&node(1, String::new()), &replica, &a, &b, &c]).unwrap(), Fault::Host)
    };
    assert_eq!(seen("", ""), "1 s of writes, 33 s");
    for replica in ["replicaof 127.0.0.1 6379", "replicaof 10.0.0.9 6379", "masteruser absent"] {
        assert_eq!(seen(replica, ""), "all data, until repaired", "{replica}");
    }
    assert_eq!(seen("replica-announce-ip 10.0.0.2; bind 127.0.0.1", ""), "1 s of writes, until repaired");
    for sentinel in [
        "bind 127.0.0.1",
        "tls-replication yes",
        "sentinel monitor g 10.0.0.9 6379 2",
        "sentinel monitor g 10.0.0.1 7 2",
        "sentinel monitor g name 6379 2",
    ] {
        assert_eq!(seen("", sentinel), "1 s of writes, until repaired", "{sentinel}");
    }
}

#[test]
fn sentinels_need_their_channel_to_find_each_other() {
    for (channels, downtime) in [
        ("", "until repaired"),
        ("&other", "until repaired"),
        ("&__sentinel__:*", "33 s"),
        ("allchannels", "33 s"),
    ] {
        let node = |host, more| {
            format!("bind 10.0.0.{host}; protected-mode no; user watch on >pw +@all {channels}; {more}")
        };
        let [a, b, c] = [3, 4, 5].map(|host| {
            format!("bind 10.0.0.{host}; sentinel monitor g 10.0.0.1 6379 2; sentinel auth-user g watch; sentinel auth-pass g pw")
        });
        let group = files(&[&node(1, ""), &node(2, "replicaof 10.0.0.1 6379"), &a, &b, &c]).unwrap();
        assert_eq!(outcome(&group, Fault::Host), format!("1 s of writes, {downtime}"), "{channels}");
    }
}

#[test]
fn directives_of_a_topology_count_as_they_do_for_its_nodes() {
    assert!(outcome(&topology("abc; quorum-commit yes; +quorum-commit no"), Fault::Host).starts_with("1 s"));
    assert!(outcome(&topology("abc; +bind 127.0.0.1"), Fault::Host).starts_with("all data"));
    assert!(
        outcome(&topology("abc; quorum-commit yes; +appendonly yes; +dir /dev/shm"), Fault::Power)
            .starts_with("all data")
    );
    let included = Topology::parse(b"node a\nnode-directive include /x.conf\n", "t").unwrap();
    assert!(Deployment::of_topology(&included).unwrap_err().contains("includes /x.conf"));
}

#[test]
fn nodes_of_one_host_must_not_share_their_files() {
    let loss = |dir: &str| {
        let second = format!("bind 127.0.0.1; port 2; replicaof 127.0.0.1 6379; dir {dir}");
        outcome(&files(&["bind 127.0.0.1; dir /data", &second]).unwrap(), Fault::Power)
            .starts_with("all data")
    };
    assert_eq!(["/data/", "/other"].map(loss), [true, false]);
}

#[test]
fn sentinels_of_several_groups_need_a_name() {
    let error = files(&["port 1", "sentinel monitor a h 1 2; sentinel monitor b h 2 2"]).unwrap_err();
    assert!(error.contains("a and b"), "{error}");
}

#[test]
fn any_five_of_more_nodes_may_be_the_members_of_quorum_commit() {
    let hosts = "node a 1; node a 2; node a 3; node b 1; node b 2; node c 1; node c 2; quorum-commit yes";
    assert_eq!(outcome(&topology(hosts), Fault::Host), "1 s of writes, until repaired");
}

#[test]
fn fix_of_a_difference_keeps_the_safer_value() {
    for line in ["appendonly yes", "min-replicas-max-lag 1"] {
        let findings =
            report(&topology(&format!("node a; node b; +appendonly no; member-directive b 6379 {line}")))
                .findings;
        let finding = findings.iter().find(|finding| finding.rule == "settings-differ").unwrap();
        assert!(
            finding.members == ["a:6379"] && finding.fix.starts_with(&format!("Set `{line}`")),
            "{finding:?}"
        );
    }
}

#[test]
fn error_in_a_file_names_the_line_but_no_password() {
    for text in [
        "port 1; requirepass \"secret",
        "port 1; masterauth secret two",
        "port 1; requirepass=secret",
        "port 1; secret",
    ] {
        let error = files(&[text]).unwrap_err();
        assert!(error.starts_with("f0, line 2: ") && !error.contains("secret"), "{error}");
    }
}

proptest! {
    #[test]
    fn any_directives_are_examined_without_a_panic(
        lines in proptest::collection::vec(
            (
                "(sentinel (monitor|myid|auth-pass|down-after-milliseconds|silent-after-milliseconds) g)|save|maxmemory|user|bind|\
                 cluster-node-timeout|min-replicas-to-write|repl-backlog-size|rename-command|repl-timeout|sentinel",
                "( (0|1|2147483647|9223372036854775807|18446744073709551615|-1|a|\"\")){0,3}",
            ),
            0..3,
        ),
    ) {
        let extra: String = lines.iter().map(|(name, values)| format!("; {name}{values}")).collect();
        let sentinel = format!("sentinel monitor g a 1 1{extra}");
        for texts in [[&*extra, &*extra, "sentinel monitor g a 1 1"], ["", "", &*sentinel]] {
            files(&texts).iter().for_each(|group| drop(report(group).text(Width::Fixed)));
        }
    }
}

#[test]
fn requirements_are_not_met_if_a_replica_cannot_apply_the_writes_of_its_primary() {
    for (line, is_found) in
        [("rename-command KEYS k", false), ("rename-command rename \"\"", true), ("databases 2", true)]
    {
        let node = "appendonly yes; protected-mode no";
        let group = files(&[node, &format!("{node}; replicaof 10.0.0.1 6379; {line}")]).unwrap();
        let worst = report(&group).findings.into_iter().find(|it| it.rule == "settings-differ");
        assert_eq!(worst.map(|it| it.severity), is_found.then_some(Severity::Critical), "{line}");
    }
}

#[test]
fn include_starts_in_the_dir_above_it_and_changes_how_redis_reads_save_points() {
    let mut patterns = Vec::new();
    let text = b"include a.conf\ndir /data\ninclude b.conf\nsave 5 1\nsave 60 10000\n";
    let mut include = |pattern: &str| {
        patterns.push(pattern.to_owned());
        Ok(Vec::new())
    };
    let file = [MemberFile::parse("f", text, &mut include).unwrap()];
    assert_eq!(patterns, ["a.conf", "/data/b.conf"]);
    for (program, points) in [(Program::Tanist, 2), (Program::Redis, 1)] {
        assert_eq!(
            Deployment::of_files(&file, program, None, None).unwrap().nodes[0].config.save.len(),
            points
        );
    }
}

#[test]
fn replica_of_redis_needs_the_commands_that_its_primary_sends() {
    let severity = |group: &Deployment| {
        report(group)
            .findings
            .into_iter()
            .find(|it| it.rule == "replica-rejects-commands")
            .map(|it| it.severity)
    };
    for (name, expected) in [("FLUSHALL", None), ("SREM", Some(Severity::Critical))] {
        let node = format!("protected-mode no; rename-command {name} \"\"");
        assert_eq!(
            severity(&files(&[&node, &format!("{node}; replicaof 10.0.0.1 6379")]).unwrap()),
            expected
        );
    }
}

#[test]
fn sentinels_need_the_commands_for_monitoring_and_promotion() {
    for (line, missing) in [
        ("user s on >p &* +@all", None),
        ("user s on >p &* +ping +info +@pubsub +config|rewrite +client +slaveof +@transaction", None),
        ("user s on >p &* +ping +info +@pubsub +config|rewrite +client", Some("EXEC, MULTI, SLAVEOF")),
        ("user s on >p &* +@all -@dangerous", Some("CLIENT, CONFIG, INFO, SLAVEOF")),
        ("user s on >p &* +@all; rename-command SUBSCRIBE \"\"", Some("SUBSCRIBE")),
    ] {
        let node = format!("protected-mode no; {line}");
        let sentinel = "sentinel monitor g 10.0.0.1 6379 1; sentinel auth-user g s; sentinel auth-pass g p";
        let group = files(&[&node, &format!("{node}; replicaof 10.0.0.1 6379"), sentinel]).unwrap();
        let found = report(&group).findings.into_iter().find(|it| it.rule == "failover-command-missing");
        assert_eq!(found.as_ref().and_then(|it| it.evidence.rsplit(": ").next()), missing, "{line}");
    }
}

#[test]
fn first_save_line_of_a_later_include_replaces_the_earlier_ones_in_redis() {
    let mut include = |path: &str| {
        let bytes = if path == "local.conf" { b"save 60 10000\n".to_vec() } else { Vec::new() };
        Ok(vec![tanist_config::Included { path: path.to_owned(), bytes }])
    };
    let file =
        [MemberFile::parse("f", b"include common.conf\nsave 5 1\ninclude local.conf\n", &mut include)
            .unwrap()];
    let nodes = Deployment::of_files(&file, Program::Redis, None, None).unwrap().nodes;
    assert_eq!(nodes[0].config.save.iter().map(|point| point.seconds).collect::<Vec<_>>(), [60]);
}

/// Returns a group of Redis on three hosts, with these further lines for its primary, its replicas and its sentinels.
fn redis_group(primary: &str, replica: &str, sentinel: &str) -> Result<Deployment, String> {
    let node = |host, more: &str| format!("bind 10.0.0.{host}; protected-mode no; appendonly yes; {more}");
    let [b, c] = [2, 3].map(|host| node(host, &format!("replicaof 10.0.0.1 6379; {replica}")));
    let [x, y, z] =
        [1, 2, 3].map(|host| format!("bind 10.0.0.{host}; sentinel monitor g 10.0.0.1 6379 2; {sentinel}"));
    files(&[&node(1, primary), &b, &c, &x, &y, &z])
}

#[test]
fn group_of_redis_loses_writes_to_members_that_return() {
    const LIMITED: &str = "min-replicas-to-write 1; min-replicas-max-lag 1";
    for (nodes, sentinel, fault, loss) in [
        ("", "", Fault::Process, "17 s of writes"),
        ("", "", Fault::Power, "17 s of writes"),
        (LIMITED, "", Fault::HostCutOff, "5 s of writes"),
        (LIMITED, "sentinel monitor g 10.0.0.1 6379 1", Fault::HostCutOff, "writes without limit"),
    ] {
        let outcome = outcome(&redis_group(nodes, nodes, sentinel).unwrap(), fault);
        assert!(outcome.starts_with(loss), "{nodes}; {sentinel}: {outcome}");
    }
}

#[test]
fn mistakes_in_passwords_timeouts_and_certificates_are_found() {
    let changed = "requirepass new; user default on >old ~* &* +@all";
    for (primary, replica, sentinel, expected) in [
        ("", "masterauth secret", "", "all data, until repaired"),
        (changed, "masterauth new", "", "all data, until repaired"),
        ("", "", "sentinel failover-timeout g 60", "1 s of writes, until repaired"),
    ] {
        assert_eq!(outcome(&redis_group(primary, replica, sentinel).unwrap(), Fault::Host), expected);
    }
    assert!(redis_group("tls-port 7000", "", "").unwrap_err().contains("no tls-cert-file"));
}

#[test]
fn replicas_that_are_cut_off_together_elect_one_of_themselves() {
    let mut cluster = topology("shards 2; node b; node c; node a; node b 1; node a 1; node d");
    cluster.is_running = true;
    assert!(outcome(&cluster, Fault::HostCutOff).starts_with("writes without limit"));
}

#[test]
fn low_quorum_and_a_loopback_address_are_findings() {
    let rules = |group: &Deployment| report(group).findings.into_iter().map(|it| it.rule).collect::<Vec<_>>();
    let mut group = redis_group("", "", "").unwrap();
    assert!(
        !rules(&group).iter().any(|rule| ["quorum-out-of-reach", "sentinels-disagree"].contains(&&**rule))
    );
    "127.0.0.1:6379".clone_into(&mut group.sentinels[0].watch.primary);
    assert!(rules(&group).contains(&"sentinels-disagree"));
    group.sentinels[1].watch.quorum = 1;
    assert!(rules(&group).contains(&"quorum-out-of-reach"));
}

#[test]
fn witnesses_may_be_in_any_zone_unless_the_nodes_have_their_labels() {
    let zone = |host: usize| ["a", "b", "c"][(host + host / 6) % 3];
    let node = |host| format!("node h{host}; member-directive h{host} 6379 availability-zone {}", zone(host));
    let mut cluster = topology(&format!("shards 6; {}", (0..12).map(node).collect::<Vec<_>>().join("; ")));
    assert_eq!(outcome(&cluster, Fault::Zone), "1 s of writes, 550 ms");
    std::sync::Arc::make_mut(&mut cluster.nodes[0].config).availability_zone.clear();
    assert_eq!(outcome(&cluster, Fault::Zone), "1 s of writes, until repaired");
    assert!(outcome(&cluster, Fault::ZoneCutOff).starts_with("writes without limit"));
}

#[test]
fn witnesses_may_be_on_any_host_if_its_nodes_have_addresses_of_their_own() {
    let mut cluster = topology("shards 3; abc; node b 1; node c 1; node a 1");
    assert_eq!(outcome(&cluster, Fault::Host), "1 s of writes, 550 ms");
    for (number, node) in cluster.nodes.iter_mut().enumerate() {
        std::sync::Arc::make_mut(&mut node.config).cluster_announce_ip = format!("10.0.0.{number}");
    }
    assert_eq!(outcome(&cluster, Fault::Host), "1 s of writes, until repaired");
    assert!(outcome(&cluster, Fault::HostCutOff).starts_with("writes without limit"));
    for node in &mut cluster.nodes {
        std::sync::Arc::make_mut(&mut node.config).cluster_announce_hostname.clone_from(&node.member.host);
    }
    assert_eq!(outcome(&cluster, Fault::Host), "1 s of writes, 550 ms");
}

#[test]
fn lowest_quorum_of_the_names_of_a_group_counts() {
    let text = b"sentinel monitor new h 1 2\nsentinel monitor former h 1 1\nsentinel monitor other h 2 0";
    let parsed =
        [&b"port 1"[..], text].map(|text| MemberFile::parse("f", text, &mut |_| Ok(Vec::new())).unwrap());
    let group = Deployment::of_files(&parsed, Program::Tanist, None, Some("new")).unwrap();
    assert_eq!(group.sentinels[0].watch.quorum, 1);
}

#[test]
fn cluster_of_redis_may_have_most_primaries_on_one_host_after_a_failover() {
    for (lines, expected) in [
        ("shards 3; abc; node b 1; node c 1; node a 1", "until repaired"),
        ("shards 3; abc; node d; node e; node f", "25.5 s"),
    ] {
        let mut cluster = topology(lines);
        cluster.nodes.iter_mut().for_each(|node| node.member.program = Program::Redis);
        assert_eq!(outcome(&cluster, Fault::Host), format!("1 s of writes, {expected}"));
        cluster.is_running = true;
        assert_eq!(outcome(&cluster, Fault::Host), "1 s of writes, 25.5 s");
    }
}

#[test]
fn returning_primary_writes_longer_with_a_fourth_node() {
    let loss = |nodes: &str| {
        let settings = "+min-replicas-to-write 1; +min-replicas-max-lag 1";
        let mut group = topology(&format!("{nodes}; sentinel a; sentinel b; sentinel c; {settings}"));
        group.sentinels.iter_mut().for_each(|sentinel| sentinel.member.program = Program::Redis);
        outcome(&group, Fault::HostCutOff)
    };
    assert!(loss("abc").starts_with("5 s"), "{}", loss("abc"));
    assert!(loss("abc; node d").starts_with("14 s"), "{}", loss("abc; node d"));
}

#[test]
fn primary_cannot_copy_back_from_a_replica_that_announces_loopback() {
    let loss = |announced: &str| {
        let replica = format!("bind 10.0.0.2; protected-mode no; replicaof 10.0.0.1 6379; {announced}");
        let mut group = files(&["bind 10.0.0.1; protected-mode no", &replica]).unwrap();
        group.nodes.iter_mut().for_each(|node| node.member.program = Program::Tanist);
        outcome(&group, Fault::Process)
    };
    assert!(loss("").starts_with("1 s"), "{}", loss(""));
    assert!(!loss("replica-announce-ip 127.0.0.1").starts_with("1 s"));
}

/// Returns a primary and a replica of Tanist with a password, and with these lines.
fn pair(primary: &str, replica: &str) -> Deployment {
    let login = "requirepass p; masterauth p";
    let replica = format!("bind 10.0.0.2; {login}; replicaof 10.0.0.1 6379; {replica}");
    let mut group = files(&[&format!("bind 10.0.0.1; {login}; {primary}"), &replica]).unwrap();
    group.nodes.iter_mut().for_each(|node| node.member.program = Program::Tanist);
    group
}

/// Returns the state of a node whose file has been changed to this text.
fn with_newer_file(text: &str) -> Option<NodeState> {
    let (file, _) = read_node_file("f", text.as_bytes(), Program::Tanist, &mut |_| Ok(Vec::new())).unwrap();
    let host =
        NodeHost { file: Some(file), has_newer_file: true, names_its_dir: true, ..NodeHost::default() };
    Some(NodeState { host: Some(host), ..NodeState::default() })
}

#[test]
fn primary_cannot_copy_back_from_a_replica_without_a_matching_port() {
    let tls = "tls-port 1; tls-cert-file c; tls-key-file k; tls-ca-cert-file a";
    let keeps_data = |lines: &str| outcome(&pair("", lines), Fault::Process).starts_with("1 s");
    assert!(keeps_data(tls));
    assert!(!keeps_data(&format!("{tls}; port 0")));
    assert!(!keeps_data("port 0; unixsocket /s"));
}

#[test]
fn restarted_primary_logs_in_as_its_file_says() {
    let keeps_data = |file: &str| {
        let mut group = pair("", "");
        group.is_running = true;
        group.nodes[0].state = with_newer_file(file);
        outcome(&group, Fault::Process).starts_with("1 s")
    };
    assert!(keeps_data("masterauth p"));
    assert!(!keeps_data("masterauth former"));
}

#[test]
fn replica_whose_clock_is_ahead_loses_expiring_keys() {
    let loses = |lead: i64, keys: &str, fault| {
        let mut group = topology("abc; +appendonly yes");
        group.is_running = true;
        for (node, offset) in group.nodes.iter_mut().zip([0, lead, 0]) {
            let info = info(&[("db0", keys)]);
            node.state =
                Some(NodeState { info, clock_offset: Some((offset, offset)), ..NodeState::default() });
        }
        outcome(&group, fault).starts_with("writes without limit")
    };
    for fault in [Fault::Process, Fault::Power] {
        assert!(loses(60_000, "keys=1,expires=1", fault));
        assert!(!loses(60_000, "keys=1,expires=0", fault));
        assert!(!loses(-60_000, "keys=1,expires=1", fault));
    }
}

#[test]
fn nodes_with_other_addresses_can_share_a_directory() {
    let is_shared = |lines: &str, inodes: [u64; 2]| {
        let mut group = pair(lines, "");
        for (node, inode) in group.nodes.iter_mut().zip(inodes) {
            let host = NodeHost { dir_id: Some((1, inode)), ..NodeHost::default() };
            node.state = Some(NodeState { host: Some(host), ..NodeState::default() });
        }
        report(&group).findings.iter().any(|finding| finding.rule == "shared-files")
    };
    assert!(is_shared("", [7, 7]) && !is_shared("", [7, 8]));
    assert!(is_shared("save ''", [7, 7]) && !is_shared("save ''", [7, 8]));
}

#[test]
fn replica_does_not_save_a_primary_that_restarts_with_a_lower_limit_or_elsewhere() {
    let keeps_data = |limit: &str, has_left_dir| {
        let mut group = pair("maxmemory 100mb; maxmemory-policy volatile-lru", "");
        let mut state =
            with_newer_file(&format!("masterauth p\nmaxmemory-policy volatile-lru\nmaxmemory {limit}"));
        state.as_mut().unwrap().host.as_mut().unwrap().has_left_dir = has_left_dir;
        (group.is_running, group.nodes[0].state) = (true, state);
        outcome(&group, Fault::Process).starts_with("1 s")
    };
    assert!(keeps_data("100mb", false) && keeps_data("1gb", false));
    assert!(!keeps_data("4mb", false) && !keeps_data("100mb", true));
}

#[test]
fn most_primaries_of_redis_elect_a_replica_beside_them() {
    let nodes = "abc; node b 1; node c 1; node a 1; node c 2; node a 2; node b 2";
    let mut cluster =
        topology(&format!("shards 3; {nodes}; +min-replicas-to-write 1; +min-replicas-max-lag 1"));
    cluster.nodes.iter_mut().for_each(|node| node.member.program = Program::Redis);
    assert!(outcome(&cluster, Fault::HostCutOff).starts_with("23.5 s"));
    cluster.is_running = true;
    assert!(outcome(&cluster, Fault::HostCutOff).starts_with("3 s"));
}

#[test]
fn member_that_restarts_elsewhere_needs_quorum_commit_in_its_file() {
    for (file, expected) in [("quorum-commit yes", "nothing"), ("", "1 s")] {
        let mut group = topology("abc; quorum-commit yes");
        let mut state = with_newer_file(file).unwrap();
        state.host.as_mut().unwrap().has_left_dir = true;
        state.info.quorum_size = Some(3);
        (group.is_running, group.nodes[0].state) = (true, Some(state));
        assert!(outcome(&group, Fault::Process).starts_with(expected), "{file}");
    }
}

#[test]
fn files_with_a_common_address_are_on_one_host() {
    let group = files(&[
        "bind 10.0.0.1",
        "bind 10.0.0.2; replicaof 10.0.0.1 6379",
        "bind 10.0.0.2 -10.0.0.1; replica-announce-ip db; replicaof 10.0.0.1 6379",
        "bind 10.0.0.3 127.0.0.1; replicaof 10.0.0.1 6379",
    ]);
    let hosts: Vec<_> = group.unwrap().nodes.into_iter().map(|node| node.member.host).collect();
    assert_eq!(hosts, ["10.0.0.1", "10.0.0.1", "10.0.0.1", "10.0.0.3"]);
}

#[test]
fn rules_of_a_user_apply_in_order_and_in_any_case() {
    for (rules, is_replayed) in [
        ("ON NOPASS ~* +@ALL", true),
        ("on nopass ~* -@all +@all", true),
        ("on nopass ~* +@all -@all", false),
        ("on nopass ~* +@all nocommands", false),
        ("on nopass ~* +@all resetkeys", false),
        ("~* +@all reset on nopass", false),
    ] {
        let node = files(&[&format!("appendonly yes; appendfsync always; user default {rules}")]).unwrap();
        assert_eq!(outcome(&node, Fault::Process).starts_with("nothing"), is_replayed, "{rules}");
    }
}

#[test]
fn replicas_that_announce_a_loopback_address_do_not_protect_their_primary() {
    assert!(!outcome(&topology("abc; +replica-announce-ip 127.0.0.1"), Fault::Process).starts_with("1 s"));
}

#[test]
fn losses_before_and_after_a_power_failure_add_up() {
    let node = "protected-mode no; appendonly yes; min-replicas-to-write 1; min-replicas-max-lag 1";
    let (replica, sentinel) =
        (format!("{node}; replicaof 10.0.0.1 6379"), "sentinel monitor g 10.0.0.1 6379 2");
    let group = files(&[node, &replica, &replica, sentinel, sentinel, sentinel]).unwrap();
    // 4 s are not synced, and a replica that boots late confirms the writes of its former primary for 14 s.
    assert!(outcome(&group, Fault::Power).starts_with("18 s"));
}

#[test]
fn copied_announcements_and_replicas_that_skip_writes_void_the_table() {
    assert!(report(&topology("abc")).doubts.is_empty());
    assert!(report(&topology("abc; +replica-announce-ip 10.0.0.1")).doubts.contains("unreachable-address"));
    let group = redis_group("", "maxmemory 1gb; replica-ignore-maxmemory no", "").unwrap();
    assert!(report(&group).doubts.contains("unpredictable-setting"));
}

#[test]
fn directives_that_contradict_a_topology_void_the_table() {
    assert!(report(&topology("abc; +port 6379; +cluster-enabled no")).doubts.is_empty());
    for line in ["+port 7000", "+cluster-enabled yes", "sentinel-directive port 7000"] {
        assert!(report(&topology(&format!("abc; {line}"))).doubts.contains("unreachable-address"), "{line}");
    }
    let group = topology("abc; sentinel-directive sentinel announce-ip 10.0.0.1");
    assert!(outcome(&group, Fault::Host).ends_with("until repaired"));
}

#[test]
fn shards_need_the_same_bus() {
    for line in ["tls-cluster yes", "tls-replication yes", "requirepass other"] {
        let cluster = topology(&format!("shards 3; abc; +requirepass usual; member-directive b 6379 {line}"));
        assert!(report(&cluster).doubts.contains("bus-port"), "{line}");
    }
}

#[test]
fn pattern_without_a_file_is_listed_as_not_checked() {
    let unchecked = report(&files(&["include /etc/parts/*.conf"]).unwrap()).unchecked;
    assert!(unchecked.iter().any(|gap| gap.contains("/etc/parts/*.conf")));
}

#[test]
fn includes_that_a_rewrite_of_redis_breaks_are_found() {
    for (own, included, is_unsafe) in [
        ("", "maxmemory 1gb", true),
        ("save 5 1\nsave 9 9", "maxmemory 1gb", false),
        ("", "save 5 1", false),
        ("appendonly yes", "save 5 1\nsave 9 9", false),
        ("appendonly yes", "user app on nopass", true),
        ("appendonly yes", "replicaof a 1", true),
        ("", "sentinel MONITOR g a 1 2", true),
    ] {
        let mut include =
            |path: &str| Ok(vec![tanist_config::Included { path: path.into(), bytes: included.into() }]);
        let file = MemberFile::parse("f", format!("{own}\ninclude more\n").as_bytes(), &mut include).unwrap();
        let found = [Program::Redis, Program::Tanist].map(|program| file.unsafe_include(program).is_some());
        assert_eq!(found, [is_unsafe, false], "{own}; {included}");
    }
}

#[test]
fn files_of_redis_show_stale_snapshots_denied_promotions_and_second_names() {
    for (replica, sentinel, rule) in [
        ("appendonly no; repl-diskless-load swapdb", "", "unpredictable-setting"),
        ("user default on nopass ~* &* +@all -config", "", "failover-command-missing"),
        ("", "sentinel monitor twin 10.0.0.1 6379 2", "foreign-sentinel"),
        (
            "bind 10.0.0.2",
            "sentinel monitor old 10.0.0.9 6379 2; sentinel known-replica old 10.0.0.2 6379",
            "foreign-sentinel",
        ),
    ] {
        let parse = |text: String| member_file("f", &text).unwrap();
        let texts = [
            String::new(),
            format!("replicaof 10.0.0.1 6379; {replica}"),
            format!("sentinel monitor g 10.0.0.1 6379 1; {sentinel}"),
        ];
        let group = Deployment::of_files(&texts.map(parse), Program::Redis, None, Some("g")).unwrap();
        assert!(report(&group).doubts.contains(rule), "{rule}");
    }
}

#[test]
fn names_of_hosts_hide_no_wrong_address() {
    for (lines, is_copy) in [
        ("bind 10.0.0.2; replicaof 10.0.0.1 6379", true),
        ("bind 10.0.0.2; replicaof 10.0.0.7 6379", false),
        ("bind 10.0.0.1; replicaof 10.0.0.1 6379", false),
        ("replica-announce-ip 10.0.0.1; replicaof 10.0.0.1 6379", false),
    ] {
        let all = [("a", "bind 10.0.0.1"), ("b", lines), ("c", "sentinel monitor g 10.0.0.1 6379 1")].map(
            |(host, text)| {
                let mut file = member_file(host, &format!("protected-mode no; {text}")).unwrap();
                file.host = host.to_owned();
                file
            },
        );
        let replica = &Deployment::of_files(&all, Program::Tanist, None, None).unwrap().nodes[1];
        assert_eq!(replica.sync_problem.is_none() && !replica.is_unseen, is_copy, "{lines}");
    }
}

#[test]
fn sentinels_and_nodes_must_rename_a_command_alike() {
    for (primary, is_missing) in
        [("rename-command CONFIG new", false), ("rename-command CONFIG old", true), ("", true)]
    {
        let group = redis_group(primary, "rename-command CONFIG new", "sentinel rename-command g config NEW")
            .unwrap();
        assert_eq!(report(&group).doubts.contains("failover-command-missing"), is_missing, "{primary}");
    }
}

#[test]
fn leader_of_redis_without_help_may_demote_only_at_its_timeout() {
    let mut alone = redis_group("", "", "").unwrap();
    alone.sentinels.truncate(1);
    for group in [alone, redis_group("", "", "sentinel parallel-syncs g 0").unwrap()] {
        assert!(outcome(&group, Fault::Power).contains("min of writes"), "{}", outcome(&group, Fault::Power));
    }
}

#[test]
fn failover_that_is_only_uncertain_loses_as_much_as_a_certain_one() {
    for line in ["", "sentinel failover-timeout g 180"] {
        let group = redis_group("appendfsync always", "appendfsync always", line).unwrap();
        assert!(outcome(&group, Fault::Process).starts_with("13 s of writes"), "{line}");
    }
    assert!(
        outcome(&topology("abc; +replica-read-only no"), Fault::Process).starts_with("writes without limit")
    );
}

#[test]
fn announced_names_need_sentinels_that_resolve_them() {
    for (resolves, fails_over) in [("yes", true), ("no", false)] {
        let sentinel = format!("sentinel monitor g 10.0.0.1 6379 1; sentinel resolve-hostnames {resolves}");
        let replica = "protected-mode no; replicaof 10.0.0.1 6379; replica-announce-ip b";
        assert_eq!(
            !files(&["protected-mode no", replica, &sentinel]).unwrap().nodes[1].is_unseen,
            fails_over
        );
    }
}

#[test]
fn snapshots_limit_no_loss_during_a_backup() {
    let (mut group, mut needs) = (topology("node a; +save 60 1"), Requirements::default());
    needs.set(Input::MaxLoss, "1h").unwrap();
    let found = examine(&group, &needs, &Capacity::estimate(&needs)).findings;
    assert!(found.iter().any(|it| it.rule == "snapshots-only" && it.severity == Severity::Warning));
    let info = info(&[("slave0", "ip=b,port=0,state=send_bulk")]);
    group.nodes[0].state = Some(NodeState { info, ..NodeState::default() });
    assert!(outcome(&group, Fault::Process).starts_with("writes without limit"));
}

#[test]
fn nodes_must_be_able_to_tell_their_places_apart() {
    let is_doubted = |cluster: &Deployment| report(cluster).doubts.contains("unprotected-shard");
    assert!(is_doubted(&topology("shards 1; node a 1; node b 2; +cluster-announce-ip 10.0.0.1")));
    let mut cluster = topology("shards 1; abc; +availability-zone east");
    assert!(!is_doubted(&cluster));
    cluster.spare_nodes.push(Node::default());
    assert!(is_doubted(&cluster));
}

#[test]
fn reported_witnesses_replace_the_best_ones() {
    let mut cluster = topology("shards 3; abc; node b 1; node c 1; node a 1");
    assert!(outcome(&cluster, Fault::Host).ends_with("550 ms"));
    for name in ["d:1", "d:2", "d:3"] {
        let member = Member { name: name.into(), host: "d".into(), ..Member::default() };
        cluster.spare_nodes.push(Node { member, ..Node::default() });
        cluster.witnesses.entry(0).or_default().push(name.into());
    }
    let seen = report(&cluster).faults.into_iter().find(|seen| seen.fault == Fault::Host).unwrap();
    assert_eq!(
        seen.downtime_story,
        "host d fails; that takes out 3 of 5 voters of its shard; no majority remains"
    );
}

#[test]
fn successor_waits_for_the_resync_of_its_only_replica() {
    let mut group = topology("node a; node b; sentinel a; sentinel b; sentinel c; +min-replicas-to-write 1");
    assert!(outcome(&group, Fault::Process).ends_with(", 8.01 s"));
    assert!(outcome(&group, Fault::Power).ends_with(", 12 s"));
    group.nodes.iter_mut().for_each(|node| node.member.program = Program::Redis);
    assert!(outcome(&group, Fault::Process).ends_with(", 19.3 s"));
}

/// Returns the `INFO` of a node with these fields. It is a replica if it has a link.
fn info(fields: &[(&str, &str)]) -> Info {
    let numbers = "run_id uptime_in_seconds master_replid master_repl_offset connected_slaves connected_clients used_memory \
                   maxmemory maxmemory_policy evicted_keys rdb_changes_since_last_save";
    let role = if fields.iter().any(|(name, _)| *name == "master_link_status") { "slave" } else { "master" };
    let all = numbers
        .split_whitespace()
        .map(|name| (name, "0"))
        .chain([("role", role)])
        .chain(fields.iter().copied());
    let value = |name: &str, value: &str| {
        if name.starts_with("db") { format!("{value},expires=0") } else { value.into() }
    };
    Info::read(&all.map(|(name, text)| (name.to_owned(), value(name, text))).collect()).unwrap()
}

fn reporting(field: &str, value: &str) -> Option<NodeState> {
    Some(NodeState { info: info(&[(field, value)]), ..NodeState::default() })
}

#[test]
fn timeouts_and_disks_of_nodes_without_slots_count() {
    let mut cluster = topology("shards 1; abc");
    let config = tanist_config::ServerConfig::of_redis().into();
    cluster.spare_nodes.push(Node { state: reporting("tanist_disk_free", "0"), config, ..Node::default() });
    assert_eq!(outcome(&cluster, Fault::Host), "1 s of writes, 16.3 s");
    assert!(report(&cluster).doubts.contains("saving-fails"));
}

#[test]
fn predictions_for_redis_before_7_are_in_doubt() {
    for (version, is_doubted) in [("6.2.6", true), ("7.0.0", false), ("10.0.0", false)] {
        let mut group = files(&["appendonly yes"]).unwrap();
        group.nodes[0].state = reporting("redis_version", version);
        assert_eq!(report(&group).doubts.contains("unsaved-settings"), is_doubted, "{version}");
    }
}

#[test]
fn redis_does_not_reload_all_that_it_has_logged() {
    for (command, program, loses) in [
        ("set", Program::Redis, false),
        ("sort", Program::Redis, true),
        ("hpersist", Program::Redis, true),
        ("hpersist", Program::Valkey, false),
    ] {
        let mut group = files(&["appendonly yes; appendfsync always"]).unwrap();
        let mut state = reporting(&format!("cmdstat_{command}"), "calls=1").unwrap();
        state.info.process.redis_version = Some("8.8.0".into());
        state.users = Some(vec!["user default off -@all".into()]);
        (group.nodes[0].state, group.nodes[0].member.program) = (Some(state), program);
        assert_eq!(outcome(&group, Fault::Process).starts_with("writes without limit"), loses, "{command}");
    }
}

#[test]
fn replicas_cannot_log_in_with_a_renamed_auth() {
    let group = topology("abc; +requirepass x; +rename-command AUTH login");
    assert_eq!(outcome(&group, Fault::Host), "all data, until repaired");
}

#[test]
fn replica_at_the_position_of_its_primary_must_have_all_keys() {
    for (offset, db, keys, problem) in [
        ("9", "db1", "keys=1000", None),
        ("8", "db1", "keys=999", None),
        ("9", "db1", "keys=999", Some(SyncProblem::Altered)),
        ("9", "db0", "keys=1000", Some(SyncProblem::Altered)),
    ] {
        let mut group = files(&["port 1", "port 2; replicaof 127.0.0.1 1"]).unwrap();
        let reports = [
            [("master_repl_offset", "9"), ("db1", "keys=1000"), ("slave0", "ip=b,port=2")],
            [("master_repl_offset", offset), (db, keys), ("master_link_status", "up")],
        ];
        for (node, fields) in group.nodes.iter_mut().zip(reports) {
            let info = info(&fields);
            node.state = Some(NodeState { info, ..NodeState::default() });
        }
        group.compare_members();
        assert_eq!(group.nodes[1].sync_problem, problem, "{offset} {db} {keys}");
    }
}

#[test]
fn replica_in_conflict_gets_the_remedy_of_its_refusal() {
    let mut group = files(&["port 1", "port 2; replicaof 127.0.0.1 1"]).unwrap();
    let link = [
        ("master_host", "127.0.0.1"),
        ("master_port", "1"),
        ("master_link_status", "down"),
        ("tanist_refusal", "conflict"),
    ];
    group.nodes[1].state = Some(NodeState { info: info(&link), ..NodeState::default() });
    group.is_running = true;
    group.compare_members();
    assert_eq!(group.nodes[1].sync_problem, Some(SyncProblem::Foreign));
    let needs = Requirements::default();
    let findings = examine(&group, &needs, &Capacity::estimate(&needs)).findings;
    let found = findings.iter().find(|found| found.rule == "node-down").unwrap();
    assert!(
        found.evidence.contains("seen committed") && found.fix.contains("TANIST RESTORE FROM"),
        "{found:?}"
    );
}

#[test]
fn measured_lag_adds_to_the_loss_of_a_cut_and_of_a_power_failure() {
    let mut group = topology("abc; +min-replicas-to-write 1; +appendonly yes");
    let mut state = reporting("slave0", "ip=b,port=6379,state=online,offset=0,lag=0").unwrap();
    state.info.log.end.offset = 8000;
    state.log_rate.0 = 1000;
    group.nodes[0].state = Some(state);
    assert!(outcome(&group, Fault::HostCutOff).starts_with("20 s of writes"));
    assert!(outcome(&group, Fault::Power).starts_with("12 s of writes"));
}

#[test]
fn eviction_in_a_store_is_critical() {
    let needs = Requirements::default().checking([Input::Use]);
    let group = topology("abc; +maxmemory 1gb; +maxmemory-policy allkeys-lru");
    let findings = examine(&group, &needs, &Capacity::estimate(&needs)).findings;
    assert!(
        findings.iter().any(|found| found.rule == "store-evicts" && found.severity == Severity::Critical)
    );
}

#[test]
fn snapshot_file_is_shared_through_resyncs_and_by_nodes_without_slots() {
    let is_shared =
        |group: &Deployment| report(group).findings.iter().any(|found| found.rule == "shared-files");
    let common = "bind 10.0.0.1; dir /data; save ''; appendonly yes";
    let replica = format!("{common}; port 2; appendfilename b; replicaof 10.0.0.1 6379");
    assert!(is_shared(&files(&[common, &replica]).unwrap()));
    assert!(!is_shared(&files(&[common, &format!("{replica}; dbfilename b")]).unwrap()));
    let mut single = files(&["dir /data"]).unwrap();
    assert!(!is_shared(&single));
    single.spare_nodes = single.nodes.clone();
    assert!(is_shared(&single));
}

#[test]
fn logins_by_certificate_do_not_excuse_a_wrong_or_missing_password() {
    let tls = "port 0; tls-port 6379; tls-replication yes; tls-auth-clients-user CN; \
               tls-cert-file c; tls-key-file k; tls-ca-cert-file a";
    for (password, keeps_data) in [("p", true), ("wrong", false), ("''", false)] {
        let group = pair(&format!("{tls}; masterauth {password}"), tls);
        assert_eq!(outcome(&group, Fault::Process).starts_with("1 s"), keeps_data, "{password}");
    }
}

#[test]
fn password_in_a_user_line_ends_protected_mode() {
    let mut group = pair("", "requirepass ''");
    let users = Some(["user default on >p ~* +@all".to_owned()].into());
    group.nodes[1].state = reporting("master_link_status", "up").map(|state| NodeState { users, ..state });
    assert!(outcome(&group, Fault::Process).starts_with("1 s"));
}

#[test]
fn users_are_compared_by_their_effect() {
    const HASH: &str = "#148de9c5a7a44d19e56cd9ae1a554bf67847afb0c58f6e12fa29ac7ddfca9940";
    for (typed, rewritten, differ) in [
        ("", "user default on nopass sanitize-payload ~* &* +@all", false),
        ("requirepass p", "requirepass p; user default on HASH ~* &* alldbs +@all", false),
        ("user a ON >p allkeys +GET", "user a on HASH ~* resetchannels -@all +get", false),
        ("user a on >p (~b +get)", "user a on HASH resetchannels -@all (~b resetchannels -@all +get)", false),
        ("user a on >p ~b +get", "user a on HASH (~b +get)", true),
        ("user a on >q allkeys +get", "user a on HASH ~* -@all +get", true),
        ("user a on >p +get -@all", "user a on HASH -@all +get", true),
        ("user a on +get +set", "user a on -@all +set +get", false),
        ("user a on +@all -@dangerous +keys", "user a on +@all +keys -@dangerous", true),
        ("user a on (~a +set) (~b +get)", "user a on (~a +get) (~b +set)", true),
        ("requirepass p", "requirepass q", true),
    ] {
        let replica = format!("replicaof a 6379; {}", rewritten.replace("HASH", HASH));
        let findings = report(&files(&[&format!("port 6379; {typed}"), &replica]).unwrap()).findings;
        assert_eq!(findings.iter().any(|found| found.rule == "users-differ"), differ, "{typed}");
    }
}

#[test]
fn replica_needs_the_modules_and_the_save_points_of_its_primary() {
    let fixes = |primary: &str, replica: &str| -> Vec<String> {
        let group = files(&[primary, &format!("replicaof a 6379; {replica}")]).unwrap();
        let findings = report(&group).findings.into_iter();
        findings.filter(|found| found.rule == "settings-differ").map(|found| found.fix).collect()
    };
    assert!(fixes("loadmodule /a/json.so", "")[0].contains("loadmodule"));
    assert!(fixes("loadmodule /a/json.so; save 9 1 5 10", "loadmodule /b/json.so; save 5 10 9 1").is_empty());
    assert!(fixes("rdb-version-check relaxed", "")[0].contains("relaxed"));
    assert!(fixes("port 6379", "rdb-version-check relaxed")[0].contains("relaxed"));
    assert!(fixes("save 5 10", "save 900 1")[0].contains("900 1 5 10"));
}

#[test]
fn valkey_checks_versions_strictly_unless_its_file_says_otherwise() {
    for (text, expected) in [("port 1", "strict"), ("rdb-version-check relaxed", "relaxed")] {
        let file = read_node_file("f", text.as_bytes(), Program::Valkey, &mut |_| Ok(Vec::new())).unwrap().0;
        assert_eq!(file.config.get("rdb-version-check").unwrap(), expected);
    }
}

#[test]
fn restarted_member_needs_a_quorum_of_our_sentinels() {
    let mut group = topology("abc; quorum-commit yes; +appendonly yes");
    for (index, is_stuck) in [false, true].into_iter().enumerate() {
        group.sentinels[index].member.program = Program::Redis;
        for fault in [Fault::Process, Fault::Power] {
            assert_eq!(outcome(&group, fault).ends_with("until repaired"), is_stuck, "{fault:?}");
        }
    }
}

#[test]
fn topology_assigns_the_roles_itself() {
    assert_eq!(topology("abc; +replicaof no one").contradictions.len(), 3);
}
