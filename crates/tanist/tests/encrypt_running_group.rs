//! A running group changes to TLS while a client writes, in the order that docs/operate/security.md describes. One test, because a
//! process uses TLS for all new connections or for none.

mod certificates;

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tanist_admin::client::{self, Client, Value, text};
use tanist_lab::ports;
use tanist_lab::process::{Identity, Signal};
use tanist_runtime::tls::ClientFiles;

const TIMEOUT: Duration = Duration::from_secs(60);

fn tanist(args: &[&str]) -> Output {
    let output = Command::new(env!("CARGO_BIN_EXE_tanist")).args(args).output().unwrap();
    assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
    output
}

/// A group whose members are killed when this is dropped.
struct LocalGroup {
    dir: PathBuf,
    members: Vec<Identity>,
    sentinels: Vec<Child>,
}

impl Drop for LocalGroup {
    fn drop(&mut self) {
        for member in &self.members {
            member.signal(Signal::KILL);
        }
        for sentinel in &mut self.sentinels {
            let _ = sentinel.kill();
            let _ = sentinel.wait();
        }
        if !std::thread::panicking() {
            let _ = std::fs::remove_dir_all(&self.dir);
        }
    }
}

fn call(port: u16, command: &[&str]) -> String {
    let client = Client::connect(SocketAddr::from(([127, 0, 0, 1], port)), Duration::from_secs(5));
    let reply = client.and_then(|mut client| client.call(command));
    reply.map_or_else(|error| error.to_string(), |reply| text(&reply).unwrap_or_default())
}

fn wait_for(expected: &str, port: u16, command: &[&str]) {
    let start = Instant::now();
    while !call(port, command).contains(expected) {
        assert!(start.elapsed() < TIMEOUT, "{command:?} at port {port}: {}", call(port, command));
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn running_group_changes_to_tls_without_a_lost_write() {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("encrypt-{}", std::process::id()));
    let port = ports::free_block(7).unwrap();
    let (sentinel_port, plain_port) = (port + 2, port + 5);
    let [node, sentinel] = [port, sentinel_port].map(|port| port.to_string());
    let dir_arg = dir.to_str().unwrap();
    tanist(&[
        "up",
        "--detach",
        "--nodes",
        "2",
        "--dir",
        dir_arg,
        "--port",
        &node,
        "--sentinel-port",
        &sentinel,
    ]);
    let status = tanist(&["status", "--json", "--dir", dir_arg]).stdout;
    let status: serde_json::Value = serde_json::from_slice(&status).unwrap();
    let members = [&status["nodes"], &status["sentinels"]].map(|members| members.as_array().unwrap());
    let pids = members.into_iter().flatten().map(|member| member["pid"].as_i64().unwrap() as i32);
    let members = pids.map(|pid| Identity::of(pid).unwrap()).collect();
    let mut group = LocalGroup { dir: dir.clone(), members, sentinels: Vec::new() };
    let [certificate, key, authority] = certificates::create(&dir);
    let files = ["tls-cert-file", &certificate, "tls-key-file", &key, "tls-ca-cert-file", &authority];

    let is_done = AtomicBool::new(false);
    let mut writer = Client::connect(ports::local(port), TIMEOUT).unwrap();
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
            assert_eq!(call(node, &[&["CONFIG", "SET"], &files[..], &ports].concat()), "OK");
        }
        let identity = Some((certificate.clone(), key.clone()));
        client::use_tls(&ClientFiles { authorities: Some(authority.clone()), identity, any_host: true })
            .unwrap();

        for i in 0..3 {
            let process = group.members[2 + usize::from(i)];
            assert!(process.stop(TIMEOUT));
            let file = dir.join(format!("sentinel-{}/sentinel.conf", i + 1));
            let own_port = sentinel_port + i;
            let mut lines = format!("port 0\ntls-port {own_port}\ntls-replication yes\n");
            files.chunks(2).for_each(|words| writeln!(lines, "{}", words.join(" ")).unwrap());
            let text = std::fs::read_to_string(&file).unwrap();
            std::fs::write(&file, text.replace(&format!("port {own_port}\n"), &lines)).unwrap();
            let mut command = Command::new(env!("CARGO_BIN_EXE_tanist"));
            command.arg("sentinel").arg(&file).current_dir(file.parent().unwrap());
            command.stdout(std::fs::File::create(file.with_extension("log")).unwrap());
            group.sentinels.push(command.spawn().unwrap());
            wait_for("PONG", own_port, &["PING"]);
        }
        (0..3).for_each(|i| wait_for("OK 3", sentinel_port + i, &["SENTINEL", "CKQUORUM", "tanist"]));

        for node in [port, port + 1] {
            assert_eq!(call(node, &["CONFIG", "SET", "port", "0"]), "OK");
        }
        is_done.store(true, Ordering::Relaxed);
        let count = writes.join().unwrap();
        assert_eq!(call(port, &["GET", "n"]), count.to_string());
        let replica = call(port, &["INFO", "replication"]);
        assert!(replica.contains(&format!("port={},state=online", port + 1)), "{replica}");
    });

    // All links are new, and none of them can be plain.
    let at = format!("127.0.0.1:{sentinel_port}");
    let tls = ["--tls", "--any-host", "--cacert", &authority, "--cert", &certificate, "--key", &key];
    tanist(&[&["failover", "--sentinel", &at], &tls[..]].concat());
    assert_eq!(call(port + 1, &["SET", "k", "v"]), "OK");
    wait_for("v", port, &["GET", "k"]);
}

struct SetWhenDropped<'a>(&'a AtomicBool);

impl Drop for SetWhenDropped<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}
