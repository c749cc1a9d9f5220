//! Plans a new cluster. The slots are assigned last, so no client writes to a shard that lacks its replicas.

use anyhow::{Result, bail, ensure};
use tanist_advice::changes::succession::is_empty;
use tanist_topology::yes_or_no;
use tanist_types::{HashSlot, SlotSet};

use super::placement::{Shard, Site, place, spread_better};
use super::plan::{Named, Plan, Planner, meeting};
use super::steps::Step;
use crate::founding;

/// Divides all slots into this many ranges as `redis-cli` does, so that the backups of its clusters fit. That sums in single precision.
pub fn even_layout(shards: usize) -> Vec<SlotSet> {
    let share = HashSlot::COUNT as f32 / shards as f32;
    let sum = |shard: usize| std::iter::repeat_n(share, shard).sum::<f32>().round() as usize;
    let start = |shard: usize| if shard == shards { HashSlot::COUNT } else { sum(shard) };
    let range = |shard| HashSlot::all().take(start(shard + 1)).skip(start(shard)).collect();
    (0..shards).map(range).collect()
}

impl Planner<'_> {
    /// Makes a cluster of these nodes that has a shard for each set of slots. A part of that may be done already. `choice` is
    /// that of `--quorum-commit`.
    pub(super) fn create(&self, names: &[String], layout: &[SlotSet], choice: Option<bool>) -> Result<Plan> {
        let (mut plan, mut sites) = (Plan::default(), Vec::new());
        for node in self.find_all(names)? {
            sites.push(node.site().clone());
            if let Named::Outside(site, theirs) = &node {
                plan.steps.push(meeting(site, theirs)?);
            }
        }
        ensure!(sites.len() >= layout.len(), "{} shards need at least as many nodes", layout.len());
        let map = &self.survey.map;
        if let Some(other) = map.nodes().iter().find(|node| sites.iter().all(|site| site.id != node.id)) {
            bail!("{} is in a cluster with {}, which is not one of the given nodes", names[0], other.address);
        }
        let mut shards = self.shards();
        shards.retain(|shard| shard.nodes.len() > 1 || !shard.slots.is_empty());
        if shards.len() > layout.len()
            || shards.iter().any(|s| !s.slots.is_empty() && !layout.contains(&s.slots))
        {
            bail!("{} is in a cluster with other shards already", names[0]);
        }
        let is_placed = |site: &Site| shards.iter().flat_map(|shard| &shard.nodes).any(|n| n.id == site.id);
        let free: Vec<Site> = sites.iter().filter(|site| !is_placed(site)).cloned().collect();
        let begun = shards.clone();
        place(&mut shards, free.clone(), sites.len() / layout.len(), layout.len());
        ensure!(shards.len() == layout.len(), "the replicas leave too few nodes for {} shards", layout.len());
        let is_reachable =
            |better: &Vec<Shard>| begun.iter().all(|part| better.iter().any(|shard| shard.completes(part)));
        shards = spread_better(&shards, &sites).filter(is_reachable).unwrap_or(shards);
        plan.add_replicas(&shards, &free);
        plan.steps.extend(assignment(&mut shards, layout));
        if !plan.steps.is_empty() {
            let changes = self.prepare_new(&sites, choice)?;
            plan.steps.splice(..0, changes);
        }
        plan.conclude(&shards, |slots| format!("{} slots", slots.len()));
        Ok(plan)
    }

    /// Fails unless all nodes are empty, and will have the same `quorum-commit`. Returns the steps that give them its value.
    fn prepare_new(&self, sites: &[Site], choice: Option<bool>) -> Result<Vec<Step>> {
        let (mut values, mut is_default) = (Vec::new(), sites.len() >= 3);
        for Site { address, .. } in sites {
            let mut node = self.cluster.account.connect(address)?;
            ensure!(node.status()?.is_some(), "{address} is no node of Tanist");
            ensure!(
                is_empty(&node.describe()?),
                "{address} has keys. The nodes of a new cluster must be empty"
            );
            is_default &= founding::is_default_for(&mut node)?;
            values.push(yes_or_no(&node.setting("quorum-commit")?));
        }
        // A replica has the value of its primary, and a shard with slots has clients.
        let is_free = |site: &Site| self.survey.map.node(&site.id).is_none_or(|node| node.primary.is_none());
        let wanted = choice.or(is_default.then_some(true)).filter(|_| !self.survey.map.has_owners());
        let differs = |(_, value): &(&Site, &Option<bool>)| **value != wanted.or(values[0]);
        let mut others = sites.iter().zip(&values).filter(differs).map(|(site, _)| site);
        let Some(is_on) = wanted else {
            return others.next().map_or(Ok(Vec::new()), |other| {
                bail!("{} must have the same value of quorum-commit as {}", other.address, sites[0].address)
            });
        };
        Ok(others
            .filter(|site| is_free(site))
            .map(|site| Step::SetQuorumCommit(site.clone(), is_on))
            .collect())
    }
}

/// Gives the sets of the layout that have no owner to the shards without slots.
fn assignment(shards: &mut [Shard], layout: &[SlotSet]) -> Option<Step> {
    let open: Vec<_> =
        layout.iter().filter(|slots| shards.iter().all(|shard| shard.slots != **slots)).collect();
    let takers = shards.iter_mut().filter(|shard| shard.slots.is_empty());
    let give = |(shard, slots): (&mut Shard, &SlotSet)| {
        shard.slots = slots.clone();
        shard.clone()
    };
    let given: Vec<Shard> = takers.zip(open).map(give).collect();
    (!given.is_empty()).then_some(Step::Assign(given))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_divided_as_by_redis_cli() {
        let ends = |shards| {
            even_layout(shards)
                .iter()
                .flat_map(SlotSet::ranges)
                .map(|range| range.last.number())
                .collect::<Vec<_>>()
        };
        assert_eq!(ends(3), [5460, 10922, 16383]);
        assert_eq!(ends(5), [3276, 6553, 9829, 13106, 16383]);
    }

    #[test]
    fn layout_has_each_slot_once() {
        for shards in [1, 3, 7] {
            let layout = even_layout(shards);
            let all = layout.iter().fold(SlotSet::new(), |all, slots| all.union(slots));
            assert_eq!([all.len(), layout.iter().map(SlotSet::len).sum()], [HashSlot::COUNT; 2]);
            assert!(layout.iter().all(|slots| slots.len().abs_diff(HashSlot::COUNT / shards) <= 1));
        }
    }
}
