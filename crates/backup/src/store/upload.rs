//! Writes a file as one object, in parts.
//!
//! S3 keeps the parts of an unfinished upload, and hides them from listings. So a *marker* beside the object has the id of the
//! upload until that has ended.

use std::cell::Cell;
use std::fs::File;
use std::future::ready;
use std::os::unix::fs::FileExt as _;

use futures_util::stream::{self, StreamExt as _};
use indicatif::ProgressBar;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{Error, ObjectStoreExt as _, PutPayload, Result};

use super::{Store, found, repeated, runtime};

/// The minimum size of a part in S3, and the maximum number of parts.
const MIN_PART: u64 = 5 << 20;
const MAX_PARTS: u64 = 10_000;
/// The size of a part in a directory, which has neither limit.
const LOCAL_PART: u64 = 256 << 10;
/// Number of parts that are in memory, and are uploaded at the same time.
const PARTS_AT_ONCE: usize = 4;
/// The name of a marker is that of its object, a dot with a random number, and this.
const MARKER: &str = ".upload";

/// Returns the name of the object whose upload a marker stands for, or `None` if this is no marker.
pub(crate) fn upload_of(marker: &str) -> Option<&str> {
    Some(marker.strip_suffix(MARKER)?.rsplit_once('.')?.0)
}

/// The parts of a file. Each is read when it is needed.
fn parts_of(
    file: &File,
    size: u64,
    part: u64,
    bar: &ProgressBar,
) -> impl Iterator<Item = Result<PutPayload>> {
    (0..size.max(1)).step_by(part as usize).map(move |at| {
        let mut bytes = vec![0; part.min(size - at) as usize];
        file.read_exact_at(&mut bytes, at)
            .map_err(|why| Error::Generic { store: "temporary file", source: why.into() })?;
        bar.set_position(at);
        Ok(bytes.into())
    })
}

/// Returns the size of all parts of an upload to S3 but the last. Some stores need them to be equal.
fn part_size(size: u64) -> u64 {
    MIN_PART.max(size.div_ceil(MAX_PARTS))
}

impl Store {
    /// Writes `size` bytes of a file as an object.
    pub(crate) fn write_large(
        &self,
        name: &str,
        file: &File,
        size: u64,
        bar: &ProgressBar,
    ) -> anyhow::Result<()> {
        let (path, number) = (Path::from(name), Cell::new(tanist_runtime::seed::seed()?));
        let write = || async {
            let Some(s3) = &self.multipart else {
                let mut upload = self.objects.put_multipart(&path).await?;
                for part in parts_of(file, size, LOCAL_PART, bar) {
                    upload.put_part(part?).await?;
                }
                return upload.complete().await.map(drop);
            };
            let mut parts = parts_of(file, size, part_size(size), bar);
            if size <= MIN_PART {
                return self.objects.put(&path, parts.next().expect("a file has one part")?).await.map(drop);
            }
            number.set(number.get().wrapping_add(1));
            self.upload(&**s3, &path, &format!("{name}.{:x}{MARKER}", number.get()).into(), parts).await
        };
        repeated(write).map_err(|error| self.explain("write", name, &error))
    }

    /// A failed upload is aborted. No part is in flight then, since it could outlast that.
    async fn upload(
        &self,
        s3: &dyn MultipartStore,
        path: &Path,
        marker: &Path,
        parts: impl Iterator<Item = Result<PutPayload>>,
    ) -> Result<()> {
        let (id, has_failed) = (&s3.create_multipart(path).await?, Cell::new(false));
        let all = async {
            self.objects.put(marker, id.clone().into()).await?;
            let sent = stream::iter(parts.enumerate())
                .take_while(|_| ready(!has_failed.get()))
                .map(|(index, part)| async move { s3.put_part(path, id, index, part?).await })
                .buffered(PARTS_AT_ONCE)
                .inspect(|result| has_failed.set(has_failed.get() || result.is_err()));
            let sent: Vec<Result<PartId>> = sent.collect().await;
            s3.complete_multipart(path, id, sent.into_iter().collect::<Result<_>>()?).await.map(drop)
        };
        let result = all.await;
        if result.is_ok() || found(s3.abort_multipart(path, id).await).is_ok() {
            // Retention removes a marker that stays.
            _ = self.objects.delete(marker).await;
        }
        result
    }

    /// Deletes a marker, and the parts of its upload if that has not ended.
    pub(crate) fn abort_upload(&self, marker: &str) -> anyhow::Result<()> {
        if let Some((s3, name)) = self.multipart.as_ref().zip(upload_of(marker))
            && let Some(id) = self.read(marker)?
        {
            let (path, id) = (Path::from(name), String::from_utf8_lossy(&id).into_owned());
            found(runtime().block_on(s3.abort_multipart(&path, &id)))
                .map_err(|error| self.explain("abort the upload of", name, &error))?;
        }
        self.delete(vec![marker.to_owned()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_stay_within_the_limits_of_s3() {
        for size in [MIN_PART + 1, MIN_PART * MAX_PARTS, MIN_PART * MAX_PARTS + 1, 5 << 40] {
            let part = part_size(size);
            assert!((5 << 20..=5 << 30).contains(&part) && size.div_ceil(part) <= 10_000);
        }
    }
}
