//! The members of a group with quorum commit: the nodes whose majority decides which entries are committed.
//!
//! The list is part of the log, like the data: an entry changes it, and it is in force from that entry on (rule M1 in
//! `docs/internals/invariants.md`). So a node's own log says which majority its entries need.

use crate::election::Address;
use std::fmt;
use std::str::FromStr;
use tanist_resp::encode_command;
use tanist_types::{LogPos, NodeId};

/// Maximum number of members.
pub const MAX_MEMBERS: usize = 5;

/// Begins the argument of the `PING` that changes the members. Redis replicas ignore it.
const PREFIX: &str = "TANIST-MEMBERS:";

/// A member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Member {
    /// The node. A node that has lost its state file has another id, so it never counts as its predecessor.
    pub id: NodeId,
    /// Where it was when it was added, to recognise its successor; `None` if that is unknown.
    pub address: Option<Address>,
}

/// The members of a group. Two lists that follow each other differ by one node, so that their majorities overlap.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Members {
    version: u64,
    nodes: Vec<Member>,
}

/// The text is not a valid list of members.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("invalid list of members")]
pub struct BadMembers;

impl Members {
    /// The first list of a group, or one that replaces an unknown one: only this node.
    #[must_use]
    pub fn founded_by(node: Member, previous: Option<&Members>) -> Members {
        Members { version: previous.map_or(1, |members| members.version + 1), nodes: vec![node] }
    }

    /// The list with one more node; `None` if it is full or has the node.
    #[must_use]
    pub fn with(&self, node: Member) -> Option<Members> {
        if self.nodes.len() >= MAX_MEMBERS || self.contains(node.id) {
            return None;
        }
        let nodes = self.nodes.iter().cloned().chain([node]).collect();
        Some(Members { version: self.version + 1, nodes })
    }

    /// The list without a node; `None` if it does not have the node, or no other one.
    #[must_use]
    pub fn without(&self, node: NodeId) -> Option<Members> {
        if self.nodes.len() < 2 || !self.contains(node) {
            return None;
        }
        let nodes = self.nodes.iter().filter(|other| other.id != node).cloned().collect();
        Some(Members { version: self.version + 1, nodes })
    }

    /// The list with the address of a member that had none.
    #[must_use]
    pub fn located(&self, node: NodeId, address: Address) -> Members {
        let mut members = Members { version: self.version + 1, nodes: self.nodes.clone() };
        if let Some(member) = members.nodes.iter_mut().find(|member| member.id == node) {
            member.address = Some(address);
        }
        members
    }

    /// Number of the list, ascending.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The nodes.
    #[must_use]
    pub fn nodes(&self) -> &[Member] {
        &self.nodes
    }

    /// Whether a node is a member.
    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.nodes.iter().any(|member| member.id == node)
    }

    /// Whether a node is the only member.
    #[must_use]
    pub fn is_only(&self, node: NodeId) -> bool {
        self.nodes.len() == 1 && self.contains(node)
    }

    /// Number of nodes in a majority (G1).
    #[must_use]
    pub fn majority(&self) -> usize {
        self.nodes.len() / 2 + 1
    }

    /// The position up to which a majority has the log, given the position of each node. Others than members do not
    /// count, and a member counts once.
    pub fn reached_by_majority(&self, positions: impl Iterator<Item = (NodeId, LogPos)>) -> LogPos {
        let mut reached = [LogPos::ZERO; MAX_MEMBERS];
        for (node, pos) in positions {
            if let Some(i) = self.nodes.iter().position(|member| member.id == node) {
                reached[i] = reached[i].max(pos);
            }
        }
        reached.sort_unstable_by(|a, b| b.cmp(a));
        reached[self.majority() - 1]
    }
}

/// The log entry that puts a list of members into force: a `PING` with an argument.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MembersEntry(
    /// The members; `None` ends quorum commit.
    pub Option<Members>,
);

impl MembersEntry {
    /// Appends the entry as a command.
    pub fn put(&self, out: &mut Vec<u8>) {
        let text = self.0.as_ref().map_or("-".into(), Members::to_string);
        encode_command(out, &[b"PING", format!("{PREFIX}{text}").as_bytes()]);
    }

    /// Parses the argument of a `PING`; `None` if it is not such an entry.
    #[must_use]
    pub fn parse(argument: &[u8]) -> Option<MembersEntry> {
        match std::str::from_utf8(argument.strip_prefix(PREFIX.as_bytes())?).ok()? {
            "-" => Some(MembersEntry(None)),
            text => Some(MembersEntry(Some(text.parse().ok()?))),
        }
    }
}

/// Text form: `version:id@host:port+id@host:port`. Unknown addresses are left out.
impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.version)?;
        for (i, Member { id, address }) in self.nodes.iter().enumerate() {
            write!(f, "{}{id}", if i == 0 { ':' } else { '+' })?;
            if let Some(address) = address.as_ref().filter(|address| is_plain(&address.host)) {
                write!(f, "@{address}")?;
            }
        }
        Ok(())
    }
}

/// Whether the text form may contain this host: it is part of a line that has other separators.
fn is_plain(host: &str) -> bool {
    (1..=64).contains(&host.len()) && host.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._:".contains(&b))
}

impl FromStr for Members {
    type Err = BadMembers;
    fn from_str(text: &str) -> Result<Members, BadMembers> {
        let (version, nodes) = text.split_once(':').ok_or(BadMembers)?;
        let mut members = Members { version: version.parse().map_err(|_| BadMembers)?, nodes: Vec::new() };
        for part in nodes.split('+') {
            let (id, address) = match part.split_once('@') {
                Some((id, address)) => (id, Some(parse_address(address).ok_or(BadMembers)?)),
                None => (part, None),
            };
            let id = NodeId::parse(id.as_bytes()).map_err(|_| BadMembers)?;
            if members.nodes.len() >= MAX_MEMBERS || members.contains(id) {
                return Err(BadMembers);
            }
            members.nodes.push(Member { id, address });
        }
        Ok(members)
    }
}

fn parse_address(text: &str) -> Option<Address> {
    let (host, port) = text.rsplit_once(':')?;
    Address::from_fields(host, port).filter(|_| is_plain(host))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    fn ids<const N: usize>() -> [NodeId; N] {
        let mut rng = Rng::from_seed(7);
        std::array::from_fn(|_| NodeId::random(&mut rng))
    }

    fn member(id: NodeId) -> Member {
        Member { id, address: Some(Address { host: "::1".into(), port: 6379 }) }
    }

    fn members(ids: &[NodeId]) -> Members {
        let first = Members::founded_by(member(ids[0]), None);
        ids[1..].iter().fold(first, |members, id| members.with(member(*id)).unwrap())
    }

    #[test]
    fn majority_of_one_to_five() {
        let ids: [NodeId; 5] = ids();
        assert_eq!([1, 2, 3, 4, 5].map(|n| members(&ids[..n]).majority()), [1, 2, 2, 3, 3]);
    }

    #[test]
    fn position_of_the_majority_counts_each_member_once() {
        let ids: [NodeId; 4] = ids();
        let reached = |positions: &[(usize, u64)]| {
            let positions = positions.iter().map(|(i, pos)| (ids[*i], LogPos(*pos)));
            members(&ids[..3]).reached_by_majority(positions)
        };
        assert_eq!(reached(&[(0, 90), (1, 50), (2, 70)]), LogPos(70));
        assert_eq!(reached(&[(0, 90)]), LogPos::ZERO, "one of three is no majority");
        assert_eq!(reached(&[(0, 90), (0, 80)]), LogPos::ZERO, "two connections of one member");
        assert_eq!(reached(&[(0, 90), (3, 90)]), LogPos::ZERO, "no member");
    }

    #[test]
    fn lists_change_by_one_node() {
        let ids: [NodeId; 6] = ids();
        let five = members(&ids[..5]);
        assert_eq!((five.version(), five.nodes().len()), (5, 5));
        assert_eq!((five.with(member(ids[5])), five.with(member(ids[0]))), (None, None));
        let four = five.without(ids[2]).unwrap();
        assert_eq!((four.version(), four.contains(ids[2])), (6, false));
        assert_eq!((four.without(ids[2]), members(&ids[..1]).without(ids[0])), (None, None));
        assert_eq!(Members::founded_by(member(ids[5]), Some(&four)).version(), 7);
    }

    #[test]
    fn entry_round_trips() {
        let ids: [NodeId; 5] = ids();
        let lists = (1..=5).map(|n| Some(members(&ids[..n]))).chain([None]);
        for entry in lists.map(MembersEntry) {
            let mut out = Vec::new();
            entry.put(&mut out);
            let argument = out.split(|b| *b == b'\n').nth(4).unwrap().trim_ascii_end();
            assert_eq!(MembersEntry::parse(argument), Some(entry));
        }
        let unnamed = Member { id: ids[0], address: Some(Address { host: "a b".into(), port: 1 }) };
        let text = Members::founded_by(unnamed, None).to_string();
        assert_eq!(text.parse::<Members>().map(|m| m.nodes[0].address.clone()), Ok(None));
        let one = ids[0];
        for bad in [
            "",
            "1",
            "1:",
            "x:1",
            &format!("1:{one}+{one}"),
            &format!("1:{one}+"),
            &format!(":{one}"),
            &format!("1:{one}@h"),
        ] {
            assert_eq!(bad.parse::<Members>(), Err(BadMembers), "{bad}");
        }
        assert_eq!(MembersEntry::parse(b"TANIST1:g:1:x"), None);
    }
}
