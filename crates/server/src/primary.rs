//! The connection to the primary. The node requests connects, sends and closes, and receives the data.
//!
//! One future connects, reads and writes; host names are resolved outside of the node's lock. Each connection has an
//! attempt number, and requests for an earlier attempt are dropped. Requests are queued under the node's lock, so they
//! are in the node's order. Most are caused by this future's own calls into the node: it finds them in its next
//! iteration and is not woken for them.

use crate::primary_wire::{SharedWire, Wire};
use crate::shared_node::SharedNode;
use crate::stream::{peer, yield_to_io};
use std::collections::VecDeque;
use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_node::Input;
use tanist_runtime::stream::{Connector, Stream};
use tanist_runtime::{KernelTimer, own_address};

/// Bytes read and applied at a time; small enough that other users of the node's lock do not wait long.
const READ_SIZE: usize = 64 * 1024;
/// Iterations per poll, before other tasks of the thread run.
const STEPS_PER_POLL: usize = 4;
/// Time for which only the name of the primary is tried.
const HEAD_START: Duration = Duration::from_millis(50);

/// A request of the node.
#[derive(Debug)]
pub(crate) enum LinkRequest {
    Connect { attempt: u64, host: String, fallback: Option<IpAddr>, port: u16, tls: bool },
    Send { attempt: u64, bytes: Vec<u8> },
    Hold { attempt: u64, hold: bool },
    Close { attempt: u64 },
}

/// What the task of the link shares with the other threads.
#[derive(Debug, Default)]
pub(crate) struct LinkQueue {
    /// Requests not processed yet.
    queue: Mutex<Queue>,
    /// Whether it has a socket, which may contain unread writes.
    pub(crate) is_connected: AtomicBool,
}

#[derive(Debug, Default)]
struct Queue {
    requests: VecDeque<LinkRequest>,
    /// Set while the task waits for a request.
    waker: Option<Waker>,
}

impl LinkQueue {
    /// Adds a request.
    pub(crate) fn push(&self, request: LinkRequest) {
        let mut queue = self.lock();
        queue.requests.push_back(request);
        let waker = queue.waker.take();
        drop(queue);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Returns the next request. The caller is running, so it needs no wakeup for new ones.
    fn next(&self) -> Option<LinkRequest> {
        let mut queue = self.lock();
        queue.waker = None;
        queue.requests.pop_front()
    }

    /// Registers the task to be woken by the next request. Returns `false` if there is one already.
    fn wait(&self, cx: &Context<'_>) -> bool {
        let mut queue = self.lock();
        let is_empty = queue.requests.is_empty();
        if is_empty {
            queue.waker = Some(cx.waker().clone());
        }
        is_empty
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Processes the node's requests until the process ends.
pub(crate) async fn run(shared: Arc<SharedNode>, requests: Arc<LinkQueue>) {
    Upstream { shared, requests, state: State::Idle, wire: SharedWire::default(), notices: Once::new() }
        .await;
}

/// The link to the primary; the future never completes.
struct Upstream {
    shared: Arc<SharedNode>,
    requests: Arc<LinkQueue>,
    state: State,
    wire: SharedWire,
    /// Starts the thread for busy notices.
    notices: Once,
}

type Connecting = Pin<Box<dyn Future<Output = io::Result<Stream>>>>;

enum State {
    Idle,
    Connecting {
        attempt: u64,
        connecting: Connecting,
    },
    Connected {
        attempt: u64,
        buffer: Box<[u8]>,
        /// The node has paused reading.
        held: bool,
        /// The wire has the busy notice.
        has_notice: bool,
    },
}

impl Upstream {
    fn attempt(&self) -> Option<u64> {
        match self.state {
            State::Idle => None,
            State::Connecting { attempt, .. } | State::Connected { attempt, .. } => Some(attempt),
        }
    }

    fn handle_request(&mut self, request: LinkRequest) {
        match request {
            LinkRequest::Connect { attempt, host, fallback, port, tls } => {
                let connecting = Box::pin(connect(self.shared.clone(), host, fallback, port, tls));
                self.disconnect();
                self.state = State::Connecting { attempt, connecting };
            }
            LinkRequest::Send { attempt, bytes } if self.attempt() == Some(attempt) => {
                self.wire.lock().send(bytes);
            }
            LinkRequest::Hold { attempt, hold } if self.attempt() == Some(attempt) => {
                if let State::Connected { held, .. } = &mut self.state {
                    *held = hold;
                }
            }
            LinkRequest::Close { attempt } if self.attempt() == Some(attempt) => self.disconnect(),
            LinkRequest::Send { .. } | LinkRequest::Hold { .. } | LinkRequest::Close { .. } => {}
        }
    }

    /// Closes the connection.
    fn disconnect(&mut self) {
        self.state = State::Idle;
        *self.wire.lock() = Wire::default();
        self.requests.is_connected.store(false, Ordering::Relaxed);
    }

    /// Closes a failed connection and reports it to the node, which decides what to do next.
    fn connection_lost(&mut self, attempt: u64, why: String) {
        self.disconnect();
        self.shared.with_node(|node, now, outs| node.step(now, Input::PrimaryClosed { attempt, why }, outs));
    }

    /// Does one step. Returns `false` if there is nothing to do until a wakeup.
    fn advance(&mut self, cx: &mut Context<'_>) -> bool {
        match &mut self.state {
            State::Idle => false,
            State::Connecting { attempt, connecting } => {
                let attempt = *attempt;
                match connecting.as_mut().poll(cx) {
                    Poll::Pending => false,
                    Poll::Ready(Ok(stream)) => {
                        let (peer, ends) = (peer(&stream), stream.addresses());
                        let buffer = vec![0; READ_SIZE].into_boxed_slice();
                        self.wire.lock().stream = Some(stream);
                        self.requests.is_connected.store(true, Ordering::Relaxed);
                        self.state = State::Connected { attempt, buffer, held: false, has_notice: false };
                        self.shared.with_node(|node, now, outs| {
                            let ServerConfig { bind, bind_source_addr, .. } = node.config();
                            let ends = ends.filter(|_| bind_source_addr.is_empty());
                            let bound = ends.and_then(|(_, local)| own_address::instead_of(local.ip(), bind));
                            node.step(now, Input::PrimaryConnected { attempt, peer, bound }, outs);
                        });
                        true
                    }
                    Poll::Ready(Err(error)) => {
                        self.connection_lost(attempt, tanist_runtime::listen::describe(&error));
                        true
                    }
                }
            }
            State::Connected { held: true, .. } => false,
            State::Connected { attempt, buffer, has_notice, .. } => {
                let attempt = *attempt;
                let read = self.wire.lock().poll_read(cx, buffer);
                match read {
                    Poll::Pending => false,
                    Poll::Ready(Ok(0)) => {
                        self.connection_lost(attempt, "the primary has closed the connection".to_owned());
                        true
                    }
                    Poll::Ready(Ok(n)) => {
                        let bytes = &buffer[..n];
                        let notice = self.shared.with_node(|node, now, outs| {
                            node.primary_bytes(now, attempt, bytes, outs);
                            node.busy_notice()
                        });
                        if let Some(notice) = notice.filter(|_| !*has_notice) {
                            *has_notice = true;
                            self.wire.lock().notice = Some((notice, cx.waker().clone()));
                            self.notices.call_once(|| self.wire.start_notices(self.shared.clone()));
                        }
                        true
                    }
                    Poll::Ready(Err(error)) => {
                        self.connection_lost(attempt, tanist_runtime::listen::describe(&error));
                        true
                    }
                }
            }
        }
    }
}

impl Future for Upstream {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        for _ in 0..STEPS_PER_POLL {
            while let Some(request) = self.requests.next() {
                self.handle_request(request);
            }
            self.wire.lock().flush(cx);
            if !self.advance(cx) && self.requests.wait(cx) {
                return Poll::Pending;
            }
        }
        yield_to_io(cx);
        Poll::Pending
    }
}

async fn connect(
    shared: Arc<SharedNode>,
    host: String,
    fallback: Option<IpAddr>,
    port: u16,
    tls: bool,
) -> io::Result<Stream> {
    let config = shared.with_node(|node, _, _| node.config().clone());
    let connector = connector(&shared, &config, tls)?;
    let mut by_name = std::pin::pin!(connector.connect(&host, port));
    let Some(ip) = fallback else { return by_name.await };
    // The name comes first, because the address may belong to another network than this node's.
    let mut by_address = std::pin::pin!(async {
        KernelTimer::new()?.after(HEAD_START).await?;
        connector.connect(&ip.to_string(), port).await
    });
    tokio::select! {
    first = &mut by_name => if first.is_ok() { first } else { by_address.await.or(first) },
    first = &mut by_address => if first.is_ok() { first } else { by_name.await },
    }
}

/// Returns how to connect to another server.
pub(crate) fn connector(shared: &SharedNode, config: &ServerConfig, uses_tls: bool) -> io::Result<Connector> {
    let source = match config.bind_source_addr.as_str() {
        "" => None,
        text => Some(
            text.parse()
                .map_err(|_| io::Error::other(format!("'bind-source-addr' is not an IP address: {text}")))?,
        ),
    };
    let tls = if uses_tls {
        // Without it, passwords would be sent as plain text.
        let tls = shared.settings().tls.get().and_then(|tls| tls.client());
        Some(tls.ok_or_else(|| io::Error::other("TLS is not configured"))?)
    } else {
        None
    };
    let keepalive = Duration::from_secs(config.tcp_keepalive.into());
    Ok(Connector { source, keepalive, tls })
}
