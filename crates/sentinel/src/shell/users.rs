//! Reads and writes the ACL file.

use std::path::Path;
use tanist_runtime::durable;
use tanist_sentinel_core::{Input, SessionId};
use tanist_text::lossless;
use tokio::sync::mpsc::UnboundedSender;

/// Maximum size of the ACL file in bytes.
const MAX_FILE: u64 = 64 * 1024 * 1024;

/// Returns the contents of the ACL file, or why it could not be read.
pub(super) fn read(path: &Path) -> Result<Vec<u8>, String> {
    let bytes = durable::read(path, MAX_FILE).map_err(|error| error.to_string())?;
    bytes.ok_or_else(|| "No such file or directory".to_owned())
}

/// Reads the file on another thread for `ACL LOAD`.
pub(super) fn load(session: SessionId, path: String, inputs: UnboundedSender<Input>) {
    tokio::task::spawn_blocking(move || {
        let _ = inputs.send(Input::UsersRead { session, result: read(&lossless::path(&path)) });
    });
}

/// Writes the file on another thread for `ACL SAVE`.
pub(super) fn save(session: SessionId, path: String, bytes: Vec<u8>, inputs: UnboundedSender<Input>) {
    tokio::task::spawn_blocking(move || {
        let result = durable::write(&lossless::path(&path), &bytes).map_err(|error| error.to_string());
        let _ = inputs.send(Input::UsersWritten { session, result });
    });
}
