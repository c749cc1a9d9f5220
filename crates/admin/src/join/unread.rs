//! Edits of the node's configuration file that the running node has not read. Saving its configuration would erase them.

use std::time::{Duration, SystemTime};

use anyhow::{Result, bail};
use tanist_config::file::ConfigFile;
use tanist_config::{Directive, ServerConfig};

use super::settings::{is_shared, value_of};
use crate::client::{Client, Fields, Lookup, Value, fields, items};

/// Fails if the file has changed since the start of the node, and has settings or users that the node lacks.
pub(super) fn require_none(node: &mut Client) -> Result<()> {
    let info = node.info("server")?;
    let path = info.text("config_file");
    // The uptime has whole seconds, and a script can edit the file within one.
    let started = SystemTime::now() - Duration::from_secs(info.number("uptime_in_seconds") as u64 + 1);
    let is_newer = std::fs::metadata(path).and_then(|file| file.modified()).is_ok_and(|time| time > started);
    let Some(text) = is_newer.then(|| std::fs::read(path).ok()).flatten() else { return Ok(()) };
    let users = node.request(&["ACL", "USERS"])?;
    let users: Vec<&[u8]> = items(&users).iter().filter_map(Value::as_bytes).collect();
    let unread = unread(&text, &fields(&node.request(&["CONFIG", "GET", "*"])?), &users);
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
fn unread(text: &[u8], running: &Fields, users: &[&[u8]]) -> Vec<String> {
    let (defaults, mut config, mut unread) = (ServerConfig::default(), ServerConfig::default(), Vec::new());
    for line in ConfigFile::parse(text).iter().flat_map(ConfigFile::statements) {
        let args = line.text_args();
        match args.first().filter(|_| line.name == "user") {
            Some(name) if !users.contains(&name.as_bytes()) => unread.push(format!("user {name}")),
            Some(_) => {}
            None => _ = config.set(&line.name, &args.iter().map(String::as_str).collect::<Vec<_>>()),
        }
    }
    let is_unread = |directive: &&Directive| {
        let default = defaults.value(directive);
        is_shared(directive)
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
        let text = b"APPENDONLY yes\nmaxmemory 1mb\nappendfsync everysec\nuser app on\nuser default on\n";
        let running = [("appendonly", "no"), ("maxmemory", "7"), ("appendfsync", "always")];
        let running = running.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        assert_eq!(unread(text, &running, &[b"default"]), ["user app", "appendonly"]);
    }
}
