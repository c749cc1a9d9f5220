//! The program under a supervisor: systemd waits for the notification that a service of `Type=notify` is
//! ready, upstart until the process stops itself.

use std::io;
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use tanist_local::process::Signal;
use tanist_local::{Directory, Server, TIMEOUT, within};

use super::{PROGRAM, configure, start_with};

/// Returns the command with only this variable of those that supervisors set.
fn under(variable: &str, value: &Path) -> Command {
    let mut command = Command::new(PROGRAM);
    command.env_remove("NOTIFY_SOCKET").env_remove("UPSTART_JOB").env(variable, value);
    command
}

/// Starts a sentinel with the socket of a supervisor, and returns both.
fn start_notifying(lines: &str) -> Result<(Server, UnixDatagram)> {
    let dir = Directory::new("supervised")?;
    let path = dir.join("notify");
    let socket = UnixDatagram::bind(&path)?;
    Ok((start_with(under("NOTIFY_SOCKET", &path), dir, lines)?, socket))
}

#[test]
fn systemd_is_notified_of_start_and_stop() -> Result<()> {
    let (sentinel, socket) = start_notifying("supervised systemd")?;
    socket.set_read_timeout(Some(TIMEOUT))?;
    let mut buf = [0; 200];
    let mut receive = || socket.recv(&mut buf).map(|n| String::from_utf8_lossy(&buf[..n]).into_owned());
    let ready = receive()?;
    assert!(ready.contains("READY=1"), "{ready}");
    assert_eq!(sentinel.info("all", "process_supervised")?, "systemd");
    assert!(sentinel.process.signal(Signal::TERM));
    assert_eq!(receive()?, "STOPPING=1\n");
    Ok(())
}

#[test]
fn process_stops_itself_for_upstart() -> Result<()> {
    let (mut command, dir) = (under("UPSTART_JOB", Path::new("tanist")), Directory::new("upstart")?);
    let port = configure(&mut command, &dir, "supervised auto")?;
    let sentinel = Server::spawn(command, port, dir)?;
    // The process state `T` means stopped.
    let stat = format!("/proc/{}/stat", sentinel.process.pid());
    within(TIMEOUT, "it has stopped", || Ok(std::fs::read_to_string(&stat)?.contains(") T ")))?;
    assert!(sentinel.process.signal(Signal::CONT));
    assert_eq!(sentinel.info("all", "process_supervised")?, "upstart");
    Ok(())
}

#[test]
fn supervised_no_sends_no_notification() -> Result<()> {
    let (sentinel, socket) = start_notifying("supervised no")?;
    socket.set_nonblocking(true)?;
    assert_eq!(sentinel.info("all", "process_supervised")?, "no");
    assert_eq!(socket.recv(&mut [0; 10]).map_err(|e| e.kind()), Err(io::ErrorKind::WouldBlock));
    Ok(())
}
