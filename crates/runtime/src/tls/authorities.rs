//! The trusted certificates, and the check of a peer's chain against them. `webpki` does the check.

use super::adapted::{Adapted, HostName};
use super::explain::{refusal, rejection};
use super::files::Loaded;
use super::x509::Fields;
use super::{TlsError, names};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::{CertificateError, DistinguishedName, Error};
use rustls_pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, TrustAnchor, UnixTime};
use std::time::{Duration, UNIX_EPOCH};
use webpki::{EndEntityCert, KeyUsage};

/// Maximum number of issuers that are added to a certificate.
const MAX_ISSUERS: usize = 6;

/// The side that a peer is on.
#[derive(Clone, Copy, Debug)]
pub(super) enum Peer<'a> {
    Client,
    /// With the name that its certificate must have, if any.
    Server(Option<&'a ServerName<'a>>),
}

/// The certificates of `tls-ca-cert-file` and `tls-ca-cert-dir`.
#[derive(Debug)]
pub(super) struct Authorities {
    trusted: Vec<Loaded>,
    /// Of those that may issue certificates. The directory often has the certificates of members and clients, too.
    anchors: Vec<TrustAnchor<'static>>,
    /// The subjects of all, from which clients choose their certificate.
    pub(super) subjects: Vec<DistinguishedName>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

impl Authorities {
    pub(super) fn new(
        trusted: Vec<Loaded>,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Result<Authorities, TlsError> {
        let (mut anchors, mut subjects) = (Vec::new(), Vec::new());
        for certificate in &trusted {
            let anchor = webpki::anchor_from_trusted_cert(&certificate.der).map_err(|error| {
                certificate.error(format!("has a certificate that cannot be used: {error}"))
            })?;
            subjects.push(DistinguishedName::in_sequence(&anchor.subject));
            if certificate.fields.is_authority() {
                anchors.push(anchor.to_owned());
            }
        }
        Ok(Authorities { trusted, anchors, subjects, algorithms })
    }

    /// Returns the intermediate authorities above a certificate. OpenSSL sends them with a certificate whose file has none,
    /// so peers may have only the root.
    pub(super) fn issuers_of<'a>(&'a self, mut certificate: &'a Fields) -> Vec<CertificateDer<'static>> {
        let mut issuers = Vec::new();
        while issuers.len() < MAX_ISSUERS {
            let named = self
                .trusted
                .iter()
                .filter(|other| certificate.names_as_issuer(&other.fields) && !other.fields.is_self_issued());
            // A renewed authority keeps its name.
            let Some(issuer) = named.max_by_key(|other| other.facts.validity.until) else { break };
            issuers.push(issuer.der.clone());
            certificate = &issuer.fields;
        }
        issuers
    }

    /// Checks the certificate of a peer, with the issuers that it has sent.
    pub(super) fn verify(
        &self,
        certificate: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        peer: Peer<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let fields = Fields::parse(certificate);
        if let Some(key) = fields.as_ref().and_then(Fields::unsupported_key) {
            return Err(refusal::peer_key(&key));
        }
        // A root that is sent along adds nothing, and `webpki` would report its version as the cause of any failure.
        let is_old_root =
            |der: &[u8]| Fields::parse(der).is_some_and(|f| f.is_version_1() && f.is_self_issued());
        let issuers: Vec<_> = issuers.iter().filter(|der| !is_old_root(der)).cloned().collect();
        // One self-signed certificate often serves as the authority and for all members.
        let pinned = self.trusted.iter().find(|trusted| trusted.der == *certificate);
        let own_anchor = pinned.filter(|pinned| pinned.fields.is_self_issued());
        let own_anchor = own_anchor.and_then(|pinned| webpki::anchor_from_trusted_cert(&pinned.der).ok());
        let anchors = own_anchor.as_ref().map_or(&self.anchors[..], std::slice::from_ref);
        let check = |certificate: &CertificateDer<'_>, algorithms: &[&dyn SignatureVerificationAlgorithm]| {
            let certificate = EndEntityCert::try_from(certificate)?;
            let usage =
                if matches!(peer, Peer::Client) { KeyUsage::client_auth() } else { KeyUsage::server_auth() };
            certificate.verify_for_usage(algorithms, anchors, &issuers, now, usage, None, None)?;
            let Peer::Server(Some(name)) = peer else { return Ok(()) };
            names::of(name).iter().fold(certificate.verify_is_valid_for_subject_name(name), |result, name| {
                result.or_else(|_| certificate.verify_is_valid_for_subject_name(name))
            })
        };
        let Err(mut error) = check(certificate, self.algorithms.all) else { return Ok(()) };
        let time = UNIX_EPOCH + Duration::from_secs(now.as_secs());
        // Such a certificate identifies its owner by being trusted itself, whatever host it names.
        if matches!(error, webpki::Error::CaUsedAsEndEntity | webpki::Error::UnsupportedCertVersion)
            && pinned.is_some_and(|pinned| pinned.facts.validity.problem(time).is_none())
        {
            return Ok(());
        }
        let host_name = if matches!(peer, Peer::Server(Some(_))) { HostName::Checked } else { HostName::Any };
        if let Some(adapted) = Adapted::of(certificate, host_name) {
            let algorithms: Vec<_> = self.algorithms.all.iter().map(|a| adapted.over_original(*a)).collect();
            let algorithms: Vec<_> =
                algorithms.iter().map(|a| a as &dyn SignatureVerificationAlgorithm).collect();
            match check(&adapted.certificate, &algorithms) {
                Ok(()) => return Ok(()),
                Err(cause) => error = cause,
            }
        }
        let error = rejection(error);
        let is_about_time_or_name = matches!(
            error,
            Error::InvalidCertificate(
                CertificateError::ExpiredContext { .. }
                    | CertificateError::NotValidYetContext { .. }
                    | CertificateError::NotValidForNameContext { .. }
            )
        );
        let sent = fields.into_iter().chain(issuers.iter().filter_map(|der| Fields::parse(der)));
        Err(sent
            .filter(|_| !is_about_time_or_name)
            .find_map(|sent| self.unusable_issuer(&sent))
            .unwrap_or(error))
    }

    /// Returns why the trusted certificate with the name of this one's issuer cannot confirm it, if that is so.
    fn unusable_issuer(&self, certificate: &Fields) -> Option<Error> {
        let issuer = self.trusted.iter().find(|trusted| certificate.names_as_issuer(&trusted.fields))?;
        match issuer.fields.unsupported_key() {
            Some(key) => Some(refusal::authority_key(&issuer.facts.file, &key)),
            None => (!issuer.fields.is_authority()).then(|| refusal::no_authority(Some(&issuer.facts.file))),
        }
    }
}
