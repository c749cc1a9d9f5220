//! Reads and rewrites `redis.conf` and `sentinel.conf`.
//!
//! No I/O: bytes in, values and bytes out. [`mod@file`] parses the syntax that both files share, [`rewrite`]
//! changes a file in place, and [`ServerConfig`] holds the values of `redis.conf`. The directives are listed
//! in `table.rs`, and `defaults.rs` has the defaults that depend on other directives.

#![forbid(unsafe_code)]

pub mod choice;
mod codec;
mod defaults;
mod directive;
pub mod file;
mod foreign;
mod load;
mod modules;
mod repeated_directives;
pub mod rewrite;
mod server;
mod special;
mod table;
pub mod units;

pub use directive::{Directive, Mutability, REPLICATED, Support};
pub use foreign::consequence_of_ignoring;
pub use load::{
    CommandLine, IncludeReader, Included, LoadError, Loaded, MAX_INCLUDE_DEPTH, override_includes, rewritten,
    rewritten_whole, without_effect,
};
pub use modules::Module;
pub use repeated_directives::{Origin, Rename, RepeatedDirectives, UserLine};
pub use server::{CheckedSet, ConfigError, SetError};
pub use special::{
    BufferLimit, BufferLimits, NotifyFlags, PercentOrBytes, PrimaryAddr, SavePoint, ShutdownFlags,
};
pub use table::{SILENT_AFTER_MS, ServerConfig};
