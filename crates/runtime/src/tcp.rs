//! Options of TCP connections.

use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::time::Duration;

/// Linux rejects longer times, and an invalid setting should not fail the connection.
const MAX_KEEPALIVE: Duration = Duration::from_secs(32767);

/// Sets the options of all connections: `TCP_NODELAY` and keepalive.
///
/// `keepalive` is the idle time before the first probe; three more follow at a third of it. Zero disables
/// keepalive, times that are too long are reduced to the maximum.
///
/// # Errors
/// If the peer has disconnected.
pub fn configure(socket: &impl AsFd, keepalive: Duration) -> io::Result<()> {
    let socket = SockRef::from(socket);
    if keepalive.is_zero() {
        socket.set_keepalive(false)?;
    } else {
        let keepalive = keepalive.min(MAX_KEEPALIVE);
        let interval = (keepalive / 3).max(Duration::from_secs(1));
        socket.set_tcp_keepalive(
            &TcpKeepalive::new().with_time(keepalive).with_interval(interval).with_retries(3),
        )?;
    }
    // Last, so that a connection that inherits this option has the others too.
    socket.set_tcp_nodelay(true)
}

/// Lets a socket accept no more output while it has this many bytes that have not left.
///
/// # Errors
/// If it is no TCP socket.
pub fn limit_unsent(socket: &impl AsFd, bytes: u32) -> io::Result<()> {
    SockRef::from(socket).set_tcp_notsent_lowat(bytes)
}

/// Ends a connection whose peer accepts no output for this long. Without it, the kernel tries for a quarter of an hour.
///
/// # Errors
/// If it is no TCP socket.
pub fn limit_silence(socket: &impl AsFd, timeout: Duration) -> io::Result<()> {
    SockRef::from(socket).set_tcp_user_timeout(Some(timeout))
}

/// A listener whose connections inherit their options from it, which saves five system calls for each.
#[derive(Debug)]
pub struct Acceptor {
    listener: TcpListener,
    keepalive: Duration,
}

impl Acceptor {
    /// Sets the options of [`configure`] on the listener.
    ///
    /// # Errors
    /// If the kernel refuses one.
    pub fn new(listener: TcpListener, keepalive: Duration) -> io::Result<Acceptor> {
        configure(&listener, keepalive)?;
        Ok(Acceptor { listener, keepalive })
    }

    /// Returns the next connection, which does not block and has the options of [`configure`], and the address of its peer.
    ///
    /// # Errors
    /// Those of `accept`.
    pub fn accept(&self, keepalive: Duration) -> io::Result<(TcpStream, SocketAddr)> {
        let (socket, peer) =
            SockRef::from(&self.listener).accept4(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC)?;
        // The client may have connected before the listener had the options.
        if keepalive != self.keepalive || !socket.tcp_nodelay().unwrap_or(false) {
            configure(&socket, keepalive).map_err(|_| io::ErrorKind::ConnectionAborted)?;
        }
        Ok((socket.into(), peer.as_socket().ok_or(io::ErrorKind::ConnectionAborted)?))
    }
}

impl AsRawFd for Acceptor {
    fn as_raw_fd(&self) -> RawFd {
        self.listener.as_raw_fd()
    }
}

/// Whether the peer is on this host, for protected mode: a loopback address or a unix socket.
#[must_use]
pub fn is_local(peer: Option<std::net::IpAddr>) -> bool {
    peer.is_none_or(|ip| ip.to_canonical().is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_and_unix_peers_are_local() {
        for (text, local) in [
            ("127.0.0.1", true),
            ("127.8.8.8", true),
            ("::1", true),
            ("::ffff:127.0.0.1", true),
            ("10.0.0.1", false),
            ("::ffff:10.0.0.1", false),
            ("fe80::1", false),
        ] {
            assert_eq!(is_local(Some(text.parse().unwrap())), local, "{text}");
        }
        assert!(is_local(None));
    }

    #[test]
    fn accepted_connections_have_the_current_options() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addr = listener.local_addr().unwrap();
        // The first one inherits nothing.
        let mut clients = vec![TcpStream::connect(addr).unwrap()];
        let acceptor = Acceptor::new(listener, Duration::from_secs(300)).unwrap();
        for seconds in [300, 300, 60, 0] {
            clients.push(TcpStream::connect(addr).unwrap());
            let (stream, _) = acceptor.accept(Duration::from_secs(seconds)).unwrap();
            let socket = SockRef::from(&stream);
            assert!(socket.tcp_nodelay().unwrap() && socket.nonblocking().unwrap());
            let time = socket.keepalive().unwrap().then(|| socket.tcp_keepalive_time().unwrap());
            assert_eq!(time.unwrap_or_default().as_secs(), seconds);
        }
    }

    #[test]
    fn nodelay_and_keepalive_are_set() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let stream = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        configure(&stream, Duration::from_secs(300)).unwrap();
        let socket = SockRef::from(&stream);
        assert!(socket.tcp_nodelay().unwrap());
        assert_eq!(socket.tcp_keepalive_time().unwrap(), Duration::from_secs(300));
        assert_eq!(socket.tcp_keepalive_interval().unwrap(), Duration::from_secs(100));
        configure(&stream, Duration::from_secs(i32::MAX as u64)).unwrap();
        assert_eq!(socket.tcp_keepalive_time().unwrap(), MAX_KEEPALIVE);
    }
}
