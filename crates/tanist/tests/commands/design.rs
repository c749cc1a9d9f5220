//! Tests the files of `tanist design` in directories that have the data of an earlier server.

use std::fs;

use tanist_local::process::Process;
use tanist_local::{ports, wait_until};

use crate::support::{call, command, directory};

#[test]
fn node_keeps_the_snapshot_of_an_earlier_server_when_it_copies_an_empty_primary() {
    let snapshot = include_bytes!("../../../rdb/tests/snapshots/valkey-9.1.2.snapshot");
    for persistence in ["none", "snapshots"] {
        let (dir, port) = (directory("design"), ports::free_block(2).unwrap());
        let line = "design --hosts a,b,c --use cache --survive host --out files --choose";
        let choice = format!("persistence={persistence}");
        command().args(line.split(' ')).arg(choice).current_dir(&dir).output().unwrap();
        let [first, second] = ["a", "b"].map(|host| dir.join(format!("files/hosts/{host}/node-6379")));
        fs::write(second.join("dump.rdb"), snapshot).unwrap();
        let follow = format!(" --replicaof 127.0.0.1 {port}");
        let _nodes = [(&first, port, ""), (&second, port + 1, &*follow)].map(|(dir, port, more)| {
            let line = format!(
                "server tanist.conf --bind 127.0.0.1 --repl-diskless-sync-delay 0 --port {port}{more}"
            );
            let no_password = ["--requirepass", "", "--masterauth", ""];
            Process::logged(
                command().args(line.split(' ')).args(no_password).current_dir(dir),
                dir.join("log"),
            )
            .unwrap()
        });
        wait_until("the copy", || call(port + 1, "INFO replication").contains("master_link_status:up"));
        wait_until("a snapshot", || call(port + 1, "SAVE") == "OK");
        assert_eq!(call(port + 1, "DBSIZE"), "0");
        let is_kept = fs::read(second.join("dump.rdb")).is_ok_and(|file| file == snapshot);
        assert!(
            is_kept || call(port + 1, "INFO persistence").contains("tanist_set_aside_files:1"),
            "{persistence}"
        );
    }
}
