//! Starts quorum commit, in a new group or a running one, when all listed nodes have the log of the primary.
//!
//! The hosts join in any order, and no command waits for a host that has not joined. So the nodes of a new group store
//! `quorum-commit-forming` and refuse writes, and the command that completes the group starts quorum commit for all of them.

use anyhow::{Context, Result, bail};
use tanist_advice::changes::arrival::{Origin, Plan};
use tanist_client::{Account, Client};
use tanist_config::choice::QuorumCommit;
use tanist_topology::{Endpoint, Topology};

use super::login::Login;
use super::members::Members;
use super::node::{LocalNode, SYNC_TIMEOUT, setting};
use super::settings::Settings;
use crate::REPLY_TIMEOUT;
use crate::founding::{self, Report};
use crate::host;
use crate::output::print_result;
use crate::quorum_commit::{Executor, FORMING, Wanted};

/// Makes the node of this host refuse writes if its group is still forming. Returns whether the group is to use quorum commit:
/// this command or an earlier one has requested it.
pub(super) fn prepare(
    topology: &Topology,
    choice: Option<bool>,
    plan: &Plan,
    node: &mut LocalNode,
    members: &mut Members,
) -> Result<bool> {
    // A single server with data has clients, which must not be refused. It is converted like a running group.
    let has_data = match members.hosts.node(&plan.primary) {
        Some(primary) => primary.has_data(),
        None => !plan.follows() && node.state.has_data(),
    };
    let node = &mut node.client;
    let is_set = |node: &mut Client| setting(node, FORMING).is_ok_and(|value| value == "yes");
    let was_forming = match plan.origin {
        Origin::Existing if plan.follows() => {
            members.hosts.model(plan).cloned().is_some_and(|(at, _)| is_set(members.client(&at)))
        }
        Origin::Existing => is_set(node),
        _ => is_set(node) || members.hosts.nodes.clone().iter().any(|(at, _)| is_set(members.client(at))),
    };
    let was_forming = was_forming && choice != Some(false);
    let is_new = choice == Some(true) && plan.origin != Origin::Existing;
    let is_forming = (was_forming || is_new) && !has_data && topology.nodes.len() > 1;
    if is_forming != is_set(node) {
        node.request(&["CONFIG", "SET", FORMING, if is_forming { "yes" } else { "no" }])?;
    }
    Ok(was_forming || choice == Some(true))
}

/// Returns whether the nodes get `quorum-commit yes` without the option. `settings` are those that this host's node will copy.
pub(super) fn is_default(
    topology: &Topology,
    node: &mut LocalNode,
    settings: &Settings,
    members: &mut Members,
) -> bool {
    let others = Vec::from_iter(members.hosts.nodes.iter().map(|(address, _)| address.clone()));
    let suits = |node: &mut Client| founding::is_default_for(node).unwrap_or(false);
    topology.survives_a_failure()
        && !settings.changes_files()
        && suits(&mut node.client)
        && others.iter().all(|address| suits(members.client(address)))
}

/// Turns quorum commit off on the listed nodes that have joined, and saves that in their files. The others get it when they join.
pub(super) fn end(listed: &[Endpoint], login: &Login) -> Result<()> {
    let account = account(login);
    for mut node in listed.iter().filter_map(|address| account.reach(address).ok()) {
        if node.setting("quorum-commit").is_ok_and(|value| !value.is_empty()) {
            node.set_timeout(Some(REPLY_TIMEOUT))?;
            node.request(&["CONFIG", "SET", "quorum-commit", "no", FORMING, "no"])?;
            node.request(&["CONFIG", "REWRITE"])?;
        }
    }
    Ok(print_result("quorum commit is off, so a failover can lose acknowledged writes")?)
}

/// Starts quorum commit if all nodes have joined, and saves it in their files. Otherwise prints what is missing. That is an
/// error if it `is_requested` on a member of a running group: no command on another host will follow.
pub(super) fn start(listed: &[Endpoint], plan: &Plan, login: &Login, is_requested: bool) -> Result<()> {
    let account = account(login);
    let mut nodes = vec![plan.primary.clone()];
    nodes.extend(listed.iter().filter(|node| !host::is_same_member(node, &plan.primary)).cloned());
    if let Err(missing) = require_joined(&nodes, &account) {
        let mut primary = account.reach(&plan.primary).ok();
        let members = primary.as_mut().and_then(|primary| primary.status().ok()??.members);
        let is_running =
            primary.is_some_and(|mut primary| setting(&mut primary, FORMING).is_ok_and(|is| is == "no"));
        let text = match members {
            Some(_) => "quorum commit is on",
            None if is_requested && is_running => {
                return Err(
                    missing.context("quorum commit is not on; repeat this command when all listed hosts run")
                );
            }
            None if !plan.is_primary_up && plan.origin == Origin::Existing => "quorum commit is unchanged",
            None => "quorum commit starts when this command runs while all listed hosts have joined",
        };
        return Ok(print_result(format_args!("{text}; {missing:#}"))?);
    }
    Executor { account: &account, limit: SYNC_TIMEOUT }
        .converge(Wanted::saved(QuorumCommit::Yes), &nodes)
        .context("quorum commit is not complete; you can repeat the command")?;
    let members = account.reach(&plan.primary)?.describe()?.members.len();
    Ok(print_result(format_args!(
        "quorum commit is on, with {members} of {} nodes",
        members.max(nodes.len())
    ))?)
}

/// Fails unless all nodes reply, and follow the first one. Waiting would not help: a host must run the command first.
fn require_joined(nodes: &[Endpoint], account: &Account) -> Result<()> {
    let (primary, others) = Report::of_all(nodes, account)?;
    match others.iter().find(|other| !other.follows(&primary.address)) {
        Some(other) => {
            bail!("{} is not a replica of {}; run this command on its host", other.address, primary.address)
        }
        None => Ok(()),
    }
}

fn account(login: &Login) -> Account {
    Account { user: login.user.clone(), password: Some(login.password.clone()) }
}
