//! `tanist backup verify`: loads points of an archive on a private node.

use std::path::Path;

use anyhow::{Result, ensure};
use tanist_admin::output::{print_result, print_stderr};
use tanist_advice::units::counted;

use super::point::{Extent, PointOptions};
use super::replay::{Part, Stop};
use crate::archive::Archive;
use crate::progress::keys;

fn load(part: &Part) -> Result<()> {
    let (keys, writes) = (keys(part.load(None)?.1.keys()), counted(part.writes as usize, "write"));
    let (of_shard, second) = (part.manifest.of_shard(), part.manifest.second);
    Ok(print_result(format_args!("Loaded the snapshot{of_shard} of {second} and {writes}: {keys}."))?)
}

/// Checks one point. `dir` is for temporary files.
pub(crate) fn point(archive: &Archive, options: &PointOptions, dir: &Path) -> Result<()> {
    let point = options.download(archive, dir, Extent::default())?;
    point.doubt.iter().for_each(|doubt| print_stderr(format_args!("warning: {doubt}")));
    point.parts.iter().try_for_each(load)?;
    Ok(print_result(format_args!("{} can restore {}.", archive.store.location, point.description))?)
}

/// Checks each snapshot with its log up to the next one, and so every object that any point needs.
pub(crate) fn all(archive: &Archive, dir: &Path) -> Result<()> {
    let (catalog, location) = (archive.catalog()?, &archive.store.location);
    let mut failures = catalog.damage.len();
    catalog.damage.iter().for_each(|damage| print_stderr(format_args!("warning: {}", damage.text)));
    for timeline in &catalog.timelines {
        for (at, base) in timeline.snapshots.iter().enumerate() {
            let stop = timeline
                .snapshots
                .get(at + 1)
                .and_then(|next| next.log)
                .map_or(Stop::End, |log| Stop::Offset(log.offset));
            let files = tempfile::tempdir_in(dir)?;
            let part = Part::download_log_from(archive, timeline, base, &stop, files.path());
            if let Err(error) =
                part.and_then(|part| part.download_snapshot(archive).and_then(|()| load(&part)))
            {
                // Retention may have removed it meanwhile.
                if !matches!(archive.store.read(&base.name()), Ok(None)) {
                    print_stderr(format_args!(
                        "warning: the points{} from {} on: {error:#}",
                        base.of_shard(),
                        base.second
                    ));
                    failures += 1;
                }
            }
        }
    }
    ensure!(failures == 0, "{location} has {}", counted(failures, "fault"));
    ensure!(!catalog.timelines.is_empty(), "{location} has no backup");
    ensure!(catalog.newest().is_some(), "{location} has no point with all shards of its cluster");
    archive
        .log_without_snapshot(&catalog)?
        .iter()
        .for_each(|text| print_stderr(format_args!("warning: {text}")));
    Ok(print_result(format_args!("{location} can restore all its points."))?)
}
