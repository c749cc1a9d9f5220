//! Named objects in a directory or in an S3-compatible store, behind blocking calls.
//!
//! An object appears whole or not at all, and is durable when the call that writes it has returned.

mod directory;
mod location;
mod s3;
mod transport;
mod upload;

use std::collections::VecDeque;
use std::fs::DirBuilder;
use std::ops::Range;
use std::os::unix::fs::DirBuilderExt as _;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{future, thread};

use anyhow::{Context, Result, anyhow, ensure};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::local::LocalFileSystem;
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{Error, ObjectStore, ObjectStoreExt as _, PutMode};
use tokio::runtime::{Builder, Handle};
use tokio::task::JoinHandle;

use crate::time::Second;
pub use location::Location;
pub(crate) use upload::upload_of;

/// The size of the pieces in which large objects are read.
const PIECE: u64 = 8 << 20;
/// The pauses before a write is repeated.
const PAUSES: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(1)];
/// Limits of the reads that run ahead of the caller: their number, and their bytes.
const READ_AHEAD: (usize, u64) = (32, 64 << 20);

/// An object in a listing.
pub(crate) struct Object {
    pub(crate) name: String,
    pub(crate) size: u64,
    pub(crate) written: Second,
}

/// A request for an object, or for a part of it.
pub(crate) struct Read {
    name: String,
    range: Option<Range<u64>>,
    /// The bytes that it is expected to return.
    size: u64,
}

impl Read {
    pub(crate) fn whole(name: &str, size: u64) -> Read {
        Read { name: name.to_owned(), range: None, size }
    }
}

#[derive(Clone)]
pub(crate) struct Store {
    objects: Arc<dyn ObjectStore>,
    /// The same objects, if they are in S3.
    multipart: Option<Arc<dyn MultipartStore>>,
    pub(crate) location: Location,
}

/// Returns the runtime that runs the requests of all stores, on a thread of its own.
fn runtime() -> &'static Handle {
    static HANDLE: OnceLock<Handle> = OnceLock::new();
    HANDLE.get_or_init(|| {
        let runtime = Builder::new_current_thread()
            .enable_all()
            .build()
            .expect("a runtime needs only a few descriptors");
        let handle = runtime.handle().clone();
        thread::spawn(move || runtime.block_on(future::pending::<()>()));
        handle
    })
}

fn found<T>(result: object_store::Result<T>) -> object_store::Result<Option<T>> {
    match result {
        Err(Error::NotFound { .. }) => Ok(None),
        result => result.map(Some),
    }
}

/// Runs a write, and repeats it after the failures that S3 calls transient and the library returns: a conflict with another
/// request, the status 400 for an idle connection, and a broken connection during a conditional write.
fn repeated<T, F: Future<Output = object_store::Result<T>>>(
    write: impl Fn() -> F,
) -> object_store::Result<T> {
    for pause in PAUSES {
        match runtime().block_on(write()) {
            Err(Error::Generic { .. } | Error::AlreadyExists { .. }) => thread::sleep(pause),
            result => return result,
        }
    }
    runtime().block_on(write())
}

/// Requests that run ahead of their reader, each with its expected bytes. They end when this is dropped.
#[derive(Default)]
struct Running(VecDeque<(JoinHandle<Result<Option<Bytes>>>, u64)>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.iter().for_each(|(request, _)| request.abort());
    }
}

impl Store {
    /// Opens a store. A directory must exist.
    pub(crate) fn open(location: &Location) -> Result<Store> {
        let (objects, multipart): (Arc<dyn ObjectStore>, Option<Arc<dyn MultipartStore>>) = match location {
            Location::Directory(path) => {
                std::fs::read_dir(path).with_context(|| format!("cannot read the directory {location}"))?;
                let files = LocalFileSystem::new_with_prefix(path)?;
                (Arc::new(files.with_fsync(true).with_automatic_cleanup(true)), None)
            }
            Location::S3 { bucket, prefix } => {
                let s3 = Arc::new(PrefixStore::new(s3::open(bucket)?, Path::parse(prefix)?));
                (s3.clone(), Some(s3))
            }
        };
        Ok(Store { objects, multipart, location: location.clone() })
    }

    /// Like [`Store::open`], and creates a missing directory, which only this user can read.
    pub(crate) fn create(location: &Location) -> Result<Store> {
        location.require_plain()?;
        if let Location::Directory(path) = location {
            let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
            created.with_context(|| format!("cannot create the directory {location}"))?;
        }
        Store::open(location)
    }

    /// The text of the library's errors contains their causes already.
    fn explain(&self, action: &str, name: &str, error: &Error) -> anyhow::Error {
        anyhow!("cannot {action} {}/{name}: {error}", self.location)
    }

    /// Returns an object, or `None` if it does not exist.
    pub(crate) fn read(&self, name: &str) -> Result<Option<Bytes>> {
        self.read_all([Read::whole(name, 0)]).next().expect("there is one result for each request")
    }

    /// Returns objects or ranges of them in order, and reads some ahead.
    pub(crate) fn read_all(
        &self,
        requests: impl IntoIterator<Item = Read>,
    ) -> impl Iterator<Item = Result<Option<Bytes>>> {
        let (mut requests, mut running) = (requests.into_iter(), Running::default());
        let start = |Read { name, range, size }: Read| {
            let store = self.clone();
            let request = runtime().spawn(async move {
                let path = Path::from(&*name);
                let bytes = match range {
                    Some(range) => store.objects.get_range(&path, range).await,
                    None => async { store.objects.get(&path).await?.bytes().await }.await,
                };
                found(bytes).map_err(|error| store.explain("read", &name, &error))
            });
            (request, size)
        };
        std::iter::from_fn(move || {
            let running = &mut running;
            while running.0.len() < READ_AHEAD.0
                && running.0.iter().map(|(_, size)| size).sum::<u64>() < READ_AHEAD.1
                && let Some(request) = requests.next()
            {
                running.0.push_back(start(request));
            }
            Some(runtime().block_on(running.0.pop_front()?.0).unwrap_or_else(|panic| Err(panic.into())))
        })
    }

    /// Returns the pieces of an object that must have this size.
    pub(crate) fn read_large(&self, name: &str, size: u64) -> Result<impl Iterator<Item = Result<Bytes>>> {
        let head = found(runtime().block_on(self.objects.head(&name.into())));
        let missing = move || format!("{}/{name} is missing", self.location);
        let head = head.map_err(|error| self.explain("read", name, &error))?.with_context(missing)?;
        ensure!(
            head.size == size,
            "{}/{name} is damaged: it has {} bytes, not {size}",
            self.location,
            head.size
        );
        let ranges = (0..size).step_by(PIECE as usize).map(move |at| Read {
            name: name.to_owned(),
            range: Some(at..size.min(at + PIECE)),
            size: PIECE,
        });
        Ok(self.read_all(ranges).map(move |piece| piece?.with_context(missing)))
    }

    /// Writes an object unless it exists. Returns whether it has these bytes afterwards, so a repeated call does no harm.
    pub(crate) fn write_new(&self, name: &str, bytes: &Bytes) -> Result<bool> {
        Ok(self.write_or_read(name, bytes)?.is_none_or(|present| present == *bytes))
    }

    /// Writes an object unless it exists. Returns the one that exists.
    pub(crate) fn write_or_read(&self, name: &str, bytes: &Bytes) -> Result<Option<Bytes>> {
        let path = Path::from(name);
        let write = || async {
            let put = self.objects.put_opts(&path, bytes.clone().into(), PutMode::Create.into());
            let result = match (put.await, &self.location) {
                // The library needs hard links.
                (Err(Error::Generic { .. }), Location::Directory(root)) => {
                    directory::write_new(&root.join(name), bytes)
                }
                (result, _) => result.map(drop),
            };
            match result {
                // S3 also reports a conflict while another request for that name runs, which may fail.
                Err(conflict @ Error::AlreadyExists { .. }) => {
                    found(self.objects.get(&path).await)?.ok_or(conflict)?.bytes().await.map(Some)
                }
                result => result.map(|()| None),
            }
        };
        repeated(write).map_err(|error| self.explain("write", name, &error))
    }

    /// Returns all objects below a directory, sorted by name.
    pub(crate) fn list(&self, dir: &str) -> Result<Vec<Object>> {
        self.list_all([dir.to_owned()])
    }

    /// The same for several directories, which are listed side by side.
    pub(crate) fn list_all(&self, dirs: impl IntoIterator<Item = String>) -> Result<Vec<Object>> {
        let object = |meta: object_store::ObjectMeta| Object {
            name: meta.location.into(),
            size: meta.size,
            written: Second(meta.last_modified.timestamp()),
        };
        let list = |dir: String| async move {
            let all =
                self.objects.list(Some(&dir.as_str().into())).map_ok(object).try_collect::<Vec<Object>>();
            all.await.map_err(|error| self.explain("list", &dir, &error))
        };
        let mut all =
            runtime().block_on(stream::iter(dirs).map(list).buffer_unordered(READ_AHEAD.0).try_concat())?;
        all.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(all)
    }

    /// Returns the paths of the directories in a directory, sorted.
    pub(crate) fn directories(&self, dir: &str) -> Result<Vec<String>> {
        let listing = runtime().block_on(self.objects.list_with_delimiter(Some(&dir.into())));
        let listing = listing.map_err(|error| self.explain("list", dir, &error))?;
        let mut all = Vec::from_iter(listing.common_prefixes.into_iter().map(String::from));
        all.sort();
        Ok(all)
    }

    /// Deletes the temporary files of writes that were interrupted. S3 has none.
    pub(crate) fn delete_unfinished(&self) -> Result<()> {
        let Location::Directory(root) = &self.location else { return Ok(()) };
        directory::delete_unfinished(root).with_context(|| format!("cannot clean up {}", self.location))
    }

    /// Deletes objects. Missing ones are no error.
    pub(crate) fn delete(&self, names: Vec<String>) -> Result<()> {
        let paths = stream::iter(names).map(|name| Ok(Path::from(name))).boxed();
        let all = self.objects.delete_stream(paths).map(found).try_for_each(|_| future::ready(Ok(())));
        runtime().block_on(all).map_err(|error| self.explain("delete in", "", &error))
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Seek as _, Write as _};

    use super::*;

    #[test]
    fn object_is_never_replaced_and_a_large_one_returns_whole() {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::create(&Location::Directory(dir.path().join("new"))).unwrap();
        let written = ["one", "one", "two"].map(|text| store.write_new("a/b", &text.into()).unwrap());
        assert_eq!((written, store.read("a/b").unwrap()), ([true, true, false], Some("one".into())));

        let (data, mut file) =
            (Vec::from_iter((0..=250).cycle().take(PIECE as usize + 7)), tempfile::tempfile().unwrap());
        file.write_all(&data).and_then(|()| file.rewind()).unwrap();
        store.write_large("large", &file, PIECE + 7, &indicatif::ProgressBar::hidden()).unwrap();
        assert!(store.read_large("large", PIECE + 7).unwrap().flat_map(Result::unwrap).eq(data));
        assert!(store.read_large("large", PIECE).is_err());
        store.delete(vec!["a/b".into(), "absent".into()]).unwrap();
        assert!(store.list("a").unwrap().is_empty());
    }
}
