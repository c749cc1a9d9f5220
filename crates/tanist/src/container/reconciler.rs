//! A thread beside the node of a container that sends the commands of an operator: it starts quorum commit, and removes the
//! hosts that the group was scaled down by. It uses only the network, like any other tool.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tanist_admin::environment::{Group, Users};
use tanist_admin::founding::{self, Report};
use tanist_admin::leave::scaling;
use tanist_admin::local_node;
use tanist_admin::quorum_commit::{Step, Wanted, plan};
use tanist_client::Account;
use tanist_config::choice::QuorumCommit;
use tanist_protocol::{LinkState, NodeRole};
use tanist_topology::{Endpoint, Kind};

use super::passwords::{renew, with_current_passwords};

/// Pause between two attempts to start quorum commit.
const QUORUM_INTERVAL: Duration = Duration::from_millis(250);
/// Pause between two searches for hosts that are gone.
const SCALING_INTERVAL: Duration = Duration::from_secs(2);
/// An obstacle is logged when it has lasted this long. Short ones are usual while containers start.
const PATIENCE: Duration = Duration::from_secs(2);

/// How a node may start quorum commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Quorum {
    /// Not at all: it only joins a group that has it.
    Join,
    /// Only as the primary of a running group.
    Convert,
    /// Also in a new group: it is the first node of the list, and has no past itself.
    FoundOrConvert,
    /// Not at all: as the primary, it ends a `quorum-commit auto` that has begun before the description got `no`.
    EndAuto,
}

/// The duties of one node.
pub(super) struct Reconciler {
    group: Group,
    this: Endpoint,
    node_account: Account,
    sentinel_account: Account,
    /// `None` if quorum commit is not requested, or once the node has seen it. An operator can then turn it off.
    quorum: Option<Quorum>,
}

/// Returns the login on the nodes. `requirepass` is that of this node's own arguments or file.
pub(super) fn node_account(group: &Group, requirepass: &str) -> Account {
    let mut account = Users::default().account(Kind::Node, group);
    if account.user.is_none() && !requirepass.is_empty() {
        account.password = Some(requirepass.to_owned());
    }
    account
}

impl Reconciler {
    /// Returns `None` if there is nothing to do. `requirepass` is that of the node's own arguments or file.
    pub(super) fn new(
        group: &Group,
        this: Endpoint,
        requirepass: &str,
        quorum: Option<Quorum>,
    ) -> Option<Reconciler> {
        let node_account = node_account(group, requirepass);
        let sentinel_account = Users::default().account(Kind::Sentinel, group);
        let reconciler = Reconciler { group: group.clone(), this, node_account, sentinel_account, quorum };
        reconciler.pause().map(|_| reconciler)
    }

    /// Returns the time until the next attempt; `None` if no duty is left.
    fn pause(&self) -> Option<Duration> {
        let scaling = self.group.all_nodes_file.as_ref().map(|_| SCALING_INTERVAL);
        self.quorum.map(|_| QUORUM_INTERVAL).or(scaling)
    }

    /// Returns when no duty is left.
    pub(super) fn run(mut self) {
        let (mut of_quorum, mut of_scaling) = (Obstacle::default(), Obstacle::default());
        let mut last_search = Instant::now();
        while let Some(pause) = self.pause() {
            sleep(pause);
            let now = with_current_passwords(&self.group);
            renew(&mut self.node_account, &self.group.password, &now.password);
            let of_sentinels = |group: &Group| group.sentinel_password.clone().or(group.password.clone());
            renew(&mut self.sentinel_account, &of_sentinels(&self.group), &of_sentinels(&now));
            self.group = now;
            of_quorum.note(self.start_quorum().context("Quorum commit cannot start yet"));
            if self.group.all_nodes_file.is_some() && last_search.elapsed() >= SCALING_INTERVAL {
                last_search = Instant::now();
                of_scaling.note(self.remove_surplus().context("Cannot remove hosts that are gone"));
            }
        }
    }

    fn start_quorum(&mut self) -> Result<()> {
        let Some(quorum) = self.quorum else { return Ok(()) };
        let (_, mut node) = local_node::find(self.this.port, &self.node_account)?;
        let own = Report::read(&self.this, &mut node)?;
        if own.status.readiness.is_loading() {
            return Ok(());
        }
        let is_auto = own.status.members.is_some() && node.setting("quorum-commit")? == "auto";
        let is_primary = own.status.role == NodeRole::Primary;
        if quorum == Quorum::EndAuto && is_auto && is_primary {
            return Step::Set(self.this.clone(), QuorumCommit::No).take(&mut node);
        }
        // A choice also changes an `auto` that has begun.
        let is_settled = !is_auto || self.group.topology.quorum_commit.is_none();
        if is_settled && (own.status.members.is_some() || quorum == Quorum::EndAuto) {
            self.quorum = None;
            return Ok(());
        }
        let (group, accounts) = (&self.group, [&self.node_account, &self.sentinel_account]);
        let wanted =
            Wanted { value: QuorumCommit::Yes, may_found: quorum == Quorum::FoundOrConvert, saves: false };
        let planned = || plan(wanted, &own, &own.of_others(&group.all_nodes()?, &self.node_account)?);
        let (steps, event) = match own.status.role {
            NodeRole::Primary if quorum == Quorum::Join => {
                self.quorum = None;
                return Ok(());
            }
            NodeRole::Primary => {
                let steps = planned()?;
                founding::require_tanist_sentinels(group, &self.sentinel_account)?;
                (steps, "All nodes have the data of this primary: starting quorum commit")
            }
            NodeRole::Idle if wanted.may_found => {
                let steps = planned().or_else(|obstacle| {
                    founding::reveal_earlier_group(&self.this, group, accounts).and(Err(obstacle))
                })?;
                founding::require_new_sentinels(group, &self.sentinel_account)?;
                (steps, "All nodes are new: founding a group with quorum commit")
            }
            // A new node begins with the setting. In a group that is not converted yet, it would have no vote with it.
            NodeRole::Replica
                if own.status.link == LinkState::Up && node.setting("quorum-commit")? == "yes" =>
            {
                return Step::Set(self.this.clone(), QuorumCommit::Auto).take(&mut node);
            }
            _ => return Ok(()),
        };
        steps.iter().try_for_each(|step| step.take(&mut node))?;
        tracing::info!("{event}");
        Ok(())
    }

    fn remove_surplus(&self) -> Result<()> {
        let (_, mut node) = local_node::find(self.this.port, &self.node_account)?;
        for host in scaling::remove_surplus(&self.group, &mut node, &self.sentinel_account)? {
            tracing::info!("Removed {host} from the group: it is down, and no longer in the list of nodes");
        }
        Ok(())
    }
}

/// The reason for which a duty keeps failing.
#[derive(Default)]
pub(super) struct Obstacle {
    text: String,
    /// When it began; `None` once it is logged.
    since: Option<Instant>,
}

impl Obstacle {
    /// Logs an error once, when it has lasted for [`PATIENCE`].
    pub(super) fn note(&mut self, result: Result<()>) {
        let text = result.err().map(|error| format!("{error:#}")).unwrap_or_default();
        if text != self.text {
            *self = Obstacle { since: (!text.is_empty()).then(Instant::now), text };
        } else if self.since.take_if(|since| since.elapsed() >= PATIENCE).is_some() {
            tracing::warn!("{}", self.text);
        }
    }
}
