//! The files that nodes set aside before a full resync, and `tanist set-aside`.

use std::io::{Read, Write};
use std::net::TcpStream;

use super::*;
use crate::support::{fails, succeeds, tanist as run};

impl Group {
    /// Returns the files of a node with this extension.
    fn set_aside(&self, i: usize, extension: &str) -> Vec<String> {
        let paths = fs::read_dir(self.file(i, "set-aside")).unwrap().map(|entry| entry.unwrap().path());
        paths.map(|path| path.to_str().unwrap().to_owned()).filter(|path| path.ends_with(extension)).collect()
    }

    fn await_set_aside(&self, i: usize, files: usize) {
        let field = format!("tanist_set_aside_files:{files}\r");
        self.wait_until(&field, || self.call(i, "INFO persistence").contains(&field));
    }
}

#[test]
fn writes_of_a_crashed_primary_are_reported_printed_and_deleted() {
    let mut group = Group::new("diverged", 3, "quorum-commit no");
    group.start_sentinels();
    group.set(&[0, 1, 2], "shared", "1");
    (1..3).for_each(|i| group.stop(i));
    assert_eq!(group.connect(0).call(&["SET", "own", "a \"b\"\n"]).unwrap().as_str(), Some("OK"));
    group.kill(0);
    (1..3).for_each(|i| group.start(i));
    group.wait_until("the failover", || (1..3).any(|i| group.call(i, "SET new 1") == "OK"));
    group.start(0);
    group.await_value(&[0], "new", "1");

    let [file] = &group.set_aside(0, ".aof")[..] else { panic!("not one file") };
    assert_eq!(text(&run(&["set-aside", "show", file])), "SELECT 0\nSET own \"a \\\"b\\\"\\n\"\n");
    succeeds(run(&["set-aside", "list", group.dir.to_str().unwrap()]), "  writes: 1\n");
    let mut status = tanist();
    status.args(["status", "--wait", "30", "--sentinel", &format!("127.0.0.1:{}", group.port(SENTINELS[0]))]);
    let warning = format!("warning: 127.0.0.1:{} has set aside data", group.port(0));
    succeeds(status.env("REDISCLI_AUTH", PASSWORD).output().unwrap(), &warning);

    group.stop(0);
    fs::write(group.file(0, &format!("set-aside/temp-{}", group.port(0))), "left by a crash").unwrap();
    group.start(0);
    group.await_set_aside(0, 1);
    fails(run(&["set-aside", "delete", file, group.file(0, "log").to_str().unwrap()]), "nothing was deleted");
    let all = group.set_aside(0, "");
    succeeds(tanist().args(["set-aside", "delete"]).args(all).output().unwrap(), "Deleted");
    assert_eq!(group.set_aside(0, ""), [""; 0]);
    group.await_set_aside(0, 0);

    let list = |dir: &std::path::Path| text(&run(&["set-aside", "list", dir.to_str().unwrap()]));
    fs::create_dir(group.dir.join("home")).unwrap();
    assert!(list(&group.dir.join("home")).contains("Name the dir of the node"));
    assert!(!list(&group.file(1, "")).contains("Name the dir of the node"));
}

#[test]
fn data_that_an_empty_primary_replaces_can_be_sent_back() {
    let mut group = Group::new("emptied", 2, "enable-debug-command yes\nappendonly no");
    let mut client = group.connect(0);
    for line in
        ["SELECT 3", "RPUSH list a b", "HSET hash f v", "XADD stream 1-1 f v", "SET text x EXAT 9999999999"]
    {
        client.call_line(line).unwrap();
    }
    group.set(&[0, 1], "last", "1");
    let digest = group.call(0, "DEBUG DIGEST");
    group.kill(0);
    let state = group.file(0, &format!("tanist-{}.state", group.port(0)));
    fs::remove_file(state).unwrap();
    let _ = fs::remove_file(group.file(0, "dump.rdb"));
    // Only a cache may empty its replicas.
    group.configure(0, &format!("{}save \"\"", group.directives));
    group.start(0);
    group.await_set_aside(1, 1);
    group.await_primary(0, 2);
    assert_ne!(group.call(1, "DEBUG DIGEST"), digest);

    let [file] = &group.set_aside(1, ".rdb")[..] else { panic!("not one file") };
    succeeds(run(&["set-aside", "show", file]), "\nDEL list\nRPUSH list a b\n");
    let commands = run(&["set-aside", "show", "--resp", file]).stdout;
    let mut pipe = TcpStream::connect(ports::local(group.port(0))).unwrap();
    pipe.write_all(&[format!("AUTH {PASSWORD}\r\n").as_bytes(), &commands, b"QUIT\r\n"].concat()).unwrap();
    pipe.read_to_end(&mut Vec::new()).unwrap();
    assert_eq!(group.call(0, "DEBUG DIGEST"), digest);

    let bytes = fs::read(file).unwrap();
    fs::write(file, &bytes[..bytes.len() - 12]).unwrap();
    fails(run(&["set-aside", "show", file]), "cannot print");
}

#[test]
fn backup_in_the_place_of_a_replicas_snapshot_is_kept_unchanged() {
    let mut group = Group::new("put-back", 2, "");
    group.set(&[0, 1], "old", "1");
    assert_eq!(group.call(0, "SAVE"), "OK");
    let backup = fs::read(group.file(0, "dump.rdb")).unwrap();
    assert_eq!(group.call(0, "FLUSHALL"), "OK");
    group.set(&[0, 1], "new", "1");
    group.stop(1);
    fs::write(group.file(1, "dump.rdb"), &backup).unwrap();
    group.start(1);
    group.await_value(&[1], "new", "1");
    // The replica has applied the `FLUSHALL` again, and refuses `SAVE` while it saves the result of that.
    group.wait_until("the snapshot", || group.call(1, "SAVE") == "OK");

    group.await_set_aside(1, 1);
    let [file] = &group.set_aside(1, ".rdb")[..] else { panic!("not one file") };
    assert_eq!(fs::read(file).unwrap(), backup);
}
