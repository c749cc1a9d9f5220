//! `tanist doctor --fix`: shows the plan of [`tanist_advice::rules::repair`], and applies it.
//!
//! Each member saves a setting right after it has got it, so a command that is interrupted can be repeated.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::time::Duration;

use anyhow::{Context, Result};
use tanist_advice::rules::repair::{QUORUM_COMMIT, Repair, Route, Step};
use tanist_advice::units::counted;
use tanist_client::{Account, Client, connect, sentinels};
use tanist_config::choice::QuorumCommit;
use tanist_topology::Endpoint;

use crate::REPLY_TIMEOUT;
use crate::output::print_result;
use crate::quorum_commit::{Executor, Wanted};
use crate::target::Target;

/// Time for all nodes of a shard to become members of quorum commit.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(60);

const QUORUM_COMMIT_PRICE: &str = "With quorum commit, a primary without most nodes serves neither reads nor writes. If most \
    nodes crash together, the group waits for you, unless they have appendonly yes and appendfsync always.";

/// Returns the plan as text.
pub fn text(repair: &Repair) -> String {
    let mut text =
        String::from(if repair.steps.is_empty() { "There is no safe fix to apply.\n" } else { "Plan\n" });
    for (number, Step { name, value, route, reason }) in (1..).zip(&repair.steps) {
        let members = match route {
            Route::Nodes(nodes) if nodes.len() <= 2 => nodes.join(" and "),
            Route::Sentinels(all) => counted(all.len(), "sentinel"),
            route => counted(route.nodes().len(), "node"),
        };
        let value = tanist_text::words::quote_if_needed(value.as_bytes());
        _ = writeln!(text, "  {number}. Set {name} {value} on {members}\n     why: {reason}.");
    }
    if repair.steps.iter().any(|step| step.name == QUORUM_COMMIT) {
        _ = writeln!(text, "\n{QUORUM_COMMIT_PRICE}");
    }
    let lists = [
        ("The nodes save all their running settings, which replaces this in their files", &repair.also_saved),
        ("Left to you", &repair.skipped),
    ];
    for (heading, items) in lists.into_iter().filter(|(_, items)| !items.is_empty()) {
        _ = writeln!(text, "\n{heading}");
        items.iter().for_each(|item| _ = writeln!(text, "  - {item}."));
    }
    text.trim_end().to_owned()
}

/// Applies the steps to the group with this name, or to a cluster.
pub fn apply(repair: &Repair, target: &Target, group: &str) -> Result<()> {
    require_writable_files(repair, target).context("no setting was changed")?;
    for step in &repair.steps {
        take(step, target, group).with_context(|| {
            format!("{} is not set on all members; you can repeat the command", step.name)
        })?;
        print_result(format_args!("{} is set and saved", step.name))?;
    }
    Ok(())
}

fn require_writable_files(repair: &Repair, target: &Target) -> Result<()> {
    let cannot = |address| format!("{address} cannot write its configuration file");
    for address in repair.steps.iter().flat_map(|step| step.route.nodes()).collect::<BTreeSet<_>>() {
        save(&mut open(&target.node_account, address)?).with_context(|| cannot(address))?;
    }
    for address in repair.steps.iter().flat_map(|step| step.route.sentinels()).collect::<BTreeSet<_>>() {
        open_sentinel(target, address)?
            .request(&["SENTINEL", "FLUSHCONFIG"])
            .with_context(|| cannot(address))?;
    }
    Ok(())
}

fn take(step: &Step, target: &Target, group: &str) -> Result<()> {
    match &step.route {
        Route::Nodes(nodes) => nodes.iter().try_for_each(|address| {
            let mut node = open(&target.node_account, address)?;
            set(&mut node, step).and_then(|()| save(&mut node)).context(address.clone())
        }),
        Route::QuorumCommit(shards) => shards.iter().try_for_each(|names| {
            let nodes: Vec<Endpoint> =
                names.iter().map(|name| Endpoint::parse(name, 0)).collect::<Result<_>>()?;
            let executor = Executor { account: &target.node_account, limit: QUORUM_TIMEOUT };
            executor.converge(Wanted::saved(QuorumCommit::Yes), &nodes)
        }),
        Route::Sentinels(all) => all.iter().try_for_each(|address| {
            let mut sentinel = open_sentinel(target, address)?;
            sentinel
                .request(&["SENTINEL", "SET", group, step.name, &step.value])
                .map(drop)
                .context(address.clone())
        }),
    }
}

fn open(account: &Account, address: &str) -> Result<Client> {
    let node = account.connect(address)?;
    node.set_timeout(Some(REPLY_TIMEOUT))?;
    Ok(node)
}

fn open_sentinel(target: &Target, address: &str) -> Result<Client> {
    let mut sentinel = connect(address, None)?;
    sentinels::log_in(&mut sentinel, &target.sentinel_account)
        .with_context(|| format!("cannot log in to {address}"))?;
    Ok(sentinel)
}

fn set(node: &mut Client, step: &Step) -> Result<()> {
    Ok(node.request(&["CONFIG", "SET", step.name, &step.value]).map(drop)?)
}

fn save(node: &mut Client) -> Result<()> {
    Ok(node.request(&["CONFIG", "REWRITE"]).map(drop)?)
}
