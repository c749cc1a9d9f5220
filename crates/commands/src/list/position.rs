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
        let (mark, wanted) = (o.count.map(|_| reply.deferred()), o.count.map_or(1, zero_is_all));
        let (mut seen, mut written) = (0usize, 0);
        if let Some(list) = list {
            list.positions(args.at(2), o.rank < 0, zero_is_all(o.max_len), |index| {
                seen += 1;
                if seen > skipped {
                    reply.int(index as i64);
                    written += 1;
                }
                written < wanted
            });
        }
        match mark {
            Some(mark) => reply.finish_array(mark, written),
            None if written == 0 => reply.null(),
            None => {}
        }
    })
}
