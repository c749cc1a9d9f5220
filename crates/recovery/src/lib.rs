//! The decisions that can lose data, as pure functions that return their reasons.

#![forbid(unsafe_code)]

mod choose;
pub mod forks;
pub mod guesses;
mod reason;
pub mod trust;

pub use choose::{
    Awaited, Cause, Choice, Elapsed, Guarantee, Health, Merit, Node, Obstacle, Policy, Replies, Reply,
    Witnesses, choose,
};
pub use reason::Reason;
