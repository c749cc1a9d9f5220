//! The disk of a host: files that are replaced as a whole. Like the real shells, a process writes a temporary
//! file, syncs it, renames it and syncs the directory.
//!
//! Between the rename and the directory sync, readers see the new content, but a power failure may restore
//! the old one. A replacement that was reported as failed may have taken effect.

use crate::files::Directory;
use crate::node::STATE;
use crate::starts::Files;
use tanist_types::Rng;

/// How a process or host ends, which decides what remains on disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum StopKind {
    /// The process ended; the kernel still writes its data.
    Process,
    /// Power failure: only synced data is certain to remain.
    Power,
    /// The disk was lost.
    Wipe,
    /// The append-only file was deleted.
    LoseLog,
    /// All files were replaced by those of the backup.
    Restore,
}

/// The current fault of a disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum DiskFault {
    /// No fault.
    #[default]
    None,
    /// All writes fail.
    Full,
    /// Some writes fail.
    Errors,
}

/// A file that is replaced as a whole.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Target {
    /// In the working directory.
    File(&'static str),
    /// In the directory of the append-only file.
    LogFile(String),
}

/// The files of a host.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    /// The working directory.
    pub(crate) files: Directory,
    /// The directory of the append-only file.
    pub(crate) log_files: Directory,
    pub(crate) trouble: DiskFault,
    /// A copy of both directories.
    backup: Option<(Directory, Directory)>,
    /// The state file that came from the backup. The real shell recognises it by its creation time.
    pub(crate) copied_state: Option<Vec<u8>>,
}

impl Disk {
    /// Reads a file.
    pub(crate) fn read(&self, name: &str) -> Option<&[u8]> {
        self.files.read(name)
    }

    /// Writes and syncs a new file, and renames it into place: readers see it.
    pub(crate) fn replace(&mut self, target: &Target, content: &[u8]) {
        let (directory, name) = self.place(target);
        let temporary = format!("{name}.new");
        let file = directory.create(&temporary);
        directory.append(file, content);
        directory.sync(file);
        directory.rename(&temporary, name);
    }

    /// Makes the replacement durable.
    pub(crate) fn sync(&mut self, target: &Target) {
        self.place(target).0.sync_names();
    }

    fn place<'t>(&mut self, target: &'t Target) -> (&mut Directory, &'t str) {
        match target {
            Target::File(name) => (&mut self.files, name),
            Target::LogFile(name) => (&mut self.log_files, name),
        }
    }

    /// Copies all files, unless there is a backup already. Returns whether it did.
    pub(crate) fn back_up(&mut self) -> bool {
        let is_new = self.backup.is_none();
        self.backup.get_or_insert_with(|| (self.files.clone(), self.log_files.clone()));
        is_new
    }

    /// Returns the content of the state file.
    pub(crate) fn state(&self) -> Option<Vec<u8>> {
        self.read(STATE).map(<[u8]>::to_vec)
    }

    /// Deletes the state file.
    pub(crate) fn delete_state(&mut self) {
        self.files.remove(STATE);
        self.files.sync_names();
    }

    /// Replaces these files by those of the backup.
    pub(crate) fn put_back(&mut self, files: &[Files]) {
        let backup = self.backup.take().unwrap_or_default();
        let state = if files.contains(&Files::State) {
            self.copied_state = backup.0.read(STATE).map(<[u8]>::to_vec);
            self.copied_state.clone()
        } else {
            self.state()
        };
        if files.contains(&Files::Data) {
            (self.files, self.log_files) = backup;
        }
        self.delete_state();
        if let Some(state) = state {
            self.replace(&Target::File(STATE), &state);
            self.files.sync_names();
        }
    }

    /// Applies the end of the process or host.
    pub(crate) fn end(&mut self, how: StopKind, rng: &mut Rng) {
        match how {
            // The kernel still has everything.
            StopKind::Process => {}
            StopKind::Power => {
                self.files.power_off(rng);
                self.log_files.power_off(rng);
            }
            StopKind::LoseLog => self.log_files.wipe(),
            StopKind::Restore => {
                (self.files, self.log_files) = self.backup.take().unwrap_or_default();
                self.files.sync_names();
                self.copied_state = self.read(STATE).map(<[u8]>::to_vec);
            }
            StopKind::Wipe => {
                self.files.wipe();
                self.log_files.wipe();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const F: Target = Target::File("f");

    #[test]
    fn synced_file_survives_power_failure_but_no_wipe() {
        let mut disk = Disk::default();
        disk.replace(&F, b"old");
        disk.sync(&F);
        for seed in 0..20 {
            disk.end(StopKind::Power, &mut Rng::from_seed(seed));
            assert_eq!(disk.read("f"), Some(&b"old"[..]));
        }
        disk.end(StopKind::Wipe, &mut Rng::from_seed(0));
        assert_eq!(disk.read("f"), None);
    }

    #[test]
    fn unsynced_rename_may_revert_on_power_failure() {
        let mut outcomes = std::collections::BTreeSet::new();
        for seed in 0..20 {
            let mut disk = Disk::default();
            disk.replace(&F, b"old");
            disk.sync(&F);
            disk.replace(&F, b"new");
            disk.end(StopKind::Process, &mut Rng::from_seed(seed));
            assert_eq!(disk.read("f"), Some(&b"new"[..]));
            disk.end(StopKind::Power, &mut Rng::from_seed(seed));
            outcomes.insert(disk.read("f").map(<[u8]>::to_vec));
        }
        assert_eq!(outcomes.len(), 2);
    }
}
