//! `XADD` and `XSETID`.

use super::id::{parse_new, parse_strict};
use super::idempotence::{IDENTITY, Identity};
use super::remove::Trimming;
use super::{IdText, REFERENCES, TRIM, millis, reply_id};
use crate::prelude::*;
use tanist_keyspace::collections::{AddError, NewId, Stream, StreamId, StreamMeta};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("xadd", -5, Family::Stream, xadd, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::UPDATE.notes("MAXLEN and MINID remove existing entries")])
        .about("Appends an entry to a stream.", "O(1) to append; trimming adds O(M) for M removed entries")
        .tips(NONDETERMINISTIC)
        .args(&[
            KEY,
            Arg::flag("NOMKSTREAM").since("6.2.0"),
            REFERENCES.since("8.2.0"),
            IDENTITY,
            TRIM.optional(),
            Arg::one_of("id-selector", &[Arg::word("*").named("auto-id"), Arg::string("id")]),
            FIELD_VALUES,
        ])
        .history(&[
            ("6.2.0", "Takes `NOMKSTREAM`, `MINID` and `LIMIT`."),
            ("7.0.0", "Takes ids like `<ms>-*`."),
        ]),
    TableEntry::new("xsetid", -3, Family::Stream, xsetid, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::UPDATE])
        .about("Sets the last id of a stream.", "O(1)")
        .args(&[
            KEY,
            Arg::string("last-id"),
            Arg::integer("entries-added").option("ENTRIESADDED").since("7.0.0"),
            Arg::string("max-deleted-id").option("MAXDELETEDID").since("7.0.0"),
        ])
        .history(&[("7.0.0", "Takes `ENTRIESADDED` and `MAXDELETEDID`.")]),
];

const ZERO: Error = Error::fixed("ERR The ID specified in XADD must be greater than 0-0");

fn add_error(why: AddError) -> Error {
    Error::fixed(match why {
        AddError::Exhausted => "ERR The stream has exhausted the last possible ID, unable to add more items",
        AddError::IdNotGreater => {
            "ERR The ID specified in XADD is equal or smaller than the target stream top item"
        }
        AddError::TooLong => "ERR Elements are too large to be stored",
    })
}

/// `XADD key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [IDMPAUTO producer | IDMP producer id]
/// [<MAXLEN | MINID> [= | ~] threshold [LIMIT count]] <* | id> field value [field value ...]`
fn xadd(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (mut trimming, at) = Trimming::parse(ctx, args, true)?;
    let new = match args.get(at) {
        Some(b"*") => NewId::Now(u64::try_from(ctx.wall().0).unwrap_or(0)),
        Some(text) => match parse_new(text)? {
            (ms, Some(seq)) => NewId::Given(StreamId { ms, seq }),
            (ms, None) => NewId::NextOf(ms),
        },
        None => return Err(ctx.arity_error()),
    };
    trimming.check()?;
    let first = at + 1;
    if args.len() < first + 2 || !(args.len() - first).is_multiple_of(2) {
        return Err(ctx.arity_error());
    }
    if new == NewId::Given(StreamId::MIN) {
        return Err(ZERO);
    }
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let missing = if trimming.no_stream { Missing::Leave } else { Missing::Create };
    let pairs = (0..(args.len() - first) / 2).map(|n| (args.at(first + 2 * n), args.at(first + 2 * n + 1)));
    if let Some(identity) = &mut trimming.identity {
        identity.complete(pairs.clone());
        if reply_to_repetition(ctx, args, identity, new)? {
            return Ok(());
        }
    }
    let is_extended = trimming.identity.is_some() || trimming.references.is_some();
    let (config, now, mut extension) = (ctx.config, millis(ctx), None);
    let edited = ctx.edit::<Stream, _>(key, hash, missing, |stream, policy| {
        let id = stream.add(new, pairs, policy)?;
        if is_extended {
            let new_window =
                trimming.identity.as_ref().and_then(|identity| identity.record(stream, id, config, now));
            extension = Some((new_window, trimming.remove_from(stream)));
            return Ok((id, 0, stream.meta()));
        }
        let trimmed = trimming.strategy.map_or(0, |trim| stream.trim(trim, trimming.limits));
        Ok((id, trimmed, stream.meta()))
    })?;
    let Some(edited) = edited else {
        ctx.reply().null();
        return Ok(());
    };
    let (id, trimmed, meta) = match edited.result {
        Ok(result) => result,
        Err(why) => {
            if edited.created {
                // Nothing could be added, so delete the stream that was created for it.
                ctx.db_mut().remove(key, hash);
            }
            return Err(add_error(why));
        }
    };
    ctx.changed(key);
    ctx.event(b't', "xadd", key);
    if trimmed > 0 {
        ctx.event(b't', "xtrim", key);
    }
    let approximate = trimming.limits.whole_nodes;
    if let Some((new_window, removal)) = extension {
        // Older replicas do not have these options.
        ctx.effect(&Vec::from_iter(
            [b"XADD", key, IdText::new(id).as_bytes()].into_iter().chain(args.skip(first).iter()),
        ));
        trimming.identity.iter().for_each(|identity| identity.log(ctx, key, id, new_window));
        removal.report(ctx, key, "xtrim");
    } else if approximate || !matches!(new, NewId::Given(_)) {
        let text = IdText::new(id);
        let mut words: Vec<&[u8]> = Vec::with_capacity(args.len());
        words.extend([args.at(0), key]);
        if trimming.no_stream {
            words.push(b"NOMKSTREAM");
        }
        let threshold = trimming.threshold(meta);
        if let Some((word, threshold)) = &threshold {
            words.extend([word, &b"="[..], threshold]);
        }
        // An explicit id is logged as the client wrote it.
        words.push(if matches!(new, NewId::Given(_)) { args.at(at) } else { text.as_bytes() });
        words.extend((first..args.len()).map(|at| args.at(at)));
        ctx.effect(&words);
    }
    reply_id(&mut ctx.reply(), id);
    Ok(())
}

/// Replies with the id of the earlier entry if a producer repeats one. Returns whether it does.
fn reply_to_repetition(
    ctx: &mut Ctx<'_>,
    args: Args<'_, '_>,
    identity: &Identity<'_>,
    new: NewId,
) -> Result<bool, Error> {
    let (is_generated, replays) = (matches!(new, NewId::Now(_)), ctx.caller.replays());
    if !is_generated && replays {
        return Ok(false);
    } else if !is_generated {
        return Err(Error::fixed("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs"));
    }
    let (hash, now) = (ctx.hash(args, 1), millis(ctx));
    let edited = ctx.edit::<Stream, _>(args.at(1), hash, Missing::Leave, |stream, _| {
        let window = stream.producers()?.window();
        let producers = stream.producers_mut(window);
        let earlier = producers.find(identity.producer, &identity.id, now)?;
        producers.duplicates = StreamMeta::next_count(producers.duplicates);
        Some(earlier)
    })?;
    match edited.and_then(|edited| edited.result) {
        Some(earlier) => reply_id(&mut ctx.reply(), earlier),
        // Redis logs only a repetition without its id, and the record may have expired here since.
        None if replays => ctx.reply().null(),
        None => return Ok(false),
    }
    Ok(true)
}

/// `XSETID key last-id [ENTRIESADDED n] [MAXDELETEDID id]`
fn xsetid(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let id = parse_strict(args.at(2), 0)?;
    let (mut added, mut max_deleted) = (None, StreamId::MIN);
    let mut i = 3;
    while let Some(word) = args.get(i) {
        let Some(text) = args.get(i + 1) else { return Err(Error::SYNTAX) };
        if word.eq_ignore_ascii_case(b"ENTRIESADDED") {
            let n = u64::try_from(parse_int(text)?);
            added = Some(n.map_err(|_| Error::fixed("ERR entries_added must be positive"))?);
        } else if word.eq_ignore_ascii_case(b"MAXDELETEDID") {
            max_deleted = parse_strict(text, 0)?;
            if id < max_deleted {
                return Err(Error::fixed(
                    "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id",
                ));
            }
        } else {
            return Err(Error::SYNTAX);
        }
        i += 2;
    }
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    // Redis 7.0 and older allow a last id below deleted ones, so a replica must accept it.
    let from_primary = ctx.caller.replays();
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| {
        if !from_primary && id < stream.meta().max_deleted {
            return Err(BELOW_DELETED);
        }
        check_last(stream, id, added)?;
        stream.set_last(id);
        let meta = stream.about_mut();
        meta.added = added.unwrap_or(meta.added);
        if max_deleted != StreamId::MIN {
            meta.max_deleted = max_deleted;
        }
        Ok::<_, Error>(())
    })?;
    edited.ok_or(Error::NO_SUCH_KEY)?.result?;
    ctx.changed(key);
    ctx.event(b't', "xsetid", key);
    ctx.reply().ok();
    Ok(())
}

const BELOW_DELETED: Error =
    Error::fixed("ERR The ID specified in XSETID is smaller than current max_deleted_entry_id");

fn check_last(stream: &Stream, id: StreamId, added: Option<u64>) -> Outcome {
    if stream.is_empty() {
        return Ok(());
    }
    if id < stream.view().last_live() {
        return Err(Error::fixed(
            "ERR The ID specified in XSETID is smaller than the target stream top item",
        ));
    }
    if added.is_some_and(|added| stream.meta().len > added) {
        return Err(Error::fixed(
            "ERR The entries_added specified in XSETID is smaller than the target stream length",
        ));
    }
    Ok(())
}
