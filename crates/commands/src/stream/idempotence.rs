//! Idempotent producers: the options `IDMP` and `IDMPAUTO` of `XADD`, `XCFGSET` and `XIDMPRECORD`.
//!
//! The id of a producer is logged in one transaction with its entry, so a replica never has one without the other.

use super::id::parse_strict;
use super::{IdText, millis};
use crate::prelude::*;
use std::borrow::Cow;
use tanist_config::ServerConfig;
use tanist_keyspace::collections::{IdWindow, Stream, StreamExtras, StreamId};
use twox_hash::XxHash3_128;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("xcfgset", -2, Family::Stream, xcfgset, &[WRITE, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("8.6.0")
        .about(
            "Sets how long a stream keeps the ids of idempotent producers.",
            "O(N) for the N ids that a change removes",
        )
        .args(&[
            KEY,
            Arg::integer("seconds").option("IDMP-DURATION"),
            Arg::integer("count").option("IDMP-MAXSIZE"),
        ]),
    TableEntry::new("xidmprecord", 5, Family::Stream, xidmprecord, &[WRITE, DENYOOM, FAST])
        .keys(&[KeySpec::UPDATE])
        .since("8.6.2")
        .about(
            "Records the idempotent id of an existing entry; used for replication.",
            "O(log N) for N recorded ids",
        )
        .args(&[KEY, PRODUCER, Arg::string("iid"), Arg::string("stream-id")]),
];

const PRODUCER: Arg = Arg::string("pid");
pub(super) const IDENTITY: Arg = Arg::one_of(
    "idmp",
    &[PRODUCER.after("IDMPAUTO"), Arg::block("idmp", &[PRODUCER, Arg::string("iid")]).after("IDMP")],
)
.optional()
.since("8.6.0");

/// The producer of an entry, and the id that it has given to the entry.
pub(super) struct Identity<'b> {
    pub(super) producer: &'b [u8],
    /// Empty for `IDMPAUTO`, until [`Identity::complete`].
    pub(super) id: Cow<'b, [u8]>,
}

impl<'b> Identity<'b> {
    /// Parses the option at argument `at`, if it is one. Returns also the index of its last argument.
    pub(super) fn parse(args: Args<'_, 'b>, at: usize) -> Result<Option<(Identity<'b>, usize)>, Error> {
        let Ok((name, last)) =
            keyword(args.at(at), [("IDMP", ("IDMP", at + 2)), ("IDMPAUTO", ("IDMPAUTO", at + 1))])
        else {
            return Ok(None);
        };
        if last >= args.len() {
            return Ok(None);
        }
        if let Some(empty) = (at + 1..=last).find(|i| args.at(*i).is_empty()) {
            let noun = if empty == at + 1 { "producer" } else { "idempotent" };
            return Err(Error::new(format!("ERR syntax error, {name} requires a non-empty {noun} ID")));
        }
        let id = if last == at + 2 { args.at(last) } else { &[] };
        Ok(Some((Identity { producer: args.at(at + 1), id: id.into() }, last)))
    }

    /// Derives the id from the fields and values in any order, unless it was given. Redis derives the same one, so it
    /// still counts after a failover to or from Redis.
    pub(super) fn complete<'p>(&mut self, pairs: impl Iterator<Item = (&'p [u8], &'p [u8])>) {
        if !self.id.is_empty() {
            return;
        }
        let (mut sum, mut xor) = ([0u64; 2], [0u64; 2]);
        for (field, value) in pairs {
            let hash = XxHash3_128::oneshot(&[field, &(field.len() as u64).to_le_bytes(), value].concat());
            for (half, bits) in [hash as u64, (hash >> 64) as u64].into_iter().enumerate() {
                (sum[half], xor[half]) = (sum[half].wrapping_add(bits), xor[half] ^ bits);
            }
        }
        self.id = [0, 1].map(|half| (sum[half] ^ xor[1 - half].rotate_left(1)).to_le_bytes()).concat().into();
    }

    /// Logs that the entry `id` has this identity. `new_window` is that of a stream which has had no producers.
    pub(super) fn log(&self, ctx: &mut Ctx<'_>, key: &[u8], id: StreamId, new_window: Option<IdWindow>) {
        ctx.data.note_stream_extras(StreamExtras::Producers);
        // A replica may have other directives. Later, another window would delete the ids that it has.
        new_window.into_iter().for_each(|window| log_window(ctx, key, window));
        ctx.optional_effect(&[b"XIDMPRECORD", key, self.producer, &self.id, IdText::new(id).as_bytes()]);
    }

    /// Records that the entry `id` has this identity. Returns the window of the stream if it has had no producers.
    pub(super) fn record(
        &self,
        stream: &mut Stream,
        id: StreamId,
        config: &ServerConfig,
        now: u64,
    ) -> Option<IdWindow> {
        let producers = stream.producers_mut(default_window(config));
        let new_window = (producers.added == 0).then(|| producers.window());
        producers.record(self.producer, &self.id, id, now);
        new_window
    }
}

fn default_window(config: &ServerConfig) -> IdWindow {
    IdWindow { seconds: config.stream_idmp_duration, ids: config.stream_idmp_maxsize }
}

/// Gives a stream the window of the directives if it has none, and logs that. A snapshot with released entries must name
/// one, and names the default for a stream without.
pub(super) fn fix_window(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash, window) = (args.at(1), ctx.hash(args, 1), default_window(ctx.config));
    if window == IdWindow::DEFAULT {
        return Ok(());
    }
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| {
        stream.producers().is_none().then(|| _ = stream.producers_mut(window))
    })?;
    if edited.and_then(|edited| edited.result).is_some() {
        log_window(ctx, key, window);
    }
    Ok(())
}

fn log_window(ctx: &mut Ctx<'_>, key: &[u8], window: IdWindow) {
    let [seconds, ids] = [window.seconds, window.ids].map(|number| number.to_string());
    ctx.optional_effect(&[
        b"XCFGSET",
        key,
        b"IDMP-DURATION",
        seconds.as_bytes(),
        b"IDMP-MAXSIZE",
        ids.as_bytes(),
    ]);
}

/// `XCFGSET key [IDMP-DURATION seconds] [IDMP-MAXSIZE count]`
fn xcfgset(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    const OPTIONS: [(&str, u32, &str); 2] =
        [("IDMP-DURATION", IdWindow::MAX.seconds, "seconds"), ("IDMP-MAXSIZE", IdWindow::MAX.ids, "entries")];
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    typed::<Stream>(ctx.lookup(key, hash).ok_or(Error::NO_SUCH_KEY)?)?;
    let mut values = [None; 2];
    for at in (2..args.len()).step_by(2) {
        let index = keyword(args.at(at), [(OPTIONS[0].0, 0), (OPTIONS[1].0, 1)])?;
        let ((name, max, unit), text) = (OPTIONS[index], args.get(at + 1).ok_or(Error::SYNTAX)?);
        if values[index].is_some() {
            return Err(Error::new(format!("ERR {name} specified multiple times")));
        }
        let value = u32::try_from(parse_int(text)?).ok().filter(|value| (1..=max).contains(value));
        values[index] =
            Some(value.ok_or_else(|| Error::new(format!("ERR {name} must be between 1 and {max} {unit}")))?);
    }
    if values == [None; 2] {
        return Err(Error::fixed("ERR At least one parameter must be specified"));
    }
    let default = default_window(ctx.config);
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| {
        let old = stream.producers().map(|producers| producers.window());
        let IdWindow { seconds, ids } = old.unwrap_or(default);
        let new = IdWindow { seconds: values[0].unwrap_or(seconds), ids: values[1].unwrap_or(ids) };
        stream.producers_mut(new).set_window(new);
        new
    })?;
    // Even without a change here, a replica may have another window.
    if let Some(window) = edited.map(|edited| edited.result) {
        ctx.data.note_stream_extras(StreamExtras::Producers);
        ctx.changed(key);
        log_window(ctx, key, window);
    }
    ctx.reply().ok();
    Ok(())
}

/// `XIDMPRECORD key pid iid stream-id`
fn xidmprecord(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (identity, id) =
        (Identity { producer: args.at(2), id: args.at(3).into() }, parse_strict(args.at(4), 0)?);
    if identity.producer.is_empty() {
        return Err(Error::fixed("ERR producer ID must be non-empty"));
    } else if identity.id.is_empty() {
        return Err(Error::fixed("ERR idempotent ID must be non-empty"));
    }
    let (key, hash, now, config, replays) =
        (args.at(1), ctx.hash(args, 1), millis(ctx), ctx.config, ctx.caller.replays());
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| {
        // By the clock of the primary, an earlier record has expired.
        match stream.producers().and_then(|producers| {
            producers.find(identity.producer, &identity.id, if replays { 0 } else { now })
        }) {
            _ if !replays && !stream.view().contains(id) => {
                Err(Error::fixed("ERR No such message in stream"))
            }
            Some(earlier) if earlier == id => Ok(None),
            Some(_) if !replays => {
                Err(Error::fixed("ERR IID already exists for this producer with a different stream ID"))
            }
            _ => Ok(Some(identity.record(stream, id, config, now))),
        }
    })?;
    if let Some(new_window) = edited.ok_or(Error::NO_SUCH_KEY)?.result? {
        ctx.changed(key);
        identity.log(ctx, key, id, new_window);
    }
    ctx.reply().ok();
    Ok(())
}
