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
use tanist_commands::{parse_int, quoted};

/// Appends `bytes` quoted and escaped, as `MONITOR` shows arguments.
pub(crate) fn quote_into(out: &mut Vec<u8>, bytes: &[u8]) {
    out.push(b'"');
    for &b in bytes {
        match b {
            b'\\' | b'"' => out.extend_from_slice(&[b'\\', b]),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            b'\t' => out.extend_from_slice(b"\\t"),
            0x07 => out.extend_from_slice(b"\\a"),
            0x08 => out.extend_from_slice(b"\\b"),
            0x20..=0x7e => out.push(b),
            _ => out.extend_from_slice(format!("\\x{b:02x}").as_bytes()),
        }
    }
    out.push(b'"');
}

/// Replies to `HELP` with pairs of syntax and description.
pub(crate) fn reply_help(ctx: &mut Ctx<'_>, container: &str, subcommands: &[(&str, &str)]) -> Outcome {
    tanist_commands::reply_help(ctx.reply(), container, subcommands)
}
