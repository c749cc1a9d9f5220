//! `replicate-users`: changes of users reach the replicas, and survive restarts and full resyncs.

use super::*;

fn logs_in(c: &mut Group, i: usize, login: &str) -> bool {
    c.run(i, &format!("AUTH {login}")) == "OK"
}

fn is_on(c: &mut Group, i: usize) -> bool {
    c.run(i, "CONFIG GET replicate-users").contains("yes")
}

/// Gives a starting node these `user` lines.
fn configure(node: &mut Node, lines: &str) {
    let loaded = tanist_config::Loaded::read(lines.as_bytes(), &mut |_| Ok(Vec::new())).expect("valid lines");
    node.config.lists = loaded.config.lists;
    node.load_users(None, &mut Outputs::new()).expect("valid users");
}

#[test]
fn users_stay_with_a_node_that_does_not_replicate_them() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET replicate-users no");
    let end = c.end(0);
    c.run(0, "ACL SETUSER app on >secret");
    assert!(!logs_in(&mut c, 1, "app secret") && c.end(0) == end);
}

#[test]
fn changes_reach_all_replicas_and_survive_a_promotion() {
    let mut c = Group::replicated(2);
    c.members.push(Group::new(3).members.remove(2));
    c.follow(2, 1);
    c.members[0].world.record();
    c.run(0, "ACL SETUSER app on >secret ~a:* +get (~b +set)");
    c.run(0, "ACL SETUSER gone on >secret");
    assert!(!c.members[0].world.recorded().concat().contains("secret"), "only hashes are logged");
    let session = c.members[2].world.connect();
    assert_eq!(c.members[2].world.run(session, "AUTH gone secret"), "OK");
    assert_eq!(c.run(0, "ACL DELUSER gone unknown"), ":1");
    assert!(c.members[2].world.node.clients.sessions.get(session).is_none());
    let users = c.run(0, "ACL LIST");
    assert_eq!([1, 2].map(|i| c.run(i, "ACL LIST")), [users.clone(), users]);

    c.run(1, "REPLICAOF NO ONE");
    c.advance_ms(2000);
    c.run(1, "ACL SETUSER later on >secret");
    assert!(logs_in(&mut c, 1, "app secret") && logs_in(&mut c, 2, "later secret"));
}

#[test]
fn turning_it_on_sends_all_users_and_turning_it_off_keeps_them() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET replicate-users no");
    c.run(0, "ACL SETUSER app on >secret");
    c.run(1, "ACL SETUSER app on >other");
    [1, 0].into_iter().for_each(|i| _ = c.run(i, "CONFIG SET replicate-users yes"));
    assert!(is_on(&mut c, 1) && logs_in(&mut c, 1, "app secret") && !logs_in(&mut c, 1, "app other"));
    c.run(0, "CONFIG SET replicate-users no");
    c.run(0, "ACL DELUSER app");
    assert!(!is_on(&mut c, 1) && logs_in(&mut c, 1, "app secret"));
}

#[test]
fn password_of_default_reaches_the_replicas() {
    let mut c = Group::replicated(2);
    let admin = c.members[0].world.connect();
    c.members[0].world.run_all(admin, &["ACL SETUSER default -keys", "CONFIG SET requirepass new"]);
    c.run_until_idle();
    assert!(c.run(1, "PING").starts_with("-NOAUTH") && logs_in(&mut c, 1, "new"));
}

#[test]
fn primary_without_a_password_does_not_open_a_replica_whose_file_has_one() {
    let mut c = Group::replicated(2);
    configure(&mut c.members[1].world.node, "user default on >own ~* +@all");
    c.run(0, "ACL SETUSER default -flushall");
    let replica = &mut c.members[1].world;
    let session = replica.connect();
    assert!(replica.run(session, "GET a").starts_with("-NOAUTH"));
    assert_eq!(replica.run(session, "AUTH own"), "OK");
    assert!(replica.run(session, "FLUSHALL").starts_with("-NOPERM"));
}

#[test]
fn same_commands_can_be_sent_to_every_node() {
    let mut c = Group::replicated(2);
    for line in ["ACL SETUSER app on >old", "ACL SETUSER app >new", "ACL SETUSER app <old +get (~b +set)"] {
        assert_eq!([0, 1].map(|i| c.run(i, line)), ["OK", "OK"], "{line}");
    }
    assert_eq!(c.run(0, "ACL LIST"), c.run(1, "ACL LIST"));
    assert!(c.run(0, "ACL SETUSER app <old").starts_with("-ERR"));
    c.run(1, "ACL SETUSER app >local");
    assert!(logs_in(&mut c, 1, "app local") && c.end(0) == c.end(1));
    c.run(0, "ACL SETUSER app +set");
    assert!(!logs_in(&mut c, 1, "app local"));
}

#[test]
fn transaction_changes_users_together_with_its_data() {
    let mut c = Group::replicated(2);
    let (w, lines) = (&mut c.members[0].world, ["MULTI", "SET a 1", "ACL SETUSER app on >secret", "EXEC"]);
    let id = w.connect();
    w.record();
    w.run_all(id, &lines);
    let log = w.recorded().join(";");
    assert!(log.contains("MULTI;SET a 1;PING TANIST-USERS:") && log.ends_with(";EXEC"), "{log}");
    c.run_until_idle();
    assert!(logs_in(&mut c, 1, "app secret"));
}

#[test]
fn acl_load_replaces_the_users_of_the_group_only_on_the_primary() {
    let mut c = Group::replicated(2);
    c.run(0, "ACL SETUSER old on >secret");
    let load = |c: &mut Group, i: usize, file: &str| {
        let w = &mut c.members[i].world;
        w.node.config.aclfile = "users.acl".into();
        let session = w.connect();
        w.replies(session, "ACL LOAD");
        w.step(Input::UsersRead { session, result: Ok(file.into()) });
        c.run_until_idle();
        assert_eq!(c.members[i].replies[&session], b"+OK\r\n");
    };
    load(&mut c, 0, "user app on >secret");
    // The line of `old` is later than its deletion.
    load(&mut c, 1, "user old on >secret\nuser own on >secret");
    assert_eq!([0, 1].map(|i| c.run(i, "ACL USERS")), ["[app default]", "[app default old own]"]);
}

#[test]
fn first_resync_adds_the_users_of_the_group_to_those_of_the_node() {
    let mut c = Group::new(2);
    c.run(1, "ACL SETUSER own on");
    c.run(0, "ACL SETUSER app on >secret");
    c.follow(1, 0);
    assert_eq!(c.run(1, "ACL USERS"), "[app default own]");
}

#[test]
fn restart_overrides_only_the_configured_users_that_commands_have_changed() {
    const LINES: &str = "user changed on >file\nuser deleted on >file\nuser other on >file";
    let mut c = Group::replicated(2);
    configure(&mut c.members[1].world.node, LINES);
    for line in ["ACL SETUSER changed on >set", "ACL DELUSER deleted"] {
        c.run(0, line);
    }
    assert_eq!(c.run(1, "SAVE"), "OK");
    c.stop(0);
    c.stop(1);
    let mut early = SessionId(0);
    c.start_with(1, 2, |node| {
        configure(node, LINES);
        early = node.connect(World::new().now, Peer { local: true, ..Peer::default() }).expect("a session");
        node.log_in_certified(early, &["changed".into()]);
    });
    assert!(
        c.members[1].world.node.clients.sessions.get(early).is_none(),
        "it has logged in during the start"
    );
    let logins = ["changed set", "other file", "changed file", "deleted file"];
    assert_eq!(logins.map(|login| logs_in(&mut c, 1, login)), [true, true, false, false]);
}

#[test]
fn edited_or_removed_line_overrides_an_earlier_command() {
    let mut c = Group::replicated(2);
    configure(&mut c.members[1].world.node, "user edited on >file\nuser removed on >file");
    for line in ["ACL SETUSER edited on >set", "ACL SETUSER removed on >set"] {
        c.run(0, line);
    }
    c.advance_times(4, 500);
    c.stop(1);
    c.start_with(1, 2, |node| configure(node, "user edited on >later"));
    c.advance_times(4, 500);
    let logins = ["edited later", "edited set", "removed set"];
    assert_eq!(logins.map(|login| logs_in(&mut c, 1, login)), [true, false, false]);
    c.run(1, "REPLICAOF NO ONE");
    c.advance_times(4, 500);
    c.follow(0, 1);
    assert_eq!(logins.map(|login| logs_in(&mut c, 0, login)), [true, false, false]);
}

#[test]
fn change_waits_while_writes_are_paused() {
    let mut c = Group::replicated(2);
    c.run(0, "CLIENT PAUSE 1000 WRITE");
    assert_eq!(c.run(0, "ACL SETUSER app on"), "(none)");
    assert_eq!(c.run(0, "ACL SETUSER default +get"), "OK");
}

#[test]
fn reply_waits_for_the_commit_and_needs_no_majority_to_take_effect() {
    let mut c = Group::new(3);
    c.run(0, "CONFIG SET quorum-commit yes");
    (1..3).for_each(|i| c.follow(i, 0));
    c.advance_ms(100);
    for (pause, line, reply) in
        [(0, "ACL DELUSER nobody", ":0\r\n"), (3000, "ACL SETUSER app on >secret", "+OK\r\n")]
    {
        (1..3).for_each(|i| c.members[i].frozen = true);
        c.advance_ms(pause);
        let id = c.members[0].world.connect();
        assert_eq!(c.members[0].world.replies(id, line), []);
        c.run_until_idle();
        assert!(!c.members[0].replies.contains_key(&id), "{line}");
        assert_eq!(logs_in(&mut c, 0, "app secret"), pause > 0);
        (1..3).for_each(|i| c.members[i].frozen = false);
        c.run_until_idle();
        assert_eq!(c.members[0].replies[&id], reply.as_bytes(), "{line}");
    }
}

#[test]
fn change_is_redirected_after_a_switchover() {
    let mut c = Group::replicated(2);
    let redirected = c.members[0].world.connect();
    c.members[0].world.run(redirected, "CLIENT CAPA redirect");
    assert_eq!(c.run(0, "FAILOVER"), "OK");
    c.advance_ms(1_000);
    let w = &mut c.members[0].world;
    for line in ["ACL SETUSER app on >secret", "ACL DELUSER app"] {
        assert!(w.run(redirected, line).starts_with("-REDIRECT"), "{line}");
    }
    assert_eq!(w.run(redirected, "ACL SETUSER default +get"), "OK");
    assert_eq!([c.run(0, "ACL USERS"), c.run(0, "ACL SETUSER local on")], ["[default]", "OK"]);
}

#[test]
fn restarted_primary_refuses_changes_until_it_has_a_role() {
    let mut c = Group::new(3);
    c.run(0, "CONFIG SET quorum-commit yes");
    (1..3).for_each(|i| c.follow(i, 0));
    c.advance_ms(100);
    c.run(0, "SAVE");
    (0..3).for_each(|i| c.stop(i));
    c.start_with(0, 2, |_| {});
    assert!(c.run(0, "ACL SETUSER app on").starts_with("-MASTERDOWN"));
    c.run(0, "CONFIG SET replicate-users no");
    assert_eq!(c.run(0, "ACL SETUSER app on"), "OK", "the way to repair a login");
}

#[test]
fn change_between_turning_it_off_and_on_in_one_batch_is_replicated() {
    let mut c = Group::replicated(2);
    c.run(0, "ACL SETUSER app on >secret");
    let id = c.members[0].world.connect();
    let batch = "CONFIG SET replicate-users no\r\nACL DELUSER app\r\nCONFIG SET replicate-users yes\r\n";
    c.members[0].world.raw(id, batch.as_bytes());
    c.run_until_idle();
    assert!(!logs_in(&mut c, 1, "app secret"));
}

#[test]
fn unknown_user_may_try_again_while_the_files_are_loaded() {
    let (mut w, c) = World::new().with_client();
    for (is_starting, error) in [(true, "-LOADING"), (false, "-WRONGPASS")] {
        w.node.log.is_starting = is_starting;
        assert!(w.run(c, "AUTH app secret").starts_with(error));
    }
}
