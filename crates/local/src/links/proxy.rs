//! Proxies in front of the members, for a partition without root permissions.
//!
//! Each connection belongs to a pair of hosts: that of the member behind the proxy, and that of the source address. During
//! a partition its bytes stay where they are, the end of the stream included. One difference from a real network remains:
//! a connection to a stopped member is accepted and closed instead of refused.

use std::net::{SocketAddr, TcpListener as StdListener};
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use tanist_topology::Host;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Builder;
use tokio::sync::watch;

use super::Condition;
use crate::group::Layout;

/// The sender is dropped with the links.
type State = watch::Receiver<Condition>;

/// Delay on slow links, in each direction.
pub(super) const DELAY: Duration = Duration::from_millis(20);
/// Of this many pieces of data, one is lost on slow links.
const LOSS: u32 = 50;
/// TCP sends lost data again after at least this time.
const RETRANSMISSION: Duration = Duration::from_millis(200);

/// Starts all proxies in a thread, which ends when the sender of `state` is dropped.
pub(super) fn start(layout: &Layout, mut state: State) -> io::Result<()> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    for member in &layout.members {
        let listener = StdListener::bind(member.addr())?;
        listener.set_nonblocking(true)?;
        let proxy = Arc::new(Proxy {
            target: layout.listen_addr(member),
            host: layout.host(member),
            state: state.clone(),
        });
        let _inside = runtime.enter();
        runtime.spawn(accept(TcpListener::from_std(listener)?, proxy));
    }
    thread::Builder::new().name("links".into()).spawn(move || {
        runtime.block_on(async { while state.changed().await.is_ok() {} });
    })?;
    Ok(())
}

/// The proxy of one member.
struct Proxy {
    /// Where the member listens.
    target: SocketAddr,
    host: Host,
    state: State,
}

async fn accept(listener: TcpListener, proxy: Arc<Proxy>) {
    loop {
        match listener.accept().await {
            Ok((stream, from)) => drop(tokio::spawn(relay(proxy.clone(), stream, from))),
            // For example too many open files.
            Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
        }
    }
}

/// Forwards one connection until both sides have closed it.
async fn relay(proxy: Arc<Proxy>, client: TcpStream, from: SocketAddr) -> io::Result<()> {
    let from = Host::at_source(from.ip());
    let mut there = Way { hosts: from.map(|from| (from, proxy.host)), state: proxy.state.clone() };
    let mut back = Way { hosts: from.map(|from| (proxy.host, from)), state: proxy.state.clone() };
    if !there.is_open() || !back.is_open() {
        // Its data must not arrive after the client has given up, since a real network would not have accepted it.
        there.wait_open().await?;
        return back.wait_open().await;
    }
    let server = TcpStream::connect(proxy.target).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (from_client, to_client) = client.into_split();
    let (from_server, to_server) = server.into_split();
    tokio::try_join!(forward(from_client, to_server, there), forward(from_server, to_client, back))?;
    Ok(())
}

async fn forward(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, mut way: Way) -> io::Result<()> {
    let mut buffer = vec![0; 32 * 1024];
    for piece in 1_u32.. {
        let received = from.read(&mut buffer).await;
        if way.is_slow() {
            let retransmission = if piece % LOSS == 0 { RETRANSMISSION } else { Duration::ZERO };
            tokio::time::sleep(DELAY + retransmission).await;
        }
        way.wait_open().await?;
        match received? {
            0 => return to.shutdown().await,
            n => to.write_all(&buffer[..n]).await?,
        }
    }
    Ok(())
}

/// The way from one host to another; none for observers, which reach all hosts.
struct Way {
    hosts: Option<(Host, Host)>,
    state: State,
}

impl Way {
    fn is_open(&self) -> bool {
        self.state.borrow().connects(self.hosts)
    }

    /// Waits while the way is cut. Fails if the links end.
    async fn wait_open(&mut self) -> io::Result<()> {
        let hosts = self.hosts;
        self.state.wait_for(|state| state.connects(hosts)).await.map(drop).map_err(io::Error::other)
    }

    fn is_slow(&self) -> bool {
        let leads_elsewhere = self.hosts.is_some_and(|(from, to)| from != to);
        leads_elsewhere && self.state.borrow().is_slow
    }
}
