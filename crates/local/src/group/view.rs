//! Observes a local group as any other one, and finds the replies of its members in that observation.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Result;
use tanist_admin::observe::{Depth, Network};
use tanist_admin::suggest::command;
use tanist_advice::Deployment;
use tanist_advice::deployment::{self, Node, SentinelState};
use tanist_advice::health::Disagreement;
use tanist_client::{Client, resolve};
use tanist_observation::{Absence, Cause, Info, Process};
use tanist_topology::{Endpoint, Kind};

use super::DRILLED_SLOT;
use super::layout::{Layout, Member};

/// The members of a local group, and what they have replied at one time.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The group's directory.
    pub dir: PathBuf,
    /// Data nodes, then sentinels.
    pub members: Vec<Member>,
    #[allow(missing_docs)]
    pub deployment: Deployment,
}

impl View {
    /// Returns the member that others know by this address.
    pub fn member_at(&self, address: &str) -> Option<&Member> {
        let name = self.deployment.name_at(address);
        self.members.iter().find(|member| self.name(member) == name).or_else(|| named(&self.members, address))
    }

    /// Returns the name of a member in the deployment.
    pub fn name(&self, member: &Member) -> String {
        self.deployment.name_at(&member.addr().to_string()).to_owned()
    }

    /// Returns the data nodes, each with its `INFO` if it has replied.
    pub fn nodes(&self) -> impl Iterator<Item = (&Member, Option<&Info>)> + Clone {
        let nodes = self.members.iter().filter(|member| member.kind == Kind::Node);
        nodes.map(|member| (member, self.node(member).and_then(Node::info)))
    }

    /// Returns the sentinels, each with its state if it monitors the group.
    pub fn sentinels(&self) -> impl Iterator<Item = (&Member, Option<&SentinelState>)> + Clone {
        let sentinels = self.members.iter().filter(|member| member.kind == Kind::Sentinel);
        sentinels.map(|member| {
            (member, self.deployment.sentinel(&self.name(member)).and_then(|one| one.state.as_ref()))
        })
    }

    /// Returns what a data node has replied.
    pub fn node(&self, member: &Member) -> Option<&Node> {
        self.deployment.node(&self.name(member))
    }

    fn observed(&self, member: &Member) -> Option<&deployment::Member> {
        let sentinel = || Some(&self.deployment.sentinel(&self.name(member))?.member);
        self.node(member).map(|node| &node.member).or_else(sentinel)
    }

    /// Whether a member has replied.
    pub fn answers(&self, member: &Member) -> bool {
        self.observed(member).is_some_and(deployment::Member::has_answered)
    }

    /// Whether any member is running.
    pub fn runs(&self) -> bool {
        self.members.iter().any(|member| member.alive() || self.answers(member))
    }

    /// Describes an access error of a node and its remedy, if there is one. Waiting does not help then.
    pub fn refusal(&self) -> Option<String> {
        let (node, why) = self.nodes().find_map(|(node, _)| {
            Some((node, self.observed(node)?.failure.as_ref().filter(|why| why.cause == Cause::Denied)?))
        })?;
        Some(format!(
            "{} refuses this command: {why}. `tanist` logs in as the user 'default', with the password of the \
             'requirepass' directive if there is one. After a change of that password, give `tanist up` the option \
             --directive 'requirepass PASSWORD'. Otherwise enable that user, and give it the permissions that replicas, \
             sentinels and `tanist` need",
            node.label()
        ))
    }

    /// Whether all nodes are ready, and the group or a shard of the cluster has no primary.
    pub fn leaderless(&self) -> bool {
        self.nodes().all(|(_, info)| info.is_some_and(|info| !info.is_loading)) && self.lacks_primary()
    }

    /// Whether the group or a shard of the cluster has no node that replies as its primary.
    pub fn lacks_primary(&self) -> bool {
        match &self.deployment.survey {
            Some(cluster) => cluster.leaderless().next().is_some(),
            None => !self.nodes().any(|(_, info)| info.is_some_and(Info::is_primary)),
        }
    }

    /// Returns why the members do not agree on a primary.
    pub fn disagreement(&self) -> Option<Disagreement> {
        if self.runs() {
            return Disagreement::of(&self.deployment);
        }
        Some(Disagreement::new(format!("the group is not running; `{}` starts it", command("up", &self.dir))))
    }

    /// Returns the primary if all members agree; else the reason why they do not. In a cluster it is that of the
    /// [`DRILLED_SLOT`].
    pub fn agreement(&self) -> Result<SocketAddr, String> {
        if let Some(disagreement) = self.disagreement() {
            return Err(disagreement.text);
        }
        let name = &drilled_nodes(&self.deployment).first().ok_or("no member names a primary")?.member.name;
        let other = || resolve(name).map_err(|error| format!("{error:#}"));
        self.member_at(name).map_or_else(other, |member| Ok(member.addr()))
    }
}

/// Returns the nodes of a group, or of the shard that has the [`DRILLED_SLOT`], with the primary first.
pub fn drilled_nodes(all: &Deployment) -> Vec<&Node> {
    let Some(survey) = &all.survey else { return all.expected_nodes() };
    let shard =
        survey.map.owner(DRILLED_SLOT).map(|owner| [owner].into_iter().chain(survey.map.replicas(owner)));
    shard.into_iter().flatten().filter_map(|node| all.node(all.name_at(&node.address))).collect()
}

/// Finds the member at an address. This process may resolve a host name differently, so with a name the port identifies the
/// member, unless others have the same one.
fn named<'a>(members: &'a [Member], address: &str) -> Option<&'a Member> {
    let Endpoint { host, port } = Endpoint::parse(address, 0).ok()?;
    let ip = host.parse::<IpAddr>().ok();
    let mut found =
        members.iter().filter(|member| member.port == port && ip.is_none_or(|ip| ip == member.ip));
    found.next().filter(|_| found.next().is_none())
}

/// Observes a group again and again, over connections that stay open.
#[derive(Debug)]
pub struct Watcher {
    connections: Mutex<BTreeMap<String, Client>>,
    timeout: Duration,
}

impl Watcher {
    /// A member that does not reply within `timeout` counts as unreachable.
    pub fn new(timeout: Duration) -> Watcher {
        Watcher { connections: Mutex::default(), timeout }
    }

    /// Reads the roles and the lists of all members.
    pub fn poll(&self, layout: &Layout) -> View {
        self.observe(layout, Depth::State)
    }

    /// Reads all members to this depth.
    pub fn observe(&self, layout: &Layout, depth: Depth) -> View {
        let labels = layout.members.iter().map(Member::label).collect();
        let all = layout.target().observe_declared(&Members { layout, watcher: self }, labels, depth);
        // It fails only if the members name thousands of others.
        View { dir: layout.dir.clone(), members: layout.members.clone(), deployment: all.unwrap_or_default() }
    }

    fn connections(&self) -> MutexGuard<'_, BTreeMap<String, Client>> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The way to the members of one layout.
struct Members<'a> {
    layout: &'a Layout,
    watcher: &'a Watcher,
}

impl Network for Members<'_> {
    fn connect(&self, address: &str) -> Result<Client> {
        let (layout, timeout) = (self.layout, self.watcher.timeout);
        let Some(member) = named(&layout.members, address) else {
            return Ok(Client::connect(resolve(address)?, timeout)?);
        };
        let mut client = Client::connect(member.addr(), timeout)?;
        if member.alive() {
            return Ok(client);
        }
        // Another group may use the port of a stopped member. But the process of another user cannot be found in `/proc`.
        let process = client.authenticate(layout.login_password(member.kind)).and_then(|()| client.process());
        let is_member =
            |process: Process| process.config_file.is_some_and(|file| *file == *layout.conf(member));
        if process.is_ok_and(is_member) {
            Ok(client)
        } else {
            Err(Absence::new(Cause::Refused, "it is not running").into())
        }
    }

    fn keep(&self, address: &str, client: Client) {
        self.watcher.connections().insert(address.to_owned(), client);
    }

    fn take_kept(&self, address: &str) -> Option<Client> {
        self.watcher.connections().remove(address)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_identifies_a_member_only_beside_a_host_name() {
        let member = |index: u8, port| Member {
            ip: [127, 0, 0, index].into(),
            ..Member::new(Kind::Node, index.into(), port)
        };
        let members = [member(1, 1), member(2, 1), member(3, 2)];
        let index = |address| named(&members, address).map(|member| member.index);
        assert_eq!(["127.0.0.2:1", "127.0.0.9:2", "db:2", "db:1"].map(index), [Some(2), None, Some(3), None]);
    }
}
