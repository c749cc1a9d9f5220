//! `BITOP`.

use crate::prelude::*;
use crate::string::str_of;
use tanist_keyspace::StrValue;

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("bitop", -4, Family::Bitmap, bitop, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE.at(2), KeySpec::READ.at(3).until(-1)])
        .since("2.6.0")
        .about("Combines strings bit by bit and stores the result.", "O(N)")
        .args(&[
            Arg::one_of(
                "operation",
                &[Arg::word("AND"), Arg::word("OR"), Arg::word("XOR"), Arg::word("NOT")],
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
}

/// `BITOP <AND | OR | XOR | NOT> destkey key [key ...]`
fn bitop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let word = args.at(1);
    let operation = match word {
        _ if word.eq_ignore_ascii_case(b"AND") => Operation::And,
        _ if word.eq_ignore_ascii_case(b"OR") => Operation::Or,
        _ if word.eq_ignore_ascii_case(b"XOR") => Operation::Xor,
        _ if word.eq_ignore_ascii_case(b"NOT") => Operation::Not,
        _ => return Err(Error::SYNTAX),
    };
    if operation == Operation::Not && args.len() != 4 {
        return Err(Error::fixed("ERR BITOP NOT must be called with a single source key."));
    }
    let mut result: Vec<u8> = Vec::new();
    for at in 3..args.len() {
        let hash = ctx.hash(args, at);
        ctx.read(args.at(at), hash, |found, _| {
            let mut digits = itoa::Buffer::new();
            let text = found.map(str_of).transpose()?;
            let text = text.map_or(&[][..], |text| text.as_bytes(&mut digits));
            if at == 3 {
                result.extend_from_slice(text);
            } else {
                combine(operation, &mut result, text);
            }
            Ok::<(), Error>(())
        })?;
    }
    if operation == Operation::Not {
        result.iter_mut().for_each(|byte| *byte = !*byte);
    }
    let (key, hash) = (args.at(2), ctx.hash(args, 2));
    if !result.is_empty() {
        ctx.expire_if_due(key, hash);
        ctx.db_mut().set(key, hash, StrValue::Raw(&result), Expiry::Clear);
        ctx.changed(key);
        ctx.event(b'$', "set", key);
    } else if ctx.remove(key, hash) {
        ctx.event(b'g', "del", key);
    }
    ctx.reply().int(result.len() as i64);
    Ok(())
}

/// Combines `result` with another string; the shorter one is padded with zeros.
fn combine(operation: Operation, result: &mut Vec<u8>, text: &[u8]) {
    if result.len() < text.len() {
        result.resize(text.len(), 0);
    }
    let (both, beyond) = result.split_at_mut(text.len());
    for (byte, other) in both.iter_mut().zip(text) {
        match operation {
            Operation::And => *byte &= other,
            Operation::Or => *byte |= other,
            Operation::Xor => *byte ^= other,
            Operation::Not => {}
        }
    }
    if operation == Operation::And {
        beyond.fill(0);
    }
}
