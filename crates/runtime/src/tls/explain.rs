//! Explains why a certificate or a connection is refused, with the `openssl` command that helps.

use super::files::date;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage, OtherError};
use rustls_pki_types::{ServerName, UnixTime};
use std::io;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

/// Makes a supported key, and the request for its certificate.
pub(super) const NEW_KEY: &str =
    "openssl req -new -newkey rsa:2048 -nodes -subj /CN=NAME -keyout new.key -out new.csr";
/// Makes a certificate with a supported signature.
pub(super) const ISSUE: &str =
    "openssl x509 -req -sha256 -days 365 -in new.csr -CA ca.crt -CAkey ca.key -CAcreateserial -out new.crt";
const NEW_AUTHORITY: &str =
    "openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=NAME -keyout ca.key -out ca.crt";

/// The whole explanation for a certificate of a peer.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Refusal(String);

/// Reasons to refuse a peer's certificate for which `rustls` has no error.
pub(super) mod refusal {
    use super::{Arc, CertificateError, Error, ISSUE, NEW_AUTHORITY, NEW_KEY, OtherError, Refusal};

    pub(super) fn because(why: &str) -> Error {
        let refusal = Refusal(format!("the other side's certificate {why}"));
        CertificateError::Other(OtherError(Arc::new(refusal))).into()
    }

    pub(in crate::tls) fn peer_key(key: &str) -> Error {
        because(&format!("has {key}, which is not supported. Replace both with `{NEW_KEY}` and `{ISSUE}`"))
    }

    pub(in crate::tls) fn authority_key(file: &str, key: &str) -> Error {
        because(&format!(
            "is issued by the authority in '{file}'. That has {key}, which is not supported. Make a new authority with \
             `{NEW_AUTHORITY}`"
        ))
    }

    /// `extension` does not allow the use of the peer's own certificate.
    pub(in crate::tls) fn purpose(extension: &str) -> Error {
        because(&format!(
            "is not for this side of a connection ({extension}). The members of a group are servers and clients: \
             issue it again with `{ISSUE} -extfile <(echo extendedKeyUsage=serverAuth,clientAuth)`"
        ))
    }

    /// `name` is the common name of an authority in the chain. `file` is `None` if the peer has sent it.
    pub(in crate::tls) fn issuer(name: Option<&str>, file: Option<&str>, why: &str) -> Error {
        let name = name.map_or_else(|| "an authority".to_owned(), |name| format!("the authority {name:?}"));
        let source = file.map_or_else(|| "that it has sent along".to_owned(), |file| format!("in '{file}'"));
        because(&format!("depends on {name} {source}, which cannot confirm it: {why}"))
    }

    /// `file` has the issuer; `None` if the peer has sent it.
    pub(in crate::tls) fn no_authority(file: Option<&str>) -> Error {
        let issuer = file
            .map_or_else(|| "a certificate that it has sent along".to_owned(), |file| format!("'{file}'"));
        because(&format!(
            "is issued by {issuer}, which is not an authority. Issue that one again with \
             `{ISSUE} -extfile <(echo basicConstraints=critical,CA:TRUE)`"
        ))
    }
}

/// Converts the result of a check, so that the peer gets the right alert and the operator an explanation.
pub(super) fn rejection(error: webpki::Error) -> Error {
    use webpki::Error as E;
    match error {
        E::CertExpired { time, not_after } => CertificateError::ExpiredContext { time, not_after }.into(),
        E::CertNotValidYet { time, not_before } => {
            CertificateError::NotValidYetContext { time, not_before }.into()
        }
        E::InvalidCertValidity => refusal::because("has expired before it became valid (notAfter)"),
        E::UnknownIssuer => CertificateError::UnknownIssuer.into(),
        // The second: the issuer has the name of an authority, but another type of key.
        E::InvalidSignatureForPublicKey | E::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
            CertificateError::BadSignature.into()
        }
        E::CertNotValidForName(webpki::InvalidNameContext { expected, presented }) => {
            CertificateError::NotValidForNameContext { expected, presented }.into()
        }
        E::EndEntityUsedAsCa | E::UnsupportedCertVersion => refusal::no_authority(None),
        E::UnsupportedSignatureAlgorithmContext(_) => refusal::because(&format!(
            "or one of its issuers has a signature that is not supported, such as SHA-1 or some forms of RSA-PSS. Issue it again with `{ISSUE}`"
        )),
        E::RequiredEkuNotFoundContext(_) => refusal::purpose("extendedKeyUsage"),
        error => refusal::because(&format!("is not accepted: {error}")),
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
                 tls-ca-cert-file or tls-ca-cert-dir, or of --cacert in a command"
                    .to_owned()
            }
            CertificateError::NotValidForNameContext { expected, presented } => format!(
                "the other side's certificate is for {} (subjectAltName), not for {host}. Use a name that it has, add \
                 --any-host, or issue it again with `{ISSUE} -extfile <(echo subjectAltName={kind}:{host})`",
                if presented.is_empty() { "no host".to_owned() } else { presented.join(", ") },
                host = expected.to_str(),
                kind = if matches!(expected, ServerName::DnsName(_)) { "DNS" } else { "IP" },
            ),
            CertificateError::Other(OtherError(why)) if why.is::<Refusal>() => why.to_string(),
            error => format!("the other side's certificate is not accepted: {error}"),
        },
        Error::NoCertificatesPresented => {
            "the other side has sent no certificate (tls-auth-clients)".to_owned()
        }
        Error::AlertReceived(alert) => match alert {
            AlertDescription::UnknownCA
            | AlertDescription::BadCertificate
            | AlertDescription::CertificateUnknown
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::DecryptError => {
                format!("the other side does not accept our certificate ({alert:?})")
            }
            AlertDescription::CertificateExpired => {
                "the other side says that our certificate has expired (tls-cert-file or tls-client-cert-file)"
                    .to_owned()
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
