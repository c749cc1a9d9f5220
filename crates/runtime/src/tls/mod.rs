//! TLS: from the `tls-*` directives to what accepts and opens connections.
//!
//! The certificate of the other side must be issued by an authority of `tls-ca-cert-file` or `tls-ca-cert-dir`. Between
//! members of a group it may be for any host name, as in Redis and Valkey: their certificates rarely contain the addresses
//! that sentinels announce.

mod adapted;
mod authorities;
mod ciphers;
mod current;
mod explain;
mod files;
mod keys;
mod limits;
mod names;
mod retired;
mod sessions;
mod verify;
mod x509;

use adapted::HostName;
use authorities::{Authorities, Peer};
use files::Identity;
use rustls::server::{NoServerSessionStorage, WantsServerCert};
use rustls::{ClientConfig, CommonState, ConfigBuilder};
use rustls_pki_types::{CertificateDer, UnixTime};
use sessions::Sessions;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tanist_config::ServerConfig;
use tanist_config::choice::{TlsAuthClients, TlsAuthUser};
use tanist_text::lossless;

pub use current::{Current, Watch, load};
pub use explain::{explain, explained};
pub use files::{Certificate, Validity};
pub use names::note_host_name;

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
    /// For the bus of a cluster, if `server` does not require a certificate.
    pub(crate) bus: Option<Arc<rustls::ServerConfig>>,
    /// Only with an authority that can confirm the certificates of servers.
    client: Option<Arc<ClientConfig>>,
    /// The certificates in use.
    pub certificates: Certificates,
    /// Own certificates that can be used here, but that other processes refuse, and files that are not trusted.
    pub warnings: Vec<TlsError>,
    /// `None` if the links between members do not use TLS.
    links: Option<Links>,
}

/// What other members check when they connect to this one, and this one to them.
#[derive(Clone, Debug)]
struct Links {
    /// They need a certificate from a client, if they have the same settings.
    checks_clients: bool,
    /// Why they refuse one of the certificates at any time.
    problem: Option<TlsError>,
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
        let files::Trusted { certificates: trusted, ignored } = files::trusted(
            ("tls-ca-cert-file", &config.tls_ca_cert_file),
            ("tls-ca-cert-dir", &config.tls_ca_cert_dir),
        )?;
        let authority =
            trusted.iter().map(|trusted| &trusted.facts).min_by_key(|a| a.validity.until).cloned();
        let authorities = Arc::new(Authorities::new(trusted, provider.signature_verification_algorithms)?);
        let identity = Identity::read(
            [
                ("tls-cert-file", &config.tls_cert_file),
                ("tls-key-file", &config.tls_key_file),
                ("tls-key-file-pass", &config.tls_key_file_pass),
            ],
            &authorities,
            &provider,
        )?;
        let client_identity = if config.tls_client_cert_file.is_empty() {
            None
        } else {
            let settings: [files::Setting<'_>; 3] = [
                ("tls-client-cert-file", &config.tls_client_cert_file),
                ("tls-client-key-file", &config.tls_client_key_file),
                ("tls-client-key-file-pass", &config.tls_client_key_file_pass),
            ];
            Some(Identity::read(settings, &authorities, &provider)?)
        };
        let needs_authority =
            config.tls_auth_clients != TlsAuthClients::No || config.tls_replication || config.tls_cluster;
        if needs_authority && authority.is_none() {
            let why =
                "is missing: tls-auth-clients, tls-replication and tls-cluster need it or tls-ca-cert-dir";
            return Err(TlsError::new("tls-ca-cert-file", "", why));
        }
        let issuers = client_identity.iter().chain([&identity]).flat_map(|own| own.issuers.iter().cloned());
        let authority = authority.into_iter().chain(issuers).min_by_key(|a| a.validity.until);
        let certificates = Certificates {
            server: Some(identity.certificate.clone()),
            client: client_identity.as_ref().map(|identity| identity.certificate.clone()),
            authority,
        };
        let checks_clients = config.tls_replication && config.tls_auth_clients != TlsAuthClients::No;
        let outgoing = checks_clients.then(|| client_identity.as_ref().unwrap_or(&identity));
        let unfit = outgoing.and_then(|own| own.unfit_for_clients.clone());
        let weak = identity.warning.clone().or_else(|| outgoing?.warning.clone());
        let links = config.tls_replication.then(|| Links { checks_clients, problem: unfit.clone().or(weak) });
        let warnings = client_identity
            .iter()
            .chain([&identity])
            .filter_map(|own| own.warning.clone())
            .chain(unfit)
            .chain(ignored)
            .collect();

        let bad_versions = |error| TlsError::new("tls-protocols", &config.tls_protocols, explain(&error));
        let builder = rustls::ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&versions)
            .map_err(bad_versions)?;
        let verifying = |is_mandatory| {
            let clients = verify::Clients { authorities: authorities.clone(), is_mandatory };
            builder.clone().with_client_cert_verifier(Arc::new(clients))
        };
        let server_of = |builder| Arc::new(server_config(builder, &identity, config));
        let bus = (config.tls_cluster && config.tls_auth_clients != TlsAuthClients::Yes)
            .then(|| server_of(verifying(true)));
        let server = server_of(match config.tls_auth_clients {
            TlsAuthClients::No => builder.with_no_client_auth(),
            level => verifying(level == TlsAuthClients::Yes),
        });

        let client = if certificates.authority.is_none() {
            None
        } else {
            let client = ClientConfig::builder_with_provider(provider)
                .with_protocol_versions(&versions)
                .map_err(bad_versions)?
                .dangerous()
                .with_custom_certificate_verifier(Arc::new(verify::Servers {
                    authorities,
                    host_name: HostName::Any,
                }))
                .with_client_cert_resolver(client_identity.unwrap_or(identity).resolver);
            Some(Arc::new(client))
        };
        Ok(Tls { server, bus, client, certificates, warnings, links })
    }

    /// Returns why new links between this member and others fail. Open ones continue, so only the next failover shows it.
    #[must_use]
    pub fn link_problem(&self, now: SystemTime) -> Option<TlsError> {
        let links = self.links.as_ref()?;
        // An authority that has expired may be one of several.
        let is_checked = |error: &TlsError| match error.directive {
            "tls-cert-file" => true,
            "tls-client-cert-file" => links.checks_clients,
            _ => false,
        };
        self.certificates.invalid(now).find(is_checked).or_else(|| links.problem.clone())
    }

    /// For connections to other servers.
    #[must_use]
    pub fn client(&self) -> Option<Arc<ClientConfig>> {
        self.client.clone()
    }
}

/// Completes the configuration of a listener. Each has its own sessions, because one that began without a certificate must
/// not be resumed where that is required.
fn server_config(
    builder: ConfigBuilder<rustls::ServerConfig, WantsServerCert>,
    identity: &Identity,
    config: &ServerConfig,
) -> rustls::ServerConfig {
    let mut server = builder.with_cert_resolver(identity.resolver.clone());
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
    server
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

/// Environment variable with the password of the key in [`ClientFiles`]. An option would show it in the list of processes.
pub const KEY_PASSWORD_VARIABLE: &str = "TANIST_TLS_KEY_FILE_PASS";

/// Returns what a program needs that only opens connections.
///
/// # Errors
/// If a file cannot be used. The directive is then the option without its dashes.
pub fn client(files: &ClientFiles) -> Result<Arc<ClientConfig>, TlsError> {
    let password = std::env::var_os(KEY_PASSWORD_VARIABLE).unwrap_or_default();
    client_with_password(files, &lossless::text(password.as_encoded_bytes()))
}

/// Like [`client`], with the password of the key.
///
/// # Errors
/// If a file cannot be used.
pub fn client_with_password(files: &ClientFiles, password: &str) -> Result<Arc<ClientConfig>, TlsError> {
    let provider = rustls::crypto::aws_lc_rs::default_provider();
    let provider = Arc::new(ciphers::with_usual_key_exchange(provider));
    let (file, directory) = match files.authorities.as_deref() {
        Some(directory) if lossless::path(directory).is_dir() => ("", directory),
        Some(file) => (file, ""),
        None => ("", SYSTEM_AUTHORITIES),
    };
    let trusted = files::trusted(("cacert", file), ("cacert", directory))?.certificates;
    let authorities = Arc::new(Authorities::new(trusted, provider.signature_verification_algorithms)?);
    let identity = files.identity.as_ref().map(|(cert, key)| {
        Identity::read(
            [("cert", cert), ("key", key), (KEY_PASSWORD_VARIABLE, password)],
            &authorities,
            &provider,
        )
    });
    let host_name = if files.any_host { HostName::Any } else { HostName::Checked };
    let builder = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|e| TlsError::new("tls", "", explain(&e)))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verify::Servers { authorities, host_name }));
    Ok(Arc::new(match identity.transpose()? {
        None => builder.with_no_client_auth(),
        Some(identity) => builder.with_client_cert_resolver(identity.resolver),
    }))
}

/// Returns whether a server that trusts `authority` accepts a client with this chain at the Unix time `now`. All are in DER.
#[must_use]
pub fn accepts_client(authority: &[u8], chain: &[&[u8]], now: Duration) -> bool {
    let algorithms = rustls::crypto::aws_lc_rs::default_provider().signature_verification_algorithms;
    let trusted = files::Loaded::parse(("tls-ca-cert-file", ""), authority.to_vec().into());
    let authorities = trusted.and_then(|trusted| Authorities::new(vec![trusted], algorithms).ok());
    let chain: Vec<CertificateDer<'_>> = chain.iter().map(|der| (*der).into()).collect();
    authorities.zip(chain.split_first()).is_some_and(|(authorities, (own, issuers))| {
        authorities.verify(own, issuers, Peer::Client, UnixTime::since_unix_epoch(now)).is_ok()
    })
}

/// Where Debian and others keep the authorities that they trust.
const SYSTEM_AUTHORITIES: &str = "/etc/ssl/certs";

/// The user names that `tls-auth-clients-user` takes from the client's certificate.
pub(crate) fn users_of(connection: &CommonState, from: TlsAuthUser) -> Vec<String> {
    let certificate =
        connection.peer_certificates().and_then(<[_]>::first).filter(|_| from != TlsAuthUser::Off);
    certificate.and_then(|der| x509::Fields::parse(der)).map_or_else(Vec::new, |fields| fields.users(from))
}
