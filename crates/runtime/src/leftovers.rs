//! Deletes the temporary files that a crashed process has left.
//!
//! The directory may be shared with running servers, also with Redis, or with servers in other containers, whose
//! process ids mean nothing here. So the kernel is asked whether any process has the file open: it grants a write lease
//! only if none has. Redis closes a file shortly before it renames it, so the file must also be unchanged for a moment.

use crate::in_use::is_open_elsewhere;
use rustix::fs::{Mode, OFlags};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tanist_durable::{FileSystem as _, Os, describe, directory_of};

/// Time for which a file that no process has open must be unchanged.
const MIN_AGE: Duration = Duration::from_secs(2);
/// The same if the kernel cannot tell whether it is open.
const MIN_AGE_IF_UNKNOWN: Duration = Duration::from_secs(3600);
/// Linux has no higher process ids.
const MAX_PROCESS_ID: u32 = 1 << 22;

/// Temporary files that may be abandoned.
#[derive(Debug, Default)]
#[must_use]
pub struct Leftovers(Vec<Leftover>);

#[derive(Debug)]
struct Leftover {
    path: PathBuf,
    name: Name,
}

/// The form of a temporary file's name, with the process id in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Name {
    /// Tanist uses it too.
    Own(u32),
    /// Only Redis and Valkey use it.
    Foreign(u32),
}

impl Leftovers {
    /// Adds the temporary files for replacing the file at `path` (see [`tanist_durable::temporary_beside`]).
    pub fn replacing(self, path: &Path) -> Leftovers {
        let (target, _) = Os.target(path);
        let Some(own) = target.file_name() else { return self };
        self.replacing_any(directory_of(&target), |name| name == own.to_string_lossy())
    }

    /// Like [`Leftovers::replacing`], for all files in `dir` whose name is accepted.
    pub fn replacing_any(self, dir: &Path, accepts: impl Fn(&str) -> bool) -> Leftovers {
        self.add(dir, |_, name| {
            let (numbers, replaced) = name.strip_prefix("temp-")?.split_once('.')?;
            let (process, count) = numbers.split_once('-')?;
            number(process).filter(|_| number(count).is_some() && accepts(replaced)).map(Name::Own)
        })
    }

    /// Adds the unfinished snapshots beside the snapshot file at `path`. A complete one with such a name may be a user's.
    pub fn of_snapshots(self, path: &Path) -> Leftovers {
        let (target, _) = Os.target(path);
        self.add(directory_of(&target), |path, name| {
            let numbers = name.strip_prefix("temp-")?.strip_suffix(".rdb")?;
            let name = match numbers.split_once('.') {
                None => Name::Own(number(numbers)?),
                // A replica was receiving it, since this time in seconds since 1970.
                Some((time, process)) => {
                    Name::Foreign(number(time).filter(|_| time.len() == 10).and(number(process))?)
                }
            };
            (path.file_name() != target.file_name() && is_unfinished_snapshot(path)).then_some(name)
        })
    }

    /// Adds the unfinished base files of rewrites in `dir`.
    pub fn of_rewrites(self, dir: &Path) -> Leftovers {
        self.add(dir, |_, name| {
            let rest = name.strip_prefix("temp-rewriteaof-")?.strip_suffix(".aof")?;
            match rest.strip_prefix("bg-") {
                Some(process) => number(process).map(Name::Own),
                None => number(rest).map(Name::Foreign),
            }
        })
    }

    /// Adds the files in `dir` whose names `parse` accepts.
    fn add(mut self, dir: &Path, parse: impl Fn(&Path, &str) -> Option<Name>) -> Leftovers {
        for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
            let path = Os.absolute(&entry.path());
            if entry.file_type().is_ok_and(|kind| kind.is_file())
                && let Some(name @ (Name::Own(process) | Name::Foreign(process))) =
                    parse(&path, &entry.file_name().to_string_lossy())
                && process <= MAX_PROCESS_ID
            {
                self.0.push(Leftover { path, name });
            }
        }
        self
    }

    /// Deletes those that are abandoned. Files that have just changed are checked again by a thread. Call it before this
    /// process writes temporary files.
    pub fn remove(mut self) {
        self.0.retain(|file| {
            // This process is about to use the name, so the file cannot wait for the thread.
            let has_own_name = file.name == Name::Own(std::process::id());
            !remove_if_abandoned(&file.path, if has_own_name { Duration::ZERO } else { MIN_AGE })
                && !has_own_name
        });
        if !self.0.is_empty() {
            // Without the thread, the next start deletes them.
            let _ = std::thread::Builder::new().name("leftovers".into()).spawn(move || {
                std::thread::sleep(MIN_AGE);
                self.0.iter().for_each(|file| _ = remove_if_abandoned(&file.path, MIN_AGE));
            });
        }
    }
}

/// Digits only: `parse` alone would accept a sign.
fn number(text: &str) -> Option<u32> {
    text.bytes().all(|b| b.is_ascii_digit()).then(|| text.parse().ok())?
}

/// Whether the file is empty or begins like a snapshot, and is not complete.
fn is_unfinished_snapshot(path: &Path) -> bool {
    /// The byte before the checksum at the end.
    const END: u8 = 0xff;
    let read = || -> io::Result<bool> {
        let file = File::open(path)?;
        let length = file.metadata()?.len();
        let (mut head, mut end) = ([0; 5], [0]);
        if length < 9 {
            return Ok(length == 0);
        }
        file.read_exact_at(&mut head, 0)?;
        file.read_exact_at(&mut end, length - 9)?;
        // A power failure may leave zeros.
        Ok(matches!(&head, b"REDIS" | b"VALKE" | [0, 0, 0, 0, 0]) && end != [END])
    };
    read().unwrap_or(false)
}

/// Deletes a file that no process has open and that is unchanged for `min_age`. Returns whether it is gone.
fn remove_if_abandoned(path: &Path, min_age: Duration) -> bool {
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let Ok(file) = rustix::fs::open(path, flags, Mode::empty()).map(File::from) else { return false };
    let min_age = match is_open_elsewhere(&file) {
        Some(true) => return false,
        Some(false) => min_age,
        None => MIN_AGE_IF_UNKNOWN,
    };
    let Ok(facts) = file.metadata() else { return false };
    let age = facts.modified().ok().and_then(|at| at.elapsed().ok()).unwrap_or_default();
    if age < min_age {
        return false;
    }
    let (name, bytes) = (path.display(), facts.len());
    match fs::remove_file(path) {
        Ok(()) => {
            tracing::info!("Deleted {name} ({bytes} bytes), which an earlier process has not finished.")
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => tracing::warn!("Can't delete the abandoned file {name}: {}", describe(&error)),
    }
    true
}
