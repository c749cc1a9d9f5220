//! Opens connections to nodes on behalf of one client.

use std::io;
use std::net::IpAddr;

use tanist_link::{Origin, Transport};
use tanist_protocol::{Address, stays_on_host};
use tanist_runtime::connect;
use tanist_runtime::stream::{Connector, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::pool::Pool;

pub(crate) struct Dialer {
    pub(crate) connector: Connector,
    /// For a client on another host, the address at which it has reached the proxy.
    pub(crate) entry: Option<IpAddr>,
}

impl Dialer {
    /// Opens a channel on the link to a node, or else a connection.
    pub(crate) async fn open_shared(&self, node: &Address, pool: &Pool) -> io::Result<Transport> {
        let origin = if self.entry.is_some() { Origin::Remote } else { Origin::Proxy };
        match pool.open(node, &self.connector, origin).await? {
            Some(channel) => Ok(Transport::Channel(channel)),
            None => Box::pin(self.open(node)).await.map(Transport::Socket),
        }
    }

    /// Connects to a node. That trusts a loopback address, as in protected mode, so the connection of a remote client comes from `entry`.
    pub(crate) async fn open(&self, node: &Address) -> io::Result<Stream> {
        let (connector, host, port) = (&self.connector, node.host.as_str(), node.port);
        let Some(entry) = self.entry else { return connector.connect(host, port).await };
        let all = connect::lookup(host, port).await?;
        let local: Vec<IpAddr> = all.iter().map(|at| at.ip()).filter(|ip| stays_on_host(*ip)).collect();
        if !stays_on_host(entry) && local.iter().any(|ip| ip.is_ipv4() == entry.is_ipv4()) {
            Connector { source: Some(entry), ..connector.clone() }.connect_at(host, all).await
        } else if local.is_empty()
            || requires_password(connector.connect_at(host, all.clone()).await?).await?
        {
            connector.connect_at(host, all).await
        } else {
            let cause = "it has no password, so it would take a client of another host for a local one. Give it a password";
            Err(io::Error::new(io::ErrorKind::PermissionDenied, cause))
        }
    }
}

async fn requires_password(mut node: Stream) -> io::Result<bool> {
    let mut reply = [0; 7];
    node.write_all(b"PING\r\n").await?;
    node.flush().await?;
    node.read_exact(&mut reply).await?;
    Ok(&reply == b"-NOAUTH")
}
