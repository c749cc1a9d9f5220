//! Configuration files as they are mounted and written in practice, and sentinels in the background.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::process::{Command, Stdio};

use anyhow::Result;
use tanist_client::{Client, Value};
use tanist_local::{Directory, Server, TIMEOUT, ports, within};

use super::{PROGRAM, start, start_with};

const MONITOR: &str = "sentinel monitor m 127.0.0.1 1 2\n";
const LEADER: &str = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";

fn vote(sentinel: &Server, epoch: &str) -> Result<Value> {
    Ok(sentinel.connect()?.call(&["SENTINEL", "IS-MASTER-DOWN-BY-ADDR", "127.0.0.1", "1", epoch, LEADER])?)
}

fn granted(leader: &str, epoch: i64) -> Value {
    Value::Array(vec![Value::Int(0), Value::Bulk(leader.into()), Value::Int(epoch)])
}

#[test]
fn rewrite_keeps_permissions_links_and_bytes() -> Result<()> {
    let dir = Directory::new("kept")?;
    let (link, file) = (dir.join("sentinel.conf"), dir.join("real.conf"));
    fs::write(&file, "")?;
    fs::set_permissions(&file, Permissions::from_mode(0o640))?;
    symlink("real.conf", &link)?;
    let lines =
        b"# caf\xe9\nsentinel monitor m 127.0.0.1 1 2\nsentinel auth-pass m caf\xe9\nprotected-mode no";
    let sentinel = start_with(Command::new(PROGRAM), dir, lines)?;
    assert_eq!(sentinel.call("SENTINEL SET m quorum 3")?, "OK");
    let text = fs::read(&file)?;
    let has = |part: &[u8]| text.windows(part.len()).any(|bytes| bytes == part);
    assert!(has(b"\n# caf\xe9\nsentinel monitor m 127.0.0.1 1 3\nsentinel auth-pass m caf\xe9\n"));
    assert!(has(b"\nsentinel myid "));
    assert!(link.is_symlink());
    assert_eq!(fs::metadata(&file)?.mode() & 0o777, 0o640);
    Ok(())
}

/// Like a file that is mounted alone, or whose directory belongs to root: no temporary file can be created
/// next to one with the longest possible name, not even by root.
#[test]
fn file_that_cannot_be_replaced_is_written_in_place() -> Result<()> {
    let dir = Directory::new("in-place")?;
    let file = dir.join("x".repeat(255));
    symlink(&file, dir.join("sentinel.conf"))?;
    let sentinel = start_with(Command::new(PROGRAM), dir, MONITOR)?;
    assert_eq!(vote(&sentinel, "7")?, granted(LEADER, 7));
    assert!(fs::read_to_string(&file)?.contains("\nsentinel leader-epoch m 7\n"));
    assert_eq!(sentinel.call("SENTINEL FLUSHCONFIG")?, "OK");
    Ok(())
}

/// A pipe cannot be rewritten, not even by root.
#[test]
fn unwritable_file_is_logged_and_fails_changes() -> Result<()> {
    // The shell passes the file through a pipe, and becomes the sentinel.
    let mut command = Command::new("bash");
    command.args(["-c", "exec \"$0\" /dev/stdin < <(cat \"$1\")", PROGRAM]);
    let sentinel = start_with(command, Directory::new("unwritable")?, MONITOR)?;
    assert!(sentinel.process.log().contains("Votes are kept in memory"));
    let refused = "ERR Failed to save config file. Check server logs.";
    assert_eq!(sentinel.call("SENTINEL FLUSHCONFIG")?, refused);
    assert_eq!(sentinel.call("SENTINEL SET m quorum 3")?, refused);
    assert_eq!(vote(&sentinel, "1")?, granted("*", 0), "it abstains after its start");
    assert!(fs::symlink_metadata("/dev/stdin")?.is_symlink());
    Ok(())
}

#[test]
fn daemon_launcher_reports_startup_errors() -> Result<()> {
    let dir = Directory::new("daemon")?;
    let (file, pid_file) = (dir.join("sentinel.conf"), dir.join("pid"));
    let taken = std::net::TcpListener::bind("127.0.0.1:0")?;
    let port = taken.local_addr()?.port();
    let text = format!("port {port}\nbind 127.0.0.1\ndaemonize yes\npidfile {}\n", pid_file.display());
    for (more, reason) in [
        ("logfile /nonexistent/log", "Can't write to 'logfile': No such file or directory"),
        ("", "Address already in use"),
    ] {
        fs::write(&file, format!("{text}{more}\n"))?;
        let output = Command::new(PROGRAM).arg(&file).stdin(Stdio::null()).output()?;
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.code() == Some(1) && stderr.contains(reason), "{output:?}");
    }
    drop(taken);
    let output = Command::new(PROGRAM).arg(&file).stdin(Stdio::null()).output()?;
    assert_eq!((output.status.code(), output.stderr.as_slice()), (Some(0), &b""[..]));
    let pid = fs::read_to_string(&pid_file)?;
    assert!(pid.trim().parse::<u32>().is_ok());
    let _ = Client::connect(ports::local(port), TIMEOUT)?.call_line("SHUTDOWN");
    within(TIMEOUT, "the pid file is removed", || Ok(!pid_file.exists()))
}

#[test]
fn setting_adds_no_line_to_info() -> Result<()> {
    let lines = format!("{MONITOR}availability-zone \"a\\r\\nrole:master\"\n");
    let sentinel = start(lines)?;
    let info = sentinel.call("INFO server")?;
    assert!(info.contains("\r\navailability_zone:a  role:master\r\n"), "{info}");
    Ok(())
}

#[test]
fn hello_checks_only_its_last_login() -> Result<()> {
    let lines = format!("{MONITOR}user app on >new +@all\n");
    let sentinel = start(lines)?;
    assert!(sentinel.call("HELLO 2 AUTH app old AUTH app new")?.starts_with("server "));
    assert!(sentinel.call("HELLO 2 AUTH app new AUTH app old")?.starts_with("WRONGPASS"));
    Ok(())
}
