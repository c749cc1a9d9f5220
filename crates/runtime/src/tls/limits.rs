//! The limits of certificates that OpenSSL enforces and `webpki` does not: `keyUsage`, `nsCertType`, name constraints for
//! URIs, and the dates, purpose and path length of the certificate that ends a chain.

use super::explain::refusal;
use super::x509::Fields;
use rustls::Error;
use std::time::SystemTime;
use x509_cert::der::asn1::{BitStringRef, ObjectIdentifier};
use x509_cert::der::oid::AssociatedOid as _;
use x509_cert::ext::pkix::constraints::name::GeneralSubtrees;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage, NameConstraints};

const SERVER_AUTH: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.1");
const CLIENT_AUTH: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.3.2");
const NETSCAPE_TYPE: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.16.840.1.113730.1.1");

/// The side of a connection that a certificate is used for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Side {
    Client,
    Server,
}

/// An authority in a chain.
#[derive(Clone, Copy, Debug)]
pub(super) struct Issuer<'a> {
    pub(super) fields: &'a Fields,
    /// `None` if the peer has sent it.
    pub(super) file: Option<&'a str>,
}

/// Checks the purpose of a peer's own certificate.
pub(super) fn check_purpose(certificate: &Fields, side: Side) -> Result<(), Error> {
    let fits_key = |usage: KeyUsage| {
        usage.digital_signature() || usage.key_agreement() || side == Side::Server && usage.key_encipherment()
    };
    let fits_type =
        |kinds: BitStringRef<'_>| kinds.bits().nth(usize::from(side == Side::Server)) == Some(true);
    if !has_extended_usage(certificate, side) {
        Err(refusal::purpose("extendedKeyUsage"))
    } else if !certificate.allows(KeyUsage::OID, fits_key) {
        Err(refusal::purpose("keyUsage"))
    } else if !certificate.allows(NETSCAPE_TYPE, fits_type) {
        Err(refusal::purpose("nsCertType"))
    } else {
        Ok(())
    }
}

fn has_extended_usage(certificate: &Fields, side: Side) -> bool {
    let needed = if side == Side::Server { SERVER_AUTH } else { CLIENT_AUTH };
    certificate.allows(ExtendedKeyUsage::OID, |usage: ExtendedKeyUsage| usage.0.contains(&needed))
}

/// Checks the limits of all issuers above a certificate. They are ordered from its own issuer to the end of the chain.
pub(super) fn check_chain(
    certificate: &Fields,
    issuers: &[Issuer<'_>],
    side: Side,
    now: SystemTime,
) -> Result<(), Error> {
    let mut uris = certificate.uris();
    for (below, issuer) in issuers.iter().enumerate() {
        issuer.check(side, now)?;
        let fits_length =
            |basic: BasicConstraints| basic.path_len_constraint.is_none_or(|max| below <= usize::from(max));
        if !issuer.fields.allows(BasicConstraints::OID, fits_length) {
            return Err(issuer.refusal("it allows fewer authorities below it (pathlen)"));
        }
        let fits_uris = |constraints: NameConstraints| uris.iter().all(|uri| permits(&constraints, uri));
        if !uris.is_empty() && !issuer.fields.allows(NameConstraints::OID, fits_uris) {
            return Err(issuer.refusal("it does not permit a URI in the chain (nameConstraints)"));
        }
        uris.extend(issuer.fields.uris());
    }
    Ok(())
}

impl Issuer<'_> {
    /// Checks the limits that do not depend on the rest of the chain.
    pub(super) fn check(&self, side: Side, now: SystemTime) -> Result<(), Error> {
        if let Some(problem) = self.fields.validity().problem(now) {
            Err(self.refusal(&problem))
        } else if !self.fields.allows(KeyUsage::OID, |usage: KeyUsage| usage.key_cert_sign()) {
            Err(self.refusal("it may not sign certificates (keyUsage lacks keyCertSign)"))
        } else if !has_extended_usage(self.fields, side) {
            Err(self.refusal("it is not for this side of a connection (extendedKeyUsage)"))
        } else {
            Ok(())
        }
    }

    fn refusal(&self, why: &str) -> Error {
        refusal::issuer(self.fields.common_name().as_deref(), self.file, why)
    }
}

/// Returns whether name constraints permit a URI (RFC 5280, section 4.2.1.10). `.example.com` matches the hosts below that
/// domain, and `example.com` only that host.
fn permits(constraints: &NameConstraints, uri: &[u8]) -> bool {
    let bases = |subtrees: &Option<GeneralSubtrees>| -> Vec<String> {
        let base = |name: &GeneralName| match name {
            GeneralName::UniformResourceIdentifier(base) => Some(base.as_str().to_ascii_lowercase()),
            _ => None,
        };
        subtrees.iter().flatten().filter_map(|subtree| base(&subtree.base)).collect()
    };
    let (permitted, excluded) =
        (bases(&constraints.permitted_subtrees), bases(&constraints.excluded_subtrees));
    let Some(host) = host_of(uri) else { return permitted.is_empty() && excluded.is_empty() };
    let matches = |base: &String| if base.starts_with('.') { host.ends_with(base) } else { host == *base };
    (permitted.is_empty() || permitted.iter().any(matches)) && !excluded.iter().any(matches)
}

/// Returns the host of `scheme://host[:port][/path]` in lower case; `None` for any other URI.
fn host_of(uri: &[u8]) -> Option<String> {
    let (_, rest) = str::from_utf8(uri).ok()?.split_once(':')?;
    let authority = rest.strip_prefix("//")?.split('/').next()?;
    let (host, port) = authority.split_once(':').unwrap_or((authority, ""));
    let is_label = |label: &str| {
        !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    (host.split('.').all(is_label) && port.chars().all(|c| c.is_ascii_digit()))
        .then(|| host.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_uris_have_a_host() {
        for uri in ["spiffe://A.example/x", "https://a.example:443/b@c", "x://a.example"] {
            assert_eq!(host_of(uri.as_bytes()).as_deref(), Some("a.example"), "{uri}");
        }
        for uri in
            ["urn:x://a", "x://a:1@b/", "x://b@a", "x://b#.a", "x://b?.a", "x://a./", "x://%61", "x:///a"]
        {
            assert_eq!(host_of(uri.as_bytes()), None, "{uri}");
        }
    }
}
