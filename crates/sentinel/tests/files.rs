//! Configuration files as they are mounted and written in practice, and sentinels in the background.

mod process;

use process::{PROGRAM, Sentinel};
use std::fs::{self, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::process::{Command, Stdio};

const MONITOR: &str = "sentinel monitor m 127.0.0.1 1 2\n";
const LEADER: &str = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb";

fn vote(epoch: u32) -> String {
    format!("SENTINEL IS-MASTER-DOWN-BY-ADDR 127.0.0.1 1 {epoch} {LEADER}")
}

#[test]
fn rewrite_keeps_permissions_links_and_bytes() -> io::Result<()> {
    let dir = Sentinel::dir("kept");
    fs::create_dir_all(&dir)?;
    let (link, file) = (dir.join("sentinel.conf"), dir.join("real.conf"));
    fs::write(&file, "")?;
    fs::set_permissions(&file, Permissions::from_mode(0o640))?;
    symlink("real.conf", &link)?;
    let lines = b"# caf\xe9\nsentinel monitor m 127.0.0.1 1 2\nsentinel auth-pass m caf\xe9";
    let sentinel = Sentinel::start_ready("kept", lines, || Command::new(PROGRAM))?;
    assert_eq!(sentinel.ask("SENTINEL SET m quorum 3")?, "+OK\r\n");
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
fn file_that_cannot_be_replaced_is_written_in_place() -> io::Result<()> {
    let dir = Sentinel::dir("in-place");
    fs::create_dir_all(&dir)?;
    let file = dir.join("x".repeat(255));
    symlink(&file, dir.join("sentinel.conf"))?;
    let sentinel = Sentinel::start_ready("in-place", MONITOR, || Command::new(PROGRAM))?;
    assert_eq!(sentinel.ask(&vote(7))?, format!("*3\r\n:0\r\n$40\r\n{LEADER}\r\n:7\r\n"));
    assert!(fs::read_to_string(&file)?.contains("\nsentinel leader-epoch m 7\n"));
    assert_eq!(sentinel.ask("SENTINEL FLUSHCONFIG")?, "+OK\r\n");
    Ok(())
}

/// A pipe cannot be rewritten, not even by root.
#[test]
fn unwritable_file_is_logged_and_fails_changes() -> io::Result<()> {
    let start = || {
        let mut command = Command::new(PROGRAM);
        command.arg("/dev/stdin").stdin(Stdio::piped());
        command
    };
    let log = Sentinel::dir("unwritable").join("log");
    let lines = format!("{MONITOR}logfile {}", log.display());
    let sentinel = Sentinel::start_ready("unwritable", lines, start)?;
    assert!(fs::read_to_string(log)?.contains("Votes are kept in memory"));
    let refused = "-ERR Failed to save config file. Check server logs.\r\n";
    assert_eq!(sentinel.ask("SENTINEL FLUSHCONFIG")?, refused);
    assert_eq!(sentinel.ask("SENTINEL SET m quorum 3")?, refused);
    assert_eq!(sentinel.ask(&vote(1))?, "*3\r\n:0\r\n$1\r\n*\r\n:0\r\n", "it abstains after its start");
    assert!(fs::symlink_metadata("/dev/stdin")?.is_symlink());
    Ok(())
}

#[test]
fn daemon_launcher_reports_startup_errors() -> io::Result<()> {
    let dir = Sentinel::dir("daemon");
    fs::create_dir_all(&dir)?;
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
    let mut stream = std::net::TcpStream::connect(("127.0.0.1", port))?;
    stream.write_all(b"SHUTDOWN\r\n")?;
    assert!(pid.trim().parse::<u32>().is_ok());
    while pid_file.exists() {
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    fs::remove_dir_all(dir)
}

#[test]
fn setting_adds_no_line_to_info() -> io::Result<()> {
    let lines = format!("{MONITOR}availability-zone \"a\\r\\nrole:master\"\n");
    let sentinel = Sentinel::start_ready("zone", lines.as_bytes(), || Command::new(PROGRAM))?;
    let info = sentinel.ask("INFO server")?;
    assert!(info.contains("\r\navailability_zone:a  role:master\r\n"), "{info}");
    Ok(())
}

#[test]
fn hello_checks_only_its_last_login() -> io::Result<()> {
    let lines = format!("{MONITOR}user app on >new +@all\n");
    let sentinel = Sentinel::start_ready("hello", lines.as_bytes(), || Command::new(PROGRAM))?;
    assert!(sentinel.ask("HELLO 2 AUTH app old AUTH app new")?.starts_with('*'));
    assert!(sentinel.ask("HELLO 2 AUTH app new AUTH app old")?.starts_with("-WRONGPASS"));
    Ok(())
}
