//! `tanist up` and `tanist down`: start and stop a local group.

mod applied;
mod connect_help;
mod data_files;
mod live;
mod relocate;
pub(crate) mod restart;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Error, Result, bail};
use clap::Args;
use tanist_admin::duration::whole_millis;
use tanist_admin::environment::{QuorumOption, read_topology};
use tanist_admin::output::{print_progress, print_stderr, print_verbatim};
use tanist_admin::signals;
use tanist_admin::suggest::DEFAULT_DIR;
use tanist_config::choice::QuorumCommit;
use tanist_local::group::{GroupSpec, Layout, LocalGroup, View};
use tanist_local::ports;
use tanist_local::process::{Identity, Program, Signal};
use tanist_topology::hosts::loopback_addresses;
use tanist_topology::{Directives, Network, Topology};

use self::applied::Applied;
use crate::configuration;

/// The file that marks the directory of a group until a restore has filled and started it.
pub(crate) const UNFILLED: &str = "restore-incomplete";

/// Start a group or a cluster on this host and show its state; Ctrl-C stops it.
#[derive(Args, Debug, Default)]
pub(crate) struct Up {
    /// File that describes the group: its members and their directives. Each of its hosts gets a loopback address
    #[arg(long, value_name = "FILE", conflicts_with_all = ["shards", "nodes", "sentinels", "port", "sentinel_port", "name"])]
    topology: Option<PathBuf>,
    /// Start a cluster with this many shards instead of a group with sentinels
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=512), conflicts_with_all = ["sentinels", "sentinel_port", "sentinel_directive", "sentinel_bin"])]
    shards: Option<u16>,
    /// Number of nodes: one primary, the others replicas [default in a new group: 3; in each shard of a cluster: 2]
    #[arg(long)]
    nodes: Option<u16>,
    /// Number of sentinels [default in a new group: 3]
    #[arg(long)]
    sentinels: Option<u16>,
    /// Directory for data, configuration and logs; created if missing
    #[arg(long, default_value = DEFAULT_DIR)]
    dir: PathBuf,
    /// Port of the first node; the others follow [default in a new group: 6379]
    #[arg(long)]
    port: Option<u16>,
    /// Port of the first sentinel; the others follow [default in a new group: 26379]
    #[arg(long)]
    sentinel_port: Option<u16>,
    /// Port of the proxy [default: its last one, or 6378 with the default --port, or any free one]
    #[arg(long)]
    proxy_port: Option<u16>,
    /// Name that clients send to the sentinels [default in a new group: tanist]
    #[arg(long)]
    name: Option<String>,
    /// How long a node must be unreachable before the sentinels consider it down; a bare number means milliseconds
    /// [default in a new group: 1s]
    #[arg(long, value_name = "TIME", value_parser = tanist_admin::duration::millis)]
    down_after: Option<Duration>,
    #[command(flatten)]
    quorum_commit: QuorumOption,
    /// Use TLS for all connections, with new certificates in the directory 'tls'
    #[arg(long)]
    tls: bool,
    /// Directive for every node, 'NAME VALUE'; can be repeated
    #[arg(long, value_name = "LINE")]
    directive: Vec<String>,
    /// Directive for every sentinel; %name% is the group's name; can be repeated
    #[arg(long, value_name = "LINE")]
    sentinel_directive: Vec<String>,
    /// Return when the group is ready; stop it with `tanist down`
    #[arg(long)]
    detach: bool,
    /// Server program to run, such as /usr/bin/redis-server [default in a new group: Tanist]
    #[arg(long, value_name = "PATH")]
    server_bin: Option<PathBuf>,
    /// Sentinel program to run, such as /usr/bin/redis-sentinel [default in a new group: Tanist]
    #[arg(long, value_name = "PATH")]
    sentinel_bin: Option<PathBuf>,
}

/// The usual port of a proxy belongs to the second node here.
const PROXY_PORT: u16 = 6378;
/// Time limit for members to start and to agree on the primary.
const START_TIMEOUT: Duration = Duration::from_secs(60);

impl Up {
    /// Returns the options for one node with one sentinel, on free ports.
    pub(crate) fn for_a_look(dir: &Path, directive: Vec<String>) -> Result<Up> {
        let port = ports::free_block(2)?;
        Ok(Up {
            dir: dir.to_owned(),
            nodes: Some(1),
            sentinels: Some(1),
            port: Some(port),
            sentinel_port: Some(port + 1),
            directive,
            detach: true,
            ..Up::default()
        })
    }

    /// Starts the group. In the foreground, returns after it has been stopped.
    pub(crate) fn execute(&self) -> Result<()> {
        if self.dir.join(UNFILLED).exists() {
            bail!("the restore into {} is incomplete; repeat it", self.dir.display());
        }
        self.execute_with(|_| Ok(()))
    }

    /// The same, after `fill` has put files into the directory of the first node.
    pub(crate) fn execute_with(&self, fill: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
        let (mut group, quorum_commit) = self.prepare()?;
        group.layout.nodes().next().map_or(Ok(()), |node| fill(&group.layout.member_dir(node)))?;
        let stop = signals::stop_flag()?;
        // Until the group is ready, `tanist down` stops this process, which then stops the members that it has
        // started.
        let previous_supervisor =
            group.layout.supervisor.replace(Identity::of(std::process::id() as i32).context("/proc")?);
        let started = self.start_members(&mut group, &stop).and_then(|view| {
            quorum_commit.map_or(Ok(()), |value| group.set_quorum_commit(&view, value, START_TIMEOUT))?;
            self.start_proxy(&mut group)?;
            Ok((
                view.agreement().map_err(Error::msg)?,
                quorum_commit
                    .map_or(self.quorum_commit.choice == Some(false), |value| value == QuorumCommit::No),
            ))
        });
        let (primary, is_asynchronous) = match started {
            Ok(started) => started,
            Err(e) => {
                // Members that were already running continue.
                return Err(match group.stop_started() {
                    Ok(_) => e,
                    Err(stop_error) => e.context(format!("{stop_error:#}; before that")),
                });
            }
        };
        if self.detach {
            group.layout.supervisor = previous_supervisor;
            if let Err(e) = group.layout.save() {
                // The group is ready, and the file is correct except for this process, which will have ended.
                print_stderr(format_args!("warning: {e:#}"));
            }
        }
        group.unlock();
        _ = print_verbatim(
            connect_help::text(&group.layout, primary, is_asynchronous, self.detach).trim_end(),
        );
        if let Some(warning) = connect_help::warning(&group.layout) {
            print_progress(warning);
        }
        if self.detach {
            return Ok(());
        }
        let result = live::show(&mut group, &stop);
        print_progress("stopping ...");
        stop_members(&mut group, false)?;
        print_progress(format_args!("stopped; the data is in {}", group.layout.dir.display()));
        result
    }

    /// Also returns the value of `quorum-commit` that an existing group must get when it runs.
    fn prepare(&self) -> Result<(LocalGroup, Option<QuorumCommit>)> {
        let mut topology = self.topology.as_deref().map(read_topology).transpose()?;
        // An existing group gets the line of the file like a directive.
        for topology in topology.iter_mut().filter(|_| self.quorum_commit.choice.is_none()) {
            let word = QuorumOption { choice: topology.quorum_commit }.word();
            topology.directives.node.splice(..0, word.map(|word| format!("quorum-commit {word}")));
        }
        if let Some(topology) = &topology {
            explain_hosts(topology)?;
        }
        let given = match &topology {
            Some(topology) => Applied::of(&topology.directives),
            None if Layout::exists(&self.dir) => Applied::read(&self.dir),
            None => Applied::default(),
        };
        let given = given.without(&self.directives());
        if !Layout::exists(&self.dir) {
            let group = LocalGroup::create(&self.spec(topology)?)?;
            given.save(&self.dir)?;
            return Ok((group, None));
        }
        let mut group = LocalGroup::open(&self.dir)?;
        let mut directives = Directives::default();
        match topology {
            Some(topology) => {
                self.check_same_members(&group.layout, &topology)?;
                directives = topology.directives;
                let applied = Applied::read(&self.dir).without(&self.directives());
                for name in applied.deleted_in(&directives) {
                    print_stderr(format_args!(
                        "warning: the file no longer has {name}, but the nodes keep its value. To change it, set another one"
                    ));
                }
                applied.remove_from(&mut directives);
            }
            None => self.check_same_spec(&group.layout)?,
        }
        directives.extend(self.directives());
        if group.layout.is_cluster() {
            directives.move_to_cluster()?;
        }
        self.check_same_programs(&group.layout)?;
        if self.tls && !group.layout.tls {
            bail!("the group in {} was created without --tls; choose another --dir", self.dir.display());
        }
        let chosen = restart::take_quorum_commit(&mut directives);
        let before = restart::first_node(&group.layout);
        restart::prepare(&mut group, &directives)?;
        // With `yes`, nodes that do not sync each write would need an operator after they have all stopped.
        let ends_syncs = before.zip(restart::first_node(&group.layout)).is_some_and(|(before, after)| {
            before.quorum_commit == QuorumCommit::Yes
                && before.syncs_each_write()
                && !after.syncs_each_write()
        });
        let quorum_commit = chosen.or(ends_syncs.then_some(QuorumCommit::Auto));
        given.save(&self.dir)?;
        Ok((group, quorum_commit))
    }

    /// Returns the directives that were given as options.
    fn directives(&self) -> Directives {
        let mut directives = Directives::of_options(
            &self.directive,
            &self.sentinel_directive,
            self.down_after.map(whole_millis),
        );
        directives.node.extend(self.quorum_commit.word().map(|word| format!("quorum-commit {word}")));
        directives
    }

    fn check_same_members(&self, layout: &Layout, topology: &Topology) -> Result<()> {
        if layout.describes(topology)? {
            return Ok(());
        }
        bail!(
            "the group in {} was not created with the name and members of this file; choose another --dir",
            layout.dir.display()
        )
    }

    /// The number and ports of members cannot change: they are in the members' own files.
    fn check_same_spec(&self, layout: &Layout) -> Result<()> {
        let dir = layout.dir.display();
        if self.name.as_ref().is_some_and(|name| *name != layout.name) {
            bail!(
                "the group in {dir} is named {}; start it without --name, or choose another --dir",
                layout.name
            );
        }
        if self.shards.is_some_and(|shards| usize::from(shards) != layout.shards) {
            let has = if layout.is_cluster() {
                format!("a cluster of {} shards", layout.shards)
            } else {
                "a group with sentinels".to_owned()
            };
            bail!("{dir} holds {has}; start it without --shards, or choose another --dir");
        }
        let (nodes, sentinels) = (layout.nodes().count() / layout.shards.max(1), layout.sentinels().count());
        let port = layout.nodes().next().map_or(0, |m| m.port);
        let sentinel_port = layout.sentinels().next().map_or(0, |m| m.port);
        let same = self.nodes.is_none_or(|n| usize::from(n) == nodes)
            && self.sentinels.is_none_or(|n| usize::from(n) == sentinels)
            && self.port.is_none_or(|p| p == port)
            && self.sentinel_port.is_none_or(|p| p == sentinel_port);
        if same {
            return Ok(());
        }
        if layout.is_cluster() {
            bail!(
                "the cluster in {dir} has shards of {nodes} nodes from port {port}; start it without these options, or choose another --dir"
            );
        }
        bail!(
            "the group in {dir} has {nodes} nodes from port {port} and {sentinels} sentinels from port \
             {sentinel_port}; start it without these options, or choose another --dir"
        )
    }

    /// The programs cannot change: another program may not be able to read the existing files.
    fn check_same_programs(&self, layout: &Layout) -> Result<()> {
        let options = [(&self.server_bin, &layout.server), (&self.sentinel_bin, &layout.sentinel)];
        if options.iter().all(|(bin, has)| bin.is_none() || Program::given(bin.as_ref()) == **has) {
            return Ok(());
        }
        bail!(
            "the group in {} was created with other programs; start it without --server-bin and --sentinel-bin, or \
             choose another --dir",
            layout.dir.display()
        )
    }

    fn start_members(&self, group: &mut LocalGroup, stop: &AtomicBool) -> Result<View> {
        let start = Instant::now();
        let (all, dir) = (group.layout.members.len(), group.layout.dir.display());
        match group.layout.running().count() {
            0 => {
                // It may have the former password of the sentinels.
                group.layout.stop_proxy();
                let proxies = usize::from(!group.layout.is_cluster());
                print_progress(format_args!("starting {} processes in {dir}", all + proxies));
            }
            up if up == all => print_progress(format_args!("completing the start in {dir}")),
            up => print_progress(format_args!(
                "starting {} of {all} members in {dir}; the others are running",
                all - up
            )),
        }
        let check_stopped = || {
            if stop.load(Ordering::Relaxed) {
                bail!("stopped before the group was ready");
            }
            Ok(())
        };
        group.start(START_TIMEOUT, check_stopped)?;
        let agreed = group.wait_agreement(START_TIMEOUT, check_stopped);
        let view = match agreed {
            Err(e) if !stop.load(Ordering::Relaxed) => {
                return Err(e.context(format!("see the logs in {}", group.layout.dir.display())));
            }
            other => other?,
        };
        print_progress(format_args!("ready after {:.1} s", start.elapsed().as_secs_f64()));
        Ok(view)
    }

    /// Starts the proxy of a group. The group works without it, so a failure is an error only if a port was requested.
    fn start_proxy(&self, group: &mut LocalGroup) -> Result<()> {
        if let Some(port) = self.proxy_port {
            return group.start_proxy(port).map(drop);
        }
        let has_default_ports = group.layout.nodes().any(|node| node.port == 6379);
        let usual = group.layout.proxy_port().or(has_default_ports.then_some(PROXY_PORT));
        if let Err(error) = group.start_proxy(usual.filter(|port| !ports::in_use(*port)).unwrap_or(0)) {
            print_stderr(format_args!("warning: {error:#}"));
        }
        Ok(())
    }

    fn spec(&self, topology: Option<Topology>) -> Result<GroupSpec> {
        let by_options = || {
            let name = self.name.as_deref().unwrap_or("tanist");
            if let Some(shards) = self.shards {
                return Topology::local_cluster(
                    name,
                    shards,
                    self.nodes.unwrap_or(2),
                    self.port.unwrap_or(6379),
                );
            }
            let nodes = (self.nodes.unwrap_or(3), self.port.unwrap_or(6379));
            Topology::local(name, nodes, (self.sentinels.unwrap_or(3), self.sentinel_port.unwrap_or(26379)))
        };
        let mut topology = topology.map_or_else(by_options, Ok)?;
        topology.directives.extend(self.directives());
        if self.server_bin.is_some() {
            // Like Tanist, it keeps its data through a crash, unless a later line turns this off.
            topology.directives.node.insert(0, "appendonly yes".to_owned());
        } else if self.sentinel_bin.is_none() {
            topology.quorum_commit = self.quorum_commit.choice.or(topology.quorum_commit);
            configuration::add_quorum_commit(&mut topology);
        }
        configuration::add_detection(
            &mut topology,
            [&self.server_bin, &self.sentinel_bin].map(Option::is_none),
        )?;
        configuration::checked(GroupSpec {
            dir: self.dir.clone(),
            topology,
            network: Network::Direct,
            server: Program::given(self.server_bin.as_ref()),
            sentinel: Program::given(self.sentinel_bin.as_ref()),
            tls: self.tls,
        })
    }
}

/// Prints which address stands for each host of the group.
fn explain_hosts(topology: &Topology) -> Result<()> {
    let hosts = loopback_addresses(topology)?;
    let others = hosts.iter().filter(|(host, ip)| *host != ip.to_string());
    let lines: Vec<String> = others.map(|(host, ip)| format!("{ip} is {host}")).collect();
    if !lines.is_empty() {
        print_progress(format_args!("on this machine, {}", lines.join(", ")));
    }
    Ok(())
}

/// Stops all members: those in `cluster.json` or, if it cannot be read, those that this process started.
fn stop_members(group: &mut LocalGroup, force: bool) -> Result<()> {
    let refreshed = group.refresh();
    for label in group.stop(force)? {
        print_progress(format_args!("{label} did not stop in time and was killed"));
    }
    refreshed
}

/// Stops the `tanist up` that runs the group in the foreground, which stops the members before it exits.
fn stop_supervisor(up: &Identity) -> Result<()> {
    up.signal(Signal::TERM);
    if !up.wait_gone(START_TIMEOUT) {
        bail!("`tanist up` (pid {}) does not stop; see its output", up.pid);
    }
    Ok(())
}

/// Stop a group and keep its data.
#[derive(Args, Debug)]
pub(crate) struct Down {
    /// Directory of the group
    #[arg(long, default_value = DEFAULT_DIR)]
    dir: PathBuf,
    /// Kill nodes that cannot save their data; unsaved data is lost
    #[arg(long)]
    force: bool,
}

impl Down {
    /// Stops the group, through the `tanist up` that runs it if there is one.
    pub(crate) fn execute(&self) -> Result<()> {
        let mut group = LocalGroup::open(&self.dir)?;
        group.layout.require_own()?;
        let start = Instant::now();
        loop {
            if let Some(up) = group.layout.supervisor.filter(Identity::alive) {
                stop_supervisor(&up)?;
                group.refresh()?;
                if group.layout.running().next().is_none() {
                    print_progress("stopped");
                    return Ok(());
                }
            }
            match group.lock() {
                Ok(()) => break,
                Err(e) if start.elapsed() > START_TIMEOUT => return Err(e),
                // Another `up` has the lock and soon records its process id, or a short command has it.
                Err(_) => sleep(Duration::from_millis(50)),
            }
            group.refresh()?;
        }
        if group.layout.running().next().is_none() {
            group.layout.stop_proxy();
            print_progress(format_args!("no member is running in {}", group.layout.dir.display()));
            return Ok(());
        }
        stop_members(&mut group, self.force)?;
        print_progress("stopped");
        Ok(())
    }
}
