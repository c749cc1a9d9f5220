//! What running nodes and sentinels of Tanist, Redis or Valkey report, as types. No I/O here.
//!
//! The tools read no field by its name elsewhere. A reply without a field that all servers have is an error, and any other
//! field is an `Option`, so a missing value never counts as 0.

#![forbid(unsafe_code)]

#[macro_use]
mod record;

mod absence;
mod cluster;
mod history;
mod info;
mod listing;
mod map;
mod process;
#[cfg(test)]
mod tests;

pub use absence::{Absence, Cause};
pub use cluster::{ClusterInfo, ClusterState, MoveJob};
pub use history::{History, Position};
pub use info::{Backup, Database, Info, QuorumMember, Replica};
pub use listing::{Listing, Monitored};
pub use map::{Listed, Map, SLOTS};
pub use process::{Process, Program, SentinelInfo};
pub use record::{Fields, Missing};
