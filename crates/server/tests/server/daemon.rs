//! `daemonize yes`: output, exit status and timing of the launcher.

use std::fs;
use std::path::Path;
use std::process::Output;

use tanist_local::process::{Identity, Signal};
use tanist_local::wait_until;

use super::{Session, directory, path, run};

/// Starts a daemon in this directory that listens on a unix socket. `extra_args` can override the arguments.
fn launch(dir: &Path, extra_args: &[&str]) -> Output {
    let (socket, pid_file) = (dir.join("s.sock"), dir.join("pid"));
    let mut args = vec!["--daemonize", "yes", "--port", "0", "--unixsocket", path(&socket)];
    args.extend(["--dir", path(dir), "--pidfile", path(&pid_file), "--logfile", "log", "--save", ""]);
    args.extend(extra_args);
    run(&args)
}

/// Stops the daemon with this pid file.
fn stop(pid_file: &Path) {
    let pid: i32 = fs::read_to_string(pid_file).unwrap().trim().parse().unwrap();
    assert!(Identity::of(pid).unwrap().signal(Signal::TERM));
    wait_until("a clean shutdown removes the pid file", || !pid_file.exists());
}

#[test]
fn launcher_exits_when_the_daemon_is_ready() {
    let dir = directory("ready");
    let output = launch(&dir, &[]);
    assert_eq!((output.status.code(), output.stderr.as_slice()), (Some(0), &b""[..]));
    assert_eq!(Session::open(&dir).command("PING"), "PONG");
    stop(&dir.join("pid"));
}

#[test]
fn launcher_reports_why_the_daemon_failed() {
    let dir = directory("fails");
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    fs::write(dir.join("bad.acl"), "user eve on +nonsense\n").unwrap();
    fs::write(dir.join("bad.rdb"), "REDIS0011 and no more").unwrap();
    fs::create_dir(dir.join("tanist-0.state")).unwrap();
    for (args, reason) in [
        (&["--logfile", "/nonexistent/log"][..], "Can't write to 'logfile': No such file or directory"),
        (&["--bind", "127.0.0.1", "--port", &port], "Address already in use"),
        (&["--aclfile", "bad.acl"], "Error in applying operation '+nonsense'"),
        (&[], "the state file"),
    ] {
        let output = launch(&dir, args);
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.code() == Some(1) && stderr.contains(reason), "{args:?}: {output:?}");
    }
    fs::remove_dir(dir.join("tanist-0.state")).unwrap();
    let output = launch(&dir, &["--dbfilename", "bad.rdb"]);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.code() == Some(1) && stderr.contains("Can't load the snapshot"), "{output:?}");
}

/// Init scripts do not wait for large files.
#[test]
fn launcher_exits_while_a_large_file_loads() {
    let dir = directory("loads");
    let pid_file = dir.join("pid");
    assert_eq!(launch(&dir, &[]).status.code(), Some(0));
    Session::open(&dir).command("SET a 1");
    assert_eq!(Session::open(&dir).command("SAVE"), "OK");
    stop(&pid_file);
    // With this delay, loading takes half an hour.
    assert_eq!(launch(&dir, &["--key-load-delay", "2000000000"]).status.code(), Some(0));
    assert!(Session::open(&dir).command("GET a").starts_with("LOADING"));
    stop(&pid_file);
}

/// As in Redis, the server still starts.
#[test]
fn unwritable_pid_file_is_reported_but_not_fatal() {
    let dir = directory("pid-file");
    let output = launch(&dir, &["--pidfile", "/nonexistent/pid"]);
    assert_eq!(output.status.code(), Some(0));
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(stderr, "Can't write to 'pidfile': No such file or directory\n");
    Session::open(&dir).command("PING");
    // The connection is closed when the server stops.
    assert!(Session::open(&dir).0.call_line("SHUTDOWN NOSAVE").is_err());
}
