//! Returns to a point of an archive.
//!
//! `point` chooses the snapshots and logs, which `search` helps to find. `replay` downloads them and applies the logs on a
//! private node. Only then does `load` change a running deployment.

mod data;
mod load;
pub(crate) mod point;
pub(crate) mod replay;
pub(crate) mod search;

use std::io::{IsTerminal as _, stdin, stdout};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use clap::Args;
use tanist_admin::output::{confirm, print_progress, print_result};
use tanist_admin::target::Target;
use tanist_advice::units::count;
use tanist_text::words::quote_if_needed;

use crate::archive::Archive;
use crate::scratch::{Scratch, Workspace};
use crate::source::Source;
use crate::store::Location;
use crate::take::once;
use crate::time::Second;
use data::Data;
use load::Load;
use point::{Point, PointOptions};

const HEADING: &str = "From an archive";

/// The options of a restore from an archive.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = HEADING)]
#[group(id = "recovery", multiple = true, args = ["at", "before", "keys", "yes", "dry_run", "set_aside", "scratch"])]
pub struct RecoveryOptions {
    #[command(flatten)]
    point: PointOptions,
    /// Bring back only the keys that match this pattern of SCAN, and delete none; can be repeated
    #[arg(long, value_name = "PATTERN")]
    keys: Vec<String>,
    /// Do not ask before the data is replaced
    #[arg(long)]
    yes: bool,
    /// Check the archive and show the plan, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// The archive that gets the present data first [default: a new directory before-restore-TIME]
    #[arg(long, value_name = "ARCHIVE", value_parser = Location::parse)]
    set_aside: Option<Location>,
    #[command(flatten)]
    scratch: Scratch,
}

/// A point of an archive whose files are downloaded and checked.
pub struct Recovery<'a> {
    options: &'a RecoveryOptions,
    location: Location,
    point: Point,
    _workspace: Workspace,
}

impl RecoveryOptions {
    /// Finds the point, and downloads what leads to it.
    ///
    /// # Errors
    /// If the archive lacks that point, or is damaged.
    pub fn prepare(&self, location: &Location) -> Result<Recovery<'_>> {
        let prepare = || -> Result<Recovery<'_>> {
            let (archive, workspace) = (Archive::open(location)?, self.scratch.workspace()?);
            let point = self.point.download(&archive, workspace.path())?;
            Ok(Recovery { options: self, location: location.clone(), point, _workspace: workspace })
        };
        prepare().context("nothing was changed")
    }

    /// Whether the user only wants to see the plan.
    #[must_use]
    pub fn is_dry_run(&self) -> bool {
        self.dry_run
    }
}

impl Recovery<'_> {
    /// Returns the point in words.
    #[must_use]
    pub fn description(&self) -> &str {
        &self.point.description
    }

    /// Returns the number of databases that a node needs for the data.
    #[must_use]
    pub fn databases(&self) -> u32 {
        self.point.parts.iter().map(replay::Part::databases).max().unwrap_or_default()
    }

    /// Writes the data as the append-only file of a new node with this `dir`.
    ///
    /// # Errors
    /// If a log cannot be applied, or the files cannot be written.
    pub fn install(&self, dir: &Path) -> Result<()> {
        match &self.point.parts[..] {
            [part] if part.slots.is_none() && self.options.keys.is_empty() => part.move_to(dir),
            parts => Data::of(parts, &self.options.keys)?.write_commands(dir),
        }
    }

    /// Replaces the data of a running group, cluster or node, after it has shown the plan and asked.
    ///
    /// # Errors
    /// If the data does not fit, or the deployment fails meanwhile. The restore can then be repeated.
    pub fn load(&self, target: Target) -> Result<()> {
        let RecoveryOptions { keys, yes, dry_run, set_aside, scratch, .. } = self.options;
        let aside = set_aside.clone();
        let aside = aside.unwrap_or_else(|| {
            Location::Directory(format!("before-restore-{}", Second::now().compact()).into())
        });
        let prepare = || -> Result<Option<(Source, Data<'_>, Option<Second>)>> {
            // The present data would become the newest point, which a repeated restore would take.
            ensure!(
                !aside.is_same(&self.location),
                "--set-aside needs another archive than the one that is restored"
            );
            let mut source = Source::open(target)?;
            // A replay can take minutes, so a target that fails is reported before it.
            source.layout()?.whole()?;
            let data = Data::of(&self.point.parts, keys)?;
            let layout = source.layout()?.whole()?;
            let load = Load::plan(&data, &layout, source.account())?;
            let has_data = layout.shards.iter().any(|shard| shard.info.has_data());
            print_result(format_args!("Restore {} from {}.", self.point.description, self.location))?;
            print_result(load.summary())?;
            if has_data {
                print_result(format_args!("The present data is first set aside in {aside}."))?;
            }
            if *dry_run {
                return Ok(None);
            }
            let can_ask = stdin().is_terminal() && stdout().is_terminal();
            ensure!(*yes || can_ask, "add --yes to restore without a question");
            ensure!(*yes || confirm("Continue?"), "the restore was cancelled");
            let take = |source: &mut Source| once::take(source, &Archive::create(&aside)?, false, scratch);
            let kept = has_data.then(|| take(&mut source)).transpose();
            let kept = kept.context("cannot set the present data aside; --set-aside names another place")?;
            Ok(Some((source, data, kept.map(|manifests| manifests[0].second))))
        };
        let Some((mut source, data, kept)) = prepare().context("nothing was changed")? else { return Ok(()) };
        if let Some(second) = kept {
            let (aside, second) = (aside.to_string(), second.to_string());
            let [aside, second] = [aside, second].map(|word| shell_word(&word));
            print_progress(format_args!(
                "To undo this restore, repeat it with the archive {aside} and only the point --at {second}"
            ));
        }
        let (written, deleted) =
            load::run(&data, &mut source).context("the restore is incomplete; repeat this command")?;
        Ok(print_result(format_args!(
            "Restored {}, and deleted {}.",
            crate::progress::keys(written),
            count(deleted)
        ))?)
    }
}

/// Returns a word as a shell needs it.
fn shell_word(word: &str) -> String {
    let is_plain = quote_if_needed(word.as_bytes()) == word
        && word.chars().all(|c| c.is_alphanumeric() || "/:._-+".contains(c));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', "'\\''")) }
}
