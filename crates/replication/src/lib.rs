//! Replication core: log, `PSYNC`, acknowledgements, elections, and the role after a restart.
//!
//! - [`Backlog`] is the log, [`Lineage`] lists the replication ids that it consists of.
//! - [`Replicas`] is the primary's side: one [`ReplicaLink`] per replica, each with a cursor into the log.
//! - [`PrimaryLink`] is the replica's side, from the connection attempt to the stream.
//! - [`Reader`] confirms the reads of a replica.
//! - [`Rule`] is a condition on acknowledged positions, such as that of `WAIT`.
//! - [`Members`] are the nodes that count for quorum commit; the [`Roster`] has their last known processes.
//! - [`RoleSearch`] finds the role of a restarted node.
//! - [`ElectionState`] holds promises, accepted epochs and the right to vote; [`encode_state`] encodes its persistent
//!   part.
//!
//! The core handles bytes and positions, not commands. It has no clock, randomness or I/O of its own. Its invariants
//! are in `docs/internals/invariants.md`.

#![forbid(unsafe_code)]

mod backlog;
mod blocks;
mod creation;
mod election;
mod lease;
mod lineage;
mod observer;
mod own_snapshots;
mod pace;
mod partners;
mod peers;
mod persistent;
mod primary_link;
mod reads;
mod replica_info;
mod replica_link;
mod replicas;
mod reserve;
mod resync;
mod roster;
mod search;
mod standby;
mod state_file;
mod sync_times;
mod tail;
mod transfer;
mod wait_rule;
mod wire;

pub use backlog::{Backlog, BacklogConfig, Checkpoint};
pub use blocks::BLOCK;
pub use creation::Creation;
pub use election::{
    AckFloor, Address, AttachKind, Consistency, DurableRole, ElectionState, FenceAnswer, FenceGrant, Granted,
    Promise, Refusal, RequestId, Restoration, RestoreSource, Role, Standing, UnloggedChanges,
};
pub use lease::Leases;
pub use lineage::{BadLineage, Lineage, LogEnd, MAX_SEGMENTS, Relation, Segment};
pub use observer::{HeldSlots, Observer, Timestamp};
pub use own_snapshots::OwnSnapshots;
pub use pace::Need;
pub use partners::Partners;
pub use peers::{KnownSentinel, Peers};
pub use persistent::{
    Contacts, FileRecord, GroupSetting, LogRecord, Overridden, PersistId, PersistentState, ProcessRecord,
    RemovalRecord, RestoreRecord, Service, Setup, VoteRecord,
};
pub use primary_link::{Handshake, Incoming, LinkAction, LinkFault, PrimaryLink};
pub use reads::{ReadNotice, ReadNumber, ReadRequest, Reader, put_expired};
pub use replica_info::{
    BadReplconf, Dialect, Replconf, ReplicaInfo, SnapshotFilter, SnapshotNeeds, TanistId,
};
pub use replica_link::{Fault, LinkId, LinkPhase, ReplicaLink};
pub use replicas::{ReplicaAction, ReplicaLine, Replicas, ReplicasConfig, WaitingLimit};
pub use reserve::{Reserve, Resync, ResyncMemory, ResyncStage, ResyncVerdict};
pub use resync::{FullSyncReason, Served, SyncDecision, SyncRequest};
pub use roster::{LastKnown, Roster};
pub use search::{PeerIx, RoleSearch};
pub use standby::{NodeList, StandbyRecord};
pub use state_file::{StateFileError, decode_state, encode_state};
pub use sync_times::{SyncMeter, SyncTimes};
pub use tail::{MAX_TAIL_KEY, Tail};
pub use tanist_protocol::{CommitPoint, Identity, Seal};
pub use tanist_recovery::members::{BadMembers, Member, Members, Reached, Sizing};
pub use transfer::Spill;
pub use wait_rule::{Acked, Count, Local, Rule, enough_replicas, good_replicas};
pub use wire::{
    Ack, AckRequest, BUSY_NOTICE, FEATURES, Marker, PrimaryState, PsyncReply, PsyncRequest, Sender,
    parse_psync, parse_psync_reply, put_ack, put_continue, put_full_sync, put_psync,
};
