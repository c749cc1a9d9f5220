//! Reads while writes wait for a disk that has failed.

use super::*;

#[test]
fn write_that_waits_for_a_full_disk_cannot_be_read() {
    const RETRY: &str = "EVAL return(redis.call('GET','job'))or(redis.call('SET','job',1)) 0";
    for (write, others) in [("SET job 1", "1"), ("RENAME source job", "1"), ("FLUSHDB", "-MISCONF")] {
        let (mut w, mut files, c) = start(AppendFsync::Always);
        let (reader, queued) = (w.connect(), w.connect());
        w.run_settled(&mut files, c, "MSET before 1 source 1");
        w.run_settled(&mut files, c, "SET expiring 1 PX 1000");
        w.run_all(queued, &["MULTI", "GET job"]);
        files.is_full = true;
        w.replies(c, write);
        files.run_for(&mut w, 3000);
        for read in ["GET job", "EXISTS before job", RETRY] {
            assert!(w.run(reader, read).contains("is not on disk yet"), "{write}: {read}");
        }
        assert!(w.run(queued, "EXEC").contains("is not on disk yet"), "{write}");
        assert!(w.run(reader, "GET before").starts_with(others), "{write}");
        assert_eq!(w.run(reader, "EXISTS expiring") == ":0", others == "1", "{write}");
        files.is_full = false;
        files.run_for(&mut w, 1100);
        assert!(w.run(reader, "EXISTS job").starts_with(':'), "{write}");
    }
}

#[test]
fn waiting_write_is_hidden_whatever_form_it_has_in_the_log() {
    for write in ["PUT s 1", "XNACK s g FAIL IDS 1 1-1"] {
        let mut renamed = config(AppendFsync::Always);
        renamed.lists.renames.push(tanist_config::Rename {
            old: "set".into(),
            new: "put".into(),
            source_line: Default::default(),
        });
        let (mut w, mut files, c) = start_with(renamed);
        for line in ["XADD s 1-1 a b", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >"] {
            w.run_settled(&mut files, c, line);
        }
        files.is_full = true;
        w.replies(c, write);
        files.settle(&mut w);
        assert!(w.ask("TYPE s").starts_with("-MISCONF"), "{write}");
    }
}

#[test]
fn reads_of_other_keys_do_not_wait_for_a_full_disk() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.run_settled(&mut files, c, "PFADD visitors a");
    files.is_full = true;
    w.replies(c, "SET job 1");
    files.settle(&mut w);
    let reader = w.connect();
    assert_eq!(w.run(reader, "PFCOUNT visitors"), ":1");
    w.run_all(reader, &["MULTI", "KEYS *", "EXEC"]);
    assert!(w.replies(reader, "WAITAOF 1 0 0").is_empty(), "it has seen the write");
}

#[test]
fn promoted_replica_hides_what_its_disk_lacks() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.run_settled(&mut files, c, "SET before 1");
    files.is_full = true;
    w.replies(c, "SET job 1");
    files.settle(&mut w);
    for line in ["REPLICAOF other 1", "REPLICAOF NO ONE"] {
        let operator = w.connect();
        w.replies(operator, line);
        files.run_for(&mut w, 100);
    }
    assert!(w.ask("GET job").starts_with("-MISCONF"));
    assert_eq!(w.ask("GET before"), "1");
}

#[test]
fn earlier_writes_stay_readable_if_the_first_rewrite_fails() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.node.keep_backlog();
    for line in ["CONFIG SET appendonly no", "SET a 1"] {
        w.run_settled(&mut files, c, line);
    }
    w.run(c, "CONFIG SET appendonly yes");
    for _ in 0..3 {
        w.step(Input::SaveWritten(Err("No space left on device".into())));
        w.advance_ms(100);
    }
    assert!(w.run(c, "SET a 2").starts_with("-MISCONF"));
    assert_eq!(w.run(c, "GET a"), "1");
}
