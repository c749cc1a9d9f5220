//! Asks the members of a target what they belong to.

use anyhow::{Context, Result, anyhow, bail, ensure};
use tanist_client::{Account, connect, sentinels};
use tanist_topology::Kind;

use super::{Group, Shape, Target};
use crate::cluster::Cluster;
use crate::observe::Hellos;

/// What a target has turned out to be.
pub enum Reached {
    /// A group, through one of its sentinels.
    Group(Box<Group>),
    /// A cluster.
    Cluster(Box<Cluster>),
    /// The address of a node that is in no cluster, and to which no sentinel is connected.
    Node(String),
}

impl Target {
    /// Asks the members in turn, until one shows what it belongs to.
    pub fn connect(&self) -> Result<Reached> {
        match self.shape {
            Shape::Group => self.through(self.addresses(Kind::Sentinel)),
            Shape::Cluster => Ok(self.as_cluster()),
            Shape::Unknown => first_success(self.members.iter().map(|(_, address)| self.ask(address))),
        }
    }

    /// Returns the same target with its shape, its name and a sentinel that replies, as far as the members show them.
    pub fn identified(&self) -> Result<Target> {
        let mut target = self.clone();
        match self.connect()? {
            Reached::Group(group) => {
                target.members.retain(|(kind, _)| *kind == Kind::Sentinel);
                target.members.insert(0, (Kind::Sentinel, group.access.sentinel.clone()));
                target.members.dedup();
                (target.shape, target.name) = (Shape::Group, Some(group.name));
                (target.access, target.sentinel_account) = (group.access, group.sentinel_account);
            }
            Reached::Cluster(cluster) => target.shape = cluster.map().map(|_| Shape::Cluster)?,
            Reached::Node(_) => {}
        }
        Ok(target)
    }

    /// Connects to a target that must be a group with sentinels.
    pub fn group(&self) -> Result<Group> {
        match self.connect()? {
            Reached::Group(group) => Ok(*group),
            Reached::Cluster(_) => {
                bail!("{} is in a cluster, but this needs a group with sentinels", self.source())
            }
            Reached::Node(address) => Err(Reached::lone(&address)),
        }
    }

    /// Connects to a target that must be a cluster.
    pub fn cluster(&self) -> Result<Cluster> {
        match self.connect()? {
            Reached::Cluster(cluster) => Ok(*cluster),
            _ => bail!("{} is not in a cluster", self.source()),
        }
    }

    fn through<'a>(&self, sentinels: impl Iterator<Item = &'a String>) -> Result<Reached> {
        let group = first_success(sentinels.map(|sentinel| Group::open(sentinel, self)))?;
        Ok(Reached::Group(Box::new(group)))
    }

    fn as_cluster(&self) -> Reached {
        let nodes = self.addresses(Kind::Node).cloned().collect();
        Reached::Cluster(Box::new(Cluster::of_nodes(nodes, self.node_account.clone())))
    }

    fn ask(&self, address: &String) -> Result<Reached> {
        let mut member = connect(address, None)?;
        let info = self.node_account.log_in(&mut member).and_then(|()| member.process());
        let is_denied = info.as_ref().is_err_and(|why| why.kind() == std::io::ErrorKind::PermissionDenied);
        if info.as_ref().is_ok_and(|info| info.is_sentinel)
            || is_denied && are_sentinels(std::slice::from_ref(address), &self.sentinel_account)
        {
            return self.through([address].into_iter());
        }
        let process = info.map_err(|why| match is_denied {
            true => anyhow!(
                "{address} refuses: {why} Set REDISCLI_AUTH or TANIST_PASSWORD; for a named user, add --user"
            ),
            false => anyhow!(why).context(format!("cannot connect to {address}")),
        })?;
        if member.describe()?.is_cluster {
            return Ok(self.as_cluster());
        }
        let count = Hellos::senders(&mut member)
            .with_context(|| format!("cannot find the sentinels of {address}"))?;
        if count == 0 {
            return Ok(Reached::Node(address.clone()));
        }
        let hellos = Hellos::listen(member, count);
        let name = hellos.name(self.name.as_deref(), address)?.filter(|_| !hellos.0.is_empty());
        let name = name.with_context(|| {
            format!(
                "cannot find the sentinels of {address}: they are silent, or this user may not subscribe to \
                 __sentinel__:hello. Name one with --sentinel"
            )
        })?;
        let mut target = Target { name: Some(name.clone()), ..self.clone() };
        target.access.name = Some(name.clone());
        first_success(hellos.of_group(&name).map(|sentinel| {
            let mut group = Group::open(&sentinel.to_string(), &target)?;
            // Behind a tunnel or NAT, an announced address can lead to another group of the same name.
            ensure!(
                group.has_process(&process.run_id)?,
                "a sentinel of {address} announces the address {sentinel}, but the sentinel there does not list that \
                 node, so it may belong to another group. Name a sentinel with --sentinel"
            );
            Ok(Reached::Group(Box::new(group)))
        }))
    }
}

impl Reached {
    /// Returns the error of a command that needs a group or a cluster, and has reached only this node.
    pub fn lone(address: &str) -> anyhow::Error {
        anyhow!(
            "{address} is in no cluster, and no sentinel is connected to it. If it has one, name that with --sentinel"
        )
    }
}

/// Returns whether the first of these members that replies is a sentinel that can be asked with this account.
pub(super) fn are_sentinels(members: &[String], account: &Account) -> bool {
    let ask = |address: &String| {
        let mut member = connect(address, None).ok()?;
        Some(sentinels::log_in(&mut member, account).and_then(|_| sentinels::groups(&mut member)).is_ok())
    };
    members.iter().find_map(ask).unwrap_or(false)
}

/// Returns the first success, or else the first error.
fn first_success<T>(mut attempts: impl Iterator<Item = Result<T>>) -> Result<T> {
    let first = attempts.next().context("the target has no member to ask")?;
    first.or_else(|error| attempts.flatten().next().ok_or(error))
}
