//! Names for new files.
//!
//! Invariant (`docs/internals/invariants.md`): A7. No name is used twice. A manifest on the disk may list a file that the
//! node has given up, and the deletion of a file may still be pending.

use crate::manifest::{BaseFormat, FileEntry, Manifest};

const INCREMENTAL: &str = "incr.aof";
/// The suffix of a file that is kept although no manifest lists it.
pub const UNLISTED: &str = ".unlisted";

/// The numbers that files have had, and the files that are no longer needed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FileNames {
    /// `appendfilename`
    prefix: String,
    /// The highest numbers so far.
    base: u64,
    incremental: u64,
    leftovers: Vec<String>,
}

impl FileNames {
    /// Continues after the files of a manifest and those that are `present` in its directory.
    #[must_use]
    pub fn of(appendfilename: &str, manifest: &Manifest, present: Vec<String>) -> FileNames {
        let mut names = FileNames {
            prefix: appendfilename.to_owned(),
            base: manifest.base.as_ref().map_or(0, |base| base.seq),
            incremental: manifest.incremental.last().map_or(0, |last| last.seq),
            leftovers: Vec::new(),
        };
        let listed: std::collections::BTreeSet<&str> =
            manifest.files().chain(&manifest.history).map(|file| file.name.as_str()).collect();
        listed.iter().for_each(|name| _ = names.skip(name));
        for name in present {
            // A file that was set aside stays, and an operator may give it its name back.
            names.skip(name.trim_end_matches(UNLISTED));
            if names.skip(&name) && !listed.contains(name.as_str()) {
                names.leftovers.push(name);
            }
        }
        names
    }

    /// Records that a name is taken. Returns whether it has the form of those that are given here.
    fn skip(&mut self, name: &str) -> bool {
        let parts = name.strip_prefix(&self.prefix).and_then(|rest| rest.strip_prefix('.')?.split_once('.'));
        let Some((number, suffix)) = parts else { return false };
        // Far below the maximum of the manifest, so that there are always more.
        let Some(number) = number.parse::<u64>().ok().filter(|&number| number < 1 << 62) else {
            return false;
        };
        let highest = match suffix {
            INCREMENTAL => &mut self.incremental,
            "base.rdb" | "base.aof" => &mut self.base,
            _ => return false,
        };
        *highest = number.max(*highest);
        true
    }

    /// Also skips the numbers of `earlier`, which were used in another directory: it may be the same one.
    pub fn continue_after(&mut self, earlier: &FileNames) {
        self.base = self.base.max(earlier.base);
        self.incremental = self.incremental.max(earlier.incremental);
    }

    /// Returns a name for a new base file.
    pub fn new_base(&mut self, format: BaseFormat) -> FileEntry {
        let suffix = match format {
            BaseFormat::Snapshot => "base.rdb",
            BaseFormat::Commands => "base.aof",
        };
        self.base += 1;
        self.entry(self.base, suffix)
    }

    /// Returns a name for a new incremental file.
    pub fn new_incremental(&mut self) -> FileEntry {
        self.incremental += 1;
        self.entry(self.incremental, INCREMENTAL)
    }

    fn entry(&self, seq: u64, suffix: &str) -> FileEntry {
        FileEntry { name: format!("{}.{seq}.{suffix}", self.prefix), seq }
    }

    /// Records a file that is not needed. It may exist, and an earlier manifest may list it.
    pub fn give_up(&mut self, file: FileEntry) {
        self.leftovers.push(file.name);
    }

    /// Returns the files that are not needed, to delete them after a new manifest is durable.
    pub fn take_leftovers(&mut self) -> Vec<String> {
        std::mem::take(&mut self.leftovers)
    }
}

/// Whether a file with this name and size has been emptied. It would pass as one without commands, but a snapshot has a header.
#[must_use]
pub fn is_emptied(name: &str, size: u64) -> bool {
    size == 0 && name.ends_with(".base.rdb")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(manifest: &str, present: &[&str]) -> FileNames {
        let manifest = Manifest::parse(manifest.as_bytes()).unwrap_or_default();
        FileNames::of("a.aof", &manifest, present.iter().map(|&name| name.to_owned()).collect())
    }

    #[test]
    fn new_names_follow_all_listed_and_present_files() {
        let mut empty = names("", &[]);
        assert_eq!(empty.new_base(BaseFormat::Commands).name, "a.aof.1.base.aof");
        assert_eq!(empty.new_incremental(), FileEntry { name: "a.aof.1.incr.aof".into(), seq: 1 });
        assert_eq!(empty.new_incremental().seq, 2);

        let manifest =
            "file old seq 2 type b\nfile a.aof.7.incr.aof seq 7 type h\nfile a.aof.3.incr.aof seq 3 type i";
        let mut listed = names(manifest, &[]);
        assert_eq!(listed.new_base(BaseFormat::Snapshot).name, "a.aof.3.base.rdb");
        assert_eq!(listed.new_incremental().seq, 8);

        let mut present = names(manifest, &["a.aof.9.incr.aof", "a.aof.5.base.aof"]);
        assert_eq!((present.new_base(BaseFormat::Snapshot).seq, present.new_incremental().seq), (6, 10));
        empty.continue_after(&present);
        assert_eq!((empty.new_base(BaseFormat::Snapshot).seq, empty.new_incremental().seq), (7, 11));
    }

    #[test]
    fn only_unlisted_files_with_our_form_of_name_are_leftovers() {
        let present = [
            "a.aof.1.incr.aof",
            "a.aof.2.incr.aof",
            "a.aof.2.incr.aof.bak",
            "a.aof.manifest",
            "b.aof.3.incr.aof",
            "a.aof.9223372036854775807.incr.aof",
        ];
        let mut names = names("file a.aof.1.incr.aof seq 1 type i", &present);
        assert_eq!(names.take_leftovers(), ["a.aof.2.incr.aof"]);
        assert_eq!(names.new_incremental().seq, 3);
    }
}
