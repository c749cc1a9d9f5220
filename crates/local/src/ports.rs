//! Checks and finds free ports.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, bail};
use tanist_admin::suggest::command;
use tokio::net::TcpSocket;

use crate::group::ownership::group_at;

/// Whether `port` on the loopback address is in use.
pub fn in_use(port: u16) -> bool {
    is_taken(&local(port))
}

/// Returns this port at the loopback address.
pub fn local(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

fn is_taken(address: &SocketAddr) -> bool {
    probe(address).is_err()
}

/// Binds a socket to the address without listening, which fails only if another socket listens there.
///
/// A process that another thread is starting inherits the socket until it runs its program. If the socket listened, it
/// would keep the port taken for that time.
fn probe(address: &SocketAddr) -> io::Result<TcpSocket> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(*address)?;
    Ok(socket)
}

/// Number of checks before a port counts as in use, and the time between them. A process that is ending may still
/// listen briefly.
const CHECKS: (u32, Duration) = (10, Duration::from_millis(20));

/// Fails if any of these addresses is in use, and names them.
pub fn require_free(addresses: impl IntoIterator<Item = SocketAddr>) -> Result<()> {
    match in_use_of(addresses.into_iter().collect()) {
        Some(taken) => {
            bail!(
                "{taken}; nothing was started. Choose other ports with --port and --sentinel-port, or in the file of \
                   --topology"
            )
        }
        None => Ok(()),
    }
}

/// Like [`require_free`], for an existing group, which cannot change its ports.
pub fn require_free_for(dir: &Path, addresses: &[SocketAddr]) -> Result<()> {
    let Some(taken) = in_use_of(addresses.to_vec()) else { return Ok(()) };
    match addresses.iter().find_map(|address| group_at(address.port())) {
        Some(other) => bail!(
            "{taken} by the group in {}; nothing was started. A group keeps its ports, and a copy of it has the same \
             ones, so only one of them can run: `{}` stops the other",
            other.display(),
            command("down", &other)
        ),
        None => bail!(
            "{taken} by another program; nothing was started. The group in {} keeps its ports: stop that program first",
            dir.display()
        ),
    }
}

/// Describes which of these addresses are in use; `None` if all are free.
fn in_use_of(mut taken: Vec<SocketAddr>) -> Option<String> {
    for check in 0..CHECKS.0 {
        if check > 0 {
            sleep(CHECKS.1);
        }
        taken.retain(is_taken);
        if taken.is_empty() {
            return None;
        }
    }
    let verb = if taken.len() == 1 { "is" } else { "are" };
    let mut by_ip: BTreeMap<IpAddr, Vec<String>> = BTreeMap::new();
    for address in taken {
        by_ip.entry(address.ip()).or_default().push(address.port().to_string());
    }
    let text = |(ip, ports): (IpAddr, Vec<String>)| {
        let noun = if ports.len() == 1 { "port" } else { "ports" };
        format!("{noun} {} on {ip}", ports.join(", "))
    };
    let places: Vec<String> = by_ip.into_iter().map(text).collect();
    Some(format!("{} {verb} in use", places.join(" and ")))
}

/// Returns the first of `count` free consecutive ports; different ones at each call if possible.
///
/// They are below the kernel's range for outgoing connections, so that no client gets the port of a killed node.
pub fn free_block(count: u16) -> Result<u16> {
    const LOW: u16 = 22_000;
    const HIGH: u16 = 32_000;
    const SPAN: u16 = HIGH - LOW;
    // Returned ports are free until the caller listens on them, so the next call continues after them.
    static NEXT: Mutex<Option<u16>> = Mutex::new(None);
    if count == 0 || count > SPAN {
        bail!("there are no {count} ports in a row between {LOW} and {HIGH}; choose some with --port");
    }
    let mut next = NEXT.lock().unwrap_or_else(PoisonError::into_inner);
    // Start at a different port in each process, so that parallel drills rarely choose the same ones.
    let start = next.unwrap_or((std::process::id() % u32::from(SPAN / 16)) as u16 * 16);
    for i in 0..SPAN {
        let base = LOW + (start + i) % SPAN;
        if base <= HIGH - count && (base..base + count).all(|p| !in_use(p)) {
            *next = Some((base - LOW + count) % SPAN);
            return Ok(base);
        }
    }
    bail!("no {count} free ports in a row between {LOW} and {HIGH}")
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn port_in_use_is_named() {
        // Below the kernel's range, and outside of the range of the other tests.
        let held = (21_000..22_000).find_map(|p| TcpListener::bind((Ipv4Addr::LOCALHOST, p)).ok()).unwrap();
        let port = held.local_addr().unwrap().port();
        let message = require_free([local(port)]).unwrap_err().to_string();
        assert!(message.starts_with(&format!("port {port} on 127.0.0.1 is in use")), "{message}");
        assert!(require_free([SocketAddr::from(([127, 0, 0, 9], port))]).is_ok(), "another address");
        drop(held);
        // A process that another test is starting inherits the socket until it runs its program.
        let free = (0..5_000).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(1));
            require_free([local(port)]).is_ok()
        });
        assert!(free, "port {port} stays taken");
    }

    #[test]
    fn concurrent_checks_do_not_fail() {
        // Outside of the range of the other tests.
        let ports: Vec<u16> = (20_000..21_000).filter(|p| !in_use(*p)).take(6).collect();
        let check = || (0..200).for_each(|_| require_free(ports.iter().copied().map(local)).unwrap());
        std::thread::scope(|scope| {
            scope.spawn(check);
            scope.spawn(check);
        });
    }

    #[test]
    fn invalid_block_sizes_are_rejected() {
        for count in [0, 10_001, u16::MAX] {
            assert!(
                free_block(count).unwrap_err().to_string().contains("choose some with --port"),
                "{count}"
            );
        }
    }

    #[test]
    fn concurrent_calls_return_different_blocks() {
        let looking = [(); 2].map(|()| std::thread::spawn(|| free_block(6).unwrap()));
        let [one, other] = looking.map(|thread| thread.join().unwrap());
        assert!(one.abs_diff(other) >= 6, "{one} and {other}");
    }

    #[test]
    fn check_does_not_take_the_port() {
        let address = local(free_block(1).unwrap());
        let _inherited = probe(&address).unwrap();
        assert!(!is_taken(&address));
        let _server = TcpListener::bind(address).unwrap();
        assert!(is_taken(&address));
    }

    #[test]
    fn block_is_free_and_in_range() {
        let base = free_block(6).unwrap();
        assert!((22_000..32_000).contains(&base));
        assert!((base..base + 6).all(|p| TcpListener::bind((Ipv4Addr::LOCALHOST, p)).is_ok()));
    }
}
