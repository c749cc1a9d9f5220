//! Checks a topology file: its own lines, the directives in it, and whether the group can fail over.

use std::path::Path;

use anyhow::{Context, Result};
use tanist_admin::environment::read_topology;
use tanist_config::file::ConfigFile;

use crate::configuration::mistakes::check_each;

/// Whether a file has lines that only a topology file can have. `sentinel` also begins those of a sentinel's configuration.
pub(super) fn is_topology(file: &ConfigFile) -> bool {
    let has = |names: &[&str]| file.statements().any(|line| names.contains(&line.name.as_str()));
    let has_only = |names: &[&str]| file.statements().all(|line| names.contains(&line.name.as_str()));
    has(&["node", "node-directive", "sentinel-directive", "member-directive"])
        || has(&["group"]) && has_only(&["group", "sentinel"])
}

/// Returns the findings, the most important first.
pub(super) fn check(path: &Path) -> Result<Vec<String>> {
    let topology = read_topology(path)?;
    let (nodes, sentinels) = (topology.nodes.len(), topology.sentinels.len());
    let counted = |n: usize, noun: &str| format!("{n} {noun}{}", if n == 1 { "" } else { "s" });
    let members = format!("{} and {}", counted(nodes, "node"), counted(sentinels, "sentinel"));
    let mut out = vec![format!("topology of the group \"{}\", {members}, good", topology.name)];
    check_each(&topology.directives, &topology.name, |line, place| {
        // Included files are on the members' hosts.
        let warnings = line.check(&mut |_| Ok(Vec::new())).context(place.to_owned())?;
        out.extend(warnings.iter().map(|why| format!("warning: {place}: {why}")));
        Ok(())
    })?;
    if nodes == 1 {
        out.push("warning: no replica can take over; add a line 'node HOST'".to_owned());
    } else if sentinels < 3 {
        out.push(
            "warning: a failover needs a majority of the sentinels; use three on different hosts".to_owned(),
        );
    }
    Ok(out)
}
