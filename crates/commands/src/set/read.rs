//! Commands that read a set.

use crate::prelude::*;
use crate::reply_scan;
use tanist_keyspace::collections::Set;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("scard", 2, Family::Set, scard, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .about("Counts the members of a set.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("sismember", -3, Family::Set, sismember, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .prefetch(2)
        .about("Checks whether a set has a member.", "O(1)")
        .args(&[KEY, MEMBER, Arg::flag("XX").since("9.2.0")]),
    TableEntry::new("smismember", -3, Family::Set, smismember, &[READONLY, FAST])
        .keys(&[KeySpec::READ])
        .prefetch(2)
        .since("6.2.0")
        .about("Checks whether a set has each of several members.", "O(N) for N members in the command")
        .args(&[KEY, MEMBER.multiple()]),
    TableEntry::new("smembers", 2, Family::Set, smembers, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Lists every member of a set, in no particular order.", "O(N) for a set of N members")
        .tips(UNORDERED)
        .args(&[KEY]),
    TableEntry::new("sscan", -3, Family::Set, sscan, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("2.8.0")
        .about(
            "Lists a set's members, a page at a time.",
            "O(1) per call with a fixed COUNT; visiting all N members takes O(N)",
        )
        .tips(NONDETERMINISTIC)
        .args(&[KEY, Arg::integer("cursor"), MATCH, COUNT]),
];

/// `SCARD key`
fn scard(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view(args, 1, |set: Option<&Set>, reply| reply.int(set.map_or(0, Set::len) as i64))
}

/// `SISMEMBER key member [XX]`
fn sismember(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let without_key = if ctx.last_option(args, 3, "XX")? { -1 } else { 0 };
    ctx.view(args, 1, |set: Option<&Set>, reply| {
        reply.int(set.map_or(without_key, |set| set.contains(args.at(2)).into()));
    })
}

/// `SMISMEMBER key member [member ...]`
fn smismember(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view(args, 1, |set: Option<&Set>, reply| {
        reply.array(args.len() - 2);
        for member in args.skip(2).iter() {
            reply.int(set.is_some_and(|set| set.contains(member)).into());
        }
    })
}

/// `SMEMBERS key`
fn smembers(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view(args, 1, |set: Option<&Set>, reply| {
        reply.set(set.map_or(0, Set::len));
        if let Some(set) = set {
            set.for_each(&mut |member| reply_element(reply, member));
        }
    })
}

/// `SSCAN key cursor [MATCH pattern] [COUNT count]`
fn sscan(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    reply_scan(ctx, args, false, |set: &Set, scan, reply| {
        let (mut replies, mut digits) = (0, itoa::Buffer::new());
        let next = scan.cursor.advance(scan.count, |position, count| {
            set.scan(position, count, &mut |member| {
                let member = member.as_bytes(&mut digits);
                if scan.matches(member) {
                    reply.bulk(member);
                    replies += 1;
                }
            })
        });
        (replies, next)
    })
}
