//! The decisions that can lose data, as pure functions that return their reasons.

#![forbid(unsafe_code)]

mod choose;
pub mod copy;
pub mod forks;
pub mod guesses;
mod reason;
pub mod start;
pub mod trust;

pub use choose::{
    Awaited, Cause, Choice, Elapsed, Guarantee, Health, Merit, Node, Obstacle, Policy, Replies, Reply,
    Witnesses, choose,
};
pub use copy::may_copy;
pub use reason::Reason;
pub use start::start;
