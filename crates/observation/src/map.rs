//! The map of a cluster, as a node of Tanist, Redis or Valkey lists it in `CLUSTER NODES`.

use std::ops::RangeInclusive;

use tanist_types::{HashSlot, SlotSet};

/// Number of slots of a cluster.
pub const SLOTS: u16 = HashSlot::COUNT as u16;

/// A node in the map.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Listed {
    /// Its id.
    pub id: String,
    /// Where clients reach it, as `HOST:PORT`.
    pub address: String,
    /// The name that it announces; empty if it has none.
    pub hostname: String,
    /// Where the other nodes reach it.
    pub bus_port: u16,
    /// Whether this is its own map.
    pub is_own: bool,
    /// Whether the owner of the map suspects it.
    pub is_failing: bool,
    /// Whether it has the flag `nofailover`.
    pub stays_replica: bool,
    /// For a replica, the id of its primary.
    pub primary: Option<String>,
    /// Its slots, ascending.
    pub slots: Vec<RangeInclusive<u16>>,
    /// Whether it imports or exports a slot.
    pub is_moving: bool,
    /// Whether the link of the map's owner to it is down.
    pub is_disconnected: bool,
}

/// The nodes, ordered by the first slot of their shard, each primary before its replicas.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Map(Vec<Listed>);

impl Listed {
    /// Returns `None` for a line that is malformed, or whose node has not completed its handshake.
    fn parse(line: &str, asked: &str) -> Option<Listed> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [id, endpoint, flags, primary, _ping, _pong, _epoch, link, slots @ ..] = &words[..] else {
            return None;
        };
        let has = |names: &[&str]| flags.split(',').any(|flag| names.contains(&flag));
        let (address, bus_port) = endpoint.split(',').next()?.split_once('@')?;
        let range = |text: &&str| {
            let (first, last) = text.split_once('-').unwrap_or((text, text));
            Some(first.parse().ok()?..=last.parse().ok()?)
        };
        let is_own = has(&["myself"]);
        (!has(&["handshake"])).then(|| Listed {
            id: (*id).to_owned(),
            // A node learns its own address from the first other one.
            address: if is_own && address.starts_with(':') { asked } else { address }.to_owned(),
            hostname: endpoint.split(',').nth(1).unwrap_or_default().to_owned(),
            bus_port: bus_port.parse().unwrap_or_default(),
            is_own,
            is_failing: has(&["fail", "fail?"]),
            stays_replica: has(&["nofailover"]),
            primary: has(&["slave", "replica"]).then(|| (*primary).to_owned()),
            slots: slots.iter().filter_map(range).collect(),
            is_moving: slots.iter().any(|slot| slot.starts_with('[')),
            is_disconnected: *link == "disconnected",
        })
    }

    /// The host in its address.
    pub fn host(&self) -> &str {
        self.address.rsplit_once(':').map_or("", |(host, _)| host)
    }

    /// Whether it has one of these addresses. `CLUSTER NODES` lists those of IPv6 without brackets.
    pub fn is_at(&self, addresses: &[String]) -> bool {
        let bare = |address: &str| address.replace(['[', ']'], "");
        addresses.iter().any(|address| bare(address) == bare(&self.address))
    }

    /// Its slots as a set.
    pub fn slot_set(&self) -> SlotSet {
        self.slots.iter().cloned().flatten().filter_map(HashSlot::new).collect()
    }

    /// Names the shard of this primary by its slots.
    pub fn shard_name(&self) -> String {
        const SHOWN: usize = 3;
        let text = |range: &RangeInclusive<u16>| match range.start() == range.end() {
            true => range.start().to_string(),
            false => format!("{}-{}", range.start(), range.end()),
        };
        let shown = self.slots.iter().take(SHOWN).map(text).collect::<Vec<_>>().join(",");
        match self.slots.len() {
            0 => "no slots".to_owned(),
            1..=SHOWN => format!("slots {shown}"),
            count => format!("slots {shown} and {} more ranges", count - SHOWN),
        }
    }
}

impl Map {
    /// Returns the median number of replicas of the shards with slots, but at least one if any shard has one: the others may
    /// have just lost theirs.
    pub fn usual_replicas(&self) -> Option<usize> {
        let mut counts: Vec<usize> = self.owners().map(|owner| self.replicas(owner).count()).collect();
        counts.sort_unstable();
        Some(*counts.get(counts.len() / 2)?.max(counts.last()?.min(&1)))
    }

    /// Parses the reply of the node at the address `asked`.
    pub fn parse(text: &str, asked: &str) -> Map {
        let all = Map(text.lines().filter_map(|line| Listed::parse(line, asked)).collect());
        let mut nodes = all.0.clone();
        nodes.sort_by_cached_key(|node| {
            let primary = node.primary.as_deref().and_then(|id| all.node(id)).unwrap_or(node);
            let first = primary.slots.first().map_or(SLOTS, |range| *range.start());
            (first, primary.id.clone(), node.primary.is_some(), node.address.clone())
        });
        Map(nodes)
    }

    /// All nodes.
    pub fn nodes(&self) -> &[Listed] {
        &self.0
    }

    /// The node with this id.
    pub fn node(&self, id: &str) -> Option<&Listed> {
        self.0.iter().find(|node| node.id == id)
    }

    /// The node whose map this is.
    pub fn own(&self) -> Option<&Listed> {
        self.0.iter().find(|node| node.is_own)
    }

    /// The primary that serves a slot.
    pub fn owner(&self, slot: u16) -> Option<&Listed> {
        self.0.iter().find(|node| node.slots.iter().any(|range| range.contains(&slot)))
    }

    /// The primaries that have slots.
    pub fn owners(&self) -> impl Iterator<Item = &Listed> {
        self.0.iter().filter(|node| !node.slots.is_empty())
    }

    /// Whether any node has slots.
    pub fn has_owners(&self) -> bool {
        self.owners().next().is_some()
    }

    /// Whether the shard of the node whose map this is has slots.
    pub fn has_own_slots(&self) -> bool {
        self.own().and_then(|own| self.primary_of(&own.id)).is_some_and(|primary| !primary.slots.is_empty())
    }

    /// The primary of a node's shard, which may be that node.
    pub fn primary_of(&self, id: &str) -> Option<&Listed> {
        self.node(id).and_then(|node| self.node(node.primary.as_ref().unwrap_or(&node.id)))
    }

    /// The replicas of a primary.
    pub fn replicas<'a>(&'a self, primary: &'a Listed) -> impl Iterator<Item = &'a Listed> {
        self.0.iter().filter(|node| node.primary.as_ref() == Some(&primary.id))
    }

    /// Number of slots without an owner.
    pub fn unassigned(&self) -> usize {
        let assigned = self.0.iter().flat_map(|node| &node.slots).map(ExactSizeIterator::len).sum();
        usize::from(SLOTS).saturating_sub(assigned)
    }

    /// Whether both have the same nodes in the same roles, with the same slots.
    pub fn agrees_with(&self, other: &Map) -> bool {
        let has_same_slots = |own: &Listed| other.node(&own.id).is_some_and(|node| node.slots == own.slots);
        self.has_roles_of(other) && self.0.iter().all(has_same_slots)
    }

    /// Whether both have the same nodes in the same roles.
    pub fn has_roles_of(&self, other: &Map) -> bool {
        let is_same = |own: &Listed| other.node(&own.id).is_some_and(|node| node.primary == own.primary);
        self.0.len() == other.0.len() && self.0.iter().all(is_same)
    }

    /// Whether this is the map of a node that was in an earlier one with slots, and is still in a cluster with slots.
    pub fn continues(&self, earlier: &Map) -> bool {
        self.has_owners() && self.own().is_some_and(|own| earlier.node(&own.id).is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_ordered_by_shard() {
        let text = "r 10.0.0.3:7000@17000,three slave b 0 0 2 connected\n\
                    h :0@0 handshake - 0 0 0 disconnected\n\
                    b 10.0.0.2:7000@17001 master,fail? - 0 0 2 connected 0-9 11 13 15 [9->-a]\n\
                    a :7000@17000 myself,master - 0 0 1 connected 100-16383\r\n\
                    nonsense\n";
        let map = Map::parse(text, "asked:7000");
        let [b, r, a] = map.nodes() else { panic!("{map:?}") };
        assert_eq!([&b.address, &r.address, &a.address], ["10.0.0.2:7000", "10.0.0.3:7000", "asked:7000"]);
        assert_eq!((b.is_failing, b.is_moving, b.bus_port, a.is_failing), (true, true, 17001, false));
        assert_eq!((map.owner(11), map.owner(12), map.own(), map.unassigned()), (Some(b), None, Some(a), 87));
        assert_eq!(map.replicas(b).collect::<Vec<_>>(), [r]);
        assert_eq!(
            [b.shard_name(), a.shard_name()],
            ["slots 0-9,11,13 and 1 more ranges", "slots 100-16383"]
        );
        assert!(map.agrees_with(&Map::parse(&text.replace("myself,", ""), "")));
        assert!(!map.agrees_with(&Map::parse(&text.replace("slave b", "slave a"), "")));
    }
}
