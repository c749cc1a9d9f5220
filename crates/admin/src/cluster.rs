//! Clusters that `tanist` did not start: everything is asked from their nodes, which may be those of Redis or Valkey.

use std::io::ErrorKind;

use anyhow::{Context, Result, anyhow, ensure};
use tanist_advice::Deployment;
pub use tanist_advice::Survey;
use tanist_advice::deployment::Node;
pub(crate) use tanist_advice::survey::crowded_place;
use tanist_client::{Account, TlsOptions};
pub use tanist_observation::{Listed, Map, SLOTS};
use tanist_topology::{Endpoint, Kind};
use tanist_types::SlotSet;

use crate::environment::{self, Users};
use crate::observe::{self, Depth, Observer, cluster_map, node_state, note_host_names};

/// A running cluster.
#[derive(Debug)]
pub struct Cluster {
    /// The nodes to ask for the map: the given one, and then those of the last map.
    known: Vec<String>,
    /// The last map with slots that [`Cluster::survey_same`] has accepted.
    last: Option<Map>,
    /// The login on the nodes.
    pub account: Account,
}

/// Returns `HOST:PORT`, with an IPv6 address in brackets.
pub(crate) fn address_of(node: &Endpoint) -> String {
    if node.host.contains(':') { format!("[{}]:{}", node.host, node.port) } else { node.to_string() }
}

/// Asks the other nodes in the `cluster-config-file` of a stopped node for the slots of its shard. Returns `None` if the file
/// lists no other node. `password` is used if the environment has none.
pub fn slots_of_stopped_node(
    file: &str,
    tls: &TlsOptions,
    password: Option<&str>,
) -> Option<Result<SlotSet>> {
    /// Each silent node costs a timeout.
    const ATTEMPTS: usize = 4;
    let stored = Map::parse(file, "");
    let (own, mut others) =
        (stored.own()?, Vec::from_iter(stored.nodes().iter().filter(|node| !node.is_own)));
    note_host_names(&stored);
    others.sort_by_key(|node| node.slots.is_empty());
    let ask = |node: &Listed| {
        let account = Users::default().account(Kind::Node, &environment::Group::for_command(tls)?);
        let mut cluster = Cluster::with_account(&node.address, account);
        cluster.account.password = cluster.account.password.or(password.map(str::to_owned));
        let map = cluster.map_of(&node.address)?;
        let primary =
            map.primary_of(&own.id).with_context(|| format!("{} does not list this node", node.address))?;
        Ok(primary.slot_set())
    };
    let mut replies = others.into_iter().take(ATTEMPTS).map(ask);
    Some(replies.next()?.or_else(|error| replies.flatten().next().ok_or(error)))
}

impl Cluster {
    /// Prepares to ask the first of these nodes that replies.
    pub(crate) fn of_nodes(known: Vec<String>, account: Account) -> Cluster {
        Cluster { known, last: None, account }
    }

    /// Prepares to ask the node at this address.
    pub(crate) fn with_account(node: &str, account: Account) -> Cluster {
        Cluster::of_nodes(vec![node.to_owned()], account)
    }

    /// Asks only these nodes for the map from now on, because the others are about to leave.
    pub(crate) fn ask_only<'a>(&mut self, nodes: impl Iterator<Item = &'a Listed>) {
        self.known = nodes.map(|node| node.address.clone()).collect();
    }

    /// Reads the settings and the state of a node, which need not be in the cluster.
    pub(crate) fn node(&self, address: &str) -> Result<Node> {
        observe::node(&self.account, address, Depth::Settings)
    }

    /// Reads the map of a node, which need not be in the cluster.
    pub(crate) fn map_of(&self, address: &str) -> Result<Map> {
        cluster_map(&mut self.account.connect(address)?, address).map_err(|error| match error.kind() {
            ErrorKind::PermissionDenied => {
                anyhow!("{address} refuses: {error} Set REDISCLI_AUTH or TANIST_PASSWORD")
            }
            ErrorKind::Other => anyhow!("{address} is no node of a cluster, or refuses: {error}"),
            _ => anyhow!(error).context(format!("{address} does not reply")),
        })
    }

    /// Asks all nodes of whatever cluster is at the known addresses.
    pub fn survey(&mut self) -> Result<Survey> {
        self.last = None;
        self.survey_same()
    }

    /// Asks the known nodes, and all others in their map.
    pub fn observe(&self, depth: Depth) -> Result<Deployment> {
        let start = Vec::from_iter(self.known.iter().map(|address| (Kind::Node, address.clone())));
        Observer { node_account: self.account.clone(), ..Observer::default() }.observe(&start, depth)
    }

    /// Returns the map of the first known node that replies. Passes over a node that has got the address of one of the last
    /// survey, or was reset.
    pub(crate) fn map(&self) -> Result<Map> {
        let mut maps = self.known.iter().map(|address| {
            let map = self.map_of(address)?;
            let is_same = self.last.as_ref().is_none_or(|last| map.continues(last));
            ensure!(is_same, "the node at {address} is no longer one of the cluster");
            Ok(map)
        });
        maps.next().context("there is no node")?.or_else(|error| maps.flatten().next().ok_or(error))
    }

    /// Asks all nodes of the cluster that was asked before.
    pub(crate) fn survey_same(&mut self) -> Result<Survey> {
        let map = self.map()?;
        self.last = map.has_owners().then(|| map.clone());
        self.known.truncate(1);
        self.known.extend(map.nodes().iter().map(|node| node.address.clone()));
        let states = observe::side_by_side(&mut self.known[1..], |address| {
            let state =
                self.account.connect(address).and_then(|mut node| Ok(node_state(&mut node, address)?));
            state.map_err(|error| observe::absence(&error))
        });
        Ok(Survey::new(map, states.iter().map(Result::as_ref)))
    }
}
