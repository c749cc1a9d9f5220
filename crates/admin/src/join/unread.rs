//! Edits of the node's configuration file that the running node has not read. Saving its configuration would erase them.

use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Result, bail};
use tanist_config::{Directive, Loaded, ServerConfig};
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::durable;

use super::settings::{is_shared, value_of};
use crate::client::{Client, Fields, Lookup, Value, fields, items};

/// Beginnings of the names of directives that describe one host, but that neither `join` nor the service sets.
const OF_HOST: [&str; 5] = ["aclfile", "metrics-", "replica-priority", "syslog-", "unixsocket"];

/// Fails if the file has changed since the start of the node, and has settings or users that the node lacks.
pub(super) fn require_none(node: &mut Client) -> Result<()> {
    let info = node.info("server")?;
    let path = info.text("config_file");
    // The uptime has whole seconds, and a script can edit the file within one.
    let started = SystemTime::now() - Duration::from_secs(info.number("uptime_in_seconds") as u64 + 1);
    let is_newer = std::fs::metadata(path).and_then(|file| file.modified()).is_ok_and(|time| time > started);
    let Some(text) = is_newer.then(|| durable::read_text(Path::new(path)).ok()).flatten() else {
        return Ok(());
    };
    let base = ConfigDir::of(Some(Path::new(path)), &text);
    // Saving keeps the lines that are not valid.
    let Ok(file) = Loaded::read(&text, &mut |pattern| base.include(pattern)) else { return Ok(()) };
    let users = node.request(&["ACL", "USERS"])?;
    let users: Vec<&[u8]> = items(&users).iter().filter_map(Value::as_bytes).collect();
    let unread = unread(&file.config, &fields(&node.request(&["CONFIG", "GET", "*"])?), &users);
    if !unread.is_empty() {
        bail!(
            "{path} has lines that the running node has not read: {}. Restart the node to apply them, or send it CONFIG \
             REWRITE to remove them",
            unread.join(", ")
        );
    }
    Ok(())
}

/// Returns the directives that the file changes while the node has their defaults, and the users that the node lacks. Another
/// value may come from `CONFIG SET`.
fn unread(config: &ServerConfig, running: &Fields, users: &[&[u8]]) -> Vec<String> {
    let defaults = ServerConfig::default();
    let names = config.lists.users.iter().filter_map(|user| user.args.first());
    let missing = names.filter(|name| !users.contains(&&name[..]));
    let mut unread: Vec<String> =
        missing.map(|name| format!("user {}", String::from_utf8_lossy(name))).collect();
    let is_unread = |directive: &&Directive| {
        let default = defaults.value(directive);
        (is_shared(directive) || OF_HOST.iter().any(|name| directive.name.starts_with(name)))
            && config.value(directive) != default
            && value_of(running, directive) == Some(&default)
    };
    unread.extend(Directive::all().iter().filter(is_unread).map(|directive| directive.name.to_owned()));
    unread
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lines_without_any_effect_on_the_node_are_unread() {
        let text = b"APPENDONLY yes\nmaxmemory 1mb\nappendfsync everysec\nuser app on\nuser default on\n\
            save 3600 1\nsave 300 100\nsave 60 10000\n";
        let file = Loaded::read(text, &mut |_| Ok(Vec::new())).unwrap().config;
        let save = ("save", "3600 1 300 100 60 10000");
        let running = [("appendonly", "no"), ("maxmemory", "7"), ("appendfsync", "always"), save];
        let running = running.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        assert_eq!(unread(&file, &running, &[b"default"]), ["user app", "appendonly"]);
    }
}
