//! Commands that read a hash.

use super::fields::{reply_all, reply_value};
use super::{FIELD, PER_FIELD};
use crate::prelude::*;
use crate::reply_scan;
use crate::set::Picks;
use tanist_keyspace::collections::{Hash, Pair};
use tanist_types::Rng;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("hget", 3, Family::Hash, hget, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .prefetch(2)
        .about("Returns the value of a field.", "O(1)")
        .args(&[KEY, FIELD]),
    TableEntry::new("hmget", -3, Family::Hash, hmget, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .prefetch(2)
        .about("Returns the values of several fields.", PER_FIELD)
        .args(&[KEY, FIELD.multiple()]),
    TableEntry::new("hexists", 3, Family::Hash, hexists, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .prefetch(2)
        .about("Checks whether a field exists.", "O(1)")
        .args(&[KEY, FIELD]),
    TableEntry::new("hstrlen", 3, Family::Hash, hstrlen, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .prefetch(2)
        .since("3.2.0")
        .about("Returns the number of bytes in a field's value.", "O(1)")
        .args(&[KEY, FIELD]),
    TableEntry::new("hlen", 2, Family::Hash, hlen, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .about("Counts the fields of a hash.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("hgetall", 2, Family::Hash, hgetall, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Lists a hash's fields, each with its value.", "O(N) for a hash of N fields")
        .tips(UNORDERED)
        .args(&[KEY]),
    TableEntry::new("hkeys", 2, Family::Hash, hkeys, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Lists the names of a hash's fields.", "O(N) for a hash of N fields")
        .tips(UNORDERED)
        .args(&[KEY]),
    TableEntry::new("hvals", 2, Family::Hash, hvals, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Lists a hash's values without their fields.", "O(N) for a hash of N fields")
        .tips(UNORDERED)
        .args(&[KEY]),
    TableEntry::new("hrandfield", -2, Family::Hash, hrandfield, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("6.2.0")
        .about("Returns random fields of a hash.", "O(N) for N fields in the reply")
        .tips(NONDETERMINISTIC)
        .args(&[KEY, Arg::block("options", &[Arg::integer("count"), Arg::flag("WITHVALUES")]).optional()]),
    TableEntry::new("hscan", -3, Family::Hash, hscan, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("2.8.0")
        .about(
            "Lists a hash's fields, a page at a time.",
            "O(1) per call with a fixed COUNT; visiting all N fields takes O(N)",
        )
        .tips(NONDETERMINISTIC)
        .args(&[KEY, Arg::integer("cursor"), MATCH, COUNT, Arg::flag("NOVALUES")]),
];

/// `HGET key field`
fn hget(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.expiry_now();
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        reply_value(reply, hash.and_then(|hash| hash.get(args.at(2), now)));
    })
}

/// `HMGET key field [field ...]`
fn hmget(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.expiry_now();
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        reply.array(args.len() - 2);
        for field in args.skip(2).iter() {
            reply_value(reply, hash.and_then(|hash| hash.get(field, now)));
        }
    })
}

/// `HEXISTS key field`
fn hexists(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.expiry_now();
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        reply.int(hash.is_some_and(|hash| hash.get(args.at(2), now).is_some()).into());
    })
}

/// `HSTRLEN key field`
fn hstrlen(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.expiry_now();
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        let pair = hash.and_then(|hash| hash.get(args.at(2), now));
        reply.int(pair.map_or(0, |pair| pair.value.len()) as i64);
    })
}

/// `HLEN key`. Expired fields count until they are deleted.
fn hlen(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        reply.int(hash.map_or(0, Hash::len) as i64);
    })
}

/// `HGETALL key`
fn hgetall(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.expiry_now();
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        reply_all(reply, hash, now, Reply::map, Reply::finish_map, |reply, pair| {
            reply_element(reply, pair.field);
            reply_element(reply, pair.value);
        });
    })
}

/// `HKEYS key`
fn hkeys(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.expiry_now();
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        reply_all(reply, hash, now, Reply::array, Reply::finish_array, |reply, pair| {
            reply_element(reply, pair.field);
        });
    })
}

/// `HVALS key`
fn hvals(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = ctx.expiry_now();
    ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        reply_all(reply, hash, now, Reply::array, Reply::finish_array, |reply, pair| {
            reply_element(reply, pair.value);
        });
    })
}

/// `HRANDFIELD key [count [WITHVALUES]]`
fn hrandfield(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let bound = ctx.reply_bound();
    let picks = if args.len() > 2 { Some(Picks::parse(args, 2, bound)?) } else { None };
    let values = args.get(3).is_some();
    if args.len() > 4 || args.get(3).is_some_and(|word| !word.eq_ignore_ascii_case(b"WITHVALUES")) {
        return Err(Error::SYNTAX);
    }
    if values {
        Picks::check_pairs(args, 2)?;
    }
    let now = ctx.expiry_now();
    let mut rng = Rng::from_seed(ctx.rng.next_u64());
    let lacks_fields = ctx.view(args, 1, |hash: Option<&Hash>, reply| {
        let Some(picks) = picks else {
            let picked = hash.and_then(|hash| hash.random(now, &mut rng));
            match picked {
                Some(pair) => reply_element(reply, pair.field),
                None => reply.null(),
            }
            return picked.is_none();
        };
        let nested = values && reply.proto() == Proto::Resp3;
        let (mark, mut count) = (reply.deferred(), 0);
        let write_pair = |reply: &mut Reply<'_>, pair: Pair<'_>| {
            if nested {
                reply.array(2);
            }
            reply_element(reply, pair.field);
            if values {
                reply_element(reply, pair.value);
            }
        };
        match (hash, picks) {
            (None, _) => {}
            (Some(hash), Picks::Distinct(max)) => {
                count = hash.sample(max, now, &mut rng, &mut |pair| write_pair(reply, pair));
            }
            (Some(hash), Picks::Repeating(count_wanted)) => {
                while (count as u64) < count_wanted
                    && reply.position() < bound
                    && let Some(pair) = hash.random(now, &mut rng)
                {
                    write_pair(reply, pair);
                    count += 1;
                }
            }
        }
        reply.finish_array(mark, if values && !nested { 2 * count } else { count });
        match picks {
            Picks::Distinct(max) => count < max,
            Picks::Repeating(_) => count == 0,
        }
    })?;
    if lacks_fields {
        ctx.remove_all_hidden_fields(args.at(1));
    }
    Ok(())
}

/// `HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES]`
fn hscan(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (now, removes_hidden) = (ctx.expiry_now(), ctx.removes_hidden());
    let mut hidden = Vec::new();
    reply_scan(ctx, args, true, |hash: &Hash, scan, reply| {
        let (mut replies, mut digits) = (0, itoa::Buffer::new());
        let next = scan.cursor.advance(scan.count, |position, count| {
            hash.scan(position, count, &mut |pair| {
                let field = pair.field.as_bytes(&mut digits);
                if !pair.is_live(now) {
                    hidden.extend(removes_hidden.then(|| field.to_vec()));
                } else if scan.matches(field) {
                    reply.bulk(field);
                    replies += 1;
                    if !scan.no_values {
                        reply_element(reply, pair.value);
                        replies += 1;
                    }
                }
            })
        });
        (replies, next)
    })?;
    ctx.remove_hidden_fields(args.at(1), hidden.iter().map(Vec::as_slice));
    Ok(())
}
