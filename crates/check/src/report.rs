//! Checks single files and describes their contents.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;

use anyhow::{Context, Error, Result, bail};
use tanist_replication::{DurableRole, decode_state};
use tanist_server::Census;

/// Checks a node's configuration.
pub fn node(path: &Path, text: &[u8]) -> Result<Vec<String>> {
    let loaded = tanist_server::check_config(path, text).map_err(Error::msg)?;
    let mut out = vec![format!("configuration, {} directives set, good", loaded.seen.len())];
    out.extend(loaded.warnings.iter().map(|warning| format!("warning: {warning}")));
    // These are warnings, because a command line or a supervisor may provide what is missing.
    let config = &loaded.config;
    if let Some(name) = tanist_advice::deployment::missing_for_tls(config) {
        out.push(format!("warning: with 'tls-port', the node does not start without '{name}'"));
    }
    let log = Path::new(&config.dir).join(&config.logfile);
    if !config.logfile.is_empty() && log.parent().is_some_and(|dir| matches!(dir.try_exists(), Ok(false))) {
        out.push("warning: the node does not start while the directory of 'logfile' is missing".to_owned());
    }
    Ok(out)
}

/// Checks a sentinel's configuration.
pub fn sentinel(path: &Path, text: &[u8]) -> Result<Vec<String>> {
    let config = tanist_sentinel::check_config(path, text).map_err(Error::msg)?;
    let mut out =
        vec![format!("sentinel configuration, {} lines, good", text.split(|b| *b == b'\n').count() - 1)];
    let ineffective = config.without_effect();
    out.extend(
        ineffective.map(|name| format!("warning: '{name}' is accepted but has no effect on a sentinel")),
    );
    Ok(out)
}

/// Nodes and sentinels have different commands, so the file only needs to be valid for one of them.
pub(crate) fn users(path: &Path) -> Result<Vec<String>> {
    let Err(of_nodes) = tanist_server::check_users(path) else {
        return Ok(vec!["ACL file, good".to_owned()]);
    };
    match tanist_sentinel::check_users(path) {
        Ok(()) => Ok(vec![format!("ACL file, good for sentinels only. On a node it fails:\n{of_nodes}")]),
        Err(_) => bail!(of_nodes),
    }
}

pub(crate) fn cluster_map(text: &[u8]) -> Result<Vec<String>> {
    Ok(vec![format!("cluster-config-file with {} nodes, good", tanist_cluster::count_nodes(text)?)])
}

/// Checks a state file.
pub fn state(bytes: &[u8]) -> Result<Vec<String>> {
    let state = decode_state(bytes)?;
    let role = match &state.role {
        DurableRole::Primary => "primary".to_owned(),
        DurableRole::Replica(primary) => format!("replica of {primary}"),
        DurableRole::Idle => "idle until a role is assigned".to_owned(),
    };
    Ok(vec![
        format!("state file, good: {role}"),
        format!("node {}, started {} times", state.node, state.process.boot.0),
        format!(
            "epoch promised {}, accepted {}; log end {}",
            state.vote.promised.epoch, state.vote.accepted, state.log.end
        ),
    ])
}

/// Checks a snapshot, and counts its keys.
pub fn snapshot(path: &Path) -> Result<Vec<String>> {
    let file = File::open(path).context("cannot be opened")?;
    let size = file.metadata()?.len();
    let census = tanist_server::check_snapshot(file).map_err(Error::msg)?;
    let mut out = contents(&census);
    if census.bytes < size {
        out.push(format!("warning: {} bytes after the end are ignored", size - census.bytes));
    }
    Ok(out)
}

pub(crate) fn contents(census: &Census) -> Vec<String> {
    let version = census.version.map_or(0, |version| version.number());
    let mut out = vec![format!("snapshot, of RDB version {version}, complete")];
    if census.version.is_some_and(|version| version.is_newer()) {
        out.push("warning: this version is unknown, but all types in the file are known".to_owned());
    }
    for (db, keys) in &census.databases {
        out.push(format!(
            "db {}: {} keys, {} with an expiry ({})",
            db.0,
            keys.keys(),
            keys.expiring,
            list(&keys.types)
        ));
    }
    if census.databases.is_empty() {
        out.push("no keys".to_owned());
    }
    if census.empty > 0 {
        out.push(format!("warning: {} empty keys are skipped", census.empty));
    }
    if census.libraries > 0 {
        out.push(format!("function libraries: {}", census.libraries));
    }
    if let Some((id, position)) = &census.log {
        out.push(format!("replication id {id}, offset {position}"));
    }
    out
}

fn list(types: &BTreeMap<&'static str, u64>) -> String {
    types.iter().map(|(name, n)| format!("{name} {n}")).collect::<Vec<_>>().join(", ")
}
