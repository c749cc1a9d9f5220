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

/// Lets time pass in which the frozen replicas send only busy notices, as their shells do.
pub(super) fn stay_busy(c: &mut Group, tenths: u32) {
    for _ in 0..tenths {
        let primary = &mut c.members[0].world;
        let links: Vec<_> =
            primary.node.repl.replicas.links.online().map(|(id, _)| SessionId(id.0)).collect();
        for link in links {
            assert_eq!(primary.raw(link, tanist_replication::BUSY_NOTICE).0, b"");
        }
        c.advance_ms(100);
    }
}

/// Returns a group whose replicas are frozen, and the client whose write waits for them.
fn group_with_waiting_write() -> (Group, SessionId) {
    let mut c = group(3);
    assert!(c.members[1].world.node.busy_notice().is_some());
    freeze(&mut c, &[1, 2], true);
    let id = c.members[0].world.connect();
    c.members[0].world.replies(id, "SET a 1");
    (c, id)
}

fn has_majority(c: &Group) -> bool {
    c.members[0].world.node.commit.quorum.is_reached()
}

#[test]
fn write_gets_its_reply_after_the_replicas_were_busy() {
    let (mut c, id) = group_with_waiting_write();
    stay_busy(&mut c, 200);
    assert!(!c.members[0].replies.contains_key(&id), "a notice acknowledges nothing");
    freeze(&mut c, &[1, 2], false);
    c.run_until_idle();
    assert_eq!(c.members[0].replies.remove(&id).as_deref(), Some(&b"+OK\r\n"[..]));
}

#[test]
fn busy_replicas_are_lost_after_the_usual_silence() {
    let (mut c, _) = group_with_waiting_write();
    stay_busy(&mut c, 50);
    c.advance_times(23, 100);
    assert!(has_majority(&c));
    c.advance_ms(100);
    assert!(!has_majority(&c));
}

#[test]
fn replicas_that_stay_busy_are_lost_after_repl_timeout() {
    let (mut c, _) = group_with_waiting_write();
    stay_busy(&mut c, 580);
    assert!(has_majority(&c));
    stay_busy(&mut c, 21);
    assert!(!has_majority(&c));
}

#[test]
fn overloaded_primary_counts_only_the_silence_that_it_has_read() {
    let (mut c, id) = group_with_waiting_write();
    let began = c.members[0].world.now.mono;
    for (read, expected) in [(0, true), (2_000, true), (2_600, false)] {
        c.members[0].world.node.note_unread_input(Some(began + Duration::from_millis(read)));
        c.advance_times(80, 100);
        assert_eq!(has_majority(&c), expected, "after it has read {read} ms");
        assert_eq!(c.members[0].world.node.clients.sessions.get(id).is_some(), expected);
    }
}
