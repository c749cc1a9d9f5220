//! Members whose host has failed: their connections stay open at the primary, but are silent.

use super::*;

/// Ends node `i` without closing its connection.
fn lose_host(c: &mut Group, i: usize) {
    c.wires.retain(|wire| !wire.touches(i));
    freeze(c, &[i], true);
}

fn wait_seconds(c: &mut Group, seconds: u32) {
    c.advance_times(seconds, 1_000);
}

#[test]
fn silent_member_is_shown_as_lost() {
    let mut c = group(3);
    let lost = |c: &mut Group| c.run(0, "INFO replication").matches("state=lost").count();
    freeze(&mut c, &[2], true);
    wait_seconds(&mut c, 2);
    assert_eq!(lost(&mut c), 0);
    wait_seconds(&mut c, 1);
    assert_eq!(lost(&mut c), 1);
    freeze(&mut c, &[2], false);
    wait_seconds(&mut c, 1);
    assert_eq!(lost(&mut c), 0);
}

#[test]
fn silent_member_is_forgotten_on_request() {
    let mut c = group(3);
    let forget = format!("TANIST FORGET {}", c.field(2, "node-id"));
    lose_host(&mut c, 2);
    wait_seconds(&mut c, 3);
    assert_eq!(c.run(0, &forget), "OK");
    wait_seconds(&mut c, 3);
    assert_eq!(members(&mut c, 0), 2);
}

#[test]
fn silent_member_is_replaced_by_a_node_at_its_address() {
    for seconds_down in [0, 3] {
        let mut c = group(3);
        let old = c.field(2, "node-id");
        lose_host(&mut c, 2);
        wait_seconds(&mut c, seconds_down);
        let new = crate::PersistentState::fresh(&mut tanist_types::Rng::from_seed(9));
        c.members[2].world = Group::world(2, 2, new);
        freeze(&mut c, &[2], false);
        c.follow(2, 0);
        wait_seconds(&mut c, 4);
        let (after, new) = (c.field(0, "members"), c.field(2, "node-id"));
        assert_eq!((after.contains(&old), after.contains(&new), members(&mut c, 0)), (false, true, 3));
    }
}

/// As behind one address translation.
#[test]
fn running_nodes_with_the_same_address_both_count() {
    let mut c = Group::new(3);
    c.run(0, "CONFIG SET quorum-commit yes");
    for i in 1..3 {
        assert_eq!(c.run(i, "CONFIG SET replica-announce-ip 10.0.0.9 replica-announce-port 7009"), "OK");
        c.follow(i, 0);
    }
    wait_seconds(&mut c, 2);
    assert_eq!(members(&mut c, 0), 3);
}
