//! The trusted certificates, and the check of a peer's chain against them. `webpki` builds and verifies the chain, and
//! [`limits`] adds the checks that it leaves out.

use super::adapted::{Adapted, HostName, OverOriginal, Position};
use super::explain::{refusal, rejection};
use super::files::Loaded;
use super::limits::{self, Issuer, Side};
use super::x509::Fields;
use super::{TlsError, names};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::{CertificateError, DistinguishedName, Error};
use rustls_pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, TrustAnchor, UnixTime};
use std::cell::Cell;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use webpki::{EndEntityCert, KeyUsage, VerifiedPath};

/// Maximum number of issuers that are added to a certificate.
const MAX_ISSUERS: usize = 6;

/// The side that a peer is on.
#[derive(Clone, Copy, Debug)]
pub(super) enum Peer<'a> {
    Client,
    /// With the name that its certificate must have, if any.
    Server(Option<&'a ServerName<'a>>),
}

/// How a trusted certificate is used in chains.
#[derive(Debug)]
enum Role {
    /// Its issuer is not trusted, or it is its own issuer. If it is an authority, it ends chains.
    Top(TrustAnchor<'static>),
    /// Its issuer is trusted too. It only completes chains, like a certificate that a peer has sent.
    Below(Adapted),
}

/// The certificates of `tls-ca-cert-file` and `tls-ca-cert-dir`. The directory often has those of members and clients, too.
#[derive(Debug)]
pub(super) struct Authorities {
    trusted: Vec<Loaded>,
    /// The role of each of `trusted`.
    roles: Vec<Role>,
    /// The subjects of all, from which clients choose their certificate.
    pub(super) subjects: Vec<DistinguishedName>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

/// The certificates from which the chain of one peer may be built.
#[derive(Default)]
struct Candidates<'a> {
    anchors: Vec<(Issuer<'a>, TrustAnchor<'a>)>,
    intermediates: Vec<(Issuer<'a>, &'a Adapted)>,
}

impl Authorities {
    pub(super) fn new(
        trusted: Vec<Loaded>,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> Result<Authorities, TlsError> {
        let (mut roles, mut subjects) = (Vec::new(), Vec::new());
        for certificate in &trusted {
            let unusable =
                |error| certificate.error(format!("has a certificate that cannot be used: {error}"));
            let anchor = webpki::anchor_from_trusted_cert(&certificate.der).map_err(unusable)?;
            subjects.push(DistinguishedName::in_sequence(&anchor.subject));
            roles.push(
                if trusted.iter().any(|other| certificate.fields.is_below(&other.fields, &algorithms)) {
                    let copy = Adapted::of(&certificate.der, Position::Issuer);
                    Role::Below(copy.ok_or_else(|| unusable(webpki::Error::BadDer))?)
                } else {
                    Role::Top(anchor.to_owned())
                },
            );
        }
        Ok(Authorities { trusted, roles, subjects, algorithms })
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
            // A renewed authority keeps its name, but may have a new key.
            let rank = |other: &&Loaded| {
                (certificate.is_signed_by(&other.fields, &self.algorithms), other.facts.validity.until)
            };
            let Some(issuer) = named.max_by_key(rank) else { break };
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
        let (side, host) = match peer {
            Peer::Client => (Side::Client, None),
            Peer::Server(host) => (Side::Server, host),
        };
        let fields = Fields::parse(certificate).ok_or(CertificateError::BadEncoding)?;
        if let Some(key) = fields.unsupported_key() {
            return Err(refusal::peer_key(&key));
        }
        limits::check_purpose(&fields, side)?;
        let host_name = if host.is_some() { HostName::Checked } else { HostName::Any };
        let copy =
            Adapted::of(certificate, Position::Peer(host_name)).ok_or(CertificateError::BadEncoding)?;
        let end_entity = EndEntityCert::try_from(&copy.certificate).map_err(rejection)?;
        let check = Check { fields: &fields, copy: &copy, end_entity: &end_entity, side, now };
        match self.own_anchor(certificate) {
            Some(anchor) => self.verify_self_signed(&check, anchor)?,
            None => self.verify_chain(&check, issuers)?,
        }
        let Some(host) = host else { return Ok(()) };
        let has_name = |name: &ServerName<'_>| end_entity.verify_is_valid_for_subject_name(name);
        let result =
            names::of(host).iter().fold(has_name(host), |result, name| result.or_else(|_| has_name(name)));
        result.map_err(rejection)
    }

    /// Returns the anchor of a certificate that is self-signed and trusted. One such certificate often serves all members.
    fn own_anchor(&self, certificate: &CertificateDer<'_>) -> Option<TrustAnchor<'_>> {
        match self.trusted.iter().zip(&self.roles).find(|(trusted, _)| trusted.der == *certificate)? {
            // Name constraints apply only to the certificates below it.
            (trusted, Role::Top(anchor)) if trusted.fields.is_self_issued() => {
                Some(TrustAnchor { name_constraints: None, ..anchor.clone() })
            }
            _ => None,
        }
    }

    fn verify_self_signed(&self, check: &Check<'_>, anchor: TrustAnchor<'_>) -> Result<(), Error> {
        match check.run(&self.algorithms, &[anchor], &[], &|_| Ok(())) {
            // The certificate is trusted byte for byte, so its signature may be weak. `webpki` has checked the dates before.
            Err(webpki::Error::UnsupportedSignatureAlgorithmContext(_)) => Ok(()),
            result => result.map_err(rejection),
        }
    }

    fn verify_chain(&self, check: &Check<'_>, sent: &[CertificateDer<'_>]) -> Result<(), Error> {
        let read =
            |der: &CertificateDer<'_>| Some((Fields::parse(der)?, Adapted::of(der, Position::Issuer)?));
        let mut sent: Vec<_> = sent.iter().filter_map(read).collect();
        // A root of version 1 adds nothing, and `webpki` would report its lack of `CA:TRUE` as the cause of any failure.
        sent.retain(|(fields, _)| !(fields.is_version_1() && fields.is_self_issued()));
        let candidates = self.candidates(check, &sent);
        let (ends, anchors): (Vec<_>, Vec<_>) = candidates.anchors.into_iter().unzip();
        let (middles, copies): (Vec<_>, Vec<_>) = candidates.intermediates.into_iter().unzip();
        // The callback can only return the errors of `webpki`, which then tries other chains.
        let violation = Cell::new(None);
        let check_limits = |path: &VerifiedPath<'_>| {
            let middle = |der| copies.iter().position(|copy| copy.certificate == der).map(|at| middles[at]);
            // A renewed root may differ from the old one in its dates alone, which an anchor does not have.
            let end =
                anchors.iter().position(|anchor| std::ptr::eq(anchor, path.anchor())).map(|at| ends[at]);
            let issuers = path.intermediate_certificates().map(|issuer| middle(issuer.der().into_owned()));
            let issuers: Option<Vec<_>> = issuers.chain([end]).collect();
            let issuers = issuers.ok_or(webpki::Error::UnknownIssuer)?;
            limits::check_chain(check.fields, &issuers, check.side, check.time()).map_err(|error| {
                violation.set(Some(error));
                webpki::Error::UnknownIssuer
            })
        };
        let Err(error) = check.run(&self.algorithms, &anchors, &copies, &check_limits) else { return Ok(()) };
        // `webpki` does not report which certificate is the cause.
        let cause = violation.take().or_else(|| match error {
            _ if check.fields.validity().problem(check.time()).is_some() => None,
            webpki::Error::CertExpired { .. }
            | webpki::Error::CertNotValidYet { .. }
            | webpki::Error::RequiredEkuNotFoundContext(_) => {
                middles.iter().find_map(|issuer| issuer.check(check.side, check.time()).err())
            }
            _ => {
                let mut chain = [check.fields].into_iter().chain(middles.iter().map(|issuer| issuer.fields));
                chain.find_map(|certificate| self.unusable_issuer(certificate))
            }
        });
        Err(cause.unwrap_or_else(|| rejection(error)))
    }

    /// Returns the trusted and the sent certificates that are above the peer's certificate according to their names.
    fn candidates<'a>(&'a self, check: &Check<'a>, sent: &'a [(Fields, Adapted)]) -> Candidates<'a> {
        let mut others = Candidates::default();
        for (trusted, role) in self.trusted.iter().zip(&self.roles) {
            let issuer = Issuer { fields: &trusted.fields, file: Some(&trusted.facts.file) };
            match role {
                _ if !trusted.fields.is_authority() => {}
                Role::Top(anchor) => others.anchors.push((issuer, borrowed(anchor))),
                Role::Below(copy) => others.intermediates.push((issuer, copy)),
            }
        }
        others.intermediates.extend(sent.iter().map(|(fields, copy)| (Issuer { fields, file: None }, copy)));
        let (mut found, mut pending) = (Candidates::default(), vec![check.fields]);
        while let Some(lower) = pending.pop() {
            found
                .anchors
                .extend(others.anchors.extract_if(.., |(issuer, _)| lower.names_as_issuer(issuer.fields)));
            for (issuer, copy) in
                others.intermediates.extract_if(.., |(issuer, _)| lower.names_as_issuer(issuer.fields))
            {
                // See `OverOriginal::copies`.
                if copy.signed != check.copy.signed
                    && found.intermediates.iter().all(|(_, other)| other.signed != copy.signed)
                {
                    found.intermediates.push((issuer, copy));
                    pending.push(issuer.fields);
                }
            }
        }
        found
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

fn borrowed<'a>(anchor: &'a TrustAnchor<'_>) -> TrustAnchor<'a> {
    TrustAnchor {
        subject: anchor.subject.as_ref().into(),
        subject_public_key_info: anchor.subject_public_key_info.as_ref().into(),
        name_constraints: anchor.name_constraints.as_deref().map(Into::into),
    }
}

/// The certificate of a peer in its three representations, and the use that it is checked for.
struct Check<'a> {
    fields: &'a Fields,
    copy: &'a Adapted,
    end_entity: &'a EndEntityCert<'a>,
    side: Side,
    now: UnixTime,
}

impl Check<'_> {
    fn time(&self) -> SystemTime {
        UNIX_EPOCH + Duration::from_secs(self.now.as_secs())
    }

    /// Lets `webpki` search for a valid chain that `accept` accepts too.
    fn run(
        &self,
        algorithms: &WebPkiSupportedAlgorithms,
        anchors: &[TrustAnchor<'_>],
        intermediates: &[&Adapted],
        accept: &dyn Fn(&VerifiedPath<'_>) -> Result<(), webpki::Error>,
    ) -> Result<(), webpki::Error> {
        let copies = &[&[self.copy], intermediates].concat();
        let algorithms: Vec<_> =
            algorithms.all.iter().map(|&algorithm| OverOriginal { copies, algorithm }).collect();
        let algorithms: Vec<_> =
            algorithms.iter().map(|a| a as &dyn SignatureVerificationAlgorithm).collect();
        let intermediates: Vec<CertificateDer<'_>> =
            intermediates.iter().map(|copy| copy.certificate.as_ref().into()).collect();
        let usage = if self.side == Side::Client { KeyUsage::client_auth() } else { KeyUsage::server_auth() };
        self.end_entity
            .verify_for_usage(&algorithms, anchors, &intermediates, self.now, usage, None, Some(accept))
            .map(drop)
    }
}
