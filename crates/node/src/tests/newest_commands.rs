//! The commands and options of Redis 8.10, Redis 8.12 and Valkey 9.2, as their manuals describe them.

use super::effects::check;
use super::*;

/// Runs the commands, separated by `; `, and compares the last reply.
#[track_caller]
fn reply_is(commands: &str, expected: &str) {
    let (mut w, c) = World::new().with_client();
    let replies = Vec::from_iter(commands.split("; ").map(|line| w.run(c, line)));
    assert_eq!(replies.last().unwrap(), expected, "{commands}");
}

#[test]
fn lmovem_moves_elements_in_the_requested_order() {
    for (rest, reply, destination) in [
        ("LEFT LEFT", "[1]", "[1 x]"),
        ("LEFT LEFT COUNT 2 OBO", "[2 1]", "[2 1 x]"),
        ("LEFT LEFT COUNT 2 BULK", "[1 2]", "[1 2 x]"),
        ("LEFT RIGHT COUNT 2 BULK", "[1 2]", "[x 1 2]"),
        ("RIGHT RIGHT COUNT 2 OBO", "[4 3]", "[x 4 3]"),
        ("RIGHT RIGHT COUNT 9 BULK", "[1 2 3 4]", "[x 1 2 3 4]"),
        ("RIGHT LEFT EXACTLY 2 BULK", "[3 4]", "[3 4 x]"),
        ("LEFT LEFT EXACTLY 5 OBO", "(nil)", "[x]"),
    ] {
        let commands = format!("RPUSH a 1 2 3 4; RPUSH b x; LMOVEM a b {rest}");
        reply_is(&commands, reply);
        reply_is(&format!("{commands}; LRANGE b 0 -1"), destination);
    }
    reply_is("RPUSH k a b c; LMOVEM k k LEFT LEFT EXACTLY 2 OBO; LRANGE k 0 -1", "[b a c]");
    reply_is("RPUSH k a; EXPIRE k 50; LMOVEM k k LEFT LEFT; TTL k", ":50");
    reply_is("RPUSH a 1; SET b x; LMOVEM a b LEFT LEFT; LLEN a", ":1");
    check("RPUSH a 1 2 3; LMOVEM a b LEFT RIGHT COUNT 2 OBO", "MULTI; LPOP a 2; RPUSH b 1 2; EXEC");
}

#[test]
fn blocked_moves_wait_for_enough_elements() {
    let (mut w, [waiter, c]) = World::new().with_clients();
    w.wait(waiter, "BLMOVEM a b LEFT RIGHT 0 EXACTLY 2 BULK");
    w.run(c, "RPUSH a 1");
    assert!(w.pushed(waiter).is_empty());
    w.run(c, "RPUSH a 2");
    assert_eq!(w.pushed(waiter), ["[1 2]"]);
    w.wait(waiter, "BZMOVE y z MAX 0");
    w.run(c, "ZADD y 1 a 2 b");
    assert_eq!(w.pushed(waiter), ["[[b 2]]"]);
}

#[test]
fn members_move_with_their_scores() {
    for (command, reply) in [
        ("ZMOVE a b MIN", "[[x 1]]"),
        ("ZMOVE a b MAX COUNT 2", "[[z 3] [y 2]]"),
        ("ZMOVE a b BYSCORE (1 +inf", "[[y 2] [z 3]]"),
        ("ZMOVE a a MIN", "(nil)"),
        ("ZMOVEMEMBER a b NX MEMBERS 3 x y none", "[[x 1]]"),
        ("ZMOVEMEMBER a b XX MEMBERS 2 x y; ZRANGE b 0 -1 WITHSCORES", "[y 2]"),
        ("ZMOVE a b MIN COUNT 5; EXISTS a", ":0"),
    ] {
        reply_is(&format!("ZADD a 1 x 2 y 3 z; ZADD b 9 y; {command}"), reply);
    }
    check("ZADD a 1.5 x; ZMOVE a b MIN", "MULTI; ZREM a x; ZADD b 1.5 x; EXEC");
}

#[test]
fn smaller_commands_and_options_reply_as_documented() {
    for (commands, reply) in [
        ("SADD a 1 2 3; SADD b 3 4; SUNIONCARD 2 a b", ":4"),
        ("SADD a 1 2 3; SADD b 3 4; SUNIONCARD 2 a b APPROX LIMIT 2", ":2"),
        ("SADD a 1 2 3; SADD b 3 4; SDIFFCARD 2 a b", ":2"),
        ("SETBIT k 3 1; SETBIT k 9 1; BITRANGEINTARRAY k 0 -1", "[:3 :9]"),
        ("SETBIT k 3 1; BITRANGEINTARRAY k 2 7 BIT LIMIT 2 ZEROS", "[:2 :4]"),
        ("SISMEMBER none x XX", ":-1"),
        ("ZRANGE none 0 -1 XX", "(nil)"),
        ("SET k new; COPY k k DB 1; APPEND k er; MOVE k 1 REPLACE; SELECT 1; GET k", "newer"),
        ("INCREX k XX; EXISTS k", ":0"),
        ("XADD a 1 f v; XADD a 2 f v; XADD b 1 f v; XREAD MAXCOUNT 1 STREAMS a b 0 0", "[[a [[1-0 [f v]]]]]"),
        ("XADD a 1 f v; XADD a 2 f v; XREAD MAXSIZE 1 STREAMS a 0", "[[a [[1-0 [f v]]]]]"),
        (
            "XADD a 1 f v; XADD a 2 f v; XGROUP CREATE a g 0; XREADGROUP GROUP g c MAXSIZE 1 STREAMS a >; XPENDING a g",
            "[:1 1-0 1-0 [[c 1]]]",
        ),
    ] {
        reply_is(commands, reply);
    }
}

#[test]
fn himport_replaces_a_key_with_the_fields_of_its_connection() {
    reply_is("SET k x EX 9; HIMPORT PREPARE s a b; HIMPORT SET k s 1 2; HGETALL k", "[a 1 b 2]");
    reply_is("HIMPORT PREPARE s a; RESET; HIMPORT SET k s 1", "-ERR no such fieldset");
    reply_is("HIMPORT PREPARE s a; HIMPORT PREPARE t a; HIMPORT DISCARD s; HIMPORT DISCARDALL", ":1");
    reply_is("HIMPORT PREPARE s a b; HIMPORT SET k s 1; EXISTS k", ":0");
    check("SET k x; HIMPORT PREPARE s a; HIMPORT SET k s 1", "MULTI; UNLINK k; HSET k a 1; EXEC");
}

#[test]
fn transaction_runs_only_if_all_conditions_hold() {
    for (conditions, reply) in [
        ("IFEQ k v IFNE none v XX k NX none", "[:1]"),
        ("IFEQ k v IFEQ k w", "(nil)"),
        ("NX k", "(nil)"),
        ("IFEQ k", "-EXECABORT Transaction discarded because of: syntax error"),
    ] {
        let commands = format!("SET k v; MULTI; INCR n; EXEC {conditions}");
        reply_is(&commands, reply);
        reply_is(&format!("{commands}; EXISTS n"), if reply == "[:1]" { ":1" } else { ":0" });
    }
}

#[test]
fn condition_needs_the_permission_to_read_its_key() {
    let (mut w, c) = World::new().with_client();
    w.run_all(
        c,
        &["SET secret v", "ACL SETUSER app on nopass ~n %W~secret +@all", "AUTH app x", "MULTI", "INCR n"],
    );
    assert!(w.run(c, "EXEC IFEQ secret v").starts_with("-EXECABORT"));
    assert_eq!(w.run(c, "GET n"), "(nil)");
}
