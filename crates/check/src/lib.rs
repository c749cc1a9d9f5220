//! Checks and repairs the files of nodes and sentinels, for `tanist check`, `redis-check-aof` and `redis-check-rdb`.
//!
//! The type of a file is detected from its contents, or else from its name. The checks are those of the server and the
//! sentinel themselves. Each returns its findings as lines, the most important first.

#![forbid(unsafe_code)]

pub mod append_only;
mod edit;
pub mod mistakes;
pub mod redis_check_aof;
pub mod redis_check_rdb;
mod repair;
pub mod report;
mod rest;
pub mod scan;
mod statistics;
pub mod topology;

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, Error, Result};
use tanist_admin::output;
use tanist_config::ServerConfig;
use tanist_config::file::{ConfigFile, Statement};
use tanist_runtime::durable;

pub use repair::Repair;

/// The type of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Snapshot,
    AppendOnly,
    Manifest,
    State,
    Users,
    Topology,
    ClusterMap,
    Sentinel,
    Node,
}

/// Checks a file of any type. `config` has the renamed commands of an append-only file.
pub fn check_file(path: &Path, repair: Repair, config: &ServerConfig) -> Result<Vec<String>> {
    let kind = kind_of(path)?;
    let path = &std::path::absolute(path)?;
    match kind {
        Kind::Snapshot => report::snapshot(path),
        Kind::AppendOnly => append_only::check_file(path, true, repair, config),
        Kind::Manifest => append_only::check(path, repair, config),
        Kind::State => report::state(&durable::read_text(path)?),
        Kind::Users => report::users(path),
        Kind::Topology => topology::check(path),
        Kind::ClusterMap => report::cluster_map(&durable::read_text(path)?),
        Kind::Sentinel => report::sentinel(path, &durable::read_text(path)?),
        Kind::Node => report::node(path, &durable::read_text(path)?),
    }
}

/// Prints the result for one file. Returns whether it is good.
pub fn print(path: &Path, result: Result<Vec<String>>) -> Result<bool> {
    let good = result.is_ok();
    let text = match result {
        Ok(findings) => findings.join("\n"),
        Err(error) => format!("BAD: {}", readable(&error)),
    };
    output::print_result(format_args!("{}: {}", path.display(), text.replace('\n', "\n    ")))?;
    Ok(good)
}

/// Removes the headline that the programs add to errors in their logs.
fn readable(error: &Error) -> String {
    let text = format!("{error:#}");
    let lines = text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with("***"));
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns the configuration in a file, if it is a valid one of a node.
pub fn node_config(path: &Path) -> Option<ServerConfig> {
    if !path.is_file() || kind_of(path).ok()? != Kind::Node {
        return None;
    }
    let (path, text) = (std::path::absolute(path).ok()?, durable::read_text(path).ok()?);
    Some(tanist_server::check_config(&path, &text).ok()?.config)
}

fn kind_of(path: &Path) -> Result<Kind> {
    let mut file = File::open(path).context("cannot be opened")?;
    let mut head = Vec::new();
    file.by_ref().take(16).read_to_end(&mut head).context("cannot be read")?;
    Ok(match by_head(path, &head) {
        Some(kind) => kind,
        None => by_lines(path, &durable::read_text(path).context("cannot be read")?),
    })
}

fn by_head(path: &Path, head: &[u8]) -> Option<Kind> {
    let is_called = |extension: &str| path.extension().is_some_and(|e| e.eq_ignore_ascii_case(extension));
    if head.starts_with(b"*")
        || head.starts_with(b"#TS:")
        || head.starts_with(b"#TANIST-LOG:")
        || is_called("aof")
    {
        return Some(Kind::AppendOnly);
    }
    if is_called("manifest") {
        return Some(Kind::Manifest);
    }
    if tanist_aof::begins_with_snapshot(head) || is_called("rdb") {
        return Some(Kind::Snapshot);
    }
    if head.starts_with(b"tanist-state") || is_called("state") {
        return Some(Kind::State);
    }
    is_called("acl").then_some(Kind::Users)
}

fn by_lines(path: &Path, text: &[u8]) -> Kind {
    // A file that cannot be parsed is reported by the check itself.
    let file = ConfigFile::parse(text).unwrap_or_default();
    let is = |name: &'static str| move |statement: &Statement| statement.name == name;
    if topology::is_topology(&file) || path.file_name().is_some_and(|name| name == "topology.conf") {
        return Kind::Topology;
    }
    if file.statements().any(is("sentinel")) || path.file_name().is_some_and(|name| name == "sentinel.conf") {
        return Kind::Sentinel;
    }
    if file.statements().next().is_some_and(|first| first.name.parse::<tanist_types::NodeId>().is_ok()) {
        return Kind::ClusterMap;
    }
    if file.statements().next().is_some() && file.statements().all(is("file")) {
        return Kind::Manifest;
    }
    let is_conf = path.extension().is_some_and(|e| e == "conf");
    if !is_conf && file.statements().next().is_some() && file.statements().all(is("user")) {
        return Kind::Users;
    }
    Kind::Node
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_type_is_detected_from_contents_then_name() {
        let of = |name: &str, text: &[u8]| {
            let path = Path::new(name);
            by_head(path, text).unwrap_or_else(|| by_lines(path, text))
        };
        assert_eq!(of("backup", b"REDIS0011"), Kind::Snapshot);
        assert_eq!(of("dump.rdb", b""), Kind::Snapshot);
        assert_eq!(of("old.aof", b"REDIS0011"), Kind::AppendOnly);
        assert_eq!(of("copy", b"*1\r\n$4\r\nPING\r\n"), Kind::AppendOnly);
        assert_eq!(of("a.manifest", b""), Kind::Manifest);
        assert_eq!(of("copy", b"# x\nfile a seq 1 type i\n"), Kind::Manifest);
        assert_eq!(of("x", b"tanist-state 1\n"), Kind::State);
        assert_eq!(of("x.conf", b"port 1\nsentinel monitor m 127.0.0.1 1 1\n"), Kind::Sentinel);
        assert_eq!(of("sentinel.conf", b"port 26379\n"), Kind::Sentinel);
        assert_eq!(of("users", b"user default on nopass ~* &* +@all\n"), Kind::Users);
        assert_eq!(of("users.acl", b"nonsense"), Kind::Users);
        assert_eq!(of("redis.conf", b"user default on\nport 1\n"), Kind::Node);
        assert_eq!(of("redis.conf", b""), Kind::Node);
        assert_eq!(of("shop", b"sentinel a\r\nNODE a\r\n"), Kind::Topology);
        assert_eq!(of("shop.conf", b"group shop\nsentinel a\n"), Kind::Topology);
        assert_eq!(of("topology.conf", b"nodes a\n"), Kind::Topology);
        assert_eq!(of("redis.conf", b"port 1\ngroup redis\n"), Kind::Node);
    }
}
