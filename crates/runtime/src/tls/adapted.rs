//! Lets `webpki` verify certificates of peers that OpenSSL's commands make, but that the rules for web sites forbid:
//!
//! - version 1, from `openssl x509 -req` without extensions;
//! - `CA:TRUE` in the certificate of a peer, from `openssl req -x509 -CA` with the default configuration;
//! - policies that are marked as critical; OpenSSL does not check policies unless a program requests it;
//! - a host name in the common name only;
//! - URIs below a name constraint for URIs. The copy has no URIs, and [`super::limits`] checks those of the original.
//!
//! `webpki` gets a copy of version 3 that differs in these points alone, and checks its validity, purpose, names and chain.
//! The issuer has signed the original, so [`OverOriginal`] passes the original bytes to the signature algorithm. The copy is
//! a function of those bytes, so the signature covers all of it. The copy of a peer's own certificate never has `CA:TRUE`
//! and cannot issue certificates.

use super::x509::{Fields, URI};
use rustls_pki_types::{
    AlgorithmIdentifier, CertificateDer, DnsName, InvalidSignature, SignatureVerificationAlgorithm,
};
use std::net::IpAddr;
use x509_cert::der::asn1::{AnyRef, Ia5String, ObjectIdentifier, OctetString};
use x509_cert::der::oid::AssociatedOid as _;
use x509_cert::der::{Decode as _, Encode as _, Tag, TagNumber, Tagged as _};
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{
    BasicConstraints, CertificatePolicies, InhibitAnyPolicy, PolicyConstraints, PolicyMappings,
    SubjectAltName,
};

const VERSION: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };
/// The integer 2, which means version 3.
const VERSION_3: &[u8] = &[2, 1, 2];
const POLICIES: [ObjectIdentifier; 4] =
    [CertificatePolicies::OID, PolicyConstraints::OID, PolicyMappings::OID, InhibitAnyPolicy::OID];

/// Whether a certificate must name its host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum HostName {
    Checked,
    Any,
}

/// The position of a certificate in a chain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Position {
    Peer(HostName),
    Issuer,
}

/// The copy of a certificate.
#[derive(Debug)]
pub(super) struct Adapted {
    pub(super) certificate: CertificateDer<'static>,
    /// The part of the copy that a signature would cover.
    pub(super) signed: Vec<u8>,
    /// That part of the original.
    original: Vec<u8>,
}

impl Adapted {
    /// Returns the copy; `None` if the certificate is malformed.
    pub(super) fn of(der: &[u8], position: Position) -> Option<Adapted> {
        let [signed, algorithm, signature]: [AnyRef<'_>; 3] =
            Vec::<AnyRef<'_>>::from_der(der).ok()?.try_into().ok()?;
        let original = signed.to_der().ok()?;
        let mut fields = Vec::<AnyRef<'_>>::from_der(&original).ok()?;
        if fields.first()?.tag() != VERSION {
            fields.insert(0, AnyRef::new(VERSION, VERSION_3).ok()?);
        }
        let mut extensions = match fields.pop_if(|field| field.tag() == EXTENSIONS) {
            Some(field) => Vec::<Extension>::from_der(field.value()).ok()?,
            None => Vec::new(),
        };
        extensions.retain(|e| !POLICIES.contains(&e.extn_id));
        if position != Position::Issuer {
            extensions.retain(|e| e.extn_id != BasicConstraints::OID);
        }
        for names in extensions.iter_mut().filter(|e| e.extn_id == SubjectAltName::OID) {
            let mut kept = Vec::<AnyRef<'_>>::from_der(names.extn_value.as_bytes()).ok()?;
            kept.retain(|name| name.tag() != URI);
            names.extn_value = OctetString::new(kept.to_der().ok()?).ok()?;
        }
        // As an alternative name, the common name is also subject to the name constraints of the issuers.
        if position == Position::Peer(HostName::Checked)
            && extensions.iter().all(|e| e.extn_id != SubjectAltName::OID)
        {
            extensions.extend(Fields::parse(der)?.common_name().and_then(|name| alternative_name(&name)));
        }
        let encoded = extensions.to_der().ok()?;
        if !extensions.is_empty() {
            fields.push(AnyRef::new(EXTENSIONS, &encoded).ok()?);
        }
        let signed = fields.to_der().ok()?;
        let certificate = vec![AnyRef::from_der(&signed).ok()?, algorithm, signature].to_der().ok()?.into();
        Some(Adapted { certificate, signed, original })
    }
}

/// Returns the extension that names this host; `None` if the text is no host name or address.
fn alternative_name(host: &str) -> Option<Extension> {
    let name = match host.parse() {
        Ok(IpAddr::V4(ip)) => GeneralName::IpAddress(OctetString::new(ip.octets()).ok()?),
        Ok(IpAddr::V6(ip)) => GeneralName::IpAddress(OctetString::new(ip.octets()).ok()?),
        Err(_) => {
            DnsName::try_from(host.strip_prefix("*.").unwrap_or(host)).ok()?;
            GeneralName::DnsName(Ia5String::new(host).ok()?)
        }
    };
    let extn_value = OctetString::new(SubjectAltName(vec![name]).to_der().ok()?).ok()?;
    Some(Extension { extn_id: SubjectAltName::OID, critical: false, extn_value })
}

/// A signature algorithm that verifies the original when it is given one of the copies.
#[derive(Debug)]
pub(super) struct OverOriginal<'a> {
    /// No two of them may have the same signed part. Otherwise a forged original could pass with the signature of another.
    pub(super) copies: &'a [&'a Adapted],
    pub(super) algorithm: &'static dyn SignatureVerificationAlgorithm,
}

impl SignatureVerificationAlgorithm for OverOriginal<'_> {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let copy = self.copies.iter().find(|copy| copy.signed == message).ok_or(InvalidSignature)?;
        self.algorithm.verify_signature(key, &copy.original, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}
