//! Whose data a node has: its group, and the overrides of operators that the data has gone through.
//!
//! Rules (`docs/internals/invariants.md`): ID1 to ID6.

use std::fmt;
use tanist_types::{Epoch, GroupId, Rng};

/// Number of replaced generations that an identity lists.
const MAX_REPLACED: usize = 8;

words! {
    /// Whether a group id excludes other nodes.
    Seal {
        /// Other nodes of the group may still have another id, or none.
        Proposed = "proposed",
        /// A sentinel has seen all nodes with it.
        Sealed = "sealed",
    }
}

/// The time between two overrides, such as a restore or `ACCEPT-LOSS`. No committed write may be lost within it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Generation {
    /// The epoch in which it began.
    pub epoch: Epoch,
    /// A random number, because two overrides can have one epoch. It is 0 before the first override.
    pub tag: u64,
}

impl Generation {
    /// Parses `epoch.tag`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Generation> {
        let (epoch, tag) = text.split_once('.')?;
        Some(Generation { epoch: Epoch(epoch.parse().ok()?), tag: u64::from_str_radix(tag, 16).ok()? })
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:x}", self.epoch, self.tag)
    }
}

/// The group and the generation of a data set.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct Identity {
    pub group: GroupId,
    pub seal: Seal,
    pub generation: Generation,
    /// The tags of the generations that this one has replaced, the latest first, and then zeros.
    replaced: [u64; MAX_REPLACED],
}

impl Identity {
    /// Returns the identity of a group before its first override.
    #[must_use]
    pub fn new(group: GroupId, seal: Seal) -> Identity {
        Identity { group, seal, generation: Generation::default(), replaced: [0; MAX_REPLACED] }
    }

    /// Returns the same identity with this seal.
    #[must_use]
    pub fn with_seal(self, seal: Seal) -> Identity {
        Identity { seal, ..self }
    }

    /// Returns whether the id is sealed.
    #[must_use]
    pub fn is_sealed(&self) -> bool {
        self.seal == Seal::Sealed
    }

    /// Returns whether an override on a node without a sealed id has begun the generation. A restore on a reinstalled host draws
    /// a new id in this way, although it may be meant for the former group.
    #[must_use]
    pub fn is_unbound_override(&self) -> bool {
        !self.is_sealed() && self.generation.tag != 0
    }

    /// Returns whether the id is sealed, and another one than `group`.
    #[must_use]
    pub fn excludes(&self, group: GroupId) -> bool {
        self.is_sealed() && self.group != group
    }

    /// Returns whether an operator has given up the writes of `other` that this generation lacks.
    #[must_use]
    pub fn replaces(&self, other: Generation) -> bool {
        // A long absence must not cause a conflict.
        let may_be_forgotten = !self.replaced.contains(&0) && other.epoch < self.generation.epoch;
        other != self.generation && (other.tag == 0 || self.replaced.contains(&other.tag) || may_be_forgotten)
    }

    /// Begins a generation in this epoch, which replaces the current one.
    pub fn begin_generation(&mut self, epoch: Epoch, rng: &mut Rng) {
        let former = std::mem::replace(&mut self.generation, Generation { epoch, tag: rng.next_u64() | 1 });
        self.list_as_replaced(former.tag);
    }

    /// Lets the current generation also replace that of `other`, and all that this has replaced.
    pub fn supersede(&mut self, other: &Identity) {
        other
            .replaced
            .iter()
            .rev()
            .chain([&other.generation.tag])
            .for_each(|tag| self.list_as_replaced(*tag));
    }

    fn list_as_replaced(&mut self, tag: u64) {
        if tag != 0 && tag != self.generation.tag && !self.replaced.contains(&tag) {
            self.replaced.rotate_right(1);
            self.replaced[0] = tag;
        }
    }

    /// Parses `group:seal:generation`, which the replaced tags follow as `+tag`. Later versions may add fields after a colon.
    #[must_use]
    pub fn parse(text: &str) -> Option<Identity> {
        let mut fields = text.split(':');
        let mut identity = Identity::new(fields.next()?.parse().ok()?, Seal::parse(fields.next()?)?);
        let mut generations = fields.next()?.split('+');
        identity.generation = Generation::parse(generations.next()?)?;
        for (slot, tag) in identity.replaced.iter_mut().zip(generations) {
            *slot = u64::from_str_radix(tag, 16).ok().filter(|tag| *tag != 0)?;
        }
        Some(identity)
    }

    /// Reads the fields of `INFO`, which lack the replaced generations.
    pub fn of_info<'a>(field: impl Fn(&str) -> Option<&'a str>) -> Option<Identity> {
        let group = field("tanist_group_id")?.parse().ok()?;
        let seal = if field("tanist_group_sealed")? == "1" { Seal::Sealed } else { Seal::Proposed };
        Some(Identity {
            generation: Generation::parse(field("tanist_generation")?)?,
            ..Identity::new(group, seal)
        })
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.group, self.seal.word(), self.generation)?;
        self.replaced.iter().take_while(|tag| **tag != 0).try_for_each(|tag| write!(f, "+{tag:x}"))
    }
}

/// How a node relates to a group whose id is sealed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum GroupMatch {
    /// It has that id.
    Same,
    /// Its id shows nothing: it is new, was restored or started without its state file, or is Redis or Valkey.
    Unknown,
    /// It has an id to which nothing binds it. It may be a wiped member, so it can become a replica, but its log does not count.
    Unbound,
    /// It belongs to another group, and must be left alone.
    Foreign,
}

impl GroupMatch {
    /// Compares two nodes. The result is [`GroupMatch::Unknown`] unless both have a sealed id.
    #[must_use]
    pub fn between(one: Option<Identity>, other: Option<Identity>) -> GroupMatch {
        let [one, other] = [one, other].map(|node| node.filter(Identity::is_sealed));
        other.map_or(GroupMatch::Unknown, |other| GroupMatch::of(one, 0, other.group))
    }

    /// Compares a node that has this identity, and this number of members of quorum commit, with `group`.
    #[must_use]
    pub fn of(node: Option<Identity>, members: usize, group: GroupId) -> GroupMatch {
        match node {
            None => GroupMatch::Unknown,
            Some(node) if node.group == group => GroupMatch::Same,
            Some(node) if node.is_unbound_override() => GroupMatch::Unknown,
            Some(node) if node.is_sealed() || members > 1 => GroupMatch::Foreign,
            Some(_) => GroupMatch::Unbound,
        }
    }
}

words! {
    /// Why a replica keeps its data instead of copying the node at the address of its primary.
    SyncRefusal {
        /// That node has the data of another group, or none.
        Foreign = "foreign",
        /// It lacks committed writes that no operator has given up.
        Conflict = "conflict",
    }
}

impl SyncRefusal {
    /// Returns the error with which the other node replies to `PSYNC`.
    #[must_use]
    pub const fn error(self) -> &'static str {
        match self {
            SyncRefusal::Foreign => "FOREIGN this node does not belong to that group",
            SyncRefusal::Conflict => "CONFLICT this node lacks committed writes of the replica",
        }
    }

    /// Returns the cause, as the rest of a sentence about the other node.
    #[must_use]
    pub const fn cause(self) -> &'static str {
        match self {
            SyncRefusal::Foreign => "does not belong to this node's group, or has lost its files",
            SyncRefusal::Conflict => "lacks writes that this node has seen committed",
        }
    }

    /// Returns what an operator can do. The other node has this host and port.
    #[must_use]
    pub fn remedy(self, host: &str, port: impl fmt::Display) -> String {
        let copy = format!("To copy it anyway, send this node `TANIST RESTORE FROM {host} {port}`");
        match self {
            SyncRefusal::Foreign => copy,
            SyncRefusal::Conflict => {
                format!("{copy}. To give the group the data of this node instead, send it `TANIST RESTORE`")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prop_assert_eq, proptest};

    fn after(mut identity: Identity, overrides: u64, seed: u64) -> Identity {
        let rng = &mut Rng::from_seed(seed);
        (0..overrides).for_each(|_| identity.begin_generation(Epoch(identity.generation.epoch.0 + 1), rng));
        identity
    }

    fn first() -> Identity {
        Identity::new(GroupId::from_bytes([7; 20]), Seal::Sealed)
    }

    #[test]
    fn generation_replaces_all_its_ancestors_but_not_a_sibling() {
        let parent = after(first(), 1, 1);
        for overrides in [1, 8, 30] {
            let later = after(parent, overrides, 2);
            assert!(later.replaces(parent.generation) && later.replaces(first().generation));
            assert!(!parent.replaces(later.generation) && !later.replaces(later.generation));
        }
        let (mut left, right) = (after(parent, 3, 3), after(parent, 2, 4));
        assert!(!left.replaces(right.generation) && !right.replaces(left.generation));
        left.supersede(&right);
        assert!(left.replaces(right.generation) && left.replaces(after(parent, 1, 4).generation));
        assert!(!first().replaces(first().generation));
    }

    proptest! {
            #[test]
            fn identity_round_trips_and_skips_later_fields(overrides in 0..12u64, seed: u64) {
                let identity = after(first(), overrides, seed);
                prop_assert_eq!(Identity::parse(&identity.to_string()), Some(identity));
                prop_assert_eq!(Identity::parse(&format!("{identity}:later")), Some(identity));
            }

            #[test]
            fn accepted_text_is_stable(text in "a{40}:(sealed|proposed|x):[0-9]{0,21}\\.[0-9a-g+:]{0,40}") {
                if let Some(identity) = Identity::parse(&text) {
                    prop_assert_eq!(Identity::parse(&identity.to_string()), Some(identity));
                }
            }
    }
}
