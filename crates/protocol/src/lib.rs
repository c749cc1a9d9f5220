//! The messages between sentinels, nodes and tools: each is one type, with its encoding and its parser.
//!
//! The members of a group may run different versions. So a field is never renamed or removed, a new one is optional,
//! and parsers skip unknown fields. The tests contain the bytes of released versions.

#![forbid(unsafe_code)]

/// Defines an enum that is sent as one word per variant.
macro_rules! words {
    ($(#[$meta:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident = $word:literal,)* }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum $name { $(#[doc = concat!("`", $word, "`")] $(#[$doc])* $variant,)* }

        impl $name {
            /// Returns the word that is sent.
            #[must_use]
            pub const fn word(self) -> &'static str {
                match self { $(Self::$variant => $word,)* }
            }

            /// Returns the variant of a word, if it has one.
            #[must_use]
            pub fn parse(word: &str) -> Option<Self> {
                match word { $($word => Some(Self::$variant),)* _ => None }
            }
        }
    };
}

mod address;
mod candidacy;
mod commit_point;
mod hello;
mod identity;
pub mod info;
pub mod map;
mod moved;
mod note;
mod partner;
mod push;
mod removals;
mod reply;
pub mod report;
mod request;
pub mod session;
mod standing;
mod status;
#[cfg(test)]
mod tests;
mod vote;
mod witness;

pub use address::{Address, stays_on_host};
pub use candidacy::{AutoMembers, Candidacy};
pub use commit_point::CommitPoint;
pub use hello::{HELLO_CHANNEL, Hello};
pub use identity::{Generation, GroupMatch, Identity, Seal, SyncRefusal};
pub use moved::{ListenerMove, MoveNotice};
pub use note::{Note, NoteScope};
pub use partner::Partner;
pub use push::{STATE_CHANNEL, StateChange, StatePush};
pub use removals::{MAX_REMOVALS, RemovalKey, RemovalState, Removals, RemovalsRequest, Removed, Suspect};
pub use reply::{Preparation, Promise, Refusal};
pub use request::{
    BadRequest, FenceRequest, FollowRequest, PickPolicy, PrepareRequest, PromoteRequest, Request,
};
pub use standing::{Readiness, Standing};
pub use status::{DiskCondition, LinkState, NodeRole, NodeStatus};
pub use vote::{DownReply, DownRequest, SENTINEL_PREFIX, Vote, connection_name, is_connection_of};
pub use witness::{MAX_WITNESSES, WitnessCall, WitnessFence, WitnessRecord};

/// Maximum number of members of quorum commit.
pub const MAX_MEMBERS: usize = 5;

/// Returns how many of so many nodes are members of quorum commit. The others are spares.
#[must_use]
pub const fn members_among(nodes: usize) -> usize {
    match nodes {
        MAX_MEMBERS.. => MAX_MEMBERS,
        3.. => 3,
        few => few,
    }
}

/// Returns whether a further node would be a spare beside so many members.
#[must_use]
pub const fn is_full_list(members: usize) -> bool {
    members_among(members + 1) <= members
}

/// Maximum pause of a sentinel between two attempts to connect to a node.
pub const MAX_RECONNECT_PAUSE: std::time::Duration = std::time::Duration::from_millis(500);

/// Maximum length in bytes of the name of a group.
pub const MAX_GROUP_NAME: usize = 255;

/// If a sentinel has this user without a password, clients may run its commands without logging in. Any client could log in as
/// that user, so this grants nothing new; it serves libraries that send sentinels no credentials.
pub const ANONYMOUS_USER: &str = "tanist-anonymous";

/// The name of a connection that gives the user `default` the passwords in a node's files. Other nodes have their own files, so
/// those changes are not replicated.
pub const FILE_FOLLOWER: &str = "tanist-password-files";

/// What clients send to a sentinel in order to find the primary and to follow its changes. `PUBLISH` and the votes can move the
/// primary, so they are not among them.
pub const DISCOVERY_COMMANDS: [&str; 23] = [
    "ping",
    "info",
    "role",
    "command",
    "client|setname",
    "client|setinfo",
    "client|getname",
    "client|id",
    "subscribe",
    "psubscribe",
    "unsubscribe",
    "punsubscribe",
    "sentinel|get-master-addr-by-name",
    "sentinel|get-primary-addr-by-name",
    "sentinel|masters",
    "sentinel|primaries",
    "sentinel|master",
    "sentinel|primary",
    "sentinel|replicas",
    "sentinel|slaves",
    "sentinel|sentinels",
    "sentinel|ckquorum",
    "sentinel|myid",
];

/// The beginning of the reply with which a sentinel refuses `SENTINEL REMOVE` without `FORCE`.
pub const NEEDED_WITNESS: &str = "ERR This sentinel is a witness while a data node is away";
