//! Real processes, for `tanist up`, the drills and all tests.
//!
//! [`process`] starts programs, [`Server`] is a single node or sentinel, and [`group`] builds a whole group, whose
//! [`links`] can be cut. [`clients`] write to a group and check which writes it has kept; a [`drill`] adds a fault.
//! The programs under test are only started: this crate does not depend on them.

pub mod certificates;
pub mod clients;
mod directory;
pub mod disk;
pub mod drill;
pub mod group;
pub mod links;
pub mod ports;
pub mod process;
mod server;
mod wait;
mod workers;

use std::time::{SystemTime, UNIX_EPOCH};

pub use directory::Directory;
pub use server::Server;
pub use wait::{TIMEOUT, wait_until, within};
pub use workers::{Stop, Workers};

/// Returns a number that differs between drills on this host, from the time and the process id.
pub fn unique() -> u32 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    (now.as_nanos() as u32) ^ std::process::id().rotate_left(20)
}
