//! The reports of members for operators: the state of a group, of quorum commit, and the records of failovers.

mod failover;
mod quorum;
mod sentinel;
mod status;

pub use failover::{FailoverInfo, PastFailover, Step};
pub use quorum::{QuorumMember, QuorumStatus};
pub use sentinel::{Failovers, GroupMetrics};
pub use status::{GroupStatus, MoveStatus, NodeStatus, SentinelStatus, Status};
