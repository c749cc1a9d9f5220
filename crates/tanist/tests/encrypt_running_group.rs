//! A running group changes to TLS while a client writes, in the order that docs/operate/security.md describes. One test, because a
//! process uses TLS for all new connections or for none.

mod support;

use std::sync::atomic::{AtomicBool, Ordering};

use tanist_client::Value;
use tanist_local::group::Layout;
use tanist_local::process::Process;
use tanist_local::{TIMEOUT, wait_until};
use tanist_topology::{Configuration, TlsFiles};

use support::{GroupDir, call, certificates, command, connect, succeeds, tanist};

fn wait_for(expected: &str, port: u16, line: &str) {
    wait_until(line, || call(port, line).contains(expected));
}

#[test]
fn running_group_changes_to_tls_without_a_lost_write() {
    let dir = GroupDir::started("encrypt", &["--nodes", "2"]);
    let (port, sentinel_port, plain_port) = (dir.port, dir.sentinel_port, dir.port + 2);
    let layout = Layout::load(&dir.path).unwrap();
    let tls = certificates(&dir.parent);
    let TlsFiles { certificate, key, authority, .. } = &tls;
    let files = ["tls-cert-file", certificate, "tls-key-file", key, "tls-ca-cert-file", authority];
    let mut restarted = Vec::new();

    let is_done = AtomicBool::new(false);
    let mut writer = connect(port);
    std::thread::scope(|scope| {
        let writes = scope.spawn(|| {
            let mut count = 0;
            while !is_done.load(Ordering::Relaxed) {
                count += 1;
                assert_eq!(writer.call(&["INCR", "n"]).unwrap(), Value::Int(count));
            }
            count
        });
        // If a step fails, the writer must end as well.
        let _end = SetWhenDropped(&is_done);

        for (node, plain) in [(port, plain_port), (port + 1, plain_port + 1)] {
            let (tls_port, plain) = (node.to_string(), plain.to_string());
            let ports = ["port", &plain, "tls-port", &tls_port, "tls-replication", "yes"];
            assert_eq!(call(node, &[&["CONFIG", "SET"], &files[..], &ports].concat().join(" ")), "OK");
        }
        tanist_client::use_tls(&tanist_client::as_member(&tls)).unwrap();

        for member in layout.sentinels() {
            assert!(member.process.unwrap().stop(TIMEOUT));
            let (file, own_port) = (layout.conf(member), member.port);
            let lines = Configuration::new(member.kind, &layout.name).tls_port(own_port).tls(&tls).file();
            let old = std::fs::read_to_string(&file).unwrap();
            std::fs::write(&file, old.replace(&format!("port {own_port}\n"), &lines)).unwrap();
            restarted.push(Process::logged(command().arg("sentinel").arg(file), layout.log(member)).unwrap());
            wait_for("PONG", own_port, "PING");
        }
        (0..3).for_each(|i| wait_for("OK 3", sentinel_port + i, "SENTINEL CKQUORUM tanist"));

        for node in [port, port + 1] {
            assert_eq!(call(node, "CONFIG SET port 0"), "OK");
        }
        is_done.store(true, Ordering::Relaxed);
        let count = writes.join().unwrap();
        assert_eq!(call(port, "GET n"), count.to_string());
        let replica = call(port, "INFO replication");
        assert!(replica.contains(&format!("port={},state=online", port + 1)), "{replica}");
    });

    // All links are new, and none of them can be plain.
    let at = format!("127.0.0.1:{sentinel_port}");
    let tls = ["--tls", "--any-host", "--cacert", authority, "--cert", certificate, "--key", key];
    succeeds(tanist(&[&["failover", "--sentinel", &at], &tls[..]].concat()), "");
    assert_eq!(call(port + 1, "SET k v"), "OK");
    wait_for("v", port, "GET k");
}

struct SetWhenDropped<'a>(&'a AtomicBool);

impl Drop for SetWhenDropped<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
