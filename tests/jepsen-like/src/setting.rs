//! The options that describe the group of a run, and how the run is reported.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use histories::Loss;
use tanist_admin::environment::read_topology;
use tanist_admin::observe::Depth;
use tanist_local::drill::settings::{ExtraDirectives, Settings};
use tanist_local::group::{GroupSpec, Layout, Watcher, temporary};
use tanist_local::ports;
use tanist_local::process::Program;
use tanist_topology::{Directives, Network, Topology};

use crate::events::Counts;
use crate::faults::{GroupFault, Schedule};
use crate::report::Injected;

/// The group of a test.
#[derive(Args, Debug)]
pub(crate) struct Setting {
    /// down-after-milliseconds [default: 1000]
    #[arg(long)]
    down_after: Option<u64>,
    /// First port of the members; the others follow [default: any free ones]
    #[arg(long)]
    port: Option<u16>,
    /// Another server program
    #[arg(long, value_name = "PATH")]
    server_bin: Option<PathBuf>,
    /// Another sentinel program
    #[arg(long, value_name = "PATH")]
    sentinel_bin: Option<PathBuf>,
    /// Directive for every node, 'NAME VALUE'; can be repeated
    #[arg(long, value_name = "LINE")]
    directive: Vec<String>,
    /// Directive for every sentinel; %name% is the group's name; can be repeated
    #[arg(long, value_name = "LINE")]
    sentinel_directive: Vec<String>,
    /// File that describes the members and their directives, instead of the options for them
    #[arg(long, value_name = "FILE", conflicts_with_all = ["nodes", "sentinels", "port"])]
    topology: Option<PathBuf>,
    /// Test a cluster with this many shards. The clients use the first one, and faults of sentinels hit the others
    #[arg(long, value_parser = clap::value_parser!(u16).range(2..=10), conflicts_with_all = ["topology", "sentinels", "sentinel_bin", "mixed"])]
    pub(crate) shards: Option<u16>,
    /// Number of nodes, or of those in each shard
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(2..=50))]
    nodes: u16,
    /// Number of sentinels
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(2..=50))]
    sentinels: u16,
    /// Inject two faults at a time if possible
    #[arg(long)]
    pairs: bool,
    /// Simulate the hosts on the loopback device, as on machines without network namespaces
    #[arg(long)]
    pub(crate) proxies: bool,
    /// Run Tanist instead of --server-bin on every second node
    #[arg(long, requires = "server_bin")]
    pub(crate) mixed: bool,
}

/// Returns the settings that decide which writes are kept, as the running nodes report them.
pub(crate) fn active_settings(layout: &Layout) -> Vec<String> {
    let view = Watcher::new(Duration::from_secs(2)).observe(layout, Depth::Settings);
    Settings::of(&view.deployment, &ExtraDirectives::default()).durability()
}

/// Describes a run that belongs to no plan.
pub(crate) fn unnamed_plan(faults: &[String]) -> String {
    format!("a run without a plan (faults: {})", faults.join(", "))
}

/// Counts the faults of each kind.
pub(crate) fn counts(injected: &[Injected]) -> Counts {
    let mut counts = BTreeMap::new();
    for fault in injected {
        *counts.entry(fault.fault.name()).or_insert(0) += 1;
    }
    counts
}

impl Setting {
    /// Describes a group in a temporary directory.
    pub(crate) fn spec(&self, name: &str, network: Network) -> Result<GroupSpec> {
        let mut topology = match &self.topology {
            Some(file) => {
                let mut topology = read_topology(file)?;
                topology.directives.node.splice(..0, topology.quorum_commit_lines());
                let smallest = topology.nodes.len().min(topology.sentinels.len());
                ensure!(smallest >= 2, "{}: the test needs two nodes and two sentinels", file.display());
                topology
            }
            None => self.local_topology(name)?,
        };
        // Each plan states its guarantee and its files, for Tanist and the other servers alike.
        topology.directives.node.insert(0, "save \"\"".to_owned());
        if self.server_bin.is_none() {
            topology
                .directives
                .node
                .splice(..0, ["quorum-commit no", "replica-reads local"].map(str::to_owned));
        }
        topology.directives.extend(Directives::of_options(
            &self.directive,
            &self.sentinel_directive,
            self.down_after,
        ));
        if topology.shards > 0 {
            topology.directives.move_to_cluster()?;
        }
        let [server, sentinel] =
            [&self.server_bin, &self.sentinel_bin].map(|path| Program::given(path.as_ref()));
        tanist::configuration::checked(GroupSpec {
            network,
            server,
            sentinel,
            ..temporary::spec("jepsen", topology)
        })
    }

    fn local_topology(&self, name: &str) -> Result<Topology> {
        if let Some(shards) = self.shards {
            let port = self.port.map_or_else(|| ports::free_block(2 * shards * self.nodes), Ok)?;
            return Topology::local_cluster(name, shards, self.nodes, port)?.with_adjacent_bus();
        }
        // Proxies need as many ports as the members.
        let port = self.port.map_or_else(|| ports::free_block(2 * (self.nodes + self.sentinels)), Ok)?;
        let sentinel_port = port.checked_add(self.nodes).context("the ports would exceed 65535")?;
        Topology::local(name, (self.nodes, port), (self.sentinels, sentinel_port))
    }

    /// The name of the server program.
    pub(crate) fn server(&self) -> String {
        let name = self.server_bin.as_ref().and_then(|path| path.file_name());
        let name = name.map_or_else(|| "Tanist".to_owned(), |name| name.to_string_lossy().into_owned());
        if self.mixed { format!("{name} and Tanist") } else { name }
    }

    /// Returns the acknowledged writes that may be lost with these programs, if faults alone allow `loss`.
    pub(crate) fn loss(&self, loss: Loss) -> Loss {
        // A new primary need not be the node with the last writes.
        if self.mixed { loss.max(Loss::Last) } else { loss }
    }

    pub(crate) fn schedule(&self, faults: Vec<GroupFault>, seconds: u64, seed: u64) -> Schedule {
        Schedule {
            faults,
            pairs: self.pairs,
            duration: Duration::from_secs(seconds),
            seed,
            expected: Vec::new(),
        }
    }
}
