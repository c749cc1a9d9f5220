//! RM1 to RM4: removals in the log, and what they do to a node.

use super::client::Client;
use super::*;

fn group_id(c: &Group) -> String {
    c.members[0].world.node.group_id().unwrap().to_string()
}

/// Sends a node one excluded subject, and the rest of the request.
fn send(c: &mut Group, to: usize, subject: &str, rest: &str) -> String {
    let line = format!("TANIST REMOVALS {} 1/excluded/1/{subject} {rest}", group_id(c));
    let reply = c.run(to, &line);
    c.advance_ms(100);
    reply
}

fn has_removal(c: &mut Group, i: usize, subject: &str) -> bool {
    c.run(i, "TANIST STATUS").contains(subject)
}

fn is_out(c: &mut Group, i: usize) -> bool {
    c.members[i].world.node.repl.election.is_removed()
}

#[test]
fn removal_travels_in_the_log_the_snapshot_and_the_state_file() {
    let mut c = Group::new(3);
    c.follow(1, 0);
    assert!(send(&mut c, 1, "address=gone:1", "-").contains("not the primary"));
    assert_eq!(send(&mut c, 0, "address=gone:1", "-"), "OK");
    c.follow(2, 0);
    c.stop(0);
    c.stop(1);
    c.start(1, 2);
    assert_eq!([1, 2].map(|i| has_removal(&mut c, i, "address=gone:1")), [true; 2]);
}

#[test]
fn removed_replica_serves_nothing_and_keeps_its_data_until_it_is_joined() {
    let mut c = group(3);
    c.run(0, "SET k old");
    let id = c.field(2, "node-id");
    assert_eq!(send(&mut c, 0, &format!("node={id}"), "-"), "OK");
    c.advance_times(2, 1_000);
    assert!(is_out(&mut c, 2) && c.field(2, "node-id") != id);
    assert!(c.members[2].world.node.string(b"k").is_some());
    for boot in 2..4 {
        assert!(c.run(2, "GET k").starts_with('-'));
        assert!(c.run(2, "TANIST FOLLOW g 0 h 7000 -").starts_with("-REMOVED"));
        assert!(c.run(2, &format!("TANIST FENCE g 9 {} 0", leader("1"))).starts_with("-REMOVED"));
        c.stop(2);
        c.start(2, boot);
    }
    assert_eq!(c.run(2, "TANIST RESTORE FROM h 7000"), "OK");
    c.advance_times(2, 1_000);
    assert_eq!((is_out(&mut c, 2), c.field(2, "link")), (false, "up".into()));
}

#[test]
fn address_stops_only_a_sealed_node_that_has_missed_its_removal() {
    for (is_sealed, has_missed) in [(true, true), (true, false), (false, true)] {
        let mut c = Group::replicated(2);
        if is_sealed {
            assert_eq!(c.run(1, &format!("TANIST SEAL {}", group_id(&c))), "OK");
        }
        if !has_missed {
            send(&mut c, 0, "address=gone:1", "-");
        }
        send(&mut c, 1, "address=gone:1", "- gone 1");
        assert_eq!(is_out(&mut c, 1), is_sealed && has_missed);
    }
}

#[test]
fn removed_sentinel_neither_removes_a_node_nor_gives_it_a_role() {
    let mut c = group(3);
    let (sentinel, node) = (format!("sentinel={}", leader("1")), format!("node={}", c.field(0, "node-id")));
    send(&mut c, 0, &sentinel, "-");
    assert!(send(&mut c, 0, &node, &sentinel).starts_with("-CONFLICT"));
    let name = tanist_protocol::connection_name(leader("1").parse().unwrap(), "cmd");
    Client::new(&mut c, &[&format!("CLIENT SETNAME {name}"), &format!("TANIST FENCE g 9 {} 0", leader("1"))]);
    assert_eq!(c.run(0, "SET k v"), "OK");
}

#[test]
fn probe_recognizes_the_group_id() {
    let mut c = Group::replicated(2);
    let replies = [group_id(&c), leader("1"), "-".into()].map(|id| c.run(1, &format!("TANIST PROBE {id}")));
    assert_eq!(replies, [":1", ":0", ":0"]);
}

/// Sends a node a key. Returns the reply.
fn dismiss(c: &mut Group, to: usize, key: &str) -> String {
    c.run(to, &format!("TANIST DISMISS {key} -"))
}

#[test]
fn key_stops_only_its_node_and_survives_a_restart() {
    let mut c = group(3);
    let key = c.field(2, "removal-key");
    assert!(dismiss(&mut c, 1, &key).starts_with("-WRONGPASS") && !is_out(&mut c, 1));
    c.stop(2);
    c.start(2, 2);
    assert_eq!(dismiss(&mut c, 2, &key), "OK");
    assert!(is_out(&mut c, 2));
    assert_eq!(c.run(2, &format!("TANIST PROBE {}", group_id(&c))), ":0");
}

#[test]
fn keys_that_a_removed_host_has_stored_stop_no_member() {
    let mut c = group(3);
    let keys = [0, 1].map(|i| c.field(i, "removal-key"));
    send(&mut c, 0, "address=gone:1", "-");
    for (i, key) in keys.iter().enumerate() {
        for key in [key.clone(), key.replacen("0.", "1.", 1)] {
            assert!(dismiss(&mut c, i, &key).starts_with("-WRONGPASS") && !is_out(&mut c, i));
        }
    }
}

#[test]
fn only_a_user_that_may_remove_the_node_gets_its_key() {
    let mut c = Group::replicated(2);
    assert!(c.run(0, "TANIST STATUS").contains("removal-key"));
    assert_eq!(c.run(0, "ACL SETUSER default -tanist|removals"), "OK");
    let status = c.run(0, "TANIST STATUS");
    assert!(status.contains("node-id") && !status.contains("removal-key"), "{status}");
}

#[test]
fn key_ends_with_the_users_and_passwords_of_its_node() {
    for change in
        ["ACL DELUSER ops", "ACL SETUSER ops -@all", "ACL SETUSER ops >other", "CONFIG SET requirepass new"]
    {
        let mut c = Group::replicated(2);
        assert_eq!(c.run(0, "ACL SETUSER ops on >word +@all"), "OK");
        let key = c.field(0, "removal-key");
        assert_eq!(c.run(0, change), if change.contains("DEL") { ":1" } else { "OK" });
        assert!(dismiss(&mut c, 0, &key).starts_with("-WRONGPASS") && !is_out(&mut c, 0), "{change}");
    }
}

#[test]
fn replicated_user_changes_the_key_of_a_replica_for_good() {
    let mut c = group(3);
    let former = c.field(2, "removal-key");
    c.run(0, "ACL SETUSER ops on >word ~a* +@all -get (+set ~b)");
    c.advance_ms(100);
    let key = c.field(2, "removal-key");
    c.stop(2);
    c.start(2, 2);
    c.advance_ms(100);
    assert!(dismiss(&mut c, 2, &former).starts_with("-WRONGPASS"));
    assert_eq!(dismiss(&mut c, 2, &key), "OK");
}

#[test]
fn removed_member_names_its_removal_in_refusals() {
    let mut c = group(3);
    let key = c.field(2, "removal-key");
    assert_eq!(dismiss(&mut c, 2, &key), "OK");
    for line in ["GET a", "EVAL return(1) 0", "REPLICAOF 10.0.0.1 7000", "REPLICAOF NO ONE"] {
        let reply = c.run(2, line);
        assert!(
            reply.contains("has removed this node") && reply.contains("`tanist join`"),
            "{line}: {reply}"
        );
    }
}
