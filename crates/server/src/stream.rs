//! New connections of clients, and their addresses.

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::task::Context;
use tanist_node::Peer;
use tanist_runtime::stream::Stream;
use tanist_runtime::tls::Tls;
use tokio::net::{TcpStream, UnixStream};

/// An accepted socket that is passed to its I/O thread.
#[derive(Debug)]
pub(crate) enum Arrival {
    /// With TLS if the client connected to that port.
    Tcp(std::net::TcpStream, SocketAddr, Option<Arc<Tls>>),
    Unix(std::os::unix::net::UnixStream, String),
}

impl Arrival {
    /// Registers the socket with this thread's runtime. Returns it with its addresses.
    pub(crate) fn register(self) -> io::Result<(Stream, Peer)> {
        match self {
            Arrival::Tcp(stream, addr, tls) => {
                let (laddr, fd) = (stream.local_addr()?, stream.as_raw_fd());
                let local = tanist_runtime::tcp::is_local(Some(addr.ip()));
                let peer =
                    Peer { addr: format_addr(addr), laddr: format_addr(laddr), unix: false, local, fd };
                let stream = TcpStream::from_std(stream)?;
                let stream = match tls {
                    Some(tls) => Stream::accept_tls(stream, &tls),
                    None => Stream::Tcp(stream),
                };
                Ok((stream, peer))
            }
            Arrival::Unix(stream, path) => {
                stream.set_nonblocking(true)?;
                let (addr, fd) = (format!("{path}:0"), stream.as_raw_fd());
                let peer = Peer { addr: addr.clone(), laddr: addr, unix: true, local: true, fd };
                Ok((Stream::Unix(UnixStream::from_std(stream)?), peer))
            }
        }
    }
}

/// Formats an address as Redis does: IPv4-mapped IPv6 as IPv4.
pub(crate) fn format_addr(addr: SocketAddr) -> String {
    SocketAddr::new(addr.ip().to_canonical(), addr.port()).to_string()
}

/// Addresses of a connection that this node has opened.
pub(crate) fn peer(stream: &Stream) -> Peer {
    let Some((addr, laddr)) = stream.addresses() else { return Peer::default() };
    let fd = stream.descriptor().map_or(-1, |socket| socket.as_raw_fd());
    Peer { addr: format_addr(addr), laddr: format_addr(laddr), fd, ..Peer::default() }
}

/// Yields to the thread's other tasks, and polls the sockets before this task runs again.
///
/// A task that only wakes itself runs up to 61 times before the runtime polls any socket, which stalls all other
/// connections.
pub(crate) fn yield_to_io(cx: &mut Context<'_>) {
    // The first poll of `yield_now` defers the waker until the sockets have been polled.
    let _ = std::pin::pin!(tokio::task::yield_now()).poll(cx);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_formatted_like_redis() {
        for (addr, expected) in [
            ("127.0.0.1:80", "127.0.0.1:80"),
            ("[::1]:80", "[::1]:80"),
            ("[::ffff:10.0.0.1]:80", "10.0.0.1:80"),
        ] {
            assert_eq!(format_addr(addr.parse().unwrap()), expected);
        }
    }
}
