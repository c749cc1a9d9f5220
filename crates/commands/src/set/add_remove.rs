//! `SADD`, `SREM`, `SMOVE`.

use crate::prelude::*;
use tanist_keyspace::collections::Set;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("sadd", -3, Family::Set, sadd, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::INSERT])
        .prefetch(2)
        .about("Adds members to a set.", "O(1) per member")
        .args(&[KEY, MEMBER.multiple()])
        .history(&[("2.4.0", "Takes several members.")]),
    TableEntry::new("srem", -3, Family::Set, srem, &[WRITE, FAST])
        .keys(&[KeySpec::DELETE])
        .prefetch(2)
        .about("Removes members from a set.", "O(N) for N members in the command")
        .args(&[KEY, MEMBER.multiple()])
        .history(&[("2.4.0", "Takes several members.")]),
    TableEntry::new("smove", 4, Family::Set, smove, &[WRITE, FAST])
        .keys(&[KeySpec::READ_DELETE, KeySpec::INSERT.at(2)])
        .prefetch(3)
        .about("Removes a member from a set and adds it to a second one, atomically.", "O(1)")
        .args(&[Arg::key("source", 0), Arg::key("destination", 1), MEMBER]),
];

/// `SADD key member [member ...]`
fn sadd(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let count = args.len() - 2;
    let edited = ctx.edit(key, hash, Missing::Create, |set: &mut Set, policy| {
        set.maybe_convert(args.at(2), count, policy);
        (2..args.len()).filter(|&i| set.insert(args.at(i), policy)).count()
    })?;
    let added = edited.map_or(0, |edited| edited.result);
    if added > 0 {
        ctx.changed_by(key, added);
        ctx.event(b's', "sadd", key);
    }
    ctx.reply().int(added as i64);
    Ok(())
}

/// `SREM key member [member ...]`
fn srem(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx.edit(key, hash, Missing::Leave, |set: &mut Set, _| {
        (2..args.len()).filter(|&i| set.remove(args.at(i))).count()
    })?;
    let (removed, emptied) = edited.map_or((0, false), |edited| (edited.result, edited.emptied));
    if removed > 0 {
        ctx.changed_by(key, removed);
        ctx.event(b's', "srem", key);
        ctx.report_emptied(key, emptied);
    }
    ctx.reply().int(removed as i64);
    Ok(())
}

/// `SMOVE source destination member`
fn smove(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (from, to, member) = (args.at(1), args.at(2), args.at(3));
    let (from_hash, to_hash) = (ctx.hash(args, 1), ctx.hash(args, 2));
    let is_member = ctx.lookup(from, from_hash).map(typed::<Set>).transpose()?;
    let Some(is_member) = is_member.map(|set| set.contains(member)) else {
        ctx.reply().int(0);
        return Ok(());
    };
    ctx.lookup(to, to_hash).map(typed::<Set>).transpose()?;
    if is_member && from != to {
        let removed = ctx.edit(from, from_hash, Missing::Leave, |set: &mut Set, _| set.remove(member))?;
        ctx.changed(from);
        ctx.event(b's', "srem", from);
        ctx.report_emptied(from, removed.is_some_and(|edited| edited.emptied));
        // The source is changed first, so that the events of a new destination key follow the removal.
        let added = ctx.edit(to, to_hash, Missing::Create, |set: &mut Set, policy| {
            set.maybe_convert(member, 1, policy);
            set.insert(member, policy)
        })?;
        if added.is_some_and(|edited| edited.result) {
            ctx.changed(to);
            ctx.event(b's', "sadd", to);
        }
    }
    ctx.reply().int(is_member.into());
    Ok(())
}
