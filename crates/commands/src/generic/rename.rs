//! `RENAME`, `RENAMENX`, `MOVE`, `COPY`.

use crate::prelude::*;
use tanist_types::DbIndex;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("rename", 3, Family::Generic, rename, &[WRITE])
        .keys(&[KeySpec::READ_DELETE, KeySpec::OVERWRITE.at(2)])
        .about("Renames a key; an existing key with the new name is replaced.", "O(1)")
        .args(&[KEY, Arg::key("newkey", 1)]),
    TableEntry::new("renamenx", 3, Family::Generic, renamenx, &[WRITE, FAST])
        .keys(&[KeySpec::READ_DELETE, KeySpec::CREATE.at(2)])
        .about("Renames a key unless the new name exists.", "O(1)")
        .args(&[KEY, Arg::key("newkey", 1)])
        .history(&[("3.2.0", "No error if both names are equal.")]),
    TableEntry::new("move", -3, Family::Generic, move_key, &[WRITE, FAST])
        .keys(&[KeySpec::READ_UPDATE])
        .about("Transfers a key with its expiry time to a different database.", "O(1)")
        .args(&[KEY, Arg::integer("db"), Arg::flag("REPLACE").since("9.2.0")]),
    TableEntry::new("copy", -3, Family::Generic, copy, &[WRITE, DENYOOM])
        .keys(&[KeySpec::READ, KeySpec::OVERWRITE.at(2)])
        .since("6.2.0")
        .about(
            "Stores a copy of a value under another key.",
            "O(B) for a value of B bytes; a large sorted set of N members adds up to O(N log N)",
        )
        .args(&[
            Arg::key("source", 0),
            Arg::key("destination", 1),
            Arg::integer("destination-db").option("DB"),
            Arg::flag("REPLACE"),
        ]),
];

/// `RENAME key newkey`
fn rename(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (from, from_hash) = source(ctx, args)?;
    if from != args.at(2) {
        let (to, to_hash) = (args.at(2), ctx.hash(args, 2));
        // An expired key at the new name is deleted and logged first.
        ctx.expire_if_due(to, to_hash);
        rename_key(ctx, (from, from_hash), (to, to_hash));
    }
    ctx.reply().ok();
    Ok(())
}

/// `RENAMENX key newkey`
fn renamenx(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (from, from_hash) = source(ctx, args)?;
    let (to, to_hash) = (args.at(2), ctx.hash(args, 2));
    let free = from != to && !ctx.exists(to, to_hash);
    if free {
        rename_key(ctx, (from, from_hash), (to, to_hash));
    }
    ctx.reply().int(free.into());
    Ok(())
}

/// Returns the source key, or an error if it does not exist.
fn source<'b>(ctx: &mut Ctx<'_>, args: Args<'_, 'b>) -> Result<(&'b [u8], KeyHash), Error> {
    let hash = ctx.hash(args, 1);
    if ctx.lookup(args.at(1), hash).is_none() {
        return Err(Error::NO_SUCH_KEY);
    }
    Ok((args.at(1), hash))
}

fn rename_key(ctx: &mut Ctx<'_>, from: (&[u8], KeyHash), to: (&[u8], KeyHash)) {
    let old = ctx.replaced(ctx.db_index(), to.0);
    ctx.db_mut().rename(from.0, from.1, to.0, to.1);
    // Counts as one change, although two keys are affected.
    ctx.notify_change(ctx.db_index(), from.0);
    ctx.changed(to.0);
    ctx.event(b'g', "rename_from", from.0);
    ctx.event(b'g', "rename_to", to.0);
    ctx.report_replaced(ctx.db_index(), to.0, old);
}

/// Parses a database index.
fn database(ctx: &Ctx<'_>, text: &[u8]) -> Result<DbIndex, Error> {
    let index = u16::try_from(parse_int(text)?).ok().filter(|i| *i < ctx.data.databases());
    index.map(DbIndex).ok_or(Error::DB_OUT_OF_RANGE)
}

/// Whether `key` exists in another database and has not expired.
fn exists_in(ctx: &mut Ctx<'_>, db: DbIndex, key: &[u8], hash: KeyHash) -> bool {
    let selected = std::mem::replace(&mut ctx.caller.db, db);
    let exists = ctx.exists(key, hash);
    ctx.caller.db = selected;
    exists
}

/// `MOVE key db [REPLACE]`
fn move_key(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let replaces = ctx.last_option(args, 3, "REPLACE")?;
    let (from, to) = (ctx.db_index(), database(ctx, args.at(2))?);
    if from == to {
        return Err(Error::SAME_OBJECT);
    }
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let moves = ctx.lookup(key, hash).is_some() && (!exists_in(ctx, to, key, hash) || replaces);
    if moves {
        let old = ctx.replaced(to, key);
        // Few replicas have the option.
        if replaces {
            if ctx.data.db_mut(to).remove(key, hash) {
                ctx.env.add_effect(to, &[b"UNLINK", key]);
            }
            ctx.effect(&[b"MOVE", key, args.at(2)]);
        }
        ctx.data.move_key(key, hash, from, to);
        ctx.notify_change(from, key);
        ctx.changed_in(to, key);
        ctx.event_in(from, b'g', "move_from", key);
        ctx.event_in(to, b'g', "move_to", key);
        ctx.report_replaced(to, key, old);
    }
    ctx.reply().int(moves.into());
    Ok(())
}

/// `COPY source destination [DB destination-db] [REPLACE]`
fn copy(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (to_db, replace) = copy_options(ctx, args)?;
    let (from, to) = (args.at(1), args.at(2));
    if to_db == ctx.db_index() && from == to {
        return Err(Error::SAME_OBJECT);
    }
    let (from_hash, to_hash) = (ctx.hash(args, 1), ctx.hash(args, 2));
    let exists = ctx.read(from, from_hash, |found, _| found.is_some());
    let copies = exists && (!exists_in(ctx, to_db, to, to_hash) || replace);
    if copies {
        let (from_db, old) = (ctx.db_index(), ctx.replaced(to_db, to));
        ctx.data.copy_key((from_db, from, from_hash), (to_db, to, to_hash));
        ctx.changed_in(to_db, to);
        ctx.event_in(to_db, b'g', "copy_to", to);
        ctx.report_replaced(to_db, to, old);
    }
    ctx.reply().int(copies.into());
    Ok(())
}

fn copy_options(ctx: &Ctx<'_>, args: Args<'_, '_>) -> Result<(DbIndex, bool), Error> {
    let (mut db, mut replace) = (ctx.db_index(), false);
    let mut i = 3;
    while let Some(word) = args.get(i) {
        if word.eq_ignore_ascii_case(b"REPLACE") {
            replace = true;
        } else if word.eq_ignore_ascii_case(b"DB") && i + 1 < args.len() {
            i += 1;
            db = database(ctx, args.at(i))?;
        } else {
            return Err(Error::SYNTAX);
        }
        i += 1;
    }
    Ok((db, replace))
}
