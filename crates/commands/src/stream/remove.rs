//! `XDEL`, `XTRIM`, and the trimming of `XADD`.

use super::id::parse_strict;
use super::idempotence::Identity;
use super::references::{References, Removal};
use super::{REFERENCES, TRIM};
use crate::prelude::*;
use tanist_keyspace::collections::{Stream, StreamId, StreamMeta, Trim, TrimLimits};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("xtrim", -4, Family::Stream, xtrim, &[WRITE])
        .keys(&[KeySpec::DELETE])
        .about(
            "Removes the oldest entries of a stream.",
            "O(M) for M removed entries; whole nodes are dropped at once",
        )
        .tips(NONDETERMINISTIC)
        .args(&[KEY, TRIM, REFERENCES.since("8.2.0")])
        .history(&[("6.2.0", "Takes `MINID` and `LIMIT`.")]),
    TableEntry::new("xdel", -3, Family::Stream, xdel, &[WRITE, FAST])
        .keys(&[KeySpec::DELETE])
        .about(
            "Deletes entries from a stream.",
            "O(1) to find the stream, then O(log N) per id in a stream of N entries",
        )
        .args(&[KEY, Arg::string("id").multiple()]),
];

/// Upper limit of the default `LIMIT`, in entries.
const MAX_DEFAULT_TRIM: u64 = 1_000_000;
/// Default `LIMIT` in full nodes.
const DEFAULT_LIMIT_NODES: u64 = 100;
/// Default `LIMIT` in entries, if nodes are not limited by entries.
const DEFAULT_LIMIT: u64 = 10_000;

/// The options of `XTRIM` and `XADD`.
pub(super) struct Trimming<'b> {
    pub(super) references: Option<References>,
    /// `IDMP` or `IDMPAUTO`
    pub(super) identity: Option<Identity<'b>>,
    pub(super) strategy: Option<Trim>,
    pub(super) limits: TrimLimits,
    /// `NOMKSTREAM`
    pub(super) no_stream: bool,
    /// `LIMIT`
    limit: Option<u64>,
    from_primary: bool,
}

impl<'b> Trimming<'b> {
    /// Parses the options from argument 2. Returns the index after them: that of the id in `XADD`. Call
    /// [`Trimming::check`] afterwards.
    pub(super) fn parse(
        ctx: &Ctx<'_>,
        args: Args<'_, 'b>,
        add: bool,
    ) -> Result<(Trimming<'b>, usize), Error> {
        let limits = TrimLimits { whole_nodes: false, entries: 0 };
        let from_primary = ctx.caller.replays();
        let mut o = Trimming {
            references: None,
            identity: None,
            strategy: None,
            limits,
            no_stream: false,
            limit: None,
            from_primary,
        };
        let mut i = 2;
        while let Some(word) = args.get(i) {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            let more = i + 1 < args.len();
            match () {
                () if more && (is(b"MAXLEN") || is(b"MINID")) => i = o.parse_threshold(args, i)?,
                () if more && is(b"LIMIT") => {
                    let n = u64::try_from(parse_int(args.at(i + 1))?);
                    o.limit = Some(n.map_err(|_| Error::fixed("ERR The LIMIT argument must be >= 0."))?);
                    i += 1;
                }
                () if add && is(b"NOMKSTREAM") => o.no_stream = true,
                // An id ends the options of nearly all calls.
                () if add && word.first().is_none_or(|first| !first.is_ascii_alphabetic()) => break,
                () if o.references.is_none() && References::of_option(word).is_some() => {
                    o.references = References::of_option(word)
                }
                () if add => {
                    let Some((identity, last)) = Identity::parse(args, i)? else { break };
                    if o.identity.replace(identity).is_some() {
                        return Err(Error::fixed("ERR syntax error, IDMP/IDMPAUTO specified multiple times"));
                    }
                    i = last;
                }
                () => return Err(Error::SYNTAX),
            }
            i += 1;
        }
        if o.limits.whole_nodes && !from_primary {
            o.limits.entries = o.limit.unwrap_or_else(|| match ctx.data.policy().stream_entries as u64 {
                0 => DEFAULT_LIMIT,
                entries => entries.saturating_mul(DEFAULT_LIMIT_NODES).min(MAX_DEFAULT_TRIM),
            });
        }
        Ok((o, i))
    }

    /// Parses the threshold of the strategy at argument `i`. Returns the index of its last argument.
    fn parse_threshold(&mut self, args: Args<'_, '_>, i: usize) -> Result<usize, Error> {
        if self.strategy.is_some() {
            return Err(Error::fixed(
                "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
            ));
        }
        let mut at = i + 1;
        self.limits.whole_nodes = false;
        if let (b"~" | b"=", true) = (args.at(at), at + 1 < args.len()) {
            self.limits.whole_nodes = args.at(at) == b"~";
            at += 1;
        }
        self.strategy = Some(if args.at(i).eq_ignore_ascii_case(b"MAXLEN") {
            let n = u64::try_from(parse_int(args.at(at))?);
            Trim::MaxLen(n.map_err(|_| Error::fixed("ERR The MAXLEN argument must be >= 0."))?)
        } else {
            Trim::MinId(parse_strict(args.at(at), 0)?)
        });
        Ok(at)
    }

    /// Checks that the options are compatible.
    pub(super) fn check(&self) -> Outcome {
        if self.limit.is_some_and(|limit| limit > 0) && self.strategy.is_none() {
            return Err(Error::fixed(
                "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy",
            ));
        }
        if self.limit.is_some() && !self.limits.whole_nodes && !self.from_primary {
            return Err(Error::fixed("ERR syntax error, LIMIT cannot be used without the special ~ option"));
        }
        Ok(())
    }

    /// Trims with regard to the consumer groups.
    pub(super) fn remove_from(&self, stream: &mut Stream) -> Removal {
        let references = self.references.unwrap_or(References::Keep);
        self.strategy
            .map_or_else(Removal::default, |trim| Removal::by_trimming(stream, trim, self.limits, references))
    }

    /// Returns the strategy and an exact threshold, so that replicas trim the same entries.
    pub(super) fn threshold(&self, meta: StreamMeta) -> Option<(&'static [u8], Vec<u8>)> {
        let first = if meta.len == 0 { StreamId::MAX } else { meta.first };
        match self.strategy {
            None => None,
            Some(Trim::MaxLen(n)) if !self.limits.whole_nodes => {
                Some((b"MAXLEN", n.to_string().into_bytes()))
            }
            Some(Trim::MinId(id)) if !self.limits.whole_nodes => {
                Some((b"MINID", id.to_string().into_bytes()))
            }
            Some(Trim::MaxLen(_)) => Some((b"MAXLEN", meta.len.to_string().into_bytes())),
            Some(Trim::MinId(_)) => Some((b"MINID", first.to_string().into_bytes())),
        }
    }
}

/// `XTRIM key <MAXLEN | MINID> [= | ~] threshold [LIMIT count] [KEEPREF | DELREF | ACKED]`
fn xtrim(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (trimming, _) = Trimming::parse(ctx, args, false)?;
    let Some(trim) = trimming.strategy else {
        if trimming.limit != Some(0) {
            trimming.check()?;
        }
        return Err(Error::fixed("ERR syntax error, XTRIM must be called with a trimming strategy"));
    };
    trimming.check()?;
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    if trimming.references.is_some() {
        let edited =
            ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| trimming.remove_from(stream))?;
        let removal = edited.map_or_else(Removal::default, |edited| edited.result);
        removal.report(ctx, key, "xtrim");
        ctx.reply().int(removal.entries() as i64);
        return Ok(());
    }
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| {
        (stream.trim(trim, trimming.limits), stream.meta())
    })?;
    let (trimmed, meta) = edited.map_or((0, StreamMeta::default()), |edited| edited.result);
    if trimmed > 0 {
        ctx.changed(key);
        ctx.event(b't', "xtrim", key);
        if trimming.limits.whole_nodes
            && let Some((word, threshold)) = trimming.threshold(meta)
        {
            ctx.effect(&[args.at(0), key, word, b"=", &threshold]);
        }
    }
    ctx.reply().int(trimmed as i64);
    Ok(())
}

/// `XDEL key id [id ...]`
fn xdel(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let (key, hash) = (args.at(1), ctx.hash(args, 1));
    let edited = ctx.edit::<Stream, _>(key, hash, Missing::Leave, |stream, _| {
        // Check all ids before changing anything.
        for at in 2..args.len() {
            parse_strict(args.at(at), 0)?;
        }
        let (first, mut deleted) = (stream.meta().first, 0i64);
        let mut first_deleted = false;
        for at in 2..args.len() {
            let id = parse_strict(args.at(at), 0)?;
            if stream.delete(id) {
                deleted += 1;
                first_deleted |= id == first;
            }
        }
        if first_deleted {
            stream.renew_first();
        }
        Ok::<_, Error>(deleted)
    })?;
    let deleted = edited.map_or(Ok(0), |edited| edited.result)?;
    if deleted > 0 {
        ctx.changed(key);
        ctx.event(b't', "xdel", key);
    }
    ctx.reply().int(deleted);
    Ok(())
}
