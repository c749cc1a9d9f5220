//! Reads the fields of a certificate. Nothing here verifies it.

use super::Validity;
use std::fmt::Write as _;
use std::time::UNIX_EPOCH;
use tanist_config::choice::TlsAuthUser;
use x509_cert::Version;
use x509_cert::certificate::{CertificateInner, Raw, TbsCertificateInner};
use x509_cert::der::asn1::{AnyRef, ObjectIdentifier, UintRef};
use x509_cert::der::{Decode as _, Encode as _};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, SubjectAltName};

/// Sizes of RSA keys that the cryptographic library accepts.
const RSA_BITS: std::ops::RangeInclusive<usize> = 2048..=8192;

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
