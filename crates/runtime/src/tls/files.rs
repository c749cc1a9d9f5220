//! Files with certificates and keys, and what operators need to know about them.

use super::TlsError;
use super::authorities::Authorities;
use super::explain::{ISSUE, NEW_KEY};
use super::keys::{self, KeyError};
use super::limits::{Side, check_purpose};
use super::retired::is_retired;
use super::x509::Fields;
use crate::listen::describe;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use rustls::crypto::CryptoProvider;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use std::io::Read as _;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tanist_text::lossless;
use tanist_text::plain::plain;
use x509_cert::der::Decode as _;
use x509_cert::der::asn1::AnyRef;

/// A directive or option, and its value.
pub(super) type Setting<'a> = (&'static str, &'a str);

/// A certificate from a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Certificate {
    /// The file, as configured.
    pub file: String,
    /// Serial number, in hexadecimal digits.
    pub serial: String,
    #[allow(missing_docs)]
    pub validity: Validity,
}

/// When a certificate is valid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Validity {
    /// `notBefore`.
    pub from: SystemTime,
    /// `notAfter`.
    pub until: SystemTime,
}

impl Validity {
    /// Returns why the certificate is not valid now, if so.
    pub(super) fn problem(&self, now: SystemTime) -> Option<String> {
        if now < self.from {
            Some(format!("the certificate is not valid before {} (notBefore)", date(self.from)))
        } else if now > self.until {
            Some(format!("the certificate has expired on {} (notAfter)", date(self.until)))
        } else {
            None
        }
    }

    /// Time until it expires; zero if it has.
    #[must_use]
    pub fn left(&self, now: SystemTime) -> Duration {
        self.until.duration_since(now).unwrap_or_default()
    }
}

/// Formats a time for messages: `2026-12-23 04:20:00 UTC`.
pub(super) fn date(time: SystemTime) -> String {
    match Timestamp::try_from(time) {
        Ok(time) => time.to_zoned_datetime(TimeZone::UTC).strftime("%Y-%m-%d %H:%M:%S UTC").to_string(),
        Err(_) => "a date that cannot be shown".to_owned(),
    }
}

/// A certificate with its contents.
#[derive(Clone, Debug)]
pub(super) struct Loaded {
    /// The directive that names its file or directory.
    directive: &'static str,
    pub(super) der: CertificateDer<'static>,
    pub(super) fields: Fields,
    pub(super) facts: Certificate,
}

impl Loaded {
    /// Returns `None` if the certificate is malformed.
    pub(super) fn parse((directive, file): Setting<'_>, der: CertificateDer<'static>) -> Option<Loaded> {
        let fields = Fields::parse(&der)?;
        let facts =
            Certificate { file: file.to_owned(), serial: fields.serial(), validity: fields.validity() };
        Some(Loaded { directive, der, fields, facts })
    }

    pub(super) fn error(&self, why: String) -> TlsError {
        TlsError::new(self.directive, &self.facts.file, why)
    }
}

/// Maximum size of a file in bytes. The authorities of a system have a few hundred KiB.
const MAX_FILE: u64 = 16 << 20;

/// Returns a file name as an argument for a shell.
pub(super) fn argument(file: &str) -> String {
    let file = lossless::shown(file);
    match file.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c)) {
        true => file.into_owned(),
        false => format!("'{}'", file.replace('\'', r"'\''")),
    }
}

/// Reads a file in PEM format, as people save it. `tool` is the `openssl` command that converts its contents from DER.
fn read((directive, file): Setting<'_>, tool: &str) -> Result<Vec<u8>, TlsError> {
    if file.is_empty() {
        return Err(TlsError::new(directive, "", "is missing: TLS needs it"));
    }
    let fail = |why: String| TlsError::new(directive, file, why);
    let mut bytes = Vec::new();
    std::fs::File::open(lossless::path(file))
        .and_then(|opened| opened.take(MAX_FILE + 1).read_to_end(&mut bytes))
        .map_err(|error| fail(describe(&error)))?;
    if bytes.len() as u64 > MAX_FILE {
        return Err(fail(format!("is larger than {} MiB", MAX_FILE >> 20)));
    }
    if let Ok(fields) = Vec::<AnyRef<'_>>::from_der(&bytes) {
        let file = argument(file);
        // PKCS #12 begins with its version, 3.
        return Err(fail(match fields.first().is_some_and(|first| first.value() == [3]) {
            true => format!(
                "is in PKCS #12 format, not PEM. Convert it with `openssl pkcs12 -in {file} -nodes -out new.pem`"
            ),
            false => format!(
                "is in DER format, not PEM. Convert it with `openssl {tool} -inform DER -in {file} -out new.pem`"
            ),
        }));
    }
    Ok(plain(&bytes))
}

/// Returns the certificates of a file, or why it has none.
fn certificates((directive, file): Setting<'_>) -> Result<Vec<Loaded>, TlsError> {
    let text = read((directive, file), "x509")?;
    let fail = |why: String| TlsError::new(directive, file, why);
    let mut found = Vec::new();
    for der in CertificateDer::pem_slice_iter(&text) {
        let der = der.map_err(|error| fail(format!("not valid PEM: {error}")))?;
        found.push(
            Loaded::parse((directive, file), der)
                .ok_or_else(|| fail("has a certificate that cannot be read".into()))?,
        );
    }
    if found.is_empty() {
        let (text, file) = (String::from_utf8_lossy(&text), argument(file));
        let remedy = if text.contains("CERTIFICATE REQUEST-----") {
            format!(". It is a request: issue its certificate with `{}`", ISSUE.replace("new.csr", &file))
        } else if text.contains("BEGIN TRUSTED CERTIFICATE") {
            format!(". Remove its trust settings with `openssl x509 -in {file} -out new.crt`")
        } else if text.contains("BEGIN PKCS7") {
            format!(". Convert it with `openssl pkcs7 -print_certs -in {file} -out new.crt`")
        } else {
            String::new()
        };
        return Err(fail(format!("has no certificate in PEM format (-----BEGIN CERTIFICATE-----){remedy}")));
    }
    Ok(found)
}

/// The contents of the file and the directory of authorities.
pub(super) struct Trusted {
    /// Each certificate once.
    pub(super) certificates: Vec<Loaded>,
    /// A warning for each retired file that has a certificate which is not trusted otherwise.
    pub(super) ignored: Vec<TlsError>,
}

/// Reads the certificates in a file and in the files of a directory. Other files in the directory are ignored.
pub(super) fn trusted(file: Setting<'_>, (directive, directory): Setting<'_>) -> Result<Trusted, TlsError> {
    let mut found = if file.1.is_empty() { Vec::new() } else { certificates(file)? };
    if directory.is_empty() {
        return Ok(Trusted { certificates: found, ignored: Vec::new() });
    }
    let fail = |why: String| TlsError::new(directive, directory, why);
    let entries = std::fs::read_dir(lossless::path(directory)).map_err(|error| fail(describe(&error)))?;
    let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).filter(|p| p.is_file()).collect();
    paths.sort_unstable();
    let files = paths.iter().map(|path| lossless::text(path.as_os_str().as_encoded_bytes()));
    let (mut retired, listed): (Vec<_>, Vec<_>) = files
        .flat_map(|file| certificates((directive, &file)).unwrap_or_default())
        .partition(|certificate| certificate.facts.file.rsplit('/').next().is_some_and(is_retired));
    if listed.is_empty() && retired.is_empty() {
        return Err(fail("has no file with a certificate".into()));
    }
    for certificate in listed {
        if found.iter().all(|other| other.der != certificate.der) {
            found.push(certificate);
        }
    }
    retired.retain(|certificate| found.iter().all(|other| other.der != certificate.der));
    let why = "is not trusted, because its name marks it as retired. To trust it, give it a name like ca.crt";
    let mut ignored: Vec<_> = retired.iter().map(|certificate| certificate.error(why.into())).collect();
    ignored.dedup();
    if found.is_empty() {
        return Err(ignored.swap_remove(0));
    }
    Ok(Trusted { certificates: found, ignored })
}

/// A certificate with its issuers, and its key.
#[derive(Clone)]
pub(super) struct Identity {
    pub(super) resolver: Arc<SingleCertAndKey>,
    pub(super) certificate: Certificate,
    /// The other certificates in its file.
    pub(super) issuers: Vec<Certificate>,
    /// Why other Tanist processes refuse it, although it can be used here.
    pub(super) warning: Option<TlsError>,
    /// Why servers will refuse it as that of a client.
    pub(super) unfit_for_clients: Option<TlsError>,
}

impl Identity {
    /// Reads both files, and checks that they belong together.
    pub(super) fn read(
        [cert_file, key_file, password]: [Setting<'_>; 3],
        authorities: &Authorities,
        provider: &CryptoProvider,
    ) -> Result<Identity, TlsError> {
        let certificates = certificates(cert_file)?;
        let own = &certificates[0];
        let text = read(key_file, "pkey")?;
        let bad_key = |why: String| TlsError::new(key_file.0, key_file.1, why);
        let key = keys::read(&text, password.1)
            .map_err(|error: KeyError| bad_key(error.explain(password.0, &argument(key_file.1))))?;
        let unsupported = |key: &str| {
            format!(
                "{key} is not supported. Make a new one with `{NEW_KEY}`, and its certificate with `{ISSUE}`"
            )
        };
        let kind = if keys::has_more_primes(&key) {
            "an RSA key with more than two primes"
        } else {
            "a key of this type or size"
        };
        let key = provider
            .key_provider
            .load_private_key(key)
            .map_err(|_| bad_key(unsupported(own.fields.unsupported_key().as_deref().unwrap_or(kind))))?;
        let belongs = |certificate: &Loaded| {
            key.public_key().is_none_or(|key| certificate.fields.public_key().as_deref() == Some(&*key))
        };
        if !belongs(own) {
            return Err(match certificates.iter().any(belongs) {
                true => own.error(format!(
                    "begins with another certificate than that of {}. Put that one first, and its issuers after it",
                    key_file.0
                )),
                // The library reads a key with explicit curve parameters, but encodes it with the name of the curve.
                false => match own.fields.unsupported_key() {
                    Some(key) => own.error(unsupported(&key)),
                    None => bad_key("does not belong to the certificate".into()),
                },
            });
        }
        let is_supported = |algorithm: Vec<u8>| {
            provider.signature_verification_algorithms.all.iter().any(|a| *a.signature_alg_id() == *algorithm)
        };
        let is_weak =
            !own.fields.is_self_issued() && !own.fields.signature_algorithm().is_some_and(is_supported);
        let warning = is_weak.then(|| {
            own.error(format!(
                "has a signature that other Tanist processes refuse, such as SHA-1 or some forms of RSA-PSS. Issue it again with `{ISSUE}`"
            ))
        });
        let mut chain: Vec<_> = certificates.iter().map(|certificate| certificate.der.clone()).collect();
        if chain.len() == 1 {
            chain.extend(authorities.issuers_of(&own.fields));
        }
        let resolver = Arc::new(CertifiedKey::new(chain, key).into());
        let unfit_for_clients = check_purpose(&own.fields, Side::Client).is_err().then(|| {
            own.error(format!(
                "is not for clients, so other members refuse this one. Issue it again with `{ISSUE}`, or name another \
                 certificate in tls-client-cert-file"
            ))
        });
        let issuers = certificates[1..].iter().map(|issuer| issuer.facts.clone()).collect();
        Ok(Identity { resolver, certificate: own.facts.clone(), issuers, warning, unfit_for_clients })
    }
}
