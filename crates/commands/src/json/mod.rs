//! The commands for JSON documents, with the replies of Redis 8.8.
//!
//! A write is logged as it was received, as in Redis and Valkey. It changes all its matches or none. Limits apply only to
//! clients, because a replica must repeat whatever its primary has accepted.

mod arrays;
mod get;
mod inspect;
mod matches;
mod remove;
mod scalars;
mod set;

use crate::prelude::*;
use tanist_json::{Budget, Document, MAX_DEPTH, MAX_STORED_DEPTH, Path, PathError, Precision, Value, View};
use tanist_keyspace::Typed;
use tanist_keyspace::collections::Seed;

pub(crate) const FILES: &[&[TableEntry]] =
    &[arrays::COMMANDS, get::COMMANDS, inspect::COMMANDS, remove::COMMANDS, scalars::COMMANDS, set::COMMANDS];

const PATH: Arg = Arg::string("path");
const VALUE: Arg = Arg::string("value");
const PER_MATCH: &str = "O(N) for the N values that the path visits";
const WITH_TEXT: &str = "O(N + B) for the N values that the path visits, and B bytes of JSON";

const WRONG_TYPE: Error = Error::fixed("Existing key has wrong Redis type");
const NO_KEY: Error = Error::fixed("ERR could not perform this operation on a key that doesn't exist");
const NO_PATH: Error = Error::fixed("ERR Path does not exist");
const LONG_REPLY: Error = Error::fixed("ERR the reply would exceed proto-max-bulk-len");

impl From<PathError> for Error {
    fn from(error: PathError) -> Error {
        Error::new(format!("ERR {error}"))
    }
}

/// What a command may do with a document.
#[derive(Clone, Copy)]
struct Limits {
    is_replay: bool,
    /// The maximum length of its text, and of a reply, in bytes.
    max_text: usize,
    seed: Seed,
}

impl Limits {
    fn of(ctx: &Ctx<'_>) -> Limits {
        let max_text = ctx.max_string_len().try_into().unwrap_or(usize::MAX);
        Limits { is_replay: ctx.caller.replays(), max_text, seed: ctx.data.policy().seed }
    }

    /// Returns the budget for all paths of a command, before any document is added.
    fn budget(self) -> Budget {
        if self.is_replay { Budget::UNLIMITED } else { Budget::BASE }
    }

    fn parse(self, text: &[u8], precision: Precision) -> Result<Value, Error> {
        tanist_json::parse(text, precision, self.seed).map_err(|error| Error::new(error.to_string()))
    }

    /// Checks that a document may have this depth.
    fn check_depth(self, depth: usize) -> Outcome {
        let max = if self.is_replay { MAX_STORED_DEPTH } else { MAX_DEPTH };
        if depth > max {
            Err(Error::new(format!("ERR the document would have more than {max} levels")))
        } else {
            Ok(())
        }
    }

    /// Checks that a document may have a text of this length, so that one payload or command can carry it.
    fn check_length(self, length: usize) -> Outcome {
        if length > self.max_text {
            Err(Error::fixed("ERR the document would exceed proto-max-bulk-len"))
        } else {
            Ok(())
        }
    }
}

/// Parses the path at argument `i`. Without one, it is the root in the old dialect.
fn path_at(args: Args<'_, '_>, i: usize) -> Result<Path, Error> {
    Ok(Path::parse(args.get(i).unwrap_or(b"."))?)
}

/// Fails if the command has more than `count` arguments, including its name.
fn at_most(count: usize, ctx: &Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if args.len() > count { Err(ctx.arity_error()) } else { Ok(()) }
}

/// Calls `visit` with the root of the document at the key that is argument `i`, if there is one.
#[inline]
fn read(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    i: usize,
    visit: impl FnOnce(Option<View<'_>>, &mut Reply<'_>) -> Outcome,
) -> Outcome {
    ctx.read(args.at(i), ctx.hash(args, i), |found, reply| {
        let document = found.map(|entry| Document::of(entry.value()).ok_or(WRONG_TYPE)).transpose()?;
        visit(document.map(Document::root), reply)
    })
}

/// Returns the document at `key`, for a command that is about to change it.
fn lookup<'c>(ctx: &'c mut Ctx<'_>, key: &[u8], hash: KeyHash) -> Result<Option<&'c Document>, Error> {
    ctx.lookup_for_change(key, hash).map_err(|_| WRONG_TYPE)
}

/// Reports a change, with the event of the running command.
fn report(ctx: &mut Ctx<'_>, key: &[u8]) {
    ctx.changed(key);
    ctx.event(b'd', if ctx.command.name == "json.forget" { "json.del" } else { ctx.command.name }, key);
}
