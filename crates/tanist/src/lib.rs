//! The `tanist` command: starts and stops local groups, shows their status, and runs failover drills.
//!
//! It is also a library, since the long-running checkers use `cluster`, `client` and `drill` too.

#![forbid(unsafe_code)]

mod account;
pub mod check;
pub mod cli;
pub mod client;
pub mod cluster;
mod container;
mod diagnosis;
pub mod drill;
pub mod durability;
pub mod failover;
pub mod health;
mod host;
pub mod join;
pub mod leave;
pub mod links;
mod local_node;
mod output;
pub mod proxy;
pub mod remote;
pub mod restore;
pub mod roles;
mod sentinels;
pub mod serve;
pub mod signals;
pub mod status;
pub mod step_down;
pub mod suggest;
mod switchover;
pub mod topology;
pub mod up;
pub mod watch;
