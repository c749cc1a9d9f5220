//! Connects to the node of this host, also if its `bind` lacks 127.0.0.1.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tanist_client::{Account, Client};
use tanist_runtime::connect::blocking::to_address;

/// Time limit of the connection and of each reply.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The state of a listening socket in the kernel's tables.
const LISTEN: &str = "0A";

/// Returns the addresses at which the node on this port may be: 127.0.0.1, unless the port is open only at others. The
/// list is never empty.
pub(crate) fn addresses(port: u16) -> Vec<SocketAddr> {
    let tables =
        ["/proc/net/tcp", "/proc/net/tcp6"].map(|path| std::fs::read_to_string(path).unwrap_or_default());
    choose(&tables.concat(), port).into_iter().map(|ip| (ip, port).into()).collect()
}

fn choose(table: &str, port: u16) -> Vec<IpAddr> {
    let mut all: Vec<IpAddr> =
        table.lines().filter_map(listener).filter(|at| at.port() == port).map(|at| at.ip()).collect();
    if all.is_empty() || all.iter().any(|ip| *ip == Ipv4Addr::LOCALHOST || *ip == Ipv4Addr::UNSPECIFIED) {
        return vec![Ipv4Addr::LOCALHOST.into()];
    }
    all.iter_mut().filter(|ip| ip.is_unspecified()).for_each(|ip| *ip = Ipv6Addr::LOCALHOST.into());
    all.sort();
    all
}

/// Parses a line of the kernel's table, if it describes a listening socket.
fn listener(line: &str) -> Option<SocketAddr> {
    let [_, address, _, LISTEN, ..] = line.split_whitespace().collect::<Vec<_>>()[..] else { return None };
    let (ip, port) = address.split_once(':')?;
    let word = |i: usize| u32::from_str_radix(ip.get(i * 8..i * 8 + 8)?, 16).ok().map(u32::to_ne_bytes);
    let bytes: Vec<u8> = (0..4).map_while(word).flatten().collect();
    let ip = <[u8; 4]>::try_from(&bytes[..])
        .map(IpAddr::from)
        .or(<[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from));
    Some((ip.ok()?.to_canonical(), u16::from_str_radix(port, 16).ok()?).into())
}

/// Connects to an address of this host from the loopback address, which a node in protected mode accepts.
pub fn connect(address: SocketAddr) -> io::Result<Client> {
    if address.ip().is_loopback() {
        return Client::connect(address, TIMEOUT);
    }
    let source = if address.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() };
    Client::over(to_address(address, Some(source), TIMEOUT)?, TIMEOUT)
}

/// Connects to the node at this address of this host, and logs in.
pub(crate) fn log_in(address: SocketAddr, account: &Account) -> Result<Client> {
    let mut client = match connect(address) {
        Err(e) if e.kind() == ErrorKind::ConnectionRefused => {
            return Err(e).context(format!(
                "nothing listens on port {} of this host; --port names another one",
                address.port()
            ));
        }
        client => client?,
    };
    account.log_in(&mut client)?;
    Ok(client)
}

/// Returns whether an error shows that no process listens. Any other error may come from one that is busy or changes its role.
#[must_use]
pub fn is_gone(error: &anyhow::Error) -> bool {
    let is_refused = |cause: &io::Error| cause.kind() == ErrorKind::ConnectionRefused;
    error.chain().filter_map(|cause| cause.downcast_ref()).any(is_refused)
}

/// Finds the node on this port and logs in. Returns its address too. Fails if several nodes share the port.
pub fn find(port: u16, account: &Account) -> Result<(SocketAddr, Client)> {
    // The certificate need not name all addresses of the node.
    let mut results = addresses(port).into_iter().map(|at| log_in(at, account).map(|client| (at, client)));
    let mut found = results.next().context("the node has no address")?;
    for other in results {
        match (&mut found, other) {
            (Ok((first, client)), Ok((second, mut other))) => {
                if client.process()?.run_id != other.process()?.run_id {
                    bail!(
                        "{first} and {second} are different nodes. Add 127.0.0.1 to the `bind` of the one that is meant"
                    );
                }
            }
            (Err(_), other @ Ok(_)) => found = other,
            (_, Err(_)) => {}
        }
    }
    let (address, mut client) = found?;
    if client.process().is_ok_and(|process| process.is_sentinel) {
        bail!("port {port} is that of a sentinel; give the port of the node");
    }
    Ok((address, client))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn loopback_address_is_used_unless_the_port_is_open_only_at_another() {
        let listener = TcpListener::bind("127.0.0.2:0").unwrap();
        let own = listener.local_addr().unwrap();
        let line =
            |ip: [u8; 4], state| format!("0: {:08X}:18EB 00000000:0000 {state} 0\n", u32::from_ne_bytes(ip));
        let chosen = |lines: &[String]| choose(&lines.concat(), 6379)[0].to_string();
        assert_eq!(chosen(&[line([10, 0, 0, 1], LISTEN)]), "10.0.0.1");
        assert_eq!(chosen(&[line([10, 0, 0, 1], LISTEN), line([127, 0, 0, 1], LISTEN)]), "127.0.0.1");
        assert_eq!(chosen(&[line([0; 4], LISTEN)]), "127.0.0.1");
        assert_eq!(chosen(&[line([10, 0, 0, 1], "01")]), "127.0.0.1", "a connection");
        assert_eq!(chosen(&[format!("0: {:032}:18EB 0:0 0A 0", 0)]), "::1");
        assert_eq!(addresses(own.port()), [own]);
    }
}
