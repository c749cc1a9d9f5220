//! `BITCOUNT`, `BITPOS` and `BITRANGEINTARRAY`.

use crate::prelude::*;
use crate::string::str_of;
use std::ops::Range;
use tanist_keyspace::collections::vectors;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("bitcount", -2, Family::Bitmap, bitcount, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("2.6.0")
        .about("Counts the set bits of a string.", "O(N)")
        .args(&[KEY, RANGE])
        .history(&[("7.0.0", "Takes `BYTE` or `BIT`."), ("8.0.0", "`end` is optional.")]),
    TableEntry::new("bitpos", -3, Family::Bitmap, bitpos, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("2.8.7")
        .about("Returns the position of a string's first bit that is 1, or 0.", "O(N)")
        .args(&[KEY, Arg::integer("bit"), RANGE])
        .history(&[("7.0.0", "Takes `BYTE` or `BIT`.")]),
    TableEntry::new("bitrangeintarray", -4, Family::Bitmap, bitrangeintarray, &[READONLY])
        .keys(&[KeySpec::READ])
        .since("8.12.0")
        .about("Lists the positions of a string's bits that are 1, or 0.", "O(N)")
        .args(&[
            KEY,
            Arg::integer("start"),
            Arg::integer("end"),
            UNIT,
            Arg::integer("count").option("LIMIT"),
            Arg::flag("ZEROS"),
        ]),
];

const UNIT: Arg = Arg::one_of("unit", &[Arg::word("BYTE"), Arg::word("BIT")]).optional();

const RANGE: Arg = Arg::block("range", &[Arg::integer("start"), END_AND_UNIT]).optional();
const END_AND_UNIT: Arg =
    Arg::block("end-unit-block", &[Arg::integer("end"), UNIT.since("7.0.0")]).optional();

/// Range argument of a command; negative indexes count from the end.
#[derive(Clone, Copy)]
struct RangeArgs {
    start: i64,
    end: Option<i64>,
    /// `start` and `end` count bits, not bytes.
    bits: bool,
}

impl RangeArgs {
    /// Parses `[start [end [BYTE | BIT]]]` from argument `at`.
    fn parse(args: Args<'_, '_>, at: usize) -> Result<Option<RangeArgs>, Error> {
        let Some(start) = args.get(at) else { return Ok(None) };
        if args.len() > at + 3 {
            return Err(Error::SYNTAX);
        }
        let start = parse_int(start)?;
        let bits = match args.get(at + 2) {
            None => false,
            Some(word) if word.eq_ignore_ascii_case(b"BIT") => true,
            Some(word) if word.eq_ignore_ascii_case(b"BYTE") => false,
            Some(_) => return Err(Error::SYNTAX),
        };
        let end = args.get(at + 1).map(parse_int).transpose()?;
        Ok(Some(RangeArgs { start, end, bits }))
    }

    /// Like [`RangeArgs::bits`]. Two negative indexes in the wrong order select nothing, as in Redis, even if both are clamped
    /// to 0. `BITPOS` searches there.
    fn counted_bits(self, len: usize) -> Range<usize> {
        match self {
            RangeArgs { start: start @ ..0, end: Some(end @ ..0), .. } if start > end => 0..0,
            _ => self.bits(len),
        }
    }

    /// Returns the range in bits for a string of `len` bytes.
    fn bits(self, len: usize) -> Range<usize> {
        let unit = if self.bits { 1 } else { 8 };
        let total = len as i64 * (8 / unit);
        let end = self.end.unwrap_or(total - 1);
        let resolve = |n: i64| if n < 0 { n.saturating_add(total).max(0) } else { n };
        let (start, end) = (resolve(self.start), resolve(end).min(total - 1));
        if start > end { 0..0 } else { (start * unit) as usize..((end + 1) * unit) as usize }
    }
}

/// Counts the set bits in a range.
fn count(text: &[u8], bits: Range<usize>) -> u64 {
    if bits.is_empty() {
        return 0;
    }
    let (first, last) = (bits.start / 8, (bits.end - 1) / 8);
    let sum = vectors::count_bits(&text[first..=last]);
    // Subtract the bits of the first and last byte that are outside the range.
    let before = text[first] & !(0xffu8 >> (bits.start % 8));
    let used = bits.end - last * 8;
    let after = if used == 8 { 0 } else { text[last] & (0xff >> used) };
    sum - u64::from(before.count_ones()) - u64::from(after.count_ones())
}

/// Finds the first bit in a range that equals `on`.
fn find(text: &[u8], bits: Range<usize>, on: bool) -> Option<usize> {
    let no_match = if on { 0 } else { 0xff };
    let mut at = bits.start;
    while at < bits.end {
        let byte = text[at / 8];
        if at.is_multiple_of(8) && byte == no_match {
            // Fast path: skip whole bytes without a match.
            let rest = &text[at / 8..bits.end.div_ceil(8)];
            at += 8 * vectors::count_leading(rest, no_match);
            continue;
        }
        if (byte >> (7 - at % 8) & 1 == 1) == on {
            return Some(at);
        }
        at += 1;
    }
    None
}

/// `BITCOUNT key [start [end [BYTE | BIT]]]`
fn bitcount(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let range = RangeArgs::parse(args, 2)?;
    let hash = ctx.hash(args, 1);
    ctx.read(args.at(1), hash, |found, reply| {
        let mut digits = itoa::Buffer::new();
        let text = found.map(str_of).transpose()?;
        let text = text.map_or(&[][..], |text| text.as_bytes(&mut digits));
        let bits = range.map_or(0..text.len() * 8, |range| range.counted_bits(text.len()));
        reply.int(count(text, bits) as i64);
        Ok(())
    })
}

/// `BITPOS key bit [start [end [BYTE | BIT]]]`
fn bitpos(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let on = match parse_int(args.at(2))? {
        0 => false,
        1 => true,
        _ => return Err(Error::fixed("ERR The bit argument must be 1 or 0.")),
    };
    let range = RangeArgs::parse(args, 3)?;
    let hash = ctx.hash(args, 1);
    ctx.read(args.at(1), hash, |found, reply| {
        let Some(entry) = found else {
            // A missing key counts as an endless string of zeros.
            reply.int(if on { -1 } else { 0 });
            return Ok(());
        };
        let mut digits = itoa::Buffer::new();
        let text = str_of(entry)?.as_bytes(&mut digits);
        let bits = range.map_or(0..text.len() * 8, |range| range.bits(text.len()));
        let open = range.is_none_or(|range| range.end.is_none());
        let position = match find(text, bits.clone(), on) {
            Some(position) => position as i64,
            // Without an explicit end, the string is followed by zeros.
            None if !on && open && !bits.is_empty() => (text.len() * 8) as i64,
            None => -1,
        };
        reply.int(position);
        Ok(())
    })
}

/// `BITRANGEINTARRAY key start end [BYTE | BIT] [LIMIT count] [ZEROS]`
fn bitrangeintarray(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut range =
        RangeArgs { start: parse_int(args.at(2))?, end: Some(parse_int(args.at(3))?), bits: false };
    let (mut limit, mut on, mut words) = (usize::MAX, true, args.skip(4).iter());
    while let Some(word) = words.next() {
        if word.eq_ignore_ascii_case(b"LIMIT") {
            limit = parse_size(words.next().ok_or(Error::SYNTAX)?)
                .ok_or(Error::fixed("ERR LIMIT can't be negative"))?;
        } else if word.eq_ignore_ascii_case(b"ZEROS") {
            on = false;
        } else {
            range.bits = keyword(word, [("BYTE", false), ("BIT", true)])?;
        }
    }
    // A string of 512 MB has more positions than fit into memory.
    let max_len = ctx.out.len().saturating_add(ctx.max_string_len() as usize);
    ctx.read(args.at(1), ctx.hash(args, 1), |found, reply| {
        let mut digits = itoa::Buffer::new();
        let text = found.map(str_of).transpose()?.map_or(&[][..], |text| text.as_bytes(&mut digits));
        let mut bits = if limit == 0 { 0..0 } else { range.counted_bits(text.len()) };
        let (start, mark, mut count) = (reply.position(), reply.deferred(), 0);
        while let Some(position) = find(text, bits.clone(), on) {
            if reply.position() > max_len {
                reply.truncate(start);
                return Err(Error::fixed("ERR the reply would exceed proto-max-bulk-len; use LIMIT"));
            }
            reply.int(position as i64);
            (bits.start, count) = (position + 1, count + 1);
            // With a range in bytes, the next call could not continue within one.
            if count == limit {
                bits.end = if range.bits { bits.start } else { bits.start.next_multiple_of(8) };
            }
        }
        reply.finish_array(mark, count);
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bit(text: &[u8], at: usize) -> bool {
        text[at / 8] >> (7 - at % 8) & 1 == 1
    }

    #[test]
    fn count_and_find_equal_a_bitwise_scan() {
        let text: Vec<u8> = (0..40u32).map(|n| (n.wrapping_mul(2_654_435_761) >> 13) as u8).collect();
        let texts = [text, vec![0; 30], vec![0xff; 30], vec![0, 0, 0, 1, 0xff, 0xff, 0xfe]];
        for text in &texts {
            for start in 0..text.len() * 8 {
                for end in (start..=text.len() * 8).step_by(7) {
                    let expected = (start..end).filter(|at| bit(text, *at)).count() as u64;
                    assert_eq!(count(text, start..end), expected, "{start}..{end}");
                    for on in [false, true] {
                        let expected = (start..end).find(|at| bit(text, *at) == on);
                        assert_eq!(find(text, start..end, on), expected, "{start}..{end} {on}");
                    }
                }
            }
        }
    }
}
