//! Reads the fields of a certificate. Nothing here decides whether it is trusted.

use super::Validity;
use rustls::crypto::WebPkiSupportedAlgorithms;
use std::fmt::Write as _;
use std::time::UNIX_EPOCH;
use tanist_config::choice::TlsAuthUser;
use x509_cert::Version;
use x509_cert::certificate::{CertificateInner, Raw, TbsCertificateInner};
use x509_cert::der::asn1::{AnyRef, ObjectIdentifier, UintRef};
use x509_cert::der::oid::AssociatedOid as _;
use x509_cert::der::{Decode, Encode as _, Tag, TagNumber, Tagged as _};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, SubjectAltName};

/// Sizes of RSA keys that the cryptographic library accepts.
const RSA_BITS: std::ops::RangeInclusive<usize> = 2048..=8192;

/// The tag of a URI among the alternative names.
pub(super) const URI: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(6) };

/// A decoded certificate.
#[derive(Clone, Debug)]
pub(super) struct Fields(CertificateInner<Raw>);

impl Fields {
    pub(super) fn parse(der: &[u8]) -> Option<Fields> {
        CertificateInner::from_der(der).ok().map(Fields)
    }

    fn signed(&self) -> &TbsCertificateInner<Raw> {
        self.0.tbs_certificate()
    }

    pub(super) fn validity(&self) -> Validity {
        let validity = self.signed().validity();
        Validity {
            from: UNIX_EPOCH + validity.not_before.to_unix_duration(),
            until: UNIX_EPOCH + validity.not_after.to_unix_duration(),
        }
    }

    /// The serial number in hexadecimal digits.
    pub(super) fn serial(&self) -> String {
        let mut serial = String::new();
        for byte in self.signed().serial_number().as_bytes() {
            let _ = write!(serial, "{byte:02X}");
        }
        serial
    }

    pub(super) fn is_version_1(&self) -> bool {
        self.signed().version() == Version::V1
    }

    /// Whether the issuer's name is the subject of `other`.
    pub(super) fn names_as_issuer(&self, other: &Fields) -> bool {
        self.signed().issuer() == other.signed().subject()
    }

    pub(super) fn is_self_issued(&self) -> bool {
        self.names_as_issuer(self)
    }

    /// Whether `other` is above this certificate. If both have one name, only the signature shows that.
    pub(super) fn is_below(&self, other: &Fields, algorithms: &WebPkiSupportedAlgorithms) -> bool {
        self.names_as_issuer(other)
            && (!self.is_self_issued()
                || self.key_bytes() != other.key_bytes() && self.is_signed_by(other, algorithms))
    }

    fn key_bytes(&self) -> &[u8] {
        self.signed().subject_public_key_info().subject_public_key.raw_bytes()
    }

    pub(super) fn is_signed_by(&self, other: &Fields, algorithms: &WebPkiSupportedAlgorithms) -> bool {
        let (Ok(signed), Some(id)) = (self.signed().to_der(), self.signature_algorithm()) else {
            return false;
        };
        let mut fitting = algorithms.all.iter().filter(|algorithm| *algorithm.signature_alg_id() == *id);
        fitting
            .any(|a| a.verify_signature(other.key_bytes(), &signed, self.0.signature().raw_bytes()).is_ok())
    }

    /// The encoded values of the extensions of one type.
    fn extensions(&self, id: ObjectIdentifier) -> impl Iterator<Item = &[u8]> {
        let all = self.signed().extensions().into_iter().flatten();
        all.filter(move |extension| extension.extn_id == id).map(|extension| extension.extn_value.as_bytes())
    }

    /// Whether an extension is absent or passes a test. A malformed one does not pass.
    pub(super) fn allows<'a, T: Decode<'a>>(
        &'a self,
        id: ObjectIdentifier,
        test: impl Fn(T) -> bool,
    ) -> bool {
        self.extensions(id).all(|value| T::from_der(value).is_ok_and(&test))
    }

    /// The URIs among the alternative names.
    pub(super) fn uris(&self) -> Vec<&[u8]> {
        let lists =
            self.extensions(SubjectAltName::OID).filter_map(|value| Vec::<AnyRef<'_>>::from_der(value).ok());
        lists.flatten().filter(|name| name.tag() == URI).map(AnyRef::value).collect()
    }

    /// Whether it may issue other certificates, once it is trusted. Roots of version 1 cannot have `CA:TRUE`.
    pub(super) fn is_authority(&self) -> bool {
        match self.signed().get_extension::<BasicConstraints>() {
            Ok(Some((_, constraints))) => constraints.ca,
            _ => self.is_self_issued(),
        }
    }

    pub(super) fn common_name(&self) -> Option<String> {
        self.signed().subject().common_name().ok()?.map(|name| name.value().into_owned())
    }

    /// The user names in the field that `tls-auth-clients-user` selects, in their order.
    pub(super) fn users(&self, from: TlsAuthUser) -> Vec<String> {
        match from {
            TlsAuthUser::Off => Vec::new(),
            TlsAuthUser::Cn => self.common_name().into_iter().collect(),
            TlsAuthUser::Uri => {
                let Ok(Some((_, names))) = self.signed().get_extension::<SubjectAltName>() else {
                    return Vec::new();
                };
                let uri = |name| match name {
                    GeneralName::UniformResourceIdentifier(uri) => Some(uri.as_str().to_owned()),
                    _ => None,
                };
                names.0.into_iter().filter_map(uri).collect()
            }
        }
    }

    /// The encoded public key with its algorithm.
    pub(super) fn public_key(&self) -> Option<Vec<u8>> {
        self.signed().subject_public_key_info().to_der().ok()
    }

    /// The issuer's signature algorithm, encoded as in `rustls_pki_types::AlgorithmIdentifier`.
    pub(super) fn signature_algorithm(&self) -> Option<Vec<u8>> {
        let encoded = self.0.signature_algorithm().to_der().ok()?;
        Some(AnyRef::from_der(&encoded).ok()?.value().to_vec())
    }

    /// Describes the key if it cannot be used: `an RSA key of 1024 bits`.
    pub(super) fn unsupported_key(&self) -> Option<String> {
        let key = self.signed().subject_public_key_info();
        let description = match key.algorithm.oid.to_string().as_str() {
            "1.2.840.113549.1.1.1" => {
                let numbers = Vec::<UintRef<'_>>::from_der(key.subject_public_key.raw_bytes()).ok()?;
                let modulus = numbers.first()?.as_bytes();
                let bits = modulus.len() * 8 - modulus.first()?.leading_zeros() as usize;
                return (!RSA_BITS.contains(&bits)).then(|| format!("an RSA key of {bits} bits"));
            }
            "1.2.840.10045.2.1" => {
                let curve = key.algorithm.parameters.as_ref()?.decode_as::<ObjectIdentifier>();
                match curve.map(|curve| curve.to_string()).as_deref() {
                    Ok("1.2.840.10045.3.1.7" | "1.3.132.0.34" | "1.3.132.0.35") => return None,
                    Ok(_) => "a key on another curve than P-256, P-384 or P-521",
                    Err(_) => "a key with explicit curve parameters",
                }
            }
            "1.2.840.113549.1.1.10" => "a key that is restricted to RSA-PSS",
            "1.2.840.10040.4.1" => "a DSA key",
            "1.3.101.113" => "an Ed448 key",
            _ => return None,
        };
        Some(description.to_owned())
    }
}
