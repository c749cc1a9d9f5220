//! `LPOS`.

use crate::prelude::*;
use tanist_keyspace::collections::List;

pub(super) const COMMANDS: &[TableEntry] = &[TableEntry::new("lpos", -3, Family::List, lpos, &[READONLY])
    .keys(&[KeySpec::READ])
    .since("6.0.6")
    .about(
        "Returns the indexes of matching elements.",
        "O(C) for C compared elements: the search ends after the requested matches, or after MAXLEN",
    )
    .args(&[
        KEY,
        Arg::string("element"),
        Arg::integer("rank").option("RANK"),
        Arg::integer("num-matches").option("COUNT"),
        Arg::integer("len").option("MAXLEN"),
    ])];

/// Options of `LPOS`.
#[derive(Clone, Copy)]
struct Options {
    /// The first match to return, counted from the front (1, 2, ...) or from the back (-1, -2, ...).
    rank: i64,
    /// Maximum number of matches, returned as an array; zero means all.
    count: Option<usize>,
    /// `MAXLEN`: maximum number of elements to compare; zero means all.
    max_len: usize,
}

impl Options {
    fn parse(args: Args<'_, '_>) -> Result<Options, Error> {
        let mut o = Options { rank: 1, count: None, max_len: 0 };
        let mut i = 3;
        while let Some(word) = args.get(i) {
            let is = |name: &[u8]| word.eq_ignore_ascii_case(name);
            let value = args.get(i + 1).ok_or(Error::SYNTAX)?;
            if is(b"RANK") {
                o.rank = parse_rank(value)?;
            } else if is(b"COUNT") {
                o.count = Some(parse_size(value).ok_or(Error::fixed("ERR COUNT can't be negative"))?);
            } else if is(b"MAXLEN") {
                o.max_len = parse_size(value).ok_or(Error::fixed("ERR MAXLEN can't be negative"))?;
            } else {
                return Err(Error::SYNTAX);
            }
            i += 2;
        }
        Ok(o)
    }
}

fn parse_rank(text: &[u8]) -> Result<i64, Error> {
    match parse_int(text)? {
        0 => Err(Error::fixed(
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start \
             from the end of the list",
        )),
        i64::MIN => Err(Error::fixed(
            "ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807",
        )),
        rank => Ok(rank),
    }
}

/// `LPOS key element [RANK parse_rank] [COUNT num-matches] [MAXLEN len]`
fn lpos(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let o = Options::parse(args)?;
    let zero_is_all = |n: usize| if n == 0 { usize::MAX } else { n };
    let skipped = usize::try_from(o.rank.unsigned_abs() - 1).unwrap_or(usize::MAX);
    ctx.view::<List, _>(args, 1, |list, reply| {
        let found =
            list.map(|list| list.positions(args.at(2), o.rank < 0, zero_is_all(o.max_len)).skip(skipped));
        let mut found = found.into_iter().flatten();
        let Some(count) = o.count else {
            match found.next() {
                Some(index) => reply.int(index as i64),
                None => reply.null(),
            }
            return;
        };
        let mark = reply.deferred();
        let mut count_written = 0;
        for index in found.take(zero_is_all(count)) {
            reply.int(index as i64);
            count_written += 1;
        }
        reply.finish_array(mark, count_written);
    })
}
