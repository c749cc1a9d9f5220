//! The version and the commit of this build.
//!
//! Each commit rebuilds the crates that depend on this one, so only the programs do.

#![forbid(unsafe_code)]

/// The first eight digits of the commit, or `unknown`.
pub const COMMIT: &str = env!("BUILT_COMMIT");

/// The version with its commit, such as `0.2.0 (1a2b3c4d)`.
pub const FULL: &str = concat!(env!("CARGO_PKG_VERSION"), " (", env!("BUILT_COMMIT"), ")");
