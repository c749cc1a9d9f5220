//! Removes the incomplete or damaged end of an append-only file.

use std::fs::{File, Metadata, metadata, read, read_dir};
use std::io::{ErrorKind, IsTerminal as _, Read as _, Seek as _, stdin};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use tanist_admin::output;
use tanist_aof::{FIRST_LINE, Manifest, ScanError};
use tanist_runtime::durable::{Lock, Os, directory_of, run_blocking};
use tanist_storage::{Location, StateFile};
use tanist_text::lossless;
use tanist_types::Rng;

/// Whether files are repaired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Repair {
    /// Files are only checked.
    No,
    /// After a question on the terminal. Without a terminal, only an incomplete end is removed: it was never
    /// acknowledged as durable.
    Ask,
    /// Without a question.
    Yes,
    /// The files were edited by hand; their commands are accepted as they are.
    AcceptEdit,
    /// Nothing is changed: the result of that is checked.
    Done,
}

impl Repair {
    /// Whether the last `rest` of `size` bytes are to be removed. `loss` names the commands in them.
    pub(crate) fn permits(self, path: &Path, rest: u64, size: u64, loss: &str, is_incomplete: bool) -> bool {
        match self {
            Repair::No | Repair::AcceptEdit | Repair::Done => false,
            Repair::Yes => true,
            Repair::Ask if stdin().is_terminal() => output::confirm(format_args!(
                "Remove the last {rest} of {size} bytes of {}{loss}?",
                path.display()
            )),
            Repair::Ask => is_incomplete,
        }
    }

    /// Whether a file with the signs of an edit is to be accepted.
    pub(crate) fn accepts_edit(self, path: &Path) -> bool {
        match self {
            Repair::No | Repair::Done => false,
            Repair::Yes | Repair::AcceptEdit => true,
            Repair::Ask => stdin().is_terminal() && confirm_edit(path),
        }
    }
}

/// What a cut removes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Removed {
    /// An end that was never durable.
    IncompleteEnd,
    /// Entries that may have been committed.
    Entries,
}

impl Removed {
    /// What a cut before this fault removes.
    pub(crate) fn at(fault: Option<ScanError>) -> Removed {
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
pub(crate) fn cut(path: &Path, length: u64, removed: Removed) -> Result<()> {
    let file = File::options().write(true).open(path).context("cannot be changed")?;
    require_unused(&file, path)?;
    if removed == Removed::Entries {
        withdraw_votes(path)?;
    }
    file.set_len(length).and_then(|()| file.sync_all()).context("cannot be changed")
}

/// B3: keeps a member of quorum commit from voting with this file of its append-only directory, until it has caught up.
pub(crate) fn withdraw_votes(file: &Path) -> Result<()> {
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

/// Asks whether an edit is to be accepted.
pub(crate) fn confirm_edit(path: &Path) -> bool {
    output::confirm(format_args!(
        "{} was edited by hand. The later writes will run against the edited data, where they may fail or have another \
         result. Accept the edit and keep all later writes?",
        path.display()
    ))
}

/// Fails if another process has the file open, or a node has locked it. The lock also shows a node of another user or in
/// another container.
pub(crate) fn require_unused(file: &File, path: &Path) -> Result<()> {
    if let Some(process) = find_user(&file.metadata()?) {
        bail!("cannot be changed while process {process} has it open");
    }
    // The directory may be a link, and the path may lead through it or around it.
    for path in [std::path::absolute(path)?, path.canonicalize()?] {
        if let Some((manifest, _)) = find_manifest(&path)?
            && Lock::is_held(&Location { dir: directory_of(&path).to_owned(), manifest }.lock_path())
        {
            bail!("cannot be changed while its node is running");
        }
    }
    Ok(())
}

/// Returns the manifest beside `path` that lists it, and all of its files.
pub(crate) fn find_manifest(path: &Path) -> Result<Option<(PathBuf, Vec<PathBuf>)>> {
    for entry in read_dir(directory_of(path))? {
        let found = entry?.path();
        if crate::append_only::is_manifest(&found)
            && let Ok(manifest) = Manifest::parse(&read(&found)?)
        {
            let files: Vec<_> =
                manifest.files().map(|f| path.with_file_name(lossless::path(&f.name))).collect();
            if files.iter().any(|file| file == path) {
                return Ok(Some((found, files)));
            }
        }
    }
    Ok(None)
}

/// Fails unless the file begins as a server writes it: a repair would otherwise cut it to nothing. Continues at the beginning.
pub(crate) fn require_bytes_as_written(file: &mut File) -> Result<()> {
    let mut head = Vec::new();
    file.rewind()?;
    file.by_ref().take(FIRST_LINE.len() as u64).read_to_end(&mut head)?;
    file.rewind()?;
    let line_end = head.iter().position(|byte| b"\r\n".contains(byte)).map_or(&[][..], |at| &head[at..]);
    let is_as_written = match head.first() {
        Some(b'*' | b'#') => line_end.iter().zip(b"\r\n").all(|(found, expected)| found == expected),
        // A power failure leaves zeros.
        None | Some(0) => true,
        Some(_) => tanist_aof::begins_with_snapshot(&head),
    };
    ensure!(
        is_as_written,
        "its first line is invalid. If an editor has changed its encoding or its line ends, edit a copy of the original with \
         one that keeps all bytes, such as 'vim -b'"
    );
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
