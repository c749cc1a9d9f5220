//! B11: the time between a restore and its copies.

use super::client::Client;
use super::*;

/// Returns a group with a sentinel, whose node 0 has restored its data while all others are frozen.
fn restored(n: usize) -> Group {
    let mut c = group(n);
    c.run(0, "SET a saved");
    let sentinel = tanist_protocol::connection_name(leader("1").parse().unwrap(), "cmd");
    let hello = format!("PUBLISH __sentinel__:hello h,26379,{},0,g,h,7000,0", leader("1"));
    Client::new(&mut c, &[&format!("CLIENT SETNAME {sentinel}"), &hello]);
    freeze(&mut c, &Vec::from_iter(1..n), true);
    assert_eq!(c.run(0, "TANIST RESTORE"), "OK");
    c
}

fn holds_writes(c: &mut Group) -> bool {
    let reply = c.run(0, "SET b new");
    assert!(reply == "OK" || c.run(0, "EXISTS b") == ":0", "{reply}");
    reply == "(none)"
}

#[test]
fn writes_wait_until_the_members_without_a_copy_are_no_majority() {
    for (n, needed) in [(3, 1), (5, 2)] {
        let mut c = restored(n);
        assert_eq!(c.run(0, "GET a"), "saved");
        for i in 1..=needed {
            assert!(holds_writes(&mut c), "{} of {n} have a copy", i - 1);
            freeze(&mut c, &[i], false);
            c.advance_times(7, 1_000);
        }
        assert_eq!(c.run(0, "SET b new"), "OK");
    }
}

#[test]
fn last_member_accepts_writes_after_a_while() {
    let mut c = restored(3);
    // The list has only this node by now, also after a restart.
    c.stop(0);
    c.start(0, 2);
    assert_eq!(c.run(0, "TANIST RESTORE"), "OK");
    c.advance_times(29, 1_000);
    assert!(holds_writes(&mut c));
    c.advance_times(2, 1_000);
    assert_eq!(c.run(0, "SET b new"), "OK");
}

#[test]
fn member_loses_its_vote_when_it_begins_to_copy_restored_data() {
    let mut c = restored(3);
    freeze(&mut c, &[1], false);
    c.advance_times(7, 1_000);
    let epoch = c.members[0].world.node.node_status().accepted;
    let mut states = c.members[1].states.iter().map(|state| crate::decode_state(state).unwrap());
    let attached = states.find(|state| state.vote.accepted == epoch).unwrap();
    assert_eq!(attached.vote.floor.map(|floor| floor.0.epoch), Some(epoch));
}
