//! tanist-sentinel: failure detection, leader election and failover.
//!
//! [`core`] is a pure state machine that takes all decisions; `shell` does the I/O. Without the feature
//! `shell` only the core is built, without tokio.

#![deny(unsafe_code)]

pub mod core;
#[cfg(feature = "shell")]
#[allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "the shell does the I/O")]
mod shell;

#[cfg(feature = "shell")]
pub use shell::{check_config, check_users, main};
