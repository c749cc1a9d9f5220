//! Lookups and connections for threads that wait for them. Timeouts do not include the lookup.

use super::NAMES;
use crate::tls::note_host_name;
use std::io;
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::sync::OnceLock;
use std::time::Duration;
use tokio::runtime::{Builder, Handle, Runtime};

/// Returns the addresses of a host, beginning with the one that has worked last.
///
/// # Errors
/// If the name has no address.
pub fn lookup(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = host.parse() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    Ok(super::in_order(block_on(super::lookup(host, port))?, NAMES.reached(host)))
}

/// Connects to a host. Its certificate may then be for this name.
///
/// # Errors
/// If it has no address, or none accepts the connection in time.
pub fn to_host(host: &str, port: u16, timeout: Duration) -> io::Result<TcpStream> {
    to_host_at(host, lookup(host, port)?, timeout)
}

/// Connects to a host whose addresses were [looked up](lookup).
///
/// # Errors
/// If none accepts the connection in time.
pub fn to_host_at(host: &str, addresses: Vec<SocketAddr>, timeout: Duration) -> io::Result<TcpStream> {
    let stream = open(host, addresses, None, timeout)?;
    note_host_name(stream.peer_addr()?.ip(), host);
    Ok(stream)
}

/// Connects to an address, from the address `source` of this host if that matters.
///
/// # Errors
/// If it does not accept the connection in time.
pub fn to_address(address: SocketAddr, source: Option<IpAddr>, timeout: Duration) -> io::Result<TcpStream> {
    open("", vec![address], source, timeout)
}

fn open(
    host: &str,
    addresses: Vec<SocketAddr>,
    source: Option<IpAddr>,
    timeout: Duration,
) -> io::Result<TcpStream> {
    let stream = block_on(async { super::open(host, addresses, source, Some(timeout)).await?.into_std() })?;
    stream.set_nonblocking(false)?;
    Ok(stream)
}

/// Returns the runtime that all waiting threads share. It has no thread and no tasks, so each socket is created by its caller,
/// in the network namespace of that thread.
fn runtime() -> io::Result<&'static Runtime> {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    if let Some(runtime) = RUNTIME.get() {
        return Ok(runtime);
    }
    let runtime = Builder::new_current_thread().enable_io().build()?;
    Ok(RUNTIME.get_or_init(|| runtime))
}

fn block_on<T: Send>(work: impl Future<Output = io::Result<T>> + Send) -> io::Result<T> {
    let run = || runtime()?.block_on(work);
    if Handle::try_current().is_err() {
        return run();
    }
    // A thread cannot run a second runtime.
    std::thread::scope(|scope| scope.spawn(run).join())
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::net::TcpListener;

    #[tokio::test]
    async fn connection_to_a_name_works_inside_a_runtime() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let mut stream = to_host("localhost", port, Duration::from_secs(60)).unwrap();
        let server = std::thread::spawn(move || listener.accept().unwrap().0.write_all(b"hello").unwrap());
        let mut text = String::new();
        stream.read_to_string(&mut text).unwrap();
        server.join().unwrap();
        assert_eq!(text, "hello");
        assert_eq!(lookup("localhost", port).unwrap()[0], ([127, 0, 0, 1], port).into());
    }

    #[test]
    fn thread_that_waits_for_a_silent_address_does_not_block_others() {
        let (socket, silent) = super::super::tests::silent("127.0.0.2");
        let waiting = std::thread::spawn(move || to_address(silent, None, Duration::from_secs(600)));
        let connect = || {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            for _ in 0..20 {
                to_address(listener.local_addr().unwrap(), None, Duration::from_secs(60)).unwrap();
            }
        };
        std::thread::scope(|scope| (0..8).for_each(|_| _ = scope.spawn(connect)));
        assert!(!waiting.is_finished());
        drop(socket);
        assert_eq!(waiting.join().unwrap().unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
    }
}
