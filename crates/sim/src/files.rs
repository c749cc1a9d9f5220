//! A directory of a simulated disk, with what a power failure may do to it.
//!
//! Everything written is visible at once and survives the end of the process. Only a sync makes it durable: that of a
//! file its content, that of the directory the names. A power failure keeps a random part of the rest: a file may end
//! in the middle of a write, blocks before a written one may be missing (they read as zeros), and changes of the
//! directory may be lost, also earlier ones than those that are kept. Only changes of the same name keep their order,
//! and a rename happens completely or not at all.
//!
//! After a failed sync the kernel considers the data written: later syncs succeed, but do not make it durable.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use tanist_types::Rng;

/// Size of the blocks that are written independently. Real ones are larger, as are real files.
const BLOCK: usize = 128;

/// An open file. It keeps its identity when it is renamed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct FileId(u64);

#[derive(Clone, Debug, Default)]
struct File {
    /// The content that processes read.
    content: Vec<u8>,
    /// Length of the part that is durable.
    synced: usize,
    /// The durable content, if the file was truncated since the last sync.
    before_cut: Option<Vec<u8>>,
    /// Parts that no sync makes durable, because one has failed.
    dropped: Vec<Range<usize>>,
}

/// A change of the directory that may not be durable.
#[derive(Clone, Debug)]
enum Change {
    Create(String, FileId),
    Rename(String, String),
    Remove(String),
}

type Names = BTreeMap<String, FileId>;

/// See the module comment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Directory {
    files: BTreeMap<FileId, File>,
    last: u64,
    names: Names,
    /// The names as of the last sync, and all changes since.
    durable_names: Names,
    changes: Vec<Change>,
}

impl Directory {
    /// Returns a file by its name.
    pub(crate) fn open(&self, name: &str) -> Option<FileId> {
        self.names.get(name).copied()
    }

    /// Creates an empty file; it replaces one with the same name.
    pub(crate) fn create(&mut self, name: &str) -> FileId {
        self.last += 1;
        let id = FileId(self.last);
        self.files.insert(id, File::default());
        self.change(Change::Create(name.to_owned(), id));
        id
    }

    /// Reads a file.
    pub(crate) fn read(&self, name: &str) -> Option<&[u8]> {
        self.files.get(&self.open(name)?).map(|file| &*file.content)
    }

    /// The length of a file.
    pub(crate) fn len(&self, id: FileId) -> usize {
        self.files.get(&id).map_or(0, |file| file.content.len())
    }

    /// All names, in alphabetical order.
    #[cfg(test)]
    fn names(&self) -> Vec<&str> {
        self.names.keys().map(String::as_str).collect()
    }

    /// Returns the content that certainly survives a power failure.
    pub(crate) fn durable(&self, name: &str) -> Option<&[u8]> {
        let file = self.files.get(self.durable_names.get(name)?)?;
        let end = file.dropped.first().map_or(file.synced, |part| part.start.min(file.synced));
        Some(file.before_cut.as_deref().unwrap_or(&file.content[..end]))
    }

    /// Appends to a file.
    pub(crate) fn append(&mut self, id: FileId, bytes: &[u8]) {
        if let Some(file) = self.files.get_mut(&id) {
            file.content.extend_from_slice(bytes);
        }
    }

    /// Shortens a file.
    pub(crate) fn truncate(&mut self, id: FileId, len: usize) {
        let Some(file) = self.files.get_mut(&id) else { return };
        if len < file.synced {
            let durable = file.content[..file.synced].to_vec();
            file.before_cut.get_or_insert(durable);
        }
        file.content.truncate(len);
        file.synced = file.synced.min(len);
        file.dropped.iter_mut().for_each(|part| part.end = part.end.min(len));
        file.dropped.retain(|part| !part.is_empty());
    }

    /// Makes the content of a file durable.
    pub(crate) fn sync(&mut self, id: FileId) {
        if let Some(file) = self.files.get_mut(&id) {
            file.synced = file.content.len();
            file.before_cut = None;
        }
    }

    /// Fails to sync a file.
    pub(crate) fn fail_sync(&mut self, id: FileId) {
        if let Some(file) = self.files.get_mut(&id) {
            file.dropped.push(file.synced..file.content.len());
        }
    }

    /// Writes a part of a file again, so that the next sync makes it durable also if one has failed.
    pub(crate) fn write_again(&mut self, id: FileId, part: Range<usize>) {
        let Some(file) = self.files.get_mut(&id) else { return };
        let rest =
            |old: &Range<usize>| [old.start..old.end.min(part.start), old.start.max(part.end)..old.end];
        file.dropped = file.dropped.iter().flat_map(rest).filter(|part| !part.is_empty()).collect();
    }

    /// Renames a file; it replaces one with the new name.
    pub(crate) fn rename(&mut self, from: &str, to: &str) {
        self.change(Change::Rename(from.to_owned(), to.to_owned()));
    }

    /// Deletes a file.
    pub(crate) fn remove(&mut self, name: &str) {
        self.change(Change::Remove(name.to_owned()));
    }

    fn change(&mut self, change: Change) {
        change.apply(&mut self.names);
        self.changes.push(change);
    }

    /// Makes the names durable.
    pub(crate) fn sync_names(&mut self) {
        self.durable_names.clone_from(&self.names);
        self.changes.clear();
        self.drop_unnamed();
    }

    /// Deletes the files without a name. A process may have them open, but only names lead to their content.
    fn drop_unnamed(&mut self) {
        let used: BTreeSet<FileId> = self.names.values().copied().collect();
        self.files.retain(|id, _| used.contains(id));
    }

    /// Applies a power failure.
    pub(crate) fn power_off(&mut self, rng: &mut Rng) {
        let changes = std::mem::take(&mut self.changes);
        let in_order = rng.chance(1, 2);
        let mut lost: BTreeSet<&str> = BTreeSet::new();
        for change in &changes {
            let (name, other) = change.names();
            let follows_lost = lost.contains(name) || lost.contains(other) || in_order && !lost.is_empty();
            if follows_lost || rng.chance(1, 2) {
                lost.extend([name, other]);
            } else {
                change.apply(&mut self.durable_names);
            }
        }
        self.names.clone_from(&self.durable_names);
        self.drop_unnamed();
        self.files.values_mut().for_each(|file| file.power_off(rng));
    }

    /// Deletes everything.
    pub(crate) fn wipe(&mut self) {
        *self = Directory { last: self.last, ..Directory::default() };
    }
}

impl Change {
    fn apply(&self, names: &mut Names) {
        match self {
            Change::Create(name, id) => _ = names.insert(name.clone(), *id),
            Change::Rename(from, to) => {
                if let Some(id) = names.remove(from) {
                    names.insert(to.clone(), id);
                }
            }
            Change::Remove(name) => _ = names.remove(name),
        }
    }

    /// The names that it changes; the same one twice if there is only one.
    fn names(&self) -> (&str, &str) {
        match self {
            Change::Rename(from, to) => (from, to),
            Change::Create(name, _) | Change::Remove(name) => (name, name),
        }
    }
}

impl File {
    fn power_off(&mut self, rng: &mut Rng) {
        let old = self.before_cut.take().filter(|_| rng.chance(1, 2));
        if let Some(old) = old {
            self.content = old;
        } else {
            for part in &self.dropped {
                self.content[part.clone()].fill(0);
            }
            let unsynced = self.content.len() - self.synced;
            let kept = match rng.below(3) {
                0 => 0,
                1 => unsynced,
                _ => rng.below(unsynced as u64 + 1) as usize,
            };
            self.content.truncate(self.synced + kept);
            if rng.chance(1, 2) {
                self.lose_blocks(rng);
            }
        }
        self.synced = self.content.len();
        self.dropped.clear();
    }

    /// Overwrites random unsynced blocks with zeros.
    fn lose_blocks(&mut self, rng: &mut Rng) {
        let mut at = self.synced;
        while at < self.content.len() {
            let end = ((at / BLOCK + 1) * BLOCK).min(self.content.len());
            if rng.chance(1, 4) {
                self.content[at..end].fill(0);
            }
            at = end;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The results of power failures with many seeds.
    fn outcomes<T: Ord>(prepare: impl Fn(&mut Directory), result: impl Fn(&Directory) -> T) -> BTreeSet<T> {
        let outcome = |seed| {
            let mut dir = Directory::default();
            prepare(&mut dir);
            dir.power_off(&mut Rng::from_seed(seed));
            result(&dir)
        };
        (0..300).map(outcome).collect()
    }

    fn content(dir: &Directory) -> Option<Vec<u8>> {
        dir.read("f").map(<[u8]>::to_vec)
    }

    /// Creates a durable file.
    fn durable(dir: &mut Directory, name: &str, bytes: &[u8]) -> FileId {
        let id = dir.create(name);
        dir.append(id, bytes);
        dir.sync(id);
        dir.sync_names();
        id
    }

    #[test]
    fn synced_data_survives_and_the_rest_is_torn_or_has_holes() {
        let results = outcomes(
            |dir| {
                let id = durable(dir, "f", b"synced ");
                dir.append(id, &[b'x'; 3 * BLOCK]);
                assert_eq!(dir.durable("f"), Some(&b"synced "[..]));
            },
            |dir| content(dir).unwrap(),
        );
        assert!(results.iter().all(|r| r.starts_with(b"synced ")));
        let has = |wanted: &dyn Fn(&[u8]) -> bool| results.iter().any(|r| wanted(&r[7..]));
        assert!(has(&|rest| rest.is_empty()));
        assert!(has(&|rest| rest == [b'x'; 3 * BLOCK]));
        assert!(has(&|rest| rest.len() % BLOCK != BLOCK - 7 && !rest.contains(&0)), "torn in the middle");
        assert!(has(&|rest| rest.starts_with(&[0]) && rest.ends_with(b"x")), "only later data");
    }

    #[test]
    fn new_names_are_durable_after_the_sync_of_the_directory() {
        let new = |dir: &mut Directory| {
            let id = dir.create("f");
            dir.append(id, b"x");
            dir.sync(id);
        };
        let found = outcomes(new, content);
        assert_eq!(found, BTreeSet::from([None, Some(b"x".to_vec())]));
        let synced = |dir: &mut Directory| {
            new(dir);
            dir.sync_names();
        };
        assert_eq!(outcomes(synced, content), BTreeSet::from([Some(b"x".to_vec())]));
    }

    #[test]
    fn rename_is_atomic_but_other_changes_may_overtake_it() {
        let results = outcomes(
            |dir| {
                durable(dir, "f", b"old");
                durable(dir, "temp", b"new");
                dir.rename("temp", "f");
                dir.create("g");
            },
            |dir| (content(dir).unwrap(), dir.names().join(" ")),
        );
        let expected = [("new", "f"), ("new", "f g"), ("old", "f g temp"), ("old", "f temp")];
        assert_eq!(results, expected.map(|(f, names)| (f.into(), names.into())).into());
    }

    #[test]
    fn renamed_file_can_still_be_written() {
        let mut dir = Directory::default();
        let id = durable(&mut dir, "temp", b"a");
        dir.rename("temp", "f");
        dir.append(id, b"b");
        assert_eq!(content(&dir).unwrap(), b"ab");
        dir.remove("f");
        dir.sync_names();
        dir.append(id, b"c");
        assert!(dir.names.is_empty() && dir.files.is_empty());
    }

    #[test]
    fn data_of_a_failed_sync_is_lost_despite_later_syncs() {
        let results = outcomes(
            |dir| {
                let id = durable(dir, "f", b"a");
                dir.append(id, b"bc");
                dir.fail_sync(id);
                dir.append(id, b"d");
                dir.sync(id);
                assert_eq!(content(dir).unwrap(), b"abcd", "readers see it until the power fails");
            },
            |dir| content(dir).unwrap(),
        );
        assert_eq!(results, BTreeSet::from([b"a\0\0d".to_vec()]));
    }

    #[test]
    fn data_of_a_failed_sync_survives_if_it_is_written_again() {
        let results = outcomes(
            |dir| {
                let id = durable(dir, "f", b"a");
                dir.append(id, b"bcde");
                dir.fail_sync(id);
                dir.write_again(id, 2..4);
                dir.sync(id);
            },
            |dir| content(dir).unwrap(),
        );
        assert_eq!(results, BTreeSet::from([b"a\0cd\0".to_vec()]));
    }

    #[test]
    fn unsynced_truncation_may_revert() {
        let cut = |dir: &mut Directory| {
            let id = durable(dir, "f", b"abc");
            dir.truncate(id, 1);
            dir.append(id, b"x");
        };
        let results = outcomes(cut, |dir| content(dir).unwrap());
        assert_eq!(results, [&b"a"[..], b"a\0", b"abc", b"ax"].map(<[u8]>::to_vec).into());
        let synced = |dir: &mut Directory| {
            cut(dir);
            let id = dir.open("f").unwrap();
            dir.sync(id);
        };
        assert_eq!(outcomes(synced, |dir| content(dir).unwrap()), BTreeSet::from([b"ax".to_vec()]));
    }
}
