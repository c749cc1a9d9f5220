//! Types that all cores share: one for each kind of number.
//!
//! Nothing here does I/O, reads a clock or draws random numbers; callers pass times and seeds.

#![forbid(unsafe_code)]

mod epoch;
mod id;
mod incarnation;
mod position;
mod rng;
mod slot;
mod slot_set;
mod time;

pub use epoch::{ConfigEpoch, Epoch, EpochOverflow};
pub use id::{BadId, BootCount, GroupId, Id, NodeId, ReplId, RunId, ShardId, WitnessId};
pub use incarnation::Incarnation;
pub use position::{ByteLen, DbIndex, LogEnd, LogPos, Relation};
pub use rng::Rng;
pub use slot::HashSlot;
pub use slot_set::{SlotRange, SlotSet};
pub use time::{Mono, Now, UnixMs};

/// The rule of the protocol without which the simulator runs (see `tanist-sabotage`). No other program sets it.
#[cfg(debug_assertions)]
pub static REMOVED_RULE: std::sync::OnceLock<String> = std::sync::OnceLock::new();
