//! `DEBUG LOADAOF`, and `DEBUG RELOAD` on a node with an append-only file.

use super::*;

fn is_loading(w: &mut World) -> bool {
    w.ask("DBSIZE").starts_with("-LOADING")
}

#[test]
fn failed_load_leaves_the_data_unchanged() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.run_settled(&mut files, c, "MSET a 1 b 2");
    w.replies(c, "DEBUG LOADAOF");
    w.node.load_files_begin(0, w.now, &mut w.outs);
    let part = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n0\r\n";
    w.node.load_file_bytes(w.now, part, &mut w.outs).expect("a valid entry");
    w.step(Input::FilesLoaded(Err("Input/output error".into())));
    files.settle(&mut w);
    assert!(files.take_sent(c).contains("-ERR Error trying to load"));
    assert_eq!([w.ask("GET a"), w.ask("GET b")], ["1", "2"]);
    w.run_settled(&mut files, c, "INCR b");
    assert_eq!(files.load(config(AppendFsync::Always)).ask("GET b"), "3");
}

#[test]
fn load_waits_for_a_rewrite_and_admits_no_second_one() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.run_settled(&mut files, c, "SET a 1");
    w.replies(c, "BGREWRITEAOF");
    w.replies(c, "DEBUG LOADAOF");
    assert!(!is_loading(&mut w));
    assert!(w.ask("DEBUG LOADAOF").contains("already"));
    files.run_for(&mut w, 500);
    assert!(is_loading(&mut w));
    assert_eq!(files.load(config(AppendFsync::Always)).ask("GET a"), "1");
}

#[test]
fn files_are_not_loaded_while_they_lack_a_waiting_write() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    files.is_full = true;
    w.replies(c, "SET job 1");
    files.settle(&mut w);
    for line in ["DEBUG LOADAOF", "DEBUG RELOAD NOSAVE"] {
        assert!(w.ask(line).contains("wait for the disk"), "{line}");
    }
}

#[test]
fn files_are_not_loaded_before_their_first_rewrite() {
    let mut w = World::with(ServerConfig { appendonly: false, ..config(AppendFsync::EverySec) });
    assert_eq!(w.ask("CONFIG SET appendonly yes"), "OK");
    assert!(w.ask("DEBUG LOADAOF").contains("needs complete files"));
}
