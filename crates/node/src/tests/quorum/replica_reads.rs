//! RR1 to RR5: reads on a replica with `replica-reads`.

use super::*;
use crate::clients::session::Waiting;

const NOTHING: [&str; 0] = [];

/// A connection to node 1. Like the shell, it sends a delayed batch again.
struct Reader {
    id: SessionId,
    delayed: Option<String>,
}

impl Reader {
    fn new(c: &mut Group, lines: &[&str]) -> Reader {
        let mut reader = Reader { id: c.members[1].world.connect(), delayed: None };
        lines.iter().for_each(|line| drop(reader.send(c, line)));
        reader
    }

    /// Returns all that has arrived after the command.
    fn send(&mut self, c: &mut Group, line: &str) -> Vec<String> {
        self.delayed = Some(line.to_owned());
        self.received(c)
    }

    fn is_delayed(&self, c: &Group) -> bool {
        let session = c.members[1].world.node.clients.sessions.get(self.id);
        session.is_some_and(|session| session.waiting == Some(Waiting::Paused))
    }

    fn is_closed(&self, c: &Group) -> bool {
        c.members[1].world.node.clients.sessions.get(self.id).is_none()
    }

    fn received(&mut self, c: &mut Group) -> Vec<String> {
        let mut bytes = Vec::new();
        loop {
            c.run_until_idle();
            bytes.extend(c.members[1].replies.remove(&self.id).unwrap_or_default());
            let may_run = !self.is_delayed(c);
            let Some(line) = self.delayed.take_if(|_| may_run) else { break };
            bytes.extend(c.members[1].world.raw(self.id, format!("{line}\r\n").as_bytes()).0);
            self.delayed = self.is_delayed(c).then_some(line);
        }
        decode(&bytes).iter().map(show).collect()
    }
}

fn group_with(n: usize, setting: &str) -> Group {
    let mut c = group(n);
    (0..n).for_each(|i| assert_eq!(c.run(i, &format!("CONFIG SET replica-reads {setting}")), "OK"));
    c.advance_times(12, 100);
    c
}

/// Stops all but the first two of five nodes. Both then get the commands, which are not committed.
fn uncommitted(c: &mut Group, lines: &[&str]) {
    freeze(c, &[2, 3, 4], true);
    lines.iter().for_each(|line| assert_eq!(c.run(0, line), "(none)"));
    assert_eq!(c.end(0), c.end(1));
}

#[test]
fn read_returns_a_write_that_the_replica_lacked_when_it_arrived() {
    let mut c = group_with(3, "linearizable");
    let mut reader = Reader::new(&mut c, &[]);
    c.members[1].held = true;
    assert_eq!(c.run(0, "SET a 1"), "OK");
    assert_eq!(reader.send(&mut c, "GET a"), NOTHING);
    c.members[1].held = false;
    assert_eq!(reader.received(&mut c), ["1"]);
}

#[test]
fn reads_of_three_members_add_nothing_to_the_log_and_need_no_third_node() {
    let mut c = group_with(3, "linearizable");
    c.run(0, "SET a 1");
    freeze(&mut c, &[2], true);
    let (mut reader, end) = (Reader::new(&mut c, &[]), c.end(0));
    for line in ["GET a", "EVAL_RO return(redis.call(unpack(ARGV))) 0 GET a"] {
        assert_eq!(reader.send(&mut c, line), ["1"]);
    }
    assert_eq!((c.end(0), c.end(1)), (end, end));
}

#[test]
fn read_of_five_members_waits_for_a_majority() {
    let mut c = group_with(5, "linearizable");
    freeze(&mut c, &[2, 3, 4], true);
    let mut reader = Reader::new(&mut c, &[]);
    assert_eq!(reader.send(&mut c, "EXISTS a"), NOTHING);
    freeze(&mut c, &[2], false);
    assert_eq!(reader.received(&mut c), [":0"]);
}

#[test]
fn reply_of_a_suspended_script_follows_those_that_wait_for_a_commit() {
    let mut c = group_with(5, "committed");
    uncommitted(&mut c, &["SET a 1"]);
    let mut reader = Reader::new(&mut c, &["GET a"]);
    let script = b"EVAL_RO \"for i = 1, 5000 do redis.call('ping') end return 2\" 0\r\n";
    c.members[1].world.raw(reader.id, script);
    assert!(c.members[1].world.node.scripting.is_suspended());
    // The notice of the commit arrives while the script runs.
    c.members[1].frozen = true;
    freeze(&mut c, &[2, 3, 4], false);
    c.members[1].frozen = false;
    (0..c.wires.len()).for_each(|wire| _ = c.deliver(wire));
    assert!(c.members[1].world.node.scripting.is_suspended());
    c.advance_times(3, 1);
    assert_eq!(reader.received(&mut c), ["1", ":2"]);
}

#[test]
fn reads_fail_without_an_answer_and_other_commands_do_not_wait() {
    let mut c = group_with(3, "linearizable");
    freeze(&mut c, &[0], true);
    let mut reader = Reader::new(&mut c, &["MULTI", "GET a", "DISCARD"]);
    assert_eq!(reader.send(&mut c, "PING"), ["PONG"]);
    assert_eq!(reader.send(&mut c, "GET a"), NOTHING);
    c.advance_times(21, 100);
    assert!(reader.received(&mut c)[0].starts_with("-MASTERDOWN The primary has not confirmed"));
    assert!(reader.send(&mut c, "DBSIZE")[0].starts_with("-MASTERDOWN"), "without another wait");
    assert!(c.run(1, "INFO replication").contains("tanist_reads_overdue:1"));
    freeze(&mut c, &[0], false);
    assert_eq!(reader.send(&mut c, "GET a"), ["(nil)"]);
}

#[test]
fn read_that_waits_gets_its_answer_from_the_next_primary() {
    let mut c = group_with(3, "linearizable");
    c.run(0, "SET a 1");
    (c.members[0].frozen, c.members[0].down) = (true, true);
    let mut reader = Reader::new(&mut c, &[]);
    assert_eq!(reader.send(&mut c, "GET a"), NOTHING);
    fail_over(&mut c, 2, 4);
    assert_eq!(reader.received(&mut c), ["1"]);
}

#[test]
fn committed_reads_need_no_primary_and_wait_only_for_their_own_keys() {
    let mut c = group_with(5, "committed");
    c.run(0, "MSET a 1 b 1");
    c.advance_ms(100);
    uncommitted(&mut c, &["SET a 2"]);
    freeze(&mut c, &[0], true);
    let mut reader = Reader::new(&mut c, &[]);
    assert_eq!(reader.send(&mut c, "GET b"), ["1"]);
    assert_eq!(reader.send(&mut c, "GET a"), NOTHING);
    freeze(&mut c, &[0, 2], false);
    assert_eq!(reader.received(&mut c), ["2"]);
}

#[test]
fn messages_invalidations_and_blocked_reads_wait_for_the_commit() {
    for (lines, write, expected) in [
        (&["SUBSCRIBE news"][..], "PUBLISH news 1", "[message news 1]"),
        (&["XREAD BLOCK 0 STREAMS s $"], "XADD s 1-1 f v", "[[s [[1-1 [f v]]]]]"),
        (&["HELLO 3", "CLIENT TRACKING ON", "GET a"], "SET a 1", "invalidate [a]"),
    ] {
        let mut c = group_with(5, "linearizable");
        let mut reader = Reader::new(&mut c, lines);
        freeze(&mut c, &[2, 3, 4], true);
        c.run(0, write);
        assert_eq!((reader.received(&mut c), c.end(1)), (vec![], c.end(0)), "{write}");
        freeze(&mut c, &[2], false);
        assert!(reader.received(&mut c).concat().contains(expected), "{write}");
    }
}

#[test]
fn reply_that_reveals_a_write_which_a_failover_removes_is_never_sent() {
    let mut c = group_with(5, "committed");
    uncommitted(&mut c, &["SET a lost"]);
    let mut reader = Reader::new(&mut c, &[]);
    assert_eq!(reader.send(&mut c, "GET a"), NOTHING);
    (c.members[0].frozen, c.members[0].down) = (true, true);
    (2..5).for_each(|i| c.members[i].held = true);
    freeze(&mut c, &[2, 3, 4], false);
    fail_over(&mut c, 2, 4);
    (2..5).for_each(|i| c.members[i].held = false);
    c.fill(2, "later", 20);
    c.advance_times(3, 100);
    assert_eq!((reader.received(&mut c), reader.is_closed(&c)), (vec![], true));
    assert_eq!(Reader::new(&mut c, &[]).send(&mut c, "GET a"), ["(nil)"]);
}

#[test]
fn reply_that_is_not_committed_in_time_closes_its_connection() {
    let mut c = group_with(5, "committed");
    uncommitted(&mut c, &["SET a 1"]);
    let (mut reader, mut operator) = (Reader::new(&mut c, &["GET a"]), Reader::new(&mut c, &[]));
    c.advance_times(21, 100);
    assert_eq!((reader.received(&mut c), reader.is_closed(&c)), (vec![], true));
    assert_eq!(operator.send(&mut c, "PING"), ["PONG"]);
}

#[test]
fn caches_are_emptied_when_the_primary_is_out_of_reach() {
    let mut c = group_with(3, "linearizable");
    let mut reader = Reader::new(&mut c, &["HELLO 3", "CLIENT TRACKING ON", "GET a"]);
    c.advance_times(50, 100);
    assert_eq!(reader.received(&mut c), NOTHING);
    freeze(&mut c, &[0], true);
    c.advance_times(32, 100);
    assert!(reader.received(&mut c).concat().contains("invalidate (nil)") || reader.is_closed(&c));
}

/// Commands, and their last reply before and after the key `x` and the field `f` of `h` have expired.
const READS_OF_EXPIRING: [(&[&str], &str, &str); 12] = [
    (&["GET x"], "1", "(nil)"),
    (&["MGET y x"], "[2 1]", "[2 (nil)]"),
    (&["KEYS x"], "[x]", "[]"),
    (&["SCAN 0 MATCH x COUNT 100"], "[0 [x]]", "[0 []]"),
    (&["HGET h f"], "1", "(nil)"),
    (&["HSCAN h 0 MATCH f"], "[0 [f 1]]", "[0 []]"),
    (&["SORT_RO names BY nosort GET *->f"], "[1]", "[(nil)]"),
    (&["EVAL_RO return(redis.call(unpack(ARGV))) 0 EXISTS x"], ":1", ":0"),
    (
        &["EVAL_RO \"local n=redis.call('exists','x') for i=1,3000 do redis.call('ping') end return n\" 0"],
        ":1",
        ":0",
    ),
    (&["MULTI", "GET x", "SELECT 1", "GET y", "EXEC"], "[1 OK (nil)]", "[(nil) OK (nil)]"),
    (&["WATCH y", "MULTI", "HEXISTS h f", "EXEC"], "[:1]", "[:0]"),
    (&["XREAD BLOCK 1 STREAMS s 0"], "[[s [[1-1 [f v]]]]]", "(nil)"),
];

/// A group in which the data of those commands expires in 50 s, and is only removed when it is read.
fn group_with_expiries() -> Group {
    let mut c = group_with(3, "linearizable");
    let data = ["SET x 1 EX 50", "SET y 2", "HSET h g 2", "HSETEX h EX 50 FIELDS 1 f 1", "RPUSH names h"];
    data.iter().chain(&["XADD s 1-1 f v", "EXPIRE s 50"]).for_each(|line| drop(c.run(0, line)));
    c.members[0].world.node.debug.active_expire = false;
    c
}

#[test]
fn only_the_clock_of_the_primary_decides_what_has_expired() {
    for ((lines, alive, gone), ahead) in READS_OF_EXPIRING.into_iter().flat_map(|read| [(read, 1), (read, 0)])
    {
        let mut c = group_with_expiries();
        c.members[ahead].world.now.wall_us += 60_000_000;
        let (last, earlier) = lines.split_last().unwrap();
        let (end, mut reader) = (c.end(0), Reader::new(&mut c, earlier));
        let mut replies = reader.send(&mut c, last);
        c.advance_ms(2);
        replies.extend(reader.received(&mut c));
        assert_eq!(replies, [if ahead == 0 { gone } else { alive }], "{last}");
        assert_eq!(c.end(0) > end, ahead == 0, "{last}");
    }
}

#[test]
fn run_that_cannot_be_repeated_hides_what_has_expired_on_the_primary() {
    let script = "EVAL_RO \"for i=1,3000 do redis.call('ping') end return redis.call('exists','x')\" 0";
    for (lines, alive, gone) in [
        (&[script][..], ":1", ":0"),
        (&["MULTI", "CLIENT SETNAME a", "EXISTS x", "EXEC"], "[OK :1]", "[OK :0]"),
    ] {
        for ahead in [0, 1] {
            let mut c = group_with_expiries();
            c.members[ahead].world.now.wall_us += 60_000_000;
            let (last, earlier) = lines.split_last().unwrap();
            let mut reader = Reader::new(&mut c, earlier);
            let mut replies = reader.send(&mut c, last);
            c.advance_times(5, 1);
            replies.extend(reader.received(&mut c));
            assert_eq!(replies, [if ahead == 0 { gone } else { alive }], "{last}");
        }
    }
}

#[test]
fn key_that_a_paused_primary_only_hides_is_hidden_and_delays_no_read() {
    let mut c = Group::replicated(2);
    c.run(1, "CONFIG SET replica-reads linearizable");
    for line in ["SET x 1 EX 50", "SET y 2", "CLIENT PAUSE 100000 WRITE"] {
        c.run(0, line);
    }
    c.members[0].world.now.wall_us += 60_000_000;
    let end = c.end(0);
    assert_eq!(Reader::new(&mut c, &[]).send(&mut c, "MGET x y"), ["[(nil) 2]"]);
    assert_eq!(c.end(0), end);
}

#[test]
fn earlier_write_or_expiry_does_not_fail_a_watch() {
    let mut c = group_with_expiries();
    c.members[0].world.now.wall_us += 60_000_000;
    let mut reader = Reader::new(&mut c, &[]);
    c.members[1].held = true;
    assert_eq!(c.run(0, "SET y 3"), "OK");
    assert_eq!(reader.send(&mut c, "WATCH x y"), NOTHING);
    c.members[1].held = false;
    assert_eq!(reader.received(&mut c), ["OK"]);
    ["MULTI", "MGET x y"].iter().for_each(|line| drop(reader.send(&mut c, line)));
    assert_eq!(reader.send(&mut c, "EXEC"), ["[[(nil) 3]]"]);
}

#[test]
fn transaction_without_keys_reveals_no_uncommitted_library() {
    let mut c = group_with(5, "committed");
    freeze(&mut c, &[2, 3, 4], true);
    let writer = c.members[0].world.connect();
    c.members[0]
        .world
        .raw(writer, b"FUNCTION LOAD \"#!lua name=l\\nredis.register_function('f', function() end)\"\r\n");
    let mut reader = Reader::new(&mut c, &["MULTI", "FUNCTION LIST"]);
    assert_eq!(reader.send(&mut c, "EXEC"), NOTHING);
    freeze(&mut c, &[2], false);
    assert!(reader.received(&mut c)[0].contains("library_name l"));
}

#[test]
fn time_in_which_the_replica_was_busy_does_not_count_against_its_primary() {
    let mut c = group_with(3, "linearizable");
    c.members[1].held = true;
    let mut reader = Reader::new(&mut c, &["GET a"]);
    c.advance_ms(2_200);
    c.members[1].held = false;
    assert!(reader.is_delayed(&c));
    assert_eq!(reader.received(&mut c), ["(nil)"]);
}

#[test]
fn expired_key_is_not_shown_while_the_primary_cannot_remove_it() {
    let mut c = group_with(3, "linearizable");
    c.run(0, "SET x 1 EX 50");
    c.run(0, "TANIST PAUSE g 500");
    (0..2).for_each(|i| c.members[i].world.now.wall_us += 60_000_000);
    c.members[0].world.node.debug.active_expire = false;
    let mut reader = Reader::new(&mut c, &[]);
    assert_eq!(reader.send(&mut c, "GET x"), NOTHING);
    c.advance_times(6, 100);
    assert_eq!(reader.received(&mut c), ["(nil)"]);
}

#[test]
fn transaction_that_is_repeated_publishes_once() {
    let mut c = group_with(3, "linearizable");
    c.run(0, "SET x 1 EX 50");
    c.members[0].world.node.debug.active_expire = false;
    (0..2).for_each(|i| c.members[i].world.now.wall_us += 60_000_000);
    let mut subscriber = Reader::new(&mut c, &["SUBSCRIBE news"]);
    let mut reader = Reader::new(&mut c, &["MULTI", "GET x", "PUBLISH news 1"]);
    assert_eq!(reader.send(&mut c, "EXEC"), ["[(nil) :1]"]);
    assert_eq!(subscriber.received(&mut c), ["[message news 1]"]);
}

#[test]
fn replica_of_a_replica_refuses_reads_at_once() {
    let mut c = Group::new(3);
    c.follow(2, 0);
    c.follow(1, 2);
    c.run(1, "CONFIG SET replica-reads linearizable");
    assert!(c.run(1, "GET a").starts_with("-MASTERDOWN This replica follows a node that cannot"));
}

#[test]
fn replica_without_quorum_commit_reads_what_its_primary_has_acknowledged() {
    let mut c = Group::replicated(2);
    c.run(1, "CONFIG SET replica-reads linearizable");
    let mut reader = Reader::new(&mut c, &[]);
    c.members[1].held = true;
    c.run(0, "SET a 1");
    assert_eq!(reader.send(&mut c, "GET a"), NOTHING);
    c.members[1].held = false;
    assert_eq!(reader.received(&mut c), ["1"]);
}
