//! Finds out what sentinels do not report on request: where they listen, and whether they require client certificates.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use rustls::client::{ResolvesClientCert, Resumption};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, SignatureScheme};
use tanist_runtime::stream::blocking::BlockingStream;
use tanist_topology::Endpoint;

use crate::client::{self, Client, fields, items, text};

/// The channel of the nodes on which each sentinel announces itself every two seconds.
const HELLO: &str = "__sentinel__:hello";
/// Time for a hello message of each sentinel, or for a reply.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the number of sentinels that are connected to the node; 0 if the node refuses the request.
pub(super) fn count_sentinels(node: &mut Client) -> usize {
    let reply = node.request(&["PUBSUB", "NUMSUB", HELLO]).ok();
    reply.and_then(|reply| fields(&reply).get(HELLO)?.parse().ok()).unwrap_or(0)
}

/// Returns the addresses of up to `count` sentinels that announce themselves on the node.
pub(super) fn announced_sentinels(mut node: Client, count: usize) -> BTreeSet<Endpoint> {
    let (start, mut found) = (Instant::now(), BTreeSet::new());
    if node.request(&["SUBSCRIBE", HELLO]).is_ok() {
        while found.len() < count
            && start.elapsed() < TIMEOUT
            && let Ok(message) = node.read()
        {
            found.extend(items(&message).last().and_then(text).and_then(|hello| sender(&hello)));
        }
    }
    found
}

fn sender(hello: &str) -> Option<Endpoint> {
    let [host, port, _, _, _, _, _, _] = hello.split(',').collect::<Vec<_>>()[..] else { return None };
    Some(Endpoint::new(host, port.parse().ok()?))
}

/// Shows no certificate, and records whether the server has requested one.
#[derive(Debug, Default)]
struct NoCertificate(AtomicBool);

impl ResolvesClientCert for NoCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.store(true, Ordering::Relaxed);
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

/// Returns the server's `tls-auth-clients` if it replies to a client without a certificate.
pub(super) fn relaxed_client_authentication(server: &Endpoint) -> Option<&'static str> {
    let resolver = Arc::new(NoCertificate::default());
    let mut config = ClientConfig::clone(&*client::tls()?);
    config.client_auth_cert_resolver = resolver.clone();
    // A resumed session would count as one with the certificate.
    config.resumption = Resumption::disabled();
    let mut addresses = (server.host.as_str(), server.port).to_socket_addrs().ok()?;
    let socket = addresses.find_map(|address| TcpStream::connect_timeout(&address, TIMEOUT).ok())?;
    socket.set_read_timeout(Some(TIMEOUT)).ok()?;
    let mut stream = BlockingStream::open_tls(socket, &Arc::new(config)).ok()?;
    stream.write_all(b"PING\r\n").and_then(|()| stream.flush()).ok()?;
    stream.read_exact(&mut [0]).ok()?;
    Some(if resolver.0.load(Ordering::Relaxed) { "optional" } else { "no" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hello_message_names_its_sentinel() {
        assert_eq!(sender("10.0.0.2,5000,id,3,shop,10.0.0.1,6379,3"), Some(Endpoint::new("10.0.0.2", 5000)));
        assert_eq!(sender("10.0.0.2,5000"), None);
    }
}
