//! Returns to a point of an archive.
//!
//! `point` chooses the snapshots and logs, which `search` helps to find. `replay` downloads them and applies the logs on a
//! private node. Only then does `load` check the `needs` of the data, and change a running deployment through a `pipeline`.

mod data;
mod doubt;
mod load;
mod needs;
mod old_clock;
mod pieces;
mod pipeline;
pub(crate) mod point;
pub(crate) mod replay;
pub(crate) mod search;
pub(crate) mod verify;
mod walk;

use std::io::{IsTerminal as _, stdin, stdout};
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use tanist_admin::output::{confirm, print_progress, print_result};
use tanist_admin::target::Target;
use tanist_advice::units::count;
use tanist_advice::{Invocation, for_shell};

use crate::archive::Archive;
use crate::scratch::{Scratch, Workspace};
use crate::settings::Settings;
use crate::source::{Layout, Source};
use crate::store::Location;
use crate::take::once;
use crate::time::Second;
use data::Data;
use load::Load;
use point::{Extent, Point, PointOptions};

const HEADING: &str = "From an archive";

/// The options of a restore from an archive.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = HEADING)]
#[group(id = "recovery", multiple = true, args = ["at", "before", "choice", "rename_command", "keys", "db", "partial", "yes", "dry_run", "set_aside", "scratch"])]
pub struct RecoveryOptions {
    #[command(flatten)]
    point: PointOptions,
    /// Bring back only the keys that match this pattern of SCAN, and delete none; can be repeated
    #[arg(long, value_name = "PATTERN")]
    keys: Vec<String>,
    /// Apply --keys only to this database [default: all]
    #[arg(long, value_name = "NUMBER", requires = "keys")]
    db: Option<u32>,
    /// With --keys, accept a point at which the archive lacks some shards of a cluster
    #[arg(long, requires = "keys")]
    partial: bool,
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
            let point = self.point.download(
                &archive,
                workspace.path(),
                Extent { is_partial: self.partial, database: self.db },
            )?;
            if let Some(doubt) = &point.doubt {
                bail!("{doubt}");
            }
            Ok(Recovery { options: self, location: location.clone(), point, _workspace: workspace })
        };
        prepare().context("nothing was changed")
    }

    /// Returns the sentence with the command that brings back the data which was set aside. That command asks first, and
    /// changes no key that this restore leaves alone.
    fn undo_hint(&self, aside: &Location, second: Second, target: &Invocation) -> Result<String> {
        let path = |path: &Path| std::path::absolute(path).map(|path| for_shell(path.as_ref()));
        let archive = match aside {
            Location::Directory(dir) => path(dir)?,
            bucket => for_shell(bucket.to_string().as_ref()),
        };
        let mut words = format!("restore {archive} --at {}", for_shell(second.to_string().as_ref()));
        words.extend(self.keys.iter().map(|pattern| format!(" --keys={}", for_shell(pattern.as_ref()))));
        words.extend(self.db.map(|number| format!(" --db {number}")));
        if let Some(dir) = &self.scratch.scratch {
            words += &format!(" --scratch {}", path(dir)?);
        }
        let extent = if self.keys.is_empty() { "" } else { ", except for the keys that it creates" };
        Ok(format!("To undo this restore{extent}, run `{}`", target.suggest(&words)))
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

    /// Returns the lines of configuration that a node needs for the data.
    #[must_use]
    pub fn directives(&self) -> Vec<String> {
        let parts = &self.point.parts;
        let databases =
            parts.iter().map(|part| i64::from(part.databases)).max().map(|count| ("databases", count));
        let all = databases
            .into_iter()
            .chain(parts[0].manifest.file.settings.directives())
            .chain([replay::ANY_LENGTH]);
        all.map(|(name, value)| format!("{name} {value}")).collect()
    }

    /// Writes the data as the append-only file of a new node with this `dir`.
    ///
    /// # Errors
    /// If a log cannot be applied, or the files cannot be written.
    pub fn install(&self, dir: &Path) -> Result<()> {
        match &self.point.parts[..] {
            [part] if part.slots.is_none() && self.options.keys.is_empty() => {
                // The node in `dir` would only fail to start, without the cause.
                if part.lacks_renames() {
                    part.load(None)?;
                }
                part.move_to(dir)
            }
            parts => Data::of(parts, &self.options.keys, self.options.db, None)?.write_commands(dir),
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
            Location::Directory(
                format!("before-restore-{}-{}", Second::now().compact(), std::process::id()).into(),
            )
        });
        let invocation = target.invocation();
        let replay = || -> Result<(Source, Data<'_>)> {
            // The present data would become the newest point, which a repeated restore would take.
            ensure!(
                !aside.is_same(&self.location),
                "--set-aside needs another archive than the one that is restored"
            );
            let mut source = Source::open(target)?;
            source.require_no_standby()?;
            // A replay can take minutes, so a target that fails is reported before it.
            let primary = source.layout()?.whole()?.shards.swap_remove(0).primary;
            let (settings, _) = Settings::of(&mut source.account().connect(&primary)?)?;
            Ok((source, Data::of(&self.point.parts, keys, self.options.db, Some(&settings))?))
        };
        let (mut source, data) = replay().context("nothing was changed")?;
        let has_data = |layout: &Layout| layout.shards.iter().any(|shard| shard.info.has_data());
        let mut prepare = || -> Result<Option<(Load<'_>, Option<Second>)>> {
            let layout = source.layout()?.whole()?;
            let had_data = has_data(&layout);
            let load = Load::plan(&data, layout, source.account())?;
            print_result(format_args!("Restore {} from {}.", self.point.description, self.location))?;
            print_result(load.summary())?;
            if had_data {
                print_result(format_args!("The present data is first set aside in {aside}."))?;
            }
            if *dry_run {
                return Ok(None);
            }
            let can_ask = stdin().is_terminal() && stdout().is_terminal();
            ensure!(*yes || can_ask, "add --yes to restore without a question");
            ensure!(*yes || confirm("Continue?"), "the restore was cancelled");
            let take = |source: &mut Source| {
                let archive = Archive::create(&aside)?;
                // A copy is named by its second, so it must not share that with an earlier one.
                if archive.catalog()?.newest().is_some_and(|cover| cover.second >= Second::now()) {
                    std::thread::sleep(std::time::Duration::from_secs(1));
                }
                once::take(source, &archive, false, None, scratch)
            };
            // Clients may have written, and primaries may have changed, while the operator read the plan.
            let kept = has_data(&source.layout()?.whole()?).then(|| take(&mut source)).transpose();
            let kept = kept.context("cannot set the present data aside; --set-aside names another place")?;
            let load = load.renewed(source.layout()?.whole()?, source.account())?;
            Ok(Some((load, kept.map(|manifests| manifests[0].second))))
        };
        let Some((load, kept)) = prepare().context("nothing was changed")? else { return Ok(()) };
        if let Some(second) = kept {
            print_progress(self.options.undo_hint(&aside, second, &invocation)?);
            print_progress(
                "If you repeat an interrupted restore, only the command of its first run returns to the former data.",
            );
        }
        let (written, deleted) =
            load::run(&load, &mut source).context("the restore is incomplete; repeat this command")?;
        Ok(print_result(format_args!(
            "Restored {}, and deleted {}.",
            crate::progress::keys(written),
            count(deleted)
        ))?)
    }
}
