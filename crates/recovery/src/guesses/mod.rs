//! What is inferred about Redis, Valkey and older files, which have no epochs, group ids or generations.
//!
//! A guess never admits a node that a sealed group id excludes.

mod classic;
mod epochs;
mod history;
mod member_lists;
pub(crate) mod node;
mod replication_ids;

pub use classic::{ClassicGroup, ClassicNode, FailedPrimary};
pub(crate) use epochs::was_left_by_redis;
pub use epochs::{SKIPPED_EPOCHS, suggests_restore};
pub use history::History;
pub use member_lists::has_missed_end_of_quorum;
pub(crate) use member_lists::is_superseded_by;
pub(crate) use replication_ids::exceeds_by_ids;
