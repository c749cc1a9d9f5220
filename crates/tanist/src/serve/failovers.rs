//! Merges the members' records into one list of failovers for each group, which outlasts restarts of the members.

use std::collections::BTreeSet;

use tanist_protocol::report::{GroupStatus, PastFailover};

use super::observation::Observation;

/// The histories of all groups.
#[derive(Debug, Default)]
pub(super) struct Failovers(Vec<History>);

#[derive(Debug, Default)]
struct History {
    /// The addresses of the nodes. They identify a shard, whose name changes with its slots.
    nodes: BTreeSet<String>,
    /// The name of a shard in the records.
    shard: Option<String>,
    /// The last node that was seen as the primary.
    primary: Option<String>,
    /// Oldest first.
    records: Vec<PastFailover>,
}

impl Failovers {
    /// Adds the new failovers of an observation, and stores the whole list in each of its groups.
    pub(super) fn update(&mut self, observation: &mut Observation, now: u64) {
        if observation.has_failed() {
            return;
        }
        let mut before = std::mem::take(&mut self.0);
        for group in &observation.groups {
            let nodes: BTreeSet<String> = group.nodes.iter().map(|node| node.address.clone()).collect();
            let shared = before.iter().map(|history| history.nodes.intersection(&nodes).count()).zip(0..);
            // A node that has left its shard has no slots, and does not take the history with it.
            let is_spare = observation.groups.len() > 1 && group.slots.is_empty();
            let found = shared.max().filter(|(count, _)| *count > 0 && !is_spare);
            let mut history = found.map(|(_, index)| before.swap_remove(index)).unwrap_or_default();
            history.nodes = nodes;
            history.update(group, observation, now);
            self.0.push(history);
        }
        for (group, history) in observation.groups.iter_mut().zip(&self.0) {
            group.failovers.clone_from(&history.records);
        }
    }
}

impl History {
    fn update(&mut self, group: &GroupStatus, observation: &Observation, now: u64) {
        let mut own = group.nodes.iter().filter_map(|node| observation.readings.get(&node.address));
        self.shard = own.find_map(|reading| reading.failovers.own_group.clone()).or(self.shard.take());
        let name = self.shard.clone().unwrap_or_else(|| group.name.clone());
        for record in observation.readings.values().flat_map(|reading| reading.failovers.of(&name)) {
            self.merge(record);
        }
        self.records.sort_by_key(|record| record.at);
        if let Some((primary, _)) = observation.primary(group) {
            // In a local directory, the label of a node precedes its address.
            self.set_primary(primary.rsplit(' ').next().unwrap_or(primary), now);
        }
        PastFailover::trim(&mut self.records);
    }

    /// Keeps one record of each failover: that of the leader, or else the earliest one with a timeline.
    fn merge(&mut self, new: &PastFailover) {
        let rank = |record: &PastFailover| (record.duration.is_none(), record.steps.is_empty(), record.at);
        // Epochs begin again when a group is replaced by a new one at the same addresses.
        let led_at = |record: &PastFailover| record.duration.map(|_| record.at);
        let is_same = |old: &&mut PastFailover| {
            (old.epoch, &old.result) == (new.epoch, &new.result)
                && led_at(old).zip(led_at(new)).is_none_or(|(a, b)| a == b)
        };
        match self.records.iter_mut().find(is_same) {
            Some(old) if rank(new) < rank(old) => old.clone_from(new),
            Some(_) => {}
            None => {
                // The new primary may have been seen before its record.
                self.records
                    .pop_if(|last| last.epoch.is_none() && new.is_done() && leads_to(new, &last.primary));
                self.records.push(new.clone());
            }
        }
    }

    /// Adds a change of the primary that no member has recorded, as with Redis and Valkey.
    fn set_primary(&mut self, primary: &str, now: u64) {
        let last = self.records.iter().rfind(|record| record.is_done());
        if let Some(former) = self.primary.replace(primary.to_owned())
            && former != primary
            && !last.is_some_and(|last| leads_to(last, primary))
        {
            let (primary, result) = (primary.to_owned(), PastFailover::DONE.to_owned());
            self.records.push(PastFailover { at: now, result, former, primary, ..PastFailover::default() });
        }
    }
}

/// Whether a failover has promoted the node at `address`. Sentinels write IPv6 addresses without brackets.
fn leads_to(record: &PastFailover, address: &str) -> bool {
    record.primary == address.replace(['[', ']'], "")
}
