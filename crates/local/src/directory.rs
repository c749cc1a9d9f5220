//! Temporary directories that remain if a test fails.

use std::io;
use std::ops::Deref;
use std::path::Path;
use std::sync::Arc;

use tanist_admin::output::print_stderr;
use tempfile::TempDir;

/// The path of a temporary directory. It is removed when the last clone is dropped, except during a panic.
#[derive(Clone, Debug)]
pub struct Directory(Arc<TempDir>);

impl Directory {
    /// Creates an empty directory among the temporary files of the system. `name` is part of its name.
    pub fn new(name: &str) -> io::Result<Directory> {
        Directory::below(&std::env::temp_dir(), name)
    }

    /// Creates an empty directory in another one.
    pub fn below(parent: &Path, name: &str) -> io::Result<Directory> {
        TempDir::with_prefix_in(format!("tanist-{name}."), parent).map(|dir| Directory(Arc::new(dir)))
    }
}

impl Deref for Directory {
    type Target = Path;

    fn deref(&self) -> &Path {
        self.0.path()
    }
}

impl AsRef<Path> for Directory {
    fn as_ref(&self) -> &Path {
        self
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        if let Some(dir) = Arc::get_mut(&mut self.0).filter(|_| std::thread::panicking()) {
            dir.disable_cleanup(true);
            print_stderr(format_args!("the files and logs are in {}", dir.path().display()));
        }
    }
}
