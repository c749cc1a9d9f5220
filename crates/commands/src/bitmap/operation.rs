//! `BITOP`.

use crate::prelude::*;
use crate::string::str_of;
use tanist_keyspace::collections::vectors::vectorised;

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("bitop", -4, Family::Bitmap, bitop, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE.at(2), KeySpec::READ.at(3).until(-1)])
        .since("2.6.0")
        .about("Combines strings bit by bit and stores the result.", "O(N)")
        .args(&[
            Arg::one_of(
                "operation",
                &[
                    Arg::word("AND"),
                    Arg::word("OR"),
                    Arg::word("XOR"),
                    Arg::word("NOT"),
                    Arg::word("DIFF").since("8.2.0"),
                    Arg::word("DIFF1").since("8.2.0"),
                    Arg::word("ANDOR").since("8.2.0"),
                    Arg::word("ONE").since("8.2.0"),
                ],
            ),
            Arg::key("destkey", 0),
            Arg::key("key", 1).multiple(),
        ])];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    And,
    Or,
    Xor,
    Not,
    /// The bits of the first string that no other one has.
    Diff,
    /// The bits of the other strings that the first one lacks.
    Diff1,
    /// The bits of the first string that another one has.
    AndOr,
    /// The bits that exactly one string has.
    One,
}

/// `BITOP <AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey key [key ...]`
fn bitop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    use Operation::{And, AndOr, Diff, Diff1, Not, One, Or, Xor};
    let names = [
        ("AND", And),
        ("OR", Or),
        ("XOR", Xor),
        ("NOT", Not),
        ("DIFF", Diff),
        ("DIFF1", Diff1),
        ("ANDOR", AndOr),
        ("ONE", One),
    ];
    let operation = keyword(args.at(1), names)?;
    if operation == Not && args.len() != 4 {
        return Err(Error::fixed("ERR BITOP NOT must be called with a single source key."));
    } else if matches!(operation, Diff | Diff1 | AndOr) && args.len() < 5 {
        let name = String::from_utf8_lossy(args.at(1)).to_ascii_uppercase();
        return Err(Error::new(format!("ERR BITOP {name} must be called with at least two source keys.")));
    }
    // `others` has the bits of the strings after the first one, and for `ONE` those that more than one string has.
    let (mut result, mut others) = (Vec::new(), Vec::new());
    for at in 3..args.len() {
        let hash = ctx.hash(args, at);
        ctx.read(args.at(at), hash, |found, _| {
            let mut digits = itoa::Buffer::new();
            let text = found.map(str_of).transpose()?;
            let text = text.map_or(&[][..], |text| text.as_bytes(&mut digits));
            match operation {
                Not => result.extend(text.iter().map(|byte| !byte)),
                _ if at == 3 => result.extend_from_slice(text),
                And => combine(&mut result, text, |a, b| a & b),
                Or => combine(&mut result, text, |a, b| a | b),
                Xor => combine(&mut result, text, |a, b| a ^ b),
                Diff | Diff1 | AndOr => combine(&mut others, text, |a, b| a | b),
                One => {
                    others.resize(result.len(), 0);
                    others
                        .iter_mut()
                        .zip(result.iter().zip(text))
                        .for_each(|(repeated, (a, b))| *repeated |= a & b);
                    combine(&mut result, text, |a, b| a | b);
                }
            }
            Ok::<(), Error>(())
        })?;
    }
    match operation {
        And | Or | Xor | Not => {}
        Diff | One => combine(&mut result, &others, |a, b| a & !b),
        Diff1 => combine(&mut result, &others, |a, b| !a & b),
        AndOr => combine(&mut result, &others, |a, b| a & b),
    }
    let (key, hash, len) = (args.at(2), ctx.hash(args, 2), result.len());
    // Older replicas do not have these.
    let logged = matches!(operation, Diff | Diff1 | AndOr | One).then(|| result.clone());
    if len > 0 {
        ctx.expire_if_due(key, hash);
        ctx.replace(key, |ctx| ctx.db_mut().set_owned(key, hash, result, Expiry::Clear));
        ctx.changed(key);
        ctx.event(b'$', "set", key);
    } else if ctx.remove(key, hash) {
        ctx.event(b'g', "del", key);
    }
    if let Some(result) = logged.filter(|_| ctx.changes.count > 0) {
        if result.is_empty() { ctx.effect(&[b"DEL", key]) } else { ctx.effect(&[b"SET", key, &result]) }
    }
    ctx.reply().int(len as i64);
    Ok(())
}

/// Combines `result` with another string; the shorter one is padded with zeros.
fn combine(result: &mut Vec<u8>, text: &[u8], operation: impl Fn(u8, u8) -> u8) {
    if result.len() < text.len() {
        result.resize(text.len(), 0);
    }
    let (both, beyond) = result.split_at_mut(text.len());
    vectorised(
        #[inline(always)]
        || {
            for (byte, other) in both.iter_mut().zip(text) {
                *byte = operation(*byte, *other);
            }
        },
    );
    beyond.iter_mut().for_each(|byte| *byte = operation(*byte, 0));
}
