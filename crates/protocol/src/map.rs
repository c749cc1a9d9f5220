//! `TANIST MAP [digest]`, with which a proxy learns a cluster (`docs/internals/cluster-proxy.md`).
//!
//! A node reports only what it has first hand: the slots that it serves, and the nodes of its map. With the digest of its last
//! report, the reply waits until that has changed, or for [`MAX_WAIT`].

use crate::Address;
use std::fmt;
use std::time::Duration;
use tanist_resp::encode_command;
use tanist_types::{Epoch, NodeId, ShardId, SlotSet};

/// Maximum time for which a node delays an unchanged report.
pub const MAX_WAIT: Duration = Duration::from_secs(1);

/// The reply of one node. It is sent as a text with one field in each line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// The node that reports.
    pub id: NodeId,
    /// Set if it is a working primary.
    pub claim: Option<Claim>,
    /// All nodes of its map that have an address, including itself.
    pub nodes: Vec<(NodeId, Address)>,
}

/// What a primary serves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Claim {
    /// Its shard.
    pub shard: ShardId,
    /// The epoch in which it was promoted.
    pub epoch: Epoch,
    /// The slots, of which there may be none.
    pub slots: SlotSet,
}

/// Returns the digest of the text of a report, which is its FNV-1a hash. A collision delays a change by [`MAX_WAIT`].
#[must_use]
pub fn digest(text: &[u8]) -> u64 {
    text.iter()
        .fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3))
}

/// Appends the command, with the text of the last report on this connection.
pub fn put_request(out: &mut Vec<u8>, last: Option<&[u8]>) {
    match last {
        Some(text) => encode_command(out, &[b"TANIST", b"MAP", digest(text).to_string().as_bytes()]),
        None => encode_command(out, &[b"TANIST", b"MAP"]),
    }
}

impl Report {
    /// Returns the ids of its node and of those that it lists. Its own may occur twice.
    pub fn ids(&self) -> impl Iterator<Item = NodeId> {
        self.nodes.iter().map(|(id, _)| *id).chain([self.id])
    }

    /// Returns whether its node serves slots.
    #[must_use]
    pub fn has_slots(&self) -> bool {
        self.claim.as_ref().is_some_and(|claim| !claim.slots.is_empty())
    }

    /// Parses the text.
    #[must_use]
    pub fn parse(text: &[u8]) -> Option<Report> {
        let (mut id, mut claim, mut nodes) = (None, None, Vec::new());
        for line in str::from_utf8(text).ok()?.lines() {
            match Vec::from_iter(line.split(' '))[..] {
                ["id", own, ..] => id = own.parse().ok(),
                ["claim", shard, epoch, slots, ..] => {
                    let (shard, epoch) = (shard.parse().ok()?, Epoch(epoch.parse().ok()?));
                    claim = Some(Claim { shard, epoch, slots: SlotSet::parse(slots)? });
                }
                ["node", id, host, port, ..] => {
                    nodes.push((id.parse().ok()?, Address::from_fields(host, port)?))
                }
                _ => {}
            }
        }
        Some(Report { id: id?, claim, nodes })
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "id {}", self.id)?;
        if let Some(Claim { shard, epoch, slots }) = &self.claim {
            writeln!(f, "claim {shard} {} {slots}", epoch.0)?;
        }
        self.nodes.iter().try_for_each(|(id, Address { host, port })| writeln!(f, "node {id} {host} {port}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_keeps_its_released_bytes_and_skips_unknown_fields() {
        let [a, b] = ["a", "b"].map(|digit| digit.repeat(40));
        let text = format!("id {a}\nclaim {b} 7 0-9,12\nnode {a} ::1 7000\n");
        let report = Report::parse(text.as_bytes()).unwrap();
        assert_eq!(report.claim.as_ref().map(|claim| (claim.epoch, claim.slots.len())), Some((Epoch(7), 11)));
        assert_eq!(report.to_string(), text);
        assert_eq!(Report::parse(format!("{} x\ny z\n", text.trim_end()).as_bytes()), Some(report));
        assert_eq!(digest(b"a"), 0xaf63_dc4c_8601_ec8c);
    }
}
