//! The `tanist` command: starts and stops local clusters, shows their status, and runs failover drills.
//!
//! It is also a library, since the long-running checkers use `cluster`, `client` and `drill` too.

#![forbid(unsafe_code)]

pub mod check;
pub mod cli;
pub mod client;
pub mod cluster;
mod container;
pub mod drill;
pub mod durability;
pub mod health;
pub mod join;
pub mod links;
mod output;
pub mod proxy;
pub mod remote;
pub mod restore;
pub mod roles;
pub mod serve;
pub mod signals;
pub mod status;
pub mod step_down;
pub mod suggest;
mod switchover;
pub mod topology;
pub mod up;
pub mod watch;
