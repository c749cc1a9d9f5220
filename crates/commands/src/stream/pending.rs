//! `XPENDING`.

use super::id::parse_end;
use super::{CONSUMER, GROUP, group_missing_at, millis, reply_id};
use crate::prelude::*;
use tanist_keyspace::collections::{Delivery, Group, Stream, StreamId};

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("xpending", -3, Family::Stream, xpending, &[READONLY])
        .keys(&[KeySpec::READ])
        .about(
            "Lists the pending entries of a consumer group.",
            "O(log P + M) for P pending entries, of which M are examined; the summary takes O(C) for \
             C consumers",
        )
        .tips(NONDETERMINISTIC)
        .args(&[
            KEY,
            GROUP,
            Arg::block(
                "filters",
                &[
                    Arg::integer("min-idle-time").option("IDLE").since("6.2.0"),
                    Arg::string("start"),
                    Arg::string("end"),
                    Arg::integer("count"),
                    CONSUMER.optional(),
                ],
            )
            .optional(),
        ])
        .history(&[("6.2.0", "Takes `IDLE` and exclusive ranges.")])];

/// Filter of the extended form.
struct Filter<'b> {
    /// Minimum idle time in milliseconds; zero means all.
    min_idle: i64,
    from: StreamId,
    to: StreamId,
    count: u64,
    consumer: Option<&'b [u8]>,
}

impl<'b> Filter<'b> {
    fn parse(args: Args<'_, 'b>) -> Result<Filter<'b>, Error> {
        let (mut first, mut min_idle) = (3, 0);
        if args.at(3).eq_ignore_ascii_case(b"IDLE") {
            min_idle = parse_int(args.at(4))?;
            if args.len() < 8 {
                return Err(Error::SYNTAX);
            }
            first = 5;
        }
        let count = u64::try_from(parse_int(args.at(first + 2))?).unwrap_or(0);
        let from = match parse_end(args.at(first), 0)? {
            (id, true) => id.next().ok_or(Error::fixed("ERR invalid start ID for the interval"))?,
            (id, false) => id,
        };
        let to = match parse_end(args.at(first + 1), u64::MAX)? {
            (id, true) => id.previous().ok_or(Error::fixed("ERR invalid end ID for the interval"))?,
            (id, false) => id,
        };
        Ok(Filter { min_idle, from, to, count, consumer: args.get(first + 3) })
    }
}

/// `XPENDING key group [[IDLE min-idle-time] start end count [consumer]]`
fn xpending(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let filter = match args.len() {
        3 => None,
        6..=9 => Some(Filter::parse(args)?),
        _ => return Err(Error::SYNTAX),
    };
    let now = millis(ctx);
    ctx.view::<Stream, _>(args, 1, |stream, reply| {
        let group = stream.and_then(|stream| stream.groups().get(args.at(2)));
        let group = group.ok_or_else(|| group_missing_at(args.at(1), args.at(2), ""))?;
        match filter {
            None => reply_summary(reply, group),
            Some(filter) => reply_entries(reply, group, &filter, now),
        }
        Ok(())
    })?
}

fn reply_summary(reply: &mut Reply<'_>, group: &Group) {
    reply.array(4);
    reply.int(group.pending_len() as i64);
    let ends = (group.pending(..).next(), group.pending(..).next_back());
    let (Some((first, ..)), Some((last, ..))) = ends else {
        reply.null();
        reply.null();
        reply.null_array();
        return;
    };
    reply_id(reply, first);
    reply_id(reply, last);
    let with_pending = group.consumers_with_pending();
    reply.array(with_pending.len());
    for consumer in with_pending {
        reply.array(2);
        reply.bulk(&consumer.name);
        reply.bulk_int(consumer.pending().len() as i64);
    }
}

fn reply_entries(reply: &mut Reply<'_>, group: &Group, filter: &Filter<'_>, now: u64) {
    let consumer_index = filter.consumer.map(|name| group.consumer_index(name));
    if consumer_index == Some(None) || filter.from > filter.to {
        reply.array(0);
        return;
    }
    let mark = reply.deferred();
    let mut count = 0;
    let mut write_entry = |(id, delivery, name): (StreamId, Delivery, &[u8])| {
        let idle = now.wrapping_sub(delivery.at) as i64;
        if count as u64 == filter.count {
            return false;
        }
        let is_released = delivery.owner().is_none();
        if filter.min_idle == 0 || idle >= filter.min_idle || is_released {
            count += 1;
            reply.array(4);
            reply_id(reply, id);
            reply.bulk(name);
            reply.int(if is_released { -1 } else { idle.max(0) });
            reply.int(delivery.count as i64);
        }
        true
    };
    let range = filter.from..=filter.to;
    match consumer_index.flatten() {
        Some(index) => {
            let consumer = group.at(index);
            let entries = consumer.pending().range(range);
            let mut entries = entries.filter_map(|id| Some((*id, group.delivery(*id)?, &*consumer.name)));
            let _ = entries.all(&mut write_entry);
        }
        None => {
            let _ = group.pending(range).all(&mut write_entry);
        }
    }
    reply.finish_array(mark, count);
}
