//! Temporary groups for drills. They are removed afterwards, also after Ctrl-C.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use clap::Args;
use tanist_replication::MAX_MEMBERS;

use super::report::Run;
use super::settings::ExtraDirectives;
use super::{Fault, Options, run, unique};
use crate::cluster::{
    Cluster, ClusterSpec, Directives, Identity, Layout, Network, Program, Signal, Topology, Watcher, config,
    lock_starts, ports,
};
use crate::links::namespaces;
use crate::output;
use crate::signals;

/// Size, programs and settings of a temporary group.
#[derive(Args, Clone, Debug)]
pub struct ClusterOptions {
    /// down-after-milliseconds of the sentinels [default: 1000]
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..=u64::from(u32::MAX)))]
    pub(super) down_after: Option<u64>,
    /// Number of nodes, at least 2 [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u16).range(2..))]
    pub(super) nodes: Option<u16>,
    /// Number of sentinels [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) sentinels: Option<u16>,
    /// First port of the temporary group; the others follow [default: any free ports]
    #[arg(long)]
    pub(super) port: Option<u16>,
    /// Directive for every node, 'NAME VALUE'; can be repeated
    #[arg(long, value_name = "LINE")]
    pub(super) directive: Vec<String>,
    /// Directive for every sentinel; %name% is the group's name; can be repeated
    #[arg(long, value_name = "LINE")]
    pub(super) sentinel_directive: Vec<String>,
    /// Server program to test, such as /usr/bin/redis-server [default: Tanist]
    #[arg(long, value_name = "PATH")]
    pub(super) server_bin: Option<PathBuf>,
    /// Sentinel program to test, such as /usr/bin/redis-sentinel [default: Tanist]
    #[arg(long, value_name = "PATH")]
    pub(super) sentinel_bin: Option<PathBuf>,
    /// For cut-off: connect the hosts through local proxies, also as root
    #[arg(long)]
    pub(super) proxies: bool,
    /// Keep the directory of the temporary group
    #[arg(long)]
    pub(super) keep: bool,
    /// Use TLS for all connections, with temporary certificates.
    #[arg(skip)]
    pub(super) tls: bool,
}

impl ClusterOptions {
    /// Stores the data in an append-only file, unless a directive turns that off. `tanist up` does the same.
    pub fn with_append_only_file(mut self) -> ClusterOptions {
        self.directive.insert(0, "appendonly yes".to_owned());
        self
    }

    /// Adds directives for the nodes, which override earlier ones.
    pub fn with_directives(mut self, lines: &[&str]) -> ClusterOptions {
        self.directive.extend(lines.iter().map(|line| (*line).to_owned()));
        self
    }

    /// Uses TLS for all connections, or for none.
    pub(super) fn with_tls(self, tls: bool) -> ClusterOptions {
        ClusterOptions { tls, ..self }
    }

    /// Describes the group.
    pub fn setting(&self) -> String {
        let (nodes, sentinels) = (self.nodes(), self.sentinels());
        format!("{nodes} nodes, {sentinels} sentinels, down-after {} ms", self.down_after())
    }

    /// Returns the directives of nodes and sentinels.
    pub fn given_directives(&self) -> Vec<String> {
        [self.directive.clone(), self.sentinel_directive.clone()].concat()
    }

    pub(super) fn extra_directives(&self) -> ExtraDirectives {
        ExtraDirectives::new(&self.directive, &self.sentinel_directive)
    }

    /// Rejects options with which the group cannot start, or cannot accept a write. Starts nothing.
    pub(crate) fn check(&self, faults: &[Fault]) -> Result<()> {
        let spec = self.spec(Network::Direct)?;
        let (layout, _) = Cluster::check(&spec)?;
        // Network namespaces have ports of their own.
        if self.port.is_some() && faults != [Fault::CutOff] {
            remove_left_over(&std::env::temp_dir());
            ports::require_free(layout.addresses())?;
        }
        let Some(node) = layout.nodes().next() else { return Ok(()) };
        let text = config::first(&layout, node, &spec.topology.directives);
        // Other programs may have other directives.
        let Ok(loaded) = config::read_node(&layout, node, text.as_bytes()) else { return Ok(()) };
        let (nodes, needed) = (self.nodes(), loaded.config.min_replicas_to_write);
        if loaded.config.min_replicas_max_lag > 0 && u64::from(needed) >= u64::from(nodes) {
            bail!(
                "with min-replicas-to-write {needed}, a primary with {replicas} replicas refuses every write \
                 (NOREPLICAS). Use --nodes {}, or 'min-replicas-to-write {replicas}'",
                u64::from(needed) + 1,
                replicas = nodes - 1
            );
        }
        if loaded.config.quorum_commit && usize::from(nodes) > MAX_MEMBERS {
            bail!("quorum commit counts at most {MAX_MEMBERS} nodes. Use --nodes {MAX_MEMBERS}");
        }
        Ok(())
    }

    /// Runs a drill on a group of its own. Returns the result, and the name and version of the server.
    pub fn drill(
        &self,
        options: &Options,
        temporary_dir: &Own,
        phase: &mut dyn FnMut(usize),
    ) -> Result<(Run, String)> {
        let stored = (options.fault == Fault::FullDisk).then(|| self.clone().with_append_only_file());
        let spec = stored.as_ref().unwrap_or(self).spec(self.network(options.fault))?;
        *temporary_dir.lock().unwrap_or_else(PoisonError::into_inner) = Some(spec.dir.clone());
        let mut throwaway = Throwaway::start(&spec, self.keep)?;
        let result = run(&mut throwaway.cluster, options, phase);
        throwaway.keep |= result.is_err();
        Ok((result?, version(&throwaway.cluster.layout)))
    }

    fn network(&self, fault: Fault) -> Network {
        // Ctrl-C waits until the namespaces that this creates have been removed.
        let _lock = lock_starts();
        match fault {
            Fault::CutOff if !self.proxies && namespaces::available() => Network::Namespaces,
            Fault::CutOff => Network::Proxies,
            _ => Network::Direct,
        }
    }

    fn nodes(&self) -> u16 {
        self.nodes.unwrap_or(3)
    }

    fn sentinels(&self) -> u16 {
        self.sentinels.unwrap_or(3)
    }

    /// Returns `down-after-milliseconds`.
    pub(crate) fn down_after(&self) -> u64 {
        self.down_after.unwrap_or(1000)
    }

    fn spec(&self, network: Network) -> Result<ClusterSpec> {
        let port = match self.port {
            Some(port) => port,
            None => {
                let ports_per_member = if network == Network::Proxies { 2 } else { 1 };
                let count = self
                    .nodes()
                    .checked_add(self.sentinels())
                    .and_then(|members| members.checked_mul(ports_per_member))
                    .context("too many nodes and sentinels for the available ports")?;
                ports::free_block(count)?
            }
        };
        let sentinel_port =
            port.checked_add(self.nodes()).context("--port is too high: the last port is 65535")?;
        let topology = Topology::local("drill", (self.nodes(), port), (self.sentinels(), sentinel_port))?;
        Ok(ClusterSpec {
            dir: temporary_dir("drill"),
            topology: Topology { directives: self.directives(), ..topology },
            network,
            server: program(self.server_bin.as_ref()),
            sentinel: program(self.sentinel_bin.as_ref()),
            tls: self.tls,
        })
    }

    fn directives(&self) -> Directives {
        // Without snapshots a restarted node is empty. The debug command is needed to compare the nodes' data.
        let mut node = vec!["save \"\"".to_owned(), "enable-debug-command yes".to_owned()];
        node.extend(self.directive.iter().cloned());
        let mut sentinel = vec![format!("down-after-milliseconds {}", self.down_after())];
        sentinel.extend(self.sentinel_directive.iter().cloned());
        Directives { node, sentinel, ..Directives::default() }
    }
}

/// Directory of the running temporary group.
pub type Own = Arc<Mutex<Option<PathBuf>>>;

/// Returns a new path for a temporary group. It contains this process, so that the next command can remove what a killed
/// one has left.
pub fn temporary_dir(purpose: &str) -> PathBuf {
    let me = Identity::of(std::process::id() as i32).map_or(0, |me| me.started);
    std::env::temp_dir().join(format!("tanist-{purpose}-{}-{me}-{:08x}", std::process::id(), unique()))
}

/// Returns the process that created a temporary group.
fn owner(dir: &Path) -> Option<Identity> {
    let name = dir.file_name()?.to_str()?.strip_prefix("tanist-")?;
    let [_, pid, started, _] = name.split('-').collect::<Vec<_>>()[..] else { return None };
    Some(Identity { pid: pid.parse().ok()?, started: started.parse().ok()? })
}

/// Removes temporary groups that are still running although their command was killed. Stopped ones were kept on purpose.
fn remove_left_over(parent: &Path) {
    for entry in std::fs::read_dir(parent).into_iter().flatten().flatten() {
        let dir = entry.path();
        if owner(&dir).is_some_and(|owner| !owner.alive())
            && let Ok(mut cluster) = Cluster::open(&dir)
            && cluster.layout.running().next().is_some()
        {
            kill_cluster(&mut cluster, false);
        }
    }
}

/// On Ctrl-C, removes the temporary group with its processes and directory, and exits.
pub fn abandon_on_stop(temporary_dir: Own) -> Result<()> {
    signals::on_stop(move || {
        // Held until the exit, so that the drill starts no other process and prints nothing.
        let _lock = lock_starts();
        if let Some(dir) = temporary_dir.lock().unwrap_or_else(PoisonError::into_inner).take() {
            match Cluster::open(&dir) {
                Ok(mut cluster) => kill_cluster(&mut cluster, false),
                // No process was started yet; usually the directory does not exist either.
                Err(_) => drop(std::fs::remove_dir_all(&dir)),
            }
        }
        namespaces::remove_own();
        std::process::exit(130);
    })
}

/// The program of `--server-bin` or `--sentinel-bin`. Makes relative paths absolute, since members run in their own
/// directories.
pub fn program(path: Option<&PathBuf>) -> Program {
    path.map_or(Program::Own, |p| match p.components().count() {
        1 if !p.is_absolute() => Program::Path(p.clone()),
        _ => Program::Path(std::path::absolute(p).unwrap_or_else(|_| p.clone())),
    })
}

/// Name and version that the nodes report.
pub fn version(layout: &Layout) -> String {
    let view = Watcher::new(Duration::from_secs(1)).poll(layout);
    view.nodes.into_iter().map(|n| n.version).find(|v| !v.is_empty()).unwrap_or_default()
}

/// A temporary group; stopped and removed when dropped.
#[derive(Debug)]
pub struct Throwaway {
    /// The running group.
    pub cluster: Cluster,
    /// Keep the directory.
    pub keep: bool,
}

impl Throwaway {
    /// Creates and starts the group, and waits until all members agree on the primary.
    pub fn start(spec: &ClusterSpec, keep: bool) -> Result<Throwaway> {
        let mut throwaway = Throwaway::create(spec, keep)?;
        throwaway.start_members()?;
        Ok(throwaway)
    }

    /// Creates the group without starting its members.
    pub fn create(spec: &ClusterSpec, keep: bool) -> Result<Throwaway> {
        let _lock = lock_starts();
        remove_left_over(&std::env::temp_dir());
        // Those groups, and that of the previous run, have other certificates.
        crate::client::forget_tls();
        Ok(Throwaway { cluster: Cluster::create(spec)?, keep })
    }

    /// Starts the members, and waits until all of them agree on the primary.
    pub fn start_members(&mut self) -> Result<()> {
        let limit = Duration::from_secs(60);
        let started = self.cluster.start(limit, || Ok(()));
        let agreed = started.and_then(|()| self.cluster.wait_agreement(limit, || Ok(())));
        self.keep |= agreed.is_err();
        agreed.with_context(|| format!("see the logs in {}", self.cluster.layout.dir.display()))?;
        Ok(())
    }
}

impl Drop for Throwaway {
    fn drop(&mut self) {
        let _lock = lock_starts();
        kill_cluster(&mut self.cluster, self.keep);
    }
}

/// Kills all members and, without `keep`, deletes the directory.
fn kill_cluster(cluster: &mut Cluster, keep: bool) {
    for process in cluster.layout.members.iter().filter_map(|member| member.process) {
        process.signal(Signal::KILL);
        process.wait_gone(Duration::from_secs(5));
    }
    cluster.reap();
    let dir = &cluster.layout.dir;
    if keep {
        output::print_stderr(format_args!("the group's directory is {}", dir.display()));
    } else if let Err(e) = std::fs::remove_dir_all(dir) {
        output::print_stderr(format_args!("cannot remove {}: {e}", dir.display()));
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::cluster::Member;

    /// A group with one running member in a directory of this name.
    fn cluster(parent: &Path, name: &str) -> (Layout, std::process::Child) {
        let mut layout = Layout { dir: parent.join(name), ..Layout::sample() };
        let dir = layout.member_dir(&layout.members[0]);
        std::fs::create_dir_all(&dir).unwrap();
        let child = Command::new("sleep").arg("60").current_dir(&dir).spawn().unwrap();
        let process = Identity::of(child.id() as i32);
        layout.members[0] = Member { process, ..layout.members[0].clone() };
        layout.save().unwrap();
        (layout, child)
    }

    #[test]
    fn running_clusters_of_killed_commands_are_removed() {
        let parent = std::env::temp_dir().join(format!("left-over-{:08x}", unique()));
        let own = temporary_dir("test");
        let (used, mut used_child) = cluster(&parent, own.file_name().unwrap().to_str().unwrap());
        // No process has this start time.
        let (left, mut left_child) = cluster(&parent, "tanist-test-1-0-00000000");
        remove_left_over(&parent);
        assert!(used.members[0].alive() && used.dir.exists());
        assert!(!left.members[0].alive() && !left.dir.exists());
        for child in [&mut used_child, &mut left_child] {
            child.kill().unwrap();
            child.wait().unwrap();
        }
        std::fs::remove_dir_all(parent).unwrap();
    }
}
