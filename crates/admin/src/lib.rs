//! Works with a running group: the RESP client, the view of a group through its sentinels, and the operators' commands.
//!
//! Data flows one way. `target` connects, `observe` reads all members into one deployment, and `tanist-advice` judges that. The
//! commands plan and apply their changes, and `output` shows the result. Nothing here starts a member or reads its data files.

#![forbid(unsafe_code)]

pub mod account;
pub mod announcement;
pub mod client;
pub mod cluster;
pub mod duration;
pub mod environment;
mod exclusions;
pub mod failover;
pub mod founding;
pub mod health;
pub mod host;
pub mod join;
pub mod leave;
pub mod local_node;
pub mod observe;
pub mod output;
pub mod proxy;

pub mod reshard;
mod sentinel_file;
pub mod sentinels;
pub mod signals;
pub mod step_down;
pub mod suggest;
pub mod switchover;
pub mod target;
