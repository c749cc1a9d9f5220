//! `tanist join`: makes the node and the sentinel of this host members of a group.
//!
//! Everything is checked before the first change: `members` observes the hosts, the conditions in [`arrival`] give the plan, and
//! `settings` compares the nodes. Then `service` starts the sentinel, and `node` and `sentinel` configure the two processes with
//! commands. Those save the changes in their configuration files themselves. `quorum` starts quorum commit when all hosts have
//! joined. Each step can be repeated. `cluster` replaces all of this if the hosts form a cluster.

mod cluster;
mod former_node;
mod login;
mod members;
mod node;
mod probe;
mod quorum;
mod sentinel;
mod service;
mod settings;
mod unread;
mod unsupported;

use std::fmt::Display;

use anyhow::{Context, Result, bail};
use clap::Args;
use tanist_advice::changes::arrival::{self, Origin, Past, Plan};
use tanist_advice::deployment::NodeState;
use tanist_client::TlsOptions;
use tanist_topology::hosts::is_loopback;
use tanist_topology::{Endpoint, Kind, Topology, VALID_NAME, is_valid_name};

use self::login::{Login, Logins};
use self::members::Members;
use self::node::LocalNode;
use self::sentinel::LocalSentinel;
use self::service::Service;
use self::settings::Settings;
use crate::environment::{Group, QuorumOption, Users};
use crate::host;
use crate::output::{print_result, print_stderr};
use crate::suggest::Access;

/// Make the node and the sentinel of this host members of a group, or add the node to a cluster
///
/// Run it with the same list on every host, in any order. A running group keeps its name and its primary, and the node receives
/// its data, users and settings. In a new group, the first host of the list has the primary. Everything is checked before the
/// first change, and the command can be repeated.
///
/// Quorum commit begins when all listed hosts have joined, and a new, empty group refuses writes until then. TANIST_QUORUM_COMMIT
/// can replace the option.
///
/// If a listed host is in a cluster, the node is restarted in cluster mode. When all listed hosts are ready, the new ones
/// become replicas of shards that lack some, or form new shards and get their part of the slots.
///
/// The password of the nodes is read from TANIST_PASSWORD or REDISCLI_AUTH. It also protects the sentinel, which then names the
/// primary to any client but accepts changes only with the password. With TANIST_SENTINEL_PASSWORD, the sentinels of a new group
/// have that password and require it from all clients.
#[derive(Args, Debug)]
pub struct Join {
    /// All hosts of the group, with this one, as addresses or names
    #[arg(required = true)]
    hosts: Vec<String>,
    /// Name of the group [default: TANIST_GROUP, that of the running group, or mymaster]
    #[arg(long)]
    name: Option<String>,
    /// Create a cluster with this many shards, unless a listed host is in one
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u16).range(1..))]
    shards: Option<u16>,
    /// Fail instead of beginning a new group; use it on a host that was reinstalled
    #[arg(long)]
    existing: bool,
    #[command(flatten)]
    quorum_commit: QuorumOption,
    /// Replace the data of this host's node with that of the group
    #[arg(long)]
    discard_data: bool,
    /// Do not copy the users and settings of the group's nodes
    #[arg(long)]
    own_settings: bool,
    /// Port of the sentinels [default: that in /etc/tanist/sentinel.conf, or that of the running group]
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    sentinel_port: Option<u16>,
    #[command(flatten)]
    users: Users,
    #[command(flatten)]
    tls: TlsOptions,
}

/// The result of all checks, before the first change.
struct Checked {
    plan: Plan,
    node: LocalNode,
    sentinel: LocalSentinel,
    settings: Settings,
    members: Members,
    /// The group gets `quorum-commit yes` without the option.
    is_quorum_default: bool,
}

fn warn(text: impl Display) {
    print_stderr(format_args!("warning: {text}"));
}

impl Join {
    /// Returns when the node has the data of the group, or is its primary.
    pub fn execute(&self) -> Result<()> {
        self.tls.apply()?;
        let (group, mut logins) = self.group()?;
        group.use_tls()?;
        let peers = cluster::peers(&group, &logins);
        if self.shards.is_some() || !peers.is_empty() {
            return self.join_cluster(&group, &logins, peers);
        }
        let Checked { plan, mut node, sentinel, mut settings, mut members, is_quorum_default } =
            self.check(&group, &mut logins).context("nothing was changed")?;
        plan.founding_warning().into_iter().for_each(warn);
        let mut sentinel = sentinel.start(&plan, &logins)?;
        let was_member = node.state.info.is_linked() || node.state.has_replicas();
        node.discard_data()?;
        let choice = group.topology.quorum_commit.or(is_quorum_default.then_some(true));
        let wants_quorum = quorum::prepare(&group.topology, choice, &plan, &mut node, &mut members)?;
        node.configure(&plan, &mut settings)?;
        if !plan.follows() && !self.own_settings {
            node.share_settings(&plan, &mut members)?;
        }
        // The node closes its connections as soon as the sentinel gives it a role.
        former_node::warn_of_lost_settings(&mut node.client)?;
        former_node::warn_of_enabled_service(&mut node.client)?;
        sentinel.monitor(&plan, &logins.node)?;
        if plan.follows() && !plan.is_primary_up && plan.origin == Origin::Existing {
            sentinel.learn_replicas(&plan, &members.hosts)?;
        }
        settings.report()?;
        if plan.hosts < 3 {
            print_stderr(
                "warning: with fewer than three hosts, no failover is possible when one is lost, because the remaining \
                 sentinels are no majority. Add a third host",
            );
        }
        if plan.follows() {
            let state = if node.await_data(&plan, &members.hosts)? {
                "has its data"
            } else {
                "waits for it: no reply yet"
            };
            print_result(format_args!("this host has a replica of {} and {state}", plan.primary))?;
        } else {
            print_result(format_args!("this host has the primary of {}", plan.name))?;
        }
        if wants_quorum {
            let is_requested = was_member && group.topology.quorum_commit.is_some();
            quorum::start(&group.topology.nodes, &plan, &logins.node, is_requested)?;
        } else if choice == Some(false) {
            quorum::end(&group.topology.nodes, &logins.node)?;
        }
        Ok(())
    }

    fn check(&self, group: &Group, logins: &mut Logins) -> Result<Checked> {
        let this = this_host(&group.topology)?;
        // The certificate of this host need not name its loopback address.
        tanist_runtime::tls::note_host_name([127, 0, 0, 1].into(), &this.host);
        let mut node = LocalNode::find(&this, logins)?;
        let service = Service::find(self.sentinel_port, logins)?;
        let mut members = Members::of(&group.topology.nodes, &this, &service, logins)?;
        // A primary that accepts writes must not seem to be behind its replicas.
        node.read_state()?;
        members.hosts.own = node.state.clone();
        if group.topology.nodes.len() == 1 {
            node.require_own_password()?;
        }
        let access = Access { users: self.users.clone(), tls: self.tls.clone(), ..Access::default() };
        let plan = members.plan(group.given_name(), &logins.node, &access)?;
        if self.existing && plan.origin != Origin::Existing {
            bail!(
                "no group was found on these hosts. Start the services of the hosts that have its data, wait until one has the \
                 primary, and try again"
            );
        }
        let check = node.client.setting("rdb-version-check")?;
        arrival::require_readable(&plan, &members.hosts, &check)?.into_iter().for_each(warn);
        // A node of Tanist that has the data shows that it is supported.
        let has_copy = |node: &NodeState| {
            node.info.process.is_tanist() && (node.info.is_linked() || node.has_replicas())
        };
        let is_copied = has_copy(&node.state) || members.hosts.nodes.iter().any(|(_, node)| has_copy(node));
        let source = members.hosts.model(&plan).filter(|(_, source)| !source.info.process.is_tanist());
        if let Some(address) =
            source.map(|(address, _)| address.clone()).filter(|_| plan.follows() && !is_copied)
        {
            unsupported::require_none(members.client(&address), &address, &mut node.client)?;
        }
        let foreign =
            node.state.follows().filter(|at| node.state.has_data() && !plan.is_in_group(at, &members.hosts));
        let is_followed_up = foreign.is_some_and(|at| matches!(members::connect(&at), Ok(Ok(_))));
        node.past = Past::check(&plan, &members.hosts, self.discard_data, is_followed_up)?;
        if group.topology.quorum_commit == Some(true) {
            members.require_tanist(&plan.name, &logins.sentinel)?;
        }
        let mut settings = self.settings(&plan, &mut node, &mut members)?;
        if settings.ends_persistence() {
            let replicas = Vec::from_iter(members.hosts.replicas_of(&plan.primary).map(|(at, _)| at.clone()));
            let is_repeated =
                node.state.info.is_linked() && members.hosts.follows(&node.state, &plan.primary);
            if is_repeated
                || former_node::stored_data()
                || replicas.iter().any(|at| settings::stores_data(members.client(at)))
            {
                settings.keep_files();
            }
        }
        let is_quorum_default = group.topology.quorum_commit.is_none()
            && members.require_tanist(&plan.name, &logins.sentinel).is_ok()
            && quorum::is_default(&group.topology, &mut node, &settings, &mut members);
        let sentinel = LocalSentinel::prepare(service, &plan, &group.topology.nodes, &mut members)?;
        unread::require_none(&mut node.client)?;
        node.require_writable_files()?;
        Ok(Checked { plan, node, sentinel, settings, members, is_quorum_default })
    }

    /// Returns the users and settings that the node gets from the group.
    fn settings(&self, plan: &Plan, node: &mut LocalNode, members: &mut Members) -> Result<Settings> {
        let model =
            if plan.follows() { members.hosts.model(plan) } else { members.hosts.model_for_primary() };
        let Some((address, model)) = &model.filter(|_| !self.own_settings).cloned() else {
            return Ok(Settings::default());
        };
        // That replica may have missed changes, or have settings of its own.
        let is_from_replica = !host::is_same_member(address, &plan.primary);
        let has_been_member =
            !node.state.is_blank() || node.state.has_data() && node.state.follows().is_some();
        if is_from_replica && plan.follows() && has_been_member {
            warn("the primary does not reply, so this node keeps its users and settings");
            return Ok(Settings::default());
        }
        let mut settings = Settings::compare(members.client(address), address, &mut node.client)
            .context("to join without the users and settings of the group, add --own-settings")?;
        if !plan.follows() {
            settings.keep_keys(&node.client.describe()?);
        }
        let (why, remedy) = match plan.follows() {
            true => ("the primary does not reply", "Repeat this command when the primary replies"),
            false => ("this node takes the place of the primary", "Set those that a primary needs yourself"),
        };
        if is_from_replica && !model.info.may_lead() {
            warn(format_args!(
                "no settings were copied from {address}, which has `replica-priority 0`. {remedy}"
            ));
            settings.keep_own_values();
        } else if is_from_replica && settings.summary().is_some() {
            warn(format_args!("{why}, so the users and settings are those of {address}"));
        }
        Ok(settings)
    }

    fn group(&self) -> Result<(Group, Logins)> {
        let hosts = self.hosts.join(" ");
        let variable = |name: &str| match name {
            "TANIST_NODES" => Some(hosts.clone()),
            "TANIST_GROUP" if self.name.is_some() => self.name.clone(),
            "TANIST_QUORUM_COMMIT" if self.quorum_commit.choice.is_some() => {
                self.quorum_commit.word().map(str::to_owned)
            }
            "TANIST_SHARDS" => self.shards.map(|count| count.to_string()),
            "TANIST_SENTINELS" | "TANIST_TOPOLOGY" => None,
            _ => std::env::var(name).ok(),
        };
        let group = Group::read(&variable)?;
        if !is_valid_name(self.name.as_ref().unwrap_or(&group.topology.name)) {
            bail!("invalid name of the group: {VALID_NAME}");
        }
        let of_cli = variable("REDISCLI_AUTH").filter(|password| !password.is_empty());
        let Some(node) = group.password.clone().or(of_cli.clone()) else {
            bail!("the nodes of a group need a password: set TANIST_PASSWORD to the same one on every host");
        };
        let login = |kind, password: &String| Login {
            user: self.users.account(kind, &group).user,
            password: password.clone(),
        };
        let logins = Logins {
            node: login(Kind::Node, &node),
            sentinel: login(Kind::Sentinel, group.sentinel_password.as_ref().unwrap_or(&node)),
            is_separate: group.sentinel_password.is_some(),
            former: of_cli.filter(|former| *former != node),
        };
        Ok((group, logins))
    }
}

/// Returns the node of this host in the list.
fn this_host(topology: &Topology) -> Result<Endpoint> {
    let nodes = &topology.nodes;
    if let Some(unknown) = nodes.iter().find(|node| host::addresses(&node.host).is_empty()) {
        bail!(
            "the name {} has no address, so a group on that host would not be found. Correct the name, or add it to DNS or \
             /etc/hosts. If that host does not exist yet, leave it out; it can join later",
            unknown.host
        );
    }
    for (i, node) in nodes.iter().enumerate() {
        if let Some(same) = nodes[..i].iter().find(|other| host::is_same_member(other, node)) {
            bail!("{} and {} are the same host; list each host once", same.host, node.host);
        }
    }
    let is_mixed = |node: &&Endpoint| is_loopback(&node.host) || node.host == "localhost";
    if let Some(node) = nodes.iter().find(is_mixed).filter(|_| nodes.iter().any(|n| !host::is_local(&n.host)))
    {
        bail!(
            "the other hosts cannot reach this one as {}; list it with its address in the network",
            node.host
        );
    }
    let this = nodes.iter().find(|node| host::is_local(&node.host));
    this.cloned().with_context(|| {
        let hosts: Vec<&str> = nodes.iter().map(|node| node.host.as_str()).collect();
        format!("none of the hosts is this one: {} is no address of it", hosts.join(", "))
    })
}
