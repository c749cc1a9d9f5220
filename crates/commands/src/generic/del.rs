//! `DEL` and `UNLINK`.

use super::SUM_OF_SHARDS;
use crate::prelude::*;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("del", -2, Family::Generic, del, &[WRITE])
        .keys(&[KeySpec::REMOVE.until(-1)])
        .about("Deletes keys.", "O(N) for N keys; the background thread frees large values")
        .tips(SUM_OF_SHARDS)
        .args(&[KEY.multiple()]),
    TableEntry::new("unlink", -2, Family::Generic, unlink, &[WRITE, FAST])
        .keys(&[KeySpec::REMOVE.until(-1)])
        .since("4.0.0")
        .about(
            "Deletes keys and frees their memory in the background.",
            "O(1) per key; the background thread frees large values",
        )
        .tips(SUM_OF_SHARDS)
        .args(&[KEY.multiple()]),
];

/// `DEL key [key ...]`
fn del(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut removed = 0;
    ctx.each_key(args, 1..args.len(), |ctx, i, hash| {
        let key = args.at(i);
        if ctx.remove(key, hash) {
            ctx.event(b'g', "del", key);
            removed += 1;
        }
    });
    ctx.reply().int(removed);
    Ok(())
}

/// `UNLINK key [key ...]`: the same as `DEL`, which also frees large values in the background.
fn unlink(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    del(ctx, args)
}
