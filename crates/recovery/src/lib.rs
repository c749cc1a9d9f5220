//! The decisions that can lose data, as pure functions that return their reasons.

#![forbid(unsafe_code)]

mod reason;

pub use reason::Reason;
