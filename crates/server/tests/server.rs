//! Tests a server process as its users see it, over a unix socket.

#[path = "server/append_only.rs"]
mod append_only;
#[path = "server/cluster.rs"]
mod cluster;
#[path = "server/daemon.rs"]
mod daemon;
#[path = "server/debugging.rs"]
mod debugging;
#[path = "server/differences.rs"]
mod differences;
#[path = "server/files.rs"]
mod files;
#[path = "server/foreign.rs"]
mod foreign;
#[path = "server/heartbeats.rs"]
mod heartbeats;
#[path = "server/loading.rs"]
mod loading;
#[path = "server/metrics.rs"]
mod metrics;
#[path = "server/moves.rs"]
mod moves;
#[path = "server/overload.rs"]
mod overload;
#[path = "server/recovery.rs"]
mod recovery;
#[path = "server/shards.rs"]
mod shards;
#[path = "server/supervised.rs"]
mod supervised;
#[path = "server/turns.rs"]
mod turns;

use std::io::{Read, Write};
use std::net::Shutdown;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Instant;

use tanist_client::{Client, flat};
use tanist_local::process::{Process, Signal};
use tanist_local::{Directory, TIMEOUT, ports, wait_until};
use tanist_resp::{Value, encode_command};

fn program() -> Command {
    Command::new(env!("CARGO_BIN_EXE_tanist-server"))
}

fn directory(name: &str) -> Directory {
    Directory::new(name).unwrap()
}

/// A running server without a port.
struct Server {
    process: Process,
    dir: Directory,
}

impl Server {
    fn start(name: &str, args: &[&str]) -> Server {
        Server::start_in(directory(name), args)
    }

    fn start_in(dir: Directory, args: &[&str]) -> Server {
        Server::start_with(&mut program(), dir, args)
    }

    /// `command` can have the arguments before all others, where a configuration file must be.
    fn start_with(command: &mut Command, dir: Directory, args: &[&str]) -> Server {
        let server = Server::spawn(command, dir, args);
        server.wait_for_log("Ready to accept connections unix");
        server
    }

    /// Does not wait for the start.
    fn spawn(command: &mut Command, dir: Directory, args: &[&str]) -> Server {
        let (socket, log) = (dir.join("s.sock"), dir.join("log"));
        command.args(["--port", "0", "--logfile", "log", "--dir", path(&dir), "--unixsocket", path(&socket)]);
        // The log of an earlier run would show this one as ready.
        let _ = std::fs::remove_file(&log);
        Server { process: Process::logged(command.args(args), log).unwrap(), dir }
    }

    fn log(&self) -> String {
        self.process.log()
    }

    fn wait_for_log(&self, text: &str) {
        wait_until(text, || self.log().contains(text));
    }

    fn connect(&self) -> Session {
        Session::open(&self.dir)
    }

    /// Sends `SIGTERM`, and checks the exit status. Returns the directory.
    fn stop(&mut self) -> Directory {
        self.process.signal(Signal::TERM);
        assert_eq!(self.process.wait().unwrap().code(), Some(0));
        self.dir.clone()
    }
}

/// A client whose errors fail the test.
struct Session(Client);

impl Session {
    fn open(dir: &Path) -> Session {
        Session(Client::unix(&dir.join("s.sock"), TIMEOUT).unwrap())
    }

    fn send(&mut self, bytes: &[u8]) {
        self.0.stream().write_all(bytes).unwrap();
    }

    fn read(&mut self) -> Value {
        self.0.read().unwrap()
    }

    fn call(&mut self, args: &[&[u8]]) -> Value {
        self.0.call(args).unwrap()
    }

    fn command(&mut self, line: &str) -> String {
        self.0.call_line(line).unwrap()
    }

    fn read_text(&mut self) -> String {
        flat(&self.read())
    }

    /// Reads until the connection is closed. Returns the data as text.
    fn read_to_end(&mut self) -> String {
        let mut out = Vec::new();
        // A reset also ends the connection.
        let _ = self.0.stream().read_to_end(&mut out);
        String::from_utf8_lossy(&out).into_owned()
    }
}

/// Runs a server in a directory whose files prevent its start. Returns its log.
fn refused_start(dir: &Path, args: &[&str]) -> String {
    let socket = dir.join("refused.sock");
    let output = run(&[&["--port", "0", "--unixsocket", path(&socket), "--dir", path(dir)], args].concat());
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Runs a server that is expected to end.
fn run(args: &[&str]) -> Output {
    let mut command = program();
    command.args(args).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let (mut child, began) = (command.spawn().unwrap(), Instant::now());
    while child.try_wait().unwrap().is_none() {
        if began.elapsed() > TIMEOUT {
            let _ = child.kill();
        }
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    child.wait_with_output().unwrap()
}

#[test]
fn two_io_threads_serve_one_data_set() {
    let server = Server::start("threads", &["--save", "", "--io-threads", "2"]);
    let mut clients: Vec<Session> = (0..4).map(|_| server.connect()).collect();
    for round in 0..50 {
        for (i, client) in clients.iter_mut().enumerate() {
            let key = format!("k{i}");
            assert!(client.call(&[b"SET", key.as_bytes(), round.to_string().as_bytes()]).is_ok());
        }
        for (i, client) in clients.iter_mut().enumerate() {
            let key = format!("k{}", 3 - i);
            assert_eq!(client.call(&[b"GET", key.as_bytes()]).as_int(), Some(round));
        }
    }
}

#[test]
fn published_messages_reach_all_io_threads() {
    let server = Server::start("pubsub", &["--save", "", "--io-threads", "2"]);
    let mut subscribers: Vec<Session> = (0..4).map(|_| server.connect()).collect();
    for client in &mut subscribers {
        client.call(&[b"SUBSCRIBE", b"c"]);
    }
    let mut publisher = server.connect();
    for n in 0..100 {
        assert_eq!(publisher.call(&[b"PUBLISH", b"c", n.to_string().as_bytes()]).as_int(), Some(4));
    }
    for client in &mut subscribers {
        for n in 0..100 {
            let message = client.read();
            assert_eq!(message.as_items().unwrap()[2].as_int(), Some(n));
        }
    }
}

#[test]
fn pipeline_is_processed_before_replies_are_read() {
    let server = Server::start("pipeline", &["--save", ""]);
    let mut client = server.connect();
    let mut command = Vec::new();
    encode_command(&mut command, &[b"ECHO", &[b'x'; 200]]);
    client.send(&command.repeat(20_000));
    for _ in 0..20_000 {
        assert_eq!(client.read(), Value::Bulk(vec![b'x'; 200]));
    }
}

#[test]
fn pipeline_continues_after_a_blocking_command() {
    let server = Server::start("pipeline-wait", &["--save", "", "--io-threads", "1"]);
    let (mut client, mut other) = (server.connect(), server.connect());
    let mut commands = b"PING\r\n".repeat(700);
    commands.extend_from_slice(b"BLPOP list 0\r\n");
    commands.extend(b"PING\r\n".repeat(700));
    client.send(&commands);
    for _ in 0..700 {
        assert_eq!(client.read(), Value::Simple("PONG".into()));
    }
    assert_eq!(other.call(&[b"RPUSH", b"list", b"x"]).as_int(), Some(1));
    assert_eq!(client.read().as_items().map(<[Value]>::len), Some(2));
    for _ in 0..700 {
        assert_eq!(client.read(), Value::Simple("PONG".into()));
    }
}

#[test]
fn worker_that_has_left_gets_no_job_whatever_it_has_sent() {
    let server = Server::start("left-worker", &["--save", ""]);
    let (mut other, mut large) = (server.connect(), Vec::new());
    encode_command(&mut large, &[&b"SET"[..], b"result", &vec![b'x'; 5 << 20]]);
    let mut awaits = |line: &str| {
        wait_until(line, || other.command("INFO clients").contains(line));
    };
    for pipeline in [[&large, &b"BLPOP jobs 0\r\n"[..]], [b"BLPOP jobs 0\r\n", &large]] {
        let mut worker = server.connect();
        worker.send(&pipeline.concat());
        awaits("blocked_clients:1");
        drop(worker);
        awaits("blocked_clients:0");
    }
    assert_eq!([other.command("RPUSH jobs job"), other.command("LLEN jobs")], ["1", "1"]);
}

#[test]
fn long_pipeline_of_a_client_that_has_left_in_a_pause_does_not_run() {
    let server = Server::start("left-in-pause", &["--save", ""]);
    let (mut other, mut writer) = (server.connect(), server.connect());
    other.command("CLIENT PAUSE 600000 WRITE");
    writer.send(&b"SET key old\r\n".repeat(250_000));
    drop(writer);
    wait_until("its end", || other.command("INFO clients").contains("connected_clients:1"));
    assert_eq!([other.command("CLIENT UNPAUSE"), other.command("EXISTS key")], ["OK", "0"]);
}

#[test]
fn query_buffer_limit_does_not_count_commands_that_can_run() {
    let server = Server::start("many-below-limit", &["--client-query-buffer-limit", "1mb"]);
    let (mut client, mut pipeline, value) = (server.connect(), b"SAVE\r\n".to_vec(), vec![b'x'; 300_000]);
    (0..20).for_each(|_| encode_command(&mut pipeline, &[&b"MSET"[..], b"a", &value, b"b", &value]));
    client.send(&pipeline);
    (0..=20).for_each(|_| assert_eq!(client.read_text(), "OK"));
}

#[test]
fn slow_transfer_is_not_idle() {
    let server = Server::start("slow-transfer", &["--save", "", "--timeout", "2"]);
    let (mut client, mut command) = (server.connect(), Vec::new());
    encode_command(&mut command, &[&b"SET"[..], b"key", &vec![b'x'; 800_000]]);
    for piece in command.chunks(10_000) {
        client.send(piece);
        std::thread::sleep(std::time::Duration::from_millis(40));
    }
    assert_eq!([client.read_text(), client.read_to_end()], ["OK", ""]);
}

#[test]
fn slow_sender_of_a_small_command_and_client_of_a_stalled_node_are_not_idle() {
    let server = Server::start("not-idle", &["--timeout", "2", "--enable-debug-command", "yes"]);
    let mut client = server.connect();
    for byte in b"ECHO 0123456789\r\n" {
        client.send(&[*byte]);
        std::thread::sleep(std::time::Duration::from_millis(200));
    }
    assert_eq!(client.read_text(), "0123456789");
    assert_eq!(client.command("DEBUG SLEEP 2.5"), "OK");
    assert_eq!(client.command("PING"), "PONG");
}

#[test]
fn input_after_quit_does_not_cut_off_earlier_replies() {
    let server = Server::start("after-quit", &[]);
    let mut client = server.connect();
    client.send(b"SETRANGE k 19999999 x\r\nGETDEL k\r\nQUIT\r\n");
    assert_eq!(client.read().as_int(), Some(20_000_000));
    client.send(&b"PING\r\n".repeat(100_000));
    assert_eq!(client.read_text().len(), 20_000_000);
    assert_eq!(client.read_text(), "OK");
}

#[test]
fn input_that_waits_for_a_pause_evicts_nothing() {
    let server = Server::start(
        "pause-evicts",
        &["--save", "", "--maxmemory", "30mb", "--maxmemory-policy", "allkeys-lru"],
    );
    let (mut other, mut writer, mut command) = (server.connect(), server.connect(), Vec::new());
    other.command("SETRANGE kept 15000000 x");
    encode_command(&mut command, &[&b"SET"[..], b"key", &vec![b'x'; 500_000]]);
    other.command("CLIENT PAUSE 1000 WRITE");
    writer.send(&command.repeat(100));
    (0..100).for_each(|_| assert_eq!(writer.read_text(), "OK"));
    assert_eq!(other.command("EXISTS kept"), "1");
}

#[test]
fn command_and_transaction_that_have_run_no_longer_count() {
    let server = Server::start("has-run", &["--maxmemory", "40mb"]);
    let (mut client, element) = (server.connect(), vec![b'x'; 100_000]);
    let push = |count| {
        let mut bytes = Vec::new();
        tanist_resp::encode_command(
            &mut bytes,
            &[vec![&b"RPUSH"[..], b"list"], vec![&element[..]; count]].concat(),
        );
        bytes
    };
    for (input, replies) in
        [(push(220), 1), ([b"MULTI\r\n", &push(1).repeat(220)[..], b"EXEC\r\n"].concat(), 222)]
    {
        client.send(&[&input[..], b"SET next 1\r\n"].concat());
        (0..replies).for_each(|_| _ = client.read());
        assert_eq!(
            [client.read_text(), client.command("LLEN list"), client.command("FLUSHALL")],
            ["OK", "220", "OK"]
        );
    }
}

#[test]
fn large_value_counts_once_while_a_later_command_waits() {
    let server = Server::start("counted-once", &["--save", "", "--maxmemory", "30mb"]);
    let (mut worker, mut pipeline) = (server.connect(), Vec::new());
    encode_command(&mut pipeline, &[&b"SET"[..], b"result", &vec![b'x'; 18 << 20]]);
    worker.send(&[&pipeline[..], b"SET done 1\r\nBLPOP jobs 0\r\n"].concat());
    assert_eq!([worker.read_text(), worker.read_text(), server.connect().command("SET k v")], ["OK"; 3]);
}

#[test]
fn large_value_is_stored_and_returned() {
    let server = Server::start("large", &["--save", ""]);
    let mut client = server.connect();
    let value: Vec<u8> = (0..20_000_000u32).map(|n| (n % 251) as u8).collect();
    assert!(client.call(&[b"SET", b"k", &value]).is_ok());
    assert_eq!(client.call(&[b"GET", b"k"]), Value::Bulk(value));
}

/// A reply that waits for the client keeps the value that it had, and so does the log.
#[test]
fn pipeline_of_large_values_reaches_the_client_and_the_file() {
    let value =
        |round: usize| -> Vec<u8> { (0..65_000 + round * 23_456).map(|n| (n % 251 + round) as u8).collect() };
    for appendonly in ["no", "yes"] {
        let args = ["--appendonly", appendonly, "--io-threads", "2"];
        let mut server = Server::start("large-pipeline", &args);
        let (mut client, mut commands) = (server.connect(), Vec::new());
        for round in 0..40 {
            encode_command(&mut commands, &[b"SET", b"k", &value(round), b"EX", b"1000"]);
            commands.extend_from_slice(b"MGET k none k\r\nSETRANGE k 0 x\r\nWAIT 0 0\r\n");
        }
        client.send(&commands);
        for round in 0..40 {
            let string = Value::Bulk(value(round));
            assert!(
                client.read().is_ok()
                    && client.read() == Value::Array(vec![string.clone(), Value::Null, string])
            );
            assert_eq!(
                [client.read().as_int(), client.read().as_int()],
                [Some(value(round).len() as i64), Some(0)]
            );
        }
        let stored = Server::start_in(server.stop(), &args).connect().call(&[b"GET", b"k"]);
        assert!(stored == Value::Bulk([b"x", &value(39)[1..]].concat()));
    }
}

#[test]
fn protocol_error_follows_the_replies_that_wait_for_the_disk() {
    for appendfsync in ["always", "everysec"] {
        let server = Server::start("overtake", &["--appendonly", "yes", "--appendfsync", appendfsync]);
        let mut client = server.connect();
        client.send(b"INCR n\r\nCONFIG GET timeout\r\nINCR n\r\n*1\r\nfoo\r\n");
        let replies = ":1\r\n*2\r\n$7\r\ntimeout\r\n$1\r\n0\r\n:2\r\n";
        assert_eq!(client.read_to_end(), format!("{replies}-ERR Protocol error: expected '$', got 'f'\r\n"));
    }
}

/// Such as `nc -N`.
#[test]
fn client_that_closes_its_side_gets_the_replies_that_wait_for_the_disk() {
    for appendfsync in ["always", "everysec"] {
        let server = Server::start("half-closed", &["--appendonly", "yes", "--appendfsync", appendfsync]);
        for n in 1..=20 {
            let (garbage, error) =
                [("", ""), ("*1\r\nfoo\r\n", "-ERR Protocol error: expected '$', got 'f'\r\n")][n % 2];
            let mut client = server.connect();
            client.send(format!("INCR n\r\n{garbage}").as_bytes());
            // The server may have closed the connection already.
            let _ = client.0.handle().unwrap().shutdown(Shutdown::Write);
            assert_eq!(client.read_to_end(), format!(":{n}\r\n{error}"), "{appendfsync}");
        }
        wait_until("the clients are closed", || {
            server.connect().command("INFO clients").contains("connected_clients:1\r")
        });
    }
}

#[test]
fn client_that_closes_its_side_has_its_commands_run_after_one_that_takes_several_steps() {
    let server = Server::start("half-closed-steps", &[]);
    let script = "EVAL \"for i = 1, 20000 do redis.call('get', 'a') end return redis.status_reply('OK')\" 0";
    for (n, first) in (1..).zip(["SAVE", script]) {
        let mut client = server.connect();
        client.send(format!("{first}\r\nINCR n\r\n").as_bytes());
        client.0.handle().unwrap().shutdown(Shutdown::Write).unwrap();
        assert_eq!(client.read_to_end(), format!("+OK\r\n:{n}\r\n"));
    }
}

#[test]
fn client_that_closes_its_side_has_its_write_run_after_a_hold_of_the_node() {
    let server = Server::start("half-closed-hold", &[]);
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let (mut migrating, mut client) = (server.connect(), server.connect());
    migrating.send(
        format!("SET k v\r\nMIGRATE 127.0.0.1 {} k 0 300\r\n", silent.local_addr().unwrap().port())
            .as_bytes(),
    );
    let _target = silent.accept().unwrap();
    client.send(b"INCR n\r\n");
    client.0.handle().unwrap().shutdown(Shutdown::Write).unwrap();
    assert_eq!(client.read_to_end(), ":1\r\n");
}

#[test]
fn files_can_be_saved_while_clients_have_all_connections_of_many_threads() {
    let mut limited = Command::new("sh");
    limited.args(["-c", "ulimit -n 128 && exec \"$@\"", "-"]).arg(program().get_program());
    let server = Server::start_with(&mut limited, directory("descriptors"), &["--io-threads", "8"]);
    let mut first = server.connect();
    let limit = first.command("CONFIG GET maxclients").replace("maxclients ", "").parse().unwrap();
    let mut others: Vec<Session> = (1..limit).map(|_| server.connect()).collect();
    others.iter_mut().for_each(|client| assert_eq!(client.command("PING"), "PONG"));
    assert_eq!(first.command("SAVE"), "OK");
}

#[test]
fn table_with_keys_beyond_array_indices_is_encoded_as_an_object() {
    let server = Server::start("cjson", &[]);
    let reply = server.connect().call(&[b"EVAL", b"return cjson.encode({[2^31] = 1})", b"0"]);
    assert_eq!(flat(&reply), r#"{"2147483648":1}"#);
}

#[test]
fn compressed_list_stays_compressed_in_its_payload() {
    let server = Server::start("dump-list", &["--rdbcompression", "no", "--list-compress-depth", "1"]);
    let mut client = server.connect();
    (0..1000).for_each(|_| _ = client.call(&[b"RPUSH", b"queue", &[b'j'; 1000]]));
    assert!(matches!(client.call(&[b"DUMP", b"queue"]), Value::Bulk(payload) if payload.len() < 100_000));
}

#[test]
fn protocol_error_is_reported_and_closes() {
    let server = Server::start("protocol", &["--save", ""]);
    for (input, output) in [
        (b"PING\r\n*1\r\nfoo\r\n".as_slice(), "+PONG\r\n-ERR Protocol error: expected '$', got 'f'\r\n"),
        (b"PING \"a\r\n", "-ERR Protocol error: unbalanced quotes in request\r\n"),
        (b"QUIT\r\n", "+OK\r\n"),
    ] {
        let mut client = server.connect();
        client.send(input);
        assert_eq!(client.read_to_end(), output);
    }
    let mut other = server.connect();
    assert_eq!(other.call(&[b"PING"]), Value::Simple(b"PONG".to_vec()));
    assert!(other.command("INFO errorstats").contains("errorstat_ERR:count=2\r\n"));
}

#[test]
fn large_commands_need_authentication() {
    let server = Server::start("auth", &["--save", "", "--requirepass", "secret"]);
    let mut client = server.connect();
    client.send(b"*11\r\n");
    assert_eq!(client.read_to_end(), "-ERR Protocol error: unauthenticated multibulk length\r\n");
    let mut client = server.connect();
    let mut pipeline = Vec::new();
    encode_command(&mut pipeline, &[b"AUTH", b"secret"]);
    encode_command(&mut pipeline, &[b"SET", b"k", &[b'x'; 20_000]]);
    client.send(&pipeline);
    assert!(client.read().is_ok());
    assert!(client.read().is_ok());
}

#[test]
fn maxclients_is_enforced() {
    let server = Server::start("maxclients", &["--save", "", "--maxclients", "2"]);
    let mut clients = [server.connect(), server.connect()];
    for client in &mut clients {
        client.call(&[b"PING"]);
    }
    assert_eq!(server.connect().read_to_end(), "-ERR max number of clients reached\r\n");
    let [one, _two] = clients;
    drop(one);
    wait_until("the slot is reused", || {
        server.connect().0.call_line("PING").is_ok_and(|reply| reply == "PONG")
    });
}

#[test]
fn query_buffer_limit_closes_the_client() {
    let server = Server::start("querybuf", &["--save", "", "--client-query-buffer-limit", "1mb"]);
    let mut client = server.connect();
    let _ = client.0.stream().write_all(b"*2\r\n$3\r\nGET\r\n$3000000\r\n");
    let _ = client.0.stream().write_all(&vec![b'x'; 3_000_000]);
    assert_eq!(client.read_to_end(), "");
    server.wait_for_log("input exceeds client-query-buffer-limit");
}

#[test]
fn pubsub_output_limit_closes_the_subscriber() {
    let limit = ["--save", "", "--client-output-buffer-limit", "pubsub", "1mb", "0", "0"];
    let server = Server::start("outbuf", &limit);
    let mut subscriber = server.connect();
    subscriber.call(&[b"SUBSCRIBE", b"c"]);
    let mut publisher = server.connect();
    let payload = vec![b'x'; 100_000];
    let began = Instant::now();
    while publisher.call(&[b"PUBLISH", b"c", &payload]).as_int() == Some(1) {
        assert!(began.elapsed() < TIMEOUT);
    }
    server.wait_for_log("overcoming of output buffer limits");
}

#[test]
fn clean_shutdown_saves_the_data() {
    let mut server = Server::start("restart", &["--save", "3600 1"]);
    assert!(server.connect().call(&[b"SET", b"k", b"v"]).is_ok());
    server.stop();
    assert!(!server.dir.join("s.sock").exists());
    let mut server = Server::start_in(server.dir.clone(), &[]);
    assert_eq!(server.connect().call(&[b"GET", b"k"]), Value::Bulk(b"v".to_vec()));
    server.stop();
}

#[test]
fn corrupted_snapshot_prevents_startup() {
    let dir = directory("damaged");
    std::fs::write(dir.join("dump.rdb"), b"REDIS0011\xfe\x00garbage").unwrap();
    let text = refused_start(&dir, &[]);
    assert!(text.contains("Can't load the snapshot"), "{text}");
}

fn path(path: &Path) -> &str {
    path.to_str().unwrap()
}

#[test]
fn second_sigint_removes_the_partial_snapshot() {
    let mut server = Server::start("insists", &["--save", "3600 1", "--rdb-key-save-delay", "2000000000"]);
    server.connect().call(&[b"SET", b"a", b"1"]);
    assert!(server.process.signal(Signal::INT));
    server.wait_for_log("The shutdown saves a snapshot first");
    let partial = server.dir.join(format!("temp-{}.rdb", server.process.pid()));
    wait_until("there is a partial file", || partial.exists());
    assert!(server.process.signal(Signal::INT));
    assert_eq!(server.process.wait().unwrap().code(), Some(1));
    assert!(!partial.exists());
}

#[test]
fn startup_errors_are_reported() {
    let output = run(&["--nonsense", "1"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("Invalid configuration"));
    let missing_dir = ["--dir", "/nonexistent", "--daemonize", "yes"];
    for (args, end) in [
        (&missing_dir[..], ">>> 'dir \"/nonexistent\"'\nNo such file or directory\n"),
        (&["--rename-command", "nope", "x"], "\nThere is no command with the first name\n"),
    ] {
        let output = run(args);
        assert_eq!(output.status.code(), Some(1));
        assert!(String::from_utf8_lossy(&output.stderr).ends_with(end), "{output:?}");
    }
    let output = run(&["--port", "0"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(
        String::from_utf8_lossy(&output.stdout)
            .contains("No client could connect: set port, tls-port or unixsocket, and check bind.")
    );
    let output = run(&["/nonexistent/x.conf"]);
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "Can't read the configuration file '/nonexistent/x.conf': No such file or directory\n"
    );
    assert_eq!(run(&["--version"]).status.code(), Some(0));
}

#[test]
fn configuration_is_read_from_stdin() {
    let mut child = program().arg("-").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(b"port 0\nlog-format json\n").unwrap();
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        text.contains(
            "\"message\":\"No client could connect: set port, tls-port or unixsocket, and check bind.\""
        ),
        "{text}"
    );
}

#[test]
fn config_rewrite_keeps_comments_and_loads_again() {
    let dir = directory("rewrite");
    let file = dir.join("my.conf");
    std::fs::write(&file, "# mine\nmaxclients 50\nslave-priority 7\n").unwrap();
    let mut server = Server::start_with(program().arg(&file), dir.clone(), &[]);
    let mut c = server.connect();
    assert_eq!(c.command("CONFIG SET maxclients 60 timeout 100"), "OK");
    assert_eq!(c.command("CONFIG REWRITE"), "OK");
    let text = std::fs::read_to_string(&file).unwrap();
    assert!(text.starts_with("# mine\nmaxclients 60\nreplica-priority 7\n"), "{text}");
    assert!(text.contains("\n# Generated by CONFIG REWRITE\n") && text.contains("\ntimeout 100\n"), "{text}");
    assert!(c.command("INFO server").contains(&format!("config_file:{}\r\n", path(&file))));
    drop(c);
    server.stop();

    let restarted = Server::start_with(program().arg(&file), dir, &[]);
    assert_eq!(restarted.connect().command("CONFIG GET timeout"), "timeout 100");
}

#[test]
fn acl_file_is_saved_and_loaded() {
    let dir = directory("users");
    let file = dir.join("users.acl");
    std::fs::write(&file, "user bob on nopass +get ~a\n").unwrap();
    let args = ["--save", "", "--aclfile", "users.acl"];
    let server = Server::start_in(dir.clone(), &args);
    let (mut c, mut bob) = (server.connect(), server.connect());
    assert_eq!(bob.command("AUTH bob x"), "OK");
    assert_eq!(c.command("ACL SETUSER bob +ping"), "OK");
    assert_eq!(c.command("ACL SAVE"), "OK");
    let saved = "user bob on nopass ~a resetchannels -@all +get +ping\nuser default on nopass ~* &* +@all\n";
    assert_eq!(std::fs::read_to_string(&file).unwrap(), saved);
    assert_eq!(bob.command("PING"), "PONG");
    std::fs::write(&file, "user bob on nopass +get ~a\nnonsense\n").unwrap();
    assert!(c.command("ACL LOAD").starts_with("ERR users.acl:2 should start with user keyword"));
    assert_eq!(bob.command("PING"), "PONG");
    std::fs::write(&file, "user bob on nopass +get ~a\n").unwrap();
    assert_eq!(c.command("ACL LOAD"), "OK");
    assert_eq!(bob.command("PING"), "NOPERM User bob has no permissions to run the 'ping' command");
    std::fs::remove_file(&file).unwrap();
    assert_eq!(
        c.command("ACL LOAD"),
        "ERR Error loading ACLs, opening file 'users.acl': No such file or directory"
    );
    drop((c, bob));
    drop(server);

    std::fs::write(&file, "user eve on +nonsense\n").unwrap();
    let text = refused_start(&dir, &["--aclfile", "users.acl"]);
    assert!(text.contains("Error in applying operation '+nonsense'"), "{text}");
}

#[test]
fn config_set_port_opens_the_port_or_fails() {
    let server = Server::start("port", &["--bind", "127.0.0.1", "--enable-protected-configs", "yes"]);
    let mut c = server.connect();
    let port = ports::free_block(1).unwrap();
    let taken = std::net::TcpListener::bind(ports::local(port)).unwrap();
    assert_eq!(
        c.command(&format!("CONFIG SET port {port}")),
        "ERR CONFIG SET failed (possibly related to argument 'port') - Unable to listen on this port. Check server logs."
    );
    assert_eq!(c.command("CONFIG GET port"), "port 0");
    let other = server.dir.join("other");
    std::fs::create_dir(&other).unwrap();
    assert!(c.command(&format!("CONFIG SET dir {} port {port}", path(&other))).starts_with("ERR"));
    assert_eq!(c.command("SAVE"), "OK");
    assert!(server.dir.join("dump.rdb").exists(), "a refused change leaves the directory as it was");
    drop(taken);
    // A process that another test is starting holds a copy of the socket for a moment.
    tanist_local::wait_until("the port", || c.command(&format!("CONFIG SET port {port}")) == "OK");
    assert_eq!(Client::connect(ports::local(port), TIMEOUT).unwrap().call_line("PING").unwrap(), "PONG");
    assert!(c.command("INFO server").contains(&format!("tcp_port:{port}\r\n")));
}

#[test]
fn maxclients_above_the_fd_limit_is_rejected() {
    let server = Server::start("files", &[]);
    let mut c = server.connect();
    // More than any process can open.
    let reply = c.command("CONFIG SET maxclients 4294967295");
    let (why, max) = reply.rsplit_once(' ').unwrap();
    assert_eq!(
        why,
        "ERR CONFIG SET failed (possibly related to argument 'maxclients') - The operating system is not able to handle \
         the specified number of clients, try with"
    );
    assert_eq!(c.command("CONFIG GET maxclients"), "maxclients 10000");
    assert_eq!(c.command(&format!("CONFIG SET maxclients {max}")), "OK");
}

/// A client may rely on a limit once `CONFIG SET` has returned, on every thread.
#[test]
fn config_set_limit_applies_to_all_threads() {
    let server = Server::start("limit", &["--io-threads", "2"]);
    let mut c = server.connect();
    for _ in 0..100 {
        c.command("CONFIG SET proto-max-bulk-len 512mb");
        let mut other = server.connect();
        other.command("PING");
        c.command("CONFIG SET proto-max-bulk-len 1mb");
        other.send(b"*2\r\n$4\r\nECHO\r\n$1048577\r\nx");
        assert_eq!(other.read_to_end(), "-ERR Protocol error: invalid bulk length\r\n");
    }
}

#[test]
fn info_memory_reports_process_values() {
    let server = Server::start("facts", &[]);
    let mut c = server.connect();
    let info = c.command("INFO memory");
    for field in ["used_memory", "used_memory_rss", "total_system_memory", "allocator_resident"] {
        let line = info.lines().find_map(|l| l.strip_prefix(&format!("{field}:")));
        assert!(line.unwrap().trim().parse::<u64>().unwrap() > 0, "{field}");
    }
}

#[test]
fn soft_output_limit_closes_an_idle_client() {
    let limit = ["--save", "", "--client-output-buffer-limit", "normal", "0", "1mb", "1"];
    let server = Server::start("softlimit", &limit);
    let (mut slow, mut other) = (server.connect(), server.connect());
    slow.call(&[b"SET", b"k", &vec![b'x'; 1 << 20]]);
    slow.send(&b"GET k\r\n".repeat(8));
    wait_until("output is pending", || other.command("CLIENT LIST ID 1").contains(" oll=1 omem="));
    wait_until("the client is closed", || other.command("CLIENT LIST ID 1").is_empty());
    assert!(server.log().contains("overcoming of output buffer limits"));
}

#[test]
fn sync_snapshot_uses_an_unnamed_file() {
    let server = Server::start("sync", &["--save", "", "--repl-diskless-sync-delay", "0"]);
    let mut c = server.connect();
    for i in 0..40 {
        c.call(&[b"SET", format!("k{i}").as_bytes(), &vec![b'x'; 100_000]]);
    }
    let mut replica = server.connect();
    replica.send(b"SYNC\r\n");
    let mut received = Vec::new();
    let mut chunk = vec![0; 1 << 16];
    let body = loop {
        let n = replica.0.stream().read(&mut chunk).unwrap();
        assert!(n > 0, "closed");
        received.extend_from_slice(&chunk[..n]);
        let start = received.iter().position(|&b| b == b'$');
        let end = start.and_then(|s| Some(s + received[s..].iter().position(|&b| b == b'\r')?));
        if let (Some(start), Some(end)) = (start, end) {
            let len: usize = std::str::from_utf8(&received[start + 1..end]).unwrap().parse().unwrap();
            if received.len() >= end + 2 + len {
                break received[end + 2..][..len].to_vec();
            }
        }
    };
    let mut names: Vec<_> = std::fs::read_dir(&server.dir).unwrap().map(|e| e.unwrap().file_name()).collect();
    // Temporary files of the state file may exist.
    names.retain(|name| name.to_string_lossy().ends_with("replica.rdb"));
    assert!(names.is_empty(), "{names:?}");
    // Another server can load the snapshot.
    let dir = directory("synced");
    std::fs::write(dir.join("dump.rdb"), body).unwrap();
    let other = Server::start_in(dir, &["--save", ""]);
    assert_eq!(other.connect().call(&[b"DBSIZE"]).as_int(), Some(40));
}

#[test]
fn migrate_deletes_keys_only_on_success() {
    let server = Server::start("migrate", &["--save", ""]);
    let mut c = server.connect();
    c.call(&[b"SET", b"k", &vec![b'x'; 3 << 20]]);
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let target = std::thread::spawn(move || {
        // The first connection is closed at once, the second accepts everything.
        drop(listener.accept().unwrap());
        let (mut stream, _) = listener.accept().unwrap();
        let mut received = Vec::new();
        let mut chunk = vec![0; 1 << 16];
        while !received.ends_with(b"REPLACE\r\n") {
            let n = stream.read(&mut chunk).unwrap();
            assert!(n > 0);
            received.extend_from_slice(&chunk[..n]);
        }
        stream.write_all(b"+OK\r\n+OK\r\n").unwrap();
        received
    });
    let line = format!("MIGRATE 127.0.0.1 {port} k 7 20000 REPLACE");
    assert!(c.command(&line).starts_with("IOERR error or timeout "));
    assert_eq!(c.call(&[b"STRLEN", b"k"]).as_int(), Some(3 << 20));
    assert_eq!(c.command(&line), "OK");
    assert_eq!(c.call(&[b"EXISTS", b"k"]).as_int(), Some(0));
    let received = target.join().unwrap();
    assert!(
        received
            .starts_with(b"*2\r\n$6\r\nSELECT\r\n$1\r\n7\r\n*5\r\n$7\r\nRESTORE\r\n$1\r\nk\r\n$1\r\n0\r\n")
    );
}

#[test]
fn migrate_reuses_open_connections() {
    let server = Server::start("migrate-again", &["--save", ""]);
    let mut c = server.connect();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let target = std::thread::spawn(move || {
        let receive = |stream: &mut std::net::TcpStream, reply: &[u8]| {
            let mut received = Vec::new();
            let mut chunk = vec![0; 1 << 16];
            while !received.ends_with(b"REPLACE\r\n") {
                let n = stream.read(&mut chunk).unwrap();
                assert!(n > 0, "the connection has ended");
                received.extend_from_slice(&chunk[..n]);
            }
            stream.write_all(reply).unwrap();
        };
        let (mut unauthenticated, _) = listener.accept().unwrap();
        receive(&mut unauthenticated, b"+OK\r\n+OK\r\n");
        receive(&mut unauthenticated, b"+OK\r\n+OK\r\n");
        // Other credentials need another connection.
        let (mut authenticated, _) = listener.accept().unwrap();
        receive(&mut authenticated, b"+OK\r\n+OK\r\n+OK\r\n");
        drop(unauthenticated);
        let (mut reconnected, _) = listener.accept().unwrap();
        receive(&mut reconnected, b"+OK\r\n+OK\r\n");
    });
    c.command("SET k x");
    let line = format!("MIGRATE 127.0.0.1 {port} k 0 20000 COPY REPLACE");
    for auth in ["", "", " AUTH secret", ""] {
        assert_eq!(c.command(&format!("{line}{auth}")), "OK", "{auth}");
    }
    target.join().unwrap();
}

#[test]
fn debug_reload_restores_the_data() {
    let server = Server::start("reload", &["--save", "", "--enable-debug-command", "local"]);
    let mut c = server.connect();
    c.command("SET a 1");
    assert_eq!(c.command("DEBUG RELOAD NOSAVE"), "ERR Error trying to load the RDB dump, check server logs.");
    assert_eq!(c.command("DEBUG RELOAD"), "OK");
    c.command("SET a 2");
    assert_eq!(c.command("DEBUG RELOAD NOSAVE"), "OK");
    assert_eq!(c.command("GET a"), "1", "NOSAVE loads the old file");
}
