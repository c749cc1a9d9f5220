//! A small HTTP server for pages that are made on request.
//!
//! It has threads of its own and limits for time, size and number of connections, so that a slow or wrong client delays
//! neither the data nor other clients.

mod connections;
mod hosts;

pub use hosts::Hosts;

use crate::stream::Stream;
use crate::{limits, listen, tcp, tls};
use connections::{Connections, Stage};
use std::cell::Cell;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};
use tanist_config::ServerConfig;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, LocalOptions};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

/// Maximum number of open connections.
const MAX_CONNECTIONS: u32 = 128;
/// That number if the limit of open files has no more space beside `maxclients`.
const MIN_CONNECTIONS: u32 = 16;
/// Maximum number of pages that are made at the same time.
const MAX_PAGE_THREADS: usize = 4;
/// Maximum size of a request in bytes.
const MAX_REQUEST: usize = 16 * 1024;
/// Time for a request and for its response.
const TIMEOUT: Duration = Duration::from_secs(5);

const OK: &str = "200 OK";

/// A response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Page {
    /// The code and the reason in the first line.
    pub status: &'static str,
    /// Value of the header `Content-Type`.
    pub content_type: &'static str,
    #[allow(missing_docs)]
    pub body: String,
}

impl Page {
    /// Returns a page for Prometheus.
    #[must_use]
    pub fn metrics(body: String) -> Page {
        Page { status: OK, content_type: "text/plain; version=0.0.4; charset=utf-8", body }
    }

    /// Returns a page for browsers.
    #[must_use]
    pub fn html(body: String) -> Page {
        Page { status: OK, content_type: "text/html; charset=utf-8", body }
    }

    /// Returns the result of a health check.
    #[must_use]
    pub fn health(result: Result<(), &str>) -> Page {
        result.map_or_else(
            |why| Page { status: "503 Service Unavailable", ..text(&format!("{why}\n")) },
            |()| text("ok\n"),
        )
    }

    /// Returns the refusal of a client on another host.
    #[must_use]
    pub fn protected() -> Page {
        let why = "This server is in protected mode. Give it a password, or set protected-mode to no.\n";
        Page { status: "403 Forbidden", ..text(why) }
    }

    /// Returns data for programs.
    #[must_use]
    pub fn json(body: String) -> Page {
        Page { status: OK, content_type: "application/json", body }
    }
}

/// Number of connections that wait to be accepted.
const BACKLOG: i32 = 1024;

/// The listening sockets of `metrics-port`. They stay open if this is dropped.
#[derive(Debug, Default)]
pub struct Port(Vec<mpsc::Sender<()>>);

impl Port {
    /// Returns when the sockets are closed.
    pub async fn close(self) {
        for thread in self.0 {
            // The thread drops the receiver after its socket.
            let _ = thread.try_send(());
            thread.closed().await;
        }
    }
}

/// The host of a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum Origin {
    Local,
    Remote,
}

/// Serves pages on `metrics-port`, if there is one. `tls` is for `metrics-tls`.
///
/// # Errors
/// If another program uses the port, or a thread cannot be started.
pub fn open(
    config: &ServerConfig,
    tls: &Arc<tls::Current>,
    page: impl Fn(&str, Origin) -> Option<Page> + Clone + Send + Sync + 'static,
) -> Result<Port, String> {
    if config.metrics_port == 0 {
        return Ok(Port::default());
    }
    let tls = config.metrics_tls.then(|| tls.clone());
    let listeners =
        listen::tcp_of(config, config.metrics_port, BACKLOG).map_err(|error| error.to_string())?;
    let max = limits::add_files(config.maxclients, MAX_CONNECTIONS).max(MIN_CONNECTIONS) as usize
        / listeners.len().max(1);
    let threads = listeners
        .into_iter()
        .map(|listener| serve_at_most(max.max(1), listener, tls.clone(), Hosts::Any, page.clone()));
    threads
        .collect::<io::Result<_>>()
        .map(Port)
        .map_err(|error| format!("Can't start a thread for metrics: {error}"))
}

/// Serves the pages that `page` returns for a path, on a thread of its own, until the process ends.
///
/// # Errors
/// If the thread cannot be started.
pub fn serve(
    listener: TcpListener,
    hosts: Hosts,
    page: impl Fn(&str) -> Option<Page> + Send + Sync + 'static,
) -> io::Result<()> {
    serve_at_most(MAX_CONNECTIONS as usize, listener, None, hosts, move |path, _| page(path)).map(drop)
}

/// Returns the response to a request.
type Pages = Arc<dyn Fn(&[u8], Origin) -> String + Send + Sync>;

/// Returns the sender of the request to stop.
fn serve_at_most(
    max_connections: usize,
    listener: TcpListener,
    tls: Option<Arc<tls::Current>>,
    hosts: Hosts,
    page: impl Fn(&str, Origin) -> Option<Page> + Send + Sync + 'static,
) -> io::Result<mpsc::Sender<()>> {
    listener.set_nonblocking(true)?;
    let (stop, mut stopped) = mpsc::channel(1);
    let pages: Pages = Arc::new(move |request, origin| response(request, &hosts, &|path| page(path, origin)));
    let accept = move || async move {
        let listener = tokio::net::TcpListener::from_std(listener)?;
        let mut connections = Connections::new(max_connections);
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                // Usually there is no free file descriptor.
                sleep(Duration::from_millis(100)).await;
                continue;
            };
            let (pages, tls) = (pages.clone(), tls.clone());
            // A client that disconnects or is too slow needs no response.
            connections
                .add(|stage| async move { _ = answer(stream, tls.as_deref(), pages, &stage).await })
                .await;
        }
    };
    let run = move || {
        let mut builder = Builder::new_current_thread();
        builder.enable_all().max_blocking_threads(MAX_PAGE_THREADS).thread_name("http");
        let serve = async move {
            tokio::select! {
                ended = accept() => ended,
                Some(()) = stopped.recv() => Ok(()),
            }
        };
        let ended: io::Result<()> =
            builder.build_local(LocalOptions::default()).and_then(|runtime| runtime.block_on(serve));
        if let Err(error) = ended {
            tracing::warn!("Can't serve HTTP: {error}");
        }
    };
    thread::Builder::new().name("metrics".into()).spawn(run).map(|_| stop)
}

async fn answer(
    socket: TcpStream,
    tls: Option<&tls::Current>,
    pages: Pages,
    stage: &Cell<Stage>,
) -> io::Result<()> {
    let origin = if tcp::is_local(Some(socket.peer_addr()?.ip())) { Origin::Local } else { Origin::Remote };
    let receive = async {
        socket.peek(&mut [0]).await?;
        stage.set(Stage::Requesting);
        let mut stream = match tls {
            Some(tls) => Stream::accept_tls(socket, &*tls.get().ok_or(io::ErrorKind::NotConnected)?),
            None => Stream::Tcp(socket),
        };
        let request = read_request(&mut stream).await?;
        io::Result::Ok((stream, request))
    };
    let (mut stream, request) = timeout(TIMEOUT, receive).await??;
    stage.set(Stage::Responding);
    // Making a page waits for the node or sentinel.
    let response = tokio::task::spawn_blocking(move || pages(&request, origin)).await?;
    let send = async {
        stream.write_all(response.as_bytes()).await?;
        stream.shutdown().await
    };
    timeout(TIMEOUT, send).await?
}

fn response(request: &[u8], hosts: &Hosts, page: &dyn Fn(&str) -> Option<Page>) -> String {
    let mut words = request.split(|byte| byte.is_ascii_whitespace());
    let (method, path) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let path = std::str::from_utf8(path).unwrap_or_default();
    let path = path.split('?').next().unwrap_or_default();
    let (status, page) = match method {
        _ if !hosts.admit(request) => {
            ("403 Forbidden", text("To serve the page under this name, pass it with --allow-host.\n"))
        }
        b"GET" | b"HEAD" => match page(path) {
            Some(page) => (page.status, page),
            None => ("404 Not Found", text("There is no such page.\n")),
        },
        _ => ("405 Method Not Allowed", text("Only GET is supported.\n")),
    };
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {}\r\nContent-Length: {}\r\nCache-Control: no-store\r\nConnection: close\r\n\r\n",
        page.content_type,
        page.body.len()
    );
    if method == b"HEAD" { head } else { head + &page.body }
}

fn text(body: &str) -> Page {
    Page { status: OK, content_type: "text/plain; charset=utf-8", body: body.to_owned() }
}

/// Reads up to the empty line after the headers.
async fn read_request(stream: &mut Stream) -> io::Result<Vec<u8>> {
    let (mut request, mut piece) = (Vec::new(), [0; 1024]);
    while !request.windows(4).any(|end| end == b"\r\n\r\n") && !request.windows(2).any(|end| end == b"\n\n") {
        if request.len() > MAX_REQUEST {
            return Err(io::ErrorKind::InvalidData.into());
        }
        match stream.read(&mut piece).await? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            n => request.extend_from_slice(&piece[..n]),
        }
    }
    Ok(request)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read as _, Write as _};
    use std::net::TcpStream;

    fn ask(addr: std::net::SocketAddr, request: &[u8]) -> String {
        let mut stream = TcpStream::connect(addr).expect("a connection");
        stream.write_all(request).expect("writable");
        let mut response = String::new();
        // The server may close a wrong request early.
        let _ = stream.read_to_string(&mut response);
        response
    }

    #[test]
    fn pages_are_returned_and_wrong_requests_refused() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let addr = listener.local_addr().expect("an address");
        serve(listener, Hosts::Any, |path| (path == "/metrics").then(|| text("up 1\n"))).expect("a thread");
        let page = ask(addr, b"GET /metrics?x=1 HTTP/1.1\r\nHost: a\r\n\r\n");
        assert!(page.starts_with("HTTP/1.1 200 OK\r\n") && page.ends_with("\r\n\r\nup 1\n"), "{page}");
        assert!(ask(addr, b"HEAD /metrics HTTP/1.1\r\n\r\n").ends_with("\r\n\r\n"));
        assert!(ask(addr, b"GET /other HTTP/1.1\r\n\r\n").starts_with("HTTP/1.1 404 "));
        assert!(ask(addr, b"POST /metrics HTTP/1.1\r\n\r\n").starts_with("HTTP/1.1 405 "));
        assert_eq!(ask(addr, &[b'x'; MAX_REQUEST + 2000]), "");
    }

    #[test]
    fn idle_connections_do_not_keep_others_out() {
        for sent in [&b""[..], b"GET /metrics HT"] {
            let listener = listen::tcp(&["127.0.0.1".to_owned()], 0, BACKLOG).expect("a port").remove(0);
            let addr = listener.local_addr().expect("an address");
            serve(listener, Hosts::Any, |_| Some(text("up 1\n"))).expect("a thread");
            let mut idle: Vec<_> =
                (0..300).map(|_| TcpStream::connect(addr).expect("a connection")).collect();
            // The server may have closed some already.
            idle.iter_mut().for_each(|stream| _ = stream.write_all(sent));
            assert!(ask(addr, b"GET /metrics HTTP/1.0\n\n").ends_with("up 1\n"));
            let is_open = |stream: &&TcpStream| {
                stream.set_nonblocking(true).expect("a socket");
                stream.peek(&mut [0]).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
            };
            assert!(idle.iter().filter(is_open).count() <= MAX_CONNECTIONS as usize);
        }
    }

    #[test]
    fn more_requests_than_places_are_all_answered() {
        let listener = listen::tcp(&["127.0.0.1".to_owned()], 0, BACKLOG).expect("a port").remove(0);
        let addr = listener.local_addr().expect("an address");
        let mut clients: Vec<_> = (0..20).map(|_| TcpStream::connect(addr).expect("a connection")).collect();
        clients.iter_mut().for_each(|stream| stream.write_all(b"GET / HTTP/1.0\n\n").expect("writable"));
        serve_at_most(2, listener, None, Hosts::Any, |_, _| Some(text("up 1\n"))).expect("a thread");
        for stream in clients {
            assert!(io::read_to_string(stream).expect("a response").ends_with("up 1\n"));
        }
    }
}
