//! The map of a cluster, and the protocol by which its nodes agree on it.
//!
//! Each node is the only author of one [`Record`], which has its addresses and the slots that its shard claims. Nodes pass records
//! on, and keep the newest one of each author. Every node derives the owners of the slots from the records by the same
//! rule, so equal records give equal maps.
//!
//! [`Cluster`] is a core: it gets the time and the bytes of connections, and returns [`Action`]s.
//!
//! A shard is a replication group. Its nodes and up to three witnesses each run a sentinel for it, which elect its primary.
//!
//! Modules from the bottom up: `claims`, `shard`, `record`, `map`, `witnesses`, `nodes_file`, `votes_file`, `message`,
//! `proof`, `health`, `outdated`, `bus` (connections), `cluster` (the state, its changes by other nodes, and the sentinels), `admin`
//! (changes by the operator), `moves` (slots that move to another shard with their keys), `describe` (replies).

#![forbid(unsafe_code)]

mod admin;
mod bus;
mod claims;
mod cluster;
mod describe;
mod health;
mod map;
mod message;
mod moves;
mod nodes_file;
mod outdated;
mod proof;
mod record;
mod settings;
mod shard;
mod votes_file;
mod witnesses;

pub use admin::{Refusal, Reset};
pub use bus::{Action, Ends, Level, LinkId, Service};
pub use cluster::{Cluster, Mates, Member, Place, Primary, Route, SaveId};
pub use describe::{EndpointKind, Viewer};
pub use message::Audience;
pub use moves::{
    Coverage, Direction, Job, JobId, JobState, LedgerChange, Mismatch, Progress, Snapshots, Store, Work,
    gained_slots,
};
pub use nodes_file::{FileError, MAX_FILE_SIZE, confirms_own_shard, count_nodes};
pub use record::{Address, Record};
pub use settings::{Settings, Trust};
pub use shard::{Ticket, group_name, shard_of_group};
pub use tanist_sentinel_core::Urgency;
pub use tanist_types::SlotRange;
