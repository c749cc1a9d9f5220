//! Replication over TLS. Both sides show a certificate, and check that of the other.

use anyhow::Result;
use tanist_local::{Directory, Server, certificates};
use tanist_topology::TlsFiles;

use super::follow::fill;
use crate::server::{Kind, free_port, same_data, start};

/// Starts a server that also has a port for TLS, and returns that port.
fn start_with(files: &TlsFiles, kind: &Kind) -> Result<(Server, u16)> {
    let port = free_port();
    let tls =
        ["--tls-port", &port.to_string(), "--tls-replication", "yes", "--tls-ca-cert-file", &files.authority];
    let own = ["--tls-cert-file", &files.certificate, "--tls-key-file", &files.key];
    Ok((start(kind, &[&tls[..], &own].concat())?, port))
}

/// A full sync and the stream after it, with a value that takes many TLS records.
pub(crate) fn replication(primary: &Kind, replica: &Kind) -> Result<()> {
    let dir = Directory::new("certificates")?;
    // As in many groups, the certificate is for none of the hosts.
    let files = certificates::create(&dir, "node", vec!["redis.example".to_owned()])?;
    let ((primary, port), (replica, _)) = (start_with(&files, primary)?, start_with(&files, replica)?);
    fill(&primary, 300, "before")?;
    replica.request(&format!("REPLICAOF 127.0.0.1 {port}"))?;
    replica.wait_for_link()?;
    fill(&primary, 300, "after")?;
    primary.request(&format!("SET large {}", "x".repeat(3_000_000)))?;
    same_data(&primary, &replica)
}
