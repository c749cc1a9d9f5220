//! The planned switchover of a shard: a replica takes over with `CLUSTER FAILOVER`, once it has all writes.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_advice::units::time;
use tanist_topology::Endpoint;

use super::{Failover, find_node};
use crate::cluster::{Cluster, Listed, Map, Survey};
use crate::switchover::require_fit;

/// Pause between two checks.
const POLL: Duration = Duration::from_millis(5);
/// A replica aborts an attempt after five seconds, and then needs a new request.
const ATTEMPT: Duration = Duration::from_secs(6);

impl Failover {
    /// Replaces the primary of the shard that the options name. Returns the sentence with the result.
    pub(super) fn of_shard(&self, cluster: &mut Cluster) -> Result<String> {
        let survey = cluster.survey()?;
        let to = self.to.as_deref().map(|to| node(&survey.map, "--to", to)).transpose()?;
        let primary = self.chosen_primary(&survey.map, to)?;
        let shard = primary.shard_name();
        if to == Some(primary) {
            return Ok(format!("{} is the primary of {shard} already", primary.address));
        }
        let is_lossy = !survey.replies(primary);
        ensure!(
            !is_lossy || self.allow_lost_writes,
            "nothing was changed: the primary {} does not reply. If it is gone and the cluster cannot replace it, run \
             failover with --allow-lost-writes",
            primary.address
        );
        let replica = successor(&survey, primary, to)?;
        if !self.allow_lost_writes {
            require_fit(&cluster.account, &primary.address, &[Endpoint::parse(&replica.address, 0)?])?;
        }
        let start = Instant::now();
        take_over(cluster, replica, is_lossy, self.timeout)?;
        let elapsed = start.elapsed();
        // A command that follows may ask any node.
        let slot = *primary.slots.first().context("the shard has no slots")?.start();
        let is_known = |survey: Survey| survey.agreed_owner(slot).is_some_and(|owner| owner.id != primary.id);
        while !cluster.survey_same().is_ok_and(is_known)
            && start.elapsed() < self.timeout.min(elapsed + ATTEMPT)
        {
            sleep(POLL);
        }
        Ok(format!("{} is the primary of {shard} after {} ms", replica.address, elapsed.as_millis()))
    }

    /// Returns the primary of the shard that all options name. The node through which the cluster was found is no choice.
    fn chosen_primary<'a>(&self, map: &'a Map, to: Option<&'a Listed>) -> Result<&'a Listed> {
        let member = self.shard.as_deref().map(|shard| node(map, "--shard", shard)).transpose()?;
        let of_slot =
            self.slot.map(|slot| map.owner(slot).with_context(|| format!("slot {slot} has no owner")));
        let mut named = Vec::from_iter(of_slot.transpose()?);
        for node in member.into_iter().chain(to) {
            let primary = map.primary_of(&node.id).filter(|primary| !primary.slots.is_empty());
            named.push(primary.with_context(|| format!("{} is in no shard with slots", node.address))?);
        }
        named.dedup();
        let owners: Vec<&Listed> = map.owners().collect();
        match (&named[..], &owners[..]) {
            ([primary], _) | ([], [primary]) => Ok(primary),
            ([], []) => bail!("no node of that cluster has slots"),
            ([], _) => {
                let all = owners.iter().map(|owner| format!("{} with {}", owner.address, owner.shard_name()));
                bail!(
                    "nothing was changed: choose a shard with --shard, --slot or --to. The primaries are {}",
                    all.collect::<Vec<_>>().join(", ")
                )
            }
            ([first, ..], _) => bail!("nothing was changed: --to names no node of {}", first.shard_name()),
        }
    }
}

fn node<'a>(map: &'a Map, option: &str, given: &str) -> Result<&'a Listed> {
    let all = map.nodes().iter().map(|node| Endpoint::parse(&node.address, 0)).collect::<Result<Vec<_>>>()?;
    Ok(&map.nodes()[find_node(&all, "the cluster", option, given)?])
}

/// Returns the replica `to`, or else the one that lags least. Fails if it cannot take over.
fn successor<'a>(survey: &'a Survey, primary: &'a Listed, to: Option<&'a Listed>) -> Result<&'a Listed> {
    let shard = survey.shard(primary);

    let mut obstacles = Vec::new();
    let is_fit = |replica: &&Listed| {
        let note =
            shard.nodes.iter().find(|node| node.address == replica.address).map_or("", |node| &node.note);
        // Each replica of a lost primary has a note. One that the operator has named decides by itself.
        let obstacle = match note {
            _ if !survey.replies(replica) => note,
            _ if to.is_some() => return true,
            _ if replica.stays_replica => "has cluster-replica-no-failover",
            _ if survey.is_learner(replica) => "does not count for quorum commit",
            _ if !survey.may_lead(replica) => "has replica-priority 0",
            _ if note.is_empty() || !survey.replies(primary) => return true,
            _ => note,
        };
        obstacles.push(format!("{} {obstacle}", replica.address));
        false
    };
    let replicas = survey.map.replicas(primary).filter(|replica| to.is_none_or(|to| to == *replica));
    match replicas.filter(is_fit).max_by_key(|replica| survey.offset(replica)) {
        Some(replica) => Ok(replica),
        None if obstacles.is_empty() => {
            bail!("nothing was changed: the shard of {} has no replica", shard.name)
        }
        None => bail!("nothing was changed: {}", obstacles.join("; ")),
    }
}

/// Makes a replica the primary of its shard. `is_lossy`: without the consent of the present primary.
pub fn take_over(cluster: &Cluster, replica: &Listed, is_lossy: bool, limit: Duration) -> Result<()> {
    let (start, address) = (Instant::now(), &replica.address);
    let request = ["CLUSTER", "FAILOVER", "FORCE"];
    let mut next_request = start;
    // A node may close its connections when its role changes.
    let is_primary =
        || cluster.map_of(address).is_ok_and(|map| map.own().is_some_and(|own| own.primary.is_none()));
    loop {
        if Instant::now() >= next_request {
            let reply = cluster.account.connect(address)?.request(&request[..2 + usize::from(is_lossy)]);
            if !is_primary() {
                reply.with_context(|| format!("{address} refuses CLUSTER FAILOVER"))?;
            }
            next_request = Instant::now() + ATTEMPT;
        }
        if is_primary() {
            return Ok(());
        }
        ensure!(
            start.elapsed() < limit,
            "no switchover within {}; the log of {address} has the reason. The last attempt can still complete in the next \
             seconds",
            time(limit)
        );
        sleep(POLL);
    }
}
