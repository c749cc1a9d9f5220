//! `EXISTS`, `TOUCH`, `TYPE`, `KEYS`, `SCAN`, `RANDOMKEY`.

use super::SUM_OF_SHARDS;
use crate::prelude::*;
use crate::scan_cursor::{ScanCursor, scan_served};
use crate::values::type_name;
use tanist_keyspace::Cursor;
use tanist_text::glob;
use tanist_types::HashSlot;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("exists", -2, Family::Generic, exists, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT.until(-1)])
        .about("Counts which of the keys exist.", "O(N) for N keys")
        .tips(SUM_OF_SHARDS)
        .args(&[KEY.multiple()])
        .history(&[("3.0.3", "Takes several keys.")]),
    TableEntry::new("touch", -2, Family::Generic, touch, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT.until(-1)])
        .since("3.2.1")
        .about("Updates the access time of keys and counts those that exist.", "O(N) for N keys")
        .tips(SUM_OF_SHARDS)
        .args(&[KEY.multiple()]),
    TableEntry::new("type", 2, Family::Generic, type_of, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .about("Returns the type of a value.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("keys", 2, Family::Generic, keys, &[READONLY])
        .about(
            "Lists the keys that match a pattern.",
            "O(N) comparisons with the pattern in a database of N keys",
        )
        .acl(&["keyspace", "dangerous"])
        .tips(&["request_policy:all_shards", "nondeterministic_output_order"])
        .args(&[Arg::new("pattern", "pattern")]),
    TableEntry::new("scan", -2, Family::Generic, scan, &[READONLY])
        .since("2.8.0")
        .about(
            "Lists the keys of the database, a page at a time.",
            "O(1) per call with a fixed COUNT; visiting all N keys takes O(N)",
        )
        .tips(&["nondeterministic_output", "request_policy:special", "response_policy:special"])
        .args(&[Arg::integer("cursor"), MATCH, COUNT, Arg::string("type").option("TYPE").since("6.0.0")])
        .history(&[("6.0.0", "Takes `TYPE`.")]),
    TableEntry::new("randomkey", 1, Family::Generic, randomkey, &[READONLY])
        .about("Returns a random key.", "O(1)")
        .tips(&["request_policy:all_shards", "response_policy:special", "nondeterministic_output"]),
];

/// `EXISTS key [key ...]`; a repeated key counts each time.
fn exists(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut count = 0;
    ctx.each_key(args, 1..args.len(), |ctx, i, hash| {
        count += i64::from(ctx.read_untouched(args.at(i), hash, |found, _| found.is_some()));
    });
    ctx.reply().int(count);
    Ok(())
}

/// `TOUCH key [key ...]`
fn touch(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut count = 0;
    ctx.each_key(args, 1..args.len(), |ctx, i, hash| {
        // Touches even with `CLIENT NO-TOUCH`: that is the command's purpose.
        count += i64::from(ctx.read_and_touch(args.at(i), hash, |found, _| found.is_some()));
    });
    ctx.reply().int(count);
    Ok(())
}

/// `TYPE key`
fn type_of(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let hash = ctx.hash(args, 1);
    ctx.read_untouched(args.at(1), hash, |found, reply| {
        reply.simple(found.map_or("none", |e| type_name(e.value())));
    });
    Ok(())
}

/// `KEYS pattern`
fn keys(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (now, removes_hidden) = (ctx.expiry_now(), ctx.removes_hidden());
    let filter = KeyFilter { pattern: Some(args.at(1)), kind: None };
    let mut reply = Reply::new(ctx.out, ctx.caller.proto);
    let mark = reply.deferred();
    let mut count = 0;
    let db = ctx.data.db(ctx.caller.db);
    let mut hidden: Vec<Box<[u8]>> = Vec::new();
    db.scan(Cursor(0), usize::MAX, &mut |entry| {
        if ctx.data.masks().hides(entry.key()) {
            return;
        }
        count += usize::from(filter.reply(entry, now, &mut reply));
        if removes_hidden && entry.expiry().is_some_and(|at| at <= now) {
            hidden.push(entry.key().into());
        }
    });
    reply.finish_array(mark, count);
    hidden.iter().for_each(|key| ctx.remove_hidden_key(ctx.db_index(), key));
    Ok(())
}

/// Filter of `KEYS` and `SCAN`.
#[derive(Debug)]
pub struct KeyFilter<'b> {
    pattern: Option<&'b [u8]>,
    kind: Option<&'static str>,
}

impl KeyFilter<'_> {
    /// Returns the slot of all matching keys, if the pattern has a whole hash tag before its first special character.
    #[must_use]
    pub fn only_slot(&self) -> Option<HashSlot> {
        let literal = self.pattern?.split(|byte| b"*?[\\".contains(byte)).next()?;
        HashSlot::tag(literal).map(|_| HashSlot::of(literal))
    }

    /// Writes the key if it matches and has not expired. Returns whether it was written.
    pub fn reply(&self, entry: Entry<'_>, now: UnixMs, reply: &mut Reply<'_>) -> bool {
        let matches = self.pattern.is_none_or(|p| p == b"*" || glob::matches(p, entry.key()))
            && self.kind.is_none_or(|k| k == type_name(entry.value()))
            && entry.expiry().is_none_or(|at| at > now);
        if matches {
            reply.bulk(entry.key());
        }
        matches
    }
}

/// `SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]`. Deletes the expired keys that it finds.
fn scan(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let served = ctx.env.routed_slots().filter(|_| !ctx.caller.in_transaction);
    let parse = if served.is_some() { ScanCursor::parse_routed } else { ScanCursor::parse };
    let cursor = parse(args.at(1), ctx.data)?;
    let (filter, count) = scan_options(args, &mut |_, _| Err(Error::SYNTAX))?;
    let now = ctx.expiry_now();
    let mut reply = Reply::new(ctx.out, ctx.caller.proto);
    let keys_at = reply.position();
    let mark = reply.deferred();
    let mut replied = 0;
    let mut expired: Vec<Box<[u8]>> = Vec::new();
    let db = ctx.data.db(ctx.caller.db);
    let mut visit = |entry: tanist_keyspace::Entry<'_>| {
        if ctx.data.masks().hides(entry.key()) {
            return;
        }
        if entry.expiry().is_some_and(|at| at <= now) {
            expired.push(entry.key().into());
        } else {
            replied += usize::from(filter.reply(entry, now, &mut reply));
        }
    };
    let next = cursor.advance(count, |position, count| match &served {
        Some(served) => scan_served(db, served, position, count, &mut visit),
        None => db.scan(Cursor(position), count, &mut visit).0,
    });
    reply.finish_array(mark, replied);
    // The cursor precedes the keys in the reply, but is known only now.
    let mut head = Vec::new();
    let mut first = Reply::new(&mut head, ctx.caller.proto);
    first.array(2);
    first.bulk(itoa::Buffer::new().format(next).as_bytes());
    ctx.out.splice(keys_at..keys_at, head);
    for key in expired {
        let hash = ctx.data.hash(&key);
        ctx.expire_alone(&key, hash);
    }
    Ok(())
}

/// Parses the options of `SCAN`, and passes any other one with its value to `other`. Returns the filter and the count.
///
/// # Errors
/// If an option is invalid.
pub fn scan_options<'b>(
    args: Args<'_, 'b>,
    other: &mut dyn FnMut(&[u8], &[u8]) -> Outcome,
) -> Result<(KeyFilter<'b>, usize), Error> {
    let mut filter = KeyFilter { pattern: None, kind: None };
    let mut count = 10;
    let mut i = 2;
    while let Some(word) = args.get(i) {
        if word.eq_ignore_ascii_case(b"NOVALUES") {
            return Err(Error::new("ERR NOVALUES option can only be used in HSCAN"));
        }
        let Some(value) = args.get(i + 1) else { return Err(Error::SYNTAX) };
        if word.eq_ignore_ascii_case(b"COUNT") {
            count = match parse_int(value)? {
                n @ 1.. => n as usize,
                _ => return Err(Error::SYNTAX),
            };
        } else if word.eq_ignore_ascii_case(b"MATCH") {
            filter.pattern = Some(value);
        } else if word.eq_ignore_ascii_case(b"TYPE") {
            filter.kind = Some(parse_type(value)?);
        } else {
            other(word, value)?;
        }
        i += 2;
    }
    Ok((filter, count))
}

/// Returns the static name of a type.
fn parse_type(name: &[u8]) -> Result<&'static str, Error> {
    const KINDS: [&str; 8] = ["string", "list", "set", "zset", "hash", "stream", "ReJSON-RL", "MBbloom--"];
    let found = KINDS.into_iter().find(|k| k.as_bytes().eq_ignore_ascii_case(name));
    found.ok_or_else(|| Error::new(format!("ERR unknown type name '{}'", quoted(name))))
}

/// `RANDOMKEY`
fn randomkey(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    // Expired keys cannot be deleted on a replica: if no other key is found after this many tries, one is
    // returned.
    const MAX_TRIES: usize = 100;
    let (now, may_expire) = (ctx.expiry_now(), ctx.env.may_expire());
    for tries in 1.. {
        let Some(entry) = ctx.data.random_visible(ctx.caller.db, ctx.rng) else { break };
        if entry.expiry().is_none_or(|at| at > now) || tries == MAX_TRIES {
            Reply::new(ctx.out, ctx.caller.proto).bulk(entry.key());
            return Ok(());
        }
        if may_expire || ctx.env.reports_expired() {
            let key: Box<[u8]> = entry.key().into();
            let hash = ctx.data.hash(&key);
            ctx.expire_alone(&key, hash);
        }
    }
    ctx.reply().null();
    Ok(())
}
