//! A9: with `appendfsync everysec` and `no`, the end of the process loses no acknowledged write.

use super::gaps::loaded;
use super::*;

/// Begins a rewrite whose switch to the next file does not end.
fn begin_switch(w: &mut World, files: &mut Files, c: SessionId) {
    w.run(c, "BGREWRITEAOF");
    w.advance_ms(0);
    files.take_tasks(w);
    std::mem::take(&mut files.tasks)
        .into_iter()
        .filter_map(|task| files.do_task(task))
        .for_each(|input| w.step(input));
    files.is_stuck = true;
    files.run_for(w, 100);
    assert!(w.node.log.rewrites.is_switching());
}

#[test]
fn everysec_reply_waits_until_its_entry_is_written() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    assert_eq!(w.raw(c, b"SET a 1\r\n").0, b"");
    files.settle(&mut w);
    assert_eq!(files.take_sent(c), "+OK\r\n");
    assert_eq!(loaded(&files, "GET a"), "1");
}

#[test]
fn everysec_reply_keeps_waiting_when_a_rewrite_switches_files() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.run(c, "BGREWRITEAOF");
    w.advance_ms(0);
    files.take_tasks(&mut w);
    let prepared =
        Vec::from_iter(std::mem::take(&mut files.tasks).into_iter().filter_map(|task| files.do_task(task)));
    assert_eq!(w.raw(c, b"SET a 1\r\n"), (Vec::new(), Next::Continue));
    prepared.into_iter().for_each(|input| w.step(input));
    files.is_stuck = true;
    files.run_for(&mut w, 100);
    assert!(w.node.log.rewrites.is_switching());
    assert_eq!(files.take_sent(c), "");
    let append = files.tasks.pop_front().unwrap();
    w.step(files.do_task(append).unwrap());
    files.settle(&mut w);
    assert_eq!(files.take_sent(c), "+OK\r\n", "it does not wait for the sync");
}

#[test]
fn everysec_change_of_a_user_waits_for_the_next_file() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.run_settled(&mut files, c, "CONFIG SET replicate-users yes");
    begin_switch(&mut w, &mut files, c);
    let admin = w.connect();
    assert_eq!(w.raw(admin, b"ACL SETUSER app on\r\n"), (Vec::new(), Next::Wait));
    let other = w.connect();
    assert_eq!(w.raw(other, b"PUBLISH news 1\r\nPING\r\n").0, b":0\r\n+PONG\r\n");
    files.is_stuck = false;
    files.settle(&mut w);
    assert_eq!(w.run(admin, "ACL SETUSER app on"), "OK");
}

#[test]
fn everysec_reply_does_not_wait_for_a_disk_that_hangs() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    files.is_stuck = true;
    w.raw(c, b"SET a 1\r\n");
    for reply in ["", "+OK\r\n"] {
        files.run_for(&mut w, 1900);
        assert_eq!(files.take_sent(c), reply);
    }
}

#[test]
fn users_that_arrive_from_their_file_during_a_switch_are_not_acknowledged() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.run_settled(&mut files, c, "CONFIG SET replicate-users yes");
    w.node.config.aclfile = "users.acl".to_owned();
    let session = w.connect();
    assert_eq!(w.raw(session, b"ACL LOAD\r\n"), (Vec::new(), Next::Wait));
    begin_switch(&mut w, &mut files, c);
    w.step(Input::UsersRead { session, result: Ok(b"user app on\n".to_vec()) });
    files.settle(&mut w);
    assert!(files.take_sent(session).ends_with("Try again\r\n"));
    assert!(!w.ask("ACL USERS").contains("app"));
}

#[test]
fn only_a_command_that_leaves_the_file_waits_for_the_write_before_it() {
    for command in ["REPLICAOF 127.0.0.1 7000", "CONFIG SET appendonly no"] {
        let (mut w, mut files, c) = start(AppendFsync::EverySec);
        assert_eq!(w.raw(c, &encode(&["SET a 1", command])), (Vec::new(), Next::Wait), "{command}");
        files.settle(&mut w);
        assert_eq!((files.take_sent(c), loaded(&files, "GET a")), ("+OK\r\n".into(), "1".into()));
        assert_eq!(w.run(c, command), "OK");
    }
    let (mut w, _, c) = start(AppendFsync::EverySec);
    assert_eq!(w.raw(c, &encode(&["SET a 1", "CONFIG SET timeout 0"])), (Vec::new(), Next::Continue));
    assert_eq!(w.raw(c, &encode(&["SET a 2", "TANIST RESTORE"])), (Vec::new(), Next::Wait));
}

#[test]
fn rewrite_begins_between_two_migrations_and_the_reply_waits_for_the_deletion() {
    let (mut w, mut files, c) = start(AppendFsync::EverySec);
    w.run_settled(&mut files, c, "SET a 1");
    w.run(c, "BGREWRITEAOF");
    w.advance_ms(0);
    files.take_tasks(&mut w);
    w.raw(c, b"MIGRATE 127.0.0.1 7000 a 0 1000\r\n");
    let number = w.outs.drain().find_map(|output| match output {
        Output::Exchange { number, .. } => Some(number),
        _ => None,
    });
    files.settle(&mut w);
    assert!(w.node.log.rewrites.is_preparing());
    files.is_stuck = true;
    w.step(Input::Exchanged { number: number.unwrap(), bytes: b"+OK\r\n".repeat(3) });
    assert!(w.node.log.rewrites.is_switching());
    files.settle(&mut w);
    assert_eq!(files.take_sent(c), "");
    files.is_stuck = false;
    files.run_for(&mut w, 100);
    assert_eq!((files.take_sent(c), loaded(&files, "EXISTS a")), ("+OK\r\n".into(), ":0".into()));
}

/// What clients send. Only a value of the counter is an integer above zero among the replies.
const BATCHES: [&[&str]; 10] = [
    &["INCR n"],
    &["MULTI", "INCR n", "EXEC"],
    &["EVAL return(redis.call('INCR','n')) 0"],
    &["INCR n", "BGREWRITEAOF"],
    &["BGREWRITEAOF", "INCR n"],
    &["INCR n", "QUIT"],
    &["PUBLISH news 1"],
    &["CONFIG SET appendfsync always"],
    &["CONFIG SET appendfsync everysec"],
    &["CONFIG SET appendfsync no"],
];

fn highest_count(replies: &[u8]) -> u64 {
    let text = String::from_utf8_lossy(replies);
    text.lines().filter_map(|line| line.strip_prefix(':')?.parse().ok()).max().unwrap_or(0)
}

#[test]
fn files_have_each_acknowledged_write_in_any_order_of_commands_and_tasks() {
    let mut checks = 0;
    for seed in 0..300 {
        let mut random = tanist_types::Rng::from_seed(seed);
        let (mut w, mut files, _) = start(AppendFsync::EverySec);
        files.is_stuck = true;
        let mut acknowledged = 0;
        for step in 0..120 {
            match random.below(8) {
                0 => w.advance_ms(10),
                1..=3 => {
                    let c = w.connect();
                    let (replies, _) =
                        w.raw(c, &encode(BATCHES[random.below(BATCHES.len() as u64) as usize]));
                    files.sent.insert(c, replies);
                }
                _ => files
                    .tasks
                    .pop_front()
                    .and_then(|task| files.do_task(task))
                    .into_iter()
                    .for_each(|input| w.step(input)),
            }
            files.settle(&mut w);
            let highest =
                std::mem::take(&mut files.sent).values().map(|sent| highest_count(sent)).max().unwrap_or(0);
            if highest > acknowledged {
                (acknowledged, checks) = (highest, checks + 1);
                let kept = loaded(&files, "GET n").parse().unwrap_or(0);
                assert!(acknowledged <= kept, "seed {seed}, step {step}: {kept} of {acknowledged}");
            }
        }
    }
    assert!(checks > 1000, "{checks}");
}
