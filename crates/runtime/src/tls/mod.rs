//! TLS: from the `tls-*` directives to what accepts and opens connections.
//!
//! The certificate of the other side must be issued by an authority of `tls-ca-cert-file` or `tls-ca-cert-dir`. Between
//! members of a group it may be for any host name, as in Redis and Valkey: their certificates rarely contain the addresses
//! that sentinels announce.

mod ciphers;
mod current;
mod files;
mod names;
mod sessions;
mod verify;

use files::Identity;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use rustls::{ClientConfig, CommonState, RootCertStore};
use rustls_pki_types::CertificateDer;
use sessions::Sessions;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tanist_config::ServerConfig;
use tanist_config::choice::{TlsAuthClients, TlsAuthUser};

pub use current::{Current, Watch, load};
pub use files::{Certificate, Validity};
pub use names::note_host_name;
pub use verify::{explain, explained};

/// A `tls-*` directive cannot be applied.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{directive}{}: {why}", if value.is_empty() { String::new() } else { format!(" '{value}'") })]
pub struct TlsError {
    /// Its name.
    pub directive: &'static str,
    /// Its value, usually a file.
    pub value: String,
    #[allow(missing_docs)]
    pub why: String,
}

impl TlsError {
    fn new(directive: &'static str, value: &str, why: impl ToString) -> TlsError {
        TlsError { directive, value: value.to_owned(), why: why.to_string() }
    }
}

/// What new connections need. A change of the directives or files creates another one; connections keep theirs.
#[derive(Clone, Debug)]
pub struct Tls {
    pub(crate) server: Arc<rustls::ServerConfig>,
    /// Only with an authority that can confirm the certificates of servers.
    client: Option<Arc<ClientConfig>>,
    /// The certificates in use.
    pub certificates: Certificates,
}

/// The certificates in use; the one that expires first if there are several.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Certificates {
    /// For accepted connections.
    pub server: Option<Certificate>,
    /// For opened connections, if it is another one.
    pub client: Option<Certificate>,
    /// Of the authorities.
    pub authority: Option<Certificate>,
}

impl Certificates {
    /// Certificates that other programs reject today, each with the directive that names its file.
    pub fn invalid(&self, now: SystemTime) -> impl Iterator<Item = TlsError> + '_ {
        let all = [
            ("tls-cert-file", &self.server),
            ("tls-client-cert-file", &self.client),
            ("tls-ca-cert-file", &self.authority),
        ];
        all.into_iter().filter_map(move |(directive, certificate)| {
            let certificate = certificate.as_ref()?;
            let why = certificate.validity.problem(now)?;
            Some(TlsError::new(directive, &certificate.file, why))
        })
    }
}

/// Whether the configuration uses TLS at all.
#[must_use]
pub fn is_used(config: &ServerConfig) -> bool {
    config.tls_port != 0
        || config.tls_replication
        || config.tls_cluster
        || config.metrics_tls && config.metrics_port != 0
}

impl Tls {
    /// Reads the files and applies the directives.
    ///
    /// # Errors
    /// The first directive that cannot be applied.
    pub fn load(config: &ServerConfig) -> Result<Tls, TlsError> {
        let provider = Arc::new(ciphers::provider(config)?);
        let versions = ciphers::versions(&config.tls_protocols)?;
        let identity = Identity::read(
            ("tls-cert-file", &config.tls_cert_file),
            ("tls-key-file", &config.tls_key_file),
            &config.tls_key_file_pass,
        )?;
        let own_client_identity = if config.tls_client_cert_file.is_empty() {
            None
        } else {
            Some(Identity::read(
                ("tls-client-cert-file", &config.tls_client_cert_file),
                ("tls-client-key-file", &config.tls_client_key_file),
                &config.tls_client_key_file_pass,
            )?)
        };
        let authorities = files::authorities(&config.tls_ca_cert_file, &config.tls_ca_cert_dir)?;
        let needs_authority =
            config.tls_auth_clients != TlsAuthClients::No || config.tls_replication || config.tls_cluster;
        if needs_authority && authorities.is_empty() {
            let why =
                "is missing: tls-auth-clients, tls-replication and tls-cluster need it or tls-ca-cert-dir";
            return Err(TlsError::new("tls-ca-cert-file", "", why));
        }
        let certificates = Certificates {
            server: Some(identity.certificate.clone()),
            client: own_client_identity.as_ref().map(|identity| identity.certificate.clone()),
            authority: authorities.iter().map(|(_, facts)| facts).min_by_key(|a| a.validity.until).cloned(),
        };
        let trusted: Arc<[CertificateDer<'static>]> =
            authorities.iter().map(|(der, _)| der.clone()).collect();
        let roots = Arc::new(roots(&authorities)?);

        let verifier = match config.tls_auth_clients {
            TlsAuthClients::No => WebPkiClientVerifier::no_client_auth(),
            level => {
                let builder = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
                let builder = match level {
                    TlsAuthClients::Optional => builder.allow_unauthenticated(),
                    _ => builder,
                };
                let inner = builder.build().map_err(|e| TlsError::new("tls-ca-cert-file", "", e))?;
                Arc::new(verify::Clients { inner, trusted: trusted.clone() })
            }
        };
        let bad_key = |error| TlsError::new("tls-key-file", &config.tls_key_file, explain(&error));
        let mut server = rustls::ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&versions)
            .map_err(|e| TlsError::new("tls-protocols", &config.tls_protocols, explain(&e)))?
            .with_client_cert_verifier(verifier)
            .with_single_cert(identity.chain.clone(), identity.key.clone_key())
            .map_err(bad_key)?;
        server.ignore_client_order = config.tls_prefer_server_ciphers;
        if config.tls_session_caching {
            let timeout = Duration::from_secs(config.tls_session_cache_timeout.into());
            server.session_storage = Arc::new(Sessions::new(config.tls_session_cache_size as usize, timeout));
            // One is enough for a client that opens connections one after the other, and costs half of two.
            server.send_tls13_tickets = 1;
        } else {
            server.session_storage = Arc::new(NoServerSessionStorage {});
            server.send_tls13_tickets = 0;
        }

        let client = if authorities.is_empty() {
            None
        } else {
            let identity = own_client_identity.unwrap_or(identity);
            let verifier = verify::Servers::new(roots, trusted, &provider, verify::HostName::Any)
                .map_err(|e| TlsError::new("tls-ca-cert-file", &config.tls_ca_cert_file, e))?;
            let client = ClientConfig::builder_with_provider(provider)
                .with_protocol_versions(&versions)
                .map_err(|e| TlsError::new("tls-protocols", &config.tls_protocols, explain(&e)))?
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(verifier))
                .with_client_auth_cert(identity.chain, identity.key)
                .map_err(|e| {
                    TlsError::new("tls-client-key-file", &config.tls_client_key_file, explain(&e))
                })?;
            Some(Arc::new(client))
        };
        Ok(Tls { server: Arc::new(server), client, certificates })
    }

    /// For connections to other servers.
    #[must_use]
    pub fn client(&self) -> Option<Arc<ClientConfig>> {
        self.client.clone()
    }
}

/// Files of a program that only opens connections, such as the `tanist` command.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ClientFiles {
    /// Authorities; without one, those of the system.
    pub authorities: Option<String>,
    /// Own certificate and its key.
    pub identity: Option<(String, String)>,
    /// Accept a certificate of these authorities whatever host it is for.
    pub any_host: bool,
}

/// Returns what a program needs that only opens connections.
///
/// # Errors
/// If a file cannot be used. The directive is then the option without its dashes.
pub fn client(files: &ClientFiles) -> Result<Arc<ClientConfig>, TlsError> {
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    let provider = Arc::new(ciphers::with_usual_key_exchange(provider));
    let authorities = match &files.authorities {
        Some(file) => files::authorities(file, "")?,
        None => files::authorities("", SYSTEM_AUTHORITIES)?,
    };
    let trusted = authorities.iter().map(|(der, _)| der.clone()).collect();
    let host_name = if files.any_host { verify::HostName::Any } else { verify::HostName::Checked };
    let verifier = verify::Servers::new(Arc::new(roots(&authorities)?), trusted, &provider, host_name)
        .map_err(|e| TlsError::new("cacert", files.authorities.as_deref().unwrap_or_default(), e))?;
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|e| TlsError::new("tls", "", explain(&e)))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let config = match &files.identity {
        None => builder.with_no_client_auth(),
        Some((cert, key)) => {
            let identity = Identity::read(("cert", cert), ("key", key), "")?;
            builder
                .with_client_auth_cert(identity.chain, identity.key)
                .map_err(|e| TlsError::new("key", key, explain(&e)))?
        }
    };
    Ok(Arc::new(config))
}

/// Where Debian and others keep the authorities that they trust.
const SYSTEM_AUTHORITIES: &str = "/etc/ssl/certs";

fn roots(authorities: &[(CertificateDer<'static>, Certificate)]) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    for (der, facts) in authorities {
        roots
            .add(der.clone())
            .map_err(|error| TlsError::new("tls-ca-cert-file", &facts.file, explain(&error)))?;
    }
    Ok(roots)
}

/// The user name that `tls-auth-clients-user` takes from the client's certificate.
pub(crate) fn user_of(connection: &CommonState, from: TlsAuthUser) -> Option<String> {
    let certificate = connection.peer_certificates()?.first()?;
    files::user(certificate, from)
}
