//! The certificates in use by a process. They are read at the start, by `CONFIG SET`, and after their files have changed
//! (`tls-auto-reload-interval`).

use super::{Tls, TlsError, is_used};
use std::os::unix::fs::MetadataExt as _;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant, SystemTime};
use tanist_config::ServerConfig;
use tanist_text::lossless;

/// What new connections use; `None` without TLS. Open connections keep what they have.
#[derive(Debug, Default)]
pub struct Current(Mutex<Option<Arc<Tls>>>);

impl Current {
    /// Returns what a new connection uses.
    #[must_use]
    pub fn get(&self) -> Option<Arc<Tls>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Changes what new connections use.
    pub fn set(&self, tls: Option<Arc<Tls>>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = tls;
    }
}

/// Reads the certificates if this configuration uses TLS. Warns of those that other programs reject.
///
/// # Errors
/// The first directive that cannot be applied.
pub fn load(config: &ServerConfig) -> Result<Option<Arc<Tls>>, TlsError> {
    if !is_used(config) {
        return Ok(None);
    }
    let tls = Tls::load(config)?;
    for problem in tls.certificates.invalid(SystemTime::now()).chain(tls.warnings.iter().cloned()) {
        tracing::warn!("{problem}");
    }
    Ok(Some(Arc::new(tls)))
}

/// Notices changes of the files.
#[derive(Debug)]
pub struct Watch {
    checked: Instant,
    files: FileVersions,
}

impl Watch {
    /// Begins with the files as they are now.
    #[must_use]
    pub fn new(config: &ServerConfig) -> Watch {
        Watch { checked: Instant::now(), files: FileVersions::now(config) }
    }

    /// Reads the files again if they have changed and the interval is over. If the new ones cannot be used, the old
    /// certificates remain in use.
    pub fn follow(&mut self, config: &ServerConfig, current: &Current) {
        let interval = Duration::from_secs(config.tls_auto_reload_interval.into());
        if interval.is_zero() || self.checked.elapsed() < interval {
            return;
        }
        self.checked = Instant::now();
        let files = FileVersions::now(config);
        if self.files == files {
            return;
        }
        self.files = files;
        match load(config) {
            Ok(tls) => {
                current.set(tls);
                tracing::info!("The TLS certificates were read again, because their files have changed");
            }
            Err(error) => tracing::warn!("Still using the old TLS certificates: {error}"),
        }
    }
}

/// Time, size and inode of each file.
#[derive(PartialEq, Eq, Debug)]
struct FileVersions(Vec<Option<(SystemTime, u64, u64)>>);

impl FileVersions {
    fn now(config: &ServerConfig) -> FileVersions {
        let files = [
            &config.tls_cert_file,
            &config.tls_key_file,
            &config.tls_client_cert_file,
            &config.tls_client_key_file,
            &config.tls_ca_cert_file,
            &config.tls_ca_cert_dir,
        ];
        let version = |file: &&String| {
            let data = std::fs::metadata(lossless::path(file)).ok()?;
            Some((data.modified().ok()?, data.len(), data.ino()))
        };
        FileVersions(files.iter().map(version).collect())
    }
}
