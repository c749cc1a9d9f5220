//! Short connections to other servers, for `MIGRATE` and for the questions of a restarted node: connects, sends, and
//! passes the replies to the node.
//!
//! The node sets the timeout and decides when an exchange is complete. Connections that ended well are cached for the
//! next exchange with the same server, with the limits of Redis.
use crate::primary::connector;
use crate::shared_node::SharedNode;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tanist_node::Input;
use tanist_runtime::KernelTimer;
use tanist_runtime::stream::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::{Notify, oneshot};

/// Bytes read at a time.
const READ_SIZE: usize = 16 * 1024;
/// Maximum number of cached connections.
const MAX_IDLE: usize = 64;
/// Cached connections are closed after this time without use.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Server and credentials of an exchange.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Target {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) tls: bool,
    pub(crate) identity: Vec<u8>,
}

/// A request of the node.
#[derive(Debug)]
pub(crate) enum MigrateRequest {
    Begin { number: u64, to: Target, bytes: Vec<u8> },
    End { number: u64, keep: bool },
}

/// Cached connections, the most recently used last.
#[derive(Default)]
struct IdleConnections {
    connections: Vec<(Target, Stream, Instant)>,
    /// Notified when a connection is added.
    added: Rc<Notify>,
}

impl IdleConnections {
    fn put(&mut self, to: Target, stream: Stream) {
        self.close_expired();
        if self.connections.len() == MAX_IDLE {
            self.connections.remove(0);
        }
        self.connections.push((to, stream, Instant::now()));
        self.added.notify_one();
    }

    /// Returns a connection to this server that is still open, as far as can be seen.
    fn take(&mut self, to: &Target) -> Option<Stream> {
        self.close_expired();
        while let Some(at) = self.connections.iter().rposition(|(target, ..)| target == to) {
            let (_, mut stream, _) = self.connections.remove(at);
            // No reply is outstanding, so readable data means that the connection was closed or is unusable.
            if stream.is_idle() {
                return Some(stream);
            }
        }
        None
    }

    /// Closes the expired connections.
    fn close_expired(&mut self) {
        self.connections.retain(|(_, _, since)| since.elapsed() < IDLE_TIMEOUT);
    }

    /// When the next connection expires.
    fn deadline(&self) -> Option<Instant> {
        self.connections.first().map(|(_, _, since)| *since + IDLE_TIMEOUT)
    }
}

/// Processes the node's requests until the process ends.
pub(crate) async fn run(
    shared: Arc<SharedNode>,
    mut requests: UnboundedReceiver<MigrateRequest>,
    alarm: KernelTimer,
) {
    let idle = Rc::new(RefCell::new(IdleConnections::default()));
    let added = idle.borrow().added.clone();
    // Dropping the sender cancels the exchange.
    let mut running: BTreeMap<u64, oneshot::Sender<()>> = BTreeMap::new();
    loop {
        let deadline = idle.borrow().deadline();
        let request = tokio::select! {
            request = requests.recv() => request,
            () = expiry(&alarm, deadline) => {
                idle.borrow_mut().close_expired();
                report_idle(&shared, &idle);
                continue;
            }
            () = added.notified() => continue,
        };
        match request {
            Some(MigrateRequest::Begin { number, to, bytes }) => {
                let (end, ended) = oneshot::channel();
                running.retain(|_, end| !end.is_closed());
                running.insert(number, end);
                let task = exchange(shared.clone(), number, to, bytes, idle.clone(), ended);
                tokio::task::spawn_local(task);
            }
            Some(MigrateRequest::End { number, keep }) => {
                if let Some(end) = running.remove(&number)
                    && keep
                {
                    // It may have ended by itself.
                    let _ = end.send(());
                }
            }
            None => return,
        }
    }
}

/// Reports the number of cached connections to the node.
fn report_idle(shared: &SharedNode, idle: &RefCell<IdleConnections>) {
    let count = idle.borrow().connections.len();
    shared.with_node(|node, now, outs| node.step(now, Input::ExchangesKept(count), outs));
}

/// Waits until the time of a kept connection is over, if there is one.
async fn expiry(alarm: &KernelTimer, deadline: Option<Instant>) {
    if let Some(at) = deadline
        && alarm.after(at.saturating_duration_since(Instant::now())).await.is_ok()
    {
        return;
    }
    std::future::pending().await
}

async fn exchange(
    shared: Arc<SharedNode>,
    number: u64,
    to: Target,
    bytes: Vec<u8>,
    idle: Rc<RefCell<IdleConnections>>,
    mut ended: oneshot::Receiver<()>,
) {
    let progress = Progress::default();
    let cached = idle.borrow_mut().take(&to);
    if cached.is_some() {
        report_idle(&shared, &idle);
    }
    let mut may_retry = cached.is_some();
    let mut stream = cached;
    loop {
        let outcome = tokio::select! {
            // Checked first: if the node has ended the exchange, errors of the connection do not matter.
            biased;
            keep = &mut ended => {
                if let (Ok(()), Some(stream)) = (keep, stream) {
                    idle.borrow_mut().put(to, stream);
                    report_idle(&shared, &idle);
                }
                return;
            }
            outcome = transfer(&shared, number, &to, &mut stream, &bytes, &progress) => outcome,
        };
        // The other server may have closed a cached connection. If no reply was received, retry with a new one.
        if std::mem::take(&mut may_retry) && !progress.received.get() {
            stream = None;
            progress.sent.set(false);
            continue;
        }
        if let Err(error) = &outcome {
            tracing::debug!("The connection to another server: {}", tanist_runtime::listen::describe(error));
        }
        let input = match outcome {
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                Input::ExchangeRefused { number }
            }
            _ => Input::ExchangeEnded { number, sent: progress.sent.get() },
        };
        return shared.with_node(|node, now, outs| node.step(now, input, outs));
    }
}

/// Progress of an exchange.
#[derive(Default)]
struct Progress {
    sent: Cell<bool>,
    received: Cell<bool>,
}

/// Runs until the connection ends. Reads while it writes, since the server may reply before it has received everything.
async fn transfer(
    shared: &SharedNode,
    number: u64,
    to: &Target,
    stream: &mut Option<Stream>,
    bytes: &[u8],
    progress: &Progress,
) -> io::Result<()> {
    let stream = match stream {
        Some(stream) => stream,
        none => {
            let config = shared.with_node(|node, _, _| node.config().clone());
            none.insert(connector(shared, &config, to.tls)?.connect(&to.host, to.port).await?)
        }
    };
    let (mut reader, mut writer) = tokio::io::split(stream);
    let write = async {
        writer.write_all(bytes).await?;
        writer.flush().await?;
        progress.sent.set(true);
        Ok::<(), io::Error>(())
    };
    let read = async {
        let mut buffer = vec![0; READ_SIZE];
        loop {
            let n = reader.read(&mut buffer).await?;
            if n == 0 {
                break Err::<(), io::Error>(io::ErrorKind::UnexpectedEof.into());
            }
            progress.received.set(true);
            let input = Input::Exchanged { number, bytes: buffer[..n].to_vec() };
            shared.with_node(|node, now, outs| node.step(now, input, outs));
        }
    };
    tokio::try_join!(write, read).map(|((), ())| ())
}
