//! The variables with the certificates of a group that uses TLS.

use anyhow::{Result, bail};
use tanist_topology::TlsFiles;

/// Paths of the certificate, its key, and the certificates of the authorities.
const FILES: [&str; 3] = ["TANIST_TLS_CERT_FILE", "TANIST_TLS_KEY_FILE", "TANIST_TLS_CA_FILE"];

/// Reads the variables; `None` if there are none.
pub(super) fn read(variable: &dyn Fn(&str) -> Option<String>) -> Result<Option<TlsFiles>> {
    match FILES.map(variable) {
        [None, None, None] => Ok(None),
        [Some(certificate), Some(key), Some(authority)] => {
            let auth_clients = variable("TANIST_TLS_AUTH_CLIENTS");
            let key_password = variable(tanist_runtime::tls::KEY_PASSWORD_VARIABLE);
            Ok(Some(TlsFiles { certificate, key, authority, auth_clients, key_password }))
        }
        _ => bail!("TLS needs all of {}", FILES.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_files_are_needed() {
        let read = |names: &[&str]| {
            super::read(&|name| names.contains(&name).then(|| name.to_lowercase())).map_err(|e| e.to_string())
        };
        assert_eq!(read(&["TANIST_TLS_AUTH_CLIENTS"]), Ok(None));
        let files = read(&FILES).unwrap().unwrap();
        assert_eq!(files.authority, "tanist_tls_ca_file");
        let encrypted = read(&[FILES[0], FILES[1], FILES[2], "TANIST_TLS_KEY_FILE_PASS"]).unwrap().unwrap();
        assert_eq!(encrypted.key_password.as_deref(), Some("tanist_tls_key_file_pass"));
        assert!(read(&FILES[1..]).unwrap_err().contains("TANIST_TLS_CERT_FILE"));
    }
}
