//! Writes a file as one object, in parts.

use std::fs::File;
use std::os::unix::fs::FileExt as _;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use indicatif::ProgressBar;
use object_store::path::Path;
use object_store::{Error, ObjectStoreExt as _, PutPayload, Result};

use super::{Location, Store, in_time, repeated};

/// The minimum size of a part in S3, and the maximum number of parts.
const MIN_PART: u64 = 5 << 20;
const MAX_PARTS: u64 = 10_000;
/// The size of a part in a directory, which has neither limit.
const LOCAL_PART: u64 = 256 << 10;
/// Number of parts that are in memory, and are uploaded at the same time.
const PARTS_AT_ONCE: usize = 4;

impl Store {
    /// Writes `size` bytes of a file as an object.
    pub(crate) fn write_large(
        &self,
        name: &str,
        file: &File,
        size: u64,
        bar: &ProgressBar,
    ) -> anyhow::Result<()> {
        repeated(|| self.upload(name.into(), file, size, bar))
            .map_err(|error| self.explain("write", name, &error))
    }

    /// A failed upload is aborted, because S3 would keep its parts. No part is in flight then, since it could outlast that.
    async fn upload(&self, path: Path, file: &File, size: u64, bar: &ProgressBar) -> Result<()> {
        let part = part_size(&self.location, size);
        let read = |at: u64| -> Result<PutPayload> {
            let mut bytes = vec![0; part.min(size - at) as usize];
            file.read_exact_at(&mut bytes, at)
                .map_err(|why| Error::Generic { store: "temporary file", source: why.into() })?;
            bar.set_position(at);
            Ok(bytes.into())
        };
        if size <= part {
            return in_time(size, self.uploads.put(&path, read(0)?)).await.map(drop);
        }
        let mut upload = in_time(0, self.uploads.put_multipart(&path)).await?;
        let all = async {
            let (mut starts, mut running, mut result) =
                ((0..size).step_by(part as usize), FuturesUnordered::new(), Ok(()));
            loop {
                while result.is_ok()
                    && running.len() < PARTS_AT_ONCE
                    && let Some(at) = starts.next()
                {
                    result = read(at).map(|bytes| {
                        running.push(in_time(part * PARTS_AT_ONCE as u64, upload.put_part(bytes)))
                    });
                }
                let Some(ended) = running.next().await else { break };
                result = result.and(ended);
            }
            result?;
            // S3 can take several minutes for this.
            in_time(part, upload.complete()).await.map(drop)
        };
        let result = all.await;
        if result.is_err() {
            _ = in_time(0, upload.abort()).await;
        }
        result
    }
}

/// Returns the size of all parts of an upload but the last. Some stores need them to be equal.
fn part_size(location: &Location, size: u64) -> u64 {
    match location {
        Location::Directory(_) => LOCAL_PART,
        Location::S3 { .. } => MIN_PART.max(size.div_ceil(MAX_PARTS)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_stay_within_the_limits_of_s3() {
        for size in [MIN_PART + 1, MIN_PART * MAX_PARTS, MIN_PART * MAX_PARTS + 1, 5 << 40] {
            let part = part_size(&Location::parse("s3://b").unwrap(), size);
            assert!((5 << 20..=5 << 30).contains(&part) && size.div_ceil(part) <= 10_000);
        }
    }
}
