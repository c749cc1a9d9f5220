//! Decides which new nodes become primaries and which become replicas, so that a shard spans zones and hosts.

use std::cmp::Reverse;

use tanist_types::SlotSet;

/// A node, and what it can fail together with.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Site {
    pub(super) id: String,
    pub(super) address: String,
    pub(super) host: String,
    /// `availability-zone`; empty if it has none.
    pub(super) zone: String,
    /// Whether it has `replica-priority 0`, and so takes no role from a primary that runs.
    pub(super) stays_replica: bool,
    /// Whether it cannot write its files.
    pub(super) is_failing: bool,
    /// Whether quorum commit in its shard has other members only, as in a shard of more than five.
    pub(super) is_learner: bool,
}

impl Site {
    /// Returns its rank as the successor of a primary; the best comes first.
    pub(super) fn succession(&self) -> impl Ord + use<> {
        (self.stays_replica, self.is_learner, self.is_failing)
    }
}

/// A primary, followed by its replicas.
#[derive(Clone, Debug)]
pub(super) struct Shard {
    pub(super) nodes: Vec<Site>,
    pub(super) slots: SlotSet,
}

impl Shard {
    pub(super) fn primary(&self) -> &Site {
        &self.nodes[0]
    }

    /// Whether another shard becomes this one by getting more replicas.
    pub(super) fn completes(&self, begun: &Shard) -> bool {
        let has = |node: &Site| self.nodes.iter().any(|own| own.id == node.id);
        self.primary().id == begun.primary().id && self.slots == begun.slots && begun.nodes.iter().all(has)
    }
}

/// Counts the nodes in the zone of a site, and those on its host.
fn overlap(nodes: &[Site], site: &Site) -> (usize, usize) {
    let count = |is_near: &dyn Fn(&Site) -> bool| nodes.iter().filter(|node| is_near(node)).count();
    (count(&|node| node.zone == site.zone), count(&|node| node.host == site.host))
}

/// Counts the free nodes in the zone of a site, and those on its host. The most crowded place is used up first, so that its
/// nodes do not remain for the last shard.
fn crowd(free: &[Site], site: &Site) -> Reverse<(usize, usize)> {
    Reverse(overlap(free, site))
}

/// Adds the `free` nodes to the shards: first to those with fewer than `size` nodes, then as new shards of that size until
/// there are `limit`, and the rest to the smallest ones.
pub(super) fn place(shards: &mut Vec<Shard>, mut free: Vec<Site>, size: usize, limit: usize) {
    while let Some(first) = (0..free.len()).min_by_key(|i| crowd(&free, &free[*i])) {
        let has_room = shards.len() < limit && free.len() >= size;
        if shards.is_empty() || has_room && shards.iter().all(|shard| shard.nodes.len() >= size) {
            shards.push(Shard { nodes: vec![free.remove(first)], slots: SlotSet::new() });
            continue;
        }
        let Some((shard, node)) = best_replica(shards, &free) else { return };
        shards[shard].nodes.push(free.remove(node));
    }
}

/// Returns other shards of the same nodes, if these have more nodes in one zone or on one host than they must. The first
/// shards can use up the small zones. `sites` has all nodes, in an order that each attempt repeats.
pub(super) fn spread_better(shards: &[Shard], sites: &[Site]) -> Option<Vec<Shard>> {
    // Dealt out in this order, the nodes of each zone and of each host are divided as evenly as possible.
    let mut sorted = sites.to_vec();
    sorted.sort_by(|a, b| (&a.zone, &a.host).cmp(&(&b.zone, &b.host)));
    let deal = |number: usize| {
        let mut nodes: Vec<Site> = sorted.iter().skip(number).step_by(shards.len()).cloned().collect();
        // The primaries are not all in the first zone.
        let primary = number % nodes.len();
        nodes.swap(0, primary);
        Shard { nodes, slots: SlotSet::new() }
    };
    let dealt: Vec<Shard> = (0..shards.len()).map(deal).collect();
    (worst_overlap(&dealt) < worst_overlap(shards)).then_some(dealt)
}

/// Returns the most nodes that a shard has in one zone, and the most on one host.
fn worst_overlap(shards: &[Shard]) -> (usize, usize) {
    let all = shards.iter().flat_map(|shard| shard.nodes.iter().map(|node| overlap(&shard.nodes, node)));
    all.fold((0, 0), |worst, (zone, host)| (worst.0.max(zone), worst.1.max(host)))
}

/// Returns the positions of one of the smallest shards, and of the free node that suits it best.
pub(super) fn best_replica(shards: &[Shard], free: &[Site]) -> Option<(usize, usize)> {
    let smallest = shards.iter().map(|shard| shard.nodes.len()).min()?;
    let needy = (0..shards.len()).filter(|i| shards[*i].nodes.len() == smallest);
    let pairs = needy.flat_map(|shard| (0..free.len()).map(move |node| (shard, node)));
    pairs.min_by_key(|&(shard, node)| (overlap(&shards[shard].nodes, &free[node]), crowd(free, &free[node])))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A node is named by its zone and its host.
    fn site(name: &str) -> Site {
        Site {
            id: name.to_owned(),
            address: name.to_owned(),
            host: name.to_owned(),
            zone: name[..name.len() - 1].to_owned(),
            stays_replica: false,
            is_failing: false,
            is_learner: false,
        }
    }

    fn placed(shards: &[&str], free: &str, size: usize) -> Vec<String> {
        let sites = |names: &str| names.split(' ').map(site).collect::<Vec<_>>();
        let mut shards =
            shards.iter().map(|names| Shard { nodes: sites(names), slots: SlotSet::new() }).collect();
        place(&mut shards, sites(free), size, usize::MAX);
        shards
            .iter()
            .map(|shard| shard.nodes.iter().map(|node| &*node.id).collect::<Vec<_>>().join(" "))
            .collect()
    }

    #[test]
    fn new_shards_span_zones_or_else_hosts() {
        assert_eq!(placed(&["a1 b1"], "b2 c2 a2 a3", 2), ["a1 b1", "a2 b2", "c2 a3"]);
        assert_eq!(placed(&["1 2"], "3 3 4 4", 2), ["1 2", "3 4", "3 4"]);
    }

    #[test]
    fn no_pairing_is_spread_better_than_that_of_a_new_cluster() {
        const HOSTS: [&str; 6] = ["a1", "a2", "a3", "b1", "b2", "c1"];
        let (mut rng, mut improved) = (tanist_types::Rng::from_seed(1), 0);
        for _ in 0..500 {
            let [count, size] = [5, 3].map(|choices| 2 + rng.below(choices) as usize);
            let sites: Vec<Site> = (0..count * size).map(|_| site(HOSTS[rng.below(6) as usize])).collect();
            let mut shards = Vec::new();
            place(&mut shards, sites.clone(), size, count);
            let shards = spread_better(&shards, &sites).inspect(|_| improved += 1).unwrap_or(shards);
            let (zone, host) = worst_overlap(&[Shard { nodes: sites, slots: SlotSet::new() }]);
            assert_eq!(worst_overlap(&shards), (zone.div_ceil(count), host.div_ceil(count)));
            assert!(shards.iter().all(|shard| shard.nodes.len() == size));
        }
        assert!(improved > 0);
    }

    #[test]
    fn missing_replicas_come_first_and_the_rest_become_further_ones() {
        assert_eq!(placed(&["a1", "b1 c1"], "a2 b2", 2), ["a1 b2", "b1 c1 a2"]);
        assert_eq!(placed(&["a1 b1"], "c1", 1), ["a1 b1", "c1"]);
    }
}
