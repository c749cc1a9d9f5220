//! The commands that read and change data, and the types that describe all commands.
//!
//! A handler gets a [`Ctx`]: the data, the reply, the effects and the time. It cannot access sessions, roles or files;
//! commands that need those are in `tanist-node`.
//!
//! - `generic`, `string`, `list`, ...: one directory per family. Each file begins with the table entries of its handlers.
//! - [`entry`]: builds table entries; [`command`]: what they describe; [`keys`]: finds the keys among the arguments.
//! - `context`: what a handler can access; [`blocking`]: timeouts and waits; [`usage`]: access times and frequencies.
//! - `prelude`: the names that files with handlers share; `lifetime`, `pop`: arguments that several families have.
//! - [`optional`]: effects that older replicas skip; [`conditions`]: those of `EXEC`.
//! - [`values`]: encodes values for `DUMP`, snapshots and digests.

#![forbid(unsafe_code)]

pub mod blocking;
pub mod command;
pub mod conditions;
mod context;
pub mod entry;
pub mod error;
pub mod expiry;
pub mod foreign;
pub mod keys;
pub mod optional;
pub mod usage;
pub mod values;

mod bitmap;
mod bloom;
mod element_scan;
mod generic;
mod geo;
mod hash;
mod hyperloglog;
mod json;
mod lifetime;
mod list;
mod pop;
mod prelude;
mod scan_cursor;
mod set;
mod sorted_set;
mod stream;
mod string;

pub use context::{Caller, Changes, Ctx, Environment, KeyStats};
pub use generic::keys::{KeyFilter, scan_options};
pub use hash::replace_hash;
pub use scan_cursor::slot_of_cursor;
pub use sorted_set::parse_double;
pub use tanist_text::quoted;

use element_scan::reply_scan;
pub(crate) use error::{Error, Outcome};
use tanist_keyspace::collections::Value;
use tanist_resp::{Args, Reply};

/// Runs a data command whose name, arity and preconditions have been checked.
pub type Handler = fn(&mut Ctx<'_>, Args<'_, '_>) -> Outcome;

/// The table entry of a data command.
pub type TableEntry = entry::EntryOf<Handler>;

/// The table entries of all data commands, by family and by file.
pub static FAMILIES: [&[&[TableEntry]]; 12] = [
    generic::FILES,
    string::FILES,
    bitmap::FILES,
    &[hyperloglog::COMMANDS],
    list::FILES,
    sorted_set::FILES,
    geo::FILES,
    set::FILES,
    hash::FILES,
    stream::FILES,
    json::FILES,
    bloom::FILES,
];

/// Parses a decimal integer like Redis: no spaces, plus sign or leading zeros.
///
/// # Errors
/// If the text is no such integer, or needs more than 64 bits.
#[inline]
pub fn parse_int(text: &[u8]) -> Result<i64, Error> {
    tanist_resp::number::parse_i64(text).ok_or(Error::NOT_AN_INTEGER)
}

/// Returns the value that belongs to a keyword, in any case.
///
/// # Errors
/// A syntax error if the word is none of them.
#[inline]
pub fn keyword<T, const N: usize>(word: &[u8], values: [(&str, T); N]) -> Result<T, Error> {
    let found = values.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name.as_bytes()));
    found.map(|(_, value)| value).ok_or(Error::SYNTAX)
}

/// Parses an integer that is not negative.
pub(crate) fn parse_size(text: &[u8]) -> Option<usize> {
    usize::try_from(parse_int(text).ok()?).ok()
}

/// Replies with an element of a collection.
#[inline]
pub(crate) fn reply_element(reply: &mut Reply<'_>, element: Value<'_>) {
    match element {
        Value::Int(n) => reply.bulk_int(n),
        Value::Str(bytes) => reply.bulk(bytes),
    }
}

/// Replies to `HELP` with pairs of syntax and description.
pub fn reply_help(mut reply: Reply<'_>, container: &str, subcommands: &[(&str, &str)]) -> Outcome {
    reply.array(subcommands.len() * 2 + 3);
    reply.simple(&format!("{container} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"));
    for (form, about) in subcommands {
        reply.simple(form);
        reply.simple(&format!("    {about}"));
    }
    reply.simple("HELP");
    reply.simple("    List the subcommands.");
    Ok(())
}
