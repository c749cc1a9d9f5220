//! The commands that read or delete the keys of slots. Each costs time in proportion to the slots that it names.

use super::{enabled, parse_slot};
use crate::commands::prelude::*;
use std::sync::LazyLock;
use tanist_commands::scan_options;
use tanist_keyspace::Cursor;
use tanist_types::{DbIndex, HashSlot};

pub(in crate::commands) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("cluster|countkeysinslot", 3, Family::Cluster, countkeysinslot, &[STALE])
        .about("Counts the keys in a hash slot.", "O(1)")
        .args(&[Arg::integer("slot")]),
    TableEntry::new(
        "cluster|flushslot",
        -3,
        Family::Cluster,
        flushslot,
        &[WRITE, ADMIN, Flags::NO_ASYNC_LOADING],
    )
    .since("9.0.0")
    .about("Deletes the keys of a hash slot in all databases.", "O(N) for N keys in the slot")
    .acl(&["keyspace"])
    .args(&[
        Arg::integer("slot"),
        Arg::one_of("flush-type", &[Arg::word("ASYNC"), Arg::word("SYNC")]).optional(),
    ]),
    TableEntry::new("cluster|getkeysinslot", 4, Family::Cluster, getkeysinslot, &[STALE])
        .about("Lists keys in a hash slot.", "O(N) for N returned keys")
        .tips(NONDETERMINISTIC)
        .args(&[Arg::integer("slot"), Arg::integer("count")]),
    TableEntry::new("cluster|keyslot", 3, Family::Cluster, keyslot, &[STALE, NO_DATA])
        .about("Returns the hash slot of a key.", "O(N) for a key of N bytes")
        .args(&[Arg::string("key")]),
    TableEntry::new("clusterscan", -2, Family::Cluster, clusterscan, &[READONLY])
        .keys(&[KeySpec::CHANNEL])
        .since("9.1.0")
        .about(
            "Lists the keys of a cluster, a page at a time.",
            "O(C) for a COUNT of C, plus the empty slots that it passes",
        )
        .acl(&["keyspace"])
        .tips(&["nondeterministic_output", "request_policy:special", "response_policy:special"])
        .args(&[
            Arg::string("cursor"),
            Arg::new("match-pattern", "pattern").option("MATCH"),
            COUNT,
            Arg::string("type").option("TYPE"),
            Arg::integer("slot").option("SLOT"),
        ]),
];

/// `CLUSTER KEYSLOT key`
fn keyslot(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    ctx.reply().int(HashSlot::of(args.at(2)).number().into());
    Ok(())
}

/// Returns the number of keys that clients see in a slot of the selected database. Those in a slot of another shard are
/// outdated, and `redis-cli --cluster fix` would send them to the owner.
fn visible_keys(ctx: &Ctx<'_>, slot: HashSlot) -> usize {
    let is_foreign = ctx.node.cluster.as_ref().is_some_and(|cluster| cluster.core.is_in_other_shard(slot));
    if is_foreign || ctx.node.data.masks().hidden.contains(slot) { 0 } else { ctx.db().slot_len(slot) }
}

/// `CLUSTER COUNTKEYSINSLOT slot`
fn countkeysinslot(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    parse_int(args.at(2))?;
    let count = visible_keys(ctx, parse_slot(args.at(2)).map_err(|_| Error::fixed("ERR Invalid slot"))?);
    ctx.reply().int(count as i64);
    Ok(())
}

/// `CLUSTER GETKEYSINSLOT slot count`
fn getkeysinslot(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    parse_int(args.at(2))?;
    let wanted = parse_slot(args.at(2)).ok().zip(usize::try_from(parse_int(args.at(3))?).ok());
    let (slot, count) = wanted.ok_or(Error::fixed("ERR Invalid slot or number of keys"))?;
    let (mut missing, mut cursor) = (count.min(visible_keys(ctx, slot)), Cursor(0));
    let (db, mut reply) = (ctx.node.data.db(ctx.session.db), Reply::new(ctx.out, ctx.session.proto));
    reply.array(missing);
    while missing > 0 {
        cursor = db.scan_slot(slot, cursor, missing, &mut |entry| {
            if let Some(fewer) = missing.checked_sub(1) {
                missing = fewer;
                reply.bulk(entry.key());
            }
        });
    }
    Ok(())
}

/// `CLUSTER FLUSHSLOT slot [ASYNC | SYNC]`. It logs each deletion, which any replica and a running move can apply.
fn flushslot(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    let slot = parse_slot(args.at(2))?;
    crate::commands::database::check_flush_type(args.skip(2))?;
    let masks = ctx.node.data.masks();
    if masks.frozen.contains(slot) || masks.hidden.contains(slot) {
        return Err(Error::fixed("TRYAGAIN This slot is being handed over"));
    }
    let selected = ctx.session.db;
    for db in (0..ctx.node.data.databases()).map(DbIndex) {
        ctx.session.db = db;
        let (mut keys, mut cursor) = (Vec::new(), Cursor(0));
        while let missing @ 1.. = ctx.db().slot_len(slot).saturating_sub(keys.len()) {
            cursor = ctx.db().scan_slot(slot, cursor, missing, &mut |entry| keys.push(entry.key().to_vec()));
        }
        for key in keys {
            let hash = ctx.node.data.hash(&key);
            ctx.with_data(|data| {
                if data.remove(&key, hash) {
                    data.event(b'g', "del", &key);
                }
            });
            ctx.effect(&[b"DEL", &key]);
        }
    }
    ctx.session.db = selected;
    ctx.reply().ok();
    Ok(())
}

/// For each slot, a number whose digits are a hash tag of that slot.
static TAGS: LazyLock<Box<[u32]>> = LazyLock::new(|| {
    let (mut tags, mut missing) = (vec![0; HashSlot::COUNT], HashSlot::COUNT);
    for number in 1.. {
        let tag = &mut tags[HashSlot::of(itoa::Buffer::new().format(number).as_bytes()).index()];
        if *tag == 0 {
            (*tag, missing) = (number, missing - 1);
        }
        if missing == 0 {
            break;
        }
    }
    tags.into()
});

/// Parses `fingerprint-{tag}-position`.
fn parse_cursor(text: &[u8]) -> Option<(u64, HashSlot, Cursor)> {
    let (fingerprint, rest) = std::str::from_utf8(text).ok()?.split_once("-{")?;
    let position = rest.rsplit_once("}-")?.1.parse().ok()?;
    HashSlot::tag(text)?;
    Some((fingerprint.parse().ok()?, HashSlot::of(text), Cursor(position)))
}

/// `CLUSTERSCAN cursor [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]`. The cursor has a hash tag, so clients send each
/// call to the owner of the slot in which it continues.
fn clusterscan(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let core = &enabled(ctx.node)?.core;
    let mut only = None;
    let (filter, count) =
        scan_options(args, &mut |option, value| match option.eq_ignore_ascii_case(b"SLOT") {
            true => parse_slot(value).map(|slot| only = Some(slot)),
            false => Err(Error::SYNTAX),
        })?;
    // Another process orders the keys of a slot differently.
    let own_fingerprint = ctx.node.data.hash(b"fingerprint").0 & u64::from(u32::MAX) | 1;
    let mut next = match args.at(1) {
        b"0" => Some((only.unwrap_or(HashSlot::FIRST), Cursor(0))),
        text => {
            let parsed = parse_cursor(text).filter(|(_, slot, _)| only.is_none_or(|only| only == *slot));
            let (fingerprint, slot, position) = parsed.ok_or(Error::fixed("ERR Invalid cursor"))?;
            Some((slot, if fingerprint == own_fingerprint { position } else { Cursor(0) }))
        }
    };
    if let Some(matching) = filter.only_slot().filter(|_| only.is_none()) {
        only = Some(matching);
        next = next
            .filter(|(slot, _)| *slot <= matching)
            .map(|(slot, at)| (matching, if slot == matching { at } else { Cursor(0) }));
    }
    let (db, now) = (ctx.node.data.db(ctx.session.db), ctx.now.wall());
    let (mut keys, mut seen, mut replied) = (Vec::new(), 0, 0);
    while let Some((slot, position)) = next.filter(|(slot, _)| seen < count && core.is_in_own_shard(*slot)) {
        let position = db.scan_slot(slot, position, count - seen, &mut |entry| {
            seen += 1;
            replied += usize::from(filter.reply(entry, now, &mut Reply::new(&mut keys, ctx.session.proto)));
        });
        next = if position == Cursor(0) { slot.next().filter(|_| only.is_none()) } else { Some(slot) }
            .map(|slot| (slot, position));
    }
    let cursor = next.map_or("0".to_owned(), |(slot, position)| {
        format!("{own_fingerprint}-{{{}}}-{}", TAGS[slot.index()], position.0)
    });
    let mut reply = ctx.reply();
    reply.array(2);
    reply.bulk_str(&cursor);
    reply.array(replied);
    reply.raw(&keys);
    Ok(())
}
