//! A place for clients of this process. A partition affects them like clients on that host.

use std::io;
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use tanist_runtime::connect::blocking::to_address;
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
            Kind::Namespace(namespace) => namespace.within(|| to_address(addr, None, timeout))?,
            Kind::Proxies { host, layout } => match layout.at(addr) {
                // Nothing is between a client and a member on the same host.
                Some(member) if layout.host(member) == *host => {
                    to_address(layout.listen_addr(member), None, timeout)
                }
                _ => to_address(addr, Some(host.source().into()), timeout),
            },
        }
    }
}
