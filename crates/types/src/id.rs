//! 160-bit identifiers, written as 40 lower-case hexadecimal digits as in Redis.

use crate::Rng;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use std::fmt;
use std::marker::PhantomData;
use std::str::FromStr;

/// A random 160-bit identifier. `K` makes identifiers of different kinds different types.
pub struct Id<K> {
    bytes: [u8; 20],
    kind: PhantomData<fn() -> K>,
}

/// Type parameter of [`ReplId`].
#[derive(Debug)]
pub enum ReplKind {}
/// Type parameter of [`RunId`].
#[derive(Debug)]
pub enum RunKind {}
/// Type parameter of [`NodeId`].
#[derive(Debug)]
pub enum NodeKind {}
/// Type parameter of [`ShardId`].
#[derive(Debug)]
pub enum ShardKind {}
/// Type parameter of [`WitnessId`].
#[derive(Debug)]
pub enum WitnessKind {}
/// Type parameter of [`GroupId`].
#[derive(Debug)]
pub enum GroupKind {}

/// Replication id: names one history of the replication log. Each promotion begins a new one.
pub type ReplId = Id<ReplKind>;
/// Run id: chosen at random at each start of a process.
pub type RunId = Id<RunKind>;
/// Node id: stored in the state file of a data node, independent of its address.
pub type NodeId = Id<NodeKind>;
/// Shard id: names the nodes of a cluster that serve the same slots.
pub type ShardId = Id<ShardKind>;
/// Witness id: generated and stored together with the record of a witness, so that it is lost with it.
pub type WitnessId = Id<WitnessKind>;
/// Group id: names the nodes that share one data set, independent of their addresses and of the name of the group.
pub type GroupId = Id<GroupKind>;

/// Number of starts of a node with its current state file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Debug)]
pub struct BootCount(pub u64);

/// The text is not 40 hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("an identifier is 40 hexadecimal digits")]
pub struct BadId;

impl<K> Id<K> {
    /// Returns a new identifier from the core's random number generator.
    #[must_use]
    pub fn random(rng: &mut Rng) -> Self {
        let mut bytes = [0; 20];
        rng.fill(&mut bytes);
        Id { bytes, kind: PhantomData }
    }

    /// Makes an identifier of its 20 bytes.
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 20]) -> Self {
        Id { bytes, kind: PhantomData }
    }

    /// The 20 bytes.
    #[must_use]
    pub const fn as_bytes(&self) -> &[u8; 20] {
        &self.bytes
    }

    /// Returns the 40 hexadecimal digits without allocating.
    #[must_use]
    pub fn hex(&self) -> [u8; 40] {
        let mut out = [0; 40];
        HEXLOWER.encode_mut(&self.bytes, &mut out);
        out
    }

    /// Parses 40 hexadecimal digits of either case.
    ///
    /// # Errors
    /// If `text` is anything else.
    pub fn parse(text: &[u8]) -> Result<Self, BadId> {
        if text.len() != 40 {
            return Err(BadId);
        }
        let mut bytes = [0; 20];
        HEXLOWER_PERMISSIVE.decode_mut(text, &mut bytes).map_err(|_| BadId)?;
        Ok(Id { bytes, kind: PhantomData })
    }
}

impl<K> FromStr for Id<K> {
    type Err = BadId;
    fn from_str(s: &str) -> Result<Self, BadId> {
        Id::parse(s.as_bytes())
    }
}

impl<K> Clone for Id<K> {
    fn clone(&self) -> Self {
        *self
    }
}
impl<K> Copy for Id<K> {}
impl<K> PartialEq for Id<K> {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}
impl<K> Eq for Id<K> {}
impl<K> PartialOrd for Id<K> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl<K> Ord for Id<K> {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.bytes.cmp(&other.bytes)
    }
}
impl<K> std::hash::Hash for Id<K> {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.bytes.hash(state);
    }
}

impl<K> fmt::Display for Id<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(std::str::from_utf8(&self.hex()).map_err(|_| fmt::Error)?)
    }
}

impl<K> fmt::Debug for Id<K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        HEXLOWER.encode_write(&self.bytes[..4], f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hex_digits_round_trip() {
        let id = RunId::random(&mut Rng::from_seed(7));
        assert_eq!(RunId::parse(&id.hex()), Ok(id));
        assert_eq!(id.to_string().as_bytes(), id.hex());
        assert_eq!(id.to_string().to_uppercase().parse(), Ok(id));
    }

    #[test]
    fn invalid_ids_are_rejected() {
        for bad in [
            "",
            "12",
            "zz00000000000000000000000000000000000000",
            "?",
            "é000000000000000000000000000000000000",
        ] {
            assert_eq!(bad.parse::<ReplId>(), Err(BadId), "{bad}");
        }
    }
}
