//! The members that operators have removed from a group (rules RM1 to RM6 in `docs/internals/invariants.md`).
//!
//! The list is in the log of the group, and each node and sentinel stores a copy. Two copies merge into one that has the later
//! state of each subject, in any order and any number of times. So every member can pass on what it has, and a failover to a
//! replica without the last change loses nothing.

mod key;

pub use key::RemovalKey;

use crate::{Address, Note};
use std::collections::BTreeMap;
use std::fmt;
use tanist_types::{GroupId, NodeId, RunId};

/// Maximum number of subjects in a list. Beyond it, the oldest removals are dropped.
pub const MAX_REMOVALS: usize = 128;

/// The subject of a removal.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Removed {
    /// The node with this id, wherever it runs.
    Node(NodeId),
    /// The sentinel with this id.
    Sentinel(RunId),
    /// The node that had this host and port, whose id may be unknown. See [`Removed::at`].
    Address(String, u16),
}

impl Removed {
    /// Returns the subject for the node at this address, or `None` if no host can have that name.
    #[must_use]
    pub fn at(host: &str, port: u16) -> Option<Removed> {
        let is_plain = |b: u8| b.is_ascii_alphanumeric() || b".-_:%".contains(&b);
        ((1..256).contains(&host.len()) && host.bytes().all(is_plain) && port != 0)
            .then(|| Removed::Address(host.to_ascii_lowercase(), port))
    }

    /// Parses `node=<id>`, `sentinel=<id>` or `address=<host>:<port>`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Removed> {
        match text.split_once('=')? {
            ("node", id) => id.parse().ok().map(Removed::Node),
            ("sentinel", id) => id.parse().ok().map(Removed::Sentinel),
            ("address", at) => {
                at.rsplit_once(':').and_then(|(host, port)| Removed::at(host, port.parse().ok()?))
            }
            _ => None,
        }
    }
}

impl fmt::Display for Removed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Removed::Node(id) => write!(f, "node={id}"),
            Removed::Sentinel(id) => write!(f, "sentinel={id}"),
            Removed::Address(host, port) => write!(f, "address={host}:{port}"),
        }
    }
}

words! {
    /// The state of one removal. It only advances, in this order.
    #[derive(PartialOrd, Ord)]
    RemovalState {
        /// The member is kept out.
        Excluded = "excluded",
        /// It is no member, and may become one again.
        Left = "left",
        /// The group has a member with this id or address again.
        Returned = "returned",
    }
}

/// The last removal of a subject.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Removal {
    /// How often the subject has been removed. Members that record the same removal on their own arrive at the same number.
    round: u32,
    state: RemovalState,
    /// Orders the removals of all subjects, so that a full list drops the oldest one.
    serial: u32,
    /// The key of the node that had an excluded address.
    key: Option<RemovalKey>,
}

impl Removal {
    /// Orders the copies of a subject's removal.
    fn progress(&self) -> (u32, RemovalState, Option<u32>) {
        (self.round, self.state, self.key.map(|key| key.serial))
    }
}

/// The removals of a group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Removals(BTreeMap<Removed, Removal>);

/// A node that may have been removed.
#[derive(Clone, Copy, Debug)]
pub struct Suspect<'a> {
    /// Its id.
    pub node: NodeId,
    /// Its host and port, if it has the sealed id of the group. A new node has not, so it can use the address of a removed one.
    pub address: Option<(&'a str, u16)>,
    /// Its own copy of the list.
    pub removals: &'a Removals,
}

impl Removals {
    /// Returns whether the list has no subject.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the subjects with their states, the oldest removal first.
    #[must_use]
    pub fn all(&self) -> Vec<(&Removed, RemovalState)> {
        let mut all = Vec::from_iter(&self.0);
        all.sort_by_key(|(_, removal)| removal.serial);
        all.into_iter().map(|(subject, removal)| (subject, removal.state)).collect()
    }

    /// Returns whether a subject is kept out.
    #[must_use]
    pub fn excludes(&self, subject: &Removed) -> bool {
        self.0.get(subject).is_some_and(|removal| removal.state == RemovalState::Excluded)
    }

    /// Returns a number that grows with each removal.
    #[must_use]
    pub fn serial(&self) -> u32 {
        self.0.values().map(|removal| removal.serial).max().unwrap_or(0)
    }

    /// Returns the key that stops the node at an excluded address.
    #[must_use]
    pub fn key(&self, subject: &Removed) -> Option<RemovalKey> {
        self.0.get(subject)?.key
    }

    /// RM6: adds the key of an excluded node, if it is from before the removal. So no key in a list stops a node that has the list.
    pub fn add_key(&mut self, subject: &Removed, key: RemovalKey) {
        if let Some(removal) = self.0.get_mut(subject)
            && removal.state == RemovalState::Excluded
            && key.serial < removal.serial
            && removal.key.is_none_or(|known| known.serial <= key.serial)
        {
            removal.key = Some(key);
        }
    }

    /// Records another removal of a subject, unless its last one is still in this state.
    pub fn remove(&mut self, subject: Removed, state: RemovalState) {
        let last = self.0.get(&subject);
        if last.is_none_or(|last| last.state != state) {
            let round = last.map_or(0, |last| last.round).saturating_add(1);
            let serial = self.serial().saturating_add(1);
            self.0.insert(subject, Removal { round, state, serial, key: None });
            self.drop_oldest();
        }
    }

    /// Advances the last removal of a subject to this state, if there is one.
    pub fn advance(&mut self, subject: &Removed, state: RemovalState) {
        if let Some(removal) = self.0.get_mut(subject).filter(|removal| removal.state < state) {
            (removal.state, removal.key) = (state, None);
        }
    }

    /// Returns the list with the later state of each subject. Of two keys with the same serial it keeps its own, so the outdated
    /// key of a sentinel that was down does not replace the valid one of another.
    #[must_use]
    pub fn merged(&self, other: &Removals) -> Removals {
        let mut all = self.clone();
        for (subject, theirs) in &other.0 {
            let own = all.0.entry(subject.clone()).or_insert(*theirs);
            if theirs.progress() > own.progress() {
                (own.round, own.state, own.key) = (theirs.round, theirs.state, theirs.key);
            }
            own.serial = own.serial.max(theirs.serial);
        }
        all.drop_oldest();
        all
    }

    /// Returns whether the last removal of a subject is missing in `other`, whatever its state is.
    #[must_use]
    pub fn is_news_to(&self, other: &Removals, subject: &Removed) -> bool {
        let round = |list: &Removals| list.0.get(subject).map(|removal| removal.round);
        round(self) > round(other)
    }

    /// RM2: returns whether a node was removed. A node that has the removal of its address in its own list has received the log
    /// of the group since, so it is another one than was meant.
    #[must_use]
    pub fn excludes_node(&self, suspect: Suspect<'_>) -> bool {
        let address = suspect.address.and_then(|(host, port)| Removed::at(host, port));
        self.excludes(&Removed::Node(suspect.node))
            || address.is_some_and(|at| self.excludes(&at) && self.is_news_to(suspect.removals, &at))
    }

    fn drop_oldest(&mut self) {
        while self.0.len() > MAX_REMOVALS {
            let oldest = self.0.iter().min_by_key(|(_, removal)| removal.serial);
            let Some(subject) = oldest.map(|(subject, _)| subject.clone()) else { return };
            self.0.remove(&subject);
        }
    }

    /// Parses entries of the form `round/state/serial/subject[/key]`, separated by commas. Skips those of later versions.
    #[must_use]
    pub fn parse(text: &str) -> Removals {
        let entry = |text: &str| {
            let mut fields = text.split('/');
            let (round, state) = (fields.next()?.parse().ok()?, RemovalState::parse(fields.next()?)?);
            let (serial, subject) = (fields.next()?.parse().ok()?, Removed::parse(fields.next()?)?);
            Some((subject, Removal { round, state, serial, key: fields.next().and_then(RemovalKey::parse) }))
        };
        Removals(text.split(',').filter_map(entry).take(MAX_REMOVALS).collect())
    }

    /// Returns the note with this list as that of `group`.
    #[must_use]
    pub fn note(&self, group: GroupId) -> Vec<u8> {
        Note::Removals.with(format!("{group}:{self}"))
    }

    /// Parses the body of such a note.
    #[must_use]
    pub fn parse_note(body: &str) -> Option<(GroupId, Removals)> {
        let (group, list) = body.split_once(':')?;
        Some((group.parse().ok()?, Removals::parse(list)))
    }
}

impl fmt::Display for Removals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().enumerate().try_for_each(|(index, (subject, Removal { round, state, serial, key }))| {
            write!(f, "{}{round}/{}/{serial}/{subject}", if index == 0 { "" } else { "," }, state.word())?;
            key.map_or(Ok(()), |key| write!(f, "/{key}"))
        })
    }
}

/// `REMOVALS <group-id> <list> <senders> [<host> <port>]`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub struct RemovalsRequest {
    pub group: GroupId,
    pub removals: Removals,
    /// RM4: the sentinel that sends it, and the primary of that sentinel. Empty for an operator.
    pub senders: Vec<Removed>,
    /// The removed address at which the sender has reached the node.
    pub reached_at: Option<Address>,
}

#[cfg(test)]
mod tests;
