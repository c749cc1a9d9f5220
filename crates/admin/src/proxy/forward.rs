//! Connects one client to the primary, and copies the bytes between them.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustls::ClientConfig;
use tanist_runtime::stream::{Connector, Stream};
use tanist_topology::Endpoint;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, split};
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::RETRY;
use super::follower::Follower;
use super::route::{CHECK_TIMEOUT, Route};

/// How long a new connection waits for a primary.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long it waits for the end of a failover. One that cannot succeed must not keep clients from a working primary.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(3);
/// How long it has the sentinels asked without a pause. Most failovers are over by then.
const EAGER_TIMEOUT: Duration = Duration::from_millis(200);
/// Idle time before the first probe of a connection. A lost client is dropped after twice as long.
const KEEPALIVE: Duration = Duration::from_secs(15);

/// Serves a client until it or the primary closes the connection, or the primary changes.
pub(super) async fn serve(
    mut client: TcpStream,
    follower: Arc<Follower>,
    encryption: Option<Arc<ClientConfig>>,
) -> io::Result<()> {
    tanist_runtime::tcp::configure(&client, KEEPALIVE)?;
    let tls = match encryption {
        Some(_) if uses_tls(&client).await? => None,
        encryption => encryption,
    };
    let is_remote = !is_loopback(client.peer_addr()?.ip());
    let entry = is_remote.then_some(client.local_addr()?.ip().to_canonical());
    let connector = Connector { tls, keepalive: KEEPALIVE, source: None };
    let mut primary = follower.primary.subscribe();
    let server = timeout(CONNECT_TIMEOUT, connect(&connector, entry, &follower, &mut primary)).await?;
    follower.record(Route::note_opened);
    let result = tokio::select! {
        result = relay(&mut client, server, &follower) => result,
        _ = primary.changed() => Ok(()),
    };
    follower.record(Route::note_ended);
    result
}

/// Returns whether the first bytes of a client are a TLS handshake. No command begins like it.
async fn uses_tls(client: &TcpStream) -> io::Result<bool> {
    const HANDSHAKE: u8 = 0x16;
    let mut first = [0];
    Ok(client.peek(&mut first).await? == 1 && first[0] == HANDSHAKE)
}

fn is_loopback(ip: IpAddr) -> bool {
    ip.to_canonical().is_loopback() || ip.is_unspecified()
}

async fn connect(
    connector: &Connector,
    entry: Option<IpAddr>,
    follower: &Follower,
    primary: &mut watch::Receiver<Option<Endpoint>>,
) -> Stream {
    loop {
        await_admission(follower).await;
        let address = primary.borrow_and_update().clone();
        let attempt = async {
            if let Some(address) = address
                && let Ok(stream) = open(connector, entry, &address).await
            {
                return Some(stream);
            }
            sleep(RETRY).await;
            None
        };
        tokio::select! {
            stream = attempt => if let Some(stream) = stream { return stream },
            // The host may be lost, so that connecting takes minutes.
            _ = primary.changed() => {}
        }
    }
}

async fn await_admission(follower: &Follower) {
    let (arrived_at, mut route) = (Instant::now(), follower.route.subscribe());
    while !route.borrow_and_update().admits(arrived_at, Instant::now())
        && arrived_at.elapsed() < FAILOVER_TIMEOUT
    {
        if arrived_at.elapsed() < EAGER_TIMEOUT && follower.primary.borrow().is_some() {
            follower.refresh();
            let _ = timeout(CHECK_TIMEOUT, route.changed()).await;
        } else {
            sleep(RETRY).await;
        }
    }
}

/// Connects to a node. For a client on another host, `entry` is the address at which it has reached the proxy.
///
/// A node trusts connections from a loopback address, as in protected mode, so those of such a client come from `entry`.
async fn open(connector: &Connector, entry: Option<IpAddr>, node: &Endpoint) -> io::Result<Stream> {
    let (host, port) = (node.host.as_str(), node.port);
    let Some(entry) = entry else { return connector.connect(host, port).await };
    let local: Vec<IpAddr> =
        lookup_host((host, port)).await?.map(|at| at.ip()).filter(|ip| is_loopback(*ip)).collect();
    if !is_loopback(entry) && local.iter().any(|ip| ip.is_ipv4() == entry.is_ipv4()) {
        Connector { source: Some(entry), ..connector.clone() }.connect(host, port).await
    } else if local.is_empty() || requires_password(connector.connect(host, port).await?).await? {
        connector.connect(host, port).await
    } else {
        Err(io::ErrorKind::PermissionDenied.into())
    }
}

async fn requires_password(mut node: Stream) -> io::Result<bool> {
    let mut reply = [0; 7];
    node.write_all(b"PING\r\n").await?;
    node.flush().await?;
    node.read_exact(&mut reply).await?;
    Ok(&reply == b"-NOAUTH")
}

/// Copies in both directions. If the node ends the connection, the route records that before the client can connect again.
async fn relay(client: &mut TcpStream, server: Stream, follower: &Follower) -> io::Result<()> {
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) =
        (client.split(), split(server));
    let has_left = AtomicBool::new(false);
    let primary = follower.primary.subscribe();
    let note_close = || {
        if !has_left.load(Ordering::Relaxed) && matches!(primary.has_changed(), Ok(false)) {
            follower.record(|route| route.note_closed_by_node(Instant::now()));
        }
    };
    let requests = async {
        copy(&mut from_client, &mut to_server).await?;
        has_left.store(true, Ordering::Relaxed);
        to_server.shutdown().await
    };
    let replies = async {
        copy(&mut from_server, &mut to_client).await?;
        note_close();
        to_client.shutdown().await
    };
    tokio::try_join!(requests, replies).map(drop).inspect_err(|_| note_close())
}
