//! Describes the times that an archive has.

use anyhow::Result;
use serde::Serialize;
use tanist_admin::output::print_stderr;
use tanist_advice::text::table;
use tanist_advice::units::{Bytes, count, time};

use crate::archive::{Archive, Catalog, Gap, Timeline};
use crate::restore::search::Place;
use crate::time::Second;

/// The result of `tanist backup list`.
#[derive(Serialize)]
pub(crate) struct Report {
    /// The newest second that has all shards.
    newest: Option<Second>,
    ranges: Vec<Range>,
    damage: Vec<String>,
}

/// The seconds of one timeline.
#[derive(Serialize)]
struct Range {
    shard: String,
    from: Second,
    to: Second,
    /// The seconds before and after each jump of the clock between these two.
    jumps: Vec<[Second; 2]>,
    has_log: bool,
    snapshots: usize,
    /// These two are of the newest snapshot.
    keys: u64,
    bytes: u64,
    /// The time between the shard's previous log and this one.
    gap: Option<Gap>,
    /// The end of that previous log.
    last_before_gap: Option<Place>,
}

impl Report {
    pub(crate) fn of(catalog: &Catalog) -> Report {
        let range = |(i, timeline): (usize, &Timeline)| {
            let (first, file) = (timeline.first(), &timeline.last().file);
            let is_same_log = |other: &&Timeline| other.has_log() && other.first().shard == first.shard;
            let previous = catalog.timelines[..i].iter().filter(is_same_log).max_by_key(|other| other.end());
            // The logs of two processes that have started together overlap.
            let has_ended = |previous: &&Timeline| {
                first.gap.is_some() || previous.first().owner != first.owner || previous.end() < first.second
            };
            let previous = previous.filter(|_| timeline.has_log()).filter(has_ended);
            // A process that has crashed could not record the cause.
            let gap = previous.map(|previous| Gap {
                since: previous.end(),
                cause: first
                    .gap
                    .as_ref()
                    .map_or("the backup has begun again".to_owned(), |gap| gap.cause.clone()),
            });
            let last_before_gap = previous.and_then(Place::end_of);
            let (from, to) = (first.second, timeline.end());
            let (has_log, snapshots) = (timeline.has_log(), timeline.snapshots.len());
            Range {
                shard: first.shard.clone(),
                from,
                to,
                jumps: timeline.clock().jumps_after(first.timed_from()).collect(),
                has_log,
                snapshots,
                keys: file.keys,
                bytes: file.bytes,
                gap,
                last_before_gap,
            }
        };
        Report {
            newest: catalog.newest().map(|cover| cover.second),
            ranges: catalog.timelines.iter().enumerate().map(range).collect(),
            damage: catalog.damage.iter().map(|damage| damage.text.clone()).collect(),
        }
    }

    /// Adds the segments that are missing within the logs.
    pub(crate) fn with_holes(mut self, archive: &Archive, catalog: &Catalog) -> Result<Report> {
        archive
            .log_without_snapshot(catalog)?
            .iter()
            .for_each(|text| print_stderr(format_args!("warning: {text}")));
        for timeline in &catalog.timelines {
            let Some((start, tail)) = timeline.first().log.zip(timeline.tail.as_ref()) else { continue };
            for (number, path) in archive.holes(&tail.timeline, start.segment..=tail.last_number())? {
                let split = timeline
                    .snapshots
                    .partition_point(|one| one.log.is_some_and(|log| log.segment <= number));
                let base = &timeline.snapshots[split.saturating_sub(1)];
                let until = timeline
                    .snapshots
                    .get(split)
                    .map_or("its next snapshot".to_owned(), |next| next.second.to_string());
                // Retention may have removed both since the catalog was read.
                if !matches!(archive.store.read(&base.name()), Ok(None)) {
                    let (of_shard, since) = (base.of_shard(), base.second);
                    self.damage.push(format!("{path} is missing, so the log{of_shard} has a hole that begins after {since}, and ends at {until}"));
                }
            }
        }
        Ok(self)
    }

    /// Whether something can be restored, and no damage was found.
    pub(crate) fn is_good(&self) -> bool {
        self.newest.is_some() && self.damage.is_empty()
    }

    pub(crate) fn text(&self) -> String {
        let shard = |range: &Range| {
            if range.shard.is_empty() { "-".to_owned() } else { format!("{:.8}", range.shard) }
        };
        let row = |range: &Range| {
            let to = if range.has_log { range.to.to_string() } else { "(no log)".to_owned() };
            [
                shard(range),
                range.from.to_string(),
                to,
                range.snapshots.to_string(),
                count(range.keys),
                Bytes(range.bytes).to_string(),
            ]
        };
        let heading = ["shard", "from", "to", "snapshots", "keys", "size"].map(str::to_owned);
        let mut lines = vec![
            table(&Vec::from_iter([heading].into_iter().chain(self.ranges.iter().map(row))))
                .trim_end()
                .to_owned(),
        ];
        lines.retain(|_| !self.ranges.is_empty());
        for range in &self.ranges {
            let of_shard =
                if range.shard.is_empty() { String::new() } else { format!(" of shard {}", shard(range)) };
            let jump = |[from, to]: &[Second; 2]| {
                format!("note: the clock{of_shard} has jumped from {from} to {to}")
            };
            lines.extend(range.jumps.iter().map(jump));
            let Some(Gap { since, cause }) = &range.gap else { continue };
            let mut line = format!(
                "warning: the log{of_shard} has a gap between {since} and {}, because {cause}",
                range.from
            );
            line.extend(
                range
                    .last_before_gap
                    .iter()
                    .map(|place| format!(". --before {place} has the last data before it")),
            );
            lines.push(line);
        }
        lines.extend(self.damage.iter().map(|damage| format!("warning: {damage}")));
        lines.push(match self.newest {
            Some(second) => format!("The newest point is {second}, {} ago.", time(second.age())),
            None => "There is no point to restore.".to_owned(),
        });
        lines.join("\n")
    }
}

/// Returns a sentence with the seconds next to one that the archive lacks.
pub(crate) fn nearest(catalog: &Catalog, second: Second) -> String {
    let ranges = || catalog.timelines.iter().map(Timeline::span);
    let before = ranges().map(|range| *range.end()).filter(|end| *end < second).max();
    let after = ranges().map(|range| *range.start()).filter(|start| *start > second).min();
    match (before, after) {
        (Some(before), Some(after)) => format!("The nearest points are {before} and {after}"),
        (Some(before), None) => format!("Its newest point is {before}"),
        (None, Some(after)) => format!("Its oldest point is {after}"),
        (None, None) => "It has no point".to_owned(),
    }
}
