//! Directives that concern the process, on real nodes and sentinels: title, syslog, sockets, CPUs and scan order.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tanist_admin::client::{Client, Value, text};
use tanist_lab::ports;
use tanist_runtime::stream::blocking::BlockingStream;
use tanist_runtime::tls::{self, ClientFiles};

const TIMEOUT: Duration = Duration::from_secs(60);
const ROLES: [&str; 2] = ["server", "sentinel"];

fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let began = Instant::now();
    while !condition() {
        assert!(began.elapsed() < TIMEOUT, "timed out: {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// A node or sentinel in its own directory.
struct Process {
    role: &'static str,
    dir: PathBuf,
    /// The port after it is free, too.
    port: u16,
    child: Option<Child>,
}

impl Process {
    fn new(name: &str, role: &'static str) -> Process {
        let dir =
            std::env::temp_dir().join(format!("tanist-directives-{}-{name}-{role}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        Process { role, dir, port: ports::free_block(2).unwrap(), child: None }
    }

    fn start(self, options: &[&str]) -> Process {
        self.start_under(&[], options)
    }

    /// `wrapper` is a command that replaces itself by the one after it.
    fn start_under(mut self, wrapper: &[&str], options: &[&str]) -> Process {
        fs::write(self.dir.join("a.conf"), format!("bind 127.0.0.1\nport {}\nsave ''\n", self.port)).unwrap();
        let words = [wrapper, &[env!("CARGO_BIN_EXE_tanist"), self.role, "a.conf"], options].concat();
        let mut command = Command::new(words[0]);
        self.child =
            Some(command.args(&words[1..]).current_dir(&self.dir).stdout(Stdio::null()).spawn().unwrap());
        wait_until("it replies", || {
            assert_eq!(self.child.as_mut().unwrap().try_wait().unwrap(), None);
            let reply = Client::connect(self.addr(), TIMEOUT).and_then(|mut client| client.call(&["PING"]));
            reply.is_ok_and(|reply| !text(&reply).unwrap_or_default().contains("LOADING"))
        });
        self
    }

    fn addr(&self) -> SocketAddr {
        ([127, 0, 0, 1], self.port).into()
    }

    fn call(&self, words: &[&str]) -> Value {
        Client::connect(self.addr(), TIMEOUT).unwrap().call(words).unwrap()
    }

    fn proc(&self, file: &str) -> String {
        let bytes = fs::read(format!("/proc/{}/{file}", self.child.as_ref().unwrap().id())).unwrap();
        String::from_utf8_lossy(&bytes).replace('\0', " ").trim().to_owned()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            let _ = child.kill();
            let _ = child.wait();
        }
        let _ = fs::remove_dir_all(&self.dir);
    }
}

#[test]
fn title_hides_the_password() {
    for (role, mode) in ROLES.into_iter().zip(["", " [sentinel]"]) {
        let process = Process::new("title", role).start(&["--requirepass", "sesame"]);
        let title = format!("{} {role} 127.0.0.1:{}{mode}", env!("CARGO_BIN_EXE_tanist"), process.port);
        assert_eq!(process.proc("cmdline"), title);
        let process = Process::new("arguments", role).start(&["--set-proc-title", "no"]);
        assert!(process.proc("cmdline").ends_with("a.conf --set-proc-title no"));
    }
}

#[test]
fn title_follows_its_template_beyond_the_length_of_the_arguments() {
    let filler = format!("FILLER={}", "x".repeat(500));
    let process = Process::new("template", "server").start_under(&["env", "-i", &filler], &[]);
    let long = "y".repeat(400);
    for (template, title) in [(&*long, long.clone()), ("{{{port}}", format!("{{{}}}", process.port))] {
        process.call(&["CONFIG", "SET", "proc-title-template", template]);
        wait_until(&title, || process.proc("cmdline") == title);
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
        let process = Process::new("group", role).start(&options);
        let socket = fs::metadata(process.dir.join("s")).unwrap();
        assert_eq!((socket.gid(), socket.mode() & 0o777), (group, 0o770), "{role}");
        let mut stream = UnixStream::connect(process.dir.join("s")).unwrap();
        stream.write_all(b"PING\r\nQUIT\r\n").unwrap();
        assert_eq!(std::io::read_to_string(stream).unwrap(), "+PONG\r\n+OK\r\n");
    }
    let process = Process::new("no-group", "server");
    let mut command = Command::new(env!("CARGO_BIN_EXE_tanist"));
    command.args(["server", "--port", "0", "--unixsocket", "s", "--unixsocketgroup", "no such group"]);
    let output = command.current_dir(&process.dir).output().unwrap();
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
        let process = Process::new("syslog", role);
        fs::create_dir(process.dir.join("dev")).unwrap();
        fs::write(process.dir.join("dev/urandom"), "").unwrap();
        let syslog = UnixDatagram::bind(process.dir.join("dev/log")).unwrap();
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
        let process = process.start_under(&["unshare", unshare, "sh", "-c", script, "-"], &options);
        let message = receiver.join().unwrap();
        let sender = format!(" shop[{}]: {expected}", process.child.as_ref().unwrap().id());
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
        let process = Process::new("cpus", role).start(&[&lists[..], &score].concat());
        let pid = process.child.as_ref().unwrap().id().to_string();
        let threads: Vec<_> = fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten().collect();
        assert!(threads.len() > 1);
        for thread in threads {
            let expected = if thread.file_name() == *pid { &last } else { &first };
            let Ok(status) = fs::read_to_string(thread.path().join("status")) else { continue };
            // The thread that loads the data is started by the main thread.
            let is_pinned = status.contains(&format!("Cpus_allowed_list:\t{expected}\n"));
            assert!(is_pinned || status.starts_with("Name:\tload"), "{status}");
        }
        wait_until("the score is set", || process.proc("oom_score_adj") == "1000");
    }
}

#[test]
fn nodes_with_one_hash_seed_scan_alike() {
    let order = |name: &str, seed: &str| {
        let options = ["--hash-seed", seed, "--enable-debug-command", "yes"];
        let process = Process::new(name, "server").start(&options);
        process.call(&["DEBUG", "POPULATE", "2000"]);
        process.call(&["SCAN", "0", "COUNT", "100"])
    };
    assert_eq!(order("a", "shop"), order("b", "shop"));
    assert_ne!(order("c", "shop"), order("d", "shoq"));
    assert_ne!(order("e", ""), order("f", ""));
}

#[test]
fn relaxed_version_check_reads_newer_snapshots_and_payloads() {
    let process = Process::new("version", "server");
    fs::write(process.dir.join("dump.rdb"), b"REDIS0013\xfe\0\0\x01k\x01v\xff\0\0\0\0\0\0\0\0").unwrap();
    let process = process.start(&["--rdb-version-check", "relaxed"]);
    assert_eq!(text(&process.call(&["GET", "k"])).unwrap(), "v");

    let options = ["--rdb-version-check", "relaxed", "--appendonly", "yes"];
    let mut process = Process::new("payload", "server").start(&options);
    let body = b"\0\x01w\x51\0";
    let payload = [&body[..], &tanist_rdb::Crc64::of(body).to_le_bytes()].concat();
    let restore = |process: &Process, key: &[u8]| {
        let mut client = Client::connect(process.addr(), TIMEOUT).unwrap();
        text(&client.call(&[&b"RESTORE"[..], key, b"0", &payload]).unwrap()).unwrap()
    };
    assert_eq!(restore(&process, b"a"), "OK");

    // The append-only file has that payload, and loads without the setting.
    let _ = Client::connect(process.addr(), TIMEOUT).unwrap().call(&["SHUTDOWN"]);
    assert!(process.child.take().unwrap().wait().unwrap().success());
    let process = process.start(&["--appendonly", "yes"]);
    assert_eq!(text(&process.call(&["GET", "a"])).unwrap(), "w");
    assert!(restore(&process, b"b").contains("DUMP payload version"));
}

#[test]
fn sentinel_closes_a_client_beyond_the_query_buffer_limit() {
    let process = Process::new("buffer", "sentinel").start(&["--client-query-buffer-limit", "1mb"]);
    let argument = "x".repeat(900_000);
    let call = |words: &[&str]| Client::connect(process.addr(), TIMEOUT).unwrap().call(words);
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
        let process = Process::new("uri", role);
        let (files, port) = (certificate(&process.dir), process.port + 1);
        let options = format!(
            "--tls-port {port} --tls-cert-file a.pem --tls-key-file a.pem --tls-ca-cert-file a.pem --tls-auth-clients-user URI"
        );
        let process = process.start(&options.split(' ').collect::<Vec<_>>());
        for (name, state, expected) in [
            ("urn:new", "on", "urn:new"),
            ("urn:old", "on", "urn:old"),
            ("urn:old", "off", "urn:new"),
            ("urn:new", "off", "default"),
        ] {
            process.call(&["ACL", "SETUSER", name, state, "+@all"]);
            let socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
            socket.set_read_timeout(Some(TIMEOUT)).unwrap();
            let mut stream = BlockingStream::open_tls(socket, &tls::client(&files).unwrap()).unwrap();
            stream.write_all(b"ACL WHOAMI\r\n").unwrap();
            let mut reply = [0; 13];
            stream.read_exact(&mut reply).unwrap();
            assert_eq!(String::from_utf8_lossy(&reply), format!("$7\r\n{expected}\r\n"), "{role}");
        }
    }
}
