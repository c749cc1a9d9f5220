//! `DEBUG LOADAOF`, and `DEBUG RELOAD` on a node with an append-only file.

use super::*;

fn load_library() -> Vec<u8> {
    let code = "#!lua name=lib\nredis.register_function{function_name='f', callback=function() return 1 end, flags={'no-writes'}}";
    request::<&[u8]>(&[b"FUNCTION", b"LOAD", code.as_bytes()])
}

#[test]
fn load_replaces_the_functions_and_leaves_clients_blocked() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.raw(c, &load_library());
    files.settle(&mut w);
    let blocked = w.connect();
    w.replies(blocked, "BLPOP jobs 0");
    w.replies(c, "DEBUG LOADAOF");
    for entry in [request(&["RPUSH", "jobs", "1"]), request(&["LPOP", "jobs"])] {
        w.node.load_file_bytes(w.now, &entry, &mut w.outs).expect("a valid entry");
        files.run_for(&mut w, 100);
    }
    w.step(Input::FilesLoaded(Ok(())));
    files.settle(&mut w);
    assert_eq!(files.take_sent(blocked), "");
    assert_eq!(w.ask("FCALL_RO f 0"), "-ERR Function not found");
}

#[test]
fn failed_load_leaves_the_data_unchanged() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.run_settled(&mut files, c, "MSET a 1 b 2");
    w.raw(c, &load_library());
    files.settle(&mut w);
    w.replies(c, "DEBUG LOADAOF");
    w.node.load_files_begin(0, w.now, &mut w.outs);
    let part = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n0\r\n";
    w.node.load_file_bytes(w.now, part, &mut w.outs).expect("a valid entry");
    w.step(Input::FilesLoaded(Err("Input/output error".into())));
    files.settle(&mut w);
    assert!(files.take_sent(c).contains("-ERR Error trying to load"));
    assert_eq!([w.ask("GET a"), w.ask("GET b"), w.ask("FCALL_RO f 0")], ["1", "2", ":1"]);
    w.run_settled(&mut files, c, "INCR b");
    assert_eq!(files.load(config(AppendFsync::Always)).ask("GET b"), "3");
}

#[test]
fn failed_load_during_a_snapshot_leaves_the_data_unchanged() {
    let (mut w, mut files, c) = start(AppendFsync::Always);
    w.run_settled(&mut files, c, "MSET a 1 b 2 c 3");
    w.ask("CONFIG SET rdb-key-save-delay 10000000");
    w.ask("BGSAVE");
    assert!(w.node.data.snapshot_active());
    w.replies(c, "DEBUG LOADAOF");
    assert!(w.ask("DEBUG LOADAOF").contains("already"));
    w.node.load_files_begin(0, w.now, &mut w.outs);
    w.step(Input::FilesLoaded(Err("Input/output error".into())));
    assert_eq!([w.ask("DBSIZE"), w.ask("GET b")], [":3", "2"]);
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
fn files_are_not_loaded_during_their_first_rewrite() {
    let mut w = World::with(ServerConfig { appendonly: false, ..config(AppendFsync::EverySec) });
    assert_eq!(w.ask("CONFIG SET appendonly yes"), "OK");
    assert_eq!(w.node.log.file.stage, crate::log::file::Stage::First);
    assert!(w.ask("DEBUG LOADAOF").contains("needs complete files"));
}
