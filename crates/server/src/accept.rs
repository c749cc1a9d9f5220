//! Accepts new connections and assigns each to the I/O thread with the fewest.

use crate::mailbox::Mail;
use crate::overload;
use crate::shared_node::{SharedNode, ThreadIndex};
use crate::stream::Arrival;
use std::io;
use std::net::TcpListener;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::net::UnixListener;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tanist_runtime::KernelTimer;
use tanist_runtime::tcp::Acceptor;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Delay after a failed `accept`, for example when the process is out of file descriptors.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// So many accepted sockets at a time may wait for their check of `maxclients`. More would take the descriptors of files.
const MAX_ARRIVALS: usize = 4;

/// Time between two attempts of the thread for sentinels to accept a connection.
const OVERLOAD_POLL: Duration = Duration::from_millis(5);

/// A listening socket.
pub(crate) enum Listener {
    Tcp(TcpListener),
    Tls(TcpListener),
    Unix(UnixListener, String),
}

/// The open sockets, for the thread for sentinels.
#[derive(Default)]
pub(crate) struct Sockets(Mutex<Vec<Weak<Socket>>>);

impl Sockets {
    /// Forgets the sockets whose tasks have ended. No thread has them open afterwards.
    pub(crate) fn forget_closed(&self) {
        self.lock().retain(|socket| socket.strong_count() > 0);
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Weak<Socket>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Accepts until the process ends.
pub(crate) async fn run(shared: Arc<SharedNode>, listener: Listener) {
    let acceptor = |listener| Acceptor::new(listener, shared.settings().keepalive());
    let socket = match listener {
        Listener::Tcp(listener) => acceptor(listener).map(Socket::Tcp),
        Listener::Tls(listener) => acceptor(listener).map(Socket::Tls),
        Listener::Unix(listener, path) => Ok(Socket::Unix(listener, path)),
    };
    #[expect(deprecated, reason = "for descriptors that may close or change: these are ours alone")]
    let socket = socket.map(Arc::new).and_then(AsyncFd::new);
    // Had beforehand: when it is needed there is no file to be had.
    let opened = socket.and_then(|socket| Ok((socket, KernelTimer::new()?)));
    let (socket, alarm) = match opened {
        Ok(opened) => opened,
        Err(error) => {
            tracing::warn!("Can't accept connections: {error}");
            shared.end(1);
            return;
        }
    };
    shared.sockets.lock().push(Arc::downgrade(socket.get_ref()));
    let places = Arc::new(Semaphore::new(MAX_ARRIVALS));
    while let Ok(place) = places.clone().acquire_owned().await {
        match socket.async_io(Interest::READABLE, |socket| socket.accept(&shared)).await {
            Ok(arrival) => pass(&shared, shared.least_loaded(), arrival, place),
            Err(error) if is_connection_error(&error) => {}
            Err(error) => {
                tracing::warn!("Can't accept a connection: {error}");
                if alarm.after(RETRY_DELAY).await.is_err() {
                    return;
                }
            }
        }
    }
}

/// Accepts on the thread for sentinels while those for clients are overloaded. A sentinel replaces a connection that gets no
/// replies, and its new one would wait for several rounds of the clients' queue.
pub(crate) async fn during_overload(shared: Arc<SharedNode>, alarm: KernelTimer) {
    let places = Arc::new(Semaphore::new(MAX_ARRIVALS));
    while let Ok(place) = places.clone().acquire_owned().await {
        let is_overloaded = shared.overload.unread_since(shared.clock().mono()).is_some();
        let accept = |socket: &Weak<Socket>| socket.upgrade()?.accept(&shared).ok();
        let arrival = if is_overloaded { shared.sockets.lock().iter().find_map(accept) } else { None };
        if let Some(arrival) = arrival {
            pass(&shared, shared.sentinel_thread(), arrival, place);
        } else if alarm.after(if is_overloaded { OVERLOAD_POLL } else { overload::PERIOD }).await.is_err() {
            return;
        }
    }
}

fn pass(shared: &SharedNode, thread: ThreadIndex, arrival: Arrival, place: OwnedSemaphorePermit) {
    shared.mailbox(thread).push(Mail::Arrive(arrival, place));
    shared.mailbox(thread).wake();
}

/// The listeners of the runtime would register each new socket here, before its own thread does.
enum Socket {
    Tcp(Acceptor),
    Tls(Acceptor),
    Unix(UnixListener, String),
}

impl AsRawFd for Socket {
    fn as_raw_fd(&self) -> RawFd {
        match self {
            Socket::Tcp(acceptor) | Socket::Tls(acceptor) => acceptor.as_raw_fd(),
            Socket::Unix(listener, _) => listener.as_raw_fd(),
        }
    }
}

impl Socket {
    /// Returns the next connection, without waiting for one.
    fn accept(&self, shared: &SharedNode) -> io::Result<Arrival> {
        match self {
            Socket::Tcp(acceptor) => {
                let (stream, addr) = acceptor.accept(shared.settings().keepalive())?;
                Ok(Arrival::Tcp(stream, addr, None))
            }
            Socket::Tls(acceptor) => {
                let (stream, addr) = acceptor.accept(shared.settings().keepalive())?;
                // The newest certificate.
                let tls = shared.settings().tls.get().ok_or(io::ErrorKind::ConnectionAborted)?;
                Ok(Arrival::Tcp(stream, addr, Some(tls)))
            }
            Socket::Unix(listener, path) => Ok(Arrival::Unix(listener.accept()?.0, path.clone())),
        }
    }
}

/// Returns whether the error concerns only the connection that was being accepted.
fn is_connection_error(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset | Interrupted)
}
