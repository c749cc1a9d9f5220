//! `XINFO`.

use super::{GROUP, group_missing, millis, reply_entry, reply_id, subcommand_error};
use crate::prelude::*;
use crate::reply_help;
use tanist_keyspace::collections::{Group, Producers, Stream};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("xinfo", Family::Stream, "Describes streams, consumer groups and consumers."),
    TableEntry::new("xinfo|consumers", 4, Family::Stream, xinfo_consumers, &[READONLY])
        .keys(&[KeySpec::READ.at(2)])
        .about("Lists the consumers of a group.", "O(1)")
        .tips(NONDETERMINISTIC)
        .args(&[KEY, GROUP])
        .history(&[("7.2.0", "Shows `inactive`; `idle` now counts from the last attempted command.")]),
    TableEntry::new("xinfo|groups", 3, Family::Stream, xinfo_groups, &[READONLY])
        .keys(&[KeySpec::READ.at(2)])
        .about("Lists the consumer groups of a stream.", "O(1)")
        .args(&[KEY])
        .history(&[("7.0.0", "Shows `entries-read` and `lag`.")]),
    TableEntry::help("xinfo|help", Family::Stream, xinfo_help),
    TableEntry::new("xinfo|stream", -3, Family::Stream, xinfo_stream, &[READONLY])
        .keys(&[KeySpec::READ.at(2)])
        .about("Describes a stream.", "O(1)")
        .args(&[KEY, Arg::block("full-block", &[Arg::word("FULL"), COUNT]).optional()])
        .history(&[
            ("6.0.0", "Takes `FULL`."),
            (
                "7.0.0",
                "Shows `max-deleted-entry-id`, `entries-added`, `recorded-first-entry-id`, `entries-read` \
             and `lag`.",
            ),
            ("7.2.0", "Shows `active-time`; `seen-time` is now the last attempted command."),
        ]),
];

/// Default `COUNT` of `XINFO STREAM FULL`.
const DEFAULT_COUNT: u64 = 10;
/// Maximum number of nodes that are read for `radix-tree-nodes`.
const MAX_COUNTED_NODES: usize = 256;

/// `XINFO HELP`
fn xinfo_help(ctx: &mut Ctx<'_>, _: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx.reply(),
        "XINFO",
        &[
            ("CONSUMERS <key> <groupname>", "List the consumers of a group."),
            ("GROUPS <key>", "List the consumer groups of a stream."),
            ("STREAM <key> [FULL [COUNT <count>]]", "Describe a stream."),
        ],
    )
}

/// `XINFO STREAM key [FULL [COUNT count]]`
fn xinfo_stream(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = millis(ctx);
    ctx.view::<Stream, _>(args, 2, |stream, reply| {
        let stream = stream.ok_or(Error::NO_SUCH_KEY)?;
        let full = options(args)?;
        // Clients of Valkey may not expect these fields, so only a stream with producers has them.
        let of_producers = stream.producers().map(|producers| producer_fields(producers, now));
        reply.map(if full.is_some() { 9 } else { 10 } + of_producers.iter().flatten().count());
        reply_stream_fields(reply, stream);
        for (name, number) in of_producers.into_iter().flatten() {
            reply.bulk_str(name);
            reply.int(number as i64);
        }
        match full {
            Some(count) => {
                reply.bulk_str("entries");
                super::reply_entries(reply, stream.iter(), count);
                reply.bulk_str("groups");
                reply.array(stream.groups().len());
                for (name, group) in stream.groups() {
                    describe_group(reply, stream, name, group, count);
                }
            }
            None => {
                reply.bulk_str("groups");
                reply.int(stream.groups().len() as i64);
                for (name, entry) in [
                    ("first-entry", stream.iter().next()),
                    ("last-entry", stream.range(stream.view().last_live(), stream.meta().last).next()),
                ] {
                    reply.bulk_str(name);
                    match entry {
                        Some(entry) => reply_entry(reply, &entry),
                        None => reply.null(),
                    }
                }
            }
        }
        Ok(())
    })?
}

/// Returns the count of the `FULL` option; `None` without it.
fn options(args: Args<'_, '_>) -> Result<Option<u64>, Error> {
    let is = |at: usize, name: &[u8]| args.get(at).is_some_and(|word| word.eq_ignore_ascii_case(name));
    match args.len() {
        3 => Ok(None),
        4 if is(3, b"FULL") => Ok(Some(DEFAULT_COUNT)),
        6 if is(3, b"FULL") && is(4, b"COUNT") => {
            Ok(Some(u64::try_from(parse_int(args.at(5))?).unwrap_or(DEFAULT_COUNT)))
        }
        _ => Err(subcommand_error(args, "XINFO")),
    }
}

fn producer_fields(producers: &Producers, now: u64) -> [(&'static str, u64); 6] {
    let (window, (names, ids)) = (producers.window(), producers.tracked(now));
    [
        ("idmp-duration", window.seconds.into()),
        ("idmp-maxsize", window.ids.into()),
        ("pids-tracked", names as u64),
        ("iids-tracked", ids as u64),
        ("iids-added", producers.added),
        ("iids-duplicates", producers.duplicates),
    ]
}

fn reply_stream_fields(reply: &mut Reply<'_>, stream: &Stream) {
    let meta = stream.meta();
    let numbers = [
        ("length", meta.len),
        ("radix-tree-keys", stream.nodes().len() as u64),
        ("radix-tree-nodes", tree_nodes(stream)),
    ];
    for (name, n) in numbers {
        reply.bulk_str(name);
        reply.int(n as i64);
    }
    reply.bulk_str("last-generated-id");
    reply_id(reply, meta.last);
    reply.bulk_str("max-deleted-entry-id");
    reply_id(reply, meta.max_deleted);
    reply.bulk_str("entries-added");
    reply.int(meta.added as i64);
    reply.bulk_str("recorded-first-entry-id");
    reply_id(reply, meta.first);
}

/// Number of nodes that Redis' radix tree would have for these ids: one at each branch, one for each run of
/// bytes between branches, and one at each leaf. For a long stream, it is estimated from the first ones.
fn tree_nodes(stream: &Stream) -> u64 {
    let all = stream.nodes().len().max(1);
    let counted = all.min(MAX_COUNTED_NODES);
    let mut count = counted as u64;
    // Depths of the open branches, deepest last.
    let mut open: Vec<usize> = Vec::new();
    let mut previous: Option<u128> = None;
    for (id, _) in stream.nodes().take(counted) {
        let bits = u128::from(id.ms) << 64 | u128::from(id.seq);
        if let Some(previous) = previous {
            let shared = (previous ^ bits).leading_zeros() as usize / 8;
            close(&mut open, Some(shared), 16, &mut count);
            if open.last() != Some(&shared) {
                open.push(shared);
            }
        }
        previous = Some(bits);
    }
    if previous.is_some() {
        close(&mut open, None, 16, &mut count);
    }
    count * all as u64 / counted as u64
}

/// Closes the branches deeper than `to`; the deepest run of bytes ends at `depth`.
fn close(open: &mut Vec<usize>, to: Option<usize>, mut depth: usize, count: &mut u64) {
    loop {
        let parent = open.last().copied().max(to);
        // A node for the bytes between this node and its parent, if there are any.
        *count += u64::from(depth > parent.map_or(0, |parent| parent + 1));
        match open.last() {
            Some(&top) if to.is_none_or(|to| top > to) => {
                open.pop();
                *count += 1;
                depth = top;
            }
            _ => return,
        }
    }
}

fn describe_group(reply: &mut Reply<'_>, stream: &Stream, name: &[u8], group: &Group, count: u64) {
    let max = if count == 0 { usize::MAX } else { count as usize };
    let released = group.released().len();
    reply.map(7 + usize::from(released > 0));
    reply.bulk_str("name");
    reply.bulk(name);
    describe_progress(reply, stream, group);
    reply.bulk_str("pel-count");
    reply.int(group.pending_len() as i64);
    if released > 0 {
        reply.bulk_str("nacked-count");
        reply.int(released as i64);
    }
    reply.bulk_str("pending");
    reply.array(group.pending_len().min(max));
    for (id, delivery, consumer) in group.pending(..).take(max) {
        reply.array(4);
        reply_id(reply, id);
        reply.bulk(consumer);
        reply.int(delivery.at as i64);
        reply.int(delivery.count as i64);
    }
    reply.bulk_str("consumers");
    reply.array(group.consumers().len());
    for consumer in group.consumers() {
        reply.map(5);
        reply.bulk_str("name");
        reply.bulk(&consumer.name);
        reply.bulk_str("seen-time");
        reply.int(consumer.seen as i64);
        reply.bulk_str("active-time");
        reply.int(consumer.active.map_or(-1, |at| at as i64));
        reply.bulk_str("pel-count");
        reply.int(consumer.pending().len() as i64);
        reply.bulk_str("pending");
        reply.array(consumer.pending().len().min(max));
        for &id in consumer.pending().iter().take(max) {
            let (at, count) = group.delivery(id).map_or((0, 0), |delivery| (delivery.at, delivery.count));
            reply.array(3);
            reply_id(reply, id);
            reply.int(at as i64);
            reply.int(count as i64);
        }
    }
}

/// Writes the progress of a group: three fields.
fn describe_progress(reply: &mut Reply<'_>, stream: &Stream, group: &Group) {
    reply.bulk_str("last-delivered-id");
    reply_id(reply, group.last);
    reply.bulk_str("entries-read");
    number_or_null(reply, group.entries_read);
    reply.bulk_str("lag");
    reply_lag(reply, stream, group);
}

/// `XINFO GROUPS key`
fn xinfo_groups(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view::<Stream, _>(args, 2, |stream, reply| {
        let stream = stream.ok_or(Error::NO_SUCH_KEY)?;
        reply.array(stream.groups().len());
        for (name, group) in stream.groups() {
            reply.map(6);
            reply.bulk_str("name");
            reply.bulk(name);
            reply.bulk_str("consumers");
            reply.int(group.consumers().len() as i64);
            reply.bulk_str("pending");
            reply.int(group.pending_len() as i64);
            describe_progress(reply, stream, group);
        }
        Ok(())
    })?
}

/// `XINFO CONSUMERS key group`
fn xinfo_consumers(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let now = millis(ctx);
    ctx.view::<Stream, _>(args, 2, |stream, reply| {
        let stream = stream.ok_or(Error::NO_SUCH_KEY)?;
        let group = stream.groups().get(args.at(3));
        let group = group.ok_or_else(|| group_missing(args.at(2), args.at(3)))?;
        reply.array(group.consumers().len());
        for consumer in group.consumers() {
            reply.map(4);
            reply.bulk_str("name");
            reply.bulk(&consumer.name);
            reply.bulk_str("pending");
            reply.int(consumer.pending().len() as i64);
            reply.bulk_str("idle");
            reply.int((now.wrapping_sub(consumer.seen) as i64).max(0));
            reply.bulk_str("inactive");
            reply.int(consumer.active.map_or(-1, |at| now.wrapping_sub(at) as i64));
        }
        Ok(())
    })?
}

fn reply_lag(reply: &mut Reply<'_>, stream: &Stream, group: &Group) {
    match stream.view().lag(group) {
        Some(lag) => reply.int(lag),
        None => reply.null(),
    }
}

fn number_or_null(reply: &mut Reply<'_>, n: Option<u64>) {
    match n {
        Some(n) => reply.int(n as i64),
        None => reply.null(),
    }
}
