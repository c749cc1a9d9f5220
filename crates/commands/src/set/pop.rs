//! `SPOP` and `SRANDMEMBER`.

use super::Picks;
use crate::pop::parse_pop_count;
use crate::prelude::*;
use tanist_keyspace::collections::{Set, Value};
use tanist_types::Rng;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("spop", -2, Family::Set, spop, &[WRITE, FAST])
        .keys(&[KeySpec::READ_DELETE])
        .about("Removes and returns random members of a set.", "O(M) for M members in the reply")
        .tips(NONDETERMINISTIC)
        .args(&[KEY, Arg::integer("count").optional().since("3.2.0")])
        .history(&[("3.2.0", "Takes a count.")]),
    TableEntry::new("srandmember", -2, Family::Set, srandmember, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns random members of a set.", "O(M) for M members in the reply")
        .tips(NONDETERMINISTIC)
        .args(&[KEY, Arg::integer("count").optional().since("2.6.0")])
        .history(&[("2.6.0", "Takes a count.")]),
];

/// `SPOP key [count]`
fn spop(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    match args.len() {
        2 => pop_one(ctx, args),
        3 => pop_many(ctx, args),
        _ => Err(Error::SYNTAX),
    }
}

/// A separate generator, because the node's cannot be borrowed while the data is changed.
fn rng(ctx: &mut Ctx<'_>) -> Rng {
    Rng::from_seed(ctx.rng.next_u64())
}

fn owned(member: Value<'_>) -> Vec<u8> {
    let mut bytes = Vec::new();
    member.write_to(&mut bytes);
    bytes
}

fn pop_one(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash, mut rng) = (args.at(1), ctx.hash(args, 1), rng(ctx));
    let edited = ctx.edit(key, hash, Missing::Leave, |set: &mut Set, _| {
        let member = set.random(&mut rng).map(owned).unwrap_or_default();
        set.remove(&member);
        member
    })?;
    let Some(edited) = edited else {
        ctx.reply().null();
        return Ok(());
    };
    let member = &edited.result[..];
    ctx.changed(key);
    ctx.event(b's', "spop", key);
    ctx.effect(&[b"SREM", key, member]);
    ctx.report_emptied(key, edited.emptied);
    ctx.reply().bulk(member);
    Ok(())
}

fn pop_many(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let count = parse_pop_count(args.at(2))?;
    let (key, hash, mut rng) = (args.at(1), ctx.hash(args, 1), rng(ctx));
    let len = ctx.lookup(key, hash).map(typed::<Set>).transpose()?.map_or(0, Set::len);
    if count == 0 || len == 0 {
        ctx.reply().set(0);
        return Ok(());
    }
    if count >= len {
        // As in Redis, popping all members counts as a read.
        ctx.count_hit();
    }
    let edited = ctx.edit(key, hash, Missing::Leave, |set: &mut Set, policy| {
        if count >= set.len() {
            let all = set.iter().map(owned).collect();
            set.clear();
            return all;
        }
        // As in Redis, the smaller part is picked member by member; the resulting encoding depends on it.
        const PICK_FACTOR: usize = 5;
        let left = set.len() - count;
        if count < left.saturating_mul(PICK_FACTOR) {
            return pop_random(set, count, &mut rng);
        }
        let kept = pop_random(set, left, &mut rng);
        let popped = set.iter().map(owned).collect();
        set.rebuild_from(kept.iter().map(Vec::as_slice), policy);
        popped
    })?;
    let Some(edited) = edited else { return Ok(()) };
    ctx.changed_by(key, edited.result.len());
    ctx.event(b's', "spop", key);
    if edited.emptied {
        ctx.event(b'g', "del", key);
        let verb: &[u8] = if ctx.config.lazyfree_lazy_server_del { b"UNLINK" } else { b"DEL" };
        ctx.effect(&[verb, key]);
    } else {
        log_removals(ctx, key, &edited.result);
    }
    let mut reply = ctx.reply();
    reply.set(edited.result.len());
    edited.result.iter().for_each(|member| reply.bulk(member));
    Ok(())
}

/// Removes and returns `count` random members.
fn pop_random(set: &mut Set, count: usize, rng: &mut Rng) -> Vec<Vec<u8>> {
    let mut picked = Vec::new();
    for _ in 0..count {
        let Some(member) = set.random(rng).map(owned) else { break };
        set.remove(&member);
        picked.push(member);
    }
    picked
}

/// Logs the removal of members in commands of limited length.
fn log_removals(ctx: &mut Ctx<'_>, key: &[u8], members: &[Vec<u8>]) {
    const MAX_MEMBERS_PER_COMMAND: usize = 1022;
    for chunk in members.chunks(MAX_MEMBERS_PER_COMMAND) {
        let mut words: Vec<&[u8]> = vec![b"SREM", key];
        words.extend(chunk.iter().map(Vec::as_slice));
        ctx.effect(&words);
    }
}

/// `SRANDMEMBER key [count]`
fn srandmember(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let bound = ctx.reply_bound();
    let picks = match args.len() {
        2 => None,
        3 => Some(Picks::parse(args, 2, bound)?),
        _ => return Err(Error::SYNTAX),
    };
    let mut rng = rng(ctx);
    ctx.view(args, 1, |set: Option<&Set>, reply| match (set, picks) {
        (None, None) => reply.null(),
        (None, Some(_)) => reply.array(0),
        (Some(set), None) => match set.random(&mut rng) {
            Some(member) => reply_element(reply, member),
            None => reply.null(),
        },
        (Some(set), Some(Picks::Repeating(count))) => {
            reply.array(count as usize);
            for _ in 0..count {
                if reply.position() >= bound {
                    break;
                }
                let Some(member) = set.random(&mut rng) else { break };
                reply_element(reply, member);
            }
        }
        (Some(set), Some(Picks::Distinct(count))) => {
            reply.array(count.min(set.len()));
            set.sample(count, &mut rng, &mut |member| reply_element(reply, member));
        }
    })
}
