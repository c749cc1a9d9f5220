//! Finds reasons why a point that the user has not named exactly may not be the intended one. A restore refuses such a point.

use anyhow::{Result, bail};

use super::search::{Found, Place, Query, Reach, last_day, search};
use crate::archive::{Archive, Catalog, Certainty, MAX_SKEW, Manifest, Reading, Timeline};
use crate::time::Second;

/// Number of flushes that a message lists for each shard.
const MAX_LISTED: usize = 10;

/// Checks whether the last day has other flushes than those that a point leaves out. The data may be gone before these. With
/// `flushed`, `FLUSHDB` counts only in that database.
pub(super) fn of_flushes(
    archive: &Archive,
    catalog: &Catalog,
    left_out: &[Found],
    flushed: Option<u32>,
) -> Option<String> {
    let Reach::AllShards(name) = left_out[0].reach else { return None };
    let query = Query { commands: &[name.to_owned()], keys: &[], flushed, seconds: last_day(catalog) };
    let all = search(archive, catalog.timelines.iter(), &query, MAX_LISTED * left_out.len()).warned();
    let line =
        |one: &Found| format!("\n  --before {}  at {} in database {}", one.place, one.second, one.database);
    let (name, lines) = (name.to_uppercase(), String::from_iter(all.iter().map(line)));
    (all.len() > left_out.len()).then(|| {
        format!("the last day of the log has more than one {name}. Choose the first one to undo:{lines}")
    })
}

/// Returns the place that a second means in the shard of a timeline. If a clock has jumped, `choice` must select one, counted
/// from 1. A shard with fewer places takes its last.
pub(super) fn of_second<'a>(
    catalog: &'a Catalog,
    timeline: &'a Timeline,
    second: Second,
    choice: Option<usize>,
) -> Result<(&'a Timeline, Reading)> {
    let own = timeline.first();
    // Two logs overlap a little after a failover that has lost writes. The later one has what the shard has kept.
    let overlaps = |other: &&Timeline| {
        (other.first().owner, &other.first().shard) == (own.owner, &own.shard)
            && other.has_log()
            && own.gap.is_some()
            && *other.span().end() > own.second.plus(MAX_SKEW)
    };
    let earlier = catalog.timelines.iter().take_while(|other| other.first() != own).filter(overlaps);
    let readings = |one: &'a Timeline| one.readings(second).into_iter().map(move |reading| (one, reading));
    let mut all = Vec::from_iter(earlier.chain([timeline]).flat_map(readings));
    let of_shard = own.of_shard();
    if timeline.clock().is_unclear(second) {
        bail!(
            "the clock{of_shard} has jumped too often around {second}. Find a write with `tanist backup search`, and give its place to --before"
        );
    }
    let line = |(at, (_, reading)): (usize, &(&Timeline, Reading))| {
        let (from, to) = (reading.run.start(), reading.run.end());
        let second = reading.second;
        let place = match reading.certainty {
            Certainty::Exact => format!("when the clock showed {second}"),
            Certainty::Estimate => {
                format!("within two seconds of that time, if a wrong clock showed {second}")
            }
            Certainty::Skipped => "when the log skipped that time, as in an outage".to_owned(),
        };
        format!("\n  --choice {}  {place}, in the log from {from} to {to}", at + 1)
    };
    match (&all[..], choice) {
        ([], _) => bail!("the archive lacks {second}"),
        ([(_, only)], None) if only.certainty == Certainty::Exact => Ok(all.swap_remove(0)),
        (_, Some(choice)) => Ok(all.swap_remove(choice.min(all.len()) - 1)),
        (_, None) => bail!(
            "the clock{of_shard} has jumped around {second}. Add one of these options, which are in the order of the log:{}",
            String::from_iter(all.iter().enumerate().map(line))
        ),
    }
}

/// Checks whether the snapshot of the `newest` point is empty, as after a total loss, while an earlier timeline may have data.
pub(super) fn of_newest(catalog: &Catalog, base: &Manifest, newest: Second) -> Option<String> {
    let own = catalog.timelines.iter().position(|timeline| timeline.snapshots.contains(base))?;
    let first = catalog.timelines[own].first();
    let is_predecessor = |other: &&Timeline| {
        let other = other.last();
        // Two processes that start together write two logs of the same data.
        let has_broken = first.gap.is_some() || other.owner != first.owner;
        (other.shard == first.shard || other.owner != first.owner)
            && (other.file.keys > 0 || other.log.is_some() && has_broken)
    };
    let earlier = catalog.timelines[..own].iter().rfind(is_predecessor)?;
    let option = match Place::end_of(earlier).filter(|_| earlier.first().slots.is_none()) {
        Some(place) => format!("--before {place}"),
        None => format!("--at '{}'", earlier.end()),
    };
    (first.file.keys == 0 && base.file.keys == 0).then(|| {
        format!(
            "the backup{} began again without any key at {}, as after a loss of all data. {option} takes the data before \
             that, and --at '{newest}' the newest point",
            first.of_shard(),
            first.second
        )
    })
}
