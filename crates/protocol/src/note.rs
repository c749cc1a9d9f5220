//! The facts that a replication log carries besides writes. Each is the argument of a `PING`, which Redis and Valkey ignore.
//!
//! An argument is the prefix of its [`Note`], followed by a body whose format belongs to the owner of that fact.

use std::fmt::Display;
use tanist_resp::encode_command;

/// The state that a note changes. It decides where the note is valid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NoteScope {
    /// The data. Snapshots store the result, and a transaction can contain the note.
    Data,
    /// The log. The note is an entry of its own, and a replay of the append-only file applies it.
    Log,
    /// The state file. The note is an entry of its own. A replay skips it, because the state file is newer.
    StateFile,
}

/// Defines [`Note`] from its table.
macro_rules! notes {
    ($($(#[$doc:meta])* $name:ident = $prefix:literal in $scope:ident,)*) => {
        /// A kind of fact in the log.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum Note { $($(#[$doc])* $name,)* }

        impl Note {
            const ALL: &[Note] = &[$(Note::$name,)*];

            /// Returns the text with which its argument begins.
            #[must_use]
            pub const fn prefix(self) -> &'static str {
                match self { $(Note::$name => $prefix,)* }
            }

            /// Returns the state that it changes.
            #[must_use]
            pub const fn scope(self) -> NoteScope {
                match self { $(Note::$name => NoteScope::$scope,)* }
            }
        }
    };
}

notes! {
    /// The reply to a write, for a proxy that has missed it. It comes first, because it is the most frequent.
    Reply = "TANIST-R:" in Data,
    /// The position up to which replies may have been dropped.
    Horizon = "TANIST-HORIZON:" in Data,
    /// The beginning or end of a subscription through a proxy.
    Subscription = "TANIST-S:" in Data,
    /// The source of a script.
    Script = "TANIST-SCRIPT:" in Data,
    /// Removes all scripts.
    ScriptFlush = "TANIST-SCRIPT-FLUSH" in Data,
    /// All replicated directives, and the user `default`.
    Settings = "TANIST-SETTINGS:" in Data,
    /// Changes of the other users.
    Users = "TANIST-USERS:" in Data,
    /// The members that operators have removed.
    Removals = "TANIST-REMOVALS:" in Data,
    /// Discards the replies, subscriptions, scripts and settings, before those of a difference.
    Reset = "TANIST-RESET-NOTES" in Data,
    /// A change of the hand-overs of a shard.
    Ledger = "tanist-slots " in Data,
    /// The slots of which a base of commands has all keys.
    Covered = "tanist-covered " in Data,
    /// The first entry after a promotion.
    Marker = "TANIST1:" in Log,
    /// The members of quorum commit.
    Members = "TANIST-MEMBERS:" in Log,
    /// A position up to which the log was committed.
    CommitPoint = "TANIST-COMMITTED:" in Log,
    /// The beginning of a second, for backups.
    Time = "TANIST-TIME:" in Log,
    /// Precedes and follows entries whose times are not known.
    Untimed = "TANIST-UNTIMED" in Log,
    /// The last known process of each member.
    Roster = "TANIST-ROSTER:" in StateFile,
    /// The addresses of the primary's replicas, for a standby.
    Nodes = "TANIST-NODES:" in StateFile,
    /// A generation that begins within an epoch.
    Generation = "TANIST-IDENTITY:" in StateFile,
}

impl Note {
    /// Splits the argument of a `PING` into its note and the body. Returns `None` for any other argument.
    #[must_use]
    pub fn split(argument: &[u8]) -> Option<(Note, &[u8])> {
        Note::ALL.iter().find_map(|note| Some((*note, note.body_of(argument)?)))
    }

    /// Returns the body of an argument, if it is this note.
    #[must_use]
    pub fn body_of(self, argument: &[u8]) -> Option<&[u8]> {
        argument.strip_prefix(self.prefix().as_bytes())
    }

    /// Returns the argument with this body.
    #[must_use]
    pub fn with(self, body: impl AsRef<[u8]>) -> Vec<u8> {
        [self.prefix().as_bytes(), body.as_ref()].concat()
    }

    /// Appends a log entry with this body.
    pub fn put(self, body: impl Display, out: &mut Vec<u8>) {
        encode_command(out, &[b"PING", &self.with(body.to_string())]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_prefix_hides_another() {
        for note in Note::ALL {
            assert_eq!(Note::split(&note.with("body")), Some((*note, &b"body"[..])));
        }
        assert_eq!(Note::split(b"hello"), None);
    }

    #[test]
    fn entry_is_a_ping() {
        let mut entry = Vec::new();
        Note::Time.put(7, &mut entry);
        assert_eq!(entry, b"*2\r\n$4\r\nPING\r\n$13\r\nTANIST-TIME:7\r\n");
    }
}
