//! Options that nodes and sentinels in a container get in addition to their own.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use tanist_admin::environment::Group;
use tanist_config::file::ConfigFile;
use tanist_config::{CommandLine, Loaded, ServerConfig};
use tanist_replication::{PersistentState, decode_state};
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::durable::{self, Os, run_blocking};
use tanist_storage::{Launch, StateFile};
use tanist_text::lossless;
use tanist_topology::hosts::is_loopback;
use tanist_topology::quorum_commit::{SYNC_ALWAYS, lacks_syncs};
use tanist_topology::{Configuration, Endpoint, Kind, majority};

use super::cluster::{self, Keeper};
use super::passwords::{self, Follower};
use super::quorum_commit::{self, Origin};
use super::reconciler::{Quorum, Reconciler, node_account};
use super::{former_data, memory, shutdown};

/// The configuration of a sentinel that was started without one, in the working directory.
const SENTINEL_FILE: &str = "sentinel.conf";

/// What runs beside a node or a sentinel.
pub(super) enum Companion {
    OfGroup(Reconciler),
    OfCluster(Keeper),
    Passwords(Follower),
    /// The group, and the port of the node.
    NodeShutdown(Group, u16),
    SentinelShutdown(Group),
}

impl Companion {
    /// Starts its thread, which ends with its duties or with the process.
    pub(super) fn spawn(self) {
        let run = || match self {
            Companion::OfGroup(reconciler) => reconciler.run(),
            Companion::OfCluster(keeper) => keeper.run(),
            Companion::Passwords(follower) => follower.run(),
            Companion::NodeShutdown(group, port) => shutdown::of_node(&group, port),
            Companion::SentinelShutdown(group) => shutdown::of_sentinel(&group),
        };
        if let Err(error) = std::thread::Builder::new().name("reconciler".into()).spawn(run) {
            tracing::warn!(
                "Can't start a thread that starts quorum commit, changes passwords or removes hosts: {error}"
            );
        }
    }
}

/// Returns the options for a data node with these arguments, and its companions. What the user has set is not
/// changed.
pub(super) fn server(group: &Group, args: &[String]) -> (Vec<String>, Vec<Companion>) {
    // The server reports errors in its configuration itself.
    let Ok(own) = load(args) else { return (Vec::new(), Vec::new()) };
    let port = node_port(group, &own);
    let mut set: BTreeSet<&str> = own.seen.keys().copied().collect();
    let mut config = of_file(group, Kind::Node, port);
    config.omit(&set);
    set.extend(config.names());
    if group.tls.is_some() && !set.contains("tls-port") {
        config.tls_port(port);
        set.insert("port");
    }
    let mut defaults = Configuration::new(Kind::Node, &group.topology.name);
    if port != own.config.port {
        defaults.port(port);
    }
    if let Some(files) = &group.tls {
        defaults.tls(files);
    }
    if let Some(password) = &group.password {
        defaults.set("requirepass", password).node_password(password);
    }
    if !group.topology.nodes.is_empty() && !group.is_cluster() {
        // Name servers can need longer than the default timeout to find a restarted container. Without its sentinels, it
        // must not resume as a second primary.
        defaults.set("primary-resume-timeout", "0");
    }
    let all = with_group_directives(group, args, &own, port);
    let file = state_file(&all, args, port);
    let origin = quorum_commit::origin(group, &all, read_state(&file).as_ref());
    if origin.is_some() && lacks_syncs(&all) {
        defaults.line(SYNC_ALWAYS);
    } else if group.topology.quorum_commit == Some(false) {
        defaults.set("quorum-commit", "no");
    }
    let mut companions = Vec::from_iter(Follower::new(group, port, None).map(Companion::Passwords));
    if group.host.is_some() && !set.contains("maxmemory") {
        memory::default(group).iter().for_each(|bytes| _ = defaults.set("maxmemory", bytes.to_string()));
    }
    if let Some(host) = group.host.as_ref().filter(|_| group.is_cluster()) {
        let (this, account) = (Endpoint::new(host, port), node_account(group, &own.config.requirepass));
        cluster::configure(group, host, &all, origin, &mut defaults);
        companions.push(Companion::OfCluster(Keeper { this, account, group: group.clone() }));
    } else if let Some(host) = &group.host {
        let this = Endpoint::new(host, port);
        defaults.announce(host, None);
        let primary = first_primary(group, &file, &this);
        if let Some(primary) = &primary {
            defaults.follow(primary);
            former_data::keep(&all, primary);
        }
        let is_replica = primary.is_some() || set.contains("replicaof");
        let state = read_state(&file);
        let quorum = origin
            .and_then(|origin| {
                prepare_quorum(group, origin, state.as_ref(), &this, is_replica, &mut defaults)
            })
            .or((group.topology.quorum_commit == Some(false)).then_some(Quorum::EndAuto));
        companions
            .extend(Reconciler::new(group, this, &own.config.requirepass, quorum).map(Companion::OfGroup));
    }
    companions.extend(group.max_hold.map(|_| Companion::NodeShutdown(group.clone(), port)));
    ([config.options(), defaults.omit(&set).options()].concat(), companions)
}

/// Fails if the node with these arguments has been in a cluster, and would now run without it. As a new member of a group it
/// would copy the first node, which has other slots, and alone it would reply that the keys of other shards do not exist.
pub(super) fn require_same_kind(group: &Group, args: &[String]) -> Result<()> {
    let (false, Ok(own)) = (group.is_cluster(), load(args)) else { return Ok(()) };
    let port = node_port(group, &own);
    let config = with_group_directives(group, args, &own, port);
    let map = cluster::map_file(&config);
    if !map.metadata().is_ok_and(|file| file.len() > 0) {
        return Ok(());
    }
    let mut votes = map.clone().into_os_string();
    votes.push(".votes");
    // Redis writes no votes. Its users may have left a map behind when they gave up cluster mode.
    if group.topology.nodes.is_empty() && !config.cluster_enabled && Path::new(&votes).exists() {
        bail!(
            "{} shows that this node has been in a cluster, but it has no description. Set TANIST_TOPOLOGY or \
             TANIST_SHARDS, or delete that file to run the node alone",
            map.display()
        );
    }
    let host = group.host.as_ref().filter(|_| !group.topology.nodes.is_empty());
    // A node that has been in a group since then knows its sentinels.
    let is_of_cluster =
        |state: PersistentState| Path::new(&votes).exists() && state.contacts.peers.sentinels().is_empty();
    let file = host.map(|_| state_file(&config, args, port));
    if file.is_some_and(|file| !file.exists() || read_state(&file).is_some_and(is_of_cluster)) {
        bail!(
            "{} shows that this node has been in a cluster, but the description has no shards. Add their number, or \
             delete that file to replace the node's data by that of a group",
            map.display()
        );
    }
    Ok(())
}

/// Fails if the node with these arguments would refuse the other members of its group, because it is in protected mode.
pub(super) fn require_password(group: &Group, args: &[String]) -> Result<()> {
    let Ok(own) = load(args) else { return Ok(()) };
    let config = with_group_directives(group, args, &own, node_port(group, &own));
    let has_login = group.password.is_some()
        || !config.requirepass.is_empty()
        || !config.aclfile.is_empty()
        || !config.lists.users.is_empty();
    let is_remote = |member: &Endpoint| !is_loopback(&member.host) && member.host != "localhost";
    if config.protected_mode && !has_login && group.topology.nodes.iter().any(is_remote) {
        bail!(
            "the nodes of a group need a password: set TANIST_PASSWORD in all containers. To let in everyone who can reach them \
             instead, give the nodes `--protected-mode no`"
        );
    }
    Ok(())
}

/// Fails if quorum commit is requested and not on yet, but the reconciler could not send its command to the node with these
/// arguments. The group would run without the guarantee.
pub(super) fn require_reconciler_access(group: &Group, args: &[String]) -> Result<()> {
    if group.host.is_none() || group.topology.quorum_commit != Some(true) {
        return Ok(());
    }
    let Ok(own) = load(args) else { return Ok(()) };
    let port = node_port(group, &own);
    let config = with_group_directives(group, args, &own, port);
    let state = read_state(&state_file(&config, args, port));
    let has_begun = state.is_some_and(|state| state.members().is_some_and(|members| !members.is_auto()));
    match quorum_commit::obstacle(group, &config).filter(|_| !has_begun) {
        Some(obstacle) => {
            bail!("quorum commit is requested, but the container could not turn it on: {obstacle}")
        }
        None => Ok(()),
    }
}

/// Returns the configuration of a node whose arguments load as `own`. The directives of the topology file apply unless it has
/// its own.
fn with_group_directives(group: &Group, args: &[String], own: &Loaded, port: u16) -> ServerConfig {
    let options = of_file(group, Kind::Node, port).omit(&own.seen.keys().copied().collect()).options();
    load(&[args, &options].concat()).map_or_else(|_| own.config.clone(), |all| all.config)
}

fn node_port(group: &Group, own: &Loaded) -> u16 {
    let is_port_set = ["port", "tls-port"].iter().any(|name| own.seen.contains_key(name));
    if is_port_set { own.config.main_port() } else { group.port(Kind::Node) }
}

/// Adds the directives for quorum commit. Returns how the node may start it; `None` for a member that only keeps it.
fn prepare_quorum(
    group: &Group,
    origin: Origin,
    state: Option<&PersistentState>,
    this: &Endpoint,
    is_replica: bool,
    config: &mut Configuration,
) -> Option<Quorum> {
    let is_new = state.is_none_or(|state| state.facts().is_unused());
    if is_new {
        // It serves no data until it has a group. Any other node has the setting in its files if its group has it; with the
        // directive, the nodes of a group that is not converted yet would wait for an operator after a restart of all.
        config.set("quorum-commit", "yes");
    }
    let is_first = group.topology.nodes.first().is_some_and(|first| first.is(this));
    let may_found = origin == Origin::Described && is_new && !is_replica && is_first;
    let is_alone = state
        .is_some_and(|state| state.members().is_some_and(|list| list.is_only(state.node) && !list.is_auto()));
    if (may_found || is_alone) && !group.all_nodes().is_ok_and(|nodes| nodes.len() == 1) {
        config.set("quorum-commit-forming", "yes");
    }
    match origin {
        Origin::Kept => is_new.then_some(Quorum::Join),
        Origin::Described if may_found => Some(Quorum::FoundOrConvert),
        Origin::Described => Some(Quorum::Convert),
    }
}

fn read_state(file: &Path) -> Option<PersistentState> {
    decode_state(&std::fs::read(file).ok()?).ok()
}

/// Returns the state file of the node with these arguments. It may still be named after a former port.
fn state_file(config: &ServerConfig, args: &[String], port: u16) -> PathBuf {
    let (mut config, dir) = (config.clone(), lossless::path(&config.dir));
    if config.main_port() != port {
        config.port = port;
    }
    // The server may get its port as an option, so this finds no file that it would not take.
    config.lists.options = ["port"].into_iter().collect();
    let file = CommandLine::parse(args).file.and_then(|file| std::path::absolute(lossless::path(&file)).ok());
    let launch = Launch { config: &config, file: file.as_deref() };
    run_blocking(StateFile::locate(&Os, &dir.canonicalize().unwrap_or(dir), launch))
}

/// Returns the directives in the description of the group for its member at this port of this host.
fn of_file(group: &Group, kind: Kind, port: u16) -> Configuration {
    let index = group.position(kind, port).unwrap_or(0);
    Configuration::new(kind, &group.topology.name).directives(&group.topology.directives, index).clone()
}

fn load(args: &[String]) -> Result<Loaded> {
    let line = CommandLine::parse(args);
    let file = line.file.as_deref().map(lossless::path);
    let text = file.as_ref().map_or(Ok(Vec::new()), |file| durable::read_text(file))?;
    let text = line.text(&text, b"");
    let base = ConfigDir::of(file.as_deref(), &text);
    let mut loaded = Loaded::read(&text, &mut |pattern| base.include(pattern))?;
    loaded.config.dir = base.resolve(&loaded.config.dir);
    Ok(loaded)
}

/// Returns the primary for the first start of the node at `this` address; `None` if it is the primary itself. Later
/// the node and the sentinels know the roles.
fn first_primary(group: &Group, state_file: &Path, this: &Endpoint) -> Option<Endpoint> {
    if group.topology.nodes.is_empty() || state_file.exists() {
        return None;
    }
    // The node may replace one that has lost its disk, while another is the primary.
    let primary = group.ask_for_primary().or_else(|| group.topology.nodes.first().cloned());
    primary.filter(|primary| !primary.is(this))
}

/// Returns the arguments for a sentinel, and its companions. Its configuration file is created if it does not exist.
pub(super) fn sentinel(group: &Group, mut args: Vec<String>) -> Result<(Vec<String>, Vec<Companion>)> {
    if group.is_cluster() {
        bail!("the description has shards, and a cluster needs no sentinels");
    }
    if args.get(1).is_none_or(|first| first.starts_with('-')) {
        args.insert(1, SENTINEL_FILE.to_owned());
    }
    let file = lossless::path(&args[1]);
    let has_group = !group.topology.nodes.is_empty();
    if has_group && !file.exists() {
        create(group, &file).with_context(|| format!("cannot create {}", file.display()))?;
    }
    passwords::forget_added(&file)
        .with_context(|| format!("cannot remove former passwords from {}", file.display()))?;
    // Later arguments win.
    let [own_port, own_tls_port] = ["port", "tls-port"].map(|name| port_in(&file, &args[2..], name));
    let port = own_port.or(own_tls_port).unwrap_or_else(|| group.port(Kind::Sentinel));
    let mut before = of_file(group, Kind::Sentinel, port);
    let mut after = Configuration::new(Kind::Sentinel, &group.topology.name);
    if own_port.or(own_tls_port).is_none() && port != Kind::Sentinel.default_port() {
        before.port(port);
    }
    if let Some(files) = &group.tls {
        before.tls(files);
        if own_tls_port.is_none() {
            after.tls_port(port);
        }
    }
    if let Some(password) = &group.sentinel_password {
        after.set("requirepass", password);
    }
    if let Some(password) = group.password.as_ref().filter(|_| has_group) {
        after.node_password(password);
    }
    args.splice(2..2, before.options());
    args.extend(after.options());
    let follower = Follower::new(group, port, Some(&file)).map(Companion::Passwords);
    let shutdown = group.max_hold.map(|_| Companion::SentinelShutdown(group.clone()));
    Ok((args, follower.into_iter().chain(shutdown).collect()))
}

/// Returns the port that the user has set in the file or in the options with this directive; `None` also for 0.
fn port_in(file: &Path, options: &[String], name: &str) -> Option<u16> {
    let text = CommandLine::parse(options).text(&durable::read_text(file).unwrap_or_default(), b"");
    let lines = ConfigFile::parse(&text).ok()?;
    let port = lines.statements().filter(|line| line.name == name).last()?;
    port.text_args().first()?.parse().ok().filter(|port| *port != 0)
}

fn create(group: &Group, file: &Path) -> Result<()> {
    let Some(primary) = group.ask_for_primary().or_else(|| group.topology.nodes.first().cloned()) else {
        return Ok(());
    };
    let text = first_sentinel_file(group, &primary);
    Ok(durable::write(file, text.as_bytes())?)
}

fn first_sentinel_file(group: &Group, primary: &Endpoint) -> String {
    let mut config = Configuration::new(Kind::Sentinel, &group.topology.name);
    config.resolve_names().announce_names();
    if let Some(host) = &group.host {
        config.announce(host, None);
    }
    config.monitor(primary, majority(group.topology.sentinels.len()));
    config.file()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(host: &str) -> Group {
        // No sentinel and no node is asked.
        let variables = [
            ("TANIST_NODES", "a,b,c"),
            ("TANIST_HOST", host),
            ("TANIST_PASSWORD", "x y"),
            ("TANIST_QUORUM_COMMIT", "no"),
        ];
        let find =
            |name: &str| variables.iter().find(|(n, _)| *n == name).map(|(_, value)| (*value).to_owned());
        let mut group = Group::read(&find).unwrap();
        group.topology.sentinels.clear();
        group
    }

    fn options(host: &str, args: &[&str]) -> Vec<String> {
        let args: Vec<String> = args.iter().map(|&a| a.to_owned()).collect();
        server(&group(host), &args).0
    }

    #[test]
    fn first_node_is_the_primary_of_a_new_group() {
        let common = [
            "--requirepass \"x y\"",
            "--masterauth \"x y\"",
            "--primary-resume-timeout 0",
            "--quorum-commit no",
        ];
        assert_eq!(
            options("a", &["--dir", "/nonexistent"]),
            [&common[..], &["--replica-announce-ip a"]].concat()
        );
        let replica = ["--replica-announce-ip b", "--replicaof a 6379"];
        assert_eq!(options("b", &["--dir", "/nonexistent"]), [&common[..], &replica].concat());
    }

    #[test]
    fn options_of_the_user_are_kept() {
        let args =
            ["--protected-mode", "yes", "--slaveof", "x", "1", "--requirepass", "p", "--masterauth", "p"];
        assert_eq!(
            options("b", &args),
            ["--primary-resume-timeout 0", "--quorum-commit no", "--replica-announce-ip b"]
        );
    }

    #[test]
    fn node_of_a_cluster_does_not_join_a_group() {
        let dir = tanist_local::Directory::new("container").unwrap();
        let (mut group, args) = (group("b"), ["--dir".to_owned(), dir.display().to_string()]);
        assert!(require_same_kind(&group, &args).is_ok());
        std::fs::write(dir.join("nodes.conf"), "vars currentEpoch 0\n").unwrap();
        assert!(require_same_kind(&group, &args).is_err());
        group.topology.shards = 3;
        assert!(require_same_kind(&group, &args).is_ok());
        (group.topology.shards, group.topology.nodes) = (0, Vec::new());
        assert!(require_same_kind(&group, &args).is_ok(), "the map may be a leftover of Redis");
        std::fs::write(dir.join("nodes.conf.votes"), "").unwrap();
        assert!(require_same_kind(&group, &args).is_err());
        let in_cluster_mode = [&args[..], &["--cluster-enabled".into(), "yes".into()]].concat();
        assert!(require_same_kind(&group, &in_cluster_mode).is_ok());
        let state = PersistentState::fresh(&mut tanist_types::Rng::from_seed(1));
        std::fs::write(dir.join("tanist-6379.state"), tanist_replication::encode_state(&state)).unwrap();
        assert!(require_same_kind(&self::group("b"), &args).is_err(), "it has never had a sentinel");
    }

    #[test]
    fn restarted_node_keeps_its_role() {
        let dir = tanist_local::Directory::new("container").unwrap();
        std::fs::write(dir.join("tanist-6379.state"), "").unwrap();
        let options = options("b", &["--dir", dir.to_str().unwrap()]);
        assert!(!options.iter().any(|option| option.starts_with("--replicaof")), "{options:?}");
        let mut group = group("b");
        group.topology.directives.node.push(format!("dir {}", dir.display()));
        assert!(!server(&group, &[]).0.iter().any(|option| option.starts_with("--replicaof")));
    }

    #[test]
    fn node_with_another_port_keeps_its_role() {
        let dir = tanist_local::Directory::new("container").unwrap();
        let path = dir.canonicalize().unwrap();
        let config = ServerConfig::default();
        let launch = Launch { config: &config, file: None };
        let mut state = PersistentState::fresh(&mut tanist_types::Rng::from_seed(1));
        (state.group, state.process.setup) = (Some("g".into()), run_blocking(launch.setup(&Os, &path)));
        std::fs::write(dir.join("tanist-6379.state"), tanist_replication::encode_state(&state)).unwrap();
        let options = options("b", &["--dir", dir.to_str().unwrap(), "--port", "7000"]);
        assert!(!options.iter().any(|option| option.starts_with("--replicaof")), "{options:?}");
    }

    #[test]
    fn group_of_several_hosts_needs_a_password_or_a_choice() {
        let mut group = group("a");
        let check = |group: &Group, line: &str| {
            require_password(group, &Vec::from_iter(line.split_whitespace().map(String::from))).is_ok()
        };
        assert!(check(&group, ""));
        group.password = None;
        assert_eq!(
            ["", "--protected-mode no", "--requirepass x"].map(|line| check(&group, line)),
            [false, true, true]
        );
    }

    #[test]
    fn node_that_could_not_start_quorum_commit_is_refused() {
        let mut group = group("a");
        let check = |group: &Group, line: &str| {
            let args: Vec<String> =
                format!("--dir /nonexistent {line}").split(' ').map(String::from).collect();
            require_reconciler_access(group, &args).map_err(|e| e.to_string()).err().unwrap_or_default()
        };
        assert_eq!(check(&group, "--rename-command CONFIG x"), "", "it is not requested");
        group.topology.quorum_commit = Some(true);
        assert_eq!(check(&group, "--rename-command FLUSHALL x"), "");
        assert!(check(&group, "--rename-command config x").contains("CONFIG is renamed"));
        assert!(check(&group, "--port 0 --tls-port 6379").contains("TANIST_TLS_"));
        group.topology.directives.node.push("user default off".into());
        assert!(check(&group, "--maxclients 9").contains("TANIST_USER"));
    }

    #[test]
    fn only_the_first_node_of_a_new_group_may_found_it() {
        let start = |host, is_replica, state| {
            let mut config = Configuration::new(Kind::Node, "g");
            let quorum = prepare_quorum(
                &group(host),
                Origin::Described,
                state,
                &Endpoint::new(host, 6379),
                is_replica,
                &mut config,
            );
            (quorum.unwrap(), config.options().join(" "))
        };
        let missing = None;
        let founder = (Quorum::FoundOrConvert, "--quorum-commit yes --quorum-commit-forming yes".to_owned());
        let other = (Quorum::Convert, "--quorum-commit yes".to_owned());
        assert_eq!(start("a", false, missing), founder);
        assert_eq!(start("a", true, missing), other, "the sentinels name another primary");
        assert_eq!(start("b", false, missing), other);
    }

    #[test]
    fn member_keeps_syncing_each_write_unless_the_description_has_no() {
        let dir = tanist_local::Directory::new("container").unwrap();
        let mut state = PersistentState::fresh(&mut tanist_types::Rng::from_seed(1));
        let file = dir.join("topology.conf");
        let syncs = |state: &PersistentState, lines: &str| {
            std::fs::write(dir.join("tanist-6379.state"), tanist_replication::encode_state(state)).unwrap();
            std::fs::write(&file, format!("node a\nnode-directive appendonly yes\n{lines}")).unwrap();
            let variables = |name: &str| match name {
                "TANIST_TOPOLOGY" => Some(file.display().to_string()),
                "TANIST_HOST" => Some("a".to_owned()),
                _ => None,
            };
            let args = ["--dir".to_owned(), dir.display().to_string()];
            server(&Group::read(&variables).unwrap(), &args).0.contains(&"--appendfsync always".into())
        };
        assert!(!syncs(&state, ""), "an operator has turned it off");
        state.log.lineage.set_members(format!("1:{}", state.node).parse().ok());
        assert!(syncs(&state, "") && syncs(&state, "shards 1"));
        assert!(!syncs(&state, "quorum-commit no") && !syncs(&state, "shards 1\nquorum-commit no"));
        assert!(!syncs(&state, "node-directive appendfsync everysec"));
    }

    #[test]
    fn port_is_that_of_the_file_unless_the_user_sets_one() {
        let dir = tanist_local::Directory::new("container").unwrap();
        let [topology, own] = ["topology.conf", "own.conf"].map(|name| dir.join(name).display().to_string());
        std::fs::write(&topology, "node a 7000\nsentinel a 7001\nnode-directive maxclients 9\n").unwrap();
        std::fs::write(&own, "port 7002\nslaveof b 1\n").unwrap();
        let variables = |name: &str| match name {
            "TANIST_TOPOLOGY" => Some(topology.clone()),
            "TANIST_HOST" => Some("a".to_owned()),
            "TANIST_QUORUM_COMMIT" => Some("no".to_owned()),
            _ => None,
        };
        let group = Group::read(&variables).unwrap();
        // No sentinel is asked.
        let mut of_nodes = group.clone();
        of_nodes.topology.sentinels.clear();
        let has = |options: &[String], option: &str| options.iter().any(|given| given == option);
        let server = |args: &[&str]| {
            super::server(&of_nodes, &args.iter().map(|&arg| arg.to_owned()).collect::<Vec<_>>()).0
        };
        let sentinel = |args: &[&str]| {
            let args = ["tanist-sentinel"].iter().chain(args).map(|&arg| arg.to_owned()).collect();
            super::sentinel(&group, args).unwrap().0
        };
        let options = server(&["--slaveof", "b", "1"]);
        assert!(has(&options, "--port 7000") && has(&options, "--maxclients 9"), "{options:?}");
        let options = server(&[&own, "--maxclients", "8"]);
        assert!(!has(&options, "--port 7000") && !has(&options, "--maxclients 9"), "{options:?}");
        let missing = dir.join("sentinel.conf").display().to_string();
        std::fs::write(&missing, "").unwrap();
        assert!(has(&sentinel(&[&missing]), "--port 7001"));
        assert!(!has(&sentinel(&[&missing, "--port", "7003"]), "--port 7001"));
        assert!(!has(&sentinel(&[&own]), "--port 7001"));
    }

    #[test]
    fn new_sentinel_monitors_the_group() {
        let mut group = group("a");
        group.topology.sentinels = ["a", "b", "c"].map(|host| Endpoint::new(host, 26379)).to_vec();
        let text = first_sentinel_file(&group, &Endpoint::new("b", 6379));
        let end = "announce-ip a\nsentinel monitor mymaster b 6379 2\n";
        assert!(text.ends_with(end), "{text}");
        group.topology.nodes.clear();
        let options = sentinel(&group, vec!["tanist-sentinel".into()]).unwrap().0;
        assert_eq!(options, ["tanist-sentinel", "sentinel.conf"]);
    }
}
