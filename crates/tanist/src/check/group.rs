//! Checks all files of a group that `tanist up` would start with.

use std::path::Path;

use anyhow::{Context, Result, bail};
use tanist_check::{Repair, append_only, print, report};
use tanist_local::group::{Layout, Member};
use tanist_local::process::Program;
use tanist_runtime::durable;
use tanist_topology::Kind;

use crate::up::restart;

/// Prints the result for each file of each member.
pub(super) fn check(dir: &Path, repair: Repair) -> Result<Vec<String>> {
    if repair == Repair::AcceptEdit {
        bail!("--accept-edit needs the directory of the append-only file that was edited");
    }
    let layout = Layout::load(dir)?;
    let mut bad = 0;
    for member in &layout.members {
        for (path, result) in check_files(&layout, member, repair) {
            bad += usize::from(!print(&path, result)?);
        }
    }
    if bad > 0 {
        bail!("{bad} of the group's files {} bad", if bad == 1 { "is" } else { "are" });
    }
    let (nodes, sentinels) = (layout.nodes().count(), layout.sentinels().count());
    Ok(vec![format!("group \"{}\", {nodes} nodes and {sentinels} sentinels, good", layout.name)])
}

/// A file and the lines that describe it, or its fault.
type CheckedFile = (std::path::PathBuf, Result<Vec<String>>);

fn check_files(layout: &Layout, member: &Member, repair: Repair) -> Vec<CheckedFile> {
    let conf = layout.conf(member);
    if *layout.program(member.kind) != Program::Own {
        let result = durable::read_text(&conf).context("cannot be read");
        return vec![(
            conf,
            result.map(|_| vec!["configuration of another program, not checked".to_owned()]),
        )];
    }
    // The configuration that `tanist up` would write before it starts the member, with relative paths.
    let text = restart::next(layout, member, "");
    if member.kind == Kind::Sentinel {
        let result = text.and_then(|text| report::sentinel(&conf, &text));
        return vec![(conf, result)];
    }
    let loaded = text.as_ref().ok().and_then(|text| tanist_server::check_config(&conf, text).ok());
    let mut checked = vec![(conf.clone(), text.and_then(|text| report::node(&conf, &text)))];
    let Some(loaded) = loaded else { return checked };
    let existing_file = |name: &str| {
        let dir = tanist_text::lossless::path(&loaded.config.dir);
        Some(dir.join(tanist_text::lossless::path(name)).components().collect())
            .filter(|p: &std::path::PathBuf| p.exists())
    };
    if let Some(path) = existing_file(&format!("tanist-{}.state", member.port)) {
        let result =
            durable::read_text(&path).context("cannot be read").and_then(|text| report::state(&text));
        checked.push((path, result));
    }
    if let Some(path) = existing_file(&loaded.config.dbfilename) {
        let result = report::snapshot(&path);
        checked.push((path, result));
    }
    let manifest = tanist_aof::manifest_name(&loaded.config.appendfilename);
    if loaded.config.appendonly
        && let Some(path) = existing_file(&format!("{}/{manifest}", loaded.config.appenddirname))
    {
        let result = append_only::check(&path, repair, &loaded.config);
        checked.push((path, result));
    }
    checked
}
