//! The sentinels and replicas from which a restarted node finds out its role.
//!
//! They are stored in the state file, because the node may need them before they reconnect.

use crate::election::Address;
use tanist_types::RunId;

/// Maximum number of stored sentinels, and of stored replicas.
const MAX_PEERS: usize = 64;

/// A sentinel that published a hello message on this node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KnownSentinel {
    /// Its id.
    pub id: RunId,
    /// Its address.
    pub address: Address,
    /// The name under which it monitors this node's group.
    pub group: String,
}

/// The stored sentinels and replicas.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Peers {
    sentinels: Vec<KnownSentinel>,
    replicas: Vec<Address>,
    /// The replicas that have disconnected while this node continued to accept writes.
    departed: Vec<Address>,
    own_address: Option<Address>,
}

impl Peers {
    /// Creates the lists from stored entries. Entries beyond the limit are dropped.
    #[must_use]
    pub fn new(
        mut sentinels: Vec<KnownSentinel>,
        mut replicas: Vec<Address>,
        own_address: Option<Address>,
    ) -> Peers {
        sentinels.truncate(MAX_PEERS);
        replicas.truncate(MAX_PEERS);
        Peers { sentinels, replicas, departed: Vec::new(), own_address }
    }

    /// The address under which sentinels last named this node as the primary.
    #[must_use]
    pub fn own_address(&self) -> Option<&Address> {
        self.own_address.as_ref()
    }

    /// Records the address under which sentinels name this node. Returns whether it changed.
    pub(crate) fn set_own_address(&mut self, address: &Address) -> bool {
        let new = self.own_address.as_ref() != Some(address);
        if new {
            self.own_address = Some(address.clone());
        }
        new
    }

    /// The sentinels, oldest entry first.
    #[must_use]
    pub fn sentinels(&self) -> &[KnownSentinel] {
        &self.sentinels
    }

    /// The replicas, oldest entry first.
    #[must_use]
    pub fn replicas(&self) -> &[Address] {
        &self.replicas
    }

    /// Whether storing this replica would displace another one.
    #[must_use]
    pub fn lacks_room_for(&self, replica: &Address) -> bool {
        self.replicas.len() >= MAX_PEERS && !self.replicas.contains(replica)
    }

    /// The replicas that have not missed a write because they had disconnected.
    pub fn present_replicas(&self) -> impl Iterator<Item = &Address> {
        self.replicas.iter().filter(|address| !self.departed.contains(address))
    }

    pub(crate) fn departed(&self) -> &[Address] {
        &self.departed
    }

    /// Records that a replica has disconnected, or is back. Returns whether that is new.
    pub(crate) fn set_departed(&mut self, replica: &Address, has_departed: bool) -> bool {
        let had_departed = self.departed.contains(replica);
        self.departed.retain(|address| address != replica && self.replicas.contains(address));
        let has_departed = has_departed && self.replicas.contains(replica);
        self.departed.extend(has_departed.then(|| replica.clone()));
        has_departed != had_departed
    }

    /// Records a sentinel. It replaces an entry with the same id or the same address: the sentinel has moved, or has
    /// restarted with a new id. Returns whether anything changed.
    pub(crate) fn add_sentinel(&mut self, new: KnownSentinel) -> bool {
        if self.sentinels.contains(&new) {
            return false;
        }
        self.sentinels.retain(|s| s.id != new.id && s.address != new.address);
        if self.sentinels.len() == MAX_PEERS {
            self.sentinels.remove(0);
        }
        self.sentinels.push(new);
        true
    }

    /// Records a replica. Returns whether it is new.
    pub(crate) fn add_replica(&mut self, new: Address) -> bool {
        if self.replicas.contains(&new) {
            return false;
        }
        if self.replicas.len() == MAX_PEERS {
            self.replicas.remove(0);
        }
        self.replicas.push(new);
        true
    }

    /// Keeps the sentinels and replicas for which the functions return true. Returns whether any was removed.
    pub(crate) fn retain(
        &mut self,
        sentinel: impl FnMut(&KnownSentinel) -> bool,
        replica: impl FnMut(&Address) -> bool,
    ) -> bool {
        let before = self.sentinels.len() + self.replicas.len();
        self.sentinels.retain(sentinel);
        self.replicas.retain(replica);
        self.sentinels.len() + self.replicas.len() != before
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    fn address(port: u16) -> Address {
        Address { host: "h".into(), port }
    }

    fn sentinel(seed: u64, port: u16) -> KnownSentinel {
        let id = RunId::random(&mut Rng::from_seed(seed));
        KnownSentinel { id, address: address(port), group: "g".into() }
    }

    #[test]
    fn sentinel_with_same_id_or_address_is_replaced() {
        let mut peers = Peers::default();
        assert!(peers.add_sentinel(sentinel(1, 1)));
        assert!(!peers.add_sentinel(sentinel(1, 1)), "nothing new");
        assert!(peers.add_sentinel(sentinel(2, 2)));
        assert!(peers.add_sentinel(sentinel(1, 3)), "moved");
        assert!(peers.add_sentinel(sentinel(4, 2)), "restarted with a new id");
        assert_eq!(peers.sentinels(), [sentinel(1, 3), sentinel(4, 2)]);
    }

    #[test]
    fn oldest_entries_are_dropped_at_the_limit() {
        let mut peers = Peers::default();
        for port in 0..=MAX_PEERS as u16 {
            peers.add_sentinel(sentinel(u64::from(port), port));
            peers.add_replica(address(port));
        }
        assert_eq!((peers.sentinels().len(), peers.replicas().len()), (MAX_PEERS, MAX_PEERS));
        assert_eq!(peers.replicas()[0], address(1));
    }
}
