//! Certificates of a group with TLS: an authority of its own, and one certificate for all members.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use tanist_runtime::durable;
use tanist_text::lossless;
use tanist_topology::TlsFiles;

use crate::group::layout::path_text;

/// Returns the paths of the files in this directory.
pub fn files(dir: &Path) -> TlsFiles {
    let [certificate, key, authority] =
        ["node.crt", "node.key", "ca.crt"].map(|name| path_text(&dir.join(name)));
    TlsFiles { certificate, key, authority, ..TlsFiles::default() }
}

/// Creates the files for a group with this name and these hosts. The key of the authority is not kept: nothing else needs a certificate.
pub fn create(dir: &Path, name: &str, hosts: Vec<String>) -> Result<TlsFiles> {
    // Larger curves make handshakes several times slower, and all clients connect again in a failover.
    let authority_key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.distinguished_name.push(DnType::CommonName, format!("Authority of {name}"));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::DigitalSignature];
    let authority_text = authority.self_signed(&authority_key)?.pem();
    let issuer = Issuer::new(authority, authority_key);

    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut member = CertificateParams::new(hosts)?;
    member.distinguished_name.push(DnType::CommonName, name);
    member.use_authority_key_identifier_extension = true;
    let certificate = member.signed_by(&key, &issuer)?.pem();

    fs::create_dir_all(dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let files = files(dir);
    for (path, text) in [
        (&files.authority, authority_text),
        (&files.certificate, certificate),
        (&files.key, key.serialize_pem()),
    ] {
        let path = lossless::path(path);
        durable::write(&path, text.as_bytes()).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(files)
}
