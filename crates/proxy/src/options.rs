//! The options of `tanist proxy`.

use std::net::{IpAddr, Ipv4Addr};
use std::num::{NonZeroU8, ParseIntError};

use anyhow::{Result, ensure};
use clap::Args;
use tanist_config::ServerConfig;
use tanist_config::choice::TlsAuthClients;

use crate::Backend;

/// Seconds between two checks for a renewed certificate.
const RELOAD_SECONDS: u32 = 10;

/// The ports of the proxy, and how it connects clients to the primary.
#[derive(Args, Debug)]
pub struct Options {
    /// Port to listen on
    #[arg(long, default_value_t = 6380)]
    pub(crate) port: u16,
    /// Address to listen on [default: 0.0.0.0, or 127.0.0.1 for --encrypt without --client-cacert]
    #[arg(long)]
    bind: Option<IpAddr>,
    /// Also listen on this Unix socket
    #[arg(long, value_name = "FILE")]
    pub(crate) unixsocket: Option<String>,
    /// Permissions of that socket, such as 660 [default: by the umask]
    #[arg(long, value_name = "MODE", requires = "unixsocket", value_parser = octal)]
    unixsocketperm: Option<u32>,
    /// Port on which clients that are configured for sentinels get the address of this proxy
    #[arg(long, value_name = "PORT")]
    pub(crate) sentinel_port: Option<u16>,
    /// The address that they get, or that cluster libraries get, as HOST or HOST:PORT [default: the host that they have reached]
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) announce: Option<String>,
    /// Port for /metrics and /health over HTTP
    #[arg(long, value_name = "PORT")]
    pub(crate) metrics_port: Option<u16>,
    /// Number of threads that serve clients; each has its own link to the primary
    #[arg(long, value_name = "N", default_value_t = NonZeroU8::MIN)]
    pub(crate) threads: NonZeroU8,
    /// Only copy bytes: nodes log no replies, and a failover closes the connections
    #[arg(long)]
    pub(crate) no_sessions: bool,
    /// Require TLS of clients, with this certificate. Without it, their TLS is passed through, and a failover closes it
    #[arg(long, value_name = "FILE", requires = "server_key")]
    server_cert: Option<String>,
    /// Key of that certificate
    #[arg(long, value_name = "FILE", requires = "server_cert")]
    server_key: Option<String>,
    /// Require certificates of clients, issued by these authorities
    #[arg(long, value_name = "FILE", requires = "server_cert")]
    client_cacert: Option<String>,
    /// Connect to the primary with TLS. Clients then need no certificate, unless you add --client-cacert
    #[arg(long)]
    pub(crate) encrypt: bool,
}

impl Options {
    /// Refuses the options that do not apply to this kind of backend.
    pub(crate) fn check(&self, backend: &Backend) -> Result<()> {
        if let Backend::Group(_) = backend {
            ensure!(
                self.announce.is_none() || self.sentinel_port.is_some(),
                "for a group, --announce needs --sentinel-port"
            );
            return Ok(());
        }
        ensure!(self.sentinel_port.is_none(), "a cluster has no sentinels for clients; omit --sentinel-port");
        ensure!(
            !self.no_sessions,
            "the proxy of a cluster routes each command in a session; omit --no-sessions"
        );
        ensure!(
            self.encrypt || tanist_client::tls().is_none(),
            "the proxy of a cluster cannot pass TLS through. Add --encrypt, and --server-cert for clients that use TLS"
        );
        Ok(())
    }

    /// Returns the address to listen on. With `--encrypt`, each client gets the rights of the proxy's certificate.
    pub(crate) fn bind(&self) -> IpAddr {
        let lends_certificate = self.encrypt && self.client_cacert.is_none();
        self.bind
            .unwrap_or(if lends_certificate { Ipv4Addr::LOCALHOST } else { Ipv4Addr::UNSPECIFIED }.into())
    }

    /// Returns the options for the Unix socket and for TLS as the directives of a server.
    pub(crate) fn as_server(&self) -> ServerConfig {
        ServerConfig {
            unixsocket: self.unixsocket.clone().unwrap_or_default(),
            unixsocketperm: self.unixsocketperm.unwrap_or_default(),
            tls_port: self.server_cert.as_ref().map_or(0, |_| self.port.max(1)),
            tls_cert_file: self.server_cert.clone().unwrap_or_default(),
            tls_key_file: self.server_key.clone().unwrap_or_default(),
            tls_key_file_pass: std::env::var("TANIST_TLS_KEY_FILE_PASS").unwrap_or_default(),
            tls_ca_cert_file: self.client_cacert.clone().unwrap_or_default(),
            tls_auth_clients: self.client_cacert.as_ref().map_or(TlsAuthClients::No, |_| TlsAuthClients::Yes),
            tls_auto_reload_interval: RELOAD_SECONDS,
            ..ServerConfig::default()
        }
    }
}

fn octal(text: &str) -> Result<u32, ParseIntError> {
    u32::from_str_radix(text, 8)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::FromArgMatches;

    #[test]
    fn other_hosts_get_the_certificate_of_the_proxy_only_on_request() {
        for (line, expected) in [
            ("proxy", "0.0.0.0"),
            ("proxy --encrypt", "127.0.0.1"),
            ("proxy --encrypt --server-cert c --server-key k", "127.0.0.1"),
            ("proxy --encrypt --server-cert c --server-key k --client-cacert a", "0.0.0.0"),
            ("proxy --encrypt --bind ::", "::"),
        ] {
            let matches =
                Options::augment_args(clap::Command::new("proxy")).get_matches_from(line.split(' '));
            assert_eq!(Options::from_arg_matches(&matches).unwrap().bind().to_string(), expected, "{line}");
        }
    }
}
