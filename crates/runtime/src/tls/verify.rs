//! Checks the certificates of the other side, and explains why they are rejected.

use super::files::{date, validity};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    AlertDescription, CertificateError, DigitallySignedStruct, DistinguishedName, Error, InvalidMessage,
    RootCertStore, SignatureScheme,
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::io;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// Whether a server's certificate must name its host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum HostName {
    Checked,
    Any,
}

/// Certificates that are themselves in the list of authorities. OpenSSL accepts them, and people who create one certificate
/// for everything rely on that.
fn is_trusted(trusted: &[CertificateDer<'_>], certificate: &CertificateDer<'_>, now: UnixTime) -> bool {
    let now = UNIX_EPOCH + Duration::from_secs(now.as_secs());
    trusted.iter().any(|authority| authority == certificate)
        && validity(certificate).is_some_and(|validity| validity.problem(now).is_none())
}

/// Checks servers.
#[derive(Debug)]
pub(super) struct Servers {
    inner: Arc<WebPkiServerVerifier>,
    trusted: Arc<[CertificateDer<'static>]>,
    host_name: HostName,
}

impl Servers {
    pub(super) fn new(
        roots: Arc<RootCertStore>,
        trusted: Arc<[CertificateDer<'static>]>,
        provider: &Arc<CryptoProvider>,
        host_name: HostName,
    ) -> Result<Servers, String> {
        let inner = WebPkiServerVerifier::builder_with_provider(roots, provider.clone()).build();
        Ok(Servers { inner: inner.map_err(|error| error.to_string())?, trusted, host_name })
    }
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        use CertificateError::{NotValidForName, NotValidForNameContext};
        let verify = |name: &ServerName<'_>| {
            self.inner.verify_server_cert(end_entity, intermediates, name, ocsp_response, now)
        };
        let mut result = verify(server_name);
        for name in super::names::of(server_name) {
            result = result.or_else(|_| verify(&name));
        }
        match result {
            // The name is checked last, so everything else is right.
            Err(Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }))
                if self.host_name == HostName::Any =>
            {
                Ok(ServerCertVerified::assertion())
            }
            Err(Error::InvalidCertificate(CertificateError::Other(_)))
                if is_trusted(&self.trusted, end_entity, now) =>
            {
                Ok(ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}

/// Checks clients.
#[derive(Debug)]
pub(super) struct Clients {
    pub(super) inner: Arc<dyn ClientCertVerifier>,
    pub(super) trusted: Arc<[CertificateDer<'static>]>,
}

impl ClientCertVerifier for Clients {
    fn offer_client_auth(&self) -> bool {
        self.inner.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.inner.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.inner.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        match self.inner.verify_client_cert(end_entity, intermediates, now) {
            Err(Error::InvalidCertificate(CertificateError::Other(_)))
                if is_trusted(&self.trusted, end_entity, now) =>
            {
                Ok(ClientCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}

/// Explains an error for operators: what is wrong with which certificate, and where to change it.
#[must_use]
pub fn explain(error: &Error) -> String {
    let time = |time: &UnixTime| date(UNIX_EPOCH + Duration::from_secs(time.as_secs()));
    match error {
        Error::InvalidCertificate(error) => match error {
            CertificateError::ExpiredContext { not_after, .. } => {
                format!("the other side's certificate has expired on {} (notAfter)", time(not_after))
            }
            CertificateError::NotValidYetContext { not_before, .. } => {
                format!("the other side's certificate is not valid before {} (notBefore)", time(not_before))
            }
            // A new authority often has the name of the old one. Then only its signature differs.
            CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                "the other side's certificate is not issued by an authority of \
                 tls-ca-cert-file or tls-ca-cert-dir"
                    .to_owned()
            }
            CertificateError::NotValidForNameContext { expected, presented } => format!(
                "the other side's certificate is for {} (subjectAltName), not for {}",
                if presented.is_empty() { "no host".to_owned() } else { presented.join(", ") },
                expected.to_str()
            ),
            error => format!("the other side's certificate is not accepted: {error}"),
        },
        Error::NoCertificatesPresented => {
            "the other side has sent no certificate (tls-auth-clients)".to_owned()
        }
        Error::AlertReceived(alert) => match alert {
            AlertDescription::UnknownCA | AlertDescription::BadCertificate => {
                format!("the other side does not accept our certificate ({alert:?})")
            }
            AlertDescription::CertificateExpired => {
                "the other side says that our certificate has expired (tls-cert-file)".to_owned()
            }
            AlertDescription::CertificateRequired => {
                "the other side needs a certificate from us (tls-auth-clients)".to_owned()
            }
            alert => format!("the other side ended the TLS handshake: {alert:?}"),
        },
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            "the other side does not use TLS on this connection".to_owned()
        }
        Error::PeerIncompatible(why) => format!("no common TLS version or cipher: {why:?}"),
        Error::InconsistentKeys(_) => "does not belong to the certificate".to_owned(),
        error => error.to_string(),
    }
}

/// Replaces the text of an I/O error by an explanation if TLS is the cause.
#[must_use]
pub fn explained(error: io::Error) -> io::Error {
    let cause = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>()).map(explain);
    match cause {
        Some(text) => io::Error::new(error.kind(), text),
        // A program that was killed does not end its TLS session.
        None if error.kind() == io::ErrorKind::UnexpectedEof => {
            io::Error::new(error.kind(), "the other side has closed the connection")
        }
        None => error,
    }
}
