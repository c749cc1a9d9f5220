//! Certificates of a group that was started with `--tls`: an authority of its own, and one certificate for all members.

use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use tanist_runtime::durable;
use tanist_runtime::tls::ClientFiles;

use super::layout::{Layout, Member, path_text};
use crate::client;

/// Directory of the files in that of the group.
const DIRECTORY: &str = "tls";
const AUTHORITY: &str = "ca.crt";
const CERTIFICATE: &str = "node.crt";
const KEY: &str = "node.key";

/// Returns the file with the certificate of the group's authority.
pub fn authority(layout: &Layout) -> PathBuf {
    layout.dir.join(DIRECTORY).join(AUTHORITY)
}

/// Creates the files. The key of the authority is not kept: nothing else needs a certificate.
pub(super) fn create(layout: &Layout) -> Result<()> {
    // Larger curves make handshakes several times slower, and all clients connect again in a failover.
    let authority_key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, format!("Authority of {}", layout.name));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
    let authority_text = authority.self_signed(&authority_key)?.pem();
    let issuer = Issuer::new(authority, authority_key);

    let mut hosts: Vec<String> = layout.members.iter().map(|member| member.ip.to_string()).collect();
    hosts.extend(["127.0.0.1", "::1", "localhost"].map(str::to_owned));
    hosts.sort_unstable();
    hosts.dedup();
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut member = CertificateParams::new(hosts)?;
    member.distinguished_name.push(DnType::CommonName, layout.name.clone());
    member.use_authority_key_identifier_extension = true;
    let certificate = member.signed_by(&key, &issuer)?.pem();

    let dir = layout.dir.join(DIRECTORY);
    fs::create_dir_all(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
    for (name, text) in [(AUTHORITY, authority_text), (CERTIFICATE, certificate), (KEY, key.serialize_pem())]
    {
        let path = dir.join(name);
        durable::write_secret(&path, text.as_bytes())
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

/// Returns the directives with which a member uses TLS only. They name the files relative to the member's directory.
pub(super) fn directives(layout: &Layout, member: &Member) -> String {
    let port = layout.listen_port(member);
    let mut text = format!("port 0\ntls-port {port}\ntls-replication yes\ntls-auth-clients no\n");
    for (directive, file) in
        [("tls-cert-file", CERTIFICATE), ("tls-key-file", KEY), ("tls-ca-cert-file", AUTHORITY)]
    {
        let _ = writeln!(text, "{directive} ../{DIRECTORY}/{file}");
    }
    text
}

/// Lets this process connect to the members.
pub(super) fn trust(layout: &Layout) -> Result<()> {
    client::use_tls(&ClientFiles {
        authorities: Some(path_text(&authority(layout))),
        ..ClientFiles::default()
    })
}
