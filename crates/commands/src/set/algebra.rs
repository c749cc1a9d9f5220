//! Intersection, union and difference of sets.

use crate::context::live;
use crate::pop::parse_key_count;
use crate::prelude::*;
use tanist_keyspace::EncodingPolicy;
use tanist_keyspace::collections::{Set, SetForm, Value};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("sinter", -2, Family::Set, sinter, &[READONLY])
        .keys(&[KeySpec::READ.until(-1)])
        .about(
            "Returns the intersection of sets.",
            "O(S * K) for K sets, the smallest of which has S members",
        )
        .tips(UNORDERED)
        .args(&[KEY.multiple()]),
    TableEntry::new("sunion", -2, Family::Set, sunion, &[READONLY])
        .keys(&[KeySpec::READ.until(-1)])
        .about("Returns the union of sets.", "O(T) for T members in all sets together")
        .tips(UNORDERED)
        .args(&[KEY.multiple()]),
    TableEntry::new("sdiff", -2, Family::Set, sdiff, &[READONLY])
        .keys(&[KeySpec::READ.until(-1)])
        .about("Returns the difference of sets.", "O(F * K) for K sets, the first of which has F members")
        .tips(UNORDERED)
        .args(&[KEY.multiple()]),
    TableEntry::new("sinterstore", -3, Family::Set, sinterstore, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE, KeySpec::READ.at(2).until(-1)])
        .about("Stores the intersection of sets.", "O(S * K) for K sets, the smallest of which has S members")
        .args(&[Arg::key("destination", 0), Arg::key("key", 1).multiple()]),
    TableEntry::new("sunionstore", -3, Family::Set, sunionstore, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE, KeySpec::READ.at(2).until(-1)])
        .about("Stores the union of sets.", "O(T) for T members in all sets together")
        .args(&[Arg::key("destination", 0), Arg::key("key", 1).multiple()]),
    TableEntry::new("sdiffstore", -3, Family::Set, sdiffstore, &[WRITE, DENYOOM])
        .keys(&[KeySpec::OVERWRITE, KeySpec::READ.at(2).until(-1)])
        .about("Stores the difference of sets.", "O(F * K) for K sets, the first of which has F members")
        .args(&[Arg::key("destination", 0), Arg::key("key", 1).multiple()]),
    TableEntry::new("sintercard", -3, Family::Set, sintercard, &[READONLY, MOVABLE_KEYS])
        .keys(&[KeySpec::READ.counted()])
        .since("7.0.0")
        .about(
            "Counts the members of the intersection of sets.",
            "O(S * K) for K sets, the smallest of which has S members",
        )
        .args(&[NUMKEYS, KEY.multiple(), MAX_COUNT]),
    TableEntry::new("sunioncard", -3, Family::Set, sunioncard, &[READONLY, MOVABLE_KEYS])
        .keys(&[KeySpec::READ.counted()])
        .since("8.10.0")
        .about("Counts the members of the union of sets.", "O(T) for T members in all sets together")
        .args(&[NUMKEYS, KEY.multiple(), Arg::flag("APPROX"), MAX_COUNT]),
    TableEntry::new("sdiffcard", -3, Family::Set, sdiffcard, &[READONLY, MOVABLE_KEYS])
        .keys(&[KeySpec::READ.counted()])
        .since("8.10.0")
        .about(
            "Counts the members of the difference of sets.",
            "O(F * K) for K sets, the first of which has F members",
        )
        .args(&[NUMKEYS, KEY.multiple(), MAX_COUNT]),
];

const MAX_COUNT: Arg = Arg::integer("limit").option("LIMIT");

/// Argument indexes of the keys.
type KeyRange = std::ops::Range<usize>;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Operation {
    Inter,
    Union,
    Diff,
}

/// `SINTER key [key ...]`
fn sinter(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_result(ctx, args, Operation::Inter)
}

/// `SUNION key [key ...]`
fn sunion(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_result(ctx, args, Operation::Union)
}

/// `SDIFF key [key ...]`
fn sdiff(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_result(ctx, args, Operation::Diff)
}

/// `SINTERSTORE destination key [key ...]`
fn sinterstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    store(ctx, args, Operation::Inter, "sinterstore")
}

/// `SUNIONSTORE destination key [key ...]`
fn sunionstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    store(ctx, args, Operation::Union, "sunionstore")
}

/// `SDIFFSTORE destination key [key ...]`
fn sdiffstore(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    store(ctx, args, Operation::Diff, "sdiffstore")
}

/// Counts the access to the sets and deletes expired ones.
///
/// # Errors
/// If a key has another type.
fn touch(ctx: &mut Ctx<'_>, args: Args<'_, '_>, keys: KeyRange) -> Outcome {
    for i in keys {
        ctx.view(args, i, |_: Option<&Set>, _| ())?;
    }
    Ok(())
}

/// Returns the sets; `None` for missing keys.
fn sets<'c>(ctx: &'c Ctx<'_>, args: Args<'_, '_>, keys: KeyRange) -> Vec<Option<&'c Set>> {
    let (db, now) = (ctx.db(), ctx.expiry_now());
    let set = |i: usize| match live(db.find(args.at(i), ctx.hash(args, i)), now)?.value() {
        ValueRef::Set(set) => Some(set),
        _ => None,
    };
    keys.map(set).collect()
}

fn reply_result(ctx: &mut Ctx<'_>, args: Args<'_, '_>, operation: Operation) -> Outcome {
    let keys = 1..args.len();
    touch(ctx, args, keys.clone())?;
    let mut out = std::mem::take(ctx.out);
    let sets = sets(ctx, args, keys);
    let mut reply = Reply::new(&mut out, ctx.caller.proto);
    let (mark, mut count) = (reply.deferred(), 0);
    let mut write_member = |member: Value<'_>| {
        reply_element(&mut reply, member);
        count += 1;
    };
    match operation {
        Operation::Inter => intersection(&sets).for_each(&mut write_member),
        Operation::Diff => difference(&sets).for_each(&mut write_member),
        Operation::Union => match sets[..] {
            // Only a table has no order that the reply would show.
            [Some(one), Some(other)]
                if matches!(one.form(), SetForm::Table) && one.len() > ctx.data.policy().intset_entries =>
            {
                one.iter().chain(difference(&[Some(other), Some(one)])).for_each(&mut write_member);
            }
            _ => union(&sets, ctx.data.policy()).for_each(&mut write_member),
        },
    }
    reply.finish_set(mark, count);
    *ctx.out = out;
    Ok(())
}

/// The sets sorted by size, smallest first; empty if one is missing.
fn by_size<'s>(sets: &[Option<&'s Set>]) -> Vec<&'s Set> {
    let mut all: Vec<&Set> = sets.iter().copied().collect::<Option<_>>().unwrap_or_default();
    all.sort_by_key(|set| set.len());
    all
}

fn intersection<'s>(sets: &[Option<&'s Set>]) -> impl Iterator<Item = Value<'s>> + use<'s> {
    let mut others = by_size(sets).into_iter();
    let first = others.next();
    let others: Vec<&Set> =
        others.filter(|other| first.is_some_and(|set| !std::ptr::eq(set, *other))).collect();
    first
        .into_iter()
        .flat_map(Set::iter)
        .filter(move |member| others.iter().all(|other| other.contains_value(*member)))
}

/// Members of the first set that are in none of the others.
fn difference<'s>(sets: &[Option<&'s Set>]) -> impl Iterator<Item = Value<'s>> + use<'s> {
    let (first, others) = sets.split_first().map_or((None, &[][..]), |(first, others)| (*first, others));
    let mut others: Vec<&Set> = others.iter().copied().flatten().collect();
    let includes_first = first.is_some_and(|first| others.iter().any(|other| std::ptr::eq(first, *other)));
    // Larger sets are more likely to contain a member.
    others.sort_by_key(|set| std::cmp::Reverse(set.len()));
    first
        .filter(|_| !includes_first)
        .into_iter()
        .flat_map(Set::iter)
        .filter(move |member| !others.iter().any(|other| other.contains_value(*member)))
}

fn union(sets: &[Option<&Set>], policy: &EncodingPolicy) -> Set {
    let existing = || sets.iter().copied().flatten();
    let (mut union, mut digits) = (Set::ints(), itoa::Buffer::new());
    if let [Some(one), Some(other)] = sets
        && one.len().max(other.len()) > policy.set.entries.max(policy.intset_entries)
    {
        return collect(
            union,
            one.iter().chain(other.iter().filter(|member| !one.contains_value(*member))),
            policy,
        );
    }
    // The result has no fewer members than the largest set.
    union.reserve(existing().map(Set::len).max().unwrap_or(0), policy);
    for member in existing().flat_map(Set::iter) {
        union.insert(member.as_bytes(&mut digits), policy);
    }
    union
}

/// Adds different members to an empty set.
fn collect<'s>(mut set: Set, members: impl Iterator<Item = Value<'s>>, policy: &EncodingPolicy) -> Set {
    let (members, mut digits) = (Vec::from_iter(members), itoa::Buffer::new());
    set.reserve(members.len(), policy);
    for member in members {
        set.insert(member.as_bytes(&mut digits), policy);
    }
    set
}

/// Builds the set to store, with the encoding that Valkey would choose.
fn build_result(sets: &[Option<&Set>], operation: Operation, policy: &EncodingPolicy) -> Set {
    match operation {
        Operation::Union => union(sets, policy),
        Operation::Inter => {
            let empty = by_size(sets).first().map_or_else(Set::ints, |first| first.empty_like());
            let mut set = collect(empty, intersection(sets), policy);
            set.shrink_to_ints(policy);
            set
        }
        Operation::Diff if prefers_removal(sets) => {
            let mut set =
                collect(Set::ints(), sets.iter().copied().flatten().take(1).flat_map(Set::iter), policy);
            for other in sets[1..].iter().copied().flatten() {
                other.for_each(&mut |member| _ = set.remove(member.as_bytes(&mut itoa::Buffer::new())));
            }
            set
        }
        Operation::Diff => collect(Set::ints(), difference(sets), policy),
    }
}

/// Chooses the algorithm for a difference: copy the first set and remove the members of the others, or look
/// up each member in the others. The first costs the total size of all sets, the second half the size of the
/// first set times the number of sets.
fn prefers_removal(sets: &[Option<&Set>]) -> bool {
    let Some(Some(first)) = sets.first() else { return false };
    let existing = || sets.iter().copied().flatten();
    let includes_first = existing().skip(1).any(|other| std::ptr::eq(*first, other));
    !includes_first && first.len() * existing().count() / 2 > existing().map(Set::len).sum()
}

fn store(ctx: &mut Ctx<'_>, args: Args<'_, '_>, operation: Operation, event: &str) -> Outcome {
    let keys = 2..args.len();
    touch(ctx, args, keys.clone())?;
    let set = build_result(&sets(ctx, args, keys), operation, ctx.data.policy());
    let (key, hash, len) = (args.at(1), ctx.hash(args, 1), set.len());
    if len > 0 {
        ctx.expire_if_due(key, hash);
        ctx.replace(key, |ctx| ctx.db_mut().set_object(key, hash, set, Expiry::Clear));
        ctx.changed(key);
        ctx.event(b's', event, key);
    } else if ctx.remove(key, hash) {
        ctx.event(b'g', "del", key);
    }
    ctx.reply().int(len as i64);
    Ok(())
}

/// `SINTERCARD numkeys key [key ...] [LIMIT limit]`
fn sintercard(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_count(ctx, args, Operation::Inter)
}

/// `SUNIONCARD numkeys key [key ...] [APPROX] [LIMIT limit]`. The count is always exact.
fn sunioncard(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_count(ctx, args, Operation::Union)
}

/// `SDIFFCARD numkeys key [key ...] [LIMIT limit]`
fn sdiffcard(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_count(ctx, args, Operation::Diff)
}

/// Counts the members of a union, up to `limit`. Only those that the largest set lacks are collected.
fn count_union(sets: &[Option<&Set>], limit: usize, policy: &EncodingPolicy) -> usize {
    let existing = || sets.iter().copied().flatten();
    let Some(largest) = existing().max_by_key(|set| set.len()) else { return 0 };
    let (mut others, mut digits) = (Set::ints(), itoa::Buffer::new());
    for member in existing().filter(|set| !std::ptr::eq(*set, largest)).flat_map(Set::iter) {
        if largest.len() + others.len() >= limit {
            break;
        }
        if !largest.contains_value(member) {
            others.insert(member.as_bytes(&mut digits), policy);
        }
    }
    limit.min(largest.len() + others.len())
}

fn reply_count(ctx: &mut Ctx<'_>, args: Args<'_, '_>, operation: Operation) -> Outcome {
    let keys = parse_key_count(args.at(1))?;
    if keys > args.len() - 2 {
        return Err(Error::fixed("ERR Number of keys can't be greater than number of args"));
    }
    let keys = 2..keys + 2;
    let limit = limit(args, keys.end, operation)?;
    touch(ctx, args, keys.clone())?;
    let sets = sets(ctx, args, keys);
    let count = match operation {
        Operation::Inter => intersection(&sets).take(limit).count(),
        Operation::Diff => difference(&sets).take(limit).count(),
        Operation::Union => count_union(&sets, limit, ctx.data.policy()),
    };
    ctx.reply().int(count as i64);
    Ok(())
}

/// Parses the `LIMIT` option from argument `i`; zero means no limit.
fn limit(args: Args<'_, '_>, mut i: usize, operation: Operation) -> Result<usize, Error> {
    let mut limit = usize::MAX;
    while let Some(word) = args.get(i) {
        if operation == Operation::Union && word.eq_ignore_ascii_case(b"APPROX") {
            i += 1;
            continue;
        }
        let value = args.get(i + 1).filter(|_| word.eq_ignore_ascii_case(b"LIMIT")).ok_or(Error::SYNTAX)?;
        limit = match parse_size(value) {
            None => return Err(Error::fixed("ERR LIMIT can't be negative")),
            Some(0) => usize::MAX,
            Some(n) => n,
        };
        i += 2;
    }
    Ok(limit)
}
