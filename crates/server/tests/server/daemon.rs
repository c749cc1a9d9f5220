//! `daemonize yes`: output, exit status and timing of the launcher.

use super::{TIMEOUT, path, run};
use std::fs;
use std::io::{Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::{Duration, Instant};

/// A directory that is removed at the end of the test.
struct Directory(PathBuf);

impl Directory {
    fn new(name: &str) -> Directory {
        let dir = std::env::temp_dir().join(format!("tanist-server-daemon-{name}-{}", std::process::id()));
        fs::create_dir_all(&dir).unwrap();
        Directory(dir)
    }

    /// Starts a daemon in this directory that listens on a unix socket. `extra_args` can override the arguments.
    fn launch(&self, extra_args: &[&str]) -> Output {
        let dir = &self.0;
        let (socket, pid_file) = (dir.join("s.sock"), dir.join("pid"));
        let mut args = vec!["--daemonize", "yes", "--port", "0", "--unixsocket", path(&socket)];
        args.extend(["--dir", path(dir), "--pidfile", path(&pid_file), "--logfile", "log", "--save", ""]);
        args.extend(extra_args);
        run(&args)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Sends a line and returns the start of the reply.
fn send_line(socket: &Path, line: &str) -> String {
    let mut stream = UnixStream::connect(socket).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream.write_all(line.as_bytes()).unwrap();
    let mut reply = [0; 100];
    let n = stream.read(&mut reply).unwrap();
    String::from_utf8_lossy(&reply[..n]).into_owned()
}

/// Stops the daemon with this pid file.
fn stop(pid_file: &Path) {
    let pid: i32 = fs::read_to_string(pid_file).unwrap().trim().parse().unwrap();
    let pid = rustix::process::Pid::from_raw(pid).unwrap();
    rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
    let began = Instant::now();
    while pid_file.exists() {
        assert!(began.elapsed() < TIMEOUT, "a clean shutdown removes the pid file");
        std::thread::sleep(Duration::from_millis(5));
    }
}

#[test]
fn launcher_exits_when_the_daemon_is_ready() {
    let dir = Directory::new("ready");
    let output = dir.launch(&[]);
    assert_eq!((output.status.code(), output.stderr.as_slice()), (Some(0), &b""[..]));
    assert_eq!(send_line(&dir.0.join("s.sock"), "PING\r\n"), "+PONG\r\n");
    stop(&dir.0.join("pid"));
}

#[test]
fn launcher_reports_why_the_daemon_failed() {
    let dir = Directory::new("fails");
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    fs::write(dir.0.join("bad.acl"), "user eve on +nonsense\n").unwrap();
    fs::write(dir.0.join("bad.rdb"), "REDIS0011 and no more").unwrap();
    fs::create_dir(dir.0.join("tanist-0.state")).unwrap();
    for (args, reason) in [
        (&["--logfile", "/nonexistent/log"][..], "Can't write to 'logfile': No such file or directory"),
        (&["--bind", "127.0.0.1", "--port", &port], "Address already in use"),
        (&["--aclfile", "bad.acl"], "Error in applying operation '+nonsense'"),
        (&[], "the state file"),
    ] {
        let output = dir.launch(args);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.code() == Some(1) && stderr.contains(reason), "{args:?}: {output:?}");
    }
    fs::remove_dir(dir.0.join("tanist-0.state")).unwrap();
    let output = dir.launch(&["--dbfilename", "bad.rdb"]);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.code() == Some(1) && stderr.contains("Can't load the snapshot"), "{output:?}");
}

/// Init scripts do not wait for large files.
#[test]
fn launcher_exits_while_a_large_file_loads() {
    let dir = Directory::new("loads");
    let (socket, pid_file) = (dir.0.join("s.sock"), dir.0.join("pid"));
    assert_eq!(dir.launch(&[]).status.code(), Some(0));
    send_line(&socket, "SET a 1\r\n");
    assert_eq!(send_line(&socket, "SAVE\r\n"), "+OK\r\n");
    stop(&pid_file);
    // With this delay, loading takes half an hour.
    assert_eq!(dir.launch(&["--key-load-delay", "2000000000"]).status.code(), Some(0));
    assert!(send_line(&socket, "GET a\r\n").starts_with("-LOADING"));
    stop(&pid_file);
}

/// As in Redis, the server still starts.
#[test]
fn unwritable_pid_file_is_reported_but_not_fatal() {
    let dir = Directory::new("pid-file");
    let output = dir.launch(&["--pidfile", "/nonexistent/pid"]);
    assert_eq!(output.status.code(), Some(0));
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(stderr, "Can't write to 'pidfile': No such file or directory\n");
    send_line(&dir.0.join("s.sock"), "PING\r\n");
    let mut stream = UnixStream::connect(dir.0.join("s.sock")).unwrap();
    stream.write_all(b"SHUTDOWN NOSAVE\r\n").unwrap();
    // The connection is closed when the server stops.
    let _ = stream.read_to_end(&mut Vec::new());
}
