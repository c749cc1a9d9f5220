//! The evidence that a tool needs before it sends `CONFIG SET quorum-commit yes` in the place of an operator.
//!
//! On a node that has lost its files, that command founds a second group beside the real one (rules B5 and B7 in
//! `docs/internals/invariants.md`). So each other node must itself report that it has no other past: either it has never had
//! a log, or it has that of the founder. A node that does not reply is never evidence. The errors name the missing evidence.

use anyhow::{Context, Result, bail};
use tanist_client::{Account, Client, sentinels};
use tanist_protocol::{LinkState, NodeRole, NodeStatus};
use tanist_recovery::trust::has_data_of_group;
use tanist_topology::{Endpoint, majority};

use crate::environment::Group;
use crate::host;

/// Returns whether a running node leaves the choice to the tools, and `yes` is their default for it. See
/// [`tanist_topology::quorum_commit`].
pub(crate) fn is_default_for(node: &mut Client) -> Result<bool> {
    let syncs = [("appendonly", "yes"), ("appendfsync", "always"), ("no-appendfsync-on-rewrite", "no")];
    // `CONFIG` may be renamed.
    let syncs_each_write =
        syncs.iter().all(|(name, value)| node.setting(name).is_ok_and(|own| own == *value));
    let is_open =
        node.describe()?.leaves_unchosen("quorum-commit") && node.setting("quorum-commit")? == "auto";
    Ok(syncs_each_write && (is_open || node.setting("quorum-commit")? == "yes"))
}

/// What a node has reported about itself.
#[derive(Clone, Debug)]
pub struct Report {
    /// Where it was asked.
    pub address: Endpoint,
    /// Its state in its group.
    pub status: NodeStatus,
    /// Whether it has keys or functions. Those of a snapshot file need not come with a log.
    has_data: bool,
}

impl Report {
    /// Asks the node at this address.
    pub fn read(address: &Endpoint, node: &mut Client) -> Result<Report> {
        // The status comes first: it shows whether the data is still being loaded.
        let status = node.status()?.context("it is not a Tanist node")?;
        Ok(Report { address: address.clone(), status, has_data: node.describe()?.has_data() })
    }

    /// Asks all of these nodes, the founder first. Returns its report and those of the others.
    pub fn of_all(nodes: &[Endpoint], account: &Account) -> Result<(Report, Vec<Report>)> {
        let first = Report::ask(nodes.first().context("the group has no nodes")?, account)?;
        let others = first.of_others(nodes, account)?;
        Ok((first, others))
    }

    fn ask(address: &Endpoint, account: &Account) -> Result<Report> {
        let report = account.reach(address).and_then(|mut node| Report::read(address, &mut node));
        report.with_context(|| format!("no report from {address}"))
    }

    /// Asks all of these nodes but the founder. Fails unless each replies, and is another node than those before it.
    pub fn of_others(&self, nodes: &[Endpoint], account: &Account) -> Result<Vec<Report>> {
        let mut reports: Vec<Report> = Vec::new();
        for address in nodes.iter().filter(|node| !node.is(&self.address)) {
            let report = Report::ask(address, account)?;
            // A name can still have an address that another node has taken over.
            if let Some(same) =
                reports.iter().chain([self]).find(|r| r.status.node_id == report.status.node_id)
            {
                bail!("{} and {address} are the same node", same.address);
            }
            reports.push(report);
        }
        Ok(reports)
    }

    /// Whether the node has received or stored anything of a group.
    fn has_past(&self) -> bool {
        let s = &self.status;
        let has_log = s.log_end.pos.0 > 0 || s.accepted.0 > 0 || s.members.is_some();
        // A member without data files still has its record of the others.
        self.has_data
            || has_log
            || has_data_of_group(s)
            || !s.processes.is_empty()
            || s.sync_refusal.is_some()
    }

    /// Whether the node is a replica of the one at this address.
    pub fn follows(&self, primary: &Endpoint) -> bool {
        let followed = self.status.primary.as_ref();
        followed.is_some_and(|at| host::is_same_member(&Endpoint::new(&at.host, at.port), primary))
    }
}

/// Fails unless all other nodes are new and wait for the founder.
pub(crate) fn require_new(founder: &Report, others: &[Report]) -> Result<()> {
    for other @ Report { address, status, .. } in others {
        if status.readiness.is_loading() {
            bail!("{address} is still loading its files");
        } else if other.has_past() {
            bail!(
                "{address} has the files of an earlier group, so this node waits for the sentinels. To begin a new group with that data, list that node first"
            );
        } else if !other.follows(&founder.address) {
            // It may belong to another deployment.
            bail!("{address} does not wait for this node as its primary");
        }
    }
    Ok(())
}

/// Names all other listed nodes to the sentinels if one of them has a past. Sentinels learn nodes only from a primary, so
/// new ones would take the founder for the whole group, and `ACCEPT-LOSS` would promote it over nodes with more data.
pub fn reveal_earlier_group(
    founder: &Endpoint,
    group: &Group,
    [of_nodes, of_sentinels]: [&Account; 2],
) -> Result<()> {
    let others: Vec<Endpoint> = group.all_nodes()?.into_iter().filter(|node| !node.is(founder)).collect();
    let report = |node: &Endpoint| Report::read(node, &mut of_nodes.reach(node).ok()?).ok();
    if !others
        .iter()
        .filter_map(report)
        .any(|report| !report.status.readiness.is_loading() && report.has_past())
    {
        return Ok(());
    }
    let name = &group.topology.name;
    // A sentinel that does not reply learns them from the others, or at the next attempt.
    for mut sentinel in group.topology.sentinels.iter().filter_map(|at| of_sentinels.reach(at).ok()) {
        if sentinels::group(&mut sentinel, name)?.replicas == 0 {
            for Endpoint { host, port } in &others {
                sentinel.request(&["SENTINEL", "LEARN", name, host, &port.to_string()])?;
            }
        }
    }
    Ok(())
}

/// Fails unless the founder is a primary, and all other nodes are receiving its log.
pub(crate) fn require_replicas(founder: &Report, others: &[Report]) -> Result<()> {
    if founder.status.role != NodeRole::Primary {
        bail!("{} is not the primary", founder.address);
    }
    let has_log = |s: &NodeStatus| s.link == LinkState::Up && s.history == founder.status.history;
    match others.iter().find(|other| !has_log(&other.status)) {
        Some(other) => bail!("{} does not have the data of {} yet", other.address, founder.address),
        None => Ok(()),
    }
}

/// Fails unless a majority of the sentinels replies, and none of them has seen a replica or a failover. If one has, all nodes
/// have lost their files, and an empty group must not silently replace theirs.
pub fn require_new_sentinels(group: &Group, account: &Account) -> Result<()> {
    let (sentinels, mut replies, mut failure) = (&group.topology.sentinels, 0, None);
    for address in sentinels {
        let ask = || -> Result<_> {
            Ok(tanist_client::sentinels::group(&mut account.reach(address)?, &group.topology.name)?)
        };
        match ask() {
            Ok(view) if view.replicas > 0 || view.epoch > 0 => bail!(
                "the sentinel {address} has monitored an earlier group. Restore a backup, or delete the files of the \
                 sentinels too"
            ),
            Ok(_) => replies += 1,
            Err(e) => failure = Some(e.context(format!("no report from the sentinel {address}"))),
        }
    }
    failure.filter(|_| replies < majority(sentinels.len())).map_or(Ok(()), Err)
}

/// Fails if a sentinel that replies is Redis or Valkey, which cannot fail over a group with quorum commit.
pub fn require_tanist_sentinels(group: &Group, account: &Account) -> Result<()> {
    for address in &group.topology.sentinels {
        let info = account.reach(address).ok().and_then(|mut sentinel| sentinel.process().ok());
        if info.is_some_and(|process| !process.is_tanist()) {
            bail!("the sentinel {address} is Redis or Valkey");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tanist_config::choice::QuorumCommit;
    use tanist_resp::Value;

    use super::*;
    use crate::quorum_commit::{Step, Wanted, plan};

    /// Returns the report of a new replica of 127.0.0.1:1, with these fields changed.
    fn report(changes: &str) -> Report {
        let id = "a".repeat(40);
        let words = format!(
            "{changes} node-id {id} run-id {id} replid {id} role replica promised-epoch 0 accepted-epoch 0 last-epoch 0 \
             offset 0 voting 0 newcomer 1 link down primary-host 127.0.0.1 primary-port 1"
        );
        let reply = Value::Array(words.split_whitespace().map(|word| Value::Bulk(word.into())).collect());
        Report {
            address: Endpoint::new("127.0.0.1", 1),
            status: NodeStatus::parse(&reply).unwrap(),
            has_data: false,
        }
    }

    fn planned(wanted: Wanted, own: &str, others: [Report; 2]) -> Option<Vec<Step>> {
        plan(wanted, &report(own), &others).ok()
    }

    #[test]
    fn any_trace_of_a_group_on_one_node_prevents_a_new_one() {
        let founding = Wanted { value: QuorumCommit::Yes, may_found: true, saves: false };
        let is_new = |other| planned(founding, "role idle", [report(""), other]).is_some();
        assert!(is_new(report("")));
        assert!(!is_new(Report { has_data: true, ..report("") }));
        let members = format!("members {}", "b".repeat(40));
        let traces =
            ["starting 1", "offset 1", "accepted-epoch 1", "newcomer 0", "foreign-primary 1", &members];
        for change in traces.into_iter().chain(["primary-port 2", "primary-port 0"]) {
            assert!(!is_new(report(change)), "{change}");
        }
    }

    #[test]
    fn group_is_converted_only_if_all_nodes_have_the_log_of_its_primary() {
        let converts = |own: &str, other: &str| {
            planned(Wanted::saved(QuorumCommit::Yes), own, [report("link up"), report(other)]).is_some()
        };
        assert!(converts("role primary", "link up"));
        assert!(!converts("role primary", "link down"));
        assert!(!converts("role primary", &format!("link up replid {}", "b".repeat(40))));
        assert!(!converts("role idle", "link up"));
    }

    #[test]
    fn group_that_has_quorum_commit_still_saves_it_on_every_node() {
        let own = format!("role primary members {}", "a".repeat(40));
        let steps =
            planned(Wanted::saved(QuorumCommit::Yes), &own, [report("link up"), report("link up")]).unwrap();
        assert!(matches!(
            steps[..],
            [Step::Set(..), Step::AwaitMembers(_, 3), Step::Save(..), Step::Save(..), Step::Save(..)]
        ));
    }
}
