//! A disk that fails on request and forgets what was not synced when the power is lost.
//!
//! A killed process loses nothing that it has written, because the kernel still has it. So a test with SIGKILL cannot
//! see whether a server syncs. Here the server's `fsync` calls are recorded instead of executed, and
//! [`Disk::lose_power`] leaves the files as a real disk could have them:
//! - A file ends somewhere between its last synced and its real end. Some blocks of that part can be zeros.
//! - What a failed sync should have written is zeros, even if a later sync succeeds: Linux reports an error once and does
//!   not write the data again (LWN, "PostgreSQL's fsync() surprise", 2018). It must be written again by the program.
//! - A directory is as it was at some time since its last `fsync`: later renames, removals and new files are undone.

mod intercept;

use std::collections::{BTreeMap, HashMap};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle, sleep};
use std::time::Duration;

use libc::{c_int, c_long};
use tanist_types::Rng;

use crate::group::{Layout, Member};
use intercept::{Answer, Call, Calls};

/// The size of the parts that a file system writes or does not write.
const BLOCK: u64 = 4096;

/// A server's output. It is not on the disk, even in a watched directory, since it must show what happened.
const LOG: &str = "log";

const SYNCS: [c_long; 2] = [libc::SYS_fsync, libc::SYS_fdatasync];
/// Writes in the middle of a file.
const AGAIN: c_long = libc::SYS_pwrite64;
const WRITES: [c_long; 5] =
    [libc::SYS_write, libc::SYS_writev, libc::SYS_pwrite64, libc::SYS_pwritev, libc::SYS_pwritev2];
#[cfg(target_arch = "x86_64")]
const RENAMES: [c_long; 3] = [libc::SYS_rename, libc::SYS_renameat, libc::SYS_renameat2];
#[cfg(target_arch = "x86_64")]
const REMOVALS: [c_long; 2] = [libc::SYS_unlink, libc::SYS_unlinkat];
#[cfg(not(target_arch = "x86_64"))]
const RENAMES: [c_long; 2] = [libc::SYS_renameat, libc::SYS_renameat2];
#[cfg(not(target_arch = "x86_64"))]
const REMOVALS: [c_long; 1] = [libc::SYS_unlinkat];

/// What is wrong with the disk. Only files in the watched directories are concerned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Fault {
    /// Nothing.
    #[default]
    None,
    /// Writes fail with this `errno`.
    Writes(c_int),
    /// Syncs fail with this `errno`.
    Syncs(c_int),
    /// Renames fail with this `errno`.
    Renames(c_int),
    /// Syncs do not return before this fault ends.
    HeldSyncs,
    /// Each sync takes this time.
    SlowSyncs(Duration),
}

/// The names in a directory, and the inode of each file.
type View = BTreeMap<OsString, u64>;

/// The disk under a server's directories.
#[derive(Debug)]
pub struct Disk {
    dirs: Vec<PathBuf>,
    /// Links to all files that can come back.
    links: PathBuf,
    /// Writes are reported too, so that they can fail. This makes the server slow.
    can_fail_writes: bool,
    /// Each sync takes a random time up to this.
    sync_time: Duration,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    fault: Fault,
    /// Calls that failed or waited because of the fault.
    hits: u64,
    /// Synced length of each file, by inode.
    synced: HashMap<u64, u64>,
    /// The part of each file that a failed sync did not write, by inode.
    unwritten: HashMap<u64, Range<u64>>,
    /// The part of each file that was written again since its last sync, by inode.
    again: HashMap<u64, Range<u64>>,
    /// For each directory: what it was when it was synced, and before each later change.
    views: Vec<Vec<View>>,
    /// Number of syncs of directories that have begun.
    syncs: u64,
    /// For each directory: the number of the latest sync that has ended. An earlier one that ends later says nothing new.
    latest: Vec<u64>,
    rng: Option<Rng>,
    /// Answers the calls of the last started program and of its children.
    thread: Option<JoinHandle<()>>,
    /// Number of syncs that are answered by threads of their own.
    running: usize,
}

impl Disk {
    /// Watches `dirs`, without their subdirectories. `links` is a directory for our own use on the same file system.
    pub fn new(
        dirs: Vec<PathBuf>,
        links: PathBuf,
        can_fail_writes: bool,
        sync_time: Duration,
    ) -> io::Result<Arc<Disk>> {
        let (state, changed) = (Mutex::default(), Condvar::new());
        let disk = Disk { dirs, links, can_fail_writes, sync_time, state, changed };
        disk.power_on()?;
        Ok(Arc::new(disk))
    }

    /// Returns a disk for the files of a member that has not started yet.
    pub fn of_member(layout: &Layout, member: &Member, can_fail_writes: bool) -> io::Result<Arc<Disk>> {
        let (dir, links) = (layout.member_dir(member), layout.dir.join("disks").join(member.label()));
        Disk::new(vec![dir.clone(), dir.join("appendonlydir")], links, can_fail_writes, Duration::ZERO)
    }

    /// Starts a program that uses this disk.
    pub fn spawn(self: &Arc<Disk>, command: Command) -> io::Result<Child> {
        let mut numbers = [&SYNCS[..], &RENAMES, &REMOVALS, &[libc::SYS_ftruncate, AGAIN]].concat();
        if self.can_fail_writes {
            numbers.extend(WRITES.into_iter().filter(|number| *number != AGAIN));
        }
        let (child, calls) = intercept::spawn(command, &numbers)?;
        let (disk, calls) = (self.clone(), Arc::new(calls));
        self.state().thread = Some(thread::spawn(move || {
            while let Ok(Some(call)) = calls.next() {
                disk.handle(&calls, call);
            }
        }));
        Ok(child)
    }

    /// Changes what is wrong with the disk.
    pub fn set_fault(&self, fault: Fault) {
        let mut state = self.state();
        state.fault = fault;
        state.hits = 0;
        self.changed.notify_all();
    }

    /// Returns how many calls the current fault has concerned.
    pub fn hits(&self) -> u64 {
        self.state().hits
    }

    /// Takes all that is in the directories as synced.
    fn power_on(&self) -> io::Result<()> {
        match fs::remove_dir_all(&self.links) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => fs::create_dir_all(&self.links)?,
        }
        let mut state = self.state();
        state.synced.clear();
        state.unwritten.clear();
        state.again.clear();
        state.views.clear();
        state.latest = vec![0; self.dirs.len()];
        for dir in &self.dirs {
            let view = self.view(dir)?;
            for inode in view.values() {
                state.synced.insert(*inode, fs::metadata(self.link(*inode))?.len());
            }
            state.views.push(vec![view]);
        }
        Ok(())
    }

    /// Undoes a random part of what was not synced. The server must have ended.
    pub fn lose_power(&self, rng: &mut Rng) -> io::Result<()> {
        // A process that the server has forked may still be writing.
        let thread = self.state().thread.take();
        if let Some(thread) = thread {
            thread.join().map_err(|_| io::Error::other("the thread of the disk panicked"))?;
        }
        drop(self.changed.wait_while(self.state(), |state| state.running > 0));
        for (i, dir) in self.dirs.iter().enumerate() {
            let now = self.view(dir)?;
            let mut views = std::mem::take(&mut self.state().views[i]);
            views.push(now.clone());
            let then = &views[extreme(rng, views.len() as u64 - 1) as usize];
            if *then != now {
                for name in now.keys() {
                    fs::remove_file(dir.join(name))?;
                }
                for (name, inode) in then {
                    fs::hard_link(self.link(*inode), dir.join(name))?;
                }
            }
            for (name, inode) in then {
                let file = File::options().write(true).open(dir.join(name))?;
                let len = file.metadata()?.len();
                let synced = self.state().synced.get(inode).copied().unwrap_or(0).min(len);
                let len = synced + extreme(rng, len - synced);
                file.set_len(len)?;
                let is_patchy = rng.chance(1, 2);
                let mut from = synced;
                while from < len {
                    let end = (from / BLOCK + 1) * BLOCK;
                    if is_patchy && rng.chance(1, 4) {
                        file.write_all_at(&vec![0; (end.min(len) - from) as usize], from)?;
                    }
                    from = end;
                }
                if let Some(unwritten) = self.state().unwritten.get(inode)
                    && let Some(count) = unwritten.end.min(len).checked_sub(unwritten.start)
                {
                    file.write_all_at(&vec![0; count as usize], unwritten.start)?;
                }
            }
        }
        self.power_on()
    }

    fn handle(self: &Arc<Disk>, calls: &Arc<Calls>, call: Call) {
        let fault = self.state().fault;
        if SYNCS.contains(&call.number) {
            // A sync takes its time, while other threads use the disk.
            let (disk, calls) = (self.clone(), calls.clone());
            if self.sync_time.is_zero() && fault == Fault::None {
                calls.answer(&call, disk.sync(&call));
            } else {
                disk.state().running += 1;
                thread::spawn(move || {
                    calls.answer(&call, disk.sync(&call));
                    disk.state().running -= 1;
                    disk.changed.notify_all();
                });
            }
            return;
        }
        let failure = match fault {
            Fault::Writes(errno) if WRITES.contains(&call.number) => self.watched_file(&call).map(|_| errno),
            Fault::Renames(errno) if RENAMES.contains(&call.number) => Some(errno),
            _ => None,
        };
        if let Some(errno) = failure {
            self.state().hits += 1;
            return calls.answer(&call, Answer::Fail(errno));
        }
        if call.number == libc::SYS_ftruncate {
            self.truncate(&call);
        } else if call.number == AGAIN {
            self.write_again(&call);
        } else if !WRITES.contains(&call.number) {
            for (i, dir) in self.dirs.iter().enumerate() {
                // An error here means that the directory is being created or removed.
                if let Ok(view) = self.view(dir) {
                    self.state().views[i].push(view);
                }
            }
        }
        calls.answer(&call, Answer::Execute);
    }

    /// Forgets what was known of the removed end of a file.
    fn truncate(&self, call: &Call) {
        let Ok(file) = fs::metadata(descriptor(call)) else { return };
        let (inode, len) = (file.ino(), call.args[1]);
        let mut state = self.state();
        if let Some(synced) = state.synced.get_mut(&inode) {
            *synced = len.min(*synced);
        }
        if let Some(unwritten) = state.unwritten.get_mut(&inode) {
            unwritten.end = len.min(unwritten.end);
        }
        state.unwritten.retain(|_, range| !range.is_empty());
    }

    /// Notes a write in the middle of a file. Parts must follow each other.
    fn write_again(&self, call: &Call) {
        let Ok(file) = fs::metadata(descriptor(call)) else { return };
        let (count, from) = (call.args[2], call.args[3]);
        let mut state = self.state();
        let part = state.again.entry(file.ino()).or_insert(from..from);
        if part.end != from {
            *part = from..from;
        }
        part.end += count;
    }

    /// Records what a sync makes durable, unless the disk fails.
    fn sync(&self, call: &Call) -> Answer {
        // What is written after the call began need not be durable when it returns.
        let Ok(file) = fs::metadata(descriptor(call)) else { return Answer::Execute };
        let dir = self.dirs.iter().position(|dir| fs::metadata(dir).is_ok_and(|d| d.ino() == file.ino()));
        if file.is_file() && self.watched_file(call).is_none() {
            return Answer::Succeed;
        }
        let mut state = self.state();
        state.syncs += 1;
        let (number, view) = (state.syncs, dir.and_then(|i| self.view(&self.dirs[i]).ok()));
        let again = state.again.remove(&file.ino()).unwrap_or_default();
        if let Fault::Syncs(errno) = state.fault {
            state.hits += 1;
            let synced = state.synced.get(&file.ino()).copied().unwrap_or(0);
            if file.is_file() && synced < file.len() {
                let unwritten = state.unwritten.entry(file.ino()).or_insert(synced..file.len());
                unwritten.end = file.len();
            }
            return Answer::Fail(errno);
        }
        if state.fault == Fault::HeldSyncs {
            state.hits += 1;
            while state.fault == Fault::HeldSyncs {
                state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
            }
        }
        let random =
            state.rng.get_or_insert_with(|| Rng::from_seed(1)).between(Duration::ZERO, self.sync_time);
        let time = match state.fault {
            Fault::SlowSyncs(time) => {
                state.hits += 1;
                time
            }
            _ => random,
        };
        drop(state);
        sleep(time);
        let mut state = self.state();
        if let (Some(i), Some(view)) = (dir, view) {
            if number > state.latest[i] {
                state.latest[i] = number;
                state.views[i] = vec![view];
            }
        } else if file.is_file() {
            let synced = state.synced.entry(file.ino()).or_insert(0);
            *synced = file.len().max(*synced);
            if let Some(unwritten) = state.unwritten.get_mut(&file.ino())
                && again.contains(&unwritten.start)
            {
                unwritten.start = again.end.min(unwritten.end);
            }
            state.unwritten.retain(|_, range| !range.is_empty());
        }
        Answer::Succeed
    }

    /// Returns the path of the call's file if it is in a watched directory.
    fn watched_file(&self, call: &Call) -> Option<PathBuf> {
        let path = fs::read_link(descriptor(call)).ok()?;
        (self.dirs.iter().any(|dir| path.parent() == Some(dir)) && !path.ends_with(LOG)).then_some(path)
    }

    /// Returns the files of a directory, and makes links to them.
    fn view(&self, dir: &Path) -> io::Result<View> {
        let mut view = View::new();
        let entries = match fs::read_dir(dir) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(view),
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            if !entry.file_type()?.is_file() || entry.file_name() == LOG {
                continue;
            }
            let inode = match entry.metadata() {
                Ok(file) => file.ino(),
                Err(_) => continue,
            };
            match fs::hard_link(entry.path(), self.link(inode)) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) if error.kind() != ErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
            view.insert(entry.file_name(), inode);
        }
        Ok(view)
    }

    fn link(&self, inode: u64) -> PathBuf {
        self.links.join(inode.to_string())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the path of the file descriptor that is the call's first argument.
fn descriptor(call: &Call) -> PathBuf {
    PathBuf::from(format!("/proc/{}/fd/{}", call.thread, call.args[0] as c_int))
}

/// Returns a random number from 0 to `most`, and each of these two in a third of all cases.
fn extreme(rng: &mut Rng, most: u64) -> u64 {
    match rng.below(3) {
        0 => 0,
        1 => most,
        _ => rng.below(most + 1),
    }
}

#[cfg(test)]
mod tests {
    use std::process::Stdio;

    use super::*;
    use crate::Directory;

    /// Creates a directory that contains an empty `data`.
    fn test_dir(name: &str) -> Directory {
        let dir = Directory::below(&std::env::temp_dir().canonicalize().unwrap(), name).unwrap();
        fs::create_dir(dir.join("data")).unwrap();
        dir
    }

    /// Runs a script in an empty directory on 40 disks, each of which then loses power in its own way. Returns the
    /// different states of the directory: each file with its content.
    fn states(name: &str, script: &str) -> Vec<String> {
        let mut states = Vec::new();
        for seed in 0..40 {
            let root = test_dir(name);
            let dir = root.join("data");
            let disk = Disk::new(vec![dir.clone()], root.join("links"), false, Duration::ZERO).unwrap();
            let mut command = Command::new("sh");
            command.args(["-ec", script]).current_dir(&dir);
            assert!(disk.spawn(command).unwrap().wait().unwrap().success());
            disk.lose_power(&mut Rng::from_seed(seed)).unwrap();
            let names = disk.view(&dir).unwrap().into_keys();
            let files = names.map(|n| format!("{n:?}={}", fs::read_to_string(dir.join(&n)).unwrap()));
            states.push(files.collect::<Vec<_>>().join(" ").replace('"', ""));
        }
        states.sort();
        states.dedup();
        states
    }

    #[test]
    fn only_synced_data_is_certain_to_survive() {
        let script = "printf 1 >a; sync a; sync .; printf 2 >>a";
        assert_eq!(states("data", script), ["a=1", "a=1\0", "a=12"]);
        assert_eq!(states("synced", "printf 1 >a; sync .; printf 2 >>a; sync a"), ["a=12"]);
        assert_eq!(states("never", "printf 1 >a; sync ."), ["a=", "a=\0", "a=1"]);
    }

    #[test]
    fn only_synced_names_are_certain_to_survive() {
        let written = "printf 1 >a; printf 2 >b; sync a; sync b; sync .;";
        assert_eq!(states("rename", &format!("{written} mv b a")), ["a=1 b=2", "a=2"]);
        assert_eq!(states("renamed", &format!("{written} mv b a; sync .")), ["a=2"]);
        assert_eq!(states("remove", &format!("{written} rm a")), ["a=1 b=2", "b=2"]);
        assert_eq!(states("create", "printf 1 >a; sync a"), ["", "a=1"]);
    }

    #[test]
    fn data_of_a_failed_sync_must_be_written_again() {
        // The second byte is written while syncs fail.
        let steps = |then: &str| {
            let root = test_dir("again");
            let dir = root.join("data");
            let disk = Disk::new(vec![dir.clone()], root.join("links"), true, Duration::ZERO).unwrap();
            let run = |script: &str| {
                let mut command = Command::new("sh");
                command.args(["-c", script]).current_dir(&dir).stderr(Stdio::null());
                disk.spawn(command).unwrap().wait().unwrap();
            };
            run("printf 1 >a; sync a; sync .");
            disk.set_fault(Fault::Syncs(libc::EIO));
            run("printf 2 >>a; sync a");
            disk.set_fault(Fault::None);
            run(then);
            disk.lose_power(&mut Rng::from_seed(1)).unwrap();
            fs::read_to_string(dir.join("a")).unwrap()
        };
        assert_eq!(steps("printf 3 >>a; sync a"), "1\x003");
        assert_eq!(steps("truncate -s 1 a; printf 23 >>a; sync a"), "123");
    }

    #[test]
    fn failing_disk_is_reported_to_the_program() {
        let root = test_dir("fails");
        let dir = root.join("data");
        let disk = Disk::new(vec![dir.clone()], root.join("links"), true, Duration::ZERO).unwrap();
        let run = |fault| {
            disk.set_fault(fault);
            let mut command = Command::new("sh");
            command.args(["-c", "printf 1 >a && sync a && mv a b"]).current_dir(&dir);
            command.stderr(Stdio::null());
            disk.spawn(command).unwrap().wait().unwrap().success()
        };
        assert!(run(Fault::None));
        assert!(!run(Fault::Writes(libc::ENOSPC)));
        assert!(!run(Fault::Syncs(libc::EIO)));
        assert!(!run(Fault::Renames(libc::EIO)));
        assert!(disk.hits() > 0);
    }
}
