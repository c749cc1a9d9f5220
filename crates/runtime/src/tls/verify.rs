//! Connects the checks of peers to `rustls`: their certificates, and their proof that they have the key.

use super::adapted::{Adapted, HostName, Position};
use super::authorities::{Authorities, Peer};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::server::ParsedCertificate;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::sync::Arc;

/// Returns a certificate with the same key that `rustls` can read.
fn readable<'a>(certificate: &CertificateDer<'a>) -> CertificateDer<'a> {
    let adapted = ParsedCertificate::try_from(certificate)
        .err()
        .and_then(|_| Adapted::of(certificate, Position::Peer(HostName::Any)));
    adapted.map_or_else(|| certificate.clone(), |adapted| adapted.certificate)
}

/// The methods that both verifiers have.
macro_rules! handshake_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls12_signature(message, &readable(certificate), signature, &self.authorities.algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            verify_tls13_signature(message, &readable(certificate), signature, &self.authorities.algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            self.authorities.algorithms.supported_schemes()
        }
    };
}

/// Checks servers.
#[derive(Debug)]
pub(super) struct Servers {
    pub(super) authorities: Arc<Authorities>,
    pub(super) host_name: HostName,
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let peer = Peer::Server((self.host_name == HostName::Checked).then_some(server_name));
        self.authorities
            .verify(end_entity, intermediates, peer, now)
            .map(|()| ServerCertVerified::assertion())
    }

    handshake_signatures!();
}

/// Checks clients.
#[derive(Debug)]
pub(super) struct Clients {
    pub(super) authorities: Arc<Authorities>,
    /// Whether a client without a certificate is refused.
    pub(super) is_mandatory: bool,
}

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.authorities.subjects
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.authorities
            .verify(end_entity, intermediates, Peer::Client, now)
            .map(|()| ClientCertVerified::assertion())
    }

    handshake_signatures!();
}
