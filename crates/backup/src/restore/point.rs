//! Finds the snapshots and logs that lead to a point, and the shard from which each slot comes.

use std::ops::RangeInclusive;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use tanist_admin::output::print_stderr;
use tanist_replication::HeldSlots;
use tanist_types::SlotSet;

use super::replay::{Part, Stop};
use super::search::{Found, Place, Query, Reach, last_day, search};
use super::{doubt, old_clock};
use crate::archive::{Archive, Catalog, Cover, MAX_SKEW, Timeline};
use crate::list;
use crate::log::hashed_name;
use crate::take::segmenter::IDLE_SECONDS;
use crate::time::Second;

/// One command for a whole cluster, such as `FLUSHALL`, reaches all shards within this many seconds.
const MAX_SPREAD: i64 = 10;
/// The commands that a restore adds to a log, so that a repeated one would stop before them.
const OF_RESTORES: [&str; 4] = ["del", "unlink", "restore", "function"];
/// A running backup stores a write within this time.
const WRITE_DELAY: Duration = Duration::from_secs(2);
/// Without writes, its newest point is at most this old.
const IDLE_AGE: Duration = Duration::from_secs((IDLE_SECONDS + MAX_SKEW).unsigned_abs());

#[derive(Args, Clone, Debug, Default)]
#[group(skip)]
pub(crate) struct PointOptions {
    /// The data as it was when this second began, such as '2027-01-05 14:31:07'; local time unless it ends in Z or an offset
    /// [default: the newest point]
    #[arg(long, value_name = "TIME", value_parser = Second::parse)]
    at: Option<Second>,
    /// The data just before the last command with this name, or before a place that `tanist backup search` has printed
    #[arg(long, value_name = "COMMAND", conflicts_with = "at")]
    before: Option<String>,
    /// Which place a time means if a clock has jumped; the command lists them when it needs this
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..))]
    choice: Option<u8>,
    /// A rename-command line of the source, for a log of version 0.2.0, which does not record them; can be repeated
    #[arg(long, num_args = 2, value_names = ["COMMAND", "NEW_NAME"])]
    rename_command: Vec<String>,
}

/// The files of a point.
pub(crate) struct Point {
    pub(crate) description: String,
    /// Never empty.
    pub(crate) parts: Vec<Part>,
    /// Why the user may mean another point, and how to name each.
    pub(crate) doubt: Option<String>,
}

impl PointOptions {
    /// Downloads and checks all files of the point, into this directory.
    pub(crate) fn download(&self, archive: &Archive, dir: &Path, extent: Extent) -> Result<Point> {
        let is_by_name = self.before.as_ref().is_some_and(|command| Place::parse(command).is_none());
        let mut catalog = if is_by_name { current_catalog(archive)? } else { archive.catalog()? };
        if catalog.timelines.is_empty() {
            let why = catalog.damage.first().map(|damage| format!(": {}", damage.text));
            bail!("{} has no backup{}", archive.store.location, why.unwrap_or_default());
        }
        for tail in catalog.timelines.iter_mut().filter_map(|timeline| timeline.tail.as_mut()) {
            for [original, name] in self.rename_command.as_chunks().0 {
                tail.index_mut().renames.insert(hashed_name(name.as_bytes()), original.clone());
            }
        }
        if let Some(second) = self.at {
            catalog.timelines.iter_mut().for_each(|timeline| old_clock::add_jumps(archive, timeline, second));
        }
        let mut failure: Option<anyhow::Error> = None;
        loop {
            let finder =
                Finder { archive, catalog: &catalog, dir, extent, choice: self.choice.map(usize::from) };
            let point = match (&self.at, &self.before) {
                (Some(second), _) => finder.at(*second),
                (None, Some(command)) => finder.before(command),
                (None, None) => Finder { choice: Some(usize::MAX), ..finder }.newest(),
            };
            let point = point.map_err(|error| failure.take().unwrap_or(error))?;
            let failed = point
                .parts
                .iter()
                .find_map(|part| Some((&part.manifest, part.download_snapshot(archive).err()?)));
            let Some((snapshot, error)) = failed else { return Ok(point) };
            // An error of this host would happen again.
            if error.downcast_ref::<std::io::Error>().is_some() || !catalog.pass_over(snapshot) {
                return Err(failure.unwrap_or(error));
            }
            print_stderr(format_args!("warning: {error:#}; trying the snapshot before it"));
            point.parts.iter().for_each(Part::discard);
            failure = failure.or(Some(error));
        }
    }
}

/// What a restore needs of a point.
#[derive(Clone, Copy, Default)]
pub(crate) struct Extent {
    /// Whether the point may lack slots.
    pub(crate) is_partial: bool,
    /// The only database that is restored.
    pub(crate) database: Option<u32>,
}

/// Returns the catalog when a running backup has had time to store the commands that were sent before this call.
fn current_catalog(archive: &Archive) -> Result<Catalog> {
    let (start, now) = (Instant::now(), Second::now());
    loop {
        let (is_late, catalog) = (start.elapsed() > WRITE_DELAY, archive.catalog()?);
        let Some(end) = catalog.newest().map(|cover| cover.second).filter(|end| *end <= now) else {
            return Ok(catalog);
        };
        if is_late || end.age() > IDLE_AGE {
            print_stderr(format_args!("note: the archive ends at {end}, so a later command is not found"));
            return Ok(catalog);
        }
        std::thread::sleep(WRITE_DELAY / 4);
    }
}

/// The error about a second at which the archive lacks some slots.
#[derive(Debug)]
struct Lacking(SlotSet, Second);

impl std::fmt::Display for Lacking {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "the archive lacks the slots {} at {}; `tanist backup list` shows what it has. A restore with --keys and \
             --partial takes the other slots",
            self.0, self.1
        )
    }
}

#[derive(Clone, Copy)]
struct Finder<'a> {
    archive: &'a Archive,
    catalog: &'a Catalog,
    dir: &'a Path,
    extent: Extent,
    choice: Option<usize>,
}

impl Finder<'_> {
    fn at(&self, second: Second) -> Result<Point> {
        let mut lacking = None;
        for cover in self.catalog.covers(second) {
            match self.of_cover(&cover, Vec::new()) {
                Err(error) if error.is::<Lacking>() => lacking = lacking.or(Some(error)),
                parts => {
                    return Ok(Point {
                        description: format!("the data of {second}"),
                        parts: parts?,
                        doubt: None,
                    });
                }
            }
        }
        Err(lacking.unwrap_or_else(|| {
            anyhow::anyhow!("the archive lacks {second}. {}", list::nearest(self.catalog, second))
        }))
    }

    fn newest(&self) -> Result<Point> {
        let cover = self.catalog.newest();
        if let Some(damage) =
            self.catalog.damage_after(cover.as_ref().map_or(Second(0), |cover| cover.second)).next()
        {
            bail!(
                "{}. So the newest data may be missing. Name a time with --at; `tanist backup list` shows which there are",
                damage.text
            );
        }
        let cover = cover.context("the archive has no point with all shards of its cluster")?;
        self.archive
            .log_without_snapshot(self.catalog)?
            .iter()
            .for_each(|text| print_stderr(format_args!("warning: {text}")));
        let point = |second: Second, parts: Vec<Part>| Point {
            description: format!("the newest data, of {second}"),
            doubt: parts.iter().find_map(|part| doubt::of_newest(self.catalog, &part.manifest, second)),
            parts,
        };
        if cover.assigned().is_none() || !cover.timelines[0].has_log() {
            let parts = match cover.timelines[..] {
                // The log of a group may continue after its last timestamp.
                [timeline] if timeline.has_log() => vec![self.part(timeline, &Stop::End)?],
                _ => self.of_cover(&cover, Vec::new())?,
            };
            return Ok(point(cover.second, parts));
        }
        let mut attempts = (0..=MAX_SKEW)
            .map(|back| cover.second.plus(-back))
            .map(|second| self.at(second).map(|found| point(second, found.parts)));
        match attempts.next().expect("the range is not empty") {
            Err(error) if error.is::<Lacking>() => attempts.flatten().next().ok_or(error),
            result => result,
        }
    }

    fn before(&self, command: &str) -> Result<Point> {
        let found = match Place::parse(command) {
            Some(place) => place.find(self.archive, self.catalog)?,
            None => self.last_command(command)?,
        };
        let found = match found.reach {
            Reach::AllShards(name) => self.with_other_shards(found, name.to_owned())?,
            Reach::Shard | Reach::EndOfLog => vec![found],
        };
        let doubt = match Place::parse(command) {
            Some(_) => None,
            None => doubt::of_flushes(self.archive, self.catalog, &found, self.extent.database),
        };
        let first = found.iter().min_by_key(|one| one.second).context("there is no such command")?;
        let description = match first.reach {
            Reach::EndOfLog => format!("the data at the end of the log of {}", first.second),
            _ => format!("the data just before `{}` at {}", first.command, first.second),
        };
        let mut parts = Vec::new();
        for one in &found {
            parts.push(self.part(one.place.timeline(self.catalog)?, &Stop::Offset(one.place.offset))?);
        }
        if parts[0].held.is_some() {
            let covers = self.catalog.covers(first.second);
            let cover = covers
                .iter()
                .find(|cover| cover.timelines[0].has_log())
                .context("the archive lacks that second")?;
            parts = self.of_cover(cover, parts)?;
        }
        Ok(Point { description, parts, doubt })
    }

    /// Returns the last command with this name.
    fn last_command(&self, name: &str) -> Result<Found> {
        let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphabetic());
        ensure!(
            is_name,
            "--before needs the name of a command, or a place that `tanist backup search` has printed"
        );
        ensure!(
            !OF_RESTORES.iter().any(|other| name.eq_ignore_ascii_case(other)),
            "the last {name} may be that of an expiry or of a restore. Find yours with `tanist backup search`, and give its place \
             to --before"
        );
        let query = Query {
            commands: &[name.to_owned()],
            keys: &[],
            flushed: self.extent.database,
            seconds: last_day(self.catalog),
        };
        let mut findings = search(self.archive, self.catalog.timelines.iter(), &query, 1);
        let found = findings.writes.pop();
        let since = found.as_ref().map_or(*query.seconds.start(), |found| found.second);
        let unread = findings
            .unread
            .iter()
            .filter(|unread| unread.until >= since)
            .map(|unread| format!("{:#}", unread.error));
        let damage = self.catalog.damage_after(since).map(|damage| damage.text.clone());
        let gaps = self.catalog.timelines.iter().filter_map(|timeline| timeline.first().gap.as_ref());
        let gaps = gaps
            .filter(|gap| gap.since >= since)
            .map(|gap| format!("the log has a gap from {} on", gap.since));
        match (found, unread.chain(damage).chain(gaps).next()) {
            (Some(found), None) => Ok(found),
            (Some(Found { place, second, .. }), Some(why)) => {
                bail!("{why}. So a later {name} may be missing. --before {place} takes the one at {second}")
            }
            (None, Some(why)) => bail!("{why}. The rest of the last day of the archived log has no {name}"),
            (None, None) => bail!(
                "the last day of the archived log has no {name}. `tanist backup search --since TIME` looks further back"
            ),
        }
    }

    /// Adds the commands of this name that the other shards of a cluster have got just before, also if the clock of either has
    /// jumped. Of several in one second, the first one counts.
    fn with_other_shards(&self, last: Found, name: String) -> Result<Vec<Found>> {
        let (own, second, flushed) =
            (last.place.timeline(self.catalog)?.clock(), last.second, Some(last.database));
        let (commands, mut found) = ([name], vec![last]);
        for timeline in self.catalog.timelines.iter().filter(|timeline| timeline.first().slots.is_some()) {
            let find = |seconds: RangeInclusive<Second>| {
                let query = Query { commands: &commands, keys: &[], flushed, seconds };
                let all = search(self.archive, [timeline].into_iter(), &query, usize::MAX).warned();
                all.into_iter().rev().max_by_key(|one| one.second)
            };
            if found.iter().all(|one| one.shard != timeline.first().shard) {
                let shifts = Vec::from_iter(own.shifts().chain(timeline.clock().shifts()));
                let shifted = shifts
                    .iter()
                    .flat_map(|shift| [second.plus(*shift), second.plus(shift.saturating_neg())]);
                let windows = shifted.map(|second| second.plus(-MAX_SPREAD)..=second.plus(MAX_SKEW));
                found.extend([second.plus(-MAX_SPREAD)..=second].into_iter().chain(windows).find_map(find));
            }
        }
        Ok(found)
    }

    /// Adds parts until each slot has one. A slot comes from the `given` part that serves it, or else from the shard that serves
    /// it at the second of the cover, from one that is handing it over, or from the next one that serves it.
    fn of_cover(&self, cover: &Cover<'_>, given: Vec<Part>) -> Result<Vec<Part>> {
        let at = |second: Second| {
            move |timeline: &&Timeline| {
                let (timeline, reading) = doubt::of_second(self.catalog, timeline, second, self.choice)?;
                self.part(timeline, &Stop::Second(reading))
            }
        };
        let Some(assigned) = cover.assigned() else {
            return cover.timelines.iter().map(at(cover.second)).collect();
        };
        let given_shards = Vec::from_iter(given.iter().map(|part| part.manifest.shard.clone()));
        let mut choice = Choice { parts: given, taken: SlotSet::new() };
        choice.take(|held| &held.served);
        // If the clocks of two shards differ, a slot that moves is in neither at one second.
        for second in (0..=MAX_SKEW).map(|later| cover.second.plus(later)) {
            if !choice.parts.is_empty() && assigned.is_subset(&choice.taken) {
                break;
            }
            let owner = cover.timelines[0].first().owner;
            let is_like =
                |other: &Cover<'_>| other.timelines[0].has_log() && other.timelines[0].first().owner == owner;
            let later = self
                .catalog
                .covers(second)
                .into_iter()
                .find(is_like)
                .filter(|_| cover.timelines[0].has_log());
            let timelines = if second == cover.second {
                &cover.timelines[..]
            } else {
                later.as_ref().map_or(&[][..], |it| &it.timelines)
            };
            // The shards that are given come last, because they are needed again only for slots that have just moved.
            let is_given = |timeline: &&&Timeline| given_shards.contains(&timeline.first().shard);
            for timeline in
                timelines.iter().filter(|it| !is_given(it)).chain(timelines.iter().filter(is_given))
            {
                if !is_given(&timeline) || !assigned.is_subset(&choice.taken) {
                    choice.parts.push(at(second)(timeline)?);
                    choice.take(|held| &held.served);
                }
            }
            choice.take(|held| &held.released);
        }
        let lacking = assigned.without(&choice.taken);
        if !lacking.is_empty() {
            ensure!(self.extent.is_partial && !choice.taken.is_empty(), Lacking(lacking, cover.second));
            print_stderr(format_args!("warning: the keys of the slots {lacking} are not restored"));
        }
        choice.parts.retain(|part| part.slots.as_ref().is_some_and(|slots| !slots.is_empty()));
        Ok(choice.parts)
    }

    fn part(&self, timeline: &Timeline, stop: &Stop) -> Result<Part> {
        Part::download_log(self.archive, timeline, stop, self.dir)
    }
}

/// Parts, of which each has got the slots that no earlier one has.
struct Choice {
    parts: Vec<Part>,
    taken: SlotSet,
}

impl Choice {
    fn take(&mut self, offered: impl Fn(&HeldSlots) -> &SlotSet) {
        for part in &mut self.parts {
            let new = part.held.as_ref().map(|held| offered(held).without(&self.taken)).unwrap_or_default();
            self.taken = self.taken.union(&new);
            part.slots = Some(part.slots.take().unwrap_or_default().union(&new));
        }
    }
}
