//! The options of the temporary group of a drill.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::PoisonError;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use tanist_admin::duration::{self, whole_millis};
use tanist_admin::environment::QuorumOption;
use tanist_local::drill::full_disk::require_stored;
use tanist_local::drill::report::Run;
use tanist_local::drill::settings::ExtraDirectives;
use tanist_local::drill::{Experiment, Fault, Target};
use tanist_local::group::temporary::{self, Own, Throwaway, remove_left_over};
use tanist_local::group::{GroupSpec, config};
use tanist_local::links::namespaces;
use tanist_local::ports;
use tanist_local::process::{Program, lock_starts};
use tanist_topology::{Directives, Network, Topology};

use super::recovery;
use crate::configuration;

/// The values that the directives accept.
const DOWN_AFTER_RANGE: RangeInclusive<Duration> =
    Duration::from_millis(1)..=Duration::from_millis(u32::MAX as u64);

/// Size, programs and settings of a temporary group.
#[derive(Args, Clone, Debug)]
pub(crate) struct GroupOptions {
    /// down-after-milliseconds of the sentinels, or cluster-node-timeout; a bare number means milliseconds [default: 1s, and
    /// silent-after-milliseconds 300]
    #[arg(long, value_name = "TIME", value_parser = duration::within(duration::millis, DOWN_AFTER_RANGE))]
    pub(super) down_after: Option<Duration>,
    /// Test a cluster with this many shards instead of a group with sentinels; the fault hits the first shard
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=512), conflicts_with_all = ["sentinels", "sentinel_directive", "sentinel_bin", "proxies"])]
    pub(super) shards: Option<u16>,
    /// Number of nodes, at least 2 [default: 3; in each shard of a cluster: 2]
    #[arg(long, value_parser = clap::value_parser!(u16).range(2..))]
    pub(super) nodes: Option<u16>,
    /// Number of sentinels [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) sentinels: Option<u16>,
    /// First port of the temporary group; the others follow [default: any free ports]
    #[arg(long)]
    pub(super) port: Option<u16>,
    #[command(flatten)]
    pub(super) quorum_commit: QuorumOption,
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

impl GroupOptions {
    /// Gives another server an append-only file like that of Tanist, unless a directive turns it off. `tanist up` does the same.
    pub(crate) fn with_append_only_file(mut self) -> GroupOptions {
        self.directive.splice(..0, self.server_bin.is_some().then(|| "appendonly yes".to_owned()));
        self
    }

    /// Adds what these faults need: only a node that stores its data notices a full disk.
    fn for_faults(&self, faults: &[Fault]) -> GroupOptions {
        let options = self.clone();
        if faults.contains(&Fault::FullDisk) { options.with_append_only_file() } else { options }
    }

    /// Adds directives for the nodes, which override earlier ones.
    pub(crate) fn with_directives(mut self, lines: &[&str]) -> GroupOptions {
        self.directive.extend(lines.iter().map(|line| (*line).to_owned()));
        self
    }

    /// Uses TLS for all connections, or for none.
    pub(crate) fn with_tls(self, tls: bool) -> GroupOptions {
        GroupOptions { tls, ..self }
    }

    /// Describes the group.
    pub(crate) fn setting(&self) -> String {
        let (nodes, sentinels) = (self.nodes(), self.sentinels());
        if let Some(shards) = self.shards {
            return format!("{shards} shards of {nodes} nodes");
        }
        format!("{nodes} nodes, {sentinels} sentinels, down-after {} ms", self.down_after())
    }

    /// Returns the directives of nodes and sentinels.
    pub(crate) fn given_directives(&self) -> Vec<String> {
        [self.node_directives(), self.sentinel_directive.clone()].concat()
    }

    fn node_directives(&self) -> Vec<String> {
        let quorum = self.quorum_commit.word().filter(|_| self.server_bin.is_none());
        quorum
            .map(|word| format!("quorum-commit {word}"))
            .into_iter()
            .chain(self.directive.iter().cloned())
            .collect()
    }

    pub(crate) fn extra_directives(&self) -> ExtraDirectives {
        ExtraDirectives::new(&self.node_directives(), &self.sentinel_directive)
    }

    /// Rejects options with which the group cannot start, or cannot accept a write. Starts nothing.
    pub(crate) fn check(&self, faults: &[Fault]) -> Result<()> {
        let spec = self.for_faults(faults).spec(Network::Direct)?;
        let (layout, _) = configuration::check(&spec)?;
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
        if loaded.config.cluster_enabled && self.shards.is_none() {
            bail!("a drill tests a group with sentinels. Leave out 'cluster-enabled yes', or use --shards");
        }
        if self.shards == Some(1) && nodes == 2 {
            bail!("two nodes are no majority without one of them. Use --shards 2, or --nodes 3");
        }
        if loaded.config.quorum_commit_forming && !loaded.config.quorum_commit.is_required() {
            bail!("with 'quorum-commit-forming yes', the primary refuses every write. Leave it out");
        }
        if faults.contains(&Fault::FullDisk) {
            let config = &loaded.config;
            require_stored(config.appendonly, !config.save.is_empty() && config.stop_writes_on_bgsave_error)?;
        }
        Ok(())
    }

    /// Runs a drill on a group of its own.
    pub(crate) fn drill(
        &self,
        experiment: &Experiment,
        temporary_dir: &Own,
        phase: &mut dyn FnMut(usize),
    ) -> Result<Run> {
        let spec = self.for_faults(&[experiment.fault]).spec(self.network(experiment.fault))?;
        let spec = configuration::checked(spec)?;
        let is_own = self.server_bin.is_none() && self.sentinel_bin.is_none();
        if is_own {
            recovery::require_of_planned(&spec.topology, experiment)?;
        }
        *temporary_dir.lock().unwrap_or_else(PoisonError::into_inner) = Some(spec.dir.clone());
        let mut throwaway = Throwaway::start(&spec, self.keep)?;
        if !is_own {
            // Only the running members show which programs these are.
            recovery::require_of_running(&throwaway.group.layout, experiment)?;
        }
        let result = experiment.run(Target::local(&mut throwaway.group), phase);
        throwaway.keep |= result.is_err();
        result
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
        self.nodes.unwrap_or(if self.shards.is_some() { 2 } else { 3 })
    }

    fn sentinels(&self) -> u16 {
        self.sentinels.unwrap_or(3)
    }

    /// Returns `down-after-milliseconds`.
    pub(crate) fn down_after(&self) -> u64 {
        self.down_after.map_or(config::DOWN_AFTER_MS, whole_millis)
    }

    fn cluster(&self, shards: u16) -> Result<Topology> {
        let nodes = shards
            .checked_mul(self.nodes())
            .filter(|nodes| *nodes <= 1024)
            .context("a cluster has at most 1024 nodes")?;
        let port = self.port.map_or_else(|| ports::free_block(2 * nodes), Ok)?;
        Topology::local_cluster("drill", shards, self.nodes(), port)?.with_adjacent_bus()
    }

    fn group(&self, network: Network) -> Result<Topology> {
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
        Topology::local("drill", (self.nodes(), port), (self.sentinels(), sentinel_port))
    }

    fn spec(&self, network: Network) -> Result<GroupSpec> {
        let mut topology = self.shards.map_or_else(|| self.group(network), |shards| self.cluster(shards))?;
        topology.directives.extend(Directives::of_options(
            &self.node_directives(),
            &self.sentinel_directive,
            self.down_after.map(whole_millis),
        ));
        let is_own = self.server_bin.is_none() && self.sentinel_bin.is_none();
        ensure!(
            is_own || self.quorum_commit.choice != Some(true),
            "--quorum-commit needs the server and the sentinel of Tanist"
        );
        if self.server_bin.is_some() {
            // Its saves would fork in the middle of the measurement.
            topology.directives.node.insert(0, "save \"\"".to_owned());
        }
        if is_own {
            topology.quorum_commit = self.quorum_commit.choice;
            configuration::add_quorum_commit(&mut topology);
        }
        configuration::add_detection(
            &mut topology,
            [&self.server_bin, &self.sentinel_bin].map(Option::is_none),
        )?;
        Ok(GroupSpec {
            network,
            server: Program::given(self.server_bin.as_ref()),
            sentinel: Program::given(self.sentinel_bin.as_ref()),
            tls: self.tls,
            ..temporary::spec("drill", topology)
        })
    }
}
