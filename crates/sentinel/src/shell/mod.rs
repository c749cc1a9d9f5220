//! The shell: sockets, files, name lookups, scripts and signals. It decides nothing: events become
//! [`Input`](tanist_sentinel_core::Input)s of the core, and it executes the core's [`Output`](tanist_sentinel_core::Output)s.

mod check;
mod disk;
mod event_loop;
mod links;
mod metrics;
mod scripts;
mod sessions;
mod start;
mod usage;
mod users;

pub use check::{check_config, check_users};
pub use start::{main, main_with};
