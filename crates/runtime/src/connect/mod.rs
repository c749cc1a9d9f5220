//! Opens the TCP connections of all programs.
//!
//! A name can have several addresses, some of which drop all packets. So the attempts overlap, as in RFC 8305: the next one
//! begins after a short delay, and the first connection wins. The address that has worked last comes first.

pub mod blocking;
mod names;

use crate::KernelTimer;
use names::NAMES;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::task::Poll;
use std::time::{Duration, Instant};
use tokio::net::{TcpSocket, TcpStream};

/// Time between the starts of two attempts. A sentinel waits only 200 ms if `down-after-milliseconds` is that short.
const STAGGER: Duration = Duration::from_millis(100);

/// Returns the addresses of a host in the order of the system; at least one. A cancelled lookup continues, and a later call
/// gets its result.
///
/// # Errors
/// If the name has no address.
pub async fn lookup(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = host.parse() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    let mut addresses = NAMES.addresses(host, names::ask_system).await?;
    addresses.iter_mut().for_each(|address| address.set_port(port));
    Ok(addresses)
}

/// Connects to one of the addresses of `host`. `source` is the local address, and excludes those of the other family.
/// `timeout` counts from the start of the last attempt.
///
/// # Errors
/// That of the address that has worked last, because a refusal elsewhere does not show that the server has stopped. Without
/// such an address, a refusal comes before other errors.
pub(crate) async fn open(
    host: &str,
    mut addresses: Vec<SocketAddr>,
    source: Option<IpAddr>,
    timeout: Option<Duration>,
) -> io::Result<TcpStream> {
    addresses.retain(|address| source.is_none_or(|source| source.is_ipv4() == address.is_ipv4()));
    let reached = match addresses[..] {
        [] => {
            let text = "the host has no address of the same family (IPv4 or IPv6) as 'bind-source-addr'";
            return Err(io::Error::other(text));
        }
        [only] if timeout.is_none() => return attempt(only, source).await,
        _ => NAMES.reached(host),
    };
    let stream = race(&in_order(addresses, reached), reached, source, timeout).await?;
    stream.peer_addr().iter().for_each(|peer| NAMES.note_reached(host, peer.ip()));
    Ok(stream)
}

/// Puts the address that was reached first, and lets IPv4 and IPv6 alternate.
fn in_order(mut addresses: Vec<SocketAddr>, reached: Option<IpAddr>) -> Vec<SocketAddr> {
    addresses.sort_by_key(|address| Some(address.ip()) != reached);
    let mut earlier = [0, 0];
    let turn = |address: SocketAddr| {
        let count = &mut earlier[usize::from(address.is_ipv4())];
        *count += 1;
        (*count, address)
    };
    let mut turns: Vec<(usize, SocketAddr)> = addresses.into_iter().map(turn).collect();
    turns.sort_by_key(|(turn, _)| *turn);
    turns.into_iter().map(|(_, address)| address).collect()
}

async fn race(
    addresses: &[SocketAddr],
    reached: Option<IpAddr>,
    source: Option<IpAddr>,
    mut timeout: Option<Duration>,
) -> io::Result<TcpStream> {
    let (timer, start) = (KernelTimer::new()?, Instant::now());
    let (mut waiting, mut running) = (addresses.iter().copied(), Vec::new());
    let mut failures = Vec::new();
    loop {
        if let Some(address) = waiting.next() {
            running.push(Box::pin(async move { (address, attempt(address, source).await) }));
        }
        let has_more = waiting.len() > 0;
        let wait = if has_more { Some(STAGGER) } else { timeout };
        tokio::select! {
            biased;
            ended = next_result(&mut running) => match ended {
                Some((_, Ok(stream))) => return Ok(stream),
                Some((address, Err(error))) => {
                    // A silent address must not hide for long that the server has stopped.
                    if Some(address.ip()) == reached && error.kind() == ErrorKind::ConnectionRefused {
                        timeout = Some(STAGGER + start.elapsed() * 2);
                    }
                    failures.push((address, error));
                }
                None => break,
            },
            _ = timer.after(wait.unwrap_or_default()), if wait.is_some() => if !has_more { break },
        }
    }
    let error_of = |address: &SocketAddr| match failures.iter().position(|(failed, _)| failed == address) {
        Some(at) => (address.ip(), failures.swap_remove(at).1),
        None => (address.ip(), io::Error::new(ErrorKind::TimedOut, "connection timed out")),
    };
    let rank = |(ip, error): &(IpAddr, io::Error)| {
        (Some(*ip) != reached, error.kind() != ErrorKind::ConnectionRefused)
    };
    let error = addresses.iter().map(error_of).min_by_key(rank).map(|(_, error)| error);
    Err(error.unwrap_or_else(|| ErrorKind::AddrNotAvailable.into()))
}

/// Removes the first future that ends, and returns its result; `None` if there is none.
async fn next_result<F: Future>(running: &mut Vec<Pin<Box<F>>>) -> Option<F::Output> {
    std::future::poll_fn(|context| {
        for at in 0..running.len() {
            if let Poll::Ready(result) = running[at].as_mut().poll(context) {
                running.remove(at);
                return Poll::Ready(Some(result));
            }
        }
        if running.is_empty() { Poll::Ready(None) } else { Poll::Pending }
    })
    .await
}

async fn attempt(address: SocketAddr, source: Option<IpAddr>) -> io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    if let Some(source) = source {
        socket.bind((source, 0).into())?;
    }
    let stream = socket.connect(address).await?;
    // A connection to an unused local port can end up connected to itself.
    if stream.local_addr()? == address {
        return Err(io::Error::new(ErrorKind::ConnectionRefused, "connected to itself"));
    }
    Ok(stream)
}

#[cfg(test)]
mod tests {
    use super::*;
    use socket2::{Domain, Socket, Type};
    use std::net::TcpListener;

    /// Returns a socket that has this address, and refuses connections until it listens.
    fn bound(ip: &str) -> (Socket, SocketAddr) {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.bind(&SocketAddr::new(ip.parse().unwrap(), 0).into()).unwrap();
        let address = socket.local_addr().unwrap().as_socket().unwrap();
        (socket, address)
    }

    /// Returns an address that drops connection attempts, because the queue of its listener is full.
    pub(super) fn silent(ip: &str) -> (impl Sized + use<>, SocketAddr) {
        let (socket, address) = bound(ip);
        socket.listen(0).unwrap();
        let queued = std::net::TcpStream::connect(address).unwrap();
        rustix::event::poll(&mut [rustix::event::PollFd::new(&socket, rustix::event::PollFlags::IN)], None)
            .unwrap();
        ((socket, queued), address)
    }

    #[tokio::test]
    async fn silent_and_refusing_addresses_are_passed_over() {
        let ((_first, silent), (_second, refusing)) = (silent("127.0.0.2"), bound("127.0.0.3"));
        let listener = TcpListener::bind("127.0.0.4:0").unwrap();
        let working = listener.local_addr().unwrap();
        let stream = race(&[silent, refusing, working], None, None, None).await.unwrap();
        assert_eq!(stream.peer_addr().unwrap(), working);
    }

    #[tokio::test]
    async fn error_is_that_of_the_address_that_has_worked() {
        let ((_first, silent), (_second, refusing)) = (silent("127.0.0.2"), bound("127.0.0.3"));
        let kind = async |addresses: [SocketAddr; 2], reached: Option<SocketAddr>, timeout| {
            race(&addresses, reached.map(|at| at.ip()), None, timeout).await.unwrap_err().kind()
        };
        assert_eq!(kind([refusing, silent], Some(refusing), None).await, ErrorKind::ConnectionRefused);
        assert_eq!(kind([silent, refusing], Some(silent), Some(STAGGER)).await, ErrorKind::TimedOut);
        assert_eq!(kind([silent, refusing], None, Some(STAGGER)).await, ErrorKind::ConnectionRefused);
    }

    #[test]
    fn families_alternate_after_the_address_that_was_reached() {
        let order = |reached: &str| {
            let all = ["[::1]:1", "[::2]:1", "[::3]:1", "127.0.0.1:1", "127.0.0.2:1"];
            let ordered = in_order(all.map(|text| text.parse().unwrap()).into(), reached.parse().ok());
            ordered.iter().map(|address| address.ip().to_string()).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(order(""), "::1 127.0.0.1 ::2 127.0.0.2 ::3");
        assert_eq!(order("127.0.0.2"), "127.0.0.2 ::1 ::2 127.0.0.1 ::3");
    }
}
