//! The subcommands of `ACL` that change no user. Their `words` begin with the subcommand.

use crate::{Words, lower};
use tanist_acl::{DEFAULT, Denials, Users, random_password};
use tanist_resp::Reply;
use tanist_resp::number::parse_i64;
use tanist_text::quoted;
use tanist_types::{Rng, UnixMs};

const DEFAULT_LOG_ENTRIES: i64 = 10;
const DEFAULT_PASSWORD_BITS: i64 = 256;

/// Replies to `ACL USERS`.
pub fn names(users: &Users, reply: &mut Reply<'_>) {
    reply.array(users.iter().len());
    users.iter().for_each(|user| reply.bulk(&user.name));
}

/// Replies to `ACL LIST`. Passwords are shown as their SHA-256 digests.
pub fn list(users: &Users, reply: &mut Reply<'_>) {
    reply.array(users.iter().len());
    users.iter().for_each(|user| reply.bulk(&user.line()));
}

/// Replies to `ACL GETUSER name`.
pub fn describe(users: &Users, name: &[u8], reply: &mut Reply<'_>) {
    match users.get(name) {
        Some(user) => user.write_to(reply),
        None => reply.null(),
    }
}

/// Checks the names of `ACL DELUSER`.
///
/// # Errors
/// If the default user is among them.
pub fn require_deletable<'a>(mut names: impl Words<'a>) -> Result<(), &'static str> {
    if names.any(|name| name == DEFAULT) { Err("ERR The 'default' user cannot be removed") } else { Ok(()) }
}

/// Replies to `ACL CAT [category]`. `offered` are the categories to list, and `commands` returns those of a category, if it exists.
///
/// # Errors
/// For an unknown category.
pub fn categories<'a, S: AsRef<str>>(
    words: impl Words<'a>,
    offered: impl Iterator<Item = S>,
    commands: impl FnOnce(&str) -> Option<Vec<S>>,
    reply: &mut Reply<'_>,
) -> Result<(), String> {
    let names = match only_argument(words)? {
        Some(name) => {
            commands(&lower(name)).ok_or_else(|| format!("ERR Unknown category '{}'", quoted(name)))?
        }
        None => offered.collect(),
    };
    reply.array(names.len());
    names.iter().for_each(|name| reply.bulk_str(name.as_ref()));
    Ok(())
}

/// Replies to `ACL GENPASS [bits]`.
///
/// # Errors
/// For an invalid number.
pub fn generate_password<'a>(
    words: impl Words<'a>,
    rng: &mut Rng,
    reply: &mut Reply<'_>,
) -> Result<(), String> {
    let bits = only_argument(words)?.map_or(Ok(DEFAULT_PASSWORD_BITS), number)?;
    reply.bulk_str(&random_password(bits, rng)?);
    Ok(())
}

/// Runs `ACL LOG [count | RESET]`.
///
/// # Errors
/// For any other argument.
pub fn log<'a>(
    words: impl Words<'a>,
    denials: &mut Denials,
    now: UnixMs,
    reply: &mut Reply<'_>,
) -> Result<(), String> {
    let argument = only_argument(words)?;
    if argument.is_some_and(|word| word.eq_ignore_ascii_case(b"reset")) {
        denials.entries.clear();
        reply.ok();
    } else {
        let count = argument.map_or(Ok(DEFAULT_LOG_ENTRIES), number)?;
        denials.write_to(reply, usize::try_from(count).unwrap_or(0), now);
    }
    Ok(())
}

fn only_argument<'a>(mut words: impl Words<'a>) -> Result<Option<&'a [u8]>, String> {
    let (subcommand, argument) = (words.next().unwrap_or_default(), words.next());
    if words.next().is_none() {
        return Ok(argument);
    }
    Err(format!(
        "ERR unknown subcommand or wrong number of arguments for '{}'. Try ACL HELP.",
        quoted(subcommand)
    ))
}

fn number(word: &[u8]) -> Result<i64, &'static str> {
    parse_i64(word).ok_or("ERR value is not an integer or out of range")
}
