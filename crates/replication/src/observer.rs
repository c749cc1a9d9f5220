//! Observers: readers of the log that take no part in their group, and the timestamps that the log has for them.
//!
//! Invariants (`docs/internals/invariants.md`):
//! - OB1: an observer counts for nothing: no majority, no `WAIT`, no limit on writers, no election and no shutdown.
//! - OB2: it receives only committed entries, and the end of a snapshot only when that is committed.

use std::fmt;
use tanist_protocol::Address;
use tanist_types::SlotSet;

/// What an observer is (`REPLCONF tanist-observer`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Observer {
    /// A node with all data.
    Standby,
    /// `tanist backup`. It fetches its snapshots on other connections, so it never gets a full resync.
    Backup,
}

impl Observer {
    /// The option of `REPLCONF`.
    pub const OPTION: &'static str = "tanist-observer";
    /// The option with which a backup names its process, so that a waiting one can follow its progress in `INFO`.
    pub const NAME: &'static str = "tanist-observer-name";
    /// The option that asks for what a replay of the log depends on. The reply has names and values: the [`Observer::SHAPING`]
    /// directives that differ from their defaults, and an entry with the prefix [`Observer::RENAMED`] for each renamed write.
    pub const SETTINGS: &'static str = "tanist-settings";
    /// The directives that decide whether data can be loaded, and how much memory it takes.
    pub const SHAPING: [&'static str; 15] = [
        "databases",
        "cluster-databases",
        "proto-max-bulk-len",
        "hash-max-listpack-entries",
        "hash-max-listpack-value",
        "set-max-intset-entries",
        "set-max-listpack-entries",
        "set-max-listpack-value",
        "zset-max-listpack-entries",
        "zset-max-listpack-value",
        "list-max-listpack-size",
        "list-compress-depth",
        "stream-node-max-bytes",
        "stream-node-max-entries",
        "hll-sparse-max-bytes",
    ];
    /// The SHA-256 of a command's new name in lower case follows, because that name may be a secret. The value is its original.
    pub const RENAMED: &'static str = "renamed:";
    /// The code of the error that a backup gets instead of a full resync.
    pub const NO_LOG: &'static str = "NOLOG";

    /// The error with which another node than a primary replies to `PSYNC`.
    pub const NO_PRIMARY: &'static str = "NOPRIMARYLINK only a primary serves observers";

    /// Returns that error for a standby, with the address that the node follows.
    #[must_use]
    pub fn referral(primary: &Address) -> String {
        format!("{}; try {} {}", Observer::NO_PRIMARY, primary.host, primary.port)
    }

    /// Returns the address in such a reply.
    #[must_use]
    pub fn parse_referral(reply: &str) -> Option<Address> {
        let rest = reply.strip_prefix('-')?.strip_prefix(Observer::NO_PRIMARY)?.strip_prefix("; try ")?;
        let (host, port) = rest.split_once(' ')?;
        Some(Address { host: host.to_owned(), port: port.parse().ok()? })
    }

    /// Its name in `REPLCONF` and `INFO`.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Observer::Standby => "standby",
            Observer::Backup => "backup",
        }
    }

    /// Parses that name.
    #[must_use]
    pub fn parse(word: &[u8]) -> Option<Observer> {
        [Observer::Standby, Observer::Backup].into_iter().find(|kind| kind.word().as_bytes() == word)
    }
}

/// The entry with which a second begins: the entries before it were written earlier, by the clock of the primary.
///
/// The body of its note is `SECOND`, in a cluster followed by `/SERVED/RELEASED`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Timestamp {
    /// Seconds since 1970.
    pub second: i64,
    /// Only in a cluster.
    pub slots: Option<Box<HeldSlots>>,
}

/// The slots of which a shard has all keys.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct HeldSlots {
    /// The slots that it serves.
    pub served: SlotSet,
    /// The slots that it has just handed over. Their keys are current until the target serves them.
    pub released: SlotSet,
}

impl Timestamp {
    /// Parses the body of its note.
    #[must_use]
    pub fn parse(text: &str) -> Option<Timestamp> {
        let Some((second, slots)) = text.split_once('/') else {
            return Some(Timestamp { second: text.parse().ok()?, slots: None });
        };

        let (served, released) = slots.split_once('/')?;
        let slots = HeldSlots { served: SlotSet::parse(served)?, released: SlotSet::parse(released)? };
        Some(Timestamp { second: second.parse().ok()?, slots: Some(Box::new(slots)) })
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.second)?;
        self.slots.iter().try_for_each(|slots| write!(f, "/{}/{}", slots.served, slots.released))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn timestamp_is_parsed_as_it_is_written() {
        for text in ["1800000000", "7/-/-", "7/0-99,200/-", "7/5/6-9"] {
            assert_eq!(Timestamp::parse(text).unwrap().to_string(), text);
        }
        assert_eq!(["", "x", "7/0-99", "7/16384/-"].map(Timestamp::parse), [None, None, None, None]);
    }

    proptest! {
        #[test]
        fn random_text_is_refused_or_stable(text in "[0-9/,-]{0,24}") {
            if let Some(timestamp) = Timestamp::parse(&text) {
                prop_assert_eq!(Timestamp::parse(&timestamp.to_string()), Some(timestamp));
            }
        }
    }
}
