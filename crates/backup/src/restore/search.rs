//! Finds commands in the archived logs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::LazyLock;
use std::time::Duration;

use anyhow::{Context, Result};
use serde::Serialize;
use tanist_admin::output::print_stderr;
use tanist_commands::command::Command as Description;
use tanist_commands::{FAMILIES, keys, optional};
use tanist_resp::Args;
use tanist_text::glob;

use super::walk::{LogState, walk};
use crate::archive::{Archive, Catalog, Flush, Manifest, Timeline};
use crate::log::{Command, FLUSHES, Kind};
use crate::time::Second;

/// How far a search looks back by default.
const SEARCHED: Duration = Duration::from_secs(24 * 3600);
/// Commands that can change any key without naming it.
const FOR_ALL_KEYS: [&str; 3] = ["flushall", "flushdb", "swapdb"];

/// The beginning of an entry in an archive: `TIMELINE@OFFSET`, with the end of the timeline's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    timeline: String,
    pub(crate) offset: u64,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.timeline, self.offset)
    }
}

impl Serialize for Place {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

fn short_name(timeline: &Timeline) -> &str {
    timeline.first().timeline.rsplit('-').next().unwrap_or_default()
}

impl Place {
    pub(crate) fn parse(text: &str) -> Option<Place> {
        let (timeline, offset) = text.trim().split_once('@')?;
        Some(Place { timeline: timeline.to_owned(), offset: offset.parse().ok()? })
    }

    /// Returns the place after the last entry of a timeline.
    pub(crate) fn end_of(timeline: &Timeline) -> Option<Place> {
        Some(Place { timeline: short_name(timeline).to_owned(), offset: timeline.tail.as_ref()?.end })
    }

    pub(crate) fn timeline<'a>(&self, catalog: &'a Catalog) -> Result<&'a Timeline> {
        let found = catalog.timelines.iter().find(|timeline| short_name(timeline) == self.timeline);
        found.with_context(|| format!("the archive has no place {self}"))
    }

    /// Returns the first write of the entry that begins here. At the end of a timeline, its command is empty.
    pub(crate) fn find(&self, archive: &Archive, catalog: &Catalog) -> Result<Found> {
        let (timeline, mut found) = (self.timeline(catalog)?, None);
        if Place::end_of(timeline).as_ref() == Some(self) {
            let (second, shard) = (timeline.end(), timeline.first().shard.clone());
            return Ok(Found {
                place: self.clone(),
                second,
                shard,
                database: 0,
                command: String::new(),
                reach: Reach::EndOfLog,
            });
        }
        if let Some(base) = timeline.base_at(self.offset) {
            walk(archive, timeline, base, u64::MAX, |command, at| {
                if at.entry == self.offset && command.kind == Kind::Write {
                    found = at.second.map(|second| Found::of_command(timeline, &command, at, second));
                }
                Ok(if found.is_some() || at.entry > self.offset {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                })
            })?;
        }
        found.with_context(|| format!("the archive has no write at {self}"))
    }
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct Found {
    pub(crate) place: Place,
    /// The second during which it ran.
    pub(crate) second: Second,
    pub(crate) shard: String,
    pub(crate) database: u32,
    /// Its first arguments, quoted.
    pub(crate) command: String,
    #[serde(skip)]
    pub(crate) reach: Reach,
}

/// What is at a place.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Reach {
    /// A write for one shard.
    Shard,
    /// The command with this name, which clients send to all shards of a cluster.
    AllShards(&'static str),
    EndOfLog,
}

impl Found {
    fn new(timeline: &Timeline, offset: u64, second: Second, database: u32, command: String) -> Found {
        let name = command.split(' ').next().unwrap_or_default();
        let flush = FLUSHES.into_iter().find(|flush| flush.eq_ignore_ascii_case(name));
        let (place, shard) =
            (Place { timeline: short_name(timeline).to_owned(), offset }, timeline.first().shard.clone());
        Found { place, second, shard, database, command, reach: flush.map_or(Reach::Shard, Reach::AllShards) }
    }

    fn of_command(timeline: &Timeline, command: &Command<'_>, at: LogState, second: Second) -> Found {
        Found::new(timeline, at.entry, second, at.database, command.shown())
    }
}

/// Selects the writes that have one of the names and one of the keys. An empty list accepts all.
pub(crate) struct Query<'a> {
    pub(crate) commands: &'a [String],
    /// Patterns.
    pub(crate) keys: &'a [String],
    /// The only database whose `FLUSHDB` counts.
    pub(crate) flushed: Option<u32>,
    pub(crate) seconds: RangeInclusive<Second>,
}

impl Query<'_> {
    fn has_name(&self, name: &[u8], database: u32) -> bool {
        let is = |other: &str| name.eq_ignore_ascii_case(other.as_bytes());
        (self.commands.is_empty() || self.commands.iter().any(|other| is(other)))
            && !(is("flushdb") && self.flushed.is_some_and(|only| only != database))
    }

    fn matches(&self, logged: Args<'_, '_>, database: u32) -> bool {
        let args = optional::command_in(logged).unwrap_or(logged);
        let is = |name: &str| args.at(0).eq_ignore_ascii_case(name.as_bytes());
        let is_wanted = |key: &[u8]| self.keys.iter().any(|pattern| glob::matches(pattern.as_bytes(), key));
        self.has_name(args.at(0), database)
            && (self.keys.is_empty()
                || FOR_ALL_KEYS.into_iter().any(is)
                || keys_of(args).into_iter().any(is_wanted))
    }

    /// Returns its writes from the index of a timeline, if that has them, and the offset from which on they are complete.
    fn in_index(&self, timeline: &Timeline) -> Option<(VecDeque<Found>, u64)> {
        let is_flush = |name: &String| FLUSHES.iter().any(|flush| flush.eq_ignore_ascii_case(name));
        let index =
            timeline.index().filter(|_| !self.commands.is_empty() && self.commands.iter().all(is_flush))?;
        let mut found = VecDeque::new();
        for Flush { offset, second, database, command } in &index.flushes {
            let Some(start) = timeline.base_at(*offset).and_then(|base| base.log) else { continue };
            // Without a `SELECT` since the snapshot, the database is that of the snapshot.
            let database = database.or((start.offset >= index.since).then_some(start.database))?;
            if self.seconds.contains(second) && self.has_name(command.split(' ').next()?.as_bytes(), database)
            {
                found.push_back(Found::new(timeline, *offset, *second, database, command.clone()));
            }
        }
        Some((found, index.since))
    }
}

/// Returns the seconds of the last day of the logs, with all that a wrong clock has shown during it.
pub(crate) fn last_day(catalog: &Catalog) -> RangeInclusive<Second> {
    let since = catalog.ends().max().unwrap_or(Second(0)).minus(SEARCHED);
    let earliest = catalog.timelines.iter().map(|timeline| timeline.clock().earliest_after(since));
    earliest.fold(since, Second::min)..=Second(i64::MAX)
}

/// Returns the keys of a command. Of one that the table of data commands lacks, these are its first two arguments.
fn keys_of<'a>(args: Args<'_, 'a>) -> Vec<&'a [u8]> {
    static TABLE: LazyLock<BTreeMap<&[u8], &Description>> = LazyLock::new(|| {
        let entries = FAMILIES.iter().flat_map(|files| files.iter()).flat_map(|file| file.iter());
        entries.map(|entry| (entry.command.full_name.as_bytes(), &entry.command)).collect()
    });
    let command = TABLE.get(&*args.at(0).to_ascii_lowercase());
    let found =
        command.filter(|command| command.accepts(args.len())).and_then(|command| keys::find(command, args));
    match found.filter(|keys| !keys.is_empty()) {
        Some(keys) => keys.iter().map(|key| args.at(key.index)).collect(),
        None => args.iter().skip(1).take(2).collect(),
    }
}

/// A part of a log that a search could not read.
pub(crate) struct Unread {
    pub(crate) error: anyhow::Error,
    /// It has no later second.
    pub(crate) until: Second,
}

#[derive(Default)]
pub(crate) struct Findings {
    /// Those of a shard are in the order of its log, whatever their seconds are.
    pub(crate) writes: Vec<Found>,
    pub(crate) unread: Vec<Unread>,
}

impl Findings {
    /// Prints a warning for each part that was not read. Returns the writes.
    pub(crate) fn warned(self) -> Vec<Found> {
        for Unread { error, .. } in self.unread {
            print_stderr(format_args!("warning: a part of the log was not searched: {error:#}"));
        }
        self.writes
    }
}

/// Returns the last `limit` writes that a query selects in these timelines, oldest first.
pub(crate) fn search<'a>(
    archive: &Archive,
    timelines: impl DoubleEndedIterator<Item = &'a Timeline>,
    query: &Query<'_>,
    limit: usize,
) -> Findings {
    let (mut shards, mut unread): (BTreeMap<&str, VecDeque<Found>>, _) = Default::default();
    for timeline in timelines.rev() {
        let later = shards.entry(&timeline.first().shard).or_default();
        // Two processes that start together write two logs with the same entries.
        let identity = |one: &Found| (one.second, one.place.offset, one.command.clone());
        let known = BTreeSet::from_iter(later.iter().map(identity));
        let room = if later.len() < limit { limit } else { 0 };
        for one in search_timeline(archive, timeline, query, room, &mut unread).into_iter().rev() {
            if !known.contains(&identity(&one)) {
                later.push_front(one);
            }
        }
    }
    // Shards are compared by their seconds, and no write is later than the next one of its shard.
    let mut all = Vec::new();
    for writes in shards.into_values() {
        let mut latest = Second(i64::MAX);
        for one in writes.into_iter().rev() {
            latest = latest.min(one.second);
            all.push((latest, one));
        }
    }
    all.reverse();
    all.sort_by_key(|(second, _)| *second);
    Findings { writes: all.drain(all.len().saturating_sub(limit)..).map(|(_, one)| one).collect(), unread }
}

fn search_timeline(
    archive: &Archive,
    timeline: &Timeline,
    query: &Query<'_>,
    limit: usize,
    unread: &mut Vec<Unread>,
) -> VecDeque<Found> {
    let (mut found, mut end) = query.in_index(timeline).unwrap_or((VecDeque::new(), u64::MAX));
    let mut next: Option<&Manifest> = None;
    // A log can be read only forwards and from a snapshot, so the search goes back one snapshot at a time.
    for (base, start) in timeline.snapshots.iter().rev().filter_map(|base| Some((base, base.log?.offset))) {
        let (last, timed) = next
            .replace(base)
            .map_or((timeline.end(), u64::MAX), |next| (next.second, next.timed_from() + 1));
        let seconds = timeline.clock().span(start..timed, base.second.plus(-1), last);
        let is_wanted = seconds.start() <= query.seconds.end() && query.seconds.start() <= seconds.end();
        if is_wanted && start < end && found.len() < limit {
            let (mut earlier, room) = (VecDeque::new(), limit - found.len());
            let walked = walk(archive, timeline, base, end, |command, at| {
                let second = at.second.filter(|second| query.seconds.contains(second));
                if let Some(second) =
                    second.filter(|_| command.kind == Kind::Write && query.matches(command.args, at.database))
                {
                    earlier.push_back(Found::of_command(timeline, &command, at, second));
                    earlier.drain(..earlier.len().saturating_sub(room));
                }
                Ok(ControlFlow::Continue(()))
            });
            unread.extend(walked.err().map(|error| Unread { error, until: *seconds.end() }));
            earlier.append(&mut found);
            found = earlier;
        }
        end = end.min(start);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{Scanner, of_lines};

    #[test]
    fn key_is_found_among_the_keys_of_a_command_and_not_its_values() {
        let query =
            Query { commands: &[], keys: &["k*".to_owned()], flushed: None, seconds: Second(0)..=Second(0) };
        let matching =
            ["set k v", "MSET a 1 k 2", "RENAME a key", "XGROUP CREATE k g 0", "FLUSHALL", "UNLINK a b k"];
        for (lines, expected) in
            [(&matching[..], true), (&["SET a k", "MSET a k b k", "RPUSH a k", "SET"], false)]
        {
            let visit = |command: Command<'_>| {
                assert_eq!(
                    query.matches(command.args, 0),
                    expected,
                    "{}",
                    String::from_utf8_lossy(command.bytes)
                );
                Ok(ControlFlow::Continue(()))
            };
            assert!(Scanner::default().scan(&of_lines(lines), visit).unwrap().is_continue());
        }
    }
}
