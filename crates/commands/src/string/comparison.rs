//! `DIGEST`, `DELEX`, and the conditions on the current value that it shares with `SET`.

use super::str_of;
use crate::prelude::*;
use std::ops::Range;
use twox_hash::XxHash3_64;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("digest", 2, Family::String, digest, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .since("8.4.0")
        .about(
            "Returns the XXH3 hash of a string, for the conditions IFDEQ and IFDNE.",
            "O(N) for a string of N bytes",
        )
        .args(&[KEY]),
    TableEntry::new("delex", -2, Family::String, delex, &[WRITE, FAST])
        .keys(&[KeySpec::new(KeyAccess::ReadWrite, &["delete", "variable_flags"])
            .depends_on_options(KeyBegin::Index(1), key_of_delex)])
        .since("8.4.0")
        .about(
            "Deletes a key, optionally on a condition on its value.",
            "O(N) to compare a string of N bytes",
        )
        .args(&[
            KEY,
            Arg::one_of("condition", &[Arg::string("ifeq-value").after("IFEQ"), IFNE, IFDEQ, IFDNE])
                .optional(),
        ]),
];

pub(super) const IFNE: Arg = Arg::string("ifne-value").after("IFNE");
pub(super) const IFDEQ: Arg = Arg::string("ifdeq-digest").after("IFDEQ");
pub(super) const IFDNE: Arg = Arg::string("ifdne-digest").after("IFDNE");

/// How the current value is compared with an argument.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Comparison {
    Equal,
    Different,
    EqualDigest,
    DifferentDigest,
}

impl Comparison {
    pub(super) fn of_option(word: &[u8]) -> Option<Comparison> {
        use Comparison::{Different, DifferentDigest, Equal, EqualDigest};
        keyword(
            word,
            [("IFEQ", Equal), ("IFNE", Different), ("IFDEQ", EqualDigest), ("IFDNE", DifferentDigest)],
        )
        .ok()
    }

    /// Whether the condition holds. A missing key differs from every value.
    pub(super) fn holds(self, found: Option<Entry<'_>>, argument: &[u8]) -> Result<bool, Error> {
        let needs_equal = matches!(self, Comparison::Equal | Comparison::EqualDigest);
        let Some(entry) = found else { return Ok(!needs_equal) };
        let mut digits = itoa::Buffer::new();
        let text = str_of(entry)?.as_bytes(&mut digits);
        let is_equal = match self {
            Comparison::Equal | Comparison::Different => text == argument,
            _ if argument.len() != 16 => {
                return Err(Error::fixed("ERR must be exactly 16 hexadecimal characters"));
            }
            _ => digest_of(text).as_bytes().eq_ignore_ascii_case(argument),
        };
        Ok(is_equal == needs_equal)
    }
}

fn digest_of(text: &[u8]) -> String {
    format!("{:016x}", XxHash3_64::oneshot(text))
}

/// `DIGEST key`
fn digest(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.read(args.at(1), ctx.hash(args, 1), |found, reply| {
        match found.map(str_of).transpose()? {
            Some(text) => reply.bulk_str(&digest_of(text.as_bytes(&mut itoa::Buffer::new()))),
            None => reply.null(),
        }
        Ok(())
    })
}

fn key_of_delex(args: Args<'_, '_>) -> (Range<usize>, &'static KeySpec) {
    (1..2, if args.len() > 2 { &KeySpec::DELETE } else { &KeySpec::REMOVE })
}

/// `DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]`
fn delex(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let holds = match args.len() {
        2 => true,
        4 => ctx.read(key, hash, |found, _| match found.map(str_of) {
            None => Ok(false),
            Some(Err(_)) => Err(Error::fixed("ERR Key should be of string type if conditions are specified")),
            Some(Ok(_)) => Comparison::of_option(args.at(2))
                .ok_or(Error::fixed("ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE"))?
                .holds(found, args.at(3)),
        })?,
        _ => return Err(ctx.arity_error()),
    };
    let is_deleted = holds && ctx.remove(key, hash);
    if is_deleted {
        ctx.event(b'g', "del", key);
        ctx.effect(&[b"DEL", key]);
    }
    ctx.reply().int(is_deleted.into());
    Ok(())
}
