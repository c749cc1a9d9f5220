//! Removes what no second within the time to keep needs.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, bail};

use super::{Archive, Catalog, Fingerprint, Manifest, Segment, claim, manifest, segment};
use crate::store::{Object, upload_of};
use crate::time::Second;

/// An object to which no manifest refers may belong to a backup that is running, for this long.
const MAX_UPLOAD_TIME: Duration = Duration::from_secs(24 * 3600);
/// A time between two backups that is longer than this, and than the time to keep, may be the jump of a clock.
const MAX_INTERVAL: Duration = Duration::from_secs(2 * 24 * 3600);
/// Number of claims that stay, so that a process which has just listed them finds the last one.
const KEPT_CLAIMS: usize = 20;

/// What is to be removed.
#[derive(Default)]
struct Surplus<'a> {
    snapshots: Vec<&'a Manifest>,
    /// Timelines, each with the number of its first segment that stays.
    logs: Vec<(&'a str, u64)>,
}

impl Catalog {
    /// Returns the oldest second that must stay. It counts back from the newest point, so a backup that has stopped removes
    /// nothing more, and from the clock of this host, in case that of a node is ahead. If both are ahead, the archive has a leap,
    /// whose time does not count.
    fn horizon(&self, keep: Duration, now: Second) -> Option<Second> {
        let newest = self.newest()?.second.min(now);
        let skip = |horizon: Second, [from, to]: [Second; 2]| match horizon < to && to <= newest {
            true => horizon.plus(from.0.saturating_sub(to.0)),
            false => horizon,
        };
        Some(self.leaps(keep.max(MAX_INTERVAL)).into_iter().rfold(newest.minus(keep), skip))
    }

    /// Returns the seconds around each jump of a clock forward, and around each time without a point that is longer than `pause`.
    fn leaps(&self, pause: Duration) -> Vec<[Second; 2]> {
        let (mut leaps, mut ranges) = (Vec::new(), Vec::new());
        for timeline in &self.timelines {
            leaps.extend(timeline.clock().jumps_after(0).filter(|[from, to]| from < to));
            ranges.push([timeline.first().second, timeline.end()]);
        }
        ranges.sort();
        let mut reached: Option<Second> = None;
        for [start, end] in ranges {
            leaps.extend(reached.filter(|last| *last < start.minus(pause)).map(|last| [last, start]));
            reached = reached.max(Some(end));
        }
        // The shards of a cluster often share a clock, and its leap counts once.
        leaps.sort();
        leaps.dedup_by(|next, kept| {
            next[0] < kept[1] && {
                kept[1] = kept[1].max(next[1]);
                true
            }
        });
        leaps
    }

    fn surplus(&self, horizon: Second) -> Surplus<'_> {
        let mut surplus = Surplus::default();
        for timeline in &self.timelines {
            let name = &*timeline.first().timeline;
            // The second of a snapshot may be from a wrong clock, so its position counts.
            let base = timeline.readings(horizon).first().and_then(|earliest| timeline.base(earliest));
            if *timeline.span().end() < horizon {
                surplus.snapshots.extend(&timeline.snapshots);
                surplus.logs.extend(timeline.has_log().then_some((name, u64::MAX)));
            } else if let Some(base) = base {
                surplus.snapshots.extend(timeline.snapshots.iter().take_while(|snapshot| *snapshot != base));
                surplus.logs.extend(base.log.map(|log| (name, log.segment)));
            }
        }
        surplus
    }
}

impl Archive {
    /// Removes the snapshots and segments that only earlier seconds than the last `keep` need. Returns the number of snapshots.
    pub(crate) fn remove_old(&self, keep: Duration) -> Result<usize> {
        let catalog = self.catalog()?;
        if let Some(damage) = catalog.damage.first() {
            let remedy = if damage.is_unreadable { "" } else { ". Delete that object to continue" };
            bail!("old backups are kept, because {}{remedy}", damage.text);
        }
        let horizon = catalog.horizon(keep, Second::now());
        let Surplus { snapshots, logs } = horizon.map(|horizon| catalog.surplus(horizon)).unwrap_or_default();
        self.remove(&snapshots)?;
        for (timeline, first_kept) in logs {
            self.remove_segments(timeline, first_kept)?;
        }
        self.remove_leftovers(&catalog, Second::now().minus(MAX_UPLOAD_TIME))?;
        Ok(snapshots.len())
    }

    /// Runs a step that writes. If it fails, the store may be full: the step is then repeated after [`Archive::remove_old`] has
    /// removed something from the archive of the deployment with these marks.
    pub(crate) fn making_room<T>(
        &self,
        keep: Option<Duration>,
        marks: &Fingerprint,
        mut step: impl FnMut() -> Result<T>,
    ) -> Result<T> {
        step().or_else(|error| {
            let is_own = || {
                self.last_claim()
                    .is_ok_and(|claim| claim.is_some_and(|it| it.require_for(marks, self).is_ok()))
            };
            let size = || self.store.list(manifest::DIRECTORY).map(|all| all.len()).ok();
            let Some(keep) = keep.filter(|_| is_own()) else { return Err(error) };
            let before = size();
            _ = self.remove_old(keep);
            if size().zip(before).is_some_and(|(now, before)| now < before) { step() } else { Err(error) }
        })
    }

    fn remove_segments(&self, timeline: &str, first_kept: u64) -> Result<()> {
        let last = |name: &str| Segment::numbers(name).map(|numbers| *numbers.end());
        for dir in self.store.directories(&format!("{}/{timeline}", segment::DIRECTORY))? {
            let mut names = Vec::from_iter(self.store.list(&dir)?.into_iter().map(|object| object.name));
            let is_last = names.iter().any(|name| last(name) >= Some(first_kept));
            names.retain(|name| last(name).is_some_and(|number| number < first_kept));
            self.store.delete(names)?;
            if is_last {
                break;
            }
        }
        Ok(())
    }

    /// Removes outdated claims, and what interrupted backups have written before this second.
    fn remove_leftovers(&self, catalog: &Catalog, before: Second) -> Result<()> {
        let snapshots = catalog.timelines.iter().flat_map(|timeline| &timeline.snapshots);
        let used = snapshots
            .flat_map(|one| [one.file.name.clone(), format!("{}/{}", segment::DIRECTORY, one.timeline)]);
        let used: BTreeSet<String> = used.collect();
        let mut left = self.store.list(manifest::DIRECTORY)?;
        left.retain(|object| !used.contains(&object.name) && object.written < before);
        let is_marker = |object: &mut Object| upload_of(&object.name).is_some_and(manifest::is_snapshot);
        let markers = Vec::from_iter(left.extract_if(.., is_marker));
        left.retain(|object| manifest::is_snapshot(&object.name));
        for dir in self.store.directories(segment::DIRECTORY)?.iter().filter(|dir| !used.contains(*dir)) {
            let mut log = self.store.list(dir)?;
            log.retain(|object| Segment::numbers(&object.name).is_some());
            // A log that still grows waits for its first snapshot.
            if log.iter().all(|object| object.written < before) {
                left.extend(log);
            }
        }
        self.store.delete_unfinished()?;
        let claims =
            self.store.list(claim::DIRECTORY)?.into_iter().filter(|object| claim::is_claim(&object.name));
        left.extend(claims.rev().skip(KEPT_CLAIMS));
        self.store.delete(left.into_iter().map(|object| object.name).collect())?;
        markers.iter().try_for_each(|marker| self.store.abort_upload(&marker.name))
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::{btree_set, vec};
    use proptest::prelude::*;

    use super::super::catalog::tests::timeline;
    use super::*;

    #[test]
    fn snapshot_before_the_horizon_stays_with_its_log() {
        let timelines =
            vec![timeline("a", None, &[1], Some(5)), timeline("b", None, &[10, 20, 30], Some(40))];
        let catalog = Catalog { timelines, damage: Vec::new() };
        let horizon = |now| catalog.horizon(Duration::from_secs(15), Second(now));
        assert_eq!([horizon(1000), horizon(30)], [Some(Second(25)), Some(Second(15))]);
        let Surplus { snapshots, logs } = catalog.surplus(Second(25));
        assert_eq!(Vec::from_iter(snapshots.iter().map(|snapshot| snapshot.second.0)), [1, 10]);
        assert_eq!(logs, [("a", u64::MAX), ("b", 20)]);
    }

    #[test]
    fn snapshot_with_a_wrong_clock_neither_displaces_others_nor_stays() {
        for shift in [-1000, 1000] {
            let mut timeline = timeline("a", None, &[10, 25, 40], Some(50));
            timeline.snapshots[1].second = Second(25 + shift);
            let mut index = crate::archive::Index::default();
            index.clock.note(21, Second(20), Second(21 + shift), 1);
            index.clock.note(30, Second(29 + shift), Second(30), 1);
            timeline.tail.iter_mut().for_each(|tail| (tail.end, tail.index) = (51, Some(index.clone())));
            let catalog = Catalog { timelines: vec![timeline], damage: Vec::new() };
            assert_eq!(
                [15, 23, 35, 45].map(|horizon| catalog.surplus(Second(horizon)).snapshots.len()),
                [0, 0, 1, 2]
            );
        }
    }

    #[test]
    fn clock_that_is_far_ahead_removes_no_history() {
        const DAY: i64 = 24 * 3600;
        let mut log = timeline("a", None, &[DAY, 2 * DAY, 32 * DAY + 1], Some(32 * DAY + 2));
        log.tail.as_mut().unwrap().index_mut().clock.note(
            2 * DAY as u64 + 1,
            Second(2 * DAY),
            Second(32 * DAY),
            1,
        );
        let singles = [1, 2, 32].map(|day| timeline(&format!("{day:02}"), None, &[day * DAY], None));
        for timelines in [vec![log], singles.into()] {
            let catalog = Catalog { timelines, damage: Vec::new() };
            let horizon = catalog.horizon(Duration::from_secs(14 * DAY as u64), Second(33 * DAY));
            assert!(horizon.unwrap() < Second(0));
        }
    }

    proptest! {
        #[test]
        fn each_second_from_the_horizon_on_keeps_what_it_needs(
            shapes in vec((btree_set(0..60_i64, 1..4), proptest::option::of(0..20_i64), any::<bool>()), 1..6),
            keep in 0..40_u64,
            now in 0..200_i64,
        ) {
            let timelines = shapes.iter().enumerate().map(|(i, (seconds, more, is_first))| {
                let seconds = Vec::from_iter(seconds.iter().copied().take(if more.is_some() { 3 } else { 1 }));
                let slots = if *is_first { "0-4" } else { "5-9" };
                timeline(&i.to_string(), Some(slots), &seconds, more.map(|more| seconds[seconds.len() - 1] + more))
            });
            let catalog = Catalog { timelines: timelines.collect(), damage: Vec::new() };
            let Some(horizon) = catalog.horizon(Duration::from_secs(keep), Second(now)) else { return Ok(()) };
            prop_assert!(horizon <= catalog.newest().unwrap().second);
            let surplus = catalog.surplus(horizon);
            for second in (horizon.0..100).map(Second) {
                for timeline in catalog.covers(second).iter().flat_map(|cover| &cover.timelines) {
                    let base = timeline.base(&timeline.readings(second)[0]).unwrap();
                    prop_assert!(!surplus.snapshots.contains(&base));
                    let mut cuts = surplus.logs.iter().filter(|(name, _)| *name == base.timeline);
                    prop_assert!(cuts.all(|(_, first_kept)| *first_kept <= base.log.unwrap().segment));
                }
            }
        }
    }
}
