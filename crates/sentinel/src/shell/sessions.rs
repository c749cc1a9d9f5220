//! Incoming connections: one task each, which parses commands and sends replies.

use super::usage::RecentPeak;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_config::choice::TlsAuthUser;
use tanist_resp::{Batch, Limits};
use tanist_runtime::stream::Stream;
use tanist_runtime::{tcp, tls};
use tanist_sentinel_core::{Input, SessionId};
use tanist_types::Mono;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpStream, UnixStream};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio_stream::{StreamExt, StreamMap};

/// Maximum output buffer of a session in bytes; beyond it the session is closed.
const MAX_PENDING: usize = 8 * 1024 * 1024;
/// Protocol limits: commands for a sentinel are short.
const LIMITS: Limits =
    Limits { max_multibulk: 1024, max_bulk: 1024 * 1024, max_inline: 64 * 1024, unauthenticated: false };
/// A client must complete the TLS handshake in this time.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of bytes read at a time.
const MAX_READ: usize = 16 * 1024;
/// Maximum number of commands parsed at a time.
const MAX_BATCH: usize = 64;

enum Outgoing {
    Bytes(Vec<u8>),
    Hangup,
}

struct Session {
    out: UnboundedSender<Outgoing>,
    pending: Arc<AtomicUsize>,
}

/// All incoming connections.
pub(super) struct Sessions {
    all: HashMap<SessionId, Session>,
    next: u64,
    /// Idle time before TCP keepalive probes; zero disables them.
    keepalive: Duration,
    user_field: TlsAuthUser,
    /// `client-query-buffer-limit`
    max_unparsed: u64,
    tls: Arc<tls::Current>,
    inputs: UnboundedSender<Input>,
    max_input: RecentPeak,
    max_output: RecentPeak,
    output_overflows: u64,
}

/// A new connection.
pub(super) enum Accepted {
    Tcp(TcpStream),
    Tls(TcpStream),
    /// With the path of the socket.
    Unix(UnixStream, String),
}

/// The connections of one listening socket.
type Connections = Pin<Box<dyn tokio_stream::Stream<Item = Accepted>>>;

/// The connections of all listening sockets, by their address; the Unix socket has none.
pub(super) type Listeners = StreamMap<Option<SocketAddr>, Connections>;

/// Returns the connections of a socket. After an error it pauses: probably no file descriptors are left.
pub(super) fn connections<S: 'static>(
    socket: impl tokio_stream::Stream<Item = std::io::Result<S>> + 'static,
    kind: impl Fn(S) -> Accepted + 'static,
) -> Connections {
    let accepted = socket.then(|result| async {
        if result.is_err() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        result.ok()
    });
    Box::pin(accepted.filter_map(move |stream| stream.map(&kind)))
}

impl Sessions {
    pub(super) fn new(
        config: &ServerConfig,
        tls: Arc<tls::Current>,
        inputs: UnboundedSender<Input>,
    ) -> Sessions {
        let (max_input, max_output) = (RecentPeak::default(), RecentPeak::default());
        Sessions {
            all: HashMap::new(),
            next: 1,
            keepalive: Duration::from_secs(config.tcp_keepalive.into()),
            user_field: config.tls_auth_clients_user,
            max_unparsed: config.client_query_buffer_limit,
            tls,
            inputs,
            max_input,
            max_output,
            output_overflows: 0,
        }
    }

    /// Starts to serve a connection. Returns the input for the core.
    pub(super) fn open(&mut self, accepted: Accepted) -> Option<Input> {
        let (remote, local) = match &accepted {
            Accepted::Tcp(stream) | Accepted::Tls(stream) => {
                let _ = tcp::configure(stream, self.keepalive);
                (stream.peer_addr().ok()?.to_string(), stream.local_addr().ok()?.to_string())
            }
            Accepted::Unix(_, path) => (format!("{path}:0"), format!("{path}:0")),
        };
        let mut stream = match accepted {
            Accepted::Tcp(stream) => Stream::Tcp(stream),
            Accepted::Tls(stream) => Stream::accept_tls(stream, &*self.tls.get()?),
            Accepted::Unix(stream, _) => Stream::Unix(stream),
        };
        let (user_field, max_unparsed) = (self.user_field, self.max_unparsed);
        let session = SessionId(self.next);
        self.next += 1;
        let (out, outgoing) = unbounded_channel();
        let pending = Arc::new(AtomicUsize::new(0));
        let (inputs, count) = (self.inputs.clone(), pending.clone());
        tokio::spawn(async move {
            match tokio::time::timeout(HANDSHAKE_TIMEOUT, stream.handshake()).await {
                Ok(Ok(())) => {
                    let users = stream.certified_users(user_field);
                    if !users.is_empty() {
                        let _ = inputs.send(Input::Certified { session, users });
                    }
                    serve(session, stream, outgoing, &inputs, &count, max_unparsed).await;
                }
                Ok(Err(error)) => tracing::debug!("Can't set up a client's connection: {error}"),
                Err(_) => {}
            }
            let _ = inputs.send(Input::SessionClosed { session });
        });
        self.all.insert(session, Session { out, pending });
        Some(Input::SessionOpened { session, remote, local })
    }

    /// Sends a reply. A session whose output buffer is full is closed.
    pub(super) fn reply(&mut self, id: SessionId, bytes: Vec<u8>, now: Mono) {
        let Some(s) = self.all.get(&id) else { return };
        let before = s.pending.fetch_add(bytes.len(), Ordering::Relaxed);
        self.max_output.record((before + bytes.len()) as u64, now);
        if before > MAX_PENDING {
            self.output_overflows += 1;
            self.all.remove(&id);
            return;
        }
        let _ = s.out.send(Outgoing::Bytes(bytes));
    }

    /// Closes a session after its pending output has been sent.
    pub(super) fn close_after_output(&mut self, id: SessionId) {
        if let Some(s) = self.all.remove(&id) {
            let _ = s.out.send(Outgoing::Hangup);
        }
    }

    /// Records the size of a read for [`Sessions::max_input`].
    pub(super) fn received(&mut self, bytes: usize, now: Mono) {
        self.max_input.record(bytes as u64, now);
    }

    /// Returns the largest recent read in bytes.
    pub(super) fn max_input(&self, now: Mono) -> u64 {
        self.max_input.recent_max(now)
    }

    /// Returns the largest recent output buffer in bytes.
    pub(super) fn max_output(&self, now: Mono) -> u64 {
        self.max_output.recent_max(now)
    }

    /// Returns how many sessions were closed because their output buffer was full.
    pub(super) fn output_overflows(&self) -> u64 {
        self.output_overflows
    }

    /// Removes a session that has ended.
    pub(super) fn closed(&mut self, id: SessionId) {
        self.all.remove(&id);
    }
}

async fn serve(
    session: SessionId,
    stream: Stream,
    mut outgoing: UnboundedReceiver<Outgoing>,
    inputs: &UnboundedSender<Input>,
    pending: &AtomicUsize,
    max_unparsed: u64,
) {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let (reject, mut rejected) = unbounded_channel::<Vec<u8>>();
    let read = async move {
        let mut buffer: Vec<u8> = Vec::new();
        let mut batch = Batch::new();
        loop {
            buffer.reserve(MAX_READ);
            match reader.read_buf(&mut buffer).await {
                Ok(0) | Err(_) => return,
                Ok(bytes) => {
                    let _ = inputs.send(Input::Received { session, bytes });
                }
            }
            if let Err(error) = forward_commands(session, &mut buffer, &mut batch, inputs) {
                let _ = reject.send(error);
                // The writer sends the error and closes the connection.
                std::future::pending::<()>().await;
            }
            if buffer.len() as u64 > max_unparsed {
                return tracing::warn!("Closing a client whose command exceeds client-query-buffer-limit");
            }
        }
    };
    let write = async {
        loop {
            tokio::select! {
                biased;
                out = outgoing.recv() => match out {
                    Some(Outgoing::Bytes(bytes)) => {
                        let sent = match writer.write_all(&bytes).await {
                            Ok(()) => writer.flush().await,
                            failed => failed,
                        };
                        pending.fetch_sub(bytes.len(), Ordering::Relaxed);
                        if sent.is_err() {
                            return;
                        }
                    }
                    Some(Outgoing::Hangup) | None => {
                        let _ = writer.shutdown().await;
                        return;
                    }
                },
                Some(error) = rejected.recv() => {
                    let _ = writer.write_all(&error).await;
                    let _ = writer.shutdown().await;
                    return;
                }
            }
        }
    };
    tokio::select! {
        () = read => {}
        () = write => {}
    }
}

/// Sends the complete commands at the start of the buffer to the core. Returns the error reply for a protocol
/// error.
fn forward_commands(
    session: SessionId,
    buffer: &mut Vec<u8>,
    batch: &mut Batch,
    inputs: &UnboundedSender<Input>,
) -> Result<(), Vec<u8>> {
    loop {
        batch.clear();
        let progress = batch.parse(buffer, &LIMITS, MAX_BATCH).map_err(|error| {
            let mut text = b"-ERR ".to_vec();
            error.write_to(&mut text);
            text.extend_from_slice(b"\r\n");
            text
        })?;
        for i in 0..batch.len() {
            let args: Vec<Vec<u8>> = batch.args(i, buffer).iter().map(<[u8]>::to_vec).collect();
            if !args.is_empty() {
                let _ = inputs.send(Input::Command { session, args });
            }
        }
        buffer.drain(..progress.consumed);
        if progress.commands < MAX_BATCH {
            return Ok(());
        }
    }
}
