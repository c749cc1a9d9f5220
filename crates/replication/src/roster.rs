//! The last known process and address of each member of a group with quorum commit.
//!
//! A node with an older copy of a member's files has forgotten promises and writes, so it must not count as that member
//! (rule B4 in `docs/internals/invariants.md`). The primary records what it sees in the log, and every node keeps it in its state
//! file.

use crate::election::{Address, ElectionState, PersistentState};
use crate::state_file::{encode_address, parse_address};
use std::fmt;
use tanist_protocol::MAX_MEMBERS;
use tanist_recovery::members::Members;
use tanist_types::{Incarnation, NodeId, Rng};

/// One member of a roster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LastKnown {
    /// Its process.
    pub process: Incarnation,
    /// Its address, if that is known.
    pub address: Option<Address>,
}

/// The last known processes of the members.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Roster(pub Vec<LastKnown>);

impl Roster {
    /// The entry of a node.
    #[must_use]
    pub fn get(&self, node: NodeId) -> Option<&LastKnown> {
        self.0.iter().find(|known| known.process.node == node)
    }

    /// Parses the text of a note or of the state file.
    #[must_use]
    pub fn parse(text: &str) -> Option<Roster> {
        let member = |word: &str| {
            let (process, address) = match word.split_once('@') {
                Some((process, address)) => (process, Some(parse_address(address)?)),
                None => (word, None),
            };
            Some(LastKnown { process: Incarnation::parse(process)?, address })
        };
        let members: Vec<_> = text.splitn(MAX_MEMBERS, ' ').map(member).collect::<Option<_>>()?;
        Some(Roster(members))
    }
}

/// Text form: `process@host,port` for each member, separated by spaces.
impl fmt::Display for Roster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, LastKnown { process, address }) in self.0.iter().enumerate() {
            write!(f, "{}{process}", if i == 0 { "" } else { " " })?;
            if let Some(address) = address {
                write!(f, "@{}", encode_address(address))?;
            }
        }
        Ok(())
    }
}

impl PersistentState {
    /// The stored members of quorum commit. They can be newer than those of a log that has lost its end.
    #[must_use]
    pub fn members(&self) -> Option<&Members> {
        self.log.lineage.members()
    }

    /// Handles that this state was read from a copy of the file. A copy of a running member may lack what that has promised
    /// and acknowledged since, so it becomes a new node. Returns whether it did.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn note_copied(&mut self, rng: &mut Rng) -> bool {
        // The stored list may be from before this node was added.
        let is_new = !self.files.closed && self.members().is_some_and(|members| !members.is_only(self.node));
        if is_new {
            self.node = NodeId::random(rng);
        }
        is_new
    }
}

impl ElectionState {
    /// Takes over the primary's roster, except where this node has seen a later process.
    pub fn adopt_roster(&mut self, mut roster: Roster) {
        let mut has_new_process = false;
        for new in &mut roster.0 {
            match self.durable().contacts.roster.get(new.process.node) {
                Some(known) if known.process.boot.0 > new.process.boot.0 => new.clone_from(known),
                Some(known) if known.process.run == new.process.run => {}
                _ => has_new_process = true,
            }
        }
        if has_new_process {
            self.store.update(|state| state.contacts.roster = roster);
        } else {
            // Only epochs are new, and a failover has better uses for the disk.
            self.store.update_with_next_write(|state| state.contacts.roster = roster);
        }
    }

    /// Continues as a new node, because the primary has recognised a copy. Returns the new id.
    pub fn renew_id(&mut self, rng: &mut Rng) -> NodeId {
        self.store.update(|state| state.node = NodeId::random(rng));
        self.durable().node
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use tanist_types::{BootCount, Epoch, RunId};

    /// A roster with any numbers and host names.
    pub(crate) fn random(rng: &mut Rng) -> Roster {
        let count = 1 + rng.below(MAX_MEMBERS as u64);
        let member = |_| {
            let (node, run) = (NodeId::random(rng), RunId::random(rng));
            let process =
                Incarnation { node, run, boot: BootCount(rng.next_u64()), epoch: Epoch(rng.next_u64()) };
            let host = (0..rng.below(300)).map(|_| char::from(rng.below(256) as u8)).collect();
            LastKnown { process, address: rng.chance(3, 4).then_some(Address { host, port: 1 }) }
        };
        Roster((0..count).map(member).collect())
    }

    #[test]
    fn entry_round_trips_with_any_host_name() {
        let mut rng = Rng::from_seed(1);
        for _ in 0..500 {
            let roster = random(&mut rng);
            let text = roster.to_string();
            let part = &text[..rng.below(text.len() as u64) as usize];
            assert_ne!(Roster::parse(part).as_ref(), Some(&roster));
            assert_eq!(Roster::parse(&text), Some(roster));
        }
    }
}
