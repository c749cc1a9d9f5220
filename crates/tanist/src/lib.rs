//! The command line of `tanist`, and the entry point of containers.
//!
//! The commands combine the other tools and the shells. It is also a library, since the long-running checkers start
//! their members from their own binary.

#![forbid(unsafe_code)]

mod check;
pub mod cli;
pub mod configuration;
mod container;
mod design;
mod directories;
mod doctor;
mod drill;
mod durability;
mod proxy;
mod requirements;
mod restore;
pub mod roles;
mod serve;
mod set_aside;
mod status;
mod up;
mod watch;
