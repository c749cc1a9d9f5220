//! `XLEN`, `XRANGE`, `XREVRANGE`, `XREAD`.

use super::id::parse_end;
use super::read_options::{Request, position};
use super::{BLOCK, MAXCOUNT, MAXSIZE, STREAMS, keys_after_streams, reply_entries, reply_entry};
use crate::prelude::*;
use tanist_keyspace::collections::{Stream, StreamId};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("xlen", 2, Family::Stream, xlen, &[READONLY, FAST])
        .keys(&[KeySpec::INSPECT])
        .about("Counts the entries of a stream.", "O(1)")
        .args(&[KEY]),
    TableEntry::new("xrange", -4, Family::Stream, xrange, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the entries in a range of ids.", RANGE_COMPLEXITY)
        .args(&[KEY, Arg::string("start"), Arg::string("end"), COUNT])
        .history(&[("6.2.0", "Takes exclusive ranges.")]),
    TableEntry::new("xrevrange", -4, Family::Stream, xrevrange, &[READONLY])
        .keys(&[KeySpec::READ])
        .about("Returns the entries in a range of ids, in reverse order.", RANGE_COMPLEXITY)
        .args(&[KEY, Arg::string("end"), Arg::string("start"), COUNT])
        .history(&[("6.2.0", "Takes exclusive ranges.")]),
    TableEntry::new("xread", -4, Family::Stream, xread, &[READONLY, BLOCKING, MOVABLE_KEYS])
        .keys(&[keys_after_streams(1)])
        .about(
            "Returns the entries after given ids; can block until there are any.",
            "O(log N + M) per stream, for N entries in the stream and M in the reply",
        )
        .args(&[COUNT, MAXCOUNT, MAXSIZE, BLOCK, STREAMS]),
];

const RANGE_COMPLEXITY: &str = "O(log N + M) for a stream of N entries and M entries in the reply";

/// `XLEN key`
fn xlen(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    ctx.view::<Stream, _>(args, 1, |stream, reply| {
        reply.int(stream.map_or(0, Stream::len) as i64);
    })
}

/// `XRANGE key start end [COUNT count]`
fn xrange(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    range(ctx, args, false)
}

/// `XREVRANGE key end start [COUNT count]`
fn xrevrange(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    range(ctx, args, true)
}

fn range(ctx: &mut Ctx<'_>, args: Args<'_, '_>, reverse: bool) -> Outcome {
    let (start, end) = if reverse { (3, 2) } else { (2, 3) };
    let from = match parse_end(args.at(start), 0)? {
        (id, true) => id.next().ok_or(Error::fixed("ERR invalid start ID for the interval"))?,
        (id, false) => id,
    };
    let to = match parse_end(args.at(end), u64::MAX)? {
        (id, true) => id.previous().ok_or(Error::fixed("ERR invalid end ID for the interval"))?,
        (id, false) => id,
    };
    // A negative count means zero.
    let mut max = None;
    let mut i = 4;
    while let Some(word) = args.get(i) {
        let Some(count) = args.get(i + 1).filter(|_| word.eq_ignore_ascii_case(b"COUNT")) else {
            return Err(Error::SYNTAX);
        };
        max = Some(u64::try_from(parse_int(count)?).unwrap_or(0));
        i += 2;
    }
    ctx.view::<Stream, _>(args, 1, |stream, reply| match (stream, max) {
        (None, _) => reply.array(0),
        (Some(_), Some(0)) => reply.null_array(),
        (Some(stream), max) => {
            let entries = stream.range(from, to);
            if reverse {
                reply_entries(reply, entries.rev(), max.unwrap_or(0));
            } else {
                reply_entries(reply, entries, max.unwrap_or(0));
            }
        }
    })
}

/// `XREAD [COUNT count] [MAXCOUNT count] [MAXSIZE bytes] [BLOCK ms] STREAMS key [key ...] id [id ...]`
fn xread(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let request = Request::parse(ctx, args, false)?;
    let mut after = Vec::with_capacity(request.keys.len());
    for at in request.keys.clone() {
        after.push(position(ctx, args.at(at), args.at(at + request.keys.len()))?);
    }
    let begin = ctx.reply().position();
    let mark = ctx.reply().deferred();
    let (mut replied, mut allowance) = (0, request.allowance);
    for (at, after) in request.keys.clone().zip(&after) {
        let key = args.at(at);
        ctx.view::<Stream, _>(args, at, |stream, reply| {
            let Some((stream, from)) = stream.zip(after.next()) else { return };
            let max = allowance.for_stream(reply);
            if stream.view().last_live() <= *after || max == 0 {
                return;
            }
            if reply.proto() == Proto::Resp2 {
                reply.array(2);
            }
            reply.bulk(key);
            let (mark, mut count) = (reply.deferred(), 0);
            for entry in stream.range(from, StreamId::MAX).take(max) {
                if !allowance.take(reply, count) {
                    break;
                }
                reply_entry(reply, &entry);
                count += 1;
            }
            reply.finish_array(mark, count);
            replied += 1;
        })?;
    }
    let mut reply = ctx.reply();
    if replied == 0 {
        reply.truncate(begin);
        request.wait(ctx, args, &after, None);
        return Ok(());
    }
    match reply.proto() {
        Proto::Resp2 => reply.finish_array(mark, replied),
        Proto::Resp3 => reply.finish_map(mark, replied),
    }
    Ok(())
}
