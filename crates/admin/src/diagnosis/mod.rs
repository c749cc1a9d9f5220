//! Whether a group is healthy: it accepts writes, and would do so again after the next failure.
//!
//! This file collects the facts from all members, without changing anything; `rules` draws the conclusions.

mod differences;
mod logins;
mod rules;

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::IpAddr;

use crate::{identity, sentinels};
use anyhow::{Context, Result};
use tanist_protocol::{NodeStatus, info};
use tanist_topology::Endpoint;

use crate::account::Account;
use crate::client::{Client, Fields, Lookup, fields, items, text};
use crate::remote::{connect, resolve};
use crate::set_aside::SetAside;
use crate::suggest::Access;
use logins::{Login, Rejection};
pub(crate) use rules::has_disk_fault;
pub(crate) use rules::is_disk_full;

/// The result of a diagnosis. Each sentence names a remedy.
#[derive(Debug, Default)]
pub struct Findings {
    /// What keeps the group from being healthy.
    pub missing: Vec<String>,
    /// What may be intended, but could surprise after a failover.
    pub warnings: Vec<String>,
}

/// The members of a group.
pub struct Members<'a> {
    /// Its name on the sentinels.
    pub name: &'a str,
    /// What suggested commands need to reach it.
    pub access: &'a Access,
    /// The nodes that reply. If the members agree, the primary comes first.
    pub nodes: Vec<String>,
    /// The number of nodes that do not reply.
    pub silent_nodes: usize,
    /// The addresses of the sentinels that reply.
    pub sentinels: Vec<String>,
    /// The login on the nodes.
    pub node_account: &'a Account,
    /// The login on the sentinels.
    pub sentinel_account: &'a Account,
}

pub use tanist_protocol::MAX_MEMBERS;

/// A node that counts for quorum commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct QuorumMember {
    pub(crate) id: String,
    /// `None` if the primary has not seen it since its start.
    pub(crate) address: Option<Endpoint>,
    pub(crate) is_lost: bool,
}

impl QuorumMember {
    /// Reads the members from the `INFO` of the primary.
    pub(crate) fn all(info: &Fields) -> Vec<QuorumMember> {
        let member = |member: info::Member<'_>| QuorumMember {
            id: member.id.to_owned(),
            address: member.endpoint().map(|(host, port)| Endpoint::new(host, port)),
            is_lost: member.state == Some(info::MemberState::Lost),
        };
        info::Member::all(|name| info.get(name).map(String::as_str)).map(member).collect()
    }
}

#[derive(Clone, Debug, Default)]
struct Node {
    address: String,
    /// `None` for a loopback address, which says nothing about the host.
    host: Option<IpAddr>,
    info: Fields,
    /// `TANIST STATUS`; `None` for Redis and Valkey.
    status: Option<NodeStatus>,
    /// `min-replicas-to-write`, if it is in effect.
    min_replicas: usize,
    /// Its directives, if `CONFIG GET` is permitted.
    settings: Fields,
    /// `ACL LIST`, if that is permitted.
    users: Option<Vec<String>>,
    login: Login,
    /// A command that replicas or sentinels need, and that it lacks.
    renamed: Option<&'static str>,
    /// The nodes that would not accept it as their replica.
    rejected_by: BTreeMap<String, Rejection>,
}

impl Node {
    /// Whether its priority allows a promotion.
    fn may_lead(&self) -> bool {
        self.info.text("slave_priority") != "0"
    }
}

#[derive(Clone, Debug, Default)]
struct Sentinel {
    address: String,
    host: Option<IpAddr>,
    info: Fields,
    /// Its descriptions of the primary, the replicas and the other sentinels.
    primary: Fields,
    replicas: Vec<Fields>,
    peers: Vec<Fields>,
    /// The names of all its groups with this primary.
    names: Vec<String>,
    /// Number of sentinels that can vote by its `CKQUORUM`, with itself.
    usable: Option<usize>,
    /// The first node that would reject it in a failover.
    rejected_by: Option<(String, Rejection)>,
}

impl Sentinel {
    /// Returns its user on the nodes of a group, which is empty without a password; `None` if it does not report that.
    fn user(&self, group: &str) -> Option<&str> {
        let mut lines = (0..).map_while(|i| self.info.get(&format!("master{i}")));
        info::part(lines.find(|line| info::part(line, "name") == Some(group))?, "auth_user")
    }
}

#[derive(Clone, Debug, Default)]
struct Facts {
    name: String,
    access: Access,
    primary: Node,
    /// Why the primary refuses writes.
    refusal: Option<String>,
    replicas: Vec<Node>,
    sentinels: Vec<Sentinel>,
}

impl Members<'_> {
    /// Checks a group whose members agree on the primary.
    pub fn diagnose(&self) -> Findings {
        match self.facts() {
            Ok(facts) => {
                let mut warnings = differences::warnings(&facts);
                warnings.extend(warnings_of([&facts.primary].into_iter().chain(&facts.replicas), 0));
                Findings { missing: rules::missing(&facts), warnings }
            }
            Err(e) => Findings { missing: vec![format!("{e:#}")], ..Findings::default() },
        }
    }

    /// Checks the nodes of a group whose members do not agree. `disagreement` becomes the first finding, with `remedy` unless
    /// that cannot help. `primary` is the node that the sentinels name.
    pub fn diagnose_nodes(
        &self,
        disagreement: String,
        remedy: Option<&str>,
        primary: Option<&str>,
    ) -> Findings {
        let mut nodes: Vec<Node> = self.nodes.iter().filter_map(|address| self.node(address).ok()).collect();
        test_logins(&mut nodes, self.node_account);
        let all: Vec<&Node> = nodes.iter().collect();
        let silent = self.silent_nodes + self.nodes.len() - nodes.len();
        let mut sentinels: Vec<Sentinel> =
            self.sentinels.iter().filter_map(|at| self.sentinel(at).ok()).collect();
        let missing_id =
            || sentinels.iter().find_map(|sentinel| identity::missing_id(self.name, &sentinel.primary));
        if let Some(lost) = rules::no_election(self.name, &all, silent).or_else(missing_id) {
            let missing = [vec![disagreement, lost], rules::of_nodes(&all)].concat();
            return Findings { missing, warnings: warnings_of(&nodes, silent) };
        }
        let mut missing =
            vec![remedy.map_or(disagreement.clone(), |remedy| format!("{disagreement}. {remedy}"))];
        missing.extend(rules::of_nodes(&all));
        let is_primary = |node: &&Node| Some(&*node.address) == primary && node.info.text("role") == "master";
        if let Some(primary) = nodes.iter().find(is_primary)
            && let Ok(mut client) = self.node_account.connect(&primary.address)
        {
            missing.extend(rules::writes(primary, try_write(&mut client).as_deref(), self.access));
        }
        missing.extend(sentinels.iter().filter_map(rules::sentinel_disk));
        // A node that rejects the sentinels is never reconfigured.
        self.test_sentinel_logins(&mut sentinels, &nodes);
        missing.extend(sentinels.iter().find_map(|sentinel| rules::sentinel_login(self.name, sentinel)));
        Findings { missing, warnings: warnings_of(&nodes, silent) }
    }

    fn facts(&self) -> Result<Facts> {
        let node = |address: &String| self.node(address).with_context(|| address.clone());
        let sentinel =
            |address: &String| self.sentinel(address).with_context(|| format!("sentinel {address}"));
        let mut nodes = self.nodes.iter().map(node).collect::<Result<Vec<_>>>()?;
        test_logins(&mut nodes, self.node_account);
        let mut sentinels = self.sentinels.iter().map(sentinel).collect::<Result<Vec<_>>>()?;
        self.test_sentinel_logins(&mut sentinels, &nodes);
        let mut nodes = nodes.into_iter();
        let primary = nodes.next().context("the group has no nodes")?;
        Ok(Facts {
            name: self.name.to_owned(),
            access: self.access.clone(),
            refusal: try_write(&mut self.node_account.connect(&primary.address)?),
            primary,
            replicas: nodes.collect(),
            sentinels,
        })
    }

    /// Sets [`Sentinel::rejected_by`].
    fn test_sentinel_logins(&self, sentinels: &mut [Sentinel], nodes: &[Node]) {
        let mut tested = BTreeMap::new();
        for sentinel in sentinels {
            let Some(user) = sentinel.user(self.name) else { continue };
            let test = |node: &Node| {
                Some((node.address.clone(), logins::sentinel_rejection(node, user, self.node_account)?))
            };
            let found = tested.entry(user.to_owned()).or_insert_with(|| nodes.iter().find_map(test));
            sentinel.rejected_by = found.clone();
        }
    }

    fn node(&self, address: &str) -> Result<Node> {
        let mut client = self.node_account.connect(address)?;
        let mut info = Fields::new();
        for section in ["replication", "persistence", "server", "memory", "clients", "stats", "keyspace"] {
            info.append(&mut client.info(section)?);
        }
        let is_tanist = info.contains_key("tanist_role");
        let status = if is_tanist { client.status()? } else { None };
        let settings = fields(&client.call(&["CONFIG", "GET", "*"])?);
        let needs_replicas = info.contains_key("min_slaves_good_slaves");
        let min_replicas = if needs_replicas { settings.number("min-replicas-to-write") } else { 0 };
        let users = Some(client.call(&["ACL", "LIST"])?).filter(|reply| reply.as_error().is_none());
        Ok(Node {
            address: address.to_owned(),
            host: host_of(address),
            info,
            status,
            min_replicas,
            settings,
            users: users.map(|users| items(&users).iter().filter_map(text).collect()),
            login: Login::read(&mut client)?,
            renamed: logins::renamed_command(&mut client, is_tanist)?,
            rejected_by: BTreeMap::new(),
        })
    }

    fn sentinel(&self, address: &str) -> Result<Sentinel> {
        let mut client = connect(address, None)?;
        sentinels::log_in(&mut client, self.sentinel_account)?;
        let votes = text(&client.call(&["SENTINEL", "CKQUORUM", self.name])?).unwrap_or_default();
        let primary = fields(&client.request(&["SENTINEL", "MASTER", self.name])?);
        let mut groups = sentinels::groups(&mut client)?;
        groups.retain(|group| group.text("runid") == primary.text("runid"));
        Ok(Sentinel {
            address: address.to_owned(),
            host: host_of(address),
            // A user with few permissions may lack this one.
            info: client.info("default").unwrap_or_default(),
            primary,
            names: groups.iter().map(|group| group.text("name").to_owned()).collect(),
            replicas: sentinels::members(&mut client, "REPLICAS", self.name)?,
            peers: sentinels::members(&mut client, "SENTINELS", self.name)?,
            usable: votes.split(' ').nth(1).and_then(|count| count.parse().ok()),
            rejected_by: None,
        })
    }
}

/// Returns the address and the `INFO` of each node.
fn infos<'n>(nodes: impl IntoIterator<Item = &'n Node>) -> Vec<(&'n str, &'n Fields)> {
    nodes.into_iter().map(|node| (node.address.as_str(), &node.info)).collect()
}

/// Returns the warnings about these nodes, beside which `silent` others have not replied.
fn warnings_of<'n>(nodes: impl IntoIterator<Item = &'n Node>, silent: usize) -> Vec<String> {
    let infos = infos(nodes);
    let set_aside = infos.iter().filter_map(|(address, info)| SetAside::of(info).warning(address));
    set_aside.chain(identity::unsealed(&infos, silent)).collect()
}

/// Sets [`Node::rejected_by`].
fn test_logins(nodes: &mut [Node], account: &Account) {
    let logins: Vec<_> = nodes.iter().map(|node| (node.address.as_str(), &node.login)).collect();
    let rejections = logins::rejections(&logins, account);
    nodes.iter_mut().zip(rejections).for_each(|(node, others)| node.rejected_by = others);
}

fn host_of(address: &str) -> Option<IpAddr> {
    resolve(address).ok().map(|address| address.ip()).filter(|ip| !ip.is_loopback())
}

/// Queues a write in a transaction that is never executed. A server checks its disk, memory, replicas and pauses at that point
/// already. Returns why it refuses.
fn try_write(primary: &mut Client) -> Option<String> {
    let mut attempt = || -> io::Result<()> {
        // With `quorum-commit-wait`, the write would get no reply.
        if primary.info("replication")?.text("tanist_quorum_reached") == "0" {
            return Err(io::Error::other("NOQUORUM"));
        }
        // Without the transaction, the write would happen.
        if primary.call(&["MULTI"])?.is_ok() {
            primary.request(&["SET", "tanist:status", "", "XX"])?;
            primary.call(&["DISCARD"])?;
        }
        Ok(())
    };
    match attempt() {
        Ok(()) => None,
        // This user may not write, which says nothing about the others.
        Err(e) if e.kind() == ErrorKind::PermissionDenied => None,
        // The command was renamed.
        Err(e) if e.to_string().contains("unknown command") => None,
        Err(e) if matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
            Some(rules::HELD.to_owned())
        }
        Err(e) => Some(e.to_string()),
    }
}
