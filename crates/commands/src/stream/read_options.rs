//! Arguments of `XREAD` and `XREADGROUP`.

use super::id::parse_strict;
use crate::blocking::{self, Rivals, Wait, WaitedType};
use crate::prelude::*;
use std::ops::Range;
use tanist_keyspace::collections::{Stream, StreamId};
use tanist_types::Mono;

/// The entries that a reply may still take.
#[derive(Clone, Copy)]
pub(super) struct Allowance {
    /// `COUNT`
    per_stream: usize,
    /// `MAXCOUNT`, less the entries so far.
    left: usize,
    /// `MAXSIZE`, as the position in the output that the reply ends after.
    end: usize,
    has_entry: bool,
}

impl Allowance {
    /// Returns the maximum number of entries from the next stream.
    pub(super) fn for_stream(&self, reply: &Reply<'_>) -> usize {
        if self.is_full(reply) { 0 } else { self.per_stream.min(self.left) }
    }

    /// The first entry is sent whatever its size.
    fn is_full(&self, reply: &Reply<'_>) -> bool {
        self.has_entry && reply.position() >= self.end
    }

    /// Counts an entry that is about to follow `earlier` ones of its stream. Returns false if the reply is too long for it.
    pub(super) fn take(&mut self, reply: &Reply<'_>, earlier: usize) -> bool {
        let fits = earlier == 0 || !self.is_full(reply);
        (self.left, self.has_entry) = (self.left - usize::from(fits), true);
        fits
    }
}

pub(super) struct Request {
    pub(super) allowance: Allowance,
    /// `NOACK`: entries do not become pending.
    pub(super) no_ack: bool,
    /// `CLAIM`: pending entries are delivered too if they have been idle for this many milliseconds.
    pub(super) min_idle: Option<u64>,
    /// Argument index of the group; the consumer follows.
    pub(super) group: Option<usize>,
    /// Argument indexes of the keys; as many ids follow.
    pub(super) keys: Range<usize>,
    /// `BLOCK`: whether to wait for entries, and until when.
    block: Option<Option<Mono>>,
}

impl Request {
    /// Parses the arguments of `XREADGROUP` if `grouped`, else of `XREAD`.
    pub(super) fn parse(ctx: &Ctx<'_>, args: Args<'_, '_>, grouped: bool) -> Result<Request, Error> {
        let allowance =
            Allowance { per_stream: usize::MAX, left: usize::MAX, end: usize::MAX, has_entry: false };
        let positive = |name: &str, text: &[u8]| {
            parse_size(text)
                .filter(|n| *n > 0)
                .ok_or_else(|| Error::new(format!("ERR {name} must be a positive integer")))
        };
        let mut r =
            Request { allowance, no_ack: false, min_idle: None, group: None, keys: 0..0, block: None };
        let mut i = 1;
        while let Some(word) = args.get(i) {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            let more = args.len() - i - 1;
            match () {
                () if is(b"BLOCK") && more > 0 => {
                    r.block = Some(blocking::milliseconds(args.at(i + 1), ctx.now)?);
                    i += 1;
                }
                () if is(b"COUNT") && more > 0 => {
                    let count = usize::try_from(parse_int(args.at(i + 1))?).ok();
                    r.allowance.per_stream = count.filter(|count| *count > 0).unwrap_or(usize::MAX);
                    i += 1;
                }
                () if is(b"MAXCOUNT") && more > 0 => {
                    r.allowance.left = positive("MAXCOUNT", args.at(i + 1))?;
                    i += 1;
                }
                () if is(b"MAXSIZE") && more > 0 => {
                    r.allowance.end = ctx.out.len().saturating_add(positive("MAXSIZE", args.at(i + 1))?);
                    i += 1;
                }
                () if is(b"STREAMS") && more > 0 => {
                    check_balanced(more, grouped)?;
                    r.keys = read_streams(args);
                    break;
                }
                () if is(b"GROUP") && more > 1 => {
                    r.group = Some(i + 1);
                    check_grouped("GROUP", grouped)?;
                    i += 2;
                }
                () if is(b"CLAIM") && more > 0 => {
                    check_grouped("CLAIM", grouped)?;
                    let time = parse_int(args.at(i + 1))
                        .map_err(|_| Error::fixed("ERR min-idle-time is not an integer or out of range"))?;
                    r.min_idle = Some(
                        time.try_into()
                            .map_err(|_| Error::fixed("ERR min-idle-time must be a positive integer"))?,
                    );
                    i += 1;
                }
                () if is(b"NOACK") => {
                    r.no_ack = true;
                    check_grouped("NOACK", grouped)?;
                }
                () => return Err(Error::SYNTAX),
            }
            i += 1;
        }
        if r.keys.is_empty() {
            return Err(Error::SYNTAX);
        }
        if r.allowance.per_stream != usize::MAX && r.allowance.left < r.allowance.per_stream {
            return Err(Error::fixed("ERR MAXCOUNT must be greater than or equal to COUNT"));
        }
        if grouped && r.group.is_none() {
            return Err(Error::fixed("ERR Missing GROUP option for XREADGROUP"));
        }
        Ok(r)
    }

    /// Called if there are no entries: blocks the client or replies with null. `after` are the ids that
    /// replace `$`, and `retry_at` is when a pending entry can be claimed.
    pub(super) fn wait(
        &self,
        ctx: &mut Ctx<'_>,
        args: Args<'_, '_>,
        after: &[StreamId],
        retry_at: Option<Mono>,
    ) {
        let Some(until) = self.block else {
            ctx.reply().null_array();
            return;
        };
        let texts: Vec<super::IdText> = after.iter().map(|id| super::IdText::new(*id)).collect();
        let mut words: Vec<&[u8]> = args.iter().collect();
        for (word, text) in words[self.keys.end..].iter_mut().zip(&texts) {
            if *word == b"$" {
                *word = text.as_bytes();
            }
        }
        let rivals = self.group.map(|at| Rivals { group: args.at(at).into(), min_idle: self.min_idle });
        let wait = Wait {
            value_type: WaitedType::Stream,
            until,
            retry_at,
            wake_on_delete: self.group.is_some(),
            rivals,
        };
        ctx.block(Args::from_slices(&words), self.keys.clone().map(|at| args.at(at)), wait);
    }
}

/// Checks that there are as many ids as keys; `count` is the total.
fn check_balanced(count: usize, grouped: bool) -> Outcome {
    if count.is_multiple_of(2) {
        return Ok(());
    }
    Err(Error::fixed(if grouped {
        "ERR Unbalanced 'xreadgroup' list of streams: for each stream key an ID or '>' must be specified."
    } else {
        "ERR Unbalanced 'xread' list of streams: for each stream key an ID or '$' must be specified."
    }))
}

fn check_grouped(option: &str, grouped: bool) -> Outcome {
    if grouped {
        return Ok(());
    }
    Err(Error::new(format!(
        "ERR The {option} option is only supported by XREADGROUP. You called XREAD instead."
    )))
}

/// Returns the id after which `XREAD` returns the entries of a stream.
pub(super) fn position(ctx: &mut Ctx<'_>, key: &[u8], text: &[u8]) -> Result<StreamId, Error> {
    let hash = ctx.data.hash(key);
    let stream = ctx.lookup_typed::<Stream>(key, hash)?;
    match text {
        b"$" => Ok(stream.map_or(StreamId::MIN, |stream| stream.meta().last)),
        // `+` returns the last entry itself, if it still exists.
        b"+" => Ok(stream.and_then(|stream| stream.meta().last.previous()).unwrap_or(StreamId::MIN)),
        b">" => Err(Error::fixed(
            "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
        )),
        _ => parse_strict(text, 0),
    }
}

/// Returns the keys of `XREAD` and `XREADGROUP`: the first half of the arguments after `STREAMS`. A group or
/// consumer may be named `STREAMS` too.
pub(super) fn read_streams(args: Args<'_, '_>) -> Range<usize> {
    let mut i = 1;
    while let Some(word) = args.get(i) {
        let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
        i += if is(b"GROUP") {
            3
        } else if is(b"BLOCK") || is(b"COUNT") || is(b"CLAIM") || is(b"MAXCOUNT") || is(b"MAXSIZE") {
            2
        } else if is(b"STREAMS") {
            let rest = args.len() - i - 1;
            return i + 1..i + 1 + rest / 2;
        } else {
            1
        };
    }
    0..0
}
