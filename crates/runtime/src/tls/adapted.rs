//! Lets `webpki` verify certificates of peers that OpenSSL's commands make, but that the rules for web sites forbid:
//!
//! - version 1, from `openssl x509 -req` without extensions;
//! - `CA:TRUE` in the certificate of a peer, from `openssl req -x509 -CA` with the default configuration;
//! - policies that are marked as critical; OpenSSL does not check policies unless a program requests it;
//! - a host name in the common name only.
//!
//! `webpki` gets a copy of version 3 that differs in these points alone, and checks its validity, purpose, names and chain.
//! The issuer has signed the original, so [`OverOriginal`] passes the original bytes to the signature algorithm. The copy is
//! a function of those bytes, so the signature covers all of it. A copy never has `CA:TRUE` and cannot issue certificates.

use super::x509::Fields;
use rustls_pki_types::{
    AlgorithmIdentifier, CertificateDer, DnsName, InvalidSignature, SignatureVerificationAlgorithm,
};
use std::net::IpAddr;
use x509_cert::der::asn1::{AnyRef, Ia5String, OctetString};
use x509_cert::der::oid::AssociatedOid as _;
use x509_cert::der::{Decode as _, Encode as _, Tag, TagNumber, Tagged as _};
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, CertificatePolicies, SubjectAltName};

const VERSION: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
const EXTENSIONS: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };
/// The integer 2, which means version 3.
const VERSION_3: &[u8] = &[2, 1, 2];

/// Whether a certificate must name its host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum HostName {
    Checked,
    Any,
}

/// The copy of a certificate.
#[derive(Debug)]
pub(super) struct Adapted {
    pub(super) certificate: CertificateDer<'static>,
    /// The part of the copy that a signature would cover.
    signed: Vec<u8>,
    /// That part of the original.
    original: Vec<u8>,
}

impl Adapted {
    /// Returns the copy; `None` if it would not differ, or the certificate is malformed.
    pub(super) fn of(der: &[u8], host_name: HostName) -> Option<Adapted> {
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
        extensions.retain(|e| ![BasicConstraints::OID, CertificatePolicies::OID].contains(&e.extn_id));
        // As an alternative name, the common name is also subject to the name constraints of the issuers.
        if host_name == HostName::Checked && extensions.iter().all(|e| e.extn_id != SubjectAltName::OID) {
            extensions.extend(Fields::parse(der)?.common_name().and_then(|name| alternative_name(&name)));
        }
        let encoded = extensions.to_der().ok()?;
        if !extensions.is_empty() {
            fields.push(AnyRef::new(EXTENSIONS, &encoded).ok()?);
        }
        let signed = fields.to_der().ok()?;
        let certificate = vec![AnyRef::from_der(&signed).ok()?, algorithm, signature].to_der().ok()?.into();
        (signed != original).then_some(Adapted { certificate, signed, original })
    }

    /// Returns `algorithm` for the verification of this copy and its issuers.
    pub(super) fn over_original(
        &self,
        algorithm: &'static dyn SignatureVerificationAlgorithm,
    ) -> OverOriginal<'_> {
        OverOriginal { adapted: self, algorithm }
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

/// A signature algorithm that verifies the original when it is given the copy.
#[derive(Debug)]
pub(super) struct OverOriginal<'a> {
    adapted: &'a Adapted,
    algorithm: &'static dyn SignatureVerificationAlgorithm,
}

impl SignatureVerificationAlgorithm for OverOriginal<'_> {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let Adapted { signed, original, .. } = self.adapted;
        self.algorithm.verify_signature(key, if message == signed { original } else { message }, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}
