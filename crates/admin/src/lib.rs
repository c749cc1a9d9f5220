//! Works with a running group: the RESP client, the view of a group through its sentinels, and the operators' commands.
//!
//! Nothing here starts a member or reads its data files.

#![forbid(unsafe_code)]

pub mod account;
pub mod announcement;
pub mod client;
pub mod cluster;
pub mod diagnosis;
pub mod duration;
pub mod environment;
mod exclusions;
pub mod failover;
pub mod founding;
pub mod health;
pub mod host;
mod identity;
pub mod join;
pub mod leave;
pub mod local_node;
pub mod observe;
pub mod output;
pub mod proxy;
pub mod remote;
pub mod reshard;
pub mod sentinels;
mod set_aside;
pub mod signals;
pub mod step_down;
mod successors;
pub mod suggest;
pub mod switchover;
pub mod target;
