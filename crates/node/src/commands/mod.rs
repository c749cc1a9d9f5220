//! The commands that need the whole node. Each file begins with the table entries of its handlers; `all` collects them.

mod acl;
pub(crate) mod all;
mod client;
mod cluster;
mod command_info;
mod config;
mod config_changes;
pub(crate) mod connection;
mod database;
mod debug;
mod docs;
mod himport;
mod hot_keys;
mod info;
mod latency;
mod memory;
mod migrate;
mod monitor;
mod persistence;
mod prelude;
mod pubsub;
pub(crate) mod replication;
mod script;
mod server;
mod shutdown;
mod slowlog;
mod transactions;

use crate::context::Ctx;
use crate::error::Outcome;

/// Replies to `HELP` with pairs of syntax and description.
pub(crate) fn reply_help(ctx: &mut Ctx<'_>, container: &str, subcommands: &[(&str, &str)]) -> Outcome {
    tanist_commands::reply_help(ctx.reply(), container, subcommands)
}
