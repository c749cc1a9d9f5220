//! Reads a deployment from the configuration files of its members.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use tanist_config::choice::TlsAuthClients;
use tanist_config::file::{ConfigFile, Statement};
use tanist_config::{Directive, IncludeReader, LoadError, Loaded, MAX_INCLUDE_DEPTH, ServerConfig};
use tanist_topology::DEFAULT_NAME;
use tanist_topology::hosts::canonical;

use super::{
    Deployment, Member, Node, Program, Sentinel, SyncProblem, is_loopback, is_one_interface, lacks_password,
    listens_widely,
};

/// Maximum number of files that one configuration includes.
const MAX_INCLUDES: usize = 256;

/// The configuration file of a member.
#[derive(Clone, Debug, Default)]
pub struct MemberFile {
    /// Its name for messages.
    pub path: String,
    /// Empty if the user has not named it.
    pub host: String,
    /// Empty if the user has not named it.
    pub zone: String,
    statements: Vec<Statement>,
    /// The positions of the `save` lines that follow an `include` in their file. In Redis and Valkey, each replaces the earlier ones,
    /// as the first of the other lines does.
    late_saves: BTreeSet<usize>,
    /// The positions of the lines of each `include` in the file itself.
    included: Vec<Range<usize>>,
    /// The patterns of `include` that match no file here.
    unmatched: Vec<String>,
}

impl MemberFile {
    /// Parses a file, and those that it includes.
    ///
    /// # Errors
    /// The number of the line that cannot be parsed. It is not quoted, because it may have a password.
    pub fn parse(path: &str, text: &[u8], includes: &mut IncludeReader<'_>) -> Result<MemberFile, String> {
        let mut file = MemberFile { path: path.to_owned(), ..MemberFile::default() };
        file.add(path, text, includes, 0, &mut 0)?;
        Ok(file)
    }

    fn add(
        &mut self,
        path: &str,
        text: &[u8],
        includes: &mut IncludeReader<'_>,
        depth: usize,
        count: &mut usize,
    ) -> Result<(), String> {
        let file = ConfigFile::parse(text)
            .map_err(|error| format!("{path}, line {}: {}", error.line, error.reason))?;
        let mut has_included = false;
        for statement in file.statements() {
            let Some(pattern) = statement.text_args().pop().filter(|_| statement.name == "include") else {
                self.late_saves
                    .extend((has_included && statement.name == "save").then_some(self.statements.len()));
                self.statements.push(statement.clone());
                continue;
            };
            has_included = true;
            let pattern = self.in_last_dir(&pattern);
            let matches = includes(&pattern).map_err(|why| format!("{path} includes {pattern}: {why}"))?;
            self.unmatched.extend(matches.is_empty().then_some(pattern));
            let first = self.statements.len();
            for included in matches {
                *count += 1;
                if depth >= MAX_INCLUDE_DEPTH || *count > MAX_INCLUDES {
                    return Err(format!("{path} includes itself, or more than {MAX_INCLUDES} files"));
                }
                self.add(&included.path, &included.bytes, includes, depth + 1, count)?;
            }
            self.included.extend((depth == 0).then_some(first..self.statements.len()));
        }
        Ok(())
    }

    /// Returns how a rewrite would break it. Redis and Valkey leave included files as they are, and append their settings.
    #[must_use]
    pub fn unsafe_include(&self, program: Program) -> Option<&'static str> {
        let first =
            self.included.first().filter(|_| program != Program::Tanist && !self.is_only_for_tanist())?;
        let of_line = |line: &Statement| match (
            line.name.as_str(),
            line.text_args().first()?.to_lowercase().as_str(),
        ) {
            ("user", _) | ("sentinel", "monitor") => {
                Some("repeats its included user or sentinel monitor lines, and then it does not start")
            }
            ("replicaof" | "slaveof", host) if host != "no" => {
                Some("keeps its included replicaof, so after a promotion it restarts as a replica")
            }
            _ => None,
        };
        let config = self.load(program).ok()?.0.config;
        let places = self.statements[..first.start].iter().filter(|line| line.name == "save").count();
        let needs_points = program == Program::Redis && !self.is_sentinel() && !config.appendonly;
        let of_saves = (needs_points && config.save.len() > places.max(1))
            .then_some("puts save lines below its include, where only the last one counts");
        self.included.iter().flat_map(|lines| &self.statements[lines.clone()]).find_map(of_line).or(of_saves)
    }

    /// Returns a sentence about each included file that may exist only on the member's host.
    pub(super) fn gaps(&self) -> impl Iterator<Item = String> {
        self.unmatched
            .iter()
            .map(|pattern| format!("The included files {pattern}, of which this machine has none."))
    }

    /// Returns a path as it applies after the `dir` lines so far.
    fn in_last_dir(&self, path: &str) -> String {
        let dirs = self
            .statements
            .iter()
            .filter(|line| line.name == "dir")
            .filter_map(|line| line.text_args().pop());
        dirs.chain([path.to_owned()]).collect::<std::path::PathBuf>().to_string_lossy().into_owned()
    }

    /// Whether it has lines of a topology file.
    #[must_use]
    pub fn is_topology(&self) -> bool {
        self.statements.iter().any(|line| line.name == "node")
    }

    /// Whether it has lines of a sentinel.
    #[must_use]
    pub fn is_sentinel(&self) -> bool {
        self.sentinel_lines().next().is_some()
    }

    /// Whether it has a line that Redis and Valkey would refuse.
    #[must_use]
    pub fn is_only_for_tanist(&self) -> bool {
        const OWN: [&str; 23] = [
            "compatible-info",
            "lua-memory-limit",
            "metrics-port",
            "metrics-tls",
            "quorum-commit-forming",
            "quorum-commit-lease",
            "quorum-commit-wait",
            "quorum-commit-witnesses",
            "repl-redis-version",
            "quorum-commit",
            "replica-reads",
            "replica-read-timeout",
            "replicate-settings",
            "replicate-users",
            "set-aside",
            "set-aside-max-days",
            "set-aside-max-size",
            "config-relative-paths",
            "primary-resume-timeout",
            "cluster-silent-after",
            "silent-after-milliseconds",
            "fast-crash-detection",
            "pick-policy",
        ];
        self.statements.iter().any(|line| OWN.contains(&line.name.as_str()))
            || self.sentinel_lines().any(|words| OWN.contains(&words[0].as_str()))
    }

    /// Returns the words after `sentinel` of each such line, with the first one in lower case.
    fn sentinel_lines(&self) -> impl Iterator<Item = Vec<String>> {
        let lines = self.statements.iter().filter(|line| line.name == "sentinel" && !line.args.is_empty());
        lines.map(Statement::text_args).map(|mut words| {
            words[0].make_ascii_lowercase();
            words
        })
    }

    /// Returns the directives of a server, and the lines of those that Tanist does not have. Their text may be a password.
    pub(super) fn load(&self, program: Program) -> Result<(Loaded, Vec<String>), String> {
        let config =
            if program == Program::Tanist { ServerConfig::default() } else { ServerConfig::of_redis() };
        let (mut loaded, mut unknown, mut has_saves) =
            (Loaded { config, ..Loaded::default() }, Vec::new(), false);
        for (position, line) in self.statements.iter().enumerate().filter(|(_, line)| line.name != "sentinel")
        {
            let is_late = self.late_saves.contains(&position);
            let is_first = line.name == "save" && !is_late && !std::mem::replace(&mut has_saves, true);
            if program != Program::Tanist && (is_late || is_first) {
                loaded.config.save.clear();
            }
            match loaded.apply_line(line) {
                Ok(()) => {}
                Err(_) if Directive::find(&line.name).is_none() => {
                    if line.args.is_empty()
                        || !line.name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
                    {
                        return Err(format!(
                            "{}, line {}: expected the name of a directive, a blank, and its value",
                            self.path, line.line
                        ));
                    }
                    unknown.push(line.line.to_string());
                }
                Err(LoadError::Line(error)) => {
                    return Err(format!(
                        "{}, line {}: {}: {}",
                        self.path, line.line, line.name, error.reason
                    ));
                }
                Err(error) => return Err(format!("{}: {error}", self.path)),
            }
        }
        loaded.config.complete();
        Ok((loaded, unknown))
    }

    /// Returns the sentinel with this file; `None` if it does not monitor the group.
    pub(super) fn sentinel(&self, member: Member, group: &str, loaded: &Loaded) -> Option<Sentinel> {
        let has_line = |setting: &str| {
            self.sentinel_lines()
                .any(|words| words[0] == setting && words.get(1).is_some_and(|name| name == group))
        };
        // Without that directive, only a sentinel of Tanist requires the password of its nodes.
        let is_protected = match loaded.seen.contains_key("protected-mode") {
            true => loaded.config.protected_mode,
            false => member.is_tanist() && has_line("auth-pass"),
        };
        let has_default_heartbeats = member.is_tanist() && !has_line("down-after-milliseconds");
        let is_open = !is_protected && listens_widely(&loaded.config) && lacks_password(&loaded.config);
        let mut sentinel = Sentinel { member, is_open, ..Sentinel::default() };
        if has_default_heartbeats {
            sentinel.watch.set("silent-after-milliseconds", &tanist_config::SILENT_AFTER_MS.to_string());
        }
        let ServerConfig { requirepass, aclfile, lists, .. } = &loaded.config;
        let has_only_one = !requirepass.is_empty() && aclfile.is_empty() && lists.users.is_empty();
        sentinel.own_password = has_only_one.then(|| requirepass.clone());
        sentinel.peer_password = Some(requirepass.clone());
        let mut renamed = BTreeMap::new();
        let (mut login, mut announced) = ((String::new(), String::new()), (None, loaded.config.port));
        for words in self.sentinel_lines() {
            match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
                ["sentinel-pass", password] => {
                    sentinel.peer_password = (!password.is_empty()).then(|| password.to_owned())
                }
                ["sentinel-user", user] => sentinel.peer_user = (!user.is_empty()).then(|| user.to_owned()),
                ["known-sentinel", name, ..] if name == group => sentinel.saved_peers += 1,
                ["announce-ip", host] => announced.0 = (!host.is_empty()).then(|| canonical(host)),
                ["announce-port", port] => announced.1 = port.parse().unwrap_or(announced.1),
                ["myid", id] => id.clone_into(&mut sentinel.id),
                ["monitor", name, host, port, quorum] if name == group => {
                    sentinel.watch.primary = format!("{host}:{port}");
                    sentinel.watch.set("quorum", quorum);
                }
                ["monitor" | "known-replica" | "known-slave", name, host, port, ..] if name != group => {
                    sentinel.other_nodes.push((name.to_owned(), format!("{host}:{port}")));
                }
                ["auth-pass", name, password] if name == group => password.clone_into(&mut login.1),
                ["auth-user", name, user] if name == group => user.clone_into(&mut login.0),
                ["rename-command", name, old, new] if name == group => {
                    renamed.insert(old.to_ascii_lowercase(), new.to_ascii_lowercase());
                }
                [setting, name, value] if name == group => sentinel.watch.set(setting, value),
                _ => {}
            }
        }
        // A failover under any of its names replaces the primary.
        for words in self.sentinel_lines() {
            if let [verb, name, host, port, quorum] = &words[..]
                && verb == "monitor"
                && sentinel.watch.primary == format!("{host}:{port}")
            {
                sentinel.watch.quorum = quorum.parse().unwrap_or(usize::MAX).min(sentinel.watch.quorum);
                sentinel.other_names.extend((name != group).then(|| name.clone()));
            }
        }
        (sentinel.node_login, sentinel.renamed) = (Some(login), Some(renamed));
        sentinel.announced = announced.0.map(|host| (host, announced.1));
        (!sentinel.watch.primary.is_empty()).then_some(sentinel)
    }

    /// Returns what the lines of a sentinel say about a group.
    #[must_use]
    pub fn sentinel_of(&self, group: &str) -> Option<Sentinel> {
        self.sentinel(Member::default(), group, &Loaded::default())
    }

    /// Returns the host that the user has named, and then the addresses that the file shows.
    fn addresses(&self, config: &ServerConfig) -> Vec<String> {
        let announced = self
            .sentinel_lines()
            .find(|words| words[0] == "announce-ip")
            .and_then(|mut words| words.pop())
            .filter(|host| !host.is_empty());
        let bound = config.bind.iter().filter(|ip| is_one_interface(ip));
        let local = (!listens_widely(config)).then(|| "127.0.0.1".to_owned());
        let own = [&self.host, &config.replica_announce_ip, &config.cluster_announce_ip];
        let all = own
            .into_iter()
            .chain(&announced)
            .chain(bound)
            .chain([&config.cluster_announce_hostname])
            .chain(&local);
        all.map(|host| canonical(host.trim_start_matches('-'))).filter(|host| !host.is_empty()).collect()
    }
}

/// Returns the host of each file, if it shows any. Files with a common address are on one host, unless the user has named theirs.
fn hosts(files: &[MemberFile], loaded: &[(Loaded, Vec<String>)]) -> Vec<Option<String>> {
    let addresses: Vec<_> =
        files.iter().zip(loaded).map(|(file, (loaded, _))| file.addresses(&loaded.config)).collect();
    let mut hosts: Vec<_> = addresses.iter().map(|own| own.first().cloned()).collect();
    let (named, others): (Vec<_>, Vec<_>) = (0..files.len()).partition(|at| !files[*at].host.is_empty());
    let mut first_with = BTreeMap::new();
    for &at in named.iter().chain(&others) {
        for address in addresses[at].iter().filter(|address| !is_loopback(address)) {
            let (own, earlier) = (hosts[at].clone(), hosts[*first_with.entry(address).or_insert(at)].clone());
            if own != earlier && files[at].host.is_empty() {
                hosts.iter_mut().filter(|host| **host == own).for_each(|host| host.clone_from(&earlier));
            }
        }
    }
    hosts
}

/// Returns a directive that the TLS port of a member needs, if it is missing.
#[must_use]
pub fn missing_for_tls(config: &ServerConfig) -> Option<&'static str> {
    let checks_peers =
        config.tls_auth_clients != TlsAuthClients::No || config.tls_replication || config.tls_cluster;
    let lacks = [
        (config.tls_cert_file.is_empty(), "tls-cert-file"),
        (config.tls_key_file.is_empty(), "tls-key-file"),
        (
            checks_peers && config.tls_ca_cert_file.is_empty() && config.tls_ca_cert_dir.is_empty(),
            "tls-ca-cert-file",
        ),
    ];
    lacks.into_iter().find(|(is_missing, _)| *is_missing && config.tls_port != 0).map(|(_, name)| name)
}

/// Reads the configuration file of a node. Returns also whether it has directives that Tanist does not have.
///
/// # Errors
/// The place of the first invalid line.
pub fn read_node_file(
    path: &str,
    text: &[u8],
    program: Program,
    includes: &mut IncludeReader<'_>,
) -> Result<(Loaded, bool), String> {
    MemberFile::parse(path, text, includes)?
        .load(program)
        .map(|(loaded, unknown)| (loaded, !unknown.is_empty()))
}

impl Deployment {
    /// Returns the deployment whose members have these files. The first `shards` nodes of a cluster are its primaries, and
    /// the others follow them in turn.
    ///
    /// # Errors
    /// An invalid line, or why the files are no deployment.
    pub fn of_files(
        files: &[MemberFile],
        program: Program,
        shards: Option<usize>,
        group: Option<&str>,
    ) -> Result<Deployment, String> {
        let monitors =
            files.iter().flat_map(MemberFile::sentinel_lines).filter(|words| words[0] == "monitor");
        let groups: BTreeSet<String> = monitors.filter_map(|words| words.get(1).cloned()).collect();
        if group.is_none() && groups.len() > 1 {
            return Err(format!(
                "the sentinels monitor {}; choose one with --name",
                Vec::from_iter(groups).join(" and ")
            ));
        }
        let name = group.or(groups.first().map(String::as_str)).unwrap_or(DEFAULT_NAME).to_owned();
        let (mut all, mut unplaced) = (Deployment { name, ..Deployment::default() }, Vec::new());
        let mut sentinel_configs = Vec::new();
        let contents = files.iter().map(|file| file.load(program)).collect::<Result<Vec<_>, _>>()?;
        let placed = files.iter().zip(hosts(files, &contents));
        for (index, ((file, host), (loaded, unknown))) in placed.zip(contents).enumerate() {
            if let Some(line) = unknown.first().filter(|_| program == Program::Tanist) {
                return Err(format!("{}, line {line}: Tanist has no such directive", file.path));
            } else if !unknown.is_empty() {
                all.gaps.push(format!(
                    "The unknown directives in these lines of {}: {}.",
                    file.path,
                    unknown.join(", ")
                ));
            }
            if let Some(name) = missing_for_tls(&loaded.config) {
                return Err(format!(
                    "{} has a tls-port but no {name}, so the server would not start",
                    file.path
                ));
            }
            let is_repeated = files.iter().filter(|other| other.path == file.path).count() > 1;
            let name = match &host {
                Some(host) => format!("{} on {host}", file.path),
                None if is_repeated => format!("{} ({})", file.path, index + 1),
                None => file.path.clone(),
            };
            unplaced.extend(host.is_none().then(|| name.clone()));
            let zone =
                if file.zone.is_empty() { &loaded.config.availability_zone } else { &file.zone }.clone();
            let member = Member {
                host: host.unwrap_or_else(|| format!("of {name}")),
                name,
                zone,
                program: if file.is_only_for_tanist() && file.is_sentinel() {
                    Program::Tanist
                } else {
                    program
                },

                unsafe_include: file.unsafe_include(program),
                ..Member::default()
            };
            if !file.is_sentinel() {
                all.nodes.push(Node { member, config: Arc::new(loaded.config), ..Node::default() });
            } else {
                let lacks_group = || format!("{} has no line 'sentinel monitor {}'", file.path, all.name);
                all.sentinels.push(file.sentinel(member, &all.name, &loaded).ok_or_else(lacks_group)?);
                let resolves_names = file.sentinel_lines().any(|words| {
                    words[0] == "resolve-hostnames"
                        && words.last().is_some_and(|value| value.eq_ignore_ascii_case("yes"))
                });
                sentinel_configs.push((loaded.config, resolves_names));
            }
        }
        if !unplaced.is_empty() && files.len() > 1 {
            all.gaps.push(format!(
                "The hosts of {}. Each counts as one of its own; write HOST=FILE to name it.",
                unplaced.join(", ")
            ));
        }
        all.gaps.extend(files.iter().flat_map(MemberFile::gaps).collect::<BTreeSet<_>>());
        all.assign_roles(shards)?;
        all.check_links(&sentinel_configs);
        all.share_zones();
        all.predict_auto();
        Ok(all)
    }

    fn assign_roles(&mut self, shards: Option<usize>) -> Result<(), String> {
        self.is_cluster = self.nodes.iter().any(|node| node.config.cluster_enabled);
        let count = match (shards, self.is_cluster) {
            _ if self.nodes.is_empty() => return Err("none of the files is that of a data node".to_owned()),
            (None, true) => {
                return Err("the files of a cluster do not show its shards; add --shards".to_owned());
            }
            (Some(_), false) => return Err("--shards needs files with 'cluster-enabled yes'".to_owned()),
            (Some(count), true) if count > self.nodes.len() => {
                return Err("there are more shards than nodes".to_owned());
            }
            (count, _) => count.unwrap_or(1).max(1),
        };
        if self.is_cluster {
            if let Some(node) =
                self.nodes.iter().find(|node| !node.config.cluster_enabled || node.config.replicaof.is_some())
            {
                return Err(format!(
                    "as a node of a cluster, {} needs 'cluster-enabled yes', and no replicaof",
                    node.member.name
                ));
            }
            let assumed = "Which node follows which. The first files count as the primaries, and the others follow them in turn.";
            self.gaps.push(assumed.to_owned());
        } else {
            self.nodes.sort_by_key(|node| node.config.replicaof.is_some());
        }
        for (index, node) in self.nodes.iter_mut().enumerate() {
            (node.shard, node.is_primary) = (index % count, index < count);
            node.sync_problem = (!self.is_cluster && index > 0 && node.config.replicaof.is_none())
                .then_some(SyncProblem::Primary);
        }
        Ok(())
    }
}
