//! The commands for logins, users, clients and subscriptions, which nodes and sentinels share.
//!
//! The functions parse the words after a command's name, and write its reply. Each program keeps its own sessions, because a
//! node's have databases, transactions and replication. An error is the text of the reply, as in Valkey 9.1.

#![forbid(unsafe_code)]

pub mod client;
mod filter;
mod flags;
pub mod login;
pub mod subscriber;
pub mod users;

pub use filter::{ClientKind, Described, Filters};
pub use flags::Flags;

/// The reply to arguments that fit no form of a command.
pub const SYNTAX: &str = "ERR syntax error";

/// The arguments of a command.
pub trait Words<'a>: Iterator<Item = &'a [u8]> {}

impl<'a, I: Iterator<Item = &'a [u8]>> Words<'a> for I {}

fn lossy(word: &[u8]) -> String {
    String::from_utf8_lossy(word).into_owned()
}

fn lower(word: &[u8]) -> String {
    lossy(word).to_ascii_lowercase()
}
