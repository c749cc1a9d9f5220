//! Changes `quorum-commit` in a group or a shard. Every tool [plans](plan) that here, and [takes](Executor) the same steps.
//!
//! A plan depends only on what the nodes report, and each step can be repeated. So a tool that was interrupted finishes its work
//! when it runs again.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_client::{Account, Client};
use tanist_config::choice::{Choice, QuorumCommit};
use tanist_protocol::{NodeRole, members_among};
use tanist_topology::Endpoint;

use crate::REPLY_TIMEOUT;
use crate::founding::{self, Report};

/// While a node has this setting, it refuses writes, because its group is not complete.
pub(crate) const FORMING: &str = "quorum-commit-forming";
/// Pause between two attempts.
const RETRY: Duration = Duration::from_millis(20);

/// The state that a tool requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wanted {
    /// The value of the directive.
    pub value: QuorumCommit,
    /// Whether the first node may found a new group if it has no role.
    pub may_found: bool,
    /// Whether the tool waits for all nodes and saves the value in their files. The entry point of a container writes it at each
    /// start instead.
    pub saves: bool,
}

impl Wanted {
    /// Requests a value for a running group, also in its files.
    #[must_use]
    pub const fn saved(value: QuorumCommit) -> Wanted {
        Wanted { value, may_found: false, saves: true }
    }
}

/// One action on one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Sends the value to the primary. The other nodes get it through the log.
    Set(Endpoint, QuorumCommit),
    /// Waits until the primary counts so many members.
    AwaitMembers(Endpoint, usize),
    /// Waits until a node has the value, and saves it. With `yes`, the node then refuses commands if it ever loses its data files.
    Save(Endpoint, QuorumCommit),
}

/// Returns the steps that lead a group to the wanted state.
///
/// # Errors
/// The evidence that is missing for [starting quorum commit](founding). It may appear later.
pub fn plan(wanted: Wanted, first: &Report, others: &[Report]) -> Result<Vec<Step>> {
    let Wanted { value, may_found, saves } = wanted;
    if value != QuorumCommit::Yes {
        ensure!(first.status.role == NodeRole::Primary, "{} is not the primary", first.address);
    } else if may_found && first.status.role == NodeRole::Idle {
        founding::require_new(first, others)?;
    } else {
        founding::require_replicas(first, others)?;
    }

    // With `yes`, a repetition also declares the replicas that have joined since.
    let mut steps = vec![Step::Set(first.address.clone(), value)];
    if saves {
        if value == QuorumCommit::Yes {
            steps.push(Step::AwaitMembers(first.address.clone(), members_among(1 + others.len())));
        }
        steps.extend([first].into_iter().chain(others).map(|node| Step::Save(node.address.clone(), value)));
    }
    Ok(steps)
}

/// Takes steps, and repeats each one until it succeeds.
#[derive(Clone, Copy, Debug)]
pub struct Executor<'a> {
    /// The login on the nodes.
    pub account: &'a Account,
    /// Time after which a step that keeps failing ends the work.
    pub limit: Duration,
}

impl Executor<'_> {
    /// Observes these nodes, of which the first is the primary, and takes the steps of their plan.
    pub fn converge(self, wanted: Wanted, nodes: &[Endpoint]) -> Result<()> {
        let observe_and_plan = || {
            let (first, others) = Report::of_all(nodes, self.account)?;
            plan(wanted, &first, &others)
        };
        let steps = self.repeat(|| Ok(()), observe_and_plan)?;
        steps.iter().try_for_each(|step| self.repeat(|| Ok(()), || self.attempt(step)))
    }

    /// Makes one attempt at a step.
    fn attempt(self, step: &Step) -> Result<()> {
        let (Step::Set(address, _) | Step::AwaitMembers(address, _) | Step::Save(address, _)) = step;
        let mut node = self.account.reach(address).with_context(|| format!("cannot connect to {address}"))?;
        node.set_timeout(Some(REPLY_TIMEOUT))?;
        step.take(&mut node)
    }

    /// Repeats `work` until it succeeds, the limit has passed, or `check_stopped` fails.
    pub fn repeat<T>(
        self,
        mut check_stopped: impl FnMut() -> Result<()>,
        mut work: impl FnMut() -> Result<T>,
    ) -> Result<T> {
        let start = Instant::now();
        loop {
            check_stopped()?;
            match work() {
                Err(_) if start.elapsed() < self.limit => sleep(RETRY),
                result => return result,
            }
        }
    }
}

impl Step {
    /// Makes one attempt, on a connection to its node.
    pub fn take(&self, node: &mut Client) -> Result<()> {
        match self {
            Step::Set(address, value) => {
                let value = value.word();
                let set = node.request(&["CONFIG", "SET", "quorum-commit", value]);
                set.map(drop)
                    .with_context(|| format!("{address} must accept 'CONFIG SET quorum-commit {value}'"))
            }
            Step::AwaitMembers(_, expected) => {
                let members = node.describe()?.members.len();
                ensure!(members >= *expected, "quorum commit counts only {members} of {expected} nodes");
                Ok(())
            }
            Step::Save(address, value) => {
                let has_value = node.setting("quorum-commit")? == value.word();
                let has_members = *value != QuorumCommit::Yes || node.setting(FORMING)? != "yes";
                ensure!(has_value && has_members, "{address} has not received the change of quorum commit");
                complete_and_save(node).with_context(|| format!("{address} has not saved quorum commit"))
            }
        }
    }
}

/// Gives a running node what `yes` implies besides the directive, and saves both in its file if it has one.
fn complete_and_save(node: &mut Client) -> Result<()> {
    let info = node.describe()?;
    let lacks_syncs =
        info.has_aof && info.leaves_unchosen("appendfsync") && node.setting("appendfsync")? != "always";
    if lacks_syncs && node.setting("quorum-commit")? == "yes" {
        node.request(&["CONFIG", "SET", "appendfsync", "always"])?;
    }
    if info.process.config_file.is_some() {
        node.request(&["CONFIG", "REWRITE"])?;
    }
    Ok(())
}
