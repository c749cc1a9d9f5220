//! The directory of `tanist up` as the target of a command.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::Result;
use tanist_admin::target::{Directories, Target};
use tanist_local::group::Layout;

/// The directories on this host.
pub(crate) struct Local;

impl Directories for Local {
    fn has_group(&self, dir: &Path) -> bool {
        Layout::exists(dir) || dir.read_dir().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied)
    }

    fn read(&self, dir: &Path) -> Result<Target> {
        Ok(Target { dir: Some(dir.to_owned()), ..Layout::load(dir)?.target() })
    }
}
