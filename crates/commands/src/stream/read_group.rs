//! `XREADGROUP`: delivers entries to consumers of a group.

use super::effects::{ClaimedEntry, log_claims, log_consumer, log_group};
use super::id::parse_strict;
use super::read_options::Request;
use super::{
    BLOCK, CONSUMER, GROUP, MAXCOUNT, MAXSIZE, STREAMS, group_missing_at, keys_after_streams, millis,
    reply_entry, reply_id, reply_id_and_fields,
};
use crate::prelude::*;
use std::time::Duration;
use tanist_keyspace::collections::{Group, Stream, StreamEntry, StreamId, StreamMeta, StreamView};

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("xreadgroup", -7, Family::Stream, xreadgroup, &[WRITE, BLOCKING, MOVABLE_KEYS])
        .keys(&[keys_after_streams(4)])
        .about(
            "Delivers entries to a consumer of a group; can block until there are any.",
            "O(log N + M log P) per stream, for N entries in the stream, M in the reply and P pending \
             ones",
        )
        .args(&[
            Arg::block("group-block", &[GROUP, CONSUMER]).after("GROUP"),
            COUNT,
            MAXCOUNT,
            MAXSIZE,
            BLOCK,
            Arg::integer("min-idle-time").option("CLAIM").since("8.4.0"),
            Arg::flag("NOACK"),
            STREAMS,
        ])];

/// Minimum time in milliseconds after which a blocked `CLAIM` checks for entries that were delivered to other consumers.
const MIN_CLAIM_POLL: u64 = 100;
/// Maximum time in milliseconds until it runs again, which keeps that time within the range of the clock.
const MAX_CLAIM_POLL: u64 = 3_600_000;

/// What to read from a stream.
#[derive(Clone, Copy)]
enum Source {
    /// `>`: entries not yet delivered to the group.
    New,
    /// The consumer's pending entries after this id.
    History(StreamId),
}

/// Changes to one stream's group, to be reported and logged.
#[derive(Default)]
struct Delivered {
    /// The stream is part of the reply.
    served: bool,
    new_consumer: bool,
    last_changed: bool,
    claims: Vec<ClaimedEntry>,
    last: StreamId,
    read: Option<u64>,
    /// With `CLAIM`, the earliest delivery time of the entries that stay pending.
    earliest: Option<u64>,
}

/// `XREADGROUP GROUP group consumer [COUNT count] [MAXCOUNT count] [MAXSIZE bytes] [BLOCK ms] [CLAIM min-idle-time]
/// [NOACK] STREAMS key [key ...] id [id ...]`
fn xreadgroup(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut request = Request::parse(ctx, args, true)?;
    let Some(group_at) = request.group else { return Err(Error::SYNTAX) };
    let (group, consumer) = (args.at(group_at), args.at(group_at + 1));
    let mut sources = Vec::with_capacity(request.keys.len());
    for at in request.keys.clone() {
        sources.push(position(ctx, args.at(at), group, args.at(at + request.keys.len()))?);
    }
    let begin = ctx.reply().position();
    let mark = ctx.reply().deferred();
    let (now, mut served, mut earliest) = (millis(ctx), 0, None);
    for (at, source) in request.keys.clone().zip(sources) {
        let (key, hash) = (args.at(at), ctx.data.hash(args.at(at)));
        let edited = ctx.edit_replying::<Stream, _>(key, hash, Missing::Leave, |stream, _, reply| {
            let mut delivered = Delivered::default();
            if let Some((stream, ref mut group)) = stream.view_and_group(group) {
                deliver(stream, group, (key, consumer), source, &mut request, now, reply, &mut delivered);
                (delivered.last, delivered.read) = (group.last, group.entries_read);
            }
            delivered
        })?;
        if let Some(edited) = edited {
            ctx.count_hit();
            report(ctx, (key, group, consumer), &edited.result);
            earliest = earliest.into_iter().chain(edited.result.earliest).min();
            served += usize::from(edited.result.served);
        }
    }
    // Everything has been logged already.
    ctx.no_effect();
    let mut reply = ctx.reply();
    if served == 0 {
        reply.truncate(begin);
        let retry_at = request.min_idle.map(|min_idle| {
            let until_idle = earliest.map(|at: u64| at.saturating_add(min_idle).saturating_sub(now));
            let pause = until_idle.unwrap_or(u64::MAX).min(min_idle.max(MIN_CLAIM_POLL));
            ctx.now.mono + Duration::from_millis(pause.clamp(1, MAX_CLAIM_POLL))
        });
        request.wait(ctx, args, &[], retry_at);
        return Ok(());
    }
    match reply.proto() {
        Proto::Resp2 => reply.finish_array(mark, served),
        Proto::Resp3 => reply.finish_map(mark, served),
    }
    Ok(())
}

/// Parses the id argument of a stream. Returns an error if the group does not exist.
fn position(ctx: &mut Ctx<'_>, key: &[u8], group: &[u8], text: &[u8]) -> Result<Source, Error> {
    let hash = ctx.data.hash(key);
    let group_exists =
        ctx.lookup_typed::<Stream>(key, hash)?.map(|stream| stream.groups().contains_key(group));
    if group_exists.is_none() {
        ctx.event(b'm', "keymiss", key);
    }
    if group_exists != Some(true) {
        return Err(group_missing_at(key, group, " in XREADGROUP with GROUP option"));
    }
    match text {
        b">" => Ok(Source::New),
        b"$" | b"+" => Err(Error::new(format!(
            "ERR The {0} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer \
             by specifying a proper ID, or use the > ID to get new messages. The {0} ID would just return an empty \
             result set.",
            char::from(text[0])
        ))),
        _ => Ok(match parse_strict(text, 0)? {
            StreamId::MAX => Source::New,
            id => Source::History(id),
        }),
    }
}

#[allow(clippy::too_many_arguments, reason = "one stream of a command, and where its results go")]
fn deliver(
    stream: StreamView<'_>,
    group: &mut Group,
    (key, consumer): (&[u8], &[u8]),
    source: Source,
    request: &mut Request,
    now: u64,
    reply: &mut Reply<'_>,
    delivered: &mut Delivered,
) {
    let consumer_index = group.consumer_index(consumer).unwrap_or_else(|| {
        delivered.new_consumer = true;
        group.add_consumer(consumer, now)
    });
    group.at_mut(consumer_index).seen = now;
    let max = request.allowance.for_stream(reply);
    if max == 0 {
        return;
    }
    let min_idle = request.min_idle.filter(|_| matches!(source, Source::New));
    let claimed =
        min_idle.map_or_else(Vec::new, |min_idle| group.claimable(stream, now.checked_sub(min_idle), max));
    if matches!(source, Source::New) && claimed.is_empty() && stream.last_live() <= group.last {
        delivered.earliest = group.earliest_delivery();
        return;
    }
    delivered.served = true;
    if reply.proto() == Proto::Resp2 {
        reply.array(2);
    }
    reply.bulk(key);
    let mark = reply.deferred();
    let mut count = 0;
    for id in claimed {
        let (Some(entry), Some(before)) = (stream.range(id, id).next(), group.delivery(id)) else { continue };
        if !request.allowance.take(reply, count) {
            break;
        }
        count += 1;
        reply_with_history(reply, &entry, [now.saturating_sub(before.at), before.count]);
        let count = StreamMeta::next_count(before.count);
        group.deliver(id, consumer_index, now, count);
        group.at_mut(consumer_index).active = Some(now);
        delivered.claims.push(ClaimedEntry { id, owner: None, at: now, count, last: group.last });
    }
    match source {
        Source::New => {
            let new = group.last.next().into_iter().flat_map(|first| stream.range(first, StreamId::MAX));
            for entry in new.take(max - count) {
                if !request.allowance.take(reply, count) {
                    break;
                }
                group.advance(stream, entry.id);
                delivered.last_changed = true;
                if min_idle.is_some() {
                    reply_with_history(reply, &entry, [0, 0])
                } else {
                    reply_entry(reply, &entry)
                }
                count += 1;
                if !request.no_ack {
                    group.deliver(entry.id, consumer_index, now, 1);
                    group.at_mut(consumer_index).active = Some(now);
                    delivered.claims.push(ClaimedEntry {
                        id: entry.id,
                        owner: None,
                        at: now,
                        count: 1,
                        last: group.last,
                    });
                }
            }
        }
        Source::History(after) => {
            let first = after.next().unwrap_or(StreamId::MAX);
            let ids: Vec<StreamId> =
                group.at(consumer_index).pending().range(first..).take(max).copied().collect();
            for id in ids {
                if !request.allowance.take(reply, count) {
                    break;
                }
                count += 1;
                deliver_again(stream, group, (id, consumer_index), now, reply, delivered);
            }
        }
    }
    reply.finish_array(mark, count);
}

/// Writes an entry for `CLAIM`: with its idle time in milliseconds, and the number of its earlier deliveries.
fn reply_with_history(reply: &mut Reply<'_>, entry: &StreamEntry<'_>, history: [u64; 2]) {
    reply.array(4);
    reply_id_and_fields(reply, entry);
    history.into_iter().for_each(|number| reply.int(number as i64));
}

/// Delivers a pending entry again.
fn deliver_again(
    stream: StreamView<'_>,
    group: &mut Group,
    (id, consumer_index): (StreamId, usize),
    now: u64,
    reply: &mut Reply<'_>,
    delivered: &mut Delivered,
) {
    match (stream.range(id, id).next(), group.delivery(id)) {
        (Some(entry), Some(delivery)) => {
            let count = StreamMeta::next_count(delivery.count);
            group.deliver(id, consumer_index, now, count);
            delivered.claims.push(ClaimedEntry { id, owner: None, at: now, count, last: group.last });
            reply_entry(reply, &entry);
        }
        _ => {
            reply.array(2);
            reply_id(reply, id);
            reply.null_array();
        }
    }
}

/// Publishes the events and logs the changes to one stream's group.
fn report(ctx: &mut Ctx<'_>, (key, group, consumer): (&[u8], &[u8], &[u8]), delivered: &Delivered) {
    if delivered.new_consumer {
        ctx.event(b't', "xgroup-createconsumer", key);
        if delivered.claims.is_empty() {
            log_consumer(ctx, key, group, consumer);
        }
    }
    log_claims(ctx, (key, group, consumer), &delivered.claims);
    if delivered.last_changed {
        log_group(ctx, key, group, (delivered.last, delivered.read));
    }
    ctx.changed_groups(key, u64::from(delivered.served) + u64::from(delivered.new_consumer));
}
