//! Edits of the node's configuration file and ACL file that the running node has not read. Saving them would erase the edits.

use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::{Result, bail};
use tanist_client::{Client, Value, fields, items};
use tanist_config::{Directive, Loaded, ServerConfig};
use tanist_observation::Fields;
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::durable;

use super::node::binds_only_loopback;
use super::settings::{is_shared, value_of};

/// Beginnings of the names of directives that describe one host, but that neither `join` nor the service sets.
const OF_HOST: [&str; 5] = ["aclfile", "metrics-", "replica-priority", "syslog-", "unixsocket"];

/// Fails if a file has changed since the start of the node, and has settings or users that the node lacks.
pub(super) fn require_none(node: &mut Client) -> Result<()> {
    let info = node.process()?;
    // The uptime has whole seconds, and a script can edit the file within one.
    let started = SystemTime::now() - Duration::from_secs(info.uptime_seconds + 1);
    let read_if_newer = |path: &str| {
        let modified = std::fs::metadata(path).and_then(|file| file.modified()).ok()?;
        (modified > started).then(|| durable::read_text(Path::new(path)).ok())?
    };
    let running = fields(&node.request(&["CONFIG", "GET", "*"])?);
    let users = node.request(&["ACL", "USERS"])?;
    let users: Vec<&[u8]> = items(&users).iter().filter_map(Value::as_bytes).collect();
    if let Some(acl_path) = running.get("aclfile")
        && let unknown = unknown_users(&read_if_newer(acl_path).unwrap_or_default(), &users)
        && !unknown.is_empty()
    {
        bail!(
            "{acl_path} has users that the running node lacks: {}. Send it ACL LOAD to apply the file, or ACL SAVE to \
             remove them",
            unknown.join(", ")
        );
    }
    let Some((path, text)) = info.config_file.as_ref().and_then(|path| Some((path, read_if_newer(path)?)))
    else {
        return Ok(());
    };
    let base = ConfigDir::of(Some(Path::new(path)), &text);
    // Saving keeps the lines that are not valid.
    let Ok(file) = Loaded::read(&text, &mut |pattern| base.include(pattern)) else { return Ok(()) };
    let mut unread = unread(&file.config, &running, &users);
    unread.extend(
        running.get("dir").filter(|dir| is_other_directory(&file.config, dir)).map(|_| "dir".to_owned()),
    );
    if !unread.is_empty() {
        bail!(
            "{path} has lines that the running node has not read: {}. Restart the node to apply them, or send it CONFIG \
             REWRITE to remove them",
            unread.join(", ")
        );
    }
    Ok(())
}

/// Returns the names in an ACL file that are not among `users`.
fn unknown_users(file: &[u8], users: &[&[u8]]) -> Vec<String> {
    let text = String::from_utf8_lossy(file);
    let names = text.lines().filter_map(|line| line.trim().strip_prefix("user ")?.split_whitespace().next());
    // The name may be quoted or not be UTF-8, and then differs from the one that the node reports.
    let is_plain = |name: &&str| !name.contains(['"', '\'', char::REPLACEMENT_CHARACTER]);
    names.filter(is_plain).filter(|name| !users.contains(&name.as_bytes())).map(str::to_owned).collect()
}

/// Returns whether the file names a directory that is not `running`. A relative path cannot be compared.
fn is_other_directory(config: &ServerConfig, running: &str) -> bool {
    let dir = config.get("dir").unwrap_or_default();
    let resolve = |path: &str| std::fs::canonicalize(path).unwrap_or_else(|_| path.into());
    Path::new(&dir).is_absolute() && !running.is_empty() && resolve(&dir) != resolve(running)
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
    // A node that listens only on loopback addresses would be opened to all interfaces.
    let named = config.get("bind").filter(|bind| Some(bind) != defaults.get("bind").as_ref());
    if running.get("bind").is_some_and(|bind| binds_only_loopback(bind))
        && named.is_some_and(|bind| !binds_only_loopback(&bind))
    {
        unread.push("bind".to_owned());
    }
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
        assert_eq!(unread(&file, &running, &[b"default"]), ["user app", "appendfsync"]);
    }

    #[test]
    fn address_that_the_node_does_not_listen_on_yet_is_unread() {
        let file = Loaded::read(b"bind 10.0.0.1 127.0.0.1", &mut |_| Ok(Vec::new())).unwrap().config;
        let with = |bind: &str| unread(&file, &[("bind".to_owned(), bind.to_owned())].into(), &[]);
        assert_eq!([with("127.0.0.1 -::1"), with("10.0.0.1 127.0.0.1")], [vec!["bind"], vec![]]);
    }

    #[test]
    fn users_of_the_acl_file_that_the_node_lacks_are_unknown() {
        let file = b"user default on nopass\r\n  user  app on\r\n# user old\r\n";
        assert_eq!(unknown_users(file, &[b"default"]), ["app"]);
    }

    #[test]
    fn directory_differs_only_by_its_absolute_path() {
        let is_other = |line: &str| {
            let file = Loaded::read(line.as_bytes(), &mut |_| Ok(Vec::new())).unwrap().config;
            is_other_directory(&file, "/usr")
        };
        assert_eq!(
            ["dir /srv/new", "dir /usr/bin/..", "dir ./data", ""].map(is_other),
            [true, false, false, false]
        );
    }
}
