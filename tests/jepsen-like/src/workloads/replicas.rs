//! Compares the replicas with the primary after each fault, while clients write.
//!
//! A replica that has loaded wrong files harms no client before it is promoted, and its next full resync repairs it. So
//! the comparison at the end of a run misses it. Some lists only grow: on a replica they must be a beginning of those on
//! the primary.

use anyhow::{Result, bail};
use tanist_client::{Client, Value};
use tanist_local::group::{Layout, LocalGroup};

use super::request::numbers;
use crate::faults::{Observer, RECOVERY_TIMEOUT, login};
use crate::report::Sampler;
use crate::shard;

/// A failover between two reads can cause a difference, but not this often in a row.
const ATTEMPTS: usize = 3;

/// Observes the faults of a run.
pub(super) struct ReplicaCheck<'a> {
    pub(super) sampler: &'a Sampler,
    /// The keys of the lists that only grow.
    pub(super) lists: Vec<String>,
    /// The first difference.
    pub(super) difference: Option<String>,
    /// Whether an operator moves the slot of the lists.
    pub(super) is_slot_moving: bool,
}

impl Observer for ReplicaCheck<'_> {
    /// A moving slot is in another shard half of the time, where a fault does not affect its clients.
    fn prepare(&mut self, layout: &Layout, earlier: usize) {
        if self.is_slot_moving && earlier.is_multiple_of(2) {
            super::reshard::await_return(layout);
        }
    }

    fn undone(&mut self, layout: &Layout) {
        self.sampler.set_addresses(layout);
    }

    fn recovered(&mut self, group: &mut LocalGroup) {
        if self.difference.is_none() {
            // A node that does not reply is compared after the next fault.
            let differences = (0..ATTEMPTS).map(|_| self.compare(group).ok().flatten());
            self.difference = differences.collect::<Option<Vec<_>>>().and_then(|mut all| all.pop());
        }
    }
}

impl ReplicaCheck<'_> {
    /// Describes a list of a replica that is no beginning of the primary's.
    fn compare(&self, group: &mut LocalGroup) -> Result<Option<String>> {
        let view = group.wait_agreement(RECOVERY_TIMEOUT, || Ok(()))?;
        let nodes = shard::nodes(&group.layout);
        let all = Vec::from_iter(view.nodes());
        let mut order: Vec<usize> = (0..all.len()).filter(|i| nodes.at(all[*i].0.addr()).is_some()).collect();
        // The primary is read last, when it has all that the replicas had.
        order.sort_by_key(|node| all[*node].1.is_some_and(|info| info.is_primary()));
        let read = |node: &usize| self.read(&mut login(&group.layout, *node)?);
        let mut contents = order.iter().map(read).collect::<Result<Vec<_>>>()?;
        let of_primary = contents.pop().unwrap_or_default();
        for (node, lists) in order.iter().zip(&contents) {
            for ((key, own), all) in self.lists.iter().zip(lists).zip(&of_primary) {
                if let Some(i) = (0..own.len()).find(|i| own.get(*i) != all.get(*i)) {
                    let expected = all.get(i).map_or_else(|| "none".to_owned(), u64::to_string);
                    return Ok(Some(format!(
                        "{} is in sync but has other data: element {i} of {key} is {}, and {expected} on the primary",
                        view.members[*node].label(),
                        own[i]
                    )));
                }
            }
        }
        Ok(None)
    }

    fn read(&self, client: &mut Client) -> Result<Vec<Vec<u64>>> {
        // Only a replica in a cluster needs it.
        client.call(&["READONLY"])?;
        let list = |key: &String| match client.call(&["LRANGE", key, "0", "-1"])? {
            Value::Error(_) => bail!("the node refuses reads"),
            reply => Ok(numbers(&reply)),
        };
        self.lists.iter().map(list).collect()
    }
}
