//! Listening sockets: TCP addresses, some of them optional, and a unix socket.
//!
//! The sockets are created before the runtime starts. They are non-blocking standard library sockets.

pub use tanist_durable::describe;

use rustix::io::Errno;
use socket2::{Domain, Protocol, SockAddr, SockRef, Socket, Type};
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, ToSocketAddrs};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::path::Path;
use tanist_config::ServerConfig;
use tanist_text::lossless;

/// A listening socket could not be opened. The text matches the log of Redis and Valkey.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// A TCP address.
    #[error("Can't listen on {address}:{port}: {why}")]
    Tcp {
        /// The address as configured, without the leading `-`.
        address: String,
        /// The port.
        port: u16,
        /// The failed step and its error.
        why: String,
    },
    /// The unix socket.
    #[error("Can't listen on the Unix socket: {0}")]
    Unix(String),
}

/// Listens on the addresses of a `bind` directive: IP addresses, host names, or `*` for all. An address with
/// a leading `-` is skipped if this host does not have it.
///
/// # Errors
/// If any other address fails.
pub fn tcp(bind: &[String], port: u16, backlog: i32) -> Result<Vec<TcpListener>, ListenError> {
    let mut listeners = Vec::new();
    for entry in bind.iter().filter(|entry| !entry.is_empty()) {
        let optional = entry.starts_with('-');
        let address = entry.strip_prefix('-').unwrap_or(entry);
        match listen(address, port, backlog) {
            Ok(found) => {
                found.local_addr().iter().for_each(|at| crate::own_address::note_bound(entry, at.ip()));
                listeners.push(found);
            }
            Err(failure) if optional && failure.is_absence() => {}
            Err(failure) => {
                let why = failure.text();
                return Err(ListenError::Tcp { address: address.to_owned(), port, why });
            }
        }
    }
    Ok(listeners)
}

/// Listens on the addresses of a configuration, and sets its `socket-mark-id`. Accepted connections inherit the mark.
///
/// # Errors
/// As for [`tcp`].
pub fn tcp_of(config: &ServerConfig, port: u16, backlog: i32) -> Result<Vec<TcpListener>, ListenError> {
    let listeners = tcp(&config.bind, port, backlog)?;
    if config.socket_mark_id != 0
        && let Err(error) =
            listeners.iter().try_for_each(|socket| SockRef::from(socket).set_mark(config.socket_mark_id))
    {
        tracing::warn!(
            "Can't set socket-mark-id on port {port}, which needs CAP_NET_ADMIN: {}",
            describe(&error)
        );
    }
    Ok(listeners)
}

/// Returns whether another socket listens on this port at one of the addresses of a `bind` directive.
#[must_use]
pub fn is_in_use(bind: &[String], port: u16) -> bool {
    bind.iter().any(|entry| {
        let result = listen(entry.strip_prefix('-').unwrap_or(entry), port, 1);
        matches!(result, Err(Failure::Step(_, error)) if error.kind() == io::ErrorKind::AddrInUse)
    })
}

/// Why listening on one address failed.
enum Failure {
    Resolve,
    Step(&'static str, io::Error),
}

impl Failure {
    /// Whether this host lacks the address or protocol.
    fn is_absence(&self) -> bool {
        let Failure::Step(_, error) = self else { return false };
        let absent = [Errno::ADDRNOTAVAIL, Errno::AFNOSUPPORT, Errno::PROTONOSUPPORT, Errno::NOPROTOOPT];
        error.raw_os_error().is_some_and(|code| absent.iter().any(|errno| errno.raw_os_error() == code))
    }

    fn text(&self) -> String {
        match self {
            Failure::Resolve => "Name or service not known".to_owned(),
            Failure::Step(step, error) => format!("{step}: {}", describe(error)),
        }
    }
}

fn listen(address: &str, port: u16, backlog: i32) -> Result<TcpListener, Failure> {
    let first = match address {
        "*" => Some((Ipv4Addr::UNSPECIFIED, port).into()),
        "::*" => Some((Ipv6Addr::UNSPECIFIED, port).into()),
        _ => (address, port).to_socket_addrs().ok().and_then(|mut all| all.next()),
    };
    open(first.ok_or(Failure::Resolve)?, backlog)
}

fn open(address: SocketAddr, backlog: i32) -> Result<TcpListener, Failure> {
    let step = |name: &'static str| move |error| Failure::Step(name, error);
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))
        .map_err(step("socket"))?;
    if address.is_ipv6() {
        socket.set_only_v6(true).map_err(step("setsockopt"))?;
    }
    socket.set_reuse_address(true).map_err(step("setsockopt SO_REUSEADDR"))?;
    socket.bind(&address.into()).map_err(step("bind"))?;
    socket.listen(backlog).map_err(step("listen"))?;
    socket.set_nonblocking(true).map_err(step("fcntl"))?;
    Ok(socket.into())
}

/// Listens on the `unixsocket` of a configuration, with its permissions and group.
///
/// # Errors
/// If the socket cannot be created, or the group does not exist.
pub fn unix_of(config: &ServerConfig) -> Result<UnixListener, ListenError> {
    let name = &config.unixsocketgroup;
    let unknown = || ListenError::Unix(format!("unixsocketgroup '{}': No such group", lossless::shown(name)));
    let group = (!name.is_empty())
        .then(|| crate::group::id(&lossless::bytes(name)).ok_or_else(unknown))
        .transpose()?;
    let backlog = i32::try_from(config.tcp_backlog).unwrap_or(i32::MAX);
    unix(&lossless::path(&config.unixsocket), config.unixsocketperm, group, backlog)
}

/// Listens on a unix socket and replaces any file at `path`. `mode` sets its permissions; 0 keeps the default.
fn unix(path: &Path, mode: u32, group: Option<u32>, backlog: i32) -> Result<UnixListener, ListenError> {
    let fail = |step: &str, error: &io::Error| ListenError::Unix(format!("{step}: {}", describe(error)));
    // Removes the socket of an earlier process. Other problems show when binding.
    let _ = std::fs::remove_file(path);
    let socket = Socket::new(Domain::UNIX, Type::STREAM, None).map_err(|e| fail("socket", &e))?;
    let address = SockAddr::unix(path).map_err(|e| fail("bind", &e))?;
    socket.bind(&address).map_err(|e| fail("bind", &e))?;
    if group.is_some()
        && let Err(error) = std::os::unix::fs::chown(path, None, group)
    {
        tracing::warn!(
            "Can't give the Unix socket to unixsocketgroup: {}. The user of this process must be in that group, and its \
             systemd unit needs PrivateUsers=no and SystemCallFilter=@chown",
            describe(&error)
        );
    }
    if mode != 0 {
        std::fs::set_permissions(path, PermissionsExt::from_mode(mode)).map_err(|e| fail("chmod", &e))?;
    }
    // Last, so that no client connects under the wrong permissions.
    socket.listen(backlog).map_err(|e| fail("listen", &e))?;
    socket.set_nonblocking(true).map_err(|e| fail("fcntl", &e))?;
    Ok(socket.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bind(addresses: &[&str]) -> Vec<String> {
        addresses.iter().map(|a| (*a).to_owned()).collect()
    }

    #[test]
    fn port_in_use_is_an_error_even_if_optional() {
        let first = tcp(&bind(&["127.0.0.1"]), 0, 16).unwrap();
        let port = first[0].local_addr().unwrap().port();
        let error = tcp(&bind(&["-127.0.0.1"]), port, 16).unwrap_err();
        assert_eq!(
            error.to_string(),
            format!("Can't listen on 127.0.0.1:{port}: bind: Address already in use")
        );
    }

    #[test]
    fn missing_optional_address_is_skipped() {
        // 192.0.2.1 is reserved for documentation, so no host has it.
        assert_eq!(tcp(&bind(&["-192.0.2.1", ""]), 0, 16).unwrap().len(), 0);
        let error = tcp(&bind(&["192.0.2.1"]), 0, 16).unwrap_err().to_string();
        assert!(error.ends_with("192.0.2.1:0: bind: Cannot assign requested address"), "{error}");
    }

    #[test]
    fn listens_on_several_addresses() {
        let listeners = tcp(&bind(&["127.0.0.1", "127.0.0.2", "-::1"]), 0, 16).unwrap();
        // `::1` may be missing.
        assert!((2..=3).contains(&listeners.len()));
    }

    #[test]
    fn unix_socket_replaces_a_stale_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("socket");
        drop(unix(&path, 0o700, None, 16).unwrap());
        let listener = unix(&path, 0o700, None, 16).unwrap();
        let mode = std::fs::metadata(&path).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700);
        drop(listener);
        let error = unix(Path::new("/nonexistent/x.sock"), 0, None, 16).unwrap_err();
        assert_eq!(error.to_string(), "Can't listen on the Unix socket: bind: No such file or directory");
    }
}
