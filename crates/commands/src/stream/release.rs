//! `XNACK`: a consumer releases pending entries, so that another one can claim them at once.

use super::id::parse_strict;
use super::idempotence::fix_window;
use super::{GROUP, IDS, IdText, group_missing_at};
use crate::optional::MAX_ELEMENTS;
use crate::prelude::*;
use tanist_keyspace::collections::{Stream, StreamExtras, StreamId, StreamMeta};

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("xnack", -7, Family::Stream, xnack, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("8.8.0")
        .about(
            "Releases pending entries without acknowledging them.",
            "O(log P + log N) per id, for P pending entries and a stream of N",
        )
        .args(&[
            KEY,
            GROUP,
            Arg::one_of("mode", &[Arg::word("SILENT"), Arg::word("FAIL"), Arg::word("FATAL")]),
            IDS,
            Arg::integer("count").option("RETRYCOUNT"),
            Arg::flag("FORCE"),
        ])];

/// What happens to the number of deliveries.
#[derive(Clone, Copy)]
enum Count {
    Decrement,
    Keep,
    Set(u64),
}

struct Request {
    ids: Vec<StreamId>,
    count: Count,
    /// Also release entries that are not pending.
    force: bool,
}

impl Request {
    fn parse(args: Args<'_, '_>) -> Result<Request, Error> {
        let modes = [
            ("SILENT", Count::Decrement),
            ("FAIL", Count::Keep),
            ("FATAL", Count::Set(StreamMeta::MAX_COUNTER)),
        ];
        let mut count = keyword(args.at(3), modes)
            .map_err(|_| Error::fixed("ERR mode must be SILENT, FAIL, or FATAL"))?;
        let (mut at, mut ids, mut force) = (4, None, false);
        while let Some(word) = args.get(at) {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            at += match args.get(at + 1) {
                Some(text) if is(b"IDS") => {
                    let number = parse_size(text).filter(|number| *number > 0);
                    let number = number.ok_or(Error::fixed("ERR numids must be a positive integer"))?;
                    if number > args.len() - at - 2 {
                        return Err(Error::fixed("ERR number of IDs doesn't match numids"));
                    }
                    ids = Some(at + 2..at + 2 + number);
                    2 + number
                }
                Some(text) if is(b"RETRYCOUNT") => {
                    let number = u64::try_from(parse_int(text)?);
                    count = Count::Set(
                        number.map_err(|_| Error::fixed("ERR Invalid RETRYCOUNT value, must be >= 0"))?,
                    );
                    2
                }
                _ if is(b"FORCE") => {
                    force = true;
                    1
                }
                _ => return Err(Error::new(format!("ERR Unrecognized XNACK option '{}'", quoted(word)))),
            };
        }
        let ids = ids.ok_or(Error::fixed("ERR syntax error, expected IDS keyword"))?;
        Ok(Request {
            ids: ids.map(|at| parse_strict(args.at(at), 0)).collect::<Result<_, _>>()?,
            count,
            force,
        })
    }
}

/// `XNACK key group <SILENT | FAIL | FATAL> IDS numids id [id ...] [RETRYCOUNT count] [FORCE]`
fn xnack(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, name, hash) = (args.at(1), args.at(2), ctx.hash(args, 1));
    let mut released = Vec::new();
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| {
        let (stream, mut group) =
            stream.view_and_group(name).ok_or_else(|| group_missing_at(key, name, ""))?;
        let request = Request::parse(args)?;
        for id in request.ids {
            let (old, exists) = (group.delivery(id), stream.contains(id));
            let Some(before) = old.map(|old| old.count).or((request.force && exists).then_some(0)) else {
                continue;
            };
            let count = match request.count {
                Count::Decrement => before.saturating_sub(1),
                Count::Keep => before,
                Count::Set(count) => count,
            };
            group.release(id, count);
            released.push((IdText::new(id), count));
        }
        Ok::<_, Error>(())
    })?;
    edited.ok_or_else(|| group_missing_at(key, name, ""))?.result?;
    if !released.is_empty() {
        fix_window(ctx, args)?;
    }
    for some in released.chunk_by(|(_, a), (_, b)| a == b).flat_map(|same| same.chunks(MAX_ELEMENTS)) {
        let (count, number) = (some[0].1.to_string(), some.len().to_string());
        let head = [b"XNACK", key, name, b"FAIL", b"IDS", number.as_bytes()];
        let ids = some.iter().map(|(id, _)| id.as_bytes());
        ctx.release_effect(&Vec::from_iter(head.into_iter().chain(ids).chain([
            b"RETRYCOUNT",
            count.as_bytes(),
            b"FORCE",
        ])));
    }
    if !released.is_empty() {
        ctx.changed_groups(key, released.len() as u64);
        ctx.data.note_stream_extras(StreamExtras::Releases);
        ctx.env.wake_blocked(ctx.caller.db, key);
    }
    ctx.reply().int(released.len() as i64);
    Ok(())
}
