//! The epochs of a node in a group with Redis or Valkey, which have none.

use super::replication::{leader, promote_line};
use super::*;

/// Returns a pair in epoch 4 whose sentinels have announced the configuration epoch 7.
fn elected_pair() -> Group {
    let mut c = Group::replicated(2);
    c.run(0, &format!("TANIST FENCE g 4 {} 0", leader("1")));
    let promotion = promote_line(&mut c, 0, 4);
    assert_eq!(c.run(0, &promotion), "OK");
    c.advance_times(3, 500);
    c.run(0, "SET a 1");
    for i in 0..2 {
        let world = &mut c.members[i].world;
        let sentinel = world.connect();
        world.run(sentinel, "CLIENT SETNAME sentinel-1-cmd");
        world.run(
            sentinel,
            &format!("PUBLISH __sentinel__:hello 10.0.0.9,8000,{},7,g,10.0.0.1,7000,7", leader("1")),
        );
    }
    assert_eq!(epochs(&mut c, 1), ["4"; 3]);
    c
}

fn epochs(c: &mut Group, i: usize) -> [String; 3] {
    ["promised-epoch", "accepted-epoch", "last-epoch"].map(|name| c.field(i, name))
}

/// Lets the replica continue its log from a server that replies as Redis does.
fn follow_redis(c: &mut Group) {
    c.members[0].frozen = true;
    c.run(1, "REPLICAOF other 7000");
    let wire = c.wires.last_mut().expect("its connection");
    let options = "+OK\r\n".repeat(String::from_utf8_lossy(&wire.up).matches("REPLCONF").count());
    wire.down.extend(format!("+PONG\r\n{options}+CONTINUE {}\r\n", "e".repeat(40)).bytes());
    c.run_until_idle();
    assert_eq!(c.field(1, "link"), "up");
}

/// R10
#[test]
fn replica_of_redis_returns_to_epoch_zero_also_with_its_former_files() {
    let mut c = elected_pair();
    c.run(1, "SAVE");
    follow_redis(&mut c);
    assert_eq!(epochs(&mut c, 1), ["0"; 3]);
    c.stop(1);
    c.start(1, 2);
    assert_eq!((epochs(&mut c, 1), c.run(1, "GET a")), (["0"; 3].map(String::from), "1".into()));
}

#[test]
fn replica_of_redis_keeps_its_epoch_for_a_majority() {
    let mut c = elected_pair();
    assert_eq!(c.run(1, "TANIST POLICY g majority"), "OK");
    follow_redis(&mut c);
    assert_eq!(epochs(&mut c, 1), ["4"; 3]);
}

#[test]
fn failover_command_begins_an_epoch_after_that_of_the_sentinels() {
    let mut c = elected_pair();
    c.run(0, "FAILOVER");
    c.advance_ms(1_000);
    assert_eq!((c.field(1, "role"), c.field(1, "accepted-epoch")), ("primary".into(), "8".into()));
}

#[test]
fn operator_can_undo_a_promotion() {
    let mut c = elected_pair();
    c.run(1, "REPLICAOF NO ONE");
    assert_eq!(epochs(&mut c, 1), ["5"; 3]);
    c.run(0, "SET a 2");
    c.follow(1, 0);
    c.advance_times(3, 500);
    assert_eq!((c.field(1, "accepted-epoch"), c.run(1, "GET a")), ("4".into(), "2".into()));
}
