//! `LCS`: the longest common subsequence of two strings.
//!
//! Builds the classic table of lengths for all pairs of prefixes, then walks back from its last cell. Time
//! and memory are proportional to the product of both lengths.

use super::str_of;
use crate::prelude::*;

pub(super) const COMMANDS: &[TableEntry] = &[TableEntry::new("lcs", -3, Family::String, lcs, &[READONLY])
    .keys(&[KeySpec::READ.until(1)])
    .since("7.0.0")
    .about("Finds the longest common subsequence of two strings.", "O(A * B) for strings of A and B bytes")
    .args(&[
        Arg::key("key1", 0),
        Arg::key("key2", 0),
        Arg::flag("LEN"),
        Arg::flag("IDX"),
        Arg::integer("min-match-len").option("MINMATCHLEN"),
        Arg::flag("WITHMATCHLEN"),
    ])];

#[derive(Clone, Copy, Default)]
struct Options {
    len: bool,
    idx: bool,
    with_match_len: bool,
    /// Shorter matches are left out.
    min_match_len: i64,
}

impl Options {
    fn parse(args: Args<'_, '_>) -> Result<Options, Error> {
        let mut o = Options::default();
        let mut i = 3;
        while let Some(word) = args.get(i) {
            if word.eq_ignore_ascii_case(b"IDX") {
                o.idx = true;
            } else if word.eq_ignore_ascii_case(b"LEN") {
                o.len = true;
            } else if word.eq_ignore_ascii_case(b"WITHMATCHLEN") {
                o.with_match_len = true;
            } else if word.eq_ignore_ascii_case(b"MINMATCHLEN") && i + 1 < args.len() {
                i += 1;
                o.min_match_len = parse_int(args.at(i))?.max(0);
            } else {
                return Err(Error::SYNTAX);
            }
            i += 1;
        }
        if o.idx && o.len {
            return Err(Error::new("ERR If you want both the length and indexes, please just use IDX."));
        }
        Ok(o)
    }
}

/// `LCS key1 key2 [LEN] [IDX] [MINMATCHLEN len] [WITHMATCHLEN]`
fn lcs(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    // Read both keys before checking types, so that a `keymiss` event is published for each missing one.
    let (a, b) = (string_at(ctx, args, 1), string_at(ctx, args, 2));
    let (a, b) = (a?, b?);
    let options = Options::parse(args)?;
    let table = Table::new(&a, &b, ctx.config.proto_max_bulk_len)?;
    if options.idx {
        reply_matches(ctx, &table, options);
    } else if options.len {
        ctx.reply().int(table.len().into());
    } else {
        ctx.reply().bulk(&table.subsequence());
    }
    Ok(())
}

/// Copies the string at argument `i`; empty if the key does not exist.
fn string_at(ctx: &mut Ctx<'_>, args: Args<'_, '_>, i: usize) -> Result<Vec<u8>, Error> {
    let hash = ctx.hash(args, i);
    ctx.read(args.at(i), hash, |found, _| match found.map(str_of).transpose() {
        Ok(None) => Ok(Vec::new()),
        Ok(Some(value)) => Ok(value.as_bytes(&mut itoa::Buffer::new()).to_vec()),
        Err(_) => Err(Error::new("ERR The specified keys must contain string values")),
    })
}

fn reply_matches(ctx: &mut Ctx<'_>, table: &Table<'_>, options: Options) {
    let matches = table.matches();
    let long = matches.iter().filter(|m| i64::from(m.len) >= options.min_match_len);
    let mut reply = ctx.reply();
    reply.map(2);
    reply.bulk(b"matches");
    let mark = reply.deferred();
    let mut count = 0;
    for m in long {
        count += 1;
        reply.array(if options.with_match_len { 3 } else { 2 });
        for start in [m.a, m.b] {
            reply.array(2);
            reply.int(start.into());
            reply.int((start + m.len - 1).into());
        }
        if options.with_match_len {
            reply.int(m.len.into());
        }
    }
    reply.finish_array(mark, count);
    reply.bulk(b"len");
    reply.int(table.len().into());
}

/// A range of bytes that both strings share.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Match {
    a: u32,
    b: u32,
    len: u32,
}

/// Length of the longest common subsequence for each pair of prefixes.
struct Table<'t> {
    a: &'t [u8],
    b: &'t [u8],
    lens: Vec<u32>,
}

impl<'t> Table<'t> {
    fn new(a: &'t [u8], b: &'t [u8], max_bytes: u64) -> Result<Table<'t>, Error> {
        let cells = (a.len() as u64 + 1).saturating_mul(b.len() as u64 + 1);
        if cells.saturating_mul(4) > max_bytes {
            return Err(Error::new(
                "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len",
            ));
        }
        let mut lens = Vec::new();
        if lens.try_reserve_exact(cells as usize).is_err() {
            return Err(Error::new("ERR Insufficient memory, failed allocating transient memory for LCS"));
        }
        lens.resize(cells as usize, 0);
        let (mut above, rest) = lens.split_at_mut(b.len() + 1);
        for (row, of_a) in rest.chunks_exact_mut(b.len() + 1).zip(a) {
            let (mut left, mut diagonal) = (0, 0);
            for ((cell, up), of_b) in row[1..].iter_mut().zip(&above[1..]).zip(b) {
                // Neighbours differ by at most one, so no branch is needed.
                left = left.max((*up).max(diagonal + u32::from(of_a == of_b)));
                (*cell, diagonal) = (left, *up);
            }
            above = row;
        }
        Ok(Table { a, b, lens })
    }

    fn at(&self, i: usize, j: usize) -> usize {
        i * (self.b.len() + 1) + j
    }

    fn len(&self) -> u32 {
        self.lens[self.lens.len() - 1]
    }

    /// Walks back from the last cell and calls `visit` with each pair of equal bytes, last first.
    fn walk_back(&self, mut visit: impl FnMut(usize, usize)) {
        let (mut i, mut j) = (self.a.len(), self.b.len());
        while i > 0 && j > 0 {
            if self.a[i - 1] == self.b[j - 1] {
                i -= 1;
                j -= 1;
                visit(i, j);
            } else if self.lens[self.at(i - 1, j)] > self.lens[self.at(i, j - 1)] {
                i -= 1;
            } else {
                j -= 1;
            }
        }
    }

    fn subsequence(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.len() as usize);
        self.walk_back(|i, _| bytes.push(self.a[i]));
        bytes.reverse();
        bytes
    }

    /// The ranges of the subsequence, last first.
    fn matches(&self) -> Vec<Match> {
        let mut runs: Vec<Match> = Vec::new();
        self.walk_back(|i, j| {
            let (i, j) = (i as u32, j as u32);
            match runs.last_mut() {
                Some(run) if run.a == i + 1 && run.b == j + 1 => {
                    *run = Match { a: i, b: j, len: run.len + 1 };
                }
                _ => runs.push(Match { a: i, b: j, len: 1 }),
            }
        });
        runs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_documented_subsequence_and_matches() {
        let (a, b) = (b"ohmytext", b"mynewtext");
        let table = Table::new(a, b, 1 << 20).expect("small");
        assert_eq!((table.len(), table.subsequence()), (6, b"mytext".to_vec()));
        assert_eq!(table.matches(), [Match { a: 4, b: 5, len: 4 }, Match { a: 2, b: 0, len: 2 }]);
    }

    #[test]
    fn table_larger_than_the_limit_is_an_error() {
        assert!(Table::new(&[0; 100], &[0; 100], 4 * 101 * 101).is_ok());
        assert!(Table::new(&[0; 100], &[0; 100], 4 * 101 * 101 - 1).is_err());
    }
}
