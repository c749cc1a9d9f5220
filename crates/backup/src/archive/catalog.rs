//! What an archive contains: its timelines, and the seconds to which they lead.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::PoisonError;

use anyhow::{Context, Result};
use bytes::Bytes;
use tanist_types::SlotSet;

use super::clock::Clock;
use super::{
    Archive, Document, Index, Manifest, NewerFormat, Reading, Segment, Slots, Trailer, manifest, segment,
};
use crate::store::Read;
use crate::time::Second;

/// The clocks of two hosts may differ by this many seconds.
pub(crate) const MAX_SKEW: i64 = 5;

/// A log is no longer needed when others have all data for this many seconds more, as after the removal of its shard.
const ABANDONED: i64 = 60;

/// The snapshots of one shard that an unbroken log connects, or a single one without a log.
#[derive(Clone, Debug)]
pub(crate) struct Timeline {
    /// Oldest first; never empty.
    pub(crate) snapshots: Vec<Manifest>,
    /// That of its last segment that can be read.
    pub(crate) tail: Option<Trailer>,
    /// Whether a damaged segment follows that one.
    pub(crate) is_damaged: bool,
}

impl Timeline {
    pub(crate) fn first(&self) -> &Manifest {
        &self.snapshots[0]
    }

    pub(crate) fn last(&self) -> &Manifest {
        &self.snapshots[self.snapshots.len() - 1]
    }

    pub(crate) fn has_log(&self) -> bool {
        self.first().log.is_some()
    }

    pub(crate) fn index(&self) -> Option<&Index> {
        self.tail.as_ref()?.index.as_ref()
    }

    pub(crate) fn clock(&self) -> Cow<'_, Clock> {
        self.index().map_or_else(Cow::default, |index| Cow::Borrowed(&index.clock))
    }

    /// Returns the second at its end, which is not its latest one after a clock was set back.
    pub(crate) fn end(&self) -> Second {
        let last = self.last();
        match self.tail.as_ref().and_then(|tail| Some((tail, tail.second()?))) {
            Some((tail, second)) if tail.index.is_some() && tail.end > last.timed_from() => second,
            tail => tail.map_or(last.second, |(_, second)| second.max(last.second)),
        }
    }

    /// Returns its earliest and its latest second.
    pub(crate) fn span(&self) -> RangeInclusive<Second> {
        self.clock().span(
            self.first().timed_from().saturating_add(1)..u64::MAX,
            self.first().second,
            self.end(),
        )
    }

    /// Returns the places that a second can mean in it.
    pub(crate) fn readings(&self, second: Second) -> Vec<Reading> {
        self.clock().readings((self.first().timed_from(), self.first().second), self.end(), second)
    }

    /// Returns the newest snapshot that leads to a place.
    pub(crate) fn base(&self, reading: &Reading) -> Option<&Manifest> {
        self.snapshots.iter().rfind(|one| {
            let at = one.timed_from();
            at < reading.offsets.start || at < reading.offsets.end && one.second <= reading.second
        })
    }

    /// Returns the newest snapshot that is not after this offset.
    pub(crate) fn base_at(&self, offset: u64) -> Option<&Manifest> {
        self.snapshots.iter().rfind(|one| one.log.is_some_and(|log| log.offset <= offset))
    }

    /// Returns the slots that it has had at about this second.
    fn slots(&self, second: Second) -> Option<&Slots> {
        self.readings(second).last().and_then(|reading| self.base(reading))?.slots.as_ref()
    }

    /// Whether this timeline had ended when a later one began.
    pub(crate) fn is_replaced_by(&self, later: &Timeline) -> bool {
        let (own, its) = (self.first(), later.first());
        own.owner != its.owner
            || own.shard == its.shard && (its.gap.is_some() || !self.has_log()) && !self.is_twin_of(later)
    }

    /// Whether both logs continue the same shard after the same gap. Processes that start together each begin one, and only one of
    /// them continues, which need not be the last.
    fn is_twin_of(&self, other: &Timeline) -> bool {
        let key =
            |first: &Manifest| (first.owner, first.log.is_some(), first.gap.as_ref().map(|gap| gap.since));
        self.has_log() && self.first().shard == other.first().shard && key(self.first()) == key(other.first())
    }

    /// Returns the slots of which it has all keys at its end.
    fn final_slots(&self) -> SlotSet {
        let held = self.tail.as_ref().and_then(|tail| tail.time()?.slots);
        let of_snapshot = || self.last().slots.as_ref().map(|slots| slots.own.clone()).unwrap_or_default();
        held.map_or_else(of_snapshot, |held| held.served.union(&held.released))
    }
}

/// Timelines that may form the whole deployment at one second.
pub(crate) struct Cover<'a> {
    pub(crate) second: Second,
    /// Never empty. All have a log, or they are the snapshots of one backup.
    pub(crate) timelines: Vec<&'a Timeline>,
}

impl Cover<'_> {
    /// Returns the slots that the cluster has had; `None` for a group.
    pub(crate) fn assigned(&self) -> Option<SlotSet> {
        let bases = self.timelines.iter().filter_map(|timeline| timeline.slots(self.second));
        bases.map(|slots| slots.assigned.clone()).reduce(|all, slots| all.union(&slots))
    }

    /// Whether no shard is missing, as far as the ends of the logs show. Slots that move at that time count as present.
    fn seems_whole(&self) -> bool {
        let Some(assigned) = self.assigned() else { return true };
        let own = self.timelines.iter().filter_map(|timeline| timeline.slots(self.second));
        let held = self
            .timelines
            .iter()
            .map(|timeline| timeline.final_slots())
            .chain(own.map(|slots| slots.own.clone()));
        held.fold(assigned, |missing, slots| missing.without(&slots)).is_empty()
    }
}

/// An object that cannot be read. The timelines lack what it has described.
#[derive(Clone, Debug)]
pub(crate) struct Damage {
    pub(crate) text: String,
    /// It concerns no later second; `None` if that is not known.
    until: Option<Second>,
    /// The store has failed to return it, so it may be intact.
    pub(crate) is_unreadable: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Catalog {
    /// In the order in which they were begun, which does not depend on the clocks of the nodes.
    pub(crate) timelines: Vec<Timeline>,
    pub(crate) damage: Vec<Damage>,
}

impl Catalog {
    /// Returns the damage that may hide something after this second.
    pub(crate) fn damage_after(&self, second: Second) -> impl Iterator<Item = &Damage> {
        self.damage
            .iter()
            .filter(move |damage| damage.until.is_none_or(|until| until.plus(MAX_SKEW) >= second))
    }

    /// Returns the second at the end of each timeline, but none after the end of one that has continued after it.
    pub(crate) fn ends(&self) -> impl Iterator<Item = Second> {
        let logs = Vec::from_iter(self.timelines.iter().filter(|timeline| timeline.has_log()));
        self.timelines.iter().enumerate().map(move |(at, timeline)| {
            let (first, end) = (timeline.first(), timeline.end());
            let later = self.timelines[at + 1..].iter().rfind(|later| timeline.is_replaced_by(later));
            // A single backup has no place in a log. The clock was set back after it if a log has shown its second, and ends earlier.
            let has_shown = |log: &&Timeline| {
                !timeline.has_log() && log.first().shard == first.shard && log.span().contains(&end)
            };
            later
                .into_iter()
                .chain(logs.iter().copied().rfind(has_shown))
                .map(Timeline::end)
                .fold(end, Second::min)
        })
    }

    /// Leaves out a snapshot if an earlier one and the log lead to the same seconds. Returns whether that is so.
    pub(crate) fn pass_over(&mut self, snapshot: &Manifest) -> bool {
        let timeline = self.timelines.iter_mut().find(|timeline| timeline.snapshots[1..].contains(snapshot));
        timeline.map(|timeline| timeline.snapshots.retain(|other| other != snapshot)).is_some()
    }

    /// Returns the ways to the data of a second, the best first: the logs, and then the backups that were taken during it.
    pub(crate) fn covers(&self, second: Second) -> Vec<Cover<'_>> {
        // After a failover, two timelines of a shard can overlap. The later one has the data that the shard has kept.
        let mut sets: BTreeMap<(bool, u64, &str), BTreeMap<&str, &Timeline>> = BTreeMap::new();
        for timeline in self.timelines.iter().filter(|timeline| !timeline.readings(second).is_empty()) {
            let first = timeline.first();
            let backup = if timeline.has_log() { "" } else { &first.timeline };
            sets.entry((timeline.has_log(), first.owner, backup)).or_default().insert(&first.shard, timeline);
        }
        sets.into_values()
            .rev()
            .map(|shards| Cover { second, timelines: shards.into_values().collect() })
            .collect()
    }

    /// Returns the newest cover that seems to have all shards. A backup is newer than the beginning of its second.
    pub(crate) fn newest(&self) -> Option<Cover<'_>> {
        let mut ends = Vec::from_iter(self.ends());
        ends.sort();
        ends.dedup();
        let whole = |second: Second| self.covers(second).into_iter().filter(Cover::seems_whole);
        ends.into_iter()
            .rev()
            .find_map(|second| whole(second).min_by_key(|cover| cover.timelines[0].has_log()))
    }

    /// Returns the timeline that a follower of this shard continues.
    pub(crate) fn open_timeline(&self, owner: u64, shard: &str) -> Option<&Timeline> {
        let is_own =
            |timeline: &&Timeline| timeline.first().owner == owner && timeline.first().shard == shard;
        let logs = Vec::from_iter(self.timelines.iter().filter(is_own).filter(|timeline| timeline.has_log()));
        let last = *logs.last()?;
        logs.into_iter().filter(|timeline| timeline.is_twin_of(last)).max_by_key(|timeline| timeline.end())
    }
}

impl Archive {
    pub(crate) fn catalog(&self) -> Result<Catalog> {
        self.catalog_of(|_| true)
    }

    /// Returns the timelines of the shards whose ids are accepted. The logs of the others are not read.
    pub(crate) fn catalog_of(&self, accepts: impl Fn(&str) -> bool) -> Result<Catalog> {
        // The damage at the end of each log, with the index of its timeline.
        let (mut catalog, mut ends) = (Catalog::default(), Vec::new());
        let mut timelines: BTreeMap<(String, String), Vec<Manifest>> = BTreeMap::new();
        for manifest in self.manifests(&mut catalog.damage)? {
            timelines.entry((manifest.timeline.clone(), manifest.shard.clone())).or_default().push(manifest);
        }
        for ((name, _), mut snapshots) in timelines.into_iter().filter(|((_, shard), _)| accepts(shard)) {
            snapshots.sort_by_key(|snapshot| snapshot.log.map(|log| log.offset));
            let mut timeline = Timeline { snapshots, tail: None, is_damaged: false };
            if let Some(needed) = timeline.last().log {
                let mut damage = Vec::new();
                timeline.tail = self.tail(&name, &mut damage)?;
                if timeline.tail.as_ref().is_none_or(|tail| tail.last_number() < needed.segment)
                    && damage.is_empty()
                {
                    let text = format!(
                        "{} is missing",
                        self.path(&Segment::name(&name, needed.segment..=needed.segment))
                    );
                    damage.push(Damage { text, until: None, is_unreadable: false });
                }
                timeline.is_damaged = !damage.is_empty();
                ends.extend(damage.into_iter().map(|damage| (catalog.timelines.len(), damage)));
            }
            catalog.timelines.push(timeline);
        }
        let newest = catalog.newest().filter(|cover| cover.timelines[0].has_log()).map(|cover| cover.second);
        for (at, damage) in ends {
            let (own, all) = (&catalog.timelines[at], &catalog.timelines);
            let next = all[at + 1..].iter().find(|later| own.is_replaced_by(later));
            let is_abandoned = newest > Some(own.end().plus(ABANDONED));
            let until = next.map(|next| next.first().second.plus(-MAX_SKEW - 1));
            let until = until.or((is_abandoned && !damage.is_unreadable).then(|| own.end()));
            catalog.damage.push(Damage { until, ..damage });
        }
        Ok(catalog)
    }

    /// Returns a sentence about a log that is newer than all timelines of the catalog, and has no manifest.
    pub(crate) fn log_without_snapshot(&self, catalog: &Catalog) -> Result<Option<String>> {
        let last =
            catalog.timelines.last().map(|last| format!("{}/{}", segment::DIRECTORY, last.first().timeline));
        let newer = self.store.directories(segment::DIRECTORY)?.pop().filter(|dir| Some(dir) > last.as_ref());
        Ok(newer.map(|dir| {
            format!(
                "the newest log, {}, has no snapshot: that is still being taken, has failed, or was removed",
                self.path(&dir)
            )
        }))
    }

    /// Returns the numbers of the segments in which the logs of a timeline's snapshots begin.
    pub(super) fn snapshot_starts(&self, timeline: &str) -> Result<BTreeSet<u64>> {
        let own =
            self.manifests(&mut Vec::new())?.into_iter().filter(|manifest| manifest.timeline == timeline);
        Ok(own.filter_map(|manifest| Some(manifest.log?.segment)).collect())
    }

    fn manifests(&self, damage: &mut Vec<Damage>) -> Result<Vec<Manifest>> {
        let all = Vec::from_iter(self.store.list(manifest::DIRECTORY)?.into_iter().map(|object| object.name));
        let mut names = all.clone();
        names.retain(|name| name.ends_with(Manifest::EXTENSION));
        let mut known = self.manifests.lock().unwrap_or_else(PoisonError::into_inner);
        known.retain(|name, _| names.binary_search(name).is_ok());
        names.retain(|name| !known.contains_key(name));
        for (name, object) in
            names.iter().zip(self.store.read_all(names.iter().map(|name| Read::whole(name, 0))))
        {
            let manifest = self.decoded(name, object, Document::decode, damage)?;
            known.extend(manifest.map(|manifest| (name.clone(), manifest)));
        }
        let mut whole = Vec::new();
        for (name, manifest) in known.iter() {
            if all.binary_search(&manifest.file.name).is_ok() {
                whole.push(manifest.clone());
            } else {
                self.decoded::<()>(
                    name,
                    self.store.read(name),
                    |_| anyhow::bail!("its snapshot is missing"),
                    damage,
                )?;
            }
        }
        Ok(whole)
    }

    /// Returns the path of an object that is missing between a snapshot and the segment `next`.
    pub(crate) fn first_missing(&self, snapshot: &Manifest, next: u64) -> Result<Option<String>> {
        let present = self.store.list(manifest::DIRECTORY)?;
        let is_missing = |name: &String| present.iter().all(|object| object.name != *name);
        if let Some(name) = [snapshot.name(), snapshot.file.name.clone()].into_iter().find(is_missing) {
            return Ok(Some(self.path(&name)));
        }
        let numbers = snapshot.log.map_or(0, |log| log.segment)..=next.saturating_sub(1);
        Ok(self.holes(&snapshot.timeline, numbers)?.into_iter().next().map(|(_, path)| path))
    }

    /// Returns the description of the last segment of a timeline that can be read.
    fn tail(&self, timeline: &str, damage: &mut Vec<Damage>) -> Result<Option<Trailer>> {
        const MAX_UNREADABLE: usize = 3;
        for dir in self.store.directories(&format!("{}/{timeline}", segment::DIRECTORY))?.iter().rev() {
            let mut objects = self.store.list(dir)?;
            objects.retain(|object| Segment::numbers(&object.name).is_some());
            objects.sort_by_key(|object| Segment::numbers(&object.name).map(|numbers| *numbers.end()));
            for name in objects.iter().rev().map(|object| &object.name) {
                match self.decoded(
                    name,
                    self.store.read(name),
                    |bytes| Segment::decode(name, bytes),
                    damage,
                )? {
                    Some(segment) => return Ok(Some(segment.trailer)),
                    None if damage.iter().filter(|it| it.is_unreadable).count() >= MAX_UNREADABLE => {
                        return Ok(None);
                    }
                    None => {}
                }
            }
        }
        Ok(None)
    }

    /// Decodes the result of a read, and records a failure of either as damage. A newer format is an error. Retention may have
    /// removed the object since its listing.
    fn decoded<T>(
        &self,
        name: &str,
        read: Result<Option<Bytes>>,
        decode: impl FnOnce(&[u8]) -> Result<T>,
        damage: &mut Vec<Damage>,
    ) -> Result<Option<T>> {
        let (text, is_unreadable) = match read.map(|object| object.map(|bytes| decode(&bytes)).transpose()) {
            Err(error) => (format!("{error:#}"), true),
            Ok(Err(error)) if !error.is::<NewerFormat>() => {
                (format!("{} is damaged: {error:#}", self.path(name)), false)
            }
            Ok(result) => return result.with_context(|| format!("cannot read {}", self.path(name))),
        };
        let until = name
            .strip_prefix(manifest::DIRECTORY)
            .and_then(|name| Second::of_name(name.trim_start_matches('/')));
        damage.push(Damage { text, until, is_unreadable });
        Ok(None)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::archive::{Gap, LogStart, SnapshotFile};

    /// Returns a timeline with snapshots at these seconds, and a log up to `end` with one segment for each second.
    pub(in crate::archive) fn timeline(
        name: &str,
        slots: Option<&str>,
        snapshots: &[i64],
        end: Option<i64>,
    ) -> Timeline {
        let set = |text| SlotSet::parse(text).unwrap();
        let manifest = |second: &i64| Manifest {
            owner: 1,
            timeline: name.into(),
            shard: slots.unwrap_or_default().into(),
            second: Second(*second),
            file: SnapshotFile {
                name: format!("snapshots/{name}{second}.rdb.zst"),
                ..SnapshotFile::default()
            },
            log: end.map(|_| LogStart {
                segment: *second as u64,
                offset: *second as u64,
                ..LogStart::default()
            }),
            slots: slots.map(|own| Slots { own: set(own), assigned: set("0-9") }),
            gap: None,
        };
        let timestamp = |end: i64| slots.map_or(end.to_string(), |slots| format!("{end}/{slots}/-"));
        let tail = end.map(|end| Trailer {
            number: end as u64,
            timestamp: Some(timestamp(end)),
            ..Trailer::default()
        });
        Timeline { snapshots: snapshots.iter().map(manifest).collect(), tail, is_damaged: false }
    }

    fn newest(timelines: Vec<Timeline>) -> Option<(i64, String)> {
        let catalog = Catalog { timelines, damage: Vec::new() };
        let cover = catalog.newest()?;
        Some((cover.second.0, cover.timelines.iter().map(|timeline| &*timeline.first().timeline).collect()))
    }

    #[test]
    fn newest_point_needs_all_slots() {
        let shard = |name, slots, from, to| timeline(name, Some(slots), &[from], Some(to));
        let (a, b) = (shard("a", "0-4", 1, 30), shard("b", "5-9", 2, 20));
        assert_eq!(newest(vec![a.clone(), b.clone()]), Some((20, "ab".into())));
        assert_eq!(newest(vec![a.clone(), b.clone(), shard("c", "5-9", 25, 40)]), Some((30, "ac".into())));
        assert_eq!(newest(vec![a.clone(), b.clone(), shard("c", "5-9", 35, 40)]), Some((20, "ab".into())));
        assert_eq!(
            newest(vec![a.clone(), b, timeline("half", Some("0-4"), &[50], None)]),
            Some((20, "ab".into()))
        );
        assert_eq!(newest(vec![a]), None);
    }

    #[test]
    fn logs_that_began_together_are_no_gap_and_the_longer_one_is_continued() {
        let timelines = vec![timeline("a", None, &[1], Some(30)), timeline("b", None, &[2], Some(6))];
        let catalog = Catalog { timelines, damage: Vec::new() };
        assert_eq!(catalog.open_timeline(1, "").unwrap().first().timeline, "a");
        let mut twins = catalog.timelines.clone();
        twins
            .iter_mut()
            .for_each(|twin| twin.snapshots[0].gap = Some(Gap { since: Second(0), cause: String::new() }));
        assert_eq!(newest(twins), Some((30, "a".into())));
        assert!(!crate::list::Report::of(&catalog).text().contains("gap"));
    }

    #[test]
    fn backup_that_was_taken_with_a_clock_ahead_does_not_hide_later_ones() {
        let once = |name, second| timeline(name, None, &[second], None);
        assert_eq!(newest(vec![once("a", 3600), once("b", 5)]), Some((5, "b".into())));
        let mut next = timeline("b", None, &[10], Some(20));
        next.snapshots[0].gap = Some(Gap { since: Second(3600), cause: String::new() });
        assert_eq!(newest(vec![timeline("a", None, &[1], Some(3600)), next]), Some((20, "b".into())));
        let mut log = timeline("a", None, &[1], Some(20));
        let tail = log.tail.as_mut().unwrap();
        tail.end = 20;
        tail.index_mut().clock.note(5, Second(4), Second(3599), 1);
        tail.index_mut().clock.note(8, Second(3601), Second(8), 1);
        assert_eq!(newest(vec![log, once("b", 3600)]), Some((20, "a".into())));
    }

    #[test]
    fn later_timeline_and_backup_of_the_same_second_are_newer() {
        let log = |name, from, to| timeline(name, None, &[from], Some(to));
        assert_eq!(newest(vec![log("a", 1, 9), log("b", 8, 9)]), Some((9, "b".into())));
        assert_eq!(
            newest(vec![log("a", 1, 9), timeline("once", None, &[9], None)]),
            Some((9, "once".into()))
        );
    }
}
