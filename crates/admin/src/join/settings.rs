//! The users and settings that a joining node copies from the group, because any node can become the primary.

use anyhow::{Context, Result, bail};
use tanist_client::{Client, Value, fields, items, text};
use tanist_config::{Directive, Module, Mutability, ServerConfig};
use tanist_observation::{Fields, Info};
use tanist_protocol::NodeRole;
use tanist_topology::Endpoint;

use super::warn;
use crate::output::print_result;

/// Beginnings of the names of directives that describe one host or process, or that `join` sets itself.
const OWN: [&str; 33] = [
    "aclfile",
    "appenddirname",
    "appendfilename",
    "availability-zone",
    "bind",
    "cluster-",
    "compatible-info",
    "config-relative-paths",
    "daemonize",
    "dbfilename",
    "dir",
    "import-mode",
    "io-threads",
    "logfile",
    "masterauth",
    "masteruser",
    "metrics-",
    "oom-score-adj",
    "pidfile",
    "port",
    "proc-title-template",
    "protected-mode",
    "rdma-",
    "replica-announce",
    "replica-priority",
    "replicaof",
    "requirepass",
    "set-proc-title",
    "supervised",
    "syslog-",
    "tcp-backlog",
    "tls-",
    "unixsocket",
];

/// The defaults of Redis and Valkey for the files. A server with all of them has not chosen them.
const FILES_OF_BOTH: [(&str, &str); 3] =
    [("appendfsync", "everysec"), ("appendonly", "no"), ("save", "3600 1 300 100 60 10000")];
/// Further defaults of Redis, and of Valkey before version 8, that differ from ours.
const OF_REDIS: [(&str, &str); 8] = [
    ("hide-user-data-from-log", "no"),
    ("lazyfree-lazy-eviction", "no"),
    ("lazyfree-lazy-expire", "no"),
    ("lazyfree-lazy-server-del", "no"),
    ("lazyfree-lazy-user-del", "no"),
    ("lazyfree-lazy-user-flush", "no"),
    ("repl-backlog-size", "1048576"),
    ("replica-lazy-flush", "no"),
];

/// A user that exists for a moment, switched off, to check the rules of another one.
const TRIAL_USER: &[u8] = b"tanist-join-trial";

/// What a node lacks.
#[derive(Debug, Default)]
pub(super) struct Settings {
    values: Vec<(&'static str, String)>,
    /// The name and the rules of each user.
    users: Vec<Vec<Vec<u8>>>,
    /// `masteruser` and `masterauth`, if replicas log in as a user of their own.
    pub(super) replication_user: Option<(String, String)>,
    /// Differences that remain.
    pub(super) warnings: Vec<String>,
}

pub(super) fn is_shared(directive: &Directive) -> bool {
    let name = directive.name;
    let is_own = OWN.iter().any(|own| name.starts_with(own)) || name.ends_with("-cpulist");
    // The settings of the group arrive through the replication log, and `quorum::prepare` decides whether it is forming.
    directive.state.has_effect()
        && !["quorum-commit", "quorum-commit-forming"].contains(&name)
        && (!is_own || name.starts_with("tls-auth-clients"))
}

/// Returns the value of a directive under any of its names.
pub(super) fn value_of<'a>(config: &'a Fields, directive: &Directive) -> Option<&'a String> {
    [directive.name].iter().chain(directive.aliases).find_map(|name| config.get(*name))
}

/// Returns whether a value in the configuration of another program or version is probably its default, and differs from ours.
fn is_foreign_default(config: &Fields, setting @ (name, value): (&str, &str)) -> bool {
    // The directives about the files belong together: a choice of save points includes `appendonly no`.
    if FILES_OF_BOTH.contains(&setting) {
        return FILES_OF_BOTH.iter().all(|(name, value)| config.get(*name).is_some_and(|own| own == value));
    }
    let is_in = |defaults: ServerConfig| defaults.get(name).is_some_and(|default| default == value);
    is_in(ServerConfig::of_redis()) && !is_in(ServerConfig::default())
        || setting == ("activedefrag", "no")
        || OF_REDIS.contains(&setting) && !config.contains_key("dual-channel-replication-enabled")
}

/// Returns a configuration without those values.
fn without_foreign_defaults(config: &Fields) -> Fields {
    let choices = config.iter().filter(|(name, value)| !is_foreign_default(config, (name, value)));
    choices.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Returns the built-in modules whose commands a server has.
fn modules(server: &mut Client) -> Result<Vec<Module>> {
    let mut found = Vec::new();
    for module in Module::ALL {
        let entries = server.call(&["COMMAND", "INFO", module.write_command()])?;
        found.extend(items(&entries).first().filter(|entry| !items(entry).is_empty()).map(|_| module));
    }
    Ok(found)
}

impl Settings {
    /// Compares a joining node with one of the group. Fails if it cannot take that one's place.
    pub(super) fn compare(model: &mut Client, address: &Endpoint, own: &mut Client) -> Result<Settings> {
        let cannot = |what: &str| format!("cannot read the {what} of {address}");
        let mut theirs = fields(&model.request(&["CONFIG", "GET", "*"]).with_context(|| cannot("settings"))?);
        theirs.extend(
            modules(model)?.into_iter().map(|module| (module.directive().to_owned(), "yes".to_owned())),
        );
        if !model.process()?.is_this_program() {
            theirs = without_foreign_defaults(&theirs);
        }
        let mut settings = Settings::of_values(&theirs, &fields(&own.request(&["CONFIG", "GET", "*"])?))?;
        // In this order, a user that is being changed is never replaced with its earlier state.
        let present = own.request(&["ACL", "LIST"])?;
        let users = match model.request(&["ACL", "LIST"]) {
            // Redis 5 has no users.
            Err(_) if !theirs.contains_key("aclfile") => Value::Array(Vec::new()),
            users => users.with_context(|| cannot("users"))?,
        };
        for name in surplus_users(&present, &users) {
            settings.warnings.push(format!(
                "this node has the user '{name}', which the group lacks. If it must not log in, send `ACL DELUSER {name}` to \
                 this node and save its users"
            ));
        }
        for line in items(&users).iter().filter_map(Value::as_bytes) {
            let user = name_and_rules(line, &theirs);
            let Some((name, rules)) = user.split_first() else { continue };
            let line = normalized(own, rules).with_context(|| {
                format!("the rules of the user '{}' are not valid here", String::from_utf8_lossy(name))
            })?;
            let line = [b"user ", &name[..], &line].concat();
            if !items(&present).iter().any(|known| known.as_bytes() == Some(&line)) {
                settings.users.push(user);
            }
        }
        Ok(settings)
    }

    /// Leaves out everything but the users.
    pub(super) fn keep_own_values(&mut self) {
        self.values.clear();
    }

    fn of_values(theirs: &Fields, ours: &Fields) -> Result<Settings> {
        let mut settings = Settings::default();
        let defaults = ServerConfig::default();
        for (name, value) in theirs.iter() {
            if let Some(consequence) = tanist_config::consequence_of_ignoring(name, value) {
                bail!("the group has `{name} {value}`, which is not supported. {consequence}");
            }
        }
        for directive in Directive::all().iter().filter(|directive| is_shared(directive)) {
            let (Some(value), Some(own)) = (value_of(theirs, directive), value_of(ours, directive)) else {
                continue;
            };
            let name = directive.name;
            // Other servers may write the same value differently.
            let mut parsed = defaults.clone();
            let words: Vec<&str> = value.split(' ').collect();
            let is_valid = parsed.set(name, &[value]).or_else(|_| parsed.set(name, &words)).is_ok();
            if value == own || is_valid && parsed.value(directive) == *own {
                continue;
            }
            if name == "databases" && value.parse::<u32>().ok() > own.parse().ok() {
                bail!(
                    "the group has {value} databases, and this node only {own}. Add `databases {value}` to its configuration \
                     file and restart it"
                );
            }
            if *own != defaults.value(directive) {
                settings
                    .warnings
                    .push(format!("this node keeps its `{name} {own}`; the group has `{value}`"));
            } else if directive.when != Mutability::Runtime {
                settings.warnings.push(format!(
                    "the group has `{name} {value}`, which cannot be set while a node runs. Add it to the configuration file \
                     and restart the node"
                ));
            } else if defaults.check_set(&[(name, value)], true).is_err() {
                settings
                    .warnings
                    .push(format!("the group has `{name} {value}`, which Tanist does not accept"));
            } else {
                settings.values.push((name, value.clone()));
            }
        }
        // The other values arrive through the log. With `auto`, this node would begin quorum commit as the primary.
        let is = |config: &Fields, value: &str| config.get("quorum-commit").is_some_and(|own| own == value);
        if is(theirs, "no") && is(ours, "auto") {
            settings.values.push(("quorum-commit", "no".to_owned()));
        }
        let [user, password] =
            ["masteruser", "masterauth"].map(|name| value_of(theirs, Directive::find(name)?).cloned());
        settings.replication_user = user.filter(|user| !user.is_empty()).zip(password);
        Ok(settings)
    }

    /// Leaves out a limit of memory that the data of a primary exceeds, with its policy. A replica ignores that limit, but the
    /// primary would delete keys on all nodes.
    pub(super) fn keep_keys(&mut self, primary: &Info) {
        const LIMITS: [&str; 2] = ["maxmemory", "maxmemory-policy"];
        let copied =
            self.values.iter().find(|(name, _)| *name == LIMITS[0]).and_then(|(_, limit)| limit.parse().ok());
        let (limit, used) = (copied.unwrap_or(primary.max_memory), primary.used_memory);
        if limit == 0 || used <= limit && !primary.is_loading {
            return;
        }
        for (name, value) in self.values.extract_if(.., |(name, _)| LIMITS.contains(name)) {
            self.warnings.push(format!(
                "`{name} {value}` was not copied, because the data of this primary may exceed the limit: it has {used} bytes now. \
                 Set it yourself if keys may be evicted or writes refused"
            ));
        }
    }

    /// Whether the node would be left with neither snapshots nor an append-only file.
    pub(super) fn ends_persistence(&self) -> bool {
        let copies =
            |name: &str, value: &str| self.values.iter().any(|(n, v)| (*n, v.as_str()) == (name, value));
        copies("save", "") && copies("appendonly", "no")
    }

    /// Whether the node would no longer sync each write.
    pub(super) fn changes_files(&self) -> bool {
        self.values
            .iter()
            .any(|(name, _)| ["appendfsync", "appendonly", "no-appendfsync-on-rewrite"].contains(name))
    }

    /// Leaves the files of the node as they are. Some groups let only their replicas save, to spare the primary.
    pub(super) fn keep_files(&mut self) {
        self.values.retain(|(name, _)| !FILES_OF_BOTH.iter().any(|(file, _)| file == name));
        let text = "the primary stores no data, but a replica does or did, so this node keeps its files. To turn \
                    them off, set its save points to an empty text and appendonly to no, with `CONFIG SET` and `CONFIG REWRITE`";
        self.warnings.push(text.to_owned());
    }

    /// Changes the node. A value that the host cannot provide, such as a high `maxclients`, becomes a warning.
    pub(super) fn apply(&mut self, node: &mut Client) -> Result<()> {
        for (name, value) in std::mem::take(&mut self.values) {
            match node.call(&["CONFIG", "SET", name, &value])?.as_error() {
                Some(why) => self
                    .warnings
                    .push(format!("`{name} {value}` was not copied: {}", String::from_utf8_lossy(why))),
                None => self.values.push((name, value)),
            }
        }
        for user in &self.users {
            set_user(node, &user[0], &user[1..], &[])?;
        }
        Ok(())
    }

    /// Whether this user is copied.
    pub(super) fn has_user(&self, name: &str) -> bool {
        self.users.iter().any(|user| user[0] == name.as_bytes())
    }

    /// Returns the users and settings that are copied, if there are any.
    pub(super) fn summary(&self) -> Option<String> {
        let users = self.users.iter().map(|user| format!("user {}", String::from_utf8_lossy(&user[0])));
        let all: Vec<String> = users.chain(self.values.iter().map(|(name, _)| (*name).to_owned())).collect();
        (!all.is_empty()).then(|| all.join(", "))
    }

    /// Prints what was copied and what still differs.
    pub(super) fn report(&self) -> Result<()> {
        let users: Vec<_> = self.users.iter().map(|user| String::from_utf8_lossy(&user[0])).collect();
        if !users.is_empty() {
            print_result(format_args!("copied users: {}", users.join(", ")))?;
        }
        let names: Vec<&str> = self.values.iter().map(|(name, _)| *name).collect();
        if !names.is_empty() {
            print_result(format_args!("copied settings: {}", names.join(", ")))?;
        }
        self.warnings.iter().for_each(warn);
        Ok(())
    }
}

/// Whether a node has save points or an append-only file; false if it does not tell.
pub(super) fn stores_data(node: &mut Client) -> bool {
    let mut has =
        |name, is_on: fn(&str) -> bool| super::node::setting(node, name).is_ok_and(|value| is_on(&value));
    has("save", |points| !points.is_empty()) || has("appendonly", |value| value == "yes")
}

/// Returns the users that can log in according to the first reply to `ACL LIST`, and that the second one lacks.
pub(super) fn surplus_users(own: &Value, theirs: &Value) -> Vec<String> {
    let words = |list| -> Vec<Vec<String>> {
        items(list)
            .iter()
            .filter_map(text)
            .map(|line| line.split(' ').skip(1).map(Into::into).collect())
            .collect()
    };
    let theirs = words(theirs);
    let is_surplus = |user: &Vec<String>| {
        user.iter().skip(1).any(|rule| rule == "on")
            && theirs.iter().all(|other| other.first() != user.first())
    };
    words(own)
        .into_iter()
        .filter(is_surplus)
        .map(|mut user| user.remove(0))
        .filter(|name| name != "default")
        .collect()
}

/// Replaces the rules of a user with these, which are words of `ACL LIST`, and `more`.
pub(super) fn set_user(server: &mut Client, name: &[u8], rules: &[Vec<u8>], more: &[&[u8]]) -> Result<()> {
    let mut words: Vec<&[u8]> = vec![b"ACL", b"SETUSER", name, b"reset"];
    words.extend(rules.iter().map(Vec::as_slice).chain(more.iter().copied()));
    server.request(&words)?;
    Ok(())
}

/// Splits a line of `ACL LIST` from a server with these settings.
fn name_and_rules(line: &[u8], settings: &Fields) -> Vec<Vec<u8>> {
    // Before Redis 6.2, every user has all channels, and no rule says so.
    let channels = (!settings.contains_key("acl-pubsub-default")).then_some(&b"allchannels"[..]);
    line.split(|byte| *byte == b' ').skip(1).chain(channels).map(<[u8]>::to_vec).collect()
}

/// Checks rules on the node, and returns them as its `ACL LIST` would show them after a user's name.
fn normalized(node: &mut Client, rules: &[Vec<u8>]) -> Result<Vec<u8>> {
    let is_idle = node.status()?.is_some_and(|status| status.role == NodeRole::Idle);
    if !is_idle || node.setting("replicate-users")? != "yes" {
        return try_rules(node, rules);
    }
    // Without a role, the node refuses changes of replicated users.
    node.request(&["CONFIG", "SET", "replicate-users", "no"])?;
    let result = try_rules(node, rules);
    node.request(&["CONFIG", "SET", "replicate-users", "yes"])?;
    result
}

fn try_rules(node: &mut Client, rules: &[Vec<u8>]) -> Result<Vec<u8>> {
    set_user(node, TRIAL_USER, rules, &[b"off"])?;
    let list = node.request(&["ACL", "LIST"]);
    node.request(&[&b"ACL"[..], b"DELUSER", TRIAL_USER])?;
    let start = [b"user ", TRIAL_USER, b" off"].concat();
    let list = list?;
    let rest =
        items(&list).iter().find_map(|line| line.as_bytes()?.strip_prefix(&start[..])).unwrap_or_default();
    let state: &[u8] = if rules.iter().any(|rule| rule == b"on") { b" on" } else { b" off" };
    Ok([state, rest].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compare(theirs: &[(&str, &str)], ours: &[(&str, &str)]) -> Result<Settings> {
        let config = |changed: &[(&str, &str)]| -> Fields {
            let defaults = ServerConfig::default().pairs(&["*"]);
            let changed = changed.iter().map(|(name, value)| (*name, (*value).to_owned()));
            defaults.into_iter().chain(changed).map(|(name, value)| (name.to_owned(), value)).collect()
        };
        Settings::of_values(&config(theirs), &config(ours))
    }

    #[test]
    fn setting_that_cannot_be_ignored_is_refused() {
        assert!(compare(&[("tls-groups", ""), ("bitmap-default-roaring", "no")], &[]).is_ok());
        assert!(
            compare(&[("tls-groups", "X25519")], &[])
                .is_err_and(|error| error.to_string().contains("tls-groups X25519"))
        );
    }

    #[test]
    fn shared_settings_are_copied_and_those_of_a_host_are_not() {
        let theirs =
            [("appendonly", "no"), ("save", ""), ("dir", "/x"), ("port", "1"), ("quorum-commit", "yes")];
        let settings = compare(&theirs, &[]).unwrap();
        assert_eq!(settings.values, [("save", String::new()), ("appendonly", "no".into())]);
        assert_eq!(settings.warnings, [""; 0]);
    }

    #[test]
    fn choices_of_other_servers_are_copied_and_their_defaults_are_not() {
        let ours = Fields::from_iter(
            ServerConfig::default().pairs(&["*"]).into_iter().map(|(name, value)| (name.to_owned(), value)),
        );
        let copied = |marker: &str| {
            let theirs = [
                (marker, "no"),
                ("activedefrag", "no"),
                ("repl-backlog-size", "1048576"),
                ("maxmemory", "5"),
            ];
            let theirs = Fields::from_iter(theirs.map(|(name, value)| (name.to_owned(), value.to_owned())));
            let theirs = without_foreign_defaults(&theirs);
            let mut names =
                Vec::from_iter(Settings::of_values(&theirs, &ours).unwrap().values.iter().map(|it| it.0));
            names.sort_unstable();
            names.join(" ")
        };
        assert_eq!(copied("crash-memcheck-enabled"), "maxmemory");
        assert_eq!(copied("dual-channel-replication-enabled"), "maxmemory repl-backlog-size");
        assert_eq!([copied("quorum-commit"), copied("replicate-users")], ["maxmemory"; 2]);
        assert_eq!(
            compare(&[("quorum-commit", "no")], &[]).unwrap().values,
            [("quorum-commit", "no".into())]
        );
    }

    #[test]
    fn snapshots_can_stay_on_beside_a_primary_that_stores_nothing() {
        assert!(!compare(&[("save", ""), ("appendonly", "yes")], &[]).unwrap().ends_persistence());
        let mut settings = compare(&[("save", ""), ("appendonly", "no"), ("maxmemory", "5")], &[]).unwrap();
        assert!(settings.ends_persistence());
        settings.keep_files();
        assert_eq!((settings.values, settings.warnings.len()), (vec![("maxmemory", "5".into())], 1));
    }

    #[test]
    fn limit_that_would_evict_keys_of_the_primary_is_not_copied() {
        let (limit, policy) = (("maxmemory", "100"), ("maxmemory-policy", "allkeys-lru"));
        for (own, used_memory, is_loading, copied) in
            [(None, 100, false, 2), (None, 101, false, 0), (None, 0, true, 0), (Some(limit), 101, false, 0)]
        {
            let mut settings = compare(&[limit, policy], own.as_slice()).unwrap();
            let differences = settings.values.len();
            let max_memory = own.map_or(0, |(_, limit)| limit.parse().unwrap());
            settings.keep_keys(&Info { used_memory, is_loading, max_memory, ..Info::default() });
            assert_eq!(
                (settings.values.len(), settings.warnings.len()),
                (copied, differences - copied),
                "{own:?} {used_memory}"
            );
        }
    }

    #[test]
    fn remaining_differences_are_reported() {
        let settings = compare(&[("maxmemory", "5"), ("rdbchecksum", "no")], &[("maxmemory", "7")]).unwrap();
        assert!(settings.values.is_empty());
        assert!(
            settings.warnings[0].contains("`rdbchecksum no`")
                && settings.warnings[1].contains("keeps its `maxmemory 7`")
        );
        assert!(compare(&[("databases", "32")], &[]).unwrap_err().to_string().contains("Add `databases 32`"));
    }

    #[test]
    fn users_that_the_group_lacks_are_found() {
        let list = |lines: &[&str]| {
            Value::Array(lines.iter().map(|line| Value::Bulk(line.as_bytes().to_vec())).collect())
        };
        let own = list(&["user app on", "user default on", "user locked off", "user old on #1"]);
        assert_eq!(surplus_users(&own, &list(&["user app on ~*"])), ["old"]);
    }

    #[test]
    fn every_directive_of_a_host_exists() {
        for own in OWN {
            assert!(Directive::all().iter().any(|directive| directive.name.starts_with(own)), "{own}");
        }
    }

    #[test]
    fn users_of_redis_6_0_keep_their_channels() {
        let words = |settings: &Fields| name_and_rules(b"user app on ~* +@all", settings).join(&b' ');
        assert_eq!(words(&Fields::new()), b"app on ~* +@all allchannels");
        assert_eq!(
            words(&[("acl-pubsub-default".into(), "resetchannels".into())].into()),
            b"app on ~* +@all"
        );
    }
}
