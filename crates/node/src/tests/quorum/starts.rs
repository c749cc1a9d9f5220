//! Starts with missing or older files, `REPLICAOF` on restarted members, and restores (B5, B6, T6).

use super::*;

fn wait(c: &mut Group) {
    c.advance_times(5, 1_000);
}

#[test]
fn primary_without_its_state_file_leads_only_after_a_restore() {
    let mut c = group(3);
    ["SET a old", "SAVE", "SET a new"].iter().for_each(|line| drop(c.run(0, line)));
    c.stop(0);
    let fresh = crate::PersistentState::fresh(&mut tanist_types::Rng::from_seed(9));
    c.members[0].states = vec![tanist_replication::encode_state(&fresh)];
    c.start(0, 2);
    wait(&mut c);
    assert!(c.run(0, "GET a").contains("TANIST RESTORE"));
    assert_eq!([1, 2].map(|i| c.run(i, "GET a")), ["new"; 2]);
    assert_eq!(c.run(0, "TANIST RESTORE"), "OK");
    wait(&mut c);
    assert_eq!([0, 1, 2].map(|i| c.run(i, "GET a")), ["old"; 3]);
    assert_eq!(members(&mut c, 0), 3);
}

#[test]
fn member_that_restarted_without_its_log_refuses_replicaof() {
    let mut c = group(3);
    (0..2).for_each(|i| c.stop(i));
    (0..2).for_each(|i| c.start(i, 2));
    for (i, line) in [(0, "REPLICAOF NO ONE"), (1, "REPLICAOF NO ONE"), (1, "REPLICAOF h 7002")] {
        assert!(c.run(i, line).starts_with("-ERR This node is a member"), "{i}: {line}");
    }
}

#[test]
fn new_replica_that_stopped_before_its_first_log_founds_no_group() {
    let mut c = group(3);
    (0..3).for_each(|i| c.stop(i));
    let mut state = crate::PersistentState::fresh(&mut tanist_types::Rng::from_seed(9));
    state.role = crate::DurableRole::Replica(crate::Address { host: "h".into(), port: 7000 });
    (state.vote.promised.epoch, state.vote.accepted) = (tanist_types::Epoch(3), tanist_types::Epoch(3));
    c.members[2].states = vec![tanist_replication::encode_state(&state)];
    c.start(2, 2);
    let world = &mut c.members[2].world;
    world.node.config.quorum_commit = QuorumCommit::Yes;
    world.node.repl.configure(&world.node.config, &mut world.node.log, world.now);
    assert!(c.run(2, "REPLICAOF NO ONE").starts_with('-'));
}

#[test]
fn new_node_that_was_only_fenced_founds_no_group() {
    let mut c = Group::new(1);
    c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    c.stop(0);
    c.start_with(0, 2, |node| node.config.quorum_commit = QuorumCommit::Yes);
    wait(&mut c);
    assert_eq!(
        (c.field(0, "role"), c.field(0, "voting"), members(&mut c, 0)),
        ("idle".into(), "0".into(), 0)
    );
}

#[test]
fn snapshot_from_before_quorum_commit_without_a_state_file_founds_no_group() {
    for replicaof in [None, Some(tanist_config::PrimaryAddr { host: "h".into(), port: 7001 })] {
        let mut c = Group::replicated(2);
        ["SET a old", "SAVE"].iter().for_each(|line| drop(c.run(0, line)));
        (0..2).for_each(|i| c.stop(i));
        let fresh = crate::PersistentState::fresh(&mut tanist_types::Rng::from_seed(9));
        c.members[0].states = vec![tanist_replication::encode_state(&fresh)];
        c.start_with(0, 2, |node| {
            (node.config.quorum_commit, node.config.replicaof) = (QuorumCommit::Yes, replicaof)
        });
        assert!(c.run(0, "REPLICAOF NO ONE").starts_with("-NOQUORUM"));
        assert_eq!((members(&mut c, 0), c.field(0, "quorum-commit")), (0, "1".into()));
    }
}

#[test]
fn member_that_promotes_itself_commits_only_once_its_epoch_is_durable() {
    let mut c = group(1);
    c.run(0, &format!("TANIST FENCE g 4 {} 0", super::leader("1")));
    c.members[0].broken_disk = true;
    c.run(0, "REPLICAOF NO ONE");
    assert_eq!(c.members[0].world.node.node_status().role.word(), "primary");
    let client = c.members[0].world.connect();
    c.members[0].world.replies(client, "SET a 1");
    c.run_until_idle();
    assert!(!c.members[0].replies.contains_key(&client));
    let other = c.members[0].world.connect();
    assert_eq!(c.members[0].world.replies(other, "PING").len(), 1, "a command without data does not wait");
    c.members[0].broken_disk = false;
    c.advance_ms(1_100);
    assert_eq!(c.members[0].replies.remove(&client).as_deref(), Some(&b"+OK\r\n"[..]));
}

#[test]
fn snapshot_does_not_bring_back_quorum_commit_after_its_end() {
    let mut c = group(3);
    ["SAVE", "CONFIG SET quorum-commit no", "SET a 1"].iter().for_each(|line| drop(c.run(0, line)));
    c.stop(0);
    c.start(0, 2);
    wait(&mut c);
    assert_eq!((c.run(0, "GET a"), members(&mut c, 0)), ("1".into(), 0));
}

#[test]
fn old_snapshot_does_not_bring_its_list_of_members_back_into_the_state_file() {
    let mut c = group(3);
    let stored_version = |c: &Group| {
        let stored =
            crate::decode_state(c.members[1].states.last().expect("a state file")).expect("a good one");
        stored.members().expect("a list").version()
    };
    assert_eq!(c.run(1, "SAVE"), "OK");
    let (of_snapshot, third) = (stored_version(&c), c.field(2, "node-id"));
    c.stop(2);
    assert_eq!(c.run(0, &format!("TANIST FORGET {third}")), "OK");
    wait(&mut c);
    let latest = stored_version(&c);
    assert!(latest > of_snapshot);

    c.stop(1);
    c.stop(0);
    c.start(1, 2);
    c.run(1, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    wait(&mut c);
    assert_eq!((c.field(1, "promised-epoch"), stored_version(&c)), ("4".into(), latest));
}

#[test]
fn single_member_restarts_with_its_files() {
    let mut c = group(1);
    ["SET a 1", "SAVE"].iter().for_each(|line| drop(c.run(0, line)));
    c.stop(0);
    c.start(0, 2);
    assert_eq!((c.run(0, "GET a"), members(&mut c, 0)), ("1".into(), 1));
}

/// The group may have grown since the files were written.
#[test]
fn single_member_without_its_state_file_waits_for_the_operator() {
    let mut c = group(1);
    ["SET a 1", "SAVE"].iter().for_each(|line| drop(c.run(0, line)));
    c.stop(0);
    let fresh = crate::PersistentState::fresh(&mut tanist_types::Rng::from_seed(9));
    c.members[0].states = vec![tanist_replication::encode_state(&fresh)];
    c.start(0, 2);
    assert!(c.run(0, "SET a 2").starts_with('-'));
    assert_eq!(["TANIST RESTORE", "GET a"].map(|line| c.run(0, line)), ["OK", "1"]);
}

#[test]
fn restored_replica_stays_the_primary_and_is_copied() {
    let mut c = group(3);
    c.run(0, "SET a old");
    c.run(1, "SAVE");
    c.stop(1);
    c.run(0, "SET a new");
    let mut state = crate::decode_state(c.members[1].states.last().unwrap()).unwrap();
    state.restore.last = Some(tanist_replication::Restoration::Requested(None));
    c.members[1].states.push(tanist_replication::encode_state(&state));
    c.start(1, 2);
    assert!(c.run(1, "TANIST FOLLOW g 4 h 7000 -").starts_with("-RESTORED"));
    assert_eq!([0, 2].map(|i| c.run(i, "TANIST RESTORE FROM h 7001")), ["OK"; 2]);
    wait(&mut c);
    assert_eq!([0, 1, 2].map(|i| c.run(i, "GET a")), ["old"; 3]);
    assert_eq!((members(&mut c, 1), c.field(1, "restored")), (3, "0".into()));
}

#[test]
fn failover_before_the_first_entry_promotes_the_replica() {
    let mut c = Group::replicated(2);
    assert_eq!((c.field(0, "offset"), c.run(0, "FAILOVER")), ("0".into(), "OK".into()));
    c.advance_ms(1_000);
    assert_eq!([0, 1].map(|i| c.field(i, "role")), ["replica", "primary"]);
}

#[test]
fn member_adopts_the_setting_from_its_files_and_from_a_full_resync() {
    let mut c = group(3);
    let setting = |c: &Group| c.members[2].world.node.config.quorum_commit.is_required();
    assert!(setting(&c), "it has joined by a full resync");
    c.run(2, "SAVE");
    c.stop(2);
    c.start(2, 2);
    assert!(setting(&c));
}

#[test]
fn member_keeps_its_vote_if_a_start_ends_while_it_loads() {
    let mut c = group(3);
    c.run(2, "SHUTDOWN SAVE NOW");
    c.advance_ms(100);
    (0..3).for_each(|i| c.stop(i));
    let (written, now) = (c.members[2].states.len(), c.members[2].world.now);
    let state = crate::decode_state(&c.members[2].states[written - 1]).unwrap();
    c.members[2].world = Group::world(2, 2, state);
    (c.members[2].world.now, c.members[2].down) = (now, false);
    c.members[2].world.node.begin_start();
    c.advance_ms(1_000);
    assert!(c.members[2].states.len() > written);
    c.stop(2);
    c.start(2, 3);
    assert_eq!(c.field(2, "voting"), "1");
}

#[test]
fn node_with_a_tested_backup_joins_a_group() {
    for restarts in [false, true] {
        let mut c = Group::new(2);
        (0..2).for_each(|i| drop(c.run(i, "CONFIG SET quorum-commit yes")));
        c.run(0, "SET a current");
        ["SET a backup", "TANIST RESTORE", "SAVE"].iter().for_each(|line| drop(c.run(1, line)));
        if restarts {
            c.stop(1);
            let primary = tanist_config::PrimaryAddr { host: "h".into(), port: 7000 };
            c.start_with(1, 2, |node| node.config.replicaof = Some(primary));
        } else {
            assert_eq!(c.run(1, "REPLICAOF h 7000"), "OK");
        }
        wait(&mut c);
        assert_eq!((c.run(1, "GET a"), members(&mut c, 0)), ("current".into(), 2), "{restarts}");
    }
}

#[test]
fn restore_on_a_node_that_has_left_claims_no_group() {
    for (has_left, expected) in [(false, ("1", true)), (true, ("0", false))] {
        let mut c = Group::new(1);
        c.run(0, "SET a 1");
        c.run(0, &format!("TANIST FENCE g 5 {} 0", super::leader("1")));
        let promote = super::promote_line(&mut c, 0, 5);
        assert_eq!([promote.as_str(), "SET a 2"].map(|line| c.run(0, line)), ["OK"; 2]);
        if has_left {
            c.run(0, "TANIST RESTORE FROM h 0");
        }
        assert_eq!(["TANIST RESTORE", "INCR a"].map(|line| c.run(0, line)), ["OK", ":3"]);
        let has_epoch = c.field(0, "accepted-epoch") != "0";
        assert_eq!((c.field(0, "restored").as_str(), has_epoch), expected);
    }
}

#[test]
fn one_election_settles_the_claims_of_all_restored_nodes() {
    let mut c = group(3);
    (0..3).for_each(|i| c.stop(i));
    for i in (0..3).rev() {
        c.start(i, 2);
        assert_eq!(c.run(i, "TANIST RESTORE"), "OK");
    }
    let epoch = c.field(0, "accepted-epoch").parse::<u64>().unwrap() + 1;
    let unfenced = c.run(2, &format!("TANIST FOLLOW g {epoch} h 7000 -"));
    assert!(unfenced.starts_with("-RESTORED"), "that election may be older than the restore: {unfenced}");
    (0..3).for_each(|i| drop(c.run(i, &format!("TANIST FENCE g {epoch} {} 0", super::leader("1")))));
    let promote = super::promote_line(&mut c, 0, epoch);
    assert_eq!([promote.as_str(), "SET a 1"].map(|line| c.run(0, line)), ["OK"; 2]);
    assert_eq!([1, 2].map(|i| c.run(i, &format!("TANIST FOLLOW g {epoch} h 7000 -"))), ["OK"; 2]);
    wait(&mut c);
    assert_eq!(
        [1, 2].map(|i| (c.run(i, "GET a"), c.field(i, "restored"))),
        [(); 2].map(|()| ("1".into(), "0".into()))
    );
    assert_eq!(members(&mut c, 0), 3);
}

#[test]
fn wait_inside_a_transaction_confirms_none_of_its_writes() {
    let mut c = Group::replicated(2);
    c.run(0, "SET a 1");
    c.advance_ms(1_100);
    for (command, confirmed) in [("GET a", 1), ("SET a 2", 0)] {
        let world = &mut c.members[0].world;
        let client = world.connect();
        ["MULTI", command, "WAIT 1 0"].iter().for_each(|line| drop(world.replies(client, line)));
        let replies = world.replies(client, "EXEC");
        assert_eq!(replies[0].as_items().unwrap()[1], tanist_resp::Value::Int(confirmed), "{command}");
    }
}

#[test]
fn forming_group_accepts_writes_only_with_a_second_member() {
    let mut c = Group::new(2);
    for i in 0..2 {
        c.run(i, "CONFIG SET quorum-commit-forming yes");
    }
    let is_refused = |c: &mut Group| c.run(0, "SET a 1").starts_with("-NOQUORUM This group is still forming");
    assert!(is_refused(&mut c), "without members");
    c.run(0, "CONFIG SET quorum-commit yes");
    c.advance_ms(100);
    assert!(is_refused(&mut c), "alone");
    c.follow(1, 0);
    c.advance_ms(100);
    assert_eq!(c.run(0, "SET a 1"), "OK");
    assert!(c.members.iter().all(|member| !member.world.node.config.quorum_commit_forming));
}

#[test]
fn node_of_a_group_that_is_in_use_stops_forming() {
    let mut c = Group::new(2);
    c.run(1, "CONFIG SET quorum-commit-forming yes");
    c.follow(1, 0);
    assert!(c.members[1].world.node.config.quorum_commit_forming, "its primary may be forming too");
    c.run(0, "SET a 1");
    assert_eq!([c.run(1, "REPLICAOF NO ONE"), c.run(1, "SET a 2")], ["OK"; 2]);

    let mut c = group(3);
    freeze(&mut c, &[0, 2], true);
    c.run(1, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    let promotion = promote_line(&mut c, 1, 4) + " FORCE";
    assert_eq!([c.run(1, &promotion), c.run(1, "CONFIG SET quorum-commit-forming yes")], ["OK"; 2]);
    c.advance_ms(100);
    assert_eq!(c.run(1, "SET a 1"), "OK", "the only member after ACCEPT-LOSS");
}

#[test]
fn founder_keeps_forming_after_an_election() {
    let mut c = Group::new(1);
    assert_eq!(c.run(0, "CONFIG SET quorum-commit-forming yes quorum-commit yes"), "OK");
    c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    let promotion = promote_line(&mut c, 0, 4);
    assert_eq!(c.run(0, &promotion), "OK");
    c.advance_ms(100);
    assert!(c.run(0, "SET a 1").contains("still forming"));
}

#[test]
fn member_with_a_snapshot_from_before_quorum_commit_is_bound_while_it_catches_up() {
    let mut c = Group::replicated(3);
    c.fill(0, "a", 3);
    assert_eq!([c.run(1, "SAVE"), c.run(0, "CONFIG SET quorum-commit yes")], ["OK"; 2]);
    c.advance_times(3, 500);
    c.stop(1);
    let (id, node, end) = (c.field(0, "replid"), c.field(0, "node-id"), c.end(0));
    c.members[0].frozen = true;
    c.start(1, 2);
    // Only the reply to its request arrives.
    let wire = c.wires.last_mut().expect("its connection");
    let options = format!("+{}\r\n", tanist_replication::FEATURES)
        .repeat(String::from_utf8_lossy(&wire.up).matches("REPLCONF").count());
    wire.down.extend(format!("+PONG\r\n{options}+CONTINUE {id} tanist 0 {end} primary {node}\r\n").bytes());
    c.run_until_idle();
    assert!(c.members[1].world.node.repl.is_fresh_replica());
    assert!(c.run(1, "REPLICAOF NO ONE").starts_with("-ERR This node is a member"));
    let stored = crate::decode_state(c.members[1].states.last().expect("a state file")).expect("a good one");
    assert!(stored.members().is_some());
}
