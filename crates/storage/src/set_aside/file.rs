//! The names of the files that are set aside, and which of them are kept.
//!
//! A name has the time in UTC and a tag, as in `20270105-143107-1a2b3c4d.aof`. A file with the same stem and the extension
//! `txt` has the note. All that a node needs is in the names and sizes, so an operator may delete or move any file.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use std::io;
use std::path::{Path, PathBuf};
use tanist_config::ServerConfig;
use tanist_durable::{FileSystem, if_found};
use tanist_node::SetAsideKind;
use tanist_types::UnixMs;

/// The name of the directory in `dir`.
pub const DIRECTORY: &str = "set-aside";

const TIME_FORMAT: &str = "%Y%m%d-%H%M%S";
const SECONDS_OF_DAY: i64 = 86_400;

/// The name of a file that is set aside. Names are ordered by their time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Name {
    /// When the file was completed, in whole seconds.
    time: Timestamp,
    pub(super) tag: u32,
    /// Its format.
    pub kind: SetAsideKind,
}

/// A file that is set aside.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct File {
    /// Its name in [`DIRECTORY`].
    pub name: Name,
    /// Its size in bytes.
    pub size: u64,
}

impl Name {
    pub(super) fn new(time: UnixMs, tag: u32, kind: SetAsideKind) -> Name {
        Name { time: Timestamp::from_second(time.secs()).unwrap_or_default(), tag, kind }
    }

    /// Returns the name of the file at `path`, if it has the form of one that is set aside.
    #[must_use]
    pub fn of(path: &Path) -> Option<Name> {
        let (stem, extension) = path.file_name()?.to_str()?.rsplit_once('.')?;
        let (time, tag) = stem.rsplit_once('-')?;
        let name = Name {
            time: Offset::UTC.to_timestamp(DateTime::strptime(TIME_FORMAT, time).ok()?).ok()?,
            tag: u32::from_str_radix(tag, 16).ok()?,
            kind: [SetAsideKind::Commands, SetAsideKind::Snapshot]
                .into_iter()
                .find(|kind| extension_of(*kind) == extension)?,
        };
        // The parsers also accept other spellings.
        (name.stem() == stem).then_some(name)
    }

    fn stem(&self) -> String {
        format!("{}-{:08x}", self.time.strftime(TIME_FORMAT), self.tag)
    }

    /// Returns the path of the file in the directory `dir`.
    #[must_use]
    pub fn path(&self, dir: &Path) -> PathBuf {
        dir.join(self.stem()).with_extension(extension_of(self.kind))
    }

    /// Returns the path of its note.
    #[must_use]
    pub fn note_path(&self, dir: &Path) -> PathBuf {
        self.path(dir).with_extension("txt")
    }

    /// Deletes the file and its note.
    pub(super) async fn delete(&self, fs: &impl FileSystem, dir: &Path) -> io::Result<()> {
        fs.remove(&self.path(dir)).await?;
        if_found(fs.remove(&self.note_path(dir)).await).map(drop)
    }
}

fn extension_of(kind: SetAsideKind) -> &'static str {
    match kind {
        SetAsideKind::Commands => "aof",
        SetAsideKind::Snapshot => "rdb",
    }
}

/// Returns the files in the directory `dir`, oldest first. It need not exist.
///
/// # Errors
/// Errors of the file system.
pub async fn list(fs: &impl FileSystem, dir: &Path) -> io::Result<Vec<File>> {
    let mut files = Vec::new();
    for name in if_found(fs.list(dir).await)?.into_iter().flatten().filter_map(|name| Name::of(name.as_ref()))
    {
        let found = if_found(fs.metadata(&name.path(dir)).await)?;
        files.extend(found.map(|found| File { name, size: found.len }));
    }
    files.sort_by_key(|file| file.name);
    Ok(files)
}

/// Returns those of `files` that exceed the limits. `files` are ordered by their time.
///
/// The limit of the size applies only to a file after which a larger one was written. A node that copies an empty primary
/// again and again therefore keeps its first data set.
pub(super) fn surplus(files: &[File], config: &ServerConfig, now: UnixMs) -> Vec<File> {
    let max_age = i64::from(config.set_aside_max_days) * SECONDS_OF_DAY;
    let (mut largest, mut free, mut surplus) = (None, config.set_aside_max_size, Vec::new());
    for file in files.iter().rev() {
        // The order of files that were written in the same second is unknown.
        let is_superseded =
            largest.is_some_and(|later: &File| later.size >= file.size && later.name.time > file.name.time);
        if max_age > 0 && now.secs() - file.name.time.as_second() > max_age
            || is_superseded && file.size > free
        {
            surplus.push(*file);
        } else if is_superseded {
            free -= file.size;
        } else if largest.is_none_or(|later| later.size < file.size) {
            largest = Some(file);
        }
    }
    surplus
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn name(day: i64) -> Name {
        Name::new(UnixMs(day * SECONDS_OF_DAY * 1000), 0x1a2b, SetAsideKind::Snapshot)
    }

    /// Returns the sizes of the files that remain on the day of the last one. There is one for each day.
    fn kept(sizes: &[u64], max_size: u64, max_days: u32) -> Vec<u64> {
        let files: Vec<File> = (0..).zip(sizes).map(|(day, &size)| File { name: name(day), size }).collect();
        let config =
            ServerConfig { set_aside_max_size: max_size, set_aside_max_days: max_days, ..Default::default() };
        let surplus = surplus(&files, &config, UnixMs((sizes.len() as i64 - 1) * SECONDS_OF_DAY * 1000));
        files.iter().filter(|file| !surplus.contains(file)).map(|file| file.size).collect()
    }

    #[test]
    fn smaller_files_never_displace_a_larger_one() {
        assert_eq!(kept(&[900, 5, 5, 5, 5], 10, 0), [900, 5, 5, 5]);
        assert_eq!(kept(&[900, 800, 1], 0, 0), [900, 800, 1]);
    }

    #[test]
    fn larger_file_displaces_earlier_ones_that_exceed_the_size() {
        assert_eq!(kept(&[3, 800, 4, 900], 10, 0), [3, 4, 900]);
    }

    #[test]
    fn files_expire_whatever_their_size_is() {
        assert_eq!(kept(&[900, 3, 2, 1], 1000, 2), [3, 2, 1]);
    }

    #[test]
    fn only_names_of_the_exact_form_are_recognised() {
        assert_eq!(name(365).path("d".as_ref()), Path::new("d/19710101-000000-00001a2b.rdb"));
        for other in ["19710101-000000-00001a2b.txt", "19710101-000000-1a2b.rdb", "dump.rdb", "temp-6379"] {
            assert_eq!(Name::of(other.as_ref()), None, "{other}");
        }
    }

    proptest! {
        #[test]
        fn name_is_read_from_its_path(millis in 0..1_i64 << 47, tag: u32, is_snapshot: bool) {
            let kind = if is_snapshot { SetAsideKind::Snapshot } else { SetAsideKind::Commands };
            let name = Name::new(UnixMs(millis), tag, kind);
            prop_assert_eq!(Name::of(&name.path("set-aside".as_ref())), Some(name));
        }
    }
}
