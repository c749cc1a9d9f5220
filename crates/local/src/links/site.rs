//! A place for clients of this process. A partition affects them like clients on that host.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use rustix::net::sockopt::{Timeout, set_socket_timeout};
use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, connect, socket_with};
use tanist_topology::Host;

use super::namespaces::Namespace;
use crate::group::Layout;

/// A host from which clients connect.
#[derive(Clone, Debug)]
pub struct Site(Kind);

#[derive(Clone, Debug)]
enum Kind {
    Proxies { host: Host, layout: Arc<Layout> },
    Namespace(Namespace),
}

impl Site {
    pub(super) fn behind_proxies(host: Host, layout: Arc<Layout>) -> Site {
        Site(Kind::Proxies { host, layout })
    }

    pub(super) fn in_namespace(namespace: Namespace) -> Site {
        Site(Kind::Namespace(namespace))
    }

    /// Connects to a member.
    pub fn connect(&self, addr: SocketAddr, timeout: Duration) -> io::Result<TcpStream> {
        match &self.0 {
            Kind::Namespace(namespace) => namespace.within(|| TcpStream::connect_timeout(&addr, timeout))?,
            Kind::Proxies { host, layout } => match layout.at(addr) {
                // Nothing is between a client and a member on the same host.
                Some(member) if layout.host(member) == *host => {
                    TcpStream::connect_timeout(&layout.listen_addr(member), timeout)
                }
                _ => connect_from(*host, addr, timeout),
            },
        }
    }
}

fn connect_from(host: Host, addr: SocketAddr, timeout: Duration) -> io::Result<TcpStream> {
    let socket = socket_with(AddressFamily::INET, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    bind(&socket, &SocketAddr::new(host.source().into(), 0))?;
    // The kernel applies it to `connect` too.
    set_socket_timeout(&socket, Timeout::Send, Some(timeout))?;
    connect(&socket, &addr)?;
    Ok(socket.into())
}
