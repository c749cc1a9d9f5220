//! Decides how each new connection is served.

use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::AsFd;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rustix::net::{SendFlags, send};
use tanist_link::Transport;
use tanist_protocol::Address;
use tanist_protocol::session::Rejection;
use tanist_proxy_core::Discovery;
use tanist_resp::{Batch, Limits};
use tanist_runtime::stream::{Connector, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;

use crate::counts::Share;
use crate::dialer::Dialer;
use crate::reasons::{self, TOO_MANY};
use crate::workers::Worker;
use crate::{Served, Shared, cluster, plain, session};

/// Idle time before the first probe of a connection. A lost client is dropped after twice as long.
const KEEPALIVE: Duration = Duration::from_secs(15);
/// The same for a node, which sends each session a checkpoint more often.
const NODE_KEEPALIVE: Duration = Duration::from_secs(6);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) async fn serve_tcp(client: std::net::TcpStream, worker: Rc<Worker>) -> io::Result<()> {
    let (client, shared) = (TcpStream::from_std(client)?, &*worker.shared);
    let _counted = admit(&client, shared)?;
    let is_remote = !tanist_protocol::stays_on_host(client.peer_addr()?.ip());
    let host = client.local_addr()?.ip().to_canonical();
    let entry = is_remote.then_some(host);
    let client = accept(client, shared).await?;
    if let Stream::Tcp(socket) = &client
        && uses_tls(socket).await?
    {
        let Served::Group(follower) = &shared.served else { return refuse_tls(shared) };
        let dialer = Dialer { connector: Connector { tls: None, ..connector(shared) }, entry };
        return Box::pin(plain::serve(Transport::Socket(client), Vec::new(), follower, &dialer, shared))
            .await;
    }
    serve(client, host, &Dialer { connector: connector(shared), entry }, &worker).await
}

pub(crate) async fn serve_unix(client: std::os::unix::net::UnixStream, worker: Rc<Worker>) -> io::Result<()> {
    let _counted = admit(&client, &worker.shared)?;
    let client = Stream::Unix(UnixStream::from_std(client)?);
    serve(
        client,
        Ipv4Addr::LOCALHOST.into(),
        &Dialer { connector: connector(&worker.shared), entry: None },
        &worker,
    )
    .await
}

/// Serves a client that has reached the proxy at this host.
async fn serve(client: Stream, host: IpAddr, dialer: &Dialer, worker: &Rc<Worker>) -> io::Result<()> {
    let (shared, mut first) = (&*worker.shared, Vec::new());
    let mut client = Transport::Socket(client);
    let follower = match &shared.served {
        Served::Group(follower) => follower,
        Served::Cluster(cluster) => {
            return Box::pin(cluster::serve(client, host.to_string(), cluster, dialer, worker)).await;
        }
    };
    if shared.keeps_sessions && follower.route.borrow().may_keep_sessions(follower.clock.mono()) {
        let Some(unsent) = session::serve(&mut client, follower, dialer, worker).await? else {
            return Ok(());
        };
        follower.record(|route| route.note_no_sessions(follower.clock.mono()));
        first = unsent;
    }
    Box::pin(plain::serve(client, first, follower, dialer, shared)).await
}

/// Serves a client that asks for the primary. Without a host in `announced`, the reply has the one that it has reached.
pub(crate) async fn serve_discovery(
    client: TcpStream,
    mut announced: Address,
    shared: Arc<Shared>,
) -> io::Result<()> {
    const MAX_REQUEST: usize = 64 << 10;
    let Served::Group(follower) = &shared.served else { return Ok(()) };
    if announced.host.is_empty() {
        announced.host = client.local_addr()?.ip().to_canonical().to_string();
    }
    let mut client = accept(client, &shared).await?;
    let mut discovery = Discovery::new(announced, follower.sentinels());
    let (mut input, mut batch, mut is_open) = (Vec::new(), Batch::new(), true);
    while is_open && input.len() < MAX_REQUEST && client.read_buf(&mut input).await? > 0 {
        let parsed =
            batch.parse(&input, &Limits::default(), usize::MAX).map_err(|_| io::ErrorKind::InvalidData)?;
        let (group, mut out) = (follower.served_group(), Vec::new());
        is_open =
            (0..parsed.commands).all(|index| discovery.reply(batch.args(index, &input), group, &mut out));
        input.drain(..parsed.consumed);
        client.write_all(&out).await?;
        client.flush().await?;
    }
    Ok(())
}

/// Counts a client, unless its connection to a node would exceed the limit of open files.
fn admit(client: impl AsFd, shared: &Shared) -> io::Result<Share<'_>> {
    if shared.counts.clients.get() < shared.capacity {
        return Ok(shared.counts.clients.enter());
    }
    if shared.counts.note_closed(TOO_MANY).is_power_of_two() {
        shared.log(format_args!(
            "refused a client. For more than {} clients, raise `ulimit -n`",
            shared.capacity
        ));
    }
    send(client, b"-ERR max number of clients reached\r\n", SendFlags::NOSIGNAL)?;
    Err(io::ErrorKind::ConnectionRefused.into())
}

/// The proxy of a cluster must read each command.
fn refuse_tls(shared: &Shared) -> io::Result<()> {
    if shared.counts.note_closed(reasons::of_rejection(Rejection::Unsupported)).is_power_of_two() {
        shared
            .log("refused a client that uses TLS. For a cluster, that needs --server-cert and --server-key");
    }
    Err(io::ErrorKind::Unsupported.into())
}

async fn accept(client: TcpStream, shared: &Shared) -> io::Result<Stream> {
    tanist_runtime::tcp::configure(&client, KEEPALIVE)?;
    let Some(tls) = shared.certificate.get() else { return Ok(Stream::Tcp(client)) };
    let mut client = Stream::accept_tls(client, &tls);
    timeout(HANDSHAKE_TIMEOUT, client.handshake()).await??;
    Ok(client)
}

pub(crate) fn connector(shared: &Shared) -> Connector {
    Connector { tls: shared.encryption.clone(), keepalive: NODE_KEEPALIVE, source: None }
}

/// Returns whether the first bytes of a client are a TLS handshake. No command begins like it.
async fn uses_tls(client: &TcpStream) -> io::Result<bool> {
    const HANDSHAKE: u8 = 0x16;
    let mut first = [0];
    match client.peek(&mut first).await? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(first[0] == HANDSHAKE),
    }
}
