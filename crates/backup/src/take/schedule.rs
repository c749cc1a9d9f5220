//! Adds a snapshot to a timeline after each interval, and when the archive has lost a part of it. In between, it merges the
//! segments, so that none is merged while a snapshot may begin in it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use tanist_advice::units::Bytes;

use super::follow::Shared;
use super::follower::{Follower, POLL, SNAPSHOT_PAUSES};
use super::health::log;
use super::snapshot::Fetch;
use super::writer::Writer;
use crate::archive::{Gap, LogStart, Manifest, Merger, Slots};
use crate::progress::keys;
use crate::source::Shard;
use crate::time::Second;

/// The archive is checked for the objects of the newest point after this many segments.
const AUDITED: u64 = 60;
/// The pause after a merge has failed.
const MERGE_PAUSE: Duration = Duration::from_secs(60);
/// The same if the store refuses to delete.
const REFUSAL_PAUSE: Duration = Duration::from_secs(3600);

/// Adds the snapshots of one timeline.
pub(super) struct Snapshots<'a> {
    pub(super) follower: &'a Follower<'a>,
    pub(super) writer: &'a Writer,
    pub(super) timeline: &'a str,
    pub(super) has_snapshot: &'a AtomicBool,
}

impl Snapshots<'_> {
    /// `snapshots` are those that the timeline has already.
    pub(super) fn run(&self, mut first: Option<Fetch>, mut snapshots: Vec<Manifest>, mut gap: Option<&Gap>) {
        let Follower { shared, id } = self.follower;
        let oldest = snapshots.first().and_then(|oldest| oldest.log).map_or(0, |log| log.segment);
        let (mut merger, mut merge_due) =
            (Merger::new(shared.archive, self.timeline, oldest), Instant::now());
        let mut newest = snapshots.pop();
        let wait = newest
            .as_ref()
            .map_or(Duration::ZERO, |newest| shared.interval.saturating_sub(newest.second.age()));
        let (mut due, mut pause, mut asks_replica) = (Instant::now() + wait, SNAPSHOT_PAUSES[0], true);
        let mut audit = 0;
        while let Some(shard) = shared.shard(id).filter(|_| self.writer.is_open()) {
            let (next, _) = self.writer.next();
            if next >= audit {
                if newest.take_if(|newest| self.is_lost(newest, next)).is_some() {
                    due = Instant::now();
                }
                audit = next + AUDITED;
            }
            if Instant::now() < due {
                if Instant::now() >= merge_due && merger.has_work(next) {
                    merge_due = Instant::now() + self.merge(&mut merger);
                } else {
                    sleep(POLL);
                }
                continue;
            }
            let fetch = first.take().map_or_else(|| self.follower.fetch(&shard, asks_replica), Ok);
            match fetch.and_then(|fetch| self.add(fetch, &shard, gap)) {
                Ok(manifest) => {
                    newest = Some(manifest);
                    (due, pause, asks_replica, gap) =
                        (Instant::now() + shared.interval, SNAPSHOT_PAUSES[0], true, None)
                }
                Err(error) => {
                    shared.health.fail(&error.context(format!("cannot add a snapshot of {}", shard.name())));
                    (due, pause, asks_replica) =
                        (Instant::now() + pause, SNAPSHOT_PAUSES[1].min(2 * pause), !asks_replica);
                }
            }
        }
    }

    /// Takes one step. Returns the pause before the next one.
    fn merge(&self, merger: &mut Merger<'_>) -> Duration {
        if let Err(error) = merger.require_deletions() {
            log(format_args!(
                "the segments of the log are not merged, because that needs deletions: {error:#}"
            ));
            return REFUSAL_PAUSE;
        }
        let failure = merger.step().inspect_err(|error| self.follower.shared.health.fail(error));
        failure.map_or(MERGE_PAUSE, |()| Duration::ZERO)
    }

    /// Checks whether another program has removed an object that the newest point needs, and reports that as a gap.
    fn is_lost(&self, newest: &Manifest, next: u64) -> bool {
        let Shared { archive, health, .. } = self.follower.shared;
        let missing = archive.first_missing(newest, next).inspect_err(|error| health.fail(error));
        let Ok(Some(path)) = missing else { return false };
        health.note_gap(format_args!("{path} was removed, so the backup has a gap until its next snapshot"));
        true
    }

    fn add(&self, fetch: Fetch, shard: &Shard, gap: Option<&Gap>) -> Result<Manifest> {
        let Follower { shared, id } = self.follower;
        let snapshot = fetch.spool(shared.scratch)?;
        let (start, time) = self.writer.place(&snapshot.position)?;
        let slots =
            time.slots.zip(shard.slots.clone()).map(|(held, slots)| Slots { own: held.served, ..slots });
        let manifest = Manifest {
            owner: shared.owner,
            timeline: self.timeline.to_owned(),
            shard: id.clone(),
            second: Second(time.second),
            file: snapshot.upload(shared.archive)?,
            log: Some(LogStart { database: snapshot.contents.database, ..start }),
            slots,
            gap: gap.cloned(),
        };
        // A process that was replaced long ago can write numbers that a merge has freed. They are not those of the log.
        let found = shared.archive.log(self.timeline, start, start.segment).next().transpose();
        found.inspect_err(|_| shared.archive.discard(std::slice::from_ref(&manifest)))?;
        shared.archive.add(std::slice::from_ref(&manifest))?;
        if !self.has_snapshot.swap(true, Ordering::Relaxed) {
            shared.health.set_newest(id, Some(manifest.second));
        }
        let (name, keys, size) = (shard.name(), keys(manifest.file.keys), Bytes(manifest.file.bytes));
        log(format_args!("added a snapshot of {name} from {}: {keys}, {size}", snapshot.address));
        Ok(manifest)
    }
}
