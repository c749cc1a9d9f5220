//! Resources for connections: the limit of open files, whose soft value is often lower than `maxclients`, and
//! TCP keepalive.

use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use anyhow::Result;
use tanist_client::Client;
use tanist_local::{Directory, Server, TIMEOUT, within};

use super::{PROGRAM, start, start_with};

/// Values in `/proc/net/tcp`.
const ESTABLISHED: &str = "01";
const RETRANSMISSION_TIMER: &str = "01";
const KEEPALIVE_TIMER: &str = "02";

/// Returns the type of the timer that runs for the sentinel's end of this connection, and its remaining time
/// in hundredths of a second. `None` if the connection is not in the table, which can change while it is
/// read.
fn timer(client: &TcpStream) -> io::Result<Option<(String, u64)>> {
    let table = fs::read_to_string("/proc/net/tcp")?;
    let (local, remote) = (client.peer_addr()?.port(), client.local_addr()?.port());
    let ports = [format!(":{local:04X}"), format!(":{remote:04X}")];
    let mut connections = table.lines().map(|line| line.split_ascii_whitespace().collect::<Vec<_>>());
    let accepted = connections.find(|f| {
        f.len() > 5 && f[1].ends_with(&ports[0]) && f[2].ends_with(&ports[1]) && f[3] == ESTABLISHED
    });
    let Some((kind, remaining)) = accepted.and_then(|f| f[5].split_once(':')) else { return Ok(None) };
    Ok(Some((kind.to_owned(), u64::from_str_radix(remaining, 16).map_err(io::Error::other)?)))
}

/// Connects and gets a reply to `PING`.
fn ping(sentinel: &Server) -> Result<Client> {
    let mut client = sentinel.connect()?;
    assert_eq!(client.call_line("PING")?, "PONG");
    Ok(client)
}

#[test]
fn tcp_keepalive_is_applied() -> Result<()> {
    let sentinel = start("tcp-keepalive 40")?;
    let client = ping(&sentinel)?.handle()?;
    // The retransmission timer runs until the reply is acknowledged.
    let (kind, remaining) = loop {
        match timer(&client)? {
            Some((kind, remaining)) if kind != RETRANSMISSION_TIMER => break (kind, remaining),
            _ => std::thread::sleep(Duration::from_millis(20)),
        }
    };
    assert_eq!(kind, KEEPALIVE_TIMER);
    assert!(remaining <= 4000, "{remaining}");
    Ok(())
}

#[test]
fn soft_limit_below_maxclients_is_raised() -> Result<()> {
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -Sn 40 && exec \"$0\" \"$1\"", PROGRAM]);
    let sentinel = start_with(command, Directory::new("open-files")?, "maxclients 100")?;
    // The connection that waited for the start may still be open.
    let mut clients = Vec::new();
    while clients.len() < 99 {
        clients.push(ping(&sentinel)?);
    }
    within(TIMEOUT, "all are connected", || Ok(sentinel.info("all", "connected_clients")? == "100"))?;
    // The connection that asked for their number may still be open.
    within(TIMEOUT, "the last client is served", || Ok(sentinel.call("PING")? == "PONG"))
}
