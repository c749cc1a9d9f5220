//! `SORT` and `SORT_RO`.

mod options;
mod order;
mod pattern;

use crate::prelude::*;
use options::Options;
use pattern::Pattern;
use tanist_keyspace::collections::{End, List, Value};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("sort", -2, Family::Generic, sort, &[WRITE, DENYOOM, MOVABLE_KEYS])
        .keys(&[KeySpec::READ, PATTERN_KEYS, DESTINATION])
        .about("Sorts a list, set or sorted set and returns or stores the result.", SORT_COMPLEXITY)
        .acl(&["set", "sortedset", "list", "dangerous"])
        .args(&[
            KEY,
            BY,
            LIMIT,
            GET,
            ORDER,
            Arg::flag("ALPHA").named("sorting"),
            Arg::key("destination", 2).option("STORE"),
        ]),
    TableEntry::new("sort_ro", -2, Family::Generic, sort_ro, &[READONLY, MOVABLE_KEYS])
        .keys(&[KeySpec::READ, PATTERN_KEYS])
        .since("7.0.0")
        .about("Returns a list, set or sorted set in sorted order.", SORT_COMPLEXITY)
        .acl(&["set", "sortedset", "list", "dangerous"])
        .args(&[KEY, BY, LIMIT, GET, ORDER, Arg::flag("ALPHA").named("sorting")]),
];

const BY: Arg = Arg::new("by-pattern", "pattern").display_text("pattern").of_keys(1).option("BY");
const GET: Arg =
    Arg::new("get-pattern", "pattern").display_text("pattern").of_keys(1).option("GET").multiple_token();
const SORT_COMPLEXITY: &str = "O(N log N) for N elements, also with LIMIT; O(N) if BY turns sorting off";
/// The keys that `BY` and `GET` refer to are not arguments.
const PATTERN_KEYS: KeySpec = KeySpec::READ
    .notes("BY and GET: the names come from the elements that are sorted")
    .depends_on_options(KeyBegin::Unknown, |_| (0..0, &KeySpec::READ));
const DESTINATION: KeySpec = KeySpec::OVERWRITE
    .notes("STORE: the word may stand anywhere")
    .depends_on_options(KeyBegin::Unknown, |args| {
        (options::destination(args).map_or(0..0, |at| at..at + 1), &KeySpec::OVERWRITE)
    });

/// `SORT key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA] [STORE destination]`
fn sort(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = Options::parse(ctx, args, true)?;
    run(ctx, args, options)
}

/// `SORT_RO key [BY pattern] [LIMIT offset count] [GET pattern ...] [ASC | DESC] [ALPHA]`
fn sort_ro(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let options = Options::parse(ctx, args, false)?;
    run(ctx, args, options)
}

fn run(ctx: &mut Ctx<'_>, args: Args<'_, '_>, o: Options<'_>) -> Outcome {
    // A lookup removes an expired key through the log, but only skips an expired field, which a replica would read.
    let logs_result = o.reads_fields() && ctx.data.has_expiring_fields();
    let (mut elements, has_order) = elements(ctx, args, &o)?;
    let range = o.range(elements.len());
    if o.sorts() {
        if !has_order && o.alpha {
            // `BY` keeps the order of equal elements. It must not depend on this node's hash table, because
            // a replica that stores the result has a different one.
            elements.sort_unstable();
        }
        order::sort(ctx, &mut elements, &o)?;
    } else if !has_order && (o.store.is_some() || ctx.caller.in_transaction) {
        // Sets have no order, and the result must be the same on all nodes.
        order::sort(ctx, &mut elements, &o.by_text())?;
    }
    let selected = &elements[range];
    match o.store {
        Some(i) => store(ctx, args, i, selected, &o.get, logs_result),
        None => reply_elements(ctx, selected, &o.get),
    }
    Ok(())
}

type Texts = Vec<Box<[u8]>>;

/// Returns the elements in their natural order, and whether they have one (sets do not).
fn elements(ctx: &mut Ctx<'_>, args: Args<'_, '_>, o: &Options<'_>) -> Result<(Texts, bool), Error> {
    let hash = ctx.hash(args, 1);
    let backwards = o.descending && !o.sorts();
    ctx.read(args.at(1), hash, |found, _| {
        let mut elements = Vec::new();
        let mut digits = itoa::Buffer::new();
        let mut add = |element: Value<'_>| elements.push(element.as_bytes(&mut digits).into());
        let value = found.map(|entry| entry.value());
        match value {
            None => {}
            Some(ValueRef::List(list)) if backwards => list.take(list.len() - 1, End::Front, usize::MAX, add),
            Some(ValueRef::List(list)) => list.for_each(add),
            Some(ValueRef::SortedSet(set)) => {
                let first = if backwards { set.len() - 1 } else { 0 };
                set.walk(first, backwards, &mut |member, _| {
                    add(member.value());
                    true
                });
            }
            Some(ValueRef::Set(set)) => set.for_each(&mut add),
            Some(_) => return Err(Error::WRONG_TYPE),
        }
        Ok((elements, !matches!(value, Some(ValueRef::Set(_)))))
    })
}

/// Replies with the elements, or with the values of `GET`.
fn reply_elements(ctx: &mut Ctx<'_>, elements: &[Box<[u8]>], get: &[Pattern<'_>]) {
    ctx.reply().array(elements.len() * get.len().max(1));
    for element in elements {
        if get.is_empty() {
            ctx.reply().bulk(element);
        }
        for pattern in get {
            match pattern.look_up(ctx, element) {
                Some(text) => ctx.reply().bulk(&text),
                None => ctx.reply().null(),
            }
        }
    }
}

/// Stores the result as a list at the key in argument `i`. An empty result deletes the key. With `logs_result`, the
/// list is logged instead of the command.
fn store(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    i: usize,
    elements: &[Box<[u8]>],
    get: &[Pattern<'_>],
    logs_result: bool,
) {
    let policy = *ctx.data.policy();
    let mut list = List::default();
    for element in elements {
        if get.is_empty() {
            list.append(element, &policy);
        }
        for pattern in get {
            list.append(&pattern.look_up(ctx, element).unwrap_or_default(), &policy);
        }
    }
    let (key, hash, len) = (args.at(i), ctx.hash(args, i), list.len());
    if len > 0 {
        // An expired key there is deleted and logged first.
        ctx.expire_if_due(key, hash);
        if logs_result {
            log_list(ctx, key, &list);
        }
        ctx.replace(key, |ctx| ctx.db_mut().set_object(key, hash, list, Expiry::Clear));
        ctx.changed(key);
        ctx.event(b'l', "sortstore", key);
    } else if ctx.remove(key, hash) {
        ctx.event(b'g', "del", key);
        ctx.effect(&[b"DEL", key]);
    }
    ctx.reply().int(len as i64);
}

/// Logs commands of limited length that replace the value at `key` by `list`.
fn log_list(ctx: &mut Ctx<'_>, key: &[u8], list: &List) {
    const MAX_ELEMENTS_PER_COMMAND: usize = 1022;
    ctx.effect(&[b"DEL", key]);
    for chunk in list.texts().chunks(MAX_ELEMENTS_PER_COMMAND) {
        let mut words: Vec<&[u8]> = vec![b"RPUSH", key];
        words.extend(chunk.iter().map(|element| &**element));
        ctx.effect(&words);
    }
}
