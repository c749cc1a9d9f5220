//! `tanist join`: makes the node and the sentinel of this host members of a group.
//!
//! Everything is checked before the first change: `survey` asks the hosts, `plan` finds the group and its primary, and
//! `settings` compares the nodes. Then `node` and `sentinel` configure the two processes with commands, and those save the
//! changes in their configuration files themselves. Each step can be repeated.

mod node;
mod plan;
mod sentinel;
mod settings;
mod survey;

use anyhow::{Context, Result, bail};
use clap::Args;

use self::node::LocalNode;
use self::plan::Plan;
use self::sentinel::LocalSentinel;
use self::settings::Settings;
use self::survey::Survey;
use crate::client::TlsOptions;
use crate::container::Group;
use crate::host;
use crate::output::{print_result, print_stderr};
use crate::topology::{Endpoint, Topology, VALID_NAME, is_valid_name};

/// Make the node and the sentinel of this host members of a group
///
/// Run it with the same list on every host, in any order. A running group keeps its name and its primary, and the node receives
/// its data, users and settings. In a new group, the first host of the list has the primary. Everything is checked before the
/// first change, and the command can be repeated.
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
    /// Replace the data of this host's node with that of the group
    #[arg(long)]
    discard_data: bool,
    /// Do not copy the users and settings of the group's nodes
    #[arg(long)]
    own_settings: bool,
    #[command(flatten)]
    tls: TlsOptions,
}

/// The passwords that the command has.
struct Passwords {
    node: String,
    sentinel: String,
    /// Whether the sentinels have a password of their own, which their clients then need too.
    is_separate: bool,
    /// `REDISCLI_AUTH`, if it is another one: the processes of this host may have it from an earlier attempt.
    former: Option<String>,
}

impl Join {
    /// Returns when the node has the data of the group, or is its primary.
    pub fn execute(&self) -> Result<()> {
        self.tls.apply()?;
        let (group, mut passwords) = self.group()?;
        group.use_tls()?;
        let (plan, mut node, sentinel, mut settings) =
            self.check(&group, &mut passwords).context("nothing was changed")?;
        let mut sentinel = sentinel.start(&plan, &passwords)?;
        node.configure(&plan, &mut settings)?;
        sentinel.monitor(&plan, &passwords.node)?;
        settings.report()?;
        if plan.hosts < 3 {
            print_stderr(
                "warning: with fewer than three hosts, no failover is possible when one is lost, because the remaining \
                 sentinels are no majority. Add a third host",
            );
        }
        if !plan.follows() {
            return Ok(print_result(format_args!("this host has the primary of {}", plan.name))?);
        }
        let state = if node.await_data(&plan)? { "has its data" } else { "waits for it: no reply yet" };
        Ok(print_result(format_args!("this host has a replica of {} and {state}", plan.primary))?)
    }

    fn check(
        &self,
        group: &Group,
        passwords: &mut Passwords,
    ) -> Result<(Plan, LocalNode, LocalSentinel, Settings)> {
        let this = this_host(&group.topology)?;
        // The certificate of this host need not name its loopback address.
        tanist_runtime::tls::note_host_name([127, 0, 0, 1].into(), &this.host);
        let mut node = LocalNode::find(&this, passwords)?;
        let mut survey = Survey::of(&group.topology, &this, passwords)?;
        let mut sentinel = LocalSentinel::find(passwords)?;
        survey.groups.extend(sentinel.groups());
        let plan = Plan::new(group, &this, &node.state, &mut survey, &passwords.node, &self.tls)?;
        if plan.follows() && !self.discard_data {
            node.require_no_data(&plan, &survey)?;
        }
        if let Some(primary) = survey.model(&plan).filter(|_| plan.is_primary_up) {
            node.check_membership(&mut primary.client)?;
        }
        let mut settings = Settings::default();
        if let Some(model) = survey.model(&plan).filter(|_| plan.follows() && !self.own_settings) {
            settings = Settings::compare(model, &mut node.client)
                .context("to join without the users and settings of the group, add --own-settings")?;
        }
        sentinel.prepare(&plan, survey)?;
        Ok((plan, node, sentinel, settings))
    }

    fn group(&self) -> Result<(Group, Passwords)> {
        let hosts = self.hosts.join(" ");
        let variable = |name: &str| match name {
            "TANIST_NODES" => Some(hosts.clone()),
            "TANIST_GROUP" if self.name.is_some() => self.name.clone(),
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
        let passwords = Passwords {
            sentinel: group.sentinel_password.clone().unwrap_or_else(|| node.clone()),
            is_separate: group.sentinel_password.is_some(),
            former: of_cli.filter(|former| *former != node),
            node,
        };
        Ok((group, passwords))
    }
}

/// Returns the node of this host in the list.
fn this_host(topology: &Topology) -> Result<Endpoint> {
    let nodes = &topology.nodes;
    for (i, node) in nodes.iter().enumerate() {
        if let Some(same) = nodes[..i].iter().find(|other| host::is_same_member(other, node)) {
            bail!("{} and {} are the same host; list each host once", same.host, node.host);
        }
    }
    let is_mixed = |node: &&Endpoint| host::is_loopback(&node.host) || node.host == "localhost";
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
