//! Checks append-only files: all files of a manifest, or a single one.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, bail};
use tanist_aof::{Fault, Manifest};
use tanist_config::ServerConfig;
use tanist_text::lossless;

use crate::repair::{self, Removed, Repair};
use crate::rest::{Cause, Rest};
use crate::{edit, print, report, scan};

/// Returns the manifest in a directory, if there is one.
pub fn find_manifest(dir: &Path) -> Result<Option<PathBuf>> {
    let mut found = None;
    for entry in fs::read_dir(dir).context("cannot be read")? {
        let path = entry?.path();
        if is_manifest(&path) {
            if found.is_some() {
                bail!("contains several manifests; name the one to check");
            }
            found = Some(path);
        }
    }
    Ok(found)
}

/// Whether a file has the name of a manifest, and not that of an interrupted write.
pub(crate) fn is_manifest(path: &Path) -> bool {
    path.extension().is_some_and(|e| e == "manifest")
        && !path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"temp-"))
}

/// Checks a manifest and prints the result for each of its files.
pub fn check(path: &Path, repair: Repair, config: &ServerConfig) -> Result<Vec<String>> {
    let manifest = Manifest::parse(&fs::read(path).context("cannot be read")?)?;
    let files: Vec<_> = manifest.files().map(|f| path.with_file_name(lossless::path(&f.name))).collect();
    if let (Repair::AcceptEdit, Some(file)) = (repair, files.last()) {
        let accepted = edit::accept(file, config)?;
        return Ok([check(path, Repair::Done, config)?, accepted].concat());
    }
    // A missing file is reported when it is checked.
    let sizes: Vec<_> =
        files.iter().map(|file| fs::metadata(file).map_or(u64::MAX, |file| file.len())).collect();
    let last = manifest.last_appended(&sizes);
    let mut bad = 0;
    for (i, file) in files.iter().enumerate() {
        bad += usize::from(!print(file, check_file(file, i >= last, repair, config))?);
    }
    if bad > 0 {
        bail!("{bad} of its files {} bad", if bad == 1 { "is" } else { "are" });
    }
    manifest.check_base(sizes.first().copied().unwrap_or(0))?;
    Ok(vec![format!("manifest, {} files, good", files.len())])
}

/// Checks a file with a snapshot, commands or both. Only the last file of a manifest with entries may be incomplete.
pub(crate) fn check_file(
    path: &Path,
    is_last: bool,
    repair: Repair,
    config: &ServerConfig,
) -> Result<Vec<String>> {
    if repair == Repair::AcceptEdit {
        return accept_edit(path, is_last, config);
    }
    let mut file = File::open(path).context("cannot be opened")?;
    repair::require_bytes_as_written(&mut file)?;
    let size = file.metadata()?.len();
    if tanist_aof::is_emptied(&path.to_string_lossy(), size) {
        bail!("is empty, so the data from before the last rewrite is missing");
    }
    let (mut out, mut start) = (Vec::new(), 0);
    if scan::begins_with_snapshot(&mut file)? {
        let census = tanist_server::check_snapshot(&mut file).map_err(Error::msg)?;
        out = report::contents(&census);
        start = census.bytes;
        if start == size {
            return Ok(out);
        }
    }
    let mut check = scan::CommandCheck::new(config);
    let scanned = scan::scan(&mut file, start, |item| check.visit(item))?;
    out.push(format!(
        "{} commands{}",
        check.commands(),
        if scanned.fault.is_none() { ", complete" } else { "" }
    ));
    // A file can be repaired also with a command that only the node's configuration explains.
    match (scanned.fault, repair) {
        (Some(fault), _) if !fault.is_incomplete_end() => {}
        (Some(_), Repair::Ask | Repair::Yes) | (_, Repair::Done) => {
            let warning = |unknown| {
                format!(
                    "warning: {unknown}\nA node loads it only if 'rename-command' gives a command that name"
                )
            };
            out.extend(check.finish_for_repair()?.map(warning));
        }
        _ => check.finish()?,
    }
    let Some(fault) = scanned.fault else { return Ok(out) };
    if fault.fault == Fault::ShortenedBase {
        bail!(
            "{fault}\nIf this is the last copy, cut it at that offset, and name this file to --accept-edit"
        );
    }
    let (good, rest) = (scanned.whole, size.saturating_sub(scanned.whole));
    let is_incomplete = fault.is_incomplete_end();
    let examined = Rest::read(&mut file, good, fault)?;
    let loss = examined.loss();
    match examined.cause {
        Cause::Edit if repair.accepts_edit(path) => return accept_edit(path, is_last, config),
        Cause::Edit => bail!(
            "at offset {good}: the file was edited by hand\n--accept-edit keeps the edit and all later writes, which then run \
             against the edited data"
        ),
        Cause::Mistake(mistake) => bail!("the file was edited by hand, and nothing was changed\n{mistake}"),
        Cause::Other => {}
    }
    let if_edited = match fault.fault {
        Fault::BadChecksum | Fault::IncompleteWrite => {
            "\nIf you have edited the file, use --accept-edit instead"
        }
        _ => "",
    };
    if !is_last {
        bail!(
            "{fault}\nThe first {good} of {size} bytes are good. Only the end of the last file can be removed{if_edited}"
        );
    }
    if repair.permits(path, rest, size, &loss, is_incomplete) {
        repair::cut(path, good, Removed::at(Some(fault)))?;
        out.push(format!("removed the last {rest} bytes{loss} ({fault})"));
    } else if is_incomplete {
        out.push(format!(
            "warning: {fault}. A server removes the last {rest} bytes{loss} when it starts, unless 'aof-load-truncated' is \
             'no'; --fix removes them now{if_edited}"
        ));
    } else {
        bail!(
            "{fault}\nThe first {good} of {size} bytes are good. --fix --yes removes the rest{loss}; make a copy first{if_edited}"
        );
    }
    Ok(out)
}

/// Accepts the edit of a file, and checks the result.
fn accept_edit(path: &Path, is_last: bool, config: &ServerConfig) -> Result<Vec<String>> {
    let accepted = edit::accept(path, config)?;
    Ok([check_file(path, is_last, Repair::Done, config)?, accepted].concat())
}
