//! Chooses the next change that brings a cluster closer to a list of nodes and a number of shards.
//!
//! The choice depends only on the cluster as it is, so any process can continue after any change. A shard with slots gets its
//! new nodes before it loses one that is leaving.

use std::cmp::Reverse;

use super::placement::{Shard, Site, best_replica};
use super::steps::Step;

/// What to do next.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "one exists at a time")]
pub(super) enum Next {
    /// A node changes its role or leaves.
    Step(Step),
    /// The shards of these primaries give up their slots.
    Drain(Vec<Site>),
    /// All shards have their nodes. Some may still lack slots.
    Balance,
}

/// `stays` tells the nodes that remain, of which there are at least `count`.
pub(super) fn next(mut shards: Vec<Shard>, stays: &dyn Fn(&Site) -> bool, count: usize) -> Next {
    let size = |shard: &Shard| shard.nodes.iter().filter(|node| stays(node)).count();
    if let Some(step) = shards.iter().filter(|shard| shard.slots.is_empty()).find_map(|s| departure(s, stays))
    {
        return Next::Step(step);
    }
    // A shard that has begun to give up slots, or to get replicas, keeps its side of the limit. One without a replica is the
    // first to go: with quorum commit it takes no slots from one that has some.
    shards.sort_by_cached_key(|shard| {
        let is_bare = shard.nodes.len() == 1;
        (
            shard.slots.is_empty(),
            is_bare,
            Reverse((size(shard), shard.slots.len())),
            shard.primary().id.clone(),
        )
    });
    let (kept, surplus) = shards.split_at(count.min(shards.len()));
    let staying = |nodes: &[Site]| nodes.iter().filter(|node| stays(node)).cloned().collect::<Vec<_>>();
    let remains: Vec<Shard> =
        kept.iter().map(|shard| Shard { nodes: staying(&shard.nodes), ..shard.clone() }).collect();
    let adopt = |free: &[Site]| {
        let (shard, node) = best_replica(&remains, free)?;
        Some(Step::Replicate { node: free[node].clone(), of: kept[shard].primary().clone() })
    };
    // The replicas go first, because they would follow their primary.
    let idle = surplus.iter().filter(|shard| shard.slots.is_empty());
    if let Some(step) = adopt(&idle.filter_map(|shard| shard.nodes.last().cloned()).collect::<Vec<_>>()) {
        return Next::Step(step);
    }
    if !surplus.is_empty() {
        return Next::Drain(surplus.iter().map(|shard| shard.primary().clone()).collect());
    }
    let smallest = if kept.len() < count { 0 } else { kept.iter().map(size).min().unwrap_or_default() };
    let donor = kept.iter().max_by_key(|shard| size(shard)).filter(|shard| size(shard) >= smallest + 2);
    let spare = donor.map(|shard| staying(&shard.nodes[1..])).unwrap_or_default();
    let step = if kept.len() < count { spare.last().cloned().map(Step::Detach) } else { adopt(&spare) };
    step.or_else(|| kept.iter().find_map(|shard| departure(shard, stays))).map_or(Next::Balance, Next::Step)
}

/// Returns the next step with which nodes leave a shard.
fn departure(shard: &Shard, stays: &dyn Fn(&Site) -> bool) -> Option<Step> {
    let leaving = shard.nodes.iter().rfind(|node| !stays(node))?;
    match shard.nodes.iter().filter(|node| stays(node)).min_by_key(|node| node.succession()) {
        Some(successor) if !stays(shard.primary()) => Some(Step::Promote(successor.clone())),
        _ => Some(Step::Remove(leaving.clone())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reshard::create::even_layout;
    use tanist_types::SlotSet;

    fn site(number: usize) -> Site {
        let name = number.to_string();
        Site {
            id: name.clone(),
            address: name.clone(),
            host: name,
            zone: (number % 3).to_string(),
            stays_replica: false,
            is_failing: false,
            is_learner: false,
        }
    }

    /// Takes a node out of its shard. A primary must be alone, and without slots.
    fn take(shards: &mut Vec<Shard>, node: &Site) {
        let shard = shards.iter_mut().find(|shard| shard.nodes.contains(node)).unwrap();
        assert!(shard.primary() != node || shard.nodes.len() == 1 && shard.slots.is_empty(), "{node:?}");
        shard.nodes.retain(|other| other != node);
        shards.retain(|shard| !shard.nodes.is_empty());
    }

    fn apply(shards: &mut Vec<Shard>, next: Next) {
        let alone = |node| Shard { nodes: vec![node], slots: SlotSet::new() };
        match next {
            Next::Step(Step::Remove(node)) => take(shards, &node),
            Next::Step(Step::Detach(node)) => {
                take(shards, &node);
                shards.push(alone(node));
            }
            Next::Step(Step::Replicate { node, of }) => {
                take(shards, &node);
                shards.iter_mut().find(|shard| *shard.primary() == of).unwrap().nodes.push(node);
            }
            Next::Step(Step::Promote(node)) => {
                shards.iter_mut().for_each(|shard| shard.nodes.sort_by_key(|other| *other != node));
            }
            Next::Drain(primaries) => {
                let drained = shards.iter_mut().filter(|shard| primaries.contains(shard.primary()));
                drained.for_each(|shard| shard.slots = SlotSet::new());
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn shard_that_has_lost_its_replica_gives_up_its_slots() {
        let nodes = [vec![4, 3], vec![0, 2], vec![1]].map(|shard| shard.into_iter().map(site).collect());
        let shards: Vec<Shard> =
            nodes.into_iter().zip(even_layout(3)).map(|(nodes, slots)| Shard { nodes, slots }).collect();
        let stays = |node: &Site| node.id != "4";
        assert!(matches!(next(shards, &stays, 2), Next::Drain(primaries) if primaries == [site(1)]));
    }

    #[test]
    fn successor_is_a_member_of_quorum_commit() {
        let nodes = vec![site(0), Site { is_learner: true, ..site(1) }, site(2)];
        let step = departure(&Shard { nodes, slots: SlotSet::new() }, &|node| node.id != "0");
        assert!(matches!(step, Some(Step::Promote(node)) if node == site(2)));
    }

    #[test]
    fn any_shape_becomes_any_other_without_a_shard_losing_its_last_replica() {
        let shapes = || (1..=4).flat_map(|shards| (1..=3).map(move |size| (shards, size)));
        let cases =
            shapes().flat_map(|from| shapes().flat_map(move |to| [0, 5].map(|first| (from, to, first))));
        for ((before, old_size), (count, size), first) in cases {
            let old =
                |(i, slots)| Shard { nodes: (0..old_size).map(|n| site(i + n * before)).collect(), slots };
            let mut shards: Vec<Shard> = even_layout(before).into_iter().enumerate().map(old).collect();
            let wanted = first..first + count * size;
            let new = wanted.clone().filter(|number| *number >= before * old_size);
            shards.extend(new.map(|number| Shard { nodes: vec![site(number)], slots: SlotSet::new() }));
            let stays = |node: &Site| wanted.contains(&node.id.parse().unwrap());
            for round in 0.. {
                assert!(round < 60, "no end: {shards:?}");
                match next(shards.clone(), &stays, count) {
                    Next::Balance => break,
                    next => apply(&mut shards, next),
                }
                let mut owners = shards.iter().filter(|shard| !shard.slots.is_empty());
                assert!(owners.all(|shard| shard.nodes.len() >= old_size.min(size).min(2)), "{shards:?}");
            }
            let sizes: Vec<usize> = shards.iter().map(|shard| shard.nodes.len()).collect();
            assert_eq!(sizes, vec![size; count]);
            assert!(shards.iter().flat_map(|shard| &shard.nodes).all(stays));
        }
    }
}
