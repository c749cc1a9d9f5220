//! Outgoing connections to nodes and other sentinels: one task each, which resolves the host name, connects
//! and forwards bytes in both directions.

use std::collections::HashMap;
use std::io::{Error, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tanist_resp::Decoder;
use tanist_runtime::stream::Connector;
use tanist_runtime::{connect, own_address, tcp, tls};
use tanist_sentinel_core::{Input, LinkId, LinkLoss};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::AbortHandle;

/// Idle time after which TCP keepalive probes start.
const KEEPALIVE: Duration = Duration::from_secs(15);
/// A link ends if its host acknowledges no data for this long. TCP's retransmissions back off, so the sentinel would otherwise
/// notice many seconds late that the host is back.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(2);
/// Read buffer size in bytes.
const READ_SIZE: usize = 16 * 1024;

struct Link {
    bytes: UnboundedSender<Vec<u8>>,
    task: AbortHandle,
}

/// All outgoing connections.
pub(super) struct Links {
    all: HashMap<LinkId, Link>,
    inputs: UnboundedSender<Input>,
    source: Option<IpAddr>,
    bind: Arc<[String]>,
    tls: Option<Arc<tls::Current>>,
}

impl Links {
    /// `source` is the local address to connect from, if it matters, and `bind` has those of the listeners. With `tls`, all links use it.
    pub(super) fn new(
        inputs: UnboundedSender<Input>,
        source: Option<IpAddr>,
        bind: &[String],
        tls: Option<Arc<tls::Current>>,
    ) -> Links {
        Links { all: HashMap::new(), inputs, source, bind: bind.into(), tls }
    }

    /// Opens a link in the background.
    pub(super) fn connect(&mut self, id: LinkId, host: String, port: u16) {
        let (bytes, outgoing) = unbounded_channel();
        let inputs = self.inputs.clone();
        let tls = self.tls.as_ref().map(|tls| tls.get().and_then(|tls| tls.client()));
        let (source, bind) = (self.source, self.bind.clone());
        let task = tokio::spawn(async move {
            let why = match tls {
                // Without it, passwords would be sent as plain text.
                Some(None) => LinkLoss::Insecure,
                tls => {
                    let connector = Connector { source, keepalive: KEEPALIVE, tls: tls.flatten() };
                    run(id, (&host, port), connector, &bind, outgoing, &inputs).await
                }
            };
            let _ = inputs.send(Input::LinkDown { link: id, why });
        });
        self.all.insert(id, Link { bytes, task: task.abort_handle() });
    }

    /// Sends on a link. If it has just ended, its task reports that with [`Input::LinkDown`].
    pub(super) fn send(&self, id: LinkId, bytes: Vec<u8>) {
        if let Some(link) = self.all.get(&id) {
            let _ = link.bytes.send(bytes);
        }
    }

    /// Closes a link.
    pub(super) fn disconnect(&mut self, id: LinkId) {
        if let Some(link) = self.all.remove(&id) {
            link.task.abort();
        }
    }

    /// Removes a link whose task has ended.
    pub(super) fn ended(&mut self, id: LinkId) {
        self.all.remove(&id);
    }
}

async fn run(
    id: LinkId,
    (host, port): (&str, u16),
    mut connector: Connector,
    bind: &[String],
    mut outgoing: UnboundedReceiver<Vec<u8>>,
    inputs: &UnboundedSender<Input>,
) -> LinkLoss {
    let Some(addresses) = addresses(host, port).await else { return LinkLoss::Unresolved };
    // Sentinels name a primary to each other by its IP address, so all must report the same one, whichever they reach.
    let ip = addresses[0].ip();
    // A source of another family (IPv4 or IPv6) does not matter.
    connector.source = connector.source.filter(|source| source.is_ipv4() == ip.is_ipv4());
    let stream = match connector.connect_at(host, addresses).await {
        Ok(stream) => stream,
        Err(error) => {
            if error.kind() == ErrorKind::InvalidData {
                tracing::warn!("No TLS connection to {host}:{port}: {error}");
            }
            return link_loss(&error);
        }
    };
    if stream.descriptor().is_some_and(|socket| tcp::limit_silence(&socket, SILENCE_TIMEOUT).is_err()) {
        return LinkLoss::Reset;
    }
    let Some((_, local)) = stream.addresses() else { return LinkLoss::Reset };
    let local = connector.source.or_else(|| own_address::instead_of(local.ip(), bind)).unwrap_or(local.ip());
    if inputs.send(Input::LinkUp { link: id, remote: ip, local }).is_err() {
        return LinkLoss::Closed;
    }
    let (mut reader, mut writer) = tokio::io::split(stream);
    let write = async move {
        while let Some(mut bytes) = outgoing.recv().await {
            while let Ok(more) = outgoing.try_recv() {
                bytes.extend_from_slice(&more);
            }
            if let Err(error) = writer.write_all(&bytes).await {
                return link_loss(&error);
            }
            if let Err(error) = writer.flush().await {
                return link_loss(&error);
            }
        }
        LinkLoss::Closed
    };
    let read = async {
        let mut decoder = Decoder::new();
        let mut buffer = vec![0; READ_SIZE];
        loop {
            match reader.read(&mut buffer).await {
                Ok(0) => return LinkLoss::Closed,
                Ok(n) => decoder.feed(&buffer[..n]),
                Err(error) => return link_loss(&error),
            }
            loop {
                match decoder.next() {
                    Ok(Some(value)) => {
                        if inputs.send(Input::LinkReply { link: id, value }).is_err() {
                            return LinkLoss::Closed;
                        }
                    }
                    Ok(None) => break,
                    Err(_) => return LinkLoss::Garbled,
                }
            }
        }
    };
    tokio::select! {
        why = read => why,
        why = write => why,
    }
}

/// Returns the addresses of a host, those of IPv4 first; at least one.
pub(super) async fn addresses(host: &str, port: u16) -> Option<Vec<SocketAddr>> {
    let mut all = connect::lookup(host, port).await.ok()?;
    all.sort_by_key(SocketAddr::is_ipv6);
    Some(all)
}

fn link_loss(error: &Error) -> LinkLoss {
    match error.kind() {
        ErrorKind::ConnectionRefused => LinkLoss::Refused,
        ErrorKind::ConnectionReset | ErrorKind::ConnectionAborted | ErrorKind::BrokenPipe => LinkLoss::Reset,
        ErrorKind::TimedOut => LinkLoss::TimedOut,
        ErrorKind::UnexpectedEof => LinkLoss::Closed,
        ErrorKind::InvalidData => LinkLoss::Insecure,
        _ => LinkLoss::Unreachable,
    }
}
