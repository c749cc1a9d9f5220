//! tanist-sentinel: failure detection, leader election and failover.
//!
//! This crate does the I/O. [`tanist_sentinel_core`] takes all decisions.

#![deny(unsafe_code)]

mod shell;

pub use shell::{check_config, check_users, main, main_with};
