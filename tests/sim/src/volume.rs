//! The files of a simulated disk, with what a power failure may do to them.
//!
//! Everything written is visible at once and survives the end of the process. Only a sync makes it durable: that of a
//! file its content, that of a directory the names in it. A power failure keeps a random part of the rest: a file may end
//! in the middle of a write, blocks before a written one may be missing (they read as zeros), and changes of directories
//! may be lost, also earlier ones than those that are kept. Only changes of the same name keep their order, and a rename
//! happens completely or not at all.
//!
//! After a failed sync the kernel considers the data written: later syncs succeed, but do not make it durable.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;
use tanist_types::Rng;

/// The directories that always exist: the one that processes start in, and another one for `CONFIG SET dir`.
pub(crate) const ROOTS: [&str; 2] = ["/data", "/other"];
/// Size of the blocks that are written independently. Real ones are larger, as are real files.
const BLOCK: usize = 128;

/// A file, whatever its names are.
pub(crate) type Inode = Rc<RefCell<File>>;

/// The content of a file.
#[derive(Clone, Debug, Default)]
pub(crate) struct File {
    /// What processes read.
    pub(crate) content: Vec<u8>,
    /// What is on the disk.
    durable: Vec<u8>,
    /// The parts that the next sync writes.
    dirty: Vec<Range<usize>>,
    /// The shortest length to which the file was cut since the last sync.
    cut: Option<usize>,
    /// Its creation time; a copy has another one.
    pub(crate) created: u64,
}

/// What a name refers to.
#[derive(Clone, Debug)]
pub(crate) enum Entry {
    File(Inode),
    Directory,
}

/// A change of a directory that may not be durable: `from` is removed and `to` is added.
#[derive(Clone, Debug)]
struct Change {
    from: Option<String>,
    to: Option<(String, Entry)>,
}

/// Entries by their absolute paths.
type Names = BTreeMap<String, Entry>;

/// See the module comment.
#[derive(Debug, Default)]
pub(crate) struct Volume {
    names: Names,
    /// The names on the disk, and all changes since.
    durable_names: Names,
    changes: Vec<Change>,
    /// The creation time of the last file.
    created: u64,
}

impl Volume {
    /// Returns what a path refers to.
    pub(crate) fn get(&self, path: &str) -> Option<Entry> {
        if ROOTS.contains(&path) { Some(Entry::Directory) } else { self.names.get(path).cloned() }
    }

    /// Returns the file at a path.
    pub(crate) fn file(&self, path: &str) -> Option<Inode> {
        match self.names.get(path)? {
            Entry::File(file) => Some(Rc::clone(file)),
            Entry::Directory => None,
        }
    }

    /// Reads a file.
    pub(crate) fn read(&self, path: &str) -> Option<Vec<u8>> {
        Some(self.file(path)?.borrow().content.clone())
    }

    /// The paths of all entries except the roots, in alphabetical order.
    pub(crate) fn paths(&self) -> impl Iterator<Item = &str> {
        self.names.keys().map(String::as_str)
    }

    /// Creates an empty file; it replaces one with the same path.
    pub(crate) fn create(&mut self, path: &str) -> Inode {
        self.created += 1;
        let file = Rc::new(RefCell::new(File { created: self.created, ..File::default() }));
        self.add(path, Entry::File(Rc::clone(&file)));
        file
    }

    /// Creates a file with durable content. Its name is not durable yet.
    pub(crate) fn create_synced(&mut self, path: &str, content: &[u8]) {
        let file = self.create(path);
        file.borrow_mut().write(0, content);
        file.borrow_mut().sync();
    }

    /// Adds a name.
    pub(crate) fn add(&mut self, path: &str, entry: Entry) {
        self.change(Change { from: None, to: Some((path.to_owned(), entry)) });
    }

    /// Renames a file; it replaces one with the new name.
    pub(crate) fn rename(&mut self, from: &str, to: &str) {
        if let Some(entry) = self.get(from) {
            self.change(Change { from: Some(from.to_owned()), to: Some((to.to_owned(), entry)) });
        }
    }

    /// Removes a name.
    pub(crate) fn remove(&mut self, path: &str) {
        self.change(Change { from: Some(path.to_owned()), to: None });
    }

    fn change(&mut self, change: Change) {
        change.apply(&mut self.names);
        self.changes.push(change);
    }

    /// Makes the names in a directory durable, and so the earlier changes of a name that was moved there.
    pub(crate) fn sync_directory(&mut self, dir: &str) {
        let mut needed = BTreeSet::new();
        let mut is_synced: Vec<bool> = Vec::new();
        for change in self.changes.iter().rev() {
            let is_needed = change.names().last().is_some_and(|name| parent(name) == dir)
                || change.names().any(|name| needed.contains(name));
            if is_needed {
                needed.extend(change.names());
            }
            is_synced.push(is_needed);
        }
        for change in std::mem::take(&mut self.changes) {
            match is_synced.pop() {
                Some(true) => change.apply(&mut self.durable_names),
                _ => self.changes.push(change),
            }
        }
    }

    /// Makes all names durable.
    pub(crate) fn sync_names(&mut self) {
        self.durable_names.clone_from(&self.names);
        self.changes.clear();
    }

    /// Discards the content that is not durable, as the worst power failure does.
    pub(crate) fn drop_unsynced_data(&self) {
        for inode in self.paths().filter_map(|path| self.file(path)) {
            let mut file = inode.borrow_mut();
            (file.content, file.dirty, file.cut) = (file.durable.clone(), Vec::new(), None);
        }
    }

    /// Returns what a power failure may leave.
    pub(crate) fn after_power_failure(&self, rng: &mut Rng) -> Volume {
        let (mut names, mut lost) = (self.durable_names.clone(), BTreeSet::new());
        let in_order = rng.chance(1, 2);
        for change in &self.changes {
            let follows_lost = change.names().any(|name| lost.contains(name)) || in_order && !lost.is_empty();
            if follows_lost || rng.chance(1, 2) {
                lost.extend(change.names());
            } else {
                change.apply(&mut names);
            }
        }
        let mut left = Volume { created: self.created, ..Volume::default() };
        // A directory precedes its files.
        for (path, entry) in names {
            if left.get(parent(&path)).is_some() {
                let entry = match entry {
                    Entry::File(file) => Entry::File(Rc::new(file.borrow().after_power_failure(rng).into())),
                    Entry::Directory => Entry::Directory,
                };
                left.names.insert(path, entry);
            }
        }
        left.sync_names();
        left
    }

    /// Durably replaces the entries whose paths are `chosen` by copies of those in `source`.
    pub(crate) fn copy_from(&mut self, source: &Volume, chosen: impl Fn(&str) -> bool) {
        self.names.retain(|path, _| !chosen(path));
        self.created = self.created.max(source.created);
        for (path, entry) in source.names.iter().filter(|(path, _)| chosen(path)) {
            match entry {
                Entry::File(file) => self.create_synced(path, &file.borrow().content),
                Entry::Directory => self.add(path, Entry::Directory),
            }
        }
        self.sync_names();
    }
}

/// Returns the directory of an absolute path.
pub(crate) fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(dir, _)| dir)
}

impl Change {
    fn apply(&self, names: &mut Names) {
        if let Some(from) = &self.from {
            names.remove(from);
        }
        names.extend(self.to.clone());
    }

    /// The names that it changes; the new one is the last.
    fn names(&self) -> impl Iterator<Item = &str> {
        self.from.as_deref().into_iter().chain(self.to.as_ref().map(|(name, _)| name.as_str()))
    }
}

impl File {
    /// Writes at an offset.
    pub(crate) fn write(&mut self, at: usize, bytes: &[u8]) {
        let part = at..at + bytes.len();
        self.content.resize(self.content.len().max(part.end), 0);
        self.content[part.clone()].copy_from_slice(bytes);
        match self.dirty.last_mut() {
            Some(last) if last.end == at => last.end = part.end,
            _ => self.dirty.push(part),
        }
    }

    /// Shortens the file.
    pub(crate) fn truncate(&mut self, len: usize) {
        self.content.truncate(len);
        self.cut = Some(self.cut.map_or(len, |cut| cut.min(len)));
        self.dirty.iter_mut().for_each(|part| part.end = part.end.min(len));
        self.dirty.retain(|part| !part.is_empty());
    }

    /// Makes the content durable, except what a failed sync has dropped.
    pub(crate) fn sync(&mut self) {
        self.durable.truncate(self.cut.take().unwrap_or(usize::MAX));
        self.durable.resize(self.content.len(), 0);
        for part in self.dirty.drain(..) {
            self.durable[part.clone()].copy_from_slice(&self.content[part]);
        }
    }

    /// Fails to sync.
    pub(crate) fn fail_sync(&mut self) {
        self.dirty.clear();
    }

    fn after_power_failure(&self, rng: &mut Rng) -> File {
        let mut left = self.durable.clone();
        // If the cut is lost, so is everything after it.
        if self.cut.is_none_or(|cut| cut >= left.len() || rng.chance(1, 2)) {
            left.truncate(self.cut.unwrap_or(usize::MAX));
            let added = self.content.len() - left.len();
            let kept = match rng.below(3) {
                0 => 0,
                1 => added,
                _ => rng.below(added as u64 + 1) as usize,
            };
            left.resize(left.len() + kept, 0);
            let loses_blocks = rng.chance(1, 2);
            for part in &self.dirty {
                let (mut at, end) = (part.start, part.end.min(left.len()));
                while at < end {
                    let block = at..((at / BLOCK + 1) * BLOCK).min(end);
                    at = block.end;
                    if !(loses_blocks && rng.chance(1, 4)) {
                        left[block.clone()].copy_from_slice(&self.content[block]);
                    }
                }
            }
        }
        File { content: left.clone(), durable: left, created: self.created, ..File::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const F: &str = "/data/f";

    /// The results of power failures with many seeds.
    fn outcomes<T: Ord>(volume: &Volume, result: impl Fn(&Volume) -> T) -> BTreeSet<T> {
        (0..300).map(|seed| result(&volume.after_power_failure(&mut Rng::from_seed(seed)))).collect()
    }

    fn contents(volume: &Volume) -> Vec<Vec<u8>> {
        outcomes(volume, |left| left.read(F).unwrap()).into_iter().collect()
    }

    /// A volume with a durable file.
    fn durable(bytes: &[u8]) -> (Volume, Inode) {
        let mut volume = Volume::default();
        volume.create_synced(F, bytes);
        volume.sync_directory("/data");
        let file = volume.file(F).unwrap();
        (volume, file)
    }

    #[test]
    fn synced_data_survives_and_the_rest_is_torn_or_has_holes() {
        let (volume, file) = durable(b"synced ");
        file.borrow_mut().write(7, &[b'x'; 3 * BLOCK]);
        let results = contents(&volume);
        assert!(results.iter().all(|r| r.starts_with(b"synced ")));
        let has = |wanted: &dyn Fn(&[u8]) -> bool| results.iter().any(|r| wanted(&r[7..]));
        assert!(has(&|rest| rest.is_empty()));
        assert!(has(&|rest| rest == [b'x'; 3 * BLOCK]));
        assert!(has(&|rest| rest.len() % BLOCK != BLOCK - 7 && !rest.contains(&0)), "torn in the middle");
        assert!(has(&|rest| rest.starts_with(&[0]) && rest.ends_with(b"x")), "only later data");
    }

    #[test]
    fn new_name_is_durable_after_the_syncs_of_its_directories() {
        let mut volume = Volume::default();
        volume.add("/data/d", Entry::Directory);
        volume.create_synced("/data/temp", b"x");
        volume.rename("/data/temp", "/data/d/f");
        let found = |volume: &Volume| outcomes(volume, |left| left.read("/data/d/f").is_some());
        volume.sync_directory("/data/d");
        assert_eq!(found(&volume), BTreeSet::from([false, true]));
        volume.sync_directory("/data");
        assert_eq!(found(&volume), BTreeSet::from([true]));
        assert_eq!(outcomes(&volume, |left| left.paths().count()), BTreeSet::from([2]));
    }

    #[test]
    fn rename_is_atomic_but_other_changes_may_overtake_it() {
        let (mut volume, _) = durable(b"old");
        volume.create_synced("/data/temp", b"new");
        volume.sync_directory("/data");
        volume.rename("/data/temp", F);
        volume.create("/data/g");
        let names = |left: &Volume| left.paths().collect::<Vec<_>>().join(" ").replace("/data/", "");
        let results = outcomes(&volume, |left| (left.read(F).unwrap(), names(left)));
        let expected = [("new", "f"), ("new", "f g"), ("old", "f g temp"), ("old", "f temp")];
        assert_eq!(results, expected.map(|(f, names)| (f.into(), names.into())).into());
    }

    #[test]
    fn data_of_a_failed_sync_is_lost_unless_it_is_written_again() {
        let (volume, file) = durable(b"a");
        file.borrow_mut().write(1, b"bcd");
        file.borrow_mut().fail_sync();
        file.borrow_mut().write(4, b"e");
        file.borrow_mut().sync();
        assert_eq!(volume.read(F).unwrap(), b"abcde", "readers see it until the power fails");
        assert_eq!(contents(&volume), [b"a\0\0\0e"]);
        file.borrow_mut().write(2, b"c");
        file.borrow_mut().sync();
        assert_eq!(contents(&volume), [b"a\0c\0e"]);
    }

    #[test]
    fn unsynced_truncation_may_revert() {
        let (volume, file) = durable(b"abc");
        file.borrow_mut().truncate(1);
        file.borrow_mut().write(1, b"x");
        assert_eq!(contents(&volume), [&b"a"[..], b"a\0", b"abc", b"ax"]);
        file.borrow_mut().sync();
        assert_eq!(contents(&volume), [b"ax"]);
    }
}
