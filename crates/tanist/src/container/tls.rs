//! Certificates of a container whose group uses TLS.

use anyhow::{Result, bail};

/// Paths of the certificate, its key, and the certificates of the authorities.
const FILES: [&str; 3] = ["TANIST_TLS_CERT_FILE", "TANIST_TLS_KEY_FILE", "TANIST_TLS_CA_FILE"];

/// The files, and which clients need a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TlsFiles {
    pub(super) certificate: String,
    pub(super) key: String,
    pub(super) authority: String,
    /// `TANIST_TLS_AUTH_CLIENTS`: the value of `tls-auth-clients`.
    auth_clients: Option<String>,
    /// The value of `tls-key-file-pass`.
    key_password: Option<String>,
}

impl TlsFiles {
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

    /// Returns the directives of a member, except for its port.
    pub(super) fn directives(&self) -> Vec<(&'static str, &str)> {
        let mut directives = vec![
            ("tls-replication", "yes"),
            ("tls-cert-file", self.certificate.as_str()),
            ("tls-key-file", &self.key),
            ("tls-ca-cert-file", &self.authority),
        ];
        directives.extend(self.auth_clients.as_deref().map(|value| ("tls-auth-clients", value)));
        directives.extend(self.key_password.as_deref().map(|value| ("tls-key-file-pass", value)));
        directives
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_files_are_needed() {
        let read = |names: &[&str]| {
            TlsFiles::read(&|name| names.contains(&name).then(|| name.to_lowercase()))
                .map_err(|e| e.to_string())
        };
        assert_eq!(read(&["TANIST_TLS_AUTH_CLIENTS"]), Ok(None));
        let files = read(&FILES).unwrap().unwrap();
        assert_eq!(files.directives()[3], ("tls-ca-cert-file", "tanist_tls_ca_file"));
        let encrypted = read(&[FILES[0], FILES[1], FILES[2], "TANIST_TLS_KEY_FILE_PASS"]).unwrap().unwrap();
        assert_eq!(encrypted.directives()[4], ("tls-key-file-pass", "tanist_tls_key_file_pass"));
        assert!(read(&FILES[1..]).unwrap_err().contains("TANIST_TLS_CERT_FILE"));
    }
}
