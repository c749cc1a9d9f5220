//! Removes the incomplete or damaged end of an append-only file.

use std::fs::{File, Metadata, metadata, read_dir};
use std::io::{ErrorKind, IsTerminal as _, stdin};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use anyhow::{Context, Result, bail};
use tanist_aof::ScanError;
use tanist_runtime::durable::{Os, run_blocking};
use tanist_storage::StateFile;
use tanist_types::Rng;

use crate::output;

/// Whether files are repaired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Repair {
    No,
    /// After a question on the terminal. Without a terminal, only an incomplete end is removed: it was never
    /// acknowledged as durable.
    Ask,
    Yes,
}

impl Repair {
    /// Whether the last `rest` of `size` bytes are to be removed.
    pub(super) fn permits(self, path: &Path, rest: u64, size: u64, is_incomplete: bool) -> bool {
        match self {
            Repair::No => false,
            Repair::Yes => true,
            Repair::Ask if stdin().is_terminal() => {
                output::confirm(format_args!("Remove the last {rest} of {size} bytes of {}?", path.display()))
            }
            Repair::Ask => is_incomplete,
        }
    }
}

/// What a cut removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Removed {
    /// An end that was never durable.
    IncompleteEnd,
    /// Entries that may have been committed.
    Entries,
}

impl Removed {
    /// What a cut before this fault removes.
    pub(super) fn at(fault: Option<ScanError>) -> Removed {
        if fault.is_some_and(|fault| fault.is_incomplete_end()) {
            Removed::IncompleteEnd
        } else {
            Removed::Entries
        }
    }
}

/// Cuts the file off after `length` bytes.
///
/// # Errors
/// If another process has it open: a server would continue to write after the removed part.
pub(super) fn cut(path: &Path, length: u64, removed: Removed) -> Result<()> {
    let file = File::options().write(true).open(path).context("cannot be changed")?;
    if let Some(process) = find_user(&file.metadata()?) {
        bail!("cannot be changed while process {process} has it open");
    }
    if removed == Removed::Entries {
        withdraw_votes(path)?;
    }
    file.set_len(length).and_then(|()| file.sync_all()).context("cannot be changed")
}

/// B3: keeps a member of quorum commit from voting with this file of its append-only directory, until it has caught up.
pub(super) fn withdraw_votes(file: &Path) -> Result<()> {
    let mut rng = Rng::from_seed(tanist_runtime::seed::seed()?);
    // The directory may be a link, and the path may lead through it or around it.
    for file in [std::path::absolute(file)?, file.canonicalize()?] {
        let Some(dir) = file.ancestors().nth(2) else { continue };
        for state in run_blocking(StateFile::all_in(&Os, dir)).unwrap_or_default() {
            match run_blocking(state.distrust_log(&Os, &mut rng)) {
                // A running node has other files.
                Err(error) if error.kind() != ErrorKind::WouldBlock => {
                    bail!("cannot be changed, because {} cannot: {error}", state.path().display())
                }
                _ => {}
            }
        }
    }
    Ok(())
}

/// Returns another process that has the file open. Processes of other users are visible only to root.
fn find_user(file: &Metadata) -> Option<u32> {
    let has_it_open = |process: &u32| {
        let open = read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
        open.filter_map(|open| metadata(open.path()).ok())
            .any(|open| (open.dev(), open.ino()) == (file.dev(), file.ino()))
    };
    let processes = read_dir("/proc").ok()?.flatten();
    processes
        .filter_map(|process| process.file_name().to_str()?.parse().ok())
        .filter(|&process| process != std::process::id())
        .find(has_it_open)
}
