//! Clients that find the primary through the sentinels and write to it, and the checker of their writes.

pub mod checker;
pub mod events;
pub mod eviction;
pub mod finder;
pub(crate) mod loss;
pub(crate) mod refusals;
pub mod running;
pub mod slots;
pub mod writers;
