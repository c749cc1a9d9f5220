//! Finds out whether a sentinel requires client certificates, which it does not report on request.

use std::io::{Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustls::client::{ResolvesClientCert, Resumption};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, SignatureScheme};
use tanist_runtime::connect::blocking::to_host;
use tanist_runtime::stream::blocking::BlockingStream;
use tanist_topology::Endpoint;

/// Time limit of the connection and of the reply.
const TIMEOUT: Duration = Duration::from_secs(3);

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
    let mut config = ClientConfig::clone(&*tanist_client::tls()?);
    config.client_auth_cert_resolver = resolver.clone();
    // A resumed session would count as one with the certificate.
    config.resumption = Resumption::disabled();
    let socket = to_host(&server.host, server.port, TIMEOUT).ok()?;
    socket.set_read_timeout(Some(TIMEOUT)).ok()?;
    let mut stream = BlockingStream::open_tls(socket, &Arc::new(config)).ok()?;
    stream.write_all(b"PING\r\n").and_then(|()| stream.flush()).ok()?;
    stream.read_exact(&mut [0]).ok()?;
    Some(if resolver.0.load(Ordering::Relaxed) { "optional" } else { "no" })
}
