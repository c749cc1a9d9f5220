//! One connection to another sentinel carries the links of all groups.
//!
//! Each group keeps its own [`Link`](super::Link), with its own handshake, timeouts and pending commands. A connection has the id
//! of the link that opened it. Replies arrive in the order of the commands, so each belongs to the link that asked next.

use crate::LinkId;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use tanist_types::RunId;

/// What links must have in common. One that expects another id at this address closes its connection again and again.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Target {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) sentinel: RunId,
}

/// The addresses of an open connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ends {
    pub(crate) remote: IpAddr,
    pub(crate) local: IpAddr,
}

#[derive(Debug)]
struct Connection {
    target: Target,
    links: BTreeSet<LinkId>,
    /// `None` while it is being opened.
    ends: Option<Ends>,
    /// The sender of each command that has no reply yet. It may have left since.
    askers: VecDeque<LinkId>,
}

/// The connections to other sentinels. For any other link, each method treats the link as a connection of its own.
#[derive(Debug, Default)]
pub(crate) struct SharedLinks {
    connections: BTreeMap<LinkId, Connection>,
    /// The connection that takes further links.
    offered: BTreeMap<Target, LinkId>,
    /// The connection of each link.
    carriers: BTreeMap<LinkId, LinkId>,
    /// Links that have joined an open connection in this step.
    joined: Vec<(LinkId, Ends)>,
}

impl SharedLinks {
    /// Adds a link. Returns whether a connection with its id must be opened.
    pub(crate) fn join(&mut self, link: LinkId, target: Target) -> bool {
        let id = *self.offered.entry(target.clone()).or_insert(link);
        let new = || Connection { target, links: BTreeSet::new(), ends: None, askers: VecDeque::new() };
        let connection = self.connections.entry(id).or_insert_with(new);
        connection.links.insert(link);
        self.carriers.insert(link, id);
        self.joined.extend(connection.ends.map(|ends| (link, ends)));
        id == link
    }

    /// Returns the links that are up without an input that says so.
    pub(crate) fn take_joined(&mut self) -> Vec<(LinkId, Ends)> {
        std::mem::take(&mut self.joined)
    }

    /// Gives no further links to the connection of this one, because it may be broken or has an old login. Its other links stay
    /// until they find the same.
    pub(crate) fn withdraw(&mut self, link: LinkId) {
        if let Some(&id) = self.carriers.get(&link)
            && let Some(connection) = self.connections.get(&id)
            && self.offered.get(&connection.target) == Some(&id)
        {
            self.offered.remove(&connection.target);
        }
    }

    /// Removes a link. Returns its connection if that must be closed.
    pub(crate) fn leave(&mut self, link: LinkId) -> Option<LinkId> {
        let Some(&id) = self.carriers.get(&link) else { return Some(link) };
        if self.count(link) == 1 {
            self.end(id);
            return Some(id);
        }
        self.carriers.remove(&link);
        self.connections.get_mut(&id)?.links.remove(&link);
        None
    }

    /// Records that a connection is open, and returns its links.
    pub(crate) fn open(&mut self, id: LinkId, ends: Ends) -> Vec<LinkId> {
        let Some(connection) = self.connections.get_mut(&id) else { return vec![id] };
        connection.ends = Some(ends);
        connection.links.iter().copied().collect()
    }

    /// Removes a connection, and returns its links.
    pub(crate) fn end(&mut self, id: LinkId) -> Vec<LinkId> {
        let Some(connection) = self.connections.remove(&id) else { return vec![id] };
        if self.offered.get(&connection.target) == Some(&id) {
            self.offered.remove(&connection.target);
        }
        connection.links.into_iter().inspect(|link| _ = self.carriers.remove(link)).collect()
    }

    /// Records that a link sends a command, and returns the connection for it.
    pub(crate) fn ask(&mut self, link: LinkId) -> LinkId {
        let Some(&id) = self.carriers.get(&link) else { return link };
        self.connections.entry(id).and_modify(|connection| connection.askers.push_back(link));
        id
    }

    /// Returns the link that the next reply on a connection belongs to; `None` if no command is pending.
    pub(crate) fn next_asker(&mut self, id: LinkId) -> Option<LinkId> {
        self.connections.get_mut(&id).map_or(Some(id), |connection| connection.askers.pop_front())
    }

    /// Returns the number of links on the connection of this one.
    pub(crate) fn count(&self, link: LinkId) -> usize {
        let connection = self.carriers.get(&link).and_then(|id| self.connections.get(id));
        connection.map_or(1, |connection| connection.links.len())
    }
}
