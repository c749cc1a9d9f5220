//! Scripts that run in several slices: other clients, shutdowns and saves get their turn between them.

use super::*;
use crate::ShutdownRequest;

const SCRIPT: &[u8] =
    b"EVAL \"for i = 1, 5000 do redis.call('ping') end return redis.call('incr', 'n')\" 0\r\n";

/// Runs the suspended script to its end. Returns the outputs.
fn finish(w: &mut World) -> Vec<Output> {
    while w.node.scripting.is_suspended() {
        w.step(Input::Tick);
    }
    w.outs.drain().collect()
}

/// Sentinels that get no reply on a new connection replace a primary that keeps acknowledging writes.
#[test]
fn clients_that_wait_for_scripts_take_turns() {
    let (mut w, clients) = World::new().with_clients::<4>();
    for client in clients {
        w.raw(client, SCRIPT);
    }
    let mut running = clients[0];
    for expected in clients.iter().cycle().skip(1).take(8) {
        let resumed = |output| if let Output::Resume(id) = output { Some(id) } else { None };
        let mut order: Vec<SessionId> = finish(&mut w).into_iter().filter_map(resumed).collect();
        assert_eq!((order.len(), order[0], order[3]), (4, *expected, running));
        running = order[0];
        // Other threads may try their commands in another order.
        order[1..].reverse();
        for client in order {
            w.raw(client, SCRIPT);
        }
    }
}

#[test]
fn shutdown_waits_until_the_replica_has_a_running_script() {
    let mut c = Group::replicated(2);
    c.members[1].frozen = true;
    let w = &mut c.members[0].world;
    let client = w.connect();
    w.raw(client, SCRIPT);
    w.node.shutdown_by_signal(w.now, ShutdownRequest::default(), &mut w.outs);
    c.advance_times(10, 100);
    assert_eq!(c.members[0].replies.remove(&client).expect("a reply"), b":1\r\n");
    assert!(!c.members[0].has_exited);
    c.members[1].frozen = false;
    c.advance_times(20, 100);
    assert!(c.members[0].has_exited);
    assert_eq!(c.run(1, "GET n"), "1");
}

#[test]
fn script_that_ends_after_the_wait_for_replicas_is_not_acknowledged() {
    let mut c = Group::replicated(2);
    let w = &mut c.members[0].world;
    let client = w.connect();
    w.raw(client, SCRIPT);
    w.node.shutdown_by_signal(
        w.now,
        ShutdownRequest { now: true, ..ShutdownRequest::default() },
        &mut w.outs,
    );
    let outputs = finish(w);
    assert!(
        outputs.iter().any(|output| matches!(output, Output::Close { session, .. } if *session == client))
    );
    assert!(
        !outputs.iter().any(|output| matches!(output, Output::Send { session, .. } if *session == client))
    );
}

#[test]
fn save_point_is_reached_between_two_scripts() {
    let (mut w, client) = World::new().with_client();
    w.node.config.set("save", &["1", "1"]).expect("a save point");
    w.run(client, "SET a 1");
    w.raw(client, SCRIPT);
    w.advance_ms(2000);
    assert!(w.node.scripting.is_suspended());
    assert!(finish(&mut w).iter().any(|output| matches!(output, Output::SaveBegin { .. })));
}

#[test]
fn replica_applies_the_entries_behind_a_script_although_its_primary_has_crashed() {
    let mut c = Group::replicated(2);
    let world = &mut c.members[1].world;
    let (client, sentinel, attempt) =
        (world.connect(), world.connect(), world.node.repl.role.upstream().unwrap().connection().unwrap());
    world.raw(client, b"EVAL_RO \"for i = 1, 5000 do redis.call('ping') end\" 0\r\n");
    world.node.primary_bytes(world.now, attempt, b"*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n", &mut world.outs);
    world.step(Input::PrimaryClosed { attempt, why: "reset".into() });
    world.replies(sentinel, &format!("TANIST FENCE g 9 {} 0", super::replication::leader("1")));
    finish(world);
    assert_eq!(world.run(client, "GET n"), "1");
    assert!(world.run(client, "INFO replication").contains("master_link_status:down"));
}

#[test]
fn script_keeps_its_permissions_when_the_users_are_reloaded_between_its_slices() {
    let (mut w, [client, operator]) = World::configured(&[("aclfile", "users.acl")]).with_clients::<2>();
    w.replies(operator, "ACL LOAD");
    w.raw(client, SCRIPT);
    w.step(Input::UsersRead { session: operator, result: Ok(b"user default on nopass ~* +get\n".to_vec()) });
    finish(&mut w);
    assert_eq!(w.run(client, "GET n"), "1");
    assert!(w.run(client, "INCR n").starts_with("-NOPERM"));
}
