//! Files without a name.

use crate::atomic_file::{create_temporary, temporary_beside};
use crate::{Os, run_blocking};
use rustix::fs::{MemfdFlags, memfd_create};
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

/// A file without a name. It is deleted when this is dropped or the process ends.
#[derive(Debug)]
pub struct Unnamed(File);

impl Unnamed {
    /// Creates an empty file next to `path`, or in memory if this process has no write permission there.
    ///
    /// # Errors
    /// Errors of the file system.
    pub fn create_or_in_memory(path: &Path) -> io::Result<Unnamed> {
        match Unnamed::create(path) {
            Err(error) if crate::is_denied(&error) => {
                Ok(Unnamed(memfd_create("tanist", MemfdFlags::CLOEXEC)?.into()))
            }
            result => result,
        }
    }

    /// Creates an empty file next to `path` and removes its name at once.
    fn create(path: &Path) -> io::Result<Unnamed> {
        let temporary = temporary_beside(&Os, path)?;
        let file = run_blocking(create_temporary(&Os, &temporary))?;
        std::fs::remove_file(&temporary)?;
        Ok(Unnamed(file))
    }

    /// Appends bytes.
    ///
    /// # Errors
    /// Errors of the file system.
    pub fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.0.write_all(bytes)
    }

    /// Reads exactly `len` bytes from offset `at`.
    ///
    /// # Errors
    /// Errors of the file system; also if the file is too short.
    pub fn read_at(&self, at: u64, len: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; len];
        self.0.read_exact_at(&mut bytes, at)?;
        Ok(bytes)
    }
}
