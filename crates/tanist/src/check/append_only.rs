//! Checks append-only files: all files of a manifest, or a single one.

use std::fs::{self, File};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, bail};
use tanist_aof::{Item, Manifest};
use tanist_text::lossless;

use super::repair::{self, Removed, Repair};
use super::{print, report, scan};

/// Returns the manifest in a directory, if there is one.
pub(super) fn find_manifest(dir: &Path) -> Result<Option<PathBuf>> {
    let mut found = None;
    for entry in fs::read_dir(dir).context("cannot be read")? {
        let path = entry?.path();
        let is_manifest = path.extension().is_some_and(|e| e == "manifest");
        // An interrupted write leaves a file of this name.
        if is_manifest && !path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"temp-"))
        {
            if found.is_some() {
                bail!("contains several manifests; name the one to check");
            }
            found = Some(path);
        }
    }
    Ok(found)
}

/// Checks a manifest and prints the result for each of its files.
pub(super) fn check(path: &Path, repair: Repair) -> Result<Vec<String>> {
    let manifest = Manifest::parse(&fs::read(path).context("cannot be read")?)?;
    let files: Vec<_> = manifest.files().map(|f| path.with_file_name(lossless::path(&f.name))).collect();
    // A missing file is reported when it is checked.
    let sizes: Vec<_> =
        files.iter().map(|file| fs::metadata(file).map_or(u64::MAX, |file| file.len())).collect();
    let last = tanist_aof::last_used(&sizes);
    let mut bad = 0;
    for (i, file) in files.iter().enumerate() {
        bad += usize::from(!print(file, check_file(file, i >= last, repair))?);
    }
    if bad > 0 {
        bail!("{bad} of its files {} bad", if bad == 1 { "is" } else { "are" });
    }
    Ok(vec![format!("manifest, {} files, good", files.len())])
}

/// Checks a file with a snapshot, commands or both. Only the last file of a manifest with entries may be incomplete.
pub(super) fn check_file(path: &Path, is_last: bool, repair: Repair) -> Result<Vec<String>> {
    let mut file = File::open(path).context("cannot be opened")?;
    let size = file.metadata()?.len();
    let (mut out, mut start) = (Vec::new(), 0);
    if scan::begins_with_snapshot(&mut file)? {
        let census = tanist_server::check_snapshot(&mut file).map_err(Error::msg)?;
        out = report::contents(&census);
        start = census.bytes;
        if start == size {
            return Ok(out);
        }
    }
    let check = tanist_server::command_check();
    let (mut commands, mut unsupported) = (0u64, None);
    let scanned = scan::scan(&mut file, start, |item| {
        if let Item::Commands { batch, bytes, at } = item {
            for i in 0..batch.len() {
                if let Err(why) = check(batch.args(i, bytes)) {
                    unsupported = Some((at + batch.byte_range(i).start as u64, why));
                    return ControlFlow::Break(());
                }
            }
            commands += batch.len() as u64;
        }
        ControlFlow::Continue(())
    })?;
    if let Some((at, why)) = unsupported {
        bail!("at offset {at}: {}", why.trim_start_matches("ERR "));
    }
    out.push(format!("{commands} commands{}", if scanned.fault.is_none() { ", complete" } else { "" }));
    let Some(fault) = scanned.fault else { return Ok(out) };
    let (good, rest) = (scanned.whole, size.saturating_sub(scanned.whole));
    let is_incomplete = fault.is_incomplete_end();
    if !is_last {
        bail!(
            "{fault}\nThe first {good} of {size} bytes are good. Only the end of the last file can be removed"
        );
    }
    if repair.permits(path, rest, size, is_incomplete) {
        repair::cut(path, good, Removed::at(Some(fault)))?;
        out.push(format!("removed the last {rest} bytes ({fault})"));
    } else if is_incomplete {
        out.push(format!(
            "warning: {fault}. A server removes the last {rest} bytes when it starts, unless 'aof-load-truncated' is \
             'no'; --fix removes them now"
        ));
    } else {
        bail!(
            "{fault}\nThe first {good} of {size} bytes are good. --fix --yes removes the rest; make a copy first"
        );
    }
    Ok(out)
}
