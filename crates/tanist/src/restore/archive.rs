//! A restore from an archive: into a new local group, or into a running deployment.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, bail, ensure};
use clap::Args;
use tanist_admin::output::print_result;
use tanist_admin::target::{Fallback, TargetOptions};
use tanist_backup::{Location, RecoveryOptions};
use tanist_local::group::LocalGroup;

use crate::directories::Local;
use crate::up::{UNFILLED, Up};

#[derive(Args, Debug)]
#[group(skip)]
pub(super) struct FromArchive {
    #[command(flatten)]
    options: RecoveryOptions,
    /// Start a new local group with the data in this directory, and change nothing else
    #[arg(long, value_name = "DIR", conflicts_with_all = ["Place", "set_aside"])]
    into: Option<PathBuf>,
    #[command(flatten)]
    pub(super) target: TargetOptions,
}

impl FromArchive {
    pub(super) fn execute(&self, archive: &Path) -> Result<()> {
        if archive.is_file() || archive.join("appendonly.aof.manifest").exists() {
            bail!(
                "{} is no archive. To give these files to a stopped node, add --config FILE",
                archive.display()
            );
        }
        let location = Location::parse(&archive.to_string_lossy()).map_err(Error::msg)?;
        let Some(dir) = &self.into else {
            let target = self.target.find(Fallback::Only, &Local).context("nothing was changed")?;
            return self.options.prepare(&location)?.load(target);
        };
        let is_new = !fs::read_dir(dir).is_ok_and(|mut files| files.next().is_some());
        let mark = dir.join(UNFILLED);
        ensure!(is_new || mark.exists(), "nothing was changed: {} is not empty", dir.display());
        let recovery = self.options.prepare(&location)?;
        print_result(format_args!(
            "Restore {} from {location} into {}.",
            recovery.description(),
            dir.display()
        ))?;
        if self.options.is_dry_run() {
            return Ok(());
        }
        if !is_new {
            discard(dir)?;
        }
        Up::for_a_look(dir, recovery.directives())?.execute_with(|first_node| {
            fs::write(&mark, "")?;
            recovery.install(first_node)
        })?;
        Ok(fs::remove_file(mark)?)
    }
}

/// Empties the directory of an interrupted restore.
fn discard(dir: &Path) -> Result<()> {
    let group = LocalGroup::open(dir)?;
    ensure!(
        group.layout.running().count() == 0,
        "nothing was changed: the group in {} is running",
        dir.display()
    );
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }?;
    }
    Ok(())
}
