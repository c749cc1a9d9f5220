//! What a standby stores about the group that it observes, and how it ends that (rules OB3 and OB4).
//!
//! No sentinel knows a standby, so it finds a new primary itself, among the addresses that the former one has logged.

use crate::election::{Address, ElectionState};
use crate::persistent::Contacts;
use crate::state_file::{encode_address, parse_address};
use std::fmt;
use tanist_protocol::{Identity, Seal};
use tanist_types::{GroupId, Rng};

/// Maximum number of addresses in a [`NodeList`].
const MAX_LISTED: usize = 64;
/// Maximum number of addresses that a standby keeps although the last list lacks them. A former primary is listed only when
/// it has returned, and each dead address delays a search.
const MAX_UNLISTED: usize = 3;

/// The log entry with the addresses of a primary's replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeList(pub Vec<Address>);

impl NodeList {
    /// Parses the body of its note.
    #[must_use]
    pub fn parse(text: &str) -> Option<NodeList> {
        text.split_ascii_whitespace().take(MAX_LISTED).map(parse_address).collect::<Option<_>>().map(NodeList)
    }
}

impl fmt::Display for NodeList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.0.iter().map(encode_address)).join(" "))
    }
}

/// The part of the state file that only a present or former standby has.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StandbyRecord {
    /// Addresses in the observed group, apart from that of the last primary.
    pub nodes: Vec<Address>,
    /// OB4: it has begun a group of its own. A configuration that names one of these addresses is outdated.
    pub is_promoted: bool,
}

impl ElectionState {
    /// Records whether this node starts as a standby. The record of a promotion stays.
    pub fn set_standby(&mut self, is_standby: bool) {
        if is_standby != self.durable().contacts.standby.as_ref().is_some_and(|record| !record.is_promoted) {
            self.store.update(|state| state.contacts.standby = is_standby.then(StandbyRecord::default));
        }
    }

    /// Stores the addresses that the primary of a standby has logged.
    pub fn adopt_nodes(&mut self, NodeList(mut nodes): NodeList) {
        let Some(record) = self.durable().contacts.standby.as_ref().filter(|record| !record.is_promoted)
        else {
            return;
        };
        let unlisted = record.nodes.iter().filter(|known| !nodes.contains(known));
        let unlisted: Vec<Address> = unlisted.take(MAX_UNLISTED).cloned().collect();
        nodes.extend(unlisted);
        self.store
            .set(|state| &mut state.contacts.standby, Some(StandbyRecord { nodes, is_promoted: false }));
    }

    /// Records that a standby has found another primary than `former`, which may be elected again.
    pub fn replace_observed_primary(&mut self, former: Address, found: &Address) {
        self.store.update(|state| {
            if let Some(record) = &mut state.contacts.standby {
                record.nodes.retain(|known| *known != former && known != found);
                record.nodes.insert(0, former);
            }
        });
        self.set_primary(found);
    }

    /// OB4: makes the data of a standby that of a new group. `nodes` are all known addresses of the observed one.
    ///
    /// The new id is sealed at once, so that the nodes and sentinels of each group refuse those of the other.
    pub fn leave_observed_group(&mut self, nodes: Vec<Address>, rng: &mut Rng) {
        self.stop_relying_on_disk();
        self.enter_group();
        self.store.update(|state| {
            state.contacts =
                Contacts { standby: Some(StandbyRecord { nodes, is_promoted: true }), ..Contacts::default() };
            state.log.identity = Some(Identity::new(GroupId::random(rng), Seal::Sealed));
            state.log.commit_point = None;
            state.vote.majority = false;
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::election::PersistentState;
    use crate::state_file::{decode_state, encode_state};
    use tanist_types::RunId;

    fn at(port: u16) -> Address {
        Address { host: "a b,::1".into(), port }
    }

    #[test]
    fn list_is_parsed_as_it_is_written() {
        for list in [NodeList(Vec::new()), NodeList(vec![at(1), at(2)])] {
            assert_eq!(NodeList::parse(&list.to_string()), Some(list));
        }
        assert_eq!(NodeList::parse("h"), None);
    }

    #[test]
    fn standby_stores_the_listed_addresses_and_few_others() {
        let rng = &mut Rng::from_seed(1);
        let mut state = ElectionState::start(PersistentState::fresh(rng), RunId::random(rng));
        state.set_standby(true);
        state.adopt_nodes(NodeList((1..=6).map(at).collect()));
        state.replace_observed_primary(at(9), &at(1));
        state.adopt_nodes(NodeList(vec![at(6)]));
        assert_eq!(state.durable().contacts.standby.as_ref().unwrap().nodes, [6, 9, 2, 3].map(at));
        assert_eq!(decode_state(&encode_state(state.durable())).unwrap(), *state.durable());
        state.leave_observed_group(vec![at(1)], rng);
        state.set_standby(false);
        assert!(decode_state(&encode_state(state.durable())).unwrap().contacts.standby.unwrap().is_promoted);
    }
}
