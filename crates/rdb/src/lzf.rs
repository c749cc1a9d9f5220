//! LZF, the compression of long strings: literal runs of up to 32 bytes, and back references that copy up to
//! 264 bytes from up to 8192 bytes back.
//!
//! Source: the format as documented by LibLZF. A control byte `n` below 32 is followed by `n + 1` literals.
//! Otherwise its upper three bits are the length minus two (for seven, the next byte is added), and its lower
//! five bits and the following byte are the distance minus one.

// Limits of the format in bytes.
const MAX_LITERALS: usize = 32;
const MAX_DISTANCE: usize = 1 << 13;
const MIN_MATCH: usize = 3;
const MAX_MATCH: usize = 264;
/// Bits of an index into the compressor's hash table.
const SLOT_BITS: u32 = 13;

/// The compressed bytes are malformed or do not expand to the declared length.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct BadLzf;

/// Expands `input` into `out`. Fails unless that gives exactly `len` bytes.
pub(crate) fn decompress(input: &[u8], len: usize, out: &mut Vec<u8>) -> Result<(), BadLzf> {
    out.clear();
    // Three bytes expand to at most 264. Checked before memory for `len` bytes is reserved.
    if len > input.len().saturating_mul(MAX_MATCH / MIN_MATCH) {
        return Err(BadLzf);
    }
    out.reserve(len);
    let mut rest = input.iter();
    while let Some(&control) = rest.next() {
        let control = usize::from(control);
        if control < MAX_LITERALS {
            let run = rest.as_slice().get(..=control).ok_or(BadLzf)?;
            out.extend_from_slice(run);
            rest = rest.as_slice()[run.len()..].iter();
        } else {
            let mut length = control >> 5;
            if length == 7 {
                length += usize::from(*rest.next().ok_or(BadLzf)?);
            }
            let distance = ((control & 31) << 8 | usize::from(*rest.next().ok_or(BadLzf)?)) + 1;
            copy_back(out, distance, length + 2)?;
        }
        if out.len() > len {
            return Err(BadLzf);
        }
    }
    if out.len() == len { Ok(()) } else { Err(BadLzf) }
}

/// Appends `length` bytes that start `distance` bytes back; the two ranges may overlap.
fn copy_back(out: &mut Vec<u8>, distance: usize, length: usize) -> Result<(), BadLzf> {
    let from = out.len().checked_sub(distance).ok_or(BadLzf)?;
    if distance >= length {
        out.extend_from_within(from..from + length);
    } else {
        // Each copy doubles the repeated part.
        let end = out.len() + length;
        while out.len() < end {
            out.extend_from_within(from..out.len().min(from + end - out.len()));
        }
    }
    Ok(())
}

/// Compresses strings. Reuses its hash table, so that a short string does not cost clearing it.
pub struct Compressor {
    /// By the hash of three bytes: `origin` plus their last position.
    table: Box<[u32; 1 << SLOT_BITS]>,
    /// Offset of the current string's positions; smaller values belong to earlier strings.
    origin: u32,
    out: Vec<u8>,
}

impl std::fmt::Debug for Compressor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Compressor").finish_non_exhaustive()
    }
}

impl Default for Compressor {
    fn default() -> Self {
        Compressor::new()
    }
}

impl Compressor {
    /// A compressor with an empty table.
    #[must_use]
    pub fn new() -> Compressor {
        Compressor { table: Box::new([0; 1 << SLOT_BITS]), origin: 1, out: Vec::new() }
    }

    /// Lends the compressor of this thread, because a new one costs more than the payload of a small value.
    pub(crate) fn with_own(action: impl FnOnce(&mut Compressor)) {
        thread_local!(static OWN: std::cell::Cell<Option<Compressor>> = const { std::cell::Cell::new(None) });
        let mut own = OWN.take().unwrap_or_default();
        action(&mut own);
        own.out.clear();
        own.out.shrink_to(2 * MAX_DISTANCE);
        OWN.set(Some(own));
    }

    /// Compresses `input`. Returns `None` if the result has more than `max` bytes.
    pub fn compress(&mut self, input: &[u8], max: usize) -> Option<&[u8]> {
        let size = u32::try_from(input.len()).ok()?;
        if self.origin.checked_add(size).is_none() {
            self.table.fill(0);
            self.origin = 1;
        }
        let origin = self.origin;
        self.origin = origin.checked_add(size)?;
        self.out.clear();
        encode(input, max, (&mut self.table, origin), &mut self.out).then_some(&self.out[..])
    }
}

/// Returns whether the result has at most `max` bytes; otherwise it may be incomplete.
fn encode(
    input: &[u8],
    max: usize,
    (table, origin): (&mut [u32; 1 << SLOT_BITS], u32),
    out: &mut Vec<u8>,
) -> bool {
    let (mut literals, mut at) = (0, 0);
    while at + MIN_MATCH <= input.len() {
        let word = word_at(input, at);
        let slot = (word as u32 & 0xff_ffff).wrapping_mul(0x9e37_79b1) >> (32 - SLOT_BITS);
        let position = origin + at as u32;
        let distance = (position - std::mem::replace(&mut table[slot as usize], position)) as usize;
        let is_near = distance <= at.min(MAX_DISTANCE);
        let difference = if is_near { word ^ word_at(input, at - distance) } else { u64::MAX };
        if difference & 0xff_ffff != 0 {
            at += 1;
            if out.len() + (at - literals) > max {
                return false;
            }
            continue;
        }
        let limit = MAX_MATCH.min(input.len() - at);
        let length = match difference {
            0 => common_prefix(&input[at - distance..][..limit], &input[at..][..limit]),
            _ => limit.min(difference.trailing_zeros() as usize / 8),
        };
        match at - literals {
            0 => {}
            count @ 1..8 => put_word(out, word_at(input, literals) << 8 | (count - 1) as u64, count + 1),
            _ => put_literals(out, &input[literals..at]),
        }
        put_reference(out, distance, length);
        at += length;
        literals = at;
    }
    put_literals(out, &input[literals..]);
    out.len() <= max
}

/// Returns eight bytes in little-endian order, with zeros beyond the end.
#[inline]
fn word_at(input: &[u8], at: usize) -> u64 {
    match input[at..].first_chunk() {
        Some(bytes) => u64::from_le_bytes(*bytes),
        None => input[at..].iter().rfold(0, |word, byte| word << 8 | u64::from(*byte)),
    }
}

/// Appends the first bytes of a word. A copy of a fixed length needs no call.
#[inline]
fn put_word(out: &mut Vec<u8>, word: u64, bytes: usize) {
    let end = out.len() + bytes;
    out.extend_from_slice(&word.to_le_bytes());
    out.truncate(end);
}

/// Compares eight bytes at a time.
fn common_prefix(a: &[u8], b: &[u8]) -> usize {
    let mut length = 0;
    for (a, b) in a.as_chunks().0.iter().zip(b.as_chunks().0) {
        match u64::from_le_bytes(*a) ^ u64::from_le_bytes(*b) {
            0 => length += 8,
            difference => return length + difference.trailing_zeros() as usize / 8,
        }
    }
    length + a[length..].iter().zip(&b[length..]).take_while(|(a, b)| a == b).count()
}

fn put_literals(out: &mut Vec<u8>, literals: &[u8]) {
    for run in literals.chunks(MAX_LITERALS) {
        out.push((run.len() - 1) as u8);
        out.extend_from_slice(run);
    }
}

fn put_reference(out: &mut Vec<u8>, distance: usize, length: usize) {
    let distance = distance - 1;
    let code = length - 2;
    let control = (code.min(7) << 5 | distance >> 8) as u8;
    match code.checked_sub(7) {
        None => out.extend_from_slice(&[control, distance as u8]),
        Some(rest) => out.extend_from_slice(&[control, rest as u8, distance as u8]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn string_compressed_by_redis_is_expanded() {
        // 100 times "a", as dumped by Redis 7.0.15, 8.0.6 and Valkey 9.1.2.
        let mut out = Vec::new();
        decompress(b"\x01\x61\x61\xe0\x57\x00\x01\x61\x61", 100, &mut out).unwrap();
        assert_eq!(out, [b'a'; 100]);
    }

    #[test]
    fn false_length_does_not_reserve_memory() {
        let mut out = Vec::new();
        assert_eq!(decompress(b"\x00a", 1 << 40, &mut out), Err(BadLzf));
        assert_eq!(out.capacity(), 0);
    }

    #[test]
    fn malformed_input_is_rejected() {
        for (bad, len) in [
            (&b"\x05abc"[..], 6),  // fewer literals than announced
            (b"\x00a\x20", 4),     // reference cut off
            (b"\x00a\xe0", 10),    // length cut off
            (b"\x00a\x20\x05", 4), // points before the beginning
            (b"\x01ab", 1),        // longer than declared
            (b"\x01ab", 3),        // shorter than declared
        ] {
            assert_eq!(decompress(bad, len, &mut Vec::new()), Err(BadLzf), "{bad:?}");
        }
    }

    #[test]
    fn incompressible_input_is_not_compressed() {
        let input: Vec<u8> = (0..=255).collect();
        assert_eq!(Compressor::new().compress(&input, input.len() - 4), None);
    }

    proptest! {
        #[test]
        fn compressed_input_expands_to_itself(
            inputs in prop::collection::vec(prop::collection::vec(0u8..4, 0..3000), 1..4),
            spread in 1usize..9000,
        ) {
            let mut lzf = Compressor::new();
            for mut input in inputs {
                let head = input.clone();
                input.resize(input.len() + spread, 7);
                input.extend(head);
                let packed = lzf.compress(&input, usize::MAX).unwrap().to_vec();
                let mut out = Vec::new();
                prop_assert_eq!(decompress(&packed, input.len(), &mut out), Ok(()));
                prop_assert_eq!(out, input);
            }
        }

        #[test]
        fn random_bytes_do_not_panic(input in prop::collection::vec(any::<u8>(), 0..300), len in 0usize..5000) {
            let _ = decompress(&input, len, &mut Vec::new());
        }
    }
}
