//! The calls of a data node to its simulated file system. They behave like those of Linux: any one can fail or take long,
//! a write that fails may be partly done, and a failed sync drops its data.
//!
//! A call that takes time suspends its thread (`threads`), and takes effect at the beginning or the end of that time.

use crate::disk::{Disk, DiskFault};
use crate::plan::DiskPlan;
use crate::volume::{Entry, Inode, Volume, parent};
use std::cell::{Cell, RefCell};
use std::ffi::OsString;
use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::task::Poll;
use std::time::{Duration, UNIX_EPOCH};
use tanist_durable::{FileSystem, Kind, Metadata, Mode};
use tanist_types::Rng;

/// The file system as one process uses it.
pub(crate) struct Calls {
    volume: Rc<RefCell<Volume>>,
    trouble: Rc<Cell<DiskFault>>,
    pub(crate) working_dir: RefCell<String>,
    rng: RefCell<Rng>,
    /// How long calls take; `None` while they take no time.
    pub(crate) speed: Cell<Option<DiskPlan>>,
    /// Maximum number of bytes of a read.
    pub(crate) max_read: usize,
    /// For how long the running thread is suspended.
    pub(crate) wait: Cell<Option<Duration>>,
    /// Number of calls that may have changed what a power failure leaves.
    pub(crate) changes: Cell<u64>,
    /// A fault of the disk has made a call fail, or has damaged a file.
    pub(crate) has_failed: Cell<bool>,
    /// A call has failed because the disk was full.
    pub(crate) was_full: Cell<bool>,
    /// The calls since the last step, if there is a trace.
    pub(crate) trace: RefCell<Option<Vec<String>>>,
    numbers: Cell<u64>,
}

/// An open file.
pub(crate) struct Open {
    path: String,
    inode: Inode,
    /// Where the next read begins.
    position: Cell<usize>,
}

/// What a call does, which decides how long it takes and when it fails.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effect {
    Reads,
    Changes,
    /// It needs space.
    Grows,
    Syncs,
}

impl Calls {
    /// The calls of a process that starts on this disk.
    pub(crate) fn on(disk: &Disk, rng: Rng) -> Calls {
        Calls {
            volume: Rc::clone(&disk.volume),
            trouble: Rc::clone(&disk.trouble),
            working_dir: RefCell::new(disk.dir().to_owned()),
            rng: RefCell::new(rng),
            speed: Cell::new(None),
            max_read: usize::MAX,
            wait: Cell::new(None),
            changes: Cell::new(0),
            has_failed: Cell::new(disk.is_damaged()),
            was_full: Cell::new(false),
            trace: RefCell::new(None),
            numbers: Cell::new(0),
        }
    }

    /// Calls on this disk that never fail and take no time. They draw no random numbers and do not count towards
    /// [`DiskFault::Once`], so they change no schedule.
    pub(crate) fn without_faults(disk: &Disk) -> Calls {
        Calls { trouble: Rc::default(), ..Calls::on(disk, Rng::from_seed(0)) }
    }

    /// Suspends the running thread: for this time, or without one until it has work.
    pub(crate) async fn suspend(&self, time: Option<Duration>) {
        self.wait.set(time);
        let mut is_resumed = false;
        poll_fn(|_| if std::mem::replace(&mut is_resumed, true) { Poll::Ready(()) } else { Poll::Pending })
            .await;
    }

    /// Makes a call. `action` gets whether the call fails, and does what it has done by then.
    async fn call<T>(
        &self,
        (name, path): (&str, &str),
        effect: Effect,
        action: impl FnOnce(&mut Volume, bool) -> io::Result<T>,
    ) -> io::Result<T> {
        let time = self.duration(effect);
        let waits_first = time.is_some() && self.rng.borrow_mut().chance(1, 2);
        if waits_first {
            self.suspend(time).await;
        }
        let error = self.error(effect, path);
        self.has_failed.set(self.has_failed.get() || error.is_some());
        self.was_full.set(self.was_full.get() || error == Some(ErrorKind::StorageFull));
        self.changes.set(self.changes.get() + u64::from(effect != Effect::Reads));
        let result = action(&mut self.volume.borrow_mut(), error.is_some());
        let result = error.map_or(result, |kind| Err(kind.into()));
        if let Some(trace) = &mut *self.trace.borrow_mut() {
            trace.push(format!("{name} {path}: {:?}", result.as_ref().map(drop).map_err(io::Error::kind)));
        }
        if time.is_some() && !waits_first {
            self.suspend(time).await;
        }
        result
    }

    /// Makes a call that has no effect if it fails.
    async fn call_atomically<T>(
        &self,
        call: (&str, &str),
        effect: Effect,
        action: impl FnOnce(&mut Volume) -> io::Result<T>,
    ) -> io::Result<T> {
        self.call(
            call,
            effect,
            |volume, fails| if fails { Err(ErrorKind::Other.into()) } else { action(volume) },
        )
        .await
    }

    /// Draws the time of a call. Most calls other than syncs take none.
    fn duration(&self, effect: Effect) -> Option<Duration> {
        let (plan, rng) = (self.speed.get()?, &mut *self.rng.borrow_mut());
        match effect {
            // A file is replaced with two syncs.
            Effect::Syncs => Some(plan.draw(rng) / 2),
            _ => rng.chance(1, 16).then(|| plan.draw(rng) / 8),
        }
    }

    /// Draws whether a call fails.
    fn error(&self, effect: Effect, path: &str) -> Option<ErrorKind> {
        let fails = match self.trouble.get() {
            DiskFault::None => false,
            DiskFault::AlmostFull if path.ends_with(".state") => false,
            DiskFault::Full | DiskFault::AlmostFull => {
                return (effect == Effect::Grows).then_some(ErrorKind::StorageFull);
            }
            DiskFault::Errors => {
                self.rng.borrow_mut().chance(1, if effect == Effect::Syncs { 3 } else { 12 })
            }
            DiskFault::Once(after) => {
                self.trouble.set(after.checked_sub(1).map_or(DiskFault::None, DiskFault::Once));
                after == 0
            }
        };
        fails.then_some(ErrorKind::Other)
    }

    fn resolve(&self, path: &Path) -> String {
        let path = path.to_string_lossy();
        if path.starts_with('/') {
            path.into_owned()
        } else {
            format!("{}/{path}", self.working_dir.borrow())
        }
    }

    async fn write(&self, file: &Open, bytes: &[u8], at: Option<u64>) -> io::Result<()> {
        let effect = if at.is_some() { Effect::Changes } else { Effect::Grows };
        let write = |_: &mut Volume, fails| {
            let done = if fails {
                self.rng.borrow_mut().below(bytes.len() as u64 + 1) as usize
            } else {
                bytes.len()
            };
            let mut inode = file.inode.borrow_mut();
            let at = at.map_or(inode.content.len(), |at| at as usize);
            inode.write(at, &bytes[..done]);
            Ok(())
        };
        self.call(("write", &file.path), effect, write).await
    }
}

fn missing() -> io::Error {
    ErrorKind::NotFound.into()
}

/// Checks that a new name can be added.
fn check_new(volume: &Volume, path: &str) -> io::Result<()> {
    volume.get(parent(path)).ok_or_else(missing)?;
    volume.get(path).map_or(Ok(()), |_| Err(ErrorKind::AlreadyExists.into()))
}

fn facts(entry: &Entry) -> Metadata {
    let Entry::File(inode) = entry else {
        return Metadata {
            kind: Kind::Directory,
            inode: 0,
            len: 0,
            created: None,
            modified: None,
            changed: None,
        };
    };
    let file = inode.borrow();
    let created = Some(UNIX_EPOCH + Duration::from_secs(file.created));
    Metadata {
        kind: Kind::File,
        inode: file.created,
        len: file.content.len() as u64,
        created,
        modified: None,
        changed: None,
    }
}

impl FileSystem for Calls {
    type File = Open;
    type Lock = ();

    async fn open(&self, path: &Path, mode: Mode) -> io::Result<Open> {
        let path = self.resolve(path);
        let creates = matches!(mode, Mode::Create | Mode::Append);
        let effect =
            if creates && self.volume.borrow().file(&path).is_none() { Effect::Grows } else { Effect::Reads };
        let open = |volume: &mut Volume| match volume.file(&path) {
            Some(inode) if !matches!(mode, Mode::Create) => Ok(inode),
            _ if creates => check_new(volume, &path).map(|()| volume.create(&path)),
            _ => Err(missing()),
        };
        let inode = self.call_atomically(("open", &path), effect, open).await?;
        Ok(Open { path, inode, position: Cell::new(0) })
    }

    async fn read(&self, file: &Open, buffer: &mut [u8]) -> io::Result<usize> {
        let read = |_: &mut Volume| {
            let inode = file.inode.borrow();
            let rest = inode.content.get(file.position.get()..).unwrap_or_default();
            let count = rest.len().min(buffer.len()).min(self.max_read);
            buffer[..count].copy_from_slice(&rest[..count]);
            file.position.set(file.position.get() + count);
            Ok(count)
        };
        self.call_atomically(("read", &file.path), Effect::Reads, read).await
    }

    async fn read_at(&self, file: &Open, buffer: &mut [u8], at: u64) -> io::Result<()> {
        let read = |_: &mut Volume| {
            let part = at as usize..at as usize + buffer.len();
            buffer.copy_from_slice(file.inode.borrow().content.get(part).ok_or(ErrorKind::UnexpectedEof)?);
            Ok(())
        };
        self.call_atomically(("read", &file.path), Effect::Reads, read).await
    }

    async fn append(&self, file: &Open, bytes: &[u8]) -> io::Result<()> {
        self.write(file, bytes, None).await
    }

    async fn write_at(&self, file: &Open, bytes: &[u8], at: u64) -> io::Result<()> {
        self.write(file, bytes, Some(at)).await
    }

    async fn set_len(&self, file: &Open, len: u64) -> io::Result<()> {
        let cut = |_: &mut Volume| {
            file.inode.borrow_mut().truncate(len as usize);
            Ok(())
        };
        self.call_atomically(("truncate", &file.path), Effect::Changes, cut).await
    }

    async fn sync(&self, file: &Open) -> io::Result<()> {
        let sync = |_: &mut Volume, fails| {
            let mut inode = file.inode.borrow_mut();
            if fails {
                inode.fail_sync()
            } else {
                inode.sync()
            }
            Ok(())
        };
        self.call(("sync", &file.path), Effect::Syncs, sync).await
    }

    async fn sync_data(&self, file: &Open) -> io::Result<()> {
        self.sync(file).await
    }

    async fn sync_directory_of(&self, path: &Path) -> io::Result<()> {
        let path = self.resolve(path);
        let sync = |volume: &mut Volume| {
            volume.get(parent(&path)).ok_or_else(missing).map(|_| volume.sync_directory(parent(&path)))
        };
        self.call_atomically(("sync", parent(&path)), Effect::Syncs, sync).await
    }

    async fn file_metadata(&self, file: &Open) -> io::Result<Metadata> {
        let stat = |_: &mut Volume| Ok(facts(&Entry::File(Rc::clone(&file.inode))));
        self.call_atomically(("stat", &file.path), Effect::Reads, stat).await
    }

    async fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        let path = self.resolve(path);
        let stat = |volume: &mut Volume| volume.get(&path).as_ref().map(facts).ok_or_else(missing);
        self.call_atomically(("stat", &path), Effect::Reads, stat).await
    }

    async fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let (from, to) = (self.resolve(from), self.resolve(to));
        let rename = |volume: &mut Volume, fails: bool| {
            volume.file(&from).and(volume.get(parent(&to))).ok_or_else(missing)?;
            if !fails || self.rng.borrow_mut().chance(1, 2) {
                volume.rename(&from, &to);
            }
            Ok(())
        };
        self.call(("rename to", &to), Effect::Changes, rename).await
    }

    async fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let (from, to) = (self.resolve(from), self.resolve(to));
        let link = |volume: &mut Volume| {
            let file = volume.file(&from).ok_or_else(missing)?;
            check_new(volume, &to).map(|()| volume.add(&to, Entry::File(file)))
        };
        self.call_atomically(("link", &to), Effect::Changes, link).await
    }

    async fn remove(&self, path: &Path) -> io::Result<()> {
        let path = self.resolve(path);
        let remove =
            |volume: &mut Volume| volume.file(&path).ok_or_else(missing).map(|_| volume.remove(&path));
        self.call_atomically(("remove", &path), Effect::Changes, remove).await
    }

    async fn create_directory(&self, path: &Path) -> io::Result<()> {
        let path = self.resolve(path);
        let effect = if self.volume.borrow().get(&path).is_none() { Effect::Grows } else { Effect::Reads };
        let create =
            |volume: &mut Volume| check_new(volume, &path).map(|()| volume.add(&path, Entry::Directory));
        self.call_atomically(("mkdir", &path), effect, create).await
    }

    async fn list(&self, path: &Path) -> io::Result<Vec<OsString>> {
        let dir = self.resolve(path);
        let list = |volume: &mut Volume| {
            volume.get(&dir).ok_or_else(missing)?;
            let inside = volume.paths().filter(|path| parent(path) == dir);
            Ok(inside.map(|path| path[dir.len() + 1..].into()).collect())
        };
        self.call_atomically(("list", &dir), Effect::Reads, list).await
    }

    fn lock(&self, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn target(&self, path: &Path) -> (PathBuf, Option<Kind>) {
        (path.to_owned(), self.volume.borrow().get(&self.resolve(path)).map(|entry| facts(&entry).kind))
    }

    fn absolute(&self, path: &Path) -> PathBuf {
        self.resolve(path).into()
    }

    fn keep_access(&self, _: &Open, _: &Path) {}

    /// As in a container, every process has the same one.
    fn process_id(&self) -> u32 {
        1
    }

    fn next_number(&self) -> u64 {
        self.numbers.replace(self.numbers.get() + 1)
    }
}
