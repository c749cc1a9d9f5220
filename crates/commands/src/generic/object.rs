//! `OBJECT`: shows how values are stored and used. Does not count as an access.

use crate::prelude::*;
use crate::reply_help;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("object", Family::Generic, "Inspects how values are stored.").since("2.2.3"),
    TableEntry::new("object|encoding", 3, Family::Generic, object_encoding, &[READONLY])
        .keys(&[KeySpec::INSPECT.at(2)])
        .since("2.2.3")
        .about("Returns the encoding of a value.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[KEY]),
    TableEntry::new("object|freq", 3, Family::Generic, object_freq, &[READONLY])
        .keys(&[KeySpec::INSPECT.at(2)])
        .since("4.0.0")
        .about("Returns the logarithmic access counter of a key.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[KEY]),
    TableEntry::help("object|help", Family::Generic, object_help).since("6.2.0"),
    TableEntry::new("object|idletime", 3, Family::Generic, object_idletime, &[READONLY])
        .keys(&[KeySpec::INSPECT.at(2)])
        .since("2.2.3")
        .about("Returns the seconds since the last access to a key.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[KEY]),
    TableEntry::new("object|refcount", 3, Family::Generic, object_refcount, &[READONLY])
        .keys(&[KeySpec::INSPECT.at(2)])
        .since("2.2.3")
        .about("Counts the references to a value.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[KEY]),
];

/// Replies with `answer` for the entry of the key argument, or null if the key does not exist.
fn inspect(ctx: &mut Ctx<'_>, args: Args<'_, '_>, answer: impl FnOnce(Entry<'_>, &mut Reply<'_>)) -> Outcome {
    let (key, hash) = (args.at(2), ctx.hash(args, 2));
    ctx.inspect(key, hash, |found, reply| match found {
        Some(entry) => answer(entry, reply),
        None => reply.null(),
    });
    Ok(())
}

/// `OBJECT ENCODING key`
fn object_encoding(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    inspect(ctx, args, |entry, reply| reply.bulk_str(entry.encoding().name()))
}

/// `OBJECT REFCOUNT key`: values are never shared.
fn object_refcount(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    inspect(ctx, args, |_, reply| reply.int(1))
}

/// `OBJECT FREQ key`
fn object_freq(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let usage = ctx.usage;
    if !usage.is_lfu() {
        return not_tracked(
            ctx,
            args,
            "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when \
             switching between policies at runtime LRU and LFU data will take some time to adjust.",
        );
    }
    inspect(ctx, args, |entry, reply| reply.int(usage.frequency(entry).into()))
}

/// `OBJECT IDLETIME key`
fn object_idletime(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if ctx.usage.is_lfu() {
        return not_tracked(
            ctx,
            args,
            "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when switching \
             between policies at runtime LRU and LFU data will take some time to adjust.",
        );
    }
    let usage = ctx.usage;
    inspect(ctx, args, |entry, reply| reply.int(usage.idle_secs(entry).into()))
}

/// Replies that the policy does not record this value: null if the key does not exist, else the error `why`.
fn not_tracked(ctx: &mut Ctx<'_>, args: Args<'_, '_>, why: &'static str) -> Outcome {
    let (key, hash) = (args.at(2), ctx.hash(args, 2));
    ctx.inspect(key, hash, |found, reply| match found {
        Some(_) => Err(Error::fixed(why)),
        None => {
            reply.null();
            Ok(())
        }
    })
}

/// `OBJECT HELP`
fn object_help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx.reply(),
        "OBJECT",
        &[
            ("ENCODING <key>", "Return the encoding of the value at <key>."),
            ("FREQ <key>", "Return the logarithmic access counter of <key>."),
            ("IDLETIME <key>", "Return the approximate seconds since the last access to <key>."),
            ("REFCOUNT <key>", "Return the reference count of the value at <key>."),
        ],
    )
}
