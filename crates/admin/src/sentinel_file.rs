//! The configuration file of this host's sentinel. It has the settings that no command reads or changes, such as the port.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context, Result, anyhow, bail};
use tanist_client::Login;
use tanist_config::ServerConfig;
use tanist_config::file::{ConfigFile, Statement};
use tanist_observation::{Listing, Monitored};
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::durable;
use tanist_sentinel_core::Config;
use tanist_text::lossless;
use tanist_topology::hosts::is_loopback;
use tanist_topology::{Endpoint, Kind};

/// The file of the Debian package and the release archive.
pub(crate) const PATH: &str = "/etc/tanist/sentinel.conf";
/// The files of the packages of Valkey and Redis.
const FORMER_PATHS: [&str; 3] =
    ["/etc/valkey/sentinel.conf", "/etc/redis/sentinel.conf", "/etc/redis-sentinel.conf"];
/// Directives of a sentinel's process that its clients depend on.
const FOR_CLIENTS: [&str; 10] = [
    "client-query-buffer-limit",
    "maxclients",
    "port",
    "tcp-keepalive",
    "timeout",
    "tls-auth-clients",
    "tls-auth-clients-user",
    "tls-port",
    "tls-protocols",
    "unixsocket",
];

/// Whether a group is the example in the packages, which monitors the node beside the sentinel.
pub(crate) fn is_example(group: &Monitored) -> bool {
    is_loopback(&group.primary.address.host)
}

pub(crate) struct SentinelFile {
    text: Vec<u8>,
    pub(crate) config: ServerConfig,
}

/// A change of the file.
pub(crate) enum Change {
    /// Gives a directive this value.
    Set(&'static str, String),
    /// Removes the id, so that the sentinel generates one at its start.
    NewId,
}

/// Returns the directive with the port to which this command connects.
pub(crate) fn port_directive() -> &'static str {
    if tanist_client::tls().is_some() { "tls-port" } else { "port" }
}

impl SentinelFile {
    /// Returns `None` if there is no such file, or this user may not read it.
    pub(crate) fn read() -> Result<Option<SentinelFile>> {
        match durable::read_text(Path::new(PATH)) {
            Err(e) if matches!(e.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => Ok(None),
            text => SentinelFile::parse(text.context(PATH)?).map(Some),
        }
    }

    fn parse(text: Vec<u8>) -> Result<SentinelFile> {
        let base = ConfigDir::of(Some(Path::new(PATH)), &text);
        let config = Config::parse_with(&lossless::text(&text), "", &mut |pattern| base.include(pattern))
            .map_err(|bad| anyhow!("{}", bad.of(PATH)))?;
        Ok(SentinelFile { config: config.server().clone(), text })
    }

    /// Returns the address at which this host reaches its sentinel.
    pub(crate) fn address(&self) -> Result<Endpoint> {
        let config = &self.config;
        let port = match tanist_client::tls() {
            Some(_) if config.tls_port == 0 || !config.tls_replication => {
                bail!(
                    "the sentinel would not use TLS. Add tls-port, `tls-replication yes` and the certificates to {PATH}"
                )
            }
            Some(_) => config.tls_port,
            None if config.port == 0 => bail!("{PATH} has `port 0`; add --tls and the certificates"),
            None => config.port,
        };
        let bound = || config.bind.iter().map(|address| address.trim_start_matches('-'));
        let has_loopback = bound().any(|address| ["*", "0.0.0.0", "127.0.0.1"].contains(&address));
        let first = bound().next().filter(|_| !has_loopback).unwrap_or("127.0.0.1");
        Ok(Endpoint::new(if ["::*", "::"].contains(&first) { "::1" } else { first }, port))
    }

    /// Returns the words after `sentinel` of each line that has this option.
    fn lines(&self, option: &str) -> Vec<Vec<String>> {
        let file = ConfigFile::parse(&self.text).unwrap_or_default();
        file.statements().filter(|line| is_option(line, option)).map(Statement::text_args).collect()
    }

    /// Returns the id that the sentinel has stored.
    pub(crate) fn id(&self) -> Option<String> {
        self.lines("myid").pop()?.pop()
    }

    /// Whether the sentinel logs in to the nodes of this group as a named user.
    pub(crate) fn has_node_user(&self, group: &str) -> bool {
        self.lines("auth-user").iter().any(|words| words.get(1).is_some_and(|name| name == group))
    }

    /// Returns the groups as the sentinel would describe them after its start.
    pub(crate) fn groups(&self) -> Vec<Monitored> {
        let describe = |words: Vec<String>| -> Option<Monitored> {
            let [_, name, ip, port, quorum] = <[String; 5]>::try_from(words).ok()?;
            let of_group =
                |option| self.lines(option).into_iter().filter(|words| words.get(1) == Some(&name));
            let address = Endpoint::new(&ip, port.parse().ok()?);
            Some(Monitored {
                epoch: of_group("config-epoch")
                    .flatten()
                    .last()
                    .and_then(|epoch| epoch.parse().ok())
                    .unwrap_or(0),
                replicas: of_group("known-replica").chain(of_group("known-slave")).count(),
                other_sentinels: of_group("known-sentinel").count(),
                quorum: quorum.parse().ok()?,
                primary: Listing { address, ..Listing::default() },
                name,
                ..Monitored::default()
            })
        };
        self.lines("monitor").into_iter().filter_map(describe).filter(|group| !is_example(group)).collect()
    }

    fn remove_id(&mut self) -> Result<()> {
        let file = ConfigFile::parse(&self.text)?;
        let is_id = |number| file.statements().any(|line| line.line == number && is_option(line, "myid"));
        let lines = self.text.split_inclusive(|byte| *byte == b'\n').zip(1..);
        self.text = lines.filter(|(_, number)| !is_id(*number)).flat_map(|(line, _)| line).copied().collect();
        Ok(())
    }

    /// Gives a directive this value: in the line that has set it, or else in a new last line.
    fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let line = format!("{name} {value}");
        let file = ConfigFile::parse(&self.text)?;
        if let Some(old) = file.statements().filter(|statement| statement.name == name).last() {
            let mut lines: Vec<&[u8]> = self.text.split(|byte| *byte == b'\n').collect();
            lines[old.line - 1] = line.as_bytes();
            *self = SentinelFile::parse(lines.join(&b'\n'))?;
        }
        if self.config.get(name).as_deref() != Some(value) {
            let separator = if self.text.ends_with(b"\n") { "" } else { "\n" };
            *self = SentinelFile::parse([&self.text, format!("{separator}{line}\n").as_bytes()].concat())?;
        }
        Ok(())
    }

    /// Changes directives in the file. The sentinel must not run, because it would overwrite them.
    pub(crate) fn change(changes: &[Change]) -> Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let mut file = SentinelFile::read()?.with_context(|| format!("cannot read {PATH}"))?;
        changes.iter().try_for_each(|change| match change {
            Change::Set(name, value) => file.set(name, value),
            Change::NewId => file.remove_id(),
        })?;
        durable::write(Path::new(PATH), &file.text).context(PATH)
    }

    /// Returns the file of the Redis or Valkey sentinel that has monitored this group on this host, with those of its lines that
    /// matter and that this file lacks.
    pub(crate) fn left_behind(&self, group: &str) -> Option<(&'static str, Vec<String>)> {
        FORMER_PATHS.into_iter().find_map(|path| Some((path, self.lacks(&std::fs::read(path).ok()?, group)?)))
    }

    /// Returns `None` if the former file is not about this group. The result contains no passwords.
    fn lacks(&self, former: &[u8], group: &str) -> Option<Vec<String>> {
        let (former, own) = (ConfigFile::parse(former).ok()?, ConfigFile::parse(&self.text).ok()?);
        former.statements().find(|line| monitored(line).as_deref() == Some(group))?;
        let is_lacking = |line: &&Statement| {
            let args = line.text_args();
            let args: Vec<&str> = args.iter().map(String::as_str).collect();
            let is_new = || own.statements().all(|ours| (&ours.name, &ours.args) != (&line.name, &line.args));
            match (line.name.as_str(), &args[..]) {
                ("sentinel", ["monitor", ..]) => monitored(line)
                    .is_some_and(|name| own.statements().all(|ours| monitored(ours).as_ref() != Some(&name))),
                ("sentinel", ["announce-ip" | "announce-port", _]) => is_new(),
                ("sentinel", ["master-reboot-down-after-period", name, ms]) => {
                    *name == group && *ms != "0" && is_new()
                }
                (name, _) if FOR_CLIENTS.contains(&name) => {
                    let is_last =
                        !former.statements().any(|later| later.name == name && later.line > line.line);
                    let mut theirs = self.config.clone();
                    is_last && theirs.set(name, &args).is_ok() && theirs.get(name) != self.config.get(name)
                }
                _ => false,
            }
        };
        Some(former.statements().filter(is_lacking).map(|line| lossless::text(&line.raw)).collect())
    }
}

fn is_option(line: &Statement, option: &str) -> bool {
    line.name == "sentinel"
        && line.args.first().is_some_and(|word| word.eq_ignore_ascii_case(option.as_bytes()))
}

/// Returns the replicas that a former Redis or Valkey sentinel of this host has recorded.
pub(crate) fn former_replicas() -> Vec<Endpoint> {
    FORMER_PATHS
        .into_iter()
        .flat_map(|path| known_replicas(&std::fs::read(path).unwrap_or_default()))
        .collect()
}

fn known_replicas(text: &[u8]) -> Vec<Endpoint> {
    let replica = |line: &Statement| -> Option<Endpoint> {
        let args = line.text_args();
        let [word, _, ip, port] = &args[..] else { return None };
        let port = port.parse::<u16>().ok()?;
        (line.name == "sentinel" && matches!(word.as_str(), "known-replica" | "known-slave"))
            .then(|| Endpoint::new(ip, port))
    };
    let file = ConfigFile::parse(text).unwrap_or_default();
    file.statements().filter_map(replica).collect()
}

/// Returns the group of a line `sentinel monitor`, unless it is the example in the packages.
fn monitored(line: &Statement) -> Option<String> {
    let [word, name, ip, port, _] = &line.text_args()[..] else { return None };
    let is_example = is_loopback(ip) && port == "6379";
    (line.name == "sentinel" && word == "monitor" && !is_example).then(|| name.clone())
}

/// The sentinel of this host that a command prefers if two of them run.
#[derive(Clone, Copy, Debug)]
pub(crate) enum OwnSentinel {
    /// The one in the configuration file of the package.
    Packaged,
    /// The one on the default port.
    OnDefaultPort,
}

impl OwnSentinel {
    /// Returns the address of the one that runs. If none does, that is the address in the file.
    pub(crate) fn find(self) -> Endpoint {
        let default = Endpoint::new("127.0.0.1", Kind::Sentinel.default_port());
        let packaged = SentinelFile::read().ok().flatten().and_then(|file| file.address().ok());
        self.choose(default, packaged, |sentinel| sentinel.login(None).is_ok())
    }

    fn choose(
        self,
        default: Endpoint,
        packaged: Option<Endpoint>,
        runs: impl Fn(&Endpoint) -> bool,
    ) -> Endpoint {
        match (packaged.filter(|packaged| *packaged != default), self) {
            (Some(packaged), OwnSentinel::Packaged) if runs(&packaged) => packaged,
            (Some(packaged), _) if !runs(&default) => packaged,
            _ => default,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(text: &str) -> SentinelFile {
        SentinelFile::parse(text.into()).unwrap()
    }

    #[test]
    fn sentinel_is_expected_at_its_configured_address() {
        let address = |text| file(text).address().unwrap().to_string();
        assert_eq!(address(""), "127.0.0.1:26379");
        assert_eq!(address("port 5000\nbind 10.0.0.3 127.0.0.1"), "127.0.0.1:5000");
        assert_eq!(address("bind 10.0.0.3"), "10.0.0.3:26379");
    }

    #[test]
    fn user_for_the_nodes_belongs_to_one_group() {
        let file = file("sentinel monitor shop 10.0.0.2 6379 2\nsentinel auth-user shop watcher\n");
        assert!(file.has_node_user("shop") && !file.has_node_user("watcher"));
    }

    #[test]
    fn changed_directive_keeps_its_line() {
        let mut file = file("# port 1\nport 26379\ndir /tmp");
        file.set("port", "5000").unwrap();
        file.set("tls-auth-clients", "no").unwrap();
        assert_eq!(file.text, b"# port 1\nport 5000\ndir /tmp\ntls-auth-clients no\n");
    }

    #[test]
    fn stored_groups_and_id_are_read() {
        let groups = "sentinel monitor mymaster 127.0.0.1 6379 2\nsentinel monitor shop 10.0.0.2 6379 2\n\
            sentinel config-epoch shop 7\nsentinel known-replica shop 10.0.0.1 6379\n";
        let mut file = file(&format!("sentinel myid {}\n{groups}", "a".repeat(40)));
        let [shop] = &file.groups()[..] else { panic!("the example is no group") };
        assert_eq!((&*shop.name, &*shop.primary.address.host), ("shop", "10.0.0.2"));
        assert_eq!((shop.epoch, shop.replicas, shop.other_sentinels), (7, 1, 0));
        assert_eq!(file.id(), Some("a".repeat(40)));
        file.remove_id().unwrap();
        assert_eq!(file.text, groups.as_bytes());
    }

    #[test]
    fn groups_and_settings_of_the_replaced_sentinel_are_found() {
        let own = file("port 5000\nsentinel monitor shop 10.0.0.2 6379 2\n");
        let former = b"port 26379\nport 5000\ntimeout 60\ndir /x\nsentinel monitor mymaster 127.0.0.1 6379 2\n\
            sentinel monitor shop 10.0.0.1 6379 2\nsentinel monitor sessions 10.0.0.1 6390 2\nsentinel auth-pass sessions p\n";
        assert_eq!(
            own.lacks(former, "shop").unwrap(),
            ["timeout 60", "sentinel monitor sessions 10.0.0.1 6390 2"]
        );
        assert_eq!(own.lacks(former, "mymaster"), None);
        assert_eq!(
            known_replicas(b"sentinel known-replica shop 10.0.0.2 6379"),
            [Endpoint::new("10.0.0.2", 6379)]
        );
    }

    #[test]
    fn own_sentinel_is_the_one_that_runs_or_else_the_packaged_one() {
        let at = |port| Endpoint::new("127.0.0.1", port);
        let port = |preferred: OwnSentinel, running: &[u16]| {
            preferred.choose(at(1), Some(at(2)), |sentinel| running.contains(&sentinel.port)).port
        };
        let cases: [&[u16]; 4] = [&[], &[1], &[2], &[1, 2]];
        assert_eq!(cases.map(|running| port(OwnSentinel::Packaged, running)), [2, 1, 2, 2]);
        assert_eq!(cases.map(|running| port(OwnSentinel::OnDefaultPort, running)), [2, 1, 2, 1]);
        assert_eq!(OwnSentinel::Packaged.choose(at(1), None, |_| false), at(1));
    }
}
