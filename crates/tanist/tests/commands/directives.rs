//! Directives that concern the process, on real nodes and sentinels: title, syslog, sockets, CPUs and scan order.

use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::path::Path;
use std::process::Command;

use tanist_client::Client;
use tanist_local::{Directory, Server, TIMEOUT, ports, wait_until};
use tanist_runtime::tls::{self, ClientFiles};

use crate::support::{PROGRAM, command, directory};

const ROLES: [&str; 2] = ["server", "sentinel"];

/// Starts a node or sentinel in a new directory.
fn start(role: &str, options: &[&str]) -> Server {
    start_in(directory(role), &[], role, options)
}

/// `wrapper` is a command that replaces itself by the one after it.
fn start_in(dir: Directory, wrapper: &[&str], role: &str, options: &[&str]) -> Server {
    let port = ports::free_block(1).unwrap();
    fs::write(dir.join("a.conf"), format!("bind 127.0.0.1\nport {port}\nsave ''\n")).unwrap();
    let words = [wrapper, &[PROGRAM, role, "a.conf"], options].concat();
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).current_dir(&dir);
    Server::start(command, port, dir).unwrap()
}

/// Returns a file of the process in `/proc`.
fn proc(server: &Server, file: &str) -> String {
    let bytes = fs::read(format!("/proc/{}/{file}", server.process.pid())).unwrap();
    String::from_utf8_lossy(&bytes).replace('\0', " ").trim().to_owned()
}

#[test]
fn title_hides_the_password() {
    for (role, mode) in ROLES.into_iter().zip(["", " [sentinel]"]) {
        let server = start(role, &["--requirepass", "sesame"]);
        let title = format!("{} {role} 127.0.0.1:{}{mode}", PROGRAM, server.addr.port());
        assert_eq!(proc(&server, "cmdline"), title);
        let server = start(role, &["--set-proc-title", "no"]);
        assert!(proc(&server, "cmdline").ends_with("a.conf --set-proc-title no"));
    }
}

#[test]
fn tool_hides_the_password_of_its_url() {
    let node = start("server", &["--requirepass", "sesame"]);
    let (port, dir) = (ports::free_block(1).unwrap(), directory("serve"));
    let url = format!("redis://:sesame@{}", node.addr);
    let mut serve = Command::new(PROGRAM);
    serve.args(["serve", "--url", &url, "--listen", &format!("127.0.0.1:{port}")]);
    let mut serve = serve.current_dir(&dir).stdout(std::process::Stdio::null()).spawn().unwrap();
    let is_serving = (0..600).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(50));
        TcpStream::connect(("127.0.0.1", port)).is_ok()
    });
    let shown = fs::read_to_string(format!("/proc/{}/cmdline", serve.id())).unwrap();
    serve.kill().and_then(|()| serve.wait()).unwrap();
    assert!(is_serving && shown.contains(&format!("redis://***@{}", node.addr)), "{shown:?}");
}

#[test]
fn title_follows_its_template_beyond_the_length_of_the_arguments() {
    let filler = format!("FILLER={}", "x".repeat(500));
    let server = start_in(directory("template"), &["env", "-i", &filler], "server", &[]);
    let long = "y".repeat(400);
    for (template, title) in [(&*long, long.clone()), ("{{{port}}", format!("{{{}}}", server.addr.port()))] {
        server.call(&format!("CONFIG SET proc-title-template {template}")).unwrap();
        wait_until(&title, || proc(&server, "cmdline") == title);
    }
}

#[test]
fn unix_socket_belongs_to_its_group() {
    let own = rustix::process::getegid();
    let other = rustix::process::getgroups().unwrap().into_iter().find(|group| *group != own);
    let group = if rustix::process::geteuid().is_root() { 4242 } else { other.unwrap_or(own).as_raw() };
    for role in ROLES {
        let options =
            ["--unixsocket", "s", "--unixsocketperm", "770", "--unixsocketgroup", &group.to_string()];
        let server = start(role, &options);
        let socket = fs::metadata(server.dir.join("s")).unwrap();
        assert_eq!((socket.gid(), socket.mode() & 0o777), (group, 0o770), "{role}");
        let mut stream = UnixStream::connect(server.dir.join("s")).unwrap();
        stream.write_all(b"PING\r\nQUIT\r\n").unwrap();
        assert_eq!(std::io::read_to_string(stream).unwrap(), "+PONG\r\n+OK\r\n");
    }
    let dir = directory("no-group");
    let mut command = command();
    command.args(["server", "--port", "0", "--unixsocket", "s", "--unixsocketgroup", "no such group"]);
    let output = command.current_dir(&dir).output().unwrap();
    let log = String::from_utf8_lossy(&output.stdout);
    assert!(
        !output.status.success() && log.contains("unixsocketgroup 'no such group': No such group"),
        "{log}"
    );
}

/// The process gets a `/dev` of its own, whose `log` is a socket of this test.
#[test]
fn log_goes_to_syslog() {
    let unshare = if rustix::process::geteuid().is_root() { "-m" } else { "-rm" };
    if !Command::new("unshare").args([unshare, "true"]).status().is_ok_and(|status| status.success()) {
        return eprintln!("skipped: mount namespaces are not available");
    }
    let script = "mount --bind /dev/urandom dev/urandom && mount --rbind dev /dev && exec \"$@\"";
    for (role, expected) in ROLES.into_iter().zip(["Ready to accept connections", "Running mode=sentinel"]) {
        let dir = directory("syslog");
        fs::create_dir(dir.join("dev")).unwrap();
        fs::write(dir.join("dev/urandom"), "").unwrap();
        let syslog = UnixDatagram::bind(dir.join("dev/log")).unwrap();
        syslog.set_read_timeout(Some(TIMEOUT)).unwrap();
        let receiver = std::thread::spawn(move || {
            let mut buffer = [0; 9000];
            loop {
                let length = syslog.recv(&mut buffer).unwrap();
                let message = String::from_utf8_lossy(&buffer[..length]).into_owned();
                if message.contains(expected) {
                    return message;
                }
            }
        });
        let options = ["--syslog-enabled", "yes", "--syslog-ident", "shop", "--syslog-facility", "local5"];
        let server = start_in(dir, &["unshare", unshare, "sh", "-c", script, "-"], role, &options);
        let message = receiver.join().unwrap();
        let sender = format!(" shop[{}]: {expected}", server.process.pid());
        assert!(message.starts_with("<17") && message.contains(&sender), "{message}");
    }
}

#[test]
fn threads_run_on_their_cpus_and_the_score_is_set() {
    let allowed = rustix::thread::sched_getaffinity(None).unwrap();
    let cpus: Vec<_> = (0..rustix::thread::CpuSet::MAX_CPU).filter(|cpu| allowed.is_set(*cpu)).collect();
    let (first, last) = (cpus[0].to_string(), cpus[cpus.len() - 1].to_string());
    for role in ROLES {
        let lists = ["--server-cpulist", &last, "--bio-cpulist", &first];
        let score = ["--oom-score-adj", "absolute", "--oom-score-adj-values", "1000", "1000", "1000"];
        let server = start(role, &[&lists[..], &score].concat());
        let pid = server.process.pid().to_string();
        let threads: Vec<_> = fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten().collect();
        assert!(threads.len() > 1);
        for thread in threads {
            // Until a new thread first runs, it has the name and the CPUs of its creator.
            wait_until("a thread on its CPUs", || {
                let Ok(status) = fs::read_to_string(thread.path().join("status")) else { return true };
                let runs_commands = thread.file_name() == *pid || status.starts_with("Name:\tsentinels");
                let expected = if runs_commands { &last } else { &first };
                // The thread that loads the data is started by the main thread.
                status.contains(&format!("Cpus_allowed_list:\t{expected}\n"))
                    || status.starts_with("Name:\tload")
            });
        }
        wait_until("the score is set", || proc(&server, "oom_score_adj") == "1000");
    }
}

#[test]
fn nodes_with_one_hash_seed_scan_alike() {
    let order = |seed: &str| {
        let options = ["--hash-seed", seed, "--enable-debug-command", "yes"];
        let server = start("server", &options);
        server.call("DEBUG POPULATE 2000").unwrap();
        server.call("SCAN 0 COUNT 100").unwrap()
    };
    assert_eq!(order("shop"), order("shop"));
    assert_ne!(order("shop"), order("shoq"));
    assert_ne!(order(""), order(""));
}

#[test]
fn scan_that_continues_on_a_node_with_another_hash_seed_skips_nothing() {
    let servers = ["a", "b"].map(|seed| start("server", &["--hash-seed", seed]));
    let names: Vec<String> = (0..600).map(|i| format!("n{i}")).collect();
    for (fill, element, scan) in [
        ("MSET", "# 1", "SCAN"),
        ("SADD s", "#", "SSCAN s"),
        ("HSET h", "# 1", "HSCAN h"),
        ("ZADD z", "1 #", "ZSCAN z"),
    ] {
        let elements: Vec<String> = names.iter().map(|name| element.replace('#', name)).collect();
        for server in &servers {
            server.call(&format!("{fill} {}", elements.join(" "))).unwrap();
        }
        let first = servers[0].call(&format!("{scan} 0 COUNT 300")).unwrap();
        let cursor = first.split(' ').next().unwrap();
        assert_ne!(cursor, "0");
        let rest = servers[1].call(&format!("{scan} {cursor} COUNT 9999")).unwrap();
        let seen: Vec<&str> = first.split(' ').chain(rest.split(' ')).collect();
        assert!(names.iter().all(|name| seen.contains(&name.as_str())), "{scan}");
    }
}

#[test]
fn relaxed_version_check_reads_newer_snapshots_and_payloads() {
    let dir = directory("version");
    fs::write(dir.join("dump.rdb"), b"REDIS0018\xfe\0\0\x01k\x01v\xff\0\0\0\0\0\0\0\0").unwrap();
    let server = start_in(dir, &[], "server", &[]);
    assert_eq!(server.call("GET k").unwrap(), "v");

    let options = ["--rdb-version-check", "relaxed", "--appendonly", "yes"];
    let mut server = start("server", &options);
    let body = b"\0\x01w\x52\0";
    let payload = [&body[..], &tanist_rdb::Crc64::of(body).to_le_bytes()].concat();
    let restore = |server: &Server, key: &[u8]| {
        let mut client = server.connect().unwrap();
        tanist_client::text(&client.call(&[&b"RESTORE"[..], key, b"0", &payload]).unwrap()).unwrap()
    };
    assert_eq!(restore(&server, b"a"), "OK");

    // The append-only file has that payload, and loads without the setting.
    let _ = server.connect().unwrap().call(&["SHUTDOWN"]);
    assert!(server.process.wait().unwrap().success());
    let server =
        start_in(server.dir, &[], "server", &["--appendonly", "yes", "--rdb-version-check", "strict"]);
    assert_eq!(server.call("GET a").unwrap(), "w");
    assert!(restore(&server, b"b").contains("DUMP payload version"));
}

#[test]
fn sentinel_closes_a_client_beyond_the_query_buffer_limit() {
    let server = start("sentinel", &["--client-query-buffer-limit", "1mb"]);
    let argument = "x".repeat(900_000);
    let call = |words: &[&str]| server.connect().unwrap().call(words);
    assert!(call(&["PING", &argument]).is_ok());
    assert!(call(&["PING", &argument, &argument, &argument, &argument]).is_err());
}

/// Writes a self-signed certificate with two URIs, and returns its files.
fn certificate(dir: &Path) -> ClientFiles {
    let mut params = rcgen::CertificateParams::default();
    params.subject_alt_names =
        ["urn:old", "urn:new"].map(|uri| rcgen::SanType::URI(uri.try_into().unwrap())).into();
    let key = rcgen::KeyPair::generate().unwrap();
    let file = dir.join("a.pem").display().to_string();
    fs::write(&file, params.self_signed(&key).unwrap().pem() + &key.serialize_pem()).unwrap();
    ClientFiles { authorities: Some(file.clone()), identity: Some((file.clone(), file)), any_host: true }
}

#[test]
fn client_is_the_first_enabled_user_of_its_certificate() {
    for role in ROLES {
        let dir = directory("uri");
        let (files, port) = (certificate(&dir), ports::free_block(1).unwrap());
        let options = format!(
            "--tls-port {port} --tls-cert-file a.pem --tls-key-file a.pem --tls-ca-cert-file a.pem --tls-auth-clients-user URI"
        );
        let server = start_in(dir, &[], role, &options.split(' ').collect::<Vec<_>>());
        for (name, state, expected) in [
            ("urn:new", "on", "urn:new"),
            ("urn:old", "on", "urn:old"),
            ("urn:old", "off", "urn:new"),
            ("urn:new", "off", "default"),
        ] {
            server.call(&format!("ACL SETUSER {name} {state} +@all")).unwrap();
            let socket = TcpStream::connect(ports::local(port)).unwrap();
            let mut client = Client::with_tls(socket, TIMEOUT, Some(&tls::client(&files).unwrap())).unwrap();
            assert_eq!(client.call_line("ACL WHOAMI").unwrap(), expected, "{role}");
        }
    }
}
